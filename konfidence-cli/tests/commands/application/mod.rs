//! `init`, `render`, `push`, `diff` and `doctor`, in a folder of the user's.
#![allow(clippy::unwrap_used, reason = "what fails in a helper fails its test")]

mod admin;
mod charts;
mod ci_jobs;
mod entries;
mod folders;
mod generators;
mod hotfixes;
mod layout;
mod logins;
mod namespaces;
mod pushing;
mod reading;
mod returns;
mod routes;
mod services;
mod setup;

use std::fs;
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Command;

use serde_json::Value;

use crate::support::{Dev, Ended, folder, run};

/// Like `PATIENT`, and has `kubectl apply -f setup.yaml` turn off the two minutes of each flow, which these tests are not about.
const NO_WAIT: &str = r#"kubectl() {
    case " $* " in
    *" wait "*) command kubectl "$@" --timeout=10m ;;
    " apply -f setup.yaml ") sed '/require-source-rollout:/{p; s/-rollout:.*/-active: 0s/}' setup.yaml | command kubectl apply -f - ;;
    *) command kubectl "$@" ;;
    esac
}
"#;
const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/own-application");
const CHART: (&str, &str) = ("app/Chart.yaml", "{apiVersion: v2, name: app, version: 1.0.0}");
const CONFIG: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: config}}";

/// Returns the blocks `sh` in a section of the guide.
fn commands_of(heading: &str) -> impl Iterator<Item = &'static str> {
    let mut sections = include_str!("../../../../docs/application/guide.md").split("\n## ");
    let section = sections.find(|section| section.starts_with(heading)).unwrap();
    section.split("```").filter_map(|it| it.strip_prefix("sh\n"))
}

/// A user's repository, and perhaps a server.
struct Work {
    folder: PathBuf,
    dev: Option<Dev>,
    console: String,
}

impl Work {
    /// Returns `None` if the machine lacks a program.
    fn with(files: &[(&str, &str)]) -> Option<Self> {
        let work = Self { folder: folder(), dev: None, console: String::new() };
        for (path, text) in files {
            work.write(path, text);
        }
        real_apiserver::tools::has(&["curl", "helm", "kubectl", "oras"], "pushed applications").then_some(work)
    }

    fn serving(self) -> Self {
        self.serving_with("--simulate-deployer")
    }

    fn serving_with(self, simulation: &str) -> Self {
        let console = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().to_string();
        let dev = Dev::start(&["--with-registry", "127.0.0.1:0", simulation, "--console", &console]);
        Self { dev: Some(dev), console, ..self }
    }

    fn write(&self, path: &str, text: &str) {
        let path = self.folder.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    /// Runs a script, in which `init` is `konfidence init app` for the project `shop`, and `$R` is its registry.
    fn sh(&self, script: &str) -> Ended {
        let programs = PathBuf::from(env!("CARGO_BIN_EXE_konfidence")).parent().unwrap().display().to_string();
        let host = self.dev.as_ref().map_or("localhost:1", |dev| &dev.registry);
        let mut shell = Command::new("sh");
        shell.args([
            "-ec",
            &format!("{NO_WAIT}init() {{ konfidence init app --registry http://$R \"$@\"; }}\n{script}"),
        ]);
        shell.env_clear().env("HOME", &self.folder).env("SAMPLE", SAMPLE).env("R", format!("{host}/shop"));
        shell.env("GIT_CEILING_DIRECTORIES", env!("CARGO_TARGET_TMPDIR"));
        shell.envs(self.dev.as_ref().map(|dev| ("KUBECONFIG", dev.folder.join("kubeconfig"))));
        run(shell
            .env("PATH", format!("{programs}:{}", real_apiserver::tools::path().display()))
            .current_dir(&self.folder))
    }

    /// Returns the objects that a script prints, by kind and name.
    fn objects(&self, script: &str) -> Vec<Value> {
        let mut objects: Vec<Value> = serde_saphyr::from_multiple(&self.sh(script).ok()).unwrap();
        objects.sort_by_key(|it| format!("{} {}", it["kind"], it["metadata"]["name"]));
        objects
    }
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is not in\n{text}");
    }
}

/// Asserts a failure whose last line, after those of the progress, has all of `parts`.
#[track_caller]
fn assert_refused(ended: &Ended, parts: &[&str]) {
    assert_ne!(ended.code, Some(0), "{}{}", ended.stdout, ended.stderr);
    // A long error continues in lines that begin with a dash.
    let joined = ended.stderr.replace("\n  - ", "; ");
    assert_has(joined.lines().last().unwrap_or_default(), &[&["error: "], parts].concat());
}
