//! What a process remembers of a plan: parsed objects, the age of its reads, and failed writes.
//!
//! Without it a decision reads live and tries every write again, so losing it costs only requests and time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::{GroupStatus, ResourceRef, UpgradeRun, WaitReason};
use kube::core::ObjectMeta;

use super::evaluate::shows_retried_failure;
use super::fleet::{BindingScope, Fleet};
use super::run::{RunExt, Stored};
use super::snapshot::shards::Fetched;
use super::view::Validated;
use super::{UpgradeAction, UpgradeView, Upgrades, after, steps};
use crate::condition::to_the_second;
use crate::event::Event;
use crate::kernel::{Failure, RefusedWrite, RefusedWrites, Report, Task};
use crate::store::{Key, ObjectRef};

/// Minimum time between two live lists that confirm absences in the same scope (U31).
const LIST_INTERVAL: SignedDuration = SignedDuration::from_secs(10);
/// Delay before a refused start is tried again (U101).
const START_DELAY: SignedDuration = SignedDuration::from_mins(5);
/// The least such delay, after failures that may have been a short outage of the server (U101).
const MIN_START_DELAY: SignedDuration = SignedDuration::from_secs(30);
/// Duration from which a start that succeeds counts as slow (U101).
const SLOW_START: Duration = Duration::from_secs(1);
/// Number of conflicts after which a binding is read live (U48).
const CONTENDED: u32 = 2;
/// Number of conflicts that count as a refusal (U48).
pub(super) const MAX_CONFLICTS: u32 = 5;
/// Number of entries with failed starts from which the others of their namespace wait too (U101).
pub(super) const CLOSES_NAMESPACE: usize = 10;

/// The memory of one plan.
#[derive(Debug, Default)]
pub struct UpgradeMemory {
    pub(super) validated: Validated,
    pub(super) snapshots: BTreeMap<String, Arc<Fetched>>,
    pub(super) unreadable: BTreeSet<ObjectRef>,
    /// The resourceVersion that the cache of bindings has to reach to be as new as all earlier reads.
    pub(super) newest_read: u64,
    /// Recent live lists, each with the time from which it may be repeated.
    pub(super) listings: BTreeMap<BindingScope, (Timestamp, Fleet)>,
    runs: BTreeMap<String, RunMemory>,
    refusals: RefusedWrites<Subject, RefusedStep>,
}

#[derive(Debug, Default)]
pub(super) struct RunMemory {
    /// The groups' status that is known to rest on bindings no newer than `newest_read` (U84).
    pub(super) groups: Vec<GroupStatus>,
    /// The messages of the conditions that this process wrote last.
    pub(super) reported: BTreeSet<String>,
    pub(super) entries: BTreeMap<ResourceRef, Attempts>,
    /// The uids of the bindings whose version this process has set (U32).
    moved: BTreeSet<String>,
    /// The namespaces whose starts get no certain answer, and since when. They cost time and slots, and so come last
    /// (U101).
    pub(super) unanswered: BTreeMap<String, Timestamp>,
    /// The namespaces whose last start was slow. Starts are sent one by one, so these come last too (U101).
    pub(super) slow: BTreeSet<String>,
    /// By namespace, since a webhook that hangs for one binding hangs for its neighbours too.
    pub(super) failed_fences: BTreeMap<String, FailedFence>,
    /// Since when each retried binding has been seen without the label of the retry, but with its old failure (E8a).
    pub(super) unlabelled_since: BTreeMap<ResourceRef, Timestamp>,
}

/// The failed patches of one entry (U48, U101).
#[derive(Debug, Default)]
pub(super) struct Attempts {
    binding: String,
    pub(super) conflicts: u32,
    /// The last start that failed for this binding.
    pub(super) failed: Option<FailedStart>,
    /// Whether the entry waits for its retry.
    pub(super) is_refused: bool,
}

#[derive(Debug)]
pub(super) struct FailedStart {
    pub(super) at: Timestamp,
    pub(super) message: String,
    /// Time until the start may be repeated.
    pub(super) delay: SignedDuration,
}

#[derive(Debug)]
pub(super) struct FailedFence {
    pub(super) first: Timestamp,
    pub(super) last: Timestamp,
    pub(super) message: String,
}

/// The writes that one refusal stops (U85).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Triggers,
    PlanStatus,
    Run(String),
}

/// A refused write, which is repeated with a growing delay (U85).
pub(super) type Refusal = RefusedWrite<RefusedStep>;

#[derive(Debug)]
pub(super) struct RefusedStep {
    action: UpgradeAction,
    /// Whether the report of the refusal was refused too.
    pub(super) is_unreportable: bool,
    inputs: [Option<ObjectMeta>; 2],
}

impl UpgradeMemory {
    pub(super) fn run(&self, run: &UpgradeRun) -> &RunMemory {
        static EMPTY: LazyLock<RunMemory> = LazyLock::new(RunMemory::default);
        self.runs.get(run.id()).unwrap_or(&EMPTY)
    }

