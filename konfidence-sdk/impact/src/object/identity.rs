//! What identifies an object. Two groups may have a kind of one name, as Knative has a Service.

use std::fmt;

use serde::Serialize;

use super::{Object, RBAC};

/// A group and a kind.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Type<'a> {
    pub kind: &'a str,
    pub group: &'a str,
}

/// An object within its namespace.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key<'a> {
    pub type_: Type<'a>,
    pub name: &'a str,
}

/// An object within its cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Id {
    /// Empty if its kind has none.
    pub namespace: String,
    pub kind: String,
    pub group: String,
    pub name: String,
}

impl Type<'static> {
    pub const ACCOUNT: Self = Self::new("", "ServiceAccount");
    pub const CLAIM: Self = Self::new("", "PersistentVolumeClaim");
    pub const CONFIG_MAP: Self = Self::new("", "ConfigMap");
    pub const NAMESPACE: Self = Self::new("", "Namespace");
    pub const QUOTA: Self = Self::new("", "ResourceQuota");
    pub const SECRET: Self = Self::new("", "Secret");
    pub const SERVICE: Self = Self::new("", "Service");
    pub const VOLUME: Self = Self::new("", "PersistentVolume");
    pub const CRD: Self = Self::new("apiextensions.k8s.io", "CustomResourceDefinition");
    pub const ROLE_BINDING: Self = Self::new(RBAC, "RoleBinding");
    pub const CLUSTER_ROLE_BINDING: Self = Self::new(RBAC, "ClusterRoleBinding");
    pub const APPLICATION: Self = Self::new("argoproj.io", "Application");
    pub const APPLICATION_SET: Self = Self::new("argoproj.io", "ApplicationSet");
    pub const HELM_RELEASE: Self = Self::new("helm.toolkit.fluxcd.io", "HelmRelease");
    pub const KUSTOMIZATION: Self = Self::new("kustomize.toolkit.fluxcd.io", "Kustomization");
    pub const OCI_REPOSITORY: Self = Self::new("source.toolkit.fluxcd.io", "OCIRepository");
    pub const STAGE: Self = Self::new("konfidence.cloud", "Stage");
    /// It is no kind, but a finding may be about a whole release.
    pub const RELEASE: Self = Self::new("helm.sh", "Helm release");
}

impl<'a> Type<'a> {
    pub const fn new(group: &'a str, kind: &'a str) -> Self {
        Self { kind, group }
    }

    /// The kinds of `extensions` were other names for the same objects.
    pub fn of(api_version: &'a str, kind: &'a str) -> Self {
        let group = match (api_version.split_once('/').map_or("", |(group, _)| group), kind) {
            ("extensions", "Ingress" | "NetworkPolicy") => "networking.k8s.io",
            ("extensions", "PodSecurityPolicy") => "policy",
            ("extensions", _) => "apps",
            (group, _) => group,
        };
        Self { kind, group }
    }

    pub fn named(self, name: &'a str) -> Key<'a> {
        Key { type_: self, name }
    }

    /// Returns whether Argo CD or Flux installs further objects for one of this kind.
    pub fn installs(self) -> bool {
        konfidence_sdk_base::stores::installs(self.group, self.kind)
    }
}

impl<'a> Key<'a> {
    /// Reads the `KIND NAME` by which a record names a workload.
    pub fn of_workload(title: &'a str) -> Self {
        let (kind, name) = title.split_once(' ').unwrap_or_default();
        Type::new("apps", kind).named(name)
    }

    pub fn within(self, namespace: &str) -> Id {
        Id {
            namespace: namespace.into(),
            kind: self.type_.kind.into(),
            group: self.type_.group.into(),
            name: self.name.into(),
        }
    }
}

impl Id {
    pub fn of(object: &Object, default_namespace: &str, is_cluster_wide: bool) -> Self {
        let own = object.json()["metadata"]["namespace"].as_str().filter(|name| !name.is_empty());
        object.key().within(if is_cluster_wide { "" } else { own.unwrap_or(default_namespace) })
    }

    pub fn key(&self) -> Key<'_> {
        Type::new(&self.group, &self.kind).named(&self.name)
    }
}

#[doc(hidden)]
impl Object {
    pub fn type_(&self) -> Type<'_> {
        self.key().type_
    }

    pub fn key(&self) -> Key<'_> {
        self.id.key()
    }
}

impl<'a> From<&'a Object> for Key<'a> {
    fn from(object: &'a Object) -> Self {
        object.key()
    }
}

impl fmt::Display for Key<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.type_.kind, self.name)
    }
}
