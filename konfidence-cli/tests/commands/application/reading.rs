//! From files to objects, without a server.

use serde_json::json;

use super::{CHART, CONFIG, Work, assert_has, assert_refused};

/// D2, D3, D8, D16
#[test]
fn the_sample_renders_as_its_own_tools_render_it() {
    let Some(work) = Work::with(&[]) else { return };
    let survey = work.sh("cp -R $SAMPLE/kustomize app; init").ok();
    assert_has(
        &survey,
        &[
            "with overlays/prod",
            "stateful workloads:\n  StatefulSet db\ndatabases",
            "  db\nmigrations:\n  Job db-migrate (before",
        ],
    );
    assert_eq!(work.objects("konfidence render --stage prod"), work.objects("kubectl kustomize app/overlays/prod"));

    assert_refused(&work.sh("rm -r app; cp -R $SAMPLE/chart app; init"), &["konfidence.yaml exists", "--force"]);
    work.sh("init --force").ok();
    // Kubernetes reads the mode as an octal number, and the parser of this test does not.
    let helm = "helm template shop app -f app/values-prod.yaml | sed 's/^  password: .*/  password: <generated>/; s/0555/365/'";
    assert_eq!(work.objects("konfidence render --stage prod"), work.objects(helm));
}

#[test]
fn d4_d6_only_what_a_release_in_place_needs_is_changed() {
    let objects = "\u{feff}{apiVersion: v1, kind: Namespace, metadata: {name: live, labels: {mesh: 'on'}}}\r\n---\r\n\
        {apiVersion: apps/v1, kind: Deployment, metadata: {name: web, namespace: live}, spec: {replicas: 1}}\r\n---\r\n\
        {apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web}, spec: {scaleTargetRef: {kind: Deployment, name: web}}}\r\n---\r\n\
        {apiVersion: batch/v1, kind: Job, metadata: {name: seed}, spec: {ttlSecondsAfterFinished: 1}}";
    let Some(work) = Work::with(&[("app/all.YML", objects), ("app/compose.yaml", "services: {}")]) else { return };
    assert_has(&work.sh("init; cat setup.yaml").ok(), &["prod: 3 objects in the namespace live", "mesh: "]);
    let dev = work.objects("konfidence render --stage dev");
    assert_eq!(
        (&dev[0]["metadata"]["namespace"], &dev[0]["spec"], &dev[2]["spec"]),
        (&json!("shop-dev"), &json!({}), &json!({}))
    );
}

#[test]
fn d3_d8_a_required_secret_has_two_remedies_and_a_new_password_a_warning() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: \
        {given: {{ required \"set db.password\" (.Values.db).password }}, made: x{{ randAlpha 9 }} }}";
    let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", secret)]) else { return };
    assert_refused(&work.sh("init"), &["set db.password", "init --values", "init --secret"]);
    assert_has(&work.sh("init --secret db.password").stderr, &["Secret db gets another generated value"]);
    let data = json!({"given": "placeholder-for-a-value-from-a-secret", "made": "<generated>"});
    assert_eq!(work.objects("konfidence render")[0]["stringData"], data);
}

/// D2, D3, D4, D5
#[test]
fn bad_files_get_their_cause_and_nothing_is_written() {
    let job = "{apiVersion: batch/v1, kind: Job, metadata: {name: db, annotations: {helm.sh/hook: pre-upgrade}}}";
    let flux = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: a}}";
    let [here, there] = ["here", "there"].map(|it| CONFIG.replace("config", &format!("{it}, namespace: {it}")));
    let needy = "{apiVersion: v2, name: app, version: 1.0.0, dependencies: [{name: redis, version: 1.0.0}]}";
    for (files, script, parts) in [
        (&[("app/README.md", "")][..], "init", &["app has no manifests", "name the folder"][..]),
        (&[("app/a.yaml", CONFIG), ("app/b.yaml", CONFIG)], "init", &["twice, in app/a.yaml and in app/b.yaml"]),
        (&[("app/a.yaml", &here), ("app/b.yaml", &there)], "init", &["a stage has one namespace"]),
        (&[("app/a.yaml", flux)], "init", &["HelmRelease a is an object of Flux"]),
        (&[("app/a.yaml", CONFIG), ("b.yaml", "")], "ln -s ../b.yaml app; init", &["link app/b.yaml leaves app"]),
        (&[("app/a.yaml", CONFIG)], "truncate -s 33M app/b.yaml; init", &["more than 32 MiB"]),
        (&[("app/a.yaml", CONFIG)], "init --migration db", &["no stage has a Job db"]),
        (&[CHART, ("app/templates/a.yaml", job)], "init --migration db", &["is a hook"]),
        (&[CHART, ("app/templates/a.yaml", "{{ nope }}")], "init", &["does not render", "templates/a.yaml:1"]),
        (&[("app/Chart.yaml", needy)], "init", &["dependency redis", "helm dependency build app"]),
        (&[CHART], "PATH=${PATH%%:*}; init", &["needs helm", "install"]),
    ] {
        let Some(work) = Work::with(files) else { return };
        assert_refused(&work.sh(script), parts);
        assert!(!work.folder.join("konfidence.yaml").exists() && !work.folder.join("setup.yaml").exists());
    }
}

