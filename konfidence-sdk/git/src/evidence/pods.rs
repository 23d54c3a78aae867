//! The row of a workload's rollout and pods, which says whose fault a failure is (V20).

use jiff::SignedDuration;
use konfidence_sdk_core::clock::after;

use super::State::{Applied, Failing, Running, Unhealthy, Waiting};
use super::{ReleaseCheck, Row};
use crate::observe::workloads::{Pod, Progress, Workload, WorkloadKind};

/// After this time, a rollout's message says what its pods wait for.
const SLOW: SignedDuration = SignedDuration::from_secs(30);

impl ReleaseCheck<'_> {
    /// Returns whether the release has changed a workload. A new chart may change any.
    pub(super) fn has_changed(&self, workload: &Workload) -> bool {
        self.changed().any(|component| component.image.is_none())
            || workload.images.iter().any(|image| self.is_new_image(image))
    }

    /// Returns whether a workload has a new image of the release, or a pod that the release has made.
    pub(super) fn has_reached(&self, workload: &Workload) -> bool {
        workload.images.iter().any(|image| self.is_new_image(image))
            || workload.pods.iter().any(|pod| self.has_made(workload, pod))
    }

    /// Returns whether the release has made a pod. Admission may have rewritten its image, so a new template counts too.
    fn has_made(&self, workload: &Workload, pod: &Pod) -> bool {
        let is_new_template = !self.release.baseline.templates.contains(&pod.template);
        // A failed Job from an earlier attempt with the same version stays until the next sync.
        let has_new_image =
            workload.name.kind != WorkloadKind::Job && pod.images.iter().any(|image| self.is_new_image(image));
        has_new_image || (is_new_template && self.has_changed(workload))
    }

    /// Returns whether a workload failed before the commit, or its pods from before fail too.
    fn is_shared_failure(&self, workload: &Workload) -> bool {
        let baseline = &self.release.baseline;
        let is_old = |pod: &&Pod| baseline.proven_templates.contains(&pod.template) && !self.has_made(workload, pod);
        let mut old = workload.pods.iter().filter(is_old);
        baseline.unhealthy.contains(&workload.id()) || old.any(|pod| !pod.is_ready || pod.trouble(self.now).is_some())
    }
}

pub(super) fn row(check: &ReleaseCheck<'_>, workload: &Workload) -> Option<Row> {
    let name = &workload.name;
    let is_job = name.kind == WorkloadKind::Job;
    let is_shared = !is_job && check.is_shared_failure(workload);
    let is_ours = check.has_changed(workload);
    if is_job && (!is_ours || check.has_run()) {
        return None;
    }
    let troubled = workload.pods.iter().filter_map(|pod| Some((pod, pod.trouble(check.now)?)));
    let rows = troubled.filter_map(|(pod, trouble)| {
        let says = format!("{name} has the pod {}, which {}", pod.name, trouble.text);
        let is_own = check.has_made(workload, pod);
        if is_own && (trouble.is_pull || !is_shared) {
            let last_seen = trouble.recovery.map_or(check.now, |(crashed, _)| crashed);
            return Some(Row::workload(Failing(last_seen), says));
        }
        if pod.blocks && !is_own {
            let command = format!("`kubectl -n {} delete pod {}`", name.namespace, pod.name);
            let says = format!(
                "{name} will not replace its pod {pod}, which has an earlier \
                 version, until you run {command}; that pod {problem}",
                pod = pod.name,
                problem = trouble.text
            );
            return Some(Row::workload(Unhealthy, says));
        }
        // The pod of a release that has failed is about to be replaced, and is no cause that this one shares.
        let baseline = &check.release.baseline;
        let is_unproven =
            baseline.templates.contains(&pod.template) && !baseline.proven_templates.contains(&pod.template);
        let is_replaced = (is_ours || is_unproven) && !is_shared && workload.progress != Progress::Done;
        let is_leftover = !is_own && (is_job || is_replaced);
        (!is_leftover)
            .then(|| Row::workload(Unhealthy, format!("{says}; {}", other_cause(is_own, check.release.is_adopted))))
    });
    rows.max_by_key(|row| row.state).or_else(|| rollout(check, workload, is_ours && !is_shared))
}

fn other_cause(is_own_pod: bool, is_adopted: bool) -> &'static str {
    if is_own_pod {
        "the previous version fails too, so look for a cause that affects both versions"
    } else if is_adopted {
        "the failing pod runs none of the versions that Konfidence adopted from git; check that numeric image tags \
         are quoted, because YAML reads an unquoted 1.10 as the number 1.1"
    } else {
        "this release has not changed that pod"
    }
}

fn rollout(check: &ReleaseCheck<'_>, workload: &Workload, is_ours: bool) -> Option<Row> {
    // Every pod is slow for a moment.
    let is_slow = check.release.timers.working_since.is_some_and(|since| after(since, SLOW) <= check.now);
    let mut delayed = workload.pods.iter().filter(|_| is_slow);
    let delayed = delayed.find_map(|pod| Some(format!("{} {}", pod.name, pod.delay.as_ref()?)));
    let is_new = check.has_changed(workload) && !check.has_run();
    // A chart may change a template in other places than its images.
    let may_be_analysed = is_new
        && !check.release.goes_back
        && check.changed().any(|component| component.image.is_none())
        && workload.noticed_by.is_some_and(|time| check.now < time);
    let (state, text) = match &workload.progress {
        Progress::Unknown(text) if is_new => return Some(Row::unconfirmable(format!("{} {text}", workload.name))),
        Progress::Unknown(text) => (Running, &**text),
        Progress::Done if may_be_analysed => (Waiting, "has changed, and waits for Flagger to notice that"),
        // The previous pods still serve, so this failure is the new template's even if the workload was failing before.
        Progress::Aborted(text) if is_new => (Failing(check.now), &**text),
        Progress::Untouched(text) if check.has_changed(workload) => (Waiting, &**text),
        Progress::Done | Progress::Untouched(_) => (Running, "is rolled out"),
        // The applier reports on its hooks, and may try one again.
        Progress::Failed(_) if workload.is_hook => return None,
        Progress::Failed(text) if is_ours => (Failing(check.now), &**text),
        Progress::Down(text) if is_ours && check.has_run() => (Failing(check.now), &**text),
        Progress::Down(text) | Progress::Rolling(text) if is_ours => (Applied, &**text),
        Progress::Down(text) | Progress::Failed(text) | Progress::Aborted(text) => (Unhealthy, &**text),
        Progress::Rolling(text) if check.has_run() => (Applied, &**text),
        Progress::Paused(text) | Progress::Rolling(text) | Progress::Analysing(text) => (Waiting, &**text),
    };
    let Some(pod) = delayed.filter(|_| state != Running) else {
        return Some(Row::workload(state, format!("{} {text}", workload.name)));
    };
    let row = Row::workload(state, format!("{} {text}, and its pod {pod}", workload.name));
    Some(Row { slow_pod: Some(format!("in {}, the pod {pod}", workload.name)), ..row })
}
