//! All checks and tests in one command.
//!
//! ```text
//!   tools -> quick checks -> build of the tests -+-> test binaries, several at a time -+-> --full: searches, packages
//!                                                +-> doctests, lints, rustdoc          -+
//! ```
//!
//! Most tests wait for servers and leases, so they run side by side, and the compiler uses the processors meanwhile. A
//! failure ends the command after its stage.

mod binaries;
mod report;

use std::num::NonZero;
use std::path::Path;
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::thread;

use real_apiserver::tools;

use crate::program::{self, succeed};
use crate::{TaskError, TaskResult, api, book, compat, crds, layering, manifests, packages, rbac, statements};
use report::Report;

/// Runs all checks and tests, and prints how long each took and what was skipped.
pub(crate) fn run(root: &Path, full: bool) -> TaskResult {
    let report = Report::new();
    let done = stages(root, full, &report);
    report.print();
    done?;
    report.verdict()
}

fn stages(root: &Path, full: bool, report: &Report) -> TaskResult {
    let cargo = |line: &str| program::cargo(root, &line.split(' ').collect::<Vec<_>>());
    report.step("tools", fetch);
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
    report.verdict()?;

    let tests = report.step("build of the tests", || binaries::build(root)).unwrap_or_default();
    report.verdict()?;

    let queue = Mutex::new(tests.into_iter());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
    let work = || {
        while let Some(mut test) = next() {
            report.command(&test.name, &mut test.command);
        }
    };
    thread::scope(|scope| {
        scope.spawn(|| {
            report.step("compatibility of programs", || compat::check_programs(root));
            // Tests on a user's cluster would see each other's objects.
            if real_apiserver::users_cluster().is_none() {
                work();
            }
        });
        let processors = thread::available_parallelism().map_or(2, NonZero::get);
        for _ in 0..if real_apiserver::users_cluster().is_some() { 1 } else { processors.clamp(2, 6) } {
            scope.spawn(work);
        }
        compile(root, report)
    })?;
    report.verdict()?;

    if full {
        report.step("long searches", || search(root));
        report.step("long simulations of assembly and pipelines", || surveys(root));
        report.step("fault tests at full size", || faults(root));
        report.step("the real Argo CD", || argocd(root));
        report.step("builds from the packages", || packages::install(root));
    }
    Ok(())
}

/// Runs the steps that need the compiler. They yield the processors to the tests, which have timeouts.
fn compile(root: &Path, report: &Report) -> TaskResult {
    let cargo = |line: &str| at_low_priority(&program::cargo(root, &line.split(' ').collect::<Vec<_>>()));
    if has_component(root, "clippy", "clippy")? {
        report.command("clippy", &mut cargo("clippy --workspace --all-targets --all-features -- --deny warnings"));
        // The SDK as a third party builds it: without the features that all other steps enable.
        report.command("clippy without features", &mut cargo("clippy --package embedded-tool -- --deny warnings"));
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
    nice.args(["-n", "10"]).arg(command.get_program()).args(command.get_args());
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
    let mut test = program::cargo(root, &["test", "--workspace", "--all-features", "--lib", "--", "--ignored"]);
    succeed(test.args(["sim::assembly", "sim::pipeline"]))
}

/// Runs the fault tests at their full sizes.
pub(crate) fn faults(root: &Path) -> TaskResult {
    fetch()?;
    let mut test = program::cargo(root, &["test", "--workspace", "--all-features", "--test=faults", "--test=crash"]);
    succeed(test.env("KONFIDENCE_FAULTS", "full"))?;
    let mut chain = program::cargo(root, &["test", "--workspace", "--all-features", "--test=routing", "whole_chain"]);
    succeed(chain.env("KONFIDENCE_FAULTS", "full"))
}

/// Runs the test of pipelines that builds and starts Argo CD.
fn argocd(root: &Path) -> TaskResult {
    succeed(&mut program::cargo(root, &["test", "--workspace", "--all-features", "--test=pipeline", "--", "--ignored"]))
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
