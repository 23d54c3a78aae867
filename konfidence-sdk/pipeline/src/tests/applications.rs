//! The Applications of a stage, and who may deploy where.

use konfidence_types::pipeline::argocd::{AppProject, Application};
use konfidence_types::pipeline::{Cluster, Environment, Order, Preparation, Serving};
use serde_json::json;

use super::world::{World, after, manual};
use crate::application_name;

#[test]
fn k78_k64_the_application_follows_from_the_entry_alone() {
    let mut world = World::new();
    world.stage("till-eu", after(&[]));
    let (entry, name) = (world.entry("till-eu"), World::application("till-eu", "here"));
    world.delete::<Preparation>(&entry.preparation_name);
    world.apply::<Application>(
        &name,
        json!({"spec": {"source": {"targetRevision": "main", "helm": {"values": "a: b"}}}}),
    );
    world.settle();
    let application = json!(*world.get::<Application>(&name));
    let ours = |key: &str| format!("delivery.kokumi.dev/{key}");
    assert_eq!(
        application["metadata"]["labels"],
        json!({ours("order"): "till-eu", ours("serving"): "till-eu", ours("serving-namespace"): "bakery", ours("cluster"): "here"})
    );
    assert_eq!(
        application["metadata"]["annotations"],
        json!({ours("allowed-order"): "bakery/till-eu", ours("deployment"): entry.promotion_record})
    );
    assert_eq!(
        application["spec"],
        json!({
            "project": "default",
            "source": {"repoURL": "oci://registry.example/stages/bakery/till-eu", "targetRevision": entry.digest, "path": "."},
            "destination": {"server": "https://kubernetes.default.svc", "namespace": "bakery"},
            "syncPolicy": {
                "automated": {"prune": true, "selfHeal": true},
                "syncOptions": ["ServerSideApply=true", "CreateNamespace=true", "FailOnSharedResource=true"],
                "retry": {"limit": 5, "backoff": {"maxDuration": "10s"}},
            },
        })
    );
}

#[test]
fn k124_the_order_names_what_was_not_pruned() {
    let mut world = World::with_soak(0);
    let claim = |name, is_left| json!({"kind": "PersistentVolumeClaim", "name": name, "requiresPruning": is_left});
    world.argo_writes(
        "dev",
        "here",
        "Healthy",
        &json!({"status": {"resources": [claim("old", true), claim("new", false)]}}),
    );
    world.settle();
    let left = "no longer has PersistentVolumeClaim old in Cluster here, which";
    let explanation = world.pipelines().explain("dev", None, world.now()).unwrap().to_string();
    assert!(explanation.contains(left), "{explanation}");
    assert_eq!(world.deployed("prod"), Some(1));
}

#[test]
fn k78_promoting_a_failed_artifact_again_requests_a_sync() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.change();
    world.stage("dev", manual(after(&[])));
    world.argo_writes("dev", "here", "Healthy", &json!({"status": {"operationState": {"phase": "Failed"}}}));
    world.promote("dev", 1);
    assert_eq!(world.applications("dev")[0].operation, None);
    world.promote("dev", 2);
    let (operation, entry) = (world.applications("dev")[0].operation.clone().unwrap(), world.entry("dev"));
    assert!(operation["sync"]["revision"] == entry.digest && entry.is_open());
}

#[test]
fn k63_a_forged_entry_leaves_the_application_as_it_is() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    let genuine = world.entry("dev");
    world.forge("dev", |status| status.history[0].digest = format!("sha256:{}", "0".repeat(64)));
    world.assert("dev", "Ready=False/DeploymentFailed", "is about another artifact: find out who");
    world.forge("dev", |status| status.history[0].oci_ref = "oci://elsewhere.example/till".into());
    assert_eq!(world.applications("dev")[0].spec["source"]["targetRevision"], genuine.digest);
}

#[test]
fn k78_a_long_name_is_cut_to_a_label() {
    assert_eq!(application_name("bakery", "till-eu", "in-cluster"), "kokumi-bakery-till-eu-d2e8c465");
    let name = application_name(&"n".repeat(45), "a.b", "here");
    assert_eq!((&name[50..55], name.len()), ("nn-a-", 63));
    assert_eq!(application_name(&"n".repeat(44), "a.b", "here").len(), 62);
}

