//! The table of the parts that guard each folder, and the parts that a change touches.
//!
//! A file belongs to the row with the longest path that contains it. `cargo test` and CI guard every folder, so a row
//! lists only the further parts, and may list none.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::parts::{Part, Piece};
use super::tiers::{TIERS, Tier};
use crate::{TaskError, TaskResult, files, program, workspace};

/// A folder or a file, and the parts that have to pass after it has changed.
type Row = (&'static str, &'static [Part]);

#[rustfmt::skip]
#[allow(clippy::enum_glob_use, reason = "the table names nearly all parts")]
const GUARDS: &[Row] = {
    use Part::*;
    &[
        (".cargo", &[]),
        (".ci", &[Pods]),
        (".github", &[]),
        ("Cargo.lock", &[Servers, Packages]),
        ("Cargo.toml", &[Packages]),
        ("Dockerfile", &[Image]),
        ("deploy", &[Pods, Chart, Servers, Console]),

        // The tests run the commands of these pages.
        ("docs", &[]),
        ("docs/application/guide.md", &[Pods, Commands]),
        ("docs/clusters/guide.md", &[Clusters]),
        ("docs/routing", &[Cluster, Gateways, Image]),
        ("docs/upgrading.md", &[Chart]),

        ("examples", &[Commands]),
        ("examples/approval-bot", &[]),
        ("examples/deployer", &[Cluster]),
        ("examples/embedded-application", &[]),
        ("examples/embedded-tool", &[]),
        ("examples/file-store", &[]),
        ("examples/own-application", &[Cluster, SideBySide]),
        ("examples/third-party-controller", &[]),
        ("examples/two-services", &[Cluster, Clusters]),
        ("examples/weekend", &[]),

        ("konfidence-api", &[Console]),
        ("konfidence-apiserver", &[Apiserver, Servers]),
        ("konfidence-apiserver/src/persist", &[Crashes]),
        ("konfidence-cli", &[Commands]),
        ("konfidence-cli/src/admin", &[Install, Clusters]),
        ("konfidence-cli/src/agents", &[Clusters]),
        ("konfidence-cli/src/application", &[Cluster, SideBySide, Edits]),
        ("konfidence-cli/src/application/init", &[Cluster, Install]),
        ("konfidence-cli/src/application/push", &[Cluster, SideBySide, Edits, Services]),
        ("konfidence-cli/src/ci.rs", &[Install]),
        ("konfidence-cli/src/git", &[Git]),
        ("konfidence-cli/src/impact", &[Forecast]),
        ("konfidence-cli/src/pipeline", &[Commands, Argocd]),
        ("konfidence-cli/src/simulate", &[Commands, Flux]),
        ("konfidence-cli/tests/commands/application/admin.rs", &[Install]),
        ("konfidence-cli/tests/console", &[Console]),
        ("konfidence-cli/tests/crash", &[Crashes]),
        ("konfidence-cli/tests/data_dir.rs", &[Crashes]),
        ("konfidence-cli/tests/envoy.rs", &[Gateways]),
        ("konfidence-cli/tests/impact", &[Forecast]),
        ("konfidence-cli/tests/pipeline", &[Commands, Argocd]),
        ("konfidence-controllers", &[Pods, Servers, Crashes, Chart]),
        ("konfidence-controllers/src/agent", &[Clusters]),
        ("konfidence-git", &[Git]),
        ("konfidence-kube", &[Servers, Crashes]),
        ("konfidence-kube/access", &[Servers, Forecast]),
        ("konfidence-registry", &[Pods, Commands]),
        ("konfidence-types", &[Apiserver, Servers, Chart, Features]),

        ("konfidence-sdk", &[Features]),
        ("konfidence-sdk/application", &[Cluster, SideBySide, Edits, Clusters]),
        ("konfidence-sdk/application/src/deploy", &[Cluster, Simulations, SideBySide, Edits, Sequences, Clusters, Neighbours, Incidents]),
        ("konfidence-sdk/base", &[Forecast, Cluster]),
        ("konfidence-sdk/git", &[Git, Searches, Simulations]),
        ("konfidence-sdk/impact", &[Forecast, Edits]),
        ("konfidence-sdk/application/src/services", &[Services]),
        ("konfidence-sdk/assembly", &[Commands, Simulations]),
        ("konfidence-sdk/core", &[Pods, Servers, Crashes, Simulations, Features]),
        ("konfidence-sdk/core/src/helm", &[Pods, Commands, Features]),
        ("konfidence-sdk/core/src/deployers", &[Cluster, SideBySide, Flux, Features]),
        ("konfidence-sdk/core/src/kernel", &[Servers, Crashes, Simulations, Searches, Kills, Features]),
        ("konfidence-sdk/core/src/policy", &[Cluster, Simulations, Features]),
        ("konfidence-sdk/core/src/promotion", &[Servers, Crashes, Simulations, Searches, Features]),
        ("konfidence-sdk/core/src/registry", &[Pods, Commands, Features]),
        ("konfidence-sdk/core/src/store", &[Apiserver, Servers, Crashes, Simulations, Features]),
        ("konfidence-sdk/core/src/upgrade", &[Servers, Crashes, Commands, Simulations, Searches, Features]),
        ("konfidence-sdk/delivery", &[Cluster, Crashes, Simulations, Kills, Gateways, SideBySide, Clusters]),
        ("konfidence-sdk/deployer", &[Cluster, Simulations]),
        ("konfidence-sdk/history", &[Console, Simulations]),
        ("konfidence-sdk/landscape", &[Servers, Simulations, Features]),
        ("konfidence-sdk/notification", &[Commands]),
        ("konfidence-sdk/pipeline", &[Commands, Simulations, Argocd]),
        ("konfidence-sdk/sim", &[Simulations, Searches, Flux, Features]),
        ("konfidence-sdk/tests", &[Simulations]),

        ("tests", &[]),
        ("tests/apiserver", &[Apiserver, Servers, Pods]),
        ("tests/bench", &[Benchmarks]),
        ("tests/browser", &[Console]),
        ("tests/differential", &[Apiserver]),
        ("tests/documented", &[]),
        ("tests/e2e", &[Servers]),
        ("tests/e2e/tests/faults", &[Crashes, Faults]),
        ("tests/edits", &[Simulations, Sequences]),
        ("tests/exhaustive", &[Searches]),
        ("tests/node", &[Pods, Cluster, Gateways, SideBySide, Clusters, Install, Services]),
        ("tests/node/edits", &[Edits]),
        ("tests/node/incidents", &[Incidents]),
        ("tests/node/neighbours", &[Neighbours]),
        ("tests/node/sequences", &[Sequences]),
        ("tests/node/tests/pods/edits", &[Edits]),
        ("tests/node/git", &[Git]),
        ("tests/hosts", &[Git]),
        ("tests/node/tests/pods/git.rs", &[Git]),
        ("tests/node/tests/pods/forecast", &[Forecast]),
        ("tests/node/tests/pods/image.rs", &[Image]),
        ("tests/node/tests/pods/incidents.rs", &[Incidents]),
        ("tests/node/tests/pods/killer.rs", &[Kills]),
        ("tests/node/tests/pods/neighbours", &[Neighbours]),
        ("tests/node/tests/pods/sequences", &[Sequences]),
        ("tests/node/tests/pods/stand_in.rs", &[Flux]),
        ("tests/released", &[Chart]),
        ("tests/wire", &[Servers]),
        ("tests/worlds", &[Searches]),

        ("xtask", &[]),
        ("xtask/facts", &[]),
        ("xtask/image", &[Image]),
        ("xtask/image/git.lock", &[Git]),
        ("xtask/image/src/release", &[]),
        ("xtask/launcher", &[]),
        ("xtask/workspace-hack", &[]),
        ("xtask/src/packages.rs", &[Packages]),
    ]
};

