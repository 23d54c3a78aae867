//! Suspension, approval and skipping.

use konfidence_sdk::json;
use konfidence_sdk::k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk::store::{Fault, Key, ObjectStore, Precondition, Verb};
use konfidence_sdk::types::upgrade::UpgradeRun;
use konfidence_sdk_core::upgrade::{EntryOutcome, UpgradeRefusal, UpgradeSettings, Upgrades};
use konfidence_sdk_sim::internal::fixture::InterceptedStore;

use super::{Bakery, monday, oven, plan};

#[track_caller]
fn refused<T: std::fmt::Debug>(result: Result<T, UpgradeRefusal>, part: &str) {
    let message = result.unwrap_err().to_string();
    assert!(message.contains(part), "{message}");
}

#[tokio::test]
async fn u52_suspending_and_resuming_are_idempotent() {
    let bakery = Bakery::rolling().await;
    bakery.apply(&["rye"]);
    for changed in [true, false] {
        assert_eq!(bakery.upgrades.suspend_run(&monday()).await.unwrap().changed, changed);
        let done = bakery.upgrades.suspend_plan(&plan()).await.unwrap();
        assert_eq!((done.changed, done.object.spec.suspend), (changed, Some(true)));
    }
    assert!(!bakery.starts("spelt").await);
    for changed in [true, false] {
        assert_eq!(bakery.upgrades.resume_run(&monday()).await.unwrap().changed, changed);
        let done = bakery.upgrades.resume_plan(&plan()).await.unwrap();
        assert_eq!((done.changed, done.object.spec.suspend), (changed, None));
    }
    assert!(bakery.starts("spelt").await);
}

#[tokio::test]
async fn u88_the_first_approval_opens_the_gate_and_stays() {
    let bakery = Bakery::rolling().await;
    bakery.apply(&["rye", "spelt"]);
    assert!(!bakery.starts("wheat").await);
    assert_eq!(bakery.upgrades.group_awaiting_approval(&monday()).await.unwrap(), "shops");
    bakery.store.inner().fail_next::<UpgradeRun>(Verb::Patch, Fault::Conflict);
    assert!(bakery.upgrades.approve_group(&monday(), "shops", "anna", Some("tasty")).await.unwrap().changed);
    let again = bakery.upgrades.approve_group(&monday(), "shops", "ben", None).await.unwrap();
    assert_eq!(json!(again.object.spec.approvals), json!([{"group": "shops", "approver": "anna", "comment": "tasty"}]));
    assert!(!again.changed && bakery.starts("wheat").await);
}

#[tokio::test]
async fn an_approver_needs_rights_on_the_run_only() {
    let bakery = Bakery::rolling().await;
    bakery.store.inner().fail_next::<ConfigMap>(Verb::GetLive, Fault::Forbidden);
    bakery.store.take();
    assert!(bakery.upgrades.approve_group(&monday(), "shops", "anna", None).await.unwrap().changed);
    let on_the_run = bakery.store.count(Verb::GetLive, "UpgradeRun") + bakery.store.count(Verb::Patch, "UpgradeRun");
    assert_eq!((bakery.store.inner().injected().len(), bakery.store.requests().len()), (1, on_the_run + 1));
}

#[tokio::test]
async fn e0_skipping_frees_a_slot_and_can_be_undone() {
    let bakery = Bakery::rolling().await;
    for (name, changed) in [("rye", true), ("wheat", true), ("rye", false)] {
        assert_eq!(bakery.upgrades.skip(&monday(), &oven(name)).await.unwrap().changed, changed);
    }
    assert!(bakery.starts("spelt").await);
    assert_eq!(bakery.upgrades.unskip(&monday(), &oven("rye")).await.unwrap().object.spec.skip, [oven("wheat")]);
    assert_eq!(bakery.upgrades.unskip(&monday(), &oven("wheat")).await.unwrap().object.spec.skip, []);
    assert!(!bakery.upgrades.unskip(&monday(), &oven("wheat")).await.unwrap().changed);
}

#[tokio::test]
async fn a_request_without_effect_is_refused_before_a_write() {
    let bakery = Bakery::rolling().await;
    let (upgrades, run) = (&bakery.upgrades, monday());
    refused(upgrades.group_awaiting_approval(&run).await, "no group of run monday waits");
    bakery.apply(&["rye", "spelt"]);
    bakery.run("tuesday").await;
    bakery.store.take();
    refused(upgrades.suspend_run(&Key::cluster("sunday")).await, "run sunday does not exist");
    refused(upgrades.suspend_plan(&Key::cluster("mixers")).await, "plan mixers does not exist");
    refused(upgrades.approve_group(&run, "shops", " ", None).await, "no approver");
    refused(upgrades.approve_group(&run, "shop", "anna", None).await, "choose one of trial, shops");
    refused(upgrades.approve_group(&run, "trial", "anna", None).await, "needs no approval");
    refused(upgrades.approve_group(&Key::cluster("tuesday"), "shops", "anna", None).await, "has no snapshot");
    refused(upgrades.skip(&run, &oven("oat")).await, "bakery/oat is not in the snapshot");
    refused(upgrades.skip(&run, &oven("rye")).await, "has closed the group of bakery/rye");
    assert_eq!(bakery.store.writes(), []);
}

