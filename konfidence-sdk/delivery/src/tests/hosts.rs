use konfidence_sdk_core::store::Namespace;

use super::world::*;

/// Lets the landscape belong to the project `project`, which may use `hosts`.
fn allow(world: &World, project: &str, hosts: &str) {
    let write = |name: &str, metadata: Value| world.write::<Namespace>(name, json!({"metadata": metadata}));
    write(project, json!({"annotations": {"konfidence.cloud/allowed-hosts": hosts}}));
    write(world.namespace, json!({"labels": {"konfidence.cloud/parent": project}}));
}

fn ask(world: &World, hosts: Option<&str>) {
    world.patch::<Stage>("dev", json!({"metadata": {"annotations": {"konfidence.cloud/hosts": hosts}}}));
    world.pass();
}

fn hosts(world: &World) -> Value {
    world.get::<HttpRoute>(ROUTE)["spec"]["hostnames"].clone()
}

fn pending(world: &World) -> String {
    format!("{}: {}", world.stage("GatewayPending"), world.message("GatewayPending"))
}

fn on_shared_gateway(world: &World) {
    world.add_target(
        "main",
        "example.com/a",
        &json!({"ingress": {"gatewayRef": {"namespace": "eu"}, "hostsOnly": true}}),
    );
}

#[test]
fn r100_r104_a_serving_stage_gets_and_loses_host_names_in_one_write() {
    let world = World::serving();
    let before = world.get::<HttpRoute>(ROUTE)["spec"].clone();
    allow(&world, "bakery", "*.bakery.example");
    ask(&world, Some("Dev.Bakery.Example., a.b.bakery.example\ndev.bakery.example"));
    assert_eq!(
        (hosts(&world), world.route_writes()),
        (json!(["dev.bakery.example", "a.b.bakery.example"]), vec![RouteWrite::Move])
    );
    let rule = world.get::<HttpRoute>(ROUTE)["spec"]["rules"][0].clone();
    assert_eq!(rule["matches"], json!([{"path": {"type": "PathPrefix", "value": "/shop"}}]));
    assert_eq!(
        rule["filters"][0]["requestHeaderModifier"]["set"][1],
        json!({"name": "x-konfidence-stage", "value": "dev"})
    );

    world.patch::<HttpRoute>(ROUTE, json!({"spec": {"hostnames": null}}));
    world.pass();
    assert_eq!(
        (hosts(&world)[0].clone(), world.route_writes()),
        (json!("dev.bakery.example"), vec![RouteWrite::Repair])
    );
    ask(&world, None);
    assert_eq!(world.get::<HttpRoute>(ROUTE)["spec"], before);
}

#[test]
fn r100_r101_r103_a_bad_host_changes_no_route_and_holds_the_next_vector() {
    let world = World::serving();
    allow(&world, "bakery", "*.bakery.example, shop.example");
    let listener = json!({"name": "http", "protocol": "HTTP", "hostname": "*.bakery.example"});
    world.patch::<Gateway>("konfidence-router", json!({"spec": {"listeners": [listener]}}));
    ask(&world, Some("dev.bakery.example"));
    on_shared_gateway(&world);
    world.program();
    let (route, id) = (world.get::<HttpRoute>(ROUTE)["spec"].clone(), world.promote("menu:2"));
    world.deploy(&id);
    let many = (0..17).map(|it| format!("h{it}.bakery.example")).collect::<Vec<_>>().join(",");
    for (asked, reason, remedy) in [
        (Some("*.bakery.example"), "InvalidHost", "name each host"),
        (Some("https://dev.bakery.example"), "InvalidHost", "write the name alone"),
        (Some("a_b.bakery.example"), "InvalidHost", "is no host name"),
        (Some("10.0.0.1"), "InvalidHost", "is an address"),
        (Some("bröt.bakery.example"), "InvalidHost", "Punycode"),
        (Some(" "), "InvalidHost", "remove the annotation"),
        (Some(&many), "InvalidHost", "more than 16"),
        (Some("evilbakery.example"), "HostNotAllowed", "allowed-hosts of namespace bakery"),
        (Some("dev.bakery.example,shop.example"), "HostOutsideListener", "for the host shop.example"),
        (None, "HostMissing", "annotate the Stage"),
    ] {
        ask(&world, asked);
        let said = pending(&world);
        assert!(said.starts_with(&format!("True/{reason}")) && said.contains(remedy), "{said}");
        assert_eq!(
            (world.phase(&id), world.stage("Serving")),
            (format!("InProgress/{reason}"), "True/RouteProgrammed".into())
        );
        assert_eq!(world.get::<HttpRoute>(ROUTE)["spec"], route);
    }
    ask(&world, Some("dev.bakery.example"));
    assert_eq!(world.phase(&id), "InProgress/WarmingUp");
}

