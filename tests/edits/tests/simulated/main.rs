//! The sequences in the simulator.

#![allow(clippy::unwrap_used, reason = "what fails in a helper fails its test")]

mod incidents;
mod neighbours;

use std::collections::BTreeMap;
use std::env;
use std::fs::{self, File};
use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use edit_sequences::simulated::{Saved, Simulated};
use edit_sequences::{App, Edit, Event, Fault, Form, Judge, Played, Sequence, Stage, Step, play};
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};
use serde_json::json;

/// Plays these seeds, or those of `KONFIDENCE_SEEDS`, such as `100..200`.
fn hold_for(seeds: Range<u64>) {
    let chosen = env::var("KONFIDENCE_SEEDS").ok().map(|range| {
        let (first, end) = range.split_once("..").unwrap();
        first.parse().unwrap()..end.parse().unwrap()
    });
    let mut failed = Vec::new();
    for seed in chosen.unwrap_or(seeds) {
        let sequence = Sequence::of(seed);
        let mut stage = Simulated::for_app(&sequence.first);
        let played = catch_unwind(AssertUnwindSafe(|| play(&sequence, &mut stage))).unwrap_or_else(|_| {
            println!("seed {seed} has panicked\n  {sequence:?}");
            failed.push(seed);
            Played::default()
        });
        if !played.faults.is_empty() {
            let steps = &sequence.steps[..sequence.steps.len().min(played.outcomes.len() - 1)];
            println!("seed {seed}: {:?}\n  {:?}\n  {steps:?}\n  {}", played.faults, sequence.first, stage.status());
            failed.push(seed);
        }
    }
    assert_eq!(failed, [0; 0]);
}

#[test]
fn the_invariants_hold_in_some_sequences() {
    hold_for(0..4);
}

#[test]
fn the_invariants_hold_in_many_sequences() {
    hold_for(4..200);
}

fn step(edits: &[Edit], event: Event) -> Step {
    Step { by_hand: None, edits: edits.to_vec(), event, crash_after: None }
}

/// D160, D161, D162, D163, D164, D165, D166, D167, D168
#[test]
fn each_rule_is_needed() {
    #[allow(clippy::enum_glob_use, reason = "the table names twelve")]
    use Ablation::*;
    let [chart, manifests, copied] = [(Form::Chart, false), (Form::Manifests, false), (Form::Manifests, true)];
    let crash = Event::Abort(Fault::Crash);
    let cases: [(_, _, &[Edit], _, _); 12] = [
        (AnyObjectIsOurs, chart, &[], step(&[Edit::NeighboursName], crash), "a foreign object"),
        (
            OnlyTheFirstContainer,
            manifests,
            &[Edit::Sidecar],
            step(&[Edit::NextMajor], Event::Rollback),
            "an old database",
        ),
        (GuessActs, manifests, &[Edit::Rebuild], step(&[Edit::Rebuild], Event::Release), "another build"),
        (KeepsDisposableKinds, manifests, &[], step(&[], Event::Abort(Fault::Limit)), "LimitRange small"),
        (
            KeptKeepsRunning,
            chart,
            &[Edit::OtherKind],
            step(&[Edit::OtherKind], Event::Release),
            "a good release has failed",
        ),
        (TrustsTheApply, chart, &[Edit::Hook], step(&[], crash), "has run before the pods were ready"),
        (IgnoresEndpoints, manifests, &[], step(&[], Event::Abort(Fault::Typo)), "the wrong versions answer"),
        (FluxWaits, chart, &[Edit::Recreate], step(&[], crash), "waits for a timeout"),
        (HooksDoNotWait, chart, &[Edit::Hook], step(&[], Event::Release), "has run before the pods were ready"),
        (ScalingDeletesClaims, manifests, &[], step(&[Edit::OtherCountOfDatabase], Event::Rollback), "a claim is lost"),
        (RegeneratesOnReturn, chart, &[Edit::Token], step(&[], crash), "a generated password"),
        (UnlimitedCopies, copied, &[], step(&[], Event::Burst), "too many copies"),
    ];
    for (rule, (form, is_side_by_side), edits, step, fault) in cases {
        let mut first = App::new(form, is_side_by_side);
        for edit in edits {
            edit.apply(&mut first);
        }
        let sequence = Sequence { first, steps: vec![step] };
        let [with, without] = [None, Some(rule)]
            .map(|it| with_ablation(it, || play(&sequence, &mut Simulated::for_app(&sequence.first)).faults));
        assert!(
            with.is_empty() && without.iter().any(|it| it.contains(fault)),
            "{rule:?}: {with:?}, and without it {without:?}"
        );
    }
}

/// D91
#[test]
fn a_way_back_knows_the_image_that_ran_before_the_last_release() {
    let crash = Event::Abort(Fault::Crash);
    let steps = vec![step(&[Edit::NextMajor], crash), step(&[Edit::NextMajor], Event::Abort(Fault::Limit))];
    let sequence = Sequence { first: App::new(Form::Chart, false), steps };
    assert_eq!(play(&sequence, &mut Simulated::for_app(&sequence.first)).faults, [].into());
}

