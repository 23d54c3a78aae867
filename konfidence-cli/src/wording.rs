//! The wording of the lines that a command prints about a team's project (D172, D173, D174).
//!
//! A process works in one project. Once [`adopt`] has read its origins, each line for users goes through [`lines`].

use std::sync::OnceLock;

use konfidence_sdk::project::pushes::Wording;

use crate::application::origins;
use crate::cluster::Cluster;

/// Number of characters from which a line is broken between its clauses.
const LONG: usize = 200;

static WORDING: OnceLock<Wording> = OnceLock::new();

/// Has all later lines name the vectors and commands of the command's project as its team does.
pub(crate) async fn adopt(cluster: &Cluster) {
    if WORDING.get().is_none()
        && let Some(wording) = Wording::of(&cluster.namespace, &origins::stored(cluster).await)
    {
        WORDING.get_or_init(|| wording);
    }
}

/// Returns whether the project has had a push, so that [`lines`] shortens its vectors.
pub(crate) fn is_adopted() -> bool {
    WORDING.get().is_some()
}

/// Returns the lines as which `text` is printed.
pub(crate) fn lines(text: String) -> Vec<String> {
    match WORDING.get() {
        Some(wording) => broken(&wording.text(&text)),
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
