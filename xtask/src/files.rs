//! Files and lists of faults, with errors that name them.

use std::fmt::Display;
use std::fs;
use std::path::Path;

use tempfile::TempDir;

use crate::{TaskError, TaskResult};

/// Returns a conversion of errors that names `path`.
pub(crate) fn failed<E: Display>(path: &Path) -> impl Fn(E) -> TaskError {
    move |error| TaskError::new(format!("{}: {error}", path.display()))
}

pub(crate) fn read(path: &Path) -> TaskResult<String> {
    fs::read_to_string(path).map_err(failed(path))
}

/// Writes a file, and creates its folder if that is missing.
pub(crate) fn write(path: &Path, text: &str) -> TaskResult {
    path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(path, text)).map_err(failed(path))
}

/// Returns a folder outside the checkout that is removed with the value.
pub(crate) fn scratch() -> TaskResult<TempDir> {
    TempDir::with_prefix("konfidence-").map_err(failed(&std::env::temp_dir()))
}

/// Fails with all `faults`, if there are any.
pub(crate) fn report(faults: &[String]) -> TaskResult {
    if faults.is_empty() { Ok(()) } else { Err(TaskError::new(faults.join("\nerror: "))) }
}
