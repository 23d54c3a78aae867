//! Necessity of every trigger: without resyncs, a change that queues no key leaves work undone.

use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};

use crate::kernel::run::drive;
use crate::promotion::UserAction;
use crate::{Scenario, SimStep, Violation, World};

/// Number of worlds with all triggers.
const SOUND: u64 = 150;
/// Maximum number of worlds without one of them.
const WORLDS: u64 = 3_000;
const STEPS: usize = 100;

fn world(seed: u64, ablation: Option<Ablation>) -> Option<Violation> {
    let scenario = Scenario { resyncs: false, ..Scenario::random(seed) };
    with_ablation(ablation, || drive(&mut World::new(&scenario), seed, STEPS).1)
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn s6_changes_alone_bring_every_world_to_rest() {
    for seed in 0..SOUND {
        assert_eq!(world(seed, None), None, "seed {seed}");
    }
}

/// Asserts that some world is left with undone work without the trigger.
fn is_needed(ablation: Ablation) {
    let noticed = (0..WORLDS).find_map(|seed| Some((seed, world(seed, Some(ablation))?)));
    let (seed, violation) = noticed.unwrap_or_else(|| panic!("nothing notices {ablation:?} in {WORLDS} worlds"));
    assert_eq!(world(seed, None), None, "seed {seed} fails without the ablation too, not only by {violation:?}");
}

/// Asserts that, without the trigger, a resync finds work after one action in a world at rest.
fn is_needed_after(ablation: Ablation, action: UserAction) {
    let after = |ablation| {
        let scenario = Scenario { resyncs: false, ..Scenario::of("at rest", Scenario::random(1).plug.configs) };
        with_ablation(ablation, || {
            let mut world = World::new(&scenario);
            world.come_to_rest()?;
            assert!(world.step(&SimStep::Act { action, key: 0, pick: 0 })?);
            world.come_to_rest()?;
            world.check_silence()
        })
    };
    assert_eq!(after(None), Ok(()));
    assert!(after(Some(ablation)).is_err(), "nothing notices {ablation:?}");
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn p6_a_config_wakes_itself() {
    is_needed_after(Ablation::ConfigAffectsNothing, UserAction::Tune);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn p6_a_promotion_wakes_its_config() {
    is_needed(Ablation::PromotionAffectsNothing);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn p6_a_template_wakes_its_followers() {
    is_needed(Ablation::TemplateAffectsNothing);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn p3_a_landscape_wakes_the_configs_that_refer_to_it() {
    is_needed_after(Ablation::LandscapeAffectsNothing, UserAction::ToggleLandscape);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn p6_a_stage_wakes_its_followers() {
    is_needed(Ablation::StageAffectsNoFollower);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn p6_a_stage_wakes_the_configs_whose_target_it_is() {
    is_needed(Ablation::StageAffectsNoTarget);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn p1_a_namespace_wakes_the_configs_of_its_landscape() {
    is_needed_after(Ablation::NamespaceAffectsNothing, UserAction::Relabel);
}
