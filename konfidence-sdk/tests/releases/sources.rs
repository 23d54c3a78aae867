//! Random worlds in which prod follows test, whose vectors fail. The judge reads no status, only what the world itself has done.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures::FutureExt;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk::clock::Clock;
use konfidence_sdk::project::{Place, Project, ProjectOverlay, Request};
use konfidence_sdk::store::{MockObjectStore, Namespace, ObjectRef, ObjectStore, StoreError};
use konfidence_sdk_core::kernel::ablation::{Ablation, with_ablation};
use konfidence_sdk_core::promotion::{Inbox, load};
use konfidence_sdk_sim::internal::Random;
use konfidence_types::delivery::{DeploymentTarget, EndpointSlice, VectorDeployment};
use konfidence_types::{Landscape, VectorTemplate, label};

use super::world::*;

/// What has happened in test.
#[derive(Default)]
struct Source {
    /// The versions that it was given and has not gone back from, oldest first.
    versions: Vec<u32>,
    /// The earliest time at which each version can have had pods.
    started: BTreeMap<u32, Timestamp>,
    /// The versions that have had pods while they were the present one.
    served: BTreeSet<u32>,
    /// The versions that have lost their pods, and have not got them back.
    down: BTreeSet<u32>,
    /// The EndpointSlices that have existed.
    slices: BTreeSet<String>,
    /// Those whose pods another version has replaced. They only drain, so their end is no failure.
    retired: BTreeSet<String>,
}

impl Source {
    /// Notes which pods run in test after a step that began at `start`.
    fn observe(&mut self, world: &World, start: Timestamp) {
        let (running, present) = (running(world), self.versions.last());
        let is_served = running.iter().any(|(version, id)| Some(version) == present && !self.retired.contains(id));
        self.served.extend(present.filter(|_| is_served));
        for (version, id) in running {
            self.started.entry(version).or_insert(start);
            if self.slices.insert(id.clone()) {
                self.down.remove(&version);
            }
            if is_served && Some(&version) != present {
                self.retired.insert(id);
            }
        }
    }

    /// Returns why prod must not get `version` now (I13).
    fn objection(&self, version: u32, now: Timestamp) -> Option<&'static str> {
        match self.started.get(&version) {
            None => Some("has never started"),
            Some(start) if now < *start + SignedDuration::from_mins(2) => Some("has not run for two minutes"),
            Some(_) if !self.versions.contains(&version) => Some("was rolled back"),
            Some(_) => self.down.contains(&version).then_some("is down"),
        }
    }
}

fn version_of(object: &Value) -> Option<u32> {
    object["spec"]["vector"].as_str()?.rsplit(':').next()?.parse().ok()
}

/// Returns the versions that have a Service in test, each with the name of its EndpointSlice.
fn running(world: &World) -> Vec<(u32, String)> {
    let deployed = world
        .all::<VectorDeployment>()
        .into_iter()
        .filter_map(|deployment| Some((version_of(&deployment)?, deployment["metadata"]["name"].as_str()?.to_owned())));
    deployed.filter(|(_, id)| id.starts_with("test-") && !world.get::<EndpointSlice>(id).is_null()).collect()
}

/// Takes the pods from the present version of test, or gives them back.
fn toggle_pods(world: &World, source: &mut Source) {
    let mut slices = running(world);
    slices.retain(|(version, id)| Some(version) == source.versions.last() && !source.retired.contains(id));
    let Some((version, _)) = slices.first() else { return };
    let is_ready = !source.down.insert(*version) && source.down.remove(version);
    for (_, id) in &slices {
        world.write::<EndpointSlice>(id, json!({"endpoints": [{"conditions": {"ready": is_ready}}]}));
    }
}

