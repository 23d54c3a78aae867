//! A Stage with the domains git and delivery, a git host, and an Application that tests set.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use futures::executor::block_on;
use konfidence_sdk::clock::ManualClock;
use konfidence_sdk::git::{GitReleases, Settings, VectorSource};
use konfidence_sdk::kernel::{Reconciler, Runner};
use konfidence_sdk::registry::MemoryRegistry;
use konfidence_sdk::store::{
    Fault, FaultyStore, Key, MemoryStore, Namespace, Object, ObjectStore, Patch, Precondition, StaleStore, Version,
};
use konfidence_sdk::types::Stage;
use konfidence_sdk::types::delivery::{DeploymentTarget, VectorDeployment};
use konfidence_sdk_delivery::{self as delivery, Delivery};
use konfidence_sdk_git::kinds::Application;
use serde_json::{Value, json};

use crate::host::{FILE, Host, URL};

pub(crate) struct World {
    pub(crate) store: MemoryStore,
    pub(crate) host: Arc<Host>,
    pub(crate) registry: MemoryRegistry,
    pub(crate) clock: Arc<ManualClock>,
    /// If set, each run begins with a controller that crashes, and whose caches are so many writes behind.
    pub(crate) lags: Cell<Option<[u64; 3]>>,
    /// The tag that git had after each such controller.
    pub(crate) seen: RefCell<Vec<String>>,
}

impl World {
    /// Returns a world in which `v1` is active. `settings` is merged into the target.
    pub(crate) fn new(settings: &Value) -> Self {
        let world = Self::without_stage(settings);
        world.create::<Application>(
            &json!({"source": {"repoURL": "git@git.example:deploy.git"}, "syncPolicy": {"automated": {}}}),
        );
        world.create::<Stage>(&json!({"vector": "git//versions:web=v1"}));
        world.edit("v1");
        world.sync(&json!({}));
        world
    }

    pub(crate) fn without_stage(settings: &Value) -> Self {
        let clock = Arc::new(ManualClock::new("2027-01-04T10:00:00Z".parse().unwrap()));
        let world = Self {
            store: MemoryStore::with_clock(clock.clone()),
            host: Arc::default(),
            registry: MemoryRegistry::new(),
            clock,
            lags: Cell::default(),
            seen: RefCell::default(),
        };
        let granted = ["Application/shop/*", "HelmRelease/shop/*", "Kustomization/shop/*", "Pod/seen/*"];
        let access = json!([{"url": URL, "branch": "main", "paths": ["dev/"], "observe": granted}]).to_string();
        let mut git = json!({"url": URL, "branch": "main", "observe": ["Application/shop/dev"], "fields": [{"component": "web", "file": FILE, "path": "tag"}]});
        json_patch::merge(&mut git, settings);
        let labels = json!({"konfidence.cloud/type": "landscape", "konfidence.cloud/landscape": "dev", "konfidence.cloud/parent": "shop"});
        world.store.insert_raw::<Namespace>(json!({"metadata": {"name": "shop", "labels": labels, "annotations": {"konfidence.cloud/git-access": access}}})).unwrap();
        world.create::<DeploymentTarget>(
            &json!({"type": "konfidence.cloud/git", "connection": {"type": "local"}, "git": git}),
        );
        world
    }

    pub(crate) fn create<K: Object>(&self, spec: &Value) {
        self.store.insert_raw::<K>(json!({"metadata": {"namespace": "shop", "name": "dev"}, "spec": spec})).unwrap();
    }

    pub(crate) fn get<K: Object>(&self) -> Value {
        json!(*block_on(self.store.get(&Key::<K>::new("shop", "dev"))).unwrap().unwrap())
    }

    pub(crate) fn patch<K: Object>(&self, merge: &Value) {
        let mut object = self.get::<K>();
        let before: K = serde_json::from_value(object.clone()).unwrap();
        json_patch::merge(&mut object, merge);
        let patch = Patch::edit(&before, |it| *it = serde_json::from_value(object).unwrap());
        let key = Key::of(&before);
        block_on(if merge["status"].is_null() {
            self.store.patch(&key, &patch)
        } else {
            self.store.patch_status(&key, &patch)
        })
        .unwrap();
    }

    fn domain(&self) -> GitReleases {
        let source = VectorSource::new(Arc::new(self.registry.clone()), vec!["registry.example".parse().unwrap()]);
        GitReleases::new(self.host.clone(), Settings::default()).with_vectors(source).with_cluster(self.store.clone())
    }

    pub(crate) fn controllers(&self) -> (Reconciler<GitReleases>, Reconciler<Delivery>) {
        let delivery = Delivery::over(self.store.clone(), delivery::Settings::default());
        (self.domain().over(self.store.clone()).with_clock(self.clock.clone()), delivery.with_clock(self.clock.clone()))
    }

