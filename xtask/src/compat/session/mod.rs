//! A user's session with the built programs on the examples. It shows the fields of `-o json` and the metrics, and
//! leaves data directories in which a promotion, an upgrade run and two rollouts wait for approval.

mod applications;
mod cluster;
mod flux;
mod policies;
mod registry;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::thread::{self, sleep};

use serde_json::Value;
use tempfile::TempDir;

use self::applications::Clusters;
use self::cluster::{Cluster, POLL};
use super::Promises;
use super::schema::{fields, items, text};
use crate::{TaskError, TaskResult, files, pattern, program};

/// Maximum number of looks at output that lacks a promised field; the controllers may still be at work.
const LOOKS: usize = 10;

/// Keeps the previous vector for the whole session, because the end of its drain is among the promised fields. `explain`
/// needs the flag like the controllers, and would otherwise take the drain for ended after 30 seconds.
const LONG_DRAIN: &str = "--drain-period=24h";

/// Has `explain` show the steps that follow a drain, whose fields are promised too.
const NO_DRAIN: &str = "--drain-period=0s";

/// Commands that print an object and change it, in their order.
const CHANGES: [&str; 10] = [
    "reject dev-to-test-1 --reason=burnt",
    "retry dev-to-test-1",
    "approve dev-to-test-2 --wait",
    "suspend test-to-prod",
    "resume test-to-prod",
    "promote menu-to-dev registry.example/bakery//menu:1.1.0 --wait",
    "release menu-to-dev",
    "upgrade suspend plan/ovens",
    "upgrade resume plan/ovens",
    "upgrade skip monday factory/line-2",
];

/// Commands that print objects. The fields inside of these are promised by their kinds.
const OBJECTS: [&str; 5] =
    ["get promotions", "get config menu-to-dev", "get runs", "upgrade status monday", "get activations -n bakery-lab"];

/// Commands whose output is promised in all its depth.
const REPORTS: [&str; 2] = ["upgrade preview ovens", "status"];

const GATEWAY: &str = "{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway,
    metadata: {namespace: bakery-lab, name: konfidence-router},
    spec: {gatewayClassName: inner, listeners: [{name: http, protocol: HTTP, port: 8001}]}}";

const EXPLAINED: [&str; 9] = [
    "config/menu-to-dev",
    "config/test-to-prod",
    "promotion/dev-to-test-2",
    "promotion/test-to-prod-1",
    "landscape/lab",
    "template/menu",
    "plan/ovens",
    "run/monday",
    "stage/dev -n bakery-lab",
];

/// What `data.tar.gz` holds.
const STORED: [&str; 11] = [
    "data",
    "objects.json",
    "registry",
    "vector.pub",
    "books",
    "hub/data",
    "hub/objects.json",
    "hub/pears",
    "hub/plums",
    "agent/data",
    "agent/objects.json",
];

pub(super) struct Session {
    /// The controllers' binary runs beside those of its `konfidence dev`, for the sake of the metrics.
    cluster: Cluster,
    /// A hub and an agent, once they have done their part.
    further: Option<Clusters>,
    folder: TempDir,
    metrics_address: String,
    /// `HOST:PORT` of the registry of `konfidence dev`.
    registry: String,
    of_changes: Promises,
}

impl Session {
    /// Starts the programs and plays the session to its end. The registry listens on `registry_port`.
    pub(super) fn play(root: &Path, registry_port: u16) -> TaskResult<Self> {
        let folder = files::scratch()?;
        let path = folder.path().to_owned();
        let mut cluster = Cluster::new(root, path.clone())?;
        let mut dev = cluster.dev("--simulate-kratix --simulate-deployer --simulate-gateway --simulate-argocd")?;
        dev.arg(LONG_DRAIN).arg(format!("--with-registry=127.0.0.1:{registry_port}"));
        files::write(&cluster.file("gateway.yaml"), GATEWAY)?;
        dev.args(["--apply=examples/three-stages", "--apply=examples/fleet-upgrade", "--apply"]);
        dev.arg(cluster.file("gateway.yaml"));
        let registry = cluster.start(&mut dev, "registry: http://(.*)\n")?;

        let mut session = Self {
            cluster,
            further: None,
            folder,
            metrics_address: String::new(),
            registry: registry.clone(),
            of_changes: Promises::new(),
        };
        // Both mostly wait, and share only the registry.
        let further = thread::scope(|scope| {
            let further = scope.spawn(|| Clusters::play(root, &path, &registry));
            session.play_in_its_cluster()?;
            further.join().map_err(|_| TaskError::new("the session of the hub has panicked"))?
        })?;
        session.further = Some(further);
        Ok(session)
    }

