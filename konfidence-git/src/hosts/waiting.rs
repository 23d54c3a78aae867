//! GitLab's merge requests that wait (V120).
//!
//! GitLab counts a conditional request like any other, so reading each of them at each poll would use up its rate limit.
//! They share the list of open merge requests instead, and one is read again when its entry there changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::Permission::{self, CommitStatuses, PullRequests};
use super::pull_requests::MAX_LISTED;
use super::session::Urgency;
use super::{Failure, Host, Provider, items, text};
use crate::lock;

/// How long a new head is read by itself. Most automatic merges take less, and are not delayed by an older list.
const SETTLING: Duration = Duration::from_mins(1);
/// How long a list is shared. That is just less than the time between two polls.
const LIST_AGE: Duration = Duration::from_secs(18);
/// Maximum age of an answer, for the changes that no list shows.
const MAX_AGE: Duration = Duration::from_mins(15);
/// The fields of a list's entry that change when the merge request is worth reading.
const COMPARED: [&str; 6] =
    ["sha", "updated_at", "detailed_merge_status", "has_conflicts", "draft", "merge_when_pipeline_succeeds"];

/// What one token has read.
#[derive(Default)]
pub(super) struct Waiting {
    /// By URL.
    requests: BTreeMap<String, Known>,
    /// By URL, each with the time of its request.
    lists: BTreeMap<String, (Instant, Arc<Value>)>,
}

struct Known {
    answer: Value,
    read_at: Instant,
    head_since: Instant,
    /// What the lists have last shown about it.
    listed: Value,
    /// Whether that has changed since the answer.
    is_outdated: bool,
}

impl Waiting {
    pub(super) fn note_answer(&mut self, url: String, answer: &Value) {
        let read_at = Instant::now();
        self.requests.retain(|_, known| known.read_at.elapsed() < 2 * MAX_AGE);
        let last = self.requests.remove(&url).filter(|last| last.answer["sha"] == answer["sha"]);
        let (head_since, listed) = last.map_or((read_at, Value::Null), |last| (last.head_since, last.listed));
        self.requests.insert(url, Known { answer: answer.clone(), read_at, head_since, listed, is_outdated: false });
    }

    pub(super) fn note_list(&mut self, url: String, asked: Instant, list: Arc<Value>) {
        self.lists.retain(|_, (asked, _)| asked.elapsed() < LIST_AGE);
        self.lists.insert(url, (asked, list));
    }

    /// Forgets what a write to `url` may have changed.
    pub(super) fn note_write(&mut self, url: &str) {
        self.lists.clear();
        for (read, known) in &mut self.requests {
            known.is_outdated |= url.strip_prefix(read).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        }
    }
}

impl Host<'_> {
    /// Reads a pull request, unless it has not changed and its last answer `suffices`.
    pub(super) async fn read_unless_unchanged(
        &self,
        number: u64,
        suffices: impl FnOnce(&Value) -> bool,
    ) -> Result<Value, Failure> {
        if self.provider != Provider::GitLab {
            return self.read_pull_request(number, Urgency::Poll).await;
        }
        match self.unchanged(number).await.filter(suffices) {
            Some(answer) => Ok(answer),
            None => self.read_pull_request(number, Urgency::Usual).await,
        }
    }

    /// Returns the last answer about a merge request, if the lists show no change since.
    async fn unchanged(&self, number: u64) -> Option<Value> {
        let url = format!("{}/{number}", self.pulls());
        let has_passed = {
            let waiting = lock(&self.session.waiting);
            let known = waiting.requests.get(&url).filter(|known| known.head_since.elapsed() >= SETTLING)?;
            known.answer["head_pipeline"]["status"] == "success"
        };
        let entry = self.entry_of(number).await?;
        // The entry has no pipeline. A closed status of ours keeps that from passing, and each new pipeline needs it again.
        let pipelines = if has_passed { Vec::new() } else { self.pipelines_of(&entry).await? };
        let listed = json!([COMPARED.map(|field| &entry[field]), pipelines]);

        let mut waiting = lock(&self.session.waiting);
        let known = waiting.requests.get_mut(&url)?;
        known.is_outdated |= known.listed != listed || known.read_at.elapsed() >= MAX_AGE;
        known.listed = listed;
        (!known.is_outdated).then(|| known.answer.clone())
    }

    async fn entry_of(&self, number: u64) -> Option<Value> {
        for page in 1..=MAX_LISTED / 100 {
            let list = self.shared_list(self.page_of_open(page), PullRequests, Urgency::Poll).await?;
            let entry = items(&list).iter().find(|entry| entry["iid"] == number);
            if entry.is_some() || items(&list).len() < 100 {
                return entry.cloned();
            }
        }
        None
    }

    /// Returns the id and the status of the merge request's pipelines, among those of the project that have changed last.
    async fn pipelines_of(&self, entry: &Value) -> Option<Vec<Value>> {
        let url = format!("{}/pipelines?order_by=updated_at&per_page=100", self.base);
        let list = self.shared_list(url, CommitStatuses, Urgency::Usual).await?;
        let own_refs = format!("refs/merge-requests/{}/", entry["iid"]);
        let is_own =
            |pipeline: &&Value| pipeline["sha"] == entry["sha"] || text(&pipeline["ref"]).starts_with(&own_refs);
        Some(items(&list).iter().filter(is_own).map(|pipeline| json!([pipeline["id"], pipeline["status"]])).collect())
    }

    async fn shared_list(&self, url: String, needs: Permission, urgency: Urgency) -> Option<Arc<Value>> {
        let _turn = self.session.listing.lock().await;
        let known = lock(&self.session.waiting).lists.get(&url).cloned();
        if let Some((_, list)) = known.filter(|(asked, _)| asked.elapsed() < LIST_AGE) {
            return Some(list);
        }
        let asked = Instant::now();
        let list = Arc::new(self.read(url.clone(), needs, urgency).await.ok()?);
        lock(&self.session.waiting).note_list(url, asked, list.clone());
        Some(list)
    }
}
