//! The conditions of each VectorDeployment of the Stage, from which delivery learns what serves.

use konfidence_sdk_core::internal::deployers::{STYLE, Verdict};
use konfidence_sdk_core::kernel::{Notes, Step, Write};
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::delivery::condition_type::{CHANGED_BY_HAND, REMARKS, VECTOR_DEPLOYED};
use konfidence_types::deployer::DeployerEvent;
use konfidence_types::deployer::DeployerReason::{
    ChangedInGit, Deploying, DeploymentStalled, GitFailed, InvalidLandscape, InvalidVector, Replaced, ReturnFailed,
    Returning, Superseded, UpdateFailed, VectorDeployed, WaitingForMerge,
};
use konfidence_types::git::COMMIT;
use kube::ResourceExt;

use super::Pass;
use crate::observe::Observed;
use crate::versions::vector_of;
use crate::{Action, GitReleases, fields};

impl Pass<'_> {
    pub(super) fn report(&mut self) {
        let mut verdicts: Vec<_> =
            self.view.deployments.iter().map(|deployment| (deployment, self.verdict(&deployment.name_any()))).collect();
        // One vector stops being ready before another one is.
        verdicts.sort_by_key(|(_, (reason, _))| *reason == VectorDeployed);
        let steps: Vec<_> =
            verdicts.into_iter().filter_map(|(deployment, verdict)| self.report_on(deployment, verdict)).collect();
        if !steps.is_empty() {
            self.confirm();
            self.plan.steps.extend(steps);
        }
    }

    /// Describes another writer's values, with the two commands that go on from there.
    fn edit(&self) -> Option<Verdict> {
        let edit = self.next.edit.as_ref().filter(|_| self.next.pending.is_none())?;
        let stage = self.view.stage.name_any();
        let flow = self
            .view
            .promotion
            .as_ref()
            .map_or(format!("to-{stage}"), |it| it.spec.vector_promotion_config_name.clone());
        let keep = fields::versions(&self.view.target.fields, &edit.values).map_or_else(
            |why| why,
            |versions| format!("keep that with `konfidence promote {flow} {}`", vector_of(&versions)),
        );
        Some((
            ChangedInGit,
            format!(
                "another writer has changed a version in git; {keep}, or overwrite it with `konfidence resume stage/{stage}`"
            ),
        ))
    }

    fn verdict(&self, id: &str) -> Verdict {
        let view = self.view;
        if let Some(holdup) = self.holdup.as_ref().filter(|_| view.remote.is_err()) {
            return holdup.clone();
        }
        if view.is_active(id) {
            return self.verdict_on_active(id);
        }
        if id != view.wanted.id {
            return (Superseded, "the Stage asks for another vector".into());
        }
        if let Some(abort) = view.abort() {
            return (UpdateFailed, abort.to_string());
        }
        let is_committed =
            self.next.pending.is_none() && self.next.committed.as_ref().is_some_and(|release| release.id == id);
        let verdict = self
            .progress
            .clone()
            .filter(|_| is_committed)
            .or(self.holdup.clone())
            .or(self.edit())
            .or(self.obstacle.clone());
        verdict.unwrap_or((Deploying, "the vector is being committed".into()))
    }

    fn verdict_on_active(&self, id: &str) -> Verdict {
        let obstacle = self.edit().or(self.obstacle.clone());
        let Some(committed) = &self.next.committed else {
            return obstacle.unwrap_or((Deploying, "git is being read".into()));
        };
        match (self.progress.clone(), obstacle) {
            (Some(progress), _) if committed.id == id && committed.has_run => progress,
            (Some((DeploymentStalled, why)), _) if committed.id == id => (ReturnFailed, why),
            (Some((_, awaited)), _) if committed.id == id => (Returning, awaited),
            (_, obstacle) if committed.id == id => {
                obstacle.unwrap_or((Returning, "its versions are being committed again".into()))
            }
            _ if committed.aborted.is_none() && self.view.wanted.id != id && self.view.abort().is_none() => {
                (Replaced, "git has a newer vector".into())
            }
            // Delivery announces this reason, and goes on when the obstacle is gone.
            (_, Some((_, why))) => (ReturnFailed, format!("the failed version still runs: {why}")),
            (_, None) => (Returning, "its versions are being committed again".into()),
        }
    }

    fn report_on(&self, deployment: &VectorDeployment, (reason, message): Verdict) -> Option<Step<GitReleases>> {
        let id = deployment.name_any();
        let needs_user = matches!(
            reason,
            ChangedInGit | DeploymentStalled | InvalidLandscape | InvalidVector | ReturnFailed | UpdateFailed
        );
        let mut notes = Notes::of(STYLE, deployment, self.now);
        if (needs_user || reason == GitFailed) && !notes.has_reason(VECTOR_DEPLOYED, reason) {
            notes.warn(DeployerEvent::VectorNotDeployed, format!("{reason}: {message}"));
        }
        for type_ in [VECTOR_DEPLOYED, READY] {
            notes.set(type_, reason == VectorDeployed, reason, &message);
        }
        notes.stall(READY, needs_user);
        let committed = self.next.committed.as_ref();
        let link =
            committed.filter(|it| it.id == id && !it.link.is_empty()).map(|it| (VectorDeployed, it.link.clone()));
        let remark = link.as_ref().map(|(reason, link)| (*reason, format!("committed as {link}")));
        let proposed = self
            .next
            .pending
            .as_ref()
            .filter(|_| reason == WaitingForMerge)
            .map(|it| (reason, it.release.link.clone()));
        let outage = self.obstacle.clone().filter(|(cause, _)| *cause == GitFailed && reason == VectorDeployed);
        for (type_, remark) in
            [(CHANGED_BY_HAND, self.edit()), (REMARKS, outage.or(remark)), (COMMIT, proposed.or(link))]
        {
            match remark {
                Some((reason, message)) => _ = notes.set(type_, true, reason, message),
                None => notes.remove(type_),
            }
        }
        let mut status = deployment.status.clone().unwrap_or_default();
        status.conditions = notes.conditions;
        status.application_namespace = self.view.observed.iter().find_map(Observed::pod_namespace).map(str::to_owned);
        status.displaced_by = match committed.filter(|_| self.view.is_active(&id)) {
            Some(other) if other.id != id => Some(other.vector.clone()),
            Some(revert) if !revert.has_run => status.displaced_by,
            _ => None,
        };
        (deployment.status.as_ref() != Some(&status)).then(|| {
            Step::write(Action::Report, Write::edit_status(deployment, |it| it.status = Some(status)))
                .with_events(notes.events)
        })
    }
}