#[tokio::test]
async fn u58_a_run_that_is_over_is_not_steered() {
    let [superseded, deleting, failed] = [Bakery::rolling().await, Bakery::rolling().await, Bakery::rolling().await];
    superseded.schedule(11);
    superseded.reconcile().await;
    deleting.memory.delete(&monday(), &Precondition::NONE).await.unwrap();
    failed.patch(&monday(), json!({"status": {"state": "Failed"}}));
    refused(failed.upgrades.skip(&monday(), &oven("rye")).await, "already Failed");
    for (bakery, why) in [(superseded, "run ovens-20270301-1100"), (deleting, "deleted"), (failed, "already Failed")] {
        refused(bakery.upgrades.suspend_run(&monday()).await, why);
        refused(bakery.upgrades.resume_run(&monday()).await, why);
        refused(bakery.upgrades.approve_group(&monday(), "shops", "anna", None).await, why);
    }
}

#[tokio::test]
async fn u106_every_operation_names_the_field_that_was_pruned() {
    let pruning = InterceptedStore::new(&Bakery::rolling().await.memory, |_, body| body["spec"] = json!({}));
    let upgrades = Upgrades::over(pruning, UpgradeSettings::default());
    refused(upgrades.suspend_plan(&plan()).await, "spec.suspend of UpgradePlan ovens was not stored");
    refused(upgrades.suspend_run(&monday()).await, "spec.suspend of UpgradeRun monday was not stored");
    refused(upgrades.approve_group(&monday(), "shops", "anna", None).await, "spec.approvals of");
    refused(upgrades.skip(&monday(), &oven("rye")).await, "spec.skip of");
}

#[tokio::test]
async fn u117_each_start_creates_a_run_of_a_valid_plan() {
    let bakery = Bakery::new();
    for name in ["ovens-20270301-120000", "ovens-20270301-120000-2"] {
        let run = bakery.upgrades.start_run(&plan(), None, true).await.unwrap();
        assert_eq!(run.metadata.name.as_deref(), Some(name));
    }
    assert!(!bakery.starts("rye").await);
    bakery.upgrades.start_run(&plan(), Some("monday"), false).await.unwrap();
    assert!(bakery.starts("rye").await);

    refused(bakery.upgrades.start_run(&plan(), Some("monday"), false).await, "run monday already exists");
    refused(bakery.upgrades.start_run(&Key::cluster("mixers"), None, false).await, "plan mixers does not exist");
    bakery.patch(&plan(), json!({"spec": {"upgradePath": {"from": ["/(/"]}}}));
    refused(bakery.upgrades.start_run(&plan(), None, false).await, "plan ovens is invalid");
}

#[tokio::test]
async fn u118_w115_entries_keep_their_outcomes_when_their_group_closes() {
    let bakery = Bakery::rolling().await;
    let entries = async || {
        let groups = bakery.upgrades.progress(&*bakery.get(&monday()).await).await.unwrap().unwrap();
        groups.into_iter().flat_map(|group| group.entries).map(|(_, outcome)| outcome).collect::<Vec<_>>()
    };
    assert_eq!(entries().await, [Some(EntryOutcome::InFlight), Some(EntryOutcome::Waiting), None]);
    bakery.apply(&["rye"]);
    bakery.upgrades.skip(&monday(), &oven("spelt")).await.unwrap();
    assert_eq!(entries().await, [Some(EntryOutcome::Succeeded), Some(EntryOutcome::Skipped), None]);
    bakery.reconcile().await;
    assert_eq!(entries().await, [EntryOutcome::Succeeded, EntryOutcome::Skipped, EntryOutcome::Waiting].map(Some));
}

#[tokio::test]
async fn w115_cancelling_deletes_the_run_once() {
    let bakery = Bakery::rolling().await;
    for changed in [true, false] {
        assert_eq!(bakery.upgrades.cancel_run(&monday()).await.unwrap().changed, changed);
    }
    bakery.apply(&["rye"]);
    assert!(!bakery.starts("spelt").await);
}

#[tokio::test]
async fn u119_the_outlook_of_a_group_names_what_it_still_waits_for() {
    let bakery = Bakery::rolling().await;
    let ahead = async |group| {
        let facts = bakery.upgrades.outlook(&*bakery.get(&monday()).await, group).await.unwrap();
        facts.into_iter().skip(1).map(|fact| fact.text).collect::<Vec<_>>()
    };
    let (start, suspended) = ("resources are upgraded from now on", "it waits until the run is resumed");
    assert_eq!(ahead(None).await, [start]);
    bakery.upgrades.suspend_run(&monday()).await.unwrap();
    assert_eq!(ahead(Some("shops")).await, ["it waits for the end of trial", suspended]);
    bakery.upgrades.resume_run(&monday()).await.unwrap();
    bakery.apply(&["rye", "spelt"]);
    bakery.reconcile().await;
    assert_eq!(ahead(None).await, ["it waits for the approval of a group"]);
    bakery.upgrades.approve_group(&monday(), "shops", "anna", None).await.unwrap();
    assert_eq!(ahead(Some("shops")).await, [start]);
    assert!(bakery.starts("wheat").await);
}
