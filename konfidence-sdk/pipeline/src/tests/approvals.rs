//! Votes, their count and their seal.

use konfidence_sdk_core::registry::memory::{Fault, Verb};
use konfidence_types::pipeline::Decision::{Approve, Reject};
use konfidence_types::pipeline::{Approval, Conditions};
use serde_json::{Value, json};

use super::world::{World, after};
use crate::APPROVAL_RECORD;

/// Returns a world in which `prod` needs approvals, and `dev` has yet to become healthy.
pub(super) fn voting(required: i32) -> World {
    let (mut world, mut promotion) = (World::new(), after(&[("dev", 0)]));
    promotion["approvals"] = json!({"requiredApprovals": required, "allowedGroups": ["head-bakers"]});
    world.stage("dev", after(&[]));
    world.stage("prod", promotion);
    world
}

/// Creates an approval by `subject` on the newest Preparation, with `change` merged into its spec.
fn submit(world: &mut World, order: &str, name: &str, subject: &str, change: &Value) {
    let preparation = world.newest(order);
    let named = json!({"name": preparation.metadata.name, "uid": preparation.metadata.uid, "artifactDigest": preparation.spec.artifact.digest});
    let approver = json!({"issuer": "kubernetes", "subject": subject, "groups": ["head-bakers"]});
    let mut spec = json!({"orderName": order, "preparationRef": named, "approver": approver, "decision": "Approve"});
    json_patch::merge(&mut spec, change);
    world.spec::<Approval>(name, spec);
    world.settle();
}

fn counted(world: &World, name: &str) -> String {
    world.get::<Approval>(name).condition("Counted").unwrap().reason.clone()
}

fn condition(world: &World, type_: &str) -> Option<String> {
    world.newest("prod").condition(type_).map(|condition| condition.reason.clone())
}

#[test]
fn k37_only_the_latest_vote_of_an_eligible_voter_counts() {
    let mut world = voting(2);
    let time = |micros: &str| json!({"submittedTime": format!("2026-03-02T05:00:00.{micros}Z")});
    submit(&mut world, "prod", "b-early", "ada", &time("000001"));
    submit(&mut world, "prod", "a-late", "ada", &time("000002"));
    submit(&mut world, "prod", "outsider", "bob", &json!({"decision": "Reject", "approver": {"groups": ["staff"]}}));
    submit(&mut world, "prod", "other-uid", "cy", &json!({"preparationRef": {"uid": "0"}}));
    submit(&mut world, "prod", "other-digest", "cy", &json!({"preparationRef": {"artifactDigest": "sha256:0"}}));
    submit(&mut world, "prod", "absent", "cy", &json!({"preparationRef": {"name": "absent"}}));
    submit(&mut world, "dev", "needless", "cy", &json!({}));
    assert_eq!(
        ["b-early", "a-late", "outsider", "other-uid", "other-digest", "absent", "needless"]
            .map(|name| counted(&world, name)),
        [
            "Superseded",
            "Counted",
            "NotEligible",
            "PreparationNotFound",
            "DigestMismatch",
            "PreparationNotFound",
            "ApprovalNotRequired"
        ]
    );
    let state = world.newest("prod").approval().cloned().unwrap();
    assert_eq!(
        (state.approved_count, state.rejected_count, state.ineligible_count, state.submission_count),
        (1, 0, 1, 3)
    );
    assert_eq!(state.votes.iter().map(|vote| &vote.approval_name).collect::<Vec<_>>(), ["a-late", "outsider"]);
    assert_eq!(condition(&world, "Approved").unwrap(), "AwaitingApprovals");

    // The time of creation comes before the one that the voter states.
    world.wait(1);
    submit(
        &mut world,
        "prod",
        "a-a",
        "ada",
        &json!({"decision": "Reject", "submittedTime": "2020-01-01T00:00:00.000000Z"}),
    );
    assert_eq!(condition(&world, "Approved").unwrap(), "ChangesRequested");
}

