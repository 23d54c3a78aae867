//! The gate between stages.

use jiff::SignedDuration;
use konfidence_sdk_core::registry::{FakeCryptography, Outage, RegistryError};
use konfidence_types::pipeline::{Conditions, Environment, Kitchen, Order, Product, Serving};
use serde_json::json;

use super::world::{World, after, manual};
use crate::DEPLOYMENT_RECORD;
use crate::orders::tests::fixture::SOURCE;

/// K1, K2, K42, K45, K50
#[test]
fn a_stage_deploys_at_the_instant_at_which_the_soak_ends() {
    let mut world = World::with_soak(60);
    assert_eq!((world.deployed("dev"), world.deployed("prod")), (Some(1), None));
    world.assert("prod", "UpstreamDeployed=False/NotDeployedUpstream", "is not healthy yet");
    world.healthy("dev");
    world.assert("prod", "UpstreamDeployed=False/Soaking", "soak ends 2026-03-02T05:01:00Z");
    assert_eq!(world.status("prod").next_evaluation_time.unwrap().0.to_string(), "2026-03-02T05:01:00Z");
    world.wait(59);
    assert_eq!((world.deployed("prod"), world.status("prod").target_preparation_name), (None, None));
    world.wait(1);
    assert_eq!((world.deployed("prod"), world.status("prod").next_evaluation_time), (Some(1), None));
}

#[test]
fn k53_a_soak_is_never_shorter_than_asked() {
    let mut world = World::with_soak(60);
    world.clock.advance(SignedDuration::from_millis(900));
    world.healthy("dev");
    world.clock.advance(SignedDuration::from_millis(59_900));
    world.restart();
    assert_eq!(world.deployed("prod"), None);
    world.wait(1);
    assert_eq!(world.deployed("prod"), Some(1));
}

#[test]
fn k53_no_forged_time_makes_a_soak_end_before_the_signed_one() {
    let mut world = World::with_soak(60);
    world.healthy("dev");
    let long_ago = Some(konfidence_types::Time(world.now() - SignedDuration::from_hours(1)));
    world.forge("dev", |status| {
        (status.history[0].healthy_since, status.history[0].longest_healthy_seconds) = (long_ago, Some(3600));
    });
    world.wait(59);
    world.assert("prod", "UpstreamDeployed=False/Soaking", "soak ends 2026-03-02T05:01:00Z");
}

#[test]
fn k3_k5_k48_a_stage_waits_for_all_before_it_reads_a_record() {
    let mut world = World::with_soak(0);
    world.stage("prod", after(&[("qa", 0), ("dev", 0)]));
    world.healthy("dev");
    world.assert("prod", "UpstreamDeployed=False/NotDeployedUpstream", "healthily; qa does not exist");
    world.registry.take_requests();
    world.restart();
    assert!(world.registry.take_requests().is_empty());
    world.stage("qa", after(&[]));
    world.healthy("qa");
    assert_eq!(world.deployed("prod"), Some(2));
}

#[test]
fn k44_k46_k47_only_a_complete_soak_outlasts_its_entry() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[("dev", 60)])));
    for seconds in [59, 60] {
        world.healthy("dev");
        world.wait(seconds);
        world.change();
    }
    world.promote("prod", 2);
    assert_eq!(world.deployed("prod"), Some(2));
    // The first revision again, for half of the soak: the times of entries are not added up.
    world.stage("dev", manual(after(&[])));
    world.promote("dev", 1);
    world.healthy("dev");
    world.wait(30);
    world.promote("dev", 3);
    world.wait(600);
    world.promote("prod", 1);
    world.assert("prod", "UpstreamDeployed=False/NotDeployedUpstream", "after 30s of a soak of 60s");
}

#[test]
fn k46_a_revision_is_held_while_it_is_unhealthy_upstream_and_after_a_return_from_it() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[("dev", 0)])));
    world.healthy("dev");
    world.change();
    world.healthy("dev");
    world.argo("dev", "Progressing");
    world.promote("prod", 2);
    world.assert("prod", "UpstreamDeployed=False/NotDeployedUpstream", "is not healthy with it now");
    world.stage("dev", manual(after(&[])));
    world.promote("dev", 1);
    world.healthy("dev");
    world.assert("prod", "UpstreamDeployed=False/NotDeployedUpstream", "has gone back from it");
    world.promote("dev", 2);
    assert_eq!(world.deployed("prod"), None);
    world.healthy("dev");
    assert_eq!(world.deployed("prod"), Some(2));
}

#[test]
fn k46_a_fix_upstream_does_not_release_the_revision_that_failed() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[("dev", 0)])));
    world.healthy("dev");
    world.argo("dev", "Progressing");
    world.promote("prod", 1);
    world.change();
    world.healthy("dev");
    world.assert("prod", "UpstreamDeployed=False/NotDeployedUpstream", "was not healthy when it moved on");
    world.promote("prod", 2);
    assert_eq!(world.deployed("prod"), Some(2));
}

