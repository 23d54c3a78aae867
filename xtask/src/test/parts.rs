//! The further parts: the tests that take too long or need too much for CI. A workflow runs them each night.
//!
//! A part consists of the tests that [the table](super::tiers) gives it, and of the commands in this file. A part that would
//! take more than an hour has several pieces, each of which can run alone.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::{env, fmt};

use clap::ValueEnum;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use real_apiserver::tools;

use super::binaries::Test;
use super::checks::has_component;
use super::fetch_with_pinned_server;
use super::tiers::{TIERS, Tier};
use crate::program::{self, succeed};
use crate::{TaskError, TaskResult, files, packages, released};

/// The releases whose running controllers are upgraded: by Helm, and by `konfidence install`.
const RELEASE_WITH_TEMPLATES: &str = "8397d8f";
const RELEASE_WITH_APPLICATIONS: &str = "9967c93";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Part {
    /// One release each with a template, in place, side by side and through an agent, on a real node with Flux
    Pods,
    /// The guide and the faults of deployments, on a real node with Flux
    Cluster,
    /// The lints of the SDK with its default features, without them, and with those of the installed command
    Features,
    /// The unit tests of the benchmarks
    Benchmarks,
    /// The comparison of the embedded API server with a real one, and its limits
    Apiserver,
    /// The end-to-end cases on their second and third server
    Servers,
    /// Kills, outages and restores of real processes
    Crashes,
    /// Installations and upgrades of the chart on a real API server
    Chart,
    /// The console in a browser, and its API with sign-in on a real API server
    Console,
    /// The further cases of the command line and of `konfidence dev`
    Commands,
    /// The long runs of the simulator, and the exploration
    Searches,
    /// The long simulations of all domains, and the ablations of their rules
    Simulations,
    /// The tests of `crashes` at their full sizes
    Faults,
    /// The rollouts of `cluster` and `side-by-side` again, with a kill of the controllers between any two writes
    Kills,
    /// Host names and both splits: with Traefik on a real node, and with the real Envoy Gateway
    Gateways,
    /// The sample application as a chart and as overlays, from in place to weighted steps and back, on a real node
    SideBySide,
    /// The table of edits, each with plain Helm or kubectl and through Konfidence, on a real node with a database
    Edits,
    /// Sixty generated sequences of edits on a real node, against the simulator and beside plain Helm or kubectl
    Sequences,
    /// A real node as the cluster of an agent: its guide, cut links, a restore of the hub, and bad input
    Clusters,
    /// `install` and `setup`: the guide's five commands and an upgrade on a real node, and mistakes and CI's login on a real API server
    Install,
    /// Services that push their images at the same moment, on a real node
    Services,
    /// Projects that share a namespace with their neighbours, on a real node and behind an agent
    Neighbours,
    /// Rollbacks during outages, changes by hand, failed hooks and an uninstall, on a real node beside plain Helm
    Incidents,
    /// `konfidence impact` with Helm 3, Helm 4 and kubectl on a real API server, and its predictions on a real node
    Forecast,
    /// Promotion through Gitea with the real Argo CD and the real Flux, and the impact's rules about both, on a real node
    Git,
    /// The comparison of the simulated Flux with the real one, on a real node
    Flux,
    /// Pipelines with the real Argo CD, without pods
    Argocd,
    /// The real image on a real node: an upgrade under traffic, the console, and Argo CD with pods
    Image,
    /// Installations from the packages and from the last commit
    Packages,
}

/// Writes the name that `--only` takes.
impl fmt::Display for Part {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        formatter.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

/// How the tests of a part are compiled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Profile {
    /// As for `cargo test`, with which they share the libraries.
    Test,
    /// With optimizations, because they compute for much longer than they compile.
    Search,
}

/// Returns the packages with tests of [`Profile::Search`]. Each such build selects all of them, so that cargo chooses the same
/// features and optimizes the SDK only once.
pub(super) fn optimized_packages() -> BTreeSet<&'static str> {
    let rows = TIERS.iter().filter(|row| matches!(row.tier, Tier::In(it) if it.part.profile() == Profile::Search));
    rows.map(|row| row.package).collect()
}

