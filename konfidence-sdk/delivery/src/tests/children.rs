use konfidence_sdk_core::store::{Fault, Namespace, Verb};
use konfidence_types::delivery::{ArtifactDeployment, VectorMigration};

use super::world::*;

#[test]
fn r1_c1_each_generation_gets_its_own_children() {
    let world = World::new();
    let first = world.promote("menu:1");
    assert_eq!(world.writes(), [Action::CreateVersion, Action::CreateDeployment, Action::ReportStage]);
    assert_eq!(
        (world.stage("Ready"), world.message("Ready")),
        ("False/Deploying".into(), "the deployment has yet to begin".into())
    );
    world.promote("menu:2");
    let again = world.promote("menu:1");
    assert_ne!(first, again);
    assert_eq!(world.get::<VectorDeployment>(&again)["spec"]["vector"], "menu:1");
    assert_eq!(world.get::<Stage>("dev")["status"]["latestVectorDeploymentRef"]["name"], again);
}

#[test]
fn r48_a_silent_deployer_is_named_only_when_it_is_late() {
    let world = World::new();
    world.promote("menu:1");
    world.after(299);
    assert!(!world.message("Ready").contains("deployer"));
    world.after(2);
    assert!(world.message("Ready").starts_with("no deployer has answered"), "{}", world.message("Ready"));
}

#[test]
fn r2_r5_the_active_vector_is_kept_up_without_a_wanted_one() {
    let world = World::serving();
    let id = world.active();
    world.promote("");
    assert_eq!([world.stage("Ready"), world.stage("Serving")], ["False/VectorEmpty", "True/RouteProgrammed"]);
    world.delete::<StageVersion>(&id);
    assert!(world.get::<VectorDeployment>(&id).is_null());
    world.pass();
    assert_eq!(world.get::<VectorDeployment>(&id)["spec"]["vector"], "menu:1");
}

#[test]
fn r3_outside_of_a_landscape_only_ready_is_written() {
    let mut world = World::new();
    world.namespace = "";
    world.patch::<Namespace>("eu", json!({"metadata": {"labels": {"konfidence.cloud/type": null}}}));
    world.namespace = "eu";
    world.promote("menu:1");
    assert_eq!(world.writes(), [Action::ReportStage]);
    assert_eq!([world.stage("Ready"), world.stage("Serving")], ["False/InvalidNamespace", "/"]);
}

#[test]
fn r4_the_object_of_another_owner_is_waited_for() {
    let world = World::new();
    let id = crate::vector_id("dev", "menu:1", 2);
    world.create::<VectorDeployment>(&id, json!({"spec": {"vector": "menu:1"}}));
    world.report(&id, &json!({}));
    world.promote("menu:1");
    assert_eq!(world.writes(), [Action::CreateVersion, Action::ReportStage]);
    assert_eq!(world.stage("Ready"), "False/NameOccupied");
    world.delete::<VectorDeployment>(&id);
    world.pass();
    assert_eq!(world.stage("Ready"), "False/Deploying");
}

#[test]
fn r6_ready_of_another_generation_does_not_count() {
    let world = World::new();
    let id = world.promote("menu:1");
    let mut ready = condition("Ready", "True", "Up");
    ready["observedGeneration"] = 7.into();
    world.patch::<VectorDeployment>(&id, json!({"status": {"conditions": [ready]}}));
    world.pass();
    assert!(world.get::<VectorActivation>(&id).is_null());
}

#[test]
fn r13_a_migration_is_never_skipped() {
    let world = World::new();
    let id = world.promote("menu:1");
    world.deploy(&id);
    world.patch::<VectorDeployment>(&id, json!({"status": {"resultingArtifactDeployments": {"menu": {"name": "db"}}}}));
    let owned_by = |owner: Value| {
        let (uid, kind) = (&owner["metadata"]["uid"], &owner["kind"]);
        json!({"ownerReferences": [{"apiVersion": owner["apiVersion"], "kind": kind, "name": id, "uid": uid, "controller": true}]})
    };
    let waits_with = |text: &str| {
        assert!(world.pass().wake_up <= Some(world.in_seconds(15)));
        assert_eq!(world.stage("Ready"), "False/MigrationRequired");
        assert!(world.message("Ready").contains(text), "{}", world.message("Ready"));
    };
    waits_with("db is missing");
    world.create::<ArtifactDeployment>(
        "db",
        json!({"metadata": owned_by(world.get::<VectorDeployment>(&id)), "spec": {}}),
    );
    waits_with("lacks spec.taskManifests");
    world.patch::<ArtifactDeployment>("db", json!({"spec": {"taskManifests": [{}]}}));
    world.create::<VectorMigration>(
        &id,
        json!({"metadata": owned_by(world.get::<StageVersion>(&id)), "spec": {"vector": "menu:1"}}),
    );
    waits_with("must complete VectorMigration");
    world.patch::<VectorMigration>(
        &id,
        json!({"status": {"conditions": [condition("VectorMigrationSucceeded", "True", "Done")]}}),
    );
    world.pass();
    assert_eq!(world.phase(&id), "InProgress/WaitingForGateway");
}

#[test]
fn r59_nothing_is_written_for_a_stage_that_is_being_deleted() {
    let world = World::serving();
    world.flip("menu:2");
    world.patch::<Stage>("dev", json!({"metadata": {"finalizers": ["example.com/hold"]}}));
    world.delete::<Stage>("dev");
    world.writes();
    assert!(world.program().gone);
    assert_eq!(world.writes(), []);
}

#[test]
fn r76_a_refused_write_is_reported_and_backs_off() {
    let world = World::serving();
    world.delete::<HttpRoute>(ROUTE);
    world.faults.fail_next::<HttpRoute>(Verb::Create, Fault::Forbidden);
    assert_eq!(world.pass().wake_up, Some(world.in_seconds(60)));
    assert_eq!([world.stage("Ready"), world.stage("Serving")], ["False/WriteRefused"; 2]);
    assert!(world.message("Ready").contains("injected fault"));
    world.after(59);
    assert_eq!(world.route_writes(), []);
    world.after(1);
    assert_eq!(
        (world.route_writes(), world.stage("Ready")),
        (vec![RouteWrite::Repair, RouteWrite::Attach], "True/Active".into())
    );
}
