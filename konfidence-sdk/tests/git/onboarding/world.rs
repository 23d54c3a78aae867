//! A test project whose Argo CD each story controls, and an admin who uses only the SDK's public entry.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use futures::FutureExt;
use jiff::SignedDuration;
use konfidence_sdk::clock::{Clock, ManualClock};
use konfidence_sdk::git::{Git, MemoryGit};
use konfidence_sdk::outgoing::{Request, Response};
use konfidence_sdk::project::pushes::PushesError;
use konfidence_sdk::project::{Project, ProjectError, SetupHost, SetupPlan, SetupRequest, TeardownHost, TestProject};
use konfidence_sdk::store::{MemoryStore, Object};
use konfidence_sdk::types::policy::Author;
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

/// Answers a range query as Prometheus answers `rate(errors[1m])`, for errors during these Unix times.
pub(super) fn rate_of(errors: Option<&Range<i64>>, request: &Request) -> Response {
    let [start, end, step] = [1, 2, 3].map(|at| request.query[at].1.parse::<i64>().unwrap());
    let sees = |time: i64| errors.is_some_and(|errors| errors.start <= time && time - 60 < errors.end);
    let times = (start..=end).step_by(step.try_into().unwrap());
    let values: Value = times.map(|time| json!([time, u8::from(sees(time)).to_string()])).collect();
    let data = json!({"resultType": "matrix", "result": [{"values": values}]});
    Response::new(200, json!({"status": "success", "data": data}).to_string())
}

type Resources = Box<dyn Fn(&str, &str, i64) -> Vec<Value>>;

pub(super) struct Team {
    /// Returns further Applications at each sync.
    pub(super) others: Cell<fn(&Team) -> Vec<Value>>,
    /// Returns the resources and the pods of an `APP/STAGE` that has a tag, at a Unix time.
    pub(super) resources: RefCell<Resources>,
    /// Whether the tag is the version of a chart, which the Application has as a further source.
    pub(super) is_chart: Cell<bool>,
    /// A kind that may not be listed.
    pub(super) forbidden: Cell<&'static str>,
    pub(super) project: Project<MemoryStore>,
    pub(super) git: MemoryGit,
    /// The kind and the name of each role and binding.
    pub(super) rbac: RefCell<BTreeSet<String>>,
    pub(super) clock: ManualClock,
    /// The name of each Application, and the `APP/STAGE` that it applies.
    applications: RefCell<Vec<(String, String)>>,
    pub(super) shop: TestProject,
}

/// Runs a story about a repository in which `cart` has v1 in dev and prod.
pub(super) fn story(action: impl FnOnce(&Team)) {
    let clock = ManualClock::new("2027-01-04T10:00:00Z".parse().unwrap());
    story_over(MemoryStore::with_clock(clock.clone()), clock, |team| {
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "konfidence-system"}});
        ready(team.apply(&namespace)).unwrap();
        action(team);
    });
}

/// Does the same with the objects that `store` holds.
pub(super) fn story_over(store: MemoryStore, clock: ManualClock, action: impl FnOnce(&Team)) {
    let shop = TestProject::without_applier("shop", store, clock);
    shop.answer_checks(|request| Ok(rate_of(None, request)));
    let team = Team {
        others: Cell::new(|_| Vec::new()),
        resources: RefCell::new(Box::new(|_, _, _| Vec::new())),
        is_chart: Cell::new(false),
        forbidden: Cell::new(""),
        project: shop.project().clone(),
        git: shop.git().clone(),
        rbac: RefCell::default(),
        clock: shop.clock().clone(),
        applications: RefCell::default(),
        shop,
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

impl Team {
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
        self.shop.cluster().listed("Application", &BTreeSet::new());
    }

    pub(super) fn add(&self, folder: &str, values: &str) {
        self.commit(folder, values);
        self.deploy(folder);
    }

    pub(super) fn sync(&self) {
        let cluster = self.shop.cluster();
        for application in self.others.get()(self) {
            cluster.put("Application", application);
        }
        cluster.listed("Job", &BTreeSet::new());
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
                cluster.put(kind, object.clone());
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
            cluster.put("Application", if self.is_chart.get() { with_chart(application, tag) } else { application });
        }
        if !self.forbidden.get().is_empty() {
            cluster.forbid(self.forbidden.get());
        }
    }

    /// Lets eight polls pass, which is time for a version to run in dev for two minutes and to reach prod.
    pub(super) fn wait(&self) {
        (0..8).for_each(|_| ready(self.pause(Duration::ZERO)));
    }

    pub(super) fn plan(&self, file: &str, options: fn(&mut SetupRequest)) -> Result<SetupPlan, ProjectError> {
        let mut request = self.shop.setup_request(file);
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

impl SetupHost for Team {
    async fn apply(&self, object: &Value) -> Result<(), PushesError> {
        let kind = object["kind"].as_str().unwrap();
        if kind.contains("Role") {
            self.rbac.borrow_mut().insert(format!("{kind} {}", object["metadata"]["name"].as_str().unwrap()));
        }
        self.shop.apply(object).await
    }

    async fn author(&self) -> Result<Author, PushesError> {
        self.shop.author().await
    }

    async fn pause(&self, _: Duration) {
        self.clock.advance(SignedDuration::from_secs(30));
        self.sync();
        self.shop.advance(Duration::ZERO).await.unwrap();
    }
}

impl TeardownHost for Team {
    async fn delete_rbac(&self, kind: &str, _: Option<&str>, name: &str) -> Result<(), PushesError> {
        self.rbac.borrow_mut().remove(&format!("{kind} {name}"));
        Ok(())
    }
}
