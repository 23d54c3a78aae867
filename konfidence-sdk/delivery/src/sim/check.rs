//! The checker of the invariants of delivery. It reads JSON and shares no code with the rules.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::fixture::{items, text};
use konfidence_sdk_core::store::MemoryStore;
use konfidence_sdk_core::store::engine::{ChangeType, Document};
use konfidence_sdk_sim::{Checker, Observed, Pass, Violation, violates};
use konfidence_types::Stage;
use konfidence_types::delivery::{DeploymentTarget, StageVersion, annotation};
use konfidence_types::gateway::HttpRoute;
use serde_json::Value;

use super::{BARE, STAGE};
use crate::vector_id;

/// The states of one object, each with the revision that made it. `None`: it does not exist.
#[derive(Default)]
struct States(Vec<(u64, Option<Arc<Document>>)>);

impl States {
    /// Returns the states that a live read of `pass` can have seen; null for an absent object.
    fn during(&self, pass: &Pass) -> impl Iterator<Item = &Value> {
        self.since(pass.since)
    }

    fn since(&self, since: u64) -> impl Iterator<Item = &Value> {
        let first = self.0.iter().rposition(|(revision, _)| *revision <= since);
        let states =
            self.0[first.unwrap_or(0)..].iter().map(|(_, state)| state.as_deref().map_or(&Value::Null, Document::json));
        first.is_none().then_some(&Value::Null).into_iter().chain(states)
    }
}

#[derive(Default)]
pub(super) struct RoutingChecker {
    stage: States,
    route: States,
    activations: BTreeMap<String, States>,
    /// The ids whose route the Gateway has programmed at some time.
    programmed: BTreeSet<String>,
    /// The ids whose StageVersion a controller has deleted.
    retired: BTreeSet<String>,
}

fn ids(route: &Value) -> BTreeSet<&str> {
    items(&route["spec"]["rules"])
        .map(|rule| text(&rule["filters"][0]["requestHeaderModifier"]["set"][0]["value"]))
        .collect()
}

fn backends(route: &Value, weight: i32) -> impl Iterator<Item = &str> {
    let all = items(&route["spec"]["rules"]).flat_map(|rule| items(&rule["backendRefs"]));
    all.filter(move |backend| backend["weight"] == weight).map(|backend| text(&backend["name"]))
}

fn wanted_id(stage: &Value) -> String {
    vector_id(STAGE, text(&stage["spec"]["vector"]), stage["metadata"]["generation"].as_i64().unwrap_or_default())
}

fn phase(activation: &Value) -> &str {
    items(&activation["status"]["conditions"]).last().map_or("", |it| text(&it["type"]))
}

impl RoutingChecker {
    /// Returns whether `stage` wants `id`, and `pass` can have read an activation of it that has neither ended nor been
    /// refused.
    fn is_candidate(&self, pass: &Pass, stage: &Value, id: &str) -> bool {
        let mut activations = self.activations.get(id).into_iter().flat_map(|states| states.since(pass.cached_since));
        let refused = &stage["status"]["refused"]["activationUid"];
        wanted_id(stage) == id && activations.any(|it| phase(it) == "InProgress" && it["metadata"]["uid"] != *refused)
    }

    /// R21: a route that has a record is attached to the record's Gateway.
    fn parent_written(&self, pass: &Pass, before: &Value, after: &Value) -> Result<(), Violation> {
        let [old, new] = [before, after].map(|route| &route["spec"]["parentRefs"][0]["name"]);
        let mut recorded = self.stage.during(pass).map(|stage| &stage["status"]["active"]["gateway"]["name"]);
        if new.is_null() || old == new || recorded.any(|gateway| gateway.is_null() || gateway == new) {
            return Ok(());
        }
        violates("R21", format!("the route is attached to {new}, which is not the Gateway of the record"))
    }

    fn route_written(&self, pass: &Pass, before: &Value, after: &Value) -> Result<(), Violation> {
        self.parent_written(pass, before, after)?;
        let attaches = !after["spec"]["parentRefs"].is_null() && before["spec"]["parentRefs"].is_null();
        if before["spec"]["rules"] == after["spec"]["rules"] && !attaches {
            return Ok(());
        }
        let (ids, parents) = (ids(after), items(&after["spec"]["parentRefs"]).count());
        let id = text(&after["metadata"]["annotations"][annotation::ACTIVE_DEPLOYMENT]);
        if ids != BTreeSet::from([id]) || parents > usize::from(!before.is_null()) {
            return violates("I1", format!("the route of {id} has the ids {ids:?} and {parents} parents"));
        }
        if !backends(after, 1).eq([id]) {
            return violates("I2", format!("the route of {id} sends requests to the Service of another vector"));
        }
        if parents > 0 && self.retired.contains(id) {
            return violates("I11", format!("the route leads to {id}, which is retired"));
        }
        let added = backends(after, 0).filter(|added| !backends(before, 0).any(|stored| stored == *added));
        for id in added.chain([id]) {
            let is_active = |stage: &Value| stage["status"]["active"]["vectorDeployment"] == id;
            if !self.stage.during(pass).any(|stage| is_active(stage) || self.is_candidate(pass, stage, id)) {
                return violates(
                    "I4",
                    format!("the route is written for {id}, which is neither active nor a candidate"),
                );
            }
        }
        Ok(())
    }

