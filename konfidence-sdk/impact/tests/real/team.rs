//! A team with a namespace of its own, whose commands are predicted and run.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use futures::future::BoxFuture;
use konfidence_sdk_impact::forecast::{
    CommandLine, Forecast, Program, Proposal, Request, Response, Server, read_objects,
};
use kube::config::{Config, KubeConfigOptions, Kubeconfig};
use real_apiserver::{Disk, Role, tools};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

pub(crate) const CRD: &str = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: ovens.test.example},
  spec: {group: test.example, scope: Namespaced, names: {kind: Oven, plural: ovens}, versions: [{name: v1, served: true, storage: true,
  schema: {openAPIV3Schema: {type: object, properties: {spec: {type: object, properties: {heat: {type: integer, default: 180, maximum: 300},
    racks: {type: array, items: {type: string}}, notes: {type: object, additionalProperties: {type: string}},
    model: {type: string, x-kubernetes-validations: [{rule: self == oldSelf, message: is immutable}]}}}}}}}]}}";

pub(crate) struct Team {
    pub(crate) namespace: String,
    pub(crate) runtime: Runtime,
    /// The number of dry runs that are still to be answered with 429.
    pub(crate) busy_for: AtomicUsize,
    client: kube::Client,
    folder: TempDir,
    kubeconfig: PathBuf,
}

/// The server, as one user reaches it.
pub(crate) struct As<'a>(pub(crate) &'a Team, pub(crate) Option<String>);

impl Team {
    /// Returns `None` if the machine lacks a program.
    pub(crate) fn new() -> Option<Self> {
        static SERVER: OnceLock<Option<(real_apiserver::Server, PathBuf)>> = OnceLock::new();
        static HAS_CRD: OnceLock<()> = OnceLock::new();
        static COUNT: AtomicUsize = AtomicUsize::new(0);
        let start = || {
            let helm_3 = (tools::has(&["helm", "kubectl"], "predictions") && real_apiserver::is_available())
                .then(tools::helm_3)??;
            // No controller would remove the finalizer of a PVC, and each case takes addresses.
            let flags =
                ["--disable-admission-plugins=StorageObjectInUseProtection", "--service-cluster-ip-range=10.0.0.0/16"];
            Some((real_apiserver::Server::start_with(Disk::Unsynced, &flags).unwrap(), helm_3))
        };
        let (server, helm_3) = SERVER.get_or_init(start).as_ref()?;
        let kubeconfig = server.kubeconfig(Role::Admin);
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        let client = runtime.block_on(async {
            let config = Config::from_custom_kubeconfig(
                Kubeconfig::read_from(&kubeconfig).unwrap(),
                &KubeConfigOptions::default(),
            )
            .await;
            kube::Client::try_from(config.unwrap()).unwrap()
        });
        let namespace = format!("team-{}", COUNT.fetch_add(1, Ordering::Relaxed));
        let team = Self { namespace, runtime, busy_for: 0.into(), client, folder: TempDir::new().unwrap(), kubeconfig };
        let home = team.folder.path();
        fs::create_dir_all(home.join("chart/templates")).unwrap();
        fs::write(home.join("chart/Chart.yaml"), "{apiVersion: v2, name: shop, version: 1.0.0}").unwrap();
        std::os::unix::fs::symlink(helm_3, home.join("3")).unwrap();
        let mut config: Value = serde_json::from_slice(&fs::read(&team.kubeconfig).unwrap()).unwrap();
        config["contexts"][0]["context"]["namespace"] = team.namespace.clone().into();
        fs::write(home.join("config"), config.to_string()).unwrap();
        team.request("POST", "/api/v1/namespaces", &json!({"metadata": {"name": team.namespace}})).unwrap();
        HAS_CRD.get_or_init(|| {
            team.ok(&format!(
                "echo '---\n{CRD}' | kubectl apply -f -; until kubectl explain ovens; do sleep 0.2; done"
            ));
        });
        Some(team)
    }

    pub(crate) fn write(&self, objects: &str) {
        fs::write(self.folder.path().join("chart/templates/all.yaml"), format!("---\n{objects}")).unwrap();
    }

