//! Which vectors answer the requests of a pushed application (D96).
//!
//! The record names the vector that has passed last. In place, the next one has the users before that, and keeps them if the
//! return from it fails. A vector is left out only if it is known not to answer.

use jiff::Timestamp;
use konfidence_sdk_core::kernel::Notes;
use konfidence_types::Conditions;
use konfidence_types::delivery::AnsweringReason::{AnotherVector, SeveralVectors};
use konfidence_types::delivery::condition_type::{ANSWERING, VECTOR_ACTIVATED};
use konfidence_types::delivery::{ActiveVector, ReleaseStep, listed_as_answering};
use konfidence_types::deployer::DeployerReason::{Replaced, Returning, Updating};

use super::Rules;
use super::side_by_side::step_of;
use crate::route::has_users;
use crate::snapshot::Generation;

/// Maximum number of earlier vectors that are named while one update after another fails.
const MAX_EARLIER: usize = 4;

/// Returns whether all of the application has been given this vector, and is ready.
fn runs_alone(generation: &Generation<'_>) -> bool {
    generation.ready_deployment().is_some() && step_of(generation).is_none_or(|(step, _)| step == ReleaseStep::Complete)
}

impl Rules<'_> {
    /// Returns the vector that the application's own Services and workers have been given in place of the active one.
    pub(super) fn displacer(&self, record: &ActiveVector) -> Option<String> {
        let active = self.view.children(record.stage_generation, &record.vector);
        let reported = active.deployment.own().and_then(|deployment| deployment.status.as_ref()?.displaced_by.clone());
        // The deployer may not have reported the settle yet, and a definition from before `displacedBy` drops that field.
        let is_settling = self.is_settling() && self.abort().is_none();
        let is_implied = is_settling || matches!(active.verdict(), Some((Replaced | Returning, _)));
        let candidate = self.current.as_ref().filter(|current| is_implied && current.id != active.id);
        reported.or(candidate.map(|current| current.vector.to_owned()))
    }

    /// Returns the vectors that may answer, the one that arrived last first.
    pub(super) fn answering(&self, record: Option<&ActiveVector>) -> Vec<String> {
        let mut vectors = Vec::new();
        for vector in self.behind_route(record).into_iter().chain(self.behind_own_services(record)) {
            if !vectors.contains(&vector) {
                vectors.push(vector);
            }
        }
        vectors
    }

    /// Returns the vectors to which the stage's route sends users.
    pub(super) fn behind_route(&self, record: Option<&ActiveVector>) -> Vec<String> {
        let Some(route) = self.view.own_route() else { return Vec::new() };
        let current = self.current.iter().map(|current| (current.id.as_str(), current.vector));
        let recorded =
            self.view.kept.iter().chain(record).map(|it| (it.vector_deployment.as_str(), it.vector.as_str()));
        current.chain(recorded).filter(|(id, _)| has_users(route, id)).map(|(_, vector)| vector.to_owned()).collect()
    }

    fn behind_own_services(&self, record: Option<&ActiveVector>) -> Vec<String> {
        let installed = match record {
            Some(record) => match self.displacer(record) {
                None => {
                    let draining = self.draining_copy(record).map(|(vector, _)| vector);
                    return [record.vector.as_str()].into_iter().chain(draining).map(str::to_owned).collect();
                }
                displacer => displacer,
            },
            None => self.first_installed(),
        };
        if let Some(current) = &self.current
            && installed.as_deref() == Some(current.vector)
            && record.is_none_or(|record| record.vector_deployment != current.id)
            && runs_alone(current)
        {
            // The commit follows at once, and with it the drain of the active copy.
            let copy = record.filter(|it| step_of(current).is_some() && self.is_copy(it.stage_generation, &it.vector));
            return [current.vector.to_owned()].into_iter().chain(copy.map(|it| it.vector.clone())).collect();
        }
        let listed = listed_as_answering(self.view.stage.conditions());
        // Each update puts its vector id on the Services before it changes a pod. So a vector that has lost all its pods
        // cannot answer again while no Service has its id, or that of a rollback to it.
        let is_asked_for = record.is_some_and(|record| record.vector == self.view.stage.spec.vector);
        let has_service =
            !self.view.active_slices.is_empty() || (is_asked_for && !self.view.candidate_slices.is_empty());
        let has_no_service = self.view.settings.require_endpoints && !has_service;
        let is_gone =
            |vector: &String| has_no_service && listed.as_ref().is_some_and(|all| !all.contains(&vector.as_str()));
        let active = record.map(|record| record.vector.clone()).filter(|vector| !is_gone(vector));
        let earlier = listed.into_iter().flatten().take(MAX_EARLIER).map(str::to_owned);
        installed.into_iter().chain(earlier).chain(active).collect()
    }

    /// Returns the vector before the active one and the end of its drain, if it ran side by side and that end has not come.
    ///
    /// The nodes follow a Service with a delay that nothing reports, and open connections stay with the copy's pods.
    pub(super) fn draining_copy(&self, record: &ActiveVector) -> Option<(&str, Timestamp)> {
        let view = self.view;
        let earlier = view.own_versions().filter(|it| it.is(VECTOR_ACTIVATED)).map(|it| &it.spec);
        let earlier = earlier.filter(|it| view.counted(it.stage_generation) < view.counted(record.stage_generation));
        let last = earlier.max_by_key(|it| view.counted(it.stage_generation))?;
        let end = self.draft.end_of(&record.activated_at, view.settings.drain_period);
        (self.is_copy(last.stage_generation, &last.vector) && self.draft.now() < end).then_some((&last.vector, end))
    }

    pub(super) fn is_copy(&self, generation: i64, vector: &str) -> bool {
        step_of(&self.view.children(generation, vector)).is_some()
    }

    /// Returns the current vector of a Stage without an active one, once Flux has been given it.
    fn first_installed(&self) -> Option<String> {
        let current = self.current.as_ref()?;
        let is_installed = current.ready_deployment().is_some() || matches!(current.verdict(), Some((Updating, _)));
        is_installed.then(|| current.vector.to_owned())
    }

    /// Sets the condition `Answering`, or removes it if the record says as much.
    pub(super) fn note_answering(&self, notes: &mut Notes, record: Option<&ActiveVector>) {
        let vectors = if self.has_application() { self.answering(record) } else { Vec::new() };
        if vectors.iter().all(|vector| record.is_some_and(|record| record.vector == *vector)) {
            return notes.remove(ANSWERING);
        }
        let reason = if vectors.len() == 1 { AnotherVector } else { SeveralVectors };
        notes.set(ANSWERING, true, reason, serde_json::Value::from(vectors));
    }
}
