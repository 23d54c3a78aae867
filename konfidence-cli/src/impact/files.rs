//! Rendered manifests, from files, folders, overlays and the standard input.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use konfidence_sdk_impact::forecast::{Applier, has_objects, read_objects, read_objects_for};
use konfidence_sdk_impact::object::Object;
use tokio::process::Command;
use walkdir::{DirEntry, WalkDir};

use super::Fault;
use super::command::output_of;
use crate::failure::Failure;
use crate::input::decode;
use crate::input::overlays::{has_kustomization, options};

/// Maximum size of one input, in MiB.
const MAX_MIB: u64 = 256;
pub(super) const STDIN: &str = "-";
/// The path that says on purpose that one side has no object.
const NOTHING: &str = "/dev/null";

/// How files of git-crypt, age and OpenSSL begin.
const ENCRYPTED: [&[u8]; 3] = [b"\0GITCRYPT", b"age-encryption.org/", b"Salted__"];

/// The objects of one side.
#[derive(Default)]
pub(super) struct Files {
    pub(super) objects: Vec<Object>,
    pub(super) unseen: Vec<String>,
    /// What may have objects, and could not be read.
    pub(super) unread: Vec<String>,
}

impl Files {
    /// Reads the paths that a user has given to `konfidence impact`.
    pub(super) async fn read(paths: &[PathBuf], applier: Option<Applier>) -> Result<Self, Fault> {
        let mut files = Self::default();
        for path in paths.iter().filter(|path| *path != Path::new(NOTHING)) {
            let count = files.objects.len();
            if has_kustomization(path) {
                files.objects.extend(read_objects_for(&kustomize(path).await?, &name_of(&path.join("")), applier)?);
            } else if path.is_dir() {
                files.add_folder(path, applier)?;
            } else {
                files.objects.extend(read_objects_for(&text_of(&bytes_of(path)?, path)?, &name_of(path), applier)?);
            }
            if files.objects.len() == count {
                return Err(empty(path)
                    .within(|message| format!("{message}; a side without objects is named {NOTHING}"))
                    .into());
            }
        }
        Ok(files)
    }

    /// Reads two sides at the same time, because parsing is half the work of their comparison.
    pub(super) async fn read_both(
        before: &[PathBuf],
        after: &[PathBuf],
        applier: Option<Applier>,
    ) -> Result<(Self, Self), Fault> {
        // A stream may be named on both sides, or never end after the other side has failed.
        let is_stored = |path: &PathBuf| path != Path::new(STDIN) && (path.is_file() || path.is_dir());
        if !before.iter().chain(after).all(is_stored) {
            return Ok((Self::read(before, applier).await?, Self::read(after, applier).await?));
        }
        let paths = after.to_vec();
        let after = tokio::spawn(async move { Self::read(&paths, applier).await });
        Ok((Self::read(before, applier).await?, after.await.map_err(Failure::other)??))
    }

    /// Reads all manifests below a folder, since `helm template --output-dir` writes them into folders of their own.
    fn add_folder(&mut self, folder: &Path, applier: Option<Applier>) -> Result<(), Fault> {
        let mut others = Vec::new();
        let is_read = |entry: &DirEntry| entry.depth() == 0 || !entry.file_name().as_encoded_bytes().starts_with(b".");
        let mut seen = BTreeSet::new();
        for entry in WalkDir::new(folder).follow_links(true).sort_by_file_name().into_iter().filter_entry(is_read) {
            let file = match entry {
                Ok(entry) => entry.into_path(),
                Err(error) if error.loop_ancestor().is_some() => continue,
                Err(error) if error.path().is_some_and(Path::is_symlink) => {
                    self.unread.extend(
                        error.path().map(|link| format!("{}, which is a link that leads nowhere", link.display())),
                    );
                    continue;
                }
                Err(error) => return Err(unreadable(folder, &error).into()),
            };
            if !is_manifest(&file) || !seen.insert(file.canonicalize().unwrap_or_else(|_| file.clone())) {
                continue;
            }

            if file.ends_with("Chart.yaml") {
                let chart = file.parent().unwrap_or(folder).display();
                let remedy = format!("name your `helm upgrade` after `--`, or the output of `helm template {chart}`");
                return Err(Failure::Other(format!("{chart} is a chart, and is not rendered: {remedy}")).into());
            }
            let bytes = bytes_of(&file)?;
            if ENCRYPTED.iter().any(|beginning| bytes.starts_with(beginning)) {
                self.unread.push(format!("{}, which is encrypted", file.display()));
                continue;
            }
            let text = text_of(&bytes, &file)?;
            if has_objects(&text) {
                self.objects.extend(read_objects_for(&text, &name_of(&file), applier)?);
            } else if !text.trim().is_empty() {
                others.push(name_of(&file));
            }
        }
        if let Some(first) = others.first() {
            let more = if others.len() > 1 { format!(" and {} more", others.len() - 1) } else { String::new() };
            self.unseen.push(format!("the files without an object of Kubernetes, which are {first}{more}"));
        }
        Ok(())
    }
}

