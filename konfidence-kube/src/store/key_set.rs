//! The keys under one value of an index.

use std::collections::BTreeSet;

use super::kind::AnyKey;

/// An ordered set of keys. Most have one, for which a tree would allocate room for eleven.
pub(super) enum KeySet {
    One(AnyKey),
    #[expect(clippy::box_collection, reason = "halves the size of every set")]
    Many(Box<BTreeSet<AnyKey>>),
}

impl KeySet {
    pub(super) fn insert(&mut self, key: AnyKey) {
        match self {
            Self::One(only) if *only == key => {}
            Self::One(only) => *self = Self::Many(Box::new([only.clone(), key].into())),
            Self::Many(keys) => _ = keys.insert(key),
        }
    }

    /// Removes `key`, unless it is the last. Returns whether it is, in which case the caller drops the set.
    pub(super) fn remove_unless_last(&mut self, key: &AnyKey) -> bool {
        match self {
            Self::Many(keys) if keys.len() > 1 => {
                keys.remove(key);
                false
            }
            _ => self.contains(key),
        }
    }

    pub(super) fn contains(&self, key: &AnyKey) -> bool {
        match self {
            Self::One(only) => only == key,
            Self::Many(keys) => keys.contains(key),
        }
    }

    /// Returns the keys from `first` on, in order.
    pub(super) fn starting_at(&self, first: AnyKey) -> impl Iterator<Item = &AnyKey> {
        let (one, many) = match self {
            Self::One(only) => (Some(only).filter(|only| **only >= first), None),
            Self::Many(keys) => (None, Some(keys.range(first..))),
        };
        one.into_iter().chain(many.into_iter().flatten())
    }
}
