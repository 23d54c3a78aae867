//! The contract of the simulated Kratix. Every pass is made by a new process, so each test covers restarts too.

use futures::executor::block_on;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::ManualClock;
use konfidence_sdk_core::kernel::fixture;
use konfidence_sdk_core::store::{MemoryStore, ObjectStore};
use konfidence_types::kratix::{
    HEALTH_CHECKS_SUCCEEDED, MANUAL_RECONCILIATION, PROMISE_NAME, RESOURCE_NAME, UPGRADE_SUCCEEDED,
};
use serde_json::{Value, json};

use super::*;

/// One resource, and the revisions `v1`, `v2` and `v3`, which is the latest.
struct Oven(MemoryStore, ManualClock);

impl Oven {
    fn new(applied: &str, wanted: &str, annotations: &Value) -> Self {
        let clock = ManualClock::new(Timestamp::UNIX_EPOCH);
        let oven = Self(MemoryStore::with_clock(Arc::new(clock.clone())), clock);
        for version in ["v1", "v2", "v3"] {
            let status = Some(json!({"latest": version == "v3"}));
            oven.0
                .insert_raw::<PromiseRevision>(json!(PromiseRevision { status, ..revision("oven", version) }))
                .unwrap();
        }
        block_on(oven.0.create(&revision("mixer", "v4"))).unwrap();
        oven.0.insert_raw::<ResourceBinding>(json!(binding("bakery", "deck", "oven", applied))).unwrap();
        oven.patch(json!({"metadata": {"annotations": annotations}, "spec": {"version": wanted}}));
        oven
    }

    /// Returns a resource whose upgrade to `v2` began at second 0.
    fn upgrading(annotations: &Value) -> Self {
        let oven = Self::new("v1", "v2", annotations);
        oven.at(0);
        oven
    }

    fn binding(&self) -> Arc<ResourceBinding> {
        block_on(self.0.get(&Key::new("bakery", "deck"))).unwrap().unwrap()
    }

    fn patch(&self, merge: Value) {
        fixture::patch(&self.0, &Key::of(&*self.binding()), merge);
    }

    fn request(&self, value: &str) {
        self.patch(json!({"metadata": {"labels": {MANUAL_RECONCILIATION: value}}}));
    }

    /// Reconciles within that second. Returns the number of writes and the second of the wake-up.
    fn at(&self, second: i64) -> (usize, Option<i64>) {
        let now = Timestamp::UNIX_EPOCH + SignedDuration::from_millis(second * 1000 + 500);
        let kratix = Kratix::default().over(self.0.clone()).with_clock(now);
        let outcome = block_on(kratix.reconcile(&Key::of(&*self.binding()))).unwrap();
        (outcome.steps, outcome.wake_up.map(Timestamp::as_second))
    }

    fn condition(&self, type_: &str) -> String {
        self.binding().condition(type_).map_or_else(String::new, |it| {
            let since = it.last_transition_time.as_ref().unwrap().0.as_duration().as_secs_f64();
            format!("{} {} since {since}: {}", it.status, it.reason, it.message)
        })
    }

    /// Returns the applied and the failed version, and the condition of the workflow.
    fn state(&self) -> String {
        let failed = self.binding().status.clone().unwrap().failed_version.unwrap_or_default();
        format!("{}/{failed} {}", self.binding().applied_version(), self.condition(UPGRADE_SUCCEEDED))
    }
}

#[test]
fn s5_s6_a_new_version_is_attempted_and_applied() {
    let oven = Oven::new("v1", "latest", &json!({}));
    assert_eq!(oven.at(0), (1, Some(3)));
    assert_eq!(oven.state(), "v1/ Unknown UpgradeInProgress since 0: Upgrade to version v3 is in progress");
    assert_eq!([oven.at(2), oven.at(3)], [(0, Some(3)), (1, Some(5))]);
    assert_eq!(oven.state(), "v3/ True UpgradeComplete since 3: Resource is at version v3");
}

