//! The test binaries of the workspace, as commands. Cargo itself would run them one after another.
//!
//! Each module of a `tests/main.rs` is a command of its own, so that the modules run side by side.
//!
//! A package's `[package.metadata.tests]` may have `need`, the tools without which none of its integration tests can
//! run, and `slow`, the names of the binaries and modules that take minutes. Those start first, so that none runs alone at the end.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;

use crate::workspace::{self, Target};
use crate::{TaskResult, program};

pub(super) struct Test {
    pub(super) name: String,
    pub(super) command: Command,
    /// Whether it runs in virtual time alone, and so may wait for a processor for any length of time.
    pub(super) is_untimed: bool,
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
            for (module, names) in modules(target, executable, package.folder())? {
                let mut command = program::command(executable, package.folder());
                // The report of a skip is in the output of a test that passes.
                command.arg("--show-output").env("CARGO_MANIFEST_DIR", package.folder());
                command.args((!names.is_empty()).then_some("--exact")).args(names);
                // No test may reach the user's cluster, not even by a mistake in it.
                command.env("KUBECONFIG", "/dev/null").env_remove("KUBERNETES_SERVICE_HOST");
                tests.push(Test {
                    name: format!("test --package {} {selection} {module}", package.name).trim_end().to_owned(),
                    command,
                    is_untimed: package.name.starts_with("konfidence-sdk"),
                    is_slow: listed("slow")
                        .iter()
                        .any(|name| [&target.name, module.trim_end_matches(':')].contains(name)),
                });
            }
        }
    }
    tests.sort_by_key(|test| !test.is_slow);
    Ok(tests)
}

/// Returns the names of the tests in each module of a `tests/main.rs`. Any other binary is one module without a name.
fn modules(target: &Target, executable: &Path, folder: &Path) -> TaskResult<BTreeMap<String, Vec<String>>> {
    if !target.src_path.ends_with("tests/main.rs") {
        return Ok([(String::new(), Vec::new())].into());
    }
    let list = program::output(program::command(executable, folder).args(["--list", "--format=terse"]))?;
    let mut modules: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for name in list.lines().filter_map(|line| line.strip_suffix(": test")) {
        modules.entry(name.split_inclusive("::").next().unwrap_or(name).to_owned()).or_default().push(name.to_owned());
    }
    Ok(modules)
}
