//! Two renderings, and what each applier makes of their difference.

use konfidence_sdk_impact::forecast::{Applier, Forecast, Proposal, read_objects};
use konfidence_sdk_impact::rules::{Effect, Finding, declaration};

use crate::corpus;

const WEB: &str =
    "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {template: {spec: {containers: [
    {name: web, image: 'web:1', envFrom: [{secretRef: {name: web-a}}]}]}}}}";
const SECRET: &str = "{apiVersion: v1, kind: Secret, metadata: {name: web-a}, stringData: {password: one}}";
const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: {}}}";
const DATABASE: &str = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {template: {spec: {
    containers: [{name: main, image: 'postgres:16', envFrom: [{secretRef: {name: web-a}}],
      volumeMounts: [{name: data, mountPath: /var/lib/postgresql/data}]}],
    volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]}}}}";

fn forecast(applier: Applier, before: &[&str], after: &[&str]) -> Forecast {
    let [before, after] = [before, after].map(|texts| read_objects(&texts.join("\n---\n"), "a.yaml").unwrap());
    Proposal::of_files(after, applier, None).after(before)
}

/// Returns the rule and the object of each finding that stops.
fn stops(applier: Applier, before: &[&str], after: &[&str]) -> Vec<String> {
    let findings = forecast(applier, before, after).findings.into_iter().map(|located| located.finding);
    findings.filter(Finding::stops).map(|finding| format!("{} {}", finding.rule, finding.object)).collect()
}

fn annotated(object: &str, annotation: &str) -> String {
    object.replace("annotations: {}", &format!("annotations: {{{annotation}}}"))
}

/// F11, F12
#[test]
fn the_applier_decides_what_becomes_of_a_dropped_claim() {
    let kept = annotated(CLAIM, "helm.sh/resource-policy: keep");
    let exempt = annotated(CLAIM, "argocd.argoproj.io/sync-options: Prune=false");
    for (applier, claim, is_deleted) in [
        (Applier::Helm, CLAIM, true),
        (Applier::Helm, &kept, false),
        (Applier::KubectlPrune, &kept, true),
        (Applier::KubectlPrune, &exempt, false),
        (Applier::Kubectl, CLAIM, false),
        (Applier::Konfidence, CLAIM, false),
    ] {
        let expected = Vec::from_iter(is_deleted.then_some("claim-dropped PersistentVolumeClaim data"));
        assert_eq!(stops(applier, &[claim, SECRET], &[SECRET]), expected, "{applier}: {claim}");
    }
}

#[test]
fn f11_a_claim_that_is_or_becomes_a_hook_is_deleted() {
    let [each, first] = ["pre-upgrade", "pre-install"].map(|event| annotated(CLAIM, &format!("helm.sh/hook: {event}")));
    assert_eq!(stops(Applier::Helm, &[&each], &[&each]), ["hook-recreated PersistentVolumeClaim data"]);
    assert_eq!(stops(Applier::Helm, &[CLAIM], &[&first]), ["claim-dropped PersistentVolumeClaim data"]);
    assert_eq!(stops(Applier::Helm, &[&first], &[&first]), [""; 0]);
    assert_eq!(stops(Applier::Helm, &[&each, SECRET], &[SECRET]), [""; 0]);
}

#[test]
fn f11_a_dropped_secret_stops_only_if_its_values_are_needed() {
    let [web, secret, database] = [WEB, SECRET, DATABASE].map(|object| object.replace("web-a", "web-b"));
    let edited = secret.replace("one", "two");
    assert_eq!(stops(Applier::Helm, &[DATABASE, SECRET], &[&database, &secret]), [""; 0]);
    assert_eq!(stops(Applier::Helm, &[WEB, SECRET], &[&web, &edited]), [""; 0]);
    assert_eq!(stops(Applier::Helm, &[WEB, SECRET, CLAIM], &[CLAIM]), [""; 0]);
    assert_eq!(stops(Applier::Helm, &[WEB, SECRET], &[&WEB.replace("{secretRef: {name: web-a}}", "")]), [""; 0]);
    let sealed = "{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {name: web-a}}";
    assert_eq!(stops(Applier::Helm, &[WEB, SECRET], &[WEB, sealed]), [""; 0]);
    let found = stops(Applier::Helm, &[DATABASE, SECRET], &[&database, &edited]);
    assert!(found.contains(&"secret-dropped Secret web-a".to_owned()), "{found:?}");
}

