//! Rule ablation: scripts and report. Hooks exist only in the SDK's tests, so a test does the work.

use std::path::Path;

use crate::{TaskResult, program};

/// Searches for missing scripts and writes the report, or with `check` fails if anything is stale.
pub(crate) fn run(root: &Path, check: bool, release: bool) -> TaskResult {
    let mut test = program::cargo(root, &["test", "--package", "konfidence-sdk-sim", "--all-features", "--lib"]);
    test.args(release.then_some("--profile=search")).args(["tests::ablation", "--", "--nocapture"]);
    program::succeed(test.args((!check).then_some("--ignored")))
}
