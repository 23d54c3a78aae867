//! Facts that several domains state alike, and the explanation of an object from its conditions alone.

use std::fmt::Display;

use konfidence_types::condition_type::{READY, RECONCILING, STALLED};
use konfidence_types::{Condition, Conditions};

use super::explain::FactState::{Active, Blocked, Done, Note, Waiting};
use super::explain::{Fact, FactState};
use crate::store::{Object, ObjectRef};

impl Fact {
    /// Quotes a stored condition, where an explanation cannot arrive at the controller's verdict by itself.
    pub fn reported(condition: &Condition) -> Self {
        Self::new("reported", Note, format!("the controller last reported {}", line(condition)))
    }

    /// Notes that the user may not read all that a decision needs.
    pub fn withheld(refusal: impl Display) -> Self {
        Self::new("withheld", Note, format!("a fuller explanation needs more permissions: {refusal}"))
    }

    /// Lists what the controller does next, if there are any `steps`.
    pub fn next_steps(steps: impl IntoIterator<Item = impl Display>) -> Option<Self> {
        let steps: Vec<_> = steps.into_iter().map(|step| step.to_string()).collect();
        let text = format!("next: {}", steps.join(", "));
        (!steps.is_empty()).then(|| Self::new("next", Active, text).detail("steps", steps))
    }

    /// Explains an object by its stored conditions, whose messages have the cause and the remedy. The first line names
    /// the object and continues with `predicate`. `domain` is the one that writes the status.
    ///
    /// ```
    /// use konfidence_sdk::kernel::{Fact, FactState};
    /// use konfidence_sdk::types::pipeline::Cluster;
    ///
    /// let fact = Fact::of_conditions(&Cluster::new("eu", Default::default()), "is this cluster", "pipeline");
    /// assert_eq!((&*fact.text, fact.state), ("Cluster eu is this cluster", FactState::Waiting));
    /// ```
    pub fn of_conditions(object: &(impl Object + Conditions), predicate: impl Display, domain: &str) -> Self {
        let (all, reference, state) = (object.conditions(), ObjectRef::of(object), state_of(object));
        let mut root = Self::new("status", state, format!("{reference} {predicate}")).object(reference);
        // These two only repeat another condition.
        for condition in all.iter().filter(|it| ![STALLED, RECONCILING].contains(&&*it.type_)) {
            let state = if state == Done && condition.status != "True" { Note } else { state };
            let fact = Self::new("condition", state, line(condition)).detail("type", &*condition.type_);
            root.facts.push(fact.detail("status", &*condition.status).detail("reason", &*condition.reason));
        }
        let check = format!("if that lasts, check that the controllers run the domain {domain}");
        if all.is_empty() {
            root.facts.push(Self::new("wait", Waiting, format!("nothing is reported yet; {check}")).reason("Pending"));
        } else if is_outdated(object) {
            root.facts.push(Self::new("generation", Active, format!("the spec has changed since; {check}")));
        }
        root
    }
}

fn line(Condition { type_, status, reason, message, .. }: &Condition) -> String {
    format!("{type_}={status} ({reason}){}{message}", if message.is_empty() { "" } else { ": " })
}

/// Judges an object as Helm and Flux do.
fn state_of(object: &(impl Object + Conditions)) -> FactState {
    let is_unready = object.conditions().is_empty() || object.condition(READY).is_some() && !object.is_ready();
    if is_outdated(object) {
        Active
    } else if object.is(STALLED) {
        Blocked
    } else if is_unready || object.is(RECONCILING) {
        Waiting
    } else {
        Done
    }
}

fn is_outdated(object: &(impl Object + Conditions)) -> bool {
    let seen = object.conditions().iter().filter_map(|condition| condition.observed_generation).max();
    seen.is_some() && seen < object.meta().generation
}
