//! Large and slow requests: they block no others, and their memory is bounded.

use std::convert::Infallible;
use std::time::Duration;

use futures::{FutureExt, StreamExt, future, stream};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader, DuplexStream};
use tokio::net::{TcpListener, TcpSocket};
use tokio::time::{Instant, sleep};
use tower::ServiceExt;

use super::*;
use crate::ApiServer;

const CONFIG_MAPS: &str = "/api/v1/namespaces/default/configmaps";
const STAGES: &str = "/apis/konfidence.cloud/v1alpha1/namespaces/default/stages";
const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
const LOAVES: &str = "/apis/bakery.example/v1/namespaces/default/loaves";

fn server() -> ApiServer {
    ApiServer::builder().our_kinds().build().expect("our definitions are legal")
}

async fn send(server: &ApiServer, method: &str, path: &str, body: impl Into<Body>) -> Response<Body> {
    let media_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let request = Request::builder().method(method).uri(path).header("content-type", media_type);
    server.service().oneshot(request.body(body.into()).expect("a request")).await.expect("the service never fails")
}

async fn text(response: Response<Body>) -> String {
    let bytes = http_body_util::BodyExt::collect(response.into_body()).await.expect("a body").to_bytes();
    String::from_utf8(bytes.to_vec()).expect("text")
}

fn config_map(name: &str, bytes: usize) -> String {
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name},
        "data": {"a": "x".repeat(bytes)}});
    object.to_string()
}

fn stage(name: &str, bytes: usize) -> String {
    let metadata = json!({"name": name, "annotations": {"a": "x".repeat(bytes)}});
    json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "Stage", "metadata": metadata, "spec": {"vector": "v1"}})
        .to_string()
}

/// Returns a definition with a hundred cheap rules.
fn definition() -> String {
    let rules = vec![json!({"rule": "self.all(a, a > 0)"}); 100];
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "loaves.bakery.example"}, "spec": {"group": "bakery.example", "scope": "Namespaced",
        "names": {"plural": "loaves", "singular": "loaf", "kind": "Loaf"}, "versions": [{"name": "v1", "served": true,
        "storage": true, "schema": {"openAPIV3Schema": {"type": "object", "properties": {"sizes": {"type": "array",
        "items": {"type": "integer"}, "x-kubernetes-validations": rules}}}}}]}})
    .to_string()
}

fn loaf() -> String {
    json!({"apiVersion": "bakery.example/v1", "kind": "Loaf", "metadata": {"name": "rye"}, "sizes": vec![1; 300]})
        .to_string()
}

#[tokio::test]
async fn slow_requests_do_not_block_the_async_workers() {
    let server = server();
    for bytes in [250_000, 250_001, 250_002] {
        assert_eq!(send(&server, "POST", CONFIG_MAPS, config_map(&format!("c{bytes}"), bytes)).await.status(), 201);
    }
    let patched = format!("{CONFIG_MAPS}/c250000");
    let patch = r#"{"data": {"b": "c"}}"#;
    let (watch, page) = (format!("{CONFIG_MAPS}?watch=true"), format!("{CONFIG_MAPS}?limit=1"));
    let first: Value = serde_json::from_str(&text(send(&server, "GET", &page, "").await).await).expect("JSON");
    let second = format!("{page}&continue={}", first["metadata"]["continue"].as_str().expect("a token"));
    let (selected, long_page) = (format!("{page}&labelSelector=a!=b"), format!("{CONFIG_MAPS}?limit=3"));
    for (method, path, body) in [
        ("POST", DEFINITIONS, definition()),
        ("POST", LOAVES, loaf()),
        ("PATCH", &patched, patch.to_owned()),
        ("POST", CONFIG_MAPS, config_map("new", MAX_SMALL)),
        ("GET", CONFIG_MAPS, String::new()),
        ("GET", &watch, String::new()),
        ("GET", &selected, String::new()),
        ("GET", &long_page, String::new()),
        ("GET", "/openapi/v2", String::new()),
        ("DELETE", CONFIG_MAPS, String::new()),
    ] {
        // All permits are taken, so offloaded work cannot start.
        let api = &server.frontend;
        let writes = api.long_writes.acquire_many(u32::try_from(api.long_writes.available_permits()).expect("few"));
        let reads = api.long_reads.acquire_many(u32::try_from(api.long_reads.available_permits()).expect("few"));
        let permits = future::join(writes, reads).await;
        let mut long = Box::pin(send(&server, method, path, body));
        assert!(long.as_mut().now_or_never().is_none(), "{method} {path} runs on an async worker");
        assert_eq!(send(&server, "GET", "/healthz", "").now_or_never().expect("at once").status(), 200);
        for small in [STAGES, &page, &second] {
            assert_eq!(send(&server, "GET", small, "").now_or_never().expect("at once").status(), 200, "{small}");
        }
        let small = r#"{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"generateName": "z"}}"#;
        assert_eq!(send(&server, "POST", CONFIG_MAPS, small).now_or_never().expect("at once").status(), 201);
        drop(permits);
        assert!(long.await.status().is_success(), "{method} {path}");
    }
}

