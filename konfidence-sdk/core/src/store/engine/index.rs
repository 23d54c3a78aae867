//! Incrementally maintained indexes.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use super::Document;
use crate::store::Index;

/// The objects of one resource by the values of one index.
pub(super) struct IndexEntries {
    index: Index<()>,
    /// Value to (namespace, name).
    places: BTreeMap<String, BTreeSet<(String, String)>>,
}

impl IndexEntries {
    pub(super) fn new(index: Index<()>) -> Self {
        Self { index, places: BTreeMap::new() }
    }

    pub(super) fn name(&self) -> &'static str {
        self.index.name
    }

    /// Updates the entries of a changed object.
    pub(super) fn update(&mut self, namespace: &str, name: &str, before: Option<&Document>, after: Option<&Document>) {
        let values = |object: Option<&Document>| object.map(|it| (self.index.values)(it.json())).unwrap_or_default();
        let (old, new) = (values(before), values(after));
        if old == new {
            return;
        }
        let place = (namespace.to_owned(), name.to_owned());
        for value in old {
            if let Some(places) = self.places.get_mut(&value) {
                places.remove(&place);
                if places.is_empty() {
                    self.places.remove(&value);
                }
            }
        }
        for value in new {
            self.places.entry(value).or_default().insert(place.clone());
        }
    }

    /// Returns the (namespace, name) of the objects that have `value`, in one namespace or in all, in order. Other
    /// namespaces are not visited: one tenant's objects must not slow another's look-ups (C3).
    pub(super) fn places(&self, namespace: Option<&str>, value: &str) -> impl Iterator<Item = &(String, String)> {
        let start = (namespace.unwrap_or_default().to_owned(), String::new());
        let places = self.places.get(value).into_iter();
        let places = places.flat_map(move |places| places.range((Bound::Included(&start), Bound::Unbounded)));
        places.take_while(move |place| namespace.is_none_or(|namespace| place.0 == namespace))
    }
}
