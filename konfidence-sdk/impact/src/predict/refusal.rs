//! Why a server refuses a dry run (F15). Its text quotes values, so only names and the paths of fields are taken from it (F3).

use std::collections::BTreeSet;

use serde_json::Value;

use super::Reply;
use crate::object::json::{fields, items, text};
use crate::read::error::captured;

/// What the API server says about an immutable field.
const IS_IMMUTABLE: [&str; 6] = [
    "is immutable",
    "updates to statefulset spec for fields other than",
    "may not change once set",
    "can not be less than",
    "cannot change roleRef",
    "only dynamically provisioned pvc can be resized",
];
/// What it says, with the status 500, about a value of the wrong type or form.
const IS_UNREADABLE: [&str; 7] = [
    "failed to create typed",
    "quantities must match",
    "unable to parse quantity",
    "cannot unmarshal",
    "illegal base64",
    "cannot convert",
    "unrecognized type",
];

/// A request that has failed.
pub struct Refusal {
    pub cause: Cause,
    /// The status of HTTP, or 0 if the applier itself fails.
    pub code: u16,
    /// The path of a field, or empty.
    pub field: String,
    /// The server's text, which may quote secrets.
    pub raw: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Cause {
    Immutable,
    Invalid,
    /// The object of the files is valid, and the result of the merge is not.
    InvalidMerged,
    UnknownField,
    DuplicateEntry,
    NoMergeKey,
    StaleVersion,
    TooLarge,
    AnnotationTooLong,
    Exists,
    /// With these field managers.
    Conflict(BTreeSet<String>),
    Forbidden {
        verb: String,
        resource: String,
    },
    Escalation,
    /// By the admission policy or the webhook of this name.
    Denied(String),
    WebhookDown(String),
    /// By this level of Pod Security.
    PodSecurity(String),
    Quota,
    NoNamespace,
    KindNotServed,
    /// The dry run says nothing about the real request, for this reason.
    Untried(&'static str),
    Other,
}

impl Refusal {
    /// `wanted` is the object of the files.
    pub(super) fn of(reply: &Reply, wanted: &Value) -> Self {
        let raw = reply.message();
        let unknown = unknown_field(raw).or_else(|| captured(r"\.(\S+): field not declared in schema", raw));
        let cause = cause_of(reply, wanted, unknown.is_some());
        let named = text(&reply.body["details"]["causes"][0]["field"]).trim_start_matches('.');
        let field = unknown.or_else(|| captured(r"\.(\S+): duplicate entries", raw));
        let field = field.as_deref().unwrap_or(if named == "patch" { "" } else { named });
        Self { cause, code: reply.code, field: printable(field, wanted), raw: raw.into() }
    }
}

impl From<Cause> for Refusal {
    fn from(cause: Cause) -> Self {
        Self { cause, code: 0, field: String::new(), raw: String::new() }
    }
}

pub(super) fn unknown_field(said: &str) -> Option<String> {
    captured(r#"unknown field \\?"([^"\\]+)"#, said)
}

fn cause_of(reply: &Reply, wanted: &Value, has_unknown_field: bool) -> Cause {
    let said = reply.message();
    let says = |part: &str| said.contains(part);
    let causes = items(&reply.body["details"]["causes"]).iter();
    let managers: BTreeSet<_> =
        causes.filter_map(|cause| captured(r#"^conflict with "([^"]+)""#, text(&cause["message"]))).collect();
    let names_version = ["resourceVersion", "uid"].iter().any(|field| !text(&wanted["metadata"][field]).is_empty());
    let denier = captured(r#"(?:admission webhook "|ValidatingAdmissionPolicy ')([\w.-]+)"#, said);
    let lacking = captured(r#"cannot ([a-z]+ resource ?"?[a-z0-9./-]*)"#, said);
    match reply.code {
        404 if reply.body["details"]["kind"] == "namespaces" => Cause::NoNamespace,
        409 if reply.body["reason"] == "AlreadyExists" => Cause::Exists,
        409 if !managers.is_empty() => Cause::Conflict(managers),
        409 if names_version => Cause::StaleVersion,
        _ if says("resourceVersion should not be set") => Cause::StaleVersion,
        _ if says("does not support dry run") => Cause::Untried("a webhook does not support dry runs"),
        _ if let Some(name) = captured(r#"failed calling webhook "([\w.-]+)""#, said) => Cause::WebhookDown(name),
        408 | 409 | 429 | 502..=504 => Cause::Untried("it was busy, or the object has changed meanwhile"),
        403 if let Some((verb, resource)) = lacking.as_deref().and_then(|lack| lack.split_once(" resource")) => {
            Cause::Forbidden { verb: verb.into(), resource: resource.trim_start_matches([' ', '"']).into() }
        }
        403 if says("attempting to grant RBAC permissions") => Cause::Escalation,
        403 | 422 if IS_IMMUTABLE.into_iter().any(says) => Cause::Immutable,
        _ if let Some(name) = denier => Cause::Denied(name),
        403 if let Some(level) = captured(r#"violates PodSecurity "(\w+)"#, said) => Cause::PodSecurity(level),
        403 if says("exceeded quota") => Cause::Quota,
        403 if says("service account") => Cause::Untried("their ServiceAccount may come with them"),
        413 => Cause::TooLarge,
        422 if says("metadata.annotations: Too long") => Cause::AnnotationTooLong,
        _ if says("duplicate entries for key") || says("The order in patch list") => Cause::DuplicateEntry,
        _ if says("does not contain declared merge key") => Cause::NoMergeKey,
        _ if has_unknown_field => Cause::UnknownField,
        400 | 422 => Cause::Invalid,
        500 if IS_UNREADABLE.into_iter().any(says) => Cause::Invalid,
        _ => Cause::Other,
    }
}

/// Cuts the path of a field before a key that may be the tail of a secret. YAML reads `{word: a,b!c}` as two keys, of which the second has no value.
pub(crate) fn printable(field: &str, object: &Value) -> String {
    let is_edge = |letter: Option<char>| letter.is_none_or(|letter| ".[]".contains(letter));
    let odd = field.find(|letter: char| !letter.is_ascii_alphanumeric() && !"._-/[]=\",".contains(letter));
    let mut end = odd.map_or(field.len(), |at| field[..at].rfind(['.', '[']).unwrap_or(0));
    let mut pending = vec![object];
    while let Some(value) = pending.pop() {
        pending.extend(items(value).iter().chain(fields(value).map(|(_, member)| member)));
        for (key, _) in fields(value).filter(|(_, member)| member.is_null()) {
            let mut places = field.match_indices(key.as_str()).map(|(at, _)| at);
            let whole = places
                .find(|at| is_edge(field[..*at].chars().last()) && is_edge(field[at + key.len()..].chars().next()));
            end = end.min(whole.unwrap_or(end));
        }
    }
    field[..end].trim_end_matches(['.', '[']).into()
}
