//! How far the vector of a Stage is on its way through the steps and the watch, and which checks run there.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::delivery::ActivationReason::Verifying;
use konfidence_types::delivery::RoutedStep;
use konfidence_types::extension::Extension;
use konfidence_types::policy::{Check, GateRecord, RecordType, Rollout, RolloutStep};
use konfidence_types::{GoDuration, RouteRule, condition, condition_type};
use kube::ResourceExt;
use serde::{Deserialize, Serialize};

use super::Reading;
use super::checks::{Run, timeout};
use super::snapshot::StageView;
use crate::clock::after;
use crate::kernel::controller_reference;
use crate::marks::ledger::{Ledger, ROLLOUT_PROGRESS};
use crate::marks::{Marked, has_application, is_in_place};

/// Stage: its latest rollout, until the vector is active and has passed its watch.
pub(super) const PROGRESS: Extension<Progress> = Extension::new(ROLLOUT_PROGRESS);

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Progress {
    /// The vector id.
    pub(super) id: String,
    /// The uid of the activation; empty before there is one.
    pub(super) activation: String,
    /// The copy that this attempt follows, whatever becomes of the policy.
    pub(super) rollout: Rollout,
    /// From 1. It is 0 during the deployment, and beyond the steps during the switch and the watch.
    pub(super) step: i32,
    /// The start of its timeout. `None` while a window, a freeze or a pause holds it.
    pub(super) entered: Option<Timestamp>,
    pub(super) has_ended: bool,
    pub(super) readings: Vec<Reading>,
    /// When the readings were stored.
    pub(super) read_at: Timestamp,
    /// Since when a check of this step has had no evidence (G66).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) blind_since: Option<Timestamp>,
    /// Whether all checks of this step have passed at some time.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_passed: bool,
    /// Whether the vector is active, and its watch has begun (G53).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_watched: bool,
    /// For the watch, the Services of the previous vector by the names of their rules.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(super) previous: BTreeMap<String, String>,
}

impl Progress {
    pub(super) fn current_step(&self) -> Option<&RolloutStep> {
        self.rollout.steps.get(usize::try_from(self.step).ok()?.checked_sub(1)?).filter(|_| !self.is_watched)
    }

    /// Returns whether the steps are over.
    pub(super) fn is_beyond_steps(&self) -> bool {
        self.step > 0 && self.current_step().is_none()
    }

    /// Returns what the records of this step are bound to.
    pub(super) fn attempt(&self) -> String {
        format!("{}/{}", self.activation, self.step)
    }

    /// Goes on to the next step, or to the watch.
    pub(super) fn enter_next(&mut self, since: Timestamp) {
        (self.step, self.entered) = (self.step + 1, Some(since));
        (self.readings, self.blind_since, self.has_passed) = Default::default();
    }

    fn watches(&self, check: &String) -> bool {
        self.rollout.watch.as_ref().is_some_and(|watch| watch.checks.contains(check))
    }

    /// Returns the checks that run now, and can fail.
    pub(super) fn checks(&self) -> Vec<Check> {
        let runs = |name| self.watches(name) || self.current_step().is_some_and(|step| step.checks.contains(name));
        self.rollout.checks.iter().filter(|check| runs(&check.name)).cloned().collect()
    }

    /// Returns whether a check that runs also has to pass. Those of the watch get no evidence without users or time.
    pub(super) fn needs(&self, check: &String) -> bool {
        self.current_step().is_none_or(|step| {
            step.checks.contains(check) || (step.traffic > 0 && step.duration.is_some_and(|it| it > GoDuration::ZERO))
        })
    }

    /// Returns the duration of the current step or of the watch, and how much longer it may take.
    pub(super) fn times(&self) -> (GoDuration, GoDuration) {
        let watch = self.rollout.watch.as_ref().filter(|_| self.is_watched);
        match self.current_step() {
            Some(step) => (step.duration.unwrap_or_default(), timeout(step.timeout, step.approval, &self.checks())),
            None => (watch.map(|it| it.duration).unwrap_or_default(), timeout(self.rollout.timeout, false, &[])),
        }
    }

    pub(super) fn deadline(&self) -> Option<Timestamp> {
        let (duration, timeout) = self.times();
        let postponement = self.readings.iter().filter_map(|reading| reading.postponed_by).max().unwrap_or(0);
        let start = after(self.entered?, SignedDuration::from_secs(postponement));
        Some(after(after(start, duration.as_signed_duration()), timeout.as_signed_duration()))
    }
}

impl StageView {
    /// Returns the stored progress of the vector that it asks for, unless that is active and has no watch.
    pub(super) fn progress(&self) -> Option<Progress> {
        self.stage
            .value(&PROGRESS)
            .filter(|it| it.id == self.id() && (self.is_changing() || it.rollout.watch.is_some()))
    }

    /// Returns that progress until it has ended.
    pub(super) fn attempt(&self) -> Option<Progress> {
        self.progress().filter(|progress| !progress.has_ended)
    }

    pub(super) fn routed(&self) -> Option<&RoutedStep> {
        self.candidate()?.0.status.as_ref()?.routed.as_ref()
    }

    /// Returns the value of the preview header.
    pub(super) fn preview(&self) -> String {
        self.routed().and_then(|routed| routed.preview.clone()).unwrap_or_else(|| self.id())
    }

