//! An index of pods by their labels.

use std::collections::HashMap;

use serde_json::Value;

use crate::object::Labels;
use crate::object::json::{fields, spelling};

pub(crate) struct LabelIndex {
    /// The places of the pods that have each label, as `NAME=VALUE`.
    places: HashMap<String, Vec<usize>>,
    all: Vec<usize>,
}

impl LabelIndex {
    pub(crate) fn new<'a>(pods: impl Iterator<Item = &'a Labels>) -> Self {
        let mut index = Self { places: HashMap::new(), all: Vec::new() };
        for (place, labels) in pods.enumerate() {
            index.all.push(place);
            for (name, value) in labels {
                index.places.entry(format!("{name}={value}")).or_default().push(place);
            }
        }
        index
    }

    /// Returns the places of the pods that have the rarest of these labels. Only they can have all.
    pub(crate) fn candidates(&self, labels: &Value) -> &[usize] {
        let set = fields(labels).filter(|(_, value)| !value.is_null());
        let having = set.map(|(name, value)| self.places.get(&format!("{name}={}", spelling(value))));
        having
            .map(|places| places.map_or(&[][..], Vec::as_slice))
            .min_by_key(|places| places.len())
            .unwrap_or(&self.all)
    }
}
