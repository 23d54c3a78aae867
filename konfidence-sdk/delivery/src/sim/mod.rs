//! Delivery in the simulator: one Stage, a deployer and two Gateways that take their time, and users who interfere.

mod agent;
mod check;
mod tests;

use jiff::Timestamp;
use konfidence_sdk_core::store::{Key, Namespace, Object};
use konfidence_sdk_sim::{Cluster, Plug, Scenario};
use konfidence_types::Stage;
use konfidence_types::delivery::{
    DeploymentTarget, EndpointSlice, Service, StageVersion, VectorActivation, VectorDeployment, annotation, label,
};
use konfidence_types::gateway::{Gateway, GatewayClass, HttpRoute};
use serde_json::{Value, json};

use self::check::RoutingChecker;
use crate::{Delivery, Settings, Unit, route_name, vector_id};

const STAGE: &str = "dev";
const GATEWAYS: [&str; 2] = ["konfidence-router", "other"];
const TARGETS: [&str; 2] = ["a", "b"];
const CONTROLLER: &str = "example.com/gateway";
/// The beginning of the vectors that expose nothing.
const BARE: &str = "batch:";

/// What users do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum RoutingAction {
    Promote,
    /// A vector that exposes nothing is promoted, with the annotation that allows it.
    PromoteBare,
    /// The Gateway begins or ceases to reject every route.
    ToggleRejection,
    /// The route is pointed at a vector other than the active one.
    Redirect,
    DeleteRoute,
    /// A route of our name is created without an owner.
    OccupyRoute,
    DeleteActivation,
    DeleteDeployment,
    LoseRecord,
    /// One of two targets names one of the two Gateways, or is deleted: the stage has to move, or the targets conflict.
    Retarget,
}

/// The plug of the delivery domain.
#[derive(Clone, Debug, Default)]
struct Routes {
    settings: Settings,
    promotions: u32,
    rejects: bool,
}

fn key<K>(name: &str) -> Key<K> {
    Key::new("eu", name)
}

fn route_key() -> Key<HttpRoute> {
    key(&route_name(STAGE))
}

fn condition(type_: &str, holds: bool, generation: &Value) -> Value {
    let (status, since) = (if holds { "True" } else { "False" }, "2026-03-01T12:00:00Z");
    json!({"type": type_, "status": status, "reason": "Seen", "message": "", "lastTransitionTime": since, "observedGeneration": generation})
}

fn delete_any<K: Object>(cluster: &Cluster, pick: usize) -> Option<String> {
    let all = cluster.all::<K>();
    cluster.delete(&all.get(pick.checked_rem(all.len())?)?.0)
}

impl Routes {
    /// Draws a scenario with all actions. Half of them flip in a single write, and half have no resyncs.
    fn scenario(seed: u64) -> Scenario<Self> {
        use RoutingAction as A;
        let mut plug = Self::default();
        if seed % 4 < 2 {
            plug.settings.warm_up = jiff::SignedDuration::ZERO;
        }
        let mut scenario = Scenario::new("routes", plug)
            .with(&[
                (A::Promote, 8),
                (A::PromoteBare, 1),
                (A::ToggleRejection, 1),
                (A::Redirect, 2),
                (A::DeleteRoute, 1),
            ])
            .with(&[(A::OccupyRoute, 1), (A::DeleteActivation, 1), (A::DeleteDeployment, 1), (A::LoseRecord, 1)])
            .with(&[(A::Retarget, 2)])
            .randomized(seed);
        // A flip takes dozens of requests, so single turns rarely get that far.
        (scenario.faults.sprint, scenario.faults.time) = (40, scenario.faults.time + 6);
        scenario.resyncs = seed.is_multiple_of(2);
        scenario
    }

