//! The functions of the first release, called as its programs call them: on a borrowed store of any type.
#![allow(deprecated, reason = "they are the subject")]

use konfidence_sdk::event::NoEvents;
use konfidence_sdk::landscape::{self, Settings};
use konfidence_sdk::promotion::{self, Action, Inbox, Phase, PromotionStore, Refusal};
use konfidence_sdk::store::{Key, MemoryStore, ObjectStore};
use konfidence_sdk::types::{Landscape, LandscapeSpec, PromotionState};

use crate::operations::fixture::{Fixture, noon};

fn sendable<F: Future + Send>(future: F) -> F {
    future
}

#[tokio::test]
async fn a_flow_is_steered_by_the_deprecated_functions() {
    let Fixture { store, clock, events } = &Fixture::gated().await;
    let store: &dyn PromotionStore = store;
    let config = &Key::new("bakery", "dev-to-test");
    let [first, second] = ["dev-to-test-1", "dev-to-test-2"].map(|name| Key::new("bakery", name));

    promotion::reject(store, clock, events, &first, "anna", "burnt").await.unwrap();
    let refusal = promotion::approve(store, clock, events, &Key::new("bakery", "none"), "anna").await.unwrap_err();
    assert!(matches!(refusal, Refusal::PromotionNotFound { .. }), "{refusal}");
    assert_eq!(Key::of(&*promotion::retry(store, events, &first, "anna").await.unwrap()), second);
    let approved = sendable(promotion::approve(store, clock, events, &second, "anna")).await.unwrap();
    assert_eq!(approved.status.as_ref().unwrap().approval.as_ref().unwrap().approved_at.0, noon());
    assert_eq!(events.reasons(), ["PromotionRejected", "PromotionCreated", "PromotionApproved"]);

    let outcome = sendable(promotion::reconcile(store, clock, events, &Inbox::default(), config)).await.unwrap();
    let finish = outcome.transitions.iter().find(|transition| transition.action == Action::Finish).unwrap();
    assert_eq!(Phase::of_promotion(finish.promotion.as_ref().unwrap()).state(), PromotionState::Succeeded);

    let vector = "registry.example/bakery//menu:0";
    assert_eq!(promotion::promote(store, events, config, vector, "anna").await.unwrap().spec.vector, vector);
    let before = store.get(config).await.unwrap().unwrap();
    assert_ne!(
        promotion::release(store, config, "anna").await.unwrap().metadata.annotations,
        before.metadata.annotations
    );
    assert_eq!(promotion::suspend(store, config).await.unwrap().config.spec.suspend, Some(true));
    assert!(promotion::resume(store, config).await.unwrap().changed);
}

#[tokio::test]
async fn a_landscape_gets_its_namespace_by_the_deprecated_function() {
    let store = MemoryStore::new();
    let mut eu = Landscape::new("eu", LandscapeSpec::default());
    eu.metadata.namespace = Some("bakery".into());
    store.create(&eu).await.unwrap();
    let key = Key::of(&eu);
    let outcome = sendable(landscape::reconcile(&store, &noon(), &NoEvents, &Settings::default(), &key)).await.unwrap();
    let status = store.get(&key).await.unwrap().unwrap().status.clone().unwrap();
    assert_eq!((status.namespace.as_deref(), outcome.wake_up), (Some("kden-l-eu-qzrh65pn"), None));
}
