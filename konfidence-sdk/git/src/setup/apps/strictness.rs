//! Which differences between two policies are certainly stricter, and which may let more through (V62).

use konfidence_types::GoDuration;
use konfidence_types::policy::{Approvals, Check, Gate, Rollout, StagePolicySpec};

use super::GateChanges;

/// A gate, or a check with the time for which it runs.
#[derive(PartialEq)]
enum Rule<'a> {
    Gate(&'a Gate),
    Check(&'a Check, GoDuration),
}

fn duration_of(check: &Check, rollout: &Rollout) -> GoDuration {
    let steps = rollout.steps.iter().filter(|step| step.checks.contains(&check.name));
    let nanos = steps.filter_map(|step| step.duration).map(GoDuration::as_nanos).fold(0, u64::saturating_add);
    GoDuration::from_nanos(nanos).unwrap_or_default()
}

fn describe_votes(votes: &Approvals) -> String {
    let groups = if votes.groups.is_empty() { String::new() } else { format!(" from {}", votes.groups.join(" or ")) };
    let limit = if votes.except_automatic { ", only when a person approves or promotes" } else { "" };
    format!("{} required{groups}{limit}", votes.required)
}

impl<'a> Rule<'a> {
    fn all(policy: Option<&'a StagePolicySpec>) -> Vec<Self> {
        let mut rules: Vec<_> = policy.iter().flat_map(|policy| &policy.gates).map(Self::Gate).collect();
        if let Some(rollout) = policy.and_then(|policy| policy.rollout.as_ref()) {
            rules.extend(rollout.checks.iter().map(|check| Self::Check(check, duration_of(check, rollout))));
        }
        rules
    }

    fn title(&self) -> String {
        match self {
            Self::Gate(gate) => format!("the gate {}", gate.name),
            Self::Check(check, _) => format!("the check {}", check.name),
        }
    }

    fn details(&self) -> String {
        match self {
            Self::Gate(Gate { approvals: Some(approvals), .. }) => describe_votes(approvals),
            Self::Gate(Gate { window: Some(window), .. }) => {
                format!(
                    "a window of {} that opens on the schedule `{}` in the time zone {}",
                    window.duration,
                    window.schedule,
                    window.time_zone.as_deref().unwrap_or("UTC")
                )
            }
            Self::Gate(gate) => gate.served_in.first().map_or("a gate that someone added by hand".into(), |source| {
                format!("a soak of {} in {}", source.duration.unwrap_or_default(), source.landscape)
            }),
            Self::Check(check, duration) => {
                let json = serde_json::json!(check);
                let settings = ["prometheus", "http", "reported"].iter().find_map(|kind| json.get(kind));
                let settings =
                    settings.map_or("a Job".into(), |settings| settings.to_string().replace("${stage}", "${app}"));
                if duration.as_nanos() == 0 { settings } else { format!("{settings} for {duration}") }
            }
        }
    }

    /// Returns whether it certainly holds all that `old` does. Another query or schedule may not.
    fn is_as_strict_as(&self, old: &Self) -> bool {
        match (self, old) {
            (Self::Check(new, new_duration), Self::Check(old, old_duration)) => {
                new == old && new_duration >= old_duration
            }
            (Self::Gate(new), Self::Gate(old)) => {
                let mut tightened = Gate::clone(old);
                if let Some((old, new)) = tightened.approvals.as_mut().zip(new.approvals.as_ref()) {
                    old.required = old.required.max(new.required);
                    old.except_automatic &= new.except_automatic;
                    if !new.groups.is_empty() && new.groups.iter().all(|group| old.groups.contains(group)) {
                        old.groups.clone_from(&new.groups);
                    }
                }
                if let Some((old, new)) = tightened.served_in.first_mut().zip(new.served_in.first()) {
                    old.duration = old.duration.max(new.duration);
                }
                if let Some((old, new)) = tightened.window.as_mut().zip(new.window.as_ref()) {
                    old.duration = old.duration.min(new.duration);
                }
                tightened == **new
            }
            _ => false,
        }
    }
}

impl GateChanges {
    /// Adds a sentence about each difference between two policies of `stage`, and returns a policy that has the new gates
    /// and loosens no old one.
    pub(super) fn compare(
        &mut self,
        stage: &str,
        before: Option<&StagePolicySpec>,
        after: Option<&StagePolicySpec>,
    ) -> StagePolicySpec {
        let mut meanwhile = after.or(before).cloned().unwrap_or_default();
        let mut new_rules = Rule::all(after);
        // The windows of a stage are alternatives. So a further one loosens them, and one fewer tightens them.
        let is_window = |rule: &Rule<'_>| matches!(rule, Rule::Gate(Gate { window: Some(_), .. }));
        let keeps_windows = [before, after].into_iter().all(|policy| Rule::all(policy).iter().any(is_window));
        for old in Rule::all(before) {
            let title = old.title();
            let new = new_rules.iter().position(|new| new.title() == title).map(|position| new_rules.remove(position));
            let sentence = match &new {
                Some(new) if *new == old => continue,
                Some(new) => {
                    format!("in the stage {stage}, {title} changes from {} to {}", old.details(), new.details())
                }
                None => format!("{title} is removed from the stage {stage} ({})", old.details()),
            };
            if new.map_or(keeps_windows && is_window(&old), |new| new.is_as_strict_as(&old)) {
                self.tightened.push(sentence);
                continue;
            }
            self.loosened.push(sentence);
            if let Rule::Gate(gate) = old {
                meanwhile.gates.retain(|new| new.name != gate.name);
                meanwhile.gates.push(gate.clone());
            } else {
                meanwhile.rollout = before.and_then(|before| before.rollout.clone());
            }
        }
        for new in new_rules {
            let sentence = format!("{} is added to the stage {stage}: {}", new.title(), new.details());
            if keeps_windows && is_window(&new) {
                meanwhile.gates.retain(|gate| Rule::Gate(gate) != new);
                self.loosened.push(sentence);
            } else {
                self.tightened.push(sentence);
            }
        }
        meanwhile
    }
}