#[test]
fn f12_a_renamed_database_keeps_running_without_pruning() {
    let renamed = DATABASE.replace("name: db", "name: postgres");
    let [left, pruned] =
        [Applier::Kubectl, Applier::KubectlPrune].map(|applier| stops(applier, &[DATABASE, CLAIM], &[&renamed, CLAIM]));
    assert!(left.contains(&"store-left-running StatefulSet db".to_owned()), "{left:?}");
    assert_eq!(pruned, ["store-replaced StatefulSet postgres"]);
}

#[test]
fn f13_one_input_has_many_namespaces() {
    let [eu, us] =
        ["eu", "us"].map(|namespace| CLAIM.replace("name: data", &format!("name: data, namespace: {namespace}")));
    let findings = forecast(Applier::Helm, &[&eu, &us], &[&eu]).findings;
    assert_eq!(findings.iter().map(|located| &located.namespace).collect::<Vec<_>>(), ["us"]);
    // The chart only begins to name the namespace.
    assert_eq!(forecast(Applier::Helm, &[CLAIM], &[&eu]).unchanged, 1);
}

#[test]
fn f13_a_changed_password_may_only_be_generated() {
    let text = forecast(Applier::Helm, &[DATABASE, SECRET], &[DATABASE, &SECRET.replace("one", "two")])
        .report(Effect::Breaks, &[])
        .lines()
        .join("\n");
    assert!(text.contains("cannot be told from an edited one"), "{text}");
}

#[test]
fn f4_a_changed_helm_release_is_not_called_harmless() {
    let release =
        "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: shop}, spec: {values: {a: 1}}}";
    let report = forecast(Applier::KubectlPrune, &[release], &[&release.replace('1', "2")]).report(Effect::Breaks, &[]);
    assert_eq!(report.verdict(), "no finding in what could be seen");
    assert_eq!(report.forecast.unseen[0], "the objects that Flux or Argo CD renders from HelmRelease shop");
    assert_eq!(stops(Applier::KubectlPrune, &[release, SECRET], &[SECRET]), ["object-dropped HelmRelease shop"]);
}

#[test]
fn f6_a_hash_accepts_one_content_in_one_namespace() {
    let report = |claim: &str, other: &str, accepted: &[String]| {
        forecast(Applier::Helm, &[claim], &[other]).report(Effect::Breaks, accepted)
    };
    let hash = [report(CLAIM, SECRET, &[]).hash.unwrap()];
    // Teams have it in their jobs, so no new wording may change it.
    assert_eq!(hash, ["d68lb8qn"]);
    assert!(!report(CLAIM, WEB, &hash).stops);
    assert!(report(&annotated(CLAIM, "a: b"), SECRET, &hash).stops);
    assert!(report(&CLAIM.replace("name: data", "name: data, namespace: eu"), SECRET, &hash).stops);
}

#[test]
fn f19_a_waiver_in_the_files_stops_nothing() {
    let waiver = SECRET.replace(
        "name: web-a",
        "name: a, annotations: {konfidence.cloud/waive: claim-dropped for PersistentVolumeClaim data}",
    );
    let report = forecast(Applier::Helm, &[CLAIM], &[&waiver]).report(Effect::NoEffectYet, &[]);
    assert!(!report.stops && report.forecast.findings[0].finding.is_waived);
}

#[test]
fn f14_what_is_not_rendered_is_refused() {
    for (text, part) in [
        ("{{- if .Values.a }}\nkind: Secret\n{{- end }}", "looks like a template"),
        (&WEB.replace("web:1", "web:${TAG}"), "an image of Deployment web has a placeholder"),
        (&WEB.replace("web:1", "web:__TAG__"), "has a placeholder"),
        (&SECRET.replace("web-a", "$NAME"), "the name or the namespace of the Secret"),
        ("{apiVersion: kustomize.config.k8s.io/v1beta1, kind: Kustomization}", "name its folder"),
        (&WEB.replace("apps/v1", "APPS/V1"), "is misspelt"),
        (&WEB.replace("Deployment", "deployment"), "is misspelt"),
        ("replicas: 2", "document 1 has no apiVersion"),
    ] {
        let message = read_objects(text, "a.yaml").unwrap_err().to_string();
        assert!(message.starts_with("a.yaml") && message.contains(part), "{message}");
    }
}

