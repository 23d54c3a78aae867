//! What has to be done to live objects before Flux is given another vector, in any direction (D75, D78).

use super::Rules;
use super::impact::GRANT;
use crate::deploy::flux::Role;
use crate::deploy::inspection::belongs_to;
use crate::deploy::live::{Access, Change, DEPLOYMENTS, ObjectName, SERVICES, is_ours};
use crate::deploy::precautions::Precautions;
use crate::deploy::progress::{Progress, Slot};
use crate::deploy::record::{Release, Way};
use crate::impact::Store;
use crate::object::{Kind, Object, STOPPED};

/// `Err` has a sentence about what is awaited.
pub(super) type Cleared = Result<(), String>;

impl<'a> Rules<'a> {
    /// Returns the precautions with which `release` can be installed now, or what that waits for.
    pub(super) fn clear_way(&mut self, release: &Release, way: Way) -> Result<Precautions, String> {
        let precautions = self.precautions(release, way);
        if !self.has_access() {
            return self.require_same_stores(release).map(|()| precautions);
        }
        self.next.is_tending = true;
        let steps = [self.spare(release, &precautions), self.hand_over(release, way), self.order_stores(release)];
        let cleared = steps.into_iter().collect::<Cleared>();
        if cleared.is_err() {
            self.look_again();
        }
        cleared.map(|()| precautions)
    }

    /// Without the live objects no store can be stopped, so none may take the place of another.
    fn require_same_stores(&self, release: &Release) -> Cleared {
        let Some(present) = self.next.installed_release().filter(|_| self.view.survey.access != Access::NothingRuns)
        else {
            return Ok(());
        };
        let added = release.contents.stores.iter().filter(|store| !present.contents.has(&store.title));
        for store in added {
            let mut dropped = present.contents.stores.iter().filter(|earlier| !release.contents.has(&earlier.title));
            if let Some(earlier) = dropped.find(|earlier| store.succeeds(earlier)) {
                return Err(format!("{} has to stop before {} starts, but {GRANT}", earlier.title, store.title));
            }
        }
        Ok(())
    }

    /// Plans a write that improves on what Flux would do. If the server refuses it, the release goes on without it.
    fn try_change(&mut self, change: Change) -> Cleared {
        let awaited = format!("Konfidence is about to {}", change.id());
        self.change(change, None).map_or(Ok(()), |()| Err(awaited))
    }

    /// Marks what `release` lacks or leaves out, and serving pods still need, so that Flux and Helm do not delete it.
    pub(super) fn spare(&mut self, release: &Release, precautions: &Precautions) -> Cleared {
        let had = self.next.installed_release().filter(|_| !release.contents.is_empty());
        let had = had.into_iter().flat_map(|installed| &installed.contents.stateless);
        let names: Vec<_> = had.chain(&release.contents.stateless).cloned().collect();
        let mut cleared = Ok(());
        for name in names {
            let stays_whole = precautions.left_out.contains(name.title());
            let may_serve =
                ["ConfigMap", "Deployment", "Role", "RoleBinding", "Service", "ServiceAccount"].contains(&name.kind());
            if !stays_whole && (!may_serve || release.contents.has(name.title())) {
                continue;
            }
            let Some(object) = self.live_object(&name).filter(|it| is_ours(it) && !it.is_kept_for_good()) else {
                continue;
            };
            if !stays_whole && object.is(Kind::Deployment) && !self.can_run_beside_successor(object) {
                continue;
            }
            self.next.spared.insert(name.clone());
            if object.is_spared() {
                continue;
            }
            let marked = if stays_whole {
                // Flux would delete what is left out, so a refusal has to hold the release.
                self.change(Change::spare(object), None).and(Err(format!("Konfidence is about to mark {name}")))
            } else {
                self.try_change(Change::spare(object))
            };
            cleared = cleared.and(marked);
        }
        cleared
    }

    /// A worker goes at once, because it would do its work twice.
    fn can_run_beside_successor(&self, deployment: &Object) -> bool {
        let is_alone = deployment.is_store() || deployment.pods.node.has_port || deployment.pods.are_recreated;
        !is_alone && self.live(SERVICES).iter().any(|service| service.selects(deployment))
    }

