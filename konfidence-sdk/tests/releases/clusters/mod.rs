//! The landscape in another cluster. One store has the objects of both clusters; the tests on the node have two real ones.

mod hub;
mod restores;
mod rollbacks;
mod token;
mod unattended;

use jiff::SignedDuration;
use k8s_openapi::api::coordination::v1::Lease;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::store::ObjectStore;
use konfidence_sdk_delivery::remote::{Tethered, withdraw};
use konfidence_types::cluster::{Anchor, Pod};
use konfidence_types::delivery::{DeploymentTarget, Service, VectorDeployment};

use crate::releases::checks::{QUERY, prometheus};
use crate::releases::invariants::weights;
use crate::releases::notification::{add_notifier, titles};
use crate::releases::world::*;

/// Creates the Service of a vector as the deployer of an agent creates its objects.
pub(super) fn create_service(world: &World, deployment: &Value) {
    let (name, uid) = (&deployment["metadata"]["name"], &deployment["metadata"]["uid"]);
    let owner = json!({"apiVersion": deployment["apiVersion"], "kind": "VectorDeployment", "name": name, "uid": uid, "controller": true});
    let service =
        json!({"metadata": {"namespace": world.namespace, "name": name, "ownerReferences": [owner]}, "spec": {}});
    let service: Service = serde_json::from_value(service).unwrap();
    block_on(Tethered::new(world.store.clone(), "eu").create(&service)).unwrap();
}

impl World {
    fn target(&mut self, connection: &str) {
        let spec = yaml(&format!("type: bakery.example/oven, connection: {{{connection}}}"));
        self.write::<DeploymentTarget>("oven", json!({"spec": spec}));
        self.settle();
    }

    /// Renews the Lease, with these changes to the report.
    fn renew(&self, changes: &str) {
        let mut report = json!({"protocol": 1, "version": "0.1.0", "namespaces": [self.namespace]});
        json_patch::merge(&mut report, &yaml(changes));
        let (annotations, now) =
            (json!({"konfidence.cloud/agent": report.to_string()}), format!("{:.6}", self.clock.now()));
        self.write::<Lease>("agent.eu", json!({"metadata": {"annotations": annotations}, "spec": {"renewTime": now}}));
    }

    /// Lets time pass while the agent is in contact.
    pub(super) fn live(&mut self, seconds: i64) {
        self.down.retain(|name| *name != "agent");
        for _ in 0..seconds / 10 {
            self.renew("");
            self.wait(10);
        }
    }

    /// Lets time pass without the agent, which takes the shares back by itself.
    fn cut(&mut self, seconds: i64) {
        self.down.push("agent");
        self.wait(30);
        block_on(withdraw(&self.store, "eu", self.clock.now())).unwrap();
        self.wait(seconds - 30);
    }

    fn release(&mut self, version: u32) {
        self.publish("prod", version);
        self.live(60);
    }

    fn annotate(&mut self, name: &str, value: &Value) {
        self.write::<Stage>("prod", json!({"metadata": {"annotations": {format!("konfidence.cloud/{name}"): value}}}));
        self.live(60);
    }

    /// Returns the rules of the route, and the uids of the Services.
    fn running(&self) -> (Value, Vec<Value>) {
        (self.route()["spec"].clone(), self.all::<Service>().iter().map(|it| it["metadata"]["uid"].clone()).collect())
    }
}

/// Returns a world in which prod serves version 1 in the cluster `eu`.
fn remote() -> World {
    let mut world = World::new();
    world.has_agent = true;
    world.restart();
    world.target("type: agent, cluster: eu");
    world.live(10);
    world.release(1);
    assert_eq!(world.state(), (1, 1, 100));
    world
}

fn canary(world: &mut World, value: &'static str) {
    let steps = "steps: [{traffic: 10, duration: 5m, timeout: 10m, checks: [it]}]";
    world.policy("main", &format!("rollout: {{{steps}, checks: [{{name: it, {QUERY}}}]}}"));
    world.answer(prometheus(move |_| value));
    world.release(2);
}

#[test]
fn l1_l2_only_the_agent_acts_for_its_landscape() {
    let mut world = World::new();
    world.target("type: agent, cluster: eu");
    world.publish("prod", 1);
    assert_has(&world.condition::<Stage>("prod", "Ready"), "False/AwaitingAgent");
    (world.has_agent, world.down) = (true, vec!["agent"]);
    world.restart();
    world.renew("");
    world.wait(10);
    assert!(world.all::<VectorDeployment>().is_empty());
    world.live(10);
    assert_eq!(world.state(), (1, 1, 100));
}

