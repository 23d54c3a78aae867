//! What an artifact holds, and which sources are refused.

use konfidence_types::pipeline::{Environment, Order, Product};
use serde_json::{Value, json};

use super::fixture::{Bakery, SETTINGS};
use crate::MAX_BYTES;

fn patch(name: &str, set: &Value) -> Value {
    json!([{"target": {"kind": "ConfigMap", "name": name}, "set": set}])
}

#[test]
fn k85_helm_gets_the_merged_values_and_the_orders_name() {
    let mut bakery = Bakery::new();
    bakery.order("dev", json!({"values": {"ui": {"color": "red"}, "ports": [2]}, "targetNamespace": "shop"}));
    bakery.assert_ready::<Order>("dev", "ProcessingFailed", "is not a chart");
    let helm = json!({"includeCRDs": true, "values": {"ui": {"color": "blue", "size": 1}, "ports": [1, 3]}});
    bakery.release(
        &[("till/Chart.yaml", "")],
        json!({"render": {"helm": helm}, "overrides": {"values": {"policy": "All"}}}),
    );
    let release = bakery.outside.releases.lock().unwrap().pop().unwrap();
    assert_eq!((&*release.name, &*release.namespace, release.include_crds), ("dev", "shop", true));
    assert_eq!(release.values, json!({"ui": {"color": "red", "size": 1}, "ports": [2]}));

    bakery.order("dev", json!({"values": {"fails": "the oven is cold"}}));
    bakery.assert_ready::<Order>("dev", "ProcessingFailed", "the oven is cold");
    bakery.release(&[("till/../../Chart.yaml", "")], json!({"render": {"helm": {}}}));
    bakery.assert_ready::<Order>("dev", "ProcessingFailed", "leaves its archive");
    bakery.spec::<Product>("till", json!({"render": null}));
    bakery.order("dev", json!({"values": null}));
    bakery.assert_ready::<Order>("dev", "ProcessingFailed", "it is a chart, so set render.helm");
    assert_eq!(bakery.preparations("dev").len(), 1);
}

#[test]
fn k86_patches_apply_in_order_and_an_unmatched_one_warns() {
    let mut bakery = Bakery::new();
    let of_product = patch("till", &json!({"data.a": "product", "data.b": "product", "data.c": "product"}));
    bakery.spec::<Product>("till", json!({"patches": of_product, "overrides": {"patches": {"policy": "All"}}}));
    let edits =
        [patch("till", &json!({"data.c": "edit"}))[0].clone(), patch("oven", &json!({"data.c": "x"}))[0].clone()];
    bakery.order(
        "dev",
        json!({"patches": patch("till", &json!({"data.b": "order", "data.c": "order"})), "edits": edits}),
    );
    let object: Value = serde_saphyr::from_str(&bakery.rendered("dev")[0].1).unwrap();
    assert_eq!(object["data"], json!({"a": "product", "b": "order", "c": "edit"}));
    assert_eq!(bakery.events.reasons(), ["PreparationCreated", "PatchUnmatched"]);
}

#[test]
fn k81_hooks_of_a_deletion_are_dropped_with_a_warning() {
    let mut bakery = Bakery::new();
    let job = |name, hook| {
        format!("{{apiVersion: batch/v1, kind: Job, metadata: {{name: {name}, annotations: {{{hook}}}}}}}")
    };
    let (sweep, wipe) = (job("sweep", "helm.sh/hook: pre-delete"), job("wipe", "argocd.argoproj.io/hook: PostDelete"));
    let heat = job("heat", "helm.sh/hook: 'pre-install, post-delete'");
    let text = format!("{sweep}\n---\n{{apiVersion: v1, kind: List, items: [{wipe}, {heat}]}}");
    bakery.release(&[("jobs.yaml", &text)], json!({}));
    bakery.order("dev", json!({}));
    let list: Value = serde_saphyr::from_str(&bakery.rendered("dev")[0].1).unwrap();
    let kept = json!({"name": "heat", "annotations": {"helm.sh/hook": "pre-install"}});
    assert_eq!(list["items"], json!([{"apiVersion": "batch/v1", "kind": "Job", "metadata": kept}]));
    assert_eq!(bakery.events.reasons(), ["PreparationCreated", "HookDropped"]);
}

