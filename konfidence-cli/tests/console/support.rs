//! One `konfidence dev` for all tests, in which each has a project of its own.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use browser::{Api, Process};
use serde_json::{Value, json};
use tokio::sync::OnceCell;

/// A running `dev` or `demo --serve`.
pub(crate) struct Server {
    pub(crate) process: Process,
    cluster: String,
    pub(crate) console: String,
}

impl Server {
    pub(crate) async fn start(arguments: &str) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_konfidence"));
        // An empty PATH shows that no other program is needed.
        let mut process = Process::start(command.env_clear().env("USER", "anna").args(arguments.split(' ')));
        Self { cluster: process.after("ready: ").await, console: process.after("console: ").await, process }
    }

    pub(crate) async fn demo() -> Self {
        Self::start("demo --serve --console 127.0.0.1:0").await
    }

    pub(crate) async fn shared() -> &'static Self {
        static SERVER: OnceCell<Server> = OnceCell::const_new();
        let arguments = "dev --listen 127.0.0.1:0 --console 127.0.0.1:0 --accept-hosts desk.example \
                         --domains promotion,landscape,upgrade,history";
        SERVER.get_or_init(|| Self::start(arguments)).await
    }

    pub(crate) fn api(&self) -> Api {
        Api::new(&self.console)
    }

    pub(crate) fn url(&self, page: &str) -> String {
        format!("{}{page}", self.console)
    }

    /// Sends a request to the Kubernetes API, and returns the object.
    pub(crate) async fn kube(&self, method: &str, path: &str, body: &Value) -> Value {
        let content_type = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
        let reply =
            Api::new(&self.cluster).with("content-type", content_type).send(method, path, body.to_string()).await;
        assert!(reply.status < 300, "{method} {path}: {}", reply.text());
        reply.json()
    }
}

/// Runs `konfidence try` on a shop with this many apps, of which three wait for prod. Returns it with the console's address.
pub(crate) async fn shop(home: &Path, apps: usize) -> (Process, String) {
    let mut command = Command::new("../tests/bench/shop.sh");
    command.arg(env!("CARGO_BIN_EXE_konfidence")).arg(home).arg(apps.to_string()).env("TMPDIR", home);
    let mut shop = Process::start(&mut command);
    for _ in (0..1200).take_while(|_| !shop.output().contains("prepared: ")) {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let console = shop.after("console: ").await;
    (shop, console)
}

/// A project with the flows `menu-to-dev`, which is automatic, and `dev-to-test`, which needs approval.
pub(crate) struct Project<'a> {
    pub(crate) server: &'a Server,
    pub(crate) api: Api,
    pub(crate) name: &'static str,
}

pub(crate) fn objects(namespace: &str, plural: &str) -> String {
    format!("/apis/konfidence.cloud/v1alpha1/namespaces/{namespace}/{plural}")
}

impl<'a> Project<'a> {
    /// Creates it with the candidates `dev-to-test-1` of `menu:1` and `dev-to-test-2` of `menu:2`.
    pub(crate) async fn with_candidates(server: &'a Server, name: &'static str) -> Self {
        let (project, lab) = (Self { server, api: server.api(), name }, format!("{name}-lab"));
        server.kube("POST", "/api/v1/namespaces", &json!({"metadata": {"name": name}})).await;
        project.create(name, "Landscape", "lab", json!({"namespace": lab})).await;
        let template =
            json!({"uploadTarget": "registry.example/menu", "components": [{"name": "registry.example/bread:1"}]});
        project.create(name, "VectorTemplate", "menu", template).await;
        browser::until(async || {
            let landscape = server.kube("GET", &objects(name, "landscapes/lab"), &Value::Null).await;
            (landscape["status"]["namespace"] == lab).then_some(()).ok_or_else(|| landscape.to_string())
        })
        .await;
        for stage in ["dev", "test"] {
            project.create(&lab, "Stage", stage, json!({})).await;
        }
        project.flow("menu-to-dev", json!({"kind": "VectorTemplate", "name": "menu"}), "dev").await;
        project.flow("dev-to-test", json!({"kind": "Stage", "landscape": "lab", "name": "dev"}), "test").await;
        for number in 1..=2 {
            project.publish(&format!("menu:{number}")).await;
            project.api.until(&project.route("/flows/dev-to-test"), "/waiting", number).await;
        }
        project
    }

    pub(crate) async fn create(&self, namespace: &str, kind: &str, name: &str, spec: Value) {
        let object =
            json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": kind, "metadata": {"name": name}, "spec": spec});
        self.server.kube("POST", &objects(namespace, &format!("{}s", kind.to_lowercase())), &object).await;
    }

    pub(crate) async fn flow(&self, name: &str, source: Value, target: &str) {
        let spec = json!({"source": source, "target": {"kind": "Stage", "landscape": "lab", "name": target}});
        self.create(self.name, "VectorPromotionConfig", name, spec).await;
    }

    pub(crate) async fn publish(&self, vector: &str) {
        let status = json!({"status": {"latestVector": vector}});
        self.server.kube("PATCH", &objects(self.name, "vectortemplates/menu/status"), &status).await;
    }

    pub(crate) fn route(&self, rest: &str) -> String {
        format!("/projects/{}{rest}", self.name)
    }

    pub(crate) fn page(&self, rest: &str) -> String {
        self.server.url(&format!("/p/{}{rest}", self.name))
    }

    pub(crate) async fn get(&self, rest: &str) -> Value {
        self.api.get(&self.route(rest)).await.ok()
    }

    pub(crate) async fn etag(&self, rest: &str) -> String {
        self.get(rest).await["etag"].as_str().unwrap().to_owned()
    }
}

/// Returns the values at `pointer` in the items of a list.
pub(crate) fn each(list: &Value, pointer: &str) -> Vec<String> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    list.as_array().unwrap().iter().map(|item| item.pointer(pointer).map(text).unwrap_or_default()).collect()
}
