//! The table of a domain's kinds: what is cached, which keys a change affects, and which permissions are needed.
//!
//! Controllers on a cluster, the simulator, generated roles and embedding tools all read the same table.

use std::collections::BTreeSet;
use std::collections::HashMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::core::{CustomResourceExt, Selector};
use serde_json::Value;

use super::access::ApiVerb;
use super::domain::Domain;
use super::read::Reader;
use crate::store::{Index, Key, Object, ObjectRef, ObjectStore, StoreError, Unreadable};

/// An object that was created, changed or deleted, readable or not.
#[derive(Clone, Debug)]
pub struct Changed<K> {
    /// Namespace and name of the object.
    pub key: Key<K>,
    /// The object, or why it does not parse.
    pub object: Result<Arc<K>, Arc<Unreadable>>,
}

impl<K: Object> Changed<K> {
    /// Wraps a readable object.
    pub fn of(object: Arc<K>) -> Self {
        Self { key: Key::of(&*object), object: Ok(object) }
    }

    /// Wraps an object that does not parse.
    pub fn unreadable(unreadable: Arc<Unreadable>) -> Self {
        Self { key: Key::new(&*unreadable.object.namespace, &*unreadable.object.name), object: Err(unreadable) }
    }

    /// Returns the object if it parses.
    pub fn readable(&self) -> Option<&Arc<K>> {
        self.object.as_ref().ok()
    }

    /// Returns the text at a JSON pointer, whether or not the object parses.
    pub fn text(&self, pointer: &str) -> Option<String> {
        let text = |object: &Value| object.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
        match &self.object {
            Ok(object) => text(&serde_json::to_value(&**object).ok()?),
            Err(unreadable) => text(&unreadable.raw),
        }
    }
}

impl<K: Object> From<Result<Arc<K>, Arc<Unreadable>>> for Changed<K> {
    fn from(object: Result<Arc<K>, Arc<Unreadable>>) -> Self {
        match object {
            Ok(object) => Self::of(object),
            Err(unreadable) => Self::unreadable(unreadable),
        }
    }
}

/// Keys of a domain.
pub type Keys<D> = BTreeSet<<D as Domain>::Key>;

/// Maps a changed object to the keys to reconcile. It is called for the object before the change and after it, and does
/// not wait for caches: what they lack arrives later as a change of its own.
pub type Affects<K, D> =
    for<'a> fn(&'a Reader<'a, <D as Domain>::Store>, &'a Changed<K>) -> BoxFuture<'a, Result<Keys<D>, StoreError>>;

/// Returns keys that are known without a read, as the result of an [`Affects`].
///
/// # Errors
/// None.
pub fn keys<T: Ord + Send + 'static>(
    keys: impl IntoIterator<Item = T>,
) -> BoxFuture<'static, Result<BTreeSet<T>, StoreError>> {
    Box::pin(std::future::ready(Ok(keys.into_iter().collect())))
}

/// The objects of a kind that a store watches and caches.
///
/// A scope saves memory and permissions; it is not a filter to decide on. Live reads, and stores without a cache, return
/// objects outside of it too.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum CacheScope {
    /// All objects in all namespaces.
    #[default]
    Everything,
    /// The objects of one namespace. Reads of any other, and lists of all namespaces, are live.
    Namespace(String),
    /// The objects with matching labels. A cached list omits all others; a `get` that finds nothing is repeated live.
    Labels(Selector),
}

/// One row of the table: how a domain uses the kind `K`.
///
/// To fetch and cache metadata only, declare and read [`PartialObjectMeta<K>`](kube::core::PartialObjectMeta) in place
/// of `K`. A store treats it as a kind of its own, so its reads do not wait for writes that were made as `K`.
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
#[non_exhaustive]
pub struct KindUse<K: Object, D: Domain> {
    /// The keys that a changed object affects.
    pub affects: Affects<K, D>,
    /// The fields that decisions read, as JSON pointers. See [`reading`](Self::reading).
    pub reads: &'static [&'static str],
    /// Top-level fields that no decision reads: a change of nothing else shortens no back-off.
    pub unread: &'static [&'static str],
    /// Prefixes of the labels and annotations that decisions read: a change of others shortens no back-off.
    pub metadata_prefixes: &'static [&'static str],
    /// Called with each change before a cached read can return it, and with whether the object was deleted.
    pub sees: Option<fn(&D, &Changed<K>, bool)>,
    /// What is watched and cached, given the domain's settings. `None`: nothing, every read is live.
    pub scope: Option<fn(&D) -> CacheScope>,
    /// Removes from an object what no decision reads, before it is cached.
    pub trim: Option<fn(&mut K)>,
    /// Whether a large cache may keep objects compressed. See [`packed`](Self::packed).
    pub is_packed: bool,
    /// Whether a change of nothing that decisions read queues no key. See [`skipping_noise`](Self::skipping_noise).
    pub skips_noise: bool,
    /// Whether the domain also runs where the kind is not served.
    pub optional: bool,
    /// Whether the installed definition may lack fields of `K`. See [`of_any_product`](Self::of_any_product).
    pub accepts_any_definition: bool,
    /// The definition whose fields the server has to know (P57).
    pub definition: Option<fn() -> CustomResourceDefinition>,
    /// Indexes that are built while the cache fills.
    pub indexes: Vec<Index<K>>,
    /// Minimum time from the start of a key's pass to one that only changes of this kind ask for.
    pub pace: Duration,
    /// The requests that are made for the kind.
    pub verbs: BTreeSet<ApiVerb>,
    /// Whether the subresource `status` is patched.
    pub writes_status: bool,
    /// Whether owner references to the kind are written with `blockOwnerDeletion`.
    pub blocks_deletion: bool,
    /// The namespace of all requests, given the domain's settings. `None`: any.
    pub only_in: Option<fn(&D) -> &str>,
}

