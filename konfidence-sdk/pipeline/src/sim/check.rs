//! The checker of the invariants of Servings. It reads JSON and shares no code with the rules.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::fixture::{items, text};
use konfidence_sdk_core::store::MemoryStore;
use konfidence_sdk_core::store::engine::{ChangeType, Document};
use konfidence_sdk_sim::{Checker, Observed, Pass, Violation, violates};
use konfidence_types::pipeline::annotation::{ALLOWED_ORDER, DEPLOYMENT};
use serde_json::Value;

use super::{FORGED, SOAK, STAGES, application};

/// A state of an object. `object` is `None` if it does not exist.
struct State {
    revision: u64,
    second: i64,
    object: Option<Arc<Document>>,
}

impl State {
    fn json(&self) -> &Value {
        self.object.as_deref().map_or(&Value::Null, Document::json)
    }
}

#[derive(Default)]
pub(super) struct PipelineChecker {
    /// The greatest error of a controller's clock, in seconds.
    skew: i64,
    /// By kind and name.
    states: BTreeMap<(String, String), Vec<State>>,
    /// The promotion records in the order of their entries.
    promotions: Vec<String>,
    promoted: BTreeSet<String>,
}

fn second(time: &Value) -> Option<i64> {
    Some(text(time).parse::<Timestamp>().ok()?.as_second())
}

fn condition<'a>(object: &'a Value, type_: &str) -> &'a Value {
    items(&object["status"]["conditions"]).find(|it| it["type"] == type_).unwrap_or(&Value::Null)
}

/// Returns whether a write gave the newest entry its `healthyTime`, or added one that has it.
fn became_healthy(before: &Value, after: &Value) -> bool {
    let is_healthy = |entry: &Value| !entry["healthyTime"].is_null() && entry["endedTime"].is_null();
    is_healthy(after) && !is_healthy(before)
}

/// Returns whether Argo CD has finished with this entry and finds it healthy.
fn runs(application: &Value, entry: &Value) -> bool {
    let status = &application["status"];
    application["metadata"]["annotations"][DEPLOYMENT] == entry["promotionRecord"]
        && status["sync"]["status"] == "Synced"
        && status["sync"]["revision"] == entry["digest"]
        && status["health"]["status"] == "Healthy"
        && application["operation"].is_null()
}

fn ensure(holds: bool, statement: &'static str, what: impl FnOnce() -> String) -> Result<(), Violation> {
    if holds { Ok(()) } else { violates(statement, what()) }
}

impl PipelineChecker {
    pub(super) fn new(skew: i64) -> Self {
        Self { skew, ..Self::default() }
    }

    fn states(&self, kind: &str, name: &str) -> &[State] {
        self.states.get(&(kind.to_owned(), name.to_owned())).map_or(&[], Vec::as_slice)
    }

    fn current(&self, kind: &str, name: &str) -> &Value {
        self.states(kind, name).last().map_or(&Value::Null, State::json)
    }

