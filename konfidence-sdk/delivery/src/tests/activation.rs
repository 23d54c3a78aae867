use jiff::SignedDuration;
use konfidence_sdk_core::store::{Fault, Verb};

use super::world::*;
use RouteWrite::{Attach, Clean, Flip, Return, Warm};

fn rejection(reason: &str) -> Value {
    condition("ResolvedRefs", "False", reason)
}

/// R14, R49, R64, R66, R68, C1, C3
#[test]
fn a_flip_is_warmed_up_committed_and_cleaned() {
    let world = World::serving();
    let (old, new) = (world.active(), world.promote("menu:2"));
    world.writes();
    world.deploy(&new);
    world.pass();
    assert_eq!((world.backends(), world.phase(&new)), (json!([[old, 1], [new, 0]]), "InProgress/WarmingUp".into()));
    assert_eq!(world.message("Serving"), format!("serving vector {old} through gateway eu/konfidence-router: /shop"));
    world.after(5);
    assert_eq!(world.program().wake_up, Some(world.in_seconds(1)));
    world.after(1);
    assert_eq!((world.backends(), world.active()), (json!([[new, 1], [old, 0]]), old.clone()));
    assert_eq!(world.stage("Serving"), "Unknown/RouteUpdating");
    assert_eq!(world.program().wake_up, Some(world.in_seconds(1)));
    let status = &world.get::<Stage>("dev")["status"];
    assert_eq!((&status["active"]["previous"], &status["vectorHistory"]), (&json!(old), &json!(["menu:2", "menu:1"])));
    assert_eq!([world.phase(&new), world.state::<StageVersion>(&new, "Ready")], ["Succeeded/Activated", "True/Ready"]);
    world.after(1);
    assert_eq!((world.backends(), world.stage("Serving")), (json!([[new, 1]]), "True/RouteProgrammed".into()));
    world.program();
    world.after(30);
    let writes = world.writes();
    assert!(writes.len() <= 14 && writes.last() == Some(&Action::Retire), "{writes:?}");
    let of_route: Vec<_> = writes.into_iter().filter(|it| matches!(it, Action::Route(_))).collect();
    assert_eq!(of_route, [Warm, Flip, Clean].map(Action::Route));
    assert_eq!(world.events.reasons(), ["RoutePatched", "VectorActivated"]);
}

#[test]
fn r68_a_flip_is_one_write_if_warming_cannot_help() {
    let without_warm_up = World::with(Settings { warm_up: SignedDuration::ZERO, ..Settings::default() });
    without_warm_up.activate("menu:1");
    let (service_gone, rejected) = (World::serving(), World::serving());
    service_gone.delete::<Service>(&service_gone.active());
    rejected.gateway_says(&rejection("BackendNotFound"));
    for world in [without_warm_up, service_gone, rejected] {
        let id = world.begin("menu:2");
        assert_eq!((world.route_writes(), world.backends()), (vec![Flip], json!([[id, 1]])));
    }
}

#[test]
fn r68_a_warm_write_waits_for_the_clean_write() {
    let world = World::serving();
    let second = world.flip("menu:2");
    world.program();
    world.writes();
    let third = world.begin("menu:3");
    assert_eq!(world.route_writes(), []);
    world.after(1);
    assert_eq!((world.route_writes(), world.backends()), (vec![Warm], json!([[second, 1], [third, 0]])));
}

#[test]
fn r41_r42_r45_a_backend_without_endpoints_is_waited_for() {
    let world = World::serving();
    let (old, id) = (world.active(), world.begin("menu:2"));
    world.program();
    world.patch::<EndpointSlice>(&id, json!({"endpoints": [{"conditions": {"ready": false}}]}));
    assert_eq!(world.after(1).wake_up, Some(world.in_seconds(1)));
    assert_eq!((world.phase(&id), world.backends()), ("InProgress/BackendNotReady".into(), json!([[old, 1]])));
    assert_eq!(world.after(4).wake_up, Some(world.in_seconds(4)));
    world.patch::<Service>(&id, json!({"spec": {"type": "ExternalName"}}));
    world.pass();
    assert_eq!(world.after(86_400).wake_up, Some(world.in_seconds(15)));
    assert_eq!(world.phase(&id), "InProgress/BackendNotFound");

    let world = World::with(Settings { require_endpoints: false, ..Settings::default() });
    let id = world.promote("menu:1");
    world.deploy(&id);
    world.delete::<EndpointSlice>(&id);
    world.pass();
    assert_eq!(world.route_writes(), [Flip, Attach]);
}

