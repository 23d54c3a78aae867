//! The values of a chart in one stage, merged as Helm merges them.

use konfidence_sdk_core::helm::Release;
use konfidence_sdk_core::yaml;
use serde_json::{Map, Value, json};

use super::Folder;
use crate::config::Stage;
use crate::error::ApplicationError;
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
