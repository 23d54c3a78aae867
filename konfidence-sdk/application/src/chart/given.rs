//! The values of a command line, and those that a CI job has filled in so far (D220, D221, D225).

use std::collections::BTreeSet;

use konfidence_sdk_core::internal::first_of;
use serde_json::{Map, Value, json};

use super::values::{of_stage, set};
use crate::config::{Config, Stage, pieces};
use crate::error::ApplicationError;
use crate::object::json::{leaves, path_of, spelling};
use crate::object::{Kind, guess};
use crate::stage::RenderedStage;

/// Maximum number of values that a message names.
const MAX_NAMED: usize = 10;

/// Returns the lists among `values`, which are all that `--set` can depend on, as in `hosts[1].name=a`.
///
/// A [probe](super::values::probe) of these also shows an option that repeats what a file says, which `set` may contradict.
pub fn lists_of(values: &Value) -> Value {
    let mut lists = json!({});
    for (keys, list) in leaves(values).into_iter().filter(|(_, value)| value.is_array()) {
        set(&mut lists, &keys, list.clone());
    }
    lists
}

/// Gives `stage` further `values`, of which later ones take precedence. All take precedence over `konfidence.yaml`.
pub fn give(stage: &mut Stage, values: Vec<Value>) {
    stage.given = of_stage(&Stage::default(), values).as_object().cloned().unwrap_or_default();
}

/// Returns the given numbers of `stage` that a template of Helm prints with an exponent, unless they come from `--set`.
fn large_numbers(stage: &mut Stage) -> Vec<&mut Value> {
    fn visit(value: &mut Value) -> Vec<&mut Value> {
        match value {
            Value::Object(members) => members.values_mut().flat_map(visit).collect(),
            Value::Array(items) => items.iter_mut().flat_map(visit).collect(),
            _ => Vec::from_iter(value.as_i64().is_some_and(|it| it.unsigned_abs() >= 1_000_000).then_some(value)),
        }
    }
    stage.given.values_mut().flat_map(visit).collect()
}

/// Returns `stage` with large numbers that all differ, so that a rendering shows each by itself, or `None` if it has none.
#[doc(hidden)]
pub fn with_distinct_numbers(stage: &Stage) -> Option<Stage> {
    let mut stage = stage.clone();
    let mut taken = BTreeSet::new();
    for number in large_numbers(&mut stage) {
        *number = (number.as_i64()?..i64::MAX).find(|it| taken.insert(*it))?.into();
    }
    (!taken.is_empty()).then_some(stage)
}

/// Returns `stage` with text in place of each large number that the `rendering` of its [distinct numbers](with_distinct_numbers)
/// does not spell out, and the numbers that it prints with an exponent (D220).
///
/// Flux hands values to Helm as a file does, so `--set image.tag=1234567` would give the tag `1.234567e+06`.
#[doc(hidden)]
pub fn with_numbers_as_text(stage: &Stage, rendering: Option<&RenderedStage>) -> (Stage, Vec<String>) {
    let objects = rendering.iter().flat_map(|it| &it.objects);
    let printed: String = objects.map(|object| object.json().to_string()).collect();
    let mut probed = with_distinct_numbers(stage).unwrap_or_default();
    let (mut stage, mut garbled) = (stage.clone(), Vec::new());
    for (number, probe) in large_numbers(&mut stage).into_iter().zip(large_numbers(&mut probed)) {
        let scientific = format!("{:e}", probe.as_f64().unwrap_or_default());
        let (mantissa, exponent) = scientific.split_once('e').unwrap_or_default();
        let is_garbled = printed.contains(&format!("{mantissa}e+{exponent:0>2}"));
        garbled.extend(is_garbled.then(|| number.to_string()));
        if is_garbled || !printed.contains(&probe.to_string()) {
            *number = number.to_string().into();
        }
    }
    (stage, garbled)
}

/// One text or number among values.
struct Scalar {
    /// As `--set` takes it.
    path: String,
    /// The name that says what it is: its key, or the name of the variable whose value it is.
    key: String,
    text: String,
}

fn scalars(values: &Map<String, Value>) -> Vec<Scalar> {
    fn visit(value: &Value, path: &str, key: &str, all: &mut Vec<Scalar>) {
        match value {
            Value::Object(members) => {
                for (name, member) in members {
                    let variable = members.get("name").and_then(Value::as_str).filter(|_| name == "value");
                    visit(member, &format!("{path}.{}", path_of(&[name])), variable.unwrap_or(name), all);
                }
            }
            Value::Array(items) => {
                items.iter().enumerate().for_each(|(index, item)| visit(item, &format!("{path}[{index}]"), key, all));
            }
            Value::String(_) | Value::Number(_) => {
                all.push(Scalar { path: path.into(), key: key.into(), text: spelling(value) });
            }
            Value::Bool(_) | Value::Null => {}
        }
    }
    let mut all = Vec::new();
    for (name, value) in values {
        visit(value, &path_of(&[name]), name, &mut all);
    }
    all
}

