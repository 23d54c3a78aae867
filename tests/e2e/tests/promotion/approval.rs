//! Sections 4 and 5: approval, and states derived from conditions.

use jiff::SignedDuration;
use konfidence_sdk::store::{ObjectStore, Patch, StoreError, Version};
use konfidence_sdk_core::promotion::{Refusal, conditions_of};
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig, condition, condition_type};
use kube::ResourceExt;
use serde_json::json;

use crate::cases;
use crate::fixture::{Fixture, succeeded, until};

cases!(
    p15_an_approval_is_one_conditional_status_write,
    p16_each_refusal_is_its_own_and_writes_nothing,
    p17_s4_only_gated_promotions_wait_for_approval,
    p18_a_rejected_vector_returns_only_on_request,
    p19_what_was_approved_cannot_be_changed,
    p19_an_approval_is_recorded_once,
    p20_an_approval_opens_no_other_gate,
    p21_a_change_of_reason_alone_moves_the_time_of_transition,
    p22_what_has_ended_is_not_written_again,
);

async fn p15_an_approval_is_one_conditional_status_write(fixture: &Fixture) {
    fixture.candidates(1).await;
    fixture.user_wire.clear();
    let approved = fixture.approve("menu-to-dev-1").await.unwrap();
    let calls = fixture.user_wire.calls();
    let writes: Vec<_> = calls.iter().filter(|call| call.writes()).collect();
    assert_eq!(
        writes.iter().map(|call| call.summary()).collect::<Vec<_>>(),
        ["patch vectorpromotions/status menu-to-dev-1"]
    );
    assert!(writes[0].body.pointer("/metadata/resourceVersion").is_some(), "{:?}", writes[0].body);
    let status = approved.status.clone().unwrap();
    assert_eq!(status.approval.unwrap().approved_by, "approver");
    let granted = condition(&status.conditions, condition_type::APPROVED).unwrap();
    assert_eq!((granted.status.as_str(), granted.reason.as_str()), ("True", "ManuallyApproved"));
    assert_eq!(status.state.as_deref(), Some("Ready"));
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    assert_eq!(fixture.vector("dev").await, "menu:1");
}

async fn p16_each_refusal_is_its_own_and_writes_nothing(fixture: &Fixture) {
    fixture.candidates(2).await;
    fixture.user_wire.clear();
    let missing = fixture.approve("menu-to-dev-9").await.unwrap_err();
    assert!(matches!(missing, Refusal::PromotionNotFound { .. }), "{missing}");
    let key = fixture.key("menu-to-dev-2");
    let anonymous = fixture.operations().approve(&key, "").await;
    assert!(matches!(anonymous, Err(Refusal::Anonymous { .. })));
    assert!(fixture.user_wire.calls().iter().all(|call| !call.writes()));

    // Two at once: one success.
    let (one, other) = tokio::join!(fixture.approve("menu-to-dev-2"), fixture.approve("menu-to-dev-2"));
    let refused = match (one, other) {
        (Ok(_), Err(refused)) | (Err(refused), Ok(_)) => refused,
        (one, other) => panic!("{one:?} {other:?}"),
    };
    assert!(matches!(refused, Refusal::AlreadyApproved { .. } | Refusal::Finished { .. } | Refusal::InProgress { .. }));
    fixture.await_states("menu-to-dev", &["Superseded", "Succeeded"]).await;
    let superseded = fixture.approve("menu-to-dev-1").await.unwrap_err();
    assert!(matches!(superseded, Refusal::Superseded { .. }), "{superseded}");
    let finished = fixture.approve("menu-to-dev-2").await.unwrap_err();
    assert!(matches!(finished, Refusal::Finished { .. } | Refusal::AlreadyApproved { .. }), "{finished}");

    fixture.delete::<Stage>(&fixture.managed(), "dev").await;
    fixture.await_reason("menu-to-dev", "StageNotFound").await;
    fixture.by_hand("missing", 1, "menu:9").await;
    fixture.await_states("missing", &["Blocked"]).await;
    let not_required = fixture.approve("missing-1").await.unwrap_err();
    assert!(matches!(not_required, Refusal::ApprovalNotRequired { .. }), "{not_required}");
}

async fn p17_s4_only_gated_promotions_wait_for_approval(fixture: &Fixture) {
    fixture.candidates(1).await;
    let waiting = fixture.promotion("menu-to-dev-1").await;
    let gate = condition(conditions_of(&waiting), condition_type::APPROVED).unwrap();
    assert_eq!((gate.status.as_str(), gate.reason.as_str()), ("False", "WaitingForApproval"));
    fixture.nudge("menu-to-dev").await;
    fixture.rest().await;
    assert_eq!(
        (fixture.vector("dev").await.as_str(), fixture.states("menu-to-dev").await),
        ("", vec!["Waiting".into()])
    );

    let automatic = json!({"spec": {"requireApproval": false}});
    fixture.change::<VectorPromotionConfig>(&fixture.project, "menu-to-dev", automatic).await;
    fixture.assemble("menu:2").await;
    fixture.await_states("menu-to-dev", &["Superseded", "Succeeded"]).await;
    let automatic = fixture.promotion("menu-to-dev-2").await;
    assert!(condition(conditions_of(&automatic), condition_type::APPROVED).is_none());
}

