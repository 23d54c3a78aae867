//! The files of our branch that Flux copies into another source: by the `include` of a `GitRepository`, or by an `ArtifactGenerator`.

use std::collections::BTreeSet;

use konfidence_types::git::GitTarget;
use serde_json::Value;

use super::folders::{Folders, matcher, split};
use super::readers::Cluster;
use crate::access::identity;
use crate::glob::resolve;
use crate::observe::{items, text};

/// What a source of Flux has of our branch.
#[derive(Default)]
pub(super) struct Artifact {
    /// Whether it has the whole branch at its root.
    pub(super) is_branch: bool,
    /// Whether it also has files from elsewhere, which may refer to ours.
    pub(super) has_other_files: bool,
    /// The path of each copied file in the artifact, and in the branch.
    pub(super) copies: Vec<(String, String)>,
}

/// Returns whether the spec of a `GitRepository` follows the branch of `target`.
fn follows_branch(spec: &Value, target: &GitTarget) -> bool {
    let reference = &spec["ref"];
    let branch = match reference["name"].as_str() {
        _ if reference["commit"].is_string() => None,
        Some(name) => name.strip_prefix("refs/heads/"),
        None if reference["semver"].is_string() || reference["tag"].is_string() => None,
        None => reference["branch"].as_str().or(Some("master")),
    };
    identity(text(&spec["url"])) == identity(&target.url) && branch == Some(&target.branch)
}

impl Cluster {
    fn repository(&self, namespace: &str, name: &Value) -> Option<&Value> {
        let mut all = self.repositories.iter().flatten();
        Some(&all.find(|it| it["metadata"]["namespace"] == namespace && it["metadata"]["name"] == *name)?["spec"])
    }

    /// Follows a reference to a source, which stands in an object of this namespace.
    pub(super) fn artifact(
        &self,
        source: &Value,
        namespace: &str,
        target: &GitTarget,
        folders: &Folders,
    ) -> Option<Artifact> {
        let namespace = source["namespace"].as_str().unwrap_or(namespace);
        let is_ours =
            |namespace: &str, name| self.repository(namespace, name).is_some_and(|it| follows_branch(it, target));
        match text(&source["kind"]) {
            "GitRepository" => {
                let is_branch = is_ours(namespace, &source["name"]);
                let includes = items(&self.repository(namespace, &source["name"])?["include"]).iter();
                let includes = includes.filter(|include| is_ours(namespace, &include["repository"]["name"]));
                let copies = includes.flat_map(|include| included(include, folders)).collect();
                Some(Artifact { is_branch, has_other_files: !is_branch, copies })
            }
            "ExternalArtifact" => {
                let mut generators =
                    self.generators.iter().flatten().filter(|it| it["metadata"]["namespace"] == namespace);
                generators.find_map(|generator| {
                    let sources = items(&generator["spec"]["sources"]).iter().filter(|it| {
                        it["kind"] == "GitRepository"
                            && is_ours(it["namespace"].as_str().unwrap_or(namespace), &it["name"])
                    });
                    let aliases: Vec<_> = sources.map(|source| format!("@{}/", text(&source["alias"]))).collect();
                    generated(&generator["spec"], &aliases, text(&source["name"]), folders)
                })
            }
            _ => None,
        }
    }
}

fn included(include: &Value, folders: &Folders) -> Vec<(String, String)> {
    let to = include["toPath"].as_str().filter(|path| !path.is_empty()).unwrap_or(text(&include["repository"]["name"]));
    let Some(from) = resolve("", text(&include["fromPath"])) else { return Vec::new() };
    let files = folders.below(&from).map(|(file, name)| (name, file.as_str())).chain([("", &*from)]);
    files.filter_map(|(name, file)| Some((resolve(to, name)?, file.into()))).collect()
}

/// Returns what the placeholders of a `pathPattern` stand for in each folder that fits it.
fn captures<'a>(pattern: &'a str, folders: &'a Folders) -> BTreeSet<Vec<(&'a str, &'a str)>> {
    let of_file = |file: &'a str| {
        let mut names = split(file).0.split('/');
        let mut found = Vec::new();
        for part in pattern.trim_end_matches('/').split('/') {
            let name = names.next()?;
            match part.find('{').zip(part.find('}')).filter(|(start, end)| start < end) {
                Some((start, end)) => {
                    found
                        .push((&part[start..=end], name.strip_prefix(&part[..start])?.strip_suffix(&part[end + 1..])?));
                }
                None => (part == name).then_some(())?,
            }
        }
        Some(found)
    };
    folders.below("").filter_map(|(file, _)| of_file(file)).collect()
}

/// Returns the artifact of this `name`, if the generator with this `spec` makes it. `aliases` stand for our branch.
fn generated(spec: &Value, aliases: &[String], name: &str, folders: &Folders) -> Option<Artifact> {
    let in_branch = |path: &str| aliases.iter().find_map(|alias| path.strip_prefix(alias)).map(str::to_owned);
    let pattern = in_branch(text(&spec["pathPattern"]));
    let all = pattern.as_ref().map_or([Vec::new()].into(), |pattern| captures(pattern, folders));
    all.iter().find_map(|captures| {
        let fill =
            |value: &Value| captures.iter().fold(text(value).to_owned(), |all, (key, part)| all.replace(key, part));
        let wanted = items(&spec["artifacts"]).iter().find(|it| fill(&it["name"]).eq_ignore_ascii_case(name))?;
        let mut artifact = Artifact::default();
        for copy in items(&wanted["copy"]) {
            match in_branch(&fill(&copy["from"])) {
                Some(from) => {
                    artifact.copies.extend(copied(&from, &fill(&copy["to"]), items(&copy["exclude"]), folders));
                }
                None => artifact.has_other_files = true,
            }
        }
        Some(artifact)
    })
}

/// Follows one operation of `copy`, which works as `cp -r` does. Only a pattern that ends with `/**` drops its folder.
fn copied(from: &str, to: &str, excluded: &[Value], folders: &Folders) -> Vec<(String, String)> {
    let to = to.trim_start_matches("@artifact/");
    let from = from.trim_start_matches("./").trim_end_matches('/');
    let pattern_start = from.find(['*', '?', '[']);
    let root = pattern_start.map_or(from, |start| split(&from[..start]).0);
    let mut files = folders.matching(from);
    let is_folder = pattern_start.is_none() && folders.below(from).next().is_some();
    if is_folder {
        files = folders.below(from).map(|(file, _)| file.clone()).collect();
    }
    let below = |file: &str, folder: &str| file.strip_prefix(folder).unwrap_or(file).trim_start_matches('/').to_owned();
    for fits in excluded.iter().map(|pattern| matcher(text(pattern))) {
        files.retain(|file| ![file, &below(file, root), split(file).1].into_iter().any(&fits));
    }
    let place = |file: &str| match pattern_start {
        Some(_) => resolve(to, &below(file, from.strip_suffix("/**").unwrap_or_default())),
        None if is_folder || to.is_empty() || to.ends_with('/') => resolve(to, &below(file, split(from).0)),
        None => resolve("", to),
    };
    files.into_iter().filter_map(|file| Some((place(&file)?, file))).collect()
}