fn row_of(file: &str) -> Option<&'static Row> {
    let containing = GUARDS.iter().filter(|(folder, _)| Path::new(file).starts_with(folder));
    containing.max_by_key(|(folder, _)| folder.len())
}

/// Returns the parts that guard `files`, each with the rows that ask for it.
fn guarding(files: &[String]) -> BTreeMap<Part, BTreeSet<&'static str>> {
    let mut guarding: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for (folder, parts) in files.iter().filter_map(|file| row_of(file)) {
        for part in *parts {
            guarding.entry(*part).or_default().insert(*folder);
        }
    }
    guarding
}

/// Returns the parts that guard what differs from `revision` in the work tree, each with the folders that it guards there.
pub(super) fn touched_since(root: &Path, revision: &str) -> TaskResult<BTreeMap<Part, BTreeSet<&'static str>>> {
    let commit = format!("{revision}^{{commit}}");
    let commit =
        program::output(program::command("git", root).args(["rev-parse", "--verify", "--end-of-options", &commit]))
            .map_err(|_| {
                TaskError::new(format!("{revision:?} is no commit of this checkout; name one such as origin/main"))
            })?;
    // A file that has moved changes both of its folders.
    let mut changed = git_files(root, &["diff", "--name-only", "--no-renames", "-z", commit.trim(), "--"])?;
    changed.extend(git_files(root, &["ls-files", "--others", "--exclude-standard", "-z"])?);
    Ok(guarding(&changed))
}

