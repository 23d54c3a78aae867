//! Errors as RFC 9457 describes them, and the answer to each class of refusal (W13).

use std::fmt::Display;

use http::StatusCode;
use konfidence_sdk::kernel::{Classified, RefusalClass};
use konfidence_sdk::store::StoreError;
use konfidence_sdk_core::store::FieldError;
use schemars::JsonSchema;
use serde::Serialize;

pub(crate) type Answer<T> = Result<T, Problem>;

/// Why a request was refused.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct Problem {
    /// The name of the HTTP status.
    pub(crate) title: &'static str,
    /// The HTTP status.
    pub(crate) status: u16,
    /// The cause, for programs.
    pub(crate) code: String,
    /// The cause and the remedy, for people.
    pub(crate) detail: String,
    /// The fields that are refused, if the code is `invalid`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) errors: Vec<FieldProblem>,
}

/// A field that is refused.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub(crate) struct FieldProblem {
    field: String,
    message: String,
}

impl Problem {
    pub(crate) fn new(status: u16, code: &str, detail: impl Display) -> Self {
        let title = StatusCode::from_u16(status).ok().and_then(|it| it.canonical_reason()).unwrap_or_default();
        Self { title, status, code: code.to_owned(), detail: detail.to_string(), errors: Vec::new() }
    }

    pub(crate) fn bad_request(detail: impl Display) -> Self {
        Self::new(400, "bad-request", detail)
    }

    pub(crate) fn invalid(field: &str, message: impl Display) -> Self {
        let errors = vec![FieldProblem { field: field.to_owned(), message: message.to_string() }];
        Self { errors, ..Self::new(422, "invalid", format!("{field}: {message}")) }
    }

    pub(crate) fn forbidden(detail: impl Display) -> Self {
        Self::new(403, "forbidden", detail)
    }

    /// Returns the one answer for what does not exist and for what the user may not read (W61).
    pub(crate) fn not_found(what: impl Display) -> Self {
        Self::new(404, "not-found", format!("{what} does not exist, or you may not read it"))
    }

    pub(crate) fn changed(what: impl Display) -> Self {
        Self::new(412, "changed", format!("{what} has changed since you read it: look at it again before you decide"))
    }

    pub(crate) fn unavailable(detail: impl Display) -> Self {
        Self::new(503, "unavailable", detail)
    }

    /// Returns the answer while requests to the cluster fail. The cause is a dump of kube's error, so it goes to the log.
    pub(crate) fn outage(cause: impl Display) -> Self {
        tracing::warn!(%cause, "a request to the Kubernetes API server failed");
        Self::unavailable(
            "the Kubernetes API server is not available: try again in a few seconds, and see the log of konfidence-api if this lasts",
        )
    }

    pub(crate) fn of(refusal: &dyn Classified) -> Self {
        if let Some(StoreError::Invalid { object, fields, .. }) = refusal.store_error() {
            let errors = fields.iter().map(|it| FieldProblem { field: it.field.clone(), message: it.message.clone() });
            let detail = if fields.is_empty() {
                refusal.to_string()
            } else {
                format!("{object} is refused: {}", causes(fields))
            };
            return Self { errors: errors.collect(), ..Self::new(422, "invalid", detail) };
        }
        if let Some(StoreError::Unavailable { outage: true, .. }) = refusal.store_error() {
            return Self::outage(refusal);
        }
        match refusal.class() {
            _ if refusal.code() == "Changed" => Self::new(412, "changed", refusal),
            RefusalClass::BadRequest => Self::bad_request(refusal),
            RefusalClass::NotFound => Self::new(404, "not-found", refusal),
            RefusalClass::Forbidden => Self::forbidden(refusal),
            RefusalClass::Unavailable => Self::unavailable(refusal),
            _ => Self::new(409, &kebab_case(refusal.code()), refusal),
        }
    }
}

impl<E: Classified> From<E> for Problem {
    fn from(refusal: E) -> Self {
        Self::of(&refusal)
    }
}

/// Words the API server's causes for people. Beside a refused field, one without a field only says that rules were skipped.
fn causes(all: &[FieldError]) -> String {
    let has_field = |cause: &FieldError| !matches!(&*cause.field, "" | "<nil>");
    let worded = all.iter().filter(|cause| has_field(cause) || !all.iter().any(has_field)).map(|cause| {
        // For a rule about several fields, the server has a placeholder in place of the value.
        let noise = ["Invalid value: ", "null: ", "\"null\": ", "\"object\": ", "\"array\": "];
        let rule = noise.iter().fold(&*cause.message, |rest, word| rest.strip_prefix(word).unwrap_or(rest));
        if has_field(cause) { format!("{}: {rule}", cause.field) } else { rule.to_owned() }
    });
    worded.collect::<Vec<_>>().join("; ")
}

fn kebab_case(code: &str) -> String {
    let mut text = String::new();
    for letter in code.chars() {
        if letter.is_ascii_uppercase() && !text.is_empty() {
            text.push('-');
        }
        text.push(letter.to_ascii_lowercase());
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn w13_a_refused_field_is_named_without_placeholders() {
        let cause = |field: &str, message: &str| FieldError { field: field.into(), message: message.into() };
        let skipped = cause("<nil>", "Invalid value: null: some validation rules were not checked");
        let long = cause("spec.after[0].order", "Too long: may not be more than 63 bytes");
        assert_eq!(causes(&[long, skipped]), "spec.after[0].order: Too long: may not be more than 63 bytes");
        for rule in ["Invalid value: \"object\": the name is too long", "Invalid value: the name is too long"] {
            assert_eq!(causes(&[cause("<nil>", rule)]), "the name is too long");
        }
    }
}
