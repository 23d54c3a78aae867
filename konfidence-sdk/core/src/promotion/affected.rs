//! Mapping from a changed object to the configs that it affects, by index and without polling (P3, P6, C3).

use std::collections::BTreeSet;

use k8s_openapi::api::core::v1::Namespace;
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate, annotation};
use kube::core::ResourceExt;
use serde::Deserialize;

use super::decide::clearance::is_new;
use super::objects::dropped_fields::trim_owners;
use super::objects::source_gate::awaits_source;
use super::snapshot::ring;
use super::snapshot::source::SourceKey;
use super::{PromotionStore, Promotions};
use crate::indexes::{
    CONFIGS_BY_LANDSCAPE, CONFIGS_BY_SOURCE_STAGE, CONFIGS_BY_SOURCE_TEMPLATE, CONFIGS_BY_TARGET,
    LANDSCAPES_BY_NAMESPACE, PROMOTIONS_BY_CONFIG, PROMOTIONS_BY_LANDSCAPE, PROMOTIONS_BY_PROMOTED_STAGE,
    PROMOTIONS_BY_TARGET,
};
use crate::kernel::ApiVerb::{Create, Delete, Get, Patch};
use crate::kernel::{Changed, KindUse, KindVisitor, Reader, keys};
use crate::marks::{GUARDED, Marked, REQUIRE_SOURCE_ROLLOUT};
use crate::release::deployed::is_failing;
use crate::release::stages::{recorded_namespace, trim_template};
use crate::store::{Index, Key, Listed, Object, Query, StoreError, narrowed};

type Read<'a> = Reader<'a, dyn PromotionStore>;
pub(super) type Keys = BTreeSet<Key<VectorPromotionConfig>>;

/// Promotions by the source Stage whose activation they wait for, as `landscape/name` (R70).
const PROMOTIONS_BY_AWAITED_SOURCE: Index<VectorPromotion> =
    Index::<VectorPromotion>::new("awaited-source", |object| {
        let gates = [annotation::REQUIRE_SOURCE_ACTIVE, REQUIRE_SOURCE_ROLLOUT.name()];
        let has_gate = gates.iter().any(|gate| object["metadata"]["annotations"].get(gate).is_some());
        let promotion = has_gate.then(|| narrowed(object)).flatten();
        promotion.as_ref().map(awaited_source).unwrap_or_default()
    })
    .typed(awaited_source)
    .selectable_name("spec.source.name");

fn awaited_source(promotion: &VectorPromotion) -> Vec<String> {
    let source = &promotion.spec.source;
    let landscape = source.landscape.iter().filter(|_| awaits_source(promotion));
    landscape.map(|landscape| format!("{landscape}/{}", source.name)).collect()
}

/// The Stages for which the Namespace of their project says whether they are guarded (G3).
const NEW_STAGES: Index<Stage> =
    Index::<Stage>::new("new", |object| Stage::deserialize(object).as_ref().map(newness).unwrap_or_default())
        .typed(newness);

fn newness(stage: &Stage) -> Vec<String> {
    Vec::from_iter(is_new(stage).then(|| "new".to_owned()))
}

