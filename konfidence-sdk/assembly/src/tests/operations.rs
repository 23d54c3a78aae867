//! What users ask of a template, and its explanation.

use futures::executor::block_on;
use konfidence_sdk_core::clock::Clock;
use konfidence_sdk_core::kernel::Classified;
use konfidence_types::annotation::MODE;

use super::world::*;
use crate::{assemble, explain, refresh, resume, suspend};

#[test]
fn a86_each_request_for_a_vector_gives_one() {
    let mut world = World::published();
    for vectors in [2, 3] {
        let requested = block_on(assemble(&world.store, &key("dev"), world.clock.now())).unwrap();
        world.hang(|request| request.verb == Verb::PutManifest);
        assert!(!requested.is_published(&world.get("dev")));
        world.wait(1);
        assert!(!requested.is_published(&world.get("dev")));
        world.release();
        assert!(requested.is_published(&world.get("dev")) && world.vectors() == vectors);
    }
}

#[test]
fn a86_a_request_that_would_do_nothing_is_refused() {
    let mut world = World::published();
    world.create("own", &json!({"metadata": {"annotations": null}}));
    let refreshed =
        |name| block_on(refresh(&world.store, &key(name), world.clock.now())).map(drop).map_err(|it| it.code());
    assert_eq!(
        [refreshed("none"), refreshed("own"), refreshed("dev")],
        [Err("TemplateNotFound"), Err("External"), Ok(())]
    );
    assert_eq!([(); 2].map(|()| block_on(suspend(&world.store, &key("dev"))).unwrap().changed), [true, false]);
    assert_eq!(refreshed("dev"), Err("Suspended"));
    assert_eq!(block_on(resume(&world.store, &key("dev"))).unwrap().object.spec.suspend, None);
}

#[test]
fn a87_the_explanation_has_cause_remedy_and_reservation() {
    let mut world = World::published();
    world.registry.configure("far.example", |host| {
        host.readers = vec![konfidence_sdk_core::registry::Credential::password("a", "b")];
    });
    world.hang(|request| request.verb == Verb::PutManifest);
    world.change("dev", json!({"spec": {"vectorConfig": {"features": 1}}}));
    world.change("dev", json!({"spec": {"components": components(&["far.example/db:1"])}}));
    world.wait(1);
    let expected = format!(
        "assembly: far.example refused pull of db (401) anonymously
  name a Secret with credentials for this repository in spec.credentials.ocm.refs
  published: {TARGET}:{FIRST}
  reserved: version 2026.7.27-063052008Z, which is published when its push has succeeded"
    );
    assert_eq!(explain(&world.get("dev")).unwrap().to_string(), expected);
    world.annotate("dev", MODE, Some("external"));
    assert_eq!(explain(&world.get("dev")), None);
}

#[test]
fn a87_a_range_in_the_form_of_helm_gets_its_own_remedy() {
    let mut world = World::new();
    world.template("dev", json!({"components": components(&["web:1.x"])}));
    world.wait(1);
    assert!(explain(&world.get("dev")).unwrap().to_string().ends_with("write the range as 1.*"));
}

#[test]
fn a100_a_mistyped_mode_is_explained() {
    let mut world = World::new();
    world.template("dev", json!({"components": components(&["web:1"])}));
    let mut template = konfidence_types::VectorTemplate::clone(&world.get("dev"));
    template.metadata.annotations = Some([("konfidence.cloud/mode".into(), "Assemble".into())].into());
    assert!(explain(&template).unwrap().to_string().contains("`Assemble`, expected `assemble` or `external`"));
}
