//! Regression tests for bugs that the simulator and the state-space exploration found.

use konfidence_types::{Landscape, Stage, VectorPromotionConfig, VectorTemplate, annotation};
use kube::core::ResourceExt;
use serde_json::json;

use super::fixture::{AUTO, Fixture, MANAGED, PROJECT, decide, known, named, promotion, verify};
use crate::kernel::{CheckResult, Failure, LiveChecks, Report, Seen, Then, VersionBook};
use crate::promotion::steps::{Write, step};
use crate::promotion::{Action, Check, Phase};
use crate::store::{Key, ObjectRef, Version};

#[test]
fn s5_a_record_is_evidence_even_after_its_config_is_deleted() {
    let fixture = Fixture::executing();
    // A controller wrote the Stage for it, as a member of the config, and died.
    fixture.write_record("menu-to-dev-1");
    fixture.set_vector("dev", "menu:1");
    fixture.delete::<VectorPromotionConfig>(PROJECT, AUTO);
    fixture.wait(301);
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Succeeded);
}

#[test]
fn r14_the_number_base_is_not_undone_by_the_plan_that_stores_it() {
    let fixture = Fixture::automatic();
    promotion(AUTO, 5).owned_by_uid(AUTO, "the config before").gated().into(&fixture);
    promotion(AUTO, 4).gated().into(&fixture);
    fixture.settle(AUTO);
    let status = fixture.stored_config(AUTO).status.clone().unwrap();
    assert_eq!(status.sequence, Some(5), "R12: promotions of any owner count");
}

#[test]
fn p13_an_old_source_view_with_the_current_vector_is_stale() {
    let fixture = Fixture::initialised();
    fixture.publish("menu:1");
    let old = fixture.snapshot(AUTO);
    fixture.publish("menu:2");
    let template = fixture.get::<VectorTemplate>(PROJECT, "menu").unwrap();
    let version = format!("{}/{}", template.uid().unwrap(), template.resource_version().unwrap());
    promotion(AUTO, 1)
        .owned_by(&fixture.stored_config(AUTO))
        .of("menu:2")
        .annotated(annotation::SOURCE_VERSION, &version)
        .into(&fixture);
    fixture.publish("menu:1");
    // The view of the promotions is current; that of the template is an old version with the current vector.
    let mut snapshot = fixture.snapshot(AUTO);
    snapshot.template = old.template;
    let found = verify(&fixture, &mut snapshot, &Check::Source);
    assert_eq!(found, CheckResult::Differs, "a promotion under the older version would hide the one after it");
}

#[test]
fn p36_skewed_controllers_record_a_failed_fence_once() {
    let fixture = Fixture::initialised();
    fixture.wait(301);
    // The other controller, half a minute ahead, has recorded a failed fence.
    promotion(AUTO, 1).in_progress().annotated(annotation::ATTEMPT, "1@2026-03-01T12:05:31Z").into(&fixture);
    let mut known = known(&fixture.snapshot(AUTO));
    let stage = fixture.stage("dev");
    let fence = Write::patch(&Key::of(&*stage), Version::of(&*stage), json!({}));
    known.failures.push(Report {
        took: std::time::Duration::ZERO,
        step: step(Action::Fence, ObjectRef::of(&*fixture.promotion("menu-to-dev-1")), fence),
        result: Err(Failure::Uncertain { message: "no answer".to_owned(), outage: true, retry_at: None }),
        then: Then::DecideAgain,
        at: fixture.now(),
        versions: VersionBook::default(),
    });
    let plan = known.plan(fixture.now());
    assert!(named(&plan).iter().all(|(action, _)| *action != Action::Attempt), "{:?}", named(&plan));
    assert_eq!(plan.wake_up, Some("2026-03-01T12:05:39Z".parse().unwrap()));
}

#[test]
fn p13_a_stale_view_of_a_moved_landscape_is_not_trusted() {
    let fixture = Fixture::initialised();
    let before = fixture.get::<Landscape>(PROJECT, "eu").unwrap();
    fixture.delete::<Landscape>(PROJECT, "eu");
    fixture.insert::<Landscape>(json!({
        "metadata": {"namespace": PROJECT, "name": "eu"}, "spec": {}, "status": {"namespace": "bakery-us"},
    }));
    fixture.namespace("bakery-us", PROJECT, "eu");
    fixture.insert::<Stage>(json!({"metadata": {"namespace": "bakery-us", "name": "dev"}, "spec": {"vector": ""}}));
    fixture.publish("menu:1");
    fixture.settle(AUTO);
    assert_eq!(fixture.phase("menu-to-dev-1"), Phase::Succeeded);
    // The Stage of the old namespace never got the vector, and a live read of it says so too.
    let mut snapshot = fixture.snapshot(AUTO);
    snapshot.landscapes.insert("eu".to_owned(), Seen::Found(before));
    snapshot.namespaces.insert(MANAGED.to_owned(), Seen::Found(fixture.get("", MANAGED).unwrap()));
    snapshot.stages.insert(Key::new(MANAGED, "dev"), Seen::Found(fixture.stage("dev")));
    assert_eq!(decide(&snapshot, fixture.now()), Err(LiveChecks(vec![Check::Unrecorded])));
    let found = verify(&fixture, &mut snapshot, &Check::Unrecorded);
    assert_eq!(found, CheckResult::Differs, "a second promotion for one drift would be created");
}
