//! Creation of promotions from drift (section 3, P18).

use konfidence_types::{MAX_SEQUENCE, SourceRef, Stage, TargetRef, VectorPromotion, annotation, label};
use kube::core::ResourceExt;
use serde_json::json;

use super::fixture::{AUTO, Fixture, GATED, MANAGED, PROJECT, promotion};
use crate::promotion::{Action, Phase};
use crate::store::{Fault, Verb};

#[test]
fn p6_a_vector_that_the_target_has_is_no_drift() {
    let fixture = Fixture::automatic();
    fixture.set_vector("dev", "menu:1");
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!(fixture.overview(), []);
}

#[test]
fn p6_an_absent_target_is_no_drift_and_the_inbox_is_kept() {
    let fixture = Fixture::initialised_gated();
    fixture.delete::<Stage>(MANAGED, "test");
    for vector in ["menu:1", "menu:2"] {
        fixture.set_vector("dev", vector);
        fixture.settle(GATED);
    }
    assert_eq!(fixture.overview(), []);
    fixture.create_stage("test");
    fixture.settle(GATED);
    let vectors: Vec<_> = fixture.promotions().iter().map(|created| created.spec.vector.clone()).collect();
    assert_eq!(vectors, ["menu:1", "menu:2"]);
}

#[test]
fn p7_one_change_creates_one_promotion() {
    let fixture = Fixture::awaiting_approval("menu:1");
    fixture.settle(GATED);
    assert_eq!(fixture.overview().len(), 1);
}

#[test]
fn p7_a_returning_vector_supersedes_its_older_promotion() {
    let fixture = Fixture::gated();
    for vector in ["menu:a", "menu:b", "menu:a"] {
        fixture.set_vector("dev", vector);
        fixture.settle(GATED);
    }
    assert_eq!(fixture.phase("dev-to-test-1"), Phase::Superseded);
    assert_eq!(fixture.phase("dev-to-test-2"), Phase::Waiting);
    assert_eq!(
        (fixture.phase("dev-to-test-3"), fixture.promotion("dev-to-test-3").spec.vector.as_str()),
        (Phase::Waiting, "menu:a")
    );
}

#[test]
fn p7_an_execution_being_deleted_still_pins_its_vector() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:00:00Z").into(&fixture);
    let keep = json!({"metadata": {"finalizers": ["bakery.example/keep"]}});
    fixture.edit::<VectorPromotion>(PROJECT, "menu-to-dev-1", keep);
    fixture.delete::<VectorPromotion>(PROJECT, "menu-to-dev-1");
    fixture.settle(AUTO);
    assert_eq!(fixture.overview().len(), 1);
    fixture.wait(8);
    fixture.settle(AUTO);
    assert_eq!((fixture.overview().len(), fixture.vector("dev").as_str()), (1, "menu:1"));
}

#[test]
fn p7_a_changed_target_gets_its_own_promotion() {
    let fixture = Fixture::promoted("menu:1");
    fixture.edit_config(AUTO, json!({"spec": {"target": {"kind": "Stage", "landscape": "eu", "name": "test"}}}));
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("test"), "menu:1");
    assert_eq!(fixture.overview().len(), 2);
}

#[test]
fn p9_names_and_labels_stay_legal_for_the_longest_config_name() {
    let long = "a".repeat(253);
    let fixture = Fixture::empty();
    fixture.config(&long, SourceRef::template("menu"), TargetRef::stage("eu", "dev"), |_| {});
    fixture.publish("menu:1");
    fixture.settle(&long);
    let created = fixture.promotions().remove(0);
    assert!(created.name_any().len() <= 253, "{}", created.name_any());
    assert!(created.labels()[label::CONFIG].len() <= 63);
    assert_eq!(fixture.vector("dev"), "menu:1");
}

