//! Kinds, objects and queries without their Rust type.
//!
//! Generic code is compiled once for each of about fifty kinds. The traits here are all that the store needs of a type, so
//! caches, watches and requests exist once, and a kind costs only its decoding.

use std::any::{Any, TypeId};
use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use konfidence_sdk_core::store::{Index, Key, Object, ObjectRef, Query, Unreadable, fields_with_read_owners, narrowed};
use kube::core::ClusterResourceScope;
use serde_json::Value;

use super::decode::Parser;

/// The key of an object whose kind is known from the context.
pub(crate) type AnyKey = Key<()>;

/// An object of any kind.
pub(crate) type Parsed = Arc<dyn AnyObject>;

/// A received object of any kind, or why it does not parse.
pub(crate) type AnyContent = Result<Parsed, Arc<Unreadable>>;

/// Removes what is not kept of an object.
pub(crate) type Trim = Arc<dyn Fn(Parsed) -> Parsed + Send + Sync>;

/// A Rust type that objects are read as. A kind and its metadata alone are two of them.
pub(crate) type Kind = &'static dyn AnyKind;

/// Returns the kind that `K` stands for.
pub(crate) fn of<K: Object>() -> Kind {
    &Of::<K>(PhantomData)
}

/// Returns `object` as the type that it was decoded as.
#[expect(clippy::expect_used, reason = "requests and caches decode with the kind of the type that they are asked for")]
pub(crate) fn typed<K: Object>(object: Parsed) -> Arc<K> {
    Arc::<dyn Any + Send + Sync>::downcast(object).expect("an object has the type of its kind")
}

pub(crate) fn trim<K: Object>(trim: fn(&mut K)) -> Trim {
    Arc::new(move |object| {
        let mut object = typed::<K>(object);
        trim(Arc::make_mut(&mut object));
        object
    })
}

pub(crate) trait AnyKind: Send + Sync {
    fn id(&self) -> TypeId;
    fn api_version(&self) -> Cow<'static, str>;
    fn name(&self) -> Cow<'static, str>;
    fn group(&self) -> Cow<'static, str>;
    fn plural(&self) -> Cow<'static, str>;
    fn url_path(&self, namespace: Option<&str>) -> String;
    fn is_cluster_scoped(&self) -> bool;
    /// Returns whether only the metadata of objects is requested.
    fn is_metadata(&self) -> bool;
    /// Returns the keys in `metadata.managedFields` that decisions look for.
    fn read_owners(&self) -> &'static [&'static str];
    fn parse(&self, text: Parser<'_, '_>) -> serde_json::Result<Parsed>;
    /// Parses an object as a whole or, if that fails, the fields that decisions read (P59).
    fn parse_tolerantly(&self, raw: &Value, skipped: Option<&str>) -> serde_json::Result<Parsed>;
}

impl dyn AnyKind {
    /// Returns a reference without uid. That of a list has no name.
    pub(super) fn object(&self, namespace: &str, name: &str) -> ObjectRef {
        ObjectRef {
            api_version: self.api_version().into_owned(),
            kind: self.name().into_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            uid: String::new(),
        }
    }

    pub(super) fn named(&self, key: &AnyKey) -> ObjectRef {
        self.object(key.namespace(), key.name())
    }
}

struct Of<K>(PhantomData<fn() -> K>);

impl<K: Object> AnyKind for Of<K> {
    fn id(&self) -> TypeId {
        TypeId::of::<K>()
    }

