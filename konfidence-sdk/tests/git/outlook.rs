//! What an outlook announces, and what then happens.

use std::sync::Arc;
use std::time::Duration;

use futures::executor::block_on;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::kernel::Fact;
use konfidence_sdk::project::{Place, Project, Rehearsal, ReleaseStore, Request, TestProject};
use konfidence_sdk::store::{Fault, FaultyStore, MemoryStore, Verb};
use konfidence_sdk::types::policy::{GateRecord, StagePolicy};
use serde_json::json;

const PROD: Place<'_> = Place { landscape: "prod", name: "cart" };

/// Returns a project whose prod needs no approval, and has had 1.0.0 and 1.1.0 of cart.
fn shop() -> TestProject {
    let file = "project: shop
git: {url: 'https://git.example/shop'}
stages: {dev: {}, prod: {approval: false}}
apps: [{fields: [{file: '{app}/{stage}.yaml', path: tag}]}]";
    let files = ["cart/dev.yaml", "cart/prod.yaml", "web/dev.yaml", "web/prod.yaml"].map(|file| (file, "tag: 1.0.0"));
    let shop = block_on(TestProject::new(file, &files)).unwrap();
    build(&shop, "cart", "1.1.0");
    assert_eq!(prod_later(&shop, "cart"), "1.1.0");
    shop
}

fn anna() -> Request {
    Request::by("anna").comment("incident")
}

fn build(shop: &TestProject, name: &str, version: &str) {
    block_on(shop.commit(Place { landscape: "dev", name }, version)).unwrap();
    prod_later(shop, name);
}

fn prod_later(shop: &TestProject, name: &str) -> String {
    block_on(shop.advance(Duration::from_mins(5))).unwrap();
    block_on(shop.version(Place { landscape: "prod", name })).unwrap()
}

fn rehearsal(shop: &TestProject) -> Project<Arc<Rehearsal<MemoryStore>>> {
    let store = Rehearsal::of(Arc::new(shop.project().store().clone()), shop.clock().now());
    Project::open(Arc::new(store), "shop").with_clock(shop.clock().clone())
}

fn texts(facts: &[Fact]) -> Vec<&str> {
    facts.iter().map(|fact| &*fact.text).collect()
}

/// Rolls cart back as someone who may override no gate.
fn ask_for_rollback(shop: &TestProject) -> String {
    let store = FaultyStore::new(shop.project().store().clone(), 0);
    store.fail_next::<GateRecord>(Verb::Create, Fault::Forbidden);
    let approver = Project::open(store, "shop").with_clock(shop.clock().clone());
    block_on(approver.roll_back(PROD, None, &anna())).unwrap().promotion.metadata.name.clone().unwrap()
}

#[test]
fn g69_a_held_rollback_comes_before_a_newer_version() {
    fn pass<S: ReleaseStore + Clone + 'static>(project: &Project<S>, promotion: &str) -> Vec<Fact> {
        block_on(project.override_gates(PROD, Some(promotion), &["emergency"], &anna())).unwrap();
        block_on(project.outlook(promotion)).unwrap()
    }
    let shop = shop();
    block_on(shop.project().freeze_landscape("prod", &anna())).unwrap();
    prod_later(&shop, "cart");
    let rollback = ask_for_rollback(&shop);
    build(&shop, "cart", "1.2.0");
    let held = block_on(shop.project().held(PROD)).unwrap();
    let vectors: Vec<_> = held.iter().map(|held| &*held.vector).collect();
    assert_eq!(vectors, ["git//versions:cart=1.0.0", "git//versions:cart=1.2.0"]);
    let outlook = block_on(shop.project().outlook(&rollback)).unwrap();
    assert_eq!(texts(&outlook[..2]), ["cart in prod goes back from 1.1.0 to 1.0.0", "it waits for a gatekeeper"]);

    // An override for the newer version would not even start that.
    let newer = pass(&rehearsal(&shop), &held[1].name);
    assert_eq!(texts(&newer[1..2]), ["it waits for a rollback, which goes first"]);
    let announced = pass(&rehearsal(&shop), &rollback);
    assert_eq!(announced[1].text, "the release of cart 1.0.0 to prod starts at once");
    assert_eq!(prod_later(&shop, "cart"), "1.1.0");
    assert_eq!(pass(shop.project(), &rollback), announced);
    assert_eq!(prod_later(&shop, "cart"), "1.0.0");
}

#[test]
fn g68_a_rollback_and_the_end_of_its_hold_do_what_their_rehearsals_announce() {
    fn roll_back<S: ReleaseStore + Clone + 'static>(project: &Project<S>) -> (String, Vec<Fact>) {
        let promotion = block_on(project.roll_back(PROD, None, &anna())).unwrap().promotion;
        let outlook = block_on(project.outlook(promotion.metadata.name.as_ref().unwrap())).unwrap();
        (promotion.spec.vector_promotion_config_name.clone(), outlook)
    }
    let shop = shop();
    let (flow, announced) = roll_back(&rehearsal(&shop));
    let expected = [
        "cart in prod goes back from 1.1.0 to 1.0.0",
        "the release of cart 1.0.0 to prod starts at once",
        "cart stays at 1.0.0 until dev has a new version",
    ];
    assert_eq!(texts(&announced), expected);
    assert_eq!(roll_back(shop.project()).1, announced);
    assert_eq!(prod_later(&shop, "cart"), "1.0.0");

    let dry = rehearsal(&shop);
    block_on(dry.release(&flow, &anna())).unwrap();
    let expected = [
        "cart in prod goes from 1.0.0 to 1.1.0",
        "the release of cart 1.1.0 to prod starts once its gates are open",
        "1.1.0 was rolled back here",
        "cart in prod follows dev again",
    ];
    assert_eq!(texts(&block_on(dry.outlook_of_flow(&flow)).unwrap()), expected);

    block_on(shop.project().freeze(PROD, &anna())).unwrap();
    prod_later(&shop, "cart");
    let dry = rehearsal(&shop);
    block_on(dry.release(&flow, &anna())).unwrap();
    assert_eq!(block_on(dry.outlook_of_flow(&flow)).unwrap()[1].text, "it waits for a gatekeeper");
}

