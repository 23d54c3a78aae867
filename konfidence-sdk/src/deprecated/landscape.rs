//! The reconcile of a Landscape as a function.

use jiff::Timestamp;
use konfidence_types::Landscape;

use super::lent::Borrowed;
use super::lent::landscapes::lend;
use crate::clock::Clock;
use crate::event::EventSink;
use crate::kernel::{self, Domain, NoObserver, Ports};
use crate::landscape::{LandscapeSnapshot, LandscapeStore, Landscapes, Settings};
use crate::store::{Key, ObjectRef, StoreError};

renamed! {
    Snapshot = LandscapeSnapshot, "use `LandscapeSnapshot`";
}

/// The result of [`reconcile`].
#[deprecated = "use `kernel::Outcome`"]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Outcome {
    /// The time of the next call, even if nothing changes.
    pub wake_up: Option<Timestamp>,
}

/// Runs one pass for the Landscape `key`.
#[deprecated = "use `Landscapes::over(store, settings).reconcile(key)`"]
pub async fn reconcile<S: LandscapeStore + ?Sized>(
    store: &S,
    clock: &dyn Clock,
    events: &dyn EventSink,
    settings: &Settings,
    key: &Key<Landscape>,
) -> Result<Outcome, StoreError> {
    let domain = &Landscapes { settings: settings.clone() };
    let pass = lend(&Borrowed(store), |store| async move {
        let ports = Ports { domain, store: &*store, clock, events };
        kernel::reconcile(&ports, &Landscapes::BUDGET, &NoObserver, &mut (), key).await
    })
    .await;
    let outcome = pass.map_err(|ended| super::store_error(ended.failure, ObjectRef::named(key)))?;
    Ok(Outcome { wake_up: super::wake_up(&outcome, clock) })
}
