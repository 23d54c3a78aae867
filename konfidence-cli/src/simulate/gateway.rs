//! An implementation of the Gateway API that accepts every route on an existing Gateway, and carries no traffic.

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use kube::ResourceExt;
use kube::api::{ApiResource, DynamicObject};
use serde_json::{Value, json};

use super::{Simulated, kind};
use crate::failure::Failure;

/// API group of the Gateway API.
pub(crate) const GROUP: &str = "gateway.networking.k8s.io";
/// `controllerName` of the classes that the simulator creates.
const CONTROLLER: &str = "konfidence.cloud/simulated-gateway";

/// Returns the kinds of classes, Gateways and routes.
pub(super) fn watched() -> [ApiResource; 3] {
    [("GatewayClass", "gatewayclasses"), ("Gateway", "gateways"), ("HTTPRoute", "httproutes")]
        .map(|(name, plural)| kind(GROUP, "v1", name, plural))
}

/// Returns definitions that accept any content, for the kinds that the two hops of a stage need.
pub(crate) fn definitions() -> impl Iterator<Item = CustomResourceDefinition> {
    watched().into_iter().chain([kind(GROUP, "v1", "ReferenceGrant", "referencegrants")]).filter_map(|resource| {
        let version = |name| {
            json!({"name": name, "served": true, "storage": name == "v1", "subresources": {"status": {}},
                "schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}})
        };
        let definition = json!({
            "metadata": {
                "name": format!("{}.{GROUP}", resource.plural),
                "annotations": {"api-approved.kubernetes.io": "unapproved, simulated by konfidence dev"},
            },
            "spec": {
                "group": GROUP,
                "scope": if resource.kind == "GatewayClass" { "Cluster" } else { "Namespaced" },
                "names": {"kind": resource.kind, "plural": resource.plural},
                "versions": [version("v1"), version("v1beta1")],
            },
        });
        serde_json::from_value(definition).ok()
    })
}

/// Creates the classes that Gateways name, and reports on every Gateway and route whose report is not current.
pub(super) async fn pass(cluster: &Simulated) -> Result<(), Failure> {
    let [class_kind, gateway_kind, route_kind] = watched();
    let (classes, gateways) = (cluster.list(&class_kind).await?, cluster.list(&gateway_kind).await?);
    let mut outcome = Ok(());
    // Only reports with the `controllerName` of the Gateway's class count (R46).
    for gateway in gateways.iter().filter(|gateway| controller(gateway, &classes).is_none()) {
        let name = gateway.data["spec"]["gatewayClassName"].as_str().unwrap_or_default();
        if crate::name::object(name).is_ok() {
            let class = json!({"metadata": {"name": name}, "spec": {"controllerName": CONTROLLER}});
            outcome = outcome.and(cluster.apply(&class_kind, class).await);
        }
    }
    for gateway in &gateways {
        let before = &gateway.data["status"]["conditions"];
        let conditions = cluster.conditions(gateway, before, ["Accepted", "Programmed"], "the Gateway is simulated");
        if conditions != *before {
            outcome = outcome.and(cluster.report(&gateway_kind, gateway, json!({"conditions": conditions})).await);
        }
    }
    for route in cluster.list(&route_kind).await? {
        let before = items(&route.data["status"]["parents"]);
        let report = |parent: &Value| {
            let controller = controller(gateways.iter().find(|gateway| is_parent(gateway, parent, &route))?, &classes)?;
            let before =
                before.iter().find(|it| it["parentRef"] == *parent).map_or(&Value::Null, |it| &it["conditions"]);
            let conditions =
                cluster.conditions(&route, before, ["Accepted", "ResolvedRefs"], "the Gateway is simulated");
            Some(json!({"parentRef": parent, "controllerName": controller, "conditions": conditions}))
        };
        let parents: Vec<_> = items(&route.data["spec"]["parentRefs"]).iter().filter_map(report).collect();
        if parents != before {
            outcome = outcome.and(cluster.report(&route_kind, &route, json!({"parents": parents})).await);
        }
    }
    outcome
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn controller<'a>(gateway: &DynamicObject, classes: &'a [DynamicObject]) -> Option<&'a str> {
    let class = classes.iter().find(|class| gateway.data["spec"]["gatewayClassName"] == class.name_any())?;
    class.data["spec"]["controllerName"].as_str()
}

fn is_parent(gateway: &DynamicObject, parent: &Value, route: &DynamicObject) -> bool {
    parent["kind"].as_str().is_none_or(|kind| kind == "Gateway")
        && parent["name"] == gateway.name_any()
        && parent["namespace"].as_str().or(route.metadata.namespace.as_deref()) == gateway.metadata.namespace.as_deref()
}
