//! The candidate, its gates in their order, and the steps of its promotion (K32, K34, K62).

use jiff::Timestamp;
use konfidence_sdk_core::condition::to_the_second;
use konfidence_sdk_core::store::Key;
use konfidence_types::Time;
use konfidence_types::pipeline::condition_type::{
    APPROVED, CHECKS_PASSED, QUEUED, STARVED, UPSTREAM_DEPLOYED, VERIFIED,
};
use konfidence_types::pipeline::{
    ApprovedReason, ChecksReason, Conditions, EvidenceReason, HistoryEntry, PendingPromotion, PipelineEvent,
    Preparation, QueuedReason, StarvedReason, UpstreamReason,
};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use super::{Draft, describe, describe_entry};
use crate::gates::candidate::{candidate, fallback};
use crate::gates::upstream::{self, Upstream};
use crate::gates::{Case, Gate, State, Witness, approvals, checks, evidence};
use crate::history::{self, Health};
use crate::records::{self, PROMOTION_RECORD, Subject, Work};
use crate::serving::Transition;
use crate::serving::requests::RegistryRequests;
use crate::serving::targets::health;

/// The conditions of the gates in their order, each with the reason of `Queued` while it holds the candidate.
const GATES: [(&str, QueuedReason); 4] = [
    (UPSTREAM_DEPLOYED, QueuedReason::WaitingForUpstream),
    (CHECKS_PASSED, QueuedReason::WaitingForChecks),
    (APPROVED, QueuedReason::WaitingForApprovals),
    (VERIFIED, QueuedReason::WaitingForEvidence),
];

/// What a decision did with the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The status describes the queue.
    Settled,
    /// It also begins a promotion (step 5).
    Begun,
    /// The status is left as it is, because an answer is about to arrive. That saves a write for each gate (K100).
    Deferred,
}

/// The gates up to the first that is not open.
struct Passed<'a> {
    gates: Vec<Gate>,
    upstream: Upstream<'a>,
    checks: Value,
}

impl Passed<'_> {
    fn held(&self) -> Option<(QueuedReason, &Gate)> {
        GATES.iter().zip(&self.gates).find(|(_, gate)| !gate.is_open()).map(|((_, reason), gate)| (*reason, gate))
    }
}

