//! `docs/application/guide.md`, beside plain Helm where that has an equivalent. `tests/node/incidents/team.sh` has the commands.

use crate::applications;
use crate::shell::run;

#[track_caller]
fn team(name: &str, commands: &str) {
    applications::install();
    // The id of the process keeps the projects of two runs on one node apart.
    let name = format!("{name}{}", std::process::id());
    let trap = "trap 'echo \"failed: $BASH_COMMAND\"' ERR";
    println!("{}", run(&format!("exec 2>&1; NAME={name}; source tests/node/incidents/team.sh; {trap}\n{commands}")));
}

/// D280
#[test]
#[ignore = "runs on a node"]
fn a_rollback_stays_while_a_worker_lacks_its_broker() {
    team(
        "broker",
        "VALUES='worker: sleep infinity'; begin; job 1; job 2; upgrade 1; upgrade 2
        both create configmap outage --from-literal DOWN=1
        plain helm rollback $NAME; konfidence rollback stage/dev -m slow --wait
        says 'Deployment worker' konfidence status; interval; answers 1 dev plain
        k delete pods -l app=worker; says '1 (not ready)' konfidence status
        both delete configmap outage; job 3; answers 3 dev",
    );
}

/// D282, D283, D285
#[test]
#[ignore = "runs on a node"]
fn a_change_of_a_chart_stays_until_the_next_release() {
    team(
        "undo",
        "begin; job 1; job 2; upgrade 1; upgrade 2; both rollout undo deployment/web
        says '2, changed by hand' konfidence status; job 2; interval; answers 1 dev plain
        says 'Deployment web' konfidence history stage/dev
        files 3; says changed-by-hand konfidence push --dry-run; job 3; answers 3 dev
        oras cp $BUSYBOX $REGISTRY/$NAME/other:1 >/dev/null; k set image deployment/web main=$REGISTRY/$NAME/other:1
        says other:1 konfidence status; k set env deployment/web ADDED=1; konfidence resume stage/dev
        says busybox k get deployment web -o wide; says 'another pod template' konfidence status",
    );
}

/// D283, D284
#[test]
#[ignore = "runs on a node"]
fn a_change_of_manifests_stays_without_drift_correction() {
    team(
        "stop",
        r#"AS_MANIFESTS=1 VALUES='worker: sleep infinity'; begin; job 1
        stop() { k scale deployment/worker --replicas 0; k patch cronjob/report -p '{"spec": {"suspend": true}}'; says 'CronJob report is' konfidence status; }
        state() { k get deployment/worker cronjob/report -o 'jsonpath={..spec.replicas} {..spec.suspend}'; }
        stop; interval; says '0 true' state
        sed -i /driftCorrection/d konfidence.yaml; job 2; says '1 false' state
        stop; interval; says '1 false' state; says 'has been undone' konfidence status
        konfidence suspend stage/dev; stop; interval; says '0 true' state
        konfidence resume stage/dev; says '1 false' state"#,
    );
}

/// D283
#[test]
#[ignore = "runs on a node"]
fn a_previous_copy_and_a_change_of_the_active_one_stay_without_a_route() {
    team(
        "copy",
        "begin --side-by-side=web; k annotate stage dev konfidence.cloud/drain-period=2s
        rollout '{keepPrevious: 1h}'
        job 1; first=$(k get deployments -o name); job 2
        k set env $(k get deployments -o name | grep -vx $first) VERSION=9; says 'changed by hand' konfidence status
        sleep 45; interval; answers 9 dev; says 1/1 k get $first
        konfidence rollback stage/dev -m slow --wait; answers 1 dev",
    );
}

/// D286
#[test]
#[ignore = "runs on a node"]
fn a_job_that_runs_again_repeats_a_failed_hook() {
    team(
        "hook",
        "VALUES='hasHook: true'; begin --set 'password=${PW}'; PW=a konfidence secrets --stage dev; job 1; upgrade 1
        both create configmap outage --from-literal DOWN=1
        fails 'running this job again' job 2; fails 'tried once more' job 2; fails 'hooks failed' upgrade 2
        both delete configmap outage; job 2; upgrade 2; answers 2a dev; answers 2 plain
        k create configmap outage --from-literal DOWN=1; PW=b konfidence secrets --stage dev
        says 'the hook announce has failed' konfidence status
        k delete configmap outage; job 2; answers 2b dev",
    );
}

/// D161
#[test]
#[ignore = "runs on a node"]
fn a_workload_with_a_claim_returns_unless_it_is_a_known_database() {
    team(
        "bridge",
        r#"image=$REGISTRY/$NAME/kafka-bridge; oras cp $BUSYBOX $image:1,2 >/dev/null
        VALUES="bridge: $image:1"; begin; job 1
        rollout '{steps: [{traffic: 100, checks: [up]}], checks: [{name: up, http: {service: web, port: 80, path: /}}]}'
        VALUES="bridge: $image:2"; files 2; sed -i 's|-h /tmp|-h /bin|' app/templates/all.yaml
        fails 404 konfidence push --wait --version 2; says kafka-bridge:1 k get pod kafka-bridge-0 -o jsonpath={.spec..image}"#,
    );
}

/// D287
#[test]
#[ignore = "runs on a node"]
fn a_worker_that_keeps_crashing_is_named() {
    team(
        "crash",
        "VALUES='worker: sleep 20; exit 1'; begin; job 1; says 'Deployment worker is in CrashLoopBackOff' konfidence status",
    );
}

/// The team's own next deployment, which Flux must leave alone.
const OWN_UPGRADE: &str =
    "files 2; helm -n $NAME-dev upgrade $NAME app --force-conflicts --wait; interval; answers 2 dev";

/// D288
#[test]
#[ignore = "runs on a node"]
fn a_deleted_project_leaves_the_release_to_helm() {
    let leave = "kubectl delete namespace $NAME; says true k get helmrelease konfidence -o jsonpath={.spec.suspend}";
    team("gone", &format!("begin; job 1; {leave}; {OWN_UPGRADE}"));
}

/// D281
#[test]
#[ignore = "runs on a node, alone"]
fn the_registry_is_not_needed_for_a_rollback() {
    team(
        "registry",
        "begin; job 1; job 2; job 3; upgrade 2; upgrade 3
        kubectl -n konfidence-system delete pods --all; kubectl -n konfidence-system wait pods --all --for condition=Ready --timeout 5m
        trap 'pkill -CONT -x docker-registry' EXIT; pkill -STOP -x docker-registry; interval
        plain helm rollback $NAME; time konfidence rollback stage/dev -m slow --wait; answers 2 dev plain
        konfidence rollback stage/dev -m slow --to 1; says 'rollout undo' konfidence status
        pkill -CONT -x docker-registry; answers 1 dev",
    );
}

/// D288, D289
#[test]
#[ignore = "runs on a node, last"]
fn the_uninstall_leaves_the_release_to_helm() {
    let leave =
        "helm uninstall konfidence -n konfidence-system --wait; says 'no controller of Konfidence' konfidence status";
    team("left", &format!("begin; job 1; {leave}; {OWN_UPGRADE}; konfidence detach stage/dev; answers 2 dev"));
}
