//! The requests that one token sends to one host: their connections, their pace, and the answers that need not be sent again (V52).

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use konfidence_registry::tls_config;
use konfidence_sdk::git::{Credentials, GitError};
use reqwest::header::{ETAG, HeaderMap, IF_NONE_MATCH};
use reqwest::{Client, Method, StatusCode, redirect};
use serde_json::Value;
use tokio::sync::Semaphore;

use super::limits::Limits;
use super::waiting::Waiting;
use super::{Failure, Host, Permission, Provider};
use crate::lock;

const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of requests at once. GitHub limits that too.
const CONCURRENCY: usize = 4;
/// What is known about a URL is forgotten after this time without a use.
const RETENTION: SignedDuration = SignedDuration::from_mins(20);
/// While few requests are left, a read that can wait takes an answer up to this age.
const SCARCE_AGE: SignedDuration = SignedDuration::from_mins(5);
/// The longest waits before a refused request is repeated: one for a revert, one that lacks a permission, and any other.
const LONGEST_WAITS: [SignedDuration; 3] =
    [SignedDuration::from_secs(30), SignedDuration::from_mins(5), SignedDuration::from_mins(15)];

pub(crate) struct Session {
    client: Client,
    slots: Semaphore,
    /// It is held during a merge. A host refuses one while it is still busy with the last.
    pub(super) merging: tokio::sync::Mutex<()>,
    /// The number of merges so far.
    pub(super) merges: AtomicU64,
    /// When the host was last asked for the end of the token, and that end.
    pub(super) expiry: tokio::sync::Mutex<(Option<std::time::Instant>, Option<Timestamp>)>,
    pub(super) waiting: Mutex<Waiting>,
    /// It is held while one of the lists in `waiting` is read, so that the callers of one poll share the request.
    pub(super) listing: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    limits: Limits,
    /// By URL.
    answers: BTreeMap<String, Stored>,
    /// What the host was told or has said about a subject, where no conditional request could show that. Each has its end.
    notes: BTreeMap<String, (Timestamp, String)>,
}

#[derive(Clone)]
struct Stored {
    etag: String,
    body: Arc<[u8]>,
    /// When the host last confirmed it.
    confirmed: Timestamp,
    /// When we last wrote to it. The host may apply that a little later.
    written: Option<Timestamp>,
}

/// How soon a request needs its answer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Urgency {
    /// It is repeated at every poll, so an older answer does while few requests are left.
    Poll,
    Usual,
    /// It is for a revert or a rollback.
    Return,
}

pub(super) struct Request {
    pub(super) method: Method,
    pub(super) url: String,
    pub(super) body: Option<Value>,
    pub(super) needs: Permission,
    pub(super) urgency: Urgency,
}

impl Session {
    pub(crate) fn new(credentials: &Credentials) -> Result<Self, String> {
        let roots = pem::parse_many(&credentials.ca).map_err(|why| why.to_string())?;
        let roots: Vec<_> = roots.into_iter().map(pem::Pem::into_contents).collect();
        let client =
            Client::builder().tls_backend_preconfigured(tls_config(&roots, true).map_err(|why| why.to_string())?);
        let client = client.user_agent("konfidence").redirect(redirect::Policy::none()).timeout(TIMEOUT).build();
        let client = client.map_err(|why| why.to_string())?;
        let (merging, merges, expiry, waiting, listing, state) = Default::default();
        Ok(Self { client, slots: Semaphore::new(CONCURRENCY), merging, merges, expiry, waiting, listing, state })
    }

    /// Returns whether a read that can wait may get an answer that is some minutes old.
    pub(super) fn is_scarce(&self) -> bool {
        lock(&self.state).limits.is_scarce(Timestamp::now())
    }

    pub(super) fn recall(&self, subject: &str) -> Option<String> {
        let state = lock(&self.state);
        state.notes.get(subject).filter(|(end, _)| Timestamp::now() < *end).map(|(_, text)| text.clone())
    }

    pub(super) fn remember(&self, subject: String, text: String, duration: SignedDuration) {
        let (notes, now) = (&mut lock(&self.state).notes, Timestamp::now());
        notes.retain(|_, (end, _)| now < *end);
        notes.insert(subject, (now + duration, text));
    }
}

impl State {
    fn note_write(&mut self, url: &str, now: Timestamp) {
        let is_affected =
            |read: &str| url.strip_prefix(read).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
        for (_, stored) in self.answers.iter_mut().filter(|(read, _)| is_affected(read)) {
            stored.written = Some(now);
        }
    }

    fn store(&mut self, url: &str, stored: Stored) {
        self.answers.retain(|_, other| stored.confirmed < other.confirmed + RETENTION);
        self.answers.insert(url.into(), stored);
    }
}

