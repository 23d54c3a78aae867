//! A user's session with the built programs on the examples. It shows the fields of `-o json` and the metrics, and
//! leaves a data directory in which a promotion and an upgrade run wait for approval.

mod policies;
mod registry;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

use serde_json::Value;
use tempfile::TempDir;

use super::Promises;
use super::schema::{fields, items, text};
use crate::{TaskError, TaskResult, files, pattern, program};

const POLL: Duration = Duration::from_millis(500);
/// Maximum number of polls for a state, generous for busy machines.
const POLLS: usize = 480;
/// Maximum number of looks at output that lacks a promised field; the controllers may still be at work.
const LOOKS: usize = 10;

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

/// A process that ends with this value.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // Both fail only if it has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

pub(super) struct Session {
    /// `konfidence dev`, then the controllers' binary, which runs beside those of `dev` for the sake of its metrics.
    processes: Vec<Running>,
    folder: TempDir,
    root: PathBuf,
    metrics_address: String,
    /// `HOST:PORT` of the registry of `konfidence dev`.
    registry: String,
    of_changes: Promises,
}

impl Session {
    /// Starts the programs and plays the session to its end. The registry listens on `registry_port`.
    pub(super) fn play(root: &Path, registry_port: u16) -> TaskResult<Self> {
        let mut it = Self {
            processes: Vec::new(),
            folder: files::scratch()?,
            root: root.to_owned(),
            metrics_address: String::new(),
            registry: String::new(),
            of_changes: Promises::new(),
        };
        let mut dev = it.command("konfidence dev --listen=127.0.0.1:0 --simulate-kratix")?;
        dev.args(["--simulate-deployer", "--simulate-gateway", "--simulate-argocd", "--drain-period=1h"]);
        dev.arg(format!("--with-registry=127.0.0.1:{registry_port}"));
        files::write(&it.file("gateway.yaml"), GATEWAY)?;
        dev.args(["--apply=examples/three-stages", "--apply=examples/fleet-upgrade", "--apply"]);
        dev.arg(it.file("gateway.yaml"));
        dev.arg("--kubeconfig").arg(it.file("kubeconfig")).arg("--data-dir").arg(it.file("data"));
        it.registry = it.start(&mut dev, "registry: http://(.*)\n")?;
        it.push_and_declare()?;

        it.until("konfidence upgrade preview ovens", |shown| !shown.contains("not applied yet"))?;
        it.run("kubectl create -f examples/fleet-upgrade/runs/monday.yaml")?;
        it.until("konfidence upgrade status monday", |shown| shown.contains("(Approval)"))?;

        it.await_signatures()?;
        it.roll_out()?;
        let mut controllers = it.command("konfidence-controllers --listen=127.0.0.1:0 --drain-period=1h")?;
        controllers.arg(
            "--domains=promotion,landscape,upgrade,assembly,delivery,deployer,pipeline,policy,history,notification",
        );
        it.metrics_address = it.start(&mut controllers, r#""address":"([^"]+)""#)?;
        it.until(&it.scrape("/readyz"), |_| true)?;
        let status = r#"{"status":{"latestVector":"registry.example/bakery//menu:1.0.0"}}"#;
        it.run(&format!("kubectl -n bakery patch vectortemplate menu --subresource=status --type=merge -p {status}"))?;
        it.await_approval("dev-to-test-1")?;
        for command in CHANGES {
            let printed = it.json(command)?;
            fields(&printed, &format!("{command} "), 1, &mut it.of_changes);
        }
        it.await_approval("test-to-prod-1")?;
        let served = "kubectl -n bakery-lab get stages -o jsonpath={..active.vector}";
        it.until(served, |vectors| vectors.matches("menu:1.0.0").count() == 2)?;
        Ok(it)
    }

    /// Returns the fields of all output and the metrics, as soon as they include `owed`, or else as they stay.
    pub(super) fn output(&self, owed: &Promises) -> TaskResult<Promises> {
        let mut promises = Promises::new();
        for _ in 0..LOOKS {
            sleep(4 * POLL);
            promises.clone_from(&self.of_changes);
            for command in OBJECTS.into_iter().chain(registry::OBJECTS).chain(policies::OBJECTS) {
                fields(&self.json(command)?, &format!("{command} "), 1, &mut promises);
            }
            for command in
                ["upgrade preview ovens", "status"].into_iter().chain(registry::REPORTS).chain(policies::REPORTS)
            {
                fields(&self.json(command)?, &format!("{command} "), usize::MAX, &mut promises);
            }
            for subject in EXPLAINED.into_iter().chain(registry::EXPLAINED).chain(policies::EXPLAINED) {
                let command = format!("explain {subject}");
                explanation(&self.json(&command)?, &command, &mut promises);
            }
            promises.extend(metrics(&self.run(&self.scrape("/metrics"))?));
            if promises.is_superset(owed) {
                break;
            }
        }
        Ok(promises)
    }

    /// Kills the programs, and writes their data directory, the objects that it held and the registry into `folder`.
    pub(super) fn store(mut self, folder: &Path) -> TaskResult {
        self.processes.truncate(1);
        sleep(4 * POLL);
        let kinds = self.run("kubectl api-resources --verbs=list -o name")?;
        let all = self.run(&format!("kubectl get {} -A -o json", kinds.trim().replace('\n', ",")))?;
        self.copy_registry()?;
        self.processes.clear();
        files::write(&self.file("objects.json"), &all)?;
        fs::create_dir_all(folder).map_err(files::failed(folder))?;
        let mut tar = Command::new("tar");
        tar.current_dir(&self.folder).arg("-czf").arg(folder.join("data.tar.gz"));
        program::succeed(tar.args(["data", "objects.json", "registry", "vector.pub"]))
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Returns a command whose environment names no cluster but that of the session.
    fn command(&self, line: &str) -> TaskResult<Command> {
        let mut words = line.split(' ');
        let name = words.next().unwrap_or_default();
        let mut command =
            Command::new(if name.starts_with("konfidence") { program::built(name)? } else { name.into() });
        command.args(words).current_dir(&self.root).stdin(Stdio::null());
        command.env_clear().env("PATH", real_apiserver::tools::path());
        command.env("HOME", self.folder.path()).env("KUBECONFIG", self.file("kubeconfig"));
        Ok(command)
    }

    /// Starts a program, waits until its output matches `ready`, and returns the pattern's group.
    fn start(&mut self, command: &mut Command, ready: &'static str) -> TaskResult<String> {
        let log = self.file(&format!("{}.log", self.processes.len()));
        let started = File::create(&log).and_then(|file| command.stdout(file.try_clone()?).stderr(file).spawn());
        let mut process = Running(started.map_err(files::failed(Path::new(command.get_program())))?);
        for _ in 0..POLLS {
            if let Some(found) = pattern(ready).captures(&files::read(&log)?) {
                self.processes.push(process);
                return Ok(found[1].to_owned());
            }
            if !matches!(process.0.try_wait(), Ok(None)) {
                break;
            }
            sleep(POLL);
        }
        Err(TaskError::new(format!("{} did not start: {}", program::line(command), files::read(&log)?)))
    }

    fn run(&self, line: &str) -> TaskResult<String> {
        program::output(&mut self.command(line)?)
    }

    fn json(&self, command: &str) -> TaskResult<Value> {
        let printed = self.run(&format!("konfidence -n bakery {command} -o json"))?;
        serde_json::from_str(&printed).map_err(|error| TaskError::new(format!("konfidence {command}: {error}")))
    }

    fn scrape(&self, path: &str) -> String {
        format!("kubectl --server=http://{} get --raw {path}", self.metrics_address)
    }

    fn await_approval(&self, promotion: &str) -> TaskResult {
        let get = format!("kubectl -n bakery get vectorpromotion {promotion} -o jsonpath={{.status.state}}");
        self.until(&get, |state| state == "Waiting")
    }

    fn until(&self, line: &str, holds: impl Fn(&str) -> bool) -> TaskResult {
        for _ in 0..POLLS {
            if self.run(line).is_ok_and(|shown| holds(&shown)) {
                return Ok(());
            }
            sleep(POLL);
        }
        Err(TaskError::new(format!("`{line}` never showed the expected state, but:\n{}", self.run(line)?)))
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
