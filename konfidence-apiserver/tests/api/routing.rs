//! Services and `EndpointSlices`. They differ from those of kube-apiserver on purpose, so they are not compared with it.

use serde_json::{Value, json};

use crate::support::{get, json_request, send, server};

const SERVICES: &str = "/api/v1/namespaces/default/services";
const SLICES: &str = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";

fn service(ports: &Value) -> Value {
    json!({"metadata": {"name": "shop"}, "spec": {"ports": ports}})
}

fn slice(service: &str) -> Value {
    json!({"metadata": {"name": service, "labels": {"kubernetes.io/service-name": service}}, "addressType": "IPv4",
        "endpoints": [{"addresses": ["127.0.0.1"]}], "ports": [{"port": 8080}]})
}

#[tokio::test]
async fn r86_a_service_gets_defaults_and_no_address() {
    let server = server();
    let ports =
        json!([{"name": "http", "port": 80}, {"name": "dns", "port": 53, "protocol": "UDP", "targetPort": "dns"}]);
    let created = json_request(&server, "POST", SERVICES, &service(&ports)).await;
    assert_eq!(created.code, 201, "{}", created.body);
    let http = json!({"name": "http", "port": 80, "protocol": "TCP", "targetPort": 80});
    let stored = get(&server, &format!("{SERVICES}/shop")).await.body;
    assert_eq!(stored["spec"], json!({"type": "ClusterIP", "ports": [http, ports[1]]}));
    assert_eq!(get(&server, SLICES).await.body["items"], json!([]));
}

#[tokio::test]
async fn r86_loopback_endpoints_are_listed_by_service() {
    let server = server();
    for service in ["shop", "oven"] {
        assert_eq!(json_request(&server, "POST", SLICES, &slice(service)).await.code, 201);
    }
    let listed = get(&server, &format!("{SLICES}?labelSelector=kubernetes.io/service-name%3Dshop")).await.body;
    assert_eq!(listed["items"].as_array().map(Vec::len), Some(1));
    assert_eq!(listed["items"][0]["metadata"]["name"], "shop");
    assert_eq!(listed["items"][0]["ports"], json!([{"name": "", "port": 8080, "protocol": "TCP"}]));
}

#[tokio::test]
async fn unusable_ports_are_refused() {
    let server = server();
    for (ports, field) in [
        (json!([]), "spec.ports: Required"),
        (json!([{"name": "http"}]), "spec.ports[0].port"),
        (json!([{"port": 65536}]), "spec.ports[0].port"),
        (json!([{"port": 80, "protocol": "HTTP"}]), "spec.ports[0].protocol"),
    ] {
        let refused = json_request(&server, "POST", SERVICES, &service(&ports)).await;
        assert!(refused.code == 422 && refused.message().contains(field), "{ports}: {}", refused.body);
    }
}

#[tokio::test]
async fn a_strategic_patch_merges_only_the_ports_of_a_service() {
    let server = server();
    json_request(&server, "POST", SERVICES, &service(&json!([{"name": "http", "port": 80}]))).await;
    json_request(&server, "POST", SLICES, &slice("shop")).await;
    let strategic = [("content-type", "application/strategic-merge-patch+json")];
    let ports = json!({"ports": [{"name": "admin", "port": 81}]});
    let patch = json!({"spec": ports}).to_string();
    let service = send(&server, "PATCH", &format!("{SERVICES}/shop"), &strategic, patch).await.body;
    assert_eq!(service["spec"]["ports"].as_array().map(Vec::len), Some(2), "{service}");
    let slice = send(&server, "PATCH", &format!("{SLICES}/shop"), &strategic, ports.to_string()).await.body;
    assert_eq!(slice["ports"], json!([{"name": "admin", "port": 81, "protocol": "TCP"}]));
}
