//! Rule ablation: scripts and report. Hooks exist only in the SDK's tests, so a test does the work.

use std::path::Path;

use crate::{TaskResult, program};

/// Searches for missing scripts and writes the report, or with `check` fails if anything is stale.
pub(crate) fn run(root: &Path, check: bool, release: bool) -> TaskResult {
    let mut test = program::cargo(root, &["test", "--package", "konfidence-sdk-sim", "--all-features", "--lib"]);
    test.args(release.then_some("--profile=search")).args(["--", "--include-ignored", "--nocapture"]);
    let filters: &[&str] = if check { &["tests::ablation", "--skip=::update"] } else { &["tests::ablation::update"] };
    program::succeed(test.args(filters))
}
