//! Evaluation of `x-kubernetes-validations` with `kube::core::cel`.

use kube::core::cel::{CompiledSchema, ErrorKind, ValidationErrors, compile_schema, validate_compiled};
use serde_json::Value;

use super::cost::Costs;
use super::naming::{PassedNames, without_name_rules};
use super::{NO_FIELD, subschemas};
use crate::field::{FieldError, FieldErrorType, FieldErrors};
use crate::json::list;

/// Stack for one level of an expression, in bytes. The library recurses, and a stack overflow aborts the process.
pub(super) const STACK_PER_LEVEL: usize = if cfg!(debug_assertions) { 128 << 10 } else { 16 << 10 };

/// The compiled rules of a schema.
pub(super) struct Rules {
    pub compiled: CompiledSchema,
    pub costs: Costs,
    /// Stack that evaluation needs, in bytes.
    stack: usize,
    /// Present if some rule reads only the name.
    for_known_names: Option<ForKnownNames>,
}

/// The fast path for objects whose name has passed before.
struct ForKnownNames {
    passed: PassedNames,
    /// The rules that read more than the name, if there are any.
    others: Option<CompiledSchema>,
}

impl Rules {
    /// Compiles the rules of a schema; returns `None` if it has none.
    pub(super) fn compile(schema: &Value) -> Option<Self> {
        let compile = |schema: &Value| has_rules(schema).then(|| compile_schema(schema));
        let compiled = compile(schema)?;
        let for_known_names = without_name_rules(schema, &compiled)
            .map(|others| ForKnownNames { passed: PassedNames::default(), others: compile(&others) });
        let costs = Costs::of(&compiled).unwrap_or_default();
        Some(Self { stack: costs.height() * STACK_PER_LEVEL, compiled, costs, for_known_names })
    }

    /// Returns an error for every rule that `object` violates or that cannot be evaluated. A violation is excused where
    /// the field `is_unchanged`, unless the rule reads `oldSelf`.
    pub(super) fn check(
        &self,
        object: &Value,
        old: Option<&Value>,
        is_unchanged: impl Fn(&str) -> bool,
    ) -> FieldErrors {
        let mut errors = self.costs.check(object);
        if !errors.is_empty() {
            return errors;
        }
        let result = stacker::maybe_grow(self.stack, self.stack + (2 << 20), || self.evaluate(object, old));
        let Err(failures) = result else { return errors };
        for failure in &failures {
            let is_violation = failure.kind == ErrorKind::ValidationFailure;
            // The `fieldPath` of a rule on the whole object keeps its dot.
            let (checked, field) = failure
                .field_path
                .strip_prefix('.')
                .map_or((&*failure.field_path, &*failure.field_path), |field| ("", field));
            if is_violation && !failure.rule.contains("oldSelf") && is_unchanged(checked) {
                continue;
            }
            errors.push(FieldError {
                field: if field.is_empty() { NO_FIELD } else { field }.to_owned(),
                kind: match failure.reason.as_deref() {
                    Some("FieldValueForbidden") => FieldErrorType::Forbidden,
                    Some("FieldValueRequired") => FieldErrorType::Required,
                    Some("FieldValueDuplicate") => FieldErrorType::Duplicate,
                    _ => FieldErrorType::Invalid,
                },
                value: None,
                detail: if is_violation {
                    failure.message.clone()
                } else {
                    format!("{}: {}", failure.rule, failure.message)
                },
            });
        }
        errors
    }

    fn evaluate(&self, object: &Value, old: Option<&Value>) -> Result<(), ValidationErrors> {
        match &self.for_known_names {
            Some(known) if known.passed.has(object) => {
                known.others.as_ref().map_or(Ok(()), |others| validate_compiled(others, object, old))
            }
            known => {
                validate_compiled(&self.compiled, object, old)?;
                if let Some(known) = known {
                    known.passed.insert(object);
                }
                Ok(())
            }
        }
    }
}

