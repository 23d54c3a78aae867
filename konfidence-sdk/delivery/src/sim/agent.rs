//! The same Stage under an agent, whose link to the hub is cut between any two requests.

use std::any::TypeId;
use std::sync::Arc;

use futures::executor::block_on;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::kernel::{Domain, StoreOver};
use konfidence_sdk_sim::internal::play;
use konfidence_sdk_sim::{Cluster, Plug, Scenario, SimStep, SimStore, Survey, World};
use konfidence_types::Stage;
use konfidence_types::cluster::{Anchor, CLUSTER, CONNECTED};
use konfidence_types::delivery::annotation;
use serde_json::json;

use super::{Routes, RoutingAction, RoutingChecker, STAGE, condition, key, route_key};
use crate::remote::{Tethered, withdraw};
use crate::{Delivery, Unit};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Action {
    User(RoutingAction),
    /// The link is cut, and the agent gives up on the hub at once.
    Cut,
    Mend,
}

#[derive(Clone, Debug)]
struct Agent(Routes);

fn scenario(seed: u64) -> Scenario<Agent> {
    let local = Routes::scenario(seed);
    let mut scenario = Scenario::new("agent", Agent(local.plug))
        .with(&[(Action::User(RoutingAction::Promote), 4), (Action::User(RoutingAction::ToggleRejection), 1)])
        .with(&[(Action::User(RoutingAction::DeleteRoute), 1), (Action::Cut, 4), (Action::Mend, 16)])
        .randomized(seed);
    (scenario.faults, scenario.resyncs) = (local.faults, local.resyncs);
    scenario
}

fn cut(cluster: &Cluster) -> Option<String> {
    cluster.cut_link(true).then_some(())?;
    let is_withdrawn = !block_on(withdraw(cluster.store(), "eu", cluster.now())).unwrap().is_empty();
    let (stage, route) = (cluster.get(&key::<Stage>(STAGE))?, cluster.get(&route_key()));
    if let Some((route, anchor)) = route.zip(cluster.get(&key::<Anchor>("stage.dev"))) {
        let routed = &route.json()["metadata"]["annotations"][annotation::ACTIVE_DEPLOYMENT];
        let active = &stage.json()["status"]["active"]["vectorDeployment"];
        assert!(!is_withdrawn || routed == active, "L19: the route is taken from {active}, which is active");
        let is_left = routed == active || active.is_null() || *routed == anchor.json()["spec"]["committing"];
        assert!(is_left, "L18: {routed} keeps the route, and no commit is sent");
    }
    Some(format!("cuts the link{}", if is_withdrawn { ", and the agent takes the route back" } else { "" }))
}

impl Plug for Agent {
    type Domain = Delivery;
    type Action = Action;
    type Checker = RoutingChecker;

    const KIND_WEIGHTS: &'static [(&'static str, u32)] = Routes::KIND_WEIGHTS;

    fn process(&self) -> Delivery {
        self.0.process().in_agent()
    }

    fn store(store: SimStore) -> Arc<<Delivery as Domain>::Store> {
        StoreOver::over(Tethered::new(store, "eu"))
    }

    fn kinds_of_store() -> Vec<TypeId> {
        vec![TypeId::of::<Anchor>()]
    }

    fn checker(_: &Scenario<Self>, _: &Cluster) -> RoutingChecker {
        RoutingChecker::default()
    }

    fn keys(&self) -> Vec<Unit> {
        self.0.keys()
    }

    fn populate(&mut self, cluster: &Cluster) {
        self.0.populate(cluster);
        let stage = key::<Stage>(STAGE);
        cluster.patch(&stage, &json!({"metadata": {"annotations": {CLUSTER.name(): "eu"}}}));
        cluster.patch(&stage, &json!({"status": {"conditions": [condition(CONNECTED, true, &json!(1))]}}));
    }

    fn act(&mut self, cluster: &Cluster, action: Action, key: usize, pick: usize) -> Option<String> {
        match action {
            Action::User(action) => self.0.act(cluster, action, key, pick),
            Action::Cut => cut(cluster),
            Action::Mend => cluster.cut_link(false).then(|| "mends the link".into()),
        }
    }

    fn next_tick(&self, cluster: &Cluster) -> Option<Timestamp> {
        self.0.next_tick(cluster)
    }

    fn tick(&mut self, cluster: &Cluster, pick: usize) -> Option<String> {
        self.0.tick(cluster, pick)
    }

    fn heal(&mut self, _: &Scenario<Self>, cluster: &Cluster) {
        cluster.cut_link(false);
        self.0.heal(&Routes::scenario(0), cluster);
    }
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn the_invariants_of_routing_hold_under_cut_links() {
    let report = Survey::of(30_000, 0).run(scenario);
    assert!(report.counterexample.is_none(), "{}", report.counterexample.unwrap());
    assert!(report.statistics.actions[&Action::Cut] > 0, "{}", report.statistics);
}

#[test]
#[ignore = "slow, so `cargo xtask test` runs it"]
fn l10_l18_l19_a_flip_survives_a_cut_between_any_two_requests() {
    let act = |action| SimStep::Act { action, key: 0, pick: 0 };
    let deliveries = (0..10).map(|kind| SimStep::Deliver { controller: 0, kind, queued: true });
    let request = [SimStep::Begin { controller: 0, key: 0 }, SimStep::Read { controller: 0, key: 0 }];
    let turn = [SimStep::Turn { controller: 0, key: 0, fault: None }, SimStep::Tick { pick: 0 }];
    let round: Vec<_> = deliveries.chain(request).chain(turn).collect();
    let mut plug = Routes::default();
    plug.settings.warm_up = SignedDuration::ZERO;
    let mut scenario = Scenario::new("cut", Agent(plug));
    scenario.controllers = 1;
    let mut withdrawals = 0;
    for requests in 0.. {
        let mut world = World::new(&scenario);
        let active = |world: &World<Agent>| {
            world.cluster().get(&key::<Anchor>("stage.dev")).unwrap().json()["spec"]["active"].clone()
        };
        assert_eq!(
            play(&mut world, &[SimStep::Settle { healthy: 1 }, act(Action::User(RoutingAction::Promote))]),
            None
        );
        let before = active(&world);
        (0..requests).for_each(|_| assert_eq!(play(&mut world, &round), None));
        let (has_ended, revision) = (active(&world) != before, world.cluster().revision());
        assert_eq!(play(&mut world, &[act(Action::Cut)]), None);
        withdrawals += world.cluster().revision() - revision;
        assert_eq!(play(&mut world, &[&round[..], &round, &[SimStep::Settle { healthy: 1 }]].concat()), None);
        if has_ended {
            break;
        }
    }
    assert!(withdrawals > 0);
}
