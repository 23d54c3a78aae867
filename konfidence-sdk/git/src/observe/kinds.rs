//! The observed kinds with their whole status, which the types of other domains leave out.

use std::borrow::Cow;

use k8s_openapi::api::apps::v1 as apps;
use k8s_openapi::api::batch::v1 as batch;
use k8s_openapi::api::core::v1 as core;
use konfidence_types::deployer;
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
}

macro_rules! kinds {
    ($($module:ident::$name:ident),+) => {$(
        #[doc = concat!("An observed `", stringify!($name), "`.")]
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
        pub struct $name(pub(crate) Body);

        impl Resource for $name {
            type DynamicType = ();
            type Scope = NamespaceResourceScope;

            fn kind((): &()) -> Cow<'_, str> { $module::$name::kind(&()) }
            fn group((): &()) -> Cow<'_, str> { $module::$name::group(&()) }
            fn version((): &()) -> Cow<'_, str> { $module::$name::version(&()) }
            fn plural((): &()) -> Cow<'_, str> { $module::$name::plural(&()) }
            fn meta(&self) -> &ObjectMeta { &self.0.metadata }
            fn meta_mut(&mut self) -> &mut ObjectMeta { &mut self.0.metadata }
        }
    )+};
}

kinds!(
    deployer::Application,
    deployer::HelmRelease,
    deployer::Kustomization,
    apps::Deployment,
    apps::StatefulSet,
    apps::DaemonSet,
    batch::CronJob,
    batch::Job,
    core::Pod
);
