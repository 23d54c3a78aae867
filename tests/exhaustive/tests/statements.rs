//! Small scenarios explored completely, soundness of the reductions, and server bugs that the search must find.

use exhaustive::{GATED, LOW, Limits, Numbers, Outcome, Quota, Scenario, explore, scenarios};
use konfidence_sdk_sim::promotion::Bug;

/// Maximum length of a trace to an expected violation.
const DEPTH: usize = 12;

fn automatic() -> Scenario {
    Scenario::new("test", "one automatic config").allow(3, Quota::Creations)
}

fn gated() -> Scenario {
    automatic().configs(&[GATED]).vectors(2).allow(1, Quota::Approvals)
}

fn unreduced(scenario: &Scenario) -> Scenario {
    let mut scenario = scenario.clone();
    scenario.is_reduced = false;
    scenario
}

/// Asserts that every statement holds up to `depth`, or else in every state.
#[track_caller]
fn holds(scenario: Scenario, depth: Option<usize>) -> Outcome {
    let outcome = explore(scenario, None, Limits { depth, steps: None });
    assert!(outcome.violation.is_none(), "{}", outcome.violation.unwrap_or_default());
    assert!(outcome.is_complete || depth.is_some(), "{outcome:?}");
    outcome
}

/// Asserts that `bug` violates one of `statements`, at the same depth with and without reductions.
#[track_caller]
fn violates(scenario: Scenario, bug: Bug, statements: &[&str]) {
    let [whole, reduced] = [unreduced(&scenario), scenario].map(|scenario| {
        let outcome = explore(scenario, Some(bug), Limits { depth: Some(DEPTH), steps: None });
        let trace = outcome.violation.unwrap_or_default();
        let is_expected = statements.iter().any(|it| trace.contains(&format!("{it} is violated")));
        assert!(is_expected, "{bug:?} gives in {} states:\n{trace}", outcome.states);
        outcome.depth
    });
    assert_eq!(whole, reduced, "depth at which {bug:?} is found");
}

/// Asserts that the same present states come to rest with and without reductions. Stale fences are excluded: the
/// reductions drop them on purpose.
#[track_caller]
fn loses_no_present_state(scenario: Scenario, creations: u8) {
    let scenario = scenario.allow(creations, Quota::Creations).allow(0, Quota::StaleFences);
    let (whole, reduced) = (holds(unreduced(&scenario), None), holds(scenario, None));
    assert!(reduced.states < whole.states, "{} of {}", reduced.states, whole.states);
    assert_eq!((reduced.converging, reduced.converging_hash), (whole.converging, whole.converging_hash));
}

#[test]
fn s1_s2_s3_s4_s5_s6_p13_hold_with_one_vector() {
    let outcome = holds(automatic(), None);
    assert!(outcome.depth >= 5, "create, start, write, finish, store the number: {outcome:?}");
}

#[test]
fn s1_s2_s5_s6_p37_hold_when_an_execution_times_out() {
    let outcome = holds(automatic().timeout(), None);
    let cut = explore(automatic().timeout(), None, Limits { depth: None, steps: Some(100) });
    assert!(!cut.is_complete && cut.depth < outcome.depth, "the limit ends the search: {cut:?}");
}

#[test]
fn p53_s2_s5_s6_hold_when_the_stage_reference_is_edited() {
    holds(scenarios().into_iter().find(|it| it.name == "reference").unwrap().allow(3, Quota::Creations), None);
}

#[test]
fn s4_p29_hold_when_a_user_approves_one_of_two() {
    holds(gated(), Some(8));
}

#[test]
fn reductions_lose_nothing_with_two_vectors() {
    loses_no_present_state(gated(), 2);
    loses_no_present_state(automatic().vectors(2), 2);
}

#[test]
fn reductions_lose_nothing_with_timeouts_and_stage_changes() {
    loses_no_present_state(automatic().timeout(), 2);
    loses_no_present_state(automatic().allow(1, Quota::StageEdits), 2);
    loses_no_present_state(automatic().allow(1, Quota::StageDeletions), 2);
}

#[test]
fn reductions_lose_nothing_when_users_create_and_delete() {
    loses_no_present_state(automatic().hand_made(&[LOW]), 2);
    loses_no_present_state(automatic().allow(1, Quota::ConfigDeletions).numbers(Numbers::Harmless), 1);
    loses_no_present_state(automatic().allow(1, Quota::PromotionDeletions).numbers(Numbers::Unchecked), 2);
}

#[test]
fn the_search_is_deterministic() {
    let (one, other) = (holds(automatic().timeout(), Some(7)), holds(automatic().timeout(), Some(7)));
    assert_eq!((one.states, one.transitions, one.depth), (other.states, other.transitions, other.depth));
}

#[test]
fn t5_t6_t7_t9_a_broken_handshake_violates_s2_or_s5() {
    for bug in [Bug::DropsFence, Bug::FenceWithoutVersion, Bug::DropsAttempt, Bug::StageWithoutVersion] {
        // Traces of equal length end with the executing controller's write (S2) or the retiring one's (S5).
        violates(automatic().timeout(), bug, &["S2", "S5"]);
    }
}

#[test]
fn s1_needs_conditional_writes_of_promotions() {
    violates(automatic().vectors(2), Bug::PromotionWithoutVersion, &["S1", "P22", "P28"]);
}

#[test]
fn t13_p13_needs_live_reads() {
    violates(automatic().vectors(2), Bug::LiveReadsFromCache, &["P13"]);
}
