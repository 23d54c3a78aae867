//! Two projects in the namespace `default`, beside applications that Konfidence does not release.

mod figures;

use std::thread;
use std::time::Duration;

use crate::applications;
use crate::applications::sample::{Requests, request, request_at};
use crate::applications::side_by_side::{PORT, create_gateway};
use crate::shell::{run, until};

const PAUSE: Duration = Duration::from_millis(500);
/// What both projects have from their second version on.
const GROWN: &str = "'hasDatabase: true' \"hook: $NAME-job\"";
const WITH_EXTRA: &str = "\"service: $NAME-extra\"";

/// Returns a script of the team `name`, with the commands of `tests/node/neighbours/team.sh`.
pub(crate) fn script(name: &str, namespace: &str, commands: &str) -> String {
    format!(
        "exec 2>&1; REPOSITORY=${{REPOSITORY:-$PWD}} NAME={name} NAMESPACE={namespace}
        source $REPOSITORY/tests/node/neighbours/team.sh\n{commands}"
    )
}

#[track_caller]
fn team(name: &str, commands: &str) -> String {
    run(&script(name, "default", commands))
}

/// Runs the commands for both projects at the same time, and checks that each prints `expected`.
#[track_caller]
fn both(commands: &str, expected: &str) -> [String; 2] {
    let printed = thread::scope(|scope| {
        ["shop", "wiki"].map(|name| scope.spawn(move || team(name, commands))).map(|it| it.join().unwrap())
    });
    assert!(printed.iter().all(|it| it.contains(expected)), "{commands}\nhas to print {expected:?}: {printed:#?}");
    printed
}

fn versions_of_the_others() -> String {
    run(
        "kubectl get deploy/blog svc/blog job/blog-job sts/postgres-db svc/postgres-db pod/postgres-db-0 pvc/data-postgres-db-0 \
        -o 'jsonpath={.items[*].metadata.resourceVersion}'; kubectl get namespace default -o 'jsonpath= {.metadata.resourceVersion}'",
    )
}

/// Returns clients that fail on the answer of another application.
fn clients_of(name: &'static str, ask: impl Fn() -> Result<String, String> + Clone + Send + 'static) -> Requests {
    Requests::of(1, PAUSE, move || ask().and_then(|body| if body.starts_with(name) { Ok(body) } else { Err(body) }))
}

fn until_both_answer(version: u32) {
    for name in ["shop", "wiki"] {
        until(
            &format!("kubectl get --raw /api/v1/namespaces/default/services/{name}:80/proxy/"),
            &format!("{name} {version}"),
        );
    }
}

/// D170, D202, D206, D210
#[test]
#[ignore = "runs on a node"]
fn two_projects_share_default_with_their_neighbours() {
    applications::install();
    create_gateway();
    team("postgres", "login; files 'hasFrontEnd: false' 'hasDatabase: true'; plainly --wait");
    team("blog", "files 'hook: blog-job'; plainly --wait");
    both("files; plainly; k rollout status deployment/$NAME", "successfully");
    let mut clients = Vec::from(["shop", "wiki", "blog"].map(|name| {
        let address = run(&format!("kubectl get service {name} -o jsonpath={{.spec.clusterIP}}"));
        until(&format!("curl -sf {address}"), name);
        clients_of(name, move || request(&address))
    }));
    let others = versions_of_the_others();

    adopt();
    clients.push(clients_of("shop", || request_at(("node", PORT), "shop.example")));
    both(&format!("release 2 {GROWN} {WITH_EXTRA}"), "dev serves");
    let stores = "kubectl get pods shop-db-0 wiki-db-0 -o 'jsonpath={.items[*].metadata.uid} {..restartCount}'";
    let first_stores = run(stores);
    abort_and_roll_back();
    take_names_of_neighbours();
    nothing_moves_and_nobody_enters();

    both("kf detach stage/dev --ca-file $REGISTRY_CA", "is detached");
    until_both_answer(8);
    assert_eq!(run(stores), first_stores);
    both("files 'version: 9' 'hasDatabase: true'; plainly", "");
    until_both_answer(9);
    assert_eq!(clients.into_iter().flat_map(Requests::finish).collect::<Vec<_>>(), [""; 0]);
    assert_eq!(versions_of_the_others(), others);
}

