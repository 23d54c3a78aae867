//! How the gates of the file differ from the project's policies, and which of those changes loosen a gate (V62, V157).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use konfidence_sdk_base::list;
use konfidence_types::Conditions;
use konfidence_types::policy::{StagePolicy, StagePolicySpec};
use kube::ResourceExt;

use super::flows::{loosened_flow, loosened_review, lost_source};
use super::moves::{Move, team_in};
use super::{Environment, Expansion, Recorded};
use crate::access::is_read_only;
use crate::load::source::named_by;
use crate::settings::teams::stage_title;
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
    /// The policies that change. Those of teams come first, so that they exist before a stage's policy leaves them out.
    pub policies: Vec<PolicyChange>,
    /// A sentence about each gate that is new or stricter, and about the apps that change their team.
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

impl Environment {
    fn policy_name(&self) -> String {
        let of_stage = policy_of(&self.name);
        self.team.as_ref().map(|team| format!("{of_stage}.{team}")).unwrap_or(of_stage)
    }
}

/// Refuses a stage's `policy` if a person has written one with its `name`.
fn require_free_name(
    name: &str,
    stage: &str,
    policy: Option<&StagePolicySpec>,
    written: &[&Arc<StagePolicy>],
) -> Result<(), String> {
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
            let name = policy_of(&stage.name);
            require_free_name(&name, &stage.name, stage.policy.as_ref(), &written)?;
            if let Some(stored) = recorded.get(&format!("{}/{TEMPLATE}", stage.name)) {
                let earlier = std::iter::successors(named_by(&stage.target), source_of);
                changes.loosened.extend(lost_source(&stage.name, stored, earlier));
                changes.loosened.extend(loosened_flow(&stage.name, stored, &stage.target));
            }
            let before = own.iter().find(|policy| policy.name_any() == name);
            changes.add(name, before.map(|policy| &policy.spec), stage.policy.as_ref());
        }
        Ok(changes)
    }
}

impl GateChanges {
    fn add(&mut self, name: String, before: Option<&StagePolicySpec>, after: Option<&StagePolicySpec>) {
        let Some(policy) = after.or(before).filter(|_| before != after) else { return };
        let stage = stage_title(&policy.target.landscape, policy.target.team.as_deref());
        let meanwhile = self.compare(&stage, before, after);
        self.policies.push(PolicyChange { name, before: before.cloned(), meanwhile, after: after.cloned() });
    }

    /// Does the same without a sentence, for a team that comes or goes. The moves of its apps say what changes.
    fn add_silently(&mut self, name: String, before: Option<&StagePolicySpec>, after: Option<&StagePolicySpec>) {
        let mut silent = Self::default();
        silent.add(name, before, after);
        self.policies.extend(silent.policies);
    }