#[test]
fn k108_a_namespace_deploys_only_through_a_project_that_admits_it() {
    let mut world = World::new();
    world.spec::<AppProject>("argocd/default", json!({"sourceNamespaces": ["bake", "b.kery", "bakery?"]}));
    world.stage("dev", after(&[]));
    let expression = json!({"matchExpressions": [{"key": "use", "operator": "Near"}]});
    for (change, reason) in [
        (json!({}), "ProjectNotPermitted"),
        (json!({"deployer": {"argoCD": {"project": "absent"}}}), "ProjectNotFound"),
        (json!({"clusterSelector": {"matchLabels": {"use": "no"}}}), "NoClusters"),
        (json!({"clusterSelector": expression}), "InvalidSelector"),
    ] {
        world.spec::<Environment>("dev", change);
        world.settle();
        world.assert("dev", &format!("Ready=False/{reason}"), "");
        world.assert("dev", "Queued=True/WaitingForBackend", "");
        world.assert("dev", "Verified=True/SignaturesVerified", "");
        assert!(world.deployed("dev").is_none() && world.applications("dev").is_empty());
    }
    world.spec::<Environment>("dev", json!({"clusterSelector": {"matchExpressions": null}}));
    world.stage("dev", after(&[]));
    world.spec::<AppProject>("argocd/default", json!({"sourceNamespaces": ["*y"]}));
    world.settle();
    assert_eq!(world.applications("dev").len(), 1);

    world.spec::<AppProject>("argocd/default", json!({"sourceNamespaces": []}));
    world.delete::<Application>(&World::application("dev", "here"));
    world.settle();
    assert!(world.applications("dev").is_empty());
}

#[test]
fn k79_a_foreign_application_is_taken_over_only_if_it_opts_in() {
    let (mut world, name) = (World::new(), World::application("dev", "here"));
    world.spec::<Application>(&name, json!({"project": "theirs"}));
    world.stage("dev", after(&[]));
    world.assert("dev", "Ready=False/DeploymentFailed", "delivery.kokumi.dev/allowed-order to bakery/dev");
    world.delete::<Order>("dev");
    world.settle();
    assert_eq!(json!(world.get::<Application>(&name).spec), json!({"project": "theirs"}));
    world.apply::<Application>(
        &name,
        json!({"metadata": {"annotations": {"delivery.kokumi.dev/allowed-order": "bakery/dev"}}}),
    );
    world.settle();
    assert_eq!(world.get::<Application>(&name).spec["project"], "theirs");
    world.stage("dev", after(&[]));
    assert_eq!(world.get::<Application>(&name).spec["project"], "default");
}

#[test]
fn k81_k82_applications_go_with_their_cluster_or_their_serving() {
    let mut world = World::new();
    world.cluster("north", "https://north.example");
    world.stage("dev", after(&[]));
    world.delete::<Environment>("dev");
    world.apply::<Cluster>("north", json!({"metadata": {"labels": {"use": "no"}}}));
    world.settle();
    assert_eq!(world.applications("dev").len(), 2);
    world.stage("dev", after(&[]));
    let [application] = &world.applications("dev")[..] else { panic!() };
    assert!(application.metadata.finalizers.is_none());

    world.delete::<Order>("dev");
    world.settle();
    assert!(world.applications("dev").is_empty() && world.find::<Serving>("dev").is_none());
    // A paused process may still create one.
    let metadata = json!({"labels": application.metadata.labels, "annotations": application.metadata.annotations});
    world.apply::<Application>(&World::application("dev", "here"), json!({"metadata": metadata}));
    world.settle();
    assert!(world.applications("dev").is_empty());
}

#[test]
fn k123_an_environment_sets_sync_options_and_ignored_fields() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    let ignored = json!([{"group": "apps", "kind": "Deployment", "jsonPointers": ["/spec/replicas"]}]);
    let argocd = json!({"ignoreDifferences": ignored, "syncOptions": ["CreateNamespace=false"]});
    let environment = world.get::<Order>("dev").spec.environment_ref.name.clone();
    world.spec::<Environment>(&environment, json!({"deployer": {"argoCD": argocd}}));
    world.settle();
    let spec = json!(world.applications("dev")[0].spec);
    assert_eq!(spec["ignoreDifferences"], ignored);
    assert_eq!(
        spec["syncPolicy"]["syncOptions"],
        json!(["ServerSideApply=true", "FailOnSharedResource=true", "CreateNamespace=false"])
    );
}
