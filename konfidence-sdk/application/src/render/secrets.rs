//! The secrets that stand in a team's files, and would reach the registry (D8).

use std::collections::BTreeSet;

use konfidence_sdk_core::first_of;

use crate::config::Config;
use crate::object::json::{leaves, path_of, visit_texts};
use crate::object::{Kind, Object, guess};
use crate::stage::RenderedStage;

/// Maximum number of secrets that the warning names.
const MAX_NAMED: usize = 30;

pub(super) fn warning(stages: &[RenderedStage]) -> Option<String> {
    describe(stages, &stages.iter().flat_map(secrets_in_files).map(|it| it.name).collect())
}

/// Refuses a Secret whose content stands in the files, unless `config` names it. What only looks secret is left to the warning.
pub(crate) fn refuse_plain(config: &Config, stages: &[RenderedStage]) -> Result<(), String> {
    let all = stages.iter().flat_map(secrets_in_files).filter_map(|it| Some((it.secret?, it.name)));
    let (secrets, exposed): (BTreeSet<_>, BTreeSet<_>) =
        all.filter(|(secret, _)| !config.plain_secrets.iter().any(|waived| is_named(secret, waived))).unzip();
    let Some(text) = describe(stages, &exposed) else { return Ok(()) };
    let names = Vec::from_iter(secrets).join(", ");
    Err(format!("{text}; if that content is not secret, add `plainSecrets: [{names}]` to konfidence.yaml"))
}

/// Returns whether `secret` is `name`, or that with the ten characters that Kustomize derives from the content.
fn is_named(secret: &str, name: &str) -> bool {
    let is_hash = |end: &str| end.len() == 10 && end.chars().all(|letter| "2456789bcdfghkmt".contains(letter));
    secret == name || secret.rsplit_once('-').is_some_and(|(stem, end)| stem == name && is_hash(end))
}

/// Something secret in the files.
struct Exposed {
    name: String,
    /// The name of the Secret that has it.
    secret: Option<String>,
}

impl Exposed {
    fn new(name: String, object: Option<&Object>) -> Self {
        Self { name, secret: object.filter(|it| it.is(Kind::Secret)).map(|it| it.name().into()) }
    }
}

fn describe(stages: &[RenderedStage], exposed: &BTreeSet<String>) -> Option<String> {
    let remedy = match stages.iter().find(|stage| stage.is_chart()) {
        Some(chart) if !chart.secret_files.is_empty() => {
            "to keep a value out, name its path in the stage's `secrets`, and name a file in .helmignore"
        }
        Some(_) => "to keep a value out, name its path in the stage's `secrets`",
        None => "to keep a Secret out, create it in the stage's namespace instead, or encrypt it with SOPS",
    };
    let named = first_of(exposed, MAX_NAMED, ", ");
    (!exposed.is_empty())
        .then(|| format!("whoever can read the registry can read {named}, as they stand in the files: {remedy}"))
}

