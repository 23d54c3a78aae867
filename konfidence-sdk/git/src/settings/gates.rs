//! The gates and checks of a stage in `konfidence.yaml`, and the policy that they stand for (V61).

use std::collections::BTreeSet;

use konfidence_sdk_base::document::Mistake;
use konfidence_types::GoDuration;
use konfidence_types::git::GitTarget;
use konfidence_types::policy::{
    Check, Gate, HttpCheck, JobCheck, PolicyTarget, PrometheusCheck, Rollout, RolloutStep, ServedIn, StagePolicySpec,
    Subjects,
};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::json;

use super::Environment;
use super::config::require_name;
use super::stages::rules_of;
use super::windows::{self, WindowEntry};
use crate::load::source::named_by;
use crate::observe::apps::{OWN_CLUSTER, clusters_of};

// The limits of a StagePolicy.
const MAX_APPROVALS: i32 = 32;
const MAX_CHECKS: usize = 8;

/// What a trial has in place of the default wait and the default watch.
const TRIAL_WAIT: GoDuration = GoDuration::ZERO;
pub(crate) const TRIAL_WATCH: GoDuration = GoDuration::from_secs(60);
/// How long a query runs if its check has no `for`.
const QUERY_DURATION: GoDuration = GoDuration::from_secs(300);

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct CheckEntry {
    /// The name by which commands and messages refer to it.
    name: String,
    /// How long it runs before the version becomes active. Absent: `5m` for a query, and otherwise until it has passed.
    #[serde(rename = "for", default, deserialize_with = "konfidence_sdk_core::clock::durations::read_or_null")]
    #[schemars(with = "Option<String>")]
    duration: Option<GoDuration>,
    /// A query whose values must stay within limits. `${app}` and `${stage}` are filled in.
    prometheus: Option<PrometheusCheck>,
    /// Requests that must get a certain response. `${app}` and `${stage}` are filled in.
    http: Option<HttpCheck>,
    /// A Job that must complete.
    job: Option<JobCheck>,
    /// The users of whom one must report that the check has passed.
    reported: Option<Subjects>,
}

/// The keys of one stage that become its policy.
#[derive(Default)]
pub(crate) struct Gates<'a> {
    pub(crate) approvals: Option<i32>,
    /// The groups of a team whose members alone may approve and promote.
    pub(crate) approvers: &'a [String],
    pub(crate) windows: &'a [WindowEntry],
    pub(crate) checks: &'a [CheckEntry],
}

fn gate(name: &str, configure: impl FnOnce(&mut Gate)) -> Gate {
    let mut gate = Gate::default();
    gate.name = name.into();
    configure(&mut gate);
    gate
}