/// Returns whether `text` is the name of a Secret of `stage`, so that it only says where a secret is.
fn names_secret(stage: &RenderedStage, text: &str) -> bool {
    stage.objects.iter().any(|object| {
        (object.is(Kind::Secret) && object.name() == text) || object.pods.secret_names().any(|name| name == text)
    })
}

/// Checks the values that a command line gives to `stage`. The registry or a committed file would get them.
///
/// # Errors
/// If one looks secret, or is one that the stage takes from a Secret. The message does not have the value.
pub fn refuse_secrets(values: &Map<String, Value>, stage: &RenderedStage) -> Result<(), ApplicationError> {
    let is_secret = |Scalar { path, key, text }: &Scalar| {
        let is_declared = stage.plan.chart.as_ref().is_some_and(|chart| chart.secrets.contains_key(path));
        let is_reference = path.contains("Ref.") || path.contains("secretKeys.") || names_secret(stage, text);
        let is_named = guess::is_key_of_secret(key) && guess::may_be_secret(text) && !is_reference;
        (is_declared && pieces(text).is_none()) || is_named || guess::has_credentials(text)
    };
    let secret: Vec<_> = scalars(values).into_iter().filter(is_secret).map(|scalar| scalar.path).collect();
    let Some(first) = secret.first() else { return Ok(()) };
    let name = &stage.name;
    Err(format!(
        "the value of {} looks secret, and would reach the registry: write `{first}: ${{NAME}}` into stages.{name}.fromCi.values \
         (`init --set '{first}=${{NAME}}'`), and store it with `konfidence secrets --stage {name}`; write one that is not \
         secret into the stage's `set`",
        first_of(&secret, MAX_NAMED, ", ")
    )
    .into())
}

/// Checks the values that [`give`] has given to each of the `stages`, as [`refuse_secrets`] does.
///
/// # Errors
/// Those of that function.
pub fn check(config: &Config, stages: &[RenderedStage]) -> Result<(), ApplicationError> {
    stages.iter().try_for_each(|stage| refuse_secrets(&config.stage(&stage.name)?.given, stage))
}

/// Enters each of the `values` of `stage` that has a `${NAME}` into its `fromCi`, and returns a warning for each that it leaves.
///
/// A push has to see an image to pin it, and a host to check it. A script or a config file has variables of its own.
pub fn propose_from_ci(stage: &mut Stage, values: &Value) -> Vec<String> {
    let mut warnings = Vec::new();
    for Scalar { path, key, text } in values.as_object().map(scalars).unwrap_or_default() {
        let is_of_program = text.trim_end().contains('\n') || ["args", "command"].contains(&key.as_str());
        if pieces(&text).is_none() || is_of_program || stage.secrets.contains_key(&path) {
            continue;
        }
        let lower = path.to_lowercase();
        let is_visible =
            lower.contains("ingress") || ["image", "tag", "repository"].iter().any(|end| lower.ends_with(end));
        if is_visible && !guess::is_key_of_secret(&key) {
            warnings
                .push(format!("nothing fills in the value {path}: give it with `push --set-string \"{path}={text}\"`"));
            continue;
        }
        stage.set = without(&stage.set, &path);
        stage.from_ci.values.insert(path, text);
    }
    warnings
}

/// Returns `values` without the one at `path`, and without the maps that this leaves empty.
fn without(values: &Map<String, Value>, path: &str) -> Map<String, Value> {
    let mut kept = json!({});
    let all = Value::Object(values.clone());
    for (keys, value) in leaves(&all).into_iter().filter(|(keys, _)| path_of(keys) != path) {
        set(&mut kept, &keys, value.clone());
    }
    kept.as_object().cloned().unwrap_or_default()
}

/// Takes the values that change nothing in the rendered `stages` out of `fromCi`, because a push would refuse them.
pub fn drop_idle_proposals(config: &mut Config, stages: &[RenderedStage]) {
    for ((_, entry), stage) in config.stages.iter_mut().zip(stages) {
        entry.from_ci.values.retain(|path, _| !stage.idle_secrets.contains(path));
    }
}
