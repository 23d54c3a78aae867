//! The part of the session with pushed applications. Each is a project of its own, made from `examples/own-application`.
//!
//! | project | cluster | where it is left |
//! |---|---|---|
//! | `books` | that of the session | The chart is updated in place. `dev` has its second vector, and `prod` waits for approval. |
//! | `pears` | `hub` | The second vector runs beside the first, and waits for an approver in the step of its policy. |
//! | `plums` | `hub` and `agent` | An agent has released it in place, and has its Anchors. |
//!
//! The Flux of `konfidence dev` refuses a release side by side, and does not run in a cluster without Stages. So the last
//! two have servers without it, on which the session [reports as Flux would](super::flux).

use std::path::Path;

use super::cluster::Cluster;
use super::flux;
use crate::{TaskResult, files, program};

/// Commands whose output is promised in all its depth.
pub(super) const REPORTS: [&str; 2] = ["status -n books", "diff to-prod-2 -n books"];

pub(super) const EXPLAINED: [&str; 1] = ["stage/dev -n books-dev"];

pub(super) const REPOSITORIES: [&str; 7] = [
    "books/application",
    "books/chart",
    "books/vector",
    "pears/application",
    "pears/vector",
    "plums/application",
    "plums/vector",
];

const SECOND_VERSION: &str = "--version=1.1.0 --image=busybox=busybox:1.38";

/// The embedded server stores no Deployments, so only a vector without replicas can be ready there.
const WITHOUT_REPLICAS: &str = "\nreplicas: [{name: cart, count: 0}, {name: web, count: 0}]\n";

/// The step has to wait for as long as any later release is tested with it.
const POLICY: &str = "{apiVersion: konfidence.cloud/v1alpha1, kind: StagePolicy, metadata: {namespace: pears, name: trial},
    spec: {target: {landscape: dev, stages: [dev]}, rollout: {steps: [{traffic: 0, approval: true, timeout: 800000h}]}}}";

/// What `konfidence cluster join` creates besides an account, for which this server could issue no token.
const LEASE: &str =
    "{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {namespace: konfidence-system, name: agent.eu}}";

/// A copy of the sample in the folder of a cluster, where it is kept for later releases to push from.
struct Project<'a> {
    cluster: &'a Cluster,
    name: &'static str,
}

impl<'a> Project<'a> {
    fn copy(cluster: &'a Cluster, name: &'static str, form: &str) -> TaskResult<Self> {
        let folder = cluster.file(name);
        cluster.run(&format!("mkdir {}", folder.display()))?;
        cluster.run(&format!("cp -R examples/own-application/{form} {}/app", folder.display()))?;
        Ok(Self { cluster, name })
    }

    fn run(&self, line: &str) -> TaskResult<String> {
        program::output(self.cluster.command(line)?.current_dir(self.cluster.file(self.name)))
    }

    fn set_up(&self, registry: &str, flags: &str) -> TaskResult {
        self.run(&format!("konfidence init app --registry=http://{registry}/{} {flags}", self.name))?;
        self.run("kubectl apply -f setup.yaml").map(drop)
    }

    fn push(&self, flags: &str) -> TaskResult {
        self.run(&format!("konfidence push --no-pin {flags}")).map(drop)
    }
}

/// Releases the project `books` twice.
pub(super) fn update_in_place(cluster: &Cluster, registry: &str) -> TaskResult {
    let books = Project::copy(cluster, "books", "chart")?;
    books.set_up(registry, "--stages=dev,prod")?;
    books.run("kubectl -n books annotate vectorpromotionconfig to-prod konfidence.cloud/require-source-active=0s")?;
    books.push("--wait --version=1.0.0")?;
    books.run("konfidence -n books approve to-prod-1 --as=anna --wait --timeout=1h")?;
    books.push(&format!("--wait {SECOND_VERSION}"))
}

/// The clusters of the projects `pears` and `plums`.
pub(super) struct Clusters {
    pub(super) hub: Cluster,
    pub(super) agent: Cluster,
}

