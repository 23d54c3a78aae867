//! The recipes of the manual for manifests that a program writes.

use browser::node::Packages;

use super::{CHART, Work, assert_refused};

const PAGE: &str = include_str!("../../../../docs/application/guide.md");

/// Returns the script below a heading of the page.
fn recipe(heading: &str) -> &'static str {
    let below = PAGE.split_once(&format!("## {heading}\n")).unwrap().1;
    below.split("```sh\n").nth(1).unwrap().split("```").next().unwrap()
}

/// Runs a generator and the release as the page says, and checks that each stage has its own ConfigMap.
fn release(work: Work, variables: &str, generator: &str) {
    let work = work.serving();
    let (generate, push) = (recipe(generator), recipe("Release the folder"));
    work.sh(&format!(
        "export REGISTRY=http://${{R%/*}} {variables}\n{generate}{}",
        push.replace("setup", "setup --yes")
    ))
    .ok();
    for stage in ["dev", "prod"] {
        assert_eq!(work.objects(&format!("konfidence render --stage {stage}"))[0]["data"]["stage"], stage);
    }
}

#[test]
fn d260_what_envsubst_has_written_is_released() {
    let config = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata:\n  stage: ${STAGE}\n  tag: v${TAG}\n";
    let Some(work) = Work::with(&[("k8s/a.yaml", config)]) else { return };
    if real_apiserver::tools::has(&["envsubst"], "the recipe for envsubst") {
        assert_ne!(work.sh(recipe("envsubst")).code, Some(0), "TAG is not set");
        release(work, "TAG=1", "envsubst");
    }
}

#[test]
fn d260_what_helmfile_has_written_is_released() {
    let helmfile = "environments: {dev: {}, prod: {}}\n---\nreleases:\n- name: shop\n  chart: ./app\n  values:\n  - stage: {{ .Environment.Name }}\n";
    let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {stage: {{ .Values.stage }} } }";
    let Some(work) = Work::with(&[CHART, ("app/templates/a.yaml", config), ("helmfile.yaml.gotmpl", helmfile)]) else {
        return;
    };
    if real_apiserver::tools::has(&["helmfile"], "the recipe for helmfile") {
        release(work, "HELMFILE_UPGRADE_NOTICE_DISABLED=true", "helmfile");
    }
}

#[test]
fn d260_what_cdk8s_has_written_is_released() {
    let main = "const {App, Chart, ApiObject} = require('cdk8s'); const app = new App();
        new ApiObject(new Chart(app, 'shop'), 'a', {apiVersion: 'v1', kind: 'ConfigMap', data: {stage: process.env.STAGE}});
        app.synth();";
    let (Some(work), Some(packages)) = (Work::with(&[("main.js", main)]), Packages::fetch("the recipe for cdk8s"))
    else {
        return;
    };
    release(work, &format!("NODE_PATH={}", packages.modules().display()), "cdk8s");
}

#[test]
fn d256_an_unrendered_expression_is_named_as_that() {
    for (data, named) in [
        ("  a: {{ x }}", "line 5 has {{ x }}, which nothing has filled in"),
        ("  {{- if .Values.a }}\n  a: {{ .Values.a | quote }}\n  {{- end }}", "line 5 has {{- if .Values.a }}"),
        // The expression is not the cause.
        ("  a: '{{ x }}'\n b: [", "at line"),
    ] {
        let config = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: a}}\ndata:\n{data}\n");
        let Some(work) = Work::with(&[("app/a.yaml", &config)]) else { return };
        assert_refused(&work.sh("init"), &["app/a.yaml", named]);
    }
}
