use jiff::Timestamp;
use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::registry::ocm::{ComponentDescriptor, CopyError, DESCRIPTOR, Progress, copy, decode, read};
use crate::registry::vector::{Content, Format, Vector};

#[test]
fn a76_descriptors_are_normalised_as_by_ocm() {
    let all = json_file("normalisation/expected.json");
    assert_eq!(all.as_object().unwrap().len(), 8);
    for (name, expected) in all.as_object().unwrap() {
        let descriptor = decode(DESCRIPTOR, &file(&format!("normalisation/{name}.json"))).unwrap();
        assert_eq!(String::from_utf8(descriptor.normalised()).unwrap(), expected["normalised"], "{name}");
        assert_eq!(descriptor.digest().unwrap().hex(), expected["sha256"], "{name}");
    }
}

#[test]
fn a11_a_part_without_a_complete_digest_is_not_digestible() {
    for (list, part) in [("resources", "resource \"web\""), ("componentReferences", "reference \"pay\"")] {
        let mut value = json_file("normalisation/identity-and-time.json");
        value["component"][list][0]["digest"]["value"] = json!("");
        let error = ComponentDescriptor::new(value).unwrap().digest().unwrap_err().to_string();
        assert_eq!(error, format!("acme.example/shop/identity-and-time:1.0.0: {part} has no digest"));
    }
}

#[test]
fn a10_a_descriptor_must_be_that_of_its_reference() {
    let registry = MemoryRegistry::new();
    insert_components(&registry, "r.example/apps");
    let cart = "r.example/apps//acme.example/shop/cart";
    let read = |text: &str| block_on(read(&registry, &at(text), &reference(text))).map_err(|it| it.error.to_string());
    let stored = read(&format!("{cart}:latest")).unwrap();
    assert_eq!((stored.descriptor.version(), verbs(&registry).len()), ("1.4.0", 3));
    let digest = stored.manifest.digest();
    assert_eq!(read(&format!("{cart}:1.5.0@{digest}")), Err("the descriptor has the version \"1.4.0\"".into()));
    assert!(stored.descriptor.check_identity(&reference("r.example//acme.example/shop/pay")).is_err());

    let index = Artifact::new(&Manifest::index(vec![stored.manifest.descriptor()]), Vec::new());
    registry.insert(&at(cart).repository, Some("index"), &index);
    assert_eq!(read(&format!("{cart}:index")).unwrap().descriptor, stored.descriptor);
    registry.insert_image(&at(cart).repository, "image", "layer");
    assert_eq!(read(&format!("{cart}:image")), Err("is no OCM component".into()));
}

/// Copies `pay`, which references `cart`, from `r.example/apps`.
fn copy_pay(registry: &MemoryRegistry, to: &str, progress: &Progress) -> Result<(), CopyError> {
    let digest =
        Digest::from_hex(json_file("example-vector/example.json")["components"][1]["ocmDigest"].as_str().unwrap());
    let (pay, to) = (reference("r.example/apps//acme.example/shop/pay:2.0.1+b7"), format!("{to}//acme.example/vector"));
    block_on(copy(registry, &Access::default(), &pay, digest.unwrap(), &reference(&to), progress))
}

#[test]
fn a29_a_component_is_copied_with_its_references_once() {
    for (to, transfer) in [("r.example/vectors", Verb::MountBlob), ("other.example", Verb::PutBlob)] {
        let (registry, progress) = (MemoryRegistry::new(), Progress::default());
        insert_components(&registry, "r.example/apps");
        copy_pay(&registry, to, &progress).unwrap();
        let writes: Vec<_> = verbs(&registry).into_iter().filter(|verb| verb.is_write()).collect();
        assert_eq!(writes, [[transfer].repeat(6), [Verb::PutManifest].repeat(2)].concat());
        assert_eq!((progress.done(), progress.total()), (2810, 2810));
        for (name, tag) in [("cart", "1.4.0"), ("pay", "2.0.1.build-b7")] {
            let repository = at(&format!("{to}//acme.example/shop/{name}")).repository;
            let digest = Digest::of(file(&format!("pushed/{name}/manifest.json")));
            assert_eq!(registry.tagged(&repository), [(tag.to_owned(), digest)].into());
            assert!(registry.is_complete(&repository, digest));
        }
        copy_pay(&registry, to, &progress).unwrap();
        assert!(!verbs(&registry).into_iter().any(Verb::is_write));
    }
}