#[test]
fn k34_k38_i7_votes_stay_open_until_their_preparation_is_the_target() {
    let mut world = voting(1);
    let first = world.vote("prod", "ada", Approve).unwrap();
    assert_eq!(
        (condition(&world, "Approved").unwrap(), condition(&world, "ApprovalsSealed")),
        ("Approved".into(), None)
    );
    let veto = world.vote("prod", "bob", Reject).unwrap();
    world.healthy("dev");
    world.assert("prod", "Approved=False/ChangesRequested", "changes requested by bob");

    world.registry.fail_next(Some(Verb::PutManifest), Fault::ServerError);
    let second = world.vote("prod", "bob", Approve).unwrap();
    world.assert("prod", "Approved=False/SealingApprovals", "approved by ada, bob");
    assert_eq!(condition(&world, "ApprovalsSealed").unwrap(), "ArchiveFailed");
    let sealed = world.newest("prod").approval().cloned().unwrap();
    submit(
        &mut world,
        "prod",
        "zz-late",
        "ada",
        &json!({"decision": "Reject", "submittedTime": "2026-03-02T05:00:00.000009Z"}),
    );
    submit(&mut world, "prod", "stranger", "cy", &json!({"decision": "Reject"}));
    world.wait(1);
    assert_eq!((world.deployed("prod"), condition(&world, "ApprovalsSealed").unwrap()), (Some(1), "Sealed".into()));
    assert_eq!(world.newest("prod").approval().unwrap().votes, sealed.votes);
    assert_eq!(
        [&*first, &veto, &second, "zz-late", "stranger"].map(|name| counted(&world, name)),
        ["Counted", "Superseded", "Counted", "SubmittedAfterSeal", "SubmittedAfterSeal"]
    );
    assert_eq!(world.events.reasons().iter().filter(|reason| **reason == "VotesSealed").count(), 1);
}

#[test]
fn k69_k91_the_attestation_states_the_sealed_votes() {
    let mut world = voting(1);
    world.healthy("dev");
    let name = world.vote("prod", "ada", Approve).unwrap();
    let approver = json!({"issuer": "kubernetes", "subject": "ada", "username": "ada", "groups": ["head-bakers"]});
    assert_eq!(json!(world.get::<Approval>(&name).spec.approver), approver);
    let (preparation, entry) = (world.newest("prod"), world.entry("prod"));
    let record = &preparation.approval().unwrap().attestation.as_ref().unwrap().digest;
    let vote = json!({
        "approvalName": name, "issuer": "kubernetes", "subject": "ada", "username": "ada", "decision": "Approve",
        "result": "Counted", "submittedTime": "2026-03-02T05:00:00.000000Z",
    });
    assert_eq!(
        world.record(&entry, Some(record), APPROVAL_RECORD).predicate,
        json!({
            "order": "bakery/prod",
            "preparation": {"namespace": "bakery", "name": entry.preparation_name, "uid": preparation.metadata.uid},
            "policy": {"requiredApprovals": 1, "allowedGroups": ["head-bakers"]},
            "result": "Approved",
            "sealedTime": "2026-03-02T05:00:00Z",
            "submissions": [vote],
        })
    );
    let promotion = world.record(&entry, entry.promotion_record.as_ref(), crate::PROMOTION_RECORD);
    assert_eq!(promotion.predicate["gates"]["approvals"], json!({"attestation": record}));
}

#[test]
fn k76_a_record_that_was_lost_during_the_wait_holds_the_promotion() {
    let mut world = voting(1);
    world.healthy("dev");
    world.assert("prod", "UpstreamDeployed=True/Satisfied", "");
    let entry = world.entry("dev");
    world.lose(&entry.oci_ref, entry.deployment_record.as_ref().unwrap());
    world.vote("prod", "ada", Approve).unwrap();
    world.assert("prod", "UpstreamDeployed=False/SignatureMissing", "is not in the registry");
    assert_eq!(world.deployed("prod"), None);
}
