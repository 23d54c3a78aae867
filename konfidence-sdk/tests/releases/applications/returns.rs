//! What a Stage says about the vectors that answer, about a return, and about its active vector beside a candidate.

use k8s_openapi::api::coordination::v1::Lease;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::delivery::{Delivery, Unit};
use konfidence_sdk::outgoing::{Destination, Request, Response};
use konfidence_types::delivery::{DeploymentTarget, EndpointSlice, VectorActivation, VectorDeployment};

use super::CHECK;
use super::flux::Landscape;
use super::pods::scale;
use super::side_by_side::{CHECKED, plain, serving};
use crate::releases::notification::{add_notifier, titles};
use crate::releases::world::*;

impl Landscape {
    /// Returns the versions that the overview names as answering.
    fn answering(&self) -> String {
        let overview = block_on(self.world.promotions.overview("bakery")).unwrap();
        let mut stages = overview.chains.iter().flat_map(|chain| &chain.stages);
        let vectors = &stages.find(|stage| stage.name == "prod").unwrap().serving.as_ref().unwrap().answering;
        vectors.iter().map(|vector| vector.rsplit(':').next().unwrap()).collect::<Vec<_>>().join(" ")
    }

    fn says(&self, type_: &str) -> String {
        self.world.condition::<Stage>("prod", type_)
    }

    pub(super) fn explained(&self) -> String {
        let delivery = Delivery::over(self.world.store.clone(), settings()).with_clock(self.world.clock.clone());
        block_on(delivery.explain(&Unit::Stage(self.world.key("prod")))).unwrap().to_string()
    }

    fn active_id(&self) -> String {
        self.world.get::<Stage>("prod")["status"]["active"]["vectorDeployment"].as_str().unwrap().into()
    }

    /// Gives the Service this vector id, which is the first thing that Flux changes.
    fn label_service(&mut self, id: &str) {
        let labels = json!({"konfidence.cloud/vector-deployment-name": id});
        self.world.write::<EndpointSlice>("web", json!({"metadata": {"labels": labels}, "endpoints": [{}]}));
        self.wait(1);
    }

    pub(super) fn keep_contact_for_a_minute(&mut self) {
        let report = json!({"protocol": 1, "version": "0.1.0", "namespaces": [self.world.namespace]});
        let metadata = json!({"annotations": {"konfidence.cloud/agent": report.to_string()}});
        for _ in 0..6 {
            let spec = json!({"renewTime": format!("{:.6}", self.world.clock.now())});
            self.world.write::<Lease>("agent.eu", json!({"metadata": metadata, "spec": spec}));
            self.wait(10);
        }
    }

    fn answer_with(&self, status: u16) {
        self.world.answer(move |_| Ok(Response::new(status, "")));
    }

    /// Lets the application's own Service answer with `status`, and that of a copy with 200.
    fn answer_as_active_with(&self, status: u16) {
        self.world.answer(move |request| Ok(Response::new(if is_to_active(request) { status } else { 200 }, "")));
    }
}

fn is_to_active(request: &Request) -> bool {
    matches!(&request.destination, Destination::Service(host, _) if host.starts_with("web."))
}

/// Returns a landscape in which version 2 has been updated in place, and waits for an approver.
fn verifying() -> Landscape {
    let mut landscape = Landscape::running();
    landscape.world.policy("main", &CHECK.replace("[it]", "[it], approval: true"));
    landscape.push(2, "");
    landscape
}

/// Returns a landscape in which version 2 runs beside version 1, whose Service has answered with `status` so far.
fn beside_with(status: u16) -> Landscape {
    let mut landscape = serving(&plain(1));
    landscape.world.policy("main", &CHECKED.replace("[it]", "[it], approval: true"));
    landscape.answer_as_active_with(status);
    landscape.push(2, &plain(2));
    landscape
}

