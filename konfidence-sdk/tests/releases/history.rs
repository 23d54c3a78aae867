//! The history of a Stage.

use konfidence_sdk_history::{outcome, serving_at, totals};
use konfidence_types::history::{Release, StageHistory};
use konfidence_types::policy::GateRecord;

use super::world::*;

const NAME: &str = "stage.eu.prod";

fn releases(world: &mut World) -> Vec<Release> {
    world.settle();
    serde_json::from_value(world.get::<StageHistory>(NAME)["spec"]["releases"].clone()).unwrap()
}

fn delete_promotions(world: &World, vectors: &[String]) {
    for promotion in
        world.all::<VectorPromotion>().iter().filter(|it| vectors.iter().any(|vector| it["spec"]["vector"] == *vector))
    {
        world.delete::<VectorPromotion>(promotion["metadata"]["name"].as_str().unwrap());
    }
}

#[test]
fn h1_a_release_takes_two_writes_and_outlives_its_promotion() {
    let mut world = World::with("gates: [{name: stop, freeze: {}}, {name: vote, approvals: {required: 1}}]");
    let before = world.revision();
    world.promote(2, "anna", "the autumn menu");
    world.approve("ben").unwrap();
    world.overrule("stop");
    delete_promotions(&world, &[vector(2)]);
    world.restart();
    let it = releases(&mut world).remove(0);
    assert_eq!(
        json!([it.vector, it.previous, it.requested_by, it.reason, it.approved_by, it.overrides, it.served_at, it.gap]),
        json!([vector(2), vector(1), "anna", "the autumn menu", ["ben"], [{"by": "olga", "gates": ["stop"], "reason": "a hotfix"}], "2026-09-01T06:00:04Z", ""])
    );
    assert_eq!(world.store.collection::<StageHistory>().events_after(before).unwrap().len(), 2);
}

#[test]
fn h2_h6_h7_aborts_and_rollbacks_are_failures_and_an_aborted_vector_never_served() {
    let mut world = World::with("rollout: {steps: [{traffic: 10, duration: 10m}]}");
    world.publish("prod", 2);
    world.wait(59);
    world.abort().unwrap();
    world.wait(60);
    world.retry().unwrap();
    world.wait(900);
    world.roll_back();

    let all = releases(&mut world);
    assert_eq!(outcomes(&all), ["Served", "RolledBack", "Aborted", "Served"]);
    assert_eq!([&*all[0].reason, &all[2].failure], ["it burns", "the rollout was aborted by anna: it looks wrong"]);
    let at = |time| serving_at(&all, format!("2026-09-01T{time}:00Z").parse().unwrap()).map(|it| it.vector.clone());
    assert_eq!(["05:00", "06:01", "06:15", "06:20"].map(at), [None, Some(vector(1)), Some(vector(2)), Some(vector(1))]);
    let sums = totals(&all, jiff::Timestamp::MIN);
    assert_eq!([sums.changes, sums.failures, sums.restore_count, sums.restore_seconds], [3, 2, 2, 60 + 300]);
    assert_eq!(world.get::<StageHistory>(NAME)["spec"]["totals"], json!(sums));
}

#[test]
fn h2_g30_a_promotion_of_an_earlier_vector_is_a_rollback_that_the_next_one_does_not_undo() {
    let mut world = World::new();
    for version in [1, 2, 3, 4, 2] {
        world.publish("prod", version);
    }
    assert_eq!(outcomes(&releases(&mut world))[..2], ["Served", "RolledBack"]);
    assert_eq!(world.roll_back_to(None).unwrap().promotion.spec.vector, vector(1));
}

#[test]
fn h3_what_was_missed_is_filled_in_or_marked_as_a_gap() {
    let mut world = World::new();
    world.publish("prod", 1);
    world.down = vec!["history"];
    (2..5).for_each(|version| world.publish("prod", version));
    delete_promotions(&world, &[vector(2)]);
    world.down.clear();
    let all = releases(&mut world);
    assert_eq!(all.iter().map(|it| it.vector.clone()).collect::<Vec<_>>(), [4, 3, 1].map(vector));
    assert_has(&all[1].gap, "changed 1 more time before this");
}

#[test]
fn h4_the_oldest_releases_make_room() {
    let mut world = World::new();
    world.publish("prod", 1);
    let full = vec![releases(&mut world).remove(0); 200];
    world.write::<StageHistory>(NAME, json!({"spec": {"releases": full}}));
    world.publish("prod", 2);
    let all = releases(&mut world);
    assert_eq!((all.len(), &all[0].vector), (200, &vector(2)));
    assert_has(&all[199].gap, "no longer fit");
}

