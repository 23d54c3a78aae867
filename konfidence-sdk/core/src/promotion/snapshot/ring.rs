//! Detection of rings: cycles of configs that promote into each other without approval (P60).
//!
//! ```text
//!   Stage x --a--> Stage y --b--> Stage x        each success is the other's drift, so vectors swap for ever
//! ```
//!
//! A link of a ring is a config that has a Stage as its source, needs no approval and is not being deleted. A suspended
//! config still is a link, so that suspending one config does not start the others. Stages are named through Landscapes
//! of the config's own namespace (P1), so a ring lies within one namespace. Its links are found edge by edge through
//! the indexes by target and by source.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use konfidence_types::VectorPromotionConfig;
use kube::core::ResourceExt;

use crate::indexes::{CONFIGS_BY_SOURCE_STAGE, CONFIGS_BY_TARGET};
use crate::kernel::Reader;
use crate::promotion::PromotionStore;
use crate::promotion::affected::Keys;
use crate::promotion::objects::new_promotion::requires_approval;
use crate::store::{Index, Key, Query, StoreError};

/// Maximum number of Stages that are followed, far above any real pipeline. A longer ring is not detected.
const MAX_STAGES: usize = 256;
/// Maximum number of names in a message, whose length the schema limits.
const MAX_NAMES: usize = 10;

/// Returns source and target as `landscape/name`, if `config` can be a link of a ring.
fn link(config: &VectorPromotionConfig) -> Option<(String, String)> {
    let is_active = config.metadata.deletion_timestamp.is_none();
    let (source, target) = (&config.spec.source, &config.spec.target);
    let landscape = source.landscape.as_ref().filter(|_| is_active && !requires_approval(config))?;
    Some((format!("{landscape}/{}", source.name), format!("{}/{}", target.landscape, target.name)))
}

/// Reads the configs that feed `config` automatically, directly or through others. This costs no read if `config` is
/// not a link, and one if no config feeds its source.
pub(crate) async fn feeders<S: PromotionStore + ?Sized>(
    read: &Reader<'_, S>,
    config: &VectorPromotionConfig,
) -> Result<Vec<Arc<VectorPromotionConfig>>, StoreError> {
    let Some((source, _)) = link(config) else { return Ok(Vec::new()) };
    let namespace = config.namespace().unwrap_or_default();
    follow(read, &namespace, source, CONFIGS_BY_TARGET, |(source, _)| source).await
}

/// Returns the configs that `config` feeds automatically, directly or through others: a change of `config` may close or
/// cut their ring. If several links change at once, each link is still reached from the changed one before it.
pub(crate) async fn fed_by<S: PromotionStore + ?Sized>(
    read: &Reader<'_, S>,
    config: &VectorPromotionConfig,
) -> Result<Keys, StoreError> {
    let Some((_, target)) = link(config) else { return Ok(Keys::new()) };
    let namespace = config.namespace().unwrap_or_default();
    let fed = follow(read, &namespace, target, CONFIGS_BY_SOURCE_STAGE, |(_, target)| target).await?;
    Ok(fed.iter().map(|config| Key::of(&**config)).collect())
}

/// Follows links breadth first, visiting each Stage once.
async fn follow<S: PromotionStore + ?Sized>(
    read: &Reader<'_, S>,
    namespace: &str,
    from: String,
    index: Index<VectorPromotionConfig>,
    next: impl Fn((String, String)) -> String,
) -> Result<Vec<Arc<VectorPromotionConfig>>, StoreError> {
    let mut found = Vec::new();
    let mut seen = BTreeSet::from([from.clone()]);
    let mut open = VecDeque::from([from]);
    while let Some(stage) = open.pop_front() {
        let query: Query<VectorPromotionConfig> = Query::within(namespace).by(index, stage);
        for config in read.list(&query).await?.items {
            let Some(next) = link(&config).map(&next) else { continue };
            if seen.len() < MAX_STAGES && seen.insert(next.clone()) {
                open.push_back(next);
            }
            found.push(config);
        }
    }
    Ok(found)
}

/// The configs of a ring in the direction of promotion, starting at the smallest name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ring(Vec<String>);

impl Ring {
    /// Finds the shortest ring through `config` among its `feeders`. Ties go to the smallest names.
    pub(crate) fn through(config: &VectorPromotionConfig, feeders: &[Arc<VectorPromotionConfig>]) -> Option<Self> {
        let (source, target) = link(config)?;
        let own = config.name_any();
        let mut by_target: BTreeMap<String, Vec<(String, String)>> = BTreeMap::new();
        for feeder in feeders {
            // The list may show another version of `config` itself; the snapshot's version counts.
            let Some((source, target)) = link(feeder).filter(|_| feeder.name_any() != own) else { continue };
            by_target.entry(target).or_default().push((feeder.name_any(), source));
        }
        for feeders in by_target.values_mut() {
            feeders.sort();
        }
        // Search backwards from the config's source to its target, keeping the path to each Stage.
        let mut path: BTreeMap<&str, Vec<&str>> = BTreeMap::from([(source.as_str(), vec![own.as_str()])]);
        let mut open = VecDeque::from([source.as_str()]);
        while let Some(stage) = open.pop_front() {
            let behind = path.get(stage).cloned().unwrap_or_default();
            if stage == target {
                return Some(Self::rotated(behind));
            }
            for (name, source) in by_target.get(stage).into_iter().flatten() {
                if !path.contains_key(source.as_str()) {
                    path.insert(source, behind.iter().copied().chain([name.as_str()]).collect());
                    open.push_back(source);
                }
            }
        }
        None
    }

    /// Builds a ring from its names in reverse order.
    fn rotated(mut names: Vec<&str>) -> Self {
        names.reverse();
        let smallest = names.iter().enumerate().min_by_key(|(_, name)| **name).map_or(0, |(index, _)| index);
        names.rotate_left(smallest);
        Self(names.into_iter().map(str::to_owned).collect())
    }

    /// Returns the names of the configs.
    pub(crate) fn names(&self) -> &[String] {
        &self.0
    }
}

impl std::fmt::Display for Ring {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        for name in self.0.iter().take(MAX_NAMES) {
            write!(f, "{name} -> ")?;
        }
        if self.0.len() > MAX_NAMES {
            write!(f, "{} more -> ", self.0.len() - MAX_NAMES)?;
        }
        f.write_str(self.0.first().map_or("", String::as_str))
    }
}
