//! The reads of a decision, and the choice between the template and the record (R91).

use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::deployers::{Verdict, workload};
use konfidence_sdk_core::kernel::retried::RetriedJob;
use konfidence_sdk_core::kernel::{Reader, Seen, controller_of};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::naming::fnv;
use konfidence_sdk_core::registry::Reference;
use konfidence_sdk_core::release::ids::split_vector_id;
use konfidence_sdk_core::store::{Key, Listed, Namespace, Query, StoreError};
use konfidence_types::cluster::CLUSTER;
use konfidence_types::delivery::{ASSISTED_TYPE, DeploymentTarget, VectorDeployment};
use konfidence_types::deployer::DeployerReason::{InvalidTemplate, InvalidVector, Superseded, TemplateNotFound};
use konfidence_types::deployer::{TEMPLATE_LABEL, Workload};
use konfidence_types::label;
use kube::core::ResourceExt;

use super::affected::RECORDS_BY_VECTOR;
use super::placeholders::{Needs, Placeholders};
use super::record::Record;
use super::snapshot::{Origin, Reading, Slot, Subject, View, is_given_up, is_owned, keeps_its_objects};
use super::template::{self, Objects, Template};
use super::{DeployerStore, Memory, ReadVector, Settings, Snapshot, WorkloadKind, spec};

pub(super) type Read<'a> = Reader<'a, dyn DeployerStore>;

pub(super) async fn load(
    read: &Read<'_>,
    settings: &Settings,
    key: &Key<VectorDeployment>,
    memory: &Memory,
) -> Result<Snapshot, StoreError> {
    let stored = read.get(key).await?;
    if stored.is_absent() && !read.is_dry_run() {
        let record = read.get(&Record::key(&settings.namespace, key)).await?;
        let record = record.present().filter(|map| Record::deployment_of(map).is_some());
        return Ok(Snapshot(record.cloned().map_or(Subject::Nothing, Subject::Retired)));
    }
    let is_of_a_stage = |it: &VectorDeployment| {
        controller_of(it).is_some_and(|owner| owner.kind == "StageVersion") && split_vector_id(key.name()).is_some()
    };
    let Some(deployment) = stored.present().filter(|it| is_of_a_stage(it)).cloned() else {
        return Ok(Snapshot(Subject::Nothing));
    };
    let targets = read.list(&Query::within(key.namespace())).await?;
    let Some(name) = chosen_template(&targets).filter(|_| !deployment.has(&CLUSTER)) else {
        return Ok(Snapshot(Subject::Foreign(deployment)));
    };
    let template = Key::new(&settings.namespace, name);
    Ok(Snapshot(match view(read, template, deployment.clone(), memory).await {
        Ok(view) => Subject::Templated(Box::new(view)),
        Err(StoreError::Forbidden { message, .. }) if read.is_dry_run() => Subject::Withheld(deployment, message),
        Err(error) => return Err(error),
    }))
}

/// Returns the template of the target that R23 accepts for its type. A conflict of Gateways does not matter here: it
/// holds the activation, and the serving vector still needs its objects.
fn chosen_template(targets: &Listed<DeploymentTarget>) -> Option<&str> {
    let present = targets.items.iter().filter(|it| it.metadata.deletion_timestamp.is_none());
    let of_the_type = present.filter(|target| target.spec.type_ == ASSISTED_TYPE);
    let oldest = of_the_type.min_by_key(|target| (target.creation_timestamp(), target.name_any()))?;
    // An unreadable target may be an older one.
    oldest.spec.template.as_deref().filter(|_| oldest.is_local() && targets.unreadable.is_empty())
}

async fn view(
    read: &Read<'_>,
    template: Key<ConfigMap>,
    deployment: Arc<VectorDeployment>,
    memory: &Memory,
) -> Result<View, StoreError> {
    let key = Key::of(&*deployment);
    let record_key = Record::key(template.namespace(), &key);
    let stored_record = read.get(&record_key).await?.found().cloned();
    let record = stored_record.as_deref().and_then(Record::parse).filter(|it| it.vector == deployment.spec.vector);
    let (origin, wanted) = wanted(read, &template, &deployment, record).await?;
    let objects = match wanted {
        Ok(objects) => Ok(slots(read, key.namespace(), objects).await?),
        Err(verdict) => Err(verdict),
    };
    let elsewhere = match (&origin, &objects) {
        (Origin::Template(_), Ok(_)) => recorded_elsewhere(read, template.namespace(), &deployment).await?,
        _ => Vec::new(),
    };
    let mut view = View { deployment, template, record_key, stored_record, origin, objects, vector: None, elsewhere };
    if !matches!(view.origin, Origin::Template(_)) || Needs::of(view.slots().map(|slot| &slot.wanted)).is_nothing() {
        return Ok(view);
    }
    match (plain_vector(&view.deployment.spec.vector), memory.reading.as_ref().map(RetriedJob::attempt)) {
        (Err(why), _) => {
            view.objects = Err((InvalidVector, format!("the template names the content of the vector, but {why}")));
        }
        (Ok(_), Some(attempt)) if attempt.failures() == 0 => {
            view.vector = Some(Reading { effect: None, attempt: Some(attempt) });
        }
        (Ok(reference), attempt) => {
            let project = project_of(read, key.namespace()).await?.unwrap_or_default();
            view.vector = Some(Reading { effect: Some(ReadVector { reference, deployment: key, project }), attempt });
        }
    }
    Ok(view)
}

