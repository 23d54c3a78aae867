//! The switch of the domain `assembly`, and what it opens.

use konfidence_sdk::registry::MemoryRegistry;
use serde_json::{Value, json};

use crate::chart::cluster::{Cluster, Shell, has};
use crate::chart::monitoring::assert_own_queries_match;

#[test]
fn a107_only_assembly_opens_secrets_registries_and_the_hook() {
    if !has(&["helm"]) {
        return;
    }
    let render =
        |values: &str| Shell::new().run(&format!("helm template k deploy/chart --set layout=separate,{values}"));
    let values = "domains.assembly.hook.tokenSecret=token,domains.assembly.assembleByDefault=true,\
        'registries.hosts={a.example,*.b.example}','registries.ports={5000}'";
    let off = render(values);
    assert!(["- secrets", "\"secrets\"", "--hook", "--registr", "port: 53"].iter().all(|word| !off.contains(word)));

    let objects: Vec<Value> =
        serde_saphyr::from_multiple(&render(&format!("{values},domains.assembly.enabled=true"))).unwrap();
    let spec = |kind: &str, name: &str| {
        objects.iter().find(|it| it["kind"] == kind && it["metadata"]["name"] == name).unwrap()["spec"].clone()
    };
    let (deployment, policy) =
        (spec("Deployment", "k-assembly-controller"), spec("NetworkPolicy", "k-assembly-controller-registries"));
    let container = &deployment["template"]["spec"]["containers"][0];
    let flags = [
        "--assemble-by-default=true",
        "--registries=a.example,*.b.example",
        "--registry-qps=20",
        "--hook-listen=0.0.0.0:8081",
        &format!("--hook-token-file={}/token", container["volumeMounts"][0]["mountPath"].as_str().unwrap()),
    ];
    assert_eq!(container["args"].as_array().unwrap()[2..], flags);
    assert_eq!(policy["podSelector"], deployment["selector"]);
    assert_eq!(spec("Service", "k-hook")["selector"], deployment["selector"]["matchLabels"]);
    assert_eq!(policy["ingress"][0]["ports"][0]["port"], container["ports"][1]["containerPort"]);
    assert_eq!([&policy["egress"][0]["ports"][0]["port"], &policy["egress"][1]["ports"][0]["port"]], [53, 5000]);
    assert_eq!(
        spec("Deployment", "k-promotion-controller")["template"]["spec"]["containers"][0]["args"]
            .as_array()
            .unwrap()
            .len(),
        2
    );
}

/// A102, A107
#[tokio::test(flavor = "multi_thread")]
async fn a_namespaced_release_assembles_with_its_own_rights() {
    let Some(cluster) = Cluster::start() else { return };
    let (shell, registry) = (&cluster.shell, MemoryRegistry::new());
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let host = listener.local_addr().unwrap().to_string();
    registry.insert_image(&format!("{host}/web").parse().unwrap(), "latest", "hello");
    tokio::spawn(axum::serve(listener, konfidence_registry::server::router(registry, &host)).into_future());

    let template = json!({
        "apiVersion": "konfidence.cloud/v1alpha1",
        "kind": "VectorTemplate",
        "metadata": {"name": "shop", "annotations": {"konfidence.cloud/mode": "assemble"}},
        "spec": {
            "uploadTarget": format!("http://{host}/vector"),
            "components": [{"name": format!("http://{host}/web:latest")}],
            "credentials": {"ocm": {"refs": [{"name": "login"}]}},
        },
    });
    shell.run(
        r#"kubectl create namespace shop
        kubectl -n shop create secret generic login --from-literal='.dockerconfigjson={"auths": {}}'
        helm -n konfidence-system install konfidence deploy/chart --create-namespace --set 'namespaces={shop}' \
            --set crds.install=true,domains.landscape.enabled=false,domains.assembly.enabled=true"#,
    );
    let pod = cluster.pod("konfidence-system", "konfidence-controllers").await;
    cluster.await_probes(&pod).await;
    shell.until(&format!("kubectl -n shop apply -f - <<< '{template}'"), "").await;
    shell.until("kubectl -n shop get vectortemplate shop", "VectorCreated").await;
    assert_own_queries_match("assembly", &shell.run(&pod.get("/metrics")));
}
