//! The fixture: a server, a stream of work for all domains, and the checks that end each scenario.

use std::cell::Cell;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use e2e::{Call, Controllers, Fault, apply_manifest, manifests, soon, until};
use jiff::SignedDuration;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::store::{Key, Object, ObjectStore};
use konfidence_sdk_core::promotion::{Phase, Promotions};
use konfidence_sdk_sim::Audit;
use konfidence_sdk_sim::kratix;
use konfidence_types::kratix::ResourceBinding;
use konfidence_types::upgrade::{
    IntOrString, RolloutGroup, RunState, UpgradeCondition, UpgradePlan, UpgradePlanSpec, UpgradeRun, UpgradeRunSpec,
};
use konfidence_types::{
    Landscape, SourceRef, Stage, TargetRef, VectorPromotion, VectorPromotionConfig, VectorPromotionConfigSpec,
    VectorTemplate,
};
use kube::api::{Patch, PatchParams, Request};
use kube::{Client, ResourceExt};
use real_apiserver::{Disk, Role, Server};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::history::History;
use crate::process::Process;
use crate::proxy::Proxy;

const PROJECT: &str = "bakery";
pub(crate) const KRATIX: &str = "kratix-platform-system";
/// Each is a template, a Stage and an automatic config between them. `rye` feeds the Stage `shop`, with approvals.
const MENUS: [&str; 2] = ["rye", "spelt"];
/// Interval between two acts of the users.
pub(crate) const TICK: Duration = Duration::from_millis(300);
/// Time without a write that counts as rest: more than the pace of upgrades.
const QUIET: Duration = Duration::from_millis(1500);

pub(crate) struct World {
    pub(crate) history: History,
    pub(crate) admin: KubeStore,
    /// A client with the roles of `deploy/`.
    pub(crate) controllers: Client,
    /// The number of the last vector.
    vector: Cell<usize>,
    /// The counts of the history and the time at the end of the last scenario.
    reported: Cell<(usize, usize, Instant)>,
    _kratix: Controllers,
    pub(crate) server: Arc<Mutex<Server>>,
}

/// Returns whether a request is the middle of an execution: the write of a Stage or of a binding.
pub(crate) fn executes(call: &Call) -> bool {
    call.writes() && ["stages", "resourcebindings"].contains(&&*call.resource)
}

/// Merges `patch` into the object or into its status, whatever its version.
pub(crate) async fn merge<K: Object>(client: &Client, object: &K, patch: Value) -> kube::Result<Value> {
    let request = Request::new(K::url_path(&(), object.namespace().as_deref()));
    let (name, parameters) = (object.name_any(), PatchParams::default());
    let request = if patch["status"].is_null() {
        request.patch(&name, &parameters, &Patch::Merge(patch))
    } else {
        request.patch_subresource("status", &name, &parameters, &Patch::Merge(patch))
    };
    client.request(request.unwrap()).await
}

