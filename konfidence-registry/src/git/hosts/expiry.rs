//! The end of a token, where the host tells it (V83).

use std::time::{Duration, Instant};

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use reqwest::Method;

use super::Permission::Metadata;
use super::session::{Request, Urgency};
use super::{Failure, Host, Provider, text};

/// How long an answer is kept.
const AGE: Duration = Duration::from_hours(1);
/// The Stages of the token wait for the answer, so it gets little time.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Parses GitHub's header, which ends with `UTC` or with an offset.
fn parse(header: &str) -> Option<Timestamp> {
    Timestamp::strptime("%Y-%m-%d %H:%M:%S %z", header.replace("UTC", "+0000")).ok()
}

impl Host<'_> {
    /// Returns when the token expires. A GitHub App renews its tokens by itself, and those of Gitea have no end.
    pub(in crate::git) async fn token_expiry(&self) -> Option<Timestamp> {
        let credentials = &self.remote.credentials;
        if self.provider == Provider::Gitea || credentials.password.is_empty() || !credentials.app_id.is_empty() {
            return None;
        }
        let mut known = self.session.expiry.lock().await;
        let (asked, last) = *known;
        if asked.is_none_or(|time| time.elapsed() >= AGE) {
            let answer = tokio::time::timeout(TIMEOUT, self.read_expiry()).await;
            *known = (Some(Instant::now()), answer.ok().and_then(Result::ok).unwrap_or(last));
        }
        known.1
    }

    async fn read_expiry(&self) -> Result<Option<Timestamp>, Failure> {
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
        Ok(headers.get("github-authentication-token-expiration").and_then(|it| parse(it.to_str().ok()?)))
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn v83_both_forms_of_the_header_are_read() {
        for header in ["2027-02-03 10:00:00 UTC", "2027-02-03 11:00:00 +0100"] {
            assert_eq!(super::parse(header), "2027-02-03T10:00:00Z".parse().ok(), "{header}");
        }
    }
}
