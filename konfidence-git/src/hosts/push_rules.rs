//! GitLab's push rules and GitHub's metadata restrictions, as patterns that a commit has to fit (V121).

use konfidence_sdk_git::project::internal::{PushRule, PushScope, PushSubject};
use serde_json::Value;

use super::{Host, items, text};

/// The settings of GitLab that are patterns, each with its subject and whether it forbids a match.
const PATTERNS: [(&str, PushSubject, bool); 5] = [
    ("author_email_regex", PushSubject::Address, false),
    ("commit_message_regex", PushSubject::Message, false),
    ("commit_message_negative_regex", PushSubject::Message, true),
    ("branch_name_regex", PushSubject::Branch, false),
    ("file_name_regex", PushSubject::File, true),
];
/// The settings of GitLab that compare the author with its accounts.
const ACCOUNT_CHECKS: [&str; 2] = ["member_check", "commit_committer_check"];

/// Returns the rules in a project's `push_rule`, for commits to `branch` and to the branches of its merge requests.
pub(super) fn of_gitlab(settings: &Value, project: &Value, branch: &str) -> Vec<PushRule> {
    let rule = |key: &str, subject, pattern: String, is_negated| PushRule {
        name: format!("the push rule {key}"),
        scope: PushScope::AllBranches,
        subject,
        pattern,
        is_negated,
    };
    let mut rules = Vec::new();
    for (key, subject, is_negated) in PATTERNS {
        let pattern = text(&settings[key]);
        if pattern.is_empty() {
            continue;
        }
        // In a message, `^` and `$` match at each line. The name of the default branch is always allowed.
        let flags = if subject == PushSubject::Message { "(?m)" } else { "" };
        let mut rule = rule(key, subject, format!("{flags}{pattern}"), is_negated);
        if subject == PushSubject::Branch && project["default_branch"] == branch {
            rule.scope = PushScope::PullRequestBranches;
        }
        rules.push(rule);
    }
    if settings["reject_non_dco_commits"] == true {
        rules.push(rule("reject_non_dco_commits", PushSubject::Message, "Signed-off-by:.+<.+@.+>".into(), false));
    }
    let checks = ACCOUNT_CHECKS.into_iter().filter(|key| settings[*key] == true);
    rules.extend(checks.map(|key| rule(key, PushSubject::Account, String::new(), false)));
    rules
}

/// Returns what a rule of GitHub demands, if it is about texts.
fn of_ruleset(rule: &Value, scope: PushScope) -> Option<PushRule> {
    let (kind, parameters) = (text(&rule["type"]), &rule["parameters"]);
    let subject = match kind {
        "commit_author_email_pattern" | "committer_email_pattern" => PushSubject::Address,
        "commit_message_pattern" => PushSubject::Message,
        "branch_name_pattern" => PushSubject::Branch,
        "creation" if scope == PushScope::PullRequestBranches => PushSubject::NewBranch,
        _ => return None,
    };
    let given = text(&parameters["pattern"]);
    let pattern = match text(&parameters["operator"]) {
        "starts_with" => format!("^{}", regex::escape(given)),
        "ends_with" => format!("{}$", regex::escape(given)),
        "contains" => regex::escape(given),
        _ => given.into(),
    };
    let name = format!("the rule {kind} of the ruleset {}", rule["ruleset_id"]);
    Some(PushRule { name, scope, subject, pattern, is_negated: parameters["negate"] == true })
}

impl Host<'_> {
    /// Returns those that the token does not bypass, among the `rules` of the branch and those for our pull requests' branches.
    pub(super) async fn push_rules_on_github(&self, rules: &[Value]) -> Option<Vec<PushRule>> {
        let of_new_branch = self.rulesets_of(&PushRule::sample_branch()).await.ok()?;
        let mut found = Vec::new();
        for (rules, scope) in [(rules, PushScope::Branch), (items(&of_new_branch), PushScope::PullRequestBranches)] {
            for rule in rules {
                if let Some(push_rule) = of_ruleset(rule, scope)
                    && !matches!(self.bypass_of(rule).await.as_deref(), Some("always" | "exempt"))
                {
                    found.push(push_rule);
                }
            }
        }
        Some(found)
    }
}
