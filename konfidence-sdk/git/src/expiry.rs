//! The ends of the tokens for git and for other clusters (V83, V118).

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

/// Returns whether it is time to warn of a token with this `end`.
pub(crate) fn is_near(end: Timestamp, now: Timestamp) -> bool {
    end.duration_since(now) <= SignedDuration::from_hours(14 * 24)
}

/// Returns the end of the JWT in a kubeconfig, if it has one. Each pass asks for that, so the YAML is not parsed.
pub(crate) fn of_kubeconfig(kubeconfig: &str) -> Option<Timestamp> {
    let words = kubeconfig.split(|letter: char| !letter.is_ascii_alphanumeric() && !"-_.".contains(letter));
    words.filter(|word| word.starts_with("ey")).find_map(|token| {
        let claims = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
        Timestamp::from_second(serde_json::from_slice::<Value>(&claims).ok()?["exp"].as_i64()?).ok()
    })
}

/// Says when the token for `cluster` ends, with the remedy.
pub fn describe_grant_expiry(cluster: &str, end: Timestamp) -> String {
    format!(
        "the token for the cluster {cluster} is valid only until {}; have an admin run \
         `konfidence cluster grant {cluster} --from-context CONTEXT`",
        end.strftime("%F %R UTC")
    )
}
