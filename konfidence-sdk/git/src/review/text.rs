//! A review as Markdown, in which texts from git stay text (V42).

use std::fmt;
use std::sync::LazyLock;

use konfidence_sdk_core::text::OneLine;
use regex::Regex;

use super::{Review, Run};

/// Maximum size of a description. GitHub takes 65,536 characters.
const MAX_BYTES: usize = 30_000;

/// Says what has become of the vector, and which checks it has passed or has yet to pass.
impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.outcome)?;
        if !self.pending_checks.is_empty() {
            write!(f, "; pending checks: {}", self.pending_checks.join(", "))?;
        }
        match &*self.checks {
            [] if self.pending_checks.is_empty() => f.write_str("; no passed checks are recorded"),
            [] => Ok(()),
            checks => write!(f, "; passed checks: {}", checks.join(", ")),
        }
    }
}

impl Review {
    /// Returns it for a pull request.
    pub(crate) fn markdown(&self) -> String {
        let mut lines = Vec::from_iter(self.rollback.as_ref().map(|rollback| {
            let author = rollback.by.as_deref().map_or("A policy".into(), code);
            format!(
                "### This is a rollback\n\n{author} has asked for it, with this reason: {}\n",
                code(&rollback.reason)
            )
        }));
        lines.extend(self.warnings.iter().map(|warning| format!("> **Warning:** {}\n", prose(warning))));
        lines.push("### Changes\n".into());
        for change in self.changes.iter().flatten() {
            let [from, to] = [&change.from, &change.to].map(|version| code(version.as_deref().unwrap_or_default()));
            let link = change.link.as_ref().map(|link| format!(" ([source]({link}))")).unwrap_or_default();
            lines.push(format!("* {}: {from} → {to}{link}", code(&change.component)));
        }
        lines.push("\n### Where this version had run when the pull request was opened\n".into());
        lines.extend(self.runs.is_empty().then(|| "No other stage has a record of this version.".into()));
        for run in &self.runs {
            let since =
                run.since.map(|since| since.strftime(", from %Y-%m-%d %H:%M UTC").to_string()).unwrap_or_default();
            lines.push(format!("* **{}**{since}: {}", prose(&run.stage), prose(&run.to_string())));
            for commit in &run.commits {
                let id =
                    commit.link.as_ref().map_or(code(&commit.id), |link| format!("[{}]({link})", code(&commit.id)));
                lines.push(format!("  * {id} by {}: {}", code(&commit.author), code(&commit.subject)));
            }
        }
        let mut text = String::new();
        for line in lines {
            if text.len() + line.len() > MAX_BYTES {
                text += "\nFurther lines are left out.\n";
                break;
            }
            text.extend([&line, "\n"]);
        }
        format!("{text}\n**Not examined:** {}.\n", prose(&self.not_examined.join("; ")))
    }
}

/// Returns a code span, in which a host neither formats, nor links, nor mentions.
///
/// A squash may copy the description into its commit, where a bot's `[skip ci]` would count.
pub(crate) fn code(text: &str) -> String {
    let text = without_references(&OneLine(text).to_string()).replace('`', "'");
    let may_skip_ci = |inside: &str| {
        inside.contains(' ')
            || ["skip", "no_ci"].iter().any(|word| inside.to_lowercase().contains(word) && !inside.contains('='))
    };
    let has_directive = text.split('[').skip(1).filter_map(|rest| rest.split(']').next()).any(may_skip_ci);
    let inert = if has_directive { text.replace('[', "(").replace(']', ")") } else { text };
    format!("`{}`", if inert.is_empty() { " " } else { &inert })
}

/// Returns a sentence with all but its plain words as code.
fn prose(text: &str) -> String {
    let words = text.split(' ').map(|piece| {
        let word = piece.trim_end_matches([',', ';', ':']);
        if word.chars().all(|letter| letter.is_ascii_alphanumeric()) {
            piece.into()
        } else {
            code(word) + &piece[word.len()..]
        }
    });
    words.collect::<Vec<_>>().join(" ")
}

/// Breaks each reference to an issue. A host would close that after a word such as "fix", also in "did not fix #1".
pub(crate) fn without_references(text: &str) -> String {
    static REFERENCE: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r"(?i-u)([#!]|\bGH-|/issues/|/work_items/)(\d)").ok());
    REFERENCE.as_ref().map_or(String::new(), |reference| reference.replace_all(text, "$1 $2").into())
}

#[cfg(test)]
mod tests {
    #[test]
    fn v42_a_text_from_git_stays_text() {
        assert_eq!(super::code("fixes #1 `x`\n/merge [skip ci]"), r"`fixes # 1 'x'\n/merge (skip ci)`");
        assert_eq!(super::prose("it has @all, <img> and *a*"), "it has `@all`, `<img>` and `*a*`");
    }
}
