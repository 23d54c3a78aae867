//! The values of a command line, and those that a CI job has filled in so far (D220, D221, D225).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::first_of;
use serde_json::{Map, Value, json};

use super::values::{of_stage, set};
use crate::config::{Config, FromCi, Stage, pieces};
use crate::format::SecretKey;
use crate::object::json::{leaves, path_of, spelling, with_positions};
use crate::object::{ApplicationError, Kind, guess};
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
    /// As `fromCi` takes it: with the name of each entry of a list that has one, which outlasts an insertion.
    binding: String,
    /// The name that says what it is: its key, or the name of the variable whose value it is.
    key: String,
    text: String,
}

fn scalars(values: &Map<String, Value>) -> Vec<Scalar> {
    fn visit(value: &Value, path: &str, binding: &str, key: &str, all: &mut Vec<Scalar>) {
        match value {
            Value::Object(members) => {
                for (name, member) in members {
                    let variable = members.get("name").and_then(Value::as_str).filter(|_| name == "value");
                    let step = path_of(&[name]);
                    visit(
                        member,
                        &format!("{path}.{step}"),
                        &format!("{binding}.{step}"),
                        variable.unwrap_or(name),
                        all,
                    );
                }
            }
            Value::Array(items) => {
                let identifies = |name: &&str| {
                    !name.contains([']', '$']) && items.iter().filter(|it| it["name"] == *name).count() == 1
                };
                for (index, item) in items.iter().enumerate() {
                    let entry = item["name"]
                        .as_str()
                        .filter(identifies)
                        .map_or(index.to_string(), |name| format!("name={name}"));
                    visit(item, &format!("{path}[{index}]"), &format!("{binding}[{entry}]"), key, all);
                }
            }
            Value::String(_) | Value::Number(_) => {
                all.push(Scalar { path: path.into(), binding: binding.into(), key: key.into(), text: spelling(value) });
            }
            Value::Bool(_) | Value::Null => {}
        }
    }
    let mut all = Vec::new();
    for (name, value) in values {
        visit(value, &path_of(&[name]), &path_of(&[name]), name, &mut all);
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
    let is_secret = |Scalar { path, key, text, .. }: &Scalar| {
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
    for Scalar { path, binding, key, text } in values.as_object().map(scalars).unwrap_or_default() {
        let is_of_program = text.trim_end().contains('\n') || ["args", "command"].contains(&key.as_str());
        if is_of_program || stage.secrets.contains_key(&path) || stage.secrets.contains_key(&binding) {
            continue;
        }
        if pieces(&text).is_none() {
            warnings.extend(has_bare_variable(&text).then(|| {
                format!("the value {path} has a $NAME without braces, and is deployed as that text: write ${{NAME}} to take it from CI")
            }));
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
        stage.from_ci.values.insert(binding, text);
    }
    warnings
}

/// Returns whether `text` is a `$NAME`, or has one in capitals. Those of nginx and the parts of a password's hash are not.
fn has_bare_variable(text: &str) -> bool {
    text.split('$').skip(1).any(|rest| {
        let name =
            rest.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_').next().unwrap_or_default();
        let is_in_capitals = name.len() > 1 && name == name.to_uppercase();
        name.starts_with(|first: char| first.is_ascii_alphabetic()) && (is_in_capitals || text.len() == name.len() + 1)
    })
}

/// Returns the values that `stage` takes from Secrets, by the paths that they have among its `values` now (D224).
pub(super) fn secrets_among(stage: &Stage, values: &Value) -> Result<BTreeMap<String, SecretKey>, String> {
    let place = |path: &str| {
        with_positions(path, values).ok_or_else(|| {
            format!("{path} needs a list among the values with exactly one entry of that `name`: correct that list, or the stage's `fromCi` or `secrets`")
        })
    };
    let all = values.as_object().map(scalars).unwrap_or_default();
    let bound = &stage.from_ci.values;
    for (path, text) in bound {
        let Some((list, _)) = path.split_once('[') else { continue };
        let position = place(path)?;
        let mut places = all.iter().filter(|it| it.text == *text && it.path.starts_with(&format!("{list}[")));
        let is_unfilled = |it: &&Scalar| [&it.path, &it.binding].iter().all(|path| bound.get(*path) != Some(text));
        if places.clone().all(|it| it.path != position)
            && let Some(moved) = places.find(is_unfilled)
        {
            return Err(format!(
                "`fromCi` fills {path}, but its variable now stands at {}, so another entry would get the secret: write {} \
                 there, and run `konfidence secrets` again",
                moved.path, moved.binding
            ));
        }
    }
    stage.secret_values().into_iter().map(|(path, source)| Ok((place(&path)?, source))).collect()
}

/// Returns a warning if a stage with `fromCi` has gained a `${NAME}` among its `values` that is none of its `secrets`.
pub(super) fn unfilled(stage: &Stage, values: &Value, secrets: &BTreeMap<String, SecretKey>) -> Option<String> {
    let mut proposed = Stage::default();
    propose_from_ci(&mut proposed, Some(values).filter(|_| !stage.from_ci.values.is_empty())?);
    let is_unfilled = |path: &&String| with_positions(path, values).is_some_and(|path| !secrets.contains_key(&path));
    let paths: Vec<_> = proposed.from_ci.values.keys().filter(is_unfilled).collect();
    let remedy = "add that to the stage's `fromCi.values`, unless your program fills it in";
    (!paths.is_empty())
        .then(|| format!("nothing fills in the variable of {}: {remedy}", first_of(paths, MAX_NAMED, ", ")))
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
        let idle: Vec<_> =
            stage.idle_secrets.iter().filter_map(|path| stage.plan.chart.as_ref()?.secrets.get(path)).collect();
        entry.from_ci.values.retain(|path, _| !idle.contains(&&FromCi::place_of(path)));
    }
}
