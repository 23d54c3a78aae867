//! Tool that embeds the rules of promotion: two vectors arrive, the newer one is approved, and the older one is superseded.
//!
//! It needs no cluster and depends on no network crate, as `cargo tree -p embedded-tool` shows.

use konfidence_sdk::project::{Place, Project, ProjectError, Request};
use konfidence_sdk::promotion::{Promotions, Refusal};
use konfidence_sdk::types::{SourceRef, TargetRef};
use konfidence_sdk::{kernel::Runner, store::MemoryStore};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    futures::executor::block_on(async {
        let builder = Project::builder("bakery")
            .template("menu", "registry.example/bakery//menu", ["registry.example/bakery//bread:2.1.0"])
            .landscape("eu", ["prod"])
            .config_with_approval("to-prod", SourceRef::template("menu"), TargetRef::stage("eu", "prod"));
        let bakery = builder.create(MemoryStore::new()).await?; // On a cluster: Project::open(store, "bakery").
        let promotions = Promotions::over(bakery.store().clone());
        let mut controller = Runner::new(&promotions, bakery.store().clone());

        // Two vectors arrive, and each gets a promotion that waits for approval.
        for version in ["1.4.0", "1.5.0"] {
            bakery.publish("menu", &format!("registry.example/bakery//menu:{version}")).await?;
            controller.run_until_idle().await?;
        }
        assert_eq!(bakery.status().await?.awaiting_approval().count(), 2);

        bakery.approve("to-prod-2", &Request::by("anna").reviewed("1.5.0")).await?;
        controller.run_until_idle().await?;
        let prod = Place { landscape: "eu", name: "prod" };
        assert_eq!(bakery.vector(prod).await?.as_deref(), Some("registry.example/bakery//menu:1.5.0"));

        // The older one is superseded, so a late approval cannot take prod back.
        let late = bakery.approve("to-prod-1", &Request::by("ben")).await;
        assert!(matches!(late, Err(ProjectError::Promotion(Refusal::Superseded { .. }))));

        println!("prod has the vector {}", bakery.vector(prod).await?.unwrap_or_default());
        if let Err(refusal) = late {
            println!("the late approval was refused: {refusal}");
        }
        Ok(())
    })
}

#[test]
fn the_approved_vector_reaches_the_stage() {
    main().unwrap();
}
