//! A Stage with a pushed application. Without a route, its deployer's reports say what serves (D40).

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::internal::stages::application_target;
use konfidence_sdk_core::kernel::Notes;
use konfidence_types::ServingReason::{self, BackendNotReady, InPlace, NeverActivated, SideBySide, Updating};
use konfidence_types::delivery::ActiveVector;
use konfidence_types::delivery::condition_type::{IN_PLACE, SIDE_BY_SIDE, VECTOR_DEPLOYED};
use konfidence_types::deployer::DeployerReason;

use super::Rules;
use super::side_by_side::step_of;
use crate::snapshot::{Generation, reported};

impl Rules<'_> {
    pub(super) fn has_application(&self) -> bool {
        application_target(&self.view.targets).is_some()
    }

    /// Returns whether the current vector has users as soon as it is deployed.
    pub(super) fn is_in_place(&self) -> bool {
        self.has_application() && self.current.as_ref().and_then(step_of).is_none()
    }

    /// Sets or removes the conditions by which policies and users know how the Stage is updated.
    pub(super) fn note_application(&self, notes: &mut Notes, record: Option<&ActiveVector>) {
        if let Some((step, message)) = self.release_step(record) {
            notes.set(IN_PLACE, false, SIDE_BY_SIDE, message);
            notes.set(SIDE_BY_SIDE, true, step, message);
            return;
        }
        notes.remove(SIDE_BY_SIDE);
        if self.has_application() {
            notes.set(
                IN_PLACE,
                true,
                IN_PLACE,
                "each vector replaces the previous one under the application's own names",
            );
        } else {
            notes.remove(IN_PLACE);
        }
    }

    /// Returns the end of the message of `Serving` while the route has gone back to the active vector, and the rest has not.
    pub(super) fn remark_on_return(&self, record: Option<&ActiveVector>) -> &'static str {
        let is_returning = record.filter(|it| !it.rules.is_empty()).is_some_and(|record| {
            let active = self.view.children(record.stage_generation, &record.vector);
            let report = active.deployment.own().and_then(|it| reported(it, VECTOR_DEPLOYED));
            report.is_some_and(|it| it.reason == DeployerReason::Returning.as_str())
        });
        if is_returning { "; the application's own Services and workers have yet to return to it" } else { "" }
    }

    /// Returns the reason and the message of `Serving`.
    pub(super) fn serving_without_route(&self, record: Option<&ActiveVector>) -> (ServingReason, String) {
        let Some(record) = record else { return (NeverActivated, "no vector has been active yet".into()) };
        let active = self.view.children(record.stage_generation, &record.vector);
        let (id, wanted) = (&active.id, self.current.as_ref().map_or("", |current| &current.id));
        let report = active.deployment.own().and_then(|it| reported(it, VECTOR_DEPLOYED));
        match report.and_then(|it| it.reason.parse().ok()) {
            _ if !self.is_in_place() && self.is_settling() && self.abort().is_none() && wanted != id => {
                (Updating, format!("users move to vector {wanted}; if it does not settle, {id} returns"))
            }
            Some(DeployerReason::Replaced)
                if self.current.as_ref().and_then(Generation::ready_deployment).is_some() =>
            {
                (Updating, format!("vector {wanted} serves while it is verified; if that fails, {id} returns"))
            }
            Some(DeployerReason::Replaced) => {
                (Updating, format!("both versions serve while vector {id} is being replaced"))
            }
            Some(DeployerReason::Returning) => {
                (Updating, format!("both versions serve while the application returns to vector {id}"))
            }
            _ if let Some(outage) = self.outage.as_ref().filter(|_| self.is_recorded(id)) => {
                (BackendNotReady, outage.message.clone())
            }
            _ if active.ready_deployment().is_some() && step_of(&active).is_some() => {
                (SideBySide, format!("serving vector {id} through the application's own Services"))
            }
            _ if active.ready_deployment().is_some() => (InPlace, format!("serving vector {id} in place")),
            _ => {
                let why = report.map_or("its deployer has not reported".into(), |it| foreign(&it.message));
                (BackendNotReady, format!("the active vector {id} is not ready: {why}"))
            }
        }
    }
}
