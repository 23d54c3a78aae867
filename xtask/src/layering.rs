//! Layering: crates depend on each other along the arrows of the architecture, types and rules depend on no network
//! crate, no domain in the SDK's core imports another, and imports inside a crate with a table of layers point down.
//! The SDK also exports only a limited number of names.

mod domains;
mod entries;
mod exports;
mod wording;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::workspace::{self, is_part};
use crate::{TaskError, TaskResult, files};

/// Crates that use a network.
const NETWORK: [&str; 11] = [
    "axum",
    "h2",
    "hyper",
    "hyper-util",
    "kube-client",
    "kube-runtime",
    "mio",
    "reqwest",
    "rustls",
    "socket2",
    "tower-http",
];

/// Crates that programs choose: `konfidence-kube`, the library for clusters, depends on none of them.
const CHOSEN: [&str; 5] = ["axum", "clap", "prometheus-client", "tracing-subscriber", "mimalloc"];

/// The arrows of `docs/architecture.md`: each crate, and those directly below it.
const ARROWS: [(&str, &[&str]); 9] = [
    ("konfidence-types", &[]),
    ("konfidence-sdk", &["konfidence-types"]),
    ("konfidence-kube", &["konfidence-sdk"]),
    ("konfidence-apiserver", &["konfidence-sdk"]),
    ("konfidence-registry", &["konfidence-sdk"]),
    ("konfidence-git", &["konfidence-registry"]),
    ("konfidence-controllers", &["konfidence-kube", "konfidence-git", "konfidence-apiserver"]),
    ("konfidence-api", &["konfidence-controllers"]),
    ("konfidence-cli", &["konfidence-controllers", "konfidence-api"]),
];

/// Packages whose dependencies are checked, without features and with these.
const PURE: [(&str, &[&str]); 3] =
    [("konfidence-types", &["cel"]), ("konfidence-sdk", &["sim", "mock"]), ("embedded-tool", &[])];

/// Runs both checks. The first needs no build, so it reports its violations at once.
pub(crate) fn check(root: &Path) -> TaskResult {
    check_imports(root)?;
    check_domains(root)
}

/// Fails with every shared file that lacks the lines of a domain.
pub(crate) fn check_domains(root: &Path) -> TaskResult {
    let sdk = read_sources(&root.join("konfidence-sdk"))?;
    files::report(&domains::omissions(root, crate::facts::get(root)?, &domains::discover(&sdk)))
}

/// Fails with every dependency, import and search of a message that the architecture forbids.
pub(crate) fn check_imports(root: &Path) -> TaskResult {
    let mut violations = Vec::new();
    for (package, features) in PURE {
        for features in [&[], features] {
            violations.extend(network_in(package, &tree(root, package, features)?));
        }
    }
    violations.extend(chosen_in("konfidence-kube", &tree(root, "konfidence-kube", &[])?));
    violations.extend(against_arrows(&metadata(root)?));
    let sdk = read_sources(&root.join("konfidence-sdk"))?;
    let domains = domains::discover(&sdk);
    violations.extend(imports_across(&sdk, &domains));
    violations.extend(exports::violations(&sdk));
    violations.extend(wording::violations(root)?);
    violations.extend(entries::violations(root)?);
    for folder in [
        "konfidence-api/src",
        "konfidence-apiserver/src",
        "konfidence-sdk/application/src",
        "konfidence-sdk/impact/src",
    ] {
        violations.extend(upward_imports(&read_sources(&root.join(folder))?).iter().map(|it| format!("{folder}/{it}")));
    }
    for module in ["deploy", "deploy/decide", "deploy/record"] {
        let folder = format!("konfidence-sdk/application/src/{module}");
        let sources = as_crate(read_sources(&root.join(&folder))?, module);
        violations
            .extend(upward_imports(&sources).iter().map(|it| format!("{folder}/{}", it.replace("lib.rs", "mod.rs"))));
    }
    if violations.is_empty() {
        println!("the layers are kept; the domains are {}", domains.join(", "));
        return Ok(());
    }
    Err(TaskError::new(violations.join("\nerror: ")))
}

