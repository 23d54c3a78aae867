//! The source gate (R70). The tests write the status of the source Stage `dev` as delivery does.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::FutureExt;
use futures::executor::block_on;
use konfidence_types::annotation::{REQUIRE_SOURCE_ACTIVE, SOURCE_ACTIVE};
use konfidence_types::{SourceRef, Stage, VectorPromotionConfig};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use super::fixture::{AUTO, Fixture, GATED, MANAGED, PROJECT, at, attempt, known, named, promotion, verify};
use crate::kernel::{CheckResult, Fact, Observer, Report};
use crate::promotion::{Action, Check, Phase, Promotions, Refusal};
use crate::store::{Key, MemoryStore, ObjectStore, Patch, Version};

const FIRST: &str = "dev-to-test-1";

/// Creates the flow from dev to test with the source gate, and a promotion of `menu:1`.
fn flow(soak: &str, approval: bool) -> Fixture {
    let fixture = Fixture::gated_with(|spec| spec.require_approval = Some(approval));
    require(&fixture, GATED, json!(soak));
    fixture.settle(GATED);
    fixture.set_vector("dev", "menu:1");
    fixture.settle(GATED);
    fixture
}

fn require(fixture: &Fixture, config: &str, soak: impl Into<Value>) {
    fixture.edit_config(config, json!({"metadata": {"annotations": {REQUIRE_SOURCE_ACTIVE: soak.into()}}}));
}

/// Returns the status of a Stage that has served `vector` since `activated`, and has been ready since `ready`.
fn serving(vector: &str, activated: &str, ready: &str) -> Value {
    json!({
        "active": {
            "stageVersion": "dev-2", "vectorDeployment": "dev-2", "vector": vector, "stageGeneration": 2,
            "activatedAt": at(activated).to_string(),
            "deploymentUid": "deployed", "gateway": {"namespace": "edge", "name": "public"},
        },
        "conditions": [{
            "type": "Ready", "status": "True", "reason": "Active", "message": "as it was found",
            "lastTransitionTime": at(ready).to_string(),
        }],
    })
}

fn serve(fixture: &Fixture, vector: &str, activated: &str, ready: &str) {
    fixture.edit_status::<Stage>(MANAGED, "dev", serving(vector, activated, ready));
}

fn shown(fixture: &Fixture, name: &str) -> Option<String> {
    fixture.promotion(name).status.as_ref()?.state.clone()
}

fn waits(fixture: &Fixture) -> Vec<Fact> {
    fixture.explain(GATED).about("promotion").flat_map(|promotion| promotion.about("wait")).cloned().collect()
}

fn reasons(fixture: &Fixture) -> Vec<&'static str> {
    waits(fixture).iter().map(|wait| wait.reason).collect()
}

fn key() -> Key<VectorPromotionConfig> {
    Key::new(PROJECT, GATED)
}

#[test]
fn r70_a_promotion_waits_until_the_soak_has_passed() {
    let fixture = flow("30m", false);
    assert_eq!(fixture.annotation(FIRST, REQUIRE_SOURCE_ACTIVE).as_deref(), Some("30m"));
    assert_eq!((shown(&fixture, FIRST).as_deref(), reasons(&fixture)), (Some("Waiting"), vec!["SourceNotActive"]));
    assert!(fixture.ready(GATED).2.contains("automatically, once the source has served the vector for 30m"));
    fixture.assert_quiet(GATED);

    serve(&fixture, "menu:1", "12:00:00.250", "12:00:00");
    let end = at("12:30:00.250");
    assert_eq!(fixture.settle(GATED).wake_up, Some(end));
    assert_eq!((reasons(&fixture), waits(&fixture)[0].until), (vec!["Soaking"], Some(end)));
    fixture.wait(1800);
    fixture.assert_quiet(GATED);

    fixture.wait(1);
    fixture.settle(GATED);
    assert_eq!((fixture.phase(FIRST), &*fixture.vector("test")), (Phase::Succeeded, "menu:1"));
    let stamp = format!("{}@dev-2", fixture.stage("dev").uid().unwrap());
    assert_eq!(fixture.annotation(FIRST, SOURCE_ACTIVE), Some(stamp));
}