/// What one job of the nightly workflow runs: a whole part, or one of its pieces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Piece {
    pub(super) part: Part,
    /// `None` for a part that is not split.
    name: Option<&'static str>,
}

/// Writes the name that `--only` takes, such as `console` or `git/hosts`.
impl fmt::Display for Piece {
    fn fmt(&self, formatter: &mut fmt::Formatter) -> fmt::Result {
        write!(formatter, "{}", self.part)?;
        self.name.map_or(Ok(()), |name| write!(formatter, "/{name}"))
    }
}

type Commands = fn(&Path) -> TaskResult;

/// What pieces run in addition to their tests.
const COMMANDS: [(Piece, Commands); 4] = [
    (Part::Features.whole(), lint_features),
    (Part::Searches.piece("promotion"), search),
    (Part::Faults.whole(), faults),
    (Part::Packages.whole(), packages::install),
];

/// Returns the parser of `--only`, for which the name of a part stands for all its pieces.
pub(super) fn parser() -> impl TypedValueParser<Value = BTreeSet<Piece>> {
    let pieces = || Part::value_variants().iter().flat_map(|part| part.pieces());
    let of_parts = Part::value_variants().iter().filter_map(Part::to_possible_value);
    let of_pieces =
        pieces().filter(|piece| piece.name.is_some()).map(|piece| PossibleValue::new(&*piece.to_string().leak()));
    PossibleValuesParser::new(of_parts.chain(of_pieces))
        .map(move |name| pieces().filter(|piece| piece.to_string() == name || piece.part.to_string() == name).collect())
}

impl Part {
    pub(super) const fn whole(self) -> Piece {
        Piece { part: self, name: None }
    }

    pub(super) const fn piece(self, name: &'static str) -> Piece {
        Piece { part: self, name: Some(name) }
    }

    /// Returns the pieces that have tests or commands.
    pub(super) fn pieces(self) -> BTreeSet<Piece> {
        let with_tests = TIERS.iter().filter_map(|row| if let Tier::In(piece) = row.tier { Some(piece) } else { None });
        with_tests.chain(COMMANDS.map(|(piece, _)| piece)).filter(|piece| piece.part == self).collect()
    }

    pub(super) fn profile(self) -> Profile {
        if matches!(self, Self::Searches | Self::Simulations) { Profile::Search } else { Profile::Test }
    }

    pub(super) fn needs_a_server(self) -> bool {
        !matches!(self, Self::Features | Self::Benchmarks | Self::Searches | Self::Simulations | Self::Packages)
    }
}

impl Piece {
    /// Runs `tests`, which are those of its tests that run alone, and then its commands.
    pub(super) fn run(self, root: &Path, tests: Vec<Test>) -> TaskResult {
        let git = files::scratch()?;
        for mut test in tests {
            if test.starts_a_node {
                // Otherwise the test would fetch them, and show no progress meanwhile.
                real_node::programs::fetch()?;
                if self.part == Part::Image {
                    build_image(root)?;
                    test.command
                        .env("KONFIDENCE_RELEASED_CONTROLLERS", released::controllers(root, RELEASE_WITH_TEMPLATES)?);
                }
                if self.part == Part::Git {
                    succeed(
                        program::command(program::own_path()?, root).args(["image", "--git-files"]).arg(git.path()),
                    )?;
                    test.command.env("KONFIDENCE_GIT_FILES", git.path());
                }
                if self.part == Part::Install && env::var_os("KONFIDENCE_BASELINE").is_none() {
                    let controllers = released::controllers(root, RELEASE_WITH_APPLICATIONS)?;
                    test.command.env("KONFIDENCE_BASELINE", controllers.with_file_name(""));
                }
            }
            succeed(&mut test.command)?;
        }
        COMMANDS.iter().filter(|(piece, _)| *piece == self).try_for_each(|(_, commands)| commands(root))
    }
}

