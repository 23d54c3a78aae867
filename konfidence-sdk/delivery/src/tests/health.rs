//! The health of the active vector, and of the Gateway.

use super::world::*;

fn set_ready(world: &World, service: &str, is_ready: bool) {
    world.patch::<EndpointSlice>(service, json!({"endpoints": [{"conditions": {"ready": is_ready}}]}));
    world.pass();
}

fn since(world: &World) -> Value {
    world.condition::<Stage>("dev", "Ready")["lastTransitionTime"].take()
}

#[test]
fn r97_a_stage_is_ready_only_while_its_pods_are() {
    let world = World::serving();
    let (id, before) = (world.active(), since(&world));
    world.after(50);
    set_ready(&world, &id, false);
    assert_eq!([world.stage("Ready"), world.stage("Serving")], ["False/ActiveVectorNotReady", "False/BackendNotReady"]);
    set_ready(&world, &id, true);
    assert_eq!([world.stage("Ready"), world.stage("Serving")], ["True/Active", "True/RouteProgrammed"]);
    assert_ne!(since(&world), before, "a soak counts from this time");

    world.promote("menu:2");
    set_ready(&world, &id, false);
    assert_eq!([world.stage("Ready"), world.stage("Serving")], ["False/Deploying", "False/BackendNotReady"]);
}

#[test]
fn r97_an_inner_service_counts_while_it_has_pods() {
    let world = World::serving();
    let labels =
        json!({"kubernetes.io/service-name": "cart", "konfidence.cloud/vector-deployment-name": world.active()});
    world.create::<EndpointSlice>("cart", json!({"metadata": {"labels": labels}}));
    world.pass();
    assert_eq!(world.stage("Ready"), "True/Active");
    set_ready(&world, "cart", false);
    assert_eq!([world.stage("Ready"), world.stage("Serving")], ["False/ActiveVectorNotReady", "True/RouteProgrammed"]);
}

#[test]
fn r97_a_dead_inner_service_holds_the_switch() {
    let world = World::serving();
    let id = world.promote("menu:2");
    let labels = json!({"kubernetes.io/service-name": "cart", "konfidence.cloud/vector-deployment-name": id});
    // As Kubernetes writes a dead pod of a Service with `publishNotReadyAddresses`.
    let dead = json!({"conditions": {"ready": true, "serving": false}});
    world.create::<EndpointSlice>("cart", json!({"metadata": {"labels": labels}, "endpoints": [dead]}));
    world.deploy(&id);
    world.pass();
    assert!(world.phase(&id).ends_with("BackendNotReady"), "{}", world.phase(&id));
    set_ready(&world, "cart", true);
    assert!(world.phase(&id).ends_with("WarmingUp"), "{}", world.phase(&id));
}

#[test]
fn r97_a_deleted_service_is_noticed_in_assisted_mode() {
    let world = World::serving();
    world.add_target("services", "konfidence.cloud/services", &json!({}));
    world.delete::<EndpointSlice>(&world.active());
    world.pass();
    assert_eq!(world.stage("Serving"), "False/BackendNotReady");
}

#[test]
fn r56_the_old_vector_stays_while_the_active_one_is_down() {
    for is_watched in [true, false] {
        let world = World::serving();
        let (old, new) = (world.active(), world.activate("menu:2"));
        if !is_watched {
            world.patch::<EndpointSlice>(
                &new,
                json!({"metadata": {"labels": {"konfidence.cloud/vector-deployment-name": null}}}),
            );
        }
        set_ready(&world, &new, false);
        world.after(3600);
        assert!(world.explain().to_string().contains("stays while the active vector is not ready"), "{is_watched}");
        assert!(!world.get::<StageVersion>(&old).is_null());
        set_ready(&world, &new, true);
        assert!(world.get::<StageVersion>(&old).is_null());
    }
}

#[test]
fn r45_a_ready_endpoint_needs_the_port_of_the_route() {
    let world = World::serving();
    let id = world.promote("menu:2");
    world.deploy(&id);
    for (ports, expected) in [
        (Value::Null, "BackendNotReady"),
        (json!([{"name": "metrics", "port": 9090}]), "BackendNotReady"),
        (json!([{"name": "", "port": 8080}]), "WarmingUp"),
    ] {
        world.patch::<EndpointSlice>(&id, json!({"ports": ports}));
        world.pass();
        assert_eq!(world.phase(&id), format!("InProgress/{expected}"));
    }
}

