//! The bot with a whole project in memory, with a review alone, and with a store that fails.

use std::sync::Arc;
use std::time::Duration;

use futures::executor::block_on;
use konfidence_sdk::json;
use konfidence_sdk::project::{Place, Project, ProjectError, ProjectOverlay, TestProject};
use konfidence_sdk::store::{MockObjectStore, ObjectRef, StoreError};

use super::{approve_harmless, is_harmless};

const FILE: &str = "
project: shop
git: {url: 'https://git.example/shop'}
stages: {dev: {}, prod: {}}
apps: [{fields: [{file: '{app}/{stage}.yaml', path: tag}]}]
";

#[test]
fn a_version_without_warnings_reaches_prod() -> Result<(), ProjectError> {
    block_on(async {
        let [dev, prod] = ["dev", "prod"].map(|landscape| Place { landscape, name: "cart" });
        let shop = TestProject::new(FILE, &[("cart/dev.yaml", "tag: v1"), ("cart/prod.yaml", "tag: v1")]).await?;
        shop.commit(dev, "v2").await?;
        shop.advance(Duration::from_mins(5)).await?;
        assert_eq!(approve_harmless(shop.project(), "prod").await?, ["cart v1 → v2"]);
        shop.advance(Duration::from_mins(1)).await?;
        assert_eq!(shop.version(prod).await?, "v2");
        Ok(())
    })
}

/// Returns a project in which dev has had these values for five minutes.
async fn shop_with(values: &str) -> Result<TestProject, ProjectError> {
    let shop = TestProject::new(FILE, &[("cart/dev.yaml", "tag: v1"), ("cart/prod.yaml", "tag: v1")]).await?;
    shop.git().commit("main", "cart/dev.yaml", values);
    shop.advance(Duration::from_mins(5)).await?;
    Ok(shop)
}

#[test]
fn a_version_is_approved_once_prod_has_its_configuration() -> Result<(), ProjectError> {
    block_on(async {
        let shop = shop_with("tag: v2\nqueue: orders").await?;
        assert!(approve_harmless(shop.project(), "prod").await?.is_empty());

        shop.git().commit("main", "cart/prod.yaml", "tag: v1\nqueue: sales");
        shop.advance(Duration::from_mins(1)).await?;
        assert_eq!(approve_harmless(shop.project(), "prod").await?, ["cart v1 → v2"]);
        Ok(())
    })
}

#[test]
fn the_bot_waits_for_the_whole_comparison() {
    let accepts = |review| is_harmless(&serde_json::from_value(review).unwrap());
    assert!(accepts(json!({"configuration": {"isComplete": true}})));
    assert!(!accepts(json!({"configuration": {"isComplete": false}})));
    assert!(!accepts(json!({})));
}

#[test]
fn nothing_is_approved_while_a_guard_cannot_read() -> Result<(), ProjectError> {
    block_on(async {
        let shop = shop_with("tag: v2").await?;
        let mut targets = MockObjectStore::new();
        let outage = || StoreError::Unavailable {
            object: ObjectRef::default(),
            message: "no route".into(),
            outage: true,
            source: None,
        };
        targets.expect_get().returning(move |_| Err(outage()));
        let store = ProjectOverlay::over(shop.project().store().clone()).targets(targets);

        let result = approve_harmless(&Project::open(Arc::new(store), "shop"), "prod").await;
        assert!(matches!(result, Err(ProjectError::Store(StoreError::Unavailable { .. }))));
        shop.advance(Duration::from_mins(1)).await?;
        assert_eq!(shop.version(Place { landscape: "prod", name: "cart" }).await?, "v1");
        Ok(())
    })
}