#[test]
fn p10_the_gate_defaults_by_the_kind_of_source() {
    for (from_stage, setting, expected) in
        [(true, None, true), (false, None, false), (true, Some(false), false), (false, Some(true), true)]
    {
        let fixture = Fixture::empty();
        let source = if from_stage { SourceRef::stage("eu", "dev") } else { SourceRef::template("menu") };
        fixture.config("flow", source, TargetRef::stage("eu", "test"), |spec| spec.require_approval = setting);
        fixture.publish("menu:1");
        fixture.set_vector("dev", "menu:1");
        fixture.settle("flow");
        assert_eq!(fixture.promotion("flow-1").spec.require_approval, expected, "{from_stage} {setting:?}");
    }
}

#[test]
fn p11_a_promotion_carries_owner_snapshots_ttl_and_sequence() {
    let fixture = Fixture::gated_with(|spec| spec.ttl_after_finished = Some("90m".parse().unwrap()));
    fixture.set_vector("dev", "menu:1");
    fixture.settle(GATED);
    let (created, config) = (fixture.promotion("dev-to-test-1"), fixture.stored_config(GATED));
    let owner = &created.owner_references()[0];
    assert_eq!((owner.name.as_str(), Some(owner.uid.as_str())), (GATED, config.metadata.uid.as_deref()));
    assert_eq!((owner.controller, owner.block_owner_deletion), (Some(true), None));
    assert_eq!((&created.spec.source, &created.spec.target), (&config.spec.source, &config.spec.target));
    assert_eq!(created.spec.ttl_after_finished, config.spec.ttl_after_finished);
    assert_eq!((created.spec.sequence, created.spec.vector.as_str()), (1, "menu:1"));
}

#[test]
fn p12_a_recreated_config_starts_clean() {
    let fixture = Fixture::initialised();
    // A leftover of the old config that garbage collection has not reached.
    promotion(AUTO, 4).owned_by_uid(AUTO, "another-uid").into(&fixture);
    fixture.publish("menu:9");
    fixture.edit_status::<konfidence_types::VectorPromotionConfig>(PROJECT, AUTO, json!({"sequence": null}));
    fixture.settle(AUTO);
    assert_eq!(fixture.promotion("menu-to-dev-5").spec.vector, "menu:9", "numbers go on above the leftovers");
    assert_eq!(fixture.vector("dev"), "menu:9");
    assert_eq!(fixture.phase("menu-to-dev-4"), Phase::Ready, "it is not ours: not executed, not superseded");
}

#[test]
fn p12_nothing_is_created_before_the_number_base_is_stored() {
    let fixture = Fixture::automatic();
    fixture.publish("menu:1");
    fixture.store.fail_next::<konfidence_types::VectorPromotionConfig>(Verb::PatchStatus, Fault::Unavailable);
    assert!(fixture.try_settle(AUTO).is_err());
    assert_eq!(fixture.overview(), []);
    fixture.settle(AUTO);
    assert_eq!(fixture.overview().len(), 1);
}

#[test]
fn p13_the_next_number_is_above_status_record_and_members() {
    let fixture = Fixture::initialised();
    fixture.edit_status::<konfidence_types::VectorPromotionConfig>(PROJECT, AUTO, json!({"sequence": 41}));
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:1");
    assert_eq!(fixture.record("dev", AUTO).sequence, 42);

    // A restore that lost status and promotions: the Stage's record still counts.
    fixture.delete::<VectorPromotion>(PROJECT, "menu-to-dev-42");
    fixture.edit_status::<konfidence_types::VectorPromotionConfig>(PROJECT, AUTO, json!({"sequence": null}));
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    assert_eq!(fixture.record("dev", AUTO).sequence, 43);

    promotion(AUTO, 1000).of("menu:3").gated().into(&fixture);
    fixture.publish("menu:4");
    fixture.settle(AUTO);
    assert_eq!(fixture.record("dev", AUTO).sequence, 1001);
}

#[test]
fn p13_a_taken_name_only_skips_its_sequence() {
    let fixture = Fixture::initialised();
    promotion("another", 1).named("menu-to-dev-1").gated().into(&fixture);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:1");
    assert_eq!(fixture.record("dev", AUTO).sequence, 2);
}

