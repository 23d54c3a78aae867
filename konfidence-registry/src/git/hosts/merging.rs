//! The merge of a pull request, and the commit status that shows its gates.
//!
//! No merge is scheduled on the host. That would also merge what another writer pushes to the branch later, and would outlast a freeze
//! and a `detach`. So the host is asked whether it would merge now, and the merge names the head that was checked.

use konfidence_sdk::git::{GitError, PullRequest};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

use super::{Host, Provider};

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

const DISABLE_AUTO_MERGE: &str = "mutation($input: DisablePullRequestAutoMergeInput!) \
    { disablePullRequestAutoMerge(input: $input) { clientMutationId } }";

impl Host<'_> {
    async fn get(&self, url: &str) -> Result<Value, GitError> {
        self.send(self.client.get(url)).await
    }

    /// Returns the first merge method that the repository allows, on GitHub or Gitea.
    async fn merge_method(&self) -> Result<&'static str, GitError> {
        let repository = self.get(&self.base).await?;
        let allowed = MERGE_METHODS.into_iter().find(|(setting, _)| repository[*setting] == true);
        // GitHub hides the settings from a token that may not write contents.
        Ok(allowed.map_or("squash", |(_, method)| method))
    }

    pub(in crate::git) async fn merge(&self, request: &PullRequest) -> Result<(), GitError> {
        let PullRequest { number, head, .. } = request;
        let url = format!("{}/{number}", self.pulls());
        let require = |what: &str, state: &Value, good: &[&str]| match state.as_str().unwrap_or_default() {
            state if good.contains(&state) => Ok(()),
            state => Err(GitError::Refused(format!("{what} {state:?}"))),
        };
        let (method, body) = match self.provider {
            Provider::GitHub => {
                require("its state is", &self.get(&url).await?["mergeable_state"], &["clean", "has_hooks"])?;
                (Method::PUT, json!({"sha": head, "merge_method": self.merge_method().await?}))
            }
            Provider::GitLab => {
                let found = self.get(&url).await?;
                require("its state is", &found["detailed_merge_status"], &["mergeable"])?;
                require("its pipeline is", &found["head_pipeline"]["status"], &["success", ""])?;
                (Method::PUT, json!({"sha": head}))
            }
            // Gitea itself refuses a merge that lacks a review.
            Provider::Gitea => {
                let checks = self.get(&format!("{}/commits/{head}/status", self.base)).await?;
                if checks["total_count"].as_u64() > Some(0) {
                    require("its checks are", &checks["state"], &["success", "skipped"])?;
                }
                (Method::POST, json!({"Do": self.merge_method().await?, "head_commit_id": head}))
            }
        };
        self.write(method, format!("{url}/merge"), body).await.map(drop)
    }

    /// Cancels a merge that a person has scheduled, or an earlier release of Konfidence.
    pub(in crate::git) async fn cancel_auto_merge(&self, request: &PullRequest) -> Result<(), GitError> {
        let url = format!("{}/{}", self.pulls(), request.number);
        if self.provider == Provider::Gitea {
            return match self.send(self.client.delete(format!("{url}/merge"))).await {
                Err(_) if self.has_answered(StatusCode::NOT_FOUND) => Ok(()),
                cancelled => cancelled.map(drop),
            };
        }
        let found = self.get(&url).await?;
        if found["auto_merge"].is_object() {
            let body =
                json!({"query": DISABLE_AUTO_MERGE, "variables": {"input": {"pullRequestId": found["node_id"]}}});
            self.write(Method::POST, format!("{}/graphql", self.root().trim_end_matches("/v3")), body).await?;
        } else if found["merge_when_pipeline_succeeds"] == true {
            self.write(Method::POST, format!("{url}/cancel_merge_when_pipeline_succeeds"), json!({})).await?;
        }
        Ok(())
    }

    /// Sets the commit status. `closed` is the reason if the commit must not be merged.
    pub(in crate::git) async fn show_gates(&self, commit: &str, closed: Option<&str>) -> Result<(), GitError> {
        let (state, text) = closed.map_or(("success", "The gates are open"), |reason| ("pending", reason));
        // GitHub refuses more than 140 characters, and any character of four bytes.
        let mut description: String = text.chars().filter(|letter| letter.len_utf8() < 4).take(141).collect();
        if description.chars().count() > 140 {
            description = description.chars().take(139).chain(['…']).collect();
        }
        let mut body = json!({"state": state, "context": "konfidence/gates", "description": description});
        if self.provider == Provider::GitLab {
            let pipeline = self.pipeline(commit).await?;
            body["pipeline_id"] = pipeline["id"].clone();
            body["ref"] = pipeline["ref"].clone();
        }
        match self.write(Method::POST, format!("{}/statuses/{commit}", self.base), body).await {
            // GitLab refuses `pending` for a status that is already pending.
            Err(GitError::Refused(text)) if text.contains("via :enqueue from :pending") => Ok(()),
            written => written.map(drop),
        }
    }

    /// Returns the team's newest pipeline of a commit. A status without one would become a pipeline of its own, and satisfy
    /// "Pipelines must succeed" before CI has begun.
    async fn pipeline(&self, commit: &str) -> Result<Value, GitError> {
        let listed = self.get(&format!("{}/pipelines?sha={commit}", self.base)).await?;
        let own = listed.as_array().into_iter().flatten().find(|pipeline| pipeline["source"] != "external");
        own.cloned().ok_or_else(|| {
            GitError::Refused("GitLab shows the gates only in a pipeline, and the commit has none".into())
        })
    }
}
