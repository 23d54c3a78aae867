//! Notifications: a message when something happens in a project. `docs/spec/history.md` has the statements.
//!
//! ```text
//!   objects of all domains ─► notices ─► outbox ─► message with an id ─► request in the background
//!                                       └──── status of the Notifier ───┘
//! ```
//!
//! Notices are derived from stored objects, and not from events, so no other domain has code for them and a restart loses none.

mod decide;
mod domain;
mod formats;
mod ledgers;
mod notices;
mod outages;
mod votes;

use std::sync::Arc;

pub use domain::{Action, NotificationStore};
#[doc(hidden)]
pub use domain::{Memory, Sending, Snapshot};
use konfidence_types::extension::Extension;

use konfidence_sdk_core::kernel::Background;
use konfidence_sdk_core::outgoing::Outgoing;
use konfidence_sdk_core::store::Key;

/// Notifier: a new value asks for a sample message. `status.tested` repeats it when `Ready` has the answer (N7).
pub const TEST: Extension<String> = Extension::new("konfidence.cloud/test");

/// The domain of notifications.
#[derive(Clone, Debug)]
pub struct Notifications {
    outgoing: Arc<dyn Outgoing>,
    console: Option<String>,
    background: Background<Key<konfidence_types::notification::Notifier>>,
}

impl Notifications {
    /// Returns the domain, which sends through `outgoing`. Messages have links only if the URL of the `console` is known.
    pub fn new(outgoing: Arc<dyn Outgoing>, console: Option<&str>) -> Self {
        Self {
            outgoing,
            console: console.map(|url| url.trim_end_matches('/').into()),
            background: Background::default(),
        }
    }
}
