//! The sample side by side behind an agent, under steady requests: what its cluster does when the hub cannot be relied on.

use std::thread::sleep;
use std::time::Duration;

use super::Hub;
use super::guide::{commands, start_hub};
use crate::applications::figures::{compare, timed, until_it_answers};
use crate::applications::sample::{Requests, request, request_at};
use crate::applications::side_by_side::{PORT, create_gateway};

const PAUSE: Duration = Duration::from_millis(300);
const EU: &str = "kubectl --context eu -n shop-eu";
const STOP_CONTROLLERS: &str = "kill -KILL $(cat hub.pid)";
const ROLL_BACK_THERE: &str = "konfidence --context eu rollback stage/eu --reason 'it burns'";
const RESUME: &str = "konfidence cluster resume stage/eu -n shop";
const KEEPING: &str = "keepPrevious: 1h";
const CANARY: &str =
    "steps: [{traffic: 50, duration: 30m, checks: [it]}], checks: [{name: it, http: {service: web, path: /}}]";

fn through_gateway(host: &str) -> Result<String, String> {
    request_at(("node", PORT), host)
}

impl Hub {
    /// Returns a hub whose cluster `eu` serves version 1 at a host name.
    fn with_sample() -> Self {
        let hub = start_hub();
        create_gateway();
        let route = "route: {gateway: edge/public, hosts: [shop.example], paths: {/: web}}";
        hub.run(&format!(
            r"{}sed -i 's|^    cluster: eu|&\n    {route}|' konfidence.yaml; echo 'sideBySide: [cart, web]' >>konfidence.yaml
            konfidence init --setup-only --ca-file $REGISTRY_CA; kubectl apply -f setup.yaml
            kubectl -n shop-eu annotate --overwrite stage eu konfidence.cloud/drain-period=8s
            {}{}cp -R . $TMPDIR/work",
            commands("2."),
            commands("3."),
            commands("4.")
        ));
        hub.push(1, "--wait");
        until_it_answers(1, || through_gateway("shop.example"));
        hub
    }

    #[track_caller]
    fn push(&self, version: u32, options: &str) {
        self.run(&format!(
            r#"sed -i 's/^version: .*/version: "{version}"/' chart/values.yaml; konfidence push --version {version}.0.0 {options}"#
        ));
    }

    fn enforce(&self, rollout: &str) {
        self.run(&format!(
            "kubectl apply -f - <<<'---
{{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {{namespace: shop, name: eu}}, spec: {{target: {{landscape: eu}}, rollout: {{{rollout}}}}}}}'
            kubectl -n shop wait stagepolicy eu --for condition=Ready --timeout 2m"
        ));
    }

    #[track_caller]
    fn until_it_is(&self, reason: &str) {
        self.until(
            r#"kubectl -n shop-eu get stage eu -o 'jsonpath={.status.conditions[?(@.type=="Ready")].reason}'"#,
            reason,
        );
    }

    /// Ends the hold after a rollback in the agent's cluster, as the manual says.
    fn follow_rollback(&self, version: u32) {
        self.until_it_is("RolledBackLocally");
        self.refuses(RESUME, "roll it back to that vector here too");
        self.run(&format!("konfidence rollback stage/eu -n shop --to {version}.0.0 --reason 'as in its cluster'"));
        self.until(RESUME, "follows the Stage eu again");
        self.until_it_is("Active");
    }
}

/// Waits until the last four seconds have had answers of exactly these versions. Returns the failures so far.
#[track_caller]
fn until_they_get(requests: &Requests, versions: &[u32], seconds: u64) -> Vec<String> {
    let (mut failures, mut answers) = (Vec::new(), Vec::new());
    let wanted: Vec<_> = versions.iter().map(|version| format!("web {version}, cart {version}")).collect();
    for _ in 0..seconds / 4 {
        sleep(Duration::from_secs(4));
        let (bodies, failed) = requests.take();
        answers = Vec::from_iter(bodies);
        failures.extend(failed.iter().cloned());
        if answers == wanted && failed.is_empty() {
            return failures;
        }
    }
    panic!("the users get {answers:?} and not {wanted:?}; {:?}\n{}", failures.last(), crate::shell::overview())
}

