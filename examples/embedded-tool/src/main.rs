//! Tool that embeds the rules of promotion: it watches a store, reconciles, explains and approves.
//!
//! It needs no cluster and depends on no network crate, as `cargo tree -p embedded-tool` shows.

use konfidence_sdk::types::{SourceRef, TargetRef};
use konfidence_sdk::{kernel::Runner, project::Project, promotion::Promotions, store::Key, store::MemoryStore};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    futures::executor::block_on(async {
        let builder = Project::builder("bakery")
            .template("menu", "registry.example/bakery//menu", ["registry.example/bakery//bread:2.1.0"])
            .landscape("eu", ["dev"])
            .config_with_approval("menu-to-dev", SourceRef::template("menu"), TargetRef::stage("eu", "dev"));
        let bakery = builder.create(MemoryStore::new()).await?;
        let promotions = Promotions::over(bakery.store().clone());
        let mut runner = Runner::new(&promotions, bakery.store().clone());

        bakery.publish("menu", "registry.example/bakery//menu:1.4.0").await?;
        runner.run_until_idle().await?; // Creates a promotion, which waits for approval.
        println!("{}", promotions.explain(&Key::new("bakery", "menu-to-dev")).await?);

        promotions.approve(&Key::new("bakery", "menu-to-dev-1"), "anna").await?;
        runner.run_until_idle().await?; // Writes the Stage.
        assert_eq!(bakery.vector("eu", "dev").await?.as_deref(), Some("registry.example/bakery//menu:1.4.0"));
        Ok(())
    })
}

#[test]
fn the_approved_vector_reaches_the_stage() {
    main().unwrap();
}
