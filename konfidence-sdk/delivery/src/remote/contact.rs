//! What the Lease of an agent says about its cluster (L15).

use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::coordination::v1::Lease;
use konfidence_sdk_core::clock::after;
use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::marks::Marked;
use konfidence_types::cluster::ClusterReason::{
    self, AgentNotReady, AgentSilent, ClockSkew, NamespaceNotAllowed, VersionSkew,
};
use konfidence_types::cluster::lease::{
    DURATION, MAX_SKEW, OLDEST_PROTOCOL, PREFIX, PROTOCOL, REPORT, RIVAL, Report, TOKEN_EXPIRES,
};
use kube::ResourceExt;

/// How long a second agent is reported after it has last tried the name, which it does once a minute.
const RIVALRY: SignedDuration = SignedDuration::from_mins(3);

/// The state of one cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contact {
    pub cluster: String,
    /// The last renewal. The agent writes it by the hub's clock.
    pub last: Option<Timestamp>,
    pub report: Report,
    pub token_expires: Option<Timestamp>,
    rival: Option<Timestamp>,
}

impl Contact {
    /// Reads `lease`, if it is an agent's.
    pub fn of(lease: &Lease) -> Option<Self> {
        Some(Self {
            cluster: lease.name_any().strip_prefix(PREFIX)?.to_owned(),
            last: lease.spec.as_ref().and_then(|spec| Some(spec.renew_time.as_ref()?.0)),
            report: lease.value(&REPORT).unwrap_or_default(),
            token_expires: lease.value(&TOKEN_EXPIRES).map(|time| time.0),
            rival: lease.value(&RIVAL).map(|time| time.0),
        })
    }

    /// Returns when the contact is lost without a renewal. `None`: it is. A renewal in the future would last too long.
    pub fn lasts_until(&self, now: Timestamp) -> Option<Timestamp> {
        let last = self.last.filter(|last| *last <= after(now, SignedDuration::from_secs(MAX_SKEW)))?;
        Some(after(last, SignedDuration::from_secs(DURATION))).filter(|end| now < *end)
    }

    /// Returns a sentence about a second agent that uses the name, while there is one.
    pub fn rivalry(&self, now: Timestamp) -> Option<String> {
        self.rival.filter(|tried| now < after(*tried, RIVALRY))?;
        Some(format!(
            "an agent in a further cluster also calls itself {0}, and is refused; uninstall it, or give the name to it with \
             `konfidence cluster join {0} --revoke`",
            self.cluster
        ))
    }

    /// Returns why the agent can act for no Stage.
    pub fn obstacle(&self, now: Timestamp) -> Option<(ClusterReason, String)> {
        let (cluster, Report { protocol, skew, .. }) = (&self.cluster, &self.report);
        let agent = format!("the agent of the cluster {cluster}");
        let version = foreign(&self.report.version);
        Some(if self.lasts_until(now).is_none() {
            let state =
                self.last.map_or("has never been in contact".into(), |it| format!("was last in contact at {it:.0}"));
            let remedy = match self.token_expires.filter(|end| *end <= now) {
                Some(end) => {
                    format!("its token expired at {end:.0}, so run `konfidence cluster join {cluster}` for a new one")
                }
                None => "check that it is installed, and run `konfidence doctor` in that cluster".into(),
            };
            (AgentSilent, format!("{agent} {state}; {remedy}"))
        } else if !(OLDEST_PROTOCOL..=PROTOCOL).contains(protocol) {
            let older = if *protocol > PROTOCOL { "the hub" } else { "the agent" };
            (
                VersionSkew,
                format!("{agent} has the release {version}, which does not work with the hub's; upgrade {older}"),
            )
        } else if skew.unsigned_abs() > MAX_SKEW.unsigned_abs() {
            // Rounded, so that the jitter of a measurement writes no Stage.
            let (minutes, way) = (skew.unsigned_abs().div_ceil(60), if *skew > 0 { "ahead of" } else { "behind" });
            let remedy = "synchronize the clocks of both clusters' nodes";
            (ClockSkew, format!("the clock of {agent} is up to {minutes} min {way} the hub's; {remedy}"))
        } else {
            (
                AgentNotReady,
                format!("{agent}, of the release {version}, cannot start: {}", foreign(self.report.problem.as_ref()?)),
            )
        })
    }

    /// Returns why the agent cannot act for the Stages in `namespace`.
    pub fn obstacle_in(&self, namespace: &str, now: Timestamp) -> Option<(ClusterReason, String)> {
        let (cluster, has) = (&self.cluster, |names: &[String]| names.iter().any(|it| it == namespace));
        let join = format!("`konfidence cluster join {cluster} --landscape PROJECT/LANDSCAPE`");
        self.obstacle(now).or_else(|| {
            let message = if has(&self.report.forbidden) {
                format!("the agent of the cluster {cluster} has no permissions in the namespace {namespace}; run {join}")
            } else if has(&self.report.namespaces) {
                return None;
            } else {
                format!(
                    "the admin of the cluster {cluster} has not allowed the namespace {namespace}; ask that admin to upgrade \
                     the agent with the values from {join}"
                )
            };
            Some((NamespaceNotAllowed, message))
        })
    }
}