/// Returns all normal dependencies of a package, one per line: name, version, features.
fn tree(root: &Path, package: &str, features: &[&str]) -> TaskResult<String> {
    let mut command = Command::new(env!("CARGO"));
    command.current_dir(root).args(["tree", "--edges", "normal", "--prefix", "none", "--format", "{p} [{f}]"]);
    command.args(["--package", package, "--features", &features.join(",")]);
    let output = command.output().map_err(|error| TaskError::new(format!("cargo tree: {error}")))?;
    if !output.status.success() {
        let message = String::from_utf8_lossy(&output.stderr);
        return Err(TaskError::new(format!("cargo tree of {package}: {}", message.trim())));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Returns the packages of the workspace, as `cargo metadata` describes them.
fn metadata(root: &Path) -> TaskResult<Value> {
    let failed = |error: &dyn std::fmt::Display| TaskError::new(format!("cargo metadata: {error}"));
    let mut command = Command::new(env!("CARGO"));
    command.current_dir(root).args(["metadata", "--no-deps", "--format-version", "1"]);
    let output = command.output().map_err(|error| failed(&error))?;
    serde_json::from_slice(&output.stdout).map_err(|_| failed(&String::from_utf8_lossy(&output.stderr).trim()))
}

/// Returns the dependencies of the product's crates on others of the workspace that no arrow allows. Tests may use any.
fn against_arrows(metadata: &Value) -> Vec<String> {
    let mut violations = Vec::new();
    for package in metadata["packages"].as_array().into_iter().flatten() {
        let Some(name) = package["name"].as_str().filter(|name| name.starts_with("konfidence-")) else { continue };
        if !is_part(name) && !ARROWS.iter().any(|(known, _)| *known == name) {
            violations.push(format!("add {name} to docs/architecture.md and to ARROWS in xtask/src/layering.rs"));
            continue;
        }
        let dependencies = package["dependencies"].as_array().into_iter().flatten();
        let own = dependencies.filter(|it| it["kind"] != "dev" && it["path"].is_string());
        let forbidden = own.filter_map(|it| it["name"].as_str()).filter(|other| !leads_to(name, other));
        violations
            .extend(forbidden.map(|other| format!("{name} must not depend on {other}; see docs/architecture.md")));
    }
    violations
}

/// Returns whether arrows lead from one crate to another.
fn leads_to(from: &str, to: &str) -> bool {
    // Parts build on the core. The simulator has the plug of landscapes, and applications are judged by the impact.
    if is_part(from) {
        let further = [
            ("konfidence-sdk-sim", "konfidence-sdk-landscape"),
            ("konfidence-sdk-application", "konfidence-sdk-impact"),
        ];
        return further.contains(&(from, to))
            || ["konfidence-sdk-base", "konfidence-sdk-core", "konfidence-types"].contains(&to);
    } else if is_part(to) {
        // Our own crates take from a library's parts what the library does not export.
        let whole = workspace::exporter(to);
        return from == whole || leads_to(from, whole);
    }
    let mut below = ARROWS.iter().filter(|(name, _)| *name == from).flat_map(|(_, below)| *below);
    below.any(|next| *next == to || leads_to(next, to))
}

fn network_in(package: &str, tree: &str) -> BTreeSet<String> {
    tree.lines()
        .filter_map(|line| {
            let name = line.split(' ').next()?;
            // The rules may use tokio for its locks only.
            let is_more_than_locks = name == "tokio"
                && (package == "konfidence-types"
                    || features(line).any(|feature| !matches!(feature, "default" | "sync")));
            let is_network = NETWORK.contains(&name) || is_more_than_locks;
            is_network.then(|| format!("{package} must not depend on {line}"))
        })
        .collect()
}

fn chosen_in(package: &str, tree: &str) -> BTreeSet<String> {
    let names = tree.lines().filter_map(|line| line.split(' ').next());
    names.filter(|name| CHOSEN.contains(name)).map(|name| format!("{package} must not depend on {name}")).collect()
}

/// Returns the features in `name version [one,two]`.
fn features(line: &str) -> impl Iterator<Item = &str> {
    let list = line.rsplit_once('[').map_or("", |(_, list)| list);
    list.split(']').next().unwrap_or_default().split(',').filter(|feature| !feature.is_empty())
}

/// Returns the files in the SDK's core that name a domain other than their own, and those of the simulator's kernel that
/// name any. The compiler keeps the domains apart that are crates.
fn imports_across(sdk: &BTreeMap<PathBuf, String>, domains: &[&str]) -> Vec<String> {
    let mut violations = Vec::new();
    for (path, text) in sdk {
        let in_core = path.strip_prefix("core/src").ok().and_then(|path| path.iter().next()?.to_str());
        // The simulator's plugs are siblings of its kernel, and kinds are strings there: the mere word counts.
        // It has a history of its own, that of the writes.
        let is_named = |other: &str| match in_core {
            Some(room) => room != other && names(text, other),
            None => path.starts_with("sim/src/kernel") && other != "history" && text.to_lowercase().contains(other),
        };
        violations.extend(domains.iter().filter(|other| is_named(other)).map(|other| {
            format!("konfidence-sdk/{} names the domain {other}; domains share the kernel only", path.display())
        }));
    }
    violations.sort();
    violations
}

/// Returns every Rust file below a folder: its relative path and its text.
pub(crate) fn read_sources(root: &Path) -> TaskResult<BTreeMap<PathBuf, String>> {
    let mut sources = BTreeMap::new();
    let mut folders = vec![PathBuf::new()];
    while let Some(folder) = folders.pop() {
        let failed = |error: std::io::Error| TaskError::new(format!("{}: {error}", root.join(&folder).display()));
        for entry in fs::read_dir(root.join(&folder)).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let path = folder.join(entry.file_name());
            if entry.path().is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                sources.insert(path, fs::read_to_string(entry.path()).map_err(failed)?);
            }
        }
    }
    Ok(sources)
}

