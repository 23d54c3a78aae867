//! The application that the sequences edit, and its neighbour. The objects are valid on a real node.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The expression with which the chart generates a password at each upgrade.
pub const GENERATED_TOKEN: &str = "{{ randAlphaNum 12 }}";

/// How the files are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Form {
    /// A Helm chart.
    Chart,
    /// Plain manifests.
    Manifests,
}

/// What keeps one version from serving.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    /// The front end exits at once.
    Crash,
    /// The selector of its Service has a typo.
    Typo,
    /// A `LimitRange` refuses every new pod.
    Limit,
}

/// One version of the files.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent edit")]
pub struct App {
    /// The number with which the front end answers.
    pub version: u32,
    /// How the files are written.
    pub form: Form,
    /// Whether the front end runs side by side.
    pub is_side_by_side: bool,
    /// Whether its landscape has another namespace, and further neighbours run beside it.
    #[serde(default)]
    pub is_shared: bool,
    /// What is wrong with this version.
    pub fault: Option<Fault>,
    /// How often the image `kafka-bridge:main` has been built, if the application has that worker.
    pub bridge: Option<u32>,
    /// Whether it has an object with the name of a neighbour's.
    pub has_search: bool,
    pub(crate) web: String,
    pub(crate) web_kind: String,
    pub(crate) web_replicas: Option<u32>,
    pub(crate) is_recreated: bool,
    /// The name of the database, if it has one.
    pub(crate) db: Option<String>,
    pub(crate) db_replicas: Option<u32>,
    pub(crate) db_major: u32,
    pub(crate) has_sidecar: bool,
    /// Whether it has the Service `extra`, which the neighbour may take over.
    pub(crate) has_extra: bool,
    pub(crate) has_token: bool,
    pub(crate) has_hook: bool,
    pub(crate) has_migration: bool,
    /// Whether it has a worker and a hook that need a broker, and does without drift correction.
    #[serde(default)]
    pub needs_broker: bool,
}

/// The label by which the judge knows a neighbour's object that no Helm release has. Konfidence does not know it.
pub(crate) const NEIGHBOUR: &str = "neighbour";
const IDLE: &str = "trap exit TERM; sleep 9999 & wait";

fn container(name: &str, image: &str, script: &str) -> Value {
    json!({"name": name, "image": format!("registry.test/generated/{image}"), "args": ["sh", "-c", script]})
}

fn workload(kind: &str, name: &str, labels: &Value, containers: &[Value]) -> Value {
    let pod = json!({
        "imagePullSecrets": [{"name": "registry-login"}], "automountServiceAccountToken": false,
        "terminationGracePeriodSeconds": 2, "containers": containers,
    });
    let selector = json!({"matchLabels": {"app": labels["app"]}});
    let spec = json!({"selector": selector, "template": {"metadata": {"labels": labels}, "spec": pod}});
    json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec})
}

fn service(name: &str, app: &str) -> Value {
    let spec = json!({"selector": {"app": app}, "ports": [{"name": "http", "port": 80, "targetPort": 8080}]});
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec})
}

fn job(name: &str, annotations: &Value) -> Value {
    let mut pod =
        workload("", "", &json!({}), &[container("job", "tool:1", "true")])["spec"]["template"]["spec"].take();
    pod["restartPolicy"] = "Never".into();
    let metadata = json!({"name": name, "annotations": annotations});
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": metadata, "spec": {"template": {"spec": pod}}})
}

/// Returns a container that exits at once while the ConfigMap `outage` exists.
fn client_of_broker(script: &str) -> Value {
    let mut client = container("client", "tool:1", &format!("test -z $DOWN || exit 3; {script}"));
    client["envFrom"] = json!([{"configMapRef": {"name": "outage", "optional": true}}]);
    client
}

/// Returns a Service that a neighbour has made with kubectl.
pub(crate) fn unowned_service(name: &str) -> Value {
    let mut unowned = service(name, "search");
    unowned["metadata"]["labels"] = json!({NEIGHBOUR: "true"});
    unowned
}

