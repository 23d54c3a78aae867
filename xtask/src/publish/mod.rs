//! `cargo xtask publish`: the upload of the crates to Cargo's registry, each after the crates that it depends on.
//!
//! The task keeps no state. It skips a crate whose version the registry already has, so after a failure you start it again.

#[cfg(test)]
mod tests;

use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use crate::workspace::{self, Package};
use crate::{TaskError, TaskResult, program};

/// After its first five new crates, the registry accepts one new crate in each such interval.
const RATE_LIMIT_INTERVAL: Duration = Duration::from_mins(10);
/// Maximum number of waits for one crate. One is enough unless the same account publishes other crates meanwhile.
const MAX_WAITS: u32 = 3;

/// Uploads the crates. With `dry_run` it packages them and runs cargo's checks, and uploads nothing.
pub(crate) fn run(root: &Path, dry_run: bool) -> TaskResult {
    let names = in_dependency_order(&workspace::published(root)?)?;
    println!("{} crates, in this order:\n  {}", names.len(), names.join("\n  "));
    if dry_run {
        // One call names all crates, because the registry does not have the dependencies of the later ones yet.
        let packages = names.iter().map(|name| format!("--package={name}"));
        return program::succeed(cargo_publish(root).arg("--dry-run").args(packages));
    }
    upload(&names, || cargo_publish(root), || thread::sleep(RATE_LIMIT_INTERVAL))
}

/// Cargo's own build of a package would fail, because our libraries leave the Kubernetes version to the program.
/// `cargo xtask packages --install` builds the packages instead.
fn cargo_publish(root: &Path) -> Command {
    program::cargo(root, &["publish", "--locked", "--no-verify", "--color=never"])
}

/// Returns the names of `packages`, each after all that its published manifest depends on.
fn in_dependency_order(packages: &[Package]) -> TaskResult<Vec<String>> {
    let mut remaining: Vec<&Package> = packages.iter().collect();
    let mut names = Vec::new();
    while !remaining.is_empty() {
        let is_ready = |package: &&Package| remaining.iter().all(|other| !package.needs_in_registry(&other.name));
        let Some(position) = remaining.iter().position(is_ready) else {
            let stuck: Vec<_> = remaining.iter().map(|package| package.name.as_str()).collect();
            return Err(TaskError::new(format!(
                "some of {} depend on each other; give the dev-dependency in that cycle a path and no version",
                stuck.join(", ")
            )));
        };
        names.push(remaining.remove(position).name.clone());
    }
    Ok(names)
}

/// Uploads the crates one by one, and calls `wait` whenever the registry's rate limit refuses one.
fn upload(names: &[String], cargo_publish: impl Fn() -> Command, mut wait: impl FnMut()) -> TaskResult {
    for name in names {
        for waits in 0.. {
            // Cargo has the same exit code for all failures, so only its message tells them apart.
            match program::output(cargo_publish().args(["--package", name])) {
                Ok(_) => println!("{name}: published"),
                Err(error) if error.0.contains("already exists on") => println!("{name}: the registry already has it"),
                Err(error) if ["got 429", "status 429"].iter().any(|it| error.0.contains(it)) && waits < MAX_WAITS => {
                    println!("{name}: the registry's rate limit is reached; trying again in ten minutes");
                    wait();
                    continue;
                }
                Err(error) => {
                    let remedy = format!("fix that, and run `cargo xtask publish` again; it continues with {name}");
                    return Err(TaskError::new(format!("{error}\n{remedy}")));
                }
            }
            break;
        }
    }
    Ok(())
}