#[test]
fn r102_namesakes_share_a_listener_but_never_a_host() {
    let mut world = World::serving();
    allow(&world, "bakery", "*.bakery.example");
    ask(&world, Some("eu.bakery.example"));
    world.program();
    world.add_landscape("us");
    allow(&world, "bakery", "*.bakery.example");
    on_shared_gateway(&world);
    ask(&world, Some("eu.bakery.example"));
    let id = world.begin("menu:1");
    assert_eq!((world.phase(&id), world.stage("Serving")), ("InProgress/HostTaken".into(), "False/HostRefused".into()));
    assert!(world.pass().wake_up.is_some() && hosts(&world).is_null());
    ask(&world, Some("us.bakery.example"));
    world.program();
    assert_eq!((world.active(), hosts(&world)), (id, json!(["us.bakery.example"])));

    // Two claims at once: neither wins, unless one of them is not allowed.
    world.patch::<Stage>("dev", json!({"metadata": {"annotations": {"konfidence.cloud/hosts": "www.bakery.example"}}}));
    world.namespace = "eu";
    ask(&world, Some("www.bakery.example"));
    assert!(pending(&world).contains("Stage us/dev asks for the host www.bakery.example too"), "{}", pending(&world));
    world.namespace = "us";
    allow(&world, "mill", "*.mill.example");
    world.namespace = "eu";
    world.pass();
    assert_eq!(hosts(&world), json!(["www.bakery.example"]));
}

#[test]
fn r103_a_stage_moves_to_a_public_gateway_only_together_with_its_host_names() {
    let world = World::serving();
    allow(&world, "bakery", "*");
    world.add_gateway("public", "All");
    world.add_target(
        "main",
        "example.com/a",
        &json!({"ingress": {"gatewayRef": {"name": "public"}, "hostsOnly": true}}),
    );
    world.pass();
    assert_eq!((world.stage("GatewayPending"), world.route_writes()), ("True/HostMissing".into(), vec![]));
    ask(&world, Some("dev.bakery.example"));
    let parent = world.get::<HttpRoute>(ROUTE)["spec"]["parentRefs"][0]["name"].clone();
    assert_eq!(
        (parent, hosts(&world), world.route_writes()),
        (json!("public"), json!(["dev.bakery.example"]), vec![RouteWrite::Move])
    );
}

#[test]
fn r105_a_path_keeps_its_position_when_others_come_and_go() {
    let world = World::with(Settings { warm_up: jiff::SignedDuration::ZERO, ..Settings::default() });
    for (vector, names, expected) in
        [("menu:1", "d b c", "/b /c /d"), ("menu:2", "a b c d", "/b /c /d /a"), ("menu:3", "a b d", "/b /a /d")]
    {
        let id = world.promote(vector);
        world.add_service(&id, &id);
        world.report(&id, &json!({"menu": names.split(' ').map(|name| exposed(name, &id, "eu")).collect::<Value>()}));
        world.pass();
        world.program();
        let rules = world.get::<HttpRoute>(ROUTE)["spec"]["rules"].as_array().unwrap().clone();
        let paths: Vec<_> = rules.iter().map(|rule| rule["matches"][0]["path"]["value"].as_str().unwrap()).collect();
        assert_eq!((world.active(), paths.join(" ")), (id, expected.into()));
    }
}
