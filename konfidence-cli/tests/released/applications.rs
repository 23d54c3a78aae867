//! The pushed applications of a release, which `xtask/src/compat/session/applications.rs` describes.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command};

use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk_sim::internal::flux::{self, Outcome};
use real_apiserver::tools;
use serde_json::Value;

use crate::support::{Dev, eventually, konfidence, run};

/// Returns the flag with which controllers may read the projects' vectors.
pub(super) fn registry_flag(address: &str) -> String {
    format!("--registry={address}/{{project}}")
}

/// Runs `konfidence` in the folder of a project, which has its `konfidence.yaml`.
#[track_caller]
fn in_project(dev: &Dev, folder: &Path, line: &str) -> String {
    let mut command = konfidence();
    command.args(line.split(' ')).current_dir(folder).env("PATH", tools::path()).env("HOME", &dev.folder);
    run(command.env("KUBECONFIG", dev.folder.join("kubeconfig"))).ok()
}

fn active_version(dev: &Dev, namespace: &str, stage: &str) -> String {
    version_of(&dev.object(namespace, "stage", stage)["status"]["active"]["vector"])
}

fn version_of(vector: &Value) -> String {
    vector.as_str().and_then(|vector| vector.rsplit(':').next()).unwrap_or_default().to_owned()
}

/// `dev` has the simulated Flux, and `release` is the unpacked folder.
pub(super) fn updates_in_place_continue(dev: &Dev, release: &Path) {
    let books = |line: &str| in_project(dev, &release.join("books"), line);
    let helm_release = || dev.object("books-dev", "helmrelease", "konfidence");
    let recorded = recorded(release, "HelmRelease", "books-dev", "konfidence");

    assert!(books("diff to-prod-2 -n books").contains("busybox:1.38"));
    books("approve to-prod-2 -n books --as ben --wait");
    eventually("prod runs the second vector", || active_version(dev, "books-prod", "prod") == "1.1.0");
    // The controllers have been through both stages by now, and another spec would have restarted pods.
    assert_eq!(helm_release()["spec"], recorded["spec"], "the upgrade has changed what runs in dev");

    books("push --wait --no-pin --version 1.2.0 --image busybox=busybox:1.39");
    assert_eq!(active_version(dev, "books-dev", "dev"), "1.2.0");
    books("rollback stage/dev -n books --as ben --reason slow --wait");
    eventually("dev is back at the recorded vector", || active_version(dev, "books-dev", "dev") == "1.1.0");
    assert_eq!(helm_release()["metadata"]["uid"], recorded["metadata"]["uid"]);
}

/// Starts the hub of the release, and the cluster of its agent.
pub(super) fn the_hub_and_its_agent_continue(release: &Path, registry: &str) {
    let start = |folder: &str, flags: &[&str]| {
        let data = format!("--data-dir={}", release.join(folder).join("data").display());
        Dev::start(&[&[data.as_str(), "--console=off"], flags].concat())
    };
    let domains = "--domains=promotion,landscape,delivery,application,policy,history,cluster";
    let hub = start("hub", &[domains, &registry_flag(registry)]);
    the_release_side_by_side_ends(&hub, &release.join("hub"));

    let own = start("agent", &["--domains=promotion"]);
    if let Some(_agent) = Agent::start(&hub, &own, registry) {
        the_agent_follows_its_anchor(&hub, &own, release);
    }
}

fn the_release_side_by_side_ends(hub: &Dev, folder: &Path) {
    let pears = |line: &str| in_project(hub, &folder.join("pears"), line);
    let copies = || {
        let names = hub.kubectl(&["get", "kustomizations", "-n", "pears-dev", "-o", "jsonpath={..metadata.name}"]).ok();
        let ids = names.split(' ').filter_map(|name| name.strip_prefix("konfidence-copy-"));
        ids.map(str::to_owned).collect::<Vec<_>>()
    };
    let before = copies();
    assert_eq!(before.len(), 2);
    assert!(pears("status -n pears").contains("3 verify: now"));
    assert_eq!(active_version(hub, "pears-dev", "dev"), "1.0.0");

    pears("continue stage/dev -n pears --as cleo");
    eventually("the second vector is active, and the first has stopped", || {
        act_as_flux(hub);
        active_version(hub, "pears-dev", "dev") == "1.1.0" && copies().len() == 1
    });
    let left = copies().remove(0);
    assert!(before.contains(&left), "the recorded copy was replaced by {left}");
    let patches = hub.object("pears-dev", "kustomization", "konfidence")["spec"]["patches"].to_string();
    assert!(patches.contains(&left), "the application's Services do not select {left}: {patches}");
}

