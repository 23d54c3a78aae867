//! Live checks of a snapshot.
//!
//! Cached views of different kinds may differ in age. While they are consistent, nothing is read live (R11). Otherwise
//! the decision asks for a [`Check`], that part is read live, and the decision is repeated. A live read never replaces
//! the cached view: if they differ, the decision waits for the watch (R1).

use futures::future::{join, join3};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig};
use kube::core::ResourceExt;
use serde_json::Value;

use super::serving::Serving;
use super::source::{SourceKey, SourceView};
use super::{Snapshot, controller_uid, is_labelled_for, recorded_namespace};
use crate::indexes::PROMOTIONS_BY_CONFIG;
use crate::kernel::{Reader, Seen};
use crate::promotion::PromotionStore;
use crate::promotion::objects::state::conditions_of;
use crate::store::{Key, Query, StoreError, Unreadable};

type Read<'a> = Reader<'a, dyn PromotionStore>;

/// A read from the API server that the controller makes before it acts, when the cached data may be out of date.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum Check {
    /// Reads the config's UID, because a promotion or the target Stage refers to a config with the same name but
    /// another UID.
    Owner,
    /// Reads the highest sequence number among the promotions that refer to the config by name, because the config has
    /// no `status.sequence` yet.
    Initialise,
    /// Reads the config from the API server, because the cached copy is older than the one from which its newest promotion was created.
    Config,
    /// Reads the config's source, because the cached copy is older than the one from which the newest promotion was
    /// created.
    Source,
    /// Reads the config, its source and target, their Landscapes, and its promotions, because a promotion is about to
    /// be created and the cached copies are inconsistent with each other.
    Creation,
    /// Reads the config, its source and target, and their Landscapes before a promotion is created, because the cached
    /// target Stage lacks the annotation about its last promotion. Unlike [`Creation`](Self::Creation), this does not
    /// list the promotions.
    Unrecorded,
    /// Confirms that the target Stage of a promotion really does not exist, before that promotion is marked as timed
    /// out.
    Gone(Key<Stage>),
    /// Reads the active vector and the `Ready` condition of a source Stage, to confirm that a soak there has really
    /// completed.
    Serving(Key<Stage>),
}

/// Settles `check` of `snapshot` by live reads through `read`. Returns whether they agree with the snapshot.
///
/// # Errors
/// Any [`StoreError`] of the reads.
pub(crate) async fn verify(read: &Read<'_>, snapshot: &mut Snapshot, check: &Check) -> Result<bool, StoreError> {
    match check {
        Check::Owner => Ok(config_uid(&read.get(&snapshot.key).await?) == config_uid(&snapshot.config)),
        Check::Config => config_agrees(read, snapshot).await,
        // Compare the version too. If the source returned to an older vector (A, B, A), the next promotion would carry
        // the older version, and a stale view that shows B would pass unchecked (P13).
        Check::Source => source_agrees(read, snapshot, |view| view).await,
        Check::Initialise => {
            let listed = read.list(&of_config(snapshot)).await?;
            let held = listed.items.iter().map(|promotion| promotion.spec.sequence);
            let raw = |unreadable: &Unreadable| unreadable.raw.pointer("/spec/sequence").and_then(Value::as_i64);
            snapshot.highest = held.chain(listed.unreadable.iter().filter_map(raw)).max().or(Some(0));
            Ok(true)
        }
        Check::Creation | Check::Unrecorded => {
            // Each read only has to begin after the snapshot was loaded (R11). After a difference, errors of later
            // reads do not count: they may concern objects that the config no longer refers to.
            let source = source_agrees(read, snapshot, |view| (view.version.uid, view.vector));
            let (config, source, target) =
                join3(config_agrees(read, snapshot), source, target_agrees(read, snapshot)).await;
            Ok(config?
                && source?
                && target?
                && (*check == Check::Unrecorded || promotions_agree(read, snapshot).await?))
        }
        Check::Gone(stage) => Ok(read.get(stage).await?.is_absent()),
        Check::Serving(stage) => {
            let serving = |seen: &Seen<Stage>| Serving::of(seen.present()?).ok();
            Ok(serving(&read.get(stage).await?) == snapshot.stages.get(stage).and_then(serving))
        }
    }
}

fn config_uid(seen: &Seen<VectorPromotionConfig>) -> Option<String> {
    match seen {
        Seen::Absent | Seen::NotServed => None,
        Seen::Found(config) => config.uid(),
        Seen::Unreadable(unreadable) => Some(unreadable.object.uid.clone()),
    }
}

