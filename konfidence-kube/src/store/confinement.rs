//! Confinement of a store to a set of namespaces (P62). Cluster-scoped kinds are not affected, nor are watched kinds
//! that a domain uses in one fixed namespace, such as the Applications of Argo CD.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::future::BoxFuture;
use konfidence_sdk::store::{Key, Listed, Object, ObjectRef, Query, StoreError, Unreadable};
use kube::Client;

use super::{Caches, KubeStore};

impl KubeStore {
    /// Returns a [`cached`](Self::cached) store of `namespaces`; `None` stands for all.
    pub fn confined(client: Client, namespaces: Option<BTreeSet<String>>) -> Self {
        Self::confined_group(client, namespaces, None)
    }

    /// Like [`confined`](Self::confined). With a `group`, the kinds of all other groups are not confined.
    pub(crate) fn confined_group(
        client: Client,
        namespaces: Option<BTreeSet<String>>,
        group: Option<&'static str>,
    ) -> Self {
        Self { caches: Some(Arc::new(Caches::within(namespaces, group))), ..Self::direct(client) }
    }

    /// Returns those of its namespaces in which `K` cannot be watched for lack of a Role.
    #[doc(hidden)]
    pub fn forbidden_namespaces<K: Object>(&self) -> Vec<String> {
        self.namespaces::<K>().into_iter().flatten().filter(|it| self.is_forbidden::<K>(Some(it))).cloned().collect()
    }

    fn namespaces<K: Object>(&self) -> Option<&BTreeSet<String>> {
        self.caches.as_ref()?.namespaces::<K>()
    }

    /// Refuses a request outside of the namespaces, whatever the roles allow.
    pub(super) fn check_scope<K: Object>(&self, key: &Key<K>) -> Result<(), StoreError> {
        if self.namespaces::<K>().is_none_or(|namespaces| namespaces.contains(key.namespace())) {
            return Ok(());
        }
        let Unreadable { object, message, .. } = Unreadable::out_of_scope(ObjectRef::named(key));
        Err(StoreError::Forbidden { object, message })
    }

    /// Returns whether `namespace` is one of the namespaces, and it cannot be watched for lack of a Role.
    pub(super) fn is_forbidden<K: Object>(&self, namespace: Option<&str>) -> bool {
        let parts = self.parts::<K>().unwrap_or_default();
        parts.iter().any(|cache| cache.part.as_deref() == namespace && !cache.optional && cache.is_unserved())
    }

    /// Returns a query for each of the namespaces, in order, if `query` is for all.
    pub(super) fn split<K: Object>(&self, query: &Query<K>) -> Option<Vec<Query<K>>> {
        let namespaces = self.namespaces::<K>().filter(|_| query.namespace.is_none())?;
        Some(namespaces.iter().map(|it| Query { namespace: Some(it.clone()), index: query.index.clone() }).collect())
    }
}

/// Concatenates lists. The result has no version, since they differ in age.
pub(super) async fn union<K>(
    lists: Vec<BoxFuture<'_, Result<Listed<K>, StoreError>>>,
) -> Result<Listed<K>, StoreError> {
    let mut all = Listed::default();
    for list in lists {
        let part = list.await?;
        all.items.extend(part.items);
        all.unreadable.extend(part.unreadable);
    }
    Ok(all)
}
