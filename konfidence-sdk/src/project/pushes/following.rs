//! One vector on its way through the stages, until it fails or needs a person (D13, D109).

use konfidence_sdk_application::services::Origins;
use konfidence_sdk_core::marks::Abort;
use konfidence_sdk_delivery::remote::where_to_look;
use konfidence_types::cluster::ClusterReason::{
    self, ClusterChanged, HubDiffers, NamespaceNotAllowed, Removed, UnknownCluster, VersionSkew,
};
use konfidence_types::cluster::{CONNECTED, HELD, POD_FAILING};
use konfidence_types::condition_type::{READY, STALLED};
use konfidence_types::delivery::condition_type::{
    CHANGED_BY_HAND, HOOK_FAILED, IMPACT, REMARKS, RETURN_INCOMPLETE, RETURNED, SIDE_BY_SIDE,
};
use konfidence_types::delivery::{ReleaseStep, ReturnReason};
use konfidence_types::{Conditions, Stage, StageReason, VectorTemplate};

use super::Pushes;
use super::wording::with_project;
use crate::application::RenderedStage;
use crate::kernel::Remedy;
use crate::policy::{GateKind, GateState, StageName};
use crate::promotion::{Chain, PromotionOverview, StageOverview};
use crate::store::{Key, StoreError, Strict};

/// The reasons for which the agent of a Stage does not act until a person does.
const LASTING: [ClusterReason; 6] =
    [UnknownCluster, VersionSkew, NamespaceNotAllowed, ClusterChanged, HubDiffers, Removed];
/// The reason of the one built-in gate that opens by itself.
const ROLLOUT_RUNNING: &str = "RolloutRunning";

/// The progress of a pushed vector in one stage, as returned by [`Follower::look`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Standing {
    /// The vector has become active in the stage.
    Serves,
    /// The vector is being promoted or rolled out. The string describes the progress, and may be empty.
    Moves(String),
    /// The vector is waiting for another vector's rollout in the first stage to end. The string describes that wait.
    Queues(String),
    /// No promotion of the vector to this stage was found. This also happens briefly after a push, until the
    /// controllers have created the promotion.
    Unseen,
    /// The vector will not advance soon, for example because it needs an approval or a gate is closed. The string gives
    /// the reason.
    Rests(String),
    /// The vector will not become active in this stage. The string gives the cause, and the result of any automatic
    /// rollback.
    Failed(String),
}

/// A tracker for one pushed vector's progress through the stages. Call [`look`](Self::look) repeatedly to poll a stage.
pub struct Follower<'a> {
    pushes: &'a Pushes<'a>,
    vector: &'a str,
    /// The stages in which the vector was retried, as long as they still report its earlier failure.
    retried: Vec<String>,
    failure: Option<String>,
    notes: Vec<String>,
}

impl<'a> Follower<'a> {
    /// Creates a tracker for `vector`.
    ///
    /// `retried` names the stages in which the push has just retried the vector. The tracker ignores the earlier
    /// failure that those stages may still report.
    pub fn new(pushes: &'a Pushes<'a>, vector: &'a str, retried: Vec<String>) -> Self {
        Self { pushes, vector, retried, failure: None, notes: Vec::new() }
    }

    /// Returns the reason why the vector's rollout failed, or `None` if no failed rollout has been seen.
    ///
    /// The reason is available as soon as [`look`](Self::look) sees the failure, even while the automatic rollback is
    /// still in progress.
    pub fn failure(&self) -> Option<&str> {
        self.failure.as_deref()
    }

    /// Returns the informational messages that the last call of [`look`](Self::look) found on the Stage: the release's
    /// impact on running workloads, manual changes, and other remarks.
    pub fn notes(&self) -> &[String] {
        &self.notes
    }

    /// Returns whether the vector waits for a person's approval to enter the stage `name`.
    pub async fn awaits_approval(&self, name: &str) -> Result<bool, StoreError> {
        let overview = self.pushes.promotions.overview(self.pushes.project).await?;
        Ok(overview.awaiting_approval().any(|(stage, promotion)| stage.name == name && promotion.vector == self.vector))
    }

