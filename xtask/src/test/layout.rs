//! Checks of the manifests and modules: no test is in a file that no tier compiles, and the tiers share one build.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::tiers::{TIERS, TestTarget};
use crate::{TaskResult, files, layering, pattern, program, workspace};

pub(super) fn check(root: &Path) -> TaskResult {
    let packages = workspace::packages(root)?;
    let targets: Vec<_> = TestTarget::all(&packages).collect();
    let mut sources = BTreeMap::new();
    for folder in packages.iter().map(workspace::Package::folder) {
        sources.extend(layering::read_sources(folder)?.into_iter().map(|(path, text)| (folder.join(path), text)));
    }
    // Of a release's examples, only what the manual shows has to compile.
    sources.retain(|path, _| !path.starts_with(root.join("tests/documented/examples")));
    let mut faults = Vec::new();
    for file in uncompiled(&sources, targets.iter().map(|it| it.target.src_path.clone())) {
        let remedy = "declare its module, or remove `test = false` from its target";
        faults.push(format!("the tests in {} belong to no tier, because none compiles them; {remedy}", file.display()));
    }
    for row in TIERS.iter().filter(|row| targets.iter().all(|target| target.rows().all(|own| own != *row))) {
        faults.push(format!("no target is left for {row:?}; correct it in xtask/src/test/tiers.rs"));
    }
    faults.extend(built_twice(&features(root, &[])?, &features(root, &["--workspace", "--all-features"])?));
    files::report(&faults)
}

/// Returns the files with tests that no chain of `mod` declarations connects to one of `roots`.
fn uncompiled(sources: &BTreeMap<PathBuf, String>, roots: impl Iterator<Item = PathBuf>) -> Vec<&Path> {
    let declaration = pattern(r#"(?m)^(?:#\[path = "([^"]+)"\]\n)?(?:pub(?:\(\w+\))? )?mod (\w+);"#);
    // Each file comes with the folder in which its modules are.
    let folder_of = |file: &Path| file.parent().unwrap_or(file).to_owned();
    let mut unread: Vec<_> = roots.map(|root| (folder_of(&root), root)).collect();
    let mut compiled = BTreeSet::new();
    while let Some((folder, file)) = unread.pop() {
        let Some(text) = sources.get(&file) else { continue };
        for found in declaration.captures_iter(text) {
            if let Some(path) = found.get(1) {
                let path = file.with_file_name(path.as_str());
                unread.push((folder_of(&path), path.canonicalize().unwrap_or(path)));
            } else {
                let module = folder.join(&found[2]);
                unread.extend([module.with_extension("rs"), module.join("mod.rs")].map(|file| (module.clone(), file)));
            }
        }
        compiled.insert(file);
    }
    let test = pattern(r"(?m)^ *#\[(tokio::)?test\b");
    let with_tests = sources.iter().filter(|(_, text)| test.is_match(text));
    with_tests.map(|(file, _)| file.as_path()).filter(|file| !compiled.contains(*file)).collect()
}

/// Returns each crate of a build of tests, as a line with its name, version and features.
fn features(root: &Path, selection: &[&str]) -> TaskResult<BTreeSet<String>> {
    let mut tree = program::cargo(root, &["tree", "--prefix=none", "--format={p} [{f}]"]);
    Ok(program::output(tree.args(selection))?.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}

/// Cargo compiles a crate again for each set of features, and with it all crates that depend on it.
fn built_twice(of_cargo_test: &BTreeSet<String>, of_workspace: &BTreeSet<String>) -> Vec<String> {
    let remedy = "add the further features that the whole workspace uses to xtask/workspace-hack/Cargo.toml";
    let differing = of_cargo_test.difference(of_workspace);
    differing
        .map(|line| format!("`cargo test` builds {line}, which CI would compile a second time; {remedy}"))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_with_tests_needs_a_chain_of_modules_from_a_target() {
        let test = "#[tokio::test]\nasync fn it_bakes() {}";
        let sources = [
            ("tests/main.rs", "mod oven;\n#[path = \"moved.rs\"]\nmod mill;\n// mod forgotten;"),
            ("tests/oven.rs", "pub(crate) mod heat;"),
            ("tests/oven/heat/mod.rs", test),
            ("tests/moved.rs", test),
            ("tests/forgotten.rs", test),
            ("tests/without_tests.rs", ""),
            ("src/main.rs", test),
        ];
        let sources = sources.map(|(path, text)| (PathBuf::from(path), text.to_owned())).into();
        let found = uncompiled(&sources, [PathBuf::from("tests/main.rs")].into_iter());
        assert_eq!(found, ["src/main.rs", "tests/forgotten.rs"].map(Path::new));
    }

    #[test]
    fn other_features_are_reported_and_further_crates_are_not() {
        let lines = |lines: &[&str]| lines.iter().map(ToString::to_string).collect();
        let faults = built_twice(
            &lines(&["rye v1 [std]", "oat v1 []"]),
            &lines(&["rye v1 [rc,std]", "oat v1 []", "spelt v1 []"]),
        );
        assert!(matches!(&faults[..], [fault] if fault.contains("rye v1 [std]")), "{faults:?}");
    }
}
