//! How the gates of the file differ from the project's policies, and which of those changes loosen a gate (V62).

use std::collections::BTreeSet;
use std::sync::Arc;

use konfidence_sdk_base::list;
use konfidence_sdk_core::release::eligibility::DEFAULT_WAIT;
use konfidence_sdk_core::release::recall::DEFAULT_WATCH;
use konfidence_types::git::GitTarget;
use konfidence_types::policy::{Check, Gate, Rollout, StagePolicy, StagePolicySpec};
use konfidence_types::{Conditions, GoDuration};
use kube::ResourceExt;

use super::{Expansion, Recorded};
use crate::access::is_read_only;
use crate::load::source::named_by;
use crate::settings::stages::rules_of;
use crate::setup::{Project, TEMPLATE};

/// The label of the policies that the set-up writes. It changes no other policy.
pub const FROM_FILE: &str = "konfidence.cloud/from-file";

/// The change of one policy.
pub struct PolicyChange {
    /// The policy's name.
    pub name: String,
    /// What is stored. `None`: it does not exist, or is lifted.
    pub before: Option<StagePolicySpec>,
    /// What holds while the Stages change. It has the new gates, and loosens no old one.
    pub meanwhile: StagePolicySpec,
    /// What the file asks for. `None`: it is lifted.
    pub after: Option<StagePolicySpec>,
}

/// What a set-up does about the gates.
#[derive(Default)]
pub struct GateChanges {
    /// The policies that change.
    pub policies: Vec<PolicyChange>,
    /// A sentence about each gate that is new or stricter.
    pub tightened: Vec<String>,
    /// A sentence about each gate that is removed, or may let more through.
    pub loosened: Vec<String>,
    /// A sentence about each policy without a target, and each gate that cannot open.
    pub warnings: Vec<String>,
}

/// Returns the name of the policy for the gates of a stage.
pub fn policy_of(stage: &str) -> String {
    format!("setup-{stage}")
}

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
            Self::Gate(Gate { approvals: Some(approvals), .. }) => format!("{} required", approvals.required),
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

/// Returns a sentence about each way in which the flow to `stage` would wait for less, or would revert less.
fn loosened_flow(stage: &str, old: &GitTarget, new: &GitTarget) -> Vec<String> {
    let waits = |target: &GitTarget| {
        let rules = rules_of(target);
        [
            ("an approval", rules.require_approval),
            ("a merge by a person", target.pull_request && !target.auto_merge),
            ("a pod to run the version in an earlier stage", rules.require_running_pod),
        ]
    };
    let dropped = waits(old).into_iter().zip(waits(new)).filter(|((_, held), (_, holds))| *held && !holds);
    let mut sentences: Vec<_> =
        dropped.map(|((rule, _), _)| format!("promotions into the stage {stage} no longer wait for {rule}")).collect();
    let (old, new) = (rules_of(old), rules_of(new));
    // The change of a soak into another one is a change of its policy.
    let is_shortened = new.soak.filter(|soak| old.soak.is_none() && soak.as_signed_duration() < DEFAULT_WAIT);
    sentences.extend(is_shortened.filter(|_| old.source.is_some()).map(|soak| {
        format!("promotions into the stage {stage} wait for {soak} in the source stage instead of two minutes")
    }));
    let [before, after] = [old.watch, new.watch].map(|watch| watch.unwrap_or(DEFAULT_WATCH));
    sentences.extend(
        (after < before).then(|| format!("the stage {stage} watches its releases for {after} instead of {before}")),
    );
    let stops_holding = old.holds_others != Some(false) && new.holds_others == Some(false);
    sentences.extend(stops_holding.then(|| no_longer_holds(stage)));
    sentences
}

fn no_longer_holds(stage: &str) -> String {
    format!("a failure in the stage {stage} no longer holds the version in all other stages")
}

/// Returns a sentence if a stage no longer follows its `old` source, directly or through the `earlier` stages.
fn lost_source<'a>(stage: &str, old: &GitTarget, mut earlier: impl Iterator<Item = &'a str>) -> Option<String> {
    let source = named_by(old).filter(|source| earlier.all(|earlier| earlier != *source))?;
    Some(format!("promotions into the stage {stage} no longer wait until the version has run in {source}"))
}

/// Refuses a stage's `policy` if a person has written one with its name.
fn require_free_name(
    stage: &str,
    policy: Option<&StagePolicySpec>,
    written: &[&Arc<StagePolicy>],
) -> Result<(), String> {
    let name = policy_of(stage);
    if policy.is_some() && written.iter().any(|policy| policy.name_any() == name) {
        return Err(format!(
            "`konfidence setup` stores the gates of the stage {stage} in a StagePolicy named {name}, but you \
             already have a policy with that name; rename your policy"
        ));
    }
    Ok(())
}

