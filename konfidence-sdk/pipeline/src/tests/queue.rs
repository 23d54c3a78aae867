//! The candidate, the order of the gates, and the steps of a promotion.

use futures::executor::block_on;
use konfidence_sdk_core::registry::memory::{Fault, Verb};
use konfidence_sdk_core::registry::{Outage, RegistryError};
use konfidence_types::pipeline::{Conditions, Environment, Serving};
use kube::core::ResourceExt;
use serde_json::json;

use super::world::{World, after, key, manual};
use crate::withdraw;

fn gates(world: &World, order: &str) -> Vec<String> {
    let serving = world.get::<Serving>(order);
    let gates = ["UpstreamDeployed", "ChecksPassed", "Approved", "Verified"].into_iter();
    gates.filter_map(|gate| Some(serving.condition(gate)?.reason.clone())).collect()
}

#[test]
fn k25_an_older_preparation_never_stands_in_for_the_newest() {
    let mut world = World::with_soak(60);
    world.healthy("dev");
    world.wait(30);
    world.stage("dev", manual(after(&[])));
    world.change();
    world.wait(600);
    assert_eq!(
        (world.deployed("prod"), world.status("prod").queued_preparation_name),
        (None, Some(world.name("prod", 2)))
    );
}

#[test]
fn k26_i4_only_an_own_ready_preparation_is_deployed() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[])));
    world.assert("prod", "Queued=False/NothingQueued", "");
    for (name, reason) in [("absent".to_owned(), "PreparationNotFound"), (world.name("dev", 1), "ForeignPreparation")] {
        world.spec::<Serving>("prod", json!({"preparationName": name}));
        world.settle();
        world.assert("prod", &format!("Queued=False/{reason}"), &name);
        assert_eq!(world.status("prod").queued_preparation_name, None);
    }
    world.spec::<konfidence_types::pipeline::Kitchen>(
        "kokumi/default",
        json!({"signing": {"trustedKeys": [{"name": "a", "publicKey": "b"}]}}),
    );
    world.change();
    world.promote("prod", 2);
    world.assert("prod", "Queued=True/WaitingForPreparation", "not Ready");
}

#[test]
fn k27_k28_k95_a_request_stays_queued_until_it_is_replaced() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[("dev", 0)])));
    world.promote("prod", 1);
    world.healthy("dev");
    world.healthy("prod");
    world.change();
    world.promote("prod", 2);
    let since = world.status("prod").waiting_since;
    world.wait(5);
    world.change();
    assert_eq!(world.status("prod").queued_preparation_name, Some(world.name("prod", 2)));
    assert_eq!(world.status("prod").waiting_since, since);
    world.promote("prod", 3);
    world.promote("prod", 1);
    world.assert("prod", "Queued=False/NothingQueued", "");
    let (queued, withdrawn) = ("PromotionQueued", "PromotionWithdrawn");
    assert_eq!(
        world.events_of("prod"),
        [queued, "Promoted", "DeploymentHealthy", queued, withdrawn, queued, withdrawn]
    );
}

#[test]
fn k30_an_automatic_stage_forgets_its_request() {
    let mut world = World::new();
    world.stage("dev", manual(after(&[])));
    world.promote("dev", 1);
    world.stage("dev", after(&[]));
    world.change();
    world.stage("dev", manual(after(&[])));
    assert_eq!((world.deployed("dev"), &world.get::<Serving>("dev").spec.preparation_name), (Some(2), &None));
}

#[test]
fn k32_k34_gates_show_up_to_the_first_that_is_shut() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    let mut promotion = manual(after(&[("dev", 0)]));
    promotion["approvals"] = json!({"requiredApprovals": 1, "allowedGroups": ["head-bakers"]});
    world.stage("prod", promotion);
    assert_eq!(gates(&world, "prod"), [""; 0]);
    world.promote("prod", 1);
    assert_eq!(
        (gates(&world, "prod"), world.status("prod").target_preparation_name),
        (vec!["NotDeployedUpstream".into()], None)
    );
    world.healthy("dev");
    assert_eq!(gates(&world, "prod"), ["Satisfied", "Passed", "AwaitingApprovals"]);
    world.assert("prod", "Queued=True/WaitingForApprovals", "1 approval from head-bakers");
    assert_eq!(world.status("prod").target_preparation_name, Some(world.name("prod", 1)));
    world.delete::<Environment>("prod");
    world.settle();
    world.assert("prod", "Queued=True/WaitingForBackend", "Environment prod does not exist");
    assert_eq!((gates(&world, "prod").len(), world.status("prod").target_preparation_name), (0, None));
    assert_eq!(gates(&world, "dev"), ["Satisfied", "Passed", "ApprovalNotRequired", "SignaturesVerified"]);
}

