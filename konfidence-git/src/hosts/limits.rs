//! When a host's API is left alone. Requests during a pause would only prolong it, or get the token banned.

use std::collections::BTreeMap;

use jiff::fmt::rfc2822::DateTimeParser;
use jiff::{SignedDuration, Timestamp};
use reqwest::StatusCode;
use reqwest::header::HeaderMap;

use super::Failure;

/// GitHub's limits reset within an hour. A longer pause is taken for a mistake.
const MAX_PAUSE: SignedDuration = SignedDuration::from_hours(1);
/// The first pause after a rate limit that names no end. GitHub asks for a minute, and for more after each further refusal.
const UNNAMED_PAUSE: SignedDuration = SignedDuration::from_mins(1);
/// The pause after a request that has timed out, so that the requests in line behind it do not each wait as long.
const AFTER_TIMEOUT: SignedDuration = SignedDuration::from_secs(15);
/// The wait after a request has been refused twice. It doubles with each further refusal.
const AFTER_REFUSAL: SignedDuration = SignedDuration::from_secs(15);

/// What is known about the limits of one token.
#[derive(Default)]
pub(super) struct Limits {
    /// The end of the pause, and its cause as a predicate.
    pause: Option<(Timestamp, &'static str)>,
    /// The number of rate limits in a row that have named no end.
    unnamed: u32,
    /// When the limit resets, if less than a quarter of it is left.
    scarce_until: Option<Timestamp>,
    /// By what was refused: how often in a row, when it is tried again, and the last answer.
    refusals: BTreeMap<String, (u32, Timestamp, Failure)>,
}

/// Returns `first`, doubled so many times.
fn doubled(first: SignedDuration, times: u32) -> SignedDuration {
    first * (1_i32 << times.min(10))
}

impl Limits {
    /// Returns the end of the present pause, and its cause.
    pub(super) fn pause(&self, now: Timestamp) -> Option<(Timestamp, &'static str)> {
        self.pause.filter(|(end, _)| now < *end)
    }

    /// Returns whether the remaining requests should be kept for writes.
    pub(super) fn is_scarce(&self, now: Timestamp) -> bool {
        self.scarce_until.is_some_and(|end| now < end)
    }

    pub(super) fn note_timeout(&mut self, now: Timestamp) {
        self.pause = self.pause(now).or(Some((now + AFTER_TIMEOUT, "does not answer")));
    }

    /// Begins the pause that a response calls for, if it does. `cause` is the message in its body.
    pub(super) fn note(&mut self, status: StatusCode, headers: &HeaderMap, cause: &str, now: Timestamp) {
        let header = |name: &str| headers.get(name)?.to_str().ok();
        let number = |name: &str| header(name)?.parse::<i64>().ok();
        // GitHub's headers have the prefix, and GitLab's do not.
        let reset = number("x-ratelimit-reset").or(number("ratelimit-reset"));
        let reset = reset.and_then(|seconds| Timestamp::from_second(seconds).ok());
        let reset = reset.map(|reset| reset.min(now + MAX_PAUSE));
        let remaining = number("x-ratelimit-remaining").or(number("ratelimit-remaining"));
        // GitLab's `RateLimit-Limit` is scaled to a minute, while its other headers count the whole period.
        let of_gitlab = number("ratelimit-observed").zip(remaining).map(|(used, left)| used.saturating_add(left));
        // GraphQL has a limit of its own.
        if let Some((remaining, limit)) = remaining.zip(number("x-ratelimit-limit").or(of_gitlab))
            && header("x-ratelimit-resource") != Some("graphql")
        {
            self.scarce_until = reset.filter(|_| remaining < limit / 4);
        }
        let retry_after = header("retry-after").and_then(|value| match value.parse::<u32>() {
            Ok(seconds) => now.checked_add(SignedDuration::from_secs(seconds.into())).ok(),
            Err(_) => DateTimeParser::new().parse_timestamp(value).ok(),
        });
        let is_refused = status.is_client_error() || status.is_server_error();
        let named = retry_after.or(reset.filter(|_| remaining == Some(0))).filter(|end| is_refused && now < *end);
        // GitHub also reports a rate limit with 403, and with 200 in GraphQL.
        let is_limited = status == StatusCode::TOO_MANY_REQUESTS
            || ["rate limit", "abuse detection", "submitted too quickly"].iter().any(|sign| cause.contains(sign));
        let end = match named {
            Some(end) => end,
            // Requests that were on their way when the pause began do not prolong it.
            None if self.pause(now).is_some() => return,
            None if is_limited => {
                self.unnamed += 1;
                now + doubled(UNNAMED_PAUSE, self.unnamed.min(5) - 1)
            }
            None => {
                // Reads go on while only the limit on writes is reached, so they do not show that it has ended.
                if self.pause.is_none_or(|(end, _)| end + MAX_PAUSE / 4 < now) {
                    self.unnamed = 0;
                }
                return;
            }
        };
        self.pause = Some((end.min(now + MAX_PAUSE), "has a rate limit"));
    }

