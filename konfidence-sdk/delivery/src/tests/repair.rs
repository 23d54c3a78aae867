use RouteWrite::{Attach, Repair};
use jiff::SignedDuration;
use konfidence_sdk_core::kernel::fixture::InterceptedStore;
use konfidence_sdk_core::store::Verb;

use super::world::*;
use crate::Delivery;

#[test]
fn r52_r53_only_known_fields_of_the_route_are_restored() {
    let world = World::serving();
    let wanted = world.get::<HttpRoute>(ROUTE);
    let mut rules = wanted["spec"]["rules"].clone();
    rules[0]["backendRefs"][0] = json!({"name": world.active(), "port": 80});
    rules[0]["retry"] = json!({"attempts": 2});
    world.patch::<HttpRoute>(ROUTE, json!({"metadata": {"labels": {"team": "ovens"}}, "spec": {"rules": rules}}));
    world.pass();
    assert_eq!(world.route_writes(), []);

    for edit in [
        json!({"spec": {"hostnames": ["example.com"], "rules": [{}]}}),
        json!({"spec": {"parentRefs": [{"name": "other"}]}}),
        json!({"metadata": {"labels": {"konfidence.cloud/managed-by": null}}}),
    ] {
        world.patch::<HttpRoute>(ROUTE, edit);
        world.pass();
        let route = world.get::<HttpRoute>(ROUTE);
        assert_eq!((world.route_writes(), &route["spec"]), (vec![Repair], &wanted["spec"]));
        assert_eq!(route["metadata"]["labels"].as_object().unwrap().len(), 3);
    }
}

#[test]
fn r52_a_flipped_route_drops_a_standby_that_is_gone() {
    let world = World::serving();
    let (old, id) = (world.active(), world.flip("menu:2"));
    world.delete::<Service>(&old);
    world.gateway_says(&condition("ResolvedRefs", "False", "BackendNotFound"));
    assert_eq!((world.backends(), world.phase(&id)), (json!([[id, 1]]), "InProgress/WaitingForGateway".into()));
}

#[test]
fn r17_an_outdated_decision_writes_no_route() {
    let world = World::serving();
    world.begin("menu:2");
    world.program();
    world.clock.advance(SignedDuration::from_secs(1));
    let flip = world.decided_elsewhere();
    assert_eq!(flip.actions(), [Action::ConfirmStage, Action::Route(RouteWrite::Flip)]);
    world.patch::<Stage>("dev", json!({"spec": {"vector": "menu:3"}}));
    assert!(!world.resume(&flip.steps));
}

#[test]
fn r17_a_late_create_carries_no_traffic() {
    let world = World::serving();
    world.delete::<HttpRoute>(ROUTE);
    assert!(world.resume(&world.decided_elsewhere().steps));
    assert!(world.get::<HttpRoute>(ROUTE)["spec"]["parentRefs"].is_null());
    assert_eq!(world.decided_elsewhere().actions(), [Action::ConfirmStage, Action::Route(Attach)]);
}

#[test]
fn r77_repairs_slow_down_but_a_flip_does_not_wait() {
    let world = World::serving();
    let edit = || world.patch::<HttpRoute>(ROUTE, json!({"spec": {"hostnames": ["example.com"]}}));
    for _ in 0..3 {
        edit();
        world.pass();
    }
    assert_eq!(world.route_writes(), [Repair; 3]);
    for wait in [1, 2, 4] {
        edit();
        assert_eq!(world.pass().wake_up, Some(world.in_seconds(wait)));
        assert_eq!((world.stage("Serving"), world.route_writes()), ("False/RouteContested".into(), vec![]));
        assert!(world.message("Serving").contains("spec.hostnames"));
        world.after(wait);
        assert_eq!(world.route_writes(), [Repair]);
    }
    world.flip("menu:2");
    assert_eq!(world.route_writes(), [RouteWrite::Warm, RouteWrite::Flip]);
}

#[test]
fn r75_a_route_that_loses_its_header_match_is_detached() {
    let mut world = World::serving();
    // An admission webhook removes the header match from every patch of a route.
    let stripping = InterceptedStore::new(&world.store, |verb, body| {
        if let Some(headers) = body.pointer_mut("/spec/rules/0/matches/0/headers").filter(|_| verb == Verb::Patch) {
            *headers = json!([]);
        }
    });
    world.controller = Delivery::over(stripping, Settings::default()).with_clock(world.clock.clone());
    world.patch::<HttpRoute>(ROUTE, json!({"spec": {"hostnames": ["example.com"]}}));
    // A pass ends when a repair changes nothing. The fourth repair has to wait.
    assert!(world.pass().retry && world.pass().retry);
    assert_eq!(world.pass().wake_up, Some(world.in_seconds(1)));
    assert!(world.get::<HttpRoute>(ROUTE)["spec"]["parentRefs"].is_null());
    assert_eq!(world.stage("Serving"), "False/RouteAltered");
    assert!(world.message("Serving").contains("spec.rules.matches"));
}

#[test]
fn r51_c2_a_restart_on_a_settled_stage_costs_no_request() {
    let world = World::serving();
    world.activate("menu:2");
    world.controller.elected();
    world.requests.take();
    world.pass();
    assert_eq!(world.requests.requests().into_iter().filter(|it| it.verb.is_live()).collect::<Vec<_>>(), []);
}

#[test]
fn r51_a_restored_record_serves_until_the_next_commit() {
    let world = World::serving();
    let (old, status) = (world.active(), world.get::<Stage>("dev")["status"].clone());
    world.delete::<Stage>("dev");
    world.create::<Stage>("dev", json!({"spec": {"vector": "menu:1"}, "status": status}));
    world.pass();
    world.program();
    assert_eq!(world.backends(), json!([[old, 1]]));
    let new = world.activate("menu:1");
    world.after(30);
    assert!(new != old && world.get::<StageVersion>(&old).is_null());
}

#[test]
fn r69_a_lost_record_returns_from_the_newest_success() {
    let world = World::serving();
    let id = world.activate("menu:2");
    world.patch::<Stage>("dev", json!({"status": {"active": null}}));
    world.pass();
    assert_eq!((world.writes(), world.active()), (vec![Action::RestoreRecord], id));
    assert_eq!(world.get::<Stage>("dev")["status"]["active"]["gateway"]["name"], "konfidence-router");
}

#[test]
fn r79_a_damaged_or_newer_record_stops_all_but_ready() {
    let rule = |more: Value| {
        let mut rule = json!({"name": "shop", "component": "menu", "service": "shop", "port": 80});
        json_patch::merge(&mut rule, &more);
        json!({"rules": [rule]})
    };
    for (change, reason) in [
        (json!({"weights": {"shop": 10}}), "NewerRecord"),
        (rule(json!({"rewrite": "Regex"})), "NewerRecord"),
        (rule(json!({"service": "../other"})), "RecordUnreadable"),
        (rule(json!({"service": "other"})), "RecordUnreadable"),
        (json!({"stageGeneration": "two"}), "RecordUnreadable"),
        (json!({"vectorDeployment": "forged"}), "RecordUnreadable"),
        (json!({"rules": null}), "RecordUnreadable"),
    ] {
        let world = World::serving();
        world.patch::<Stage>("dev", json!({"status": {"active": change}}));
        let damaged = world.get::<Stage>("dev")["status"]["active"].clone();
        world.promote("menu:2");
        assert_eq!(
            (world.writes(), world.stage("Ready")),
            (vec![Action::ReportStage], format!("False/{reason}")),
            "{change}"
        );
        assert_eq!(world.get::<Stage>("dev")["status"]["active"], damaged);
    }
}
