//! The sample beside its previous version: `docs/application/guide.md`.

use std::sync::Once;
use std::sync::atomic::Ordering;
use std::time::Duration;

use super::sample::{Requests, Sample, request, request_at};
use super::{PAGE, install};
use crate::guide::blocks_of;
use crate::shell::{run, until};
use crate::{killer, rollouts};

const PAUSE: Duration = Duration::from_millis(500);
pub(crate) const PORT: u16 = 8010;
pub(super) const SPLIT: &str = "echo 'sideBySide: [cart, web]' >>$top/konfidence.yaml\n";

/// The front end passes on the answer of a new service, which has an account and a Secret of its own.
const WITH_REVIEWS: &str = r#"sed -i 's/^sideBySide: ./&reviews, /' $top/konfidence.yaml
    echo 'plainSecrets: [reviews]' >>$top/konfidence.yaml
    sed 's/name: cart/name: reviews/; s/app: cart/app: reviews/; s/^      containers:/      serviceAccountName: reviews\n&/
        s/^        envFrom:/&\n        - secretRef: {name: reviews}/' cart.yaml >reviews.yaml
    printf -- '---\n%s\n' '{apiVersion: v1, kind: Secret, metadata: {name: reviews}, stringData: {KEY: secret}}' \
        '{apiVersion: v1, kind: ServiceAccount, metadata: {name: reviews}, imagePullSecrets: [{name: registry-login}]}' >>reviews.yaml
    sed -i 's|  envFrom:|  env: [{name: CART_URL, value: "http://reviews"}]\n      &|' web.yaml
    [ ! -f kustomization.yaml ] || sed -i 's/^resources: ./&reviews.yaml, /' kustomization.yaml"#;

/// Returns the edit that gives the sample an HTTPRoute on the Gateway, and its stage a route in place of that.
pub(super) fn routed(sample: &Sample) -> String {
    format!(
        "printf -- '---\\n%s\\n' '{{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {{name: own}}, spec: {{parentRefs: \
        [{{namespace: edge, name: public}}], hostnames: [{}.example], rules: [{{backendRefs: [{{name: web, port: 80}}]}}]}}}}' >>web.yaml\n",
        sample.name
    )
}

pub(super) const ROUTE: &str =
    "sed -i 's|^  dev:.*|  dev:\\n    route: {gateway: edge/public}|' $top/konfidence.yaml\n";

/// Starts a Gateway and a Prometheus that checks can ask, once for all tests.
pub(super) fn equip() {
    static EQUIPPED: Once = Once::new();
    EQUIPPED.call_once(|| {
        install();
        rollouts::start_prometheus();
        run("helm upgrade konfidence deploy/chart -n konfidence-system --wait --reuse-values --set domains.policy.servers.main=http://10.99.0.1:9090");
        create_gateway();
    });
}

pub(crate) fn create_gateway() {
    run(&format!(
        "printf -- '---\\n%s\\n' '{{apiVersion: v1, kind: Namespace, metadata: {{name: edge}}}}' \\
            '{{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {{namespace: edge, name: public}}, spec: {{gatewayClassName: traefik, \
            listeners: [{{name: http, protocol: HTTP, port: {PORT}, allowedRoutes: {{namespaces: {{from: All}}}}}}]}}}}' | kubectl apply -f -"
    ));
}

/// Installs version 1 plainly, and sets up a project with the stage `dev` alone and a short drain.
pub(super) fn set_up(sample: &Sample) {
    sample.install_plainly();
    run(&format!(
        "{}konfidence init app --registry $REGISTRY/{name} --ca-file $REGISTRY_CA --stages dev
        cp konfidence.yaml $TMPDIR/{name}.yaml; kubectl apply -f setup.yaml
        kubectl -n {name}-dev annotate stage dev konfidence.cloud/drain-period=8s",
        sample.checkout(1, ""),
        name = sample.name
    ));
}

pub(super) fn set_up_route(sample: &Sample) {
    let checkout = sample.checkout(1, &(routed(sample) + ROUTE));
    run(&format!("{checkout}konfidence init --setup-only --ca-file $REGISTRY_CA; kubectl apply -f setup.yaml"));
}

fn enforce(sample: &Sample, policy: &str) {
    let (name, policy) = (sample.name, policy.replace("shop", sample.name).replace("5m", "20s").replace("15s", "4s"));
    run(&format!(
        "kubectl apply -f - <<<'{policy}'; kubectl -n {name} wait stagepolicy dev --for condition=Ready --timeout 2m"
    ));
}

