//! Tests of the binaries, from start to SIGTERM.

#![allow(clippy::unwrap_used, clippy::panic, reason = "clippy knows tests by their attribute only")]

use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use crate::cluster::{Cluster, MANAGED, PROJECT, until};
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::events::v1::Event;
use konfidence_controllers::metrics::Metrics;
use konfidence_kube::election::Election;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::types::{Stage, VectorPromotionConfig};
use kube::api::ListParams;
use kube::{Api, Client};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::process::{Child, Command};

async fn holder(client: &Client) -> Option<String> {
    let leases: Api<Lease> = Api::namespaced(client.clone(), PROJECT);
    leases.get_opt("konfidence-promotion").await.unwrap()?.spec?.holder_identity
}

async fn on_stage(cluster: &Cluster, vector: &str) -> bool {
    cluster.get::<Stage>(MANAGED, "dev").await.spec.vector == vector
}

/// Sends a GET and returns status and body.
async fn ask(address: &str, path: &str) -> (u16, String) {
    let mut socket = TcpStream::connect(address).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n");
    socket.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).await.unwrap();
    let (head, body) = answer.split_once("\r\n\r\n").unwrap();
    (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
}

async fn started(kubeconfig: &std::path::Path) -> (Child, String) {
    let mut child = Command::new(env!("CARGO_BIN_EXE_promotion-controller"))
        .args(["--listen", "127.0.0.1:0", "--namespace", PROJECT])
        .env("KUBECONFIG", kubeconfig)
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let first: Value = serde_json::from_str(&lines.next_line().await.unwrap().unwrap()).unwrap();
    let address = first["fields"]["address"].as_str().unwrap().to_owned();
    // A full pipe would block the process.
    tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
    (child, address)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_binary_promotes_reports_and_releases_its_lease() {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let server = format!("http://{}", listener.local_addr().unwrap());
    let serving = tokio::spawn({
        let server = cluster.server.clone();
        async move { server.serve(listener, std::future::pending()).await }
    });
    let directory = std::env::temp_dir().join(format!("konfidence-binary-{}", std::process::id()));
    std::fs::create_dir_all(&directory).unwrap();
    let kubeconfig = directory.join("kubeconfig");
    let config = json!({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": {"server": server}}],
        "users": [{"name": "test", "user": {}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}],
    });
    std::fs::write(&kubeconfig, config.to_string()).unwrap();

    let (mut child, address) = started(&kubeconfig).await;
    until("it is ready", async || ask(&address, "/readyz").await.0 == 200).await;
    cluster.assemble("menu:1").await;
    until("the vector is on the stage", async || on_stage(&cluster, "menu:1").await).await;
    assert_eq!(ask(&address, "/healthz").await.0, 200);
    let metrics = async || ask(&address, "/metrics").await.1;
    until("it is counted", async || metrics().await.contains("konfidence_promotions{state=\"Succeeded\"} 1")).await;
    let events: Api<Event> = Api::namespaced(cluster.store.client().clone(), PROJECT);
    let posted = async || events.list(&ListParams::default()).await.unwrap().items;
    let is_success = |event: &Event| {
        event.reporting_controller.as_deref() == Some("konfidence.cloud/promotion-controller")
            && event.reason.as_deref() == Some("PromotionSucceeded")
    };
    until("its success is posted", async || posted().await.iter().any(is_success)).await;
    assert!(holder(cluster.store.client()).await.is_some());

    // Clients that never finish their requests keep neither the probes out nor the process from ending.
    let mut stalled = Vec::new();
    for _ in 0..200 {
        let mut socket = TcpStream::connect(&address).await.unwrap();
        socket.write_all(b"GET /healthz HTTP/1.1\r\n").await.unwrap();
        stalled.push(socket);
    }
    assert_eq!(ask(&address, "/healthz").await.0, 200);
    let closed = tokio::time::timeout(Duration::from_mins(1), stalled[0].read(&mut [0])).await;
    assert!(matches!(closed, Ok(Ok(0) | Err(_))), "{closed:?}");

    let pid = child.id().unwrap().to_string();
    assert!(Command::new("kill").args(["-TERM", &pid]).status().await.unwrap().success());
    let ended = tokio::time::timeout(Duration::from_mins(2), child.wait()).await.unwrap().unwrap();
    assert!(ended.success(), "{ended}");
    assert_eq!(holder(cluster.store.client()).await, None);
    std::fs::remove_dir_all(&directory).unwrap();
    serving.abort();
}

fn elected(cluster: &Cluster, identity: &str, metrics: &Metrics) -> crate::cluster::Running {
    let (election, metrics) = (Election::new(PROJECT, identity), Arc::new(metrics.clone()));
    cluster.run(|process| process.with(Promotions::default()).with_election(election).with_telemetry(metrics))
}

#[tokio::test(start_paused = true)]
async fn a_standby_is_ready_and_idle_and_a_successor_takes_over() {
    let (active, idle) = (Metrics::default(), Metrics::default());
    let cluster = Cluster::new().await;
    cluster.flow().await;
    let one = elected(&cluster, "one", &active);
    until("one leads", async || holder(cluster.store.client()).await.as_deref() == Some("one")).await;
    cluster.assemble("menu:1").await;
    until("the vector is on the stage", async || on_stage(&cluster, "menu:1").await).await;

    let standby = elected(&cluster, "standby", &idle);
    until("the one standing by is ready", async || standby.health.is_ready().0).await;
    cluster.assemble("menu:2").await;
    until("the vector is on the stage", async || on_stage(&cluster, "menu:2").await).await;
    assert!(!idle.text().unwrap().contains("konfidence_reconciles_total{"), "it stands by");
    standby.stop().await;
    assert_eq!(holder(cluster.store.client()).await.as_deref(), Some("one"), "a standby releases nothing");

    one.stop().await;
    assert_eq!(holder(cluster.store.client()).await, None);
    cluster.assemble("menu:3").await;
    let next = elected(&cluster, "next", &active);
    until("the next one promotes", async || on_stage(&cluster, "menu:3").await).await;
    next.stop().await;
}

#[tokio::test]
async fn a_wrong_command_line_is_shown_escaped() {
    for binary in [env!("CARGO_BIN_EXE_promotion-controller"), env!("CARGO_BIN_EXE_konfidence-controllers")] {
        let ended = Command::new(binary).arg("--name=a").arg("--oven\nerror: forged\u{202e}").output().await.unwrap();
        let stderr = String::from_utf8(ended.stderr).unwrap();
        assert_eq!(ended.status.code(), Some(2), "{stderr}");
        let first = r"error: unexpected argument '--oven\nerror: forged\u{202e}' found";
        assert_eq!(stderr.lines().next(), Some(first), "{stderr}");
    }
}

#[tokio::test]
async fn p62_namespaces_that_would_mislead_are_refused() {
    for (binary, flag, message) in [
        (env!("CARGO_BIN_EXE_upgrade-controller"), "--snapshot-namespace=", "a namespace has 1 to 63"),
        (env!("CARGO_BIN_EXE_promotion-controller"), "--namespaces=", "a namespace has 1 to 63"),
        (env!("CARGO_BIN_EXE_upgrade-controller"), "--namespaces=bakery", "have to see all"),
        (env!("CARGO_BIN_EXE_landscape-controller"), "--namespaces=bakery", "have to see all"),
    ] {
        let ended = Command::new(binary).arg(flag).env("KUBECONFIG", "/dev/null").output().await.unwrap();
        assert!(String::from_utf8_lossy(&ended.stderr).contains(message), "{ended:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn p62_a_confined_process_stays_in_its_namespaces() {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    cluster.assemble("menu:1").await;
    for (namespaces, status) in [
        (["default", MANAGED], r#"{"observedGeneration":-1}"#),
        (["default", PROJECT], "add bakery-eu to --namespaces"),
        ([PROJECT, MANAGED], "PromotionSucceeded"),
    ] {
        let running = cluster.run(|process| process.with(Promotions::default()).with_namespaces(namespaces));
        crate::cluster::rest().await;
        let stored = json!(cluster.get::<VectorPromotionConfig>(PROJECT, "menu-to-dev").await.status).to_string();
        assert!(stored.contains(status), "{stored}");
        // Only a list across the namespaces leads from a Stage to its config.
        cluster.change::<Stage>(MANAGED, "dev", json!({"spec": {"vector": "menu:0"}})).await;
        crate::cluster::rest().await;
        running.stop().await;
        for call in cluster.calls() {
            let is_global = ["namespaces", "customresourcedefinitions"].contains(&&*call.resource) && !call.writes();
            assert!(is_global || namespaces.contains(&&*call.namespace), "{call:?}");
        }
    }
    assert!(on_stage(&cluster, "menu:1").await);
}

#[tokio::test(start_paused = true)]
async fn p62_a_forbidden_namespace_stops_no_other() {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    cluster.assemble("menu:1").await;
    cluster.inject(|call| {
        (call.namespace == "cafe").then_some(crate::cluster::Fault::Refused(http::StatusCode::FORBIDDEN))
    });
    let running = cluster.run(|it| it.with(Promotions::default()).with_namespaces([PROJECT, MANAGED, "cafe"]));
    crate::cluster::rest().await;
    cluster.change::<Stage>(MANAGED, "dev", json!({"spec": {"vector": "menu:0"}})).await;
    crate::cluster::rest().await;
    assert!(on_stage(&cluster, "menu:1").await && !running.health.is_ready().0);
    cluster.clear_faults();
    running.ready().await;
}

#[tokio::test(start_paused = true)]
async fn p62_a_config_reports_a_lost_role_until_it_is_back() {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    let running = cluster.run(|it| it.with(Promotions::default()).with_namespaces([PROJECT, MANAGED]));
    running.ready().await;
    cluster.inject(|call| (call.namespace == MANAGED).then_some(crate::cluster::Fault::NoRole));
    tokio::time::sleep(std::time::Duration::from_mins(5)).await;
    let status = json!(cluster.get::<VectorPromotionConfig>(PROJECT, "menu-to-dev").await.status).to_string();
    assert!(status.contains("LandscapeNotReady"), "{status}");
    cluster.assemble("menu:1").await;
    cluster.clear_faults();
    until("the vector is on the stage", async || on_stage(&cluster, "menu:1").await).await;
}

#[tokio::test(start_paused = true)]
async fn p62_a_name_that_cannot_be_read_uses_up_no_sequence() {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    cluster.assemble("menu:1").await;
    let is_denied =
        |call: &crate::cluster::Call| call.resource == "vectorpromotions" && ["get", "watch"].contains(&call.verb);
    // Without a delay, a stream of writes would stop the virtual clock.
    let slow =
        |call: &crate::cluster::Call| call.writes().then_some(crate::cluster::Fault::Slow(Duration::from_secs(1)));
    cluster.inject(move |call| if is_denied(call) { Some(crate::cluster::Fault::NoRole) } else { slow(call) });
    let running = cluster.run(|it| it.with(Promotions::default()).with_namespaces([PROJECT, MANAGED]));
    tokio::time::sleep(Duration::from_mins(2)).await;
    assert!(!running.health.is_ready().0);
    cluster.clear_faults();
    until("the vector is on the stage", async || on_stage(&cluster, "menu:1").await).await;
    crate::cluster::rest().await;
    let config = cluster.get::<VectorPromotionConfig>(PROJECT, "menu-to-dev").await;
    assert_eq!(json!(config.status)["sequence"], 1);
}
