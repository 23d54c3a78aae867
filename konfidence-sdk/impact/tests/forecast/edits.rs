//! Edits of the rules' sample, each with the rules that stop it.

use konfidence_sdk_impact::forecast::Applier::{ArgoCd, Flux, Helm, KubectlPrune};
use konfidence_sdk_impact::forecast::{Applier, Proposal, has_objects, read_objects};
use konfidence_sdk_impact::rules::Edit::{Add, Remove, Set};
use konfidence_sdk_impact::rules::{Edit, edited};

const CLAIM: &str = "PersistentVolumeClaim data";
const DATABASE: &str = "StatefulSet db";

#[track_caller]
fn stops(applier: Applier, given: &[Edit], edits: &[Edit], expected: &str) {
    let [before, after] =
        [&[], edits].map(|edits| read_objects(&edited(given.iter().chain(edits)).unwrap(), "a.yaml").unwrap());
    let findings = Proposal::of_files(after, applier, Some("shop")).after(before).findings;
    let mut rules: Vec<_> =
        findings.iter().filter(|located| located.finding.stops()).map(|located| located.finding.rule.name()).collect();
    rules.dedup();
    assert_eq!(rules.join(" "), expected, "{findings:#?}");
}

#[test]
fn f21_argo_cd_replaces_and_runs_hooks_in_every_sync() {
    let replaced = Set(CLAIM, "{}", "{argocd.argoproj.io/sync-options: 'Replace=true,Force=true'}");
    stops(ArgoCd, &[replaced], &[Set(CLAIM, "2Gi", "3Gi")], "force-recreates");
    stops(KubectlPrune, &[replaced], &[Set(CLAIM, "standard", "fast")], "force-recreates");
    stops(Flux, &[replaced], &[Set(CLAIM, "standard", "fast")], "fixed-field");
    stops(ArgoCd, &[], &[Set(CLAIM, "{}", "{helm.sh/hook: pre-install}")], "hook-recreated");
    let set = Add("apiVersion: argoproj.io/v1alpha1\nkind: ApplicationSet\nmetadata: {name: all}
spec: {generators: [{list: {elements: [{env: dev, tag: '1'}, {env: prod}]}}], template: {metadata: {name: 'shop-{{ .env }}'}}}");
    stops(ArgoCd, &[set], &[Set("ApplicationSet all", ", {env: prod}", "")], "uninstall");
    stops(ArgoCd, &[set], &[Set("ApplicationSet all", "tag: '1'", "tag: '2'")], "");
}

#[test]
fn f22_the_deletion_policy_of_flux_overrides_prune() {
    let sync = Add(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {name: all}\nspec: {prune: false, deletionPolicy: Delete}",
    );
    stops(Flux, &[sync], &[Remove("Kustomization all")], "object-dropped");
    stops(
        Flux,
        &[sync, Set("Kustomization all", "false, deletionPolicy: Delete", "true, deletionPolicy: Orphan")],
        &[Remove("Kustomization all")],
        "",
    );
}

#[test]
fn f11_a_hook_that_is_deleted_after_its_success_is_gone() {
    let temporary = Set(CLAIM, "pre-install", "pre-upgrade, helm.sh/hook-delete-policy: hook-succeeded");
    stops(Helm, &[Set(CLAIM, "{}", "{helm.sh/hook: pre-install}")], &[temporary], "hook-recreated hook-order");
}

#[test]
fn f13_a_namesake_hides_no_finding() {
    let knative = Add("apiVersion: serving.knative.dev/v1\nkind: Service\nmetadata: {name: web}");
    stops(Helm, &[knative], &[Set("Deployment web", "name: http", "name: web")], "target-port");
    let side = |root: &str, of_prod: &[Edit]| {
        let files = [("prod", of_prod), ("staging", &[])].into_iter();
        files
            .flat_map(|(folder, edits)| {
                read_objects(&edited(edits).unwrap(), &format!("{root}/{folder}/db.yaml")).unwrap()
            })
            .collect()
    };
    for edit in [Set(DATABASE, "16.4", "17"), Remove(CLAIM)] {
        let forecast = Proposal::of_files(side("new", &[edit]), Flux, None).after(side("old", &[]));
        let first = &forecast.findings[0].finding;
        assert!(first.stops() && first.file.as_ref().unwrap().ends_with("prod/db.yaml"), "{first:?}");
    }
}

#[test]
fn the_upgrade_of_a_database_needs_its_vendors_steps() {
    for (from, to, expected) in [
        ("elasticsearch:8.18.2", "elasticsearch:9.1.0", "store-version"),
        ("elasticsearch:8.18.2", "elasticsearch:9.0.3", ""),
        ("rabbitmq:4.1", "rabbitmq:4.3", "store-version"),
        ("rabbitmq:3.13", "rabbitmq:4.2", ""),
        ("mongo:7", "mongo:8", "store-version"),
        ("mongo:7", "mongo:8.0", ""),
        ("redis:8.6", "redis:8.2", "store-version"),
    ] {
        stops(Helm, &[Set(DATABASE, "postgres:16.4", from)], &[Set(DATABASE, from, to)], expected);
    }
    let converter = Set(
        DATABASE,
        "securityContext: {}",
        "initContainers: [{name: up, image: 'pgautoupgrade/pgautoupgrade:17', volumeMounts: [{name: data}]}]",
    );
    let hidden = Set(DATABASE, "env:", "envFrom: [{secretRef: {name: elsewhere}}]\n        env:");
    let to_18 = Set(DATABASE, "postgres:16.4", "postgres:18");
    stops(Helm, &[converter], &[Set(DATABASE, "16.4", "17")], "");
    stops(
        Helm,
        &[converter, Set(DATABASE, "pgautoupgrade:", "upgrade-notice:")],
        &[Set(DATABASE, "16.4", "17")],
        "store-version",
    );
    stops(Helm, &[converter, hidden], &[to_18], "store-path store-version");
    stops(Helm, &[converter, hidden, to_18], &[Set(DATABASE, "postgres:18", "postgres:17")], "");
}

#[test]
fn what_only_looks_like_a_loss_does_not_stop() {
    let route =
        Add("apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {name: shop, namespace: edge}
spec: {hostnames: [shop.example.com], rules: [{backendRefs: [{name: web, namespace: shop, port: 80}]}]}");
    stops(Flux, &[], &[Remove("Ingress shop"), route], "");
    let account = Add("apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: ci}");
    let token = Add(
        "apiVersion: v1\nkind: Secret\nmetadata: {name: ci, annotations: {kubernetes.io/service-account.name: ci}}\ntype: kubernetes.io/service-account-token",
    );
    stops(Flux, &[account, token], &[Remove("ServiceAccount ci"), Remove("Secret ci")], "");
    let release = Add("apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata: {name: front}");
    stops(Flux, &[], &[Remove("Service web"), Remove("Deployment web"), release], "");
    let search = Add(
        "apiVersion: elasticsearch.k8s.elastic.co/v1\nkind: Elasticsearch\nmetadata: {name: search}\nspec: {nodeSets: [ONE, TWO]}",
    );
    let [hot, cold] = [
        "{name: hot, volumeClaimTemplates: [{spec: {resources: {requests: {storage: 1Gi}}}}]}",
        "{name: cold, volumeClaimTemplates: [{spec: {resources: {requests: {storage: 9Gi}}}}]}",
    ];
    let set = |old, new| Set("Elasticsearch search", old, new);
    stops(Flux, &[search, set("ONE", hot), set("TWO", cold)], &[set(hot, "ONE"), set(cold, hot), set("ONE", cold)], "");
    let client = Set(DATABASE, "env:", "args: [sh, -c, 'pg_dump -U postgres -h db >dump']\n        env:");
    stops(Helm, &[client], &[Set(DATABASE, "16.4", "17")], "");
}

#[test]
fn f14_what_lies_beside_manifests_is_passed_over() {
    let text = "Pulled: example.com/shop:1\nDigest: sha256:0\n---\napiVersion: skaffold/v4beta1\nkind: Config\n---\n{apiVersion: v1, kind: Namespace, metadata: {name: a}}";
    assert_eq!(read_objects(text, "a.yaml").unwrap().len(), 1);
    assert!(
        !has_objects("apiVersion: ENC[AES256_GCM,data:a]\nkind: ENC[AES256_GCM,data:b]")
            && !has_objects("extra:\n- apiVersion: v1\n  kind: Secret")
    );
}

#[test]
fn f14_a_limit_is_named() {
    let nested = (1..9).fold("a0: &a0 [x]\n".to_owned(), |text, level| {
        format!("{text}a{level}: &a{level} [{}]\n", format!("*a{},", level - 1).repeat(9))
    });
    for (text, limit) in
        [(format!("apiVersion: v1\ndata: {}", "a".repeat(20 << 20)), "8 MiB"), (nested, "1000000 values")]
    {
        let message = read_objects(&text, "a.yaml").unwrap_err().to_string();
        assert!(message.contains(limit), "{message}");
    }
}

#[test]
fn f24_only_a_new_fault_stops_and_an_unknown_field_needs_a_version() {
    let [invalid, unknown] =
        [("1Gi", "1GiB"), ("nodeSelector", "nodeSelecter")].map(|(old, new)| Set("Deployment web", old, new));
    stops(Flux, &[invalid], &[unknown], "");
    stops(Flux, &[], &[Set("Deployment web", "1Gi", "'${MEMORY}'")], "");
    for (applier, minor, expected) in [(Flux, 33, true), (Flux, 99, false), (ArgoCd, 33, false)] {
        let mut proposal =
            Proposal::of_files(read_objects(&edited([&unknown]).unwrap(), "a.yaml").unwrap(), applier, None);
        proposal.set_kubernetes_minor(minor);
        assert_eq!(proposal.after(Vec::new()).findings[0].finding.stops(), expected, "{applier} {minor}");
    }
}

/// F25, F27
#[test]
fn an_empty_password_and_broken_values_stop() {
    stops(
        Helm,
        &[Set("ConfigMap settings", "//db", "//shop:word@db")],
        &[Set("ConfigMap settings", ":word@", ":@")],
        "empty-value",
    );
    let application = Add(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {name: wiki}\nspec: {source: {helm: {values: 'a: [1]'}}}",
    );
    stops(ArgoCd, &[application], &[Set("Application wiki", "[1]", "[1")], "embedded-text");
}

#[test]
fn f29_the_summary_names_images_counts_and_keys() {
    let edits =
        [("1.4", "1.5"), ("replicas: 3", "replicas: 2"), ("env: [", "env: [{name: CACHE, value: a}, "), ("1Gi", "2Gi")]
            .map(|(old, new)| Set("Deployment web", old, new));
    let [before, after] = [&[], &edits[..]].map(|edits| read_objects(&edited(edits).unwrap(), "a.yaml").unwrap());
    let forecast = Proposal::of_files(after, Helm, None).after(before);
    assert_eq!(forecast.changed[0].changes, ["image web:1.4 → web:1.5", "replicas 3 → 2", "env +CACHE", "resources"]);
}
