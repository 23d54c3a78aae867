//! The JSON schema of `konfidence.yaml`, for both ways of deploying (D1, V132).

use konfidence_sdk_git::project::Project;
use konfidence_sdk_git::project::internal::Apps;
use serde_json::{Value, json};

use crate::application::Config;

/// Returns the JSON schema of `konfidence.yaml`.
///
/// The schema covers both forms of the file. A file with the key `git` is validated as a project that is released
/// through git, and any other file as a pushed application.
pub fn file_schema() -> Value {
    // Editors know this draft best.
    let mut generator = schemars::generate::SchemaSettings::draft07().into_generator();
    let with_apps = with_short_forms(Apps::schema(&mut generator).to_value());
    let with_components = with_short_forms(Project::schema(&mut generator).to_value());
    let mut pushed = with_short_forms(generator.into_root_schema_for::<Config>().to_value());
    // An editor offers these two keys before the file has chosen its form.
    let properties = json!({"git": with_apps["properties"]["git"], "apps": with_apps["properties"]["apps"]});
    let mut schema = json!({
        "properties": properties,
        "if": {"required": ["git"]},
        "then": {"if": {"required": ["apps"]}, "then": with_apps, "else": with_components},
    });
    for key in ["$schema", "title", "definitions"] {
        schema[key] = pushed.as_object_mut().and_then(|pushed| pushed.remove(key)).unwrap_or_default();
    }
    schema["else"] = pushed;
    schema
}

/// Adds what the reader accepts in every form: keys that begin with `x-`, and stages as a name or as a list.
fn with_short_forms(mut form: Value) -> Value {
    form["patternProperties"] = json!({"^x-": {"description": "Ignored. It can hold YAML anchors."}});
    let stages = form["properties"]["stages"].take();
    let name = json!({"type": "string"});
    let list = json!({"type": "array", "items": {"anyOf": [name, stages]}});
    form["properties"]["stages"] = json!({"description": stages["description"], "anyOf": [stages, list, name]});
    form
}
