//! All checks and tests in one command.
//!
//! ```text
//!   checks of files -> cargo test -> build -> generated files -+-> tests with servers -> real pods -+-> further parts
//!                                                              +-> doctests, lints, rustdoc        -+
//! ```
//!
//! The tests with servers mostly wait, so they run side by side, and the compiler uses the processors meanwhile. A failure
//! ends the command after its stage.
//!
//! [`tiers`] says when each test runs, [`parts`] lists the further parts, and [`guards`] says which of those a change of a
//! folder needs.

mod binaries;
mod checks;
mod domain;
mod guards;
mod layout;
mod parts;
mod report;
mod tiers;

use std::collections::BTreeSet;
use std::num::NonZero;
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::thread;

use clap::{Args, ValueEnum};
use real_apiserver::tools;

use crate::{TaskError, TaskResult, compat, program};
use binaries::Test;
use domain::Domain;
pub(crate) use parts::faults;
use parts::{Part, Piece, Profile};
use report::Report;
use tiers::{ON_PODS_IN_CI, Tier};

#[derive(Args)]
#[expect(clippy::struct_excessive_bools, reason = "they are the flags of a command")]
pub(crate) struct Arguments {
    /// Run nothing but the tests of this domain's rules
    #[arg(conflicts_with_all = ["changed", "cluster", "full", "pods", "quick", "only", "list"])]
    domain: Option<Domain>,
    /// Also run the parts that guard what has changed since this commit, with uncommitted and untracked files
    #[arg(long, value_name = "REV")]
    changed: Option<String>,
    /// Run nothing, and print the parts that the other flags select
    #[arg(long)]
    list: bool,
    /// Also run one release on real pods, which needs root; this is what CI runs
    #[arg(long)]
    pods: bool,
    /// Also run the part `cluster`, which needs root
    #[arg(long)]
    cluster: bool,
    /// Also run all parts that --only lists
    #[arg(long)]
    full: bool,
    /// Run only the checks of files, `cargo test`, clippy and the unit tests of the other libraries
    #[arg(long, conflicts_with_all = ["changed", "cluster", "full", "pods", "only"])]
    quick: bool,
    /// Leave out `cargo test`, because it has just passed
    #[arg(long)]
    after_cargo_test: bool,
    /// Run nothing but these parts, or these pieces of a part
    #[arg(long, value_name = "PART", value_delimiter = ',', value_parser = parts::parser())]
    #[arg(conflicts_with_all = ["changed", "cluster", "full", "pods"])]
    only: Vec<BTreeSet<Piece>>,
}

impl Arguments {
    /// Returns the pieces that the flags name.
    fn pieces(&self) -> BTreeSet<Piece> {
        let mut parts = Vec::new();
        parts.extend(self.cluster.then_some(Part::Cluster));
        if self.full {
            parts.extend(Part::value_variants());
        }
        let named = self.only.iter().flatten().copied().chain(self.pods.then_some(ON_PODS_IN_CI));
        parts.into_iter().flat_map(Part::pieces).chain(named).collect()
    }
}

/// Runs all checks and tests, and prints how long each took and what was skipped.
pub(crate) fn run(root: &Path, arguments: &Arguments) -> TaskResult {
    if let Some(domain) = arguments.domain {
        return domain.run(root);
    }
    let mut pieces = arguments.pieces();
    if arguments.list {
        for piece in &pieces {
            println!("{piece}");
        }
    }
    if let Some(revision) = &arguments.changed {
        pieces.extend(select_changed(root, revision)?.into_iter().flat_map(Part::pieces));
    }
    if arguments.list {
        return Ok(());
    }
    let report = Report::new();
    let done = run_tiers(root, &report, arguments, pieces);
    report.print();
    done
}

/// Prints and returns the parts that guard the changes since `revision`.
fn select_changed(root: &Path, revision: &str) -> TaskResult<Vec<Part>> {
    let touched = guards::touched_since(root, revision)?;
    if touched.is_empty() {
        println!("no further part guards the changes since {revision}");
    }
    for (part, folders) in &touched {
        println!("{:14}{}", part.to_string(), folders.iter().copied().collect::<Vec<_>>().join(", "));
    }
    Ok(touched.into_keys().collect())
}

