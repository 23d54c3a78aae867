//! Creation of promotions by `retry` and `promote` (P18, P52, R10, R13).

use futures::FutureExt;
use konfidence_sdk::promotion::{Promotions, Refusal};
use konfidence_sdk::store::{Fault, Key, ObjectStore, Precondition, StoreError, Verb};
use konfidence_sdk::types::{VectorPromotion, VectorTemplate};
use konfidence_sdk_sim::internal::fixture::{InterceptedStore, patch};
use serde_json::{Value, json};

use crate::operations::fixture::{Fixture, config, noon, promotion_key, succeeded};

#[tokio::test]
async fn p18_retry_keeps_vector_and_target_with_the_current_gate() {
    let fixture = Fixture::gated().await;
    fixture.reject("dev-to-test-1", "anna", "").await.unwrap();
    fixture.change_config("dev-to-test", json!({"spec": {"requireApproval": false, "ttlAfterFinished": "24h"}}));
    fixture.forget();
    let created = fixture.retry("dev-to-test-1", "bert").await.unwrap();

    let first = fixture.promotion("dev-to-test-1").await;
    assert_eq!(created.metadata.name.as_deref(), Some("dev-to-test-2"));
    assert_eq!(created.spec.sequence, 2);
    assert_eq!((&created.spec.vector, &created.spec.target), (&first.spec.vector, &first.spec.target));
    assert!(!created.spec.require_approval);
    assert_eq!(created.spec.ttl_after_finished.unwrap().to_string(), "24h0m0s");
    let owner = &created.metadata.owner_references.as_ref().unwrap()[0];
    assert_eq!((&*owner.name, owner.controller), ("dev-to-test", Some(true)));
    assert_eq!(fixture.store.writes().len(), 1);
    let events = fixture.events.take();
    assert_eq!(events[0].reason, "PromotionCreated");
    assert_eq!(events[0].note, "created promotion dev-to-test-2 of vector menu:1 for bert");

    fixture.settle("dev-to-test").await;
    assert_eq!(fixture.vector_of("test").await, "menu:1");
}

#[tokio::test]
async fn p38_retry_skips_the_delay_and_resets_the_failure_count() {
    let fixture = Fixture::gated().await;
    fixture.set_status("dev-to-test-1", succeeded("False", "PromotionFailed"));
    let annotated = json!({"metadata": {"annotations": {"konfidence.cloud/failures": "4"}}});
    patch(fixture.memory(), &promotion_key("dev-to-test-1"), annotated);
    fixture.settle("dev-to-test").await;
    assert_eq!(fixture.promotions().await, ["dev-to-test-1"], "drift waits");

    let created = fixture.retry("dev-to-test-1", "anna").await.unwrap();
    let annotations = created.metadata.annotations.as_ref().unwrap();
    assert_eq!(annotations.get("konfidence.cloud/failures"), None);
    assert_eq!(annotations.get("konfidence.cloud/overrules"), None, "it is the source's own vector");
}

#[tokio::test]
async fn r13_promote_stamps_the_live_source_and_config_versions() {
    let fixture = Fixture::automatic().await;
    fixture.template_has("menu:2");
    let created = fixture.promote("menu-to-dev", "menu:2", "anna").await.unwrap();
    let menu: Key<VectorTemplate> = Key::new("bakery", "menu");
    let menu = fixture.memory().get(&menu).await.unwrap().unwrap();
    let version = format!("{}/{}", menu.metadata.uid.clone().unwrap(), menu.metadata.resource_version.clone().unwrap());
    let annotations = created.metadata.annotations.as_ref().unwrap();
    assert_eq!(annotations["konfidence.cloud/source-version"], version);
    assert_eq!(annotations["konfidence.cloud/config-generation"], "1");
    assert!(fixture.store.requests().iter().all(|request| request.verb.is_live()), "{:?}", fixture.store.requests());
}

#[tokio::test]
async fn r10_concurrent_promotes_get_distinct_sequences() {
    let fixture = Fixture::automatic().await;
    let racing = InterceptedStore::racing(fixture.memory(), Verb::Create, |memory| {
        let key = config("menu-to-dev");
        Promotions::over(memory.clone())
            .with_clock(noon())
            .promote(&key, "menu:7", "bert")
            .now_or_never()
            .unwrap()
            .unwrap();
    });
    let key = config("menu-to-dev");
    let created = fixture.over(racing).promote(&key, "menu:8", "anna").await.unwrap();
    assert_eq!((created.spec.sequence, &*created.spec.vector), (3, "menu:8"));
    assert_eq!(fixture.promotion("menu-to-dev-2").await.spec.vector, "menu:7");
    assert_eq!(fixture.events.reasons(), ["PromotionCreated"]);
}

#[tokio::test]
async fn r10_names_taken_by_another_config_are_skipped() {
    let fixture = Fixture::automatic().await;
    for taken in (2..100).chain(101..200) {
        fixture.insert_promotion(&format!("menu-to-dev-{taken}"), "another", 1, "bread:1", true, Value::Null);
    }
    let created = fixture.promote("menu-to-dev", "menu:8", "anna").await.unwrap();
    assert_eq!((created.metadata.name.as_deref(), created.spec.sequence), (Some("menu-to-dev-100"), 100));
}

#[tokio::test]
async fn r10_promote_gives_up_after_sixteen_lost_races() {
    let fixture = Fixture::automatic().await;
    for _ in 0..100 {
        fixture.store.inner().fail_next::<VectorPromotion>(Verb::Create, Fault::AlreadyExists);
    }
    let refused = fixture.promote("menu-to-dev", "menu:8", "anna").await.unwrap_err();
    assert!(matches!(refused, Refusal::Store(StoreError::AlreadyExists { .. })), "{refused}");
    assert_eq!(fixture.store.count(Verb::Create, "VectorPromotion"), 16);
}

#[tokio::test]
async fn p52_a_refusal_of_the_server_is_returned_unchanged() {
    let fixture = Fixture::automatic().await;
    fixture.store.inner().fail_next::<VectorPromotion>(Verb::Create, Fault::Forbidden);
    let refused = fixture.promote("menu-to-dev", "menu:8", "anna").await.unwrap_err();
    assert!(matches!(refused, Refusal::Store(StoreError::Forbidden { .. })), "{refused}");
    assert_eq!(fixture.store.count(Verb::Create, "VectorPromotion"), 1);
    assert_eq!(fixture.events.reasons(), Vec::<&str>::new());
}

#[tokio::test]
async fn p13_the_sequence_counts_from_the_record_if_status_is_lost() {
    let fixture = Fixture::automatic().await;
    fixture.memory().delete(&promotion_key("menu-to-dev-1"), &Precondition::NONE).await.unwrap();
    patch(fixture.memory(), &config("menu-to-dev"), json!({"status": {"sequence": 0}}));
    let created = fixture.promote("menu-to-dev", "menu:8", "anna").await.unwrap();
    assert_eq!(created.spec.sequence, 2);
}
