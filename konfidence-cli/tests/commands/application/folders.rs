//! What teams' own folders contain is released, named or refused.

use serde_json::json;

use super::layout::{SERVICE, WEB};
use super::{CHART, CONFIG, Work, assert_has, assert_refused};

const JOB: &str = "{apiVersion: batch/v1, kind: Job, metadata: {name: migrate}, spec: {template: {spec: {containers: [{name: a, image: a}]} } } }";

/// Returns the Deployment `web` with further fields of its container.
fn web(fields: &str) -> String {
    WEB.replace("image: web", &format!("image: web, {fields}"))
}

/// D121, D123, D130, D131, D256
#[test]
fn what_would_be_misread_is_named_and_its_lookalike_is_not() {
    let live = |value: &str| {
        web(&format!("env: [{{name: DB_HOST, value: {value}}}]")).replacen("web", "web, namespace: live", 1)
    };
    let sealed = "{apiVersion: bitnami.com/v1alpha1, kind: SealedSecret, metadata: {name: a, namespace: live}}";
    let sops = "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {a: 'ENC[AES256_GCM,data:x]'}, sops: {mac: x}}";
    let generated = r#"{apiVersion: v1, kind: Secret, metadata: {name: a}, data: {a: "RU5DW0FFUzI1\nNl9HQ00sXQ=="}}"#;
    let migrating =
        WEB.replace("containers", "initContainers: [{name: a, image: web, command: [rake, 'db:migrate']}], containers");
    let restart =
        JOB.replace("migrate", "nightly").replace("image: a", "image: a, args: [rollout, restart, deploy/web]");
    for (object, options, warning) in [
        (&*live("db.live"), "", "Deployment web calls db.live"),
        (&live("db.lively"), "", ""),
        (sealed, "", "SealedSecret a is sealed for it"),
        (&WEB.replace("image: web", "image: 'web:${TAG}'"), "", "nothing fills in ${TAG}"),
        (&web("args: ['${HOME}']"), "", ""),
        (&web("env: [{name: A, value: 'a-{{ x }}'}]"), "", "nothing fills in {{ x }}"),
        (&WEB.replacen("web", "web, annotations: {vault.example/file: 'a={{ .x }}'}", 1), "", ""),
        (sops, "", "--sops-secret"),
        (sops, "--sops-secret keys", ""),
        (generated, "--sops-secret keys", "write a Secret that SOPS encrypts as a manifest"),
        (&web("env: [{name: A, value: '#{Token}#'}]"), "", "nothing fills in #{Token}#"),
        (&JOB.replace("migrate", "drop, annotations: {helm.sh/hook: pre-delete}"), "", "the hook pre-delete of Helm"),
        (&web("env: [{name: OIDC_CLIENT_SECRET, value: c2VjcmV0MTIz}]"), "", "the variable OIDC_CLIENT_SECRET"),
        (&web("env: [{name: EXISTING_SECRET_KEY, value: password}]"), "", ""),
        (&migrating, "--side-by-side=web", "a copy does that before its checks"),
        (&[WEB, &restart].join("\n---\n"), "--side-by-side", "Job nightly names Deployment web"),
    ] {
        let Some(work) = Work::with(&[("app/a.yaml", object), ("app/b.yaml", SERVICE)]) else { return };
        let ended = work.sh(&format!("init {options}"));
        assert!(
            ended.stderr.contains(warning) && ended.stderr.is_empty() == warning.is_empty(),
            "{object}\n{}",
            ended.stderr
        );
        ended.ok();
    }
}

#[test]
fn files_that_no_stage_reads_are_named_and_short_forms_are_accepted() {
    let files = [
        ("app/dev/a.yaml", CONFIG),
        ("app/dev/deployment.tpl", WEB),
        ("app/prod/a.yaml", CONFIG),
        ("app/qa/a.yaml", CONFIG),
    ];
    let Some(work) = Work::with(&files) else { return };
    assert_has(&work.sh("init 2>&1").ok(), &["deployment.tpl", "app/qa"]);

    work.write(
        "konfidence.yaml",
        "{project: shop, registry: a.example/shop, manifests: app/prod, stages: [dev, prod]}",
    );
    assert_eq!(work.objects("konfidence render --stage prod").len(), 1);
    work.sh("rm konfidence.yaml; cd app/prod; for run in 1 2; do konfidence init . --registry $R --cluster prod=eu --force; done").ok();
}

