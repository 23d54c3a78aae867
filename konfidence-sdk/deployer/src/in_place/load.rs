//! All that one decision reads.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::internal::marks::{Abort, Marked};
use konfidence_sdk_core::internal::retried::JobAttempt;
use konfidence_sdk_core::internal::stages::application_target;
use konfidence_sdk_core::internal::{split_vector_id, vector_id};
use konfidence_sdk_core::kernel::{Reader, controller_of};
use konfidence_sdk_core::store::{Key, Namespace, Query, StoreError};
use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::{DeliveredStage, Service, VectorActivation, VectorDeployment};
use konfidence_types::deployer::{Deployment, Workload};
use konfidence_types::label;
use kube::core::ResourceExt;

use super::InPlaceStore;
use super::domain::Memory;
use super::flux::{Objects, Role};
use super::progress::{Slot, is_ours};
use super::read::Found;
use super::record::Record;
use crate::{Settings, WorkloadKind};

pub(super) type Read<'a> = Reader<'a, dyn InPlaceStore>;

/// All that one decision reads from the store.
pub struct Snapshot(pub(super) Subject);

pub(super) enum Subject {
    Nothing,
    /// The Stage is gone, and this is its record.
    Left(Box<Stored>),
    Stage(Box<View>),
}

/// The record of a landscape, and its objects of Flux.
pub(super) struct Stored {
    pub(super) key: Key<ConfigMap>,
    pub(super) map: Option<Arc<ConfigMap>>,
    /// An empty one if there is none.
    pub(super) record: Record,
    /// All that have our label, wanted or not.
    pub(super) objects: Vec<(WorkloadKind, Workload)>,
}

pub(super) struct View {
    pub(super) stage: Arc<DeliveredStage>,
    pub(super) project: String,
    /// Why nothing may be written for this Stage, apart from the reports.
    pub(super) hindrance: Option<String>,
    pub(super) stored: Stored,
    /// The objects that the stored record asks for.
    pub(super) slots: Vec<Slot>,
    pub(super) deployments: Vec<Arc<VectorDeployment>>,
    pub(super) activations: Vec<Arc<VectorActivation>>,
    /// Only while there is a copy: the Deployments and the addresses of the Services that have the label of one, by name.
    pub(super) pods: BTreeMap<String, Arc<Deployment>>,
    pub(super) addresses: BTreeMap<String, String>,
    /// The read of the vector that the Stage asks for, until its attempt has begun.
    pub(super) reading: Option<JobAttempt<Arc<Found>, String>>,
}

impl View {
    /// Returns the id of the vector that the Stage asks for.
    pub(super) fn current(&self) -> Option<String> {
        let (vector, generation) = (&self.stage.spec.vector, self.stage.metadata.generation.unwrap_or(1));
        (!vector.is_empty()).then(|| vector_id(&self.stage.name_any(), vector, generation))
    }

    /// Returns the id of the Stage's active vector.
    pub(super) fn active(&self) -> Option<&str> {
        Some(&self.stage.status.as_ref()?.active.as_ref()?.get().ok()?.vector_deployment)
    }

    pub(super) fn abort(&self) -> Option<Abort> {
        Abort::of(&*self.stage, &self.stage.spec.vector).filter(|_| self.current().as_deref() != self.active())
    }

    pub(super) fn slot(&self, role: Role) -> Option<&Slot> {
        self.slots.iter().find(|slot| slot.wanted.role == role)
    }

    /// Returns how many ready replicas a Deployment has, without those that a rolling update adds.
    pub(super) fn ready_replicas(&self, deployment: &str) -> i32 {
        self.pods.get(deployment).map_or(0, |it| it.status.ready_replicas.min(it.spec.replicas))
    }
}

pub(super) async fn load(
    read: &Read<'_>,
    settings: &Settings,
    key: &Key<DeliveredStage>,
    memory: &Memory,
) -> Result<Snapshot, StoreError> {
    match subject(read, settings, key, memory).await {
        // Tenants cannot read the record. The conditions of the Stage tell them what it waits for.
        Err(StoreError::Forbidden { .. }) if read.is_dry_run() => Ok(Snapshot(Subject::Nothing)),
        subject => subject.map(Snapshot),
    }
}

