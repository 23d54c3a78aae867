//! What admins provide for pipelines: Registries, Clusters, Environments and the Kitchen (K89, K108, K111 to K114).
//!
//! These reconcilers report whether each can be used. Besides that they create only the Kitchen, its key, and the Cluster
//! of the pipeline namespace.

mod environment;
mod kitchen;
mod probes;
#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;

use async_trait::async_trait;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::kernel::ApiVerb::{Create, Get, Patch};
use konfidence_sdk_core::kernel::{
    Background, CacheScope, CheckResult, Decision, Domain, DomainKey, Facts, Failure, KindUse, KindVisitor, OnFailure,
    Plan, Step, Then, Write, keys,
};
use konfidence_sdk_core::store::{Key, Object, ObjectStore, StoreError};
use konfidence_types::pipeline::argocd::AppProject;
use konfidence_types::pipeline::{Cluster, Environment, Kitchen, Product, Registry};

use super::access::Read;
use super::attempt::{GoalAttempt, Memory, Purpose, Start};
use super::keys::REREAD;
use super::{PipelineStore, Ports, indexes};

/// Name of the Cluster that the controller keeps in the pipeline namespace (K113).
pub const OWN_CLUSTER: &str = "in-cluster";

/// The check of a Cluster's connection.
#[async_trait]
pub trait ClusterProbe: Send + Sync {
    /// Asks the server of `kubeconfig` for `/readyz`, and returns the server's URL. It runs no program and reads no file
    /// that the kubeconfig names.
    async fn probe(&self, kubeconfig: &[u8]) -> Result<String, ProbeError>;
}

/// Why a Cluster is not Ready. No text quotes the kubeconfig.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ProbeError {
    /// The kubeconfig is refused, for this reason.
    Invalid(String),
    /// The server refuses the credentials.
    Unauthorized,
    /// The server does not answer, or is not ready.
    Unreachable(String),
}

/// The reconciler of Registries, Clusters, Environments and the Kitchen.
#[derive(Clone)]
pub struct Platform {
    ports: Ports,
    probe: Arc<dyn ClusterProbe>,
    background: Background<Unit>,
}

impl Platform {
    /// Returns the reconciler, which checks Clusters with `probe`.
    pub fn new(ports: Ports, probe: Arc<dyn ClusterProbe>) -> Self {
        let platform = Self { ports, probe, background: Background::default() };
        platform.elected();
        platform
    }

    fn own_cluster(&self) -> Key<Cluster> {
        Key::new(&*self.ports.settings.namespace, OWN_CLUSTER)
    }
}

/// What one pass decides for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Unit {
    /// The status of a Registry.
    Registry(Key<Registry>),
    /// The status of a Cluster.
    Cluster(Key<Cluster>),
    /// The status of an Environment.
    Environment(Key<Environment>),
    /// The Kitchen and its key.
    Kitchen,
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Registry(key) => write!(f, "Registry {key}"),
            Self::Cluster(key) => write!(f, "Cluster {key}"),
            Self::Environment(key) => write!(f, "Environment {key}"),
            Self::Kitchen => f.write_str("the Kitchen"),
        }
    }
}

impl DomainKey for Unit {
    fn tenant(&self) -> &str {
        match self {
            Self::Registry(key) => key.namespace(),
            Self::Cluster(key) => key.namespace(),
            Self::Environment(key) => key.namespace(),
            Self::Kitchen => "",
        }
    }
}

/// Meaning of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Starts the probe of a Registry or a Cluster.
    Probe,
    /// Writes a status.
    Report,
    /// Creates the Kitchen, or creates or labels the Cluster of the pipeline namespace.
    Keep,
    /// Creates the Secret with a new Kitchen key.
    CreateKey,
}

/// The live read of the Secrets that a probe needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Secrets;

/// All that one decision reads.
pub struct Snapshot {
    subject: Subject,
    purpose: Purpose,
    /// The latest probe. Its result is the address of the server.
    attempt: Option<GoalAttempt<String>>,
    /// Set by [`Secrets`].
    start: Option<Start<Unit, String>>,
}

enum Subject {
    Gone,
    Registry(Arc<Registry>),
    Cluster(Arc<Cluster>),
    /// The Cluster of the pipeline namespace, while it or its label is missing.
    OwnCluster(Key<Cluster>, Option<Arc<Cluster>>),
    Environment(Box<environment::Loaded>),
    Kitchen(Box<kitchen::Loaded>),
    UnusedKitchen,
}

impl Domain for Platform {
    const NAME: &'static str = "pipeline-platform";
    type Store = dyn PipelineStore;
    type Key = Unit;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = Secrets;
    type Effect = Start<Unit, String>;
    type Memory = Memory<String>;

