//! Checks requests to GitHub, and its double's answers, against the description that GitHub publishes.
//!
//! A validator of JSON Schema would accept a misspelt field, and would demand of each answer the hundreds of fields that nothing reads.
//! So here every field has to be described, and only a request has to have the required ones.

use std::fs;

use real_apiserver::tools;
use serde_json::Value;

use super::double::Logged;

const VERSION: &str = "24.0.0";
const FILE: &str = "package/generated/api.github.com.json";

pub(super) struct Description(Value);

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

impl Description {
    /// Fetches the npm package `@octokit/openapi` unless it is in the cache.
    pub(super) fn fetch() -> Self {
        let folder = tools::cache("tools").unwrap().join(format!("octokit-openapi-{VERSION}"));
        let _lock = tools::lock(&folder).unwrap();
        if !folder.join("complete").exists() {
            let script = format!(
                "npm pack --silent @octokit/openapi@{VERSION}; tar -xzf *.tgz {FILE}; rm *.tgz; touch complete"
            );
            assert!(tools::command("sh").args(["-ec", &script]).current_dir(&folder).status().unwrap().success());
        }
        Self(serde_json::from_slice(&fs::read(folder.join(FILE)).unwrap()).unwrap())
    }

    fn resolved<'a>(&'a self, value: &'a Value) -> &'a Value {
        value["$ref"].as_str().map_or(value, |reference| self.resolved(self.0.pointer(&reference[1..]).unwrap()))
    }

    /// Returns the operation of a request, and its path in the description.
    fn operation(&self, logged: &Logged) -> Result<(&Value, &String), String> {
        let path: Vec<_> = logged.uri.path().trim_start_matches("/api/v3").split('/').collect();
        let fits = |template: &str| {
            let parts: Vec<_> = template.split('/').collect();
            parts.len() == path.len() && parts.iter().zip(&path).all(|(part, own)| part == own || part.starts_with('{'))
        };
        let method = logged.method.as_str().to_lowercase();
        let fitting = self.0["paths"].as_object().unwrap().iter().filter(|(template, _)| fits(template));
        let operations = fitting.filter_map(|(template, methods)| Some((methods.get(&method)?, template)));
        operations.min_by_key(|(_, template)| template.matches('{').count()).ok_or("no such operation".into())
    }

    /// Returns the operation's method and path, or what does not fit it.
    pub(super) fn check(&self, logged: &Logged) -> Result<String, String> {
        let (operation, template) = self.operation(logged)?;
        for (name, text) in
            logged.uri.query().into_iter().flat_map(|query| query.split('&')).filter_map(|it| it.split_once('='))
        {
            let parameters = items(&operation["parameters"]).iter().map(|parameter| self.resolved(parameter));
            let parameter =
                parameters.into_iter().find(|it| it["name"] == name).ok_or(format!("no parameter {name}"))?;
            self.fits(&text.parse().unwrap_or(text.into()), &parameter["schema"], true)?;
        }
        let schema_in = |parent: &'_ Value| self.resolved(parent)["content"]["application/json"]["schema"].clone();
        if !logged.body.is_null() {
            self.fits(&logged.body, &schema_in(&operation["requestBody"]), true)?;
        }
        match operation["responses"].get(logged.status.to_string()) {
            _ if logged.status == 304 => {}
            Some(response) => self.fits(&logged.answer, &schema_in(response), false)?,
            // Any request can be refused for its token or for a rate limit.
            None if logged.status == 403 => {}
            None => return Err(format!("no response {}", logged.status)),
        }
        Ok(format!("{} {template}", logged.method))
    }

    fn fits(&self, value: &Value, schema: &Value, is_request: bool) -> Result<(), String> {
        let schema = self.resolved(schema);
        if value.is_null() {
            return if schema["nullable"] == true { Ok(()) } else { Err("it may not be null".into()) };
        }
        if let Some(choices) = schema.get("oneOf").or(schema.get("anyOf")).filter(|_| schema["properties"].is_null()) {
            let fits_one = items(choices).iter().any(|choice| self.fits(value, choice, is_request).is_ok());
            return if fits_one { Ok(()) } else { Err(format!("{value} fits no choice")) };
        }
        let parts: Vec<_> = items(&schema["allOf"]).iter().chain([schema]).map(|part| self.resolved(part)).collect();
        let type_ = match value {
            Value::Object(_) => "object",
            Value::Array(_) => "array",
            Value::String(_) => "string",
            Value::Bool(_) => "boolean",
            _ => "integer",
        };
        if parts.iter().all(|part| part["type"] != type_)
            || schema.get("enum").is_some_and(|all| !items(all).contains(value))
        {
            return Err(format!("{value} is no {} of {}", schema["type"], schema["enum"]));
        }
        if let Some(missing) =
            items(&schema["required"]).iter().find(|name| is_request && value[name.as_str().unwrap()].is_null())
        {
            return Err(format!("{missing} is missing"));
        }
        items(value).iter().try_for_each(|item| self.fits(item, &schema["items"], is_request))?;
        value.as_object().into_iter().flatten().try_for_each(|(name, field)| {
            let property =
                parts.iter().find_map(|part| part["properties"].get(name)).ok_or(format!("no field {name}"))?;
            self.fits(field, property, is_request).map_err(|why| format!("{name}: {why}"))
        })
    }
}