    /// Runs a script, in which `3/helm` is Helm 3.
    pub(crate) fn run(&self, script: &str) -> Output {
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(self.folder.path()).env_clear().env("PATH", tools::path());
        shell
            .env("HOME", self.kubeconfig.parent().unwrap())
            .env("KUBECONFIG", "config")
            .env("NAMESPACE", &self.namespace)
            .output()
            .unwrap()
    }

    #[track_caller]
    pub(crate) fn ok(&self, script: &str) {
        let output = self.run(script);
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
    }

    /// Returns what a command would apply, or `None` if Helm's own dry run fails. It is rendered twice if it `generates` values.
    pub(crate) fn proposal(&self, command: &str, generates: bool) -> Option<Proposal> {
        let line = line_of(command);
        let dry_run = || {
            Some(self.run(&line.dry_run().join(" ")))
                .filter(|run| run.status.success())
                .map(|run| String::from_utf8(run.stdout).unwrap())
        };
        if line.program() == Program::Helm {
            let first = dry_run()?;
            return Some(
                line.helm_proposal([&first, &if generates { dry_run()? } else { first.clone() }], "").unwrap(),
            );
        }
        let objects =
            read_objects(&fs::read_to_string(self.folder.path().join("chart/templates/all.yaml")).unwrap(), "all.yaml")
                .unwrap();
        Some(line.kubectl_proposal(objects, &self.namespace, line.prunes().then(dry_run).flatten().as_deref()).unwrap())
    }

    pub(crate) fn forecast(&self, command: &str) -> Forecast {
        let server = As(self, line_of(command).connection(|_| None).as_user);
        let mut proposal = self.proposal(command, true).unwrap();
        let render = |values: String| -> BoxFuture<'_, _> {
            let output = self.run(&format!("echo '{values}' | {}", line_of(command).dry_run_with_values().join(" ")));
            Box::pin(async { String::from_utf8(output.stdout).ok() })
        };
        self.runtime.block_on(proposal.try_values(&server, &render)).unwrap();
        self.runtime.block_on(proposal.on_cluster(&server)).unwrap()
    }

    /// Sends a request as the admin, and returns the object unless that fails.
    pub(crate) fn request(&self, method: &str, path: &str, body: &Value) -> Option<Value> {
        let head = http::Request::builder().method(method).uri(path).header("content-type", "application/json");
        self.runtime.block_on(self.client.request(head.body(body.to_string().into_bytes()).unwrap())).ok()
    }
}

/// Adds the files or the chart to a command.
pub(crate) fn whole(command: &str) -> String {
    format!("{command} {}", if command.starts_with("kubectl") { "-f chart/templates" } else { "shop chart" })
}

fn line_of(command: &str) -> CommandLine {
    CommandLine::parse(whole(command).split_whitespace().map(str::to_owned).collect()).unwrap()
}

impl Server for As<'_> {
    fn url(&self) -> String {
        "the test's server".into()
    }

    fn send<'a>(&'a self, _: &'a Request) -> BoxFuture<'a, Result<(u16, Vec<u8>), String>> {
        panic!("the warnings would be lost")
    }

    fn exchange<'a>(&'a self, request: &'a Request) -> BoxFuture<'a, Result<Response, String>> {
        let mut head = http::Request::builder()
            .method(request.method)
            .uri(&request.path)
            .header("content-type", request.content_type);
        if let Some(user) = &self.1 {
            head = head.header("impersonate-user", user);
        }
        Box::pin(async move {
            if request.method != "GET"
                && self.0.busy_for.try_update(Ordering::Relaxed, Ordering::Relaxed, |left| left.checked_sub(1)).is_ok()
            {
                return Ok(Response::new(429, Vec::new(), []));
            }
            let (head, body) =
                self.0.client.send(head.body(request.body.clone().into()).unwrap()).await.unwrap().into_parts();
            let body = body.collect_bytes().await.unwrap().into();
            Ok(Response::new(
                head.status.as_u16(),
                body,
                head.headers.iter().map(|(name, value)| (name.as_str(), value.to_str().unwrap())),
            ))
        })
    }
}
