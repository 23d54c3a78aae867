//! Random worlds of both plugs, the traces that show what ten of the rules prevent, and the simulated Argo CD.

use jiff::Timestamp;
use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};
use konfidence_sdk_sim::argocd::HEALTH;
use konfidence_sdk_sim::internal::{Next, next};
use konfidence_sdk_sim::{Plug, Scenario, SimStep, Survey, Violation, World};
use konfidence_types::pipeline::argocd::Application;
use serde_json::json;

use super::StageAction::{self, *};
use super::Stages;
use super::rendering::Rendering;

/// The numbers of kinds and keys in steps.
const SERVING: usize = 0;
const APPLICATION: usize = 1;
const PREPARATION: usize = 2;
const DEV: usize = 0;
const PROD: usize = 1;

fn survey<P: Plug>(steps: u64, length: usize, scenario: fn(u64) -> Scenario<P>) {
    let mut survey = Survey::of(steps, 0);
    survey.length = Some(length);
    let report = survey.run(scenario);
    assert!(report.counterexample.is_none(), "{}", report.counterexample.unwrap());
    assert!(!report.statistics.faults.is_empty(), "{}", report.statistics);
    let taken = report.statistics.actions.values().filter(|count| **count > 0).count();
    assert_eq!(taken, scenario(0).actions.len(), "{}", report.statistics);
}

/// I1, I2, I3, I4, I5, I6, I7, I8, I10, I13, I17
#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn the_invariants_of_servings_hold_in_random_worlds() {
    survey(40_000, 800, Stages::scenario);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn i11_i18_the_invariants_of_rendering_hold_in_random_worlds() {
    survey(15_000, 500, Rendering::scenario);
}

#[test]
#[ignore = "takes several minutes"]
fn the_invariants_hold_in_many_worlds() {
    survey(600_000, 1200, Stages::scenario);
    survey(200_000, 800, Rendering::scenario);
}

/// A world in which `dev` has just become healthy, and `prod` is `Manual`.
struct Trace(World<Stages>);

impl Trace {
    fn new(plug: Stages) -> Self {
        let mut scenario = Scenario::new("rule", plug);
        scenario.controllers = 1;
        let mut trace = Self(World::new(&scenario));
        trace.act(ToggleMode, 0).and_then(Self::rest).unwrap();
        trace
    }

    fn act(&mut self, action: StageAction, pick: usize) -> Result<&mut Self, Violation> {
        assert!(self.0.step(&SimStep::Act { action, key: 0, pick })?, "{action:?} is not possible");
        Ok(self)
    }

    fn step(&mut self, step: &SimStep<StageAction>, times: usize) -> Result<&mut Self, Violation> {
        (0..times).try_for_each(|_| self.0.step(step).map(drop))?;
        Ok(self)
    }

    fn soak(&mut self) -> Result<&mut Self, Violation> {
        self.step(&SimStep::Wait { seconds: 60 }, 1)
    }

    fn rest(&mut self) -> Result<&mut Self, Violation> {
        self.0.come_to_rest()?;
        Ok(self)
    }

    /// Requests the newest Preparation of `prod`.
    fn promote(&mut self) -> Result<&mut Self, Violation> {
        self.act(Request, 1)
    }

    /// Lets the first controller work on one key, while only its cache of one kind advances.
    fn alone(&mut self, key: usize, kind: usize) -> Result<&mut Self, Violation> {
        let (controller, fault) = (0, None);
        for _ in 0..400 {
            self.step(&SimStep::Deliver { controller, kind, queued: true }, 1)?;
            self.step(&SimStep::Begin { controller, key }, 1)?.step(&SimStep::Read { controller, key }, 1)?;
            self.step(&SimStep::Turn { controller, key, fault }, 1)?
                .step(&SimStep::Port { controller, pick: 0, fault: None }, 1)?;
        }
        Ok(self)
    }
}

