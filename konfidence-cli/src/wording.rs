//! The wording of the lines that a command prints about a team's project (D172, D173, D174).
//!
//! A process works in one project at a time. Once [`adopt`] has read its origins, each line for users goes through [`lines`].

use std::sync::{Mutex, MutexGuard, PoisonError};

use konfidence_sdk::project::pushes::Wording;
use konfidence_sdk_git::project::TEMPLATE;
use konfidence_types::VectorTemplate;
use konfidence_types::git::RECORD_TAGS;

use crate::application::origins;
use crate::cluster::Cluster;

/// Number of characters from which a line is broken between its clauses.
const LONG: usize = 200;

/// With the project that it is for.
static WORDING: Mutex<Option<(String, Wording)>> = Mutex::new(None);

fn adopted() -> MutexGuard<'static, Option<(String, Wording)>> {
    WORDING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Has all later lines name the vectors and commands of the command's project as its team does.
pub(crate) async fn adopt(cluster: &Cluster) {
    if adopted().as_ref().is_none_or(|(project, _)| *project != cluster.namespace) {
        let wording = of(cluster).await;
        *adopted() = wording.map(|wording| (cluster.namespace.clone(), wording));
    }
}

async fn of(cluster: &Cluster) -> Option<Wording> {
    if let Some(of_pushes) = Wording::of(&cluster.namespace, &origins::stored(cluster).await) {
        return Some(of_pushes);
    }
    let template = cluster.api::<VectorTemplate>().get(TEMPLATE).await.ok()?;
    // The vectors of apps have their versions in their names, and so need no Stage.
    let is_assembled = RECORD_TAGS.read(&template.metadata).is_some();
    let stages = if is_assembled { cluster.project().stages().await.ok()? } else { Vec::new() };
    Some(Wording::through_git(&cluster.namespace, stages.iter().map(|(_, stage)| &**stage)))
}

/// Returns whether the project has had a push, so that [`lines`] shortens its vectors.
pub(crate) fn is_adopted() -> bool {
    adopted().is_some()
}

/// Returns the lines as which `text` is printed.
pub(crate) fn lines(text: String) -> Vec<String> {
    match &*adopted() {
        Some((_, wording)) => broken(&wording.text(&text)),
        None => vec![text],
    }
}

/// Breaks a long line at its semicolons, except for those in commands and in parentheses.
fn broken(line: &str) -> Vec<String> {
    let indent = &line[..line.len() - line.trim_start_matches(' ').len()];
    let mut lines: Vec<String> = Vec::new();
    // A finding ends with the name of its rule, and the next sentence is a clause of its own.
    let line = if line.len() < LONG { line.into() } else { line.replace("]. ", "]; ") };
    for clause in line.split("; ") {
        let is_open =
            |last: &str| last.matches('`').count() % 2 == 1 || last.matches('(').count() > last.matches(')').count();
        match lines.last_mut() {
            Some(last) if line.len() < LONG || is_open(last) => last.extend(["; ", clause]),
            // The dash keeps a CI system from taking a user's text for a command.
            Some(_) => lines.push(format!("{indent}  - {clause}")),
            None => lines.push(clause.into()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn d174_a_long_line_is_broken_between_its_clauses() {
        let cause = format!("  it fails ({}; twice)", "x".repeat(LONG));
        assert_eq!(
            broken(&format!("{cause}; run `a; b` [rule]. it is back")),
            [&cause, "    - run `a; b` [rule]", "    - it is back"]
        );
        assert_eq!(broken("it fails; it is back"), ["it fails; it is back"]);
    }
}
