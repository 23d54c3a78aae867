//! RBAC, autoscalers, CRDs, and the kinds of Argo CD, Flux and other operators.

use super::{ConfigRef, LabelSelector, List, Map, Share};
use crate::object::{Key, RBAC, Type};

views! {
    Autoscaler {
        target_version: Option<&'a str> = "scaleTargetRef" / "apiVersion",
        target_kind: Option<&'a str> = "scaleTargetRef" / "kind",
        target_name: &'a str = "scaleTargetRef" / "name",
        min_replicas: Option<i64> = "minReplicas",
        min_of_keda: Option<i64> = "minReplicaCount",
    }
    Budget {
        selector: LabelSelector<'a> = "selector",
        min_available: Option<Share> = "minAvailable",
        max_unavailable: Option<Share> = "maxUnavailable",
    }
    /// A ConfigMap or a Secret.
    Config {
        type_: &'a str = "type",
        is_immutable: bool = "immutable",
        binary_data: Map<'a> = "binaryData",
    }
    Binding {
        role_kind: &'a str = "roleRef" / "kind",
        role_name: &'a str = "roleRef" / "name",
        subjects: List<'a, BindingSubject<'a>> = "subjects",
    }
    BindingSubject {
        kind: &'a str = "kind",
        name: &'a str = "name",
    }
    RoleRules {
        rules: List<'a, RoleRule<'a>> = "rules",
    }
    RoleRule {
        verbs: List<'a, &'a str> = "verbs",
        groups: List<'a, &'a str> = "apiGroups",
        resources: List<'a, &'a str> = "resources",
    }
    Definition {
        group: &'a str = "group",
        kind: &'a str = "names" / "kind",
    }
    /// The spec of an object for which an operator creates Secrets.
    SecretSource {
        secret_name: Option<&'a str> = "secretName",
        target: Option<&'a str> = "target" / "name",
        destination: Option<&'a str> = "destination" / "name",
        objects: List<'a, ConfigRef<'a>> = "secretObjects",
        templates: List<'a, ConfigRef<'a>> = "secretTemplates",
    }
    HelmRelease {
        is_suspended: bool = "suspend",
        release_name: Option<&'a str> = "releaseName",
        target_namespace: Option<&'a str> = "targetNamespace",
        storage_namespace: Option<&'a str> = "storageNamespace",
        chart: &'a str = "chart" / "spec" / "chart",
        source_kind: &'a str = "chart" / "spec" / "sourceRef" / "kind",
    }
    Kustomization {
        is_suspended: bool = "suspend",
        prunes: bool = "prune",
        deletion_policy: &'a str = "deletionPolicy",
    }
    Application {
        namespace: Option<&'a str> = "destination" / "namespace",
    }
    ApplicationSet {
        generators: List<'a, Generator<'a>> = "generators",
        name: &'a str = "template" / "metadata" / "name",
        finalizers: List<'a, &'a str> = "template" / "metadata" / "finalizers",
        preserves: bool = "syncPolicy" / "preserveResourcesOnDeletion",
        policy: &'a str = "syncPolicy" / "applicationsSync",
    }
    Generator {
        elements: Option<List<'a, Map<'a>>> = "list" / "elements",
        matrix: List<'a, Generator<'a>> = "matrix" / "generators",
        selector: Option<LabelSelector<'a>> = "selector",
    }
}

impl<'a> Autoscaler<'a> {
    pub(crate) fn target(self) -> Key<'a> {
        let version = self.target_version().filter(|version| version.contains('/')).unwrap_or("apps/v1");
        Type::of(version, self.target_kind().unwrap_or("Deployment")).named(self.target_name())
    }
}

impl<'a> Binding<'a> {
    pub(crate) fn role(self) -> Key<'a> {
        Type::new(RBAC, self.role_kind()).named(self.role_name())
    }
}

impl<'a> Definition<'a> {
    pub(crate) fn defined(self) -> Type<'a> {
        Type::new(self.group(), self.kind())
    }
}

impl<'a> SecretSource<'a> {
    pub(crate) fn names(self) -> impl Iterator<Item = &'a str> {
        let listed = self.objects().chain(self.templates()).map(|secret| secret.secret_name().or(secret.name()));
        [self.secret_name(), self.target(), self.destination()].into_iter().chain(listed).flatten()
    }
}
