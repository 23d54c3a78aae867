use konfidence_types::pipeline::{Layout, Order, Product};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::fields::Rule;
use super::manifests::Manifests;
use super::{Intent, overrides, product_revision};

fn typed<T: DeserializeOwned>(value: Value) -> T {
    serde_json::from_value(value).unwrap()
}

fn product(mut spec: Value) -> Product {
    spec["source"] = json!({"url": "oci://registry.example/till", "version": "1"});
    typed(json!({"metadata": {}, "spec": spec}))
}

fn order(mut spec: Value) -> Order {
    (spec["productRef"], spec["environmentRef"]) = (json!({"name": "till"}), json!({"name": "eu"}));
    typed(json!({"metadata": {"namespace": "bakery"}, "spec": spec}))
}

fn revision(spec: Value) -> String {
    product_revision(&product(spec).spec, &format!("sha256:{}", "a".repeat(64)))
}

fn intent(spec: Value) -> String {
    let destination = "oci://registry.example/bakery/till-eu".to_owned();
    Intent::new(&order(spec), &product(json!({})), &revision(json!({})), destination).hash()
}

#[test]
fn k12_k15_k17_the_examples_give_their_hashes() {
    assert_eq!(revision(json!({})), "sha256:a3eeecc939e33e290a5d435dff5f6825483cde67f29f52705fa00a530b4e70a9");
    let spec = json!({"values": {"replicas": 2}, "promotion": {"mode": "Automatic", "after": [{"order": "till-lab"}]}});
    assert_eq!(intent(spec), "sha256:617751eb8ec6584eb9bb097d9d5f089bce0cf85e66fc4dfd0d748cfe860d2371");
}

#[test]
fn k14_k16_k17_defaults_and_orderings_change_no_hash() {
    let unrelated =
        json!({"images": {}, "overrides": {}, "targetNamespace": "shop", "registryRefs": [{"name": "mill"}]});
    assert_eq!(revision(unrelated), revision(json!({})));
    let helm = |helm| revision(json!({"render": {"helm": helm}}));
    assert_eq!(helm(json!({})), helm(json!({"includeCRDs": false, "values": {}})));
    assert_ne!(helm(json!({})), helm(json!({"releaseName": "till"})));
    let gates = |[a, b]: [&str; 2]| {
        let approvals = json!({"requiredApprovals": 1, "allowedGroups": [a, b]});
        intent(json!({"promotion": {"after": [{"order": a}, {"order": b}], "approvals": approvals}}))
    };
    assert_eq!(gates(["a", "b"]), gates(["b", "a"]));
}

