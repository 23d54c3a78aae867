//! Answers: bodies within limits, and the error that a status stands for.

use std::time::Duration;

use futures::{StreamExt, stream};
use http::header::{self, AsHeaderName};
use jiff::Timestamp;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk_core::registry::{BlobStream, Digest, Outage, RegistryError};
use reqwest::{Response, Url};
use serde_json::Value;
use tokio::time::{Instant, timeout, timeout_at};

use super::connect::classify;

/// Maximum size of an error's body that is read.
const MAX_ERROR_BYTES: u64 = 64 << 10;

/// Codes that say all about a refusal, and by which callers tell refusals apart.
const PLAIN_CODES: [&str; 6] =
    ["BLOB_UNKNOWN", "DIGEST_INVALID", "MANIFEST_BLOB_UNKNOWN", "SIZE_INVALID", "TAG_INVALID", "UNSUPPORTED"];

pub(super) fn timed_out<T>(_: T) -> RegistryError {
    RegistryError::unavailable(Outage::Timeout)
}

/// The head of an answer, with the time by which its body has to be complete.
pub(super) struct Answer {
    pub(super) response: Response,
    pub(super) deadline: Instant,
}

impl Answer {
    pub(super) fn status(&self) -> u16 {
        self.response.status().as_u16()
    }

    pub(super) fn header(&self, name: impl AsHeaderName) -> Option<&str> {
        self.response.headers().get(name)?.to_str().ok()
    }

    pub(super) fn digest(&self) -> Option<Digest> {
        self.header("docker-content-digest")?.parse().ok()
    }

    pub(super) fn location(&self) -> Result<Url, RegistryError> {
        let url = self.header(header::LOCATION).and_then(|location| self.response.url().join(location).ok());
        url.ok_or_else(|| RegistryError::Redirect { why: "without a valid Location".to_owned() })
    }

    /// Returns the body, or `Invalid` with `too_large` as soon as it is known to exceed `limit`.
    pub(super) async fn bytes(mut self, limit: u64, too_large: &str) -> Result<Vec<u8>, RegistryError> {
        let (mut bytes, announced) = (Vec::new(), self.response.content_length().unwrap_or_default());
        while announced.max(bytes.len() as u64) <= limit {
            let part = timeout_at(self.deadline, self.response.chunk()).await.map_err(timed_out)?;
            let Some(part) = part.map_err(|error| classify(&error))? else { return Ok(bytes) };
            bytes.extend_from_slice(&part);
        }
        Err(RegistryError::invalid(too_large))
    }

    /// Returns the body as a stream that fails after `idle` without a part (A46).
    pub(super) fn stream(self, idle: Duration) -> BlobStream {
        let parts = stream::try_unfold(self.response, move |mut response| async move {
            let part = timeout(idle, response.chunk()).await.map_err(timed_out)?;
            Ok(part.map_err(|error| classify(&error))?.map(|part| (part, response)))
        });
        parts.boxed()
    }

    pub(super) fn retry_after(&self) -> Duration {
        retry_after(self.header(header::RETRY_AFTER), SystemClock.now())
    }

    /// Returns the answer if it is a success, and otherwise the error that it stands for.
    pub(super) async fn success(self, is_read: bool) -> Result<Self, RegistryError> {
        let (status, retry_after) = (self.status(), self.retry_after());
        if (200..300).contains(&status) {
            return Ok(self);
        }
        // Reading the body also lets the connection be used again.
        let body = self.bytes(MAX_ERROR_BYTES, "").await.unwrap_or_default();
        let body: Value = serde_json::from_slice(&body).unwrap_or_default();
        let [code, text, detail] =
            ["code", "message", "detail"].map(|key| body["errors"][0][key].as_str().unwrap_or_default());
        let text = [text, detail].join(": ");
        let text = text.trim_matches([':', ' ']);
        let has = |words: &[&str]| words.iter().any(|word| text.to_lowercase().contains(word));
        let is_code = (1..=40).contains(&code.len()) && code.bytes().all(|it| it.is_ascii_uppercase() || it == b'_');
        let code = if is_code { code } else { "UNKNOWN" };
        let adds_nothing =
            text.is_empty() || PLAIN_CODES.contains(&code) || text.eq_ignore_ascii_case(&code.replace('_', " "));
        // A quota and a policy have the status and the code of a missing right.
        let is_about_login =
            has(&["access", "authoriz", "forbidden", "permission", "scope"]) && !has(&["quota", "polic"]);
        // The usual remedy of the status, another login or patience, would not help.
        let has_other_cause = match status {
            401 | 403 => has(&["expired", " ip ", "firewall", "2fa", "personal"]),
            _ => !is_read && has(&["storage quota", "no space"]),
        };
        Err(match status {
            _ if has_other_cause => RegistryError::explained(status, code, text),
            401 => RegistryError::Unauthorized,
            404 if is_read || code == "MANIFEST_UNKNOWN" || adds_nothing && code != "NAME_UNKNOWN" => {
                RegistryError::NotFound
            }
            429 => RegistryError::RateLimited { retry_after },
            501 => RegistryError::Unsupported,
            500.. if status != 507 => RegistryError::unavailable(Outage::Status(status)),
            // The API has no code for this, and every registry with immutable tags answers with another status.
            _ if has(&["immutab", "cannot be overwritten"]) => RegistryError::Immutable,
            403 if adds_nothing || is_about_login => RegistryError::Forbidden,
            _ if adds_nothing => RegistryError::refused(status, code),
            _ => RegistryError::explained(status, code, text),
        })
    }
}

/// Returns the status of a refusal that has no error of its own.
pub(super) fn status_of(error: &RegistryError) -> Option<u16> {
    match error {
        RegistryError::Refused { status, .. } | RegistryError::Explained { status, .. } => Some(*status),
        _ => None,
    }
}

/// Returns whether a refusal says that a right is missing, which some registries do with the status 400.
pub(super) fn is_denied(error: &RegistryError) -> bool {
    matches!(error, RegistryError::Refused { code, .. } | RegistryError::Explained { code, .. } if code == "DENIED")
}

/// Reads `Retry-After`: seconds or a date, 30 seconds if absent, and at most an hour (A45).
fn retry_after(value: Option<&str>, now: Timestamp) -> Duration {
    let seconds = value.map(str::trim).and_then(|value| {
        let until = || jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(value).ok();
        value.parse::<i128>().ok().or_else(|| Some(i128::from(until()?.as_second() - now.as_second())))
    });
    Duration::from_secs(seconds.unwrap_or(30).clamp(1, 3600).try_into().unwrap_or(30))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a45_retry_after_is_seconds_or_a_date_within_bounds() {
        let now = "2026-11-30T06:30:00Z".parse().unwrap();
        for (value, seconds) in [
            (Some("7"), 7),
            (Some("Mon, 30 Nov 2026 06:32:00 GMT"), 120),
            (Some("Mon, 30 Nov 2026 06:00:00 GMT"), 1),
            (Some("99999999999999999999"), 3600),
            (Some("soon"), 30),
            (None, 30),
        ] {
            assert_eq!(retry_after(value, now).as_secs(), seconds, "{value:?}");
        }
    }
}
