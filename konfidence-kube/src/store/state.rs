//! The content of a cache: a state machine that is driven by a watch.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use konfidence_sdk::store::{Index, Key, Listed, Object, ObjectRef, Query};
use kube::runtime::watcher::Event;
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tracing::trace;

use super::change::Change;
use super::entry::{Content, Entry, Received, number};
use super::expectation::{Expectation, Progress};

/// A callback for each change. It runs under the cache's lock, before a read can see the change.
pub(super) type Listener<K> = dyn Fn(&Change<K>) + Send + Sync;

/// What keeps a read waiting.
pub(super) enum Obstacle {
    /// Lasts until the watch delivers the change.
    Watch,
    /// Expires at this time.
    Until(Instant),
}

/// What a read asks for.
pub(super) enum Selection<'a, K> {
    One(&'a Key<K>),
    All(&'a Query<K>),
}

impl<K: Object> Selection<'_, K> {
    /// Names the selection, for errors.
    pub(super) fn object(&self) -> ObjectRef {
        match self {
            Self::One(key) => ObjectRef::named(*key),
            Self::All(query) => ObjectRef::named(&Key::<K>::new(
                query.namespace.clone().unwrap_or_default(),
                query.index.as_ref().map(|(index, value)| format!("{index:?}={value}")).unwrap_or_default(),
            )),
        }
    }
}

struct Expected<K> {
    key: Key<K>,
    /// The object as it was written, to match against queries. The cached entry is matched too.
    written: Vec<Arc<Value>>,
    expectation: Expectation,
}

impl<K: Object> Expected<K> {
    fn concerns(&self, selection: &Selection<'_, K>, state: &State<K>) -> bool {
        match selection {
            Selection::One(key) => **key == self.key,
            Selection::All(query) => {
                self.written.iter().any(|object| query.selects(self.key.namespace(), object))
                    || state.selects(query, &self.key)
            }
        }
    }
}

/// An index that is kept up to date.
struct BuiltIndex<K> {
    index: Index<K>,
    /// Keys by index value.
    places: HashMap<String, BTreeSet<Key<K>>>,
}

impl<K> BuiltIndex<K> {
    fn add(&mut self, key: &Key<K>, object: &Value) {
        for value in (self.index.values)(object) {
            self.places.entry(value).or_default().insert(key.clone());
        }
    }

    fn remove(&mut self, key: &Key<K>, object: &Value) {
        for value in (self.index.values)(object) {
            if let Some(keys) = self.places.get_mut(&value) {
                keys.remove(key);
                if keys.is_empty() {
                    self.places.remove(&value);
                }
            }
        }
    }
}

/// The cached objects: always a state that the server had at some moment.
pub(super) struct State<K> {
    objects: BTreeMap<Key<K>, Arc<Entry<K>>>,
    /// The indexes that were declared or used.
    indexes: Vec<BuiltIndex<K>>,
    /// A list in progress; it replaces `objects` when it is complete, not before.
    filling: Option<BTreeMap<Key<K>, Arc<Entry<K>>>>,
    pub(super) filled: bool,
    /// Whether an optional kind is not served.
    pub(super) unserved: bool,
    progress: Progress,
    expected: Vec<Expected<K>>,
    /// Called before a change can be read.
    observers: Vec<Box<Listener<K>>>,
    subscribers: Vec<mpsc::UnboundedSender<Change<K>>>,
    /// The current error of the watch.
    pub(super) watch_error: Option<String>,
}

impl<K> Default for State<K> {
    fn default() -> Self {
        Self {
            objects: BTreeMap::new(),
            indexes: Vec::new(),
            filling: None,
            filled: false,
            unserved: false,
            progress: Progress::default(),
            expected: Vec::new(),
            observers: Vec::new(),
            subscribers: Vec::new(),
            watch_error: None,
        }
    }
}

