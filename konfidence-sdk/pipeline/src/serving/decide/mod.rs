//! From a snapshot to a plan. The rules of a Serving apply in this order:
//!
//! | file | rules |
//! |---|---|
//! | `deploy` | the finalizer, and the Applications of a Serving that is gone |
//! | this one | the health of what runs, and its deployment records |
//! | `queue` | the candidate, its gates, and the steps of its promotion |
//! | `deploy` | the Applications of the deployed entry |
//! | `report` | the conditions and counts that describe what runs |
//!
//! One plan writes either the Serving or its Applications, because the two need different live reads.

mod deploy;
mod queue;
mod report;
mod votes;

use jiff::Timestamp;
use konfidence_sdk_core::condition::Moves;
use konfidence_sdk_core::kernel::{Decision, Facts, LiveChecks, NoteStyle, Notes, Plan, Step, Write};
use konfidence_sdk_core::store::Key;
use konfidence_types::pipeline::{
    FINALIZER, HistoryEntry, Mode, Order, PipelineEvent, Serving, ServingStatus, annotation,
};
use kube::core::ResourceExt;

use super::load::{Check, Objects, Scope, ServingCheck};
use super::requests::RegistryRequests;
use super::targets::{Target, health};
use super::{ServingAction, ServingUnit, Servings, Transition};
use crate::backend::{self, Barred};
use crate::gates::{Gate, Witness, short};
use crate::history::{self, Change, Moment};
use crate::records;

const STYLE: NoteStyle = NoteStyle::new("Deploy", Moves::OnStatus).one_line(8192);

type Input<'a> = Facts<'a, Servings>;
type Needs = LiveChecks<ServingCheck>;

pub(super) fn decide(facts: &Input<'_>) -> Decision<Servings> {
    let (key, objects) = match facts.key {
        ServingUnit::Serving(key) => (key, &facts.snapshot.objects),
        ServingUnit::Votes(_) => return votes::decide(facts),
    };
    let serving = match &objects.serving {
        _ if objects.is_out_of_scope => return Ok(Plan { gone: true, ..Plan::default() }),
        Some(serving) if serving.metadata.deletion_timestamp.is_none() => &**serving,
        _ => return deploy::finalize(facts, key),
    };
    // The Order's reconciler replaces a Serving that it does not own (K82).
    let Some(order) = objects.order.as_deref() else { return Ok(Plan::default()) };
    let only = |action, write| Ok(Plan { steps: vec![Step::write(action, write)], ..Plan::default() });
    if !serving.finalizers().iter().any(|finalizer| finalizer == FINALIZER) {
        return only(
            ServingAction::SetFinalizer,
            Write::edit(serving, |it| it.finalizers_mut().push(FINALIZER.into())),
        );
    }
    if order.mode() == Mode::Automatic && serving.spec.preparation_name.is_some() {
        need(facts, Scope::Gates)?;
        let clear = |serving: &mut Serving| {
            serving.spec.preparation_name = None;
            serving.metadata.annotations.iter_mut().for_each(|it| _ = it.remove(annotation::PROMOTED_BY));
        };
        return only(ServingAction::ClearRequest, Write::edit(serving, clear));
    }
    Draft::new(facts, key, serving, order).decide()
}

/// Asks for live reads, unless they were the latest ones.
fn need(facts: &Input<'_>, scope: Scope) -> Result<(), Needs> {
    ablate!(PromotesOnCaches => if scope == Scope::Gates { return Ok(()) });
    ablate!(DeploysOnCaches => if scope == Scope::Deployment { return Ok(()) });
    match facts.snapshot.live {
        Some((read, _)) if read == scope || (read, scope) == (Scope::Gates, Scope::Health) => Ok(()),
        _ => Err(LiveChecks(vec![ServingCheck(Check::Live(scope, facts.now))])),
    }
}

/// Returns the time from before the reads that the decision rests on.
fn time(facts: &Input<'_>) -> Timestamp {
    facts.snapshot.live.map_or(facts.now, |(_, before)| before)
}

/// Names a Preparation and its revision, as events do (K95).
fn describe(name: &str, revision: &str) -> String {
    format!("{name} (revision {})", short(revision))
}

fn describe_entry(entry: &HistoryEntry) -> String {
    describe(&entry.preparation_name, &entry.product_revision)
}

/// The status of a Serving while it is being decided.
struct Draft<'a> {
    facts: &'a Input<'a>,
    objects: &'a Objects,
    key: &'a Key<Serving>,
    serving: &'a Serving,
    order: &'a Order,
    now: Timestamp,
    /// Its conditions are in `notes`.
    status: ServingStatus,
    notes: Notes,
    transitions: Vec<Transition>,
    /// Why the first outstanding record is not stored.
    unrecorded: Option<Gate>,
    wake_up: Vec<Timestamp>,
    retry: bool,
}

impl<'a> Draft<'a> {
    fn new(facts: &'a Input<'a>, key: &'a Key<Serving>, serving: &'a Serving, order: &'a Order) -> Self {
        let (status, now) = (serving.status.clone().unwrap_or_default(), time(facts));
        let notes = Notes::of(STYLE, serving, now);
        let (objects, transitions, wake_up) = (&facts.snapshot.objects, Vec::new(), Vec::new());
        Self {
            facts,
            objects,
            key,
            serving,
            order,
            now,
            status,
            notes,
            transitions,
            unrecorded: None,
            wake_up,
            retry: false,
        }
    }

