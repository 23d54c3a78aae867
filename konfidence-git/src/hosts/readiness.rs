//! Whether a host would merge a pull request now, by which methods, and what else it waits for (V24, V51).

use std::ops::ControlFlow::{self, Break, Continue};

use jiff::SignedDuration;
use konfidence_sdk::git::MergeOutcome::{self, Behind, Busy, Checking};
use konfidence_sdk::git::{GitError, PullRequest};
use serde_json::{Value, json};

use super::Permission::{Contents, Metadata, PullRequests};
use super::rules::dismisses_reviews;
use super::session::Urgency;
use super::{Host, Provider, items, text};

/// Repository settings of GitHub and Gitea with the merge method that each allows, in the order of preference.
const MERGE_METHODS: [(&str, &str); 7] = [
    ("allow_squash_merge", "squash"),
    ("allow_merge_commit", "merge"),
    ("allow_rebase_merge", "rebase"),
    // Gitea's names.
    ("allow_merge_commits", "merge"),
    ("allow_rebase", "rebase"),
    ("allow_rebase_explicit", "rebase-merge"),
    ("allow_fast_forward_only_merge", "fast-forward-only"),
];

const REVIEW_DECISION: &str = "query($id: ID!) { node(id: $id) { ... on PullRequest { reviewDecision } } }";
/// How long it is remembered why the host holds a pull request, unless that changes. Each such request counts.
const OBSTACLE_AGE: SignedDuration = SignedDuration::from_mins(15);

pub(super) const HAS_MERGE_QUEUE: &str = "the branch has a merge queue, which Konfidence does not use";
pub(super) const HAS_NO_METHOD: &str =
    "the repository's settings and the branch's rules together allow no merge method";
pub(super) const RESTRICTS_UPDATES: &str =
    "a ruleset of the branch has \"Restrict updates\", and Konfidence never uses a bypass to merge";
const LACKS_REVIEW: &str = "it lacks a review";

/// What the pull request waits for, or the bodies with which its merge can be asked for, the preferred one first.
type Readiness = Result<ControlFlow<MergeOutcome, Vec<Value>>, GitError>;

fn refusal(text: impl Into<String>) -> Readiness {
    Err(GitError::Refused(text.into()))
}

/// Returns the merge methods that the settings of a repository and GitHub's `rules` for its branch allow, the preferred one first.
pub(super) fn merge_methods(repository: &Value, rules: &[Value]) -> Vec<&'static str> {
    // GitHub hides the settings from a token that may not write contents.
    let is_hidden = MERGE_METHODS.iter().all(|(setting, _)| repository[*setting].is_null());
    let allowed = MERGE_METHODS
        .iter()
        .enumerate()
        .filter(|(index, (it, _))| repository[*it] == true || (is_hidden && *index < 3));
    let fits = |method: &str, rule: &Value| match text(&rule["type"]) {
        "pull_request" => {
            rule["parameters"]["allowed_merge_methods"].as_array().is_none_or(|all| all.iter().any(|it| it == method))
        }
        "required_linear_history" => method != "merge",
        // GitHub cannot sign the commits that it rebases.
        "required_signatures" => method != "rebase",
        _ => true,
    };
    allowed.map(|(_, (_, method))| *method).filter(|method| rules.iter().all(|rule| fits(method, rule))).collect()
}

