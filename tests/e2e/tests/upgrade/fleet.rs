//! The fixture: ovens at `v1` of their Promise, the upgrade controller and the simulated Kratix.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::sync::Arc;

use e2e::{Controllers, Kind, Server, ShiftedClock, Turn, Wire, apply_manifest, manifests, poll, soon, until};
use futures::FutureExt;
use futures::future::LocalBoxFuture;
use jiff::SignedDuration;
use k8s_openapi::api::core::v1::ConfigMap;
use konfidence_kube::election::Election;
use konfidence_kube::process::Process;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::store::{Key, Object, ObjectStore, Precondition, Query};
use konfidence_sdk::upgrade::Upgrades;
use konfidence_sdk_sim::kratix;
use konfidence_types::kratix::{PromiseRevision, ResourceBinding};
use konfidence_types::upgrade::{
    RolloutGroup, UpgradeCondition, UpgradePlan, UpgradePlanSpec, UpgradeRun, UpgradeRunSpec,
};
use kube::api::{Patch, PatchParams};
use kube::{Api, ResourceExt};
use serde_json::{Value, json};

/// Namespace of the snapshots.
pub(crate) const KRATIX: &str = "kratix-platform-system";
pub(crate) const PLAN: &str = "ovens";
pub(crate) const RUN: &str = "ovens-monday";
/// Keeps the simulated workflow of an oven from ending.
pub(crate) const PAUSED: &[(&str, &str)] = &[(kratix::PAUSED, "true")];

/// Runs a case on an empty fleet.
pub(crate) fn on(kind: Kind, case: for<'a> fn(&'a Fleet) -> LocalBoxFuture<'a, ()>) {
    let turn = Turn::take(kind);
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
        let Some(server) = Server::of(&turn).await else { return };
        if server.embedded.is_none() && !server.enforces_rights {
            return eprintln!("SKIPPED on a user's cluster: the case changes cluster-scoped objects");
        }
        let (clock, wire, kratix) = Default::default();
        let fleet = Fleet { admin: KubeStore::direct(server.admin.clone()), server, clock, wire, kratix };
        fleet.install_kratix().await;
        let ended = AssertUnwindSafe(case(&fleet)).catch_unwind().await;
        // Later cases use the same real server.
        fleet.clear().await;
        ended.unwrap_or_else(|panic| resume_unwind(panic));
    });
}

pub(crate) struct Fleet {
    pub(crate) server: Server,
    pub(crate) admin: KubeStore,
    /// The clock of the upgrade controller.
    pub(crate) clock: ShiftedClock,
    /// The requests of the upgrade controller.
    pub(crate) wire: Arc<Wire>,
    kratix: RefCell<Option<Controllers>>,
}

