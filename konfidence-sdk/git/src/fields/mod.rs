//! The fields that hold a stage's versions: how they are read, and the edit that changes nothing else (V3 to V5).

mod aliases;
pub(crate) mod digests;
pub(crate) mod discover;
pub(crate) mod form;
mod locate;
mod marks;
pub(crate) mod owners;
pub(crate) mod parsed;
pub(crate) mod path;
pub(crate) mod patterns;
pub(crate) mod pins;
pub(crate) mod repository;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

pub(crate) use aliases::OwnKeys;
pub(crate) use form::{Form, is_chart, is_git_ref, is_listed_chart, is_pinned};
use konfidence_sdk_base::located::{self, Content, Node};
use konfidence_sdk_core::release::named::is_same_version;
use konfidence_types::git::{GitField, GitTarget};
use locate::locate;
pub(crate) use locate::without_updaters;
use path::Segment;
use serde_json::Value;

use crate::Files;
use crate::fault::Fault;
use crate::versions::{ExactVersions, Version};

/// The text of each field, by its [`key`].
pub(crate) type Values = BTreeMap<String, String>;

/// Returns what identifies a field in a record.
pub(crate) fn key(field: &GitField) -> String {
    let parts = [
        Some(&field.file),
        field.document.as_ref(),
        field.path.as_ref().or(Some(&field.component)),
        field.value.as_ref(),
    ];
    parts.into_iter().flatten().map(String::as_str).collect::<Vec<_>>().join(" ")
}

/// Returns whether two fields of one branch may name the same value, however their paths are spelt.
pub(crate) fn is_same_place(one: &GitField, other: &GitField) -> bool {
    if one.file != other.file {
        return false;
    }
    let is_same_path = match (&one.path, &other.path) {
        (Some(one), Some(other)) => path::parse(one) == path::parse(other),
        (None, None) => one.component == other.component && form::is_only_digest(one) == form::is_only_digest(other),
        _ => false,
    };
    let documents = one.document.as_ref().zip(other.document.as_ref());
    let is_other_item = is_git_ref(one) && is_git_ref(other) && one.value != other.value;
    is_same_path && !is_other_item && documents.is_none_or(|(one, other)| one == other)
}

/// Returns whether a field with a path and one with a mark name the same value in `text`.
pub(crate) fn is_marked_place(one: &GitField, other: &GitField, text: &str) -> bool {
    let end = |field| locate(field, text).ok().map(|place| place.span.end);
    one.file == other.file && one.path.is_some() != other.path.is_some() && end(one).is_some() && end(one) == end(other)
}

/// Returns what a live object has at the field's path, if that has the field's form. `spec` is the object's spec.
pub(crate) fn value_in_spec(field: &GitField, spec: &Value) -> Option<String> {
    let path = field.path.as_ref()?.strip_prefix("spec.")?;
    // An Application gets its spec from the template of its ApplicationSet.
    let segments = path::parse(path.strip_prefix("template.spec.").unwrap_or(path))?;
    let value = segments.iter().try_fold(spec, |value, segment| match segment {
        Segment::Key(key) => value.get(key),
        Segment::Element(key, wanted) => value.as_array()?.iter().find(|element| element[key] == *wanted),
        Segment::Index(index) => value.get(index),
    })?;
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Some(text[Form::of(field).ok()?.find(&text)?].to_owned())
}

/// The files that list a chart's dependencies, each with its lock file. The second is that of `apiVersion: v1`.
const LOCK_FILES: [(&str, &str); 2] = [("Chart.yaml", "Chart.lock"), ("requirements.yaml", "requirements.lock")];

pub(crate) fn is_lock_file(file: &str) -> bool {
    LOCK_FILES.iter().any(|(_, lock)| file.ends_with(lock))
}

/// Returns the lock file and the folder of vendored charts, if `file` lists a chart's dependencies.
pub(crate) fn chart_pins(file: &str) -> Option<[String; 2]> {
    let (folder, lock) = LOCK_FILES.iter().find_map(|(list, lock)| Some((file.strip_suffix(list)?, *lock)))?;
    Some([lock, "charts"].map(|name| format!("{folder}{name}")))
}

/// Returns those if the field may be a dependency. A mark may be on any line of the file.
fn neighbours(field: &GitField) -> Option<[String; 2]> {
    if field.path.as_ref().is_none_or(|path| path.starts_with("dependencies")) { chart_pins(&field.file) } else { None }
}

/// Returns the name of the dependency whose version is at `offset`. Its vendored copy has that name, whatever its alias is.
fn dependency_at(text: &str, offset: usize) -> Option<String> {
    let documents = parsed::documents(text).ok()?;
    let mut dependencies = documents.first()?.get("dependencies")?.items().iter();
    let own = dependencies.find(|it| it.get("version").is_some_and(|version| version.span.contains(&offset)))?;
    Some(own.get("name")?.text()?.into())
}

