//! What the generated cases do not have: other users, policies, Jobs, a busy server, and what is said about a result.

use std::sync::atomic::Ordering;

use konfidence_sdk_impact::rules::Edit::{Add, Remove, Set};
use konfidence_sdk_impact::rules::{Edit, Effect, edited, is_notable};

use crate::team::{Team, whole};

const IMAGE: Edit = Set("Deployment web", "web:1.4", "web:1.5");

/// Deploys the sample with the edits `given`, runs a script, and expects these findings for the further `edits`. The command has to
/// fail if and only if one is a refusal.
#[track_caller]
fn expect(command: &str, given: &[Edit], script: &str, edits: &[Edit], expected: &str) {
    let Some(team) = Team::new() else { return };
    team.ok("kubectl create role ci --verb get,list,create,patch,update --resource ing,svc,deploy,sts,cm,secrets,pvc
        kubectl create rolebinding ci --role ci --user ci");
    team.write(&edited(given).unwrap());
    team.ok(&format!("{}; {script}", whole(command)));
    team.write(&edited(given.iter().chain(edits)).unwrap());
    let report = team.forecast(command).report(Effect::Refused, &[]);
    let findings = report
        .forecast
        .findings
        .iter()
        .map(|located| &located.finding)
        .filter(|finding| is_notable(finding) || edits.is_empty());
    let found: Vec<_> = findings.map(|finding| format!("{} {}", finding.effect, finding.rule)).collect();
    assert_eq!(found.join("; "), expected, "{:#?}", report.lines());
    assert!(!report.lines().concat().contains("PLANTED"), "{:#?}", report.lines());
    assert_eq!(report.stops, !team.run(&whole(command)).status.success());
}

#[test]
fn f15_the_result_is_judged_and_not_the_files() {
    let twice = Set("Deployment web", "env: [", "env: [{name: A, value: a}, {name: A, value: b}, ");
    expect(
        "kubectl apply",
        &[twice],
        "",
        &[Set("Deployment web", "{name: A, value: a}, ", "")],
        "breaks lost-in-merge",
    );
    expect(
        "kubectl apply --force",
        &[],
        "kubectl set env deployment/web PASSWORD=a",
        &[IMAGE],
        "interrupts force-recreates",
    );
    expect(
        "3/helm upgrade -i",
        &[Set("StatefulSet db", "securityContext", "unknown: 1\n      securityContext")],
        "",
        &[],
        "",
    );
}

#[test]
fn f15_a_deletion_needs_its_permission() {
    let extra = [Add("apiVersion: v1\nkind: ConfigMap\nmetadata: {name: extra}")];
    for (command, expected) in [
        ("3/helm upgrade -i --kube-as-user ci", "may fail missing-right"),
        ("helm upgrade -i --kube-as-user ci", "refused missing-right"),
        ("kubectl apply --as ci --prune --all --prune-allowlist core/v1/ConfigMap", "refused missing-right"),
    ] {
        expect(command, &extra, "", &[Remove("ConfigMap extra")], expected);
    }
}

#[test]
fn f11_the_job_of_a_failed_hook_is_in_the_way() {
    let hook = Add("apiVersion: batch/v1\nkind: Job\nmetadata: {name: seed, annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: hook-succeeded}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: seed, image: 'web:1.4'}]}}}");
    for command in ["3/helm upgrade -i --timeout 1s", "helm upgrade -i --timeout 1s"] {
        expect(
            command,
            &[hook],
            &format!("! {}", whole(command)),
            &[Set("Job seed", "1.4", "1.5")],
            "refused hook-left-over",
        );
    }
}

#[test]
fn f15_a_policy_that_denies_an_object_stops() {
    let script = r"kubectl apply -f - <<END
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicy, metadata: {name: few}, spec: {validations: [{expression: object.spec.replicas != 77}],
  matchConstraints: {resourceRules: [{apiGroups: [apps], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [deployments]}]}}}
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: few}, spec: {policyName: few, validationActions: [Deny]}}
END
while kubectl create deployment a --image a --replicas 77 --dry-run=server; do sleep 0.2; done";
    expect("kubectl apply", &[], script, &[Set("Deployment web", "replicas: 3", "replicas: 77")], "refused dry-run");
    expect(
        "kubectl apply",
        &[],
        "kubectl label namespace $NAMESPACE pod-security.kubernetes.io/warn=restricted",
        &[IMAGE],
        "",
    );
}

#[test]
fn f3_the_tail_of_a_secret_is_not_shown_as_a_key() {
    expect(
        "kubectl apply",
        &[],
        "",
        &[Set("Deployment web", "env: [", "env: [{name: A, value: a,PLANTED}, ")],
        "refused dry-run",
    );
    let secret = Add("apiVersion: v1\nkind: Secret\nmetadata: {name: more}\nstringData: {word: a,PLANTED!c}");
    expect("3/helm upgrade -i", &[], "", &[secret], "refused invalid");
}

#[test]
fn f4_a_busy_server_is_asked_again_and_then_not_seen() {
    let Some(team) = Team::new() else { return };
    team.write("{apiVersion: v1, kind: Service, metadata: {name: web}}");
    for (busy_for, findings, is_unseen) in [(3, 1, false), (100, 0, true)] {
        team.busy_for.store(busy_for, Ordering::Relaxed);
        let forecast = team.forecast("kubectl apply");
        assert_eq!(
            (forecast.findings.len(), forecast.unseen.concat().contains("Service web, because it was busy")),
            (findings, is_unseen)
        );
    }
}

#[test]
fn f26_a_new_reference_is_looked_up() {
    let edit = [Set("Deployment web", "name: login", "name: outside")];
    expect("kubectl apply", &[], "kubectl create secret generic outside --from-literal password=a", &edit, "");
    expect("kubectl apply", &[], "", &edit, "may fail missing-config");
}
