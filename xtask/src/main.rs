//! Tasks of the repository: generated files, checks, and the command that runs every test.
//!
//! | command | does |
//! |---|---|
//! | `cargo xtask crds [--check]` | writes `deploy/crds/` and the chart's copy from the types; with `--check` fails if they are stale |
//! | `cargo xtask rbac [--check]` | writes `deploy/chart/permissions/` from the domains' tables; with `--check` fails if they are stale |
//! | `cargo xtask openapi [--check]` | writes `docs/openapi/` from the API's routes; with `--check` fails if it is stale |
//! | `cargo xtask manifests [--check]` | writes `deploy/manifests/` from the chart; with `--check` fails if they are stale |
//! | `cargo xtask ablation [--check]` | finds the steps that show what each rule prevents, and writes `target/rule-ablation.md`; with `--check` only replays them |
//! | `cargo xtask book [--check]` | writes `docs/kinds/`, checks the pages and builds `target/book`; with `--check` fails if `docs/kinds/` is stale |
//! | `cargo xtask mutants` | mutates the decisions and lists the mutants that no test notices |
//! | `cargo xtask image [--verify]` | builds the container image of the controllers into `target/image` |
//! | `cargo xtask check` | checks that dependencies follow the layers |
//! | `cargo xtask sim --steps N --seed S [--domain D] [--world W]` | runs random worlds and checks every statement after every step |
//! | `cargo xtask statements` | checks that every statement of the specification is named by a test |
//! | `cargo xtask apiserver build\|up\|down` | builds, starts or stops a real kube-apiserver with etcd |
//! | `cargo xtask cluster up\|shell\|down` | starts, enters or stops a one-node cluster with real pods |
//! | `cargo xtask faults` | runs the tests with real processes and faults at their full sizes |
//! | `cargo xtask explore [--steps N] [--scenario NAME]` | explores every interleaving of small worlds |
//! | `cargo xtask bench [--rows R] [--shrink N]` | measures the cost of promotions on a real API server |
//! | `cargo xtask bench apiserver` | measures the embedded API server and a real one |
//! | `cargo xtask bench assembly [--templates N]` | measures the assembly of vectors in a real registry |
//! | `cargo xtask bench chain [--pushes N]` | measures unused domains, and the time from a push to a response |
//! | `cargo xtask bench cluster [--agents N]` | measures flips through an agent, and what agents cost their hub |
//! | `cargo xtask bench git` | measures the time from an approval to its commit on Gitea, beside a script |
//! | `cargo xtask bench apps`, `versions`, `overlays` | measure how the controllers, `status` and `impact --base` grow with a repository |
//! | `cargo xtask bench pipeline [--products N]` | measures renders, the end of a soak, and the cost of Orders at rest |
//! | `cargo xtask bench console [--flows N]` | measures the time and the size of the console's pages |
//! | `cargo xtask bench routing [--stages N]` | measures flips of routes, and the cost of settled stages |
//! | `cargo xtask bench policy`, `rollout`, `history` | measure gates, rollouts, and histories with notifications |
//! | `cargo xtask bench upgrade [--server real]` | measures the upgrade of 10,000 resources |
//! | `cargo xtask compat` | checks the last release's commands, output, metrics, kinds and chart values |
//! | `cargo xtask release VERSION` | sets the version, and records the work tree as a release in `tests/released/` |
//! | `cargo xtask release --repository R --registry R` | builds the files of a release into `target/release-files`; `--publish` pushes its image and chart |
//! | `cargo xtask packages [--check] [--install]` | writes the copies that packages hold and checks their files; with `--install` builds from them |
//! | `cargo xtask publish [--dry-run]` | uploads the crates in the order of their dependencies; with `--dry-run` only packages and checks them |
//! | `cargo xtask tools [--all]` | fetches the pinned tools, and prints a `PATH` that has them; with `--all` also builds the programs of the further parts |
//! | `cargo xtask test [--pods] [--full]` | runs all checks, `cargo test`, the lints and the tests with servers; with `--pods` also releases on real pods, and with `--full` all further parts |
//! | `cargo xtask test --changed REV [--list]` | also runs the parts that guard what has changed since `REV`; with `--list` only prints them |
//! | `cargo xtask test --only PART,...` | runs only these further parts, or pieces of them such as `git/hosts` |

mod ablation;
mod apiserver;
mod book;
mod cluster;
mod compat;
mod crds;
mod facts;
mod files;
mod generated;
mod layering;
mod manifests;
mod mutants;
mod openapi;
mod packages;
mod program;
mod publish;
mod rbac;
mod release;
mod released;
mod statements;
mod test;
mod version;
mod workspace;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use clap::{Parser, Subcommand};
use regex::Regex;

