//! The program git.

use std::path::Path;
use std::process::Command;

use crate::failure::Failure;

/// Returns git for the repository of `folder`, without arguments.
pub(crate) fn command_in(folder: &Path) -> Command {
    let mut command = Command::new("git");
    // In a hook, these would lead to another repository than the folder's.
    command.env_remove("GIT_DIR").env_remove("GIT_WORK_TREE").env_remove("GIT_INDEX_FILE").current_dir(folder);
    command
}

/// Runs git in `folder`, and returns its output.
pub(crate) fn git(folder: &Path, arguments: &[&str]) -> Result<String, Failure> {
    git_with_index(folder, None, arguments)
}

/// Like [`git`], with another index than that of the checkout.
pub(crate) fn git_with_index(folder: &Path, index: Option<&Path>, arguments: &[&str]) -> Result<String, Failure> {
    let mut command = command_in(folder);
    command.envs(index.map(|index| ("GIT_INDEX_FILE", index)));
    let output = command.args(arguments).output();
    let output = output.map_err(|why| Failure::Other(format!("the program git cannot be run ({why}): install it")))?;
    if !output.status.success() {
        return Err(Failure::Other(format!(
            "`git {}` has failed: {}",
            arguments.join(" "),
            String::from_utf8_lossy(&output.stderr).trim()
        )));
    }
    Ok(String::from_utf8_lossy(&output.stdout).trim_end().to_owned())
}
