//! The files of a chart, without those that it does not use, packed so that equal files give equal bytes (D7).

use std::collections::BTreeMap;
use std::io::Read;
use std::path::Path;

use flate2::read::GzDecoder;
use glob::{MatchOptions, Pattern};
use konfidence_sdk::registry::application::MAX_BYTES;
use regex::Regex;
use serde_json::Value;
use walkdir::WalkDir;

use super::{check_link, too_large, values};
use crate::application::artifacts::{Files, pack};
use crate::application::config::{FILE, SETUP};
use crate::application::objects::items;
use crate::failure::Failure;

/// The files that Helm itself reads at the top of a chart or a subchart.
const OWN_FILES: [&str; 4] = ["Chart.yaml", "values.yaml", "values.schema.json", "requirements.yaml"];
/// As for Helm, a star does not match a slash.
const MATCHING: MatchOptions =
    MatchOptions { case_sensitive: true, require_literal_separator: true, require_literal_leading_dot: false };

#[derive(Clone, Debug)]
pub(super) struct Package {
    files: Files,
    /// The content of `Chart.yaml`.
    pub(super) metadata: Value,
    /// Those of `Chart.yaml`, or of `requirements.yaml` in a chart of Helm 2.
    dependencies: Vec<Value>,
    /// The text of all templates, by their path.
    pub(super) templates: BTreeMap<String, String>,
}

#[expect(clippy::expect_used, reason = "the patterns are literals, and the tests compile all of them")]
pub(super) fn pattern(text: &'static str) -> Regex {
    Regex::new(text).expect("a valid pattern")
}

/// Returns the part of a path that is within the innermost chart.
fn within_chart(mut path: &str) -> &str {
    while let Some((_, rest)) = path.strip_prefix("charts/").and_then(|rest| rest.split_once('/')) {
        path = rest;
    }
    path
}

impl Package {
    pub(super) fn read(folder: &Path) -> Result<Self, Failure> {
        let failed = |why: String| Failure::Other(format!("chart {}: {why}", folder.display()));
        let mut files = read_folder(folder).map_err(failed)?;
        let metadata =
            files.get("Chart.yaml").ok_or_else(|| failed("it has no Chart.yaml: correct the path".into()))?;
        let metadata =
            values::parse(&String::from_utf8_lossy(metadata)).map_err(|why| failed(format!("Chart.yaml: {why}")))?;
        let text = |(path, content): (&String, &Vec<u8>)| (path.clone(), String::from_utf8_lossy(content).into_owned());
        let templates =
            files.iter().filter(|(path, _)| within_chart(path).starts_with("templates/")).map(text).collect();
        let requirements =
            files.get("requirements.yaml").and_then(|it| values::parse(&String::from_utf8_lossy(it)).ok());
        let dependencies = items(&requirements.as_ref().unwrap_or(&metadata)["dependencies"]).to_vec();
        let package = Self { files: Files::new(), metadata, dependencies, templates };
        if let Some(name) = package.missing_dependency(&files) {
            return Err(failed(format!(
                "it lacks its dependency {name}: run `helm dependency build {}`",
                folder.display()
            )));
        }
        let is_used = package.usage(&files);
        files.retain(|path, _| is_used(within_chart(path)));
        Ok(Self { files, ..package })
    }

    fn missing_dependency(&self, files: &Files) -> Option<&str> {
        let is_subchart = |path: &str| path.starts_with("charts/") && path.split('/').skip(2).eq(["Chart.yaml"]);
        let subcharts = files.iter().filter(|(path, _)| is_subchart(path));
        let present: Vec<_> =
            subcharts.filter_map(|(_, it)| values::parse(&String::from_utf8_lossy(it)).ok()).collect();
        let mut wanted = self.dependencies.iter().map(|dependency| &dependency["name"]);
        wanted.find(|name| present.iter().all(|subchart| subchart["name"] != **name))?.as_str()
    }

