//! Whether the committed release runs or has failed (V13 to V16).

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::{OnFailure, Step, Write};
use konfidence_sdk_core::store::{Key, Version};
use konfidence_types::GoDuration;
use konfidence_types::deployer::DeployerReason::{
    Deploying, DeploymentStalled, Unconfirmed, Updating, VectorDeployed, WaitingForSync,
};
use serde_json::{Value, json};

use super::Pass;
use crate::exchange::Answer;
use crate::observe::kinds::Application;
use crate::observe::{Kind, Observed, Report, State, argocd, unconfirmed};
use crate::record::Release;
use crate::{Action, fields};

const TIMEOUT: SignedDuration = SignedDuration::from_mins(10);
/// How long `Degraded` has to last. An HPA makes a good rollout look so for half a minute.
const PATIENCE: SignedDuration = SignedDuration::from_mins(1);
/// How often the objects are read during a release.
const POLL: SignedDuration = SignedDuration::from_secs(2);
/// How often Argo CD is asked to end a sync that blocks a revert.
const NUDGE_INTERVAL: SignedDuration = SignedDuration::from_secs(20);

impl Pass<'_> {
    /// Returns the commits at which the fields have to be read. In a busy repository, Argo CD may never report ours.
    pub(super) fn revisions(&self) -> BTreeSet<String> {
        let Some(release) = self.next.committed.as_ref().filter(|release| !release.has_run) else {
            return BTreeSet::new();
        };
        let revisions = self.view.observed.iter().flat_map(|object| {
            let is_open = !release.fetched_by.contains(&object.name.to_string());
            [object.revision(&self.view.target).filter(|_| is_open), object.troubled_revision(&self.view.target)]
        });
        revisions
            .flatten()
            .filter(|commit| !commit.is_empty() && *commit != release.commit)
            .map(str::to_owned)
            .collect()
    }

    /// Returns whether `commit` has the values of `release`, if that is known.
    fn has_values(&self, release: &Release, commit: &str, answer: Option<&Answer>) -> Option<bool> {
        if commit == release.commit {
            return Some(!commit.is_empty());
        }
        Some(fields::differing(&self.view.target.fields, answer?.earlier.get(commit)?, &release.values).is_empty())
    }

    fn judge(&mut self, release: &mut Release, object: &Observed, answer: Option<&Answer>) -> Report {
        let name = object.name.to_string();
        let before = release.before.get(&name).cloned().unwrap_or_default();
        let synced = object.troubled_revision(&self.view.target).map(|commit| self.has_values(release, commit, answer));
        let is_new_attempt = object.name.kind == Kind::Kustomization || object.before().attempt != before.attempt;
        // Where git had the values already, no new attempt will follow.
        let is_settled = release.has_run || (release.link.is_empty() && release.changed.is_empty());
        let has_failed_sync =
            object.body.as_ref().is_some_and(|body| ["Failed", "Error"].contains(&argocd::phase(body)));
        let is_ours = if is_settled { !has_failed_sync } else { is_new_attempt && synced != Some(Some(false)) };
        let is_blocked = !is_ours && object.body.as_ref().is_some_and(|body| argocd::phase(body) == "Running");
        if is_blocked
            && self.view.is_active(&release.id)
            && release.nudged.is_none_or(|last| after(last, NUDGE_INTERVAL) <= self.now)
        {
            release.nudged = Some(self.now);
            self.nudge(object, json!({"status": {"operationState": {"phase": "Terminating"}}}));
        }
        if let Some(commit) =
            object.revision(&self.view.target).filter(|_| !release.has_run && !release.fetched_by.contains(&name))
        {
            if self.has_values(release, commit, answer) != Some(true) {
                return (State::Waiting, format!("{name} has yet to fetch the commit"));
            }
            release.fetched_by.insert(name.clone());
        }
        let (state, text) = object.report(&before, is_ours);
        // In an app of apps, a child keeps the failed version until its parent has synced the revert.
        if state == State::Degraded && !is_settled && !is_new_attempt && object.body.is_some() {
            return (State::Waiting, format!("{name} {text}, and has not synced since the commit"));
        }
        (if synced == Some(None) && state == State::Failed { State::Working } else { state }, format!("{name} {text}"))
    }

    pub(super) fn watch(&mut self, answer: Option<&Answer>) {
        // While git has other values, the objects say nothing about this release.
        let Some(mut release) =
            self.next.committed.clone().filter(|it| it.aborted.is_none() && self.next.edit.is_none())
        else {
            return;
        };
        let view = self.view;
        let reports = view.observed.iter().map(|object| self.judge(&mut release, object, answer));
        let Some((state, text)) = reports.max() else { return };
        let missing = unconfirmed(&view.target, &release, &view.observed);
        release.has_run |= state == State::Ready && missing.is_none();
        let is_proven = release.has_run && view.is_active(&release.id);

        let timeout = view.target.timeout.map_or(TIMEOUT, GoDuration::as_signed_duration);
        let is_late = self.has_lasted(
            &mut release.working_since,
            state >= State::Working,
            if is_proven { PATIENCE } else { timeout },
        );
        let is_degraded = self.has_lasted(&mut release.degraded_since, state >= State::Degraded, PATIENCE);
        let has_failed = is_late || is_degraded || state == State::Failed;
        let text = if is_late && !is_proven { format!("after {timeout:#}, {text}") } else { text };
        if has_failed
            && release.id == view.wanted.id
            && view.active.is_some()
            && !view.is_active(&release.id)
            && view.abort().is_none()
        {
            self.failure = Some(text.clone());
        }
        self.progress = Some(match (state, missing) {
            _ if has_failed => (if is_proven { Deploying } else { DeploymentStalled }, text),
            // Other commits and an HPA keep changing the objects, which must not restart a soak.
            (_, None) if release.has_run => (VectorDeployed, "git has this vector, and the cluster runs it".into()),
            (State::Ready, Some(missing)) => (Unconfirmed, format!("the release is unconfirmed, because {missing}")),
            (State::Waiting, _) => (WaitingForSync, text),
            _ => (Updating, text),
        });
        if !is_proven {
            self.wake_in(POLL);
        }
        self.next.committed = Some(release);
    }

    /// Keeps `since` for a state that `holds`, and returns whether that has lasted for `limit`.
    fn has_lasted(&self, since: &mut Option<Timestamp>, holds: bool, limit: SignedDuration) -> bool {
        *since = holds.then(|| since.unwrap_or(self.now));
        since.is_some_and(|since| after(since, limit) <= self.now)
    }

    /// Asks Argo CD to read git now. By itself it does so every three minutes.
    pub(super) fn refresh(&mut self) {
        for object in &self.view.observed {
            self.nudge(object, json!({"metadata": {"annotations": {"argocd.argoproj.io/refresh": "normal"}}}));
        }
    }

    fn nudge(&mut self, object: &Observed, merge: Value) {
        let Some(application) = object.body.clone().filter(|_| object.name.kind == Kind::Application).map(Application)
        else {
            return;
        };
        let write = Write::patch(&Key::of(&application), Version::of(&application), merge);
        self.nudges.push(Step::write(Action::Nudge, write).on_failure(OnFailure::CONVENIENCE).continuing());
    }
}
