//! Cost of the CEL rules. An API server refuses a definition with rules that could be too expensive, by an estimate finer
//! than the one here, which finds a list or a string without a bound.

use konfidence_types::crds;
use kube::core::cel::{compile_schema, estimate_rule_cost};
use serde_json::Value;

use crate::rules::admission::openapi;

#[test]
fn no_rule_is_too_expensive() {
    let mut rules = 0;
    for crd in crds::including_optional() {
        rules += analyse(&crd.spec.names.kind, openapi(&crd.spec.names.kind));
    }
    assert!(rules >= 20, "only {rules} rules were found");
}

/// Checks the rules of a schema and of those below it; returns their number.
fn analyse(path: &str, schema: &Value) -> usize {
    let compiled = compile_schema(schema);
    let mut rules = 0;
    for rule in schema["x-kubernetes-validations"].as_array().into_iter().flatten() {
        let rule = rule["rule"].as_str().unwrap();
        let warnings = estimate_rule_cost(rule, &compiled);
        assert!(warnings.is_empty(), "{path}: {warnings:#?}");
        rules += 1;
    }
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        rules += analyse(&format!("{path}.{name}"), property);
    }
    if schema["items"].is_object() {
        rules += analyse(&format!("{path}[]"), &schema["items"]);
    }
    rules
}
