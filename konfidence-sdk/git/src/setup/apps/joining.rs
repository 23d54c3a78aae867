//! Which new apps may join without a set-up. A commit must never change a Stage that exists, or get around a gate (V59, V60, V156).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_base::list;
use konfidence_types::git::GitAccess;

use super::{AppStage, Changes, Expansion, Recorded};
use crate::access;
use crate::load::source::named_by;

const ASK_AN_ADMIN: &str = "have an admin run `konfidence setup`";

/// What the decision needs besides the files.
pub(crate) struct Circumstances<'a> {
    pub(crate) changes: &'a Changes,
    pub(crate) recorded: &'a Recorded,
    pub(crate) allowed: &'a [GitAccess],
    /// By app, two of its stages that have a workload in common.
    pub(crate) overlaps: &'a BTreeMap<String, String>,
    /// The apps that the last set-up has seen in no team.
    pub(crate) teamless: &'a BTreeSet<String>,
}

impl<'a> Expansion<'a> {
    /// Returns the new stages that join now, each after its source, and a sentence about each app that waits.
    pub(crate) fn joining(&self, circumstances: &Circumstances<'_>) -> (Vec<&AppStage<'a>>, Vec<String>) {
        let Circumstances { changes, recorded, .. } = circumstances;
        if !changes.gone.is_empty() && !changes.new.is_empty() {
            let why = format!(
                "{} cannot be added to the project automatically, because {} disappeared from the repository, so \
                 an app may have been renamed; have an admin run `konfidence setup --prune`",
                list(&changes.new, ", "),
                list(&changes.gone.keys().collect::<Vec<_>>(), ", ")
            );
            return (Vec::new(), vec![why]);
        }
        let mut joining = Vec::<&AppStage<'a>>::new();
        let mut waiting = Vec::new();
        for stage in self.stages.iter().filter(|stage| !recorded.contains_key(&stage.to_string())) {
            let has_joined = |source: &str| {
                recorded.contains_key(&format!("{source}/{}", stage.app))
                    || joining.iter().any(|other| other.app == stage.app && other.environment.name == source)
            };
            // The sentence about its source is enough.
            if !named_by(&stage.target).is_none_or(has_joined) {
                continue;
            }
            match self.obstacle(stage, circumstances) {
                Some(why) => waiting.push(format!("{stage} was not added to the project automatically: {why}")),
                None => joining.push(stage),
            }
        }
        (joining, waiting)
    }

    fn obstacle(&self, stage: &AppStage<'_>, circumstances: &Circumstances<'_>) -> Option<String> {
        let target = &stage.target;
        if !self.apps.teams.is_empty() && stage.environment.team.is_none() {
            let mut names = self.apps.environments.iter().map(|other| format!("{}/{}", other.name, stage.app));
            if !circumstances.teamless.contains(&stage.app) && !names.any(|it| circumstances.recorded.contains_key(&it))
            {
                return Some(format!(
                    "the app is in no team; add it to a team's `apps` in konfidence.yaml if it has one, and {ASK_AN_ADMIN}"
                ));
            }
        }
        if access::is_read_only(target) {
            return Some(format!(
                "a comment marks the app's version for another update tool (Flux image automation or Renovate), so \
                 no gates would apply; remove the comment, or {ASK_AN_ADMIN}"
            ));
        }
        if let (Some(source), None) = (named_by(&stage.environment.target), named_by(target)) {
            return Some(format!(
                "the app is missing from the source stage {source}, so no gates would apply to it; \
                 add the app to {source}, or {ASK_AN_ADMIN}"
            ));
        }
        if let Err(fault) =
            access::validate(target).and(access::admit(target, circumstances.allowed, &self.apps.project.name))
        {
            return Some(fault.into());
        }
        for name in &circumstances.changes.changed {
            let stored = &circumstances.recorded[name];
            let is_same_app = name.split('/').nth(1) == Some(&stage.app);
            let shared = stored.app.as_ref().map_or(&[][..], |app| &app.shared);
            let takes_its_object =
                stored.observe.iter().any(|object| target.observe.contains(object) && !shared.contains(object));
            if is_same_app || takes_its_object {
                return Some(format!(
                    "adding the app would change the existing Stage {name} (its fields, its source or the objects \
                     that Konfidence watches for it); {ASK_AN_ADMIN}"
                ));
            }
        }
        circumstances.overlaps.get(&stage.app).cloned()
    }

    /// Returns a sentence about the new apps whose files have a fault, apart from the `known` ones.
    pub(crate) fn newly_left_out(&self, recorded: &Recorded, known: &BTreeSet<String>) -> Option<String> {
        let has_joined = |app: &str| recorded.keys().any(|name| name.split('/').nth(1) == Some(app));
        let apps: Vec<_> = self.faulty.difference(known).filter(|app| !has_joined(app)).collect();
        (!apps.is_empty()).then(|| {
            format!(
                "these new apps were not added, because Konfidence cannot use their files: {}; \
                 run `konfidence setup --dry-run` to see why",
                list(&apps, ", ")
            )
        })
    }
}
