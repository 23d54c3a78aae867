//! The protection of a branch and the permissions of a token, as far as the host tells them (V55).

use konfidence_sdk::git::GitError;
use konfidence_sdk_git::project::internal::BranchRules;
use reqwest::Method;
use serde_json::Value;

use super::Permission::{Administration, Contents, Metadata};
use super::readiness::{HAS_MERGE_QUEUE, HAS_NO_METHOD, RESTRICTS_UPDATES, merge_methods};
use super::session::{Request, Urgency};
use super::statuses::CONTEXT;
use super::{Failure, Host, Permission, Provider, encoded, items, push_rules, text};

/// The rules of GitHub with which a commit cannot be pushed directly.
const AGAINST_PUSHES: [&str; 5] =
    ["pull_request", "required_status_checks", "required_deployments", "merge_queue", "update"];

/// Returns whether any of several rules applies, unless that depends on one that is not known.
fn any_of(rules: impl IntoIterator<Item = Option<bool>>) -> Option<bool> {
    let rules: Vec<_> = rules.into_iter().collect();
    if rules.contains(&Some(true)) { Some(true) } else { rules.iter().all(Option::is_some).then_some(false) }
}

/// Returns whether one of Gitea's patterns for required checks matches our status.
fn matches_context(pattern: &str) -> bool {
    pattern.split_once('*').map_or(pattern == CONTEXT, |(start, end)| {
        CONTEXT.starts_with(start) && CONTEXT.ends_with(end.rsplit('*').next().unwrap_or_default())
    })
}

/// Returns whether GitHub's `rules` or its `classic` protection require updates, and take back a review after each.
pub(super) fn dismisses_reviews(rules: &[Value], classic: Option<&Value>) -> bool {
    let classic = classic.unwrap_or(&Value::Null);
    let settings = || rules.iter().map(|rule| &rule["parameters"]).chain([&classic["required_pull_request_reviews"]]);
    let is_on = |name: &str| settings().any(|settings| settings[name] == true);
    let is_strict =
        is_on("strict_required_status_checks_policy") || classic["required_status_checks"]["strict"] == true;
    let needs_review = settings().any(|settings| settings["required_approving_review_count"].as_u64() > Some(0))
        || ["require_code_owner_review", "require_code_owner_reviews"].into_iter().any(is_on);
    let dismisses = ["dismiss_stale_reviews_on_push", "dismiss_stale_reviews"].into_iter().any(is_on);
    is_strict && ((needs_review && dismisses) || is_on("require_last_push_approval"))
}