    /// Reads the vector's current progress in the stage `rendered`.
    ///
    /// Set `is_first` if that stage receives pushes directly instead of following another stage.
    pub async fn look(&mut self, rendered: &RenderedStage, is_first: bool) -> Result<Standing, StoreError> {
        let name = rendered.name();
        self.notes.clear();
        let stage = self.pushes.store.get(&Key::<Stage>::new(rendered.landscape_namespace(), name)).await?;
        let Some(stage) = stage else { return Ok(Standing::Failed(format!("Stage {name} was deleted"))) };
        if let Some(failure) = &self.failure {
            return Ok(way_back(&stage, self.vector, failure, is_first));
        }
        // A held Stage takes no vector, and reports on none that it is asked for.
        if let Some(held) = stage.condition(HELD).filter(|held| held.status == "True") {
            return Ok(Standing::Failed(format!("{name}: {}", held.message)));
        }
        if stage.spec.vector != self.vector {
            return self.promotion(name, is_first).await;
        }
        let current = |type_| stage.condition(type_).filter(|it| it.observed_generation == stage.metadata.generation);
        let Some(ready) = current(READY) else { return Ok(Standing::Moves(String::new())) };
        let has_failed = ready.reason == StageReason::ActivationFailed.as_str();
        self.retried.retain(|retried| retried != name || has_failed);
        // The findings that stop a vector are in the reason of its failure.
        let impact = current(IMPACT).filter(|impact| impact.reason != "Stopped");
        self.notes.extend(current(CHANGED_BY_HAND).map(|changed| format!("changed by hand: {}", changed.message)));
        let notes = impact.into_iter().chain(current(REMARKS));
        self.notes.extend(notes.map(|note| format!("{}: {}", note.type_.to_lowercase(), note.message)));

        let pod = current(POD_FAILING).filter(|_| stage.is(CONNECTED));
        let pod = pod.map(|it| format!("; {}", it.message)).unwrap_or_default();
        let place = rendered.cluster().map(|it| format!("; {}", where_to_look(it))).unwrap_or_default();
        Ok(match ready.reason.parse() {
            Ok(StageReason::Active) => Standing::Serves,
            _ if self.retried.iter().any(|retried| retried == name) => Standing::Moves(String::new()),
            _ if has_failed => {
                let failure = format!("{name}: {}{pod}{place}", with_project(&ready.message, self.pushes.project));
                way_back(&stage, self.vector, self.failure.insert(failure), is_first)
            }
            _ if stage.is(STALLED) => Standing::Failed(format!("{name}: {}{place}", ready.message)),
            _ if ready.reason.parse().is_ok_and(|it| LASTING.contains(&it)) => {
                Standing::Failed(format!("{name}: {}", ready.message))
            }
            Ok(StageReason::Activating) => self.activation(name, &stage, &ready.message).await,
            _ => Standing::Moves(format!("{}{pod}", ready.message)),
        })
    }

    /// Returns the state of a vector that is being activated. `progress` is the message of the Stage's condition `Ready`.
    async fn activation(&self, name: &str, stage: &Stage, progress: &str) -> Standing {
        let project = self.pushes.project;
        let side_by_side = stage.condition(SIDE_BY_SIDE);
        let is_settling = side_by_side.is_some_and(|step| step.reason == ReleaseStep::Settling.as_str());
        let gates = self.pushes.policies.gates(&StageName::new(project, name, name)).await.ok();
        if let Some(failure) = self.lasting_gate(name, gates.iter().flat_map(|gates| &gates.holding_traffic)) {
            return failure;
        }
        match gates.and_then(|gates| gates.rollout).filter(|_| !is_settling) {
            Some(rollout) if rollout.awaits_approval => Standing::Rests(format!(
                "step {} waits for `konfidence continue stage/{name} -n {project}`",
                rollout.step
            )),
            Some(rollout) => {
                let measured = rollout.checks.iter().filter(|check| check.measured.is_some());
                Standing::Moves(measured.map(ToString::to_string).collect::<Vec<_>>().join("; "))
            }
            None if side_by_side.is_some() => Standing::Moves(progress.into()),
            None => Standing::Moves(String::new()),
        }
    }

