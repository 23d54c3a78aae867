//! Actions: their preconditions, their repetitions and their bodies.

use serde_json::json;

use crate::console::support::{Project, Server, each, objects};

/// W19, W23, W24, W44, W48
#[tokio::test]
async fn of_two_approvers_one_succeeds_and_may_repeat_it() {
    let project = Project::with_candidates(Server::shared().await, "approving").await;
    let (route, etag) =
        (project.route("/promotions/dev-to-test-2/approve"), project.etag("/promotions/dev-to-test-2").await);
    let users = [project.api.clone(), project.api.with("konfidence-as", "ben")];
    let approve = async |user: usize| users[user].post(&route, &etag, json!({"comment": "tasted"})).await;
    let replies = <[_; 2]>::from(tokio::join!(approve(0), approve(1)));
    let winner = usize::from(replies[0].status != 200);
    let (done, lost) = (replies[winner].ok(), &replies[1 - winner]);
    assert_eq!((&done["repeated"], lost.status), (&json!(false), 409), "{}", lost.text());
    assert_eq!(done["object"]["status"]["approval"]["approvedBy"], ["anna", "ben"][winner]);

    project.api.until(&project.route("/promotions/dev-to-test-2"), "/object/status/state", "Succeeded").await;
    let version = project.get("/promotions/dev-to-test-2").await["object"]["metadata"]["resourceVersion"].take();
    let again = approve(winner).await.ok();
    assert_eq!((&again["repeated"], &again["object"]["metadata"]["resourceVersion"]), (&json!(true), &version));
    let lower = project.api.post(&project.route("/promotions/dev-to-test-1/approve"), "*", json!({})).await;
    assert_eq!(lower.outcome(), "409 superseded");
}

/// W15, W21
#[tokio::test]
async fn a_promote_that_is_sent_twice_creates_one_promotion() {
    let project = Project::with_candidates(Server::shared().await, "promoting").await;
    let (route, before) = (project.route("/flows/dev-to-test/promote"), project.etag("/flows/dev-to-test").await);
    project.api.post(&project.route("/promotions/dev-to-test-1/reject"), "*", json!({"reason": "stale"})).await.ok();
    assert_eq!(
        project.etag("/flows/dev-to-test").await,
        before,
        "a rejection changes nothing that a promotion depends on"
    );

    assert_eq!(project.api.post(&route, &before, json!({"vector": "<b>menu</b>"})).await.outcome(), "422 invalid");
    let promote = async |etag: &str| project.api.post(&route, etag, json!({"vector": "a//menu:0"})).await.outcome();
    assert_eq!(promote("").await, "428 precondition-required");
    let mut outcomes = <[_; 2]>::from(tokio::join!(promote(&before), promote(&before)));
    outcomes.sort();
    assert_eq!(outcomes, ["200", "412 changed"]);
    assert_eq!(
        each(&project.get("/flows/dev-to-test/promotions").await["items"], "/object/spec/sequence"),
        ["3", "2", "1"]
    );

    let post = async |rest: &str, etag: &str| project.api.post(&project.route(rest), etag, json!({})).await.outcome();
    assert_eq!(post("/promotions/dev-to-test-1/retry", &before).await, "412 changed");
    assert_eq!(post("/flows/dev-to-test/release", &before).await, "412 changed");
    assert_eq!(post("/flows/dev-to-test/suspend", "").await, "200");
    assert_eq!(post("/flows/dev-to-test/resume", &before).await, "412 changed");
    assert_eq!(post("/flows/dev-to-test/resume", &project.etag("/flows/dev-to-test").await).await, "200");
}

#[tokio::test]
async fn a_rollback_takes_an_earlier_vector_of_any_form() {
    let project = Project::with_candidates(Server::shared().await, "rolling").await;
    for (vector, outcome) in [("menu:9", "422 invalid"), ("menu:1", "200")] {
        let dialog = format!("/p/rolling/flows/menu-to-dev?dialog=promote&of={vector}");
        let is_offered = project.api.send("GET", &dialog, "").await.text().contains("data-allowed");
        let reply =
            project.api.post(&project.route("/flows/menu-to-dev/promote"), "*", json!({"vector": vector})).await;
        assert_eq!((&*reply.outcome(), is_offered), (outcome, outcome == "200"), "{}", reply.text());
    }
}

