//! Every interleaving of the mark and the clearance, for one promotion to one Stage.
//!
//! Two controllers run the real decisions of promotion and policy. One may pause before any write for any time, and both may crash
//! after any. One plan of a run, or `KONFIDENCE_STALE_PLANS`, rests on a cache in which one kind has any age.
//! A user acts between any two writes. The reads of one
//! decision happen at one instant.

mod model;
mod server;

use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};

use super::world::*;

#[derive(Clone, Copy)]
enum User {
    /// Creates or changes the policy.
    Apply(&'static str),
    DeletePolicy,
    RecreateStage,
    /// Lets more time pass than a clearance lasts.
    Wait,
}

const OPEN: &str = "gates: []";
const CLOSED: &str = "gates: [{name: stop, freeze: {}}]";

/// Checks that nothing is violated with all rules, and something without each of `rules`.
fn assert_needs(policy: Option<&str>, script: &[User], rules: &[Ablation]) {
    let mut world = World::new();
    if let [User::DeletePolicy, ..] = script {
        // Without a record the Stage is new, and the Namespace alone would keep it closed.
        world.write::<Stage>("prod", yaml("metadata: {annotations: {konfidence.cloud/promotions: '{}'}}"));
    }
    if let Some(policy) = policy {
        world.policy("main", policy);
    }
    block_on(world.promotions.promote(&world.key("prod"), &vector(1), "anna")).unwrap();
    eprintln!("{} states", model::explore(&world, script).unwrap());
    for rule in rules {
        assert!(with_ablation(Some(*rule), || model::explore(&world, script)).is_err(), "{rule:?} is not noticed");
    }
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn g1_g6_g7_g8_a_policy_closes_and_time_passes() {
    let rules = [
        Ablation::ClearsOnCaches,
        Ablation::ClearanceNeverExpires,
        Ablation::AnyClearanceMatches,
        Ablation::ResumesUncleared,
    ];
    assert_needs(Some(OPEN), &[User::Apply(CLOSED), User::Wait], &rules);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn g2_g4_a_policy_appears_and_opens() {
    assert_needs(None, &[User::Apply(CLOSED), User::Apply(OPEN)], &[Ablation::StampsStay]);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn g3_a_policy_appears_and_its_stage_is_created_anew() {
    assert_needs(None, &[User::Apply(CLOSED), User::RecreateStage], &[Ablation::NewStageIsOpen]);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn g7_a_policy_closes_and_opens_again() {
    assert_needs(Some(OPEN), &[User::Apply(CLOSED), User::Apply(OPEN)], &[Ablation::StartsOnTheStampAlone]);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn g10_a_policy_is_deleted_and_lifted() {
    assert_needs(Some(CLOSED), &[User::DeletePolicy, User::Apply("lifted: true")], &[Ablation::ForgetsMissingPolicies]);
}
