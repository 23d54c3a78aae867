//! The container image of the controllers, built without a container engine: `cargo xtask image`.
//!
//! `compile` builds a static program, `layer` packs it with its data and `licenses`, `layout` writes the OCI image
//! layout, and `attestation` describes it. `verify` reads the result with other programs than this one.
//! `helm` and `git` add those programs. See `docs/image.md`. `release` uses these parts for `cargo xtask release --repository`.

mod attestation;
mod command;
mod compile;
mod git;
mod helm;
mod layer;
mod layout;
mod licenses;
mod release;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests;
mod verify;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use clap::{Parser, Subcommand};

use crate::attestation::Artifact;
use crate::command::output;
use crate::compile::{Architecture, Programs};
use crate::helm::Helm;
use crate::layout::{Image, Revision};

/// Name of the package, of its program, and of the image.
const PROGRAM: &str = "konfidence-controllers";
/// Name of the second program in the image, and of its package.
const API: &str = "konfidence-api";
/// Name of the command, which a release has beside the image.
const COMMAND: &str = "konfidence";
const COMMAND_PACKAGE: &str = "konfidence-cli";
const VERSION: &str = env!("CARGO_PKG_VERSION");
const REPOSITORY: &str = env!("CARGO_PKG_REPOSITORY");
/// Output directory, relative to a checkout.
const OUTPUT: &str = "target/image";

type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

/// One of the two images.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Variant {
    Plain,
    Git,
}

impl Variant {
    /// Returns what a release appends to the image's tag and file names.
    fn suffix(self) -> &'static str {
        match self {
            Self::Plain => "",
            Self::Git => "-git",
        }
    }
}

/// Builds the image of the controllers into target/image, and runs it in an empty root.
#[derive(Parser)]
#[command(bin_name = "cargo xtask image", args_conflicts_with_subcommands = true)]
struct Arguments {
    /// Architectures to build; by default all whose Rust target and C compiler are installed
    #[arg(long, value_delimiter = ',')]
    arch: Vec<Architecture>,
    /// Add this static helm as /helm, for the domain pipeline; name one for each architecture
    #[arg(long, value_name = "FILE")]
    helm: Vec<PathBuf>,
    /// Add git and ssh-keygen from pinned Debian packages, for the domain git
    #[arg(long, conflicts_with = "files")]
    git: bool,
    /// Write only the files that --git adds to DIRECTORY, for one architecture, by default this machine's
    #[arg(long, value_name = "DIRECTORY", conflicts_with_all = ["files", "helm", "verify"])]
    git_files: Option<PathBuf>,
    /// Pin the current versions of the packages of --git in xtask/image/git.lock
    #[arg(long, exclusive = true)]
    renew_git: bool,
    /// Also push the image to a temporary registry and pull it back, then build it again in a new clone and compare
    #[arg(long)]
    verify: bool,
    /// Write only the files of one architecture, to DIRECTORY/data and DIRECTORY/program; needs no git
    #[arg(long, value_name = "DIRECTORY", conflicts_with = "verify")]
    files: Option<PathBuf>,
    #[command(subcommand)]
    task: Option<Task>,
}

#[derive(Subcommand)]
enum Task {
    /// Builds or publishes the files of a release in target/release-files; see docs/release.md
    #[command(hide = true)]
    Release(Box<release::Arguments>),
}

fn main() -> ExitCode {
    let Err(error) = run(Arguments::parse()) else { return ExitCode::SUCCESS };
    eprintln!("error: {error}");
    ExitCode::FAILURE
}

