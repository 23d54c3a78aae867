//! All checks and tests in one command.
//!
//! ```text
//!   tools -> quick checks -> build of the tests -+-> tests, several at a time -> real pods -+-> further parts
//!                                                +-> the SDK's tests, doctests             -+
//!                                                +-> lints, rustdoc                        -+
//! ```
//!
//! Most tests wait for servers and leases, so they run side by side. The compiler and the SDK's tests use the
//! processors meanwhile, at a low priority if pods run beside them. A failure ends the command after its stage.
//!
//! Every run has the *ordinary* tests, and the others are in [parts]. [`places`] says which test is where, and [`guards`]
//! which parts a change of a folder needs.

mod binaries;
mod domain;
mod guards;
mod parts;
mod places;
mod report;

use std::collections::BTreeSet;
use std::num::NonZero;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::thread;

use clap::{Args, ValueEnum};
use real_apiserver::tools;

use crate::program;
use crate::{TaskError, TaskResult, api, book, compat, crds, layering, manifests, openapi, packages, rbac, statements};
use binaries::{Test, Timing};
use domain::{Domain, SHORT_SCENARIOS};
use parts::Part;
pub(crate) use parts::faults;
use places::Place;
use report::Report;

const CLIPPY: &str = "clippy --workspace --all-targets --all-features -- --deny warnings";

#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are the flags of a command")]
pub(crate) struct Arguments {
    /// Run nothing but the tests of this domain's rules
    #[arg(conflicts_with_all = ["changed", "cluster", "full", "pods", "quick", "only"])]
    domain: Option<Domain>,
    /// Also run the parts that guard what has changed since this commit, with uncommitted and untracked files
    #[arg(long, value_name = "REV")]
    changed: Option<String>,
    /// Run nothing, and print the parts that --changed selects
    #[arg(long, requires = "changed")]
    list: bool,
    /// Also run the parts `pods`, which needs root, and `features`; this is what CI runs
    #[arg(long)]
    pods: bool,
    /// Also run the part `cluster`, which needs root
    #[arg(long)]
    cluster: bool,
    /// Also run all parts that --only lists
    #[arg(long)]
    full: bool,
    /// Run only the checks of files, the lints and the unit tests of the libraries
    #[arg(long, conflicts_with_all = ["changed", "cluster", "full", "pods", "only"])]
    quick: bool,
    /// Run nothing but these parts
    #[arg(long, value_name = "PART", value_delimiter = ',', conflicts_with_all = ["changed", "cluster", "full", "pods"])]
    only: Vec<Part>,
}

impl Arguments {
    /// Returns the parts that the flags name.
    fn parts(&self) -> BTreeSet<Part> {
        let mut parts: BTreeSet<_> = self.only.iter().copied().collect();
        if self.pods {
            parts.extend([Part::Pods, Part::Features]);
        }
        parts.extend(self.cluster.then_some(Part::Cluster));
        if self.full {
            parts.extend(Part::value_variants());
        }
        parts
    }
}

/// Runs all checks and tests, and prints how long each took and what was skipped.
pub(crate) fn run(root: &Path, arguments: &Arguments) -> TaskResult {
    if let Some(domain) = arguments.domain {
        return domain.run(root);
    }
    let mut parts = arguments.parts();
    if let Some(revision) = &arguments.changed {
        parts.extend(select_changed(root, revision)?);
    }
    if arguments.list {
        return Ok(());
    }
    let report = Report::new();
    let done =
        if arguments.quick { quick(root, &report) } else { stages(root, &report, arguments.only.is_empty(), &parts) };
    report.print();
    done
}

/// Prints and returns the parts that guard the changes since `revision`.
fn select_changed(root: &Path, revision: &str) -> TaskResult<Vec<Part>> {
    let touched = guards::touched_since(root, revision)?;
    if touched.is_empty() {
        println!("the ordinary tests guard all changes since {revision}");
    }
    for (part, folders) in &touched {
        println!("{:14}{}", part.to_string(), folders.iter().copied().collect::<Vec<_>>().join(", "));
    }
    Ok(touched.into_keys().collect())
}

