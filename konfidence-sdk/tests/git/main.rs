//! Promotion through git, in memory.

#![allow(clippy::unwrap_used, reason = "what fails in a helper fails its test")]

mod approvers;
mod generated;
mod host;
mod limited;
mod onboarding;
mod operations;
mod outlook;
mod patterns;
mod phases;
mod proposals;
mod search;
mod statuses;
mod team_policies;
mod teams;
mod test_project;
mod world;
mod writes;

use std::collections::BTreeSet;
use std::sync::Arc;

use futures::executor::block_on;
use host::{FILE, remote};
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::git::Git;
use konfidence_sdk::kernel::{Reconciler, Runner};
use konfidence_sdk::registry::FakeCryptography;
use konfidence_sdk::store::{Key, Namespace, ObjectStore, Patch};
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk::types::{Landscape, Stage, VectorPromotion, VectorTemplate};
use konfidence_sdk_assembly::{self as assembly, Assembly};
use konfidence_sdk_git::kinds::Application;
use proptest::prelude::*;
use serde_json::json;
use world::World;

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
        assembly::AssemblySettings::default(),
    );
    let assembly = Reconciler::over(assembly, world.store.clone(), world.clock.clone(), Arc::new(NoEvents));
    block_on(Runner::new(&assembly, world.store.clone()).run_until_idle()).unwrap();
    world.patch::<Stage>(&json!({"spec": {"vector": world.get::<VectorTemplate>()["status"]["latestVector"]}}));
    for (content, in_git, text) in
        [("second", "v1", "points to a different digest"), ("first", "sha-1", "has not fetched")]
    {
        world.registry.insert_image(&image, "sha-1", content);
        world.run(1);
        world.expect(in_git, "v1", text);
    }
}

#[test]
fn v7_a_push_without_an_answer_cannot_arrive_after_an_abort() {
    let world = World::new(&json!({}));
    world.host.state().held = Some(Vec::new());
    world.promote("v2");
    world.expect("v1", "v1", "no answer");
    let late = world.host.state().held.take().unwrap();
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
    world.expect("fix", "v1", "someone other than Konfidence");
    world.host.state().is_down = true;
    world.promote("fix");
    world.expect("fix", "v1", "the host is down");
    world.host.state().is_down = false;
    world.run(40);
    world.sync(&json!({}));
    world.expect("fix", "fix", "");
}

