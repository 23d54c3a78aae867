//! The domain as the kernel drives it.

use std::sync::{Arc, Mutex, PoisonError};

use futures::FutureExt;
use jiff::Timestamp;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk_core::kernel::ApiVerb::{Get, List, Patch};
use konfidence_sdk_core::kernel::retried::RetriedJob;
use konfidence_sdk_core::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, Keys, KindUse, KindVisitor, NoCheck, Plan, domain_store,
    keys,
};
use konfidence_sdk_core::release::stages::{git_target, is_of_app};
use konfidence_sdk_core::store::{Key, Namespace, Query, StoreError, Strict};
use konfidence_types::delivery::{DeploymentTarget, VectorDeployment};
use konfidence_types::{Landscape, Stage, VectorPromotion, VectorTemplate};

use crate::exchange::{Answer, Exchange, FailedRun};
use crate::fault::Fault;
use crate::grants::Mark;
use crate::load::apps::next_round;
use crate::load::{self, Read, Subject};
use crate::observe::kinds::{
    Application, Canary, CronJob, DaemonSet, Deployment, HelmRelease, Job, Kustomization, Pod, Rollout, StatefulSet,
};
use crate::versions::{Contents, ReadVector};
use crate::{GitReleases, Snapshot, decide, polls};

domain_store! {
    /// The kinds that this domain reads and writes.
    pub trait GitStore: Stage, DeploymentTarget, VectorDeployment, Strict<VectorPromotion>, Namespace, Landscape, Secret,
        Strict<VectorTemplate>, Application, HelmRelease, Kustomization, Deployment, StatefulSet
}

domain_store! {
    /// The further kinds that this domain lists: a project's Landscapes, and the workloads and pods of granted namespaces.
    pub trait ClusterStore: Landscape, Deployment, StatefulSet, DaemonSet, CronJob, Job, Pod, Rollout, Canary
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
    /// Notes on the Stage of an app what git has, and asks for the adoption of another writer's commit.
    NoteGit,
    /// Wakes those apps at rest for which something has changed.
    Poll,
}

/// Work that runs in the background.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub enum Effect {
    /// Requests to the repository.
    Exchange(Key<Stage>, Box<Exchange>),
    /// The read of a vector.
    ReadVector(Key<Stage>, ReadVector),
    /// A request to Argo CD or Flux in another cluster.
    Nudge(Box<Nudge>),
    /// The poll for the apps of a namespace that are at rest.
    Poll(polls::Poll),
}

/// A patch for an object in the cluster of a kubeconfig.
#[derive(Clone, PartialEq)]
pub struct Nudge {
    pub(crate) kubeconfig: String,
    pub(crate) kind: kube::core::ApiResource,
    pub(crate) patch: serde_json::Value,
}

impl std::fmt::Debug for Nudge {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Nudge").field("patch", &self.patch).finish_non_exhaustive()
    }
}

/// The last job of each sort, with what it was asked.
#[derive(Default)]
pub struct Memory {
    pub(crate) exchange: Option<(Exchange, RetriedJob<Arc<Answer>, FailedRun>)>,
    pub(crate) reading: Option<(ReadVector, RetriedJob<Contents, Fault>)>,
    pub(crate) promotion: Option<Arc<Strict<VectorPromotion>>>,
    nudges: Vec<konfidence_sdk_core::kernel::Job<()>>,
    /// The point at which the last exchange has ended.
    exchange_ended: Arc<Mutex<Mark>>,
    /// The same, if the last decision was the first on an answer for a push. Grants that are read after that count for the push.
    pub(crate) round_began: Option<Mark>,
    seen: Option<Arc<polls::Seen>>,
    poll: polls::Memory,
}

impl Domain for GitReleases {
    const NAME: &'static str = "git";
    const TIME_BEFORE_READS: bool = false;

    type Store = dyn GitStore;
    type Key = Key<Stage>;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = NoCheck;
    type Effect = Effect;
    type Memory = Memory;