/// Returns the paths that [`read`] needs.
pub(crate) fn paths(fields: &[GitField]) -> Vec<String> {
    let files = fields.iter().map(|field| field.file.clone());
    files.chain(fields.iter().filter_map(neighbours).flatten()).collect::<BTreeSet<_>>().into_iter().collect()
}

fn text_of<'a>(field: &GitField, files: &'a Files) -> Result<&'a str, Fault> {
    files.get(&field.file).map(String::as_str).ok_or_else(|| Fault::NoFile(field.file.clone()))
}

/// Returns the value of each field, or why one cannot be used.
pub(crate) fn read(fields: &[GitField], files: &Files) -> Result<Values, Fault> {
    Ok(read_marked(fields, files, false)?.0)
}

/// Returns the same, and whether a field is marked for another updater. Only the first stage of an app may be (V31).
pub(crate) fn read_target(target: &GitTarget, files: &Files) -> Result<(Values, bool), Fault> {
    let read = read_despite_pins(target, files)?;
    pins::refuse(&target.fields, files)?;
    Ok(read)
}

/// Returns the same, even if a digest, a lock file or a vendored chart would outweigh a new value.
pub(crate) fn read_despite_pins(target: &GitTarget, files: &Files) -> Result<(Values, bool), Fault> {
    read_values(&target.fields, files, target.app.as_ref().is_some_and(|app| app.source.is_none()))
}

/// Returns whether a comment marks `field` for another updater.
pub(crate) fn is_marked(field: &GitField, files: &Files) -> bool {
    text_of(field, files).and_then(|text| locate(field, text)).is_ok_and(|place| place.is_marked)
}

pub(crate) fn read_marked(fields: &[GitField], files: &Files, allows_updaters: bool) -> Result<(Values, bool), Fault> {
    let read = read_values(fields, files, allows_updaters)?;
    pins::refuse(fields, files)?;
    Ok(read)
}

fn read_values(fields: &[GitField], files: &Files, allows_updaters: bool) -> Result<(Values, bool), Fault> {
    let mut has_updater = false;
    let mut values = Values::new();
    let mut taken = BTreeSet::new();
    for field in fields {
        let text = text_of(field, files)?;
        let place = locate(field, text)?;
        let refusal = |why: &str| Err(Fault::at(&field.file, place.line, why));
        has_updater |= place.is_marked;
        if place.is_marked && !allows_updaters {
            return refusal(
                "a comment marks this version for another update tool (Flux image automation or Renovate); \
                 remove the comment so that only Konfidence changes the version",
            );
        }
        if !taken.insert((&field.file, place.span.start)) {
            return refusal(
                "two fields point to the same value in this file; give each field and each stage a separate value",
            );
        }
        values.insert(key(field), text[place.span].to_owned());
    }
    Ok((values, has_updater))
}

/// Returns whether the digest at `offset` in the file of `tag` is a field of the same component.
fn has_field(fields: &[GitField], tag: &GitField, text: &str, offset: usize) -> bool {
    if text[offset..].starts_with('*') {
        return is_pinned(fields, &tag.component);
    }
    let mut own = fields.iter().filter(|field| field.component == tag.component && field.file == tag.file);
    // The form of a field may leave `sha256:` out.
    let offset = offset + if text[offset..].starts_with("sha256:") { "sha256:".len() } else { 0 };
    own.any(|field| locate(field, text).is_ok_and(|place| place.span.contains(&offset)))
}

/// Returns the value of one field, if it can be found.
pub(crate) fn value_in(field: &GitField, files: &Files) -> Option<String> {
    let text = text_of(field, files).ok()?;
    Some(text[locate(field, text).ok()?.span].to_owned())
}

/// Returns the versions in an earlier revision of the files. A component that cannot be read there is left out.
pub(crate) fn versions_in(fields: &[GitField], files: &Files) -> ExactVersions {
    let values: Values = fields.iter().filter_map(|field| Some((key(field), value_in(field, files)?))).collect();
    let names = fields.iter().map(|field| &field.component);
    let is_whole = |name: &&String| fields.iter().all(|it| it.component != **name || values.contains_key(&key(it)));
    names.filter(is_whole).filter_map(|name| Some((name.clone(), version_of(fields, name, &values)?))).collect()
}

/// Returns the `text` of a file with one word in place of each version, so that only its other changes show.
pub(crate) fn without_versions(fields: &[GitField], file: &str, text: &str) -> String {
    let mut text = text.to_owned();
    for field in fields.iter().filter(|field| field.file == file) {
        if let Ok(place) = locate(field, &text) {
            text.replace_range(place.span, "VERSION");
        }
    }
    text
}

/// Returns the files that hold the fields.
pub(crate) fn files(fields: &[GitField]) -> Vec<String> {
    Vec::from_iter(fields.iter().map(|field| field.file.clone()).collect::<BTreeSet<_>>())
}

