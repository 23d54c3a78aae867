//! The files of a release, and their publication: `cargo xtask release --repository`. See `docs/release.md`.
//!
//! The images are built first, because the `chart` and the `cli` name them by digest. `names` has the addresses,
//! `checksums` lists the files, and `publish` pushes the images and the chart. `prebuilt` takes the programs from an
//! ordinary build, for tests that cannot wait for the static ones.

mod chart;
mod checksums;
mod cli;
mod names;
mod prebuilt;
mod publish;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests;

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};

use crate::compile::{Architecture, Linking, Programs};
use crate::helm::Helm;
use crate::layer::{self, Files};
use crate::layout::{Image, Revision};
use crate::{Result, VERSION, Variant};
use cli::Cli;
use names::{ImageReference, Registry, Repository};
use prebuilt::Prebuilt;

/// Output directory, relative to a checkout.
const OUTPUT: &str = "target/release-files";
/// Output directory of `--programs`, relative to a checkout.
const PROGRAMS: &str = "target/release-programs";
const SCRIPT: &str = "install.sh";

const USAGE: &str = "cargo xtask release --repository OWNER/NAME --registry HOST/PATH [OPTIONS]
       cargo xtask release --programs ARCH
       cargo xtask release --repository OWNER/NAME --command-for IMAGE [--git-image IMAGE] [--arch ARCH]
       cargo xtask release --checksums
       cargo xtask release --publish [--plain-http]
       cargo xtask release VERSION [--no-build]    (records its promises: see tests/released/README.md)";

#[derive(Args)]
#[command(override_usage = USAGE, group = ArgGroup::new("step").required(true))]
pub(crate) struct Arguments {
    /// Build a release whose image will be HOST/PATH/konfidence
    #[arg(long, value_name = "HOST/PATH", group = "step", requires = "repository")]
    registry: Option<Registry>,
    /// Compile only the image's two programs for one architecture, into target/release-programs
    #[arg(long, value_name = "ARCH", group = "step", conflicts_with_all = ["repository", "git_image", "arch", "helm", "prebuilt", "plain_http"])]
    programs: Option<Architecture>,
    /// Build only the command: for this machine, or static for Linux on --arch; IMAGE is the content of image.txt
    #[arg(long, value_name = "IMAGE", group = "step", requires = "repository")]
    command_for: Option<ImageReference>,
    /// Add the files that were copied into the release to SHA256SUMS
    #[arg(long, group = "step")]
    checksums: bool,
    /// Push the images and the chart to the registry that they were built for, with Docker's login
    #[arg(long, group = "step")]
    publish: bool,

    /// The repository on GitHub that will have the release
    #[arg(long, value_name = "OWNER/NAME")]
    repository: Option<Repository>,
    /// With --command-for: the content of image-git.txt, the default of `konfidence install --git`
    #[arg(long, value_name = "IMAGE", conflicts_with_all = ["registry", "checksums", "publish"])]
    git_image: Option<ImageReference>,
    /// Fail unless this is `v` and the version of the workspace
    #[arg(long)]
    tag: Option<String>,
    /// Architectures to build; by default all whose Rust target and C compiler are installed
    #[arg(long, value_delimiter = ',', conflicts_with_all = ["checksums", "publish", "prebuilt"])]
    arch: Vec<Architecture>,
    /// With --registry: take the image's programs from this directory, which has the files of --programs, and build no command
    #[arg(long, value_name = "DIRECTORY", conflicts_with_all = ["programs", "command_for", "checksums", "publish", "prebuilt"])]
    programs_from: Option<PathBuf>,
    /// Add this static helm to the image, for the domain pipeline; name one for each architecture
    #[arg(long, value_name = "FILE", conflicts_with_all = ["command_for", "checksums", "publish"])]
    helm: Vec<PathBuf>,
    /// For tests: take the programs from this directory of an ordinary build, the command after BUILD has run
    #[arg(long, value_name = "DIRECTORY", requires = "build", conflicts_with_all = ["command_for", "checksums", "publish"])]
    prebuilt: Option<PathBuf>,
    /// With --prebuilt: the program and arguments that compile the command into DIRECTORY
    #[arg(last = true, requires = "prebuilt")]
    build: Vec<OsString>,
    /// Publish to a registry without TLS
    #[arg(long, conflicts_with_all = ["registry", "command_for", "checksums"])]
    plain_http: bool,
}

