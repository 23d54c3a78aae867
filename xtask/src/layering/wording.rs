//! The rule that code does not search messages, which may change in any release.

use std::path::Path;

use super::read_sources;
use crate::{TaskResult, pattern};

const CRATES: [&str; 8] = ["api", "cli", "controllers", "git", "kube", "registry", "sdk", "types"];

/// The files that may, each with its number of such places.
const EXCEPTIONS: [(&str, usize); 16] = [
    // They read the messages of another program or of a library.
    ("api/src/routes/mod.rs", 1),
    ("cli/src/admin/chart.rs", 1),
    ("cli/src/application/source/chart.rs", 2),
    ("cli/src/application/source/kustomize.rs", 2),
    ("cli/src/dev.rs", 1),
    ("cli/src/failure.rs", 1),
    ("kube/src/store/answer.rs", 1),
    ("sdk/application/src/chart/cluster.rs", 2),
    ("sdk/base/src/yaml.rs", 2),
    ("sdk/git/src/evidence/argocd.rs", 2),
    // They lay a message out in lines.
    ("cli/src/upgrade/draw.rs", 1),
    ("sdk/assembly/src/explain.rs", 1),
    // They read what 8397d8f stored.
    ("sdk/core/src/upgrade/migrate.rs", 2),
    ("sdk/core/src/release/eligibility/consent.rs", 1),
    // They keep the stored text of a refusal that repeats. Another wording costs one write.
    ("sdk/landscape/src/decide.rs", 1),
    ("sdk/core/src/promotion/memory.rs", 1),
];

/// Returns the files that search messages more or less often than they may.
pub(super) fn violations(root: &Path) -> TaskResult<Vec<String>> {
    let (mut violations, is_test, searches) = (Vec::new(), pattern(r"\b(tests?|sim|conformance)\b"), searches());
    for name in CRATES {
        for (path, text) in read_sources(&root.join(format!("konfidence-{name}")))? {
            let file = format!("{name}/{}", path.display());
            let allowed = EXCEPTIONS.iter().find(|(exempt, _)| *exempt == file).map_or(0, |(_, count)| *count);
            let code = text.split("mod tests {").next().unwrap_or_default();
            let code = code.lines().filter(|line| !line.trim_start().starts_with("//")).collect::<Vec<_>>().join("\n");
            let found: Vec<_> = searches.find_iter(&code).map(|it| it.as_str()).collect();
            if found.len() != allowed && !is_test.is_match(&file) {
                violations.push(format!(
                    "konfidence-{file} searches a message in {} places, not {allowed} ({}); use a reason, a condition \
                     or a field, or correct the exceptions in xtask/src/layering/wording.rs",
                    found.len(),
                    found.join(", ")
                ));
            }
        }
    }
    Ok(violations)
}

/// Matches code that takes a message apart, or compares it with fixed words.
#[allow(clippy::expect_used, reason = "the pattern is constant, and a test compiles it")]
fn searches() -> regex::Regex {
    let apart = r"(starts_with|ends_with|strip_prefix|strip_suffix|r?split|r?split_once|r?find)\(";
    let fixed = r#"(&?format!|"[^"]*[a-z]{2}|[A-Z_]{3})"#;
    regex::Regex::new(&format!(
        r#"\bmessage\s*\.{apart}|\bmessage [=!]= \w+_message\(|(\bmessage|\bwhy|\bremedy|\.text|\.detail)\s*(\.({apart}|contains\(){fixed}| [=!]= "[a-z])"#
    )).expect("the pattern is valid")
}

#[cfg(test)]
mod tests {
    #[test]
    fn fixed_words_are_found_and_values_are_not() {
        let searches = super::searches();
        for code in [
            "it.message\n.ends_with(mark)",
            "fact.text.contains(\"delete\")",
            "why.contains(LOST)",
            "message == \"gone\"",
        ] {
            assert!(searches.is_match(code), "{code}");
        }
        assert!(!searches.is_match("message.contains(&version) || stored.message == message"));
    }
}
