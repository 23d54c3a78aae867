//! Pull requests and commit statuses on GitHub, GitLab, and Gitea or Forgejo.

mod merging;

use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use konfidence_sdk::git::{GitError, PullRequest, PullRequestState, Remote};
use reqwest::{Client, Method, RequestBuilder, StatusCode, Url, redirect};
use serde_json::{Value, json};

use super::command::without_token;
use super::limits::RateLimits;
use crate::tls_config;

const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Provider {
    GitHub,
    GitLab,
    Gitea,
}

pub(super) struct Host<'a> {
    remote: &'a Remote,
    provider: Provider,
    owner: String,
    /// The URL of the repository in the API.
    base: String,
    client: Client,
    limits: &'a RateLimits,
    /// The HTTP status of the last response.
    last_status: AtomicU16,
}

impl<'a> Host<'a> {
    pub(super) fn of(remote: &'a Remote, limits: &'a RateLimits) -> Result<Self, GitError> {
        let refused = |why: &dyn std::fmt::Display| GitError::Refused(format!("{}: {why}", remote.url));
        let url = Url::parse(&remote.url).map_err(|why| refused(&why))?;
        let origin = url.origin().ascii_serialization();
        let path = url.path().trim_matches('/').trim_end_matches(".git");
        let (provider, base) = match (&*remote.credentials.provider, url.host_str()) {
            (_, Some("github.com")) => (Provider::GitHub, format!("https://api.github.com/repos/{path}")),
            ("github", _) => (Provider::GitHub, format!("{origin}/api/v3/repos/{path}")),
            ("gitlab", _) | (_, Some("gitlab.com")) => {
                (Provider::GitLab, format!("{origin}/api/v4/projects/{}", path.replace('/', "%2F")))
            }
            ("gitea" | "forgejo", _) => {
                // What precedes `owner/name` is the sub-path below which Gitea is served.
                let start = path.rmatch_indices('/').nth(1).map_or(0, |(slash, _)| slash + 1);
                let (prefix, repository) = path.split_at(start);
                (Provider::Gitea, format!("{origin}/{prefix}api/v1/repos/{repository}"))
            }
            _ => return Err(refused(&"pull requests need the host's API; set `provider` to github, gitlab or gitea")),
        };
        let roots = pem::parse_many(&remote.credentials.ca).map_err(|why| refused(&why))?;
        let roots: Vec<_> = roots.into_iter().map(pem::Pem::into_contents).collect();
        let client =
            Client::builder().tls_backend_preconfigured(tls_config(&roots, true).map_err(|why| refused(&why))?);
        let client = client.user_agent("konfidence").redirect(redirect::Policy::none()).timeout(TIMEOUT).build();
        let owner = path.split('/').next().unwrap_or_default().into();
        let client = client.map_err(|why| refused(&why))?;
        Ok(Self { remote, provider, owner, base, client, limits, last_status: AtomicU16::default() })
    }

    fn has_answered(&self, status: StatusCode) -> bool {
        self.last_status.load(Ordering::Relaxed) == status
    }

    pub(super) fn has_refused_the_token(&self) -> bool {
        self.has_answered(StatusCode::UNAUTHORIZED) || self.has_answered(StatusCode::FORBIDDEN)
    }

    fn pulls(&self) -> String {
        format!("{}/{}", self.base, if self.provider == Provider::GitLab { "merge_requests" } else { "pulls" })
    }

    async fn send(&self, request: RequestBuilder) -> Result<Value, GitError> {
        let unavailable = |why: reqwest::Error| {
            GitError::Unavailable(format!("the API of {} is not available: {why}", self.remote.url))
        };
        self.limits.admit(self.remote)?;
        self.last_status.store(0, Ordering::Relaxed);
        let response = request.bearer_auth(&self.remote.credentials.password).send().await.map_err(unavailable)?;
        let status = response.status();
        self.limits.note(self.remote, status, response.headers());
        self.limits.admit(self.remote)?;
        self.last_status.store(status.as_u16(), Ordering::Relaxed);
        let body: Value = serde_json::from_slice(&response.bytes().await.map_err(unavailable)?).unwrap_or_default();
        // GraphQL reports its errors with status 200.
        if status.is_success() && body["errors"][0].is_null() { Ok(body) } else { Err(self.error(status, &body)) }
    }

    fn error(&self, status: StatusCode, body: &Value) -> GitError {
        let mut text = format!("the API of {} answers {status}", self.remote.url);
        // GitHub gives the cause in `errors`. GitLab has no `message` for a bad parameter or an expired token.
        let details =
            body["errors"].as_array().into_iter().flatten().map(|error| error.get("message").unwrap_or(error));
        let summary = ["message", "error", "error_description"].into_iter().filter_map(|key| body.get(key));
        let cause = summary.chain(details).map(Value::to_string).collect::<Vec<_>>().join(", ");
        // GitHub also reports a rate limit with 403, and with 200 in GraphQL.
        if status == StatusCode::TOO_MANY_REQUESTS || cause.contains("rate limit") {
            return GitError::Unavailable(format!("{text}; wait until its rate limit resets"));
        }
        if !cause.is_empty() {
            text = format!("{text} ({})", without_token(&cause, self.remote));
        }
        let remedy = match status.as_u16() {
            408 | 500.. => return GitError::Unavailable(text),
            300..=399 => "if the repository has moved, use its new URL",
            401 | 403 | 404 if self.remote.credentials.app_id.is_empty() => {
                "check that the token may write pull requests"
            }
            401 | 403 | 404 => "check the App's id and key, and that it is installed and may write pull requests",
            _ => return GitError::Refused(text),
        };
        GitError::Refused(format!("{text}; {remedy}"))
    }

