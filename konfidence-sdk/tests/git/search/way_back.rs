//! Stories about reverts and rollbacks that check what people are told. The judge checks the writes.

use jiff::SignedDuration;
use konfidence_sdk::project::versions::internal::way_on;
use konfidence_sdk::project::{Endorsed, Place, Request};
use kube::ResourceExt;
use serde_json::json;

use super::events::Event::*;
use super::ready;
use super::short::story;
use super::world::World;

impl World {
    /// Rolls prod back as a gatekeeper, unseen by the judge.
    fn ask(&self, version: Option<&str>) -> Endorsed {
        ready(self.project().roll_back(
            Place { landscape: "prod", name: "cart" },
            version,
            &Request::by("gina").comment("too slow"),
        ))
        .unwrap()
    }

    fn in_prod(&self) -> String {
        self.facts().present("prod").version.clone()
    }

    fn rolled_back(&self) -> String {
        let stage = ready(self.policies().stage(&Self::stage("prod"))).unwrap();
        let marks = stage.annotations().get("konfidence.cloud/rolled-back").cloned().unwrap_or_default();
        marks.replace("git//versions:cart=", "").replace(['"', '[', ']'], "")
    }

    /// Lets the controllers answer something that the judge has not been told of.
    fn settle_unjudged(&self) {
        self.run(|running| (0..3).for_each(|_| _ = running.settle()));
    }

    #[track_caller]
    fn tells(&self, texts: &[&str]) {
        let told = self.told();
        assert!(texts.iter().all(|text| told.contains(text)), "{texts:?} in:\n{told}");
    }
}

#[track_caller]
fn warns(endorsed: &Endorsed, texts: &[&str]) {
    let warnings = endorsed.warnings.join("\n");
    assert!(texts.iter().all(|text| warnings.contains(text)), "{texts:?} in:\n{warnings}");
}

#[test]
fn v74_a_skipped_crash_is_named_with_its_command() {
    let world = story("prod has crashed late", &[Release], "1.2.0", "");
    let command = "`konfidence rollback cart --to prod --version cart=1.1.0 -m REASON -n shop`";
    warns(&world.ask(None), &["skips git//versions:cart=1.1.0", "CrashLoopBackOff", command]);
    assert_eq!(world.ask(Some("cart=1.1.0")).promotion.spec.vector, "git//versions:cart=1.1.0");
}

#[test]
fn v74_a_failed_watch_skips_a_crash_and_survives_a_merge() {
    let with_watch = |world: &World| {
        let check = json!({"name": "errors", "prometheus": {"server": "main", "query": "errors", "max": 1}});
        let spec = json!({"target": {"landscape": "prod"}, "rollout": {"checks": [check], "watch": {"duration": "1h", "checks": ["errors"]}}});
        let metadata = json!({"namespace": "shop", "name": "watch"});
        world.apply(&json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "StagePolicy", "metadata": metadata, "spec": spec}));
    };
    for (start, events, expected) in [
        ("prod has crashed late", &[Release, CrashProd][..], "1.0.0"),
        ("prod has two releases", &[Release, MergeOldClone, CrashProd], "1.2.0"),
    ] {
        let world = story(start, &[], if expected == "1.0.0" { "1.1.0" } else { "1.2.0" }, "");
        with_watch(&world);
        world.play(events);
        world.run(|running| (0..6).try_for_each(|_| running.tick())).unwrap();
        assert_eq!(world.in_prod(), expected, "{start}: {}", world.told());
    }
}

#[test]
fn v75_only_a_rollback_that_arrives_marks_a_version() {
    let world = story("a release waits for a merge", &[RollBack], "1.1.0", "1.0.0 waits for merge (rollback)");
    assert_eq!(world.rolled_back(), "");
    world.play(&[Close]);
    world.tells(&["(rollback to 1.0.0 aborted)", "has ended without effect, so cart 1.1.0 stays", "was closed"]);
    assert_eq!(world.rolled_back(), "");
    world.play(&[RollBack, Merge]);
    assert_eq!((world.in_prod(), world.rolled_back()), ("1.0.0".into(), "1.1.0".into()));
}

#[test]
fn v75_a_refusal_beside_a_pull_request_names_the_merge() {
    let world = story("prod waits for a merge", &[], "1.0.0", "");
    let refusal = ready(world.project().roll_back(
        Place { landscape: "prod", name: "cart" },
        None,
        &Request::by("anna").comment("slow"),
    ));
    assert!(refusal.is_err_and(|why| why.to_string().contains("has just been merged, repeat the command")));
}

#[test]
fn v45_a_force_push_that_undoes_a_rollback_gets_a_warning() {
    story("prod has two releases", &[RollBack, ForcePush], "1.2.0", "someone has committed cart 1.2.0 again");
}