#[track_caller]
fn assert_they_get(requests: &Requests, versions: &[u32], seconds: u64) {
    assert_eq!(until_they_get(requests, versions, seconds), [""; 0]);
}

/// D114, L26, L28 to L35
#[test]
#[ignore = "runs on a node"]
fn prod_protects_itself() {
    let mut hub = Hub::with_sample();
    let address = hub.run(&format!("{EU} get service web -o jsonpath={{.spec.clusterIP}}"));
    let inside = Requests::of(2, PAUSE, move || request(&address));
    let outside = Requests::of(4, PAUSE, || through_gateway("shop.example"));
    a_restore_takes_no_host(&mut hub);
    canaries_lose_their_users(&hub, &outside);
    rollbacks_need_no_hub(&mut hub, &outside);
    assert_eq!([inside.finish(), outside.finish()].concat(), [""; 0]);
    a_rebuilt_cluster_gets_other_addresses(&hub);
}

fn a_restore_takes_no_host(hub: &mut Hub) {
    let add_host =
        "kubectl -n shop-eu annotate --overwrite stage eu konfidence.cloud/hosts=shop.example,www.shop.example";
    hub.with_data("cp -a $etcd backup");
    hub.run(&format!(
        "{EU} annotate --overwrite namespace shop-eu 'konfidence.cloud/allowed-hosts=*.example'; {add_host}"
    ));
    until_it_answers(1, || through_gateway("www.shop.example"));
    let second = Requests::of(1, PAUSE, || through_gateway("www.shop.example"));
    hub.with_data("rm -r $etcd; cp -a backup $etcd");
    hub.start_controllers();
    hub.until_it_is("HubDiffers");
    hub.refuses(RESUME, "hosts is shop.example,www.shop.example in its cluster, and shop.example on the hub");
    hub.run(&format!("{add_host}; {RESUME}"));
    hub.until_it_is("Active");
    assert_eq!(second.finish(), [""; 0]);
}

fn canaries_lose_their_users(hub: &Hub, users: &Requests) {
    hub.enforce(CANARY);
    hub.push(2, "");
    assert_they_get(users, &[1, 2], 240);
    hub.run(STOP_CONTROLLERS);
    assert_they_get(users, &[1], 48);
    hub.until("konfidence status -n shop", "nobody on the hub would abort it");
    hub.start_controllers();
    assert_they_get(users, &[1, 2], 60);

    // Its check fails before the share would end.
    let copy = r"-l konfidence.cloud/copy --sort-by .metadata.creationTimestamp -o name | grep web | tail -n 1";
    hub.run(&format!(
        "{STOP_CONTROLLERS}; {EU} patch $({EU} get services {copy} | sed s/web/cart/) --type merge -p 'spec: {{selector: {{app: none}}}}'"
    ));
    let status = hub.until("konfidence status -n shop", "check it failed at");
    assert!(status.contains("check it has failed") && !status.contains("has passed"), "{status}");
    until_they_get(users, &[1], 20);

    hub.start_controllers();
    hub.push(3, "");
    assert_they_get(users, &[1, 3], 240);
    hub.run("kubectl -n shop-eu get rolebinding agent.eu -o yaml | grep -v 'uid:\\|resourceVersion:' >binding.yaml; kubectl delete -f binding.yaml");
    let abort = hub.run("! konfidence abort stage/eu -n shop 2>&1");
    assert!(abort.contains("has no permissions in the namespace shop-eu"), "{abort}");
    assert_they_get(users, &[1], 20);
    hub.run("kubectl create -f binding.yaml");
    hub.until_it_is("ActivationFailed");
}