#[test]
fn a29_another_digest_is_a_conflict_before_any_write() {
    for place in ["other.example", "r.example/apps"] {
        let registry = MemoryRegistry::new();
        insert_components(&registry, "r.example/apps");
        let cart = reference(&format!("{place}//acme.example/shop/cart"));
        let other = Vector::new(&cart, "1.4.0", Content::new(Format::Ocm, Vec::new(), None));
        registry.insert(&cart.repository(), Some("1.4.0"), &other.encode(Timestamp::UNIX_EPOCH));
        let error = copy_pay(&registry, "other.example", &Progress::default()).unwrap_err().to_string();
        assert_eq!(error, format!("acme.example/shop/cart:1.4.0 exists in {} with another digest", cart.repository()));
        assert!(!verbs(&registry).into_iter().any(Verb::is_write));
    }
}

#[test]
fn a29_a_corrupt_blob_is_blamed_on_the_source() {
    let registry = MemoryRegistry::new();
    insert_components(&registry, "r.example/apps");
    let (cart, digest) =
        (at("r.example/apps//acme.example/shop/cart").repository, Digest::of(file("pushed/cart/resource.json")));
    registry.corrupt_blob(&cart, digest, Some("sixteen letters!".into()));
    let error = copy_pay(&registry, "other.example", &Progress::default()).unwrap_err().to_string();
    assert_eq!(error, format!("{cart}@{digest}: the blob does not match its digest"));
    assert!(!verbs(&registry).contains(&Verb::PutManifest));
}

fn pointers(value: &Value, at: &str) -> Vec<String> {
    let keys: Vec<String> = match value {
        Value::Object(members) => members.keys().cloned().collect(),
        Value::Array(elements) => (0..elements.len()).map(|index| index.to_string()).collect(),
        _ => Vec::new(),
    };
    let below =
        keys.iter().flat_map(|key| pointers(value.pointer(&format!("/{key}")).unwrap(), &format!("{at}/{key}")));
    below.chain([at.to_owned()]).collect()
}

proptest! {
    #![proptest_config(seeded())]

    /// A10, A76: any value in any place is refused or read, and changes the digest if a signature has to cover it.
    #[test]
    fn a_changed_descriptor_is_refused_or_has_another_digest(
        place: prop::sample::Index,
        other in prop::sample::select(vec![json!(null), json!(7), json!("x"), json!([]), json!([[]]), json!({"a": true})]),
    ) {
        let mut value = json_file("normalisation/identity-and-time.json");
        let digest = ComponentDescriptor::new(value.clone()).unwrap().digest();
        let pointer = place.get(&pointers(&value, "")).clone();
        *value.pointer_mut(&pointer).unwrap() = other.clone();
        if let Ok(changed) = decode(DESCRIPTOR, value.to_string().as_bytes()) {
            let is_covered = !["/access", "/repositoryContexts"].iter().any(|part| pointer.contains(part));
            let was_empty = pointer.ends_with("/1/extraIdentity") && other.is_null();
            prop_assert_eq!(changed.digest() != digest, is_covered && !was_empty, "{}", pointer);
        }
    }

    #[test]
    fn damaged_bytes_are_refused_or_read(
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
        encoding in "\\+(json|yaml|yaml\\+tar)",
    ) {
        let mut bytes = file("pushed/pay/descriptor.json").to_vec();
        for (place, byte) in damage {
            *place.get_mut(&mut bytes) = byte;
        }
        match decode(&format!("application/x.component-descriptor.v2{encoding}"), &bytes) {
            Ok(descriptor) => prop_assert!(serde_json::from_slice::<Value>(&descriptor.normalised()).is_ok()),
            Err(error) => prop_assert!(error.to_string().starts_with("the descriptor"), "{}", error),
        }
    }
}
