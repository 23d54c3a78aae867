//! The overview of a project: which vector is in which Stage, along each chain, and what waits.

use konfidence_types::{Condition, SourceRef};
use serde::Serialize;

use crate::kernel::{FactState, Remedy};

/// The state of a project, as [`overview`](crate::kernel::Reconciler::overview) returns it and `konfidence status -o json`
/// prints it. Its texts are not escaped.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Overview {
    /// The namespace of the project.
    pub project: String,
    /// One chain for each template, then those that begin at a Stage. Every Stage is in one of them.
    pub chains: Vec<Chain>,
    /// One message for each object or namespace that could not be read, and is left out.
    pub problems: Vec<String>,
}

impl Overview {
    /// Returns each promotion that waits for the approval that its config requires, with its Stage.
    ///
    /// In a flow, the promotion that was created last comes first. After a user's `promote` or `retry`, that may have an older vector.
    pub fn awaiting_approval(&self) -> impl Iterator<Item = (&StageOverview, &PromotionOverview)> {
        let stages = self.chains.iter().flat_map(|chain| &chain.stages);
        let all =
            stages.flat_map(|stage| stage.flows.iter().flat_map(|flow| &flow.promotions).map(move |it| (stage, it)));
        all.filter(|(_, promotion)| promotion.waits.iter().any(|wait| wait.reason == "Approval"))
    }
}

/// A template or a Stage, and the Stages that follow it directly or through others.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Chain {
    /// The template at its beginning; `None` if it begins at its first Stage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template: Option<TemplateOverview>,
    /// Depth first from the beginning. A Stage with several sources is listed after the first that reaches it.
    pub stages: Vec<StageOverview>,
}

/// A template in a [`Chain`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct TemplateOverview {
    /// Name of the template.
    pub name: String,
    /// Whether it was found. A config can name one that does not exist.
    pub found: bool,
    /// Its latest vector, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vector: Option<String>,
    /// Why it gets no new vectors: the status, reason and message of its condition `Ready`, unless that is true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// A Stage in a [`Chain`].
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct StageOverview {
    /// Name of its Landscape.
    pub landscape: String,
    /// Name of the Stage.
    pub name: String,
    /// Whether it was found. A config can name one that does not exist or cannot be read.
    pub found: bool,
    /// The vector that it asks for, if any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vector: Option<String>,
    /// What it serves; `None` if its status has neither an active record nor one of the conditions.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub serving: Option<ServingOverview>,
    /// The configs whose target it is, by name.
    pub flows: Vec<FlowOverview>,
}

/// What a Stage serves, by its status.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ServingOverview {
    /// The active vector, if there is one and `Ready` does not report its record as unreadable.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vector: Option<String>,
    /// For a pushed application, the vectors that may answer its requests. During an update or a return, that is not `vector` alone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub answering: Vec<String>,
    /// Those of the conditions `Ready`, `Serving`, `Stalled`, `GatewayPending`, `SideBySide`, `Connected` and `PodFailing` that
    /// the Stage has. For a pushed application, also `Returned`, `ActiveVectorDown`, `Impact`, `ReturnIncomplete` and `Remarks`.
    pub conditions: Vec<Condition>,
    /// The cluster whose agent acts for it. `None`: it is in this one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// Whether it runs a pushed application.
    #[serde(skip)]
    pub has_application: bool,
}

/// A config, and what waits in it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct FlowOverview {
    /// Name of the config.
    pub config: String,
    /// Its source.
    pub source: SourceRef,
    /// Whether its promotions need approval.
    pub requires_approval: bool,
    /// What holds up the whole flow, such as a hold or a suspension.
    pub waits: Vec<WaitOverview>,
    /// The promotions that have not ended, newest first: the ten newest, and the one that runs or starts next.
    pub promotions: Vec<PromotionOverview>,
    /// Number of all promotions that have not ended.
    pub live: u64,
}

/// A promotion that has not ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PromotionOverview {
    /// Name of the promotion.
    pub name: String,
    /// The vector that it carries.
    pub vector: String,
    /// Its state, such as `Waiting`.
    pub state: &'static str,
    /// What it waits for.
    pub waits: Vec<WaitOverview>,
}

/// One thing that a flow or a promotion waits for, as `explain` reports it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct WaitOverview {
    /// Machine-readable cause, such as `Approval` or `Held`.
    pub reason: &'static str,
    /// [`FactState::Blocked`] if a user has to act.
    pub state: FactState,
    /// The statement for users.
    pub text: String,
    /// The operation that ends the wait, if a user has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Remedy>,
}
