//! The conditions of each VectorDeployment of a Stage (D33). Only the installed vector can be ready.

use konfidence_sdk_core::kernel::Notes;
use konfidence_types::Conditions;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::condition_type::VECTOR_DEPLOYED;
use konfidence_types::deployer::DeployerEvent;
use konfidence_types::deployer::DeployerReason::{
    Deploying, DeploymentStalled, FluxMissing, InvalidLandscape, InvalidVector, Migrating, NameOccupied, Replaced,
    Returning, Superseded, UpdateFailed, Updating, VectorDeployed, WriteRefused,
};
use kube::core::ResourceExt;

use super::Rules;
use super::attempt::migration;
use crate::in_place::flux::Role;
use crate::in_place::progress::{Progress, Slot};
use crate::in_place::record::{Installed, Phase, Way};
use crate::in_place::steps::{self, Action, Step, Write};
use crate::snapshot::Verdict;
use crate::steps::STYLE;

impl Rules<'_> {
    /// Returns the reports that are due: those that a vector is not ready, and those that one is.
    pub(super) fn reports(&mut self) -> (Vec<Step>, Vec<Step>) {
        let (mut withdrawals, mut confirmations) = (Vec::new(), Vec::new());
        for deployment in &self.view.deployments {
            let (reason, message) = self.verdict(&deployment.name_any());
            let mut notes = Notes::of(STYLE, &**deployment, self.draft.facts.now);
            let needs_user = matches!(
                reason,
                DeploymentStalled
                    | FluxMissing
                    | InvalidLandscape
                    | InvalidVector
                    | NameOccupied
                    | UpdateFailed
                    | WriteRefused
            );
            match reason {
                _ if notes.has_reason(VECTOR_DEPLOYED, reason) => {}
                VectorDeployed => notes.normal(DeployerEvent::VectorDeployed, &message),
                _ if needs_user => notes.warn(DeployerEvent::VectorNotDeployed, format!("{reason}: {message}")),
                _ => {}
            }
            for type_ in [VECTOR_DEPLOYED, READY] {
                notes.set(type_, reason == VectorDeployed, reason, &message);
            }
            notes.stall(READY, needs_user);
            if notes.conditions != deployment.conditions() {
                let write = Write::edit_status(&**deployment, |it| {
                    it.status.get_or_insert_default().conditions = notes.conditions;
                });
                let reports = if reason == VectorDeployed { &mut confirmations } else { &mut withdrawals };
                reports.push(steps::write(Action::Report, write).with_events(notes.events));
            }
        }
        (self.draft.permitted(withdrawals), self.draft.permitted(confirmations))
    }

    fn verdict(&mut self, id: &str) -> Verdict {
        let is_current = self.view.current().as_deref() == Some(id);
        if let Some(holdup) = self.holdup.as_ref().filter(|_| is_current || self.view.hindrance.is_some()) {
            return holdup.clone();
        }
        if let Some(abort) = self.view.abort().filter(|_| is_current) {
            let stays = self.next.installed.as_ref().is_some_and(|installed| installed.id == id);
            let stays = if stays { "; it stays installed, because no earlier vector is known" } else { "" };
            return (UpdateFailed, format!("{abort}{stays}"));
        }
        match (self.next.attempt.clone().filter(|it| it.id == id), &self.next.installed) {
            (Some(attempt), _) if attempt.phase != Phase::Done && is_current => {
                let Some(release) = self.next.releases.get(id).cloned() else { return (Deploying, String::new()) };
                let (reason, doing) = match attempt.phase {
                    Phase::Fetch => (Deploying, "Flux fetches the vector".to_owned()),
                    Phase::Stores => (Migrating, "what the migrations need is being created".to_owned()),
                    Phase::Migration(index) => {
                        (Migrating, format!("the migration {} runs", migration(&release, index)))
                    }
                    Phase::Update | Phase::Done => {
                        (Updating, "Flux updates the application, and waits for its pods".to_owned())
                    }
                };
                // The slots are those of the stored record, and what Flux says while it works tells a user nothing.
                let is_stored = self.view.stored.record.attempt.as_ref() == Some(&attempt);
                match is_stored.then(|| self.progress_of(&attempt, &release)) {
                    Some(Progress::Retrying(why) | Progress::Failed(why)) => (reason, format!("{doing}: {why}")),
                    _ => (reason, doing),
                }
            }
            (attempt, Some(installed))
                if installed.id == id && (attempt.is_some() || self.next.active.as_deref() == Some(id)) =>
            {
                self.health(installed)
            }
            _ if self.view.active() == Some(id) && !is_current => {
                (Replaced, "a newer vector has taken its place".into())
            }
            _ if is_current => (Deploying, "it waits for the end of the previous vector's attempt".into()),
            _ => (Superseded, "the Stage asks for another vector".into()),
        }
    }

    /// Returns the verdict on the installed vector. Flux reports `Unknown` during each routine check, which changes nothing.
    fn health(&self, installed: &Installed) -> Verdict {
        let is_stored = self.view.stored.record.installed.as_ref().is_some_and(|stored| stored.id == installed.id);
        let slot = self.view.slot(Role::Application).filter(|_| is_stored);
        let was_ready = installed.ready_at.is_some() && installed.ready_at == slot.and_then(Slot::stamp);
        let is_returning = installed.way == Way::Return && installed.ready_at.is_none();
        match slot.map_or(Progress::Working("it is being installed again".into()), Slot::progress) {
            Progress::Ready | Progress::Working(_) if was_ready => {
                (VectorDeployed, "the application runs this vector".into())
            }
            Progress::Failed(why) => (DeploymentStalled, format!("{why}; remove the cause, or push another vector")),
            Progress::Ready | Progress::Working(_) if is_returning => {
                (Returning, "the application returns to this vector, once Flux has ended its wait for the other".into())
            }
            Progress::Retrying(why) if is_returning => (Returning, why),
            Progress::Working(why) | Progress::Retrying(why) => (Deploying, why),
            Progress::Ready => (Deploying, "Flux has just reported on it".into()),
        }
    }
}
