//! OCM signatures: those that the `ocm` tool made (the folder `signatures`), and ours.

use std::process::Command;

use konfidence_registry::RustCrypto;
use konfidence_sdk::types::Signature;
use konfidence_sdk::{Timestamp, Value, json};
use konfidence_sdk_core::registry::ocm::ComponentDescriptor;
use konfidence_sdk_core::registry::{Cryptography, ExposeSecret, RsaKey};
use real_apiserver::tools;

fn file(name: &str) -> String {
    std::fs::read_to_string(format!("{}/tests/registry/signatures/{name}", env!("CARGO_MANIFEST_DIR"))).unwrap()
}

fn signed(name: &str) -> Value {
    serde_json::from_str(&file(&format!("{name}.json"))).unwrap()
}

/// Returns the policy that asks for the signature of this file.
fn policy(name: &str) -> Signature {
    let entry = &signed(name)["signatures"][0];
    let (signature, hash) = (&entry["signature"], &entry["digest"]["hashAlgorithm"]);
    serde_json::from_value(json!({
        "name": "acme", "algorithm": signature["algorithm"], "signatureMediaType": signature["mediaType"], "hashAlgorithm": hash,
    }))
    .unwrap()
}

/// Returns why the descriptor does not verify in this year, or nothing.
fn verdict(descriptor: &Value, wanted: &Signature, public: &str, year: u32) -> String {
    let now: Timestamp = format!("{year}-06-01T00:00:00Z").parse().unwrap();
    let (descriptor, key) =
        (ComponentDescriptor::new(descriptor.clone()).unwrap(), RsaKey::new(None, Some(public.into())));
    descriptor.verify(&RustCrypto, wanted, &key, now).err().map(|error| error.why).unwrap_or_default()
}

#[test]
fn a67_a68_signatures_of_ocm_verify_with_their_key_only() {
    for name in ["pss", "pss-sha512", "pkcs1"] {
        assert_eq!(verdict(&signed(name), &policy(name), &file("acme.pub.pem").replace('\n', "\r\n"), 2030), "");
        assert_eq!(verdict(&signed(name), &policy(name), &file("other.pub.pem"), 2030), "does not verify");
    }
}

#[test]
fn a66_the_first_check_that_fails_is_named() {
    for (pointer, value, why) in [
        ("/signatures/0/name", "other", "not found"),
        (
            "/signatures/0/signature/mediaType",
            "a/b",
            "has media type a/b, wanted application/vnd.ocm.signature.rsa.pss",
        ),
        ("/signatures/0/digest/hashAlgorithm", "MD5", "has hash MD5, wanted SHA-256"),
        (
            "/signatures/0/digest/normalisationAlgorithm",
            "v1",
            "has normalisation v1, wanted jsonNormalisation/v4alpha1",
        ),
        ("/signatures/0/digest/normalisationAlgorithm", "jsonNormalisation/v3", ""),
        ("/signatures/0/signature/algorithm", "DSA", "has algorithm DSA, wanted RSASSA-PSS"),
        ("/component/version", "1.0.1", "does not match the content"),
        ("/signatures/0/signature/value", "0é", "is not hex"),
        ("/signatures/0/signature/value", "00", "does not verify"),
    ] {
        let mut descriptor = signed("pss");
        *descriptor.pointer_mut(pointer).unwrap() = json!(value);
        assert_eq!(verdict(&descriptor, &policy("pss"), &file("acme.pub.pem"), 2030), why);
    }
    let broken = verdict(&signed("pss"), &policy("pss"), &file("acme.pub.pem")[..200], 2030);
    assert_eq!(broken, "cannot be checked: publicKeyPEM holds a broken PEM block");
}

