//! A deployer in full mode (R6) whose workload is a web server in this process, one for each VectorDeployment.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::Ipv4Addr;

use axum::Router;
use http::HeaderMap;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use konfidence_sdk_core::naming::fnv;
use konfidence_types::delivery::APPLICATION_TYPE;
use kube::ResourceExt;
use kube::api::{ApiResource, DynamicObject};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{Simulated, kind};
use crate::failure::Failure;

pub(super) fn deployments() -> ApiResource {
    kind("konfidence.cloud", "v1alpha1", "VectorDeployment", "vectordeployments")
}

pub(super) fn targets() -> ApiResource {
    kind("konfidence.cloud", "v1alpha1", "DeploymentTarget", "deploymenttargets")
}

pub(super) fn is_for_application(target: &DynamicObject) -> bool {
    target.data["spec"]["type"] == APPLICATION_TYPE
}

/// The running backends, by the uid of their VectorDeployment. A backend stops when its guard is dropped.
#[derive(Default)]
pub(super) struct Deployer(HashMap<String, DropGuard>);

impl Deployer {
    /// Stops the backends whose VectorDeployment is gone, and deploys the new ones.
    pub(super) async fn pass(&mut self, cluster: &Simulated) -> Result<(), Failure> {
        let (mut listed, targets) = (cluster.list(&deployments()).await?, cluster.list(&targets()).await?);
        listed.retain(|it| {
            !targets.iter().any(|target| is_for_application(target) && target.namespace() == it.namespace())
        });
        let by_uid: HashMap<_, _> = listed.iter().map(|it| (it.uid().unwrap_or_default(), it)).collect();
        self.0.retain(|uid, _| by_uid.contains_key(uid));
        let mut outcome = Ok(());
        for (uid, deployment) in by_uid {
            // One that fails does not hold up the others.
            outcome = outcome.and(self.deploy(cluster, uid, deployment).await);
        }
        outcome
    }

    async fn deploy(&mut self, cluster: &Simulated, uid: String, deployment: &DynamicObject) -> Result<(), Failure> {
        // A vector id may be too long for the name of a Service.
        let (namespace, name) = (deployment.namespace(), format!("app-{}", fnv(&uid, 13)));
        let ports = json!([{"name": "http", "port": 80, "protocol": "TCP"}]);
        if let Entry::Vacant(entry) = self.0.entry(uid) {
            // After a restart on a data directory the objects exist, and only the port of the endpoint changes.
            let (port, backend) = start(deployment).await?;
            let mut metadata = json!({"namespace": namespace, "name": name, "ownerReferences": [owner(deployment)]});
            let service = json!({"metadata": metadata, "spec": {"ports": ports}});
            cluster.apply(&ApiResource::erase::<Service>(&()), service).await?;
            metadata["labels"] = json!({"kubernetes.io/service-name": name});
            let slice = json!({
                "metadata": metadata,
                "addressType": "IPv4",
                // Traefik takes an endpoint without `ready` for not ready.
                "endpoints": [{"addresses": [Ipv4Addr::LOCALHOST], "conditions": {"ready": true}}],
                "ports": [{"name": "http", "port": port}],
            });
            cluster.apply(&ApiResource::erase::<EndpointSlice>(&()), slice).await?;
            entry.insert(backend);
        }
        // R11. A user who then writes `Ready=False`, to see what follows, is not overruled.
        if !deployment.data["status"]["deploymentResults"].is_null() {
            return Ok(());
        }
        let spec =
            json!({"Namespace": namespace, "K8sName": name, "ServicePorts": ports, "Ingress": {"Enabled": true}});
        let message = "the simulated deployer runs the vector";
        let status = json!({
            "conditions": cluster.conditions(deployment, &Value::Null, ["VectorDeployed", "Ready"], message),
            "deploymentResults": {"default": [{"name": "app", "type": "http-k8s-service", "spec": spec}]},
        });
        cluster.report(&deployments(), deployment, status).await
    }
}

fn owner(deployment: &DynamicObject) -> Value {
    let ApiResource { api_version, kind, .. } = deployments();
    let (name, uid) = (deployment.name_any(), deployment.uid());
    json!({"apiVersion": api_version, "kind": kind, "name": name, "uid": uid, "controller": true})
}

/// Starts a web server on a free loopback port. Dropping the guard closes the port and all idle connections.
async fn start(deployment: &DynamicObject) -> Result<(u16, DropGuard), Failure> {
    let name = deployment.name_any();
    let failed =
        |error| Failure::Other(format!("cannot listen on a loopback port for VectorDeployment {name}: {error}"));
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.map_err(failed)?;
    let port = listener.local_addr().map_err(failed)?.port();
    let vector = deployment.data["spec"]["vector"].as_str().unwrap_or_default();
    let identity = format!("vector: {vector}\ndeployment: {name}\n");
    let router = Router::new().fallback(async move |headers: HeaderMap| {
        format!("{identity}{}{}", received(&headers, "x-vector-id"), received(&headers, "x-konfidence-stage"))
    });
    let stop = CancellationToken::new();
    tokio::spawn(axum::serve(listener, router).with_graceful_shutdown(stop.clone().cancelled_owned()).into_future());
    Ok((port, stop.drop_guard()))
}

/// Returns a line with all values of a header, so that a forged one that got through would show.
fn received(headers: &HeaderMap, name: &str) -> String {
    let values: Vec<_> =
        headers.get_all(name).iter().map(|value| value.as_bytes().escape_ascii().to_string()).collect();
    format!("{name}: {}\n", values.join(", "))
}
