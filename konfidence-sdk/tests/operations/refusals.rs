//! The table of refusals: each names its object and a remedy, and leaves neither a write nor an event.

use konfidence_sdk::promotion::Refusal;
use konfidence_sdk::types::{MAX_SEQUENCE, VectorTemplate};
use serde_json::{Value, json};

use self::Given::{
    Approved, ApprovedByTool, Deleting, DeletingConfig, Leftover, Orphan, Outcome, Released, Sequence, Superseded,
    Suspended, Ungated, Unreadable, UnreadableSource, Waiting,
};
use self::Operation::{Approve, Promote, Reject, Release, Retry, Suspend};
use crate::operations::fixture::{Fixture, config, promotion_key, succeeded};

const CONFIG: &str = "dev-to-test";
/// Waits for approval, unless the row changes it.
const FIRST: &str = "dev-to-test-1";
/// Has failed, in every row.
const FAILED: &str = "failed";

/// State, operation, variant of the refusal, and a part of its message.
#[rustfmt::skip]
const REFUSALS: &[(Given, Operation, &str, &str)] = &[
    (Waiting, Approve("nothing", "anna"), "PromotionNotFound", "bakery/nothing"),
    (Waiting, Approve(FIRST, ""), "Anonymous", "bakery/dev-to-test-1"),
    (Waiting, Approve(FIRST, "  \n"), "Anonymous", "bakery/dev-to-test-1"),
    (Superseded, Approve(FIRST, "anna"), "Superseded", "bakery/dev-to-test-1 is superseded by dev-to-test-2"),
    (Outcome("True", "PromotionSucceeded"), Approve(FIRST, "anna"), "Finished", "bakery/dev-to-test-1"),
    (Outcome("False", "PromotionTimedOut"), Approve(FIRST, "anna"), "Finished", "bakery/dev-to-test-1"),
    (Outcome("False", "PromotionFailed"), Approve(FIRST, "anna"), "Finished", "bakery/dev-to-test-1"),
    (Outcome("False", "PromotionRejected"), Approve(FIRST, "anna"), "Finished", "bakery/dev-to-test-1"),
    (Outcome("False", "OfANewerVersion"), Approve(FIRST, "anna"), "Finished", "bakery/dev-to-test-1"),
    (Outcome("Unknown", "WhoKnows"), Approve(FIRST, "anna"), "Finished", "bakery/dev-to-test-1"),
    (Ungated, Approve("ungated", "anna"), "ApprovalNotRequired", "bakery/ungated"),
    (Approved, Approve(FIRST, "bert"), "AlreadyApproved", "-1 is already approved by anna at 2026-03-01T12:00:00Z"),
    (ApprovedByTool, Approve(FIRST, "anna"), "AlreadyApproved", "bakery/dev-to-test-1 is already approved: "),
    (Deleting, Approve(FIRST, "anna"), "Deleting", "bakery/dev-to-test-1"),
    (Unreadable, Approve("broken", "anna"), "Store(Unreadable", "bakery/broken"),

    (Waiting, Reject("nothing", "anna"), "PromotionNotFound", "bakery/nothing"),
    (Waiting, Reject(FIRST, " "), "Anonymous", "bakery/dev-to-test-1"),
    (Outcome("False", "PromotionRunning"), Reject(FIRST, "anna"), "InProgress",
        "bakery/dev-to-test-1 is being executed: it finishes, or times out at 2026-03-01T12:05:00Z"),
    (Superseded, Reject(FIRST, "anna"), "Superseded", "bakery/dev-to-test-1"),
    (Outcome("True", "PromotionSucceeded"), Reject(FIRST, "anna"), "Finished", "bakery/dev-to-test-1"),
    (Outcome("False", "PromotionRejected"), Reject(FIRST, "anna"), "Finished", "bakery/dev-to-test-1"),
    (Outcome("False", "PromotionTimedOut"), Reject(FIRST, "anna"), "Finished", "bakery/dev-to-test-1"),
    (Outcome("Unknown", "WhoKnows"), Reject(FIRST, "anna"), "Finished", "bakery/dev-to-test-1"),
    (Deleting, Reject(FIRST, "anna"), "Deleting", "bakery/dev-to-test-1"),

    (Waiting, Retry("nothing", "anna"), "PromotionNotFound", "bakery/nothing"),
    (Waiting, Retry(FIRST, ""), "Anonymous", "bakery/dev-to-test-1"),
    (Waiting, Retry(FIRST, "anna"), "StillLive", "bakery/dev-to-test-1"),
    (Outcome("False", "PromotionRunning"), Retry(FIRST, "anna"), "StillLive", "bakery/dev-to-test-1"),
    (Outcome("False", "PromotionTargetUnresolved"), Retry(FIRST, "anna"), "StillLive", "bakery/dev-to-test-1"),
    (Outcome("Unknown", "WhoKnows"), Retry(FIRST, "anna"), "StillLive", "bakery/dev-to-test-1"),
    (Outcome("True", "PromotionSucceeded"), Retry(FIRST, "anna"), "AlreadySucceeded", "bakery/dev-to-test-1"),
    (Suspended, Retry(FAILED, "anna"), "Suspended", "bakery/dev-to-test"),
    (Sequence(None), Retry(FAILED, "anna"), "NotInitialised", "bakery/dev-to-test"),
    (DeletingConfig, Retry(FAILED, "anna"), "ConfigDeleting", "bakery/dev-to-test"),
    (Orphan, Retry("orphan", "anna"), "ConfigNotFound", "bakery/nothing"),
    (Leftover, Retry("leftover", "anna"), "ForeignPromotion", "bakery/leftover"),

    (Waiting, Promote("nothing", "menu:9", "anna"), "ConfigNotFound", "bakery/nothing"),
    (Waiting, Promote(CONFIG, "menu:9", " "), "Anonymous", "bakery/dev-to-test"),
    (Waiting, Promote(CONFIG, "", "anna"), "NoVector", "bakery/dev-to-test"),
    (Waiting, Promote(CONFIG, "menu:1\n", "anna"), "ControlCharacter", "bakery/dev-to-test"),
    (Waiting, Promote(CONFIG, "\u{1b}[2Jmenu:1", "anna"), "ControlCharacter", "bakery/dev-to-test"),
    (Waiting, Promote(CONFIG, "menu:\u{9b}1", "anna"), "ControlCharacter", "bakery/dev-to-test"),
    (Suspended, Promote(CONFIG, "menu:9", "anna"), "Suspended", "bakery/dev-to-test"),
    (Sequence(None), Promote(CONFIG, "menu:9", "anna"), "NotInitialised", "bakery/dev-to-test"),
    (Sequence(Some(MAX_SEQUENCE)), Promote(CONFIG, "menu:9", "anna"), "Exhausted", "bakery/dev-to-test"),
    (DeletingConfig, Promote(CONFIG, "menu:9", "anna"), "ConfigDeleting", "bakery/dev-to-test"),
    (UnreadableSource, Promote(CONFIG, "menu:9", "anna"), "SourceUnreadable", "bakery/broken"),
    (Unreadable, Promote(CONFIG, "menu:9", "anna"), "Store(Unreadable", "bakery/broken"),

    (Waiting, Release("nothing", "anna"), "ConfigNotFound", "bakery/nothing"),
    (Waiting, Release(CONFIG, ""), "Anonymous", "bakery/dev-to-test"),
    (Waiting, Release(CONFIG, "anna"), "NothingHeld", "bakery/dev-to-test"),
    (Released, Release(CONFIG, "anna"), "NothingHeld", "bakery/dev-to-test"),

    (Waiting, Suspend("nothing"), "ConfigNotFound", "bakery/nothing"),
];