impl Gates<'_> {
    /// Returns the policy of `stage`, or `None` if it has neither a gate nor a check.
    pub(crate) fn policy(&self, stage: &str, target: &GitTarget) -> Result<Option<StagePolicySpec>, Mistake> {
        let place = |key: &str| format!("stages.{stage}.{key}");
        let source = named_by(target);
        let mut policy = StagePolicySpec::default();
        policy.target = PolicyTarget::new(stage, Vec::new());
        if let Some(required) = self.approvals {
            if !(1..=MAX_APPROVALS).contains(&required) {
                let remedy = format!(
                    "`approvals` must be a number from 1 to {MAX_APPROVALS}; \
                     to require no approval, write `approval: false` instead"
                );
                return Err(Mistake::new(place("approvals"), remedy));
            }
            policy.gates.push(gate("approvals", |gate| gate.approvals.get_or_insert_default().required = required));
        }
        if let Some(duration) = rules_of(target).soak.filter(|soak| *soak != GoDuration::ZERO) {
            let mut served_in = ServedIn::default();
            served_in.landscape = source.unwrap_or_default().into();
            served_in.duration = Some(duration);
            if target.app.is_none() {
                served_in.name.clone_from(&served_in.landscape);
            }
            policy.gates.push(gate("soak", |gate| gate.served_in.push(served_in)));
        }
        policy.gates.extend(windows::gates(self.windows, &place("window"))?);
        if let (None, Some(gate)) = (source, policy.gates.first()) {
            let why = format!(
                "nothing is promoted into the first stage, so this gate would have no effect; \
                 move the gate to a stage after {stage}"
            );
            return Err(Mistake::new(place(&gate.name), why));
        }
        if !self.approvers.is_empty() {
            let needs_approval = source.is_some() && (rules_of(target).require_approval || self.approvals.is_some());
            policy.gates.push(gate("approvers", |gate| {
                let votes = gate.approvals.get_or_insert_default();
                votes.required = self.approvals.unwrap_or(1);
                votes.groups = self.approvers.to_vec();
                votes.exclusive = true;
                votes.except_automatic = !needs_approval;
            }));
        }
        if !self.checks.is_empty() {
            policy.rollout = Some(self.rollout(stage, target)?);
        }
        Ok((policy.rollout.is_some() || !policy.gates.is_empty()).then_some(policy))
    }

    fn rollout(&self, stage: &str, target: &GitTarget) -> Result<Rollout, Mistake> {
        let mut rollout = Rollout::default();
        for (index, entry) in self.checks.iter().enumerate() {
            let place = format!("stages.{stage}.checks[{index}]");
            if index == MAX_CHECKS {
                return Err(Mistake::new(
                    place,
                    format!("a stage may have at most {MAX_CHECKS} checks; combine some of them"),
                ));
            }
            if rollout.checks.iter().any(|check| check.name == entry.name) {
                return Err(Mistake::new(
                    format!("{place}.name"),
                    "another check of this stage has the same name; rename one of them",
                ));
            }
            entry.validate(&place, target)?;
            rollout.checks.push(entry.translated(&place, stage)?);
        }
        rollout.steps = steps(self.checks);
        Ok(rollout)
    }
}

/// Returns steps in which each check runs for its own time. A step ends whenever the time of one check is over.
fn steps(checks: &[CheckEntry]) -> Vec<RolloutStep> {
    let ends: BTreeSet<_> = checks.iter().filter_map(CheckEntry::seconds).collect();
    let mut steps = Vec::new();
    let mut start = 0;
    for end in if ends.is_empty() { [0].into() } else { ends } {
        // A check without a time ends by itself, and a further step would run it again.
        let running = checks.iter().filter(|check| check.seconds().map_or(start == 0, |own| own >= end));
        let mut step = RolloutStep::default();
        step.traffic = 100;
        step.duration = (end > start).then(|| GoDuration::from_secs(end - start));
        step.checks = running.map(|check| check.name.clone()).collect();
        steps.push(step);
        start = end;
    }
    steps
}

impl CheckEntry {
    fn seconds(&self) -> Option<u32> {
        let duration = self.duration.or(self.prometheus.as_ref().map(|_| QUERY_DURATION))?;
        Some(duration.as_signed_duration().as_secs().try_into().unwrap_or(u32::MAX))
    }

    fn validate(&self, place: &str, target: &GitTarget) -> Result<(), Mistake> {
        let refuse = |key: &str, why: &str| Err(Mistake::new(format!("{place}{key}"), why));
        require_name(&format!("{place}.name"), &self.name)?;
        if self.seconds() == Some(0) {
            return refuse(".for", "a check must run for at least one second; write a duration such as 10m");
        }
        match (&self.prometheus, &self.http, &self.job, &self.reported) {
            (Some(query), None, None, None)
                if query.preset.is_some() || query.query.as_ref().is_none_or(String::is_empty) =>
            {
                refuse(
                    ".prometheus",
                    "this Prometheus check needs a `query` and no `preset`; \
                     presets work only in stages whose traffic Konfidence routes",
                )
            }
            (Some(query), None, None, None) => require_name(&format!("{place}.prometheus.server"), &query.server),
            (None, Some(http), None, None) if http.service.is_some() || http.server.is_empty() => refuse(
                ".http",
                "this HTTP check needs a `server` and no `service`; \
                 `service` works only for applications that Konfidence itself deploys",
            ),
            (None, Some(http), None, None) if !http.path.starts_with('/') || http.path.contains(' ') => {
                refuse(".http.path", "the path of an HTTP check must begin with / and contain no spaces")
            }
            (None, Some(http), None, None) => require_name(&format!("{place}.http.server"), &http.server),
            (None, None, Some(_), None) if clusters_of(target) != [OWN_CLUSTER] => refuse(
                ".job",
                "a `job` check works only for a stage in the cluster where Konfidence runs; \
                 use a `prometheus`, `http` or `reported` check instead",
            ),
            (None, None, None, Some(reporters)) if *reporters == Subjects::default() => {
                refuse(".reported", "a `reported` check must list the `users` or `groups` who may report its result")
            }
            (None, None, Some(_), None) | (None, None, None, Some(_)) if self.duration.is_some() => refuse(
                ".for",
                "a `job` or `reported` check takes no duration, because it runs until it has a result; \
                 remove `for`",
            ),
            (None, None, Some(_), None) | (None, None, None, Some(_)) => Ok(()),
            _ => refuse("", "a check needs exactly one of `prometheus`, `http`, `job` and `reported`"),
        }
    }