#[test]
fn r46_a_gateway_that_is_not_programmed_holds_commit_and_retirement() {
    let world = World::serving();
    let report = |status| {
        world.patch::<Gateway>(
            "konfidence-router",
            json!({"status": {"conditions": [condition("Programmed", status, "Invalid")]}}),
        );
        world.program();
    };
    let (old, id) = (world.active(), world.flip("menu:2"));
    report("False");
    world.after(60);
    assert_eq!((world.phase(&id), world.active()), ("InProgress/GatewayRefusesRoute".into(), old.clone()));
    report("True");
    world.after(1);
    report("False");
    world.after(60);
    assert_eq!((world.active(), world.stage("Serving")), (id, "False/GatewayRefusesRoute".into()));
    assert!(!world.get::<StageVersion>(&old).is_null());
}

#[test]
fn r47_a_fault_of_the_gateway_does_not_fail_the_vector() {
    for (type_, reason) in
        [("Accepted", "InvalidListener"), ("Accepted", "GatewayNotProgrammed"), ("Reconciled", "ReconciliationFailed")]
    {
        let world = World::serving();
        let id = world.flip("menu:2");
        world.gateway_says(&condition(type_, "False", reason));
        world.after(60);
        assert_eq!(world.phase(&id), "InProgress/GatewayRefusesRoute", "{reason}");
    }
}

#[test]
fn r21_a_route_leaves_only_for_a_gateway_that_works() {
    for (class, status, why) in
        [("none", "True", "its GatewayClass none does not exist"), ("proxy", "Unknown", "has not reported")]
    {
        let world = World::serving();
        world.add_gateway("other", "All");
        world.patch::<Gateway>("other", json!({"spec": {"gatewayClassName": class}}));
        world
            .patch::<Gateway>("other", json!({"status": {"conditions": [condition("Programmed", status, "Pending")]}}));
        world.add_target("main", "example.com/a", &json!({"ingress": {"gatewayRef": {"name": "other"}}}));
        world.pass();
        assert_eq!(world.route_writes(), []);
        assert!(world.message("Serving").contains(why), "{}", world.message("Serving"));
    }
}

#[test]
fn r98_a_mistyped_opt_in_takes_no_path_off_the_air() {
    for (opt_in, expected) in [
        (json!({"konfidence.cloud/ingress": "True"}), "PathNotExposed"),
        (json!({"konfidence.cloud/ingres": "true"}), "PathNotExposed"),
        (json!({"konfidence.cloud/ingress": "true", "konfidence.cloud/deployment-result": null}), "PathNotExposed"),
        (json!({"konfidence.cloud/ingress": "false"}), "WaitingForGateway"),
        (json!({"konfidence.cloud/deployment-result": null}), "WaitingForGateway"),
    ] {
        let world = World::serving();
        world.add_target("services", "konfidence.cloud/services", &json!({}));
        let id = world.promote("menu:2");
        for (name, result, more) in
            [(&*id, "oven", &json!({"konfidence.cloud/ingress": "true"})), ("shop", "shop", &opt_in)]
        {
            let mut annotations = json!({"konfidence.cloud/deployment-result": result});
            json_patch::merge(&mut annotations, more);
            world.add_service(name, &id);
            let labels = json!({"konfidence.cloud/vector-deployment-name": id});
            world.patch::<Service>(name, json!({"metadata": {"labels": labels, "annotations": annotations}}));
        }
        world.patch::<VectorDeployment>(
            &id,
            json!({"status": {"conditions": [condition("VectorDeployed", "True", "Up")]}}),
        );
        let results = crate::Unit::Results(konfidence_sdk_core::store::Key::new("eu", &id));
        futures::executor::block_on(world.controller.reconcile(&results)).unwrap();
        world.pass();
        assert_eq!(world.phase(&id), format!("InProgress/{expected}"), "{opt_in}");
    }
}

#[test]
fn r56_r65_each_vector_has_its_own_clock() {
    let world = World::serving();
    for number in 2..10 {
        world.activate(&format!("menu:{number}"));
        world.after(12);
    }
    let left = world.explain().facts.iter().filter(|fact| fact.topic == "kept").count();
    assert_eq!(left, 2, "those that lost their traffic 13 and 27 seconds ago");

    world.promote("menu:10");
    let before = since(&world);
    world.after(400);
    world.promote("menu:11");
    assert!(since(&world) != before && !world.message("Ready").contains("stalled"));
}
