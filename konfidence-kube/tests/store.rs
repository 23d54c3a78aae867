//! The store over the Kubernetes API, against the embedded server.

#![allow(clippy::unwrap_used, clippy::panic, reason = "clippy knows tests by their attribute only")]

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::cluster::{Call, Cluster, Fault, MANAGED, PROJECT, until};
use axum::body::Body;
use axum::extract::Request;
use axum::middleware::{self, Next};
use futures::TryStreamExt;
use http::StatusCode;
use konfidence_kube::events::PostedEvents;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::event::{Event, EventSink};
use konfidence_sdk::store::{
    Key, ObjectRef, ObjectStore, ObjectWatch, Patch, Precondition, Query, StoreError, Version,
};
use konfidence_sdk::types::{Landscape, Stage, VectorPromotion, VectorTemplate, crds};
use konfidence_sdk_core::indexes::{LANDSCAPES_BY_NAMESPACE, PROMOTIONS_BY_CONFIG, PROMOTIONS_BY_TARGET};
use kube::ResourceExt;
use serde_json::{Value, json};
use tokio::time::Instant;

fn wants(stage: &Stage, vector: &str) -> Patch<Stage> {
    Patch::new(Version::of(stage), json!({"spec": {"vector": vector}}))
}

fn dev() -> Key<Stage> {
    Key::new(MANAGED, "dev")
}

/// Returns a cached store whose watch of Stages is delayed.
async fn late(cluster: &Cluster, by: Duration) -> KubeStore {
    let store = KubeStore::cached(cluster.client());
    cluster.inject(move |call| (call.verb == "watch" && call.resource == "stages").then_some(Fault::Late(by)));
    store.filled::<Stage>().await;
    store
}

#[tokio::test(start_paused = true)]
async fn r1_a_read_after_a_write_waits_without_a_request() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let store = late(&cluster, Duration::from_millis(300)).await;
    let stage = store.get(&dev()).await.unwrap().unwrap();
    cluster.calls();

    let written = store.patch(&dev(), &wants(&stage, "v1")).await.unwrap();
    let start = Instant::now();
    assert_eq!(store.get(&dev()).await.unwrap().unwrap(), written);
    assert_eq!(start.elapsed().as_millis(), 300);
    assert_eq!(cluster.writes(), ["patch stages dev"]);
    assert_eq!(store.list(&Query::within(MANAGED)).await.unwrap().items, [written]);
    assert!(cluster.calls().is_empty());
}

#[tokio::test(start_paused = true)]
async fn r1_reads_of_other_objects_do_not_wait() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    cluster.stage("test").await;
    let store = late(&cluster, Duration::from_secs(5)).await;
    let stage = store.get(&dev()).await.unwrap().unwrap();
    store.patch(&dev(), &wants(&stage, "v1")).await.unwrap();
    let start = Instant::now();
    store.get(&Key::<Stage>::new(MANAGED, "test")).await.unwrap().unwrap();
    store.list(&Query::<Stage>::within(PROJECT)).await.unwrap();
    assert_eq!(start.elapsed().as_millis(), 0);
    assert_eq!(store.without_write_barrier().get(&dev()).await.unwrap().unwrap(), stage);
}

#[tokio::test(start_paused = true)]
async fn r1_a_dead_watch_fails_reads_and_is_replaced() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let store = late(&cluster, Duration::from_hours(9)).await;
    let stage = store.get(&dev()).await.unwrap().unwrap();
    let written = store.patch(&dev(), &wants(&stage, "v1")).await.unwrap();
    let error = store.get(&dev()).await.unwrap_err();
    assert!(matches!(error, StoreError::Unavailable { .. }), "{error}");
    // A live read does not wait.
    assert_eq!(store.get_live(&dev()).await.unwrap().unwrap(), written);
    until("it is listed again", async || store.get(&dev()).await.is_ok()).await;
    assert_eq!(store.get(&dev()).await.unwrap().unwrap(), written);
}