impl Project {
    /// Compares the rules of a file with `components` with the project's `live` policies and its `recorded` targets.
    ///
    /// # Errors
    /// If a policy that a person has written is in the way.
    pub fn gate_changes(&self, live: &[Arc<StagePolicy>], recorded: &Recorded) -> Result<GateChanges, String> {
        let in_force = live.iter().filter(|policy| !policy.spec.lifted);
        let (own, written): (Vec<_>, Vec<_>) = in_force.partition(|policy| policy.labels().contains_key(FROM_FILE));
        let source_of = |name: &&str| named_by(&self.stages.iter().find(|stage| stage.name == *name)?.target);
        let mut changes = GateChanges::default();
        for stage in &self.stages {
            require_free_name(&stage.name, stage.policy.as_ref(), &written)?;
            if let Some(stored) = recorded.get(&format!("{}/{TEMPLATE}", stage.name)) {
                let earlier = std::iter::successors(named_by(&stage.target), source_of);
                changes.loosened.extend(lost_source(&stage.name, stored, earlier));
                changes.loosened.extend(loosened_flow(&stage.name, stored, &stage.target));
            }
            let name = policy_of(&stage.name);
            let before = own.iter().find(|policy| policy.name_any() == name);
            changes.add(name, before.map(|policy| &policy.spec), stage.policy.as_ref());
        }
        Ok(changes)
    }
}

impl GateChanges {
    fn add(&mut self, name: String, before: Option<&StagePolicySpec>, after: Option<&StagePolicySpec>) {
        let Some(mut meanwhile) = after.or(before).cloned() else { return };
        if before == after {
            return;
        }
        let stage = meanwhile.target.landscape.clone();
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
        self.policies.push(PolicyChange { name, before: before.cloned(), meanwhile, after: after.cloned() });
    }
}

/// Says how a stage would ask for fewer approvals of configuration than it has (V73).
fn loosened_review(stage: &str, old: &GitTarget, new: &GitTarget) -> Option<String> {
    if !rules_of(old).approve_configuration {
        return None;
    }
    if !rules_of(new).approve_configuration {
        return Some(format!(
            "the stage {stage} no longer requires an approval for configuration changes (`approveConfiguration`)"
        ));
    }
    let known = &old.app.as_ref()?.stage_specific;
    let added: Vec<_> = new.app.as_ref()?.stage_specific.iter().filter(|key| !known.contains(key)).collect();
    (!added.is_empty()).then(|| {
        format!(
            "the stage {stage} no longer requires an approval for changes to {}, which `stageSpecific` now lists",
            list(&added, ", ")
        )
    })
}