fn run(arguments: Arguments) -> Result {
    let checkout = command::checkout()?;
    if let Some(Task::Release(release)) = arguments.task {
        return release::run(&checkout, *release);
    }
    if arguments.renew_git {
        return git::debian::renew(&checkout);
    }
    if let Some(directory) = arguments.git_files {
        let architecture = match arguments.arch[..] {
            [] => Architecture::native()?,
            [architecture] => architecture,
            _ => return Err("--git-files needs one architecture: correct --arch".into()),
        };
        return Ok(tar::Archive::new(&git::layer(architecture)?[..]).unpack(directory)?);
    }
    let variant = if arguments.git { Variant::Git } else { Variant::Plain };
    let architectures = Architecture::select(arguments.arch)?;
    let helms = Helm::read_all(&arguments.helm, &architectures)?;
    if let Some(directory) = arguments.files {
        let [architecture] = architectures[..] else { return Err("--files needs one architecture: set --arch".into()) };
        let program = program_layer(&checkout, architecture, &helms, Programs::Compile)?;
        tar::Archive::new(&program[..]).unpack(directory.join("program"))?;
        return Ok(tar::Archive::new(&layer::data()?[..]).unpack(directory.join("data"))?);
    }

    let revision = Revision::of(&checkout)?;
    if arguments.verify && revision.is_modified {
        return Err("--verify builds the last commit again: commit or stash your changes".into());
    }
    let image = build(&checkout, &revision, &architectures, &helms, variant, Programs::Compile)?;
    let layout = checkout.join(OUTPUT).join("oci");
    println!("built oci:{}:{VERSION} sha256:{}", layout.display(), image.index);

    for &architecture in &architectures {
        if !architecture.is_native() {
            println!("{architecture}: not run, this machine has another architecture");
        } else if verify::can_change_root() {
            let version = verify::Container::unpack(&layout, architecture)?.run(&["--version"])?;
            println!("{architecture}: runs in an empty root: {version}");
        } else if arguments.verify {
            return Err(verify::NO_ROOT.into());
        } else {
            println!("{architecture}: not run, {}", verify::NO_ROOT);
        }
    }
    if arguments.verify {
        verify::push_and_pull(&layout)?;
        println!("a registry returns the same bytes");
        let clone = tempfile::tempdir()?;
        let clone = clone.path().canonicalize()?;
        output(Command::new("git").arg("clone").args([&checkout, &clone]))?;
        build(&clone, &Revision::of(&clone)?, &architectures, &helms, variant, Programs::Compile)?;
        verify::compare(&checkout.join(OUTPUT), &clone.join(OUTPUT))?;
        println!("a build in another directory gives the same bytes");
    }
    Ok(())
}

fn program_layer(checkout: &Path, architecture: Architecture, helms: &[Helm], source: Programs) -> Result<Vec<u8>> {
    // First, so that a missing text is reported before minutes of compilation.
    let mut others = licenses::collect(checkout, Artifact::Image, &architecture.target(), Some(licenses::musl()?))?;
    others.extend(Helm::find(helms, architecture).map(Helm::files).transpose()?.unwrap_or_default());
    let [controllers, api] = source.executables(checkout, architecture)?;
    others.push((API.to_owned(), api));
    layer::program(controllers, others)
}

/// Replaces the output directory of `checkout` with the image, its SBOMs and its provenance.
fn build(
    checkout: &Path,
    revision: &Revision,
    architectures: &[Architecture],
    helms: &[Helm],
    variant: Variant,
    source: Programs,
) -> Result<Image> {
    let mut programs = Vec::new();
    for &architecture in architectures {
        let git = (variant == Variant::Git).then(|| git::layer(architecture)).transpose()?;
        programs.push((architecture, Vec::from_iter(git)));
    }
    // After the downloads, so that a missing package is reported before minutes of compilation.
    for (architecture, layers) in &mut programs {
        layers.push(program_layer(checkout, *architecture, helms, source)?);
    }
    let directory = checkout.join(OUTPUT);
    if directory.exists() {
        fs::remove_dir_all(&directory)?;
    }
    let image = layout::write(&directory.join("oci"), revision, programs, layer::gzip)?;
    for (architecture, manifest) in &image.manifests {
        let mut components = attestation::components(checkout, Artifact::Image, &architecture.target())?;
        components.extend(Helm::find(helms, *architecture).map(Helm::component));
        if variant == Variant::Git {
            components.extend(git::components(*architecture)?);
        }
        let sbom = attestation::sbom(revision, &attestation::container(*architecture, manifest), &components);
        fs::write(directory.join(format!("sbom-{architecture}.cdx.json")), sbom)?;
    }
    let mut toolchain = compile::toolchain(architectures)?;
    toolchain.insert("musl-copyright".to_owned(), layout::sha256(&licenses::musl()?));
    if variant == Variant::Git {
        toolchain.insert("git.lock".to_owned(), layout::sha256(git::debian::LOCK.as_bytes()));
    }
    let provenance = attestation::provenance(checkout, revision, &image, &toolchain)?;
    fs::write(directory.join("provenance.intoto.json"), format!("{provenance:#}\n"))?;
    Ok(image)
}