impl<K: Object, D: Domain> KindUse<K, D> {
    /// Declares a kind that is watched and cached in all namespaces, which takes `list` and `watch`.
    pub fn watched(affects: Affects<K, D>) -> Self {
        Self {
            affects,
            reads: &["/spec", "/status"],
            unread: &[],
            metadata_prefixes: &["konfidence.cloud/"],
            sees: None,
            scope: Some(|_| CacheScope::Everything),
            trim: None,
            is_packed: false,
            skips_noise: false,
            optional: false,
            accepts_any_definition: false,
            definition: None,
            indexes: Vec::new(),
            pace: Duration::ZERO,
            verbs: [ApiVerb::List, ApiVerb::Watch].into(),
            writes_status: false,
            blocks_deletion: false,
            only_in: None,
        }
    }

    /// Declares a kind that is read by `get` and never watched or cached, such as Secrets.
    pub fn live() -> Self {
        Self { scope: None, verbs: [ApiVerb::Get].into(), ..Self::watched(|_, _| keys([])) }
    }

    /// Narrows what is cached of a watched kind. Adds `get`, for reads outside of the scope.
    #[must_use]
    pub fn scoped(self, scope: fn(&D) -> CacheScope) -> Self {
        Self { scope: self.scope.and(Some(scope)), ..self }.verbs([ApiVerb::Get])
    }

    /// Lets a cache drop what no decision reads, to save memory. Live reads return whole objects.
    #[must_use]
    pub fn trimmed(self, trim: fn(&mut K)) -> Self {
        Self { trim: Some(trim), ..self }
    }

    /// Lets a cache of more than two thousand objects keep them as compressed text, in a fraction of the memory. Reading
    /// one that was not used lately then costs as much as parsing it, so this suits kinds of which a pass reads a few.
    #[must_use]
    pub fn packed(self) -> Self {
        Self { is_packed: true, ..self }
    }

    /// Lets the domain run while the kind is not served; read it with [`Reader::optional`]. Keys whose plan says `retry`
    /// are reconciled when a watched kind appears. With a [`CacheScope::Namespace`] the domain also runs while the watch is
    /// forbidden, as it is before that namespace exists; reads are then live.
    #[must_use]
    pub fn optional(self) -> Self {
        Self { optional: true, ..self }
    }

    /// Like [`optional`](Self::optional), and the domain also runs where another product has defined the kind with other fields.
    /// Only for a kind of which an absent field permits nothing (P57).
    #[must_use]
    pub fn of_any_product(self) -> Self {
        Self { accepts_any_definition: true, ..self.optional() }
    }

    /// Stops the domain while the installed definition lacks a field of `K` (P57). Konfidence's own kinds are always
    /// checked.
    #[must_use]
    pub fn checking_definition(self) -> Self
    where
        K: CustomResourceExt,
    {
        Self { definition: Some(K::crd), ..self }
    }

    /// Declares indexes. An undeclared one works too, but its first use blocks the cache while it is built.
    #[must_use]
    pub fn indexed(mut self, indexes: impl IntoIterator<Item = Index<K>>) -> Self {
        self.indexes.extend(indexes);
        self
    }

    /// Keeps the passes of a key that only this kind asks for at least `pace` apart.
    #[must_use]
    pub fn paced(self, pace: Duration) -> Self {
        Self { pace, ..self }
    }

    /// Declares further requests, for [`permissions`](super::permissions).
    #[must_use]
    pub fn verbs(mut self, verbs: impl IntoIterator<Item = ApiVerb>) -> Self {
        self.verbs.extend(verbs);
        self
    }