impl Expansion<'_> {
    /// Compares the file's gates with the project's `live` policies.
    ///
    /// # Errors
    /// If a policy that a person has written is in the way.
    pub fn gate_changes(
        &self,
        live: &[Arc<StagePolicy>],
        recorded: &Recorded,
        prunes: bool,
    ) -> Result<GateChanges, String> {
        let in_force = live.iter().filter(|policy| !policy.spec.lifted);
        let (mut own, written): (Vec<_>, Vec<_>) = in_force.partition(|policy| policy.labels().contains_key(FROM_FILE));
        let mut changes = GateChanges { loosened: self.loosened_flows(recorded), ..GateChanges::default() };
        for stage in &self.apps.environments {
            let name = policy_of(&stage.name);
            require_free_name(&stage.name, stage.policy.as_ref(), &written)?;
            let rival = written
                .iter()
                .find(|policy| policy.spec.target.landscape == stage.name && policy.spec.rollout.is_some());
            if let (Some(rival), [_, ..]) = (rival, stage.checks()) {
                return Err(format!(
                    "the StagePolicy {} already defines a `rollout` for the stage {}, and only one policy may \
                     define a stage's checks; keep the checks either in that policy or in konfidence.yaml",
                    rival.name_any(),
                    stage.name
                ));
            }
            let before = own.iter().position(|policy| policy.name_any() == name).map(|position| own.remove(position));
            let ready = before
                .filter(|policy| Some(&policy.spec) == stage.policy.as_ref())
                .and_then(|policy| policy.condition("Ready"));
            if let Some(invalid) = ready.filter(|ready| ready.reason == "InvalidPolicy") {
                changes.warnings.push(format!(
                    "nothing is promoted into the stage {} until its invalid StagePolicy is fixed: {}",
                    stage.name, invalid.message
                ));
            }
            changes.add(name, before.map(|policy| &policy.spec), stage.policy.as_ref());
        }
        // The Stages of a stage that has left the file keep their gates until they are removed.
        if prunes {
            for policy in own.drain(..) {
                changes.add(policy.name_any(), Some(&policy.spec), None);
            }
        }
        changes.warnings.extend(own.iter().chain(&written).filter_map(|policy| self.missing_target(policy)));
        changes.warnings.extend(written.iter().filter_map(|policy| self.waits_for_later_stage(policy)));
        for stage in &self.stages {
            if is_read_only(&stage.target) && recorded.get(&stage.to_string()).and_then(named_by).is_some() {
                changes.loosened.push(format!(
                    "{stage} loses all gates, because a comment now marks its version for another update \
                     tool (Flux image automation or Renovate)"
                ));
            }
            let loosened = recorded
                .get(&stage.to_string())
                .and_then(|stored| loosened_review(&stage.environment.name, stored, &stage.target));
            changes.loosened.extend(loosened.filter(|sentence| !changes.loosened.contains(sentence)));
            let mut soaks =
                stage.environment.policy.iter().flat_map(|policy| &policy.gates).flat_map(|gate| &gate.served_in);
            if let Some(soak) =
                soaks.find(|soak| named_by(&stage.target).is_some_and(|source| source != soak.landscape))
            {
                changes.warnings.push(format!(
                    "{stage} requires a soak in the stage {}, but the app skips that stage, so the gate never \
                     opens; add the app to that stage, or override the gate for each release",
                    soak.landscape
                ));
            }
        }
        Ok(changes)
    }

    /// Returns a sentence about each stage that no longer waits for a person, or for its present source.
    fn loosened_flows(&self, recorded: &Recorded) -> Vec<String> {
        let mut sentences = BTreeSet::new();
        for stages in self.stages.chunk_by(|one, other| one.app == other.app) {
            let source_of =
                |name: &&str| named_by(&stages.iter().find(|stage| stage.environment.name == *name)?.target);
            for stage in stages.iter().filter(|stage| !is_read_only(&stage.target)) {
                let Some(stored) = recorded.get(&stage.to_string()) else { continue };
                let name = &stage.environment.name;
                if named_by(stored).is_some() {
                    sentences.extend(lost_source(
                        name,
                        stored,
                        std::iter::successors(named_by(&stage.target), source_of),
                    ));
                    sentences.extend(loosened_flow(name, stored, &stage.target));
                } else if rules_of(stored).holds_others != Some(false) && rules_of(&stage.target).holds_others.is_some()
                {
                    sentences.insert(no_longer_holds(name));
                }
            }
        }
        sentences.into_iter().collect()
    }

    /// Returns a sentence if a `servedIn` of `policy` names a stage that gets its versions through the policy's own (V130).
    fn waits_for_later_stage(&self, policy: &StagePolicy) -> Option<String> {
        let own = policy.spec.target.landscape.as_str();
        let source_of =
            |name: &&str| named_by(&self.apps.environments.iter().find(|stage| stage.name == *name)?.target);
        let mut awaited = policy.spec.gates.iter().flat_map(|gate| &gate.served_in).map(|it| it.landscape.as_str());
        let later =
            awaited.find(|name| std::iter::successors(source_of(name), source_of).any(|source| source == own))?;
        Some(format!(
            "the StagePolicy {} lets a version into {own} only after {later} has served it, but {later} gets its versions \
             through {own}, so the gate never opens; name an earlier stage in `servedIn`",
            policy.name_any()
        ))
    }

    /// Returns a sentence if `policy` names a stage or an app that the files do not have.
    fn missing_target(&self, policy: &StagePolicy) -> Option<String> {
        let target = &policy.spec.target;
        let sources = policy.spec.gates.iter().flat_map(|gate| &gate.served_in).map(|source| &source.landscape);
        let stages = [&target.landscape].into_iter().chain(sources);
        let mut missing: Vec<_> = stages
            .filter(|name| self.apps.environments.iter().all(|stage| stage.name != **name))
            .map(|name| format!("the stage {name}"))
            .collect();
        let has_app = |app: &&String| {
            self.stages.iter().any(|stage| stage.app == **app && stage.environment.name == target.landscape)
        };
        if missing.is_empty() {
            missing.extend(
                target
                    .stages
                    .iter()
                    .filter(|app| !has_app(app))
                    .map(|app| format!("the app {app} in {}", target.landscape)),
            );
        }
        let name = policy.name_any();
        (!missing.is_empty()).then(|| {
            format!(
                "the StagePolicy {name} refers to {}, which konfidence.yaml and the repository do not define; \
                 fix the policy, or remove it with `konfidence lift {name} -n {}`",
                list(&missing, " and "),
                self.apps.project.name
            )
        })
    }
}
