//! The test binaries of the workspace, as commands. Cargo itself would run them one after another.
//!
//! The tests of a binary that have the same [place](super::places) are one command. Each module of a `tests/main.rs` is a
//! command of its own, so that the modules run side by side.
//!
//! A package's `[package.metadata.tests]` may have `need`, the tools without which none of its integration tests can
//! run, and `slow`, the names of the binaries and modules that take longest. Those start first, so that none runs alone at the end.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;

use super::places::{Listed, ON_A_NODE, PLACES, Place, Row};
use crate::workspace::{self, Package, Target};
use crate::{TaskResult, files, program};

pub(super) struct Test {
    pub(super) name: String,
    pub(super) command: Command,
    pub(super) place: Place,
    pub(super) timing: Timing,
    pub(super) starts_a_node: bool,
    is_slow: bool,
}

/// What may run while a test does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Timing {
    /// It runs in virtual time, and so may wait for a processor for any length of time.
    Untimed,
    /// It has timeouts, and runs beside a few others.
    Timed,
    /// It is marked `#[ignore]`, because it starts a node or takes minutes. No other test with timeouts runs beside it.
    Alone,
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

/// A built test binary, with the names of its tests.
struct Binary<'a> {
    package: &'a Package,
    artifact: &'a Artifact,
    names: Vec<String>,
    ignored: Vec<String>,
}

/// What the tests of one command have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group<'a> {
    /// Such as `console::`; empty unless the binary is a `tests/main.rs`.
    module: &'a str,
    place: Place,
    is_ignored: bool,
}

/// Builds all tests, and returns those of `places` that can run here, in the order in which to start them.
///
/// Fails if a test has no place, or if a row of the table has no test.
pub(super) fn build(root: &Path, places: &[Place]) -> TaskResult<Vec<Test>> {
    let artifacts = compile(root)?;
    let (mut tests, mut faults) = (Vec::new(), Vec::new());
    let mut unused_rows: Vec<&Row> = PLACES.iter().collect();
    for package in &workspace::packages(root)? {
        for artifact in artifacts.iter().filter(|artifact| artifact.manifest_path == package.manifest_path) {
            let binary = Binary::list(package, artifact)?;
            let mut groups: BTreeMap<Group, Vec<&str>> = BTreeMap::new();
            for test in binary.tests() {
                unused_rows.retain(|row| Some(*row) != test.row());
                match test.place() {
                    Ok(place) => groups.entry(binary.group(&test, place)).or_default().push(test.name),
                    Err(fault) => faults.push(fault),
                }
            }
            groups.retain(|group, _| places.contains(&group.place));
            if !groups.is_empty() && binary.has_tools()? {
                tests.extend(groups.iter().map(|(group, names)| binary.test(group, names)));
            }
        }
    }
    faults.extend(
        unused_rows.iter().map(|row| format!("no test is left for {row:?}; correct it in xtask/src/test/places.rs")),
    );
    files::report(&faults)?;
    tests.sort_by_key(|test| !test.is_slow);
    Ok(tests)
}

fn compile(root: &Path) -> TaskResult<Vec<Artifact>> {
    let mut cargo = program::cargo(root, &["test", "--workspace", "--all-features", "--no-run"]);
    let messages = program::output(cargo.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit()))?;
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    Ok(artifacts.filter(|artifact| artifact.profile.test).collect())
}

impl<'a> Binary<'a> {
    fn list(package: &'a Package, artifact: &'a Artifact) -> TaskResult<Self> {
        let list = |flags: &[&str]| -> TaskResult<Vec<String>> {
            let mut command = program::command(&artifact.executable, package.folder());
            let printed = program::output(command.args(["--list", "--format=terse"]).args(flags))?;
            Ok(printed.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
        };
        Ok(Self { package, artifact, names: list(&[])?, ignored: list(&["--ignored"])? })
    }

    /// Returns `test`, `bin` or `example`, or `None` for a library.
    fn kind(&self) -> Option<&str> {
        self.artifact.target.kind.first().map(String::as_str).filter(|kind| ["test", "bin", "example"].contains(kind))
    }

    fn tests(&self) -> impl Iterator<Item = Listed<'_>> {
        let target = self.kind().map_or("lib", |_| &self.artifact.target.name);
        let package = &self.package.name;
        self.names.iter().map(move |name| Listed { package, target, name, is_ignored: self.ignored.contains(name) })
    }

    fn group<'t>(&self, test: &Listed<'t>, place: Place) -> Group<'t> {
        let has_modules = self.artifact.target.src_path.ends_with("tests/main.rs");
        let module = test.name.split_inclusive("::").next().filter(|_| has_modules).unwrap_or_default();
        Group { module, place, is_ignored: test.is_ignored }
    }

    /// Returns a list of the package's `[package.metadata.tests]`.
    fn metadata(&self, key: &str) -> impl Iterator<Item = &str> {
        self.package.metadata["tests"][key].as_array().into_iter().flatten().filter_map(|name| name.as_str())
    }

    fn has_tools(&self) -> TaskResult<bool> {
        let mut has_tools = true;
        for tool in self.metadata("need").filter(|_| self.kind() == Some("test")) {
            has_tools &= program::has(tool, &format!("the integration tests of {}", self.package.name))?;
        }
        Ok(has_tools)
    }

    /// Returns the command that runs the tests `names`.
    fn test(&self, group: &Group, names: &[&str]) -> Test {
        let (package, target) = (&self.package.name, &self.artifact.target.name);
        let mut command = program::command(&self.artifact.executable, self.package.folder());
        command.env("CARGO_MANIFEST_DIR", self.package.folder());
        // No test may reach the user's cluster, not even by a mistake in it.
        command.env("KUBECONFIG", "/dev/null").env_remove("KUBERNETES_SERVICE_HOST");
        let timing = if group.is_ignored {
            command.args(["--ignored", "--nocapture", "--exact"]).args(names);
            Timing::Alone
        } else {
            // The report of a skip is in the output of a test that passes.
            command.args(["--show-output", "--exact"]);
            // The harness of the end-to-end tests takes only one name to run, but any number to skip.
            let others = self.names.iter().filter(|name| !names.contains(&name.as_str()));
            command.args(others.map(|name| format!("--skip={name}")));
            if package.starts_with("konfidence-sdk") { Timing::Untimed } else { Timing::Timed }
        };

        let selection = self.kind().map_or("--lib".to_owned(), |kind| format!("--{kind} {target}"));
        let mut name = format!("test --package {package} {selection} {}", group.module).trim_end().to_owned();
        if let Place::In(part) = group.place {
            name = format!("the part {part}: {name}");
        }
        let is_slow = self.metadata("slow").any(|slow| slow == target || slow == group.module.trim_end_matches(':'));
        let starts_a_node = (package.as_str(), target.as_str()) == ON_A_NODE;
        Test { name, command, place: group.place, timing, starts_a_node, is_slow }
    }
}
