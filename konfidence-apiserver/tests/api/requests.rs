//! Request handling that the differential tests do not compare: warnings, users, panics, concurrency.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use axum::body::Body;
use jiff::Timestamp;
use konfidence_apiserver::ApiServer;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::store::engine::{Engine, Options};
use serde_json::json;

use crate::support::{Answer, STAGES, get, json_request, send, server, stage};

#[tokio::test(start_paused = true)]
async fn unknown_and_duplicate_fields_are_reported_as_requested() {
    let server = server();
    let json = r#"{"apiVersion": "konfidence.cloud/v1alpha1", "kind": "Stage", "metadata": {"name": "dev", "lables": {}},
        "spec": {"vector": "a", "vector": "b", "vektor": "c"}}"#;
    let expected =
        [r#"duplicate field "vector""#, r#"unknown field "metadata.lables""#, r#"unknown field "spec.vektor""#];
    for (media_type, body) in [("application/json", json.to_owned()), ("application/yaml", json.replace('"', ""))] {
        let post = async |mode: &str| {
            let path = format!("{STAGES}?dryRun=All&fieldValidation={mode}");
            send(&server, "POST", &path, &[("content-type", media_type)], body.clone()).await
        };
        let strict = post("Strict").await;
        assert_eq!((strict.code, strict.message()), (400, &*format!("strict decoding error: {}", expected.join(", "))));
        let warned = post("Warn").await;
        assert_eq!((warned.code, &warned.body["spec"]), (201, &json!({"vector": "b"})));
        assert_eq!(warnings(&warned), expected.map(|message| format!("299 - {message:?}")));
        let ignored = post("Ignore").await;
        assert_eq!((ignored.code, warnings(&ignored).len()), (201, 0));
    }
}

fn warnings(answer: &Answer) -> Vec<&str> {
    answer.headers.get_all("warning").iter().filter_map(|value| value.to_str().ok()).collect()
}

