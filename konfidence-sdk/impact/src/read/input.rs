//! Rendered objects from a text. A text that is empty or still a template is refused, since it would seem harmless (F14).

use konfidence_sdk_base::RefusalClass;
use konfidence_sdk_base::yaml;
use serde_json::Value;

use super::ForecastError;
use super::error::captured;
use crate::appliers::Applier;
use crate::object::json::text;
use crate::object::{Object, Source};

const RENDER: &str = "render it first, for example with `helm template` or `envsubst`";
/// Maximum size of one object in MiB. An API server takes 3, and comments and indentation do not count there.
const MAX_OBJECT_MIB: usize = 8;

/// Returns the objects of a text in YAML or JSON. `origin` is its name in messages and findings. One that ends with a slash is
/// the folder of an overlay, whose output has no lines that a user could open.
///
/// # Errors
/// If it does not parse, has a document that is no object of Kubernetes, or is not rendered. A text without documents has no objects.
pub fn read_objects(text: &str, origin: &str) -> Result<Vec<Object>, ForecastError> {
    read_objects_for(text, origin, None)
}

/// Like [`read_objects`]. For Flux it accepts `${NAME}`, which `postBuild` substitutes.
#[doc(hidden)]
pub fn read_objects_for(text: &str, origin: &str, applier: Option<Applier>) -> Result<Vec<Object>, ForecastError> {
    let (objects, flaws) = examine(parse(text, origin)?, applier);
    flaws.into_iter().next().map_or(Ok(objects), |flaw| Err(flaw.error))
}

/// A part of a text that cannot be applied as it is.
#[derive(Clone)]
pub struct Flaw {
    /// Its place, its cause and its remedy.
    pub error: ForecastError,
    /// What stays the same while lines are added above it.
    pub identity: String,
    /// Whether some program may still render it.
    pub is_template: bool,
}

/// Returns the objects that can be read, and the flaws of the others. A change may repair those (F33).
pub fn read_leniently(text: &str, origin: &str, applier: Option<Applier>) -> (Vec<Object>, Vec<Flaw>) {
    match parse(text, origin) {
        Ok(objects) => examine(objects, applier),
        Err(error) => {
            let is_template = is_template(text);
            let documents = text.split("\n---").filter(|document| !is_template && document.len() < text.len());
            let mut objects: Vec<_> = documents.flat_map(|document| parse(document, origin)).flatten().collect();
            for object in &mut objects {
                object.source = None;
            }
            (examine(objects, applier).0, vec![Flaw { error, identity: origin.into(), is_template }])
        }
    }
}

fn is_template(text: &str) -> bool {
    (text.contains("{{") || text.contains("{%")) && !text.contains("# Source: ")
}

fn examine(mut objects: Vec<Object>, applier: Option<Applier>) -> (Vec<Object>, Vec<Flaw>) {
    objects.retain(|object| !is_beside_manifests(object));
    let mut flaws = Vec::new();
    let mut number = 0;
    objects.retain_mut(|object| {
        number += 1;
        // Argo CD names its hooks so.
        if let (None, Some(prefix)) = (field(object, "name"), field(object, "generateName").map(str::to_owned)) {
            object.edit(|json| json["metadata"]["name"] = prefix.into());
        }
        let placeholder = placeholder_in(object, number, applier == Some(Applier::Flux));
        let is_template = placeholder.is_some();
        let Some(fault) = placeholder.or_else(|| fault_of(object, number)) else { return true };
        let origin = &object.origin;
        let lines = object.source.as_ref().filter(|_| !origin.ends_with('/')).and_then(|source| source.lines());
        let line = lines.map(|lines| format!(":{}", lines.start())).unwrap_or_default();
        let identity = format!("{origin} {} {is_template}", object.title());
        flaws.push(Flaw { error: unreadable(format!("{origin}{line}: {fault}")), identity, is_template });
        is_template && field(object, "name").is_some_and(|name| !has_placeholder(name))
    });
    (objects, flaws)
}

/// Returns whether a file may have objects of Kubernetes, and is not, say, a file of values beside them.
pub fn has_objects(text: &str) -> bool {
    let text = konfidence_sdk_base::text::decode_lossy(text.as_bytes());
    let has_key = |key: &str| {
        // A file of values may have such a key further down, and SOPS may have encrypted it.
        let mut lines = text.lines().filter_map(|line| line.trim_start_matches(['"', '\'']).strip_prefix(key));
        lines.any(|rest| !rest.contains("ENC["))
    };
    let first = text
        .lines()
        .find(|line| !line.trim().is_empty() && !line.trim_start().starts_with(['#', '%']) && line.trim_end() != "---");
    let is_plain = first.is_some_and(|line| line.starts_with(char::is_alphabetic));
    // An object that lacks one of the two must not pass for such a file.
    if has_key("metadata:") && (has_key("apiVersion:") || has_key("kind:")) {
        return true;
    }
    text.contains("apiVersion")
        && text.contains("kind")
        && (!is_plain || (has_key("apiVersion") && has_key("kind")) || text.contains("\n{"))
}

