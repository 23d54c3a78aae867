//! Confinement of a store to a set of namespaces (P62). Cluster-scoped kinds are not affected, nor are watched kinds
//! that a domain uses in one fixed namespace, such as the Applications of Argo CD.

use std::collections::BTreeSet;
use std::sync::Arc;

use konfidence_sdk::store::{Object, StoreError, Unreadable};
use kube::Client;

use super::kind::{self, AnyKey, AnyQuery, Kind};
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
        let kind = kind::of::<K>();
        self.namespaces(kind).into_iter().flatten().filter(|it| self.is_forbidden(kind, Some(it))).cloned().collect()
    }

    fn namespaces(&self, kind: Kind) -> Option<&BTreeSet<String>> {
        self.caches.as_ref()?.namespaces(kind)
    }

    /// Refuses a request outside of the namespaces, whatever the roles allow.
    pub(super) fn check_scope(&self, kind: Kind, key: &AnyKey) -> Result<(), StoreError> {
        if self.namespaces(kind).is_none_or(|namespaces| namespaces.contains(key.namespace())) {
            return Ok(());
        }
        let Unreadable { object, message, .. } = Unreadable::out_of_scope(kind.named(key));
        Err(StoreError::Forbidden { object, message })
    }

    /// Returns whether `namespace` is one of the namespaces, and it cannot be watched for lack of a Role.
    pub(super) fn is_forbidden(&self, kind: Kind, namespace: Option<&str>) -> bool {
        let parts = self.parts(kind);
        parts.iter().any(|cache| cache.part.as_deref() == namespace && !cache.optional && cache.is_unserved())
    }

    /// Returns a query for each of the namespaces, in order, if `query` is for all.
    pub(super) fn split<'a>(&'a self, kind: Kind, query: AnyQuery<'a>) -> Option<Vec<AnyQuery<'a>>> {
        let namespaces = self.namespaces(kind).filter(|_| query.namespace.is_none())?;
        Some(namespaces.iter().map(|it| AnyQuery { namespace: Some(it), ..query }).collect())
    }
}
