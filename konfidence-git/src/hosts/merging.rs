//! The merge of a pull request, and the update of one that is behind its branch (V24, V51).
//!
//! No merge is scheduled on the host. That would also merge what another writer pushes to the branch later, and would outlast a freeze
//! and a `detach`. So the host is asked whether it would merge now, and the merge names the head that was checked.

use std::ops::ControlFlow::{Break, Continue};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use konfidence_sdk::git::MergeOutcome::{self, Behind, Busy, Checking, Merged};
use konfidence_sdk::git::{GitError, PullRequest, RequiredChecks};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::Permission::{Contents, Metadata, PullRequests};
use super::readiness::{HAS_NO_METHOD, merge_methods};
use super::session::{Request, Urgency};
use super::{Failure, Host, Provider};

/// How long a release waits for the merges of others. After that, its gates are checked again first.
const MAX_WAIT: Duration = Duration::from_secs(5);
/// How often a pull request is examined in one call, and the pause after the host has been busy.
const ATTEMPTS: usize = 4;
const PAUSE: Duration = Duration::from_secs(1);

const DISABLE_AUTO_MERGE: &str = "mutation($input: DisablePullRequestAutoMergeInput!) \
    { disablePullRequestAutoMerge(input: $input) { clientMutationId } }";

impl Host<'_> {
    /// Merges one pull request at a time. Each is examined after the last merge, which may have put it behind.
    pub(crate) async fn merge(&self, request: &PullRequest, checks: RequiredChecks) -> Result<MergeOutcome, GitError> {
        let (session, needs_all) = (&self.session, checks == RequiredChecks::All);
        let mut turn = None;
        for _ in 0..ATTEMPTS {
            let merges = session.merges.load(Relaxed);
            let outcome = match self.readiness(request, needs_all).await? {
                Break(outcome) => outcome,
                Continue(bodies) => {
                    if turn.is_none() {
                        // Those ahead of a revert give up in time, so it needs no limit of its own.
                        let limit = if needs_all { MAX_WAIT } else { Duration::MAX };
                        let Ok(guard) = timeout(limit, session.merging.lock()).await else { return Ok(Busy) };
                        turn = Some(guard);
                    }
                    if session.merges.load(Relaxed) != merges {
                        continue;
                    }
                    self.send_merge(request, bodies, needs_all).await?
                }
            };
            if outcome != Busy || turn.is_none() {
                return Ok(outcome);
            }
            sleep(PAUSE).await;
        }
        Ok(Busy)
    }

    /// Returns why the host would refuse the merge, if it says so without an attempt.
    pub(crate) async fn merge_obstacle(&self, request: &PullRequest, checks: RequiredChecks) -> Option<GitError> {
        let needs_all = checks == RequiredChecks::All;
        match self.readiness(request, needs_all).await {
            // The host checks all pull requests again after each commit to the branch. A release can wait for the next poll.
            Ok(Break(Busy)) if needs_all => Some(GitError::Unavailable("the host is checking it again".into())),
            readiness => readiness.err(),
        }
    }

    async fn send_merge(
        &self,
        request: &PullRequest,
        bodies: Vec<Value>,
        needs_all: bool,
    ) -> Result<MergeOutcome, GitError> {
        let method = if self.provider == Provider::Gitea { Method::POST } else { Method::PUT };
        let url = format!("{}/{}/merge", self.pulls(), request.number);
        let urgency = if needs_all { Urgency::Usual } else { Urgency::Return };
        let mut refusal = GitError::Refused(HAS_NO_METHOD.into());
        for body in bodies {
            let merge =
                Request { method: method.clone(), url: url.clone(), body: Some(body), needs: Contents, urgency };
            let Err(failure) = self.send(merge).await else {
                self.session.merges.fetch_add(1, Relaxed);
                return Ok(Merged);
            };
            let says = |words: &str| failure.cause.contains(words);
            match failure.status {
                _ if failure.is_busy() => return Ok(Busy),
                _ if says("is behind the base branch") => return Ok(Behind),
                _ if says("required status checks") => return Ok(Checking("a required check has not passed".into())),
                // A classic protection of GitHub can forbid a method too, and only an admin may read that.
                405 if says("not allowed") => refusal = failure.error,
                _ => return Err(failure.error),
            }
        }
        Err(refusal)
    }

    pub(crate) async fn update_branch(&self, request: &PullRequest) -> Result<(), GitError> {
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
    pub(crate) async fn cancel_auto_merge(&self, request: &PullRequest) -> Result<(), GitError> {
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
        let found = self.read_unless_unchanged(request.number, |_| true).await?;
        if found["auto_merge"].is_object() {
            self.graphql(DISABLE_AUTO_MERGE, json!({"input": {"pullRequestId": found["node_id"]}})).await?;
        } else if found["merge_when_pipeline_succeeds"] == true {
            self.write(Method::POST, url + "/cancel_merge_when_pipeline_succeeds", json!({}), PullRequests).await?;
        }
        Ok(())
    }
}