impl Draft<'_> {
    pub(super) fn queue(&mut self, requests: &RegistryRequests<'_>) -> Outcome {
        let (objects, requested) = (self.objects, self.serving.spec.preparation_name.as_deref());
        let preparation = match candidate(self.order, requested, &self.status.history, &objects.preparations) {
            Ok(preparation) => &**preparation,
            Err(queued) => {
                self.withdraw();
                self.rest(&queued);
                return Outcome::Settled;
            }
        };
        let (history, pending) = (self.status.history.clone(), self.status.promotion.clone());
        let pending = pending.filter(|it| it.entry == HistoryEntry::new(preparation, it.entry.started_time.clone()));
        let case = Case {
            order: self.order,
            history: &history,
            preparation,
            product: objects.product.as_deref(),
            environment: objects.site.environment.as_deref(),
            stages: &objects.stages,
            pending: pending.as_ref().map_or("", |pending| &pending.statement),
            now: self.now,
        };
        let before_gates = match self.backend() {
            _ if !preparation.is_ready() => {
                let why = preparation.condition("Ready").map_or("it has no status", |it| &it.message);
                Some((QueuedReason::WaitingForPreparation, format!("it is not Ready yet: {why}")))
            }
            Err(barred) if case.environment.is_none() => Some((QueuedReason::WaitingForBackend, barred.message)),
            _ => None,
        };
        match before_gates {
            Some((reason, message)) => {
                self.wait(&case, None, (reason, &message));
                self.status.promotion = None;
                Outcome::Settled
            }
            None => self.advance(&case, pending.as_ref(), requests),
        }
    }

    /// Takes a Ready candidate as far as its gates let it.
    fn advance(
        &mut self,
        case: &Case<'_>,
        pending: Option<&PendingPromotion>,
        requests: &RegistryRequests<'_>,
    ) -> Outcome {
        let (mut passed, backend) = (self.pass(case, requests), self.backend());
        let calendar = &self.objects.calendar;
        // A freeze never keeps a release that has failed its checks.
        let closed = calendar.obstacle(self.now).filter(|_| !self.goes_back());
        self.wake_up.extend(calendar.next_change(self.now));
        let obstacle = backend.err().map(|barred| (QueuedReason::WaitingForBackend, barred.message));
        let obstacle = obstacle.or(closed.map(|message| (QueuedReason::WaitingForWindow, message)));
        let is_open = |passed: &Passed<'_>| passed.held().is_none() && obstacle.is_none();
        if is_open(&passed) {
            match pending.filter(|it| it.statement == statement(case, &passed, it.entry.started_time.0)) {
                Some(pending) => return self.complete(case, &passed, pending, requests),
                None => requests.insist_on_fresh(),
            }
            passed = self.pass(case, requests);
        }
        if let Some((reason, gate)) = passed.held() {
            if gate.state == State::Pending && self.may_defer(case.preparation) {
                return Outcome::Deferred;
            }
            self.wait(case, Some(&passed), (reason, &gate.message));
            // A registry that does not answer says nothing against the evidence.
            self.status.promotion = pending.filter(|_| gate.state != State::Closed).cloned();
            return Outcome::Settled;
        }
        if let Some((reason, message)) = &obstacle {
            self.wait(case, Some(&passed), (*reason, message));
            self.status.promotion = None;
            return Outcome::Settled;
        }
        let started = to_the_second(self.now);
        let entry = HistoryEntry::new(case.preparation, Time(started));
        self.status.promotion = Some(PendingPromotion::new(entry, statement(case, &passed, started)));
        self.record(case, &passed, Gate::unknown("", "is being stored"));
        Outcome::Begun
    }

    fn goes_back(&self) -> bool {
        fallback(&self.status.history, &self.objects.preparations).is_some()
    }

    /// Evaluates the gates in their order (K32).
    fn pass<'c>(&mut self, case: &Case<'c>, requests: &RegistryRequests<'_>) -> Passed<'c> {
        let mut upstream = upstream::evaluate(case, requests);
        if let Some(name) = self.lagging(&upstream).filter(|_| upstream.gate.is_open()) {
            let message = format!("{name} is not healthy any more, and its Serving has yet to record that");
            upstream.gate = Gate::new(State::Pending, UpstreamReason::Soaking, message);
            self.retry = true;
        }
        self.wake_up.extend(upstream.until());
        let mut passed = Passed { gates: vec![upstream.gate.clone()], upstream, checks: Value::Null };
        // Behind a pending gate the others are evaluated too, so that their requests run side by side.
        let goes_on = |gates: &[Gate]| gates.iter().all(|gate| gate.state >= State::Pending);
        if goes_on(&passed.gates) {
            let checks = checks::evaluate(case, requests);
            self.wake_up.extend(checks.expires);
            passed.checks = checks.evidence;
            passed.gates.extend([checks.gate, approvals::evaluate(case.preparation)]);
        }
        if goes_on(&passed.gates) {
            passed.gates.push(evidence::evaluate(case, requests));
        }
        let open = passed.gates.iter().take_while(|gate| gate.is_open()).count();
        passed.gates.truncate(open + 1);
        passed
    }

    /// Returns an upstream stage whose Applications show a degradation or a pause that its open entry lacks (K119).
    fn lagging(&self, upstream: &Upstream<'_>) -> Option<String> {
        ablate!(TrustsOpenEntry => return None);
        upstream.stages.iter().find_map(|stage| {
            let (name, entry) = (&stage.after.order, stage.evidence.filter(|entry| entry.is_open())?);
            let (key, argocd) =
                (Key::new(self.key.namespace(), &**name), &self.facts.snapshot.settings.argocd_namespace);
            let lags = match health(&self.objects.upstream_sites.get(name)?.targets(&key, Some(entry), argocd)) {
                Health::Healthy(_) => false,
                Health::Degraded => true,
                Health::Neither => entry.paused_since.is_none(),
            };
            lags.then(|| name.clone())
        })
    }

    /// Returns whether the stored status may stay for a moment. A target that is no longer wanted must not be sealed.
    fn may_defer(&self, candidate: &Preparation) -> bool {
        let target = &self.status.target_preparation_name;
        !self.serving.conditions().is_empty()
            && (*target == self.status.deployed_preparation_name || *target == candidate.metadata.name)
    }

    /// Stores the promotion record, and then adds the entry (steps 6 and 7).
    fn complete(
        &mut self,
        case: &Case<'_>,
        passed: &Passed<'_>,
        pending: &PendingPromotion,
        requests: &RegistryRequests<'_>,
    ) -> Outcome {
        let (mut entry, statement) = (pending.entry.clone(), pending.statement.clone());
        let work = Work::Store { statement, created: entry.started_time.0, completes: None };
        match requests.ask(&Subject::from(&entry).request(work)) {
            Err(gate) => self.record(case, passed, gate),
            Ok(found) => {
                entry.promotion_record = found.digest();
                // What it goes back to has passed already. Checking that again could walk back through the whole history.
                if case.environment.is_some_and(|it| it.spec.verification.is_some()) && !self.goes_back() {
                    entry.verification.get_or_insert_default().message =
                        "the checks begin once it is healthy, and need the domain policy".into();
                }
                let since = self.status.waiting_since.as_ref().map_or(self.now, |since| since.0.min(self.now));
                self.transitions
                    .push(Transition::Promoted { mode: self.order.mode(), queued: self.now.duration_since(since) });
                self.notes.normal(PipelineEvent::Promoted, format!("{} is promoted", describe_entry(&entry)));
                history::promote(&mut self.status.history, entry, self.now);
                let requested = self.serving.spec.preparation_name.as_deref();
                if let Err(queued) = candidate(self.order, requested, &self.status.history, &self.objects.preparations)
                {
                    self.rest(&queued);
                }
            }
        }
        Outcome::Settled
    }

    /// Describes a promotion whose record is not stored yet (K63).
    fn record(&mut self, case: &Case<'_>, passed: &Passed<'_>, gate: Gate) {
        let gate = gate.about(format!("the promotion record of {}", case.preparation.name_any()));
        self.wait(case, Some(passed), (QueuedReason::Recording, &gate.message));
        self.unrecorded = Some(gate);
    }

    /// Describes a candidate that is queued for `reason`.
    fn wait(&mut self, case: &Case<'_>, passed: Option<&Passed<'_>>, (reason, message): (QueuedReason, &str)) {
        let (name, gates) = (case.preparation.name_any(), passed.map_or(&[][..], |passed| &passed.gates));
        let described = describe(&name, &case.preparation.spec.product_revision);
        if self.status.queued_preparation_name.as_ref() != Some(&name) {
            self.withdraw();
            (self.status.queued_preparation_name, self.status.waiting_since) =
                (Some(name.clone()), Some(Time(to_the_second(self.now))));
            if reason != QueuedReason::Recording {
                self.notes.normal(PipelineEvent::PromotionQueued, format!("{described} is queued: {message}"));
            }
        }
        let is_target = matches!(gates, [upstream, checks, ..] if upstream.is_open() && checks.is_open());
        let deployed = self.status.deployed().map(|entry| entry.preparation_name.clone());
        self.status.target_preparation_name = if is_target { Some(name) } else { deployed };
        self.status.next_evaluation_time = passed.and_then(|passed| passed.upstream.until()).map(Time);
        self.set_gates(gates);
        self.notes.set(QUEUED, true, reason, message);
        match upstream::starved(case) {
            None => _ = self.notes.set(STARVED, false, StarvedReason::KeepingUp, ""),
            Some(message) => {
                if self.notes.set(STARVED, true, StarvedReason::UpstreamOutpacesSoak, &message) {
                    self.notes.warn(PipelineEvent::UpstreamOutpacesSoak, format!("{described} is starved: {message}"));
                }
            }
        }
    }

    /// Reports that a user has taken back the request for the stored candidate.
    fn withdraw(&mut self) {
        let Some(name) = &self.status.queued_preparation_name else { return };
        let is_manual = self.order.mode() == konfidence_types::pipeline::Mode::Manual;
        if is_manual && self.serving.spec.preparation_name.as_ref() != Some(name) {
            let preparation = self.objects.preparations.iter().find(|it| it.name_any() == *name);
            let described = preparation.map_or_else(|| name.clone(), |it| describe(name, &it.spec.product_revision));
            self.notes.normal(PipelineEvent::PromotionWithdrawn, format!("{described} is no longer queued"));
        }
    }

    /// Describes a stage without a candidate.
    fn rest(&mut self, queued: &Gate) {
        let deployed = self.status.deployed().map(|entry| entry.preparation_name.clone());
        let gates = deployed.as_ref().map(|name| {
            let preparation = self.objects.preparations.iter().find(|it| it.name_any() == *name);
            let was_approved = || self.notes.has_reason(APPROVED, ApprovedReason::Approved);
            let is_approved = preparation.map_or_else(was_approved, |it| it.spec.promotion.approvals.is_some());
            let approved = if is_approved { ApprovedReason::Approved } else { ApprovedReason::ApprovalNotRequired };
            let reasons: [&str; 4] = [
                UpstreamReason::Satisfied.into(),
                ChecksReason::Passed.into(),
                approved.into(),
                EvidenceReason::SignaturesVerified.into(),
            ];
            reasons.map(|reason| Gate::open(reason, format!("{name} passed this gate when it was promoted")))
        });
        self.set_gates(gates.as_ref().map_or(&[], |gates| gates));
        let status = &mut self.status;
        (status.queued_preparation_name, status.waiting_since, status.next_evaluation_time) = (None, None, None);
        (status.target_preparation_name, status.promotion) = (deployed, None);
        self.notes.set(QUEUED, false, queued.reason, &queued.message);
        self.notes.set(STARVED, false, StarvedReason::KeepingUp, "");
    }

    fn set_gates(&mut self, gates: &[Gate]) {
        for (number, (condition, _)) in GATES.into_iter().enumerate() {
            match gates.get(number) {
                Some(gate) => _ = self.notes.set(condition, gate.status(), gate.reason, &gate.message),
                None => self.notes.remove(condition),
            }
        }
    }
}

