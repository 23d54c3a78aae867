//! The kinds that the suite uses. They belong to no domain, so a store is tested on kinds that it has never seen.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::{
    CustomResourceDefinition, CustomResourceValidation, JSONSchemaProps,
};
use kube::{CustomResource, CustomResourceExt};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::store::Index;

/// Spec of a namespaced kind with a status, a selectable field and an indexed one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, CustomResource)]
#[kube(group = "conformance.konfidence.cloud", version = "v1", kind = "Probe", schema = "disabled")]
#[kube(namespaced, status = "ProbeStatus", selectable = ".spec.color", derive = "PartialEq")]
#[serde(default)]
pub struct ProbeSpec {
    pub(super) value: u32,
    pub(super) color: String,
    pub(super) tags: Vec<String>,
}

/// Status of a [`Probe`].
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProbeStatus {
    pub(super) history: Vec<u32>,
}

/// Spec of a [`Probe`] as a newer program reads it: with a field that [`ProbeSpec`] does not know.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, CustomResource)]
#[kube(group = "conformance.konfidence.cloud", version = "v1", kind = "Probe", schema = "disabled")]
#[kube(namespaced, root = "NewerProbe", derive = "PartialEq")]
pub struct NewerProbeSpec {
    pub(super) addition: Option<u32>,
}

/// Spec of a cluster-scoped kind.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, CustomResource)]
#[kube(group = "conformance.konfidence.cloud", version = "v1", kind = "ClusterProbe", schema = "disabled")]
#[kube(derive = "PartialEq")]
pub struct ClusterProbeSpec {
    pub(super) value: u32,
}

/// Spec of a kind whose definition is never installed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, CustomResource)]
#[kube(group = "conformance.konfidence.cloud", version = "v1", kind = "UnservedProbe", schema = "disabled")]
#[kube(namespaced, derive = "PartialEq")]
pub struct UnservedProbeSpec {}

/// An index that a server can evaluate as a field selector.
pub(super) const BY_COLOR: Index<Probe> =
    Index::new("color", |probe| probe["spec"]["color"].as_str().map(str::to_owned).into_iter().collect())
        .selectable("spec.color");

/// An index with several values per object, which only a client can evaluate.
pub(super) const BY_TAG: Index<Probe> = Index::new("tag", |probe| {
    probe["spec"]["tags"].as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
});

/// Returns the definitions to install before the suite runs against an API server.
pub fn definitions() -> Vec<CustomResourceDefinition> {
    let open_object = |field: &str, schema| JSONSchemaProps {
        type_: Some("object".into()),
        properties: Some([(field.to_owned(), schema)].into()),
        x_kubernetes_preserve_unknown_fields: Some(true),
        ..JSONSchemaProps::default()
    };
    let string = JSONSchemaProps { type_: Some("string".into()), ..JSONSchemaProps::default() };
    let schema = open_object("spec", open_object("color", string));
    let mut definitions = vec![Probe::crd(), ClusterProbe::crd()];
    for version in definitions.iter_mut().flat_map(|definition| &mut definition.spec.versions) {
        version.schema = Some(CustomResourceValidation { open_api_v3_schema: Some(schema.clone()) });
    }
    definitions
}
