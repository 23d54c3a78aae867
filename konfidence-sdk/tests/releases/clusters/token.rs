//! What somebody gains who has the token of an agent, and writes all that it may write.

use konfidence_sdk::delivery::vector_id;
use konfidence_sdk::store::ObjectStore;
use konfidence_sdk_delivery::remote::Tethered;
use konfidence_types::cluster::Anchor;
use konfidence_types::delivery::VectorDeployment;

use super::remote;
use crate::releases::checks::{QUERY, prometheus};
use crate::releases::world::*;

fn report_as_served(world: &World, versions: &[u32]) {
    let vectors: Vec<_> = versions.iter().copied().map(vector).collect();
    world.write::<Stage>("prod", json!({"status": {"vectorHistory": vectors}}));
}

#[test]
fn l26_a_failed_watch_goes_back_to_the_vector_that_the_hub_has_recorded() {
    let mut world = remote();
    let rollout = format!("rollout: {{watch: {{checks: [it], duration: 10m}}, checks: [{{name: it, {QUERY}}}]}}");
    world.policy("main", &rollout);
    world.answer(prometheus(|_| "0"));
    world.release(2);
    report_as_served(&world, &[2, 7, 1]);
    world.answer(prometheus(|_| "1"));
    world.live(300);
    assert_eq!(world.state(), (1, 1, 100));
}

/// D102, L26
#[test]
fn a_reported_vector_is_no_target_of_a_rollback_and_passes_no_gate() {
    let mut world = remote();
    (2..4).for_each(|version| world.release(version));
    world.policy("main", "gates: [{name: ticket, reported: {users: [ci]}}]");
    report_as_served(&world, &[3, 7, 1]);
    assert_has(&world.roll_back_to(Some("7")).unwrap_err(), "choose one of 2, 1, or use");

    world.promote(7, "olga", "");
    let rollback = json!({"metadata": {"annotations": {"konfidence.cloud/rollback": "it has served"}}});
    world.write::<VectorPromotion>(world.newest().metadata.name.as_ref().unwrap(), rollback);
    world.live(60);
    assert_eq!(world.state().1, 3);
    assert_eq!(world.roll_back_to(None).unwrap().promotion.spec.vector, vector(2));
}

#[test]
fn l26_an_aborted_vector_does_not_count_as_served_if_the_agent_says_that_it_is_active() {
    let mut world = remote();
    world.policy("main", "rollout: {steps: [{traffic: 10, approval: true}]}");
    world.release(2);
    world.abort().unwrap();
    world.live(10);
    world.down.push("agent");
    let generation = world.get::<Stage>("prod")["metadata"]["generation"].clone();
    world.write::<Stage>("prod", json!({"status": {"active": {"vector": vector(2), "stageGeneration": generation}}}));
    world.promote(3, "olga", "");
    assert_eq!(world.roll_back_to(None).unwrap().promotion.spec.vector, vector(1));
}

#[test]
fn l26_a_stage_from_before_the_record_can_be_rolled_back() {
    let mut world = remote();
    world.release(2);
    world.annotate("activated", &Value::Null);
    assert_eq!(world.roll_back_to(None).unwrap().promotion.spec.vector, vector(1));
}

#[test]
fn l27_the_cluster_takes_no_vector_from_the_status_or_from_a_child() {
    let mut world = remote();
    report_as_served(&world, &[1, 7]);
    world.release(2);
    assert_eq!(world.get::<Anchor>("stage.prod")["spec"]["vectorHistory"], json!([vector(2), vector(1)]));

    let tethered = Tethered::to_hub(world.store.clone(), "eu");
    let is_followed = |version| {
        let id = vector_id("prod", &vector(version), 9);
        world.write::<VectorDeployment>(&id, json!({"spec": {"vector": vector(version)}}));
        block_on(tethered.get(&world.key::<VectorDeployment>(&id))).is_ok()
    };
    assert_eq!([1, 7].map(is_followed), [true, false]);

    world.write::<Stage>("prod", json!({"status": {"active": {"vector": vector(7)}}}));
    world.live(10);
    assert_eq!((world.state().0, world.anchored().answering), (2, vec![vector(2)]));
}

#[test]
fn l36_reports_of_a_crash_take_a_stage_back_only_once() {
    let mut world = remote();
    (2..4).for_each(|version| world.release(version));
    for _ in 0..2 {
        let stage = world.get::<Stage>("prod");
        let mut conditions = stage["status"]["conditions"].as_array().unwrap().clone();
        let mut report = conditions.iter().find(|it| it["type"] == "Ready").unwrap().clone();
        json_patch::merge(&mut report, &yaml("type: WatchFailed, reason: RollBack"));
        conditions.push(report);
        world.write::<Stage>("prod", json!({"status": {"conditions": conditions}}));
        world.down.push("agent");
        world.renew("");
        world.wait(1);
        world.live(60);
        assert_eq!(world.state(), (2, 2, 100));
    }
}
