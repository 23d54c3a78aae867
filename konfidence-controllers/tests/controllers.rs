//! Tests of the controllers on the embedded server, in virtual time.

#![allow(clippy::unwrap_used, clippy::panic, reason = "clippy knows tests by their attribute only")]

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::cluster::{Call, Cluster, Fault, MANAGED, PROJECT, Running, rest, until};
use http::StatusCode;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::Namespace;
use konfidence_controllers::metrics::Metrics;
use konfidence_kube::election::Election;
use konfidence_kube::process::{self, Process};
use konfidence_sdk::kernel::{Permission, permissions};
use konfidence_sdk::landscape::Landscapes;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::Key;
use konfidence_sdk::types::{
    Landscape, LandscapeSpec, SourceRef, Stage, StageSpec, TargetRef, VectorPromotion, VectorPromotionConfig,
    VectorPromotionConfigSpec, condition, crds,
};
use kube::ResourceExt;
use serde_json::json;
use tokio::time::Instant;

fn promotion(process: Process) -> Process {
    process.with(Promotions::default())
}

fn landscape(process: Process) -> Process {
    process.with(Landscapes::default())
}

/// Returns a cluster with one flow, and its controller of promotions at rest.
async fn flow_at_rest() -> (Cluster, Running) {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    let running = cluster.run(promotion);
    running.ready().await;
    rest().await;
    (cluster, running)
}

/// Returns a cluster in which the Landscape `eu` has just been created, and its controller.
async fn new_landscape() -> (Cluster, Running) {
    let cluster = Cluster::new().await;
    let running = cluster.run(landscape);
    running.ready().await;
    let mut object = Landscape::new("eu", LandscapeSpec::default());
    object.metadata.namespace = Some(PROJECT.into());
    cluster.create(&object).await;
    (cluster, running)
}

async fn vector(cluster: &Cluster, stage: &str) -> String {
    cluster.get::<Stage>(MANAGED, stage).await.spec.vector.clone()
}

