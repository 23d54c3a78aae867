//! The controllers of Flux, for the tests on a real node.

use std::fs;
use std::path::{Path, PathBuf};

use crate::build::{MODULES, go_build, hash_of};
use crate::{Error, tools};

const CONTROLLERS: [&str; 3] = ["source-controller", "kustomize-controller", "helm-controller"];

/// Builds the controllers into `$XDG_CACHE_HOME/konfidence/flux/<hash>` unless they are there, and returns their paths.
/// The first call takes about nine minutes of processor time.
///
/// # Errors
/// [`Error::Build`] with the output of Go, [`Error::File`] when the cache cannot be written.
pub fn build() -> Result<[PathBuf; 3], Error> {
    let (module, cache) = (Path::new(MODULES).join("flux"), tools::cache("flux")?);
    let directory = cache.join(hash_of(&module, &["go.mod", "go.sum"])?);
    let _lock = tools::lock(&cache)?;
    fs::create_dir_all(&directory).map_err(Error::file(format!("create {}", directory.display())))?;
    for controller in CONTROLLERS.into_iter().filter(|controller| !directory.join(controller).exists()) {
        // Without optimizations the build takes much less time, and the tests do not depend on Flux's speed.
        let (package, flags) =
            (format!("github.com/fluxcd/{controller}"), ["-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w"]);
        go_build(&module, &package, &flags, &directory.join(controller))?;
    }
    Ok(CONTROLLERS.map(|controller| directory.join(controller)))
}