async fn subject(
    read: &Read<'_>,
    settings: &Settings,
    key: &Key<DeliveredStage>,
    memory: &Memory,
) -> Result<Subject, StoreError> {
    let (namespace, stage) = (key.namespace(), read.get(key).await?);
    if stage.is_absent() {
        let (stored, is_readable) = stored(read, settings, namespace).await?;
        let is_left = is_readable && stored.record.stage == key.name();
        return Ok(if is_left { Subject::Left(Box::new(stored)) } else { Subject::Nothing });
    }
    let targets = read.list(&Query::within(namespace)).await?;
    let own = stage.present().filter(|stage| !stage.has(&CLUSTER)).cloned();
    let (Some(stage), Some(target)) = (own, application_target(&targets)) else {
        return Ok(Subject::Nothing);
    };
    let (stored, is_readable) = stored(read, settings, namespace).await?;
    let labels = read.get(&Key::<Namespace>::cluster(namespace)).await?.present().map(|it| it.labels().clone());
    let labels = labels.unwrap_or_default();
    let holder = &stored.record.stage;
    let hindrance = if !labels.contains_key(label::KEEP) || !labels.contains_key(label::LANDSCAPE) {
        let parent = labels.get(label::PARENT).map_or("PROJECT", String::as_str);
        Some(format!(
            "namespace {namespace} has not consented to an application, or has no Landscape; an admin can run `kubectl \
             label namespace {namespace} {}={parent}`",
            label::ADOPTABLE_BY
        ))
    } else if !is_readable {
        Some(format!(
            "the ConfigMap {} cannot be read; upgrade Konfidence, or delete it so that it is rebuilt",
            stored.key
        ))
    } else if !["", key.name()].contains(&&**holder)
        && !read.live().get(&Key::<DeliveredStage>::new(namespace, holder)).await?.is_absent()
    {
        Some(format!(
            "Stage {holder} runs its application under the same names; give each Stage a landscape of its own"
        ))
    } else {
        None
    };

    let objects = Objects { record: &stored.record, namespace, authority: target.spec.registry_ca_secret.as_deref() };
    let mut slots = Vec::new();
    for wanted in objects.all() {
        let stored =
            wanted.kind.get(read, namespace, wanted.object.metadata.name.as_deref().unwrap_or_default()).await?;
        slots.push(Slot { wanted, stored });
    }
    let mut deployments = Vec::new();
    for listed in read.list(&Query::<VectorDeployment>::within(namespace)).await?.items {
        let is_of_stage = split_vector_id(&listed.name_any()).is_some_and(|(stage, _)| stage == key.name())
            && controller_of(&*listed).is_some_and(|owner| owner.kind == "StageVersion");
        if is_of_stage {
            // Only a read by name is live after a write of the object has conflicted.
            deployments.extend(read.get(&Key::of(&*listed)).await?.present().cloned());
        }
    }
    let project = labels.get(label::PROJECT).cloned().unwrap_or_default();
    let (activations, pods, addresses) = Default::default();
    let mut view =
        View { stage, project, hindrance, stored, slots, deployments, activations, pods, addresses, reading: None };
    if !view.stored.record.copies.is_empty() {
        view.activations = read.list(&Query::<VectorActivation>::within(namespace)).await?.items;
        let pods = read.list(&Query::<Deployment>::within(namespace)).await?.items;
        view.pods = pods.into_iter().map(|it| (it.name_any(), it)).collect();
        let services = read.list(&Query::<Service>::within(namespace)).await?.items;
        let address = |it: &Arc<Service>| Some((it.name_any(), it.spec.cluster_ip.clone()?));
        view.addresses = services.iter().filter_map(address).filter(|(_, it)| it.parse::<IpAddr>().is_ok()).collect();
    }
    if view.stored.record.attempt.as_ref().map(|attempt| attempt.id.clone()) != view.current() {
        let reading = memory.reading.as_ref().filter(|(vector, _)| *vector == view.stage.spec.vector);
        view.reading = reading.map(|(_, job)| job.attempt());
    }
    Ok(Subject::Stage(Box::new(view)))
}

/// Returns what is stored for a landscape, and whether its record is absent or readable.
async fn stored(read: &Read<'_>, settings: &Settings, namespace: &str) -> Result<(Stored, bool), StoreError> {
    let key = Record::key(&settings.namespace, namespace);
    let seen = read.get(&key).await?;
    let (map, record) = (seen.found().cloned(), seen.found().and_then(|map| Record::parse(map)));
    let (is_readable, mut objects) = (record.is_some() || seen.is_absent(), Vec::new());
    for kind in [WorkloadKind::OciRepository, WorkloadKind::Kustomization, WorkloadKind::HelmRelease] {
        objects.extend(kind.list(read, namespace).await?.into_iter().filter(is_ours).map(|object| (kind, object)));
    }
    Ok((Stored { key, map, record: record.unwrap_or_default(), objects }, is_readable))
}
