//! Templates that build on others.

use konfidence_sdk_core::registry::HostPolicy;
use konfidence_types::annotation::MODE;

use super::world::*;
use crate::AssemblySettings;

fn on(base: &str) -> Value {
    json!({"base": {"name": base}, "components": components(&["web:2.0.0"])})
}

fn world() -> World {
    let world = World::new();
    world.push("web:2.0.0", "web 2");
    world
}

#[test]
fn a15_a35_a_dependent_follows_its_base_and_overrides_it() {
    let mut world = world();
    world.template("dev", on("base"));
    assert_eq!(world.ready("dev"), r#"BaseNotFound: base "base" does not exist"#);
    world.template("base", json!({"suspend": true, "vectorConfig": {"features": 1}}));
    assert_eq!(world.ready("dev"), r#"WaitingForBase: base "base" has no vector yet"#);
    world.change("base", json!({"spec": {"suspend": null}}));
    assert_eq!(world.versions("dev"), ["cart:latest", "web:2.0.0"]);
    let content = world.vector("dev").vector.content;
    assert_eq!(
        (content.config, json!(content.components[0].requested)),
        (None, world.status("base")["latestVector"].clone())
    );

    // The base changes in a component that the dependent replaces, and then in one that it inherits.
    for (image, vectors) in [("web:latest", 1), ("cart:latest", 2)] {
        world.push(image, "new");
        world.wait(70);
        assert_eq!(world.vectors(), vectors);
    }
    let version = world.version("dev");
    world.delete("base");
    world.run();
    assert!(world.ready("dev").starts_with("BaseNotFound") && world.version("dev") == version);
}

#[test]
fn a35_a36_a_cycle_is_reported_on_its_members_only() {
    let mut world = world();
    for name in ["b", "c", "a"] {
        world.template(name, json!({}));
    }
    world.template("dev", on("c"));
    for (name, base) in [("b", "c"), ("c", "a"), ("a", "b")] {
        world.change(name, json!({"spec": {"base": {"name": base}}}));
    }
    assert_eq!(["a", "b", "c"].map(|name| world.ready(name)), ["BaseCycle: a -> b -> c -> a"; 3]);
    assert!(world.ready("dev").starts_with("VectorCreated"));
    world.annotate("a", MODE, Some("external"));
    assert!(world.ready("b").starts_with("NoDriftDetected") && world.ready("c").starts_with("NoDriftDetected"));
}

#[test]
fn a36_a_chain_has_at_most_16_templates() {
    let mut world = world();
    for n in (2..=17).rev() {
        world.template(&format!("t{n}"), on(&format!("t{}", n - 1)));
    }
    world.template("t1", json!({}));
    assert_eq!((world.versions("t16").len(), world.ready("t17")), (2, "BaseCycle: chain longer than 16".into()));
}

#[test]
fn a5_a61_a_base_cannot_bring_another_format_or_host() {
    let mut world = world();
    world.push("far.example/cart:latest", "cart");
    world.template("base", json!({"components": components(&["far.example/cart:latest"])}));
    world.annotate("base", MODE, Some("external"));
    world.restart(AssemblySettings {
        hosts: HostPolicy::default().with_registries(vec![HOST.parse().unwrap()]),
        ..AssemblySettings::default()
    });
    world.template("dev", on("base"));
    assert!(
        world.ready("dev").ends_with(r#"its component "cart": far.example is not among the hosts of --registries"#)
    );
    for (vector, why) in
        [("far.example/v:1", "far.example is not among"), ("r.example//acme.example/v:1", "is an OCM reference")]
    {
        world.change("base", json!({"status": {"latestVector": vector}}));
        let expected = format!(r#"InvalidReference: base "base": latestVector "{vector}": {why}"#);
        assert!(world.ready("dev").starts_with(&expected), "{}", world.ready("dev"));
    }
}
