//! The values of a chart in one stage, merged as Helm merges them.

use konfidence_sdk_core::helm::Release;
use konfidence_sdk_core::path::{self, Segment};
use konfidence_sdk_core::yaml;
use serde_json::{Map, Value, json};

use super::package::parse_map;
use super::{Folder, Package};
use crate::config::Stage;
use crate::object::ApplicationError;
use crate::object::json::{leaves, remove, value_at};

/// Reads a file of values.
///
/// # Errors
/// If it is not a map in YAML.
pub fn parse(text: &str) -> Result<Value, ApplicationError> {
    let mut values = json!({});
    for document in yaml::parse_leniently(text)?.into_iter().filter(|document| !document.is_null()) {
        if !document.is_object() {
            return Err("values have to be a map, such as `replicas: 2`".to_owned().into());
        }
        merge(&mut values, document);
    }
    Ok(values)
}

/// Merges the contents of a stage's `files` and its `set`. A null in the result removes a default of the chart.
pub fn of_stage(stage: &Stage, files: Vec<Value>) -> Value {
    let mut values = json!({});
    for later in files.into_iter().chain([stage.set.clone().into()]) {
        merge(&mut values, later);
    }
    values
}

fn merge(values: &mut Value, later: Value) {
    match (values, later) {
        (Value::Object(fields), Value::Object(later)) => {
            for (name, value) in later {
                merge(fields.entry(name).or_insert(Value::Null), value);
            }
        }
        (values, later) => *values = later,
    }
}

/// Returns the keys of a path. Each element of a list is the key `[]`, which no map has.
fn keys_of(text: &str) -> Vec<String> {
    let segments = path::parse(text).unwrap_or_else(|| vec![Segment::Key(text.into())]);
    segments.into_iter().map(|segment| if let Segment::Key(key) = segment { key } else { "[]".into() }).collect()
}

/// Reads each key of `set` with a dot as a path, unless the chart has a value of that very name, such as `grafana.ini` (D124).
///
/// The values of the command line take precedence over the result (D220).
pub(super) fn with_paths(package: &Package, stage: &Stage, given: &Value) -> Result<Value, String> {
    let mut values = given.clone();
    for (path, value) in stage.set.iter().filter(|(path, _)| path.contains(['.', '['])) {
        if keys_of(path).iter().any(|key| key.contains('[')) {
            return Err(format!("`set` has {path}, but takes no index: write the whole list, or use `init --set`"));
        }
        let is_name =
            package.default_at("", &[path]) || package.sources().any(|it| it.contains(&format!(".Values \"{path}\"")));
        if !is_name {
            remove(&mut values, path);
            set(&mut values, &keys_of(path).iter().map(String::as_str).collect::<Vec<_>>(), value.clone());
        }
    }
    merge(&mut values, stage.given.clone().into());
    // Flux may prefer a value of the release to one from a Secret, and a file has `${NAME}` there.
    for path in stage.secret_values().keys() {
        unset(&mut values, &keys_of(path).iter().map(String::as_str).collect::<Vec<_>>());
    }
    Ok(values)
}

impl Package {
    /// Returns whether the defaults of the chart in `folder` have a value at `keys`.
    fn default_at(&self, folder: &str, keys: &[&str]) -> bool {
        let defaults = self.files.get(&format!("{folder}values.yaml")).and_then(|file| parse_map(file).ok());
        defaults.is_some_and(|defaults| value_at(&defaults, keys).is_some())
    }

    /// Empties the chart's own default at each of these `paths`. Their values come from a Secret, and must not reach the registry.
    pub(super) fn clear_defaults<'a>(&mut self, paths: impl Iterator<Item = &'a String>) {
        let Some(stored) = self.files.get("values.yaml").and_then(|file| parse_map(file).ok()) else { return };
        let mut defaults = stored.clone();
        for keys in paths.map(|path| keys_of(path)) {
            let keys: Vec<_> = keys.iter().map(String::as_str).collect();
            if value_at(&stored, &keys).is_some_and(|default| default.is_string() || default.is_number()) {
                set(&mut defaults, &keys, "".into());
            }
        }
        if defaults != stored {
            self.files.insert("values.yaml".into(), defaults.to_string().into());
        }
    }

    /// Returns whether the defaults or a template of the chart or a subchart name the value at `path`.
    pub(super) fn knows_value(&self, path: &str) -> bool {
        let keys = keys_of(path);
        let keys: Vec<_> = keys.iter().map(String::as_str).collect();
        let is_of_subchart = self.has_subchart(keys[0]) && self.default_at(&format!("charts/{}/", keys[0]), &keys[1..]);
        let written = format!(".Values.{path}");
        let is_read =
            |source: &str| source.split(&written).skip(1).any(|rest| !rest.starts_with(char::is_alphanumeric));
        self.default_at("", &keys) || is_of_subchart || self.sources().any(|source| is_read(&source))
    }
}

pub(super) fn set(values: &mut Value, keys: &[&str], value: Value) {
    if !keys.is_empty() {
        merge(values, keys.iter().rev().fold(value, |inner, key| json!({*key: inner})));
    }
}

pub(super) fn unset(values: &mut Value, keys: &[&str]) {
    let Some((last, parents)) = keys.split_last() else { return };
    if let Some(parent) = parents.iter().try_fold(values, |value, key| value.get_mut(key)) {
        remove(parent, last);
    }
}

/// Returns a release whose output shows `values` after Helm's `options`, such as `--set=a=1`. So Helm itself reads their syntax.
///
/// # Errors
/// If the chart cannot be packed.
pub fn probe(values: Value, options: &[String]) -> Result<Release, ApplicationError> {
    let mut folder = Folder::default();
    folder.add("Chart.yaml", "{apiVersion: v2, name: values, version: 1.0.0}".into())?;
    folder.add("templates/values.yaml", "apiVersion: v1\nkind: Values\nvalues: {{ toJson .Values }}".into())?;
    let mut release = Release::new(folder.into_package("")?.pack()?, "values", "default", values);
    release.options = options.to_vec();
    Ok(release)
}

/// Returns what the options of a [`probe`] have changed, given Helm's `output` for it.
///
/// # Errors
/// If the output does not parse.
pub fn changed_by(probe: &Release, output: &str) -> Result<Map<String, Value>, ApplicationError> {
    let printed = parse(output)?;
    let mut changed = json!({});
    for (keys, value) in leaves(&printed["values"]) {
        if value_at(&probe.values, &keys) != Some(value) {
            set(&mut changed, &keys, value.clone());
        }
    }
    // Helm drops a value that is set to null, so the output does not show it.
    let assignments = probe.options.iter().filter_map(|option| option.strip_prefix("--set="));
    for path in assignments.flat_map(|list| list.split(',')).filter_map(|assignment| assignment.strip_suffix("=null")) {
        if !path.contains(['[', '\\']) {
            set(&mut changed, &path.split('.').collect::<Vec<_>>(), Value::Null);
        }
    }
    Ok(changed.as_object().cloned().unwrap_or_default())
}
