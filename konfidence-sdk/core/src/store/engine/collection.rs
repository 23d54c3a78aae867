//! Reads of the objects of one resource.

use std::ops::Bound;
use std::sync::Arc;

use super::index::IndexEntries;
use super::state::Contents;
use super::{Document, Engine, EngineError, HistoryEntry, ResourceType, Watch};
use crate::store::Index;

/// The objects of one resource of an [`Engine`]. Clones are the same collection.
#[derive(Clone)]
pub struct Collection {
    pub(super) engine: Engine,
    pub(super) number: usize,
}

/// Objects at one revision, ordered by namespace and name.
#[derive(Clone, Debug, PartialEq)]
pub struct Listing {
    /// The selected objects.
    pub items: Vec<Arc<Document>>,
    /// The revision of the whole engine that the list shows. A watch from here misses nothing.
    pub revision: u64,
}

impl Collection {
    /// Returns the engine that holds it.
    pub fn engine(&self) -> &Engine {
        &self.engine
    }

    /// Returns the kind of the objects.
    pub fn resource(&self) -> ResourceType {
        self.engine.read(|state| ResourceType::clone(&state.contents[self.number].resource))
    }

    /// Returns the newest state of an object; the namespace is empty for cluster-scoped kinds. It includes writes that
    /// the journal has not committed, so clients are served by [`get_published`](Self::get_published).
    pub fn get(&self, namespace: &str, name: &str) -> Option<Arc<Document>> {
        self.engine.read(|state| state.contents[self.number].get(namespace, name).cloned())
    }

    /// Estimates the memory of a page in bytes: the first `limit` objects after the namespace and name in `after`, in
    /// one namespace or in all.
    pub fn page_size(&self, namespace: Option<&str>, after: Option<(&str, &str)>, limit: usize) -> usize {
        self.engine.read(|state| {
            let objects = entries(&state.contents[self.number], namespace);
            let page = objects.skip_while(|(place, _)| after.is_some_and(|after| *place <= after)).take(limit);
            page.map(|(_, object)| object.size()).sum()
        })
    }

    /// Returns an object without the writes that the journal has not committed.
    pub fn get_published(&self, namespace: &str, name: &str) -> Option<Arc<Document>> {
        self.engine.read(|state| {
            let contents = &state.contents[self.number];
            past_one(contents, (namespace, name), state.published, contents.history.unseen(state.published))
        })
    }

    /// Returns an object as it was at `revision`.
    ///
    /// # Errors
    /// [`EngineError::Expired`] when the history since then is gone, [`EngineError::Ahead`] when the revision is in the
    /// future.
    pub fn get_at(&self, revision: u64, namespace: &str, name: &str) -> Result<Option<Arc<Document>>, EngineError> {
        self.engine.read(|state| {
            state.check_published(revision)?;
            let contents = &state.contents[self.number];
            Ok(past_one(contents, (namespace, name), revision, contents.history.after(revision)?))
        })
    }

    /// Lists the newest state of all objects, or of those in one namespace, including uncommitted writes.
    pub fn list(&self, namespace: Option<&str>) -> Listing {
        self.engine
            .read(|state| Listing { items: items(&state.contents[self.number], namespace), revision: state.revision })
    }

    /// Lists all objects, or those in one namespace, without the writes that the journal has not committed.
    pub fn list_published(&self, namespace: Option<&str>) -> Listing {
        self.engine.read(|state| {
            let contents = &state.contents[self.number];
            let items = past(contents, namespace, state.published, contents.history.unseen(state.published));
            Listing { items, revision: state.published }
        })
    }

    /// Lists all objects, or those in one namespace, as they were at `revision`. Pagination uses this.
    ///
    /// # Errors
    /// [`EngineError::Expired`] when the history since then is gone, [`EngineError::Ahead`] when the revision is in the
    /// future.
    pub fn list_at(&self, revision: u64, namespace: Option<&str>) -> Result<Listing, EngineError> {
        self.engine.read(|state| {
            state.check_published(revision)?;
            let contents = &state.contents[self.number];
            Ok(Listing { items: past(contents, namespace, revision, contents.history.after(revision)?), revision })
        })
    }

