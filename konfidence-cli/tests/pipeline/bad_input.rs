//! Mistakes and forgeries beside a pipeline that runs: each gets its reason, and nothing new is deployed.
//!
//! Charts that loop or flood are tested with the program `helm` in the controllers, and votes with the chart's policies.

use real_apiserver::registry::Options;
use serde_json::{Value, json};

use crate::pipeline::world::{World, dev, has_programs, text};
use crate::support::run;

const LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";

fn order(name: &str, product: &str, environment: &str, promotion: &str) -> String {
    format!(
        "Order {name} productRef: {{name: {product}}}, environmentRef: {{name: {environment}}}, promotion: {{{promotion}}}"
    )
}

fn manifest(world: &World, reference: &str) -> Value {
    serde_json::from_str(&world.clients.run(&format!("oras manifest fetch HOST/{reference}"))).unwrap()
}

fn deployed(world: &World) -> String {
    world.sh("kubectl -n argocd get applications -o jsonpath='{range .items[*]}{.metadata.name} {.spec.source}{end}'")
}

#[test]
fn bad_input_gets_its_reason_and_deploys_nothing() {
    if !has_programs() {
        return;
    }
    let dev = dev(&["--clock-speed=20"]);
    let world = World::on(&dev.folder.join("kubeconfig"), Options::default());
    world.apply_example();
    world.until_entry("till-staging", 1, "deploymentRecord");
    let before = deployed(&world);

    wrong_stages(&world);
    forged_history(&world);
    patched_yaml_keeps_its_meaning(&world);
    wrong_sources_and_secrets(&world);
    assert_eq!(deployed(&world), before);
    world.until_reason("servings/till-staging", "Ready=Deployed", "");
}

/// K4, K43
fn wrong_stages(world: &World) {
    world.apply(&[
        &order("hen", "till", "dev", "mode: Automatic, after: [{order: egg}]"),
        &order("egg", "till", "dev", "mode: Automatic, after: [{order: hen}]"),
        &order("stray", "oven", "dev", "mode: Automatic, after: [{order: till-dev}]"),
        &order("shortcut", "till", "prod", "mode: Automatic, after: [{order: till-dev}]"),
    ]);
    let patch = r#"kubectl patch order hen --type merge -p '{"spec": {"promotion": {"after": [{"order": "hen"}]}}}'"#;
    let refused = run(&mut world.command(patch)).stderr;
    assert!(refused.contains("is invalid: spec.promotion.after: "), "{refused}");
    world.until_reason("orders/hen", "Ready=InvalidPipeline", "hen after egg after hen");
    world.until_reason("orders/stray", "Ready=InvalidPipeline", "belongs to Product till");
    world.until_reason("servings/shortcut", "UpstreamDeployed=PipelineRequired", "staging");
}

/// K76: a history claims that the stage `idle` has run the revision.
fn forged_history(world: &World) {
    world.apply(&[
        &order("idle", "till", "dev", ""),
        &order("next", "till", "dev", "mode: Automatic, after: [{order: idle}]"),
    ]);
    let status = world.until_reason("orders/idle", "Ready=Ready", "")["status"].take();
    let (name, digest) = (&status["latestPreparationName"], text(&status["latestArtifactDigest"]));
    world.until_reason(&format!("preparations/{}", text(name)), "Ready=Ready", "");
    let real = world.until_entry("till-dev", 1, "deploymentRecord");
    let forge = |record: &Value, reason: &str, part: &str| {
        let entry = json!({
            "preparationName": name, "sequence": 1, "digest": digest, "targetNamespace": "shop",
            "ociRef": format!("oci://{}/shop/idle@{digest}", world.registry.host()), "productRevision": real["productRevision"],
            "startedTime": real["startedTime"], "healthyTime": real["healthyTime"], "healthySince": real["healthyTime"],
            "endedTime": real["healthyTime"], "endReason": "Superseded", "deploymentRecord": record,
        });
        world.sh(&format!(
            "kubectl patch serving idle --subresource status --type merge -p '{}'",
            json!({"status": {"history": [entry]}})
        ));
        world.until_reason("servings/next", &format!("UpstreamDeployed={reason}"), part);
    };
    forge(&json!(format!("sha256:{}", "0".repeat(64))), "SignatureMissing", "idle");

    world.sh(&format!(
        "oras cp --from-plain-http --to-plain-http $HOST/shop/till-dev@{} $HOST/shop/idle",
        text(&real["deploymentRecord"])
    ));
    forge(&real["deploymentRecord"], "SignatureInvalid", "about another artifact");

    let predicate = json!({
        "order": "shop/idle", "preparation": {"name": name, "digest": digest},
        "productRevision": real["productRevision"], "healthyTime": real["healthyTime"],
    });
    world.clients.write("record.json", predicate.to_string());
    let attest = "attest --type https://kokumi.dev/attestations/deployment/v1 --predicate record.json";
    world.clients.cosign(attest, &format!("shop/idle@{digest}"));
    let index = manifest(world, &format!("shop/idle:{}", digest.replace(':', "-")));
    // cosign lists its own bundles without annotations, and in no particular place.
    let foreign = index["manifests"].as_array().unwrap().iter().find(|entry| entry["annotations"].is_null()).unwrap();
    forge(&foreign["digest"], "SignatureInvalid", "known key");
}