/// An agent that could not read its Anchor would hold the Stage, or make a new one.
fn the_agent_follows_its_anchor(hub: &Dev, own: &Dev, release: &Path) {
    let recorded = recorded(&release.join("agent"), "Anchor", "plums-prod", "stage.prod");
    let anchor = || own.object("plums-prod", "anchor", "stage.prod");
    in_project(hub, &release.join("hub/plums"), "push --no-pin --version 1.1.0 --image busybox=busybox:1.38");
    eventually("the agent has released the next vector", || {
        act_as_flux(own);
        version_of(&anchor()["spec"]["active"]["vector"]) == "1.1.0"
    });
    assert_eq!(active_version(hub, "plums-prod", "prod"), "1.1.0");
    assert_eq!(anchor()["metadata"]["uid"], recorded["metadata"]["uid"]);
}

/// Returns an object as the release served it.
fn recorded(folder: &Path, kind: &str, namespace: &str, name: &str) -> Value {
    let list: Value = fs::read_to_string(folder.join("objects.json")).expect("a file").parse().expect("JSON");
    let is_wanted = |object: &&Value| {
        object["kind"] == kind && object["metadata"]["namespace"] == namespace && object["metadata"]["name"] == name
    };
    list["items"].as_array().expect("objects").iter().find(is_wanted).expect("a recorded object").clone()
}

/// Lets every object of Flux succeed. The Flux of `konfidence dev` would refuse a copy.
fn act_as_flux(dev: &Dev) {
    let listed = dev.kubectl(&["get", "ocirepositories,kustomizations", "-A", "-o", "json"]).ok();
    let listed: Value = listed.parse().expect("JSON");
    let objects = listed["items"].as_array().expect("objects");
    let sources: Vec<_> = objects.iter().filter(|object| object["kind"] == "OCIRepository").cloned().collect();
    for object in objects.iter().filter(|object| flux::is_due(object) && flux::applies(object, &sources)) {
        let Some(patch) = flux::reconcile(object, &sources, Outcome::Succeeds, SystemClock.now()) else { continue };
        let text = |pointer| object.pointer(pointer).and_then(Value::as_str).expect("text");
        let target = ["patch", text("/kind"), text("/metadata/name"), "-n", text("/metadata/namespace")];
        // It fails if the object has been deleted meanwhile.
        dev.kubectl(&[&target[..], &["--subresource=status", "--type=merge", "-p", &patch.to_string()]].concat());
    }
}

/// The controllers' binary as the agent `eu`. It ends with this value.
struct Agent(Child);

impl Agent {
    /// Returns `None` if the binary is not built, which belongs to another package.
    fn start(hub: &Dev, own: &Dev, registry: &str) -> Option<Self> {
        let program = Path::new(env!("CARGO_BIN_EXE_konfidence")).with_file_name("konfidence-controllers");
        if !program.exists() {
            tools::skip("the agent of a release: run `cargo build --bin konfidence-controllers` first");
            return None;
        }
        // An agent looks for its Lease in the namespace of the context.
        hub.kubectl(&["config", "set-context", "--current", "--namespace=konfidence-system"]).ok();
        let mut agent = Command::new(program);
        agent.env_clear().env("KUBECONFIG", own.folder.join("kubeconfig"));
        agent.args(["--listen=127.0.0.1:0", "--leader-elect=false", "--namespace=konfidence-system"]);
        agent.args(["--domains=agent,delivery,application", "--agent-cluster=eu", "--namespaces=plums-prod"]);
        agent.arg(registry_flag(registry)).arg("--hub-kubeconfig").arg(hub.folder.join("kubeconfig"));
        let log = File::create(own.folder.join("agent.log")).expect("a file");
        agent.stdout(log.try_clone().expect("a file")).stderr(log);
        Some(Self(agent.spawn().expect("it starts")))
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        // Both fail only if it has ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