/// Returns how often prod has got a vector.
fn random_world(seed: u64) -> usize {
    let (mut world, mut random, mut source) = (World::new(), Random::new(seed), Source::default());
    let mut flow =
        yaml("source: {kind: Stage, landscape: eu, name: test}, target: {kind: Stage, landscape: eu, name: prod}");
    flow["requireApproval"] = seed.is_multiple_of(2).into();
    world.write::<VectorPromotionConfig>("onward", json!({"spec": flow}));
    // Without a target, nothing says that a deployer will report on the first vector.
    let target = yaml("spec: {type: bakery.example/oven, connection: {type: local}}");
    world.write::<DeploymentTarget>("oven", target);
    world.settle();
    let mut releases = 0;
    for version in 1..60 {
        let (before, start) = (version_of(&world.get::<Stage>("prod")), world.clock.now());
        match random.below(16) {
            action if action < 3 || version == 1 => {
                source.versions.push(version);
                world.publish("test", version);
            }
            3 | 4 => {
                toggle_pods(&world, &mut source);
                // Promotion can only know of the pods once delivery has reported.
                world.down.push("promotion");
                world.settle();
                world.down.pop();
            }
            // A version that has never served there would be a new release, and no return.
            5 if let [.., earlier, _] = source.versions[..]
                && source.served.contains(&earlier) =>
            {
                source.versions.pop();
                block_on(world.promotions.promote(&world.key("test"), &vector(earlier), "olga")).unwrap();
            }
            6 if world.down.is_empty() => world.down.push("deployer"),
            6 | 7 => world.down.clear(),
            8 => *world.invariants.fuse.lock().unwrap() = Some(random.below(8)),
            9..12 => {
                let waiting =
                    world.all::<VectorPromotion>().into_iter().filter(|it| it["status"]["state"] == "Waiting");
                for promotion in waiting {
                    let name = promotion["metadata"]["name"].as_str().unwrap();
                    // The bare operation, because `Project` would refuse a failed vector before the controller sees it.
                    _ = block_on(world.promotions.approve(&world.key(name), "anna"));
                }
            }
            _ => world.wait(70),
        }
        world.wait(1);
        source.observe(&world, start);
        if let Some(written) = version_of(&world.get::<Stage>("prod"))
            && Some(written) != before
        {
            let objection = source.objection(written, world.clock.now());
            assert_eq!(objection, None, "I13: prod gets version {written} in step {version} of seed {seed}");
            releases += 1;
        }
    }
    releases
}

/// R110
#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn i13_routing_promotes_no_vector_that_is_bad_at_its_source() {
    assert!((0..40).map(random_world).sum::<usize>() > 40);
}

#[test]
#[should_panic = "I13"]
fn the_worlds_notice_an_ignored_failure_of_the_source() {
    with_ablation(Some(Ablation::IgnoresFailedSource), || (0..40).map(random_world).sum::<usize>());
}

/// Returns a world in which prod follows test, where version 2 was down when version 3 replaced it.
fn after_a_replaced_failure() -> World {
    let mut world = World::new();
    let flow = "source: {kind: Stage, landscape: eu, name: test}, target: {kind: Stage, landscape: eu, name: prod}";
    world.write::<VectorPromotionConfig>("onward", json!({"spec": yaml(flow)}));
    (1..=2).for_each(|version| world.publish("test", version));
    toggle_pods(&world, &mut Source { versions: vec![2], ..Source::default() });
    world.wait(1);
    world.publish("test", 3);
    world.wait(HOUR);
    world
}

#[test]
fn r110_a_failure_outlasts_its_vector_in_the_source() {
    let world = after_a_replaced_failure();
    let project = Project::open(world.store.clone(), "bakery");
    let promote =
        |comment: &str| block_on(project.promote("onward", &vector(2), &Request::by("anna").comment(comment)));
    assert_has(&promote("").unwrap_err(), "this vector has failed in eu/test");
    promote("releases 2").unwrap();
}

#[test]
fn r110_a_failure_ends_only_if_the_vector_becomes_active_again() {
    for (is_deployed, in_prod) in [(false, 3), (true, 2)] {
        let mut world = after_a_replaced_failure();
        block_on(world.promotions.approve(&world.key("onward-3"), "anna")).unwrap();
        world.down.extend((!is_deployed).then_some("deployer"));
        block_on(world.promotions.promote(&world.key("test"), &vector(2), "olga")).unwrap();
        world.wait(5);
        block_on(world.promotions.approve(&world.key("onward-4"), "anna")).unwrap();
        world.down.push("deployer");
        world.publish("test", 4);
        world.wait(HOUR);
        assert_eq!(version_of(&world.get::<Stage>("prod")), Some(in_prod), "{is_deployed}");
    }
}

#[test]
fn r110_a_rollback_skips_a_vector_that_was_failing() {
    let world = after_a_replaced_failure();
    let project = Project::open(world.store.clone(), "bakery");
    let endorsed = block_on(project.roll_back(
        Place { landscape: "eu", name: "test" },
        None,
        &Request::by("anna").comment("errors"),
    ))
    .unwrap();
    assert_eq!(endorsed.promotion.spec.vector, vector(1));
}

/// A117
#[test]
fn only_a_return_is_promoted_by_hand_from_an_unverified_template() {
    let mut world = World::new();
    (1..=2).for_each(|version| world.publish("test", version));
    world.write::<VectorTemplate>("test", yaml("spec: {verifyVector: {signatures: [{name: absent}]}}"));
    let promote = |version| block_on(world.promotions.promote(&world.key("test"), &vector(version), "anna"));
    assert_has(&promote(3).unwrap_err(), "nothing has verified its vector");
    promote(1).unwrap();
}

