//! Worlds of upgrades.

use std::collections::BTreeSet;

use konfidence_sdk_core::kernel::simulated;
use konfidence_types::upgrade::{UpgradeRun, annotation};

use crate::kernel::run::{drive, play};
use crate::upgrade::{Fleet, FleetAction, settle};
use crate::{Disturbance, Scenario, SimStep, Statistics, World, run};

const WORLDS: u64 = 80;
const STEPS: usize = 200;

/// Reasons, annotations and fields that some world has to store.
const REACHED: &[&str] = &[
    "RunCompleted",
    "ResourceUpgradeFailed",
    "HealthCheckFailed",
    "HealthTimeoutExceeded",
    "was deleted during the run",
    "SnapshotMissing",
    "RunCancelled",
    "RolloutHeld",
    "tolerated failure",
    "Superseded",
    "PlanInvalid",
    "Suspended",
    "Queued",
    "Soaking",
    "WaitingForApproval",
    "nextWindowAt",
    "StartRefused",
    "ProgressDeadlineExceeded",
    "\"skipped\":1",
    annotation::RETRIED_BY,
    annotation::FENCED,
];

/// I1, I2, I3, I4, I5, I6, I7, I8, I9, I11, I12, U70, U82, U99, U100, U102
#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn invariants_hold_in_random_worlds_that_reach_every_rule() {
    let (mut missing, mut statistics) = (BTreeSet::from_iter(REACHED), Statistics::default());
    for seed in 0..WORLDS {
        let mut world = World::new(&Fleet::scenario(seed));
        let (_, violation) = drive(&mut world, seed, STEPS);
        assert!(violation.is_none(), "{}", run(world.scenario(), seed, STEPS).unwrap_err());
        statistics += world.statistics();
        for event in simulated::events_after(world.store(), 0) {
            let object = event.object.json().to_string();
            missing.retain(|text| !object.contains(**text));
        }
    }
    assert!(missing.is_empty(), "no world reached {missing:?}");
    assert_eq!(statistics.actions.len(), FleetAction::ALL.len() - 1, "all but `ScheduleCrash`:\n{statistics}");
    for disturbance in [Disturbance::Crash, Disturbance::PauseInReconcile, Disturbance::StaleRead] {
        assert!(statistics.disturbances[&disturbance] > 50, "{statistics}");
    }
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn i10_a_crash_after_any_write_changes_no_result() {
    // Two plans race for their bindings, and a crash may change the winner (U63).
    for scenario in Fleet::scenarios().into_iter().filter(|scenario| scenario.name != "two plans") {
        let (name, scenario) = (scenario.name.clone(), Scenario { controllers: 1, ..scenario });
        let settled = |writes| {
            let mut world = World::new(&scenario);
            world.crash_after = writes;
            assert_eq!(world.step(&SimStep::Settle { healthy: 1 }), Ok(true), "{name}, after write {writes}");
            world
        };
        let undisturbed = settled(0);
        for writes in 1.. {
            let crashed = settled(writes);
            if !crashed.statistics().disturbances.contains_key(&Disturbance::Crash) {
                assert!(writes > 10, "{name} ends after {writes} writes");
                break;
            }
            assert_eq!(settle::compare(&crashed, &undisturbed), Ok(()), "{name}, after write {writes}");
        }
    }
}

fn world_of(name: &str) -> World<Fleet> {
    World::new(Fleet::scenarios().iter().find(|scenario| scenario.name == name).unwrap())
}

fn sprint(controller: usize) -> SimStep<FleetAction> {
    SimStep::Sprint { controller, kind: usize::MAX }
}

#[test]
fn u108_a_pause_within_a_load_resets_no_stamp() {
    let mut world = world_of("schedule");
    let steps = [SimStep::Begin { controller: 0, key: 0 }, SimStep::Wait { seconds: 700 }, sprint(1)];
    assert_eq!(play(&mut world, &steps), None);
    let before = world.cluster().revision();
    world.step(&sprint(0)).unwrap();
    assert_eq!(world.cluster().revision(), before, "{:?}", world.events().reasons());
}

#[test]
fn u31_a_stalled_cache_causes_no_health_timeout() {
    let (mut world, tick, wait) =
        (world_of("health"), || SimStep::Tick { pick: 0 }, |seconds| SimStep::Wait { seconds });
    // The last tick reports the health, and is never delivered.
    let mut steps = vec![sprint(0), tick(), wait(3), tick(), sprint(0), wait(5), tick(), wait(1200)];
    steps.extend([SimStep::Begin { controller: 0, key: 0 }, SimStep::Read { controller: 0, key: 0 }]);
    steps.extend(vec![SimStep::Turn { controller: 0, key: 0, fault: None }; 3]);
    assert_eq!(play(&mut world, &steps), None);
    let status = world.cluster().all::<UpgradeRun>()[0].1.json()["status"].clone();
    assert!(status["state"] == "InProgress" && status["completedResources"] == 1, "{status}");
}

#[test]
fn u87_two_controllers_do_not_fight_over_a_refusal() {
    let mut world = world_of("rollout");
    world.step(&SimStep::Act { action: FleetAction::Refuse, key: 0, pick: 0 }).unwrap();
    world.step(&SimStep::Act { action: FleetAction::EditPlan, key: 0, pick: 3 }).unwrap();
    // Each is refused at its own time, and so announces another time for the next attempt.
    let revisions = [0, 1, 0, 1].map(|controller| {
        world.step(&SimStep::Wait { seconds: 1 }).unwrap();
        world.step(&sprint(controller)).unwrap();
        world.cluster().revision()
    });
    assert!(revisions[0] < revisions[1] && revisions[1] == revisions[3], "{revisions:?}");
}
