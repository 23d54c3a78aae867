//! All checks and tests in one command: quick steps first, and none after one that failed.

use std::path::Path;
use std::thread;

use crate::program::{self, succeed};
use crate::{TaskError, TaskResult, api, book, crds, layering, manifests, rbac, statements};

/// Runs all checks and tests. The demo and the examples are run by tests of their packages.
pub(crate) fn run(root: &Path) -> TaskResult {
    let cargo = |arguments: &[&str]| succeed(&mut program::cargo(root, arguments));
    layering::check(root)?;
    statements::check(root)?;
    book::build(root, true)?;
    crds::run(root, true)?;
    rbac::run(root, true)?;
    manifests::run(root, true)?;
    cargo(&["fmt", "--all", "--check"])?;
    cargo(&["clippy", "--workspace", "--all-targets", "--all-features", "--", "--deny", "warnings"])?;
    // The SDK as a third party builds it: without the features that all other steps enable.
    cargo(&["clippy", "--package", "embedded-tool", "--", "--deny", "warnings"])?;
    api::run(root, true)?;
    build_real_server()?;
    cargo(&["test", "--workspace", "--all-features", "--no-run"])?;
    // Many tests wait for servers and leases. The searches use the processors meanwhile.
    thread::scope(|scope| {
        let searches = scope.spawn(|| search(root));
        let tests = cargo(&["test", "--workspace", "--all-features", "--no-fail-fast"]);
        tests.and(searches.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
    })?;
    println!("\nall steps passed");
    Ok(())
}

/// Builds and runs the simulator and the exploration, at the lowest priority.
fn search(root: &Path) -> TaskResult {
    let run = |program: &Path, arguments: &[&str]| {
        succeed(program::command("nice", root).args(["-n", "19"]).arg(program).args(arguments))
    };
    // In one build: alone they have different features, and their dependencies would be built twice.
    let arguments = ["build", "--quiet", "--profile", "search", "--package", "worlds", "--package", "exhaustive"];
    run(Path::new(env!("CARGO")), &arguments)?;
    let built = program::target_directory()?.join("search");
    run(&built.join("worlds"), &["--steps", "1000000"])?;
    run(&built.join("worlds"), &["--domain", "upgrade", "--steps", "500000"])?;
    run(&built.join("exhaustive"), &[])
}

/// Runs the fault tests at their full sizes.
pub(crate) fn faults(root: &Path) -> TaskResult {
    build_real_server()?;
    succeed(program::cargo(root, &["test", "--package", "e2e", "--test", "faults"]).env("KONFIDENCE_FAULTS", "full"))
}

/// Builds the real API server before the tests, so that no test waits minutes for it.
fn build_real_server() -> TaskResult {
    if !real_apiserver::has_go() {
        return program::skip("the tests on a real API server need Go 1.26");
    }
    println!("\n== the real API server");
    real_apiserver::build().map(drop).map_err(|error| TaskError::new(error.to_string()))
}