#[tokio::test(start_paused = true)]
async fn c1_a_promotion_costs_five_writes_and_no_read() {
    let (cluster, running) = flow_at_rest().await;
    cluster.calls();

    cluster.assemble("menu:1").await;
    rest().await;
    let calls = cluster.calls();
    let (events, rest): (Vec<_>, Vec<_>) = calls.iter().partition(|call| call.resource == "events");
    let rest: Vec<_> = rest.into_iter().map(Call::summary).collect();
    assert_eq!(
        rest,
        [
            "create vectorpromotions",
            "patch vectorpromotions/status menu-to-dev-1",
            "patch stages dev",
            "patch vectorpromotions/status menu-to-dev-1",
            "patch vectorpromotionconfigs/status menu-to-dev",
        ]
    );
    assert_eq!(vector(&cluster, "dev").await, "menu:1");
    assert_eq!(cluster.states().await, ["Succeeded"]);
    // No event request on the path before the Stage is written.
    let stage = calls.iter().position(|call| call.resource == "stages").unwrap();
    let event = calls.iter().position(|call| call.resource == "events").unwrap();
    assert!(stage < event && !events.is_empty(), "{calls:?}");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn the_watch_events_of_own_writes_cause_no_further_pass() {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    // Each event arrives after the response to its write.
    cluster.inject(|call| (call.verb == "watch").then_some(Fault::Late(Duration::from_millis(5))));
    let (running, metrics) = run_counted(&cluster);
    running.ready().await;
    rest().await;
    let before = reconciles(&metrics);
    cluster.assemble("menu:1").await;
    rest().await;
    assert_eq!(cluster.states().await, ["Succeeded"]);
    assert_eq!(reconciles(&metrics) - before, 1);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn p64_a_project_is_served_while_later_ones_are_listed() {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    let spec = VectorPromotionConfigSpec::new(SourceRef::template("menu"), TargetRef::stage("eu", "dev"));
    let mut config = VectorPromotionConfig::new("soup", spec);
    config.metadata.namespace = Some("default".into());
    cluster.create(&config).await;
    for number in 0..500 {
        let mut stage = Stage::new(&format!("pot-{number}"), StageSpec::default());
        stage.metadata.namespace = Some("default".into());
        cluster.create(&stage).await;
    }
    // Second pages never arrive.
    let pages = AtomicUsize::new(0);
    cluster.inject(move |call| {
        let is_page = call.verb == "list" && call.resource == "stages";
        (is_page && pages.fetch_add(1, Ordering::Relaxed) % 2 == 1).then_some(Fault::Slow(Duration::from_hours(24)))
    });
    let running = cluster.run(|process| promotion(process).with_election(Election::new(PROJECT, "one")));
    for published in ["menu:1", "menu:2"] {
        cluster.assemble(published).await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(vector(&cluster, "dev").await, published);
    }
    let is_decided = async || {
        let config = cluster.get::<VectorPromotionConfig>("default", "soup").await;
        config.status.as_ref().is_some_and(|status| !status.conditions.is_empty())
    };
    assert!(!running.health.is_ready().0 && !is_decided().await);
    tokio::time::sleep(Duration::from_secs(90)).await;
    let lease = cluster.get::<Lease>(PROJECT, "konfidence-promotion").await;
    assert_eq!(lease.spec.as_ref().unwrap().holder_identity, None, "it has resigned");
    cluster.clear_faults();
    running.ready().await;
    until("the later project is served", is_decided).await;
}

#[tokio::test(start_paused = true)]
async fn p50_half_a_day_at_rest_costs_no_write_and_no_read() {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    cluster.config("menu-to-test", "test", Some(true)).await;
    cluster.stage("test").await;
    let (running, metrics) = run_counted(&cluster);
    for vector in ["menu:1", "menu:2"] {
        cluster.assemble(vector).await;
        rest().await;
    }
    cluster.calls();
    let before = reconciles(&metrics);
    tokio::time::sleep(Duration::from_hours(12)).await;
    let (watches, others): (Vec<_>, Vec<_>) = cluster.calls().into_iter().partition(|call| call.verb == "watch");
    assert_eq!(others, []);
    assert!(!watches.is_empty());
    // Resyncs did happen: a lost event would have been repaired.
    let passes = reconciles(&metrics) - before;
    assert!((18..=32).contains(&passes), "{passes} passes at two configs in half a day");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn noise_does_not_shorten_the_back_off_of_a_failed_write() {
    let (cluster, running) = flow_at_rest().await;
    cluster.inject(|call| {
        let fails = call.verb == "create" && call.resource == "vectorpromotions";
        fails.then_some(Fault::Refused(StatusCode::SERVICE_UNAVAILABLE))
    });
    cluster.assemble("menu:1").await;
    cluster.calls();
    for n in 0..132 {
        let note = json!({"metadata": {"annotations": {"bakery.example/note": n.to_string()}}});
        cluster.change::<VectorPromotionConfig>(PROJECT, "menu-to-dev", note).await;
        tokio::time::sleep(Duration::from_millis(75)).await;
    }
    let tries = cluster.writes().iter().filter(|write| *write == "create vectorpromotions").count();
    // At once, and after half a second, one, two and four.
    assert!((2..=6).contains(&tries), "{tries} tries");

    // A relevant change does shorten it.
    cluster.clear_faults();
    cluster.assemble("menu:2").await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(vector(&cluster, "dev").await, "menu:2");
    running.stop().await;
}

/// Runs the promotion domain with metrics.
fn run_counted(cluster: &Cluster) -> (Running, Metrics) {
    let metrics = Metrics::default();
    let promotions = metrics.instrument(Promotions::default());
    (cluster.run(|process| process.with(promotions).with_telemetry(Arc::new(metrics.clone()))), metrics)
}

fn reconciles(metrics: &Metrics) -> u64 {
    let text = metrics.text().unwrap();
    let line = "konfidence_reconciles_total{domain=\"promotion\",outcome=\"rest\"} ";
    text.lines().find_map(|it| it.strip_prefix(line)).map_or(0, |count| count.parse().unwrap())
}

#[tokio::test(start_paused = true)]
async fn c2_a_burst_of_a_hundred_vectors_executes_a_few() {
    let (cluster, running) = flow_at_rest().await;
    // Without latency each vector would be executed before the next one arrives.
    cluster.inject(|_| Some(Fault::Slow(Duration::from_millis(5))));
    cluster.calls();
    for n in 1..=100 {
        cluster.assemble(&format!("menu:{n}")).await;
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    rest().await;
    assert_eq!(vector(&cluster, "dev").await, "menu:100");
    let writes = cluster.writes();
    let count = |what: &str| writes.iter().filter(|write| write.starts_with(what)).count();
    let executed = count("patch stages dev");
    assert!(executed <= 20, "{executed} of 100 were executed");
    let created = count("create vectorpromotions");
    // A superseded one costs its create and one status write, an executed one two, the config its own.
    assert!(count("patch vectorpromotions/status") <= created + executed, "{writes:?}");
    assert!(count("patch vectorpromotionconfigs/status") <= executed + 2, "{writes:?}");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn p49_an_approval_is_executed_at_once_and_counted() {
    let cluster = Cluster::new().await;
    cluster.landscape().await;
    cluster.stage("dev").await;
    cluster.template("menu").await;
    cluster.config("menu-to-dev", "dev", Some(true)).await;
    let (running, metrics) = run_counted(&cluster);
    running.ready().await;
    rest().await;
    for n in 1..=3 {
        cluster.assemble(&format!("menu:{n}")).await;
    }
    rest().await;
    assert_eq!(cluster.states().await, ["Waiting", "Waiting", "Waiting"]);
    let second = Key::of(&*cluster.promotions().await[1]);
    Promotions::over(cluster.store.clone()).with_clock(cluster.clock).approve(&second, "baker").await.unwrap();
    let start = Instant::now();
    until("the vector is on the stage", async || vector(&cluster, "dev").await == "menu:2").await;
    assert!(start.elapsed() < Duration::from_secs(1));
    rest().await;
    assert_eq!(cluster.states().await, ["Superseded", "Succeeded", "Waiting"]);
    let text = metrics.text().unwrap();
    assert!(text.contains("konfidence_promotions{state=\"Waiting\"} 1"), "{text}");
    assert!(text.contains("konfidence_approval_wait_seconds_count 1"), "{text}");
    assert!(text.contains("konfidence_promotion_transitions_total{reason=\"PromotionSuperseded\"} 1"), "{text}");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn p3_a_config_follows_its_references_without_polling() {
    let cluster = Cluster::new().await;
    cluster.config("menu-to-dev", "dev", None).await;
    let running = cluster.run(promotion);
    running.ready().await;
    let reason = async || {
        let config = cluster.get::<VectorPromotionConfig>(PROJECT, "menu-to-dev").await;
        let ready = config.status.as_ref().and_then(|status| condition(&status.conditions, "Ready").cloned());
        ready.map(|ready| ready.reason).unwrap_or_default()
    };
    let becomes = async |wanted: &str| {
        let start = Instant::now();
        until(wanted, async || reason().await == wanted).await;
        assert!(start.elapsed() < Duration::from_millis(200), "{wanted} after {:?}", start.elapsed());
    };
    becomes("LandscapeNotFound").await;
    cluster.landscape().await;
    becomes("StageNotFound").await;
    cluster.stage("dev").await;
    becomes("SourceNotFound").await;
    cluster.template("menu").await;
    becomes("TargetResolved").await;
    cluster.delete::<Stage>(MANAGED, "dev").await;
    becomes("StageNotFound").await;
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn crds_that_come_late_are_waited_for_and_named() {
    let cluster = Cluster::with_crds(vec![]).await;
    let running = cluster.run(promotion);
    rest().await;
    let (ready, text) = running.health.is_ready();
    assert!(!ready);
    assert!(text.contains("CRD stages.konfidence.cloud is not installed"), "{text}");
    assert!(running.health.is_alive().0, "a missing CRD is nothing that a restart would repair");

    let mut older = crds::all();
    for crd in older.iter_mut().filter(|crd| crd.spec.names.kind == "VectorPromotionConfig") {
        let schema = crd.spec.versions[0].schema.as_mut().unwrap().open_api_v3_schema.as_mut().unwrap();
        schema.properties.as_mut().unwrap().get_mut("spec").unwrap().properties.as_mut().unwrap().remove("suspend");
    }
    let api = kube::Api::all(cluster.store.client().clone());
    for crd in &older {
        api.create(&kube::api::PostParams::default(), crd).await.unwrap();
    }
    tokio::time::sleep(Duration::from_mins(1)).await;
    let (ready, text) = running.health.is_ready();
    assert!(!ready && text.contains("lacks spec.suspend: install the CRDs of this release"), "{text}");

    let ours = crds::all();
    let ours = ours.iter().find(|crd| crd.spec.names.kind == "VectorPromotionConfig").unwrap();
    let patch = kube::api::Patch::Merge(json!({"spec": ours.spec}));
    api.patch(&ours.name_any(), &kube::api::PatchParams::default(), &patch).await.unwrap();
    running.ready().await;
    cluster.flow().await;
    cluster.assemble("menu:1").await;
    until("the vector is on the stage", async || vector(&cluster, "dev").await == "menu:1").await;
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn r60_a_namespace_is_created_and_then_costs_no_write() {
    let (cluster, running) = new_landscape().await;
    let managed = async || {
        let landscape = cluster.find::<Landscape>(PROJECT, "eu").await;
        landscape.and_then(|landscape| landscape.status.as_ref()?.namespace.clone())
    };
    until("the namespace is on record", async || managed().await.is_some()).await;
    assert_eq!(managed().await.as_deref(), Some("kden-l-eu-qzrh65pn"));
    rest().await;
    cluster.calls();
    tokio::time::sleep(Duration::from_hours(5)).await;
    assert_eq!(cluster.writes(), Vec::<String>::new());

    cluster.delete::<Landscape>(PROJECT, "eu").await;
    until("the landscape is gone", async || cluster.find::<Landscape>(PROJECT, "eu").await.is_none()).await;
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_stop_drains_and_posts_the_last_events() {
    let (cluster, running) = flow_at_rest().await;
    cluster.inject(|call| call.writes().then_some(Fault::Slow(Duration::from_millis(500))));
    cluster.assemble("menu:1").await;
    until("it is started", async || cluster.states().await == ["InProgress"]).await;
    cluster.calls();
    running.stop().await;
    assert_eq!(vector(&cluster, "dev").await, "menu:1");
    assert_eq!(cluster.states().await, ["Succeeded"]);
    let events = cluster.calls().iter().filter(|call| call.resource == "events").count();
    assert_eq!(events, 1, "its success");
    // No task is left running.
    cluster.assemble("menu:2").await;
    cluster.calls();
    tokio::time::sleep(Duration::from_hours(3)).await;
    assert_eq!(cluster.calls(), []);
}

#[tokio::test(start_paused = true)]
async fn p38_a_refusing_stage_costs_few_promotions_an_hour() {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    let running = cluster.run(promotion);
    running.ready().await;
    cluster.inject(|call| {
        (call.verb == "patch" && call.resource == "stages").then_some(Fault::Refused(StatusCode::FORBIDDEN))
    });
    cluster.assemble("menu:1").await;
    tokio::time::sleep(Duration::from_hours(1)).await;
    let states = cluster.states().await;
    assert!((4..=8).contains(&states.len()), "{states:?}");
    let writes = cluster.writes();
    assert!(writes.len() <= 6 * states.len(), "{} writes for {} promotions", writes.len(), states.len());
    // The source's next vector does not wait for the delay, and heals it all once the Stage takes writes again.
    cluster.clear_faults();
    cluster.assemble("menu:2").await;
    rest().await;
    assert_eq!(vector(&cluster, "dev").await, "menu:2");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_outage_of_an_hour_backs_off_and_loses_nothing() {
    let (cluster, running) = flow_at_rest().await;
    cluster.calls();
    cluster.inject(|_| Some(Fault::Refused(StatusCode::SERVICE_UNAVAILABLE)));
    cluster.assemble("menu:1").await;
    tokio::time::sleep(Duration::from_hours(1)).await;
    // Eleven watches, of six kinds and five definitions, each with a back-off of at least 30 s in the end.
    let asked = cluster.calls().len();
    assert!(asked < 1500, "{asked} requests in an hour");
    assert!(running.health.is_alive().0, "nothing that a restart would repair");
    cluster.clear_faults();
    let start = Instant::now();
    until("the vector is on the stage", async || vector(&cluster, "dev").await == "menu:1").await;
    assert!(start.elapsed() <= Duration::from_mins(1), "{:?}", start.elapsed());
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn c3_a_change_reconciles_only_its_own_config() {
    let cluster = Cluster::new().await;
    cluster.flow().await;
    for n in 0..100 {
        cluster.stage(&format!("kiosk-{n}")).await;
        cluster.template(&format!("snack-{n}")).await;
        let spec = VectorPromotionConfigSpec::new(
            SourceRef::template(format!("snack-{n}")),
            TargetRef::stage("eu", format!("kiosk-{n}")),
        );
        let mut config = VectorPromotionConfig::new(&format!("snack-{n}"), spec);
        config.metadata.namespace = Some(PROJECT.into());
        cluster.create(&config).await;
    }
    let (running, metrics) = run_counted(&cluster);
    running.ready().await;
    rest().await;
    let before = reconciles(&metrics);
    assert!(before >= 101);
    cluster.assemble("menu:1").await;
    rest().await;
    let passes = reconciles(&metrics) - before;
    // One that promotes, and a few that its own writes trigger.
    assert!((1..=6).contains(&passes), "{passes} passes");
    assert_eq!(cluster.states().await, ["Succeeded"]);
    running.stop().await;
}

/// Over a whole life cycle, the requests use every declared permission and no other.
#[tokio::test(start_paused = true)]
async fn promotion_uses_exactly_its_permissions() {
    let cluster = Cluster::new().await;
    let running = cluster.run(promotion);
    running.ready().await;
    cluster.flow().await;
    for n in 1..=14 {
        cluster.assemble(&format!("menu:{n}")).await;
        rest().await;
    }
    // The newest success is gone: the views do not vouch for each other, so the next one is created after live reads (R11).
    let newest = cluster.promotions().await.last().unwrap().name_any();
    cluster.delete::<VectorPromotion>(PROJECT, &newest).await;
    cluster.assemble("menu:15").await;
    rest().await;
    // A Stage that cannot be written for a while: attempts, and the fence at the deadline (P36, P37).
    cluster.inject(|call| {
        (call.verb == "patch" && call.resource == "stages").then_some(Fault::Refused(StatusCode::SERVICE_UNAVAILABLE))
    });
    cluster.assemble("menu:16").await;
    tokio::time::sleep(Duration::from_mins(6)).await;
    cluster.clear_faults();
    tokio::time::sleep(Duration::from_mins(10)).await;
    assert_eq!(vector(&cluster, "dev").await, "menu:16");
    running.stop().await;
    let asked = requests(&cluster.calls());
    assert_eq!(asked, table(&[permissions(&Promotions::default()), process::permissions()]));
}

#[tokio::test(start_paused = true)]
async fn r60_landscapes_use_exactly_their_permissions() {
    let (cluster, running) = new_landscape().await;
    rest().await;
    let drifted = json!({"metadata": {"labels": {"konfidence.cloud/type": "bread"}}});
    cluster.change::<Namespace>("", "kden-l-eu-qzrh65pn", drifted).await;
    rest().await;
    let namespace = cluster.get::<Namespace>("", "kden-l-eu-qzrh65pn").await;
    assert_eq!(namespace.labels()["konfidence.cloud/type"], "landscape");
    cluster.delete::<Landscape>(PROJECT, "eu").await;
    rest().await;
    running.stop().await;
    let mut asked = requests(&cluster.calls());
    // This domain emits no events.
    asked.insert("create /events".to_owned());
    // The chart grants this one only on request (R63).
    assert!(asked.remove("list /secrets"));
    assert_eq!(asked, table(&[permissions(&Landscapes::default()), process::permissions()]));
}

/// A user who may write the status can store an invalid name; that must not block the Landscape.
#[tokio::test(start_paused = true)]
async fn r60_an_invalid_recorded_namespace_is_corrected() {
    let (cluster, running) = new_landscape().await;
    rest().await;
    for forged in ["..", "a/b", "A B"] {
        cluster.change_status::<Landscape>(PROJECT, "eu", json!({"status": {"namespace": forged}})).await;
        rest().await;
        let landscape = cluster.get::<Landscape>(PROJECT, "eu").await;
        let recorded = landscape.status.as_ref().and_then(|status| status.namespace.as_deref());
        assert_eq!(recorded, Some("kden-l-eu-qzrh65pn"), "{forged}");
    }
    running.stop().await;
}

fn requests(calls: &[Call]) -> BTreeSet<String> {
    calls.iter().map(Call::right).collect()
}

fn table(tables: &[BTreeSet<Permission>]) -> BTreeSet<String> {
    let rows = tables.iter().flatten();
    rows.flat_map(|row| row.verbs.iter().map(|verb| format!("{} {}/{}", verb.as_str(), row.group, row.resource)))
        .collect()
}
