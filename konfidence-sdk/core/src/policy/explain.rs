//! Gates and rollouts as the facts of an explanation.

use konfidence_types::policy::{Outcome, PREVIEW_HEADER};

use super::{GateKind, GateState, RolloutState, StageGates, StageName};
use crate::kernel::FactState::{Active, Blocked, Done, Failed, Note, Waiting};
use crate::kernel::{Fact, Remedy};

/// Maximum number of promotions whose gates the facts of a Stage show.
const MAX_SHOWN: usize = 3;

impl GateState {
    /// Describes the gate, who can open it, and when it opens by itself.
    pub fn fact(&self) -> Fact {
        let Self { name, message, .. } = self;
        let (state, text) = match &self.overridden {
            _ if self.is_open => (Done, format!("gate {name} is open: {message}")),
            Some(it) => (
                Note,
                format!(
                    "gate {name} is closed, and overridden by {} until {:.0} ({}): {message}",
                    it.by, it.until, it.reason
                ),
            ),
            None => {
                let overriders =
                    self.overriders.as_ref().map(|it| format!(" ({it} may override it)")).unwrap_or_default();
                (
                    if self.until.is_some() { Waiting } else { Blocked },
                    format!("gate {name} is closed{overriders}: {message}"),
                )
            }
        };
        let fact = Fact::new("gate", state, text)
            .reason(self.reason)
            .until(self.until)
            .remedied(self.remedy.clone().filter(|_| !self.passes()));
        fact.detail("name", &**name).detail("policy", &*self.policy)
    }
}

impl RolloutState {
    /// Describes the step and the shares, as the end of a sentence about the vector.
    pub fn position(&self) -> String {
        let (steps, traffic) = (self.steps.len(), self.traffic);
        let rest =
            self.active.as_ref().map(|_| format!(", and the active vector {}%", 100 - traffic)).unwrap_or_default();
        match usize::try_from(self.step).unwrap_or(0) {
            _ if let Some(failure) = &self.failure => format!("has failed: {failure}"),
            step if self.is_unobserved && !self.is_watched && (1..=steps).contains(&step) => format!(
                "had {traffic}% of the traffic at step {step} of {steps} when its agent last reported; what it has now is unknown"
            ),
            _ if self.is_unobserved && self.is_watched => "is active, and its watch waits for its agent".into(),
            _ if self.is_watched => "is active, and its checks go on".into(),
            0 => "is being deployed".into(),
            step if step > steps => "has passed its steps".into(),
            step => format!("is at step {step} of {steps}: it has {traffic}% of the traffic{rest}"),
        }
    }

    fn fact(&self, stage: &StageName) -> Fact {
        let (namespace, stage) = (stage.project.clone(), stage.to_string());
        let mut root = Fact::new(
            "rollout",
            if self.failure.is_some() { Failed } else { Active },
            format!("rollout: {} {}", self.vector, self.position()),
        );
        root.facts.extend(self.checks.iter().map(|check| {
            let progress = match check.outcome {
                Outcome::Passed => Done,
                Outcome::Failed => Failed,
                _ => Waiting,
            };
            let last = check.points.last().map(|(_, value)| *value);
            let text = last.map_or_else(|| check.to_string(), |value| format!("{check} (last value {value})"));
            Fact::new("check", progress, text).detail("name", &*check.name).detail("value", last)
        }));
        root.facts.extend(self.waits_for.iter().map(|text| Fact::new("wait", Waiting, text)));
        root.facts.extend(self.ends.filter(|_| !self.is_in_place && !self.is_watched).map(|_| {
            let how = if self.is_blue_green {
                format!("run `konfidence preview stage/{stage} -n {namespace}`")
            } else {
                format!("send the header `{PREVIEW_HEADER}: {}`", self.preview.as_ref().unwrap_or(&self.id))
            };
            Fact::new("preview", Note, format!("preview: {how}"))
        }));
        root.facts.extend(self.deadline.map(|deadline| {
            let lasts = self
                .ends
                .filter(|_| self.ends != self.since)
                .map(|end| format!("lasts at least until {end:.0}, and "))
                .unwrap_or_default();
            Fact::new("time", Note, format!("this {lasts}times out at {deadline:.0}")).until(deadline)
        }));
        if self.awaits_approval {
            let remedy = Remedy::ContinueRollout { namespace, stage, step: self.step };
            let (reason, text) = self
                .pause
                .as_ref()
                .map_or(("Approval", "waits for an approver".into()), |it| ("Paused", format!("is {it}")));
            root.facts.push(Fact::new("wait", Blocked, text).reason(reason).remedied([remedy]));
        } else if self.is_aborted && !self.is_stopped {
            root.facts.push(
                Fact::new("wait", Blocked, "promote another vector, or try again")
                    .remedied([Remedy::RetryRollout { namespace, stage }]),
            );
        }
        root.detail("step", self.step).detail("traffic", self.traffic)
    }
}

impl StageGates {
    /// Describes the rollout, and the gates of the newest promotions. Without any, those that the next one will meet.
    pub fn facts(&self) -> Vec<Fact> {
        let mut facts: Vec<_> = self.rollout.iter().map(|rollout| rollout.fact(&self.stage)).collect();
        if !self.is_enforced {
            let text = "the policies are not enforced as they are now; if that lasts, check that the controllers run the domain policy";
            facts.push(Fact::new("policy", Waiting, text).reason("Marking"));
        }
        if !self.holding_traffic.is_empty() {
            facts.push(
                Fact::new("traffic", Waiting, "the deployed vector gets no traffic yet")
                    .with(self.holding_traffic.iter().map(GateState::fact)),
            );
        }
        facts.extend(self.promotions.iter().take(MAX_SHOWN).map(|promotion| {
            let state = if promotion.gates.iter().all(GateState::passes) { Done } else { Waiting };
            Fact::new("gates", state, format!("gates of promotion {}", promotion.name))
                .with(promotion.gates.iter().map(GateState::fact))
        }));
        if self.promotions.is_empty() && !self.gates.is_empty() {
            let gates = self.gates.iter().map(|gate| match gate.kind {
                GateKind::Window | GateKind::Freeze | GateKind::BuiltIn => gate.fact(),
                _ => Fact { state: Note, text: format!("gate {}: {}", gate.name, gate.message), ..gate.fact() },
            });
            facts
                .push(Fact::new("gates", Note, format!("gates of policy {}", self.policies.join(" and "))).with(gates));
        }
        facts
    }
}
