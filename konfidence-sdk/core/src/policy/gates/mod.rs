//! The gates of a Stage, as pure functions. The clearance, the explanation and the console all use them.
//!
//! | file | gates |
//! |---|---|
//! | this one | missing and invalid policies, windows, freezes, reports; overrides of all |
//! | `approvals` | votes |
//! | `served` | earlier Stages |
//! | `built_in` | those that no policy has to name |
//! | `proposed` | which of them apply to a person's pull request |
//! | `uncommitted` | which of them apply to a vector that git has yet to get |

mod approvals;
mod built_in;
mod proposed;
mod served;
mod uncommitted;

use jiff::Timestamp;
use konfidence_types::VectorPromotion;
use konfidence_types::policy::{Gate, Subjects};
use kube::ResourceExt;
use serde::Serialize;

pub(super) use self::approvals::counts;
pub(super) use self::uncommitted::Uncommitted;
use super::snapshot::{OUTDATED, Policy, StageView};
use crate::kernel::Remedy;
use crate::kernel::gate::Verdict;
use crate::marks::apps::{ADOPTED, Adoption, InGit};
use crate::marks::rollbacks::{ROLLBACK_FROM, Rollback};
use crate::marks::{Marked, Recall};

/// The name under which a gatekeeper overrides the steps of a rollout.
pub(super) const STEPS: &str = "steps";

/// What a gate asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub enum GateKind {
    /// A recurring period.
    Window,
    /// The end of a freeze.
    Freeze,
    /// Votes.
    Approvals,
    /// Earlier Stages.
    ServedIn,
    /// A report.
    Reported,
    /// One that every Stage with a policy has. It is listed only while it is closed.
    BuiltIn,
}

/// One gate at one moment.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct GateState {
    /// The name by which it is overridden.
    pub name: String,
    /// Its policy; empty if it belongs to none.
    pub policy: String,
    /// What it asks for.
    pub kind: GateKind,
    /// Its real state, whether or not it is overridden.
    pub is_open: bool,
    /// The cause in `CamelCase`.
    pub reason: &'static str,
    /// The state for users, with who can open it.
    pub message: String,
    /// When it opens by itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
    /// Who may override it, besides gatekeepers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overriders: Option<Subjects>,
    /// The override that lets the promotion pass although it is closed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub overridden: Option<Overridden>,
    /// The votes that count for it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub votes: Option<Votes>,
    /// The operation that helps to open it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<Remedy>,
}

/// An override that is in force.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Overridden {
    /// Its author.
    pub by: String,
    /// The author's reason.
    pub reason: String,
    /// Its end.
    pub until: Timestamp,
}

/// The count of a gate `approvals`.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Votes {
    /// The users whose votes count.
    pub voters: Vec<String>,
    /// Number of votes that are still needed.
    pub missing: usize,
}

impl GateState {
    /// Returns whether it lets the promotion through.
    pub fn passes(&self) -> bool {
        self.is_open || self.overridden.is_some()
    }

    fn closed(kind: GateKind, reason: &'static str, message: String) -> Self {
        let (name, policy, until, overriders, overridden, votes, remedy) = Default::default();
        Self { name, policy, kind, is_open: false, reason, message, until, overriders, overridden, votes, remedy }
    }

    fn open(kind: GateKind, message: String) -> Self {
        Self { is_open: true, ..Self::closed(kind, "Open", message) }
    }

    fn built_in(name: &str, reason: &'static str, message: String) -> Self {
        Self { name: name.into(), ..Self::closed(GateKind::BuiltIn, reason, message) }
    }

    fn of(self, policy: &Policy, gate: &Gate) -> Self {
        Self { name: gate.name.clone(), policy: policy.name.clone(), overriders: gate.overriders.clone(), ..self }
    }
}

/// The gates of one Stage at one time.
pub(super) struct Gates<'a> {
    view: &'a StageView,
    now: Timestamp,
    /// Those that are the same for every vector.
    common: Vec<GateState>,
    /// Whether a rollback has yet to reach git (V76).
    has_waiting_rollback: bool,
}

