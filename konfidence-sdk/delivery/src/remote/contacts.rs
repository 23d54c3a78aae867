//! The hub's domain: it gives Stages to clusters (L2, L3), keeps its own records of them, and reports whether their agents act
//! (L15, L16).

use std::collections::BTreeSet;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::coordination::v1::Lease;
use konfidence_sdk_core::kernel::ApiVerb::{Get, Patch};
use konfidence_sdk_core::kernel::{
    CacheScope, Changed, CheckResult, Decision, Domain, Facts, Keys, KindUse, KindVisitor, NoCheck, NoEffect, Notes,
    Plan, Reader, Step, Write, domain_store, keys,
};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::remote::ACTIVATED;
use konfidence_sdk_core::release::recall;
use konfidence_sdk_core::store::{Index, Key, ObjectRef, Query, StoreError};
use konfidence_types::cluster::ClusterReason::{self, ClusterChanged, InContact, UnknownCluster};
use konfidence_types::cluster::lease::{DURATION, PREFIX};
use konfidence_types::cluster::{CLUSTER, CONNECTED, HELD};
use konfidence_types::delivery::DeploymentTarget;
use konfidence_types::delivery::condition_type::IN_PLACE;
use konfidence_types::{Conditions, Stage};
use kube::ResourceExt;

use super::{Contact, MOVE, note_unknown, records};
use crate::steps::STYLE;

domain_store! {
    /// The kinds that [`Contacts`] reads and writes.
    pub trait ContactStore: Stage, DeploymentTarget, Lease
}

/// The hub cannot tell an agent that is down from one that is cut off.
const SHARE: &str =
    "; an agent that still runs takes the share of a canary back, and one that is down leaves it as it is";

const STAGES_BY_CLUSTER: Index<Stage> = Index::<Stage>::new("cluster", |stage| {
    Vec::from_iter(stage["metadata"]["annotations"][CLUSTER.name()].as_str().map(str::to_owned))
})
.typed(|stage| Vec::from_iter(stage.value(&CLUSTER)));

/// The domain that connects Stages with the agents of other clusters.
#[derive(Clone, Debug)]
pub struct Contacts {
    namespace: String,
}

impl Contacts {
    /// Returns the domain for agents whose Leases are in `namespace`.
    pub fn new(namespace: &str) -> Self {
        Self { namespace: namespace.into() }
    }
}

/// Meaning of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    Assign,
    Record,
    Recall,
    Report,
}

/// A Stage and its cluster.
#[derive(Debug)]
pub struct Snapshot {
    stage: Arc<Stage>,
    /// The clusters that the targets of its landscape name. `None` is the hub.
    wanted: BTreeSet<Option<String>>,
    contact: Option<Contact>,
}

impl Snapshot {
    /// Returns the cluster that the Stage is to have. Without a target it stays, because a restore may bring that later.
    fn assignment(&self) -> Option<String> {
        let has_served = self.stage.status.as_ref().is_some_and(|status| status.active.is_some());
        match self.wanted.last().filter(|_| !has_served) {
            Some(wanted) => wanted.clone(),
            None => self.stage.value(&CLUSTER),
        }
    }

    /// Returns the reason and the message of `Connected`.
    fn verdict(&self, cluster: &str, now: Timestamp) -> (ClusterReason, String) {
        if self.wanted.iter().any(|wanted| wanted.as_deref() != Some(cluster)) {
            let message =
                format!("the Stage is in the cluster {cluster}, and a target of its landscape is not; {MOVE}");
            return (ClusterChanged, message);
        }
        let Some(contact) = &self.contact else {
            let remedy =
                format!("correct the target, or run `konfidence cluster join {cluster} --landscape PROJECT/LANDSCAPE`");
            return (UnknownCluster, format!("no cluster {cluster} has joined; {remedy}"));
        };
        let is_changing = self.stage.active().is_some_and(|it| it.vector != self.stage.spec.vector);
        let remark = if is_changing && !self.stage.is(IN_PLACE) { SHARE } else { "" };
        let obstacle = contact.obstacle_in(self.stage.metadata.namespace.as_deref().unwrap_or_default(), now);
        let obstacle = obstacle.map(|(reason, message)| (reason, message + remark));
        obstacle.unwrap_or_else(|| {
            let rivalry = contact.rivalry(now).map(|it| format!("; {it}")).unwrap_or_default();
            (
                InContact,
                format!("the agent of the cluster {cluster} was in contact less than {DURATION} s ago{rivalry}"),
            )
        })
    }

    /// Has a vector rolled back or held that the agent reports as crashing. The hub's own record says where it goes (L36).
    fn recall(&self, now: Timestamp) -> Option<Step<Contacts>> {
        if !self.stage.has(&CLUSTER) || !self.stage.is(CONNECTED) || self.stage.is(HELD) {
            return None;
        }
        let (write, event) = recall::follow(STYLE, &self.stage, records::reported_crash(&self.stage), now)?;
        Some(Step::write(Action::Recall, write).with_events(event))
    }

