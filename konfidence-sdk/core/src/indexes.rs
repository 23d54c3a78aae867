//! The indexes of the kinds, beside no domain: two of them look Landscapes up.

use konfidence_types::policy::GateRecord;
use konfidence_types::{Landscape, SourceKind, SourceRef, TargetRef, VectorPromotion, VectorPromotionConfig};
use serde_json::Value;

use crate::naming::managed_namespace_stem;
use crate::store::Index;

/// Promotions by `spec.vectorPromotionConfigName`.
pub const PROMOTIONS_BY_CONFIG: Index<VectorPromotion> = Index::<VectorPromotion>::new("config", |object| {
    text(object, "/spec/vectorPromotionConfigName").into_iter().collect()
})
.typed(|it| vec![it.spec.vector_promotion_config_name.clone()])
.selectable("spec.vectorPromotionConfigName");
/// Promotions by the Stage that is their target, as `landscape/name`.
pub const PROMOTIONS_BY_TARGET: Index<VectorPromotion> =
    Index::<VectorPromotion>::new("target-stage", |object| stage_reference(object, "/spec/target"))
        .typed(|it| joined(&it.spec.target.landscape, &it.spec.target.name))
        .selectable_name("spec.target.name");
/// Promotions by the name of their target, which an app has in all Landscapes.
pub const PROMOTIONS_BY_APP: Index<VectorPromotion> =
    Index::<VectorPromotion>::new("app", |object| Vec::from_iter(text(object, "/spec/target/name")))
        .typed(|it| vec![it.spec.target.name.clone()])
        .selectable("spec.target.name");
/// Promotions by every Landscape that they refer to.
pub const PROMOTIONS_BY_LANDSCAPE: Index<VectorPromotion> =
    Index::<VectorPromotion>::new("landscape", landscapes).typed(|it| landscapes_of(&it.spec.source, &it.spec.target));
/// Promotions by the Stage that their start stored, `status.promotedStageRef`, as `namespace/name`.
pub const PROMOTIONS_BY_PROMOTED_STAGE: Index<VectorPromotion> =
    Index::<VectorPromotion>::new("promoted-stage", |object| {
        match (text(object, "/status/promotedStageRef/namespace"), text(object, "/status/promotedStageRef/name")) {
            (Some(namespace), Some(name)) => joined(&namespace, &name),
            _ => Vec::new(),
        }
    })
    .typed(|it| {
        let stage = it.status.as_ref().and_then(|status| status.promoted_stage_ref.as_ref());
        stage.map(|stage| joined(&stage.namespace, &stage.name)).unwrap_or_default()
    })
    .selectable_name("status.promotedStageRef.name");

/// Configs by the name of the `VectorTemplate` that is their source.
pub const CONFIGS_BY_SOURCE_TEMPLATE: Index<VectorPromotionConfig> =
    Index::<VectorPromotionConfig>::new("source-template", |object| {
        match text(object, "/spec/source/kind").as_deref() {
            Some("VectorTemplate") => text(object, "/spec/source/name").into_iter().collect(),
            _ => Vec::new(),
        }
    })
    .typed(|it| {
        Vec::from_iter((it.spec.source.kind == SourceKind::VectorTemplate).then(|| it.spec.source.name.clone()))
    })
    .selectable("spec.source.name");
/// Configs by the Stage that is their source, as `landscape/name`.
pub const CONFIGS_BY_SOURCE_STAGE: Index<VectorPromotionConfig> =
    Index::<VectorPromotionConfig>::new("source-stage", |object| stage_reference(object, "/spec/source"))
        .typed(|it| match &it.spec.source {
            SourceRef { kind: SourceKind::Stage, name, landscape: Some(landscape) } => joined(landscape, name),
            _ => Vec::new(),
        })
        .selectable_name("spec.source.name");
/// Configs by the Stage that is their target, as `landscape/name`.
pub const CONFIGS_BY_TARGET: Index<VectorPromotionConfig> =
    Index::<VectorPromotionConfig>::new("target-stage", |object| stage_reference(object, "/spec/target"))
        .typed(|it| joined(&it.spec.target.landscape, &it.spec.target.name))
        .selectable_name("spec.target.name");
/// Configs by the name of their target.
pub const CONFIGS_BY_APP: Index<VectorPromotionConfig> =
    Index::<VectorPromotionConfig>::new("app", |object| Vec::from_iter(text(object, "/spec/target/name")))
        .typed(|it| vec![it.spec.target.name.clone()])
        .selectable("spec.target.name");
