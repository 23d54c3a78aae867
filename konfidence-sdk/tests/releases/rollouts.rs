//! Steps, aborts, the kept vector and the route.

use konfidence_types::delivery::{EndpointSlice, VectorActivation, VectorDeployment};
use konfidence_types::gateway::GatewayClass;

use super::invariants::weights;
use super::world::*;

const STEPS: &str =
    "rollout: {steps: [{traffic: 0, approval: true}, {traffic: 10, duration: 5m}, {traffic: 50, approval: true}]}";

fn at_ten_percent() -> World {
    let mut world = World::with(STEPS);
    world.publish("prod", 2);
    assert_eq!(world.state(), (1, 2, 0));
    world.proceed().unwrap();
    assert_eq!(world.state(), (1, 2, 10));
    world
}

#[test]
fn g40_a_rollout_with_users_keeps_its_steps_through_an_edit_and_a_freeze() {
    let mut world = at_ten_percent();
    world.policy("main", "gates: [{name: stop, freeze: {}}], rollout: {steps: [{traffic: 90}]}");
    assert_has(&world.condition::<Stage>("prod", "Serving"), "10%");
    world.wait(298);
    assert_eq!(world.state(), (1, 2, 10));
    world.wait(HOUR);
    assert_eq!(world.state(), (1, 2, 50));
    world.proceed().unwrap();
    assert_eq!(world.state(), (2, 2, 100));
}

#[test]
fn g40_it_also_keeps_them_if_its_policy_loses_them_or_goes() {
    for change in ["rollout: null", "rollout: {steps: null}", "target: {stages: [test]}", "lift"] {
        let mut world = at_ten_percent();
        match change {
            "lift" => world.lift("main"),
            edit => world.write::<StagePolicy>("main", json!({"spec": yaml(edit)})),
        }
        assert_eq!(world.state(), (1, 2, 10), "{change}");
        world.wait(HOUR);
        assert_eq!(world.state(), (1, 2, 50), "{change}");
        world.proceed().unwrap();
        assert_eq!(world.state(), (2, 2, 100), "{change}");
    }
}

#[test]
fn g55_a_pause_holds_the_share_beyond_the_timeout_until_it_is_continued() {
    let mut world = at_ten_percent();
    world.pause().unwrap();
    world.wait(48 * HOUR);
    assert_eq!((world.state(), world.rollout().pause), ((1, 2, 10), Some("paused by anna: lunch".into())));
    world.proceed().unwrap();
    assert_eq!(world.state(), (1, 2, 50));
}

#[test]
fn g52_g56_a_stage_that_is_asked_for_its_active_vector_aborts_and_keeps_that_deployment() {
    for is_by_hand in [false, true] {
        let mut world = at_ten_percent();
        let active = world.get::<Stage>("prod")["status"]["active"].clone();
        if is_by_hand {
            world.promote(1, "anna", "rather not");
        } else {
            world.publish("prod", 1);
        }
        assert_eq!(world.state(), (1, 1, 100));
        world.wait(60);
        assert_eq!(
            (&world.get::<Stage>("prod")["status"]["active"], world.all::<VectorDeployment>().len()),
            (&active, 1)
        );
        assert_has(&world.condition::<Stage>("prod", "Ready"), "True/Active");
        world.publish("prod", 3);
        assert_eq!((world.state(), world.rollout().step), ((1, 3, 0), 1));
    }
}

#[test]
fn g52_an_aborted_vector_is_retired_after_an_hour_and_returns_only_by_a_retry() {
    let mut world = at_ten_percent();
    world.abort().unwrap();
    for (wait, running) in [(HOUR - 10, 2), (20, 1), (HOUR, 1)] {
        world.wait(wait);
        assert_eq!(world.all::<VectorDeployment>().len(), running);
    }
    let refusal = block_on(world.promotions.promote(&world.key("prod"), &vector(2), "anna")).unwrap_err();
    assert_has(&refusal, "konfidence retry stage/prod");
    world.retry().unwrap();
    assert_eq!((world.state(), world.rollout().awaits_approval), ((1, 2, 0), true));
}

#[test]
fn r97_a_dead_active_vector_is_noticed_without_our_label_and_also_during_a_rollout() {
    let mut world = World::with(STEPS);
    let id = world.get::<Stage>("prod")["status"]["active"]["vectorDeployment"].as_str().unwrap().to_owned();
    world.write::<EndpointSlice>(&id, yaml("metadata: {labels: {konfidence.cloud/vector-deployment-name: null}}"));
    world.settle();
    world.write::<EndpointSlice>(&id, yaml("endpoints: []"));
    world.settle();
    assert_has(&world.condition::<Stage>("prod", "Ready"), "False/ActiveVectorNotReady");
    world.publish("prod", 2);
    assert_has(&world.condition::<Stage>("prod", "Ready"), "meanwhile Service");
    assert_has(&world.condition::<Stage>("prod", "ActiveVectorDown"), "True/");
    world.overrule("steps");
    assert_eq!(world.condition::<Stage>("prod", "ActiveVectorDown"), "/: ");
}

#[test]
fn r99_a_failure_that_the_deployer_has_not_given_up_on_is_shown() {
    let mut world = World::new();
    world.down = vec!["deployer"];
    world.publish("prod", 1);
    let id = world.all::<VectorDeployment>()[0]["metadata"]["name"].as_str().unwrap().to_owned();
    let failure = "type: Ready, status: 'False', reason: InstallFailed, message: no quota, lastTransitionTime: '2026-09-01T06:00:00Z'";
    world.write::<VectorDeployment>(&id, json!({"status": {"conditions": [yaml(failure)]}}));
    world.settle();
    assert_has(&world.condition::<Stage>("prod", "DeploymentFailing"), "True/InstallFailed");
    world.down.clear();
    assert_eq!((world.state(), world.condition::<Stage>("prod", "DeploymentFailing")), ((1, 1, 100), "/: ".into()));
}