/// Declares the kinds that a decision reads.
pub(super) fn kinds(kinds: &mut impl KindVisitor<Promotions>) {
    let config = KindUse::<VectorPromotionConfig, _>::watched(|read, config| match &config.object {
        Ok(readable) => Box::pin(by_config(read, readable)),
        Err(_) => keys([config.key.clone()]),
    });
    let indexes = [CONFIGS_BY_LANDSCAPE, CONFIGS_BY_SOURCE_STAGE, CONFIGS_BY_SOURCE_TEMPLATE, CONFIGS_BY_TARGET];
    let config = config.reading(&["/spec", "/status/sequence"]);
    let config = config.indexed(indexes).trimmed(trim_owners).packed().verbs([Get]).writing_status();
    kinds.kind(config.seen_by(|promotions, config, is_deleted| match &config.object {
        _ if is_deleted => promotions.inbox.config_is_gone(&config.key, uid(config)),
        Ok(config) => promotions.inbox.saw_config(config),
        // The inbox keeps the last readable state until the object is corrected or deleted.
        Err(_) => {}
    }));
    let promotion = KindUse::<VectorPromotion, _>::watched(|_, promotion| {
        if let Ok(promotion) = &promotion.object {
            return keys(by_promotion(promotion));
        }
        // Its config has to report that it is blocked.
        let config = promotion.text("/spec/vectorPromotionConfigName");
        keys(config.map(|config| Key::new(promotion.key.namespace(), config)))
    });
    let indexes = [PROMOTIONS_BY_CONFIG, PROMOTIONS_BY_LANDSCAPE, PROMOTIONS_BY_PROMOTED_STAGE, PROMOTIONS_BY_TARGET];
    let promotion = promotion.reading(&[
        "/spec",
        "/status/conditions",
        "/status/promotedStageRef/name",
        "/status/promotedStageRef/namespace",
    ]);
    kinds.kind(
        promotion
            .indexed(indexes)
            .indexed([PROMOTIONS_BY_AWAITED_SOURCE])
            .packed()
            .verbs([Create, Patch, Delete])
            .writing_status(),
    );
    let stage = KindUse::<Stage, _>::watched(|read, stage| Box::pin(by_stage(read, stage))).verbs([Get, Patch]);
    // Another controller updates a Stage's status frequently, so such a change ends no back-off. Only the source gate
    // reads it, for which a status that does not parse may look absent: the gate stays closed (R70).
    let stage = stage.reading(&["/spec/vector"]).ignoring(&["status"]).indexed([NEW_STAGES]).packed();
    kinds.kind(stage.seen_by(|promotions, stage, is_deleted| match &stage.object {
        _ if is_deleted => promotions.inbox.source_is_gone(&SourceKey::Stage(stage.key.clone())),
        Ok(stage) => promotions.inbox.saw_stage(stage),
        Err(_) => {}
    }));
    let landscape = KindUse::<Landscape, _>::watched(|read, landscape| Box::pin(by_landscape(read, &landscape.key)));
    let landscape =
        landscape.reading(&["/spec/namespace", "/status/namespace"]).indexed([LANDSCAPES_BY_NAMESPACE]).verbs([Get]);
    kinds.kind(landscape.seen_by(|promotions, landscape, is_deleted| match &landscape.object {
        _ if is_deleted => promotions.inbox.landscape_is_gone(&landscape.key, uid(landscape)),
        Ok(landscape) => promotions.inbox.saw_landscape(landscape),
        Err(_) => {}
    }));
    // Only its labels prove that a namespace belongs to the Landscape that names it (P1).
    let namespace = KindUse::<Namespace, _>::watched(|read, namespace| Box::pin(by_namespace(read, namespace)));
    kinds.kind(namespace.verbs([Get]));
    let template = KindUse::<VectorTemplate, _>::watched(|read, template| Box::pin(by_template(read, &template.key)));
    let template = template.reading(&["/status/latestVector"]);
    let template = template.trimmed(trim_template).packed();
    kinds.kind(template.verbs([Get]).seen_by(|promotions, template, is_deleted| match &template.object {
        _ if is_deleted => promotions.inbox.source_is_gone(&SourceKey::Template(template.key.clone())),
        Ok(template) => promotions.inbox.saw_template(template),
        Err(_) => {}
    }));
}

fn uid<K: Object>(changed: &Changed<K>) -> Option<&str> {
    match &changed.object {
        Ok(object) => object.meta().uid.as_deref(),
        Err(unreadable) => Some(&unreadable.object.uid),
    }
}

/// Returns the config itself and those that it feeds, because it may close or cut a ring with them (P60). Call it for
/// the state before a change too, so that a ring that the config has left is reconciled.
async fn by_config(read: &Read<'_>, config: &VectorPromotionConfig) -> Result<Keys, StoreError> {
    ablate!(ConfigAffectsNothing => return Ok(Keys::new()));
    let mut keys = ring::fed_by(read, config).await?;
    keys.insert(Key::of(config));
    Ok(keys)
}

/// Returns the config that a promotion names, whether or not it exists.
fn by_promotion(promotion: &VectorPromotion) -> Keys {
    ablate!(PromotionAffectsNothing => return Keys::new());
    let namespace = promotion.namespace().unwrap_or_default();
    Keys::from([Key::new(namespace, &promotion.spec.vector_promotion_config_name)])
}

/// Returns the configs whose source is `template`.
async fn by_template(read: &Read<'_>, template: &Key<VectorTemplate>) -> Result<Keys, StoreError> {
    ablate!(TemplateAffectsNothing => return Ok(Keys::new()));
    let namespace = template.namespace();
    configs(read, Query::within(namespace).by(CONFIGS_BY_SOURCE_TEMPLATE, template.name())).await
}

