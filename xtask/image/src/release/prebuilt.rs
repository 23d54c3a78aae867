//! A release from the programs of an ordinary build on Linux, for tests.
//!
//! Those programs load the system's libraries, so the image gets a copy of each. Such a release is not for distribution:
//! it has no provenance, and neither the licences nor the SBOM cover the libraries. Git is prebuilt too, so that
//! tests do not depend on pinned packages, which mirrors drop.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::cli::Cli;
use crate::attestation::{self, Artifact};
use crate::command::output;
use crate::compile::{Architecture, Linking};
use crate::helm::Helm;
use crate::layer::{self, Files};
use crate::layout::{self, Image, Revision};
use crate::{API, COMMAND, PROGRAM, Result, Variant, licenses};

pub(super) struct Prebuilt {
    /// Has the controllers and the API, and after `build` also the command. May have the output of `--git-files` in `git`.
    pub(super) directory: PathBuf,
    /// A program and its arguments.
    pub(super) build: Vec<OsString>,
}

impl Prebuilt {
    /// Writes the image and its SBOM into `built`, under the names that `cargo xtask image` uses.
    pub(super) fn image(
        &self,
        checkout: &Path,
        revision: &Revision,
        helms: &[Helm],
        variant: Variant,
        built: &Path,
    ) -> Result<Image> {
        let architecture = Architecture::native()?;
        let target = Linking::Host.target()?;
        let helm = Helm::find(helms, architecture);
        let controllers = self.stripped(PROGRAM)?;
        let mut others = vec![(API.to_owned(), self.stripped(API)?)];
        others.extend(self.libraries()?);
        others.extend(licenses::collect(checkout, Artifact::Image, &target, None)?);
        others.extend(helm.map(Helm::files).transpose()?.unwrap_or_default());
        let mut layers = Vec::new();
        let git = self.directory.join("git");
        if variant == Variant::Git && git.is_dir() {
            layers.push(layer::of_directory(&git)?);
        }
        layers.push(layer::program(controllers, others)?);
        let programs = vec![(architecture, layers)];
        let image = layout::write(&built.join("oci"), revision, programs, gzip_quickly)?;

        let mut components = attestation::components(checkout, Artifact::Image, &target)?;
        components.extend(helm.map(Helm::component));
        for (_, manifest) in &image.manifests {
            let sbom = attestation::sbom(revision, &attestation::container(architecture, manifest), &components);
            fs::write(built.join(format!("sbom-{architecture}.cdx.json")), sbom)?;
        }
        Ok(image)
    }

    /// Runs the build with the variables of the release, and returns the files of the command.
    pub(super) fn command(&self, cli: &Cli) -> Result<Files> {
        let build = || {
            let (program, arguments) = self.build.split_first().ok_or("name the build of the command after --")?;
            let name = program.display();
            let status = Command::new(program).args(arguments).current_dir(cli.checkout).envs(cli.variables()).status();
            if !status.map_err(|error| format!("cannot start {name}: {error}"))?.success() {
                return Err(format!("{name} failed: see its output above").into());
            }
            self.stripped(COMMAND)
        };
        cli.files(Linking::Host, build, gzip_quickly)
    }

    /// Returns a program without its symbols, which are half of an unoptimized build.
    fn stripped(&self, name: &str) -> Result<Vec<u8>> {
        let path = self.directory.join(name);
        if !path.exists() {
            return Err(format!("{} does not exist: build it", path.display()).into());
        }
        let scratch = tempfile::tempdir()?;
        let copy = scratch.path().join(name);
        output(Command::new("strip").arg("-o").args([&copy, &path]))?;
        Ok(fs::read(copy)?)
    }

    /// Returns the loader and the libraries of the image's programs, at the paths that they have here.
    fn libraries(&self) -> Result<Files> {
        let mut paths = BTreeSet::new();
        for name in [PROGRAM, API] {
            // With cargo's library path, ldd could name a library where the image's loader does not look.
            let listed = output(Command::new("ldd").env_remove("LD_LIBRARY_PATH").arg(self.directory.join(name)))?;
            paths.extend(listed.split_whitespace().filter_map(|word| word.strip_prefix('/')).map(str::to_owned));
        }
        let mut libraries = Files::new();
        for path in paths {
            let content = fs::read(Path::new("/").join(&path))?;
            // The image has no cache for its loader, which then finds a library only in the system's own folders.
            let is_found = ["lib/", "lib64/", "usr/lib/"].iter().any(|folder| path.starts_with(folder));
            let name = path.rsplit('/').next().unwrap_or_default();
            libraries.push((if is_found { path.clone() } else { format!("usr/lib/{name}") }, content));
        }
        Ok(libraries)
    }
}

/// Compresses with the system's gzip. This program is not optimized, and would take minutes for such large programs.
fn gzip_quickly(archive: &[u8]) -> Result<Vec<u8>> {
    let scratch = tempfile::tempdir()?;
    fs::write(scratch.path().join("archive"), archive)?;
    output(Command::new("gzip").current_dir(&scratch).args(["--fast", "--no-name", "archive"]))?;
    Ok(fs::read(scratch.path().join("archive.gz"))?)
}
