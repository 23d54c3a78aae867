use futures::executor::block_on;

use super::world::*;
use crate::Unit;

fn on(gateway: &Value) -> Value {
    json!({"ingress": {"gatewayRef": gateway}})
}

fn parent(world: &World) -> Value {
    world.get::<HttpRoute>(ROUTE)["spec"]["parentRefs"][0]["name"].clone()
}

#[test]
fn r20_r21_a_stage_moves_once_the_gateway_admits_it() {
    let mut world = World::serving();
    world.add_target("main", "example.com/a", &on(&json!({"namespace": "edge", "name": "shared"})));
    world.pass();
    assert!(world.message("Serving").contains("; the move to gateway edge/shared waits: GatewayNotFound: "));
    for (from, expected) in [("Same", "konfidence-router"), ("All", "shared")] {
        world.namespace = "edge";
        world.add_gateway("shared", from);
        world.namespace = "eu";
        world.writes();
        world.pass();
        assert_eq!(parent(&world), expected);
        world.namespace = "edge";
        world.delete::<Gateway>("shared");
    }
    assert_eq!(world.writes()[..2], [Action::MoveRecord, Action::Route(RouteWrite::Move)]);
    world.namespace = "eu";
    world.delete::<DeploymentTarget>("main");
    world.pass();
    assert_eq!((parent(&world), world.stage("Serving")), (json!("shared"), "False/GatewayNotFound".into()));
}

#[test]
fn r20_r23_targets_that_cannot_be_used_hold_activations() {
    let world = World::serving();
    world.add_target("a", "example.com/a", &on(&json!({})));
    world.add_target("b", "example.com/a", &on(&json!({"name": "other"})));
    world.pass();
    assert!(
        world.message("Serving").contains("/shop; activations wait with GatewayRefConflict: the DeploymentTargets")
    );
    assert!(world.message("Serving").contains("a names eu/konfidence-router, b names eu/other"));
    let id = world.begin("menu:2");
    assert_eq!([world.phase(&id), world.stage("Serving")], ["InProgress/GatewayRefConflict", "True/RouteProgrammed"]);
    world.add_target("c", "example.com/c", &json!({"connection": {"type": "kubeconfig"}}));
    world.add_target("d", "example.com/d", &json!({}));
    world.pass();
    assert_eq!((world.phase(&id), world.route_writes()), ("InProgress/RemoteTargetUnsupported".into(), vec![]));
    block_on(world.controller.reconcile(&Unit::Targets("eu".into()))).unwrap();
    assert_eq!(
        ["a", "b", "c", "d"].map(|name| world.state::<DeploymentTarget>(name, "Ready")),
        ["False/GatewayRefConflict", "False/DuplicateType", "False/UnsupportedConnectionType", "True/Accepted"]
    );
}

#[test]
fn r43_a_foreign_route_stays_and_a_predecessor_goes() {
    let world = World::new();
    world.create::<HttpRoute>(ROUTE, json!({"spec": {}}));
    let id = world.begin("menu:1");
    assert_eq!((world.phase(&id), world.route_writes()), ("InProgress/RouteConflict".into(), vec![]));
    let owner = json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "Stage", "name": "dev", "uid": "earlier", "controller": true});
    let labels = json!({"konfidence.cloud/managed-by": "delivery-controller"});
    world.patch::<HttpRoute>(ROUTE, json!({"metadata": {"labels": labels, "ownerReferences": [owner]}}));
    world.pass();
    assert_eq!(world.writes()[..2], [Action::DeletePredecessor, Action::Route(RouteWrite::Flip)]);
}

#[test]
fn r44_two_stages_of_one_name_do_not_share_a_gateway() {
    let mut world = World::serving();
    world.add_landscape("us");
    world.add_target("main", "example.com/a", &on(&json!({"namespace": "eu"})));
    let id = world.begin("menu:1");
    assert_eq!(world.phase(&id), "InProgress/StageNameCollision");
    assert!(world.message("Serving").contains("HTTPRoute eu/konfidence-stage-dev"));

    // Both get attached if the older route has not been accepted yet.
    world.namespace = "eu";
    world.patch::<HttpRoute>(ROUTE, json!({"status": {"parents": []}}));
    world.namespace = "us";
    world.after(1);
    world.program();
    world.namespace = "eu";
    world.program();
    assert_eq!(world.stage("Serving"), "True/RouteProgrammed");
    world.namespace = "us";
    world.pass();
    assert_eq!((parent(&world), world.stage("Serving")), (Value::Null, "False/StageNameCollision".into()));
}

#[test]
fn r111_two_stages_of_one_name_do_not_share_a_port_of_traefik() {
    const TRAEFIK: &str = "traefik.io/gateway-controller";
    let listen = |world: &World, port: i32| {
        let listeners = json!([{"name": "http", "protocol": "HTTP", "port": port}]);
        world.patch::<Gateway>("konfidence-router", json!({"spec": {"listeners": listeners}}));
    };
    let mut world = World::serving();
    listen(&world, 8000);
    world.patch::<GatewayClass>("proxy", json!({"spec": {"controllerName": TRAEFIK}}));
    let mut status = world.get::<HttpRoute>(ROUTE)["status"].clone();
    status["parents"][0]["controllerName"] = TRAEFIK.into();
    world.patch::<HttpRoute>(ROUTE, json!({"status": status}));

    world.add_landscape("us");
    listen(&world, 8000);
    let id = world.begin("menu:1");
    assert_eq!((world.phase(&id), parent(&world)), ("InProgress/StageNameCollision".into(), Value::Null));
    listen(&world, 8001);
    world.pass();
    assert_eq!(parent(&world), "konfidence-router");
}
