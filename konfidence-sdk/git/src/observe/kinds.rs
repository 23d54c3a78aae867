//! The observed kinds with their whole status, which the types of other domains leave out.

use std::borrow::Cow;

use kube::Resource;
use kube::core::{NamespaceResourceScope, ObjectMeta};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// An object of any of these kinds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Body {
    pub(crate) metadata: ObjectMeta,
    pub(crate) spec: Value,
    pub(crate) status: Value,
    /// The sync that Argo CD has been asked for.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub(crate) operation: Value,
}

impl Body {
    pub(crate) fn name(&self) -> &str {
        self.metadata.name.as_deref().unwrap_or_default()
    }

    pub(crate) fn namespace(&self) -> &str {
        self.metadata.namespace.as_deref().unwrap_or_default()
    }

    pub(crate) fn label(&self, name: &str) -> Option<&str> {
        self.metadata.labels.as_ref()?.get(name).map(String::as_str)
    }

    /// Returns the name of its owner of this `kind`.
    pub(crate) fn owner(&self, kind: &str) -> Option<&str> {
        self.metadata.owner_references.iter().flatten().find(|owner| owner.kind == kind).map(|owner| &*owner.name)
    }
}

macro_rules! kinds {
    ($($name:ident: $group:literal $version:literal $plural:literal),+ $(,)?) => {$(
        #[doc = concat!("An observed `", stringify!($name), "`.")]
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
        pub struct $name(pub(crate) Body);

        impl Resource for $name {
            type DynamicType = ();
            type Scope = NamespaceResourceScope;

            fn kind((): &()) -> Cow<'_, str> { stringify!($name).into() }
            fn group((): &()) -> Cow<'_, str> { $group.into() }
            fn version((): &()) -> Cow<'_, str> { $version.into() }
            fn plural((): &()) -> Cow<'_, str> { $plural.into() }
            fn meta(&self) -> &ObjectMeta { &self.0.metadata }
            fn meta_mut(&mut self) -> &mut ObjectMeta { &mut self.0.metadata }
        }
    )+};
}

kinds!(
    Application: "argoproj.io" "v1alpha1" "applications",
    HelmRelease: "helm.toolkit.fluxcd.io" "v2" "helmreleases",
    Kustomization: "kustomize.toolkit.fluxcd.io" "v1" "kustomizations",
    Deployment: "apps" "v1" "deployments",
    StatefulSet: "apps" "v1" "statefulsets",
    DaemonSet: "apps" "v1" "daemonsets",
    CronJob: "batch" "v1" "cronjobs",
    Job: "batch" "v1" "jobs",
    Pod: "" "v1" "pods",
    Rollout: "argoproj.io" "v1alpha1" "rollouts",
    Canary: "flagger.app" "v1beta1" "canaries",
);

/// The API groups whose objects start no pod with a team's image, or pass it on to an object that a stage observes.
const GROUPS_WITHOUT_PODS: &str = "k8s.io fluxcd.io fluxcd.controlplane.io flagger.app keda.sh cert-manager.io \
    external-secrets.io bitnami.com secrets.hashicorp.com secrets-store.csi.x-k8s.io istio.io linkerd.io traefik.io \
    projectcontour.io envoyproxy.io cilium.io route.openshift.io gke.io k8s.aws";
/// Such kinds of other groups.
const KINDS_WITHOUT_PODS: &str =
    "Application ApplicationSet AppProject AnalysisTemplate ServiceMonitor PodMonitor PrometheusRule BackendConfig";

/// Returns whether a custom resource may start pods. Of most kinds that is not known.
pub(super) fn may_start_pods(group: &str, kind: &str) -> bool {
    let is_in = |parent: &str| group.strip_suffix(parent).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    let is_harmless = GROUPS_WITHOUT_PODS.split(' ').any(is_in) || KINDS_WITHOUT_PODS.split(' ').any(|it| it == kind);
    kind == "ScaledJob" || (group.contains('.') && !is_harmless)
}
