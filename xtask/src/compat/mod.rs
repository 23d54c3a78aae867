//! The promise of compatibility: what programs could rely on in the last release is still there.
//!
//! Each interface is described as a set of lines, one for each thing that a program may rely on. `tests/released/promised`
//! has the lines of the last release, and the check fails if the work tree lacks one. A limit is a line too, such as
//! "has exactly the fields a, b", so an addition that breaks programs is a missing line like any removal.

mod help;
mod paths;
mod rust;
mod schema;
mod session;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

pub(crate) use help::PROGRAMS;
pub(crate) use rust::Libraries;

use crate::{TaskError, TaskResult, api, files, program};

/// What programs may rely on in one interface.
type Promises = BTreeSet<String>;

const RELEASED: &str = "tests/released";

/// Stored objects name their registry, so a test has to listen on this port again. No system hands it out as a free one.
const RECORDED_REGISTRY_PORT: u16 = 15050;

/// Stands between a subject and the list of what programs have to supply. That list may get shorter.
const REQUIRES: &str = " requires: ";

/// Runs all checks. With `build`, first builds the programs and the documentation that they read.
pub(crate) fn run(root: &Path, build: bool) -> TaskResult {
    if build {
        prepare(root)?;
    }
    let failures = [check_schemas(root), check_rust(root), check_programs(root)].into_iter().filter_map(Result::err);
    files::report(&failures.map(|failure| failure.to_string()).collect::<Vec<_>>())
}

fn prepare(root: &Path) -> TaskResult {
    program::succeed(&mut api::document(root)?)?;
    program::succeed(program::build(root).args(PROGRAMS.map(|name| format!("--bin={name}"))))
}

/// Checks the fields of the custom resources, the chart's values and the crates' features.
pub(crate) fn check_schemas(root: &Path) -> TaskResult {
    compare(root, "kinds", &schema::kinds(root)?)?;
    compare(root, "chart", &schema::chart(root)?)?;
    compare(root, "features", &rust::features(root)?)
}

/// Checks the libraries, from the output of [`api::document`].
pub(crate) fn check_rust(root: &Path) -> TaskResult {
    let Some(libraries) = rust::Libraries::read(root)? else { return Ok(()) };
    // A released item may have got a path that is now preferred.
    let rename = |lines: Promises| lines.iter().filter_map(|line| libraries.paths.rewrite(line)).collect::<Promises>();
    let (promised, exceptions) = (rename(promised(root, "rust")?), rename(exceptions(root)?));
    let present = rust::with_weaker(libraries.promises()?);
    judge("rust", &(&promised - &exceptions), &present)?;
    let remedy = format!("make it #[non_exhaustive], or add this line with the reason to {RELEASED}/exceptions.txt");
    let new = &(&present - &promised) - &exceptions;
    let closed = new.iter().filter(|line| is_exhaustive_type(line));
    files::report(
        &closed.map(|line| format!("a new public type could never grow; {remedy}:\n  {line}")).collect::<Vec<_>>(),
    )
}

/// Returns whether a promise fixes the members of a struct or an enum. A variant has the name of its enum in its path.
fn is_exhaustive_type(line: &str) -> bool {
    let path = line.split_once(" has exactly the ").map(|(path, _)| path).or(line.strip_suffix(" has no fields"));
    path.is_some_and(|path| path.split("::").filter(|name| name.starts_with(char::is_uppercase)).count() == 1)
}

/// Checks the commands and flags, `-o json` and the metrics of the programs that are built.
pub(crate) fn check_programs(root: &Path) -> TaskResult {
    compare(root, "commands", &help::commands()?)?;
    for tool in ["kubectl", "helm", "oras", "openssl"] {
        if !program::has(tool, "the compatibility of `-o json` and of metrics")? {
            return Ok(());
        }
    }
    let owed = owed(root, "output")?;
    judge("output", &owed, &session::Session::play(root, 0)?.output(&owed)?)
}

