//! All reconcilers in virtual time. The test plays Argo CD.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use futures::executor::block_on;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::clock::Clock;
use konfidence_sdk_core::kernel::{Reader, Reconciler, Runner};
use konfidence_types::pipeline::argocd::{AppProject, Application};
use konfidence_types::pipeline::{
    Cluster, Conditions, Decision, Environment, HistoryEntry, Order, Serving, ServingStatus, label,
};
use kube::core::ResourceExt;
use serde_json::{Value, json};

use crate::access::repository;
pub(super) use crate::orders::tests::fixture::{Bakery, key};
use crate::{Pipelines, Refusal, Servings, User, application_name, promote, vote};
use konfidence_sdk_core::registry::cosign::{self, Expected, Statement};
use konfidence_sdk_core::registry::{Access, FakeCryptography, Location, RegistryExt, SigningKey};
use konfidence_sdk_core::store::{Key, ObjectStore, Patch, Query};

pub(crate) struct World {
    bakery: Bakery,
    servings: Runner<'static, Servings>,
    changes: u32,
}

impl Deref for World {
    type Target = Bakery;

    fn deref(&self) -> &Bakery {
        &self.bakery
    }
}

impl DerefMut for World {
    fn deref_mut(&mut self) -> &mut Bakery {
        &mut self.bakery
    }
}

fn process(bakery: &Bakery) -> Runner<'static, Servings> {
    let clock = Arc::new(bakery.clock.clone());
    let domain = Servings::new(bakery.ports.clone(), clock.clone());
    let reconciler = Reconciler::over(domain, bakery.store.clone(), clock, Arc::new(bakery.events.clone()));
    Runner::new(Box::leak(reconciler.into()), bakery.store.clone())
}

/// Returns the `promotion` of an `Automatic` Order that runs after these stages, each with its soak.
pub(super) fn after(stages: &[(&str, i32)]) -> Value {
    let after: Vec<_> = stages.iter().map(|(order, soak)| json!({"order": order, "soakSeconds": soak})).collect();
    json!({"mode": "Automatic", "after": after})
}

pub(super) fn manual(mut promotion: Value) -> Value {
    promotion["mode"] = "Manual".into();
    promotion
}

impl World {
    /// Returns a namespace with the Product `till`, the Cluster `here`, and a project that admits it.
    pub(super) fn new() -> Self {
        let mut bakery = Bakery::new();
        bakery.spec::<AppProject>("argocd/default", json!({"sourceNamespaces": ["bak?r*"]}));
        bakery.apply::<Cluster>(
            "here",
            json!({"metadata": {"labels": {"use": "yes"}}, "spec": {"connection": "InCluster"}}),
        );
        Self { servings: process(&bakery), bakery, changes: 0 }
    }

    /// Returns a world in which `prod` runs after `dev`, and `dev` has deployed the first revision.
    pub(crate) fn with_soak(seconds: i32) -> Self {
        let mut world = Self::new();
        world.stage("dev", after(&[]));
        world.stage("prod", after(&[("dev", seconds)]));
        world
    }

    pub(crate) fn settle(&mut self) {
        for _ in 0..2 {
            self.bakery.settle();
            block_on(self.servings.run_until_idle()).unwrap();
        }
    }

    pub(crate) fn wait(&mut self, seconds: i64) {
        self.clock.advance(SignedDuration::from_secs(seconds));
        self.settle();
    }

    pub(super) fn now(&self) -> Timestamp {
        self.clock.now()
    }

    /// Replaces the process of the Servings, which forgets the answers of the registry.
    pub(super) fn restart(&mut self) {
        self.servings = process(&self.bakery);
        self.settle();
    }

    /// Creates or changes an Order in the Environment of its name.
    pub(super) fn stage(&mut self, name: &str, promotion: Value) {
        self.stage_in(name, name, promotion);
    }

    pub(super) fn stage_in(&mut self, name: &str, environment: &str, promotion: Value) {
        let deployer = json!({"type": "ArgoCD", "argoCD": {"project": "default"}});
        self.spec::<Environment>(
            environment,
            json!({"clusterSelector": {"matchLabels": {"use": "yes"}}, "deployer": deployer}),
        );
        let mut spec = json!({"productRef": {"name": "till"}, "environmentRef": {"name": environment}});
        spec["promotion"] = promotion;
        self.spec::<Order>(name, spec);
        self.settle();
    }

