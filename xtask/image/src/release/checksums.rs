//! `SHA256SUMS`: the hash of every other file of a release, in the format of `sha256sum`.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use super::names::{layout_file, reference_file};
use crate::layout::sha256;
use crate::{Result, Variant};

const FILE: &str = "SHA256SUMS";

/// Hashes by the names of their files.
type Checksums = BTreeMap<String, String>;

/// Adds the files that are not listed yet. Fails if a listed file is missing or has changed.
pub(super) fn extend(directory: &Path) -> Result {
    let present = compute(directory)?;
    require_unchanged(&listed(directory)?, &present)?;
    let lines: Vec<_> = present.iter().map(|(name, hash)| format!("{hash}  {name}\n")).collect();
    Ok(fs::write(directory.join(FILE), lines.concat())?)
}

/// Fails unless the list has exactly the files of `directory`, as they are now.
pub(super) fn verify(directory: &Path) -> Result {
    let present = compute(directory)?;
    let listed = listed(directory)?;
    require_unchanged(&listed, &present)?;
    match present.keys().find(|name| !listed.contains_key(*name)) {
        Some(name) => {
            Err(format!("{FILE} lacks {name}: remove the file, or run `cargo xtask release --checksums`").into())
        }
        None => Ok(()),
    }
}

fn require_unchanged(listed: &Checksums, present: &Checksums) -> Result {
    match listed.iter().find(|(name, hash)| present.get(*name) != Some(hash)) {
        Some((name, _)) => Err(format!("{name} is missing or differs from {FILE}: build the release again").into()),
        None => Ok(()),
    }
}

fn compute(directory: &Path) -> Result<Checksums> {
    if ![layout_file(Variant::Plain), reference_file(Variant::Plain)].iter().all(|name| directory.join(name).exists()) {
        return Err(format!("{} has no release: build one with --registry", directory.display()).into());
    }
    let mut checksums = Checksums::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if entry.file_name() != FILE {
            let path = entry.path();
            let content = fs::read(&path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
            checksums.insert(entry.file_name().display().to_string(), sha256(&content));
        }
    }
    Ok(checksums)
}

fn listed(directory: &Path) -> Result<Checksums> {
    let path = directory.join(FILE);
    let text = if path.exists() { fs::read_to_string(path)? } else { String::new() };
    let lines = text.lines().filter_map(|line| line.split_once("  "));
    Ok(lines.map(|(hash, name)| (name.to_owned(), hash.to_owned())).collect())
}
