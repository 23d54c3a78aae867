//! Operations and reconciles against a server that silently prunes or changes a field (P57, P58).

use konfidence_sdk::promotion::Refusal;
use konfidence_sdk::store::{Fault, FaultyStore, ObjectStore, Verb};
use konfidence_sdk::types::{SourceRef, TargetRef, VectorPromotion};
use konfidence_sdk_sim::internal::fixture::InterceptedStore;
use serde_json::{Value, json};

use crate::operations::fixture::{Fixture, config, noon, promotion_key};

/// Returns a store that prunes the field at the JSON pointer `at`.
fn pruning_store(fixture: &Fixture, at: &'static str) -> InterceptedStore {
    let (parent, field) = at.rsplit_once('/').unwrap();
    InterceptedStore::new(fixture.memory(), move |_, body| {
        if let Some(parent) = body.pointer_mut(parent).and_then(Value::as_object_mut) {
            parent.remove(field);
        }
    })
}

/// Returns a store that replaces `spec.vector`, wherever it is written.
fn pinning_store(fixture: &Fixture, vector: &'static str) -> InterceptedStore {
    InterceptedStore::new(fixture.memory(), move |_, body| {
        if let Some(sent) = body.pointer_mut("/spec/vector") {
            *sent = json!(vector);
        }
    })
}

fn assert_not_stored<T: std::fmt::Debug>(result: Result<T, Refusal>, lacking: &str) {
    let refused = result.unwrap_err();
    let Refusal::NotStored { field, .. } = &refused else { panic!("{refused}") };
    assert_eq!(field, lacking);
    assert!(refused.to_string().contains("install the CRDs of this release"), "{refused}");
}

#[tokio::test]
async fn p57_every_operation_names_the_field_that_was_pruned() {
    let flow = config("dev-to-test");
    let key = promotion_key("dev-to-test-1");

    let fixture = Fixture::gated().await;
    let pruning = fixture.over(pruning_store(&fixture, "/spec/suspend"));
    assert_not_stored(pruning.suspend(&flow).await, "spec.suspend");
    let pruning = fixture.over(pruning_store(&fixture, "/status/approval"));
    assert_not_stored(pruning.approve(&key, "anna").await, "status.approval");

    let fixture = Fixture::gated().await;
    let pruning = fixture.over(pruning_store(&fixture, "/status/rejection"));
    assert_not_stored(pruning.reject(&key, "anna", "").await, "status.rejection");

    let pruning = fixture.over(pruning_store(&fixture, "/spec/requireApproval"));
    assert_not_stored(pruning.retry(&key, "anna").await, "spec.requireApproval");
    assert_not_stored(pruning.promote(&flow, "menu:2", "anna").await, "spec.requireApproval");

    let fixture = Fixture::gated().await;
    fixture.client().promote(&flow, "menu:2", "anna").await.unwrap();
    let pruning = fixture.over(pruning_store(&fixture, "/metadata/annotations"));
    assert_not_stored(pruning.release(&flow, "anna").await, "metadata.annotations");
}

#[tokio::test]
async fn p57_a_pruned_promote_leaves_nothing_or_says_so() {
    let (fixture, flow) = (Fixture::gated().await, config("dev-to-test"));
    let pruning = || pruning_store(&fixture, "/spec/requireApproval");
    let refused = fixture.over(pruning()).promote(&flow, "menu:0", "anna").await.unwrap_err();
    assert!(refused.to_string().contains("so the promotion was deleted again"), "{refused}");
    assert_eq!(fixture.promotions().await, ["dev-to-test-1"]);

    let without_the_right = FaultyStore::new(pruning(), 0);
    without_the_right.fail_next::<VectorPromotion>(Verb::Delete, Fault::Forbidden);
    let refused = fixture.over(without_the_right).promote(&flow, "menu:0", "anna").await.unwrap_err().to_string();
    assert!(refused.contains("dev-to-test-2, but the promotion exists, and it holds its config"), "{refused}");
    assert_eq!(fixture.promotions().await, ["dev-to-test-1", "dev-to-test-2"]);
}

#[tokio::test]
async fn p57_a_pruned_approval_says_that_it_is_in_force() {
    let fixture = Fixture::gated().await;
    let pruning = fixture.over(pruning_store(&fixture, "/status/approval"));
    let refused = pruning.approve(&promotion_key("dev-to-test-1"), "anna").await.unwrap_err();
    assert!(refused.to_string().contains("is stored and in force"), "{refused}");
    assert_eq!(fixture.state("dev-to-test-1").await, "Ready");
}