    /// Returns the states that a live read of `pass` can have seen.
    fn during(&self, kind: &str, name: &str, pass: &Pass) -> impl Iterator<Item = &State> + use<'_> {
        let states = self.states(kind, name);
        states[states.iter().rposition(|state| state.revision <= pass.since).unwrap_or(0)..].iter()
    }

    /// Returns the objects of a kind that every live list of `pass` has seen, as they were created.
    fn older(&self, kind: &'static str, pass: &Pass) -> impl Iterator<Item = &Value> + use<'_> {
        let since = pass.since;
        self.states
            .iter()
            .filter(move |(key, states)| key.0 == kind && states[0].revision <= since)
            .map(|it| it.1[0].json())
    }

    /// Returns since when the stage's Application ran `entry` healthily, if a live read of `pass` can have seen that.
    fn ran(&self, order: &str, entry: &Value, pass: &Pass) -> Option<i64> {
        self.during("Application", application(order).name(), pass)
            .find(|it| runs(it.json(), entry))
            .map(|it| it.second)
    }

    fn serving_written(&mut self, pass: &Pass, before: &Value, after: &Value) -> Result<(), Violation> {
        let (order, status) = (text(&after["metadata"]["name"]), &after["status"]);
        let (old, new) = (&before["status"]["history"][0], &status["history"][0]);
        let open = items(&status["history"]).skip(1).filter(|entry| entry["endedTime"].is_null()).count();
        ensure(open == 0 && items(&status["history"]).count() <= 16, "I5", || {
            format!("the history of {order} is malformed")
        })?;
        for field in ["queuedPreparationName", "targetPreparationName", "deployedPreparationName"] {
            let is_own = status[field].as_str().is_none_or(|name| name.starts_with(order));
            ensure(is_own, "I4", || format!("{field} of {order} is {}", status[field]))?;
        }
        if !status["queuedPreparationName"].is_null() {
            let queued = condition(after, "Queued");
            let gate = match text(&queued["reason"]) {
                "WaitingForUpstream" => condition(after, "UpstreamDeployed"),
                "WaitingForApprovals" => condition(after, "Approved"),
                "WaitingForEvidence" => condition(after, "Verified"),
                "WaitingForBackend" => queued,
                _ => condition(after, "Recorded"),
            };
            let is_shown = queued["status"] == "True"
                && !text(&gate["message"]).is_empty()
                && (gate == queued || gate["status"] != "True");
            ensure(is_shown, "I13", || format!("{order} waits with {queued} and {gate}"))?;
        }
        if became_healthy(old, new) {
            ensure(self.ran(order, new, pass).is_some(), "K80", || {
                format!("{order} is healthy, and its Application was not")
            })?;
        }
        if !old["pausedSince"].is_null()
            && old["endedTime"].is_null()
            && new["pausedSince"].is_null()
            && !new["healthyTime"].is_null()
        {
            let counted = (second(&old["pausedSince"]).unwrap() - second(&old["healthySince"]).unwrap()).max(0);
            let resumed = self.ran(order, new, pass).unwrap_or(i64::MAX);
            let is_left_out = second(&new["healthySince"]).unwrap() + counted + self.skew >= resumed;
            ensure(is_left_out, "I6", || format!("the soak of {order} includes a pause: {old} became {new}"))?;
        }
        if old["preparationName"] == new["preparationName"] && old["promotionRecord"] == new["promotionRecord"] {
            return Ok(());
        }
        self.promotion(pass, order, before, new)?;
        self.promotions.push(text(&new["promotionRecord"]).to_owned());
        self.promoted.insert(text(&new["preparationName"]).to_owned());
        Ok(())
    }

    fn promotion(&self, pass: &Pass, order: &str, before: &Value, entry: &Value) -> Result<(), Violation> {
        let name = text(&entry["preparationName"]);
        let preparation = self.current("Preparation", name);
        let was_pending =
            before["status"]["promotion"]["entry"]["preparationName"] == name && !entry["promotionRecord"].is_null();
        let is_approved = preparation["spec"]["promotion"]["approvals"].is_null()
            || !preparation["status"]["approval"]["attestation"].is_null();
        ensure(was_pending && is_approved, "I1", || format!("{name} is deployed without a record or approvals"))?;

        let own = self.older("Preparation", pass).filter(|it| it["spec"]["orderName"] == order);
        let is_newest = own.into_iter().all(|it| it["spec"]["sequence"].as_i64() <= entry["sequence"].as_i64());
        let is_wanted =
            self.during("Order", order, pass).any(|it| match text(&it.json()["spec"]["promotion"]["mode"]) {
                "Automatic" => is_newest,
                _ => before["spec"]["preparationName"] == name,
            });
        ensure(is_wanted, "I2", || format!("{name} is neither the newest nor requested"))?;

        let qualifies = |upstream: &Value| {
            let end = second(&upstream["pausedSince"]).or(second(&upstream["endedTime"]));
            let soaked =
                end.unwrap_or(pass.sent_at.as_second()) - second(&upstream["healthySince"]).unwrap_or(i64::MAX);
            upstream["productRevision"] == entry["productRevision"]
                && upstream["endReason"] != "Degraded"
                && soaked.max(upstream["longestHealthySeconds"].as_i64().unwrap_or(0)) >= SOAK
                && upstream["deploymentRecord"].as_str().is_some_and(|record| record != FORGED)
                && (end.is_some() || self.ran("dev", upstream, pass).is_some())
        };
        let fails = |newest: &Value| {
            newest["productRevision"] == entry["productRevision"]
                && (newest["healthyTime"].is_null()
                    || !newest["pausedSince"].is_null()
                    || !newest["endedTime"].is_null())
        };
        let mut histories = self.during("Serving", "dev", pass).map(|it| &it.json()["status"]["history"]);
        let has_passed = histories.any(|history| items(history).any(qualifies) && !fails(&history[0]));
        ensure(order == "dev" || has_passed || self.promoted.contains(name), "I3", || {
            format!("dev has not qualified {name}")
        })
    }

    fn preparation_written(&self, pass: &Pass, before: &Value, after: &Value) -> Result<(), Violation> {
        let (name, old, new) =
            (&after["metadata"]["name"], &before["status"]["approval"], &after["status"]["approval"]);
        if !old["sealedTime"].is_null() {
            let is_kept = old["sealedTime"] == new["sealedTime"] && old["votes"] == new["votes"];
            return ensure(is_kept, "I7", || format!("the sealed votes of {name} changed"));
        }
        let was_target =
            self.during("Serving", "prod", pass).any(|it| it.json()["status"]["targetPreparationName"] == *name);
        let submitted = self.older("Approval", pass).filter(|it| it["spec"]["preparationRef"]["name"] == *name).count();
        let is_whole = new["submissionCount"].as_u64() >= Some(submitted as u64) && new["rejectedCount"] == 0;
        ensure(new["sealedTime"].is_null() || was_target && is_whole, "I7", || {
            format!("{name} is sealed too early: {new}")
        })
    }

    fn application_written(&self, pass: &Pass, before: &Value, after: &Value) -> Result<(), Violation> {
        let annotation = |application: &Value, key| text(&application["metadata"]["annotations"][key]).to_owned();
        let is_admitted =
            self.during("AppProject", "default", pass).any(|it| it.json()["spec"]["sourceNamespaces"][0] == "*");
        let is_own = before.is_null() || annotation(before, ALLOWED_ORDER).starts_with("bakery/");
        ensure(is_own && (is_admitted || after.is_null()), "I10", || {
            format!("an Application is written: {before} became {after}")
        })?;
        let first = self.promotions.iter().position(|record| *record == annotation(before, DEPLOYMENT));
        let last = self.promotions.iter().rposition(|record| *record == annotation(after, DEPLOYMENT));
        ensure(after.is_null() || last.is_some() && first <= last, "I17", || {
            format!("an Application goes back from {first:?} to {last:?}")
        })
    }
}