#[tokio::test(start_paused = true)]
async fn p66_a_watch_that_ends_at_once_or_hangs_fails_and_backs_off() {
    for fault in [Fault::Empty, Fault::Slow(Duration::from_hours(1)), Fault::Refused(StatusCode::GATEWAY_TIMEOUT)] {
        let cluster = Cluster::new().await;
        cluster.inject(move |call| (call.verb == "watch").then_some(fault));
        let store = KubeStore::cached(cluster.client());
        store.filled::<Stage>().await;
        tokio::time::sleep(Duration::from_secs(4)).await;
        assert!(store.get(&dev()).await.is_err(), "{fault:?}");
        tokio::time::sleep(Duration::from_mins(1)).await;
        assert!(cluster.calls().len() < 40, "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stream_pauses_between_watches_that_end_at_once() {
    let cluster = Cluster::new().await;
    let ended = AtomicUsize::new(0);
    cluster.inject(move |call| {
        (call.verb == "watch" && ended.fetch_add(1, Ordering::Relaxed) < 10).then_some(Fault::Empty)
    });
    let mut stream = KubeStore::direct(cluster.client()).watch(&Query::<Stage>::all(), None).await.unwrap();
    cluster.stage("dev").await;
    let start = Instant::now();
    assert!(stream.try_next().await.unwrap().is_some());
    assert_eq!(start.elapsed().as_secs(), 5);
}

#[tokio::test(start_paused = true)]
async fn p66_nothing_is_read_between_a_lost_write_and_the_next_list() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let store = late(&cluster, Duration::from_hours(1)).await;
    crate::cluster::rest().await;
    store.patch(&dev(), &wants(&store.get(&dev()).await.unwrap().unwrap(), "v1")).await.unwrap();
    cluster.inject(|call| (call.verb == "list").then_some(Fault::Slow(Duration::from_secs(45))));
    assert!(store.get(&dev()).await.is_err());
    for is_listed in [false, false, true] {
        tokio::time::sleep(Duration::from_secs(20)).await;
        assert_eq!(store.get(&Key::<Stage>::new(MANAGED, "other")).await.is_ok(), is_listed);
    }
}

#[tokio::test(start_paused = true)]
async fn a_read_that_times_out_does_not_cancel_a_slow_list() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    cluster.inject(|call| (call.verb == "list").then_some(Fault::Slow(Duration::from_secs(45))));
    let store = KubeStore::cached(cluster.client());
    drop(store.changes::<Stage>());
    assert!(store.get(&dev()).await.is_err());
    assert!(store.get(&dev()).await.unwrap().is_some());
    crate::cluster::rest().await;
    assert_eq!(cluster.calls().iter().filter(|call| call.verb == "list").count(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_read_after_a_conflict_returns_the_newer_version() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let store = late(&cluster, Duration::from_millis(700)).await;
    let stale = store.get(&dev()).await.unwrap().unwrap();
    cluster.change::<Stage>(MANAGED, "dev", json!({"spec": {"vector": "by hand"}})).await;

    let error = store.patch(&dev(), &wants(&stale, "v1")).await.unwrap_err();
    assert!(matches!(error, StoreError::Conflict { .. }), "{error}");
    let start = Instant::now();
    let newer = store.get(&dev()).await.unwrap().unwrap();
    assert_eq!(start.elapsed().as_millis(), 700);
    store.patch(&dev(), &wants(&newer, "v1")).await.unwrap();
    assert_eq!(cluster.writes(), ["patch stages dev", "patch stages dev"]);
}

#[tokio::test(start_paused = true)]
async fn a_write_with_a_lost_response_is_not_repeated() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let store = KubeStore::cached(cluster.client());
    let stage = store.get(&dev()).await.unwrap().unwrap();
    cluster.inject(|call| (call.verb == "patch").then_some(Fault::AnswerLost));
    cluster.calls();
    let error = store.patch(&dev(), &wants(&stage, "v1")).await.unwrap_err();
    assert!(matches!(error, StoreError::Unavailable { .. }), "{error}");
    assert_eq!(cluster.writes(), ["patch stages dev"]);
}

#[tokio::test(start_paused = true)]
async fn a_patch_leaves_fields_that_we_do_not_know() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let labelled = json!({"metadata": {"labels": {"team": "bread"}, "finalizers": ["bakery.example/hold"]}});
    cluster.change::<Stage>(MANAGED, "dev", labelled).await;
    let store = KubeStore::cached(cluster.client());
    let stage = store.get(&dev()).await.unwrap().unwrap();
    let written = store.patch(&dev(), &wants(&stage, "v1")).await.unwrap();
    assert_eq!(written.labels()["team"], "bread");
    assert_eq!(written.finalizers(), ["bakery.example/hold"]);
}

