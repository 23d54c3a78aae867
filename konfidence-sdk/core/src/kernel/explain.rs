//! Explanations: the state of a key and what it waits for, as a tree of facts derived from the decision itself.

use std::collections::BTreeMap;
use std::fmt;

use jiff::Timestamp;
use serde::Serialize;
use serde_json::Value;

use super::apply::Ports;
use super::domain::{Domain, Facts, Plan};
use super::read::Reader;
use super::reconcile::{Decided, decide};
use super::remedy::Remedy;
use crate::clock::Clock;
use crate::event::NoEvents;
use crate::store::{ObjectRef, StoreError};
use crate::text::OneLine;

/// One statement of an explanation, with the statements that elaborate on it.
///
/// [`Display`](fmt::Display) prints one line per fact, indented by depth and escaped for terminals.
///
/// ```
/// use konfidence_sdk::kernel::{Fact, FactState};
///
/// let wait = Fact::new("wait", FactState::Waiting, "preheats\nslowly").reason("Cold").detail("degrees", 90);
/// let oven = Fact::new("oven", FactState::Waiting, "oven 1").with([wait]);
/// assert_eq!(oven.to_string(), "oven 1\n  preheats\\nslowly");
/// assert_eq!(oven.about("wait").next().unwrap().details["degrees"], 90);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Fact {
    /// The aspect that the fact describes, in lower case: `wait`, `next`.
    pub topic: &'static str,
    /// Whether that aspect is complete, in progress or held up.
    pub state: FactState,
    /// Machine-readable cause in `CamelCase`; empty if the topic has only one.
    #[serde(skip_serializing_if = "str::is_empty")]
    pub reason: &'static str,
    /// The statement for users, with the remedy if they have to act. Not escaped.
    pub text: String,
    /// The object that the fact describes or waits for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object: Option<ObjectRef>,
    /// The time at which the fact changes even if no object does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Timestamp>,
    /// The values behind the text, for programs. Lists are complete here even if the text abbreviates them.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub details: BTreeMap<&'static str, Value>,
    /// The subordinate facts, in reading order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub facts: Vec<Fact>,
    /// The operations of which a user can choose one. Their commands are printed after the text.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub remedies: Vec<Remedy>,
}

/// Classification of a [`Fact`], the same for all domains.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub enum FactState {
    /// Nothing is left to do.
    Done,
    /// The controller is working on it.
    Active,
    /// It continues after a time, or when another object changes.
    Waiting,
    /// It continues only after a user has acted.
    Blocked,
    /// It has ended without success.
    Failed,
    /// Background information that holds nothing up.
    Note,
}

impl Fact {
    /// Creates a fact without subordinate facts.
    pub fn new(topic: &'static str, state: FactState, text: impl Into<String>) -> Self {
        let (details, facts, remedies) = Default::default();
        Self { topic, state, reason: "", text: text.into(), object: None, until: None, details, facts, remedies }
    }

    #[must_use]
    pub(crate) fn remedied(self, remedies: impl IntoIterator<Item = Remedy>) -> Self {
        Self { remedies: remedies.into_iter().collect(), ..self }
    }

    /// Returns the text without the topic, with which it may begin for the sake of a terminal.
    pub fn statement(&self) -> &str {
        self.text.strip_prefix(self.topic).and_then(|rest| rest.strip_prefix(": ")).unwrap_or(&self.text)
    }

    /// Sets the machine-readable cause.
    #[must_use]
    pub fn reason(self, reason: &'static str) -> Self {
        Self { reason, ..self }
    }

    /// Sets the object that the fact describes or waits for.
    #[must_use]
    pub fn object(self, object: ObjectRef) -> Self {
        Self { object: Some(object), ..self }
    }

    /// Sets the time at which the fact changes.
    #[must_use]
    pub fn until(self, until: impl Into<Option<Timestamp>>) -> Self {
        Self { until: until.into(), ..self }
    }

    /// Adds a value for programs, unless it is `None`.
    #[must_use]
    pub fn detail(mut self, name: &'static str, value: impl Into<Value>) -> Self {
        let value = value.into();
        if !value.is_null() {
            self.details.insert(name, value);
        }
        self
    }

    /// Appends subordinate facts.
    #[must_use]
    pub fn with(mut self, facts: impl IntoIterator<Item = Self>) -> Self {
        self.facts.extend(facts);
        self
    }

    /// Returns the directly subordinate facts of `topic`.
    pub fn about(&self, topic: &'static str) -> impl Iterator<Item = &Self> {
        self.facts.iter().filter(move |fact| fact.topic == topic)
    }

    fn print(&self, f: &mut fmt::Formatter<'_>, indent: usize) -> fmt::Result {
        write!(f, "{:indent$}{}", "", OneLine(&self.text))?;
        for (number, remedy) in self.remedies.iter().enumerate() {
            write!(f, "{} `{}`", if number == 0 { ":" } else { " or" }, OneLine(remedy.command()))?;
        }
        self.facts.iter().try_for_each(|fact| writeln!(f).and_then(|()| fact.print(f, indent + 2)))
    }
}

impl fmt::Display for Fact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.print(f, 0)
    }
}

/// A domain that can describe its decisions.
pub trait Explain: Domain {
    /// Describes the decision that produced `plan` from `facts`. Pure and total, and without rules of its own.
    fn explain(facts: &Facts<'_, Self>, plan: &Plan<Self>) -> Fact;
}

/// Explains `key`: loads, decides and verifies as a pass does, but writes nothing and emits no event.
///
/// The decision starts from an empty memory, so a controller and a command line give the same explanation.
///
/// # Errors
/// Any error of the store's reads.
pub async fn explain<D: Explain>(
    domain: &D,
    store: &D::Store,
    clock: &dyn Clock,
    key: &D::Key,
) -> Result<Fact, StoreError> {
    dry_run(domain, store, clock, key, D::explain).await
}

/// Decides on `key` and passes the decision to `describe` instead of applying it.
pub async fn dry_run<D: Domain, T>(
    domain: &D,
    store: &D::Store,
    clock: &dyn Clock,
    key: &D::Key,
    describe: impl FnOnce(&Facts<'_, D>, &Plan<D>) -> T,
) -> Result<T, StoreError> {
    let (ports, memory) = (Ports { domain, store, clock, events: &NoEvents }, D::Memory::default());
    let read = Reader::cached(store).for_dry_run();
    let Decided { snapshot, checks, now, plan, .. } = decide(&ports, &read, key, &memory, &[]).await?;
    Ok(describe(&Facts { key, snapshot: &snapshot, memory: &memory, checks: &checks, failures: &[], now }, &plan))
}
