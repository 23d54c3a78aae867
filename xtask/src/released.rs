//! The programs of earlier releases, which are built from the git history and kept in the cache.

use std::fs;
use std::path::{Path, PathBuf};

use real_apiserver::tools;

use crate::program::{self, succeed};
use crate::{TaskError, TaskResult, files};

const CONTROLLERS: &str = "konfidence-controllers";

/// Returns the path of a release's controllers, without optimizations.
pub(crate) fn controllers(root: &Path, release: &str) -> TaskResult<PathBuf> {
    Ok(build(root, release, release, false)?.join(CONTROLLERS))
}

/// Returns the folder with a release's optimized command and controllers.
pub(crate) fn optimized(root: &Path, release: &str) -> TaskResult<PathBuf> {
    build(root, release, &format!("{release}-optimized"), true)
}

fn build(root: &Path, release: &str, name: &str, is_optimized: bool) -> TaskResult<PathBuf> {
    let folder = tools::cache("released").map_err(|error| TaskError::new(error.to_string()))?.join(name);
    // They are stored last.
    if folder.join(CONTROLLERS).exists() {
        return Ok(folder);
    }
    let source = files::scratch()?;
    let unpack = r#"git archive "$0" | tar --extract --directory "$1""#;
    succeed(program::command("bash", root).args(["-o", "pipefail", "-c", unpack, release]).arg(source.path()))?;
    let mut cargo = program::cargo(source.path(), &["build", "--locked", "--bin=konfidence-controllers"]);
    cargo.args(["--package=konfidence-controllers", "--target-dir=target"]);
    let (output, names): (_, &[_]) = if is_optimized {
        cargo.args(["--release", "--package=konfidence-cli", "--bin=konfidence"]);
        ("target/release", &["konfidence", CONTROLLERS])
    } else {
        ("target/debug", &[CONTROLLERS])
    };
    succeed(cargo.env("CARGO_PROFILE_DEV_DEBUG", "0").env("CARGO_INCREMENTAL", "0"))?;
    for name in names {
        let (built, unfinished) = (source.path().join(output).join(name), folder.join("unfinished"));
        let stored = fs::create_dir_all(&folder).and_then(|()| fs::copy(built, &unfinished));
        stored.and_then(|_| fs::rename(&unfinished, folder.join(name))).map_err(files::failed(&folder))?;
    }
    Ok(folder)
}
