use super::world::*;
use crate::content::rules;

/// Returns the rules as `name:port`, or the reason and the message of the error.
fn routed(results: &Value) -> String {
    match rules(Some(&serde_json::from_value(results.clone()).unwrap()), "eu") {
        Ok(rules) => rules.iter().map(|rule| format!("{}:{}", rule.name, rule.port)).collect::<Vec<_>>().join(" "),
        Err(error) => format!("{}: {}", error.reason, error.message),
    }
}

fn shop(changes: &Value) -> Value {
    let mut result = exposed("shop", "shop-1", "eu");
    json_patch::merge(&mut result["spec"], changes);
    result
}

/// R19, R22, R25, R26, R27, R29, R30, R31, R39
#[test]
fn the_route_is_that_of_the_specification() {
    let world = World::new();
    let id = world.promote("menu:1");
    world.deploy(&id);
    world.report(&id, &json!({"menu": [shop(&json!({"K8sName": id, "Ingress": {"Rewrite": "Strip"}}))]}));
    world.pass();
    let route = world.get::<HttpRoute>(ROUTE);
    let expected = json!({
        "parentRefs": [{"group": "gateway.networking.k8s.io", "kind": "Gateway", "namespace": "eu", "name": "konfidence-router"}],
        "rules": [{
            "matches": [{
                "headers": [{"type": "Exact", "name": "x-konfidence-stage", "value": "dev"}],
                "path": {"type": "PathPrefix", "value": "/shop"},
            }],
            "filters": [
                {"type": "RequestHeaderModifier", "requestHeaderModifier": {"set": [{"name": "x-vector-id", "value": id}]}},
                {"type": "URLRewrite", "urlRewrite": {"path": {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/"}}},
            ],
            "backendRefs": [{"group": "", "kind": "Service", "namespace": "eu", "name": id, "port": 80, "weight": 1}],
        }],
    });
    assert_eq!(route["spec"], expected);
    assert_eq!(route["metadata"]["annotations"]["konfidence.cloud/route-written-at"], "2026-09-01T06:00:00.000Z");
    assert_eq!(route["metadata"]["ownerReferences"][0]["uid"], world.get::<Stage>("dev")["metadata"]["uid"]);
}

#[test]
fn r18_c7_only_routes_are_written_and_no_service_is_cached() {
    let world = World::new();
    let permissions = konfidence_sdk_core::kernel::permissions(world.controller.domain());
    let writes = |it: &&konfidence_sdk_core::kernel::Permission| {
        it.verbs.iter().any(|it| !["get", "list", "watch"].contains(&it.as_str()))
    };
    let foreign = permissions.iter().filter(writes).filter(|it| it.group != "konfidence.cloud");
    assert_eq!(foreign.map(|it| &it.resource).collect::<Vec<_>>(), ["httproutes"]);
    assert!(!permissions.iter().any(|it| it.resource == "secrets"));
    let mut watched = permissions.iter().filter(|it| it.verbs.contains(&konfidence_sdk_core::kernel::ApiVerb::Watch));
    assert!(!watched.any(|it| it.resource == "services"));
}

#[test]
fn r32_r34_exposed_results_are_routed_in_order() {
    let hidden = json!({"name": "Not a Path", "type": "http-k8s-service", "spec": {"K8sName": 7}});
    let other = json!({"name": "queue", "type": "amqp", "spec": {"Ingress": {"Enabled": true}}});
    let results =
        json!({"a": [exposed("shop", "shop-1", "eu"), hidden, other], "b": [exposed("oven", "oven-1", "eu")]});
    assert_eq!(routed(&results), "oven:80 shop:80");
}

#[test]
fn r33_the_port_is_chosen_among_those_of_tcp() {
    let (udp, admin) = (json!({"name": "dns", "port": 53, "protocol": "UDP"}), json!({"name": "admin", "port": 9}));
    for (ports, wanted, expected) in [
        (json!([udp, admin]), json!(null), "shop:9"),
        (json!([admin, {"name": "http", "port": 80}]), json!(null), "shop:80"),
        (json!([admin, {"name": "http", "port": 80}]), json!("admin"), "shop:9"),
        (json!([admin, {"name": "web", "port": 81, "appProtocol": "http"}]), json!(null), "shop:81"),
        (json!([admin, {"name": "web", "port": 81}]), json!(81), "shop:81"),
        (json!([admin, {"name": "web", "port": 81}]), json!(null), "AmbiguousPort"),
        (json!([udp, admin]), json!(53), "PortNotFound"),
        (json!([udp]), json!(53), "NoUsablePort"),
    ] {
        let found = routed(&json!({"menu": [shop(&json!({"ServicePorts": ports, "Ingress": {"Port": wanted}}))]}));
        assert!(found.starts_with(expected), "{ports} {wanted}: {found}");
    }
}

#[test]
fn r28_r35_r36_r37_content_errors_name_their_offenders() {
    let many =
        |from, to| (from..to).map(|number| exposed(&format!("shop{number}"), "shop-1", "eu")).collect::<Vec<_>>();
    let (plain, abroad) = (shop(&json!({})), shop(&json!({"Namespace": "us"})));
    for (results, reason, named) in [
        (json!({"a": [shop(&json!({"K8sName": "a/b"}))], "b": [abroad]}), "InvalidResult", "\"a/b\""),
        (json!({"a": [exposed("../admin", "shop-1", "eu")]}), "InvalidIngressName", "../admin (of a)"),
        (json!({"a": [plain], "b": [abroad]}), "DuplicateIngressName", "shop (a, b)"),
        (json!({"a": [abroad]}), "CrossNamespaceBackend", "us/shop-1"),
        (
            json!({"a": many(0, 16), "b": many(16, 17)}),
            "TooManyResults",
            "17 results are exposed, and a route holds at most 16",
        ),
    ] {
        let found = routed(&results);
        assert!(found.starts_with(reason) && found.contains(named), "{found}");
    }
}

#[test]
fn r40_a_content_error_fails_before_any_write_of_the_route() {
    let world = World::serving();
    let id = world.promote("menu:2");
    world.report(&id, &json!({"menu": [shop(&json!({"ServicePorts": []}))]}));
    world.pass();
    assert_eq!((world.phase(&id), world.route_writes()), ("Failed/NoUsablePort".into(), vec![]));
    assert_eq!([world.stage("Ready"), world.stage("Serving")], ["False/ActivationFailed", "True/RouteProgrammed"]);
}
