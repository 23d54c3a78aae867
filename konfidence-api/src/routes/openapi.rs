//! The OpenAPI 3.1 document, generated from the table of routes (W12).

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{Schema, SchemaGenerator};
use serde_json::{Map, Value, json};

use super::{BASE, Handler, JSON, ROUTES, Route};
use crate::problem::Problem;

/// Returns the description of all routes.
pub fn document() -> Value {
    let mut settings = SchemaSettings::draft2020_12();
    settings.definitions_path = "/components/schemas".into();
    // A default of a kind is what the API server begins with, before it fills in the required members.
    let without_defaults = RecursiveTransform(|schema: &mut Schema| drop(schema.remove("default")));
    let mut responses = settings.clone().for_serialize().with_transform(without_defaults).into_generator();
    let mut requests = settings.for_deserialize().with(|it| it.inline_subschemas = true).into_generator();
    let mut paths = json!({});
    for route in ROUTES.iter() {
        let method = if route.is_action() { "post" } else { "get" };
        paths[route.path][method] = operation(route, method, &mut requests, &mut responses);
    }
    let mut schemas = responses.take_definitions(true);
    // Clients have been generated from these two as plain lists, and a documented variant would make them `oneOf`.
    for name in ["KeyChange", "VersionState"] {
        let variants = schemas[name]["oneOf"].as_array().into_iter().flatten();
        let values: Vec<_> = variants.map(|variant| &variant["const"]).collect();
        schemas[name] = json!({"description": schemas[name]["description"], "type": "string", "enum": values});
    }
    json!({
        "openapi": "3.1.0",
        "info": {"title": "The Konfidence API", "version": env!("CARGO_PKG_VERSION")},
        "servers": [{"url": BASE}],
        "security": [{"token": []}, {"session": []}],
        "paths": paths,
        "components": {
            "schemas": schemas,
            "securitySchemes": {
                "token": {"type": "http", "scheme": "bearer"},
                "session": {"type": "apiKey", "in": "cookie", "name": "__Host-konfidence"},
            },
        },
    })
}

fn operation(route: &Route, method: &str, requests: &mut SchemaGenerator, responses: &mut SchemaGenerator) -> Value {
    let variables = route.path.split('/').filter_map(|segment| segment.strip_prefix('{')?.strip_suffix('}'));
    let mut parameters: Vec<_> = variables.map(|name| parameter(name, "path", true)).collect();
    parameters.extend(route.parameters.iter().map(|name| parameter(name, "query", matches!(*name, "from" | "to"))));
    let mut operation = Map::new();
    if let Handler::Act { request, needs_tag, .. } = &route.handler {
        parameters.push(parameter("If-Match", "header", *needs_tag));
        operation.insert("requestBody".into(), json!({"content": {JSON: {"schema": request(requests)}}}));
    }
    let media_type = if matches!(route.handler, Handler::Stream) { "text/event-stream" } else { JSON };
    let problem = json!({"application/problem+json": {"schema": responses.subschema_for::<Problem>()}});
    let words = route.path.split(|letter: char| !letter.is_ascii_alphabetic()).filter(|word| !word.is_empty());
    operation.extend([
        ("operationId".into(), json!([method].into_iter().chain(words).collect::<Vec<_>>().join("_"))),
        ("summary".into(), json!(route.summary)),
        ("parameters".into(), json!(parameters)),
        (
            "responses".into(),
            json!({
                "200": {"description": "Success", "content": {media_type: {"schema": (route.response)(responses)}}},
                "default": {"description": "A refusal", "content": problem},
            }),
        ),
    ]);
    operation.into()
}

fn parameter(name: &str, place: &str, is_required: bool) -> Value {
    let schema = match name {
        "limit" => json!({"type": "integer", "minimum": 1, "maximum": 500, "default": 100}),
        "verify" => json!({"type": "boolean", "default": false}),
        _ => json!({"type": "string"}),
    };
    json!({"name": name, "in": place, "required": is_required, "schema": schema})
}
