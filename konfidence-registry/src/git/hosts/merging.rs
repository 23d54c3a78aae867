//! The merge of a pull request, and the update of one that is behind its branch (V24, V51).
//!
//! No merge is scheduled on the host. That would also merge what another writer pushes to the branch later, and would outlast a freeze
//! and a `detach`. So the host is asked whether it would merge now, and the merge names the head that was checked.

use jiff::SignedDuration;
use konfidence_sdk::git::MergeOutcome::{self, Behind, Checking, Merged};
use konfidence_sdk::git::{GitError, PullRequest, RequiredChecks};
use reqwest::Method;
use serde_json::{Value, json};

use super::Permission::{Contents, Metadata, PullRequests};
use super::session::{Request, Urgency};
use super::{Failure, Host, Provider, items, text};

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

/// The states in which GitLab has not decided yet.
const UNDECIDED_ON_GITLAB: [&str; 5] = ["ci_still_running", "checking", "unchecked", "preparing", "approvals_syncing"];

const DISABLE_AUTO_MERGE: &str = "mutation($input: DisablePullRequestAutoMergeInput!) \
    { disablePullRequestAutoMerge(input: $input) { clientMutationId } }";
const REVIEW_DECISION: &str = "query($id: ID!) { node(id: $id) { ... on PullRequest { reviewDecision } } }";
/// How long GitHub's answer about missing reviews is kept, unless the pull request changes. GraphQL has no conditional requests.
const REVIEWS_AGE: SignedDuration = SignedDuration::from_mins(15);

pub(super) const HAS_MERGE_QUEUE: &str = "the branch has a merge queue, which Konfidence does not use";
pub(super) const HAS_NO_METHOD: &str =
    "the repository's settings and the branch's rules together allow no merge method";

