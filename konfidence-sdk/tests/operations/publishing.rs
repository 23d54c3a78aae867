//! Publication of a vector, and the vector that a version alone stands for.

use konfidence_sdk::promotion::Refusal;
use konfidence_sdk::store::Key;
use konfidence_sdk::types::{SourceRef, TargetRef, VectorTemplate};
use konfidence_sdk_sim::internal::fixture::patch;
use serde_json::{Value, json};

use crate::operations::fixture::{Fixture, config};

fn menu() -> Key<VectorTemplate> {
    Key::new("bakery", "menu")
}

#[tokio::test]
async fn publishing_replaces_all_that_describes_the_last_vector() {
    let fixture = Fixture::automatic().await;
    let changes = json!({"added": 1, "removed": 0, "changed": 0, "configChanged": false});
    patch(fixture.memory(), &menu(), json!({"status": {"latestVectorDigest": "sha256:0f", "changes": changes}}));
    assert!(!fixture.client().publish(&menu(), "menu:1").await.unwrap().changed);
    assert_eq!(fixture.store.writes(), []);

    let published = fixture.client().publish(&menu(), "2.0").await.unwrap();
    assert!(published.changed);
    assert_eq!(json!(published.object.status), json!({"latestVector": "registry.example.com/menu:2.0"}));
}

#[tokio::test]
async fn a_vector_that_no_stage_can_carry_is_not_published() {
    let fixture = Fixture::automatic().await;
    for vector in [" ", "menu:\n2", &format!("menu:{}", "1".repeat(4092))] {
        assert!(matches!(fixture.client().publish(&menu(), vector).await, Err(Refusal::InvalidVector { .. })));
    }
    let absent = fixture.client().publish(&Key::new("bakery", "shop"), "1").await;
    assert!(matches!(absent, Err(Refusal::TemplateNotFound { .. })));
    assert_eq!(fixture.store.writes(), []);
}

#[tokio::test]
async fn a110_an_assembled_template_takes_no_vector_by_hand() {
    let fixture = Fixture::automatic().await;
    let metadata = json!({"namespace": "bakery", "name": "shop", "annotations": {"konfidence.cloud/mode": "assemble"}});
    let spec = json!({"uploadTarget": "registry.example.com/shop", "components": []});
    fixture.memory().insert_raw::<VectorTemplate>(json!({"metadata": metadata, "spec": spec})).unwrap();
    let refused = fixture.client().publish(&Key::new("bakery", "shop"), "1").await;
    assert!(matches!(refused, Err(Refusal::Assembled { .. })));
}

async fn resolved(fixture: &Fixture, of: &str, text: &str) -> Result<(String, bool), Vec<String>> {
    match fixture.client().resolve_vector(&config(of), text).await {
        Ok(resolved) => Ok((resolved.vector, resolved.is_known)),
        Err(Refusal::AmbiguousVersion { vectors, .. }) => Err(vectors),
        Err(other) => panic!("{other}"),
    }
}

#[tokio::test]
async fn a_version_is_completed_with_the_component_of_its_flow() {
    let fixture = Fixture::automatic().await;
    fixture.template_has("menu:2");
    fixture.settle("menu-to-dev").await;
    // Neither another application nor a promotion that nobody approved lends its component.
    fixture.stage_has("test", "shop:3");
    fixture.insert_promotion("by-hand", "menu-to-dev", 7, "forged:3", true, Value::Null);
    assert_eq!(resolved(&fixture, "menu-to-dev", "1").await, Ok(("menu:1".into(), true)));
    assert_eq!(resolved(&fixture, "menu-to-dev", "3").await, Ok(("menu:3".into(), false)));
    assert_eq!(resolved(&fixture, "menu-to-dev", "shop:3").await, Ok(("shop:3".into(), true)));
    assert_eq!(resolved(&fixture, "menu-to-dev", "shop:1").await, Ok(("shop:1".into(), false)));

    // After a move to another registry, only the versions that the project names once are unambiguous.
    fixture.template_has("moved/menu:2");
    assert_eq!(resolved(&fixture, "menu-to-dev", "1").await, Ok(("menu:1".into(), true)));
    assert_eq!(resolved(&fixture, "menu-to-dev", "2").await, Err(vec!["menu:2".into(), "moved/menu:2".into()]));
    assert_eq!(resolved(&fixture, "menu-to-dev", "3").await, Err(vec!["menu:3".into(), "moved/menu:3".into()]));
}

#[tokio::test]
async fn an_empty_flow_takes_the_component_of_its_template() {
    let fixture = Fixture::new();
    fixture.config("dev-to-test", SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "test")).await;
    fixture.config("test-to-dev", SourceRef::stage("eu", "test"), TargetRef::stage("eu", "dev")).await;
    assert_eq!(resolved(&fixture, "dev-to-test", "1").await, Err(Vec::new()));
    fixture.config("menu-to-dev", SourceRef::template("menu"), TargetRef::stage("eu", "dev")).await;
    assert_eq!(resolved(&fixture, "dev-to-test", "1").await, Ok(("registry.example.com/menu:1".into(), false)));
}