async fn p18_a_rejected_vector_returns_only_on_request(fixture: &Fixture) {
    fixture.candidates(1).await;
    let rejected = fixture.reject("menu-to-dev-1").await.unwrap();
    let result = succeeded(&rejected);
    assert_eq!((result.status.as_str(), result.reason.as_str()), ("False", "PromotionRejected"));
    assert!(result.message.contains("approver") && result.message.contains("it is burnt"), "{}", result.message);
    assert_eq!(rejected.status.as_ref().unwrap().rejection.as_ref().unwrap().rejected_by, "approver");
    fixture.nudge("menu-to-dev").await;
    fixture.rest().await;
    assert_eq!(fixture.states("menu-to-dev").await, ["Failed"]);

    let again = fixture.retry("menu-to-dev-1").await.unwrap();
    assert_eq!((again.name_any().as_str(), again.spec.vector.as_str()), ("menu-to-dev-2", "menu:1"));
    fixture.await_states("menu-to-dev", &["Failed", "Waiting"]).await;
    let live = fixture.retry("menu-to-dev-2").await.unwrap_err();
    assert!(matches!(live, Refusal::StillLive { .. }), "{live}");
    fixture.approve("menu-to-dev-2").await.unwrap();
    fixture.await_states("menu-to-dev", &["Failed", "Succeeded"]).await;
    let done = fixture.retry("menu-to-dev-2").await.unwrap_err();
    assert!(matches!(done, Refusal::AlreadySucceeded { .. }), "{done}");
}

async fn p19_what_was_approved_cannot_be_changed(fixture: &Fixture) {
    fixture.candidates(1).await;
    for field in [
        json!({"vector": "menu:9"}),
        json!({"sequence": 9}),
        json!({"requireApproval": null}),
        json!({"vectorPromotionConfigName": "other"}),
        json!({"source": {"name": "soup"}}),
        json!({"target": {"name": "prod"}}),
    ] {
        let changed = json!({"spec": field});
        let refused = fixture.try_change::<VectorPromotion>(&fixture.project, "menu-to-dev-1", changed.clone()).await;
        let error = refused.expect_err("it is immutable");
        assert!(matches!(&error, StoreError::Invalid { .. }), "{changed}: {error}");
        assert!(error.to_string().contains("immutable"), "{error}");
    }
    let later = json!({"spec": {"ttlAfterFinished": "1h"}});
    fixture.change::<VectorPromotion>(&fixture.project, "menu-to-dev-1", later).await;
}

async fn p19_an_approval_is_recorded_once(fixture: &Fixture) {
    fixture.candidates(1).await;
    fixture.approve("menu-to-dev-1").await.unwrap();
    fixture.await_states("menu-to-dev", &["Succeeded"]).await;
    let approved = fixture.promotion("menu-to-dev-1").await;
    let other = json!({"status": {"approval": {"approvedBy": "mallory"}}});
    let forged =
        fixture.admin.patch_status(&fixture.key("menu-to-dev-1"), &Patch::new(Version::of(&*approved), other)).await;
    assert!(matches!(forged, Err(StoreError::Invalid { .. })), "{forged:?}");
}

async fn p20_an_approval_opens_no_other_gate(fixture: &Fixture) {
    fixture.candidates(2).await;
    fixture.delete::<Stage>(&fixture.managed(), "dev").await;
    fixture.await_reason("menu-to-dev", "StageNotFound").await;
    fixture.approve("menu-to-dev-1").await.unwrap();
    fixture.await_states("menu-to-dev", &["Blocked", "Waiting"]).await;
    // The order is the other gate: the newer one goes first, and takes the older one's place.
    fixture.approve("menu-to-dev-2").await.unwrap();
    // Watches of different kinds have no order, so the Stage could be seen before the approval.
    until("the approval is seen", async || fixture.states("menu-to-dev").await[1] == "Blocked").await;
    fixture.stage("dev").await;
    fixture.await_states("menu-to-dev", &["Superseded", "Succeeded"]).await;
    assert_eq!(fixture.vector("dev").await, "menu:2");
}

async fn p21_a_change_of_reason_alone_moves_the_time_of_transition(fixture: &Fixture) {
    fixture.candidates(1).await;
    fixture.delete::<Stage>(&fixture.managed(), "dev").await;
    fixture.await_reason("menu-to-dev", "StageNotFound").await;
    fixture.approve("menu-to-dev-1").await.unwrap();
    fixture.await_states("menu-to-dev", &["Blocked"]).await;
    let blocked = succeeded(&*fixture.promotion("menu-to-dev-1").await);
    fixture.clock.advance(SignedDuration::from_mins(10));
    let rejected = succeeded(&fixture.reject("menu-to-dev-1").await.unwrap());
    assert_eq!((&blocked.status, &rejected.status), (&"False".to_owned(), &"False".to_owned()));
    let between = rejected.last_transition_time.0.duration_since(blocked.last_transition_time.0);
    assert!(between >= SignedDuration::from_mins(10), "{between:?}");
}

async fn p22_what_has_ended_is_not_written_again(fixture: &Fixture) {
    fixture.candidates(3).await;
    fixture.reject("menu-to-dev-3").await.unwrap();
    fixture.approve("menu-to-dev-2").await.unwrap();
    fixture.await_states("menu-to-dev", &["Superseded", "Succeeded", "Failed"]).await;
    fixture.rest().await;
    let versions =
        async || fixture.promotions("menu-to-dev").await.iter().map(|it| it.resource_version()).collect::<Vec<_>>();
    let before = versions().await;
    fixture.stop().await;
    fixture.start().await;
    fixture.change::<Stage>(&fixture.managed(), "dev", json!({"metadata": {"labels": {"seen": "yes"}}})).await;
    fixture.nudge("menu-to-dev").await;
    fixture.assemble("menu:4").await;
    fixture.await_states("menu-to-dev", &["Superseded", "Succeeded", "Failed", "Waiting"]).await;
    fixture.rest().await;
    assert_eq!(versions().await[..3], before);
}
