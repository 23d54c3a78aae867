//! The deployer in the simulator: vectors come and go, Flux takes its time, and users delete, edit or occupy objects.

use std::collections::BTreeSet;

use jiff::Timestamp;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_sdk_core::store::engine::ChangeType;
use konfidence_sdk_core::store::{Key, MemoryStore};
use konfidence_sdk_sim::internal::flux::{self, Outcome};
use konfidence_sdk_sim::{Checker, Cluster, Observed, Plug, Scenario, Survey, Violation, violates};
use konfidence_types::delivery::{DeploymentTarget, StageVersion, VectorDeployment};
use konfidence_types::deployer::{Kustomization, TEMPLATE_KEY, TEMPLATE_LABEL};
use serde_json::{Value, json};

use crate::Deployer;

const ID: &str = "dev-454d9sd667v7z";
const TEMPLATE: &str =
    "{apiVersion: kustomize.toolkit.fluxcd.io/v1, kind: Kustomization, metadata: {name: '${id}'}, spec: {}}";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum DeployerAction {
    /// The VectorDeployment is deleted, and created again under its name.
    Redeploy,
    DeleteObject,
    /// An object of our name is created without an owner.
    Occupy,
    /// The template loses or regains its label.
    ToggleTemplate,
    /// A user changes the spec of the object.
    EditObject,
}

#[derive(Clone, Debug)]
struct Templates;

fn key<K>() -> Key<K> {
    Key::new("eu", ID)
}

fn label_template(cluster: &Cluster, is_template: bool) -> Option<String> {
    let labels = json!({"metadata": {"labels": {TEMPLATE_LABEL: is_template.to_string()}}});
    cluster.patch(&Key::<ConfigMap>::new("konfidence-system", "web"), &labels)
}

fn deploy(cluster: &Cluster) -> Option<String> {
    let uid = cluster.get(&key::<StageVersion>())?.json()["metadata"]["uid"].clone();
    let owner = json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": "StageVersion", "name": ID, "uid": uid, "controller": true});
    let deployment = json!({"metadata": {"ownerReferences": [owner]}, "spec": {"vector": "menu:1"}});
    cluster.create(&key::<VectorDeployment>(), deployment)
}

fn is_deployed(deployment: &Value) -> bool {
    deployment["status"]["conditions"][0]["status"] == "True"
}

impl Plug for Templates {
    type Domain = Deployer;
    type Action = DeployerAction;
    type Checker = DeployerChecker;

    fn process(&self) -> Deployer {
        Deployer::default()
    }

    fn checker(_: &Scenario<Self>, _: &Cluster) -> DeployerChecker {
        DeployerChecker::default()
    }

    fn keys(&self) -> Vec<Key<VectorDeployment>> {
        vec![key()]
    }

    fn populate(&mut self, cluster: &Cluster) {
        cluster.create(&Key::<ConfigMap>::new("konfidence-system", "web"), json!({"data": {TEMPLATE_KEY: TEMPLATE}}));
        label_template(cluster, true);
        let target = json!({"type": "konfidence.cloud/services", "connection": {"type": "local"}, "template": "web"});
        cluster.create(&key::<DeploymentTarget>(), json!({"spec": target}));
        cluster.create(&key::<StageVersion>(), json!({}));
        deploy(cluster);
    }

    fn act(&mut self, cluster: &Cluster, action: DeployerAction, _: usize, pick: usize) -> Option<String> {
        match action {
            DeployerAction::Redeploy => cluster.delete(&key::<VectorDeployment>()).and_then(|_| deploy(cluster)),
            DeployerAction::DeleteObject => cluster.delete(&key::<Kustomization>()),
            DeployerAction::Occupy => cluster.create(&key::<Kustomization>(), json!({"spec": {}})),
            DeployerAction::EditObject => cluster.patch(&key::<Kustomization>(), &json!({"spec": {"prune": true}})),
            DeployerAction::ToggleTemplate => label_template(cluster, !pick.is_multiple_of(3)),
        }
    }

    fn next_tick(&self, cluster: &Cluster) -> Option<Timestamp> {
        cluster.get(&key::<Kustomization>()).filter(|object| flux::is_due(object.json())).map(|_| cluster.now())
    }

    fn tick(&mut self, cluster: &Cluster, _: usize) -> Option<String> {
        let object = cluster.get(&key::<Kustomization>())?;
        let patch = flux::reconcile(object.json(), &[], Outcome::Succeeds, cluster.now())?;
        cluster.patch(&key::<Kustomization>(), &patch)
    }

    fn heal(&mut self, _: &Scenario<Self>, cluster: &Cluster) {
        label_template(cluster, true);
        if cluster.get(&key::<Kustomization>()).is_some_and(|it| it.json()["metadata"]["ownerReferences"].is_null()) {
            cluster.delete(&key::<Kustomization>());
        }
    }
}

#[derive(Default)]
struct DeployerChecker {
    /// The uid of each VectorDeployment whose own object has been ready.
    ready: BTreeSet<String>,
}

impl Checker for DeployerChecker {
    fn changed(&mut self, write: &Observed<'_>) -> Result<(), Violation> {
        let object = write.event.object.json();
        match (write.pass, write.kind) {
            (Some(_), "Kustomization") if write.event.change == ChangeType::Deleted => {
                return violates("R81", "an object is deleted");
            }
            (Some(_), "Kustomization")
                if object["spec"] != json!({}) || object["metadata"]["ownerReferences"].is_null() =>
            {
                return violates("R92", "an object gets another spec than the recorded one, or is not ours");
            }
            (None, "Kustomization") if !object["status"].is_null() => {
                self.ready.insert(object["metadata"]["ownerReferences"][0]["uid"].to_string());
            }
            (Some(_), "VectorDeployment")
                if is_deployed(object) && !self.ready.contains(&object["metadata"]["uid"].to_string()) =>
            {
                return violates("R82", "the vector counts as deployed, but no object of its own was ever ready");
            }
            _ => {}
        }
        Ok(())
    }

    fn at_rest(&mut self, store: &MemoryStore, _: Timestamp) -> Result<(), Violation> {
        let deployment = store.collection::<VectorDeployment>().get("eu", ID).map(|it| it.json().clone());
        let object = store.collection::<Kustomization>().get("eu", ID);
        if deployment.as_ref().is_some_and(is_deployed) && object.is_some_and(|it| it.json()["spec"] == json!({})) {
            return Ok(());
        }
        violates("R82", format!("the vector is not deployed at rest: {deployment:?}"))
    }
}

#[test]
fn r81_r82_r92_hold_in_random_worlds() {
    use DeployerAction::{DeleteObject, EditObject, Occupy, Redeploy, ToggleTemplate};
    let actions = [(Redeploy, 2), (DeleteObject, 3), (Occupy, 2), (ToggleTemplate, 1), (EditObject, 2)];
    let scenario = |seed: u64| {
        let mut scenario = Scenario::new("templates", Templates).with(&actions).randomized(seed);
        scenario.resyncs = seed.is_multiple_of(2);
        scenario
    };
    let report = Survey::of(30_000, 0).run(scenario);
    assert!(report.counterexample.is_none(), "{}", report.counterexample.unwrap());
}