/// Runs the checks that need no compiler.
fn check_files(root: &Path, report: &Report) -> TaskResult {
    let cargo = |line: &str| program::cargo(root, &line.split(' ').collect::<Vec<_>>());
    report.step("layers", || layering::check(root));
    report.step("statements", || statements::check(root));
    report.step("guards of the folders", || guards::check(root));
    report.step("book", || book::build(root, true));
    report.step("crds", || crds::run(root, true));
    report.step("openapi", || openapi::run(root, true));
    report.step("rbac", || rbac::run(root, true));
    report.step("manifests", || manifests::run(root, true));
    report.step("packages", || packages::run(root, true));
    report.step("compatibility of schemas", || compat::check_schemas(root));
    if has_component(root, "fmt", "rustfmt")? {
        report.command("format", &mut cargo("fmt --all --check"));
    }
    if program::has("shellcheck", "the lints of the scripts")? {
        let scripts =
            "shellcheck install.sh tests/bench/*.sh tests/hosts/*.sh tests/node/files/bin/* tests/node/*/*.sh";
        report.command("shellcheck", program::command("sh", root).args(["-c", scripts]));
    }
    if program::has("actionlint", "the lints of the workflows")? {
        report.command(
            "actionlint",
            program::command("actionlint", root)
                .args(["release", "test"].map(|name| format!(".github/workflows/{name}.yml"))),
        );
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

/// Runs `parts`, and with `has_ordinary` first the checks and the ordinary tests.
fn stages(root: &Path, report: &Report, has_ordinary: bool, parts: &BTreeSet<Part>) -> TaskResult {
    report.step("tools", if parts.iter().copied().any(places::has_tests) { fetch_with_pinned_server } else { fetch });
    let mut places: Vec<_> = parts.iter().copied().filter(|part| places::has_tests(*part)).map(Place::In).collect();
    if has_ordinary {
        check_files(root, report)?;
        places.push(Place::Ordinary);
    }
    let mut tests = Vec::new();
    if !places.is_empty() {
        tests = report.step("build of the tests", || binaries::build(root, &places)).unwrap_or_default();
    }
    report.verdict()?;

    let (mut alone, tests): (Vec<_>, Vec<_>) = tests.into_iter().partition(|test| test.timing == Timing::Alone);
    let (untimed, timed): (Vec<_>, Vec<_>) = tests.into_iter().partition(|test| test.timing == Timing::Untimed);
    let (beside_lints, last): (Vec<Part>, Vec<Part>) = parts.iter().partition(|part| part.runs_beside_lints());
    // Beside other programs, a low priority would leave these steps no time at all. So they yield only to pods.
    let niceness = if beside_lints.is_empty() { 0 } else { 19 };
    let mut run_parts = |parts: &[Part]| {
        // Parts take long, so they do not begin once an ordinary test has failed.
        if has_ordinary && report.verdict().is_err() {
            return;
        }
        for part in parts {
            let own: Vec<_> = alone.extract_if(.., |test| test.place == Place::In(*part)).collect();
            if !own.is_empty() || part.has_commands() {
                report.step(&format!("the part {part}"), || part.run(root, own));
            }
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| {
            for test in &untimed {
                report.command(&test.name, &mut nice(niceness, &test.command));
            }
            // Once they are built they need no cargo, so they run beside the last lints, which keep one processor busy.
            if has_ordinary {
                let doctests =
                    program::cargo(root, &["test", "--workspace", "--all-features", "--doc", "--no-fail-fast"]);
                report.command("doctests", &mut nice(niceness, &doctests));
            }
        });
        scope.spawn(|| {
            side_by_side(report, timed, || {
                if has_ordinary {
                    report.step("compatibility of programs", || compat::check_programs(root));
                }
            });
            run_parts(&beside_lints);
        });
        if has_ordinary { compile(root, report, niceness) } else { Ok(()) }
    })?;
    run_parts(&last);
    report.verdict()
}

/// Runs the tests that wait for servers, and `beside` meanwhile.
fn side_by_side(report: &Report, tests: Vec<Test>, beside: impl FnOnce()) {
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
        beside();
        // Tests on a user's cluster would see each other's objects.
        if real_apiserver::users_cluster().is_none() {
            work();
        }
    });
}

/// Runs the steps that need the compiler.
fn compile(root: &Path, report: &Report, niceness: u8) -> TaskResult {
    let cargo = |line: &str| nice(niceness, &program::cargo(root, &line.split(' ').collect::<Vec<_>>()));
    let mut rustdoc = api::document(root)?;
    if has_component(root, "clippy", "clippy")? {
        report.command("clippy", &mut cargo(CLIPPY));
        reuse_clippys_work(&mut rustdoc);
        // The SDK as a third party builds it: without the features that all other steps enable.
        let with_defaults = "clippy --package embedded-tool --features=konfidence-sdk/default -- --deny warnings";
        report.command("clippy with default features", &mut cargo(with_defaults));
    }
    if report.command("rustdoc", &mut nice(niceness, &rustdoc)) {
        report.step("listing of the public API", || api::list(root, true));
        report.step("compatibility of libraries", || compat::check_rust(root));
    }
    Ok(())
}

/// Sets what `cargo clippy` sets for [`CLIPPY`]. Otherwise cargo would check each library of the workspace again for rustdoc.
///
/// If a later clippy passes its arguments in another way, only that saving is lost.
fn reuse_clippys_work(cargo: &mut Command) {
    let driver = Path::new(env!("CARGO")).with_file_name("clippy-driver");
    if driver.exists() {
        cargo.env("RUSTC_WORKSPACE_WRAPPER", driver);
        cargo.env("CLIPPY_ARGS", "--deny__CLIPPY_HACKERY__warnings__CLIPPY_HACKERY__");
    }
}

fn nice(niceness: u8, command: &Command) -> Command {
    let mut nice = Command::new("nice");
    nice.args(["-n", &niceness.to_string()]).arg(command.get_program()).args(command.get_args());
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

/// Fetches the pinned tools and a real API server before the tests, so that no test waits minutes for them.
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

/// Fetches the same, but first builds the pinned API server if there is Go. Some of the further parts need that release.
pub(crate) fn fetch_with_pinned_server() -> TaskResult {
    if real_apiserver::has_go() {
        real_apiserver::build_pinned().map_err(|error| TaskError::new(error.to_string()))?;
    }
    fetch()
}
