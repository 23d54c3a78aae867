//! What users' operations answer.

use futures::executor::block_on;
use konfidence_sdk_core::kernel::Classified;
use konfidence_sdk_core::policy::freeze_environment;
use konfidence_sdk_core::registry::{Access, FakeCryptography, Location, Outage, RegistryError, Repository};
use konfidence_types::pipeline::Decision::{Approve, Reject};
use konfidence_types::pipeline::{After, Kitchen, Mode, Serving};
use kube::core::ResourceExt;

use super::approvals::voting;
use super::world::{World, after, key, manual};
use crate::{
    History, Refusal, User, Verifier, create_order, edit_order, history, kitchen_keys, outlook, promote, vote, withdraw,
};

fn code<T>(result: Result<T, Refusal>) -> &'static str {
    result.err().map_or("", |refusal| refusal.code())
}

#[test]
fn k92_promote_and_withdraw_refuse_without_a_write() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[("dev", 0)])));
    let (ada, before) = (User::new("ada", [""; 0]), world.store.engine().revision());
    let promote =
        |order, name, holds: bool| block_on(promote(&world.store, &key(order), name, &ada, world.now(), &|_| holds));
    let withdraw = |order| block_on(withdraw(&world.store, &key(order), &|_| true));
    let foreign = world.name("dev", 1);
    assert_eq!(code(promote("absent", None, true)), "OrderNotFound");
    assert_eq!(code(promote("dev", None, true)), "Automatic");
    assert_eq!(code(promote("prod", Some("absent"), true)), "PreparationNotFound");
    assert_eq!(code(promote("prod", Some(&foreign), true)), "ForeignPreparation");
    assert_eq!(code(promote("prod", None, false)), "Changed");
    assert_eq!([code(withdraw("dev")), code(withdraw("prod"))], ["Automatic", "NothingQueued"]);
    assert_eq!(world.store.engine().revision(), before);

    let promoted = promote("prod", None, true).unwrap();
    assert!(promoted.changed && !promote("prod", None, true).unwrap().changed);
    assert_eq!(promoted.explanation.about("upstream").next().unwrap().reason, "NotDeployedUpstream");
    assert_eq!(world.get::<Serving>("prod").annotations()["delivery.kokumi.dev/promoted-by"], "ada");
    assert_eq!(withdraw("prod").unwrap(), promoted.preparation);
}

#[test]
fn k92_a_vote_is_refused_where_it_could_not_count() {
    let mut world = voting(1);
    let outsider = User::new("eve", ["staff"]);
    let refused =
        block_on(vote(&world.store, &key(&world.name("prod", 1)), &outsider, Approve, "", world.now(), &|_| true));
    assert!(refused.unwrap_err().to_string().ends_with("ask a member of head-bakers"));
    assert_eq!(code(world.vote("dev", "ada", Approve)), "ApprovalNotRequired");
    let codes = [Approve, Approve, Reject, Reject, Approve].map(|decision| code(world.vote("prod", "ada", decision)));
    assert_eq!(codes, ["", "AlreadyVoted", "", "AlreadyVoted", ""]);
    world.healthy("dev");
    assert_eq!(code(world.vote("prod", "bob", Reject)), "VotesSealed");
}

/// Returns the outlook of a Preparation of `prod` without its target.
fn ahead(world: &World, preparation: Option<&str>) -> Vec<String> {
    let facts = block_on(outlook(&world.store, &key("prod"), preparation, world.now())).unwrap();
    facts.iter().skip(1).map(|fact| format!("{}: {}", fact.topic, fact.text)).collect()
}