#[test]
fn g69_an_approved_version_comes_before_a_newer_one_and_keeps_its_risks() {
    let shop = shop();
    block_on(shop.commit(PROD, "1.1.1")).unwrap();
    prod_later(&shop, "cart");
    block_on(shop.project().freeze(PROD, &anna())).unwrap();
    // Both would replace the hotfix, so they need an approval.
    build(&shop, "cart", "1.2.0");
    let review = block_on(shop.project().candidates(PROD)).unwrap().remove(0);
    block_on(shop.project().approve_version(PROD, &review.version, &anna())).unwrap();
    build(&shop, "cart", "1.3.0");
    let held = block_on(shop.project().held(PROD)).unwrap();
    let vectors: Vec<_> = held.iter().map(|held| &*held.vector).collect();
    assert_eq!(vectors[..2], ["git//versions:cart=1.2.0", "git//versions:cart=1.3.0"]);

    let start = "the release of cart 1.2.0 to prod starts at once";
    let risk = "the hotfix cart 1.1.1 in this stage is lost, unless 1.2.0 has the same fix";
    let dry = rehearsal(&shop);
    block_on(dry.override_gates(PROD, Some(&review.promotion), &["emergency"], &anna())).unwrap();
    let overridden = block_on(dry.outlook(&review.promotion)).unwrap();
    assert_eq!(
        texts(&overridden[1..]),
        [start, "it replaces 1.1.0, which waits", "a newer version has arrived: 1.3.0", risk]
    );
    let dry = rehearsal(&shop);
    block_on(dry.unfreeze(PROD, &anna())).unwrap();
    let unfrozen = block_on(dry.outlook_of_stages("prod", None)).unwrap();
    assert_eq!(texts(&unfrozen), [start, &format!("for cart in prod, {risk}")]);
}

#[test]
fn g68_a_rollback_does_not_say_that_it_replaces_its_own_version() {
    let shop = shop();
    block_on(shop.project().freeze(PROD, &anna())).unwrap();
    build(&shop, "cart", "1.2.0");
    let flow = "cart-to-prod";
    block_on(shop.project().promote(flow, "git//versions:cart=1.0.0", &anna())).unwrap();
    prod_later(&shop, "cart");
    let dry = rehearsal(&shop);
    let rollback = block_on(dry.roll_back(PROD, None, &anna())).unwrap().promotion;
    let outlook = block_on(dry.outlook(rollback.metadata.name.as_ref().unwrap())).unwrap();
    assert!(texts(&outlook).contains(&"it replaces 1.2.0, which waits"), "{:?}", texts(&outlook));
}

#[test]
fn g68_a_vote_says_how_many_are_missing() {
    fn vote<S: ReleaseStore + Clone + 'static>(project: &Project<S>, user: &str) -> Vec<Fact> {
        let promotion = block_on(project.held(PROD)).unwrap().remove(0).name;
        block_on(project.approve(&promotion, &Request::by(user))).unwrap();
        block_on(project.outlook(&promotion)).unwrap()
    }
    let shop = shop();
    let spec = json!({"target": {"landscape": "prod"}, "gates": [{"name": "votes", "approvals": {"required": 2}}]});
    let policy = json!({"metadata": {"namespace": "shop", "name": "votes"}, "spec": spec});
    shop.project().store().insert_raw::<StagePolicy>(policy).unwrap();
    build(&shop, "cart", "1.2.0");
    for (user, text, version) in [
        ("anna", "it waits for 1 more approval", "1.1.0"),
        ("ben", "the release of cart 1.2.0 to prod starts at once", "1.2.0"),
    ] {
        let announced = vote(&rehearsal(&shop), user);
        assert_eq!(texts(&announced), ["cart in prod goes from 1.1.0 to 1.2.0", text]);
        assert_eq!(vote(shop.project(), user), announced);
        assert_eq!(prod_later(&shop, "cart"), version);
    }
}

#[test]
fn g68_the_end_of_one_freeze_starts_only_what_no_other_holds() {
    let shop = shop();
    block_on(shop.project().freeze_landscape("prod", &anna())).unwrap();
    block_on(shop.project().freeze(PROD, &anna())).unwrap();
    for (app, version) in [("cart", "1.2.0"), ("web", "2.0.0"), ("web", "2.1.0")] {
        build(&shop, app, version);
    }
    let dry = rehearsal(&shop);
    block_on(dry.unfreeze(PROD, &anna())).unwrap();
    assert_eq!(block_on(dry.outlook_of_stages("prod", Some("cart"))).unwrap(), []);

    let dry = rehearsal(&shop);
    block_on(dry.unfreeze_landscape("prod", &anna())).unwrap();
    let announced = block_on(dry.outlook_of_stages("prod", None)).unwrap();
    assert_eq!(texts(&announced), ["the release of web 2.1.0 to prod starts at once"]);
    block_on(shop.project().unfreeze_landscape("prod", &anna())).unwrap();
    assert_eq!([prod_later(&shop, "cart"), prod_later(&shop, "web")], ["1.1.0", "2.1.0"]);
}