/// Returns whether a document configures a tool such as Skaffold, or is what Helm prints after it has pulled a chart.
fn is_beside_manifests(object: &Object) -> bool {
    let is_preamble =
        object.json().as_object().is_some_and(|fields| fields.keys().all(|key| key == "Pulled" || key == "Digest"));
    is_preamble || (!object.is_manifest() && !object.group().is_empty() && object.group() != "kustomize.config.k8s.io")
}

/// Returns the documents of a text, whatever they hold.
pub(crate) fn parse(text: &str, origin: &str) -> Result<Vec<Object>, ForecastError> {
    // A list counts by the number of its objects.
    let is_huge = |document: &str| {
        document.len() >> 20 >= MAX_OBJECT_MIB
            && document.len() >> 20 >= MAX_OBJECT_MIB * document.matches("apiVersion").count()
    };
    if text.split("\n---").any(is_huge) {
        return Err(unreadable(format!(
            "{origin} has an object of more than {MAX_OBJECT_MIB} MiB, and an API server takes 3: keep its content elsewhere"
        )));
    }
    let (mut documents, is_strict) = yaml::parse_each(&[text]).and_then(|mut all| all.remove(0)).map_err(|why| {
        if yaml::is_limit(&why) {
            return unreadable(format!("{origin}: {why}"));
        }
        let place = captured(r"line (\d+)", &why).map(|line| format!(" at line {line}")).unwrap_or_default();
        let fault = if is_template(text) {
            format!("is no valid YAML{place}, and looks like a template: {RENDER}")
        } else {
            format!("is no valid YAML or JSON{place}: correct it, and keep the messages of its generator out of it")
        };
        unreadable(format!("{origin} {fault}")).with_raw(&why)
    })?;
    documents.retain(|document| !document.is_null());
    let mut objects = Vec::with_capacity(documents.len());
    for (source, document) in Source::of_each(text, documents.len(), is_strict).into_iter().zip(documents) {
        for mut object in Object::of_documents(vec![document], origin) {
            object.source = Some(source.clone());
            objects.push(object);
        }
    }
    Ok(objects)
}

fn unreadable(message: String) -> ForecastError {
    ForecastError::new(RefusalClass::Unreadable, message)
}

fn field<'a>(object: &'a Object, name: &str) -> Option<&'a str> {
    object.json()["metadata"][name].as_str().filter(|value| !value.is_empty())
}

/// Returns why the object with this number cannot be applied as it is.
fn fault_of(object: &Object, number: usize) -> Option<String> {
    let json = object.json();
    if object.group() == "kustomize.config.k8s.io" {
        return Some("it is a kustomization: name its folder, or render it with `kubectl kustomize`".into());
    }
    let name = field(object, "name");
    let subject = || name.map_or(format!("document {number}"), |_| object.title().trim().into());
    if let Some(missing) = ["apiVersion", "kind"].iter().find(|field| text(&json[field]).is_empty()) {
        return Some(format!("{} has no {missing}: add that, or name rendered manifests only", subject()));
    }
    let kind = object.kind_name();
    // A misspelt type would pass for that of an operator, about which no rule says anything.
    if !is_type(object.api_version(), kind) {
        return Some(format!(
            "the apiVersion or the kind of {} is misspelt: write them as in `apps/v1` and `Deployment`",
            subject()
        ));
    }
    name.is_none().then(|| match &json["metadata"]["name"] {
        Value::Number(_) | Value::Bool(_) => format!("the name of the {kind} in document {number} needs quotes"),
        _ => format!("the {kind} in document {number} has no metadata.name: add one"),
    })
}

/// Returns what has yet to be rendered in the object with this number.
fn placeholder_in(object: &Object, number: usize, substitutes: bool) -> Option<String> {
    let has_placeholder = |text: &str| has_placeholder(text) && !(substitutes && text.contains("${"));
    let kind = object.kind_name();
    if object.json()["metadata"]["name"].is_object() {
        return Some(format!("the name of the {kind} in document {number} is a template: {RENDER}"));
    }
    let names = ["name", "namespace"].map(|name| field(object, name).unwrap_or_default());
    if names.into_iter().any(has_placeholder) {
        return Some(format!(
            "the name or the namespace of the {kind} in document {number} has a placeholder: {RENDER}"
        ));
    }
    // The objects of operators may have templates of their own.
    let has_pods = !object.pods.containers.is_empty();
    (has_pods && object.images.iter().any(|image| has_placeholder(image)))
        .then(|| format!("an image of {} has a placeholder: {RENDER}", object.title()))
}

fn is_type(api_version: &str, kind: &str) -> bool {
    let is_lower = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    let is_version =
        api_version.ends_with(is_lower) && api_version.chars().all(|letter| is_lower(letter) || "./-".contains(letter));
    let is_built_in = ["v1", "apps/v1", "batch/v1", "networking.k8s.io/v1"].contains(&api_version);
    let is_capitalized = kind.starts_with(char::is_uppercase) && kind.contains(char::is_lowercase);
    is_version
        && (is_capitalized || !is_built_in)
        && kind.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '-')
}

/// Returns whether a name or an image has a sign that no valid one has, and that templates use.
fn has_placeholder(name: &str) -> bool {
    name.contains(['$', '{', '<', '%']) || name.contains(":__") || name.starts_with("__")
}
