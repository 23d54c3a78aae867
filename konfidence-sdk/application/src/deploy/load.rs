//! All that one decision reads.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::deployers::Settings;
use konfidence_sdk_core::deployers::workload::{self, WorkloadKind};
use konfidence_sdk_core::kernel::retried::{JobAttempt, RetriedJob};
use konfidence_sdk_core::kernel::{Reader, controller_of};
use konfidence_sdk_core::marks::incidents::is_rollback;
use konfidence_sdk_core::marks::{Abort, Marked};
use konfidence_sdk_core::release::ids::{split_vector_id, vector_id};
use konfidence_sdk_core::release::stages::{application_target, applied_from};
use konfidence_sdk_core::store::{Key, Namespace, Object, ObjectStore, Query, StoreError};
use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::label::DEPLOYMENT_NAME;
use konfidence_types::delivery::{Service, VectorActivation, VectorDeployment};
use konfidence_types::deployer::{APPLICATION_OBJECT, Deployment, Workload};
use konfidence_types::{Stage, label};
use kube::core::ResourceExt;

use super::flux::{FluxObjects, Role, Slot, is_ours, name_of};
use super::inspection::Inspection;
use super::live::{Place, Survey};
use super::memory::Memory;
use super::read::Found;
use super::record::Record;
use super::store::ApplicationStore;
use crate::object::{DETACHED, DETACHING};

pub(super) type Read<'a> = Reader<'a, dyn ApplicationStore>;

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
    /// False if the ConfigMap exists, and has no record that this release knows.
    pub(super) is_readable: bool,
    /// An empty one if there is none.
    pub(super) record: Record,
    /// All that have our label, wanted or not.
    pub(super) objects: Vec<(WorkloadKind, Workload)>,
}

#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(super) struct View {
    pub(super) stage: Arc<Stage>,
    pub(super) project: String,
    /// Where the live objects are, as the stored record says.
    pub(super) place: Place,
    /// The namespace that the DeploymentTarget names for the application, and whether that is Konfidence's or a landscape's.
    pub(super) wanted_namespace: String,
    pub(super) is_wanted_reserved: bool,
    /// Why nothing may be written for this Stage, apart from the reports.
    pub(super) hindrance: Option<String>,
    pub(super) stored: Stored,
    /// The objects that the stored record asks for.
    pub(super) slots: Vec<Slot>,
    pub(super) deployments: Vec<Arc<VectorDeployment>>,
    pub(super) activations: Vec<Arc<VectorActivation>>,
    /// The Deployments with the label of a copy, which those in place have too, by name.
    pub(super) pods: BTreeMap<String, Arc<Deployment>>,
    /// Only while there is a copy: the addresses of the Services with that label, by name.
    pub(super) addresses: BTreeMap<String, String>,
    /// The read of the vector that the Stage asks for, until its attempt has begun.
    pub(super) reading: Option<JobAttempt<Arc<Found>, String>>,
    /// The inspection of the attempt, until that makes its first change.
    pub(super) inspection: Option<JobAttempt<Arc<Inspection>, String>>,
    pub(super) survey: Survey,
    /// The vectors that the stage had when it was last detached.
    pub(super) detached: Vec<String>,
    /// Whether the record is that of an earlier namespace with the same name.
    pub(super) is_record_outlived: bool,
    /// Whether its Landscape is gone, as after the deletion of the project.
    pub(super) is_orphaned: bool,
    /// Whether the live objects can be asked for, and include workloads.
    pub(super) runs_workloads: bool,
}

impl Stored {
    /// Returns whether `konfidence detach` has begun to hand the application back.
    pub(super) fn is_detaching(&self) -> bool {
        let mut annotations = self.applications().filter_map(|(_, object)| object.metadata.annotations.as_ref());
        annotations.any(|annotations| annotations.contains_key(DETACHING))
    }

    /// Returns the `HelmRelease` or the `Kustomization` of the application itself.
    pub(super) fn applications(&self) -> impl Iterator<Item = &(WorkloadKind, Workload)> {
        self.objects.iter().filter(|(_, object)| name_of(object) == APPLICATION_OBJECT)
    }
}

impl View {
    /// Returns the id of the vector that the Stage asks for.
    pub(super) fn current(&self) -> Option<String> {
        let vector = &self.stage.spec.vector;
        let generation = self.stage.metadata.generation.unwrap_or(1);
        (!vector.is_empty()).then(|| vector_id(&self.stage.name_any(), vector, generation))
    }

    /// Returns the id of the Stage's active vector.
    pub(super) fn active(&self) -> Option<&str> {
        Some(&self.stage.active()?.vector_deployment)
    }

    /// Returns whether the Stage asks for its vector by a rollback.
    pub(super) fn is_rollback(&self) -> bool {
        let history = self.stage.status.as_ref().map_or(&[][..], |status| &status.vector_history);
        is_rollback(&*self.stage, &self.stage.spec.vector, history)
    }

