//! The checks of pipelines: a second domain of the kernel, which writes their result into the newest entry of a Serving's
//! history (G49). The pipeline acts on that.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::pipeline::{EndReason, Environment, HistoryEntry, Order, Serving};
use konfidence_types::policy::{GateRecord, Job, Outcome, Verification, VerificationState};
use kube::ResourceExt;

use super::checks::{Evidence, Run, timeout};
use super::records::Records;
use super::steps::STYLE;
use super::{Action, Checks, Memory, Probe};
use crate::clock::after;
use crate::event::Severity;
use crate::indexes::RECORDS_BY_STAGE;
use crate::kernel::ApiVerb::{Create, Get};
use crate::kernel::{
    Background, CheckResult, Decision, Domain, Facts, Failure, KindUse, KindVisitor, NoCheck, Plan, Reader, Step,
    Write, controller_reference, domain_store, keys,
};
use crate::store::{Key, ObjectRef, Query, StoreError};

domain_store! {
    /// The kinds that [`Verifications`] reads and writes.
    pub trait VerificationStore: Serving, Order, Environment, GateRecord, Job, ConfigMap
}

/// The domain that runs the checks of Environments.
#[derive(Clone, Debug, Default)]
pub struct Verifications {
    checks: Checks,
    background: Background<Key<Serving>>,
}

impl Verifications {
    /// Returns the domain, which runs them with `checks`.
    pub fn new(checks: Checks) -> Self {
        Self { checks, background: Background::default() }
    }
}

/// A Serving whose newest deployment awaits its checks.
#[derive(Debug)]
pub struct VerificationSnapshot {
    serving: Arc<Serving>,
    entry: HistoryEntry,
    /// `None`: the Environment no longer has any.
    wanted: Option<Verification>,
    pub(super) run: Run,
    pub(super) records: Records,
    evidence: Evidence,
}

/// Returns what `spec.stage` of a record has for an Order.
pub(super) fn stage_of(order: &str) -> String {
    format!("Order/{order}")
}

pub(super) async fn load(
    read: &Reader<'_, dyn VerificationStore>,
    key: &Key<Serving>,
) -> Result<Option<VerificationSnapshot>, StoreError> {
    let (read, namespace) = (read.optional(), key.namespace());
    let Some(serving) = read.get(key).await?.present().cloned() else { return Ok(None) };
    let Some(entry) = serving.history().first().filter(|it| it.outcome() == Outcome::Inconclusive).cloned() else {
        return Ok(None);
    };
    let Some(order) = read.get(&Key::<Order>::new(namespace, key.name())).await?.found().cloned() else {
        return Ok(None);
    };
    // Live: an old Environment could lack the checks that the pipeline has seen.
    let environment = read.live().get(&Key::<Environment>::new(namespace, &order.spec.environment_ref.name)).await?;
    let Some(wanted) = environment.found().map(|it| it.spec.verification.clone()) else { return Ok(None) };
    let Verification { checks, duration, timeout: limit, .. } = wanted.clone().unwrap_or_default();
    let run = Run {
        attempt: format!(
            "{}/{}/{}",
            serving.uid().unwrap_or_default(),
            entry.sequence,
            entry.started_time.0.as_second()
        ),
        since: entry.healthy_time.as_ref().unwrap_or(&entry.started_time).0,
        duration: duration.unwrap_or_default().as_signed_duration(),
        timeout: timeout(limit, false, &checks).as_signed_duration(),
        checks,
        vector: entry.preparation_name.clone(),
        id: entry.preparation_name.clone(),
        stage: key.name().into(),
        namespace: entry.target_namespace.clone(),
        services: None,
        own_services: BTreeMap::new(),
        previous: Vec::new(),
        preview: None,
        host: None,
        destinations: Vec::new(),
        owner: (namespace.into(), controller_reference(&*serving)),
        release: None,
        slows_down: false,
    };
    let records = Records::load(&read, namespace, stage_of(key.name())).await?;
    Ok(Some(VerificationSnapshot { serving, entry, wanted, run, records, evidence: Evidence::default() }))
}