#[test]
fn r46_only_the_current_report_of_the_class_counts() {
    let mut world = World::new();
    let id = world.begin("menu:1");
    let class = |world: &mut World, controller: &str| {
        world.namespace = "";
        world.patch::<GatewayClass>("proxy", json!({"spec": {"controllerName": controller}}));
        world.namespace = "eu";
    };
    class(&mut world, "example.com/other");
    world.program();
    assert_eq!(world.phase(&id), "InProgress/WaitingForGateway");
    class(&mut world, "example.com/gateway");
    world.patch::<HttpRoute>(ROUTE, json!({"spec": {"unknown": 1}}));
    world.pass();
    assert_eq!(world.phase(&id), "InProgress/WaitingForGateway");
    world.program();
    assert_eq!(world.active(), id);
}

#[test]
fn r47_r54_a_rejected_route_returns_after_thirty_seconds() {
    let world = World::serving();
    let (old, id) = (world.active(), world.flip("menu:2"));
    world.gateway_says(&rejection("BackendNotFound"));
    world.after(29);
    assert_eq!(world.phase(&id), "InProgress/RouteRejected");
    world.writes();
    world.after(1);
    let failed = Action::Finish(konfidence_types::delivery::ActivationPhase::Failed);
    assert_eq!(
        world.writes(),
        [Action::Refuse, failed, Action::Route(Return), Action::ReportVersion, Action::ReportStage]
    );
    assert_eq!((world.backends(), world.stage("Ready")), (json!([[old, 1]]), "False/ActivationFailed".into()));
    assert!(
        world
            .message("Ready")
            .contains(&format!("(BackendNotFound); promote another vector, or delete VectorActivation {id}"))
    );

    world.delete::<VectorActivation>(&id);
    world.program();
    world.program();
    world.after(1);
    world.program();
    assert_eq!((world.active(), &world.get::<Stage>("dev")["status"]["refused"]), (id, &Value::Null));
}

#[test]
fn r47_r68_an_unsupported_warm_up_is_retried_in_one_write() {
    let world = World::serving();
    let id = world.begin("menu:2");
    world.gateway_says(&rejection("UnsupportedValue"));
    assert_eq!(world.phase(&id), "Failed/RouteRejected");
    world.writes();
    world.delete::<VectorActivation>(&id);
    world.program();
    assert_eq!((world.route_writes(), world.backends()), (vec![Flip], json!([[id, 1]])));
}

#[test]
fn r47_r68_a_backend_that_the_gateway_has_not_found_is_warmed_again() {
    let world = World::serving();
    let (old, id) = (world.active(), world.begin("menu:2"));
    world.gateway_says(&rejection("BackendNotFound"));
    world.after(30);
    assert_eq!(world.phase(&id), "Failed/RouteRejected");
    world.delete::<VectorActivation>(&id);
    world.program();
    assert_eq!(world.backends(), json!([[old, 1], [id, 0]]));
}

#[test]
fn r68_a_successor_is_warmed_up_although_the_gateway_has_rejected_another_warm_up() {
    let world = World::serving();
    let old = world.active();
    world.begin("menu:2");
    world.gateway_says(&rejection("BackendNotFound"));
    let id = world.begin("menu:3");
    assert_eq!((world.backends(), world.phase(&id)), (json!([[old, 1], [id, 0]]), "InProgress/WarmingUp".into()));
}

#[test]
fn r47_a_refusal_or_a_first_vector_never_fails() {
    let (first, second) = (World::new(), World::serving());
    let refusal = condition("Accepted", "False", "NotAllowedByListeners");
    for (world, report, reason) in
        [(first, rejection("UnsupportedValue"), "RouteRejected"), (second, refusal, "GatewayRefusesRoute")]
    {
        let id = world.begin("menu:2");
        world.gateway_says(&report);
        world.after(3600);
        assert_eq!(
            [world.phase(&id), world.stage("Serving")],
            [format!("InProgress/{reason}"), format!("False/{reason}")]
        );
    }
}

