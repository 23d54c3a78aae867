//! Corrections of another writer's changes to the target, and their pacing (P51).

use konfidence_types::{SourceRef, Stage, TargetRef, VectorPromotion, annotation};
use kube::core::ResourceExt;
use serde_json::json;

use super::fixture::{AUTO, Fixture, GATED, MANAGED, PROJECT, at};
use crate::kernel::{Op, Task};
use crate::promotion::steps::{Step, Write};
use crate::promotion::{Phase, Record, Records};

#[test]
fn p51_a_foreign_write_is_corrected_at_once_then_with_delay() {
    let fixture = Fixture::promoted("menu:1");
    let mut corrected_at = Vec::new();
    for _ in 0..200 {
        if fixture.vector("dev") == "menu:1" {
            fixture.set_vector("dev", "by-hand:1");
        }
        let outcome = fixture.settle(AUTO);
        if fixture.vector("dev") == "menu:1" {
            corrected_at.push(fixture.now().duration_since(super::fixture::noon()).as_secs() / 60);
            continue;
        }
        match outcome.wake_up.filter(|next| *next < at("16:00:00")) {
            Some(next) => fixture.clock.set(next),
            None => break,
        }
    }
    assert_eq!(corrected_at, [0, 1, 3, 7, 15, 31, 63, 123, 183], "one at once, then 1, 2, 4, … at most 60 minutes");
    assert!(fixture.events.reasons().contains(&"TargetContested"));
}

#[test]
fn p51_a_late_wake_up_does_not_reset_the_count() {
    let fixture = Fixture::promoted("menu:1");
    let uncontested = fixture.overview().len();
    let mut created = 0;
    for _ in 0..200 {
        if fixture.vector("dev") == "menu:1" {
            fixture.set_vector("dev", "by-hand:1");
        }
        let outcome = fixture.settle(AUTO);
        if fixture.vector("dev") == "menu:1" {
            created += 1;
            continue;
        }
        match outcome.wake_up.filter(|next| *next < at("23:00:00")) {
            Some(next) => fixture.clock.set(next + jiff::SignedDuration::from_secs(2)),
            None => break,
        }
    }
    assert_eq!((uncontested, created), (1, 16), "7 in the first hour, then one an hour");
}

/// Returns how many promotions are created in an hour if `edit` is repeated after each correction.
fn contested_for_an_hour(cap: i64, edit: impl Fn(&Fixture)) -> i64 {
    let fixture = Fixture::automatic_with(|spec| spec.keep_last_promotions = cap);
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    for _ in 0..200 {
        if fixture.vector("dev") == "menu:1" {
            edit(&fixture);
        }
        let outcome = fixture.settle(AUTO);
        if fixture.vector("dev") == "menu:1" {
            continue;
        }
        match outcome.wake_up.filter(|next| *next < at("13:00:00")) {
            Some(next) => fixture.clock.set(next),
            None => break,
        }
    }
    assert!(fixture.events.reasons().contains(&"TargetContested"), "cap {cap}");
    fixture.stored_config(AUTO).status.as_ref().and_then(|status| status.sequence).unwrap()
}

#[test]
fn p51_an_edit_that_removes_the_record_is_paced_too() {
    for cap in [10, 0] {
        let keeping = contested_for_an_hour(cap, |fixture| fixture.set_vector("dev", "by-hand:1"));
        let stripping = contested_for_an_hour(cap, |fixture| {
            fixture.edit::<Stage>(
                MANAGED,
                "dev",
                json!({"metadata": {"annotations": null}, "spec": {"vector": "by-hand:1"}}),
            );
        });
        let replacing = contested_for_an_hour(cap, |fixture| {
            fixture.delete::<Stage>(MANAGED, "dev");
            fixture.create_stage("dev");
        });
        assert_eq!((keeping, stripping, replacing), (7, 7, 7), "cap {cap}");
    }
}