#[test]
fn d124_values_are_set_as_helm_sets_them_and_packed_with_the_files_that_they_read() {
    let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {tag: '{{ .Values.image.tag }}', \
        text: '{{ tpl .Values.text . }}'} }";
    let files = [
        CHART,
        ("app/templates/a.yaml", config),
        ("app/values.yaml", "{image: {tag: a}, text: ''}"),
        ("app/motd.txt", "hello"),
    ];
    let Some(work) = Work::with(&files).map(Work::serving) else { return };
    assert_refused(&work.sh("init --secret db.pasword"), &["db.pasword"]);
    work.sh(r#"init; sed -i '/^stages/,$d' konfidence.yaml
        echo "stages: {dev: {set: {image.tag: 5e12345, text: '{{ .Files.Get \"motd.txt\" }}'}}}" >>konfidence.yaml"#)
        .ok();
    assert_eq!(work.objects("konfidence render")[0]["data"], json!({"tag": "5e12345", "text": "hello"}));
    let packed = "konfidence push --no-publish
        layer=$(oras manifest fetch --plain-http $R/chart:$(oras repo tags --plain-http $R/chart) | grep -o 'sha256:[0-9a-f]*' | tail -n 1)
        oras blob fetch --plain-http --output - $R/chart@$layer | tar -tz";
    assert_has(&work.sh(packed).ok(), &["chart/motd.txt"]);
}

#[test]
fn d125_the_hooks_of_argo_cd_keep_their_order() {
    let hook = |name: &str, phase: &str, wave: u8| {
        JOB.replace(
            "migrate",
            &format!(
                "{name}, annotations: {{argocd.argoproj.io/hook: {phase}, argocd.argoproj.io/sync-wave: '{wave}'}}"
            ),
        )
    };
    let hooks = [
        hook("a", "PreSync", 2),
        hook("b", "PreSync", 1),
        hook("c", "PostSync", 0),
        hook("migrate-back", "SyncFail", 0),
    ];
    let Some(work) = Work::with(&[("app/a.yaml", &hooks.join("\n---\n")), ("app/b.yaml", WEB)]).map(Work::serving)
    else {
        return;
    };
    let plans = work.objects("init >&2; konfidence push --no-publish --no-pin --version 1.0.0 >&2; oras manifest fetch-config --plain-http $R/application:1.0.0");
    let plan = &plans[0]["stages"]["dev"];
    assert_eq!(
        json!([plan["migrations"], plan["afterUpdate"], plan["afterFailure"]]),
        json!([["b", "a"], ["c"], ["migrate-back"]])
    );
}

/// D126, D134
#[test]
fn the_admin_sees_and_grants_what_the_stages_account_lacks() {
    let rbac = "{apiVersion: rbac.authorization.k8s.io/v1, kind:";
    let objects = format!(
        "{rbac} ClusterRole, metadata: {{name: 'nodes-{{{{ .Release.Namespace }}}}'}}, rules: [{{apiGroups: [''], resources: [nodes], verbs: [get]}}]}}\n---\n\
        {rbac} Role, metadata: {{name: a}}, rules: [{{apiGroups: [''], resources: [pods/exec], verbs: [create]}}]}}\n---\n\
        {rbac} RoleBinding, metadata: {{name: a}}, roleRef: {{kind: ClusterRole, name: view}}, subjects: [{{kind: ServiceAccount, name: a}}]}}"
    );
    let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", &objects)]).map(Work::serving) else { return };
    // The embedded server stores no ClusterRole.
    let summary = work.sh("init >&2; cat setup.yaml; kubectl apply -f setup.yaml || true").ok();
    assert_has(&summary, &["name: nodes-shop-dev", "pods/exec", "bind"]);
    assert!(
        !summary.contains("escalate") && !work.sh("konfidence render").ok().contains("nodes-shop-dev"),
        "{summary}"
    );
    assert_refused(
        &work.sh("sed -i 's/\\[get/[list/' app/templates/a.yaml; konfidence push"),
        &["outside of its namespace", "--setup-only"],
    );
    work.write("app/templates/a.yaml", CONFIG);
    assert_has(&work.sh("konfidence init --setup-only").stderr, &["kubectl delete ClusterRole/nodes-shop-"]);
}

#[test]
fn d127_of_two_entries_the_one_that_counts_is_kept() {
    let twice =
        web("env: [{name: A, value: a}, {name: A, value: b}], ports: [{containerPort: 80}, {containerPort: 80}]");
    let Some(work) = Work::with(&[("app/a.yaml", &twice)]) else { return };
    let container = &work.objects("init >&2; konfidence render")[0]["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(
        json!([container["env"], container["ports"]]),
        json!([[{"name": "A", "value": "b"}], [{"containerPort": 80}]])
    );
    work.write("app/a.yaml", &twice.replace("value: b", "value: $(A)b"));
    assert_refused(&work.sh("konfidence render"), &["$(A) uses the first"]);
}