fn has_rules(schema: &Value) -> bool {
    !list(schema, "/x-kubernetes-validations").is_empty()
        || subschemas(schema).iter().any(|(.., below)| has_rules(below))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use crate::schema::Schema;

    fn refusals(schema: &Value, object: &Value, old: Option<&Value>) -> Vec<String> {
        Schema::shared(schema).unwrap().check(object, old, Vec::new()).into_iter().map(|error| error.detail).collect()
    }

    #[test]
    fn rules_hold_on_create_and_transition_rules_on_update() {
        let schema = json!({"type": "object", "properties": {"spec": {"type": "object",
            "x-kubernetes-validations": [{"rule": "self.min <= self.max", "message": "min must not exceed max"}],
            "properties": {"min": {"type": "integer"}, "max": {"type": "integer"}, "vector": {"type": "string",
                "x-kubernetes-validations": [{"rule": "self == oldSelf", "message": "vector is immutable"}]}}}}});
        let object = |min: u8, vector: &str| json!({"spec": {"min": min, "max": 2, "vector": vector}});
        assert_eq!(refusals(&schema, &object(1, "a"), None), Vec::<String>::new());
        assert_eq!(refusals(&schema, &object(3, "a"), None), ["min must not exceed max"]);
        assert_eq!(refusals(&schema, &object(1, "b"), Some(&object(1, "a"))), ["vector is immutable"]);
    }

    #[test]
    fn a_name_that_passed_skips_only_the_name_rules() {
        let schema = json!({"type": "object", "properties": {"spec": {"type": "object", "properties":
            {"pages": {"type": "integer", "x-kubernetes-validations": [{"rule": "self > 0", "message": "no pages"}]}}}},
            "x-kubernetes-validations": [{"rule": "self.metadata.name != 'menu'", "message": "not menu"}]});
        let refused = |name: &str, pages: i8| {
            refusals(&schema, &json!({"metadata": {"name": name}, "spec": {"pages": pages}}), None)
        };
        for _ in 0..2 {
            assert_eq!(refused("menu", 1), ["not menu"]);
            assert_eq!(refused("menu", 0), ["not menu", "no pages"]);
            assert_eq!(refused("winter", 1), [""; 0]);
            assert_eq!(refused("winter", 0), ["no pages"]);
        }
    }

    #[test]
    fn an_expensive_expression_is_refused_without_evaluation() {
        let nested = "self.all(a, self.all(b, self.all(c, self.all(d, a + b + c + d >= 0))))";
        for (rule, items) in [
            (json!({"rule": nested}), 300),
            (json!({"rule": "false", "messageExpression": format!("string({nested})")}), 300),
            (json!({"rule": nested.replace("self", &format!("{:?}", [1; 100]))}), 1),
        ] {
            let refused = refusals(&json!({"x-kubernetes-validations": [rule]}), &json!(vec![1; items]), None);
            assert!(matches!(refused.as_slice(), [why] if why.contains("cost budget")), "{refused:?}");
        }
    }

    #[test]
    fn the_deepest_rule_does_not_overflow_the_stack() {
        let schema =
            |link: &str, count| json!({"x-kubernetes-validations": [{"rule": format!("self{}", link.repeat(count))}]});
        for link in [" + 1", " in self", ".a"] {
            assert_eq!(refusals(&schema(link, 2_000), &json!(1), None).len(), 1, "{link}");
            assert!(Schema::compile(schema(link, 2_001)).is_err(), "{link}");
        }
    }

    #[test]
    fn a_rule_that_cannot_be_evaluated_refuses() {
        let schema = json!({"type": "object", "properties": {"a": {"type": "string",
            "x-kubernetes-validations": [{"rule": "self.nonsense()"}]}}});
        assert_eq!(refusals(&schema, &json!({"a": "x"}), None).len(), 1);
    }
}
