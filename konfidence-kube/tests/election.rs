//! Elections on the embedded server, in virtual time.

#![allow(clippy::unwrap_used, clippy::panic, reason = "clippy knows tests by their attribute only")]

use std::sync::Arc;
use std::time::Duration;

use crate::cluster::{Call, Cluster, Fault, PROJECT, until};
use http::StatusCode;
use k8s_openapi::api::coordination::v1::Lease;
use konfidence_kube::election::{Election, campaign};
use konfidence_kube::health::Health;
use konfidence_sdk::clock::SystemClock;
use kube::api::{Patch, PatchParams, PostParams};
use kube::{Api, Client};
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

const LEASE: &str = "konfidence-promotion";

struct Candidate {
    leads: watch::Receiver<bool>,
    health: Health,
    end: CancellationToken,
    task: JoinHandle<()>,
}

impl Candidate {
    fn start(client: Client, identity: &str) -> Self {
        Self::of(client, Election::new(PROJECT, identity))
    }

    fn of(client: Client, election: Election) -> Self {
        let (sender, leads) = watch::channel(false);
        let end = CancellationToken::new();
        let health = Health::default();
        let task = tokio::spawn(campaign(
            client,
            Arc::new(SystemClock),
            election,
            LEASE.into(),
            sender,
            health.latch("lease", ""),
            end.clone(),
        ));
        Self { leads, health, end, task }
    }

    fn leads(&self) -> bool {
        *self.leads.borrow()
    }

    async fn elected(&self) {
        until("it leads", async || self.leads()).await;
    }

    async fn stop(self) {
        self.end.cancel();
        self.task.await.unwrap();
    }
}

/// Returns the test's own access to leases: unrecorded, without faults.
fn leases(cluster: &Cluster) -> Api<Lease> {
    Api::namespaced(cluster.store.client().clone(), PROJECT)
}

async fn write(cluster: &Cluster, spec: Value) {
    let merge = Patch::Merge(json!({"spec": spec}));
    leases(cluster).patch(LEASE, &PatchParams::default(), &merge).await.unwrap();
}

async fn holder(cluster: &Cluster) -> Option<String> {
    leases(cluster).get(LEASE).await.unwrap().spec?.holder_identity
}