    fn route_deleted(&self, pass: &Pass) -> Result<(), Violation> {
        let is_bare = |vector: &Value| text(vector).starts_with(BARE);
        if self
            .stage
            .during(pass)
            .any(|it| is_bare(&it["spec"]["vector"]) || is_bare(&it["status"]["active"]["vector"]))
        {
            return Ok(());
        }
        violates("I5", "the route is deleted although the vector exposes a result")
    }

    fn version_deleted(&mut self, pass: &Pass, version: &Document) -> Result<(), Violation> {
        let (id, generation) = (version.name(), version.json()["spec"]["stageGeneration"].as_i64());
        self.retired.insert(id.to_owned());
        if self.route.during(pass).all(|route| ids(route).contains(id)) {
            return violates("I3", format!("{id} is retired while the route names it"));
        }
        let is_drained =
            self.stage.during(pass).all(|it| generation < it["status"]["active"]["stageGeneration"].as_i64());
        if is_drained && self.route.during(pass).all(|route| backends(route, 0).any(|backend| backend == id)) {
            return violates("I12", format!("{id} is retired while the route has it as a backend of weight 0"));
        }
        Ok(())
    }

    fn record_written(&self, pass: &Pass, before: &Value, after: &Value) -> Result<(), Violation> {
        let (old, new) = (&before["status"]["active"], &after["status"]["active"]);
        let id = text(&new["vectorDeployment"]);
        if new["stageGeneration"].as_i64() < old["stageGeneration"].as_i64() {
            return violates("I6", format!("the record goes back to {id}"));
        }
        if !old.is_null() && old["deploymentUid"] != new["deploymentUid"] && !self.is_candidate(pass, before, id) {
            return violates("I4", format!("{id} becomes active, but it is no candidate"));
        }
        if old != new && !new["rules"].is_null() && !self.programmed.contains(id) {
            return violates("I6", format!("{id} becomes active, but its route was never programmed"));
        }
        Ok(())
    }
}

impl Checker for RoutingChecker {
    fn changed(&mut self, write: &Observed<'_>) -> Result<(), Violation> {
        let (event, is_deleted) = (write.event, write.event.change == ChangeType::Deleted);
        let (before, after) = (event.previous.as_deref().map_or(&Value::Null, Document::json), event.object.json());
        match (write.pass, write.kind) {
            (Some(_), "HTTPRoute") if after["metadata"]["ownerReferences"].is_null() => {
                return violates("I8", "a route of another owner is written");
            }
            (Some(pass), "HTTPRoute") if is_deleted => self.route_deleted(pass)?,
            (Some(pass), "HTTPRoute") => self.route_written(pass, before, after)?,
            (Some(pass), "StageVersion") if is_deleted => self.version_deleted(pass, &event.object)?,
            (Some(_), "StageVersion") if before.is_null() => _ = self.retired.remove(event.object.name()),
            (Some(pass), "Stage") => self.record_written(pass, before, after)?,
            (Some(_), "VectorActivation") => {
                let plan = &before["status"]["plan"];
                let has_ended = !["", "InProgress"].contains(&phase(before));
                if (!plan.is_null() && *plan != after["status"]["plan"]) || (has_ended && phase(before) != phase(after))
                {
                    return violates("I7", format!("the plan or the end of {} changes", event.object.name()));
                }
            }
            (None, "HTTPRoute") => {
                let resolved = &after["status"]["parents"][0]["conditions"][1];
                if resolved["status"] == "True" && resolved["observedGeneration"] == after["metadata"]["generation"] {
                    self.programmed.extend(ids(after).into_iter().map(str::to_owned));
                }
            }
            _ => {}
        }
        let state = (event.revision, (!is_deleted).then(|| event.object.clone()));
        match write.kind {
            "Stage" => self.stage.0.push(state),
            "HTTPRoute" => self.route.0.push(state),
            "VectorActivation" => self.activations.entry(event.object.name().into()).or_default().0.push(state),
            _ => {}
        }
        Ok(())
    }

    fn at_rest(&mut self, store: &MemoryStore, _: Timestamp) -> Result<(), Violation> {
        let (stage, route) =
            (store.collection::<Stage>().list(None).items, store.collection::<HttpRoute>().list(None).items);
        let (stage, route) = (stage[0].json(), route.first().map_or(&Value::Null, |route| route.json()));
        let (id, versions) = (wanted_id(stage), store.collection::<StageVersion>().list(None).items.len());
        let (parent, targets) =
            (&route["spec"]["parentRefs"][0], store.collection::<DeploymentTarget>().list(None).items);
        let is_referred = targets.iter().all(|it| it.json()["spec"]["ingress"]["gatewayRef"]["name"] == parent["name"]);
        let is_served = backends(route, 1).eq([&*id]) && !parent.is_null() && is_referred;
        if stage["status"]["active"]["vectorDeployment"] == id && is_served && versions == 1 {
            return Ok(());
        }
        violates(
            "I10",
            format!("{id} is wanted, {versions} StageVersions are left, and the status is {}", stage["status"]),
        )
    }
}