/// D52, D131, D132
#[test]
fn a_server_is_proposed_for_what_it_does_and_is_scraped_once() {
    let monitor = "{apiVersion: monitoring.coreos.com/v1, kind: ServiceMonitor, metadata: {name: a}, spec: {selector: {}, endpoints: [{port: http}]} }";
    for (fields, is_proposed) in [
        ("args: [nslookup, db]", true),
        ("args: ['x{{ (lookup \"v1\" \"ConfigMap\" \"a\" \"b\").data }}']", false),
        ("command: [celery, worker]", false),
    ] {
        let objects = ["# No lookup here.\n", &web(fields), "\n---\n", SERVICE, "\n---\n", monitor].concat();
        let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", &objects)]) else { return };
        assert_eq!(work.sh("init; cat konfidence.yaml").ok().contains("sideBySide: [web]"), is_proposed, "{fields}");
        if is_proposed {
            assert_has(
                &work.sh("init --force --side-by-side; konfidence render").ok(),
                &["action: drop", "targetLabel: job"],
            );
        }
    }
}

#[test]
fn d130_a_migration_with_a_generated_name_is_noticed() {
    let job = JOB.replace("migrate", "'db-migrate-{{ randNumeric 9 }}'");
    let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", &job)]) else { return };
    assert_has(&work.sh("init").ok(), &["has a generated name or value, and migrates with the update"]);
}

#[test]
fn d133_a_new_namespace_enforces_baseline_and_one_that_exists_stays() {
    let Some(work) = Work::with(&[("app/a.yaml", WEB)]).map(Work::serving) else { return };
    let summary = work.sh("kubectl create namespace shop-prod; init; konfidence setup --yes").ok();
    assert_has(&summary, &["shop-dev (Pod Security baseline), shop-prod\n"]);
    work.write("app/a.yaml", &web("securityContext: {privileged: true}"));
    assert_refused(&work.sh("konfidence push --no-pin"), &["enforces the level baseline", "`podSecurity: privileged`"]);
    assert_has(
        &work.sh("rm *.yaml; init").ok(),
        &["privileged, so a push can take over a node, because Deployment web"],
    );
}

#[test]
fn d252_a_job_with_a_generated_name_gets_a_fixed_one() {
    let job = JOB.replace("name: migrate", "generateName: seed-");
    let Some(work) = Work::with(&[("app/a.yaml", &job)]) else { return };
    assert_has(&work.sh("init").stderr, &["Job seed has `generateName`", "`migrations`"]);
    assert_eq!(work.objects("konfidence render")[0]["metadata"]["name"], "seed");
    assert_eq!(work.sh("init --force --migration seed").stderr, "");
}

#[test]
fn d253_what_argo_cd_would_not_prune_is_kept() {
    let kept =
        CONFIG.replace("config", "a, annotations: {argocd.argoproj.io/sync-options: 'Validate=false,Prune=false'} ");
    let objects = [&kept, CONFIG].join("\n---\n");
    for (files, mark, value) in [
        (&[("app/a.yaml", &*objects)][..], "kustomize.toolkit.fluxcd.io/prune", "disabled"),
        (&[CHART, ("app/templates/a.yaml", &objects)], "helm.sh/resource-policy", "keep"),
    ] {
        let Some(work) = Work::with(files) else { return };
        let rendered = work.objects("init >&2; konfidence render");
        let marks: Vec<_> = rendered.iter().map(|object| &object["metadata"]["annotations"][mark]).collect();
        assert_eq!(json!(marks), json!([value, null]));
    }
}

#[test]
fn d254_a_clouds_key_needs_no_secret_of_the_team() {
    let sops = "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {a: 'ENC[AES256_GCM,data:x]'}, sops: {kms: [{arn: a}]}}";
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]).map(Work::serving) else { return };
    work.sh("init; kubectl apply -f setup.yaml").ok();
    work.write("app/b.yaml", sops);
    assert_refused(&work.sh("konfidence push"), &["Flux does not decrypt", "--setup-only"]);
    assert_has(&work.sh("konfidence init --setup-only").stderr, &["kustomize-controller an identity"]);
    let pushed = work.sh(
        "kubectl apply -f setup.yaml; kubectl -n shop-dev get secret konfidence-cloud-keys; konfidence push --wait",
    );
    assert!(!pushed.stderr.contains("SOPS"), "{}", pushed.stderr);
    pushed.ok();
    assert_has(&work.sh("kubectl -n shop-dev get kustomization konfidence -o yaml").ok(), &["provider: sops"]);
}

