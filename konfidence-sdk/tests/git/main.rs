//! Promotion through git, in memory.

#![allow(clippy::unwrap_used, reason = "what fails in a helper fails its test")]

mod world;

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::executor::block_on;
use konfidence_sdk::assembly::{self, Assembly};
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::git::Git;
use konfidence_sdk::kernel::{Reconciler, Runner};
use konfidence_sdk::registry::FakeCryptography;
use konfidence_sdk::types::{Stage, VectorPromotion, VectorTemplate};
use proptest::prelude::*;
use serde_json::json;
use world::{World, remote};

const CLOSED: &str = r#"{"policies": {}, "digest": "a"}"#;

#[test]
fn v2_a_tag_that_has_moved_is_not_committed() {
    let world = World::new(&json!({}));
    let image = "registry.example/shop/web".parse().unwrap();
    world.registry.insert_image(&image, "sha-1", "first");
    world.create::<VectorTemplate>(&json!({"uploadTarget": "registry.example/shop/vector", "components": [{"name": "registry.example/shop/web:sha-1"}]}));
    world.patch::<VectorTemplate>(&json!({"metadata": {"annotations": {"konfidence.cloud/mode": "assemble", "konfidence.cloud/record-tags": "true"}}}));
    let assembly = Assembly::new(
        Arc::new(world.registry.clone()),
        Arc::new(FakeCryptography::default()),
        assembly::Settings::default(),
    );
    let assembly = Reconciler::over(assembly, world.store.clone(), world.clock.clone(), Arc::new(NoEvents));
    block_on(Runner::new(&assembly, world.store.clone()).run_until_idle()).unwrap();
    world.patch::<Stage>(&json!({"spec": {"vector": world.get::<VectorTemplate>()["status"]["latestVector"]}}));
    for (content, in_git, text) in [("second", "v1", "has moved"), ("first", "sha-1", "yet to fetch")] {
        world.registry.insert_image(&image, "sha-1", content);
        world.run(1);
        world.expect(in_git, "v1", text);
    }
}

#[test]
fn v7_a_push_without_an_answer_cannot_arrive_after_an_abort() {
    let world = World::new(&json!({}));
    *world.host.held.lock().unwrap() = Some(Vec::new());
    world.promote("v2");
    world.expect("v1", "v1", "no answer");
    let late = world.host.held.lock().unwrap().take().unwrap();
    world.abort();
    assert_eq!(block_on(world.host.push(&remote(), &late[0])), Ok(None));
}

#[test]
fn v8_a_persons_value_stays_until_it_is_overwritten_or_adopted() {
    let world = World::new(&json!({}));
    world.edit("fix");
    world.promote("v2");
    world.expect("fix", "v1", "konfidence promote to-dev git//versions:web=fix");
    world.annotate("drift-correction", Some("now"));
    world.expect("v2", "v1", "");
    world.edit("fix");
    world.abort();
    world.expect("fix", "v1", "another writer");
    world.promote("fix");
    world.sync(&json!({}));
    world.expect("fix", "fix", "");
}

#[test]
fn v10_a_target_needs_the_admins_entry() {
    for (settings, text) in [
        (json!({"branch": "prod"}), "may not write the branch prod"),
        (json!({"fields": [{"component": "web", "file": "devil.yaml"}]}), "may not write devil.yaml"),
        (json!({"fields": [{"component": "web", "file": "dev/../a"}]}), "plain path"),
        (json!({"message": "{tag}"}), "unknown placeholder"),
        (json!({"observe": ["Deployment/bank/web"]}), "may not observe"),
        (json!({"url": "git@git.example:deploy.git"}), "write https://git.example/deploy"),
    ] {
        World::new(&settings).expect("v1", "", text);
    }
}

#[test]
fn v11_v12_a_pull_request_outlasts_a_freeze_but_not_an_edit() {
    let world = World::new(&json!({"pullRequest": true}));
    world.promote("v2");
    world.annotate("mark", Some(CLOSED));
    world.run(86_400);
    world.expect("v1", "v1", "pulls/1 waits for its merge");
    assert_eq!(world.host.gates.lock().unwrap().last(), Some(&false));
    world.edit("fix");
    world.run(1);
    assert_eq!(world.host.git.open_pull_requests(), []);
}

