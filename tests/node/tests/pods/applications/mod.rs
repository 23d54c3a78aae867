//! Teams' own applications: `docs/application/guide.md`, and the sample in `examples/own-application`.

mod detach;
pub(crate) mod figures;
mod hooks;
pub(crate) mod sample;
mod services;
pub(crate) mod side_by_side;
mod tenant;

use std::sync::LazyLock;

use self::sample::{Requests, Sample};
use crate::guide::blocks_of;
use crate::shell::{AGREEING, attempt, run, until};

pub(crate) const PAGE: &str = include_str!("../../../../../docs/application/guide.md");

pub(crate) fn commands(heading: &str) -> String {
    blocks_of(PAGE, heading, "sh").concat()
}

/// Installs Konfidence, once for all tests.
pub(crate) fn install() {
    static INSTALLED: LazyLock<Result<String, String>> = LazyLock::new(|| {
        attempt(&format!(
            "{AGREEING}node-postgres 8; kubectl get namespace konfidence-system || {{\n{}}}",
            commands("1.")
        ))
    });
    INSTALLED.as_ref().unwrap();
}

/// Creates a namespace whose pods can pull from the node's registry, once it has the Secret `registry-login`.
pub(crate) fn create_namespace(name: &str) {
    run(&format!(
        "kubectl create namespace {name}
        kubectl -n {name} apply --server-side -f - <<<'---
{{apiVersion: v1, kind: ServiceAccount, metadata: {{name: default}}, imagePullSecrets: [{{name: registry-login}}]}}'"
    ));
}

/// D13, D14, D17, D18, D56
#[test]
#[ignore = "runs on a node"]
fn a_new_user_follows_the_guide() {
    install();
    ["shop-dev", "shop-prod"].into_iter().for_each(create_namespace);
    let as_ci = r#"export KUBECONFIG=$(cp "$KUBECONFIG" ci.kubeconfig; echo $PWD/ci.kubeconfig)
        kubectl config set-credentials ci --token "$(kubectl -n shop create token konfidence-push)"
        kubectl config set-context --current --user ci
        "#;
    let script = [
        AGREEING.into(),
        commands("2."),
        commands("3."),
        commands("4."),
        "echo $PWD >$TMPDIR/guide\n".into(),
        as_ci.into(),
        commands("5."),
    ]
    .concat();
    let printed = run(&(script + "! konfidence approve to-prod-2 -n shop 2>&1"));
    for line in
        ["web 1, cart 1", "prod: it waits for approval", "Deployment web\n", "dev serves 1.1.0", "konfidence-push"]
    {
        assert!(printed.contains(line), "{line}\n{printed}");
    }
    assert_eq!(run("kubectl get --raw /api/v1/namespaces/shop-prod/services/web:80/proxy/"), "web 1, cart 1\n");
    side_by_side::follow_the_guide("cd $(cat $TMPDIR/guide)\n");
}

/// D12, D24, D27, D30, D33, D34, D35, D41, D170
#[test]
#[ignore = "runs on a node"]
fn a_running_chart_is_adopted_and_released() {
    adopt_and_release(&Sample::chart("books"));
}

#[test]
#[ignore = "runs on a node"]
fn a_running_overlay_is_adopted_and_released() {
    adopt_and_release(&Sample::overlays("toys"));
}

