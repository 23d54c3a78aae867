//! The values of a chart in one stage, merged as Helm merges them.

use std::path::PathBuf;
use std::process::Command;

use serde_json::{Map, Value, json};

use super::chart::helm;
use crate::application::config::{Config, Paths, Stage};
use crate::manifest;

/// Returns the files of values. One that is not beside `konfidence.yaml` may be in the chart.
fn files(config: &Config, stage: &Stage) -> Vec<PathBuf> {
    let locate = |path: &String| {
        let in_chart =
            config.chart.as_ref().map(|chart| config.locate(&chart.path).join(path)).filter(|it| it.exists());
        Some(config.locate(path)).filter(|it| it.exists()).or(in_chart).unwrap_or_else(|| config.locate(path))
    };
    stage.values.iter().flat_map(Paths::all).map(locate).collect()
}

/// Returns the values of the files and of `set`. A null among them removes a default of the chart.
pub(super) fn of_stage(config: &Config, stage: &Stage) -> Result<Value, String> {
    let mut values = json!({});
    for file in files(config, stage) {
        let text = manifest::read_text(&file).map_err(|it| format!("{it}; correct the stage's values"))?;
        merge(&mut values, parse(&text).map_err(|why| format!("{}: {why}", file.display()))?);
    }
    merge(&mut values, stage.set.clone().into());
    Ok(values)
}

pub(super) fn parse(text: &str) -> Result<Value, String> {
    let mut values = json!({});
    for document in manifest::parse_leniently(text)?.into_iter().filter(|it| !it.is_null()) {
        if !document.is_object() {
            return Err("values have to be a map, such as `replicas: 2`".into());
        }
        merge(&mut values, document);
    }
    Ok(values)
}

fn merge(values: &mut Value, later: Value) {
    match (values, later) {
        (Value::Object(fields), Value::Object(later)) => {
            later.into_iter().for_each(|(name, value)| merge(fields.entry(name).or_insert(Value::Null), value));
        }
        (values, later) => *values = later,
    }
}

/// Returns each value that is no map, with the keys that lead to it.
pub(in crate::application) fn leaves(values: &Value) -> Vec<(Vec<&str>, &Value)> {
    let Value::Object(fields) = values else { return vec![(Vec::new(), values)] };
    let below = fields.iter().flat_map(|(name, field)| leaves(field).into_iter().map(move |leaf| (name, leaf)));
    below.map(|(name, (keys, leaf))| ([vec![name.as_str()], keys].concat(), leaf)).collect()
}

/// Returns the path of a value as `--set` takes it.
pub(in crate::application) fn path(keys: &[&str]) -> String {
    keys.iter().map(|key| key.replace('.', "\\.")).collect::<Vec<_>>().join(".")
}

/// Sets the value at `keys`, or with `None` removes it.
pub(super) fn put(values: &mut Value, keys: &[&str], value: Option<Value>) {
    let Some((last, parents)) = keys.split_last() else { return };
    if let Some(value) = value {
        merge(values, keys.iter().rev().fold(value, |inner, key| json!({*key: inner})));
    } else if let Some(Value::Object(fields)) = parents.iter().try_fold(values, |value, key| value.get_mut(key)) {
        fields.remove(*last);
    }
}

/// Returns what the `options` of Helm, such as `--set`, change in the values of `stage`. Helm itself reads their syntax.
pub(in crate::application) fn evaluate(
    config: &Config,
    stage: &Stage,
    options: &[String],
) -> Result<Map<String, Value>, String> {
    let (before, folder) = (of_stage(config, stage)?, tempfile::tempdir().map_err(|it| it.to_string())?);
    let template = "apiVersion: v1\nkind: Values\nvalues: {{ toJson .Values }}";
    let written = std::fs::create_dir(folder.path().join("templates"))
        .and_then(|()| {
            std::fs::write(folder.path().join("Chart.yaml"), "{apiVersion: v2, name: values, version: 1.0.0}")
        })
        .and_then(|()| std::fs::write(folder.path().join("templates/values.yaml"), template));
    written.map_err(|error| error.to_string())?;
    let mut command = Command::new("helm");
    command.args(["template", "values"]).arg(folder.path()).arg("--values=-").args(options);
    let (after, mut changed) = (parse(&helm(&mut command, &before, "correct --set")?)?["values"].take(), json!({}));
    let at = |values: &Value, keys: &[&str]| keys.iter().try_fold(values, |value, key| value.get(key)).cloned();
    for (keys, value) in leaves(&after).into_iter().filter(|(keys, value)| at(&before, keys).as_ref() != Some(value)) {
        put(&mut changed, &keys, Some(value.clone()));
    }
    // Helm drops a value that is set to null.
    let assignments = options.iter().filter_map(|it| it.strip_prefix("--set=")).flat_map(|it| it.split(','));
    for path in assignments.filter_map(|it| it.strip_suffix("=null")).filter(|it| !it.contains(['[', '\\'])) {
        put(&mut changed, &path.split('.').collect::<Vec<_>>(), Some(Value::Null));
    }
    Ok(changed.as_object().cloned().unwrap_or_default())
}
