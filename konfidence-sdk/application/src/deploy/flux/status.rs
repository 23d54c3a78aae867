//! One wanted object of Flux beside the stored one, and how far Flux is with it (D33).

use std::sync::LazyLock;

use konfidence_sdk_core::deployers::readiness::{Readiness, quote};
use konfidence_sdk_core::deployers::spec;
use konfidence_sdk_core::deployers::workload::WorkloadKind;
use konfidence_sdk_core::kernel::Seen;
use konfidence_types::condition_type::READY;
use konfidence_types::deployer::{APPLICATION_MANAGER, Workload};
use konfidence_types::gateway::Reported;
use konfidence_types::label::MANAGED_BY;
use regex::Regex;
use serde_json::Value;

use super::{Hold, Role, Wanted};
use crate::deploy::progress::Progress;

/// `HASH@GENERATION` of our last write. A server may add or drop fields, so the spec alone cannot show that it is ours.
const WRITTEN: &str = "konfidence.cloud/written";
/// The reasons of a `Kustomization` after which another attempt would fail too.
const FINAL_REASONS: [&str; 2] = ["HealthCheckFailed", "BuildFailed"];

pub(in crate::deploy) struct Slot {
    pub(in crate::deploy) wanted: Wanted,
    pub(in crate::deploy) stored: Seen<Workload>,
}

pub(in crate::deploy) fn is_ours(object: &Workload) -> bool {
    object.metadata.labels.as_ref().and_then(|it| it.get(MANAGED_BY)).is_some_and(|it| it == APPLICATION_MANAGER)
}

pub(in crate::deploy) fn name_of(object: &Workload) -> &str {
    object.metadata.name.as_deref().unwrap_or_default()
}

/// Returns the hash and the generation in [`WRITTEN`].
fn last_write(object: &Workload) -> Option<(&str, &str)> {
    object.metadata.annotations.as_ref()?.get(WRITTEN)?.split_once('@')
}

impl Slot {
    pub(in crate::deploy) fn name(&self) -> &str {
        name_of(&self.wanted.object)
    }

    pub(in crate::deploy) fn title(&self) -> String {
        format!("{} {}", self.wanted.kind, self.name())
    }

    pub(in crate::deploy) fn found(&self) -> Option<&Workload> {
        if let Seen::Found(object) = &self.stored { Some(object) } else { None }
    }

    /// Returns the spec that `stored` is to have. A suspension of the application stays, and that of a Job ends.
    fn spec_for(&self, stored: &Workload) -> Value {
        let spec = spec::repaired(self.wanted.kind, &self.wanted.object.spec, stored);
        if matches!(self.wanted.role, Role::Preparation | Role::Aftermath) {
            spec::without_suspension(spec)
        } else {
            spec
        }
    }

    /// Makes `object`, which is the stored one or a new one, as it is wanted.
    pub(in crate::deploy) fn apply_to(&self, object: &mut Workload) {
        let before = object.spec.clone();
        // A hold outlasts the write that only answers a field which the server has added.
        if last_write(object).is_none_or(|(hash, _)| hash != self.wanted.hash) {
            Hold::lift(object);
        }
        let spec = self.spec_for(object);
        let generation = object.metadata.generation.unwrap_or(0);
        let next_generation = generation + i64::from(spec != before || generation == 0);
        object.spec = spec;
        let written = format!("{}@{next_generation}", self.wanted.hash);
        object.metadata.annotations.get_or_insert_default().insert(WRITTEN.into(), written);
        let labels = self.wanted.object.metadata.labels.clone().unwrap_or_default();
        object.metadata.labels.get_or_insert_default().extend(labels);
    }

    /// Returns the stored object if it is ours, and as it is wanted.
    pub(in crate::deploy) fn current(&self) -> Option<&Workload> {
        let stored = self.found().filter(|it| is_ours(it) && it.metadata.deletion_timestamp.is_none())?;
        let (hash, generation) = last_write(stored)?;
        let is_untouched = stored.metadata.generation <= generation.parse().ok();
        (hash == self.wanted.hash && (is_untouched || self.spec_for(stored) == stored.spec)).then_some(stored)
    }

