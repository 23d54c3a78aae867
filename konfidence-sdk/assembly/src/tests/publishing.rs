//! Which templates are assembled, and the way from drift to a published vector.

use jiff::SignedDuration;
use konfidence_sdk_core::release::vector_version::Version;
use konfidence_types::annotation::{ASSEMBLE, ASSEMBLY, MODE};

use super::world::*;
use crate::AssemblySettings;

fn is_put(request: &Request) -> bool {
    request.verb == Verb::PutManifest
}

/// A1, A21, A25, A27, A40, A88, C3
#[test]
fn a_vector_is_reserved_pushed_and_published() {
    let mut world = World::new();
    world.template("dev", json!({"uploadTarget": "https://R.example/shop/vector"}));
    let stored = world.vector("dev");
    let reserved = json!({"content": stored.vector.content.digest(), "sign": "", "target": "https://R.example/shop/vector", "version": FIRST});
    assert_eq!(world.record("dev"), json!({"reserved": reserved}));
    assert_eq!(world.status("dev")["latestVector"], format!("https://R.example/shop/vector:{FIRST}"));
    assert_eq!(world.status("dev")["latestVectorDigest"], json!(stored.manifest.digest));
    assert_eq!(
        world.ready("dev"),
        format!("VectorCreated: assembled {FIRST}: 2 components, 2 added, 0 removed, 0 changed")
    );
    assert_eq!((world.recorded.writes().len(), world.reasons()), (2, vec!["VectorCreated"]));

    world.push("web:latest", "web 2");
    world.wait(70);
    assert_eq!(world.record("dev")["published"], json!({"content": reserved["content"], "sign": "", "version": FIRST}));
    let changes = &world.status("dev")["changes"];
    assert_eq!(changes["previousVector"], format!("https://R.example/shop/vector:{FIRST}"));
    assert_eq!(changes["entries"], json!([{"name": "web", "change": "Changed", "from": "latest", "to": "latest"}]));
    assert_eq!((world.recorded.writes().len(), world.vectors()), (4, 2));
}

#[test]
fn a100_a101_an_external_template_is_left_alone() {
    let mut world = World::new();
    let spec = json!({"credentials": {"ocm": {"refs": [{"name": "login"}]}}, "base": {"name": "gone"}});
    world.create("plain", &json!({"metadata": {"annotations": null}}));
    world.create("marked", &json!({"metadata": {"annotations": {MODE: "external", ASSEMBLY: "{"}}, "spec": spec}));
    world.wait(3600);
    assert!(world.recorded.writes().is_empty() && world.recorded.requests().iter().all(|it| it.kind != "Secret"));
    assert!(world.registry.take_requests().is_empty() && world.reasons().is_empty());

    world.restart(AssemblySettings { by_default: true, ..AssemblySettings::default() });
    world.run();
    assert!(world.ready("plain").starts_with("VectorCreated") && world.ready("marked").is_empty());
}

#[test]
fn a2_a101_a_template_that_leaves_keeps_its_status() {
    for leave in [true, false] {
        let mut world = World::published();
        let status = world.status("dev");
        if leave {
            world.annotate("dev", MODE, Some("external"));
        } else {
            world.change("dev", json!({"metadata": {"finalizers": ["example.com/keep"]}}));
            world.delete("dev");
        }
        world.push("web:latest", "web 2");
        world.wait(3600);
        assert_eq!((world.status("dev"), world.registry.take_requests().len()), (status, 0));
    }
}

#[test]
fn a21_a_version_has_one_spelling_and_sorts_by_time() {
    let parse = |tag| Version::parse(tag).map(|version| version.time().to_string());
    assert_eq!(parse("2026.11.3-000000001Z").unwrap(), "2026-11-03T00:00:00.001Z");
    for tag in [
        "2026.07.3-000000001Z",
        "2026.7.3-00000001Z",
        "2026.2.30-000000001Z",
        "2026.7.3.1-000000001Z",
        "1.0.0",
        "2026.7.3-0é0000001Z",
    ] {
        assert_eq!(parse(tag), None, "{tag}");
    }
    let tags = ["2026.9.30-235959999Z", "2026.10.1-000000000Z", "2026.10.1-090000000Z", "2026.10.1-100000000Z"];
    assert!(tags.map(|tag| semver::Version::parse(tag).unwrap()).is_sorted() && tags.map(Version::parse).is_sorted());
}