fn rollbacks_need_no_hub(hub: &mut Hub, users: &Requests) {
    hub.enforce("");
    hub.push(4, "--wait");
    hub.enforce(KEEPING);
    hub.push(5, "--wait");
    assert_they_get(users, &[5], 20);
    hub.run(
        r#"curl -sSfk -X PATCH -H "Authorization: Bearer $(grep -o 'eyJ.*' eu.values.yaml)" -H 'Content-Type: application/merge-patch+json' \
            $HUB_URL/apis/konfidence.cloud/v1alpha1/namespaces/shop-eu/stages/eu/status -d '{"status": {"vectorHistory": ["elsewhere.example/vector:7.0.0"]}}'"#,
    );
    hub.refuses("konfidence rollback stage/eu -n shop --reason it --to 7.0.0", "choose one of 4.0.0, 1.0.0, or use");

    // Version 4 is kept, and version 1 has to start again.
    let worker = format!("{EU} exec deploy/worker -- sh -c 'echo $VERSION'");
    let script = hub.script(&format!(
        "{STOP_CONTROLLERS}
        konfidence --context eu status | grep '5.0.0 *5.0.0 *4.0.0'
        for version in 4 1; do
            {ROLL_BACK_THERE} --wait >said & sleep 4
            kubectl --context eu -n konfidence-system delete pods --all --wait=false
            wait $!; grep \"serves .*:$version.0.0\" said; until [ $({worker}) = $version ]; do sleep 1; done
        done"
    ));
    hub.server.while_stopped(|_| _ = crate::shell::run(&script)).unwrap();
    assert_they_get(users, &[1], 20);
    let forged = r#"[{"op": "replace", "path": "/spec/rollbacks/0/by", "value": "anna"}]"#;
    hub.refuses(&format!("{EU} patch anchor stage.eu --type json -p '{forged}'"), "has to name you as its author");

    hub.start_controllers();
    hub.until("konfidence history stage/eu -n shop", "without the hub (it burns)");
    hub.follow_rollback(1);
    assert_they_get(users, &[1], 8);
    hub.push(6, "--wait");
    assert_they_get(users, &[6], 20);
}

/// The record is restored without the objects of its copies, and with the addresses of another range.
fn a_rebuilt_cluster_gets_other_addresses(hub: &Hub) {
    let agent = "kubectl --context eu -n konfidence-system";
    hub.run(&format!(
        r#"{agent} scale deployment --all --replicas 0; {agent} wait pods --all --for delete --timeout 1m
        {EU} delete $({EU} get kustomizations -o name | grep copy); {EU} delete anchors --all
        {agent} get configmap shop-eu.application -o json | sed -E 's/"10\.[0-9]+\.([0-9]+\.[0-9]+\\")/"172.31.\1/g' | tee record.json | {agent} replace -f -
        grep -q 172.31 record.json; {agent} scale deployment --all --replicas 1"#
    ));
    hub.until(&format!("curl -sf -H 'Host: shop.example' node:{PORT}"), "web 6, cart 6");
    hub.until_it_is("Active");
}

#[test]
#[ignore = "a benchmark that runs on a node"]
fn measure_rollbacks() {
    let hub = Hub::with_sample();
    hub.enforce(KEEPING);
    compare("first response of a kept vector, without the hub against through it", |round| {
        [false, true].map(|has_hub| {
            hub.push(2 * round + u32::from(has_hub), "--wait");
            hub.link.cut(!has_hub);
            sleep(Duration::from_secs(12));
            let command = if has_hub { "konfidence rollback stage/eu -n shop --reason it" } else { ROLL_BACK_THERE };
            let time = std::thread::scope(|scope| {
                scope.spawn(|| hub.run(command));
                timed(|| until_it_answers(1, || through_gateway("shop.example")))
            });
            hub.link.cut(false);
            if !has_hub {
                hub.until("konfidence --context eu status -o json", r#""done""#);
                hub.follow_rollback(1);
            }
            hub.until_it_is("Active");
            time
        })
    });
}
