//! Random worlds of Landscapes.

use std::sync::Arc;

use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk_core::store::Key;

use crate::kernel::run::{drive, play};
use crate::landscape::{ProjectAction, Projects};
use crate::{IncomingWrite, Scenario, ServerBug, SimStep, Survey, World};

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn r60_r61_r62_r63_hold_in_random_worlds() {
    let report = Survey::of(120_000, 0).run(Projects::scenario);
    assert!(report.counterexample.is_none(), "{}", report.counterexample.unwrap());
    let frequent = report.statistics.actions.values().filter(|count| **count > 50).count();
    assert_eq!(frequent, Projects::scenario(0).actions.len(), "{}", report.statistics);
    assert!(report.worlds >= 200, "{}", report.worlds);
}

#[test]
fn r62_a_write_without_version_hits_a_foreign_namespace() {
    #[derive(Debug)]
    struct IgnoresVersions;
    impl ServerBug for IgnoresVersions {
        fn write(&self, write: &mut IncomingWrite<'_>) {
            write.is_conditional = write.kind != "Namespace";
        }
    }
    let violation = (0..2000).find_map(|seed| {
        let scenario = Scenario { server_bug: Some(Arc::new(IgnoresVersions)), ..Projects::scenario(seed) };
        drive(&mut World::new(&scenario), seed, 400).1
    });
    assert!(violation.as_ref().is_some_and(|it| it.what.contains("does not own")), "{violation:?}");
}

#[test]
fn a_foreign_controller_acts_during_and_after_faults() {
    let (mut before, mut after) = (false, false);
    assert!((0..200).any(|seed| {
        let mut world = World::new(&Projects::scenario(seed));
        world.record_trace();
        before |= drive(&mut world, seed, 400).0.iter().any(|step| matches!(step, SimStep::Tick { .. }));
        after |= world.trace().to_string().split_once("the faults stop").unwrap().1.contains("a foreign controller");
        before && after
    }));
}

/// A known limit, and the reason why only worlds with one controller are checked for leaks.
#[test]
fn r63_a_late_create_of_a_paused_controller_leaks_a_namespace() {
    let act = |action| SimStep::Act { action, key: 0, pick: 2 };
    let leaks_after = |turns| {
        let (mut world, controller) = (World::new(&Scenario::new("late create", Projects::default())), 1);
        let mut steps = vec![
            act(ProjectAction::CreateLandscape),
            SimStep::Relist { controller, kind: 0 },
            SimStep::Begin { controller, key: 0 },
        ];
        steps.extend(vec![SimStep::Turn { controller, key: 0, fault: None }; turns]);
        steps.extend([
            act(ProjectAction::DeleteLandscape),
            SimStep::Settle { healthy: 1 },
            SimStep::Settle { healthy: 2 },
        ]);
        assert_eq!(play(&mut world, &steps), None);
        world.cluster().get(&Key::<Namespace>::cluster("menu")).is_some()
    };
    assert_eq!((0..20).filter(|turns| leaks_after(*turns)).count(), 1);
}
