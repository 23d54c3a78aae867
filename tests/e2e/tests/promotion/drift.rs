//! Section 3: drift and the creation of promotions.

use konfidence_types::{SourceRef, Stage, VectorPromotionConfig};
use kube::ResourceExt;
use serde_json::json;

use crate::cases;
use crate::fixture::{Fixture, until};

cases!(
    p6_drift_is_a_source_vector_that_differs_from_the_targets,
    p6_p8_candidates_are_kept_until_the_target_exists,
    p7_a_source_that_goes_back_is_followed,
    p7_a_repointed_config_promotes_to_its_new_target,
    p8_every_vector_of_a_burst_becomes_a_candidate,
    p9_names_of_253_characters_work_to_the_end,
    p10_approval_defaults_by_the_kind_of_source,
    p11_a_promotion_is_owned_and_pins_what_it_promotes,
    p12_a_recreated_config_starts_clean,
    p13_sequences_grow_and_no_vector_is_promoted_twice,
    p14_nothing_is_created_while_suspended,
);

async fn p6_drift_is_a_source_vector_that_differs_from_the_targets(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.change::<Stage>(&fixture.managed(), "dev", json!({"spec": {"vector": "menu:1"}})).await;
    fixture.refresh_caches().await;
    fixture.assemble("menu:1").await;
    fixture.rest().await;
    assert!(fixture.promotions("menu-to-dev").await.is_empty(), "the same vector is no drift");
    fixture.assemble("menu:2").await;
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    assert_eq!(fixture.vector("dev").await, "menu:2");
}

async fn p6_p8_candidates_are_kept_until_the_target_exists(fixture: &Fixture) {
    fixture.template("menu").await;
    fixture.config("menu-to-dev", SourceRef::template("menu"), "dev", |it| it.require_approval = Some(true)).await;
    fixture.await_reason("menu-to-dev", "StageNotFound").await;
    for n in 1..=3 {
        fixture.assemble(&format!("menu:{n}")).await;
    }
    fixture.rest().await;
    assert!(fixture.promotions("menu-to-dev").await.is_empty());
    fixture.stage("dev").await;
    fixture.await_states("menu-to-dev", &["Waiting"; 3]).await;
    let vectors: Vec<_> = fixture.promotions("menu-to-dev").await.iter().map(|it| it.spec.vector.clone()).collect();
    assert_eq!(vectors, ["menu:1", "menu:2", "menu:3"]);
}

async fn p7_a_source_that_goes_back_is_followed(fixture: &Fixture) {
    fixture.automatic().await;
    for vector in ["menu:1", "menu:2", "menu:1"] {
        fixture.assemble(vector).await;
        fixture.await_vector("dev", vector).await;
    }
    fixture.await_states("menu-to-dev", &["Succeeded"; 3]).await;
}

async fn p7_a_repointed_config_promotes_to_its_new_target(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.stage("test").await;
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    let repointed = json!({"spec": {"target": {"name": "test"}}});
    fixture.change::<VectorPromotionConfig>(&fixture.project, "menu-to-dev", repointed).await;
    fixture.await_vector("test", "menu:1").await;
    fixture.await_states("menu-to-dev", &["Succeeded", "Succeeded"]).await;
    assert_eq!(fixture.promotion("menu-to-dev-2").await.spec.target.name, "test");
}

async fn p8_every_vector_of_a_burst_becomes_a_candidate(fixture: &Fixture) {
    fixture.gated().await;
    let vectors: Vec<_> = (1..=20).map(|n| format!("menu:{n}")).collect();
    for vector in &vectors {
        fixture.assemble(vector).await;
    }
    fixture.await_states("menu-to-dev", &["Waiting"; 20]).await;
    let made: Vec<_> = fixture.promotions("menu-to-dev").await.iter().map(|it| it.spec.vector.clone()).collect();
    assert_eq!(made, vectors);
}

async fn p9_names_of_253_characters_work_to_the_end(fixture: &Fixture) {
    fixture.stage("dev").await;
    fixture.template("menu").await;
    let long = ["c".repeat(63), "c".repeat(63), "c".repeat(63), "c".repeat(61)].join(".");
    let (one, other) = (long.clone(), format!("{}x", &long[..252]));
    assert_eq!((one.len(), other.len()), (253, 253));
    fixture.config(&one, SourceRef::template("menu"), "dev", |_| {}).await;
    fixture.config(&other, SourceRef::template("menu"), "dev", |it| it.require_approval = Some(true)).await;
    fixture.await_reason(&other, "TargetResolved").await;
    fixture.assemble("menu:1").await;
    fixture.await_states(&one, &["Succeeded"]).await;
    until("the other one has a candidate", async || !fixture.promotions(&other).await.is_empty()).await;
    let names = [&one, &other].map(async |config| fixture.promotions(config).await[0].name_any());
    let [first, second] = names;
    let (first, second) = (first.await, second.await);
    assert!(first != second && first.len() <= 253 && second.len() <= 253, "{first} {second}");
    fixture.approve(&second).await.unwrap();
    fixture.await_states(&other, &["Succeeded"]).await;
}

