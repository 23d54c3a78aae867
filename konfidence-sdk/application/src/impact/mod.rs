//! What a release does to the objects that run (D70). All of it is a pure function of two sets of objects.
//!
//! | file | finds |
//! |---|---|
//! | `fixed` | fields that cannot change, and claims that grow |
//! | `stores` | stores that would lose their data, or share it |
//! | `operators` | the same for the databases of operators |
//! | `pods` | restarts, Services without pods, config that no pod reads again, and migrations |
//! | `store` | what is kept of a store, so that its successor is recognized |
//! | `likeness` | whether two values are the same, although a server has filled in defaults |
//!
//! The running objects are those of a stored vector, or live ones. A finding names objects and fields, and never has a value,
//! because any may be secret.

mod fixed;
mod likeness;
mod operators;
mod pods;
mod store;
mod stores;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::fmt;

use serde::Serialize;
use serde_json::Value;

pub(crate) use self::likeness::has_unknown;
pub(crate) use self::operators::lasting_fields;
pub(crate) use self::store::{Store, size_of};
use crate::format::{StagePlan, pin_images};
use crate::object::Object;
use crate::stage::RenderedStage;

/// What one vector has for a stage.
#[derive(Clone, Debug)]
pub struct StoredStage {
    pub(crate) plan: StagePlan,
    /// With their pinned images.
    pub(crate) objects: Vec<Object>,
}

/// Whether a vector is new in a stage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Direction {
    /// It has not run there.
    Forward,
    /// It is the target of a rollback, which keeps claims and databases as they are, and asks for no acceptance.
    Back,
}

/// How serious a finding is, from the most serious on.
#[derive(Serialize, Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub enum Effect {
    /// The cluster would refuse the release, so it is aborted before its first change.
    Refused,
    /// The release is aborted before its first change, until a person accepts this.
    EndangersData,
    /// Neither an abort nor a rollback takes it back.
    CannotBeUndone,
    /// Requests may fail for a while.
    Interrupts,
    /// The release may fail, which only the release itself can show.
    MayFail,
    /// The change reaches no pod until that restarts.
    NoEffectYet,
}

/// One thing that a release does.
#[derive(Serialize, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Finding {
    /// How serious it is.
    pub effect: Effect,
    /// As `KIND NAME`.
    pub object: String,
    /// The path of a field, such as `spec.selector`. Empty if it is about the whole object.
    pub field: String,
    /// The end of a sentence that begins with the object.
    pub text: String,
    /// What a user can do about it.
    pub remedy: String,
}

/// All that a release does, as far as it can be known beforehand.
#[derive(Serialize, Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Impact {
    /// The most serious first.
    pub findings: Vec<Finding>,
}

/// The two sides of a release, and what has been found so far.
struct Comparison<'a> {
    /// By their title.
    running: BTreeMap<String, &'a Object>,
    wanted: BTreeMap<String, &'a Object>,
    /// That of the vector that runs, if there is one.
    earlier_plan: Option<&'a StagePlan>,
    plan: &'a StagePlan,
    direction: Direction,
    findings: Vec<Finding>,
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
        Self::new(stage.plan.clone(), objects)
    }

    pub(crate) fn is_hook(&self, object: &Object) -> bool {
        self.plan.chart.is_some() && object.hook().is_some()
    }

    /// Returns the objects in its namespace that are no hooks.
    pub(crate) fn installed(&self) -> impl Iterator<Item = &Object> {
        let is_here = |object: &Object| object.namespace().is_none_or(|namespace| namespace == self.plan.namespace);
        self.objects.iter().filter(move |object| is_here(object) && !self.is_hook(object))
    }
}

impl Impact {
    /// Compares the vector that is `running` in a stage, if one is, with the `wanted` one.
    pub fn between(running: Option<&StoredStage>, wanted: &StoredStage, direction: Direction) -> Self {
        let objects = running.iter().flat_map(|running| &running.objects);
        Self::of(objects, running.map(|running| &running.plan), wanted, direction)
    }

    /// Compares any `running` objects, which may be live ones, with a `wanted` vector.
    pub(crate) fn of<'a>(
        running: impl IntoIterator<Item = &'a Object>,
        earlier_plan: Option<&'a StagePlan>,
        wanted: &'a StoredStage,
        direction: Direction,
    ) -> Self {
        let mut comparison = Comparison {
            running: running.into_iter().map(|object| (object.title(), object)).collect(),
            wanted: wanted.objects.iter().map(|object| (object.title(), object)).collect(),
            earlier_plan,
            plan: &wanted.plan,
            direction,
            findings: Vec::new(),
        };
        fixed::find(&mut comparison);
        stores::find(&mut comparison);
        operators::find(&mut comparison);
        pods::find(&mut comparison);
        Self::from_findings(comparison.findings)
    }

    pub(crate) fn from_findings(mut findings: Vec<Finding>) -> Self {
        findings.sort();
        findings.dedup();
        Self { findings }
    }

    /// Returns whether the release is aborted before its first change.
    pub fn stops(&self) -> bool {
        self.findings.iter().any(Finding::stops)
    }

    /// Returns a sentence for each finding.
    pub fn lines(&self) -> Vec<String> {
        self.findings.iter().map(ToString::to_string).collect()
    }
}

impl Finding {
    pub(crate) fn new(effect: Effect, object: &str, field: &str, text: &str, remedy: &str) -> Self {
        Self { effect, object: object.into(), field: field.into(), text: text.into(), remedy: remedy.into() }
    }

    /// Returns whether it has the release aborted before its first change.
    pub fn stops(&self) -> bool {
        self.effect <= Effect::EndangersData
    }
}

impl<'a> Comparison<'a> {
    fn add(&mut self, mut effect: Effect, object: &Object, field: &str, text: &str, remedy: &str) {
        let mut remedy = remedy;
        if effect == Effect::EndangersData && self.direction == Direction::Back {
            effect = Effect::Interrupts;
            remedy = "what was written since then stays where it is";
        }
        self.findings.push(Finding::new(effect, &object.title(), field, text, remedy));
    }

    /// Returns each running object with the wanted one of its kind and name.
    fn pairs(&self) -> Vec<(&'a Object, &'a Object)> {
        self.wanted.iter().filter_map(|(title, wanted)| Some((*self.running.get(title)?, *wanted))).collect()
    }

    /// Returns whether the wanted vector starts this Deployment anew, beside the running one.
    fn is_copied(&self, object: &Object) -> bool {
        self.plan.copies(object.kind_name(), object.name())
    }
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Refused => "refused",
            Self::EndangersData => "endangers data",
            Self::CannotBeUndone => "cannot be undone",
            Self::Interrupts => "interrupts",
            Self::MayFail => "may fail",
            Self::NoEffectYet => "has no effect yet",
        })
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { effect, object, field, text, remedy } = self;
        write!(f, "{effect}: {object} {text}")?;
        if !field.is_empty() {
            write!(f, " ({field})")?;
        }
        write!(f, "; {remedy}")
    }
}
