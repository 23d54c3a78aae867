//! The gate between stages: every upstream stage has run the same Product revision healthily for its soak (K40 to K48).

use jiff::Timestamp;
use konfidence_sdk_core::release::source::{Doubt, Source};
use konfidence_types::pipeline::{After, EndReason, EvidenceReason, HistoryEntry, UpstreamReason};
use konfidence_types::policy::Outcome;
use kube::core::ResourceExt;

use super::{Case, Gate, Stage, State, Witness, short};
use crate::history::{healthy_seconds, qualifies, soak_end};
use crate::records::{Claim, Subject, Work};

/// Number of deployments in a row that an upstream stage has to cut short before the next stage is starved (K61).
const OUTPACED: usize = 3;

/// The upstream gate and its parts.
pub(crate) struct Upstream<'a> {
    pub(crate) gate: Gate,
    /// By name. Empty after a rollback.
    pub(crate) stages: Vec<Passage<'a>>,
}

/// How far one upstream stage is with the revision.
pub(crate) struct Passage<'a> {
    pub(crate) after: &'a After,
    pub(crate) gate: Gate,
    /// The end of the running soak that is waited for.
    pub(crate) until: Option<Timestamp>,
    /// The entry whose record verified.
    pub(crate) evidence: Option<&'a HistoryEntry>,
    /// Newest first.
    qualifying: Vec<&'a HistoryEntry>,
}

impl Upstream<'_> {
    /// Returns the earliest end of a running soak that the Preparation waits for.
    pub(crate) fn until(&self) -> Option<Timestamp> {
        self.stages.iter().filter_map(|stage| stage.until).min()
    }
}

/// Returns the Preparation's upstream stages by name (K35).
pub(crate) fn stages_of<'a>(case: &Case<'a>) -> Vec<&'a After> {
    let mut stages: Vec<_> = case.preparation.spec.promotion.after.iter().collect();
    stages.sort_by_key(|after| &after.order);
    stages
}

pub(crate) fn evaluate<'a>(case: &Case<'a>, witness: &dyn Witness) -> Upstream<'a> {
    if case.promoted_before().is_some() {
        return Upstream { gate: Gate::open(UpstreamReason::Satisfied, "promoted before"), stages: Vec::new() };
    }
    let mut stages: Vec<_> = stages_of(case).into_iter().map(|after| passage(case, after)).collect();
    let required = required(case);
    if required.is_empty() && stages.iter().all(|stage| stage.gate.is_open()) {
        for stage in &mut stages {
            verify(case, stage, witness);
        }
    }
    let parts = || required.iter().chain(stages.iter().map(|stage| &stage.gate));
    let gate = match parts().min_by_key(|part| (rank(part), part.state)) {
        Some(first) => Gate { message: parts().map(|it| &*it.message).collect::<Vec<_>>().join("; "), ..first.clone() },
        None => Gate::open(UpstreamReason::Satisfied, "there is no upstream stage"),
    };
    Upstream { gate, stages }
}

/// Returns the row of K41 that a part falls under.
fn rank(part: &Gate) -> usize {
    const ACCESS: &str = "";
    const ROWS: [&str; 9] = [
        UpstreamReason::InvalidPipeline.as_str(),
        UpstreamReason::PipelineRequired.as_str(),
        UpstreamReason::NotDeployedUpstream.as_str(),
        UpstreamReason::Soaking.as_str(),
        EvidenceReason::SigningKeyNotReady.as_str(),
        EvidenceReason::SignatureInvalid.as_str(),
        ACCESS,
        EvidenceReason::SignatureMissing.as_str(),
        UpstreamReason::Satisfied.as_str(),
    ];
    let row = |reason| ROWS.iter().position(|row| *row == reason);
    row(part.reason).or(row(ACCESS)).unwrap_or(0)
}

/// Returns a closed part for each item of the Environment's `requireAfter` that the Preparation does not meet (K43).
fn required(case: &Case<'_>) -> Vec<Gate> {
    let Some(environment) = case.environment else { return Vec::new() };
    let unmet = environment.require_after().iter().filter(|required| {
        !case.preparation.spec.promotion.after.iter().any(|after| {
            let stage = case.stages.get(&after.order);
            after.soak_seconds >= required.min_soak_seconds
                && stage.is_none_or(|stage| stage.order.spec.environment_ref.name == required.environment)
        })
    });
    let describe = |name: &str, soak: i32| {
        let own = environment.name_any();
        format!(
            "Environment {own} requires a stage of Environment {name} first, with a soak of at least {soak}s: name one \
             in the Order's promotion.after"
        )
    };
    unmet
        .map(|it| Gate::closed(UpstreamReason::PipelineRequired, describe(&it.environment, it.min_soak_seconds)))
        .collect()
}

