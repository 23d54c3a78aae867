//! The command `konfidence` of a release: an archive with the program and its licences, and its SBOM.

use std::path::Path;
use std::{env, fs};

use serde_json::json;

use super::names::{self, ImageReference, Repository};
use crate::attestation::{self, Artifact};
use crate::compile::{self, Architecture, Linking};
use crate::layer::{self, Compress, Files};
use crate::layout::{Revision, sha256};
use crate::{COMMAND, COMMAND_PACKAGE, Result, VERSION, licenses};

/// What the command of a release is built from.
pub(super) struct Cli<'a> {
    pub(super) checkout: &'a Path,
    pub(super) revision: &'a Revision,
    pub(super) repository: &'a Repository,
    pub(super) image: &'a ImageReference,
    pub(super) git_image: Option<&'a ImageReference>,
}

impl Cli<'_> {
    /// Returns the variables that the command reads with `option_env!`.
    pub(super) fn variables(&self) -> Vec<(&'static str, String)> {
        let mut variables = self.images();
        variables.push(("KONFIDENCE_RELEASE_REPOSITORY", self.repository.to_string()));
        variables.push(("KONFIDENCE_RELEASE_TAG", names::tag()));
        variables
    }

    /// Returns the variables that name images.
    fn images(&self) -> Vec<(&'static str, String)> {
        let mut images = vec![("KONFIDENCE_RELEASE_IMAGE", self.image.to_string())];
        images.extend(self.git_image.map(|image| ("KONFIDENCE_RELEASE_GIT_IMAGE", image.to_string())));
        images
    }

    /// Compiles the command with optimizations, and returns its files.
    pub(super) fn compile(&self, linking: Linking) -> Result<Files> {
        let build = || {
            let directory = compile::build(self.checkout, linking, &[(COMMAND_PACKAGE, COMMAND)], &self.variables())?;
            Ok(fs::read(directory.join(COMMAND))?)
        };
        self.files(linking, build, layer::gzip)
    }

    /// Returns the archive and the SBOM of the executable that `build` returns.
    pub(super) fn files(
        &self,
        linking: Linking,
        build: impl FnOnce() -> Result<Vec<u8>>,
        compress: Compress,
    ) -> Result<Files> {
        let target = linking.target()?;
        let (platform, musl) = match linking {
            Linking::Static(architecture) => (format!("linux-{architecture}"), Some(licenses::musl()?)),
            Linking::Host => (format!("{}-{}", host_system(), Architecture::native()?), None),
        };
        // First, so that a missing text is reported before minutes of compilation.
        let mut content = licenses::collect(self.checkout, Artifact::Command, &target, musl)?;

        let executable = build()?;
        self.require_images(&executable)?;
        let subject = json!({
            "type": "application",
            "name": COMMAND,
            "version": VERSION,
            "hashes": [{"alg": "SHA-256", "content": sha256(&executable)}],
        });
        let components = attestation::components(self.checkout, Artifact::Command, &target)?;
        let sbom = attestation::sbom(self.revision, &subject, &components);
        content.push((COMMAND.to_owned(), executable));
        Ok(vec![
            (format!("{COMMAND}-{platform}.tar.gz"), compress(&layer::archive(&content)?)?),
            (format!("{COMMAND}-{platform}.cdx.json"), sbom.into_bytes()),
        ])
    }

    /// Fails unless `executable` contains each image's reference. It may be for a processor that cannot run it here.
    fn require_images(&self, executable: &[u8]) -> Result {
        let text = String::from_utf8_lossy(executable);
        for (variable, image) in self.images() {
            if !text.contains(&image) {
                return Err(
                    format!("the built {COMMAND} does not name {image}: its build has to read {variable}").into()
                );
            }
        }
        Ok(())
    }
}

/// Returns this machine's system as `install.sh` names it: `uname -s` in lower case.
fn host_system() -> &'static str {
    if env::consts::OS == "macos" { "darwin" } else { env::consts::OS }
}
