//! The build of the binaries, cached by a hash of their sources.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::{Error, tools};

/// The paths of the built binaries.
#[derive(Clone, Debug)]
pub struct Binaries {
    /// The folders of kube-apiserver and kube-controller-manager, of kubectl, and of etcd.
    servers: PathBuf,
    client: PathBuf,
    etcd: PathBuf,
    version: String,
}

impl Binaries {
    /// Returns the path of etcd.
    pub fn etcd(&self) -> PathBuf {
        self.etcd.join("etcd")
    }

    /// Returns the path of kube-apiserver.
    pub fn kube_apiserver(&self) -> PathBuf {
        self.servers.join("kube-apiserver")
    }

    /// Returns the path of kube-controller-manager, which collects garbage and finalizes namespaces.
    pub fn kube_controller_manager(&self) -> PathBuf {
        self.servers.join("kube-controller-manager")
    }

    /// Returns the path of a `kubectl` that works with the server.
    pub fn kubectl(&self) -> PathBuf {
        self.client.join("kubectl")
    }

    /// Returns the Kubernetes version, such as `v1.36.1`.
    pub fn version(&self) -> &str {
        &self.version
    }

    fn is_complete(&self) -> bool {
        [self.etcd(), self.kube_apiserver(), self.kube_controller_manager(), self.kubectl()]
            .iter()
            .all(|it| it.exists())
    }
}

/// The folder of the Go modules.
pub(crate) const MODULES: &str = env!("CARGO_MANIFEST_DIR");

/// The packages of conda-forge with the servers, with kubectl and with etcd.
const READY_MADE: [&str; 3] = ["kubernetes-server=1.34.3", "kubernetes-client=1.34.3", "etcd=3.4.16"];

/// Commands of the module `kubernetes/`.
const COMMANDS: [&str; 3] = ["kube-apiserver", "kube-controller-manager", "kubectl"];

/// The remedy for a test that needs the pinned release.
pub const TO_GET_PINNED: &str = "run `cargo xtask apiserver build`, which needs Go 1.27";

/// Returns whether a Go toolchain is installed.
pub fn has_go() -> bool {
    Command::new("go").arg("version").output().is_ok_and(|output| output.status.success())
}

/// Returns whether [`build`] returns the release that the Go modules pin, which the embedded API is compared with.
pub fn has_pinned() -> bool {
    pinned().is_ok_and(|binaries| binaries.is_complete())
}

/// Returns whether [`build`] has the means to return any server.
pub(crate) fn has_any() -> bool {
    has_pinned() || READY_MADE.iter().all(|package| tools::installed(package).is_some()) || tools::has_micromamba()
}

/// Returns the pinned release if it is in the cache, and otherwise fetches the older one that conda-forge has. It
/// never builds, because that takes twenty minutes of processor time.
///
/// # Errors
/// As [`build_pinned`].
pub fn build() -> Result<Binaries, Error> {
    if has_pinned() { pinned() } else { ready_made() }
}

/// Builds what is not yet in the cache: `$XDG_CACHE_HOME/konfidence/apiserver/<hash>`, or the same under `~/.cache`.
/// Without Go it does what [`build`] does.
///
/// # Errors
/// [`Error::Build`] with the output of Go or micromamba, [`Error::File`] when the cache cannot be written.
pub fn build_pinned() -> Result<Binaries, Error> {
    if has_go() { build_from_source() } else { build() }
}

fn ready_made() -> Result<Binaries, Error> {
    if !has_any() {
        return Err(Error::Build(format!("there is no kube-apiserver: install micromamba, or {TO_GET_PINNED}")));
    }
    let [servers, client, etcd] = READY_MADE.map(tools::install);
    let version = format!("v{}", READY_MADE[0].rsplit('=').next().unwrap_or_default());
    Ok(Binaries { servers: servers?, client: client?, etcd: etcd?, version })
}

fn build_from_source() -> Result<Binaries, Error> {
    let (modules, binaries) = (Path::new(MODULES), pinned()?);
    let _lock = tools::lock(&tools::cache("apiserver")?)?;
    fs::create_dir_all(&binaries.servers).map_err(Error::file(format!("create {}", binaries.servers.display())))?;
    if !binaries.etcd().exists() {
        go_build(&modules.join("etcd"), ".", &["-ldflags=-s -w"], &binaries.etcd())?;
    }
    for command in COMMANDS {
        let binary = binaries.servers.join(command);
        if !binary.exists() {
            let package = format!("k8s.io/kubernetes/cmd/{command}");
            go_build(&modules.join("kubernetes"), &package, &["-ldflags", &stamp(&binaries.version)], &binary)?;
        }
    }
    Ok(binaries)
}

/// Returns the paths that the binaries of the Go modules have once they are built.
fn pinned() -> Result<Binaries, Error> {
    let modules = Path::new(MODULES);
    let version = kubernetes_version(&modules.join("kubernetes/go.mod"))?;
    let files = [
        "kubernetes/go.mod",
        "kubernetes/go.sum",
        "kubernetes/commands.go",
        "etcd/go.mod",
        "etcd/go.sum",
        "etcd/main.go",
    ];
    let directory = tools::cache("apiserver")?.join(hash_of(modules, &files)?);
    Ok(Binaries { servers: directory.clone(), client: directory.clone(), etcd: directory, version })
}

/// Returns the linker flags that set the version. Without them a server reports v0.0.0 and disables newer features.
fn stamp(version: &str) -> String {
    let mut parts = version.trim_start_matches('v').split('.');
    let (major, minor) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    let of = "k8s.io/component-base/version";
    format!("-s -w -X {of}.gitVersion={version} -X {of}.gitMajor={major} -X {of}.gitMinor={minor}")
}

pub(crate) fn go_build(module: &Path, package: &str, flags: &[&str], binary: &Path) -> Result<(), Error> {
    eprintln!("building {} (minutes on a cold cache)", binary.display());
    let unfinished = binary.with_extension("unfinished");
    let output = Command::new("go")
        .current_dir(module)
        // The linker would drop the debug information.
        .args(["build", "-trimpath", "-gcflags=all=-dwarf=false"])
        .args(flags)
        .arg("-o")
        .arg(&unfinished)
        .arg(package)
        .env("CGO_ENABLED", "0")
        // The compiler collects garbage less often, until it has this much memory.
        .envs([("GOGC", "400"), ("GOMEMLIMIT", "3GiB")])
        .output()
        .map_err(|error| {
            Error::Build(format!("`go` does not run: {error}; install a Go toolchain of 1.27 or newer"))
        })?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(Error::Build(format!("`go build {package}` failed: {}", message.trim())));
    }
    fs::rename(&unfinished, binary).map_err(Error::file(format!("name {}", binary.display())))
}

pub(crate) fn hash_of(modules: &Path, files: &[&str]) -> Result<String, Error> {
    let mut hasher = DefaultHasher::new();
    for file in files {
        let path = modules.join(file);
        fs::read(&path).map_err(Error::file(format!("read {}", path.display())))?.hash(&mut hasher);
    }
    Ok(format!("{:016x}", hasher.finish()))
}

fn kubernetes_version(go_mod: &Path) -> Result<String, Error> {
    let text = fs::read_to_string(go_mod).map_err(Error::file(format!("read {}", go_mod.display())))?;
    let line =
        text.lines().find_map(|line| line.trim().trim_start_matches("require ").strip_prefix("k8s.io/kubernetes "));
    line.and_then(|rest| rest.split_whitespace().next())
        .map(str::to_owned)
        .ok_or_else(|| Error::Build(format!("{} requires no k8s.io/kubernetes", go_mod.display())))
}
