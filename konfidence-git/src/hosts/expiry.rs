//! The end of a token, where the host tells it (V83).

use std::time::{Duration, Instant};

use jiff::civil::Date;
use jiff::fmt::rfc2822::DateTimeParser;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use reqwest::Method;
use reqwest::header::HeaderMap;

use super::Permission::Metadata;
use super::session::{Request, Urgency};
use super::{Failure, Host, Provider, text};

/// How long an answer is kept.
const AGE: Duration = Duration::from_hours(1);
/// The Stages of the token wait for the answer, so it gets little time.
const TIMEOUT: Duration = Duration::from_secs(3);
/// An end that is so close to the time of its answer is that time.
const PRESENT: SignedDuration = SignedDuration::from_mins(5);

/// Returns the end in GitHub's header, which ends with `UTC` or with an offset.
///
/// For some fine-grained tokens the header has the present time. Then the end is the `last` one that was known.
fn end_on_github(headers: &HeaderMap, last: Option<Timestamp>) -> Option<Timestamp> {
    let header = |name: &str| headers.get(name)?.to_str().ok();
    let end = header("github-authentication-token-expiration")?.replace("UTC", "+0000");
    let end = Timestamp::strptime("%Y-%m-%d %H:%M:%S %z", end).ok()?;
    let answered = header("date").and_then(|date| DateTimeParser::new().parse_timestamp(date).ok());
    let is_present = end.duration_since(answered.unwrap_or_else(Timestamp::now)).abs() < PRESENT;
    if is_present { last } else { Some(end) }
}

impl Host<'_> {
    /// Returns when the token expires. A GitHub App renews its tokens by itself, and those of Gitea have no end.
    pub(crate) async fn token_expiry(&self) -> Option<Timestamp> {
        let credentials = &self.remote.credentials;
        if self.provider == Provider::Gitea || credentials.password.is_empty() || !credentials.app_id.is_empty() {
            return None;
        }
        let mut known = self.session.expiry.lock().await;
        let (asked, last) = *known;
        if asked.is_none_or(|time| time.elapsed() >= AGE) {
            let answer = tokio::time::timeout(TIMEOUT, self.read_expiry(last)).await;
            *known = (Some(Instant::now()), answer.ok().and_then(Result::ok).unwrap_or(last));
        }
        known.1
    }

    async fn read_expiry(&self, last: Option<Timestamp>) -> Result<Option<Timestamp>, Failure> {
        if self.provider == Provider::GitLab {
            let token =
                self.read(format!("{}/personal_access_tokens/self", self.root()), Metadata, Urgency::Usual).await?;
            let date = text(&token["expires_at"]).parse::<Date>().ok();
            return Ok(date.and_then(|date| date.to_zoned(TimeZone::UTC).ok()).map(|start| start.timestamp()));
        }
        let request = Request {
            method: Method::GET,
            url: self.base.clone(),
            body: None,
            needs: Metadata,
            urgency: Urgency::Usual,
        };
        let (_, headers) = self.send(request).await?;
        Ok(end_on_github(&headers, last))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn v83_the_header_has_two_forms_and_may_be_the_present() {
        for (header, expected) in [
            ("2027-02-03 10:00:00 UTC", "2027-02-03T10:00:00Z"),
            ("2027-02-03 11:00:00 +0100", "2027-02-03T10:00:00Z"),
            ("2027-01-08 17:00:01 +0500", "unknown"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert("github-authentication-token-expiration", header.parse().unwrap());
            headers.insert("date", "Fri, 08 Jan 2027 12:00:00 GMT".parse().unwrap());
            assert_eq!(end_on_github(&headers, None), expected.parse().ok(), "{header}");
        }
    }
}
