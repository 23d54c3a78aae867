//! The test binaries of the workspace, as commands. Cargo itself would run them one after another.
//!
//! The tests of a binary that have the same [tier](super::tiers) are one command. Each module of a `tests/main.rs` is a
//! command of its own, so that the modules run side by side.
//!
//! A package's `[package.metadata.tests]` may have `need`, the tools without which none of its integration tests can
//! run, and `slow`, the names of the binaries and modules that take longest. Those start first, so that none runs alone at the end.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde::Deserialize;

use super::parts::{Profile, optimized_packages};
use super::tiers::{ON_A_NODE, TestTarget, Tier};
use crate::workspace::{self, Package};
use crate::{TaskResult, compat, files, program};

pub(super) struct Test {
    pub(super) name: String,
    pub(super) command: Command,
    pub(super) tier: Tier,
    /// Whether it is an ignored test of a part. Such a test starts a node or keeps the processors busy for minutes.
    pub(super) runs_alone: bool,
    pub(super) starts_a_node: bool,
    is_slow: bool,
}

/// Cargo's message about a built program.
#[derive(Deserialize)]
struct Artifact {
    target: workspace::Target,
    profile: ArtifactProfile,
    executable: PathBuf,
}

#[derive(Deserialize)]
struct ArtifactProfile {
    test: bool,
}

/// A built test binary, with the names of its tests.
struct Binary<'a> {
    of: TestTarget<'a>,
    executable: &'a Path,
    names: Vec<String>,
    ignored: Vec<String>,
}

/// What the tests of one command have in common.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Group<'a> {
    /// Such as `console::`; empty unless the binary is a `tests/main.rs`.
    module: &'a str,
    tier: Tier,
    is_ignored: bool,
}

/// Builds the binaries that have tests of `tiers`, and returns the tests that can run here, in the order in which to start them.
///
/// Fails if a test of those binaries has no tier, or if one of their rows has no test.
pub(super) fn build(root: &Path, profile: Profile, tiers: &[Tier]) -> TaskResult<Vec<Test>> {
    let packages = workspace::packages(root)?;
    let targets = TestTarget::all(&packages).filter(|target| tiers.iter().any(|tier| target.may_have(*tier)));
    let targets: Vec<_> = targets.collect();
    if profile == Profile::Test && !targets.is_empty() {
        // The tests of one package start the programs of another.
        let programs = compat::PROGRAMS.map(|name| format!("--bin={name}"));
        program::output(program::build(root).args(programs).stderr(Stdio::inherit()))?;
    }
    list(&targets, &compile(root, profile, &packages, &targets)?, tiers)
}

/// Does the same for the unit tests of libraries that CI runs.
pub(super) fn build_of_libraries(root: &Path) -> TaskResult<Vec<Test>> {
    let packages = workspace::packages(root)?;
    let targets = TestTarget::all(&packages).filter(|target| target.name() == "lib" && target.may_have(Tier::Ci));
    let targets: Vec<_> = targets.collect();
    list(&targets, &compile(root, Profile::Test, &packages, &targets)?, &[Tier::Ci])
}

fn compile(root: &Path, profile: Profile, packages: &[Package], targets: &[TestTarget]) -> TaskResult<Vec<Artifact>> {
    if targets.is_empty() {
        return Ok(Vec::new());
    }
    let mut selected: BTreeSet<_> = targets.iter().map(|target| target.package.name.as_str()).collect();
    let mut cargo = program::cargo(root, &["test", "--all-features", "--no-run"]);
    match profile {
        // With these packages, cargo chooses the features of `cargo test`, and so reuses its libraries.
        Profile::Test => selected.extend(packages.iter().filter(|it| it.is_default).map(|it| it.name.as_str())),
        Profile::Search => {
            cargo.arg("--profile=search");
            selected.extend(optimized_packages());
        }
    }
    cargo.args(selected.iter().map(|name| format!("--package={name}")));
    cargo.args(targets.iter().map(TestTarget::flag).collect::<BTreeSet<_>>());
    let messages = program::output(cargo.arg("--message-format=json-render-diagnostics").stderr(Stdio::inherit()))?;
    let artifacts = messages.lines().filter_map(|line| serde_json::from_str::<Artifact>(line).ok());
    Ok(artifacts.filter(|artifact| artifact.profile.test).collect())
}