    /// Lists the published objects that have `value` in `index`.
    pub fn list_by(&self, namespace: Option<&str>, index: Index<()>, value: &str) -> Listing {
        self.keep(index);
        self.engine.read(|state| {
            let contents = &state.contents[self.number];
            let unseen = contents.history.unseen(state.published);
            let items = past_by(contents, index, value, namespace, state.published, unseen);
            Listing { items, revision: state.published }
        })
    }

    /// Returns the objects that had `value` in `index` at `revision`.
    ///
    /// # Errors
    /// [`EngineError::Expired`] when the history since then is gone, [`EngineError::Ahead`] when the revision is in the
    /// future.
    pub fn list_by_at(
        &self,
        revision: u64,
        namespace: Option<&str>,
        index: Index<()>,
        value: &str,
    ) -> Result<Listing, EngineError> {
        self.keep(index);
        self.engine.read(|state| {
            state.check_published(revision)?;
            let contents = &state.contents[self.number];
            let items = past_by(contents, index, value, namespace, revision, contents.history.after(revision)?);
            Ok(Listing { items, revision })
        })
    }

    /// Maintains `index` from now on.
    fn keep(&self, index: Index<()>) {
        if self.engine.read(|state| state.contents[self.number].index(index.name).is_some()) {
            return;
        }
        self.engine.write(|state, _| {
            let contents = &mut state.contents[self.number];
            if contents.index(index.name).is_none() {
                let mut entries = IndexEntries::new(index);
                for (namespace, names) in &contents.objects {
                    for (name, object) in names {
                        entries.update(namespace, name, None, Some(object));
                    }
                }
                contents.indexes.push(entries);
            }
        });
    }

    /// Watches all changes after `from`, in order, each exactly once.
    ///
    /// # Errors
    /// [`EngineError::Expired`] when the history since then is gone, [`EngineError::Ahead`] when the revision is in the
    /// future.
    pub fn watch(&self, namespace: Option<&str>, from: u64) -> Result<Watch, EngineError> {
        let number = self.engine.write(|state, _| {
            state.check_revision(from)?;
            state.watches += 1;
            Ok(state.watches)
        })?;
        Ok(Watch::new(self.clone(), namespace.map(str::to_owned), from, number))
    }

    /// Returns the first change of this resource after `revision`, if it has happened yet.
    ///
    /// # Errors
    /// As [`watch`](Self::watch).
    pub fn next_event(&self, revision: u64) -> Result<Option<Arc<HistoryEntry>>, EngineError> {
        self.engine.read(|state| {
            state.check_revision(revision)?;
            Ok(state.events(self.number, revision)?.next().cloned())
        })
    }

    /// Returns the revision of the change of this resource that is `back` changes before the newest, or of the oldest
    /// one in the history. `None`: the history is empty.
    pub fn revision_before(&self, back: usize) -> Option<u64> {
        self.engine.read(|state| state.contents[self.number].history.before(back))
    }

    /// Returns the changes of this resource after `revision` that have happened so far, oldest first.
    ///
    /// # Errors
    /// As [`watch`](Self::watch).
    pub fn events_after(&self, revision: u64) -> Result<Vec<Arc<HistoryEntry>>, EngineError> {
        self.engine.read(|state| {
            state.check_revision(revision)?;
            Ok(state.events(self.number, revision)?.cloned().collect())
        })
    }
}

/// Returns whether an event is about an object of `namespace`.
pub(super) fn is_in(event: &HistoryEntry, namespace: Option<&str>) -> bool {
    namespace.is_none_or(|namespace| event.object.namespace() == namespace)
}

fn place(object: &Document) -> (&str, &str) {
    (object.namespace(), object.name())
}

