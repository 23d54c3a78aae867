//! Health and metrics, which have an address of their own (W6). No label has a name of an object or a user.

use http::{Request, StatusCode};
use hyper::body::Incoming;
use konfidence_kube::health::Health;
use prometheus_client::encoding::text::encode;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;

use crate::http::{Response, respond};

pub(crate) struct Metrics {
    registry: Registry,
    requests: Family<[(&'static str, u16); 1], Counter>,
    actions: Family<[(&'static str, &'static str); 2], Counter>,
    pub(crate) streams: Gauge,
}

impl Default for Metrics {
    fn default() -> Self {
        let (requests, actions, streams) = (Family::default(), Family::default(), Gauge::default());
        let mut registry = Registry::default();
        registry.register("konfidence_api_requests", "Requests, by the status of their response", requests.clone());
        registry.register("konfidence_api_actions", "Actions, by verb and outcome", actions.clone());
        registry.register("konfidence_api_streams", "Open streams of events", streams.clone());
        Self { registry, requests, actions, streams }
    }
}

impl Metrics {
    pub(crate) fn count_request(&self, status: StatusCode) {
        self.requests.get_or_create(&[("status", status.as_u16())]).inc();
    }

    pub(crate) fn count_action(&self, verb: &'static str, is_done: bool) {
        self.actions.get_or_create(&[("verb", verb), ("outcome", if is_done { "done" } else { "refused" })]).inc();
    }
}

/// Answers `/healthz`, `/readyz` and `/metrics`.
pub(crate) fn answer(metrics: &Metrics, health: &Health, request: &Request<Incoming>) -> Response {
    let checked = |(passes, text): (bool, String)| respond(if passes { 200 } else { 503 }, "text/plain", text);
    match request.uri().path() {
        "/healthz" => checked((true, "ok\n".to_owned())),
        "/readyz" => checked(health.is_ready()),
        "/metrics" => {
            let mut text = String::new();
            let status = if encode(&mut text, &metrics.registry).is_ok() { 200 } else { 500 };
            respond(status, "application/openmetrics-text; version=1.0.0; charset=utf-8", text)
        }
        _ => respond(404, "text/plain", "this address has /healthz, /readyz and /metrics\n"),
    }
}
