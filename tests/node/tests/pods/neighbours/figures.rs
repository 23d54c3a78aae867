//! What twenty projects in one namespace cost the controllers, for `docs/performance.md`.

use std::thread;
use std::time::Duration;

use super::script;
use crate::applications;
use crate::shell::{run, until};

const PROJECTS: usize = 20;
const AT_ONCE: usize = 5;

fn for_each_project(side: &str, commands: &str) {
    thread::scope(|scope| {
        for first in 0..AT_ONCE {
            scope.spawn(move || {
                for name in (first..PROJECTS).step_by(AT_ONCE).map(|number| format!("{side}{number}")) {
                    let namespace = if side == "shared" { "apps".into() } else { format!("{name}-dev") };
                    run(&script(&name, &namespace, commands));
                }
            });
        }
    });
}

/// Returns the number of requests that the API server has had from the controllers, and from them and Flux as a stage's account.
fn requests() -> f64 {
    let metrics = run("kubectl get --raw /metrics");
    let of_ours = metrics.lines().filter(|line| {
        line.starts_with("apiserver_flowcontrol_dispatched_requests_total")
            && line.contains(r#"flow_schema="konfidence""#)
    });
    of_ours.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum()
}

/// Each side has the installation for itself. A new process releases a second version of each project, and then rests.
#[test]
#[ignore = "a benchmark that runs on a node"]
fn measure_twenty_projects() {
    applications::install();
    // A schema of its own has the API server count the requests of the controllers, with those in which they impersonate.
    run(
        r#"accounts=$(for name in {own,shared}{0..19}; do echo "{kind: User, user: {name: 'system:serviceaccount:$name-dev:konfidence-deployer'}},"; done)
        kubectl create -f - <<<"---
{apiVersion: flowcontrol.apiserver.k8s.io/v1, kind: FlowSchema, metadata: {name: konfidence}, spec: {matchingPrecedence: 300,
  priorityLevelConfiguration: {name: workload-low}, rules: [{subjects: [$accounts {kind: ServiceAccount, serviceAccount: {namespace: konfidence-system, name: '*'}}],
  resourceRules: [{verbs: ['*'], apiGroups: ['*'], resources: ['*'], clusterScope: true, namespaces: ['*']}]}]}}""#,
    );
    run(
        "kubectl -n konfidence-system scale deployment konfidence-controllers --replicas 1; kubectl create namespace apps",
    );
    run(&script("any", "apps", "login"));
    let [own, shared] = ["own", "shared"].map(|side| {
        let place = if side == "shared" { "--shared-namespace dev=apps" } else { "" };
        for_each_project(
            side,
            &format!(
                "files 'calls: \"\"'; init --stages dev {place}; konfidence setup --yes --ca-file $REGISTRY_CA
                release 1 'calls: \"\"'"
            ),
        );
        run("kubectl -n konfidence-system rollout restart deployment/konfidence-controllers
            kubectl -n konfidence-system rollout status deployment/konfidence-controllers; sleep 10");
        let before = requests();
        for_each_project(side, "release 2 'calls: \"\"'");
        thread::sleep(Duration::from_secs(10));
        let peak = run("grep -oP 'VmHWM:\\s*\\K\\d+' /proc/$(pgrep -nf '^/konfidence-controllers')/status");
        let figures = [requests() - before, peak.trim().parse().unwrap()];
        for_each_project(side, "kubectl delete namespace $NAME $NAME-dev --wait=false");
        until("kubectl get stages -A 2>&1", "No resources");
        figures
    });
    for (index, what) in ["requests", "kB of memory at most"].into_iter().enumerate() {
        eprintln!("{what}: {} against {}; ratio {:.2}", shared[index], own[index], shared[index] / own[index]);
    }
}