#[tokio::test]
async fn p57_a_promotion_with_a_pruned_gate_still_needs_approval() {
    let fixture = Fixture::new();
    fixture.stage_has("dev", "menu:1");
    fixture.config("dev-to-test", SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "test")).await;
    let pruning = fixture.over(pruning_store(&fixture, "/spec/requireApproval"));
    let reconcile = || async { pruning.reconcile(&config("dev-to-test")).await };
    // The first pass may fail, because it checks the response to its create.
    let _ = reconcile().await;
    let _ = reconcile().await;
    assert!(!fixture.promotion("dev-to-test-1").await.spec.require_approval, "the field is lost");
    assert_eq!(fixture.state("dev-to-test-1").await, "Waiting");
    assert_eq!(fixture.vector_of("test").await, "");

    fixture.approve("dev-to-test-1", "anna").await.unwrap();
    fixture.settle("dev-to-test").await;
    assert_eq!(fixture.vector_of("test").await, "menu:1");
}

/// Changes a config to look as if its schema had lost `field`: absent, but still listed in `managedFields`.
fn lose(fixture: &Fixture, name: &str, field: &str) {
    let owned = json!([{
        "manager": "kubectl", "operation": "Apply", "apiVersion": "konfidence.cloud/v1alpha1",
        "fieldsType": "FieldsV1", "fieldsV1": {"f:spec": {format!("f:{field}"): {}}},
    }]);
    fixture.change_config(name, json!({"metadata": {"managedFields": owned}}));
}

#[tokio::test]
async fn p57_a_managed_but_absent_field_is_not_permission() {
    for (field, value) in [("requireApproval", json!(true)), ("suspend", json!(true))] {
        let fixture = Fixture::automatic().await;
        fixture.template_has("menu:2");
        let created = fixture.client().promote(&config("menu-to-dev"), "menu:2", "anna").await;
        created.unwrap();
        lose(&fixture, "menu-to-dev", field);
        fixture.settle("menu-to-dev").await;
        assert_eq!(fixture.vector_of("dev").await, "menu:1", "{field}: nothing is started");
        fixture.template_has("menu:3");
        fixture.settle("menu-to-dev").await;
        assert_eq!(fixture.promotions().await.len(), 2, "{field}: nothing is created");
        let stored = fixture.memory().get(&config("menu-to-dev")).await.unwrap().unwrap();
        let ready = &stored.status.as_ref().unwrap().conditions[0];
        assert_eq!((&*ready.status, &*ready.reason), ("False", "FieldDropped"));
        assert!(ready.message.contains(&format!("spec.{field}")), "{}", ready.message);
        let refused = fixture.promote("menu-to-dev", "menu:3", "anna").await.unwrap_err();
        assert!(matches!(refused, Refusal::FieldDropped { .. }), "{refused}");

        fixture.change_config("menu-to-dev", json!({"spec": {field: !value.as_bool().unwrap()}}));
        fixture.settle("menu-to-dev").await;
        assert_eq!(fixture.vector_of("dev").await, "menu:3", "{field}: it continues once the field is set");
    }
}

#[tokio::test]
async fn p57_resume_stores_false_if_the_field_was_pruned() {
    let fixture = Fixture::automatic().await;
    lose(&fixture, "menu-to-dev", "suspend");
    let resumed = fixture.client().resume(&config("menu-to-dev")).await.unwrap();
    assert!(resumed.changed);
    assert_eq!(resumed.object.spec.suspend, Some(false));
}

/// Asserts that a pass over `menu-to-dev` with a new vector ends in a reported refusal and a delay.
async fn assert_backs_off(fixture: &Fixture, store: InterceptedStore) {
    fixture.template_has("menu:2");
    let outcome = fixture.over(store).reconcile(&config("menu-to-dev")).await.unwrap();
    assert_eq!(outcome.wake_up, Some(noon() + jiff::SignedDuration::from_mins(1)));
    assert_eq!(fixture.promotions().await, ["menu-to-dev-1", "menu-to-dev-2"]);
    let explained = fixture.client().explain(&config("menu-to-dev")).await.unwrap().to_string();
    assert!(explained.contains("refused: ") && explained.contains("mutating admission"), "{explained}");
}

#[tokio::test]
async fn p58_a_rewritten_promotion_delays_the_next_creation() {
    let fixture = Fixture::automatic().await;
    assert_backs_off(&fixture, pinning_store(&fixture, "mirror/menu:2")).await;
}

#[tokio::test]
async fn p58_a_status_write_without_effect_counts_as_refused() {
    let fixture = Fixture::automatic().await;
    assert_backs_off(&fixture, pruning_store(&fixture, "/status/sequence")).await;
}

#[tokio::test]
async fn p58_a_stage_that_stores_another_vector_is_a_warning() {
    let fixture = Fixture::gated().await;
    fixture.client().promote(&config("dev-to-test"), "menu:2", "anna").await.unwrap();
    fixture.approve("dev-to-test-2", "anna").await.unwrap();
    fixture.over(pinning_store(&fixture, "menu:0")).reconcile(&config("dev-to-test")).await.unwrap();
    let events = fixture.events.take();
    let warning = events.iter().find(|event| event.reason == "WriteRefused").unwrap();
    assert!(warning.note.contains(r#"stored vector "menu:0" instead of "menu:2""#), "{}", warning.note);
}
