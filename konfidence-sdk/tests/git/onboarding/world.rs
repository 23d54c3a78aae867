//! A team's repository and cluster in memory, under the real controllers, and an admin who uses only the SDK's public entry.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use jiff::SignedDuration;
use k8s_openapi::api::core::v1::Secret;
use konfidence_sdk::clock::{Clock, ManualClock};
use konfidence_sdk::delivery::{self, Delivery};
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::git::{ClusterCache, Clusters, Git, GitReleases, MemoryGit, NewApps, Settings};
use konfidence_sdk::kernel::{Reconciler, Runner};
use konfidence_sdk::landscape::{self, Landscapes};
use konfidence_sdk::outgoing::{Request, Response};
use konfidence_sdk::policy::{Checks, Policies};
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::project::{Project, ProjectError, SetupHost, SetupPlan, SetupRequest, TeardownHost};
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::engine::{Document, Engine, EngineError, Options, Scope};
use konfidence_sdk::store::{MemoryStore, Namespace, Object, Precondition};
use konfidence_sdk::types::delivery::DeploymentTarget;
use konfidence_sdk::types::policy::{Author, StagePolicy};
use konfidence_sdk::types::{Landscape, Stage, VectorPromotionConfig, VectorTemplate};
use serde_json::{Value, json};

use crate::host::{URL, remote};

pub(super) fn ready<T>(future: impl Future<Output = T>) -> T {
    Box::pin(future).now_or_never().unwrap()
}

/// Returns a `konfidence.yaml` in whose fifth line prod has these keys.
pub(super) fn file(prod: &str) -> String {
    format!(
        "project: shop\ngit: {{url: '{URL}'}}\nstages:\n  dev: {{}}\n  prod: {{{prod}}}\n\
         apps: [{{fields: [{{file: '{{app}}/{{stage}}/values.yaml', path: '**.tag'}}]}}]"
    )
}

#[derive(Default)]
pub(super) struct OneCluster(pub(super) ClusterCache);

impl Clusters for OneCluster {
    fn watch(&self, _: Option<&str>) -> ClusterCache {
        self.0.clone()
    }
}

/// The Unix times during which the application has errors.
type Errors = Arc<Mutex<Vec<Range<i64>>>>;

/// Answers a range query as Prometheus answers `rate(errors[1m])`.
fn rate_of(errors: &Errors, request: &Request) -> Response {
    let [start, end, step] = [1, 2, 3].map(|at| request.query[at].1.parse::<i64>().unwrap());
    let sees = |time: i64| errors.lock().unwrap().iter().any(|errors| errors.start <= time && time - 60 < errors.end);
    let times = (start..=end).step_by(step.try_into().unwrap());
    let values: Value = times.map(|time| json!([time, u8::from(sees(time)).to_string()])).collect();
    let data = json!({"resultType": "matrix", "result": [{"values": values}]});
    Response::new(200, json!({"status": "success", "data": data}).to_string())
}

type Resources = Box<dyn Fn(&str, &str, i64) -> Vec<Value>>;

pub(super) struct Team<'a> {
    pub(super) errors: Errors,
    /// Returns further Applications at each sync.
    pub(super) others: Cell<fn(&Team<'_>) -> Vec<Value>>,
    /// Returns the resources and the pods of an `APP/STAGE` that has a tag, at a Unix time.
    pub(super) resources: RefCell<Resources>,
    /// Whether the tag is the version of a chart, which the Application has as a further source.
    pub(super) is_chart: Cell<bool>,
    /// A kind that may not be listed.
    pub(super) forbidden: Cell<&'static str>,
    pub(super) project: Project<MemoryStore>,
    pub(super) git: Arc<MemoryGit>,
    /// The kind and the name of each role and binding.
    pub(super) rbac: RefCell<BTreeSet<String>>,
    /// The targets that the admin has created. An apply removes fields only from those.
    own_targets: RefCell<BTreeSet<String>>,
    pub(super) clock: Arc<ManualClock>,
    pub(super) cluster: Arc<OneCluster>,
    /// The name of each Application, and the `APP/STAGE` that it applies.
    applications: RefCell<Vec<(String, String)>>,
    turn: RefCell<&'a mut dyn FnMut()>,
}

/// Runs a story about a repository in which `cart` has v1 in dev and prod.
pub(super) fn story(action: impl FnOnce(&Team<'_>)) {
    let clock = Arc::new(ManualClock::new("2027-01-04T10:00:00Z".parse().unwrap()));
    let engine = Engine::new(Options::new(clock.clone()));
    story_over(engine, clock, |team| {
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "konfidence-system"}});
        ready(team.apply(&namespace)).unwrap();
        action(team);
    });
}

