//! The files whose paths differ only in a stage's name, and the files that have stages as keys (V65).

use std::collections::{BTreeMap, BTreeSet};

use super::history::{History, Timeline, versions_in_line};
use super::pins::pins_in;
use super::stages::{MIN_CHANGES, PROD, Timelines, rank, without_suffix, words};
use crate::Files;
use crate::fields::path;
use crate::settings::config::require_name;
use crate::settings::entry::STAGE;

/// Names that stand beside those of stages, and are none.
const NO_STAGES: [&str; 10] =
    ["base", "bases", "local", "common", "default", "defaults", "shared", "values", "kustomization", "template"];

/// Folders and files that are not deployed as they are.
const IGNORED: [&str; 8] =
    ["templates", "crds", "flux-system", "testdata", "node_modules", "vendor", "Chart.lock", "requirements.lock"];

/// Maximum number of stages. More files side by side are apps.
const MAX_STAGES: usize = 24;

pub(super) fn may_be_deployed(file: &str) -> bool {
    let is_tool = [".git", ".circleci", ".tekton"].iter().any(|start| file.starts_with(start));
    let is_compose = file.contains("docker-compose");
    !is_tool && !is_compose && !file.contains(['*', '{']) && !file.split('/').any(|part| IGNORED.contains(&part))
}

/// Returns each part of a path that could be a stage, with the path that has `{stage}` in its place.
fn templates(file: &str) -> BTreeSet<(String, &str)> {
    let mut names: BTreeSet<_> = words(file).filter(|word| rank(word).is_some()).collect();
    for part in file.split('/') {
        let stem = part.split('.').next().unwrap_or(part);
        names.insert(stem.trim_start_matches("values-").trim_end_matches("-values"));
        names.extend(part.strip_prefix("values.").and_then(|rest| Some(rest.split_once('.')?.0)));
    }
    names.retain(|name| {
        !words(name).any(|word| NO_STAGES.contains(&word)) && require_name("", &name.replace('_', "-")).is_ok()
    });
    let mut templates = BTreeSet::new();
    for name in names {
        let mut everywhere = file.to_owned();
        // The name may occur twice, and one of those may belong to the app, as in `ua-dev-tools/dev.yaml`.
        for (start, _) in file.rmatch_indices(name) {
            let (before, after) = (&file[..start], &file[start + name.len()..]);
            if !before.ends_with(char::is_alphanumeric) && !after.starts_with(char::is_alphanumeric) {
                templates.insert((format!("{before}{STAGE}{after}"), name));
                everywhere.replace_range(start..start + name.len(), STAGE);
            }
        }
        templates.insert((everywhere, name));
    }
    templates
}

fn timeline(file: &str, text: &str, history: &History) -> Timeline {
    let mut timeline = Timeline::default();
    if !text.contains("openAPIV3Schema") && !text.contains("\nsops:") {
        text.lines().flat_map(versions_in_line).for_each(|(_, version)| timeline.add_present(version));
    }
    if !timeline.is_empty() {
        timeline.add_edits(history.of_file(file));
    }
    timeline
}

fn has_several_ranks<'a>(names: impl Iterator<Item = &'a str>) -> bool {
    names.filter_map(rank).collect::<BTreeSet<_>>().len() > 1
}

/// Returns the versions below keys such as `dev` and `prod` in one file.
fn by_keys(file: &str, text: &str, history: &History) -> Timelines {
    let keys = text.lines().filter_map(|line| {
        let (key, value) = line.trim_ascii().split_once(':')?;
        Some(if key == "- name" { value.trim_ascii() } else { key })
    });
    let mut stages = Timelines::new();
    if !has_several_ranks(keys.collect::<BTreeSet<_>>().into_iter()) {
        return stages;
    }
    for pin in pins_in(file, text, history) {
        let keys = path::keys(pin.field.path.as_deref().unwrap_or_default());
        if let Some(stage) = keys.iter().flat_map(|key| words(key)).find(|word| rank(word).is_some()) {
            let timeline = stages.entry(stage.into()).or_default();
            timeline.add_present(&pin.value);
            timeline.add_edits(pin.edits);
        }
    }
    stages
}

/// Returns whether a sibling is a stage. One with an unusual name has to prove that by its versions.
fn is_stage(name: &str, siblings: &Timelines) -> bool {
    let own = &siblings[name];
    let mut others = siblings.iter().filter(|(other, _)| *other != name);
    rank(name).is_some()
        || others.any(|(other_name, other)| {
            let is_usual = words(other_name).all(|word| rank(word).is_some());
            (is_usual && own.versions().any(|version| other.has(version)))
                || own.later_than(other).max(other.later_than(own)) >= MIN_CHANGES
        })
}

/// Returns the versions of each stage, by a path with `{stage}` or by a file that has all stages.
pub(super) fn find(files: &Files, history: &History) -> BTreeMap<String, Timelines> {
    let mut found = BTreeMap::new();
    let mut by_template = BTreeMap::<String, BTreeMap<&str, &String>>::new();
    for (file, text) in files.iter().filter(|(file, text)| may_be_deployed(file) && text.len() < 200_000) {
        for (template, name) in templates(file) {
            by_template.entry(template).or_default().insert(name, file);
        }
        if rank(file).is_none() && (text.contains("prod") || text.contains("prd")) {
            found.insert(file.clone(), by_keys(file, text, history));
        }
    }
    let has_prod = |names: &BTreeMap<&str, _>| names.len() > 1 && names.keys().any(|name| rank(name) == Some(PROD));
    let names_prod = by_template.values().any(has_prod);
    let mut timelines = BTreeMap::new();
    for (template, mut names) in by_template {
        let has_usual_name = names.keys().any(|name| rank(name).is_some());
        if has_usual_name && !names_prod {
            let plain = without_suffix(&template).and_then(|file| files.get_key_value(&file));
            names.extend(plain.map(|(file, _)| ("prod", file)));
        }
        // In `prod/{stage}.yaml`, the names are those of apps.
        let is_within_stage = rank(&template).is_some() && !has_several_ranks(names.keys().copied());
        let has_evidence = has_usual_name || names.values().any(|file| history.has_changed(file));
        if is_within_stage || !has_evidence || !(2..=MAX_STAGES).contains(&names.len()) {
            continue;
        }
        let mut siblings = Timelines::new();
        for (name, file) in names {
            let own = timelines.entry(file).or_insert_with(|| timeline(file, &files[file], history));
            if !own.is_empty() {
                siblings.insert(name.into(), own.clone());
            }
        }
        found.insert(template, siblings.clone().into_iter().filter(|(name, _)| is_stage(name, &siblings)).collect());
    }
    found.retain(|_, stages| stages.len() > 1);
    found
}