    /// Returns the Services of the active vector, by the names of their rules.
    pub(super) fn active_services(&self) -> BTreeMap<String, String> {
        let rules = self.active_vector().into_iter().flat_map(|active| &active.rules);
        rules.map(|rule| (rule.name.clone(), rule.service.clone())).collect()
    }

    /// Returns the checks of the watch, or those of the current step once the Gateway has programmed it.
    pub(super) fn run(&self) -> Option<Run> {
        let (progress, observed) = (self.attempt()?, self.observed_since()?);
        if !self.is_changing() {
            let since = progress.entered.filter(|_| progress.is_watched)?.max(observed);
            return Some(self.run_of(&progress, since, &self.active_vector()?.rules, &progress.previous));
        }
        let ((activation, wait), routed) = (self.candidate()?, self.routed()?);
        let is_programmed = wait.reason == Verifying.as_str()
            && (routed.step, routed.traffic) == (progress.step, progress.current_step()?.traffic);
        if !is_programmed || activation.uid()? != progress.activation || self.abort().is_some() {
            return None;
        }
        let since = observed.max(routed.at.parse().ok()?);
        let mut run = self.run_of(&progress, since, &activation.plan()?.rules, &self.active_services());
        run.preview = run.services.is_some().then(|| self.preview());
        run.own_services.clone_from(&routed.services);
        (run.destinations, run.owner.1) = (routed.destinations.clone(), controller_reference(activation));
        Some(run)
    }

    fn run_of(
        &self,
        progress: &Progress,
        since: Timestamp,
        rules: &[RouteRule],
        previous: &BTreeMap<String, String>,
    ) -> Run {
        let (namespace, (duration, timeout)) = (self.stage.namespace().unwrap_or_default(), progress.times());
        Run {
            attempt: progress.attempt(),
            checks: progress.checks(),
            since,
            duration: duration.as_signed_duration(),
            timeout: timeout.as_signed_duration(),
            vector: self.vector().into(),
            id: progress.id.clone(),
            stage: self.name.name.clone(),
            own_services: BTreeMap::new(),
            services: (!has_application(&self.stage) || !rules.is_empty())
                .then(|| rules.iter().map(|rule| rule.service.clone()).collect()),
            previous: rules.iter().map(|rule| previous.get(&rule.name).cloned().unwrap_or_default()).collect(),
            preview: None,
            host: self.host.clone(),
            destinations: vec!["[0-9]+".into()],
            owner: (namespace, controller_reference(&*self.stage)),
            namespace: crate::release::stages::namespace_of_services(&self.stage),
            release: self.release_times(since),
            slows_down: false,
        }
    }

    /// Delivery creates the activation once the workloads have rolled out.
    fn release_times(&self, since: Timestamp) -> Option<[Timestamp; 2]> {
        let ledger = Ledger::of(&*self.stage);
        ledger.entries.first().filter(|in_git| in_git.vector == self.vector())?;
        let rolled_out = self.activation.as_ref().and_then(|activation| activation.creation_timestamp());
        Some([ledger.committed_at?, rolled_out.map_or(since, |time| time.0)])
    }

    /// Returns whether users reach the vector that the Stage asks for. In place they do as soon as it is deployed.
    pub(super) fn has_users(&self) -> bool {
        (self.routed().is_some_and(|routed| routed.traffic > 0) && !self.is_blue_green())
            || (is_in_place(&self.stage) && self.candidate().is_some())
    }

    /// Returns whether it runs side by side without a route, and so gets no user before it has passed all steps (D56).
    pub(super) fn is_blue_green(&self) -> bool {
        let plan = self.candidate().and_then(|(activation, _)| activation.plan());
        has_application(&self.stage) && !is_in_place(&self.stage) && plan.is_some_and(|plan| plan.rules.is_empty())
    }

    /// Returns the first approval of the current step.
    pub(super) fn continuation(&self, progress: &Progress) -> Option<Arc<GateRecord>> {
        self.records.of(RecordType::Continue, &progress.attempt()).next().cloned()
    }

    pub(super) fn awaits_continue(&self, progress: &Progress) -> bool {
        progress.current_step().is_some_and(|step| step.approval) && self.continuation(progress).is_none()
    }

    /// Returns what a pause of this attempt is bound to. It includes the number of retries, so a retry begins without one.
    pub(super) fn pause_attempt(&self) -> String {
        format!("{}/{}", self.written_attempt(), crate::marks::journal::Journal::of(&self.stage).retries())
    }

    /// Returns the newest pause, unless it has been continued (G55).
    pub(super) fn pause(&self) -> Option<Arc<GateRecord>> {
        let attempt = self.pause_attempt();
        let pauses = self.records.of(RecordType::Pause, &attempt).filter(|_| self.is_changing() && !self.has_failed());
        pauses.filter(|it| self.records.of(RecordType::Continue, &it.name_any()).next().is_none()).last().cloned()
    }

    /// Returns what delivery says that the vector waits for.
    pub(super) fn delivery_says(&self) -> &str {
        let ready = self.stage.status.as_ref().and_then(|status| condition(&status.conditions, condition_type::READY));
        let ready = ready.filter(|it| it.observed_generation == self.stage.metadata.generation);
        self.candidate()
            .map(|(_, wait)| wait)
            .or(ready)
            .map_or("the domain delivery has not reported yet", |it| &it.message)
    }
}