    /// Lets time pass, and runs two new controllers for git, so that nothing rests on one's memory.
    pub(crate) fn run(&self, seconds: i64) {
        self.clock.advance(jiff::SignedDuration::from_secs(seconds));
        if let Some(lags) = self.lags.get() {
            let revision = self.store.engine().revision();
            let cache = StaleStore::new(self.store.clone());
            cache.move_to::<Stage>(revision.saturating_sub(lags[0]));
            cache.move_to::<DeploymentTarget>(revision.saturating_sub(lags[1]));
            cache.move_to::<VectorDeployment>(revision.saturating_sub(lags[2]));
            let store = FaultyStore::new(cache, revision);
            store.fail_at_random(60, &[Fault::AnswerLost, Fault::Unavailable]);
            let lagging = self.domain().over(store).with_clock(self.clock.clone());
            // It ends at its first fault, with whatever it has begun.
            _ = block_on(Runner::new(&lagging, self.store.clone()).run_until_idle());
            self.seen.borrow_mut().push(self.tag());
        }
        let ((first, delivery), (second, _)) = (self.controllers(), self.controllers());
        let releases = [first, second];
        let mut delivery = Runner::new(&delivery, self.store.clone());
        let mut releases = releases.each_ref().map(|reconciler| Runner::new(reconciler, self.store.clone()));
        for turn in 0..4 {
            block_on(releases[turn % 2].run_until_idle()).unwrap();
            block_on(delivery.run_until_idle()).unwrap();
        }
    }

    pub(crate) fn promote(&self, tag: &str) {
        self.patch::<Stage>(&json!({"spec": {"vector": format!("git//versions:web={tag}")}}));
        self.run(1);
    }

    pub(crate) fn annotate(&self, name: &str, value: Option<&str>) {
        self.patch::<Stage>(&json!({"metadata": {"annotations": {format!("konfidence.cloud/{name}"): value}}}));
        self.run(1);
    }

    pub(crate) fn abort(&self) {
        self.annotate(
            "aborted",
            Some(&json!({"vector": self.get::<Stage>()["spec"]["vector"], "reason": "no", "who": "anna"}).to_string()),
        );
    }

    pub(crate) fn edit(&self, tag: &str) {
        self.host.git.commit("main", FILE, &format!("tag: {tag}"));
    }

    pub(crate) fn tag(&self) -> String {
        self.host.git.file("main", FILE).unwrap().replace("tag: ", "")
    }

    /// Reports a good sync of a later commit by another writer, with `status` merged into that.
    pub(crate) fn sync(&self, status: &Value) {
        let head = self.host.git.commit("main", "other", "");
        let mut good = json!({
            "sync": {"status": "Synced", "revision": head, "comparedTo": self.get::<Application>()["spec"]},
            "health": {"status": "Healthy"},
            "resources": [],
            "summary": {"images": [format!("mirror.example/web:{}", self.tag())]},
            "operationState": {"phase": "Succeeded", "startedAt": head, "finishedAt": "1", "syncResult": {"revision": head}},
            "reconciledAt": "1",
        });
        json_patch::merge(&mut good, status);
        self.patch::<Application>(&json!({"status": good}));
        self.run(1);
    }

    pub(crate) fn active(&self) -> String {
        self.get::<Stage>()["status"]["active"]["vector"].as_str().unwrap_or_default().replace("git//versions:web=", "")
    }

    pub(crate) fn retarget(&self, settings: &Value) {
        self.patch::<DeploymentTarget>(&json!({"spec": {"git": settings}}));
    }

    pub(crate) fn conditions(&self) -> String {
        self.get::<Stage>()["status"]["conditions"].to_string()
    }

    /// Writes an object whole, as its controller would, unless it has this spec and this status.
    pub(crate) fn put<K: Object>(&self, object: Value) {
        let name = |part: &str| object["metadata"][part].as_str().unwrap();
        let key = Key::<K>::new(name("namespace"), name("name"));
        if let Some(stored) = block_on(self.store.get(&key)).unwrap() {
            let stored = json!(*stored);
            let is_nudged = !stored["metadata"]["annotations"].is_null();
            if !is_nudged && ["spec", "status"].iter().all(|part| stored[part] == object[part]) {
                return;
            }
            self.remove::<K>(&key);
        }
        self.store.insert_raw::<K>(object).unwrap();
    }

    pub(crate) fn remove<K: Object>(&self, key: &Key<K>) {
        let stored = block_on(self.store.get(key)).unwrap().unwrap();
        block_on(self.store.delete(key, &Precondition::from(Version::of(&*stored)))).unwrap();
    }

    #[track_caller]
    pub(crate) fn expect(&self, in_git: &str, active: &str, text: &str) {
        let conditions = self.conditions();
        assert!(
            (&*self.tag(), &*self.active()) == (in_git, active) && conditions.contains(text),
            "{} {} {conditions}",
            self.tag(),
            self.active()
        );
    }
}