    fn promote(&mut self, cluster: &Cluster, repository: &str) -> Option<String> {
        self.promotions += 1;
        let (stage, vector) = (key::<Stage>(STAGE), format!("{repository}{}", self.promotions));
        let id = vector_id(STAGE, &vector, cluster.get(&stage)?.json()["metadata"]["generation"].as_i64()? + 1);
        let annotations = json!({annotation::ALLOW_NO_ROUTES: id});
        cluster.patch(&stage, &json!({"metadata": {"annotations": annotations}, "spec": {"vector": vector}}))
    }

    /// Returns the status that the Gateway owes the route.
    fn owed_report(&self, cluster: &Cluster) -> Option<Value> {
        let route = cluster.get(&route_key())?;
        let (route, generation) = (route.json(), &route.json()["metadata"]["generation"]);
        let conditions =
            [condition("Accepted", true, generation), condition("ResolvedRefs", !self.rejects, generation)];
        let parent = route["spec"]["parentRefs"].get(0)?;
        let status =
            json!({"parents": [{"parentRef": parent, "controllerName": CONTROLLER, "conditions": conditions}]});
        (route["status"] != status).then_some(status)
    }
}

/// Returns a VectorDeployment that the deployer has not answered, and whether its vector exposes anything.
fn undeployed(cluster: &Cluster) -> Option<(Key<VectorDeployment>, bool)> {
    let (key, deployment) = cluster.all().into_iter().find(|(_, it)| it.json()["status"].is_null())?;
    Some((key, !deployment.json()["spec"]["vector"].as_str()?.starts_with(BARE)))
}

/// Gives the vector a Service that has its id as the name.
fn deploy(cluster: &Cluster, deployment: &Key<VectorDeployment>, exposes: bool) -> Option<String> {
    let (id, ports) = (deployment.name(), json!([{"port": 80}]));
    cluster.create(&key::<Service>(id), json!({"spec": {"ports": ports}}));
    cluster.create(
        &key::<EndpointSlice>(id),
        json!({"metadata": {"labels": {label::SERVICE_NAME: id, label::DEPLOYMENT_NAME: id}}, "endpoints": [{}], "ports": ports}),
    );
    let spec = json!({"Namespace": "eu", "K8sName": id, "ServicePorts": ports, "Ingress": {"Enabled": exposes}});
    let results = json!({"menu": [{"name": "shop", "type": "http-k8s-service", "spec": spec}]});
    cluster.patch(
        deployment,
        &json!({"status": {"conditions": [condition("Ready", true, &json!(1))], "deploymentResults": results}}),
    )
}

fn redirect(cluster: &Cluster, pick: usize) -> Option<String> {
    let mut rules = cluster.get(&route_key())?.json()["spec"]["rules"].clone();
    let header = rules.pointer_mut("/0/filters/0/requestHeaderModifier/set/0/value")?;
    let mut others = cluster.all::<StageVersion>();
    // A route with the id of a record without rules would count as damage (R79), which only a user repairs.
    others.retain(|(key, it)| {
        *header != key.name() && it.json()["spec"]["vector"].as_str().is_some_and(|it| !it.starts_with(BARE))
    });
    let id = others.get(pick.checked_rem(others.len())?)?.0.name();
    *header = id.into();
    cluster.patch(
        &route_key(),
        &json!({"metadata": {"annotations": {annotation::ACTIVE_DEPLOYMENT: id}}, "spec": {"rules": rules}}),
    )
}

fn retarget(cluster: &Cluster, pick: usize) -> Option<String> {
    // The second target is the rarer one, since a conflict stops all activations.
    let target = key::<DeploymentTarget>(TARGETS[usize::from(pick % 4 == 3)]);
    let Some(gateway) = GATEWAYS.get(pick / 4 % 3) else { return cluster.delete(&target) };
    let (type_, ingress) = (format!("example.com/{}", target.name()), json!({"gatewayRef": {"name": gateway}}));
    let object = json!({"spec": {"type": type_, "connection": {"type": "local"}, "ingress": ingress}});
    cluster.patch(&target, &object).or_else(|| cluster.create(&target, object))
}