impl<K: Object> State<K> {
    pub(super) fn apply(&mut self, event: Event<Received<K>>) {
        match event {
            Event::Init => {
                self.filling = Some(BTreeMap::new());
                self.progress.lists_begun += 1;
            }
            Event::InitApply(received) => {
                if let Some(filling) = &mut self.filling {
                    filling.insert(received.entry.key.clone(), received.entry);
                }
            }
            Event::InitDone => self.replace(),
            Event::Apply(received) => {
                self.progress.number = self.progress.number.max(number(&received.entry.resource_version));
                self.set(received.entry);
            }
            Event::Delete(received) => {
                self.progress.number = self.progress.number.max(number(&received.entry.resource_version));
                self.remove(&received.entry.key);
            }
        }
    }

    /// Replaces the content with the completed list, and reports the differences as changes.
    fn replace(&mut self) {
        let Some(listed) = self.filling.take() else { return };
        self.filled = true;
        self.progress.list = self.progress.lists_begun;
        // Not the maximum with what was seen before: after a restore of the server's storage the numbers start lower.
        if let Some(newest) = listed.values().map(|entry| number(&entry.resource_version)).max() {
            self.progress.number = newest;
        }
        let gone: Vec<_> = self.objects.keys().filter(|key| !listed.contains_key(key)).cloned().collect();
        for key in gone {
            self.remove(&key);
        }
        for entry in listed.into_values() {
            self.set(entry);
        }
    }

    fn set(&mut self, entry: Arc<Entry<K>>) {
        let before = self.objects.get(&entry.key).cloned();
        if let Some(before) = &before {
            if before.uid == entry.uid && before.resource_version == entry.resource_version {
                return;
            }
            self.unindex(before);
        }
        if !self.indexes.is_empty() {
            let json = entry.json();
            self.indexes.iter_mut().for_each(|kept| kept.add(&entry.key, &json));
        }
        let after = entry.content.clone();
        self.objects.insert(entry.key.clone(), entry);
        self.notify(&Change { before: before.map(|entry| entry.content.clone()), after: Some(after) });
    }

    fn remove(&mut self, key: &Key<K>) {
        let Some(before) = self.objects.remove(key) else { return };
        self.unindex(&before);
        self.notify(&Change { before: Some(before.content.clone()), after: None });
    }

    fn unindex(&mut self, entry: &Entry<K>) {
        if !self.indexes.is_empty() {
            let json = entry.json();
            self.indexes.iter_mut().for_each(|kept| kept.remove(&entry.key, &json));
        }
    }

    /// Builds `index` and maintains it from now on.
    pub(super) fn keep(&mut self, index: Index<K>) {
        if self.indexes.iter().any(|kept| kept.index == index) {
            return;
        }
        let mut kept = BuiltIndex { index, places: HashMap::new() };
        self.objects.values().for_each(|entry| kept.add(&entry.key, &entry.json()));
        self.indexes.push(kept);
    }

    fn notify(&mut self, change: &Change<K>) {
        self.observers.iter().for_each(|observer| observer(change));
        self.subscribers.retain(|subscriber| subscriber.send(change.clone()).is_ok());
    }

    /// Adds a subscriber and sends it the existing objects.
    pub(super) fn subscribe(&mut self, sender: mpsc::UnboundedSender<Change<K>>) {
        for entry in self.objects.values() {
            // A closed channel is removed at the next change.
            let _ = sender.send(Change { before: None, after: Some(entry.content.clone()) });
        }
        self.subscribers.push(sender);
    }

    /// Adds an observer and calls it with the existing objects.
    pub(super) fn observe(&mut self, observer: Box<Listener<K>>) {
        for entry in self.objects.values() {
            observer(&Change { before: None, after: Some(entry.content.clone()) });
        }
        self.observers.push(observer);
    }

    /// Returns the expectation for an own write that has just succeeded.
    pub(super) fn written(&self, written: &Entry<K>, is_watched: bool) -> Expectation {
        let (number, lists) = (number(&written.resource_version), self.progress.lists_begun);
        if is_watched {
            return Expectation::Written { number, lists };
        }
        let earlier = self.expected.iter().find_map(|expected| match expected.expectation {
            Expectation::Written { number, .. } if expected.key == written.key => Some(number),
            _ => None,
        });
        Expectation::OutOfScope { number, lists, earlier: earlier.unwrap_or_default() }
    }

