//! What the observed objects say about a release (V13 to V16).
//!
//! A release runs if every object has fetched its values and is ready, and if each changed version is seen in one of them.

pub(crate) mod argocd;
mod evidence;
mod flux;
pub mod kinds;
mod workloads;

use std::collections::BTreeSet;
use std::fmt;

pub(crate) use evidence::unconfirmed;
use kinds::Body;
use konfidence_sdk_core::condition::foreign;
use konfidence_types::git::GitTarget;
use serde::Deserialize;
use serde_json::Value;

use crate::record::Before;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub(crate) enum Kind {
    Application,
    HelmRelease,
    Kustomization,
    Deployment,
    StatefulSet,
}

#[derive(Clone, Debug)]
pub(crate) struct Name {
    pub(crate) kind: Kind,
    pub(crate) namespace: String,
    pub(crate) object: String,
}

impl Name {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let is_name = |name: &str| {
            name.starts_with(char::is_alphanumeric)
                && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'-'))
        };
        if let [kind, namespace, object] = text.split('/').collect::<Vec<_>>()[..]
            && let Ok(kind) = serde_json::from_value(kind.into())
            && is_name(namespace)
            && is_name(object)
        {
            return Ok(Self { kind, namespace: namespace.into(), object: object.into() });
        }
        Err(format!(
            "{text:?} cannot be observed; write KIND/NAMESPACE/NAME with Application, HelmRelease, Kustomization, Deployment or StatefulSet"
        ))
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} {}/{}", self.kind, self.namespace, self.object)
    }
}

/// The state of an object, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    Ready,
    /// It waits for a person or for its next poll, which does not count against the timeout.
    Waiting,
    Working,
    /// It fails the release if it lasts.
    Degraded,
    Failed,
}

/// A state, and a sentence about it without its subject.
pub(crate) type Report = (State, String);

#[derive(Clone, Debug)]
pub(crate) struct Observed {
    pub(crate) name: Name,
    pub(crate) body: Option<Body>,
    /// The workloads of an Application in this cluster that is degraded.
    pub(crate) workloads: Vec<Body>,
}

impl Observed {
    /// Returns the commit of our branch that the object has fetched, which may be empty. `None`: it does not read that branch.
    pub(crate) fn revision(&self, target: &GitTarget) -> Option<&str> {
        let body = self.body.as_ref()?;
        match self.name.kind {
            // Argo CD reports no commit if it cannot render that, and `report` has the cause.
            Kind::Application if argocd::cannot_compare(body) => None,
            Kind::Application => argocd::revision(body, &body.status["sync"], target),
            Kind::Kustomization => flux::revision(body, target),
            _ => None,
        }
    }

    /// Returns the commit of a sync by Argo CD that runs or has failed.
    pub(crate) fn troubled_revision(&self, target: &GitTarget) -> Option<&str> {
        let body = self.body.as_ref().filter(|body| !["", "Succeeded"].contains(&argocd::phase(body)))?;
        argocd::revision(body, &body.status["operationState"]["syncResult"], target).filter(|commit| !commit.is_empty())
    }

    pub(crate) fn before(&self) -> Before {
        match (&self.body, self.name.kind) {
            (Some(body), Kind::Application) => argocd::before(body),
            (None, _) | (_, Kind::Kustomization) => Before::default(),
            (Some(body), _) => Before {
                attempt: format!("{:?}", body.metadata.generation),
                was_degraded: false,
                drifting: BTreeSet::new(),
            },
        }
    }

    /// Judges the object. Unless `is_our_attempt`, its last attempt was about other values, and its failure does not count.
    pub(crate) fn report(&self, before: &Before, is_our_attempt: bool) -> Report {
        let Some(body) = &self.body else {
            return (State::Degraded, "does not exist; create it, or correct its name".into());
        };
        let (state, text) = match self.name.kind {
            Kind::Application => return argocd::report(body, &self.workloads, before, is_our_attempt),
            Kind::HelmRelease | Kind::Kustomization => flux::report(body),
            Kind::Deployment | Kind::StatefulSet => workloads::report(body),
        };
        (if is_our_attempt { state } else { state.min(State::Waiting) }, text)
    }

    /// Returns the namespace of the pods, if those are in this cluster.
    pub(crate) fn pod_namespace(&self) -> Option<&str> {
        let body = self.body.as_ref()?;
        match self.name.kind {
            Kind::Application => body.spec["destination"]["namespace"].as_str().filter(|_| argocd::is_local(body)),
            _ if !body.spec["kubeConfig"].is_null() => None,
            Kind::Kustomization => body.spec["targetNamespace"].as_str(),
            _ => body.spec["targetNamespace"].as_str().or(Some(&self.name.namespace)),
        }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn condition<'a>(body: &'a Body, type_: &str) -> &'a Value {
    items(&body.status["conditions"]).iter().find(|condition| condition["type"] == type_).unwrap_or(&Value::Null)
}

/// Returns the `message` of another program as one line after a colon, or nothing.
fn cause(holder: &Value) -> String {
    let message = text(&holder["message"]).split_whitespace().collect::<Vec<_>>().join(" ");
    if message.is_empty() { message } else { format!(": {}", foreign(&message)) }
}