#[test]
fn r70_the_soak_begins_again_when_ready_returns() {
    let fixture = flow("30m", false);
    serve(&fixture, "menu:1", "10:00:00", "11:50:00");
    assert_eq!(fixture.settle(GATED).wake_up, Some(at("12:20:00")));
}

#[test]
fn r70_a_time_in_the_future_does_not_shorten_the_soak() {
    let fixture = flow("0s", false);
    serve(&fixture, "menu:1", "18:00:00", "11:00:00");
    assert_eq!((fixture.settle(GATED).wake_up, fixture.phase(FIRST)), (Some(at("18:00:00")), Phase::Waiting));
}

#[test]
fn r70_only_a_ready_record_of_the_vector_opens_the_gate() {
    for (pointer, value, explained) in [
        ("/active/vector", json!("menu:0"), "Stage eu/dev serves vector menu:0"),
        ("/active", Value::Null, "no readable record"),
        ("/active/activatedAt", json!("yesterday"), "no readable record"),
        ("/conditions/0/status", json!("False"), "is not ready (Active: as it was found)"),
        ("/conditions/0/status", json!("Unknown"), "is not ready"),
        ("/conditions", json!("fine"), "no readable condition Ready"),
    ] {
        let fixture = flow("0s", false);
        let mut status = serving("menu:1", "11:00:00", "11:00:00");
        *status.pointer_mut(pointer).unwrap() = value;
        fixture.edit_status::<Stage>(MANAGED, "dev", status);
        fixture.settle(GATED);
        assert_eq!((fixture.phase(FIRST), reasons(&fixture)), (Phase::Waiting, vec!["SourceNotActive"]), "{pointer}");
        assert!(waits(&fixture)[0].text.contains(explained), "{}", fixture.explain(GATED));
    }
}

#[test]
fn r70_a_source_that_never_served_gives_its_own_reason() {
    let (fixture, mut status) = (flow("0s", false), serving("menu:1", "11:00:00", "11:00:00"));
    status["active"] = Value::Null;
    status["conditions"][0]["status"] = json!("False");
    fixture.edit_status::<Stage>(MANAGED, "dev", status);
    fixture.settle(GATED);
    assert!(waits(&fixture)[0].text.contains("has no active vector yet (Active: as it was found)"));
}

#[test]
fn r70_the_soak_needs_a_route_that_serves() {
    for (holds, reason, expected) in [
        ("False", "GatewayNotFound", None),
        ("True", "RouteProgrammed", Some("12:20:00")),
        ("False", "NoExposedResults", Some("12:10:00")),
    ] {
        let fixture = flow("30m", false);
        let mut status = serving("menu:1", "11:40:00", "11:40:00");
        let route = json!({"type": "Serving", "status": holds, "reason": reason, "message": "", "lastTransitionTime": at("11:50:00")});
        status["conditions"].as_array_mut().unwrap().push(route);
        fixture.edit_status::<Stage>(MANAGED, "dev", status);
        assert_eq!(fixture.settle(GATED).wake_up, expected.map(at), "{reason}");
    }
}

#[test]
fn r70_a_served_vector_is_created_with_an_open_gate() {
    let fixture = flow("30m", false);
    fixture.set_vector("dev", "menu:2");
    serve(&fixture, "menu:2", "11:00:00", "11:00:00");
    fixture.done();
    fixture.settle(GATED);
    assert_eq!(fixture.vector("test"), "menu:2");
    let done = fixture.done();
    assert!(!done.contains(&Action::OpenSourceGate) && !done.contains(&Action::ShowState), "{done:?}");
}

#[test]
fn r70_r3_the_plan_that_opens_the_gate_starts_nothing() {
    let fixture = flow("0s", false);
    serve(&fixture, "menu:1", "11:00:00", "11:00:00");
    assert_eq!(fixture.steps(GATED), [(Action::OpenSourceGate, FIRST.to_owned())]);
}

#[test]
fn r70_a_stale_view_does_not_end_a_soak() {
    let fixture = flow("30m", false);
    serve(&fixture, "menu:1", "11:00:00", "11:00:00");
    let mut stale = fixture.snapshot(GATED);
    serve(&fixture, "menu:1", "11:00:00", "11:59:00");
    let check = Check::Serving(Key::new(MANAGED, "dev"));
    assert!(known(&stale).decide(fixture.now()).is_err(), "it asks for a live read");
    assert_eq!(verify(&fixture, &mut stale, &check), CheckResult::Differs);
    assert_eq!(named(&known(&stale).checked(check, CheckResult::Differs).plan(fixture.now())), []);
}

