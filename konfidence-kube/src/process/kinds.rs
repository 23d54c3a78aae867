//! Visitors of a domain's table of kinds: the definitions to check, and the caches and followers to start.
//!
//! A visitor is compiled for each pair of a domain and a kind, so it only takes the types out of a row.

use std::collections::BTreeSet;
use std::sync::{Arc, Weak};

use futures::future::BoxFuture;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_sdk::store::{Object, ObjectStore, StoreError};
use konfidence_sdk::types::catalogue;
use konfidence_sdk_core::kernel::{Changed, Domain, DomainKey, KindUse, KindVisitor, Reader, Reconciler};

use crate::runtime::follower::Follower;
use crate::runtime::installation::Wanted;
use crate::runtime::key::QueueKey;
use crate::store::kind::AnyContent;
use crate::store::{CacheRequest, Listener, typed};

/// Returns the definitions that gate `D` (P57): those that its table declares, and those of Konfidence's kinds in it.
pub(super) fn definitions<D: Domain>() -> Vec<Wanted> {
    let mut collector = Collector { wanted: Vec::new() };
    D::kinds(&mut collector);
    collector.wanted
}

struct Collector {
    wanted: Vec<Wanted>,
}

impl Collector {
    fn add(&mut self, own: Option<fn() -> CustomResourceDefinition>, known: Option<&catalogue::Kind>, optional: bool) {
        self.wanted.extend(match own {
            Some(definition) => Some(Wanted::new(&definition(), optional)),
            None => known.and_then(|kind| Wanted::built_in(kind, optional)),
        });
    }
}

impl<D: Domain> KindVisitor<D> for Collector {
    fn kind<K: Object>(&mut self, usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>,
    {
        if !usage.accepts_any_definition {
            self.add(usage.definition, catalogue::of::<K>(), usage.optional);
        }
    }
}

/// A watched row of a domain's table.
pub(super) struct Watched {
    pub(super) cache: CacheRequest,
    /// Passes each change to the domain before a cached read can return it.
    pub(super) listener: Option<Listener>,
    pub(super) follower: Follower,
}

/// Returns the watched rows of the domain. Their followers look up keys in `lookups`.
pub(super) fn watched<D: Domain>(reconciler: &Arc<Reconciler<D>>, lookups: Arc<D::Store>) -> Vec<Watched> {
    let mut rows = Rows { reconciler, lookups, watched: Vec::new() };
    D::kinds(&mut rows);
    rows.watched
}

struct Rows<'a, D: Domain> {
    reconciler: &'a Arc<Reconciler<D>>,
    lookups: Arc<D::Store>,
    watched: Vec<Watched>,
}

impl<D: Domain> KindVisitor<D> for Rows<'_, D> {
    fn kind<K: Object>(&mut self, usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>,
    {
        let Some(cache) = typed::cache_request(self.reconciler.domain(), &usage) else { return };
        // The reconciler owns the store: a strong reference from a cache would keep the watches running forever.
        let listener = usage.sees.map(|sees| listener(Arc::downgrade(self.reconciler), sees));
        let (lookups, affects) = (self.lookups.clone(), usage.affects);
        let affects = move |content: &AnyContent| -> BoxFuture<'static, _> {
            let (lookups, changed) = (lookups.clone(), changed(content));
            Box::pin(async move { queue_keys(affects(&Reader::cached(&*lookups), &changed).await) })
        };
        let KindUse { unread, metadata_prefixes, skips_noise, pace, .. } = usage;
        let follower =
            Follower { kind: cache.kind, affects: Box::new(affects), unread, metadata_prefixes, skips_noise, pace };
        self.watched.push(Watched { cache, listener, follower });
    }
}

fn listener<K: Object, D: Domain>(reconciler: Weak<Reconciler<D>>, sees: fn(&D, &Changed<K>, bool)) -> Listener {
    Arc::new(move |change| {
        let Some(reconciler) = reconciler.upgrade() else { return false };
        if let Some(content) = change.after.as_ref().or(change.before.as_ref()) {
            sees(reconciler.domain(), &changed(content), change.after.is_none());
        }
        true
    })
}

fn changed<K: Object>(content: &AnyContent) -> Changed<K> {
    typed::content(content).into()
}

fn queue_keys<Q: DomainKey>(keys: Result<BTreeSet<Q>, StoreError>) -> Result<Vec<QueueKey>, StoreError> {
    Ok(keys?.into_iter().map(QueueKey::new).collect())
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::delivery::Delivery;

    #[test]
    fn r74_delivery_waits_for_the_definitions_of_its_kinds() {
        let wanted = super::definitions::<Delivery>().into_iter().map(|wanted| wanted.name);
        let expected = ["stages", "stageversions", "vectordeployments", "vectoractivations", "deploymenttargets"];
        assert_eq!(wanted.collect::<Vec<_>>(), expected.map(|plural| format!("{plural}.konfidence.cloud")));
    }
}