/// Runs the step that `arguments` name.
pub(crate) fn run(checkout: &Path, arguments: Arguments) -> Result {
    if let Some(tag) = arguments.tag.as_ref().filter(|tag| **tag != names::tag()) {
        return Err(format!("the tag is {tag}, but the workspace has version {VERSION}: change one of them").into());
    }
    let directory = checkout.join(OUTPUT);
    if arguments.checksums {
        return checksums::extend(&directory);
    }
    if arguments.publish {
        return publish::run(&directory, arguments.plain_http);
    }
    if let Some(architecture) = arguments.programs {
        let executables = Programs::Compile.executables(checkout, architecture)?;
        let files = Programs::file_names(architecture).into_iter().zip(executables).collect();
        return replace(&checkout.join(PROGRAMS), files);
    }

    let repository = arguments.repository.as_ref().ok_or("--repository is missing")?;
    let revision = Revision { source: repository.url(), ..Revision::of(checkout)? };
    if let Some(image) = &arguments.command_for {
        let cli = Cli { checkout, revision: &revision, repository, image, git_image: arguments.git_image.as_ref() };
        let mut files = if arguments.arch.is_empty() { cli.compile(Linking::Host)? } else { Files::new() };
        for &architecture in &arguments.arch {
            files.extend(cli.compile(Linking::Static(architecture))?);
        }
        return replace(&directory, files);
    }

    let registry = arguments.registry.as_ref().ok_or("--registry is missing")?;
    // First, so that a fault in these is reported before minutes of compilation.
    chart::check(checkout)?;
    let mut files = vec![(SCRIPT.to_owned(), script(checkout, repository)?)];

    let prebuilt = arguments.prebuilt.map(|directory| Prebuilt { directory, build: arguments.build });
    let architectures = match prebuilt {
        Some(_) => vec![Architecture::native()?],
        None => Architecture::select(arguments.arch)?,
    };
    let helms = Helm::read_all(&arguments.helm, &architectures)?;
    let source = arguments.programs_from.as_deref().map_or(Programs::Compile, Programs::Compiled);
    let mut add_image = |variant| -> Result<ImageReference> {
        let scratch = tempfile::tempdir()?;
        let built = if prebuilt.is_some() { scratch.path().to_owned() } else { checkout.join(crate::OUTPUT) };
        let image = match &prebuilt {
            Some(prebuilt) => prebuilt.image(checkout, &revision, &helms, variant, &built)?,
            None => crate::build(checkout, &revision, &architectures, &helms, variant, source)?,
        };
        files.extend(image_files(&built, &image, variant)?);
        let reference = registry.image(&image);
        files.push((names::reference_file(variant), format!("{reference}\n").into_bytes()));
        Ok(reference)
    };
    let git_image = add_image(Variant::Git)?;
    let image = add_image(Variant::Plain)?;

    files.push((chart::file_name(), chart::package(checkout, &image)?));
    let cli = Cli { checkout, revision: &revision, repository, image: &image, git_image: Some(&git_image) };
    if let Some(prebuilt) = &prebuilt {
        files.extend(prebuilt.command(&cli)?);
    } else if arguments.programs_from.is_none() {
        for architecture in architectures {
            files.extend(cli.compile(Linking::Static(architecture))?);
        }
    }
    replace(&directory, files)?;
    checksums::extend(&directory)?;
    println!("the image is {image}; nothing is published until `cargo xtask release --publish`");
    Ok(())
}

/// Returns the layout in `built` as one archive, and the descriptions beside it.
fn image_files(built: &Path, image: &Image, variant: Variant) -> Result<Files> {
    let suffix = variant.suffix();
    let mut files = vec![(names::layout_file(variant), layer::of_directory(&built.join("oci"))?)];
    for (architecture, _) in &image.manifests {
        let sbom = fs::read(built.join(format!("sbom-{architecture}.cdx.json")))?;
        files.push((format!("image{suffix}-{architecture}.cdx.json"), sbom));
    }
    // Prebuilt programs have none.
    let provenance = built.join("provenance.intoto.json");
    if provenance.exists() {
        files.push((format!("image{suffix}.intoto.json"), fs::read(provenance)?));
    }
    Ok(files)
}

/// Returns the install script with this release as its default.
fn script(checkout: &Path, repository: &Repository) -> Result<Vec<u8>> {
    const DEFAULTS: &str = "\nrepository='' version=''\n";
    let script = fs::read_to_string(checkout.join(SCRIPT))?;
    if !script.contains(DEFAULTS) {
        return Err(format!("{SCRIPT} lacks the line {}: restore it", DEFAULTS.trim()).into());
    }
    Ok(script.replace(DEFAULTS, &format!("\nrepository='{repository}' version='{}'\n", names::tag())).into_bytes())
}

/// Replaces the content of `directory` with `files`.
fn replace(directory: &Path, files: Files) -> Result {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    fs::create_dir_all(directory)?;
    for (name, content) in files {
        let path = directory.join(name);
        fs::write(&path, content)?;
        println!("built {}", path.display());
    }
    Ok(())
}
