//! The conditions of each VectorDeployment of the Stage, from which delivery learns what serves.

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::{STYLE, Verdict};
use konfidence_sdk_core::kernel::{Notes, Step, Write};
use konfidence_types::Conditions;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::delivery::condition_type::{CHANGED_BY_HAND, REMARKS, VECTOR_DEPLOYED};
use konfidence_types::deployer::DeployerEvent;
use konfidence_types::deployer::DeployerReason::{
    self, ChangedInGit, ClusterUnreachable, Deploying, DeploymentStalled, GitFailed, Held, InvalidLandscape,
    InvalidVector, Replaced, ReturnFailed, Returning, Superseded, UpdateFailed, VectorDeployed, WaitingForMerge,
};
use konfidence_types::git::{COMMIT, GIT_NOT_READ, RELEASE_FAILED, UNREADY};
use kube::ResourceExt;

use super::watching::Watch;
use super::{Obstacle, confirmed, failures, forms, goal, jobs, writing};
use crate::load::View;
use crate::observe::{Observed, Sight};
use crate::record::{Aborted, Pending, Phase};
use crate::{Action, GitReleases};

/// For how long a new vector gets no report while it is only being committed.
const USUAL_PUSH: SignedDuration = SignedDuration::from_secs(10);

/// What a decision has found, beside a record that it has not changed.
struct Findings<'a> {
    view: &'a View,
    obstacles: &'a [Obstacle],
    watch: Option<&'a Watch>,
    now: Timestamp,
}

/// Returns the reports of a Stage that may not use its target.
pub(super) fn refusal(view: &View, verdict: &Verdict, now: Timestamp) -> Vec<Step<GitReleases>> {
    confirmed(view, Findings { view, obstacles: &[], watch: None, now }.steps(|_| verdict.clone()))
}

/// Returns the reports that have changed. The Stage and the record have to be confirmed before them.
pub(super) fn all(
    view: &View,
    obstacles: &[Obstacle],
    watch: Option<&Watch>,
    now: Timestamp,
) -> Vec<Step<GitReleases>> {
    let findings = Findings { view, obstacles, watch, now };
    findings.steps(|id| findings.verdict(id))
}