fn of_config(snapshot: &Snapshot) -> Query<VectorPromotion> {
    Query::within(snapshot.key.namespace()).by(PROMOTIONS_BY_CONFIG, snapshot.key.name())
}

async fn config_agrees(read: &Read<'_>, snapshot: &Snapshot) -> Result<bool, StoreError> {
    let reads = |config: &VectorPromotionConfig| {
        (
            config.metadata.uid.clone(),
            config.metadata.generation,
            config.metadata.deletion_timestamp.clone(),
            own_annotations(config),
            config.status.as_ref().and_then(|status| status.sequence),
        )
    };
    let live = read.get(&snapshot.key).await?;
    Ok(live.found().map(|config| reads(config)) == snapshot.config.found().map(|config| reads(config)))
}

async fn source_agrees<T: PartialEq>(
    read: &Read<'_>,
    snapshot: &Snapshot,
    reads: impl Fn(SourceView) -> T,
) -> Result<bool, StoreError> {
    let Some(config) = snapshot.config.found() else { return Ok(false) };
    if let Some(landscape) = &config.spec.source.landscape
        && !landscape_agrees(read, snapshot, landscape).await?
    {
        return Ok(false);
    }
    let live = match snapshot.source_key(&config.spec.source) {
        Err(_) => return Ok(false),
        Ok(SourceKey::Template(key)) => {
            read.get(&key).await?.present().map(|template| SourceView::of_template(template))
        }
        Ok(SourceKey::Stage(key)) => read.get(&key).await?.present().map(|stage| SourceView::of_stage(stage)),
    };
    let viewed = snapshot.source(&config.spec.source).ok();
    Ok(live.map(&reads) == viewed.map(&reads))
}

async fn target_agrees(read: &Read<'_>, snapshot: &Snapshot) -> Result<bool, StoreError> {
    let Some(config) = snapshot.config.found() else { return Ok(false) };
    let Ok(viewed) = snapshot.target_stage(&config.spec.target) else { return Ok(false) };
    let landscape = landscape_agrees(read, snapshot, &config.spec.target.landscape);
    let (landscape, live) = join(landscape, read.get(&Key::of(&**viewed))).await;
    let reads = |stage: &Stage| (stage.uid(), stage.spec.vector.clone(), own_annotations(stage));
    Ok(landscape? && live?.present().map(|stage| reads(stage)) == Some(reads(viewed)))
}

/// Checks the Landscape and its namespace's labels, which determine the Stage that a reference means. A stale view of a
/// Landscape that was recreated with another namespace leads to another Stage, which may pass its own check, and one
/// drift would get a second promotion (P13).
async fn landscape_agrees(read: &Read<'_>, snapshot: &Snapshot, name: &str) -> Result<bool, StoreError> {
    fn recorded(seen: &Seen<Landscape>) -> Option<&str> {
        recorded_namespace(seen.present()?)
    }
    let key = Key::<Landscape>::new(snapshot.key.namespace(), name);
    let live = read.get(&key).await?;
    let viewed = snapshot.managed_namespace(name).ok();
    if recorded(&live) != snapshot.landscapes.get(name).and_then(recorded) {
        return Ok(false);
    }
    match viewed {
        None => Ok(true),
        Some(namespace) => Ok(is_labelled_for(&read.get(&Key::cluster(namespace)).await?, key.namespace(), name)),
    }
}

async fn promotions_agree(read: &Read<'_>, snapshot: &Snapshot) -> Result<bool, StoreError> {
    let reads = |promotion: &VectorPromotion| {
        (
            promotion.uid(),
            controller_uid(promotion).map(str::to_owned),
            promotion.metadata.deletion_timestamp.clone(),
            own_annotations(promotion),
            conditions_of(promotion).to_vec(),
        )
    };
    let live = read.list(&of_config(snapshot)).await?;
    Ok(live.unreadable.is_empty()
        && live.items.len() == snapshot.promotions.len()
        && live.items.iter().zip(&snapshot.promotions).all(|(live, viewed)| reads(live) == reads(viewed)))
}

/// Returns the annotations of Konfidence; decisions read no others.
fn own_annotations<K: ResourceExt>(object: &K) -> Vec<(String, String)> {
    let own = object.annotations().iter().filter(|(name, _)| name.starts_with("konfidence.cloud/"));
    own.map(|(name, value)| (name.clone(), value.clone())).collect()
}
