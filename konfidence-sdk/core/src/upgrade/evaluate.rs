//! Evaluation of one entry against its binding: the tables E0 to E10 and H1 to H4 (U31 to U38).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::kratix::{
    BindingCondition, HEALTH_CHECKS_SUCCEEDED, LATEST, MANUAL_RECONCILIATION, ResourceBinding, UPGRADE_SUCCEEDED,
};
use konfidence_types::upgrade::{GroupStatus, RunReason, UpgradeRun, annotation};
use kube::core::ResourceExt;

use super::after;
use super::fleet::{Binding, acted};
use super::run::{RunExt, Stored};
use super::snapshot::Entry;
use crate::clock::trusted;

/// Timeout for Kratix to take up a retry (E8a).
const RETRY_TIMEOUT: SignedDuration = SignedDuration::from_mins(10);

#[derive(Clone, Copy, Debug)]
pub(super) enum Outcome<'a> {
    /// There is no binding. It counts as skipped once a live read has confirmed that.
    Absent,
    Unreadable,
    Skipped,
    Succeeded,
    Failed(Failed<'a>),
    /// Only a start can move the entry.
    Waiting(Start<'a>),
    InFlight(InFlight),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Failed<'a> {
    pub(super) reason: RunReason,
    pub(super) message: &'a str,
    pub(super) at: Timestamp,
    /// Whether it is a retry that Kratix has not taken up in time (E8a).
    pub(super) is_overdue: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Start<'a> {
    pub(super) binding: &'a ResourceBinding,
    /// The time of the failure that Kratix has to be asked to retry (U33).
    pub(super) retry: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct InFlight {
    /// When a run started it, if one did.
    pub(super) since: Option<Timestamp>,
    pub(super) awaits_health: bool,
    /// When the outcome changes by time alone.
    pub(super) deadline: Option<Timestamp>,
}

/// All that the evaluation of an entry depends on, besides its binding.
pub(super) struct Evaluation<'a> {
    pub(super) run: &'a UpgradeRun,
    pub(super) to: &'a str,
    pub(super) group: &'a GroupStatus,
    pub(super) health_timeout: Option<SignedDuration>,
    pub(super) now: Timestamp,
}

impl Evaluation<'_> {
    /// Applies E1 to E10. E0 is the caller's, because a skipped entry may still need a fence.
    pub(super) fn outcome<'a>(&self, entry: &Entry, binding: Option<&'a Binding>) -> Outcome<'a> {
        let Some(binding) = binding else { return Outcome::Absent };
        let Some(binding) = binding.readable() else { return Outcome::Unreadable };
        let (applied, wanted) = (binding.applied_version(), &*binding.spec.version);
        if applied == self.to {
            return match self.health_timeout {
                None => Outcome::Succeeded,
                Some(timeout) if [self.to, LATEST].contains(&wanted) => self.health(entry, binding, timeout),
                Some(_) => Outcome::Skipped,
            };
        }
        if !["", &entry.last_applied_version, &entry.spec_version].contains(&applied) {
            return Outcome::Skipped;
        }
        if wanted == self.to {
            return self.workflow(binding);
        }
        // A floating binding is an entry only to be verified (U94); a start would pin it.
        if wanted != entry.spec_version || wanted == LATEST || was_started_by(binding, self.run) {
            return Outcome::Skipped;
        }
        // Kratix ignores the version that it failed last (U32).
        let retry = failure(binding).filter(|_| failed_version(binding) == self.to).map(transition_time);
        Outcome::Waiting(Start { binding, retry })
    }

    /// Applies E6a to E9 to a binding that wants the target and has not reached it.
    fn workflow<'a>(&self, binding: &'a ResourceBinding) -> Outcome<'a> {
        let since = acted(binding, self.to);
        let in_flight = |deadline| Outcome::InFlight(InFlight { since, awaits_health: false, deadline });
        let is_about_target = ["", self.to].contains(&failed_version(binding));
        let failure = failure(binding).filter(|_| is_about_target && !is_retry_requested(binding));
        let Some(failure) = failure else { return in_flight(None) };

        let at = transition_time(failure);
        let failed = |message, is_overdue| {
            Outcome::Failed(Failed { reason: RunReason::ResourceUpgradeFailed, message, at, is_overdue })
        };
        let retry = Outcome::Waiting(Start { binding, retry: Some(at) });
        let (by_this_run, of_this_failure) =
            retried(binding).map_or((false, false), |(uid, failed_at)| (uid == self.run.id(), failed_at == at));
        let asked = since.map_or_else(|| self.started(), |asked| self.trusted(asked, self.started()));
        let was_started = binding.annotations().contains_key(annotation::STARTED_BY);
        // E6a: after a start, Kratix can briefly report a failure of the old version under the new one.
        if was_started && since > Some(at) && !of_this_failure && !by_this_run {
            if self.now < after(asked, RETRY_TIMEOUT) {
                return in_flight(Some(after(asked, RETRY_TIMEOUT)));
            }
            // The mark of a more recent retry may have replaced this run's (I9).
            if retried(binding).is_none_or(|(_, failed_at)| failed_at < self.run.created()) {
                return retry;
            }
        }
        if !of_this_failure {
            return if by_this_run || at >= self.run.created() { failed(&failure.message, false) } else { retry };
        }
        // Kratix removes the label before it resets the condition, so the old failure is visible for a while.
        if self.now < after(asked, RETRY_TIMEOUT) {
            in_flight(Some(after(asked, RETRY_TIMEOUT)))
        } else if by_this_run || since >= Some(self.run.created()) {
            // Another run may have overwritten this run's mark, and a second retry would break I9.
            failed("retry was not taken up", true)
        } else {
            retry
        }
    }

    /// Applies H1 to H4.
    fn health<'a>(&self, entry: &Entry, binding: &'a ResourceBinding, timeout: SignedDuration) -> Outcome<'a> {
        let health = health_at(binding, self.to);
        match health {
            Some(health) if health.status == "True" => return Outcome::Succeeded,
            Some(health) if health.status == "False" && health.reason == "Unhealthy" => {
                let (message, at) = (&*health.message, transition_time(health));
                return Outcome::Failed(Failed {
                    reason: RunReason::HealthCheckFailed,
                    message,
                    at,
                    is_overdue: false,
                });
            }
            _ => {}
        }
        let applied = binding.condition(UPGRADE_SUCCEEDED).map_or_else(|| binding.created(), transition_time);
        let latest = health.map_or(applied, |health| transition_time(health).max(applied));
        let at = self.trusted(latest, self.last_progress(entry)).max(self.started());
        if self.now >= after(at, timeout) {
            return Outcome::Failed(Failed {
                reason: RunReason::HealthTimeoutExceeded,
                message: "",
                at,
                is_overdue: false,
            });
        }
        let (since, deadline) = (acted(binding, self.to), Some(after(at, timeout)));
        Outcome::InFlight(InFlight { since, awaits_health: true, deadline })
    }

    fn started(&self) -> Timestamp {
        self.group.started_at.as_ref().map_or(self.now, |time| time.0.min(self.now))
    }

    /// Returns the group's last progress. The entry's own timeout does not count: it would restart its clock.
    fn last_progress(&self, entry: &Entry) -> Timestamp {
        let resource = &entry.resource;
        let recorded = self.run.stored().failures.iter().find(|failure| {
            (&failure.name, &failure.namespace, &failure.group)
                == (&resource.name, &resource.namespace, &self.group.name)
        });
        let times =
            [recorded.and_then(|failure| failure.last_transition_time.as_ref()), self.group.last_progress_at.as_ref()];
        times.into_iter().flatten().map(|time| time.0).fold(self.now, Ord::min)
    }

    /// Returns what a time on a binding counts as: a time far ahead must not postpone a timeout (U108).
    fn trusted(&self, time: Timestamp, otherwise: Timestamp) -> Timestamp {
        trusted(time, self.now).map_or(otherwise, |time| time.min(self.now))
    }
}