/// Builds the image, and the Argo CD that its test runs.
fn build_image(root: &Path) -> TaskResult {
    real_apiserver::argocd::build().map_err(|error| TaskError::new(error.to_string()))?;
    let helm = env::split_paths(&tools::path()).map(|folder| folder.join("helm")).find(|helm| helm.exists());
    let architecture = if env::consts::ARCH == "aarch64" { "--arch=arm64" } else { "--arch=amd64" };
    let mut build = program::command(program::own_path()?, root);
    succeed(build.args(["image", architecture, "--helm"]).args(helm))
}

/// Lints the SDK with the sets of features that CI's lints leave out.
fn lint_features(root: &Path) -> TaskResult {
    if !has_component(root, "clippy", "clippy")? {
        return Ok(());
    }
    // The SDK as a third party builds it: without the features that all other steps enable.
    let with_defaults = ["--package=embedded-tool", "--features=konfidence-sdk/default"].as_slice();
    // `cargo install` builds the SDK for the command with the stand-ins, but without the features for tests.
    let installed =
        ["--package=embedded-tool", "--features=konfidence-sdk/default,konfidence-sdk/stand-ins"].as_slice();
    let bare = ["--package=konfidence-sdk", "--no-default-features", "--features=k8s-openapi/v1_36"].as_slice();
    let impact_alone = ["--package=konfidence-cli", "--no-default-features"].as_slice();
    for selection in [with_defaults, installed, bare, impact_alone] {
        succeed(program::cargo(root, &["clippy"]).args(selection).args(["--", "--deny", "warnings"]))?;
    }
    Ok(())
}

/// Builds and runs the simulator and the exploration with optimizations.
fn search(root: &Path) -> TaskResult {
    let mut cargo = program::cargo(root, &["build", "--profile=search", "--all-features"]);
    cargo.args(optimized_packages().iter().map(|name| format!("--package={name}")));
    // Only with a test among the targets does cargo choose the features that it has built the tests with.
    succeed(cargo.args(["--bin=worlds", "--bin=exhaustive", "--test=statements"]))?;
    let built = program::target_directory()?.join("search");
    let run = |program: &str, arguments: &[&str]| succeed(Command::new(built.join(program)).args(arguments));
    run("worlds", &["--steps", "1000000"])?;
    run("worlds", &["--domain", "upgrade", "--steps", "500000"])?;
    run("exhaustive", &[])
}

/// Runs the fault tests at their full sizes.
pub(crate) fn faults(root: &Path) -> TaskResult {
    fetch_with_pinned_server()?;
    let mut test = program::cargo(root, &["test", "--workspace", "--all-features", "--test=faults"]);
    succeed(test.env("KONFIDENCE_FAULTS", "full"))?;
    let mut chain =
        program::cargo(root, &["test", "--workspace", "--all-features", "--test=cli", "--test=controllers"]);
    succeed(chain.args(["--", "crash::", "whole_chain"]).env("KONFIDENCE_FAULTS", "full"))
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use super::*;

    #[test]
    fn every_part_runs_something_and_is_whole_or_has_named_pieces() {
        for part in Part::value_variants() {
            let pieces = part.pieces();
            assert!(!pieces.is_empty(), "{part}");
            assert_eq!(pieces.contains(&part.whole()), pieces.len() == 1, "{part}");
        }
    }

    #[test]
    fn the_name_of_a_part_selects_all_its_pieces() {
        let select = |name: &str| parser().parse_ref(&clap::Command::new("test"), None, OsStr::new(name)).ok();
        assert_eq!(select("git"), Some(Part::Git.pieces()));
        assert_eq!(select("git/hosts"), Some([Part::Git.piece("hosts")].into()));
        assert_eq!(select("cluster"), Some([Part::Cluster.whole()].into()));
        assert_eq!(select("git/oven"), None);
    }
}