    /// Returns the uid and the generation of an object that is as it is wanted.
    pub(in crate::deploy) fn stamp(&self) -> Option<String> {
        let metadata = &self.current()?.metadata;
        Some(format!("{}/{}", metadata.uid.as_deref()?, metadata.generation?))
    }

    /// Returns whether a failure is one of applying these very objects. Flux may still show the failure of an earlier spec,
    /// and a `HelmRelease` also fails while it waits for its values.
    pub(in crate::deploy) fn has_tried(&self) -> bool {
        let Some(Workload { metadata, status: Some(status), .. }) = self.current() else { return false };
        if self.wanted.kind == WorkloadKind::Kustomization {
            let is_at_digest =
                status.last_attempted_revision.as_ref().is_some_and(|it| it.ends_with(&self.wanted.digest.to_string()));
            let is_current = |it: &Reported| it.type_ == READY && it.observed_generation == metadata.generation;
            return is_at_digest && status.conditions.iter().any(is_current);
        }
        status.last_attempted_generation == metadata.generation && status.failures > Some(0)
    }

    pub(in crate::deploy) fn is_at_work(&self) -> bool {
        matches!(self.progress(), Progress::Working(_))
    }

    /// Returns whether no condition shows that Flux has seen the object as it is wanted.
    pub(in crate::deploy) fn is_unnoticed(&self) -> bool {
        self.current().filter(|stored| !spec::is_suspended(stored)).is_some_and(|stored| {
            let mut conditions = stored.status.iter().flat_map(|status| &status.conditions);
            self.is_at_work() && conditions.all(|it| it.observed_generation < stored.metadata.generation)
        })
    }

    /// Returns whether a user has suspended it.
    pub(in crate::deploy) fn is_suspended(&self) -> bool {
        self.found().is_some_and(|stored| spec::is_suspended(stored) && Hold::of(stored).is_none())
    }

    /// Returns whether Flux still has the artifact of a source, which it keeps while the registry is down.
    pub(in crate::deploy) fn has_artifact(&self) -> bool {
        let revision = self.current().and_then(|source| source.status.as_ref()?.artifact["revision"].as_str());
        revision.is_some_and(|revision| revision.ends_with(&self.wanted.digest.to_string()))
    }

    /// Returns Flux's digest of the values that it has last tried, with those from Secrets.
    pub(in crate::deploy) fn values_digest(&self) -> &str {
        self.found().and_then(|it| it.status.as_ref()?.last_attempted_config_digest.as_deref()).unwrap_or_default()
    }

    /// Returns the name of the Job on which Helm has failed, if that is a hook. Flux has no field for it.
    pub(in crate::deploy) fn failed_hook(&self) -> Option<&str> {
        self.failure()?;
        let conditions = &self.found()?.status.as_ref()?.conditions;
        conditions.iter().filter(|condition| condition.status == "False").find_map(|it| hook_in(&it.message))
    }

    /// Returns why Flux's last attempt has failed, if that was one at the object as it is wanted.
    pub(in crate::deploy) fn failure(&self) -> Option<String> {
        let Workload { metadata, status: Some(status), .. } = self.current()? else { return None };
        let ready = status.conditions.iter().find(|condition| condition.type_ == READY)?;
        match self.progress() {
            Progress::Failed(why) => Some(why),
            Progress::Retrying(why) if ready.observed_generation == metadata.generation && self.has_tried() => {
                Some(why)
            }
            _ => None,
        }
    }

