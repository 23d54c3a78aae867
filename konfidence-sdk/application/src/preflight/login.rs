//! The logins for a registry that expire, and so stop all releases hours after the set-up (D143).

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use jiff::Timestamp;
use konfidence_sdk_core::registry::{Credential, ExposeSecret};
use serde_json::Value;

/// The user for which Azure's registry takes a token.
const AZURE_USER: &str = "00000000-0000-0000-0000-000000000000";

/// Returns when a login expires and what lasts instead, as a phrase, if its form shows that it does.
pub fn expiry(login: &Credential) -> Option<String> {
    let (user, secret) = match login {
        Credential::Password { username, password } => (username.as_str(), password.expose_secret()),
        Credential::AccessToken(token) | Credential::RefreshToken(token) => ("", token.expose_secret()),
        _ => return None,
    };
    let of_cloud = |provider: &str| format!("use the cloud's identity instead (`--registry-provider {provider}`)");
    let of_robot = || "use a token that lasts, such as a deploy token with the permission to read".to_owned();
    let time = expiration(secret);
    let (usual, remedy) = match user {
        "AWS" => ("within twelve hours", of_cloud("aws")),
        "oauth2accesstoken" | "_dcgcloud_token" => ("within an hour", of_cloud("gcp")),
        AZURE_USER => ("within three hours", of_cloud("azure")),
        "gitlab-ci-token" => ("with their job", of_robot()),
        _ if secret.starts_with("ghs_") => ("within an hour", of_robot()),
        _ => (time.map(|_| "")?, of_robot()),
    };
    Some(format!("expire {}: {remedy}", time.map_or(usual.into(), |time| format!("at {time}"))))
}

/// Reads the end of a JSON web token, or of a password of Amazon's registry.
fn expiration(secret: &str) -> Option<Timestamp> {
    let (claims, field) = match secret.split('.').collect::<Vec<_>>()[..] {
        [_, claims, _] => (URL_SAFE_NO_PAD.decode(claims), "exp"),
        _ => (STANDARD.decode(secret), "expiration"),
    };
    Timestamp::from_second(serde_json::from_slice::<Value>(&claims.ok()?).ok()?[field].as_i64()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn d143_a_login_that_expires_is_told_by_its_form() {
        let of_aws = STANDARD.encode(r#"{"expiration": 1800000000}"#);
        let token = format!("e30.{}.c2ln", URL_SAFE_NO_PAD.encode(r#"{"exp": 1800000000}"#));
        for (user, password, expected) in [
            (
                "AWS",
                &*of_aws,
                Some("at 2027-01-15T08:00:00Z: use the cloud's identity instead (`--registry-provider aws`)"),
            ),
            (AZURE_USER, &token, Some("at 2027-01-15T08:00:00Z")),
            ("oauth2accesstoken", "ya29.a.b", Some("within an hour")),
            ("robot", "a.b.c", None),
        ] {
            let found = expiry(&Credential::password(user, password));
            assert_eq!(
                found.as_ref().map(|found| found.contains(expected.unwrap_or("?"))),
                expected.map(|_| true),
                "{found:?}"
            );
        }
    }
}
