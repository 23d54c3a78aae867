//! The JSON schema of `konfidence.yaml`, for both ways of deploying (D1).

use serde_json::{Value, json};

use crate::application::Config;
use crate::git::project::Project;

/// Returns the JSON schema of `konfidence.yaml`. With the key `git`, a file has the fields of that way of deploying.
pub fn file_schema() -> Value {
    // Editors know this draft best.
    let mut generator = schemars::generate::SchemaSettings::draft07().into_generator();
    let through_git = Project::schema(&mut generator).to_value();
    let mut schema = generator.into_root_schema_for::<Config>().to_value();
    let properties = &mut schema["properties"];
    let pushed = json!({"properties": {"stages": properties["stages"], "components": false}});
    for name in ["git", "components"] {
        properties[name] = through_git["properties"][name].clone();
    }
    if let Some(forms) = properties["stages"]["anyOf"].as_array_mut() {
        forms.push(through_git["properties"]["stages"].clone());
    }
    json_patch::merge(&mut schema, &json!({"if": {"required": ["git"]}, "then": through_git, "else": pushed}));
    schema
}
