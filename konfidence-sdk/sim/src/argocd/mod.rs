//! A simulated Argo CD: the test double that reports on Applications, and deploys nothing.
//!
//! [`ArgoCd`] is a [`Domain`] keyed by Application, so it runs in virtual time, in `konfidence dev --simulate-argocd`,
//! or against any API server that has its [`definitions`]. It shares types with the domain `pipeline` but no logic. All
//! its state is in an annotation of the Application, so a restart loses nothing.
//!
//! After the source changes from A to B, it goes through the states of Argo CD 3.2, the misleading ones included:
//!
//! | seconds | compared to | sync | health | operation |
//! |---|---|---|---|---|
//! | 0.0 | A | `Synced` at A | A's | `Succeeded` at A |
//! | 0.2 | A | `Synced` at A | A's | requested |
//! | 0.3 | B | `OutOfSync` at B | A's | `Running` |
//! | 1.2 | B | `OutOfSync` at B | A's | `Succeeded` at B |
//! | 1.3 | B | `Synced` at B | `Progressing` | `Succeeded` at B |
//! | 3.0 | B | `Synced` at B | `Healthy` | `Succeeded` at B |
//!
//! The annotation [`HEALTH`] of an Application replaces the last row:
//!
//! ```yaml
//! simulated.konfidence.cloud/health: "3s healthy; 2m degraded"
//! ```

mod objects;
pub(crate) mod rules;

use std::sync::Arc;

use konfidence_types::pipeline::argocd::Application;

pub use self::objects::{default_project, definitions};
use self::rules::Next;
use konfidence_sdk_core::clock::SystemClock;
use konfidence_sdk_core::event::NoEvents;
use konfidence_sdk_core::kernel::ApiVerb::{Get, Patch};
use konfidence_sdk_core::kernel::{
    CheckResult, Decision, Domain, Facts, KindUse, KindVisitor, NoCheck, NoEffect, Plan, Reader, Reconciler, Step,
    Write, domain_store, keys,
};
use konfidence_sdk_core::store::{Key, StoreError, Version};

/// Annotation of an Application with its script: `DURATION [RESULT][: MESSAGE]` for each change, separated by `;`.
///
/// Durations count from the moment at which the source, the destination or the script last changed. The default is
/// `3s healthy`, and a script that does not parse rejects the Application and says why.
///
/// | result | Argo CD reports |
/// |---|---|
/// | `healthy`, `progressing`, `degraded` | this health, once it is synced |
/// | `fails` | a sync that runs until then, and then has failed |
/// | `unreachable` | a `ComparisonError`, and health `Healthy`, as when the registry is down |
/// | `rejected` | an `InvalidSpecError`, as when the project forbids the destination |
pub const HEALTH: &str = "simulated.konfidence.cloud/health";

domain_store! {
    /// The kind that the simulated Argo CD reads and writes.
    pub trait ArgoCdStore: Application
}

/// The simulated Argo CD.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ArgoCd {}

impl ArgoCd {
    /// Returns its reconciler over `store`, with the system clock.
    pub fn over(self, store: impl ArgoCdStore + 'static) -> Reconciler<Self> {
        Reconciler::new(self, Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}

impl Domain for ArgoCd {
    const NAME: &'static str = "argocd";
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn ArgoCdStore;
    type Key = Key<Application>;
    type Snapshot = Option<Arc<Application>>;
    type Action = ();
    type Check = NoCheck;
    type Effect = NoEffect;
    type Memory = ();

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        (): &(),
    ) -> Result<Self::Snapshot, StoreError> {
        Ok(read.get(key).await?.present().cloned())
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let Some(application) = facts.snapshot else { return Ok(Plan { gone: true, ..Plan::default() }) };
        let mut plan = Plan::<Self>::default();
        match rules::next(application, facts.now) {
            // An Application has no status subresource.
            Next::Write(merge) => {
                plan.push(Step::write((), Write::patch(facts.key, Version::of(&**application), merge)));
            }
            Next::Wait(until) => plan.wake_up = until,
        }
        Ok(plan)
    }

    async fn verify(
        &self,
        _: &Reader<'_, Self::Store>,
        _: &Self::Key,
        _: &mut Self::Snapshot,
        check: &NoCheck,
    ) -> Result<CheckResult, StoreError> {
        match *check {}
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        let application = KindUse::<Application, Self>::watched(|_, it| keys([it.key.clone()]));
        kinds.kind(application.reading_metadata(&["simulated.konfidence.cloud/"]).verbs([Get, Patch]));
    }
}