/// Returns the objects of another Helm release in `namespace`.
pub(crate) fn neighbour(namespace: &str) -> Vec<Value> {
    let mut search = service("search", "search");
    search["metadata"]["labels"] = json!({"app.kubernetes.io/managed-by": "Helm"});
    search["metadata"]["annotations"] =
        json!({"meta.helm.sh/release-name": "neighbour", "meta.helm.sh/release-namespace": namespace});
    vec![search]
}

impl App {
    /// Returns version 1, which has a front end and a database.
    pub fn new(form: Form, is_side_by_side: bool) -> Self {
        Self {
            version: 1,
            form,
            is_side_by_side,
            is_shared: false,
            fault: None,
            bridge: None,
            has_search: false,
            web: "web".into(),
            web_kind: "Deployment".into(),
            web_replicas: Some(1),
            is_recreated: false,
            db: Some("db".into()),
            db_replicas: Some(1),
            db_major: 16,
            has_sidecar: false,
            has_extra: false,
            has_token: false,
            has_hook: false,
            has_migration: false,
            needs_broker: false,
        }
    }

    /// Returns a version with an object of each kind that any edit adds, for the roles of a setup.
    #[must_use]
    pub fn with_all_kinds(&self) -> Self {
        let (has_token, bridge) = (self.form == Form::Chart, Some(1));
        Self { fault: Some(Fault::Limit), bridge, has_token, has_hook: true, has_migration: true, ..self.clone() }
    }

    /// Returns its front end as `KIND/NAME`.
    pub fn front_end(&self) -> String {
        format!("{}/{}", self.web_kind, self.web)
    }

    /// Returns the name of its database.
    pub fn database(&self) -> Option<&str> {
        self.db.as_deref()
    }

    /// Returns the objects of its neighbours in `namespace`.
    ///
    /// In a shared one, those are also another project's database with the same image, and objects without an owner.
    pub fn neighbours(&self, namespace: &str) -> Vec<Value> {
        let mut all = neighbour(namespace);
        if self.is_shared {
            let mut ledger = Self::new(self.form, false).db("ledger");
            ledger["spec"]["selector"]["matchLabels"]["app"] = "ledger".into();
            ledger["spec"]["template"]["metadata"]["labels"]["app"] = "ledger".into();
            ledger["metadata"]["labels"] = json!({
                NEIGHBOUR: "true", "kustomize.toolkit.fluxcd.io/name": "konfidence", "kustomize.toolkit.fluxcd.io/namespace": "other",
            });
            let mut report = job("report", &json!({}));
            report["spec"]["suspend"] = true.into();
            report["metadata"]["labels"] = json!({NEIGHBOUR: "true"});
            all.extend([ledger, report, unowned_service("legacy")]);
        }
        all
    }

    /// Returns the object that has a neighbour's name. In a shared namespace, the versions take turns with three of them.
    fn namesake(&self) -> Value {
        match self.version % 3 {
            1 if self.is_shared && self.form == Form::Chart => job("report", &json!({"helm.sh/hook": "post-upgrade"})),
            1 | 2 if self.is_shared => service("legacy", "web"),
            _ => service("search", "web"),
        }
    }

    /// Returns its `konfidence.yaml`, for files in the folder `app`.
    pub fn config(&self, project: &str, registry: &str, namespace: &str, landscape: &str) -> String {
        let mut config = json!({"project": project, "registry": registry, "stages": {"dev": {"namespace": namespace}}, "timeout": "90s"});
        if self.is_shared {
            config["stages"]["dev"]["landscapeNamespace"] = landscape.into();
        }
        match self.form {
            Form::Chart => config["chart"] = json!({"path": "app", "release": "shop"}),
            Form::Manifests => config["manifests"] = "app".into(),
        }
        config["sideBySide"] = Vec::from_iter(self.is_side_by_side.then(|| self.web.clone())).into();
        config["migrations"] = Vec::from_iter(self.has_migration.then_some("migrate")).into();
        if self.needs_broker {
            config["driftCorrection"] = false.into();
        }
        config.to_string()
    }

