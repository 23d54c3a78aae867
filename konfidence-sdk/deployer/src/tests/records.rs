//! The record of a vector's objects: what it keeps, and what follows from it.

use konfidence_sdk_core::registry::Digest;
use konfidence_sdk_core::store::Namespace;

use super::world::*;

#[test]
fn r91_a_deployed_vector_keeps_its_objects() {
    let world = World::running();
    for template in [&[&*SOURCE.replace("url: a", "url: b"), APPLY][..], &[APPLICATION], &["{invalid"]] {
        world.set_template(template);
        assert_eq!((world.state(), world.written()), ("True/VectorDeployed".into(), vec![]));
    }
    world.delete::<OciRepository>(ID);
    world.pass();
    assert_eq!(world.get::<OciRepository>(ID)["spec"]["url"], "a");
}

#[test]
fn r91_a_correction_reaches_a_vector_that_has_not_run() {
    let world = World::with(&[SOURCE]);
    world.pass();
    world.flux_says::<OciRepository>(Succeeds);
    world.set_template(&[&SOURCE.replace("url: a", "url: b")]);
    assert_eq!(world.state(), "False/Deploying", "it was ready with the earlier spec");
    assert_eq!(world.get::<OciRepository>(ID)["spec"]["url"], "b");
    world.written();
    world.set_template(&[APPLICATION]);
    world.pass();
    assert!(world.written().is_empty(), "the source would stay beside it");
}

#[test]
fn r91_running_objects_without_a_record_are_taken_as_they_are() {
    for damage in
        [World::delete::<ConfigMap>, |world: &World, name: &str| world.patch::<ConfigMap>(name, json!({"data": null}))]
    {
        let world = World::running();
        let record = |world: &World| world.get::<ConfigMap>(RECORD)["data"]["record.json"].to_string();
        world.set_template(&[APPLICATION]);
        damage(&world, RECORD);
        assert_eq!((world.state(), world.written()), ("True/VectorDeployed".into(), vec!["ConfigMap".into()]));
        assert!(record(&world).contains("Kustomization") && !record(&world).contains("Application"));
    }
}

#[test]
fn r91_no_object_is_created_without_its_record() {
    let world = World::with(&[SOURCE]);
    world.faults.fail_next::<ConfigMap>(Verb::Create, Fault::Forbidden);
    assert_eq!(world.state(), "False/WriteRefused");
    assert!(world.get::<OciRepository>(ID).is_null());
}

#[test]
fn r92_a_vector_counts_as_deployed_only_once_it_is_pinned() {
    let (world, digest) = (World::with(&[SOURCE]), Digest::of(b"rye").to_string());
    world.pass();
    world.patch::<OciRepository>(ID, json!({"status": {"artifact": {"revision": format!("1.0.0@{digest}")}}}));
    world.flux_says::<OciRepository>(Succeeds);
    assert_eq!(world.state(), "False/Deploying");
    assert_eq!(world.get::<OciRepository>(ID)["spec"]["ref"], json!({"digest": digest}));
    world.flux_says::<OciRepository>(Succeeds);
    assert_eq!(world.state(), "True/VectorDeployed");
}

#[test]
fn r92_an_application_is_not_pinned_by_an_outdated_status() {
    let source = |revision: &str| json!({"repoURL": "oci://a", "targetRevision": revision});
    let world = World::with(&[&APPLICATION.replace("spec: {}", &format!("spec: {{source: {}}}", source("2")))]);
    world.pass();
    let digest = Digest::of(b"rye").to_string();
    for (compared, expected) in [("1", "2"), ("2", &digest)] {
        let sync = json!({"revision": digest, "comparedTo": {"source": source(compared)}});
        world.patch::<Application>(ID, json!({"status": {"sync": sync}}));
        world.pass();
        assert_eq!(world.get::<Application>(ID)["spec"]["source"], source(expected));
    }
}

#[test]
fn r112_a_later_stage_of_the_project_gets_the_digest_of_an_earlier_one() {
    let digest = Digest::of(b"rye").to_string();
    let source = |revision: &str| json!({"repoURL": "oci://a", "targetRevision": revision});
    let application = APPLICATION.replace("spec: {}", &format!("spec: {{source: {}}}", source("${version}")));
    for (project, url, is_pinned) in [("bakery", "a", true), ("mill", "a", false), ("bakery", "b", false)] {
        let world = World::with(&[SOURCE, &application]);
        for (name, project) in [("eu", "bakery"), ("lab", project)] {
            let metadata = json!({"name": name, "labels": {"konfidence.cloud/project": project}});
            world.store.insert_raw::<Namespace>(json!({"metadata": metadata})).unwrap();
        }
        let specs = [
            ("OCIRepository", json!({"url": url, "ref": {"digest": digest}})),
            ("Application", json!({"source": {"repoURL": format!("oci://{url}"), "targetRevision": digest}})),
        ];
        let objects = specs.map(|(kind, spec)| json!({"apiVersion": "v1", "kind": kind, "metadata": {}, "spec": spec}));
        let vector = &world.get::<VectorDeployment>(ID)["spec"]["vector"];
        let record = json!({"vector": vector, "deploymentUid": "", "templateHash": "", "objects": objects});
        let metadata = json!({"labels": {"konfidence.cloud/managed-by": "deployer-controller"}});
        world.create::<ConfigMap>(
            "lab.test",
            json!({"metadata": metadata, "data": {"record.json": record.to_string()}}),
        );
        world.pass();
        assert_eq!(world.get::<OciRepository>(ID)["spec"]["ref"]["digest"] == digest, is_pinned);
        assert_eq!(world.get::<Application>(ID)["spec"]["source"] == source(&digest), is_pinned);
    }
}

#[test]
fn r92_edits_are_repaired_at_a_pace_and_defaults_stay() {
    let world = World::running();
    let kept = json!({"url": "a", "provider": "generic", "suspend": true});
    world.patch::<OciRepository>(ID, json!({"spec": kept}));
    for (seconds, is_repaired) in [(0, true), (9, false), (1, true)] {
        world.patch::<OciRepository>(ID, json!({"spec": {"url": "b", "insecure": true}}));
        world.after(seconds);
        assert_eq!(world.get::<OciRepository>(ID)["spec"] == kept, is_repaired);
    }
    assert_eq!(world.state(), "True/VectorDeployed");
    assert_eq!(world.events.reasons(), ["ObjectUpdated", "ObjectUpdated"]);
}

#[test]
fn r92_a_refused_repair_leaves_the_vector_deployed() {
    let world = World::running();
    world.patch::<OciRepository>(ID, json!({"spec": {"url": "b"}}));
    world.faults.fail_next::<OciRepository>(Verb::Patch, Fault::Forbidden);
    assert_eq!(world.state(), "True/VectorDeployed");
    assert_eq!(world.events.reasons(), ["WriteRefused"]);
}

#[test]
fn r93_only_a_suspension_that_lasts_leaves_a_warning() {
    for (is_resumed, expected) in
        [(false, &["ObjectSuspended", "WorkloadsLeftBehind"][..]), (true, &["ObjectSuspended"])]
    {
        let world = World::running();
        for suspend in [true, !is_resumed] {
            world.patch::<Kustomization>(ID, json!({"spec": {"suspend": suspend}}));
            world.pass();
        }
        world.delete::<VectorDeployment>(ID);
        assert!(world.pass().wake_up.is_some() && !world.after(9).gone);
        assert!(world.after(1).gone && world.get::<ConfigMap>(RECORD).is_null());
        assert_eq!(world.events.reasons(), expected);
    }
}
