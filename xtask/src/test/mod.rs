//! All checks and tests in one command.
//!
//! ```text
//!   tools -> quick checks -> build of the tests -+-> tests, several at a time -> real pods -+-> further parts
//!                                                +-> the SDK's tests                       -+
//!                                                +-> lints, rustdoc, doctests              -+
//! ```
//!
//! Most tests wait for servers and leases, so they run side by side. The compiler and the SDK's tests have no timeouts,
//! and use the processors at a low priority meanwhile. A failure ends the command after its stage.

mod binaries;
mod domain;
mod parts;
mod report;

use std::num::NonZero;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::thread;

use clap::{Args, ValueEnum};
use real_apiserver::tools;

use crate::program;
use crate::{TaskError, TaskResult, api, book, compat, crds, layering, manifests, packages, rbac, statements};
use binaries::Test;
use domain::{Domain, SHORT_SCENARIOS};
use parts::Part;
pub(crate) use parts::faults;
use report::Report;

const CLIPPY: &str = "clippy --workspace --all-targets --all-features -- --deny warnings";

#[derive(Args)]
pub(crate) struct Arguments {
    /// Run nothing but the tests of this domain's rules
    #[arg(conflicts_with_all = ["cluster", "full", "quick", "only"])]
    domain: Option<Domain>,
    /// Also run the part `cluster`, which needs root
    #[arg(long)]
    cluster: bool,
    /// Also run all parts that --only lists
    #[arg(long)]
    full: bool,
    /// Run only the checks of files, the lints and the unit tests of the libraries
    #[arg(long, conflicts_with_all = ["cluster", "full", "only"])]
    quick: bool,
    /// Run nothing but these parts
    #[arg(long, value_name = "PART", value_delimiter = ',', conflicts_with_all = ["cluster", "full"])]
    only: Vec<Part>,
}

impl Arguments {
    fn has(&self, part: Part) -> bool {
        self.full || self.only.contains(&part) || (self.cluster && part == Part::Cluster)
    }
}

/// Runs all checks and tests, and prints how long each took and what was skipped.
pub(crate) fn run(root: &Path, arguments: &Arguments) -> TaskResult {
    if let Some(domain) = arguments.domain {
        return domain.run(root);
    }
    let report = Report::new();
    if !arguments.quick {
        report.step("tools", fetch);
    }
    let done = if arguments.quick {
        quick(root, &report)
    } else if arguments.only.is_empty() {
        stages(root, &report, arguments.has(Part::Cluster))
    } else {
        report.verdict()
    };
    let is_left = |part: Part| arguments.has(part) && (part != Part::Cluster || !arguments.only.is_empty());
    for &part in Part::value_variants().iter().filter(|part| done.is_ok() && is_left(**part)) {
        report.step(&format!("the part {part:?}").to_lowercase(), || part.run(root));
    }
    report.print();
    done?;
    report.verdict()
}

/// Runs the checks that need no compiler.
fn check_files(root: &Path, report: &Report) -> TaskResult {
    let cargo = |line: &str| program::cargo(root, &line.split(' ').collect::<Vec<_>>());
    report.step("layers", || layering::check(root));
    report.step("statements", || statements::check(root));
    report.step("book", || book::build(root, true));
    report.step("crds", || crds::run(root, true));
    report.step("rbac", || rbac::run(root, true));
    report.step("manifests", || manifests::run(root, true));
    report.step("packages", || packages::run(root, true));
    report.step("compatibility of schemas", || compat::check_schemas(root));
    if has_component(root, "fmt", "rustfmt")? {
        report.command("format", &mut cargo("fmt --all --check"));
    }
    if program::has("shellcheck", "the lints of the node's scripts")? {
        let scripts = "shellcheck tests/node/files/init.sh tests/node/files/bin/*";
        report.command("shellcheck", program::command("sh", root).args(["-c", scripts]));
    }
    report.verdict()
}

fn quick(root: &Path, report: &Report) -> TaskResult {
    let cargo = |line: &str| program::cargo(root, &line.split(' ').collect::<Vec<_>>());
    check_files(root, report)?;
    if has_component(root, "clippy", "clippy")? {
        report.command("clippy", &mut cargo(CLIPPY));
    }
    let mut tests =
        cargo("test --workspace --exclude konfidence-sdk-sim --all-features --lib -- --show-output --skip=sim::");
    report.command("unit tests", tests.env("KUBECONFIG", "/dev/null").env_remove("KUBERNETES_SERVICE_HOST"));
    report
        .command("scenarios of releases", cargo("test --workspace --all-features --test=sdk --").args(SHORT_SCENARIOS));
    report.verdict()
}