    /// Remembers `expectation` unless it is already met.
    pub(super) fn expect(
        &mut self,
        key: &Key<K>,
        mut written: Vec<Arc<Value>>,
        expectation: Expectation,
        now: Instant,
    ) {
        if expectation.is_met(self.objects.get(key).map(AsRef::as_ref), self.progress, now) {
            return;
        }
        // A later write of an object replaces earlier ones, and blocks the queries that they matched too.
        if matches!(expectation, Expectation::Written { .. }) {
            self.expected.retain(|earlier| {
                let is_replaced = earlier.key == *key && matches!(earlier.expectation, Expectation::Written { .. });
                if is_replaced {
                    written.extend(earlier.written.iter().cloned());
                }
                !is_replaced
            });
        }
        self.expected.push(Expected { key: key.clone(), written, expectation });
    }

    pub(super) fn get(&self, key: &Key<K>) -> Option<Content<K>> {
        trace!(entries = 1, "cached read");
        self.objects.get(key).map(|entry| entry.content.clone())
    }

    fn settle(&mut self, now: Instant) {
        let (objects, progress) = (&self.objects, self.progress);
        self.expected.retain(|expected| {
            !expected.expectation.is_met(objects.get(&expected.key).map(AsRef::as_ref), progress, now)
        });
    }

    pub(super) fn obstacle(&mut self, selection: &Selection<'_, K>, now: Instant) -> Option<Obstacle> {
        self.settle(now);
        let concerned = self.expected.iter().filter(|expected| expected.concerns(selection, self));
        let ends: Vec<_> = concerned.map(|expected| expected.expectation.until()).collect();
        match ends.iter().flatten().min() {
            _ if ends.is_empty() => None,
            Some(until) => Some(Obstacle::Until(*until)),
            None => Some(Obstacle::Watch),
        }
    }

    pub(super) fn select(&self, query: &Query<K>) -> Listed<K> {
        let mut listed = Listed { resource_version: self.progress.number.to_string(), ..Listed::default() };
        let mut take = |entry: &Entry<K>| match &entry.content {
            Ok(object) => listed.items.push(object.clone()),
            Err(unreadable) => listed.unreadable.push((**unreadable).clone()),
        };
        if query.index.is_some() {
            self.indexed(query).filter_map(|key| self.objects.get(key)).for_each(|entry| take(entry));
        } else {
            let entries = self.objects.range(first(query)..).map(|(_, entry)| entry);
            entries.take_while(|entry| is_in(query, &entry.key)).for_each(|entry| take(entry));
        }
        trace!(entries = listed.items.len() + listed.unreadable.len(), "cached read");
        listed
    }

    /// Returns the keys that the query's index finds. Those of other namespaces are not visited: the kind's only lock is
    /// held meanwhile, and one tenant's objects must not slow another's look-ups (C3).
    pub(super) fn indexed(&self, query: &Query<K>) -> impl Iterator<Item = &Key<K>> {
        let keys = self.place(query).into_iter().flat_map(|keys| keys.range(first(query)..));
        keys.take_while(|key| is_in(query, key))
    }

    /// Returns whether `query` selects the cached object of `key`.
    fn selects(&self, query: &Query<K>, key: &Key<K>) -> bool {
        is_in(query, key)
            && match query.index {
                Some(_) => self.place(query).is_some_and(|keys| keys.contains(key)),
                None => self.objects.contains_key(key),
            }
    }

    /// Returns the keys of all namespaces under the query's value of its index, which has to be [kept](Self::keep).
    fn place(&self, query: &Query<K>) -> Option<&BTreeSet<Key<K>>> {
        let (index, value) = query.index.as_ref()?;
        self.indexes.iter().find(|kept| kept.index == *index)?.places.get(value)
    }
}

/// Returns the least key that `query` may select: keys are ordered by namespace first.
fn first<K>(query: &Query<K>) -> Key<K> {
    Key::new(query.namespace.as_deref().unwrap_or_default(), "")
}

fn is_in<K>(query: &Query<K>, key: &Key<K>) -> bool {
    query.namespace.as_deref().is_none_or(|namespace| namespace == key.namespace())
}
