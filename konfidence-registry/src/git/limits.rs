//! The pauses that a host's API has asked for. Requests during one would only prolong it, or get the token banned.

use std::collections::BTreeMap;
use std::sync::Mutex;

use jiff::fmt::rfc2822::DateTimeParser;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk::git::{GitError, Remote};
use reqwest::StatusCode;
use reqwest::header::HeaderMap;

use crate::lock;

/// GitHub's limits reset within an hour. A longer pause is taken for a mistake.
const MAX_PAUSE: SignedDuration = SignedDuration::from_hours(1);

/// The end of each pause, by repository.
#[derive(Default)]
pub(super) struct RateLimits(Mutex<BTreeMap<String, Timestamp>>);

impl RateLimits {
    /// Refuses a request during a pause.
    pub(super) fn admit(&self, remote: &Remote) -> Result<(), GitError> {
        let mut pauses = lock(&self.0);
        pauses.retain(|_, end| Timestamp::now() < *end);
        pauses.get(&remote.url).map_or(Ok(()), |end| {
            Err(GitError::Unavailable(format!(
                "the API of {} has a rate limit, and is asked again at {end:.0}",
                remote.url
            )))
        })
    }

    /// Begins the pause that a response asks for, if it does.
    pub(super) fn note(&self, remote: &Remote, status: StatusCode, headers: &HeaderMap) {
        let now = Timestamp::now();
        let header = |name: &str| headers.get(name)?.to_str().ok();
        let retry_after = header("retry-after").and_then(|value| match value.parse::<u32>() {
            Ok(seconds) => now.checked_add(SignedDuration::from_secs(seconds.into())).ok(),
            Err(_) => DateTimeParser::new().parse_timestamp(value).ok(),
        });
        let reset = header("x-ratelimit-reset").filter(|_| header("x-ratelimit-remaining") == Some("0"));
        let reset = reset.and_then(|seconds| Timestamp::from_second(seconds.parse().ok()?).ok());
        if let Some(end) = retry_after.or(reset).filter(|_| !status.is_success()) {
            lock(&self.0).insert(remote.url.clone(), end.min(now + MAX_PAUSE));
        }
    }
}
