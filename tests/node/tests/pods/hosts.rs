//! Two landscapes on one listener of the real Traefik, set up as `docs/routing/guide.md` says.

use std::collections::BTreeSet;
use std::thread;
use std::time::Duration;

use crate::clients::{Clients, Door, browser_on, until_served};
use crate::guide::{self, blocks_of};
use crate::project::Project;
use crate::shell::{attempt, run, until};

const PAGE: &str = include_str!("../../../../docs/routing/guide.md");
const PAUSE: Duration = Duration::from_millis(300);

/// The Gateway that the cluster has, and an edge on it for the inner Gateway of `north`.
const GATEWAY: &str = "kubectl create namespace edge
openssl req -config /dev/null -x509 -newkey rsa:2048 -nodes -keyout $TMPDIR/edge.key -out $TMPDIR/edge.crt -subj /CN=edge \
    -addext 'subjectAltName=DNS:*.south.example' -addext basicConstraints=critical,CA:false
kubectl -n edge create secret tls edge --cert $TMPDIR/edge.crt --key $TMPDIR/edge.key
kubectl apply -f - <<END
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {namespace: edge, name: public}
spec:
  gatewayClassName: traefik
  listeners:
  - {name: http, protocol: HTTP, port: 8010, allowedRoutes: {namespaces: {from: All}}}
  - {name: https, protocol: HTTPS, port: 8443, hostname: '*.south.example', allowedRoutes: {namespaces: {from: All}}, tls: {certificateRefs: [{name: edge}]}}
---
{apiVersion: v1, kind: Service, metadata: {namespace: traefik, name: north}, spec: {selector: {app: traefik}, ports: [{name: http, port: 8011}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: traefik, name: north}
spec:
  parentRefs: [{namespace: edge, name: public}]
  hostnames: [dev.north.example]
  rules:
  - filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-konfidence-stage, value: dev}]}}]
    backendRefs: [{name: north, port: 8011}]
END";

/// Runs the commands of a section of the guide for `project`.
fn follow(heading: &str, project: &Project) -> String {
    run(&blocks_of(PAGE, heading, "sh")[0].replace("shop", project.name))
}

/// Releases `good`, and aborts `bad` in its weighted step.
fn release_and_abort(it: &Project, door: Door, [first, good, bad]: [&str; 3]) {
    let name = it.name;
    run(&format!(
        "kubectl apply -f - <<END
apiVersion: konfidence.cloud/v1alpha1
kind: StagePolicy
metadata: {{namespace: {name}, name: canary}}
spec:
  target: {{landscape: lab, stages: [dev]}}
  rollout:
    steps: [{{traffic: 0, approval: true, checks: [answers]}}, {{traffic: 50, approval: true}}]
    checks: [{{name: answers, http: {{server: public, path: /web}}}}]
END
        kubectl -n {name} wait stagepolicy canary --for condition=Ready --timeout 2m"
    ));
    let clients = Clients::pausing(door, PAUSE);
    let curl = |preview: &str| {
        format!("curl -sf -H 'Host: {}' -H 'x-konfidence-preview: {preview}' http://node:8010/web", door.host)
    };
    for (old, new, end) in [(first, good, "continue stage/dev --step 2"), (good, bad, "abort stage/dev -m no")] {
        let id = it.release(new, "");
        let explained = until(&format!("konfidence -n {name}-lab explain stage/dev"), "check answers has passed");
        let secret = explained.split("x-konfidence-preview: ").nth(1).unwrap().split('`').next().unwrap();
        assert!(
            run(&curl(secret)).contains(&format!("web: {new}")) && run(&curl(&id)).contains(&format!("web: {old}"))
        );
        assert_eq!(BTreeSet::from_iter(clients.take()), [old.to_owned()].into());

        run(&format!("konfidence -n {name} continue stage/dev --step 1"));
        clients.until_all_see(new);
        clients.until_all_see(old);
        if !door.may_lack_id {
            let mut browser = browser_on(door, new);
            (0..10).for_each(|_| assert_eq!(browser(), new));
        }
        run(&format!("konfidence -n {name} {end}"));
        // The preview goes with the same write as the weights.
        until(&format!("{} -i | sed -n 's/^X-Konfidence-Preview/marked/p' | wc -l", curl(secret)), "0");
        clients.until_all_see(good);
        assert_eq!(BTreeSet::from_iter(clients.take()), [old, new].map(str::to_owned).into());
    }
    clients.finish(&[good]);
}

/// R100, R103, R106, R107, R108
#[test]
#[ignore = "runs on a node"]
fn two_stages_of_one_name_share_a_listener_with_either_split() {
    guide::install();
    run(GATEWAY);
    let (north, south) = (Project::create("north", 8011, "flux", ""), Project::create("south", 8012, "flux", ""));
    let [north_door, south_door] = [("dev.north.example", false), ("dev.south.example", true)]
        .map(|(host, may_lack_id)| Door { port: 8010, host, stage: "dev", may_lack_id });
    follow("Give a stage a host name", &south);
    follow("Choose the split", &south);
    north.release("1.0.0", "");
    south.release("2.0.0", "");
    until_served(north_door, "1.0.0");
    until_served(south_door, "2.0.0");

    let clients = Clients::pausing(north_door, PAUSE);
    follow("Give a stage a host name", &north);
    until("curl -s -o /dev/null -w '%{http_code}' -H 'x-konfidence-stage: dev' http://node:8011/web", "404");
    run("kubectl -n traefik delete httproute north");
    clients.finish(&["1.0.0"]);

    thread::scope(|scope| {
        scope.spawn(|| release_and_abort(&north, north_door, ["1.0.0", "1.1.0", "1.2.0"]));
        release_and_abort(&south, south_door, ["2.0.0", "2.1.0", "2.2.0"]);
    });

    let doctor = blocks_of(PAGE, "Try your Gateway", "sh")[0].replace("shop", "south");
    let found = run(&format!("{} --address https://node:8443 --ca-file $TMPDIR/edge.crt", doctor.trim()));
    eprintln!("{found}");
    assert_eq!(found.lines().filter(|line| line.starts_with("ok ")).count(), 6);
    let refused = attempt(
        "konfidence doctor -n south-lab --gateway north-lab/konfidence-router --host a.example --address http://node:8011",
    );
    assert!(refused.as_ref().is_err_and(|said| said.contains("admits routes of namespace south-lab")), "{refused:?}");
    until("kubectl get pods,services,httproutes -A -l konfidence.cloud/doctor -o name | wc -l", "0");
}
