//! The layer that `--git` adds to the image, for the domain `git`.
//!
//! `debian` unpacks the pinned packages. The layer has three of their programs, the libraries that those load, and the
//! licences.

pub(crate) mod debian;
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::Result;
use crate::command::output;
use crate::compile::Architecture;
use crate::layer::{self, Files};
use debian::Package;

const HTTPS: &str = "usr/lib/git-core/git-remote-https";
/// The path of each program in the image, and in its package.
const PROGRAMS: [(&str, &str); 3] =
    [("bin/git", "usr/bin/git"), (HTTPS, HTTPS), ("bin/ssh-keygen", "usr/bin/ssh-keygen")];

const SETTINGS: [(&str, &str); 2] = [
    // ssh-keygen, which signs commits, refuses to run as a user without an entry.
    ("etc/passwd", "konfidence:x:65532:65532::/nonexistent:/sbin/nologin\n"),
    ("etc/nsswitch.conf", "passwd: files\nhosts: files dns\n"),
];

/// Returns whether `path` is one of the layer's programs.
pub(crate) fn is_program(path: &str) -> bool {
    PROGRAMS.iter().any(|(program, _)| *program == path)
}

/// Returns the layer as a tar archive.
pub(crate) fn layer(architecture: Architecture) -> Result<Vec<u8>> {
    let packages = Package::pinned(architecture)?;
    let root = debian::unpack(&packages, architecture)?;
    let mut files = programs_with_libraries(root.path(), architecture)?;
    files.extend(licenses(root.path(), &packages)?);
    files.extend(SETTINGS.map(|(path, text)| (path.to_owned(), text.into())));
    layer::archive(&files)
}

/// Returns the layer's entries in the SBOM.
pub(crate) fn components(architecture: Architecture) -> Result<Vec<Value>> {
    Ok(Package::pinned(architecture)?.iter().map(Package::component).collect())
}

fn programs_with_libraries(root: &Path, architecture: Architecture) -> Result<Files> {
    let (libraries, loader) = match architecture {
        Architecture::Amd64 => ("lib/x86_64-linux-gnu", "lib64"),
        Architecture::Arm64 => ("lib/aarch64-linux-gnu", "lib"),
    };
    let mut pending: Vec<(String, PathBuf)> = PROGRAMS.map(|(path, source)| (path.into(), root.join(source))).into();
    let mut files = BTreeMap::new();
    while let Some((path, source)) = pending.pop() {
        if files.contains_key(&path) {
            continue;
        }
        for name in needed_libraries(&source)? {
            let candidates = ["", "usr"].map(|prefix| root.join(prefix).join(libraries).join(&name));
            let found = candidates.into_iter().find(|candidate| candidate.exists()).ok_or_else(|| {
                format!("{path} needs {name}: add its package to xtask/image/src/git/debian.rs, and renew the pins")
            })?;
            let directory = if name.starts_with("ld-linux-") { loader } else { libraries };
            pending.push((format!("{directory}/{name}"), found));
        }
        files.insert(path, read_inside(root, &source)?);
    }
    Ok(files.into_iter().collect())
}

/// Returns the libraries that an ELF file names. Unlike ldd, readelf reads files of any architecture.
fn needed_libraries(file: &Path) -> Result<Vec<String>> {
    let section = output(Command::new("readelf").env("LC_ALL", "C").arg("--dynamic").arg(file))?;
    let names = section.lines().filter_map(|line| line.split_once("Shared library: [")?.1.strip_suffix(']'));
    Ok(names.map(str::to_owned).collect())
}

/// Returns each package's notices, the licence texts to which they refer, and the list of source packages.
fn licenses(root: &Path, packages: &[Package]) -> Result<Files> {
    let sources: BTreeSet<_> = packages.iter().map(|package| format!("{}\n", package.source)).collect();
    let mut files = vec![("usr/share/licenses/debian-sources.txt".to_owned(), String::from_iter(sources).into_bytes())];
    for Package { name, .. } in packages {
        let notices = read_inside(root, &root.join(format!("usr/share/doc/{name}/copyright")))?;
        files.push((format!("usr/share/licenses/{name}/copyright"), notices));
    }
    for entry in fs::read_dir(root.join("usr/share/common-licenses"))? {
        let entry = entry?;
        let path = format!("usr/share/licenses/common-licenses/{}", entry.file_name().display());
        files.push((path, read_inside(root, &entry.path())?));
    }
    Ok(files)
}

/// Reads a file of the packages. An absolute symbolic link would otherwise put a file of this machine into the image.
fn read_inside(root: &Path, path: &Path) -> Result<Vec<u8>> {
    match path.canonicalize() {
        Ok(target) if target.starts_with(root.canonicalize()?) => Ok(fs::read(target)?),
        _ => Err(format!("the pinned packages do not contain {}", path.strip_prefix(root)?.display()).into()),
    }
}