    async fn write(&self, method: Method, url: String, body: Value) -> Result<Value, GitError> {
        self.send(self.client.request(method, url).header("content-type", "application/json").body(body.to_string()))
            .await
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

    /// Returns whether `request` leads from `branch` to the remote's branch. A fork can have a branch of the same name.
    fn is_from(&self, request: &Value, branch: &str) -> bool {
        let (head, base) = (&request["head"], &request["base"]);
        match self.provider {
            Provider::GitLab => {
                request["source_branch"] == branch
                    && request["target_branch"] == *self.remote.branch
                    && request["source_project_id"] == request["target_project_id"]
            }
            // Once the branch is deleted, Gitea has its name only in the label.
            _ => {
                (head["ref"] == branch || head["label"] == branch)
                    && base["ref"] == *self.remote.branch
                    && head["repo"]["id"] == base["repo"]["id"]
            }
        }
    }

    pub(super) async fn find(&self, branch: &str, number: Option<u64>) -> Result<Option<PullRequest>, GitError> {
        if let Some(number) = number {
            match self.send(self.client.get(format!("{}/{number}", self.pulls()))).await {
                Ok(found) => {
                    return Some(&found).filter(|it| self.is_from(it, branch)).map(|it| self.parse(it)).transpose();
                }
                // It is deleted, unless the token may not see the repository. The list tells those apart.
                Err(_) if self.has_answered(StatusCode::NOT_FOUND) || self.has_answered(StatusCode::GONE) => {}
                Err(error) => return Err(error),
            }
        }
        let filter = match self.provider {
            Provider::GitHub => ("head", format!("{}:{branch}", self.owner)),
            Provider::GitLab => ("source_branch", branch.into()),
            // Gitea lists the newest first, and one whose number is not recorded yet has just been opened.
            Provider::Gitea => ("limit", "50".into()),
        };
        let listed = self.send(self.client.get(self.pulls()).query(&[filter, ("state", "all".into())])).await?;
        let found = listed.as_array().into_iter().flatten().find(|request| self.is_from(request, branch));
        found.map(|request| self.parse(request)).transpose()
    }

    pub(super) async fn open(&self, branch: &str, description: &str, markdown: &str) -> Result<PullRequest, GitError> {
        let (title, rest) = description.split_once('\n').unwrap_or((description, ""));
        // As a code block, a user's text mentions nobody and runs no quick action.
        let text = markdown.to_owned() + &rest.replace('\n', "\n    ");
        let title: String = title.chars().take(250).collect();
        let base = &self.remote.branch;
        let body = match self.provider {
            Provider::GitLab => {
                json!({"title": title, "description": text, "source_branch": branch, "target_branch": base})
            }
            _ => json!({"title": title, "body": text, "head": branch, "base": base}),
        };
        self.parse(&self.write(Method::POST, self.pulls(), body).await?)
    }

    pub(super) async fn close(&self, number: u64) -> Result<(), GitError> {
        let (method, body) = match self.provider {
            Provider::GitLab => (Method::PUT, json!({"state_event": "close"})),
            _ => (Method::PATCH, json!({"state": "closed"})),
        };
        self.write(method, format!("{}/{number}", self.pulls()), body).await.map(drop)
    }

    pub(super) async fn comment(&self, number: u64, text: &str) -> Result<(), GitError> {
        let url = match self.provider {
            Provider::GitLab => format!("{}/{number}/notes", self.pulls()),
            _ => format!("{}/issues/{number}/comments", self.base),
        };
        self.write(Method::POST, url, json!({"body": text})).await.map(drop)
    }

    fn root(&self) -> &str {
        self.base.split("/repos/").next().unwrap_or_default()
    }

    /// Returns a token of a GitHub App for this repository alone. The remote's password is the App's JWT.
    pub(super) async fn installation_token(&self) -> Result<String, GitError> {
        let installation = self.send(self.client.get(format!("{}/installation", self.base))).await?;
        let url = format!(
            "{}/app/installations/{}/access_tokens",
            self.root(),
            installation["id"].as_u64().unwrap_or_default()
        );
        let answer = self.write(Method::POST, url, json!({"repositories": [self.base.rsplit('/').next()]})).await?;
        answer["token"]
            .as_str()
            .map(str::to_owned)
            .ok_or_else(|| GitError::Refused(format!("{} gives the App no token", self.base)))
    }
}
