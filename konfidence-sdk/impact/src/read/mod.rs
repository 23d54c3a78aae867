//! The first step: what a deployment would apply, and what exists.
//!
//! | file | reads |
//! |---|---|
//! | `input` `line/` `proposal` | the wanted side, from rendered files or from the dry runs of a command |
//! | `values` | which values of a Helm command change nothing |
//! | `files` | the running side from earlier files |
//! | `cluster` `inventory` | the running side from a cluster, and what the applier knows as its own |
//! | `port` `openapi` | an API server, and the schemas of its kinds |

pub(crate) mod cluster;
pub(crate) mod error;
pub(crate) mod files;
pub(crate) mod input;
mod inventory;
pub(crate) mod line;
pub(crate) mod openapi;
pub(crate) mod port;
pub(crate) mod proposal;
mod values;

use std::collections::BTreeMap;

use konfidence_sdk_base::first_of;

pub(crate) use self::error::ForecastError;
pub(crate) use self::proposal::Proposal;
use crate::object::{Id, Object};

/// Maximum number of objects that one sentence names.
pub(crate) const MAX_NAMED: usize = 5;

/// All that is known about one object before the deployment.
#[derive(Clone, Default)]
pub(crate) struct Entry {
    /// As the cluster has it. Between two files it is the earlier one.
    pub(crate) live: Option<Box<Object>>,
    /// As it was applied last, if there is a record of that.
    pub(crate) applied: Option<Box<Object>>,
    /// As the files have it. Of two with one identity, this is the later.
    pub(crate) wanted: Option<Box<Object>>,
    /// The earlier of those two.
    pub(crate) twin: Option<Box<Object>>,
    /// Whether the applier knows it as its own, and so may delete it.
    pub(crate) is_in_inventory: bool,
    /// Whether it could not be read, so that it may or may not exist.
    pub(crate) is_unread: bool,
}

/// The two sides of a deployment.
#[derive(Clone, Default)]
pub(crate) struct Sides {
    pub(crate) entries: BTreeMap<Id, Entry>,
    pub(crate) notes: Notes,
}

/// What is said about a deployment beside its objects.
#[derive(Clone, Default)]
pub(crate) struct Notes {
    /// Live stateful workloads outside of the files, each with the new one that runs the same program.
    pub(crate) lookalikes: BTreeMap<Id, String>,
    pub(crate) unseen: Vec<String>,
    /// The server's own texts, which may quote secrets.
    pub(crate) raw_errors: Vec<String>,
}

impl Sides {
    fn want(&mut self, id: Id, object: Object) {
        let entry = self.entries.entry(id).or_default();
        entry.twin = entry.wanted.replace(Box::new(object));
    }
}

/// Lists the first few objects, and counts the others.
pub(crate) fn named<'a>(ids: impl IntoIterator<Item = &'a Id>) -> String {
    first_of(ids.into_iter().map(Id::key), MAX_NAMED, ", ")
}
