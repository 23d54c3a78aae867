//! Kokumi's manifests on a real registry with TLS and a login, and their records as `cosign` reads them.

use base64::prelude::{BASE64_STANDARD, Engine};
use konfidence_sdk::clock::{Clock, SystemClock};
use real_apiserver::registry::{Login, Options};
use serde_json::{Value, json};

use crate::pipeline::world::{World, dev, has_programs, text};
use crate::support::run;

/// Runs the command of Kokumi's documentation, and returns the predicate of the one record that it prints.
fn verify_attestation(world: &World, kind: &str, entry: &Value) -> Value {
    let artifact = text(&entry["ociRef"]).trim_start_matches("oci://");
    let envelope = world.sh(&format!(
        "cosign verify-attestation --key kokumi.pub --insecure-ignore-tlog=true \
          --type https://kokumi.dev/attestations/{kind}/v1 {artifact}"
    ));
    let payload = BASE64_STANDARD.decode(text(&serde_json::from_str::<Value>(&envelope).unwrap()["payload"])).unwrap();
    serde_json::from_slice::<Value>(&payload).unwrap()["predicate"].take()
}

/// Attaches Trivy's report of one finding to the image.
fn scan(world: &World, severity: &str, minutes_ago: i64) {
    let finished = SystemClock.now() - jiff::SignedDuration::from_mins(minutes_ago);
    let findings = json!([{"Vulnerabilities": [{"VulnerabilityID": "CVE-2026-1", "Severity": severity}]}]);
    let scanner = json!({"uri": "pkg:github/aquasecurity/trivy", "result": {"SchemaVersion": 2, "Results": findings}});
    let report = json!({"scanner": scanner, "metadata": {"scanStartedOn": finished, "scanFinishedOn": finished}});
    world.clients.write("report.json", report.to_string());
    world.clients.cosign("attest --type vuln --predicate report.json", "shop/podinfo:1");
}

/// K23, K73, K74, K77, K90, K112
#[test]
fn cosign_verifies_the_records_of_kokumis_pipeline() {
    if !has_programs() {
        return;
    }
    let dev = dev(&["--clock-speed=20"]);
    let world =
        World::on(&dev.folder.join("kubeconfig"), Options { has_tls: true, login: Login::Password, hook: None });
    world.push_chart("1.0.0+b7");
    let image = world.clients.push_image("shop/podinfo:1", "podinfo");
    world.sh("kubectl apply -f $ROOT/konfidence-cli/tests/pipeline/kokumi.yaml");
    let order = |stage: &str, promotion: &str| {
        format!(
            "Order podinfo-{stage} productRef: {{name: podinfo-pipeline}}, environmentRef: {{name: {stage}}}, promotion: {{{promotion}}}"
        )
    };
    let gates = "after: [{order: podinfo-staging, soakSeconds: 60}], checks: {vulnerabilities: {maxSeverity: High}}, \
        approvals: {requiredApprovals: 1, allowedGroups: [bakers]}";
    let trusted = format!("{{name: scanner, publicKey: {}}}", json!(world.clients.cosign_public_key()));
    world.apply(&[
        &format!("Kitchen kokumi/default signing: {{trustedKeys: [{trusted}]}}"),
        "Product podinfo-pipeline source: {url: 'oci://$HOST/shop/charts/till', version: 1.0.0+b7}, images: {policy: Pin}, \
            render: {helm: {values: {image: '$HOST/shop/podinfo:1'}}}, overrides: {values: {policy: All}}",
        &order("dev", "mode: Automatic"),
        &order("prod", gates),
    ]);
    let staging = world.until_entry("podinfo-staging", 1, "deploymentRecord");

    scan(&world, "CRITICAL", 2);
    world.until_reason("orders/podinfo-prod", "Ready=Ready", "");
    world.sh("konfidence pipeline promote podinfo-prod r1");
    world.until_reason("servings/podinfo-prod", "ChecksPassed=VulnerabilitiesFound", "CVE-2026-1");
    scan(&world, "LOW", 1);
    world.until_reason("servings/podinfo-prod", "Queued=WaitingForApprovals", "");
    run(&mut world.command("konfidence pipeline vote approve podinfo-prod-r1 --as bert")).fails(3, &["bakers"]);
    world.sh("konfidence pipeline vote approve podinfo-prod-r1 --as ada --as-group bakers");
    let prod = world.until_entry("podinfo-prod", 1, "deploymentRecord");

    let key =
        world.sh("kubectl -n kokumi get kitchen default -o jsonpath={.status.signing.publicKey} | tee kokumi.pub");
    let (promotion, deployment) =
        (verify_attestation(&world, "promotion", &prod), verify_attestation(&world, "deployment", &staging));
    assert_eq!(promotion["gates"]["after"][0]["deployment"]["record"], staging["deploymentRecord"]);
    assert_eq!(promotion["gates"]["checks"]["vulnerabilities"]["images"][0]["digest"], image);
    assert_eq!(deployment["promotion"], staging["promotionRecord"]);
    assert_eq!(verify_attestation(&world, "approval", &prod)["submissions"][0]["subject"], "ada");
    world.clients.cosign_verify("verify", &key, &format!("shop/podinfo-prod@{}", text(&prod["digest"]))).unwrap();

    // After a rotation, the Kitchen's keys still verify the old records, and its new key alone does not.
    world.apply(&[&format!(
        "Kitchen kokumi/default signing: {{trustedKeys: [{{name: old, publicKey: {}}}]}}",
        json!(key)
    )]);
    world.sh("kubectl -n kokumi delete secret kokumi-signing-key");
    let kitchen = world.until("kitchens/default", |it| it["status"]["signing"]["publicKey"] != key);
    world.clients.write("new.pub", text(&kitchen["status"]["signing"]["publicKey"]));
    let history: Value =
        serde_json::from_str(&world.sh("konfidence pipeline history podinfo-prod --verify --chain -o json")).unwrap();
    let mut stages: Vec<_> = history["chain"].as_array().unwrap().iter().map(|link| text(&link["order"])).collect();
    stages.dedup();
    assert_eq!(stages, ["shop/podinfo-prod", "shop/podinfo-staging", "shop/podinfo-dev"]);
    let foreign = run(&mut world.command("konfidence pipeline history podinfo-prod --key new.pub"));
    assert!(foreign.code == Some(3) && foreign.stdout.contains("Invalid"), "{}{}", foreign.stdout, foreign.stderr);
    for part in ["the Promotion record of podinfo-prod-r1-", "the Deployment record of", "check that the keys"] {
        assert!(foreign.stderr.contains(part), "{}", foreign.stderr);
    }
}
