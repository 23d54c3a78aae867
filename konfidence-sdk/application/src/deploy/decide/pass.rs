//! What all rules share: the next record, the time, and the live objects.
//!
//! A read of something that the snapshot lacks returns nothing, and is noted. Such a decision is discarded, and made again once
//! those reads are made. So a rule can be written as if all were there.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::deployers::{STYLE, Verdict, write_id};
use konfidence_sdk_core::event::{Event, Severity};
use konfidence_sdk_core::kernel::{Facts, Plan, Task};
use konfidence_sdk_core::marks::Marked;
use konfidence_sdk_core::marks::remote::ACTIVATED;
use konfidence_sdk_core::store::ObjectRef;
use konfidence_types::GoDuration;
use konfidence_types::deployer::DeployerEvent;
use konfidence_types::extension::DRAIN_PERIOD;

use crate::deploy::Applications;
use crate::deploy::live::{
    Access, Change, DAEMON_SETS, DEPLOYMENTS, JOBS, Listed, Look, ObjectName, PODS, SECRETS, STATEFUL_SETS,
};
use crate::deploy::load::View;
use crate::deploy::record::{Record, Release, Return, Way};
use crate::deploy::steps::{self, Step};
use crate::object::{Object, Owner, Ownership};

/// Minimum and maximum time between two looks at live objects that something waits for. No watch reports most of them.
const PACE: (SignedDuration, SignedDuration) = (SignedDuration::from_millis(400), SignedDuration::from_secs(2));
/// Time between two looks at a return or a rollback that has failed, and may succeed after all.
pub(super) const PACE_AFTER_FAILURE: SignedDuration = SignedDuration::from_secs(15);
/// Number of objects of one kind from which one list is cheaper than a request for each.
const LISTED_FROM: usize = 5;
/// How long pods that have lost their users go on running, unless the Stage names a time.
const DRAIN: SignedDuration = SignedDuration::from_secs(30);
/// How long an error may last. A webhook may be down, but a missing right stays missing.
pub(super) const PATIENCE: SignedDuration = SignedDuration::from_secs(30);
/// How much longer than Flux a wait lasts, so that Flux's own message with the cause usually arrives first.
pub(super) const GRACE: SignedDuration = SignedDuration::from_secs(30);
/// What a namespace without the grant lacks, and the remedy.
pub(super) const GRANT: &str = "Konfidence may not act as konfidence-deployer; run `konfidence init --setup-only`, and have an admin apply the file for this cluster";

/// `Err` has a sentence about what is awaited.
pub(super) type Awaiting = Result<(), String>;

/// A plan in the making.
pub(super) struct Draft<'a> {
    pub(super) facts: &'a Facts<'a, Applications>,
    pub(super) plan: Plan<Applications>,
    /// The server's message about a write that is left out.
    pub(super) refusal: Option<String>,
}

impl Draft<'_> {
    /// Returns `steps` without the writes that the server has refused lately.
    pub(super) fn permitted(&mut self, steps: impl IntoIterator<Item = Step>) -> Vec<Step> {
        let is_permitted = |step: &Step| {
            let Task::Write(write) = &step.task else { return true };
            let Some(refused) = self.facts.memory.refused.delaying(&write_id(write), self.facts.now) else {
                return true;
            };
            self.plan.wake_at(refused.until);
            self.refusal = Some(refused.message.clone());
            false
        };
        steps.into_iter().filter(is_permitted).collect()
    }

    /// Adds `guards` and then `steps`, if there are any.
    pub(super) fn push(&mut self, guards: impl IntoIterator<Item = Step>, steps: Vec<Step>) {
        if !steps.is_empty() {
            self.plan.steps.extend(guards.into_iter().chain(steps).map(Step::continuing));
        }
    }
}

/// One decision for a Stage that exists.
pub(super) struct Pass<'a> {
    pub(super) draft: Draft<'a>,
    pub(super) view: &'a View,
    pub(super) now: Timestamp,
    /// The record as it is to be.
    pub(super) next: Record,
    /// Emitted when that is stored.
    pub(super) events: Vec<Event>,
    /// Why the attempt is to be aborted.
    pub(super) failure: Option<String>,
    /// What keeps the vector that the Stage asks for from going on.
    pub(super) holdup: Option<Verdict>,
    /// What the attempt and the return wait for, where that tells a user something.
    pub(super) awaited_by_attempt: Option<String>,
    pub(super) awaited_by_return: Option<String>,
    /// The reads of live objects that the snapshot lacks.
    pub(super) missing: RefCell<BTreeSet<Look>>,
    /// The writes of live objects, and those objects.
    pub(super) changes: Vec<Step>,
    changed: BTreeSet<ObjectName>,
}

