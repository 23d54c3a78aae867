//! End-to-end tests of promotion, by statement of the specification (P, C and S).
//!
//! A case is an `async fn(&Fixture)`. `cases!` turns it into the tests `in_process::p24_…` and `real::p24_…`, and a few
//! also run as `over_tcp::…`. A fixture is a project with the Landscape `eu`, running controllers, an administrator and
//! a user who approves.
//!
//! Cases mostly wait, so more of them run at a time than there are processors. That takes a custom harness, which
//! accepts the usual arguments.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "clippy knows tests by their attribute only"
)]

mod approval;
mod choosing;
mod cleanup;
mod cost;
mod definitions;
mod drift;
mod execution;
mod faults;
mod fixture;
mod landscapes;
mod references;
mod rights;
mod tenants;
mod users;

use libtest_mimic::{Arguments, Trial};

/// Declares the cases of a module.
macro_rules! cases {
    ($($case:ident),+ $(,)?) => {
        pub(crate) fn trials() -> Vec<libtest_mimic::Trial> {
            let cases: &[(&str, crate::fixture::Case)] = &[$((stringify!($case), |fixture| Box::pin($case(fixture)))),+];
            cases.iter().flat_map(|(name, case)| crate::fixture::trials(name, *case)).collect()
        }
    };
}
use cases;

fn main() {
    let mut arguments = Arguments::from_args();
    let trials: Vec<Trial> = [
        approval::trials(),
        choosing::trials(),
        cost::trials(),
        definitions::trials(),
        drift::trials(),
        cleanup::trials(),
        execution::trials(),
        faults::trials(),
        landscapes::trials(),
        users::trials(),
        references::trials(),
        rights::trials(),
        tenants::trials(),
    ]
    .into_iter()
    .flatten()
    .collect();
    // One thread each; `Turn` limits how many run at a time.
    arguments.test_threads = arguments.test_threads.or(Some(trials.len()));
    libtest_mimic::run(&arguments, trials).exit();
}