    /// Returns which files the chart may read. A template names them after `.Files`, and `tpl` lets a value do so.
    fn usage(&self, files: &Files) -> impl Fn(&str) -> bool + use<> {
        let values = files.iter().filter(|(path, _)| within_chart(path) == "values.yaml");
        let values = values.map(|(_, content)| String::from_utf8_lossy(content).into_owned());
        let text: String = self.templates.values().cloned().chain(values).collect();
        let uses = pattern(r#"\.Files\b(?:\.\w+\s+(?:\(\s*printf\s+)?"([^"*?\[{%]*))?"#);
        let beginnings: Vec<_> =
            uses.captures_iter(&text).map(|it| it.get(1).map_or("", |it| it.as_str()).to_owned()).collect();
        move |path| {
            let name = path.rsplit('/').next().unwrap_or(path);
            let is_hidden = path.split('/').any(|element| element.starts_with('.'));
            let is_read = beginnings.iter().any(|beginning| path.starts_with(beginning));
            if is_hidden || [FILE, SETUP].contains(&path) {
                return is_read
                    && (text.contains(&format!("{name}\""))
                        || beginnings.iter().any(|it| it.starts_with('.') && path.starts_with(it)));
            }
            OWN_FILES.contains(&path) || path.starts_with("templates/") || path.starts_with("crds/") || is_read
        }
    }

    pub(super) fn has_definitions(&self) -> bool {
        self.files.keys().any(|path| within_chart(path).starts_with("crds/"))
    }

    /// Returns the chart without the defaults at these keys. The API cannot store a null among the values of a release.
    pub(super) fn without_defaults(&self, removed: &[Vec<&str>]) -> Result<Self, String> {
        let mut package = self.clone();
        if !removed.is_empty() {
            let file = package.files.entry("values.yaml".into()).or_default();
            let mut defaults =
                values::parse(&String::from_utf8_lossy(file)).map_err(|why| format!("values.yaml: {why}"))?;
            let subcharts: Vec<_> =
                self.dependencies.iter().flat_map(|it| [&it["name"], &it["alias"]]).filter_map(Value::as_str).collect();
            for keys in removed {
                // Only a null in the parent removes the default of a subchart.
                let is_of_subchart =
                    subcharts.contains(&keys[0]) || self.files.contains_key(&format!("charts/{}/Chart.yaml", keys[0]));
                values::put(&mut defaults, keys, is_of_subchart.then_some(Value::Null));
            }
            *file = defaults.to_string().into_bytes();
        }
        Ok(package)
    }

    /// Returns the chart with the version that Flux gives it, whose build metadata is the beginning of a digest.
    pub(super) fn with_build(&self, build: &str) -> Self {
        let (mut package, line) = (self.clone(), pattern(r#"(?m)^version:[ \t]*(["']?)([^\s"'+]+)(\+[\w.-]+)?"#));
        if let Some(file) = package.files.get_mut("Chart.yaml") {
            *file = line
                .replace(&String::from_utf8_lossy(file), format!("version: ${{1}}${{2}}+{build}"))
                .into_owned()
                .into_bytes();
        }
        package
    }

    pub(super) fn without_subcharts(&self) -> Self {
        let mut package = self.clone();
        package.files.retain(|path, _| !path.starts_with("charts/"));
        package
    }

    pub(super) fn pack(&self) -> Result<Vec<u8>, String> {
        pack(self.files.iter().map(|(path, content)| (format!("chart/{path}"), content.as_slice())))
    }
}

/// Returns the files that `.helmignore` leaves, with packed subcharts unpacked, because their archives have times in them.
fn read_folder(folder: &Path) -> Result<Files, String> {
    let rules = std::fs::read_to_string(folder.join(".helmignore")).unwrap_or_default();
    let relative = |path: &Path| path.strip_prefix(folder).unwrap_or(path).to_string_lossy().into_owned();
    let is_wanted = |it: &walkdir::DirEntry| {
        it.depth() == 0
            || !(it.file_name() == ".git" || is_ignored(&rules, &relative(it.path()), it.file_type().is_dir()))
    };
    let (mut files, mut left) = (Files::new(), MAX_BYTES as u64);
    for entry in WalkDir::new(folder).follow_links(true).into_iter().filter_entry(is_wanted) {
        let entry = entry.map_err(|error| format!("{error}; correct the path, or name it in .helmignore"))?;
        if entry.depth() > 0 {
            check_link(entry.path(), folder)?;
        }
        if entry.file_type().is_file() {
            let mut file =
                std::fs::File::open(entry.path()).map_err(|error| format!("{}: {error}", entry.path().display()))?;
            add(&mut files, relative(entry.path()), &mut file, &mut left)?;
        }
    }
    Ok(files)
}

fn add(files: &mut Files, path: String, file: &mut dyn Read, left: &mut u64) -> Result<(), String> {
    let (mut content, failed) = (Vec::new(), |error: std::io::Error| format!("{path}: {error}"));
    file.take(*left + 1).read_to_end(&mut content).map_err(failed)?;
    *left = left
        .checked_sub(content.len() as u64)
        .ok_or_else(|| format!("{}, by .helmignore", too_large(&format!("with {path} it"))))?;
    let Some(subchart) = path.strip_suffix(".tgz").filter(|_| within_chart(&path).starts_with("charts/")) else {
        files.insert(path, content);
        return Ok(());
    };
    for entry in tar::Archive::new(GzDecoder::new(&content[..])).entries().map_err(failed)? {
        let mut entry = entry.map_err(failed)?;
        let inner = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        if let Some((_, inner)) = inner.split_once('/').filter(|_| entry.header().entry_type().is_file()) {
            add(files, format!("{subchart}/{inner}"), &mut entry, left)?;
        }
    }
    Ok(())
}

/// Applies the rules of a `.helmignore`. As for Helm, a negated rule ignores all that it does not match.
fn is_ignored(rules: &str, path: &str, is_folder: bool) -> bool {
    let mut rules =
        rules.trim_start_matches('\u{feff}').lines().map(str::trim).filter(|it| !it.is_empty() && !it.starts_with('#'));
    rules.any(|rule| {
        let (is_negated, rule) = rule.strip_prefix('!').map_or((false, rule), |rest| (true, rest));
        let (needs_folder, rule) = rule.strip_suffix('/').map_or((false, rule), |rest| (true, rest));
        let subject = if rule.contains('/') { path } else { path.rsplit('/').next().unwrap_or(path) };
        let pattern = Pattern::new(&rule.trim_start_matches('/').replace("[^", "[!"));
        is_negated != ((is_folder || !needs_folder) && pattern.is_ok_and(|it| it.matches_with(subject, MATCHING)))
    })
}