fn outcomes(all: &[Release]) -> Vec<&'static str> {
    (0..all.len()).map(|at| outcome(all, at)).collect()
}

fn served_now(world: &mut World, seconds_ago: i64) -> Option<String> {
    let time = konfidence_sdk::clock::Clock::now(&world.clock) - jiff::SignedDuration::from_secs(seconds_ago);
    serving_at(&releases(world), time).map(|it| it.vector.clone())
}

#[test]
fn h9_only_the_votes_and_overrides_that_counted_are_named_and_so_is_a_lift() {
    let mut world = World::with(
        "gates: [{name: stop, freeze: {}, overriders: {groups: [on-call]}}, {name: vote, approvals: {required: 1, excludeRequester: true}}]",
    );
    world.promote(2, "anna", "now");
    let attempt = world.newest().metadata.uid;
    for (name, fields) in [
        ("anna", "type: Vote, author: {name: anna}"),
        ("eve", "type: Override, author: {name: eve}, gates: [stop], duration: 1h"),
        ("olga", "type: Override, author: {name: olga, groups: [on-call]}, gates: [stop], duration: 1h, vector: '2'"),
    ] {
        let mut spec = json!({"stage": "eu/prod", "vector": vector(2), "attempt": attempt, "reason": "why"});
        json_patch::merge(&mut spec, &yaml(fields));
        world.write::<GateRecord>(name, json!({"spec": spec}));
    }
    world.approve("ben").unwrap();
    let it = releases(&mut world).remove(0);
    assert_eq!(
        json!([it.approved_by, it.overrides]),
        json!([["ben"], [{"by": "olga", "gates": ["stop"], "reason": "why"}]])
    );
    world.lift("main");
    let lift = &world.get::<StageHistory>(NAME)["spec"]["lifts"][0];
    assert_eq!([&lift["policy"], &lift["by"]], ["main", "olga"]);
}

#[test]
fn h2_h9_an_abort_that_was_missed_is_kept_and_the_next_vector_replaces_the_one_that_served() {
    let mut world = World::with("rollout: {steps: [{traffic: 10, duration: 1m}]}");
    world.down = vec!["history"];
    world.publish("prod", 2);
    world.abort().unwrap();
    world.publish("prod", 3);
    world.wait(120);
    world.down.clear();
    world.promote(2, "anna", "once more");
    let all = releases(&mut world);
    assert_eq!(outcomes(&all), ["Promoted", "Served", "Aborted", "Served"]);
    assert_eq!((&all[1].previous, all[0].rollback), (&vector(1), false));
}

#[test]
fn h2_the_return_to_the_serving_vector_after_an_abort_is_no_rollback_and_replaces_nothing() {
    let mut world = World::with("rollout: {steps: [{traffic: 10, duration: 1m}]}");
    world.publish("prod", 2);
    world.abort().unwrap();
    world.promote(1, "anna", "as it was");
    let all = releases(&mut world);
    assert_eq!((outcomes(&all), &*all[0].previous, all[0].rollback), (vec!["Served", "Aborted", "Served"], "", false));
}

#[test]
fn h6_no_vector_is_named_for_a_time_at_which_it_may_not_have_served() {
    let mut world = World::new();
    world.policy("main", "rollout: {steps: [{traffic: 0, duration: 1m}]}");
    world.publish("prod", 1);
    assert_eq!(served_now(&mut world, 0), None);
    world.wait(100);
    world.down = vec!["history"];
    for version in [2, 3] {
        world.publish("prod", version);
        world.wait(100);
    }
    world.down.clear();
    assert_eq!([230, 120, 0].map(|ago| served_now(&mut world, ago)), [Some(vector(1)), None, Some(vector(3))]);
    world.delete::<Stage>("prod");
    world.wait(10);
    assert_eq!([20, 0].map(|ago| served_now(&mut world, ago)), [Some(vector(3)), None]);
}

#[test]
fn h4_a_restored_stage_waits_for_its_history() {
    for is_restored in [true, false] {
        let mut world = World::new();
        (1..3).for_each(|version| world.publish("prod", version));
        let (stage, history) = (world.get::<Stage>("prod"), world.get::<StageHistory>(NAME));
        world.delete::<Stage>("prod");
        world.delete::<StageHistory>(NAME);
        world.write::<Stage>(
            "prod",
            json!({"metadata": {"annotations": stage["metadata"]["annotations"]}, "spec": stage["spec"]}),
        );
        world.wait(600);
        assert_eq!(world.get::<StageHistory>(NAME), Value::Null);
        if is_restored {
            world.write::<StageHistory>(NAME, json!({"spec": history["spec"]}));
        }
        world.wait(HOUR);
        assert_eq!(releases(&mut world).len(), if is_restored { 2 } else { 1 });
    }
}
