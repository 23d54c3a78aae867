//! The files of a chart, without those that it does not use, packed so that equal files give equal bytes (D7).

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use flate2::Compression;
use konfidence_sdk_core::registry::Bytes;
use konfidence_sdk_core::registry::archive::{self, Owner};
use regex::Regex;
use serde_json::Value;

use super::values;
use crate::format::{MAX_BYTES, MAX_LAYER_BYTES};
use crate::object::ApplicationError;
use crate::object::json::items;

/// The contents of files, by their path in the chart.
pub(super) type Files = BTreeMap<String, Vec<u8>>;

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
    /// The files that are left out, because no template seems to read them.
    pub(super) unread: Arc<Files>,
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
pub(super) fn within_chart(mut path: &str) -> &str {
    while let Some((_, rest)) = path.strip_prefix("charts/").and_then(|rest| rest.split_once('/')) {
        path = rest;
    }
    path
}

pub(super) fn parse_map(content: &[u8]) -> Result<Value, ApplicationError> {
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
        self.unpack(&format!("{subchart}/"), &content).map_err(|why| format!("{path}: {why}").into())
    }

    /// Returns the files of a chart that `helm package` has packed.
    ///
    /// # Errors
    /// If it is no archive, or is larger than [`MAX_BYTES`].
    pub fn of_archive(archive: &[u8]) -> Result<Self, ApplicationError> {
        let mut folder = Self::default();
        folder.unpack("", archive)?;
        Ok(folder)
    }

    /// Adds the files of a packed chart, with `prefix` in place of the archive's one folder.
    fn unpack(&mut self, prefix: &str, archive: &[u8]) -> Result<(), ApplicationError> {
        let unpacked = archive::unpack(archive, &mut (MAX_LAYER_BYTES as u64)).map_err(|error| error.to_string())?;
        let unpacked = unpacked.ok_or_else(|| format!("it has more than {} MiB: split it", MAX_LAYER_BYTES >> 20))?;
        // That folder is `NAME/` if Helm has packed it, and `./` or `./NAME/` if tar has.
        let roots = unpacked.iter().filter_map(|(path, _)| path.strip_suffix("Chart.yaml"));
        let root = roots.min_by_key(|root| root.len()).unwrap_or_default().to_owned();
        for (path, content) in unpacked {
            if let Some((inner, content)) = path.strip_prefix(&root).zip(content) {
                self.add(&format!("{prefix}{inner}"), content)?;
            }
        }
        Ok(())
    }

    /// Returns the chart without the files that no template can read. `origin` is the folder that messages name.
    ///
    /// # Errors
    /// If `Chart.yaml` or a dependency is missing.
    pub fn into_package(self, origin: &str) -> Result<Package, ApplicationError> {
        let files = self.files;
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
        let (files, unread) = files.into_iter().partition(|(path, _)| super::files::is_read_by_helm(path));
        let mut package = Package { files, unread: Arc::new(unread), metadata, dependencies, templates };
        package.take_read_files(&Value::Null);
        Ok(package)
    }
}

fn missing_dependency<'a>(dependencies: &'a [Value], files: &Files) -> Option<&'a str> {
    let is_of_subchart = |path: &str| path.starts_with("charts/") && path.split('/').skip(2).eq(["Chart.yaml"]);
    let subcharts = files.iter().filter(|(path, _)| is_of_subchart(path));
    let present: Vec<_> = subcharts.filter_map(|(_, content)| parse_map(content).ok()).collect();
    let mut wanted = dependencies.iter().map(|dependency| &dependency["name"]);
    wanted.find(|name| present.iter().all(|subchart| subchart["name"] != **name))?.as_str()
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

    pub(super) fn has_subchart(&self, name: &str) -> bool {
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
