//! Plain manifests: the chart, rendered with the values of `deploy/chart/ci/manifests-values.yaml`.

use std::fs;
use std::path::Path;

use crate::generated::{Files, bring_up_to_date, header};
use crate::{TaskError, TaskResult, facts, program};

const NAMESPACE: &str = "konfidence-system";

/// Templates that can be applied only where another product is installed, and their folders.
const OPTIONAL: [(&str, &str); 2] = [("local-roles.yaml", "kratix"), ("monitoring.yaml", "monitoring")];

/// Writes `deploy/manifests` and `deploy/kustomization.yaml`, or with `check` fails if they are stale.
pub(crate) fn run(root: &Path, check: bool) -> TaskResult {
    if check && !program::has("helm", "the check of deploy/manifests")? {
        return Ok(());
    }
    let mut helm = program::command("helm", &root.join("deploy/chart"));
    helm.args(["template", "konfidence", ".", "--namespace", NAMESPACE]);
    let output = helm.arg("--values=ci/manifests-values.yaml").output();
    let output = output.map_err(|error| TaskError::new(format!("helm: {error}; run `cargo xtask tools`")))?;
    if !output.status.success() {
        return Err(TaskError::new(String::from_utf8_lossy(&output.stderr)));
    }
    let mut files = Files::new();
    let mut add = |name: &str, document: &str| {
        files.entry(name.to_owned()).or_insert_with(|| header("manifests")).extend(["---\n", document.trim(), "\n"]);
    };
    // `kubectl apply` applies a folder by name, and the namespace has to come before its objects.
    add("0-namespace.yaml", &format!("apiVersion: v1\nkind: Namespace\nmetadata:\n  name: {NAMESPACE}"));
    let rendered = String::from_utf8_lossy(&output.stdout);
    for (name, document) in rendered.split("---\n# Source: konfidence/templates/").filter_map(|it| it.split_once('\n'))
    {
        add(name, document);
    }
    let folder = root.join("deploy/manifests");
    for (name, below) in OPTIONAL {
        let optional = Files::from_iter(files.remove_entry(name));
        bring_up_to_date(&folder.join(below), "manifests", &|| Ok(optional.clone()), check)?;
    }
    bring_up_to_date(&folder, "manifests", &|| Ok(files.clone()), check)?;
    write_kustomization(root, &files, check)
}

/// Lists the definitions and `manifests` for kustomize. The list lies outside their folders, since `kubectl apply -f`
/// would take it for a manifest.
fn write_kustomization(root: &Path, manifests: &Files, check: bool) -> TaskResult {
    let mut text = header("manifests");
    text.push_str("apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources:\n");
    for (folder, files) in [("crds", &facts::get(root)?.definitions), ("manifests", manifests)] {
        text.extend(files.keys().map(|name| format!("- {folder}/{name}\n")));
    }
    let path = root.join("deploy/kustomization.yaml");
    if !check {
        return fs::write(&path, text).map_err(|error| TaskError::new(format!("{}: {error}", path.display())));
    }
    if fs::read_to_string(&path).is_ok_and(|present| present == text) {
        return Ok(());
    }
    Err(TaskError::new(format!("{} is stale; run `cargo xtask manifests`", path.display())))
}