/// Returns the files of a `module` as if it were a crate, so that the table in its `mod.rs` is checked too.
fn as_crate(sources: BTreeMap<PathBuf, String>, module: &str) -> BTreeMap<PathBuf, String> {
    let own_path = format!("crate::{}::", module.replace('/', "::"));
    let convert = |(path, text): (PathBuf, String)| {
        if path == Path::new("mod.rs") {
            let layers = text.split_once("//! | modules |").map_or("", |(_, table)| table);
            return (PathBuf::from("lib.rs"), layers.split("\n\n").next().unwrap_or_default().to_owned());
        }
        (path, text.replace(&own_path, "\0").replace("crate::", "outside::").replace('\0', "crate::"))
    };
    sources.into_iter().map(convert).collect()
}

/// Returns the imports of a crate that do not point to a lower row of the table in its `lib.rs`.
fn upward_imports(sources: &BTreeMap<PathBuf, String>) -> Vec<String> {
    let lib = sources.get(Path::new("lib.rs")).map_or("", String::as_str);
    let cells = lib.lines().filter_map(|line| line.strip_prefix("//! | ")?.split('|').next());
    let rows: Vec<Vec<&str>> = cells.map(|cell| cell.split('`').skip(1).step_by(2).collect()).collect();
    // A re-export would hide the module that an item comes from.
    let exports = lib.split("pub use ").skip(1).filter_map(|rest| rest.split(';').next()?.rsplit("::").next());
    let exports: Vec<&str> =
        exports.flat_map(|list| list.split(['{', ',', '}'])).map(str::trim).filter(|name| !name.is_empty()).collect();
    let mut violations = Vec::new();
    // Tests may drive the whole server.
    for (path, text) in sources.iter().filter(|(path, _)| !path.ends_with("lib.rs") && !path.ends_with("tests.rs")) {
        let file = path.display();
        let module = path.iter().next().and_then(|first| Path::new(first).file_stem()?.to_str()).unwrap_or_default();
        let Some(row) = rows.iter().position(|row| row.contains(&module)) else {
            violations.push(format!("{file}: add {module} to the table of layers in lib.rs"));
            continue;
        };
        let depth = path.iter().count() - usize::from(path.ends_with("mod.rs"));
        let text = text.replace(&"super::".repeat(depth), "crate::");
        let forbidden = rows[..=row].iter().flatten().chain(&exports).filter(|other| **other != module);
        violations.extend(
            forbidden
                .filter(|other| names(&text, other))
                .map(|other| format!("{file} imports {other}, which is not in a layer below {module}; see lib.rs")),
        );
    }
    violations
}

