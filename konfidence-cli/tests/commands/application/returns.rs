//! What `status` and `rollback --wait` say after an abort.

use super::{CONFIG, Work, assert_has};
use crate::support::eventually;

const SET_UP: &str = "kubectl apply -f setup.yaml";
const PUSH: &str = "konfidence push --no-pin --version";
const STATUS: &str = "konfidence status -n shop";
const APPROVAL: &str = "echo '{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {namespace: shop, name: dev}, \
    spec: {target: {landscape: dev, stages: [dev]}, rollout: {steps: [{traffic: 100, approval: true}]}}}' | kubectl apply -f -
    kubectl -n shop wait stagepolicy dev --for condition=Ready";

#[test]
fn d97_a_failed_return_is_the_first_line_and_fails_a_rollback() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    work.sh(&format!("init --stages dev; {SET_UP}; {PUSH} 1.0.0 --wait; {APPROVAL}; {PUSH} 2.0.0")).ok();
    eventually("the rollout waits for an approver", || work.sh(STATUS).ok().contains("konfidence continue"));
    let suspend = r#"kubectl -n shop-dev patch kustomization konfidence --type=merge -p '{"spec":{"suspend":true}}'"#;
    work.sh(&format!("{suspend}; konfidence abort stage/dev -n shop --as anna")).ok();

    eventually("the return has failed", || work.sh(STATUS).ok().starts_with("dev/dev: the return to"));
    let status = work.sh(STATUS).ok();
    assert_has(status.lines().next().unwrap(), &["vector:2.0.0 answers", "resume kustomization konfidence"]);
    assert_has(&status, &["   2.0.0 (ReturnFailed)"]);
    let rollback = work.sh("konfidence rollback stage/dev -n shop --as anna -m bad --wait=1m || echo failed");
    assert_has(&rollback.stderr, &["suspended"]);
    assert!(rollback.ok().ends_with("failed\n"));
}

#[test]
fn d66_the_step_in_which_a_vector_was_aborted_has_failed() {
    let web = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}, \
        template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: 'web:1'}]}}}}\n---\n\
        {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}";
    let Some(work) = Work::with(&[("app/a.yaml", web)]).map(Work::serving) else { return };
    // The simulated Flux runs no copy, which aborts the vector.
    work.sh(&format!("init --stages dev --side-by-side; {SET_UP}; {APPROVAL}; {PUSH} 1.0.0")).ok();
    eventually("the step is shown as failed", || work.sh(STATUS).ok().contains("1 prepare: failed"));
}
