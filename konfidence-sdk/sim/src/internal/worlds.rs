//! The private parts of the simulator that our own tests use.

use jiff::Timestamp;
use konfidence_sdk_core::store::{Key, MemoryStore, Namespace};
use konfidence_types::Landscape;

pub use crate::kernel::random::Random;
pub use crate::kernel::run::{Driven, drive_only, play};
use crate::landscape::LandscapeChecker;
use crate::{Author, Checker, Observed, Pass, Violation, violates};

/// Shows the checker of landscapes what one pass over `key` has written to namespaces since the revision `since`.
pub fn check_landscape(store: &MemoryStore, key: &Key<Landscape>, since: u64, now: Timestamp) -> Result<(), Violation> {
    let pass = Pass { cached_since: 0, controller: 0, sent_at: Timestamp::UNIX_EPOCH, key: 0, since };
    let mut checker = LandscapeChecker { store: store.clone(), keys: vec![key.clone()] };
    let Ok(events) = store.collection::<Namespace>().events_after(since) else {
        return violates("R60", "the history is lost");
    };
    events.iter().try_for_each(|event| {
        checker.changed(&Observed { author: Author::Controller, pass: Some(&pass), kind: "Namespace", event, now })
    })
}