#[test]
fn s2_s3_s7_a_failure_stays_until_a_rollback_runs_again() {
    let oven = Oven::upgrading(&json!({ATTEMPTS: "1m fails: cold: 20 degrees"}));
    assert_eq!([oven.at(60), oven.at(800)], [(1, None), (0, None)]);
    assert_eq!(oven.state(), "v1/v2 False UpgradeFailed since 60: cold: 20 degrees");
    oven.patch(json!({"spec": {"version": "v1"}}));
    oven.at(900);
    assert_eq!(oven.state(), "v1/ Unknown UpgradeInProgress since 900: Upgrade to version v1 is in progress");
    oven.at(903);
    assert_eq!(oven.state(), "v1/ True UpgradeComplete since 903: Resource is at version v1");
}

#[test]
fn s1_the_manual_label_forces_one_attempt_in_two_writes() {
    let oven = Oven::upgrading(&json!({ATTEMPTS: "0s fails; 7s fails"}));
    oven.request("yes");
    assert_eq!(oven.at(9), (0, None));
    oven.request("true");
    assert_eq!(oven.at(10), (2, Some(17)));
    assert_eq!(oven.state(), "v1/ Unknown UpgradeInProgress since 10: Reconciliation requested for version v2");
    assert_eq!(oven.at(17), (1, None));
}

#[test]
fn s4_an_unknown_version_stays_in_progress() {
    let oven = Oven::new("v1", "v4", &json!({}));
    assert_eq!([oven.at(0), oven.at(900)], [(1, None), (0, None)]);
    assert_eq!(oven.state(), "v1/ Unknown UpgradeInProgress since 0: Upgrade to version v4 is in progress");
}

#[test]
fn s5_an_unversioned_resource_takes_a_version() {
    let oven = Oven::new("not-set", "not-set", &json!({ATTEMPTS: "0s"}));
    assert_eq!(oven.at(0), (0, None));
    oven.patch(json!({"spec": {"version": "v2"}}));
    oven.at(1);
    assert_eq!(oven.binding().applied_version(), "v2");
}

#[test]
fn s13_s14_a_failed_rerun_is_reported_under_a_new_version() {
    let oven = Oven::new("v1", "v1", &json!({ATTEMPTS: "0s fails: cold; 3s"}));
    oven.1.set(Timestamp::UNIX_EPOCH + SignedDuration::from_secs(1));
    block_on(oven.0.create(&revision("oven", "v5"))).unwrap();
    oven.at(0);
    assert_eq!(oven.state(), "v1/v1 False UpgradeFailed since 0: cold");
    oven.patch(json!({"spec": {"version": "v5"}}));
    assert_eq!((oven.at(47), &*oven.state()), ((1, Some(54)), "v1/v5 False UpgradeFailed since 0: cold"));
    oven.at(54);
    oven.at(57);
    assert_eq!(oven.state(), "v5/ True UpgradeComplete since 57: Resource is at version v5");
}

#[test]
fn s15_a_newer_version_repairs_a_failed_first_deployment() {
    let oven = Oven::new("", "v1", &json!({DEPLOYMENT_FAILS: "no gas", ATTEMPTS: "0s"}));
    assert_eq!((oven.at(0), &*oven.state()), ((1, None), "/v1 False UpgradeFailed since 0: no gas"));
    oven.patch(json!({"spec": {"version": "v2"}}));
    oven.at(1);
    assert_eq!(oven.binding().applied_version(), "v2");
}

#[test]
fn s16_an_unchanged_promise_needs_no_workflow() {
    let oven = Oven::new("v1", "v5", &json!({}));
    let mut same = revision("oven", "v5");
    same.metadata.annotations = Some([(SAME_AS.into(), "v1".into())].into());
    block_on(oven.0.create(&same)).unwrap();
    assert_eq!((oven.at(0), &*oven.state()), ((1, None), "v5/ "));
}