#[test]
fn v78_a_rollback_names_the_newer_version_that_it_holds() {
    let world = story("a release waits for a merge", &[], "1.1.0", "");
    warns(
        &world.ask(None),
        &["the source has git//versions:cart=1.2.0", "`konfidence release cart --to prod -n shop`"],
    );
}

#[test]
fn v75_the_annotation_alone_lifts_no_hold() {
    let world = story("prod waits for a merge", &[CrashStaging], "1.0.0", "is failing in staging");
    for promotion in world.collection("VectorPromotion").unwrap().list(None).items {
        let annotations = json!({"konfidence.cloud/rollback": "it is urgent"});
        let metadata =
            json!({"namespace": "shop", "name": promotion.json()["metadata"]["name"], "annotations": annotations});
        world.apply(&json!({"kind": "VectorPromotion", "metadata": metadata}));
    }
    world.play(&[Merge]);
    assert_eq!(world.in_prod(), "1.0.0");
}

#[test]
fn v75_a_repeat_names_the_version_that_goes_further() {
    let world = story("a rollback waits for a merge", &[], "1.2.0", "");
    let (first, second) = (world.ask(None), world.ask(Some("cart=1.1.0")));
    warns(&first, &["no second rollback was created", "--version cart=1.0.0"]);
    assert_eq!(first.promotion.metadata.uid, second.promotion.metadata.uid);

    world.ask(Some("cart=1.0.0"));
    world.settle_unjudged();
    assert_eq!(world.ask(None).promotion.spec.vector, "git//versions:cart=1.0.0");
    world.merge(|_, _| true);
    world.settle_unjudged();
    assert_eq!((world.in_prod(), world.rolled_back()), ("1.0.0".into(), "1.2.0,1.1.0".into()));
}

#[test]
fn v75_a_rollback_that_git_overtakes_says_so() {
    let ended = "meant to replace cart 1.1.0, and git now has cart 1.2.0";
    let world = story("a release waits for a merge", &[MergeAndRollBack], "1.2.0", ended);
    world.play(&[RollBack, Merge]);
    assert_eq!(world.in_prod(), "1.1.0");

    // Here the controllers read the merge before the rollback starts.
    let world = story("a release waits for a merge", &[], "1.1.0", "");
    world.merge(|_, _| true);
    world.ask(None);
    world.settle_unjudged();
    world.tells(&["1.2.0 | 1.2.0\n", ended]);
    story("a rollback lacks a vote", &[Hotfix], "1.1.1", "meant to replace cart 1.1.0, and git now has cart 1.1.1");
}

#[test]
fn v76_a_version_goes_on_if_its_rollback_is_cancelled() {
    let start = "every stage has pull requests";
    story(start, &[RollBackStaging, Open], "1.0.0", "a rollback of cart 1.1.0 is waiting in staging")
        .tells(&["1.1.0 held"]);
    story(start, &[RollBackStaging, Open, Merge], "1.0.0", "1.1.0 | 1.0.0 | 1.0.0");

    let world = story(start, &[RollBackStaging, Open], "1.0.0", "");
    world.give_prod(&json!({"name": "soak", "servedIn": [{"landscape": "staging", "for": "1h"}]}));
    let (request, ..) = world.host.own_pull_requests().into_iter().find(|(_, stage, _)| stage == "staging").unwrap();
    world.host.close_by_hand(&request);
    world.facts().rollbacks.clear();
    world.settle_unjudged();
    world.play(&[PassDay]);
    assert_eq!(world.in_prod(), "1.1.0", "{}", world.told());
}

#[test]
fn v76_a_rollback_that_never_runs_holds_no_fix_for_long() {
    story("prod has two releases", &[SlowProd, RollBack, Release], "1.1.0", "waits until the stage's rollback");
    story("prod has two releases", &[SlowProd, RollBack, Release, PassDay], "1.3.0", "");
}

#[test]
fn v76_a_rollback_keeps_its_turn_while_the_bad_pods_crash() {
    let waiting = "1.2.0 not ready → 1.1.0 deploying → 1.3.0 held";
    story("prod has two releases", &[PassDay, CrashProd, SlowProd, RollBack, Release], "1.1.0", waiting)
        .tells(&["has not fetched the commit yet", "CrashLoopBackOff"]);
}

#[test]
fn v76_a_rollback_keeps_its_turn_when_the_app_gains_an_image() {
    let world = story("the app gains an image", &[SlowProd, RollBack, Release, AddImage, RollBack], "1.1.0+1.0.0", "");
    world.play(&[Recover]);
    assert_eq!(world.row(), "1.3.0 | 1.3.0");
}

