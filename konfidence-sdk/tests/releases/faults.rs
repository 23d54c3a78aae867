//! Rollouts under crashes, and under second controllers with old caches.

use konfidence_sdk::promotion::{Asked, RollbackRequest};
use konfidence_sdk::store::{Object, StaleStore};
use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};
use konfidence_sdk_core::policy::{self, Policies};
use konfidence_sdk_delivery::{self as delivery, Delivery};
use konfidence_sdk_sim::internal::Random;
use konfidence_types::delivery::{StageVersion, VectorActivation, VectorDeployment};
use konfidence_types::gateway::HttpRoute;
use konfidence_types::policy::GateRecord;

use super::checks::{QUERY, prometheus};
use super::world::*;

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn a_rollout_ends_the_same_way_if_the_controllers_are_killed_after_any_write() {
    for (value, end) in [("0", (2, 2, 100)), ("1", (1, 2, 0))] {
        for writes in 0.. {
            let mut world = World::with(&format!(
                "rollout: {{steps: [{{traffic: 0}}, {{traffic: 10, duration: 30s, checks: [it]}}], checks: [{{name: it, {QUERY}}}]}}"
            ));
            world.answer(prometheus(move |_| value));
            *world.invariants.fuse.lock().unwrap() = Some(writes);
            world.publish("prod", 2);
            world.wait(HOUR);
            assert_eq!(world.state(), end, "killed after {writes} writes");
            if world.invariants.fuse.lock().unwrap().is_some() {
                break;
            }
        }
    }
}

fn old_caches(world: &World, random: &mut Random) -> StaleStore {
    fn age<K: Object>(caches: &StaleStore, random: &mut Random) {
        let back = random.below(8).saturating_sub(3);
        caches
            .inner()
            .collection::<K>()
            .revision_before(back)
            .filter(|_| back > 0)
            .into_iter()
            .for_each(|it| caches.move_to::<K>(it));
    }
    let caches = StaleStore::new(world.store.clone());
    for age in [
        age::<Stage>,
        age::<StageVersion>,
        age::<VectorDeployment>,
        age::<VectorActivation>,
        age::<HttpRoute>,
        age::<StagePolicy>,
        age::<GateRecord>,
    ] {
        age(&caches, random);
    }
    caches
}

fn active(world: &World) -> String {
    world.get::<Stage>("prod")["status"]["active"]["vector"].as_str().unwrap().into()
}

fn random_world(seed: u64) {
    let steps = "{traffic: 0}, {traffic: 10, duration: 20s}, {traffic: 50, approval: true, timeout: 10m}";
    let (mut world, mut random) =
        (World::with(&format!("rollout: {{keepPrevious: 2m, steps: [{steps}]}}")), Random::new(seed));
    println!("seed {seed}");
    for version in 2..250 {
        let (caches, clock, invariants) =
            (old_caches(&world, &mut random), world.clock.clone(), world.invariants.clone());
        match random.below(48) {
            0 | 1 => _ = block_on(world.promotions.publish(&world.key("prod"), &vector(version))),
            2 => _ = world.abort(),
            3 => _ = world.retry(),
            4 => {
                _ = block_on(world.promotions.roll_back(
                    "bakery",
                    &world.newest().spec.target,
                    &RollbackRequest::default(),
                    "olga",
                    "it burns",
                ));
            }
            5 => {
                _ = block_on(world.promotions.promote(
                    &world.key("prod"),
                    &active(&world),
                    Asked::by("anna").comment(""),
                ));
            }
            6..10 => _ = world.proceed(),
            10..15 => clock.advance(jiff::SignedDuration::from_secs(25)),
            15..18 => *invariants.fuse.lock().unwrap() = Some(random.below(4)),
            18..25 => {
                let (second, unit) = (Delivery::over(caches, settings()), delivery::Unit::Stage(world.key("prod")));
                world.surviving(|_| block_on(second.with_clock(clock).observed_by(invariants).reconcile(&unit)));
            }
            25..30 => {
                _ = world.surviving(|_| {
                    block_on(
                        Policies::over(caches)
                            .with_clock(clock)
                            .observed_by(invariants)
                            .reconcile(&policy::Unit::Stage(prod())),
                    )
                });
            }
            _ => _ = world.round(),
        }
    }
    world.wait(HOUR);
    let (active, wanted, share) = world.state();
    assert!(
        (active, share) == (wanted, 100) || (share == 0 && world.rollout().is_aborted),
        "G44: it does not end: {}",
        world.get::<Stage>("prod")
    );
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn g40_g44_g48_hold_in_random_worlds() {
    (0..6).for_each(random_world);
}

#[test]
#[ignore = "`cargo xtask test --only simulations` runs it"]
fn they_hold_in_many_more() {
    (6..200).for_each(random_world);
}

#[test]
#[should_panic = "G40"]
fn the_worlds_notice_an_ignored_share() {
    with_ablation(Some(Ablation::IgnoresAllowedShare), || (0..12).for_each(random_world));
}

#[test]
#[should_panic = "G44"]
fn the_worlds_notice_an_ignored_abort() {
    with_ablation(Some(Ablation::IgnoresAbort), || (0..40).for_each(random_world));
}
