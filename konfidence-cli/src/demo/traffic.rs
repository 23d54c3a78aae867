//! A request that follows a stage's HTTPRoute to its backend. The simulated Gateway itself carries no traffic.

use http::Request;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, ListParams};
use kube::{Api, Client, Config};

use crate::failure::Failure;
use crate::simulate::gateway;

/// Sends a request to the backend that the route of a stage names now, and returns the vector that answers.
pub(super) async fn answering_vector(client: &Client, namespace: &str, stage: &str) -> Result<String, Failure> {
    let lacks = |what: &str| Failure::Other(format!("the route of stage {stage} has no {what}; this is a bug"));
    let routes = ApiResource::from_gvk(&GroupVersionKind::gvk(gateway::GROUP, "v1", "HTTPRoute"));
    let routes = Api::<DynamicObject>::namespaced_with(client.clone(), namespace, &routes);
    let route = routes.get(&format!("konfidence-stage-{stage}")).await?;
    let rule = &route.data["spec"]["rules"][0];
    let path = rule["matches"][0]["path"]["value"].as_str().ok_or_else(|| lacks("path"))?;
    let service = rule["backendRefs"][0]["name"].as_str().ok_or_else(|| lacks("backend"))?;

    let of_service = ListParams::default().labels(&format!("kubernetes.io/service-name={service}"));
    let slices = Api::<EndpointSlice>::namespaced(client.clone(), namespace).list(&of_service).await?;
    let port = slices.iter().find_map(|slice| slice.ports.as_ref()?.first()?.port).ok_or_else(|| lacks("endpoint"))?;

    // The simulated deployer listens on loopback.
    let backend = Client::try_from(Config::new(format!("http://127.0.0.1:{port}").parse().map_err(Failure::other)?))?;
    let answer = backend.request_text(Request::get(path).body(Vec::new()).map_err(Failure::other)?).await?;
    answer.lines().find_map(|line| line.strip_prefix("vector: ")).map(str::to_owned).ok_or_else(|| lacks("answer"))
}
