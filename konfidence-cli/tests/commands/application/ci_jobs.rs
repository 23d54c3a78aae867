//! What a team's CI job brings along: values, secrets, its own order of stages, and branches.

use serde_json::{Value, json};

use super::admin::Admin;
use super::layout::{INGRESS, SERVICE};
use super::{CHART, CONFIG, Work, assert_has, assert_refused};
use crate::support::eventually;

/// Shows the name of the release and all values.
const SHOWING: (&str, &str) = (
    "app/templates/a.yaml",
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Release.Name }} }, data: {values: {{ toJson .Values | quote }} }}",
);
const SET_UP: &str = "kubectl apply -f setup.yaml";

/// Returns a `konfidence.yaml` for the chart, in which `$R` is still to be filled in by [`FILL`].
fn chart_with(stages: &str) -> String {
    format!("{{project: shop, registry: 'http://REGISTRY', chart: app, stages: {stages}}}")
}

const FILL: &str = "sed -i \"s|REGISTRY|$R|\" konfidence.yaml; konfidence init --setup-only";

fn values(work: &Work, options: &str) -> Value {
    let objects = work.objects(&format!("konfidence render {options}"));
    serde_json::from_str(objects[0]["data"]["values"].as_str().unwrap()).unwrap()
}

#[test]
fn d220_values_are_for_all_stages_or_one_and_are_in_the_vector() {
    let config = chart_with("{dev: {set: {image.tag: old, hosts: [a, b]}}, prod: {}}");
    let files = [CHART, SHOWING, ("konfidence.yaml", &config), ("all.yaml", "{a: 1, b: 1}"), ("prod.yaml", "b: 2")];
    let Some(work) = Work::with(&files).map(Work::serving) else { return };
    work.sh(&format!("{FILL}; {SET_UP}")).ok();
    let options = "--values prod=prod.yaml --values all.yaml --set prod=replicas=3 --set-string replicas=1,image.tag=1.10 \
        --set 'dev=hosts[1]=c' --set-json 'prod=limits={\"cpu\":2}' --set args=-Dx=y";
    let common = json!({"a": 1, "args": "-Dx=y", "image": {"tag": "1.10"}});
    for (stage, own) in [
        ("dev", json!({"b": 1, "replicas": "1", "hosts": ["a", "c"]})),
        ("prod", json!({"b": 2, "replicas": 3, "limits": {"cpu": 2}})),
    ] {
        let mut expected = common.clone();
        expected.as_object_mut().unwrap().extend(own.as_object().unwrap().clone());
        assert_eq!(values(&work, &format!("--stage {stage} {options}")), expected);
    }
    assert_has(&work.sh("konfidence render --set prd=replicas=3").stderr, &["there is no stage prd"]);
    assert_has(&work.sh("konfidence render --set dev=a=3,prod=a=4").stderr, &["sets a value prod;"]);
    assert_refused(&work.sh("konfidence doctor --values prd=prod.yaml"), &["there is no stage prd"]);

    work.sh("konfidence push --wait --set-string image.tag=1.10").ok();
    let applied = work.sh("kubectl -n shop-dev get helmrelease konfidence -o jsonpath={.spec.values.image.tag}").ok();
    assert_eq!(applied, "1.10");
    assert_has(&work.sh("konfidence push --set-string image.tag=1.10").ok(), &["the registry already has"]);
    assert_has(&work.sh("konfidence push --set-string image.tag=1.11").ok(), &["published it"]);
}