#[tokio::test(start_paused = true)]
async fn an_unserved_kind_backs_off_and_delays_no_other() {
    let mut some = crds::all();
    some.retain(|crd| crd.spec.names.kind != "VectorTemplate");
    let cluster = Cluster::with_crds(some).await;
    cluster.stage("dev").await;
    let store = KubeStore::cached(cluster.client());
    let _changes = store.changes::<VectorTemplate>();
    let error = store.get(&Key::<VectorTemplate>::new(PROJECT, "menu")).await.unwrap_err();
    assert!(error.to_string().contains("not been filled"), "{error}");
    assert!(store.watch_error::<VectorTemplate>().is_some());

    let start = Instant::now();
    store.filled::<Stage>().await;
    cluster.change::<Stage>(MANAGED, "dev", json!({"spec": {"vector": "v1"}})).await;
    until("the change arrives", async || store.get(&dev()).await.unwrap().unwrap().spec.vector == "v1").await;
    assert!(start.elapsed() < Duration::from_millis(50), "{:?}", start.elapsed());

    cluster.calls();
    tokio::time::sleep(Duration::from_mins(10)).await;
    let calls = cluster.calls();
    let asked = calls.iter().filter(|call| call.resource == "vectortemplates").count();
    // The longest step is 30 s, with jitter up to twice that.
    assert!((5..=25).contains(&asked), "{asked} times in ten minutes");
    assert!(store.watch_error::<Stage>().is_none());
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_object_does_not_end_the_watch() {
    let mut some = crds::all();
    for crd in some.iter_mut().filter(|crd| crd.spec.names.kind == "Stage") {
        for version in &mut crd.spec.versions {
            let schema = version.schema.as_mut().unwrap().open_api_v3_schema.as_mut().unwrap();
            let spec = schema.properties.as_mut().unwrap().get_mut("spec").unwrap();
            spec.properties = None;
            spec.required = None;
            spec.x_kubernetes_validations = None;
            spec.x_kubernetes_preserve_unknown_fields = Some(true);
        }
    }
    let cluster = Cluster::with_crds(some).await;
    cluster.stage("dev").await;
    let store = KubeStore::cached(cluster.client());
    store.filled::<Stage>().await;
    cluster.change::<Stage>(MANAGED, "dev", json!({"metadata": {"labels": {"a": "b"}}})).await;
    let newer = json!({
        "apiVersion": "konfidence.cloud/v1alpha1", "kind": "Stage",
        "metadata": {"name": "newer", "namespace": MANAGED}, "spec": {"vector": {"digest": "sha256:0"}},
    });
    let path = format!("/apis/konfidence.cloud/v1alpha1/namespaces/{MANAGED}/stages");
    let request = http::Request::post(path).header("content-type", "application/json");
    store.client().request::<Value>(request.body(newer.to_string().into_bytes()).unwrap()).await.unwrap();
    cluster.stage("test").await;
    let names = async || {
        let listed = store.list(&Query::<Stage>::within(MANAGED)).await.unwrap();
        (listed.items.iter().map(|stage| stage.name_any()).collect::<Vec<_>>(), listed.unreadable.len())
    };
    until("the later object is seen", async || names().await == (vec!["dev".into(), "test".into()], 1)).await;
    assert!(matches!(store.get(&Key::<Stage>::new(MANAGED, "newer")).await, Err(StoreError::Unreadable(_))));
}

#[tokio::test(start_paused = true)]
async fn p66_a_cache_is_not_read_until_its_watch_has_resumed() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let store = KubeStore::cached(cluster.client());
    store.filled::<Stage>().await;
    cluster.inject(|call| (call.resource == "stages").then_some(Fault::Refused(StatusCode::SERVICE_UNAVAILABLE)));
    // Open watches time out first; then the server is unavailable.
    tokio::time::sleep(Duration::from_mins(5)).await;
    assert!(store.watch_error::<Stage>().is_some());
    cluster.change::<Stage>(MANAGED, "dev", json!({"spec": {"vector": "v1"}})).await;
    assert!(store.get(&dev()).await.unwrap_err().to_string().contains("the watch is failing"));
    assert!(store.without_write_barrier().get(&dev()).await.is_ok());
    cluster.clear_faults();
    until("it is read again", async || store.get(&dev()).await.is_ok()).await;
    assert_eq!(store.get(&dev()).await.unwrap().unwrap().spec.vector, "v1");
    assert!(store.watch_error::<Stage>().is_none());
}

