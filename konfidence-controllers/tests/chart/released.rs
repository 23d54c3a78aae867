//! An installation of the last release is upgraded, and gets the new domains one by one, as `docs/upgrading.md` says.
//!
//! Its objects are those that the controllers of b2e6254 wrote, with their uids and statuses: two promotions wait for
//! approval, and an upgrade run has one resource left. etcd's history shows what is written to them afterwards.

use std::collections::BTreeSet;
use std::fs;
use std::sync::mpsc::{self, Receiver};

use konfidence_kube::store::KubeStore;
use konfidence_sdk::promotion::Promotions;
use konfidence_sdk::store::Key;
use konfidence_sdk_sim::kratix;
use real_apiserver::definitions::{Definitions, FLUX_KUSTOMIZE, FLUX_SOURCE};
use real_apiserver::etcd::{self, Write};
use real_apiserver::tools;
use serde_json::{Value, json};

use crate::chart::cluster::{Cluster, Pod, TIMEOUT, documented_in};
use crate::chart::monitoring::assert_queries_match;

const HELM: &str = "helm -n konfidence-system";
const VECTOR: &str = "registry.example/bakery//menu:1.0.0";

/// R84
#[tokio::test]
async fn an_upgrade_and_new_domains_lose_nothing_and_start_nothing() {
    let flux = match [FLUX_SOURCE, FLUX_KUSTOMIZE].map(Definitions::fetch) {
        [Ok(source), Ok(kustomize)] => format!("-f {} -f {}", source.display(), kustomize.display()),
        [Err(error), _] | [_, Err(error)] => return tools::skip(&format!("the upgrade of a release: {error}")),
    };
    let Some(cluster) = Cluster::start() else { return };
    let (shell, mut it) = (&cluster.shell, Installation::released(&cluster).await);

    it.upgrade("--set image.tag", "landscape").await;
    it.expect(&[]);
    shell.fails("kubectl get crd vectordeployments.konfidence.cloud", "NotFound");
    let deployer = format!("{HELM} upgrade konfidence deploy/chart --set domains.deployer.enabled=true");
    shell.fails(&deployer, "set domains.delivery.enabled=true");
    let confined = ",domains.delivery.enabled=true,domains.landscape.enabled=false,'namespaces={bakery}'";
    shell.fails(&(deployer + confined), "cannot be limited");

    // From here on, the upgrade of a resource is under way.
    shell.run(r#"kubectl patch upgraderun monday --type merge -p '{"spec": {"approvals": [{"group": "factory", "approver": "admin"}]}}'"#);
    shell.until("kubectl -n factory get resourcebinding line-1 -o jsonpath={.spec.version}", "v2.0.0").await;

    // This server has no Gateway API, Flux or Argo CD, which must not keep the controllers from becoming ready.
    it.upgrade("domains.assembly.enabled", "assembly").await;
    it.expect(&["ResourceBinding line-1 spec", "UpgradeRun monday spec"]);
    it.upgrade("domains.delivery.enabled", "delivery").await;
    let deployments = "kubectl get vectordeployments -A -o jsonpath={..spec.vector}";
    shell.until(deployments, &format!("{VECTOR} {VECTOR}")).await;
    it.upgrade("domains.deployer.enabled", "deployer").await;
    shell.run(&format!("kubectl apply --server-side {flux} -f examples/deployer/flux.yaml"));
    it.upgrade("domains.pipeline.enabled", "pipeline-platform").await;
    shell.until("kubectl -n kokumi get kitchen default -o jsonpath={..reason}", "KeyReady").await;
    shell.until("kubectl -n kokumi get clusters.delivery.kokumi.dev", "in-cluster").await;
    it.expect(&[
        "Cluster in-cluster created",
        "Kitchen default created",
        "StageVersion dev created",
        "StageVersion test created",
        "VectorDeployment dev created",
        "VectorDeployment test created",
    ]);

    // What waited continues when it is asked for, and nothing else does.
    let promotions = Promotions::over(KubeStore::direct(cluster.client("admin+system:masters").await));
    promotions.approve(&Key::new("bakery", "test-to-prod-1"), "admin").await.unwrap();
    shell.until(deployments, &format!("{VECTOR} {VECTOR} {VECTOR}")).await;
    shell.run(&format!("kubectl create -f - <<< '{}'", documented_in("routing/guide.md", "kind: DeploymentTarget")));
    shell.until("kubectl -n bakery-lab get kustomizations -o name | wc -l", "2").await;
    let applied = r#"--subresource status --type merge -p '{"status": {"lastAppliedVersion": "v2.0.0"}}'"#;
    shell.run(&format!("kubectl -n factory patch resourcebinding line-1 {applied}"));
    shell
        .until("kubectl get upgraderun monday -o jsonpath={.status.state}/{.status.completedResources}", "Completed/8")
        .await;
    let pod = it.pod.take().unwrap();
    assert_queries_match("deployer", &shell.run(&pod.get("/metrics")));
    pod.terminate(shell).await;
    it.expect(&[
        "DeploymentTarget services created",
        "Kustomization dev created",
        "Kustomization test created",
        "OCIRepository dev created",
        "OCIRepository test created",
        "Stage prod spec",
        "StageVersion prod created",
        "VectorDeployment prod created",
        "VectorPromotion test-to-prod-1 state",
        "UpgradeRun monday state",
    ]);
    assert_eq!(shell.run("kubectl -n bakery get vectorpromotion dev-to-test-3 -o jsonpath={.status.state}"), "Waiting");
}

struct Installation<'a> {
    cluster: &'a Cluster,
    pod: Option<Pod>,
    writes: Receiver<Write>,
    /// The revision of the last write that was checked.
    revision: u64,
}

