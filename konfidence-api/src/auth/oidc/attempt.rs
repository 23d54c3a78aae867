//! A sign-in that has begun (W41). All of it follows from its `state` and the browser's cookie, so any replica can end it.

use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use konfidence_sdk::Timestamp;
use ring::hmac;

use crate::auth::sessions::random;
use crate::digest::digest;

pub(in crate::auth) const ATTEMPT_LIFETIME: Duration = Duration::from_mins(10);

pub(super) struct SignInAttempt {
    /// The browser's cookie, which only that browser and the API see.
    key: hmac::Key,
    /// A random text, the time of its start and the page to return to, joined by dots.
    content: String,
}

impl SignInAttempt {
    fn new(browser: &str, content: String) -> Self {
        Self { key: hmac::Key::new(hmac::HMAC_SHA256, browser.as_bytes()), content }
    }

    pub(super) fn begin(browser: &str, page: &str, now: Timestamp) -> Self {
        Self::new(browser, format!("{}.{}.{}", random(), now.as_second(), BASE64_URL_SAFE_NO_PAD.encode(page)))
    }

    /// Returns the attempt and its page, if this browser has begun it and it has not expired.
    pub(super) fn resume(browser: &str, state: &str, now: Timestamp) -> Option<(Self, String)> {
        let [_, begun, page, _] = state.split('.').collect::<Vec<_>>()[..] else { return None };
        let attempt = Self::new(browser, state.rsplit_once('.')?.0.to_owned());
        let is_fresh = now.as_second().abs_diff(begun.parse().ok()?) < ATTEMPT_LIFETIME.as_secs();
        let page = String::from_utf8(BASE64_URL_SAFE_NO_PAD.decode(page).ok()?).ok()?;
        // The time to compare digests says nothing about the expected text.
        (is_fresh && digest(attempt.state()) == digest(state)).then_some((attempt, page))
    }

    fn derive(&self, purpose: &str) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(hmac::sign(&self.key, format!("{purpose} {}", self.content).as_bytes()))
    }

    pub(super) fn state(&self) -> String {
        format!("{}.{}", self.content, self.derive("state"))
    }

    pub(super) fn nonce(&self) -> String {
        self.derive("nonce")
    }

    /// Returns the secret of PKCE.
    pub(super) fn verifier(&self) -> String {
        self.derive("verifier")
    }
}
