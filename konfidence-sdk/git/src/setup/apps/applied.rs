//! The record of the `konfidence.yaml` that a set-up has applied (V162).

use std::collections::BTreeSet;

use konfidence_types::extension::Extension;
use konfidence_types::{VectorTemplate, annotation};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Apps, Expansion, SetupRecord};
use crate::setup::TEMPLATE;
use crate::setup::objects::object;

/// On a project's VectorTemplate, where admission reserves it for the role `admin`.
pub const APPLIED_FILE: Extension<AppliedFile> = Extension::new("konfidence.cloud/applied-file");

/// The `konfidence.yaml` of a project's last set-up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AppliedFile {
    /// Its text.
    pub text: String,
    /// Its path from the root of the repository. `None`: it is not compared with a file there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub path: Option<String>,
    /// Whether the set-up has made its last write. Until then no app joins, because its gates may not exist.
    pub is_finished: bool,
    /// The apps that the set-up has left out and named, so that the status does not repeat them.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub left_out: BTreeSet<String>,
    /// The apps that the set-up has accepted although they are in none of the file's teams.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub teamless: BTreeSet<String>,
}

impl AppliedFile {
    /// Returns the file in the template's annotation, or else the one in `record`. One that does not parse is unfinished.
    pub fn of(template: Option<&VectorTemplate>, record: &SetupRecord) -> Option<Self> {
        if let Some(stored) = template.and_then(|template| APPLIED_FILE.read(&template.metadata)) {
            return Some(stored.unwrap_or_default());
        }
        let text = record.file.clone()?;
        Some(Self { text, is_finished: true, left_out: record.left_out.clone(), ..Self::default() })
    }

    /// Returns whether a set-up of a file with the same settings as `apps` has finished.
    pub fn follows(&self, apps: &Apps) -> bool {
        self.is_finished && Apps::parse(&self.text).and_then(Result::ok).is_some_and(|applied| applied.is_same_as(apps))
    }
}

impl Expansion<'_> {
    /// Returns the project's VectorTemplate, which records the file at `path`. A set-up applies it first and last.
    pub fn template(&self, path: Option<&str>, is_finished: bool) -> Value {
        let applied = AppliedFile {
            text: self.apps.text.clone(),
            path: path.map(str::to_owned),
            is_finished,
            left_out: self.faulty.clone(),
            teamless: self.teamless(),
        };
        let annotations =
            json!({annotation::MODE: annotation::MODE_EXTERNAL, APPLIED_FILE.name(): json!(applied).to_string()});
        // A config needs a source, and this template never has a vector.
        let spec = json!({"uploadTarget": "git//versions", "components": [{"name": "git//versions"}]});
        let body = json!({"metadata": {"annotations": annotations}, "spec": spec});
        object("VectorTemplate", &self.apps.project.name, TEMPLATE, body)
    }
}