#[test]
fn l3_a_stage_that_serves_does_not_move() {
    let mut local = World::new();
    local.publish("prod", 1);
    local.has_agent = true;
    local.restart();
    let cases = [
        (local, "type: agent, cluster: eu"),
        (remote(), "type: local, cluster: null"),
        (remote(), "type: agent, cluster: us"),
    ];
    for (mut world, connection) in cases {
        let before = world.route()["spec"].clone();
        world.has_agent &= world.get::<Anchor>("stage.prod").is_object();
        world.target(connection);
        world.release(2);
        assert_eq!((world.state().0, &world.route()["spec"]), (1, &before));
        assert_has(&world.condition::<Stage>("prod", "Ready"), "To move a Stage, create a landscape");
    }
}

#[test]
fn l4_l5_a_vector_goes_with_its_anchor_once_it_is_retired() {
    let mut world = remote();
    world.release(2);
    let [service] = &world.all::<Service>()[..] else { panic!("{:?}", world.all::<Service>()) };
    let (owner, id) = (&service["metadata"]["ownerReferences"][0], weights(&world.route())[0].0.to_owned());
    assert_eq!((&owner["kind"], &owner["name"]), (&json!("Anchor"), &json!(id)));
    assert_eq!(world.route()["metadata"]["ownerReferences"][0]["name"], "stage.prod");
}

#[test]
fn l11_l12_a_stage_that_differs_from_its_anchor_changes_nothing_until_it_is_resumed() {
    let restores: [fn(&mut World, Value); 3] = [
        |world, old| {
            world.delete::<Stage>("prod");
            world.write::<Stage>("prod", json!({"spec": old["spec"]}));
        },
        |world, old| world.write::<Stage>("prod", json!({"status": {"active": old["status"]["active"]}})),
        |world, _| world.write::<Anchor>("stage.prod", yaml("spec: {generation: 50}")),
    ];
    for restore in restores {
        let mut world = remote();
        let old = world.get::<Stage>("prod");
        world.release(2);
        let before = world.running();
        restore(&mut world, old);
        world.live(60);
        world.release(3);
        world.annotate("resume", &json!("2026-01-01T00:00:00Z"));
        assert_eq!((world.running(), world.state().0), (before, 2));
        assert_has(&world.condition::<Stage>("prod", "Ready"), "Unknown/HubDiffers");

        world.annotate("resume", &world.get::<Anchor>("stage.prod")["spec"]["heldSince"]);
        world.live(60);
        assert_eq!((world.state(), world.all::<Service>().len()), ((3, 3, 100), 1));
        assert_eq!(world.condition::<Stage>("prod", "Held"), "/: ");
    }
}

#[test]
fn l12_the_vector_that_serves_is_resumed_without_steps_and_can_be_rolled_back() {
    let mut world = remote();
    world.release(2);
    world.policy("main", "rollout: {steps: [{traffic: 10, approval: true}]}");
    world.delete::<Stage>("prod");
    world.write::<Stage>("prod", yaml("spec: {}"));
    world.live(20);
    world.promote(2, "olga", "it serves");
    world.resume(false).unwrap();
    assert_has(&world.condition::<Stage>("prod", "Ready"), "True/Active");
    world.roll_back();
    world.live(60);
    assert_eq!(world.state(), (1, 1, 100));
}

#[test]
fn l25_the_hub_learns_why_a_pod_does_not_run() {
    let mut world = remote();
    world.down.push("deployer");
    world.release(2);
    for (status, cause) in [
        (
            "conditions: [{type: PodScheduled, status: 'False', reason: Unschedulable}]",
            "pod web has no node (Unschedulable)",
        ),
        (
            "conditions: [], containerStatuses: [{name: a, state: {waiting: {reason: ErrImagePull, message: denied}}}]",
            "(ErrImagePull: denied)",
        ),
        (
            r#"containerStatuses: [{name: a, image: 'web:2', state: {waiting: {reason: ImagePullBackOff,
                message: 'Back-off pulling image "web:2": failed to resolve reference "r.example/web:2": no login'}}}]"#,
            "(ImagePullBackOff: web:2: no login)",
        ),
        (
            "containerStatuses: [{name: a, lastState: {terminated: {exitCode: 137, reason: OOMKilled}}}]",
            "exit code 137 (OOMKilled)",
        ),
    ] {
        world.write::<Pod>("web", yaml(&format!("status: {{{status}}}")));
        world.live(20);
        assert_has(&world.condition::<Stage>("prod", "PodFailing"), cause);
        world.delete::<Pod>("web");
    }
    world.live(20);
    assert_eq!(world.condition::<Stage>("prod", "PodFailing"), "/: ");
}

#[test]
fn l13_a_deleted_stage_keeps_serving_and_its_candidate_loses_its_share() {
    let mut world = remote();
    let before = weights(&world.route())[0].0.to_owned();
    canary(&mut world, "0");
    world.delete::<Stage>("prod");
    world.live(HOUR);
    assert_eq!((weights(&world.route()), world.all::<Service>().len()), (vec![(&*before, 1)], 2));
    assert_eq!(world.get::<Anchor>("stage.prod")["spec"]["orphaned"], true);
}

