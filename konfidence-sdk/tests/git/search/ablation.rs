//! Each rule of the way back is taken out in turn, and the judge has to notice that in a sequence which is safe with the rule.

use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};

use super::events::Event::{self, *};
use super::explore::replay;

#[track_caller]
fn is_needed(rule: Ablation, start: &str, events: &[Event], fault: &str) {
    assert_eq!(replay(start, events), Ok(()), "with the rule");
    let without = with_ablation(Some(rule), || replay(start, events));
    assert!(without.as_ref().is_err_and(|found| found.contains(fault)), "without the rule: {without:?}");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v45_a_merge_holds_no_revert() {
    is_needed(Ablation::MergeIsForcePush, "prod is about to crash", &[MergeOldClone], "is not reverted");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v45_a_merge_makes_no_rollback_skip_a_version() {
    is_needed(
        Ablation::MergeIsForcePush,
        "prod has two releases",
        &[MergeOldClone, RollBack],
        "skips the last version",
    );
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v32_a_return_to_the_version_of_prod_withdraws() {
    let events = [RevertDevToProd, Approve];
    is_needed(Ablation::OnlyTheLogShowsReturns, "dev is ahead at the set-up", &events, "has gone back from it");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v74_one_withdrawn_image_holds_no_revert() {
    is_needed(Ablation::OneImageTakesBack, "prod has two images", &[ReleaseMixed, Approve], "is not reverted");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v74_a_failing_rollback_is_not_reverted() {
    for start in ["the project has components", "prod has two releases"] {
        is_needed(
            Ablation::ForgetsWhatWasTakenBack,
            start,
            &[BreakPrevious, RollBack],
            "from which the stage has gone",
        );
    }
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v74_a_rollback_skips_a_version_that_has_crashed() {
    is_needed(
        Ablation::ForgetsLateCrashes,
        "prod has crashed late",
        &[Release, RollBack],
        "a version that has crashed",
    );
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v74_a_rollback_goes_back_after_a_new_image() {
    is_needed(Ablation::AnyVectorIsAChange, "the app gains an image", &[AddImage, RollBack], "changes nothing");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v75_a_rollback_ends_if_git_has_another_vector() {
    is_needed(Ablation::RollbackReplacesAnything, "a release waits for a merge", &[MergeAndRollBack], "was not meant");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v75_a_repeated_rollback_is_the_same_request() {
    is_needed(Ablation::ForgetsRollbacks, "a rollback waits for a merge", &[RollBack], "adds a second request");
    let events = [SlowProd, RollBack, RollBack];
    is_needed(Ablation::ForgetsRollbacks, "prod has two releases", &events, "does not keep its target");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v76_a_release_does_not_replace_a_rollback() {
    let events = [RollBackAsApprover, Release, Open];
    is_needed(
        Ablation::ReleasesOvertakeRollbacks,
        "prod is outside its window",
        &events,
        "a rollback of the stage waits",
    );
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v76_a_release_waits_until_a_rollback_has_run() {
    is_needed(Ablation::RollbacksGetNoTurn, "prod has two releases", &[SlowProd, RollBack, Release], "had its turn");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v76_prod_waits_for_the_rollback_of_an_earlier_stage() {
    for event in [RollBackStaging, RollBackDev] {
        is_needed(Ablation::RollbacksHoldNothing, "every stage has pull requests", &[event], "waits for its rollback");
    }
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v77_a_draft_is_judged_by_its_own_gates() {
    is_needed(Ablation::SharesTheAllowance, "a draft has failed its report", &[Release], "its report is a failure");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v77_an_open_pull_request_takes_an_override() {
    is_needed(Ablation::NoOverrideBeforeCommit, "a rollback waits for a merge", &[Freeze], "cannot override");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v96_a_version_runs_for_two_minutes_before_it_goes_on() {
    is_needed(Ablation::NoWait, "the stages have their default times", &[Release], "has not run for two minutes");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v97_a_release_that_crashes_after_its_activation_is_reverted() {
    is_needed(Ablation::NoWatch, "prod has two releases", &[CrashProd], "is not reverted");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v98_a_failure_holds_a_version_in_a_parallel_stage() {
    for (event, fault) in [(CrashProd, "has crashed in another stage"), (RollBack, "another stage has rolled it back")]
    {
        is_needed(Ablation::FailuresStayLocal, "prod has a frozen sibling", &[event, Open], fault);
    }
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v100_a_release_is_reverted_beside_the_commit_of_a_bot() {
    is_needed(Ablation::AdoptionEndsRevert, "a bot updates the second image", &[UpdateWorkerInProd], "is not reverted");
    let events = [SlowProd, ReleaseCrashingInProd, AddImage];
    is_needed(Ablation::AdoptionEndsRevert, "the app gains an image", &events, "is not reverted");
}
