//! All that a decision reads: the VectorDeployment, its template, and the objects that the template names.

use std::collections::BTreeSet;
use std::sync::Arc;

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::delivery::{ASSISTED_TYPE, DeploymentTarget, VectorDeployment};
use konfidence_types::deployer::DeployerReason::{self, InvalidTemplate, InvalidVector, TemplateNotFound};
use konfidence_types::deployer::{TEMPLATE_LABEL, Workload};
use konfidence_types::label;
use kube::core::ResourceExt;

use super::components::Outcome;
use super::placeholders::{Placeholders, find_components};
use super::template::{self, Template};
use super::{DeployerStore, Memory, ReadVector, Settings, WorkloadKind};
use crate::kernel::{Job, JobState, Reader, Seen, controller_of};
use crate::naming::split_vector_id;
use crate::registry::Reference;
use crate::store::{Key, Listed, Namespace, ObjectRef, Query, StoreError};

pub(super) type Read<'a> = Reader<'a, dyn DeployerStore>;

/// A reason of `VectorDeployed`, and its message.
pub(super) type Verdict = (DeployerReason, String);

/// All that one decision reads from the store.
pub struct Snapshot(pub(super) Subject);

impl Snapshot {
    pub(super) fn vector(&self) -> Option<&Reading> {
        if let Subject::Templated(view) = &self.0 { view.vector.as_ref() } else { None }
    }
}

pub(super) enum Subject {
    /// The VectorDeployment is gone, or no template applies to it.
    Nothing,
    /// No template deploys it, so another deployer has to.
    Foreign(Arc<VectorDeployment>),
    /// The user who asks for an explanation may not read all of it; the text is the server's refusal.
    Withheld(Arc<VectorDeployment>, String),
    Templated(Box<View>),
}

pub(super) struct View {
    pub(super) deployment: Arc<VectorDeployment>,
    pub(super) template: Key<ConfigMap>,
    /// The objects in the order of the template, or why it gives none.
    pub(super) objects: Result<Vec<Slot>, Verdict>,
    /// The components that the objects name. Their placeholders are still in the objects.
    pub(super) components: BTreeSet<String>,
    /// Set if an object is missing and there are such components.
    pub(super) vector: Option<Reading>,
}

/// The read of the vector from its registry (R89).
pub(super) enum Reading {
    Wanted(ReadVector),
    Started(JobState<Outcome>),
}

/// One object of the template, and what is stored under its name.
pub(super) struct Slot {
    pub(super) kind: WorkloadKind,
    pub(super) wanted: Workload,
    pub(super) stored: Seen<Workload>,
}

impl Slot {
    pub(super) fn is_missing(&self) -> bool {
        matches!(self.stored, Seen::Absent)
    }

    pub(super) fn name(&self) -> &str {
        self.wanted.metadata.name.as_deref().unwrap_or_default()
    }

    pub(super) fn object(&self) -> ObjectRef {
        self.kind.object(self.wanted.metadata.namespace.as_deref().unwrap_or_default(), self.name())
    }
}

pub(super) async fn load(
    read: &Read<'_>,
    settings: &Settings,
    key: &Key<VectorDeployment>,
    memory: &Memory,
) -> Result<Snapshot, StoreError> {
    let is_of_a_stage = |it: &VectorDeployment| {
        controller_of(it).is_some_and(|owner| owner.kind == "StageVersion") && split_vector_id(key.name()).is_some()
    };
    let Some(deployment) = read.get(key).await?.present().filter(|it| is_of_a_stage(it)).cloned() else {
        return Ok(Snapshot(Subject::Nothing));
    };
    let targets = read.list(&Query::within(key.namespace())).await?;
    let Some(name) = chosen_template(&targets) else { return Ok(Snapshot(Subject::Foreign(deployment))) };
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
    let objects = slots(read, &template, &deployment).await?;
    let mut view = View { deployment, template, objects, components: BTreeSet::new(), vector: None };
    for slot in view.objects.iter().flatten() {
        find_components(&serde_json::to_value(&slot.wanted).unwrap_or_default(), &mut view.components);
    }
    if view.components.is_empty() || !view.objects.iter().flatten().any(Slot::is_missing) {
        return Ok(view);
    }
    match (plain_vector(&view.deployment.spec.vector), memory.attempts.job.as_ref().map(Job::state)) {
        (Err(why), _) => view.objects = Err((InvalidVector, format!("the template names components, but {why}"))),
        (Ok(_), Some(state)) => view.vector = Some(Reading::Started(state)),
        (Ok(reference), None) => {
            let deployment = Key::of(&*view.deployment);
            let namespace = read.get(&Key::<Namespace>::cluster(deployment.namespace())).await?;
            let project = namespace.found().and_then(|it| it.labels().get(label::PROJECT)).cloned().unwrap_or_default();
            view.vector = Some(Reading::Wanted(ReadVector { reference, deployment, project }));
        }
    }
    Ok(view)
}

fn plain_vector(vector: &str) -> Result<Reference, String> {
    match vector.parse::<Reference>() {
        Ok(reference) if reference.component().is_none() => Ok(reference),
        Ok(_) => Err("the vector is an OCM component, which needs a deployer in full mode".into()),
        Err(why) => Err(format!("the vector is not a reference into a registry ({why}); promote an assembled one")),
    }
}

async fn slots(
    read: &Read<'_>,
    template: &Key<ConfigMap>,
    deployment: &VectorDeployment,
) -> Result<Result<Vec<Slot>, Verdict>, StoreError> {
    let objects = match wanted(template, &read.get(template).await?, deployment) {
        Ok(objects) => objects,
        Err(verdict) => return Ok(Err(verdict)),
    };
    let (namespace, mut slots) = (deployment.namespace().unwrap_or_default(), Vec::new());
    for (kind, wanted) in objects {
        let stored = kind.get(read, &namespace, wanted.metadata.name.as_deref().unwrap_or_default()).await?;
        slots.push(Slot { kind, wanted, stored });
    }
    Ok(Ok(slots))
}

fn wanted(
    key: &Key<ConfigMap>,
    stored: &Seen<ConfigMap>,
    deployment: &VectorDeployment,
) -> Result<Vec<(WorkloadKind, Workload)>, Verdict> {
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
