//! The values and the keys of Secrets that come from the variables of a CI job (D224).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::naming::check_object_name;
use konfidence_sdk_core::path;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Stage;
use crate::format::SecretKey;

/// The Secret beside a Stage that has the values of `fromCi`.
pub const CI_VALUES: &str = "konfidence-ci-values";
/// The label that has Flux update a release as soon as a Secret with its values changes.
pub(crate) const WATCHED_BY_FLUX: (&str, &str) = ("reconcile.fluxcd.io/watch", "Enabled");
/// Maximum length of a key of a Secret.
const MAX_KEY: usize = 253;

/// What `konfidence secrets` stores for a stage. Each text names variables of the job, as `${NAME}`.
#[derive(Serialize, Deserialize, JsonSchema, Clone, Debug, Default)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FromCi {
    /// For a chart: values by their path, as in `db.password: ${DB_PASSWORD}` or `env[name=TOKEN].value: ${TOKEN}`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub values: BTreeMap<String, String>,
    /// The keys of Secrets in the stage's namespace, by the name of the Secret.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<String, BTreeMap<String, String>>,
    /// Whether setup.yaml lets those who push store them. That changes the stage without an approval.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub grant: bool,
}

/// A piece of a text with variables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Piece<'a> {
    Text(&'a str),
    Variable(&'a str),
}

/// Splits a text at each `${NAME}`. Returns `None` if it has none, or one of another form such as `${NAME:-default}`.
pub(crate) fn pieces(text: &str) -> Option<Vec<Piece<'_>>> {
    let mut parts = text.split("${");
    let mut pieces = vec![Piece::Text(parts.next()?)];
    for part in parts {
        let (name, rest) = part.split_once('}')?;
        if name.is_empty() || !name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_') {
            return None;
        }
        pieces.extend([Piece::Variable(name), Piece::Text(rest)]);
    }
    (pieces.len() > 1).then_some(pieces)
}

fn is_of_key(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || ".-_".contains(letter)
}

impl FromCi {
    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty() && self.secrets.is_empty() && !self.grant
    }

    /// Returns the names of the variables that a job needs.
    pub fn variables(&self) -> BTreeSet<&str> {
        let texts = self.values.values().chain(self.secrets.values().flat_map(BTreeMap::values));
        let all = texts.flat_map(|text| pieces(text).unwrap_or_default());
        all.filter_map(|piece| if let Piece::Variable(name) = piece { Some(name) } else { None }).collect()
    }

    /// Returns where the value at `path` is stored.
    pub(crate) fn place_of(path: &str) -> SecretKey {
        SecretKey::new(CI_VALUES.into(), path.replace(|letter| !is_of_key(letter), "_"))
    }
}

impl Stage {
    /// Returns all values that come from Secrets, by their path.
    pub(crate) fn secret_values(&self) -> BTreeMap<String, SecretKey> {
        let from_ci = self.from_ci.values.keys().map(|path| (path.clone(), FromCi::place_of(path)));
        // Flux knows only Helm's spelling.
        let respelled =
            |text: String| path::parse(&text).filter(|_| text.contains('"')).map_or(text, |it| path::for_helm(&it));
        self.secrets.clone().into_iter().chain(from_ci).map(|(text, key)| (respelled(text), key)).collect()
    }

    /// No message quotes a text, which may be the secret itself.
    pub(super) fn check_from_ci(&self, name: &str, is_chart: bool) -> Result<(), String> {
        let field = format!("stages.{name}.fromCi");
        let FromCi { values, secrets, grant } = &self.from_ci;
        if !is_chart && !values.is_empty() {
            return Err(format!("{field}.values is for a chart: name the keys of a Secret in {field}.secrets"));
        }
        if *grant && values.is_empty() && secrets.is_empty() {
            return Err(format!("{field}.grant has nothing to grant: add `values` or `secrets`, or remove it"));
        }
        let mut paths_by_key = BTreeMap::new();
        for (path, text) in values {
            let key = FromCi::place_of(path).key;
            check_entry(&format!("{field}.values"), &key, text)?;
            if self.secrets.contains_key(path) {
                return Err(format!("stage {name} has {path} in `secrets` and in `fromCi`: remove one"));
            }
            if let Some(other) = paths_by_key.insert(key, path) {
                return Err(format!(
                    "{field}.values would store {other} and {path} under one key: move one to `secrets`"
                ));
            }
        }
        for (secret, entries) in secrets {
            check_object_name(secret)
                .map_err(|why| format!("{field}.secrets has the invalid name {secret:?}: {why}"))?;
            if secret.starts_with("konfidence-") || entries.is_empty() {
                return Err(format!(
                    "{field}.secrets.{secret} needs keys, and a name that does not begin with konfidence-"
                ));
            }
            entries.iter().try_for_each(|(key, text)| check_entry(&format!("{field}.secrets.{secret}"), key, text))?;
        }
        Ok(())
    }
}

fn check_entry(field: &str, key: &str, text: &str) -> Result<(), String> {
    if !(1..=MAX_KEY).contains(&key.len()) || !key.chars().all(is_of_key) {
        return Err(format!("{field} has the key {key:?}: write 1 to {MAX_KEY} letters, digits and .-_"));
    }
    match pieces(text) {
        Some(_) => Ok(()),
        None => Err(format!(
            "{field}.{key} names no variable: write ${{NAME}} without a default, and never the secret itself"
        )),
    }
}
