//! The parts of the tests that take too long or need too much for every run. Each can run alone.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

use clap::ValueEnum;
use real_apiserver::tools;

use super::binaries::Test;
use super::fetch;
use crate::program::{self, succeed};
use crate::{TaskError, TaskResult, files, packages};

/// The release whose running controllers are upgraded.
const LAST_RELEASE: &str = "8397d8f";

/// The test that is the part `cluster`.
const CLUSTER: &str = "the_chain_runs_on_real_pods";

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    /// The guide and the faults of deployments, on a real node with Flux
    Cluster,
    /// The long runs of the simulator, and the exploration
    Searches,
    /// The long simulations of assembly, pipelines and rollouts
    Simulations,
    /// The fault tests at their full sizes
    Faults,
    /// The rollouts of `cluster` and `side-by-side` again, with a kill of the controllers between any two writes
    Kills,
    /// Host names and both splits: with Traefik on a real node, and with the real Envoy Gateway
    Gateways,
    /// The sample application as a chart and as overlays, from in place to weighted steps and back, on a real node
    SideBySide,
    /// A real node as the cluster of an agent: its guide, cut links, a restore of the hub, and bad input
    Clusters,
    /// Pipelines with the real Argo CD, without pods
    Argocd,
    /// The real image on a real node: an upgrade under traffic, the console, and Argo CD with pods
    Image,
    /// Installations from the packages and from the last commit
    Packages,
}

impl Part {
    pub(super) fn run(self, root: &Path) -> TaskResult {
        match self {
            Self::Cluster => succeed(&mut on_a_node(root, CLUSTER)?),
            Self::Searches => search(root),
            Self::Simulations => surveys(root),
            Self::Faults => faults(root),
            Self::Kills => succeed(&mut on_a_node(root, "rollouts_survive_kills_on_real_pods")?),
            Self::Gateways => gateways(root),
            Self::SideBySide => succeed(&mut on_a_node(root, "applications_run_side_by_side_on_real_pods")?),
            Self::Clusters => succeed(&mut on_a_node(root, "agents_work_for_a_hub_on_real_pods")?),
            Self::Argocd => argocd(root),
            Self::Image => image(root),
            Self::Packages => packages::install(root),
        }
    }
}

/// Returns the part `cluster` as a command without cargo, which would wait for the lints.
pub(super) fn cluster(tests: &[Test]) -> TaskResult<Command> {
    real_node::programs::fetch()?;
    let pods = tests.iter().find(|test| test.name.ends_with("--test pods")).map(|test| &test.command);
    let pods = pods.ok_or_else(|| TaskError::new("the tests on real pods were not built"))?;
    let folder = pods.get_current_dir().unwrap_or(Path::new("."));
    let mut command = program::command(pods.get_program(), folder);
    command.env("CARGO_MANIFEST_DIR", folder).args(["--ignored", "--nocapture", "--exact", CLUSTER]);
    Ok(command)
}

/// Returns the command for a test that starts a node. What it needs is fetched first, so that its time is its own.
fn on_a_node(root: &Path, test: &str) -> TaskResult<Command> {
    real_node::programs::fetch()?;
    succeed(program::build(root).args(["--bin=konfidence", "--bin=konfidence-controllers"]))?;
    let mut cargo = program::cargo(root, &["test", "--workspace", "--all-features", "--test=pods", "--"]);
    cargo.args(["--ignored", "--nocapture", "--exact", test]);
    Ok(cargo)
}

fn image(root: &Path) -> TaskResult {
    let mut test = on_a_node(root, "the_image_runs_on_real_pods")?;
    real_apiserver::argocd::build().map_err(|error| TaskError::new(error.to_string()))?;
    let helm = env::split_paths(&tools::path()).map(|folder| folder.join("helm")).find(|helm| helm.exists());
    let architecture = if env::consts::ARCH == "aarch64" { "--arch=arm64" } else { "--arch=amd64" };
    let mut build = program::command(program::own_path()?, root);
    succeed(build.args(["image", architecture, "--helm"]).args(helm))?;
    succeed(test.env("KONFIDENCE_RELEASED_CONTROLLERS", released_controllers(root)?))
}

/// Builds the controllers of the last release from git unless they are in the cache, and returns their path.
fn released_controllers(root: &Path) -> TaskResult<std::path::PathBuf> {
    let folder = tools::cache("released").map_err(|error| TaskError::new(error.to_string()))?.join(LAST_RELEASE);
    let controllers = folder.join("konfidence-controllers");
    if !controllers.exists() {
        let source = files::scratch()?;
        let unpack = r#"git archive "$0" | tar --extract --directory "$1""#;
        succeed(
            program::command("bash", root).args(["-o", "pipefail", "-c", unpack, LAST_RELEASE]).arg(source.path()),
        )?;
        let mut cargo = program::cargo(source.path(), &["build", "--locked", "--bin=konfidence-controllers"]);
        cargo.args(["--package=konfidence-controllers", "--target-dir=target"]);
        succeed(cargo.env("CARGO_PROFILE_DEV_DEBUG", "0").env("CARGO_INCREMENTAL", "0"))?;
        let (built, unfinished) =
            (source.path().join("target/debug/konfidence-controllers"), folder.join("unfinished"));
        let stored = fs::create_dir_all(&folder).and_then(|()| fs::copy(built, &unfinished));
        stored.and_then(|_| fs::rename(&unfinished, &controllers)).map_err(files::failed(&controllers))?;
    }
    Ok(controllers)
}

/// Builds and runs the simulator and the exploration with optimizations.
fn search(root: &Path) -> TaskResult {
    // In one build: alone they have different features, and their dependencies would be built twice.
    succeed(&mut program::cargo(root, &["build", "--profile=search", "--package=worlds", "--package=exhaustive"]))?;
    let built = program::target_directory()?.join("search");
    let run = |program: &str, arguments: &[&str]| succeed(Command::new(built.join(program)).args(arguments));
    run("worlds", &["--steps", "1000000"])?;
    run("worlds", &["--domain", "upgrade", "--steps", "500000"])?;
    run("exhaustive", &[])
}

/// Runs the long simulations of the domains whose plugs exist only in the tests of the SDK.
fn surveys(root: &Path) -> TaskResult {
    let mut test = program::cargo(root, &["test", "--workspace", "--all-features", "--lib", "--test=sdk", "--"]);
    succeed(test.args(["--ignored", "sim::tests::", "releases::"]))
}

/// Runs the fault tests at their full sizes.
pub(crate) fn faults(root: &Path) -> TaskResult {
    fetch()?;
    let mut test = program::cargo(root, &["test", "--workspace", "--all-features", "--test=faults"]);
    succeed(test.env("KONFIDENCE_FAULTS", "full"))?;
    let mut chain =
        program::cargo(root, &["test", "--workspace", "--all-features", "--test=cli", "--test=controllers"]);
    succeed(chain.args(["--", "crash::", "whole_chain"]).env("KONFIDENCE_FAULTS", "full"))
}

fn gateways(root: &Path) -> TaskResult {
    succeed(&mut on_a_node(root, "stages_share_a_gateway_on_real_pods")?)?;
    succeed(&mut program::cargo(
        root,
        &["test", "--workspace", "--all-features", "--test=cli", "--", "--ignored", "--nocapture", "envoy::"],
    ))
}

/// Runs the test of pipelines that builds and starts Argo CD.
fn argocd(root: &Path) -> TaskResult {
    succeed(&mut program::cargo(
        root,
        &["test", "--workspace", "--all-features", "--test=cli", "--", "--ignored", "pipeline::"],
    ))
}
