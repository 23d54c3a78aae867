//! The part of a cache that may be read while its first list is still under way (P64).
//!
//! All pages of a list show one version, and each continues after the last key of the one before. So a namespace is
//! complete once the pages have passed it. The watch runs from that version meanwhile, and what it has changed or
//! deleted is not taken from later pages. If a page or that watch fails, nothing may be read until a list is complete.
//!
//! ```text
//!   namespaces   bakery   cafe   dairy | deli      grocer
//!                complete and current  | reads wait
//!                                      ^ the last page ended in deli
//! ```

use std::collections::BTreeSet;

use super::kind::AnyKey;

/// The namespaces of which a cache has all objects.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Coverage {
    /// No page has arrived, or the pages so far cannot be relied on.
    Nothing,
    /// Those that are listed before this one.
    Before(String),
    /// A list is complete.
    All,
}

impl Coverage {
    /// Returns whether `namespace` is covered. The empty one stands for all, and for cluster-scoped objects.
    pub(crate) fn includes(&self, namespace: &str) -> bool {
        match self {
            Self::Nothing => false,
            Self::Before(end) => precedes(namespace, end),
            Self::All => true,
        }
    }
}

/// Returns whether `namespace` is listed before `other`. If it is a prefix, that depends on the server: etcd's keys put
/// `cafe-eu/` before `cafe/`.
fn precedes(namespace: &str, other: &str) -> bool {
    namespace < other && !other.starts_with(namespace)
}

/// The progress of a first list.
pub(super) struct FirstList {
    /// The keys for which the watch is ahead of the list.
    pub(super) overtaken: BTreeSet<AnyKey>,
    /// The greatest namespace so far; `None`: reads wait for the whole list.
    pub(super) reached: Option<String>,
}

impl FirstList {
    pub(super) fn new() -> Self {
        Self { overtaken: BTreeSet::new(), reached: Some(String::new()) }
    }

    pub(super) fn advance(&mut self, namespace: &str) {
        match &mut self.reached {
            Some(reached) if precedes(namespace, reached) => self.reached = None,
            Some(reached) if namespace > reached.as_str() => namespace.clone_into(reached),
            _ => {}
        }
    }
}
