//! The reads that load a snapshot.

use std::collections::BTreeSet;
use std::sync::Arc;

use konfidence_types::{Landscape, SourceRef, Stage, TargetRef, VectorPromotion, VectorPromotionConfig, annotation};
use kube::ResourceExt;

use super::inbox::Inbox;
use super::missing::is_valid_name;
use super::ring;
use super::source::SourceKey;
use super::{Snapshot, newest_source_version, promoted_stage, recorded_namespace};
use crate::indexes::PROMOTIONS_BY_CONFIG;
use crate::kernel::{Reader, Seen};
use crate::promotion::PromotionStore;
use crate::promotion::decide::clearance::is_new;
use crate::promotion::objects::source_gate::awaits_source;
use crate::promotion::objects::state::Phase;
use crate::release::deployed::linked_stages;
use crate::store::{Key, Query, StoreError};

/// Reads the config `key`, its promotions, and the objects that they refer to. The reads may be served from a cache.
///
/// # Errors
/// Returns a [`StoreError`] if a read fails. An object that does not parse is not an error: the snapshot lists it as
/// unreadable.
pub async fn load<S: PromotionStore + ?Sized>(
    store: &S,
    inbox: &Inbox,
    key: &Key<VectorPromotionConfig>,
) -> Result<Snapshot, StoreError> {
    load_through(&Reader::cached(store), inbox, key).await
}

pub(crate) async fn load_through<S: PromotionStore + ?Sized>(
    read: &Reader<'_, S>,
    inbox: &Inbox,
    key: &Key<VectorPromotionConfig>,
) -> Result<Snapshot, StoreError> {
    let mut snapshot = load_own(read, inbox, key).await?;
    if let Some(config) = snapshot.config.found() {
        snapshot.feeders = ring::feeders(read, config).await?;
    }
    let targets = live(&snapshot).map(|it| &it.spec.target).chain(snapshot.config.found().map(|it| &it.spec.target));
    if { targets }.any(|target| snapshot.target_stage(target).is_ok_and(|stage| is_new(stage))) {
        match read.get(&Key::cluster(key.namespace())).await {
            Err(StoreError::Forbidden { .. }) if read.is_dry_run() => {}
            project => _ = snapshot.namespaces.insert(key.namespace().into(), project?),
        }
        inbox.policies.read(read, &mut snapshot).await?;
    }
    let concerned = live(&snapshot).find(|promotion| snapshot.deployed_source(promotion).is_some());
    if let Some(target) = concerned.map(|promotion| promotion.spec.target.clone()) {
        snapshot.linked = linked_stages(read, key.namespace(), &target).await?;
    }
    Ok(snapshot)
}

/// Reads the snapshot without other configs: user operations ignore rings.
pub(crate) async fn load_own<S: PromotionStore + ?Sized>(
    read: &Reader<'_, S>,
    inbox: &Inbox,
    key: &Key<VectorPromotionConfig>,
) -> Result<Snapshot, StoreError> {
    let mut snapshot = Snapshot::empty(key.clone());
    snapshot.config = read.get(key).await?;
    let query: Query<VectorPromotion> = Query::within(key.namespace()).by(PROMOTIONS_BY_CONFIG, key.name());
    let listed = read.list(&query).await?;
    snapshot.promotions = listed.items;
    snapshot.unreadable = listed.unreadable;

    for name in landscape_names(&snapshot) {
        let seen = read.get(&Key::<Landscape>::new(key.namespace(), &name)).await?;
        snapshot.landscapes.insert(name, seen);
    }
    for name in namespace_names(&snapshot) {
        let seen = read.get(&Key::cluster(&name)).await?;
        snapshot.namespaces.insert(name, seen);
    }
    for stage in stage_keys(&snapshot) {
        let seen = read.get(&stage).await?;
        snapshot.stages.insert(stage, seen);
    }
    if let Some(config) = snapshot.config.found().cloned() {
        if let Ok(source) = snapshot.source_key(&config.spec.source) {
            if let SourceKey::Template(template) = &source {
                snapshot.template = read.get(template).await?;
            }
            let present = snapshot.source(&config.spec.source).ok();
            let newest = newest_source_version(&snapshot, &config);
            let candidates = inbox.candidates(&config, &source, present.as_ref(), newest, read.is_dry_run());
            snapshot.inbox = candidates.views;
            snapshot.candidates_were_lost = candidates.some_lost;
        }
        let next: Key<VectorPromotion> = Key::new(key.namespace(), snapshot.next_name());
        snapshot.next_name_is_taken = match read.get(&next).await? {
            // All later names are unknown too, and skipping each would cost a write (P62).
            Seen::Unreadable(unknown) if unknown.is_out_of_scope() => return Err(StoreError::Unreadable(unknown)),
            seen => !seen.is_absent(),
        };
    }
    Ok(snapshot)
}

/// Returns the live members, the only promotions whose references are read.
pub(super) fn live(snapshot: &Snapshot) -> impl Iterator<Item = &Arc<VectorPromotion>> {
    snapshot.members().filter(|promotion| !Phase::of_promotion(promotion).is_terminal())
}

/// Returns the sources of the live members with a source gate (R70). They differ from the config's if that was edited or deleted.
fn awaited_sources(snapshot: &Snapshot) -> impl Iterator<Item = &SourceRef> {
    let has_gate =
        |it: &&Arc<VectorPromotion>| awaits_source(it) || it.annotations().contains_key(annotation::SOURCE_ACTIVE);
    live(snapshot).filter(has_gate).map(|promotion| &promotion.spec.source)
}

fn landscape_names(snapshot: &Snapshot) -> BTreeSet<String> {
    let mut names: BTreeSet<String> = live(snapshot).map(|promotion| promotion.spec.target.landscape.clone()).collect();
    names.extend(awaited_sources(snapshot).filter_map(|source| source.landscape.clone()));
    if let Some(config) = snapshot.config.found() {
        names.insert(config.spec.target.landscape.clone());
        names.extend(config.spec.source.landscape.clone());
    }
    names
}

fn namespace_names(snapshot: &Snapshot) -> BTreeSet<String> {
    let present = snapshot.landscapes.values().filter_map(Seen::present);
    let recorded = present.filter_map(|landscape| recorded_namespace(landscape));
    recorded.filter(|name| is_valid_name(name)).map(str::to_owned).collect()
}

fn stage_keys(snapshot: &Snapshot) -> BTreeSet<Key<Stage>> {
    let stage_of = |target: &TargetRef| snapshot.target_key(target).ok();
    let mut keys: BTreeSet<_> = live(snapshot).filter_map(|promotion| stage_of(&promotion.spec.target)).collect();
    let promoted = live(snapshot).filter_map(|promotion| promoted_stage(promotion));
    keys.extend(promoted.filter(is_valid_key));
    let config = snapshot.config.found();
    keys.extend(config.and_then(|config| stage_of(&config.spec.target)));
    for source in config.map(|config| &config.spec.source).into_iter().chain(awaited_sources(snapshot)) {
        if let Ok(SourceKey::Stage(source)) = snapshot.source_key(source) {
            keys.insert(source);
        }
    }
    keys
}

/// Returns whether `stage` consists of valid names.
fn is_valid_key(stage: &Key<Stage>) -> bool {
    is_valid_name(stage.namespace()) && is_valid_name(stage.name())
}
