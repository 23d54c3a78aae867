//! The promise of compatibility: what programs could rely on in the last release is still there.
//!
//! Each interface is described as a set of lines, one for each thing that a program may rely on. `tests/released/promised`
//! has the lines of the last release, and the check fails if the work tree lacks one that the changelog does not name. A
//! limit is a line too, such as "requires: a, b", so an addition that breaks programs is a missing line like any removal.
//!
//! The Rust API has no such lines. The crate `tests/documented` guards it.

mod examples;
mod help;
mod schema;
mod session;

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

pub(crate) use help::PROGRAMS;

use crate::{TaskError, TaskResult, files, program};

/// What programs may rely on in one interface.
type Promises = BTreeSet<String>;

const RELEASED: &str = "tests/released";

/// Stored objects name their registry, so a test has to listen on this port again. No system hands it out as a free one.
const RECORDED_REGISTRY_PORT: u16 = 15050;

/// Stands between a subject and the list of what programs have to supply. That list may get shorter.
const REQUIRES: &str = " requires: ";

/// Begins a line of the changelog, below an upgrade step, that names a promise which this step ends.
const GIVEN_UP: &str = "<!-- no longer: ";

/// Runs all checks. With `build`, first builds the programs that they read.
pub(crate) fn run(root: &Path, build: bool) -> TaskResult {
    if build {
        program::succeed(program::build(root).args(PROGRAMS.map(|name| format!("--bin={name}"))))?;
    }
    let failures = [check_schemas(root), check_programs(root)].into_iter().filter_map(Result::err);
    files::report(&failures.map(|failure| failure.to_string()).collect::<Vec<_>>())
}

/// Checks the fields of the custom resources and the chart's values.
pub(crate) fn check_schemas(root: &Path) -> TaskResult {
    compare(root, "kinds", &schema::kinds(root)?)?;
    compare(root, "chart", &schema::chart(root)?)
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

/// Records the work tree as the release `name`: its promises, its examples, its chart, and the data that it wrote.
pub(crate) fn release(root: &Path, name: &str, build: bool) -> TaskResult {
    let released = root.join(RELEASED);
    let data = released.join("data").join(name);
    if data.exists() {
        return Err(TaskError::new(format!("{name} is recorded already; name the next version")));
    }
    run(root, build)?;
    let session = session::Session::play(root, RECORDED_REGISTRY_PORT)?;
    let owed_output = owed(root, "output")?;
    let output = session.output(&owed_output)?;
    // Otherwise a promise that this session has missed would be dropped.
    judge("output", &owed_output, &output)?;
    let interfaces = [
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
    examples::freeze(root)?;
    println!(
        "release {name} is recorded; bring tests/documented/tests/manual.rs up to date with the manual, and commit"
    );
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
         Restore it. If users gain by the change, write its upgrade step into CHANGELOG.md, with `{GIVEN_UP}LINE -->`",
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
    let file = root.join(RELEASED).join(format!("promised/{interface}.txt"));
    let text = files::read(&file)?;
    let release = text.split('`').nth(1).and_then(|command| command.rsplit(' ').next()).unwrap_or_default();
    let promised = text.lines().filter(|line| !line.starts_with("# ")).map(str::to_owned).collect::<Promises>();
    Ok(&promised - &given_up(&files::read(&root.join("CHANGELOG.md"))?, release))
}

/// Returns the promises that the steps of the changelog have ended since `release`.
fn given_up(changelog: &str, release: &str) -> Promises {
    let since = changelog.lines().take_while(|line| line.split(' ').take(2).ne(["##", release]));
    since.filter_map(|line| Some(line.strip_prefix(GIVEN_UP)?.strip_suffix(" -->")?.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_step_since_the_release_excuses_a_line() {
        let changelog = "# Changelog\n\n## Unreleased\n\nUse `--heat`.\n<!-- no longer: bake --hot -->\n\n\
                         ## 0.1.1\n\n<!-- no longer: bake --cold -->\n";
        assert_eq!(given_up(changelog, "0.1.1"), ["bake --hot".to_owned()].into());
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
