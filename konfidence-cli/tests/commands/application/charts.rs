//! A chart runs as Helm would run it: with its own version, as an upgrade, and for its cluster.

use serde_json::json;

use super::{CHART, Work, assert_has, assert_refused};

/// `render` hides a value that differs under the version that Flux gives the chart. So this fails if Helm stops sharing `.Chart`.
#[test]
fn d85_a_checksum_over_the_charts_version_is_that_of_plain_helm() {
    let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ .Chart.Name }}, labels: {chart: {{ .Chart.Version | quote }} } } }";
    let store = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: {{ .Chart.Name }} }, spec: {template: {metadata: \
        {annotations: {checksum/config: x{{ include (print .Template.BasePath \"/config.yaml\") . | sha256sum }} } } } } }";
    let files = [
        ("app/Chart.yaml", "apiVersion: v2\nname: app\nversion: v1.2.0+own.7\n"),
        ("app/templates/config.yaml", config),
        ("app/templates/zone/zone/zone.yaml", store),
        ("app/charts/redis/Chart.yaml", "apiVersion: v2\nname: redis\nversion: 3.0.0\n"),
        ("app/charts/redis/templates/config.yaml", config),
        ("app/charts/redis/templates/store.yaml", store),
    ];
    let Some(work) = Work::with(&files) else { return };
    assert_eq!(work.objects("init >&2; konfidence render"), work.objects("helm template shop app"));
}

#[test]
fn d86_the_objects_are_an_upgrades_and_the_rights_cover_both() {
    let objects = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {first: '{{ .Release.IsInstall }}'} }\n---\n\
        {apiVersion: example.com/v1, kind: {{ ternary \"Later\" \"First\" .Release.IsUpgrade }}, metadata: {name: a} }\n---\n\
        {apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {password: x{{ include \"password\" . }} } }";
    let helpers = "{{ define \"common.errors.upgrade.passwords.empty\" }}{{ if .context.Release.IsUpgrade }}\
        {{ fail \"PASSWORDS ERROR\" }}{{ end }}{{ end }}\n\
        {{ define \"password\" }}{{ include \"common.errors.upgrade.passwords.empty\" (dict \"context\" .) }}{{ randAlpha 9 }}{{ end }}";
    let files = [CHART, ("app/templates/a.yaml", objects), ("app/templates/_helpers.tpl", helpers)];
    let Some(work) = Work::with(&files) else { return };
    assert_has(&work.sh("init; cat setup.yaml").ok(), &["firsts", "laters"]);
    let rendered = work.objects("konfidence render");
    assert_eq!((&rendered[0]["data"], &rendered[1]["kind"]), (&json!({"first": "false"}), &json!("Later")));
    assert_eq!(rendered[2]["stringData"]["password"], "<generated>");

    work.write("app/templates/b.yaml", "{{ if .Release.IsUpgrade }}{{ fail \"no earlier release\" }}{{ end }}");
    let ended = work.sh("konfidence render");
    assert_has(&ended.stderr, &["the objects of an installation", "no earlier release"]);
    assert_has(&ended.ok(), &["kind: First"]);

    let flux = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease, metadata: {name: a} }";
    work.write("app/templates/b.yaml", &format!("{{{{ if .Release.IsInstall }}}}{flux}{{{{ end }}}}"));
    assert_refused(&work.sh("konfidence render"), &["is an object of Flux"]);
}

#[test]
fn d87_the_entry_that_push_prints_renders_as_the_cluster_does() {
    let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {made: x{{ randAlpha 9 }},\n\
        has: '{{ .Capabilities.APIVersions.Has \"konfidence.cloud/v1alpha1/Stage\" }}', minor: '{{ .Capabilities.KubeVersion.Minor }}'} }";
    let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", config)]).map(Work::serving) else { return };
    let pushed = work.sh("init; kubectl apply -f setup.yaml; konfidence push");
    assert_has(&pushed.stderr, &["its cluster change ConfigMap a in stage dev"]);
    let entry = pushed.stderr.split('`').find(|part| part.starts_with("capabilities: ")).unwrap();
    assert_has(entry, &["apiVersions: [konfidence.cloud/v1alpha1/Stage]"]);
    let doctor = work.sh(&format!("echo '{entry}' >>konfidence.yaml; konfidence doctor"));
    assert_has(&doctor.stdout, &["stage dev is rendered as its cluster renders it"]);

    let own = "{project: shop, registry: registry.example/shop, chart: {path: app}, capabilities: {kubeVersion: 1.31}, \
        stages: {dev: {}, prod: {capabilities: {kubeVersion: 1.30}}}}";
    work.write("konfidence.yaml", own);
    for (stage, minor) in [("dev", "31"), ("prod", "30")] {
        assert_eq!(work.objects(&format!("konfidence render --stage {stage}"))[0]["data"]["minor"], minor);
    }
    work.write("konfidence.yaml", &own.replace("1.30", "latest"));
    assert_refused(&work.sh("konfidence render"), &["kubeVersion \"latest\"", "such as v1.33.2"]);
}
