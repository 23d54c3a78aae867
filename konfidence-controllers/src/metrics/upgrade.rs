//! The metrics of the upgrade domain: gauges from its cache of runs, counters and a histogram from its steps.

use konfidence_kube::store::Change;
use konfidence_sdk::kernel::{Failure, Observer, Report};
use konfidence_sdk::store::Key;
use konfidence_sdk::types::upgrade::{RunReason, RunState, UpgradeCondition, UpgradePlan, UpgradeRun, WaitReason};
use konfidence_sdk_core::upgrade::{UpgradeAction, Upgrades};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::{Registry, Unit};

use super::{Buckets, By, Labels, WAIT, metric, sides};

/// Label of a run that has no state yet, or an unknown one.
const NO_STATE: &str = "None";
const OUTCOMES: [&str; 4] = ["succeeded", "failed", "skipped", "pending"];

#[derive(Clone)]
pub(super) struct UpgradeMetrics {
    runs: By<Gauge>,
    waiting: By<Gauge>,
    resources: By<Gauge>,
    patches: Family<Labels<2>, Counter>,
    triggers: Counter,
    durations: Family<Labels<1>, Histogram, Buckets>,
}

impl UpgradeMetrics {
    pub(super) fn register(registry: &mut Registry) -> Self {
        let registry = registry.sub_registry_with_prefix("upgrade");
        let all = Self {
            runs: By::new(registry, "runs", "state", "Runs that exist, by state"),
            waiting: By::new(registry, "runs_waiting", "reason", "Runs that wait, by reason"),
            resources: By::new(registry, "resources", "outcome", "Resources of the runs in progress, by outcome"),
            patches: metric(registry, "binding_patches", "Starts, retries and fences, by result"),
            triggers: metric(registry, "triggers", "Runs that this process created on schedule"),
            durations: Family::new_with_constructor(Buckets(&WAIT)),
        };
        let help = "From the creation of a run to its end, by reason";
        registry.register_with_unit("run_duration", help, Unit::Seconds, all.durations.clone());
        all
    }

    /// Creates every series, once the domain runs.
    pub(super) fn started(self) -> Self {
        for reason in RunReason::ALL {
            self.durations.get_or_create_owned(&[("reason", reason.as_str())]);
        }
        for action in ["start", "retry", "fence"] {
            for result in ["done", "conflict", "refused", "uncertain"] {
                self.patches.get_or_create_owned(&[("action", action), ("result", result)]);
            }
        }
        let runs = self.runs.with(RunState::ALL).with(&[NO_STATE]);
        Self { runs, waiting: self.waiting.with(WaitReason::ALL), resources: self.resources.with(&OUTCOMES), ..self }
    }

    pub(super) fn count_runs(&self, change: &Change<UpgradeRun>) {
        sides(change).for_each(|(run, sign)| self.add(run, sign));
    }

    /// Adds a run to the gauges, or with a negative `sign` removes it. Labels are parsed, since users can write a status.
    fn add(&self, run: &UpgradeRun, sign: i64) {
        self.runs.of(run.state().map_or(NO_STATE, RunState::as_str)).inc_by(sign);
        if let Some(Ok(reason)) = run.condition(UpgradeCondition::Waiting).map(|it| it.reason.parse::<WaitReason>()) {
            self.waiting.of(reason).inc_by(sign);
        }
        // The successor of a superseded run counts the same resources.
        if run.state() != Some(RunState::InProgress) || run.superseded_by().is_some() {
            return;
        }
        for group in run.status.iter().flat_map(|status| &status.rollout_groups) {
            let counts = [group.succeeded, group.failed, group.skipped, group.total.saturating_sub(group.accounted())];
            for (outcome, count) in OUTCOMES.into_iter().zip(counts) {
                self.resources.of(outcome).inc_by(sign * count.max(0));
            }
        }
    }

    fn count_patch(&self, action: &'static str, failure: Option<&Failure>) {
        let result = match failure {
            None => "done",
            Some(Failure::Conflict(_)) => "conflict",
            Some(Failure::Refused { .. }) => "refused",
            Some(Failure::Uncertain { .. }) => "uncertain",
            // It was not sent.
            Some(_) => return,
        };
        self.patches.get_or_create(&[("action", action), ("result", result)]).inc();
    }
}

/// Returns why a run ended, and the seconds since its creation.
fn ending(run: &UpgradeRun) -> Option<(RunReason, f64)> {
    let reason = run.condition(UpgradeCondition::RunSucceeded).filter(|_| run.is_terminal())?.reason.parse().ok()?;
    let (created, finished) = (run.metadata.creation_timestamp.as_ref()?, run.status.as_ref()?.finished_at.as_ref()?);
    Some((reason, finished.0.duration_since(created.0).as_secs_f64().max(0.0)))
}

impl Observer<Upgrades> for UpgradeMetrics {
    fn step(&self, _: &Key<UpgradePlan>, report: &Report<Upgrades>) {
        match (&report.step.action, &report.result) {
            (UpgradeAction::Start(..), _) => self.count_patch("start", report.failure()),
            (UpgradeAction::Retry(..), _) => self.count_patch("retry", report.failure()),
            (UpgradeAction::Fence(..), _) => self.count_patch("fence", report.failure()),
            (UpgradeAction::CreateRun(_), Ok(_)) => _ = self.triggers.inc(),
            (UpgradeAction::Record(_) | UpgradeAction::Report(_), Ok(written)) => {
                if let Some((reason, seconds)) = written.object::<UpgradeRun>().and_then(|run| ending(&run)) {
                    self.durations.get_or_create(&[("reason", reason.as_str())]).observe(seconds);
                }
            }
            _ => {}
        }
    }
}
