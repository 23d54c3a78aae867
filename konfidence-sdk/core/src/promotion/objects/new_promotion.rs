//! Construction of a new promotion: name, labels, owner and the fields copied from its config (P9 to P11, R13).

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference};
use konfidence_types::{
    SourceKind, TargetRef, VectorPromotion, VectorPromotionConfig, VectorPromotionSpec, annotation, label,
};
use kube::core::{Resource, ResourceExt};

use crate::naming;
use crate::promotion::snapshot::source::version_text;
use crate::store::Version;

/// Returns whether the promotions of `config` need approval. Unless `spec.requireApproval` is set, they do if the
/// source is a Stage, and do not if the source is a template.
pub fn requires_approval(config: &VectorPromotionConfig) -> bool {
    config.spec.require_approval.unwrap_or(config.spec.source.kind == SourceKind::Stage)
}

/// The fields of a new promotion that do not come from its config.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct NewPromotion {
    pub(crate) sequence: i64,
    pub(crate) vector: String,
    pub(crate) target: TargetRef,
    /// The state of the source that the decision saw; `None` if it does not resolve.
    pub(crate) source_version: Option<Version>,
    /// Annotations in addition to the stamps of R13.
    pub(crate) annotations: BTreeMap<String, String>,
}

/// Builds the promotion to be created. Its owner reference lets garbage collection remove it with its config (P45), and
/// does not block the config's deletion.
pub(crate) fn promotion(config: &VectorPromotionConfig, new: NewPromotion) -> VectorPromotion {
    let name = config.metadata.name.clone().unwrap_or_default();
    let mut annotations = new.annotations;
    if let Some(version) = &new.source_version {
        annotations.insert(annotation::SOURCE_VERSION.to_owned(), version_text(version));
    }
    if let Some(generation) = config.metadata.generation {
        annotations.insert(annotation::CONFIG_GENERATION.to_owned(), generation.to_string());
    }
    if requires_approval(config) {
        annotations.insert(annotation::REQUIRES_APPROVAL.to_owned(), true.to_string());
    }
    // The source will not serve a vector that overrules it, so a rollback would wait for ever (R70).
    if let Some(soak) = config.annotations().get(annotation::REQUIRE_SOURCE_ACTIVE)
        && !annotations.contains_key(annotation::OVERRULES)
    {
        annotations.insert(annotation::REQUIRE_SOURCE_ACTIVE.to_owned(), soak.clone());
    }
    VectorPromotion {
        metadata: ObjectMeta {
            name: Some(naming::promotion_name(&name, new.sequence)),
            namespace: config.metadata.namespace.clone(),
            labels: Some(BTreeMap::from([(label::CONFIG.to_owned(), naming::config_label(&name))])),
            annotations: Some(annotations),
            owner_references: Some(vec![OwnerReference {
                api_version: VectorPromotionConfig::api_version(&()).into_owned(),
                kind: VectorPromotionConfig::kind(&()).into_owned(),
                name: name.clone(),
                uid: config.metadata.uid.clone().unwrap_or_default(),
                controller: Some(true),
                block_owner_deletion: None,
            }]),
            ..ObjectMeta::default()
        },
        spec: VectorPromotionSpec {
            vector_promotion_config_name: name,
            source: config.spec.source.clone(),
            target: new.target,
            vector: new.vector,
            require_approval: requires_approval(config),
            sequence: new.sequence,
            ttl_after_finished: config.spec.ttl_after_finished,
        },
        status: None,
    }
}