impl Plug for Routes {
    type Domain = Delivery;
    type Action = RoutingAction;
    type Checker = RoutingChecker;

    const LIVENESS: &'static str = "I9";
    const KIND_WEIGHTS: &'static [(&'static str, u32)] =
        &[("HTTPRoute", 4), ("VectorDeployment", 3), ("VectorActivation", 3), ("Stage", 4), ("StageVersion", 3)];

    fn process(&self) -> Delivery {
        Delivery::new(self.settings)
    }

    fn checker(_: &Scenario<Self>, _: &Cluster) -> RoutingChecker {
        RoutingChecker::default()
    }

    fn keys(&self) -> Vec<Unit> {
        vec![Unit::Stage(key(STAGE))]
    }

    fn populate(&mut self, cluster: &Cluster) {
        let labels = json!({"konfidence.cloud/type": "landscape", "konfidence.cloud/landscape": "eu"});
        cluster.create(&Key::<Namespace>::cluster("eu"), json!({"metadata": {"labels": labels}}));
        cluster.create(&Key::<GatewayClass>::cluster("proxy"), json!({"spec": {"controllerName": CONTROLLER}}));
        let gateway = json!({"gatewayClassName": "proxy", "listeners": [{"name": "http", "protocol": "HTTP"}]});
        for name in GATEWAYS {
            cluster.create(&key::<Gateway>(name), json!({"spec": gateway}));
            let programmed = condition("Programmed", true, &json!(1));
            cluster.patch(&key::<Gateway>(name), &json!({"status": {"conditions": [programmed]}}));
        }
        cluster.create(&key::<Stage>(STAGE), json!({"spec": {"vector": "menu:0"}}));
    }

    fn act(&mut self, cluster: &Cluster, action: RoutingAction, _: usize, pick: usize) -> Option<String> {
        match action {
            RoutingAction::Promote => self.promote(cluster, "menu:"),
            RoutingAction::PromoteBare => self.promote(cluster, BARE),
            RoutingAction::ToggleRejection => {
                self.rejects = !self.rejects;
                Some(format!("sets whether the Gateway rejects routes to {}", self.rejects))
            }
            RoutingAction::Redirect => redirect(cluster, pick),
            RoutingAction::DeleteRoute => cluster.delete(&route_key()),
            RoutingAction::OccupyRoute => cluster.create(&route_key(), json!({"spec": {}})),
            RoutingAction::DeleteActivation => delete_any::<VectorActivation>(cluster, pick),
            RoutingAction::DeleteDeployment => delete_any::<VectorDeployment>(cluster, pick),
            RoutingAction::Retarget => retarget(cluster, pick),
            RoutingAction::LoseRecord => cluster.patch(&key::<Stage>(STAGE), &json!({"status": {"active": null}})),
        }
    }

    fn next_tick(&self, cluster: &Cluster) -> Option<Timestamp> {
        (undeployed(cluster).is_some() || self.owed_report(cluster).is_some()).then(|| cluster.now())
    }

    fn tick(&mut self, cluster: &Cluster, pick: usize) -> Option<String> {
        match (self.owed_report(cluster), undeployed(cluster)) {
            (Some(status), deployment) if deployment.is_none() || pick.is_multiple_of(2) => {
                cluster.patch(&route_key(), &json!({"status": status}))
            }
            (_, deployment) => deployment.and_then(|(deployment, exposes)| deploy(cluster, &deployment, exposes)),
        }
    }

    fn heal(&mut self, _: &Scenario<Self>, cluster: &Cluster) {
        self.rejects = false;
        cluster.delete(&key::<DeploymentTarget>(TARGETS[1]));
        if cluster.get(&route_key()).is_some_and(|route| route.json()["metadata"]["ownerReferences"].is_null()) {
            cluster.delete(&route_key());
        }
        self.promote(cluster, "menu:");
    }
}
