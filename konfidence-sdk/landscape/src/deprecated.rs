//! The reconcile of a Landscape as a function.

#![allow(deprecated, reason = "these items use each other")]

use jiff::Timestamp;
use konfidence_sdk_core::clock::Clock;
use konfidence_sdk_core::event::EventSink;
use konfidence_sdk_core::internal::lent::Borrowed;
use konfidence_sdk_core::internal::{store_error, wake_up};
use konfidence_sdk_core::kernel::{self, Domain, NoObserver, Ports};
use konfidence_sdk_core::store::{Key, ObjectRef, StoreError};
use konfidence_sdk_core::{lender, renamed};
use konfidence_types::Landscape;

use self::landscapes::lend;
use crate::{LandscapeSnapshot, LandscapeStore, Landscapes, Settings};

lender!(landscapes, crate::LandscapeStore);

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
    let outcome = pass.map_err(|ended| store_error(ended.failure, ObjectRef::named(key)))?;
    Ok(Outcome { wake_up: wake_up(&outcome, clock) })
}
