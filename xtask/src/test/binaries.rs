//! The test binaries of the workspace, as commands. Cargo itself would run them one after another.
//!
//! A package's `[package.metadata.tests]` may have `need`, the tools without which none of its integration tests can
//! run, and `slow`, the names of the binaries that take minutes. Those start first, so that none runs alone at the end.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;

use crate::workspace::{self, Target};
use crate::{TaskResult, program};

pub(super) struct Test {
    pub(super) name: String,
    pub(super) command: Command,
    is_slow: bool,
}

/// Cargo's message about a built program.
#[derive(Deserialize)]
struct Artifact {
    manifest_path: PathBuf,
    target: Target,
    profile: Profile,
    executable: PathBuf,
}

#[derive(Deserialize)]
struct Profile {
    test: bool,
}

/// Builds all tests, and returns those that can run here in the order in which to start them.
pub(super) fn build(root: &Path) -> TaskResult<Vec<Test>> {
    let mut cargo = program::cargo(root, &["test", "--workspace", "--all-features", "--no-run"]);
    let messages = program::output(cargo.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit()))?;
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    let artifacts: Vec<_> = artifacts.filter(|artifact| artifact.profile.test).collect();
    let mut tests = Vec::new();
    for package in workspace::packages(root)? {
        let listed = |key: &str| {
            let list = package.metadata["tests"][key].as_array().into_iter().flatten();
            list.filter_map(|name| name.as_str()).collect::<Vec<_>>()
        };
        let mut has_tools = true;
        for tool in listed("need") {
            has_tools &= program::has(tool, &format!("the integration tests of {}", package.name))?;
        }
        for Artifact { target, executable, .. } in
            artifacts.iter().filter(|it| it.manifest_path == package.manifest_path)
        {
            let selection = match target.kind.first().map(String::as_str) {
                Some("test") if !has_tools => continue,
                Some(kind @ ("test" | "bin" | "example")) => format!("--{kind} {}", target.name),
                _ => "--lib".to_owned(),
            };
            let mut command = program::command(executable, package.folder());
            // The report of a skip is in the output of a test that passes.
            command.arg("--show-output").env("CARGO_MANIFEST_DIR", package.folder());
            // No test may reach the user's cluster, not even by a mistake in it.
            command.env("KUBECONFIG", "/dev/null").env_remove("KUBERNETES_SERVICE_HOST");
            let is_slow = listed("slow").contains(&target.name.as_str());
            tests.push(Test { name: format!("test --package {} {selection}", package.name), command, is_slow });
        }
    }
    tests.sort_by_key(|test| !test.is_slow);
    Ok(tests)
}