    /// Returns the last refusal of `subject`, until that is to be tried again.
    pub(super) fn refusal(&self, subject: &str, now: Timestamp) -> Option<Failure> {
        self.refusals.get(subject).filter(|(_, until, _)| now < *until).map(|(_, _, failure)| failure.clone())
    }

    /// Notes the answer to a request for `subject`. One that is refused again and again waits for up to `longest`.
    pub(super) fn note_refusal(
        &mut self,
        subject: &str,
        failure: Option<&Failure>,
        longest: SignedDuration,
        now: Timestamp,
    ) {
        self.refusals.retain(|_, (_, until, _)| now < *until + MAX_PAUSE);
        let count = self.refusals.remove(subject).map_or(0, |(count, ..)| count);
        if let Some(failure) = failure {
            let wait = count.checked_sub(1).map_or(SignedDuration::ZERO, |times| doubled(AFTER_REFUSAL, times));
            self.refusals.insert(subject.into(), (count.saturating_add(1), now + wait.min(longest), failure.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use konfidence_sdk::git::GitError;

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn headers(text: &'static str) -> HeaderMap {
        let pairs = text.split(',').filter_map(|pair| pair.split_once('='));
        pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap())).collect()
    }

    #[test]
    fn v52_every_rate_limit_begins_a_pause() {
        for (status, fields, cause, end) in [
            (429, "retry-after=7", "", Some(7)),
            (503, "retry-after=999999", "", Some(3600)),
            (403, "x-ratelimit-remaining=0,x-ratelimit-reset=900", "API rate limit exceeded", Some(900)),
            (403, "x-ratelimit-remaining=4000,x-ratelimit-reset=900", "a secondary rate limit", Some(60)),
            (403, "x-ratelimit-remaining=0,x-ratelimit-reset=-5", "API rate limit exceeded", Some(60)),
            (422, "", "was submitted too quickly", Some(60)),
            (200, "", "API rate limit exceeded", Some(60)),
            (429, "", "", Some(60)),
            (429, "ratelimit-remaining=0,ratelimit-reset=900", "", Some(900)),
            (403, "", "Resource not accessible by integration", None),
            (304, "x-ratelimit-remaining=0,x-ratelimit-reset=900", "", None),
        ] {
            let mut limits = Limits::default();
            limits.note(StatusCode::from_u16(status).unwrap(), &headers(fields), cause, at(0));
            assert_eq!(limits.pause(at(0)).map(|(end, _)| end), end.map(at), "{status} {fields} {cause}");
        }
    }

    #[test]
    fn v120_gitlab_tells_when_few_requests_are_left() {
        for (fields, is_scarce) in [
            ("ratelimit-limit=120,ratelimit-observed=6200,ratelimit-remaining=1000,ratelimit-reset=900", true),
            ("ratelimit-limit=120,ratelimit-observed=200,ratelimit-remaining=7000,ratelimit-reset=900", false),
        ] {
            let mut limits = Limits::default();
            limits.note(StatusCode::OK, &headers(fields), "", at(0));
            assert_eq!([0, 900].map(|second| limits.is_scarce(at(second))), [is_scarce, false], "{fields}");
        }
    }

    #[test]
    fn v52_a_pause_without_an_end_grows_while_the_limit_lasts() {
        let mut limits = Limits::default();
        for (second, status, end) in
            [(0, 429, 60), (1, 429, 60), (60, 200, 0), (61, 429, 181), (9000, 200, 0), (9001, 429, 9061)]
        {
            limits.note(StatusCode::from_u16(status).unwrap(), &HeaderMap::new(), "", at(second));
            assert_eq!(limits.pause(at(second)).map_or(0, |(end, _)| end.as_second()), end, "at {second}");
        }
    }

    #[test]
    fn v52_a_request_that_is_always_refused_is_sent_less_and_less_often() {
        let (mut limits, mut sent) = (Limits::default(), Vec::new());
        let failure = Failure::from(GitError::Refused("no".into()));
        for second in (0..900).step_by(15) {
            if limits.refusal("statuses", at(second)).is_none() {
                limits.note_refusal("statuses", Some(&failure), SignedDuration::from_mins(5), at(second));
                sent.push(second);
            }
        }
        assert_eq!(sent, [0, 15, 30, 60, 120, 240, 480, 780]);
    }
}