#[test]
fn a22_versions_grow_although_the_clock_goes_back() {
    let mut world = World::published();
    world.clock.advance(SignedDuration::from_hours(-1));
    for (token, version) in [("1", "2026.7.27-063052008Z"), ("2", "2026.7.27-063052009Z")] {
        world.annotate("dev", ASSEMBLE, Some(token));
        world.wait(1);
        assert_eq!(world.version("dev"), version);
    }
    assert_eq!(world.reasons(), ["ClockBehind", "VectorCreated", "VectorCreated"]);
}

#[test]
fn a23_one_template_of_a_namespace_writes_to_a_target() {
    let mut world = World::published();
    world.template("alpha", json!({"uploadTarget": "oci://R.EXAMPLE/shop/vector"}));
    assert_eq!(world.ready("alpha"), r#"UploadTargetConflict: uploadTarget is written by template "dev""#);
    world.template("other/dev", json!({"uploadTarget": TARGET}));
    assert_eq!(world.version("other/dev"), FIRST);
    world.delete("dev");
    world.run();
    assert_eq!(world.version("alpha"), FIRST);
}

#[test]
fn a24_a_recreated_template_repeats_no_vector() {
    let mut world = World::published();
    world.wait(5);
    world.delete("dev");
    world.template("dev", json!({}));
    assert_eq!(
        (world.ready("dev"), world.vectors()),
        (format!("VectorAdopted: found {FIRST} with the same content"), 1)
    );

    world.plant(&format!("{TARGET}:2027.1.1-000000000Z"), &world.vector("dev"));
    world.delete("dev");
    world.template("dev", json!({"components": components(&["web:latest"])}));
    assert_eq!(world.version("dev"), "2027.1.1-000000001Z");
}

#[test]
fn a25_a28_a_restart_pushes_the_reserved_bytes() {
    let mut world = World::new();
    world.hang(is_put);
    world.template("dev", json!({}));
    world.wait(5);
    world.restart(AssemblySettings::default());
    world.forget();
    world.release();
    assert_eq!(world.vector("dev"), World::published().vector("dev"));
    assert_eq!(world.recorded.writes().len(), 1);
}

#[test]
fn a26_an_acceptable_vector_under_the_tag_is_kept() {
    let like = World::published().vector("dev");
    let mut world = World::new();
    world.hang(|request| request.verb == Verb::PutBlob);
    world.template("dev", json!({}));
    let planted = world.plant(&format!("{TARGET}:{FIRST}"), &like);
    world.release();
    assert_eq!((world.version("dev"), &world.status("dev")["latestVectorDigest"]), (FIRST.into(), &json!(planted)));
}

#[test]
fn a26_the_third_collision_in_a_row_is_reported() {
    let mut world = World::published();
    for taken in ["008", "009", "010"] {
        world.push(&format!("{TARGET}:2026.7.27-063052{taken}Z"), "no vector");
    }
    world.change("dev", json!({"spec": {"components": components(&["web:latest"])}}));
    assert!(world.ready("dev").starts_with("VectorCreationFailed: r.example refused tag"), "{}", world.ready("dev"));
    assert_eq!(world.version("dev"), FIRST);
    world.wait(60);
    assert_eq!(world.version("dev"), "2026.7.27-063152007Z");
}

#[test]
fn a26_a_tag_that_is_taken_during_the_push_is_a_collision() {
    let mut world = World::new();
    world.registry.configure(HOST, |host| host.has_immutable_tags = true);
    world.hang(is_put);
    world.template("dev", json!({}));
    world.push(&format!("{TARGET}:{FIRST}"), "no vector");
    world.release();
    assert_eq!(world.version("dev"), "2026.7.27-063052008Z");
}

#[test]
fn a34_a_suspended_template_only_finishes_its_push() {
    let mut world = World::new();
    world.hang(is_put);
    world.template("dev", json!({}));
    world.change("dev", json!({"spec": {"suspend": true}}));
    world.release();
    assert_eq!((world.version("dev"), world.ready("dev")), (FIRST.into(), "Suspended: suspended".into()));
    world.forget();
    world.wait(3600);
    assert!(world.registry.take_requests().is_empty());
    world.change("dev", json!({"spec": {"suspend": null}}));
    assert_eq!((world.ready("dev"), world.reasons()), (format!("NoDriftDetected: {FIRST} is up to date"), vec![]));
}

#[test]
fn a111_a_push_outlasts_a_moved_tag_but_no_changed_spec() {
    for (change, vectors) in [(json!({}), 2), (json!({"spec": {"reconcileInterval": "10s"}}), 1)] {
        let mut world = World::new();
        world.hang(is_put);
        world.template("dev", json!({}));
        let web = world.push("web:latest", "web 2");
        world.wait(70);
        world.change("dev", change);
        world.release();
        assert_eq!((world.vectors(), world.digest("dev", "web")), (vectors, web));
    }
}
