//! Child processes: cargo, and the programs that it builds.

use std::env;
use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::Command;

use real_apiserver::tools;

use crate::{TaskError, TaskResult};

/// Builds the program of `package` with `profile`, and runs it.
pub(crate) fn run(root: &Path, profile: &str, package: &str, arguments: &[OsString]) -> TaskResult {
    succeed(cargo(root, &["run", "--profile", profile, "--package", package, "--"]).args(arguments))
}

/// Returns a cargo command in the workspace.
pub(crate) fn cargo(root: &Path, arguments: &[&str]) -> Command {
    let mut cargo = command(env!("CARGO"), root);
    cargo.args(arguments);
    cargo
}

/// Returns `cargo build` for targets that the caller adds, with the features of the tests, so that the two share all
/// libraries. `xtask/launcher/launcher.rs` explains the example.
pub(crate) fn build(root: &Path) -> Command {
    cargo(root, &["build", "--workspace", "--all-features", "--example=launcher"])
}

/// Returns a command in the workspace that finds the fetched tools and may start cargo.
pub(crate) fn command(program: impl AsRef<OsStr>, root: &Path) -> Command {
    let mut command = tools::command(program);
    command.current_dir(root);
    // `cargo run` set these for this program. Build scripts that read them would run again, and all that follows them.
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
            command.env_remove(name);
        }
    }
    command
}

/// Returns a command as a user would type it.
pub(crate) fn line(command: &Command) -> String {
    let name = Path::new(command.get_program()).file_stem();
    let line: Vec<_> = name.into_iter().chain(command.get_args()).map(|part| part.to_string_lossy()).collect();
    line.join(" ")
}

/// Runs `command` and returns its standard output, or fails with its errors.
pub(crate) fn output(command: &mut Command) -> TaskResult<String> {
    let output = command.output().map_err(|error| TaskError::new(format!("{}: {error}", line(command))))?;
    if !output.status.success() {
        return Err(TaskError::new(format!("`{}`: {}", line(command), String::from_utf8_lossy(&output.stderr).trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Prints and runs `command`, and fails unless it succeeds.
pub(crate) fn succeed(command: &mut Command) -> TaskResult {
    let line = line(command);
    println!("\n== {line}");
    let status = command.status().map_err(|error| TaskError::new(format!("{line}: {error}")))?;
    if status.success() { Ok(()) } else { Err(TaskError::new(format!("`{line}` failed: see its output above"))) }
}

/// Reports that a check is skipped; with `CI=true` that is an error.
pub(crate) fn skip(why: &str) -> TaskResult {
    if tools::is_ci() {
        return Err(TaskError::new(format!("with CI=true nothing may be skipped: {why}")));
    }
    tools::skip(why);
    Ok(())
}

/// Returns the path of this program.
pub(crate) fn own_path() -> TaskResult<PathBuf> {
    env::current_exe().map_err(|error| TaskError::new(format!("this program's own path: {error}")))
}

/// Returns whether a tool is present, and otherwise reports that `what` is skipped.
pub(crate) fn has(tool: &str, what: &str) -> TaskResult<bool> {
    let is_present = tools::TOOLS.iter().any(|it| it.name == tool && it.is_present());
    if is_present { Ok(true) } else { skip(&format!("{what}: needs {tool}")).map(|()| false) }
}

/// Returns the path of a program that was built with the same profile as this one.
pub(crate) fn built(name: &str) -> TaskResult<PathBuf> {
    Ok(own_path()?.with_file_name(name))
}

/// Returns cargo's target directory, into which this program was built.
pub(crate) fn target_directory() -> TaskResult<PathBuf> {
    Ok(own_path()?.ancestors().nth(2).unwrap_or(Path::new("target")).to_owned())
}