#[test]
fn k126_the_outlook_counts_a_new_vote_and_does_not_wait_for_the_seal() {
    let mut world = voting(1);
    world.stage("prod", serde_json::json!({"mode": "Manual"}));
    let (name, ada) = (world.name("prod", 1), User::new("ada", ["head-bakers"]));
    let (votes, request) = ("wait: it waits for 1 approval from head-bakers", "wait: it waits to be promoted");
    assert_eq!(ahead(&world, Some(&name)), ["wait: it waits for the stages before it", votes, request]);
    assert_eq!(ahead(&world, None), [""; 0]);
    world.healthy("dev");
    world.vote("prod", "ada", Reject).unwrap();
    assert_eq!(ahead(&world, Some(&name)), ["wait: it waits for the changes requested by ada", request]);

    // No controller sees these two writes before the outlook does.
    block_on(vote(&world.store, &key(&name), &ada, Approve, "", world.now(), &|_| true)).unwrap();
    assert_eq!(ahead(&world, Some(&name)), [request]);
    block_on(promote(&world.store, &key("prod"), None, &ada, world.now(), &|_| true)).unwrap();
    assert_eq!(ahead(&world, None), ["start: it is deployed at once"]);
    world.settle();
    assert_eq!(world.deployed("prod"), Some(1));
    assert_eq!(ahead(&world, Some(&name)), ["start: it is deployed"]);
}

#[test]
fn k126_the_last_vote_on_a_queued_preparation_starts_it() {
    let mut world = voting(1);
    world.healthy("dev");
    let ada = User::new("ada", ["head-bakers"]);
    block_on(vote(&world.store, &key(&world.name("prod", 1)), &ada, Approve, "", world.now(), &|_| true)).unwrap();
    assert_eq!(ahead(&world, None), ["start: it is deployed at once"]);
    world.settle();
    assert_eq!(world.deployed("prod"), Some(1));
}

#[test]
fn k126_the_outlook_names_a_freeze_and_the_soak_that_a_queued_preparation_keeps() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[("dev", 60)])));
    world.promote("prod", 1);
    assert!(ahead(&world, None).iter().all(|line| !line.starts_with("warning")));
    for (soak, said) in [(10, "keeps a soak of 60s in dev"), (90, "before its Order asked for a soak of 90s in dev")] {
        block_on(edit_order(&world.store, &key("prod"), Mode::Manual, &[After::new("dev", soak)], &|_, _| true))
            .unwrap();
        let warning = ahead(&world, None).pop().unwrap();
        assert!(warning.starts_with("warning: ") && warning.contains(said), "{warning}");
    }

    let freeze = |by| {
        let environment = key("prod");
        block_on(freeze_environment(&world.store, &environment, Some((by, "stocktaking", None)), world.now()))
            .unwrap()
            .1
    };
    assert_eq!([freeze("ada"), freeze("ada")], [None, None]);
    assert!(freeze("bob").unwrap().ends_with("so an unfreeze ends both: stocktaking (by ada)"));
    assert_eq!(ahead(&world, None)[1], "wait: it waits for a window or the end of a freeze");
}

#[test]
fn k126_the_outlook_of_an_older_preparation_goes_back_and_names_no_empty_soak() {
    let mut world = World::new();
    world.stage("dev", after(&[]));
    world.stage("prod", manual(after(&[])));
    world.change();
    world.promote("prod", 2);
    world.stage("prod", manual(after(&[("dev", 0)])));
    let (old, new) = (world.name("prod", 1), world.name("prod", 2));
    let facts = block_on(outlook(&world.store, &key("prod"), Some(&old), world.now())).unwrap();
    assert!(facts[0].text.starts_with(&format!("prod goes back from {new} to {old}")), "{facts:?}");
    assert!(facts.iter().any(|fact| fact.text.contains("asked for dev as an upstream stage")), "{facts:?}");
}

