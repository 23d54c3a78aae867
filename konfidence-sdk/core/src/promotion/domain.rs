//! The [`Domain`] implementation of promotion.

use std::sync::Arc;

use konfidence_types::{EventReason, VectorPromotionConfig};

use super::decide::decide;
use super::memory::Memory;
use super::objects::new_promotion::requires_approval;
use super::snapshot::Snapshot;
use super::snapshot::inbox::Inbox;
use super::snapshot::load::load_through;
use super::snapshot::verify::{Check, verify};
use super::steps::{Act, altered_vector};
use super::{PromotionStore, affected};
use crate::clock::SystemClock;
use crate::event::{Event, NoEvents, Severity};
use crate::kernel::{Budget, CheckResult, Decision, Domain, Facts, KindVisitor, NoEffect, Reader, Reconciler, Report};
use crate::store::{Key, ObjectRef, StoreError};

/// The domain that promotes vectors from a source to a target Stage.
///
/// One config and all of its promotions are reconciled together, one decision at a time.
///
/// ```
/// use konfidence_sdk::kernel::Domain;
/// use konfidence_sdk::promotion::{Promotions, Snapshot};
/// use konfidence_sdk::store::Key;
///
/// let nothing = Snapshot::empty(Key::new("bakery", "menu-to-dev"));
/// let noon = "2026-03-01T12:00:00Z".parse().unwrap();
/// assert!(Promotions::decide(&nothing.facts(noon)).unwrap().gone);
/// ```
#[derive(Clone, Debug, Default)]
pub struct Promotions {
    /// The vectors that each source has had, as Kubernetes watch events reported them. They are kept so that a vector
    /// still gets a promotion to approve, even if the source has replaced it before the next reconcile.
    pub inbox: Inbox,
}

impl Promotions {
    /// Creates a promotion reconciler that reads and writes `store`. It uses the system clock and emits no events,
    /// unless you call [`with_clock`](Reconciler::with_clock) or [`with_events`](Reconciler::with_events).
    ///
    /// Keep the reconciler for the life of the process, because it remembers the source vectors that Kubernetes watch
    /// events have reported, and the back-off of writes that the API server refused. The
    /// [module documentation](super#example) has an example.
    pub fn over(store: impl PromotionStore + 'static) -> Reconciler<Self> {
        Reconciler::new(Self::default(), Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}

impl Domain for Promotions {
    const NAME: &'static str = "promotion";
    /// After a write conflict, the controller waits for the Kubernetes watch to update its cache instead of reading the
    /// object from the API server. The controller thus never compares one freshly read object with outdated cached
    /// objects of the same resource kind.
    const READS_CONTESTED_LIVE: bool = false;
    /// The clock is read after the objects. Otherwise slow reads would backdate the start of a promotion, and the
    /// promotion would time out too early.
    const TIME_BEFORE_READS: bool = false;
    /// The default limits on the work of one reconcile, except that the controller may decide again any number of times
    /// after a write has failed or has changed nothing. Those two limits are not needed, because the next decision
    /// takes a refused write or a failed Stage write into account.
    const BUDGET: Budget = Budget { fruitless: usize::MAX, unchanged: usize::MAX, ..Budget::DEFAULT };
    type Store = dyn PromotionStore;
    type Key = Key<VectorPromotionConfig>;
    type Snapshot = Snapshot;
    type Action = Act;
    type Check = Check;
    type Effect = NoEffect;
    type Memory = Memory;

    async fn load(&self, read: &Reader<'_, Self::Store>, key: &Self::Key, _: &Memory) -> Result<Snapshot, StoreError> {
        load_through(read, &self.inbox, key).await
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        decide(facts)
    }

    async fn verify(
        &self,
        read: &Reader<'_, Self::Store>,
        _: &Self::Key,
        snapshot: &mut Snapshot,
        check: &Check,
    ) -> Result<CheckResult, StoreError> {
        Ok(verify(read, snapshot, check).await?.into())
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        affected::kinds(kinds);
    }

    /// Discards the source vectors that were queued before this process became the leader. The previous leader was
    /// responsible for promoting them.
    fn elected(&self) {
        self.inbox.take_over();
    }

    /// Returns a warning event if a source changed so quickly that some of its vectors were dropped from the [`Inbox`]
    /// before they got a promotion.
    fn events(snapshot: &Snapshot) -> Vec<Event> {
        let config = snapshot.config.present().filter(|config| requires_approval(config));
        let lost = config.filter(|_| snapshot.candidates_were_lost).map(|config| Event {
            regarding: ObjectRef::of(&**config),
            severity: Severity::Warning,
            reason: EventReason::CandidatesDropped.as_str(),
            action: "Promote",
            note: format!(
                "{} changed faster than promotions could be created: its oldest vectors were skipped",
                config.spec.source
            ),
            identity: None,
        });
        lost.into_iter().collect()
    }

    fn note(memory: &mut Memory, snapshot: &Snapshot, report: &Report<Self>) -> Vec<Event> {
        memory.note(snapshot, report).into_iter().chain(altered_vector(report)).collect()
    }
}
