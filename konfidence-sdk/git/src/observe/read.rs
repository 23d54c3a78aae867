//! The reads of the observed objects, and of their workloads in the namespaces that an admin has granted (V19).
//!
//! All are live. A cache would hold every Application and pod of the cluster, and need the permission to watch them.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::store::{Key, Query, StoreError};

use super::canaries::{ROLLOUT_HASH, referenced_by};
use super::kinds::{self, Body};
use super::namespace::{Objects, add_workloads};
use super::workloads::{Workload, WorkloadKind};
use super::{Kind, Name, Observed, Sight, argocd};
use crate::ClusterStore;
use crate::load::Read;

/// Reads the objects of one stage, and each list once.
pub(crate) struct Observer<'a> {
    read: &'a Read<'a>,
    cluster: Option<&'a (dyn ClusterStore + 'static)>,
    is_granted: &'a (dyn Fn(&str) -> bool + Sync),
    /// By namespace.
    lists: BTreeMap<String, Lists>,
}

/// The lists of one namespace that were needed so far, by kind. One that is forbidden is `None`.
#[derive(Default)]
struct Lists(BTreeMap<&'static str, Option<Vec<Body>>>);

impl Lists {
    fn all(&self, kind: &str) -> &[Body] {
        self.0.get(kind).and_then(Option::as_deref).unwrap_or_default()
    }
}

impl Objects for Lists {
    fn may_read(&self, kind: &str) -> bool {
        self.0.get(kind).is_some_and(Option::is_some)
    }

    fn get(&self, kind: &str, name: &str) -> Option<Body> {
        self.all(kind).iter().find(|body| body.name() == name).cloned()
    }

    fn list(&self, kind: &str, name: &str) -> Vec<Body> {
        let is_owned = |body: &&Body| {
            let mut owners = body.metadata.owner_references.iter().flatten();
            kind != "Pod" || owners.any(|owner| owner.name.starts_with(name))
        };
        self.all(kind).iter().filter(is_owned).cloned().collect()
    }

    fn rollout_of(&self, deployment: &str) -> Option<Body> {
        self.all("Rollout").iter().find(|rollout| referenced_by(rollout) == Some(deployment)).cloned()
    }
}

impl<'a> Observer<'a> {
    /// `is_granted` says whether the admin's list has a namespace.
    pub(crate) fn new(
        read: &'a Read<'a>,
        cluster: Option<&'a (dyn ClusterStore + 'static)>,
        is_granted: &'a (dyn Fn(&str) -> bool + Sync),
    ) -> Self {
        Self { read, cluster, is_granted, lists: BTreeMap::new() }
    }

    pub(crate) async fn observe(&mut self, name: Name, shared_with: Option<String>) -> Result<Observed, StoreError> {
        let body = self.get(&name).await?;
        let mut observed = Observed { shared_with, ..Observed::new(name, body) };
        let Some(namespaces) = observed.workload_namespaces() else {
            return Ok(Observed { sight: Sight::Elsewhere, ..observed });
        };
        for namespace in namespaces.into_iter().filter(|_| observed.shared_with.is_none()).collect::<Vec<_>>() {
            if !self.add_workloads(&mut observed, &namespace).await? {
                self.add_workloads_without_pods(&mut observed, &namespace).await?;
                observed.sight = Sight::NotGranted(namespace);
            }
        }
        Ok(observed)
    }

    /// Adds the workloads in one namespace, and returns whether they may be read.
    async fn add_workloads(&mut self, observed: &mut Observed, namespace: &str) -> Result<bool, StoreError> {
        let listed = observed.inventory();
        let has = |kind| listed.iter().any(|workload| workload.namespace == namespace && workload.kind == kind);
        let is_needed = |kind: &WorkloadKind| {
            observed.name.kind == Kind::HelmRelease
                || has(*kind)
                || (*kind == WorkloadKind::Job && has(WorkloadKind::CronJob))
                || (*kind == WorkloadKind::Deployment && has(WorkloadKind::Rollout))
        };
        let mut kinds = vec!["Pod"];
        kinds.extend(WorkloadKind::BUILT_IN.into_iter().filter(is_needed).map(WorkloadKind::as_str));
        for kind in kinds {
            if !self.list(namespace, kind).await? {
                return Ok(false);
            }
        }
        // Most clusters have neither kind, so each is listed only where something points to it.
        let lists = &self.lists[namespace];
        let has_rollout =
            has(WorkloadKind::Rollout) || lists.all("Pod").iter().any(|pod| pod.label(ROLLOUT_HASH).is_some());
        let has_canary =
            lists.all("Deployment").iter().chain(lists.all("DaemonSet")).any(|it| it.owner("Canary").is_some());
        for (kind, is_needed) in [("Rollout", has_rollout), ("Canary", has_canary)] {
            if is_needed {
                self.list(namespace, kind).await?;
            }
        }
        add_workloads(observed, namespace, &self.lists[namespace]);
        Ok(true)
    }

    /// Adds what the permissions of every installation show: a workload that the stage names, and those of an Application that is
    /// not healthy. The health of the whole says nothing about them.
    async fn add_workloads_without_pods(&self, observed: &mut Observed, namespace: &str) -> Result<(), StoreError> {
        let is_needed = match observed.name.kind {
            Kind::Application => observed.body.as_ref().is_some_and(|body| argocd::health_word(body) != "Healthy"),
            Kind::Deployment | Kind::StatefulSet => true,
            Kind::HelmRelease | Kind::Kustomization => false,
        };
        for name in observed.inventory().into_iter().filter(|name| is_needed && name.namespace == namespace) {
            let kind = match name.kind {
                WorkloadKind::Deployment => Kind::Deployment,
                WorkloadKind::StatefulSet => Kind::StatefulSet,
                _ => continue,
            };
            match self
                .get(&Name { cluster: String::new(), kind, namespace: namespace.into(), object: name.name.clone() })
                .await?
            {
                Some(body) => observed.workloads.push(Workload::new(name, &body, &[])),
                None => observed.missing.push(name),
            }
        }
        Ok(())
    }

    async fn get(&self, name: &Name) -> Result<Option<Body>, StoreError> {
        let read = self.read.live().optional();
        macro_rules! by_kind {
            ($($kind:ident),+) => {
                match name.kind {
                    $(Kind::$kind => read.get(&Key::<kinds::$kind>::new(&name.namespace, &name.object)).await?.found().map(|it| it.0.clone())),+
                }
            };
        }
        Ok(by_kind!(Application, HelmRelease, Kustomization, Deployment, StatefulSet))
    }

    /// Reads a list unless it is known, and returns whether it may be read.
    async fn list(&mut self, namespace: &str, kind: &'static str) -> Result<bool, StoreError> {
        let Some(cluster) = self.cluster.filter(|_| (self.is_granted)(namespace)) else { return Ok(false) };
        let entry = match self.lists.entry(namespace.into()).or_default().0.entry(kind) {
            Entry::Occupied(known) => return Ok(known.get().is_some()),
            Entry::Vacant(entry) => entry,
        };
        let read = Reader::cached(cluster).live().optional();
        macro_rules! by_kind {
            ($($kind:ident),+) => {
                match kind {
                    $(stringify!($kind) => read.list(&Query::<kinds::$kind>::within(namespace))
                        .await
                        .map(|listed| listed.items.iter().map(|it| it.0.clone()).collect()),)+
                    _ => Ok(Vec::new()),
                }
            };
        }
        let listed = by_kind!(Pod, Deployment, StatefulSet, DaemonSet, CronJob, Job, Rollout, Canary);
        let listed = match listed {
            Err(StoreError::Forbidden { .. }) => None,
            listed => Some(listed?),
        };
        Ok(entry.insert(listed).is_some())
    }
}
