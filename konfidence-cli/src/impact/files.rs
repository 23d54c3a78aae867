//! Rendered manifests, from files, folders, overlays and the standard input.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use konfidence_sdk_impact::forecast::internal::{Folder, read_leniently};
use konfidence_sdk_impact::forecast::{Applier, has_objects, read_objects, read_objects_for};
use konfidence_sdk_impact::object::Object;

use walkdir::{DirEntry, WalkDir};

use super::{Fault, kustomize};
use crate::failure::Failure;
use crate::input::decode;
use crate::input::overlays::has_kustomization;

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
    /// Whether it is the earlier side, whose faults the change may repair (F33).
    is_earlier: bool,
}

impl Files {
    /// Reads the paths that a user has given to `konfidence impact`.
    pub(super) async fn read(paths: &[PathBuf], applier: Option<Applier>) -> Result<Self, Fault> {
        Self::default().with(paths, applier).await
    }

    async fn with(mut self, paths: &[PathBuf], applier: Option<Applier>) -> Result<Self, Fault> {
        let found = |files: &Self| files.objects.len() + if files.is_earlier { files.unread.len() } else { 0 };
        for path in paths.iter().filter(|path| *path != Path::new(NOTHING)) {
            let count = found(&self);
            if has_kustomization(path) {
                self.add_overlay(path, applier).await?;
            } else if path.is_dir() {
                self.add_folder(path, applier).await?;
            } else {
                self.add_text(&text_of(&bytes_of(path)?, path)?, &name_of(path), applier)?;
            }
            if found(&self) == count {
                return Err(empty(path)
                    .within(|message| format!("{message}; a side without objects is named {NOTHING}"))
                    .into());
            }
        }
        Ok(self)
    }

    fn add_text(&mut self, text: &str, origin: &str, applier: Option<Applier>) -> Result<(), Fault> {
        if !self.is_earlier || !has_objects(text) {
            self.objects.extend(read_objects_for(text, origin, applier)?);
            return Ok(());
        }
        let (objects, flaws) = read_leniently(text, origin, applier);
        // That is a mistake of the command line, and would make any change seem harmless.
        if let Some(unrendered) = flaws.iter().find(|flaw| flaw.is_template && objects.is_empty()) {
            return Err(unrendered.error.clone().into());
        }
        self.objects.extend(objects);
        self.unread.extend(flaws.iter().map(|flaw| format!("a part of the earlier side ({})", flaw.error)));
        Ok(())
    }

    async fn add_overlay(&mut self, folder: &Path, applier: Option<Applier>) -> Result<(), Fault> {
        kustomize::program()?;
        let built = kustomize::build(folder, Path::new("."), &name_of(folder)).await;
        let Err(fault) = built.and_then(|text| self.add_text(&text, &name_of(&folder.join("")), applier)) else {
            return Ok(());
        };
        if self.is_earlier {
            self.unread.push(format!("what {} had before ({})", folder.display(), fault.failure));
            return Ok(());
        }
        Err(kustomize::cause(kustomize::inputs(folder).into_iter().map(|input| (input.path, input.after)))
            .unwrap_or(fault))
    }

    /// Takes the objects out by their overlays, if each side is one folder above some. All plain manifests stay together.
    pub(super) fn by_overlay(sides: [(&mut Self, &[PathBuf]); 2]) -> Option<Vec<Folder>> {
        let is_above = |paths: &[PathBuf]| matches!(paths, [path] if path.is_dir() && !has_kustomization(path));
        let has_overlay = sides.iter().flat_map(|(files, _)| &files.objects).any(|object| object.origin.ends_with('/'));
        if !has_overlay || !sides.iter().all(|(_, paths)| is_above(paths)) {
            return None;
        }
        let later = sides[1].1[0].clone();
        let mut folders = BTreeMap::<_, Folder>::new();
        for (files, paths) in sides {
            for object in std::mem::take(&mut files.objects) {
                let overlay =
                    Path::new(&object.origin).strip_prefix(&paths[0]).ok().filter(|_| object.origin.ends_with('/'));
                let folder = folders.entry(overlay.map_or(later.clone(), |overlay| later.join(overlay))).or_default();
                if files.is_earlier { &mut folder.before } else { &mut folder.after }.push(object);
            }
        }
        Some(folders.into_iter().map(|(path, folder)| Folder { name: name_of(&path), ..folder }).collect())
    }

    /// Reads two sides at the same time, because parsing is half the work of their comparison.
    pub(super) async fn read_both(
        before: &[PathBuf],
        after: &[PathBuf],
        applier: Option<Applier>,
    ) -> Result<(Self, Self), Fault> {
        let earlier = Self { is_earlier: true, ..Self::default() };
        // A stream may be named on both sides, or never end after the other side has failed.
        let is_stored = |path: &PathBuf| path != Path::new(STDIN) && (path.is_file() || path.is_dir());
        if !before.iter().chain(after).all(is_stored) {
            return Ok((earlier.with(before, applier).await?, Self::read(after, applier).await?));
        }
        let paths = after.to_vec();
        let after = tokio::spawn(async move { Self::read(&paths, applier).await });
        Ok((earlier.with(before, applier).await?, after.await.map_err(Failure::other)??))
    }

    /// Reads all manifests below a folder, since `helm template --output-dir` writes them into folders of their own.
    async fn add_folder(&mut self, folder: &Path, applier: Option<Applier>) -> Result<(), Fault> {
        let mut others = Vec::new();
        let is_read = |entry: &DirEntry| entry.depth() == 0 || !entry.file_name().as_encoded_bytes().starts_with(b".");
        let mut seen = BTreeSet::new();
        let mut all = Vec::new();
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
            if seen.insert(file.canonicalize().unwrap_or_else(|_| file.clone())) {
                all.push(file);
            }
        }
        for overlay in kustomize::take_overlays(&mut all) {
            self.add_overlay(&overlay, applier).await?;
        }
        for file in all.into_iter().filter(|file| is_manifest(file)) {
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
                self.add_text(&text, &name_of(&file), applier)?;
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

pub(super) fn is_manifest(file: &Path) -> bool {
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
