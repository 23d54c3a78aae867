//! What the protection of a branch and the permissions of a token mean for a project's stages (V55).

use konfidence_sdk_core::first_of;
use konfidence_types::git::GitTarget;

use self::HostFinding::{Broken, Fine, NotChecked, Warning};
use super::push_rules::PushRule;
use crate::all_pull_requests::MAX_PULL_REQUESTS;
use crate::load::source::named_by;
use crate::{Credentials, GitError};

/// What a host says about one branch and one token. `None`: it does not tell that.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BranchRules {
    /// Whether the token's commits need a pull request.
    pub forbids_push: Option<bool>,
    /// Whether a closed status `konfidence/gates` prevents a merge.
    pub requires_gates: Option<bool>,
    /// Whether that status is part of a pipeline, so that a pull request without it can be merged.
    pub has_pipelines: bool,
    /// Whether commits have to be signed.
    pub requires_signatures: Option<bool>,
    /// Why the token cannot merge, if it cannot.
    pub merge_obstacle: Option<Option<&'static str>>,
    /// Whether the update of a pull request that is behind dismisses its reviews.
    pub dismisses_reviews: bool,
    /// Whether a skipped pipeline counts as successful. It cannot get the status.
    pub passes_skipped_pipelines: bool,
    /// The rules about addresses, messages and names that the token does not bypass.
    pub push_rules: Option<Vec<PushRule>>,
    /// The permissions that the token lacks for pull requests.
    pub lacking_permissions: Option<Vec<&'static str>>,
}

/// The result of one check, as a sentence that has the remedy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HostFinding {
    /// It works.
    Fine(String),
    /// It works, and is less safe than it could be.
    Warning(String),
    /// The host does not tell.
    NotChecked(String),
    /// Something will not work.
    Broken(String),
}

/// The stages on one branch, and what the host has answered about it.
pub struct HostSetup<'a> {
    /// Each stage's name and its target. There is at least one.
    pub stages: Vec<(&'a str, &'a GitTarget)>,
    /// The credentials of the controllers.
    pub credentials: &'a Credentials,
    /// The branch's rules, or why they cannot be read.
    pub rules: Result<BranchRules, GitError>,
    /// The number of open pull requests, if all get a status.
    pub open_pull_requests: Option<Result<usize, GitError>>,
}