    /// Makes the writes without which Flux's apply would fail, keep a field, or reset a count.
    fn hand_over(&mut self, release: &Release, way: Way) -> Cleared {
        let mut changes = Vec::new();
        let recreated = &release.contents.recreated;
        let were_recreated =
            self.next.installed_release().into_iter().flat_map(|it| it.contents.recreated.difference(recreated));
        for name in recreated.iter().chain(were_recreated).map(|name| ObjectName::new(DEPLOYMENTS, name)) {
            let deployment = self.live_object(&name).filter(|_| release.contents.has(name.title()));
            let is_other = |deployment: &&Object| deployment.pods.are_recreated != recreated.contains(name.name());
            changes.extend(deployment.filter(is_other).map(Change::switch_strategy));
        }
        for name in release.contents.autoscaled.iter().filter(|_| self.next.installed.is_none()) {
            changes.extend(self.live_object(name).and_then(Change::hold_count));
        }
        for name in self.next.attempt.iter().filter(|_| way != Way::Return).flat_map(|attempt| &attempt.of_helm) {
            changes.extend(self.live_object(name).filter(|it| it.has_fields_of_helm()).map(Change::take_from_helm));
        }
        let results: Vec<_> = changes.into_iter().map(|change| self.try_change(change)).collect();
        results.into_iter().collect()
    }

    /// Stops each store that one of `target` replaces, and only when its pods are gone resumes one that was stopped.
    pub(super) fn order_stores(&mut self, target: &Release) -> Cleared {
        if target.contents.stores.is_empty() {
            return Ok(());
        }
        let workloads = self.live_workloads();
        let mut cleared = Ok(());
        for store in &target.contents.stores {
            let present = workloads.iter().copied().find(|workload| workload.title() == store.title);
            if present.is_some_and(|present| present.annotation(STOPPED).is_none()) {
                continue;
            }
            let mut has_room = self.await_apply(store, &workloads);
            for earlier in self.replaced_by(store, target, &workloads) {
                has_room = has_room.and(self.stop(earlier, &store.title));
            }
            if let Some(stopped) = present.filter(|_| has_room.is_ok()) {
                has_room = self.change(Change::resume(stopped), None).and(Err(format!("{} starts again", store.title)));
            }
            cleared = cleared.and(has_room);
        }
        cleared
    }

    /// Returns the live stores whose place `store` takes.
    fn replaced_by(&self, store: &Store, target: &Release, workloads: &[&'a Object]) -> Vec<&'a Object> {
        let mut others = workloads.to_vec();
        others.retain(|other| other.is_store() && !other.is(Kind::DaemonSet) && !target.contents.has(&other.title()));
        if !others.is_empty() {
            let services: Vec<_> = self.live(SERVICES).iter().collect();
            let recorded = |other: &Object| self.next.installed_release()?.contents.store(&other.title()).cloned();
            others.retain(|other| {
                let earlier = recorded(other).unwrap_or_else(|| Store::of(other, &services, None));
                belongs_to(other, &services, &target.plan, &target.contents) && store.succeeds(&earlier)
            });
        }
        others
    }

    /// Waits while Flux may be about to create a store that `store` would have to replace.
    fn await_apply(&self, store: &Store, workloads: &[&Object]) -> Cleared {
        let Some(installed) = self.next.installed_release().filter(|it| !it.contents.has(&store.title)) else {
            return Ok(());
        };
        let slot =
            self.view.slot(Role::Application).filter(|slot| !slot.is_suspended() && !self.next.is_installation_ready());
        let is_applying = slot.map(Slot::progress).is_some_and(|progress| matches!(progress, Progress::Working(_)));
        let is_missing = |other: &&Store| workloads.iter().all(|workload| workload.title() != other.title);
        match installed.contents.stores.iter().filter(is_missing).find(|other| store.succeeds(other)) {
            Some(coming) if is_applying => Err(format!("Flux may still create {}", coming.title)),
            _ => Ok(()),
        }
    }

    /// Scales a store to zero, and waits until its pods are gone.
    pub(super) fn stop(&mut self, store: &Object, successor: &str) -> Cleared {
        let title = store.title();
        if !store.is_stopped() {
            self.change(
                Change::stop(store),
                Some(format!("{title} is scaled to zero, because {successor} takes its place")),
            )?;
        } else if store.is_observed() && self.pods_of(&title).iter().all(|pod| pod.has_ended()) {
            return Ok(());
        }
        Err(format!("the pods of {title} end before {successor} starts"))
    }
}
