//! The life of an agent: it leads in its own cluster, keeps contact with the hub, and runs its domains while it has that.
//!
//! ```text
//!   election ─► renewal ─► session: a Process over both clusters ─► a renewal fails ─► the session ends
//!                  ▲                                                                        │ after 30 s
//!                  └─────────────────────────────────────────────── the canaries lose their share (L18)
//! ```
//!
//! Beside that, `stand_in` runs a second session for the Stages that an admin has rolled back in this cluster.
//!
//! Each session has new connections and new caches. A watch through a dead connection stays silent for minutes, and so does one
//! of a restored hub, whose versions have gone back.

mod heartbeat;
mod session;
mod stand_in;

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use konfidence_kube::election::{Election, campaign, lease_name};
use konfidence_kube::health::{Health, Latch};
use konfidence_kube::process::Tuning;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::ResourceExt;
use konfidence_sdk::k8s_openapi::api::coordination::v1::Lease;
use konfidence_sdk::store::{Namespace, ObjectStore, Query};
use konfidence_sdk::types::cluster::Anchor;
use konfidence_sdk::types::cluster::lease::{DURATION, OUTAGE, PROTOCOL, RENEWAL, Report};
use konfidence_sdk_delivery::remote::{withdraw_within, withdrawals};
use kube::api::{ListParams, Patch, PatchParams};
use kube::{Api, Client};
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use self::heartbeat::Heartbeat;
use self::session::Session;
use crate::domains::{self, Context, Entry, Flags};
use crate::http;
use crate::metrics::Metrics;

const NAME: &str = "agent";
/// The domains that can work for a hub.
const DOMAINS: [&str; 4] = [NAME, "delivery", "deployer", "application"];
/// Interval between attempts while there is no contact.
const RETRY: Duration = Duration::from_secs(2);
/// How long a new leader tries the hub before it takes the shares back. It cannot know how long the contact has been lost.
const FIRST_CONTACT: Duration = Duration::from_secs(10);
/// Timeout for the requests to its own cluster that precede a renewal.
const OWN_READS: Duration = Duration::from_secs(3);
/// Maximum number of orphans in a report.
const MAX_ORPHANS: usize = 20;

const fn seconds(seconds: i64) -> Duration {
    Duration::from_secs(seconds.unsigned_abs())
}

/// The hub of an agent, as its flags describe it.
pub(crate) struct Hub {
    cluster: String,
    kubeconfig: PathBuf,
    namespaces: Vec<String>,
}

impl Hub {
    /// Returns the hub if `domains` has the agent, or what is wrong with its flags.
    pub(crate) fn of(domains: &[Entry], flags: &Flags, namespaces: &[String]) -> Result<Option<Self>, String> {
        let own = flags.of::<domains::agent::Flags>().filter(|_| domains.iter().any(|it| it.name == NAME));
        let Some(own) = own else { return Ok(None) };
        if let Some(other) = domains.iter().find(|it| !DOMAINS.contains(&it.name)) {
            return Err(format!("the domain {other} runs on the hub, and not in an agent; remove it from --domains"));
        }
        match (own.agent_cluster.clone(), own.hub_kubeconfig.clone()) {
            (Some(cluster), Some(kubeconfig))
                if !namespaces.is_empty() && domains.iter().any(|it| it.name == "delivery") =>
            {
                Ok(Some(Self { cluster, kubeconfig, namespaces: namespaces.to_vec() }))
            }
            _ => Err("an agent needs the domain delivery, --agent-cluster, --hub-kubeconfig and --namespaces; \
                      `konfidence cluster join` writes the values for its chart"
                .into()),
        }
    }
}

/// All that an agent is made from.
pub(crate) struct Setup {
    pub(crate) hub: Hub,
    /// The client of its own cluster.
    pub(crate) own: Client,
    pub(crate) domains: Vec<Entry>,
    pub(crate) flags: Flags,
    pub(crate) context: Context,
    pub(crate) tuning: Tuning,
    pub(crate) election: Election,
}

/// What the endpoints show.
struct Shown {
    current: watch::Sender<(Health, Metrics)>,
    /// Why there is no contact. Empty: there is. `None`: this replica stands by.
    outage: Arc<Mutex<Option<String>>>,
    /// The checks without a session.
    idle: Health,
}

impl Shown {
    /// Shows the checks and the metrics of a process, beside the contact.
    fn show(&self, health: Health, metrics: Metrics) {
        Self::add_contact(&health, &self.outage);
        self.current.send_replace((health, metrics));
    }

