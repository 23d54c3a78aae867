//! The corpus of harmful and harmless edits, as pairs of manifests. `README.md` beside this file describes its form.

use std::collections::BTreeMap;

use serde::Deserialize;

const PARTS: &str = include_str!("parts.yaml");

/// Public reports that were at hand when the rules were written, and the third that was set aside until then.
pub(crate) const REPORTS: &str = include_str!("reports.yaml");
pub(crate) const REPORTS_ASIDE: &str = include_str!("reports-aside.yaml");
/// The same for edits that only look dangerous.
pub(crate) const HARMLESS: &str = include_str!("harmless.yaml");
pub(crate) const HARMLESS_ASIDE: &str = include_str!("harmless-aside.yaml");

#[derive(Deserialize, Default)]
#[serde(default)]
pub(crate) struct Case {
    pub(crate) id: String,
    parts: Vec<String>,
    with: String,
    both: Vec<(String, String)>,
    edit: Vec<(String, String)>,
    drop: Vec<String>,
    add: String,
    /// As `KIND NAME`.
    pub(crate) objects: Vec<String>,
    pub(crate) cause: String,
}

pub(crate) fn cases(file: &str) -> Vec<Case> {
    serde_saphyr::from_str(file).unwrap()
}

impl Case {
    /// Returns the manifests that run, and those that follow them.
    pub(crate) fn sides(&self) -> [String; 2] {
        let parts: BTreeMap<String, String> = serde_saphyr::from_str(PARTS).unwrap();
        let shared: Vec<_> = self.parts.iter().map(|name| &*parts[name]).chain([&*self.with]).collect();
        let before = self.replace(&shared.join("---\n"), &self.both);
        let edited = self.replace(&before, &self.edit);
        let kept = edited.split("---\n").filter(|document| !self.drop.contains(&title(document)));
        let after: Vec<_> = kept.chain([&*self.add]).collect();
        [before, after.join("---\n")]
    }

    fn replace(&self, text: &str, replacements: &[(String, String)]) -> String {
        replacements.iter().fold(text.to_owned(), |text, (old, new)| {
            assert!(text.contains(old), "{} lacks {old:?}", self.id);
            text.replace(old, new)
        })
    }
}

fn title(document: &str) -> String {
    let object: serde_json::Value = serde_saphyr::from_str(document).unwrap_or_default();
    [&object["kind"], &object["metadata"]["name"]].map(|name| name.as_str().unwrap_or_default()).join(" ")
}