impl Fleet {
    /// Installs and starts Kratix with the revisions `v1` and `v2`, and applies `deploy/manifests/kratix`.
    pub(crate) async fn install_kratix(&self) {
        let admin = &self.server.admin;
        for name in [KRATIX, e2e::NAMESPACE, "east", "north", "west"] {
            apply_manifest(admin, json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})).await;
        }
        for (_, manifest) in manifests("kratix").into_iter().filter(|_| self.server.enforces_rights) {
            apply_manifest(admin, manifest).await;
        }
        self.kratix.replace(Some(Controllers::start_kratix(admin).await));
        for version in ["v1", "v2"] {
            self.admin.create(&kratix::revision("oven", version)).await.unwrap();
        }
    }

    /// Starts the upgrade controller as the service account of `deploy/manifests`; it runs until it is dropped.
    pub(crate) async fn controller(&self, election: Option<Election>) -> Controllers {
        let running = Controllers::start(&self.wire, &self.server.controllers, &self.clock, |process, metrics| {
            let process = process.with(metrics.instrument_upgrades(Upgrades::default()));
            election.into_iter().fold(process, Process::with_election)
        });
        let is_ready = async || matches!(running.health.is_ready(), (true, checks) if checks.contains("/cache/"));
        assert!(soon(is_ready).await, "{}", running.health.is_ready().1);
        running
    }

    /// Removes all objects; no upgrade controller may be running.
    pub(crate) async fn clear(&self) {
        self.remove_runs().await;
        self.delete_all(Query::<UpgradePlan>::all()).await;
        self.delete_all(Query::<ResourceBinding>::all()).await;
        self.delete_all(Query::<PromiseRevision>::all()).await;
    }

    /// Removes runs and snapshots without a controller.
    pub(crate) async fn remove_runs(&self) {
        for run in self.all::<UpgradeRun>().await {
            self.change::<UpgradeRun>(&run.name_any(), json!({"metadata": {"finalizers": null}})).await;
        }
        self.delete_all(Query::<UpgradeRun>::all()).await;
        self.delete_all(Query::<ConfigMap>::within(KRATIX)).await;
    }

    pub(crate) async fn delete_all<K: Object>(&self, query: Query<K>) {
        for object in self.admin.list(&query).await.unwrap_or_default().items {
            // The garbage collector may be first.
            let _ = self.admin.delete(&Key::of(&*object), &Precondition::NONE).await;
        }
    }

    pub(crate) async fn all<K: Object>(&self) -> Vec<Arc<K>> {
        self.admin.list(&Query::all()).await.unwrap().items
    }

    pub(crate) fn api<K: Object>(&self) -> Api<K> {
        Api::all(self.server.admin.clone())
    }

    /// Applies a merge patch to a cluster-scoped object.
    pub(crate) async fn change<K: Object>(&self, name: &str, merge: Value) {
        self.api::<K>().patch(name, &PatchParams::default(), &Patch::Merge(merge)).await.unwrap();
    }

    /// Creates the oven `NAMESPACE/TIER-N` with the label `tier` and a script for Kratix, and waits until it is at `v1`.
    pub(crate) async fn oven(&self, path: &str, script: &[(&str, &str)]) {
        let (namespace, name) = path.split_once('/').unwrap();
        let mut oven = kratix::binding(namespace, name, "oven", "v1");
        oven.labels_mut().insert("tier".into(), name.split_once('-').unwrap().0.into());
        oven.annotations_mut().extend(script.iter().map(|(key, value)| ((*key).into(), (*value).into())));
        let key = Key::of(&*self.admin.create(&oven).await.unwrap());
        until("it is deployed", async || self.admin.get(&key).await.unwrap().unwrap().applied_version() == "v1").await;
    }

    /// Creates the plan from `v1` to `v2`, with the groups `dev`, which has these further fields, and `staging`.
    pub(crate) async fn plan(&self, mut dev: Value) {
        (dev["name"], dev["selectors"]) = (json!("dev"), json!({"matchLabels": {"tier": "dev"}}));
        let groups = [serde_json::from_value(dev).unwrap(), RolloutGroup::labelled("staging", "tier", "staging")];
        self.admin.create(&UpgradePlan::new(PLAN, UpgradePlanSpec::new("oven", ["v1"], "v2", groups))).await.unwrap();
    }

    /// Creates the run [`RUN`].
    pub(crate) async fn run(&self, suspend: Option<bool>) {
        self.admin
            .create(&UpgradeRun::new(RUN, UpgradeRunSpec { suspend, ..UpgradeRunSpec::new(PLAN) }))
            .await
            .unwrap();
    }

    /// Advances the controller's clock, and triggers a pass by an irrelevant change.
    pub(crate) async fn advance(&self, by: SignedDuration) {
        self.clock.advance(by);
        let noise = json!({"metadata": {"annotations": {"bakery.example/seen": self.clock.now().to_string()}}});
        self.change::<UpgradePlan>(PLAN, noise).await;
    }

    /// Waits until the only run is in `STATE/REASON`, with the reason of `RunSucceeded` or `Waiting`.
    pub(crate) async fn await_run(&self, wanted: &str) -> Arc<UpgradeRun> {
        let describe = |run: &Arc<UpgradeRun>| {
            let condition =
                run.condition(UpgradeCondition::RunSucceeded).or(run.condition(UpgradeCondition::Waiting))?;
            Some(format!("{}/{}", run.status.as_ref()?.state.as_deref().unwrap_or_default(), condition.reason))
        };
        let is_wanted = |run: &Option<_>| run.as_ref().and_then(describe).as_deref() == Some(wanted);
        let found = poll(async || self.all().await.pop(), is_wanted).await;
        found
            .unwrap_or_else(|last| panic!("the run ought to be {wanted}: {}", json!(last.flatten().as_deref())))
            .unwrap()
    }

    /// Waits until the plan's status has a text at a JSON pointer, and returns it.
    pub(crate) async fn plan_status(&self, pointer: &str) -> String {
        let read = async || json!(self.all::<UpgradePlan>().await[0].status).pointer(pointer).cloned();
        until(pointer, async || read().await.is_some()).await;
        read().await.unwrap().as_str().unwrap().to_owned()
    }

    /// Returns `spec.version` of the ovens, by namespace and name.
    pub(crate) async fn versions(&self) -> Vec<String> {
        self.all::<ResourceBinding>().await.iter().map(|oven| oven.spec.version.clone()).collect()
    }

    pub(crate) async fn snapshots(&self) -> Vec<Arc<ConfigMap>> {
        self.admin.list(&Query::within(KRATIX)).await.unwrap().items
    }
}