impl<'a> Pass<'a> {
    pub(super) fn new(draft: Draft<'a>, view: &'a View) -> Self {
        Self {
            now: draft.facts.now,
            draft,
            view,
            next: view.stored.record.clone(),
            events: Vec::new(),
            failure: None,
            holdup: None,
            awaited_by_attempt: None,
            awaited_by_return: None,
            missing: RefCell::default(),
            changes: Vec::new(),
            changed: BTreeSet::new(),
        }
    }

    /// Returns the namespace of the application's objects.
    pub(super) fn namespace(&self) -> &'a str {
        &self.view.place.namespace
    }

    /// Returns the namespace of the Stage and of Flux's objects.
    pub(super) fn landscape(&self) -> &'a str {
        &self.view.place.landscape
    }

    pub(super) fn event(&self, severity: Severity, reason: DeployerEvent, note: String) -> Event {
        STYLE.event(ObjectRef::of(&*self.view.stage), severity, reason.as_str(), note)
    }

    /// Returns whether `time` has come, and otherwise asks for a pass then.
    pub(super) fn has_come(&mut self, time: Timestamp) -> bool {
        if self.now < time {
            self.draft.plan.wake_at(time);
        }
        time <= self.now
    }

    pub(super) fn drain_period(&self) -> SignedDuration {
        self.view.stage.value(&DRAIN_PERIOD).map_or(DRAIN, GoDuration::as_signed_duration)
    }

    pub(super) fn has_run(&self, vector: &String) -> bool {
        let stage = &*self.view.stage;
        // On a hub, an agent's token could add a vector to the status, and so have its migrations skipped (L26).
        let is_in_history = match stage.value(&ACTIVATED) {
            Some(activated) => activated.contains(vector),
            None => stage.status.iter().any(|status| status.vector_history.contains(vector)),
        };
        is_in_history || self.next.done(vector).is_some_and(|done| done.has_run)
    }

    /// Returns how the vector of an attempt comes to be installed.
    pub(super) fn way_of(&self, release: &Release) -> Way {
        if self.next.attempt.as_ref().is_some_and(|attempt| attempt.course.is_from_nothing) {
            Way::First
        } else if self.has_run(&release.vector) {
            Way::Again
        } else if self.next.active.is_some() {
            Way::Forward
        } else {
            Way::First
        }
    }

    fn look(&self, look: Look) -> &'a [Object] {
        let survey = &self.view.survey;
        if survey.access != Access::Granted {
            return &[];
        }
        if let Some(seen) = survey.seen.get(&look) {
            return seen;
        }
        self.missing.borrow_mut().insert(look);
        &[]
    }

    pub(super) fn live(&self, kind: Listed) -> &'a [Object] {
        self.look(Look::List(kind))
    }

    pub(super) fn live_object(&self, name: &ObjectName) -> Option<&'a Object> {
        self.look(Look::Get(name.clone())).first()
    }

    /// Returns those of `names` that exist.
    pub(super) fn live_objects(&self, names: impl IntoIterator<Item = ObjectName>) -> Vec<&'a Object> {
        let mut by_kind = BTreeMap::<_, BTreeSet<_>>::new();
        for name in names.into_iter().filter(|name| !name.type_().0.is_empty()) {
            by_kind.entry(ObjectName::new(name.type_(), "")).or_default().insert(name);
        }
        let mut found = Vec::new();
        for (kind, names) in by_kind {
            // Helm's history is among the Secrets.
            if names.len() < LISTED_FROM || kind.type_() == SECRETS {
                found.extend(names.iter().filter_map(|name| self.live_object(name)));
            } else {
                found.extend(self.look(Look::ListOf(kind)).iter().filter(|it| names.contains(&ObjectName::of(it))));
            }
        }
        found
    }

    pub(super) fn all_workloads(&self) -> impl Iterator<Item = &'a Object> + use<'a> {
        [DAEMON_SETS, DEPLOYMENTS, STATEFUL_SETS].map(|kind| self.live(kind)).into_iter().flatten()
    }

    /// Returns the workloads that are not a neighbour's, for the stage of `release`.
    pub(super) fn workloads(&self, release: &Release) -> Vec<&'a Object> {
        let is_adopted = |it: &Object| release.contents.has(&it.title()) && !it.is_foreign_to(&release.plan);
        self.all_workloads()
            .filter(|workload| !workload.may_be_neighbours(&release.plan) || is_adopted(workload))
            .collect()
    }

    /// Returns the pods that are not a neighbour's in a shared namespace.
    pub(super) fn own_pods(&self, release: &Release) -> Vec<&'a Object> {
        let mut pods: Vec<_> = self.live(PODS).iter().collect();
        if release.plan.is_shared() {
            let runners = self.all_workloads().chain(self.live(JOBS));
            let others: BTreeSet<_> =
                runners.filter(|it| it.owner_in(&release.plan) != Owner::Ours).map(Object::title).collect();
            let is_of_runner = |owner: &str| {
                ["DaemonSet ", "Deployment ", "Job ", "StatefulSet "].iter().any(|it| owner.starts_with(it))
            };
            pods.retain(|pod| pod.pod_owner().is_some_and(|owner| is_of_runner(&owner) && !others.contains(&owner)));
        }
        pods
    }

    /// Returns whether the account may deploy to `namespace`.
    pub(super) fn has_right_in(&self, namespace: &str) -> bool {
        self.look(Look::Right(namespace.into())).iter().any(|review| review.status()["allowed"] == true)
    }

    /// Returns the pods of the workload or the Job `KIND NAME`, which need not exist any more.
    pub(super) fn pods_of(&self, title: &str) -> Vec<&'a Object> {
        self.live(PODS).iter().filter(|pod| pod.pod_owner().as_deref() == Some(title)).collect()
    }

    pub(super) fn has_access(&self) -> bool {
        self.live(STATEFUL_SETS);
        self.view.survey.access == Access::Granted
    }

    /// Returns whether objects run that it cannot read.
    pub(super) fn is_blind(&self) -> bool {
        !self.has_access() && self.view.survey.access != Access::NothingRuns
    }

    /// Asks for another pass, after a tenth of the time that the present wait has lasted.
    pub(super) fn look_again(&mut self) {
        let of_return = self.next.returning.as_ref().and_then(Return::since);
        let since = of_return.max(self.next.attempt.as_ref().map(|attempt| attempt.since));
        let pause = since.map_or(PACE.1, |since| self.now.duration_since(since) / 10);
        let is_overdue =
            self.next.attempt.as_ref().and_then(|attempt| attempt.deadline).is_some_and(|it| it < self.now);
        self.draft
            .plan
            .wake_at(after(self.now, if is_overdue { PACE_AFTER_FAILURE } else { pause.clamp(PACE.0, PACE.1) }));
    }

    /// Plans a write, which is made only by a decision that leaves the record as it is.
    ///
    /// # Errors
    /// A sentence about the refusal, if the server has refused the same write lately.
    pub(super) fn change(&mut self, change: Change, news: Option<String>) -> Result<(), String> {
        if let Some(refused) = self.draft.facts.memory.refused_changes.delaying(&change.id(), self.now) {
            self.draft.plan.wake_at(refused.until);
            return Err(format!("Konfidence may not {}: {}", change.id(), refused.message));
        }
        // A second write of one object would conflict with the first. It follows in the next decision.
        if self.changed.insert(change.object.clone()) {
            let event = news.map(|note| self.event(Severity::Normal, DeployerEvent::WorkloadStopped, note));
            self.changes.push(steps::change(self.draft.facts.key, &self.view.place, change).with_events(event));
        }
        Ok(())
    }

    /// Plans a write that improves on what Flux would do, and waits for it. If the server refuses it, the release goes on without it.
    pub(super) fn try_change(&mut self, change: Change) -> Awaiting {
        let awaited = format!("the next step is to {}", change.id());
        self.change(change, None).map_or(Ok(()), |()| Err(awaited))
    }
}
