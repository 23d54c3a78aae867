//! The permissions that a domain needs, derived from its table of kinds.
//!
//! Roles are generated from them, and tests compare them with the requests that controllers make.

use std::collections::{BTreeMap, BTreeSet};

use super::domain::Domain;
use super::kinds::{KindUse, KindVisitor};
use crate::store::{Object, ObjectStore};

/// Returns the permissions that `domain` needs with its settings: one for each resource and namespace, in order.
pub fn permissions<D: Domain>(domain: &D) -> BTreeSet<Permission> {
    let mut collected = Collected { domain, granted: Granted::default() };
    D::kinds(&mut collected);
    collected.granted.permissions()
}

struct Collected<'a, D> {
    domain: &'a D,
    granted: Granted,
}

/// Verbs by permission without verbs: a kind and its metadata are two rows and one resource.
#[derive(Default)]
struct Granted(BTreeMap<Permission, BTreeSet<ApiVerb>>);

impl Granted {
    fn add(&mut self, on: &Permission, subresource: &str, verbs: impl IntoIterator<Item = ApiVerb>) {
        let resource = format!("{}{subresource}", on.resource);
        self.0.entry(Permission { resource, ..on.clone() }).or_default().extend(verbs);
    }

    fn permissions(self) -> BTreeSet<Permission> {
        self.0.into_iter().map(|(on, verbs)| Permission { verbs, ..on }).collect()
    }
}

impl<D: Domain> KindVisitor<D> for Collected<'_, D> {
    fn kind<K: Object>(&mut self, usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>,
    {
        let mut on = Permission::on::<K>([]);
        if let Some(namespace) = usage.only_in {
            on.namespace = Some(namespace(self.domain).to_owned());
        }
        self.granted.add(&on, "", usage.verbs);
        if usage.writes_status {
            self.granted.add(&on, "/status", [ApiVerb::Patch]);
        }
        if usage.blocks_deletion {
            self.granted.add(&on, "/finalizers", [ApiVerb::Update]);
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
