//! What can be checked and set up without the project's Secret, and so without its git host and its clusters (V160, V163).

use std::collections::BTreeSet;

use konfidence_types::git::{GitAccess, GitTarget};

use super::{AppStage, Expansion, Recorded, some_of};
use crate::access;
use crate::fault::Fault;
use crate::load::source::named_by;
use crate::observe::apps::clusters_of;

fn files_of(target: &GitTarget) -> BTreeSet<&String> {
    target.fields.iter().map(|field| &field.file).collect()
}

/// Returns whether only a search of the clusters can tell what applies `stage`, although it has kept its `stored` matches.
fn lacks_matches(stage: &AppStage<'_>, stored: Option<&GitTarget>) -> bool {
    let target = &stage.target;
    let was_searched = target.app.as_ref().is_some_and(|app| !app.matches.is_empty());
    let has_moved = |stored: &GitTarget| {
        (files_of(stored), clusters_of(stored), &stored.branch)
            != (files_of(target), clusters_of(target), &target.branch)
    };
    (target.observe.is_empty() && stage.unmatched().is_none()) || (was_searched && stored.is_some_and(has_moved))
}

impl Expansion<'_> {
    /// Refuses files that give no app, an app with a fault, or two stages that rest on one object.
    pub fn require_faultless(&self) -> Result<(), String> {
        if self.stages.is_empty() || !self.faulty.is_empty() {
            return Err(self.remarks.join("; "));
        }
        self.require_own_objects()
    }

    /// Returns the Stages that need a search after [`keep_matches`](Self::keep_matches), and the new ones that follow those.
    pub fn unsearched(&self, recorded: &Recorded) -> BTreeSet<String> {
        let mut names = BTreeSet::new();
        // A source comes before the stages that follow it.
        for stage in &self.stages {
            let name = stage.to_string();
            let source = named_by(&stage.target).map(|source| format!("{source}/{}", stage.app));
            let lacks_source = source.is_some_and(|source| names.contains(&source) && !recorded.contains_key(&source));
            if lacks_source || lacks_matches(stage, recorded.get(&name)) {
                names.insert(name);
            }
        }
        names
    }

    /// Returns a sentence about each sort of grant that the files need, and that the project lacks.
    ///
    /// Only the Secret says which clusters are granted, so those of the `recorded` targets count.
    pub fn lacking_grants(&self, allowed: &[GitAccess], recorded: &Recorded) -> Vec<String> {
        let of_stages = self.apps.environments.iter().map(|stage| &stage.target);
        let targets: Vec<_> = of_stages.chain(self.stages.iter().map(|stage| &stage.target)).collect();
        let deeds = targets.iter().filter_map(|target| match access::admit(target, allowed, &self.apps.project.name) {
            Err(Fault::NotAllowed { deed, .. }) => Some(deed),
            _ => None,
        });
        let granted: BTreeSet<_> = recorded.values().flat_map(clusters_of).collect();
        let clusters = self.stages.iter().flat_map(|stage| clusters_of(&stage.target));
        let clusters = clusters.filter(|cluster| !granted.contains(cluster)).map(str::to_owned);
        let sorts: [(_, BTreeSet<_>); 2] = [
            ("the project has no grant to", deeds.collect()),
            ("no Stage uses these clusters yet:", clusters.collect()),
        ];
        let lacking = sorts.into_iter().filter(|(_, names)| !names.is_empty());
        lacking.map(|(lack, names)| format!("{lack} {}", some_of(&Vec::from_iter(names)))).collect()
    }
}
