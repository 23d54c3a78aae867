//! A repository with apps in three stages and four clusters, under all domains that take part.

mod clusters;
mod costs;
mod grants;
mod histories;
mod polls;
mod stories;
mod versions;
mod whole_stage;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use clusters::{CLUSTERS, Caches};
use futures::executor::block_on;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::clock::ManualClock;
use konfidence_sdk::git::{Clusters, Credentials, Git, GitReleases, Settings};
use konfidence_sdk::history::Histories;
use konfidence_sdk::policy::Policies;
use konfidence_sdk::project::{Place, Project, Request};
use konfidence_sdk::store::{Key, MemoryStore, Namespace, ObjectStore, Query, RecordingStore};
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk::types::policy::StagePolicy;
use konfidence_sdk::types::{Landscape, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use konfidence_sdk_core::kernel::{Domain, Reconciler, Runner, WatchOver};
use konfidence_sdk_core::promotion::{Phase, Promotions};
use konfidence_sdk_delivery::{self as delivery, Delivery};
use konfidence_sdk_git::project::internal::{Apps, Changes};
use konfidence_sdk_landscape::{self as landscape, Landscapes};
use serde_json::{Value, json};

use crate::host::{Host, URL, remote};

const STAGES: [&str; 3] = ["dev", "staging", "prod"];

/// A place is `STAGE/APP`, which is also the name of its file.
struct Fleet {
    store: MemoryStore,
    /// The same, with the requests of the domain `git`.
    recorded: RecordingStore<MemoryStore>,
    of_history: RecordingStore<MemoryStore>,
    clock: Arc<ManualClock>,
    host: Arc<Host>,
    caches: Arc<Caches>,
    apps: &'static [&'static str],
    shares: bool,
    lost: BTreeSet<&'static str>,
    /// The clusters whose Argo CD does not sync.
    paused: BTreeSet<&'static str>,
    controllers: Vec<Box<dyn FnMut()>>,
}

