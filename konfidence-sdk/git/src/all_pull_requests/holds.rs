//! What speaks against the versions in another's pull request, as it would against Konfidence's own release (V99).

use std::collections::BTreeSet;

use jiff::Timestamp;
use konfidence_sdk_core::marks::failures::FailedVersion;
use konfidence_sdk_core::marks::rollbacks::in_git;
use konfidence_sdk_core::marks::vector_history;
use konfidence_sdk_core::marks::version_history::VersionHistory;
use konfidence_sdk_core::release::eligibility::{Candidate, Objection, Origin, Purpose, Wait, of_versions};
use konfidence_sdk_core::release::proposed::ProposedChange;
use konfidence_sdk_core::release::versions::Change;
use konfidence_sdk_core::release::way_back::way_back;

use super::load::{Case, has_all};
use crate::candidates::dangers;
use crate::review::LandscapeStage;

fn has_had(stage: &LandscapeStage, change: &Change) -> bool {
    change.to.as_ref().is_some_and(|to| VersionHistory::of(&*stage.stage).entry(&change.component, to).is_some())
}

impl Case {
    /// Returns the failures of its new versions, in its own stage and in those that hold it.
    pub(super) fn failures(&self) -> Vec<FailedVersion> {
        let copied = self.stages.first().into_iter().flat_map(|own| &own.ledger.failed_elsewhere);
        // The copies may be a poll behind the stages that are at hand.
        let copied = copied.filter(|failure| self.stages.iter().all(|stage| stage.landscape != failure.stage));
        let all = self.stages.iter().flat_map(|stage| &stage.ledger.failures).chain(copied);
        all.filter(|failure| failure.is_brought_by(&self.versions)).cloned().collect()
    }

    pub(super) fn objections(&self, now: Timestamp) -> Vec<Objection> {
        ablate!(OnlyGatesHoldOthers => return Vec::new());
        let (ProposedChange::Versions { vector, .. }, [own, source, ..]) = (&self.change, &self.stages[..]) else {
            return Vec::new();
        };
        if self.is_good_return(own) {
            return Vec::new();
        }
        // A hotfix that no stage has seen is its author's decision.
        let seen: Vec<_> = self
            .versions
            .iter()
            .filter(|change| self.stages[1..].iter().any(|it| has_had(it, change)))
            .cloned()
            .collect();
        let waits = seen.iter().filter(|_| !own.ledger.has_soak).map(|change| wait_in(source, change, now));
        let (stage, from) = ((&*own.landscape, &*own.stage), (&*source.landscape, &*source.stage));
        let purpose = Purpose {
            origin: Origin::Flow,
            is_gated: false,
            requires_running_pod: false,
            without_pods: BTreeSet::new(),
            awaited_rollback: None,
            wait: waits.into_iter().find(|wait| *wait != Wait::Over).unwrap_or(Wait::Over),
            failures: self.failures(),
            dangers: dangers(&own.ledger, Some(from), &seen),
        };
        let facts = Candidate::recorded(stage, from, vector, |_| purpose);
        facts.map(|(candidate, _)| of_versions(&candidate, &self.versions)).unwrap_or_default()
    }

    /// Returns whether it takes the stage back to versions in which a rollback would find no flaw.
    fn is_good_return(&self, own: &LandscapeStage) -> bool {
        let present = in_git(&*own.stage).unwrap_or_default();
        way_back(&*own.stage, &vector_history(&own.stage), &present).iter().any(|earlier| {
            earlier.flaw.is_none()
                && own.ledger.versions(&earlier.vector).is_some_and(|it| has_all(&it, &self.versions))
        })
    }
}

/// Returns how far one new version is with its time in `source`, where several vectors may have had it.
fn wait_in(source: &LandscapeStage, change: &Change, now: Timestamp) -> Wait {
    let ledger = &source.ledger;
    let has_version =
        |vector: &&String| ledger.versions(vector).is_some_and(|it| has_all(&it, std::slice::from_ref(change)));
    let vectors = ledger.entries.iter().map(|entry| &entry.vector).filter(has_version);
    let waits: Vec<_> = vectors.filter_map(|vector| Wait::of(&source.stage, vector, now)).collect();
    let is_newest = VersionHistory::of(&*source.stage).present(&change.component) == change.to.as_deref();
    match waits.first() {
        _ if waits.contains(&Wait::Over) => Wait::Over,
        Some(newest) => *newest,
        // The ledger has forgotten an old version, and may not show the newest one yet.
        None if has_had(source, change) && !is_newest => Wait::Over,
        None => Wait::Paused,
    }
}
