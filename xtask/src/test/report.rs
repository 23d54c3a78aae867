//! The record of a run: how each step ended, how long it took, and what was skipped.

#![expect(clippy::disallowed_methods, reason = "durations of steps are measured outside of any runtime")]

use std::collections::BTreeSet;
use std::io::{Read, Seek};
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use real_apiserver::tools::{self, SKIPPED, TOOLS};

use crate::{TaskError, TaskResult, program};

pub(super) struct Report {
    began: Instant,
    steps: Mutex<Vec<Step>>,
}

struct Step {
    name: String,
    took: Duration,
    passed: bool,
    skips: Vec<String>,
}

impl Report {
    pub(super) fn new() -> Self {
        Self { began: Instant::now(), steps: Mutex::default() }
    }

    /// Runs a step, and returns its result unless it failed.
    pub(super) fn step<T>(&self, name: &str, step: impl FnOnce() -> TaskResult<T>) -> Option<T> {
        let began = Instant::now();
        let result = step().inspect_err(|error| eprintln!("error: {error}")).ok();
        self.record(Step { name: name.to_owned(), took: began.elapsed(), passed: result.is_some(), skips: Vec::new() });
        result
    }

    /// Runs a command as a step, and returns whether it passed. Its output is shown only if it failed.
    pub(super) fn command(&self, name: &str, command: &mut Command) -> bool {
        let began = Instant::now();
        let (passed, output) = capture(command).unwrap_or_else(|error| (false, error.to_string()));
        if !passed {
            let line = program::line(command);
            // A list of tests to skip would fill the screen.
            let heading = if line.contains(" --exact --skip=") { name } else { &line };
            eprintln!("\n== {heading}\n{}", without_successes(&output));
        }
        let skips = output.lines().filter_map(|line| line.split_once(SKIPPED));
        let skips = skips.map(|(_, why)| why.trim_start_matches([':', ' ']).to_owned()).collect();
        self.record(Step { name: name.to_owned(), took: began.elapsed(), passed, skips });
        passed
    }

    /// Fails if a step has failed, or with `CI=true` if one has skipped something.
    pub(super) fn verdict(&self) -> TaskResult {
        let steps = self.steps();
        let failed = steps.iter().filter(|step| !step.passed || (tools::is_ci() && !step.skips.is_empty()));
        let failed: Vec<_> = failed.map(|step| step.name.as_str()).collect();
        if failed.is_empty() { Ok(()) } else { Err(TaskError::new(format!("failed: {}", failed.join("; ")))) }
    }

    /// Prints the steps, longest first, then what was skipped and how to get it.
    pub(super) fn print(&self) {
        let mut steps = self.steps();
        steps.sort_by_key(|step| std::cmp::Reverse(step.took));
        println!("\n{} in all, of which these steps overlapped:", minutes(self.began.elapsed()).trim());
        steps.iter().for_each(Step::print);
        let skips: BTreeSet<_> = steps.iter().flat_map(|step| step.skips.clone()).chain(tools::skips()).collect();
        if skips.is_empty() {
            println!("\nnothing was skipped");
            return;
        }
        println!("\nskipped:");
        for skip in &skips {
            println!("  {skip}");
        }
        let is_named = |name: &str| skips.iter().any(|skip| skip.split([' ', ',', ':']).any(|word| word == name));
        for tool in TOOLS.iter().filter(|tool| is_named(tool.name) && !tool.is_present()) {
            println!("to get {}: {}", tool.name, tool.remedy());
        }
    }

    fn record(&self, step: Step) {
        step.print();
        self.steps().push(step);
    }

    fn steps(&self) -> MutexGuard<'_, Vec<Step>> {
        self.steps.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Step {
    fn print(&self) {
        println!("{}  {:6}  {}", minutes(self.took), if self.passed { "ok" } else { "FAILED" }, self.name);
    }
}

/// Cuts what passing tests have printed from the output of a test binary, where it would bury the failure.
fn without_successes(output: &str) -> String {
    match (output.split_once("\nsuccesses:\n"), output.find("\nfailures:\n")) {
        (Some((head, _)), Some(failures)) => format!("{head}{}", &output[failures..]),
        _ => output.to_owned(),
    }
}

fn minutes(duration: Duration) -> String {
    format!("{:3}:{:02}", duration.as_secs() / 60, duration.as_secs() % 60)
}

/// Returns whether a command succeeds, and all its output. A pipe would stay open while a child of the command lives.
fn capture(command: &mut Command) -> std::io::Result<(bool, String)> {
    let (mut file, mut output) = (tempfile::tempfile()?, Vec::new());
    let status = command.stdin(Stdio::null()).stdout(file.try_clone()?).stderr(file.try_clone()?).status()?;
    file.rewind()?;
    file.read_to_end(&mut output)?;
    Ok((status.success(), format!("{}\n{status}", String::from_utf8_lossy(&output))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_and_skips_of_commands_are_recorded() {
        let report = Report::new();
        let run = |name: &str, script: &str| report.command(name, Command::new("sh").args(["-c", script]));
        assert!(run("rye", "true") && report.verdict().is_ok());
        assert!(!run("spelt", "exit 1"));
        assert_eq!(report.verdict().unwrap_err().to_string(), "failed: spelt");
        assert!(run("oat", &format!("echo 'test oat ... {SKIPPED}: the crust: needs an oven' >&2")));
        assert_eq!(report.steps()[2].skips, ["the crust: needs an oven"]);
    }
}
