//! Traefik as both Gateways of `docs/routing/reference.md`, in a [network namespace](crate::network).

use std::fs;
use std::path::Path;
use std::time::Duration;

use tempfile::NamedTempFile;

use crate::network::{self, ADDRESS};
use crate::process::Supervised;
use crate::{Error, tools};

/// The address of the edge, with the port of the guide.
pub const EDGE: &str = "127.0.0.1:8000";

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

/// A running Traefik. It stops with this value.
#[derive(Debug)]
pub struct Traefik {
    _process: Supervised,
    _log: NamedTempFile,
}

impl Traefik {
    /// Starts it. It applies a new configuration at most once in `throttle`.
    pub fn start(kubeconfig: &Path, throttle: Duration) -> Result<Self, Error> {
        if !network::is_entered() {
            return Err(Error::Start("Traefik has fixed ports, so it starts only in a network namespace".to_owned()));
        }
        let arguments = [
            "-i",
            &format!("PATH={}", tools::path().display()),
            &format!("KUBECONFIG={}", kubeconfig.display()),
            "traefik",
            "--global.checknewversion=false",
            "--global.sendanonymoususage=false",
            "--providers.kubernetesgateway=true",
            &format!("--providers.providersthrottleduration={}ms", throttle.as_millis()),
            &format!("--entrypoints.edge.address={EDGE}"),
            &format!("--entrypoints.inner.address={ADDRESS}:8001"),
        ];
        let log = NamedTempFile::new().map_err(Error::file("create the log of Traefik"))?;
        Ok(Self {
            _process: Supervised::start(Path::new("env"), &arguments.map(str::to_owned), log.path())?,
            _log: log,
        })
    }
}

/// Returns the manifests of the guides in `docs/routing`, with which the stage dev of `examples/three-stages` is deployed
/// by the template `flux` and served as `dev.bakery.example`.
pub fn manifests() -> Result<String, Error> {
    let mut manifests = vec![CLUSTER.replace("ADDRESS", ADDRESS)];
    for page in ["reference.md", "guide.md"] {
        let path = format!("{}/../../docs/routing/{page}", env!("CARGO_MANIFEST_DIR"));
        let page = fs::read_to_string(&path).map_err(Error::file(format!("read {path}")))?;
        let blocks = page.split("```").filter_map(|block| block.strip_prefix("yaml\n"));
        // These two are for Argo CD, and for a deployer of one's own.
        let is_for_flux = |block: &str| !block.contains("AppProject") && !block.contains("vectordeployments/status");
        manifests
            .extend(blocks.filter(|block| block.starts_with("apiVersion:") && is_for_flux(block)).map(str::to_owned));
    }
    Ok(manifests.join("---\n"))
}
