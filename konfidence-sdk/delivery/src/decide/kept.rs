//! The previous vector under `keepPrevious`: it goes on running, and takes the traffic back as soon as a rollback is written (G48).

use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::marks::{CLEARED, MARK, Marked};
use konfidence_types::delivery::{ActiveVector, KeptVector, StageVersion};

use super::{Checked, Rules};
use crate::steps::{self, Action, Write, stamp};

impl<'a> Rules<'a> {
    fn is_rollback(&self) -> bool {
        self.view.stage.value(&CLEARED).is_some_and(|it| it.rollback && it.vector == self.view.stage.spec.vector)
    }

    /// Returns the kept vector while a rollback to it has not been committed.
    fn wanted_back(&self) -> Option<&'a ActiveVector> {
        let (kept, current) = self.view.kept.as_ref().zip(self.current.as_ref())?;
        let is_pending = kept.vector == current.vector && !self.is_recorded(&current.id);
        (is_pending && self.is_rollback()).then_some(kept)
    }

    /// Returns the kept vector if it is to have the traffic, and can take it.
    pub(super) fn fallback(&self) -> Checked<Option<&'a ActiveVector>> {
        let is_deployed =
            |kept: &&ActiveVector| self.view.children(kept.stage_generation, &kept.vector).ready_deployment().is_some();
        let Some(kept) = self.wanted_back().filter(is_deployed) else { return Ok(None) };
        Ok((!self.view.settings.require_endpoints || self.exposed_outage(&kept.rules)?.is_none()).then_some(kept))
    }

    /// Returns whether `record` keeps `version` running. A copy needs no route for that, because its deployer moves the Services.
    pub(super) fn is_kept(&self, record: &ActiveVector, version: &StageVersion) -> bool {
        let spec = &version.spec;
        let is_named = |kept: &KeptVector| kept.vector == spec.vector && kept.stage_generation == spec.stage_generation;
        record.kept.as_ref().is_some_and(is_named)
            && (self.view.kept.is_some() || self.is_copy(spec.stage_generation, &spec.vector))
    }

    /// Returns the vector that stays when the next one is committed.
    pub(super) fn to_keep(&self) -> Option<KeptVector> {
        let settings = self.view.settings;
        let (previous, time) = match self.wanted_back() {
            // It has had the traffic until now, so it needs a drain.
            Some(kept) => (kept, settings.drain_period.saturating_add(settings.warm_up)),
            None if self.is_rollback() => return None,
            None => (self.record?, self.view.stage.value(&MARK)?.keep_previous?.as_signed_duration()),
        };
        Some(KeptVector::new(previous, stamp(after(self.draft.now(), time))))
    }

    /// Drops a kept vector from the record when its time is over, which lets it retire. Also marks the record of a marked Stage,
    /// so that a delivery that knows no policies stops (G9).
    pub(super) fn update_record(&mut self) -> bool {
        let Some(stored) = self.record else { return false };
        let mut record = stored.clone();
        record.guarded = self.view.stage.has(&MARK);
        if self.wanted_back().is_none() {
            record.kept.take_if(|kept| self.draft.has_come(kept.until.parse().unwrap_or_default()));
        }
        record != *stored && {
            let write = Write::edit_status(&*self.view.stage, |stage| {
                stage.status.get_or_insert_default().active = Some(record.into());
            });
            self.draft.propose([], steps::write(Action::UpdateRecord, write))
        }
    }
}
