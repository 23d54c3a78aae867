//! The files of a chart, without those that it does not use, packed so that equal files give equal bytes (D7).

use std::borrow::Cow;
use std::collections::BTreeMap;

use flate2::Compression;
use konfidence_sdk_core::internal::archive::{self, Owner};
use konfidence_sdk_core::registry::Bytes;
use regex::Regex;
use serde_json::Value;

use super::values;
use crate::config::{FILE, SETUP_FILE};
use crate::error::ApplicationError;
use crate::format::{MAX_BYTES, MAX_LAYER_BYTES};
use crate::object::json::items;

/// The files that Helm itself reads at the top of a chart or a subchart.
const OWN_FILES: [&str; 4] = ["Chart.yaml", "values.yaml", "values.schema.json", "requirements.yaml"];

/// The contents of files, by their path in the chart.
type Files = BTreeMap<String, Vec<u8>>;

/// The files of a chart, as they are being read.
#[derive(Debug, Default)]
pub struct Folder {
    files: Files,
    size: usize,
}

/// A chart, as it is stored.
#[derive(Clone, Debug)]
pub struct Package {
    pub(super) files: Files,
    /// The content of `Chart.yaml`.
    pub(super) metadata: Value,
    /// Those of `Chart.yaml`, or of `requirements.yaml` in a chart of Helm 2.
    dependencies: Vec<Value>,
    /// The text of all templates, by their path.
    templates: BTreeMap<String, String>,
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

fn parse_map(content: &[u8]) -> Result<Value, ApplicationError> {
    values::parse(&String::from_utf8_lossy(content))
}

impl Folder {
    /// Adds a file that `.helmignore` leaves. A packed subchart is unpacked, because its archive has times in it.
    ///
    /// # Errors
    /// If the chart becomes larger than [`MAX_BYTES`], or a subchart is no archive.
    pub fn add(&mut self, path: &str, content: Vec<u8>) -> Result<(), ApplicationError> {
        let too_large = || {
            let remedy = "leave out what the application does not need, by .helmignore";
            format!("with {path} it has more than {} MiB: {remedy}", MAX_BYTES >> 20)
        };
        self.size += content.len();
        if self.size > MAX_BYTES {
            return Err(too_large().into());
        }
        let Some(subchart) = path.strip_suffix(".tgz").filter(|_| within_chart(path).starts_with("charts/")) else {
            self.files.insert(path.into(), content);
            return Ok(());
        };
        let unpacked = archive::unpack(&content, &mut (MAX_LAYER_BYTES as u64));
        for (inner, content) in unpacked.map_err(|error| format!("{path}: {error}"))?.ok_or_else(too_large)? {
            if let Some(((_, inner), content)) = inner.split_once('/').zip(content) {
                self.add(&format!("{subchart}/{inner}"), content)?;
            }
        }
        Ok(())
    }

    /// Returns the chart without the files that no template can read. `origin` is the folder that messages name.
    ///
    /// # Errors
    /// If `Chart.yaml` or a dependency is missing.
    pub fn into_package(self, origin: &str) -> Result<Package, ApplicationError> {
        let mut files = self.files;
        let metadata = files.get("Chart.yaml").ok_or_else(|| "it has no Chart.yaml: correct the path".to_owned())?;
        let metadata = parse_map(metadata).map_err(|why| format!("Chart.yaml: {why}"))?;
        let requirements = files.get("requirements.yaml").and_then(|content| parse_map(content).ok());
        let dependencies = items(&requirements.as_ref().unwrap_or(&metadata)["dependencies"]).to_vec();
        if let Some(name) = missing_dependency(&dependencies, &files) {
            return Err(format!("it lacks its dependency {name}: run `helm dependency build {origin}`").into());
        }
        let mut templates = BTreeMap::new();
        for (path, content) in files.iter().filter(|(path, _)| within_chart(path).starts_with("templates/")) {
            templates.insert(path.clone(), String::from_utf8_lossy(content).into_owned());
        }
        let reads = FileReads::of(&templates, &files);
        files.retain(|path, _| reads.may_include(within_chart(path)));
        Ok(Package { files, metadata, dependencies, templates })
    }
}

fn missing_dependency<'a>(dependencies: &'a [Value], files: &Files) -> Option<&'a str> {
    let is_of_subchart = |path: &str| path.starts_with("charts/") && path.split('/').skip(2).eq(["Chart.yaml"]);
    let subcharts = files.iter().filter(|(path, _)| is_of_subchart(path));
    let present: Vec<_> = subcharts.filter_map(|(_, content)| parse_map(content).ok()).collect();
    let mut wanted = dependencies.iter().map(|dependency| &dependency["name"]);
    wanted.find(|name| present.iter().all(|subchart| subchart["name"] != **name))?.as_str()
}

/// The files that a chart may read. A template names them after `.Files`, and `tpl` lets a value do so.
struct FileReads {
    /// All templates and default values.
    source: String,
    /// The fixed beginning of each path that they name. It is empty where they may read any file.
    beginnings: Vec<String>,
}

