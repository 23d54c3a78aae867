//! What holds for every kind of bad input: a reason and a remedy, while the active vector and other stages keep serving.

use konfidence_sdk_core::store::{Fault, Verb};

use super::world::*;

/// Returns a world in which `us/dev` and `eu/dev` serve, and the route of `us`.
fn two_stages() -> (World, Value) {
    let mut world = World::new();
    world.add_landscape("us");
    world.activate("menu:1");
    let other = world.get::<HttpRoute>(ROUTE);
    world.namespace = "eu";
    world.activate("menu:1");
    (world, other)
}

fn assert_unaffected(mut world: World, route: &Value) {
    world.namespace = "us";
    assert_eq!(world.get::<HttpRoute>(ROUTE), *route);
    world.activate("menu:2");
}

/// Promotes a vector with a result of each name, and with these ports.
fn results(world: &World, names: impl IntoIterator<Item = String>, ports: &Value) {
    let id = world.promote("menu:2");
    let components = names.into_iter().enumerate().map(|(number, name)| {
        let mut result = exposed(&name, &id, "eu");
        result["spec"]["ServicePorts"] = ports.clone();
        (format!("c{number}"), json!([result]))
    });
    world.report(&id, &components.collect());
}

type Case = (fn(&World), &'static str, &'static str);

const CASES: [Case; 8] = [
    (|world| _ = world.begin("menu:2"), "WarmingUp", "check that its controller runs"),
    (
        |world| {
            world.flip("menu:2");
            world.gateway_says(&condition("Accepted", "False", "UnsupportedValue"));
        },
        "RouteRejected",
        "promote another vector, or delete VectorActivation",
    ),
    (
        |world| {
            world.patch::<HttpRoute>(ROUTE, json!({"metadata": {"ownerReferences": null}}));
            world.begin("menu:2");
        },
        "RouteConflict",
        "delete or rename it",
    ),
    (
        |world| {
            for name in ["a", "b"] {
                world.add_target(
                    name,
                    &format!("example.com/{name}"),
                    &json!({"ingress": {"gatewayRef": {"name": name}}}),
                );
            }
            world.begin("menu:2");
        },
        "GatewayRefConflict",
        "make them agree",
    ),
    (
        |world| results(world, ["shop".into()], &json!([{"port": 53, "protocol": "UDP"}])),
        "NoUsablePort",
        "promote a corrected vector",
    ),
    (
        |world| results(world, ["shop".into(), "shop".into()], &json!([{"port": 80}])),
        "DuplicateIngressName",
        "promote a corrected vector",
    ),
    (
        |world| results(world, (0..17).map(|number| format!("shop{number}")), &json!([{"port": 80}])),
        "TooManyResults",
        "promote a corrected vector",
    ),
    (
        |world| {
            let mut rules = world.get::<Stage>("dev")["status"]["active"]["rules"].clone();
            rules[0]["service"] = "forged".into();
            world.patch::<Stage>("dev", json!({"status": {"active": {"rules": rules}}}));
        },
        "RecordUnreadable",
        "remove status.active so that it is rebuilt",
    ),
];

#[test]
fn bad_input_gets_a_reason_and_a_remedy_and_moves_no_traffic() {
    for (cause, reason, remedy) in CASES {
        let (world, other) = two_stages();
        let active = world.active();
        cause(&world);
        world.after(600);
        let shown = format!("{}: {}", world.stage("Ready"), world.message("Ready"));
        assert!(shown.starts_with("False/") && shown.contains(reason) && shown.contains(remedy), "{reason}: {shown}");
        assert_eq!(world.backends()[0], json!([active, 1]), "{reason}");
        assert!(!world.get::<StageVersion>(&active).is_null(), "{reason}");
        assert_unaffected(world, &other);
    }
}

#[test]
fn r24_an_activation_waits_for_the_gateway_api() {
    let world = World::new();
    let id = world.promote("menu:1");
    world.deploy(&id);
    // One for each decision of the pass: the activation, its plan, the Stage's conditions, and the last one.
    (0..4).for_each(|_| world.faults.fail_next::<HttpRoute>(Verb::Get, Fault::NotServed));
    assert!(world.pass().retry);
    assert_eq!([world.phase(&id), world.stage("Serving")], ["InProgress/GatewayAPIMissing", "False/GatewayAPIMissing"]);
    assert!(world.message("Ready").contains("install the Gateway API"));
    world.pass();
    world.program();
    assert_eq!(world.active(), id);
}

#[test]
fn r59_a_stage_that_is_deleted_in_mid_flip_leaves_nothing() {
    let (world, other) = two_stages();
    let (old, new) = (world.active(), world.begin("menu:2"));
    world.program();
    world.clock.advance(jiff::SignedDuration::from_secs(1));
    let flip = world.decided_elsewhere();
    assert!(flip.actions().contains(&Action::Route(RouteWrite::Flip)));
    world.delete::<Stage>("dev");
    assert!(!world.resume(&flip.steps));
    world.pass();
    let children = [old, new].map(|id| [world.get::<StageVersion>(&id), world.get::<VectorDeployment>(&id)]);
    assert!(children.iter().flatten().chain([&world.get::<HttpRoute>(ROUTE)]).all(Value::is_null));
    assert_unaffected(world, &other);
}

#[test]
fn r96_a_service_must_not_have_pods_of_another_vector() {
    let world = World::serving();
    let (active, id) = (world.active(), world.promote("menu:2"));
    world.deploy(&id);
    // The second pod has a part that only looks like the hash of a vector.
    for (pod, expected) in
        [(&*active, "InProgress/BackendOfAnotherVector"), ("web-bbbbbbbbbbbbb", "InProgress/WarmingUp")]
    {
        let endpoints = [&id, pod].map(|name| json!({"targetRef": {"name": format!("{name}-5d5c6bdd5b-cgwkc")}}));
        world.patch::<EndpointSlice>(&id, json!({"endpoints": endpoints}));
        assert!(world.pass().wake_up.is_some());
        assert_eq!(world.phase(&id), expected);
    }
}
