//! The tokens of GitHub Apps.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use konfidence_sdk::git::{Credentials, GitError, Remote};
use rustls::SignatureScheme;
use rustls::crypto::ring::sign::any_supported_type;
use rustls_pki_types::PrivateKeyDer;
use rustls_pki_types::pem::PemObject;
use serde_json::json;

use super::hosts::Host;
use super::limits::RateLimits;
use crate::lock;

/// GitHub's tokens last an hour.
const LIFETIME: Duration = Duration::from_mins(50);

#[derive(Default)]
pub(super) struct AppTokens(Mutex<BTreeMap<Remote, (Instant, Remote)>>);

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

impl AppTokens {
    /// Forgets a token that the host has refused. It may have been revoked, or lack a permission that the App has now.
    pub(super) fn forget(&self, remote: &Remote) {
        lock(&self.0).remove(remote);
    }

    /// Returns `remote` with a token of its App, if it has one.
    pub(super) async fn authorize(&self, remote: &Remote, limits: &RateLimits) -> Result<Remote, GitError> {
        let mut authorized = remote.clone();
        if remote.credentials.app_id.is_empty() {
            return Ok(authorized);
        }
        lock(&self.0).retain(|_, (issued, _)| issued.elapsed() < LIFETIME);
        if let Some((_, known)) = lock(&self.0).get(remote) {
            return Ok(known.clone());
        }
        let no_key = || {
            GitError::Refused("githubAppPrivateKey is no RSA key in PEM; use the file that GitHub has generated".into())
        };
        authorized.credentials.username = "x-access-token".into();
        authorized.credentials.password = jwt(&remote.credentials).ok_or_else(no_key)?;
        authorized.credentials.password = Host::of(&authorized, limits)?.installation_token().await?;
        Ok(lock(&self.0).entry(remote.clone()).or_insert((Instant::now(), authorized)).1.clone())
    }
}
