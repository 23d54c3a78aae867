//! The domain as the kernel drives it: its units, and its table of kinds.

use std::fmt;

use jiff::Timestamp;
use konfidence_sdk_core::event::Event;
use konfidence_sdk_core::kernel::ApiVerb::{Create, Delete, Get, List, Patch};
use konfidence_sdk_core::kernel::{
    CacheScope, CheckResult, Decision, Domain, DomainKey, Facts, KindUse, KindVisitor, NoEffect, Reader, Report,
    domain_store,
};
use konfidence_sdk_core::store::{Key, Namespace, Object, StoreError};
use konfidence_types::delivery::{
    ArtifactDeployment, DeploymentTarget, EndpointSlice, Service, StageVersion, VectorActivation, VectorDeployment,
    VectorMigration,
};
use konfidence_types::gateway::{Gateway, GatewayClass, HttpRoute};
use konfidence_types::{Stage, label};

use super::snapshot::Subject;
use super::{Action, Check, Delivery, MANAGER, Memory, Snapshot, affected, claims, decide, load, route};

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait DeliveryStore:
        Stage, Namespace, StageVersion, VectorDeployment, VectorActivation, DeploymentTarget,
        HttpRoute, Gateway, GatewayClass, Service, EndpointSlice, ArtifactDeployment, VectorMigration
}

/// What one pass decides for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Unit {
    /// A Stage: its status, its children and its route.
    Stage(Key<Stage>),
    /// The results of a VectorDeployment in assisted mode (R7).
    Results(Key<VectorDeployment>),
    /// The DeploymentTargets of a namespace (R23).
    Targets(String),
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Stage(key) => write!(f, "Stage {key}"),
            Self::Results(key) => write!(f, "results of VectorDeployment {key}"),
            Self::Targets(namespace) => write!(f, "DeploymentTargets in {namespace}"),
        }
    }
}

impl DomainKey for Unit {
    fn tenant(&self) -> &str {
        match self {
            Self::Stage(key) => key.namespace(),
            Self::Results(key) => key.namespace(),
            Self::Targets(namespace) => namespace,
        }
    }
}

impl Domain for Delivery {
    const NAME: &'static str = "delivery";
    // Waits of one second count from the times that a decision writes.
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn DeliveryStore;
    type Key = Unit;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = Check;
    type Effect = NoEffect;
    type Memory = Memory;

    async fn load(&self, read: &Reader<'_, Self::Store>, unit: &Unit, _: &Memory) -> Result<Snapshot, StoreError> {
        if self.is_in_agent && matches!(unit, Unit::Targets(_)) {
            return Ok(Snapshot(Subject::Nothing));
        }
        load::load(read, self.settings, unit).await
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        decide::decide(facts)
    }

    async fn verify(
        &self,
        read: &Reader<'_, Self::Store>,
        _: &Unit,
        snapshot: &mut Snapshot,
        check: &Check,
    ) -> Result<CheckResult, StoreError> {
        load::complete(read, snapshot, check).await.map(|()| CheckResult::Agrees)
    }

    fn decided(memory: &mut Memory, snapshot: &Snapshot, now: Timestamp) {
        memory.read(snapshot, now);
    }

    fn note(memory: &mut Memory, _: &Snapshot, report: &Report<Self>) -> Vec<Event> {
        memory.note(report).into_iter().collect()
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        type Row<K> = KindUse<K, Delivery>;
        kinds.kind(
            Row::<Stage>::watched(affected::by_stage)
                .reading(&["/spec/vector", "/status/active"])
                .indexed([claims::STAGES_BY_HOST])
                .verbs([Get])
                .writing_status(),
        );
        let namespace = Row::<Namespace>::watched(|read, it| Box::pin(affected::by_namespace(read, it)));
        // A listener may select namespaces by any label.
        kinds.kind(namespace.reading_metadata(&[""]).indexed([claims::NAMESPACES_BY_PARENT]));

        let version = Row::<StageVersion>::watched(affected::by_child).indexed([affected::by_stage_name()]);
        kinds.kind(version.packed().verbs([Get, Create, Delete]).writing_status());
        let deployment = Row::<VectorDeployment>::watched(|read, it| Box::pin(affected::by_deployment(read, it)));
        kinds.kind(deployment.packed().verbs([Get, Create]).writing_status());
        let activation = Row::<VectorActivation>::watched(affected::by_child).indexed([affected::by_stage_name()]);
        kinds.kind(activation.packed().verbs([Get, Create, Delete]).writing_status());
        let target = Row::<DeploymentTarget>::watched(|read, it| Box::pin(affected::by_target(read, it)));
        kinds.kind(target.indexed([affected::TARGETS_BY_GATEWAY]).writing_status());

        let route = Row::<HttpRoute>::watched(|read, it| Box::pin(affected::by_route(read, it)))
            .scoped(|_| CacheScope::Labels([(label::MANAGED_BY, MANAGER)].into_iter().collect()))
            .trimmed(route::keep_other_writers)
            .indexed([affected::ROUTES_BY_GATEWAY, claims::ROUTES_BY_HOST]);
        kinds.kind(route.optional().verbs([Create, Patch, Delete]));
        // A Gateway's status changes with every route that attaches, and may be shared by a thousand stages.
        let gateway = Row::<Gateway>::watched(|read, it| Box::pin(affected::by_gateway(read, it)));
        kinds.kind(gateway.optional().skipping_noise());
        let class = Row::<GatewayClass>::watched(|read, it| Box::pin(affected::by_class(read, it)));
        kinds.kind(class.optional().skipping_noise());

        kinds.kind(Row::<Service>::live().verbs([List]));
        // A deployer in full mode need not label its Services, so all slices are watched.
        let slice = Row::<EndpointSlice>::watched(|read, it| Box::pin(affected::by_slice(read, it)))
            .trimmed(affected::keep_readiness)
            .indexed([load::SLICES_OF_VECTOR, load::SLICES_OF_SERVICE]);
        kinds.kind(slice.reading(&["/endpoints", "/ports"]).skipping_noise());
        kinds.kind(listed::<ArtifactDeployment>().optional());
        kinds.kind(Row::<VectorMigration>::live().optional());
    }
}

/// Returns the row of a kind that is only listed, and always live.
fn listed<K: Object>() -> KindUse<K, Delivery> {
    let mut row = KindUse::live();
    row.verbs = [List].into();
    row
}
