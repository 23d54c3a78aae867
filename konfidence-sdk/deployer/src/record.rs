//! The record of a deployment: the objects of one vector as they are to be, in a ConfigMap beside the templates (R91).
//!
//! These objects act with the rights of Flux or Argo CD, so the record is kept where tenants cannot write.

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::store::Key;
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::deployer::Workload;
use konfidence_types::label;
use kube::core::{ObjectMeta, ResourceExt};
use serde::{Deserialize, Serialize};

use super::{MANAGER, WorkloadKind};

const DATA_KEY: &str = "record.json";

#[derive(Serialize, Deserialize, Clone, Debug, PartialEq)]
#[serde(rename_all = "camelCase")]
pub(super) struct Record {
    pub(super) vector: String,
    /// The uid of the VectorDeployment for which the record was first written.
    pub(super) deployment_uid: String,
    /// A hash of the template's objects, to notice a change. Empty if the objects are older than their record.
    pub(super) template_hash: String,
    /// The objects, with all placeholders replaced, without a namespace and an owner.
    pub(super) objects: Vec<Workload>,
    /// A sentence for each suspended object, which names what would stay if the vector were retired now (R93).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) suspended: Vec<String>,
}

impl Record {
    pub(super) fn new<'a>(
        deployment: &VectorDeployment,
        template_hash: &str,
        objects: impl IntoIterator<Item = &'a Workload>,
    ) -> Self {
        let unowned = |object: &Workload| {
            let mut object = object.clone();
            (object.metadata.namespace, object.metadata.owner_references) = (None, None);
            object
        };
        Self {
            vector: deployment.spec.vector.clone(),
            deployment_uid: deployment.uid().unwrap_or_default(),
            template_hash: template_hash.to_owned(),
            objects: objects.into_iter().map(unowned).collect(),
            suspended: Vec::new(),
        }
    }

    /// Returns where the record of `deployment` is. The name of a namespace has no dot, so the name can be split again.
    pub(super) fn key(template_namespace: &str, deployment: &Key<VectorDeployment>) -> Key<ConfigMap> {
        Key::new(template_namespace, format!("{}.{}", deployment.namespace(), deployment.name()))
    }

    /// Returns the VectorDeployment whose record `map` is, if it is one.
    pub(super) fn deployment_of(map: &ConfigMap) -> Option<Key<VectorDeployment>> {
        let is_ours = map.labels().get(label::MANAGED_BY).is_some_and(|manager| manager == MANAGER);
        let (namespace, id) = map.metadata.name.as_deref().filter(|_| is_ours)?.split_once('.')?;
        Some(Key::new(namespace, id))
    }

    /// Parses a record. A damaged one counts as absent, and is written again from the objects or the template.
    pub(super) fn parse(map: &ConfigMap) -> Option<Self> {
        let record: Self = serde_json::from_str(map.data.as_ref()?.get(DATA_KEY)?).ok()?;
        (!record.objects.is_empty()).then_some(record)
    }

    /// Returns whether the record has objects of exactly these kinds and names.
    pub(super) fn has_names_of(&self, objects: &[(WorkloadKind, Workload)]) -> bool {
        let is_recorded = |object: &Workload| {
            self.objects.iter().any(|it| it.kind == object.kind && it.metadata.name == object.metadata.name)
        };
        self.objects.len() == objects.len() && objects.iter().all(|(_, object)| is_recorded(object))
    }

    pub(super) fn to_config_map(&self, key: &Key<ConfigMap>) -> ConfigMap {
        let metadata = ObjectMeta {
            namespace: Some(key.namespace().to_owned()),
            name: Some(key.name().to_owned()),
            labels: Some([(label::MANAGED_BY.into(), MANAGER.into())].into()),
            ..ObjectMeta::default()
        };
        let data = [(DATA_KEY.into(), serde_json::to_string(self).unwrap_or_default())].into();
        ConfigMap { metadata, data: Some(data), ..ConfigMap::default() }
    }
}
