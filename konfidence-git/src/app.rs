//! The tokens of GitHub Apps.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use konfidence_sdk::git::{Credentials, GitError, Remote};
use rustls::SignatureScheme;
use rustls::crypto::ring::sign::any_supported_type;
use rustls_pki_types::PrivateKeyDer;
use rustls_pki_types::pem::PemObject;
use serde_json::{Value, json};

use super::hosts::{Host, Session};
use crate::lock;

/// GitHub's tokens last an hour. The first age is when a new one is asked for, and the second when the old one is given up.
const AGES: [Duration; 2] = [Duration::from_mins(40), Duration::from_mins(58)];
/// The wait after a failure to get a token.
const AFTER_FAILURE: Duration = Duration::from_secs(30);
/// The wait after a refused token was replaced. The new one is likely to lack the same permission.
const AFTER_REFUSAL: Duration = Duration::from_mins(5);

#[derive(Default)]
pub(super) struct AppTokens(Mutex<BTreeMap<Remote, Arc<tokio::sync::Mutex<Slot>>>>);

#[derive(Default)]
struct Slot {
    /// When the token was issued, the token, and its permissions.
    issued: Option<(Instant, String, Value)>,
    is_refused: bool,
    /// Before this time no token is asked for.
    not_before: Option<Instant>,
    fault: Option<GitError>,
}

fn jwt(credentials: &Credentials) -> Option<String> {
    // A minute back, in case GitHub's clock is behind.
    let issued = jiff::Timestamp::now().as_second() - 60;
    let parts =
        [json!({"alg": "RS256", "typ": "JWT"}), json!({"iss": credentials.app_id, "iat": issued, "exp": issued + 540})];
    let signed = parts.map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    let key = any_supported_type(&PrivateKeyDer::from_pem_slice(credentials.app_key.as_bytes()).ok()?).ok()?;
    let signature = key.choose_scheme(&[SignatureScheme::RSA_PKCS1_SHA256])?.sign(signed.as_bytes()).ok()?;
    Some(format!("{signed}.{}", URL_SAFE_NO_PAD.encode(signature)))
}

/// Returns `remote` with `password` as the token of its App.
fn with_token(remote: &Remote, password: String) -> Remote {
    let mut authorized = remote.clone();
    authorized.credentials.username = "x-access-token".into();
    authorized.credentials.password = password;
    authorized
}

/// The App's own requests have limits of their own, so they share no session with those of its tokens.
async fn issue(remote: &Remote) -> Result<(String, Value), GitError> {
    let no_key =
        || GitError::Refused("githubAppPrivateKey is no RSA key in PEM; use the file that GitHub has generated".into());
    let signed = with_token(remote, jwt(&remote.credentials).ok_or_else(no_key)?);
    let session =
        Session::new(&remote.credentials).map_err(|why| GitError::Refused(format!("{}: {why}", remote.url)))?;
    Host::of(&signed, Arc::new(session))?.installation_token().await
}

impl AppTokens {
    fn slot(&self, remote: &Remote) -> Arc<tokio::sync::Mutex<Slot>> {
        let mut key = Remote::new(&remote.url, "");
        key.credentials.clone_from(&remote.credentials);
        lock(&self.0).entry(key).or_default().clone()
    }

    /// Notes that the host has refused a token. It may have been revoked, or lack a permission that the App has now.
    pub(super) async fn note_refusal(&self, remote: &Remote, authorized: &Remote) {
        if !remote.credentials.app_id.is_empty() {
            let slot = self.slot(remote);
            let mut slot = slot.lock().await;
            let is_current =
                slot.issued.as_ref().is_some_and(|(_, token, _)| *token == authorized.credentials.password);
            slot.is_refused |= is_current;
        }
    }

    /// Returns `remote` with a token of its App, if it has one, and that token's permissions.
    ///
    /// While the API gives no new token, the last one is used, so that the branch can still be read (V52).
    pub(super) async fn authorize(&self, remote: &Remote) -> Result<(Remote, Value), GitError> {
        if remote.credentials.app_id.is_empty() {
            return Ok((remote.clone(), Value::Null));
        }
        let [renewal, end] = AGES;
        let slot = self.slot(remote);
        let mut slot = slot.lock().await;
        let is_due = slot.is_refused || slot.issued.as_ref().is_none_or(|(at, ..)| at.elapsed() >= renewal);
        if is_due && slot.not_before.is_none_or(|time| time <= Instant::now()) {
            match issue(remote).await {
                Ok((token, permissions)) => {
                    let not_before = slot.is_refused.then(|| Instant::now() + AFTER_REFUSAL);
                    *slot = Slot { issued: Some((Instant::now(), token, permissions)), not_before, ..Slot::default() };
                }
                Err(fault) => (slot.not_before, slot.fault) = (Some(Instant::now() + AFTER_FAILURE), Some(fault)),
            }
        }
        match slot.issued.as_ref().filter(|(at, ..)| at.elapsed() < end) {
            Some((_, token, permissions)) => Ok((with_token(remote, token.clone()), permissions.clone())),
            None => Err(slot.fault.clone().unwrap_or(GitError::Unavailable("the App's token has expired".into()))),
        }
    }
}