/// Returns the statement of the promotion record (K67).
fn statement(case: &Case<'_>, passed: &Passed<'_>, time: Timestamp) -> String {
    let spec = &case.preparation.spec;
    let after = upstream::stages_of(case).into_iter().map(|after| {
        let entry = passed.upstream.stages.iter().find(|stage| stage.after == after).and_then(|stage| stage.evidence);
        let deployment = entry.map(|entry| {
            json!({
                "preparation": records::preparation_of(entry),
                "ociRef": entry.oci_ref,
                "healthyTime": entry.healthy_time,
                "record": entry.deployment_record,
            })
        });
        let (order, promotion) = (case.full_name(&after.order), case.promoted_before());
        json!({"order": order, "soakSeconds": after.soak_seconds, "deployment": deployment, "promotion": promotion})
    });
    let after: Vec<_> = after.collect();
    let attestation = case.preparation.approval().and_then(|state| state.attestation.as_ref());
    let predicate = json!({
        "order": case.full_name(&spec.order_name),
        "environment": case.order.spec.environment_ref.name,
        "preparation": {"name": case.preparation.name_any(), "digest": spec.artifact.digest},
        "previous": case.history.iter().find(|entry| entry.promotion_record.is_some()).map(records::preparation_of),
        "productRevision": spec.product_revision,
        "mode": case.order.mode(),
        "time": time,
        "gates": {
            "after": (!after.is_empty()).then_some(after),
            "checks": passed.checks,
            "approvals": attestation.map(|attestation| json!({"attestation": attestation.digest})),
        },
    });
    Subject::from(case.preparation).statement(PROMOTION_RECORD, predicate)
}
