//! A stage in a namespace that it shares. `tests/edits` has its releases, and `tests/node` has them with pods.

use serde_json::{Value, json};

use super::{CONFIG, Work, assert_has, assert_refused};

const IN_DEFAULT: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: config, namespace: default}}";
const NEIGHBOUR: &str = "kubectl -n apps create deployment wiki --image wiki";

/// Returns the two namespaces of each stage that `init` writes with these `flags`.
fn proposed(work: &Work, flags: &str) -> Value {
    let config = work.objects(&format!("init --force {flags} >&2; cat konfidence.yaml")).remove(0);
    json!(["dev", "prod"].map(|name| ["namespace", "landscapeNamespace"].map(|it| &config["stages"][name][it])))
}

#[test]
fn d200_two_stages_never_reach_each_others_objects() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]) else { return };
    let shared = "{namespace: apps, landscapeNamespace: shop-prod}";
    for (dev, prod, refusal) in [
        ("{}", "{namespace: default}", "write `landscapeNamespace: shop-prod` into stage prod"),
        ("{namespace: apps}", "{namespace: apps, cluster: eu}", "write `landscapeNamespace: shop-dev` into stage dev"),
        ("{namespace: apps, landscapeNamespace: shop-dev}", shared, "both have the namespace apps of one cluster"),
        ("{landscapeNamespace: apps}", shared, "which is the landscape of stage dev"),
        ("{}", "{namespace: shop, landscapeNamespace: shop-prod}", "and the project both have the namespace shop"),
        ("{}", "{namespace: kube-system, landscapeNamespace: shop-prod}", "belongs to Kubernetes"),
        ("{}", "{namespace: flux-system, landscapeNamespace: shop-prod}", "belongs to Flux"),
        ("{}", "{namespace: konfidence-system, landscapeNamespace: shop-prod}", "in which Konfidence runs"),
        ("{}", "{namespace: apps, landscapeNamespace: default}", "correct stages.prod.landscapeNamespace"),
        ("{}", "{namespace: apps, landscapeNamespace: a, podSecurity: baseline}", "would change the shared namespace"),
    ] {
        let stages = format!("stages: {{dev: {dev}, prod: {prod}}}");
        work.write("konfidence.yaml", &format!("project: shop\nregistry: r.example/shop\nmanifests: app\n{stages}"));
        assert_refused(&work.sh("konfidence init --setup-only"), &[refusal]);
    }
}

#[test]
fn d201_init_gives_a_landscape_to_each_stage_that_cannot_own_its_namespace() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]) else { return };
    assert_eq!(proposed(&work, "--namespace prod=live"), json!([[null, null], ["live", null]]));
    assert_eq!(proposed(&work, "--namespace prod=default"), json!([[null, null], ["default", "shop-prod"]]));
    assert_eq!(proposed(&work, "--shared-namespace prod=apps"), json!([[null, null], ["apps", "shop-prod"]]));
    assert_refused(&work.sh("init --force --shared-namespace prod=a --namespace prod=b"), &["namespaces a and b"]);
    let in_both = proposed(&work, "--namespace dev=apps --namespace prod=apps --cluster prod=eu");
    assert_eq!(in_both, json!([["apps", "shop-dev"], ["apps", "shop-prod"]]));

    work.write("app/a.yaml", IN_DEFAULT);
    assert_eq!(proposed(&work, ""), json!([[null, null], ["default", "shop-prod"]]));
    let elsewhere = work.sh("init --force --stages prod --namespace prod=live 2>&1").ok();
    assert_has(&elsewhere, &["name the namespace default, and no stage runs there"]);
}

#[test]
fn d202_the_set_up_file_only_adds_rights_with_the_landscapes_name_to_a_shared_namespace() {
    let own = "{apiVersion: v1, kind: Namespace, metadata: {name: apps, labels: {team: a}}}";
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG), ("app/b.yaml", own)]) else { return };
    let objects = work.objects("init --stages prod --shared-namespace prod=apps >&2; cat setup.yaml");
    let title = |it: &Value| format!("{} {}", it["kind"].as_str().unwrap(), it["metadata"]["name"].as_str().unwrap());
    let touches = |it: &&Value| ["name", "namespace"].iter().any(|field| it["metadata"][field] == "apps");
    let added: Vec<_> = objects.iter().filter(touches).map(title).collect();
    let expected = ["Role", "RoleBinding"]
        .map(|kind| ["deployer", "push"].map(|account| format!("{kind} konfidence-{account}.shop-prod")));
    assert_eq!(added, expected.concat());
    let target = objects.iter().find(|it| it["kind"] == "DeploymentTarget").unwrap();
    assert_eq!([&target["metadata"]["namespace"], &target["spec"]["applicationNamespace"]], ["shop-prod", "apps"]);
}

#[test]
fn d203_setup_names_neighbours_and_keeps_shared_namespaces_apart_from_its_own() {
    let work = Work::with(&[("app/a.yaml", CONFIG)]);
    let Some(admin) = work.and_then(|work| super::admin::Admin::start(work, &[])) else { return };
    admin.equip();
    let set_up = |flags: &str| admin.sh(&format!("init --force --stages prod {flags}; konfidence setup --yes"));
    assert_refused(&set_up("--shared-namespace prod=apps"), &["kubectl create namespace apps", "nothing was changed"]);

    admin.sh(&format!("kubectl create namespace apps; {NEIGHBOUR}")).ok();
    let declined = admin.sh("init --force --stages prod --namespace prod=apps; echo n | konfidence setup");
    assert_has(&declined.stderr, &["apps also has Deployment wiki", "landscapeNamespace: shop-prod"]);

    let version = || admin.sh("kubectl get namespace apps -o jsonpath={.metadata.resourceVersion}").ok();
    let before = version();
    assert_has(&set_up("--shared-namespace prod=apps").ok(), &["can read the Secrets of the other applications"]);
    assert_eq!(version(), before);

    assert_refused(&set_up("--namespace prod=live"), &["cannot become live", "konfidence detach"]);
    assert_refused(&set_up("--shared-namespace prod=default"), &["applicationNamespace", "detach"]);
    assert_refused(&set_up("--project blog --namespace prod=apps"), &["no project can own it", "landscapeNamespace"]);
    for (namespace, role) in [("shop", "is a project"), ("shop-prod", "is a landscape")] {
        assert_refused(&set_up(&format!("--project blog --shared-namespace prod={namespace}")), &[role]);
    }
}
