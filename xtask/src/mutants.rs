//! Mutation testing of the decisions: a test has to notice the change of any comparison, branch or value.
//!
//! `tests/README.md` describes the method.

use std::path::Path;
use std::process::Command;

use crate::{TaskError, TaskResult};

/// Folder of the decisions.
const FOLDER: &str = "konfidence-sdk/core/src/promotion/decide";
/// Filters of the tests that run for each mutant: those of the rules, and the scripts of the ablations.
const TESTS: [&str; 2] = ["promotion::", "tests::ablation::promotion::each"];

/// Runs cargo-mutants on these files of the folder, or on all of them.
pub(crate) fn run(root: &Path, files: &[String]) -> TaskResult {
    let files: Vec<String> = match files {
        [] => vec![format!("{FOLDER}/*.rs")],
        files => files.iter().map(|file| format!("{FOLDER}/{file}.rs")).collect(),
    };
    let mut command = Command::new(env!("CARGO"));
    command.current_dir(root).args(["mutants", "--package", "konfidence-sdk-core"]);
    command.args(["--test-package", "konfidence-sdk-core,konfidence-sdk-sim"]);
    for file in &files {
        command.args(["--file", file]);
    }
    let status = command
        .args(["--cargo-arg=--lib", "--baseline", "skip", "--timeout", "300", "--", "--", "--include-ignored"])
        .args(TESTS)
        .status()
        .map_err(|error| TaskError::new(format!("cargo mutants: {error}")))?;
    if status.success() {
        return Ok(());
    }
    let remedy = "add a test for each line of mutants.out/missed.txt, or `cargo install cargo-mutants`";
    Err(TaskError::new(format!("mutants were not noticed, or cargo-mutants did not run: {remedy}")))
}