#[test]
fn k46_k33_a_degradation_undoes_a_soak_and_removes_nothing() {
    let mut world = World::with_soak(60);
    world.stage("edge", manual(after(&[("dev", 60)])));
    world.healthy("dev");
    world.wait(3600);
    world.argo("dev", "Degraded");
    world.promote("edge", 1);
    world.assert("edge", "UpstreamDeployed=False/NotDeployedUpstream", "was degraded");
    assert_eq!((world.deployed("prod"), world.applications("prod").len()), (Some(1), 1));
    world.healthy("dev");
    world.wait(59);
    world.assert("edge", "UpstreamDeployed=False/Soaking", "");
    world.wait(1);
    assert_eq!(world.deployed("edge"), Some(1));
}

#[test]
fn k46_a_later_degradation_of_the_same_preparation_overrules_its_soak() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[("dev", 0)])));
    world.healthy("dev");
    world.change();
    world.stage("dev", manual(after(&[])));
    world.promote("dev", 1);
    world.argo("dev", "Degraded");
    world.promote("prod", 1);
    world.assert("prod", "UpstreamDeployed=False/NotDeployedUpstream", "was degraded");
}

#[test]
fn k25_k35_a_preparation_from_before_a_gate_is_not_taken_automatically_and_says_what_it_lacks() {
    let mut world = World::new();
    world.stage("prod", manual(after(&[])));
    world.spec::<Product>("till", json!({"source": {"version": "absent"}}));
    let mut gated = after(&[("dev", 60)]);
    gated["approvals"] = json!({"requiredApprovals": 1, "allowedGroups": ["head-bakers"]});
    world.stage("prod", gated);
    let lacks = "before its Order asked for a soak of 60s in dev and for approvals from head-bakers";
    world.assert("prod", "Queued=False/NothingQueued", lacks);
    let explanation = world.pipelines().explain("prod", None, world.now()).unwrap().to_string();
    assert!(world.deployed("prod").is_none() && explanation.contains(lacks), "{explanation}");
}

#[test]
fn k43_k83_an_environment_demands_a_direct_stage_with_its_soak() {
    let mut world = World::with_soak(0);
    world.stage("qa", after(&[("dev", 600)]));
    world.spec::<Environment>(
        "prod",
        json!({"promotion": {"requireAfter": [{"environment": "dev", "minSoakSeconds": 60}]}}),
    );
    for (stages, reason) in [
        (&[][..], "PipelineRequired"),
        (&[("dev", 59)], "PipelineRequired"),
        (&[("qa", 60)], "PipelineRequired"),
        (&[("later", 60)], "NotDeployedUpstream"),
        (&[("dev", 60)], "NotDeployedUpstream"),
    ] {
        world.stage("prod", after(stages));
        let part = if reason == "PipelineRequired" { "Environment dev first, with a soak of at least 60s" } else { "" };
        world.assert("prod", &format!("UpstreamDeployed=False/{reason}"), part);
    }
}

#[test]
fn k35_k41_gates_are_the_preparations_and_the_first_row_wins() {
    let mut world = World::new();
    world.stage("prod", manual(after(&[("dev", 0), ("oven", 0)])));
    world.stage("prod", manual(after(&[])));
    world.promote("prod", 1);
    world.assert("prod", "UpstreamDeployed=False/NotDeployedUpstream", "correct promotion.after; oven does not exist");
    world.spec::<Environment>(
        "prod",
        json!({"promotion": {"requireAfter": [{"environment": "qa", "minSoakSeconds": 5}]}}),
    );
    world.settle();
    world.assert("prod", "UpstreamDeployed=False/PipelineRequired", "");
    world.spec::<Product>("oven", json!({"source": {"url": SOURCE, "version": "1.0.0"}}));
    world.order("oven", json!({"productRef": "oven"}));
    world.settle();
    world.assert("prod", "UpstreamDeployed=False/InvalidPipeline", "oven belongs to another Product");
}

#[test]
fn k40_a_rollback_skips_upstream_stages_even_beyond_the_history() {
    let mut world = World::with_soak(0);
    for _ in 0..2 {
        world.healthy("dev");
        world.change();
    }
    // As if the second Preparation had flapped sixteen times.
    world.forge("prod", |status| status.history.truncate(1));
    world.delete::<Order>("dev");
    world.spec::<Environment>(
        "prod",
        json!({"promotion": {"requireAfter": [{"environment": "qa", "minSoakSeconds": 5}]}}),
    );
    world.stage("prod", manual(after(&[("dev", 0)])));
    world.promote("prod", 1);
    assert_eq!(world.deployed("prod"), Some(1));
    world.promote("prod", 3);
    world.assert("prod", "UpstreamDeployed=False/PipelineRequired", "");
}

/// Returns a world in which `prod` waits for a promotion, and `dev` has run the revision.
fn ready_to_promote() -> World {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[("dev", 0)])));
    world.healthy("dev");
    world
}