/// Message of a task that failed.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct TaskError(String);

impl TaskError {
    fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }
}

type TaskResult<T = ()> = Result<T, TaskError>;

#[derive(Parser)]
#[command(name = "cargo xtask", about = "Tasks of the repository")]
struct Arguments {
    #[command(subcommand)]
    task: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Write the custom resource definitions to deploy/crds
    Crds {
        /// Write nothing; fail if a file is stale
        #[arg(long)]
        check: bool,
    },
    /// Render the chart to deploy/manifests
    Manifests {
        /// Write nothing; fail if a file is stale
        #[arg(long)]
        check: bool,
    },
    /// Write the description of the HTTP API to docs/openapi
    Openapi {
        /// Write nothing; fail if the file is stale
        #[arg(long)]
        check: bool,
    },
    /// Write the permissions of the controllers to deploy/chart/permissions
    Rbac {
        /// Write nothing; fail if a file is stale
        #[arg(long)]
        check: bool,
    },
    /// Find the steps that show what each new rule prevents, and write target/rule-ablation.md
    Ablation {
        /// Write nothing; fail if the stored steps no longer show it
        #[arg(long)]
        check: bool,
        /// Build with optimizations, for a search that takes many worlds
        #[arg(long)]
        release: bool,
    },
    /// Write the API reference to docs/kinds, check the pages, and build the book into target/book
    Book {
        /// Write nothing to docs; fail if the reference is stale
        #[arg(long)]
        check: bool,
    },
    /// Adapt the links of the pages to the book; mdbook runs this
    #[command(hide = true)]
    BookLinks { arguments: Vec<String> },
    /// Mutate the decisions with cargo-mutants and list the mutants that no test notices
    Mutants {
        /// Files of the decision's folder, without `.rs` [default: all]
        files: Vec<String>,
    },
    /// Build the container image of the controllers, without a container engine
    #[command(disable_help_flag = true)]
    Image {
        /// Options of the build; `--help` lists them
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Check that dependencies follow the layers
    Check,
    /// Run random worlds and check every statement of the specification in them
    #[command(disable_help_flag = true)]
    Sim {
        /// Arguments of the simulator; `--help` lists them
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Check that every statement of the specification is named by a test
    Statements,
    /// Build, start or stop a real kube-apiserver with etcd
    Apiserver {
        #[command(subcommand)]
        task: apiserver::Task,
    },
    /// Start, enter or stop a one-node cluster with real pods, in namespaces of its own; needs root
    Cluster(cluster::Arguments),
    /// Run the tests with real processes and faults at their full sizes
    Faults,
    /// Explore every interleaving of small worlds
    #[command(disable_help_flag = true)]
    Explore {
        /// Arguments of the exploration; `--help` lists them
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Run a benchmark
    #[command(disable_help_flag = true)]
    Bench {
        /// Options, after the name of another benchmark than that of promotions; `--help` lists them
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Check the last release's commands, output, metrics, kinds and chart values
    Compat {
        /// Use the programs that are built already
        #[arg(long)]
        no_build: bool,
    },
    /// Build or publish the files of a release, or with a version record its promises in tests/released
    #[command(disable_help_flag = true)]
    Release {
        /// Options, or a version; `--help` lists them
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Write the copies of files that the published crates hold, and check their packages
    Packages {
        /// Write nothing; fail if a copy is stale
        #[arg(long)]
        check: bool,
        /// Also install from the packages and from the last commit, and run the demo
        #[arg(long)]
        install: bool,
    },
    /// Upload the crates in the order of their dependencies, and skip those that the registry already has
    Publish {
        /// Upload nothing; print the order, package the crates, and run cargo's checks
        #[arg(long)]
        dry_run: bool,
    },
    /// Fetch the pinned tools, and print a PATH that has them
    Tools {
        /// Also fetch and build the programs that only the further parts need
        #[arg(long)]
        all: bool,
    },
    /// Run the checks, `cargo test` and the tests with servers, and further parts on request
    Test(test::Arguments),
}

fn main() -> ExitCode {
    let root = root();
    let done = match Arguments::parse().task {
        Task::Crds { check } => crds::run(&root, check),
        Task::Manifests { check } => manifests::run(&root, check),
        Task::Openapi { check } => openapi::run(&root, check),
        Task::Rbac { check } => rbac::run(&root, check),
        Task::Ablation { check, release } => ablation::run(&root, check, release),
        Task::Mutants { files } => mutants::run(&root, &files),
        Task::Book { check } => book::run(&root, check),
        Task::BookLinks { arguments } => book::preprocess(&arguments),
        Task::Image { arguments } => program::run(&root, "dev", "oci-image", &arguments),
        Task::Check => layering::check(&root),
        Task::Sim { arguments } => program::run(&root, "search", "worlds", &arguments),
        Task::Statements => statements::check(&root),
        Task::Apiserver { task } => apiserver::run(&task),
        Task::Cluster(arguments) => cluster::run(&root, &arguments),
        Task::Faults => test::faults(&root),
        Task::Explore { arguments } => program::run(&root, "search", "exhaustive", &arguments),
        Task::Bench { arguments } => bench(&root, &arguments),
        Task::Compat { no_build } => compat::run(&root, !no_build),
        Task::Release { arguments } => release::run(&root, &arguments),
        Task::Packages { check, install } => {
            packages::run(&root, check).and_then(|()| if install { packages::install(&root) } else { Ok(()) })
        }
        Task::Publish { dry_run } => publish::run(&root, dry_run),
        Task::Tools { all } => {
            let fetched = if all { test::fetch_for_all_parts() } else { test::fetch() };
            fetched.map(|()| println!("{}", real_apiserver::tools::path().display()))
        }
        Task::Test(arguments) => test::run(&root, &arguments),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

/// The commit of 0.1.10, with which `cargo xtask bench apps` compares.
const COMPARED_RELEASE: &str = "a64d2ff6";

/// Builds the benchmarks and the programs that they measure as those are published, and runs them.
fn bench(root: &Path, arguments: &[OsString]) -> TaskResult {
    test::fetch_with_pinned_server()?;
    if arguments.first().is_some_and(|name| name == "git") {
        program::succeed(&mut program::cargo(root, &["build", "--release", "--package=konfidence-cli"]))?;
        let gitea = real_apiserver::tools::gitea().map_err(|error| TaskError::new(error.to_string()))?;
        let programs = [program::target_directory()?.join("release/konfidence"), gitea];
        return program::succeed(program::command(root.join("tests/bench/git.sh"), root).args(programs));
    }
    if let Some(name) = arguments.first().filter(|name| ["versions", "overlays"].iter().any(|script| name == script)) {
        program::succeed(&mut program::cargo(root, &["build", "--release", "--package=konfidence-cli"]))?;
        let mut script = program::command(root.join("tests/bench").join(name).with_extension("sh"), root);
        return program::succeed(script.arg(program::target_directory()?.join("release/konfidence")));
    }
    if arguments.first().is_some_and(|name| name == "apps") {
        let build = ["build", "--release", "--package=konfidence-cli", "--package=konfidence-controllers"];
        program::succeed(program::cargo(root, &build).args(["--bin=konfidence", "--bin=konfidence-controllers"]))?;
        let failed = |error: real_apiserver::Error| TaskError::new(error.to_string());
        let server = real_apiserver::build_pinned().map_err(failed)?;
        let mut script = program::command(root.join("tests/bench/apps.sh"), root);
        return program::succeed(script.args([
            program::target_directory()?.join("release"),
            released::optimized(root, COMPARED_RELEASE)?,
            real_apiserver::tools::gitea().map_err(failed)?,
            server.etcd(),
            server.kube_apiserver(),
        ]));
    }
    if arguments.first().is_some_and(|name| name == "calls") {
        let build = ["build", "--release", "--package=bench", "--package=konfidence-cli"];
        program::succeed(program::cargo(root, &build).args(["--bin=bench", "--bin=konfidence"]))?;
        return program::succeed(Command::new(program::target_directory()?.join("release/bench")).args(arguments));
    }
    let build = ["build", "--profile=dist", "--package=bench", "--package=konfidence-controllers"];
    program::succeed(program::cargo(root, &build).args([
        "--bin=bench",
        "--bin=decide",
        "--bin=konfidence-controllers",
    ]))?;
    if arguments.first().is_some_and(|name| name == "forecast") {
        program::succeed(&mut program::cargo(root, &["build", "--profile=dist", "--package=konfidence-cli"]))?;
    }
    program::succeed(Command::new(program::target_directory()?.join("dist/bench")).current_dir(root).args(arguments))
}

#[expect(clippy::expect_used, reason = "patterns are literals, and the test command compiles all of them")]
fn pattern(pattern: &'static str) -> Regex {
    Regex::new(pattern).expect("a valid pattern")
}

/// Returns the root of the workspace.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().map_or_else(PathBuf::new, Path::to_path_buf)
}
