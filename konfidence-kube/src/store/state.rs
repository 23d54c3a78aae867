//! The content of a cache: a state machine that is driven by a watch.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk::store::ObjectRef;
use kube::runtime::watcher::Event;
use serde_json::Value;
use tokio::time::Instant;
use tracing::trace;

use super::change::AnyChange;
use super::coverage::{Coverage, FirstList};
use super::entry::Entry;
use super::expectation::{Expectation, Progress};
use super::kind::{AnyContent, AnyKey, AnyListed, AnyQuery, Kind};
use super::objects::Objects;

/// A callback for each change, which returns whether it wants further ones. It runs under the cache's lock, before a read
/// can see the change.
pub(crate) type Listener = Arc<dyn Fn(&AnyChange) -> bool + Send + Sync>;

/// What keeps a read waiting.
pub(super) enum Obstacle {
    /// Lasts until the watch delivers the change.
    Watch,
    /// Expires at this time.
    Until(Instant),
}

/// What a read asks for.
pub(super) enum Selection<'a> {
    One(&'a AnyKey),
    All(AnyQuery<'a>),
}

impl Selection<'_> {
    /// Returns its namespace; empty for all.
    pub(super) fn namespace(&self) -> &str {
        match self {
            Self::One(key) => key.namespace(),
            Self::All(query) => query.namespace.unwrap_or_default(),
        }
    }

    /// Names the selection, for errors.
    pub(super) fn object(&self, kind: Kind) -> ObjectRef {
        match self {
            Self::One(key) => kind.named(key),
            Self::All(query) => {
                let index = query.index.map(|(index, value)| format!("{}={value}", index.untyped().name));
                kind.object(self.namespace(), &index.unwrap_or_default())
            }
        }
    }
}

struct Expected {
    key: AnyKey,
    /// The object as it was written, and its JSON once a query has needed it. The cached entry is matched too.
    written: Vec<(Entry, OnceCell<Arc<Value>>)>,
    expectation: Expectation,
}

impl Expected {
    fn concerns(&self, selection: &Selection<'_>, objects: &Objects) -> bool {
        match selection {
            Selection::One(key) => **key == self.key,
            Selection::All(query) => {
                query.covers(&self.key)
                    && query.index.is_none_or(|(index, value)| {
                        objects.is_indexed(*query, &self.key)
                            || self.written.iter().any(|(entry, json)| entry.has_value(index, value, json))
                    })
            }
        }
    }
}

/// A list in progress.
enum Listing {
    /// Fills an empty cache, page by page.
    First(FirstList),
    /// Replaces the objects when it is complete, not before.
    Again {
        /// `None` stands for an object that the cache has already, so that a list does not double the memory.
        listed: BTreeMap<AnyKey, Option<Entry>>,
        newest: Option<u64>,
    },
}

/// The cached objects: within their coverage, always a state that the server had at some moment.
pub(super) struct State {
    pub(super) objects: Objects,
    listing: Option<Listing>,
    pub(super) coverage: Coverage,
    /// Whether an optional kind is not served, or the namespace is forbidden.
    pub(super) unserved: bool,
    progress: Progress,
    /// The number of the first list that is known to have the present schema (P57).
    required_list: u64,
    expected: Vec<Expected>,
    listeners: Vec<Listener>,
    /// The current error of the watch.
    pub(super) watch_error: Option<String>,
}

impl State {
    pub(super) fn new(kind: Kind) -> Self {
        Self {
            objects: Objects::new(kind),
            listing: None,
            coverage: Coverage::Nothing,
            unserved: false,
            progress: Progress::default(),
            required_list: 0,
            expected: Vec::new(),
            listeners: Vec::new(),
            watch_error: None,
        }
    }

    pub(super) fn apply(&mut self, event: Event<Entry>) {
        match event {
            Event::Init => {
                self.listing = Some(match self.coverage {
                    Coverage::Nothing if self.objects.is_empty() => Listing::First(FirstList::new()),
                    _ => Listing::Again { listed: BTreeMap::new(), newest: None },
                });
                self.progress.lists_begun += 1;
            }
            Event::InitApply(entry) => self.apply_listed(entry),
            Event::InitDone => {
                if let Some(Listing::Again { listed, newest }) = self.listing.take() {
                    // Not the maximum with what was seen before: after a restore of the server's storage the numbers
                    // start lower.
                    self.progress.number = newest.unwrap_or(self.progress.number);
                    self.replace(listed);
                }
                (self.coverage, self.progress.list) = (Coverage::All, self.progress.lists_begun);
            }
            Event::Apply(entry) => {
                self.note_watched(&entry);
                self.set(entry);
            }
            Event::Delete(entry) => {
                self.note_watched(&entry);
                self.remove(&entry.key);
            }
        }
    }

    fn apply_listed(&mut self, entry: Entry) {
        let is_known = matches!(self.listing, Some(Listing::Again { .. })) && self.has(&entry);
        match &mut self.listing {
            Some(Listing::First(first)) => {
                first.advance(entry.key.namespace());
                if !first.overtaken.contains(&entry.key) {
                    self.progress.number = self.progress.number.max(entry.number());
                    self.set(entry);
                }
            }
            Some(Listing::Again { listed, newest }) => {
                *newest = Some(entry.number()).max(*newest);
                listed.insert(entry.key.clone(), (!is_known).then_some(entry));
            }
            None => {}
        }
    }

    /// Extends the coverage to what a first list has passed.
    pub(super) fn end_page(&mut self) {
        if let Some(Listing::First(first)) = &self.listing {
            self.coverage = first.reached.clone().map_or(Coverage::Nothing, Coverage::Before);
        }
    }

    /// Records that the lists so far, and their watches, may lack fields.
    pub(super) fn require_list(&mut self) {
        self.required_list = self.progress.lists_begun + 1;
    }

