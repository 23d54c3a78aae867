//! The checks of rollouts and of pipelines (G60 to G65). Only positive evidence passes one.
//!
//! Requests run in the background as *probes*, and their results live in the memory of the process. Each probe judges the whole
//! time of its run, or the present, so a restart only repeats it.

mod http;
mod job;
mod lookback;
mod presets;
mod probes;
mod prometheus;
pub(super) mod remote;

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use konfidence_types::GoDuration;
use konfidence_types::policy::{Check, Job, Outcome};
use serde::{Deserialize, Serialize};

pub(super) use self::probes::Evidence;
pub use self::probes::{Memory, Probe};
use super::Action;
use super::records::Records;
use crate::clock::after;
use crate::kernel::{Domain, Facts, Plan};
use crate::outgoing::{Outgoing, Request};
use crate::store::ObjectStore;

/// What checks need from outside.
#[derive(Clone, Debug)]
pub struct Checks {
    outgoing: Arc<dyn Outgoing>,
    pub(super) namespace: String,
}

impl Checks {
    /// Sends requests through `outgoing`, and reads the templates of Jobs from `namespace`.
    pub fn new(outgoing: Arc<dyn Outgoing>, namespace: impl Into<String>) -> Self {
        Self { outgoing, namespace: namespace.into() }
    }

    /// Notes as the mistake of `policy` that it names an unknown server, so that no user meets a vector that nothing can judge.
    pub(super) fn examine(&self, policy: &mut super::snapshot::Policy) {
        let mistake = policy.rollout().into_iter().flat_map(|rollout| &rollout.checks).find_map(|it| self.obstacle(it));
        policy.mistake = policy.mistake.take().or(mistake);
    }

    /// Returns why this process cannot send the requests of `check`.
    pub(super) fn obstacle(&self, check: &Check) -> Option<String> {
        if check.http.as_ref().is_some_and(|http| http.service.is_some()) {
            let remedy = "have the cluster's admin turn on the domain application, or pass --check-services";
            return (!self.outgoing.reaches_services()).then(|| format!("checks may not call Services; {remedy}"));
        }
        let name = check.prometheus.as_ref().map(|it| &it.server).or(check.http.as_ref().map(|it| &it.server))?;
        let remedy = "correct the name, or have the cluster's admin add it to --check-servers";
        (!self.outgoing.has_server(name)).then(|| format!("there is no server {name}; {remedy}"))
    }
}

/// Without servers, and with the templates in `konfidence-system`.
impl Default for Checks {
    fn default() -> Self {
        Self::new(Arc::new(|_: &Request| Err("this program has no servers for checks".to_owned())), "konfidence-system")
    }
}

/// The latest result of one check.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Reading {
    /// Name of the check.
    pub name: String,
    /// Whether it has passed.
    pub outcome: Outcome,
    /// The evidence, or what is missing.
    pub message: String,
    /// The time that it is about. `None`: there is no answer yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub measured: Option<Timestamp>,
    /// Up to 60 values of a query, each with its Unix time, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub points: Vec<(i64, f64)>,
    /// The lowest good value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min: Option<f64>,
    /// The highest good value.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max: Option<f64>,
    /// Whether it is inconclusive because its server, its query or its requests tell nothing about the vector.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_evidence: bool,
    /// By how many seconds the check begins later, because its query still saw the previous version (G67).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) postponed_by: Option<i64>,
}

impl Reading {
    fn new(outcome: Outcome, message: impl Into<String>) -> Self {
        Self { outcome, message: crate::condition::foreign(&message.into()), ..Self::default() }
    }

    fn inconclusive(message: impl Into<String>) -> Self {
        Self::new(Outcome::Inconclusive, message)
    }

    fn without_evidence(message: impl Into<String>) -> Self {
        Self { lacks_evidence: true, ..Self::inconclusive(message) }
    }

    fn at(self, time: Timestamp) -> Self {
        Self { measured: Some(time), ..self }
    }

    /// Describes its failure as the reason for the abort of a step with this percentage.
    pub(super) fn as_abort(&self, traffic: i32) -> String {
        format!("check {} failed at {traffic}% of the traffic: {}", self.name, self.message)
    }
}

impl fmt::Display for Reading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let outcome = match self.outcome {
            Outcome::Passed => "has passed",
            Outcome::Failed => "has failed",
            _ => "is inconclusive",
        };
        write!(f, "check {} {outcome}: {}", self.name, self.message)
    }
}