#[tokio::test]
async fn an_exhausted_budget_refuses_only_large_requests() {
    let server = server();
    for number in 0..4 {
        assert_eq!(send(&server, "POST", CONFIG_MAPS, config_map(&format!("c{number}"), 200_000)).await.status(), 201);
    }
    // 1.5 MiB of the budget are left.
    let mut taken = server.frontend.budget.reserve();
    taken.grow(budget::MAX_TOTAL - (3 << 19)).expect("within the budget");

    // An unfinished body counts by the bytes received.
    let begun = stream::iter([Ok::<_, Infallible>(vec![b' '; 1_000_000])]).chain(stream::pending());
    let mut held = Box::pin(send(&server, "POST", CONFIG_MAPS, Body::from_stream(begun)));
    assert!(held.as_mut().now_or_never().is_none(), "more is to come");
    let refused = send(&server, "POST", CONFIG_MAPS, config_map("large", 800_000)).await;
    assert_eq!((refused.status().as_u16(), &refused.headers()["retry-after"]), (429, &"1".parse().expect("a value")));
    let status: Value = serde_json::from_str(&text(refused).await).expect("JSON");
    assert_eq!((&status["kind"], &status["reason"]), (&json!("Status"), &json!("TooManyRequests")));
    assert_eq!(send(&server, "GET", &format!("{CONFIG_MAPS}/large"), "").await.status(), 404);
    assert_eq!(send(&server, "POST", CONFIG_MAPS, config_map("small", 1_000)).await.status(), 201);
    drop(held);

    // So does a list that waits for a permit: the next one is refused without waiting.
    let api = &server.frontend;
    let every = u32::try_from(api.long_reads.available_permits()).expect("few");
    let permits = api.long_reads.acquire_many(every).await.expect("open");
    let mut waiting = Box::pin(send(&server, "GET", CONFIG_MAPS, ""));
    assert!(waiting.as_mut().now_or_never().is_none(), "others have all permits");
    let next = send(&server, "GET", CONFIG_MAPS, "").now_or_never().expect("at once");
    assert_eq!(next.status(), 429);
    assert_eq!(send(&server, "DELETE", CONFIG_MAPS, "").now_or_never().expect("at once").status(), 429);
    drop((waiting, permits));

    // So does an unread response.
    let unread = send(&server, "GET", CONFIG_MAPS, "").await;
    assert_eq!(unread.status(), 200);
    assert_eq!(send(&server, "GET", CONFIG_MAPS, "").await.status(), 429);
    assert_eq!(send(&server, "GET", &format!("{CONFIG_MAPS}?limit=1"), "").await.status(), 200);
    drop(unread);
    assert_eq!(send(&server, "GET", CONFIG_MAPS, "").await.status(), 200);
    // A write that changes something large is refused before it is done.
    let mut rest = server.frontend.budget.reserve();
    rest.grow((3 << 19) - (150 << 10)).expect("within the budget");
    let patched = format!("{CONFIG_MAPS}/c0");
    assert_eq!(send(&server, "PATCH", &patched, r#"{"data": {"b": "c"}}"#).await.status(), 429);
    drop((taken, rest));
    assert!(!text(send(&server, "GET", &patched, "").await).await.contains(r#""b":"c""#));
}

/// Bytes that hyper has buffered count as well, which only a real connection shows.
#[tokio::test]
async fn a_response_holds_its_reservation_until_it_is_sent() {
    const EACH: usize = 200_000;
    const OBJECTS: usize = 60;
    let server = server();
    for number in 0..OBJECTS {
        let name = format!("o{number}");
        assert_eq!(send(&server, "POST", CONFIG_MAPS, config_map(&name, EACH)).await.status(), 201);
        assert_eq!(send(&server, "POST", STAGES, stage(&name, EACH)).await.status(), 201);
    }
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("an address");
    let serving = tokio::spawn({
        let server = server.clone();
        async move { server.serve(listener, std::future::pending()).await }
    });
    // The budget covers one of the lists, but not two.
    let mut taken = server.frontend.budget.reserve();
    taken.grow(budget::MAX_TOTAL - EACH * OBJECTS * 3 / 2).expect("within the budget");
    for path in [CONFIG_MAPS, STAGES] {
        // A small receive buffer keeps the unread bytes in the server.
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.set_recv_buffer_size(4096).expect("set");
        let mut slow = BufReader::new(socket.connect(address).await.expect("connected"));
        let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n");
        slow.write_all(request.as_bytes()).await.expect("sent");
        let mut head = String::new();
        slow.read_line(&mut head).await.expect("answered");
        assert_eq!(head, "HTTP/1.1 200 OK\r\n", "{path}");
        assert_eq!(send(&server, "GET", path, "").await.status(), 429, "{path}");
        // A pipelined response follows the last byte of the previous one.
        slow.write_all(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").await.expect("sent");
        slow.read_to_end(&mut Vec::new()).await.expect("both answers");
        assert_eq!(send(&server, "GET", path, "").await.status(), 200, "{path}");
    }
    serving.abort();
}

#[tokio::test]
async fn a_streamed_list_equals_a_buffered_one() {
    let server = server();
    for number in 0..3 {
        assert_eq!(send(&server, "POST", STAGES, stage(&format!("s{number}"), 100_000)).await.status(), 201);
    }
    let (streamed, pretty) =
        (send(&server, "GET", STAGES, "").await, send(&server, "GET", &format!("{STAGES}?pretty=1"), "").await);
    assert_eq!(axum::body::HttpBody::size_hint(streamed.body()).exact(), None, "the list is buffered");
    let (streamed, pretty) = (text(streamed).await, text(pretty).await);
    assert!(streamed.ends_with("}\n"));
    let parsed: Value = serde_json::from_str(&streamed).expect("JSON");
    assert_eq!(parsed, serde_json::from_str::<Value>(&pretty).expect("JSON"));
    assert_eq!(parsed["items"].as_array().map(Vec::len), Some(3));
}

/// Opens an in-memory connection that buffers 64 KiB, and sends `request`.
async fn connect(server: &ApiServer, request: &str) -> DuplexStream {
    let (mut client, stream) = tokio::io::duplex(64 << 10);
    let hosts = Arc::new(cross_site::Hosts { address: [127, 0, 0, 1].into(), patterns: Vec::new(), needs_type: true });
    let router = server.service();
    tokio::spawn(async move {
        let running = tokio::sync::watch::Sender::new(());
        serve::connection(stream, router, hosts, running.subscribe()).await;
    });
    client.write_all(request.as_bytes()).await.expect("sent");
    client
}

fn get(path: &str) -> String {
    format!("GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n")
}

#[tokio::test(start_paused = true)]
async fn idle_connections_are_closed_but_quiet_watches_are_not() {
    let server = server();
    let watch = get(&format!("{STAGES}?watch=true&timeoutSeconds=1000"));
    for (request, seconds) in [("", 90), ("GET /heal", 90), (&get("/healthz"), 90), (&watch, 1090)] {
        let start = Instant::now();
        connect(&server, request).await.read_to_end(&mut Vec::new()).await.expect("closed");
        assert_eq!(start.elapsed().as_secs(), seconds, "{request}");
    }
    let start = Instant::now();
    let mut trickling = connect(&server, "GET /").await;
    while trickling.write_all(b"x").await.is_ok() {
        sleep(Duration::from_secs(7)).await;
    }
    assert_eq!(start.elapsed().as_secs(), 91);
}

#[tokio::test(start_paused = true)]
async fn a_stalled_client_loses_its_reservation() {
    let server = server();
    assert_eq!(send(&server, "POST", CONFIG_MAPS, config_map("large", 400_000)).await.status(), 201);
    let is_free = || server.frontend.budget.reserve().grow(budget::MAX_TOTAL).is_ok();
    let headers = "Host: localhost\r\nContent-Type: application/json\r\nContent-Length: 400000";
    let unfinished = format!("POST {CONFIG_MAPS} HTTP/1.1\r\n{headers}\r\n\r\n{}", " ".repeat(300_000));
    for (request, seconds) in [(get(CONFIG_MAPS), 30), (unfinished, 60)] {
        let _stalled = connect(&server, &request).await;
        sleep(Duration::from_secs(seconds - 1)).await;
        assert!(!is_free(), "before {seconds} s");
        sleep(Duration::from_secs(2)).await;
        assert!(is_free(), "after {seconds} s");
    }
    // A client that makes progress is served to the end.
    let mut slow = connect(&server, &get(CONFIG_MAPS)).await;
    for _ in 0..40 {
        sleep(Duration::from_secs(29)).await;
        slow.read_exact(&mut [0; 10_000]).await.expect("still open");
    }
}