/// Runs the first two sections in the folder of the guide before them, to which `go` leads.
pub(super) fn follow_the_guide(go: &str) {
    let [push, preview, release] = blocks_of(PAGE, "Try a version", "sh")[..] else {
        panic!("the section has changed")
    };
    let ask = "kubectl get --raw /api/v1/namespaces/shop-dev/services/web:80/proxy/";
    run(&[go, blocks_of(PAGE, "Choose what runs", "sh")[0], push].concat());
    // The check can pass a moment before the deployer has seen that the pods are ready.
    until("konfidence status -n shop", "check answers has passed");
    let status = until("konfidence status -n shop", "3 verify: now");
    assert!(status.contains("side by side: cart, web") && status.contains("check answers has passed"), "{status}");
    let opened =
        run(&format!("timeout 1m {} & curl -s --retry 20 --retry-connrefused localhost:8080; kill $!", preview.trim()));
    assert!(opened.ends_with("web 2, cart 2\n"), "{opened}");
    let named: serde_json::Value = serde_json::from_str(&run("konfidence preview stage/dev -n shop -o json")).unwrap();
    let service = format!("{}:{}", named["service"].as_str().unwrap(), named["port"]);
    assert_eq!(run(&ask.replace("web:80", &service)), "web 2, cart 2\n");
    assert_eq!(run(ask), "web 1, cart 1\n");
    run(release);
    assert_eq!(run(ask), "web 2, cart 2\n");
}

/// D54, D55, D57, D58, D60, D62, D63
#[test]
#[ignore = "runs on a node"]
fn a_chart_goes_side_by_side_and_back() {
    equip();
    there_and_back(&Sample::chart("pears"));
}

#[test]
#[ignore = "runs on a node"]
fn a_folder_of_overlays_goes_side_by_side_and_back() {
    equip();
    there_and_back(&Sample::overlays("plums"));
}

/// The beginning of the two tests above, which needs no Gateway and no Prometheus.
#[test]
#[ignore = "runs on a node"]
fn users_move_to_the_next_vector_without_a_failed_request() {
    let sample = Sample::chart("limes");
    let released = release_side_by_side(&sample);
    assert_nothing_is_lost(&sample, released.requests, &released.store_before);
}

#[test]
#[ignore = "runs on a node"]
fn it_ends_the_same_way_with_a_kill_between_any_two_writes() {
    equip();
    let kills = killer::take_over("application,delivery,policy");
    there_and_back(&Sample::chart("figs"));
    let kills = kills.load(Ordering::SeqCst);
    eprintln!("the controllers were killed {kills} times");
    assert!(kills > 100);
}

/// Asserts that no request has failed, and that these versions have answered, each with its own cart.
#[track_caller]
fn assert_answered(requests: &Requests, versions: &[u32]) {
    std::thread::sleep(4 * PAUSE);
    assert_eq!(requests.take(), (versions.iter().map(|it| format!("web {it}, cart {it}")).collect(), Vec::new()));
}

#[track_caller]
fn push(sample: &Sample, version: u32, edit: &str, options: &str) {
    run(&format!("{}konfidence push {options}", sample.checkout(version, edit)));
}

#[track_caller]
fn until_there_are(sample: &Sample, count: usize, objects: &str) {
    until(&sample.kubectl(&format!("get {objects} -o name | wc -l | sed 's/.*/=&=/'")), &format!("={count}="));
}

/// Returns the uids of the database's pod and Secret, and its password.
fn store_identity(sample: &Sample) -> String {
    run(&sample.kubectl("get pod/db-0 secret/db -o 'jsonpath={.items[*].metadata.uid} {..password}'"))
}

fn worker_generations(sample: &Sample) -> String {
    run(&sample.kubectl("get deployment/worker cronjob/report -o 'jsonpath={..metadata.generation}'"))
}

#[track_caller]
fn assert_nothing_is_lost(sample: &Sample, requests: Requests, store_before: &str) {
    assert_eq!(requests.finish(), [""; 0]);
    assert_eq!(sample.query("select item from orders where shipped order by item"), "bread cake");
    assert_eq!(store_identity(sample), store_before, "the database has restarted, or has another password");
}

/// The sample after its version 2 has taken over from version 1.
struct Released {
    /// The clients of its own Service, which keep asking.
    requests: Requests,
    store_before: String,
    /// The Deployment `web` of version 1.
    first_web: String,
}

