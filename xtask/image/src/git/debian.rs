//! Debian packages that are pinned in `git.lock`, and downloaded from the sources of this machine's apt or from Debian's archive.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use clap::ValueEnum;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::Result;
use crate::command::output;
use crate::compile::Architecture;
use crate::layout::sha256;

pub(crate) const LOCK: &str = include_str!("../../git.lock");
const LOCK_PATH: &str = "xtask/image/git.lock";
const HEADER: &str = "# Written by `cargo xtask image --renew-git`: architecture, package, version, SHA-256, source.\n";

/// It keeps the versions that the mirrors have dropped.
const SNAPSHOTS: &str = "https://snapshot.debian.org";

/// The programs, their libraries, and `base-files` for the licence texts to which the others refer.
const PACKAGES: &str = "base-files git libbrotli1 libc6 libcom-err2 libcurl3-gnutls libffi8 libgmp10 libgnutls30 \
    libgssapi-krb5-2 libhogweed6 libidn2-0 libk5crypto3 libkeyutils1 libkrb5-3 libkrb5support0 libldap-2.5-0 libnettle8 \
    libnghttp2-14 libp11-kit0 libpcre2-8-0 libpsl5 librtmp1 libsasl2-2 libselinux1 libssh2-1 libssl3 libtasn1-6 \
    libunistring2 libzstd1 openssh-client zlib1g";

/// A line of the lock file.
pub(super) struct Package {
    architecture: Architecture,
    pub(super) name: &'static str,
    version: &'static str,
    hash: &'static str,
    /// The source package, as `NAME=VERSION`.
    pub(super) source: &'static str,
}

impl Package {
    pub(super) fn pinned(architecture: Architecture) -> Result<Vec<Self>> {
        let prefix = format!("{architecture} ");
        let parse = |line: &'static str| match line.split(' ').collect::<Vec<_>>()[..] {
            [_, name, version, hash, source] => Ok(Self { architecture, name, version, hash, source }),
            _ => Err(format!("{LOCK_PATH} has the invalid line `{line}`: restore the file").into()),
        };
        LOCK.lines().filter(|line| line.starts_with(&prefix)).map(parse).collect()
    }

    /// Returns its entry in the SBOM.
    pub(super) fn component(&self) -> Value {
        let Self { architecture, name, version, hash, source } = self;
        let upstream = source.replace('=', "%40");
        let purl = format!("pkg:deb/debian/{name}@{version}?arch={architecture}&distro=debian-12&upstream={upstream}");
        json!({
            "type": "library",
            "name": name,
            "version": version,
            "purl": purl.replace('+', "%2B"),
            "licenses": [{"license": {"name": format!("see /usr/share/licenses/{name}/copyright")}}],
            "hashes": [{"alg": "SHA-256", "content": hash}],
        })
    }

    /// Returns the name that `apt-get download` gives the file.
    fn file_name(&self) -> String {
        format!("{}_{}_{}.deb", self.name, self.version.replace(':', "%3a"), self.architecture)
    }

    /// Downloads it into `directory` from a snapshot archive, which names files by their SHA-1.
    fn download_snapshot(&self, archive: &str, directory: &Path) -> Result {
        let curl = |path: String| {
            let mut curl = Command::new("curl");
            curl.args(["--fail", "--silent", "--show-error", "--location", "--retry", "5", "--max-time", "300"]);
            curl.arg(format!("{archive}/{path}"));
            curl
        };
        let Self { architecture, name, version, .. } = self;
        let listing: Value = serde_json::from_str(&output(&mut curl(format!("mr/binary/{name}/{version}/binfiles")))?)?;
        let files = listing["result"].as_array().into_iter().flatten();
        for id in files
            .filter(|file| file["architecture"] == architecture.to_string())
            .filter_map(|file| file["hash"].as_str())
        {
            output(curl(format!("file/{id}")).arg("--output").arg(directory.join(self.file_name())))?;
            if self.is_intact_in(directory) {
                return Ok(());
            }
        }
        Err("it has no file with the pinned SHA-256".into())
    }

    fn is_intact_in(&self, directory: &Path) -> bool {
        fs::read(directory.join(self.file_name())).is_ok_and(|content| sha256(&content) == self.hash)
    }
}

/// apt with its own package lists for one architecture, so that it needs no root and changes nothing on the machine.
struct Apt {
    directory: TempDir,
    architecture: Architecture,
}

impl Apt {
    fn update(architecture: Architecture) -> Result<Self> {
        let apt = Self { directory: tempfile::tempdir_in(cache()?)?, architecture };
        fs::create_dir_all(apt.directory.path().join("lists/partial"))?;
        // The machine's hooks would update its own caches.
        let hooks = ["Pre-Invoke", "Post-Invoke", "Post-Invoke-Success"];
        let settings = hooks.map(|hook| format!("#clear APT::Update::{hook};\n"));
        fs::write(apt.directory.path().join("apt.conf"), settings.concat())?;
        output(apt.command("apt-get").arg("update"))?;
        Ok(apt)
    }