#[test]
fn v10_a_target_needs_the_admins_entry() {
    for (settings, text) in [
        (json!({"branch": "prod"}), "no permission to write the branch prod"),
        (json!({"fields": [{"component": "web", "file": "devil.yaml"}]}), "no permission to write devil.yaml"),
        (json!({"fields": [{"component": "web", "file": "dev/../a"}]}), "must be relative"),
        (json!({"message": "{tag}"}), "unknown placeholder"),
        (json!({"observe": ["Deployment/bank/web"]}), "no permission to observe"),
        (json!({"url": "git@git.example:deploy.git"}), "write https://git.example/deploy"),
    ] {
        World::new(&settings).expect("v1", "", text);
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

#[test]
fn v18_a_failed_watch_downgrades_no_database_and_no_chart() {
    let database = json!({"component": "web", "file": FILE, "path": "tag", "image": "postgres"});
    let chart = json!({"component": "web", "file": FILE, "path": "tag", "value": "{version}"});
    for field in [database, chart] {
        let world = World::new(&json!({"fields": [field]}));
        world.patch::<Application>(&json!({"spec": {"source": {"path": "dev"}}}));
        world.promote("v2");
        world.sync(&json!({"summary": {"images": ["postgres:v2"]}}));
        world.create::<VectorPromotion>(&json!({
            "vectorPromotionConfigName": "to-dev", "vector": "git//versions:web=v1", "sequence": 1,
            "source": {"kind": "VectorTemplate", "name": "dev"}, "target": {"kind": "Stage", "landscape": "dev", "name": "dev"},
        }));
        world.patch::<VectorPromotion>(&json!({"metadata": {"annotations": {"konfidence.cloud/rollback": "a check", "konfidence.cloud/automatic": "true"}}}));
        world.annotate("promoted-by", Some("shop/dev"));
        world.promote("v1");
        world.expect("v2", "v2", "could lose data");
        world.annotate("drift-correction", Some("now"));
        world.expect("v1", "v2", "");
    }
}

#[test]
fn v8_a_persons_value_stays_when_its_file_moves() {
    let world = World::new(&json!({}));
    world.host.git.commit("main", "dev/moved.yaml", "tag: fix");
    world.retarget(&json!({"fields": [{"component": "web", "file": "dev/moved.yaml", "path": "tag"}]}));
    world.promote("v2");
    world.expect("v1", "v1", "git//versions:web=fix");
    assert_eq!(world.host.git.file("main", "dev/moved.yaml").unwrap(), "tag: fix");
}

#[test]
fn v5_v10_v15_stages_share_no_field_and_no_evidence() {
    let other_field = json!({"fields": [{"component": "web", "file": "dev/prod.yaml", "path": "tag"}]});
    let other_object = json!({"observe": ["Application/shop/prod"], "fields": [{"component": "www", "file": FILE, "path": "\"tag\""}]});
    for (settings, in_git, text) in [
        (other_object, "v1", "and the stage prod both keep their version"),
        (other_field, "v2", "is also observed for the stage prod"),
    ] {
        let world = World::new(&json!({}));
        let mut target = world.get::<DeploymentTarget>()["spec"].take();
        json_patch::merge(&mut target["git"], &settings);
        world
            .store
            .insert_raw::<DeploymentTarget>(json!({"metadata": {"namespace": "prod", "name": "git"}, "spec": target}))
            .unwrap();
        world.put::<Landscape>(
            json!({"metadata": {"namespace": "shop", "name": "prod"}, "spec": {}, "status": {"namespace": "prod"}}),
        );
        world.promote("v2");
        world.sync(&json!({}));
        world.expect(in_git, "v1", text);
    }
}

#[test]
fn v10_a_label_does_not_make_a_namespace_a_projects_own() {
    let world = World::new(&json!({}));
    let mut own = json!(*block_on(world.store.get(&Key::<Namespace>::cluster("shop"))).unwrap().unwrap());
    world
        .store
        .insert_raw::<Namespace>(json!({"metadata": {"name": "bank", "annotations": own["metadata"]["annotations"]}}))
        .unwrap();
    let before = serde_json::from_value(own.clone()).unwrap();
    own["metadata"]["labels"]["konfidence.cloud/parent"] = "bank".into();
    let patch = Patch::<Namespace>::edit(&before, |it| *it = serde_json::from_value(own).unwrap());
    block_on(world.store.patch(&Key::cluster("shop"), &patch)).unwrap();
    world.promote("v2");
    world.expect("v1", "v1", "no Landscape of the project bank");
}

#[test]
fn v17_the_reason_of_a_revert_closes_no_issue() {
    let world = World::new(&json!({}));
    world.promote("v2");
    let abort = json!({"vector": "git//versions:web=v2", "reason": "did not fix #1, closes https://h/o/r/issues/2", "who": "anna"});
    world.annotate("aborted", Some(&abort.to_string()));
    let message = world.host.state().last_message.replace("\n ", " ");
    assert!(message.ends_with("did not fix # 1, closes https://h/o/r/issues/ 2"));
}

#[test]
fn a_record_of_da94e222_goes_on_in_each_phase() {
    let release = |tag: &str, has_run: bool, aborted: Option<&str>| {
        json!({"id": "ID", "vector": format!("git//versions:web={tag}"), "values": {"dev/values.yaml tag": tag}, "changed": ["web"],
            "commit": "", "link": "https://git.example/deploy/commit/1", "fetchedBy": [], "workingSince": null, "degradedSince": null,
            "before": {"Application shop/dev": {"attempt": "", "wasDegraded": false, "drifting": []}}, "nudged": null,
            "hasRun": has_run, "aborted": aborted})
    };
    let pending = json!({"phase": "Pushing", "release": release("v2", false, None), "parent": format!("{:040}", 2),
        "replaced": {"dev/values.yaml tag": "v1"}, "message": "as recorded", "branch": "b", "number": null});
    for (committed, pending) in [(release("v2", false, None), json!(null)), (release("v1", true, None), pending)] {
        let world = World::new(&json!({}));
        world.annotate("mark", Some(CLOSED));
        world.promote("v2");
        let id = world.get::<Stage>()["status"]["latestVectorDeploymentRef"]["name"].take();
        let active = world.get::<Stage>()["status"]["active"]["vectorDeployment"].take();
        let mut record = json!({"serial": 9, "versions": {}, "committed": committed, "pending": pending, "edit": null});
        if record["pending"].is_null() {
            record["committed"]["id"] = id;
            world.edit("v2");
        } else {
            (record["committed"]["id"], record["pending"]["release"]["id"]) = (active, id);
        }
        world.patch::<DeploymentTarget>(&json!({"status": {"git": record.to_string()}}));
        world.annotate("mark", None);
        world.sync(&json!({}));
        world.expect("v2", "v2", "/commit/");
        assert_eq!(world.host.state().last_message == "as recorded", !record["pending"].is_null());
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    #[ignore = "slow, so `cargo xtask test` runs it"]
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
                    let held = &mut world.host.state().held;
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

#[test]
fn v50_a_record_that_does_not_parse_is_kept_until_a_person_rebuilds_it() {
    use konfidence_sdk::clock::Clock;
    use konfidence_sdk::types::delivery::DeploymentTarget;

    let world = World::new(&json!({}));
    world.patch::<DeploymentTarget>(&json!({"status": {"git": r#"{"serial": "#}}));
    world.promote("v2");
    world.expect("v1", "v1", "rebuild the state from git with `konfidence resume stage/dev`");
    assert_eq!(world.get::<DeploymentTarget>()["status"]["git"], r#"{"serial": "#);
    world.annotate("drift-correction", Some(&world.clock.now().to_string()));
    world.sync(&json!({}));
    world.expect("v2", "v2", "");
}