/// `wiki` is updated in place, and `shop` side by side with a weighted step.
fn adopt() {
    both("init --stages dev --namespace dev=default; grep landscapeNamespace konfidence.yaml", "-dev");
    team(
        "shop",
        r"sed -i 's|^    namespace: default|&\n    route: {gateway: edge/public, hosts: [shop.example], paths: {/: shop}}|' konfidence.yaml
        echo 'sideBySide: [shop]' >>konfidence.yaml; konfidence init --setup-only",
    );
    let [shop, wiki] = both(
        r#"konfidence setup --yes --ca-file $REGISTRY_CA; kubectl -n $NAME-dev annotate stage dev konfidence.cloud/drain-period=8s
        ! stop=$(release 1 2>&1); echo "$stop"; accept dev "$stop""#,
        "shared, and left as it is: default",
    );
    assert!(shop.contains("of the Helm release shop: Deployment shop, Service shop\n"), "{shop}");
    assert!(wiki.contains("as after `kubectl apply`: Deployment wiki, Service wiki\n"), "{wiki}");
    until(&format!("curl -sf -H 'Host: shop.example' node:{PORT}"), "shop 1");
    run("konfidence install --yes --set 'domains.application.sharedNamespaces={default}'
        kubectl apply -f - <<<'---
{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {namespace: shop, name: steps}, spec: {target: {landscape: dev},
  rollout: {steps: [{traffic: 50, duration: 5s, checks: [it]}], checks: [{name: it, http: {service: shop, path: /}}]}}}'
        kubectl -n shop wait stagepolicy steps --for condition=Ready --timeout 2m");
}

fn abort_and_roll_back() {
    let abort = format!(
        "! release 3 {GROWN} {WITH_EXTRA} 'crashes: true' >said 2>&1 &
        until grep -qs 'cannot start' said; do sleep 1; done; kf abort stage/dev --reason 'it crashes'; wait; cat said"
    );
    let [shop, wiki] = both(&abort, "it crashes");
    assert!(!shop.contains("wiki") && !wiki.contains("shop"), "each sees only its own pods: {shop}\n{wiki}");
    both(&format!("release 4 {GROWN} {WITH_EXTRA}; kf rollback stage/dev --reason slow --wait"), "back to vector 2");
    until_both_answer(2);
}

fn take_names_of_neighbours() {
    both(&format!("! release 5 'service: blog' {GROWN}"), "Service blog exists, and belongs to the Helm release blog");
    both(&format!("! release 6 'hook: blog-job' {GROWN} {WITH_EXTRA}"), "Job blog-job");
    both(&format!("! release 7 'isLoose: true' {GROWN} {WITH_EXTRA}"), "[shared-selector]");
    // A further Helm release takes the second Service over, and the project drops it.
    let dropped = format!(
        "k annotate --overwrite service $NAME-extra meta.helm.sh/release-name=mail meta.helm.sh/release-namespace=default
        k patch service $NAME-extra --field-manager helm --type json -p '[{{\"op\": \"replace\", \"path\": \"/spec/selector\", \"value\": {{\"app\": \"mail\"}}}}]'
        release 8 {GROWN}; k get service $NAME-extra -o jsonpath={{.spec.selector}}"
    );
    both(&dropped, r#"{"app":"mail"}"#);
}

/// D204, D205
fn nothing_moves_and_nobody_enters() {
    run("kubectl create namespace elsewhere");
    for edit in
        ["s/ namespace: default/ namespace: elsewhere/", "s/landscapeNamespace: .*/landscapeNamespace: elsewhere/"]
    {
        let printed = team(
            "shop",
            &format!(
                "cp -R . ../moved; cd ../moved; sed -i '{edit}' konfidence.yaml; konfidence init --setup-only >/dev/null
                ! konfidence setup --yes; ! konfidence push; rm -r ../moved"
            ),
        );
        assert!(printed.contains("konfidence detach") && printed.contains("nothing was changed"), "{printed}");
    }
    let as_controllers = "kubectl --as system:serviceaccount:konfidence-system:konfidence-controllers";
    let moved = run(&format!(
        r#"! {as_controllers} -n shop-dev patch helmrelease konfidence --type merge -p '{{"spec": {{"storageNamespace": "elsewhere"}}}}' 2>&1"#
    ));
    assert!(moved.contains("stays in its own namespace and its Helm release"), "{moved}");

    // This project's admin can write its DeploymentTarget, but no Role in `default`.
    team(
        "guest",
        r#"files; init --stages dev --namespace dev=default
        awk -v RS='\n---\n' '!/\n  namespace: default/ {print "---\n" $0}' setup.yaml | kubectl apply -f -
        konfidence push --no-publish --version 1; kf publish application 1"#,
    );
    until("konfidence explain stage/dev -n guest-dev", "konfidence-deployer of guest-dev may deploy to default");
    assert_eq!(run("kubectl -n guest-dev get helmreleases,ocirepositories -o name"), "");
    let entering = run(&format!(
        "! kubectl -n shop-dev get helmrelease konfidence -o json | grep -v '\"resourceVersion\"\\|\"uid\"' |
            sed 's/\"namespace\": \"shop-dev\"/\"namespace\": \"guest-dev\"/' | {as_controllers} create -f - 2>&1"
    ));
    assert!(entering.contains("in one in which the ServiceAccount konfidence-deployer has permissions"), "{entering}");
}
