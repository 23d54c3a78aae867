//! Tests of what a table of kinds declares, with a foreign domain on the embedded server.

#![allow(clippy::unwrap_used, reason = "clippy knows tests by their attribute only")]

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::cluster::{Call, Cluster, Fault, MANAGED, PROJECT, rest, until};
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_kube::process::{Controller, Tuning, Waker};
use konfidence_kube::store::KubeStore;
use konfidence_sdk::kernel::{
    Background, CacheScope, CheckResult, Decision, Domain, Facts, JobState, KindUse, KindVisitor, NoCheck, NoEffect,
    Plan, Reader, Seen, domain_store, keys,
};
use konfidence_sdk::store::{Index, Key, Object, ObjectStore, Patch, Query, StoreError, Version};
use konfidence_sdk_core::clock::{ScaledClock, SystemClock};
use kube::core::{PartialObjectMeta, Selector};
use kube::{CustomResource, CustomResourceExt, ResourceExt};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

#[derive(CustomResource, Clone, Debug, Deserialize, Serialize, JsonSchema)]
#[kube(group = "bakery.example", version = "v1", kind = "Oven", namespaced)]
struct OvenSpec {
    locked: Option<bool>,
}

domain_store! {
    trait ProbeStore: ConfigMap, Secret, Oven
}

/// A domain that writes nothing and records its passes. `OPTIONAL`: whether it runs without the kind `Oven`.
#[derive(Clone, Default)]
struct Probe<const OPTIONAL: bool = true> {
    scope: CacheScope,
    background: Background<Key<ConfigMap>>,
    passes: Arc<Mutex<Vec<(String, Instant)>>>,
}

impl<const OPTIONAL: bool> Probe<OPTIONAL> {
    fn keys(&self) -> Vec<String> {
        self.passes.lock().unwrap().drain(..).map(|(key, _)| key).collect()
    }

    fn seconds_since(&self, start: Instant) -> Vec<u64> {
        self.passes.lock().unwrap().drain(..).map(|(_, at)| (at - start).as_secs()).collect()
    }
}

impl<const OPTIONAL: bool> Domain for Probe<OPTIONAL> {
    const NAME: &'static str = if OPTIONAL { "tolerant" } else { "strict" };
    type Store = dyn ProbeStore;
    type Key = Key<ConfigMap>;
    type Snapshot = Seen<ConfigMap>;
    type Action = ();
    type Check = NoCheck;
    type Effect = NoEffect;
    type Memory = ();

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        (): &(),
    ) -> Result<Self::Snapshot, StoreError> {
        self.passes.lock().unwrap().push((key.name().to_owned(), Instant::now()));
        read.get(&Key::<Secret>::new(key.namespace(), key.name())).await?;
        read.get(key).await
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        Ok(Plan { gone: facts.snapshot.is_absent(), ..Plan::default() })
    }

    async fn verify(
        &self,
        _: &Reader<'_, Self::Store>,
        _: &Self::Key,
        _: &mut Self::Snapshot,
        check: &NoCheck,
    ) -> Result<CheckResult, StoreError> {
        match *check {}
    }

    fn background(&self) -> Option<&Background<Self::Key>> {
        Some(&self.background)
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        let maps = KindUse::<ConfigMap, Self>::watched(|_, map| keys([map.key.clone()]));
        kinds.kind(maps.scoped(|probe| probe.scope.clone()).paced(Duration::from_secs(5)));
        kinds.kind::<Secret>(KindUse::live());
        let ovens = KindUse::<Oven, Self>::watched(|_, _| keys([])).checking_definition();
        kinds.kind(if OPTIONAL { ovens.optional() } else { ovens });
    }
}

fn probe(scope: CacheScope) -> Probe {
    Probe { scope, ..Probe::default() }
}

fn project() -> CacheScope {
    CacheScope::Namespace(PROJECT.into())
}

fn bread() -> CacheScope {
    CacheScope::Labels(Selector::from_iter([("team", "bread")]))
}

fn map(namespace: &str, name: &str, team: &str) -> ConfigMap {
    let metadata = json!({"namespace": namespace, "name": name, "labels": {"team": team}});
    serde_json::from_value(json!({"metadata": metadata, "data": {"flour": "rye"}})).unwrap()
}

fn team(name: &str) -> Value {
    json!({"metadata": {"labels": {"team": name}}})
}

fn row<K: Object>() -> KindUse<K, Probe> {
    KindUse::watched(|_, _| keys([]))
}

/// Returns a store with the filled cache of one row, and forgets the requests so far.
async fn cached<K: Object>(cluster: &Cluster, scope: CacheScope, row: KindUse<K, Probe>) -> KubeStore {
    let store = KubeStore::cached(cluster.client());
    store.start_cache(&probe(scope), &row.scoped(|probe| probe.scope.clone()));
    store.filled::<K>().await;
    rest().await;
    cluster.calls();
    store
}

