//! The programs that tests need, where each comes from, and the skip of a test that lacks one.
//!
//! A program of conda-forge is pinned, and [`fetch`] installs it into the cache unless `$PATH` has a version that does
//! as well. To add one, add a row to [`TOOLS`].

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::{env, fs};

use crate::Error;

/// A program that some test runs.
#[derive(Debug)]
pub struct Tool {
    /// The name of its file.
    pub name: &'static str,
    /// Arguments with which it succeeds and prints `prints`.
    probe: &'static str,
    /// The part of that output which shows a version that the tests work with.
    prints: &'static str,
    source: Source,
}

#[derive(Debug)]
enum Source {
    /// A package of conda-forge, as `NAME=VERSION`.
    Conda(&'static str),
    /// A package of the system, by its name in Debian.
    System(&'static str),
}

use Source::{Conda, System};

const fn tool(name: &'static str, probe: &'static str, prints: &'static str, source: Source) -> Tool {
    Tool { name, probe, prints, source }
}

/// All programs that tests need, apart from the API server.
pub const TOOLS: &[Tool] = &[
    tool("kubectl", "version --client", "Version: v1.32.", Conda("kubernetes-client=1.32.3")),
    tool("helm", "version --short", "v4.", Conda("kubernetes-helm=4.2.0")),
    tool("helmfile", "--version", "v1.5.", Conda("helmfile=1.5.2")),
    tool("mdbook", "--version", "v0.5.", Conda("mdbook=0.5.2")),
    tool("traefik", "version", " 3.7.1", Conda("traefik=3.7.1")),
    tool("cosign", "version", "v3.0.", Conda("cosign=3.0.4")),
    tool("oras", "version", " 1.2.", Conda("oras=1.2.3")),
    tool("shellcheck", "--version", "version: 0.11.", Conda("shellcheck=0.11.0")),
    tool("actionlint", "--version", "1.7.", Conda("actionlint=1.7.12")),
    // Without the first flag it asks the internet for its newest version.
    tool("sops", "--disable-version-check --version", "sops 3.", Conda("go-sops=3.13.1")),
    // The package also has `age-keygen`. Its programs print no version number.
    tool("age", "--version", "", Conda("age=1.3.1")),
    tool("openapi-spec-validator", "--version", " 0.8.", Conda("openapi-spec-validator=0.8.4")),
    // Argo CD has an interpreter of this version of the language.
    tool("lua", "-e print(_VERSION)", "Lua 5.1", Conda("lua=5.1.5")),
    tool("promtool", "--version", "", System("prometheus")),
    tool("prometheus", "--version", "", System("prometheus")),
    tool("skopeo", "--version", "", System("skopeo")),
    tool("git", "--version", "git version", System("git")),
    tool("openssl", "version", "OpenSSL 3", System("openssl")),
    tool("docker-registry", "--version", "", System("docker-registry")),
    tool("chromium", "--version", "", System("chromium")),
    tool("chromedriver", "--version", "", System("chromium-driver")),
    tool("node", "--version", "", System("nodejs")),
    tool("npm", "--version", "", System("npm")),
    tool("envsubst", "--version", "", System("gettext-base")),
    tool("curl", "--version", "", System("curl")),
    tool("ip", "-V", "", System("iproute2")),
    tool("unshare", "--version", "", System("util-linux")),
    tool("nsenter", "--version", "", System("util-linux")),
    tool("prlimit", "--version", "", System("util-linux")),
];

/// Begins a line that reports a skip. `cargo xtask test` collects these lines from the output of all tests.
pub const SKIPPED: &str = "SKIPPED";

static SKIPS: Mutex<Vec<String>> = Mutex::new(Vec::new());

impl Tool {
    /// Returns whether it is in the cache or in `$PATH`, in a version that the tests work with.
    pub fn is_present(&self) -> bool {
        let output = command(self.name).args(self.probe.split(' ')).stdin(Stdio::null()).output();
        output.is_ok_and(|it| it.status.success() && String::from_utf8_lossy(&it.stdout).contains(self.prints))
    }

    /// Returns how to get it.
    pub fn remedy(&self) -> String {
        match self.source {
            Conda(package) => format!("install micromamba, and `cargo xtask tools` fetches {package} from conda-forge"),
            System(package) => format!("install the system package {package}"),
        }
    }
}

/// Installs the pinned programs that are missing, if there is a micromamba. Returns the failures.
pub fn fetch() -> Vec<Error> {
    let missing = TOOLS.iter().filter_map(|tool| match tool.source {
        Conda(package) if has_micromamba() && !tool.is_present() => Some(package),
        _ => None,
    });
    missing.filter_map(|package| install(package).err()).collect()
}

/// Returns whether all these programs of [`TOOLS`] are present. If not, reports that `what` is skipped.
///
/// # Panics
/// If one is missing and `CI=true`.
pub fn has(names: &[&str], what: &str) -> bool {
    let missing = names.iter().find(|name| !TOOLS.iter().any(|tool| tool.name == **name && tool.is_present()));
    missing.inspect(|name| skip(&format!("{what}: needs {name}"))).is_none()
}

/// Returns the folder of Helm 3, which cannot share `$PATH` with Helm 4. If it cannot be had, reports a skip.
///
/// # Panics
/// As [`skip`].
pub fn helm_3() -> Option<PathBuf> {
    install("kubernetes-helm=3.19.0").inspect_err(|error| skip(&format!("the cases with Helm 3: {error}"))).ok()
}

/// Installs Gitea, which only some parts need, and returns its path.
pub fn gitea() -> Result<PathBuf, Error> {
    Ok(install("gitea=1.25.5")?.join("gitea"))
}

/// Reports a skip.
///
/// # Panics
/// If `CI=true`.
pub fn skip(why: &str) {
    assert!(!is_ci(), "with CI=true nothing may be skipped: {why}");
    eprintln!("{SKIPPED}: {why}");
    SKIPS.lock().unwrap_or_else(PoisonError::into_inner).push(why.to_owned());
}

/// Returns what this process has skipped.
pub fn skips() -> Vec<String> {
    SKIPS.lock().unwrap_or_else(PoisonError::into_inner).clone()
}

/// Returns whether a skip is a failure.
pub fn is_ci() -> bool {
    env::var_os("CI").is_some_and(|ci| ci == "true")
}

/// Returns a command that finds `program`, and the programs that it starts, by [`path`].
pub fn command(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(program);
    command.env("PATH", path());
    command
}

/// Returns `$PATH` with the fetched programs in front. Debian keeps `ip` in a folder that only root's path has.
pub fn path() -> OsString {
    let own = env::var_os("PATH").unwrap_or_default();
    let fetched = TOOLS.iter().filter_map(|tool| match tool.source {
        Conda(package) => installed(package),
        System(_) => None,
    });
    env::join_paths(fetched.chain(env::split_paths(&own)).chain(["/usr/sbin".into()])).unwrap_or(own)
}

pub(crate) fn has_micromamba() -> bool {
    Command::new("micromamba").arg("--version").output().is_ok_and(|output| output.status.success())
}

/// Returns the folder of a package's programs, if it is in the cache.
pub(crate) fn installed(package: &str) -> Option<PathBuf> {
    prefix(package).ok().filter(|prefix| prefix.join(COMPLETE).exists()).map(|prefix| prefix.join("bin"))
}

/// Marks a finished installation. A package knows its own path, so it cannot be installed aside and then renamed.
const COMPLETE: &str = "complete";

/// Installs a package of conda-forge unless it is in the cache, and returns the folder of its programs.
///
/// # Errors
/// [`Error::Build`] with the output of micromamba, [`Error::File`] when it is missing or the cache cannot be written.
pub fn install(package: &str) -> Result<PathBuf, Error> {
    let prefix = prefix(package)?;
    let _lock = lock(&cache("tools")?)?;
    if installed(package).is_none() {
        eprintln!("fetching {package} into {}", prefix.display());
        if prefix.exists() {
            fs::remove_dir_all(&prefix).map_err(Error::file(format!("remove {}", prefix.display())))?;
        }
        let mut create = Command::new("micromamba");
        create.args(["create", "--yes", "--quiet", "--override-channels", "--channel=conda-forge", "--prefix"]);
        let output = create.arg(&prefix).arg(package).output().map_err(Error::file("run micromamba"))?;
        if !output.status.success() {
            let message = String::from_utf8_lossy(&output.stderr);
            return Err(Error::Build(format!("micromamba did not install {package}: {}", message.trim())));
        }
        fs::write(prefix.join(COMPLETE), "").map_err(Error::file(format!("write into {}", prefix.display())))?;
    }
    Ok(prefix.join("bin"))
}

fn prefix(package: &str) -> Result<PathBuf, Error> {
    Ok(cache("tools")?.join(package.replace('=', "-")))
}

/// Returns `$XDG_CACHE_HOME/konfidence/NAME`, or the same under `~/.cache`.
pub fn cache(name: &str) -> Result<PathBuf, Error> {
    let base = match (env::var_os("XDG_CACHE_HOME"), env::var_os("HOME")) {
        (Some(cache), _) if !cache.is_empty() => PathBuf::from(cache),
        (_, Some(home)) => PathBuf::from(home).join(".cache"),
        _ => return Err(Error::Build("neither XDG_CACHE_HOME nor HOME says where to cache binaries".to_owned())),
    };
    Ok(base.join("konfidence").join(name))
}

/// Creates a folder of the cache, and locks it against other processes until the result is dropped.
pub fn lock(folder: &std::path::Path) -> Result<fs::File, Error> {
    let lock = fs::create_dir_all(folder).and_then(|()| fs::File::create(folder.join("lock")));
    lock.and_then(|lock| lock.lock().map(|()| lock)).map_err(Error::file(format!("lock {}", folder.display())))
}
