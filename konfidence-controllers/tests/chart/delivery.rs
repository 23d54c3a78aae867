//! The switches of the domains `delivery` and `deployer`.

use crate::cluster::Cluster;
use crate::monitoring::assert_queries_match;

#[tokio::test]
async fn r84_delivery_is_installed_only_when_it_is_turned_on() {
    let Some(cluster) = Cluster::start() else { return };
    let (shell, helm) = (&cluster.shell, "helm -n konfidence-system");
    shell.run(&format!("{helm} install konfidence deploy/chart --create-namespace"));
    shell.fails("kubectl get crd vectordeployments.konfidence.cloud", "NotFound");
    let upgrade = format!("{helm} upgrade konfidence deploy/chart --set domains.deployer.enabled=true");
    shell.fails(&upgrade, "set domains.delivery.enabled=true");
    let upgrade = upgrade + ",domains.delivery.enabled=true";
    shell.fails(&format!("{upgrade},domains.landscape.enabled=false,'namespaces={{bakery}}'"), "cannot be limited");

    // This server has no Gateway API, Flux or Argo CD, which must not keep the controllers from becoming ready.
    shell.run(&upgrade);
    let pod = cluster.pod("konfidence-system", "konfidence-controllers").await;
    cluster.await_probes(&pod).await;
    cluster.declare("bakery").await;
    shell.until("kubectl -n bakery-lab get vectordeployments -o jsonpath={..spec.vector}", "menu:1").await;
    assert_queries_match("deployer", &shell.run(&pod.get("/metrics")));
}
