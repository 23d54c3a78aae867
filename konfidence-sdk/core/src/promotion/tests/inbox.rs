//! The inbox: every observed vector of a source is a candidate (P8).

use std::sync::Arc;

use konfidence_types::{SourceRef, TargetRef, VectorPromotion, VectorTemplate, VectorTemplateStatus, annotation};
use serde_json::json;

use super::builder::promotion;
use super::fixture::{AUTO, Fixture, GATED, MANAGED, PROJECT};

#[test]
fn p8_every_vector_of_a_burst_is_promoted_in_order() {
    let fixture = Fixture::initialised_gated();
    for number in 1..=5 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    fixture.settle(GATED);
    let created: Vec<_> =
        fixture.promotions().iter().map(|created| (created.spec.sequence, created.spec.vector.clone())).collect();
    let expected: Vec<_> = (1..=5).map(|number| (number, format!("menu:{number}"))).collect();
    assert_eq!(created, expected);
}

#[test]
fn p8_the_oldest_beyond_256_are_dropped_with_a_warning() {
    let fixture = Fixture::initialised_gated();
    for number in 1..=300 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    // Explaining must not consume the warning.
    fixture.explain(GATED);
    fixture.settle(GATED);
    assert_eq!(fixture.overview().len(), 256);
    assert!(fixture.promotions().iter().all(|created| created.spec.vector != "menu:44"), "the oldest go");
    let warnings = fixture.events.reasons().into_iter().filter(|reason| *reason == "CandidatesDropped").count();
    assert_eq!(warnings, 1, "{:?}", fixture.events.reasons());
}

#[test]
fn p8_a_burst_before_the_first_reconcile_is_kept() {
    let fixture = Fixture::empty();
    fixture.set_vector("dev", "menu:before");
    fixture.config(GATED, SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "test"), |_| {});
    for number in 1..=3 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    fixture.settle(GATED);
    let vectors: Vec<_> = fixture.promotions().iter().map(|created| created.spec.vector.clone()).collect();
    assert_eq!(vectors, ["menu:1", "menu:2", "menu:3"]);
}

#[test]
fn p8_vectors_while_following_another_source_are_skipped() {
    let fixture = Fixture::awaiting_approval("menu:1");
    let point = |kind: &str, name: &str, landscape: Option<&str>| {
        fixture.edit_config(GATED, json!({"spec": {"source": {"kind": kind, "name": name, "landscape": landscape}}}));
        fixture.settle(GATED);
    };
    point("VectorTemplate", "menu", None);
    for number in 2..=4 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    point("Stage", "dev", Some("eu"));
    let vectors: Vec<_> = fixture.promotions().iter().map(|created| created.spec.vector.clone()).collect();
    assert_eq!(vectors, ["menu:1", "menu:4"]);
}

#[test]
fn p8_consumed_vectors_leave_the_inbox_without_a_warning() {
    let fixture = Fixture::initialised_gated();
    for number in 1..=300 {
        fixture.set_vector("dev", &format!("menu:{number}"));
        if number % 100 == 0 {
            fixture.settle(GATED);
        }
    }
    assert_eq!(fixture.stored_config(GATED).status.as_ref().unwrap().sequence, Some(300));
    assert!(!fixture.events.reasons().contains(&"CandidatesDropped"), "nothing was lost");
}

#[test]
fn p8_each_config_is_warned_of_its_own_losses_once() {
    let fixture = Fixture::gated();
    fixture.config("second", SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "test"), |config| {
        config.require_approval = Some(true);
    });
    fixture.settle(GATED);
    fixture.settle("second");
    for number in 1..=258 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    fixture.settle(GATED);
    fixture.settle(GATED);
    fixture.settle("second");
    let warned: Vec<_> =
        fixture.events.take().into_iter().filter(|event| event.reason == "CandidatesDropped").collect();
    let of: Vec<_> = warned.iter().map(|event| event.regarding.name.as_str()).collect();
    assert_eq!(of, [GATED, "second"]);
}

#[test]
fn p8_after_a_restart_only_the_present_vector_is_known() {
    let fixture = Fixture::initialised_gated();
    for number in 1..=3 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    fixture.inbox.take_over();
    fixture.settle(GATED);
    assert_eq!(fixture.overview().len(), 1);
    assert_eq!(fixture.promotion("dev-to-test-1").spec.vector, "menu:3");
}

#[test]
fn p8_vectors_older_than_the_config_are_skipped() {
    let fixture = Fixture::empty();
    for number in 1..=3 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    fixture.config(GATED, SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "test"), |_| {});
    fixture.settle(GATED);
    assert_eq!(fixture.overview().len(), 1);
}

