//! Pull requests, their status and their merge.

use std::sync::Once;

use futures::FutureExt;
use futures::executor::block_on;
use konfidence_sdk::event::{Event, EventSink};
use konfidence_sdk::git::Git;
use konfidence_sdk::kernel::Runner;
use konfidence_sdk::store::{Key, MemoryStore, ObjectStore, Patch, Version};
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::delivery::DeploymentTarget;
use serde_json::json;

use crate::CLOSED;
use crate::host::{FILE, remote};
use crate::world::World;

#[test]
fn v11_v12_a_pull_request_outlasts_a_freeze_but_not_an_edit() {
    let world = World::new(&json!({"pullRequest": true}));
    world.promote("v2");
    world.annotate("mark", Some(CLOSED));
    world.run(86_400);
    world.expect("v1", "v1", "pulls/1 is waiting to be merged");
    assert_eq!(world.host.state().gates.last().map(|(_, are_open)| *are_open), Some(false));
    assert_ne!(world.host.state().cancellations, 0);
    world.edit("fix");
    world.run(1);
    assert_eq!(world.host.git.open_pull_requests(), []);
}

/// Returns a world whose pull request for `v2` is merged as soon as the host allows that.
fn awaiting_review() -> World {
    let world = World::new(&json!({"pullRequest": true, "autoMerge": true}));
    world.host.state().refuses_merges = true;
    world.promote("v2");
    world.run(30);
    world.expect("v1", "v1", "a review is missing");
    world.host.state().refuses_merges = false;
    world
}

#[test]
fn v24_only_our_own_head_is_merged_and_each_head_has_a_status() {
    // What another writer pushes to the branch, and then the tag in git, the status of the new head, and what the Stage says.
    for (file, text, in_git, status, says) in [
        (FILE, "tag: v2", "v2", true, ""),
        (FILE, "tag: v9", "v1", false, "changed the versions in this pull request"),
        (FILE, "tag: v2\nreplicas: 9", "v1", true, "merge it by hand"),
        ("dev/config.yaml", "", "v1", true, "merge it by hand"),
    ] {
        let world = awaiting_review();
        let branch = world.host.state().last_branch.clone();
        let head = world.host.git.commit(&branch, file, text);
        world.run(20);
        world.run(30);
        world.expect(in_git, "v1", says);
        assert_eq!(world.host.state().gates.last(), Some(&(head, status)));
    }
}

#[test]
fn v51_the_checks_of_each_head_get_thirty_seconds_to_start() {
    let world = World::new(&json!({"pullRequest": true, "autoMerge": true}));
    world.promote("v2");
    world.run(29);
    world.expect("v1", "v1", "30 seconds to start");
    let branch = world.host.state().last_branch.clone();
    world.host.git.commit(&branch, FILE, "tag: v2");
    for (seconds, in_git) in [(1, "v1"), (29, "v1"), (1, "v2")] {
        world.run(seconds);
        assert_eq!(world.tag(), in_git);
    }
    world.abort();
    assert_eq!(world.tag(), "v1", "a revert does not wait");
}

#[test]
fn v51_a_busy_host_is_asked_again_within_seconds() {
    let world = awaiting_review();
    world.host.state().busy_merges = 2;
    let (controller, _) = world.controllers();
    let mut runner = Runner::new(&controller, world.store.clone());
    for in_git in ["v1", "v1", "v2"] {
        futures::executor::block_on(runner.run_until_idle()).unwrap();
        assert_eq!(world.tag(), in_git);
        world.clock.advance(jiff::SignedDuration::from_secs(3));
    }
}

#[test]
fn v12_a_pull_request_that_is_reopened_is_not_green() {
    for is_closed_by_person in [true, false] {
        let world = World::new(&json!({"pullRequest": true}));
        world.promote("v2");
        let head = world.host.open_request().unwrap().head;
        if is_closed_by_person {
            _ = world.host.decline();
        } else {
            world.abort();
        }
        world.run(20);
        assert_eq!(world.host.state().gates.last(), Some(&(head, false)));
    }
}

#[test]
fn v24_a_draft_is_not_merged() {
    let world = awaiting_review();
    world.host.state().has_drafts = true;
    world.run(20);
    world.expect("v1", "v1", "is a draft");
    let draft = world.host.open_request();
    world.promote("v3");
    world.run(20);
    assert_eq!((world.host.open_request(), &*world.tag()), (draft, "v1"));
}

#[test]
fn v12_a_status_that_has_failed_is_shown_again() {
    let world = awaiting_review();
    let (controller, _) = world.controllers();
    let mut runner = konfidence_sdk::kernel::Runner::new(&controller, world.store.clone());
    world.patch::<konfidence_sdk::types::Stage>(
        &json!({"metadata": {"annotations": {"konfidence.cloud/mark": CLOSED}}}),
    );
    for is_refused in [true, false] {
        world.host.state().refuses_statuses = is_refused;
        world.clock.advance(jiff::SignedDuration::from_secs(20));
        futures::executor::block_on(runner.run_until_idle()).unwrap();
        assert_eq!(world.host.state().gates.last().unwrap().1, is_refused);
    }
}

#[test]
fn v11_a_deleted_pull_request_aborts_its_vector() {
    let world = awaiting_review();
    world.host.delete();
    world.run(20);
    world.expect("v1", "v1", "pulls/1 was deleted");
}

/// Retries the first abort before the controller's next pass.
struct QuickRetry(MemoryStore, Once);

