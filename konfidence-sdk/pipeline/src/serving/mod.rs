//! The Serving: its queue, its gates, its history and records, its Applications, and the votes on its Preparations.
//!
//! ```text
//!   candidate ─► target ─► votes sealed ─► evidence ─► status.promotion ─► record stored ─► entry ─► Applications
//!                                                                                             │ Argo CD: healthy
//!                                          the next stage ◄─ deployment record ◄─ healthyTime ┘
//! ```
//!
//! A decision is first made on the caches. If it would write something that cannot be undone, it is made again on live
//! reads (K119). Requests to a registry run in the background, and their answers are facts of later decisions.

mod affected;
mod decide;
mod load;
mod requests;
mod targets;

use std::fmt;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Secret;
use konfidence_types::pipeline::argocd::{AppProject, Application};
use konfidence_types::pipeline::{
    Approval, Cluster, Environment, Kitchen, Mode, Order, Preparation, Product, Registry, Serving,
};

pub use self::load::{ServingCheck, ServingSnapshot};
pub use self::requests::{ServingEffect, ServingMemory};
pub use self::targets::application_name;
use super::{PipelineStore, Ports, indexes};
use konfidence_sdk_core::clock::Clock;
use konfidence_sdk_core::kernel::ApiVerb::{Create, Delete, Get, Patch};
use konfidence_sdk_core::kernel::{
    Background, CacheScope, CheckResult, Decision, Domain, DomainKey, Facts, Failure, KindUse, KindVisitor, Reader,
    keys,
};
use konfidence_sdk_core::store::{Key, StoreError};

/// What one pass of [`Servings`] decides for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum ServingUnit {
    /// A Serving and its Applications.
    Serving(Key<Serving>),
    /// The votes on a Preparation.
    Votes(Key<Preparation>),
}

impl fmt::Display for ServingUnit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Serving(key) => write!(f, "Serving {key}"),
            Self::Votes(key) => write!(f, "votes on Preparation {key}"),
        }
    }
}

impl DomainKey for ServingUnit {
    fn tenant(&self) -> &str {
        match self {
            Self::Serving(key) => key.namespace(),
            Self::Votes(key) => key.namespace(),
        }
    }
}

/// The meaning of a step of [`Servings`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ServingAction {
    /// Adds or removes the Serving's finalizer.
    SetFinalizer,
    /// Clears the request of an `Automatic` stage (K30).
    ClearRequest,
    /// Writes the Serving's status.
    Report(Vec<Transition>),
    /// Creates or changes the Application of this Cluster.
    WriteApplication(String),
    /// Deletes an Application.
    DeleteApplication,
    /// Copies the record of a promotion to its Preparation (K40).
    KeepRecord,
    /// Writes the count of the votes on a Preparation, or what became of one vote.
    CountVotes,
    /// Seals the votes on a Preparation (K38).
    SealVotes,
    /// Starts a request to a registry.
    Ask,
    /// Forgets answers of a registry, or marks them as old.
    Forget,
}

/// A change in a Serving's history that metrics count (K96).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Transition {
    /// A Preparation was promoted.
    Promoted {
        /// The mode of the Order.
        mode: Mode,
        /// For how long it was the candidate.
        queued: SignedDuration,
    },
    /// A promoted Preparation became healthy.
    Healthy {
        /// The age of the Preparation. `None` after a rollback, or if it was deleted.
        since_rendering: Option<SignedDuration>,
    },
    /// The stage became degraded.
    Degraded,
}

/// The domain that deploys Preparations.
#[derive(Clone)]
pub struct Servings {
    ports: Ports,
    clock: Arc<dyn Clock>,
    background: Background<ServingUnit>,
}

impl fmt::Debug for Servings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Servings").field("ports", &self.ports).finish_non_exhaustive()
    }
}

impl Servings {
    /// Returns the domain. `clock` is that of its reconciler, and decides when the signing key is read again.
    pub fn new(ports: Ports, clock: Arc<dyn Clock>) -> Self {
        Self { ports, clock, background: Background::default() }
    }

    fn now(&self) -> Timestamp {
        self.clock.now()
    }