fn list(targets: &[TestTarget], artifacts: &[Artifact], tiers: &[Tier]) -> TaskResult<Vec<Test>> {
    let (mut tests, mut faults) = (Vec::new(), Vec::new());
    for target in targets {
        let Some(artifact) = artifacts.iter().find(|artifact| artifact.target.src_path == target.target.src_path)
        else {
            faults.push(format!("cargo has not built the tests of {}", target.target.src_path.display()));
            continue;
        };
        let binary = Binary::list(*target, &artifact.executable)?;
        let mut groups: BTreeMap<Group, Vec<&str>> = BTreeMap::new();
        let mut unused_rows: Vec<_> = target.rows().collect();
        for name in &binary.names {
            let is_ignored = binary.ignored.contains(name);
            unused_rows.retain(|row| Some(*row) != target.row_of(name, is_ignored));
            match target.tier_of(name, is_ignored) {
                Ok(tier) => {
                    groups.entry(Group { module: binary.module(name), tier, is_ignored }).or_default().push(name);
                }
                Err(fault) => faults.push(fault),
            }
        }
        faults.extend(
            unused_rows.iter().map(|row| format!("no test is left for {row:?}; correct it in xtask/src/test/tiers.rs")),
        );
        groups.retain(|group, _| tiers.contains(&group.tier));
        if !groups.is_empty() && binary.has_tools()? {
            tests.extend(groups.iter().map(|(group, names)| binary.test(group, names)));
        }
    }
    files::report(&faults)?;
    tests.sort_by_key(|test| !test.is_slow);
    Ok(tests)
}

impl<'a> Binary<'a> {
    fn list(of: TestTarget<'a>, executable: &'a Path) -> TaskResult<Self> {
        let list = |flags: &[&str]| -> TaskResult<Vec<String>> {
            let mut command = program::command(executable, of.package.folder());
            let printed = program::output(command.args(["--list", "--format=terse"]).args(flags))?;
            Ok(printed.lines().filter_map(|line| line.strip_suffix(": test")).map(str::to_owned).collect())
        };
        Ok(Self { of, executable, names: list(&[])?, ignored: list(&["--ignored"])? })
    }

    fn module<'t>(&self, name: &'t str) -> &'t str {
        let has_modules = self.of.target.src_path.ends_with("tests/main.rs");
        name.split_inclusive("::").next().filter(|_| has_modules).unwrap_or_default()
    }

    /// Returns a list of the package's `[package.metadata.tests]`.
    fn metadata(&self, key: &str) -> impl Iterator<Item = &str> {
        self.of.package.metadata["tests"][key].as_array().into_iter().flatten().filter_map(|name| name.as_str())
    }

    fn has_tools(&self) -> TaskResult<bool> {
        let mut has_tools = true;
        for tool in self.metadata("need").filter(|_| self.of.target.kind() == "test") {
            has_tools &= program::has(tool, &format!("the integration tests of {}", self.of.package.name))?;
        }
        Ok(has_tools)
    }

    /// Returns the command that runs the tests `names`.
    fn test(&self, group: &Group, names: &[&str]) -> Test {
        let (package, target) = (self.of.package, self.of.name());
        let mut command = program::command(self.executable, package.folder());
        command.env("CARGO_MANIFEST_DIR", package.folder());
        // No test may reach the user's cluster, not even by a mistake in it.
        command.env("KUBECONFIG", "/dev/null").env_remove("KUBERNETES_SERVICE_HOST");
        if group.is_ignored {
            command.args(["--ignored", "--nocapture", "--exact"]).args(names);
        } else {
            // The report of a skip is in the output of a test that passes.
            command.args(["--show-output", "--exact"]);
            // The harness of the end-to-end tests takes only one name to run, but any number to skip.
            let others = self.names.iter().filter(|name| !names.contains(&name.as_str()));
            command.args(others.map(|name| format!("--skip={name}")));
        }
        Test {
            name: format!("test --package={} {} {}", package.name, self.of.flag(), group.module).trim_end().to_owned(),
            command,
            tier: group.tier,
            runs_alone: group.is_ignored && group.tier != Tier::Ci,
            starts_a_node: (package.name.as_str(), target) == ON_A_NODE,
            is_slow: self.metadata("slow").any(|slow| slow == target || slow == group.module.trim_end_matches(':')),
        }
    }
}
