//! Incidents, and what is left of a stage that Konfidence no longer attends.

use edit_sequences::simulated::Simulated;
use edit_sequences::{App, Event, Form, Incident, Sequence, Stage, play};
use futures::executor::block_on;
use konfidence_sdk::policy::StageName;
use konfidence_sdk_application::suspend_applications;
use konfidence_sdk_sim::internal::fixture::NamedObjects;
use konfidence_types::deployer::HelmRelease;
use serde_json::json;

fn serving(app: &App) -> Simulated {
    let mut stage = Simulated::for_app(app);
    stage.push(app, false);
    assert!(stage.await_end());
    stage.wait(5);
    stage
}

#[track_caller]
fn assert_says(stage: &Simulated, text: &str) {
    assert!(stage.status().to_string().contains(text), "{text}{}", stage.status());
}

/// D280, D281, D283, D286
#[test]
fn only_a_new_release_undoes_what_a_person_did() {
    let mut faults = Vec::new();
    for (form, is_side_by_side) in [(Form::Chart, false), (Form::Manifests, true)] {
        for incident in Incident::ALL {
            let sequence = Sequence {
                first: App::new(form, is_side_by_side),
                steps: vec![super::step(&[], Event::Incident(incident))],
            };
            let played = play(&sequence, &mut Simulated::for_app(&sequence.first));
            faults.extend(played.faults.iter().map(|fault| format!("{form:?}, {incident:?}: {fault}")));
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

/// D282, D284, D285
#[test]
fn drift_correction_is_announced_and_can_be_suspended() {
    let (mut app, name) = (App::new(Form::Manifests, false), StageName::new("shop", "dev", "dev"));
    let mut stage = serving(&app);
    let scale_and_repair = |stage: &mut Simulated| {
        stage.patch_by_hand("Deployment web", &json!({"spec": {"replicas": 3}}));
        assert_says(stage, "Deployment web is scaled");
        stage.repair_drift();
        stage.live("Deployment web")["spec"]["replicas"].clone()
    };
    assert_eq!(scale_and_repair(&mut stage), 1);
    assert_says(&stage, "has been undone; `konfidence suspend stage/dev`");

    block_on(stage.policies().suspend_drift_correction(&name)).unwrap();
    assert_eq!(scale_and_repair(&mut stage), 3);
    app.version = 2;
    stage.push(&app, false);
    stage.await_end();
    assert_says(&stage, "[changed-by-hand]");

    assert_eq!(scale_and_repair(&mut stage), 3);
    block_on(stage.policies().resume_drift_correction(&name)).unwrap();
    stage.wait(30);
    assert_eq!(stage.live("Deployment web")["spec"]["replicas"], 1);
    stage.delete_by_hand("Service web");
    stage.wait(61);
    assert_says(&stage, "Service web is deleted");
}

#[test]
fn d288_flux_lets_go_with_konfidence_or_the_stage_until_the_next_release() {
    let mut app = App::new(Form::Chart, false);
    let mut stage = serving(&app);
    let is_suspended = |stage: &mut Simulated| {
        stage.wait(90);
        stage.get::<HelmRelease>("konfidence")["spec"]["suspend"] == true
    };
    block_on(suspend_applications(stage.memory(), None)).unwrap();
    assert!(is_suspended(&mut stage));
    app.version = 2;
    stage.push(&app, false);
    assert!(stage.await_end() && !is_suspended(&mut stage), "{}", stage.status());
    stage.delete::<konfidence_types::Stage>("dev");
    assert!(is_suspended(&mut stage));
}
