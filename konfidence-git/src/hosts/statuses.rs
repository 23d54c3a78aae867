//! The commit status `konfidence/gates` (V12).

use jiff::SignedDuration;
use konfidence_sdk::git::{GatesStatus, GitError, PullRequest};
use reqwest::Method;
use serde_json::{Value, json};

use super::Permission::CommitStatuses;
use super::session::Urgency;
use super::{Failure, Host, Provider, encoded, items, text};

pub(super) const CONTEXT: &str = "konfidence/gates";
/// GitHub refuses a longer description.
const MAX_DESCRIPTION: usize = 140;
/// How long it is remembered which status a pipeline has got.
const PIPELINE_MEMORY: SignedDuration = SignedDuration::from_hours(24);

fn body_of(status: &GatesStatus) -> Value {
    // GitHub also refuses any character of four bytes.
    let letters = status.description.chars().filter(|letter| letter.len_utf8() < 4 && !letter.is_control());
    let mut description: String = letters.take(MAX_DESCRIPTION + 1).collect();
    if description.chars().count() > MAX_DESCRIPTION {
        description = description.chars().take(MAX_DESCRIPTION - 1).chain(['…']).collect();
    }
    json!({"state": if status.is_open { "success" } else { "pending" }, "context": CONTEXT, "description": description})
}

fn body_in(pipeline: &Value, status: &GatesStatus) -> Value {
    let mut body = body_of(status);
    body["pipeline_id"] = pipeline["id"].clone();
    body["ref"] = pipeline["ref"].clone();
    body
}

/// Returns why a pipeline of GitLab has no job that counts, as a predicate. It cannot succeed without a status of ours.
fn why_without_jobs(pipeline: &Value) -> Option<&'static str> {
    match text(&pipeline["status"]) {
        _ if pipeline["yaml_errors"].is_string() => Some("has an invalid configuration"),
        "skipped" => Some("was skipped"),
        "failed" if pipeline["started_at"].is_null() && pipeline["source"] != "external" => {
            Some("has failed before any job ran")
        }
        "created" => Some("has not started yet"),
        _ => None,
    }
}

impl Host<'_> {
    pub(crate) async fn show_on_commit(&self, commit: &str, status: &GatesStatus) -> Result<(), GitError> {
        if self.provider != Provider::GitLab {
            return Ok(self.post_status(commit, body_of(status)).await?);
        }
        let listed = self
            .read(format!("{}/pipelines?sha={}", self.base, encoded(commit)), CommitStatuses, Urgency::Usual)
            .await?;
        let pipeline = items(&listed).iter().min_by_key(|pipeline| pipeline["source"] == "external");
        self.show_in_pipeline(pipeline, commit, status).await
    }

    pub(crate) async fn show_status(&self, request: &PullRequest, status: &GatesStatus) -> Result<(), GitError> {
        if self.provider != Provider::GitLab {
            return self.show_on_commit(&request.head, status).await;
        }
        // This pipeline decides about the merge. One for merged results has a commit of its own.
        let needs_no_write = |found: &Value| {
            let pipeline = &found["head_pipeline"];
            let takes_none = !pipeline.is_object() || why_without_jobs(pipeline).is_some();
            found["sha"] == *request.head && (takes_none || self.is_shown(pipeline, status))
        };
        let found = self.read_unless_unchanged(request.number, needs_no_write).await?;
        if found["sha"] != *request.head {
            return Err(GitError::Unavailable("the merge request has just got a new head".into()));
        }
        let pipeline = Some(&found["head_pipeline"]).filter(|it| it.is_object());
        if pipeline.is_some_and(|it| it.get("project_id").is_some_and(|id| *id != found["target_project_id"])) {
            let remedy = "have a member run its pipeline in this project";
            return Err(GitError::Refused(format!("the pipeline of a fork cannot show the gates; {remedy}")));
        }
        self.show_in_pipeline(pipeline, &request.head, status).await
    }

    async fn post_status(&self, commit: &str, body: Value) -> Result<(), Failure> {
        self.write(Method::POST, format!("{}/statuses/{}", self.base, encoded(commit)), body, CommitStatuses)
            .await
            .map(drop)
    }

    /// Returns the key under which the session remembers the status of a pipeline.
    fn subject_of(&self, pipeline: &Value) -> String {
        format!("status {} {}", self.base, pipeline["id"])
    }

    fn is_shown(&self, pipeline: &Value, status: &GatesStatus) -> bool {
        // A member can cancel a pending status. The pipeline then no longer waits for it.
        let is_lost = !status.is_open && pipeline["status"] == "success";
        !is_lost && self.session.recall(&self.subject_of(pipeline)) == Some(body_in(pipeline, status).to_string())
    }

    /// Returns whether an external pipeline has any status but ours. An earlier release of Konfidence may have created it.
    async fn has_other_status(&self, pipeline: &Value, commit: &str) -> Result<bool, Failure> {
        let url = format!("{}/repository/commits/{}/statuses?per_page=100", self.base, encoded(commit));
        let listed = self.read(url, CommitStatuses, Urgency::Usual).await?;
        let is_in_pipeline = |status: &&Value| status.get("pipeline_id").is_none_or(|id| *id == pipeline["id"]);
        Ok(items(&listed).iter().filter(is_in_pipeline).any(|status| status["name"] != CONTEXT))
    }

    /// A status outside of the team's pipeline would become a pipeline of its own, and satisfy "Pipelines must succeed" before CI
    /// has begun.
    async fn show_in_pipeline(
        &self,
        pipeline: Option<&Value>,
        head: &str,
        status: &GatesStatus,
    ) -> Result<(), GitError> {
        let no_pipeline =
            || GitError::Refused("GitLab shows the gates only in a pipeline, and the commit has none".into());
        let pipeline = pipeline.ok_or_else(no_pipeline)?;
        let commit = Some(text(&pipeline["sha"])).filter(|sha| !sha.is_empty()).unwrap_or(head);
        if let Some(why) = why_without_jobs(pipeline) {
            return Err(GitError::Refused(format!(
                "its pipeline {why}, and would take its result from the status of the gates alone; run a pipeline that has jobs"
            )));
        }
        if self.is_shown(pipeline, status) {
            return Ok(());
        }
        let (subject, body) = (self.subject_of(pipeline), body_in(pipeline, status));
        if status.is_open && pipeline["source"] == "external" && !self.has_other_status(pipeline, commit).await? {
            return Err(GitError::Refused("the external CI has not reported to its pipeline yet".into()));
        }
        // If the answer is lost, it is not known which status the pipeline has.
        self.session.remember(subject.clone(), String::new(), PIPELINE_MEMORY);
        match self.post_status(commit, body.clone()).await {
            // GitLab does not change the description of a pending status. A cancelled one does not let the pipeline succeed either.
            Err(failure) if failure.cause.contains("via :enqueue from :pending") => {
                let mut cancelled = body.clone();
                cancelled["state"] = "canceled".into();
                self.post_status(commit, cancelled).await?;
                self.post_status(commit, body.clone()).await?;
            }
            posted => posted?,
        }
        self.session.remember(subject, body.to_string(), PIPELINE_MEMORY);
        Ok(())
    }
}