#[test]
fn r70_p20_an_approval_does_not_open_the_source_gate() {
    let fixture = flow("0s", true);
    assert_eq!(reasons(&fixture), ["Approval", "SourceNotActive"]);
    block_on(fixture.client().approve(&Key::new(PROJECT, FIRST), "anna")).unwrap();
    assert_eq!((shown(&fixture, FIRST).as_deref(), reasons(&fixture)), (Some("Waiting"), vec!["SourceNotActive"]));
    fixture.settle(GATED);
    assert_eq!(fixture.vector("test"), "");
    serve(&fixture, "menu:1", "11:00:00", "11:00:00");
    fixture.settle(GATED);
    assert_eq!(fixture.vector("test"), "menu:1");
}

#[test]
fn r70_a_soaked_candidate_stays_when_the_source_moves_on() {
    let fixture = flow("0s", true);
    serve(&fixture, "menu:1", "11:00:00", "11:00:00");
    fixture.settle(GATED);
    fixture.set_vector("dev", "menu:2");
    serve(&fixture, "menu:2", "12:00:00", "12:00:00");
    fixture.settle(GATED);
    assert_eq!(fixture.vector("test"), "", "the source gate is no approval");
    fixture.approve(FIRST);
    fixture.settle(GATED);
    assert_eq!(fixture.vector("test"), "menu:1");
}

#[test]
fn r70_drift_supersedes_what_the_source_has_not_served() {
    let fixture = flow("30m", true);
    fixture.approve(FIRST);
    fixture.set_vector("dev", "menu:2");
    fixture.settle(GATED);
    let first = fixture.promotion(FIRST);
    assert_eq!(first.status.as_ref().unwrap().superseded_by.as_deref(), Some("dev-to-test-2"));
}

#[test]
fn r70_promote_waits_for_the_gate_and_a_rollback_does_not() {
    let fixture = flow("30m", true);
    fixture.approve(FIRST);
    let promote = |vector| {
        let name = block_on(fixture.client().promote(&key(), vector, "anna")).unwrap().name_any();
        fixture.settle(GATED);
        assert_eq!(fixture.phase(FIRST), Phase::Waiting, "an approval is not lost to a promotion that has none");
        fixture.approve(&name);
        fixture.settle(GATED);
        (fixture.phase(&name), shown(&fixture, &name).unwrap())
    };
    assert_eq!(promote("menu:1"), (Phase::Waiting, "Waiting".to_owned()));
    assert_eq!(promote("menu:0"), (Phase::Succeeded, "Succeeded".to_owned()));
}

#[test]
fn r70_a_promotion_keeps_the_gate_that_it_was_created_with() {
    let fixture = flow("30m", false);
    require(&fixture, GATED, Value::Null);
    fixture.settle(GATED);
    assert_eq!(fixture.phase(FIRST), Phase::Waiting);
    block_on(fixture.client().promote(&key(), "menu:1", "anna")).unwrap();
    fixture.settle(GATED);
    assert_eq!((fixture.phase(FIRST), &*fixture.vector("test")), (Phase::Superseded, "menu:1"));
}

#[test]
fn r70_a_promotion_follows_its_own_source() {
    let fixture = flow("0s", false);
    fixture.create_stage("lab");
    fixture.edit_config(GATED, json!({"spec": {"source": SourceRef::stage("eu", "lab")}}));
    serve(&fixture, "menu:1", "11:00:00", "11:00:00");
    assert_eq!(fixture.affected(&fixture.stage("dev")), [GATED]);
    fixture.settle(GATED);
    assert_eq!(fixture.vector("test"), "menu:1");
}

#[test]
fn r70_an_open_gate_shows_while_the_start_waits() {
    let fixture = flow("0s", false);
    fixture.edit_config(GATED, json!({"spec": {"suspend": true}}));
    serve(&fixture, "menu:1", "11:00:00", "11:00:00");
    fixture.settle(GATED);
    assert_eq!((shown(&fixture, FIRST).as_deref(), reasons(&fixture)), (Some("Ready"), vec!["Resume"]));
    fixture.assert_quiet(GATED);
}