async fn names(store: &KubeStore, query: Query<ConfigMap>) -> Vec<String> {
    store.list(&query).await.unwrap().items.iter().map(|map| map.name_any()).collect()
}

fn requests(cluster: &Cluster, resource: &str) -> Vec<String> {
    cluster.calls().iter().filter(|call| call.resource == resource).map(Call::summary).collect()
}

#[tokio::test(start_paused = true)]
async fn a_namespace_cache_leaves_other_namespaces_to_live_reads() {
    let cluster = Cluster::new().await;
    let store = cached(&cluster, project(), row::<ConfigMap>()).await;
    store.create(&map(PROJECT, "menu", "bread")).await.unwrap();
    let outside = store.create(&map(MANAGED, "soup", "bread")).await.unwrap();
    cluster.calls();
    assert_eq!(names(&store, Query::within(PROJECT)).await, ["menu"]);
    assert_eq!(cluster.calls(), []);
    assert_eq!(store.get(&Key::of(&*outside)).await.unwrap(), Some(outside));
    assert_eq!(names(&store, Query::all()).await, ["menu", "soup"]);
    assert_eq!(requests(&cluster, "configmaps"), ["get configmaps soup", "list configmaps"]);
}

#[tokio::test(start_paused = true)]
async fn a_label_cache_lists_matches_and_confirms_absence_live() {
    let cluster = Cluster::new().await;
    cluster.inject(|call| (call.verb == "watch").then_some(Fault::Late(Duration::from_secs(1))));
    let store = cached(&cluster, bread(), row::<ConfigMap>()).await;
    let menu = store.create(&map(PROJECT, "menu", "bread")).await.unwrap();
    // The watch never delivers this write, and no read may wait for it.
    let soup = store.create(&map(PROJECT, "soup", "kitchen")).await.unwrap();
    cluster.calls();
    assert_eq!(names(&store, Query::all()).await, ["menu"]);
    for map in [&menu, &soup] {
        assert_eq!(store.get(&Key::of(&**map)).await.unwrap().as_ref(), Some(map));
    }
    assert_eq!(requests(&cluster, "configmaps"), ["get configmaps soup"]);
    store.patch(&Key::of(&*menu), &Patch::new(Version::of(&*menu), team("kitchen"))).await.unwrap();
    assert!(names(&store, Query::all()).await.is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_metadata_cache_fetches_no_content() {
    let cluster = Cluster::new().await;
    cluster.create(&map(PROJECT, "listed", "bread")).await;
    let store = cached(&cluster, CacheScope::Everything, row::<PartialObjectMeta<ConfigMap>>()).await;
    cluster.create(&map(PROJECT, "watched", "bread")).await;
    rest().await;
    let query = Query::<PartialObjectMeta<ConfigMap>>::within(PROJECT);
    let mut read = store.list(&query).await.unwrap().items;
    assert_eq!(cluster.calls(), []);
    read.extend(store.list_live(&query).await.unwrap().items);
    read.extend(store.get_live(&Key::of(&*read[0])).await.unwrap());
    let kinds: Vec<_> = read.iter().map(|object| &*object.types.as_ref().unwrap().kind).collect();
    assert_eq!(kinds, ["PartialObjectMetadata"; 5]);
}

#[tokio::test(start_paused = true)]
async fn a_trimmed_cache_leaves_live_reads_whole() {
    let cluster = Cluster::new().await;
    cluster.create(&map(PROJECT, "listed", "bread")).await;
    let store = cached(&cluster, project(), row::<ConfigMap>().trimmed(|map| map.data = None)).await;
    store.create(&map(PROJECT, "watched", "bread")).await.unwrap();
    for name in ["listed", "watched"] {
        let key = Key::<ConfigMap>::new(PROJECT, name);
        let read = [store.get(&key).await, store.get_live(&key).await];
        assert_eq!(read.map(|map| map.unwrap().unwrap().data.is_some()), [false, true], "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_declared_index_is_built_before_its_first_use() {
    static INDEXED: AtomicUsize = AtomicUsize::new(0);
    let by_flour = Index::<ConfigMap>::new("flour", |map| {
        INDEXED.fetch_add(1, Ordering::Relaxed);
        map["data"]["flour"].as_str().map(str::to_owned).into_iter().collect()
    });
    let cluster = Cluster::new().await;
    cluster.create(&map(PROJECT, "menu", "bread")).await;
    let store = cached(&cluster, project(), row().indexed([by_flour])).await;
    assert_eq!(INDEXED.load(Ordering::Relaxed), 1);
    assert_eq!(names(&store, Query::within(PROJECT).by(by_flour, "rye")).await, ["menu"]);
    assert_eq!(INDEXED.load(Ordering::Relaxed), 1);
}

#[tokio::test(start_paused = true)]
async fn an_optional_kind_may_be_installed_and_removed() {
    let cluster = Cluster::new().await;
    let store = cached(&cluster, CacheScope::Everything, row::<Oven>().optional()).await;
    let (key, recoveries) = (Key::<Oven>::new(PROJECT, "stone"), store.recoveries::<Oven>().unwrap());
    let is_unserved = async || matches!(store.get(&key).await, Err(StoreError::NotServed { .. }));
    assert!(is_unserved().await);
    cluster.create(&Oven::crd()).await;
    until("it is served", async || matches!(store.get(&key).await, Ok(None))).await;
    assert!(recoveries.has_changed().unwrap(), "waiting keys are retried");
    cluster.delete::<CustomResourceDefinition>("", Oven::crd_name()).await;
    until("it is not served", is_unserved).await;
    rest().await;
    cluster.calls();
    sleep(Duration::from_mins(10)).await;
    let calls: std::collections::BTreeSet<_> = cluster.calls().iter().map(Call::summary).collect();
    assert_eq!(calls, ["watch customresourcedefinitions".to_owned()].into(), "it only waits for the definition");
    assert_eq!(store.watch_error::<Oven>(), None);
    cluster.create(&Oven::crd()).await;
    sleep(Duration::from_millis(10)).await;
    assert!(!is_unserved().await, "its definition ends the wait");
}

#[tokio::test(start_paused = true)]
async fn an_optional_namespace_is_read_live_until_it_has_a_role() {
    let cluster = Cluster::new().await;
    cluster.create(&map(PROJECT, "menu", "bread")).await;
    cluster.inject(|_| Some(Fault::Refused(http::StatusCode::FORBIDDEN)));
    let store = cached(&cluster, project(), row::<ConfigMap>().optional()).await;
    assert_eq!(store.watch_error::<ConfigMap>(), None);
    assert!(store.list(&Query::<ConfigMap>::within(PROJECT)).await.unwrap_err().is_refusal());
    cluster.clear_faults();
    sleep(Duration::from_mins(1)).await;
    cluster.calls();
    assert_eq!(names(&store, Query::within(PROJECT)).await, ["menu"]);
    assert_eq!(cluster.calls(), []);
}

#[tokio::test(start_paused = true)]
async fn a_live_kind_is_neither_listed_nor_watched() {
    let cluster = Cluster::new().await;
    cluster.create(&map(PROJECT, "menu", "bread")).await;
    let _running = cluster.run(|process| process.with(probe(project())));
    rest().await;
    assert_eq!(requests(&cluster, "secrets"), ["get secrets menu"]);
}

#[tokio::test(start_paused = true)]
async fn domains_keep_their_scopes_and_share_equal_ones() {
    for (scope, key, watches) in [(project(), "menu", &[PROJECT][..]), (bread(), "soup", &["", PROJECT])] {
        let cluster = Cluster::with_crds(vec![Oven::crd()]).await;
        cluster.create(&map(PROJECT, "menu", "kitchen")).await;
        cluster.create(&map(MANAGED, "soup", "bread")).await;
        let (one, other) = (probe(project()), Probe::<false> { scope, ..Probe::default() });
        let _running = cluster.run(|process| process.with(one.clone()).with(other.clone()));
        rest().await;
        assert_eq!([one.keys(), other.keys()], [["menu"], [key]]);
        let calls = cluster.calls().into_iter().filter(|call| call.verb == "watch" && call.resource == "configmaps");
        let mut namespaces: Vec<_> = calls.map(|call| call.namespace).collect();
        namespaces.sort();
        assert_eq!(namespaces, watches);
    }
}

#[tokio::test(start_paused = true)]
async fn p57_a_foreign_definition_gates_its_domains() {
    let cluster = Cluster::new().await;
    cluster.create(&map(PROJECT, "menu", "bread")).await;
    let (tolerant, strict) = (Probe::<true>::default(), Probe::<false>::default());
    let running = cluster.run(|process| process.with(tolerant.clone()).with(strict.clone()));
    let passes = async || {
        rest().await;
        (tolerant.keys().len(), strict.keys().len())
    };
    assert_eq!(passes().await, (1, 0));
    let (_, checks) = running.health.is_ready();
    let failing: Vec<_> = checks.lines().filter(|line| line.starts_with("[-]")).collect();
    assert_eq!(failing, ["[-] strict/crds: CRD ovens.bakery.example is not installed: install it"]);
    cluster.create(&Oven::crd()).await;
    running.ready().await;
    assert_eq!(passes().await.1, 1);
    let watches = cluster.calls().into_iter().filter(|call| call.verb == "watch");
    let of_definitions = watches.filter(|call| call.resource == "customresourcedefinitions");
    assert_eq!(of_definitions.count(), 2, "one for both domains, and one while the optional kind was not served");

    let complete = json!({"spec": Oven::crd().spec});
    let older = serde_json::from_str(&complete.to_string().replace("locked", "closed")).unwrap();
    cluster.change::<CustomResourceDefinition>("", Oven::crd_name(), older).await;
    until("the field is missed", async || running.health.is_ready().1.matches("lacks spec.locked").count() == 2).await;
    cluster.change::<ConfigMap>(PROJECT, "menu", team("kitchen")).await;
    assert_eq!(passes().await, (0, 0));
    cluster.calls();
    cluster.change::<CustomResourceDefinition>("", Oven::crd_name(), complete).await;
    assert_eq!(passes().await, (1, 1));
    let listed: Vec<_> =
        cluster.calls().into_iter().filter(|call| call.verb == "list").map(|call| call.resource).collect();
    assert_eq!(listed, ["ovens"; 2]);
}

#[tokio::test(start_paused = true)]
async fn a_pace_delays_changes_of_its_kind_and_nothing_else() {
    let cluster = Cluster::new().await;
    let menu = cluster.create(&map(PROJECT, "menu", "bread")).await;
    let (probe, waker, start) = (probe(project()), Waker::default(), Instant::now());
    let _running = cluster.run(|process| process.with(Controller::new(probe.clone()).woken_by(waker.clone())));
    for n in 0..16 {
        sleep(Duration::from_millis(700)).await;
        cluster.change::<ConfigMap>(PROJECT, "menu", team(&n.to_string())).await;
    }
    sleep(Duration::from_secs(1)).await;
    waker.add(&Key::of(&*menu));
    rest().await;
    assert_eq!(probe.seconds_since(start), [0, 5, 10, 12]);
}

#[tokio::test(start_paused = true)]
async fn a_pace_follows_the_speed_of_the_clock() {
    let cluster = Cluster::new().await;
    cluster.create(&map(PROJECT, "menu", "bread")).await;
    let (probe, start) = (probe(project()), Instant::now());
    let clock = Arc::new(ScaledClock::new(SystemClock, jiff::Timestamp::UNIX_EPOCH, 2.5));
    let _running = cluster.run(|process| process.with_clock(clock).with(probe.clone()));
    sleep(Duration::from_millis(700)).await;
    cluster.change::<ConfigMap>(PROJECT, "menu", team("cake")).await;
    rest().await;
    assert_eq!(probe.seconds_since(start), [0, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_delayed_key_outlasts_earlier_passes() {
    let cluster = Cluster::new().await;
    let (probe, waker, start) = (probe(project()), Waker::default(), Instant::now());
    let absent = Key::new(PROJECT, "menu");
    waker.add_after(&absent, Duration::from_secs(30));
    let _running = cluster.run(|process| process.with(Controller::new(probe.clone()).woken_by(waker.clone())));
    for _ in 0..2 {
        rest().await;
        waker.add(&absent);
    }
    sleep(Duration::from_mins(5)).await;
    assert_eq!(probe.seconds_since(start), [10, 20, 30]);
}

#[tokio::test(start_paused = true)]
async fn a_controller_has_its_own_tuning() {
    let cluster = Cluster::with_crds(vec![Oven::crd()]).await;
    cluster.create(&map(PROJECT, "menu", "bread")).await;
    let (tuned, other, mut tuning) = (Probe::<true>::default(), Probe::<false>::default(), Tuning::default());
    tuning.resync = Duration::from_secs(7);
    let controller = Controller::new(tuned.clone()).with_tuning(tuning);
    let _running = cluster.run(|process| process.with(controller).with(other.clone()));
    rest().await;
    assert_eq!((tuned.keys().len(), other.keys().len()), (2, 1));
}

#[tokio::test(start_paused = true)]
async fn k_j_jobs_run_beside_passes_and_end_with_the_process() {
    let cluster = Cluster::new().await;
    let (probe, start) = (probe(project()), Instant::now());
    let running = cluster.run(|process| process.with(probe.clone()));
    let hanging = probe.background.spawn([Key::new(PROJECT, "soup")], std::future::pending::<()>());
    let slow = probe.background.spawn([Key::new(PROJECT, "menu")], sleep(Duration::from_secs(45)));
    let broken = probe.background.spawn([Key::new(PROJECT, "cake")], async { panic!("the oven is broken") });
    sleep(Duration::from_mins(1)).await;
    assert_eq!(probe.seconds_since(start), [0, 45]);
    assert_eq!(
        [hanging.state(), slow.state(), broken.state()],
        [JobState::Running, JobState::Done(()), JobState::Lost]
    );
    running.stop().await;
    assert_eq!(hanging.state(), JobState::Lost);
}
