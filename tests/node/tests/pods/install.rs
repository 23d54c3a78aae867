//! `konfidence install` and `konfidence setup`, outside of the checkout (D144, D145).

use std::env;
use std::time::Duration;

use crate::applications::figures::{compare, timed};
use crate::applications::sample::{Requests, request};
use crate::applications::{PAGE, create_namespace};
use crate::guide::blocks_of;
use crate::shell::{AGREEING, attempt, run};

const OLD_CHART: &str = "tests/released/data/9967c93/chart.tgz";

/// Goes to the user's folder. The README's registry has a public authority, and a released command knows its image.
const OUTSIDE: &str = r#"mkdir -p $TMPDIR/team/deploy; cd $TMPDIR/team
    konfidence() {
        [ $1 != install -o -n "$KONFIDENCE_RELEASED" ] || [[ $* = *--image* ]] || set -- "$@" --image $KONFIDENCE_IMAGE:$KONFIDENCE_TAG
        [[ ! $1 =~ ^(install|init|setup)$ ]] || set -- "$@" --ca-file $REGISTRY_CA
        command ${KONFIDENCE_RELEASED:-konfidence} "$@" 2>&1 < <(yes)
    }
    "#;

const APPLICATION: &str = r#"cat >deploy/web.yaml <<END
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}}, template: {
  metadata: {labels: {app: web}}, spec: {imagePullSecrets: [{name: registry-login}], terminationGracePeriodSeconds: 5, containers: [
    {name: web, image: "$BUSYBOX", readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1},
     command: [sh, -c, "echo web 1 >/tmp/index.html; httpd -f -p 8080 -h /tmp"]}]}}}}
END
    "#;

const REVISION: &str =
    "kubectl -n konfidence-system get secrets -l owner=helm,status=deployed -o jsonpath={..labels.version}";

#[track_caller]
fn user(script: &str) -> String {
    run(&format!("{OUTSIDE}{script}"))
}

#[track_caller]
fn refuses(script: &str, parts: &[&str]) {
    let printed = attempt(&format!("{OUTSIDE}{script}")).unwrap_err();
    assert!(parts.iter().all(|part| printed.contains(part)), "{parts:?}\n{printed}");
}

fn clients() -> Requests {
    let address = run("kubectl -n shop-prod get service web -o jsonpath={.spec.clusterIP}");
    Requests::of(2, Duration::from_millis(100), move || request(&address))
}

/// D133
#[test]
#[ignore = "runs on a node"]
fn five_commands_reach_prod_and_a_mistake_changes_nothing() {
    let install = "konfidence install --registry $REGISTRY";
    let wrong = r#"echo '{"auths": {"registry.test": {"auth": "YTpi"}}}' >config.json; DOCKER_CONFIG=$PWD"#;
    refuses(&format!("{wrong} {install}"), &["refuses your credentials", "docker login registry.test"]);
    refuses(&format!("{install} --image $KONFIDENCE_IMAGE:typo"), &["konfidence:typo does not exist"]);
    refuses(&format!("DOCKER_CONFIG=$PWD/none {install}"), &["the image needs credentials"]);
    assert_eq!(run("kubectl get namespace konfidence-system --ignore-not-found"), "");

    let commands = blocks_of(PAGE, "In short", "sh")[0];
    assert_eq!(commands.lines().count(), 5);
    let printed = user(&format!(
        "{APPLICATION}{}",
        commands
            .replace("registry.example.com", "$REGISTRY")
            .replace(concat!(":", env!("CARGO_PKG_VERSION")), ":$KONFIDENCE_TAG")
    ));
    eprintln!("{printed}");
    assert!(!printed.contains(&env::var("REGISTRY_PASSWORD").unwrap()), "{printed}");
    assert_eq!(run("kubectl get --raw /api/v1/namespaces/shop-prod/services/web:80/proxy/"), "web 1\n");
    let requests = clients();

    refuses(
        "kubectl -n shop-dev run root --image $BUSYBOX --overrides '{\"spec\": {\"hostPID\": true}}'",
        &["violates PodSecurity \"baseline"],
    );
    assert!(user(install).contains("is up to date"));
    assert_eq!(run(REVISION), "1");

    let values = "helm get values konfidence -n konfidence-system";
    let before = run(values);
    refuses(&format!("{install} --image $BUSYBOX --timeout 25s"), &["does not run", "run this again"]);
    assert_eq!(run(values), before);

    // A further authority is added, and what was deleted comes back.
    user(
        "kubectl -n konfidence-system delete secret/registry-login deployment/konfidence-controllers
        openssl req -x509 -newkey ed25519 -nodes -keyout other.key -out other.crt -subj /CN=other
        command ${KONFIDENCE_RELEASED:-konfidence} install --yes --ca-file other.crt",
    );
    let stored =
        "kubectl -n konfidence-system get secrets registry-ca registry-login -o 'jsonpath={..ca\\.crt}' | base64 -d";
    assert_eq!(run(stored).matches("BEGIN CERTIFICATE").count(), 2);

    run("kubectl -n konfidence-system label deployment konfidence-controllers helm.toolkit.fluxcd.io/name=ours");
    refuses(install, &["Flux's HelmRelease ours manages", "--export"]);

    run("helm uninstall konfidence -n konfidence-system --wait; kubectl delete namespace konfidence-system; sleep 5");
    assert_eq!(requests.finish(), [""; 0]);
}

