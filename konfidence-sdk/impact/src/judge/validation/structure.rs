//! The types, the enums and the unknown fields of an object. It accepts what Go's decoder accepts, such as `null` for any field.

use std::fmt::Write;

use serde_json::Value;

use super::{checks, syntax};
use crate::object::guess::nearest;
use crate::object::json::{fields, pointer_of, spelling};
use crate::object::{Object, Type, is_unknown};
use crate::read::openapi::Field;
use crate::rules::{self, Fact};

pub(super) struct Fault {
    pub(super) field: String,
    pub(super) fact: Fact,
    pub(super) weight: Weight,
}

/// Whether a server is certain to refuse a fault.
#[derive(Clone, Copy)]
pub(super) enum Weight {
    Certain,
    Doubtful,
    /// The live object may have the field.
    Missing,
    /// A later Kubernetes may have it.
    UnknownValue,
    UnknownField,
    UnknownKind,
    /// Only a server-side apply refuses it.
    RepeatedEntry,
}

pub(super) struct Walk<'a> {
    pub(super) object: &'a Object,
    /// The keys and the indexes that lead to the present value, each with the schema that has it.
    path: Vec<(Result<&'a str, usize>, Field<'a>)>,
    pub(super) faults: Vec<Fault>,
}

impl Fault {
    /// Returns whether it is the same fault, perhaps in another item of its list.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|fault| fault.field.chars().filter(|letter| !letter.is_ascii_digit()));
        self.fact == other.fact && own.eq(others)
    }

    /// Returns what is wrong in its field: a scalar, or the entries of a map that are not allowed.
    pub(super) fn culprits(&self, object: &Object) -> Vec<String> {
        let has_free_values = ["annotations", "data"].iter().any(|name| self.field.ends_with(name));
        let has_labels = ["labels", "nodeSelector", "selector"].iter().any(|name| self.field.ends_with(name));
        match object.json().pointer(&pointer_of(&self.field)) {
            _ if matches!(self.weight, Weight::UnknownField) => Vec::new(),
            None | Some(Value::Array(_)) => Vec::new(),
            Some(Value::Object(members)) => {
                let keys = members.keys().filter(|key| (has_labels || has_free_values) && !syntax::is_label_key(key));
                let values = members
                    .values()
                    .filter_map(Value::as_str)
                    .filter(|value| has_labels && !syntax::is_label_value(value));
                keys.cloned().chain(values.map(str::to_owned)).collect()
            }
            Some(scalar) => vec![spelling(scalar)],
        }
    }
}

/// Returns whether Helm, Flux, SOPS or a plugin of Argo CD still replaces a value.
pub(super) fn is_placeholder(value: &Value) -> bool {
    value.as_str().is_some_and(|text| {
        is_unknown(text) || ["${", "{{", "ENC["].iter().any(|mark| text.contains(mark)) || text.starts_with(['$', '<'])
    })
}

impl<'a> Walk<'a> {
    pub(super) fn new(object: &'a Object) -> Self {
        Self { object, path: Vec::new(), faults: Vec::new() }
    }

    pub(super) fn object(&mut self, schema: Field<'a>) {
        checks::of_object(self);
        for (name, member) in fields(self.object.json()) {
            match name.as_str() {
                "apiVersion" | "kind" | "status" => {}
                // The schema of a schema refers to itself, and has unions.
                "spec" if self.object.type_() == Type::CRD => {}
                "metadata" => self.below(Ok(name), schema, member, schema.metadata()),
                _ => self.member(name, member, schema),
            }
        }
    }

    /// Adds a fault of a field below the present value, or with an empty `field` of that value.
    pub(super) fn add(&mut self, field: &str, weight: Weight, fact: Fact) {
        let field = format!("{}.{field}", self.path_to(self.path.len())).trim_matches('.').to_owned();
        self.faults.push(Fault { field, fact, weight });
    }

    fn path_to(&self, depth: usize) -> String {
        let mut path = String::new();
        for (step, _) in &self.path[..depth] {
            _ = match step {
                Ok(name) => write!(path, ".{name}"),
                Err(index) => write!(path, "[{index}]"),
            };
        }
        path.trim_start_matches('.').into()
    }

    /// Returns the name of the present field.
    pub(super) fn name(&self) -> &'a str {
        self.path.iter().rev().find_map(|(step, _)| step.ok()).unwrap_or_default()
    }

    fn below(&mut self, step: Result<&'a str, usize>, parent: Field<'a>, value: &'a Value, field: Field<'a>) {
        self.path.push((step, parent));
        self.value(value, field);
        self.path.pop();
    }

    fn member(&mut self, name: &'a str, member: &'a Value, parent: Field<'a>) {
        match parent.member(name) {
            Some(field) => self.below(Ok(name), parent, member, field),
            // A key without a value may be the tail of a secret with a comma, and has no effect anyway.
            None if member.is_null() => {}
            None => self.add(name, Weight::UnknownField, self.describe_unknown(name, parent)),
        }
    }

    fn describe_unknown(&self, name: &str, parent: Field<'a>) -> Fact {
        let has_it = |field: Field<'_>| field.names().any(|known| known == name);
        if let Some(known) = nearest(name, parent.names()) {
            rules::misspelt(name, known)
        } else if let Some(depth) = self.path.iter().rposition(|(_, above)| has_it(*above)).filter(|depth| *depth > 0) {
            rules::misplaced(name, self.path_to(depth))
        } else if let Some(inner) =
            parent.names().filter(|inner| has_it(parent.get(inner)) || has_it(parent.get(inner).item())).min()
        {
            rules::misplaced(name, inner)
        } else {
            rules::unknown(name)
        }
    }

    fn value(&mut self, value: &'a Value, field: Field<'a>) {
        let Some((type_name, schema)) = field.resolved().filter(|_| !value.is_null()) else { return };
        let found = match value {
            Value::Number(number) if number.is_f64() => "number",
            Value::Number(_) => "integer",
            Value::String(_) => "string",
            Value::Array(_) => "array",
            Value::Object(_) => "object",
            _ => "boolean",
        };
        let expected = if type_name == "IntOrString" { "integer or string" } else { schema.type_.as_str() };
        let fault = match value {
            _ if type_name == "Quantity" => {
                (!syntax::is_quantity(&spelling(value))).then(|| rules::no_quantity(self.name()))
            }
            _ if !expected.is_empty() && !expected.contains(found) && (found, expected) != ("integer", "number") => {
                Some(rules::wrong_type(self.name(), found, expected))
            }
            Value::String(text) if schema.format == "byte" => {
                (!syntax::is_base64(text)).then(|| rules::no_base64(self.name()))
            }
            Value::String(text)
                if !text.is_empty()
                    && !schema.values.is_empty()
                    && !schema.values.contains(value)
                    && !is_placeholder(value) =>
            {
                let values = schema.values.iter().map(spelling).collect::<Vec<_>>().join(", ");
                return self.add("", Weight::UnknownValue, rules::not_one_of(self.name(), values));
            }
            Value::Array(all) => {
                return all
                    .iter()
                    .enumerate()
                    .for_each(|(index, item)| self.below(Err(index), field, item, field.item()));
            }
            Value::Object(members) => {
                checks::of_type(self, type_name, value);
                let field = field.with(schema);
                return members.iter().for_each(|(name, member)| self.member(name, member, field));
            }
            _ => None,
        };
        if let Some(fact) = fault.filter(|_| !is_placeholder(value)) {
            self.add("", Weight::Certain, fact);
        }
    }
}