impl Host<'_> {
    /// Returns GitHub's classic protection of the branch, if it has one. Only an admin may read that.
    pub(super) async fn classic(&self) -> Option<Value> {
        self.read_below(&format!("branches/{}/protection", encoded(&self.remote.branch)), Administration).await.ok()
    }

    /// Returns how the token may bypass the ruleset of `rule`, in GitHub's words.
    pub(super) async fn bypass_of(&self, rule: &Value) -> Option<String> {
        let id = rule["ruleset_id"].as_u64().unwrap_or_default();
        let ruleset = self.read_below(&format!("rulesets/{id}"), Metadata).await.ok()?;
        ruleset["current_user_can_bypass"].as_str().map(str::to_owned)
    }

    /// Returns whether one of `rules` lets only those merge who bypass it. It does not apply at all to a token that is exempt.
    pub(super) async fn restricts_updates(&self, rules: &[Value]) -> bool {
        for rule in rules.iter().filter(|rule| rule["type"] == "update") {
            if self.bypass_of(rule).await.as_deref() != Some("exempt") {
                return true;
            }
        }
        false
    }

    /// Returns the rules of all of GitHub's rulesets that apply to the branch.
    pub(super) async fn rulesets(&self) -> Result<Value, Failure> {
        self.rulesets_of(&self.remote.branch).await
    }

    /// Returns the same for any branch, which does not have to exist.
    pub(super) async fn rulesets_of(&self, branch: &str) -> Result<Value, Failure> {
        let url = format!("{}/rules/branches/{}?per_page=100", self.base, encoded(branch));
        self.read(url, Metadata, Urgency::Usual).await
    }

    async fn read_below(&self, path: &str, needs: Permission) -> Result<Value, Failure> {
        self.read(format!("{}/{path}", self.base), needs, Urgency::Usual).await
    }

    /// `of_app` has the permissions of a GitHub App's token.
    pub(crate) async fn rules(&self, of_app: &Value) -> Result<BranchRules, GitError> {
        let request = Request {
            method: Method::GET,
            url: self.base.clone(),
            body: None,
            needs: Metadata,
            urgency: Urgency::Usual,
        };
        let (repository, headers) = self.send(request).await?;
        let branch = encoded(&self.remote.branch);
        Ok(match self.provider {
            Provider::GitHub => {
                let scopes = headers.get("x-oauth-scopes").and_then(|scopes| scopes.to_str().ok());
                let lacking_permissions = lacking_on_github(of_app, scopes, &repository);
                BranchRules { lacking_permissions, ..self.rules_on_github(&repository, &branch).await? }
            }
            Provider::GitLab => self.rules_on_gitlab(&repository, &branch).await?,
            Provider::Gitea => self.rules_on_gitea(&repository, &branch).await?,
        })
    }

    async fn rules_on_github(&self, repository: &Value, branch: &str) -> Result<BranchRules, Failure> {
        let summary = self.read_below(&format!("branches/{branch}"), Contents).await?["protection"].take();
        let classic = if summary["enabled"] == true { self.classic().await } else { Some(Value::Null) };
        let rulesets = self.rulesets().await.ok();
        let rules = rulesets.as_ref().map_or(&[][..], items);
        let has_rule = |name: &str| rulesets.as_ref().map(|_| rules.iter().any(|rule| rule["type"] == name));

        let mut forbids_push =
            vec![rulesets.as_ref().map(|_| false), classic_forbids_push(classic.as_ref(), repository)];
        for rule in rules.iter().filter(|rule| AGAINST_PUSHES.contains(&text(&rule["type"]))) {
            forbids_push.push(self.bypass_of(rule).await.map(|bypass| !["always", "exempt"].contains(&&*bypass)));
        }
        let mut checks = rules.iter().flat_map(|rule| items(&rule["parameters"]["required_status_checks"]));
        let in_rulesets = rulesets.as_ref().map(|_| checks.any(|check| check["context"] == CONTEXT));
        let in_classic = items(&summary["required_status_checks"]["contexts"]).iter().any(|context| context == CONTEXT);
        let signs_classic = classic.as_ref().map(|classic| classic["required_signatures"]["enabled"] == true);
        let merge_obstacle = match has_rule("merge_queue") {
            Some(true) => Some(HAS_MERGE_QUEUE),
            _ if self.restricts_updates(rules).await => Some(RESTRICTS_UPDATES),
            _ if classic.as_ref().is_some_and(|it| it["lock_branch"]["enabled"] == true) => {
                Some("the branch is locked")
            }
            _ => merge_methods(repository, rules).is_empty().then_some(HAS_NO_METHOD),
        };
        Ok(BranchRules {
            forbids_push: any_of(forbids_push),
            requires_gates: any_of([in_rulesets, Some(in_classic)]),
            requires_signatures: any_of([has_rule("required_signatures"), signs_classic]),
            merge_obstacle: rulesets.is_some().then_some(merge_obstacle),
            dismisses_reviews: dismisses_reviews(rules, classic.as_ref()),
            push_rules: if rulesets.is_some() { self.push_rules_on_github(rules).await } else { None },
            ..BranchRules::default()
        })
    }

    async fn rules_on_gitlab(&self, project: &Value, branch: &str) -> Result<BranchRules, Failure> {
        let summary = self.read_below(&format!("repository/branches/{branch}"), Contents).await?;
        let may_merge = if summary["protected"] == true {
            let protection = self.read_below(&format!("protected_branches/{branch}"), Administration).await;
            protection.ok().and_then(|protection| may_merge_on_gitlab(&protection, project))
        } else {
            Some(true)
        };
        let push_rule = self.read_below("push_rule", Administration).await;
        let push_rules = match &push_rule {
            Ok(settings) => Some(push_rules::of_gitlab(settings, project, &self.remote.branch)),
            // The free edition has none.
            Err(failure) => (failure.status == 404).then(Vec::new),
        };
        let token =
            self.read(format!("{}/personal_access_tokens/self", self.root()), Metadata, Urgency::Usual).await.ok();
        let lacks_api = token.and_then(|token| Some(token["scopes"].as_array()?.iter().all(|scope| scope != "api")));
        let merge_obstacle = match project["merge_trains_enabled"].as_bool() {
            Some(true) => Some(Some("the project has merge trains, which Konfidence does not use")),
            _ => may_merge.map(|may_merge| (!may_merge).then_some("the token's role may not merge into it")),
        };
        Ok(BranchRules {
            forbids_push: summary["can_push"].as_bool().map(|can_push| !can_push),
            requires_gates: project["only_allow_merge_if_pipeline_succeeds"].as_bool(),
            has_pipelines: true,
            passes_skipped_pipelines: project["allow_merge_on_skipped_pipeline"] == true,
            dismisses_reviews: false,
            requires_signatures: push_rule.ok().map(|rule| rule["reject_unsigned_commits"] == true),
            push_rules,
            merge_obstacle,
            lacking_permissions: lacks_api.map(|lacks| Vec::from_iter(lacks.then_some("the scope api"))),
        })
    }

    async fn rules_on_gitea(&self, repository: &Value, branch: &str) -> Result<BranchRules, Failure> {
        let summary = self.read_below(&format!("branches/{branch}"), Contents).await?;
        // Only an admin of the repository is told the rule's name, and may read it.
        let protection = match text(&summary["effective_branch_protection_name"]) {
            _ if summary["protected"] != true => Some(Value::Null),
            "" => None,
            name => self.read_below(&format!("branch_protections/{}", encoded(name)), Administration).await.ok(),
        };
        let has_exceptions = protection.as_ref().is_some_and(|it| !text(&it["unprotected_file_patterns"]).is_empty());
        let mut contexts = items(&summary["status_check_contexts"]).iter().map(text);
        let merge_obstacle = match summary["user_can_merge"].as_bool() {
            Some(false) => Some("the token's user may not merge into it"),
            _ => merge_methods(repository, &[]).is_empty().then_some(HAS_NO_METHOD),
        };
        Ok(BranchRules {
            forbids_push: summary["user_can_push"]
                .as_bool()
                .map(|may| !may)
                .filter(|forbids| !(*forbids && has_exceptions)),
            requires_gates: Some(summary["enable_status_check"] == true && contexts.any(matches_context)),
            requires_signatures: protection.map(|protection| protection["require_signed_commits"] == true),
            merge_obstacle: Some(merge_obstacle),
            push_rules: Some(Vec::new()),
            // The scope with which a token pushes also covers pull requests and statuses.
            lacking_permissions: (repository["permissions"]["push"] == true).then(Vec::new),
            ..BranchRules::default()
        })
    }
}