#[tokio::test(start_paused = true)]
async fn the_answers_of_a_starting_server_cost_one_long_back_off() {
    let cluster = Cluster::new().await;
    let store = KubeStore::cached(cluster.client());
    store.filled::<Stage>().await;
    cluster.inject(|_| Some(Fault::Refused(StatusCode::BAD_GATEWAY)));
    tokio::time::sleep(Duration::from_mins(10)).await;
    let codes = Mutex::new([StatusCode::FORBIDDEN, StatusCode::TOO_MANY_REQUESTS, StatusCode::GONE].into_iter());
    cluster.inject(move |_| codes.lock().unwrap().next().map(Fault::Refused));
    tokio::time::sleep(Duration::from_secs(36)).await;
    assert_eq!(store.watch_error::<Stage>(), None);
}

#[tokio::test(start_paused = true)]
async fn p65_a_missing_role_is_a_refusal_only_while_watches_work() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let store = KubeStore::cached(cluster.client());
    store.filled::<Landscape>().await;
    let stage = store.get(&dev()).await.unwrap().unwrap();
    let by_policy = Fault::Refused(StatusCode::FORBIDDEN);
    for (fault, watches_fail, is_refusal) in
        [(Fault::NoRole, true, false), (by_policy, true, true), (Fault::NoRole, false, true)]
    {
        cluster.inject(move |call| (watches_fail || call.verb != "watch").then_some(fault));
        tokio::time::sleep(Duration::from_mins(5)).await;
        assert_eq!(store.patch(&dev(), &wants(&stage, "v1")).await.unwrap_err().is_refusal(), is_refusal);
        assert_eq!(store.list_live(&Query::<Stage>::all()).await.unwrap_err().is_refusal(), is_refusal);
    }
}