#[test]
fn k19_an_order_may_change_only_what_its_product_lists() {
    let till = json!({"kind": "Deployment", "name": "till"});
    let patches =
        json!({"policy": "Listed", "targets": [{"target": till, "paths": [".spec.replicas", "metadata.labels"]}]});
    let values = json!({"policy": "Listed", "paths": ["ui.color", "limits"]});
    let listed = product(json!({"render": {"helm": {}}, "overrides": {"values": values, "patches": patches}}));
    let edit = |target: &Value, path: &str| json!({"edits": [{"target": target, "set": {path: "1"}}]});
    for (spec, refused) in [
        (json!({"values": {"ui": {"color": "red"}, "limits": {"cpu": [1]}}}), None),
        (json!({"values": {"ui": {"color": "red", "colors": 2}}}), Some("the value ui.colors:")),
        (json!({"values": {"ui": null}}), Some("the value ui:")),
        (json!({"values": {"ui.color": "red"}}), Some(r#"the value ["ui.color"]:"#)),
        (edit(&till, r#"metadata.labels["a.b/c"]"#), None),
        (edit(&till, "spec"), Some("patching spec of Deployment till")),
        (edit(&json!({"kind": "Deployment", "name": "oven"}), "spec.replicas"), Some("of Deployment oven")),
        (edit(&till, "spec..replicas"), Some("is not a path")),
    ] {
        let (order, closed) = (order(spec), product(json!({"render": {"helm": {}}})));
        let message = overrides::check(&listed.spec, &order).err();
        assert!(
            refused.map_or(message.is_none(), |part| message.as_ref().is_some_and(|it| it.contains(part))),
            "{message:?}"
        );
        overrides::check(&closed.spec, &order).unwrap_err();
    }
}

fn parse(text: &str) -> Result<Manifests, String> {
    Manifests::parse(&[("it.yaml".into(), text.into())].into())
}

/// Returns the lines after the head of an Oven with `body`, once it is patched.
fn patched(body: &str, set: &Value) -> Result<String, String> {
    let mut manifests = parse(&format!("apiVersion: v1\nkind: Oven\nmetadata: {{name: a}}\n{body}"))?;
    let mut patch = |namespace| {
        manifests
            .patch(&typed(json!({"target": {"kind": "Oven", "name": "a", "namespace": namespace}, "set": set})), "shop")
    };
    assert_eq!((patch("other")?, patch("shop")?), (false, true));
    let text = manifests.into_files(Layout::Single)?.remove("manifest.yaml").unwrap();
    Ok(text.split_once("name: a\n").unwrap().1.to_owned())
}

#[test]
fn k86_paths_reach_members_and_items_and_values_are_typed() {
    let set = json!({".a[1].b": "2", r#"c["d.e/f"].g"#: "true", "h": "yes", "i": "007", "j": "1.5"});
    let expected = "a:\n  - 1\n  - b: 2\nc:\n  \"d.e/f\":\n    \"g\": true\nh: \"yes\"\n\"i\": \"007\"\n\"j\": 1.5\n";
    assert_eq!(patched("a: [1, {b: 1}]\nc:\nh: 0", &set).unwrap(), expected);
    for (path, cause) in [("a[2]", "a has 2 items"), ("a[0].b", "a[0] is not a map"), ("z[0]", "z has 0 items")] {
        assert!(patched("a: [1, 2]", &json!({path: "1"})).unwrap_err().contains(cause), "{path}");
    }
}

#[test]
fn k86_a_patch_keeps_a_string_where_only_strings_fit() {
    let body = "data: {v: 1}\nlabels: {v: 1}\nenv: [{value: 1}]\nargs: [1]\nv: 1\nmode: 1";
    let set = json!({
        "data.v": "1.10", "labels.v": "true", "env[0].value": "3", "args[0]": "4", "v": "!!str 1.10", "mode": "!!int 0644",
    });
    let expected = r#"data: v: "1.10" labels: v: "true" env: - value: "3" args: - "4" v: "1.10" mode: 0644"#;
    assert_eq!(patched(body, &set).unwrap().split_whitespace().collect::<Vec<_>>().join(" "), expected);
}

/// The tests of the command line compare such a document with what the real kubectl reads.
#[test]
fn k86_scalars_keep_their_spelling_when_a_document_changes() {
    let body =
        "mode: 0644\non: yes\nv: '1.10'\nt: !!str 1\nbase: &b {x: 1_000}\nm: {<<: *b, y: a b}\ns: |\r\n  one\r\n  two";
    let expected = "mode: 0644\non: yes\nv: \"1.10\"\nt: \"1\"\nbase:\n  x: 1_000\nm:\n  x: 1_000\n  y: \"a b\"\ns: \"one\\ntwo\\n\"\n";
    assert_eq!(patched(body, &json!({})).unwrap(), expected);
}

#[test]
fn an_escaped_apostrophe_is_read_as_by_helm() {
    assert_eq!(patched(r#"a: "it\'s \\'""#, &json!({})).unwrap(), "a: \"it's \\\\'\"\n");
}

#[test]
fn yaml_that_is_broken_or_explodes_is_refused() {
    let level = |n: usize| format!("l{n}: &l{n} [{}]\n", format!("*l{},", n - 1).repeat(10));
    let laughs = format!("l0: &l0 {}\n{}", "ha".repeat(50_000), (1..9).map(level).collect::<String>());
    for (text, cause) in [
        (laughs, "expand to more than 64 MiB"),
        (format!("a: {}{}", "[".repeat(200), "]".repeat(200)), "nested more than 128 levels"),
        ("a: 1\n...\nb: 2".into(), "a second document"),
        ("--- {a: 1}".into(), "only a comment after `---`"),
        ("# head\n---\na: {{ b }}".into(), "it.yaml, line 3: a key is a list or a map"),
    ] {
        let error = parse(&text).err().unwrap();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn k87_images_are_found_in_the_pod_specs_of_any_kind_and_at_named_paths() {
    let text = "
        {apiVersion: v1, kind: List, items: [{apiVersion: v1, kind: Pod, spec: {initContainers: [{image: init}]}}]}\n---
        {apiVersion: apps/v1, kind: DaemonSet, spec: {template: {spec: {volumes: [{image: {reference: volume}}]}}}}\n---
        {apiVersion: v1, kind: ConfigMap, data: {image: logo.png}}\n---
        {apiVersion: argoproj.io/v1alpha1, kind: Rollout, spec: {template: {spec: {containers: [{image: rollout}]}}}}\n---
        {apiVersion: bakery.example/v1, kind: Oven, metadata: {labels: {image: label}}, spec: {
         fans: [{runs: named}, {runs: {tag: 1}}], disk: {image: ignored}, baseImage: base, lamp: {image: {repository: split}},
         containers: [{image: '{{input}}'}]}}";
    let paths = [json!({"path": "spec.fans.runs"}), json!({"path": "spec.disk", "ignore": true})];
    let rules = paths.map(|mut path| {
        path["kind"] = "Oven".into();
        Rule::parse(&typed(path)).unwrap()
    });
    let (images, unknown) = parse(text).unwrap().images(&rules);
    assert_eq!(Vec::from_iter(images), ["init", "named", "rollout", "volume"]);
    let unknown: Vec<_> = unknown.into_iter().map(|(_, field)| field).collect();
    let paths = ["spec.fans.runs", "spec.baseImage", "spec.lamp.image", "spec.containers.image"];
    assert_eq!(unknown, paths.map(|path| format!("{path} of Oven")));
}

#[test]
fn k88_what_argo_cd_would_not_see_is_refused() {
    for (text, cause) in [
        ("# +argocd:skip-file-rendering\n---\n{apiVersion: v1, kind: Pod}", "it.yaml has +argocd:skip"),
        ("{apiVersion: v1, kind: List, items: []}", "no object"),
        ("{apiVersion: v1, kind: List, items: null}", "no object"),
        ("{apiVersion: v1, kind: PodList}", "no object"),
    ] {
        let error = parse(text).and_then(|it| it.into_files(Layout::Single)).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn k86_spellings_of_yaml_1_1_are_read() {
    let read = |text| super::yaml::parse(text, 1, &mut super::yaml::Budget::default()).unwrap();
    for (lenient, strict) in [
        ("é: [tee, -, -]", "é: [tee, '-', '-']"),
        ("a: \"b\"# note\nc: []# note", "{a: 'b', c: []}"),
        ("a: |# note\n b\n", "a: \"b\\n\""),
    ] {
        assert_eq!(read(lenient), read(strict));
    }
}