/// GitHub tells the permissions of an App's token and the scopes of a classic one, and nothing about a fine-grained one.
fn lacking_on_github(of_app: &Value, scopes: Option<&str>, repository: &Value) -> Option<Vec<&'static str>> {
    if of_app.is_object() {
        let needed = [
            ("contents", "write access to contents"),
            ("pull_requests", "write access to pull requests"),
            ("statuses", "write access to commit statuses"),
        ];
        return Some(needed.into_iter().filter(|(key, _)| of_app[*key] != "write").map(|(_, name)| name).collect());
    }
    let scopes = scopes?.split(',').map(str::trim);
    let suffices =
        scopes.into_iter().any(|scope| scope == "repo" || (scope == "public_repo" && repository["private"] == false));
    Some(Vec::from_iter((!suffices).then_some("the scope repo")))
}

fn classic_forbids_push(classic: Option<&Value>, repository: &Value) -> Option<bool> {
    let classic = classic?;
    if repository["permissions"]["admin"] == true && classic["enforce_admins"]["enabled"] == false {
        return Some(false);
    }
    let reviews = &classic["required_pull_request_reviews"];
    // It is not known whether the token is among those that a list names.
    let mut lists = reviews["bypass_pull_request_allowances"].as_object().into_iter().flatten();
    let has_allowances = lists.any(|(_, list)| !items(list).is_empty());
    any_of([
        Some(reviews.is_object()).filter(|_| !has_allowances),
        Some(!items(&classic["required_status_checks"]["contexts"]).is_empty()).filter(|_| !has_allowances),
        Some(classic["lock_branch"]["enabled"] == true),
        classic["restrictions"].is_null().then_some(false),
    ])
}

fn may_merge_on_gitlab(protection: &Value, project: &Value) -> Option<bool> {
    let levels = ["project_access", "group_access"].map(|key| project["permissions"][key]["access_level"].as_u64());
    let own = levels.into_iter().flatten().max()?;
    any_of(items(&protection["merge_access_levels"]).iter().map(|entry| {
        let is_role = entry["user_id"].is_null() && entry["group_id"].is_null();
        entry["access_level"].as_u64().filter(|_| is_role).map(|needed| (1..=own).contains(&needed))
    }))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn v55_what_a_classic_protection_says_about_pushes() {
        let reviews = json!({"required_approving_review_count": 1});
        let allowed = json!({"bypass_pull_request_allowances": {"users": [], "apps": [{}]}});
        for (classic, is_admin, expected) in [
            (None, false, None),
            (Some(Value::Null), false, Some(false)),
            (Some(json!({"required_pull_request_reviews": reviews})), false, Some(true)),
            (
                Some(json!({"required_pull_request_reviews": reviews, "enforce_admins": {"enabled": false}})),
                true,
                Some(false),
            ),
            (Some(json!({"required_pull_request_reviews": allowed})), false, None),
            (Some(json!({"required_status_checks": {"contexts": ["ci"]}})), false, Some(true)),
            (Some(json!({"restrictions": {}})), false, None),
        ] {
            let repository = json!({"permissions": {"admin": is_admin}});
            assert_eq!(classic_forbids_push(classic.as_ref(), &repository), expected, "{classic:?}");
        }
    }
}