#[test]
fn s10_health_that_stays_true_moves_only_its_version() {
    let oven = Oven::upgrading(&json!({ATTEMPTS: "0s", HEALTH: "0s"}));
    oven.patch(json!({"spec": {"version": "v3"}}));
    oven.at(900);
    assert_eq!(oven.condition(HEALTH_CHECKS_SUCCEEDED), "True AllRecordsHealthy since 0: ");
    let health = oven.binding().status.clone().unwrap().health_status.unwrap();
    assert_eq!(health.promise_version.as_deref(), Some("v3"));
}

#[test]
fn a_new_binding_is_deployed_without_a_condition() {
    let oven = Oven::new("", "v1", &json!({}));
    assert_eq!((oven.at(0), &*oven.state()), ((1, None), "v1/ "));
}

#[test]
fn s8_s10_health_follows_its_script_after_a_success() {
    let oven = Oven::upgrading(&json!({ATTEMPTS: "0s", HEALTH: "5s; 10s degraded; 20s unhealthy: burnt"}));
    for (second, wake_up, health) in [
        (4, Some(5), "Unknown WaitingForRecords since 0: Health checks have not run yet"),
        (5, Some(10), "True AllRecordsHealthy since 5: "),
        (10, Some(20), "False Degraded since 10: "),
        (20, None, "False Unhealthy since 10: burnt"),
    ] {
        assert_eq!((oven.at(second).1, &*oven.condition(HEALTH_CHECKS_SUCCEEDED)), (wake_up, health));
    }
    oven.patch(json!({"metadata": {"annotations": {HEALTH: "none"}}, "spec": {"version": "v3"}}));
    assert_eq!(oven.at(30), (2, None));
    assert_eq!(oven.condition(HEALTH_CHECKS_SUCCEEDED), "False Unhealthy since 10: burnt");
}

#[test]
fn s9_a_reconcile_of_the_request_resets_the_labels() {
    let oven = Oven::new("v1", "v1", &json!({}));
    oven.patch(json!({"metadata": {"labels": {MANUAL_RECONCILIATION: "true", "shift": "night", PROMISE_NAME: null}}}));
    oven.patch(rules::reset_labels(&oven.binding(), json!({"ring": "dev"})));
    let labels = json!({MANUAL_RECONCILIATION: "true", PROMISE_NAME: "oven", RESOURCE_NAME: "deck", "ring": "dev"});
    assert_eq!(json!(oven.binding().metadata.labels), labels);
}

#[test]
fn s11_another_version_aborts_the_attempt() {
    let oven = Oven::upgrading(&json!({}));
    oven.patch(json!({"spec": {"version": "v3"}}));
    assert_eq!([oven.at(1), oven.at(3)], [(1, Some(4)), (0, Some(4))]);
    assert_eq!(oven.state(), "v1/ Unknown UpgradeInProgress since 0: Upgrade to version v3 is in progress");
}

#[test]
fn s12_a_paused_attempt_ends_when_it_is_released() {
    let oven = Oven::upgrading(&json!({PAUSED: "true"}));
    assert_eq!(oven.at(900), (0, None));
    oven.patch(json!({"metadata": {"annotations": {PAUSED: null}}}));
    oven.at(901);
    assert_eq!(oven.binding().applied_version(), "v2");
}

#[test]
fn a_script_that_does_not_parse_fails_the_attempt() {
    let state = Oven::upgrading(&json!({ATTEMPTS: "3s; 4s burns"})).state();
    assert!(state.ends_with("\"4s burns\" is not of the form DURATION [succeeds|fails][: MESSAGE]"), "{state}");
}

#[test]
fn the_definitions_have_schema_status_and_columns() {
    for definition in definitions() {
        let version = json!(definition.spec.versions[0]);
        for part in ["/schema/openAPIV3Schema/properties/status", "/subresources/status", "/additionalPrinterColumns/2"]
        {
            assert!(version.pointer(part).is_some(), "{part} in {version}");
        }
    }
}