    /// Returns the abort of the vector that the Stage asks for. An active vector has none.
    pub(super) fn abort(&self) -> Option<Abort> {
        Abort::of(&*self.stage, &self.stage.spec.vector).filter(|_| self.current().as_deref() != self.active())
    }

    /// Returns the activation of the vector with this id, while there is a copy.
    pub(super) fn activation(&self, id: &str) -> Option<&VectorActivation> {
        self.activations.iter().map(|activation| &**activation).find(|activation| activation.name_any() == id)
    }

    pub(super) fn slot(&self, role: Role) -> Option<&Slot> {
        self.slots.iter().find(|slot| slot.wanted.role == role)
    }

    /// Returns the Deployments in place that were last applied for the vector with this id.
    pub(super) fn deployments_of(&self, id: &str) -> impl Iterator<Item = &Deployment> {
        self.pods
            .values()
            .map(|it| &**it)
            .filter(move |it| it.labels().get(DEPLOYMENT_NAME).is_some_and(|own| own == id))
    }

    /// Returns how many ready replicas a Deployment has, without those that a rolling update adds.
    pub(super) fn ready_replicas(&self, deployment: &str) -> i32 {
        self.pods.get(deployment).map_or(0, |it| it.status.ready_replicas.min(it.spec.replicas))
    }
}

pub(super) async fn load(
    read: &Read<'_>,
    settings: &Settings,
    key: &Key<Stage>,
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
    key: &Key<Stage>,
    memory: &Memory,
) -> Result<Subject, StoreError> {
    let namespace = key.namespace();
    let stage = read.get(key).await?;
    if stage.is_absent() {
        let stored = stored(read, settings, namespace).await?;
        let is_left = stored.is_readable && stored.record.stage == key.name();
        return Ok(if is_left { Subject::Left(Box::new(stored)) } else { Subject::Nothing });
    }
    let targets = read.list(&Query::within(namespace)).await?;
    // A Stage of another cluster belongs to that cluster's agent.
    let own = stage.present().filter(|stage| !stage.has(&CLUSTER)).cloned();
    let Some((stage, target)) = own.zip(application_target(&targets)) else { return Ok(Subject::Nothing) };

    let stored = stored(read, settings, namespace).await?;
    let landscape = read.get(&Key::<Namespace>::cluster(namespace)).await?;
    let labels = landscape.present().map(|landscape| landscape.labels().clone()).unwrap_or_default();
    let record = &stored.record;
    let inspected = record.attempt.as_ref().filter(|attempt| !attempt.has_begun());
    let created = stored.map.as_ref().and_then(|map| map.creation_timestamp());
    let is_newer = created.is_some() && created < landscape.present().and_then(|it| it.creation_timestamp());
    let shared = target.spec.application_namespace.as_ref();
    let of_application = record.shared_namespace.as_deref().unwrap_or(namespace);
    let mut view = View {
        place: Place { landscape: namespace.into(), namespace: of_application.into() },
        wanted_namespace: shared.map_or(namespace, String::as_str).into(),
        is_wanted_reserved: is_reserved(read, settings, shared).await?,
        inspection: inspected.and_then(|it| memory.inspection_of(&record.name_of(it))).map(RetriedJob::attempt),
        survey: memory.survey.clone().unwrap_or_default(),
        is_record_outlived: is_newer && stored.objects.is_empty(),
        is_orphaned: landscape.present().is_some() && !labels.contains_key(label::LANDSCAPE),
        runs_workloads: false,
        detached: target.annotations().get(DETACHED).iter().flat_map(|it| it.split(' ')).map(str::to_owned).collect(),
        stage,
        project: labels.get(label::PROJECT).cloned().unwrap_or_default(),
        hindrance: hindrance(read, key, &labels, &stored).await?,
        slots: slots(read, &FluxObjects { record: &stored.record, namespace, target: &target.spec }).await?,
        stored,
        deployments: deployments(read, key).await?,
        activations: Vec::new(),
        pods: BTreeMap::new(),
        addresses: BTreeMap::new(),
        reading: None,
    };
    for deployment in applied::<Deployment>(read, &view.place).await? {
        view.pods.insert(deployment.name_any(), deployment);
    }
    if !view.stored.record.copies.is_empty() {
        load_copies(read, namespace, &mut view).await?;
    }
    let attempted = view.stored.record.attempt.as_ref().map(|attempt| attempt.id.clone());
    if attempted != view.current() {
        view.reading = memory.read_of(&view.stage.spec.vector).map(RetriedJob::attempt);
    }
    Ok(Subject::Stage(Box::new(view)))
}