    async fn load(&self, read: &Read<'_>, unit: &Unit, memory: &Self::Memory) -> Result<Snapshot, StoreError> {
        let subject = match unit {
            Unit::Registry(key) => read.get(key).await?.present().cloned().map_or(Subject::Gone, Subject::Registry),
            Unit::Cluster(key) => probes::cluster(key, &read.get(key).await?, *key == self.own_cluster()),
            Unit::Environment(key) => environment::load(&self.ports.settings, read, key).await?,
            Unit::Kitchen if kitchen::is_unused(&self.ports, read).await? => Subject::UnusedKitchen,
            Unit::Kitchen => Subject::Kitchen(Box::new(kitchen::load(&self.ports, read).await?)),
        };
        let purpose = probes::purpose(&subject);
        Ok(Snapshot { attempt: memory.attempt(&purpose.goal), subject, purpose, start: None })
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let mut plan = Plan::default();
        match &facts.snapshot.subject {
            Subject::Gone => plan.gone = true,
            Subject::Registry(registry) => probes::decide_registry(facts, registry, &mut plan)?,
            Subject::Cluster(cluster) => probes::decide_cluster(facts, cluster, &mut plan)?,
            Subject::OwnCluster(key, cluster) => plan.push(probes::keep_own(key, cluster.as_deref())),
            Subject::Environment(loaded) => environment::decide(loaded, facts.now, &mut plan),
            Subject::Kitchen(loaded) => kitchen::decide(loaded, facts.now, &mut plan),
            Subject::UnusedKitchen => plan.wake_at(after(facts.now, REREAD)),
        }
        Ok(plan)
    }

    async fn verify(
        &self,
        read: &Read<'_>,
        unit: &Unit,
        snapshot: &mut Snapshot,
        _: &Secrets,
    ) -> Result<CheckResult, StoreError> {
        snapshot.start = probes::start(self, read, unit.clone(), snapshot).await?;
        Ok(CheckResult::Agrees)
    }

    async fn perform(&self, start: &Self::Effect, memory: &mut Self::Memory) -> Result<(), Failure> {
        memory.start(start, &self.background);
        Ok(())
    }

    fn background(&self) -> Option<&Background<Unit>> {
        Some(&self.background)
    }

    /// No watch reports an object that has never existed.
    fn elected(&self) {
        self.background.wake(Unit::Kitchen);
        self.background.wake(Unit::Cluster(self.own_cluster()));
    }

    fn decided(memory: &mut Self::Memory, snapshot: &Snapshot, now: Timestamp) {
        memory.decided(snapshot.attempt.as_ref(), now);
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        type Row<K> = KindUse<K, Platform>;
        fn created<K: Object>() -> Row<K> {
            let mut row = Row::<K>::live().only_in(|it| &it.ports.settings.namespace);
            row.verbs = [Create].into();
            row
        }
        let registry = Row::<Registry>::watched(|_, it| keys([Unit::Registry(it.key.clone())]));
        kinds.kind(registry.verbs([Get]).writing_status());
        let cluster = Row::<Cluster>::watched(|read, it| Box::pin(environment::by_cluster(read, it)));
        kinds.kind(cluster.reading_metadata(&[""]).verbs([Get]).writing_status());
        let environment = Row::<Environment>::watched(|_, it| keys([Unit::Environment(it.key.clone())]));
        kinds.kind(environment.indexed([indexes::ENVIRONMENTS_BY_PROJECT]).verbs([Get]).writing_status());
        let project = Row::<AppProject>::watched(|read, it| Box::pin(environment::by_project(read, it)))
            .scoped(|it| CacheScope::Namespace(it.ports.settings.argocd_namespace.clone()))
            .only_in(|it| &it.ports.settings.argocd_namespace);
        kinds.kind(project.optional());
        kinds.kind(Row::<Kitchen>::watched(|_, _| keys([Unit::Kitchen])).verbs([Get]).writing_status());
        // The Kitchen looks for one every minute.
        kinds.kind(Row::<Product>::watched(|_, _| keys([])));
        kinds.kind(Row::<Secret>::live());
        kinds.kind(created::<Secret>());
        kinds.kind(created::<Kitchen>());
        kinds.kind(created::<Cluster>().verbs([Patch]));
    }
}

/// Returns the step that creates one of the domain's own objects. It fails while the pipeline namespace is missing.
fn create<K: Object>(action: Action, object: &K) -> Step<Platform>
where
    dyn PipelineStore: ObjectStore<K>,
{
    Step::write(action, Write::create(object)).on_failure(OnFailure { gone: Then::Fail, ..OnFailure::STRICT })
}

/// Writes the status of `object` as `change` leaves it, if that differs.
fn report<K: Object + PartialEq>(plan: &mut Plan<Platform>, object: &K, change: impl FnOnce(&mut K))
where
    dyn PipelineStore: ObjectStore<K>,
{
    let mut changed = object.clone();
    change(&mut changed);
    if changed != *object {
        plan.push(Step::write(Action::Report, Write::edit_status(object, |it| *it = changed)));
    }
}