    /// Orders the writes, and keeps each team that has a Stage or a policy out of the stages' policies until the labels have changed.
    fn prepare_moves(&mut self, teams: &BTreeSet<&str>) {
        self.policies.sort_by_key(|change| change.meanwhile.target.team.is_none());
        for change in self.policies.iter_mut().filter(|change| change.meanwhile.target.team.is_none()) {
            change.meanwhile.target.except_teams = teams.iter().map(|team| (*team).to_owned()).collect();
        }
    }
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
        let (own, written): (Vec<_>, Vec<_>) = in_force.partition(|policy| policy.labels().contains_key(FROM_FILE));
        let mut changes = GateChanges { loosened: self.loosened_flows(recorded), ..GateChanges::default() };
        let moves = self.moves(recorded);
        let kept = self.kept_teams(recorded, prunes);
        let mut others: BTreeMap<_, _> = own.iter().map(|policy| (policy.name_any(), *policy)).collect();
        for stage in self.apps.all_environments() {
            let name = stage.policy_name();
            require_free_name(&name, &stage.title(), stage.policy.as_ref(), &written)?;
            self.require_own_checks(stage, &written)?;
            let mut after = stage.policy.clone();
            if let Some(after) = after.as_mut().filter(|_| stage.team.is_none()) {
                let former = kept.iter().filter(|(landscape, _)| *landscape == stage.name);
                after.target.except_teams.extend(former.map(|(_, team)| (*team).to_owned()));
                after.target.except_teams.sort();
            }
            let before = others.remove(&name);
            let ready = before
                .filter(|policy| Some(&policy.spec) == after.as_ref())
                .and_then(|policy| policy.condition("Ready"));
            if let Some(invalid) = ready.filter(|ready| ready.reason == "InvalidPolicy") {
                changes.warnings.push(format!(
                    "nothing is promoted into the stage {} until its invalid StagePolicy is fixed: {}",
                    stage.title(),
                    invalid.message
                ));
            }
            let arrives = |it: &Move<'_>| std::ptr::eq(it.to.environment, stage);
            if stage.team.is_some() && before.is_none() && moves.iter().any(arrives) {
                changes.add_silently(name, None, after.as_ref());
            } else {
                changes.add(name, before.map(|policy| &policy.spec), after.as_ref());
            }
        }
        for (name, policy) in others {
            let target = &policy.spec.target;
            let has_stage = self.apps.environments.iter().any(|stage| stage.name == target.landscape);
            match target.team.as_deref().filter(|_| has_stage) {
                Some(team) if kept.contains(&(target.landscape.as_str(), team)) => {}
                Some(_) => changes.add_silently(name, Some(&policy.spec), None),
                None if prunes => changes.add(name, Some(&policy.spec), None),
                // The Stages of a stage that has left the file keep their gates until they are removed.
                None => changes.warnings.extend(self.missing_target(policy)),
            }
        }
        let mut teams: BTreeSet<_> = self.apps.teams.iter().map(|team| team.name.as_str()).collect();
        teams.extend(recorded.values().filter_map(team_in));
        teams.extend(own.iter().filter_map(|policy| policy.spec.target.team.as_deref()));
        changes.prepare_moves(&teams);
        changes.add_moves(&moves, &own, &written);
        changes.warnings.extend(written.iter().filter_map(|policy| self.missing_target(policy)));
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

    /// Returns the policies and the targets that the set-up of these files would leave.
    pub fn as_stored(&self) -> (Vec<Arc<StagePolicy>>, Recorded) {
        let policies = self.apps.all_environments().filter_map(|stage| {
            let mut policy = StagePolicy::new(&stage.policy_name(), stage.policy.clone()?);
            policy.labels_mut().insert(FROM_FILE.into(), "true".into());
            Some(Arc::new(policy))
        });
        (policies.collect(), self.stages.iter().map(|stage| (stage.to_string(), stage.target.clone())).collect())
    }

    /// Returns the stage and the team of each Stage that stays although the files give neither it nor its team.
    fn kept_teams<'r>(&self, recorded: &'r Recorded, prunes: bool) -> BTreeSet<(&'r str, &'r str)> {
        let wanted: BTreeSet<_> = self.stages.iter().map(ToString::to_string).collect();
        let kept = recorded.iter().filter(|(name, _)| !wanted.contains(*name)).filter_map(|(name, target)| {
            let ((stage, app), team) = name.split_once('/').zip(team_in(target))?;
            (!self.has_team(team) && (!prunes || self.faulty.contains(app))).then_some((stage, team))
        });
        kept.collect()
    }

    fn has_team(&self, name: &str) -> bool {
        self.apps.teams.iter().any(|team| team.name == name)
    }

    /// Refuses the checks of `stage` if a policy that a person has `written` has a `rollout` for the same Stages.
    fn require_own_checks(&self, stage: &Environment, written: &[&Arc<StagePolicy>]) -> Result<(), String> {
        let team = stage.team.as_deref();
        let is_member = |app: &String| self.apps.team_of(app).is_ok_and(|own| own.map(|it| it.name.as_str()) == team);
        let rival = written.iter().find(|policy| {
            let target = &policy.spec.target;
            policy.spec.rollout.is_some()
                && target.landscape == stage.name
                && target.includes_team(team)
                && (target.stages.is_empty() || target.stages.iter().any(is_member))
        });
        match (rival, stage.checks()) {
            (Some(rival), [_, ..]) => Err(format!(
                "the StagePolicy {} already defines a `rollout` for the stage {}, and only one policy may \
                 define a stage's checks; keep the checks either in that policy or in konfidence.yaml",
                rival.name_any(),
                stage.title()
            )),
            _ => Ok(()),
        }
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

    /// Returns a sentence if `policy` names a stage, an app or a team that the files do not have.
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
        missing.extend(target.team.iter().filter(|team| !self.has_team(team)).map(|team| format!("the team {team}")));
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
