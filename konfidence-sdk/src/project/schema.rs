//! The JSON schema of `konfidence.yaml`, for both ways of deploying (D1).

use serde_json::{Value, json};

use crate::application::Config;
use crate::git::project::Project;
use crate::git::project::internal::Apps;

/// Returns the JSON schema of `konfidence.yaml`.
///
/// The schema covers both forms of the file. A file with the key `git` is validated as a project that is released
/// through git, and any other file as a pushed application.
pub fn file_schema() -> Value {
    // Editors know this draft best.
    let mut generator = schemars::generate::SchemaSettings::draft07().into_generator();
    let through_git = Project::schema(&mut generator).to_value();
    let with_apps = Apps::schema(&mut generator).to_value();
    let mut schema = generator.into_root_schema_for::<Config>().to_value();
    let properties = &mut schema["properties"];
    let mut pushed = json!({"properties": {"stages": properties["stages"], "components": false, "apps": false}});
    properties["apps"] = with_apps["properties"]["apps"].clone();
    for name in ["git", "components"] {
        properties[name] = through_git["properties"][name].clone();
    }
    if let Some(forms) = properties["stages"]["anyOf"].as_array_mut() {
        forms.extend([&through_git, &with_apps].map(|form| form["properties"]["stages"].clone()));
    }
    // A project with apps needs no registry.
    pushed["required"] = std::mem::replace(&mut schema["required"], json!(["project"]));
    let [mut through_git, mut with_apps] = [through_git, with_apps];
    for form in [&mut schema, &mut through_git, &mut with_apps] {
        form["patternProperties"] = json!({"^x-": {"description": "Ignored. It can hold YAML anchors."}});
    }
    let through_git = json!({"if": {"required": ["apps"]}, "then": with_apps, "else": through_git});
    json_patch::merge(&mut schema, &json!({"if": {"required": ["git"]}, "then": through_git, "else": pushed}));
    schema
}
