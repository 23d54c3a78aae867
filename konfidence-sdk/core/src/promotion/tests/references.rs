//! Resolution of references through the project's Landscapes, and the config's `Ready` (section 2).

use konfidence_types::{Landscape, SourceRef, Stage, TargetRef, VectorTemplate};
use serde_json::json;

use super::fixture::{AUTO, Fixture, GATED, MANAGED, PROJECT, promotion};

#[test]
fn p1_a_landscape_of_another_project_is_never_used() {
    let fixture = Fixture::empty();
    fixture.insert::<Landscape>(json!({
        "metadata": {"namespace": "other", "name": "us"}, "spec": {}, "status": {"namespace": MANAGED},
    }));
    fixture.config(AUTO, SourceRef::template("menu"), TargetRef::stage("us", "dev"), |_| {});
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!(fixture.ready(AUTO).1, "LandscapeNotFound");
    assert_eq!(fixture.vector("dev"), "");
}

#[test]
fn p2_ready_names_the_missing_object_and_its_namespace() {
    let fixture = Fixture::initialised();
    assert_eq!((fixture.ready(AUTO).0.as_str(), fixture.ready(AUTO).1.as_str()), ("True", "TargetResolved"));

    fixture.delete::<VectorTemplate>(PROJECT, "menu");
    fixture.settle(AUTO);
    let (status, reason, message) = fixture.ready(AUTO);
    assert_eq!((status.as_str(), reason.as_str()), ("False", "SourceNotFound"));
    assert!(message.contains("menu") && message.contains(PROJECT), "{message}");

    fixture.delete::<Stage>(MANAGED, "dev");
    fixture.settle(AUTO);
    let (_, reason, message) = fixture.ready(AUTO);
    assert_eq!(reason, "StageNotFound", "the target's problem comes first");
    assert!(message.contains("dev") && message.contains(MANAGED), "{message}");

    fixture.edit_status::<Landscape>(PROJECT, "eu", json!({"namespace": null}));
    fixture.settle(AUTO);
    assert_eq!(fixture.ready(AUTO).1, "LandscapeNotReady");

    fixture.delete::<Landscape>(PROJECT, "eu");
    fixture.settle(AUTO);
    let (_, reason, message) = fixture.ready(AUTO);
    assert_eq!(reason, "LandscapeNotFound");
    assert!(message.contains("eu") && message.contains(PROJECT), "{message}");
}

#[test]
fn p2_a_missing_source_stage_is_a_missing_source() {
    let fixture = Fixture::gated();
    fixture.delete::<Stage>(MANAGED, "dev");
    fixture.settle(GATED);
    assert_eq!(fixture.ready(GATED).1, "SourceNotFound");
}

#[test]
fn p2_observed_generation_follows() {
    let fixture = Fixture::initialised();
    fixture.edit_config(AUTO, json!({"spec": {"suspend": true}}));
    fixture.settle(AUTO);
    let config = fixture.stored_config(AUTO);
    assert_eq!(config.status.as_ref().unwrap().observed_generation, config.metadata.generation);
}

#[test]
fn p3_ready_recovers_and_falls_back_within_one_reconcile() {
    let fixture = Fixture::automatic();
    fixture.delete::<Stage>(MANAGED, "dev");
    fixture.settle(AUTO);
    assert_eq!(fixture.ready(AUTO).1, "StageNotFound");
    fixture.create_stage("dev");
    fixture.settle(AUTO);
    assert_eq!(fixture.ready(AUTO).1, "TargetResolved");
    fixture.delete::<Stage>(MANAGED, "dev");
    fixture.settle(AUTO);
    assert_eq!(fixture.ready(AUTO).1, "StageNotFound");
}

#[test]
fn p3_every_change_maps_to_the_configs_that_it_affects() {
    let fixture = Fixture::automatic();
    fixture.config(GATED, SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "test"), |_| {});
    fixture.config("other", SourceRef::template("soup"), TargetRef::stage("us", "dev"), |_| {});
    promotion("gone", 1).to("eu", "test").into(&fixture);
    let template = fixture.get::<VectorTemplate>(PROJECT, "menu").unwrap();
    let landscape = fixture.get::<Landscape>(PROJECT, "eu").unwrap();
    assert_eq!(fixture.affected(&template), [AUTO]);
    assert_eq!(fixture.affected(&fixture.stage("dev")), [GATED, AUTO]);
    assert_eq!(fixture.affected(&fixture.stage("test")), [GATED, "gone"]);
    assert_eq!(fixture.affected(&landscape), [GATED, "gone", AUTO]);
}

#[test]
fn p4_no_stage_landscape_or_template_is_created_or_deleted() {
    let fixture = Fixture::promoted("menu:1");
    fixture.delete::<Stage>(MANAGED, "dev");
    fixture.publish("menu:2");
    fixture.settle(AUTO);
    let foreign = |kind: &str| ["Stage", "Landscape", "VectorTemplate"].contains(&kind);
    let created = fixture.writes().into_iter().filter(|write| {
        foreign(&write.kind) && matches!(write.verb, crate::store::Verb::Create | crate::store::Verb::Delete)
    });
    assert_eq!(created.collect::<Vec<_>>(), []);
}

#[test]
fn p5_an_empty_source_is_no_drift_and_no_error() {
    let fixture = Fixture::initialised();
    assert_eq!(fixture.ready(AUTO).1, "TargetResolved");
    assert_eq!(fixture.overview(), []);
}

#[test]
fn p2_an_unreadable_promotion_stops_its_config_visibly() {
    let fixture = Fixture::automatic();
    fixture.publish("menu:1");
    fixture.insert::<konfidence_types::VectorPromotion>(json!({
        "metadata": {"namespace": PROJECT, "name": "odd"},
        "spec": {"vectorPromotionConfigName": AUTO, "sequence": "not a number"},
    }));
    fixture.settle(AUTO);
    let (status, reason, message) = fixture.ready(AUTO);
    assert_eq!((status.as_str(), reason.as_str()), ("False", "ObjectUnreadable"));
    assert!(message.contains("odd"), "{message}");
    assert_eq!(fixture.vector("dev"), "", "nothing is guessed");
    fixture.assert_quiet(AUTO);
}

#[test]
fn p2_an_unreadable_config_gets_a_condition() {
    let fixture = Fixture::empty();
    fixture.insert::<konfidence_types::VectorPromotionConfig>(json!({
        "metadata": {"namespace": PROJECT, "name": AUTO},
        "spec": {
            "source": {"kind": "VectorTemplate", "name": "menu"},
            "target": {"kind": "Stage", "landscape": "eu", "name": "dev"},
            "ttlAfterFinished": "a fortnight",
        },
    }));
    fixture.settle(AUTO);
    let raw = fixture.memory().collection::<konfidence_types::VectorPromotionConfig>().get(PROJECT, AUTO).unwrap();
    assert_eq!(raw.json().pointer("/status/conditions/0/reason"), Some(&json!("ObjectUnreadable")));
    fixture.assert_quiet(AUTO);
}

#[test]
fn p2_p14_ready_says_that_the_config_is_suspended() {
    let fixture = Fixture::initialised();
    assert!(!fixture.ready(AUTO).2.contains("suspended"), "{:?}", fixture.ready(AUTO));
    fixture.edit_config(AUTO, json!({"spec": {"suspend": true}}));
    fixture.settle(AUTO);
    let (status, _, message) = fixture.ready(AUTO);
    assert!(status == "True" && message.contains("suspended"), "{message}");
}
