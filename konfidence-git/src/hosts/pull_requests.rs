//! Finding, listing, opening and closing pull requests.

use std::sync::Arc;

use konfidence_sdk::git::{GitError, ListedPullRequest, PullRequest, PullRequestState};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::Permission::PullRequests;
use super::session::Urgency;
use super::{Failure, Host, Provider, encoded, items, text};
use crate::lock;

/// Maximum number of open pull requests that are listed.
pub(super) const MAX_LISTED: usize = 1000;

impl Host<'_> {
    pub(super) async fn read_pull_request(&self, number: u64, urgency: Urgency) -> Result<Value, Failure> {
        let url = format!("{}/{number}", self.pulls());
        let found = self.read(url.clone(), PullRequests, urgency).await?;
        if self.provider == Provider::GitLab {
            lock(&self.session.waiting).note_answer(url, &found);
        }
        Ok(found)
    }

    fn parse(&self, request: &Value) -> Result<PullRequest, GitError> {
        let (number, url, head) = match self.provider {
            Provider::GitLab => (&request["iid"], &request["web_url"], &request["sha"]),
            _ => (&request["number"], &request["html_url"], &request["head"]["sha"]),
        };
        let state = match request["state"].as_str() {
            Some("merged") => PullRequestState::Merged,
            Some("closed") if request["merged_at"].is_string() => PullRequestState::Merged,
            Some("closed") => PullRequestState::Closed,
            _ if request["mergeable"] == false || request["has_conflicts"] == true => PullRequestState::Conflicting,
            _ => PullRequestState::Open,
        };
        let number = number.as_u64().ok_or_else(|| {
            GitError::Refused(format!("{} answers with no pull request; check `provider`", self.base))
        })?;
        let mut parsed =
            PullRequest::new(number, url.as_str().unwrap_or_default(), head.as_str().unwrap_or_default(), state);
        parsed.is_draft = request["draft"] == true;
        Ok(parsed)
    }

    fn leads_to_our_branch(&self, request: &Value) -> bool {
        let base = if self.provider == Provider::GitLab { &request["target_branch"] } else { &request["base"]["ref"] };
        *base == *self.remote.branch
    }

    /// Returns the same, or whether `request` is in a stack of GitHub that leads there. The rules of our branch then apply to it.
    fn ends_in_our_branch(&self, request: &Value) -> bool {
        self.leads_to_our_branch(request) || request["stack"]["base"]["ref"] == *self.remote.branch
    }

    /// Returns the branch from which `request` comes, unless that is in a fork. A fork can have a branch of any name.
    fn branch_of<'v>(&self, request: &'v Value) -> Option<&'v str> {
        let head = &request["head"];
        if self.provider == Provider::GitLab {
            let is_own = request["source_project_id"] == request["target_project_id"];
            return request["source_branch"].as_str().filter(|_| is_own);
        }
        // Once the branch is deleted, Gitea has its name only in the label.
        let name =
            if self.provider == Provider::Gitea { head.get("label").unwrap_or(&head["ref"]) } else { &head["ref"] };
        name.as_str().filter(|_| head["repo"]["id"] == request["base"]["repo"]["id"])
    }

    pub(crate) async fn find(&self, branch: &str, number: Option<u64>) -> Result<Option<PullRequest>, GitError> {
        let is_ours = |request: &&Value| self.leads_to_our_branch(request) && self.branch_of(request) == Some(branch);
        if let Some(number) = number {
            match self.read_unless_unchanged(number, |_| true).await {
                Ok(found) => return Some(&found).filter(is_ours).map(|it| self.parse(it)).transpose(),
                // It is deleted, unless the token may not see the repository. The list tells those apart.
                Err(Failure { status: 404 | 410, .. }) => {}
                Err(failure) => return Err(failure.into()),
            }
        }
        let owner = self.base.rsplit('/').nth(1).unwrap_or_default();
        let filter = match self.provider {
            Provider::GitHub => format!("head={}", encoded(&format!("{owner}:{branch}"))),
            Provider::GitLab => format!("source_branch={}", encoded(branch)),
            // Gitea lists the newest first, and one whose number is not recorded yet has just been opened.
            Provider::Gitea => "limit=50".into(),
        };
        let listed = self.read(format!("{}?{filter}&state=all", self.pulls()), PullRequests, Urgency::Usual).await?;
        items(&listed).iter().find(is_ours).map(|request| self.parse(request)).transpose()
    }

    /// Returns the URL of a page of the open pull requests.
    pub(super) fn page_of_open(&self, page: usize) -> String {
        let branch = encoded(&self.remote.branch);
        let query = match self.provider {
            // The upper pull requests of a stack have another base.
            Provider::GitHub => "state=open&per_page=100".into(),
            Provider::GitLab => format!("state=opened&target_branch={branch}&per_page=100"),
            Provider::Gitea => format!("state=open&base_branch={branch}&limit=50"),
        };
        format!("{}?{query}&page={page}", self.pulls())
    }

    pub(crate) async fn list(&self) -> Result<Vec<ListedPullRequest>, GitError> {
        let mut all = Vec::new();
        let mut count = 0;
        for page in 1.. {
            let asked = Instant::now();
            let listed = Arc::new(self.read(self.page_of_open(page), PullRequests, Urgency::Poll).await?);
            if self.provider == Provider::GitLab {
                lock(&self.session.waiting).note_list(self.page_of_open(page), asked, listed.clone());
            }
            for request in items(&listed).iter().filter(|request| self.ends_in_our_branch(request)) {
                all.push(ListedPullRequest::new(self.parse(request)?, self.branch_of(request).map(str::to_owned)));
            }
            count += items(&listed).len();
            // An admin of Gitea can make its pages smaller than they are asked for.
            let full_page = if self.provider == Provider::Gitea { 1 } else { 100 };
            if items(&listed).len() < full_page || count >= MAX_LISTED {
                break;
            }
        }
        Ok(all)
    }

    pub(crate) async fn open(&self, branch: &str, description: &str, markdown: &str) -> Result<PullRequest, GitError> {
        let (title, rest) = description.split_once('\n').unwrap_or((description, ""));
        // As a code block, a user's text mentions nobody and runs no quick action.
        let text = markdown.to_owned() + &rest.replace('\n', "\n    ");
        let title: String = title.chars().take(250).collect();
        let base = &self.remote.branch;
        let body = match self.provider {
            Provider::GitLab => json!({
                "title": title, "description": text, "source_branch": branch, "target_branch": base,
                "remove_source_branch": true,
            }),
            _ => json!({"title": title, "body": text, "head": branch, "base": base}),
        };
        self.parse(&self.write(Method::POST, self.pulls(), body, PullRequests).await?)
    }

    pub(crate) async fn description(&self, number: u64) -> Result<String, GitError> {
        let request = self.read_unless_unchanged(number, |_| true).await?;
        Ok(request["body"].as_str().or(request["description"].as_str()).unwrap_or_default().into())
    }

    pub(crate) async fn set_description(&self, number: u64, markdown: &str) -> Result<(), GitError> {
        let (method, body) = match self.provider {
            Provider::GitLab => (Method::PUT, json!({"description": markdown})),
            _ => (Method::PATCH, json!({"body": markdown})),
        };
        Ok(self.write(method, format!("{}/{number}", self.pulls()), body, PullRequests).await.map(drop)?)
    }

    pub(crate) async fn close(&self, number: u64) -> Result<(), GitError> {
        let (method, body) = match self.provider {
            Provider::GitLab => (Method::PUT, json!({"state_event": "close"})),
            _ => (Method::PATCH, json!({"state": "closed"})),
        };
        Ok(self.write(method, format!("{}/{number}", self.pulls()), body, PullRequests).await.map(drop)?)
    }

    pub(crate) async fn comment(&self, number: u64, text: &str) -> Result<(), GitError> {
        let url = match self.provider {
            Provider::GitLab => format!("{}/{number}/notes", self.pulls()),
            _ => format!("{}/issues/{number}/comments", self.base),
        };
        Ok(self.write(Method::POST, url, json!({"body": text}), PullRequests).await.map(drop)?)
    }

    pub(crate) async fn merged_by(&self, commit: &str) -> Result<Option<String>, GitError> {
        let (base, commit) = (&self.base, encoded(commit));
        let url = match self.provider {
            Provider::GitHub => format!("{base}/commits/{commit}/pulls"),
            Provider::GitLab => format!("{base}/repository/commits/{commit}/merge_requests"),
            Provider::Gitea => format!("{base}/commits/{commit}/pull"),
        };
        let found = match self.read(url, PullRequests, Urgency::Usual).await {
            Err(Failure { status: 404, .. }) => return Ok(None),
            found => found?,
        };
        let all = found.as_array().map_or(std::slice::from_ref(&found), Vec::as_slice);
        let ours = all.iter().filter(|request| self.ends_in_our_branch(request));
        let merged = ours.filter_map(|it| self.parse(it).ok()).find(|it| it.state == PullRequestState::Merged);
        let Some(merged) = merged else { return Ok(None) };
        // GitHub's list does not say who has merged.
        let request = self.read_pull_request(merged.number, Urgency::Usual).await?;
        let account = match self.provider {
            Provider::GitLab => &request["merge_user"]["username"],
            _ => &request["merged_by"]["login"],
        };
        Ok(Some(text(account).to_owned()).filter(|account| !account.is_empty()))
    }
}