async fn p10_approval_defaults_by_the_kind_of_source(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.stage("test").await;
    fixture.stage("prod").await;
    fixture.stage("kiosk").await;
    fixture.config("dev-to-test", SourceRef::stage("eu", "dev"), "test", |_| {}).await;
    fixture.config("dev-to-prod", SourceRef::stage("eu", "dev"), "prod", |it| it.require_approval = Some(false)).await;
    fixture.config("menu-to-kiosk", SourceRef::template("menu"), "kiosk", |it| it.require_approval = Some(true)).await;
    for config in ["dev-to-test", "dev-to-prod", "menu-to-kiosk"] {
        fixture.await_reason(config, "TargetResolved").await;
    }
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    fixture.await_states("dev-to-test", &["Waiting"]).await;
    fixture.await_states("dev-to-prod", &["Succeeded"]).await;
    fixture.await_states("menu-to-kiosk", &["Waiting"]).await;
}

async fn p11_a_promotion_is_owned_and_pins_what_it_promotes(fixture: &Fixture) {
    fixture.automatic_with(|spec| spec.ttl_after_finished = Some("24h".parse().unwrap())).await;
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    let config = fixture.stored_config("menu-to-dev").await;
    let made = fixture.promotion("menu-to-dev-1").await;
    let owners = made.owner_references();
    let [owner] = owners else { panic!("{owners:?}") };
    assert_eq!((owner.name.as_str(), Some(&owner.uid)), ("menu-to-dev", config.metadata.uid.as_ref()));
    assert_eq!((owner.controller, owner.block_owner_deletion), (Some(true), None));
    let spec = &made.spec;
    assert_eq!((&spec.source, &spec.target), (&config.spec.source, &config.spec.target));
    assert_eq!((spec.vector.as_str(), spec.sequence, spec.require_approval), ("menu:1", 1, false));
    assert_eq!(spec.ttl_after_finished, config.spec.ttl_after_finished);
    assert_eq!(spec.vector_promotion_config_name, "menu-to-dev");
    until("the sequence is on record", async || {
        let config = fixture.stored_config("menu-to-dev").await;
        config.status.as_ref().and_then(|status| status.sequence) == Some(1)
    })
    .await;
}

async fn p12_a_recreated_config_starts_clean(fixture: &Fixture) {
    fixture.candidates(2).await;
    let before = fixture.stored_config("menu-to-dev").await.uid();
    fixture.delete::<VectorPromotionConfig>(&fixture.project, "menu-to-dev").await;
    fixture.config("menu-to-dev", SourceRef::template("menu"), "dev", |_| {}).await;
    fixture.await_reason("menu-to-dev", "TargetResolved").await;
    let config = fixture.stored_config("menu-to-dev").await;
    assert_ne!(config.uid(), before);
    // The old candidates neither block nor are executed; they are deleted with their owner.
    fixture.await_vector("dev", "menu:2").await;
    fixture.assemble("menu:3").await;
    fixture.await_vector("dev", "menu:3").await;
    until("the old ones are gone", async || {
        let all = fixture.promotions("menu-to-dev").await;
        all.iter().all(|it| it.owner_references().iter().all(|owner| Some(&owner.uid) == config.metadata.uid.as_ref()))
    })
    .await;
    fixture.await_states("menu-to-dev", &["Succeeded", "Succeeded"]).await;
}

async fn p13_sequences_grow_and_no_vector_is_promoted_twice(fixture: &Fixture) {
    fixture.automatic_with(|spec| spec.keep_last_promotions = 100).await;
    for n in 1..=60 {
        fixture.assemble(&format!("menu:{n}")).await;
    }
    fixture.await_vector("dev", "menu:60").await;
    fixture.rest().await;
    let all = fixture.promotions("menu-to-dev").await;
    let numbers: Vec<i64> = all.iter().map(|it| it.spec.vector.trim_start_matches("menu:").parse().unwrap()).collect();
    assert!(numbers.is_sorted_by(|one, next| one < next), "in the order of the source, none twice: {numbers:?}");
    assert!(all.is_sorted_by(|one, next| one.spec.sequence < next.spec.sequence));
    assert_eq!(numbers.last(), Some(&60));
}

async fn p14_nothing_is_created_while_suspended(fixture: &Fixture) {
    fixture.automatic_with(|spec| spec.suspend = Some(true)).await;
    fixture.assemble("menu:1").await;
    fixture.rest().await;
    assert!(fixture.promotions("menu-to-dev").await.is_empty());
    let key = konfidence_sdk::store::Key::new(&fixture.project, "menu-to-dev");
    fixture.operations().resume(&key).await.unwrap();
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
}
