//! A project with the app `cart` in dev and prod. Its store and its repository are in memory, and the real controllers run on them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::executor::block_on;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::clock::ManualClock;
use konfidence_sdk::delivery::{self, Delivery};
use konfidence_sdk::git::{ClusterCache, Clusters, GitReleases, MemoryGit, Settings};
use konfidence_sdk::kernel::Runner;
use konfidence_sdk::landscape::{self, Landscapes};
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::project::{Project, SetupHost, SetupRequest};
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::engine::{Document, EngineError, Scope};
use konfidence_sdk::store::{MemoryStore, Namespace, Precondition};
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk::types::policy::Author;
use konfidence_sdk::types::{Landscape, Stage, VectorPromotionConfig, VectorTemplate};
use konfidence_sdk::{SignedDuration, Value, json};

const FILE: &str = "
project: shop
git: {url: 'https://git.example/shop'}
stages: {dev: {}, prod: {}}
apps: [{fields: [{file: '{app}/{stage}.yaml', path: tag}], argocd: 'argocd/{app}-{stage}'}]
";

/// A cluster whose Argo CD reports each version of the tests as healthy.
struct HealthyCluster;

impl Clusters for HealthyCluster {
    fn watch(&self, _: Option<&str>) -> ClusterCache {
        let cache = ClusterCache::default();
        for kind in ClusterCache::kinds() {
            cache.listed(&kind.kind, &BTreeSet::new());
        }
        for name in ["cart-dev", "cart-prod"] {
            let application = json!({
                "metadata": {"namespace": "argocd", "name": name, "uid": name},
                "status": {
                    "sync": {"status": "Synced"},
                    "health": {"status": "Healthy"},
                    "summary": {"images": ["cart:v1", "cart:v2"]},
                },
            });
            cache.put("Application", application);
        }
        cache
    }
}

pub(super) struct Shop {
    pub(super) project: Project<MemoryStore>,
    git: Arc<MemoryGit>,
    clock: Arc<ManualClock>,
    releases: GitReleases,
}

impl Shop {
    /// Sets the project up, with v1 in both stages.
    pub(super) fn new() -> Self {
        let clock = Arc::new(ManualClock::new("2027-03-01T07:00:00Z".parse().unwrap()));
        let store = MemoryStore::with_clock(clock.clone());
        let git = Arc::new(MemoryGit::default());
        git.commit("main", "cart/dev.yaml", "tag: v1");
        git.commit("main", "cart/prod.yaml", "tag: v1");
        let cluster = Arc::new(HealthyCluster);
        let request = SetupRequest::new(FILE, git.clone(), cluster.clone());
        let releases =
            GitReleases::new(git.clone(), Settings::default()).with_cluster(store.clone()).with_clusters(cluster);
        let shop = Self { project: Project::open(store, "shop").with_clock(clock.clone()), git, clock, releases };
        let own_namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "konfidence-system"}});
        block_on(shop.apply(&own_namespace)).unwrap();
        let plan = block_on(shop.project.plan_setup(&request, &shop)).unwrap();
        block_on(shop.project.set_up(&plan, &shop)).unwrap();
        shop.wait();
        shop
    }

    pub(super) fn commit(&self, stage: &str, values: &str) {
        self.git.commit("main", &format!("cart/{stage}.yaml"), values);
        self.wait();
    }

    pub(super) fn values(&self, stage: &str) -> String {
        self.git.file("main", &format!("cart/{stage}.yaml")).unwrap()
    }

    /// Lets five minutes pass.
    pub(super) fn wait(&self) {
        block_on(self.pause(Duration::ZERO));
    }
}

impl SetupHost for Shop {
    async fn apply(&self, object: &Value) -> Result<(), PushesError> {
        let store = self.project.store();
        let collection = match object["kind"].as_str().unwrap() {
            "Namespace" => store.collection::<Namespace>(),
            "Secret" => store.collection::<Secret>(),
            "Landscape" => store.collection::<Landscape>(),
            "Stage" => store.collection::<Stage>(),
            "DeploymentTarget" => store.collection::<DeploymentTarget>(),
            "VectorTemplate" => store.collection::<VectorTemplate>(),
            "VectorPromotionConfig" => store.collection::<VectorPromotionConfig>(),
            // A store in memory needs no roles.
            _ => return Ok(()),
        };
        if collection.create(object.clone(), Scope::Whole).is_err() {
            let [namespace, name] =
                ["namespace", "name"].map(|key| object["metadata"][key].as_str().unwrap_or_default());
            let merge = |stored: &Document| {
                let mut merged = stored.json().clone();
                json_patch::merge(&mut merged, object);
                Ok::<_, EngineError>(merged)
            };
            let always = Precondition { uid: None, resource_version: None };
            collection.update(namespace, name, &always, Scope::Whole, merge).unwrap();
        }
        Ok(())
    }

    async fn author(&self) -> Result<Author, PushesError> {
        Ok(Author::new("admin", Vec::new()))
    }

    /// Does what the controllers would do in five minutes.
    async fn pause(&self, _: Duration) {
        let store = || self.project.store().clone();
        let landscapes = Landscapes::over(store(), landscape::Settings::default()).with_clock(self.clock.clone());
        let releases = self.releases.clone().over(store()).with_clock(self.clock.clone());
        let promotions = Promotions::over(store()).with_clock(self.clock.clone());
        let delivery = Delivery::over(store(), delivery::Settings::default()).with_clock(self.clock.clone());
        let mut landscapes = Runner::new(&landscapes, store());
        let mut releases = Runner::new(&releases, store());
        let mut promotions = Runner::new(&promotions, store());
        let mut delivery = Runner::new(&delivery, store());
        for _ in 0..30 {
            self.clock.advance(SignedDuration::from_secs(10));
            landscapes.run_until_idle().await.unwrap();
            releases.run_until_idle().await.unwrap();
            promotions.run_until_idle().await.unwrap();
            delivery.run_until_idle().await.unwrap();
        }
    }
}
