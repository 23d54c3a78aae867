//! The agent's own domain: all that happens to a Stage which delivery does not follow, and the end of anchors (L11 to L14).

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::to_the_second;
use konfidence_sdk_core::event::Event;
use konfidence_sdk_core::kernel::ApiVerb::{Create, Delete, Get, List, Patch};
use konfidence_sdk_core::kernel::{
    CheckResult, Decision, Domain, Facts, KindUse, KindVisitor, NoEffect, Notes, Plan, Reader, Seen, Step, Write,
    domain_store, keys,
};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::store::{Key, Object, ObjectStore, Query, StoreError, Version};
use konfidence_types::cluster::{Anchor, CONNECTED, ClusterReason, HELD, Pod, RESUME};
use konfidence_types::condition_type::{READY, SERVING, STALLED};
use konfidence_types::delivery::{StageVersion, VectorDeployment};
use konfidence_types::gateway::HttpRoute;
use konfidence_types::{Conditions, Stage, StageStatus, Time};
use kube::ResourceExt;

use super::anchor::{self, Party, Tie};
use super::resume::RESUME_WITH;
use super::{held, pods, withdrawal};
use crate::affected::by_stage_name;
use crate::route::names;
use crate::steps::STYLE;
use crate::{route_name, stage_of, vector_id};

/// Interval at which the route is read again while it names a vector that the hub has retired, and pods while a Stage waits.
const LOOK_AGAIN: SignedDuration = SignedDuration::from_secs(10);

domain_store! {
    /// The kinds that [`Keeper`] reads and writes. Its store is not [`Tethered`](super::Tethered).
    pub trait KeeperStore: Stage, StageVersion, VectorDeployment, Anchor, HttpRoute, Pod
}

/// The domain of an agent's anchors.
#[derive(Clone, Debug, Default)]
pub struct Keeper {
    party: Party,
}

impl Keeper {
    /// Returns the domain for the agent of `cluster`.
    pub fn new(cluster: &str) -> Self {
        Self { party: Party { cluster: cluster.into(), stands_in: false } }
    }

    /// Returns the domain for the objects of [`stand_in`](super::stand_in). It only retires vectors, and reports on pods.
    pub fn of_stand_in(cluster: &str) -> Self {
        Self { party: Party { cluster: cluster.into(), stands_in: true } }
    }
}

/// Meaning of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Hold,
    Resume,
    MarkOrphan,
    Withdraw,
    Report,
    DeleteVersion,
    DeleteAnchor,
}

/// A read that a decision asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// The snapshot again, with live reads. Every write of this domain waits for it.
    Live,
    /// The pods of the namespace.
    Pods,
}

/// All that one decision reads.
#[derive(Debug)]
pub struct Snapshot {
    party: Party,
    anchor: Option<Arc<Anchor>>,
    stage: Seen<Stage>,
    versions: Vec<Arc<StageVersion>>,
    /// The anchors of vectors that have no VectorDeployment.
    ownerless: Vec<Arc<Anchor>>,
    route: Option<Arc<HttpRoute>>,
    pods: Option<Vec<Arc<Pod>>>,
}

impl Keeper {
    async fn read(&self, read: &Reader<'_, dyn KeeperStore>, key: &Key<Stage>) -> Result<Snapshot, StoreError> {
        let (namespace, name) = (key.namespace(), key.name());
        let mut ownerless = Vec::new();
        for anchor in read.list(&Query::within(namespace).by(by_stage_name::<Anchor>(), name)).await?.items {
            if read.get(&Key::<VectorDeployment>::new(namespace, anchor.name_any())).await?.is_absent() {
                ownerless.push(anchor);
            }
        }
        // The Stage is read after these, so it vouches for the hub on which a VectorDeployment was absent.
        let anchor = read.get(&anchor::key_of(key)).await?.present().cloned();
        let stage = read.get(key).await?;
        let mut snapshot = Snapshot {
            party: self.party.clone(),
            anchor,
            stage,
            versions: Vec::new(),
            ownerless,
            route: None,
            pods: None,
        };
        if snapshot.tie() == Tie::Held {
            snapshot.versions = read.list(&Query::within(namespace).by(by_stage_name(), name)).await?.items;
        }
        if snapshot.anchor.is_some() && (snapshot.tie() != Tie::Follows || !snapshot.ownerless.is_empty()) {
            snapshot.route = read.optional().get(&Key::new(namespace, route_name(name))).await?.present().cloned();
        }
        Ok(snapshot)
    }
}

