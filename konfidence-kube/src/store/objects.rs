//! The objects of a cache, and their indexes.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use foldhash::HashMap;

use super::entry::Entry;
use super::key_set::KeySet;
use super::kind::{AnyContent, AnyIndex, AnyKey, AnyQuery, Kind, Trim};
use super::shelf::Shelf;

/// The position of an index, and a value of it.
type Place = (usize, Arc<str>);

/// Entries by key and by index.
pub(super) struct Objects {
    /// Each with where the indexes have it.
    entries: Shelf<Box<[Place]>>,
    /// The keys of `entries`. A search of this tree misses the processor's cache at every step, so only lists use it.
    order: BTreeSet<AnyKey>,
    /// The indexes that were declared or used.
    indexes: Vec<Box<dyn AnyIndex>>,
    places: HashMap<Place, KeySet>,
}

impl Objects {
    pub(super) fn new(kind: Kind) -> Self {
        Self { entries: Shelf::new(kind), order: BTreeSet::new(), indexes: Vec::new(), places: HashMap::default() }
    }

    /// Packs entries from now on; `trim` is what was applied to them.
    pub(super) fn pack(&mut self, trim: Option<Trim>) {
        self.entries.pack(trim);
    }

    /// Returns whether `entry` would stay parsed only while it is in use.
    pub(super) fn packs(&self, entry: &Entry) -> bool {
        entry.text.as_ref().is_some_and(|text| self.entries.packs(text))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub(super) fn get(&self, key: &AnyKey) -> Option<Entry> {
        self.entries.get(key).map(|content| Entry::new(key.clone(), content))
    }

    pub(super) fn keys(&self) -> impl Iterator<Item = &AnyKey> {
        self.order.iter()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = AnyContent> {
        self.keys().filter_map(|key| self.entries.get(key))
    }

    /// Stores `entry`, and returns the content that it replaces.
    pub(super) fn insert(&mut self, mut entry: Entry) -> Option<AnyContent> {
        // Keys and values are shared, not kept once for each use.
        let left = if let Some((key, left)) = self.entries.note(&entry.key) {
            entry.key = key.clone();
            left.clone()
        } else {
            self.order.insert(entry.key.clone());
            Box::default()
        };
        let places = self.index(&entry, &left);
        self.entries.insert(entry, places).map(|(content, _)| content)
    }

    /// Moves `entry` from the places `left` to those that it has now, and returns these.
    fn index(&mut self, entry: &Entry, left: &[Place]) -> Box<[Place]> {
        let mut places = self.places_of(entry);
        self.unindex(&entry.key, left.iter().filter(|place| places.binary_search(place).is_err()));
        for place in &mut places {
            if let Ok(same) = left.binary_search(place) {
                place.clone_from(&left[same]);
            } else {
                let keys = self.places.entry(place.clone());
                place.clone_from(keys.key());
                keys.and_modify(|keys| keys.insert(entry.key.clone()))
                    .or_insert_with(|| KeySet::One(entry.key.clone()));
            }
        }
        places
    }

    pub(super) fn remove(&mut self, key: &AnyKey) -> Option<AnyContent> {
        let (content, places) = self.entries.remove(key)?;
        self.order.remove(key);
        self.unindex(key, places.iter());
        Some(content)
    }

    fn unindex<'a>(&mut self, key: &AnyKey, places: impl Iterator<Item = &'a Place>) {
        for place in places {
            if self.places.get_mut(place).is_some_and(|keys| keys.remove_unless_last(key)) {
                self.places.remove(place);
            }
        }
    }

    /// Returns the places of `entry`, sorted.
    fn places_of(&self, entry: &Entry) -> Box<[Place]> {
        let json = OnceCell::new();
        let values = self.indexes.iter().map(|index| entry.values(&**index, &json)).enumerate();
        let mut places: Box<[Place]> =
            values.flat_map(|(index, values)| values.into_iter().map(move |value| (index, value.into()))).collect();
        places.sort_unstable();
        places
    }

    /// Builds `index` and maintains it from now on.
    pub(super) fn keep(&mut self, index: &dyn AnyIndex) {
        if self.position(index).is_none() {
            self.indexes.push(index.boxed());
            self.places.clear();
            for key in self.order.clone() {
                let places = self.get(&key).map(|entry| self.index(&entry, &[]));
                self.entries.set_note(&key, places.unwrap_or_default());
            }
        }
    }

    /// Visits the entries that `query` selects, in order.
    pub(super) fn select(&self, query: AnyQuery<'_>, visit: impl FnMut(AnyContent)) {
        if query.index.is_some() {
            self.indexed(query).filter_map(|key| self.entries.get(key)).for_each(visit);
        } else {
            let keys = self.order.range(first(query)..).take_while(move |key| query.covers(key));
            keys.filter_map(|key| self.entries.get(key)).for_each(visit);
        }
    }

    /// Returns the keys that the query's index finds. Those of other namespaces are not visited: the kind's only lock is
    /// held meanwhile, and one tenant's objects must not slow another's look-ups (C3).
    pub(super) fn indexed(&self, query: AnyQuery<'_>) -> impl Iterator<Item = &AnyKey> {
        let keys = self.place(query).into_iter().flat_map(move |keys| keys.starting_at(first(query)));
        keys.take_while(move |key| query.covers(key))
    }

    /// Returns whether the query's index has `key`.
    pub(super) fn is_indexed(&self, query: AnyQuery<'_>, key: &AnyKey) -> bool {
        self.place(query).is_some_and(|keys| keys.contains(key))
    }

    /// Returns the keys of all namespaces under the query's value of its index, which has to be [kept](Self::keep).
    fn place(&self, query: AnyQuery<'_>) -> Option<&KeySet> {
        let (index, value) = query.index?;
        self.places.get(&(self.position(index)?, value.into()))
    }

    fn position(&self, index: &dyn AnyIndex) -> Option<usize> {
        let index = index.untyped();
        self.indexes.iter().position(|kept| kept.untyped() == index)
    }
}

/// Returns the least key that `query` may select: keys are ordered by namespace first.
fn first(query: AnyQuery<'_>) -> AnyKey {
    AnyKey::new(query.namespace.unwrap_or_default(), "")
}