#[test]
fn p13_sixty_vectors_give_at_most_sixty_promotions() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 1000);
    for number in 1..=60 {
        fixture.publish(&format!("menu:{number}"));
        fixture.settle(AUTO);
    }
    assert_eq!(fixture.overview().len(), 60);
    assert_eq!(fixture.vector("dev"), "menu:60");
}

#[test]
fn p14_nothing_is_created_while_suspended() {
    let fixture = Fixture::automatic_with(|spec| spec.suspend = Some(true));
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!(fixture.overview(), []);
    fixture.edit_config(AUTO, json!({"spec": {"suspend": false}}));
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:1");
}

#[test]
fn p18_a_rejected_vector_returns_only_after_another_one() {
    let fixture = Fixture::awaiting_approval("menu:1");
    fixture.edit_status::<VectorPromotion>(
        PROJECT,
        "dev-to-test-1",
        json!({
            "conditions": [{"type": "Succeeded", "status": "False", "reason": "PromotionRejected", "message": "no",
                "lastTransitionTime": "2026-03-01T12:00:00Z"}],
        }),
    );
    fixture.wait(1_000_000);
    fixture.settle(GATED);
    assert_eq!(fixture.overview().len(), 1);
    fixture.set_vector("dev", "menu:2");
    fixture.settle(GATED);
    fixture.set_vector("dev", "menu:1");
    fixture.settle(GATED);
    assert_eq!(fixture.promotion("dev-to-test-3").spec.vector, "menu:1");
}

#[test]
fn p18_a_promotion_that_nobody_has_approved_ends_no_rejection() {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = 0);
    fixture.settle(AUTO);
    let reject = |name| {
        let rejected = json!({"type": "Succeeded", "status": "False", "reason": "PromotionRejected", "message": "no",
            "lastTransitionTime": "2026-03-01T12:00:00Z"});
        fixture.edit_status::<VectorPromotion>(PROJECT, name, json!({"conditions": [rejected]}));
        fixture.settle(AUTO);
    };
    let create = |name: &str, sequence: i64, vector: &str, needs_approval: bool| {
        let spec = json!({"vectorPromotionConfigName": AUTO, "source": SourceRef::template("menu"),
            "target": TargetRef::stage("eu", "dev"), "vector": vector, "sequence": sequence, "requireApproval": needs_approval});
        fixture.insert::<VectorPromotion>(json!({"metadata": {"namespace": PROJECT, "name": name}, "spec": spec}));
    };
    fixture.publish("menu:1");
    create("flow", 1, "menu:1", false);
    reject("flow");
    create("editor", 2, "menu:7", true);
    fixture.settle(AUTO);
    reject("editor");
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "");
}

#[test]
fn t2_p14_p7_creation_precedes_the_start_and_ends_the_plan() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).of("menu:1").into(&fixture);
    fixture.publish("menu:2");
    assert_eq!(fixture.steps(AUTO), [(Action::Create, "menu-to-dev-2".to_owned())]);
}

#[test]
fn p13_the_last_sequence_is_used_and_then_creation_stops() {
    let fixture = Fixture::initialised();
    fixture.edit_status::<konfidence_types::VectorPromotionConfig>(
        PROJECT,
        AUTO,
        json!({"sequence": MAX_SEQUENCE - 1}),
    );
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!((fixture.record("dev", AUTO).sequence, fixture.vector("dev").as_str()), (MAX_SEQUENCE, "menu:1"));

    fixture.publish("menu:2");
    fixture.settle(AUTO);
    assert_eq!(fixture.overview().len(), 1);
    assert!(fixture.ready(AUTO).2.contains("used up"), "{:?}", fixture.ready(AUTO));
    assert_eq!(fixture.explain(AUTO).facts[0].reason, "Exhausted");
    fixture.assert_quiet(AUTO);
}

/// A restore into another etcd restarts generations, so a lower generation need not be stale.
#[test]
fn r13_a_config_view_confirmed_by_a_live_read_is_trusted() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).annotated(annotation::CONFIG_GENERATION, "9").succeeded().into(&fixture);
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:2");
}