/// Returns whether `run` has started or retried the binding (E9a).
pub(super) fn was_started_by(binding: &ResourceBinding, run: &UpgradeRun) -> bool {
    ablate!(ForgetsStarts => return false);
    binding.annotations().get(annotation::STARTED_BY).is_some_and(|uid| uid == run.id())
        || retried(binding).is_some_and(|(uid, _)| uid == run.id())
}

fn is_retry_requested(binding: &ResourceBinding) -> bool {
    binding.labels().get(MANUAL_RECONCILIATION).is_some_and(|value| value == "true")
}

/// Returns whether the label of a retry is gone, while the binding still shows the failure that was retried.
pub(super) fn shows_retried_failure(binding: &ResourceBinding) -> bool {
    let Some((_, failed_at)) = retried(binding) else { return false };
    failure(binding).map(transition_time) == Some(failed_at) && !is_retry_requested(binding)
}

/// Returns the run that asked for the last retry, and the time of the failure that it saw.
fn retried(binding: &ResourceBinding) -> Option<(&str, Timestamp)> {
    ablate!(ForgetsRetries => return None);
    let (uid, failed_at) = binding.annotations().get(annotation::RETRIED_BY)?.split_once('/')?;
    Some((uid, failed_at.parse().ok()?))
}

/// Returns the condition of the last workflow if that failed.
pub(super) fn failure(binding: &ResourceBinding) -> Option<&BindingCondition> {
    binding.condition(UPGRADE_SUCCEEDED).filter(|condition| condition.status == "False")
}

fn failed_version(binding: &ResourceBinding) -> &str {
    binding.status.as_ref().and_then(|status| status.failed_version.as_deref()).unwrap_or_default()
}

/// Returns a condition's time in whole seconds; the epoch if it has none, or one that could not be written back.
pub(super) fn transition_time(condition: &BindingCondition) -> Timestamp {
    let time = condition.last_transition_time.as_ref().map(|time| crate::condition::to_the_second(time.0));
    time.unwrap_or_default().max(Timestamp::UNIX_EPOCH)
}

/// Returns the health condition if it is about `version` (U37).
fn health_at<'a>(binding: &'a ResourceBinding, version: &str) -> Option<&'a BindingCondition> {
    let health = binding.condition(HEALTH_CHECKS_SUCCEEDED)?;
    // The time of the condition moves only with its status, so it decides only where Kratix names no version.
    let checked = binding.status.as_ref()?.health_status.as_ref().and_then(|health| health.promise_version.as_deref());
    let is_at_version = match (checked, binding.condition(UPGRADE_SUCCEEDED)) {
        (Some(checked), _) if !checked.is_empty() => checked == version,
        (_, Some(upgrade)) if upgrade.status == "True" => transition_time(health) >= transition_time(upgrade),
        _ => true,
    };
    is_at_version.then_some(health)
}
