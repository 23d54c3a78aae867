//! A Stage with a pushed application. Without a route, its deployer's reports say what serves (D40).

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::kernel::Notes;
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::apps::IN_GIT;
use konfidence_sdk_core::release::stages::{application_target, git_target};
use konfidence_types::ServingReason::{
    self, BackendNotReady, CheckFailing, InPlace, NeverActivated, ReturnFailed, SideBySide, Updating,
};
use konfidence_types::delivery::condition_type::{
    CHANGED_BY_HAND, HOOK_FAILED, IMPACT, IN_PLACE, REMARKS, RETURN_INCOMPLETE, SHARED_NAMESPACE, SIDE_BY_SIDE,
    VECTOR_DEPLOYED, WATCH_FAILED,
};
use konfidence_types::delivery::{ActiveVector, ReturnReason};
use konfidence_types::deployer::DeployerReason;
use konfidence_types::git::{COMMIT, UNREADY};
use konfidence_types::label;
use kube::ResourceExt;

use super::Rules;
use super::side_by_side::step_of;
use crate::snapshot::{Generation, reported};

impl Rules<'_> {
    pub(super) fn has_application(&self) -> bool {
        application_target(&self.view.targets).or(git_target(&self.view.targets)).is_some()
    }

    /// Returns the deployer's report that it cannot see a cluster, so that nothing is known about the Stage (V38).
    pub(super) fn lost_cluster(&self) -> Option<String> {
        let mut reports = self.view.deployments.values().filter_map(|seen| reported(seen.found()?, VECTOR_DEPLOYED));
        reports
            .find(|report| report.reason == DeployerReason::ClusterUnreachable.as_str())
            .map(|report| foreign(&report.message))
    }

    /// Returns how a command names the Stage. An app has the same name in each landscape.
    pub(super) fn name_in_commands(&self) -> String {
        let landscape = self.view.namespace.found().and_then(|namespace| namespace.labels().get(label::LANDSCAPE));
        match landscape.filter(|_| self.view.stage.has(&IN_GIT)) {
            Some(landscape) => format!("{landscape}/{}", self.view.name()),
            None => self.view.name().into(),
        }
    }

    /// Returns how messages name the vector with this id. A team knows the vectors of its application by their versions.
    pub(crate) fn name_of(&self, id: &str) -> String {
        let version =
            self.view.own_versions().find(|it| self.has_application() && it.metadata.name.as_deref() == Some(id));
        version.map_or(id, |version| &version.spec.vector).to_owned()
    }

    /// Returns whether the current vector has users as soon as it is deployed.
    pub(super) fn is_in_place(&self) -> bool {
        self.has_application() && self.current.as_ref().and_then(step_of).is_none()
    }

    /// Returns whether the deployer still reports an abort that a user has removed. A wait would end on that old failure.
    pub(super) fn is_retrying(&self) -> bool {
        let verdict = self.current.as_ref().and_then(Generation::verdict);
        self.has_application() && self.abort().is_none() && matches!(verdict, Some((DeployerReason::UpdateFailed, _)))
    }

    /// Sets or removes the conditions by which policies and users know how the Stage is updated.
    pub(super) fn note_application(&self, notes: &mut Notes, record: Option<&ActiveVector>) {
        match &self.view.shared_namespace {
            Some(namespace) => _ = notes.set(SHARED_NAMESPACE, true, SHARED_NAMESPACE, namespace),
            None => notes.remove(SHARED_NAMESPACE),
        }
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

    /// Repeats the deployer's findings on the Stage, where a user finds them without a right in its cluster (D99).
    pub(super) fn note_findings(&self, notes: &mut Notes, record: Option<&ActiveVector>) {
        let current = self.current.as_ref().and_then(|current| current.deployment.own());
        let active = record.and_then(|it| self.view.children(it.stage_generation, &it.vector).deployment.own());
        // The impact of the active vector is past once another one is on its way.
        let repeated = [
            (IMPACT, None),
            (COMMIT, None),
            (UNREADY, None),
            (HOOK_FAILED, None),
            (WATCH_FAILED, None),
            (RETURN_INCOMPLETE, active),
            (CHANGED_BY_HAND, active),
            (REMARKS, active),
        ];
        for (type_, of_active) in repeated {
            let deployments = current.into_iter().chain(of_active).filter(|_| self.has_application());
            match deployments.filter_map(|deployment| reported(deployment, type_)).find(|it| it.status == "True") {
                Some(finding) => _ = notes.set(type_, true, finding.reason.as_str(), &finding.message),
                None => notes.remove(type_),
            }
        }
    }

    /// Returns the reason and the message of `Serving` if the active vector has not come back, or fails a check (D97, D98).
    pub(super) fn fault_of_application(&self, record: Option<&ActiveVector>) -> Option<(ServingReason, String)> {
        // After a rollback that has failed, the active vector may well serve.
        let is_of_active = !self.is_rolling_back();
        let failed = self.state_of_return(record).filter(|it| it.reason == ReturnReason::ReturnFailed && is_of_active);
        let failing = || self.failing_check(record?).map(|message| (CheckFailing, message));
        failed.map(|failed| (ReturnFailed, failed.message)).or_else(failing)
    }

    /// Returns the end of the message of `Serving` while the route has gone back to the active vector, and the rest has not.
    pub(super) fn remark_on_return(&self, record: Option<&ActiveVector>) -> &'static str {
        let is_returning = record.filter(|it| !it.rules.is_empty()).is_some_and(|record| {
            let verdict = self.view.children(record.stage_generation, &record.vector).verdict();
            matches!(verdict, Some((DeployerReason::Returning | DeployerReason::ReturnFailed, _)))
        });
        if is_returning { "; the application's own Services and workers have yet to roll back to it" } else { "" }
    }

    /// Returns the reason and the message of `Serving`.
    pub(super) fn serving_without_route(&self, record: Option<&ActiveVector>) -> (ServingReason, String) {
        if let Some(loss) = self.lost_cluster() {
            return (BackendNotReady, loss);
        }
        let Some(record) = record else { return (NeverActivated, "no vector has been active yet".into()) };
        let active = self.view.children(record.stage_generation, &record.vector);
        let (id, wanted) = (&active.id, self.current.as_ref().map_or("", |current| &current.id));
        let (old, new) = (&record.vector, self.name_of(wanted));
        let report = active.deployment.own().and_then(|it| reported(it, VECTOR_DEPLOYED));
        match report.and_then(|it| it.reason.parse().ok()) {
            _ if !self.is_in_place() && self.is_settling() && self.abort().is_none() && wanted != id => {
                (Updating, format!("users move to vector {new}; if it does not settle, {old} returns"))
            }
            Some(DeployerReason::Replaced) if let Some(service) = self.interrupted_service() => {
                (BackendNotReady, format!("Service {service} has no ready pod while vector {old} is being replaced"))
            }
            Some(DeployerReason::Returning) if let Some(service) = self.interrupted_service() => (
                BackendNotReady,
                format!("Service {service} has no ready pod while the application rolls back to vector {old}"),
            ),
            Some(DeployerReason::Replaced) if self.abort().is_some() && git_target(&self.view.targets).is_some() => {
                (Updating, report.map(|it| foreign(&it.message)).unwrap_or_default())
            }
            Some(DeployerReason::Replaced)
                if self.current.as_ref().and_then(Generation::ready_deployment).is_some() =>
            {
                (Updating, format!("vector {new} serves while it is verified; if that fails, {old} returns"))
            }
            Some(DeployerReason::Replaced) => {
                (Updating, format!("both versions may serve while vector {old} is being replaced"))
            }
            Some(DeployerReason::Returning) => {
                (Updating, format!("both versions may serve while the application rolls back to vector {old}"))
            }
            Some(DeployerReason::ReturnFailed) => {
                (ReturnFailed, report.map(|it| foreign(&it.message)).unwrap_or_default())
            }
            _ if let Some(other) = self.displacer(record) => {
                (Updating, format!("both versions may serve: vector {old}, and {other}"))
            }
            _ if let Some(outage) = self.outage.as_ref().filter(|_| self.is_recorded(id)) => {
                (BackendNotReady, outage.message.clone())
            }
            _ if active.ready_deployment().is_some() && step_of(&active).is_some() => {
                (SideBySide, format!("serving vector {old} through the application's own Services"))
            }
            _ if active.ready_deployment().is_some() => (InPlace, format!("serving vector {old} in place")),
            _ => {
                let why = report.map_or("its deployer has not reported".into(), |it| foreign(&it.message));
                (BackendNotReady, format!("the active vector {old} is not ready: {why}"))
            }
        }
    }
}