/// Returns a world in which version 1 waits for its approval for prod, which a Stage in the landscape `us` follows.
fn with_a_later_landscape() -> World {
    let mut world = World::new();
    world.write::<Landscape>("us", yaml("spec: {}, status: {namespace: bakery-us}"));
    let labels = json!({label::LANDSCAPE: "us", label::PARENT: "bakery"});
    world.write::<Namespace>("bakery-us", json!({"metadata": {"labels": labels}}));
    let stage = |landscape, name| json!({"kind": "Stage", "landscape": landscape, "name": name});
    for (name, source, target) in [("onward", "test", stage("eu", "prod")), ("abroad", "prod", stage("us", "edge"))] {
        let spec = json!({"source": stage("eu", source), "target": target, "requireApproval": true});
        world.write::<VectorPromotionConfig>(name, json!({"spec": spec}));
    }
    world.publish("test", 1);
    world.wait(HOUR);
    world
}

/// Returns the store of `world` for someone who has no role in the landscape `us`.
fn without_a_role(world: &World) -> ProjectOverlay {
    let (mut namespaces, store) = (MockObjectStore::new(), world.store.clone());
    let denial = || StoreError::Forbidden { object: ObjectRef::default(), message: "no role".into() };
    namespaces.expect_get().withf(|key| key.name() == "bakery-us").times(1..).returning(move |_| Err(denial()));
    namespaces.expect_get().returning(move |key| store.get(key).now_or_never().unwrap());
    let store = world.store.clone();
    namespaces.expect_get_live().returning(move |key| store.get(key).now_or_never().unwrap());
    ProjectOverlay::over(world.store.clone()).namespaces(namespaces)
}

/// Lets users without that role release version 1 by `operation` and an approval. Returns the version that prod has then.
fn release_without_a_role(world: &mut World, operation: &str) -> Option<u32> {
    let project = Project::open(Arc::new(without_a_role(world)), "bakery").with_clock(Arc::new(world.clock.clone()));
    let (name, request) = (world.newest().metadata.name.unwrap(), Request::by("anna"));
    if operation == "promote" {
        block_on(project.promote("onward", &vector(1), &request)).unwrap();
    } else if operation == "retry" {
        let mut failed = yaml("type: Succeeded, status: 'False', reason: PromotionFailed, message: ''");
        failed["lastTransitionTime"] = json!(world.clock.now());
        world.write::<VectorPromotion>(&name, json!({"status": {"state": "Failed", "conditions": [failed]}}));
        block_on(project.retry(&name, &request)).unwrap();
    }
    world.wait(1);
    block_on(project.approve(&world.newest().metadata.name.unwrap(), &Request::by("ben"))).unwrap();
    world.wait(HOUR);
    version_of(&world.get::<Stage>("prod"))
}

#[test]
fn r110_an_approver_needs_no_role_in_the_landscape_of_a_later_stage() {
    for operation in ["approve", "promote", "retry"] {
        assert_eq!(release_without_a_role(&mut with_a_later_landscape(), operation), Some(1), "{operation}");
    }
}

/// Returns that world, in which version 1 has failed in the later Stage. It asks for `version`, and may have activated it.
fn after_a_later_failure(version: u32, is_active: bool) -> World {
    let mut world = with_a_later_landscape();
    // Delivery would replace this status.
    world.down.push("delivery");
    let failed = json!([{"vector": vector(1), "cause": "no pods", "since": world.clock.now()}]).to_string();
    let annotations = json!({"konfidence.cloud/failed-vectors": failed});
    let mut status = world.get::<Stage>("test")["status"].clone();
    // The new Stage has generation 1.
    status["active"]["stageGeneration"] = i64::from(is_active).into();
    let metadata = json!({"namespace": "bakery-us", "name": "edge", "annotations": annotations});
    let edge = json!({"metadata": metadata, "spec": {"vector": vector(version)}, "status": status});
    world.store.insert_raw::<Stage>(edge).unwrap();
    world
}

#[test]
fn r110_a_failure_that_the_approver_may_not_see_holds_the_promotion() {
    let mut world = after_a_later_failure(2, false);
    assert_eq!(release_without_a_role(&mut world, "approve"), None);
    let explanation = block_on(world.promotions.explain(&world.key("onward"))).unwrap();
    assert_has(&explanation, "is held, because this vector has failed in us/edge: no pods");
}

#[test]
fn r110_a_linked_stage_that_deploys_a_failed_vector_again_holds_it_until_it_is_active() {
    for (is_active, in_prod) in [(false, None), (true, Some(1))] {
        assert_eq!(release_without_a_role(&mut after_a_later_failure(1, is_active), "approve"), in_prod);
    }
}

#[test]
fn r110_a_controller_decides_nothing_without_a_linked_stage() {
    let world = with_a_later_landscape();
    let loaded = block_on(load(&without_a_role(&world), &Inbox::default(), &world.key("onward")));
    assert!(matches!(loaded, Err(StoreError::Forbidden { .. })));
}
