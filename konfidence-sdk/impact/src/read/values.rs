//! The Helm values that are new or changed, and change nothing (F28). Each is found by one more rendering with another value.

use std::collections::BTreeSet;

use futures::future::{BoxFuture, join_all};
use regex::Regex;
use serde_json::{Value, json};

use super::port::Server;
use super::{ForecastError, Proposal, inventory};
use crate::object::guess::nearest;
use crate::object::json::{decoded, fields, items, leaves, text, value_at};
use crate::object::{Id, Object, covers};

/// Maximum number of further renderings.
const MAX_RENDERINGS: usize = 8;

impl Proposal {
    /// Finds the values of a Helm command that change nothing, by at most eight further renderings.
    ///
    /// `render` runs [`CommandLine::dry_run_with_values`](super::line::CommandLine::dry_run_with_values) with a text as its standard
    /// input, and returns its output unless it fails.
    ///
    /// # Errors
    /// If the server does not answer.
    pub async fn try_values<'a>(
        &mut self,
        server: &dyn Server,
        render: &(dyn Fn(String) -> BoxFuture<'a, Option<String>> + Sync),
    ) -> Result<(), ForecastError> {
        let Some(helm) = &self.helm else { return Ok(()) };
        let earlier = if helm.is_first { Some(Value::Null) } else { inventory::of_release(server, helm).await? };
        let Some(earlier) = earlier else { return Ok(()) };
        let known = known_keys(&self.release["chart"]);
        let mut suspects = suspects(&earlier, &self.release);
        suspects.sort_by_key(|(keys, _)| known.contains(&keys.join(".")));
        if let more @ 1.. = suspects.len().saturating_sub(MAX_RENDERINGS) {
            self.unseen.push(format!(
                "whether {more} further new values have an effect, because at most {MAX_RENDERINGS} are tried"
            ));
            suspects.truncate(MAX_RENDERINGS);
        }
        let mut renderings = Vec::new();
        for (keys, other) in &suspects {
            let mut values = self.release["config"].clone();
            *keys.iter().fold(&mut values, |value, key| {
                if !value.is_object() {
                    *value = json!({});
                }
                &mut value[*key]
            }) = other.clone();
            renderings.push(render(values.to_string()));
        }
        for ((keys, _), output) in suspects.iter().zip(join_all(renderings).await) {
            if output.and_then(|output| super::line::objects_in(&output)).is_some_and(|objects| self.equals(objects)) {
                self.unused_values.push((keys.join("."), suggestion(keys, &known)));
            }
        }
        Ok(())
    }

    /// Returns whether another rendering differs only in what the chart generates.
    fn equals(&self, others: Vec<Object>) -> bool {
        let is_same = |(own, other): (&Object, Object)| match self.generated.get(&Id::of(own, "", false)) {
            Some(masked) => {
                let other = other.normalized();
                covers(masked.json(), other.json(), false) && covers(other.json(), masked.json(), false)
            }
            // A generated name, such as that of a test.
            None => {
                own.json() == other.json()
                    || (own.hook().is_some()
                        && own.name() != other.name()
                        && own.json()["spec"] == other.json()["spec"])
            }
        };
        self.objects.len() == others.len() && self.objects.iter().zip(others).all(is_same)
    }
}

/// Returns the path of each value that is new or changed, with another value for it.
fn suspects<'a>(earlier: &Value, release: &'a Value) -> Vec<(Vec<&'a str>, Value)> {
    let in_force = |release: &Value, keys: &[&str]| {
        value_at(&release["config"], keys).or(value_at(&release["chart"]["values"], keys)).cloned()
    };
    let chart = &release["chart"];
    // An edit of the chart's own values counts only if that is all: a new version of another's chart brings many that are unused.
    let is_same_chart = earlier["chart"]["metadata"]["dependencies"] == chart["metadata"]["dependencies"]
        && templates(&earlier["chart"]).eq(templates(chart));
    let defaults = leaves(&chart["values"])
        .into_iter()
        .filter(|(keys, _)| is_same_chart && value_at(&release["config"], keys).is_none());
    let mut found = Vec::new();
    for (keys, value) in leaves(&release["config"])
        .into_iter()
        .chain(defaults)
        .filter(|(keys, value)| !keys.is_empty() && !value.is_null())
    {
        let old = in_force(earlier, &keys)
            .or_else(|| value_at(&release["config"], &keys).and(value_at(&chart["values"], &keys)).cloned());
        let is_off = |depth: usize| {
            strsim::damerau_levenshtein(keys[depth], "enabled") > 2
                && in_force(release, &[&keys[..depth], &["enabled"]].concat()) == Some(false.into())
        };
        let names = |list: &Value| items(&list["dependencies"]).iter().any(|dependency| dependency["name"] == keys[0]);
        let is_disabled = (1..keys.len()).any(is_off) || (names(&chart["lock"]) && !names(&chart["metadata"]));
        // This spares an ordinary release, which only brings a new tag, any further rendering.
        let appears = value.as_str().is_some_and(|new| {
            old.is_some() && text(&release["manifest"]).contains(new) && !text(&earlier["manifest"]).contains(new)
        });
        if old.as_ref() != Some(value) && !is_disabled && !appears {
            found.push((keys, old.filter(|old| !old.is_null()).unwrap_or_else(|| other_than(value))));
        }
    }
    found
}

fn other_than(value: &Value) -> Value {
    match value {
        Value::Bool(is_on) => (!is_on).into(),
        Value::Number(number) => i64::from(number.as_i64() == Some(0)).into(),
        Value::String(text) => if text.is_empty() { "x" } else { "" }.into(),
        Value::Array(all) if all.is_empty() => json!(["x"]),
        _ => json!([]),
    }
}

fn templates(chart: &Value) -> impl Iterator<Item = &str> {
    items(&chart["templates"]).iter().map(|template| text(&template["data"]))
}

/// Returns the paths that a chart has in its values or its templates.
fn known_keys(chart: &Value) -> BTreeSet<String> {
    let mut known = BTreeSet::new();
    let mut pending = vec![(String::new(), &chart["values"])];
    while let Some((path, value)) = pending.pop() {
        pending.extend(fields(value).map(|(name, below)| (format!("{path}.{name}"), below)));
        known.extend(path.strip_prefix('.').map(str::to_owned));
    }
    if let Ok(usage) = Regex::new(r"\.Values\.([A-Za-z0-9_.]+)") {
        for template in templates(chart).filter_map(decoded) {
            known.extend(usage.captures_iter(&template).map(|found| found[1].to_owned()));
        }
    }
    known
}

/// Returns the key that was probably meant: one with a similar beginning, or one of the same name at another level.
fn suggestion(keys: &[&str], known: &BTreeSet<String>) -> Option<String> {
    let others = || known.iter().map(String::as_str).filter(|other| *other != keys.join("."));
    (1..=keys.len()).rev().filter(|depth| *depth == keys.len() || !known.contains(&keys[..*depth].join("."))).find_map(
        |depth| {
            let path = keys[..depth].join(".");
            let moved = || {
                others()
                    .filter(|other| other.rsplit('.').next() == Some(keys[depth - 1]))
                    .min_by_key(|other| strsim::levenshtein(other, &path))
            };
            let longer = || {
                others().find(|other| strsim::jaro_winkler(other, &path) > 0.88 && other.split('.').count() == depth)
            };
            Some([&[nearest(&path, others()).or_else(moved).or_else(longer)?], &keys[depth..]].concat().join("."))
        },
    )
}
