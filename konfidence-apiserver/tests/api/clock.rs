//! A server with a clock of its own.

use jiff::{SignedDuration, Timestamp};
use konfidence_apiserver::{ApiServer, CLOCK_HEADER};
use konfidence_sdk_core::clock::{ManualClock, ScaledClock};
use serde_json::json;

use crate::support::{get, json_request};

/// Returns a server on which a minute passes in each second of the returned clock.
fn fast_server() -> (ApiServer, ManualClock) {
    let real = ManualClock::new(Timestamp::UNIX_EPOCH);
    let clock = ScaledClock::new(real.clone(), "2027-03-27T22:00:00Z".parse().expect("a time"), 60.0);
    clock.start();
    (ApiServer::builder().clock(clock).build().expect("no definitions"), real)
}

#[tokio::test]
async fn responses_report_a_clock_only_if_one_was_set() {
    let (server, real) = fast_server();
    real.advance(SignedDuration::from_secs(5));
    for path in ["/version", "/nowhere"] {
        let headers = get(&server, path).await.headers;
        assert_eq!(headers["date"], "Sat, 27 Mar 2027 22:05:00 GMT");
        assert_eq!(headers[CLOCK_HEADER], "2027-03-27T22:05:00Z; speed=60");
    }
    let plain = ApiServer::builder().build().expect("no definitions");
    assert!(!get(&plain, "/version").await.headers.contains_key(CLOCK_HEADER));
}

#[tokio::test]
async fn an_event_expires_after_an_hour_of_the_clock() {
    const EVENTS: &str = "/api/v1/namespaces/default/events";
    let (server, real) = fast_server();
    let event = json!({"metadata": {"name": "baked"}, "involvedObject": {"namespace": "default"}});
    assert_eq!(json_request(&server, "POST", EVENTS, &event).await.code, 201);
    for (seconds, code) in [(59, 200), (2, 404)] {
        real.advance(SignedDuration::from_secs(seconds));
        assert_eq!(get(&server, &format!("{EVENTS}/baked")).await.code, code);
    }
}