    /// Gives the Product a new revision.
    pub(crate) fn change(&mut self) {
        self.changes += 1;
        let settings = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: till-{}}}}}", self.changes);
        self.release(&[("till.yaml", &settings)], json!({}));
        self.settle();
    }

    /// Adds a selected, Ready Cluster.
    pub(super) fn cluster(&mut self, name: &str, server: &str) {
        self.apply::<k8s_openapi::api::core::v1::Secret>(name, json!({"stringData": {"value": server}}));
        let spec = json!({"connection": "Kubeconfig", "kubeconfig": {"secretRef": {"name": name}}});
        self.apply::<Cluster>(name, json!({"metadata": {"labels": {"use": "yes"}}, "spec": spec}));
        self.settle();
    }

    pub(super) fn applications(&self, order: &str) -> Vec<Arc<Application>> {
        let mut all = block_on(self.store.list(&Query::<Application>::all())).unwrap().items;
        all.retain(|application| application.labels().get(label::ORDER).is_some_and(|it| it == order));
        all
    }

    pub(super) fn application(order: &str, cluster: &str) -> String {
        format!("argocd/{}", application_name("bakery", order, cluster))
    }

    /// Writes a finished sync with this health, and then `more`, without letting the Servings see it.
    pub(super) fn argo_writes(&mut self, order: &str, cluster: &str, health: &str, more: &Value) {
        let name = Self::application(order, cluster);
        let spec = json!(self.get::<Application>(&name).spec);
        let (revision, compared) =
            (&spec["source"]["targetRevision"], json!({"source": spec["source"], "destination": spec["destination"]}));
        let status = json!({
            "sync": {"status": "Synced", "revision": revision, "comparedTo": compared},
            "health": {"status": health},
            "operationState": {"phase": "Succeeded", "syncResult": {"revision": revision}},
            "conditions": null,
        });
        self.apply::<Application>(&name, json!({"operation": null, "status": status}));
        self.apply::<Application>(&name, more.clone());
    }

    /// Lets Argo CD report a finished sync with this health on the Cluster `here`.
    pub(super) fn argo(&mut self, order: &str, health: &str) {
        self.argo_writes(order, "here", health, &json!({}));
        self.settle();
    }

    pub(crate) fn healthy(&mut self, order: &str) {
        self.argo(order, "Healthy");
    }

    pub(super) fn status(&self, order: &str) -> ServingStatus {
        self.get::<Serving>(order).status.clone().unwrap()
    }

    pub(super) fn entry(&self, order: &str) -> HistoryEntry {
        self.status(order).history.remove(0)
    }

    /// Returns the sequence of the deployed Preparation.
    pub(crate) fn deployed(&self, order: &str) -> Option<i64> {
        self.status(order).deployed().map(|entry| entry.sequence)
    }

    /// Changes a Serving's status as only the controller may.
    pub(super) fn forge(&mut self, order: &str, change: impl FnOnce(&mut ServingStatus)) {
        let patch = Patch::edit(&*self.get::<Serving>(order), |it| change(it.status.as_mut().unwrap()));
        block_on(self.store.patch_status(&key(order), &patch)).unwrap();
        self.settle();
    }

    pub(crate) fn name(&self, order: &str, sequence: usize) -> String {
        self.preparations(order)[sequence - 1].name_any()
    }

    pub(super) fn promote(&mut self, order: &str, sequence: usize) {
        let (name, user) = (self.name(order, sequence), User::new("ada", [""; 0]));
        block_on(promote(&self.store, &key(order), Some(&name), &user, self.now(), &|_| true)).unwrap();
        self.settle();
    }

    /// Votes on the newest Preparation as a member of `head-bakers`, and returns the name of the Approval.
    pub(super) fn vote(&mut self, order: &str, user: &str, decision: Decision) -> Result<String, Refusal> {
        let (preparation, user) = (Key::of(&*self.newest(order)), User::new(user, ["staff", "head-bakers"]));
        let approval = block_on(vote(&self.store, &preparation, &user, decision, "", self.now(), &|_| true));
        self.settle();
        approval.map(|approval| approval.name_any())
    }

    pub(super) fn pipelines(&self) -> Pipelines {
        block_on(Pipelines::load(&Reader::cached(&self.store), "bakery")).unwrap()
    }

    /// Asserts a condition of a Serving, written as `Type=Status/Reason`, and a part of its message.
    #[track_caller]
    pub(crate) fn assert(&self, order: &str, expected: &str, part: &str) {
        let serving = self.get::<Serving>(order);
        let found = serving.condition(expected.split('=').next().unwrap());
        let shown = found.map(|it| (format!("{}={}/{}", it.type_, it.status, it.reason), &it.message));
        assert!(
            shown.as_ref().is_some_and(|it| it.0 == expected && it.1.contains(part)),
            "{order}: {shown:?}, not {expected} {part:?}"
        );
    }

    /// Takes all events, and returns the reasons of those of one Serving.
    pub(super) fn events_of(&self, order: &str) -> Vec<&'static str> {
        let events = self.events.take().into_iter();
        events.filter(|it| it.regarding.kind == "Serving" && it.regarding.name == order).map(|it| it.reason).collect()
    }

    pub(super) fn kitchen_key(&self) -> SigningKey {
        SigningKey::from_secret(&FakeCryptography::default(), &self.get("kokumi/kokumi-signing-key")).unwrap()
    }

    pub(super) fn at(location: &str) -> Location {
        Location::new(repository(location).unwrap(), Access::default())
    }

    /// Returns a record about the artifact of `entry` that the Kitchen has signed.
    pub(super) fn record(&self, entry: &HistoryEntry, record: Option<&String>, predicate_type: &str) -> Statement {
        let (cryptography, keys) = (FakeCryptography::default(), [self.kitchen_key().public]);
        let expected = Expected::new(&cryptography, &keys, entry.digest.parse().unwrap(), predicate_type);
        let (at, record) = (Self::at(&entry.oci_ref), record.unwrap().parse().unwrap());
        block_on(cosign::read(&self.registry.direct(), &at, record, &expected)).unwrap().statement
    }

    /// Signs and attaches a statement, and returns the digest of the record.
    pub(super) fn attach(&self, location: &str, statement: &Statement, key: &SigningKey) -> String {
        let (registry, at) = (self.registry.direct(), Self::at(location));
        let (subject, _) = block_on(registry.read_manifest(&at, &statement.subject.into())).unwrap();
        let record = statement.sign(&FakeCryptography::default(), key, &subject.descriptor(), self.now()).unwrap();
        block_on(cosign::attach(&registry, &at, &record, &[])).unwrap();
        record.digest().to_string()
    }

    /// Deletes a record or an artifact from the registry.
    pub(super) fn lose(&self, location: &str, digest: &str) {
        use konfidence_sdk_core::registry::Registry;
        block_on(self.registry.direct().delete_manifest(&Self::at(location), digest.parse().unwrap())).unwrap();
    }

    pub(super) fn outage(&mut self, error: Option<konfidence_sdk_core::registry::RegistryError>) {
        self.registry.configure("registry.example", |behaviour| behaviour.outage = error);
    }
}