#[test]
fn k76_only_the_named_record_of_this_very_entry_counts() {
    let mut world = ready_to_promote();
    let entry = world.entry("dev");
    let genuine = world.record(&entry, entry.deployment_record.as_ref(), DEPLOYMENT_RECORD);
    let altered = |pointer: &str, text: &str| {
        let mut statement = genuine.clone();
        *statement.predicate.pointer_mut(pointer).unwrap() = text.into();
        world.attach(&entry.oci_ref, &statement, &world.kitchen_key())
    };
    let mut about_another = genuine.clone();
    about_another.subject = entry.promotion_record.as_ref().unwrap().parse().unwrap();
    let records = [
        (
            world.attach(&entry.oci_ref, &genuine, &FakeCryptography::key("foreign")),
            "Invalid",
            "not signed by a known key",
        ),
        (world.attach(&entry.oci_ref, &about_another, &world.kitchen_key()), "Invalid", "is about another artifact"),
        (entry.promotion_record.clone().unwrap(), "Invalid", "has another predicate type"),
        (altered("/order", "bakery/qa"), "Invalid", "states another order"),
        (altered("/preparation/name", "dev-r9"), "Invalid", "states another preparation.name"),
        (altered("/productRevision", "sha256:0"), "Invalid", "states another productRevision"),
        (altered("/healthyTime", "2020-01-01T00:00:00Z"), "Invalid", "states another healthyTime"),
        (format!("sha256:{}", "0".repeat(64)), "Missing", "is not in the registry"),
    ];
    for (record, reason, part) in records {
        world.forge("dev", |status| status.history[0].deployment_record = Some(record));
        world.promote("prod", 1);
        world.assert("prod", &format!("UpstreamDeployed=False/Signature{reason}"), part);
    }
    world.forge("dev", |status| status.history[0] = entry);
    assert_eq!(world.deployed("prod"), Some(1));
}

#[test]
fn k77_a_forged_history_gets_no_record() {
    let mut world = World::new();
    world.stage("dev", manual(after(&[])));
    world.stage("prod", after(&[("dev", 0)]));
    world.change();
    world.promote("dev", 1);
    world.healthy("dev");
    let revision = world.newest("prod").spec.product_revision.clone();
    world.forge("dev", |status| {
        (status.history[0].product_revision, status.history[0].deployment_record) = (revision, None);
    });
    world.assert("dev", "Recorded=False/Recording", "its promotion record states another productRevision");
    world.assert("prod", "UpstreamDeployed=False/SignatureMissing", "is not written yet");
}

#[test]
fn k48_an_older_entry_passes_if_the_newest_record_is_lost() {
    let mut world = ready_to_promote();
    let older = world.entry("dev");
    world.stage("dev", after(&[("dev-0", 0)]));
    world.stage("dev", after(&[]));
    world.wait(1);
    world.healthy("dev");
    let newer = world.entry("dev");
    world.lose(&newer.oci_ref, newer.deployment_record.as_ref().unwrap());
    world.promote("prod", 1);
    let entry = world.entry("prod");
    let record = world.record(&entry, entry.promotion_record.as_ref(), crate::PROMOTION_RECORD);
    assert_eq!(record.predicate["gates"]["after"][0]["deployment"]["record"], json!(older.deployment_record));
}

#[test]
fn k49_k41_the_gate_stays_shut_without_registry_access_or_keys() {
    let mut world = ready_to_promote();
    world.outage(Some(RegistryError::unavailable(Outage::Connect)));
    world.promote("prod", 1);
    world.assert("prod", "UpstreamDeployed=Unknown/SignatureMissing", "registry.example: connect");
    world.outage(Some(RegistryError::Unauthorized));
    world.wait(1);
    world.assert("prod", "UpstreamDeployed=False/SecretNotFound", "secretRef");
    world
        .spec::<Kitchen>("kokumi/default", json!({"signing": {"trustedKeys": [{"name": "old", "publicKey": "none"}]}}));
    world.outage(None);
    world.settle();
    world.assert("prod", "UpstreamDeployed=False/SigningKeyNotReady", "old");
    world.spec::<Kitchen>("kokumi/default", json!({"signing": null}));
    world.wait(2);
    assert_eq!(world.deployed("prod"), Some(1));
}

#[test]
fn k82_a_stage_that_is_created_again_has_no_past() {
    let mut world = ready_to_promote();
    world.delete::<Order>("dev");
    // The old Serving is still there, held by its finalizer.
    assert!(!world.get::<Serving>("dev").history().is_empty());
    world.stage("dev", manual(after(&[])));
    world.promote("prod", 1);
    world.assert("prod", "UpstreamDeployed=False/NotDeployedUpstream", "dev has not deployed");
    assert!(world.applications("dev").is_empty());
}

#[test]
fn k61_a_stage_says_when_upstream_outpaces_its_soak() {
    let mut world = World::with_soak(60);
    for _ in 0..3 {
        assert!(!world.get::<Serving>("prod").is("Starved"));
        world.healthy("dev");
        world.wait(30);
        world.change();
    }
    world.assert("prod", "Starved=True/UpstreamOutpacesSoak", "shorten the soak, or set the mode of dev to Manual");
    assert!(world.events_of("prod").contains(&"UpstreamOutpacesSoak"));
    world.healthy("dev");
    world.wait(60);
    world.change();
    world.assert("prod", "Starved=False/KeepingUp", "");
}
