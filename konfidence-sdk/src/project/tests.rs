//! Projects from the builder, on the store in memory.

use futures::executor::block_on;
use konfidence_sdk_core::naming::managed_namespace;
use konfidence_types::{SourceRef, TargetRef};
use serde_json::json;

use super::{Place, Project, ProjectBuilder, ProjectError, Request};
use crate::kernel::Runner;
use crate::promotion::Promotions;
use crate::store::{Key, MemoryStore, Namespace};

fn bakery() -> ProjectBuilder {
    Project::builder("bakery")
        .template("menu", "bakery//menu", ["bakery//bread:1"])
        .landscape("eu", ["dev"])
        .config_with_approval("menu-to-dev", SourceRef::template("menu"), TargetRef::stage("eu", "dev"))
}

#[test]
fn p8_the_first_vector_of_a_burst_can_be_approved() {
    block_on(async {
        let store = MemoryStore::new();
        let bakery = bakery().create(store.clone()).await.unwrap();
        let promotions = Promotions::over(store.clone());
        let mut runner = Runner::new(&promotions, store);
        runner.run_until_idle().await.unwrap();

        bakery.publish("menu", "bakery//menu:1").await.unwrap();
        bakery.publish("menu", "bakery//menu:2").await.unwrap();
        runner.run_until_idle().await.unwrap();
        assert_eq!(bakery.vector(Place { landscape: "eu", name: "dev" }).await.unwrap(), None);

        promotions.approve(&Key::new("bakery", "menu-to-dev-1"), "anna").await.unwrap();
        runner.run_until_idle().await.unwrap();
        assert_eq!(
            bakery.vector(Place { landscape: "eu", name: "dev" }).await.unwrap().as_deref(),
            Some("bakery//menu:1")
        );
    });
}

#[test]
fn an_error_names_the_object_that_is_missing_or_exists() {
    block_on(async {
        let store = MemoryStore::new();
        let project = bakery().create(store.clone()).await.unwrap();
        let errors = [
            (project.publish("wine", "bakery//wine:1").await.err(), "bakery/wine does not exist"),
            (
                project.vector(Place { landscape: "eu", name: "prod" }).await.err(),
                "no app or Stage named prod: name one of",
            ),
            (
                project.vector(Place { landscape: "us", name: "dev" }).await.err(),
                "no stage or Landscape named us: name one of eu",
            ),
            (bakery().create(store).await.err(), "bakery/menu already exists"),
        ];
        for (error, expected) in errors {
            let message = error.unwrap().to_string();
            assert!(message.contains(expected), "{message}");
        }
    });
}

#[test]
fn a_foreign_namespace_gets_no_stages() {
    let (store, taken) = (MemoryStore::new(), managed_namespace("bakery", "eu"));
    store.insert_raw::<Namespace>(json!({"metadata": {"name": taken}})).unwrap();
    let message = block_on(bakery().create(store)).err().unwrap().to_string();
    assert!(message.starts_with("Landscape bakery/eu got no namespace: ") && message.contains(&taken), "{message}");
}

/// Returns a project in which `dev` has had version 1 and has version 2, which both wait for `prod`.
async fn with_two_versions() -> (Project<MemoryStore>, impl AsyncFn()) {
    let builder = Project::builder("bakery")
        .template("menu", "bakery//menu", ["bakery//bread:1"])
        .landscape("eu", ["dev", "prod"])
        .config("to-dev", SourceRef::template("menu"), TargetRef::stage("eu", "dev"))
        .config_with_approval("to-prod", SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "prod"));
    let bakery = builder.create(MemoryStore::new()).await.unwrap();
    let store = bakery.store().clone();
    let run =
        async move || Runner::new(&Promotions::over(store.clone()), store.clone()).run_until_idle().await.unwrap();
    for vector in ["bakery//menu:1", "bakery//menu:2"] {
        bakery.publish("menu", vector).await.unwrap();
        run().await;
    }
    (bakery, run)
}

#[test]
fn d290_a_plain_flow_only_warns_of_a_rolled_back_vector() {
    block_on(async {
        let (bakery, run) = with_two_versions().await;
        let (bakery, anna) = (Project::open(bakery.store().clone(), "bakery"), Request::by("anna").comment("slow"));
        bakery.roll_back(Place { landscape: "eu", name: "dev" }, None, &anna.clone().dry_run(true)).await.unwrap();
        run().await;
        assert_eq!(bakery.vector(Place { landscape: "eu", name: "dev" }).await.unwrap().unwrap(), "bakery//menu:2");

        assert!(bakery.reject("to-prod-2", &anna.clone().reviewed("1")).await.is_err());
        assert_eq!(Project::open(bakery.store().clone(), "bkaery").status().await.unwrap().problems.len(), 1);

        bakery.roll_back(Place { landscape: "eu", name: "dev" }, None, &anna).await.unwrap();
        run().await;
        let approved = bakery.approve("to-prod-2", &anna).await.unwrap();
        assert_eq!(approved.warnings, ["promotion to-prod-2 would release 2, which eu/dev has rolled back"]);
    });
}

#[test]
fn d290_a_stage_is_refused_without_the_feature_of_its_guard() {
    block_on(async {
        let (bakery, _) = with_two_versions().await;
        let prod = bakery.stage(Place { landscape: "eu", name: "prod" }).await.unwrap();
        let metadata = json!({"namespace": prod.metadata.namespace, "name": "git"});
        let target =
            json!({"metadata": metadata, "spec": {"type": "konfidence.cloud/git", "connection": {"type": "local"}}});
        bakery.store().insert_raw::<konfidence_types::delivery::DeploymentTarget>(target).unwrap();
        match bakery.approve("to-prod-2", &Request::by("anna")).await {
            Err(ProjectError::FeatureMissing { feature, .. }) => {
                assert_eq!((feature, cfg!(feature = "git")), ("git", false));
            }
            approved => assert_eq!(approved.unwrap().changed, cfg!(feature = "git")),
        }
    });
}
