//! Tests of the formats and of the registry in memory.

mod cosign;
mod keyring;
mod memory;
mod ocm;
mod references;
mod vectors;

use futures::executor::block_on;
use serde_json::Value;

use super::memory::Verb;
use super::*;

fn reference(text: &str) -> Reference {
    text.parse().unwrap()
}

fn at(text: &str) -> Location {
    Access::default().location(&reference(text))
}

/// Returns a file of the test vectors.
fn file(path: &str) -> Bytes {
    std::fs::read(format!("{}/src/registry/tests/vectors/{path}", env!("CARGO_MANIFEST_DIR"))).unwrap().into()
}

fn json_file(path: &str) -> Value {
    serde_json::from_slice(&file(path)).unwrap()
}

/// Returns the verbs of the requests since the last call.
fn verbs(registry: &MemoryRegistry) -> Vec<Verb> {
    registry.take_requests().iter().map(|request| request.verb).collect()
}

/// Stores the components `cart` and `pay`, as `ocm` pushed them, below `apps`.
fn insert_components(registry: &MemoryRegistry, apps: &str) {
    for (name, tag) in [("cart", "1.4.0"), ("cart", "latest"), ("pay", "2.0.1.build-b7")] {
        let part = |part: &str| file(&format!("pushed/{name}/{part}.json"));
        let manifest = RawManifest::new(media_type::MANIFEST, part("manifest"));
        let artifact = Artifact { manifest, blobs: ["config", "descriptor", "resource"].map(part).into() };
        registry.insert(&reference(&format!("{apps}//acme.example/shop/{name}")).repository(), Some(tag), &artifact);
    }
}

/// Runs property tests from a fixed seed, so that a failure can be repeated.
fn seeded() -> proptest::test_runner::Config {
    let rng_seed = proptest::test_runner::RngSeed::Fixed(23);
    proptest::test_runner::Config { cases: 512, rng_seed, failure_persistence: None, ..Default::default() }
}

#[test]
fn an_image_may_have_a_layer_with_sha512() {
    let mut image = json_file("pushed/cart/manifest.json");
    image["layers"][0]["digest"] = format!("sha512:{}", "ab".repeat(64)).into();
    let parsed = RawManifest::new(media_type::MANIFEST, image.to_string().into()).parse().unwrap();
    assert!(parsed.has_sha512 && parsed.layers.len() == image["layers"].as_array().unwrap().len());
}