/// Returns the guide of 9967c93, and the beginning of a script in which its programs are those of `KONFIDENCE_BASELINE`.
fn old_guide() -> (&'static str, String) {
    let guide = run("git show 9967c93:docs/application/guide.md").replace("deploy/chart", OLD_CHART).leak();
    let baseline = env::var("KONFIDENCE_BASELINE")
        .unwrap_or_else(|_| panic!("set KONFIDENCE_BASELINE to the programs of 9967c93"));
    run(&format!(
        "node-image push $KONFIDENCE_IMAGE:baseline /konfidence-controllers {baseline}/konfidence-controllers"
    ));
    (guide, format!("PATH={baseline}:$PATH KONFIDENCE_TAG=baseline\n"))
}

#[test]
#[ignore = "runs on a node, after the test above"]
fn a_release_of_9967c93_is_upgraded_under_requests_and_keeps_its_values() {
    let (guide, old) = old_guide();
    let install = blocks_of(guide, "1.", "sh").concat().replace("--wait", "--wait --set replicas=1");
    run(&format!("{old}{install}"));
    let requests = clients();
    user("konfidence install");
    let ready = "kubectl -n konfidence-system get deployment konfidence-controllers -o 'jsonpath={.status.readyReplicas} {..image}'";
    let ready = run(ready);
    assert!(ready.starts_with("1 ") && !ready.contains("baseline"), "{ready}");
    assert_eq!(run(REVISION), "2");

    user("sed -i 's/web 1/web 2/' deploy/web.yaml; konfidence push --wait; konfidence approve to-prod-2 --wait");
    assert_eq!(run("kubectl get --raw /api/v1/namespaces/shop-prod/services/web:80/proxy/"), "web 2\n");
    assert_eq!(requests.finish(), [""; 0]);
}

/// The first four sections of the guide, and those of 9967c93 with its programs.
#[test]
#[ignore = "a benchmark that runs on a node"]
fn measure_the_way_to_prod() {
    run("node-postgres 16");
    let (guide, old) = old_guide();
    compare("from an empty cluster to prod", |_| {
        [(PAGE, AGREEING), (guide, &old)].map(|(page, beginning)| {
            ["shop-dev", "shop-prod"].into_iter().for_each(create_namespace);
            let script = ["1.", "2.", "3.", "4."].map(|heading| blocks_of(page, heading, "sh").concat()).concat();
            let time = timed(|| drop(run(&format!("{beginning}{script}"))));
            run("kubectl delete namespace shop
                helm uninstall konfidence -n konfidence-system --wait
                kubectl delete namespaces konfidence-system shop-dev shop-prod
                kubectl get crds -o name | grep -E 'konfidence|syntasso|kokumi' | xargs kubectl delete");
            time
        })
    });
}
