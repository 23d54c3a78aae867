//! Child processes whose output is needed.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Result;

/// Runs `command` and returns its standard output, trimmed. Fails with all its output unless it succeeds.
pub(crate) fn output(command: &mut Command) -> Result<String> {
    let name = command.get_program().display().to_string();
    let output = command.output().map_err(|error| format!("cannot start {name}: {error}"))?;
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    if !output.status.success() {
        return Err(format!("{name} failed ({}): {stdout}{stderr}", output.status).into());
    }
    Ok(stdout.trim().to_owned())
}

/// Returns the first line of a program's version, or `None` if it is not installed.
pub(crate) fn version(program: &str) -> Option<String> {
    output(Command::new(program).arg("--version")).ok()?.lines().next().map(str::to_owned)
}

/// Returns a cargo command in `checkout` that enables only the features which the selected package needs.
pub(crate) fn cargo(checkout: &Path) -> Command {
    let mut command = Command::new("cargo");
    command.current_dir(checkout).env_remove("CARGO_RESOLVER_FEATURE_UNIFICATION");
    command
}

/// Returns the root of the workspace that contains the current directory.
pub(crate) fn checkout() -> Result<PathBuf> {
    let manifest = output(Command::new("cargo").args(["locate-project", "--workspace", "--message-format=plain"]))?;
    Ok(Path::new(&manifest).parent().ok_or("cargo found no workspace: run this in a checkout")?.to_owned())
}
