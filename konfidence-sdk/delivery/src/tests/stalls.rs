//! What Helm and Flux read: `Ready`, `Reconciling`, `Stalled` and `observedGeneration`.

use konfidence_types::Stage;
use konfidence_types::delivery::{StageVersion, VectorActivation, VectorDeployment};
use serde_json::json;

use super::world::{NamedObjects, World, condition, exposed};

#[test]
fn r90_a_stage_is_ready_before_its_first_vector() {
    let world = World::new();
    world.pass();
    assert_eq!([world.stage("Ready"), world.stage("Stalled")], ["True/VectorEmpty", "/"]);
    world.promote("menu:1");
    assert_eq!([world.stage("Ready"), world.stage("Stalled")], ["False/Deploying", "/"]);
    assert_eq!(world.get::<Stage>("dev")["status"]["observedGeneration"], 2);
}

#[test]
fn r90_only_the_deployer_calls_a_rollout_stalled() {
    let world = World::new();
    let id = world.promote("menu:1");
    world.after(600);
    assert_eq!(world.stage("Stalled"), "/");
    world.patch::<VectorDeployment>(&id, json!({"status": {"conditions": [condition("Stalled", "True", "Broken")]}}));
    world.pass();
    assert_eq!(world.stage("Stalled"), "True/Deploying");
}

#[test]
fn r90_an_activation_stalls_its_stage_after_five_minutes() {
    let world = World::serving();
    let id = world.promote("menu:2");
    world.deploy(&id);
    world.pass();
    assert_eq!(world.state::<VectorActivation>(&id, "Reconciling"), "True/WarmingUp");
    assert_eq!([world.stage("Ready"), world.stage("Stalled")], ["False/Activating", "/"]);
    world.after(300);
    assert_eq!(world.stage("Stalled"), "True/Activating");
    world.program();
    world.after(1);
    world.program();
    assert_eq!([world.stage("Ready"), world.stage("Stalled")], ["True/Active", "/"]);
    assert_eq!(world.state::<VectorActivation>(&id, "Reconciling"), "/");
}

#[test]
fn r90_versions_that_will_not_become_active_are_stalled() {
    let world = World::serving();
    let (replaced, failed) = (world.promote("menu:2"), world.promote("menu:3"));
    world.report(&failed, &json!({"menu": [exposed("shop", &failed, "elsewhere")]}));
    world.pass();
    assert_eq!(world.state::<StageVersion>(&replaced, "Stalled"), "True/Superseded");
    assert_eq!(world.state::<StageVersion>(&failed, "Stalled"), "True/ActivationFailed");
    assert_eq!(world.state::<VectorActivation>(&failed, "Stalled"), "True/CrossNamespaceBackend");
    assert_eq!(world.stage("Stalled"), "True/ActivationFailed");
}
