//! The overview of a project: which vector is in which Stage, along each chain, and what waits.

use konfidence_types::{Condition, SourceRef};
use serde::Serialize;

use crate::kernel::{FactState, Remedy};

/// The state of a project, as [`overview`](crate::kernel::Reconciler::overview) returns it and
/// `konfidence status -o json` prints it. Its strings are not escaped, so escape them before you show them in a
/// terminal or in HTML.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Overview {
    /// The namespace of the project.
    pub project: String,
    /// The project's Stages, grouped into chains that promote from one Stage to the next. The chains that begin at a
    /// template come first, followed by those that begin at a Stage. Every Stage is in exactly one chain.
    pub chains: Vec<Chain>,
    /// One message for each object or namespace that is missing from the overview because it could not be read, and one
    /// for each unknown Konfidence annotation.
    pub problems: Vec<String>,
}

impl Overview {
    /// Returns each promotion that is waiting for approval, together with its target Stage.
    ///
    /// Within a flow, the most recently created promotion comes first. That promotion does not always have the newest
    /// vector, because a user can `promote` or `retry` an older one.
    pub fn awaiting_approval(&self) -> impl Iterator<Item = (&StageOverview, &PromotionOverview)> {
        let stages = self.chains.iter().flat_map(|chain| &chain.stages);
        let all =
            stages.flat_map(|stage| stage.flows.iter().flat_map(|flow| &flow.promotions).map(move |it| (stage, it)));
        all.filter(|(_, promotion)| promotion.waits.iter().any(|wait| wait.reason == "Approval"))
    }
}

/// A promotion path: a first template or Stage, and all Stages that get their vectors from it, directly or through
/// other Stages.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Chain {
    /// The template at which the chain begins. `None` if the chain begins at a Stage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub template: Option<TemplateOverview>,
    /// The Stages of the chain, in depth-first order from its beginning. A Stage with several sources is listed only
    /// once, after the source that is visited first.
    pub stages: Vec<StageOverview>,
}

/// The state of the template at which a [`Chain`] of promotions begins.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct TemplateOverview {
    /// Name of the template.
    pub name: String,
    /// Whether the template was found. A config can refer to a template that does not exist.
    pub found: bool,
    /// The template's latest vector, if it has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vector: Option<String>,
    /// Why the template gets no new vectors: the status, reason and message of its `Ready` condition. `None` if that
    /// condition is `True` or absent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// The state of one Stage in a [`Chain`] of promotions.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct StageOverview {
    /// The name of the Stage's Landscape.
    pub landscape: String,
    /// Name of the Stage.
    pub name: String,
    /// Whether the Stage was found. A config can refer to a Stage that does not exist or cannot be read.
    pub found: bool,
    /// The vector that should run in the Stage, from `spec.vector`. `None` if the Stage has no vector or was not found.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vector: Option<String>,
    /// What is running in the Stage. `None` if the Stage's status reports neither an active vector nor any of the
    /// conditions in [`ServingOverview::conditions`].
    #[serde(skip_serializing_if = "Option::is_none")]
    pub serving: Option<ServingOverview>,
    /// The configs that promote to this Stage, sorted by name.
    pub flows: Vec<FlowOverview>,
}

/// What is running in a Stage, according to the Stage's status.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct ServingOverview {
    /// The Stage's active vector. `None` if no vector is active, or if the Stage's `Ready` condition has the reason
    /// `RecordUnreadable`, which means that the Stage's status is damaged and `status.active` cannot be trusted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub vector: Option<String>,
    /// The vectors of a pushed application that may currently receive requests. During an update or an automatic
    /// rollback, these can include a vector other than the active one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub answering: Vec<String>,
    /// The Stage's conditions of the types `Ready`, `Serving`, `Stalled`, `GatewayPending`, `SideBySide`, `Connected`
    /// and `PodFailing`. For a pushed application, the types `Returned`, `ActiveVectorDown`, `Impact`,
    /// `ReturnIncomplete`, `ChangedByHand`, `Remarks` and `Unready` are included too.
    pub conditions: Vec<Condition>,
    /// The name of the remote cluster whose agent deploys this Stage. `None` if the Stage is not deployed by an agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cluster: Option<String>,
    /// Whether the Stage runs a pushed application.
    #[serde(skip)]
    pub has_application: bool,
}

/// The state of one config: its source, its unfinished promotions, and what they are waiting for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct FlowOverview {
    /// Name of the config.
    pub config: String,
    /// The template or Stage that the config promotes from.
    pub source: SourceRef,
    /// Whether the config's promotions need approval.
    pub requires_approval: bool,
    /// The reasons why the whole flow is waiting, such as a hold or a suspension.
    pub waits: Vec<WaitOverview>,
    /// The config's unfinished promotions, newest first. The list has the ten newest, plus the promotion that is in
    /// progress or starts next.
    pub promotions: Vec<PromotionOverview>,
    /// The total number of the config's unfinished promotions, including those that `promotions` leaves out.
    pub live: u64,
}

/// The state of an unfinished promotion.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PromotionOverview {
    /// Name of the promotion.
    pub name: String,
    /// The vector that is being promoted.
    pub vector: String,
    /// The promotion's state, such as `Waiting`.
    pub state: &'static str,
    /// Everything that the promotion is waiting for.
    pub waits: Vec<WaitOverview>,
}

/// One thing that a flow or a promotion waits for, such as an approval. `konfidence explain` reports the same waits.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct WaitOverview {
    /// Machine-readable cause, such as `Approval` or `Held`.
    pub reason: &'static str,
    /// The kind of wait. It is [`FactState::Blocked`] if the wait does not end until a user acts.
    pub state: FactState,
    /// A human-readable description of the wait.
    pub text: String,
    /// The operation with which a user can end the wait, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Remedy>,
}