    fn add_contact(health: &Health, outage: &Arc<Mutex<Option<String>>>) {
        let outage = outage.clone();
        health.gate("agent/hub", move || {
            outage
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .clone()
                .filter(|it| !it.is_empty())
                .map_or(Ok(()), Err)
        });
    }

    /// Returns whether `outage` is news.
    fn set_outage(&self, outage: Option<&str>) -> bool {
        let mut stored = self.outage.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut *stored, outage.map(str::to_owned)).as_deref() != outage
    }
}

impl Setup {
    /// Runs until `stop`. With `elects`, only one replica works, and only that one keeps connections to the hub.
    pub(crate) async fn run(self, elects: bool, listener: TcpListener, stop: &CancellationToken) -> Result<(), String> {
        if let Some(why) = self.flags.assemble(self.domains.clone(), &Context::default()).failure() {
            return Err(why.into());
        }
        let (idle, outage) = (Health::default(), Arc::default());
        Shown::add_contact(&idle, &outage);
        let shown = Shown { current: watch::Sender::new((idle.clone(), Metrics::default())), outage, idle };
        let _endpoints = http::serve_routes(listener, http::changing_router(shown.current.subscribe()));

        let ((leadership, mut leads), release) = (watch::channel(!elects), CancellationToken::new());
        let elect = async |ready: Latch| {
            let (own, clock, election) = (self.own.clone(), self.context.clock.clone(), self.election.clone());
            campaign(own, clock, election, lease_name(NAME), leadership.clone(), ready, release.clone()).await;
        };
        let work = async {
            while stop.run_until_cancelled(async { leads.wait_for(|leads| *leads).await.is_ok() }).await == Some(true) {
                let (mut session, mut stand_in) = (None, None);
                tokio::select! {
                    () = self.lead(&shown, &mut session) => {}
                    () = stand_in::follow_anchors(&self, &mut stand_in) => {}
                    _ = leads.wait_for(|leads| !*leads) => {}
                    () = stop.cancelled() => {}
                }
                tokio::join!(Session::end(&mut session, &shown), stand_in::end(&mut stand_in));
                shown.set_outage(None);
            }
            release.cancel();
        };
        if elects {
            let trial = stop.run_until_cancelled(self.try_hub(shown.idle.latch("agent/access", "not tried yet")));
            tokio::join!(elect(shown.idle.latch("agent/lease", "not read yet")), trial, work);
        } else {
            work.await;
        }
        Ok(())
    }

    /// Reads the Lease on the hub until that succeeds once. So an upgrade with wrong values does not replace an agent that works.
    async fn try_hub(&self, access: Latch) {
        let (mut heartbeat, mut said) = (Heartbeat::new(&self.hub, String::new(), self.context.clock.clone()), None);
        while let Err(outage) = heartbeat.try_access().await {
            if said.replace(outage.clone()).as_ref() != Some(&outage) {
                warn!(cluster = self.hub.cluster, outage, "this replica is not ready until it has reached its hub");
                access.set(Some(outage));
            }
            sleep(RETRY).await;
        }
        access.set(None);
    }

    /// Renews the Lease on the hub for ever, and keeps a session while that succeeds.
    async fn lead(&self, shown: &Shown, session: &mut Option<Session>) {
        let own = KubeStore::direct(self.own.clone()).with_field_manager("konfidence-delivery-controller");
        let mut lost_at = Instant::now() + FIRST_CONTACT;
        self.note(shown, "it has not reached the hub yet").await;
        let mut heartbeat = Heartbeat::new(&self.hub, self.identity(shown).await, self.context.clock.clone());
        let mut forbidden = Vec::new();
        loop {
            let (mut report, asked) = (self.report(&own, session.as_ref()).await, Instant::now());
            report.forbidden.clone_from(&forbidden);
            match heartbeat.renew(report).await {
                Ok(renewal) => {
                    if !renewal.is_continuous {
                        Session::end(session, shown).await;
                    }
                    session.get_or_insert_with(|| Session::start(self, renewal.client, shown));
                    self.note(shown, "").await;
                    lost_at = asked + seconds(DURATION);
                    let reported = forbidden.clone();
                    self.protect_users(&own, session, shown, &mut forbidden).await;
                    let pause = if forbidden == reported && session.is_some() { seconds(RENEWAL) } else { RETRY };
                    sleep_until(asked + pause).await;
                }
                Err(outage) => {
                    Session::end(session, shown).await;
                    self.note(shown, &outage).await;
                    let until = Instant::now() + RETRY;
                    // The next attempt may take seconds, which a canary must not have beyond its thirty.
                    if lost_at <= until + heartbeat::TIMEOUT {
                        sleep_until(lost_at).await;
                        self.withdraw(&own, |_| true).await;
                    }
                    sleep_until(until).await;
                }
            }
        }
    }