#[tokio::test]
async fn w21_an_approval_cannot_reach_a_namesake() {
    let project = Project::with_candidates(Server::shared().await, "namesake").await;
    let (path, seen) =
        (objects("namesake", "vectorpromotions/dev-to-test-1"), project.get("/promotions/dev-to-test-1").await);
    project.server.kube("DELETE", &path, &json!({})).await;
    let mut spec = seen["object"]["spec"].clone();
    spec["vector"] = json!("menu:burnt");
    project.create("namesake", "VectorPromotion", "dev-to-test-1", spec).await;

    let route = project.route("/promotions/dev-to-test-1/approve");
    assert_eq!(project.api.post(&route, seen["etag"].as_str().unwrap(), json!({})).await.outcome(), "412 changed");
    assert!(project.server.kube("GET", &path, &json!(null)).await["status"]["approval"].is_null());
}

/// W7, W13, W49
#[tokio::test]
async fn a_bad_body_is_refused_by_its_field_and_writes_nothing() {
    let project = Project::with_candidates(Server::shared().await, "bodies").await;
    for (verb, body, outcome, field) in [
        ("approve", json!({"approvedBy": "ben"}), "422 invalid", "approvedBy"),
        ("approve", json!({"comment": 7}), "422 invalid", "comment"),
        ("approve", json!({"comment": "é".repeat(1025)}), "422 invalid", "comment"),
        ("approve", json!({"comment": "x".repeat(64 * 1024)}), "413 too-large", ""),
        ("approve", json!(["tasted"]), "400 bad-request", ""),
        ("reject", json!({}), "422 invalid", "reason"),
        ("retry", json!({}), "409 still-live", ""),
        ("bake", json!({}), "404 not-found", ""),
    ] {
        let reply = project.api.post(&project.route(&format!("/promotions/dev-to-test-2/{verb}")), "*", body).await;
        let named = reply.json()["errors"][0]["field"].as_str().unwrap_or_default().to_owned();
        assert_eq!((&*reply.outcome(), &*named), (outcome, field), "{}", reply.text());
    }
    assert_eq!(project.get("/flows/dev-to-test").await["waiting"], 2);
}

/// W143, W144
#[tokio::test]
async fn an_override_is_for_the_vector_that_its_button_names() {
    let server = Server::demo().await;
    let (api, flow) = (server.api(), "/projects/bakery/flows/test-to-us");
    api.post(&format!("{flow}/release"), "*", json!({})).await.ok();
    let flow = api.until(flow, "/candidates/0/state", "Waiting").await;
    let (promotion, vector) = (&flow["candidates"][0]["name"], flow["candidates"][0]["vector"].as_str().unwrap());
    let [landscape, name] = ["landscape", "name"].map(|field| flow["target"][field].as_str().unwrap());
    let (stage, version) = (format!("bakery/stages/{landscape}/{name}"), vector.rsplit(':').next().unwrap());
    let route = format!("/projects/{stage}/override");
    let gates = api.get(&format!("/projects/{stage}/gates")).await.ok();
    let mut gates = gates["promotions"][0]["gates"].as_array().unwrap().iter();
    let gate = gates.find(|gate| gate["kind"] == "Approvals").unwrap()["name"].as_str().unwrap();
    let page = api.send("GET", &format!("/p/{stage}"), "").await.text();
    assert!(page.contains(&format!("Override {gate} for {version}…")), "{page}");

    let body = |vector| json!({"promotion": promotion, "vector": vector, "gates": [gate], "reason": "urgent"});
    assert_eq!(api.post(&route, "*", body("0.0.1")).await.outcome(), "409 other-vector");
    let done = api.post(&route, "*", body(vector)).await.ok();
    let ids = each(&done["effects"], "/details/id");
    assert_eq!(ids[..2], [format!("{landscape}/{name} {vector}"), gate.into()], "{done}");
    assert!(ids.contains(&"Approval".into()), "{done}");
}
