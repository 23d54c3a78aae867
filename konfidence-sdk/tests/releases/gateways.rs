//! Rollouts on host names, and the two splits. The part `gateways` of the tests has the real Traefik and Envoy Gateway.

use konfidence_sdk::outgoing::Response;
use konfidence_sdk::store::Namespace;
use konfidence_types::delivery::{DeploymentTarget, VectorActivation};
use konfidence_types::gateway::{Gateway, GatewayClass, HttpRoute};

use super::checks::prometheus;
use super::world::*;

const STEPS: &str =
    "rollout: {steps: [{traffic: 0, approval: true}, {traffic: 10, approval: true}, {traffic: 100, approval: true}]}";

fn ask_for(world: &mut World, hosts: &str) {
    world.write::<Namespace>(
        "bakery",
        yaml("metadata: {annotations: {konfidence.cloud/allowed-hosts: '*.bakery.example'}}"),
    );
    world.write::<Stage>("prod", json!({"metadata": {"annotations": {"konfidence.cloud/hosts": hosts}}}));
    world.settle();
}

fn choose(world: &mut World, split: &str) {
    let spec = format!("spec: {{type: example.com/a, connection: {{type: local}}, ingress: {{split: {split}}}}}");
    world.write::<DeploymentTarget>("main", yaml(&spec));
    world.settle();
}

fn to_ten_percent(world: &mut World, version: u32) {
    world.publish("prod", version);
    world.proceed().unwrap();
    world.settle();
}

/// The invariants of the world judge each pair of routes.
#[test]
fn r105_rules_keep_their_positions_with_either_split_and_any_paths() {
    for (split, rewrite, has_hosts) in
        [("Full", "None", false), ("Full", "Strip", true), ("Core", "Strip", false), ("Core", "None", true)]
    {
        let mut world = World::new();
        world.ingress = json!({"Enabled": true, "Rewrite": rewrite});
        world.policy("main", STEPS);
        choose(&mut world, split);
        if has_hosts {
            ask_for(&mut world, "www.bakery.example");
        }
        for (version, paths, is_aborted) in
            [(1, "b d", false), (2, "a b c d", true), (3, "a b d", false), (4, "a d", false)]
        {
            world.paths = paths.split(' ').collect();
            to_ten_percent(&mut world, version);
            assert_eq!(world.rollout().step, 2, "{split} {paths}");
            for _ in 0..2 {
                _ = if is_aborted { world.abort() } else { world.proceed() };
                world.wait(60);
            }
            assert_eq!(world.state().0, if is_aborted { version - 1 } else { version });
        }
    }
}

#[test]
fn r105_a_step_that_65e7578_has_written_stays_as_it_is() {
    let mut world = World::with(STEPS);
    to_ten_percent(&mut world, 2);
    let rules = world.route()["spec"]["rules"].clone();
    let released = json!([rules[1], rules[2], rules[0]]);
    world.write::<HttpRoute>("konfidence-stage-prod", json!({"spec": {"rules": released}}));
    assert_eq!((world.state(), &world.route()["spec"]["rules"]), ((1, 2, 10), &released));
}

#[test]
fn r109_the_options_of_a_rule_come_and_go_with_their_vector() {
    let mut world = World::new();
    let options = yaml("timeout: 300s, hostname: inner.example, headers: {X-Prefix: /a}, cors: {allowOrigins: ['*']}");
    world.ingress = json!({"Enabled": true, "Options": options});
    world.publish("prod", 1);
    world.ingress = json!({"Enabled": true});
    let with_options = world.route()["spec"]["rules"].clone();
    for part in [r#""request":"300s""#, "inner.example", "X-Prefix", "allowOrigins"] {
        assert_has(&with_options, part);
    }
    world.publish("prod", 2);
    assert!(!world.route()["spec"].to_string().contains("300s"));

    world.write::<GatewayClass>("proxy", yaml("status: {supportedFeatures: [{name: HTTPRoute}]}"));
    world.ingress = json!({"Enabled": true, "Options": options});
    world.publish("prod", 3);
    assert_has(&world.condition::<Stage>("prod", "Ready"), "asks for CORS");
    assert_eq!(world.state().0, 2);
}

#[test]
fn r106_the_core_split_has_only_weights_and_passes_no_id_on() {
    let mut world = World::with(STEPS);
    world.write::<GatewayClass>("proxy", yaml("status: {supportedFeatures: [{name: HTTPRoute}]}"));
    choose(&mut world, "Core");
    to_ten_percent(&mut world, 2);
    let rules = world.route()["spec"]["rules"].clone();
    assert_eq!(
        rules[0]["filters"],
        json!([{"type": "RequestHeaderModifier", "requestHeaderModifier": {"remove": ["x-vector-id"]}}])
    );
    let backends = rules.as_array().unwrap().iter().flat_map(|rule| rule["backendRefs"].as_array().unwrap());
    assert!(backends.into_iter().all(|backend| backend["filters"].is_null()));
    assert!(!["RegularExpression", "ResponseHeaderModifier"].iter().any(|it| rules.to_string().contains(it)));
    assert_has(&world.condition::<Stage>("prod", "Serving"), "(90%)");
    // The vector has users, so a freeze no longer holds it back.
    world.policy("stop", "gates: [{name: stop, freeze: {}}]");
    assert_eq!(world.state(), (1, 2, 10));
}