#[test]
fn f16_no_finding_promises_what_only_konfidence_does() {
    let promises = [
        "abort",
        "accept it",
        "approver",
        "konfidence.yaml",
        "push",
        "stage",
        "vector",
        "are stopped before",
        "and stays",
    ];
    let mut count = 0;
    for case in [corpus::REPORTS, corpus::HARMLESS].into_iter().flat_map(corpus::cases) {
        let [before, after] = case.sides();
        for applier in [Applier::Helm, Applier::Kubectl, Applier::Flux] {
            for located in forecast(applier, &[&before], &[&after]).findings {
                let line = located.finding.to_string();
                assert!(!promises.iter().any(|promise| line.contains(promise)), "{}, by {applier}: {line}", case.id);
                assert!(declaration(located.finding.rule).effects.contains(&located.finding.effect), "{line}");
                count += 1;
            }
        }
    }
    assert!(count > 200, "only {count}");
}

#[test]
fn a_changed_job_and_a_misspelt_waiver_are_named() {
    let job = "{apiVersion: batch/v1, kind: Job, metadata: {name: a, annotations: {}}, spec: {template: {spec: {containers: [{name: a, image: 'a:1'}]}}}}";
    let found =
        forecast(Applier::Helm, &[job], &[&annotated(job, "konfidence.cloud/waive: fixed").replace("a:1", "a:2")]);
    assert!(
        found.findings.iter().any(|it| it.finding.field == "spec.template" && it.finding.effect == Effect::MayFail)
    );
    assert!(found.unseen.concat().contains("a waiver that is not RULE"), "{:?}", found.unseen);
}

/// F24, F26
#[test]
fn a_fault_is_named_and_a_harmless_edit_is_not() {
    const CRD: &str =
        "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ovens.example.com},
        spec: {group: example.com, names: {kind: Oven}, versions: [{name: v1, served: true}]}}";
    const OVEN: &str = "{apiVersion: example.com/v1, kind: Oven, metadata: {name: oven, labels: {heat: low}}}";
    const JOB: &str = "{apiVersion: batch/v1beta1, kind: CronJob, metadata: {name: job}, spec: {schedule: '@daily'}}";
    const SOURCE: &str = "{apiVersion: external-secrets.io/v1, kind: ExternalSecret, metadata: {name: web-a}}";
    const ROUTES: &str =
        "{apiVersion: traefik.io/v1alpha1, kind: Middleware, metadata: {namespace: a--b, name: redirect}}\n---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {namespace: a--b, name: web,
        annotations: {traefik.ingress.kubernetes.io/router.middlewares: none@kubernetescrd}}}";
    let on_node = WEB.replace("{containers", "{hostNetwork: true, containers");
    let with_port = on_node.replace("envFrom", "ports: [{name: A_1, containerPort: 80}], envFrom");
    let hashed = SECRET.replace("web-a", "web-2bd5t4m8gf");
    for (objects, from, to, expected) in [
        (&[CRD, OVEN][..], "served: true", "served: false", "does not serve"),
        (&[&CRD.replace("true", "false"), OVEN], "low", "high", "does not serve"),
        (&[JOB], "daily", "hourly", "does not serve in batch/v1beta1"),
        (&[OVEN], "low", "too high", "`labels` is not allowed"),
        (&[&OVEN.replace("low", "a b")], "a b", "a c", "`labels` is not allowed"),
        (&[&OVEN.replace("low", "a b")], "a b", "a b, fan: one", ""),
        (&[&with_port], "A_1", "A_2", "has a character"),
        (&[WEB, SOURCE], "secretRef", "configMapRef", "ConfigMap web-a"),
        (&[&on_node], "web:1", "web:2", ""),
        (&[&with_port], "web:1", "web:2", "hostPort"),
        (&[ROUTES], "none", "a-b-redirect", ""),
        (&[ROUTES], "none", "a-redirect", "Middleware a-redirect"),
        (&[&hashed], "f}, stringData: {password: one", "g}, stringData: {password: two", ""),
        (&[&DATABASE.replace(":16", ":17.2"), CLAIM], "17.2", "17.4", ""),
        (&[DATABASE, CLAIM], "{template", "{serviceName: db, template", "immutable field, `spec.serviceName`"),
    ] {
        let before = objects.join("\n---\n");
        let findings = forecast(Applier::Flux, &[&before], &[&before.replace(from, to)]).findings;
        let notable = findings
            .iter()
            .map(|located| &located.finding)
            .filter(|finding| konfidence_sdk_impact::rules::is_notable(finding));
        let said: String = notable.map(|finding| &*finding.text).collect();
        assert!(said.contains(expected) && said.is_empty() == expected.is_empty(), "{to}: {said}");
    }
}
