//! The domain as the kernel drives it.

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::internal::retried::RetriedJob;
use konfidence_sdk_core::internal::stages::git_target;
use konfidence_sdk_core::kernel::ApiVerb::{Get, Patch};
use konfidence_sdk_core::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, Keys, KindUse, KindVisitor, NoCheck, Plan, domain_store,
};
use konfidence_sdk_core::store::{Key, Namespace, Object, Query, StoreError, Strict};
use konfidence_types::delivery::{DeliveredStage, DeploymentTarget, VectorDeployment};
use konfidence_types::{Landscape, VectorPromotion, VectorTemplate};

use crate::exchange::{Answer, Exchange};
use crate::fault::Fault;
use crate::load::{self, Read};
use crate::observe::kinds::{
    Application, CronJob, DaemonSet, Deployment, HelmRelease, Job, Kustomization, Pod, StatefulSet,
};
use crate::versions::{Contents, ReadVector};
use crate::{GitReleases, Snapshot, decide};

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait GitStore: DeliveredStage, DeploymentTarget, VectorDeployment, Strict<VectorPromotion>, Namespace, Secret,
        Strict<VectorTemplate>, Application, HelmRelease, Kustomization, Deployment, StatefulSet
}

domain_store! {
    /// The further kinds that this domain lists: a project's Landscapes, and the workloads and pods of granted namespaces.
    pub trait ClusterStore: Landscape, Deployment, StatefulSet, DaemonSet, CronJob, Job, Pod
}

/// Meaning of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Action {
    /// Reads the Stage or the record live, before something is written or pushed because of it.
    Confirm,
    /// Writes the record.
    Record,
    /// Starts to read a vector from its registry.
    ReadVector,
    /// Starts the requests to the repository.
    Exchange,
    /// Asks Argo CD to refresh an Application, or to end a sync that blocks a revert, or Flux to reconcile a stalled HelmRelease.
    Nudge,
    /// Aborts the Stage's vector.
    Abort,
    /// Writes the conditions of a VectorDeployment.
    Report,
    /// Notes on the VectorTemplate which versions later vectors leave out.
    LeaveOut,
}

/// Work that runs in the background.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Effect {
    /// Requests to the repository.
    Exchange(Key<DeliveredStage>, Box<Exchange>),
    /// The read of a vector.
    ReadVector(Key<DeliveredStage>, ReadVector),
}

/// The last job of each sort, with what it was asked.
#[derive(Default)]
pub struct Memory {
    pub(crate) exchange: Option<(Exchange, RetriedJob<Arc<Answer>, Fault>)>,
    pub(crate) reading: Option<(ReadVector, RetriedJob<Contents, Fault>)>,
}

impl Domain for GitReleases {
    const NAME: &'static str = "git";
    const TIME_BEFORE_READS: bool = false;

    type Store = dyn GitStore;
    type Key = Key<DeliveredStage>;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = NoCheck;
    type Effect = Effect;
    type Memory = Memory;

    async fn load(&self, read: &Read<'_>, key: &Self::Key, memory: &Memory) -> Result<Snapshot, StoreError> {
        load::load(read, self.cluster.get().map(|store| &**store), &self.settings, key, memory).await.map(Snapshot)
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        Ok(facts
            .snapshot
            .0
            .as_ref()
            .map_or(Plan { gone: true, ..Plan::default() }, |view| decide::decide(view, facts.now)))
    }

    async fn verify(
        &self,
        _: &Read<'_>,
        _: &Self::Key,
        _: &mut Snapshot,
        check: &NoCheck,
    ) -> Result<CheckResult, StoreError> {
        match *check {}
    }

    fn background(&self) -> Option<&Background<Self::Key>> {
        Some(&self.background)
    }

    async fn perform(&self, effect: &Effect, memory: &mut Memory) -> Result<(), Failure> {
        match effect.clone() {
            Effect::Exchange(key, exchange) => {
                let before =
                    memory.exchange.as_ref().filter(|(last, _)| last.question == exchange.question).map(|(_, job)| job);
                let job = RetriedJob::start(&self.background, key, before, exchange.clone().run(self.git.clone()));
                memory.exchange = Some((*exchange, job));
            }
            Effect::ReadVector(key, reading) => {
                let before = memory.reading.as_ref().filter(|(last, _)| *last == reading).map(|(_, job)| job);
                let job = RetriedJob::start(&self.background, key, before, reading.clone().run(self.vectors.clone()));
                memory.reading = Some((reading, job));
            }
        }
        Ok(())
    }

    fn decided(memory: &mut Memory, snapshot: &Snapshot, now: Timestamp) {
        let Some(view) = &snapshot.0 else { return };
        if let (Some((_, job)), Some((_, seen))) = (&mut memory.exchange, &view.exchange) {
            job.decided(seen, now);
        }
        if let (Some((_, job)), Some((_, seen))) = (&mut memory.reading, &view.reading) {
            job.decided(seen, now);
        }
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        kinds.kind(of_landscape::<DeliveredStage>().verbs([Patch]));
        kinds.kind(of_landscape::<DeploymentTarget>().writing_status());
        kinds.kind(of_landscape::<VectorDeployment>().writing_status());
        kinds.kind(KindUse::<Secret, Self>::live().only_in(|domain| &domain.settings.namespace));
        kinds.kind::<Strict<VectorPromotion>>(KindUse::live());
        kinds.kind::<Strict<VectorTemplate>>(KindUse::live().writing_status());
        kinds.kind::<Namespace>(KindUse::live());
        // The permission to patch an Application or a HelmRelease is optional, and is granted for single ones (V16).
        kinds.kind::<Application>(KindUse::live().optional());
        kinds.kind::<HelmRelease>(KindUse::live().optional());
        kinds.kind::<Kustomization>(KindUse::live().optional());
        kinds.kind::<Deployment>(KindUse::live().optional());
        kinds.kind::<StatefulSet>(KindUse::live().optional());
    }
}

/// Returns the row of a kind whose changes affect the Stage in their namespace.
fn of_landscape<K: Object>() -> KindUse<K, GitReleases> {
    KindUse::<K, GitReleases>::watched(|read, changed| Box::pin(stages_in(read, changed.key.namespace()))).verbs([Get])
}

async fn stages_in(read: &Read<'_>, namespace: &str) -> Result<Keys<GitReleases>, StoreError> {
    if git_target(&read.list(&Query::within(namespace)).await?).is_none() {
        return Ok(Keys::<GitReleases>::new());
    }
    Ok(read
        .list(&Query::<DeliveredStage>::within(namespace))
        .await?
        .items
        .iter()
        .map(|stage| Key::of(&**stage))
        .collect())
}
