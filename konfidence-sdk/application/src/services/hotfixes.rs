//! A hotfix: a vector that is composed from what a later stage serves, and goes to that stage alone (D237 to D239).
//!
//! Its version says so, because that outlasts its promotion, its origin and a restore. An origin can only show that another
//! vector has the hotfix, so without one an approver is asked once too often, and never once too seldom.

use konfidence_sdk_core::marks::Abort;
use konfidence_sdk_core::promotion::split_vector;
use konfidence_types::Stage;
use konfidence_types::pushes::Origin;
use kube::ResourceExt;

use super::Origins;
use super::origins::{active_in, is_same_image};

/// Returns the version of a hotfix for `stage` that would otherwise have this `version`.
pub fn hotfix_version(version: &str, stage: &str) -> String {
    format!("{version}-hotfix.{stage}")
}

/// Returns the version of `vector` if that is a hotfix for `stage`.
fn as_hotfix<'a>(vector: &'a str, stage: &str) -> Option<&'a str> {
    split_vector(vector).map(|(_, version)| version).filter(|version| version.ends_with(&hotfix_version("", stage)))
}

impl Origins {
    /// Returns the versions of the hotfixes that `vector` would take out of `stage`, or keep from arriving.
    ///
    /// `waiting` has the vectors of earlier promotions that have not ended.
    pub fn lost_hotfixes<'a>(&'a self, stage: &'a Stage, waiting: &[&'a str], vector: &str) -> Vec<&'a str> {
        let name = stage.name_any();
        let coming = Some(stage.spec.vector.as_str()).filter(|coming| Abort::of(stage, coming).is_none());
        let mut lost = Vec::new();
        let waiting = waiting.iter().copied().filter(|other| self.outdated_base(stage, other).is_none());
        for newest in waiting.chain(coming).chain([active_in(stage)]) {
            let bases = self.line(newest).map(|origin| origin.base.as_str());
            for hotfix in [newest].into_iter().chain(bases) {
                let Some(version) = as_hotfix(hotfix, &name) else { break };
                if !lost.contains(&version) && !self.has_hotfix(&name, vector, hotfix, newest) {
                    lost.push(version);
                }
            }
        }
        lost
    }

    /// Returns whether `vector` has the files and the images that `hotfix` has brought. `newest` may have corrected those images.
    fn has_hotfix(&self, stage: &str, vector: &str, hotfix: &str, newest: &str) -> bool {
        if vector == hotfix {
            return true;
        }
        let Some(origin) = self.of(hotfix) else { return false };
        let has_same_files = self.files(vector).is_some_and(|files| {
            let is_of_same_commit = !origin.commit.is_empty() && files.commit == origin.commit;
            files.vector == hotfix || (is_of_same_commit && !files.modified && !origin.modified)
        });
        let wanted = self.images(stage, vector);
        let corrected = self.images(stage, newest);
        let has_image = |name: &str| {
            wanted.get(name).zip(corrected.get(name)).is_some_and(|(own, other)| is_same_image(own.0, other.0))
        };
        let brought = self.images(stage, hotfix).into_iter().filter(|(_, (_, push))| push.vector == hotfix);
        let names: Vec<_> = brought.map(|(name, _)| name).collect();
        let has_files = if origin.composed { !names.is_empty() } else { has_same_files };
        has_files && names.into_iter().all(has_image)
    }

    /// Returns the newest hotfix of the vector that `stage` serves, unless the stage has asked for that hotfix already.
    pub fn pending_hotfix(&self, stage: &Stage) -> Option<&str> {
        let name = stage.name_any();
        let is_of_active =
            |origin: &&Origin| origin.base == active_in(stage) && as_hotfix(&origin.vector, &name).is_some();
        let hotfix = &self.all().iter().find(is_of_active)?.vector;
        let has_served = stage.status.as_ref().is_some_and(|status| status.vector_history.contains(hotfix));
        (!has_served && stage.spec.vector != *hotfix).then_some(hotfix)
    }

    /// Returns the vector from which the hotfix `vector` was composed, if `stage` has gone on to another since.
    pub fn outdated_base(&self, stage: &Stage, vector: &str) -> Option<&str> {
        as_hotfix(vector, &stage.name_any())?;
        let has_served =
            stage.status.as_ref().is_some_and(|status| status.vector_history.iter().any(|it| it == vector));
        let base = &self.of(vector)?.base;
        let asked = &stage.spec.vector;
        let is_leaving = asked != base && asked != vector && Abort::of(stage, asked).is_none();
        (!has_served && (active_in(stage) != base || is_leaving)).then_some(base)
    }
}