#[test]
fn k87_images_are_recorded_or_pinned() {
    let mut bakery = Bakery::new();
    let push = |name: &str, tag| bakery.registry.insert_image(&name.parse().unwrap(), tag, name);
    let (web, redis) = (push("registry.example/web", "1.0"), push("docker.io/library/redis", "latest"));
    let pod = "{apiVersion: v1, kind: Pod, spec: {containers: [{image: registry.example/web:1.0}, {image: redis}, {image: a/b}]}}";
    bakery.release(&[("pod.yaml", pod)], json!({}));
    bakery.order("dev", json!({}));
    let recorded = json!([
        {"ref": "a/b", "name": "docker.io/a/b"},
        {"ref": "redis", "name": "docker.io/library/redis", "digest": redis},
        {"ref": "registry.example/web:1.0", "name": "registry.example/web", "digest": web},
    ]);
    assert_eq!(json!(bakery.newest("dev").spec.images), recorded);
    assert_eq!(bakery.rendered("dev")[0].1, format!("---\n{pod}\n"));

    bakery.spec::<Product>("till", json!({"images": {"policy": "Pin"}}));
    bakery.assert_ready::<Order>("dev", "ProcessingFailed", "cannot pin the image a/b");
    bakery.release(&[("pod.yaml", &pod.replace("a/b", &format!("a/b@{web}")))], json!({}));
    let pinned = [format!("a/b@{web}"), format!("redis:latest@{redis}"), format!("registry.example/web:1.0@{web}")];
    assert_eq!(bakery.newest("dev").spec.images.iter().map(|it| it.reference.clone()).collect::<Vec<_>>(), pinned);
    assert!(pinned.iter().all(|image| bakery.rendered("dev")[0].1.contains(image)));
}

#[test]
fn k88_top_level_yaml_files_are_read_in_name_order() {
    let (mut bakery, oven) = (Bakery::new(), SETTINGS.replace("till", "oven"));
    let files = [("./b.yml", SETTINGS), ("a.yaml", &oven), ("below/c.yaml", "["), ("._a.yaml", "["), ("d.json", "[")];
    bakery.release(&files, json!({}));
    bakery.order("dev", json!({}));
    bakery.wait(60);
    bakery.order("eu", json!({}));
    assert_eq!(bakery.rendered("dev"), [("manifest.yaml".into(), format!("---\n{oven}\n---\n{SETTINGS}\n"))]);
    assert_eq!(bakery.newest("dev").spec.artifact.digest, bakery.newest("eu").spec.artifact.digest);
    bakery.spec::<Product>("till", json!({"render": {"manifest": {"layout": "Multi"}}}));
    assert_eq!(bakery.rendered("dev").iter().map(|(name, _)| name).collect::<Vec<_>>(), ["a.yaml", "b.yml"]);
}

#[test]
fn k88_k109_a_bad_source_is_refused_with_its_cause() {
    let (mut bakery, huge) = (Bakery::new(), " ".repeat(MAX_BYTES));
    bakery.order("dev", json!({}));
    for (name, text, cause) in [
        ("../till.yaml", SETTINGS, "leaves its archive"),
        ("/etc/till.yaml", SETTINGS, "leaves its archive"),
        ("kustomization.yaml", SETTINGS, "Argo CD would render again"),
        ("MyChart.yaml", SETTINGS, "Argo CD would render again"),
        (".argocd-source.yaml", SETTINGS, "Argo CD would render again"),
        ("till.yaml", "# nothing\n---\n{apiVersion: v1, kind: List, items: []}", "has no object"),
        ("till.yaml", "\n---\nflour: rye", "till.yaml, line 3: an object lacks apiVersion or kind"),
        ("till.yaml", &huge, "unpacks to more than 32 MiB"),
    ] {
        bakery.release(&[(name, text)], json!({}));
        bakery.assert_ready::<Order>("dev", "ProcessingFailed", cause);
    }
    assert_eq!(bakery.preparations("dev").len(), 1);
}