/// Does the same with the objects that `engine` holds.
pub(super) fn story_over(engine: Engine, clock: Arc<ManualClock>, action: impl FnOnce(&Team<'_>)) {
    let store = MemoryStore::over(engine);
    let git = Arc::new(MemoryGit::default());
    let cluster = Arc::new(OneCluster::default());
    for kind in ClusterCache::kinds() {
        cluster.0.listed(&kind.kind, &BTreeSet::new());
    }
    let releases =
        GitReleases::new(git.clone(), Settings::default()).with_cluster(store.clone()).with_clusters(cluster.clone());
    let errors = Errors::default();
    let measured = errors.clone();
    let checks = Checks::new(Arc::new(move |request: &Request| Ok(rate_of(&measured, request))), "konfidence-system");
    macro_rules! runners {
        ($($name:ident = $reconciler:expr;)+) => {$(
            let $name = $reconciler.with_clock(clock.clone());
            let mut $name = Runner::new(&$name, store.clone());
        )+};
    }
    runners! {
        new_apps = NewApps::new(releases.clone()).over(store.clone());
        releases = releases.over(store.clone());
        promotions = Promotions::over(store.clone());
        policies = Reconciler::new(Policies::new(checks), Arc::new(store.clone()), clock.clone(), Arc::new(NoEvents));
        delivery = Delivery::over(store.clone(), delivery::Settings::default());
        landscapes = Landscapes::over(store.clone(), landscape::Settings::default());
    }
    let mut turn = || {
        ready(new_apps.run_until_idle()).unwrap();
        ready(policies.run_until_idle()).unwrap();
        ready(releases.run_until_idle()).unwrap();
        ready(promotions.run_until_idle()).unwrap();
        ready(delivery.run_until_idle()).unwrap();
        ready(landscapes.run_until_idle()).unwrap();
    };
    let project = Project::open(store.clone(), "shop").with_clock(clock.clone());
    let (rbac, own_targets, applications) = Default::default();
    let team = Team {
        errors,
        others: Cell::new(|_| Vec::new()),
        resources: RefCell::new(Box::new(|_, _, _| Vec::new())),
        is_chart: Cell::new(false),
        forbidden: Cell::new(""),
        project,
        git,
        rbac,
        own_targets,
        clock,
        cluster,
        applications,
        turn: RefCell::new(&mut turn),
    };
    team.add("cart/dev", "tag: v1");
    team.add("cart/prod", "tag: v1");
    action(&team);
}

fn with_chart(mut application: Value, version: &str) -> Value {
    let chart = json!({"repoURL": "https://charts.example", "chart": "cart", "targetRevision": version});
    let sources = json!([application["spec"]["source"].take(), chart]);
    let sync = &mut application["status"]["sync"];
    (sync["revisions"], sync["comparedTo"]) = (json!([sync["revision"].take(), version]), json!({"sources": sources}));
    application["spec"]["sources"] = sources;
    application
}

impl Team<'_> {
    pub(super) fn commit(&self, folder: &str, values: &str) {
        self.git.commit("main", &format!("{folder}/values.yaml"), values);
    }

    pub(super) fn values(&self, folder: &str) -> String {
        self.git.file("main", &format!("{folder}/values.yaml")).unwrap()
    }

    pub(super) fn head(&self) -> String {
        ready(self.git.head(&remote(), Duration::ZERO)).unwrap()
    }

    /// Creates an Application with a name that says nothing about its folder.
    pub(super) fn deploy(&self, folder: &str) {
        let name = format!("a{}", self.applications.borrow().len());
        self.applications.borrow_mut().push((name, folder.into()));
        self.sync();
    }

    pub(super) fn rename_applications(&self) {
        self.applications.borrow_mut().iter_mut().for_each(|(name, _)| name.push('x'));
        self.cluster.0.listed("Application", &BTreeSet::new());
    }

    pub(super) fn add(&self, folder: &str, values: &str) {
        self.commit(folder, values);
        self.deploy(folder);
    }

    pub(super) fn sync(&self) {
        for application in self.others.get()(self) {
            self.cluster.0.put("Application", application);
        }
        self.cluster.0.listed("Job", &BTreeSet::new());
        for (name, folder) in &*self.applications.borrow() {
            let values = self.values(folder);
            let tag = values.split_whitespace().nth(1).unwrap_or("none");
            let image = format!("{}:{tag}", folder.split('/').next().unwrap());
            let mut resources = Vec::new();
            for object in self.resources.borrow()(folder, tag, self.clock.now().as_second()) {
                let (kind, metadata) = (object["kind"].as_str().unwrap(), &object["metadata"]);
                let built_in = if kind.ends_with("Job") { "batch" } else { "apps" };
                let group = object["apiVersion"].as_str().and_then(|it| it.split('/').next()).unwrap_or(built_in);
                let listed =
                    json!({"group": group, "kind": kind, "namespace": metadata["namespace"], "name": metadata["name"]});
                resources.extend(metadata["ownerReferences"].is_null().then_some(listed));
                self.cluster.0.put(kind, object.clone());
            }
            let source = json!({"repoURL": URL, "targetRevision": "main", "path": folder});
            let application = json!({
                "metadata": {"namespace": "argocd", "name": name, "uid": name},
                "spec": {"source": source, "destination": {"name": "in-cluster"}, "syncPolicy": {"automated": {}}},
                "status": {
                    "sync": {"status": "Synced", "revision": self.head(), "comparedTo": {"source": source}},
                    "health": {"status": "Healthy"},
                    "summary": {"images": [image]},
                    "resources": resources,
                },
            });
            self.cluster
                .0
                .put("Application", if self.is_chart.get() { with_chart(application, tag) } else { application });
        }
        if !self.forbidden.get().is_empty() {
            self.cluster.0.forbid(self.forbidden.get());
        }
    }

    pub(super) fn reconcile(&self) {
        let revision = || self.project.store().engine().revision();
        let has_rested = (0..50).any(|_| {
            let before = revision();
            self.turn.borrow_mut()();
            revision() == before
        });
        assert!(has_rested, "the controllers keep writing");
    }

    /// Lets eight polls pass, which is time for a version to run in dev for two minutes and to reach prod.
    pub(super) fn wait(&self) {
        (0..8).for_each(|_| ready(self.pause(Duration::ZERO)));
    }

    pub(super) fn plan(&self, file: &str, options: fn(&mut SetupRequest)) -> Result<SetupPlan, ProjectError> {
        let mut request = SetupRequest::new(file, self.git.clone(), self.cluster.clone());
        options(&mut request);
        ready(self.project.plan_setup(&request, self))
    }

    /// Returns all that the admin reads.
    pub(super) fn set_up(&self, prod: &str, options: fn(&mut SetupRequest)) -> String {
        let mut plan = self.plan(&file(prod), options).unwrap();
        plan.allow_loosening();
        let result = ready(self.project.set_up(&plan, self)).unwrap();
        self.wait();
        [plan.notes, plan.summary, result].concat().join("\n")
    }

    pub(super) fn status(&self) -> String {
        let table = ready(self.project.versions()).unwrap().unwrap();
        let rows = table.rows.iter().map(|row| {
            let cells = row.cells.iter().map(|cell| cell.as_ref().map_or("-".into(), ToString::to_string));
            format!("{} | {} |", row.name, cells.collect::<Vec<_>>().join(" | "))
        });
        rows.chain(table.notes.iter().map(|note| format!("{}: {}", note.subject(), note.text)))
            .collect::<Vec<_>>()
            .join("\n")
    }

    pub(super) fn all<K: Object>(&self) -> Vec<Value> {
        self.project.store().collection::<K>().list(None).items.iter().map(|object| object.json().clone()).collect()
    }
}