#[test]
fn r70_an_invalid_gate_creates_nothing() {
    let beside_a_template = Fixture::automatic();
    require(&beside_a_template, AUTO, "0s");
    beside_a_template.publish("menu:1");
    beside_a_template.settle(AUTO);
    for (fixture, config, why) in [
        (beside_a_template, AUTO, "needs a Stage as the source"),
        (flow("true", false), GATED, "is not valid"),
        (flow("", false), GATED, "is not valid"),
        (flow("-5m", false), GATED, "is negative"),
    ] {
        let (status, reason, message) = fixture.ready(config);
        assert_eq!((&*status, &*reason), ("False", "InvalidGate"));
        assert!(message.contains(why), "{message}");
        assert_eq!(fixture.explain(config).facts[0].reason, "InvalidGate");
        let promoted = block_on(fixture.client().promote(&Key::new(PROJECT, config), "menu:1", "anna"));
        assert!(matches!(promoted, Err(Refusal::InvalidGate { .. })), "{promoted:?}");
        assert_eq!(fixture.overview(), []);
    }
}

#[test]
fn r70_an_invalid_copy_never_opens() {
    let fixture = Fixture::gated();
    promotion(GATED, 1).following("eu", "dev").to("eu", "test").annotated(REQUIRE_SOURCE_ACTIVE, "soon").into(&fixture);
    serve(&fixture, "menu:1", "11:00:00", "11:00:00");
    fixture.settle(GATED);
    assert_eq!((fixture.phase(FIRST), reasons(&fixture)), (Phase::Waiting, vec!["InvalidGate"]));
}

#[test]
fn r70_s4_a_forged_start_is_retired() {
    let fixture = Fixture::initialised();
    promotion(AUTO, 1).following("eu", "test").annotated(REQUIRE_SOURCE_ACTIVE, "0s").in_progress().into(&fixture);
    fixture.settle(AUTO);
    assert_eq!((fixture.phase("menu-to-dev-1"), &*fixture.vector("dev")), (Phase::Refused, ""));
}

#[test]
fn r70_p56_the_bound_counts_promotions_of_both_gates() {
    let fixture = flow("0s", false);
    for sequence in 2..=256 {
        promotion(GATED, sequence).gated().to("eu", "test").into(&fixture);
    }
    fixture.set_vector("dev", "menu:new");
    fixture.settle(GATED);
    promotion(GATED, 0).named("oldest").gated().to("eu", "test").into(&fixture);
    fixture.settle(GATED);
    assert_eq!((fixture.phase("oldest"), fixture.phase("dev-to-test-2")), (Phase::Superseded, Phase::Waiting));
}

/// Writes the status of dev between the read and the write of that Stage, a limited number of times.
struct Delivery(MemoryStore, AtomicUsize);

impl Observer<Promotions> for Delivery {
    fn step(&self, _: &Key<VectorPromotionConfig>, report: &Report<Promotions>) {
        if matches!(report.step.action.kind, Action::Start | Action::Attempt)
            && let Ok(left) = self.1.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1))
        {
            let key = Key::<Stage>::new(MANAGED, "dev");
            let stage = self.0.get(&key).now_or_never().unwrap().unwrap().unwrap();
            let patch = Patch::new(Version::of(&*stage), json!({"status": {"vectorHistory": [left.to_string()]}}));
            self.0.patch_status(&key, &patch).now_or_never().unwrap().unwrap();
        }
    }
}

#[test]
fn p36_status_writes_of_the_target_cost_no_back_off() {
    for (writes, phase) in [(4, Phase::Succeeded), (usize::MAX, Phase::InProgress)] {
        let fixture = Fixture::initialised();
        fixture.publish("menu:1");
        let delivery = Arc::new(Delivery(fixture.memory().clone(), writes.into()));
        let (controller, key) = (fixture.client().observed_by(delivery), Key::new(PROJECT, AUTO));
        block_on(controller.reconcile(&key)).unwrap();
        assert_eq!(fixture.phase("menu-to-dev-1"), phase);
        let attempts = attempt(&fixture, "menu-to-dev-1");
        assert_eq!(attempts, Some(u32::try_from(writes.min(8)).unwrap()));
        block_on(controller.reconcile(&key)).unwrap();
        assert_eq!(attempt(&fixture, "menu-to-dev-1"), attempts, "endless conflicts do not make it spin");
    }
}
