//! Against `konfidence dev`, with its registry and its simulated Flux.

use serde_json::Value;

use super::{CHART, CONFIG, Work, assert_has, assert_refused};
use crate::support::eventually;

const SET_UP: &str = "kubectl apply -f setup.yaml";
/// A store, whose image is in the server's registry.
const STORE: &str = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {volumeClaimTemplates: [{}], \
    template: {spec: {containers: [{name: db, image: 'db:1'}]}}}}";

/// D13, D14, D17, D18
#[test]
fn the_page_takes_a_folder_through_dev_an_approval_and_prod() {
    let Some(work) = Work::with(&[]).map(Work::serving) else { return };
    let blocks = super::commands_of("Try it without a cluster");
    let script = blocks.collect::<String>().replace("localhost:5050/shop", "$R");
    let printed = work.sh(&format!("cp -R $SAMPLE/kustomize deploy\n{script}konfidence doctor")).ok();
    assert_has(
        &printed,
        &[
            "prod: it waits for approval",
            "prod/prod serves",
            "Deployment web\n",
            "image: busybox:1.38\n",
            "prod is updated in place",
        ],
    );
    let active = work.sh("kubectl get stages -A -o 'jsonpath={..active.vector}'").ok();
    assert_eq!(active.split(' ').filter_map(|it| it.rsplit(':').next()).collect::<Vec<_>>(), ["1.1.0", "1.0.0"]);
}

/// D7, D8, D10, D11
#[test]
fn the_same_input_is_the_same_vector_and_has_only_what_the_chart_uses() {
    let template = "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: \
        {read: {{ .Files.Get \"used.txt\" }}, made: made-{{ randAlpha 9 }} }}";
    let files = [
        CHART,
        ("app/templates/a.yaml", template),
        ("app/used.txt", "a"),
        ("app/.env", ""),
        ("app/.git/HEAD", ""),
        ("app/dump.sql", ""),
    ];
    let Some(work) = Work::with(&files).map(Work::serving) else { return };
    work.sh(&format!("init; {SET_UP}; echo 'plainSecrets: [db]' >>konfidence.yaml; konfidence push --version 1.0.0"))
        .ok();
    let again = work.sh("touch -d 2020-01-01 app/used.txt; konfidence push --version 1.0.0").ok();
    assert_has(&again, &["the registry already has", "latest vector of project shop already"]);
    assert_refused(&work.sh("echo b >app/used.txt; konfidence push --version 1.0.0"), &["other content", "--version"]);

    let layer = "layer() { oras blob fetch --plain-http --output - $R/$1@$(oras manifest fetch --plain-http $R/$1:$2 |
        grep -o 'sha256:[0-9a-f]*' | tail -n 1); }";
    let files = work.sh(&format!("{layer}; layer chart $(oras repo tags --plain-http $R/chart) | tar -tz")).ok();
    assert_eq!(files, "chart/Chart.yaml\nchart/templates/a.yaml\nchart/used.txt\n");
    let stored = work.sh(&format!("{layer}; layer application 1.0.0 | tar -xzO")).ok();
    assert!(stored.contains("<generated>") && !stored.contains("made-"), "{stored}");
    let next = work.sh("kubectl -n shop-dev wait stage dev --for condition=Ready; konfidence push --dry-run").ok();
    assert_has(&next, &["Secret db generates made anew with every upgrade"]);
}

