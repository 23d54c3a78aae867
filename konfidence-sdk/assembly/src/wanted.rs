//! The spec of a template, parsed and checked without any request (A3 to A7).

use std::collections::BTreeMap;
use std::fmt::Display;

use jiff::SignedDuration;
use konfidence_sdk_core::registry::{Digest, HostPolicy, Reference};
use konfidence_types::{GoDuration, VectorTemplateReason as Reason, VectorTemplateSpec};
use serde_json::json;

use super::fault::Fault;

#[derive(Debug)]
pub(super) struct Wanted<'a> {
    pub(super) target: Reference,
    /// In the order of the spec, each once.
    pub(super) components: Vec<WantedComponent<'a>>,
}

#[derive(Debug)]
pub(super) struct WantedComponent<'a> {
    pub(super) name: String,
    pub(super) reference: Reference,
    pub(super) as_written: &'a str,
}

impl<'a> Wanted<'a> {
    pub(super) fn parse(spec: &'a VectorTemplateSpec, hosts: &HostPolicy) -> Result<Self, Fault> {
        let target = admitted(&spec.upload_target, hosts)
            .and_then(|target| {
                require(target.unversioned() == target, "must have no version or digest").map(|()| target)
            })
            .map_err(|why| invalid("uploadTarget", &spec.upload_target, why))?;
        let (mut components, mut names, mut duplicate) = (Vec::new(), BTreeMap::new(), None);
        for (index, entry) in spec.components.iter().enumerate() {
            let checked = artifact(&entry.name, &target, hosts).and_then(|reference| {
                require(entry.as_.is_none() || reference.component().is_none(), "an OCM component cannot have `as`")?;
                Ok(reference)
            });
            let reference =
                checked.map_err(|why| invalid(format_args!("components[{index}].name"), &entry.name, why))?;
            let last = || reference.path().rsplit('/').next().unwrap_or_default();
            let name = entry.as_.as_deref().or(reference.component()).unwrap_or_else(last).to_owned();
            let (first, same) = names.entry(name.clone()).or_insert_with(|| (index, reference.clone()));
            if *first == index {
                components.push(WantedComponent { name, reference, as_written: &entry.name });
            } else if *same != reference {
                duplicate.get_or_insert(format!("components[{first}] and components[{index}] both name {name}"));
            }
        }
        match duplicate {
            Some(message) => Err(Fault::new(Reason::DuplicateComponent, message)),
            None => Ok(Self { target, components }),
        }
    }
}

/// Parses the reference of a component or of a base's vector, which has the format of `target` (A5).
pub(super) fn artifact(text: &str, target: &Reference, hosts: &HostPolicy) -> Result<Reference, String> {
    let reference = admitted(text, hosts)?;
    require(reference.unversioned() != reference, "needs a version or a digest")?;
    match (reference.component(), target.component()) {
        (Some(_), None) => Err("is an OCM reference, but uploadTarget is a plain one".to_owned()),
        (None, Some(_)) => Err("is a plain reference, but uploadTarget is an OCM one".to_owned()),
        _ => Ok(reference),
    }
}

pub(super) fn admitted(text: &str, hosts: &HostPolicy) -> Result<Reference, String> {
    let reference = text.parse::<Reference>().and_then(|reference| hosts.admit(&reference).map(|()| reference));
    reference.map_err(|why| why.to_string())
}

pub(super) fn invalid(field: impl Display, text: &str, why: impl Display) -> Fault {
    // A reference with a login is refused, and the password must not be repeated (A64).
    let start = text.find("://").map_or(0, |at| at + 3);
    let login_end = text.match_indices('@').map(|(at, _)| at).rfind(|at| *at > start && text[*at..].contains('/'));
    let text = login_end.map_or_else(|| text.to_owned(), |end| format!("{}...{}", &text[..start], &text[end..]));
    Fault::new(Reason::InvalidReference, format_args!("{field} {text:?}: {why}"))
}

fn require(holds: bool, why: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(why.to_owned()) }
}

/// Returns the time between two checks of a tag.
pub(super) fn interval(spec: &VectorTemplateSpec) -> SignedDuration {
    let interval = spec.reconcile_interval.map_or(SignedDuration::from_mins(1), GoDuration::as_signed_duration);
    interval.clamp(SignedDuration::from_secs(10), SignedDuration::from_hours(24))
}

/// Returns what the record stores about the OCM signatures that a vector gets (A18).
pub(super) fn sign(spec: &VectorTemplateSpec) -> String {
    let mut signatures: Vec<_> = spec.sign_vector.iter().flat_map(|policy| &policy.signatures).collect();
    signatures.sort_by_key(|signature| &signature.name);
    if signatures.is_empty() { String::new() } else { Digest::of_json(&json!(signatures)).hex()[..12].to_owned() }
}
