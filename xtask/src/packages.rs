//! The packages of the published crates: the files that they hold copies of, and the checks that they stand alone.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::process::Command;

use crate::program::{self, succeed};
use crate::version::{self, VERSION};
use crate::workspace::{self, Package, is_part};
use crate::{TaskError, TaskResult, files, pattern};

/// The examples that the demo has. Each has a copy below `konfidence-cli/src/demo`.
const EXAMPLES: [&str; 2] = ["impact", "three-stages"];

/// Writes the copies, or with `check` fails if they are stale. Then checks what each package would hold.
pub(crate) fn run(root: &Path, check: bool) -> TaskResult {
    version::check(root)?;
    let published = workspace::published(root)?;
    let mut copies: Vec<_> = published.iter().map(|it| (root.join("LICENSE"), it.folder().join("LICENSE"))).collect();
    for name in EXAMPLES {
        let example = root.join("examples").join(name);
        for file in fs::read_dir(&example).map_err(files::failed(&example))?.flatten() {
            copies.push((file.path(), root.join("konfidence-cli/src/demo").join(name).join(file.file_name())));
        }
    }
    let mut faults = Vec::new();
    for (original, copy) in copies {
        let text = files::read(&original)?;
        if !check {
            files::write(&copy, &text)?;
        } else if files::read(&copy).ok() != Some(text) {
            faults.push(format!("{} is stale; run `cargo xtask packages`", copy.display()));
        }
    }
    for package in &published {
        let mut list = program::cargo(root, &["package", "--list", "--allow-dirty", "--package", &package.name]);
        faults.extend(lacks(package, &program::output(&mut list)?)?.iter().map(|it| format!("{}: {it}", package.name)));
    }
    files::report(&faults)
}

/// Returns what is wrong with a package that holds the files of `list`.
fn lacks(package: &Package, list: &str) -> TaskResult<Vec<String>> {
    let readme = if is_part(&package.name) { "PARTS.md" } else { "README.md" };
    let missing = ["LICENSE", readme].into_iter().filter(|name| list.lines().all(|file| file != *name));
    let mut faults: Vec<_> = missing.map(|name| format!("the package has no {name}")).collect();
    if package.metadata["docs"]["rs"]["all-features"] != true {
        faults.push("add [package.metadata.docs.rs] with all-features = true".to_owned());
    }
    let held: BTreeSet<_> = list.lines().filter_map(|file| package.folder().join(file).canonicalize().ok()).collect();
    for source in held.iter().filter(|file| file.extension().is_some_and(|extension| extension == "rs")) {
        for path in included(&files::read(source)?) {
            if !source.with_file_name(path).canonicalize().is_ok_and(|file| held.contains(&file)) {
                faults.push(format!("{} includes {path}, which is not in the package", source.display()));
            }
        }
    }
    Ok(faults)
}

/// Returns the files that a source includes, except for the doctests that only the workspace runs.
fn included(source: &str) -> Vec<&str> {
    let include = pattern(r#"(doctest.*\n.*)?(?:\binclude(?:_str|_bytes)?!\(\s*|#\[path = )"([^"]+)""#);
    include.captures_iter(source).filter(|it| it.get(1).is_none()).filter_map(|it| Some(it.get(2)?.as_str())).collect()
}

/// Builds the crates from their packages and from the last commit, outside the checkout, and runs the demo of both.
///
/// It also builds the documentation of each package alone, with the features that docs.rs will choose for it.
pub(crate) fn install(root: &Path) -> TaskResult {
    let (scratch, target) = (files::scratch()?, program::target_directory()?);
    let (outside, published) = (scratch.path(), workspace::published(root)?);
    let mut package = program::cargo(root, &["package", "--no-verify", "--allow-dirty", "--locked"]);
    succeed(package.args(published.iter().map(|it| format!("--package={}", it.name))))?;

    // The packages ask the registry for each other; this workspace answers in its place.
    let mut manifest = "[workspace]\nresolver = \"3\"\nmembers = [\"konfidence-*\"]\n".to_owned();
    manifest.push_str("[profile.dev]\ndebug = false\n[patch.crates-io]\n");
    for Package { name, .. } in &published {
        let archive = target.join(format!("package/{name}-{VERSION}.crate"));
        // Cargo packages files with a fixed time, and would take a changed one for the one that it built last.
        succeed(Command::new("tar").current_dir(outside).arg("-xmzf").arg(archive))?;
        // Writing to a string does not fail.
        let _ = writeln!(manifest, "{name} = {{ path = \"{name}-{VERSION}\" }}");
    }
    files::write(&outside.join("Cargo.toml"), &manifest)?;
    files::write(&outside.join("Cargo.lock"), &files::read(&root.join("Cargo.lock"))?)?;

    // One folder for all builds, so that they share what they can with each other and with the tests.
    let cargo = |arguments: &[&str]| {
        let mut cargo = program::cargo(outside, arguments);
        cargo.env("CARGO_TARGET_DIR", &target);
        cargo
    };
    for package in published.iter().filter(|package| package.targets("bin").next().is_none() && !is_part(&package.name))
    {
        succeed(&mut cargo(&["check", "--package", &package.name, "--features=k8s-openapi/v1_36"]))?;
    }
    for package in &published {
        let features = package.metadata["docs"]["rs"]["features"].as_array().into_iter().flatten();
        let mut doc = cargo(&["doc", "--no-deps", "--all-features", "--package", &package.name]);
        succeed(doc.args(features.filter_map(|it| it.as_str()).map(|it| format!("--features={it}"))))?;
    }
    let (folder, repository) = (format!("konfidence-cli-{VERSION}"), format!("file://{}", root.display()));
    for source in [["--path", &folder, "--bins"], ["--git", &repository, "konfidence-cli"]] {
        let home = files::scratch()?;
        succeed(cargo(&["install", "--debug", "--locked"]).args(source).arg("--root").arg(home.path()))?;
        demonstrate(home.path())?;
    }
    Ok(())
}

/// Runs the demo of the command line that is installed in `home`, and fails if it mentions a folder of the checkout.
fn demonstrate(home: &Path) -> TaskResult {
    let mut demo = Command::new(home.join("bin/konfidence"));
    let shown = program::output(demo.current_dir(home).env_clear().args(["demo", "--pace=0"]))?;
    match pattern(r".*(examples/|docs/|deploy/|cargo ).*").find(&shown) {
        Some(hint) => Err(TaskError::new(format!("the demo's hint needs a checkout: {}", hint.as_str()))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn includes_are_found_except_those_of_doctests() {
        let source = "const A: &str = include_str!(\"../a\");\n#[path = \"b.rs\"]\nmod b;\n\
                      #[cfg(doctest)]\n#[doc = include_str!(\"../c\")]\nstruct C;\ninclude_bytes!(\n\"d\")";
        assert_eq!(super::included(source), ["../a", "b.rs", "d"]);
    }
}