impl Host<'_> {
    /// Sends a request, unless the host has asked for a pause or keeps refusing it.
    pub(super) async fn send(&self, request: Request) -> Result<(Value, HeaderMap), Failure> {
        let session = &self.session;
        let _slot = session.slots.acquire().await;
        // A refusal that is about the token stands for all requests that need the same permission.
        let of_request = format!("{} {} {}", request.method, request.url, request.body.clone().unwrap_or_default());
        let of_permission = format!("{} {:?} {}", self.base, request.needs, request.method == Method::GET);
        let now = Timestamp::now();
        let stored = {
            let state = lock(&session.state);
            self.admit(&state.limits, now)?;
            if let Some(refusal) =
                [&of_request, &of_permission].into_iter().find_map(|it| state.limits.refusal(it, now))
            {
                return Err(refusal);
            }
            let stored = state.answers.get(&request.url).filter(|_| request.method == Method::GET).cloned();
            let is_recent = |time: Timestamp| now < time + SCARCE_AGE;
            if let Some(stored) =
                stored.as_ref().filter(|it| is_recent(it.confirmed) && !it.written.is_some_and(is_recent))
                && request.urgency == Urgency::Poll
                && state.limits.is_scarce(now)
            {
                return Ok((serde_json::from_slice(&stored.body).unwrap_or_default(), HeaderMap::new()));
            }
            stored
        };
        let result = self.exchange(&request, stored).await;
        if request.method != Method::GET {
            lock(&session.waiting).note_write(&request.url);
        }
        // Gitea has no limit, and only its refusal of a merge says what is in the way.
        if self.provider != Provider::Gitea {
            let refusal = result.as_ref().err().filter(|it| matches!(it.error, GitError::Refused(_)) && !it.is_busy());
            // GitHub also answers 403 about a single pull request, such as one that changes a workflow.
            let is_about_token =
                |it: &&Failure| it.status == 401 || (it.status == 403 && it.cause.contains("not accessible by"));
            let [for_return, for_permission, for_other] = LONGEST_WAITS;
            let longest = if request.urgency == Urgency::Return { for_return } else { for_other };
            let limits = &mut lock(&session.state).limits;
            limits.note_refusal(&of_permission, refusal.filter(is_about_token), for_permission, now);
            limits.note_refusal(&of_request, refusal.filter(|it| !is_about_token(it)), longest, now);
        }
        result
    }

    fn admit(&self, limits: &Limits, now: Timestamp) -> Result<(), GitError> {
        let Some((end, cause)) = limits.pause(now) else { return Ok(()) };
        Err(GitError::Unavailable(format!("the API of {} {cause}, and is asked again at {end:.0}", self.remote.url)))
    }

    /// Sends a request, on the condition that the answer differs from the `stored` one. GitHub does not count an unchanged answer.
    async fn exchange(&self, request: &Request, stored: Option<Stored>) -> Result<(Value, HeaderMap), Failure> {
        let session = &self.session;
        let unavailable = |why: reqwest::Error| {
            if why.is_timeout() {
                lock(&session.state).limits.note_timeout(Timestamp::now());
            }
            GitError::Unavailable(format!("the API of {} is not available: {why}", self.remote.url))
        };
        let mut builder = session.client.request(request.method.clone(), &request.url);
        if let Some(body) = &request.body {
            builder = builder.header("content-type", "application/json").body(body.to_string());
        }
        if let Some(stored) = &stored {
            builder = builder.header(IF_NONE_MATCH, &stored.etag);
        }
        let response = builder.bearer_auth(&self.remote.credentials.password).send().await.map_err(unavailable)?;
        let (status, headers) = (response.status(), response.headers().clone());
        let received: Arc<[u8]> = Arc::from(&*response.bytes().await.map_err(unavailable)?);
        let now = Timestamp::now();
        let written = stored.as_ref().and_then(|stored| stored.written);
        let unchanged = stored.filter(|_| status == StatusCode::NOT_MODIFIED);
        let body: Value =
            serde_json::from_slice(unchanged.as_ref().map_or(&received, |it| &it.body)).unwrap_or_default();
        // GraphQL reports its errors with status 200.
        let is_good = unchanged.is_some() || (status.is_success() && body["errors"][0].is_null());
        let cause = if is_good { String::new() } else { self.cause_in(&body) };

        let mut state = lock(&session.state);
        state.limits.note(status, &headers, &cause, now);
        if !is_good {
            self.admit(&state.limits, now)?;
            return Err(self.failure(status, cause, request));
        }
        let etag = headers.get(ETAG).and_then(|etag| etag.to_str().ok());
        match (unchanged, etag) {
            _ if request.method != Method::GET => state.note_write(&request.url, now),
            (Some(stored), _) => state.store(&request.url, Stored { confirmed: now, ..stored }),
            (None, Some(etag)) => {
                state.store(&request.url, Stored { etag: etag.into(), body: received, confirmed: now, written });
            }
            (None, None) => {}
        }
        Ok((body, headers))
    }
}