    fn command(&self, program: &str) -> Command {
        let directory = self.directory.path().display();
        let mut command = Command::new(program);
        command.current_dir(&self.directory).args(["--config-file=apt.conf", "-oDir::State::status=/dev/null"]);
        command.args([format!("-oDir::State::lists={directory}/lists"), format!("-oDir::Cache={directory}")]);
        command.args(["Architecture", "Architectures"].map(|key| format!("-oAPT::{key}={}", self.architecture)));
        command
    }
}

fn cache() -> Result<PathBuf> {
    let configured = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|path| path.is_absolute());
    let base = configured.or_else(|| Some(env::home_dir()?.join(".cache"))).ok_or("set HOME or XDG_CACHE_HOME")?;
    let cache = base.join("konfidence/image");
    fs::create_dir_all(&cache)?;
    Ok(cache)
}

fn download(packages: &[&Package], architecture: Architecture, cache: &Path) -> Result {
    let apt = Apt::update(architecture)?;
    for package in packages {
        let name = package.file_name();
        let from_mirror =
            output(apt.command("apt-get").arg("download").arg(format!("{}={}", package.name, package.version)));
        if !package.is_intact_in(apt.directory.path()) {
            let why = from_mirror.map_or_else(|error| error.to_string(), |_| "apt's file has another SHA-256".into());
            package
                .download_snapshot(SNAPSHOTS, apt.directory.path())
                .map_err(|error| format!("{name}: {why}\n{SNAPSHOTS}: {error}"))?;
        }
        fs::rename(apt.directory.path().join(&name), cache.join(&name))?;
    }
    Ok(())
}

/// Unpacks `packages` into one directory, and runs none of their scripts. Downloads those that the cache lacks.
pub(super) fn unpack(packages: &[Package], architecture: Architecture) -> Result<TempDir> {
    let cache = cache()?;
    let missing: Vec<_> = packages.iter().filter(|package| !package.is_intact_in(&cache)).collect();
    if !missing.is_empty() {
        download(&missing, architecture, &cache).map_err(|error| {
            format!(
                "cannot get the packages of {LOCK_PATH}, which needs curl, and apt with the sources of Debian 12; \
                 `cargo xtask image --renew-git` pins the present versions: {error}"
            )
        })?;
    }
    let root = tempfile::tempdir()?;
    for package in packages {
        output(Command::new("dpkg-deb").arg("--extract").arg(cache.join(package.file_name())).arg(root.path()))?;
    }
    Ok(root)
}

/// Pins the versions that apt would install now.
pub(crate) fn renew(checkout: &Path) -> Result {
    let mut lines = vec![HEADER.to_owned()];
    for &architecture in Architecture::value_variants() {
        let apt = Apt::update(architecture)?;
        let records = output(apt.command("apt-cache").args(["show", "--no-all-versions"]).args(PACKAGES.split(' ')))?;
        for name in PACKAGES.split(' ') {
            let record = records.split("\n\n").find(|record| record.starts_with(&format!("Package: {name}\n")));
            let pin = record.and_then(|record| pin(name, record));
            let pin = pin.ok_or_else(|| format!("apt has no {name} for {architecture}: run this on Debian 12"))?;
            lines.push(format!("{architecture} {name} {pin}\n"));
        }
    }
    Ok(fs::write(checkout.join(LOCK_PATH), lines.concat())?)
}

/// Returns the version, hash and source of a package from its `record` in apt.
fn pin(name: &str, record: &str) -> Option<String> {
    let field = |key| record.lines().find_map(|line| line.strip_prefix(key));
    let version = field("Version: ")?;
    // The record has the source's name and version only where they differ from the package's.
    let source = field("Source: ").unwrap_or(name);
    let (source, source_version) = source.trim_end_matches(')').split_once(" (").unwrap_or((source, version));
    Some(format!("{version} {} {source}={source_version}", field("SHA256: ")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dropped_pin_comes_from_the_archive_only_with_its_hash() {
        let scratch = tempfile::tempdir().unwrap();
        let folder = scratch.path();
        let listing =
            json!({"result": [{"architecture": "arm64", "hash": "a1"}, {"architecture": "amd64", "hash": "b2"}]});
        for (path, text) in [("mr/binary/git/1:2+u3/binfiles", &*listing.to_string()), ("file/b2", "rye")] {
            fs::create_dir_all(folder.join(path).parent().unwrap()).unwrap();
            fs::write(folder.join(path), text).unwrap();
        }
        let download = |pinned: &[u8]| {
            let git = Package {
                architecture: Architecture::Amd64,
                name: "git",
                version: "1:2+u3",
                hash: sha256(pinned).leak(),
                source: "",
            };
            git.download_snapshot(&format!("file://{}", folder.display()), folder).map_err(|error| error.to_string())
        };
        assert_eq!(download(b"rye"), Ok(()));
        assert_eq!(download(b"spelt"), Err("it has no file with the pinned SHA-256".into()));
    }
}
