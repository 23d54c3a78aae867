//! The part of the search that `cargo test` and CI run, and stories that also check what people are told.

use konfidence_sdk::project::{Place, Request};
use serde_json::json;

use super::events::Event::{self, *};
use super::facts::Writer;
use super::starts::{APPROVAL, DIRECT, STARTS, Start, WAY_BACK};
use super::world::World;
use super::{explore, ready};

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn every_single_event_is_safe() {
    assert!(explore::every_sequence(&STARTS.each_ref(), &Event::SEARCHED, 1).faults.is_empty());
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn a_few_random_sequences_are_safe() {
    assert!(explore::random_sequences(&STARTS, &Event::FURTHER, 24, 0..STARTS.len()).faults.is_empty());
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn the_way_back_gets_through_after_two_events() {
    assert!(explore::every_way_back(&WAY_BACK.each_ref(), 2).faults.is_empty());
}

impl World {
    /// Returns the row of the app in `konfidence status`.
    pub(super) fn row(&self) -> String {
        let table = ready(self.project().versions()).unwrap().unwrap();
        table.rows[0].cells.iter().flatten().map(ToString::to_string).collect::<Vec<_>>().join(" | ")
    }

    /// Returns that row, the notes below it, and the warnings for an approver.
    pub(super) fn told(&self) -> String {
        let table = ready(self.project().versions()).unwrap().unwrap();
        let notes = table.notes.iter().map(|note| note.text.clone());
        let warnings = table.decisions.iter().flat_map(|review| review.warnings.clone());
        [self.row()].into_iter().chain(notes).chain(warnings).collect::<Vec<_>>().join("\n")
    }
}

/// Plays a story under the judge, and requires that prod then has `in_prod` and that people are told `text`.
#[track_caller]
pub(super) fn story(start: &str, events: &[Event], in_prod: &str, text: &str) -> World {
    let world = World::restore(Start::named(start).world());
    for process in events.chunk_by(|_, next| *next != Restart) {
        world.run(|running| {
            for event in process {
                assert_eq!(running.apply(*event), Ok(true), "{event:?}: {}", world.told());
                running.settle().unwrap();
            }
        });
    }
    let (present, told) = (world.facts().present("prod").version.clone(), world.told());
    assert!(present == in_prod && told.contains(text), "{start}, {events:?}: prod has {present}\n{told}");
    world
}

#[test]
fn v46_a_crash_in_the_source_holds_a_version_until_it_ends_or_a_person_consents() {
    story("prod waits for a freeze", &[CrashStaging, Open], "1.0.0", "is failing in staging");
    story("prod waits for CI", &[CrashStaging, Open, Recover], "1.1.0", "");
    story("prod waits for a merge", &[CrashStaging, Consent, Merge], "1.1.0", "");
}

#[test]
fn v46_a_crash_is_remembered_when_its_pods_are_gone() {
    let events = [LoseAnswer, CrashStaging, Release];
    let world = story("prod waits for an approval", &events, "1.0.0", "");
    assert_eq!(world.run(|running| running.apply(Approve)), Ok(false), "{}", world.told());

    let world = story("prod waits for a freeze", &[CrashStaging], "1.0.0", "1.1.0 not ready");
    world.facts().cluster("staging").is_scaled_to_zero = true;
    world.play(&[Open]);
    assert!(world.told().contains("is failing in staging"), "{}", world.told());
    world.play(&[Recover]);
    assert_eq!(world.facts().present("prod").version, "1.1.0");
}

#[test]
fn v47_consent_does_not_cover_a_further_revert() {
    let events = [CrashStaging, RevertDev, Consent, RevertDevToOldVersion];
    story("prod waits for a merge", &events, "1.0.0", "dev has reverted cart 1.1.0");
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn v48_a_gate_that_is_added_later_holds_a_waiting_version() {
    for start in ["prod waits for a merge", "prod waits for a freeze", "prod waits for CI"] {
        let in_prod = |world: &World| {
            world.play(&[Open, Merge]);
            world.facts().present("prod").version.clone()
        };
        let world = story(start, &[], "1.0.0", "");
        world.give_prod(&json!({"name": "soak", "servedIn": [{"landscape": "staging", "for": "1h"}]}));
        assert!(in_prod(&world) == "1.0.0" && world.told().contains("soak"), "{start}: {}", world.told());
        world.clock.advance(jiff::SignedDuration::from_hours(1));
        assert_eq!(in_prod(&world), "1.1.0", "{start}: {}", world.told());

        let world = story(start, &[], "1.0.0", "");
        world.give_prod(&json!({"name": "votes", "approvals": {"required": 2}}));
        for voter in ["anna", "ben"] {
            assert!(in_prod(&world) == "1.0.0" && world.told().contains("votes"), "{start}: {}", world.told());
            let review =
                ready(world.project().candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0);
            ready(world.project().approve(&review.promotion, &Request::by(voter))).unwrap();
        }
        assert_eq!(in_prod(&world), "1.1.0", "{start}: {}", world.told());
    }
}

#[test]
fn v48_only_a_real_rollback_passes_a_gate_that_is_added_later() {
    let in_prod_behind_a_gate = |world: World| {
        world.give_prod(&json!({"name": "scan", "reported": {"users": ["scanner"]}}));
        world.play(&[Merge]);
        world.facts().present("prod").version.clone()
    };
    assert_eq!(in_prod_behind_a_gate(story("prod waits for a merge", &[Merge, RollBack], "1.1.0", "")), "1.0.0");

    // The promotion of a version that prod has never had only claims to be a rollback.
    let world = story("prod waits for a merge", &[], "1.0.0", "");
    for promotion in world.collection("VectorPromotion").unwrap().list(None).items {
        let annotations = json!({"konfidence.cloud/rollback": "it is urgent"});
        let metadata =
            json!({"namespace": "shop", "name": promotion.json()["metadata"]["name"], "annotations": annotations});
        world.apply(&json!({"kind": "VectorPromotion", "metadata": metadata}));
    }
    assert_eq!(in_prod_behind_a_gate(world), "1.0.0");
}

#[test]
fn v45_a_revert_counts_although_the_controllers_did_not_see_it() {
    let events = [Pause, RevertDevToOldVersion, Open, Restart];
    story("prod waits for a freeze", &events, "1.0.0", "dev has reverted cart 1.1.0");
    story(
        "prod waits for a merge",
        &[Pause, RevertDev, RevertDev, Restart],
        "1.0.0",
        "reverted cart 1.1.0 in the past",
    );
    story("prod waits for a merge", &[RevertDev, RevertDev, PassDay, Approve, Merge], "1.1.0", "");
}

#[test]
fn v47_a_rejected_hold_can_be_retried() {
    story("prod waits for a freeze", &[CrashStaging, Open, Reject, Recover], "1.0.0", "1.1.0 aborted");
    let world =
        story("prod waits for a freeze", &[CrashStaging, Open, Reject], "1.0.0", "anna has rejected the promotion");
    ready(world.project().retry_stage(Place { landscape: "prod", name: "cart" }, &Request::by("anna"))).unwrap();
    world.run(|running| {
        running.settle().unwrap();
        assert_eq!(running.apply(Consent), Ok(true), "{}", world.told());
        running.settle().unwrap();
    });
    assert_eq!(world.facts().present("prod").version, "1.1.0");
}

#[test]
fn v43_a_code_from_before_a_revert_approves_nothing() {
    let world = story("prod waits for an approval", &[Hotfix], "1.0.1", "is lost");
    let review = || ready(world.project().candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0);
    let seen = review();
    world.run(|running| running.apply(RevertDev).and_then(|_| running.settle())).unwrap();
    assert!(review().vector == seen.vector && !review().is_named_by(&seen.version), "{:#?}", review());
}

#[test]
fn v90_a_code_covers_no_failed_version_and_no_rollback() {
    for (start, event, in_prod, reasons) in [
        ("prod waits for an approval", CrashStaging, "1.0.0", &["this version has failed, or was rolled back"][..]),
        ("a rollback lacks a vote", Release, "1.1.0", &["it is a rollback", "a rollback of this app is waiting"]),
    ] {
        let review = ready(story(start, &[event], in_prod, "").project().review_stage("prod", &[])).unwrap();
        let found: Vec<_> = review.left_out.iter().map(|left_out| &*left_out.reason).collect();
        assert_eq!((&*review.code, &*found), ("", reasons), "{start}");
    }
}

#[test]
fn v41_a_broken_file_is_no_failure_of_a_version() {
    let world = story("prod waits for an approval", &[], "1.0.0", "waits for approval");
    world.host.commit("dev/cart.yaml", "{", Writer::Person);
    world.run(|running| running.settle()).unwrap();
    assert!(!world.told().contains("has failed"), "{}", world.told());
}

#[test]
fn v41_the_version_of_an_open_pull_request_has_a_review() {
    for (events, in_prod, expected) in [(&[][..], "1.0.0", Some("1.1.0")), (&[Merge], "1.1.0", None)] {
        let world = story("prod waits for a merge", events, in_prod, "");
        let review = ready(world.project().uncommitted(Place { landscape: "prod", name: "cart" })).unwrap();
        assert_eq!(review.as_ref().and_then(|review| review.vector.rsplit('=').next()), expected);
    }
}

#[test]
fn v31_a_failed_hook_stays_failed_after_a_restart() {
    story("nothing waits", &[ReleaseFailingHook, Restart], "1.0.0", "1.1.0 failed | 1.0.0 | 1.0.0");
}

#[test]
fn v48_a_waiting_version_is_offered_again_under_new_rules() {
    let world = World::restore(Start::named("prod waits for a merge").world());
    let mut settings = world.facts().settings.clone();
    settings.prod = APPROVAL.into();
    let plan = world.run(|running| running.set_up(settings)).unwrap();
    assert!(matches!(&plan[..], [line] if line.contains("1.1.0") && line.contains("a candidate again")), "{plan:?}");

    story("prod waits for a merge", &[RequireApproval], "1.0.0", "1.1.0 waits for approval");
    story("prod waits for a freeze", &[AddStage, Open, Approve], "1.1.0", "1.1.0 | 1.1.0 | 1.1.0 | 1.1.0");
    story("prod waits for an approval", &[PruneStaging, Approve], "1.1.0", "");
}

#[test]
fn v48_a_candidate_keeps_needing_its_approval() {
    let world = World::restore(Start::named("prod waits for an approval").world());
    let mut settings = world.facts().settings.clone();
    settings.prod = DIRECT.into();
    let plan = world.run(|running| running.set_up(settings)).unwrap();
    assert!(matches!(&plan[..], [line] if line.contains("still needs an approval")), "{plan:?}");
    world.run(|running| running.settle()).unwrap();
    assert_eq!(world.facts().present("prod").version, "1.0.0");
    world.play(&[Approve]);
    assert_eq!(world.facts().present("prod").version, "1.1.0");
}

#[test]
fn v49_a_version_without_a_pod_waits_for_one_or_for_an_approval() {
    story("nothing waits", &[ScaleDevToZero, Release], "1.0.0", "no pod has run cart 1.1.0");
    story("nothing waits", &[ScaleDevToZero, Release, Recover], "1.1.0", "");
    story("nothing waits", &[ScaleDevToZero, Release, Approve], "1.1.0", "");
}

#[test]
fn v49_a_soak_counts_only_while_a_pod_runs() {
    let world = story("prod waits for a freeze", &[], "1.0.0", "");
    world.give_prod(&json!({"name": "soak", "servedIn": [{"landscape": "staging", "for": "1h"}]}));
    let in_prod_after = |minutes| {
        world.clock.advance(jiff::SignedDuration::from_mins(minutes));
        world.run(|running| running.settle()).unwrap();
        world.facts().present("prod").version.clone()
    };
    world.facts().cluster("staging").is_scaled_to_zero = true;
    world.play(&[Open]);
    assert!(in_prod_after(90) == "1.0.0" && world.told().contains("is scaled to zero"), "{}", world.told());
    world.play(&[Recover]);
    assert_eq!([in_prod_after(50), in_prod_after(10)], ["1.0.0", "1.1.0"]);
}

#[test]
fn v7_the_revert_of_a_push_without_an_answer_stays() {
    story("prod waits for a freeze", &[LoseAnswer, Open, RevertProd], "1.0.0", "");
}

#[test]
fn v35_a_rollback_goes_to_a_version_that_was_overtaken_before_it_ran() {
    let events = [Release, Recover, Merge, RollBack];
    let world = story("prod waits for its sync", &events, "1.2.0", "1.1.0 waits for merge");
    assert!(!world.told().contains("failed"), "{}", world.told());
}

#[test]
fn v35_a_rollback_takes_over_the_version_that_waits_to_return() {
    let world = story("prod waits for its sync", &[Recover, Hotfix, Consent], "1.1.1", "1.1.0 waits for merge");
    world.play(&[RollBack]);
    assert!(world.told().contains("1.1.0 waits for merge (rollback)"), "{}", world.told());
    assert!(world.host.description_of(&world.host.green_pull_requests()[0].0).contains("This is a rollback"));
}

#[test]
fn v33_the_version_of_an_overtaken_rollback_needs_an_approval_like_any_other() {
    let world = story("prod waits for its sync", &[RollBack, AddStage, Hotfix], "1.1.1", "1.1.1 deploying");
    let review = ready(world.project().candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0);
    assert!(review.vector.ends_with("=1.0.0") && review.warnings.concat().contains("1.1.1"), "{review:#?}");
    assert_eq!(world.host.open_pull_requests(), 0);
    world.play(&[Consent, Merge]);
    assert_eq!(world.facts().present("prod").version, "1.0.0");
}

#[test]
fn v41_the_failure_of_a_later_version_is_not_blamed_on_a_candidate() {
    let world = story("prod waits for an approval", &[ReleaseFailingHook], "1.0.0", "1.2.0 failed");
    let review = ready(world.project().candidates(Place { landscape: "prod", name: "cart" })).unwrap().remove(0);
    let runs: Vec<_> = review.runs.iter().map(ToString::to_string).collect();
    assert!(runs.len() == 2 && !runs.concat().contains("fail") && review.warnings.is_empty(), "{review:#?}");
}