#[test]
fn d1_the_file_has_known_fields_and_stages_and_the_reference_names_them() {
    let Some(work) = Work::with(&[("app/a.yaml", CONFIG)]) else { return };
    assert_refused(&work.sh("init; konfidence render --stage test"), &["no stage test", "dev, prod"]);
    assert_refused(&work.sh("echo 'migration: [a]' >>konfidence.yaml; konfidence render"), &["`migration`", "line 9"]);

    let (schema, page) =
        (work.objects("konfidence schema").remove(0), include_str!("../../../../docs/application/reference.md"));
    for fields in [&schema["else"]["properties"], &schema["definitions"]["Stage"]["properties"]] {
        let table = page.lines().filter(|line| line.starts_with("| `")).collect::<String>();
        assert!(fields.as_object().unwrap().keys().all(|name| table.contains(&format!("{name}`"))), "{fields}");
    }
    work.write("konfidence.yaml", page.split("```yaml").nth(1).unwrap().split("```").next().unwrap());
    assert_refused(&work.sh("konfidence render"), &["chart ./chart"]);
}

#[test]
fn d161_a_guess_is_warned_of_and_only_a_confirmed_one_is_marked() {
    let store = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {volumeClaimTemplates: [{metadata: {name: data}}],
        template: {spec: {containers: [{name: it, image: 'shop/postgres-with-gis:1', volumeMounts: [{name: data, mountPath: /data}]}]}}}}";
    let Some(work) = Work::with(&[("app/a.yaml", store)]) else { return };
    let mark = "konfidence.cloud/database";
    work.write(
        "app/b.yaml",
        &store.replace("name: db", "name: known").replace("shop/postgres-with-gis:1", "postgres:16"),
    );
    assert_has(&work.sh("init").stderr, &["db may be a database"]);
    assert_eq!(work.objects("cat konfidence.yaml")[0]["databases"], serde_json::json!(["known"]));
    assert_has(&work.sh("rm app/b.yaml; sed -i 's/^- known/- db/' konfidence.yaml; konfidence render").ok(), &[mark]);
    let misspelt = work.sh("sed -i 's/^- db/- bd/' konfidence.yaml; konfidence push --no-publish --no-pin");
    assert_refused(&misspelt, &["no stage has a workload bd"]);
    let unsaid = work.sh("sed -i '/^databases:/,$d' konfidence.yaml; konfidence render");
    assert!(unsaid.stderr.contains("db may be a database") && !unsaid.stdout.contains(mark), "{}", unsaid.stderr);
}
