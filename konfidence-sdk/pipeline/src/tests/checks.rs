//! The vulnerability check.

use jiff::SignedDuration;
use konfidence_sdk_core::registry::cosign::Statement;
use konfidence_sdk_core::registry::{Digest, FakeCryptography, Outage, RegistryError};
use konfidence_types::pipeline::Kitchen;
use serde_json::{Value, json};

use super::world::{World, after};
use crate::PROMOTION_RECORD;
use crate::access::repository;

const IMAGE: &str = "registry.example/images/till";
const POD: &str = "{apiVersion: v1, kind: Pod, metadata: {name: till}, spec: {containers: [{name: till, image: 'registry.example/images/till:1'}]}}";

/// Returns a world whose stage `dev` has this check, and the digest of its image.
fn checking(policy: &str, check: &Value) -> (World, Digest) {
    let (mut world, mut promotion) = (World::new(), after(&[]));
    let image = world.registry.insert_image(&repository(IMAGE).unwrap(), "1", "till");
    let trusted = json!([{"name": "scanner", "publicKey": FakeCryptography::key("scanner").public.pem()}]);
    world.spec::<Kitchen>("kokumi/default", json!({"signing": {"trustedKeys": trusted}}));
    world.release(&[("pod.yaml", POD)], json!({"images": {"policy": policy}}));
    promotion["checks"] = json!({"vulnerabilities": check});
    world.stage("dev", promotion);
    (world, image)
}

/// Attaches a report of this age in hours, and waits for the next look at it.
fn scan(world: &mut World, image: Digest, key: &str, hours: i64, result: &Value) -> String {
    let finished = world.now() - SignedDuration::from_hours(hours);
    let predicate = json!({"scanner": {"result": result}, "metadata": {"scanFinishedOn": finished}});
    let statement = Statement::new(image, "https://cosign.sigstore.dev/attestation/vuln/v1", predicate);
    let record = world.attach(IMAGE, &statement, &FakeCryptography::key(key));
    world.wait(120);
    record
}

fn finding(severity: &str, fixed: &str) -> Value {
    json!({"Results": [{"Vulnerabilities": [{"VulnerabilityID": "CVE-1", "Severity": severity, "FixedVersion": fixed}]}]})
}

#[test]
fn k36_k90_the_latest_trusted_report_of_trivy_decides() {
    let (mut world, image) = checking("Pin", &json!({"maxSeverity": "High"}));
    let clean = json!({"SchemaVersion": 2});
    for (key, hours, result, reason) in [
        ("foreign", 0, &clean, "ScanMissing"),
        ("scanner", 0, &json!({"matches": [{}]}), "ScanMissing"),
        ("scanner", 49, &clean, "ScanStale"),
        ("scanner", 2, &finding("HIGH", ""), "VulnerabilitiesFound"),
        ("scanner", 3, &clean, "VulnerabilitiesFound"),
    ] {
        scan(&mut world, image, key, hours, result);
        world.assert("dev", &format!("ChecksPassed=False/{reason}"), IMAGE);
        assert_eq!(world.status("dev").target_preparation_name, None);
    }
    world.outage(Some(RegistryError::unavailable(Outage::Dns)));
    let report = scan(&mut world, image, "scanner", 1, &finding("MEDIUM", "2"));
    world.assert("dev", "ChecksPassed=Unknown/ScanMissing", "dns");
    world.outage(None);
    world.wait(120);
    let entry = world.entry("dev");
    assert_eq!(
        world.record(&entry, entry.promotion_record.as_ref(), PROMOTION_RECORD).predicate["gates"]["checks"],
        json!({"vulnerabilities": {"maxSeverity": "High", "images": [{"name": IMAGE, "digest": image, "report": report}]}})
    );
}

#[test]
fn k36_unknown_and_unfixed_findings_may_not_count() {
    for (severity, fixed, passes) in [("UNKNOWN", "2", true), ("CRITICAL", "", true), ("LOW", "2", false)] {
        let (mut world, image) = checking("Pin", &json!({"maxSeverity": "Low", "ignoreUnfixed": true}));
        scan(&mut world, image, "scanner", 0, &finding(severity, fixed));
        assert_eq!(world.deployed("dev").is_some(), passes, "{severity} {fixed}");
    }
}

#[test]
fn k36_an_image_with_a_tag_alone_never_passes() {
    let (mut world, image) = checking("Record", &json!({"maxSeverity": "High"}));
    scan(&mut world, image, "scanner", 0, &json!({"Results": []}));
    world.assert("dev", "ChecksPassed=False/ScanMissing", "set the Product's images.policy to Pin");
}

#[test]
fn k36_a_field_that_may_be_an_image_holds_the_gate_until_the_product_names_it() {
    let (mut world, image) = checking("Pin", &json!({"maxSeverity": "High"}));
    let oven = format!("{{apiVersion: bakery.example/v1, kind: Oven, spec: {{image: '{IMAGE}:1'}}}}");
    world.release(&[("oven.yaml", &oven)], json!({}));
    world.settle();
    scan(&mut world, image, "scanner", 0, &json!({"Results": []}));
    world.assert("dev", "ChecksPassed=False/ScanMissing", "spec.image of Oven seems to name the image");
    world.release(&[("oven.yaml", &oven)], json!({"images": {"paths": [{"kind": "Oven", "path": "spec.image"}]}}));
    world.settle();
    assert!(world.deployed("dev") == Some(3) && world.rendered("dev")[0].1.contains(&image.to_string()));
}