/// D8
#[test]
fn no_secret_reaches_the_registry_beside_its_remedy() {
    let template = "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {a: '{{ .Values.password }}'} }";
    let files = [CHART, ("app/templates/a.yaml", template), ("app/values.yaml", "password: hunter2")];
    let Some(work) = Work::with(&files).map(Work::serving) else { return };
    work.sh(&format!("init --secret password; {SET_UP}")).ok();
    work.sh("for stage in dev prod; do kubectl -n shop-$stage create secret generic shop-values --from-literal=password=a; done
        konfidence push --version 1.0.0")
        .ok();
    let packed = work.sh("tag=$(oras repo tags --plain-http $R/chart)
        oras blob fetch --plain-http --output - $R/chart@$(oras manifest fetch --plain-http $R/chart:$tag |
            grep -o 'sha256:[0-9a-f]*' | tail -n 1) | tar -xzO chart/values.yaml");
    assert_eq!(packed.ok(), r#"{"password":""}"#);

    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: db-c92hhk85h4}, sops: {mac: x}, \
        stringData: {a: 'ENC[AES256_GCM,data:x]', b: hunter2}}";
    let Some(work) = Work::with(&[("app/a.yaml", secret)]).map(Work::serving) else { return };
    work.sh(&format!("init --sops-secret keys; {SET_UP}")).ok();
    work.sh("kubectl -n shop-dev create secret generic keys --from-literal=age.agekey=a").ok();
    assert_refused(&work.sh("konfidence push --dry-run"), &["the key b of Secret db-", "plainSecrets"]);
    let waived = work.sh("echo 'plainSecrets: [db]' >>konfidence.yaml; konfidence push --dry-run");
    assert!(!waived.stderr.contains("plainSecrets"), "{}", waived.stderr);
}

/// D9, D14, D15
#[test]
fn images_are_pinned_secrets_stay_hidden_and_a_rollback_of_a_store_warns() {
    let secret =
        |word| format!("{{apiVersion: v1, kind: Secret, metadata: {{name: db}}, stringData: {{password: {word}}}}}");
    let Some(work) = Work::with(&[("app/a.yaml", STORE), ("app/b.yaml", &secret("rye"))]).map(Work::serving) else {
        return;
    };
    let push = |tag| work.sh(&format!("konfidence push --wait --image db=$R/db:{tag}"));
    work.sh(&format!("init; {SET_UP}")).ok();
    assert_refused(&push(1), &["/shop/db:1 does not exist", "push it first"]);
    assert_refused(&work.sh("konfidence push --image web=web:2"), &["no such image", "db:1"]);

    work.sh("for tag in 1 2; do oras push --plain-http --annotation v=$tag $R/db:$tag; done").ok();
    assert_refused(&push(1), &["can read Secret db", "plainSecrets: [db]"]);
    work.sh("echo 'plainSecrets: [db]' >>konfidence.yaml").ok();
    assert_has(&push(1).stderr, &["whoever can read the registry can read Secret db"]);
    work.sh("konfidence approve to-prod-1 -n shop --as anna --wait").ok();
    work.write("app/b.yaml", &secret("spelt"));
    push(2).ok();
    let pinned = format!("/db:2@{}", work.sh("oras resolve --plain-http $R/db:2").ok().trim());
    let dialog = format!("curl -sS 'http://{}/p/shop/flows/to-prod?dialog=approve&of=to-prod-2'", work.console);
    eventually("the console has read the registry", || !work.sh(&dialog).ok().contains("being read"));
    for difference in [work.sh("konfidence diff to-prod-2 -n shop").ok(), work.sh(&dialog).ok()] {
        assert_has(&difference, &[&pinned, "Secret db", "It changes"]);
        assert!(!difference.contains("rye") && !difference.contains("spelt"), "{difference}");
    }
    assert_has(
        &work.sh("konfidence rollback stage/dev -n shop --as anna -m slow").stderr,
        &["StatefulSet db has a PVC", "/db:1@"],
    );
}

/// A Deployment whose claim is named `CLAIM`.
const WITH_CLAIM: &str = "{apiVersion: apps/v1, kind: Deployment, metadata: {name: db}, spec: {template: {spec: {containers: \
    [{name: db, image: 'db:1', volumeMounts: [{name: data, mountPath: /data}]}], \
    volumes: [{name: data, persistentVolumeClaim: {claimName: CLAIM}}]}}}}";
const PUSH: &str = "push() { konfidence push --no-pin --version \"$@\"; }";

/// Returns the command that gives the stage `dev` a policy with this `rollout`, and waits for the controller's verdict.
fn enforce(rollout: &str, verdict: &str) -> String {
    format!(
        "echo '---\n{{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {{namespace: shop, name: dev}}, spec: \
        {{target: {{landscape: dev, stages: [dev]}}, rollout: {rollout}}}}}' | kubectl apply -f -
        kubectl -n shop wait stagepolicy dev --for condition={verdict}"
    )
}

/// D172
#[test]
fn a_vector_without_a_version_is_shown_with_its_commit() {
    let Some(work) = Work::with(&[("app/a.yaml", &WITH_CLAIM.replace("CLAIM", "a"))]).map(Work::serving) else {
        return;
    };
    let commit = "git init -q; git add app; git -c user.name=a -c user.email=a@example.com commit -qm 'Mend <b>'";
    let pushed = work.sh(&format!("init; {SET_UP}; {commit}; konfidence push --no-pin --wait")).ok();
    let status = work.sh("konfidence status").ok();
    assert_has(&pushed, &["dev serves ", r#" ("Mend <b>")"#]);
    assert_has(&status, &[r#" ("Mend <b>") waits for approval"#]);
    assert!(!status.contains("/vector:"), "{status}");
    let page = format!("curl -sS http://{}/p/shop/stages/dev/dev", work.console);
    eventually("the console has the subject", || work.sh(&page).ok().contains(">Mend &lt;b&gt;<"));
}

#[test]
fn d107_the_impact_is_shown_before_a_release_or_an_approval() {
    let Some(work) = Work::with(&[("app/a.yaml", &WITH_CLAIM.replace("CLAIM", "a"))]).map(Work::serving) else {
        return;
    };
    work.sh(&format!(
        "{PUSH}; init; {SET_UP}; push 1.0.0 --wait; konfidence approve to-prod-1 -n shop --as anna --wait"
    ))
    .ok();
    work.write("app/a.yaml", &WITH_CLAIM.replace("CLAIM", "b"));
    let stop = ["will be stopped before its first change", "endangers data", "Deployment db"];

    let tried = work.sh(&format!("{PUSH}; push 2.0.0 --dry-run")).ok();
    assert_has(&tried, &[&stop[..], &["impact on dev", "impact on prod", "claimName: b"]].concat());
    let data: Value = serde_json::from_str(&work.sh(&format!("{PUSH}; push 2.0.0 --dry-run -o json")).ok()).unwrap();
    assert_eq!([&data["published"], &data["stages"][1]["stops"]], [false, true]);
    assert_eq!(work.sh("oras repo tags --plain-http $R/vector").ok(), "1.0.0\n");

    let pushed = work.sh(&format!("{PUSH}; push 2.0.0; konfidence promote to-prod 2.0.0 -n shop"));
    assert_has(&pushed.stderr, &[&stop[..], &["impact on dev, prod: "]].concat());
    let dialog = format!("curl -sS 'http://{}/p/shop/flows/to-prod?dialog=approve&of=to-prod-2'", work.console);
    eventually("the console has read the registry", || !work.sh(&dialog).ok().contains("being read"));
    for shown in [work.sh("konfidence diff to-prod-2 -n shop").ok(), work.sh(&dialog).ok()] {
        assert_has(shown.split_once("claimName: b").unwrap().0, &stop);
    }
}

/// D188, D189
#[test]
fn a_stop_holds_until_an_approver_accepts_it() {
    let Some(work) = Work::with(&[("app/a.yaml", &WITH_CLAIM.replace("CLAIM", "a"))]).map(Work::serving) else {
        return;
    };
    work.sh(&format!("{PUSH}; init; {SET_UP}; push 1.0.0 --wait; konfidence approve to-prod-1 --as anna --wait")).ok();
    work.write("app/a.yaml", &WITH_CLAIM.replace("CLAIM", "b"));
    let stopped = work.sh(&format!("{PUSH}; push 2.0.0 --wait"));
    assert_refused(&stopped, &["it was stopped before its first change", "[claim-unmounted]"]);
    let hash = &stopped.stderr.split_once("--accept ").unwrap().1[..8];
    work.sh(&format!("konfidence retry stage/dev --as anna --accept {hash}; kubectl -n shop wait --for create vectorpromotion/to-prod-2")).ok();

    let dialog = format!("curl -sS 'http://{}/p/shop/flows/to-prod?dialog=approve&of=to-prod-2'", work.console);
    eventually("the console has read the registry", || !work.sh(&dialog).ok().contains("being read"));
    assert_has(
        &work.sh(&dialog).ok(),
        &["Approving alone does not accept", &format!("name=\"accept\" value=\"{hash}\"")],
    );
    work.sh(&format!(
        "curl -fsS http://{}/konfidence/v1/projects/shop/promotions/to-prod-2/approve -H 'If-Match: *' \
        -H 'Content-Type: application/json' -d '{{\"accept\": \"{hash}\"}}'
        kubectl -n shop-prod wait stage prod --for jsonpath={{.status.active.vector}}=http://$R/vector:2.0.0",
        work.console
    ))
    .ok();
}

/// D108, D109
#[test]
fn a_push_waits_for_a_rollout_loses_its_place_or_replaces_it() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    let approval = enforce("{steps: [{traffic: 100, approval: true}]}", "Ready");
    work.sh(&format!("{PUSH}; init --stages dev; {SET_UP}; push 1.0.0 --wait; {approval}; push 2.0.0")).ok();
    let until_it_asks_for = |version: &str| {
        let asked = format!("jsonpath={{.spec.vector}}=http://$R/vector:{version}");
        work.sh(&format!("kubectl -n shop-dev wait stage dev --for {asked}")).ok();
    };
    until_it_asks_for("2.0.0");

    let race =
        "push 3.0.0 --wait=10m 2>log & until grep -q -e --replace log; do kill -0 $!; sleep 0.2; done; push 4.0.0";
    let lost = work.sh(&format!("{PUSH}; {race}; wait $! || tail -n 1 log")).ok();
    assert_has(&lost, &["push again with --replace", "4.0.0 was published after 3.0.0", "has taken its place"]);

    assert_has(&work.sh(&format!("{PUSH}; push 5.0.0 --replace")).ok(), &["aborted the rollout of", "2.0.0 in dev"]);
    until_it_asks_for("5.0.0");
}

#[test]
fn d109_an_invalid_policy_ends_the_wait() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    let weighted = enforce("{steps: [{traffic: 20, approval: true}]}", "Ready=false");
    work.sh(&format!("{PUSH}; init --stages dev; {SET_UP}; push 1.0.0 --wait; {weighted}")).ok();
    let ended = work.sh(&format!("{PUSH}; push 2.0.0 --wait=10m"));
    assert_refused(&ended, &["dev does not take", "policy dev is invalid"]);
}

#[test]
fn d12_d18_nothing_is_pushed_to_a_cluster_that_is_not_set_up() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    assert_refused(&work.sh("init; konfidence push"), &["kubectl apply -f setup.yaml"]);
    work.sh("sed /adoptable-by/d setup.yaml | kubectl apply -f -").ok();
    let remedy = "kubectl label namespace shop-prod konfidence.cloud/adoptable-by=shop";
    assert_refused(&work.sh("konfidence push"), &["has not consented", remedy]);
    let doctor = work.sh("konfidence doctor");
    assert_refused(&doctor, &["found a lack"]);
    assert_has(&doctor.stdout, &[remedy]);
    assert_eq!(work.sh("oras repo ls --plain-http ${R%/*}").stdout, "");

    work.sh(SET_UP).ok();
    eventually("the doctor is content", || work.sh("konfidence doctor").code == Some(0));
}
