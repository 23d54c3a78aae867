//! Notifiers against a receiver that enforces the limits which Slack, Teams and Standard Webhooks document.

use std::sync::{Arc, Mutex};

use axum::Router;
use http::{HeaderMap, StatusCode, Uri};
use serde_json::{Value, json};

use crate::support::{Dev, eventually, three_stages};

const KEY: &str = "whsec_MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=";
const HOSTILE: &str = "<!channel> *loud* <at>all</at>";

fn objects(value: &Value) -> Vec<&Value> {
    match value {
        Value::Object(fields) => fields.values().flat_map(objects).chain([value]).collect(),
        Value::Array(items) => items.iter().flat_map(objects).collect(),
        _ => Vec::new(),
    }
}

fn is_acceptable(type_: &str, headers: &HeaderMap, text: &str) -> bool {
    let body: Value = text.parse().unwrap_or_default();
    let texts = || objects(&body).into_iter().filter_map(|it| Some((&it["type"], it["text"].as_str()?)));
    let is_inert = |plain: &str| texts().all(|(type_, text)| type_ == plain || !text.contains("<!channel>"));
    match type_ {
        "slack" => {
            body["blocks"].as_array().is_some_and(|it| it.len() <= 50)
                && texts().all(|it| (1..=3000).contains(&it.1.len()))
                && is_inert("plain_text")
        }
        "teams" => {
            text.len() <= 28_000 && body["attachments"][0]["content"]["type"] == "AdaptiveCard" && is_inert("TextRun")
        }
        _ => {
            text.len() <= 20_000
                && standardwebhooks::Webhook::new(KEY).and_then(|it| it.verify(text.as_bytes(), headers)).is_ok()
        }
    }
}

/// G64, N6, N7
#[test]
fn each_receiver_accepts_its_messages_while_another_hangs_and_no_url_is_shown() {
    let (runtime, accepted) = (tokio::runtime::Runtime::new().unwrap(), Arc::<Mutex<Vec<String>>>::default());
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let (port, log) = (listener.local_addr().unwrap().port(), accepted.clone());
    let router = Router::new().fallback(async move |uri: Uri, headers: HeaderMap, body: String| {
        let status = match uri.path().trim_start_matches("/t0ken/") {
            "slow" => std::future::pending().await,
            "moved" => StatusCode::TEMPORARY_REDIRECT,
            type_ if is_acceptable(type_, &headers, &body) => {
                log.lock().unwrap().push(body);
                StatusCode::OK
            }
            _ => StatusCode::BAD_REQUEST,
        };
        (status, [("location", "/t0ken/slack")], "t0ken")
    });
    runtime.spawn(axum::serve(listener, router).into_future());

    let dev = Dev::start(&[
        "--apply",
        &three_stages(),
        "--notify-hosts",
        &format!("127.0.0.1:{port}"),
        "--notify-console-url",
        "https://console.example",
    ]);
    let file = dev.folder.join("notifier.json");
    for (name, type_) in [
        ("slow", "Slack"),
        ("moved", "Slack"),
        ("unlisted", "Slack"),
        ("slack", "Slack"),
        ("teams", "Teams"),
        ("hook", "Webhook"),
    ] {
        let url = format!("http://{}:{port}/t0ken/{name}", if name == "unlisted" { "localhost" } else { "127.0.0.1" });
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": {"url": url, "signingSecret": KEY}});
        let spec = json!({"type": type_, "secretRef": {"name": name}, "events": ["NeedsApproval"]});
        let notifier = json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "Notifier", "metadata": {"name": name}, "spec": spec});
        std::fs::write(&file, format!("{secret}{notifier}")).unwrap();
        dev.kubectl(&["apply", "-n", "bakery", "-f", file.to_str().unwrap()]).ok();
    }
    assert!(dev.konfidence(&["notify", "test", "hook"]).ok().contains("answered 200"));
    dev.konfidence(&["notify", "test", "moved"]).fails(6, &["answered 307"]);
    dev.konfidence(&["notify", "test", "unlisted"]).fails(6, &["localhost"]);

    dev.konfidence(&["promote", "test-to-prod", &crate::commands::vector("1.0.0"), "-m", &HOSTILE.repeat(30)]).ok();
    let is_whole = |body: &&String| {
        body.contains(HOSTILE) && body.contains("https://console.example/p/bakery/flows/test-to-prod?dialog=approve")
    };
    eventually("all three have the message", || accepted.lock().unwrap().iter().filter(is_whole).count() == 3);
    let shown = dev.kubectl(&["get", "notifiers,events", "-n", "bakery", "-o", "yaml"]).ok() + &dev.stderr();
    assert!(!shown.contains("t0ken"), "{shown}");
}
