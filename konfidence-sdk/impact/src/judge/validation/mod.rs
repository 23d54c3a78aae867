//! What a server would find invalid, without asking one (F24). Only faults that the earlier object does not have are reported.
//!
//! `structure` walks an object along its schema, and `checks` has what the server demands of its own kinds beyond that.

mod checks;
mod structure;
pub(super) mod syntax;

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::LazyLock;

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
    /// By kind, the versions that its CRD serves, and whether that CRD changes.
    served: BTreeMap<Type<'a>, (Vec<&'a str>, bool)>,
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
    find_unserved(comparison, report);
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
        let (faults, has_schema) = schemas.faults_of(wanted);
        report.without_schema.extend((!has_schema).then(|| wanted.kind_name().to_owned()));
        let known =
            running.filter(|_| !faults.is_empty()).map(|running| schemas.faults_of(running).0).unwrap_or_default();
        for fault in faults {
            let alike: Vec<_> = known.iter().filter(|known| known.is_like(&fault)).collect();
            let earlier: Vec<_> = alike.iter().filter_map(|known| Some(known.culprits(running?))).flatten().collect();
            let is_old = !alike.is_empty() && fault.culprits(wanted).iter().all(|culprit| earlier.contains(culprit));
            // No change of an object arrives if its version is not served, however long it has had that.
            if is_old && (fault.field != "apiVersion" || running.is_some_and(Object::is_live)) {
                continue;
            }
            let Fault { field, fact, weight } = fault;
            let is_certain = match weight {
                // The cluster has lived with it, so it may be older or have another CRD.
                _ if is_old || (!alike.is_empty() && schemas.served.contains_key(&wanted.type_())) => false,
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

/// Finds the objects whose CRD does not serve their version, if either of the two changes.
fn find_unserved(comparison: &Comparison<'_>, report: &mut Report) {
    for wanted in comparison.after.all().filter(|wanted| !wanted.is_complete()) {
        let Some((versions, is_changed)) = comparison.surroundings.schemas.served.get(&wanted.type_()) else {
            continue;
        };
        let version = wanted.api_version().rsplit('/').next().unwrap_or_default();
        if !versions.contains(&version)
            && (*is_changed || comparison.before.get(wanted.key()).is_none_or(|running| running.is_changed_by(wanted)))
        {
            // A CRD that is not applied with it may be older than the cluster's.
            let effect = if *is_changed && !comparison.is_protected() { Refused } else { MayFail };
            report.add(effect, wanted, "apiVersion", rules::version_not_served(version));
        }
    }
}

impl<'a> Schemas<'a> {
    pub(super) fn add(&mut self, crd: &'a Object, is_changed: bool) {
        let versions = items(&crd.json()["spec"]["versions"]);
        let served = versions.iter().filter(|version| version["served"] != false).map(|version| text(&version["name"]));
        if !versions.is_empty() {
            self.served.insert(crd.spec::<Definition<'a>>().defined(), (served.collect(), is_changed));
        }
        for version in versions {
            if let Some(json) = version["schema"].get("openAPIV3Schema") {
                self.custom.insert(
                    (crd.spec::<Definition<'a>>().defined(), text(&version["name"])),
                    Custom { json, compiled: OnceCell::new() },
                );
            }
        }
    }

    /// Returns the fields for which a server has refused `before`, and which are valid or gone afterwards.
    pub(super) fn repaired(&self, before: &'a Object, after: Option<&'a Object>) -> Vec<String> {
        let refused = self.faults_of(before).0.into_iter().filter(|fault| matches!(fault.weight, Weight::Certain));
        let stays = |field: &String| {
            after.is_some_and(|after| self.faults_of(after).0.iter().any(|fault| fault.field == *field))
        };
        refused.map(|fault| fault.field).filter(|field| !stays(field)).collect()
    }

    /// Returns its faults, and whether its kind has a schema. Without one, only its metadata is validated.
    fn faults_of(&self, object: &'a Object) -> (Vec<Fault>, bool) {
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
            let Some(custom) =
                self.custom.get(&(object.type_(), object.api_version().rsplit('/').next().unwrap_or_default()))
            else {
                static OPEN: LazyLock<Schema> = LazyLock::new(Schema::default);
                walk.object(shipped.around(&OPEN));
                // The kind may be that of an aggregated API server, which has its own rules for names.
                walk.faults
                    .iter_mut()
                    .filter(|fault| fault.field == "metadata.name")
                    .for_each(|fault| fault.weight = Weight::Doubtful);
                return (walk.faults, self.served.contains_key(&object.type_()));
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
        (walk.faults, true)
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