#[test]
fn d121_a_call_to_another_stage_is_pushed_only_with_a_waiver() {
    // The files have no Service `db-rw`, because an operator creates it.
    let job = JOB.replace("image: a", "image: a, args: ['postgres://db-rw.shop-prod:5432']");
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG), ("app/b.yaml", &job)]).map(Work::serving) else { return };
    work.sh("init; kubectl apply -f setup.yaml").ok();
    let waiver = "waivers: {Job migrate: [address]}";
    assert_refused(
        &work.sh("konfidence push --no-pin"),
        &["in the stage dev, Job migrate calls db-rw.shop-prod", waiver],
    );
    work.sh(&format!("echo '{waiver}' >>konfidence.yaml; konfidence push --no-pin")).ok();
}

#[test]
fn d121_the_api_server_belongs_to_no_stage() {
    let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a, namespace: default}, \
        data: {url: 'https://kubernetes.default.svc'}}";
    let Some(work) = Work::with(&[("app/a.yaml", config)]).map(Work::serving) else { return };
    work.sh("init; kubectl apply -f setup.yaml; konfidence push").ok();
}

#[test]
fn d8_a_password_in_a_secret_with_lookup_is_not_pushed() {
    let secret = r#"{{ $old := lookup "v1" "Secret" .Release.Namespace "db" }}
        {apiVersion: v1, kind: Secret, metadata: {name: db}, data: {password: {{ .Values.password | b64enc }},
        admin: {{ dig "data" "admin" (randAlpha 9 | b64enc) $old }} } }"#;
    let files = [CHART, ("app/templates/a.yaml", secret), ("values.yaml", "password: rye-4-bread")];
    let Some(work) = Work::with(&files).map(Work::serving) else { return };
    work.sh("init --values values.yaml; kubectl apply -f setup.yaml").ok();
    assert_refused(&work.sh("konfidence push"), &["can read the value password", "plainSecrets: [db]"]);
}

#[test]
fn d255_a_fixed_value_beside_a_generated_one_is_named() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {username: shop, licence: a1b2, made: x{{ randAlpha 9 }} } }";
    let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", secret)]) else { return };
    assert_has(&work.sh("init").stderr, &["can read the key licence of Secret a, as they"]);
}

#[test]
fn d257_a_chart_that_fails_on_a_missing_api_is_told_of_capabilities() {
    let demand =
        "{{ if not (.Capabilities.APIVersions.Has \"a.example/v1\") }}\n{{ fail \"install the operator\" }}\n{{ end }}";
    let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", CONFIG), ("app/templates/b.yaml", demand)]) else {
        return;
    };
    assert_refused(&work.sh("init"), &["install the operator", "`capabilities: ", "--api-versions"]);
    work.sh("init --api-versions a.example/v1; konfidence render").ok();
    work.write("app/templates/b.yaml", "{{ fail \"set a host\" }}");
    let ended = work.sh("konfidence render");
    assert!(ended.stderr.contains("set a host") && !ended.stderr.contains("capabilities"), "{}", ended.stderr);
}

#[test]
fn d258_the_image_that_istio_fills_in_is_not_pinned() {
    let gateway = WEB.replace("name: web, image: web", "name: istio-proxy, image: auto");
    let Some(work) = Work::with(&[("app/a.yaml", &gateway)]) else { return };
    // If it were looked up, that request would end at this proxy, which does not exist.
    let rendered = work.sh("init >&2; HTTPS_PROXY=http://localhost:1 konfidence render --pin").ok();
    assert_has(&rendered, &["image: auto\n"]);
}

#[test]
fn d259_a_stages_files_are_found_in_any_case() {
    let Some(work) = Work::with(&[("app/Envs/Dev/a.yaml", CONFIG), ("app/Envs/PROD/a.yaml", CONFIG)]) else { return };
    assert_has(&work.sh("init; cat konfidence.yaml").ok(), &["path: Envs/Dev", "path: Envs/PROD"]);
    let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", CONFIG), ("app/values-Dev.yaml", "")]) else {
        return;
    };
    assert_has(&work.sh("init; cat konfidence.yaml").ok(), &["app/values-Dev.yaml"]);
}