fn git_files(root: &Path, arguments: &[&str]) -> TaskResult<Vec<String>> {
    let printed = program::output(program::command("git", root).args(arguments))?;
    Ok(printed.split_terminator('\0').map(str::to_owned).collect())
}

/// Fails if the table names a path that does not exist, or leaves out a package or a folder.
pub(super) fn check(root: &Path) -> TaskResult {
    let missing = GUARDS.iter().filter(|(path, _)| !root.join(path).exists());
    let mut faults: BTreeSet<_> =
        missing.map(|(path, _)| format!("{path} does not exist, so remove its row")).collect();
    for package in workspace::packages(root)? {
        let folder = package.folder().strip_prefix(root).map_err(files::failed(package.folder()))?;
        faults.extend(faults_of_package(&package.name, folder));
    }
    // An exported tree has no list of its files, and no changes to select by.
    if root.join(".git").exists() {
        faults.extend(git_files(root, &["ls-files", "-z"])?.iter().filter_map(|file| unguarded(file)));
    }
    files::report(&faults.iter().map(|fault| format!("{}: {fault}", file!())).collect::<Vec<_>>())
}

/// A package needs a row of its own, and its rows have to name each part that has tests of it.
fn faults_of_package(name: &str, folder: &Path) -> Vec<String> {
    let rows: Vec<_> = GUARDS.iter().filter(|(path, _)| Path::new(path).starts_with(folder)).collect();
    if rows.iter().all(|(path, _)| Path::new(path) != folder) {
        return vec![format!("the package in {} needs a row", folder.display())];
    }
    let mut faults = Vec::new();
    for tests in TIERS.iter().filter(|tests| tests.package == name) {
        if let Tier::In(Piece { part, .. }) = tests.tier
            && rows.iter().all(|(_, parts)| !parts.contains(&part))
        {
            faults.push(format!("{} has tests of the part {part}, so a row of it has to name that", folder.display()));
        }
    }
    faults
}

/// Returns the fault if `file` is in a folder without a row. Files at the top, such as the README, need none.
fn unguarded(file: &str) -> Option<String> {
    let (folder, _) = file.rsplit_once('/')?;
    row_of(file).is_none().then(|| format!("the folder {folder} needs a row"))
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use clap::ValueEnum;

    use super::*;

    #[test]
    fn the_longest_path_decides_and_matches_whole_names() {
        let row = |file| row_of(file).map(|(folder, _)| *folder);
        assert_eq!(row("konfidence-sdk/delivery/src/lib.rs"), Some("konfidence-sdk/delivery"));
        assert_eq!(row("konfidence-sdk/delivery-notes/a.rs"), Some("konfidence-sdk"));
        assert_eq!(row("README.md"), None);
    }

    #[test]
    fn a_new_folder_and_a_new_package_need_a_row() {
        assert_eq!(unguarded("oven/src/lib.rs").as_deref(), Some("the folder oven/src needs a row"));
        assert_eq!(unguarded("konfidence-cli/src/oven/mod.rs"), None);
        assert_eq!(faults_of_package("oven", Path::new("konfidence-sdk/oven")).len(), 1);
    }

    #[test]
    fn every_part_guards_a_folder() {
        for part in Part::value_variants() {
            assert!(GUARDS.iter().any(|(_, parts)| parts.contains(part)), "{part}");
        }
    }

    #[test]
    fn committed_moved_edited_and_untracked_files_count_as_changed() {
        if Command::new("git").arg("--version").output().is_err() {
            return real_apiserver::tools::skip("the selection of --changed: needs git");
        }
        let checkout = files::scratch().unwrap();
        let script = "git init --quiet; git config user.name test; git config user.email test@example.com
            mkdir -p tests/differential tests/exhaustive tests/e2e xtask/image konfidence-api docs
            echo a >tests/differential/a; echo b >tests/exhaustive/b; echo c >tests/e2e/c
            git add .; git commit --quiet --message=first
            git mv tests/differential/a docs/a; git commit --quiet --message=second
            echo edited >tests/exhaustive/b; echo new >xtask/image/d";
        let mut shell = Command::new("sh");
        shell.env_clear().env("PATH", real_apiserver::tools::path()).current_dir(&checkout);
        program::output(shell.args(["-ec", script])).unwrap();

        let folders = |revision| {
            let touched = touched_since(checkout.path(), revision).unwrap();
            Vec::from_iter(touched.into_values().flatten().collect::<BTreeSet<_>>())
        };
        assert_eq!(folders("HEAD~"), ["tests/differential", "tests/exhaustive", "xtask/image"]);
        assert_eq!(folders("HEAD"), ["tests/exhaustive", "xtask/image"]);
        assert!(touched_since(checkout.path(), "--all").unwrap_err().to_string().contains("is no commit"));
    }
}
