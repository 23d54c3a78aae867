//! What `doctor` says about a host's rules for addresses, messages and names.

use konfidence_git::GitProgram;
use konfidence_sdk::git::{Git, Remote};
use konfidence_sdk_git::project::internal::{HostFinding, HostSetup};
use serde_json::{Value, json};

use super::double::Double;

/// Returns the findings about rules for a stage with these `settings`.
async fn findings(git: &GitProgram, remote: &Remote, settings: &Value) -> String {
    let mut target = json!({"url": remote.url, "branch": remote.branch, "fields": [], "observe": []});
    target.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
    let target = serde_json::from_value(target).unwrap();
    let rules = git.branch_rules(remote).await;
    let setup = HostSetup {
        stages: vec![("prod", &target)],
        credentials: &remote.credentials,
        rules,
        open_pull_requests: None,
    };
    let found = setup.findings().into_iter().filter(|it| !matches!(it, HostFinding::Fine(_)));
    found.map(|it| format!("{it:?}")).filter(|it| it.contains("the push rule") || it.contains("the rule ")).collect()
}

fn assert_says(found: &str, expected: &str, rule: &Value) {
    assert!(if expected.is_empty() { found.is_empty() } else { found.contains(expected) }, "{rule}: {found}");
}

#[tokio::test]
async fn v121_push_rules_are_held_against_our_commits() {
    if !real_apiserver::tools::has(&["git"], "the double of GitLab") {
        return;
    }
    let (double, git) = (Double::start("gitlab").await, &super::program());
    let (direct, proposed) = (json!({}), json!({"pullRequest": true}));
    let own = json!({"author": "Bot <bot@acme.example>", "message": "chore: {action} {versions}"});
    for (rule, settings, expected) in [
        (Value::Null, &direct, ""),
        (json!({"author_email_regex": "@acme\\.example$", "commit_message_regex": ""}), &direct, "set `git.author`"),
        (json!({"author_email_regex": "@acme\\.example$", "commit_message_regex": "^chore: .+$"}), &own, ""),
        (json!({"commit_message_regex": "^chore: "}), &proposed, "Broken(\"the push rule commit_message_regex"),
        (json!({"commit_message_negative_regex": "revert"}), &own, "chore: revert to app 1.0.0"),
        (json!({"commit_message_regex": "("}), &own, "NotChecked"),
        (json!({"branch_name_regex": "^feature/"}), &direct, ""),
        (json!({"branch_name_regex": "^feature/"}), &proposed, "allow names that begin with `konfidence/`"),
        (json!({"branch_name_regex": "^(feature|konfidence)/"}), &proposed, ""),
        (json!({"reject_non_dco_commits": true}), &direct, "Signed-off-by"),
        (json!({"commit_committer_check": true}), &direct, "no account has noreply@"),
        (json!({"member_check": true}), &own, "NotChecked(\"whether bot@acme.example"),
    ] {
        double.repository().settings.push_rule = Some(rule.clone());
        assert_says(&findings(git, &double.main, settings).await, expected, &rule);
    }
}

pub(super) async fn rulesets_of_github(double: &Double, git: &GitProgram) {
    let (direct, proposed) = (json!({}), json!({"pullRequest": true}));
    let rule = |kind: &str, operator: &str, pattern: &str, negate: bool| json!({"type": kind, "ruleset_id": 3, "parameters": {"operator": operator, "pattern": pattern, "negate": negate}});
    for (rule, settings, expected) in [
        (rule("committer_email_pattern", "ends_with", "@acme.example", false), &direct, "set `git.author`"),
        (rule("commit_author_email_pattern", "contains", "(bot", true), &direct, ""),
        (rule("commit_message_pattern", "starts_with", "prod: ", false), &direct, ""),
        (rule("commit_message_pattern", "regex", "[A-Z]+-[0-9]+", false), &direct, "set `git.message`"),
        (rule("branch_name_pattern", "starts_with", "konfidence/", true), &direct, ""),
        (rule("branch_name_pattern", "starts_with", "konfidence/", true), &proposed, "Broken(\"the rule branch_name"),
        (json!({"type": "creation", "ruleset_id": 3}), &direct, ""),
        (json!({"type": "creation", "ruleset_id": 3}), &proposed, "exclude `konfidence/*`"),
    ] {
        double.repository().settings.rules_for_all = vec![rule.clone()];
        assert_says(&findings(git, &double.main, settings).await, expected, &rule);
    }
}