impl HostSetup<'_> {
    /// Returns what works, what will not, and what is not known.
    pub fn findings(&self) -> Vec<HostFinding> {
        let Some((_, target)) = self.stages.first() else { return Vec::new() };
        let branch = &target.branch;
        let mut findings = Vec::from_iter(self.of_other_pull_requests(branch));
        let rules = match &self.rules {
            Ok(rules) => rules,
            Err(why) => {
                return [
                    findings,
                    vec![NotChecked(format!(
                        "the protection rules of the branch {branch}, which could not be read ({why})"
                    ))],
                ]
                .concat();
            }
        };
        let has_pull_requests = target.gate_all_pull_requests || self.names(|it| it.pull_request).is_some();
        findings.extend(self.of_pushes(rules, branch));
        findings.extend(of_gates(rules, target, has_pull_requests));
        findings.extend(self.of_signatures(rules, target));
        findings.extend(self.of_push_rules(rules));
        findings.extend(self.names(|it| it.auto_merge).map(|stages| match rules.merge_obstacle {
            Some(None) => Fine(format!(
                "no known protection rule of the branch {branch} prevents Konfidence from merging the pull \
                 requests for {stages}"
            )),
            Some(Some(why)) => Broken(format!(
                "Konfidence cannot merge the pull requests for {stages} into the branch {branch}, because {why}; \
                 change that on the git host, or remove `autoMerge`"
            )),
            None => NotChecked(format!("whether the git token may merge pull requests into the branch {branch}")),
        }));
        findings.extend(self.names(|it| it.auto_merge && rules.dismisses_reviews).map(|stages| {
            Warning(format!(
                "each update of a pull request for {stages} needs a new review on the git host, because the branch {branch} \
                 takes only pull requests that are up to date; either drop that rule, or turn off both \"Dismiss stale \
                 approvals\" and the required approval of the last push"
            ))
        }));
        findings.extend(has_pull_requests.then(|| match rules.lacking_permissions.as_deref() {
            Some([]) => Fine("the git token may write pull requests and commit statuses".into()),
            Some(lacking) => Broken(format!(
                "the git token lacks {}; grant the missing permissions on the git host",
                lacking.join(" and ")
            )),
            None => NotChecked("whether the git token may write pull requests and commit statuses".into()),
        }));
        findings
    }

    fn of_other_pull_requests(&self, branch: &str) -> Option<HostFinding> {
        Some(match self.open_pull_requests.as_ref()? {
            Err(why) => Broken(format!(
                "the pull requests into the branch {branch} cannot be listed, which \
                 `git.gateAllPullRequests` requires: {why}"
            )),
            Ok(count) if *count > MAX_PULL_REQUESTS => Warning(format!(
                "the branch {branch} has {count} open pull requests, but Konfidence evaluates the gates for at \
                 most {MAX_PULL_REQUESTS} that it did not open itself; close some pull requests"
            )),
            Ok(count) => Fine(format!("the pull requests into {branch} can be listed, and {count} are open")),
        })
    }

    fn names(&self, is_meant: impl Fn(&GitTarget) -> bool) -> Option<String> {
        let mut names = Vec::new();
        // A stage is listed once for each way in which its teams write to it.
        for (name, _) in self.stages.iter().filter(|(_, target)| is_meant(target)) {
            names.extend((!names.contains(&name)).then_some(name));
        }
        (!names.is_empty()).then(|| first_of(&names, 6, ", "))
    }

    fn of_pushes(&self, rules: &BranchRules, branch: &str) -> Option<HostFinding> {
        let stages = self.names(|it| !it.pull_request)?;
        let remedy = "set `autoMerge: true` or `pullRequest: true` for each stage that gets direct commits, or \
            let the git token bypass the branch protection";
        // The first stage of an app gets its versions from another writer.
        let releasing = self.names(|it| !it.pull_request && (it.app.is_none() || named_by(it).is_some()));
        Some(match (rules.forbids_push, releasing) {
            (Some(false), _) => {
                Fine(format!("the git token may push the commits for {stages} directly to the branch {branch}"))
            }
            (Some(true), Some(_)) => Broken(format!(
                "the branch {branch} requires pull requests, so Konfidence's direct commits for {stages} \
                 will be rejected; {remedy}"
            )),
            (Some(true), None) => Warning(format!(
                "the branch {branch} requires pull requests, so a rollback commit for {stages} will be \
                 rejected; {remedy}"
            )),
            (None, _) => NotChecked(format!(
                "whether the git token may push the commits for {stages} directly to the branch {branch}"
            )),
        })
    }

    /// Returns at most one finding for each rule.
    fn of_push_rules(&self, rules: &BranchRules) -> Vec<HostFinding> {
        let Some(rules) = &rules.push_rules else {
            return vec![NotChecked("whether the git host restricts the addresses and messages of commits".into())];
        };
        let worst = |rule: &PushRule| {
            let findings = self.stages.iter().filter_map(|(stage, target)| rule.finding(stage, target));
            findings.min_by_key(|finding| !matches!(finding, Broken(_)))
        };
        rules.iter().filter_map(worst).collect()
    }

    fn of_signatures(&self, rules: &BranchRules, target: &GitTarget) -> Option<HostFinding> {
        let branch = &target.branch;
        let requires = format!("the branch {branch} requires signed commits");
        Some(match (rules.requires_signatures, &target.author) {
            (Some(false), _) => return None,
            (None, _) => NotChecked(format!("whether {requires}")),
            _ if self.credentials.signing_key.is_empty() => Broken(format!(
                "{requires}; add a `signingKey` to the project's git Secret, and set `git.author` to a verified \
                 email address of the key's owner"
            )),
            (_, None) => Broken(format!(
                "{requires}, but Konfidence's default commit author does not own the signing key; \
                 set `git.author` to a verified email address of the key's owner"
            )),
            (_, Some(author)) => NotChecked(format!(
                "whether the signing key's owner has verified the email address of {author} on the \
                 git host ({requires})"
            )),
        })
    }
}