fn stages(root: &Path, report: &Report, with_cluster: bool) -> TaskResult {
    check_files(root, report)?;
    let tests = report.step("build of the tests", || binaries::build(root)).unwrap_or_default();
    report.verdict()?;

    let pods = with_cluster.then(|| parts::cluster(&tests)).transpose()?;
    let (untimed, timed): (Vec<_>, Vec<_>) = tests.into_iter().partition(|test| test.is_untimed);
    thread::scope(|scope| {
        scope.spawn(|| {
            for test in &untimed {
                report.command(&test.name, &mut at_low_priority(&test.command));
            }
        });
        scope.spawn(|| {
            side_by_side(root, report, timed);
            if let Some(mut pods) = pods.filter(|_| report.verdict().is_ok()) {
                report.step("the part cluster", || program::succeed(&mut pods));
            }
        });
        compile(root, report)
    })?;
    report.verdict()
}

/// Runs the tests that wait for servers.
fn side_by_side(root: &Path, report: &Report, tests: Vec<Test>) {
    let queue = Mutex::new(tests.into_iter());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
    let work = || {
        while let Some(mut test) = next() {
            report.command(&test.name, &mut test.command);
        }
    };
    thread::scope(|scope| {
        let processors = thread::available_parallelism().map_or(2, NonZero::get);
        for _ in 0..if real_apiserver::users_cluster().is_some() { 1 } else { processors.clamp(2, 6) } {
            scope.spawn(work);
        }
        report.step("compatibility of programs", || compat::check_programs(root));
        // Tests on a user's cluster would see each other's objects.
        if real_apiserver::users_cluster().is_none() {
            work();
        }
    });
}

/// Runs the steps that need the compiler. They yield the processors to the tests, which have timeouts.
fn compile(root: &Path, report: &Report) -> TaskResult {
    let cargo = |line: &str| at_low_priority(&program::cargo(root, &line.split(' ').collect::<Vec<_>>()));
    if has_component(root, "clippy", "clippy")? {
        report.command("clippy", &mut cargo(CLIPPY));
        // The SDK as a third party builds it: without the features that all other steps enable.
        report.command("clippy with default features", &mut cargo("clippy --package embedded-tool -- --deny warnings"));
        let bare =
            "clippy --package konfidence-sdk --no-default-features --features k8s-openapi/v1_36 -- --deny warnings";
        report.command("clippy without default features", &mut cargo(bare));
    }
    if report.command("rustdoc", &mut at_low_priority(&api::document(root)?)) {
        report.step("listing of the public API", || api::list(root, true));
        report.step("compatibility of libraries", || compat::check_rust(root));
    }
    report.command("doctests", &mut cargo("test --workspace --all-features --doc --no-fail-fast"));
    Ok(())
}

fn at_low_priority(command: &Command) -> Command {
    let mut nice = Command::new("nice");
    nice.args(["-n", "19"]).arg(command.get_program()).args(command.get_args());
    nice.current_dir(command.get_current_dir().unwrap_or(Path::new(".")));
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => nice.env(name, value),
            None => nice.env_remove(name),
        };
    }
    nice
}

/// Returns whether a subcommand of cargo is installed, and otherwise reports a skip.
fn has_component(root: &Path, subcommand: &str, component: &str) -> TaskResult<bool> {
    if program::output(&mut program::cargo(root, &[subcommand, "--version"])).is_ok() {
        return Ok(true);
    }
    program::skip(&format!("cargo {subcommand}: run `rustup component add {component}`")).map(|()| false)
}

/// Fetches the pinned tools and the real API server before the tests, so that no test waits minutes for them.
pub(crate) fn fetch() -> TaskResult {
    // The tests that need a tool which could not be fetched report their skip.
    for failure in tools::fetch() {
        eprintln!("warning: {failure}");
    }
    if real_apiserver::is_available() {
        real_apiserver::build().map_err(|error| TaskError::new(error.to_string()))?;
    }
    Ok(())
}
