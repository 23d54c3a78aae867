//! What `status` and `rollback --wait` say after an abort.

use std::net::TcpListener;

use super::{CONFIG, Work, assert_has};
use crate::support::{Dev, eventually};

const SET_UP: &str = "kubectl apply -f setup.yaml";
const PUSH: &str = "konfidence push --no-pin --version";
const STATUS: &str = "konfidence status -n shop";
const APPROVAL: &str = "{steps: [{traffic: 100, approval: true}]}";

/// Returns the command that gives the stage `dev` a policy with this `rollout`.
fn enforce(rollout: &str) -> String {
    format!(
        "printf '%s\\n' --- '{{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {{namespace: shop, name: dev}}, \
        spec: {{target: {{landscape: dev, stages: [dev]}}, rollout: {rollout}}}}}' | kubectl apply -f -
        kubectl -n shop wait stagepolicy dev --for condition=Ready"
    )
}

#[test]
fn d97_a_failed_return_is_the_first_line() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    let approval = enforce(APPROVAL);
    work.sh("init --stages dev; sed -i /driftCorrection/d konfidence.yaml").ok();
    work.sh(&format!("{SET_UP}; {PUSH} 1.0.0 --wait; {approval}; {PUSH} 2.0.0")).ok();
    eventually("the rollout waits for an approver", || work.sh(STATUS).ok().contains("konfidence continue"));
    let suspend = r#"kubectl -n shop-dev patch kustomization konfidence --type=merge -p '{"spec":{"suspend":true}}'"#;
    work.sh(&format!("{suspend}; konfidence abort stage/dev -n shop --as anna")).ok();

    eventually("the return has failed", || work.sh(STATUS).ok().starts_with("dev/dev: the automatic rollback to"));
    let status = work.sh(STATUS).ok();
    assert_has(status.lines().next().unwrap(), &["and 2.0.0 answers", "resume kustomization konfidence"]);
    assert_has(&status, &["   2.0.0 (the automatic rollback has failed)"]);
}

/// D172, D173
#[test]
fn a_vector_that_has_failed_is_not_offered_to_the_next_stage() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    let approval = enforce(APPROVAL);
    work.sh(&format!("init; {SET_UP}; {PUSH} 1.0.0 --wait; {approval}; {PUSH} 2.0.0")).ok();
    eventually("the rollout waits for an approver", || work.sh(STATUS).ok().contains("konfidence continue"));
    work.sh("konfidence abort stage/dev -n shop --as anna").ok();

    eventually("prod says so", || work.sh(STATUS).ok().contains("prod/prod: 2.0.0 has failed in dev/dev"));
    assert!(!work.sh(STATUS).ok().contains("approve to-prod-2"));
    let page = |path| work.sh(&format!("curl -sS http://{}{path}", work.console)).ok();
    eventually("the inbox says so", || page("/").contains("dev: Release failed"));
    assert_has(&page("/"), &["<b>dev</b>", "approval for prod<", "<code>konfidence retry stage/dev -n shop</code>"]);
    assert_has(&page("/p/shop"), &["Source failed"]);
}

#[test]
fn r110_a_vector_that_goes_down_in_its_source_is_held_although_it_is_approved() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    work.sh(&format!("init; {SET_UP}; {PUSH} 1.0.0 --wait")).ok();
    work.sh("konfidence freeze stage/prod -m night -n shop; konfidence approve to-prod-1 -n shop --as anna").ok();
    let id = work.sh("kubectl -n shop-dev get stage dev -o jsonpath={.status.active.vectorDeployment}").ok();
    let slice = format!(
        "{{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, metadata: {{name: web, labels: \
        {{kubernetes.io/service-name: web, konfidence.cloud/vector-deployment-name: {id}}}}}, \
        endpoints: [{{addresses: [10.0.0.1], conditions: {{ready: false}}}}]}}"
    );
    work.write("slice.yaml", &format!("---\n{slice}"));
    work.sh("kubectl -n shop-dev apply -f slice.yaml").ok();

    eventually("it is held", || work.sh(STATUS).ok().contains("is held, because this vector is down in dev/dev"));
    work.sh("konfidence unfreeze stage/prod -n shop").ok();
    let promote = "konfidence promote to-prod 1.0.0 -n shop --as anna";
    work.sh(promote).fails(3, &["is down in dev/dev", "-m 'releases 1.0.0'"]);
    assert_eq!(work.sh("kubectl -n shop-prod get stage prod -o jsonpath={.spec.vector}").ok(), "");
    work.sh(&format!("{promote} -m 'releases 1.0.0'; konfidence approve to-prod-2 -n shop --as anna -m 1.0.0 --wait"))
        .ok();
}

#[test]
fn a_push_to_a_stage_that_its_cluster_holds_ends_with_the_remedy() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    let patch = r#"[{"op": "add", "path": "/status/conditions/-", "value": {"type": "Held", "status": "True",
        "reason": "RolledBackLocally", "message": "run `konfidence cluster resume`", "lastTransitionTime": "2026-03-02T05:00:00Z"}}]"#;
    let hold = format!("kubectl -n shop-dev patch stage dev --subresource status --type json -p '{patch}'");
    work.sh(&format!("init --stages dev; {SET_UP}; {PUSH} 1.0.0 --wait; {hold}")).ok();
    let push = work.sh(&format!("{PUSH} 2.0.0 --wait"));
    assert_eq!(push.code, Some(6), "{}", push.stderr);
    assert_has(&push.stderr, &["dev: run `konfidence cluster resume`"]);
}

#[test]
fn d97_a_rollback_whose_check_fails_ends_its_wait_with_an_error() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]) else { return };
    // The console stands in for an application that answers the check with 404.
    let console = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
    let servers = format!("--check-servers=own=http://{console}");
    let dev = Dev::start(&["--with-registry", "127.0.0.1:0", "--simulate-deployer", "--console", &console, &servers]);
    let work = Work { dev: Some(dev), console, ..work };
    let policy =
        enforce("{steps: [{traffic: 100, checks: [up]}], checks: [{name: up, http: {server: own, path: /up}}]}");
    work.sh(&format!("init --stages dev; {SET_UP}; {PUSH} 1.0.0 --wait; {PUSH} 2.0.0 --wait; {policy}")).ok();

    let rollback = work.sh("konfidence rollback stage/dev -n shop --as anna -m bad --wait=2m");
    assert_eq!(rollback.code, Some(6), "{}", rollback.stderr);
    assert_has(
        &rollback.stderr,
        &["the automatic rollback to 1.0.0 has failed", "does not pass the check up: /up answered 404"],
    );
}

#[test]
fn d66_the_step_in_which_a_vector_was_aborted_has_failed() {
    let web = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}, \
        template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: 'web:1'}]}}}}\n---\n\
        {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}";
    let Some(work) = Work::with(&[("app/a.yaml", web)]).map(Work::serving) else { return };
    let approval = enforce(APPROVAL);
    // The simulated Flux runs no copy, which aborts the vector.
    work.sh(&format!("init --stages dev --side-by-side; {SET_UP}; {approval}; {PUSH} 1.0.0")).ok();
    eventually("the step is shown as failed", || work.sh(STATUS).ok().contains("1 prepare: failed"));
}
