//! What the set-up files grant.

use serde_json::{Value, json};

use super::{CONFIG, Work, assert_refused};

const OUR_CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/chart");

fn named<'a>(objects: &'a [Value], kind: &str, name: &str) -> Vec<&'a Value> {
    objects.iter().filter(|object| object["kind"] == kind && object["metadata"]["name"] == name).collect()
}

#[test]
fn d74_only_the_stages_own_cluster_may_impersonate_its_account() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]) else { return };
    work.sh("init --cluster prod=eu --installation ops/hub").ok();
    let agent = "--set domains.agent.enabled=true,domains.agent.cluster=eu,domains.agent.hubSecret=hub \
        --set domains.agent.namespaces={shop-prod}";
    for (file, namespace, release, home, options) in [
        ("setup.yaml", "shop-dev", "hub", "ops", "--set layout=separate"),
        ("setup.eu.yaml", "shop-prod", "konfidence-agent", "konfidence-system", agent),
    ] {
        let objects = work.objects(&format!("cat {file}"));
        let [role] = named(&objects, "Role", "konfidence-impersonation")[..] else { panic!("{objects:?}") };
        let rule = json!({"apiGroups": [""], "resources": ["serviceaccounts"], "resourceNames": ["konfidence-deployer"], "verbs": ["impersonate"]});
        assert_eq!((&role["metadata"]["namespace"], &role["rules"]), (&json!(namespace), &json!([rule])));

        let domain = "--set domains.application.enabled=true,domains.application.registry=registry.example/shop";
        let chart = work.objects(&format!(
            "helm template {release} {OUR_CHART} -n {home} {domain} {options} -s templates/controller-roles.yaml"
        ));
        let own = &named(&chart, "ClusterRoleBinding", &format!("{release}-application-controller"))[0]["subjects"][0];
        let subjects = &named(&objects, "RoleBinding", "konfidence-impersonation")[0]["subjects"];
        assert!(subjects.as_array().unwrap().contains(own), "{own} is not among {subjects}");
    }
    assert_refused(&work.sh("init --force --installation konfidence"), &["write NAMESPACE/RELEASE"]);
    assert_refused(&work.sh("init --force --installation shop-dev/konfidence"), &["in which Konfidence runs"]);
}