#[test]
fn p51_a_new_vector_before_the_first_success_is_no_correction() {
    let fixture = Fixture::initialised();
    let created = || {
        let created = |step: Step| match step.task {
            Task::Write(Write { op: Op::Create(created), .. }) => {
                serde_json::from_value::<VectorPromotion>(created).ok()
            }
            _ => None,
        };
        fixture.plan(AUTO).steps.into_iter().find_map(created).unwrap()
    };
    fixture.publish("menu:1");
    fixture.insert::<VectorPromotion>(serde_json::to_value(created()).unwrap());
    fixture.publish("menu:2");
    assert_eq!(created().spec.vector, "menu:2");
    assert_eq!(created().annotations().get(annotation::CORRECTIONS), None);
}

#[test]
fn p51_a_quiet_hour_resets_the_count() {
    let fixture = Fixture::promoted("menu:1");
    for _ in 0..3 {
        fixture.set_vector("dev", "by-hand:1");
        fixture.settle(AUTO);
        assert_eq!(fixture.vector("dev"), "menu:1");
        fixture.wait(3601);
    }
    assert!(!fixture.events.reasons().contains(&"TargetContested"));
}

#[test]
fn p51_with_approval_an_edit_is_ordinary_drift() {
    let fixture = Fixture::awaiting_approval("menu:1");
    fixture.approve("dev-to-test-1");
    fixture.settle(GATED);
    fixture.set_vector("test", "by-hand:1");
    fixture.settle(GATED);
    assert_eq!(fixture.phase("dev-to-test-2"), Phase::Waiting);
    assert_eq!(fixture.annotation("dev-to-test-2", annotation::CORRECTIONS), None);
}

#[test]
fn p51_two_configs_on_one_stage_cost_a_bounded_number_an_hour() {
    let fixture = Fixture::automatic();
    fixture.config("rival", SourceRef::template("soup"), TargetRef::stage("eu", "dev"), |_| {});
    fixture.insert::<konfidence_types::VectorTemplate>(json!({
        "metadata": {"namespace": PROJECT, "name": "soup"}, "spec": {"uploadTarget": "r//s", "components": [{"name": "a:1"}]},
        "status": {"latestVector": "soup:1"},
    }));
    fixture.publish("menu:1");
    for _ in 0..200 {
        let wake_ups = [fixture.settle(AUTO).wake_up, fixture.settle("rival").wake_up, fixture.settle(AUTO).wake_up];
        let Some(next) = wake_ups.into_iter().flatten().min().filter(|next| *next < at("13:00:00")) else { break };
        fixture.clock.set(next.max(fixture.now()));
        if fixture.now() == next {
            fixture.wait(1);
        }
    }
    assert!(fixture.overview().len() < 24, "{} promotions in an hour", fixture.overview().len());
}

#[test]
fn p51_at_the_very_end_of_its_hour_a_correction_still_counts() {
    for (late, corrections) in [(3600, "2"), (3601, "1")] {
        let fixture = Fixture::promoted("menu:1");
        fixture.set_vector("dev", "by-hand:1");
        fixture.settle(AUTO);
        fixture.wait(late);
        fixture.set_vector("dev", "by-hand:1");
        fixture.settle(AUTO);
        let created = fixture.annotation("menu-to-dev-3", annotation::CORRECTIONS);
        assert_eq!(created.as_deref(), Some(corrections), "{late} s after the first");
    }
}

/// Older versions wrote records without a vector. The succeeded promotion then shows that the vector was ours.
#[test]
fn p51_a_record_without_a_vector_still_leads_to_a_correction() {
    let fixture = Fixture::promoted("menu:1");
    let record = Record { vector: String::new(), ..fixture.record("dev", AUTO) };
    let records = Records::of(&fixture.stage("dev")).text_with(AUTO, &record);
    let edit = json!({"metadata": {"annotations": {annotation::PROMOTIONS: records}}, "spec": {"vector": "by-hand:1"}});
    fixture.edit::<Stage>(MANAGED, "dev", edit);
    fixture.settle(AUTO);
    assert_eq!(fixture.vector("dev"), "menu:1");
    assert_eq!(fixture.annotation("menu-to-dev-2", annotation::CORRECTIONS).as_deref(), Some("1"));
}