    pub(super) fn may_be_pruned(&self) -> bool {
        self.progress.list < self.required_list
    }

    pub(super) fn is_in_first_list(&self) -> bool {
        matches!(self.listing, Some(Listing::First(_)))
    }

    /// Withdraws the coverage of a first list, which no watch keeps current any more.
    pub(super) fn withdraw(&mut self) {
        if let Some(Listing::First(first)) = &mut self.listing {
            (first.reached, self.coverage) = (None, Coverage::Nothing);
        }
    }

    fn note_watched(&mut self, entry: &Entry) {
        self.progress.number = self.progress.number.max(entry.number());
        if let Some(Listing::First(first)) = &mut self.listing {
            first.overtaken.insert(entry.key.clone());
        }
    }

    /// Replaces the content with a completed list, and reports the differences as changes.
    fn replace(&mut self, listed: BTreeMap<AnyKey, Option<Entry>>) {
        let gone: Vec<_> = self.objects.keys().filter(|key| !listed.contains_key(key)).cloned().collect();
        for key in gone {
            self.remove(&key);
        }
        for entry in listed.into_values().flatten() {
            self.set(entry);
        }
    }

    /// Returns whether the cache has the object as `entry` shows it.
    fn has(&self, entry: &Entry) -> bool {
        // A schema changes what is served of an object, but not its version.
        self.objects.get(&entry.key).is_some_and(|it| {
            it.resource_version() == entry.resource_version()
                && it.uid() == entry.uid()
                && (!self.may_be_pruned() || it.json() == entry.json())
        })
    }

    fn set(&mut self, entry: Entry) {
        if !self.has(&entry) {
            let after = Some(entry.content.clone());
            let before = self.objects.insert(entry);
            self.notify(&AnyChange { before, after });
        }
    }

    fn remove(&mut self, key: &AnyKey) {
        if let Some(before) = self.objects.remove(key) {
            self.notify(&AnyChange { before: Some(before), after: None });
        }
    }

    fn notify(&mut self, change: &AnyChange) {
        self.listeners.retain(|listener| listener(change));
    }

    /// Calls `listener` with the existing objects, and adds it.
    pub(super) fn listen(&mut self, listener: Listener) {
        if self.objects.all().all(|content| listener(&AnyChange { before: None, after: Some(content) })) {
            self.listeners.push(listener);
        }
    }

    /// Returns the expectation for an own write that has just succeeded.
    pub(super) fn written(&self, written: &Entry, is_watched: bool) -> Expectation {
        let (number, lists) = (written.number(), self.progress.lists_begun);
        if is_watched {
            return Expectation::Written { number, lists };
        }
        let earlier = self.expected.iter().find_map(|expected| match expected.expectation {
            Expectation::Written { number, .. } if expected.key == written.key => Some(number),
            _ => None,
        });
        Expectation::OutOfScope { number, lists, earlier: earlier.unwrap_or_default() }
    }

    /// Remembers `expectation` unless it is already met. Returns whether it does.
    pub(super) fn expect(
        &mut self,
        key: &AnyKey,
        written: Option<Entry>,
        expectation: Expectation,
        now: Instant,
    ) -> bool {
        if self.is_met(key, &expectation, now) {
            return false;
        }
        let mut written: Vec<_> = written.into_iter().map(|entry| (entry, OnceCell::new())).collect();
        // A later write of an object replaces earlier ones, and blocks the queries that they matched too.
        if matches!(expectation, Expectation::Written { .. }) {
            self.expected.retain_mut(|earlier| {
                let is_replaced = earlier.key == *key && matches!(earlier.expectation, Expectation::Written { .. });
                if is_replaced {
                    written.append(&mut earlier.written);
                }
                !is_replaced
            });
        }
        self.expected.push(Expected { key: key.clone(), written, expectation });
        true
    }

    /// Returns an expected write whose response was `text`, and gives up its copy of that.
    pub(super) fn echo(&mut self, text: &str) -> Option<Entry> {
        self.expected.iter_mut().flat_map(|expected| &mut expected.written).find_map(|(entry, _)| {
            let text = Some(entry.text.take_if(|response| *response.whole == *text)?);
            Some(Entry { text, ..entry.clone() })
        })
    }

    pub(super) fn get(&self, key: &AnyKey) -> Option<AnyContent> {
        trace!(entries = 1, "cached read");
        self.objects.get(key).map(|entry| entry.content)
    }

    fn is_met(&self, key: &AnyKey, expectation: &Expectation, now: Instant) -> bool {
        // Outside of the coverage, an absent object may be on a later page.
        self.coverage.includes(key.namespace()) && expectation.is_met(|| self.objects.get(key), self.progress, now)
    }

    pub(super) fn obstacle(&mut self, selection: &Selection<'_>, now: Instant) -> Option<Obstacle> {
        let mut expected = std::mem::take(&mut self.expected);
        expected.retain(|it| !self.is_met(&it.key, &it.expectation, now));
        self.expected = expected;
        let concerned = self.expected.iter().filter(|expected| expected.concerns(selection, &self.objects));
        let ends: Vec<_> = concerned.map(|expected| expected.expectation.until()).collect();
        match ends.iter().flatten().min() {
            _ if ends.is_empty() => None,
            Some(until) => Some(Obstacle::Until(*until)),
            None => Some(Obstacle::Watch),
        }
    }

    pub(super) fn select(&self, query: AnyQuery<'_>) -> AnyListed {
        let mut listed = AnyListed { resource_version: self.progress.number.to_string(), ..AnyListed::default() };
        self.objects.select(query, |content| listed.push(content));
        trace!(entries = listed.items.len() + listed.unreadable.len(), "cached read");
        listed
    }
}
