//! The Secrets that must not reach the registry: those that are not encrypted, and those that a chart generates (K125).

use std::collections::BTreeMap;

use konfidence_sdk_core::list;

use super::yaml::Node;

/// The annotation, and the entry in it, with which a Secret may be stored as it is.
const WAIVER: (&str, &str) = ("konfidence.cloud/waive", "plain-secret");

/// An unencrypted Secret with content.
#[derive(PartialEq)]
pub(super) struct Secret {
    content: Vec<Node>,
    is_waived: bool,
}

/// The unencrypted Secrets of one render, by name and namespace.
pub(super) type Secrets = BTreeMap<(String, String), Secret>;

/// Returns the entry of `object` in [`Secrets`], if it has one.
pub(super) fn entry(object: &Node) -> Option<((String, String), Secret)> {
    let is_secret = object.text(&["apiVersion"]) == Some("v1") && object.text(&["kind"]) == Some("Secret");
    if !is_secret {
        return None;
    }
    // SOPS leaves a value readable if its rules do not select the key.
    let is_readable = |text: &str| !(text.is_empty() || object.get("sops").is_some() && text.starts_with("ENC["));
    let has_value = |field: &&Node| match field {
        Node::Map(entries) => entries.iter().any(|(_, value)| value.text(&[]).is_some_and(is_readable)),
        _ => false,
    };
    let fields = ["data", "stringData"].into_iter().filter_map(|field| object.get(field));
    let content: Vec<_> = fields.filter(has_value).cloned().collect();
    let waived = object.text(&["metadata", "annotations", WAIVER.0]).unwrap_or_default();
    let is_waived = waived.split(',').any(|entry| entry.trim() == WAIVER.1);
    let [name, namespace] = ["name", "namespace"].map(|key| object.text(&["metadata", key]).unwrap_or_default().into());
    (!content.is_empty()).then_some(((name, namespace), Secret { content, is_waived }))
}

/// Refuses the Secrets that differ in a `second` render, and then those without a waiver.
pub(super) fn check(first: &Secrets, second: Option<&Secrets>) -> Result<(), String> {
    let names = |is_wrong: &dyn Fn(&(String, String), &Secret) -> bool| {
        let wrong = first.iter().filter(|(key, secret)| is_wrong(key, secret));
        let names: Vec<_> = wrong.map(|((name, _), _)| format!("Secret {name}")).collect();
        (!names.is_empty()).then(|| list(&names, ", "))
    };
    let remedy = "create the Secret in the target namespace yourself, and leave it out of the source; a chart usually has a \
                  value for an existing Secret";
    if let Some(names) = names(&|key, secret| second.is_some_and(|second| second.get(key) != Some(secret))) {
        return Err(format!(
            "{names} differs between two renders, so each release would replace its content: {remedy}"
        ));
    }
    let (key, value) = WAIVER;
    names(&|_, secret| !secret.is_waived).map_or(Ok(()), |names| {
        Err(format!(
            "whoever can read the registry could read {names}: {remedy}. If its content is not secret, let a patch set \
             metadata.annotations[\"{key}\"] to {value}"
        ))
    })
}