impl Findings<'_> {
    fn steps(&self, verdict: impl Fn(&str) -> Verdict) -> Vec<Step<GitReleases>> {
        let mut verdicts: Vec<_> = self.view.deployments.iter().map(|it| (it, verdict(&it.name_any()))).collect();
        // One vector stops being ready before another one is.
        verdicts.sort_by_key(|(_, (reason, _))| *reason == VectorDeployed);
        verdicts.retain(|(deployment, (reason, _))| !self.is_no_news(deployment, *reason));
        verdicts.into_iter().filter_map(|(deployment, verdict)| self.report(deployment, verdict)).collect()
    }

    /// Returns whether a report with `reason` would tell nobody anything (V175).
    fn is_no_news(&self, deployment: &VectorDeployment, reason: DeployerReason) -> bool {
        let (record, id) = (&self.view.record, deployment.name_any());
        let Some(reported) = deployment.condition(VECTOR_DEPLOYED) else {
            let is_new = deployment.creation_timestamp().is_some_and(|created| self.now < after(created.0, USUAL_PUSH));
            let is_unhindered = self.obstacles.is_empty() && record.pending.iter().all(|it| it.release.id == id);
            return reason == Deploying && is_new && is_unhindered && !self.view.is_active(&id);
        };
        reason == Superseded && reported.reason == Replaced.as_str()
    }

    /// Returns why the wanted vector is not on its way.
    fn holdup(&self) -> Option<Verdict> {
        self.obstacles
            .iter()
            .find_map(|it| if let Obstacle::Wanted(verdict) = it { Some(verdict.clone()) } else { None })
    }

    /// Returns why git does not get the goal's values.
    fn obstacle(&self) -> Option<Verdict> {
        self.obstacles
            .iter()
            .find_map(|it| if let Obstacle::Write(verdict) = it { Some(verdict.clone()) } else { None })
    }

    /// Describes another writer's values, unless a person has decided to overwrite them and something else is in the way.
    fn edit(&self) -> Option<Verdict> {
        let view = self.view;
        let is_resumed = view.is_resumed_since(view.record.edit.as_ref()?.resumed.as_ref());
        if is_resumed && self.obstacle().is_some() { None } else { forms::of(view).describe_edit(view) }
    }

    fn verdict(&self, id: &str) -> Verdict {
        let view = self.view;
        if let Some(verdict) = forms::of(view).verdict_on_other_values(view, id) {
            return verdict;
        }
        if view.is_active(id) {
            return self.verdict_on_active(id);
        }
        if id != view.wanted.id {
            // Git has it, and the Stage has moved on before it ran. Delivery activates it once it does (V21).
            let is_in_git = view.record.committed.as_ref().is_some_and(|release| release.id == id);
            let running =
                self.watch.map(|watch| watch.progress.clone()).filter(|it| is_in_git && it.0 == VectorDeployed);
            return running.unwrap_or((Superseded, "the Stage now specifies a different vector".into()));
        }
        if let Some(abort) = view.abort() {
            return (UpdateFailed, abort.to_string());
        }
        let record = &view.record;
        if record.pending.as_ref().is_some_and(|pending| view.is_active(&pending.release.id)) {
            return self.holdup().unwrap_or((
                Deploying,
                "the previous release has failed, and this vector is waiting until that release has been reverted"
                    .into(),
            ));
        }
        let is_committed =
            record.pending.is_none() && record.committed.as_ref().is_some_and(|release| release.id == id);
        let progress = self.watch.filter(|_| is_committed).map(|watch| watch.progress.clone());
        // An applier that cannot render a chart beside its lock file does not say what to do about that.
        let progress = progress.map(|(reason, text)| match jobs::refusal_of_files(view) {
            Some(refusal) if reason != VectorDeployed => (reason, format!("{}; {text}", foreign(&refusal.to_string()))),
            _ => (reason, text),
        });
        // A vector with the other writer's values adopts them as soon as git has been read again.
        let values = goal::values_of(view, record, &view.wanted).and_then(Result::ok);
        let adopts =
            values.zip(record.edit.as_ref()).is_some_and(|(own, edit)| writing::agree(view, &own, &edit.values));
        let verdict = progress.or(self.holdup()).or(self.edit().filter(|_| !adopts)).or(self.obstacle());
        verdict.unwrap_or((Deploying, "the vector is being committed".into()))
    }

    fn verdict_on_active(&self, id: &str) -> Verdict {
        let view = self.view;
        let obstacle = self.edit().or(self.obstacle());
        let Some(committed) = &view.record.committed else {
            return obstacle.unwrap_or((Deploying, "git is being read".into()));
        };
        let recommitting = (Returning, "Konfidence is committing the active vector's versions to git again".to_owned());
        if committed.id == id {
            return match self.watch.map(|watch| watch.progress.clone()) {
                Some(progress) if committed.phase == Phase::Running || progress.0 == ClusterUnreachable => progress,
                Some((DeploymentStalled, why)) => (ReturnFailed, why),
                Some((_, awaited)) => (Returning, awaited),
                None => obstacle.unwrap_or(recommitting),
            };
        }
        match obstacle {
            None if committed.is_adopted && committed.phase.failure() == Some(Aborted::Automatically) => {
                let remedy = if crate::access::is_read_only(&view.target) {
                    "publish a fixed version, so that the tool that updates this stage commits it".into()
                } else {
                    format!("commit a fix, or run `konfidence rollback {}`", forms::of(view).argument(view))
                };
                (
                    Replaced,
                    format!(
                        "{vector} has failed, but Konfidence does not revert it, because someone else committed it; \
                         {remedy}",
                        vector = committed.vector
                    ),
                )
            }
            _ if committed.phase.is_watched() && view.abort().is_some() => (
                Replaced,
                format!(
                    "git still contains the vector {vector}, which never became active: a newer vector superseded \
                     it and was then aborted; promote {vector} again, or roll back with `konfidence rollback`",
                    vector = committed.vector
                ),
            ),
            _ if committed.phase.is_watched() && view.wanted.id != id => {
                (Replaced, "git now contains a newer vector".into())
            }
            Some((WaitingForMerge, why)) => (Returning, format!("the failed version still runs: {why}")),
            // Delivery announces this reason, and goes on when the obstacle is gone.
            Some((_, why)) => (ReturnFailed, format!("the failed version still runs: {why}")),
            None => recommitting,
        }
    }

    /// Says that only an applier's status is judged, and why.
    fn blindness(&self) -> Option<String> {
        self.view.observed.iter().find_map(|object| match &object.sight {
            Sight::Pods => None,
            Sight::Elsewhere => Some(format!(
                "the pods run in another cluster, so Konfidence judges the release only by the status of {object}",
                object = object.name
            )),
            Sight::NotGranted(namespace) => Some(format!(
                "Konfidence has no permission to read the pods in {namespace}, so it judges the release only by \
                 the status of {object}; an admin can grant the permission with `konfidence setup`",
                object = object.name
            )),
        })
    }

    /// Returns the conditions beside `VectorDeployed`, each with its reason and its message if it is present.
    fn remarks(&self, id: &str, (reason, message): &Verdict) -> [(&'static str, Option<(&'static str, String)>); 4] {
        let record = &self.view.record;
        let committed = record.committed.as_ref().filter(|release| release.id == id);
        let link = committed.and_then(|release| release.link.clone());
        let is_proposed = |it: &&Pending| {
            *reason == WaitingForMerge
                || (*reason == Held && it.release.id == id && it.release.phase == Phase::Proposing)
        };
        let proposed = record.pending.as_ref().filter(is_proposed).and_then(|it| it.release.link.clone());
        let outage = self.obstacle().filter(|(cause, _)| *cause == GitFailed && *reason == VectorDeployed);
        let remark = committed.into_iter().flat_map(|release| {
            [
                forms::of(self.view).remark(self.view, release),
                failures::remark(self.view),
                self.blindness(),
                release.note.clone(),
            ]
            .into_iter()
            .flatten()
        });
        let remark = remark.reduce(|all, next| format!("{all}; {next}")).map(|text| (VectorDeployed, text));
        let watch = self.watch.filter(|_| committed.is_some());
        let drift = watch.and_then(|watch| watch.changed_by_hand.clone()).map(|text| ("ChangedInCluster", text));
        let cause = match watch {
            Some(watch) if watch.has_failed => RELEASE_FAILED,
            Some(watch) if watch.is_uncompared => GIT_NOT_READ,
            _ => "OtherCause",
        };
        let named = |(reason, text): Verdict| (reason.as_str(), text);
        [
            (CHANGED_BY_HAND, self.edit().map(named).or(drift)),
            (REMARKS, outage.or(remark).map(named)),
            (
                COMMIT,
                proposed.map(|link| (WaitingForMerge, link)).or(link.map(|link| (VectorDeployed, link))).map(named),
            ),
            (UNREADY, (self.view.is_active(id) && *reason != VectorDeployed).then(|| (cause, message.clone()))),
        ]
    }

    fn report(&self, deployment: &VectorDeployment, verdict: Verdict) -> Option<Step<GitReleases>> {
        let view = self.view;
        let id = deployment.name_any();
        let remarks = self.remarks(&id, &verdict);
        let (reason, message) = verdict;
        let needs_user = matches!(
            reason,
            ChangedInGit | DeploymentStalled | InvalidLandscape | InvalidVector | ReturnFailed | UpdateFailed
        );
        let mut notes = Notes::of(STYLE, deployment, self.now);
        if (needs_user || matches!(reason, GitFailed | ClusterUnreachable | Held))
            && !notes.has_reason(VECTOR_DEPLOYED, reason)
        {
            notes.warn(DeployerEvent::VectorNotDeployed, format!("{reason}: {message}"));
        }
        for type_ in [VECTOR_DEPLOYED, READY] {
            notes.set(type_, (reason != ClusterUnreachable).then_some(reason == VectorDeployed), reason, &message);
        }
        notes.stall(READY, needs_user);
        for (type_, remark) in remarks {
            match remark {
                Some((reason, message)) => _ = notes.set(type_, true, reason, message),
                None => notes.remove(type_),
            }
        }
        let mut status = deployment.status.clone().unwrap_or_default();
        status.conditions = notes.conditions;
        // A parent that other stages observe too has the namespace of their Applications, and not of the pods.
        let own = view.observed.iter().filter(|object| object.shared_with.is_none());
        status.application_namespace = own
            .chain(&view.observed)
            .filter(|object| object.name.cluster.is_empty())
            .find_map(Observed::pod_namespace)
            .map(str::to_owned);
        status.displaced_by = match view.record.committed.as_ref().filter(|_| view.is_active(&id)) {
            Some(other) if other.id != id => Some(other.vector.clone()),
            Some(revert) if revert.phase != Phase::Running => status.displaced_by,
            _ => None,
        };
        (deployment.status.as_ref() != Some(&status)).then(|| {
            Step::write(Action::Report, Write::edit_status(deployment, |it| it.status = Some(status)))
                .with_events(notes.events)
        })
    }
}
