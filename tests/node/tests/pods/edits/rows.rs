//! The rows of `tests/node/edits/rows.yaml`.

use std::fs;

use serde::Deserialize;

/// One edit, and what Konfidence has to do about it beyond being no worse than the plain tools.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Row {
    pub(super) name: String,
    /// The edit in words, for the table.
    pub(super) edit: String,
    /// `chart`, `manifests`, or both.
    pub(super) forms: Vec<String>,
    /// A script that runs once, before the installation.
    #[serde(default)]
    pub(super) prepare: String,
    /// A script that edits the files of every version.
    #[serde(default)]
    pub(super) base: String,
    /// A script that edits the files of every version but the first.
    #[serde(default)]
    pub(super) script: String,
    /// Whether Konfidence first takes over version 1 as it is.
    #[serde(default = "yes")]
    adopts: bool,
    #[serde(default = "usual_steps")]
    pub(super) steps: Vec<Step>,
    /// A pattern in the finding that stops the edit. Without one, a stop is a false alarm.
    pub(super) stops: Option<String>,
    /// A pattern that a command has to print.
    pub(super) says: Option<String>,
    /// No request may fail, no row be lost and no store restart, whatever the plain tools do.
    #[serde(default)]
    pub(super) harmless: bool,
    /// No row may be lost, even after the finding is accepted.
    #[serde(default)]
    pub(super) keeps_rows: bool,
    /// Why more requests fail than with the plain tools. The table shows this as a limit of the product.
    pub(super) worse: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Step {
    pub(super) name: String,
    /// The script of both sides.
    pub(super) run: String,
    /// The version that answers all requests in the end.
    pub(super) answers: u32,
    /// A version that may answer no request.
    pub(super) never: Option<u32>,
    /// A script that has to succeed for Konfidence in the end.
    pub(super) then: String,
    /// In the end Konfidence does not run the application, so `status` names no version.
    pub(super) unmanaged: bool,
    /// The user deletes the application, so nothing is counted.
    pub(super) wipes: bool,
}

fn step(name: &str, run: &str, answers: u32) -> Step {
    Step { name: name.into(), run: run.into(), answers, ..Step::default() }
}

fn usual_steps() -> Vec<Step> {
    vec![step("abort", "abort 2", 1), step("release", "release 3", 3), step("rollback", "rollback", 1)]
}

fn yes() -> bool {
    true
}

pub(super) fn read() -> Vec<Row> {
    let text = fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/edits/rows.yaml")).unwrap();
    let mut rows: Vec<Row> = serde_saphyr::from_str(&text).unwrap();
    for row in rows.iter_mut().filter(|row| row.adopts) {
        row.steps.insert(0, step("adoption", "adopt", 1));
    }
    rows
}