/// Judges one stage by its history alone.
fn passage<'a>(case: &Case<'a>, after: &'a After) -> Passage<'a> {
    let (name, soak, revision) = (&after.order, after.soak_seconds, &case.preparation.spec.product_revision);
    let closed = |reason, text: String| {
        let gate = Gate::closed(reason, format!("{name} {text}"));
        Passage { after, gate, until: None, evidence: None, qualifying: Vec::new() }
    };
    let Some(stage) = case.stages.get(name) else {
        return closed(
            UpstreamReason::NotDeployedUpstream,
            "does not exist: create it, or correct promotion.after".into(),
        );
    };
    if stage.order.spec.product_ref != case.order.spec.product_ref {
        let product = &stage.order.spec.product_ref.name;
        let text = format!("belongs to another Product, {product}: remove it from promotion.after");
        return closed(UpstreamReason::InvalidPipeline, text);
    }
    let mut matching: Vec<&HistoryEntry> = Vec::new();
    for entry in stage.history().iter().filter(|entry| entry.product_revision == *revision) {
        // A later degradation or failed check of the same Preparation overrules an earlier soak (K46, G49).
        let is_bad = |it: &HistoryEntry| it.ended(EndReason::Degraded) || it.outcome() == Outcome::Failed;
        if !matching.iter().any(|it| it.preparation_name == entry.preparation_name && is_bad(it)) {
            matching.push(entry);
        }
    }
    let qualifying: Vec<_> = matching.iter().copied().filter(|entry| qualifies(entry, soak, case.now)).collect();
    let soaking =
        matching.iter().find(|it| it.is_open() && it.healthy_time.is_some() && !qualifies(it, soak, case.now));
    // An entry that has ended can still lie ahead, if the clock of another controller does.
    let ahead = matching.iter().filter(|entry| !qualifies(entry, soak, case.now));
    let until = ahead.filter_map(|entry| soak_end(entry, soak)).min();
    let doubt = doubt(stage.history(), revision).filter(|_| !qualifying.is_empty());
    let revision = short(revision);
    if let Some(doubt) = doubt {
        return closed(UpstreamReason::NotDeployedUpstream, format!("has run revision {revision}, but {doubt}"));
    }
    if !qualifying.is_empty() {
        let soaked = if soak > 0 { format!(" for {soak}s") } else { String::new() };
        let gate =
            Gate::open(UpstreamReason::Satisfied, format!("{name} has run revision {revision} healthily{soaked}"));
        return Passage { after, gate, until, evidence: None, qualifying };
    }
    if let Some(entry) = matching.first().filter(|it| it.healthy_time.is_some() && it.outcome() != Outcome::Passed) {
        let is_running = entry.is_open() && entry.outcome() == Outcome::Inconclusive;
        let reason = if is_running { UpstreamReason::Soaking } else { UpstreamReason::NotDeployedUpstream };
        let why = entry.verification.as_ref().map_or("", |it| &it.message);
        return closed(reason, format!("has not passed its checks with revision {revision}: {why}"));
    }
    if let Some(entry) = soaking {
        let progress = match (until, &entry.paused_since) {
            (Some(until), _) => format!("soak ends {until}"),
            (None, paused) => format!("soak paused since {}", paused.as_ref().unwrap_or(&entry.started_time).0),
        };
        return Passage { until, ..closed(UpstreamReason::Soaking, format!("runs revision {revision}, {progress}")) };
    }
    let text = match matching.first() {
        None => format!("has not deployed revision {revision}"),
        Some(entry) if entry.is_open() => format!("has deployed revision {revision}, and is not healthy yet"),
        Some(entry) if entry.ended(EndReason::Degraded) => format!("was degraded with revision {revision}"),
        Some(entry) if entry.healthy_time.is_none() => format!("moved on before revision {revision} was healthy"),
        Some(entry) => {
            format!(
                "moved on from revision {revision} after {}s of a soak of {soak}s",
                healthy_seconds(entry, case.now)
            )
        }
    };
    closed(UpstreamReason::NotDeployedUpstream, text)
}