#[test]
fn d163_a_vector_does_not_serve_without_the_workload_of_its_service() {
    let app = App::new(Form::Manifests, false);
    let mut stage = Simulated::for_app(&app);
    stage.push(&app, false);
    stage.await_end();
    stage.delete_by_hand("Deployment web");
    stage.wait(1);
    let said = stage.status().to_string();
    assert!(said.contains("Deployment web does not exist; `flux -n"), "{said}");
}

#[test]
fn d163_status_names_pods_that_fail_after_a_change_at_rest() {
    let app = App::new(Form::Manifests, false);
    let mut stage = Simulated::for_app(&app);
    stage.push(&app, false);
    stage.await_end();
    let containers = json!([{"name": "web", "image": "registry.test/generated/web:1", "args": ["sh", "-c", "exit 3"]}]);
    stage.patch_by_hand("Deployment web", &json!({"spec": {"template": {"spec": {"containers": containers}}}}));
    stage.wait(20);
    let said = stage.status().to_string();
    assert!(said.contains("old pods still run after a change without a release") && said.contains("code 3"), "{said}");
}

/// D98, D163
#[test]
fn a_vector_whose_service_has_lost_its_pods_does_not_serve_and_explain_says_so() {
    for is_side_by_side in [false, true] {
        let app = App::new(Form::Manifests, is_side_by_side);
        let mut stage = Simulated::for_app(&app);
        stage.push(&app, false);
        stage.await_end();
        if is_side_by_side {
            let mut next = app.clone();
            next.version = 2;
            next.fault = Some(Fault::Crash);
            stage.push(&next, false);
            assert!(stage.await_state(&|seen| seen.is_failing(2)));
        }
        stage.patch_by_hand("Service web", &json!({"spec": {"selector": {"app": "other"}}}));
        let said = format!("{}\n{}", stage.status(), stage.explain());
        assert!(
            said.contains("Serving False") && said.contains("not serving: Service web of the active vector"),
            "{said}"
        );
    }
}

fn releases() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../released/data")
}

#[test]
#[ignore = "tests/released/README.md has the command, which records a release"]
fn record_each_phase() {
    let mut saved = BTreeMap::new();
    let usual = [
        step(&[Edit::Migration, Edit::Hook, Edit::RenameWeb, Edit::RenameDatabase], Event::Rollback),
        step(&[Edit::RenameDatabase], Event::Abort(Fault::Crash)),
    ];
    let failing_return = [step(&[Edit::Recreate], Event::Abort(Fault::Limit))];
    for (form, is_side_by_side, steps) in [
        (Form::Chart, false, &usual[..]),
        (Form::Manifests, false, &usual),
        (Form::Manifests, true, &usual),
        (Form::Chart, false, &failing_return),
    ] {
        let sequence = Sequence { first: App::new(form, is_side_by_side), steps: steps.to_vec() };
        for (phase, state) in Simulated::for_app(&sequence.first).saving(|stage| drop(play(&sequence, stage))) {
            saved.entry(format!("{phase}, side by side: {is_side_by_side}")).or_insert(state);
        }
    }
    println!("{:#?}", saved.keys());
    let file = File::create(releases().join(env::var("KONFIDENCE_RELEASE").unwrap()).join("phases.json.gz")).unwrap();
    serde_json::to_writer(GzEncoder::new(file, flate2::Compression::best()), &saved).unwrap();
}

/// D31
#[test]
fn a_stage_of_a_release_goes_on_from_each_phase() {
    let files =
        fs::read_dir(releases()).unwrap().filter_map(|it| File::open(it.unwrap().path().join("phases.json.gz")).ok());
    let recorded: Vec<BTreeMap<String, Saved>> = files
        .map(|file| serde_json::from_str(&std::io::read_to_string(GzDecoder::new(file)).unwrap()).unwrap())
        .collect();
    assert!(!recorded.is_empty(), "the recorded phases are missing");
    for (phase, saved) in recorded.into_iter().flatten() {
        let pushed = saved.pushed.clone();
        let mut stage = Simulated::resume_from(saved);
        // That is what has made a return fail.
        stage.delete_by_hand("LimitRange small");
        stage.await_end();
        let seen = stage.rest(&pushed[0]);
        // It ends with the vector that the Stage asks for, unless that crashes.
        let asked = stage.status().0["spec"]["vector"].as_str().unwrap().to_owned();
        let wanted = pushed.iter().find(|app| asked.ends_with(&format!(":{}", app.version)) && app.fault.is_none());
        let mut faults = Judge::differences(&seen, wanted.unwrap_or(&pushed[0]));
        stage.judge(&mut |judge| faults.extend(judge.faults.clone()));
        assert_eq!(faults, [""; 0], "from {phase}: {}", stage.status());
    }
}