/// Reports whether `text` names the module `domain` of its own crate, by path or in a braced import.
fn names(text: &str, domain: &str) -> bool {
    let ends_name = |rest: &str| !rest.starts_with(|letter: char| letter.is_ascii_alphanumeric() || letter == '_');
    let by_path = text.match_indices("crate::").any(|(at, found)| {
        let rest = &text[at + found.len()..];
        match rest.strip_prefix('{') {
            None => rest.strip_prefix(domain).is_some_and(ends_name),
            Some(list) => {
                let list = list.split(';').next().unwrap_or_default();
                list.split([',', '{', '}']).any(|item| item.trim().strip_prefix(domain).is_some_and(ends_name))
            }
        }
    });
    by_path || text.contains(&format!("konfidence_sdk::{domain}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn network_crates_are_found_and_tokios_locks_allowed() {
        let tree =
            "konfidence-sdk v0.1.0 (/x) []\nhyper v1.0.0 [http1]\ntokio v1.54.1 [default,sync]\nserde v1 [std]\n";
        assert_eq!(network_in("konfidence-sdk", tree).len(), 1);
        assert_eq!(network_in("konfidence-types", tree).len(), 2);
        assert_eq!(network_in("konfidence-sdk", "tokio v1.54.1 [net,sync]").len(), 1);
    }

    #[test]
    fn crates_depend_on_each_other_only_along_arrows() {
        for (name, dependency, kind, violations) in [
            ("konfidence-cli", "konfidence-types", None, 0),
            ("konfidence-kube", "konfidence-apiserver", Some("dev"), 0),
            ("konfidence-kube", "konfidence-apiserver", None, 1),
            ("konfidence-sdk", "wire", Some("build"), 1),
            ("konfidence-sdk-delivery", "konfidence-sdk-core", None, 0),
            ("konfidence-sdk-delivery", "konfidence-sdk-deployer", None, 1),
            ("konfidence-sdk-git", "konfidence-sdk-impact", None, 1),
            ("konfidence-kube", "konfidence-sdk-core", None, 0),
            ("konfidence-types", "konfidence-sdk-core", None, 1),
            ("konfidence-registry", "konfidence-kube-access", None, 1),
            ("konfidence-oven", "konfidence-types", None, 1),
        ] {
            let dependencies = serde_json::json!([{"name": dependency, "kind": kind, "path": "."}, {"name": "serde"}]);
            let metadata = serde_json::json!({"packages": [{"name": name, "dependencies": dependencies}]});
            assert_eq!(against_arrows(&metadata).len(), violations, "{name} on {dependency}");
        }
    }

    #[test]
    fn only_imports_from_lower_layers_are_allowed() {
        let lib =
            "//! | `http` | uses `json` |\n//! | `apply` `patch` | |\n//! | `json` | |\npub use http::{A, Server};";
        for (path, text, violations) in [
            ("http/mod.rs", "use crate::{apply, json::text};", 0),
            ("patch/json.rs", "use crate::patch::Patch; use super::apply; use http::Method;", 0),
            ("patch/tests.rs", "use crate::Server;", 0),
            ("json.rs", "fn f() { crate::http::g() }", 1),
            ("patch/json.rs", "use crate::{apply::Manager, http, json};", 2),
            ("patch/json.rs", "use super::super::http;", 1),
            ("patch/mod.rs", "use super::http;", 1),
            ("patch/mod.rs", "use crate::Server;", 1),
            ("unlisted.rs", "", 1),
        ] {
            let sources = BTreeMap::from([("lib.rs".into(), lib.to_owned()), (path.into(), text.to_owned())]);
            assert_eq!(upward_imports(&sources).len(), violations, "{path}: {text}");
        }
    }

    #[test]
    fn imports_of_another_domain_are_found_in_every_form() {
        assert!(names("use crate::landscape::decide;", "landscape"));
        assert!(names("use crate::{clock::Clock, landscape};", "landscape"));
        assert!(names("/// See [`konfidence_sdk::landscape`].", "landscape"));
        assert!(!names("use konfidence_types::{Landscape, landscape};", "landscape"));
        assert!(!names("use crate::landscapes;", "landscape"));
        assert!(!names("use crate::{clock::Clock};\nlet landscape = 1;", "landscape"));
    }
}