#[tokio::test]
async fn p16_p18_p28_p29_p52_r12_a_refusal_writes_nothing() {
    for &(given, operation, variant, part) in REFUSALS {
        let fixture = Fixture::gated().await;
        fixture.insert_promotion(FAILED, CONFIG, 0, "menu:0", false, succeeded("False", "PromotionFailed"));
        given.arrange(&fixture).await;
        fixture.forget();
        let row = format!("{given:?}, {operation:?}");
        let refusal = operation.perform(&fixture).await.expect_err(&row);
        let message = refusal.to_string();
        assert!(format!("{refusal:?}").starts_with(variant), "{row}: {refusal:?}");
        assert!(message.contains(part) && message.contains(": "), "{row}: {message}");
        if let (Outcome(_, reason), "Finished") = (given, variant) {
            assert!(message.contains(reason), "{row}: {message}");
        }
        assert_eq!((fixture.store.writes(), fixture.events.take()), (Vec::new(), Vec::new()), "{row}");
    }
}

#[derive(Clone, Copy, Debug)]
enum Given {
    Waiting,
    Outcome(&'static str, &'static str),
    Superseded,
    Approved,
    ApprovedByTool,
    Deleting,
    Ungated,
    Orphan,
    Leftover,
    Unreadable,
    UnreadableSource,
    Suspended,
    Sequence(Option<i64>),
    DeletingConfig,
    Released,
}

