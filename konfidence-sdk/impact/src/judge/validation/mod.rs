//! What a server would find invalid, without asking one (F24). Only faults that the earlier object does not have are reported.
//!
//! `structure` walks an object along its schema, and `checks` has what the server demands of its own kinds beyond that.

mod checks;
mod structure;
pub(super) mod syntax;

use std::cell::OnceCell;
use std::collections::BTreeMap;

use jsonschema::error::ValidationErrorKind;
use jsonschema::{Draft, Validator};
use serde::Deserialize;
use serde_json::Value;

use self::structure::{Fault, Walk, Weight, is_placeholder};
use super::Effect::{Breaks, MayFail, Refused};
use super::{Comparison, Report};
use crate::appliers::Merge;
use crate::object::json::{fields, items, pointer_of, spelling, text};
use crate::object::view::Definition;
use crate::object::{Object, Type};
use crate::predict::printable;
use crate::read::openapi::{Document, SHIPPED_MINOR, Schema};
use crate::rules;

/// The schemas that are known beside those of Kubernetes' own kinds.
#[derive(Default)]
pub(super) struct Schemas<'a> {
    /// By their kind and version.
    custom: BTreeMap<(Type<'a>, &'a str), Custom<'a>>,
    /// The cluster's minor version of Kubernetes.
    pub(super) minor: Option<u32>,
}

/// One version of a CRD. It is compiled when an object needs it.
struct Custom<'a> {
    json: &'a Value,
    compiled: OnceCell<(Schema, Option<Validator>)>,
}

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    let schemas = &comparison.surroundings.schemas;
    for (running, wanted) in comparison.changed().filter(|(_, wanted)| !wanted.is_complete() && !wanted.is_encrypted())
    {
        let [earlier, repeated] =
            [running, Some(wanted)].map(|object| object?.source.as_ref()?.repeated_key(wanted.key()));
        if let Some(field) =
            repeated.filter(|field| earlier.as_ref() != Some(field)).map(|field| printable(&field, wanted.json()))
        {
            let (effect, fact) = if ["apiVersion", "kind"].contains(&&*field)
                && !wanted.json()["spec"].is_null()
                && running.is_some_and(|it| it.json()["spec"].is_null())
            {
                (Breaks, rules::documents_merged())
            } else {
                (MayFail, rules::key_twice(&field))
            };
            report.add(effect, wanted, &field, fact);
        }
        let Some(faults) = schemas.faults_of(wanted) else {
            report.without_schema.insert(wanted.kind_name().to_owned());
            continue;
        };
        let known =
            running.filter(|_| !faults.is_empty()).and_then(|running| schemas.faults_of(running)).unwrap_or_default();
        for Fault { field, fact, weight } in
            faults.into_iter().filter(|fault| !known.iter().any(|known| known.is_like(fault)))
        {
            let is_certain = match weight {
                Weight::Certain => true,
                Weight::Doubtful => false,
                Weight::UnknownKind => {
                    schemas.minor == Some(SHIPPED_MINOR)
                        && !wanted.api_version().contains("alpha")
                        && !wanted.api_version().contains(".k8s.io/v1beta")
                }
                Weight::RepeatedEntry
                    if matches!(comparison.release.applier.write(wanted).merge, Merge::OnServer { .. }) =>
                {
                    true
                }
                Weight::RepeatedEntry => continue,
                Weight::Missing => running
                    .is_some_and(|running| !running.is_live() && running.json().pointer(&pointer_of(&field)).is_some()),
                Weight::UnknownValue => schemas.minor <= Some(SHIPPED_MINOR),
                Weight::UnknownField => {
                    schemas.minor.is_some_and(|minor| minor <= SHIPPED_MINOR)
                        && comparison.release.applier.refuses_unknown_fields(wanted)
                }
            };
            // D72 says what Konfidence's deployer refuses.
            let effect = if is_certain && !comparison.is_protected() { Refused } else { MayFail };
            report.add(effect, wanted, &printable(&field, wanted.json()), fact);
        }
    }
}