/// Returns whether a `shared` namespace has Secrets and accounts that no application may reach (D200).
async fn is_reserved(read: &Read<'_>, settings: &Settings, shared: Option<&String>) -> Result<bool, StoreError> {
    let Some(name) = shared else { return Ok(false) };
    let namespace = read.get(&Key::<Namespace>::cluster(name)).await?;
    Ok(*name == settings.namespace || namespace.found().is_some_and(|it| it.labels().contains_key(label::TYPE)))
}

/// Returns the watched objects of the application, without those of its neighbours.
async fn applied<K: Object>(read: &Read<'_>, place: &Place) -> Result<Vec<Arc<K>>, StoreError>
where
    dyn ApplicationStore: ObjectStore<K>,
{
    let mut objects = read.list(&Query::<K>::within(&place.namespace)).await?.items;
    objects.retain(|it| place.namespace == place.landscape || applied_from(&**it).any(|from| from == place.landscape));
    Ok(objects)
}

/// Returns what is stored for a landscape.
async fn stored(read: &Read<'_>, settings: &Settings, namespace: &str) -> Result<Stored, StoreError> {
    let key = Record::key(&settings.namespace, namespace);
    let seen = read.get(&key).await?;
    let record = seen.found().and_then(|map| Record::parse(map));
    let is_readable = record.is_some() || seen.is_absent();
    let mut objects = Vec::new();
    for kind in [WorkloadKind::OciRepository, WorkloadKind::Kustomization, WorkloadKind::HelmRelease] {
        let listed = workload::list(kind, read, namespace).await?;
        objects.extend(listed.into_iter().filter(is_ours).map(|object| (kind, object)));
    }
    Ok(Stored { key, map: seen.found().cloned(), is_readable, record: record.unwrap_or_default(), objects })
}

/// Returns why nothing may be written for the Stage `key`, whose namespace has these `labels` (D21, D22, D31).
async fn hindrance(
    read: &Read<'_>,
    key: &Key<Stage>,
    labels: &BTreeMap<String, String>,
    stored: &Stored,
) -> Result<Option<String>, StoreError> {
    let namespace = key.namespace();
    if !labels.contains_key(label::KEEP) || !labels.contains_key(label::LANDSCAPE) {
        let parent = labels.get(label::PARENT).map_or("PROJECT", String::as_str);
        return Ok(Some(format!(
            "namespace {namespace} has not consented to an application, or has no Landscape; an admin can run `kubectl \
             label namespace {namespace} {}={parent}`",
            label::ADOPTABLE_BY
        )));
    }
    if !stored.is_readable {
        let remedy = "upgrade Konfidence, or delete it so that it is rebuilt";
        return Ok(Some(format!("the ConfigMap {} cannot be read; {remedy}", stored.key)));
    }
    if stored.is_detaching() {
        return Ok(Some(format!(
            "the stage is being detached; run `konfidence detach stage/{}` again to finish",
            key.name()
        )));
    }
    let holder = &stored.record.stage;
    let is_of_other = !holder.is_empty() && holder != key.name();
    if is_of_other && !read.live().get(&Key::<Stage>::new(namespace, holder)).await?.is_absent() {
        let remedy = "give each Stage a landscape of its own";
        return Ok(Some(format!("Stage {holder} runs its application under the same names; {remedy}")));
    }
    Ok(None)
}

async fn slots(read: &Read<'_>, objects: &FluxObjects<'_>) -> Result<Vec<Slot>, StoreError> {
    let mut slots = Vec::new();
    for wanted in objects.all() {
        let stored = workload::get(wanted.kind, read, objects.namespace, name_of(&wanted.object)).await?;
        slots.push(Slot { wanted, stored });
    }
    Ok(slots)
}

async fn deployments(read: &Read<'_>, key: &Key<Stage>) -> Result<Vec<Arc<VectorDeployment>>, StoreError> {
    let mut deployments = Vec::new();
    for listed in read.list(&Query::<VectorDeployment>::within(key.namespace())).await?.items {
        let is_of_stage = split_vector_id(&listed.name_any()).is_some_and(|(stage, _)| stage == key.name());
        if is_of_stage && controller_of(&*listed).is_some_and(|owner| owner.kind == "StageVersion") {
            // Only a read by name is live after a write of the object has conflicted.
            deployments.extend(read.get(&Key::of(&*listed)).await?.present().cloned());
        }
    }
    Ok(deployments)
}

/// Reads what shows how far the copies are.
async fn load_copies(read: &Read<'_>, namespace: &str, view: &mut View) -> Result<(), StoreError> {
    view.activations = read.list(&Query::<VectorActivation>::within(namespace)).await?.items;
    for service in applied::<Service>(read, &view.place).await? {
        if let Some(address) = service.spec.cluster_ip.as_ref().filter(|address| address.parse::<IpAddr>().is_ok()) {
            view.addresses.insert(service.name_any(), address.clone());
        }
    }
    Ok(())
}