fn delete<K: Object>(action: Action, object: &K) -> Step<Keeper>
where
    dyn KeeperStore: ObjectStore<K>,
{
    Step::write(action, Write::delete(&Key::of(object), Version::of(object)))
}

/// Returns the write that gives a Stage that is not held these conditions, unless it has them.
fn report(stage: &Stage, notes: Notes) -> Option<Step<Keeper>> {
    let mut status = stage.status.clone().unwrap_or_default();
    status.conditions = notes.conditions;
    if let Some(agent) = &mut status.agent {
        agent.settings = None;
        agent.rolled_back.clear();
        agent.rollbacks.clear();
    }
    write_status(stage, status, notes.events)
}

fn write_status(stage: &Stage, status: StageStatus, events: Vec<Event>) -> Option<Step<Keeper>> {
    let is_new = stage.status.as_ref() != Some(&status);
    is_new.then(|| {
        Step::write(Action::Report, Write::edit_status(stage, |it| it.status = Some(status))).with_events(events)
    })
}

impl Snapshot {
    fn tie(&self) -> Tie {
        anchor::tie(&self.party, &self.stage, self.anchor.as_deref())
    }

    /// Returns the next write.
    fn step(&self, now: Timestamp, plan: &mut Plan<Keeper>) -> Option<Step<Keeper>> {
        let (tie, anchor) = (self.tie(), self.anchor.as_deref());
        if tie == Tie::Foreign || (self.party.stands_in && tie != Tie::Follows) {
            return None;
        }
        if let Some(anchor) = anchor.filter(|_| !self.party.stands_in) {
            let route = self.route.as_deref().filter(|_| ![Tie::Follows, Tie::Removed].contains(&tie));
            if let Some((route, merge)) = route.and_then(|it| Some((it, withdrawal::merge(anchor, it, now)?))) {
                return Some(Step::write(Action::Withdraw, Write::patch(&Key::of(route), Version::of(route), merge)));
            }
            if anchor.spec.orphaned != (tie == Tie::Orphaned) {
                let write = Write::edit(anchor, |it| it.spec.orphaned = tie == Tie::Orphaned);
                return Some(Step::write(Action::MarkOrphan, write));
            }
        }
        let stage = self.stage.present()?;
        let mut notes = Notes::of(STYLE, &**stage, now);
        match (tie, anchor) {
            (Tie::Held, Some(anchor)) => self.hold(stage, anchor, now),
            (Tie::Removed, Some(anchor)) => Some(delete(Action::DeleteAnchor, anchor)),
            (Tie::Removed, None) if stage.is(CONNECTED) => {
                let message =
                    format!("the Stage is removed from the cluster {}, and may be deleted", self.party.cluster);
                for type_ in [READY, SERVING] {
                    notes.set(type_, false, ClusterReason::Removed, &message);
                }
                notes.remove(STALLED);
                notes.remove(HELD);
                report(stage, notes)
            }
            (Tie::Follows, _) => {
                notes.remove(HELD);
                pods::note(&self.party.cluster, stage, self.pods.as_deref(), &mut notes);
                report(stage, notes).or_else(|| self.retire(stage, now, plan))
            }
            _ => None,
        }
    }

    /// L11, L12
    fn hold(&self, stage: &Stage, anchor: &Anchor, now: Timestamp) -> Option<Step<Keeper>> {
        // The Stage gets the record below, and then no longer shows that it differed.
        let Some(since) = &anchor.spec.held_since else {
            let write = Write::edit(anchor, |it| it.spec.held_since = Some(Time(to_the_second(now))));
            return Some(Step::write(Action::Hold, write));
        };
        let (status, events) = held::status(stage, anchor, self.route.as_deref(), now);
        write_status(stage, status, events).or_else(|| {
            // An annotation from an earlier hold, which a backup may bring back, has another time. The hub first takes over
            // what the status reports, which ends with the hold.
            stage.value(&RESUME).filter(|resumed| resumed == since && !stage.has(&RESUME_WITH))?;
            // Their conditions describe the cluster as it was at the time of the backup. Delivery makes them anew.
            if let Some(version) = self.versions.iter().find(|it| it.metadata.deletion_timestamp.is_none()) {
                return Some(delete(Action::DeleteVersion, &**version));
            }
            let mut spec = anchor::raised(anchor.spec.clone(), stage);
            (spec.held_since, spec.committing) = (None, None);
            spec.rollbacks.clear();
            spec.objects.clear();
            Some(Step::write(Action::Resume, Write::edit(anchor, |it| it.spec = spec)))
        })
    }