impl Checker for PipelineChecker {
    fn changed(&mut self, write: &Observed<'_>) -> Result<(), Violation> {
        let object = (write.event.change != ChangeType::Deleted).then(|| Arc::clone(&write.event.object));
        let state = State { revision: write.event.revision, second: write.now.as_second(), object };
        let before = write.event.previous.as_deref().map_or(&Value::Null, Document::json);
        match (write.pass, write.kind) {
            (Some(pass), "Serving") if state.object.is_some() => self.serving_written(pass, before, state.json())?,
            (Some(pass), "Preparation") => self.preparation_written(pass, before, state.json())?,
            (Some(pass), "Application") => self.application_written(pass, before, state.json())?,
            _ => {}
        }
        self.states.entry((write.kind.to_owned(), write.event.object.name().to_owned())).or_default().push(state);
        Ok(())
    }

    fn at_rest(&mut self, _: &MemoryStore, _: Timestamp) -> Result<(), Violation> {
        let newest = self.states.keys().filter(|(kind, _)| kind == "Preparation").count() / STAGES.len();
        STAGES.into_iter().try_for_each(|order| {
            let serving = self.current("Serving", order);
            let entry = &serving["status"]["history"][0];
            let has_arrived = entry["sequence"] == newest
                && runs(self.current("Application", application(order).name()), entry)
                && ["Ready", "Recorded"].iter().all(|type_| condition(serving, type_)["status"] == "True");
            ensure(has_arrived, "I13", || format!("the last change has not arrived in {order}: {}", serving["status"]))
        })
    }
}
