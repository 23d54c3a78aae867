//! Freezes, checks and histories in a pipeline.

use std::sync::Arc;

use futures::executor::block_on;
use konfidence_sdk_core::clock::Clock;
use konfidence_sdk_core::event::NoEvents;
use konfidence_sdk_core::kernel::{Reconciler, Runner};
use konfidence_sdk_core::policy::{CheckReport, Verifications};
use konfidence_sdk_core::store::Key;
use konfidence_sdk_history::{Histories, outcome};
use konfidence_types::history::StageHistory;
use konfidence_types::pipeline::Environment;
use konfidence_types::policy::Author;
use serde_json::json;

use crate::tests::world::World;

#[test]
fn g22_an_environment_deploys_when_its_freeze_is_over() {
    let mut world = World::with_soak(0);
    let until = world.clock.now() + jiff::SignedDuration::from_hours(1);
    world.spec::<Environment>("prod", json!({"gates": [{"name": "stop", "freeze": {"until": until}}]}));
    world.healthy("dev");
    world.wait(3599);
    world.assert("prod", "Queued=True/WaitingForWindow", "gate stop: frozen until");
    world.wait(1);
    assert_eq!(world.deployed("prod"), Some(1));
}

#[test]
fn g49_h5_a_stage_qualifies_by_its_checks_and_goes_back_when_they_fail() {
    let mut world = World::with_soak(0);
    let checks = Reconciler::over(
        Verifications::default(),
        world.store.clone(),
        Arc::new(world.clock.clone()),
        Arc::new(NoEvents),
    );
    let histories = Histories::over(world.store.clone()).with_clock(world.clock.clone());
    let dev = Key::of(&*world.get("dev"));
    world.healthy("dev");
    world.spec::<Environment>(
        "dev",
        json!({"verification": {"rollBack": true, "checks": [{"name": "it", "reported": {"users": ["ci"]}}]}}),
    );
    for (sequence, passed, prod_before) in [(2, true, 1), (3, false, 2)] {
        world.change();
        world.healthy("dev");
        world.wait(60);
        assert_eq!(world.deployed("prod"), Some(prod_before));
        block_on(checks.report(
            &dev,
            &CheckReport::new("it", world.name("dev", sequence), passed, "tasted"),
            &Author::new("ci", Vec::new()),
        ))
        .unwrap();
        block_on(checks.reconcile(&dev)).unwrap();
        world.wait(1);
        world.healthy("dev");
        block_on(Runner::new(&histories, world.store.clone()).run_until_idle()).unwrap();
        assert_eq!([world.deployed("dev"), world.deployed("prod")], [Some(2); 2]);
    }
    let releases = &world.get::<StageHistory>("order.dev").spec.releases;
    assert_eq!(
        (0..releases.len()).map(|at| outcome(releases, at)).collect::<Vec<_>>(),
        ["Served", "RolledBack", "Served", "Served"]
    );
    assert!(releases[0].reason.contains("ci has reported a failure: tasted"), "{}", releases[0].reason);
}
