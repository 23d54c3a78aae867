//! What in a stage depends on another namespace: the one that its manifests name, or that of another stage (D121).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::first_of;
use konfidence_sdk_impact::rules::Rule;

use crate::config::Config;
use crate::object::json::{fields, visit_texts};
use crate::object::{Kind, Object, guess};
use crate::stage::RenderedStage;

/// Maximum number of objects that a warning names.
const MAX_NAMED: usize = 8;

pub(super) fn warn(config: &Config, stage: &mut RenderedStage) {
    let services = service_names(stage);
    let mut warnings = Vec::new();
    for other in &other_namespaces(config, stage) {
        let was_moved = stage.moved_from.as_ref() == Some(other);
        let describe = |object: &Object| {
            let tie = tie_by_kind(object).filter(|_| was_moved).or_else(|| tie_by_text(object, other, &services))?;
            Some(format!("{} {tie}", object.title()))
        };
        let tied: Vec<_> = stage.objects.iter().filter_map(describe).collect();
        if !tied.is_empty() {
            warnings.push(format!(
                "stage {} runs in {}, but depends on the namespace {other}: {}; drop the namespace from such names, or give \
                 the stage files or values of its own",
                stage.name,
                stage.namespace(),
                first_of(tied, MAX_NAMED, ", ")
            ));
        }
    }
    stage.warnings.extend(warnings);
}

/// Refuses a stage that calls a Service in one of its [other namespaces](other_namespaces), as with `db.live`. That is a guess
/// from text, so a waiver of the rule `address` lets an object pass.
pub(crate) fn refuse_crossed_calls(config: &Config, stages: &[RenderedStage]) -> Result<(), String> {
    for stage in stages {
        let others = other_namespaces(config, stage);
        let services = service_names(stage);
        let waivers: BTreeSet<_> = stage.objects.iter().flat_map(Object::waivers).collect();
        let rule = Rule::Address.name();
        for object in stage.objects.iter().filter(|object| !waivers.contains(&(rule, object.title()))) {
            let call = others.iter().find_map(|other| Some((host_called(object, other, &services)?, other)));
            if let Some((host, other)) = call {
                let title = object.title();
                return Err(format!(
                    "in the stage {}, {title} calls {host}, which is in the namespace {other} and not in the stage's own: drop \
                     the namespace from that name, or give the stage files or values of its own; if that name is intended, \
                     add `waivers: {{{title}: [{rule}]}}` to konfidence.yaml",
                    stage.name
                ));
            }
        }
    }
    Ok(())
}

/// Returns the namespaces of the other stages, and the one that the manifests of `stage` were written for.
fn other_namespaces(config: &Config, stage: &RenderedStage) -> BTreeSet<String> {
    let of_stages = config.stages.iter().map(|(name, entry)| config.namespace(name, entry));
    of_stages.chain(stage.moved_from.clone()).filter(|other| other != stage.namespace()).collect()
}

fn service_names(stage: &RenderedStage) -> BTreeSet<&str> {
    stage.objects.iter().filter(|object| object.is(Kind::Service)).map(Object::name).collect()
}

/// Returns the first host in `namespace` that a text of `object` has.
fn host_called(object: &Object, namespace: &str, services: &BTreeSet<&str>) -> Option<String> {
    let mut host = None;
    visit(object, &mut |field, text| {
        if host.is_none() && text.contains(namespace) {
            host = host_in(text, field, namespace, services).map(str::to_owned);
        }
    });
    host
}

/// Calls `look` with each field and text of `object` that may be an address.
fn visit(object: &Object, look: &mut impl FnMut(&str, &str)) {
    for (key, text) in object.entries() {
        look(key, &text);
    }
    visit_texts(&object.json()["spec"], "", &mut |field, text| look(field, text));
    visit_texts(&object.json()["metadata"]["annotations"], "", &mut |field, text| look(field, text));
}

fn is_sealed_for_namespace(object: &Object) -> bool {
    object.kind_name() == "SealedSecret" && object.annotation("sealedsecrets.bitnami.com/cluster-wide") != Some("true")
}

/// Returns how an object is bound to the namespace that it was written for, without naming it.
fn tie_by_kind(object: &Object) -> Option<String> {
    let has_identity =
        fields(&object.json()["metadata"]["annotations"]).any(|(name, _)| guess::is_cloud_identity(name));
    let tie = match object.kind {
        Kind::ServiceAccount if has_identity => "has a cloud identity that trusts it",
        Kind::Claim if object.json()["spec"]["volumeName"].is_string() => "names its volume",
        _ if is_sealed_for_namespace(object) => "is sealed for it, and cannot be opened elsewhere",
        _ => return None,
    };
    Some(tie.into())
}

/// Returns how a text in an object names `namespace`.
fn tie_by_text(object: &Object, namespace: &str, services: &BTreeSet<&str>) -> Option<String> {
    let mut tie = host_called(object, namespace, services).map(|host| format!("calls {host}"));
    visit(object, &mut |field, text| {
        if tie.is_none() && text.contains(namespace) && names(text, field, namespace) {
            tie = Some(format!("names it in {field}"));
        }
    });
    tie
}

/// Returns a host such as `db.NAMESPACE`. Without `.svc` that may be a file or a module, so it needs a further sign.
fn host_in<'a>(text: &'a str, field: &str, namespace: &str, services: &BTreeSet<&str>) -> Option<&'a str> {
    let mut words = text.split(|letter: char| !letter.is_ascii_alphanumeric() && !"-._".contains(letter));
    words.find(|word| {
        let labels: Vec<_> = word.split('.').collect();
        match labels[..] {
            // The API server is the same for every namespace.
            ["kubernetes", "default", ..] => false,
            [.., service, last] if last == namespace && !service.is_empty() => {
                let has_port = text.split(&format!("{word}:")).skip(1).any(|rest| rest.starts_with(char::is_numeric));
                let is_in_address =
                    has_port || ["//", "@"].iter().any(|start| text.contains(&format!("{start}{word}")));
                services.contains(service) || (labels.len() == 2 && (is_in_address || guess::is_key_of_address(field)))
            }
            _ => labels.windows(3).any(|three| three[1..] == [namespace, "svc"]),
        }
    })
}

fn names(text: &str, field: &str, namespace: &str) -> bool {
    let is_field =
        field.to_lowercase().ends_with("namespace") || ["matchNames", "kubernetes.io/metadata.name"].contains(&field);
    let forms = [format!("namespace=\"{namespace}\""), format!("serviceaccount:{namespace}:")];
    (is_field && text == namespace) || forms.iter().any(|form| text.contains(form))
}

/// Returns a warning for each `SealedSecret` that several stages have, although it opens in one namespace only.
pub(super) fn sealed_for_one(stages: &[RenderedStage]) -> Vec<String> {
    let mut holders = BTreeMap::<_, Vec<&str>>::new();
    // One that names its namespace has a warning in each stage that it was moved to.
    for stage in stages.iter().filter(|stage| stage.moved_from.is_none()) {
        for sealed in stage.objects.iter().filter(|object| is_sealed_for_namespace(object)) {
            let content = sealed.json()["spec"]["encryptedData"].to_string();
            holders.entry((sealed.title(), content)).or_default().push(stage.namespace());
        }
    }
    let shared = holders.into_iter().filter(|(_, namespaces)| namespaces.len() > 1);
    let describe = |((title, _), namespaces): ((String, String), Vec<&str>)| {
        format!(
            "{title} is the same in {}, and can be opened in only one: seal it for each stage",
            namespaces.join(" and ")
        )
    };
    shared.map(describe).collect()
}