/// Returns the files that kubectl reads in a folder, by their name.
pub(super) fn manifests_in(folder: &Path, depth: usize) -> Result<Vec<PathBuf>, Failure> {
    let entries = WalkDir::new(folder).max_depth(depth).sort_by_file_name().into_iter();
    let entries: Vec<_> = entries.collect::<Result<_, _>>().map_err(|error| unreadable(folder, &error))?;
    Ok(entries.into_iter().map(DirEntry::into_path).filter(|file| is_manifest(file)).collect())
}

fn is_manifest(file: &Path) -> bool {
    file.extension().is_some_and(|extension| ["json", "yaml", "yml"].iter().any(|known| extension == *known))
        && !file.is_dir()
}

pub(super) fn bytes_of(path: &Path) -> Result<Vec<u8>, Failure> {
    let opened: Box<dyn Read> = if path == Path::new(STDIN) {
        Box::new(io::stdin())
    } else {
        Box::new(fs::File::open(path).map_err(|error| unreadable(path, &error))?)
    };
    let mut bytes = Vec::new();
    opened.take((MAX_MIB << 20) + 1).read_to_end(&mut bytes).map_err(|error| unreadable(path, &error))?;
    if bytes.len() as u64 > MAX_MIB << 20 {
        return Err(Failure::Other(format!("{} has more than {MAX_MIB} MiB: split it", name_of(path))));
    }
    Ok(bytes)
}

pub(super) fn objects_in(bytes: &[u8], path: &Path) -> Result<Vec<Object>, Fault> {
    Ok(read_objects(&text_of(bytes, path)?, &name_of(path))?)
}

pub(super) fn empty(path: &Path) -> Failure {
    Failure::Other(format!("{} has no object: check the path, and the command that renders it", name_of(path)))
}

fn text_of(bytes: &[u8], path: &Path) -> Result<String, Failure> {
    decode(bytes).map_err(|why| Failure::Other(format!("{}: {why}: save the file as UTF-8", name_of(path))))
}

fn name_of(path: &Path) -> String {
    if path == Path::new(STDIN) { "the standard input".into() } else { path.display().to_string() }
}

fn unreadable(path: &Path, error: &dyn std::error::Error) -> Failure {
    Failure::Other(format!("cannot read {}: {error}; correct the path", name_of(path)))
}

/// Builds an overlay with `kustomize`, or else with `kubectl`.
async fn kustomize(folder: &Path) -> Result<String, Fault> {
    let paths = std::env::var_os("PATH").unwrap_or_default();
    let has_kustomize = std::env::split_paths(&paths).any(|programs| programs.join("kustomize").is_file());
    let (program, verb) = if has_kustomize { ("kustomize", "build") } else { ("kubectl", "kustomize") };
    let mut command = Command::new(program);
    // It may read what is in its own repository, or below the working folder.
    let options = options(folder, folder).or_else(|_| options(folder, Path::new("."))).map_err(Failure::Other)?;
    command.arg(verb).args(options).arg(Path::new(".").join(folder)).stdin(Stdio::null());
    output_of(command, &format!("`{program} {verb} {}`", folder.display())).await
}
