//! Child processes: cargo, and the programs that it builds.

use std::env;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;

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

/// Returns a command in the workspace that may start cargo.
pub(crate) fn command(program: &str, root: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir(root);
    // `cargo run` set these for this program. Build scripts that read them would run again, and all that follows them.
    for (name, _) in env::vars_os() {
        if name.to_str().is_some_and(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
            command.env_remove(name);
        }
    }
    command
}

/// Prints and runs `command`, and fails unless it succeeds.
pub(crate) fn succeed(command: &mut Command) -> TaskResult {
    let name = Path::new(command.get_program()).file_stem();
    let line: Vec<_> = name.into_iter().chain(command.get_args()).map(|part| part.to_string_lossy()).collect();
    let line = line.join(" ");
    println!("\n== {line}");
    let status = command.status().map_err(|error| TaskError::new(format!("{line}: {error}")))?;
    if status.success() { Ok(()) } else { Err(TaskError::new(format!("`{line}` failed: see its output above"))) }
}

/// Reports that a check is skipped; with `CI=true` that is an error.
pub(crate) fn skip(why: &str) -> TaskResult {
    if env::var("CI").is_ok_and(|ci| ci == "true") {
        return Err(TaskError::new(why));
    }
    println!("\n== SKIPPED: {why}");
    Ok(())
}

/// Returns the path of this program.
pub(crate) fn own_path() -> TaskResult<PathBuf> {
    env::current_exe().map_err(|error| TaskError::new(format!("this program's own path: {error}")))
}

/// Returns cargo's target directory, into which this program was built.
pub(crate) fn target_directory() -> TaskResult<PathBuf> {
    Ok(own_path()?.ancestors().nth(2).unwrap_or(Path::new("target")).to_owned())
}