    /// Declares patches of the subresource `status`, for [`permissions`](super::permissions).
    #[must_use]
    pub fn writing_status(self) -> Self {
        Self { writes_status: true, ..self }
    }

    /// Declares owner references to the kind with `blockOwnerDeletion`, for [`permissions`](super::permissions): a server
    /// may demand `update` on the owner's `finalizers` for them.
    #[must_use]
    pub fn blocking_deletion(self) -> Self {
        Self { blocks_deletion: true, ..self }
    }

    /// Declares that all requests are in one namespace, for [`permissions`](super::permissions). A watched kind has to be
    /// [`scoped`](Self::scoped) to it too.
    #[must_use]
    pub fn only_in(self, namespace: fn(&D) -> &str) -> Self {
        Self { only_in: Some(namespace), ..self }
    }

    /// Names the fields that decisions read, as JSON pointers, in place of all of `/spec` and `/status`.
    ///
    /// None of them may look absent because it does not parse. [`check_reading`](super::check_reading) fails if `K` is a
    /// [tolerant](crate::store::narrowed) type that could drop one; read [`Strict<K>`](crate::store::Strict) then.
    #[must_use]
    pub fn reading(self, reads: &'static [&'static str]) -> Self {
        Self { reads, ..self }
    }

    /// Lets a controller skip a change that leaves all that `K` holds and decisions read as it was. Only for a kind that
    /// the domain never writes, because a decision then needs no new version of it.
    #[must_use]
    pub fn skipping_noise(self) -> Self {
        Self { skips_noise: true, ..self }
    }

    /// Names top-level fields that no decision reads.
    #[must_use]
    pub fn ignoring(self, unread: &'static [&'static str]) -> Self {
        Self { unread, ..self }
    }

    /// Names the prefixes of the labels and annotations that decisions read, in place of `konfidence.cloud/`.
    #[must_use]
    pub fn reading_metadata(self, metadata_prefixes: &'static [&'static str]) -> Self {
        Self { metadata_prefixes, ..self }
    }

    /// Passes each change to the domain before a cached read can return it.
    #[must_use]
    pub fn seen_by(self, sees: fn(&D, &Changed<K>, bool)) -> Self {
        Self { sees: Some(sees), ..self }
    }
}

/// A consumer of the rows of a domain's table.
pub trait KindVisitor<D: Domain> {
    /// Visits the row of `K`.
    fn kind<K: Object>(&mut self, usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>;
}

type Row<D> = Box<
    dyn for<'a> Fn(&'a Reader<'a, <D as Domain>::Store>, Value) -> BoxFuture<'a, Result<Keys<D>, StoreError>>
        + Send
        + Sync,
>;

/// The watched rows of a domain's table, for objects whose kind is known only at run time.
pub struct KindTable<D: Domain>(HashMap<(String, String), Row<D>>);

impl<D: Domain> Default for KindTable<D> {
    fn default() -> Self {
        let mut table = Self(HashMap::new());
        D::kinds(&mut table);
        table
    }
}

impl<D: Domain> fmt::Debug for KindTable<D> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.0.keys()).finish()
    }
}

impl<D: Domain> KindVisitor<D> for KindTable<D> {
    fn kind<K: Object>(&mut self, usage: KindUse<K, D>)
    where
        D::Store: ObjectStore<K>,
    {
        if usage.scope.is_none() {
            return;
        }
        let affects = usage.affects;
        let row: Row<D> = Box::new(move |read, object| {
            Box::pin(async move {
                let changed = K::deserialize(&object).map(Arc::new).map_err(|error| {
                    let text = |at| object.pointer(at).and_then(Value::as_str).unwrap_or_default();
                    let key: Key<K> = Key::new(text("/metadata/namespace"), text("/metadata/name"));
                    let named = ObjectRef { uid: text("/metadata/uid").to_owned(), ..ObjectRef::named(&key) };
                    let (message, raw) = (error.to_string(), Arc::new(object.clone()));
                    Arc::new(Unreadable { object: named, message, raw })
                });
                affects(read, &changed.into()).await
            })
        });
        self.0.insert((K::api_version(&()).into_owned(), K::kind(&()).into_owned()), row);
    }
}

impl<D: Domain> KindTable<D> {
    /// Returns the keys that a change of `object` affects; none if the domain does not watch its kind.
    ///
    /// # Errors
    /// Any error of the store's lists; the call can be repeated.
    pub async fn affected(&self, read: &Reader<'_, D::Store>, object: Value) -> Result<Keys<D>, StoreError> {
        let text = |field| object.get(field).and_then(Value::as_str).unwrap_or_default().to_owned();
        match self.0.get(&(text("apiVersion"), text("kind"))) {
            Some(row) => row(read, object).await,
            None => Ok(Keys::<D>::new()),
        }
    }
}