/// K86: kubectl reads the same from the rendered document as from its source, apart from the patch.
fn patched_yaml_keeps_its_meaning(world: &World) {
    let spec =
        "  words: [0644, 08, 0x1F, 1_000, 1e3, yes, 'yes', n, ~, 1.10, \"1.10\", 1:20, 2026-03-02, '', é, a b, !!str 1]
  on: !!binary cnll
  base: &base {flour: rye, salt: 1}
  merged: {salt: 2, <<: [*base, {flour: oat, seeds: true}], seeds: no}
  empty:
  text: >\n    one\n    two\n\n    \"three\"\\\t\n";
    world.clients.write(
        "oven.yaml",
        format!("apiVersion: bakery.example/v1\nkind: Oven\nmetadata: {{name: oven}}\nspec:\n{spec}"),
    );
    world.sh(&format!("tar -czf oven.tgz oven.yaml; oras push --plain-http $HOST/oven:1 oven.tgz:{LAYER}"));
    world.apply(&[
        "Product oven source: {url: 'oci://$HOST/oven', version: '1'}, patches: [{target: {kind: Oven, name: oven}, set: {spec.heat: '220'}}]",
        &order("oven", "oven", "dev", ""),
    ]);
    let artifact = world.until_reason("orders/oven", "Ready=Ready", "")["status"]["latestArtifactDigest"].take();
    let layer = manifest(world, &format!("shop/oven@{}", text(&artifact)))["layers"][0]["digest"].take();
    world.sh(&format!("oras blob fetch --plain-http $HOST/shop/oven@{} -o - | tar -xz", text(&layer)));
    let read = |file| {
        serde_json::from_str::<Value>(&world.sh(&format!("kubectl label --local -o json -f {file} a=b"))).unwrap()
    };
    let mut source = read("oven.yaml");
    assert_eq!((&source["spec"]["words"][0], &source["spec"]["words"][5]), (&json!(420), &json!(true)));
    source["spec"]["heat"] = 220.into();
    assert_eq!(read("manifest.yaml"), source);
}

/// K85, K109, K112, K114
fn wrong_sources_and_secrets(world: &World) {
    world.sh(&format!(
        r#"tar -czPf escape.tgz --transform s,^,../, oven.yaml; oras push --plain-http $HOST/oven:2 escape.tgz:{LAYER}
        kubectl patch product oven --type merge -p '{{"spec": {{"source": {{"version": "2"}}}}}}'
        kubectl patch product till --type merge -p '{{"spec": {{"render": {{"helm": {{"values": null}}}}}}}}'
        kubectl create secret generic eu --from-literal 'value={{users: [{{name: it, user: {{exec: {{command: "true"}}}}}}]}}'
        kubectl -n kokumi delete secret kokumi-signing-key"#
    ));
    world.apply(&["Cluster eu connection: Kubeconfig, kubeconfig: {secretRef: {name: eu}}"]);
    world.until_reason("orders/oven", "Ready=ProcessingFailed", "../oven.yaml, which leaves its archive");
    world.until_reason("orders/till-dev", "Ready=ProcessingFailed", "the value image is missing");
    world.until_reason("clusters/eu", "Ready=SecretInvalid", "names a program");
    world.until_reason("kitchens/default", "SigningKeyReady=KeyMissing", "restore it");

    world.sh("konfidence pipeline promote till-prod");
    world.until_reason("servings/till-prod", "UpstreamDeployed=SigningKeyNotReady", "restore it");
}