/// Returns the outcome of the checks and its cause.
fn judge(
    facts: &Facts<'_, Verifications>,
    snapshot: &VerificationSnapshot,
    plan: &mut Plan<Verifications>,
) -> (Outcome, String) {
    let VerificationSnapshot { entry, run, records, evidence, .. } = snapshot;
    if entry.ended(EndReason::Degraded) {
        return (Outcome::Failed, "it became degraded before its checks had passed".into());
    }
    let deadline = after(run.end(), run.timeout);
    [run.end(), deadline].into_iter().filter(|time| facts.now < *time).for_each(|time| plan.wake_at(time));
    let readings = if entry.healthy_time.is_some() { run.evaluate(facts, evidence, records, plan) } else { Vec::new() };
    let open = readings
        .iter()
        .filter(|it| it.outcome != Outcome::Passed)
        .min_by_key(|it| (it.outcome != Outcome::Failed, it.measured.is_none()));
    let cause = match open {
        Some(reading) if reading.outcome == Outcome::Failed || reading.measured.is_none() => {
            return (reading.outcome, reading.to_string());
        }
        Some(reading) => reading.to_string(),
        None if entry.healthy_time.is_none() || entry.paused_since.is_some() => "it is not healthy".into(),
        None if facts.now < run.end() => format!("the checks have to hold until {}", run.end()),
        None => return (Outcome::Passed, String::new()),
    };
    if facts.now < deadline {
        (Outcome::Inconclusive, cause)
    } else {
        (Outcome::Failed, format!("the checks timed out: {cause}"))
    }
}

impl Domain for Verifications {
    const NAME: &'static str = "policy-verification";
    type Store = dyn VerificationStore;
    type Key = Key<Serving>;
    type Snapshot = Option<VerificationSnapshot>;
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
        let Some(snapshot) = load(read, key).await? else { return Ok(None) };
        Ok(Some(VerificationSnapshot {
            evidence: self.checks.evidence(read, &snapshot.run, memory).await?,
            ..snapshot
        }))
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        let Some(snapshot) = facts.snapshot else { return Ok(Plan { gone: true, ..Plan::default() }) };
        let (mut plan, mut state) = (Plan::default(), VerificationState::default());
        (state.outcome, state.message) = match snapshot.wanted {
            Some(_) => judge(facts, snapshot, &mut plan),
            None => (Outcome::Passed, "the Environment no longer has checks".into()),
        };
        state.roll_back = state.outcome == Outcome::Failed && snapshot.wanted.as_ref().is_some_and(|it| it.roll_back);
        if snapshot.entry.verification.as_ref() != Some(&state) {
            let note = format!("{}: {}", snapshot.entry.preparation_name, state.message);
            let warning = STYLE.event(ObjectRef::of(&*snapshot.serving), Severity::Warning, "VerificationFailed", note);
            let write = Write::edit_status(&*snapshot.serving, |serving| {
                serving
                    .status
                    .iter_mut()
                    .filter_map(|it| it.history.first_mut())
                    .for_each(|it| it.verification = Some(state.clone()));
            });
            plan.push(
                Step::write(Action::Verify(state.outcome), write)
                    .with_events((state.outcome == Outcome::Failed).then_some(warning)),
            );
        }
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
        type Row<K> = KindUse<K, Verifications>;
        kinds.kind(
            Row::<Serving>::watched(|_, it| keys([it.key.clone()])).of_any_product().verbs([Get]).writing_status(),
        );
        kinds.kind(Row::<Order>::live().of_any_product());
        let environment = Row::<Environment>::watched(|read, it| {
            Box::pin(async move {
                let servings = read.optional().list(&Query::<Serving>::within(it.key.namespace())).await?;
                Ok(servings.items.iter().map(|serving| Key::of(&**serving)).collect())
            })
        });
        kinds.kind(environment.of_any_product().verbs([Get]));
        let record = Row::<GateRecord>::watched(|_, it| {
            keys(
                it.readable()
                    .and_then(|it| it.spec.stage.strip_prefix(&stage_of("")))
                    .map(|order| Key::new(it.key.namespace(), order)),
            )
        });
        kinds.kind(record.indexed([RECORDS_BY_STAGE]).packed());
        kinds.kind(Row::<Job>::live().optional().verbs([Create]));
        kinds.kind(Row::<ConfigMap>::live().only_in(|domain| &domain.checks.namespace));
    }
}
