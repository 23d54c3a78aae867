//! The approval gate in the controller's decision (section 4).

use konfidence_types::{SourceRef, TargetRef, VectorPromotion, annotation, condition, condition_type};
use kube::core::ResourceExt;
use serde_json::json;

use super::fixture::{AUTO, Fixture, GATED, PROJECT, noon, promotion};
use crate::promotion::{Phase, conditions_of};

#[test]
fn p17_the_first_reconcile_reports_that_approval_is_needed() {
    let fixture = Fixture::awaiting_approval("menu:1");
    let waiting = fixture.promotion("dev-to-test-1");
    let approved = condition(conditions_of(&waiting), condition_type::APPROVED).unwrap();
    assert_eq!((approved.status.as_str(), approved.reason.as_str()), ("False", "WaitingForApproval"));
    assert_eq!(waiting.status.as_ref().unwrap().state.as_deref(), Some("Waiting"));
    fixture.assert_quiet(GATED);
}

#[test]
fn p17_an_automatic_promotion_has_no_approved_condition() {
    let fixture = Fixture::promoted("menu:1");
    let done = fixture.promotion("menu-to-dev-1");
    let types: Vec<_> = conditions_of(&done).iter().map(|condition| condition.type_.as_str()).collect();
    assert_eq!(types, ["Succeeded"]);
}

#[test]
fn p19_execution_reads_the_promotion_and_not_the_config() {
    let fixture = Fixture::awaiting_approval("menu:1");
    fixture.edit_config(GATED, json!({"spec": {"source": {"name": "test"}, "target": {"name": "dev"}}}));
    fixture.approve("dev-to-test-1");
    fixture.settle(GATED);
    assert_eq!(fixture.vector("test"), "menu:1");
    assert_eq!(fixture.vector("dev"), "menu:1");
}

#[test]
fn p20_approval_opens_no_other_gate() {
    let fixture = Fixture::gated();
    for vector in ["menu:1", "menu:2"] {
        fixture.set_vector("dev", vector);
        fixture.settle(GATED);
    }
    fixture.approve("dev-to-test-2");
    fixture.settle(GATED);
    assert_eq!(fixture.phase("dev-to-test-1"), Phase::Superseded);
    // Another client approves the superseded promotion anyway.
    let stored = conditions_of(&fixture.promotion("dev-to-test-1")).to_vec();
    let mut conditions = json!(stored);
    conditions.as_array_mut().unwrap()[0]["status"] = json!("True");
    fixture.edit_status::<VectorPromotion>(PROJECT, "dev-to-test-1", json!({ "conditions": conditions }));
    fixture.settle(GATED);
    assert_eq!(fixture.vector("test"), "menu:2");
}

#[test]
fn section_1_the_condition_alone_opens_the_gate() {
    let fixture = Fixture::gated();
    promotion(GATED, 1).to("eu", "test").gated().approved().into(&fixture);
    fixture.settle(GATED);
    assert_eq!(fixture.vector("test"), "menu:1");
}

#[test]
fn section_1_a_promotion_owned_by_another_uid_never_starts() {
    let fixture = Fixture::automatic();
    let other = fixture.config("other", SourceRef::template("menu"), TargetRef::stage("eu", "test"), |_| {});
    promotion(AUTO, 1).owned_by_uid("other", other.metadata.uid.as_deref().unwrap()).into(&fixture);
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "");
    // The same holds if the config that it names does not exist.
    promotion("absent", 1).owned_by_uid("other", other.metadata.uid.as_deref().unwrap()).into(&fixture);
    fixture.settle("absent");
    assert_eq!(fixture.vector("dev"), "");
}

#[test]
fn s4_a_promotion_without_approval_never_writes() {
    let fixture = Fixture::gated();
    for number in 1..=3 {
        fixture.set_vector("dev", &format!("menu:{number}"));
        fixture.settle(GATED);
        fixture.wait(100_000);
        fixture.settle(GATED);
    }
    assert_eq!(fixture.vector("test"), "");
}

#[test]
fn s4_a_forged_start_without_approval_is_retired() {
    let unapproved = || promotion(AUTO, 1).gated();
    let without_stage = unapproved().ended("False", "PromotionRunning", noon());
    for (forged, is_fenced) in [(unapproved().in_progress(), true), (without_stage, false)] {
        let fixture = Fixture::initialised();
        forged.into(&fixture);
        fixture.settle(AUTO);
        assert_eq!((fixture.phase("menu-to-dev-1"), &*fixture.vector("dev")), (Phase::Refused, ""));
        assert_eq!(fixture.stage("dev").annotations().contains_key(annotation::FENCED), is_fenced);
        fixture.assert_quiet(AUTO);
    }
}

#[test]
fn s4_p48_no_success_is_predicted_for_a_forged_start() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).gated().into(&fixture);
    promotion(AUTO, 2).gated().in_progress().annotated(annotation::ATTEMPT, "3@2026-03-01T12:00:00Z").into(&fixture);
    let explained = fixture.explain(AUTO).to_string();
    assert!(explained.contains("is not approved and cannot be retired before"), "{explained}");
    assert!(!explained.contains("its success"), "{explained}");
}
