//! The version of the product. It stands in `[workspace.package]`, and the other places that need it are written from there.

use std::path::Path;

use crate::{TaskError, TaskResult, files, pattern, program};

pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

const IMAGE: &str = r"(/konfidence:|/oci:|KONFIDENCE_TAG=)\d+\.\d+\.\d+";

/// The files that have the version, each with a pattern whose group is the text before it.
const PLACES: [(&str, &str); 7] = [
    ("Cargo.toml", r#"(?m)^((?:konfidence-.*)?version = "=?)[^"]+"#),
    ("deploy/chart/Chart.yaml", r"(?m)^(version: |appVersion: ).+"),
    ("docs/openapi/openapi.json", r#"(?m)^( {4}"version": ")[^"]+"#),
    ("docs/application/guide.md", IMAGE),
    ("docs/install.md", IMAGE),
    ("docs/git/components.md", IMAGE),
    ("docs/git/guide.md", IMAGE),
];

fn with_version(text: &str, place: &'static str, version: &str) -> String {
    pattern(place).replace_all(text, format!("${{1}}{version}")).into_owned()
}

/// Fails unless each place, and the changelog's newest release, has the version of the workspace.
pub(crate) fn check(root: &Path) -> TaskResult {
    let mut stale = Vec::new();
    for (file, place) in PLACES {
        let text = files::read(&root.join(file))?;
        stale.extend((with_version(&text, place, VERSION) != text).then_some(file));
    }
    let changelog = files::read(&root.join("CHANGELOG.md"))?;
    if pattern(r"(?m)^## (\d\S*)").captures(&changelog).is_none_or(|newest| &newest[1] != VERSION) {
        stale.push("CHANGELOG.md");
    }
    let fault = |file| format!("{file} does not have the version {VERSION}; `cargo xtask release VERSION` sets it");
    files::report(&stale.iter().map(fault).collect::<Vec<_>>())
}

/// Writes the next `version` everywhere, and names the changelog's section "Unreleased" after it.
pub(crate) fn set(root: &Path, version: &str) -> TaskResult {
    require_later(version, VERSION)?;
    let changelog = ("CHANGELOG.md", r"(?m)^(## )Unreleased$");
    if !pattern(changelog.1).is_match(&files::read(&root.join(changelog.0))?) {
        return Err(TaskError::new("CHANGELOG.md has no section \"Unreleased\"; describe the release there"));
    }
    for (file, place) in PLACES.into_iter().chain([changelog]) {
        let file = root.join(file);
        files::write(&file, &with_version(&files::read(&file)?, place, version))?;
    }
    program::succeed(&mut program::cargo(root, &["update", "--workspace"]))
}

/// Cargo would take 0.2 for a break, and would not update the programs that depend on 0.1.
fn require_later(version: &str, present: &str) -> TaskResult {
    let number = |version: &str| pattern(r"^0\.1\.([1-9]\d*)$").captures(version)?[1].parse::<u32>().ok();
    if number(version) > number(present) {
        return Ok(());
    }
    Err(TaskError::new(format!("{version:?} cannot follow {present}; name a later version of the form 0.1.N")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_goes_forward_within_its_series() {
        let accepted = ["0.1.10", "0.1.8", "0.2.0", "v0.1.10", "0.1.010"].map(|it| require_later(it, "0.1.9").is_ok());
        assert_eq!(accepted, [true, false, false, false, false]);
    }

    #[test]
    fn only_our_own_versions_are_replaced() {
        let manifest = |own| {
            format!("version = \"{own}\"\nkonfidence-a = {{ version = \"={own}\" }}\nb = {{ version = \"0.1.8\" }}")
        };
        assert_eq!(with_version(&manifest("0.1.8"), PLACES[0].1, "0.1.9"), manifest("0.1.9"));
    }
}
