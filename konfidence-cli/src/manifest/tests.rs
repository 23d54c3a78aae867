//! Tests of manifests as people write and save them.

use std::fs;
use std::path::Path;

use konfidence_apiserver::ApiServer;
use konfidence_types::{Stage, VectorPromotionConfig};

use super::*;

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn server() -> (ApiServer, Client) {
    let server = Setup::default().server().build().expect("a server");
    let client = in_process(&server);
    (server, client)
}

#[tokio::test]
async fn manifests_of_the_repository_are_valid_and_defaulted() {
    let folders = [repository().join("examples/three-stages"), repository().join("deploy/crds")];
    let manifests = read_and_check(&folders, &Setup::default()).await.expect("valid");
    let kinds = |wanted: &str| manifests.iter().filter(|manifest| manifest.kind.kind == wanted).count();
    assert_eq!((kinds("Stage"), kinds("VectorPromotionConfig"), kinds("CustomResourceDefinition")), (3, 3, 16));

    let (_server, client) = server();
    for namespace in ["bakery-lab", "bakery-eu"] {
        let object = serde_json::json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}});
        apply(&client, &[Manifest::new("test".into(), object).expect("a manifest")]).await.expect("applied");
    }
    apply(&client, &manifests).await.expect("applied");
    let configs: Api<VectorPromotionConfig> = Api::namespaced(client, "bakery");
    let raw: DynamicObject = configs
        .get("dev-to-test")
        .await
        .map(|config| serde_json::from_value(serde_json::to_value(config).expect("JSON")).expect("an object"))
        .expect("it is there");
    assert_eq!(raw.data["spec"]["keepLastPromotions"], 10);
}

#[test]
fn every_folder_with_manifests_is_tested() {
    // examples/assembly and examples/policies are tested with their guides, in tests/book.rs.
    // examples/deployer, examples/own-application and examples/two-services are tested on a real node, in tests/node.
    // examples/impact is tested with the README, in tests/impact.
    // examples/local and examples/promotion-pipeline are tested in tests/pipeline.
    // examples/fleet-upgrade is tested in tests/upgrade.rs, and examples/routing in tests/routing.rs.
    let known = [
        "examples/assembly",
        "examples/deployer",
        "examples/fleet-upgrade",
        "examples/fleet-upgrade/runs",
        "examples/impact",
        "examples/local",
        "examples/own-application/chart",
        "examples/own-application/chart/templates",
        "examples/own-application/kustomize/base",
        "examples/own-application/kustomize/overlays/dev",
        "examples/own-application/kustomize/overlays/prod",
        "examples/policies",
        "examples/promotion-pipeline",
        "examples/promotion-pipeline/chart",
        "examples/promotion-pipeline/chart/templates",
        "examples/promotion-pipeline/platform",
        "examples/routing",
        "examples/three-stages",
        "examples/two-services",
        "examples/two-services/manifests",
    ];
    let mut found = Vec::new();
    let mut folders = vec![repository().join("examples")];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "yaml") {
                found.push(folder.strip_prefix(repository()).expect("below").display().to_string());
            }
        }
    }
    found.sort();
    found.dedup();
    assert_eq!(found, known);
}

#[tokio::test(start_paused = true)]
async fn a_stage_waits_for_its_namespace() {
    let stage = "apiVersion: konfidence.cloud/v1alpha1\nkind: Stage\n\
                 metadata: {name: dev, namespace: bakery-lab}\nspec: {vector: ''}\n";
    let stage = parse("stage.yaml", stage).expect("parses");
    let (_server, client) = server();
    let late = apply(&client, &stage).await.expect_err("it is never created").to_string();
    assert_eq!(late.lines().count(), 1, "{late}");
    assert!(late.contains("stage.yaml (document 1): namespace bakery-lab does not exist"), "{late}");

    let namespaces: Api<Namespace> = Api::all(client.clone());
    let made: Namespace =
        serde_json::from_value(serde_json::json!({"metadata": {"name": "bakery-lab"}})).expect("a namespace");
    let makes = async {
        tokio::time::sleep(NAMESPACE_TIMEOUT / 2).await;
        namespaces.create(&kube::api::PostParams::default(), &made).await
    };
    let (applied, made) = tokio::join!(apply(&client, &stage), makes);
    made.expect("made");
    applied.expect("applied as soon as the namespace was there");
    let stages: Api<Stage> = Api::namespaced(client, "bakery-lab");
    stages.get("dev").await.expect("it is there");
}