#[test]
fn d220_a_large_number_is_printed_as_after_helms_own_option() {
    let pod = "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\nspec:\n  securityContext: {{ toJson .Values.user }}\n  \
        containers: [{name: web, image: 'web:{{ .Values.tag }}'}]";
    let config = chart_with("{dev: {}}");
    let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", pod), ("konfidence.yaml", &config)]) else { return };
    let rendered = work
        .sh("sed -i s/REGISTRY/localhost/ konfidence.yaml; konfidence render --set tag=1234567,user.runAsUser=1234567");
    assert_has(&rendered.ok(), &["web:1234567", "runAsUser: 1234567"]);
    work.write("app/values.schema.json", r#"{"properties": {"tag": {"type": "integer"}}}"#);
    assert_refused(&work.sh("konfidence render --set tag=1234567"), &["1234567 with an exponent", "| int64"]);
}

#[test]
fn d221_a_secret_on_the_command_line_is_refused_and_not_repeated() {
    let files = [CHART, SHOWING, ("env.yaml", "env: [{name: API_TOKEN, value: hunter2}]")];
    let Some(work) = Work::with(&files) else { return };
    let refused = |script: &str, path: &str| {
        let ended = work.sh(script);
        assert_refused(&ended, &[path, "fromCi.values", "konfidence secrets --stage"]);
        assert!(!format!("{}{}", ended.stdout, ended.stderr).contains("hunter2"), "{}", ended.stderr);
    };
    refused("init --set db.password=hunter2", "db.password");
    assert!(!work.folder.join("konfidence.yaml").exists());
    work.sh("init --secret licence --set prod=replicas=3,existingSecret=db").ok();
    assert_eq!([&values(&work, "")["replicas"], &values(&work, "--stage prod")["replicas"]], [&Value::Null, &json!(3)]);
    refused("konfidence render --set url=postgres://shop:hunter2@db", "url");
    refused("konfidence render --set licence=hunter2", "licence");
    refused("konfidence push --no-publish --set-string prod=db.password=hunter2", "stages.prod");
    refused("konfidence push --no-publish --values env.yaml", "env[0].value");
}

/// D224, D225, D226, D229
#[test]
fn a_hundred_secrets_reach_their_stage_and_nothing_else() {
    let many: Vec<_> = (0..100).map(|number| format!("  k{number}: ${{K{number}}}")).collect();
    let own =
        format!("db: {{url: 'postgres://shop:${{K0}}@db'}}\nimage: {{tag: '${{TAG}}'}}\nkeys:\n{}", many.join("\n"));
    let Some(work) = Work::with(&[CHART, SHOWING, ("app/values-dev.yaml", &own)]).map(Work::serving) else { return };
    let proposed = work.sh(&format!("init; {SET_UP}"));
    assert_has(&proposed.stderr, &["nothing fills in the value image.tag"]);
    assert_has(&proposed.ok(), &["stage dev: the value db.url", "stage dev: the value keys.k99"]);
    assert!(!work.sh("cat setup.yaml").ok().contains("konfidence-secrets"));
    assert_refused(&work.sh("konfidence push"), &["db.url and 100 more", "konfidence secrets --stage dev"]);

    let job = "for n in $(seq 0 99); do export K$n=\"hunter2,\\\\$n\"; done; exec 2>&1";
    assert_refused(&work.sh("K0=a K1= konfidence secrets --stage dev"), &["K1, ", "nothing was stored"]);
    let tried =
        work.sh(&format!("{job}; konfidence secrets --stage dev --dry-run; kubectl -n shop-dev get secrets")).ok();
    assert_has(&tried, &["would store db.url", "No resources found"]);
    let store = "konfidence secrets --stage dev --as anna";
    let printed =
        work.sh(&format!("{job}; {store}; konfidence push --wait --version 1.0.0; {store}; K7=new {store}")).ok();
    assert_has(&printed, &["dev serves", "has these secrets already", "stored keys.k7 in Secret"]);
    let read = "kubectl -n shop-dev get secret konfidence-ci-values -o 'jsonpath={.data.db\\.url}' | base64 -d";
    assert_eq!(work.sh(read).ok(), "postgres://shop:hunter2,\\0@db");

    let release = work.objects("kubectl -n shop-dev get helmrelease konfidence -o yaml").remove(0);
    assert_eq!(release["spec"]["valuesFrom"].as_array().unwrap().len(), 101);
    assert_eq!(release["spec"]["values"]["keys"], json!({}));
    let history = || work.sh("konfidence history stage/dev").stdout;
    eventually("the history has both", || history().contains("anna stored the secrets konfidence-ci-values/keys.k7\n"));
    assert_eq!(history().matches("anna stored the secrets").count(), 2);
    let stored = "for blob in $(oras manifest fetch --plain-http $R/application:1.0.0 | grep -o 'sha256:[0-9a-f]*'); do
        oras blob fetch --plain-http --output - $R/application@$blob | gzip -dcf; done; cat *.yaml; kubectl get gaterecords -n shop -o yaml";
    let stored = work.sh(stored).ok();
    assert!(stored.contains("keys.k99") && !format!("{stored}{printed}").contains("hunter2"));

    work.write("konfidence.yaml", &chart_with("{dev: {fromCi: {values: {password: hunter2}}}}"));
    let literal = work.sh("konfidence secrets --stage dev");
    assert_refused(&literal, &["password names no variable"]);
    assert!(!literal.stderr.contains("hunter2"));
}

#[test]
fn d227_an_adoption_copies_the_secrets_of_the_running_release() {
    let stage = "{namespace: live, release: shop-live, set: {env: [{name: KEY, value: '${KEY}'}]}, \
        fromCi: {values: {db.password: '${PASSWORD}', 'env[0].value': '${KEY}', unset: '${UNSET}'}}}";
    let config = chart_with(&format!("{{prod: {stage}}}"));
    let files = [CHART, SHOWING, ("konfidence.yaml", &config)];
    let Some(admin) = Work::with(&files).and_then(|work| Admin::start(work, &[])) else { return };
    admin.equip();
    admin.sh(&format!("{FILL}; {SET_UP}")).ok();
    let copy = "konfidence secrets --stage prod --from-release";
    assert_refused(&admin.sh(copy), &["live has no deployed Helm release shop-live"]);
    admin.sh("helm install shop-live app -n live --set 'db.password=hunter2,env[0].name=KEY,env[0].value=rye'").ok();
    assert_has(&admin.sh("konfidence push").stderr, &["other values for db.password, env", "--from-release"]);
    let copied = admin.sh(copy);
    assert_has(&copied.stderr, &["has no value unset"]);
    assert!(!copied.ok().contains("hunter2"));
    let pushed = admin.sh("konfidence push");
    assert_refused(&pushed, &["lacks the value unset from CI"]);
    assert!(!pushed.stderr.contains("would harm"), "{}", pushed.stderr);
}

#[test]
fn d224_a_secret_follows_its_entry_and_never_reaches_a_cluster_unfilled() {
    let env = "env: [{name: db.key, value: '${KEY}'}]";
    let Some(work) = Work::with(&[CHART, SHOWING, ("app/values-dev.yaml", env)]) else { return };
    let split = work.sh("init --set password=a,hunter2");
    assert_refused(&split, &["--set password", "comma"]);
    assert!(!split.stderr.contains("hunter2"));
    assert_has(&work.sh("init --set 'pw=$PW'").stderr, &["pw has a $NAME without braces"]);

    work.write("app/values-dev.yaml", &env.replace('[', "[{name: MODE, value: fast}, "));
    let shown = values(&work, "")["env"].clone();
    assert!(shown[0]["value"] == "fast" && shown[1]["value"] != "${KEY}", "{shown}");
    assert_has(&work.sh("konfidence render --set 'new=${NEW}'").stderr, &["nothing fills in the variable of new:"]);
    let moved = work.sh("sed -i s/name=db.key/0/ konfidence.yaml; konfidence render");
    assert_refused(&moved, &["now stands at env[1].value", "write env[name=db.key].value"]);

    let issuer = "{apiVersion: cert-manager.io/v1, kind: ClusterIssuer, metadata: {name: acme}, spec: {email: '{{ .Values.email }}'}}";
    work.write("app/templates/b.yaml", issuer);
    assert_refused(&work.sh("init --force --set 'email=${EMAIL}'"), &["ClusterIssuer acme", "unfilled"]);
}

#[test]
fn d224_no_inline_value_competes_with_a_secret() {
    let config = chart_with("{dev: {set: {mode: fast, token: ''}, secrets: {token: {name: own, key: token}}}}");
    let Some(work) = Work::with(&[CHART, SHOWING, ("konfidence.yaml", &config)]).map(Work::serving) else { return };
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: own}, data: {token: cnll}}";
    work.write("secret.yaml", &format!("---\n{secret}"));
    work.sh(&format!("{FILL}; {SET_UP}; kubectl -n shop-dev apply -f secret.yaml; konfidence push --wait")).ok();
    let release = work.objects("kubectl -n shop-dev get helmrelease konfidence -o yaml").remove(0);
    assert_eq!(release["spec"]["values"], json!({"mode": "fast"}));
}