fn adopt_and_release(sample: &Sample) {
    let name = sample.name;
    sample.install_plainly();
    sample.query("insert into orders values ('bread'), ('cake')");
    let store =
        format!("kubectl -n {name}-dev get pod/db-0 secret/db -o 'jsonpath={{.items[*].metadata.uid}} {{..password}}'");
    let (before, requests) = (run(&store), Requests::start(sample));
    let fails = |version, edit: &str, cause: &str| {
        let output = sample.release(version, edit).unwrap_err();
        assert!(output.contains(cause), "{output}");
        until(
            &sample.kubectl("get stage dev -o 'jsonpath={.status.conditions[?(@.type==\"Serving\")].reason}'"),
            "InPlace",
        );
        sample.until_it_serves(2);
        output
    };

    sample.set_up();
    // Neither is pushed: the first would take a setting from what runs, and the second has a kind that the account lacks.
    let lossy = sample.release(7, "sed -i 's/name: PGDATA/name: OTHER/' db.yaml").unwrap_err();
    assert!(lossy.contains("StatefulSet db has the variable PGDATA"), "{lossy}");
    let quota = "printf '%s\\n' --- '{apiVersion: v1, kind: ResourceQuota, metadata: {name: own}}' >>db.yaml";
    let forbidden = sample.release(7, quota).unwrap_err();
    assert!(forbidden.contains("resourcequotas") && forbidden.contains("--setup-only"), "{forbidden}");
    sample.release(1, "").unwrap();
    sample.release(2, "").unwrap();
    sample.until_it_serves(2);
    let output = fails(3, "sed -i 's/insert into/insert in/' migration.yaml", "db-migrate");
    if let Some((_, command)) = output.split_once(" see `").filter(|_| !sample.is_chart) {
        assert!(run(command.split('`').next().unwrap()).contains("syntax error"));
    }
    let crash = "sed -i 's/httpd, -f/httpd, --crash/' web.yaml; echo 'timeout: 40s' >>$top/konfidence.yaml";
    let output = fails(4, crash, "the update has failed");
    assert!(output.contains("| httpd: unrecognized option"), "{output}");
    assert_eq!(requests.take_failures(), [""; 0]);

    fails(5, "sed -i 's|  envFrom:|  env: [{name: CART_URL, value: http://nowhere}]\\n      &|' web.yaml", "502");
    sample.until_old_pods_are_gone();
    requests.take_failures();

    sample.release(6, "").unwrap();
    sample.until_it_serves(6);
    let reached = run(&format!("kubectl -n {name}-prod get stage prod -o 'jsonpath={{.status.vectorHistory[*]}}'"));
    assert_eq!(reached, [6, 2, 1].map(|version| format!("registry.test/{name}/vector:{version}.0.0")).join(" "));
    assert_eq!(sample.query_in("prod", "select version from migrations"), "1 2 6");
    run(&format!("konfidence rollback stage/dev -n {name} --reason slow --wait"));
    sample.until_it_serves(2);

    run(&sample.kubectl("delete stage dev"));
    until(&sample.kubectl("get events --field-selector reason=ApplicationLeftRunning"), "keeps running");
    assert_eq!(requests.finish(), [""; 0]);
    // The first has run for the plain installation, and then once for its vector.
    assert_eq!(sample.query("select version from migrations"), "1 1 2 4 5 6");
    assert_eq!(sample.query("select item from orders where shipped order by item"), "bread cake");
    assert_eq!(run(&store), before, "the database has restarted, or has another password");
}

/// D5, D30, D32
#[test]
#[ignore = "runs on a node"]
fn a_chart_keeps_a_claim_that_is_a_hook_migrates_once_and_is_repaired() {
    let (go, kubectl) = (tenant::project("habits", tenant::CHART), "kubectl -n habits-dev");
    run(&format!(
        r#"{go}cat >app/templates/b.yaml <<END
{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data, annotations: {{helm.sh/hook: "pre-install,pre-upgrade"}}}},
 spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}}}
---
{{apiVersion: batch/v1, kind: Job, metadata: {{name: "migrate-{{{{ .Release.Revision }}}}"}}, spec: {{template: {{spec: {{restartPolicy: Never,
 imagePullSecrets: [{{name: registry-login}}], containers: [{{name: it, image: "$BUSYBOX", command: ["true"]}}]}}}}}}}}
END
        sed -i /driftCorrection/d konfidence.yaml; echo 'migrations: [migrate-1]' >>konfidence.yaml; konfidence push --wait"#
    ));
    let claim = format!("{kubectl} get pvc data -o jsonpath={{.metadata.uid}}");
    let before = run(&claim);
    run(&format!("{go}sed -i s/1.0.0/1.1.0/ app/Chart.yaml; konfidence push --wait"));
    assert_eq!(run(&claim), before);
    let jobs = run(&format!("{kubectl} get jobs -o name"));
    assert!(jobs.starts_with("job.batch/migrate-1-") && jobs.lines().count() == 1, "{jobs}");

    run(&format!("{kubectl} delete configmap harmless; flux -n habits-dev reconcile helmrelease konfidence"));
    until(&format!("{kubectl} get configmap harmless"), "harmless");
    run("kubectl delete namespace habits");
}

/// D21, D30
#[test]
#[ignore = "runs on a node, after the other tests of this module"]
fn the_applications_outlast_konfidence() {
    run("kubectl delete namespace shop books toys
        helm uninstall konfidence -n konfidence-system
        kubectl delete namespace konfidence-system");
    for sample in [Sample::chart("books"), Sample::overlays("toys")] {
        sample.until_it_serves(2);
        assert_eq!(sample.query("select item from orders order by item"), "bread cake");
        assert_eq!(sample.query_in("prod", "select count(*) from migrations"), "3");
    }
    run("kubectl delete namespaces -l konfidence.cloud/keep --wait=false");
}
