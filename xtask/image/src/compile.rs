//! The static program, compiled so that it contains no path of the machine.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fmt, fs};

use clap::ValueEnum;

use crate::command::{cargo, output, version};
use crate::{API, PROGRAM, Result};

/// Names and values of environment variables that a program reads while it is compiled.
pub(crate) type Variables<'a> = &'a [(&'a str, String)];

/// A processor architecture, named as in OCI.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum Architecture {
    Amd64,
    Arm64,
}

impl fmt::Display for Architecture {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Amd64 => "amd64",
            Self::Arm64 => "arm64",
        })
    }
}

impl Architecture {
    /// Returns the architectures that can be built here, and reports what the others lack.
    fn installed() -> Result<Vec<Self>> {
        let mut installed = Vec::new();
        for &architecture in Self::value_variants() {
            match architecture.require_target().and_then(|()| architecture.c_compiler()) {
                Ok(_) => installed.push(architecture),
                Err(error) => println!("{architecture}: not built, {error}"),
            }
        }
        if installed.is_empty() { Err("no architecture can be built: see above".into()) } else { Ok(installed) }
    }

    /// Returns the architectures in `named` without repetitions, or the installed ones if it is empty.
    pub(crate) fn select(named: Vec<Self>) -> Result<Vec<Self>> {
        let mut architectures = if named.is_empty() { Self::installed()? } else { named };
        architectures.sort();
        architectures.dedup();
        Ok(architectures)
    }

    /// Returns the architecture of this machine.
    pub(crate) fn native() -> Result<Self> {
        let native = Self::value_variants().iter().copied().find(|architecture| architecture.is_native());
        Ok(native.ok_or_else(|| format!("{} is not supported: build on amd64 or arm64", env::consts::ARCH))?)
    }

    pub(crate) fn is_native(self) -> bool {
        self.processor() == env::consts::ARCH
    }

    pub(crate) fn target(self) -> String {
        format!("{}-unknown-linux-musl", self.processor())
    }

    fn processor(self) -> &'static str {
        match self {
            Self::Amd64 => "x86_64",
            Self::Arm64 => "aarch64",
        }
    }

    fn require_target(self) -> Result {
        let target = self.target();
        if sysroot()?.join("lib/rustlib").join(&target).exists() {
            return Ok(());
        }
        Err(format!("the Rust target is missing: run `rustup target add {target}`").into())
    }

    /// Returns name and version of the compiler for the C code of dependencies. It links nothing, so one for glibc works.
    fn c_compiler(self) -> Result<(String, String)> {
        let names = ["musl", "gnu"].map(|libc| format!("{}-linux-{libc}-gcc", self.processor()));
        let found = names.iter().find_map(|name| Some((name.clone(), version(name)?)));
        Ok(found.ok_or_else(|| format!("the C compiler is missing: install {}", names.join(" or ")))?)
    }
}

/// Where the two programs of the image come from.
#[derive(Clone, Copy)]
pub(crate) enum Programs<'a> {
    /// They are compiled now.
    Compile,
    /// `cargo xtask release --programs` has compiled them, and this directory has its files.
    Compiled(&'a Path),
}

impl Programs<'_> {
    /// Returns the executables of the controllers and of the API.
    pub(crate) fn executables(self, checkout: &Path, architecture: Architecture) -> Result<[Vec<u8>; 2]> {
        let [controllers, api] = match self {
            Self::Compile => {
                let packages = [(PROGRAM, PROGRAM), (API, API)];
                let directory = build(checkout, Linking::Static(architecture), &packages, &[])?;
                [PROGRAM, API].map(|name| directory.join(name))
            }
            Self::Compiled(directory) => Self::file_names(architecture).map(|name| directory.join(name)),
        };
        let read = |path: PathBuf| fs::read(&path).map_err(|error| format!("cannot read {}: {error}", path.display()));
        Ok([read(controllers)?, read(api)?])
    }

    /// Returns the names under which `--programs` stores the two executables.
    pub(crate) fn file_names(architecture: Architecture) -> [String; 2] {
        [PROGRAM, API].map(|name| format!("{name}-{architecture}"))
    }
}