/// D24, D227
#[test]
fn an_adoption_takes_a_generated_secret_but_no_switch_and_no_object_of_another_release() {
    let config = chart_with(
        "{prod: {namespace: live, release: shop, set: {token: ''}, secrets: {token: {name: own, key: token}, debug: {name: own, key: debug}}}}",
    );
    let files = [CHART, SHOWING, ("konfidence.yaml", &config)];
    let Some(admin) = Work::with(&files).and_then(|work| Admin::start(work, &[])) else { return };
    admin.equip();
    admin
        .sh(&format!(
            "{FILL}; {SET_UP}; helm install shop app -n live --set token=,debug=false
        kubectl -n live create secret generic own --from-literal token=rye --from-literal debug=false"
        ))
        .ok();
    assert_refused(&admin.sh("konfidence secrets --stage prod --from-release"), &["debug is a switch"]);
    assert_has(&admin.sh("konfidence push").stderr, &["other values for debug, so"]);
    let generated = "helm template shop app >all.yaml; sed -i 's/chart: app/manifests: all.yaml/; s/, release.*/}}}/' konfidence.yaml";
    assert_has(
        &admin.sh(&format!("{generated}; konfidence push")).stderr,
        &["ConfigMap shop belongs to the Helm release shop"],
    );
}

#[test]
fn d125_init_warns_of_a_hook_for_rollbacks() {
    let job = "{apiVersion: batch/v1, kind: Job, metadata: {name: flush, annotations: {helm.sh/hook: post-rollback}}}";
    let Some(work) = Work::with(&[CHART, SHOWING, ("app/templates/b.yaml", job)]) else { return };
    assert_has(&work.sh("init 2>&1").ok(), &["Job flush is a hook for rollbacks"]);
}

