//! The commands for policies and histories, beyond what their guides show.

use crate::support::{Dev, eventually};

/// G12
#[test]
fn gates_on_a_config_are_refused() {
    let patch = r#"{"spec": {"gates": [{"name": "hours"}]}}"#;
    let dev = Dev::with_three_stages();
    let ended = dev.kubectl(&["patch", "vpc", "test-to-prod", "-n", "bakery", "--type=merge", "-p", patch]);
    assert!(ended.code == Some(1) && ended.stderr.contains("write them in a StagePolicy"), "{}", ended.stderr);
}

#[test]
fn a_policy_with_an_unknown_server_is_invalid() {
    let dev = Dev::with_three_stages();
    dev.kubectl(&["apply", "-f", concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/policies/production.yaml")]).ok();
    eventually("its gates are explained", || {
        dev.konfidence(&["explain", "stagepolicy/production"]).stdout.contains("gate ")
    });
    let patch =
        "spec: {rollout: {steps: [{traffic: 10, checks: [up]}], checks: [{name: up, http: {server: edge, path: /}}]}}";
    dev.kubectl(&["patch", "stagepolicy", "production", "-n", "bakery", "--type=merge", "-p", patch]).ok();
    eventually("status warns", || dev.konfidence(&["status"]).stderr.contains("there is no server edge"));
}

#[test]
fn the_approver_of_a_vector_that_was_aborted_upstream_has_to_name_it() {
    let examples = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples");
    let dev = Dev::start(&["--simulate-deployer", "--simulate-gateway", "--apply", &format!("{examples}/routing")]);
    dev.kubectl(&["apply", "-f", &format!("{examples}/policies/rollout.yaml")]).ok();
    dev.kubectl(&["wait", "stagepolicy", "canary", "-n", "bakery", "--for=condition=Ready"]).ok();
    dev.publish("1.0.0");
    eventually("it is aborted", || dev.konfidence(&["abort", "stage/dev", "-m", "No flour"]).code == Some(0));
    dev.until_promotion_is("dev-to-prod-1", "Waiting");
    dev.konfidence(&["approve", "dev-to-prod-1"]).fails(3, &["was aborted in eu/dev: No flour", "-m 'releases 1.0.0'"]);
    dev.konfidence(&["approve", "dev-to-prod-1", "-m", "releases 1.0.0", "--wait"]).ok();
}

/// D104
#[test]
fn an_override_of_a_stage_names_the_vector_that_waits() {
    let examples = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples");
    let dev = Dev::start(&["--simulate-deployer", "--simulate-gateway", "--apply", &format!("{examples}/routing")]);
    dev.kubectl(&["apply", "-f", &format!("{examples}/policies/rollout.yaml")]).ok();
    dev.kubectl(&["wait", "stagepolicy", "canary", "-n", "bakery", "--for=condition=Ready"]).ok();
    dev.publish("1.0.0");
    eventually("it is paused", || dev.konfidence(&["pause", "stage/dev"]).code == Some(0));
    dev.publish("1.0.1");
    dev.until_promotion_is("menu-to-dev-2", "Waiting");
    let skip = ["override", "stage/dev", "--gate", "steps", "-m", "A hotfix"];
    let refused = dev.konfidence(&[&skip[..], &["--vector", "1.0.1"]].concat());
    assert!(refused.code == Some(3) && refused.stderr.contains("--replace"), "{}", refused.stderr);
    dev.konfidence(&skip).fails(3, &["1.0.1, which waits behind it", "--vector"]);
    dev.konfidence(&[&skip[..], &["--vector", "1.0.0"]].concat()).ok();
}

/// H8
#[test]
fn a_reason_is_no_formula_in_a_spreadsheet() {
    let dev = Dev::with_three_stages();
    dev.publish("1.0.0");
    dev.until_promotion_is("menu-to-dev-1", "Succeeded");
    dev.konfidence(&["promote", "menu-to-dev", "0.9.0", "-m", "=SUM(1,\"2\")"]).ok();
    eventually("it is recorded", || {
        dev.konfidence(&["history", "stage/dev", "-o", "csv"]).stdout.contains(r#""'=SUM(1,""2"")""#)
    });
}

/// V170
#[test]
fn one_freeze_stops_all_projects() {
    let dev = Dev::with_three_stages();
    let other = dev.folder.join("mill.yaml");
    let objects = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: mill}}\n---\n\
        {apiVersion: konfidence.cloud/v1alpha1, kind: Landscape, metadata: {name: wind, namespace: mill}, spec: {}}";
    std::fs::write(&other, objects).expect("a file");
    dev.kubectl(&["apply", "-f", &other.to_string_lossy()]).ok();
    eventually("the new project can be frozen", || {
        dev.konfidence(&["freeze", "-A", "landscape/wind", "-m", "Storm"]).code == Some(0)
    });
    let freezes = || dev.konfidence(&["get", "policies", "-A"]).ok();

    let frozen = dev.konfidence(&["freeze", "-A", "-m", "Fire", "--for", "1h"]);
    assert!(frozen.stderr.contains("project mill: it is already frozen for longer"), "{}", frozen.stderr);
    assert!(frozen.ok().contains("of project bakery is frozen until"));
    let ended = dev.konfidence(&["unfreeze", "-A", "landscape/wind"]);
    assert!(ended.stderr.contains("project bakery has no landscape wind"), "{}", ended.stderr);
    assert!(freezes().contains("bakery") && !freezes().contains("mill"));
    dev.konfidence(&["unfreeze", "-A"]).ok();
    assert!(!freezes().contains("freeze."));
    assert_eq!(dev.konfidence(&["freeze", "-A", "--to", "sea", "-m", "Fire"]).code, Some(4));

    // A Landscape whose namespace is taken refuses the freeze, and stops no other.
    let taken = "---\n{apiVersion: konfidence.cloud/v1alpha1, kind: Landscape, metadata: {name: aft, namespace: mill}, \
        spec: {namespace: bakery}}";
    std::fs::write(&other, taken).expect("a file");
    dev.kubectl(&["apply", "-f", &other.to_string_lossy()]).ok();
    let partly = dev.konfidence(&["freeze", "-A", "-m", "Fire"]);
    assert!(partly.code == Some(3) && partly.stderr.contains("not frozen: landscape aft"), "{}", partly.stderr);
    assert!(freezes().contains("freeze.wind"));
}