/// Checks that `steps` violate `statement` without the rule, and nothing with it.
fn assert_prevents(rule: Ablation, statement: &str, steps: fn(&mut Trace) -> Result<&mut Trace, Violation>) {
    let violation = |ablation| {
        let plug = Stages { needs_approval: rule == Ablation::SealsAnyPreparation, ..Stages::default() };
        let mut trace = Trace::new(plug);
        with_ablation(ablation, || steps(&mut trace).err())
    };
    assert_eq!(violation(None), None);
    assert_eq!(violation(Some(rule)).map(|it| it.statement), Some(statement), "{rule:?}");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn each_rule_of_the_upstream_gate_is_needed() {
    assert_prevents(Ablation::DegradedQualifies, "I3", |it| it.soak()?.act(Script, 0)?.rest()?.promote()?.rest());
    assert_prevents(Ablation::PausesCount, "I3", |it| it.act(Script, 2)?.rest()?.soak()?.promote()?.rest());
    assert_prevents(Ablation::IgnoresFailedSource, "I3", |it| it.soak()?.act(Script, 2)?.rest()?.promote()?.rest());
    assert_prevents(Ablation::TrustsRecordDigest, "I3", |it| it.act(Forge, 0)?.soak()?.promote()?.rest());
    assert_prevents(Ablation::TrustsArgoHealth, "K80", |it| it.act(Change, 0)?.rest());
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn k119_each_live_read_is_needed() {
    assert_prevents(Ablation::TrustsOpenEntry, "I3", |it| {
        it.soak()?.act(Script, 0)?.step(&SimStep::Tick { pick: 0 }, 3)?.promote()?.alone(PROD, SERVING)
    });
    assert_prevents(Ablation::PromotesOnCaches, "I2", |it| {
        it.act(Change, 0)?
            .step(&SimStep::Relist { controller: 0, kind: PREPARATION }, 1)?
            .act(Change, 0)?
            .alone(DEV, SERVING)
    });
    assert_prevents(Ablation::DeploysOnCaches, "I10", |it| {
        it.act(Script, 2)?.rest()?.act(ToggleProject, 0)?.act(DeleteApplication, 0)?.alone(DEV, APPLICATION)
    });
}

#[test]
fn k53_a_soak_resumes_after_a_slow_read_and_not_before() -> Result<(), Violation> {
    let (progressing, healthy, controller, key) = (2, 4, 0, DEV);
    let (mut trace, ticks) = (Trace::new(Stages::default()), SimStep::Tick { pick: 0 });
    trace.act(Script, progressing)?.rest()?.act(Script, healthy)?.step(&ticks, 9)?;
    // The pass begins on a cache that shows a healthy Application, which is no longer true.
    trace.step(&SimStep::Deliver { controller, kind: APPLICATION, queued: true }, 20)?;
    trace.act(Script, progressing)?.step(&ticks, 9)?;
    trace.step(&SimStep::Begin { controller, key }, 1)?.step(&SimStep::Read { controller, key }, 1)?;
    trace.soak()?.act(Script, healthy)?.step(&ticks, 9)?;
    trace.step(&SimStep::Turn { controller, key, fault: None }, 20).map(drop)
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn each_rule_of_ownership_is_needed() {
    assert_prevents(Ablation::AnyPreparationIsOwn, "I4", |it| it.act(Request, 0)?.rest());
    assert_prevents(Ablation::AnyApplicationIsOwn, "I10", |it| {
        it.act(DeleteApplication, 0)?.act(OccupyApplication, 0)?.rest()
    });
    assert_prevents(Ablation::SealsAnyPreparation, "I7", |it| it.act(Vote, 0)?.rest());
}

/// Lets the simulated Argo CD finish, and describes each state with its time in milliseconds.
fn reported(application: &mut serde_json::Value, revision: &str, script: &str) -> Vec<String> {
    json_patch::merge(
        application,
        &json!({"metadata": {"annotations": {HEALTH: script}}, "spec": {"source": {"targetRevision": revision}}}),
    );
    let (mut now, mut lines) = (Timestamp::UNIX_EPOCH, Vec::new());
    loop {
        let typed: Application = serde_json::from_value(application.clone()).unwrap();
        match next(&typed, now) {
            Next::Write(merge) => json_patch::merge(application, &merge),
            Next::Wait(until) => {
                let status = typed.status.unwrap_or_default();
                let (sync, phase) = (status.sync, status.operation_state.unwrap_or_default().phase);
                let errors: String = status.conditions.into_iter().map(|condition| condition.type_).collect();
                let operation = if typed.operation.is_some() { "operation" } else { "" };
                let state = [
                    &*now.as_millisecond().to_string(),
                    &sync.status,
                    &sync.revision,
                    &status.health.status,
                    operation,
                    &phase,
                    &errors,
                ];
                lines.push(state.join(" ").split_whitespace().collect::<Vec<_>>().join(" "));
                let Some(until) = until else { return lines };
                now = until;
            }
        }
    }
}

#[test]
fn k118_the_simulated_argo_cd_goes_through_the_stale_states() {
    let mut application = json!({});
    reported(&mut application, "A", "3s healthy");
    let expected = [
        "0 Synced A Healthy Succeeded",
        "200 Synced A Healthy operation",
        "300 OutOfSync B Healthy operation Running",
        "1200 OutOfSync B Healthy Succeeded",
        "1300 Synced B Progressing Succeeded",
        "3000 Synced B Healthy Succeeded",
        "120000 Synced B Degraded Succeeded",
    ];
    assert_eq!(reported(&mut application, "B", "3s; 2m degraded"), expected);
    for (revision, script, last) in [
        ("C", "54s fails", "54000 OutOfSync C Healthy Failed SyncError"),
        ("D", "0s unreachable", "1300 Unknown D Healthy ComparisonError"),
        ("E", "soon", "1300 Unknown Unknown InvalidSpecError"),
        ("F", "3s", "3000 Synced F Healthy Succeeded"),
    ] {
        assert_eq!(reported(&mut application, revision, script).pop().unwrap(), last);
    }
}