impl Clusters {
    /// Starts both below `folder`, and releases their projects through `registry`.
    pub(super) fn play(root: &Path, folder: &Path, registry: &str) -> TaskResult<Self> {
        let reading = format!("--registry={registry}/{{project}}");
        let hub_flags = format!("--domains=promotion,landscape,delivery,application,policy,history,cluster {reading}");
        let hub = start(root, &folder.join("hub"), &hub_flags)?;
        let agent = start(root, &folder.join("agent"), "--domains=promotion")?;
        let mut clusters = Self { hub, agent };
        clusters.stop_side_by_side(registry)?;
        clusters.release_through_an_agent(registry, &reading)?;
        Ok(clusters)
    }

    fn stop_side_by_side(&self, registry: &str) -> TaskResult {
        let hub = &self.hub;
        let pears = Project::copy(hub, "pears", "kustomize")?;
        let overlay = hub.file("pears/app/overlays/dev/kustomization.yaml");
        files::write(&overlay, &(files::read(&overlay)? + WITHOUT_REPLICAS))?;
        pears.set_up(registry, "--stages=dev --side-by-side")?;
        // The first release is updated in place, and drains before it moves to its copy.
        hub.run("kubectl -n pears-dev annotate stage dev konfidence.cloud/drain-period=1s")?;
        pears.push("--version=1.0.0")?;
        let active = "kubectl -n pears-dev get stage dev -o jsonpath={.status.active.vector}";
        hub.work_until(|| flux::report(hub), active, |vector| vector.ends_with(":1.0.0"))?;

        apply(hub, POLICY)?;
        hub.run("kubectl -n pears wait stagepolicy trial --for=condition=Ready --timeout=10m")?;
        pears.push(SECOND_VERSION)?;
        let waits = |status: &str| status.contains("3 verify: now") && status.contains("konfidence continue");
        hub.work_until(|| flux::report(hub), "konfidence -n pears status", waits)
    }

    fn release_through_an_agent(&mut self, registry: &str, reading: &str) -> TaskResult {
        let Self { hub, agent } = self;
        let plums = Project::copy(hub, "plums", "kustomize")?;
        plums.set_up(registry, "--stages=prod --cluster=prod=eu")?;
        apply(hub, LEASE)?;
        agent.run(&format!("kubectl apply -f {}", hub.file("plums/setup.eu.yaml").display()))?;
        agent.run("kubectl create namespace konfidence-system")?;

        let kubeconfig = agent.file("hub.kubeconfig");
        files::write(&kubeconfig, &files::read(&hub.file("kubeconfig"))?)?;
        let kubeconfig = kubeconfig.display();
        agent.run(&format!(
            "kubectl --kubeconfig={kubeconfig} config set-context --current --namespace=konfidence-system"
        ))?;
        let mut command = agent.command(&format!(
            "konfidence-controllers --listen=127.0.0.1:0 --leader-elect=false --namespace=konfidence-system {reading} \
             --domains=agent,delivery,application --agent-cluster=eu --namespaces=plums-prod --hub-kubeconfig={kubeconfig}"
        ))?;
        agent.start(&mut command, "(is in contact with its hub)")?;

        plums.push("--version=1.0.0")?;
        let active = "kubectl -n plums-prod get anchor stage.prod -o jsonpath={.spec.active.vector}";
        agent.work_until(|| flux::report(agent), active, |vector| vector.ends_with(":1.0.0"))
    }
}

fn start(root: &Path, folder: &Path, flags: &str) -> TaskResult<Cluster> {
    let mut cluster = Cluster::new(root, folder.to_owned())?;
    files::write(&cluster.file("flux.json"), &flux::definitions())?;
    let mut dev = cluster.dev(&format!("--console=off {flags}"))?;
    dev.arg("--apply").arg(cluster.file("flux.json"));
    cluster.start(&mut dev, "ready: (.*)\n")?;
    Ok(cluster)
}

fn apply(cluster: &Cluster, manifest: &str) -> TaskResult {
    let file = cluster.file("manifest.yaml");
    files::write(&file, &format!("---\n{manifest}"))?;
    cluster.run(&format!("kubectl apply -f {}", file.display())).map(drop)
}
