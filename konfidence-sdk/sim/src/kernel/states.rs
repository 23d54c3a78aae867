//! Counting of distinct states.
//!
//! A state is the content of the store, what each controller sees of it, and all pending requests, without versions and
//! times, which never recur. The hash of a kind is the exclusive or of its objects' hashes, so a write updates it cheaply.

use std::collections::{BTreeMap, HashSet};
use std::hash::{BuildHasherDefault, Hash, Hasher};

use konfidence_sdk_core::store::engine::{ChangeType, HistoryEntry};
use serde_json::Value;

/// A fast 64-bit hasher whose results are the same on every machine and compiler.
#[derive(Clone, Copy, Default)]
pub(super) struct Mixer(u64);

impl Hasher for Mixer {
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.write_u64(u64::from_le_bytes(*word));
        }
        if !rest.is_empty() {
            let mut padded = [0; 8];
            padded.iter_mut().zip(rest).for_each(|(to, from)| *to = *from);
            self.write_u64(u64::from_le_bytes(padded));
        }
    }

    fn write_u64(&mut self, word: u64) {
        self.0 = (self.0.rotate_left(5) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    }

    fn write_u8(&mut self, byte: u8) {
        self.write_u64(byte.into());
    }

    fn write_usize(&mut self, number: usize) {
        self.write_u64(u64::try_from(number).unwrap_or(u64::MAX));
    }

    fn finish(&self) -> u64 {
        // The high bits depend on all input, the low ones on little of it.
        let mixed = (self.0 ^ (self.0 >> 32)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed ^ (mixed >> 29)
    }
}

pub(super) type Visited = HashSet<u64, BuildHasherDefault<Mixer>>;

#[derive(Default)]
pub(super) struct States {
    pub(super) visited: Visited,
    /// The hash of each object, by uid.
    objects: BTreeMap<String, u64>,
    /// By kind: its hash from each revision on.
    prefixes: Vec<Vec<(u64, u64)>>,
}

impl States {
    /// Records a write.
    pub(super) fn see(&mut self, kind: usize, event: &HistoryEntry) {
        let mut hasher = Mixer::default();
        hash(event.object.json(), &mut hasher);
        let new = if event.change == ChangeType::Deleted { 0 } else { hasher.finish() };
        let old = self.objects.insert(event.object.uid().to_owned(), new).unwrap_or_default();
        let all = self.at(kind, event.revision) ^ old ^ new;
        self.prefixes.resize(self.prefixes.len().max(kind + 1), Vec::new());
        self.prefixes[kind].push((event.revision, all));
    }

    /// Returns the hash of `kind` at `revision`.
    pub(super) fn at(&self, kind: usize, revision: u64) -> u64 {
        let Some(prefixes) = self.prefixes.get(kind) else { return 0 };
        prefixes[..prefixes.partition_point(|(from, _)| *from <= revision)].last().map_or(0, |(_, all)| *all)
    }

    /// Records the present state; `hasher` has seen all of it but the store.
    pub(super) fn visit(&mut self, mut hasher: Mixer) {
        self.prefixes.iter().filter_map(|prefixes| prefixes.last()).for_each(|(_, all)| all.hash(&mut hasher));
        self.visited.insert(hasher.finish());
    }
}

fn hash(value: &Value, hasher: &mut Mixer) {
    let is_unique = |name: &str| {
        matches!(name, "resourceVersion" | "uid" | "creationTimestamp" | "lastTransitionTime" | "managedFields")
            || name.ends_with("edAt")
    };
    match value {
        Value::Object(fields) => {
            for (name, value) in fields.iter().filter(|(name, _)| !is_unique(name)) {
                name.hash(hasher);
                hash(value, hasher);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| hash(item, hasher)),
        scalar => scalar.hash(hasher),
    }
}