impl Fleet {
    /// Returns a fleet in which all places have `1-ok`. `prod` has further settings of that stage.
    fn new(apps: &'static [&'static str], prod: &str, shares: bool) -> Self {
        let mut fleet = Self::before_the_first_pass(apps, prod, shares);
        fleet.wait(20);
        fleet
    }

    fn before_the_first_pass(apps: &'static [&'static str], prod: &str, shares: bool) -> Self {
        let clock = Arc::new(ManualClock::new("2027-01-04T10:00:00Z".parse().unwrap()));
        let store = MemoryStore::with_clock(clock.clone());
        let (host, caches, lost, paused, controllers) = Default::default();
        let mut fleet = Self {
            recorded: RecordingStore::new(store.clone()),
            of_history: RecordingStore::new(store.clone()),
            store,
            clock,
            host,
            caches,
            apps,
            shares,
            lost,
            paused,
            controllers,
        };
        fleet.places().iter().for_each(|place| fleet.commit(place, "1-ok"));
        // The default times have tests of their own.
        let soak = if prod.contains("soak") { "" } else { "soak: 0s, " };
        let name = if shares { "all" } else { "{app}" };
        let file = format!(
"{{project: shop, git: {{url: '{URL}'}}, apps: [{{fields: [{{file: '{{stage}}/{{app}}', path: tag}}], argocd: 'argocd/{name}'}}],
            stages: {{dev: {{cluster: dev}}, staging: {{cluster: staging, approval: false, soak: 0s, watch: 0s}}, prod: {{cluster: [eu, us], {soak}{prod}}}}}}}");
        let file = Apps::parse(&file).unwrap().unwrap();
        let expansion = file.expand(&block_on(file.read(&fleet.host.git, &Credentials::default())).unwrap()).unwrap();
        let data = CLUSTERS.iter().map(|(name, _)| (format!("cluster.{name}"), *name)).chain([("url".into(), URL)]);
        let data: BTreeMap<_, _> = data.map(|(key, text)| (key, ByteString(text.into()))).collect();
        fleet.insert(json!({"kind": "Namespace", "metadata": {"name": "konfidence-system"}}));
        fleet.insert(
            json!({"kind": "Secret", "metadata": {"namespace": "konfidence-system", "name": "git-shop"}, "data": data}),
        );
        let own = expansion.stages.iter().flat_map(|stage| expansion.objects_of(stage));
        expansion
            .common_objects(&Changes::default(), true, &konfidence_sdk_git::project::internal::SetupRecord::default())
            .into_iter()
            .chain(own)
            .for_each(|object| fleet.insert(object));
        fleet.restart();
        fleet
    }

    fn insert(&self, object: Value) {
        macro_rules! by_kind {
            ($($kind:ident),+) => { $(if object["kind"] == stringify!($kind) { self.store.insert_raw::<$kind>(object).unwrap(); return; })+ };
        }
        by_kind!(
            Namespace,
            Secret,
            VectorTemplate,
            Landscape,
            DeploymentTarget,
            Stage,
            VectorPromotionConfig,
            StagePolicy
        );
    }

    fn policy(&mut self, stage: &str, mut spec: Value) {
        spec["target"] = json!({"landscape": stage});
        self.insert(json!({"kind": "StagePolicy", "metadata": {"namespace": "shop", "name": stage}, "spec": spec}));
        self.wait(10);
    }

    fn controller<D: Domain<Store: WatchOver<MemoryStore>>>(&self, reconciler: Reconciler<D>) -> Box<dyn FnMut()> {
        let mut runner =
            Runner::new(Box::leak(Box::new(reconciler.with_clock(self.clock.clone()))), self.store.clone());
        Box::new(move || block_on(runner.run_until_idle()).unwrap())
    }

    fn restart(&mut self) {
        let store = || self.store.clone();
        let git = GitReleases::new(self.host.clone(), Settings::default())
            .with_cluster(store())
            .with_clusters(self.caches.clone());
        self.controllers = vec![
            self.controller(Landscapes::over(store(), landscape::Settings::default())),
            self.controller(git.over(self.recorded.clone())),
            self.controller(Promotions::over(store())),
            self.controller(Policies::over(store())),
            self.controller(Delivery::over(store(), delivery::Settings::default())),
            self.controller(Histories::over(self.of_history.clone())),
        ];
    }

    fn places(&self) -> Vec<String> {
        STAGES.iter().flat_map(|stage| self.apps.iter().map(move |app| format!("{stage}/{app}"))).collect()
    }

    fn head(&self) -> String {
        block_on(self.host.git.head(&remote(), Duration::ZERO)).unwrap()
    }

    fn commit(&self, place: &str, tag: &str) {
        self.host.git.commit("main", place, &format!("tag: {tag}"));
    }

    /// Commits as another writer, and waits until that could have reached prod.
    fn release(&mut self, place: &str, tag: &str) {
        self.commit(place, tag);
        self.wait(80);
    }

    /// Releases a tag of another form, such as `2-eu` after `1-ok`, which needs an approval in each of `stages`.
    fn release_approved(&mut self, app: &str, tag: &str, stages: &[&str]) {
        self.release(&format!("dev/{app}"), tag);
        for stage in stages {
            assert!(self.approve(&format!("{stage}/{app}")), "{}", self.says(&format!("{stage}/{app}")));
            self.wait(40);
        }
    }

    fn tag(&self, place: &str) -> String {
        self.host.git.file("main", place).unwrap().split(' ').nth(1).unwrap().into()
    }

    /// Lets ten seconds pass, and gives each controller so many turns.
    fn tick(&mut self, turns: usize) {
        self.clock.advance(jiff::SignedDuration::from_secs(10));
        for (cluster, stage) in CLUSTERS {
            let tags: Vec<_> = self.apps.iter().map(|app| (*app, self.tag(&format!("{stage}/{app}")))).collect();
            let cache = self.caches.watch(Some(cluster));
            if self.lost.contains(cluster) {
                cache.lose("does not answer");
            } else if !self.paused.contains(cluster) {
                clusters::show(&cache, cluster, &self.head(), &tags, self.shares);
            }
        }
        (0..turns).for_each(|_| self.controllers.iter_mut().for_each(|run| run()));
    }

    fn wait(&mut self, seconds: i64) {
        (0..seconds / 10).for_each(|_| self.tick(5));
    }

    fn project(&self) -> Project<MemoryStore> {
        Project::open(self.store.clone(), "shop").with_clock(self.clock.clone())
    }

    /// Returns the promotions that wait for a place, oldest first.
    fn waiting(&self, place: &str) -> Vec<Arc<VectorPromotion>> {
        let mut all = block_on(self.store.list(&Query::<VectorPromotion>::all())).unwrap().items;
        all.retain(|it| {
            format!("{}/{}", it.spec.target.landscape, it.spec.target.name) == place
                && !Phase::of_promotion(it).is_terminal()
        });
        all.sort_by_key(|promotion| promotion.spec.sequence);
        all
    }

    /// Approves the newest candidate, and returns whether that was accepted.
    fn approve(&self, place: &str) -> bool {
        let name = self.waiting(place).pop().and_then(|promotion| promotion.metadata.name.clone());
        // The approver has read the review, and so has its code.
        let request = |name: &str| {
            let promotion = block_on(self.store.get(&Key::<VectorPromotion>::new("shop", name))).unwrap().unwrap();
            Request::by("anna").reviewed_by_code(&promotion.spec.vector)
        };
        name.is_some_and(|name| block_on(self.project().approve(&name, &request(&name))).is_ok())
    }

    /// Rolls back, and returns the warnings.
    fn roll_back(&self, place: &str) -> Option<Vec<String>> {
        let (stage, app) = place.split_once('/').unwrap();
        Some(
            block_on(self.project().roll_back(
                Place { landscape: stage, name: app },
                None,
                &Request::by("anna").comment("slow"),
            ))
            .ok()?
            .warnings,
        )
    }

    /// Returns the conditions of a place, and its offers.
    fn says(&self, place: &str) -> String {
        let (stage, app) = place.split_once('/').unwrap();
        let stage = block_on(self.store.get(&Key::<Stage>::new(format!("shop-{stage}-stage"), app))).unwrap().unwrap();
        let conditions = stage
            .status
            .iter()
            .flat_map(|status| &status.conditions)
            .map(|it| format!("{}={} {}", it.type_, it.status, it.message));
        let offers = self
            .waiting(place)
            .into_iter()
            .map(|it| format!("{} {}", it.spec.vector, json!(it.metadata.annotations)["konfidence.cloud/offer"]));
        conditions.chain(offers).collect::<Vec<_>>().join("\n")
    }

    #[track_caller]
    fn expect(&self, place: &str, tag: &str, text: &str) {
        assert!(
            self.tag(place) == tag && self.says(place).contains(text),
            "{place} has {}\n{}",
            self.tag(place),
            self.says(place)
        );
    }
}
