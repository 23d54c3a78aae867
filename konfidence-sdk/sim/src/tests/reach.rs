//! Coverage and determinism of random worlds.

use std::collections::BTreeSet;

use konfidence_sdk_core::promotion::{Attempt, Phase};
use konfidence_types::{Stage, VectorPromotion, annotation};
use kube::core::ResourceExt;

use crate::kernel::run::drive;
use crate::{Scenario, World, replay};

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn random_worlds_reach_every_phase_and_every_kind_of_write() {
    let (mut phases, mut shapes) = (BTreeSet::new(), BTreeSet::new());
    for seed in 0..150 {
        let mut world = World::new(&Scenario::random(seed));
        let (_, violation) = drive(&mut world, seed, 200);
        assert_eq!(violation, None, "seed {seed}");
        for event in world.store().collection::<VectorPromotion>().events_after(0).unwrap() {
            let Ok(promotion) = event.object.parse::<VectorPromotion>() else { continue };
            phases.insert(Phase::of_promotion(&promotion));
            let carries = |name| promotion.annotations().contains_key(name);
            let attempts = Attempt::of(&promotion).map_or(0, |attempt| attempt.number);
            shapes.extend((attempts > 0).then_some("resumed"));
            shapes.extend((attempts > 1).then_some("resumed again"));
            shapes.extend(carries(annotation::FAILURES).then_some("after a failure"));
            shapes.extend(carries(annotation::CORRECTIONS).then_some("a correction"));
            shapes.extend(carries(annotation::OVERRULES).then_some("a hold"));
            shapes
                .extend((event.change == konfidence_sdk_core::store::engine::ChangeType::Deleted).then_some("deleted"));
        }
        for event in world.store().collection::<Stage>().events_after(0).unwrap() {
            let Ok(stage) = event.object.parse::<Stage>() else { continue };
            shapes.extend(stage.annotations().contains_key(annotation::FENCED).then_some("fenced"));
        }
    }
    let all = [
        Phase::Waiting,
        Phase::Ready,
        Phase::Blocked,
        Phase::InProgress,
        Phase::Succeeded,
        Phase::Superseded,
        Phase::TimedOut,
        Phase::Refused,
        Phase::Rejected,
    ];
    assert_eq!(phases, BTreeSet::from(all));
    let wanted = ["a correction", "a hold", "after a failure", "deleted", "fenced", "resumed", "resumed again"];
    assert_eq!(shapes, BTreeSet::from(wanted));
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn the_same_seed_gives_the_same_world() {
    let of = |seed| {
        let mut world = World::new(&Scenario::random(seed));
        world.record_trace();
        let (steps, _) = drive(&mut world, seed, 120);
        (steps, world.trace().to_string())
    };
    for seed in 0..10 {
        let ((steps, trace), (again, second_trace)) = (of(seed), of(seed));
        assert_eq!(steps, again);
        assert_eq!(trace, second_trace);
        // The steps alone lead to the same world, without the seed.
        let replayed = replay(&Scenario::random(seed), &steps).unwrap();
        assert_eq!(replayed.to_string(), trace);
    }
}