/// Configs by every Landscape that they refer to.
pub const CONFIGS_BY_LANDSCAPE: Index<VectorPromotionConfig> =
    Index::<VectorPromotionConfig>::new("landscape", landscapes)
        .typed(|it| landscapes_of(&it.spec.source, &it.spec.target));

/// Landscapes by the namespace that they manage, `status.namespace`.
pub const LANDSCAPES_BY_NAMESPACE: Index<Landscape> =
    Index::new("managed-namespace", |object| text(object, "/status/namespace").into_iter().collect())
        .selectable("status.namespace");
/// Landscapes by the namespace that they want (R60): the recorded one, else the one asked for, else the stem of the
/// derived name, since an index sees one object and the rest of that name depends on another.
pub const LANDSCAPES_BY_WANTED_NAMESPACE: Index<Landscape> = Index::new("wanted-namespace", |object| {
    let filled = |at| text(object, at).filter(|value| !value.is_empty());
    filled("/status/namespace")
        .or_else(|| filled("/spec/namespace"))
        .or_else(|| text(object, "/metadata/name").map(|name| managed_namespace_stem(&name)))
        .into_iter()
        .collect()
});

/// Records by their stage, as `landscape/name` or `Order/name`.
pub const RECORDS_BY_STAGE: Index<GateRecord> =
    Index::<GateRecord>::new("stage", |object| text(object, "/spec/stage").into_iter().collect())
        .typed(|record| vec![record.spec.stage.clone()])
        .selectable("spec.stage");

/// As [`Value::pointer`], less its escapes and the copies that they take: indexes are read at every write.
fn at<'a>(object: &'a Value, path: &str) -> Option<&'a Value> {
    path.split('/').skip(1).try_fold(object, |value, field| value.get(field))
}

fn text(object: &Value, path: &str) -> Option<String> {
    at(object, path).and_then(Value::as_str).map(str::to_owned)
}

/// Returns `landscape/name` of a Stage reference.
fn stage_reference(object: &Value, path: &str) -> Vec<String> {
    let Some(reference) = at(object, path) else { return Vec::new() };
    match (at(reference, "/kind").and_then(Value::as_str), text(reference, "/landscape"), text(reference, "/name")) {
        (Some("Stage"), Some(landscape), Some(name)) => joined(&landscape, &name),
        _ => Vec::new(),
    }
}

/// Returns the Landscapes that a config or a promotion refers to.
fn landscapes(object: &Value) -> Vec<String> {
    let mut found: Vec<_> =
        ["/spec/source/landscape", "/spec/target/landscape"].iter().filter_map(|at| text(object, at)).collect();
    found.dedup();
    found
}

fn landscapes_of(source: &SourceRef, target: &TargetRef) -> Vec<String> {
    source.landscape.iter().filter(|it| **it != target.landscape).chain([&target.landscape]).cloned().collect()
}

fn joined(scope: &str, name: &str) -> Vec<String> {
    vec![[scope, name].join("/")]
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::store::Object;

    fn compare<K: Object>(object: &Value, indexes: &[Index<K>]) {
        for index in indexes {
            assert_eq!(index.typed.unwrap()(&K::deserialize(object).unwrap()), (index.values)(object), "{index:?}");
        }
    }

    #[test]
    fn parsed_objects_have_the_values_of_their_json() {
        let started = json!({"promotedStageRef": {"kind": "Stage", "namespace": "bakery-eu", "name": "test"}});
        for kind in ["Stage", "VectorTemplate"] {
            for (landscape, status) in [(None, Value::Null), (Some("eu"), json!({})), (Some("us"), started.clone())] {
                let it = json!({"metadata": {}, "status": status, "spec": {
                    "vectorPromotionConfigName": "to-test", "vector": "menu:1", "sequence": 1,
                    "source": {"kind": kind, "name": "dev", "landscape": landscape},
                    "target": TargetRef::stage("eu", "test"),
                }});
                compare(
                    &it,
                    &[
                        PROMOTIONS_BY_APP,
                        PROMOTIONS_BY_CONFIG,
                        PROMOTIONS_BY_TARGET,
                        PROMOTIONS_BY_LANDSCAPE,
                        PROMOTIONS_BY_PROMOTED_STAGE,
                    ],
                );
                compare(
                    &it,
                    &[
                        CONFIGS_BY_APP,
                        CONFIGS_BY_SOURCE_TEMPLATE,
                        CONFIGS_BY_SOURCE_STAGE,
                        CONFIGS_BY_TARGET,
                        CONFIGS_BY_LANDSCAPE,
                    ],
                );
            }
        }
    }
}
