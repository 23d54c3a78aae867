//! The APIs of GitHub, GitLab, and Gitea or Forgejo.
//!
//! | module | has |
//! |---|---|
//! | `session`, `limits` | how a request is sent, and when none is |
//! | `pull_requests` | finding, opening and closing them |
//! | `waiting` | the lists that GitLab's waiting merge requests share |
//! | `readiness` | whether the host would merge one now |
//! | `merging` | their merge, and the update of one that is behind |
//! | `statuses` | the commit status `konfidence/gates` |
//! | `rules` | the branch's protection and the token's permissions |
//! | `push_rules` | the rules about addresses, messages and names |
//! | `expiry` | the end of the token |

mod expiry;
mod limits;
mod merging;
mod pull_requests;
mod push_rules;
mod readiness;
mod rules;
mod session;
mod statuses;
mod waiting;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use konfidence_sdk::git::{GitError, Remote};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::{Method, StatusCode, Url};
use serde_json::{Value, json};

pub(super) use self::session::Session;
use self::session::{Request, Urgency};
use super::command::without_token;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Provider {
    GitHub,
    GitLab,
    Gitea,
}

/// What a request needs, by the names that GitHub has for the permissions of a token.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Permission {
    Metadata,
    Contents,
    PullRequests,
    CommitStatuses,
    Administration,
    /// A query may also ask about checks, which a token need not be allowed to read.
    GraphQl,
}

/// A failed request, with what the host has answered.
#[derive(Clone, Debug)]
struct Failure {
    /// Zero: there was no answer.
    status: u16,
    /// The host's own words.
    cause: String,
    error: GitError,
}

impl Failure {
    /// Returns whether the host has refused a merge only because it has not caught up with the last one.
    fn is_busy(&self) -> bool {
        ["Base branch was modified", "Merge already in progress", "try again later"]
            .iter()
            .any(|it| self.cause.contains(it))
    }
}

impl From<GitError> for Failure {
    fn from(error: GitError) -> Self {
        Self { status: 0, cause: String::new(), error }
    }
}

impl From<Failure> for GitError {
    fn from(failure: Failure) -> Self {
        failure.error
    }
}

/// Returns the provider of a repository, and its URL in that one's API.
pub(super) fn locate(remote: &Remote) -> Result<(Provider, String), GitError> {
    let refused = |why: &dyn std::fmt::Display| GitError::Refused(format!("{}: {why}", remote.url));
    let url = Url::parse(&remote.url).map_err(|why| refused(&why))?;
    let origin = url.origin().ascii_serialization();
    let path = url.path().trim_matches('/').trim_end_matches(".git");
    Ok(match (&*remote.credentials.provider, url.host_str()) {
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
    })
}

pub(super) struct Host<'a> {
    remote: &'a Remote,
    provider: Provider,
    /// The URL of the repository in the API.
    base: String,
    session: Arc<Session>,
    has_refused_the_token: AtomicBool,
}

