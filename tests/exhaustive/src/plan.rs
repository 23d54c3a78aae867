//! Partly executed plans as data, advanced one write at a time by the kernel's `perform_step`.
//!
//! No rule reads the conditions and mirrors of a config's status. Unless a scenario keeps them, a step that writes
//! nothing else is *silent*: it is skipped, whatever version the config has.

use std::sync::Arc;

use futures::FutureExt;
use jiff::Timestamp;
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::store::Version;
use konfidence_sdk_core::kernel::{Op, Plan, Ports, Report, Step, Target, Task, Then, VersionBook, perform_step};
use konfidence_sdk_core::promotion::{Action, Memory, Promotions, Snapshot, StageWriteFailure};
use konfidence_types::annotation;
use kube::core::ResourceExt;

use crate::hash::{Memo, hash_of, mix};
use crate::moment::{Kind, Stored, View};
use crate::normalize::normalize_status;
use crate::server::{Behaviour, Effect, Server};

/// A plan and how far it has been executed.
pub(crate) struct Progress {
    id: u64,
    pub(crate) plan: Arc<Plan<Promotions>>,
    /// The remaining steps, without the silent ones.
    pub(crate) writes: Vec<PendingWrite>,
    book: VersionBook,
}

/// A remaining write of a plan.
pub(crate) struct PendingWrite {
    /// Hash of the change and its precondition.
    pub(crate) id: u64,
    /// Hash of the change alone.
    change: u64,
    /// Index of the step in its plan.
    pub(crate) step: usize,
    pub(crate) action: Action,
    pub(crate) kind: Kind,
    target: Target,
    /// The version that the object must have; `None` for a creation.
    pub(crate) expected: Option<Version>,
    /// For a fence, the version of the promotion that it names.
    fenced: Option<Version>,
}

impl PendingWrite {
    fn new(plan: &Plan<Promotions>, step: usize, change: u64, book: &VersionBook) -> Option<Self> {
        let Step { task: Task::Write(write), action, .. } = &plan.steps[step] else { return None };
        let expected = book.resolve(&write.target, &write.expected).ok()?;
        let fence = match &write.op {
            Op::Patch(merge) => merge["metadata"]["annotations"][annotation::FENCED].as_str(),
            _ => None,
        };
        let fenced = fence.and_then(|fence| fence.split_once('@'));
        Some(Self {
            id: mix(change, hash_of(&expected.as_ref().map(|it| (&it.uid, &it.resource_version)))),
            change,
            step,
            action: action.kind,
            kind: Kind::named(&write.target.kind)?,
            target: write.target.clone(),
            expected,
            fenced: fenced.map(|(uid, version)| Version { uid: uid.to_owned(), resource_version: version.to_owned() }),
        })
    }

    /// Returns the state of the written object in `view`.
    pub(crate) fn object<'a>(&self, view: &'a View) -> Option<&'a Arc<Stored>> {
        view.of(self.kind).get((&self.target.namespace, &self.target.name))
    }

    /// Returns whether this is a fence that no retirement can follow, because its promotion has changed.
    pub(crate) fn is_stale_fence(&self, live: &View) -> bool {
        let promotions = &live.of(Kind::Promotion).objects;
        self.fenced.as_ref().is_some_and(|fenced| promotions.iter().all(|it| it.version != *fenced))
    }
}

/// What a controller does after a write.
#[derive(Clone)]
pub(crate) enum Next {
    /// It continues its plan, if any writes remain.
    Continue(Arc<Progress>),
    /// It decides again, knowing that its write to a Stage was refused.
    Redecide(Arc<Report<Promotions>>),
}

/// Returns a hash of what a decision reads of a failed write.
pub(crate) fn failure_hash(report: &Report<Promotions>) -> u64 {
    hash_of(&format!("{:?}", StageWriteFailure::of(report)))
}

/// Memoized execution of plans.
#[derive(Default)]
pub(crate) struct Plans {
    progress: Memo<Arc<Progress>>,
    writes: Memo<Option<(Option<Effect>, Next)>>,
}

