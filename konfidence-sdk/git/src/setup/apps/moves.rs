//! The apps that change their team, and the rules that they lose or gain by that (V157).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use konfidence_types::git::GitTarget;
use konfidence_types::policy::StagePolicy;
use kube::ResourceExt;

use super::flows::loosened_flow;
use super::{AppStage, Expansion, GateChanges, Recorded, some_of};
use crate::access::{is_read_only, shared_field};
use crate::load::source::named_by;

pub(super) fn team_in(target: &GitTarget) -> Option<&str> {
    target.app.as_ref()?.team.as_deref()
}

/// A stored Stage whose versions come under the rules of another team.
pub(super) struct Move<'a> {
    landscape: &'a str,
    app: &'a str,
    stored: &'a GitTarget,
    /// The same Stage as the files have it, or one that takes its place.
    pub(super) to: &'a AppStage<'a>,
    /// Whether it is only known that one app goes while another one comes.
    is_guess: bool,
}

impl Expansion<'_> {
    pub(super) fn moves<'a>(&'a self, recorded: &'a Recorded) -> Vec<Move<'a>> {
        let wanted: BTreeMap<_, _> = self.stages.iter().map(|stage| (stage.to_string(), stage)).collect();
        let new: Vec<_> = wanted.iter().filter(|(name, _)| !recorded.contains_key(*name)).map(|(_, it)| *it).collect();
        let mut moves = Vec::new();
        for (name, stored) in recorded {
            let Some((landscape, app)) = name.split_once('/') else { continue };
            let own = wanted.get(name).copied();
            let mut successors = Vec::from_iter(own);
            if own.is_none_or(|own| own.target.fields != stored.fields) {
                successors.extend(self.stages.iter().filter(|stage| shared_field(&stage.target, stored).is_some()));
            }
            let is_guess = successors.is_empty() && !self.faulty.contains(app);
            if is_guess {
                let similar = new.iter().filter(|it| it.environment.name == landscape || it.app == app);
                successors.extend(similar.copied().min_by_key(|it| team_in(&it.target) != team_in(stored)));
            }
            successors.retain(|to| team_in(&to.target) != team_in(stored));
            moves.extend(successors.into_iter().map(|to| Move { landscape, app, stored, to, is_guess }));
        }
        moves
    }
}

impl Move<'_> {
    /// Compares the rules that hold for the Stage now with those of its new team.
    fn changes(&self, own: &[&Arc<StagePolicy>], written: &[&Arc<StagePolicy>]) -> GateChanges {
        let stage = &self.to.environment.name;
        let is_selected = |policy: &&&Arc<StagePolicy>| {
            let target = &policy.spec.target;
            target.covers(self.landscape, self.app) && target.includes_team(team_in(self.stored))
        };
        let before = own.iter().filter(is_selected).max_by_key(|policy| policy.spec.target.team.is_some());
        let mut changes = GateChanges::default();
        changes.compare(stage, before.map(|policy| &policy.spec), self.to.environment.policy.as_ref());
        if named_by(self.stored).is_some() && !is_read_only(&self.to.target) {
            changes.loosened.extend(loosened_flow(stage, self.stored, &self.to.target));
        }
        for policy in written.iter().filter(is_selected) {
            if !policy.spec.target.includes_team(team_in(&self.to.target)) {
                let is_freeze = policy.spec.gates.iter().any(|gate| gate.freeze.is_some());
                let what = if is_freeze { "freeze".into() } else { format!("StagePolicy {}", policy.name_any()) };
                changes.loosened.push(format!("the {what} of the stage {} no longer applies", self.landscape));
            }
        }
        changes
    }

    fn subject(&self) -> String {
        let app = &self.to.app;
        if self.is_guess && app != self.app { format!("{app} (perhaps the former {})", self.app) } else { app.clone() }
    }
}

impl GateChanges {
    /// Says each consequence of the `moves` once, with its apps. `own` are the file's policies, and `written` those of people.
    pub(super) fn add_moves(&mut self, moves: &[Move<'_>], own: &[&Arc<StagePolicy>], written: &[&Arc<StagePolicy>]) {
        let mut apps = BTreeMap::<_, BTreeSet<_>>::new();
        for moved in moves {
            let teams = [moved.stored, &moved.to.target].map(team_in);
            let changes = moved.changes(own, written);
            let tightened = changes.tightened.iter().map(|sentence| (false, format!(": {sentence}")));
            let loosened = changes.loosened.iter().map(|sentence| (true, format!(": {sentence}")));
            for (loosens, consequence) in [(false, String::new())].into_iter().chain(tightened).chain(loosened) {
                apps.entry((teams, consequence, loosens)).or_default().insert(moved.subject());
            }
        }
        for ((teams, consequence, loosens), apps) in apps {
            let [from, to] = teams.map(|team| team.map_or("no team".into(), |team| format!("the team {team}")));
            let sentences = if loosens { &mut self.loosened } else { &mut self.tightened };
            sentences.push(format!("moving {} from {from} to {to}{consequence}", some_of(&Vec::from_iter(apps))));
        }
    }
}