async fn project_of(read: &Read<'_>, namespace: &str) -> Result<Option<String>, StoreError> {
    let namespace = read.get(&Key::<Namespace>::cluster(namespace)).await?;
    Ok(namespace.found().and_then(|it| it.labels().get(label::PROJECT)).cloned())
}

/// Returns the objects in the project's other records of the vector of `deployment`, oldest first (R112).
async fn recorded_elsewhere(
    read: &Read<'_>,
    template_namespace: &str,
    deployment: &VectorDeployment,
) -> Result<Vec<Workload>, StoreError> {
    let own = Key::of(deployment);
    let query = Query::within(template_namespace).by(RECORDS_BY_VECTOR, &deployment.spec.vector);
    let mut records = read.list(&query).await?.items;
    records.sort_by_key(|map| (map.creation_timestamp(), map.name_any()));
    let mut objects = Vec::new();
    for map in records {
        let Some(other) = Record::deployment_of(&map).filter(|other| *other != own) else { continue };
        // Another project must not choose what runs here.
        let is_of_project = other.namespace() == own.namespace() || {
            let project = project_of(read, own.namespace()).await?;
            project.is_some() && project == project_of(read, other.namespace()).await?
        };
        if is_of_project && let Some(record) = Record::parse(&map) {
            objects.extend(record.objects);
        }
    }
    Ok(objects)
}

/// Returns the objects that `deployment` is to have, and where they come from.
async fn wanted(
    read: &Read<'_>,
    template: &Key<ConfigMap>,
    deployment: &VectorDeployment,
    record: Option<Record>,
) -> Result<(Origin, Result<Objects, Verdict>), StoreError> {
    let recorded = record.and_then(|record| Some((template::adopt(&record.objects, deployment).ok()?, record)));
    match recorded {
        // With another uid, the VectorDeployment of the active vector was deleted and created again.
        Some((objects, record))
            if keeps_its_objects(deployment) || deployment.metadata.uid.as_ref() != Some(&record.deployment_uid) =>
        {
            return Ok((Origin::Record(record), Ok(objects)));
        }
        None if keeps_its_objects(deployment) => match running(read, deployment).await? {
            Some(objects) => return Ok((Origin::Running, Ok(objects))),
            None if is_given_up(deployment) => return Ok((Origin::Running, Err((Superseded, String::new())))),
            None => {}
        },
        _ => {}
    }
    let filled = from_template(template, &read.get(template).await?, deployment);
    let hash = filled.as_ref().map(hash_of).unwrap_or_default();
    // A corrected template reaches a vector that has not run yet. One with other objects would leave the old ones behind.
    let is_corrected =
        |record: &Record| hash != record.template_hash && filled.as_ref().is_ok_and(|it| record.has_names_of(it));
    Ok(match recorded {
        Some((objects, record)) if !is_corrected(&record) => (Origin::Record(record), Ok(objects)),
        _ => (Origin::Template(hash), filled),
    })
}

fn hash_of(objects: &Objects) -> String {
    let objects: Vec<_> = objects.iter().map(|(_, object)| object).collect();
    fnv(&serde_json::to_string(&objects).unwrap_or_default(), 25)
}

/// Returns the objects that `deployment` owns, if it has any.
async fn running(read: &Read<'_>, deployment: &VectorDeployment) -> Result<Option<Objects>, StoreError> {
    let mut owned = Vec::new();
    for kind in WorkloadKind::ALL {
        let listed = workload::list(*kind, read, &deployment.namespace().unwrap_or_default()).await?;
        owned.extend(listed.into_iter().filter(|object| is_owned(object, deployment)));
    }
    for object in &mut owned {
        object.spec = spec::without_suspension(object.spec.take());
    }
    Ok(template::adopt(&owned, deployment).ok().filter(|objects| !objects.is_empty()))
}

fn plain_vector(vector: &str) -> Result<Reference, String> {
    match vector.parse::<Reference>() {
        Ok(reference) if reference.component().is_none() => Ok(reference),
        Ok(_) => Err("the vector is an OCM component, which needs a deployer in full mode".into()),
        Err(why) => Err(format!("the vector is not a reference into a registry ({why}); promote an assembled one")),
    }
}

async fn slots(read: &Read<'_>, namespace: &str, objects: Objects) -> Result<Vec<Slot>, StoreError> {
    let mut slots = Vec::new();
    for (kind, wanted) in objects {
        let stored = workload::get(kind, read, namespace, wanted.metadata.name.as_deref().unwrap_or_default()).await?;
        slots.push(Slot { kind, wanted, stored });
    }
    Ok(slots)
}

fn from_template(
    key: &Key<ConfigMap>,
    stored: &Seen<ConfigMap>,
    deployment: &VectorDeployment,
) -> Result<Objects, Verdict> {
    let Some(map) = stored.found().filter(|map| template::is_template(map)) else {
        // A ConfigMap without the label gets the same message, so that tenants cannot probe for names.
        let remedy = "ask the cluster's admin for it, or correct spec.template of the DeploymentTarget";
        let message = format!("there is no ConfigMap {key} with the label {TEMPLATE_LABEL}=true; {remedy}");
        return Err((TemplateNotFound, message));
    };
    let invalid = |why| (InvalidTemplate, format!("the template {key} {why}; the cluster's admin has to correct it"));
    let template = Template::parse(map).map_err(invalid)?;
    let placeholders =
        Placeholders::of(deployment).map_err(|why| (InvalidVector, format!("{why}; promote another")))?;
    template.fill(&placeholders, deployment).map_err(invalid)
}