fn run_tiers(root: &Path, report: &Report, arguments: &Arguments, mut pieces: BTreeSet<Piece>) -> TaskResult {
    if !arguments.quick {
        report.step("tools", fetch);
    }
    if arguments.only.is_empty() {
        checks::of_files(root, report)?;
        if !arguments.after_cargo_test {
            report.step("cargo test", || program::succeed(&mut program::cargo(root, &["test"])));
            report.verdict()?;
        }
        if arguments.quick {
            return quick(root, report);
        }
        let pods = pieces.take(&ON_PODS_IN_CI);
        second_tier(root, report, pods)?;
    }
    // The further parts run on the pinned release, because some compare with it or need what it has added.
    if pieces.iter().any(|piece| piece.part.needs_a_server()) {
        report.step("the pinned API server", fetch_with_pinned_server);
        report.verdict()?;
    }
    for piece in pieces {
        let tests = report
            .step(&format!("build for {piece}"), || binaries::build(root, piece.part.profile(), &[Tier::In(piece)]));
        if let Some(tests) = tests {
            run_piece(root, report, piece, tests);
        }
    }
    report.verdict()
}

fn quick(root: &Path, report: &Report) -> TaskResult {
    let tests = report.step("build of the tests", || binaries::build_of_libraries(root));
    report.verdict()?;
    checks::of_generated_files(root, report)?;
    checks::clippy(root, report, 0)?;
    side_by_side(report, tests.unwrap_or_default(), || ());
    report.verdict()
}

/// Runs what CI adds to `cargo test`. The release on pods mostly waits and needs no cargo, so it runs beside the lints.
fn second_tier(root: &Path, report: &Report, pods: Option<Piece>) -> TaskResult {
    let tiers: Vec<_> = pods.map(Tier::In).into_iter().chain([Tier::Ci]).collect();
    let tests = report.step("build of the tests", || binaries::build(root, Profile::Test, &tiers));
    report.verdict()?;
    checks::of_generated_files(root, report)?;

    let (tests, on_pods): (Vec<_>, _) = tests.into_iter().flatten().partition(|test| test.tier == Tier::Ci);
    // Beside other programs, a low priority would leave the compiler no time at all. So it yields only to pods.
    let niceness = if pods.is_some() { 19 } else { 0 };
    thread::scope(|scope| {
        scope.spawn(|| {
            side_by_side(report, tests, || {
                report.step("compatibility of programs", || compat::check_programs(root));
            });
            if let Some(pods) = pods
                && report.verdict().is_ok()
            {
                run_piece(root, report, pods, on_pods);
            }
        });
        checks::with_the_compiler(root, report, niceness)
    })?;
    report.verdict()
}

/// Runs the tests of a piece that may overlap, then those that need the machine for themselves, and then its commands.
fn run_piece(root: &Path, report: &Report, piece: Piece, tests: Vec<Test>) {
    let (alone, others): (Vec<_>, _) = tests.into_iter().partition(|test| test.runs_alone);
    report.step(&format!("the part {piece}"), || {
        let have_passed = side_by_side(report, others, || ());
        piece.run(root, alone)?;
        if have_passed { Ok(()) } else { Err(TaskError::new(format!("tests of the part {piece} have failed"))) }
    });
}

/// Runs `tests`, a few at a time, and `beside` meanwhile. Returns whether all tests have passed.
fn side_by_side(report: &Report, tests: Vec<Test>, beside: impl FnOnce()) -> bool {
    let queue = Mutex::new(tests.into_iter());
    let next = || queue.lock().unwrap_or_else(PoisonError::into_inner).next();
    let work = || {
        let mut have_passed = true;
        while let Some(mut test) = next() {
            have_passed &= report.command(&test.name, &mut test.command);
        }
        have_passed
    };
    // Tests on a user's cluster would see each other's objects.
    if real_apiserver::users_cluster().is_some() {
        beside();
        return work();
    }
    thread::scope(|scope| {
        let processors = thread::available_parallelism().map_or(2, NonZero::get);
        let workers: Vec<_> = (0..processors.clamp(2, 6)).map(|_| scope.spawn(work)).collect();
        beside();
        let have_passed = work();
        workers.into_iter().all(|worker| worker.join().unwrap_or(false)) && have_passed
    })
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

/// Fetches the same, but first builds the pinned API server if there is Go.
pub(crate) fn fetch_with_pinned_server() -> TaskResult {
    if real_apiserver::has_go() {
        real_apiserver::build_pinned().map_err(|error| TaskError::new(error.to_string()))?;
    }
    fetch()
}

/// Fetches and builds the programs of all further parts, so that the jobs of a workflow can share one cache.
pub(crate) fn fetch_for_all_parts() -> TaskResult {
    let failed = |error: real_apiserver::Error| TaskError::new(error.to_string());
    fetch_with_pinned_server()?;
    real_node::programs::fetch()?;
    real_apiserver::argocd::build().map_err(failed)?;
    real_apiserver::envoy::build().map_err(failed)?;
    tools::gitea().map(drop).map_err(failed)
}
