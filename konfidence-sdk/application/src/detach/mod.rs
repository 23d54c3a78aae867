//! The handover of a stage to plain Helm or kubectl (D105, D106).
//!
//! ```text
//!   suspend Flux ─► start pods in place ─► move Services and routes ─► delete the Stage ─► drain, delete the copies
//!                   └────────── only side by side, or with a route ─┘                              │
//!   delete Flux's objects ◄─ give each object to Helm or kubectl ◄─ take our label from selectors ◄┘
//! ```
//!
//! The caller makes the [reads](Installation::reads), performs the first of the [steps](Installation::steps), and reads again.
//! Each step follows from the live objects alone, so any prefix of the writes is a legal state, and a second run finishes it.
//! Flux's object of the application is marked first, which keeps the deployer away, and is deleted last.
//!
//! | file | says |
//! |---|---|
//! | `live` | which objects are read, and what each is to Konfidence |
//! | `notes` | when a stage is refused, and what a user has to know beforehand |
//! | `steps` | the writes in their order |
//! | `restore` | which objects have to exist in place of a copy and of the stage's route |
//! | `ownership` | the labels, annotations and field managers of an object that is handed over |
//! | `release` | the manifest that Helm has stored |

mod live;
mod notes;
mod ownership;
mod release;
mod restore;
mod steps;
#[cfg(test)]
mod tests;

use konfidence_types::Stage;
use kube::core::ApiResource;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::format::StagePlan;
use crate::format::layout::Layout;
use crate::object::Object;

/// The field manager of the writes before an object is handed over.
const MANAGER: &str = "konfidence-detach";
/// The value of the copy's label on pods that run under the application's own names.
const IN_PLACE: &str = "in-place";

/// What runs for one stage, as it was read at one moment.
#[derive(Clone, Debug)]
pub struct Installation {
    /// That of the Stage and of Flux's objects.
    namespace: String,
    name: String,
    stage: Option<Stage>,
    /// Whether it runs in the cluster of an agent.
    is_remote: bool,
    /// The name of its DeploymentTarget.
    target: Option<String>,
    objects: Vec<Object>,
    /// The layout and the objects of its [`Source`].
    layout: Layout,
    stored: Vec<Object>,
}

/// The artifact with the objects that a copy or the stage's route has taken the place of.
#[derive(Serialize, Deserialize, Clone, Debug, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Source {
    /// Its reference.
    pub reference: String,
    /// Whether that names a vector, and not the application in one.
    pub is_vector: bool,
}

/// One read in the cluster in which the stage runs. A kind that is not served has no objects.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Read {
    /// The kind.
    pub resource: ApiResource,
    /// Empty for a kind without a namespace.
    pub namespace: String,
    /// `None`: all objects of the kind.
    pub name: Option<String>,
}

/// Writes that belong together, or a wait.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Step {
    /// What it does, for users.
    pub purpose: String,
    /// In their order. Without any, the step waits for what its purpose names.
    pub writes: Vec<Write>,
    /// Whether it stops pods that had users, so that the [drain period](Installation::drain_period) has to pass first.
    pub follows_drain: bool,
}

/// One request to an API server. After a conflict the caller reads again.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Write {
    /// The kind of its object.
    pub resource: ApiResource,
    /// Empty for a kind without a namespace.
    pub namespace: String,
    /// The name of its object.
    pub name: String,
    /// Whether it goes to the hub, and not to the cluster in which the stage runs.
    pub is_for_hub: bool,
    /// The kind of request.
    pub verb: Verb,
    /// The field manager.
    pub manager: &'static str,
    /// The object, the merge patch, or the `DeleteOptions`.
    pub body: Value,
}

/// The kind of a [`Write`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Verb {
    /// A server-side apply of an object that does not exist.
    Apply,
    /// A JSON merge patch.
    Merge,
    /// A deletion.
    Delete,
}

impl Installation {
    /// Returns the stage `name` in `namespace`, of which nothing is read yet. With `is_remote`, an agent runs it.
    pub fn new(namespace: &str, name: &str, is_remote: bool) -> Self {
        Self {
            namespace: namespace.into(),
            name: name.into(),
            stage: None,
            is_remote,
            target: None,
            objects: Vec::new(),
            layout: Layout::default(),
            stored: Vec::new(),
        }
    }

    /// Names the stage's DeploymentTarget, on which its last vectors are noted.
    #[must_use]
    pub fn with_target(self, name: &str) -> Self {
        Self { target: Some(name.into()), ..self }
    }

    /// Enters the Stage, and the results of the [reads](Self::reads), each with its `apiVersion` and `kind`.
    pub fn observe(&mut self, stage: Option<Stage>, objects: Vec<Value>) {
        self.stage = stage;
        self.objects = objects.into_iter().map(|json| Object::new(json, "")).collect();
    }

    /// Enters what `format::read_objects` has returned for the [source](Self::source).
    pub fn supply(&mut self, plan: StagePlan, objects: Vec<Value>) {
        self.layout = plan.layout;
        self.stored = objects.into_iter().map(|json| Object::new(json, "")).collect();
    }
}

impl Write {
    fn new(object: &Object, verb: Verb, body: Value) -> Self {
        Self {
            resource: object.resource(),
            namespace: object.namespace().unwrap_or_default().into(),
            name: object.name().into(),
            is_for_hub: false,
            verb,
            manager: MANAGER,
            body,
        }
    }

    fn apply(object: &Object) -> Self {
        Self::new(object, Verb::Apply, object.json().clone())
    }

    /// Returns a patch that holds only for the version that was read.
    fn merge(object: &Object, mut patch: Value) -> Self {
        patch["metadata"]["resourceVersion"] = object.json()["metadata"]["resourceVersion"].clone();
        Self::new(object, Verb::Merge, patch)
    }

    /// Returns the deletion of the version that was read. An object with pods stays until those are gone.
    fn delete(object: &Object) -> Self {
        let policy = if object.is_workload() { "Foreground" } else { "Background" };
        let read = json!({"resourceVersion": object.json()["metadata"]["resourceVersion"]});
        Self::new(object, Verb::Delete, json!({"propagationPolicy": policy, "preconditions": read}))
    }

    /// Returns the verbs of RBAC that it needs.
    pub fn rights(&self) -> &'static [&'static str] {
        match self.verb {
            Verb::Apply => &["create", "patch"],
            Verb::Merge => &["patch"],
            Verb::Delete => &["delete"],
        }
    }
}
