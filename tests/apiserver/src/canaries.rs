//! Flagger and the controller of Argo Rollouts, for the tests on a real node.

use std::fs;
use std::path::{Path, PathBuf};

use crate::build::{MODULES, go_build, hash_of};
use crate::definitions::{ARGO_ROLLOUTS, FLAGGER};
use crate::{Error, tools};

/// Builds both into the cache unless they are there. Returns a folder with the two programs, and their CRDs in `crds`.
///
/// # Errors
/// [`Error::Build`] with the output of Go, [`Error::File`] when the cache cannot be written.
pub fn build() -> Result<PathBuf, Error> {
    let (modules, cache) = (Path::new(MODULES), tools::cache("canaries")?);
    let files = ["flagger/go.mod", "flagger/go.sum", "argo-rollouts/go.mod", "argo-rollouts/go.sum"];
    let directory = cache.join(hash_of(modules, &files)?);
    let _lock = tools::lock(&cache)?;
    let crds = directory.join("crds");
    fs::create_dir_all(&crds).map_err(Error::file(format!("create {}", crds.display())))?;
    for (name, package, definitions) in [
        ("flagger", "github.com/fluxcd/flagger/cmd/flagger", FLAGGER),
        ("argo-rollouts", "github.com/argoproj/argo-rollouts/cmd/rollouts-controller", ARGO_ROLLOUTS),
    ] {
        if !directory.join(name).exists() {
            let (source, copy) = (definitions.fetch()?, crds.join(format!("{name}.yaml")));
            fs::read(&source)
                .and_then(|text| fs::write(&copy, text))
                .map_err(Error::file(format!("copy {}", source.display())))?;
            // Without optimizations the build takes much less time.
            let flags = ["-gcflags=all=-N -l -dwarf=false", "-ldflags=-s -w"];
            go_build(&modules.join(name), package, &flags, &directory.join(name))?;
        }
    }
    Ok(directory)
}