#[test]
fn d96_an_update_and_its_return_name_the_vectors_that_may_answer() {
    let mut landscape = Landscape::running();
    landscape.world.policy("main", "rollout: {steps: [{traffic: 100, approval: true}]}");
    landscape.hanging = "2 all";
    landscape.push(2, "");
    assert_eq!(landscape.answering(), "2 1");
    landscape.hanging = "1 all";
    landscape.wait(1);
    assert_eq!(landscape.answering(), "2");

    landscape.world.abort().unwrap();
    landscape.wait(1);
    assert_eq!(landscape.answering(), "2", "Flux has not begun the return");
    landscape.label_service(&landscape.active_id());
    assert_eq!(landscape.answering(), "2 1");
    assert_has(&landscape.says("Returned"), "False/Returning");
    landscape.hanging = "";
    landscape.wait(1);
    assert_eq!((landscape.answering(), landscape.says("Answering")), ("1".into(), "/: ".into()));
}

#[test]
fn d96_side_by_side_a_candidate_is_named_once_it_settles_and_the_previous_copy_until_it_is_drained() {
    let mut landscape = beside_with(200);
    assert_eq!(landscape.answering(), "1");
    landscape.hanging = "2 all";
    landscape.world.proceed().unwrap();
    landscape.wait(10);
    assert_eq!(landscape.answering(), "2 1");
    landscape.hanging = "";
    landscape.wait(1);
    assert_eq!((landscape.active(), landscape.answering()), (2, "2 1".into()));
    landscape.wait(10);
    assert_eq!(landscape.answering(), "2");
}

/// D95, D96, D97
#[test]
fn a_failed_return_is_announced_and_holds_no_vector_back() {
    let mut landscape = verifying();
    add_notifier(&mut landscape.world, "type: Webhook, events: [Failed]");
    landscape.failing = "1 all";
    landscape.world.abort().unwrap();
    landscape.wait(HOUR);
    assert_has(&landscape.says("Returned"), "False/ReturnFailed");
    assert_has(&landscape.says("Serving"), "vector:2 answers");
    let notices: Vec<_> = landscape.world.sent().into_iter().filter(|request| request.body.is_some()).collect();
    assert_eq!(titles(&notices), ["The automatic rollback has failed in eu/prod"]);

    landscape.world.roll_back();
    landscape.wait(HOUR);
    assert_has(&landscape.says("Returned"), "False/ReturnFailed");
    assert_eq!(landscape.answering(), "2");
    let rollback = landscape.world.get::<Stage>("prod")["status"]["latestVectorDeploymentRef"]["name"].clone();
    landscape.label_service(rollback.as_str().unwrap());
    assert_eq!(landscape.answering(), "2 1");

    landscape.world.lift("main");
    block_on(landscape.world.promotions.release(&landscape.world.key("prod"), "anna")).unwrap();
    landscape.push(3, "");
    assert_eq!((landscape.answering(), landscape.says("Returned")), ("3".into(), "/: ".into()));
}

#[test]
fn d95_a_return_has_to_pass_the_http_checks_and_then_sends_nothing() {
    for is_rollback in [false, true] {
        let mut landscape = verifying();
        if is_rollback {
            landscape.world.proceed().unwrap();
            landscape.wait(60);
        }
        landscape.answer_with(500);
        if is_rollback {
            landscape.world.roll_back();
        }
        landscape.wait(10);
        assert_has(&landscape.says("Returned"), "False/Returning");
        landscape.wait(60);
        assert_has(&landscape.says("Returned"), "False/ReturnFailed");
        assert_has(&landscape.says("Serving"), "does not pass the check it: /up answered 500");
        assert_eq!(landscape.active(), 1);

        landscape.answer_with(200);
        landscape.wait(60);
        assert_has(&landscape.says("Returned"), "True/Verified");
        landscape.world.sent();
        landscape.wait(HOUR);
        assert_eq!((landscape.world.sent().len(), landscape.says("Checking")), (0, "/: ".into()));
    }
}

#[test]
fn d34_a_retry_is_not_stalled_by_the_report_of_its_abort() {
    let mut landscape = Landscape::running();
    landscape.failing = "2 all";
    landscape.push(2, "");
    landscape.world.down.push("application");
    landscape.world.retry().unwrap();
    landscape.wait(1);
    assert_has(&landscape.ready(), "False/Deploying: the vector is tried again");
    assert_eq!([landscape.says("Stalled"), landscape.says("DeploymentFailing")], ["/: "; 2]);
}