#[tokio::test(start_paused = true)]
async fn an_invalid_object_still_gets_its_warnings() {
    let server = server();
    let mut broken = stage("dev");
    broken["spec"] = json!({"vector": 5, "vektor": "v1"});
    let refused = json_request(&server, "POST", STAGES, &broken).await;
    assert_eq!(refused.code, 422);
    assert_eq!(warnings(&refused), [r#"299 - "unknown field \"spec.vektor\"""#]);
}

#[tokio::test(start_paused = true)]
async fn json_patches_are_atomic() {
    let server = server();
    json_request(&server, "POST", STAGES, &stage("dev")).await;
    let path = format!("{STAGES}/dev");
    let kind = [("content-type", "application/json-patch+json")];
    let half =
        r#"[{"op":"replace","path":"/spec/vector","value":"x"},{"op":"test","path":"/spec/vector","value":"y"}]"#;
    assert_eq!(send(&server, "PATCH", &path, &kind, half).await.code, 422);
    assert_eq!(get(&server, &path).await.body["spec"]["vector"], "v1");
    assert_eq!(send(&server, "PATCH", &path, &kind, r#"{"op":"x"}"#).await.code, 400);
}

#[tokio::test(start_paused = true)]
async fn the_user_is_the_impersonated_one_or_the_developer() {
    let server = server();
    let path = "/apis/authentication.k8s.io/v1/selfsubjectreviews";
    let review = r#"{"apiVersion":"authentication.k8s.io/v1","kind":"SelfSubjectReview"}"#;
    let own = send(&server, "POST", path, &[], review).await;
    assert_eq!(own.body["status"]["userInfo"]["username"], "konfidence-dev");
    let other = [("impersonate-user", "zoë"), ("impersonate-group", "bäcker")];
    let other = send(&server, "POST", path, &other, review).await;
    assert_eq!(other.code, 201);
    assert_eq!(
        other.body["status"]["userInfo"],
        json!({"username": "zoë", "groups": ["bäcker", "system:authenticated"]})
    );
    let access = r#"{"apiVersion":"authorization.k8s.io/v1","kind":"SelfSubjectAccessReview",
        "spec":{"resourceAttributes":{"verb":"get","resource":"stages"}}}"#;
    let path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews";
    assert_eq!(send(&server, "POST", path, &[], access).await.body["status"]["allowed"], true);
}

/// A clock that panics once after it is armed.
struct Trap(Arc<AtomicBool>);

impl Clock for Trap {
    fn now(&self) -> Timestamp {
        assert!(!self.0.swap(false, Ordering::SeqCst), "the clock is broken");
        Timestamp::UNIX_EPOCH
    }
}

#[tokio::test(start_paused = true)]
async fn a_panic_fails_only_its_own_request() {
    let armed = Arc::new(AtomicBool::new(false));
    let engine = Engine::new(Options::new(Arc::new(Timestamp::UNIX_EPOCH)));
    let server =
        ApiServer::builder().engine(engine).clock(Trap(Arc::clone(&armed))).our_kinds().build().expect("legal");
    armed.store(true, Ordering::SeqCst);
    let broken = json_request(&server, "POST", STAGES, &stage("dev")).await;
    assert_eq!((broken.code, &broken.body["reason"]), (500, &json!("InternalError")));
    assert_eq!(get(&server, STAGES).await.body["items"], json!([]), "nothing is half written");
    assert_eq!(json_request(&server, "POST", STAGES, &stage("dev")).await.code, 201);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn concurrent_patches_are_each_applied_once() {
    let server = server();
    let maps = "/api/v1/namespaces/default/configmaps";
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "menu"}, "data": {}});
    json_request(&server, "POST", maps, &map).await;
    let writers = (0..8).map(|writer| {
        let server = server.clone();
        tokio::spawn(async move {
            for round in 0..20 {
                let patch = json!({"data": {format!("w{writer}-{round}"): "x"}}).to_string();
                let merge = [("content-type", "application/merge-patch+json")];
                let answer = send(&server, "PATCH", &format!("{maps}/menu"), &merge, patch).await;
                assert_eq!(answer.code, 200, "{}", answer.body);
            }
        })
    });
    for writer in writers.collect::<Vec<_>>() {
        writer.await.expect("no panic");
    }
    let data = get(&server, &format!("{maps}/menu")).await.body["data"].as_object().map(serde_json::Map::len);
    assert_eq!(data, Some(160));
}

#[test]
fn the_builder_refuses_an_invalid_definition() {
    let mut bad = konfidence_types::crds::all().remove(0);
    bad.spec.scope = "Galaxy".into();
    let refused = ApiServer::builder().crds([bad]).build().expect_err("refused").to_string();
    assert!(refused.contains("spec.scope: Unsupported value: \"Galaxy\""), "{refused}");
}

#[tokio::test(start_paused = true)]
async fn the_path_across_all_namespaces_is_read_only() {
    let server = server();
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "menu", "namespace": "default"}});
    assert_eq!(json_request(&server, "POST", "/api/v1/configmaps", &map).await.code, 405);
    assert_eq!(send(&server, "DELETE", "/api/v1/configmaps", &[], Body::empty()).await.code, 405);
    assert_eq!(get(&server, "/api/v1/configmaps").await.code, 200);
}

#[tokio::test]
async fn connect_is_refused() {
    let server = server();
    assert_eq!(send(&server, "CONNECT", "evil.example:80", &[], Body::empty()).await.code, 405);
    assert_eq!(send(&server, "CONNECT", "/", &[], Body::empty()).await.code, 405);
}

#[tokio::test(start_paused = true)]
async fn workloads_are_empty_and_cannot_be_created() {
    let server = server();
    let pods = "/api/v1/namespaces/default/pods";
    let list = get(&server, pods).await;
    assert_eq!((list.code, &list.body["items"]), (200, &json!([])));
    let gone = send(&server, "DELETE", &format!("{pods}/a"), &[], Body::empty()).await;
    assert_eq!((gone.code, gone.message()), (404, "pods \"a\" not found"));
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}});
    assert_eq!(json_request(&server, "POST", pods, &pod).await.code, 405);
    let apply = [("content-type", "application/apply-patch+yaml")];
    let applied = send(&server, "PATCH", &format!("{pods}/a?fieldManager=anna"), &apply, pod.to_string()).await;
    assert_eq!((applied.code, get(&server, pods).await.body["items"].clone()), (405, json!([])));
}