impl World {
    pub(crate) async fn start(flags: &[&str]) -> Self {
        // The history reads built-in kinds from etcd too.
        let server =
            Server::start_with(Disk::Unsynced, &[flags, &["--storage-media-type=application/json"]].concat()).unwrap();
        let flows = MENUS.iter().chain(&["shop"]).map(|name| Key::new(PROJECT, *name)).collect();
        let history = History::record(&server.etcd_url(), Audit::new(flows, SignedDuration::from_mins(10)));
        let [admin, controllers] = e2e::install_on(&server).await;
        let namespaces =
            [KRATIX, PROJECT].map(|name| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}));
        for manifest in namespaces.into_iter().chain(manifests("kratix").into_iter().map(|(_, it)| it)) {
            apply_manifest(&admin, manifest).await;
        }
        let world = Self {
            _kratix: Controllers::start_kratix(&admin).await,
            history,
            admin: KubeStore::direct(admin),
            controllers,
            vector: Cell::new(0),
            reported: Cell::new((0, 0, Instant::now())),
            server: Arc::new(Mutex::new(server)),
        };
        world.populate().await;
        world
    }

    async fn create<K: Object>(&self, namespace: &str, name: &str, spec: Value) -> Result<Arc<K>, String> {
        let object = json!({"metadata": {"namespace": namespace, "name": name}, "spec": spec});
        self.admin.create(&serde_json::from_value(object).unwrap()).await.map_err(|error| error.to_string())
    }

    async fn populate(&self) {
        let process = self.unelected().await;
        self.create::<Landscape>(PROJECT, "eu", json!({"namespace": "bakery-eu"})).await.unwrap();
        self.admin.create(&kratix::revision("oven", "v0")).await.unwrap();
        for (name, tier) in [("deck", "dev"), ("rack", "dev"), ("tunnel", "shop")] {
            let mut oven = kratix::binding(PROJECT, name, "oven", "v0");
            oven.labels_mut().insert("tier".into(), tier.into());
            self.admin.create(&oven).await.unwrap();
        }
        self.history.catch_up().await;
        until("the namespace and the ovens are there", async || self.check_nothing_lost().is_ok()).await;
        for name in MENUS {
            let spec = json!({"uploadTarget": "registry.example/menu", "components": [{"name": "registry.example/menu//bread"}]});
            self.create::<VectorTemplate>(PROJECT, name, spec).await.unwrap();
        }
        for (name, source) in
            MENUS.map(|it| (it, SourceRef::template(it))).into_iter().chain([("shop", SourceRef::stage("eu", "rye"))])
        {
            self.create::<Stage>("bakery-eu", name, json!({"vector": "menu:0"})).await.unwrap();
            let spec = VectorPromotionConfigSpec::new(source, TargetRef::stage("eu", name));
            self.create::<VectorPromotionConfig>(PROJECT, name, json!(spec)).await.unwrap();
        }
        process.stop().await;
    }

    /// Starts a process that competes for the leases.
    pub(crate) async fn candidate(&self, minutes_ahead: i64) -> Process {
        let process = Process::start(&self.controllers, &[&format!("--minutes-ahead={minutes_ahead}")]).await;
        process.stands_by().await;
        process
    }

    /// Starts a process that works without a lease.
    pub(crate) async fn unelected(&self) -> Process {
        Process::start(&self.controllers, &["--leader-elect=false"]).await
    }

    /// Runs `scenario` under a stream of work. What fails, as it does without a server, is made up for at the next tick.
    pub(crate) async fn under_load<T>(&self, scenario: impl Future<Output = T>) -> T {
        let has_ended = Cell::new(false);
        let stream = async {
            while !has_ended.get() {
                self.publish().await;
                self.approve().await;
                self.upgrade().await;
                sleep(TICK).await;
                self.assert_safe();
            }
        };
        tokio::join!(stream, async { (scenario.await, has_ended.set(true)).0 }).1
    }

    /// Gives the next template a new vector.
    pub(crate) async fn publish(&self) {
        self.vector.update(|number| number + 1);
        if let Some(template) = self.history.all::<VectorTemplate>().get(self.vector.get() % MENUS.len()) {
            let status = json!({"status": {"latestVector": format!("menu:{}", self.vector.get())}});
            _ = merge(self.admin.client(), &**template, status).await;
        }
    }

    pub(crate) async fn approve(&self) {
        let waiting = self.promotions(Phase::Waiting).into_iter().max_by_key(|it| it.spec.sequence);
        if let Some(newest) = waiting {
            _ = Promotions::over(self.admin.clone()).approve(&Key::of(&*newest), Role::Admin.user()).await;
        }
    }

    /// Starts the run to the next version when the last has ended, and adds a Landscape with it.
    async fn upgrade(&self) {
        let runs = self.history.all::<UpgradeRun>();
        if runs.iter().all(|run| run.is_terminal()) {
            let from: Vec<_> = (0..=runs.len()).rev().take(2).map(|number| format!("v{number}")).collect();
            let to = &format!("v{}", runs.len() + 1);
            let mut groups = ["dev", "shop"].map(|tier| RolloutGroup::labelled(tier, "tier", tier));
            groups[0].max_concurrent = Some(IntOrString::Int(1));
            let plan = UpgradePlan::new(to, UpgradePlanSpec::new("oven", from.iter().map(String::as_str), to, groups));
            let errors =
                [self.admin.create(&kratix::revision("oven", to)).await.err(), self.admin.create(&plan).await.err()];
            if errors.iter().flatten().all(|it| matches!(it, konfidence_sdk::store::StoreError::AlreadyExists { .. })) {
                _ = self.admin.create(&UpgradeRun::new(to, UpgradeRunSpec::new(to))).await;
                _ = self.create::<Landscape>(PROJECT, to, json!({})).await;
            }
        }
    }

    pub(crate) fn promotions(&self, phase: Phase) -> Vec<Arc<VectorPromotion>> {
        self.history.all().into_iter().filter(|it: &Arc<_>| Phase::of_promotion(it) == phase).collect()
    }

    fn counts(&self) -> (usize, usize) {
        let state = self.history.state();
        (state.promoted, state.upgraded)
    }

    /// Waits for a further promotion and a further start of an upgrade.
    pub(crate) async fn progress(&self) {
        let before = self.counts();
        until("a promotion", async || self.counts().0 > before.0).await;
        let starts = soon(async || self.counts().1 > before.1).await;
        assert!(starts, "no upgrade starts: {:?}", self.check_nothing_lost());
    }

    /// Returns whether a promotion is in progress, and whether a run has listed a resource to start.
    pub(crate) async fn half_done(&self) -> [bool; 2] {
        self.history.catch_up().await;
        let runs = self.history.all::<UpgradeRun>();
        let mut groups = runs.iter().flat_map(|run| &run.status).flat_map(|status| &status.rollout_groups);
        [!self.promotions(Phase::InProgress).is_empty(), groups.any(|group| !group.starting.is_empty())]
    }

    /// Applies `fault` to the writes of Stages and bindings, and waits until it has met one of each.
    pub(crate) async fn interrupt(&self, proxy: &Proxy, fault: Fault) {
        proxy.wire.inject(move |call| executes(call).then_some(fault));
        let sent = |resource| proxy.answers(|call| call.writes() && call.resource == resource);
        let before = ["stages", "resourcebindings"].map(|it| (it, sent(it).len()));
        until("both are interrupted", async || before.iter().all(|(it, count)| sent(it).len() > *count)).await;
        assert_eq!(self.half_done().await, [true; 2]);
    }

    fn assert_safe(&self) {
        let violations = self.history.state().violations.clone();
        assert_eq!(violations, []);
    }

    /// Checks what the simulator's worlds cannot demand: here every Landscape and every run has to succeed.
    fn check_nothing_lost(&self) -> Result<(), String> {
        fn all<K: Object>(objects: &[Arc<K>], holds: impl Fn(&K) -> bool) -> Result<(), String> {
            objects.iter().find(|it| !holds(it)).map_or(Ok(()), |it| Err(json!(**it).to_string()))
        }
        let runs = self.history.all::<UpgradeRun>();
        all(&runs, |run| {
            let is_restored =
                run.condition(UpgradeCondition::RunSucceeded).is_some_and(|it| it.reason == "RunRestored");
            is_restored || run.state() == Some(RunState::Completed)
        })?;
        all::<ResourceBinding>(&self.history.all(), |oven| oven.applied_version() == format!("v{}", runs.len()))?;
        all::<Landscape>(&self.history.all(), |it| {
            it.status.iter().flat_map(|it| &it.conditions).any(|it| it.type_ == "Ready" && it.status == "True")
        })
    }

    /// Ends a scenario: `survivor` finishes all work and stops writing, and a new process finds nothing to write.
    pub(crate) async fn settle(&self, survivor: Process, scenario: &str, evidence: &str) {
        let rest = || {
            self.assert_safe();
            self.check_nothing_lost()?;
            self.history.state().audit.at_rest(SystemClock.now()).map_err(|violation| violation.to_string())
        };
        let rests = soon(async || {
            let writes = survivor.proxy.writes();
            self.approve().await;
            let was_done = rest().is_ok();
            sleep(if was_done { QUIET } else { TICK }).await;
            self.history.catch_up().await;
            was_done && rest().is_ok() && survivor.proxy.writes() == writes
        });
        assert!(rests.await, "{scenario}: no rest: {:?}", rest());
        survivor.stop().await;
        let fresh = self.unelected().await;
        fresh.works().await;
        fresh.proxy.wire.rest().await;
        let writes: Vec<_> = fresh.proxy.wire.calls().into_iter().filter(Call::writes).collect();
        assert_eq!(writes, [], "{scenario}: writes at rest");
        fresh.stop().await;

        let (promoted, upgraded) = self.counts();
        let last = self.reported.replace((promoted, upgraded, Instant::now()));
        println!(
            "| {scenario} | {evidence} | {} | {} | {} |",
            promoted - last.0,
            upgraded - last.1,
            last.2.elapsed().as_secs()
        );
    }
}
