//! A template: the objects in a ConfigMap, checked once and filled in for each vector id (R80, R81).

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::workload;
use konfidence_sdk_core::kernel::controller_reference;
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::deployer::{MAX_OBJECTS, TEMPLATE_KEY, TEMPLATE_LABEL, Workload};
use konfidence_types::label;
use kube::core::{ObjectMeta, ResourceExt};
use serde::Deserialize;
use serde_json::Value;

use super::placeholders::{self, Placeholders};
use super::{MANAGER, WorkloadKind};

/// The fields that an object may have. A `status` is what a saved object carries along, and is dropped.
const FIELDS: [&str; 5] = ["apiVersion", "kind", "metadata", "spec", "status"];
/// Maximum length of the name of an object.
const MAX_NAME: usize = 253;

pub(super) fn is_template(map: &ConfigMap) -> bool {
    map.labels().get(TEMPLATE_LABEL).is_some_and(|value| value == "true")
}

/// Objects for one VectorDeployment, in its namespace and with it as their owner.
pub(super) type Objects = Vec<(WorkloadKind, Workload)>;

/// Returns recorded or running objects as they are created for `deployment`.
pub(super) fn adopt(objects: &[Workload], deployment: &VectorDeployment) -> Result<Objects, String> {
    let adopt = |object: &Workload| {
        let object = serde_json::to_value(object).unwrap_or_default();
        Ok((kind_of(&object)?, owned(object, deployment)?))
    };
    objects.iter().map(adopt).collect()
}

/// The objects of a template, with their placeholders.
pub(super) struct Template(Vec<(WorkloadKind, Value)>);

impl Template {
    /// Parses a template. An error continues a sentence that begins with the template's name.
    pub(super) fn parse(map: &ConfigMap) -> Result<Self, String> {
        let text = map.data.as_ref().and_then(|data| data.get(TEMPLATE_KEY));
        let text = text.ok_or_else(|| format!("has no key {TEMPLATE_KEY}"))?;
        // Tenants read this message, and may not read the template.
        let options = serde_saphyr::options! { with_snippet: false };
        let mut documents: Vec<Value> = serde_saphyr::from_multiple_with_options(text, options)
            .map_err(|error| format!("is not YAML: {}", foreign(&error.to_string())))?;
        documents.retain(|document| !document.is_null());
        if !(1..=MAX_OBJECTS).contains(&documents.len()) {
            return Err(format!("has {} objects, and may have 1 to {MAX_OBJECTS}", documents.len()));
        }
        let checked = |(number, object)| {
            let kind = placeholders::check_places(&object).and_then(|()| kind_of(&object));
            Ok((kind.map_err(|why| in_object(number, &why))?, object))
        };
        (1..).zip(documents).map(checked).collect::<Result<_, _>>().map(Self)
    }

    /// Returns the objects to create for `deployment`. An error is as for [`parse`](Self::parse).
    pub(super) fn fill(&self, placeholders: &Placeholders, deployment: &VectorDeployment) -> Result<Objects, String> {
        let mut objects = Objects::new();
        for (number, (kind, object)) in (1..).zip(&self.0) {
            let object = owned(placeholders.fill(object), deployment).map_err(|why| in_object(number, &why))?;
            if objects.iter().any(|(other, it)| other == kind && it.metadata.name == object.metadata.name) {
                return Err(in_object(number, "has the kind and the name of an earlier one"));
            }
            objects.push((*kind, object));
        }
        Ok(objects)
    }
}

fn in_object(number: usize, why: &str) -> String {
    format!("is invalid: its object {number} {}", foreign(why))
}

fn kind_of(object: &Value) -> Result<WorkloadKind, String> {
    let [api_version, name] = ["apiVersion", "kind"].map(|field| object[field].as_str().unwrap_or_default());
    let Some(kind) = WorkloadKind::ALL.iter().find(|kind| workload::resource(**kind).kind == name) else {
        let allowed: Vec<_> = WorkloadKind::ALL.iter().map(ToString::to_string).collect();
        return Err(format!("has the kind {name:?}, which is not one of {}", allowed.join(", ")));
    };
    let expected = workload::resource(*kind).api_version;
    if api_version != expected {
        return Err(format!("has the apiVersion {api_version:?} instead of {expected}"));
    }
    if let Some(field) = object.as_object().and_then(|it| it.keys().find(|field| !FIELDS.contains(&field.as_str()))) {
        return Err(format!("has the unknown field {field:?}"));
    }
    if object["spec"].is_object() { Ok(*kind) } else { Err("has no spec".into()) }
}

/// Returns `object` in the namespace of `deployment` and controlled by it, without the metadata that a server sets.
fn owned(mut object: Value, deployment: &VectorDeployment) -> Result<Workload, String> {
    object["status"] = Value::Null;
    let mut object = Workload::deserialize(object).map_err(|error| format!("has invalid metadata ({error})"))?;
    let ObjectMeta { name, namespace, labels, annotations, finalizers, .. } = std::mem::take(&mut object.metadata);
    if !name.as_deref().is_some_and(is_name) {
        return Err(format!("has the name {:?}, which is not a DNS name such as ${{id}}", name.unwrap_or_default()));
    }
    if namespace.is_some() && namespace != deployment.metadata.namespace {
        return Err("names a namespace, but is always created in that of the Stage".into());
    }
    let mut labels = labels.unwrap_or_default();
    labels.insert(label::MANAGED_BY.into(), MANAGER.into());
    object.metadata = ObjectMeta {
        name,
        namespace: deployment.namespace(),
        labels: Some(labels),
        annotations,
        finalizers,
        owner_references: Some(vec![controller_reference(deployment)]),
        ..ObjectMeta::default()
    };
    Ok(object)
}

fn is_name(name: &str) -> bool {
    let is_label = |label: &str| {
        !label.is_empty()
            && label.trim_matches('-') == label
            && label.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
    };
    name.len() <= MAX_NAME && name.split('.').all(is_label)
}