impl Given {
    async fn arrange(self, fixture: &Fixture) {
        match self {
            Waiting => {}
            Outcome(status, reason) => fixture.set_status(FIRST, succeeded(status, reason)),
            Superseded => {
                fixture.set_status(FIRST, succeeded("False", "PromotionSuperseded"));
                fixture.set_status(FIRST, json!({"supersededBy": "dev-to-test-2"}));
            }
            Approved => drop(fixture.approve(FIRST, "anna").await.unwrap()),
            ApprovedByTool => {
                let mut status = succeeded("True", "BySomeTool");
                status["conditions"][0]["type"] = json!("Approved");
                fixture.set_status(FIRST, status);
            }
            Deleting => fixture.delete_slowly(&promotion_key(FIRST)).await,
            Ungated => fixture.insert_promotion("ungated", CONFIG, 2, "menu:1", false, Value::Null),
            Orphan => {
                fixture.insert_promotion(
                    "orphan",
                    "nothing",
                    1,
                    "menu:1",
                    false,
                    succeeded("False", "PromotionFailed"),
                );
            }
            Leftover => fixture.leftover(&succeeded("False", "PromotionFailed")),
            Unreadable => fixture.unreadable_promotion(),
            UnreadableSource => {
                let broken =
                    json!({"metadata": {"namespace": "bakery", "name": "broken"}, "status": {"latestVector": 7}});
                fixture.memory().insert_raw::<VectorTemplate>(broken).unwrap();
                let source = json!({"kind": "VectorTemplate", "name": "broken", "landscape": null});
                fixture.change_config(CONFIG, json!({"spec": {"source": source}}));
            }
            Suspended => fixture.change_config(CONFIG, json!({"spec": {"suspend": true}})),
            Sequence(sequence) => fixture.change_config(CONFIG, json!({"status": {"sequence": sequence}})),
            DeletingConfig => fixture.delete_slowly(&config(CONFIG)).await,
            Released => {
                fixture.promote(CONFIG, "menu:0", "anna").await.unwrap();
                fixture.release(CONFIG, "anna").await.unwrap();
            }
        }
    }
}

/// The name of the object comes first, that of the user last.
#[derive(Clone, Copy, Debug)]
enum Operation {
    Approve(&'static str, &'static str),
    Reject(&'static str, &'static str),
    Retry(&'static str, &'static str),
    Promote(&'static str, &'static str, &'static str),
    Release(&'static str, &'static str),
    Suspend(&'static str),
}

impl Operation {
    async fn perform(self, fixture: &Fixture) -> Result<(), Refusal> {
        match self {
            Approve(name, by) => fixture.approve(name, by).await.map(drop),
            Reject(name, by) => fixture.reject(name, by, "").await.map(drop),
            Retry(name, by) => fixture.retry(name, by).await.map(drop),
            Promote(name, vector, by) => fixture.promote(name, vector, by).await.map(drop),
            Release(name, by) => fixture.release(name, by).await.map(drop),
            Suspend(name) => fixture.client().suspend(&config(name)).await.map(drop),
        }
    }
}