#[test]
fn v14_a_fix_has_not_failed_before_the_cluster_has_it() {
    let waiting = "1.2.0 not ready → 1.3.0 deploying";
    let world = story("prod has two releases", &[PassDay, CrashProd, SlowProd, Release], "1.3.0", waiting);
    world.run(|running| (0..12).try_for_each(|_| running.tick())).unwrap();
    world.tells(&[waiting]);
}

#[test]
fn v23_a_crash_names_its_suspects_while_a_release_is_on_its_way() {
    story("prod has two releases", &[MergeOldClone, SlowProd, Release, CrashProd], "1.3.0", "someone else's commit");
}

#[test]
fn v97_the_merge_of_an_old_clone_is_no_change_of_configuration() {
    let world = story("prod has two releases", &[MergeOldClone, CrashProd], "1.1.0", "");
    assert!(!world.told().contains("has changed the configuration"), "{}", world.told());
}

#[test]
fn v35_a_release_does_not_replace_the_revert_of_components() {
    story("the project has components", &[ReleaseCrashingInProd, Merge, Release, Merge], "1.2.0", "");
}

#[test]
fn v77_an_override_lasts_a_day_and_not_into_a_later_freeze() {
    let is_green = |world: &World| !world.host.green_pull_requests().is_empty();
    let world =
        story("a rollback waits for a merge", &[Freeze, RollBack], "1.2.0", "overridden by anna until 2027-01-05T");
    world.clock.advance(SignedDuration::from_hours(23));
    world.run(|running| running.settle()).unwrap();
    assert!(is_green(&world));
    for (events, expected) in [(&[PassDay][..], false), (&[Override], true), (&[Open, Freeze], false)] {
        world.play(events);
        assert_eq!(is_green(&world), expected, "{events:?}: {}", world.told());
    }
}

#[test]
fn v77_a_rollback_behind_a_named_version_keeps_its_gates() {
    let world = story("a rollback waits for a merge", &[Release], "1.2.0", "waits until the stage's rollback");
    ready(world.project().promote("cart-to-prod", "git//versions:cart=1.3.0", &Request::by("ben"))).unwrap();
    world.play(&[Freeze]);
    world.tells(&["konfidence override cart-to-prod-", "--gate holidays --for 24h"]);
    world.play(&[Override, Merge]);
    assert_eq!((world.in_prod(), world.rolled_back()), ("1.1.0".into(), "1.2.0".into()));
}

#[test]
fn v77_the_pull_request_of_a_rollback_says_who_and_why() {
    let world = story("a release waits for a merge", &[RollBackAsApprover], "1.1.0", "");
    let description = world.host.description_of(&world.host.green_pull_requests()[0].0);
    assert!(description.starts_with("### This is a rollback\n\n`anna` has asked for it, with this reason: `too slow`"));
}

#[test]
fn v78_a_waiting_rollback_comes_first_and_names_its_way_on() {
    let world = story("a rollback lacks a vote", &[Release], "1.1.0", "→ 1.0.0 waits for approval (rollback) → 1.2.0");
    let table = ready(world.project().versions()).unwrap().unwrap();
    assert!(table.notes[0].text.contains("nothing has been rolled back yet, so cart 1.1.0 still runs"), "{table:#?}");
    assert_eq!(table.decisions[0].rollback.as_ref().unwrap().to_string(), "anna has asked for this rollback: too slow");

    let world =
        story("prod is outside its window", &[RollBackAsApprover], "1.1.0", "a gatekeeper can let it pass with");
    let promotion = world.promotion(&world.facts().rollbacks["prod"].promotion.clone()).unwrap();
    let gates = ready(world.policies().gates(&World::stage("prod"))).unwrap();
    let name = promotion.metadata.name.as_ref().unwrap();
    let command = format!("`konfidence override {name} --gate holidays --for 24h -m rollback -n shop`");
    assert!(way_on(&promotion, gates.of_promotion(name))[0].ends_with(&command));
}

#[test]
fn v97_a_rollback_after_the_watch_has_reverted_goes_no_further_by_itself() {
    let world = story("prod has two releases", &[CrashProd], "1.1.0", "");
    let request = Request::by("anna").comment("it crashes");
    let refusal = ready(world.project().roll_back(Place { landscape: "prod", name: "cart" }, None, &request))
        .unwrap_err()
        .to_string();
    assert!(refusal.contains("has already rolled") && refusal.contains("--version"), "{refusal}");
}

#[test]
fn v78_a_rollback_names_the_stages_that_have_the_version() {
    let world = story("prod has a sibling", &[], "1.1.0", "");
    assert_eq!(world.ask(None).warnings, [""; 0]);

    let world = story("prod has a sibling", &[], "1.1.0", "");
    world.play(&[Approve]);
    let warnings = world.ask(None).warnings;
    assert!(matches!(&warnings[..], [only] if only.contains("`konfidence rollback cart --to qa -m REASON -n shop`")));
}
