//! The programs of the test, set up as the admin's guide says.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use konfidence_sdk::types::VectorTemplate;
use konfidence_sdk::types::gateway::HttpRoute;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client, ResourceExt};
use real_apiserver::registry::{Distribution, Login, Options};
use real_apiserver::tools;
use serde_json::json;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, Pod, Shell, TIMEOUT};
use crate::flux::Flux;
use crate::tripwire::Tripwire;

/// The address of the backends and of the inner Gateway. It exists only in the network namespace of the test.
pub(crate) const ADDRESS: &str = "192.0.2.1";
/// The port of the edge in the guide.
pub(crate) const EDGE_PORT: u16 = 8000;
const SYSTEM: &str = "konfidence-system";
const DEPLOYMENT: &str = "konfidence-controllers";

/// What the guide leaves to the cluster: the classes, and the endpoints of the Service that selects the proxy.
const CLUSTER: &str = "
apiVersion: v1
kind: Namespace
metadata: {name: edge}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: edge}, spec: {controllerName: traefik.io/gateway-controller}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: inner}, spec: {controllerName: traefik.io/gateway-controller}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {namespace: bakery-lab, name: konfidence-router, labels: {kubernetes.io/service-name: konfidence-router}}
addressType: IPv4
endpoints: [{addresses: [ADDRESS], conditions: {ready: true}}]
ports: [{name: http, port: 8001}]
";

pub(crate) fn vector(version: usize) -> String {
    format!("registry.example/bakery/menu:{version}")
}

/// Polls until the condition holds.
pub(crate) async fn until(what: &str, holds: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !holds().await {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        sleep(Duration::from_millis(50)).await;
    }
}

/// Returns the manifests on a page of `docs/routing` as one text.
fn manifests_of(page: &str) -> String {
    let page = fs::read_to_string(format!("../docs/routing/{page}")).unwrap();
    let blocks = page.split("```").filter_map(|block| block.strip_prefix("yaml\n"));
    blocks.filter(|block| block.starts_with("apiVersion:")).collect::<Vec<_>>().join("---\n")
}

pub(crate) struct World {
    pub(crate) flux: Flux,
    pub(crate) tripwire: Tripwire,
    pub(crate) registry: Distribution,
    controllers: Option<Pod>,
    admin: Client,
    _traefik: Child,
    cluster: Cluster,
}

impl World {
    pub(crate) async fn start(definitions: &str) -> Self {
        Shell::new().run(&format!("ip link set lo up; ip address add {ADDRESS}/32 dev lo"));
        let cluster = Cluster::start_with(&[&format!("--advertise-address={ADDRESS}")]).unwrap();
        let (shell, folder) = (&cluster.shell, cluster.shell.0.path());
        shell.run(&format!("kubectl apply --server-side -f {}", definitions.replace(':', " -f ")));
        let mut traefik = Command::from(tools::command("traefik"));
        traefik.env("KUBECONFIG", folder.join("admin")).stdin(Stdio::null()).kill_on_drop(true).args([
            "--global.checknewversion=false",
            "--global.sendanonymoususage=false",
            "--providers.kubernetesgateway=true",
            "--providers.providersthrottleduration=200ms",
            "--log.level=FATAL",
            &format!("--entrypoints.edge.address=127.0.0.1:{EDGE_PORT}"),
            &format!("--entrypoints.inner.address={ADDRESS}:8001"),
        ]);
        let traefik = traefik.spawn().unwrap();
        let registry = Distribution::start(Options { login: Login::Password, ..Options::default() }).unwrap();
        fs::write(folder.join("login"), registry.docker_config().to_string()).unwrap();
        let vectors = [
            format!("--registry={}/{{project}}", registry.host()),
            format!("--registry-config={}/login", folder.display()),
        ];
        // A killed leader's lease would hold up its successor for 15 seconds. The drain has to outlast the lag of Traefik.
        let arguments = json!([vectors[0], vectors[1], "--drain-period=15s"]);
        shell.run(&format!(
            "helm -n {SYSTEM} install konfidence deploy/chart --create-namespace \
                --set domains.delivery.enabled=true,domains.deployer.enabled=true \
                --set-json 'extraArgs={arguments}'
            kubectl -n {SYSTEM} get deploy {DEPLOYMENT} -o json |
                sed -E 's/--leader-elect(=true)?/--leader-elect=false/' | kubectl replace -f -"
        ));
        let tripwire = Tripwire::before(&cluster.account(SYSTEM, DEPLOYMENT), folder).await;
        let controllers = cluster.pod_with(SYSTEM, DEPLOYMENT, &tripwire.kubeconfig).await;
        cluster.await_probes(&controllers).await;

        // It fails until the Landscapes have their namespaces.
        shell.until("kubectl apply -f examples/three-stages -f examples/deployer", "").await;
        let guide = [CLUSTER.replace("ADDRESS", ADDRESS), manifests_of("gateway.md"), manifests_of("deployer.md")];
        fs::write(folder.join("guide.yaml"), guide.join("---\n")).unwrap();
        shell.run(
            "kubectl apply --validate=strict -f $T/guide.yaml
            kubectl -n edge get httproute bakery-dev -o json | sed 's/dev/test/' | kubectl create -f -",
        );
        let admin = cluster.client("admin+system:masters").await;
        let flux = Flux::start(admin.clone());
        Self { flux, tripwire, registry, controllers: Some(controllers), admin, _traefik: traefik, cluster }
    }

    pub(crate) fn shell(&self) -> &Shell {
        &self.cluster.shell
    }

    pub(crate) fn controllers(&self) -> &Pod {
        self.controllers.as_ref().unwrap()
    }

    pub(crate) async fn kill_and_restart_controllers(&mut self) {
        self.controllers.take().unwrap().kill().await;
        self.tripwire.reset();
        self.controllers = Some(self.cluster.pod_with(SYSTEM, DEPLOYMENT, &self.tripwire.kubeconfig).await);
    }

    /// Gives the template a new vector, which promotion carries to the stage dev.
    pub(crate) async fn publish(&self, version: usize) {
        let status = Patch::Merge(json!({"status": {"latestVector": vector(version)}}));
        let templates = Api::<VectorTemplate>::namespaced(self.admin.clone(), "bakery");
        templates.patch_status("menu", &PatchParams::default(), &status).await.unwrap();
    }

    /// Waits for the last write of a flip of the stage dev.
    pub(crate) async fn until_route_is_clean(&self, version: usize) {
        let routes = Api::<HttpRoute>::namespaced(self.admin.clone(), "bakery-lab");
        until("the route is clean", async || {
            let route = routes.get("konfidence-stage-dev").await.unwrap();
            route.annotations()["konfidence.cloud/vector"] == vector(version)
                && route.spec.rules[0].backend_refs.len() == 1
        })
        .await;
    }
}
