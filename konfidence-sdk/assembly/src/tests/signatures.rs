//! OCM components, and the signatures that are required of components and added to vectors.

use futures::executor::block_on;
use jiff::Timestamp;
use konfidence_sdk_core::registry::cosign::{self, Statement};
use konfidence_sdk_core::registry::vector::{Config, Content, Format, Vector};
use konfidence_sdk_core::registry::{
    Digest, ExposeSecret, FakeCryptography, Keyring, Logins, Reference, RegistryExt, RsaKey,
};
use konfidence_types::Signature;
use konfidence_types::annotation::{ASSEMBLE, ASSEMBLY};

use super::world::*;

const OCM_TARGET: &str = "r.example/vectors//shop.example/vector";

fn cosign_policy(secret: &str) -> Value {
    json!({"cosign": {"secretRef": {"name": secret}}})
}

/// Returns a world with the Secrets `trusted` and `signing`, which hold the halves of the key `ci`.
fn world() -> World {
    let (world, key) = (World::new(), FakeCryptography::key("ci"));
    world.secret("trusted", "cosign.pub", &key.public.pem());
    world.secret("signing", "key.pem", key.pem.expose_secret());
    let identity = json!({"type": "RSA", "signature": "ci"});
    let properties = json!({"privateKeyPEM": key.pem.expose_secret(), "publicKeyPEM": key.public.pem()});
    let consumer = json!({"identity": identity, "credentials": [{"type": "Credentials", "properties": properties}]});
    let credentials = json!({"type": "credentials.config.ocm.software", "consumers": [consumer]});
    world.secret(
        "rsa",
        ".ocmconfig",
        &json!({"type": "generic.config.ocm.software/v1", "configurations": [credentials]}).to_string(),
    );
    world
}

fn sign(world: &World, image: &str, key: &str) {
    let (registry, reference) = (world.registry.direct(), image.parse::<Reference>().unwrap());
    let at = Keyring::default().location(&reference);
    let subject = block_on(registry.read_manifest(&at, &reference.target().unwrap())).unwrap().0.descriptor();
    let (cryptography, key) = (FakeCryptography::default(), FakeCryptography::key(key));
    let bundle = Statement::signature(subject.digest).sign(&cryptography, &key, &subject, Timestamp::UNIX_EPOCH);
    block_on(cosign::attach(&registry, &at, &bundle.unwrap(), &[])).unwrap();
}

fn is_signed(world: &World, name: &str) -> bool {
    let at = Keyring::default().location(&world.status(name)["latestVector"].as_str().unwrap().parse().unwrap());
    let (keys, digest) = ([FakeCryptography::key("ci").public], world.vector(name).manifest.digest);
    block_on(cosign::verify(&world.registry.direct(), &at, &FakeCryptography::default(), &keys, digest)).is_ok()
}

fn rsa_policy() -> Value {
    json!({"signatures": [{"name": "ci", "signatureMediaType": "application/vnd.ocm.signature.rsa.pss"}]})
}

/// Stores the component `shop.example/web` 1.0.0 below `path`, under `tag`. An OCM vector is itself a component.
fn component(world: &World, path: &str, tag: &str, features: i64, signer: Option<&str>) -> Digest {
    let reference: Reference = format!("{path}//shop.example/web").parse().unwrap();
    let config = Config::new(&serde_json::from_value(json!({"features": features})).unwrap()).unwrap();
    let wanted: Signature = serde_json::from_value(rsa_policy()["signatures"][0].clone()).unwrap();
    let signers = Vec::from_iter(signer.map(|name| (wanted, RsaKey::new(Some(FakeCryptography::key(name).pem), None))));
    let vector = Vector::new(&reference, "1.0.0", Content::new(Format::Ocm, Vec::new(), config));
    let artifact = vector.encode_signed(Timestamp::UNIX_EPOCH, &FakeCryptography::default(), &signers).unwrap();
    world.registry.insert(&reference.repository(), Some(tag), &artifact)
}