    fn api_version(&self) -> Cow<'static, str> {
        K::api_version(&())
    }

    fn name(&self) -> Cow<'static, str> {
        K::kind(&())
    }

    fn group(&self) -> Cow<'static, str> {
        K::group(&())
    }

    fn plural(&self) -> Cow<'static, str> {
        K::plural(&())
    }

    fn url_path(&self, namespace: Option<&str>) -> String {
        K::url_path(&(), namespace)
    }

    fn is_cluster_scoped(&self) -> bool {
        TypeId::of::<K::Scope>() == TypeId::of::<ClusterResourceScope>()
    }

    fn is_metadata(&self) -> bool {
        K::metadata_api()
    }

    fn read_owners(&self) -> &'static [&'static str] {
        fields_with_read_owners::<K>()
    }

    fn parse(&self, text: Parser<'_, '_>) -> serde_json::Result<Parsed> {
        Ok(Arc::new(K::deserialize(text)?))
    }

    fn parse_tolerantly(&self, raw: &Value, skipped: Option<&str>) -> serde_json::Result<Parsed> {
        let whole = match skipped {
            None => K::deserialize(raw),
            Some(why) => Err(serde::de::Error::custom(why)),
        };
        Ok(Arc::new(match whole {
            Ok(object) => object,
            Err(error) => narrowed(raw).ok_or(error)?,
        }))
    }
}

pub(crate) trait AnyObject: Any + Send + Sync {
    fn metadata(&self) -> &ObjectMeta;
    /// Returns it as JSON, which costs as much as parsing it.
    fn json(&self) -> serde_json::Result<Value>;
    fn copy(&self) -> Parsed;
}

/// Prints only its key, so that the `Debug` of each kind need not be compiled.
impl fmt::Debug for dyn AnyObject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        key_of(self.metadata()).fmt(f)
    }
}

impl<K: Object> AnyObject for K {
    fn metadata(&self) -> &ObjectMeta {
        self.meta()
    }

    fn json(&self) -> serde_json::Result<Value> {
        serde_json::to_value(self)
    }

    fn copy(&self) -> Parsed {
        Arc::new(self.clone())
    }
}

/// Returns the key of an object that was read.
pub(super) fn key_of(metadata: &ObjectMeta) -> AnyKey {
    let name = metadata.name.as_deref().or(metadata.generate_name.as_deref());
    Key::new(metadata.namespace.as_deref().unwrap_or_default(), name.unwrap_or_default())
}

pub(crate) trait AnyIndex: Send + Sync {
    fn untyped(&self) -> Index<()>;
    /// Returns the values of `object`, if the index can take them from its type.
    fn typed_values(&self, object: &dyn AnyObject) -> Option<Vec<String>>;
    fn boxed(&self) -> Box<dyn AnyIndex>;
}

impl<K: Object> AnyIndex for Index<K> {
    fn untyped(&self) -> Index<()> {
        Index::untyped(*self)
    }

    fn typed_values(&self, object: &dyn AnyObject) -> Option<Vec<String>> {
        Some(self.typed?((object as &dyn Any).downcast_ref()?))
    }

    fn boxed(&self) -> Box<dyn AnyIndex> {
        Box::new(*self)
    }
}

/// A [`Query`] of any kind.
#[derive(Clone, Copy)]
pub(super) struct AnyQuery<'a> {
    pub(super) namespace: Option<&'a str>,
    pub(super) index: Option<(&'a dyn AnyIndex, &'a str)>,
}

impl<'a> AnyQuery<'a> {
    pub(super) fn of<K: Object>(query: &'a Query<K>) -> Self {
        let index: Option<(&dyn AnyIndex, &str)> = match &query.index {
            Some((index, value)) => Some((index, value)),
            None => None,
        };
        Self { namespace: query.namespace.as_deref(), index }
    }

    /// Returns whether `key` is in its namespace.
    pub(super) fn covers(&self, key: &AnyKey) -> bool {
        self.namespace.is_none_or(|namespace| namespace == key.namespace())
    }
}

/// The objects that a query selects, ordered by key.
#[derive(Debug, Default)]
pub(super) struct AnyListed {
    pub(super) items: Vec<Parsed>,
    pub(super) unreadable: Vec<Unreadable>,
    pub(super) resource_version: String,
}

impl AnyListed {
    pub(super) fn push(&mut self, content: AnyContent) {
        match content {
            Ok(object) => self.items.push(object),
            Err(unreadable) => self.unreadable.push(Arc::unwrap_or_clone(unreadable)),
        }
    }
}