impl Host<'_> {
    /// `needs_all` says whether the checks that the host does not require have to pass too.
    pub(super) async fn readiness(&self, request: &PullRequest, needs_all: bool) -> Readiness {
        match self.provider {
            Provider::GitHub => self.readiness_on_github(request, needs_all).await,
            Provider::GitLab => self.readiness_on_gitlab(request, needs_all).await,
            Provider::Gitea => self.readiness_on_gitea(request, needs_all).await,
        }
    }

    /// A token that may bypass the branch's rules would merge past them, so the state decides, and not a trial.
    async fn readiness_on_github(&self, request: &PullRequest, needs_all: bool) -> Readiness {
        let mut found =
            self.read_pull_request(request.number, if needs_all { Urgency::Poll } else { Urgency::Return }).await?;
        let is_clean = |found: &Value| ["clean", "has_hooks"].contains(&text(&found["mergeable_state"]));
        // An old answer may keep a pull request waiting, but must not let it pass.
        if is_clean(&found) && self.session.is_scarce() {
            found = self.read_pull_request(request.number, Urgency::Usual).await?;
        }
        match text(&found["mergeable_state"]) {
            _ if is_clean(&found) => {}
            "unstable" if !needs_all => {}
            "unstable" => return Ok(Break(Checking("a check has not passed".into()))),
            state @ ("behind" | "blocked") => {
                return match self.obstacle_on_github(&found).await {
                    Some(obstacle) => refusal(obstacle),
                    None if state == "behind" => Ok(Break(Behind)),
                    None => Ok(Break(Checking("it lacks a required check or a review".into()))),
                };
            }
            "unknown" => return Ok(Break(Busy)),
            state => return refusal(format!("its state is {state:?}")),
        }
        let repository = self.read(self.base.clone(), Metadata, Urgency::Usual).await?;
        let rules = self.rulesets().await.unwrap_or_default();
        if items(&rules).iter().any(|rule| rule["type"] == "merge_queue") {
            return refusal(format!("{HAS_MERGE_QUEUE}, so add it to that by hand"));
        }
        let methods = merge_methods(&repository, items(&rules)).into_iter();
        Ok(Continue(methods.map(|method| json!({"sha": request.head, "merge_method": method})).collect()))
    }

    /// Returns what only a person can remove. Each update starts the team's CI, so none is made while that is in the way.
    async fn obstacle_on_github(&self, found: &Value) -> Option<String> {
        let subject = format!("obstacle {} {} {}", found["node_id"], found["head"]["sha"], found["updated_at"]);
        if let Some(known) = self.session.recall(&subject) {
            return Some(known).filter(|obstacle| !obstacle.is_empty());
        }
        let answer = self.graphql(REVIEW_DECISION, json!({"id": found["node_id"]})).await.unwrap_or_default();
        let decision = text(&answer["data"]["node"]["reviewDecision"]);
        let rules = self.rulesets().await.unwrap_or_default();
        let obstacle = if self.restricts_updates(items(&rules)).await {
            Some(format!("{RESTRICTS_UPDATES}, so merge it by hand"))
        } else if decision == "REVIEW_REQUIRED" && dismisses_reviews(items(&rules), self.classic().await.as_ref()) {
            Some(format!(
                "{LACKS_REVIEW}; with the branch's \"Dismiss stale approvals\" or its approval of the last push, \
                 a review from before the last update does not count"
            ))
        } else {
            ["REVIEW_REQUIRED", "CHANGES_REQUESTED"].contains(&decision).then(|| LACKS_REVIEW.into())
        };
        self.session.remember(subject, obstacle.clone().unwrap_or_default(), OBSTACLE_AGE);
        obstacle
    }

    async fn readiness_on_gitlab(&self, request: &PullRequest, needs_all: bool) -> Readiness {
        // An old answer may keep a release waiting, but must not let it pass.
        let keeps_waiting = |found: &Value| {
            found["detailed_merge_status"] != "mergeable"
                || !["success", ""].contains(&text(&found["head_pipeline"]["status"]))
        };
        let found = self.read_unless_unchanged(request.number, |found| needs_all && keeps_waiting(found)).await?;
        let (state, mut pipeline) = (text(&found["detailed_merge_status"]), text(&found["head_pipeline"]["status"]));
        // Any commit status gives a pipeline without jobs its own result.
        if found["head_pipeline"]["yaml_errors"].is_string() {
            pipeline = "failed";
        }
        let has_stopped = ["failed", "canceled", "manual", "skipped"].contains(&pipeline);
        let of_pipeline = format!("its pipeline is {pipeline:?}");
        match state {
            "mergeable" if !needs_all || ["success", ""].contains(&pipeline) => {}
            "mergeable" | "ci_must_pass" | "need_rebase" if has_stopped && (needs_all || state != "need_rebase") => {
                return refusal(of_pipeline);
            }
            "mergeable" | "ci_must_pass" => return Ok(Break(Checking(of_pipeline))),
            "need_rebase" if self.lacks_approval(&found, needs_all).await => return refusal("it lacks an approval"),
            "need_rebase" => return Ok(Break(Behind)),
            "ci_still_running" => return Ok(Break(Checking(format!("its state is {state:?}")))),
            "checking" | "unchecked" | "preparing" | "approvals_syncing" => return Ok(Break(Busy)),
            _ => return refusal(format!("its state is {state:?}")),
        }
        let mut body = json!({"sha": request.head});
        // A project that requires squashing refuses a merge that does not ask for it.
        if found["squash_on_merge"] == true {
            body["squash"] = true.into();
        }
        Ok(Continue(vec![body]))
    }

    /// Returns whether a merge request of GitLab needs further approvals. With `may_recall`, a recent yes holds until it changes.
    async fn lacks_approval(&self, found: &Value, may_recall: bool) -> bool {
        let url = format!("{}/{}/approvals", self.pulls(), found["iid"]);
        let subject = format!("{url} {} {}", found["sha"], found["updated_at"]);
        if may_recall && self.session.recall(&subject).is_some() {
            return true;
        }
        let approvals = self.read(url, PullRequests, Urgency::Usual).await.unwrap_or_default();
        let is_lacking = approvals["approvals_left"].as_u64() > Some(0);
        if is_lacking {
            self.session.remember(subject, String::new(), OBSTACLE_AGE);
        }
        is_lacking
    }

    /// Gitea itself refuses a merge that its rules forbid. It says that one is behind only if nothing else is in the way.
    async fn readiness_on_gitea(&self, request: &PullRequest, needs_all: bool) -> Readiness {
        let checks =
            self.read(format!("{}/commits/{}/status", self.base, request.head), Contents, Urgency::Usual).await?;
        let state = if checks["total_count"].as_u64() > Some(0) { text(&checks["state"]) } else { "success" };
        let of_checks = format!("its checks are {state:?}");
        match state {
            "success" | "skipped" => {}
            _ if !needs_all => {}
            "pending" => return Ok(Break(Checking(of_checks))),
            _ => return refusal(of_checks),
        }
        let repository = self.read(self.base.clone(), Metadata, Urgency::Usual).await?;
        let methods = merge_methods(&repository, &[]).into_iter().take(1);
        Ok(Continue(methods.map(|method| json!({"Do": method, "head_commit_id": request.head})).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v51_a_merge_method_has_to_fit_the_settings_and_all_rules() {
        let all = json!({"allow_squash_merge": true, "allow_merge_commit": true, "allow_rebase_merge": true});
        let only = |methods: &[&str]| json!({"type": "pull_request", "parameters": {"allowed_merge_methods": methods}});
        let rule = |name: &str| json!({"type": name});
        for (repository, rules, expected) in [
            (all.clone(), vec![rule("pull_request")], "squash merge rebase"),
            (json!({}), vec![only(&["rebase", "merge"])], "merge rebase"),
            (all.clone(), vec![only(&["rebase", "merge"]), only(&["rebase", "squash"])], "rebase"),
            (all.clone(), vec![rule("required_linear_history")], "squash rebase"),
            (all, vec![only(&["rebase"]), rule("required_signatures")], ""),
            (json!({"allow_squash_merge": false, "allow_rebase": true}), vec![], "rebase"),
        ] {
            assert_eq!(merge_methods(&repository, &rules).join(" "), expected, "{repository} {rules:?}");
        }
    }
}
