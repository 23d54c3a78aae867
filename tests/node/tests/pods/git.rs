//! Promotion through Gitea with the real Argo CD and the real Flux. The steps are the scripts in `tests/node/git`.

use std::path::PathBuf;
use std::{env, thread};

use real_apiserver::argocd::{self, ArgoCd, Programs};
use real_apiserver::tools;

use crate::shell::run;

/// A project, its applier, and its scenarios. The projects run side by side, because most of their time is waiting.
const VERDICTS: [&str; 10] = [
    "argo-late argocd late",
    "argo-jobs argocd good without_pods hook colleague",
    "argo-pods argocd pull crash stateful",
    "flux-late valuesFrom late",
    "flux-jobs values good undo without_pods hook colleague",
    "flux-from valuesFrom good hook",
    "flux-pull valuesFrom pull crash",
    "flux-pods values crash",
    "flux-wait values unready",
    "flux-node values unplaced",
];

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

/// V1, V9, V10, V11, V13, V14, V16, V17, V19, V20, V23, V26, V28, V29, V30, V31, V32, V33, V35, V37, V38, V45, V46, V47, V53, V55, V57, V59, V61, V64
#[test]
#[ignore = "runs on a node"]
fn teams_promote_through_their_repositories() {
    let node = PathBuf::from(env::var("KONFIDENCE_NODE").unwrap());
    let (argocd, gitea) = programs();
    let _argocd = ArgoCd::start_for_all_namespaces(&argocd, &node.join("admin.kubeconfig"), &node.join("log")).unwrap();
    run(&format!("tests/node/git/host.sh {}; tests/node/git/second-cluster.sh server flux argocd", gitea.display()));
    run("tests/node/git/install.sh $KONFIDENCE_GIT_FILES --no-registry");
    crate::rollouts::start_prometheus();
    thread::scope(|scope| {
        for applier in ["argocd", "flux"] {
            scope.spawn(move || run(&format!("tests/node/git/one-file.sh {applier}-file {applier}")));
        }
    });
    whole_repositories_are_promoted_across_clusters();
    // These steps change the installation, so no other project runs beside them.
    let steps = "persons_request:cart layout:separate persons_request:web layout:combined without_controllers";
    run(&format!("tests/node/git/repository.sh roles flux deploy onboard {steps} remove"));
    run("tests/node/git/install.sh $KONFIDENCE_GIT_FILES");
    thread::scope(|scope| {
        for script in ["releases.sh argocd", "releases.sh flux", "impact.sh; tests/node/git/apps.sh"] {
            scope.spawn(move || run(&format!("tests/node/git/{script}")));
        }
    });
    run("tests/node/git/outage.sh shop-argocd shop-flux");
    thread::scope(|scope| {
        for arguments in VERDICTS {
            scope.spawn(move || run(&format!("tests/node/git/verdicts.sh {arguments}")));
        }
    });
}

fn whole_repositories_are_promoted_across_clusters() {
    thread::scope(|scope| {
        for applier in ["argocd", "flux"] {
            scope.spawn(move || run(&format!("tests/node/git/source-changes.sh {applier}-source {applier}")));
            for (name, steps) in REPOSITORIES {
                let arguments = format!("{applier}-{name} {applier} deploy onboard {steps} remove");
                scope.spawn(move || run(&format!("tests/node/git/repository.sh {arguments}")));
            }
        }
    });
}
