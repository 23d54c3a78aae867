//! The programs of a test, set up as the guides say.

use std::fs;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::Duration;

use kube::Client;
use real_apiserver::registry::{Distribution, Login, Options};
use real_apiserver::traefik::{self, Traefik};
use tokio::time::{Instant, sleep};

use crate::routing::cluster::{Cluster, Container, Pod, Shell, TIMEOUT, documented_in};

pub(crate) const SYSTEM: &str = "konfidence-system";
const DEPLOYMENT: &str = "konfidence-controllers";
const HOOK_TOKEN: &str = "ring-ring";

/// How long Traefik may stay blind after a restart of the API server. Its client waits up to a minute before it watches again, and
/// up to another before it lists, and the restart itself takes up to a third on a busy machine.
const RECOVERY: Duration = Duration::from_mins(3);

/// Polls until the condition holds. Any wait may include such a restart.
pub(crate) async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + TIMEOUT + RECOVERY;
    while !holds().await {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        sleep(Duration::from_millis(50)).await;
    }
}

pub(crate) struct World {
    /// It wants a login, and notifies the controllers.
    pub(crate) registry: Distribution,
    pub(crate) admin: Client,
    /// That with which the controllers start; at first the one of their service account.
    pub(crate) kubeconfig: PathBuf,
    container: Container,
    controllers: Mutex<Option<Pod>>,
    _traefik: Traefik,
    pub(crate) cluster: Cluster,
}

impl World {
    /// Starts the servers and installs the chart. The controllers do not run yet.
    pub(crate) async fn start(definitions: &str) -> Self {
        let cluster = Cluster::start().unwrap();
        let (shell, folder) = (&cluster.shell, cluster.shell.0.path());
        shell.run(&format!("kubectl apply --server-side -f {}", definitions.replace(':', " -f ")));
        let traefik = Traefik::start(&folder.join("admin"), Duration::from_millis(200)).unwrap();
        let hook = Some(("http://127.0.0.1:8081".to_owned(), HOOK_TOKEN.to_owned()));
        let registry = Distribution::start(Options { login: Login::Password, hook, ..Options::default() }).unwrap();
        fs::write(folder.join("login"), registry.docker_config().to_string()).unwrap();
        let login = documented_in("routing/reference.md", "extraEnv:").replace("registry.example", registry.host());
        fs::write(folder.join("login.yaml"), login).unwrap();
        shell.run(&format!(
            "for name in {SYSTEM} kratix-platform-system kokumi argocd; do kubectl create namespace $name; done
            kubectl -n {SYSTEM} create secret generic registry-login --from-file .dockerconfigjson=$T/login
            kubectl -n {SYSTEM} create secret generic hook --from-literal token={HOOK_TOKEN}
            helm -n {SYSTEM} install konfidence deploy/chart -f $T/login.yaml -f konfidence-controllers/tests/routing/values.yaml"
        ));
        // A killed leader's lease would hold up its successor for 15 seconds at least.
        let mut container = cluster.container(SYSTEM, DEPLOYMENT);
        *container.arguments.iter_mut().find(|it| *it == "--leader-elect=true").unwrap() =
            "--leader-elect=false".into();
        let (kubeconfig, admin) = (cluster.account(SYSTEM, DEPLOYMENT), cluster.client("admin+system:masters").await);
        Self { registry, admin, kubeconfig, container, controllers: Mutex::default(), _traefik: traefik, cluster }
    }

    /// Starts the controllers, and declares `examples/three-stages` with Gateways and a deployer for dev and test.
    pub(crate) async fn declare(&self) {
        let (shell, controllers) = (self.shell(), self.container.start(&self.kubeconfig).await);
        self.cluster.await_probes(&controllers).await;
        *self.controllers.lock().unwrap() = Some(controllers);
        // It fails until the Landscapes have their namespaces.
        shell.until("kubectl apply -f examples/three-stages -f examples/deployer", "").await;
        fs::write(shell.0.path().join("guide.yaml"), traefik::manifests().unwrap()).unwrap();
        shell.run(
            "kubectl apply --validate=strict -f $T/guide.yaml
            kubectl -n edge get httproute bakery-dev -o json | sed 's/dev/test/' | kubectl create -f -",
        );
    }

    pub(crate) fn shell(&self) -> &Shell {
        &self.cluster.shell
    }

    pub(crate) fn metrics(&self) -> String {
        self.shell().run(&self.controllers.lock().unwrap().as_ref().unwrap().get("/metrics"))
    }

    pub(crate) async fn kill_controllers(&self) {
        let controllers = self.controllers.lock().unwrap().take().unwrap();
        controllers.kill().await;
    }

    pub(crate) async fn start_controllers(&self) {
        let controllers = self.container.start(&self.kubeconfig).await;
        *self.controllers.lock().unwrap() = Some(controllers);
    }
}