#[test]
fn a67_a_chain_needs_its_root_its_time_and_its_issuer() {
    let (root, other) = (file("root.crt.pem"), rcgen::generate_simple_self_signed([]).unwrap().cert.pem());
    for (trusted, issuer, year, why) in [
        (&root, None, 2030, ""),
        (&root, Some("O=Acme, cn = acme-ca"), 2030, ""),
        (&root, Some("CN=acme-ca"), 2030, "certificate has the issuer CN=acme-ca,O=Acme, wanted CN=acme-ca"),
        (&root, None, 2047, "certificate has expired"),
        (&other, None, 2030, "certificate does not lead to the root in publicKeyPEM"),
        (
            &file("acme.pub.pem"),
            None,
            2030,
            "certificate has no root: publicKeyPEM must end with a self-signed certificate",
        ),
    ] {
        let wanted = Signature { issuer: issuer.map(str::to_owned), ..policy("pem") };
        assert_eq!(verdict(&signed("pem"), &wanted, trusted, year), why);
    }
    let mut descriptor = signed("pem");
    let value = &mut descriptor["signatures"][0]["signature"]["value"];
    *value = json!(format!("{}{root}", value.as_str().unwrap()));
    assert_eq!(verdict(&descriptor, &policy("pem"), &root, 2030), "certificate inside the signature is self-signed");
}

/// A28, A67, A68, A71
#[test]
fn our_signatures_are_deterministic_and_openssl_accepts_them() {
    if !tools::has(&["openssl"], "RSA signatures") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).unwrap();
    let openssl = |line: &str| {
        let output = Command::new("openssl").current_dir(&folder).args(line.split(' ')).output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    };
    openssl("req -x509 -days 36500 -nodes -newkey rsa:2048 -keyout root.key -subj /CN=root -out root.crt");
    openssl("genrsa -out leaf.key 2048");
    openssl("genrsa -out weak.key 1024");
    for usage in ["codeSigning", "serverAuth"] {
        let extensions = format!("-addext basicConstraints=CA:FALSE -addext extendedKeyUsage={usage}");
        openssl(&format!(
            "req -x509 -days 36500 -key leaf.key -subj /CN=leaf -CA root.crt -CAkey root.key {extensions} -out {usage}"
        ));
    }
    let sign = |name: &str, key: &str, leaf: &str| {
        let key = RsaKey::new(Some(read(key).into()), Some(read(leaf) + &read("root.crt")));
        let mut descriptor = ComponentDescriptor::new(signed(name)).unwrap();
        assert!(!descriptor.is_signed_with(&RustCrypto, &policy(name), &key));
        descriptor.sign(&RustCrypto, &policy(name), &key).map_err(|error| error.why)?;
        assert!(descriptor.is_signed_with(&RustCrypto, &policy(name), &key));
        Ok::<_, String>(descriptor)
    };
    let pss = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest";
    for (name, options) in [("pss-sha512", format!("-sha512 {pss}")), ("pkcs1", "-sha256".to_owned())] {
        let descriptor = sign(name, "leaf.key", "codeSigning").unwrap();
        let hex = descriptor.value()["signatures"][0]["signature"]["value"].as_str().unwrap();
        let bytes: Vec<_> =
            (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect();
        std::fs::write(folder.path().join("signature"), bytes).unwrap();
        std::fs::write(folder.path().join("text"), descriptor.normalised()).unwrap();
        openssl(&format!("dgst {options} -prverify leaf.key -signature signature text"));
    }
    let ours = sign("pem", "leaf.key", "codeSigning").unwrap();
    assert_eq!(sign("pem", "leaf.key", "codeSigning").as_ref(), Ok(&ours));
    assert_eq!(verdict(ours.value(), &policy("pem"), &read("root.crt"), 2100), "");
    let of_server = sign("pem", "leaf.key", "serverAuth").unwrap();
    assert_eq!(
        verdict(of_server.value(), &policy("pem"), &read("root.crt"), 2100),
        "certificate is not for code signing"
    );
    assert!(sign("pem", "root.key", "codeSigning").unwrap_err().contains("is not that of privateKeyPEM"));
    assert!(sign("pss", "weak.key", "codeSigning").unwrap_err().contains("has 1024 bits"));

    // The command that the message of A72 recommends.
    openssl("genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out key.pem");
    openssl("pkey -in key.pem -pubout -out key.pub");
    let key = RustCrypto.signing_key(read("key.pem").as_bytes()).unwrap();
    assert_eq!(key.public.pem(), read("key.pub"));
    assert_eq!(RustCrypto.sign(&key, b"a"), RustCrypto.sign(&key, b"a"));
    assert!(!format!("{key:?}").contains(&key.pem.expose_secret()[30..60]));
    assert!(
        RustCrypto
            .signing_key(read("leaf.key").as_bytes())
            .unwrap_err()
            .to_string()
            .starts_with("is no ECDSA P-256 key")
    );
}
