//! The checks of an Environment, which take the domains `pipeline` and `policy` together.

use http::{StatusCode, Uri};
use real_apiserver::registry::Options;

use crate::pipeline::world::{World, dev, has_programs, text};

#[test]
fn a_failed_check_rolls_back_and_holds_the_next_stage() {
    if !has_programs() {
        return;
    }
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0")).unwrap();
    let dev = dev(&["--clock-speed=5", &format!("--check-servers=till=http://{}", listener.local_addr().unwrap())]);
    let answer =
        async |uri: Uri| if uri.path().contains("-r2-") { StatusCode::INTERNAL_SERVER_ERROR } else { StatusCode::OK };
    runtime.spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
    let world = World::on(&dev.folder.join("kubeconfig"), Options::default());
    world.sh(r#"kubectl apply -k $ROOT/examples/promotion-pipeline/platform
        kubectl patch environment dev --type merge -p 'spec: {verification: {rollBack: true, checks: [
            {name: up, http: {server: till, path: "/${id}"}}, {name: smoke, reported: {users: [ci]}}]}}'"#);
    world.apply_example();

    let first = world.until_entry("till-dev", 1, "healthyTime");
    world.until_reason("servings/till-staging", "Queued=WaitingForUpstream", "check");
    world.sh(&format!(
        "konfidence report order/till-dev smoke passed --preparation {} --as ci",
        text(&first["preparationName"])
    ));
    world.until_entry("till-staging", 1, "healthyTime");

    world.push_chart("1.1.0");
    world.sh("kubectl patch product till --type merge -p 'spec: {source: {version: 1.1.0}}'");
    let serving = world.until("servings/till-dev", |it| it["status"]["history"][1]["sequence"] == 2);
    let failure = &serving["status"]["history"][1]["verification"];
    assert!(text(&failure["message"]).contains("500"), "{failure}");
    world.until_entry("till-dev", 1, "healthyTime");
    assert_eq!(world.get("servings/till-staging")["status"]["history"][0]["sequence"], 1);
}
