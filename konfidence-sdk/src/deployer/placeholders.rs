//! The placeholders of a template, and their values for one VectorDeployment (R81, R89).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_types::delivery::VectorDeployment;
use konfidence_types::deployer::DeployerReason::{ComponentNotFound, InvalidVector};
use konfidence_types::deployer::Workload;
use kube::core::ResourceExt;
use serde_json::Value;

use super::load::Verdict;
use crate::condition::foreign;
use crate::naming::split_vector_id;
use crate::registry::vector::Component;

/// What a placeholder `${component.NAME.FIELD}` can ask for.
const FIELDS: [&str; 3] = ["repository", "version", "digest"];

/// The values of placeholders, by the text between `${` and `}`.
pub(super) struct Placeholders(BTreeMap<String, String>);

impl Placeholders {
    /// Returns the values of `deployment`, or why its vector is invalid.
    pub(super) fn of(deployment: &VectorDeployment) -> Result<Self, String> {
        let (id, namespace) = (deployment.name_any(), deployment.namespace().unwrap_or_default());
        let (stage, hash) = split_vector_id(&id).unwrap_or_default();
        let vector = &deployment.spec.vector;
        let (repository, version) = split(vector).map_err(|why| format!("the vector {} {why}", foreign(vector)))?;
        let values = [
            ("id", &*id),
            ("hash", hash),
            ("stage", stage),
            ("namespace", &*namespace),
            ("repository", repository),
            ("version", version),
        ];
        Ok(Self(values.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()))
    }

    /// Returns the values of the components with these names.
    pub(super) fn of_components(names: &BTreeSet<String>, components: &[Component]) -> Result<Self, Verdict> {
        let mut values = BTreeMap::new();
        for name in names {
            let Some(component) = components.iter().find(|component| component.name == *name) else {
                let remedy = "add it to the VectorTemplate, or choose another template";
                return Err((ComponentNotFound, format!("the vector has no component {}; {remedy}", foreign(name))));
            };
            let repository = component.repository.as_ref().map(ToString::to_string).unwrap_or_default();
            for (field, value) in
                FIELDS.into_iter().zip([repository, component.version.clone(), component.digest.to_string()])
            {
                check(&value).map_err(|why| {
                    (InvalidVector, format!("the {field} of the component {name} {why}; promote another vector"))
                })?;
                values.insert(format!("component.{name}.{field}"), value);
            }
        }
        Ok(Self(values))
    }

    /// Replaces the placeholders in an object whose shape has been checked.
    pub(super) fn fill_object(&self, object: &Workload) -> Workload {
        let filled = serde_json::to_value(object).and_then(|object| serde_json::from_value(self.fill(&object)));
        // Only strings change, so it always parses again.
        filled.unwrap_or_else(|_| object.clone())
    }

    /// Replaces the placeholders in all string values. It works on parsed objects, so no value can change their structure.
    pub(super) fn fill(&self, value: &Value) -> Value {
        match value {
            Value::String(text) => self.fill_text(text).into(),
            Value::Array(items) => items.iter().map(|item| self.fill(item)).collect(),
            Value::Object(fields) => fields.iter().map(|(name, field)| (name.clone(), self.fill(field))).collect(),
            other => other.clone(),
        }
    }

    fn fill_text(&self, text: &str) -> String {
        let mut pieces = text.split("${");
        let mut filled = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            match piece.split_once('}').and_then(|(name, rest)| Some([&**self.0.get(name)?, rest])) {
                Some(replaced) => filled.extend(replaced),
                // Flux has variables of the same form.
                None => filled.extend(["${", piece]),
            }
        }
        filled
    }
}

/// Adds the components that placeholders in `value` name to `names`.
pub(super) fn find_components(value: &Value, names: &mut BTreeSet<String>) {
    match value {
        Value::String(text) => {
            let placeholders = text.split("${").skip(1).filter_map(|piece| Some(piece.split_once('}')?.0));
            let found = placeholders.filter_map(|placeholder| placeholder.strip_prefix("component.")?.rsplit_once('.'));
            names.extend(found.filter(|(_, field)| FIELDS.contains(field)).map(|(name, _)| name.to_owned()));
        }
        Value::Array(items) => items.iter().for_each(|item| find_components(item, names)),
        Value::Object(fields) => fields.values().for_each(|field| find_components(field, names)),
        _ => {}
    }
}

/// Fails unless `value` is safe in any string of a template, which may itself be YAML or a list of Helm values (R82).
fn check(value: &str) -> Result<(), String> {
    match value.chars().find(|it| !it.is_ascii_alphanumeric() && !"._:/+-".contains(*it)) {
        Some(character) => Err(format!("has the character {character:?}, and may only have A-Z, a-z, 0-9 and ._:/+-")),
        None => Ok(()),
    }
}

/// Returns the repository and the version of a vector.
fn split(vector: &str) -> Result<(&str, &str), String> {
    check(vector)?;
    let scheme = vector.split_once("://").filter(|(scheme, _)| !scheme.contains(['/', ':']));
    let parts = scheme.map_or(vector, |(_, rest)| rest).rsplit_once(':');
    // In `host:5000/shop` the colon is that of a port.
    let parts =
        parts.filter(|(repository, version)| !repository.is_empty() && !version.is_empty() && !version.contains('/'));
    parts.ok_or_else(|| "does not have the form REPOSITORY:VERSION".into())
}