#[test]
fn k88_json_is_read_and_subfolders_are_read_or_named() {
    let mut bakery = Bakery::new();
    let files = [
        ("a.json", r#"{"apiVersion": "v1", "kind": "Pod", "x": "\ud83e\udd50"}"#),
        ("eu/b.yaml", SETTINGS),
        (".ci/c.yaml", "["),
    ];
    let names = |bakery: &Bakery| bakery.rendered("dev").into_iter().map(|(name, _)| name).collect::<Vec<_>>();
    bakery.release(&files, json!({"render": {"manifest": {"layout": "Multi"}}}));
    bakery.order("dev", json!({}));
    assert!(names(&bakery) == ["a.json.yaml"] && bakery.rendered("dev")[0].1.contains('🥐'));
    assert_eq!(bakery.events.reasons(), ["PreparationCreated", "FilesIgnored"]);
    bakery.publish("flux", "application/vnd.cncf.flux.content.v1.tar+gzip", &files);
    for (version, recurse) in [("next", json!(true)), ("flux", Value::Null)] {
        bakery.spec::<Product>(
            "till",
            json!({"source": {"version": version}, "render": {"manifest": {"recurse": recurse}}}),
        );
        bakery.assert_ready::<Order>("dev", "Ready", "");
        assert_eq!(names(&bakery), ["a.json.yaml", "eu_b.yaml"]);
    }
}

#[test]
fn k121_a_chart_gets_the_capabilities_of_its_environment() {
    let mut bakery = Bakery::new();
    bakery.release(
        &[("till/Chart.yaml", "")],
        json!({"render": {"helm": {"kubeVersion": "1.30", "apiVersions": ["a/v1"]}}}),
    );
    bakery.order("dev", json!({}));
    let (deployer, helm) = (
        json!({"type": "ArgoCD", "argoCD": {"project": "default"}}),
        json!({"kubeVersion": "1.31", "apiVersions": ["b/v1"]}),
    );
    bakery.spec::<Environment>("lab", json!({"clusterSelector": {}, "deployer": deployer, "helm": helm}));
    bakery.delete::<Environment>("lab");
    let told: Vec<_> = bakery.outside.releases.lock().unwrap().iter().map(|it| json!(it.capabilities)).collect();
    assert_eq!(
        told,
        [
            json!({"kubeVersion": "1.30", "apiVersions": ["a/v1"]}),
            json!({"kubeVersion": "1.31", "apiVersions": ["a/v1", "b/v1"]})
        ]
    );

    bakery.order(&"x".repeat(54), json!({}));
    bakery.assert_ready::<Order>(&"x".repeat(54), "ProcessingFailed", "render.helm.releaseName");
}

#[test]
fn k124_objects_with_data_are_never_pruned() {
    let whole = "Prune=false IgnoreExtraneous";
    let own = "metadata: {annotations: {argocd.argoproj.io/sync-options: 'Prune=confirm, Replace=true'}}";
    for (object, expected) in [
        ("apiVersion: v1, kind: PersistentVolumeClaim", whole),
        (&format!("apiVersion: v1, kind: Namespace, {own}"), "Replace=true,Prune=false IgnoreExtraneous"),
        ("apiVersion: postgresql.cnpg.io/v1, kind: Cluster", whole),
        ("apiVersion: postgresql.cnpg.io/v1, kind: Pooler", " "),
        ("apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease", whole),
        ("apiVersion: apps/v1, kind: StatefulSet", " "),
        (
            "apiVersion: apps/v1, kind: StatefulSet, spec: {persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}}",
            whole,
        ),
    ] {
        let mut bakery = Bakery::new();
        bakery.release(&[("a.yaml", &format!("{{{object}}}"))], json!({}));
        bakery.order("dev", json!({}));
        let rendered: Value = serde_saphyr::from_str(&bakery.rendered("dev")[0].1).unwrap();
        let option = |name| rendered["metadata"]["annotations"][format!("argocd.argoproj.io/{name}-options")].as_str();
        assert_eq!(["sync", "compare"].map(|name| option(name).unwrap_or_default()).join(" "), expected, "{object}");
    }
}

#[test]
fn k125_a_plain_secret_needs_a_waiver_and_a_generated_one_is_refused() {
    let set = json!({r#"metadata.annotations["konfidence.cloud/waive"]"#: "plain-secret"});
    let waiver = json!([{"target": {"kind": "Secret", "name": "db"}, "set": set}]);
    for (password, patches, refusal) in [
        ("rye", json!([]), "could read Secret db"),
        ("rye", waiver.clone(), ""),
        ("", json!([]), ""),
        ("random", waiver, "Secret db differs between two renders"),
    ] {
        let mut bakery = Bakery::new();
        let product = json!({"render": {"helm": {"values": {"password": password}}}, "patches": patches});
        bakery.release(&[("till/Chart.yaml", "")], product);
        bakery.order("dev", json!({}));
        assert_eq!(bakery.preparations("dev").is_empty(), !refusal.is_empty(), "{password}");
        let status = json!(bakery.get::<konfidence_types::pipeline::Order>("dev").status).to_string();
        assert!(status.contains(refusal), "{status}");
    }
}

#[test]
fn k125_a_secret_that_sops_has_encrypted_in_part_is_refused() {
    for (token, is_refused) in [("ENC[AES256_GCM,data:cnll]", false), ("rye", true)] {
        let data = json!({"password": "ENC[AES256_GCM,data:c3BlbHQ=]", "token": token});
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "stringData": data, "sops": {"version": "3.13.1"}});
        let mut bakery = Bakery::new();
        bakery.release(&[("a.yaml", &secret.to_string())], json!({}));
        bakery.order("dev", json!({}));
        assert_eq!(bakery.preparations("dev").is_empty(), is_refused, "{token}");
    }
}

#[test]
fn k122_a_change_of_gates_alone_keeps_the_artifact() {
    let mut bakery = Bakery::new();
    bakery.release(&[("till/Chart.yaml", "")], json!({"render": {"helm": {"values": {"random": true}}}}));
    bakery.order("dev", json!({}));
    bakery.order("dev", json!({"promotion": {"approvals": {"requiredApprovals": 1, "allowedGroups": ["bakers"]}}}));
    bakery.order("dev", json!({"targetNamespace": "shop"}));
    let digests: Vec<_> = bakery.preparations("dev").iter().map(|it| it.spec.artifact.digest.clone()).collect();
    assert!(digests[0] == digests[1] && digests[1] != digests[2], "{digests:?}");
}
