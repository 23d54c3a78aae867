//! The life of the objects, and the readiness that is copied from them.

use super::world::*;

#[test]
fn r81_r82_a_deleted_object_has_to_become_ready_again() {
    let world = World::running();
    world.delete::<Kustomization>(ID);
    assert_eq!(world.state(), "False/Deploying");
    assert_eq!(world.written(), ["VectorDeployment", "Kustomization"]);
    assert_eq!(world.events.reasons(), ["VectorNotDeployed", "ObjectCreated"]);
    world.flux_says::<Kustomization>(Succeeds);
    assert_eq!(world.state(), "True/VectorDeployed");
}

#[test]
fn r82_flux_turns_a_vector_back_only_by_ready_false() {
    let world = World::running();
    for (outcome, expected) in [(Runs, "True"), (FAILS, "False"), (Runs, "False"), (Succeeds, "True")] {
        world.flux_says::<Kustomization>(outcome);
        assert!(world.state().starts_with(expected), "{outcome:?}");
    }
    world.flux_says::<Kustomization>(FAILS);
    world.flux_says::<OciRepository>(FAILS);
    world.pass();
    assert_eq!(world.deployed("message"), format!("OCIRepository {ID} is not ready: OCIArtifactPullFailed: so it is"));

    world.flux_says::<OciRepository>(Succeeds);
    world.flux_says::<Kustomization>(Succeeds);
    world.patch::<Kustomization>(ID, json!({"spec": {"suspend": false}}));
    assert_eq!(world.state(), "False/Deploying", "Ready is that of an earlier generation");
}

#[test]
fn r82_a_source_that_has_its_artifact_outlasts_an_outage() {
    let world = World::running();
    world.patch::<OciRepository>(ID, json!({"status": {"artifact": {}}}));
    world.flux_says::<OciRepository>(FAILS);
    let waits = json!({"type": "Ready", "status": "False", "reason": "SourceNotReady"});
    world.patch::<Kustomization>(ID, json!({"status": {"conditions": [waits]}}));
    assert_eq!((world.state(), world.written()), ("True/VectorDeployed".into(), vec![]));
}

#[test]
fn r82_a_failure_stays_in_the_message_during_the_next_attempt() {
    let world = World::with(&[APPLY]);
    world.pass();
    world.flux_says::<Kustomization>(FAILS);
    world.pass();
    world.written();
    world.flux_says::<Kustomization>(Runs);
    world.pass();
    assert!(
        world.written().is_empty()
            && world.deployed("message").contains("HealthCheckFailed: so it is; see its pods with `kubectl")
    );
}

#[test]
fn r82_argo_cd_waits_for_its_hooks_and_stalls_if_they_fail() {
    let world = World::with(&[APPLICATION]);
    world.pass();
    for (phase, expected) in [
        ("Running", "False/Deploying"),
        ("Failed", "False/DeploymentStalled"),
        ("Succeeded", "True/VectorDeployed"),
        ("Failed", "True/VectorDeployed"),
    ] {
        let status =
            json!({"sync": {"status": "Synced"}, "health": {"status": "Healthy"}, "operationState": {"phase": phase}});
        world.patch::<Application>(ID, json!({"status": status}));
        assert_eq!(world.state(), expected, "{phase}");
    }
}

#[test]
fn r94_flux_stops_waiting_for_a_superseded_vector() {
    let release = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: '${id}'}, spec: {}}";
    let world = World::with(&[SOURCE, &APPLY.replace("spec: {}", "spec: {wait: true, prune: true}"), release]);
    world.pass();
    let mut status = world.get::<VectorDeployment>(ID)["status"].take();
    let mut superseded = status["conditions"][0].clone();
    (superseded["type"], superseded["status"]) = (json!("Superseded"), json!("True"));
    status["conditions"].as_array_mut().unwrap().push(superseded);
    world.patch::<VectorDeployment>(ID, json!({"status": status}));
    world.delete::<OciRepository>(ID);
    world.pass();
    assert_eq!(world.get::<Kustomization>(ID)["spec"], json!({"prune": true}));
    assert_eq!(world.get::<HelmRelease>(ID)["spec"]["upgrade"]["disableWait"], true);
    assert!(world.get::<OciRepository>(ID).is_null(), "what a user has deleted stays so");
    world.flux_says::<Kustomization>(Succeeds);
    world.flux_says::<HelmRelease>(Succeeds);
    assert_eq!(world.state(), "False/Superseded");
}

