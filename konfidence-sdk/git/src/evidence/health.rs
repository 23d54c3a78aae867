//! What the pods show of one set of versions, whichever release the stage is in (V46, V49).

use std::collections::BTreeSet;

use super::ReleaseCheck;
use crate::observe::workloads::{Progress, Workload, WorkloadKind};
use crate::observe::{Observed, Sight, in_cluster};

pub(super) fn workloads(observed: &[Observed]) -> impl Iterator<Item = &Workload> {
    observed.iter().filter(|object| object.shared_with.is_none()).flat_map(|object| &object.workloads)
}

/// Returns the workloads that keep pods running. A Job or a CronJob runs only now and then.
pub(super) fn services(observed: &[Observed]) -> impl Iterator<Item = &Workload> {
    workloads(observed).filter(|workload| {
        !workload.is_hook && ![WorkloadKind::Job, WorkloadKind::CronJob].contains(&workload.name.kind)
    })
}

impl ReleaseCheck<'_> {
    /// Returns whether a pod with these `images` has a changed version, and no other version of any component.
    fn runs_these_versions(&self, images: &[String]) -> bool {
        let is_other_version = |image: &String| {
            let mut owners = self.owners(image).peekable();
            owners.peek().is_some() && owners.all(|component| !component.has_version_of(image))
        };
        images.iter().any(|image| self.is_new_image(image)) && !images.iter().any(is_other_version)
    }

    /// Returns how the pods of the changed versions fail, if they do. The pods of other versions say nothing about them.
    pub(crate) fn failing_pods(&self, observed: &[Observed]) -> Option<String> {
        self.failing_service(observed).or_else(|| self.failed_job(observed))
    }

    /// Returns how the last Job of a CronJob has failed, if that had one of the changed versions.
    pub(crate) fn failed_job(&self, observed: &[Observed]) -> Option<String> {
        workloads(observed).find_map(|schedule| {
            let job = schedule.last_job.as_ref().filter(|job| self.runs_these_versions(&job.images))?;
            let Progress::Failed(text) = &job.progress else { return None };
            Some(format!("the last Job of {} {text}", schedule.id()))
        })
    }

    fn failing_service(&self, observed: &[Observed]) -> Option<String> {
        services(observed).find_map(|workload| {
            let subject = format!("{}{}", workload.name, in_cluster(&workload.cluster));
            let mut own_pods = workload.pods.iter().filter(|pod| self.runs_these_versions(&pod.images));
            if let Some((pod, trouble)) = own_pods.find_map(|pod| Some((pod, pod.trouble(self.now)?))) {
                return Some(format!("{subject} has the pod {}, which {}", pod.name, trouble.text));
            }
            let serves = || workload.pods.iter().any(|pod| pod.is_ready && self.runs_these_versions(&pod.images));
            let text = match &workload.progress {
                Progress::Down(text) | Progress::Failed(text) => text,
                // An analysis of other configuration says nothing against the versions that serve.
                Progress::Aborted(text) if !serves() => text,
                _ => return None,
            };
            self.runs_these_versions(&workload.images).then(|| format!("{subject} {text}"))
        })
    }

    /// Returns whether one of the `new` components has no pod, or no workload has one.
    pub(crate) fn is_scaled_to_zero(&self, new: &BTreeSet<String>, observed: &[Observed]) -> bool {
        let idle = self.without_pods(self.release.changed.iter(), observed);
        !idle.is_disjoint(new) || (!idle.is_empty() && services(observed).all(|workload| workload.pods.is_empty()))
    }

    /// Returns those of `names` that have workloads with their version, but neither a ready pod nor a completed Job.
    pub(crate) fn without_pods<'n>(
        &self,
        names: impl Iterator<Item = &'n String>,
        observed: &[Observed],
    ) -> BTreeSet<String> {
        if observed.iter().any(|object| object.sight != Sight::Pods) {
            return BTreeSet::new();
        }
        let lacks_pods = |name: &&String| {
            let Some(component) = self.components.iter().find(|component| component.name == **name) else {
                return false;
            };
            // A chart may have made any of the workloads.
            let is_in = |images: &[String]| {
                let is_own = |image: &String| self.owners(image).any(|owner| owner.name == component.name);
                component.image.is_none() || images.iter().any(|image| is_own(image) && component.has_version_of(image))
            };
            // A hook, such as a migration, does not run what serves.
            let jobs = workloads(observed).map(|workload| workload.last_job.as_deref().unwrap_or(workload));
            if jobs.filter(|job| job.is_complete && !job.is_hook).any(|job| is_in(&job.images)) {
                return false;
            }
            let workloads: Vec<_> = services(observed).filter(|workload| is_in(&workload.images)).collect();
            let mut pods = workloads.iter().flat_map(|workload| &workload.pods);
            !workloads.is_empty() && !pods.any(|pod| pod.is_ready && is_in(&pod.images))
        };
        names.filter(lacks_pods).cloned().collect()
    }
}