/// Returns the configs that refer to `landscape`, themselves or through a promotion.
async fn by_landscape(read: &Read<'_>, landscape: &Key<Landscape>) -> Result<Keys, StoreError> {
    ablate!(LandscapeAffectsNothing => return Ok(Keys::new()));
    let (namespace, name) = (landscape.namespace(), landscape.name());
    let mut keys = configs(read, Query::within(namespace).by(CONFIGS_BY_LANDSCAPE, name)).await?;
    keys.extend(promotions(read, Query::within(namespace).by(PROMOTIONS_BY_LANDSCAPE, name)).await?);
    Ok(keys)
}

/// Returns the configs affected by the Landscapes that have recorded `namespace`, whose labels validate that (P1).
async fn by_namespace(read: &Read<'_>, namespace: &Changed<Namespace>) -> Result<Keys, StoreError> {
    ablate!(NamespaceAffectsNothing => return Ok(Keys::new()));
    let name = namespace.key.name();
    let claiming: Listed<Landscape> = read.list(&Query::all().by(LANDSCAPES_BY_NAMESPACE, name)).await?;
    let mut keys = Keys::new();
    // G3
    if namespace.readable().is_some_and(|project| project.has(&GUARDED)) {
        let landscapes: Listed<Landscape> = read.list(&Query::within(name)).await?;
        for managed in landscapes.items.iter().filter_map(|landscape| recorded_namespace(landscape)) {
            for stage in read.list(&Query::within(managed).by(NEW_STAGES, "new")).await?.items {
                keys.extend(by_stage(read, &Changed::of(stage)).await?);
            }
        }
    }
    for landscape in claiming.items {
        keys.extend(by_landscape(read, &Key::of(&*landscape)).await?);
    }
    Ok(keys)
}

/// Returns the configs that have `stage` as source or target, themselves or through a promotion. The Landscape that
/// manages its namespace leads back to the project.
async fn by_stage(read: &Read<'_>, stage: &Changed<Stage>) -> Result<Keys, StoreError> {
    let (namespace, name) = (stage.key.namespace(), stage.key.name());
    let mut keys =
        promotions(read, Query::all().by(PROMOTIONS_BY_PROMOTED_STAGE, format!("{namespace}/{name}"))).await?;
    let managing: Listed<Landscape> = read.list(&Query::all().by(LANDSCAPES_BY_NAMESPACE, namespace)).await?;
    for landscape in managing.items {
        let project = landscape.namespace().unwrap_or_default();
        let reference = format!("{}/{name}", landscape.name_any());
        if stage.readable().is_some_and(|stage| is_failing(stage)) {
            // R110
            keys.extend(configs(read, Query::within(&project)).await?);
        }
        for index in stage_indexes() {
            keys.extend(configs(read, Query::within(&project).by(index, &reference)).await?);
        }
        for index in [PROMOTIONS_BY_TARGET, PROMOTIONS_BY_AWAITED_SOURCE] {
            keys.extend(promotions(read, Query::within(&project).by(index, &reference)).await?);
        }
    }
    Ok(keys)
}

/// Returns the indexes by which a config refers to a Stage.
fn stage_indexes() -> Vec<Index<VectorPromotionConfig>> {
    ablate!(StageAffectsNoFollower => return vec![CONFIGS_BY_TARGET]);
    ablate!(StageAffectsNoTarget => return vec![CONFIGS_BY_SOURCE_STAGE]);
    vec![CONFIGS_BY_SOURCE_STAGE, CONFIGS_BY_TARGET]
}

async fn configs(read: &Read<'_>, query: Query<VectorPromotionConfig>) -> Result<Keys, StoreError> {
    let listed = read.list(&query).await?;
    let unreadable = listed.unreadable.iter().map(|config| Key::new(&config.object.namespace, &config.object.name));
    Ok(listed.items.iter().map(|config| Key::of(&**config)).chain(unreadable).collect())
}

async fn promotions(read: &Read<'_>, query: Query<VectorPromotion>) -> Result<Keys, StoreError> {
    let listed = read.list(&query).await?;
    // Hundreds of promotions name a handful of configs.
    let named = listed.items.iter().map(|promotion| {
        let namespace = promotion.metadata.namespace.as_deref().unwrap_or_default();
        (namespace, promotion.spec.vector_promotion_config_name.as_str())
    });
    let named: BTreeSet<_> = named.collect();
    Ok(named.into_iter().map(|(namespace, config)| Key::new(namespace, config)).collect())
}