#[test]
fn g44_an_abort_needs_only_delivery_and_lasts_until_a_retry_which_begins_anew() {
    let mut world = at_ten_percent();
    let id = world.rollout().id;
    world.down = vec!["policy"];
    world.abort().unwrap();
    assert_eq!(world.state(), (1, 2, 0));
    assert_has(&world.condition::<Stage>("prod", "Stalled"), "aborted by anna: it looks wrong");
    world.delete::<VectorActivation>(&id);
    world.down.clear();
    world.wait(HOUR);
    assert!(!world.route()["spec"].to_string().contains(&id));
    world.retry().unwrap();
    assert_eq!((world.state(), world.rollout().step, world.rollout().awaits_approval), ((1, 2, 0), 1, true));
}

#[test]
fn g44_a_candidate_without_endpoints_is_aborted() {
    let mut world = at_ten_percent();
    world.write::<EndpointSlice>(&world.rollout().id, yaml("endpoints: []"));
    assert_eq!((world.state(), world.rollout().is_aborted), ((1, 2, 0), true));
}

#[test]
fn g45_a_newer_vector_waits_for_the_timeout_or_an_override() {
    let mut world = at_ten_percent();
    world.down = vec!["deployer"];
    world.publish("prod", 3);
    assert_eq!(world.closed(), ["RolloutRunning"]);
    world.overrule("rollout");
    assert_eq!((world.state(), weights(&world.route()).len()), ((1, 3, 0), 1));
    world.publish("prod", 4);
    world.wait(1800);
    world.down.clear();
    assert_eq!(world.state(), (1, 4, 0));
    world.overrule("steps");
    assert_eq!(world.state(), (4, 4, 100));
}

#[test]
fn g42_a_gateway_that_cannot_split_is_refused_before_any_traffic_moves() {
    let mut world = World::with(STEPS);
    world.write::<GatewayClass>(
        "proxy",
        yaml("status: {supportedFeatures: [{name: HTTPRouteResponseHeaderModification}]}"),
    );
    let route = world.route()["spec"].clone();
    world.publish("prod", 2);
    assert_has(&world.rollout().failure.unwrap(), "does not support HTTPRouteBackendRequestHeaderModification");
    assert_eq!(world.route()["spec"], route);
}

#[test]
fn g43_a_first_vector_has_all_traffic_after_the_preview_and_loses_its_route_by_an_abort() {
    let mut world = World::new();
    world.policy("main", STEPS);
    world.publish("prod", 1);
    assert_eq!(world.state(), (0, 1, 0));
    world.proceed().unwrap();
    assert_eq!(world.state(), (0, 1, 100));
    world.abort().unwrap();
    assert_eq!((world.state(), world.route()), ((0, 1, 0), Value::Null));
}

#[test]
fn g46_a_restored_stage_serves_its_verified_vector_at_once_and_no_other() {
    for (mut world, end) in [(World::with(STEPS), (1, 1, 100)), (at_ten_percent(), (0, 2, 0))] {
        let saved = world.get::<Stage>("prod");
        world.delete::<Stage>("prod");
        world.settle();
        assert_eq!(world.route(), Value::Null);
        world.write::<Stage>(
            "prod",
            json!({"metadata": {"annotations": saved["metadata"]["annotations"]}, "spec": saved["spec"]}),
        );
        assert_eq!(world.state(), end);
    }
}

#[test]
fn g47_a_vector_flows_on_only_after_its_rollout() {
    let mut world = at_ten_percent();
    world.promote_onward();
    world.wait(HOUR);
    assert_ne!(world.get::<Stage>("test")["spec"]["vector"], vector(2));
    world.proceed().unwrap();
    world.wait(121);
    assert_eq!(world.get::<Stage>("test")["spec"]["vector"], vector(2));
}

#[test]
fn g48_the_kept_vector_takes_the_traffic_back_before_its_new_deployment_is_ready() {
    let mut world = World::with("rollout: {keepPrevious: 1h}");
    let route = world.route();
    world.publish("prod", 2);
    world.wait(HOUR - 60);
    world.down = vec!["deployer"];
    world.roll_back();
    world.wait(HOUR);
    assert_eq!(weights(&world.route()), weights(&route));
    world.down.clear();
    world.wait(600);
    assert_eq!((world.state(), world.all::<VectorDeployment>().len()), ((1, 1, 100), 1));
}

#[test]
fn g50_a_result_is_served_at_its_own_path() {
    let mut world = World::new();
    for (version, path, served) in [(1, "/", "/"), (2, "/api/v2", "/api/v2"), (3, "/../admin", "/api/v2")] {
        world.ingress["Path"] = path.into();
        world.publish("prod", version);
        assert_eq!(world.route()["spec"]["rules"][0]["matches"][0]["path"]["value"], served);
    }
}

#[test]
fn g51_a_stage_has_its_own_drain_period() {
    let mut world = World::new();
    world.publish("prod", 1);
    world.write::<Stage>("prod", yaml("metadata: {annotations: {konfidence.cloud/drain-period: long}}"));
    world.publish("prod", 2);
    assert_has(&world.condition::<Stage>("prod", "Ready"), "drain-period");
    world.write::<Stage>("prod", yaml("metadata: {annotations: {konfidence.cloud/drain-period: 90m}}"));
    for running in [2, 1] {
        world.wait(HOUR);
        assert_eq!(world.all::<VectorDeployment>().len(), running);
    }
}