/// Returns the files that change if the fields get these values.
pub(crate) fn write(fields: &[GitField], files: &Files, values: &Values) -> Result<Files, Fault> {
    let mut changed = Files::new();
    for field in fields {
        let before = text_of(field, &changed).or_else(|_| text_of(field, files))?;
        let place = locate(field, before)?;
        let present = &before[place.span.clone()];
        let Some(value) = values.get(&key(field)).filter(|value| !is_same_value(field, value, present)) else {
            continue;
        };
        let quote = if place.is_bare && form::needs_quotes(value) { "\"" } else { "" };
        let after = [&before[..place.span.start], quote, value, quote, &before[place.span.end..]].concat();
        let has_value = locate(field, &after).is_ok_and(|place| after[place.span] == *value);
        if !has_value || (field.path.is_some() && !differs_in_one_scalar(before, &after)) {
            return Err(Fault::at(
                &field.file,
                place.line,
                format!(
                    "writing {value:?} here would change more of the YAML than this one value; \
                     put the current value in quotes"
                ),
            ));
        }
        changed.insert(field.file.clone(), after);
    }
    Ok(changed)
}

fn differs_in_one_scalar(before: &str, after: &str) -> bool {
    fn count(before: &[Node], after: &[Node]) -> Option<usize> {
        let pairs = before.iter().zip(after).map(|(old, new)| match (&old.content, &new.content) {
            (Content::Scalar(old, _), Content::Scalar(new, _)) => Some(usize::from(old != new)),
            (Content::List(old), Content::List(new)) | (Content::Map(old), Content::Map(new)) => count(old, new),
            (Content::Alias, Content::Alias) => Some(0),
            _ => None,
        });
        pairs.sum::<Option<usize>>().filter(|_| before.len() == after.len())
    }
    let [before, after] = [before, after].map(|text| located::parse(text).unwrap_or_default());
    count(&before, &after) == Some(1)
}

/// Returns the values for `versions`. A vector from before a component was added has none for that one's fields.
pub(crate) fn render(fields: &[GitField], versions: &ExactVersions) -> Result<Values, Fault> {
    let named = fields.iter().filter_map(|field| Some((field, versions.get(&field.component)?)));
    let values = named
        .map(|(field, version)| Ok((key(field), Form::of(field)?.render(version)?)))
        .collect::<Result<Values, Fault>>()?;
    if values.is_empty() {
        return Err(Fault::Versions(
            "none of the vector's components has a field in this stage; promote a vector that belongs to this project"
                .into(),
        ));
    }
    Ok(values)
}

/// Adds a value for each field that `values` lacks, if `versions` has one that fits its form.
pub(crate) fn complete(fields: &[GitField], values: &mut Values, versions: &ExactVersions) {
    for field in fields {
        let rendered = versions.get(&field.component).and_then(|version| Form::of(field).ok()?.render(version).ok());
        if let Some(rendered) = rendered {
            values.entry(key(field)).or_insert(rendered);
        }
    }
}

/// Returns the version of one component in `values`, from the first of its fields that has each part.
pub(crate) fn version_of(fields: &[GitField], component: &str, values: &Values) -> Option<Version> {
    let own = fields.iter().filter(|field| field.component == component);
    let found = own.filter_map(|field| Some(Form::of(field).ok()?.version(values.get(&key(field))?)));
    found.reduce(|known, next| Version {
        tag: if known.tag.is_empty() { next.tag } else { known.tag },
        digest: if known.digest.is_empty() { next.digest } else { known.digest },
    })
}

/// Returns the components whose fields both sides have, with different values.
pub(crate) fn differing_components(fields: &[GitField], one: &Values, other: &Values) -> BTreeSet<String> {
    differing(fields, one, other).into_iter().map(|field| field.component.clone()).collect()
}

/// Returns the versions that `values` stand for, unless two fields of one component disagree.
pub(crate) fn versions(fields: &[GitField], values: &Values) -> Result<ExactVersions, Fault> {
    let mut versions = ExactVersions::new();
    for field in fields {
        let Some(value) = values.get(&key(field)) else { continue };
        let found = Form::of(field)?.version(value);
        let known = versions.entry(field.component.clone()).or_default();
        for (known, found) in [(&mut known.tag, found.tag), (&mut known.digest, found.digest)] {
            if known.is_empty() {
                *known = found;
            } else if !is_same_version(known, &found) {
                return Err(Fault::Versions(format!(
                    "the component {} has the version {found} in {}, but {known} in another of its fields; \
                     set both fields to the same version",
                    field.component, field.file
                )));
            }
        }
    }
    Ok(versions)
}

/// Returns the fields that both sides have, with different values.
pub(crate) fn differing<'a>(fields: &'a [GitField], one: &Values, other: &Values) -> Vec<&'a GitField> {
    let differs = |field: &&GitField| {
        let values = one.get(&key(field)).zip(other.get(&key(field)));
        values.is_some_and(|(one, other)| !is_same_value(field, one, other))
    };
    fields.iter().filter(differs).collect()
}

/// Helm takes `9.0.1_up1` for `9.0.1+up1`.
fn is_same_value(field: &GitField, one: &str, other: &str) -> bool {
    one == other || (is_chart(field) && !is_git_ref(field) && one.replace('_', "+") == other.replace('_', "+"))
}