    /// Returns the refusal that stops `subject` at `now`. A change of the plan or the run lifts it.
    pub(super) fn refusal(&self, subject: &Subject, view: &UpgradeView, now: Timestamp) -> Option<&Refusal> {
        self.refusals.delaying(subject, now).filter(|refusal| refusal.detail.inputs == inputs(subject, view))
    }

    pub(super) fn keep(&mut self, view: &UpgradeView, now: Timestamp) {
        self.validated.clone_from(&view.validated);
        self.snapshots.clone_from(&view.snapshots);
        self.unreadable = view.unreadable.iter().map(|unreadable| unreadable.object.clone()).collect();
        self.runs.retain(|uid, _| view.runs.iter().any(|run| run.id() == uid && !run.is_terminal()));
        self.refusals.retain(|subject| !matches!(subject, Subject::Run(name) if view.run(name).is_none()));
        self.listings.retain(|_, (until, _)| now < *until && !view.snapshots.is_empty());
        if view.not_served.is_some() {
            return;
        }
        self.newest_read = self.newest_read.max(view.live_version).max(view.cached_version);
        for scope in &view.listed_live {
            self.listings.insert(scope.clone(), (after(to_the_second(now), LIST_INTERVAL), view.fleet.clone()));
        }
        for run in &view.runs {
            let Some(snapshot) = view.snapshot(run) else { continue };
            let promise = &snapshot.plan.promise;
            if !run.is_terminal() {
                self.runs.entry(run.id().into()).or_default().note_unlabelled(&view.fleet, promise, now);
            }
            if view.listed_live.contains(&BindingScope::Promise(promise.clone())) {
                let memory = self.runs.entry(run.id().into()).or_default();
                if memory.groups != run.stored().rollout_groups {
                    // Another controller may have sent starts since those fences failed.
                    memory.failed_fences.clear();
                    memory.groups.clone_from(&run.stored().rollout_groups);
                }
            }
        }
    }

    /// Records the result of a step, and returns the warning about a new refusal.
    pub(super) fn note(&mut self, view: &UpgradeView, report: &Report<Upgrades>) -> Option<Event> {
        use UpgradeAction as Action;
        let subject = match &report.step.action {
            Action::Announce | Action::ConfirmRevision => return None,
            Action::Start(run, resource) | Action::Retry(run, resource) | Action::Fence(run, resource) => {
                let run = view.run(run)?;
                let message = self.runs.entry(run.id().into()).or_default().note(resource, report)?;
                let note = format!("Resource {resource} could not be started: {message}");
                return Some(steps::warning(ObjectRef::of(run), WaitReason::StartRefused.as_str(), note));
            }
            Action::CreateRun(_) => Subject::Triggers,
            Action::RecordPlan => Subject::PlanStatus,
            Action::Record(run) | Action::Report(run) => {
                if let Some(run) = report.result.as_ref().ok().and_then(crate::kernel::Written::object::<UpgradeRun>) {
                    let memory = self.runs.entry(run.id().into()).or_default();
                    memory.reported = run.stored().conditions.iter().map(|it| it.message.clone()).collect();
                    if matches!(report.step.action, Action::Record(_)) {
                        memory.groups.clone_from(&run.stored().rollout_groups);
                    }
                }
                Subject::Run(run.clone())
            }
            Action::Suspend(run)
            | Action::Supersede(run)
            | Action::Adopt(run)
            | Action::Checkpoint(run)
            | Action::TakeTurn(run)
            | Action::CreateSnapshot(run)
            | Action::DeleteSnapshot(run)
            | Action::DeleteRun(run)
            | Action::Release(run) => Subject::Run(run.clone()),
        };
        self.note_write(subject, view, report)
    }

    fn note_write(&mut self, subject: Subject, view: &UpgradeView, report: &Report<Upgrades>) -> Option<Event> {
        let (action, now) = (&report.step.action, to_the_second(report.at));
        if self.refusal(&subject, view, now).is_some() {
            self.refusals.get_mut(&subject)?.detail.is_unreportable = report.failure().is_some_and(Failure::is_refusal);
            return None;
        }
        let is_repeated = self.refusals.get(&subject).is_some_and(|earlier| earlier.detail.action == *action);
        let message = match report.failure() {
            Some(Failure::Refused { message, .. }) => message,
            None if is_repeated => {
                self.refusals.forget(&subject);
                return None;
            }
            _ => return None,
        };
        if !is_repeated {
            // Another write of the subject starts from the first delay.
            self.refusals.forget(&subject);
        }
        let object = match &subject {
            Subject::Run(name) => view.run(name).map(ObjectRef::of),
            Subject::Triggers | Subject::PlanStatus => view.plan.as_deref().map(ObjectRef::of),
        };
        let step = RefusedStep { action: action.clone(), is_unreportable: false, inputs: inputs(&subject, view) };
        let is_new = self.refusals.refuse(subject, message, now, step);
        Some(steps::warning(object.filter(|_| is_new)?, WaitReason::WriteRefused.as_str(), message))
    }
}

