//! Templates that name the components of an assembled vector.

use std::sync::Arc;

use konfidence_sdk_core::registry::vector::{Component, Content, Format, Vector};
use konfidence_sdk_core::registry::{Digest, MemoryRegistry, Reference};

use super::world::*;
use crate::{Deployer, VectorSource};

const VECTOR: &str = "registry.example/bakery/menu:1.0.0";

fn chart(name: &str) -> String {
    let values = ["repository", "version", "digest", "size"].map(|field| format!("${{component.{name}.{field}}}"));
    SOURCE.replace("url: a", &format!("url: '{}'", values.join(" ")))
}

fn publish(registry: &MemoryRegistry, version: &str) {
    let mut component = Component::new("shop.chart", version, Digest::of(b"chart"));
    component.repository = Some("charts.example/shop".parse().unwrap());
    let reference: Reference = VECTOR.parse().unwrap();
    let vector = Vector::new(&reference, "1.0.0", Content::new(Format::Oci, vec![component], None));
    registry.insert(&reference.repository(), Some("1.0.0"), &vector.encode(jiff::Timestamp::UNIX_EPOCH));
}

fn world(registry: &MemoryRegistry, vector: &str, objects: &[&str]) -> World {
    let source = VectorSource::new(Arc::new(registry.clone()), vec!["registry.example/{project}".parse().unwrap()]);
    let world = World::of(Deployer::default().with_vectors(source), vector, objects);
    let namespace = json!({"metadata": {"name": "eu", "labels": {"konfidence.cloud/project": "bakery"}}});
    world.store.insert_raw::<konfidence_sdk_core::store::Namespace>(namespace).unwrap();
    world
}

#[test]
fn r89_the_vector_is_read_only_until_it_is_recorded() {
    let registry = MemoryRegistry::new();
    publish(&registry, "2.1.0+rye");
    let world = world(&registry, VECTOR, &[&chart("shop.chart")]);
    world.pass();
    let expected = format!("charts.example/shop 2.1.0+rye {} ${{component.shop.chart.size}}", Digest::of(b"chart"));
    assert_eq!(world.get::<OciRepository>(ID)["spec"]["url"], expected);

    registry.take_requests();
    world.flux_says::<OciRepository>(Succeeds);
    assert_eq!((world.state(), registry.take_requests().len()), ("True/VectorDeployed".into(), 0));
    world.delete::<OciRepository>(ID);
    world.pass();
    assert!(registry.take_requests().is_empty() && world.get::<OciRepository>(ID)["spec"]["url"] == expected);
}

#[test]
fn r89_an_unreadable_vector_is_tried_again_with_back_off() {
    let registry = MemoryRegistry::new();
    let world = world(&registry, VECTOR, &[APPLY, &chart("shop.chart")]);
    assert_eq!(world.state(), "False/VectorUnreadable");
    assert!(world.explain().to_string().contains("last reported VectorDeployed=False (VectorUnreadable)"));
    world.written();
    for (seconds, reads) in [(4, false), (1, true), (9, false), (1, true)] {
        registry.take_requests();
        assert!(world.after(seconds).wake_up.is_some());
        assert_eq!(!registry.take_requests().is_empty(), reads);
    }
    assert!(world.written().is_empty());
    publish(&registry, "2.1.0");
    world.after(20);
    assert_eq!(world.written(), ["VectorDeployment", "ConfigMap", "Kustomization", "OCIRepository"]);
}

#[test]
fn r89_nothing_is_created_from_a_vector_that_does_not_fit() {
    for (vector, component, version, expected, reads) in [
        (VECTOR, "oven", "2.1.0", "ComponentNotFound: the vector has no component oven", true),
        (VECTOR, "shop.chart", "2,replicas=0", "InvalidVector: the version of the component shop.chart has", true),
        ("registry.example/bakery//bakery.example/menu:1.0.0", "oven", "1", "InvalidVector: the template names", false),
        (
            "registry.example/mill/menu:1.0.0",
            "oven",
            "1",
            "VectorUnreadable: registry.example/mill/menu is below no",
            false,
        ),
        ("http://registry.example/bakery/menu:1.0.0", "oven", "1", "VectorUnreadable: http is not allowed", false),
    ] {
        let registry = MemoryRegistry::new();
        publish(&registry, version);
        let world = world(&registry, vector, &[APPLY, &chart(component)]);
        world.pass();
        let shown = format!("{}: {}", world.deployed("reason"), world.deployed("message"));
        assert!(shown.starts_with(expected), "{shown}");
        assert!(world.written().iter().all(|kind| kind == "VectorDeployment"), "{shown}");
        assert_eq!(!registry.take_requests().is_empty(), reads, "{shown}");
    }
}
