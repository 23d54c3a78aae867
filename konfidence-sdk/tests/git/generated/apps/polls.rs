//! Which apps a poll wakes, and what it notices about the repository.

use konfidence_sdk::store::Precondition;
use konfidence_sdk::store::engine::{Collection, Document, EngineError, Scope};
use konfidence_sdk_git::project::internal::{OutageCause, Signals};

use super::*;

fn at_rest() -> Fleet {
    let mut fleet = Fleet::new(&["cart", "web"], "", false);
    fleet.wait(40);
    fleet.host.state().read.clear();
    fleet
}

/// Returns the apps whose files were read since the last call.
fn woken(fleet: &Fleet) -> BTreeSet<String> {
    std::mem::take(&mut fleet.host.state().read).iter().map(|file| file.split('/').nth(1).unwrap().into()).collect()
}

fn patch(collection: &Collection, namespace: &str, name: &str, patch: &Value) {
    let changed = |stored: &Document| {
        let mut json = stored.json().clone();
        json_patch::merge(&mut json, patch);
        Ok::<_, EngineError>(json)
    };
    let any = Precondition { uid: None, resource_version: None };
    collection.update(namespace, name, &any, Scope::Whole, changed).unwrap();
}

#[test]
fn v88_a_poll_wakes_only_the_apps_whose_files_have_changed() {
    let mut fleet = at_rest();
    // An Argo CD that reports each new head would wake its apps too.
    fleet.paused = CLUSTERS.map(|(cluster, _)| cluster).into();
    fleet.commit("docs/readme", "new");
    fleet.wait(60);
    assert_eq!(woken(&fleet), BTreeSet::new());

    // The second commit undoes the first, which the app's history has to show.
    fleet.commit("prod/web", "2-ok");
    fleet.commit("prod/web", "1-ok");
    fleet.wait(20);
    assert_eq!(woken(&fleet), ["web".into()].into());
    fleet.wait(320);
    assert_eq!(woken(&fleet), ["cart".into(), "web".into()].into());
}

fn outage(fleet: &Fleet, stage: &str) -> Option<OutageCause> {
    let stage = block_on(fleet.store.get(&Key::new(format!("shop-{stage}-stage"), "cart"))).unwrap().unwrap();
    Signals::of(&stage).outage.map(|(_, cause)| cause)
}

#[test]
fn v81_a_missing_secret_is_an_outage() {
    let mut fleet = at_rest();
    let any = Precondition { uid: None, resource_version: None };
    fleet.store.collection::<Secret>().delete("konfidence-system", "git-shop", &any, None).unwrap();
    fleet.wait(20);
    assert_eq!(outage(&fleet, "dev"), Some(OutageCause::AccessRefused));
}

#[test]
fn v179_a_full_disk_is_one_note_and_no_fault_of_the_host() {
    let mut fleet = at_rest();
    fleet.host.state().has_full_disk = true;
    fleet.wait(40);
    assert_eq!(outage(&fleet, "dev"), Some(OutageCause::DiskFull));
    let notes = block_on(fleet.project().versions()).unwrap().unwrap().notes;
    let notes: Vec<_> = notes.iter().filter(|note| note.stage == "dev").collect();
    assert!(matches!(&notes[..], [only] if only.text.contains("the disk is full")), "{notes:?}");
}

#[test]
fn v81_a_green_status_that_cannot_be_closed_is_an_outage() {
    let mut fleet = Fleet::new(&["cart"], "pullRequest: true", false);
    fleet.release("dev/cart", "2-ok");
    fleet.host.state().refuses_statuses = true;
    fleet.wait(20);
    assert_eq!(outage(&fleet, "prod"), None);
    fleet.policy("prod", json!({"gates": [{"name": "sale", "freeze": {"until": "2028-01-01T00:00:00Z"}}]}));
    assert_eq!(outage(&fleet, "prod"), Some(OutageCause::HostUnavailable));
}

#[test]
fn v88_a_new_token_and_a_withdrawn_grant_count_in_one_poll() {
    let mut fleet = at_rest();
    let token = json!({"data": {"username": ByteString("bot".into()), "password": ByteString("new".into())}});
    patch(&fleet.store.collection::<Secret>(), "konfidence-system", "git-shop", &token);
    fleet.wait(20);
    assert_eq!((woken(&fleet).len(), &*fleet.host.state().last_token), (2, "new"));

    let nothing = json!({"metadata": {"annotations": {"konfidence.cloud/git-access": "[]"}}});
    patch(&fleet.store.collection::<Namespace>(), "", "shop", &nothing);
    fleet.wait(20);
    fleet.places().iter().for_each(|place| fleet.expect(place, "1-ok", "Ready=False"));
}

#[test]
fn v120_a_pull_request_that_awaits_a_review_needs_no_fetch() {
    let mut fleet = Fleet::new(&["cart"], "autoMerge: true, approval: false", false);
    fleet.host.state().refuses_merges = true;
    fleet.release("dev/cart", "2-ok");
    fleet.wait(200);
    fleet.host.state().own_fetches = 0;
    fleet.wait(900);
    assert!(fleet.says("prod/cart").contains("a review is missing"), "{}", fleet.says("prod/cart"));
    assert_eq!(fleet.host.state().own_fetches, 0);

    fleet.host.state().refuses_merges = false;
    fleet.host.state().busy_merges = 100;
    fleet.wait(20);
    assert!(fleet.host.state().busy_merges < 100, "the merge is tried at the next poll");
}
