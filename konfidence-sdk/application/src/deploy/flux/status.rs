//! One wanted object of Flux beside the stored one, and how far Flux is with it (D33).

use konfidence_sdk_core::internal::deployers::readiness::{Readiness, quote};
use konfidence_sdk_core::internal::deployers::spec;
use konfidence_sdk_core::internal::deployers::workload::WorkloadKind;
use konfidence_sdk_core::kernel::Seen;
use konfidence_sdk_core::naming::fnv;
use konfidence_types::condition_type::READY;
use konfidence_types::deployer::{APPLICATION_MANAGER, Workload};
use konfidence_types::gateway::Reported;
use konfidence_types::label::MANAGED_BY;
use serde_json::Value;

use super::{Role, Wanted};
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

    fn hash(&self) -> String {
        fnv(&self.wanted.object.spec.to_string(), 13)
    }

    /// Returns the spec that `stored` is to have. Only a user suspends the application, and only we a Job.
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
        let spec = self.spec_for(object);
        let generation = object.metadata.generation.unwrap_or(0);
        let next_generation = generation + i64::from(spec != object.spec || generation == 0);
        object.spec = spec;
        let written = format!("{}@{next_generation}", self.hash());
        object.metadata.annotations.get_or_insert_default().insert(WRITTEN.into(), written);
        let labels = self.wanted.object.metadata.labels.clone().unwrap_or_default();
        object.metadata.labels.get_or_insert_default().extend(labels);
    }

    /// Returns the stored object if it is ours, and as it is wanted.
    pub(in crate::deploy) fn current(&self) -> Option<&Workload> {
        let stored = self.found().filter(|it| is_ours(it) && it.metadata.deletion_timestamp.is_none())?;
        let (hash, generation) = stored.metadata.annotations.as_ref()?.get(WRITTEN)?.split_once('@')?;
        let is_untouched = stored.metadata.generation <= generation.parse().ok();
        (hash == self.hash() && (is_untouched || self.spec_for(stored) == stored.spec)).then_some(stored)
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

    pub(in crate::deploy) fn is_suspended(&self) -> bool {
        self.found().is_some_and(spec::is_suspended)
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
            return Progress::Working(says("is suspended; resume it with `flux resume`"));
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
