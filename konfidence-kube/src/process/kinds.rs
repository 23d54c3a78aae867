//! Visitors of a domain's table of kinds: the definitions to check, and the caches and followers to start.

use std::sync::Arc;

use futures::future::BoxFuture;
use konfidence_sdk::kernel::{Domain, KindUse, KindVisitor, Reconciler};
use konfidence_sdk::store::{Object, ObjectStore};
use konfidence_sdk::types::catalogue;
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::health::Health;
use crate::runtime::follower::follow;
use crate::runtime::installation::Wanted;
use crate::runtime::queue::Queue;
use crate::runtime::tuning::real_delay;
use crate::store::{Change, Coverage, KubeStore};

/// Returns the definitions that gate `D` (P57): those that its table declares, and those of Konfidence's kinds in it.
pub(super) fn definitions<D: Domain>() -> Vec<Wanted> {
    let mut collector = Collector { wanted: Vec::new() };
    D::kinds(&mut collector);
    collector.wanted
}

struct Collector {
    wanted: Vec<Wanted>,
}

impl<D: Domain> KindVisitor<D> for Collector {
    fn kind<K: Object>(&mut self, usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>,
    {
        self.wanted.extend(match usage.definition {
            _ if usage.accepts_any_definition => None,
            Some(definition) => Some(Wanted::new(&definition(), usage.optional)),
            None => catalogue::of::<K>().and_then(|kind| Wanted::built_in(kind, usage.optional)),
        });
    }
}

/// A visitor that starts the cache of each watched kind and adds its health checks.
pub(super) struct Watches<'a, D: Domain> {
    pub(super) store: &'a KubeStore,
    /// The store in which followers look up the keys that a change affects.
    pub(super) lookups: Arc<D::Store>,
    pub(super) health: &'a Health,
    pub(super) reconciler: &'a Arc<Reconciler<D>>,
    pub(super) queue: &'a Arc<Queue<D::Key>>,
    /// The coverage of each cache, and the tasks that report it.
    pub(super) coverages: watch::Sender<Vec<Coverage>>,
    pub(super) filling: JoinSet<()>,
    /// To be spawned when all caches have a page, since they read other kinds.
    pub(super) followers: Vec<BoxFuture<'static, ()>>,
}

impl<D: Domain> KindVisitor<D> for Watches<'_, D> {
    fn kind<K: Object>(&mut self, mut usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>,
    {
        if usage.scope.is_none() {
            return;
        }
        self.store.start_cache(self.reconciler.domain(), &usage);
        if let Some(sees) = usage.sees {
            // The reconciler owns the store: a strong reference from a cache would keep the watches running forever.
            let reconciler = Arc::downgrade(self.reconciler);
            self.store.observe(move |change: &Change<K>| {
                let object = change.after.as_ref().or(change.before.as_ref());
                if let (Some(reconciler), Some(object)) = (reconciler.upgrade(), object) {
                    sees(reconciler.domain(), &object.clone().into(), change.after.is_none());
                }
            });
        }
        let name = |check| format!("{}/{check}/{}", D::NAME, K::kind(&()));
        let (store, gate) = (self.store.clone(), self.health.latch(name("cache"), "not filled yet"));
        let (coverages, queue, index) = (self.coverages.clone(), self.queue.clone(), self.filling.len());
        coverages.send_modify(|all| all.push(Coverage::Nothing));
        self.filling.spawn(async move {
            let report = |coverage| {
                coverages.send_modify(|all| {
                    all[index] = coverage;
                    queue.admit(all.iter().min().cloned().unwrap_or(Coverage::All));
                });
            };
            store.filling::<K>(report).await;
            gate.set(None);
        });
        let store = self.store.clone();
        self.health.gate(name("watch"), move || store.watch_error::<K>().map_or(Ok(()), Err));
        let store = self.store.clone();
        self.health.progress(name("watch"), move || {
            if store.is_watching::<K>() { Ok(()) } else { Err("the watch has ended unexpectedly".into()) }
        });
        usage.pace = real_delay(self.reconciler.clock(), usage.pace);
        self.followers.push(Box::pin(follow(self.store.clone(), self.lookups.clone(), usage, self.queue.clone())));
    }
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
