//! Definitions and objects of the kinds of Kratix, for clusters that do not have it.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_types::kratix::{
    HEALTH_CHECKS_SUCCEEDED, PROMISE_NAME, PromiseRevision, PromiseRevisionSpec, RESOURCE_NAME, ResourceBinding,
    ResourceBindingSpec, UPGRADE_SUCCEEDED,
};
use kube::core::{CustomResourceExt, ResourceExt};
use serde_json::{Value, json};

/// Returns minimal definitions of `ResourceBinding` and `PromiseRevision` that keep unknown fields. Never install them
/// where Kratix runs: they would replace its own.
pub fn definitions() -> Vec<CustomResourceDefinition> {
    let text = json!({"type": "string"});
    let reference = object(&json!({"name": text, "namespace": text}));
    let condition = |type_| format!(".status.conditions[?(@.type==\"{type_}\")].status");
    let binding = definition::<ResourceBinding>(
        &json!({"promiseRef": reference, "resourceRef": reference, "version": text}),
        &json!({"lastAppliedVersion": text, "failedVersion": text}),
        &[
            ("Applied", ".status.lastAppliedVersion"),
            ("Upgraded", &condition(UPGRADE_SUCCEEDED)),
            ("Healthy", &condition(HEALTH_CHECKS_SUCCEEDED)),
        ],
    );
    let (spec, status) = (json!({"promiseRef": reference, "version": text}), json!({"latest": {"type": "boolean"}}));
    vec![binding, definition::<PromiseRevision>(&spec, &status, &[])]
}

fn definition<K: CustomResourceExt>(
    spec: &Value,
    status: &Value,
    columns: &[(&str, &str)],
) -> CustomResourceDefinition {
    let columns = [("Promise", ".spec.promiseRef.name"), ("Version", ".spec.version")].iter().chain(columns);
    let columns: Value = columns
        .map(|(name, path)| json!({"name": name, "type": "string", "jsonPath": path}))
        .chain([json!({"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"})])
        .collect();
    let schema = json!({"type": "object", "properties": {"spec": object(spec), "status": object(status)}});
    let mut definition = K::crd();
    if let Some(version) = definition.spec.versions.first_mut() {
        version.schema = serde_json::from_value(json!({"openAPIV3Schema": schema})).ok();
        version.additional_printer_columns = serde_json::from_value(columns).ok();
    }
    definition
}

fn object(properties: &Value) -> Value {
    json!({"type": "object", "properties": properties, "x-kubernetes-preserve-unknown-fields": true})
}

/// Returns the binding of the request `name`, under that name, with `version` wanted and applied.
pub fn binding(namespace: &str, name: &str, promise: &str, version: &str) -> ResourceBinding {
    let mut binding = ResourceBinding::new(name, ResourceBindingSpec::default());
    binding.metadata.namespace = Some(namespace.into());
    binding.labels_mut().extend([(PROMISE_NAME.into(), promise.into()), (RESOURCE_NAME.into(), name.into())]);
    binding.spec.promise_ref.name = promise.into();
    binding.spec.resource_ref.namespace = namespace.into();
    binding.spec.resource_ref.name = name.into();
    binding.spec.version = version.into();
    binding.status.get_or_insert_default().last_applied_version = Some(version.into());
    binding
}

/// Returns the revision `<promise>-<version>`.
pub fn revision(promise: &str, version: &str) -> PromiseRevision {
    let mut spec = PromiseRevisionSpec { version: version.into(), ..PromiseRevisionSpec::default() };
    spec.promise_ref.name = promise.into();
    PromiseRevision::new(&format!("{promise}-{version}"), spec)
}