    /// Returns the check with the placeholders of a policy, in which `${stage}` is the Stage object, and so the app.
    fn translated(&self, place: &str, stage: &str) -> Result<Check, Mistake> {
        let mut check = Check::default();
        check.name.clone_from(&self.name);
        check.prometheus.clone_from(&self.prometheus);
        check.http.clone_from(&self.http);
        check.job.clone_from(&self.job);
        check.reported.clone_from(&self.reported);
        let mut texts = Vec::new();
        if let Some(prometheus) = &mut check.prometheus {
            texts.extend(prometheus.query.as_mut().map(|query| ("prometheus.query", query)));
        }
        if let Some(http) = &mut check.http {
            texts.push(("http.path", &mut http.path));
            texts.extend(http.contains.as_mut().map(|text| ("http.contains", text)));
        }
        for (key, text) in texts {
            if has_unknown_placeholder(text) {
                let why = "the value contains an unknown placeholder; only ${app} and ${stage} are supported";
                return Err(Mistake::new(format!("{place}.{key}"), why));
            }
            *text = text.replace("${stage}", stage).replace("${app}", "${stage}");
        }
        let job = json!(self.job).to_string();
        if job.contains("${app}") || job.contains("${stage}") {
            let why = "placeholders are not replaced in a `job` check; \
                have the Job read the app's name from the environment variable KONFIDENCE_STAGE";
            return Err(Mistake::new(format!("{place}.job"), why));
        }
        Ok(check)
    }
}

/// A misspelt placeholder would query other series than the app's. `${1}` belongs to `label_replace`.
fn has_unknown_placeholder(text: &str) -> bool {
    let rest = text.replace("${app}", "").replace("${stage}", "");
    ["{{", "{app}", "{stage}", "$app", "$stage"].iter().any(|misspelt| rest.contains(misspelt))
        || rest.split("${").skip(1).any(|name| !name.starts_with(char::is_numeric))
}

impl Environment {
    /// Returns its checks, in the order of the file.
    pub fn checks(&self) -> &[Check] {
        self.policy.as_ref().and_then(|policy| policy.rollout.as_ref()).map_or(&[], |rollout| &rollout.checks)
    }

    /// Returns its gates as further keys of a stage, each after a comma. A trial has no server for its checks.
    pub(crate) fn gates_for_trial(&self) -> String {
        let mut keys = vec![String::new()];
        let mut windows = Vec::new();
        for gate in self.policy.iter().flat_map(|policy| &policy.gates) {
            match (&gate.approvals, &gate.window) {
                (Some(approvals), _) => keys.push(format!("approvals: {}", approvals.required)),
                (_, Some(it)) => {
                    windows.push(json!({"schedule": it.schedule, "duration": it.duration, "timeZone": it.time_zone}));
                }
                _ => {}
            }
        }
        let rules = rules_of(&self.target);
        keys.extend(rules.source.map(|_| format!("soak: {}", rules.soak.unwrap_or(TRIAL_WAIT))));
        keys.push(format!("watch: {}", rules.watch.unwrap_or(TRIAL_WATCH)));
        keys.extend(rules.holds_others.map(|holds| format!("holdsOthers: {holds}")));
        keys.extend((!windows.is_empty()).then(|| format!("window: {}", json!(windows))));
        keys.extend(rules_of(&self.target).approve_configuration.then(|| "approveConfiguration: true".into()));
        keys.join(", ")
    }
}
