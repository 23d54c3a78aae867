//! Sections 9 and 10: mirrored conditions and clean-up.

use jiff::SignedDuration;
use konfidence_sdk_core::promotion::conditions_of;
use konfidence_types::{Condition, VectorPromotion, VectorPromotionConfig};
use kube::ResourceExt;
use serde_json::json;

use crate::cases;
use crate::fixture::{Fixture, until};

cases!(
    p40_p41_acting_and_last_successful_are_mirrored,
    p42_what_is_gone_stays_mirrored,
    p43_beyond_the_cap_what_ended_is_deleted_oldest_first,
    p43_the_newest_success_survives_newer_failures,
    p44_a_ttl_deletes_all_but_the_newest_result,
    p45_promotions_are_deleted_with_their_config,
    p46_clean_up_is_one_delete_each_and_no_list,
);

async fn mirrors(fixture: &Fixture) -> (Vec<Condition>, Vec<Condition>) {
    let status = fixture.stored_config("menu-to-dev").await.status.clone().unwrap_or_default();
    (status.last_promotion_conditions, status.last_successful_promotion_conditions)
}

async fn p40_p41_acting_and_last_successful_are_mirrored(fixture: &Fixture) {
    fixture.candidates(2).await;
    let of = async |name: &str| conditions_of(&*fixture.promotion(name).await).to_vec();
    until("the waiting one is shown", async || mirrors(fixture).await == (of("menu-to-dev-2").await, Vec::new())).await;
    fixture.approve("menu-to-dev-2").await.unwrap();
    fixture.await_states("menu-to-dev", &["Superseded", "Succeeded"]).await;
    until("the success is shown", async || {
        let done = of("menu-to-dev-2").await;
        mirrors(fixture).await == (done.clone(), done)
    })
    .await;
    // A newer one that waits blanks nothing; one that was rejected is the last result.
    fixture.assemble("menu:3").await;
    fixture.await_states("menu-to-dev", &["Superseded", "Succeeded", "Waiting"]).await;
    fixture.rest().await;
    let done = of("menu-to-dev-2").await;
    assert_eq!(mirrors(fixture).await, (done.clone(), done.clone()));
    fixture.reject("menu-to-dev-3").await.unwrap();
    until("the rejection is shown", async || mirrors(fixture).await == (of("menu-to-dev-3").await, done.clone())).await;
}

async fn p42_what_is_gone_stays_mirrored(fixture: &Fixture) {
    fixture.automatic().await;
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    fixture.rest().await;
    let before = mirrors(fixture).await;
    assert!(!before.1.is_empty());
    fixture.delete::<VectorPromotion>(&fixture.project, "menu-to-dev-1").await;
    fixture.nudge("menu-to-dev").await;
    fixture.rest().await;
    assert_eq!(mirrors(fixture).await, before);
}

async fn p43_beyond_the_cap_what_ended_is_deleted_oldest_first(fixture: &Fixture) {
    fixture.automatic_with(|spec| spec.keep_last_promotions = 3).await;
    for n in 1..=5 {
        fixture.assemble(&format!("menu:{n}")).await;
        fixture.await_vector("dev", &format!("menu:{n}")).await;
    }
    until("the cap is kept", async || {
        let all = fixture.promotions("menu-to-dev").await;
        all.iter().map(|it| it.spec.sequence).eq([3, 4, 5])
    })
    .await;
}

async fn p43_the_newest_success_survives_newer_failures(fixture: &Fixture) {
    fixture
        .automatic_with(|spec| {
            spec.keep_last_promotions = 1;
            spec.require_approval = Some(true);
        })
        .await;
    fixture.assemble("menu:1").await;
    fixture.await_states("menu-to-dev", &["Waiting"]).await;
    fixture.approve("menu-to-dev-1").await.unwrap();
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    for n in 2..=3 {
        fixture.assemble(&format!("menu:{n}")).await;
        until("it waits", async || fixture.states("menu-to-dev").await.last().is_some_and(|state| state == "Waiting"))
            .await;
        fixture.reject(&format!("menu-to-dev-{n}")).await.unwrap();
        fixture.rest().await;
    }
    fixture.assemble("menu:4").await;
    until("the older rejection is gone", async || {
        let all = fixture.promotions("menu-to-dev").await;
        all.iter().map(|it| it.spec.sequence).eq([1, 3, 4])
    })
    .await;
}

async fn p44_a_ttl_deletes_all_but_the_newest_result(fixture: &Fixture) {
    fixture.automatic_with(|spec| spec.ttl_after_finished = Some("1h".parse().unwrap())).await;
    for n in 1..=3 {
        fixture.assemble(&format!("menu:{n}")).await;
        fixture.await_vector("dev", &format!("menu:{n}")).await;
    }
    fixture.await_states("menu-to-dev", &["Succeeded"; 3]).await;
    fixture.advance("menu-to-dev", SignedDuration::from_mins(59)).await;
    fixture.rest().await;
    assert_eq!(fixture.promotions("menu-to-dev").await.len(), 3);
    fixture.advance("menu-to-dev", SignedDuration::from_mins(2)).await;
    until("the newest is left", async || {
        fixture.promotions("menu-to-dev").await.iter().map(|it| it.spec.sequence).eq([3])
    })
    .await;
}

async fn p45_promotions_are_deleted_with_their_config(fixture: &Fixture) {
    fixture.candidates(2).await;
    let hand_made = fixture.by_hand("missing", 1, "menu:1").await;
    for promotion in fixture.promotions("menu-to-dev").await {
        assert!(promotion.finalizers().is_empty());
    }
    assert!(fixture.stored_config("menu-to-dev").await.finalizers().is_empty());
    fixture.delete::<VectorPromotionConfig>(&fixture.project, "menu-to-dev").await;
    until("they are gone", async || fixture.promotions("menu-to-dev").await.is_empty()).await;
    assert!(fixture.find::<VectorPromotion>(&fixture.project, &hand_made.name_any()).await.is_some());
}

async fn p46_clean_up_is_one_delete_each_and_no_list(fixture: &Fixture) {
    fixture.automatic_with(|spec| spec.keep_last_promotions = 100).await;
    for n in 1..=12 {
        fixture.assemble(&format!("menu:{n}")).await;
        fixture.await_vector("dev", &format!("menu:{n}")).await;
    }
    fixture.rest().await;
    let made = fixture.promotions("menu-to-dev").await.len();
    fixture.wire.clear();
    let fewer = json!({"spec": {"keepLastPromotions": 2}});
    fixture.change::<VectorPromotionConfig>(&fixture.project, "menu-to-dev", fewer).await;
    until("the cap is kept", async || fixture.promotions("menu-to-dev").await.len() == 2).await;
    fixture.rest().await;
    let calls = fixture.calls();
    let reads: Vec<_> = calls.iter().filter(|call| !call.writes()).collect();
    assert!(reads.is_empty(), "{reads:?}");
    assert_eq!(calls.iter().filter(|call| call.verb == "delete").count(), made - 2);
}