fn ocm(world: &mut World, mut spec: Value) {
    spec["uploadTarget"] = json!(OCM_TARGET);
    spec["components"] = components(&["far.example/ci//shop.example/web:latest"]);
    spec["credentials"] = json!({"ocm": {"refs": [{"name": "rsa"}]}});
    world.template("dev", spec);
}

#[test]
fn a65_each_digest_of_a_component_is_verified_once() {
    let mut world = world();
    world.template(
        "dev",
        json!({"verifyArtifacts": cosign_policy("trusted"), "components": components(&["web:latest"])}),
    );
    for (key, expected) in [
        (None, r#"VerificationFailed: web:latest: signature "cosign" not found"#),
        (Some("stranger"), r#"VerificationFailed: web:latest: signature "cosign" has no bundle of a known key"#),
        (Some("ci"), "VectorCreated"),
    ] {
        if let Some(key) = key {
            sign(&world, "r.example/shop/web:latest", key);
        }
        world.wait(130);
        assert!(world.ready("dev").starts_with(expected), "{}", world.ready("dev"));
    }
    world.forget();
    world.wait(3600);
    assert_eq!(world.count(Verb::Referrers), 1);
    world.push("web:latest", "unsigned");
    world.wait(70);
    assert_eq!((world.ready("dev").starts_with("VerificationFailed"), world.vectors()), (true, 1));
}

#[test]
fn a69_an_ocm_signature_cannot_be_required_of_an_image() {
    let mut world = world();
    world.template("dev", json!({"verifyArtifacts": rsa_policy(), "components": components(&["web:latest"])}));
    world.wait(1);
    assert_eq!(world.ready("dev"), r#"VerificationFailed: web:latest: signature "ci" is no OCM component"#);
}

#[test]
fn a38_a73_a_base_is_verified_as_a_vector_once_it_is_signed() {
    let mut world = world();
    world.template("base", json!({}));
    sign(&world, "r.example/shop/web:latest", "ci");
    let (policy, own) = (cosign_policy("trusted"), components(&["web:latest"]));
    world.template(
        "dev",
        json!({"base": {"name": "base"}, "components": own, "verifyArtifacts": policy, "verifyVector": policy}),
    );
    world.wait(1);
    assert_eq!(
        world.ready("dev"),
        format!(r#"VerificationFailed: shop/vector-base:{FIRST}: signature "cosign" not found"#)
    );
    world.change("base", json!({"spec": {"signVector": cosign_policy("signing")}}));
    assert!(is_signed(&world, "base") && world.version("base") == FIRST);
    world.wait(60);
    assert_eq!(world.versions("dev"), ["cart:latest", "web:latest"]);
}

#[test]
fn a20_a_vector_that_does_not_verify_stays_until_asked() {
    let mut world = world();
    world.template("dev", json!({}));
    let spec = json!({"verifyVector": cosign_policy("trusted"), "signVector": cosign_policy("signing")});
    world.change("dev", json!({"metadata": {"annotations": {ASSEMBLY: null}}, "spec": spec}));
    world.push("web:latest", "web 2");
    world.wait(300);
    assert!(world.ready("dev").starts_with("VerificationFailed") && !is_signed(&world, "dev"));
    world.annotate("dev", ASSEMBLE, Some("trust me"));
    world.wait(1);
    assert!(world.version("dev") != FIRST && is_signed(&world, "dev"));
}

#[test]
fn a62_a_key_is_read_again_before_it_signs() {
    let mut world = world();
    world.secret("signing", "key.pem", FakeCryptography::key("old").pem.expose_secret());
    world.template("dev", json!({"signVector": cosign_policy("signing")}));
    world.secret("signing", "key.pem", FakeCryptography::key("ci").pem.expose_secret());
    world.push("web:latest", "web 2");
    world.wait(70);
    assert!(is_signed(&world, "dev"));
}

/// A18, A19, A29, A30
#[test]
fn an_ocm_vector_is_signed_and_has_its_components_beside_it() {
    let mut world = world();
    let manifest = component(&world, "far.example/ci", "latest", 1, Some("ci"));
    ocm(&mut world, json!({"verifyArtifacts": rsa_policy()}));
    assert_eq!(world.versions("dev"), ["shop.example/web:1.0.0"]);
    assert!(world.registry.is_complete(&repository("r.example/vectors//shop.example/web"), manifest));

    world.change("dev", json!({"spec": {"signVector": rsa_policy()}}));
    let signed = world.vector("dev");
    assert_eq!(signed.descriptor.as_ref().unwrap().signature_names().collect::<Vec<_>>(), ["ci"]);
    let list = r#"[{"algorithm":"RSASSA-PSS","hashAlgorithm":"SHA-256","name":"ci","normalisationAlgorithm":"jsonNormalisation/v4alpha1","signatureMediaType":"application/vnd.ocm.signature.rsa.pss"}]"#;
    assert_eq!(world.record("dev")["reserved"]["sign"], Digest::of(list).hex()[..12]);

    // Neither another signature of the component nor a lost record is drift.
    component(&world, "far.example/ci", "latest", 1, Some("stranger"));
    world.wait(70);
    assert_eq!(world.ready("dev"), r#"VerificationFailed: shop.example/web:1.0.0: signature "ci" does not verify"#);
    world.change("dev", json!({"metadata": {"annotations": {ASSEMBLY: null}}, "spec": {"verifyArtifacts": null}}));
    assert!(world.ready("dev").starts_with("NoDriftDetected") && world.vector("dev") == signed);
}

#[test]
fn a29_a_version_with_two_contents_is_a_conflict() {
    let mut world = world();
    component(&world, "far.example/ci", "latest", 1, None);
    component(&world, "r.example/vectors", "1.0.0", 2, None);
    ocm(&mut world, json!({}));
    world.wait(1);
    let repository = "r.example/vectors/component-descriptors/shop.example/web";
    assert_eq!(
        world.ready("dev"),
        format!("ArtifactConflict: shop.example/web:1.0.0 exists in {repository} with another digest")
    );
}

#[test]
fn a88_a_long_copy_reports_its_progress() {
    let mut world = world();
    component(&world, "far.example/ci", "latest", 1, None);
    world.hang(|request| request.verb == Verb::PutBlob);
    ocm(&mut world, json!({}));
    world.wait(11);
    world.release();
    assert_eq!(world.reasons(), ["CopyingComponents", "CopyingComponents", "VectorCreated"]);
}

#[test]
fn c4_a_descriptor_is_not_kept_for_the_next_verification() {
    for (spec, blobs) in [(json!({}), 0), (json!({"verifyArtifacts": rsa_policy()}), 2)] {
        let mut world = world();
        component(&world, "far.example/ci", "latest", 1, Some("ci"));
        ocm(&mut world, spec);
        world.forget();
        world.wait(3600);
        assert_eq!(world.count(Verb::GetBlob), blobs);
    }
}

#[test]
fn a117_an_unverified_base_is_used_once_it_is_verified() {
    let mut world = world();
    world.template("base", json!({}));
    let unassembled = json!({"annotations": {"konfidence.cloud/mode": null, ASSEMBLY: null}});
    let spec = json!({"verifyArtifacts": cosign_policy("trusted")});
    world.change("base", json!({"metadata": unassembled, "spec": spec}));
    world.change("base", json!({"status": {"latestVectorDigest": null}}));
    let published = world.version("base");
    world.template("dev", json!({"base": {"name": "base"}, "components": components(&["web:latest"])}));
    assert!(world.ready("dev").contains(r#"base "base" is not verified"#), "{}", world.ready("dev"));

    sign(&world, "r.example/shop/web:latest", "ci");
    sign(&world, "r.example/shop/cart:latest", "ci");
    world.annotate("base", "konfidence.cloud/mode", Some("assemble"));
    assert_eq!((world.version("base"), world.versions("dev").len()), (published, 2));
}
