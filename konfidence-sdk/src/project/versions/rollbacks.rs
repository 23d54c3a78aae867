//! What people are told about a rollback that git has yet to get, or that has ended without effect (V78).

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::marks::apps::ADOPTED;
use konfidence_sdk_core::marks::holds::promoted_by;
use konfidence_sdk_core::marks::ledger::Ledger;
use konfidence_sdk_core::marks::rollbacks::{ROLLBACK_FROM, Rollback, in_git};
use konfidence_sdk_core::marks::{Abort, Marked, REQUESTED_BY, is_rolled_back};
use konfidence_sdk_core::promotion::Phase;
use konfidence_types::deployer::DeployerReason::WaitingForMerge;
use konfidence_types::git::COMMIT;
use konfidence_types::{Stage, VectorPromotion};
use kube::ResourceExt;

use super::cells::{State, reported};
use crate::policy::{GateKind, GateState, StageGates};
use crate::store::Key;

/// How long the status names a rollback that has ended without effect.
const REMEMBERED: SignedDuration = SignedDuration::from_hours(24);

/// How far a rollback through git has come.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RollbackState {
    /// It waits for an approval, a gate or its commit.
    Waiting,
    /// It waits in the pull request with this URL.
    Proposed(String),
    /// Git has its vector.
    Committed,
    /// It will not reach git, for this reason.
    Ended(String),
}

impl RollbackState {
    /// Returns the state of `promotion`, or `None` if `stage` is not released through git.
    ///
    /// Fetch `promotion` first and `stage` afterwards, so that the Stage is not the older of the two.
    pub fn of(promotion: &VectorPromotion, stage: &Stage) -> Option<Self> {
        let (present, to, phase) = (in_git(stage)?, &promotion.spec.vector, Phase::of_promotion(promotion));
        let is_wanted = promoted_by(stage) == Key::of(promotion).to_string();
        let request = reported(stage, COMMIT).filter(|commit| {
            commit.reason == WaitingForMerge.as_str() && commit.observed_generation == stage.metadata.generation
        });
        let overtaken = promotion.value(&ROLLBACK_FROM).filter(|from| *from != present);
        Some(match (Abort::of(stage, to).filter(|_| is_wanted), request.filter(|_| is_wanted), overtaken) {
            _ if present == *to => Self::Committed,
            (Some(abort), ..) => Self::Ended(abort.reason),
            (_, Some(request), _) => Self::Proposed(request.message.clone()),
            _ if is_wanted || phase.may_yet_run() => Self::Waiting,
            (.., Some(from)) => Self::Ended(format!("it was meant to replace {from}, and git now has {present}")),
            _ if phase == Phase::Succeeded && Rollback::waiting(stage).is_some_and(|it| it.to == *to) => Self::Waiting,
            _ => Self::Ended(format!("promotion {} has been replaced or has failed", promotion.name_any())),
        })
    }
}

/// Says who can let a rollback pass those of its `gates` that are closed, and by which commands.
pub fn way_on(promotion: &VectorPromotion, gates: &[GateState]) -> Vec<String> {
    let (name, project) = (promotion.name_any(), promotion.namespace().unwrap_or_default());
    let (votes, others): (Vec<_>, Vec<_>) =
        gates.iter().filter(|gate| !gate.passes()).partition(|gate| gate.kind == GateKind::Approvals);
    let mut lines = Vec::new();
    if !votes.is_empty() {
        lines.push(format!("another approver can vote for it with `konfidence approve {name} -n {project}`"));
    }
    if let Some(first) = others.first() {
        let shared =
            first.overriders.as_ref().filter(|_| others.iter().all(|gate| gate.overriders == first.overriders));
        let who = shared.map_or("a gatekeeper".into(), |overriders| format!("a gatekeeper or {overriders}"));
        let mut names: Vec<_> = others.iter().map(|gate| &*gate.name).collect();
        names.dedup();
        lines.push(format!(
            "{who} can let it pass with `konfidence override {name} --gate {} --for 24h -m rollback -n {project}`",
            names.join(",")
        ));
    }
    lines
}

/// Returns the note about the newest rollback of `stage`, with the state that it explains.
pub(super) fn note(
    promotion: &VectorPromotion,
    stage: &Stage,
    gates: Option<&StageGates>,
    now: Timestamp,
) -> Option<(State, String)> {
    let (name, to, present) = (promotion.name_any(), &promotion.spec.vector, in_git(stage)?);
    let author = promotion.value(&REQUESTED_BY).unwrap_or("a policy".into());
    let progress = RollbackState::of(promotion, stage)?;
    if let RollbackState::Ended(why) = progress {
        let text = format!("the rollback to {to} that {author} has asked for has ended without effect");
        // The Stage's own conditions have the reason of an abort.
        let text = if Abort::of(stage, to).is_some() {
            format!("{text}, so {present} stays; to ask for it again, repeat the rollback")
        } else {
            format!("{text}: {why}")
        };
        return has_just_missed(promotion, stage, now).then_some((State::Aborted, text));
    }
    let own =
        gates.into_iter().flat_map(|all| all.promotions.iter().chain(&all.uncommitted)).find(|it| it.name == name);
    let gates = own.map_or(&[][..], |own| &own.gates);
    let mut parts = vec![format!(
        "{author} has asked for a rollback to {to}, but nothing has been rolled back yet, so {present} still runs"
    )];
    // The table has the approval with its decision.
    parts.extend(way_on(promotion, &gates.iter().filter(|gate| gate.votes.is_none()).cloned().collect::<Vec<_>>()));
    let waits_for = match progress {
        _ if gates.iter().any(|gate| !gate.passes() && gate.votes.is_none()) => State::WaitsForGates,
        RollbackState::Proposed(_) => State::WaitsForMerge,
        _ if Phase::of_promotion(promotion) == Phase::Waiting => State::WaitsForApproval,
        _ => State::Deploying,
    };
    (progress != RollbackState::Committed).then(|| (waits_for, parts.join("; ")))
}

/// Returns whether a rollback that has ended was asked for lately, was not rejected, and has never reached git.
fn has_just_missed(promotion: &VectorPromotion, stage: &Stage, now: Timestamp) -> bool {
    let (Some(asked), Some(from)) = (promotion.creation_timestamp(), promotion.value(&ROLLBACK_FROM)) else {
        return false;
    };
    let ledger = Ledger::of(stage);
    let left_at = ledger.entry(&promotion.spec.vector).and_then(|entry| entry.active).map(|(_, until)| until);
    // Once an ordinary release has followed a rollback that was cancelled, nothing is left to say about that.
    let is_news = match Phase::of_promotion(promotion) {
        Phase::Rejected => false,
        Phase::Succeeded => stage.has(&ADOPTED) || promoted_by(stage) == Key::of(promotion).to_string(),
        _ => true,
    };
    now.duration_since(asked.0) < REMEMBERED
        && is_news
        && ledger.entries.iter().take(2).any(|entry| entry.vector == from)
        && !is_rolled_back(stage, &from)
        && left_at.is_none_or(|left_at| left_at <= asked.0)
}
