//! The four kinds of checks. The test on the node has the real Prometheus, Gateway and Jobs.

use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk::outgoing::{Request, Response};
use konfidence_sdk::policy::CheckReport;
use konfidence_types::policy::Job;

use super::world::*;

pub(super) const QUERY: &str =
    "prometheus: {server: main, query: 'errors{vector=\"${id}\"}', max: 0.01, failureLimit: 1}";

fn matrix(series: &Value) -> Response {
    Response::new(200, json!({"status": "success", "data": {"resultType": "matrix", "result": series}}).to_string())
}

/// Answers a range query with the value for the number of each point.
pub(super) fn prometheus(value: impl Fn(usize) -> &'static str) -> impl Fn(&Request) -> Result<Response, String> {
    move |request| {
        let [start, end, step] = [1, 2, 3].map(|at| request.query[at].1.parse::<usize>().unwrap());
        Ok(matrix(
            &json!([{"values": (start..=end).step_by(step).enumerate().map(|(at, time)| json!([time, value(at)])).collect::<Value>()}]),
        ))
    }
}

fn checking(check: &str) -> World {
    let mut world = World::with(&format!(
        "rollout: {{steps: [{{traffic: 10, duration: 5m, timeout: 5m, checks: [it]}}], checks: [{{name: it, {check}}}]}}"
    ));
    world.publish("prod", 2);
    world
}

#[test]
fn g61_the_whole_step_is_judged_also_what_happened_while_the_controller_was_down() {
    for (bad, end) in [(3..4, (2, 2, 100)), (3..5, (1, 2, 0))] {
        let mut world = checking(QUERY);
        let query = format!("errors{{vector=\"{}\"}}", world.rollout().id);
        world.answer(prometheus(move |at| if bad.contains(&at) { "+Inf" } else { "0" }));
        world.down = vec!["policy"];
        world.wait(HOUR);
        world.down.clear();
        world.restart();
        assert_eq!((world.state(), &world.sent()[0].query[0].1), (end, &query));
    }
}