impl<'a> Schemas<'a> {
    pub(super) fn add(&mut self, crd: &'a Object) {
        for version in items(&crd.json()["spec"]["versions"]) {
            if let Some(json) = version["schema"].get("openAPIV3Schema") {
                self.custom.insert(
                    (crd.spec::<Definition<'a>>().defined(), text(&version["name"])),
                    Custom { json, compiled: OnceCell::new() },
                );
            }
        }
    }

    /// Returns `None` if its kind has no schema.
    fn faults_of(&self, object: &'a Object) -> Option<Vec<Fault>> {
        let shipped = Document::shipped();
        let mut walk = Walk::new(object);
        if let Some(schema) = shipped.of(object) {
            walk.object(schema);
        } else if shipped.has_group(object.type_().group) || !object.group().contains('.') {
            walk.add(
                "apiVersion",
                Weight::UnknownKind,
                rules::no_such_kind(object.api_version(), format!("1.{SHIPPED_MINOR}")),
            );
        } else {
            let Some(custom) = self.custom.get(&(object.type_(), object.api_version().rsplit('/').next()?)) else {
                let versions: Vec<_> = self
                    .custom
                    .keys()
                    .filter(|(type_, _)| *type_ == object.type_())
                    .map(|(_, version)| *version)
                    .collect();
                walk.add("apiVersion", Weight::Doubtful, rules::not_one_of("apiVersion", versions.join(", ")));
                return (!versions.is_empty()).then_some(walk.faults);
            };
            let (schema, validator) = custom.compiled.get_or_init(|| {
                let options = jsonschema::options().with_draft(Draft::Draft4).should_validate_formats(false);
                (Schema::deserialize(custom.json).unwrap_or_default(), options.build(custom.json).ok())
            });
            walk.object(shipped.around(schema));
            let mut stored = object.json().clone();
            fill_in(&mut stored, custom.json);
            walk.faults.extend(
                validator
                    .iter()
                    .flat_map(|validator| validator.iter_errors(&stored))
                    .filter_map(|error| fault_of(&error, custom.json)),
            );
        }
        Some(walk.faults)
    }
}

/// Drops each `null` and sets each default, as the server does before it validates a custom resource.
fn fill_in(value: &mut Value, schema: &Value) {
    match value {
        Value::Object(members) => {
            members.retain(|_, member| !member.is_null());
            for (name, default) in
                fields(&schema["properties"]).filter_map(|(name, field)| Some((name, field.get("default")?)))
            {
                members.entry(name).or_insert_with(|| default.clone());
            }
            for (name, member) in members {
                fill_in(member, schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]));
            }
        }
        Value::Array(all) => all.iter_mut().for_each(|item| fill_in(item, &schema["items"])),
        _ => {}
    }
}

fn fault_of(error: &jsonschema::ValidationError<'_>, schema: &Value) -> Option<Fault> {
    let steps: Vec<_> = error.instance_path().as_str().split('/').skip(1).map(|step| step.replace("~1", "/")).collect();
    if steps.first().is_some_and(|first| first == "status") || is_placeholder(error.instance()) {
        return None;
    }
    let is_index = |step: &&String| step.parse::<usize>().is_ok();
    let path: String =
        steps.iter().flat_map(|step| if is_index(&step) { ["[", step, "]"] } else { [".", step, ""] }).collect();
    let name = steps.iter().rfind(|step| !is_index(step)).map_or("spec", String::as_str);
    let (weight, fact) = match error.kind() {
        // The walk has found these.
        ValidationErrorKind::Type { .. }
        | ValidationErrorKind::Enum { .. }
        | ValidationErrorKind::AdditionalProperties { .. } => return None,
        // An operator's webhook may fill it in.
        ValidationErrorKind::Required { property } => (Weight::Doubtful, rules::required(spelling(property))),
        _ => {
            let keyword = error.schema_path().as_str().rsplit('/').next()?;
            let bound =
                schema.pointer(error.schema_path().as_str()).filter(|bound| bound.is_number() || bound.is_string());
            (
                if keyword.ends_with("Of") { Weight::Doubtful } else { Weight::Certain },
                rules::violates(name, bound.map_or(keyword.into(), |bound| format!("{keyword}: {}", spelling(bound)))),
            )
        }
    };
    Some(Fault { field: path.trim_start_matches('.').into(), fact, weight })
}
