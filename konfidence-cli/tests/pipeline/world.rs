//! An API server with the controllers, a registry, and a shell in the namespace `shop`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, thread};

use konfidence_kube::access::{Access, Choice};
use konfidence_sdk_pipeline::application_name;
use kube::Client;
use real_apiserver::registry::{Clients, Distribution, Options};
use real_apiserver::tools;
use serde_json::Value;
use tokio::runtime::Runtime;
use tokio::time::{Duration, Instant};

use crate::support::{DEADLINE, Dev, PATIENT, konfidence, run};

pub(crate) const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");

pub(crate) fn has_programs() -> bool {
    tools::has(&["helm", "kubectl", "cosign", "oras", "docker-registry"], "promotion pipelines")
}

/// Starts `konfidence dev` with the simulated Argo CD, so that it finds `helm`.
pub(crate) fn dev(arguments: &[&str]) -> Dev {
    let mut command = konfidence();
    command.env("PATH", tools::path());
    Dev::start_by(command, &[&["--simulate-argocd", "--registry-qps=1000"], arguments].concat())
}

/// Returns a bash that finds `konfidence`, in the home of `clients`.
pub(crate) fn shell(clients: &Clients, kubeconfig: &Path, script: &str) -> Command {
    let programs = Path::new(env!("CARGO_BIN_EXE_konfidence")).parent().unwrap().to_owned();
    let mut bash = clients.command("bash");
    bash.env("PATH", env::join_paths([programs].into_iter().chain(env::split_paths(&tools::path()))).unwrap());
    bash.env("KUBECONFIG", kubeconfig).env("ROOT", ROOT).args(["-eo", "pipefail", "-c", &format!("{PATIENT}{script}")]);
    bash
}

pub(crate) struct World {
    pub(crate) runtime: Runtime,
    pub(crate) client: Client,
    pub(crate) clients: Clients,
    pub(crate) registry: Distribution,
    kubeconfig: PathBuf,
}

impl World {
    /// Starts a registry, makes it the default Registry, and gives the namespace `shop` its Cluster.
    pub(crate) fn on(kubeconfig: &Path, options: Options) -> Self {
        let has_tls = options.has_tls;
        let (runtime, registry) = (Runtime::new().unwrap(), Distribution::start(options).unwrap());
        let (clients, choice) =
            (registry.clients(), Choice { kubeconfig: Some(kubeconfig.into()), ..Choice::default() });
        let client = runtime.block_on(async { Access::find(&choice).unwrap().connect("test").unwrap() });
        let world = Self { runtime, client, kubeconfig: clients.home().join("kubeconfig"), clients, registry };
        fs::copy(kubeconfig, &world.kubeconfig).unwrap();
        world.sh("kubectl config set-context --current --namespace shop
            kubectl create namespace shop
            kubectl apply -k $ROOT/examples/local");
        let mut access = "scheme: HTTP";
        if has_tls {
            world.sh("kubectl -n kokumi create secret generic access --from-file=.dockerconfigjson=config.json --from-file=ca.crt");
            access = "secretRef: {name: access}, certSecretRef: {name: access}";
        }
        world.apply(&[&format!("Registry kokumi/in-cluster url: 'oci://$HOST', {access}")]);
        world
    }

    pub(crate) fn command(&self, script: &str) -> Command {
        let mut command = shell(&self.clients, &self.kubeconfig, script);
        command.env("HOST", self.registry.host());
        command
    }

    /// Runs a script, in which `$HOST` is the registry and `$ROOT` the repository. Returns its output.
    #[track_caller]
    pub(crate) fn sh(&self, script: &str) -> String {
        run(&mut self.command(script)).ok()
    }

    /// Applies objects that are given as `KIND [NAMESPACE/]NAME MEMBERS-OF-THE-SPEC`.
    #[track_caller]
    pub(crate) fn apply(&self, objects: &[&str]) {
        let document = |object: &&str| {
            let [kind, name, spec] = object.splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{object}") };
            let (namespace, name) = name.split_once('/').unwrap_or(("shop", name));
            let head = format!("apiVersion: delivery.kokumi.dev/v1alpha1, kind: {kind}");
            format!("---\n{{{head}, metadata: {{namespace: {namespace}, name: {name}}}, spec: {{{spec}}}}}\n")
        };
        let text: String = objects.iter().map(document).collect();
        self.clients.write("objects.yaml", text.replace("$HOST", self.registry.host()));
        self.sh("kubectl apply -f objects.yaml");
    }

    /// Pushes the chart of the example under a version.
    pub(crate) fn push_chart(&self, version: &str) {
        self.sh(&format!("helm package $ROOT/examples/promotion-pipeline/chart --version {version}"));
        self.clients.run(&format!("helm push till-{version}.tgz oci://HOST/shop/charts"));
    }

    /// Applies the example, with the chart of [`push_chart`](Self::push_chart) and a soak of two seconds.
    pub(crate) fn apply_example(&self) {
        self.push_chart("1.0.0");
        self.sh("for folder in promotion-pipeline/platform promotion-pipeline; do
            kubectl kustomize $ROOT/examples/$folder | sed \"s,127.0.0.1:5050,$HOST/shop,; s/Seconds: 60/Seconds: 2/\" | kubectl apply -f -
        done");
    }

    /// Returns the object at a path of the API, or null.
    pub(crate) fn read(&self, path: &str) -> Value {
        let request = http::Request::get(path).body(Vec::new()).unwrap();
        self.runtime.block_on(self.client.request(request)).unwrap_or_default()
    }

    /// Returns an object of a pipeline, given as `PLURAL/NAME`, or the Application of an Order as `applications/ORDER`.
    pub(crate) fn get(&self, object: &str) -> Value {
        self.read(&match object.split_once('/') {
            Some(("applications", order)) => {
                format!(
                    "/apis/argoproj.io/v1alpha1/namespaces/argocd/applications/{}",
                    application_name("shop", order, "in-cluster")
                )
            }
            Some(("kitchens", _)) => format!("/apis/delivery.kokumi.dev/v1alpha1/namespaces/kokumi/{object}"),
            _ => format!("/apis/delivery.kokumi.dev/v1alpha1/namespaces/shop/{object}"),
        })
    }

    /// Waits until an object is as expected, and returns it.
    #[track_caller]
    pub(crate) fn until(&self, object: &str, holds: impl Fn(&Value) -> bool) -> Value {
        let began = Instant::now();
        loop {
            let seen = self.get(object);
            if holds(&seen) {
                return seen;
            }
            assert!(began.elapsed() < DEADLINE, "{object} stays at {:#}", seen["status"]);
            thread::sleep(Duration::from_millis(100));
        }
    }

    /// Waits until a condition, given as `TYPE=REASON`, has a message with `part`.
    #[track_caller]
    pub(crate) fn until_reason(&self, object: &str, condition: &str, part: &str) -> Value {
        let (type_, reason) = condition.split_once('=').unwrap();
        let is_it = |it: &Value| it["type"] == type_ && it["reason"] == reason && text(&it["message"]).contains(part);
        self.until(object, |it| it["status"]["conditions"].as_array().is_some_and(|all| all.iter().any(is_it)))
    }

    /// Waits until the newest entry of a stage is of this sequence and has the member `field`, and returns the entry.
    #[track_caller]
    pub(crate) fn until_entry(&self, order: &str, sequence: u64, field: &str) -> Value {
        let newest = |serving: &Value| serving["status"]["history"][0].clone();
        newest(&self.until(&format!("servings/{order}"), |it| {
            newest(it)["sequence"] == sequence && !newest(it)[field].is_null()
        }))
    }
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