/// Creates a lease that `other` renewed at the given time.
async fn held_by_other(cluster: &Cluster, renewed: &str) {
    let lease = json!({
        "metadata": {"name": LEASE},
        "spec": {"holderIdentity": "other", "leaseDurationSeconds": 15, "renewTime": renewed},
    });
    leases(cluster).create(&PostParams::default(), &serde_json::from_value(lease).unwrap()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_renewal_is_one_patch_and_nothing_else() {
    let cluster = Cluster::new().await;
    let candidate = Candidate::start(cluster.client(), "one");
    candidate.elected().await;
    cluster.calls();
    sleep(Duration::from_secs(61)).await;
    let words: Vec<_> = cluster.calls().iter().map(Call::summary).collect();
    assert_eq!(words, vec![format!("patch leases {LEASE}"); 6]);
    candidate.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_lease_expires_regardless_of_its_holders_clock() {
    for renewed in ["2001-01-01T00:00:00.000000Z", "2099-01-01T00:00:00.000000Z"] {
        let cluster = Cluster::new().await;
        held_by_other(&cluster, renewed).await;
        let candidate = Candidate::start(cluster.client(), "one");
        for _ in 0..5 {
            sleep(Duration::from_secs(10)).await;
            write(&cluster, json!({"renewTime": renewed, "leaseTransitions": 1})).await;
            assert!(!candidate.leads(), "{renewed}: it is renewed");
            let transitions = json!({"leaseTransitions": 0});
            write(&cluster, transitions).await;
        }
        let last_renewal = Instant::now();
        candidate.elected().await;
        let waited = last_renewal.elapsed().as_secs();
        assert_eq!(waited, 15, "{renewed}");
        candidate.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_holder_that_cannot_renew_stops_before_another_may_begin() {
    let cluster = Cluster::new().await;
    let one = Candidate::start(cluster.client(), "one");
    one.elected().await;
    let two = Candidate::start(Client::new(cluster.server.service(), "default"), "two");
    sleep(Duration::from_secs(30)).await;
    assert!(one.leads() && !two.leads());
    cluster.inject(|_| Some(Fault::Refused(StatusCode::SERVICE_UNAVAILABLE)));
    until("it gives up", async || !one.leads()).await;
    let given_up = Instant::now();
    assert!(!two.leads());
    two.elected().await;
    assert!(given_up.elapsed() >= Duration::from_secs(4), "{:?}", given_up.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_renewal_whose_answer_is_lost_costs_no_leadership() {
    let cluster = Cluster::new().await;
    let mut one = Candidate::start(cluster.client(), "one");
    one.elected().await;
    one.leads.borrow_and_update();
    cluster.inject(|call| (call.verb == "patch").then_some(Fault::AnswerLost));
    sleep(Duration::from_secs(11)).await;
    cluster.clear_faults();
    sleep(Duration::from_secs(30)).await;
    assert!(one.leads() && !one.leads.has_changed().unwrap());
    one.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_lease_taken_by_another_writer_is_not_taken_back() {
    let cluster = Cluster::new().await;
    let one = Candidate::start(cluster.client(), "one");
    one.elected().await;
    write(&cluster, json!({"holderIdentity": "other"})).await;
    sleep(Duration::from_secs(11)).await;
    assert!(!one.leads());
    one.stop().await;
    assert_eq!(holder(&cluster).await.as_deref(), Some("other"));
}

#[tokio::test(start_paused = true)]
async fn a_released_lease_is_taken_at_once_or_at_the_next_poll() {
    for (may_watch, within) in [(true, 20), (false, 2_000)] {
        let cluster = Cluster::new().await;
        cluster
            .inject(move |call| (call.verb == "watch" && !may_watch).then_some(Fault::Refused(StatusCode::FORBIDDEN)));
        let one = Candidate::start(cluster.client(), "one");
        one.elected().await;
        let two = Candidate::start(cluster.client(), "two");
        sleep(Duration::from_secs(7)).await;
        let stopped = Instant::now();
        one.stop().await;
        two.elected().await;
        assert!(stopped.elapsed().as_millis() <= within, "{:?}", stopped.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn a_longer_lease_is_renewed_less_often_and_respected() {
    let cluster = Cluster::new().await;
    let one = Candidate::of(cluster.client(), Election::new(PROJECT, "one").with_lease_seconds(90));
    one.elected().await;
    let two = Candidate::start(cluster.client(), "two");
    cluster.calls();
    sleep(Duration::from_secs(61)).await;
    assert_eq!((cluster.writes().len(), one.leads(), two.leads()), (2, true, false));
}

#[tokio::test(start_paused = true)]
async fn a_candidate_without_permission_is_not_ready() {
    for (code, remedy) in [(StatusCode::FORBIDDEN, "grant get"), (StatusCode::UNAUTHORIZED, "renew the credentials")] {
        let cluster = Cluster::new().await;
        cluster.inject(move |_| Some(Fault::Refused(code)));
        let candidate = Candidate::start(cluster.client(), "one");
        until("readiness names the lease", async || candidate.health.is_ready().1.contains(LEASE)).await;
        assert!(candidate.health.is_ready().1.contains(remedy), "{code}");
        cluster.inject(|_| None);
        candidate.elected().await;
        assert!(candidate.health.is_ready().0);
    }
}

#[tokio::test(start_paused = true)]
async fn a_candidate_in_a_missing_namespace_is_not_ready() {
    let cluster = Cluster::new().await;
    let candidate = Candidate::of(cluster.client(), Election::new("nowhere", "one"));
    until("readiness names the namespace", async || candidate.health.is_ready().1.contains("nowhere")).await;
}

#[tokio::test(start_paused = true)]
async fn a_forged_duration_holds_for_five_minutes_at_most() {
    let cluster = Cluster::new().await;
    let one = Candidate::start(cluster.client(), "one");
    one.elected().await;
    write(&cluster, json!({"holderIdentity": "nobody", "leaseDurationSeconds": i32::MAX})).await;
    sleep(Duration::from_secs(320)).await;
    assert_eq!(holder(&cluster).await.as_deref(), Some("one"));
}
