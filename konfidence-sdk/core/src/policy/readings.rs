//! The checks of rollouts in an agent's cluster: a third domain of the kernel, which takes their readings (L20). The policies on
//! the hub act on them. Only the abort of a step whose check has failed does not wait for the hub (L28).

use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::Stage;
use konfidence_types::delivery::{VectorActivation, VectorActivationStatus};
use konfidence_types::policy::{Job, Outcome};

use super::checks::remote::{REFRESH, Stored};
use super::checks::{Evidence, Run};
use super::records::Records;
use super::snapshot::StageView;
use super::steps::STYLE;
use super::{Action, Checks, Memory, Probe, Reading, StageName};
use crate::clock::after;
use crate::event::Severity;
use crate::kernel::ApiVerb::{Create, Get, Patch};
use crate::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, KindUse, KindVisitor, NoCheck, Plan, Reader, Step,
    Write, controller_reference, domain_store, keys,
};
use crate::marks::{ABORTED, Abort, Marked};
use crate::release::active_checks::ACTIVE_CHECKS;
use crate::store::{Key, ObjectRef, StoreError};

domain_store! {
    /// The kinds that [`Readings`] reads and writes.
    pub trait ReadingStore: Stage, VectorActivation, Job, ConfigMap
}

/// The domain that runs the checks of an agent's Stages.
#[derive(Clone, Debug, Default)]
pub struct Readings {
    checks: Checks,
    background: Background<Key<Stage>>,
}

impl Readings {
    /// Returns the domain, which runs them with `checks`.
    pub fn new(checks: Checks) -> Self {
        Self { checks, background: Background::default() }
    }
}

/// Follows the name of a Stage in the key of its second run, that of the active vector (D95, D98). No name has a slash.
const OF_ACTIVE: &str = "/active";

/// Returns the field in which the readings of the run with this key are stored.
fn field<'a>(key: &Key<Stage>, status: &'a mut VectorActivationStatus) -> &'a mut Option<String> {
    if key.name().ends_with(OF_ACTIVE) { &mut status.readings_as_active } else { &mut status.readings }
}

/// A Stage in a step or in its watch, or one whose active vector is checked.
#[derive(Debug)]
pub struct ReadingSnapshot {
    stage: Arc<Stage>,
    /// The percentage of the traffic, if the run is that of a step.
    traffic: Option<i32>,
    activation: Arc<VectorActivation>,
    run: Run,
    /// By the name of a check, why it cannot run in this cluster.
    mistakes: Vec<(String, String)>,
    evidence: Evidence,
}

fn abort(stage: &Stage, reason: String) -> Step<Readings> {
    let abort = Abort { vector: stage.spec.vector.clone(), reason, by: String::new() };
    let note = format!("{}: {abort}", abort.vector);
    let warning = STYLE.event(ObjectRef::of(stage), Severity::Warning, "RolloutAborted", note);
    Step::write(Action::Abort, Write::edit(stage, |it| it.put(&ABORTED, Some(&abort)))).event(warning)
}