/// D228, D234
#[test]
fn a_job_stores_secrets_only_on_request_and_pushes_only_to_its_own_stage() {
    let from_ci = "values: {password: '${A}'}, secrets: {api: {key: '${A}'}}";
    let prod = format!(
        "from: push, pushers: [main], namespace: live, landscapeNamespace: shop-prod, fromCi: {{grant: true, {from_ci}}}"
    );
    let config = chart_with(&format!("{{dev: {{from: push, fromCi: {{{from_ci}}}}}, prod: {{{prod}}}}}"));
    let files = [CHART, SHOWING, ("konfidence.yaml", &config)];
    let Some(admin) = Work::with(&files).and_then(|work| Admin::start(work, &[])) else { return };
    admin.equip();
    let summary = admin.sh(&format!("kubectl create namespace live; {FILL}; konfidence setup --yes")).ok();
    assert_has(&summary, &["a push with --stage prod goes to prod after an approval", "write secrets api"]);
    let dev = "--as system:serviceaccount:shop:konfidence-push-dev";
    for stage in ["dev", "prod"] {
        let refused = admin.sh(&format!("A=rye konfidence secrets --stage {stage} {dev}"));
        assert_refused(&refused, &["`grant: true`", "nothing was stored"]);
    }
    let store = "A=rye konfidence secrets --stage prod --as main";
    assert_refused(&admin.sh(store), &["kubectl -n live create secret generic api", "nothing was stored"]);
    let stored = admin.sh(&format!("kubectl -n live create secret generic api --from-literal other=1; {store}")).ok();
    assert_has(&stored, &["key in Secret api of live", "password in Secret konfidence-ci-values of shop-prod"]);
    let read = "kubectl apply -f setup.yaml >&2; kubectl get secrets -A -o 'jsonpath={..data.other} {..data.key} {..data.password}'";
    assert_eq!(admin.sh(read).ok(), "MQ== cnll cnll");
    assert_eq!(admin.sh("kubectl -n shop get gaterecords -o jsonpath={..author.name}").ok(), "main");

    assert_has(&admin.sh("konfidence push --stage prod --as main").ok(), &["published it"]);
    let publish = format!("konfidence publish application-prod http://$R/dev/vector:1 {dev}");
    assert_refused(&admin.sh(&publish), &["vectortemplates/status"]);
    let push = admin.sh(&format!("konfidence push --stage prod --version 2.0.0 {dev}"));
    assert_refused(&push, &["the ServiceAccount konfidence-push-prod", "nothing was pushed"]);

    let append = "sed -i 's/}}$/, demo: {from: push}}}/' konfidence.yaml; konfidence init --setup-only >&2";
    let summary = admin.sh(&format!("{append}; konfidence setup --dry-run")).ok();
    assert_has(&summary, &["the policy prod has one approval for prod; it is only in the cluster"]);
}