#[test]
fn k39_nothing_is_deployed_without_its_artifact_and_signature() {
    let mut world = World::new();
    world.stage("dev", manual(after(&[])));
    world.change();
    world.change();
    let [first, second, third] = &world.preparations("dev")[..] else { panic!() };
    world.lose(&first.spec.artifact.oci_ref, &first.spec.artifact.digest);
    world.lose(&second.spec.artifact.oci_ref, &second.status.as_ref().unwrap().attestations[0].digest);
    for (sequence, what) in [(1, "artifact"), (2, "signature")] {
        world.promote("dev", sequence);
        world.assert("dev", "Verified=False/SignatureMissing", &format!("the {what} of"));
        world.assert("dev", "Queued=True/WaitingForEvidence", "render a new Preparation");
    }
    // A forged proof of an earlier promotion would skip the upstream stages.
    let (name, signature) = (third.name_any(), third.status.as_ref().unwrap().attestations[0].digest.clone());
    let patch = konfidence_sdk_core::store::Patch::edit(&**third, |it| {
        it.status.as_mut().unwrap().promotion_record = Some(signature);
    });
    block_on(konfidence_sdk_core::store::ObjectStore::patch_status(&world.store, &key(&name), &patch)).unwrap();
    world.promote("dev", 3);
    world.assert("dev", "Verified=False/SignatureInvalid", "the earlier promotion record");
    assert_eq!(world.deployed("dev"), None);
}

/// Returns a world in which `prod` has passed its gates, and the registry has refused its record once.
fn recording() -> World {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[("dev", 0)])));
    world.healthy("dev");
    world.registry.fail_next(Some(Verb::PutManifest), Fault::ServerError);
    world.promote("prod", 1);
    world
}

#[test]
fn k62_k63_k75_a_promotion_waits_for_its_record_and_resumes() {
    let mut world = recording();
    world.assert("prod", "Queued=True/Recording", "HTTP 503");
    world.assert("prod", "Recorded=False/Recording", "");
    let pending = world.status("prod").promotion.unwrap();
    assert!(world.status("prod").history.is_empty() && world.applications("prod").is_empty());
    world.outage(Some(RegistryError::unavailable(Outage::Timeout)));
    world.wait(30);
    world.restart();
    assert_eq!(world.status("prod").promotion.as_ref(), Some(&pending));
    world.outage(None);
    world.wait(30);
    assert_eq!((world.entry("prod").started_time, world.status("prod").promotion), (pending.entry.started_time, None));
    assert_eq!(world.applications("prod").len(), 1);
}

#[test]
fn k29_k62_a_pending_promotion_can_still_be_stopped() {
    let mut world = recording();
    block_on(withdraw(&world.store, &key("prod"), &|_| true)).unwrap();
    world.wait(5);
    assert_eq!((world.status("prod").promotion, world.deployed("prod")), (None, None));

    let mut world = recording();
    world.argo("dev", "Degraded");
    world.wait(5);
    assert_eq!((world.status("prod").promotion, world.deployed("prod")), (None, None));
}

#[test]
fn k100_a_promotion_takes_five_writes_and_rest_takes_none() {
    let mut world = World::with_soak(60);
    world.healthy("dev");
    let writes = |world: &World, since: u64| {
        let mut watch = world.store.collection::<Serving>().watch(None, since).unwrap();
        std::iter::from_fn(|| watch.try_next().unwrap()).count()
    };
    let begun = world.store.engine().revision();
    world.wait(60);
    let stale = json!({"operation": {}, "status": {"sync": {"status": "OutOfSync"}}});
    world.argo_writes("prod", "here", "Missing", &stale);
    world.settle();
    world.argo("prod", "Progressing");
    world.healthy("prod");
    world.assert("prod", "Recorded=True/Recorded", "");
    assert_eq!(writes(&world, begun), 4);

    let rest = world.store.engine().revision();
    world.registry.take_requests();
    world.restart();
    world.wait(200);
    assert_eq!((world.store.engine().revision(), world.registry.take_requests().len()), (rest, 0));
}