    /// Returns its objects. The image of the worker is below `project`, because its tag moves.
    pub fn objects(&self, project: &str) -> Vec<Value> {
        let selected = if self.fault == Some(Fault::Typo) { "wep" } else { "web" };
        let mut objects = vec![service("web", selected), self.web()];
        if let Some(name) = &self.db {
            objects.extend([service("db", "db"), self.db(name)]);
        }
        if self.bridge.is_some() {
            let bridge = container("bridge", &format!("{project}/kafka-bridge:main"), IDLE);
            objects.push(workload("Deployment", "bridge", &json!({"app": "bridge"}), &[bridge]));
        }
        objects.extend(self.has_search.then(|| self.namesake()));
        objects.extend(self.has_extra.then(|| service("extra", "web")));
        objects.extend(self.has_migration.then(|| job("migrate", &json!({}))));
        let mut hook = match self.form {
            Form::Chart => job("smoke", &json!({"helm.sh/hook": "post-upgrade"})),
            Form::Manifests => job("smoke", &json!({"argocd.argoproj.io/hook": "PostSync"})),
        };
        if self.needs_broker {
            hook["spec"]["backoffLimit"] = 0.into();
            hook["spec"]["template"]["spec"]["containers"][0] = client_of_broker(&format!("echo {}", self.version));
            objects.push(self.worker());
        }
        objects.extend((self.has_hook || self.needs_broker).then_some(hook));
        if self.has_token {
            let data = json!({"token": GENERATED_TOKEN});
            objects
                .push(json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "token"}, "stringData": data}));
        }
        if self.fault == Some(Fault::Limit) {
            let spec = json!({"limits": [{"type": "Pod", "max": {"memory": "1Mi"}}]});
            objects
                .push(json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "small"}, "spec": spec}));
        }
        objects
    }

    fn web(&self) -> Value {
        let serve = format!("echo {} >/tmp/index.html; httpd -p 8080 -h /tmp; {IDLE}", self.version);
        let mut main = container("web", "web:1", if self.fault == Some(Fault::Crash) { "exit 3" } else { &serve });
        main["readinessProbe"] = json!({"tcpSocket": {"port": 8080}, "periodSeconds": 1, "timeoutSeconds": 5});
        let labels = json!({"app": "web", "version": self.version.to_string()});
        let mut web = workload(&self.web_kind, &self.web, &labels, &[main]);
        if let Some(replicas) = self.web_replicas {
            web["spec"]["replicas"] = replicas.into();
        }
        if self.web_kind == "StatefulSet" {
            web["spec"]["serviceName"] = "web".into();
        } else if self.is_recreated {
            web["spec"]["strategy"] = json!({"type": "Recreate"});
        }
        web
    }

    /// It changes with each version, unless that is to test the hook.
    fn worker(&self) -> Value {
        let build = if self.has_hook { 0 } else { self.version };
        let mut main = client_of_broker(&format!("echo {build}; httpd -p 8080; {IDLE}"));
        main["readinessProbe"] = json!({"tcpSocket": {"port": 8080}, "periodSeconds": 1, "timeoutSeconds": 5});
        let mut worker = workload("Deployment", "worker", &json!({"app": "worker"}), &[main]);
        worker["spec"]["replicas"] = 1.into();
        worker
    }

    fn db(&self, name: &str) -> Value {
        let mut main = container("postgres", &format!("postgres:{}", self.db_major), IDLE);
        main["volumeMounts"] = json!([{"name": "data", "mountPath": "/var/lib/postgresql/data"}]);
        let sidecar = self.has_sidecar.then(|| container("proxy", "tool:1", IDLE));
        let containers: Vec<_> = sidecar.into_iter().chain([main]).collect();
        let mut db = workload("StatefulSet", name, &json!({"app": "db"}), &containers);
        let claim = json!({"accessModes": ["ReadWriteOnce"], "storageClassName": "generated", "resources": {"requests": {"storage": "1Gi"}}});
        db["spec"]["serviceName"] = "db".into();
        db["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}, "spec": claim}]);
        db["spec"]["persistentVolumeClaimRetentionPolicy"] = json!({"whenScaled": "Delete"});
        if let Some(replicas) = self.db_replicas {
            db["spec"]["replicas"] = replicas.into();
        }
        db
    }
}