impl Plans {
    /// Returns `plan` before its first write. Equal plans are shared.
    pub(crate) fn start(&self, plan: Plan<Promotions>, snapshot: &Snapshot, keeps_status: bool) -> Arc<Progress> {
        let id = plan.steps.iter().fold(hash_of(&plan.wake_up), |id, step| mix(id, step_hash(step)));
        self.progress.get_or(id, || {
            let book = VersionBook::default();
            let pending = |(at, step)| PendingWrite::new(&plan, at, change_hash(step, snapshot, keeps_status)?, &book);
            let writes = plan.steps.iter().enumerate().filter_map(pending).collect();
            Arc::new(Progress { id, plan: Arc::new(plan), writes, book })
        })
    }

    /// Performs the next write on `live`. Returns `None` if it fails in a way that just ends the plan.
    pub(crate) fn advance(&self, from: &Progress, live: &View, behaviour: Behaviour) -> Option<(Option<Effect>, Next)> {
        let (write, rest) = from.writes.split_first()?;
        let (moment, is_refused) = (live.of(write.kind), behaviour.refuses_stages && write.kind == Kind::Stage);
        let key = [moment.hash, moment.deletions_hash, is_refused.into()].into_iter().fold(from.id, mix);
        self.writes.get_or(key, || {
            let (server, at) = (Server::behaving(live, behaviour), Timestamp::UNIX_EPOCH);
            let ports = Ports { domain: &Promotions::default(), store: &server, clock: &at, events: &NoEvents };
            let (step, mut book) = (&from.plan.steps[write.step], from.book.clone());
            if let Err(failure) = perform_step(&ports, step, &mut book, &mut Memory::default()).now_or_never()? {
                let then = step.on_failure.of(&failure);
                if then != Then::Accept {
                    let report = Report {
                        step: step.clone(),
                        result: Err(failure),
                        then,
                        at,
                        took: std::time::Duration::ZERO,
                        versions: book,
                    };
                    return is_refused.then(|| (None, Next::Redecide(Arc::new(report))));
                }
            }
            let id = mix(from.id, write.object(&server.view()).map_or(1, |written| written.hash));
            let progress = self.progress.get_or(id, || {
                let writes = rest.iter().filter_map(|it| PendingWrite::new(&from.plan, it.step, it.change, &book));
                Arc::new(Progress { id, plan: Arc::clone(&from.plan), writes: writes.collect(), book })
            });
            Some((server.take_effects().pop(), Next::Continue(progress)))
        })
    }
}

fn step_hash(step: &Step<Promotions>) -> u64 {
    let Task::Write(write) = &step.task else { return 0 };
    let body = match &write.op {
        Op::Create(body) | Op::Patch(body) | Op::PatchStatus(body) => Some(body),
        _ => None,
    };
    hash_of(&(step.action.kind, &step.action.subject.uid, &write.target, body, format!("{:?}", write.expected)))
}

/// Returns a hash of what a step changes, without the versions that its own plan moves; `None` if it is silent.
fn change_hash(step: &Step<Promotions>, snapshot: &Snapshot, keeps_status: bool) -> Option<u64> {
    let Task::Write(write) = &step.task else { return None };
    let change = match (Kind::named(&write.target.kind)?, &write.op) {
        (Kind::Config, Op::PatchStatus(merge)) if !keeps_status => hash_of(merge["status"].get("sequence")?),
        (Kind::Promotion, Op::PatchStatus(merge)) => {
            let promotion = snapshot.promotions.iter().find(|it| it.name_any() == write.target.name);
            let is_correction = promotion.is_some_and(|it| it.annotations().contains_key(annotation::CORRECTIONS));
            let mut status = merge["status"].clone();
            normalize_status(&mut status, is_correction);
            hash_of(&status)
        }
        (Kind::Config | Kind::Promotion, Op::Patch(merge) | Op::PatchStatus(merge)) => hash_of(merge),
        _ => step_hash(step),
    };
    Some(hash_of(&(step.action.kind, &write.target, change)))
}