/// Names the Secrets, values, variables and files whose secret content stands in the files.
fn secrets_in_files(stage: &RenderedStage) -> Vec<Exposed> {
    let references = references(stage);
    let is_secret = |key: &str, text: &str| {
        let is_named = guess::may_be_secret(text) && !references.contains(text) && guess::is_key_of_secret(key);
        is_named || guess::has_credentials(text)
    };
    let mut exposed: Vec<_> =
        stage.secret_files.iter().map(|path| Exposed::new(format!("the chart's file {path}"), None)).collect();
    let mut named_texts = BTreeSet::new();
    for (keys, value) in stage.plan.chart.iter().flat_map(|chart| leaves(&chart.values)) {
        let last = keys.last().copied().unwrap_or_default();
        let is_reference = keys.iter().any(|key| key.ends_with("Ref") || *key == "secretKeys");
        visit_texts(value, last, &mut |key, text| {
            if !is_reference && is_secret(key, text) {
                let within = if key == last { String::new() } else { format!(" ({key})") };
                exposed.push(Exposed::new(format!("the value {}{within}", path_of(&keys)), secret_with(stage, text)));
                named_texts.insert(text);
            }
        });
    }
    let is_news = |key: &str, text: &str| is_secret(key, text) && !named_texts.contains(text);
    let has_cipher =
        |object: &Object| object.entries().iter().any(|(_, text)| text.contains(super::placeholders::ENCRYPTED));
    // SOPS leaves a value readable if its rules do not select the key.
    for secret in stage.objects.iter().filter(|object| object.is(Kind::Secret) && object.is_encrypted()) {
        let readable = secret.entries().into_iter().filter(|(_, text)| !text.is_empty() && !text.starts_with("ENC["));
        exposed.extend(
            readable.map(|(key, _)| Exposed::new(format!("the key {key} of {}", secret.title()), Some(secret))),
        );
    }
    for object in stage.objects.iter().filter(|object| !object.is_encrypted() && !has_cipher(object)) {
        if object.is(Kind::Secret) && !object.varies() && object.has_data() {
            exposed.push(Exposed::new(object.title(), Some(object)));
            continue;
        }
        // A fixed entry beside a generated one is secret, unless it is such as the name of a user (D255).
        let is_fixed_secret = |key: &str, text: &str| {
            let is_known = references.contains(text) || named_texts.contains(text);
            object.is(Kind::Secret) && guess::may_be_secret(text) && !is_known && !guess::is_key_beside_secret(key)
        };
        let entries = object.entries().into_iter();
        for (key, _) in entries.filter(|(key, text)| is_news(key, text) || is_fixed_secret(key, text)) {
            exposed.push(Exposed::new(format!("the key {key} of {}", object.title()), Some(object)));
        }
        exposed.extend(
            variables(object)
                .filter(|(name, text)| is_news(name, text))
                .map(|(name, _)| Exposed::new(format!("the variable {name}"), None)),
        );
    }
    exposed
}

/// Returns the Secret into which a chart puts the value `text`.
fn secret_with<'a>(stage: &'a RenderedStage, text: &str) -> Option<&'a Object> {
    let mut secrets = stage.objects.iter().filter(|object| object.is(Kind::Secret));
    secrets.find(|secret| secret.entries().iter().any(|(_, entry)| *entry == text))
}

fn variables(object: &Object) -> impl Iterator<Item = (&str, &str)> {
    let mut all = Vec::new();
    for (_, pod) in object.pod_specs() {
        let containers = ["containers", "initContainers"].into_iter().filter_map(|list| pod[list].as_array()).flatten();
        let variables = containers.filter_map(|container| container["env"].as_array()).flatten();
        all.extend(variables.filter_map(|variable| variable["name"].as_str().zip(variable["value"].as_str())));
    }
    all.into_iter()
}

/// Returns the names of Secrets and of their keys. A value that is one of them says where a secret is.
fn references(stage: &RenderedStage) -> BTreeSet<&str> {
    let mut references = BTreeSet::new();
    for object in &stage.objects {
        references.extend(object.is(Kind::Secret).then(|| object.name()));
        references.extend(object.pods.secret_names());
        visit_texts(&object.json()["spec"], "", &mut |field, text| {
            references.extend(matches!(field, "key" | "secretName").then_some(text));
        });
    }
    references
}

/// Returns whether a file of a chart has a name or a line that looks secret.
pub(crate) fn is_secret_file(path: &str, content: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path).to_lowercase();
    let is_secret_line = |line: &str| {
        line.split_once([':', '=']).is_some_and(|(key, value)| {
            let value = value.trim().trim_matches(['"', '\'', ',']);
            let is_one_word = |text: &str| !text.trim().contains([' ', '(', '$', '{', '#']);
            is_one_word(key) && is_one_word(value) && guess::may_be_secret(value) && guess::is_key_of_secret(key)
        })
    };
    let has_secret_name = name.starts_with(".env") || name.contains("secret") || name.contains("credential");
    let is_data = ["cfg", "conf", "env", "ini", "json", "properties", "toml", "yaml", "yml"]
        .contains(&name.rsplit('.').next().unwrap_or_default());
    let is_filled_in = content.contains("{{") || content.contains("ENC[");
    (has_secret_name && !is_filled_in)
        || guess::has_credentials(content)
        || (is_data && content.lines().any(is_secret_line))
}