    fn report(&self, now: Timestamp) -> Option<Step<Contacts>> {
        let stage = &*self.stage;
        // Without a generation, a promotion causes no write here that the agent's would conflict with.
        let mut contact = Notes::about(STYLE, ObjectRef::of(stage), None, stage.conditions(), now);
        let verdict = stage.value(&CLUSTER).map(|cluster| self.verdict(&cluster, now));
        match &verdict {
            Some((reason, message)) => {
                if contact.set(CONNECTED, *reason == InContact, *reason, message) && *reason != InContact {
                    contact.warn(*reason, message);
                }
            }
            None => contact.remove(CONNECTED),
        }
        let (mut notes, mut status) =
            (Notes::new(STYLE, stage, &contact.conditions, now), stage.status.clone().unwrap_or_default());
        if let Some((reason, message)) = verdict.filter(|(reason, _)| *reason != InContact) {
            note_unknown(&mut notes, reason, &message);
            status.observed_generation = stage.metadata.generation;
        }
        status.conditions = notes.conditions;
        let is_new = stage.status.clone().unwrap_or_default() != status;
        let write = is_new.then(|| Write::edit_status(stage, |it| it.status = Some(status)))?;
        Some(Step::write(Action::Report, write).with_events(contact.events))
    }
}

async fn stages(read: &Reader<'_, dyn ContactStore>, query: Query<Stage>) -> Result<Keys<Contacts>, StoreError> {
    Ok(read.list(&query).await?.items.iter().map(|stage| Key::of(&**stage)).collect())
}

async fn by_lease(read: &Reader<'_, dyn ContactStore>, lease: &Changed<Lease>) -> Result<Keys<Contacts>, StoreError> {
    let Some(cluster) = lease.key.name().strip_prefix(PREFIX) else { return Ok(Keys::<Contacts>::new()) };
    stages(read, Query::all().by(STAGES_BY_CLUSTER, cluster)).await
}

impl Domain for Contacts {
    const NAME: &'static str = "cluster";
    type Store = dyn ContactStore;
    type Key = Key<Stage>;
    type Snapshot = Option<Snapshot>;
    type Action = Action;
    type Check = NoCheck;
    type Effect = NoEffect;
    type Memory = ();

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        (): &(),
    ) -> Result<Self::Snapshot, StoreError> {
        let Some(stage) = read.get(key).await?.present().cloned() else { return Ok(None) };
        let targets = read.list(&Query::<DeploymentTarget>::within(key.namespace())).await?.items;
        let present = targets.iter().filter(|it| it.metadata.deletion_timestamp.is_none());
        let wanted = present.map(|target| target.cluster().map(str::to_owned)).collect();
        let contact = match stage.value(&CLUSTER) {
            Some(cluster) => {
                let lease = read.get(&Key::<Lease>::new(&self.namespace, format!("{PREFIX}{cluster}"))).await?;
                lease.found().and_then(|it| Contact::of(it))
            }
            None => None,
        };
        Ok(Some(Snapshot { stage, wanted, contact }))
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let Some(snapshot) = facts.snapshot else { return Ok(Plan { gone: true, ..Plan::default() }) };
        let (mut plan, stage, cluster) = (Plan::default(), &*snapshot.stage, snapshot.assignment());
        let mut annotated = stage.clone();
        annotated.put(&CLUSTER, cluster.as_ref());
        if !stage.has(&CLUSTER) {
            annotated.put(&ACTIVATED, Some(&Vec::new()));
        }
        records::update(&mut annotated, facts.now);
        if annotated.annotations() == stage.annotations() {
            plan.steps.extend(snapshot.report(facts.now).or_else(|| snapshot.recall(facts.now)));
        } else {
            let action = if cluster == stage.value(&CLUSTER) { Action::Record } else { Action::Assign };
            plan.push(Step::write(action, Write::edit(stage, |it| it.metadata = annotated.metadata)));
        }
        plan.wake_up = snapshot.contact.as_ref().and_then(|it| it.lasts_until(facts.now));
        plan.gone = plan.steps.is_empty() && plan.wake_up.is_none();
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
        type Row<K> = KindUse<K, Contacts>;
        let stage = Row::<Stage>::watched(|_, it| keys([it.key.clone()])).reading(&["/spec/vector", "/status/active"]);
        kinds.kind(stage.indexed([STAGES_BY_CLUSTER]).verbs([Get, Patch]).writing_status());
        kinds.kind(Row::<DeploymentTarget>::watched(|read, it| {
            Box::pin(stages(read, Query::within(it.key.namespace())))
        }));
        let lease = Row::<Lease>::watched(|read, it| Box::pin(by_lease(read, it)));
        kinds.kind(lease.scoped(|it| CacheScope::Namespace(it.namespace.clone())).only_in(|it| &it.namespace));
    }
}
