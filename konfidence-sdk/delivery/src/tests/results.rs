use futures::executor::block_on;
use konfidence_sdk_core::kernel::Outcome;
use konfidence_sdk_core::store::Key;

use super::world::*;
use crate::Unit;

/// Returns a world in assisted mode, and the id of a vector that the deployer has deployed.
fn assisted() -> (World, String) {
    let world = World::new();
    world.add_target("main", "konfidence.cloud/services", &json!({}));
    let id = world.promote("menu:1");
    world
        .patch::<VectorDeployment>(&id, json!({"status": {"conditions": [condition("VectorDeployed", "True", "Up")]}}));
    (world, id)
}

/// Adds a Service of the vector. Its `annotations` are given without their prefix.
fn add_service(world: &World, id: &str, name: &str, annotations: &[(&str, &str)]) {
    let annotations: Value =
        annotations.iter().map(|(name, value)| (format!("konfidence.cloud/{name}"), *value)).collect();
    let metadata = json!({"labels": {"konfidence.cloud/vector-deployment-name": id}, "annotations": annotations});
    world.create::<Service>(name, json!({"metadata": metadata, "spec": {"ports": [{"name": "web", "port": 80}]}}));
}

fn collect(world: &World, id: &str) -> (Value, String, Outcome) {
    let outcome = block_on(world.controller.reconcile(&Unit::Results(Key::new("eu", id)))).unwrap();
    let results = world.get::<VectorDeployment>(id)["status"]["deploymentResults"].clone();
    (results, world.state::<VectorDeployment>(id, "Ready"), outcome)
}

#[test]
fn r7_r8_r9_the_services_of_a_vector_are_its_results() {
    let (world, id) = assisted();
    let opt_in =
        [("deployment-result", "shop"), ("ingress", "true"), ("ingress-port", "web"), ("ingress-rewrite", "strip")];
    add_service(&world, &id, "shop-1", &opt_in);
    add_service(&world, "dev-other", "shop-0", &opt_in);
    add_service(&world, &id, "stale", &opt_in);
    world.patch::<Service>(
        "stale",
        json!({"metadata": {"labels": {"konfidence.cloud/vector-deployment-uid": "earlier"}}}),
    );
    add_service(&world, &id, "db", &[("deployment-result", "db"), ("artifact-component", "store"), ("ingress", "yes")]);
    add_service(&world, &id, "nameless", &[("ingress", "true")]);

    let (results, ready, _) = collect(&world, &id);
    let result = |name, service| {
        let spec = json!({"Namespace": "eu", "K8sName": service, "ServicePorts": [{"name": "web", "port": 80}]});
        json!({"name": name, "type": "http-k8s-service", "spec": spec})
    };
    let mut shop = result("shop", "shop-1");
    shop["spec"]["Ingress"] = json!({"Enabled": true, "Port": "web", "Rewrite": "Strip"});
    assert_eq!(
        (results, &*ready),
        (json!({"default": [shop], "store": [result("db", "db")]}), "True/ResultsCollected")
    );
    assert_eq!(world.events.reasons(), ["IngressAnnotationIgnored"; 2]);
}

#[test]
fn r9_r38_the_stage_says_why_nothing_is_exposed() {
    let (world, id) = assisted();
    add_service(&world, &id, "shop-1", &[("deployment-result", "shop"), ("ingress", "y\u{1b}\\es")]);
    collect(&world, &id);
    world.pass();
    assert!(
        world
            .message("Serving")
            .contains("exposes nothing (Service shop-1 is not exposed: konfidence.cloud/ingress is")
    );

    let world = World::serving();
    let mut miscased = exposed("shop", "shop-1", "eu");
    json_patch::merge(&mut miscased, &json!({"spec": {"Ingress": null, "ingress": {"Enabled": true}}}));
    world.report(&world.promote("menu:2"), &json!({"menu": [miscased]}));
    world.pass();
    assert!(world.message("Ready").contains("(Ingress.Enabled, with these capitals, is not true in the results shop)"));
}

#[test]
fn r7_outside_of_assisted_mode_nothing_is_written() {
    let (world, id) = assisted();
    world.delete::<DeploymentTarget>("main");
    assert_eq!(collect(&world, &id).1, "/");
}

#[test]
fn r10_r11_results_are_written_once_and_only_if_valid() {
    let (world, id) = assisted();
    add_service(&world, &id, "a", &[("deployment-result", "shop")]);
    for (name, expected) in [("shop", "False/DuplicateResult"), ("sh\u{1b}op", "False/InvalidResults")] {
        add_service(&world, &id, "b", &[("deployment-result", name)]);
        let (results, ready, outcome) = collect(&world, &id);
        assert_eq!((results, &*ready, outcome.wake_up), (Value::Null, expected, Some(world.in_seconds(1))));
        world.delete::<Service>("b");
    }
    let (results, ..) = collect(&world, &id);
    add_service(&world, &id, "c", &[("deployment-result", "oven")]);
    for (status, ready) in [("False", "False/VectorNotDeployed"), ("True", "True/ResultsCollected")] {
        world.patch::<VectorDeployment>(
            &id,
            json!({"status": {"conditions": [condition("VectorDeployed", status, "Seen")]}}),
        );
        let (later, now, _) = collect(&world, &id);
        assert_eq!((&later, &*now), (&results, ready));
    }
}