    fn decide(mut self) -> Decision<Servings> {
        let (facts, objects, stored) = (self.facts, self.objects, self.status.clone());
        let requests = RegistryRequests::new(&facts.snapshot.answers, facts.now);
        let has_changed_health = self.observe();
        self.record_deployments(&requests);
        let queue = self.queue(&requests);
        let mut targets = self.targets();
        let writes = self.applications(&mut targets, &requests);
        self.report(&targets, queue);

        let others =
            |digest: &str| records::named(digest, objects.preparations.iter().map(|it| &**it), &stored.history);
        let mut plan = requests.into_plan(facts.key, queue == queue::Outcome::Settled, others)?;
        self.wake_up.iter().for_each(|at| plan.wake_at(*at));
        plan.retry |= self.retry;
        let is_step = stored.promotion != self.status.promotion
            || stored.target_preparation_name != self.status.target_preparation_name;
        if is_step || has_changed_health {
            need(facts, if is_step { Scope::Gates } else { Scope::Health })?;
        } else if !writes.is_empty() {
            need(facts, Scope::Deployment)?;
            plan.steps.extend(writes);
            return Ok(plan);
        }
        if self.status == stored {
            plan.steps.extend(self.keep_records());
        } else {
            let write = Write::edit_status(self.serving, |serving| serving.status = Some(self.status));
            let step = Step::write(ServingAction::Report(self.transitions), write);
            plan.push(step.with_events(self.notes.events));
        }
        Ok(plan)
    }

    fn targets(&self) -> Vec<Target> {
        self.objects.site.targets(self.key, self.status.deployed(), &self.facts.snapshot.settings.argocd_namespace)
    }

    /// Checks K108.
    fn backend(&self) -> Result<(), Barred> {
        let Objects { site, project, .. } = self.objects;
        let environment = site.environment.as_ref();
        let environment =
            environment.ok_or_else(|| Barred::without_environment(&self.order.spec.environment_ref.name))?;
        backend::admits(environment, &site.clusters, project, &self.facts.snapshot.settings)
    }

    /// Records the health of the stage in its history, and returns whether that changed.
    fn observe(&mut self) -> bool {
        let (targets, moment) = (self.targets(), Moment { before: self.now, latest: self.facts.now });
        let Some(change) = history::observe(&mut self.status.history, &health(&targets), moment) else { return false };
        let [entry, earlier @ ..] = &self.status.history[..] else { return true };
        let name = describe_entry(entry);
        match change {
            Change::Healthy => {
                let is_first = earlier.iter().all(|it| it.sequence < entry.sequence);
                let preparation =
                    self.objects.preparations.iter().find(|it| is_first && it.name_any() == entry.preparation_name);
                let since_rendering =
                    preparation.and_then(|it| it.creation_timestamp()).map(|it| self.now.duration_since(it.0));
                self.transitions.push(Transition::Healthy { since_rendering });
                self.notes.normal(PipelineEvent::DeploymentHealthy, format!("{name} is healthy"));
            }
            Change::Recovered => {
                self.notes.normal(PipelineEvent::DeploymentRecovered, format!("{name} is healthy again"));
            }
            Change::Degraded => {
                self.transitions.push(Transition::Degraded);
                self.notes.warn(
                    PipelineEvent::DeploymentDegraded,
                    format!("{name} is degraded{}", report::troubles(&targets)),
                );
            }
            Change::Paused | Change::Resumed => {}
        }
        true
    }

    /// Stores the deployment records that the stored history lacks, and enters those that are stored (K77).
    fn record_deployments(&mut self, requests: &RegistryRequests<'_>) {
        for entry in &mut self.status.history {
            let Some(request) = records::deployment(&self.key.to_string(), entry) else { continue };
            // A record must not be signed for a `healthyTime` that may never be written.
            let is_stored =
                |it: &HistoryEntry| records::deployment(&self.key.to_string(), it).as_ref() == Some(&request);
            let answer = if self.serving.history().iter().any(is_stored) {
                requests.ask(&request)
            } else {
                Err(Gate::unknown("", "is being stored"))
            };
            match answer {
                Ok(found) => (entry.deployment_record, entry.healthy_clusters) = (found.digest(), Vec::new()),
                Err(gate) => {
                    self.unrecorded
                        .get_or_insert(gate.about(format!("the deployment record of {}", entry.preparation_name)));
                }
            }
        }
    }

    /// Copies the record of a promotion to its Preparation, so that a rollback outlasts the history (K40).
    fn keep_records(&self) -> Vec<Step<Servings>> {
        let lacking = self.objects.preparations.iter();
        let lacking = lacking.filter(|it| it.status.as_ref().is_some_and(|status| status.promotion_record.is_none()));
        let steps = lacking.filter_map(|preparation| {
            let (name, digest) = (preparation.name_any(), &preparation.spec.artifact.digest);
            let entry = self.status.history.iter().rfind(|it| it.preparation_name == name && it.digest == *digest)?;
            let record = Some(entry.promotion_record.clone()?);
            let write =
                Write::edit_status(&**preparation, |it| it.status.get_or_insert_default().promotion_record = record);
            Some(Step::write(ServingAction::KeepRecord, write))
        });
        steps.collect()
    }
}
