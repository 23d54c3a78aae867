//! The conditions of StageVersions: the active one is ready, and one that will not become active is stalled. Its
//! deployer is told so too.

use konfidence_sdk_core::kernel::Notes;
use konfidence_types::condition_type::{READY, STALLED};
use konfidence_types::delivery::condition_type::{SUPERSEDED, VECTOR_ACTIVATED};
use konfidence_types::delivery::{ActivationPhase, ActivationReason, StageVersion};
use konfidence_types::{Conditions, StageReason};

use super::{Kept, Rules};
use crate::Action;
use crate::steps::{self, STYLE, Write};

const ANOTHER_VECTOR: &str = "the Stage asks for another vector";

impl<'a> Rules<'a> {
    /// Returns the StageVersions of earlier generations that never became active.
    fn superseded_versions(&self) -> Vec<&'a StageVersion> {
        // On an outdated Stage, the version of a newer generation would look the same.
        let is_earlier = |version: &StageVersion| version.spec.stage_generation < self.view.generation();
        let others = self.other_versions().into_iter();
        others
            .filter(|(version, kept)| *kept == Kept::ForInspection && is_earlier(version))
            .map(|(version, _)| version)
            .collect()
    }

    /// Plans the write of `Superseded` on one VectorDeployment, and returns whether one is due (R94).
    pub(super) fn report_superseded(&mut self) -> bool {
        let view = self.view;
        let deployments = self.superseded_versions().into_iter().filter(|version| !version.is(VECTOR_ACTIVATED));
        let mut deployments =
            deployments.filter_map(|it| view.children(it.spec.stage_generation, &it.spec.vector).deployment.own());
        // After a restore from backup, the Stage can ask for the same id again.
        let wanted_again =
            self.current.as_ref().and_then(|current| current.deployment.own()).filter(|it| it.is(SUPERSEDED));
        let Some(deployment) = wanted_again.or_else(|| deployments.find(|it| !it.is(SUPERSEDED))) else { return false };
        let mut notes = Notes::of(STYLE, deployment, self.draft.now());
        if wanted_again.is_some() {
            notes.remove(SUPERSEDED);
        } else {
            notes.set(SUPERSEDED, true, ActivationReason::Superseded, ANOTHER_VECTOR);
        }
        let write =
            Write::edit_status(deployment, |it| it.status.get_or_insert_default().conditions = notes.conditions);
        self.draft.propose([], steps::write(Action::ReportSuperseded, write))
    }

    /// Plans the write of one StageVersion's conditions, and returns whether one is due.
    pub(super) fn report_version(&mut self) -> bool {
        let active = self.record.and_then(|it| self.view.children(it.stage_generation, &it.vector).version.own());
        if let Some(version) = active.filter(|version| !version.is(VECTOR_ACTIVATED)) {
            return self.write_version(version, None);
        }
        let failed = self.current.as_ref().and_then(|current| {
            let (_, failure) = current.activation.own()?.phase().filter(|(it, _)| *it == ActivationPhase::Failed)?;
            Some((current.version.own()?, (StageReason::ActivationFailed.as_str(), failure.message.as_str())))
        });
        let superseded = (ActivationReason::Superseded.as_str(), ANOTHER_VECTOR);
        let mut unused =
            failed.into_iter().chain(self.superseded_versions().into_iter().map(|version| (version, superseded)));
        let unreported = unused.find(|(version, _)| !version.is(VECTOR_ACTIVATED) && !version.is(STALLED));
        unreported.is_some_and(|(version, cause)| self.write_version(version, Some(cause)))
    }

    /// `failure` is the reason and the message of a version that will not become active.
    fn write_version(&mut self, version: &StageVersion, failure: Option<(&str, &str)>) -> bool {
        let mut notes = Notes::of(STYLE, version, self.draft.now());
        for type_ in [VECTOR_ACTIVATED, READY] {
            let (reason, message) = failure.unwrap_or((type_, ""));
            notes.set(type_, failure.is_none(), reason, message);
        }
        notes.stall(READY, failure.is_some());
        let write = Write::edit_status(version, |it| {
            let status = it.status.get_or_insert_default();
            (status.conditions, status.observed_generation) = (notes.conditions, it.metadata.generation);
        });
        self.draft.propose([], steps::write(Action::ReportVersion, write))
    }
}