#[tokio::test(start_paused = true)]
async fn a_watch_without_a_response_or_without_events_is_replaced() {
    for fault in [Fault::Slow, Fault::Late].map(|fault| fault(Duration::from_hours(24))) {
        let cluster = Cluster::new().await;
        cluster.inject(move |call| (call.verb == "watch").then_some(fault));
        let store = KubeStore::cached(cluster.client());
        store.filled::<Stage>().await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        cluster.clear_faults();
        cluster.stage("dev").await;
        tokio::time::sleep(Duration::from_secs(80)).await;
        assert!(store.get(&dev()).await.unwrap().is_some(), "{fault:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_resumed_watch_recovers_without_a_change() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let store = KubeStore::cached(cluster.client());
    store.filled::<Stage>().await;
    let mut recoveries = store.recoveries::<Stage>().unwrap();
    cluster.inject(|call| (call.resource == "stages").then_some(Fault::Refused(StatusCode::SERVICE_UNAVAILABLE)));
    tokio::time::sleep(Duration::from_mins(5)).await;
    assert!(store.watch_error::<Stage>().is_some());
    // Lists are answered, watches are not: that is no recovery.
    cluster.inject(|call| {
        (call.resource == "stages" && call.verb == "watch").then_some(Fault::Refused(StatusCode::FORBIDDEN))
    });
    tokio::time::sleep(Duration::from_mins(5)).await;
    assert!(store.watch_error::<Stage>().is_some() && !recoveries.has_changed().unwrap());
    cluster.clear_faults();
    until("the watch is back", async || store.watch_error::<Stage>().is_none()).await;
    assert!(recoveries.has_changed().unwrap());
    recoveries.mark_unchanged();
    tokio::time::sleep(Duration::from_mins(30)).await;
    assert!(store.watch_error::<Stage>().is_none() && !recoveries.has_changed().unwrap());
}

#[tokio::test(start_paused = true)]
async fn reading_an_undeclared_kind_starts_no_watch() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let store = KubeStore::cached(cluster.client());
    let stage = store.get(&dev()).await.unwrap().unwrap();
    store.patch(&dev(), &wants(&stage, "v1")).await.unwrap();
    assert_eq!(store.get(&dev()).await.unwrap().unwrap().spec.vector, "v1");
    assert_eq!(store.list(&Query::<Stage>::within(MANAGED)).await.unwrap().items.len(), 1);
    tokio::time::sleep(Duration::from_secs(10)).await;
    let calls: Vec<_> = cluster.calls().iter().map(Call::summary).collect();
    assert_eq!(calls, ["get stages dev", "patch stages dev", "get stages dev", "list stages"]);
}

#[tokio::test(start_paused = true)]
async fn p61_a_write_has_ten_seconds_and_may_have_happened() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let store = KubeStore::cached(cluster.client());
    let stage = store.get(&dev()).await.unwrap().unwrap();
    cluster.inject(|call| (call.verb == "patch").then_some(Fault::Slow(Duration::from_secs(29))));
    let start = Instant::now();
    let error = store.patch(&dev(), &wants(&stage, "v1")).await.unwrap_err();
    assert!(matches!(error, StoreError::Unavailable { .. }), "{error}");
    assert_eq!(start.elapsed(), Duration::from_secs(10));
}

/// Returns a client and the decoded query strings of its requests.
fn listing(cluster: &Cluster) -> (kube::Client, Arc<Mutex<Vec<String>>>) {
    let queries = Arc::<Mutex<Vec<String>>>::default();
    let noted = queries.clone();
    let router = cluster.server.service().layer(middleware::from_fn(move |request: Request, next: Next| {
        let query = request.uri().query().unwrap_or_default().replace("%3D", "=");
        noted.lock().unwrap().push(query);
        next.run(request)
    }));
    (kube::Client::new(router, "default"), queries)
}

