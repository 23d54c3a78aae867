//! The placeholders of a template, and their values for one VectorDeployment (R81, R89).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::condition::foreign;
use konfidence_sdk_core::deployers::Verdict;
use konfidence_sdk_core::registry::vector::{Config, Content};
use konfidence_sdk_core::release::ids::split_vector_id;
use konfidence_types::delivery::VectorDeployment;
use konfidence_types::deployer::DeployerReason::{ComponentNotFound, InvalidVector};
use konfidence_types::deployer::Workload;
use kube::core::ResourceExt;
use serde_json::{Value, json};

/// What a placeholder `${component.NAME.FIELD}` can ask for.
const FIELDS: [&str; 3] = ["repository", "version", "digest"];
/// The vector's config as JSON. Tenants choose its characters, so it can only be a whole string value.
const CONFIG: &str = "vector.config";
/// The same as a quoted string, which is safe inside a value that is itself YAML, such as a patch.
const QUOTED_CONFIG: &str = "vector.config.quoted";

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

    /// Returns the values that come from the content of a vector.
    pub(super) fn of_content(needs: &Needs, content: &Content) -> Result<Self, Verdict> {
        let config = plain_json(content.config.as_ref().map_or(&json!({}), Config::value));
        let mut values = BTreeMap::from([(QUOTED_CONFIG.into(), json!(config).to_string()), (CONFIG.into(), config)]);
        for name in &needs.components {
            let Some(component) = content.component(name) else {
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

/// The parts of a vector's content that objects name.
#[derive(Default)]
pub(super) struct Needs {
    components: BTreeSet<String>,
    config: bool,
}

impl Needs {
    pub(super) fn of<'a>(objects: impl IntoIterator<Item = &'a Workload>) -> Self {
        let mut needs = Self::default();
        for object in objects {
            let object = serde_json::to_value(object).unwrap_or_default();
            for placeholder in strings(&object).into_iter().flat_map(placeholders_in) {
                let component = placeholder.strip_prefix("component.").and_then(|rest| rest.rsplit_once('.'));
                needs
                    .components
                    .extend(component.filter(|(_, field)| FIELDS.contains(field)).map(|(name, _)| name.into()));
                needs.config |= [CONFIG, QUOTED_CONFIG].contains(&placeholder);
            }
        }
        needs
    }

    pub(super) fn is_nothing(&self) -> bool {
        self.components.is_empty() && !self.config
    }
}

/// Fails if an object of a template has the unquoted config inside a longer string.
pub(super) fn check_places(object: &Value) -> Result<(), String> {
    let whole = format!("${{{CONFIG}}}");
    if strings(object).into_iter().any(|text| text != whole && text.contains(&whole)) {
        return Err(format!("has {whole} inside a longer string, where it needs ${{{QUOTED_CONFIG}}}"));
    }
    Ok(())
}

fn strings(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text],
        Value::Array(items) => items.iter().flat_map(strings).collect(),
        Value::Object(fields) => fields.values().flat_map(strings).collect(),
        _ => Vec::new(),
    }
}

fn placeholders_in(text: &str) -> impl Iterator<Item = &str> {
    text.split("${").skip(1).filter_map(|piece| Some(piece.split_once('}')?.0))
}

/// Returns JSON in printable ASCII without `$`, which no reader of YAML and no substitution of Flux changes.
fn plain_json(value: &Value) -> String {
    let escape = |unit: u16| match u8::try_from(unit) {
        Ok(byte @ b' '..=b'~') if byte != b'$' => char::from(byte).to_string(),
        _ => format!("\\u{unit:04x}"),
    };
    value.to_string().encode_utf16().map(escape).collect()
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
