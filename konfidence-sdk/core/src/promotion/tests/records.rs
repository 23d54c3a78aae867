//! Independent parsing of a Stage's records (P54), and the report of exhausted sequences (P13).

use konfidence_types::{MAX_SEQUENCE, Stage, VectorPromotion, annotation};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use super::fixture::{AUTO, Fixture, MANAGED, PROJECT, at};
use crate::promotion::{Phase, Refusal};
use crate::store::Key;

fn set_records(fixture: &Fixture, text: &str) {
    fixture.edit::<Stage>(MANAGED, "dev", json!({"metadata": {"annotations": {annotation::PROMOTIONS: text}}}));
}

fn records(fixture: &Fixture) -> String {
    fixture.stage("dev").annotations()[annotation::PROMOTIONS].clone()
}

#[test]
fn p54_entries_of_others_are_written_back_byte_for_byte() {
    let others = [
        r#""by-hand":"see wiki""#,
        r#""other-1":{"owner":"a","sequence":7,"promotion":"b","weight":1.50e400,"note": "\u00fc"}"#,
        r#""other-2":[1, 2.0]"#,
        r#""other-3":null"#,
    ];
    let fixture = Fixture::automatic();
    set_records(&fixture, &format!("{{{}}}", others.join(", ")));
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    let text = records(&fixture);
    for other in others {
        assert!(text.contains(other), "{other} in {text}");
    }
    assert_eq!((fixture.record("dev", AUTO).sequence, fixture.vector("dev").as_str()), (1, "menu:1"));
}

#[test]
fn p54_unknown_fields_of_an_own_entry_stay() {
    let fixture = Fixture::promoted("menu:1");
    let newer = records(&fixture).replace(r#""sequence":1"#, r#""digest":{"a":1.0},"sequence":1"#);
    set_records(&fixture, &newer);
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    assert!(records(&fixture).contains(r#""digest":{"a":1.0}"#), "{}", records(&fixture));
    assert_eq!(fixture.record("dev", AUTO).sequence, 2);
}

#[test]
fn p54_an_unreadable_own_entry_blocks_until_it_is_corrected() {
    let broken = [
        format!(r#"{{"{AUTO}": "see wiki"}}"#),
        format!(r#"{{"{AUTO}": {{"owner": "a", "sequence": "two", "promotion": "b"}}}}"#),
        "not a map".to_owned(),
    ];
    for text in broken {
        let fixture = Fixture::promoted("menu:1");
        set_records(&fixture, &text);
        fixture.publish("menu:2");
        let before = fixture.stage("dev");
        fixture.settle(AUTO);
        assert_eq!((fixture.stage("dev"), fixture.promotions().len()), (before, 1), "{text}");
        let (status, _, message) = fixture.ready(AUTO);
        assert_eq!(status, "False");
        let remedy = ["dev", MANAGED, AUTO, annotation::PROMOTIONS, "remove"];
        assert!(remedy.iter().all(|part| message.contains(part)), "{message}");
        let reported = fixture.explain(AUTO).to_string();
        assert!(reported.contains(&message), "{reported}");
        let key = Key::new(PROJECT, AUTO);
        let promoted = futures::executor::block_on(fixture.client().promote(&key, "menu:9", "ada"));
        assert!(matches!(promoted, Err(Refusal::RecordUnreadable { .. })));

        fixture.edit::<Stage>(MANAGED, "dev", json!({"metadata": {"annotations": {annotation::PROMOTIONS: null}}}));
        fixture.settle(AUTO);
        assert_eq!((fixture.phase("menu-to-dev-2"), fixture.vector("dev").as_str()), (Phase::Succeeded, "menu:2"));
    }
}

#[test]
fn p54_nothing_is_retired_on_a_record_that_does_not_parse() {
    let fixture = Fixture::executing();
    set_records(&fixture, &format!(r#"{{"{AUTO}": {{}}}}"#));
    let before = fixture.stage("dev");
    fixture.wait(301);
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("menu-to-dev-1"), fixture.stage("dev")), (Phase::InProgress, before));
    assert_eq!(fixture.now(), at("12:05:01"));
}

#[test]
fn p13_ready_and_explain_name_what_holds_the_last_number() {
    let reported = |fixture: &Fixture| {
        fixture.settle(AUTO);
        let message = fixture.ready(AUTO).2;
        let explained = fixture.explain(AUTO).to_string();
        for part in ["used up", "status.sequence", "promotion by-hand", annotation::PROMOTIONS] {
            assert_eq!(message.contains(part), explained.contains(part), "{part}: {message}\n{explained}");
        }
        message
    };
    let fixture = Fixture::promoted("menu:1");
    assert!(!reported(&fixture).contains("used up"));
    // It waits for approval for ever, and there is no drift.
    fixture.insert::<VectorPromotion>(json!({
        "metadata": {"namespace": PROJECT, "name": "by-hand"},
        "spec": {
            "vectorPromotionConfigName": AUTO, "source": {"kind": "VectorTemplate", "name": "menu"},
            "target": {"kind": "Stage", "landscape": "eu", "name": "dev"}, "vector": "menu:7", "requireApproval": true,
            "sequence": MAX_SEQUENCE,
        },
    }));
    let message = reported(&fixture);
    assert!(message.contains("used up") && message.contains("promotion by-hand (delete it)"), "{message}");
    fixture.delete::<VectorPromotion>(PROJECT, "by-hand");
    let message = reported(&fixture);
    assert!(message.contains("status.sequence") && !message.contains("by-hand"), "{message}");

    let remedy: Value = json!({"sequence": 1});
    fixture.edit_status::<konfidence_types::VectorPromotionConfig>(PROJECT, AUTO, remedy);
    fixture.publish("menu:2");
    assert!(!reported(&fixture).contains("used up"));
    assert_eq!(fixture.vector("dev"), "menu:2");

    let full = records(&fixture).replace(r#""sequence":2"#, &format!(r#""sequence":{MAX_SEQUENCE}"#));
    set_records(&fixture, &full);
    let message = reported(&fixture);
    assert!(message.contains(annotation::PROMOTIONS) && message.contains("correct its sequence"), "{message}");
}

#[test]
fn p13_a_former_configs_last_number_has_a_remedy() {
    let fixture = Fixture::automatic();
    let record = |sequence: i64| json!({AUTO: {"owner": "former", "sequence": sequence, "promotion": "b"}}).to_string();
    set_records(&fixture, &record(MAX_SEQUENCE));
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    for message in [fixture.ready(AUTO).2, fixture.explain(AUTO).to_string()] {
        assert!(message.contains("correct its sequence") && !message.contains("status.sequence"), "{message}");
    }
    set_records(&fixture, &record(7));
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-8"), Phase::Succeeded);
}
