//! The checkers of all domains over the history of a real server, for the fault tests of this repository.
//!
//! Such a history does not show what a reconcile read or when, so every earlier state counts as readable, and time limits
//! of passes are not checked. Fleets have to be named like those of the simulator, and have no windows.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::SystemClock;
use konfidence_sdk_core::kernel::simulated;
use konfidence_sdk_core::store::engine::{Collector, Engine, Options};
use konfidence_sdk_core::store::{Key, MemoryStore};
use konfidence_types::{VectorPromotionConfig, catalogue};
use serde_json::Value;

use super::landscape::LandscapeChecker;
use super::promotion::PromotionChecker;
use super::upgrade::UpgradeChecker;
use super::{Author, Checker, Observed, Pass, Violation};

/// A time after all that a history can hold.
const LATER: Timestamp = Timestamp::constant(1 << 36, 0);

/// A copy of a server's objects that checks each write.
pub struct Audit {
    store: MemoryStore,
    promotion: PromotionChecker,
    upgrade: UpgradeChecker,
}

impl Audit {
    /// Starts with an empty server. `skew` is the maximum error of a controller's clock.
    pub fn new(flows: Vec<Key<VectorPromotionConfig>>, skew: SignedDuration) -> Self {
        let options = Options::new(Arc::new(SystemClock));
        let store =
            MemoryStore::over(Engine::new(Options { history: 1 << 20, collector: Collector::OnRequest, ..options }));
        Self {
            promotion: PromotionChecker::new(flows, false, skew),
            upgrade: UpgradeChecker::new(store.clone(), skew),
            store,
        }
    }

    /// Returns the objects, with resource versions of their own.
    pub fn store(&self) -> &MemoryStore {
        &self.store
    }

    /// Checks the next write of the server. Kinds of no domain are ignored.
    pub fn observe(
        &mut self,
        object: &Value,
        is_deleted: bool,
        author: Author,
        now: Timestamp,
    ) -> Result<(), Violation> {
        let [api_version, kind] = ["apiVersion", "kind"].map(|field| object[field].as_str().unwrap_or_default());
        let Some(known) = catalogue::find(api_version, kind) else { return Ok(()) };
        let collection = simulated::collection_of(&self.store, known);
        let Some(event) = &simulated::replay(&collection, object, is_deleted) else { return Ok(()) };
        let pass = Pass { key: 0, since: 0, cached_since: 0, controller: 0, sent_at: LATER };
        let write = Observed { author, pass: (author == Author::Controller).then_some(&pass), kind, event, now };
        self.promotion.changed(&write).and(self.upgrade.changed(&write))
    }

    /// Checks that no domain has work left.
    pub fn at_rest(&mut self, now: Timestamp) -> Result<(), Violation> {
        LandscapeChecker { store: self.store.clone(), keys: Vec::new() }.at_rest(&self.store, now)?;
        self.promotion.at_rest(&self.store, now)?;
        self.upgrade.at_rest(&self.store, now)
    }
}
