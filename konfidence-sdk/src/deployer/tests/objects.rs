//! The life of the objects, and the readiness that is copied from them.

use super::world::*;

fn deployed() -> World {
    let world = World::with(&[SOURCE, APPLY]);
    world.pass();
    world.flux_says::<OciRepository>("True");
    world.flux_says::<Kustomization>("True");
    assert_eq!(world.state(), "True/VectorDeployed");
    assert_eq!(world.events.reasons(), ["ObjectCreated", "ObjectCreated", "VectorDeployed"]);
    assert_eq!(world.written(), ["VectorDeployment", "OCIRepository", "Kustomization", "VectorDeployment"]);
    world.events.take();
    world
}

#[test]
fn r81_an_object_is_added_but_never_updated() {
    let world = deployed();
    world.set_template(&[&SOURCE.replace("url: a", "url: b"), APPLY]);
    assert_eq!((world.pass().wake_up, world.written()), (None, vec![]));
    world.set_template(&[SOURCE, APPLY, APPLICATION]);
    world.pass();
    assert_eq!(world.written(), ["VectorDeployment", "Application"]);
}

#[test]
fn r81_r82_a_deleted_object_has_to_become_ready_again() {
    let world = deployed();
    world.delete::<Kustomization>(ID);
    assert_eq!(world.state(), "False/Deploying");
    assert_eq!(world.written(), ["VectorDeployment", "Kustomization"]);
    assert_eq!(world.events.reasons(), ["VectorNotDeployed", "ObjectCreated"]);
    world.flux_says::<Kustomization>("True");
    assert_eq!(world.state(), "True/VectorDeployed");
}

#[test]
fn r82_flux_turns_a_vector_back_only_by_ready_false() {
    let world = deployed();
    for (ready, expected) in [("Unknown", "True"), ("False", "False"), ("Unknown", "False"), ("True", "True")] {
        world.flux_says::<Kustomization>(ready);
        assert!(world.state().starts_with(expected), "{ready}");
    }
    world.flux_says::<Kustomization>("False");
    world.flux_says::<OciRepository>("False");
    world.pass();
    assert_eq!(world.deployed("message"), format!("OCIRepository {ID} is not ready: Seen: so it is"));

    world.flux_says::<OciRepository>("True");
    world.flux_says::<Kustomization>("True");
    world.patch::<Kustomization>(ID, json!({"spec": {"prune": true}}));
    assert_eq!(world.state(), "False/Deploying", "Ready is that of an earlier generation");
}

#[test]
fn r82_argo_cd_has_to_be_synced_and_healthy() {
    let world = World::with(&[APPLICATION]);
    world.pass();
    let error = json!({"type": "InvalidSpecError", "message": "project bakery does not exist"});
    world.patch::<Application>(ID, json!({"status": {"conditions": [error]}}));
    world.pass();
    assert!(world.deployed("message").ends_with("sync Unknown, health Unknown: project bakery does not exist"));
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
    let world = deployed();
    world.delete::<Kustomization>(ID);
    let lines: Vec<_> = world.explain().facts.into_iter().map(|fact| fact.text.replace(ID, "ID")).collect();
    assert_eq!(lines[0], "template: konfidence-system/web");
    assert_eq!(
        lines[2..],
        [
            "OCIRepository ID is ready",
            "Kustomization ID does not exist",
            "next: update the status of the VectorDeployment, create the Kustomization"
        ]
    );
    world.faults.fail_next::<ConfigMap>(Verb::Get, Fault::Forbidden);
    assert!(world.explain().to_string().contains("last reported VectorDeployed=True"));
}
