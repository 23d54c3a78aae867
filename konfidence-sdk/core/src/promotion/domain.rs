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

/// The domain of vector promotion. Its unit of serialization is a config with all its promotions.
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
    /// The vectors that watches observed on sources (P8).
    pub inbox: Inbox,
}

impl Promotions {
    /// Returns the reconciler of this domain over `store`, with the system clock and without events;
    /// [`with_clock`](Reconciler::with_clock) and [`with_events`](Reconciler::with_events) replace them.
    ///
    /// Keep it for the life of the process: it holds the inbox (P8) and the delays of refused writes (P58). The
    /// [module documentation](super#example) has an example.
    pub fn over(store: impl PromotionStore + 'static) -> Reconciler<Self> {
        Reconciler::new(Self::default(), Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}

impl Domain for Promotions {
    const NAME: &'static str = "promotion";
    /// A decision uses one prefix of each kind's history (R1): after a conflict it waits for the watch.
    const READS_CONTESTED_LIVE: bool = false;
    /// Writes carry the time of their decision. A start dated before slow reads would time out too early (P55).
    const TIME_BEFORE_READS: bool = false;
    /// Refused writes and failed Stage writes change the next decision, so they need no limit of their own (P55).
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

    /// Discards the vectors that the previous leader was responsible for (P8).
    fn elected(&self) {
        self.inbox.take_over();
    }

    /// Warns if the inbox overflowed and candidates were lost (P8).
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