#[test]
fn k127_an_edit_names_its_changes() {
    let world = World::with_soak(60);
    let edit = |mode, after: &[After]| {
        let (_, changes) = block_on(edit_order(&world.store, &key("prod"), mode, after, &|_, _| true)).unwrap();
        changes.into_iter().map(|change| change.text).collect::<Vec<_>>()
    };
    let dev = [After::new("dev", 10)];
    assert_eq!(edit(Mode::Automatic, &dev), ["the soak in dev changes from 60s to 10s"]);
    assert_eq!(edit(Mode::Automatic, &dev), [""; 0]);
    assert_eq!(edit(Mode::Automatic, &[]), ["the Order no longer runs after dev, or after any other stage"]);
    let both = ["from now on, the Order deploys only what a user promotes", "the Order gets a soak of 10s in dev"];
    assert_eq!(edit(Mode::Manual, &dev), both);
}

#[test]
fn k127_an_order_that_would_close_a_cycle_is_refused() {
    let mut world = World::with_soak(0);
    world.stage("edge", after(&[("prod", 0), ("new", 0)]));
    let before = world.store.engine().revision();
    let edit = |stage: &str| {
        block_on(edit_order(&world.store, &key("dev"), Mode::Manual, &[After::new(stage, 0)], &|_, _| true))
    };
    let refusal = edit("edge").unwrap_err().to_string();
    assert!(refusal.contains("dev after edge after prod after dev: remove one"), "{refusal}");
    assert_eq!(code(edit("dev")), "InvalidPipeline");
    let create = |product, stage: &str| {
        block_on(create_order(&world.store, &key("new"), product, "dev", Mode::Manual, &[After::new(stage, 0)]))
    };
    assert_eq!([code(create("till", "edge")), code(create("oven", "dev"))], ["InvalidPipeline"; 2]);
    assert_eq!(world.store.engine().revision(), before);
    assert_eq!(code(create("till", "dev")), "");
}

fn verified(world: &World) -> Result<History, Refusal> {
    let (cryptography, locate) =
        (FakeCryptography::default(), |it: &Repository| Location::new(it.clone(), Access::default()));
    let keys = kitchen_keys(&cryptography, &world.get::<Kitchen>("kokumi/default")).unwrap();
    let verifier = Verifier::new(&world.registry, &cryptography, &keys, &locate);
    let mut history = block_on(history(&world.store, &key("edge")))?;
    block_on(verifier.verify(&mut history)).and_then(|()| block_on(verifier.chain(&mut history))).map(|()| history)
}

#[test]
fn k77_k92_the_chain_leads_to_the_first_stage_by_the_registry_alone() {
    let mut world = voting(1);
    world.stage("edge", after(&[("prod", 0), ("dev", 0)]));
    world.healthy("dev");
    world.vote("prod", "ada", Approve).unwrap();
    world.healthy("prod");
    world.healthy("edge");
    let dev = world.entry("dev");
    for order in ["dev", "prod"] {
        world.delete::<konfidence_types::pipeline::Order>(order);
    }
    world.lose(&dev.oci_ref, dev.promotion_record.as_ref().unwrap());
    let chain = verified(&world).unwrap().chain;
    let chain: Vec<_> =
        chain.iter().map(|it| format!("{} {} {} {}", it.depth, it.kind, it.order, it.check.state)).collect();
    let expected = [
        "0 Deployment bakery/edge Verified",
        "1 Promotion bakery/edge Verified",
        "2 Deployment bakery/dev Verified",
        "3 Promotion bakery/dev Missing",
        "2 Deployment bakery/prod Verified",
        "3 Promotion bakery/prod Verified",
        "4 Approval bakery/prod Verified",
        "4 Deployment bakery/dev Verified",
    ];
    assert_eq!(chain, expected);

    world.forge("edge", |status| status.history[0].deployment_record = status.history[0].promotion_record.clone());
    let entry = serde_json::json!(verified(&world).unwrap().entries[0]);
    assert_eq!([&entry["promotion"]["state"], &entry["deployment"]["state"]], ["Verified", "Invalid"]);
    world.outage(Some(RegistryError::unavailable(Outage::Dns)));
    assert_eq!(code(verified(&world)), "Registry");
}
