//! The copies of a release's Rust examples, which `tests/documented` compiles against later versions.

use std::fs;
use std::path::Path;

use crate::{TaskResult, files, layering};

/// Replaces the copies by the examples of the work tree.
pub(super) fn freeze(root: &Path) -> TaskResult {
    let frozen = root.join("tests/documented/examples");
    fs::remove_dir_all(&frozen).map_err(files::failed(&frozen))?;
    for (from, to) in [("examples", ""), ("konfidence-sdk/examples", "konfidence-sdk")] {
        for (path, text) in layering::read_sources(&root.join(from))? {
            let copy = frozen.join(to).join(path);
            let folder = copy.parent().unwrap_or(&frozen);
            fs::create_dir_all(folder).map_err(files::failed(folder))?;
            files::write(&copy, &text)?;
        }
    }
    Ok(())
}
