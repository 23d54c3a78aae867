//! Rejection (P18).

use konfidence_sdk::store::Verb;
use konfidence_sdk::types::condition;
use serde_json::{Value, json};

use crate::operations::fixture::{Fixture, succeeded};

#[tokio::test]
async fn p18_rejection_records_user_time_and_reason_in_one_write() {
    for (gated, status) in
        [(true, Value::Null), (false, Value::Null), (false, succeeded("False", "PromotionTargetUnresolved"))]
    {
        let fixture = Fixture::new();
        fixture.insert_promotion("early", "dev-to-test", 1, "menu:1", gated, status);
        fixture.advance("90s".parse().unwrap());
        let rejected = fixture.reject("early", "anna", "no prices on it").await.unwrap();

        assert_eq!(fixture.store.writes().len(), fixture.store.count(Verb::PatchStatus, "VectorPromotion"));
        assert_eq!(fixture.store.writes().len(), 1);
        let status = rejected.status.as_ref().unwrap();
        let end = condition(&status.conditions, "Succeeded").unwrap();
        assert_eq!((&*end.status, &*end.reason), ("False", "PromotionRejected"));
        assert_eq!(end.message, "vector menu:1 is rejected by anna: no prices on it");
        assert_eq!(end.last_transition_time.0.to_string(), "2026-03-01T12:01:30Z");
        assert_eq!(status.state.as_deref(), Some("Failed"));
        assert_eq!(
            serde_json::to_value(&status.rejection).unwrap(),
            json!({"rejectedBy": "anna", "rejectedAt": "2026-03-01T12:01:30Z", "reason": "no prices on it"})
        );
        let events = fixture.events.take();
        assert_eq!(events.len(), 1);
        assert_eq!((events[0].reason, &*events[0].note), ("PromotionRejected", &*end.message));
    }
}

#[tokio::test]
async fn p18_a_reason_may_be_left_out() {
    let fixture = Fixture::gated().await;
    let rejected = fixture.reject("dev-to-test-1", "anna", "").await.unwrap();
    let end = condition(&rejected.status.as_ref().unwrap().conditions, "Succeeded").unwrap();
    assert_eq!(end.message, "vector menu:1 is rejected by anna");
}
