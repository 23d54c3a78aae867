//! A simulated Kratix: the test double that upgrades resources when their bindings change.
//!
//! [`Kratix`] is a [`Domain`] keyed by binding, so it runs wherever a domain runs: in virtual time, in
//! `konfidence dev --simulate-kratix`, or against any API server that has its [`definitions`]. It follows the contract
//! in `docs/spec/upgrade.md`, and shares types with the upgrade domain but no logic. All its state is in the binding
//! (`status.simulated`), so a restart loses no attempt.
//!
//! Annotations of a binding replace the default [`Behaviour`]:
//!
//! ```yaml
//! simulated.konfidence.cloud/attempts: "20s fails: the oven is cold; 5s succeeds"
//! simulated.konfidence.cloud/health: "10s healthy; 2m unhealthy: the crust is burnt"
//! simulated.konfidence.cloud/paused: "true"
//! simulated.konfidence.cloud/deployment-fails: "there is no gas"
//! ```

mod behaviour;
mod objects;
pub(super) mod rules;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use konfidence_types::kratix::{PromiseRevision, ResourceBinding};

pub use self::behaviour::{ATTEMPTS, Behaviour, DEPLOYMENT_FAILS, HEALTH, PAUSED, SAME_AS};
pub use self::objects::{binding, definitions, revision};
use self::rules::Next;
use konfidence_sdk_core::clock::SystemClock;
use konfidence_sdk_core::event::NoEvents;
use konfidence_sdk_core::kernel::ApiVerb::{Get, Patch};
use konfidence_sdk_core::kernel::{
    CheckResult, Decision, Domain, Facts, KindUse, KindVisitor, NoCheck, NoEffect, Plan, Reader, Reconciler, Step,
    Write, domain_store, keys,
};
use konfidence_sdk_core::store::{Key, Query, StoreError, Version};

domain_store! {
    /// The kinds that the simulated Kratix reads and writes.
    pub trait KratixStore: ResourceBinding, PromiseRevision
}

/// The simulated Kratix.
#[derive(Clone, Debug, Default)]
pub struct Kratix {
    behaviour: Arc<Behaviour>,
}

impl Kratix {
    /// Creates a Kratix whose resources follow `behaviour` unless their annotations say otherwise.
    pub fn new(behaviour: Behaviour) -> Self {
        Self { behaviour: Arc::new(behaviour) }
    }

    /// Returns its reconciler over `store`, with the system clock.
    pub fn over(self, store: impl KratixStore + 'static) -> Reconciler<Self> {
        Reconciler::new(self, Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}

/// What the simulated Kratix reads for one binding.
#[derive(Debug)]
pub struct KratixView {
    binding: Option<Arc<ResourceBinding>>,
    revisions: Vec<Arc<PromiseRevision>>,
    behaviour: Arc<Behaviour>,
}

impl Domain for Kratix {
    const NAME: &'static str = "kratix";
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn KratixStore;
    type Key = Key<ResourceBinding>;
    type Snapshot = KratixView;
    type Action = &'static str;
    type Check = NoCheck;
    type Effect = NoEffect;
    type Memory = ();

    async fn load(&self, read: &Reader<'_, Self::Store>, key: &Self::Key, (): &()) -> Result<KratixView, StoreError> {
        let binding = read.get(key).await?.present().cloned();
        let revisions = read.list(&Query::<PromiseRevision>::all()).await?.items;
        Ok(KratixView { binding, revisions, behaviour: Arc::clone(&self.behaviour) })
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let KratixView { binding: Some(binding), revisions, behaviour } = facts.snapshot else {
            return Ok(Plan { gone: true, ..Plan::default() });
        };
        let mut plan = Plan::<Self>::default();
        match rules::next(binding, revisions, behaviour, facts.now) {
            Next::Write(action, merge) => {
                let write = if merge.get("status").is_some() { Write::status } else { Write::patch };
                plan.push(Step::write(action, write(facts.key, Version::of(&**binding), merge)));
            }
            Next::Wait(until) => plan.wake_up = until,
        }
        Ok(plan)
    }

    async fn verify(
        &self,
        _: &Reader<'_, Self::Store>,
        _: &Self::Key,
        _: &mut KratixView,
        check: &NoCheck,
    ) -> Result<CheckResult, StoreError> {
        match *check {}
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        let binding = KindUse::<ResourceBinding, Self>::watched(|_, binding| keys([binding.key.clone()]));
        let binding = binding.reading_metadata(&["kratix.io/", "simulated.konfidence.cloud/"]);
        kinds.kind(binding.verbs([Get, Patch]).writing_status());
        kinds.kind(KindUse::<PromiseRevision, Self>::watched(|read, _| {
            Box::pin(async move {
                let bindings = read.list(&Query::<ResourceBinding>::all()).await?.items;
                Ok(bindings.iter().map(|binding| Key::of(&**binding)).collect())
            })
        }));
    }
}
