//! The keys of one file, each with its value. An element of a list is found by its name, as in a field's path (V70).

use std::collections::BTreeMap;

use konfidence_sdk_base::located::{self, Content, Node, ScalarStyle};
use konfidence_sdk_base::text::decode_lossy;

use super::secrets::may_be_credential;
use crate::fields::discover::selector;
use crate::fields::path::join;
use crate::glob::replace_word;

/// Values by their keys. A file without keys has its whole text under the empty key.
pub(super) type Keys = BTreeMap<String, String>;

/// Returns the keys of a file of `stage`. One that `has_both_stages` gives only the keys that name this stage.
pub(super) fn of(file: &str, text: &str, stage: &str, has_both_stages: bool) -> Keys {
    let text = &*decode_lossy(text.as_bytes());
    let parsed = match file.rsplit('/').next().and_then(|name| name.rsplit_once('.')).map(|(_, ending)| ending) {
        Some("yaml" | "yml" | "json") | None => of_yaml(text, stage),
        Some("env" | "properties") => of_assignments(text),
        Some(_) => None,
    };
    let keys = parsed.unwrap_or_else(|| [(String::new(), text.replace("\r\n", "\n"))].into());
    if !has_both_stages {
        return keys;
    }
    let general = keys.into_iter().map(|(key, value)| (replace_word(&key, stage, "{stage}"), value));
    general.filter(|(key, _)| key.contains("{stage}")).collect()
}

/// Splits `NAME=VALUE`. A line of Base64 ends with that sign too, and must not become a key.
fn assignment(text: &str) -> Option<(&str, &str)> {
    let (name, value) = text.trim().trim_start_matches("export ").split_once('=')?;
    let name = name.trim();
    let is_name =
        !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "_.-".contains(letter));
    let may_be_base64 = value.trim_matches('=').is_empty() && !name.contains(['_', '.']) && name != name.to_uppercase();
    (is_name && !may_be_base64 && !may_be_credential(name)).then(|| (name, value.trim()))
}

fn of_assignments(text: &str) -> Option<Keys> {
    let lines = text
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && !line.starts_with('#') && !line.starts_with("sops_"));
    lines.map(|line| assignment(line).map(|(name, value)| (name.into(), value.into()))).collect()
}

fn kind_of(document: &Node) -> Option<&str> {
    document.get("metadata").and(document.get("kind")?.text())
}

fn of_yaml(text: &str, stage: &str) -> Option<Keys> {
    let documents = located::parse(text).ok()?;
    let mut keys = Keys::new();
    for document in &documents {
        if document.text().is_some_and(|text| !["", "~"].contains(&text)) {
            return None;
        }
        let kind = kind_of(document);
        // Stages often name their objects differently, so a name counts only where it tells two apart.
        let has_namesakes = documents.iter().filter(|other| kind_of(other) == kind).nth(1).is_some();
        let name = document.get("metadata").and_then(|metadata| metadata.get("name")?.text()).unwrap_or_default();
        let title = match kind {
            Some(kind) if has_namesakes => format!("{kind}/{} ", replace_word(name, stage, "{stage}")),
            Some(kind) => format!("{kind} "),
            None => String::new(),
        };
        let mut walk = Walk { text, opens_blocks: !title.contains("Secret"), keys: Keys::new() };
        walk.node(document, "");
        let own = walk.keys.into_iter().filter(|(key, _)| !key.is_empty() && !key.starts_with("sops."));
        keys.extend(own.map(|(key, value)| (format!("{title}{key}"), value)));
    }
    Some(keys)
}

/// Returns the text of a map's key. Keys are stored, so one that may be a credential is replaced.
fn name_of(key: &Node) -> &str {
    key.text()
        .filter(|name| !name.is_empty())
        .map_or("?", |name| if may_be_credential(name) { "<credential>" } else { name })
}

struct Walk<'a> {
    text: &'a str,
    /// Whether YAML within a text, such as `helm.values`, has keys of its own.
    opens_blocks: bool,
    keys: Keys,
}

impl Walk<'_> {
    fn add(&mut self, path: &str, value: &str) {
        self.keys.entry(path.into()).and_modify(|known| known.extend([", ", value])).or_insert_with(|| value.into());
    }

    fn node(&mut self, node: &Node, path: &str) {
        match &node.content {
            Content::Scalar(text, ScalarStyle::Literal { .. }) if self.block(text, path) => {}
            Content::Scalar(text, _) => self.add(path, text),
            Content::Alias => self.add(path, self.text.get(node.span.clone()).unwrap_or_default()),
            // `emptyDir: {}` means something.
            Content::Map(_) if node.entries().is_empty() => self.add(path, "{}"),
            Content::List(items) if items.is_empty() => self.add(path, "[]"),
            Content::Map(_) => {
                for [key, value] in node.entries() {
                    self.node(value, &join(path, name_of(key)));
                }
            }
            Content::List(items) => items.iter().enumerate().for_each(|(index, item)| self.element(item, index, path)),
        }
    }

    /// Adds the keys of a block of YAML, and returns whether `text` is one.
    fn block(&mut self, text: &str, path: &str) -> bool {
        let is_yaml =
            self.opens_blocks && ["values", "patch", ".yaml\"", ".yml\""].iter().any(|end| path.ends_with(end));
        let documents = if is_yaml { located::parse(text).unwrap_or_default() } else { Vec::new() };
        let [document] = &documents[..] else { return false };
        if document.text().is_some() || kind_of(document).is_some_and(|kind| kind.contains("Secret")) {
            return false;
        }
        let mut inner = Walk { text, opens_blocks: false, keys: Keys::new() };
        inner.node(document, path);
        self.keys.extend(inner.keys);
        true
    }

    fn element(&mut self, item: &Node, index: usize, path: &str) {
        if let Some(text) = item.text() {
            return match assignment(text) {
                Some((name, value)) => self.add(&format!("{path}[{name}]"), value),
                None => self.add(path, text),
            };
        }
        // A URL may have a password, and keys are stored.
        let Some((by, name)) =
            selector(item).filter(|(_, name)| !name.contains(['@', '?']) && !may_be_credential(name))
        else {
            return self.node(item, &format!("{path}[{index}]"));
        };
        let path = format!("{path}[{by}={name}]");
        for [key, value] in item.entries().iter().filter(|[key, _]| key.text() != Some(by)) {
            self.node(value, &join(&path, name_of(key)));
        }
        if item.entries().len() == 1 {
            self.add(&path, "");
        }
    }
}
