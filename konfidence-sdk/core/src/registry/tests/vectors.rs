use jiff::Timestamp;
use konfidence_types::VectorConfig;
use serde_json::json;

use super::*;
use crate::registry::vector::{Component, Config, Content, Difference, Format, Vector, read};

const VERSION: &str = "2026.11.30-063000123Z";
const TARGET: &str = "registry.example.com/team/apps//acme.example/shop/vector";

fn created() -> Timestamp {
    "2026-11-30T06:30:00.123Z".parse().unwrap()
}

fn config(features: Value) -> Option<Config> {
    Config::new(&VectorConfig { features: Some(features), authored: None }).unwrap()
}

fn read_back(registry: &MemoryRegistry, target: &str, artifact: &Artifact) -> Result<Vector, String> {
    let reference = reference(&format!("{target}:{VERSION}"));
    registry.insert(&reference.repository(), Some(VERSION), artifact);
    block_on(read(registry, &Access::default(), &reference)).map(|it| it.vector).map_err(|it| it.error.to_string())
}

/// A17, A78, A79, A80, A83, A92
#[test]
fn the_example_of_an_ocm_vector_has_exactly_its_bytes() {
    let (registry, example) = (MemoryRegistry::new(), json_file("example-vector/example.json"));
    insert_components(&registry, "registry.example.com/team/apps");
    let components = example["components"].as_array().unwrap().iter().rev().map(|entry| {
        let text = entry["requested"].as_str().unwrap();
        let stored = block_on(crate::registry::ocm::read(&registry, &at(text), &reference(text))).unwrap();
        let it = &stored.descriptor;
        Component::ocm(it.name(), it.version(), it.digest().unwrap(), stored.manifest.digest()).requested_as(text)
    });
    let config = Config::new(&serde_json::from_value(example["vectorConfig"].clone()).unwrap()).unwrap();
    let vector = Vector::new(&reference(TARGET), VERSION, Content::new(Format::Ocm, components.collect(), config));
    let artifact = vector.encode(created());
    assert_eq!(
        artifact.blobs,
        ["config", "descriptor", "vector-config"].map(|it| file(&format!("example-vector/{it}.json")))
    );
    assert_eq!(artifact.manifest.bytes(), &file("example-vector/manifest.json"));
    assert_eq!(vector.content.digest().to_string(), example["expected"]["content"]);
    assert_eq!(read_back(&registry, TARGET, &artifact), Ok(vector));
}

#[test]
fn a17_a_vector_of_another_writer_has_the_same_content() {
    let registry = MemoryRegistry::new();
    insert_components(&registry, "registry.example.com/team/apps");
    let config = Bytes::from(r#"{ "features": {"newCart": true}, "authored": {"region": "eu"} }"#);
    let mut descriptor = json_file("example-vector/descriptor.json");
    let component = &mut descriptor["component"];
    component["labels"].take();
    component["componentReferences"][0]["digest"].take();
    component["componentReferences"].as_array_mut().unwrap().reverse();
    component["resources"][0]["access"]["localReference"] = json!(Digest::of(&config));
    let encode = |descriptor: &Value| {
        let bytes = Bytes::from(descriptor.to_string());
        let layers = vec![Descriptor::of(crate::registry::ocm::DESCRIPTOR, &bytes), Descriptor::of("a/b", &config)];
        let head = Bytes::from(json!({"componentDescriptorLayer": layers[0]}).to_string());
        let manifest = Manifest::new(None, Descriptor::of(crate::registry::ocm::CONFIG, &head), layers);
        read_back(&registry, TARGET, &Artifact::new(&manifest, vec![head, bytes, config.clone()]))
    };
    assert_eq!(
        encode(&descriptor),
        Err("is no vector: its config is not among its layers".into()),
        "its digest differs"
    );
    descriptor["component"]["resources"][0]["digest"]["value"] = json!(Digest::of(&config).hex());
    let content = encode(&descriptor).unwrap().content.digest();
    assert_eq!(content.to_string(), json_file("example-vector/example.json")["expected"]["content"]);
}

#[test]
fn a81_a82_the_example_of_a_plain_vector_has_its_digests() {
    let (registry, target) = (MemoryRegistry::new(), "registry.example.com/shop/vector");
    let mut web = Component::new("web", "1.2.3", Digest::from_hex(&"a".repeat(64)).unwrap());
    (web.repository, web.media_type) = ("registry.example.com/shop/web".parse().ok(), Some(media_type::INDEX.into()));
    let components = vec![web.requested_as("registry.example.com/shop/web:latest")];
    let vector = Vector::new(
        &reference(target),
        VERSION,
        Content::new(Format::Oci, components, config(json!({"newCart": true}))),
    );
    let artifact = vector.encode(created());
    let layer = &artifact.manifest.parse().unwrap().layers[0];
    assert_eq!(
        (layer.size, layer.digest.hex().as_str()),
        (418, "b1bfeca6a751a0b95344b366b6e26883ac04d33f270d3c986d5a091c2e99af60")
    );
    assert_eq!(vector.content.digest().hex(), "a261561982016afdc7b301cfd0fa6aa4982dd0b0215615366b9b6d583d085686");
    assert_eq!(read_back(&registry, target, &artifact), Ok(vector));
    assert_eq!(
        read_back(&registry, target, &Artifact::single("a/b", "a/b", "x".into())),
        Err("is no vector: it is a/b".into())
    );
}

#[test]
fn a16_a_config_is_refused_if_it_is_large_or_would_be_rounded() {
    let why =
        |authored| Config::new(&VectorConfig { features: None, authored: Some(authored) }).unwrap_err().to_string();
    assert!(
        why(json!({"a": [-9_007_199_254_740_993_i64]})).starts_with("vectorConfig: the integer -9007199254740993 ")
    );
    assert_eq!(why(json!("x".repeat(256 << 10))), "vectorConfig: has 262180 bytes, more than 256 KiB");
    assert_eq!(Config::new(&VectorConfig::default()), Ok(None));
    assert_eq!(
        config(json!([1.0, 1_u64 << 53])).unwrap().bytes(),
        br#"{"features":[1,9007199254740992],"schemaVersion":"v1"}"#
    );
}

#[test]
fn a84_the_difference_lists_components_and_config_pointers() {
    let content = |components: &[(&str, &str, &str)], features| {
        let components =
            components.iter().map(|(name, version, bytes)| Component::new(name, version, Digest::of(bytes)));
        Content::new(Format::Oci, components.collect(), config(features))
    };
    let from = content(
        &[("cart", "1", "a"), ("old", "1", "b"), ("pay", "1", "c"), ("web", "1", "d")],
        json!({"a/b": 1, "c": [1], "d": 1}),
    );
    let to = content(
        &[("cart", "2", "e"), ("new", "1", "f"), ("pay", "1", "g"), ("web", "1", "d")],
        json!({"c": [2], "d": 1.0, "e": {}}),
    );
    let difference = Difference::between(&from, &to);
    let changes = difference.to_changes(None);
    let entries: Vec<_> = changes.entries.iter().map(|it| format!("{} {}", it.change, it.name)).collect();
    assert_eq!(entries, ["Changed cart", "Added new", "Removed old", "Changed pay"]);
    assert_eq!(difference.changed.iter().map(|it| it.rebuilt).collect::<Vec<_>>(), [false, true]);
    let pointers = json!({"added": ["/features/e"], "removed": ["/features/a~1b"], "changed": ["/features/c"]});
    assert_eq!(difference.to_json("a", "b")["config"], pointers);
    assert!(Difference::between(&to, &to).is_empty());
}