impl SetupHost for Team<'_> {
    async fn apply(&self, object: &Value) -> Result<(), PushesError> {
        let kind = object["kind"].as_str().unwrap();
        let [namespace, name] = ["namespace", "name"].map(|key| object["metadata"][key].as_str().unwrap_or_default());
        macro_rules! collection {
            ($($kind:ident)+) => { [$(self.project.store().collection::<$kind>()),+].into_iter().find(|it| *it.resource().kind == *kind) };
        }
        let Some(collection) = collection!(Namespace Secret Landscape VectorTemplate VectorPromotionConfig Stage DeploymentTarget StagePolicy)
        else {
            self.rbac.borrow_mut().insert(format!("{kind} {name}"));
            return Ok(());
        };
        let changed = |stored: &Document| {
            let mut json = stored.json().clone();
            json_patch::merge(&mut json, object);
            if kind == "DeploymentTarget" && self.own_targets.borrow().contains(&format!("{namespace}/{name}")) {
                json["spec"] = object["spec"].clone();
            }
            Ok::<_, EngineError>(json)
        };
        if collection.create(object.clone(), Scope::Whole).is_err() {
            collection
                .update(namespace, name, &Precondition { uid: None, resource_version: None }, Scope::Whole, changed)
                .unwrap();
        } else {
            self.own_targets.borrow_mut().insert(format!("{namespace}/{name}"));
        }
        self.reconcile();
        Ok(())
    }

    async fn author(&self) -> Result<Author, PushesError> {
        Ok(Author::new("admin", Vec::new()))
    }

    async fn pause(&self, _: Duration) {
        self.clock.advance(SignedDuration::from_secs(30));
        self.sync();
        self.reconcile();
    }
}

impl TeardownHost for Team<'_> {
    async fn delete_rbac(&self, kind: &str, _: Option<&str>, name: &str) -> Result<(), PushesError> {
        self.rbac.borrow_mut().remove(&format!("{kind} {name}"));
        Ok(())
    }
}