#[test]
fn r106_a_gateway_that_is_known_to_get_the_full_split_wrong_names_the_other() {
    for (controller, fault) in [
        ("io.cilium/gateway-controller", "x-vector-id on"),
        ("gateway.envoyproxy.io/gatewayclass-controller", "loses filters"),
    ] {
        let mut world = World::with(STEPS);
        world.write::<GatewayClass>("proxy", json!({"spec": {"controllerName": controller}}));
        world.publish("prod", 2);
        assert_has(&world.rollout().failure.unwrap(), &format!("{fault}; set `ingress.split: Core`"));
        choose(&mut world, "Full");
        world.retry().unwrap();
        world.settle();
        assert_eq!(world.rollout().failure, None);
    }
}

#[test]
fn r104_other_hosts_and_another_split_wait_for_the_end_of_the_rollout() {
    let mut world = World::with(STEPS);
    ask_for(&mut world, "old.bakery.example");
    to_ten_percent(&mut world, 2);
    let route = world.route()["spec"].clone();
    choose(&mut world, "Core");
    assert_has(
        &world.condition::<Stage>("prod", "GatewayPending"),
        "True/ChangeDeferred: the change to the split Core",
    );
    for (hosts, reason) in [("*", "InvalidHost"), ("new.bakery.example", "ChangeDeferred")] {
        ask_for(&mut world, hosts);
        assert_has(&world.condition::<Stage>("prod", "GatewayPending"), &format!("True/{reason}: the host names stay"));
        assert_eq!((world.state(), &world.route()["spec"]), ((1, 2, 10), &route));
    }
    world.abort().unwrap();
    assert_eq!((world.state(), &world.route()["spec"]["hostnames"]), ((1, 2, 0), &json!(["new.bakery.example"])));
}

#[test]
fn r104_a_rollout_outlasts_a_bad_reference_and_a_new_gateway() {
    let mut world = World::with(STEPS);
    ask_for(&mut world, "www.bakery.example");
    to_ten_percent(&mut world, 2);
    let spec = "spec: {type: example.com/a, connection: {type: local}, ingress: {gatewayRef: {sectionName: typo}}}";
    world.write::<DeploymentTarget>("main", yaml(spec));
    assert_eq!(world.state(), (1, 2, 10));
    assert_has(&world.condition::<Stage>("prod", "GatewayPending"), "(listener typo) has no listener of that name");
    world.delete::<DeploymentTarget>("main");
    let gateway = world.get::<Gateway>("konfidence-router");
    world.delete::<Gateway>("konfidence-router");
    assert_eq!((world.state(), world.rollout().traffic), ((1, 2, 0), 0));
    assert_has(&world.condition::<Stage>("prod", "Ready"), "does not exist; create it");
    world.write::<Gateway>("konfidence-router", json!({"spec": gateway["spec"], "status": gateway["status"]}));
    assert_eq!(world.state(), (1, 2, 10));
}

#[test]
fn r108_a_preview_without_host_names_has_a_secret_value_too() {
    let mut world = World::with(STEPS);
    world.publish("prod", 2);
    let id = world.rollout().id;
    let value = |world: &World| world.route()["spec"]["rules"][1]["matches"][0]["headers"][1]["value"].clone();
    assert_eq!(value(&world), world.get::<VectorActivation>(&id)["metadata"]["uid"]);

    // An earlier release has begun the rollout with the vector id.
    world.write::<VectorActivation>(&id, yaml("status: {routed: {preview: null}}"));
    world.settle();
    assert_eq!(value(&world), id);
}

#[test]
fn r108_g62_checks_send_the_host_and_a_preview_value_that_is_not_the_id() {
    let mut world = World::with(
        "rollout: {steps: [{traffic: 0, checks: [it]}], watch: {checks: [it], duration: 1m}, checks: [{name: it, http: {server: gateway, path: /shop}}]}",
    );
    ask_for(&mut world, "www.bakery.example, shop.bakery.example");
    world.publish("prod", 2);
    let (id, secret) = (world.rollout().id, world.rollout().preview.unwrap());
    assert_eq!(world.get::<VectorActivation>(&id)["metadata"]["uid"], secret);
    assert_eq!(
        world.route()["spec"]["rules"][1]["matches"][0]["headers"],
        json!([{"type": "Exact", "name": "x-konfidence-preview", "value": secret}])
    );
    assert_eq!(world.sent()[0].headers, [("host", "www.bakery.example".to_owned()), ("x-konfidence-preview", secret)]);
    world.answer(move |_| {
        Ok(changed(Response::new(200, ""), |it| it.headers = [("x-konfidence-preview".into(), id.clone())].into()))
    });
    world.wait(10);
    ask_for(&mut world, "shop.bakery.example");
    world.wait(90);
    assert_eq!(
        (world.state().0, world.sent().pop().unwrap().headers),
        (2, vec![("host", "shop.bakery.example".to_owned())])
    );
}

#[test]
fn g65_envoys_presets_pass_only_where_it_counts_the_vectors_apart() {
    for (split, end) in [("Full", 2), ("Core", 1)] {
        let mut world = World::with(
            "rollout: {steps: [{traffic: 10, duration: 1m, checks: [it]}], checks: [{name: it, prometheus: {server: main, preset: EnvoyErrorRate, max: 0.01, minRequests: 0}}]}",
        );
        choose(&mut world, split);
        world.answer(prometheus(|_| "0"));
        world.publish("prod", 2);
        world.wait(HOUR);
        assert_eq!(world.state().0, end);
        match split {
            "Full" => assert_has(&world.sent()[0].query[0].1, "/konfidence-stage-prod/rule/(0/backend/1|1)(/backend/"),
            _ => assert_has(&world.rollout().failure.unwrap(), "Envoy counts both vectors together"),
        }
    }
}