/// The checks of one step, or of one deployment of a pipeline.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Run {
    /// What its reports and Jobs are bound to.
    pub(super) attempt: String,
    pub(super) checks: Vec<Check>,
    pub(super) since: Timestamp,
    pub(super) duration: SignedDuration,
    pub(super) timeout: SignedDuration,
    pub(super) vector: String,
    pub(super) id: String,
    pub(super) stage: String,
    /// That of the Services and the pods.
    pub(super) namespace: String,
    /// The exposed Services. `None` in a pipeline, and for an application without a route.
    pub(super) services: Option<Vec<String>>,
    /// For a candidate that runs side by side, its own Services by the names of the application's (D56).
    pub(super) own_services: BTreeMap<String, String>,
    /// For each exposed Service, the Service of the previous vector on the same path, or an empty name.
    pub(super) previous: Vec<String>,
    /// The value of the preview header. The route loses that rule when the vector becomes active.
    pub(super) preview: Option<String>,
    /// The host name that selects the stage, in place of the stage header.
    pub(super) host: Option<String>,
    /// Patterns of the positions in the route that lead to the vector alone. Empty: a rule leads to both.
    pub(super) destinations: Vec<String>,
    /// The namespace and the owner of its Jobs.
    pub(super) owner: (String, OwnerReference),
    /// Through git: when the vector was committed, and when its workloads had rolled out.
    pub(super) release: Option<[Timestamp; 2]>,
    /// Whether its requests become rarer with time, because it may last until a user acts.
    pub(super) slows_down: bool,
}

/// A domain that runs checks.
pub(super) trait Checking:
    Domain<Action = Action, Effect = Probe<<Self as Domain>::Key>, Store: ObjectStore<Job>>
{
}

impl Checking for super::Policies {}
impl Checking for super::Verifications {}
impl Checking for super::Readings {}

/// Returns the `given` timeout, or else a day where a person is waited for, and otherwise half an hour.
pub(super) fn timeout(given: Option<GoDuration>, needs_approval: bool, checks: &[Check]) -> GoDuration {
    let waits_for_user = needs_approval || checks.iter().any(|check| check.reported.is_some());
    given.unwrap_or(GoDuration::from_secs(if waits_for_user { 24 * 3600 } else { 1800 }))
}

fn unanswered(server: &str, why: &str) -> String {
    format!(
        "server {server} gives no answer ({why}); check that it runs, that it has this port, and that the controllers can reach it"
    )
}

/// Returns what is wrong with a check.
pub(super) fn mistake(check: &Check) -> Option<String> {
    let text = check.http.as_ref().map(|it| &it.path).or(check.prometheus.as_ref().and_then(|it| it.query.as_ref()));
    // `${1}` belongs to `label_replace`.
    let has_unknown =
        |text: &String| Run::default().fill(text).split("${").skip(1).any(|rest| !rest.starts_with(char::is_numeric));
    // Argo Rollouts and Flagger write theirs in double braces.
    let is_foreign = |text: &String| text.contains("{{");
    // `label_replace` writes a named group so.
    let lacks_braces = |text: &String| {
        !text.contains("(?P<") && ["$id", "$stage", "$namespace", "$services"].iter().any(|it| text.contains(it))
    };
    let is_unknown = text.is_some_and(|text| has_unknown(text) || is_foreign(text) || lacks_braces(text))
        || check.http.as_ref().and_then(|it| it.contains.as_ref()).is_some_and(has_unknown);
    let unknown =
        is_unknown.then(|| "has an unknown placeholder; use ${id}, ${stage}, ${namespace} or ${services}".to_owned());
    unknown
        .or_else(|| prometheus::limits(check.prometheus.as_ref()?).err())
        .map(|why| format!("check {} {why}", check.name))
}

impl Run {
    pub(super) fn end(&self) -> Timestamp {
        after(self.since, self.duration)
    }

    /// The values are names of Kubernetes, which need no escaping in a query or a path.
    fn fill(&self, text: &str) -> String {
        let services = self.services.clone().unwrap_or_else(|| self.own_services.values().cloned().collect()).join("|");
        let values = [
            ("${id}", &self.id),
            ("${stage}", &self.stage),
            ("${namespace}", &self.namespace),
            ("${services}", &services),
        ];
        values.into_iter().fold(text.to_owned(), |text, (placeholder, value)| text.replace(placeholder, value))
    }

    /// Returns a reading for each check, and plans the probes and Jobs that are due.
    pub(super) fn evaluate<D: Checking>(
        &self,
        facts: &Facts<'_, D>,
        evidence: &Evidence,
        records: &Records,
        plan: &mut Plan<D>,
    ) -> Vec<Reading> {
        let readings = self.checks.iter().map(|check| {
            let reading = match &check.reported {
                // Live reads have found a later step than the caches, whose watch will follow.
                _ if evidence.run.as_ref() != Some(self) => Reading::inconclusive(probes::UNANSWERED),
                _ if let Some(mistake) = mistake(check) => Reading::inconclusive(mistake).at(self.since),
                Some(reporters) => match records.report(&self.attempt, &self.vector, &check.name, reporters) {
                    Some((passed, text)) => Reading::new(if passed { Outcome::Passed } else { Outcome::Failed }, text),
                    None => Reading::inconclusive(format!("needs `konfidence report` from {reporters}")),
                }
                .at(self.since),
                None if let Some(stored) = &evidence.remote => self.follow_agent(facts.now, &check.name, stored, plan),
                None if let Some(job) = evidence.jobs.get(&check.name) => self.follow_job(facts, job, plan),
                None => self.follow_probe(facts, check, evidence, plan),
            };
            Reading { name: check.name.clone(), ..reading }
        });
        readings.collect()
    }
}