#[test]
fn lists_and_several_documents_are_split() {
    let text = "---\n# nothing\n---\napiVersion: v1\nkind: List\nitems:\n\
                - {apiVersion: v1, kind: Namespace, metadata: {name: a}}\n\
                - {apiVersion: v1, kind: Namespace, metadata: {name: b}}\n---\n\
                apiVersion: v1\nkind: Namespace\nmetadata: {name: c}\n";
    let manifests = parse("a.yaml", text).expect("parses");
    let names: Vec<String> = manifests.iter().map(|manifest| manifest.name.clone()).collect();
    assert_eq!(names, ["a", "b", "c"]);
}

const PLAN: &str = "apiVersion: platform.syntasso.io/v1alpha1
kind: UpgradePlan
metadata:
  name: ovens
spec:
  promiseRef: {name: oven}
  upgradePath: {from: [v1.4.0], to: v2.0.0}
  rolloutGroups:
  - name: first
    selectors: {matchAll: true}
";

/// Returns the plan with more lines in its metadata.
fn with_metadata(lines: &str) -> String {
    PLAN.replace("  name: ovens\n", &format!("  name: ovens\n  {lines}\n"))
}

async fn plan_of(content: impl AsRef<[u8]>) -> Result<UpgradePlan, String> {
    let file = tempfile::NamedTempFile::new().expect("a file");
    fs::write(&file, content).expect("written");
    read_plan(file.path().to_owned()).await.map_err(|failure| failure.to_string())
}

fn names(text: &str) -> Result<Vec<String>, String> {
    let manifests = parse("a.yaml", text).map_err(|failure| failure.to_string())?;
    Ok(manifests.into_iter().map(|manifest| manifest.name).collect())
}

