//! What the watch of an active release asks about the pods and the Jobs (V97, V100).

use std::collections::BTreeMap;

use super::health::{services, workloads};
use super::{ReleaseCheck, images};
use crate::observe::workloads::{Pod, Workload, WorkloadKind};
use crate::observe::{Kind, Observed};

impl ReleaseCheck<'_> {
    /// Returns whether `image` belongs to a component that the release has not changed.
    fn is_of_other_component(&self, image: &str) -> bool {
        let mut owners = self.owners(image).peekable();
        owners.peek().is_some() && owners.all(|component| !component.is_changed)
    }

    /// Returns whether at least half of the pods of a changed workload keep crashing. Another component's container does not count.
    pub(crate) fn keeps_crashing(&self, observed: &[Observed]) -> bool {
        let crashes =
            |pod: &&Pod| pod.troubles(self.now).any(|it| it.is_loop && !self.is_of_other_component(&it.image));
        services(observed).filter(|workload| self.has_changed(workload)).any(|workload| {
            let crashing = workload.pods.iter().filter(crashes).count();
            crashing > 0 && 2 * crashing >= workload.pods.len()
        })
    }

    /// Returns whether containers fail, and all of them belong to components that the release has not changed.
    pub(crate) fn fails_only_elsewhere(&self, observed: &[Observed]) -> bool {
        let pods = services(observed).flat_map(|workload| &workload.pods);
        let mut troubles = pods.flat_map(|pod| pod.troubles(self.now)).peekable();
        troubles.peek().is_some() && troubles.all(|trouble| self.is_of_other_component(&trouble.image))
    }

    /// Returns a workload that the release has not changed, and whose pods have begun to crash since.
    pub(crate) fn crashing_bystander<'o>(&self, observed: &'o [Observed]) -> Option<&'o Workload> {
        let crashes = |pod: &Pod| pod.troubles(self.now).any(|trouble| trouble.is_loop);
        services(observed).find(|workload| {
            !self.has_changed(workload)
                && !self.release.baseline.unhealthy.contains(&workload.id())
                && workload.pods.iter().any(crashes)
        })
    }

    /// Adds the hooks and Jobs that have run, each with whether it has a new image. One whose image was never seen may have one.
    pub(crate) fn note_jobs(&self, jobs: &mut BTreeMap<String, bool>, observed: &[Observed]) {
        let has_chart = self.changed().any(|component| component.image.is_none());
        let mut note = |name: String, is_new: bool| *jobs.entry(name).or_default() |= is_new || has_chart;
        for workload in workloads(observed) {
            let job = workload.last_job.as_deref().unwrap_or(workload);
            if job.name.kind == WorkloadKind::Job || job.is_hook {
                note(workload.name.to_string(), job.images.iter().any(|image| self.is_new_image(image)));
            }
        }
        for object in observed.iter().filter(|object| object.name.kind == Kind::Application) {
            let uses = object.body.iter().flat_map(|application| images::reported(object, application));
            uses.filter(|it| it.is_hook).for_each(|hook| note(hook.subject, self.is_new_image(hook.image)));
        }
        let own = observed.iter().filter(|object| object.shared_with.is_none() && object.neighbours.is_none());
        for deleted in own.flat_map(|object| &object.missing).filter(|name| name.kind == WorkloadKind::Job) {
            jobs.entry(deleted.to_string()).or_insert(true);
        }
    }
}
