//! What the release of a vector does to the objects that run (D70). It is a pure function of two sets of objects.
//!
//! The rules are those of `forecast`, for Konfidence as the applier. A finding never has the value of an
//! environment variable, a ConfigMap or a Secret.

use std::collections::BTreeMap;

use konfidence_sdk_impact::appliers::Konfidence;
pub use konfidence_sdk_impact::judge::Direction;
use konfidence_sdk_impact::judge::{Release, compare, describe, table};
pub(crate) use konfidence_sdk_impact::rules;
pub use konfidence_sdk_impact::rules::{Effect, Finding, Rule};
use konfidence_types::delivery::condition_type::CHANGED_BY_HAND;
use konfidence_types::{Stage, condition};
use serde::Serialize;
use serde_json::Value;

use crate::format::{StagePlan, pin_images};
use crate::object::{Object, Plan, Type};
use crate::stage::RenderedStage;

/// What one vector has for a stage.
#[derive(Clone, Debug)]
pub struct StoredStage {
    pub(crate) plan: StagePlan,
    /// With their pinned images.
    pub(crate) objects: Vec<Object>,
}

/// All that a release does, as far as it can be known beforehand.
#[derive(Serialize, Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Impact {
    /// The most serious first, and those that are waived last.
    pub findings: Vec<Finding>,
}

impl StoredStage {
    /// Returns one from the result of [`read_objects`](crate::format::read_objects).
    pub fn new(plan: StagePlan, objects: Vec<Value>) -> Self {
        Self { plan, objects: objects.into_iter().map(|json| Object::new(json, "")).collect() }
    }

    /// Returns what a push of `stage` stores.
    pub fn of(stage: &RenderedStage) -> Self {
        let mut objects: Vec<_> = stage.objects.iter().map(|object| object.json().clone()).collect();
        for object in &mut objects {
            pin_images(object, &stage.plan.images);
        }
        let objects =
            objects.into_iter().zip(&stage.objects).map(|(json, rendered)| Object::new(json, &rendered.origin));
        Self { plan: stage.plan.clone(), objects: objects.collect() }
    }

    /// Returns a line for each of the first `limit` objects that differ from those of `running`, with the images, counts and keys that change.
    pub fn summary(&self, running: &Self, limit: usize) -> Vec<String> {
        let [before, after] = [running, self]
            .map(|stage| stage.objects.iter().map(|object| (object.key(), object)).collect::<BTreeMap<_, _>>());
        let mut rows: Vec<_> = before
            .keys()
            .filter(|key| !after.contains_key(key))
            .map(|key| ('-', key.to_string(), String::new()))
            .collect();
        rows.extend(after.iter().filter_map(|(key, wanted)| {
            match before.get(key) {
                Some(earlier) => (earlier.json() != wanted.json())
                    .then(|| ('~', key.to_string(), describe(earlier, wanted, None).join(", "))),
                None => Some(('+', key.to_string(), String::new())),
            }
        }));
        table(rows.into_iter(), limit)
    }

    pub(crate) fn is_hook(&self, object: &Object) -> bool {
        self.plan.chart.is_some() && object.hook().is_some()
    }

    /// Returns the objects in its namespace that are no hooks.
    pub(crate) fn installed(&self) -> impl Iterator<Item = &Object> {
        let is_here = |object: &Object| object.namespace().is_none_or(|namespace| namespace == self.plan.namespace);
        self.objects.iter().filter(move |object| is_here(object) && !self.is_hook(object))
    }

    pub(crate) fn applier(&self) -> Konfidence {
        Konfidence { is_chart: self.plan.chart.is_some() }
    }
}

impl Impact {
    /// Compares the vector that is `running` in a stage, if one is, with the `wanted` one.
    pub fn between(running: Option<&StoredStage>, wanted: &StoredStage, direction: Direction) -> Self {
        let objects: Vec<_> = running.iter().flat_map(|running| &running.objects).collect();
        Self::of(objects, running.map(|running| &running.plan), wanted, direction)
    }

    /// Compares any `running` objects with a `wanted` vector. If all are live, they need only be workloads, Services and claims.
    pub(crate) fn of<'a>(
        running: impl IntoIterator<Item = &'a Object>,
        earlier_plan: Option<&'a StagePlan>,
        wanted: &'a StoredStage,
        direction: Direction,
    ) -> Self {
        let running: Vec<_> = running.into_iter().collect();
        let is_partial = running.iter().all(|object| object.is_live());
        let release = Release {
            namespace: &wanted.plan.namespace,
            applier: &wanted.applier(),
            earlier_plan: earlier_plan.map(|plan| plan as &dyn Plan),
            plan: &wanted.plan,
            direction,
            is_partial,
        };
        Self { findings: compare(&running, &wanted.objects.iter().collect::<Vec<_>>(), release) }
    }

    pub(crate) fn from_findings(findings: Vec<Finding>) -> Self {
        Self { findings: rules::sorted(findings) }
    }

    /// Adds that the release undoes the changes by hand which `stage` reports (D285).
    #[must_use]
    pub fn with_changes_by_hand(mut self, stage: &Stage) -> Self {
        let changed = stage.status.as_ref().and_then(|status| condition(&status.conditions, CHANGED_BY_HAND));
        let name = stage.metadata.name.as_deref().unwrap_or_default();
        self.findings.extend(changed.map(|changed| undoing(name, &changed.message)));
        Self::from_findings(self.findings)
    }

    /// Returns whether the release is aborted before its first change.
    pub fn stops(&self) -> bool {
        self.findings.iter().any(Finding::stops)
    }

    /// Returns a sentence for each finding.
    pub fn lines(&self) -> Vec<String> {
        self.findings.iter().map(ToString::to_string).collect()
    }

    /// Returns the findings that deserve a line of their own. The others are in the [closing line](Self::closing_line).
    pub fn notable(&self) -> impl Iterator<Item = &Finding> {
        self.findings.iter().filter(|finding| rules::is_notable(finding))
    }

    /// Returns one line for all that is true of nearly every release, such as migrations and restarts (D187).
    pub fn closing_line(&self) -> Option<String> {
        rules::closing_line(&self.findings)
    }

    /// Returns the hash by which an approver accepts exactly the findings that stop `vector` (D73). There is none if nothing
    /// stops it, or if the cluster would refuse it.
    pub fn acceptance_hash(&self, vector: &str) -> Option<String> {
        let worst = self.findings.iter().find(|finding| finding.stops());
        worst.is_some_and(|worst| worst.effect != Effect::Refused).then(|| self.hash_of_stops(vector))
    }

    /// Returns that hash also for a refusal, which can be accepted where the live objects cannot be read.
    pub(crate) fn hash_of_stops(&self, vector: &str) -> String {
        rules::hash_of(vector, self.findings.iter().filter(|finding| finding.stops()))
    }
}

/// Returns the finding that a release undoes these `changes` in `stage`.
pub(crate) fn undoing(stage: &str, changes: &str) -> Finding {
    rules::changed_by_hand(changes).about(Effect::Undoes, Type::STAGE.named(stage), "")
}
