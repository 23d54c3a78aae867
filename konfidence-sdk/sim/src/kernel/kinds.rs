//! The watched kinds of a domain's table, with their types erased.

use std::any::TypeId;
use std::borrow::Cow;
use std::sync::Arc;

use futures::FutureExt;
use konfidence_sdk_core::kernel::{Changed, Domain, Keys, KindUse, KindVisitor, Reader, simulated};
use konfidence_sdk_core::store::engine::{Collection, Document};
use konfidence_sdk_core::store::{Object, ObjectStore, StaleStore};

use super::{Cluster, Plug};

pub(super) struct Watched<D: Domain> {
    pub(super) name: Cow<'static, str>,
    pub(super) id: TypeId,
    /// How often the scheduler chooses this watch.
    pub(super) weight: u32,
    pub(super) collection: Collection,
    pub(super) usage: Box<dyn Usage<D>>,
}

/// A [`KindUse`] over stored documents.
pub(super) trait Usage<D: Domain>: Send + Sync {
    fn move_view(&self, views: &StaleStore, revision: u64);
    fn show(&self, domain: &D, object: &Document, is_deleted: bool);
    fn affected(&self, cache: &D::Store, object: &Document) -> Keys<D>;
}

impl<K: Object, D: Domain> Usage<D> for KindUse<K, D> {
    fn move_view(&self, views: &StaleStore, revision: u64) {
        views.move_to::<K>(revision);
    }

    fn show(&self, domain: &D, object: &Document, is_deleted: bool) {
        if let Some(sees) = self.sees {
            sees(domain, &changed(object), is_deleted);
        }
    }

    fn affected(&self, cache: &D::Store, object: &Document) -> Keys<D> {
        (self.affects)(&Reader::cached(cache), &changed(object)).now_or_never().and_then(Result::ok).unwrap_or_default()
    }
}

fn changed<K: Object>(object: &Document) -> Changed<K> {
    simulated::parse(object).map_err(Arc::new).into()
}

/// Returns the watched kinds in the order in which steps number them, and registers the others as uncached.
pub(super) fn watched<P: Plug>(cluster: &mut Cluster) -> Arc<[Watched<P::Domain>]> {
    cluster.uncached.extend(P::kinds_of_store());
    let mut rows = Rows::<P>(cluster, Vec::new());
    P::Domain::kinds(&mut rows);
    rows.1.sort_by_key(|row| P::KIND_WEIGHTS.iter().take_while(|(name, _)| *name != row.name).count());
    rows.1.into()
}

struct Rows<'a, P: Plug>(&'a mut Cluster, Vec<Watched<P::Domain>>);

impl<P: Plug> KindVisitor<P::Domain> for Rows<'_, P> {
    fn kind<K: Object>(&mut self, usage: KindUse<K, P::Domain>)
    where
        <P::Domain as Domain>::Store: ObjectStore<K>,
    {
        if usage.scope.is_none() {
            return self.0.uncached.push(TypeId::of::<K>());
        }
        let (name, collection) = (K::kind(&()), self.0.store().collection::<K>());
        let weight = P::KIND_WEIGHTS.iter().find(|(kind, _)| *kind == name).map_or(1, |(_, weight)| *weight);
        self.1.push(Watched { name, id: TypeId::of::<K>(), weight, collection, usage: Box::new(usage) });
    }
}
