//! The immutable fields of Kubernetes' own kinds, for a prediction without a server.

use serde_json::{Map, Value, json};

use crate::object::json::items;
use crate::object::view::{Config, ServiceSpec};
use crate::object::{Kind, Object, differs};

/// The fields of each kind that cannot change, each with the text that its absence stands for. `None`: the server then
/// chooses the value, or keeps it.
const FIXED: &[(Kind, &str, Option<&str>)] = &[
    (Kind::Claim, "spec.accessModes", None),
    (Kind::Claim, "spec.dataSource", None),
    (Kind::Claim, "spec.dataSourceRef", None),
    (Kind::Claim, "spec.selector", None),
    (Kind::Claim, "spec.storageClassName", None),
    (Kind::Claim, "spec.volumeMode", Some("Filesystem")),
    (Kind::Claim, "spec.volumeName", None),
    (Kind::DaemonSet, "spec.selector", None),
    (Kind::Deployment, "spec.selector", None),
    (Kind::RoleBinding, "roleRef.kind", None),
    (Kind::RoleBinding, "roleRef.name", None),
    (Kind::Secret, "type", Some("Opaque")),
    (Kind::Service, "spec.loadBalancerClass", None),
    (Kind::StatefulSet, "spec.podManagementPolicy", Some("OrderedReady")),
    (Kind::StatefulSet, "spec.selector", None),
    (Kind::StatefulSet, "spec.serviceName", Some("")),
];

/// The same for kinds without a namespace.
const FIXED_IN_CLUSTER: &[(&str, &[&str])] = &[
    ("ClusterRoleBinding", &["roleRef.name"]),
    ("CustomResourceDefinition", &["spec.scope"]),
    ("IngressClass", &["spec.controller"]),
    ("PersistentVolume", &["spec.csi", "spec.hostPath.path", "spec.local", "spec.nfs", "spec.volumeMode"]),
    ("PriorityClass", &["value"]),
    ("StorageClass", &["parameters", "provisioner", "reclaimPolicy", "volumeBindingMode"]),
];

/// Returns the immutable fields that differ. `with_sizes` says whether the sizes in `volumeClaimTemplates` count.
pub(crate) fn changed_immutable_fields(running: &Object, wanted: &Object, with_sizes: bool) -> Vec<&'static str> {
    let mut changed = Vec::new();
    let of_cluster = FIXED_IN_CLUSTER.iter().filter(|(kind, _)| wanted.kind_name() == *kind);
    let of_cluster = of_cluster.flat_map(|(_, paths)| paths.iter().map(|path| (*path, None)));
    let fixed = FIXED.iter().filter(|(kind, ..)| wanted.is(*kind)).map(|(_, path, default)| (*path, *default));
    for (path, default) in fixed.chain(of_cluster) {
        let values = [running, wanted].map(|object| field(object, path, default));
        if let [Some(before), Some(after)] = values
            && differs(running, &before, &after)
        {
            changed.push(path);
        }
    }

    match wanted.kind {
        Kind::StatefulSet
            if running.json()["spec"]["volumeClaimTemplates"] != wanted.json()["spec"]["volumeClaimTemplates"] =>
        {
            let [before, after] = [running, wanted].map(|set| claim_templates(set, with_sizes));
            changed.extend(differs(running, &before, &after).then_some("spec.volumeClaimTemplates"));
        }
        Kind::Service => {
            let [old, new] = [running, wanted].map(Object::spec::<ServiceSpec<'_>>);
            let [before, after] = [old, new].map(ServiceSpec::cluster_ip);
            let is_alias = old.is_alias() || new.is_alias();
            let needs_address = ["LoadBalancer", "NodePort"].contains(&new.type_());
            let is_other = if after.is_empty() {
                before == "None" && needs_address
            } else {
                before != after && is_known(before, after)
            };
            changed.extend((!is_alias && is_other).then_some("spec.clusterIP"));
        }
        Kind::ConfigMap | Kind::Secret if running.view::<Config<'_>>().is_immutable() => {
            let [before, after] = [running, wanted].map(|config| {
                let texts: Map<_, _> =
                    config.entries().into_iter().map(|(key, text)| (key.into(), text.into())).collect();
                json!([texts, config.json()["binaryData"]])
            });
            changed.extend(differs(running, &before, &after).then_some("data"));
        }
        _ => {}
    }
    changed
}

/// Returns whether two addresses of a Service are certain to differ. Files may begin to name the one that it has been given.
fn is_known(before: &str, after: &str) -> bool {
    !before.is_empty() || after == "None"
}

fn field(object: &Object, path: &str, default: Option<&str>) -> Option<Value> {
    let value = path.split('.').fold(object.json(), |value, name| &value[name]);
    if value.is_null() { default.map(Value::from) } else { Some(value.clone()) }
}

/// Returns what counts in the `volumeClaimTemplates` of a StatefulSet.
fn claim_templates(set: &Object, with_sizes: bool) -> Value {
    let essence = |template: &Value| {
        let (metadata, spec) = (&template["metadata"], &template["spec"]);
        json!({
            "name": metadata["name"],
            "labels": metadata["labels"],
            "annotations": metadata["annotations"],
            "modes": spec["accessModes"],
            "class": spec["storageClassName"],
            "resources": with_sizes.then(|| &spec["resources"]),
        })
    };
    items(&set.json()["spec"]["volumeClaimTemplates"]).iter().map(essence).collect()
}