/// Returns the metadata of plan and run, without the fields that a status write changes.
fn inputs(subject: &Subject, view: &UpgradeView) -> [Option<ObjectMeta>; 2] {
    let run = if let Subject::Run(name) = subject { view.run(name) } else { None };
    [view.plan.as_ref().map(|plan| &plan.metadata), run.map(|run| &run.metadata)]
        .map(|metadata| Some(ObjectMeta { resource_version: None, managed_fields: None, ..metadata?.clone() }))
}

impl RunMemory {
    fn note_unlabelled(&mut self, fleet: &Fleet, promise: &str, now: Timestamp) {
        let (earlier, now) = (std::mem::take(&mut self.unlabelled_since), to_the_second(now));
        for binding in fleet.of_promise(promise).filter(|it| it.readable().is_some_and(shows_retried_failure)) {
            let resource = binding.resource();
            let since = earlier.get(&resource).map_or(now, |since| now.min(*since));
            self.unlabelled_since.insert(resource, since);
        }
    }

    /// Returns the listed bindings that change faster than the cache follows (U48).
    pub(super) fn contended(&self, run: &UpgradeRun) -> Vec<Key<ResourceBinding>> {
        let listed = run.stored().rollout_groups.iter().flat_map(|group| &group.starting);
        let contended = listed.filter_map(|resource| {
            let attempts = self.entries.get(resource).filter(|attempts| attempts.conflicts >= CONTENDED)?;
            Some(Key::new(&*resource.namespace, &*attempts.binding))
        });
        contended.collect()
    }

    /// Records the result of a start or a fence, and returns the message if the entry is refused for the first time.
    fn note(&mut self, resource: &ResourceRef, report: &Report<Upgrades>) -> Option<String> {
        let Task::Write(write) = &report.step.task else { return None };
        let (is_fence, now) = (matches!(report.step.action, UpgradeAction::Fence(..)), to_the_second(report.at));
        let earlier = self.failed_fences.remove(&resource.namespace);
        let Some(failure) = report.failure() else {
            if !is_fence {
                self.note_start(resource, report, now);
            }
            return None;
        };
        let attempts = self.entries.entry(resource.clone()).or_default();
        attempts.binding.clone_from(&write.target.name);
        attempts.conflicts += u32::from(matches!(failure, Failure::Conflict(_)));
        let (message, is_final, delay) = match failure {
            Failure::Uncertain { message, .. } if is_fence => {
                let first = earlier.map_or(now, |earlier| earlier.first);
                let failed = FailedFence { first, last: now, message: message.clone() };
                return self.failed_fences.insert(resource.namespace.clone(), failed).and(None);
            }
            _ if is_fence => return None,
            Failure::Refused { server_message, .. } => (&**server_message, true, START_DELAY),
            Failure::Uncertain { message, outage: false, .. } => {
                let since = *self.unanswered.entry(resource.namespace.clone()).or_insert(now);
                (&**message, attempts.failed.is_some(), now.duration_since(since).clamp(MIN_START_DELAY, START_DELAY))
            }
            // Each retry has five attempts again, so that it reaches the live read.
            Failure::Conflict(_) if attempts.conflicts.is_multiple_of(MAX_CONFLICTS) => {
                ("its binding changed during each of five attempts", true, START_DELAY)
            }
            _ => return None,
        };
        let message = steps::one_line(message, steps::MAX_MESSAGE);
        attempts.failed = Some(FailedStart { at: now, message: message.clone(), delay });
        (is_final && !std::mem::replace(&mut attempts.is_refused, true)).then_some(message)
    }

    /// Records a start that succeeded. A second one of the same binding delays the third as a refusal does (U32).
    fn note_start(&mut self, resource: &ResourceRef, report: &Report<Upgrades>, now: Timestamp) {
        self.unanswered.remove(&resource.namespace);
        if report.took >= SLOW_START {
            self.slow.insert(resource.namespace.clone());
        } else {
            self.slow.remove(&resource.namespace);
        }
        let binding = report.result.as_ref().ok().and_then(crate::kernel::Written::object::<ResourceBinding>);
        let moved = binding.filter(|_| matches!(report.step.action, UpgradeAction::Start(..)));
        if moved.is_none_or(|binding| self.moved.insert(binding.id().into())) {
            return self.reopen(resource);
        }
        let message = "its starts are undone together with their annotations; stop that writer, or skip the resource";
        let attempts = self.entries.entry(resource.clone()).or_default();
        attempts.failed = Some(FailedStart { at: now, message: message.into(), delay: START_DELAY });
        attempts.is_refused = true;
    }

    /// Forgets an entry that was started, and all of its namespace if that was closed (U101).
    fn reopen(&mut self, started: &ResourceRef) {
        let first = ResourceRef { namespace: started.namespace.clone(), name: String::new() };
        let neighbours = self.entries.range(first..).take_while(|(other, _)| other.namespace == started.namespace);
        if neighbours.filter(|(_, attempts)| attempts.failed.is_some()).count() >= CLOSES_NAMESPACE {
            self.entries.retain(|other, _| other.namespace != started.namespace);
        }
        self.entries.remove(started);
    }
}