/// Records the work tree as the release `name`: its promises, its chart, and the data that it wrote.
pub(crate) fn release(root: &Path, name: &str, build: bool) -> TaskResult {
    let released = root.join(RELEASED);
    let data = released.join("data").join(name);
    if data.exists() {
        return Err(TaskError::new(format!("{name} is recorded already; name the next version")));
    }
    run(root, build)?;
    let libraries = rust::Libraries::read(root)?.ok_or_else(|| TaskError::new("a release needs Rust 1.95"))?;
    let session = session::Session::play(root, RECORDED_REGISTRY_PORT)?;
    let owed_output = owed(root, "output")?;
    let output = session.output(&owed_output)?;
    // Otherwise a promise that this session has missed would be dropped.
    judge("output", &owed_output, &output)?;
    let interfaces = [
        ("rust", libraries.promises()?),
        ("features", rust::features(root)?),
        ("kinds", schema::kinds(root)?),
        ("chart", schema::chart(root)?),
        ("commands", help::commands()?),
        ("output", output),
    ];
    let scratch = files::scratch()?;
    program::succeed(program::command("helm", scratch.path()).arg("package").arg(root.join("deploy/chart")))?;
    session.store(&data)?;
    let chart = scratch.path().join(concat!("konfidence-", env!("CARGO_PKG_VERSION"), ".tgz"));
    fs::copy(&chart, data.join("chart.tgz")).map_err(files::failed(&chart))?;
    for (interface, promises) in interfaces {
        let mut text = format!("# Recorded by `cargo xtask release {name}`. Do not edit.\n");
        text.extend(promises.iter().flat_map(|line| [line, "\n"]));
        files::write(&released.join(format!("promised/{interface}.txt")), &text)?;
    }
    println!("release {name} is recorded in {RELEASED}; empty the list in {RELEASED}/exceptions.txt, and commit");
    Ok(())
}

fn compare(root: &Path, interface: &str, present: &Promises) -> TaskResult {
    judge(interface, &owed(root, interface)?, present)
}

fn judge(interface: &str, owed: &Promises, present: &Promises) -> TaskResult {
    let broken = broken(owed, present);
    if broken.is_empty() {
        println!("{interface}: all {} promises of the last release are kept", owed.len());
        return Ok(());
    }
    Err(TaskError::new(format!(
        "{RELEASED}/promised/{interface}.txt: this was released and no longer holds:\n  {}\n\
         Restore it, a moved Rust item with `pub use`. If no program can notice, see {RELEASED}/exceptions.txt",
        broken.join("\n  ")
    )))
}

/// Returns the lines of `owed` that `present` does not keep.
fn broken<'a>(owed: &'a Promises, present: &Promises) -> Vec<&'a str> {
    let requires_less = |line: &str| {
        let (subject, before) = line.split_once(REQUIRES)?;
        let start = format!("{subject}{REQUIRES}");
        let now = present.range(start.clone()..).next()?.strip_prefix(&start)?;
        Some(now == "nothing" || now.split(", ").all(|name| before.split(", ").any(|it| it == name)))
    };
    owed.iter()
        .map(String::as_str)
        .filter(|line| !present.contains(*line) && requires_less(line) != Some(true))
        .collect()
}

/// Returns the line that says what programs have to supply for `subject`.
fn requires<T: Into<String>>(subject: &str, names: impl IntoIterator<Item = T>) -> String {
    let names = Vec::from_iter(names.into_iter().map(Into::into).collect::<BTreeSet<String>>());
    format!("{subject}{REQUIRES}{}", if names.is_empty() { "nothing".to_owned() } else { names.join(", ") })
}

fn owed(root: &Path, interface: &str) -> TaskResult<Promises> {
    Ok(&promised(root, interface)? - &exceptions(root)?)
}

fn promised(root: &Path, interface: &str) -> TaskResult<Promises> {
    lines(&root.join(RELEASED).join(format!("promised/{interface}.txt")))
}

fn exceptions(root: &Path) -> TaskResult<Promises> {
    lines(&root.join(RELEASED).join("exceptions.txt"))
}

fn lines(file: &Path) -> TaskResult<Promises> {
    let text = files::read(file)?;
    Ok(text.lines().filter(|line| !line.is_empty() && !line.starts_with("# ")).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn structs_and_enums_are_exhaustive_types_and_variants_are_not() {
        let lines =
            ["a::Oven has exactly the fields b", "a::Heat has exactly the variants Low", "a::Heat::Low has no fields"];
        assert_eq!(lines.map(is_exhaustive_type), [true, true, false]);
    }

    #[test]
    fn requirements_may_shrink_but_not_grow() {
        let with = |names: &[&str]| Promises::from([requires("Oven", names.iter().copied())]);
        let released = with(&["bake", "heat"]);
        for kept in [&["heat", "bake"][..], &["heat"], &[]] {
            assert!(broken(&released, &with(kept)).is_empty(), "{kept:?}");
        }
        assert_eq!(broken(&released, &with(&["bake", "cool"])), ["Oven requires: bake, heat"]);
        assert_eq!(broken(&with(&[]), &with(&["bake"])), ["Oven requires: nothing"]);
        assert_eq!(broken(&released, &Promises::from([requires("Stove", ["bake"])])).len(), 1);
    }
}
