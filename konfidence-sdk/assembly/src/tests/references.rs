//! Names, versions and ranges of components, and specs that cannot be assembled.

use konfidence_sdk_core::registry::{Artifact, Descriptor, Manifest};

use super::world::*;

#[test]
fn a6_a_plain_component_gets_a_name_and_a_version() {
    let mut world = World::new();
    let annotated =
        Manifest::new(None, Descriptor::empty(), Vec::new()).annotated("org.opencontainers.image.version", "3.1.4");
    for tag in ["main", "v2_b7"] {
        world.registry.insert(&repository("r.example/shop/db"), Some(tag), &Artifact::new(&annotated, Vec::new()));
    }
    let pinned = world.push("web:old", "web 0");
    let entries = json!([
        {"name": "r.example/shop/db:main"},
        {"name": "r.example/shop/db:v2+b7", "as": "db-tagged"},
        {"name": "r.example/shop/web:latest"},
        {"name": format!("r.example/shop/web@{pinned}"), "as": "web-pinned"},
    ]);
    world.template("dev", json!({"components": entries}));
    assert_eq!(world.versions("dev"), ["db:3.1.4", "db-tagged:v2+b7", "web:latest", &format!("web-pinned:{pinned}")]);
}

#[test]
fn a104_a_range_follows_the_highest_matching_version() {
    let mut world = World::new();
    for tag in ["1.4.0", "1.10.0", "v1.10.0", "1.9.0", "1.11.0-rc.1", "12", "2.0.0+b1", "2.0.0+b2"] {
        world.push(&format!("web:{tag}"), tag);
    }
    world.template("dev", json!({}));
    for (range, version) in
        [("~1.4", "1.4.0"), (">=1.11.0-rc.1, <2", "1.11.0-rc.1"), ("*", "2.0.0+b2"), ("^1.4", "v1.10.0")]
    {
        world.change("dev", json!({"spec": {"components": components(&[&format!("web:{range}")])}}));
        assert_eq!(world.versions("dev"), [format!("web:{version}")]);
    }
    world.push("web:1.13.0", "new");
    world.wait(70);
    assert_eq!(world.versions("dev"), ["web:1.13.0"]);
    let explained = crate::explain(&world.get("dev")).unwrap().to_string();
    assert!(explained.contains("web:^1.4: 1.13.0 is chosen before v1.10.0, "), "{explained}");
    world.change("dev", json!({"spec": {"components": components(&["web:^3"])}}));
    world.wait(1);
    assert!(world.ready("dev").starts_with("TagNotFound: r.example/shop/web:^3: no tag matches; 2.0.0_b2 is outside"));
}

/// A3, A5, A7, A16, A42, A64, A69
#[test]
fn a_spec_that_cannot_be_assembled_says_why() {
    let named = |names: &[&str]| json!({"components": components(names)});
    let cases = [
        (
            json!({"uploadTarget": "r.example/v:1"}),
            r#"InvalidReference: uploadTarget "r.example/v:1": must have no version"#,
        ),
        (
            named(&["web:1", "r.example/cart"]),
            r#"InvalidReference: components[1].name "r.example/cart": needs a version"#,
        ),
        (
            named(&["http://r.example/web:1"]),
            r#"InvalidReference: components[0].name "http://r.example/web:1": http is not"#,
        ),
        (
            named(&["https://me:pass@r.example/web:1"]),
            r#"InvalidReference: components[0].name "https://...@r.example/web:1""#,
        ),
        (named(&["web:1", "web:2", "r.example//a.example/b:1"]), "InvalidReference: components[2]"),
        (
            named(&["web:1", "cart:1", "far.example/web:1"]),
            "DuplicateComponent: components[0] and components[2] both name web",
        ),
        (json!({"vectorConfig": {"features": 1_u64 << 60}}), "VectorCreationFailed: vectorConfig: the integer"),
        (json!({"signVector": {"signatures": [{"name": "ci"}]}}), r#"SigningFailed: signature "ci": a plain vector"#),
    ];
    for (spec, expected) in cases {
        let mut world = World::new();
        world.template("dev", spec);
        assert!(world.ready("dev").starts_with(expected), "{}", world.ready("dev"));
        assert_eq!((world.recorded.writes().len(), world.vectors()), (1, 0));
    }
}
