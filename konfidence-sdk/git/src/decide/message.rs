//! The message of a commit.

use std::sync::LazyLock;

use konfidence_sdk_core::text::OneLine;
use kube::ResourceExt;
use regex::Regex;

use crate::fields;
use crate::load::View;
use crate::record::{Phase, Record, Release};

const TITLE: &str = "{stage}: {action} {versions}";
/// Begins the line that marks a commit as a release.
pub(super) const VECTOR: &str = "Vector: ";

pub(super) fn of(view: &View, record: &Record, release: &Release) -> String {
    let action = match release.phase {
        Phase::Fencing => "withdraw",
        _ if view.is_active(&release.id) => "revert to",
        _ if view.is_rollback() => "roll back to",
        _ => "promote",
    };
    let all = &view.target.fields;
    let changed =
        fields::differing_components(all, &release.replaced, &release.values).into_iter().filter_map(|name| {
            let version = fields::version_of(all, &name, &release.values)?;
            Some(format!("{name} {}", if version.tag.is_empty() { version.digest } else { version.tag }))
        });
    let title = view.target.message.as_deref().unwrap_or(TITLE).replace("{action}", action);
    let title = title.replace("{stage}", &view.name()).replace("{versions}", &changed.collect::<Vec<_>>().join(", "));
    let mut lines = vec![title, String::new(), format!("{VECTOR}{}", release.vector)];
    let overtaken = record.committed.as_ref().and_then(|failed| match &failed.phase {
        Phase::Overtaken { reason, .. } if view.is_active(&release.id) => Some(reason.clone()),
        _ => None,
    });
    if let Some(reason) = overtaken.or(view.abort().map(|abort| abort.to_string())) {
        lines.push(format!("Reason: {}", without_references(&reason)));
    } else if let Some(promotion) = view.promotion.as_ref().filter(|_| release.id == view.wanted.id) {
        lines.push(format!("Promotion: {}", promotion.name_any()));
        lines.extend(view.approvers().iter().map(|approver| format!("Approved-by: {approver}")));
    }
    lines.extend(release.note.iter().map(|note| format!("Note: {note}")));
    lines.iter().map(|line| OneLine(line).to_string()).collect::<Vec<_>>().join("\n")
}

/// Breaks each reference to an issue. A host would close that after a word such as "fix", also in "did not fix #1".
fn without_references(text: &str) -> String {
    static REFERENCE: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r"(?i-u)([#!]|\bGH-|/issues/|/work_items/)(\d)").ok());
    REFERENCE.as_ref().map_or(String::new(), |reference| reference.replace_all(text, "$1 $2").into())
}