#[test]
fn p8_a_deleted_candidate_is_not_recreated() {
    let fixture = Fixture::initialised_gated();
    for number in 1..=3 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    fixture.settle(GATED);
    fixture.delete::<VectorPromotion>(PROJECT, "dev-to-test-1");
    fixture.settle(GATED);
    assert_eq!(fixture.overview().len(), 2);
}

#[test]
fn p8_a_source_version_from_the_future_drops_no_candidate() {
    let fixture = Fixture::initialised_gated();
    let forged = promotion(GATED, 1).following("eu", "dev").to("eu", "test").of("bread:1").gated();
    forged.annotated(annotation::SOURCE_VERSION, "any/999999999").into(&fixture);
    fixture.settle(GATED);
    for number in 1..=3 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    fixture.settle(GATED);
    let vectors: Vec<_> = fixture.promotions().iter().map(|created| created.spec.vector.clone()).collect();
    assert_eq!(vectors, ["bread:1", "menu:1", "menu:2", "menu:3"]);
}

#[test]
fn p8_a_vector_replaced_right_after_a_takeover_is_kept() {
    let fixture = Fixture::initialised_gated();
    fixture.set_vector("dev", "menu:a");
    fixture.inbox.take_over();
    fixture.set_vector("dev", "menu:b");
    fixture.set_vector("dev", "menu:c");
    fixture.settle(GATED);
    let vectors: Vec<_> = fixture.promotions().iter().map(|created| created.spec.vector.clone()).collect();
    assert_eq!(vectors, ["menu:a", "menu:b", "menu:c"]);
}

#[test]
fn p8_an_unrelated_change_of_the_source_adds_no_candidate() {
    let fixture = Fixture::awaiting_approval("menu:1");
    fixture.delete::<VectorPromotion>(PROJECT, "dev-to-test-1");
    fixture.set_vector("dev", "menu:2");
    fixture.settle(GATED);
    let touched = fixture.edit::<konfidence_types::Stage>(MANAGED, "dev", json!({"metadata": {"labels": {"a": "b"}}}));
    fixture.inbox.saw_stage(&touched);
    fixture.delete::<VectorPromotion>(PROJECT, "dev-to-test-2");
    fixture.set_vector("dev", "menu:3");
    fixture.settle(GATED);
    let vectors: Vec<_> = fixture.promotions().iter().map(|created| created.spec.vector.clone()).collect();
    assert_eq!(vectors, ["menu:3"], "the promotion of 2 was deleted");
}

#[test]
fn p8_vectors_are_kept_only_for_approval_and_until_consumed() {
    let fixture = Fixture::gated();
    fixture.config(AUTO, SourceRef::template("menu"), TargetRef::stage("eu", "dev"), |_| {});
    fixture.publish("soup:1");
    fixture.publish("soup:2");
    assert_eq!(fixture.inbox.size(), (0, 0), "the template's config needs no approval");
    for number in 1..=3 {
        fixture.set_vector("dev", &format!("menu:{number}"));
    }
    assert_eq!(fixture.inbox.size().0, 3);
    fixture.settle(GATED);
    assert_eq!(fixture.inbox.size(), (0, 0));
    fixture.set_vector("dev", "menu:4");
    fixture.edit_config(GATED, json!({"spec": {"requireApproval": false}}));
    assert_eq!(fixture.inbox.size(), (0, 0), "approval is no longer required");
}

#[test]
fn p8_a_noisy_source_evicts_only_its_own_candidates() {
    let fixture = Fixture::initialised_gated();
    fixture.set_vector("dev", "menu:1");
    fixture.set_vector("dev", "menu:2");
    for number in 0..40 {
        let name = format!("noise-{number}");
        fixture.config(&name, SourceRef::template(&name), TargetRef::stage("eu", "test"), |config| {
            config.require_approval = Some(true);
        });
        for version in 0..256 {
            let mut template = VectorTemplate::default();
            template.metadata.namespace = Some(PROJECT.into());
            template.metadata.name = Some(name.clone());
            template.metadata.uid = Some(name.clone());
            template.metadata.resource_version = Some(format!("{}", 100_000 + version));
            let vector = format!("{version:04096}");
            template.status = Some(VectorTemplateStatus { latest_vector: Some(vector), ..Default::default() });
            fixture.inbox.saw_template(&Arc::new(template));
        }
    }
    let (_, bytes) = fixture.inbox.size();
    assert!((30 << 20..=32 << 20).contains(&bytes), "{bytes}");
    fixture.settle(GATED);
    assert_eq!(fixture.overview().len(), 2);
}