fn of_gates(rules: &BranchRules, target: &GitTarget, has_pull_requests: bool) -> Option<HostFinding> {
    let branch = &target.branch;
    let remedy = if rules.has_pipelines {
        "turn on \"Pipelines must succeed\" in GitLab"
    } else {
        "make konfidence/gates a required check on the git host"
    };
    let also = if rules.has_pipelines || target.gate_all_pull_requests {
        ""
    } else {
        ", and set `git.gateAllPullRequests: true`"
    };
    Some(match rules.requires_gates {
        Some(true) if !target.gate_all_pull_requests && !rules.has_pipelines => Broken(format!(
            "the branch {branch} requires the status konfidence/gates, but Konfidence sets it only on its own pull \
             requests, so all others are blocked; set `git.gateAllPullRequests: true`"
        )),
        _ if !has_pull_requests => return None,
        Some(true) if rules.passes_skipped_pipelines => Warning(format!(
            "a person can merge into the branch {branch} while a gate is closed, by skipping the pipeline; \
             turn off \"Skipped pipelines are considered successful\" in GitLab"
        )),
        Some(true) => Fine(format!(
            "a pull request cannot be merged into the branch {branch} while its status konfidence/gates \
             reports a closed gate"
        )),
        Some(false) => Warning(format!(
            "the branch {branch} does not require the status konfidence/gates, so a person can merge a pull \
             request while a gate is closed; {remedy}{also}"
        )),
        None => NotChecked(format!("whether the branch {branch} requires the status konfidence/gates")),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Returns the findings other than `Fine` for a later stage with these settings, on a branch without rules that `change` gives one.
    fn troubles(settings: &Value, has_key: bool, change: fn(&mut BranchRules)) -> String {
        let mut target = json!({"url": "", "branch": "main", "fields": [], "observe": [], "flow": {"source": "dev"}});
        target.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
        let target = serde_json::from_value(target).unwrap();
        let credentials = Credentials { signing_key: "key".repeat(has_key.into()), ..Credentials::default() };
        let mut rules = BranchRules {
            forbids_push: Some(false),
            requires_gates: Some(false),
            has_pipelines: false,
            requires_signatures: Some(false),
            merge_obstacle: Some(None),
            lacking_permissions: Some(Vec::new()),
            push_rules: Some(Vec::new()),
            ..BranchRules::default()
        };
        change(&mut rules);
        let setup = HostSetup {
            stages: vec![("prod", &target)],
            credentials: &credentials,
            rules: Ok(rules),
            open_pull_requests: None,
        };
        format!("{:?}", setup.findings().into_iter().filter(|it| !matches!(it, Fine(_))).collect::<Vec<_>>())
    }

    #[test]
    fn v55_each_rule_is_held_against_the_stages() {
        type Row<'a> = (&'a Value, bool, fn(&mut BranchRules), &'a str);
        let direct = json!({});
        let first = json!({"app": {}, "flow": {}});
        let merged = json!({"pullRequest": true, "autoMerge": true});
        let for_all = json!({"pullRequest": true, "gateAllPullRequests": true});
        let with_author = json!({"author": "Bot <bot@example.com>"});
        let table: [Row<'_>; 17] = [
            (&merged, false, |it| it.dismisses_reviews = true, "Dismiss stale approvals"),
            (&for_all, false, |it| (it.requires_gates, it.dismisses_reviews) = (Some(true), true), "[]"),
            (
                &for_all,
                false,
                |it| (it.requires_gates, it.passes_skipped_pipelines) = (Some(true), true),
                "by skipping",
            ),
            (&direct, false, |_| {}, "[]"),
            (&direct, false, |it| it.forbids_push = Some(true), "[Broken(\"the branch main requires pull requests"),
            (
                &first,
                false,
                |it| it.forbids_push = Some(true),
                "[Warning(\"the branch main requires pull requests, so a rollback",
            ),
            (&direct, false, |it| it.forbids_push = None, "[NotChecked(\"whether the git token may push"),
            (&merged, false, |_| {}, "[Warning(\"the branch main does not require the status"),
            (&merged, false, |it| it.requires_gates = Some(true), "set `git.gateAllPullRequests: true`\")]"),
            (&merged, false, |it| (it.requires_gates, it.has_pipelines) = (Some(true), true), "[]"),
            (&for_all, false, |it| (it.requires_gates, it.forbids_push) = (Some(true), Some(true)), "[]"),
            (
                &merged,
                false,
                |it| it.merge_obstacle = Some(Some("a queue")),
                "Broken(\"Konfidence cannot merge the pull requests for prod into the branch main",
            ),
            (
                &for_all,
                false,
                |it| it.lacking_permissions = Some(vec!["statuses"]),
                "Broken(\"the git token lacks statuses",
            ),
            (&for_all, false, |it| it.lacking_permissions = None, "NotChecked(\"whether the git token may write"),
            (&direct, false, |it| it.requires_signatures = Some(true), "add a `signingKey`"),
            (&direct, true, |it| it.requires_signatures = Some(true), "author does not own the signing key"),
            (&with_author, true, |it| it.requires_signatures = Some(true), "[NotChecked("),
        ];
        for (settings, has_key, change, expected) in table {
            let found = troubles(settings, has_key, change);
            assert!(found.contains(expected), "{settings}: {found}");
        }
    }
}
