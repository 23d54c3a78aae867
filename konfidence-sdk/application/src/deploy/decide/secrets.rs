//! The values that a chart generates at each upgrade. A way back restores them, as `helm rollback` does (D167).
//!
//! They are kept in a Secret of the stage's namespace, with one key for each vector.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use konfidence_sdk_core::naming::fnv;
use serde_json::{Map, Value, json};

use super::pass::{Awaiting, Pass};
use crate::deploy::live::{Change, ObjectName, SECRETS};
use crate::deploy::record::Release;
use crate::object::json::{decoded, fields, text};
use crate::object::{GENERATED_VALUES, Object, Ownership, own_name};

/// Number of vectors whose values are kept.
const MAX_SAVED: usize = 10;

fn key(vector: &str) -> String {
    fnv(vector, 12)
}

fn name(pass: &Pass<'_>) -> String {
    own_name(GENERATED_VALUES, Some(pass.landscape()).filter(|landscape| *landscape != pass.namespace()))
}

fn live<'a>(pass: &Pass<'a>, name: &str) -> Option<&'a Object> {
    pass.live_object(&ObjectName::new(SECRETS, name))
}

/// Returns the titles of the Secrets that Helm would fill anew.
pub(super) fn titles(release: &Release) -> impl Iterator<Item = String> {
    release.contents.regenerated.iter().map(|name| format!("Secret {name}"))
}

/// Saves the values of the active vector before another one takes its place.
pub(super) fn save(pass: &mut Pass<'_>) -> Awaiting {
    let installed =
        pass.next.installation().filter(|(it, _)| Some(&it.id) == pass.next.active.as_ref() && it.is_ready());
    let Some((_, active)) = installed.filter(|(_, active)| !active.contents.regenerated.is_empty()) else {
        return Ok(());
    };
    let secrets = active.contents.regenerated.iter().filter_map(|name| live(pass, name));
    let values: Value = secrets.map(|secret| (secret.name(), secret.json()["data"].clone())).collect();

    let saved = live(pass, &name(pass));
    let before = saved.map_or(&Value::Null, |saved| &saved.json()["data"]);
    let recent: Vec<_> =
        pass.next.done.iter().filter(|it| it.has_run).take(MAX_SAVED).map(|it| key(&it.vector)).collect();
    let mut data: Map<_, _> =
        fields(before).filter(|(key, _)| recent.contains(key)).map(|(k, v)| (k.clone(), v.clone())).collect();
    data.insert(key(&active.vector), STANDARD.encode(values.to_string()).into());
    let data = Value::Object(data);
    let new = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name(pass)}, "data": data});
    match saved {
        _ if data == *before => Ok(()),
        Some(saved) => pass.try_change(Change::fill(saved, &data)),
        None => pass.try_change(Change::create(&Object::new(new, ""))),
    }
}

/// Returns each Secret of `release` that can be restored, with the data that it had.
pub(super) fn saved<'a>(pass: &Pass<'a>, release: &Release) -> Vec<(&'a Object, Value)> {
    ablate!(RegeneratesOnReturn => return Vec::new());
    if release.contents.regenerated.is_empty() {
        return Vec::new();
    }
    let saved = live(pass, &name(pass)).and_then(|it| decoded(text(&it.json()["data"][key(&release.vector)])));
    let saved: Value = saved.and_then(|saved| saved.parse().ok()).unwrap_or_default();
    let of_secret = |name: &String| Some((live(pass, name)?, saved.get(name)?.clone()));
    release
        .contents
        .regenerated
        .iter()
        .filter_map(of_secret)
        .filter(|(it, _)| !it.may_be_neighbours(&release.plan))
        .collect()
}

pub(super) fn restore(pass: &mut Pass<'_>, release: &Release) -> Awaiting {
    let changed = saved(pass, release).into_iter().filter(|(secret, data)| secret.json()["data"] != *data);
    let results: Vec<_> = changed.map(|(secret, data)| pass.try_change(Change::fill(secret, &data))).collect();
    results.into_iter().collect()
}
