//! The reads of the observed objects, and of their workloads in the namespaces that an admin has granted (V19).
//!
//! All are live. A cache would hold every Application and pod of the cluster, and need the permission to watch them.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use konfidence_sdk_core::kernel::Reader;
use konfidence_sdk_core::store::{Key, Query, StoreError};

use super::kinds::{self, Body};
use super::workloads::{Workload, WorkloadKind, WorkloadName};
use super::{Kind, Name, Observed, Sight, argocd, flux};
use crate::ClusterStore;
use crate::load::Read;

/// Reads the objects of one stage, and each list once.
pub(crate) struct Observer<'a> {
    read: &'a Read<'a>,
    cluster: Option<&'a (dyn ClusterStore + 'static)>,
    is_granted: &'a (dyn Fn(&str) -> bool + Sync),
    /// By namespace and kind, where `None` stands for pods. A list that is forbidden is `None`.
    lists: BTreeMap<(String, Option<WorkloadKind>), Option<Vec<Body>>>,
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
        let mut listed = observed.inventory();
        listed.retain(|workload| workload.namespace == namespace);
        let helm_release = observed.body.clone().filter(|_| observed.name.kind == Kind::HelmRelease);
        let mut kinds = Vec::from(WorkloadKind::ALL);
        kinds.retain(|kind| helm_release.is_some() || listed.iter().any(|workload| workload.kind == *kind));
        let jobs = kinds.contains(&WorkloadKind::CronJob).then_some(WorkloadKind::Job);
        for kind in [None].into_iter().chain(kinds.iter().copied().chain(jobs).map(Some)) {
            if !self.list(namespace, kind).await? {
                return Ok(false);
            }
        }
        let all = |kind| self.lists.get(&(namespace.to_owned(), kind)).and_then(Option::as_deref).unwrap_or_default();
        for kind in kinds {
            for body in all(Some(kind)) {
                let name = WorkloadName { kind, namespace: namespace.into(), name: body.name().into() };
                let is_listed = listed.contains(&name);
                listed.retain(|other| *other != name);
                if is_listed || helm_release.as_ref().is_some_and(|release| flux::installs(release, body)) {
                    observed
                        .workloads
                        .push(Workload::new(name, body, all(None)).with_jobs(all(Some(WorkloadKind::Job))));
                }
            }
        }
        observed.missing.extend(listed);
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
    async fn list(&mut self, namespace: &str, kind: Option<WorkloadKind>) -> Result<bool, StoreError> {
        let Some(cluster) = self.cluster.filter(|_| (self.is_granted)(namespace)) else { return Ok(false) };
        let entry = match self.lists.entry((namespace.to_owned(), kind)) {
            Entry::Occupied(known) => return Ok(known.get().is_some()),
            Entry::Vacant(entry) => entry,
        };
        let read = Reader::cached(cluster).live().optional();
        macro_rules! bodies {
            ($kind:ident) => {
                read.list(&Query::<kinds::$kind>::within(namespace))
                    .await
                    .map(|listed| listed.items.iter().map(|it| it.0.clone()).collect())
            };
        }
        let listed = match kind {
            None => bodies!(Pod),
            Some(WorkloadKind::Deployment) => bodies!(Deployment),
            Some(WorkloadKind::StatefulSet) => bodies!(StatefulSet),
            Some(WorkloadKind::DaemonSet) => bodies!(DaemonSet),
            Some(WorkloadKind::CronJob) => bodies!(CronJob),
            Some(WorkloadKind::Job) => bodies!(Job),
        };
        let listed = match listed {
            Err(StoreError::Forbidden { .. }) => None,
            listed => Some(listed?),
        };
        Ok(entry.insert(listed).is_some())
    }
}