/// How a program is linked.
#[derive(Clone, Copy)]
pub(crate) enum Linking {
    /// With musl, for Linux.
    Static(Architecture),
    /// With the libraries of this machine's system.
    Host,
}

impl Linking {
    pub(crate) fn target(self) -> Result<String> {
        match self {
            Self::Static(architecture) => Ok(architecture.target()),
            Self::Host => rustc("host"),
        }
    }
}

/// Builds `programs`, each named by its package and its own name, and returns the directory of the executables.
pub(crate) fn build(
    checkout: &Path,
    linking: Linking,
    programs: &[(&str, &str)],
    variables: Variables,
) -> Result<PathBuf> {
    let target = linking.target()?;
    let directory = checkout.join("target/image-build");
    let home = env::var_os("CARGO_HOME").map(PathBuf::from).or_else(|| Some(env::home_dir()?.join(".cargo")));
    let home = home.ok_or("cargo's home directory is unknown: set CARGO_HOME")?;
    let remap = |from: &Path, to: &str| format!("--remap-path-prefix={}={to}", from.display());
    let mut flags = vec![
        remap(checkout, "/konfidence"),
        remap(&home, "/cargo"),
        // With the component rust-src installed, messages of the standard library would name its local files.
        remap(&sysroot()?.join("lib/rustlib/src/rust"), &format!("/rustc/{}", rustc("commit-hash")?)),
    ];

    let mut cargo = cargo(checkout);
    cargo.args(["build", "--locked", "--profile=dist", "--target", &target, "--target-dir"]).arg(&directory);
    for (package, program) in programs {
        cargo.args(["--package", package, "--bin", program]);
    }
    cargo.envs(variables.iter().cloned());
    let suffix = target.replace('-', "_");
    if let Linking::Static(architecture) = linking {
        architecture.require_target()?;
        // Comes with Rust and links for every architecture.
        flags.push("-Clinker=rust-lld".to_owned());
        cargo.env(format!("CC_{suffix}"), architecture.c_compiler()?.0);
    }
    // Takes precedence over `RUSTFLAGS` and the flags in the user's configuration.
    cargo.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\x1f")).env("CARGO_INCREMENTAL", "0");
    cargo.env_remove("CFLAGS");
    cargo.env(format!("CFLAGS_{suffix}"), format!("-ffile-prefix-map={}=/cargo", home.display()));
    // Fixes `__DATE__` and `__TIME__` in C.
    cargo.env("SOURCE_DATE_EPOCH", "0");
    if !cargo.status()?.success() {
        return Err(format!("the build for {target} failed: see its output above").into());
    }
    Ok(directory.join(&target).join("dist"))
}

/// Returns what determines the programs besides the commit: compilers, and variables that override the profile.
pub(crate) fn toolchain(architectures: &[Architecture]) -> Result<BTreeMap<String, String>> {
    let variables = env::vars_os().map(|(name, value)| (name.display().to_string(), value.display().to_string()));
    let mut toolchain: BTreeMap<_, _> = variables
        .filter(|(name, _)| name.starts_with("CARGO_PROFILE_RELEASE_") || name.starts_with("CARGO_PROFILE_DIST_"))
        .collect();
    toolchain.insert("rustc".to_owned(), format!("{} on {}", rustc("release")?, rustc("host")?));
    for architecture in architectures {
        toolchain.extend([architecture.c_compiler()?]);
    }
    Ok(toolchain)
}

/// Returns a field of the compiler's verbose version.
pub(crate) fn rustc(field: &str) -> Result<String> {
    let fields = output(Command::new("rustc").arg("-vV"))?;
    let value = fields.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(": "));
    Ok(value.ok_or_else(|| format!("`rustc -vV` reports no {field}"))?.to_owned())
}

pub(crate) fn sysroot() -> Result<PathBuf> {
    output(Command::new("rustc").arg("--print=sysroot")).map(PathBuf::from)
}