#[test]
fn r48_r65_a_long_wait_is_reported_once() {
    let world = World::serving();
    let id = world.flip("menu:2");
    world.events.take();
    let since = world.condition::<VectorActivation>(&id, "InProgress")["lastTransitionTime"].clone();
    assert_eq!(since, json!(world.in_seconds(0)), "the reason has just changed");
    assert_eq!(world.pass().wake_up, Some(world.in_seconds(300)));
    world.after(300);
    world.after(300);
    assert!(world.message("Ready").ends_with("(stalled)"));
    assert_eq!(world.condition::<VectorActivation>(&id, "InProgress")["lastTransitionTime"], since);
    assert_eq!((world.events.reasons(), &world.backends()[0]), (vec!["ActivationStalled"], &json!([id, 1])));
}

#[test]
fn r50_a_superseded_flip_is_taken_back() {
    let world = World::serving();
    let (old, id) = (world.active(), world.flip("menu:2"));
    world.patch::<Stage>("dev", json!({"spec": {"vector": "menu:3"}}));
    world.program();
    assert_eq!((world.phase(&id), world.backends()), ("Skipped/Superseded".into(), json!([[old, 1]])));
}

#[test]
fn r15_a_deleted_activation_is_harmless() {
    let world = World::serving();
    let id = world.active();
    world.delete::<VectorActivation>(&id);
    world.pass();
    assert_eq!((world.phase(&id), world.route_writes()), ("Succeeded/AlreadyActive".into(), vec![]));
}

#[test]
fn r15_r55_a_recreated_deployment_is_planned_anew() {
    let world = World::serving();
    let id = world.active();
    world.delete::<VectorDeployment>(&id);
    world.pass();
    assert_eq!((world.stage("Ready"), world.route_writes()), ("False/ActiveVectorNotReady".into(), vec![]));
    world.report(&id, &json!({"menu": [exposed("cafe", &id, "eu")]}));
    world.pass();
    world.program();
    assert!(world.message("Serving").ends_with(": /cafe"));
    assert_eq!(world.get::<Stage>("dev")["status"]["vectorHistory"], json!(["menu:1"]));
}

#[test]
fn r38_a_vector_without_routes_needs_the_annotation() {
    let world = World::serving();
    let id = world.promote("menu:2");
    world.report(&id, &json!({}));
    world.pass();
    assert_eq!([world.phase(&id), world.stage("Serving")], ["InProgress/NoExposedResults", "True/RouteProgrammed"]);
    world.patch::<Stage>("dev", json!({"metadata": {"annotations": {"konfidence.cloud/allow-no-routes": id}}}));
    world.pass();
    assert!(world.get::<HttpRoute>(ROUTE).is_null());
    assert_eq!([world.stage("Ready"), world.stage("Serving")], ["True/Active", "False/NoExposedResults"]);
}

#[test]
fn r24_r72_explain_says_what_is_wanted_and_awaited() {
    let world = World::serving();
    let (old, id) = (world.active(), world.begin("menu:2"));
    let explained = world.explain();
    let topics: Vec<_> = explained.facts.iter().map(|fact| (fact.topic, fact.reason)).collect();
    assert_eq!(
        topics,
        [("wanted", ""), ("serving", "RouteProgrammed"), ("wait", "WarmingUp"), ("next", ""), ("kept", "Active")]
    );
    assert_eq!(explained.facts[0].details["route"]["spec"]["rules"][0]["backendRefs"][0]["name"], id);
    assert_eq!(explained.facts[1].details["id"], old);

    world.faults.fail_next::<HttpRoute>(Verb::Get, Fault::NotServed);
    assert_eq!(world.explain().about("wait").next().unwrap().reason, "GatewayAPIMissing");
    world.faults.fail_next::<GatewayClass>(Verb::Get, Fault::Forbidden);
    assert!(world.explain().to_string().contains("last reported Ready=False (Activating): WarmingUp"));
}