    /// Takes the shares back where the agent is in contact and still cannot act, so that no abort would take effect (L28). Brings the
    /// namespaces that are `forbidden` to it up to date.
    async fn protect_users(
        &self,
        own: &KubeStore,
        session: &mut Option<Session>,
        shown: &Shown,
        forbidden: &mut Vec<String>,
    ) {
        let Some(running) = session.as_mut().filter(|session| !session.is_starting()) else { return };
        let (failed, is_stuck) = (running.try_stages().await, running.problem().is_some());
        *forbidden = running.forbidden();
        let is_cut_off = |namespace: &str| {
            let is_among = |namespaces: &[String]| namespaces.iter().any(|it| it == namespace);
            is_stuck || is_among(&failed) || is_among(forbidden) || !is_among(&self.hub.namespaces)
        };
        let due = timeout(OWN_READS, withdrawals(own, &self.hub.cluster, is_cut_off, self.context.clock.now())).await;
        if due.is_ok_and(|due| due.is_ok_and(|routes| !routes.is_empty())) {
            Session::end(session, shown).await;
            self.withdraw(own, is_cut_off).await;
        }
    }

    async fn withdraw(&self, own: &KubeStore, is_cut_off: impl Fn(&str) -> bool) {
        match withdraw_within(own, &self.hub.cluster, is_cut_off, self.context.clock.now()).await {
            Ok(routes) => {
                for route in routes {
                    warn!(%route, "without the hub, the route is switched back to the active vector");
                }
            }
            Err(error) => warn!(%error, "the share of a candidate is not taken back yet; it will be tried again"),
        }
    }

    /// Returns what tells this agent from one of the same name elsewhere, and is the same after a reinstallation.
    async fn identity(&self, shown: &Shown) -> String {
        // Delivery may list namespaces, and not get one.
        let named = ListParams::default().fields("metadata.name=kube-system");
        loop {
            match Api::<Namespace>::all(self.own.clone()).list(&named).await {
                Ok(listed) => {
                    let uid = listed.items.first().and_then(ResourceExt::uid).unwrap_or_default();
                    return format!("{uid}/{}", self.election.namespace());
                }
                Err(error) => self.note(shown, &format!("it cannot read its own cluster: {error}")).await,
            }
            sleep(RETRY).await;
        }
    }

    async fn report(&self, own: &KubeStore, session: Option<&Session>) -> Report {
        let anchors = match timeout(OWN_READS, own.list(&Query::<Anchor>::all())).await {
            Ok(listed) => listed.map_err(|error| format!("it cannot read its own cluster: {error}")),
            Err(_) => Err("the API server of its own cluster does not answer".into()),
        };
        let orphans = anchors
            .iter()
            .flat_map(|listed| &listed.items)
            .filter(|it| it.spec.orphaned && it.spec.cluster == self.hub.cluster)
            .take(MAX_ORPHANS);
        let mut report = Report::default();
        (report.protocol, report.version) = (PROTOCOL, env!("CARGO_PKG_VERSION").into());
        report.namespaces.clone_from(&self.hub.namespaces);
        report.orphans =
            orphans.map(|it| format!("{}/{}", it.namespace().unwrap_or_default(), it.spec.stage)).collect();
        report.problem = anchors.err().or_else(|| session?.problem());
        report
    }

    /// Tells the readiness probe, the log and `konfidence doctor` why there is no contact.
    async fn note(&self, shown: &Shown, outage: &str) {
        if !shown.set_outage(Some(outage)) {
            return;
        }
        if outage.is_empty() {
            info!(cluster = self.hub.cluster, "the agent is in contact with its hub");
        } else {
            warn!(cluster = self.hub.cluster, outage, "the agent has no contact with its hub");
        }
        let leases = Api::<Lease>::namespaced(self.own.clone(), self.election.namespace());
        let merge = Patch::Merge(json!({"metadata": {"annotations": {OUTAGE.name(): outage}}}));
        // Without an election there is no such Lease.
        _ = timeout(OWN_READS, leases.patch(&lease_name(NAME), &PatchParams::default(), &merge)).await;
    }
}
