//! The conditions of a VectorDeployment that only inform: `Impact`, `ReturnIncomplete` and `Remarks`.

use std::collections::BTreeSet;

use konfidence_sdk_core::internal::list;
use konfidence_sdk_core::kernel::Notes;
use konfidence_types::delivery::condition_type::{IMPACT, REMARKS, RETURN_INCOMPLETE};

use super::Rules;
use super::impact::GRANT;

impl Rules<'_> {
    /// Sets or removes them for the vector with this id. They follow the stored record, which a restart does not lose.
    pub(super) fn note_remarks(&self, notes: &mut Notes, id: &str) {
        let record = &self.view.stored.record;
        match record.impact.as_ref().filter(|impact| impact.id == id) {
            Some(impact) => {
                _ = notes.set(IMPACT, true, if impact.is_stopped { "Stopped" } else { "Shown" }, &impact.message);
            }
            None => notes.remove(IMPACT),
        }
        let installed = record.installed.as_ref().filter(|installed| installed.id == id);
        match installed.map(|installed| Vec::from_iter(&installed.precautions.held)).filter(|held| !held.is_empty()) {
            Some(held) => {
                let remedy = "push files that name what it runs, or a new version with its earlier image";
                let message = format!(
                    "{} stays at the later vector, because its image or its size has changed; {remedy}",
                    list(&held, " and ")
                );
                notes.set(RETURN_INCOMPLETE, true, "DatabaseKept", message);
            }
            None => notes.remove(RETURN_INCOMPLETE),
        }
        let is_shown = self.view.current().as_deref() == Some(id) || self.view.active() == Some(id);
        match self.remarks() {
            remarks if is_shown && !remarks.is_empty() => _ = notes.set(REMARKS, true, "Remarks", remarks.join(". ")),
            _ => notes.remove(REMARKS),
        }
    }

    fn remarks(&self) -> Vec<String> {
        let record = &self.view.stored.record;
        let mut remarks = Vec::from_iter(record.unfinished.as_ref().map(|it| self.describe_unfinished(&it.job)));
        if record.lacks_grant {
            remarks.push(format!("the last release was judged by the stored vectors alone, because {GRANT}"));
        }
        if let Some(precautions) = record.installed.as_ref().map(|installed| &installed.precautions) {
            let stores: BTreeSet<_> =
                precautions.images.iter().filter(|kept| kept.image.contains('@')).map(|kept| &kept.store).collect();
            for store in stores.into_iter().filter(|store| !precautions.held.contains(*store)) {
                remarks.push(format!(
                    "{store} keeps its image although its tag has moved; to update it, name another tag or a digest"
                ));
            }
            for claim in precautions.left_out.iter().filter(|title| title.starts_with("PersistentVolumeClaim ")) {
                remarks
                    .push(format!("{claim} keeps its larger size, which the files of the next release have to name"));
            }
        }
        if !record.abandoned.is_empty() {
            let objects = list(&Vec::from_iter(&record.abandoned), ", ");
            remarks.push(format!("a vector that was given up may have left {objects}; delete what you do not need"));
        }
        remarks
    }
}
