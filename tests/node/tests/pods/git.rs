//! Promotion through Gitea with the real Argo CD and the real Flux. The steps are the scripts in `tests/node/git`.
//!
//! Each test needs a node of its own. Its projects run side by side, because most of their time is waiting.

use std::path::PathBuf;
use std::{env, thread};

use real_apiserver::argocd::{self, ArgoCd, Programs};
use real_apiserver::tools;

use crate::shell::run;

const APPLIERS: [&str; 2] = ["argocd", "flux"];

/// A project with a whole repository, and its steps after the set-up. Each runs with both appliers.
const REPOSITORIES: [(&str, &str); 3] = [
    ("commits", "doctor admission:cart good:web bad:search hotfix:web branch_build:cart"),
    ("requests", "revert:cart amended:web cut_link:search"),
    ("token", "expired_token:cart"),
];

/// Returns Argo CD and Gitea.
pub(crate) fn programs() -> (Programs, PathBuf) {
    (argocd::build().unwrap(), tools::gitea().unwrap())
}

/// Starts Argo CD and Gitea, and installs Konfidence with these options of `install.sh`.
fn install(options: &str) -> ArgoCd {
    let node = PathBuf::from(env::var("KONFIDENCE_NODE").unwrap());
    let (argocd, gitea) = programs();
    let argocd = ArgoCd::start_for_all_namespaces(&argocd, &node.join("admin.kubeconfig"), &node.join("log")).unwrap();
    script(&format!("host.sh {}", gitea.display()));
    script(&format!("install.sh $KONFIDENCE_GIT_FILES {options}"));
    argocd
}

/// Runs a script of `tests/node/git`, and prints its steps with their times.
fn script(line: &str) {
    let output = run(&format!("tests/node/git/{line}"));
    let steps: Vec<_> = output.lines().filter(|line| line.starts_with("== ")).collect();
    println!("{line} has passed\n{}", steps.join("\n"));
}

fn side_by_side(lines: impl IntoIterator<Item = impl AsRef<str> + Send>) {
    thread::scope(|scope| {
        for line in lines {
            scope.spawn(move || script(line.as_ref()));
        }
    });
}

/// V45, V53, V55, V57, V59, V61, V64, V75, V77, V78, V79
#[test]
#[ignore = "runs on a node"]
fn teams_follow_the_guide() {
    let _argocd = install("--no-registry");
    script("second-cluster.sh server flux");
    crate::rollouts::start_prometheus();
    let guides = APPLIERS.map(|applier| format!("one-file.sh {applier}-file {applier}"));
    side_by_side(guides.into_iter().chain(["on-call.sh on-call".into(), "application-set.sh sets".into()]));
    // These steps change the installation, so no other project runs beside them.
    let steps = "persons_request:cart layout:separate persons_request:web layout:combined without_controllers";
    script(&format!("repository.sh roles flux deploy onboard {steps} remove"));
}

/// V26, V28, V29, V30, V31, V32, V33, V35, V37, V38, V45, V46, V47
#[test]
#[ignore = "runs on a node"]
fn repositories_are_promoted_across_clusters() {
    let _argocd = install("--no-registry");
    script("second-cluster.sh server flux argocd");
    let mut lines = Vec::new();
    for applier in APPLIERS {
        lines.push(format!("source-changes.sh {applier}-source {applier}"));
        for (name, steps) in REPOSITORIES {
            lines.push(format!("repository.sh {applier}-{name} {applier} deploy onboard {steps} remove"));
        }
    }
    side_by_side(lines);
}

/// V1, V9, V10, V11, V13, V14, V16, V17
#[test]
#[ignore = "runs on a node"]
fn teams_release_while_others_commit() {
    let _argocd = install("");
    side_by_side(["releases.sh argocd", "releases.sh flux", "impact.sh", "apps.sh"]);
    script("outage.sh shop-argocd shop-flux");
}

/// V19, V20, V23
#[test]
#[ignore = "runs on a node"]
fn releases_with_argo_cd_get_their_verdicts() {
    let _argocd = install("");
    side_by_side([
        "verdicts.sh argo-late argocd late",
        "verdicts.sh argo-jobs argocd good without_pods hook colleague",
        "verdicts.sh argo-pods argocd pull crash stateful",
    ]);
}

/// V19, V20, V23
#[test]
#[ignore = "runs on a node"]
fn releases_with_flux_get_their_verdicts() {
    // The last four projects each occupy a worker of helm-controller until Helm's timeout of five minutes. With the default
    // of four workers, the releases of the other projects would wait in its queue for as long as their scripts wait for them.
    run(r#"kubectl -n flux-system patch deployment helm-controller --type json \
            -p '[{"op": "add", "path": "/spec/template/spec/containers/0/args/-", "value": "--concurrent=8"}]'
        kubectl -n flux-system rollout status deployment helm-controller --timeout 5m"#);
    let _argocd = install("");
    side_by_side([
        "verdicts.sh flux-late valuesFrom late",
        "verdicts.sh flux-jobs values good undo without_pods hook colleague",
        "verdicts.sh flux-from valuesFrom good hook",
        "verdicts.sh flux-pull valuesFrom pull crash",
        "verdicts.sh flux-pods values crash",
        "verdicts.sh flux-wait values unready",
        "verdicts.sh flux-node values unplaced",
    ]);
}

/// V96, V97, V98
#[test]
#[ignore = "runs on a node"]
fn the_defaults_stop_a_bad_version() {
    let _argocd = install("--no-registry");
    let cases = ["late", "early", "sibling", "good", "busy", "database"];
    side_by_side(
        APPLIERS.iter().flat_map(|applier| cases.map(|case| format!("defaults.sh {applier}-{case} {applier} {case}"))),
    );
}

/// V109
#[test]
#[ignore = "runs on a node"]
fn canaries_decide_what_runs() {
    let _argocd = install("--no-registry");
    script(&format!("canary-controllers.sh {}", real_apiserver::canaries::build().unwrap().display()));
    let tools = ["flagger", "rollout", "reference"];
    side_by_side(
        APPLIERS.iter().flat_map(|applier| tools.map(|tool| format!("canaries.sh {applier}-{tool} {applier} {tool}"))),
    );
}