/// Returns why an earlier soak of `revision` does not count now in a stage with this `history` (K46).
fn doubt(history: &[HistoryEntry], revision: &str) -> Option<&'static str> {
    ablate!(DegradedQualifies | PausesCount => return None);
    let is_healthy = |it: &HistoryEntry| it.is_open() && it.healthy_time.is_some() && it.paused_since.is_none();
    let failure = history
        .first()
        .filter(|it| !is_healthy(it) && !it.ended(EndReason::Superseded))
        .map(|_| "is not healthy with it now");
    let versions = history.iter().map(|it| &*it.product_revision).collect();
    match (Source { versions, failure }).doubt(revision) {
        Some(Doubt::Fails(text)) => Some(text),
        Some(Doubt::GoneBack) => Some("has gone back from it: promote it there again, or a newer one"),
        // Otherwise the deployment of a fix would release the revision that it repairs.
        None if was_left_unhealthy(history, revision) => {
            Some("was not healthy when it moved on: promote it there again, or a newer one")
        }
        None => None,
    }
}

fn was_left_unhealthy(history: &[HistoryEntry], revision: &str) -> bool {
    ablate!(IgnoresFailedSource => return false);
    let last = history.iter().find(|entry| entry.product_revision == revision);
    last.is_some_and(|entry| !entry.is_open() && (entry.paused_since.is_some() || entry.ended(EndReason::Degraded)))
}

/// Looks for a qualifying entry whose deployment record verifies (K48).
fn verify<'a>(case: &Case<'a>, stage: &mut Passage<'a>, witness: &dyn Witness) {
    let name = &stage.after.order;
    let judge = |entry: &HistoryEntry| {
        ablate!(TrustsRecordDigest => return Ok(()));
        let subject = format!("the deployment record of {} in {name}", entry.preparation_name);
        let Some(record) = &entry.deployment_record else {
            let message = format!("{subject} is not written yet: see the condition Recorded of Serving {name}");
            return Err(Gate::unwritten(message));
        };
        let claim = Claim::deployment(record, &case.full_name(name), entry);
        let remedy = "deploy the revision there again";
        let answer = witness.ask(&Subject::from(entry).request(Work::Verify(claim)));
        answer.map(drop).map_err(|gate| gate.about(subject).remedied(remedy))
    };
    let is_named = |entry: &&HistoryEntry| entry.deployment_record.as_ref().is_some_and(|it| case.pending.contains(it));
    let named = stage.qualifying.iter().copied().find(is_named);
    let mut newest = None;
    for (entry, is_preferred) in
        named.map(|it| (it, true)).into_iter().chain(stage.qualifying.iter().map(|it| (*it, false)))
    {
        match judge(entry) {
            Ok(()) => {
                (stage.evidence, stage.until) = (Some(entry), None);
                return;
            }
            Err(gate) if gate.state == State::Pending => {
                newest = Some(gate);
                break;
            }
            Err(gate) if !is_preferred => _ = newest.get_or_insert(gate),
            Err(_) => {}
        }
    }
    if let Some(gate) = newest {
        stage.gate = gate;
    }
}

/// Returns the message of `Starved` if an upstream stage deploys faster than its soak (K61).
pub(crate) fn starved(case: &Case<'_>) -> Option<String> {
    // A recovery adds an entry with the record of the same promotion.
    let record = case.history.iter().find_map(|entry| entry.promotion_record.as_ref());
    let promoted = case.history.iter().rfind(|entry| record.is_some() && entry.promotion_record.as_ref() == record);
    stages_of(case).into_iter().find_map(|after| {
        let ended = case.stages.get(&after.order).map_or(&[][..], Stage::history).iter().filter(|it| !it.is_open());
        let cut_short = ended.take(OUTPACED).filter(|entry| {
            promoted.is_none_or(|own| entry.started_time.0 > own.started_time.0)
                && entry.ended(EndReason::Superseded)
                && !qualifies(entry, after.soak_seconds, case.now)
        });
        let (name, soak) = (&after.order, after.soak_seconds);
        (cut_short.count() == OUTPACED).then(|| {
            format!(
                "{name} replaced its last {OUTPACED} deployments before their soak of {soak}s was over: shorten the soak, \
                 or set the mode of {name} to Manual"
            )
        })
    })
}