#[tokio::test(start_paused = true)]
async fn c3_live_lists_use_field_selectors_where_served() {
    let by_config = Query::<VectorPromotion>::within(PROJECT).by(PROMOTIONS_BY_CONFIG, "menu-to-dev");
    let by_namespace = Query::<Landscape>::all().by(LANDSCAPES_BY_NAMESPACE, MANAGED);
    let older = crds::all().into_iter().map(|mut crd| {
        crd.spec.versions.iter_mut().for_each(|version| version.selectable_fields = None);
        crd
    });
    for (crds, asks) in [(crds::all(), 1), (older.collect(), 2)] {
        let cluster = Cluster::with_crds(crds).await;
        cluster.landscape().await;
        let (client, queries) = listing(&cluster);
        let store = KubeStore::direct(client);
        assert_eq!(store.list_live(&by_namespace).await.unwrap().items.len(), 1);
        assert_eq!(store.list_live(&by_config).await.unwrap().items, []);
        assert_eq!(
            store.list_live(&Query::within(PROJECT).by(PROMOTIONS_BY_TARGET, "eu/dev")).await.unwrap().items,
            []
        );
        let queries = queries.lock().unwrap().clone();
        assert_eq!(queries.len(), 3 * asks, "{queries:?}");
        assert!(queries[2 * asks].contains("fieldSelector=spec.target.name=dev"), "{queries:?}");
        assert!(queries[0].contains(&format!("fieldSelector=status.namespace={MANAGED}")), "{queries:?}");
        assert!(queries[asks].contains("fieldSelector=spec.vectorPromotionConfigName=menu-to-dev"), "{queries:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_expired_list_restarts_a_bounded_number_of_times() {
    let cluster = Cluster::new().await;
    for n in 0..501 {
        cluster.stage(&format!("stage-{n}")).await;
    }
    let store = KubeStore::direct(cluster.client());
    for (gone, expected) in [(1, Ok(501)), (100, Err(()))] {
        let asked = AtomicUsize::new(0);
        cluster.inject(move |_| {
            let nth = asked.fetch_add(1, Ordering::Relaxed);
            (nth % 2 == 1 && nth / 2 < gone).then_some(Fault::Refused(StatusCode::GONE))
        });
        let listed = store.list_live(&Query::<Stage>::within(MANAGED)).await;
        assert_eq!(listed.map(|listed| listed.items.len()).map_err(|_| ()), expected);
    }
    assert_eq!(cluster.calls().len(), 4 + 8);
}

#[tokio::test(start_paused = true)]
async fn names_that_would_change_the_path_are_rejected() {
    let cluster = Cluster::new().await;
    let store = KubeStore::direct(cluster.client());
    for name in ["", "..", "a/b", "a?b", "a%2fb", "a b"] {
        let key = Key::<Landscape>::new(PROJECT, name);
        assert!(store.get_live(&key).await.unwrap().is_none(), "{name}: nothing can have it");
        let error = store.delete(&key, &Precondition::NONE).await.unwrap_err();
        assert!(matches!(error, StoreError::Invalid { .. }), "{name}: {error}");
    }
    assert!(cluster.calls().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_posted_event_is_acknowledged_and_stored_once_per_identity() {
    let cluster = Cluster::new().await;
    let post = async |instance: &str, identity: &str| {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let (sink, _) = PostedEvents::start(cluster.client(), Arc::new(cluster.clock), "bakery.example/oven", instance);
        sink.post(Event::normal(ObjectRef::named(&dev()), "Baked", "Bake", instance).identified(identity)).await
    };
    let events = Query::<k8s_openapi::api::events::v1::Event>::within(MANAGED);
    for (instance, identity, stored) in [("one", "batch-1", 1), ("two", "batch-1", 1), ("two", "batch-2", 2)] {
        post(instance, identity).await.unwrap();
        assert_eq!(cluster.store.list(&events).await.unwrap().items.len(), stored);
    }
    cluster.inject(|_| Some(Fault::Refused(StatusCode::FORBIDDEN)));
    assert!(post("one", "batch-3").await.is_err());
}

#[tokio::test(start_paused = true)]
async fn an_event_that_does_not_decode_causes_a_new_list() {
    let cluster = Cluster::new().await;
    cluster.stage("dev").await;
    let garbled = cluster.server.service().layer(middleware::from_fn(async |request: Request, next: Next| {
        let is_watch = request.uri().query().is_some_and(|query| query.contains("watch=true"));
        let garble = move |chunk| if is_watch { "{\"type\": \"MODIFIED\", \"object\": 1}\n".into() } else { chunk };
        next.run(request).await.map(|body| Body::from_stream(body.into_data_stream().map_ok(garble)))
    }));
    let store = KubeStore::cached(kube::Client::new(garbled, "default"));
    store.filled::<Stage>().await;
    let stage = store.get(&dev()).await.unwrap().unwrap();
    cluster.store.patch(&dev(), &wants(&stage, "v1")).await.unwrap();
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(store.get(&dev()).await.unwrap().unwrap().spec.vector, "v1");
}