impl<'a> Gates<'a> {
    pub(super) fn new(view: &'a StageView, now: Timestamp) -> Self {
        let mut common = Vec::new();
        for name in &view.missing {
            let message = format!(
                "policy {name} was deleted, or now names a target that does not exist; a gatekeeper has to restore it, or lift it"
            );
            let remedy = Some(Remedy::LiftPolicy { namespace: view.name.project.clone(), policy: name.clone() });
            common.push(GateState {
                policy: name.clone(),
                remedy,
                ..GateState::built_in("policy", "PolicyMissing", message)
            });
        }
        for policy in &view.policies {
            common.extend(policy.mistake.iter().map(|mistake| {
                let message = format!("policy {} is invalid: {mistake}", policy.name);
                GateState { policy: policy.name.clone(), ..GateState::built_in("policy", "InvalidPolicy", message) }
            }));
            let timed = policy.gates().iter().filter(|gate| gate.window.is_some() || gate.freeze.is_some());
            for (gate, (_, verdict)) in timed.zip(policy.calendar.verdicts(now)) {
                let kind = if gate.window.is_some() { GateKind::Window } else { GateKind::Freeze };
                let state = match verdict {
                    Verdict::Open => GateState::open(
                        kind,
                        match gate.freeze.as_ref().map(|it| it.from.as_ref().filter(|from| from.0 > now)) {
                            Some(Some(from)) => format!("the freeze begins at {}", from.0),
                            Some(None) => "the freeze is over".into(),
                            None => "changes are allowed now".into(),
                        },
                    ),
                    Verdict::Closed { reason, message } => GateState::closed(kind, reason, message),
                    Verdict::Wait { reason, message, until } | Verdict::Unknown { reason, message, until } => {
                        GateState { until, ..GateState::closed(kind, reason, message) }
                    }
                };
                common.push(state.of(policy, gate));
            }
        }
        let pending = view.pending();
        let has_waiting_rollback = pending.iter().any(|it| it.has(&ROLLBACK_FROM))
            || (!pending.is_empty() && Rollback::waiting(&*view.stage).is_some());
        Self { view, now, common, has_waiting_rollback }
    }

    /// Returns the gates as the next promotion will find them.
    pub(super) fn of_stage(&self) -> Vec<GateState> {
        self.common.iter().cloned().chain(self.of_vector(None)).collect()
    }

    pub(super) fn of_promotion(&self, promotion: &VectorPromotion) -> Vec<GateState> {
        // Like an abort, the return from a failed vector waits for nothing (G54).
        if Recall::of(&self.view.stage).is_some_and(|recall| recall.is_answered_by(promotion)) {
            return Vec::new();
        }
        if let Some(adoption) = promotion.value(&ADOPTED)
            && InGit::of(&*self.view.stage).request.as_ref() == Some(&adoption)
        {
            return self.of_adoption(promotion, &adoption);
        }
        let gates = self.common.iter().cloned().chain(self.of_vector(Some(promotion))).chain(self.built_in(promotion));
        self.with_overrides(&promotion.uid().unwrap_or_default(), gates)
    }

    /// Returns the closed gates as overridden by the author of a commit, so that the history has them (V30).
    fn of_adoption(&self, promotion: &VectorPromotion, adoption: &Adoption) -> Vec<GateState> {
        let by = format!("git:{}", if adoption.author.is_empty() { "unknown" } else { &adoption.author });
        let overridden = Overridden { by, reason: adoption.to_string(), until: Timestamp::MAX };
        // The first vector was there before the gates, a restore adopts the same one again, and no gate holds a read-only Stage.
        let (present, is_read_only) = (self.view.vector(), InGit::of(&*self.view.stage).is_read_only);
        let has_passed_gates = !present.is_empty() && present != adoption.vector && !is_read_only;
        let gates = self.common.iter().cloned().chain(self.of_vector(Some(promotion)));
        let closed = gates.filter(|gate| !gate.is_open && has_passed_gates);
        closed.map(|gate| GateState { overridden: Some(overridden.clone()), ..gate }).collect()
    }

