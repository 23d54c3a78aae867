//! Definitions and objects of the kinds of Argo CD, for clusters that do not have it.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_types::pipeline::argocd::{AppProject, AppProjectSpec};
use serde_json::{Value, json};

/// Returns minimal definitions of Application and AppProject that accept any content. Never install them where Argo CD
/// runs: they would replace its own.
pub fn definitions() -> Vec<CustomResourceDefinition> {
    let column = |name, path| json!({"name": name, "type": "string", "jsonPath": path});
    let columns =
        json!([column("Sync Status", ".status.sync.status"), column("Health Status", ".status.health.status")]);
    let kinds =
        [("Application", "applications", "app", columns), ("AppProject", "appprojects", "appproj", Value::Null)];
    let definition = |(kind, plural, short, columns): (&str, &str, &str, Value)| {
        let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
        let version = json!({"name": "v1alpha1", "served": true, "storage": true, "schema": schema, "additionalPrinterColumns": columns});
        let names = json!({"kind": kind, "plural": plural, "shortNames": [short]});
        let spec = json!({"group": "argoproj.io", "scope": "Namespaced", "names": names, "versions": [version]});
        serde_json::from_value(json!({"metadata": {"name": format!("{plural}.argoproj.io")}, "spec": spec})).ok()
    };
    kinds.into_iter().filter_map(definition).collect()
}

/// Returns the project `default` in Argo CD's `namespace`, which admits every namespace.
pub fn default_project(namespace: &str) -> AppProject {
    let mut project = AppProject::new("default", AppProjectSpec::default());
    project.metadata.namespace = Some(namespace.to_owned());
    project.spec.source_namespaces = vec!["*".into()];
    project
}
