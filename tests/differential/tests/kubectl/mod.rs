//! The same kubectl commands against both servers.
//!
//! Compared are the exit code, standard output (objects and table cells, which kubectl formats itself), and the reasons
//! and objects that standard error names. The kubectl of the server's version runs `everyday.cases`, the installed one
//! all other files.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::panic,
    reason = "clippy knows tests by their attribute only"
)]

mod servers;
mod text;
mod transcript;

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use servers::Servers;
use transcript::{Case, Step};

/// Maximum concurrent cases, each on both servers.
const CONCURRENCY: usize = 4;

#[test]
fn kubectl_meets_the_contract() {
    let Some(servers) = Servers::start() else { return };
    let mut cases = transcript::read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("kubectl"));
    servers.prepare(&cases);
    // Slow cases start first, so that their waiting overlaps with the others.
    cases.sort_by_key(|case| Reverse(case.weight()));
    let (next, reports) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..CONCURRENCY {
            scope.spawn(|| {
                while let Some(case) = cases.get(next.fetch_add(1, Ordering::Relaxed)) {
                    let found = compare(case, &servers.run(case));
                    reports.lock().expect("no thread panicked").extend(found);
                }
            });
        }
    });
    let reports = reports.into_inner().expect("no thread panicked");
    assert!(reports.is_empty(), "{} differences (- embedded, + real)\n{}", reports.len(), reports.join("\n"));
}

/// Returns a report for each unexpected result.
fn compare(case: &Case, [embedded, real]: &[Vec<String>; 2]) -> Vec<String> {
    let commands = case.steps.iter().filter_map(|step| match step {
        Step::Run { command, differs } => Some((command, *differs)),
        Step::File { .. } => None,
    });
    let mut reports = Vec::new();
    for ((command, differs), (embedded, real)) in commands.zip(embedded.iter().zip(real)) {
        if (embedded == real) == differs {
            reports.push(format!("{}: {}\n$ {command}\n{}", case.file, case.title, differential::diff(embedded, real)));
        }
    }
    reports
}

/// Returns the root of the repository, `$REPOSITORY` in the cases.
fn repository() -> PathBuf {
    let here = Path::new(env!("CARGO_MANIFEST_DIR"));
    here.ancestors().nth(2).expect("the workspace").to_owned()
}