fn refusal(text: impl Into<String>) -> Result<MergeOutcome, GitError> {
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
    pub(in crate::git) async fn merge(
        &self,
        request: &PullRequest,
        checks: RequiredChecks,
    ) -> Result<MergeOutcome, GitError> {
        let needs_all = checks == RequiredChecks::All;
        match self.provider {
            Provider::GitHub => self.merge_on_github(request, needs_all).await,
            Provider::GitLab => self.merge_on_gitlab(request, needs_all).await,
            Provider::Gitea => self.merge_on_gitea(request, needs_all).await,
        }
    }

    async fn send_merge(&self, request: &PullRequest, body: Value, needs_all: bool) -> Result<MergeOutcome, Failure> {
        let method = if self.provider == Provider::Gitea { Method::POST } else { Method::PUT };
        let url = format!("{}/{}/merge", self.pulls(), request.number);
        let urgency = if needs_all { Urgency::Usual } else { Urgency::Return };
        self.send(Request { method, url, body: Some(body), needs: Contents, urgency }).await.map(|_| Merged)
    }

    /// A token that may bypass the branch's rules would merge past them, so the state decides, and not a trial.
    async fn merge_on_github(&self, request: &PullRequest, needs_all: bool) -> Result<MergeOutcome, GitError> {
        let found =
            self.read_pull_request(request.number, if needs_all { Urgency::Poll } else { Urgency::Return }).await?;
        match text(&found["mergeable_state"]) {
            "clean" | "has_hooks" => {}
            "unstable" if !needs_all => {}
            "unstable" => return Ok(Checking("a check has not passed".into())),
            "behind" if self.lacks_review_on_github(&found).await => return refusal("it lacks a review"),
            "behind" => return Ok(Behind),
            "blocked" => return Ok(Checking("it lacks a required check or a review".into())),
            "unknown" => return Ok(Checking("GitHub is still examining it".into())),
            state => return refusal(format!("its state is {state:?}")),
        }
        let repository = self.read(self.base.clone(), Metadata, Urgency::Usual).await?;
        let rules = self.rulesets().await.unwrap_or_default();
        if items(&rules).iter().any(|rule| rule["type"] == "merge_queue") {
            return refusal(format!("{HAS_MERGE_QUEUE}, so add it to that by hand"));
        }
        let mut outcome = refusal(HAS_NO_METHOD);
        for method in merge_methods(&repository, items(&rules)) {
            match self.send_merge(request, json!({"sha": request.head, "merge_method": method}), needs_all).await {
                // A classic protection can forbid a method too, and only an admin may read that.
                Err(failure) if failure.status == 405 && failure.cause.contains("not allowed") => {
                    outcome = Err(failure.error);
                }
                merged => return Ok(merged?),
            }
        }
        outcome
    }

    /// Each update starts the team's CI and may dismiss a review, so it is made only once the reviews are there.
    async fn lacks_review_on_github(&self, found: &Value) -> bool {
        let subject = format!("reviews {} {} {}", found["node_id"], found["head"]["sha"], found["updated_at"]);
        let decision = if let Some(known) = self.session.recall(&subject) {
            known
        } else {
            let answer = self.graphql(REVIEW_DECISION, json!({"id": found["node_id"]})).await.unwrap_or_default();
            let decision = text(&answer["data"]["node"]["reviewDecision"]).to_owned();
            self.session.remember(subject, decision.clone(), REVIEWS_AGE);
            decision
        };
        ["REVIEW_REQUIRED", "CHANGES_REQUESTED"].contains(&&*decision)
    }

    async fn merge_on_gitlab(&self, request: &PullRequest, needs_all: bool) -> Result<MergeOutcome, GitError> {
        let found = self.read_pull_request(request.number, Urgency::Usual).await?;
        let (state, pipeline) = (text(&found["detailed_merge_status"]), text(&found["head_pipeline"]["status"]));
        let has_stopped = ["failed", "canceled", "manual", "skipped"].contains(&pipeline);
        let of_pipeline = format!("its pipeline is {pipeline:?}");
        match state {
            "mergeable" if !needs_all || ["success", ""].contains(&pipeline) => {}
            "mergeable" | "ci_must_pass" | "need_rebase" if has_stopped && (needs_all || state != "need_rebase") => {
                return refusal(of_pipeline);
            }
            "mergeable" | "ci_must_pass" => return Ok(Checking(of_pipeline)),
            "need_rebase" => {
                let url = format!("{}/{}/approvals", self.pulls(), request.number);
                let approvals = self.read(url, PullRequests, Urgency::Usual).await.unwrap_or_default();
                return if approvals["approvals_left"].as_u64() > Some(0) {
                    refusal("it lacks an approval")
                } else {
                    Ok(Behind)
                };
            }
            _ if UNDECIDED_ON_GITLAB.contains(&state) => return Ok(Checking(format!("its state is {state:?}"))),
            _ => return refusal(format!("its state is {state:?}")),
        }
        let mut body = json!({"sha": request.head});
        // A project that requires squashing refuses a merge that does not ask for it.
        if found["squash_on_merge"] == true {
            body["squash"] = true.into();
        }
        Ok(self.send_merge(request, body, needs_all).await?)
    }

    /// Gitea itself refuses a merge that its rules forbid. It says that one is behind only if nothing else is in the way.
    async fn merge_on_gitea(&self, request: &PullRequest, needs_all: bool) -> Result<MergeOutcome, GitError> {
        let checks =
            self.read(format!("{}/commits/{}/status", self.base, request.head), Contents, Urgency::Usual).await?;
        let state = if checks["total_count"].as_u64() > Some(0) { text(&checks["state"]) } else { "success" };
        let of_checks = format!("its checks are {state:?}");
        match state {
            "success" | "skipped" => {}
            _ if !needs_all => {}
            "pending" => return Ok(Checking(of_checks)),
            _ => return refusal(of_checks),
        }
        let repository = self.read(self.base.clone(), Metadata, Urgency::Usual).await?;
        let Some(method) = merge_methods(&repository, &[]).into_iter().next() else { return refusal(HAS_NO_METHOD) };
        match self.send_merge(request, json!({"Do": method, "head_commit_id": request.head}), needs_all).await {
            Err(failure) if failure.cause.contains("is behind the base branch") => Ok(Behind),
            Err(failure) if failure.cause.contains("required status checks") => {
                Ok(Checking("a required check has not passed".into()))
            }
            Err(failure) if failure.cause.contains("try again later") => {
                Ok(Checking("Gitea is still examining it".into()))
            }
            merged => Ok(merged?),
        }
    }

    pub(in crate::git) async fn update_branch(&self, request: &PullRequest) -> Result<(), GitError> {
        let url = format!("{}/{}", self.pulls(), request.number);
        let (method, url, body) = match self.provider {
            Provider::GitHub => (Method::PUT, url + "/update-branch", json!({"expected_head_sha": request.head})),
            Provider::GitLab => (Method::PUT, url + "/rebase", json!({})),
            Provider::Gitea => {
                // A fast-forward to a merge would take the branch's own commits out of its first-parent history.
                let repository = self.read(self.base.clone(), Metadata, Urgency::Usual).await?;
                let style = if merge_methods(&repository, &[]) == ["fast-forward-only"] { "rebase" } else { "merge" };
                (Method::POST, format!("{url}/update?style={style}"), json!({}))
            }
        };
        Ok(self.write(method, url, body, Contents).await.map(drop)?)
    }

    /// Cancels a merge that a person has scheduled, or an earlier release of Konfidence.
    pub(in crate::git) async fn cancel_auto_merge(&self, request: &PullRequest) -> Result<(), GitError> {
        let url = format!("{}/{}", self.pulls(), request.number);
        if self.provider == Provider::Gitea {
            let (method, urgency) = (Method::DELETE, Urgency::Usual);
            return match self
                .send(Request { method, url: url + "/merge", body: None, needs: PullRequests, urgency })
                .await
            {
                Err(Failure { status: 404, .. }) => Ok(()),
                cancelled => Ok(cancelled.map(drop)?),
            };
        }
        let found = self.read_pull_request(request.number, Urgency::Poll).await?;
        if found["auto_merge"].is_object() {
            self.graphql(DISABLE_AUTO_MERGE, json!({"input": {"pullRequestId": found["node_id"]}})).await?;
        } else if found["merge_when_pipeline_succeeds"] == true {
            self.write(Method::POST, url + "/cancel_merge_when_pipeline_succeeds", json!({}), PullRequests).await?;
        }
        Ok(())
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
