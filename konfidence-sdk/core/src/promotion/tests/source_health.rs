//! What a deployer's reports hold by default (R110), and a template that nothing verifies (A117).

use konfidence_types::{SourceRef, Stage, TargetRef, VectorTemplate, annotation};
use serde_json::{Value, json};

use super::fixture::{AUTO, Fixture, GATED, MANAGED, PROJECT};
use crate::promotion::Phase;

/// Returns the automatic flow from dev to test, after dev has served `menu:0` for long.
fn flow() -> Fixture {
    let fixture = Fixture::gated_with(|spec| spec.require_approval = Some(false));
    fixture.settle(GATED);
    fixture.set_vector("dev", "menu:0");
    activate(&fixture, "dev");
    pass(&fixture, 180);
    assert_eq!(fixture.vector("test"), "menu:0");
    fixture
}

fn pass(fixture: &Fixture, seconds: i64) {
    fixture.settle(GATED);
    fixture.wait(seconds);
    fixture.settle(GATED);
}

fn report(fixture: &Fixture, stage: &str, conditions: &[(&str, &str, &str)]) {
    let (now, generation) = (fixture.now(), fixture.stage(stage).metadata.generation);
    let conditions = conditions.iter().map(|(type_, status, reason)| {
        json!({"type": type_, "status": status, "reason": reason, "message": "the oven is cold",
            "lastTransitionTime": now, "observedGeneration": generation})
    });
    fixture.edit_status::<Stage>(MANAGED, stage, json!({"conditions": conditions.collect::<Value>()}));
}

/// Reports the Stage's vector as active and ready from now on.
fn activate(fixture: &Fixture, name: &str) {
    let stage = fixture.stage(name);
    let mut history = stage.status.as_ref().map(|it| it.vector_history.clone()).unwrap_or_default();
    history.insert(0, stage.spec.vector.clone());
    let active = json!({"stageVersion": "v", "vectorDeployment": "v", "vector": stage.spec.vector,
        "stageGeneration": stage.metadata.generation, "activatedAt": fixture.now()});
    fixture.edit_status::<Stage>(MANAGED, name, json!({"active": active, "vectorHistory": history}));
    report(fixture, name, &[("Ready", "True", "Active")]);
}

fn release(fixture: &Fixture, vector: &str) {
    fixture.set_vector("dev", vector);
    fixture.settle(GATED);
    activate(fixture, "dev");
}

fn suspend(fixture: &Fixture, is_suspended: bool) {
    fixture.edit_config(GATED, json!({"spec": {"suspend": is_suspended}}));
}

#[test]
fn r110_a_vector_runs_for_two_minutes_unless_the_flow_has_a_soak() {
    for (soak, seconds) in [(None, 120), (Some("0s"), 0), (Some("1m"), 60)] {
        let fixture = flow();
        fixture.edit_config(GATED, json!({"metadata": {"annotations": {annotation::REQUIRE_SOURCE_ACTIVE: soak}}}));
        fixture.set_vector("dev", "menu:1");
        report(&fixture, "dev", &[("Ready", "False", "Deploying")]);
        pass(&fixture, 600);
        assert_eq!(fixture.vector("test"), "menu:0");
        activate(&fixture, "dev");
        if seconds > 0 {
            pass(&fixture, seconds - 1);
            assert_eq!(fixture.vector("test"), "menu:0", "{soak:?}");
        }
        pass(&fixture, 1);
        assert_eq!(fixture.vector("test"), "menu:1", "{soak:?}");
    }
}

#[test]
fn r110_the_first_vector_waits_only_if_something_deploys_it() {
    for (conditions, expected) in [(&[("HasDeployer", "True", "NeverActivated")][..], ""), (&[], "menu:1")] {
        let fixture = Fixture::gated_with(|spec| spec.require_approval = Some(false));
        report(&fixture, "dev", &[conditions, &[("Ready", "False", "Deploying")]].concat());
        fixture.set_vector("dev", "menu:1");
        pass(&fixture, 600);
        assert_eq!(fixture.vector("test"), expected);
    }
}

#[test]
fn r110_a_busy_source_does_not_starve_the_next_stage() {
    let fixture = flow();
    for number in 1..7 {
        release(&fixture, &format!("menu:{number}"));
        pass(&fixture, 60);
        assert_eq!(fixture.vector("test"), format!("menu:{}", (number - 2).max(0)));
    }
}

#[test]
fn r110_a_failure_closes_an_open_gate_and_outlasts_its_vector() {
    type Fail = fn(&Fixture);
    let down: Fail = |fixture| report(fixture, "dev", &[("Ready", "False", "ActiveVectorNotReady")]);
    let back: Fail = |fixture| fixture.set_vector("dev", "menu:0");
    for fail in [down, back] {
        let fixture = flow();
        release(&fixture, "menu:1");
        suspend(&fixture, true);
        pass(&fixture, 180);
        fail(&fixture);
        suspend(&fixture, false);
        pass(&fixture, 180);
        assert_eq!(fixture.vector("test"), "menu:0");
        fixture.set_vector("dev", "menu:2");
        report(&fixture, "dev", &[("Ready", "False", "Deploying")]);
        pass(&fixture, 180);
        assert_eq!((&*fixture.vector("test"), fixture.phase("dev-to-test-2")), ("menu:0", Phase::Superseded));
    }
}

#[test]
fn r110_a_failure_in_another_stage_holds_the_vector_until_it_ends() {
    let fixture = flow();
    fixture.config("onward", SourceRef::stage("eu", "test"), TargetRef::stage("eu", "prod"), |_| ());
    release(&fixture, "menu:1");
    fixture.create_stage("prod");
    fixture.set_vector("prod", "menu:1");
    activate(&fixture, "prod");
    report(&fixture, "prod", &[("Ready", "False", "ActiveVectorNotReady")]);
    pass(&fixture, 180);
    let explanation = fixture.explain(GATED).to_string();
    assert!(explanation.contains("is held, because this vector is down in eu/prod"), "{explanation}");
    report(&fixture, "prod", &[("Ready", "True", "Active")]);
    pass(&fixture, 1);
    assert_eq!(fixture.vector("test"), "menu:1");
}

#[test]
fn a117_nothing_is_promoted_from_a_template_that_nothing_verifies() {
    for field in ["verifyArtifacts", "verifyVector"] {
        let fixture = Fixture::automatic();
        fixture.settle(AUTO);
        let before = fixture.vector("dev");
        let edit = |merge| fixture.edit::<VectorTemplate>(PROJECT, "menu", merge);
        edit(json!({"spec": {field: {"signatures": [{"name": "absent"}]}}}));
        fixture.publish("menu:7");
        fixture.settle(AUTO);
        assert_eq!((fixture.vector("dev"), &*fixture.ready(AUTO).1), (before, "SourceUnverified"));
        edit(json!({"metadata": {"annotations": {annotation::MODE: annotation::MODE_EXTERNAL}}}));
        fixture.settle(AUTO);
        assert_eq!(fixture.vector("dev"), "menu:7");
    }
}