impl<'a> Installation<'a> {
    /// Installs the released chart, and stores the released objects straight in etcd: the API would give them new uids.
    async fn released(cluster: &'a Cluster) -> Self {
        let (shell, etcd) = (&cluster.shell, cluster.server().etcd_url());
        let kratix: String = kratix::definitions().iter().map(|it| json!(it).to_string()).collect();
        fs::write(shell.0.path().join("kratix.json"), kratix).unwrap();
        shell.run(&format!(
            "kubectl create -f $T/kratix.json; kubectl create namespace kratix-platform-system
            {HELM} install konfidence tests/released/data/b2e6254/chart.tgz --create-namespace --set domains.upgrade.enabled=true"
        ));
        shell.until("kubectl wait --for condition=Established crds --all", "").await;
        let list: Value = shell.run("tar -xzOf tests/released/data/b2e6254/data.tar.gz objects.json").parse().unwrap();
        let mut objects = list["items"].as_array().unwrap().clone();
        objects.retain(|it| match it["kind"].as_str().unwrap() {
            "CustomResourceDefinition" | "Event" | "Lease" => false,
            "Namespace" => shell.attempt(&format!("kubectl get namespace {}", it["metadata"]["name"])).is_err(),
            _ => true,
        });
        etcd::store(&etcd, &objects).unwrap();

        let (revision, (sender, writes)) = (etcd::revision(&etcd).unwrap(), mpsc::channel());
        let mut all = etcd::writes(&etcd).unwrap().filter(move |write| write.revision > revision);
        std::thread::spawn(move || all.try_for_each(|write| sender.send(write).ok()));
        Self { cluster, pod: None, writes, revision }
    }

    /// Runs the block of the page that has `text`, and replaces the pod as a rolling update does. Waits until the new one
    /// leads `domain` and the old domains, and these have made their decisions.
    async fn upgrade(&mut self, text: &str, domain: &str) {
        let (cluster, shell) = (self.cluster, &self.cluster.shell);
        // If a template were assembled by mistake, its status would show it, and no request would be sent.
        let script =
            documented_in("upgrading.md", text).replace("-values", "-values --set 'registries.hosts={localhost}'");
        shell.run(&script);
        let pod = cluster.pod("konfidence-system", "konfidence-controllers").await;
        cluster.await_probes(&pod).await;
        let metrics = pod.get("/metrics");
        if let Some(old) = self.pod.replace(pod) {
            old.terminate(shell).await;
        }
        shell.until(&metrics, &format!(r#"konfidence_leader{{domain="{domain}"}} 1"#)).await;
        // The release has three configs, two Landscapes, one plan and one template.
        let assembly = (domain == "assembly").then_some((domain, 1));
        for (domain, keys) in [("promotion", 3), ("landscape", 2), ("upgrade", 1)].into_iter().chain(assembly) {
            let passes = format!(r#"/^konfidence_reconciles_total.domain="{domain}"/ {{sum += $2}}"#);
            shell.until(&format!("{metrics} | awk '{passes} END {{exit sum < {keys}}}'"), "").await;
        }
    }

    /// Asserts that exactly these changes were written since the last call.
    #[track_caller]
    fn expect(&mut self, expected: &[&str]) {
        let (last, mut changes) = (etcd::revision(&self.cluster.server().etcd_url()).unwrap(), BTreeSet::new());
        while self.revision < last {
            let write = self.writes.recv_timeout(TIMEOUT).unwrap();
            self.revision = write.revision;
            changes.extend(describe(&write));
        }
        assert_eq!(changes, expected.iter().map(ToString::to_string).collect());
    }
}

/// Describes what a write did beyond reporting: a creation, a deletion, another spec or state, or the loss of a record.
fn describe(write: &Write) -> Vec<String> {
    let object = write.object();
    let kind = object["kind"].as_str().filter(|kind| !["CustomResourceDefinition", "APIService"].contains(kind));
    let (Some(kind), Some(name)) = (kind, object["metadata"]["name"].as_str()) else { return Vec::new() };
    // A vector id is the name of its Stage and a hash.
    let name = name.split_once('-').filter(|(_, hash)| hash.len() == 13 && !hash.contains('-')).map_or(name, |it| it.0);
    let loses = |map: &str| {
        let mut keys = write.old["metadata"][map].as_object().into_iter().flatten();
        // A run moves its checkpoint as it goes on.
        keys.any(|(key, value)| {
            write.new["metadata"][map].get(key).is_none_or(|new| new != value && !key.ends_with("/checkpoint"))
        })
    };
    let is_edit = !write.old.is_null() && !write.new.is_null();
    let changes = [
        ("created", write.old.is_null()),
        ("deleted", write.new.is_null() || write.changes("/metadata/deletionTimestamp")),
        ("spec", is_edit && (write.changes("/spec") || write.changes("/data"))),
        ("state", is_edit && write.changes("/status/state")),
        ("status", is_edit && kind == "VectorTemplate" && write.changes("/status")),
        ("record", is_edit && (loses("annotations") || loses("labels"))),
    ];
    changes.iter().filter(|(_, holds)| *holds).map(|(what, _)| format!("{kind} {name} {what}")).collect()
}