    pub(in crate::deploy) fn progress(&self) -> Progress {
        let says = |text: &str| format!("{} {text}", self.title());
        let Some(stored) = self.current() else { return Progress::Working(says("is being written")) };
        if spec::is_suspended(stored) {
            return match Hold::of(stored) {
                // That hold is only put on an object that is ready.
                Some(Hold::Changes) => Progress::Ready,
                Some(Hold::Left) => Progress::Working(says(
                    "was suspended when Konfidence or the project was removed; the next release resumes it, and so does `flux resume`",
                )),
                None => Progress::Working(says("is suspended; resume it with `flux resume`")),
            };
        }
        let kind = self.wanted.kind;
        let status = stored.status.clone().unwrap_or_default();
        let condition = |type_: &str| status.conditions.iter().find(|it| it.type_ == type_);
        // Flux may stamp the result of an earlier spec with the new generation, so its other fields have to agree.
        let is_observed = status.observed_generation == stored.metadata.generation;
        let revision = match kind {
            WorkloadKind::OciRepository => status.artifact["revision"].as_str(),
            WorkloadKind::HelmRelease => status.last_attempted_revision_digest.as_deref(),
            _ => status.last_attempted_revision.as_deref(),
        };
        let is_at_digest = revision.is_some_and(|it| it.rsplit('@').next() == Some(&self.wanted.digest.to_string()));
        let has_failed_for_good = condition(READY).is_some_and(|ready| {
            ready.observed_generation == stored.metadata.generation && FINAL_REASONS.contains(&&*ready.reason)
        });
        match Readiness::of(kind, stored, false) {
            Readiness::Ready if is_observed && is_at_digest => Progress::Ready,
            Readiness::Ready => Progress::Working(says("has not reported on this vector yet")),
            Readiness::Stalled(why) if is_observed => {
                // After Helm's rollback, only this condition has the cause.
                let cause = condition("Released").filter(|it| it.status == "False");
                Progress::Failed(says(&cause.map_or(why, |cause| format!("has failed: {}", quote(cause)))))
            }
            Readiness::Failing(why) if is_at_digest && has_failed_for_good => Progress::Failed(says(&why)),
            Readiness::Failing(why) if condition(READY).is_some_and(|ready| ready.reason == "ValuesError") => {
                Progress::Retrying(says(&format!(
                    "{why}; create that Secret, or for `fromCi` run `konfidence secrets`"
                )))
            }
            Readiness::Failing(why) | Readiness::Stalled(why) => Progress::Retrying(says(&why)),
            Readiness::Pending(why) | Readiness::Unreported(why) => Progress::Working(says(&why)),
        }
    }
}

/// Returns the name of the failed Job in what Helm says about its hooks.
fn hook_in(text: &str) -> Option<&str> {
    static FAILED_JOB: LazyLock<Option<Regex>> = LazyLock::new(|| {
        let job = r"Job/[^/ ]+/(\S+) [^,]*status: '?Failed|job (\S+) failed";
        Regex::new(&format!("(?s)(?:hooks failed|failed p(?:re|ost)-install):.*?(?:{job})")).ok()
    });
    let found = FAILED_JOB.as_ref()?.captures(text)?;
    Some(found.get(1).or(found.get(2))?.as_str())
}

#[cfg(test)]
mod tests {
    #[test]
    fn d286_only_a_job_that_has_failed_as_a_hook_counts() {
        for (text, hook) in [
            (
                "pre-upgrade hooks failed: failed early due to stalled resources: [Job/shop/seed status: 'Failed']",
                Some("seed"),
            ),
            (
                "pre-upgrade hooks failed: resource Job/shop/seed not ready. status: Failed, message: Job Failed",
                Some("seed"),
            ),
            ("failed post-install: 1 error occurred:\n\t* job seed failed: BackoffLimitExceeded", Some("seed")),
            ("post-upgrade hooks failed: timeout waiting for: [Job/shop/seed status: 'InProgress']", None),
            ("failed early due to stalled resources: [Job/shop/seed status: 'Failed']", None),
        ] {
            assert_eq!(super::hook_in(text), hook, "{text}");
        }
    }
}
