//! The schema of `konfidence.yaml`, against the files that `init` writes and the examples in the book.
#![allow(clippy::expect_used, reason = "what fails here fails its test")]

use std::path::Path;

use jsonschema::Validator;
use real_apiserver::tools;
use serde_json::Value;

use crate::book::{ROOT, pages};
use crate::git::run_script;
use crate::support::{konfidence, run};

/// The smallest file of each form.
const PUSHED: &str = "{project: shop, registry: r.example/shop, manifests: app, stages: [dev]}";
const WITH_APPS: &str = "{project: shop, git: {url: u}, stages: [dev], apps: []}";
const WITH_COMPONENTS: &str = "{project: shop, registry: r.example/shop, git: {url: u}, components: {}, stages: {}}";

/// The top-level keys by which an example shows that it is a part of the file.
const OWN_KEYS: [&str; 6] = ["project:", "git:", "stages:", "apps:", "waivers:", "registryLogin:"];

const EACH_INIT: &str = r#"
git config --global user.name shop; git config --global user.email shop@example.com
git init -q -b main team; cd team; git remote add origin "$HOME/remote"; mkdir dev prod
for stage in dev prod; do
  echo "{apiVersion: v1, kind: Pod, metadata: {name: cart}, spec: {containers: [{name: cart, image: 'r.example/shop/cart:v1'}]}}" >$stage/cart.yaml
done
git add .; git commit -qm begin
init() { konfidence init --force "$@" >&2; cat konfidence.yaml; echo ---; }
init '{stage}/{app}.yaml' --cluster prod=eu
init --registry r.example/shop --git dev=dev/cart.yaml --git prod=prod/cart.yaml
init --registry r.example/shop dev"#;

fn validator() -> Validator {
    let schema: Value = serde_json::from_str(&run(konfidence().arg("schema")).ok()).expect("JSON");
    jsonschema::validator_for(&schema).expect("a schema")
}

fn yaml(text: &str) -> Value {
    serde_saphyr::from_str(text).expect("YAML")
}

/// Returns the mistakes of `file` after it has got the top-level keys of `part`.
fn mistakes(validator: &Validator, file: &str, part: &str) -> Vec<String> {
    let mut file = yaml(file);
    for (key, value) in yaml(part).as_object().expect("a map") {
        file[key] = value.clone();
    }
    validator.iter_errors(&file).map(|error| error.to_string()).collect()
}

#[test]
fn v132_the_schema_accepts_each_example_in_the_book() {
    let validator = validator();
    let mut tried = 0;
    for page in pages(Path::new(ROOT)) {
        for example in page.split("```yaml\n").skip(1).filter_map(|rest| rest.split("```").next()) {
            if example.lines().any(|line| OWN_KEYS.iter().any(|key| line.starts_with(key))) {
                let by_form = [PUSHED, WITH_APPS, WITH_COMPONENTS].map(|file| mistakes(&validator, file, example));
                assert!(by_form.iter().any(Vec::is_empty), "{example}{by_form:#?}");
                tried += 1;
            }
        }
    }
    assert!(tried >= 15, "only {tried}");
}

#[test]
fn v132_the_schema_accepts_each_form_that_init_writes() {
    if !tools::has(&["git"], "the files of init") {
        return;
    }
    let validator = validator();
    let printed = run_script(EACH_INIT);
    let found: Vec<_> = printed.split_terminator("---\n").map(|file| mistakes(&validator, "{}", file)).collect();
    assert_eq!(found, [[""; 0]; 3], "{printed}");
}

#[test]
fn v132_the_schema_takes_short_forms_and_no_foreign_key() {
    let validator = validator();
    for (file, part, is_valid) in [
        (PUSHED, "{migrations: migrate, pushers: ci, x-anchors: 1}", true),
        (PUSHED, "stages: [dev, {prod: {pushers: ci}}]", true),
        (WITH_APPS, "stages: [dev, {prod: {approvals: 2, cluster: null}}]", true),
        (WITH_COMPONENTS, "{pushers: ci, requireRunningPod: false}", true),
        (PUSHED, "requireRunningPod: true", false),
        (PUSHED, "stages: [{prod: {approvals: 2}}]", false),
        (WITH_APPS, "chart: app", false),
        (WITH_APPS, "git: {url: u, provider: azure}", false),
    ] {
        assert_eq!(mistakes(&validator, file, part).is_empty(), is_valid, "{part}");
    }
}
