//! The fields by which one object names another, apart from those of pods and routes.

use serde_json::Value;

use crate::object::json::{items, text};
use crate::object::{Id, Object, RBAC, Type};

/// The kinds that are named, each with its group and whether it has a namespace.
const TARGETS: &[(&str, &[&str], bool)] = &[
    ("", &["ConfigMap", "Secret", "Service", "ServiceAccount"], true),
    ("", &["PersistentVolume"], false),
    ("apps", &["Deployment", "StatefulSet", "DaemonSet"], true),
    ("argoproj.io", &["AppProject"], true),
    ("cert-manager.io", &["Issuer"], true),
    ("cert-manager.io", &["ClusterIssuer"], false),
    ("external-secrets.io", &["SecretStore"], true),
    ("external-secrets.io", &["ClusterSecretStore"], false),
    ("gateway.networking.k8s.io", &["Gateway"], true),
    ("helm.toolkit.fluxcd.io", &["HelmRelease"], true),
    ("kustomize.toolkit.fluxcd.io", &["Kustomization"], true),
    ("networking.k8s.io", &["IngressClass"], false),
    ("postgresql.cnpg.io", &["Cluster"], true),
    (RBAC, &["Role"], true),
    (RBAC, &["ClusterRole"], false),
    ("scheduling.k8s.io", &["PriorityClass"], false),
    ("source.toolkit.fluxcd.io", &["GitRepository", "HelmRepository", "OCIRepository"], true),
    ("storage.k8s.io", &["StorageClass"], false),
    ("traefik.io", &["Middleware"], true),
];

/// The kinds that have a field, its path, and the kind that it names by default. A path passes through lists, and ends in a name or in
/// a map with `name`, `kind` and `namespace`.
const FIELDS: &[(&[&str], &str, &str)] = &[
    (&["Application"], "spec.project", "AppProject"),
    (&["Certificate"], "spec.issuerRef", "Issuer"),
    (&["Deployment", "StatefulSet", "DaemonSet", "Job"], "spec.template.spec.priorityClassName", "PriorityClass"),
    (&["ExternalSecret"], "spec.secretStoreRef", "SecretStore"),
    (&["HelmRelease"], "spec.chart.spec.sourceRef", ""),
    (&["HelmRelease"], "spec.chartRef", ""),
    (&["HelmRelease"], "spec.dependsOn", "HelmRelease"),
    (&["HelmRelease"], "spec.valuesFrom", ""),
    (&["HorizontalPodAutoscaler", "ScaledObject"], "spec.scaleTargetRef", "Deployment"),
    (&["HTTPRoute", "GRPCRoute", "TCPRoute", "TLSRoute"], "spec.parentRefs", "Gateway"),
    (&["Ingress"], "spec.ingressClassName", "IngressClass"),
    (&["IngressRoute"], "spec.routes.middlewares", "Middleware"),
    (&["Kustomization"], "spec.dependsOn", "Kustomization"),
    (&["Kustomization"], "spec.postBuild.substituteFrom", ""),
    (&["Kustomization"], "spec.sourceRef", ""),
    (&["Middleware"], "spec.chain.middlewares", "Middleware"),
    (&["PersistentVolumeClaim"], "spec.storageClassName", "StorageClass"),
    (&["PersistentVolumeClaim"], "spec.volumeName", "PersistentVolume"),
    (&["Pooler", "ScheduledBackup"], "spec.cluster", "Cluster"),
    (&["RoleBinding", "ClusterRoleBinding"], "roleRef", ""),
    (&["RoleBinding", "ClusterRoleBinding"], "subjects", ""),
    (&["StatefulSet"], "spec.volumeClaimTemplates.spec.storageClassName", "StorageClass"),
];

const ANNOTATIONS: [(&str, &str); 2] =
    [("cert-manager.io/cluster-issuer", "ClusterIssuer"), ("cert-manager.io/issuer", "Issuer")];
const MIDDLEWARES: &str = "traefik.ingress.kubernetes.io/router.middlewares";

/// Returns what an object in `namespace` names, each with its field.
pub(in crate::judge) fn of(object: &Object, namespace: &str) -> Vec<(Id, &'static str)> {
    let mut found = Vec::new();
    for (_, path, default) in FIELDS.iter().filter(|(kinds, ..)| kinds.contains(&object.kind_name())) {
        let values = path.split('.').fold(vec![object.json()], |values, name| {
            let members = values.into_iter().filter_map(|value| value.get(name));
            members
                .flat_map(|member| if member.is_array() { items(member) } else { std::slice::from_ref(member) })
                .collect()
        });
        for value in values.into_iter().filter(|value| value["optional"] != true) {
            let name = value.as_str().unwrap_or(text(&value["name"]));
            let part = |field: &str, default| value.get(field).and_then(Value::as_str).unwrap_or(default);
            found.extend(id_of(part("kind", default), part("namespace", namespace), name).map(|id| (id, *path)));
        }
    }
    let mut annotated: Vec<_> =
        ANNOTATIONS.iter().filter_map(|(name, kind)| id_of(kind, namespace, object.annotation(name)?)).collect();
    // Such a name has its namespace in front, after a dash that may also be a part of either.
    let middlewares = object.annotation(MIDDLEWARES).unwrap_or_default().split(',');
    annotated
        .extend(middlewares.filter_map(|entry| id_of("Middleware", "", entry.trim().strip_suffix("@kubernetescrd")?)));
    found.extend(annotated.into_iter().map(|id| (id, "metadata.annotations")));
    found
}

fn id_of(kind: &str, namespace: &str, name: &str) -> Option<Id> {
    let (group, _, has_namespace) = TARGETS.iter().find(|(_, kinds, _)| kinds.contains(&kind))?;
    let is_built_in = ["default", "admin", "cluster-admin", "edit", "view"].contains(&name)
        || name.starts_with("system")
        || name.starts_with("extension-apiserver");
    let is_plain = !name.is_empty() && !name.contains(['@', '$', '{']) && !namespace.contains('$');
    (is_plain && !is_built_in)
        .then(|| Type::new(group, kind).named(name).within(if *has_namespace { namespace } else { "" }))
}