    /// Returns the gates before the first traffic of the vector that the Stage asks for (G24).
    pub(super) fn of_traffic(&self) -> Vec<GateState> {
        let gates = if self.is_returning() { &[][..] } else { &self.common };
        // An adoption has its users already. A policy that is missing or invalid still holds it, because its checks cannot run.
        let gates = gates.iter().filter(|gate| gate.kind == GateKind::BuiltIn || !self.view.stage.has(&ADOPTED));
        self.with_overrides(&self.view.written_attempt(), gates.cloned().chain(self.of_uncommitted()))
    }

    /// Returns the steps and the watch as a gate, if an override skips them.
    pub(super) fn skipped_steps(&self) -> Option<GateState> {
        let policy = self.view.rollout_policy().map(|policy| policy.name.clone()).unwrap_or_default();
        let steps = GateState { policy, ..GateState::built_in(STEPS, "RolloutRunning", String::new()) };
        self.with_overrides(&self.view.written_attempt(), [steps].into_iter()).pop().filter(GateState::passes)
    }

    /// Returns a time before which `gates` stay as they are, unless an object changes.
    pub(super) fn next_change(&self, gates: &[GateState]) -> Option<Timestamp> {
        let timed = self.view.policies.iter().filter_map(|policy| policy.calendar.next_change(self.now));
        timed.chain(gates.iter().filter_map(|gate| Some(gate.overridden.as_ref()?.until))).min()
    }

    fn with_overrides(&self, attempt: &str, gates: impl Iterator<Item = GateState>) -> Vec<GateState> {
        let outdated = self.view.stage.value(&OUTDATED).unwrap_or_default();
        let overridden = |gate: &GateState| {
            // An override of one emergency stop does not open the next, also not on a Stage that has lost its annotations.
            let policy = self.view.policies.iter().find(|it| it.name == gate.policy);
            let since =
                policy.and_then(|it| it.object.as_ref()?.creation_timestamp()).map_or(Timestamp::MIN, |time| time.0);
            self.view.records.overridden(
                attempt,
                gate,
                since..self.now,
                outdated.get(&gate.policy).map_or(&[], Vec::as_slice),
            )
        };
        gates.map(|gate| GateState { overridden: overridden(&gate).filter(|_| !gate.is_open), ..gate }).collect()
    }

    fn of_vector(&self, promotion: Option<&VectorPromotion>) -> Vec<GateState> {
        let is_rollback = promotion.is_some_and(|it| self.is_rollback(it));
        self.of_versions(promotion.map(|it| &*it.spec.vector), promotion, is_rollback)
    }

    /// Returns the gates that ask about `vector`. `promotion` has the votes.
    fn of_versions(
        &self,
        vector: Option<&str>,
        promotion: Option<&VectorPromotion>,
        is_rollback: bool,
    ) -> Vec<GateState> {
        let gates = self.view.policies.iter().flat_map(|policy| policy.gates().iter().map(move |gate| (policy, gate)));
        let states = gates.filter_map(|(policy, gate)| {
            let state = match (&gate.approvals, &gate.reported) {
                (Some(approvals), _) if approvals.exclusive && is_rollback => return None,
                (Some(approvals), _) => self.approvals(approvals, promotion),
                _ if is_rollback => return None,
                (_, Some(reporters)) => self.reported(gate, reporters, vector),
                _ if gate.served_in.is_empty() => return None,
                _ => self.served_in(&gate.served_in, vector),
            };
            Some(state.of(policy, gate))
        });
        states.collect()
    }

    fn reported(&self, gate: &Gate, reporters: &Subjects, vector: Option<&str>) -> GateState {
        match vector.and_then(|vector| self.view.records.report("", vector, &gate.name, reporters)) {
            Some((true, text)) => GateState::open(GateKind::Reported, text),
            Some((false, text)) => {
                GateState::closed(GateKind::Reported, "ReportedFailure", format!("{text}; a newer report can open it"))
            }
            None => GateState::closed(
                GateKind::Reported,
                "WaitingForReport",
                format!("needs `konfidence report` from {reporters}"),
            ),
        }
    }
}