    /// Returns the failure at a built-in gate that only a person can open, such as that of an invalid policy.
    fn lasting_gate<'g>(&self, stage: &str, gates: impl IntoIterator<Item = &'g GateState>) -> Option<Standing> {
        let lasts = |gate: &&GateState| gate.kind == GateKind::BuiltIn && gate.reason != ROLLOUT_RUNNING;
        let gate = gates.into_iter().filter(|gate| !gate.passes()).find(lasts)?;
        Some(Standing::Failed(format!("{stage} does not take {}: {}", self.vector, gate.fact())))
    }

    /// Returns the state of a vector that the Stage does not ask for.
    async fn promotion(&self, name: &str, is_first: bool) -> Result<Standing, StoreError> {
        let vector = self.vector;
        let overview = self.pushes.promotions.overview(self.pushes.project).await?;
        for chain in &overview.chains {
            let Some(stage) = chain.stages.iter().find(|stage| stage.name == name) else { continue };
            for flow in &stage.flows {
                if let Some(promotion) = flow.promotions.iter().find(|promotion| promotion.vector == vector) {
                    return self.waiting(name, promotion, &flow.promotions[0], is_first).await;
                }
                if let Some((wait, remedy)) =
                    flow.waits.iter().find_map(|wait| Some((&wait.text, wait.remedy.as_ref().map(Remedy::command)?)))
                {
                    return Ok(Standing::Failed(format!("{name} does not take {vector}: {wait}: {remedy}")));
                }
            }
            if let Some(later) = successor(chain, stage, vector, is_first) {
                return self.overtaken(later, name, is_first).await;
            }
        }
        Ok(Standing::Unseen)
    }

    /// Fails, unless services take turns, and `later` was made from this vector after that had served (D158).
    async fn overtaken(&self, later: &str, stage: &str, is_first: bool) -> Result<Standing, StoreError> {
        let vector = self.vector;
        let template = self
            .pushes
            .store
            .get(&Key::<Strict<VectorTemplate>>::new(self.pushes.project, &self.pushes.template))
            .await?;
        let origins = Origins::new(template.and_then(|it| it.status.clone()).unwrap_or_default().origins);
        if origins.of(later).is_some_and(|origin| origin.remembers) && origins.descends(later, vector) {
            return Ok(if is_first {
                Standing::Serves
            } else {
                Standing::Rests(format!("it goes on as a part of {later}"))
            });
        }
        Ok(Standing::Failed(format!(
            "{later} was published after {vector}, and has taken its place on the way to {stage}"
        )))
    }

    /// Returns the state of a promotion that has not started. `newest` is the last one of its flow.
    async fn waiting(
        &self,
        stage: &str,
        promotion: &PromotionOverview,
        newest: &PromotionOverview,
        is_first: bool,
    ) -> Result<Standing, StoreError> {
        let project = self.pushes.project;
        let name = &promotion.name;
        if awaits_approval(promotion) {
            let commands = format!(
                "`konfidence diff {name} -n {project}` shows what changes, and `konfidence approve {name} -n {project}` releases it"
            );
            return Ok(Standing::Rests(format!("it waits for approval: {commands}")));
        }
        let gates = self.pushes.policies.gates(&StageName::new(project, stage, stage)).await.ok();
        // Of the promotions that can start when a rollout ends, the newest does, and that ends the others.
        if let Some(gates) = gates.as_ref().filter(|_| newest.vector != self.vector && !awaits_approval(newest))
            && let of_newest = gates.of_promotion(&newest.name)
            && of_newest.iter().any(|gate| gate.reason == ROLLOUT_RUNNING)
            && of_newest.iter().all(|gate| gate.passes() || gate.reason == ROLLOUT_RUNNING)
        {
            return self.overtaken(&newest.vector, stage, is_first).await;
        }
        let gates = gates.as_ref().map_or(&[][..], |gates| gates.of_promotion(name));
        if let Some(failure) = self.lasting_gate(stage, gates) {
            return Ok(failure);
        }
        Ok(match gates.iter().find(|gate| !gate.passes()) {
            Some(gate) if gate.reason == ROLLOUT_RUNNING && is_first => Standing::Queues(gate.fact().to_string()),
            // These open by themselves.
            Some(gate) if matches!(gate.kind, GateKind::BuiltIn | GateKind::ServedIn) => {
                Standing::Moves(gate.fact().to_string())
            }
            Some(gate) => Standing::Rests(gate.fact().to_string()),
            None => Standing::Moves(promotion.waits.first().map(|wait| wait.text.clone()).unwrap_or_default()),
        })
    }
}

fn awaits_approval(promotion: &PromotionOverview) -> bool {
    promotion.waits.iter().any(|wait| wait.reason == "Approval")
}

/// Returns the vector that was published after `vector`, if that one goes to `stage` instead.
///
/// A later stage follows the one before it, so `vector` can still reach it until the other one does.
fn successor<'a>(chain: &'a Chain, stage: &StageOverview, vector: &str, is_first: bool) -> Option<&'a str> {
    // The Stage may have got the vector since it was read.
    if stage.vector.as_deref() == Some(vector) {
        return None;
    }
    let latest = chain.template.as_ref()?.vector.as_deref().filter(|latest| *latest != vector)?;
    let mut promotions = stage.flows.iter().flat_map(|flow| &flow.promotions);
    let has_arrived = stage.vector.as_deref() == Some(latest) || promotions.any(|it| it.vector == latest);
    (is_first || has_arrived).then_some(latest)
}

/// Has `vector` move while the application returns after its `failure`, and then fail with how the return has ended.
fn way_back(stage: &Stage, vector: &str, failure: &str, is_first: bool) -> Standing {
    if stage.spec.vector != vector {
        return Standing::Failed(format!("{failure}; the stage has gone on to {}", stage.spec.vector));
    }
    let runs_again =
        is_first && stage.is(HOOK_FAILED) && Abort::of(stage, vector).is_some_and(|abort| abort.by.is_empty());
    let again = if runs_again { "; running this job again tries it once more, and needs no `retry`" } else { "" };
    let Some(returned) = stage.condition(RETURNED) else { return Standing::Failed(format!("{failure}{again}")) };
    let end = match (returned.reason.parse(), stage.condition(RETURN_INCOMPLETE)) {
        (Ok(ReturnReason::Returning), _) => {
            return Standing::Moves(format!("the release has failed: {}", returned.message));
        }
        (Ok(ReturnReason::ReturnFailed), _) => format!("the automatic rollback has failed too: {}", returned.message),
        (_, Some(incomplete)) => format!("the automatic rollback is incomplete: {}", incomplete.message),
        (_, None) => returned.message.clone(),
    };
    Standing::Failed(format!("{failure}; {end}{again}"))
}