#[test]
fn v13_v14_v15_only_this_attempts_evidence_counts() {
    let out_of_sync = |is_leftover| json!({"sync": {"status": "OutOfSync"}, "resources": [{"status": "OutOfSync", "requiresPruning": is_leftover}]});
    // The status after the commit, and a quarter of an hour later the tag in git, the active one, and what the Stage says.
    for (status, in_git, active, text) in [
        (json!({}), "v2", "v2", "/commit/"),
        (out_of_sync(true), "v2", "v2", ""),
        (json!({"resources": [{"status": "OutOfSync", "kind": "Application"}]}), "v2", "v2", ""),
        (out_of_sync(false), "v1", "v1", "out of sync"),
        (json!({"sync": {"revision": format!("{:040}", 1)}}), "v2", "v1", "yet to fetch"),
        (json!({"sync": {"comparedTo": {"source": {"path": "old"}}}}), "v2", "v1", "has changed since"),
        (json!({"sync": {"status": "Unknown", "revision": "main"}}), "v1", "v1", "cannot be compared"),
        (json!({"sync": {"status": "Unknown"}, "health": {"status": "Degraded"}}), "v1", "v1", "is Degraded"),
        (json!({"reconciledAt": "0"}), "v1", "v1", "not been assessed"),
        (json!({"summary": {"images": ["web:v1"]}}), "v2", "v1", "unconfirmed"),
        (json!({"health": {"status": "Suspended"}}), "v2", "v1", "paused"),
        (json!({"health": {"status": "Degraded"}}), "v1", "v1", "Degraded"),
        (json!({"operationState": {"phase": "Failed"}}), "v1", "v1", "failed to sync"),
        (
            json!({"operationState": {"phase": "Failed", "syncResult": {"revision": format!("{:040}", 1)}}}),
            "v2",
            "v2",
            "",
        ),
    ] {
        let world = World::new(&json!({}));
        world.promote("v2");
        world.sync(&status);
        world.run(900);
        world.expect(in_git, active, text);
    }
}

#[test]
fn v14_what_is_red_briefly_or_from_before_is_not_reverted() {
    let degraded = json!({"health": {"status": "Degraded"}});
    for (before, seconds) in [(&json!({}), 40), (&degraded, 900)] {
        let world = World::new(&json!({}));
        world.sync(before);
        world.promote("v2");
        world.sync(&degraded);
        world.run(seconds);
        world.expect("v2", "v1", "Degraded");
    }
}

#[test]
fn v17_v18_a_database_is_reverted_only_by_a_person() {
    let world = World::new(
        &json!({"fields": [{"component": "web", "file": "dev/values.yaml", "path": "tag", "image": "postgres"}]}),
    );
    world.create::<VectorTemplate>(&json!({"uploadTarget": "registry.example/shop/vector", "components": []}));
    world.patch::<VectorTemplate>(&json!({"metadata": {"annotations": {"konfidence.cloud/record-tags": "true"}}}));
    world.create::<VectorPromotion>(&json!({
        "vectorPromotionConfigName": "to-dev", "vector": "git//versions:web=v2", "sequence": 1,
        "source": {"kind": "VectorTemplate", "name": "dev"}, "target": {"kind": "Stage", "landscape": "dev", "name": "dev"},
    }));
    let is_left_out = || world.get::<VectorTemplate>()["status"].to_string().contains("LeftOut");
    world.promote("v2");
    world.sync(&json!({"operationState": {"phase": "Failed"}}));
    world.expect("v2", "v1", "the failed version still runs");
    world.annotate("promoted-by", Some("shop/dev"));
    assert!(!is_left_out());
    world.abort();
    assert!(is_left_out());
    world.expect("v1", "v1", "is not back yet");
    world.sync(&json!({"summary": {"images": ["postgres:v1"]}}));
    world.expect("v1", "v1", "has returned");
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn v6_v8_v13_hold_with_crashes_stale_caches_and_late_pushes(
        events in prop::collection::vec((0..12, prop::array::uniform3(prop_oneof![Just(0), 1..30u64])), 20),
    ) {
        let world = World::new(&json!({}));
        let mut synced = BTreeSet::from([world.tag()]);
        let mut allowed = synced.clone();
        let (mut wanted, mut is_closed, mut foreign, mut late) = (world.tag(), false, None, Vec::new());
        for (number, (event, lags)) in events.into_iter().enumerate() {
            world.lags.set(Some(lags));
            let before = [world.tag(), world.active()];
            match event {
                0..3 => {
                    wanted = format!("n{number}");
                    world.promote(&wanted);
                }
                3 | 4 => {
                    synced.insert(world.tag());
                    world.sync(&json!({}));
                }
                5 => world.sync(&json!({"operationState": {"phase": "Failed"}, "summary": {"images": []}})),
                6 => world.abort(),
                7 => {
                    is_closed = !is_closed;
                    world.annotate("mark", is_closed.then_some(CLOSED));
                }
                8 | 9 => {
                    let mut held = world.host.held.lock().unwrap();
                    *held = held.take().map(|pushes| late.extend(pushes)).is_none().then(Vec::new);
                }
                10 if number > 12 => world.edit(foreign.insert(format!("fix{number}"))),
                _ => late.drain(..).for_each(|commit| _ = block_on(world.host.git.push(&remote(), &commit))),
            }
            allowed.extend((!is_closed).then(|| wanted.clone()));
            prop_assert!(foreign.as_ref().map_or(allowed.contains(&world.tag()), |foreign| *foreign == world.tag()));
            for tag in world.seen.take() {
                let is_release = tag == wanted && allowed.contains(&tag) && foreign.is_none();
                prop_assert!(tag == before[0] || (tag == before[1] && foreign.is_none()) || is_release, "a stale controller wrote {tag}");
            }
            prop_assert!(synced.contains(&world.active()));
        }
    }
}
