//! The reads and writes of [`ObjectStore`](konfidence_sdk::store::ObjectStore), for any kind.
//!
//! The futures are boxed here, so that they are compiled in this crate and not in each one that names a kind.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::BoxFuture;
use konfidence_sdk::store::{ObjectRef, Precondition, StoreError, Unreadable, Version};
use kube::api::{DeleteParams, GetParams, Patch as Merge, PatchParams, PostParams, Preconditions, Request};
use serde_json::{Map, Value, json};
use tokio::time::Instant;

use super::cache::CONFLICT_WAIT;
use super::entry::{Entry, parsed};
use super::expectation::Expectation;
use super::kind::{AnyKey, AnyListed, AnyObject, AnyQuery, Kind, Parsed, key_of};
use super::{KubeStore, answer, decode, live, own_writes};

type Answer<'a, T> = BoxFuture<'a, Result<T, StoreError>>;

/// A store, narrowed to one kind.
#[derive(Clone, Copy)]
pub(super) struct Requests<'a> {
    pub(super) store: &'a KubeStore,
    pub(super) kind: Kind,
}

impl<'a> Requests<'a> {
    pub(super) fn get(self, key: AnyKey) -> Answer<'a, Option<Parsed>> {
        let Some(cache) = self.store.cache_in(self.kind, Some(key.namespace())) else { return self.get_live(key) };
        Box::pin(async move {
            match cache.get(&key, self.store.waits).await? {
                // It may exist without the labels.
                None if cache.labels().is_some() => self.get_live(key).await,
                found => Ok(found),
            }
        })
    }

    pub(super) fn list(self, query: AnyQuery<'a>) -> Answer<'a, AnyListed> {
        let Self { store, kind } = self;
        if let Some(queries) = store.split(kind, query) {
            return self.union(queries, Self::list);
        }
        match store.cache_in(kind, query.namespace) {
            Some(cache) => Box::pin(async move { cache.list(query, store.waits).await }),
            // The objects of a forbidden namespace arrive as changes once it is allowed.
            None if !store.waits && store.is_forbidden(kind, query.namespace) => {
                Box::pin(async { Ok(AnyListed::default()) })
            }
            None => self.list_live(query),
        }
    }

    pub(super) fn get_live(self, key: AnyKey) -> Answer<'a, Option<Parsed>> {
        let Self { store, kind } = self;
        Box::pin(async move {
            // No object has such a name. A user may have written it into a status, and an error would keep that status
            // from being corrected.
            if live::check(kind, &key).is_err() {
                return Ok(None);
            }
            let unknown = || StoreError::Unreadable(Box::new(Unreadable::out_of_scope(kind.named(&key))));
            store.check_scope(kind, &key).map_err(|_| unknown())?;
            let get = if kind.is_metadata() { Request::get_metadata } else { Request::get };
            let request = get(&live::path(kind, Some(key.namespace())), key.name(), &GetParams::default());
            match self.send(&key, live::READ, request, decode::object).await {
                Ok(entry) => parsed(entry.content).map(Some),
                Err(StoreError::NotFound { .. }) => Ok(None),
                Err(StoreError::Forbidden { .. }) if store.is_forbidden(kind, Some(key.namespace())) => Err(unknown()),
                Err(error) => Err(error),
            }
        })
    }

    pub(super) fn list_live(self, query: AnyQuery<'a>) -> Answer<'a, AnyListed> {
        let Self { store, kind } = self;
        if let Some(queries) = store.split(kind, query) {
            return self.union(queries, Self::list_live);
        }
        Box::pin(async move {
            if let Err(error) = store.check_scope(kind, &AnyKey::new(query.namespace.unwrap_or_default(), "")) {
                // An agent watches the kinds of its own cluster in all namespaces, and most changes concern no Stage.
                return if store.waits { Err(error) } else { Ok(AnyListed::default()) };
            }
            let (received, version) =
                live::list(&store.client, kind, query, None).await.map_err(|error| store.allow_for_restart(error))?;
            Ok(live::select(received, version, query))
        })
    }

    /// Concatenates lists. The result has no version, since they differ in age.
    fn union(
        self,
        queries: Vec<AnyQuery<'a>>,
        list: fn(Self, AnyQuery<'a>) -> Answer<'a, AnyListed>,
    ) -> Answer<'a, AnyListed> {
        Box::pin(async move {
            let mut all = AnyListed::default();
            for query in queries {
                let part = list(self, query).await?;
                all.items.extend(part.items);
                all.unreadable.extend(part.unreadable);
            }
            Ok(all)
        })
    }

    pub(super) fn create(self, object: &'a dyn AnyObject) -> Answer<'a, Parsed> {
        let Self { store, kind } = self;
        Box::pin(async move {
            let key = key_of(object.metadata());
            live::check(kind, &key)?;
            let params = PostParams { field_manager: Some(store.manager.to_string()), ..PostParams::default() };
            let body = object.json().and_then(|json| serde_json::to_vec(&json));
            let body = body.map_err(|error| invalid(kind.named(&key), &error.to_string()))?;
            let request = live::path(kind, Some(key.namespace())).create(&params, body);
            let written = self.write(&key, "create", request).await;
            if let Err(StoreError::AlreadyExists { .. }) = written
                && let Some(cache) = store.cache_in(kind, Some(key.namespace()))
            {
                let expectation = Expectation::Exists { until: Instant::now() + CONFLICT_WAIT };
                cache.expect(&key, Some(Entry::of(object.copy())), expectation);
            }
            written
        })
    }

    pub(super) fn patch(
        self,
        key: AnyKey,
        expected: &'a Version,
        merge: &'a Value,
        subresource: Option<&'static str>,
    ) -> Answer<'a, Parsed> {
        let Self { store, kind } = self;
        Box::pin(async move {
            live::check(kind, &key)?;
            let body = Merge::Merge(with_precondition(merge, expected).map_err(|why| invalid(kind.named(&key), why))?);
            let params = PatchParams { field_manager: Some(store.manager.to_string()), ..PatchParams::default() };
            let url = live::path(kind, Some(key.namespace()));
            let (verb, request) = match subresource {
                None => ("patch", url.patch(key.name(), &params, &body)),
                Some(part) => ("patch_status", url.patch_subresource(part, key.name(), &params, &body)),
            };
            let written = self.write(&key, verb, request).await;
            written.inspect_err(|error| self.note_conflict(&key, error, expected.clone()))
        })
    }

    pub(super) fn delete(self, key: AnyKey, precondition: &'a Precondition) -> Answer<'a, ()> {
        let Self { store, kind } = self;
        Box::pin(async move {
            live::check(kind, &key)?;
            let Precondition { uid, resource_version } = precondition.clone();
            let expected = Version {
                uid: uid.clone().unwrap_or_default(),
                resource_version: resource_version.clone().unwrap_or_default(),
            };
            let params = DeleteParams::background().preconditions(Preconditions { resource_version, uid });
            store.check_scope(kind, &key)?;
            self.report_write("delete");
            let request = live::path(kind, Some(key.namespace())).delete(key.name(), &params);
            // Either the object, which stays while it has finalizers, or a Status that names its uid.
            let answered = self.send(&key, store.write_timeout, request, |_, text| serde_json::from_str(text)).await;
            let answer: Value = answered.inspect_err(|error| self.note_conflict(&key, error, expected.clone()))?;
            let returned = ["/metadata/uid", "/details/uid"].iter().find_map(|at| answer.pointer(at)?.as_str());
            let uid = returned.map_or(expected.uid, str::to_owned);
            if let Some(cache) = store.cache_in(kind, Some(key.namespace())) {
                cache.expect(&key, None, Expectation::Deleted { uid });
                own_writes::note(cache, &key);
            }
            Ok(())
        })
    }

    async fn send<T>(
        self,
        key: &AnyKey,
        within: Duration,
        request: live::Built,
        decode: fn(Kind, &str) -> serde_json::Result<T>,
    ) -> Result<T, StoreError> {
        let object = || self.kind.named(key);
        let answered = live::send(&self.store.client, &object, within, request).await;
        let text = answered.map_err(|error| self.store.allow_for_restart(error))?;
        decode(self.kind, &text).map_err(|error| answer::error(object(), kube::Error::SerdeError(error)))
    }

    async fn write(self, key: &AnyKey, verb: &'static str, request: live::Built) -> Result<Parsed, StoreError> {
        self.store.check_scope(self.kind, key)?;
        self.report_write(verb);
        let entry = self.send(key, self.store.write_timeout, request, decode::item).await?;
        let written = entry.content.clone();
        if let Some(cache) = self.store.cache_in(self.kind, Some(key.namespace()))
            && cache.expect_written(entry)
        {
            own_writes::note(cache, key);
        }
        parsed(written)
    }

    fn report_write(self, verb: &'static str) {
        if let Some(observer) = &self.store.observer {
            observer(&self.kind.name(), verb);
        }
    }

    /// Makes the next read of the object wait for the watch: a conflict with `version` shows that the cache is behind.
    fn note_conflict(self, key: &AnyKey, error: &StoreError, version: Version) {
        let until = Instant::now() + CONFLICT_WAIT;
        let expectation = match error {
            StoreError::Conflict { .. } => Expectation::MovedPast { version, until },
            StoreError::NotFound { .. } => Expectation::Gone { uid: version.uid, until },
            _ => return,
        };
        if let Some(cache) = self.store.cache_in(self.kind, Some(key.namespace())) {
            cache.expect(key, None, expectation);
        }
    }
}

fn invalid(object: ObjectRef, message: &str) -> StoreError {
    StoreError::Invalid { object, message: message.to_owned(), fields: vec![] }
}

/// Adds the expected version to the merge patch, or returns why the patch is invalid.
fn with_precondition<'a>(
    merge: &'a Value,
    expected: &Version,
) -> Result<BTreeMap<&'a str, Cow<'a, Value>>, &'static str> {
    const NO_OBJECT: &str = "a patch of an object, and of its metadata, must be a JSON object";
    if expected.resource_version.is_empty() {
        return Err("the patch names no resourceVersion: every patch is conditional on the version it was decided on");
    }
    let fields = merge.as_object().ok_or(NO_OBJECT)?;
    let mut merge: BTreeMap<_, _> = fields.iter().map(|(name, value)| (name.as_str(), Cow::Borrowed(value))).collect();
    let metadata = merge.entry("metadata").or_insert_with(|| Cow::Owned(Map::new().into()));
    let metadata = metadata.to_mut().as_object_mut().ok_or(NO_OBJECT)?;
    metadata.insert("resourceVersion".into(), json!(expected.resource_version));
    if !expected.uid.is_empty() {
        metadata.insert("uid".into(), json!(expected.uid));
    }
    Ok(merge)
}