    fn argocd_namespace(&self) -> &str {
        &self.ports.settings.argocd_namespace
    }
}

impl Domain for Servings {
    const NAME: &'static str = "pipeline-serving";
    // A soak begins after the reads that found the stage healthy (K53). Each live check carries the time from before them.
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn PipelineStore;
    type Key = ServingUnit;
    type Snapshot = ServingSnapshot;
    type Action = ServingAction;
    type Check = ServingCheck;
    type Effect = ServingEffect;
    type Memory = ServingMemory;

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        unit: &ServingUnit,
        memory: &ServingMemory,
    ) -> Result<ServingSnapshot, StoreError> {
        load::load(self, read, unit, memory).await
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        decide::decide(facts)
    }

    async fn verify(
        &self,
        read: &Reader<'_, Self::Store>,
        unit: &ServingUnit,
        snapshot: &mut ServingSnapshot,
        check: &ServingCheck,
    ) -> Result<CheckResult, StoreError> {
        load::complete(self, read, unit, snapshot, check).await.map(|()| CheckResult::Agrees)
    }

    async fn perform(&self, effect: &ServingEffect, memory: &mut ServingMemory) -> Result<(), Failure> {
        memory.perform(self, effect);
        Ok(())
    }

    fn background(&self) -> Option<&Background<ServingUnit>> {
        Some(&self.background)
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        type Row<K> = KindUse<K, Servings>;
        const OURS: &[&str] = &["delivery.kokumi.dev/"];
        let serving = Row::<Serving>::watched(|read, it| Box::pin(affected::by_serving(read, it)));
        let serving = serving.indexed([indexes::SERVINGS_BY_REQUEST, affected::WAITING]);
        kinds.kind(serving.verbs([Get, Patch]).writing_status());
        let order = Row::<Order>::watched(|read, it| Box::pin(affected::by_order(read, it)));
        kinds.kind(order.indexed([indexes::ORDERS_BY_ENVIRONMENT]).verbs([Get]).ignoring(&["status"]).skipping_noise());
        let preparation = Row::<Preparation>::watched(|read, it| Box::pin(affected::by_preparation(read, it)));
        let preparation = preparation.indexed([indexes::PREPARATIONS_BY_ORDER, indexes::PREPARATIONS_BY_UPSTREAM]);
        kinds.kind(preparation.verbs([Get]).writing_status());
        let approval = Row::<Approval>::watched(affected::by_approval).indexed([indexes::APPROVALS_BY_PREPARATION]);
        kinds.kind(approval.writing_status());

        let environment = Row::<Environment>::watched(|read, it| Box::pin(affected::by_environment(read, it)));
        let environment = environment.indexed([indexes::ENVIRONMENTS_BY_PROJECT]).verbs([Get]);
        kinds.kind(environment.ignoring(&["status"]).skipping_noise());
        // An Environment may select Clusters by any label.
        let cluster = Row::<Cluster>::watched(|read, it| Box::pin(affected::by_cluster(read, it)));
        kinds.kind(cluster.reading_metadata(&[""]));

        // Only the Registries of scan reports are read from a Product, and a check that is held is retried anyway.
        kinds.kind(Row::<Product>::watched(|_, _| keys([])).verbs([Get]));
        kinds.kind(Row::<Registry>::watched(|read, _| Box::pin(affected::waiting(read))).verbs([Get]));
        kinds.kind(Row::<Kitchen>::watched(|read, _| Box::pin(affected::waiting(read))).verbs([Get]));
        kinds.kind(Row::<Secret>::live());

        let scope = |it: &Self| CacheScope::Namespace(it.argocd_namespace().to_owned());
        let application = Row::<Application>::watched(affected::by_application).reading_metadata(OURS);
        let application = application.indexed([indexes::APPLICATIONS_BY_ORDER]).verbs([Create, Patch, Delete]);
        kinds.kind(application.scoped(scope).only_in(Self::argocd_namespace).optional());
        let project = Row::<AppProject>::watched(|read, it| Box::pin(affected::by_project(read, it)));
        kinds.kind(project.scoped(scope).only_in(Self::argocd_namespace).optional().skipping_noise());
    }
}
