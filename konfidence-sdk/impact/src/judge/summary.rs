//! What changes in an object, in a few words (F29). It names images, counts and keys, and no other value.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::object::json::fields;
use crate::object::view::ContainerSpec;
use crate::object::{Kind, Object, covers, differs};
use crate::rules::Names;

/// One part of an object that the summary names.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Part<'a> {
    /// Of the container with this name.
    Image(&'a str),
    Replicas,
    Variable(&'a str, &'a str),
    Key(&'a str),
    /// Any other field, with the name of its container or its parent.
    Field(&'a str, &'a str),
}

/// Returns the changes from `before` to `after`. If `before` is live, `applied` shows which of them undo an edit by hand.
pub fn describe(before: &Object, after: &Object, applied: Option<&Object>) -> Vec<String> {
    let [old, new, applied] = [Some(before), Some(after), applied].map(|side| side.map(parts).unwrap_or_default());
    let mut changes = Vec::new();
    let mut lists = BTreeMap::<_, BTreeSet<_>>::new();
    for part in old.keys().chain(new.keys().filter(|part| !old.contains_key(part))) {
        let [from, to] = [&old, &new].map(|side| side.get(part).copied().unwrap_or_default());
        if !differs(before, from, to) {
            continue;
        }
        let is_undone = match applied.get(part) {
            Some(written) => !covers(from, written, matches!(part, Part::Field("resources", _))),
            None => !applied.is_empty() && to.is_null() && matches!(part, Part::Variable(..) | Part::Key(_)),
        };
        let note = if is_undone { " (undoes a manual edit)" } else { "" };
        let sign = if from.is_null() {
            '+'
        } else if to.is_null() {
            '-'
        } else {
            '~'
        };
        let shown = |value: &Value| {
            value.as_str().map_or_else(|| value.as_i64().map_or("none".into(), |count| count.to_string()), short)
        };
        match part {
            Part::Image(_) => changes.push(format!("image {} → {}{note}", shown(from), shown(to))),
            Part::Replicas => changes.push(format!("replicas {} → {}{note}", shown(from), shown(to))),
            Part::Variable(name, _) => _ = lists.entry((0, "env ", note)).or_default().insert(format!("{sign}{name}")),
            // A key without a value may be the tail of a secret with a comma.
            Part::Key(name) if [from, to].iter().any(|value| value.as_str() > Some("")) => {
                _ = lists.entry((1, "keys ", note)).or_default().insert(format!("{sign}{name}"));
            }
            Part::Key(_) => {}
            Part::Field(name, _) => _ = lists.entry((2, "", note)).or_default().insert((*name).to_owned()),
        }
    }
    changes.dedup();
    changes.extend(lists.into_iter().map(|((_, label, note), names)| format!("{label}{}{note}", Names::of(names))));
    changes
}

/// Returns a line for each of the first `limit` objects, with its sign and its changes, and one that counts the others.
pub fn table(mut rows: impl ExactSizeIterator<Item = (char, String, String)>, limit: usize) -> Vec<String> {
    let first: Vec<_> = rows.by_ref().take(limit).collect();
    let width = first
        .iter()
        .filter(|(.., changes)| !changes.is_empty())
        .map(|(_, object, _)| object.len().min(50))
        .max()
        .unwrap_or(0);
    let lines =
        first.iter().map(|(sign, object, changes)| format!("{sign} {object:width$}   {changes}").trim_end().to_owned());
    lines.chain((rows.len() > 0).then(|| format!("  and {} more", rows.len()))).collect()
}

/// Shortens the digest of an image.
fn short(image: &str) -> String {
    image.split_once("@sha256:").map_or_else(|| image.into(), |(name, digest)| format!("{name}@{digest:.7}"))
}

fn parts(object: &Object) -> BTreeMap<Part<'_>, &Value> {
    let mut parts = BTreeMap::new();
    let pod = object.template().pod();
    let has_pods = !pod.containers().is_empty();
    for ((group, name), value) in object.content() {
        match (group, name) {
            ("", "data" | "stringData" | "binaryData") if matches!(object.kind, Kind::ConfigMap | Kind::Secret) => {
                parts.extend(fields(value).map(|(key, value)| (Part::Key(key), value)));
            }
            ("", "spec") => parts.extend(fields(value).filter_map(|(name, value)| match name.as_str() {
                "replicas" if value.is_number() => Some((Part::Replicas, value)),
                "template" | "jobTemplate" | "containers" if has_pods => None,
                _ => Some((Part::Field(name, "spec"), value)),
            })),
            ("", _) => _ = parts.insert(Part::Field(name, ""), value),
            _ => _ = parts.insert(Part::Field(group, name), value),
        }
    }
    if has_pods {
        let metadata = object.template().metadata();
        parts.extend([
            (Part::Field("pod labels", ""), metadata.labels().0),
            (Part::Field("pod annotations", ""), metadata.annotations().0),
        ]);
        parts.extend(
            fields(pod.0)
                .filter(|(name, _)| !name.ends_with("ontainers"))
                .map(|(name, value)| (Part::Field(name, ""), value)),
        );
        parts.extend(pod.containers().chain(pod.init_containers()).flat_map(parts_of_container));
    }
    parts
}

fn parts_of_container(container: ContainerSpec<'_>) -> impl Iterator<Item = (Part<'_>, &Value)> {
    let own = fields(container.0).filter_map(move |(name, value)| match name.as_str() {
        "name" | "env" => None,
        "image" => Some((Part::Image(container.name()), value)),
        _ => Some((Part::Field(name, container.name()), value)),
    });
    own.chain(container.env().map(move |variable| (Part::Variable(variable.name(), container.name()), variable.0)))
}