impl EventSink for QuickRetry {
    fn emit(&self, event: Event) {
        let key = Key::<Stage>::new("shop", "dev");
        let retry = async {
            let version = Version::of(&*self.0.get(&key).await.unwrap().unwrap());
            let patch = Patch::new(version, json!({"metadata": {"annotations": {"konfidence.cloud/aborted": null}}}));
            self.0.patch(&key, &patch).await.unwrap()
        };
        if event.reason == "RolloutAborted" {
            self.1.call_once(|| _ = retry.now_or_never().unwrap());
        }
    }
}

#[test]
fn v11_a_retry_right_after_the_abort_opens_a_new_pull_request() {
    let world = awaiting_review();
    world.host.delete();
    let releases = world.controllers().0.with_events(QuickRetry(world.store.clone(), Once::new()));
    futures::executor::block_on(Runner::new(&releases, world.store.clone()).run_until_idle()).unwrap();
    world.run(20);
    world.run(30);
    world.expect("v2", "v1", "pulls/2");
}

#[test]
fn v24_a_number_means_nothing_in_another_repository() {
    let world = World::new(&json!({"pullRequest": true}));
    world.promote("v2");
    let mut record: serde_json::Value =
        world.get::<DeploymentTarget>()["status"]["git"].as_str().unwrap().parse().unwrap();
    record["pending"]["repository"][0] = "https://git.example/earlier".into();
    world.patch::<DeploymentTarget>(&json!({"status": {"git": record.to_string()}}));
    world.run(20);
    world.expect("v1", "v1", "pulls/2 is waiting");
}

#[test]
fn v52_the_branch_is_read_while_the_hosts_api_fails() {
    let limited = || {
        let world = World::new(&json!({"pullRequest": true}));
        world.promote("v2");
        world.host.state().has_rate_limit = true;
        world.run(20);
        world.expect("v1", "v1", "has a rate limit");
        world
    };
    let merged = limited();
    merged.host.merge();
    merged.sync(&json!({}));
    merged.expect("v2", "v2", "pulls/1");

    let edited = limited();
    edited.edit("fix");
    edited.run(20);
    let ledger = edited.get::<Stage>()["metadata"]["annotations"]["konfidence.cloud/versions"].to_string();
    assert!(ledger.contains("fix") && edited.host.open_request().is_some(), "{ledger}");
    edited.host.state().has_rate_limit = false;
    edited.run(20);
    assert_eq!(edited.host.open_request(), None);
}

#[test]
fn v17_a_release_that_has_failed_before_its_arrival_is_seen_is_reverted() {
    for settings in [json!({"pullRequest": true}), json!({})] {
        let world = World::new(&settings);
        world.host.state().held = settings["pullRequest"].is_null().then(Vec::new);
        world.promote("v2");
        // The merge, or the push without an answer, arrives and fails while the controllers do not look.
        world.host.merge();
        let late = world.host.state().held.take();
        if let Some(late) = late {
            block_on(world.host.push(&remote(), &late[0])).unwrap();
        }
        world.sync(&json!({"operationState": {"phase": "Failed"}}));
        world.run(20);
        world.host.merge();
        assert_eq!(world.tag(), "v1", "{settings}: {}", world.conditions());
    }
}

/// Returns what the Stage notes about the pull request that waits for a person.
fn awaited_merge(world: &World) -> serde_json::Value {
    let stage = world.get::<Stage>();
    let ledger = stage["metadata"]["annotations"]["konfidence.cloud/versions"].as_str().unwrap();
    serde_json::from_str::<serde_json::Value>(ledger).unwrap()["awaitedMerge"].take()
}

#[test]
fn v124_a_merge_is_awaited_only_behind_open_gates() {
    let world = World::new(&json!({"pullRequest": true}));
    world.promote("v2");
    let first = awaited_merge(&world);
    assert_eq!((&first["link"], &first["goesBack"]), (&json!("https://git.example/deploy/pulls/1"), &json!(false)));
    world.run(600);
    assert_eq!(awaited_merge(&world), first, "another time would be another notice");
    world.annotate("mark", Some(CLOSED));
    assert!(awaited_merge(&world).is_null());
    world.annotate("mark", None);
    world.host.merge();
    world.run(20);
    assert!(awaited_merge(&world).is_null());
    world.abort();
    assert_eq!(awaited_merge(&world)["goesBack"], true);
    _ = world.host.decline();
    world.run(20);
    assert!(awaited_merge(&world).is_null());
}

#[test]
fn v124_an_automatic_merge_is_awaited_once_it_is_overdue() {
    let due = awaited_merge(&awaiting_review())["due"].take();
    assert!(due.as_str().unwrap().starts_with("2027-01-04T10:15:"), "{due}");
}

#[test]
fn v129_an_unreadable_field_repeats_no_status() {
    for is_withdrawn in [false, true] {
        let world = World::new(&json!({"pullRequest": true}));
        world.promote("v2");
        world.host.git.commit("main", FILE, "other: v1");
        if is_withdrawn {
            world.abort();
        }
        let (controller, _) = world.controllers();
        let mut runner = Runner::new(&controller, world.store.clone());
        world.host.state().gates.clear();
        for _ in 0..5 {
            futures::executor::block_on(runner.run_until_idle()).unwrap();
            world.clock.advance(jiff::SignedDuration::from_secs(30));
        }
        let shown: Vec<_> = world.host.state().gates.iter().map(|(_, is_open)| *is_open).collect();
        assert_eq!(shown, [!is_withdrawn], "a new process posts it once");
    }
}