#[tokio::test]
async fn what_kubectl_applies_gives_the_same_plan() {
    let plain = plan_of(PLAN).await.expect("valid");
    let exported = "uid: 0d6f1c52\n  resourceVersion: '812'\n  generation: 2\n  creationTimestamp: '2027-01-04T09:00:00Z'\n  \
                    managedFields: [{manager: kubectl, operation: Update}]";
    let utf16 =
        |bytes: fn(u16) -> [u8; 2]| format!("\u{feff}{PLAN}").encode_utf16().flat_map(bytes).collect::<Vec<_>>();
    for content in [
        format!("{}status: {{phase: Available}}\n", with_metadata(exported)).into_bytes(),
        with_metadata("namespace: platform").into_bytes(),
        with_metadata("labels:\n  creationTimestamp: null").into_bytes(),
        format!("{PLAN}    waitAfter:\n").into_bytes(),
        format!("\u{feff}{}", PLAN.replace('\n', "\r\n")).into_bytes(),
        PLAN.replace("  - name", &format!("  -\n{}    name", "    # a comment\n".repeat(100))).into_bytes(),
        utf16(u16::to_le_bytes),
        utf16(u16::to_be_bytes),
    ] {
        assert_eq!(plan_of(&content).await.as_ref(), Ok(&plain), "{}", String::from_utf8_lossy(&content));
    }
    let labelled = plan_of(with_metadata("labels: {team: }")).await.expect("valid");
    assert_eq!(json!(labelled.metadata.labels), json!({"team": ""}));
    let escaped = plan_of(with_metadata(r#"annotations: {a: "it\'s"}"#)).await.expect("valid");
    assert_eq!(json!(escaped.metadata.annotations), json!({"a": "it's"}));
    let eight = plan_of(format!("{PLAN}    maxConcurrent: 8\n")).await.expect("valid");
    for spelling in ["8.0", "010", "0x8", "+8", "0.8e1"] {
        assert_eq!(plan_of(format!("{PLAN}    maxConcurrent: {spelling}\n")).await.as_ref(), Ok(&eight), "{spelling}");
    }
}

#[tokio::test]
async fn a_refusal_names_the_field_or_the_remedy() {
    for (content, words) in [
        (with_metadata("lables: {team: bakers}").into_bytes(), "metadata.lables"),
        (with_metadata("labels: {version: 2}").into_bytes(), "metadata.labels.version"),
        (PLAN.replace("UpgradePlan", "Upgradeplan").into_bytes(), "kind: UpgradePlan"),
        (with_metadata("name: again").into_bytes(), "duplicate mapping key `name`"),
        (format!("{PLAN}    wiatAfter:\n").into_bytes(), "wiatAfter"),
        (format!("{PLAN}    maxConcurrent: 2.5\n").into_bytes(), "maxConcurrent"),
        (
            PLAN.replace("ovens", "spring upgrade").into_bytes(),
            "metadata.name \"spring upgrade\" is not valid: at most 253",
        ),
        (PLAN.replace("ovens", "2027").into_bytes(), "metadata.name is not text: put 2027 in quotes"),
        ([PLAN.as_bytes(), b"# B\xe4cker\n"].concat(), "line 11 is not UTF-8: save the file as UTF-8"),
        (PLAN.encode_utf16().flat_map(u16::to_le_bytes).collect(), "save the file as UTF-8"),
        (b"apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\n".to_vec(), "kubectl kustomize"),
    ] {
        let message = plan_of(content).await.expect_err(words);
        assert!(message.contains(words), "{words:?} in {message}");
    }
    let elsewhere =
        parse("a.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: a b}").expect("parses");
    let message = check(&elsewhere, &Setup::default()).await.expect_err("refused").to_string();
    assert!(message.contains("metadata.namespace \"a b\" is not valid"), "{message}");
}

#[tokio::test]
async fn a_null_in_free_form_content_is_kept() {
    let template = "apiVersion: konfidence.cloud/v1alpha1\nkind: VectorTemplate\nmetadata: {name: menu}\nspec:\n  \
                    uploadTarget: a//b\n  components: [{name: 'a//c:1', as: }]\n  vectorConfig: {authored: {salt: null}}\n";
    let (_server, client) = server();
    apply(&client, &parse("a.yaml", template).expect("parses")).await.expect("applied");
    let stored =
        Api::<konfidence_types::VectorTemplate>::namespaced(client, "default").get("menu").await.expect("stored");
    assert_eq!(stored.spec.vector_config.and_then(|config| config.authored), Some(json!({"salt": null})));
}

#[test]
fn json_streams_and_typed_lists_are_split() {
    let namespace = |name: &str| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
    let (north, south) = (namespace("north"), namespace("south"));
    let typed = json!({"apiVersion": "v1", "kind": "NamespaceList", "items": [north, {"metadata": {"name": "south"}}]});
    for text in [
        format!("{north}\n{south}\n"),
        format!("{north:#}{south:#}"),
        format!("{north}\n---\n{south}"),
        typed.to_string(),
        json!({"kind": "List", "items": [typed, {"kind": "List", "items": null}]}).to_string(),
    ] {
        assert_eq!(names(&text), Ok(vec!["north".into(), "south".into()]), "{text}");
    }
    let broken = names(&format!("{north}\n{south}\n{{\"kind\" 1}}")).expect_err("no JSON");
    assert!(broken.contains("line 3"), "{broken}");
    let nameless = names(&json!({"kind": "List", "items": [north, namespace("")]}).to_string());
    assert_eq!(nameless, Err("a.yaml (document 1, item 2): metadata.name is missing".into()));
}

#[test]
fn only_depth_and_expanded_size_are_limited() {
    let documents = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: a}}\n".repeat(1100);
    assert_eq!(names(&documents).map(|names| names.len()), Ok(1100));
    let aliases = format!(
        "kind: List\nitems:\n- &a {{apiVersion: v1, kind: Namespace, metadata: {{name: a}}}}\n{}",
        "- *a\n".repeat(200)
    );
    assert_eq!(names(&aliases).map(|names| names.len()), Ok(201));

    let level = |at: usize| format!("a{}: &a{0} [{}]\n", at + 1, format!("*a{at}, ").repeat(10));
    let many = format!("a0: &a0 x\n{}", (0..9).map(level).collect::<String>());
    let long = format!("a: &a {}\nb: [{}]", "x".repeat(1 << 20), "*a, ".repeat(100));
    for expanding in [many, long] {
        let message = names(&expanding).expect_err("too large");
        assert!(message.contains("aliases expand to more than"), "{message}");
    }
    let deep = format!("{}1{}", r#"{"a":"#.repeat(300), "}".repeat(300));
    for deep in [format!("{{}}\n{deep}"), format!("a: {}", "[".repeat(10_000)), deep] {
        let message = names(&deep).expect_err("too deep");
        assert!(message.contains("nested more than 128 levels"), "{message}");
    }
}

#[test]
fn a_folder_for_kustomize_or_helm_names_the_pipe() {
    for (file, command) in [("kustomization.yaml", "kubectl kustomize"), ("Chart.yaml", "helm template")] {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join("a-patch.yaml"), "spec: {}").expect("written");
        fs::write(folder.path().join(file), "").expect("written");
        let message = source::files(folder.path()).expect_err("refused").to_string();
        assert!(message.contains(&format!("`{command} {} | konfidence", folder.path().display())), "{message}");
    }
}
