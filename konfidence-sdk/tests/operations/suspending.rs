//! Suspension and resumption (P14, P39).

use konfidence_sdk::store::{ObjectStore, Verb};
use konfidence_sdk_sim::internal::fixture::{InterceptedStore, patch};
use serde_json::json;

use crate::operations::fixture::{Fixture, config};

#[tokio::test]
async fn p14_a_suspended_config_creates_nothing_until_resumed() {
    let fixture = Fixture::automatic().await;
    let suspended = fixture.client().suspend(&config("menu-to-dev")).await.unwrap();
    assert!(suspended.changed);
    assert_eq!(suspended.object.spec.suspend, Some(true));
    fixture.template_has("menu:2");
    fixture.settle("menu-to-dev").await;
    assert_eq!(fixture.vector_of("dev").await, "menu:1");

    let resumed = fixture.client().resume(&config("menu-to-dev")).await.unwrap();
    assert!(resumed.changed);
    assert_eq!(resumed.object.spec.suspend, None);
    fixture.settle("menu-to-dev").await;
    assert_eq!(fixture.vector_of("dev").await, "menu:2");
}

#[tokio::test]
async fn p14_suspending_twice_and_resuming_twice_writes_once() {
    let fixture = Fixture::automatic().await;
    let key = config("menu-to-dev");
    assert!(!fixture.client().resume(&key).await.unwrap().changed);
    assert!(fixture.client().suspend(&key).await.unwrap().changed);
    assert!(!fixture.client().suspend(&key).await.unwrap().changed);
    assert!(fixture.client().resume(&key).await.unwrap().changed);
    assert!(!fixture.client().resume(&key).await.unwrap().changed);
    assert_eq!(fixture.store.writes().len(), 2);
}

#[tokio::test]
async fn p14_resuming_leaves_an_explicit_false() {
    let fixture = Fixture::automatic().await;
    fixture.change_config("menu-to-dev", json!({"spec": {"suspend": false}}));
    assert!(!fixture.client().resume(&config("menu-to-dev")).await.unwrap().changed);
    assert_eq!(fixture.store.writes(), []);
}

#[tokio::test]
async fn p23_a_concurrent_change_is_preserved() {
    let fixture = Fixture::automatic().await;
    let racing = InterceptedStore::racing(fixture.memory(), Verb::Patch, |memory| {
        patch(memory, &config("menu-to-dev"), json!({"spec": {"keepLastPromotions": 3}}));
    });
    fixture.over(racing).suspend(&config("menu-to-dev")).await.unwrap();
    let now = fixture.memory().get(&config("menu-to-dev")).await.unwrap().unwrap();
    assert_eq!((now.spec.suspend, now.spec.keep_last_promotions), (Some(true), 3));
}