impl Domain for Readings {
    const NAME: &'static str = "agent-checks";
    type Store = dyn ReadingStore;
    type Key = Key<Stage>;
    type Snapshot = Option<ReadingSnapshot>;
    type Action = Action;
    type Check = NoCheck;
    type Effect = Probe<Self::Key>;
    type Memory = Memory;

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        memory: &Memory,
    ) -> Result<Self::Snapshot, StoreError> {
        let is_of_active = key.name().ends_with(OF_ACTIVE);
        let key = Key::<Stage>::new(key.namespace(), key.name().trim_end_matches(OF_ACTIVE));
        let Some(stage) = read.get(&key).await?.present().cloned() else { return Ok(None) };
        // The Stage has a copy of its steps, so the agent needs no policy.
        let mut view = StageView::alone(StageName::new("", "", key.name()), stage);
        let of_active = view.key_of_active_activation().filter(|_| is_of_active);
        let activation = read.get(&of_active.unwrap_or_else(|| Key::new(key.namespace(), view.id()))).await?;
        let Some(activation) = activation.present().cloned() else { return Ok(None) };
        let run = if is_of_active {
            view.set_active_activation(Some(&activation));
            view.active_run_in_agent()
        } else {
            view.set_activation(Some(activation.clone()));
            view.run()
        };
        let Some(mut run) = run else { return Ok(None) };
        run.checks.retain(|check| check.reported.is_none());
        // In this cluster, only the Stage has an anchor that can own a Job.
        run.owner.1 = controller_reference(&*view.stage);
        let mistakes = run.checks.iter().filter_map(|it| Some((it.name.clone(), self.checks.obstacle(it)?))).collect();
        let evidence = self.checks.evidence(read, &run, memory).await?;
        let traffic = view.routed().filter(|_| !is_of_active).map(|routed| routed.traffic);
        let snapshot = ReadingSnapshot { stage: view.stage, traffic, activation, run, mistakes, evidence };
        Ok(Some(snapshot).filter(|it| !it.run.checks.is_empty()))
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let Some(ReadingSnapshot { stage, traffic, activation, run, mistakes, evidence }) = facts.snapshot else {
            return Ok(Plan { gone: true, ..Plan::default() });
        };
        let (mut plan, now) = (Plan::default(), facts.now);
        let mut readings = run.evaluate(facts, evidence, &Records::default(), &mut plan);
        // The hub does not know the servers of this cluster, so it could not keep the vector from its users beforehand.
        for reading in &mut readings {
            if let Some((name, why)) = mistakes.iter().find(|(name, _)| *name == reading.name) {
                let (name, message) = (name.clone(), format!("in the agent's cluster, {why}"));
                *reading =
                    Reading { name, outcome: Outcome::Failed, message, measured: Some(now), ..Reading::default() };
            }
        }
        let failed = readings.iter().find(|reading| reading.outcome == Outcome::Failed);
        let abort = failed.zip(*traffic).map(|(failed, traffic)| abort(stage, failed.as_abort(traffic)));
        let states = |all: &[Reading]| {
            let state = |it: &Reading| (it.outcome, it.measured.is_some(), it.points.is_empty(), it.lacks_evidence);
            all.iter().map(state).collect::<Vec<_>>()
        };
        let mut written = activation.status.clone().unwrap_or_default();
        let field = field(facts.key, &mut written);
        let stored = Stored::of(run, field.as_deref());
        let current = stored.filter(|it| states(&it.readings) == states(&readings));
        if let Some(due) = current.map(|it| after(it.at, REFRESH)).filter(|due| now < *due) {
            plan.wake_at(due);
        } else {
            let stored = Stored { attempt: run.attempt.clone(), since: run.since, at: now, readings };
            *field = serde_json::to_string(&stored).ok();
            let write = Write::edit_status(&**activation, |it| it.status = Some(written));
            plan.push(Step::write(Action::Report, write));
        }
        plan.steps.extend(abort);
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

    async fn perform(&self, probe: &Self::Effect, memory: &mut Memory) -> Result<(), Failure> {
        self.checks.start(&self.background, probe, memory);
        Ok(())
    }

    fn background(&self) -> Option<&Background<Self::Key>> {
        Some(&self.background)
    }

    fn decided(memory: &mut Memory, snapshot: &Self::Snapshot, _: Timestamp) {
        if let Some(snapshot) = snapshot {
            memory.retain(&snapshot.evidence);
        }
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        type Row<K> = KindUse<K, Readings>;
        fn runs(stage: &Key<Stage>, has_both: bool) -> Vec<Key<Stage>> {
            let of_active = has_both.then(|| Key::new(stage.namespace(), format!("{}{OF_ACTIVE}", stage.name())));
            [stage.clone()].into_iter().chain(of_active).collect()
        }
        let stage = Row::<Stage>::watched(|_, changed| {
            keys(runs(&changed.key, changed.readable().is_some_and(|it| it.has(&ACTIVE_CHECKS))))
        });
        kinds.kind(stage.reading(&["/spec/vector"]).verbs([Get, Patch]));
        let activation = Row::<VectorActivation>::watched(|_, changed| {
            let stage = changed.readable().map(|it| Key::new(changed.key.namespace(), &it.spec.stage));
            keys(stage.map(|stage| runs(&stage, true)).unwrap_or_default())
        });
        kinds.kind(activation.verbs([Get]).writing_status());
        kinds.kind(Row::<Job>::live().optional().verbs([Create]));
        kinds.kind(Row::<ConfigMap>::live().only_in(|domain| &domain.checks.namespace));
    }
}