/// D230, D231, D232
#[test]
fn two_regions_follow_one_staging_with_releases_of_their_own() {
    let Some(work) = Work::with(&[CHART, SHOWING]).map(Work::serving) else { return };
    assert_refused(&work.sh("init --from dev=prod"), &["stages.dev.from", "listed before dev"]);
    work.sh(&format!("init --stages staging,eu,us --from us=staging --release eu=shop-eu; {SET_UP}")).ok();
    let pushed = work.sh("konfidence push --wait").ok();
    assert_has(&pushed, &["staging serves", "eu: it waits for approval", "us: it waits for approval"]);
    work.sh("konfidence approve to-us-1 --as anna --wait; konfidence approve to-eu-1 --as anna --wait").ok();
    assert_eq!(work.sh("kubectl get helmreleases -A -o jsonpath={..releaseName}").ok(), "shop-eu shop shop");
}

/// D233, D235
#[test]
fn each_branch_releases_one_version_to_its_own_stage() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    work.sh(&format!("init --stages dev,staging,prod --from dev=push --from staging=push; {SET_UP}")).ok();
    assert_refused(&work.sh("konfidence push"), &["--stage dev"]);
    assert_refused(&work.sh("konfidence push --stage prod"), &["follows staging", "--hotfix prod"]);
    let dev = work.sh("konfidence push --stage dev --version 1.0.0 --wait").ok();
    assert_has(&dev, &["dev serves", "/shop/dev/vector:1.0.0"]);
    assert_eq!(work.sh("kubectl -n shop-staging get stage staging -o jsonpath={.spec.vector}").ok(), "");
    work.write("app/a.yaml", &CONFIG.replace("config}", "other}"));
    let staging = work.sh("konfidence push --stage staging --version 1.0.0 --commit abcdef1 --wait").ok();
    assert_has(&staging, &["staging serves", "/shop/staging/vector:1.0.0", "prod: it waits for approval"]);
    assert_has(&work.sh("konfidence diff to-prod-1").ok(), &["from commit abcdef1"]);

    work.sh(&format!("init --force --from prod=push --stages dev,prod; {SET_UP}")).ok();
    assert_has(&work.sh("konfidence push --stage prod --wait=1m").ok(), &["prod: it waits for approval"]);
    work.write("app/b.yaml", SERVICE);
    work.write("app/c.yaml", INGRESS);
    assert_refused(&work.sh("konfidence push --stage prod --no-publish"), &["shop.example in both dev and prod"]);
}

#[test]
fn d240_init_takes_the_charts_folder_and_names_the_release_as_the_project() {
    let Some(work) = Work::with(&[CHART, SHOWING]) else { return };
    work.sh("konfidence init app/Chart.yaml --project shop --registry registry.example/acme").ok();
    assert_eq!(work.objects("cat konfidence.yaml")[0]["chart"], json!({"path": "app", "release": "shop"}));
}
