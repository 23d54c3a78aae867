//! The history of a Stage.

use konfidence_types::history::{Release, StageHistory};

use super::world::*;
use crate::history::{outcome, serving_at, totals};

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
    assert_eq!(
        (0..all.len()).map(|at| outcome(&all, at)).collect::<Vec<_>>(),
        ["Served", "RolledBack", "Aborted", "Served"]
    );
    assert_eq!([&*all[0].reason, &all[2].failure], ["it burns", "the rollout was aborted by anna: it looks wrong"]);
    let at = |time| serving_at(&all, format!("2026-09-01T{time}:00Z").parse().unwrap()).map(|it| it.vector.clone());
    assert_eq!(["05:00", "06:01", "06:15", "06:20"].map(at), [None, Some(vector(1)), Some(vector(2)), Some(vector(1))]);
    let sums = totals(&all, jiff::Timestamp::MIN);
    assert_eq!([sums.changes, sums.failures, sums.restore_count, sums.restore_seconds], [3, 2, 2, 60 + 300]);
    assert_eq!(world.get::<StageHistory>(NAME)["spec"]["totals"], json!(sums));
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