    fn play_in_its_cluster(&mut self) -> TaskResult {
        self.push_and_declare()?;
        self.cluster.until("konfidence upgrade preview ovens", |shown| !shown.contains("not applied yet"))?;
        self.cluster.run("kubectl create -f examples/fleet-upgrade/runs/monday.yaml")?;
        applications::update_in_place(&self.cluster, &self.registry)?;
        self.cluster.until("konfidence upgrade status monday", |shown| shown.contains("(Approval)"))?;

        self.await_signatures()?;
        self.roll_out()?;
        let mut controllers = self.cluster.command("konfidence-controllers --listen=127.0.0.1:0")?;
        controllers.arg(LONG_DRAIN).arg(
            "--domains=promotion,landscape,upgrade,assembly,delivery,deployer,pipeline,policy,history,notification",
        );
        self.metrics_address = self.cluster.start(&mut controllers, r#""address":"([^"]+)""#)?;
        self.cluster.until(&self.scrape("/readyz"), |_| true)?;
        let status = r#"{"status":{"latestVector":"registry.example/bakery//menu:1.0.0"}}"#;
        self.cluster.run(&format!(
            "kubectl -n bakery patch vectortemplate menu --subresource=status --type=merge -p {status}"
        ))?;
        self.await_approval("dev-to-test-1")?;
        for command in CHANGES {
            // A vector is drained only if it has been active.
            self.await_active("bakery-lab", "dev")?;
            let timeout = if command.ends_with("--wait") { " --timeout=1h" } else { "" };
            let printed = self.json(&format!("{command}{timeout}"))?;
            fields(&printed, &format!("{command} "), 1, &mut self.of_changes);
        }
        self.await_approval("test-to-prod-1")?;
        let served = "kubectl -n bakery-lab get stages -o jsonpath={..active.vector}";
        self.cluster.until(served, |vectors| vectors.matches("menu:1.0.0").count() == 2)
    }

    /// Returns the fields of all output and the metrics, as soon as they include `owed`, or else as they stay.
    pub(super) fn output(&self, owed: &Promises) -> TaskResult<Promises> {
        let objects = [&OBJECTS[..], &registry::OBJECTS, &policies::OBJECTS].concat();
        let reports = [&REPORTS[..], &registry::REPORTS, &policies::REPORTS, &applications::REPORTS].concat();
        let explained = [&EXPLAINED[..], &registry::EXPLAINED, &policies::EXPLAINED, &applications::EXPLAINED].concat();
        let mut promises = Promises::new();
        for _ in 0..LOOKS {
            sleep(4 * POLL);
            promises.clone_from(&self.of_changes);
            for command in &objects {
                fields(&self.json(command)?, &format!("{command} "), 1, &mut promises);
            }
            for command in &reports {
                fields(&self.json(command)?, &format!("{command} "), usize::MAX, &mut promises);
            }
            for subject in &explained {
                let command = format!("explain {subject}");
                for drain in [LONG_DRAIN].into_iter().chain(subject.starts_with("stage/").then_some(NO_DRAIN)) {
                    explanation(&self.json(&format!("{command} {drain}"))?, &command, &mut promises);
                }
            }
            promises.extend(metrics(&self.cluster.run(&self.scrape("/metrics"))?));
            if promises.is_superset(owed) {
                break;
            }
        }
        Ok(promises)
    }

    /// Kills the programs, and writes their data directories, the objects that those held and the registry into `folder`.
    pub(super) fn store(mut self, folder: &Path) -> TaskResult {
        self.cluster.keep_only_dev();
        if let Some(Clusters { hub, agent }) = &mut self.further {
            agent.keep_only_dev();
            // The hub takes the last writes of the agent to their end.
            sleep(4 * POLL);
            hub.end()?;
            agent.end()?;
        }
        self.copy_registry()?;
        self.cluster.end()?;
        fs::create_dir_all(folder).map_err(files::failed(folder))?;
        let mut tar = Command::new("tar");
        tar.current_dir(&self.folder).arg("-czf").arg(folder.join("data.tar.gz"));
        program::succeed(tar.args(STORED))
    }

    fn json(&self, command: &str) -> TaskResult<Value> {
        self.cluster.json(&format!("konfidence -n bakery {command}"))
    }

    fn scrape(&self, path: &str) -> String {
        format!("kubectl --server=http://{} get --raw {path}", self.metrics_address)
    }

    /// Waits until the vector that a Stage asks for is active.
    fn await_active(&self, namespace: &str, stage: &str) -> TaskResult {
        let get =
            format!("kubectl -n {namespace} get stage {stage} -o jsonpath={{.spec.vector}},{{.status.active.vector}}");
        self.cluster.until(&get, |shown| shown.split_once(',').is_some_and(|(wanted, active)| wanted == active))
    }

    fn await_approval(&self, promotion: &str) -> TaskResult {
        let get = format!("kubectl -n bakery get vectorpromotion {promotion} -o jsonpath={{.status.state}}");
        self.cluster.until(&get, |state| state == "Waiting")
    }
}

/// Adds the fields of each fact of an explanation, under its topic.
fn explanation(fact: &Value, command: &str, promises: &mut Promises) {
    let mut own = fact.clone();
    let below = own.as_object_mut().and_then(|fields| fields.remove("facts")).unwrap_or_default();
    fields(&own, &format!("{command} [{}]", text(&fact["topic"])), usize::MAX, promises);
    for fact in items(&below) {
        explanation(fact, command, promises);
    }
}

/// Returns the type of each metric, and each series with the names of its labels.
fn metrics(exposition: &str) -> Promises {
    let values = pattern(r#"="[^"]*"| \S+$"#);
    let types = exposition.lines().filter_map(|line| line.strip_prefix("# TYPE ")).map(str::to_owned);
    let series = exposition.lines().filter(|line| !line.starts_with('#'));
    types.chain(series.map(|line| values.replace_all(line, "").into_owned())).map(|it| format!("metric {it}")).collect()
}