impl FileReads {
    fn of(templates: &BTreeMap<String, String>, files: &Files) -> Self {
        let mut source: String = templates.values().map(String::as_str).collect();
        for (_, defaults) in files.iter().filter(|(path, _)| within_chart(path) == "values.yaml") {
            source.push_str(&String::from_utf8_lossy(defaults));
        }
        let reads = pattern(r#"\.Files\b(?:\.\w+\s+(?:\(\s*printf\s+)?"([^"*?\[{%]*))?"#);
        let beginnings = reads.captures_iter(&source).map(|read| read.get(1).map_or("", |it| it.as_str()).to_owned());
        Self { beginnings: beginnings.collect(), source }
    }

    fn may_include(&self, path: &str) -> bool {
        let fitting: Vec<_> = self.beginnings.iter().filter(|beginning| path.starts_with(*beginning)).collect();
        let is_hidden = path.split('/').any(|element| element.starts_with('.'));
        // Such a file may have secrets, so the chart has to name it.
        if is_hidden || [FILE, SETUP_FILE].contains(&path) {
            let name = path.rsplit('/').next().unwrap_or(path);
            let is_named = self.source.contains(&format!("{name}\""));
            return fitting.iter().any(|beginning| is_named || beginning.starts_with('.'));
        }
        OWN_FILES.contains(&path) || path.starts_with("templates/") || path.starts_with("crds/") || !fitting.is_empty()
    }
}

impl Package {
    pub(super) fn has_definitions(&self) -> bool {
        self.files.keys().any(|path| within_chart(path).starts_with("crds/"))
    }

    pub(super) fn reads_clock(&self) -> bool {
        let call = pattern(r"\{\{[^}]*\bnow\b");
        self.templates.values().any(|template| call.is_match(template))
    }

    /// Returns the text of each file that may end up in an object. With `tpl`, any of them can be a template.
    pub(super) fn sources(&self) -> impl Iterator<Item = Cow<'_, str>> {
        let files = self.files.iter().filter(|(path, _)| !path.ends_with("templates/NOTES.txt"));
        files.map(|(_, content)| String::from_utf8_lossy(content))
    }

    /// Returns whether those files or the stage's `values` have `word`.
    pub(super) fn mentions(&self, word: &str, values: &Value) -> bool {
        self.sources().any(|source| source.contains(word)) || values.to_string().contains(word)
    }

    /// Returns the words by which a template reads the cluster: `lookup`, and the names of the helpers that lead to it.
    pub(super) fn lookup_words(&self) -> Vec<String> {
        let definitions = self.templates.values().flat_map(|template| template.split("define \"").skip(1));
        let mut helpers: Vec<_> = definitions.filter_map(|definition| definition.split_once('"')).collect();
        let mut words = vec!["lookup ".to_owned()];
        while let Some(index) = helpers.iter().position(|(_, body)| words.iter().any(|word| body.contains(word))) {
            let (name, _) = helpers.swap_remove(index);
            words.push(format!("\"{name}\""));
        }
        words
    }

    /// Returns whether the template that Helm calls `origin` has one of `words`.
    pub(super) fn template_has_any(&self, origin: &str, words: &[String]) -> bool {
        let file = format!("templates/{}", origin.rsplit_once("templates/").map_or("", |(_, file)| file));
        let mut sources = self.templates.iter().filter(|(path, _)| path.ends_with(&file));
        sources.any(|(_, source)| words.iter().any(|word| source.contains(word)))
    }

    /// Returns the chart without the defaults at these keys. The API cannot store a null among the values of a release.
    pub(super) fn without_defaults(&self, removed: &[Vec<&str>]) -> Result<Self, String> {
        let mut package = self.clone();
        if removed.is_empty() {
            return Ok(package);
        }
        let file = package.files.entry("values.yaml".into()).or_default();
        let mut defaults = parse_map(file).map_err(|why| format!("values.yaml: {why}"))?;
        for keys in removed {
            // Only a null in the parent removes the default of a subchart.
            if keys.first().is_some_and(|key| self.has_subchart(key)) {
                values::set(&mut defaults, keys, Value::Null);
            } else {
                values::unset(&mut defaults, keys);
            }
        }
        *file = defaults.to_string().into_bytes();
        Ok(package)
    }

    fn has_subchart(&self, name: &str) -> bool {
        let is_declared = self.dependencies.iter().any(|it| it["name"] == name || it["alias"] == name);
        is_declared || self.files.contains_key(&format!("charts/{name}/Chart.yaml"))
    }

    pub(super) fn without_subcharts(&self) -> Self {
        let mut package = self.clone();
        package.files.retain(|path, _| !path.starts_with("charts/"));
        package
    }

    pub(super) fn pack(&self) -> Result<Bytes, String> {
        let files = self.files.iter().map(|(path, content)| (format!("chart/{path}"), content));
        let packed = archive::pack(files, Owner::Blank, Compression::default());
        packed.map(Bytes::from).map_err(|error| format!("cannot pack the chart: {error}"))
    }
}
