//! One story for each rule of apps.

use futures::executor::block_on;
use konfidence_sdk::store::{ObjectStore, Query};
use konfidence_sdk::types::history::StageHistory;
use konfidence_sdk::types::policy::StagePolicy;
use serde_json::json;

use super::Fleet;

const READY: &str = "Ready=True";

fn cart(prod: &str) -> Fleet {
    Fleet::new(&["cart"], prod, false)
}

#[test]
fn v34_what_differs_at_first_waits_and_five_stay_on_offer() {
    let mut fleet = Fleet::before_the_first_pass(&["cart"], "", false);
    fleet.release("dev/cart", "2-ok");
    fleet.expect("staging/cart", "1-ok", "cart 2-ok was already in dev when");
    assert!(fleet.approve("staging/cart"));
    (3..9).for_each(|number| fleet.release("dev/cart", &format!("{number}-ok")));
    fleet.expect("staging/cart", "8-ok", READY);
    assert_eq!(fleet.waiting("prod/cart").len(), 5);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn v30_v33_a_hotfix_passes_a_freeze_and_is_not_overwritten() {
    let mut fleet = cart("approval: false");
    fleet.policy("staging", json!({"gates": [{"name": "holidays", "freeze": {"until": "2027-01-04T10:02:00Z"}}]}));
    fleet.release("staging/cart", "2-fix");
    fleet.expect("staging/cart", "2-fix", READY);
    fleet.expect("prod/cart", "1-ok", "has skipped gates");
    let histories = format!("{:?}", block_on(fleet.store.list(&Query::<StageHistory>::all())).unwrap().items);
    assert!(histories.contains("by someone (unverified)") && histories.contains("holidays"), "{histories}");
    fleet.release("dev/cart", "3-ok");
    fleet.expect("staging/cart", "2-fix", "dev did not have cart 2-fix");
    // The approver has not seen the second hotfix.
    fleet.commit("staging/cart", "2-more");
    assert!(fleet.approve("staging/cart"));
    fleet.wait(60);
    fleet.expect("staging/cart", "2-more", "dev did not have cart 2-more");
}

#[test]
fn v31_an_adopted_failure_stays_and_goes_no_further() {
    let mut fleet = cart("");
    fleet.release("dev/cart", "2-hook");
    fleet.expect("dev/cart", "2-hook", "has failed to sync; Konfidence does not revert this version");
    fleet.expect("staging/cart", "1-ok", READY);
    fleet.release("staging/cart", "2-bad");
    fleet.release("dev/cart", "3-staging");
    assert!(fleet.approve("staging/cart"));
    fleet.wait(140);
    fleet.expect("staging/cart", "3-staging", "would undo someone else's commit");
    fleet.roll_back("staging/cart").unwrap();
    fleet.wait(40);
    fleet.expect("staging/cart", "1-ok", READY);
}

#[test]
fn v23_an_adopted_failure_names_only_commits_that_its_applier_reads() {
    let mut fleet = cart("");
    for file in ["dev/base/config.yaml", "prod/base/config.yaml", "README.md"] {
        fleet.host.git.commit("main", file, "changed");
    }
    fleet.release("dev/cart", "2-bad");
    fleet.expect("dev/cart", "2-bad", "(change dev/base/config.yaml)");
    let said = fleet.says("dev/cart");
    assert!(!said.contains("prod/base") && !said.contains("README"), "{said}");
}

#[test]
fn v31_an_adoption_that_fails_a_check_is_not_reverted() {
    let mut fleet = cart("");
    let checks = json!([{"name": "tests", "reported": {"users": ["ci"]}}]);
    fleet.policy(
        "dev",
        json!({"rollout": {"steps": [{"traffic": 100, "checks": ["tests"], "timeout": "30s"}], "checks": checks}}),
    );
    fleet.release("dev/cart", "2-ok # $imagepolicy");
    fleet.expect("dev/cart", "2-ok", "does not revert it, because someone else committed it");
    fleet.expect("staging/cart", "1-ok", READY);
    assert!(fleet.roll_back("dev/cart").unwrap()[0].contains("another tool"));
    fleet.wait(40);
    fleet.expect("dev/cart", "1-ok", READY);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn v32_a_revert_withdraws_and_a_second_commit_needs_approval() {
    let mut fleet = cart("from: dev, pullRequest: true");
    fleet.release("dev/cart", "2-ok");
    fleet.expect("prod/cart", "1-ok", "is waiting to be merged");
    fleet.release("dev/cart", "1-ok");
    assert_eq!(fleet.host.open_request(), None);
    fleet.expect("prod/cart", "1-ok", READY);
    fleet.expect("staging/cart", "2-ok", "warning: the source stage dev has reverted");
    fleet.release("dev/cart", "2-ok");
    fleet.expect("prod/cart", "1-ok", "has reverted cart 2-ok in the past");
    assert_eq!(fleet.host.open_request(), None);
}

#[test]
fn v35_added_configuration_is_kept_but_holds_no_rollback() {
    let mut fleet = cart("from: dev, pullRequest: true");
    let amend = |fleet: &Fleet| fleet.host.git.commit(&fleet.host.state().last_branch, "config", "more");
    fleet.release("dev/cart", "2-ok");
    // By now the host is seldom asked, so the newer candidate comes first.
    fleet.wait(340);
    amend(&fleet);
    let first = fleet.host.open_request().unwrap();
    fleet.release("dev/cart", "3-ok");
    assert_eq!(fleet.host.git.open_pull_requests(), std::slice::from_ref(&first));
    fleet.host.squash(&first, "prod/cart");
    fleet.wait(60);
    amend(&fleet);
    assert!(fleet.roll_back("prod/cart").unwrap()[0].contains("only the versions"));
    fleet.wait(20);
    assert_eq!(fleet.host.state().comments, 1);
    fleet.host.squash(&fleet.host.open_request().unwrap(), "prod/cart");
    fleet.wait(40);
    fleet.expect("prod/cart", "1-ok", READY);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn v35_a_rollback_leaves_what_git_has_and_not_the_open_request() {
    let mut fleet = cart("from: dev, pullRequest: true");
    fleet.release("dev/cart", "2-ok");
    fleet.host.squash(&fleet.host.open_request().unwrap(), "prod/cart");
    fleet.wait(40);
    fleet.release("dev/cart", "3-ok");
    fleet.roll_back("prod/cart").unwrap();
    fleet.wait(20);
    let outcomes = |fleet: &Fleet| {
        let histories = block_on(fleet.store.list(&Query::<StageHistory>::all())).unwrap().items;
        let mut all = histories.iter().map(|history| &history.spec.releases);
        let releases = all.find(|releases| releases[0].rollback).unwrap();
        [1, 2].map(|index| konfidence_sdk_history::outcome(releases, index))
    };
    assert_eq!(outcomes(&fleet), ["Promoted", "Served"]);
    fleet.host.squash(&fleet.host.open_request().unwrap(), "prod/cart");
    fleet.wait(40);
    assert_eq!(outcomes(&fleet), ["Promoted", "RolledBack"]);
}

#[test]
fn v29_v38_a_lost_cluster_restarts_the_soak_of_the_same_app() {
    let mut fleet = cart("approval: false");
    fleet.policy("prod", json!({"gates": [{"name": "soak", "servedIn": [{"landscape": "staging", "for": "2m"}]}]}));
    fleet.release("dev/cart", "2-ok");
    fleet.lost.insert("staging");
    fleet.wait(200);
    fleet.expect("staging/cart", "2-ok", "Ready=Unknown");
    fleet.lost.clear();
    fleet.wait(110);
    fleet.expect("prod/cart", "1-ok", READY);
    fleet.wait(60);
    fleet.expect("prod/cart", "2-ok", READY);
}

#[test]
fn v37_v38_each_cluster_confirms_and_any_one_can_fail() {
    let mut fleet = cart("approval: false");
    fleet.paused.insert("us");
    fleet.release("dev/cart", "2-ok");
    fleet.expect("prod/cart", "2-ok", "in the cluster us has not fetched");
    fleet.paused.clear();
    fleet.release_approved("cart", "3-eu", &["staging", "prod"]);
    fleet.lost.insert("us");
    fleet.wait(100);
    fleet.expect("prod/cart", "2-ok", "in the cluster eu, Deployment shop/cart");
    fleet.release_approved("cart", "4-ok", &["staging"]);
    fleet.expect("prod/cart", "2-ok", "the cluster us does not answer");
    fleet.roll_back("prod/cart").unwrap();
    fleet.wait(10);
    fleet.expect("prod/cart", "1-ok", "Ready=Unknown");
}

#[test]
fn v27_an_image_that_is_seen_to_be_a_database_is_not_reverted() {
    let mut fleet = Fleet::new(&["ledger"], "", false);
    fleet.release_approved("ledger", "2-staging", &["staging"]);
    fleet.wait(120);
    fleet.expect("staging/ledger", "2-staging", "could lose data");
}

#[test]
fn v28_in_a_shared_application_each_apps_workloads_decide() {
    let mut fleet = Fleet::new(&["cart", "web"], "", true);
    fleet.release("staging/web", "2-bad");
    fleet.release("dev/cart", "2-ok");
    fleet.expect("staging/cart", "2-ok", READY);
    fleet.release("staging/web", "3-hook");
    fleet.release("dev/cart", "3-ok");
    fleet.wait(100);
    fleet.expect("staging/cart", "3-ok", "has failed to sync");
}

#[test]
fn v39_a_check_of_a_service_is_refused_for_another_cluster() {
    let mut fleet = cart("");
    let checks = json!([{"name": "answers", "http": {"service": "cart", "port": 80, "path": "/"}}]);
    fleet.policy("dev", json!({"rollout": {"steps": [{"traffic": 100, "checks": ["answers"]}], "checks": checks}}));
    let policies = format!("{:?}", block_on(fleet.store.list(&Query::<StagePolicy>::all())).unwrap().items);
    assert!(policies.contains("runs in another cluster"), "{policies}");
    fleet.release("dev/cart", "2-ok");
    fleet.expect("staging/cart", "1-ok", READY);
}

#[test]
fn v36_at_rest_more_apps_send_no_more_requests() {
    let [one, three] = [&["cart"][..], &["cart", "ledger", "web"]].map(|apps| {
        let mut fleet = Fleet::new(apps, "", false);
        fleet.wait(40);
        fleet.recorded.take();
        fleet.wait(60);
        fleet.recorded.live_reads().len() + fleet.recorded.writes().len()
    });
    assert_eq!(one, three);
}

#[test]
#[ignore = "slow, so the part `simulations` runs it"]
fn v35_a_newer_candidate_does_not_close_a_revert() {
    let mut fleet = cart("from: dev, pullRequest: true");
    fleet.release_approved("cart", "2-eu", &["prod"]);
    fleet.host.squash(&fleet.host.open_request().unwrap(), "prod/cart");
    fleet.wait(150);
    let revert = fleet.host.open_request().unwrap();
    fleet.release_approved("cart", "3-ok", &["prod"]);
    assert_eq!(fleet.host.git.open_pull_requests(), [revert]);
    fleet.host.decline();
    fleet.wait(40);
    fleet.host.squash(&fleet.host.open_request().unwrap(), "prod/cart");
    assert_eq!(fleet.tag("prod/cart"), "3-ok");
}

#[test]
fn v28_a_value_that_cannot_be_read_makes_its_app_unready() {
    let mut fleet = cart("");
    fleet.release("dev/cart", "1-ok@sha256:ab");
    fleet.expect("dev/cart", "1-ok@sha256:ab", "dev/cart:1: the value at `tag` should have the format");
}