    /// L5. The garbage collector takes the vector's objects with its anchor.
    fn retire(&self, stage: &Stage, now: Timestamp, plan: &mut Plan<Keeper>) -> Option<Step<Keeper>> {
        let records = [stage.active(), self.anchor.as_ref()?.spec.active.as_ref()];
        let is_recorded = |id: &String| {
            records.iter().flatten().any(|record| {
                let kept = record.kept.as_ref().map(|it| vector_id(&stage.name_any(), &it.vector, it.stage_generation));
                record.vector_deployment == *id || kept.as_ref() == Some(id)
            })
        };
        let (routed, free): (Vec<_>, Vec<_>) = (self.ownerless.iter().filter(|it| !is_recorded(&it.name_any())))
            .partition(|it| self.route.as_ref().is_some_and(|route| names(route, &it.name_any())));
        if !routed.is_empty() {
            plan.wake_at(after(now, LOOK_AGAIN));
        }
        free.first().map(|anchor| delete(Action::DeleteAnchor, &***anchor))
    }
}

impl Domain for Keeper {
    const NAME: &'static str = "agent";
    const TIME_BEFORE_READS: bool = false;
    type Store = dyn KeeperStore;
    type Key = Key<Stage>;
    type Snapshot = Snapshot;
    type Action = Action;
    type Check = Check;
    type Effect = NoEffect;
    type Memory = ();

    async fn load(&self, read: &Reader<'_, Self::Store>, key: &Self::Key, (): &()) -> Result<Snapshot, StoreError> {
        self.read(read, key).await
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let mut plan = Plan::default();
        let followed = facts.snapshot.stage.present().filter(|_| facts.snapshot.tie() == Tie::Follows);
        if let Some(since) = followed.and_then(|stage| pods::waiting_since(stage)) {
            if after(since, LOOK_AGAIN) <= facts.now {
                facts.settled(Check::Pods)?;
            }
            plan.wake_at(after(facts.now, LOOK_AGAIN));
        }
        if let Some(step) = facts.snapshot.step(facts.now, &mut plan) {
            facts.settled(Check::Live)?;
            plan.push(step);
        }
        plan.gone = plan.steps.is_empty() && plan.wake_up.is_none();
        Ok(plan)
    }

    async fn verify(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        snapshot: &mut Snapshot,
        check: &Check,
    ) -> Result<CheckResult, StoreError> {
        match check {
            Check::Live => *snapshot = Snapshot { pods: snapshot.pods.take(), ..self.read(read, key).await? },
            Check::Pods => snapshot.pods = Some(read.optional().list(&Query::within(key.namespace())).await?.items),
        }
        Ok(CheckResult::Agrees)
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        type Row<K> = KindUse<K, Keeper>;
        fn of_child<K>(key: &Key<K>) -> Option<Key<Stage>> {
            Some(Key::new(key.namespace(), anchor::stage_named(key.name()).or_else(|| stage_of(key.name()))?))
        }
        kinds.kind(
            Row::<Stage>::watched(|_, it| keys([it.key.clone()]))
                .reading(&["/spec/vector", "/status/active"])
                .verbs([Get])
                .writing_status(),
        );
        let version = Row::<StageVersion>::watched(|_, it| keys(of_child(&it.key)));
        kinds.kind(version.indexed([by_stage_name()]).verbs([Delete]));
        kinds.kind(Row::<VectorDeployment>::watched(|_, it| keys(of_child(&it.key))).verbs([Get]));
        let anchor = Row::<Anchor>::watched(|_, it| keys(of_child(&it.key)));
        kinds.kind(anchor.indexed([by_stage_name()]).verbs([Get, Create, Patch, Delete]));
        kinds.kind(Row::<HttpRoute>::live().optional().verbs([Patch]));
        let mut pod = Row::<Pod>::live().optional();
        pod.verbs = [List].into();
        kinds.kind(pod);
    }
}