    async fn load(&self, read: &Read<'_>, key: &Self::Key, memory: &Memory) -> Result<Snapshot, StoreError> {
        Ok(Snapshot(if polls::is_poll(key) {
            polls::load(self, read, key.namespace(), &memory.poll).await?.map(|view| Subject::Poll(view.into()))
        } else {
            load::load(self, read, key, memory).await?.map(Subject::Stage)
        }))
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        Ok(match &facts.snapshot.0 {
            Some(Subject::Stage(view)) => decide::decide(view, facts.now),
            Some(Subject::Poll(view)) => view.decide(facts.now),
            None => Plan { gone: true, ..Plan::default() },
        })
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
                let running = exchange.clone().run(self.git.clone(), self.turns.clone(), self.lists.clone());
                let (grants, ended) = (self.grants.clone(), memory.exchange_ended.clone());
                let running =
                    running.inspect(move |_| *ended.lock().unwrap_or_else(PoisonError::into_inner) = grants.mark());
                let job = RetriedJob::start(&self.background, key, before, running);
                memory.exchange = Some((*exchange, job));
            }
            Effect::Nudge(nudge) => {
                memory.nudges.retain(konfidence_sdk_core::kernel::Job::is_running);
                if let Some(clusters) = self.clusters.clone() {
                    let sending = async move { clusters.nudge(&nudge.kubeconfig, &nudge.kind, &nudge.patch).await };
                    memory.nudges.push(self.background.spawn([], sending));
                }
            }
            Effect::Poll(poll) => poll.start(self, &mut memory.poll),
            Effect::ReadVector(key, reading) => {
                let before = memory.reading.as_ref().filter(|(last, _)| *last == reading).map(|(_, job)| job);
                let job = RetriedJob::start(&self.background, key, before, reading.clone().run(self.vectors.clone()));
                memory.reading = Some((reading, job));
            }
        }
        Ok(())
    }

    fn decided(memory: &mut Memory, snapshot: &Snapshot, now: Timestamp) {
        memory.poll.has_started = false;
        let Some(Subject::Stage(view)) = &snapshot.0 else { return };
        if let Some(app) = &view.app {
            app.shared_grants.note_round(next_round(app.interval, now));
            memory.promotion.clone_from(&view.promotion);
        }
        memory.seen = view.app.as_ref().map(|app| app.polls.note(view));
        let is_new_answer = view.exchange.as_ref().is_some_and(|(exchange, attempt)| {
            exchange.question.next_push.is_some() && !attempt.is_running() && attempt.ended(now) == now
        });
        memory.round_began =
            is_new_answer.then(|| *memory.exchange_ended.lock().unwrap_or_else(PoisonError::into_inner));
        if let (Some((_, job)), Some((_, seen))) = (&mut memory.exchange, &view.exchange) {
            job.decided(seen, now);
        }
        if let (Some((_, job)), Some((_, seen))) = (&mut memory.reading, &view.reading) {
            job.decided(seen, now);
        }
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        let stage = KindUse::<Stage, Self>::watched(|read, it| Box::pin(stages_of(read, it.key.clone())));
        kinds.kind(stage.reading(&["/spec/vector", "/status/active"]).verbs([Get, Patch]));
        let target = KindUse::<DeploymentTarget, Self>::watched(|read, it| {
            Box::pin(stages_of(read, Key::new(it.key.namespace(), it.key.name())))
        });
        kinds.kind(target.verbs([Get]).writing_status());
        let deployment = KindUse::<VectorDeployment, Self>::watched(|_, it| {
            keys(load::stage_of(Some(it.key.name())).into_iter().map(|stage| Key::new(it.key.namespace(), stage)))
        });
        kinds.kind(deployment.indexed([load::DEPLOYMENTS_BY_STAGE]).verbs([Get]).writing_status());
        kinds.kind(KindUse::<Secret, Self>::live().only_in(|domain| &domain.settings.namespace));
        kinds.kind::<Strict<VectorPromotion>>(KindUse::live().verbs([List]));
        kinds.kind::<Strict<VectorTemplate>>(KindUse::live().writing_status());
        // These two are watched only for their caches, which the next poll reads.
        kinds.kind(KindUse::<Namespace, Self>::watched(|_, _| keys([])).verbs([Get]));
        let landscape = KindUse::<Landscape, Self>::watched(|_, _| keys([]));
        kinds.kind(landscape.reading(&["/spec/namespace", "/status/namespace"]));
        // The permission to patch an Application or a HelmRelease is optional, and is granted for single ones (V16).
        kinds.kind::<Application>(KindUse::live().optional());
        kinds.kind::<HelmRelease>(KindUse::live().optional());
        kinds.kind::<Kustomization>(KindUse::live().optional());
        kinds.kind::<Deployment>(KindUse::live().optional());
        kinds.kind::<StatefulSet>(KindUse::live().optional());
    }
}

/// Returns the app of this name, or else the Stages of a namespace that has one target for all.
async fn stages_of(read: &Read<'_>, key: Key<Stage>) -> Result<Keys<GitReleases>, StoreError> {
    let namespace = key.namespace();
    if read.get(&Key::<DeploymentTarget>::new(namespace, key.name())).await?.found().is_some_and(|it| is_of_app(it))
        || git_target(&read.list(&Query::within(namespace)).await?).is_none_or(is_of_app)
    {
        return Ok([key].into());
    }
    Ok(read.list(&Query::<Stage>::within(namespace)).await?.items.iter().map(|stage| Key::of(&**stage)).collect())
}
