//! The permissions that a domain needs, derived from its table of kinds.
//!
//! Roles are generated from them, and tests compare them with the requests that controllers make.

use std::collections::{BTreeMap, BTreeSet};

use super::domain::Domain;
use super::kinds::{KindUse, KindVisitor};
use crate::store::{Object, ObjectStore};

/// Returns the permissions that `domain` needs with its settings: one for each resource and namespace, in order.
pub fn permissions<D: Domain>(domain: &D) -> BTreeSet<Permission> {
    let mut collected = Collected { domain, verbs: BTreeMap::new() };
    D::kinds(&mut collected);
    collected.verbs.into_iter().map(|(on, verbs)| Permission { verbs, ..on }).collect()
}

struct Collected<'a, D> {
    domain: &'a D,
    /// By permission without verbs: a kind and its metadata are two rows and one resource.
    verbs: BTreeMap<Permission, BTreeSet<ApiVerb>>,
}

impl<D: Domain> KindVisitor<D> for Collected<'_, D> {
    fn kind<K: Object>(&mut self, usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>,
    {
        let mut grant = |subresource: &str, verbs: BTreeSet<ApiVerb>| {
            let resource = format!("{}{subresource}", K::plural(&()));
            let namespace = usage.only_in.map(|namespace| namespace(self.domain).to_owned());
            self.verbs.entry(Permission { resource, namespace, ..Permission::on::<K>([]) }).or_default().extend(verbs);
        };
        grant("", usage.verbs);
        if usage.writes_status {
            grant("/status", [ApiVerb::Patch].into());
        }
        if usage.blocks_deletion {
            grant("/finalizers", [ApiVerb::Update].into());
        }
    }
}

/// One rule of a role: verbs on one resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Permission {
    /// API group; empty for the core group.
    pub group: String,
    /// Plural name, with its subresource if any: `namespaces/status`.
    pub resource: String,
    /// The only namespace in which it is needed. `None`: in the whole cluster.
    pub namespace: Option<String>,
    /// The requests that are allowed.
    pub verbs: BTreeSet<ApiVerb>,
}

impl Permission {
    /// Returns the permission for `verbs` on objects of `K`.
    pub fn on<K: Object>(verbs: impl IntoIterator<Item = ApiVerb>) -> Self {
        Self {
            group: K::group(&()).into(),
            resource: K::plural(&()).into(),
            namespace: None,
            verbs: verbs.into_iter().collect(),
        }
    }
}

/// A verb of the API server's authorization.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum ApiVerb {
    /// Read one object.
    Get,
    /// Read a collection.
    List,
    /// Follow the changes of a collection.
    Watch,
    /// Create an object.
    Create,
    /// Replace an object. Stores never do; admission checks this verb on subresources.
    Update,
    /// Change an object.
    Patch,
    /// Delete an object.
    Delete,
}

impl ApiVerb {
    /// Returns the verb as a role spells it.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::List => "list",
            Self::Watch => "watch",
            Self::Create => "create",
            Self::Update => "update",
            Self::Patch => "patch",
            Self::Delete => "delete",
        }
    }
}
