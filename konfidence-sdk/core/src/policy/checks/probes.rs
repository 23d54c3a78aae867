//! The requests of checks as jobs in the background: when one is due, and how long its result counts.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_types::policy::{Check, Job, Outcome};

use super::job::{self, CheckJob};
use super::{Checking, Checks, Reading, Run, http, prometheus};
use crate::clock::after;
use crate::kernel::retried::{Interrupted, JobAttempt, RetriedJob};
use crate::kernel::{Background, DomainKey, Facts, Plan, Reader, Step};
use crate::policy::Action;
use crate::store::{ObjectStore, StoreError};

pub(super) const UNANSWERED: &str = "there is no answer yet";
/// Time between two series of requests of a check `http`.
const HTTP_INTERVAL: SignedDuration = SignedDuration::from_secs(5);
/// Maximum of that time in a run that slows down.
const SLOWEST_INTERVAL: SignedDuration = SignedDuration::from_mins(1);
/// How long a Gateway may take to apply a route that it has reported, if no marker shows which vector has answered (G62).
const ROUTE_LAG: SignedDuration = SignedDuration::from_secs(15);
/// How long a pass counts after the next probe was due.
const GRACE: SignedDuration = SignedDuration::from_mins(1);

/// The effect that starts the requests of one check, for the key `K`.
#[derive(Clone, Debug, PartialEq)]
pub struct Probe<K> {
    key: K,
    run: Box<Run>,
    check: Box<Check>,
    at: Timestamp,
}

#[derive(Clone, Debug)]
pub(super) struct Lost;

impl Interrupted for Lost {
    fn interrupted() -> Self {
        Self
    }
}

/// The latest probe of each check of one run, with its start.
#[derive(Debug, Default)]
pub struct Memory {
    run: Option<Box<Run>>,
    probes: BTreeMap<String, (Timestamp, RetriedJob<Reading, Lost>)>,
}

impl Memory {
    /// Cancels and forgets the probes of any other run.
    pub(in crate::policy) fn retain(&mut self, evidence: &Evidence) {
        if self.run.as_deref() != evidence.run.as_ref() {
            *self = Self::default();
        }
    }
}

/// The probes and the Jobs of a run as one decision sees them, by the name of their check.
#[derive(Debug, Default)]
pub(in crate::policy) struct Evidence {
    pub(super) run: Option<Run>,
    pub(super) jobs: BTreeMap<String, CheckJob>,
    pub(super) probes: BTreeMap<String, (Timestamp, JobAttempt<Reading, Lost>)>,
    /// For a Stage in another cluster, what its agent has read. This process then sends no request and creates no Job.
    pub(super) remote: Option<super::remote::Stored>,
}

impl Evidence {
    pub(in crate::policy) fn is_probing(&self) -> bool {
        self.probes.values().any(|(_, probe)| probe.is_running())
    }
}

impl Checks {
    pub(in crate::policy) async fn evidence<S: ObjectStore<Job> + ObjectStore<ConfigMap> + ?Sized>(
        &self,
        read: &Reader<'_, S>,
        run: &Run,
        memory: &Memory,
    ) -> Result<Evidence, StoreError> {
        let mut evidence = Evidence { run: Some(run.clone()), ..Evidence::default() };
        for check in &run.checks {
            if let Some(wanted) = &check.job {
                evidence
                    .jobs
                    .insert(check.name.clone(), job::load(read, run, &check.name, &self.namespace, wanted).await?);
            }
        }
        if memory.run.as_deref() == Some(run) {
            evidence.probes =
                memory.probes.iter().map(|(name, (at, probe))| (name.clone(), (*at, probe.attempt()))).collect();
        }
        Ok(evidence)
    }

    pub(in crate::policy) fn start<K: DomainKey>(
        &self,
        background: &Background<K>,
        probe: &Probe<K>,
        memory: &mut Memory,
    ) {
        let (Probe { key, run, check, at }, outgoing) = (probe.clone(), self.outgoing.clone());
        let work = async move {
            let reading = match (&check.prometheus, &check.http) {
                (Some(query), _) => prometheus::measure(&*outgoing, &run, query, at).await,
                (_, Some(requests)) => http::measure(&*outgoing, &run, requests).await,
                _ => Err("it needs one of prometheus, http, job and reported".into()),
            };
            Ok(reading.unwrap_or_else(Reading::without_evidence).at(at))
        };
        let before = memory.probes.get(&probe.check.name).map(|(_, before)| before);
        let started = RetriedJob::start(background, key, before, work);
        memory.probes.insert(probe.check.name.clone(), (at, started));
        memory.run = Some(probe.run.clone());
    }
}

impl Run {
    pub(super) fn follow_probe<D: Checking>(
        &self,
        facts: &Facts<'_, D>,
        check: &Check,
        evidence: &Evidence,
        plan: &mut Plan<D>,
    ) -> Reading {
        let (now, last) = (facts.now, evidence.probes.get(&check.name));
        let interval = match (&check.prometheus, last) {
            (Some(query), _) => prometheus::interval(self, query),
            (None, Some((at, _))) if self.slows_down => {
                (at.duration_since(self.since) / 4).clamp(HTTP_INTERVAL, SLOWEST_INTERVAL)
            }
            (None, _) => HTTP_INTERVAL,
        };
        // Probes are spread over the second. If all rollouts probed at once, an abort would wait for the others' writes.
        let phase = SignedDuration::from_nanos(self.since.subsec_nanosecond().into());
        let first = match &check.prometheus {
            Some(query) => after(prometheus::start(self, query), phase),
            None if self.services.is_some() && self.preview.is_none() => after(self.since, ROUTE_LAG),
            None => self.since,
        };
        let due = last.map_or(first, |(at, _)| {
            if *at < self.end() { after(*at, interval).min(self.end()) } else { after(*at, interval) }
        });
        if last.is_some_and(|(_, probe)| probe.is_running()) {
            plan.wake_at(after(now, GRACE));
        } else if now < due {
            plan.wake_at(due);
        } else {
            let probe =
                Probe { key: facts.key.clone(), run: Box::new(self.clone()), check: Box::new(check.clone()), at: now };
            plan.push(Step::effect(Action::Probe, probe));
        }
        let reading = match last.and_then(|(_, probe)| probe.latest()) {
            Some(Ok(reading)) => reading.clone(),
            Some(Err(Lost)) => Reading::inconclusive("its requests were interrupted").at(self.since),
            None if first > after(self.end(), self.timeout) => {
                Reading::inconclusive("its delay outlasts the timeout; shorten it").at(self.since)
            }
            None => Reading::inconclusive(UNANSWERED),
        };
        let is_final = reading.measured.is_some_and(|at| at >= self.end() && now <= after(after(at, interval), GRACE));
        if reading.outcome == Outcome::Passed && !is_final {
            return Reading { outcome: Outcome::Inconclusive, message: "it is good so far".into(), ..reading };
        }
        reading
    }
}
