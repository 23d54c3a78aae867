//! The versions that CI has named for a template that records tags, and those that its first stage has dropped (V2).
//!
//! They stand in conditions of the template, so their writers need no permission to edit it, and cannot choose a repository (A62).
//! A version is `TAG`, `@DIGEST` or `TAG@DIGEST`.

use std::collections::BTreeMap;

use jiff::Timestamp;
use konfidence_types::{VectorTemplate, condition};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::condition::{Moves, merge, with};

const NAMED: &str = "Named";
const LEFT_OUT: &str = "LeftOut";
const NAMED_AGAIN: &str = "NamedAgain";

/// What a template's status says about the versions of its next vector, by component.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Choices {
    pub named: BTreeMap<String, String>,
    pub left_out: BTreeMap<String, LeftOut>,
    /// The dropped vector, for each component whose dropped version CI has named again. It makes the next vector a new one.
    pub again: BTreeMap<String, String>,
}

/// Versions of one component that a stage has aborted, rolled back or replaced by a hotfix.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LeftOut {
    pub versions: Vec<String>,
    /// The version that later vectors get in their place.
    pub instead: String,
    /// The vector that stays the latest until something else changes, so that its failure stays visible and it can be retried.
    pub after: String,
    /// Whether one of them had been released before the stage went back from it. Naming it again then needs consent.
    #[serde(default, rename = "rolledBack", skip_serializing_if = "std::ops::Not::not")]
    pub is_rolled_back: bool,
}

impl LeftOut {
    pub fn has(&self, version: &str) -> bool {
        self.versions.iter().any(|own| is_same_version(own, version))
    }
}

/// Returns whether two versions agree in the parts that both have. Helm stores the `+` of a version as `_` in a tag.
pub fn is_same_version(one: &str, other: &str) -> bool {
    let [one, other] = [one, other].map(|version| version.split_once('@').unwrap_or((version, "")));
    let as_in_tag = |byte| if byte == b'+' { b'_' } else { byte };
    let agree = |one: &str, other: &str| {
        one.is_empty() || other.is_empty() || one.bytes().map(as_in_tag).eq(other.bytes().map(as_in_tag))
    };
    agree(one.0, other.0) && agree(one.1, other.1)
}

fn read<T: DeserializeOwned + Default>(template: &VectorTemplate, type_: &str) -> T {
    let stored = template.status.as_ref().and_then(|status| condition(&status.conditions, type_));
    stored.and_then(|stored| serde_json::from_str(&stored.message).ok()).unwrap_or_default()
}

impl Choices {
    pub fn of(template: &VectorTemplate) -> Self {
        Self { named: read(template, NAMED), left_out: read(template, LEFT_OUT), again: read(template, NAMED_AGAIN) }
    }

    /// Names a version, which is then no longer left out.
    pub fn name(&mut self, component: &str, version: &str) {
        if let Some(left_out) = self.left_out.get(component).filter(|left_out| left_out.has(version)) {
            self.again.insert(component.into(), left_out.after.clone());
            self.left_out.remove(component);
        }
        self.named.insert(component.into(), version.into());
    }

    pub fn put(&self, template: &mut VectorTemplate, now: Timestamp) {
        let conditions = &mut template.status.get_or_insert_default().conditions;
        for (type_, map) in
            [(NAMED, json!(self.named)), (LEFT_OUT, json!(self.left_out)), (NAMED_AGAIN, json!(self.again))]
        {
            let next = merge(
                condition(conditions, type_),
                type_,
                ("True", type_),
                map.to_string(),
                None,
                Moves::OnStatus,
                now,
            );
            *conditions = with(conditions, next);
            conditions.retain(|stored| stored.type_ != type_ || map != json!({}));
        }
    }
}