#[test]
fn r95_a_failing_source_is_tried_every_30_seconds() {
    let world = World::with(&[SOURCE]);
    world.pass();
    world.flux_says::<OciRepository>(FAILS);
    world.pass();
    world.written();
    for (seconds, writes) in [(29, 0), (1, 1), (29, 0), (1, 1)] {
        assert!(world.after(seconds).wake_up.is_some());
        assert_eq!(world.written(), vec!["OCIRepository"; writes]);
    }
}

#[test]
fn r82_argo_cd_has_to_be_synced_and_healthy() {
    let world = World::with(&[APPLICATION]);
    world.pass();
    let error = json!({"type": "InvalidSpecError", "message": "project bakery does not exist"});
    world.patch::<Application>(ID, json!({"status": {"conditions": [error]}}));
    world.pass();
    assert!(world.deployed("message").contains("sync Unknown, health Unknown: project bakery does not exist;"));
    for (sync, health, expected) in [
        ("OutOfSync", "Healthy", "False"),
        ("Synced", "Progressing", "False"),
        ("Synced", "Healthy", "True"),
        ("OutOfSync", "Progressing", "True"),
        ("Synced", "Degraded", "False"),
        ("Synced", "Healthy", "True"),
        ("OutOfSync", "Missing", "False"),
    ] {
        world.patch::<Application>(ID, json!({"status": {"sync": {"status": sync}, "health": {"status": health}}}));
        assert!(world.state().starts_with(expected), "{sync} {health}");
    }
}

#[test]
fn r82_nothing_is_created_beside_the_object_of_another() {
    let world = World::with(&[APPLY, SOURCE]);
    world.create::<OciRepository>(ID, json!({"spec": {}}));
    assert!(world.pass().wake_up.is_some(), "no watch reports that object");
    assert_eq!((world.state(), world.written().len()), ("False/NameOccupied".into(), 1));
    world.delete::<OciRepository>(ID);
    assert_eq!(world.state(), "False/Deploying");
}

#[test]
fn r82_a_refused_create_is_reported_and_backs_off() {
    let world = World::with(&[SOURCE, APPLY]);
    world.faults.fail_next::<OciRepository>(Verb::Create, Fault::Invalid);
    assert_eq!(world.state(), "False/WriteRefused");
    assert_eq!(world.events.reasons(), ["VectorNotDeployed"]);
    world.written();
    world.after(59);
    assert!(world.written().is_empty());
    world.after(1);
    assert_eq!(world.written(), ["VectorDeployment", "OCIRepository", "Kustomization"]);
}

#[test]
fn explain_lists_the_objects_or_the_stored_condition() {
    let world = World::running();
    world.delete::<Kustomization>(ID);
    let lines: Vec<_> = world.explain().facts.into_iter().map(|fact| fact.text.replace(ID, "ID")).collect();
    assert_eq!(lines[0], "template: konfidence-system/web");
    assert_eq!(
        lines[2..],
        [
            "OCIRepository ID is ready",
            "Kustomization ID does not exist",
            "the objects are recorded in the ConfigMap konfidence-system/eu.ID",
            "next: update the status of the VectorDeployment, create the Kustomization"
        ]
    );
    world.faults.fail_next::<ConfigMap>(Verb::Get, Fault::Forbidden);
    assert!(world.explain().to_string().contains("last reported VectorDeployed=True"));
}