#[test]
fn l14_only_the_name_of_its_cluster_removes_a_stage() {
    let mut world = remote();
    world.annotate("remove-from", &json!("us"));
    assert_eq!(world.state(), (1, 1, 100));
    world.annotate("remove-from", &json!("eu"));
    assert_eq!(world.running(), (Value::Null, Vec::new()));
    assert_has(&world.condition::<Stage>("prod", "Ready"), "False/Removed");
}

#[test]
fn l15_each_obstacle_has_its_reason_and_remedy() {
    let mut world = remote();
    let forbidden = format!("forbidden: [{}]", world.namespace);
    for (report, reason, remedy) in [
        ("protocol: 2", "VersionSkew", "upgrade the hub"),
        ("protocol: 0", "VersionSkew", "upgrade the agent"),
        ("skew: -170", "ClockSkew", "up to 3 min behind the hub's; synchronize"),
        ("namespaces: [mill]", "NamespaceNotAllowed", "has not allowed the namespace"),
        (&forbidden, "NamespaceNotAllowed", "has no permissions in the namespace"),
        ("problem: it lacks a kind", "AgentNotReady", "it lacks a kind"),
    ] {
        world.renew(report);
        world.settle();
        assert_has(&world.condition::<Stage>("prod", "Ready"), &format!("Unknown/{reason}"));
        assert_has(&world.condition::<Stage>("prod", "Connected"), remedy);
    }
    let expired = json!({"konfidence.cloud/token-expires": world.clock.now() + SignedDuration::from_secs(5)});
    world.write::<Lease>("agent.eu", json!({"metadata": {"annotations": expired}}));
    world.cut(60);
    assert_has(&world.condition::<Stage>("prod", "Connected"), "its token expired");
    world.delete::<Lease>("agent.eu");
    world.settle();
    assert_has(&world.condition::<Stage>("prod", "Connected"), "False/UnknownCluster");
}

#[test]
fn l16_l17_silence_counts_for_no_soak_and_is_announced() {
    let mut world = remote();
    add_notifier(&mut world, "type: Webhook, stages: [prod]");
    let soak = json!({"konfidence.cloud/require-source-active": "10m"});
    world.promote_onward();
    world.write::<VectorPromotionConfig>("onward", json!({"metadata": {"annotations": soak}}));
    world.cut(HOUR);
    assert_has(
        &world.condition::<Stage>("prod", "Serving"),
        "Unknown/AgentSilent: the agent of the cluster eu was last in contact at",
    );
    assert_eq!(titles(&world.sent()), ["eu/prod is out of the hub's control"]);
    world.live(590);
    assert_ne!(world.get::<Stage>("test")["spec"]["vector"], vector(1));
    world.live(30);
    assert_eq!(world.get::<Stage>("test")["spec"]["vector"], vector(1));
}

#[test]
fn l20_l21_the_hub_acts_on_the_readings_of_the_agent_and_sends_no_request_itself() {
    for (value, end) in [("0", (2, 2, 100)), ("1", (1, 2, 0))] {
        let mut world = remote();
        canary(&mut world, value);
        world.live(400);
        assert_eq!(world.state(), end);
    }
    let mut world = remote();
    canary(&mut world, "0");
    world.sent();
    world.down.push("agent");
    for _ in 0..40 {
        world.renew("");
        world.wait(10);
    }
    assert_eq!((world.state().0, world.sent().len()), (1, 0));
}

#[test]
fn l18_l22_a_step_loses_its_share_without_the_hub_and_then_begins_again() {
    let mut world = remote();
    canary(&mut world, "0");
    world.live(200);
    assert_eq!(world.state(), (1, 2, 10));
    world.cut(HOUR);
    assert_eq!(world.state(), (1, 2, 0));
    world.live(290);
    assert_eq!(world.state(), (1, 2, 10));
    world.live(60);
    assert_eq!(world.state(), (2, 2, 100));
}

#[test]
fn l18_users_are_not_taken_back_to_a_vector_that_is_being_rolled_back() {
    let mut world = remote();
    world.policy("main", "rollout: {keepPrevious: 1h}");
    let first = weights(&world.route())[0].0.to_owned();
    world.release(2);
    world.down.push("deployer");
    world.roll_back();
    world.cut(HOUR);
    assert_eq!(weights(&world.route())[0].0, first);
}

#[test]
fn l20_a_check_that_fails_after_the_commit_takes_the_stage_back() {
    let mut world = remote();
    world.policy(
        "main",
        &format!("rollout: {{watch: {{checks: [it], duration: 10m}}, checks: [{{name: it, {QUERY}}}]}}"),
    );
    world.answer(prometheus(|_| "0"));
    world.release(2);
    world.live(120);
    assert_eq!((world.state(), world.rollout().is_watched), ((2, 2, 100), true));
    world.answer(prometheus(|_| "1"));
    world.live(300);
    assert_eq!(world.state(), (1, 1, 100));
}