/// Returns a name as one part of a URL's path or query.
fn encoded(name: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    utf8_percent_encode(name, RESERVED).to_string()
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

impl<'a> Host<'a> {
    pub(super) fn of(remote: &'a Remote, session: Arc<Session>) -> Result<Self, GitError> {
        let (provider, base) = locate(remote)?;
        Ok(Self { remote, provider, base, session, has_refused_the_token: AtomicBool::default() })
    }

    /// Returns whether a request has failed in a way that a new token of a GitHub App could mend.
    pub(super) fn has_refused_the_token(&self) -> bool {
        self.has_refused_the_token.load(Ordering::Relaxed)
    }

    fn root(&self) -> &str {
        let repositories = if self.provider == Provider::GitLab { "/projects/" } else { "/repos/" };
        self.base.split(repositories).next().unwrap_or_default()
    }

    fn pulls(&self) -> String {
        format!("{}/{}", self.base, if self.provider == Provider::GitLab { "merge_requests" } else { "pulls" })
    }

    async fn read(&self, url: String, needs: Permission, urgency: Urgency) -> Result<Value, Failure> {
        Ok(self.send(Request { method: Method::GET, url, body: None, needs, urgency }).await?.0)
    }

    async fn write(&self, method: Method, url: String, body: Value, needs: Permission) -> Result<Value, Failure> {
        Ok(self.send(Request { method, url, body: Some(body), needs, urgency: Urgency::Usual }).await?.0)
    }

    async fn graphql(&self, query: &str, variables: Value) -> Result<Value, Failure> {
        let url = format!("{}/graphql", self.root().trim_end_matches("/v3"));
        self.write(Method::POST, url, json!({"query": query, "variables": variables}), Permission::GraphQl).await
    }

    fn cause_in(&self, body: &Value) -> String {
        // GitHub gives the cause in `errors`. GitLab has no `message` for a bad parameter or an expired token.
        let details = items(&body["errors"]).iter().map(|error| error.get("message").unwrap_or(error));
        let summary = ["message", "error", "error_description"].into_iter().filter_map(|key| body.get(key));
        without_token(&summary.chain(details).map(Value::to_string).collect::<Vec<_>>().join(", "), self.remote)
    }

    fn failure(&self, status: StatusCode, cause: String, request: &Request) -> Failure {
        let mut text = format!("the API of {} answers {status}", self.remote.url);
        if !cause.is_empty() {
            text = format!("{text} ({cause})");
        }
        let status = status.as_u16();
        if status == 401 || (status == 403 && request.needs != Permission::Administration) {
            self.has_refused_the_token.store(true, Ordering::Relaxed);
        }
        let error = match status {
            408 | 500.. => GitError::Unavailable(text),
            300..=399 => GitError::Refused(format!("{text}; if the repository has moved, use its new URL")),
            401 | 403 | 404 => GitError::Refused(format!("{text}; {}", self.remedy(status, request.needs))),
            _ => GitError::Refused(text),
        };
        Failure { status, cause, error }
    }

    fn remedy(&self, status: u16, needs: Permission) -> String {
        let is_app = !self.remote.credentials.app_id.is_empty();
        let access = match (self.provider, needs) {
            (Provider::GitLab, _) => "the scope api, and a role that may do this on the branch",
            (Provider::Gitea, _) => "the scope write:repository, and a user that may do this on the branch",
            (_, Permission::Metadata) if is_app => {
                return "check the App's id and key, and that it is installed for the repository".into();
            }
            (_, Permission::Metadata) => "access to the repository",
            (_, Permission::Contents) => "write access to contents",
            (_, Permission::PullRequests | Permission::GraphQl) => "write access to pull requests",
            (_, Permission::CommitStatuses) => "write access to commit statuses",
            (_, Permission::Administration) => "read access to administration",
        };
        let validity = if status == 401 { "is still valid, and " } else { "" };
        format!("check that the {} {validity}has {access}", if is_app { "App" } else { "token" })
    }

    /// Returns a token of a GitHub App for this repository alone, with its permissions. The remote's password is the App's JWT.
    pub(super) async fn installation_token(&self) -> Result<(String, Value), GitError> {
        let installation =
            self.read(format!("{}/installation", self.base), Permission::Metadata, Urgency::Return).await?;
        let id = installation["id"].as_u64().unwrap_or_default();
        let url = format!("{}/app/installations/{id}/access_tokens", self.root());
        let body = Some(json!({"repositories": [self.base.rsplit('/').next()]}));
        let request =
            Request { method: Method::POST, url, body, needs: Permission::Metadata, urgency: Urgency::Return };
        let (mut answer, _) = self.send(request).await?;
        let token = answer["token"].as_str().map(str::to_owned);
        let token = token.ok_or_else(|| GitError::Refused(format!("{} gives the App no token", self.base)))?;
        Ok((token, answer["permissions"].take()))
    }
}
