//! `konfidence status` for a project that is released through git (V40).

use comfy_table::ContentArrangement;
use konfidence_sdk::project::versions::internal::hide_settled_apps;
use konfidence_sdk::project::versions::{Note, VersionTable};
use konfidence_sdk_git::project::internal::said_once;

use super::candidate::command;
use crate::format::{WIDTH, table, wrapped};

/// Returns the lines, which are escaped.
pub(crate) fn lines(versions: &VersionTable, project: &str, shows_all: bool) -> Vec<String> {
    let mut shown = versions.rows.clone();
    let hidden = if shows_all { 0 } else { hide_settled_apps(&mut shown) };
    let rows = shown.iter().map(|row| {
        let cells = row.cells.iter().map(|cell| cell.as_ref().map_or("-".into(), ToString::to_string));
        [row.name.clone()].into_iter().chain(cells).collect()
    });
    let rows: Vec<Vec<_>> = rows.collect();
    let mut lines = Vec::new();
    if !rows.is_empty() {
        let mut table = table(&[&["app".into()], &*versions.stages].concat(), &rows);
        // With more than four stages, narrower columns would break most versions.
        let width = usize::from(WIDTH).max(20 * (versions.stages.len() + 1));
        table.set_content_arrangement(ContentArrangement::Dynamic).set_width(width.try_into().unwrap_or(u16::MAX));
        lines.push(table.trim_fmt());
    }
    match hidden {
        0 => {}
        1 => lines.push("1 app is the same in all stages; --all shows it".into()),
        hidden => lines.push(format!("{hidden} apps are the same in all stages; --all shows them")),
    }
    lines.extend((!versions.notes.is_empty() || !versions.decisions.is_empty()).then(String::new));
    lines.extend(note_lines(&versions.notes));
    for review in &versions.decisions {
        let kind = if review.rollback.is_some() { "rollback of " } else { "" };
        let subject = format!("{kind}{} in {}:", review.app, review.stage);
        let command = command(review, project);
        let gap = if subject.len() + command.len() < WIDTH.into() { " " } else { "\n  " };
        lines.push(format!("{subject}{gap}{command}"));
        lines.extend(review.rollback.iter().map(|rollback| wrapped(&format!("  {rollback}"))));
        match review.changes.as_deref() {
            Some([_]) => {}
            Some(_) => lines.push(wrapped(&format!("  this approval covers {}", review.title))),
            None => lines.push(wrapped(&format!(
                "  to see which versions this promotion changes, run `konfidence diff {} -n {project}`",
                review.promotion
            ))),
        }
        lines.extend(review.warnings.iter().map(|warning| wrapped(&format!("  warning: {warning}"))));
    }
    lines
}

/// Returns the escaped lines of `notes`. What many apps have in common is said once.
pub(super) fn note_lines(notes: &[Note]) -> Vec<String> {
    let notes = notes.iter().map(|note| {
        let subject = if let [app] = &*note.apps { Some((note.stage.clone(), app.clone())) } else { None };
        (subject, format!("{}: {}", note.subject(), note.text))
    });
    said_once(notes).iter().map(|note| wrapped(note)).collect()
}