#[test]
fn d95_a_return_that_nothing_checks_is_no_success() {
    let mut landscape = verifying();
    landscape.world.down.push("policy");
    landscape.world.abort().unwrap();
    landscape.wait(180);
    assert_has(&landscape.says("Returned"), "its checks have no result");
}

#[test]
fn d98_a_check_that_the_active_vector_begins_to_fail_is_reported_with_both_ways_out() {
    let mut landscape = beside_with(200);
    landscape.answer_as_active_with(500);
    landscape.wait(10);
    assert_has(&landscape.says("Serving"), "False/CheckFailing");
    for text in ["has begun to fail the check it", "`konfidence continue stage/prod`", "`konfidence abort stage/prod`"]
    {
        assert_has(&landscape.explained(), text);
    }
    landscape.world.abort().unwrap();
    landscape.wait(60);
    assert_has(&landscape.says("Serving"), "False/ReturnFailed");
}

#[test]
fn d98_a_check_that_only_the_candidate_can_pass_is_no_alarm() {
    let mut landscape = beside_with(404);
    assert!(landscape.world.sent().iter().any(is_to_active));
    assert_has(&landscape.says("Serving"), "True/SideBySide");
    landscape.world.abort().unwrap();
    landscape.wait(60);
    assert_has(&landscape.says("Returned"), "True/Verified");
}

#[test]
fn d98_an_active_vector_without_a_ready_pod_is_explained() {
    let mut landscape = beside_with(200);
    scale(&landscape.world, "web-copy0001", 1, 0);
    landscape.wait(1);
    assert_has(&landscape.explained(), "web-copy0001 has no ready pod; check its pods, or push another vector; if the");
}

#[test]
fn d99_the_findings_of_the_deployer_are_repeated_on_the_stage() {
    let mut landscape = Landscape::running();
    landscape.world.down.push("application");
    let id = landscape.active_id();
    let stored = landscape.world.get::<VectorDeployment>(&id)["status"].clone();
    let mut status = stored.clone();
    for type_ in ["Impact", "ReturnIncomplete", "Remarks"] {
        let finding = json!({"type": type_, "status": "True", "reason": "Shown", "message": format!("of {type_}"),
            "lastTransitionTime": "2026-09-01T06:00:00Z"});
        let conditions = status["conditions"].as_array_mut().unwrap();
        conditions.retain(|condition| condition["type"] != type_);
        conditions.push(finding);
    }
    landscape.world.write::<VectorDeployment>(&id, json!({"status": status}));
    landscape.wait(1);
    assert_has(
        &landscape.explained(),
        "is incomplete: of ReturnIncomplete\n  impact: of Impact\n  remarks: of Remarks",
    );
    landscape.world.write::<VectorDeployment>(&id, json!({"status": stored}));
    landscape.wait(1);
    assert_eq!(landscape.says("ReturnIncomplete"), "/: ");
}

/// D95, L20
#[test]
fn behind_an_agent_it_is_the_agent_that_checks_a_return() {
    let mut landscape = Landscape::new();
    landscape.world.has_agent = true;
    landscape.world.restart();
    landscape.world.write::<DeploymentTarget>("own", yaml("spec: {connection: {type: agent, cluster: eu}}"));
    landscape.push(1, "");
    landscape.keep_contact_for_a_minute();
    landscape.world.policy("main", CHECK);
    landscape.answer_with(500);
    landscape.push(2, "");
    landscape.keep_contact_for_a_minute();
    assert_has(&landscape.says("Returned"), "does not pass the check it: /up answered 500");
    let activation = landscape.world.get::<VectorActivation>(&landscape.active_id());
    assert_has(&activation["status"]["readingsAsActive"], "answered 500");
    landscape.answer_with(200);
    landscape.keep_contact_for_a_minute();
    assert_has(&landscape.says("Returned"), "True/Verified");
}