/// Takes version 1 from its place to a copy, and releases version 2 beside it.
fn release_side_by_side(sample: &Sample) -> Released {
    let name = sample.name;
    set_up(sample);
    sample.query("insert into orders values ('bread'), ('cake')");
    push(sample, 1, "", "--wait");
    let store_before = store_identity(sample);
    let address = sample.address();
    let requests = Requests::of(8, PAUSE, move || request(&address));
    push(sample, 1, SPLIT, "--wait");
    until_there_are(sample, 0, "deployments --field-selector metadata.name=web");
    assert_answered(&requests, &[1]);

    // The next version waits for an approver, while the active one is scaled.
    let policy = blocks_of(PAGE, "Try a version", "sh")[0].split("END").nth(1).unwrap().replace("keepPrevious: 1h", "");
    enforce(sample, &policy);
    let active = run(&sample.kubectl("get deployments -o name | grep web"));
    let unchanged = worker_generations(sample);
    push(sample, 2, &[SPLIT, WITH_REVIEWS].concat(), "");
    until(&format!("konfidence status -n {name}"), "check answers has passed");
    run(&sample.kubectl(&format!("scale {} --replicas 5", active.trim())));
    until(&sample.kubectl(&format!("get {} -o 'jsonpath={{.status.readyReplicas}}'", active.trim())), "5");
    assert_eq!(worker_generations(sample), unchanged);
    assert_answered(&requests, &[1]);
    let at_the_flip = run(&format!(
        "selected() {{ {}; }}; old=$(selected); konfidence continue stage/dev -n {name} >&2
        while [ $(selected) = $old ]; do sleep 0.3; done; {}",
        sample.kubectl(r"get service web -o 'jsonpath={.spec.selector.konfidence\.cloud/copy}'"),
        sample.kubectl("get deployment web-$(selected) -o jsonpath={.status.readyReplicas}")
    ));
    assert_eq!(at_the_flip, "5");
    until(&format!("konfidence explain stage/dev -n {name}-dev"), "5 retire: done");
    assert_ne!(worker_generations(sample), unchanged);
    assert_answered(&requests, &[1, 2]);
    Released { requests, store_before, first_web: active.trim().to_owned() }
}

fn there_and_back(sample: &Sample) {
    let name = sample.name;
    let Released { requests, store_before, first_web } = release_side_by_side(sample);
    run(&format!(
        "kubectl -n {name} patch stagepolicy dev --type merge -p '{{\"spec\": {{\"rollout\": {{\"steps\": [{{\"traffic\": 0, \"checks\": [\"answers\"]}}]}}}}}}'"
    ));
    run(&sample.kubectl(&format!(
        "scale $({} | grep web | grep -v {first_web}) --replicas 1",
        sample.kubectl("get deployments -o name"),
    )));
    push(sample, 3, SPLIT, "--wait");
    until_there_are(sample, 0, "serviceaccounts,services --field-selector metadata.name=reviews");
    until_there_are(sample, 2, "deployments -l konfidence.cloud/copy,konfidence.cloud/copy!=in-place");
    assert_answered(&requests, &[2, 3]);
    run(&format!("konfidence rollback stage/dev -n {name} --reason slow --wait"));
    assert_answered(&requests, &[2, 3]);

    // The application's own route comes first, and then the stage's takes its place.
    let own = routed(sample);
    push(sample, 4, &[SPLIT, &own].concat(), "--wait");
    until(&format!("curl -sf -H 'Host: {name}.example' node:{PORT}"), "web 4");
    let outside = Requests::of(8, PAUSE, move || request_at(("node", PORT), &format!("{name}.example")));
    set_up_route(sample);
    push(sample, 4, &[SPLIT, &own, ROUTE].concat(), "--wait");
    until_there_are(sample, 0, "httproutes --field-selector metadata.name=own");
    assert_answered(&outside, &[4]);
    assert_answered(&requests, &[2, 4]);

    enforce(sample, blocks_of(PAGE, "Shift the traffic", "yaml")[1]);
    let unchanged = worker_generations(sample);
    let refusal = sample
        .release(5, &[SPLIT, &own, ROUTE, "sed -i 's/nc -w 5 db 5432/nc -w 5 db 1/' programs.yaml"].concat())
        .unwrap_err();
    assert!(refusal.contains("check errors failed at 20% of the traffic"), "{refusal}");
    assert_eq!(worker_generations(sample), unchanged);
    assert_answered(&requests, &[4]);
    until(&format!("konfidence explain stage/dev -n {name}-dev"), "3 verify: failed");
    std::thread::sleep(Duration::from_secs(5));
    let failures = outside.take_failures();
    assert!(!failures.is_empty() && failures.iter().all(|it| it.contains("web 5")), "{failures:?}");

    run(&format!(
        "kubectl -n {name} patch stagepolicy dev --type json -p '[{{\"op\": \"replace\", \"path\": \"/spec/rollout\", \"value\": {{}}}}]'"
    ));
    push(sample, 4, &[&own, ROUTE].concat(), "--wait");
    until(
        &sample.kubectl("get deployments -o name | xargs"),
        "deployment.apps/cart deployment.apps/web deployment.apps/worker",
    );
    assert_answered(&outside, &[4]);
    assert_answered(&requests, &[4]);
    assert_eq!(outside.finish(), [""; 0]);
    assert_nothing_is_lost(sample, requests, &store_before);
}