/// Returns an object as it was at `revision`; `since` are all later events of the resource.
///
/// Among the current states and those that later events replaced, at most one per object was written at or before
/// `revision`. That one was current then.
fn past_one<'a>(
    contents: &'a Contents,
    (namespace, name): (&str, &str),
    revision: u64,
    mut since: impl Iterator<Item = &'a Arc<HistoryEntry>>,
) -> Option<Arc<Document>> {
    let here = contents.get(namespace, name).filter(|object| object.revision() <= revision);
    let earlier = || since.find_map(|event| replaced(event, revision).filter(|it| place(it) == (namespace, name)));
    here.or_else(earlier).cloned()
}

/// Returns the objects that had `value` in the index at `revision`; `since` are all later events of the resource.
fn past_by<'a>(
    contents: &'a Contents,
    index: Index<()>,
    value: &'a str,
    namespace: Option<&'a str>,
    revision: u64,
    since: impl Iterator<Item = &'a Arc<HistoryEntry>>,
) -> Vec<Arc<Document>> {
    let places = contents.index(index.name).into_iter().flat_map(|kept| kept.places(namespace, value));
    let here = places.filter_map(|(namespace, name)| contents.get(namespace, name));
    let earlier = earlier(namespace, revision, since);
    let earlier = earlier.filter(|object| (index.values)(object.json()).iter().any(|one| one == value));
    merged(here, revision, earlier)
}

/// Returns the objects as they were at `revision`; `since` are all later events of the resource.
fn past<'a>(
    contents: &'a Contents,
    namespace: Option<&'a str>,
    revision: u64,
    since: impl Iterator<Item = &'a Arc<HistoryEntry>>,
) -> Vec<Arc<Document>> {
    let here = entries(contents, namespace).map(|(_, object)| object);
    merged(here, revision, earlier(namespace, revision, since))
}

/// Returns the state that an event replaced, if it was the one at `revision`.
fn replaced(event: &HistoryEntry, revision: u64) -> Option<&Arc<Document>> {
    event.previous.as_ref().filter(|previous| previous.revision() <= revision)
}

/// Returns the states at `revision` of the objects that changed later.
fn earlier<'a>(
    namespace: Option<&'a str>,
    revision: u64,
    since: impl Iterator<Item = &'a Arc<HistoryEntry>>,
) -> impl Iterator<Item = &'a Arc<Document>> {
    since.filter(move |event| is_in(event, namespace)).filter_map(move |event| replaced(event, revision))
}

/// Merges, in order, the objects that are unchanged since `revision` with the earlier states of the others.
fn merged<'a>(
    here: impl Iterator<Item = &'a Arc<Document>>,
    revision: u64,
    earlier: impl Iterator<Item = &'a Arc<Document>>,
) -> Vec<Arc<Document>> {
    let mut items: Vec<_> = here.filter(|object| object.revision() <= revision).cloned().collect();
    let unchanged = items.len();
    items.extend(earlier.cloned());
    if items.len() > unchanged {
        items.sort_by(|one, other| place(one).cmp(&place(other)));
    }
    items
}

fn items(contents: &Contents, namespace: Option<&str>) -> Vec<Arc<Document>> {
    entries(contents, namespace).map(|(_, object)| Arc::clone(object)).collect()
}

/// Returns the objects in order, each with its namespace and name.
fn entries<'a>(
    contents: &'a Contents,
    namespace: Option<&'a str>,
) -> impl Iterator<Item = ((&'a str, &'a str), &'a Arc<Document>)> {
    let namespaces = match namespace {
        Some(namespace) => contents.objects.range::<str, _>((Bound::Included(namespace), Bound::Included(namespace))),
        None => contents.objects.range::<str, _>(..),
    };
    namespaces.flat_map(|(namespace, names)| {
        names.iter().map(move |(name, object)| ((namespace.as_str(), name.as_str()), object))
    })
}