#[test]
fn g60_without_evidence_a_step_holds_until_its_timeout() {
    let fixed = |answer: Result<Response, String>| {
        Box::new(move |_: &Request| answer.clone()) as Box<dyn Fn(&Request) -> _ + Send>
    };
    for (answer, said) in [
        (fixed(Err("main cannot be reached".into())), "cannot be reached"),
        (fixed(Ok(matrix(&json!([])))), "no series"),
        (fixed(Ok(matrix(&json!([{}, {}])))), "gives 2 series"),
        (fixed(Ok(Response::new(200, "<html>"))), "working Prometheus"),
        (fixed(Ok(changed(Response::new(200, ""), |it| it.body = None))), "more than 1 MiB"),
        (
            fixed(Ok(Response::new(422, r#"{"errorType": "execution", "error": "many matches"}"#))),
            "invalid (many matches)",
        ),
        (Box::new(prometheus(|at| if at < 3 { "0" } else { "NaN" })), "NaN"),
    ] {
        let mut world = checking(QUERY);
        world.answer(answer);
        world.wait(590);
        assert_eq!(world.state(), (1, 2, 10), "{said}");
        world.wait(10);
        assert_has(&world.rollout().failure.unwrap(), said);
    }
}

#[test]
fn g61_a_bad_value_fails_whatever_comes_with_it_and_a_hint_holds_no_good_one() {
    for (value, warning, series, end) in [
        ("1", "a store is down", 1, (1, 2, 0)),
        ("1", "", 2, (1, 2, 0)),
        ("0", "PromQL info: metric might not be a counter", 1, (2, 2, 100)),
        ("0", "a store is down", 1, (1, 2, 10)),
    ] {
        let mut world = checking(QUERY);
        world.answer(move |request| {
            let mut body: Value = serde_json::from_slice(&prometheus(|_| value)(request)?.body.unwrap()).unwrap();
            body["data"]["result"] = vec![body["data"]["result"][0].clone(); series].into();
            body["warnings"] = Vec::from_iter(Some(warning).filter(|it| !it.is_empty())).into();
            Ok(Response::new(200, body.to_string()))
        });
        world.wait(if value == "1" { 45 } else { 310 });
        assert_eq!(world.state(), end, "{value} {warning} {series}");
    }
}

#[test]
fn g61_a_partial_answer_of_victoria_metrics_passes_nothing() {
    for (is_partial, end) in [(false, (2, 2, 100)), (true, (1, 2, 10))] {
        let mut world = checking(QUERY);
        world.answer(move |request| {
            let mut body: Value = serde_json::from_slice(&prometheus(|_| "0")(request)?.body.unwrap()).unwrap();
            body["isPartial"] = is_partial.into();
            Ok(Response::new(200, body.to_string()))
        });
        world.wait(310);
        assert_eq!(world.state(), end, "{is_partial}");
    }
}

#[test]
fn g65_a_preset_needs_a_minimum_of_requests() {
    for (requests, end) in [("19", (1, 2, 10)), ("20", (2, 2, 100))] {
        let mut world = checking("prometheus: {server: main, preset: TraefikErrorRate, max: 0.01}");
        world.answer(move |request| {
            prometheus(|_| if request.query[0].1.starts_with("sum(") { requests } else { "0" })(request)
        });
        world.wait(320);
        assert_eq!(world.state(), end);
    }
}

#[test]
fn g66_users_stay_for_three_minutes_on_a_vector_without_evidence() {
    let mut world = World::with(&format!(
        "rollout: {{steps: [{{traffic: 10, duration: 1h, checks: [it]}}], checks: [{{name: it, {QUERY}}}]}}"
    ));
    world.answer(|_| Ok(matrix(&json!([]))));
    world.publish("prod", 2);
    world.wait(180);
    assert_eq!(world.state(), (1, 2, 10));
    world.wait(30);
    assert_has(&world.rollout().failure.unwrap(), "no evidence for 3m");
}

#[test]
fn g62_a_late_response_and_a_wrong_body_count_against_the_vector() {
    for (fields, body, said) in [
        ("", Err("too slow"), "not answered whole and in time"),
        ("contains: bread", Ok("cake"), "without the text"),
        ("json: {pointer: /up, equals: true}", Ok(r#"{"up": "true"}"#), "another value than true at /up"),
        ("contains: up, json: {pointer: /up, equals: 1}", Ok(r#"{"up": 1.0}"#), ""),
    ] {
        let mut world = World::with(&format!(
            "rollout: {{steps: [{{traffic: 0, checks: [it]}}], checks: [{{name: it, http: {{server: gateway, path: /, {fields}}}}}]}}"
        ));
        world.answer_through_gateway(200, body);
        world.publish("prod", 2);
        assert_eq!(world.state().0, if said.is_empty() { 2 } else { 1 }, "{fields}");
        assert_has(&json!(world.gates().rollout), said);
    }
}

#[test]
fn g62_only_a_response_of_the_preview_counts() {
    for (status, is_preview, end) in [(200, true, (2, 2, 100)), (500, true, (1, 2, 0)), (200, false, (1, 2, 10))] {
        let mut world = checking("http: {server: gateway, path: /shop}");
        if is_preview {
            world.answer_through_gateway(status, Ok(""));
        } else {
            world.answer(move |_| Ok(Response::new(status, "")));
        }
        world.wait(310);
        assert_eq!(world.state(), end);
    }
}

#[test]
fn g63_a_job_needs_a_labelled_template_and_a_pod_that_has_succeeded() {
    let mut world = checking("job: {template: smoke}");
    world.write::<ConfigMap>(
        "smoke",
        json!({"data": {"job.yaml": "{kind: Job, spec: {template: {spec: {containers: [{name: test}]}}}}"}}),
    );
    world.wait(30);
    assert_has(&world.rollout().checks[0], "lacks the label");
    world.write::<ConfigMap>("smoke", yaml("metadata: {labels: {konfidence.cloud/check-template: 'true'}}"));
    world.wait(300);
    assert_has(&world.rollout().checks[0], "no running pod");
    let job = world.all::<Job>().remove(0);
    for (succeeded, end) in [(0, (1, 2, 10)), (1, (2, 2, 100))] {
        world.write::<Job>(
            job["metadata"]["name"].as_str().unwrap(),
            json!({"status": {"succeeded": succeeded, "conditions": [{"type": "Complete", "status": "True"}]}}),
        );
        world.wait(5);
        assert_eq!(world.state(), end);
    }
}

#[test]
fn g60_a_report_counts_for_one_attempt() {
    let mut world = checking("reported: {users: [ci]}");
    for (passed, end) in [(false, (1, 2, 0)), (true, (2, 2, 100))] {
        world.wait(310);
        assert_eq!(world.state(), (1, 2, 10));
        block_on(world.policies.report(&prod(), &CheckReport::new("it", vector(2), passed, ""), &user("ci"))).unwrap();
        assert_eq!((world.state(), world.retry().is_ok()), (end, !passed));
    }
}
