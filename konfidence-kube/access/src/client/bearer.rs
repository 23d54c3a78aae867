//! Tokens that change while a client lives: those of a `tokenFile` and of an exec plugin.
//!
//! kube sends the line break at the end of a file, prefers `token` to `tokenFile`, and keeps a token that the server
//! has refused.

use std::sync::Arc;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use http::header::AUTHORIZATION;
use http::{HeaderValue, Request, StatusCode};
use jiff::Timestamp;
use kube::Client;
use kube::client::{AuthError, Body};
use kube::config::{AuthInfo, ExecConfig};
use secrecy::ExposeSecret;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::plugin;

/// Interval at which a token file is read again, as in client-go.
const FILE_INTERVAL: Duration = Duration::from_mins(1);

/// Time before its expiry at which the token of a plugin is renewed. It is also the minimum time for which one is
/// used, so that a short-lived token does not run the plugin for every request.
const MARGIN: Duration = Duration::from_secs(10);

/// What [`take_over`] took out of a user's credentials.
#[derive(Default)]
pub(super) struct Taken {
    pub(super) bearer: Option<Bearer>,
    /// Expiry of a plugin's client certificate, which is not renewed.
    pub(super) valid_until: Option<Timestamp>,
}

/// A token and the means to renew it.
pub(super) struct Bearer {
    source: Source,
    current: Mutex<Token>,
}

enum Source {
    File(String),
    Plugin(Arc<ExecConfig>),
}

struct Token {
    header: HeaderValue,
    /// `None`: it is used until the server refuses it.
    renew_at: Option<Instant>,
}

/// Removes the token file and the plugin from `user`, so that kube does not use them. It reads the one or runs the
/// other; a client certificate of the plugin is put into `user`.
pub(super) fn take_over(user: &mut AuthInfo) -> Result<Taken, AuthError> {
    // A password takes precedence.
    if user.username.is_some() && user.password.is_some() {
        return Ok(Taken::default());
    }
    let plugin = user.exec.take();
    if let Some(path) = user.token_file.take() {
        let header = match (read(&path), user.token.take()) {
            (Err(_), Some(token)) => header(token.expose_secret())?,
            (read, _) => read?,
        };
        let bearer = Bearer { source: Source::File(path), current: Mutex::new(Token::of_file(header)) };
        return Ok(Taken { bearer: Some(bearer), valid_until: None });
    }
    let Some(plugin) = plugin.filter(|_| user.token.is_none()) else { return Ok(Taken::default()) };
    let credential = plugin::run(&plugin)?;
    let mut taken = Taken::default();
    if let (Some(certificate), Some(key)) = (&credential.client_certificate_data, &credential.client_key_data) {
        user.client_certificate_data = Some(BASE64_STANDARD.encode(certificate));
        // kube appends the certificate to the key.
        user.client_key_data = Some(BASE64_STANDARD.encode(format!("{key}\n")).into());
        taken.valid_until = credential.expiration_timestamp;
    }
    if credential.token.is_some() {
        let current = Mutex::new(Token::of_plugin(&credential)?);
        taken.bearer = Some(Bearer { source: Source::Plugin(Arc::new(plugin)), current });
    }
    Ok(taken)
}

impl Bearer {
    /// Returns a client that sends by `client`, with the current token. A request is not repeated after 401, but the
    /// next one has a new token.
    pub(super) fn authorize(self, client: Client) -> Client {
        let (bearer, namespace) = (Arc::new(self), client.default_namespace().to_owned());
        let service = tower::service_fn(move |mut request: Request<Body>| {
            let (bearer, client) = (bearer.clone(), client.clone());
            async move {
                let sent = bearer.header().await.map_err(kube::Error::Auth)?;
                request.headers_mut().insert(AUTHORIZATION, sent.clone());
                let response = client.send(request).await?;
                if response.status() == StatusCode::UNAUTHORIZED {
                    bearer.expire(&sent).await;
                }
                Ok::<_, kube::Error>(response)
            }
        });
        Client::new(service, namespace)
    }

    /// Returns the header, after renewing the token if that is due. Concurrent requests wait for one renewal.
    async fn header(&self) -> Result<HeaderValue, AuthError> {
        let mut current = self.current.lock().await;
        if current.renew_at.is_some_and(|at| at <= Instant::now()) {
            *current = match &self.source {
                // A file that is being replaced may be missing or empty for a moment.
                Source::File(path) => Token::of_file(read(path).unwrap_or_else(|_| current.header.clone())),
                Source::Plugin(plugin) => {
                    let plugin = plugin.clone();
                    let ran = tokio::task::spawn_blocking(move || plugin::run(&plugin)).await;
                    Token::of_plugin(&ran.map_err(|error| AuthError::AuthExec(error.to_string()))??)?
                }
            };
        }
        Ok(current.header.clone())
    }

    /// Makes a renewal due, unless the refused token has already been replaced.
    async fn expire(&self, refused: &HeaderValue) {
        let mut current = self.current.lock().await;
        if current.header == *refused {
            current.renew_at = Some(Instant::now());
        }
    }
}

impl Token {
    fn of_file(header: HeaderValue) -> Self {
        Self { header, renew_at: Some(Instant::now() + FILE_INTERVAL) }
    }

    fn of_plugin(credential: &plugin::Credential) -> Result<Self, AuthError> {
        let unsendable = "the token of the plugin has characters that cannot be sent in a header";
        let token = credential.token.as_deref().ok_or(AuthError::UnrefreshableTokenResponse)?;
        let header = header(token).map_err(|_| AuthError::AuthExec(unsendable.into()))?;
        let renew_at = credential.expiration_timestamp.and_then(|expiry| {
            let left = Duration::try_from(expiry.duration_since(now())).unwrap_or_default();
            Instant::now().checked_add(left.saturating_sub(MARGIN).max(MARGIN))
        });
        Ok(Self { header, renew_at })
    }
}

fn read(path: &str) -> Result<HeaderValue, AuthError> {
    let failed = |error| AuthError::ReadTokenFile(error, path.into());
    match std::fs::read_to_string(path).map_err(failed)?.trim() {
        "" => Err(failed(std::io::Error::other("it is empty"))),
        token => header(token),
    }
}

fn header(token: &str) -> Result<HeaderValue, AuthError> {
    let mut header = HeaderValue::try_from(format!("Bearer {token}")).map_err(AuthError::InvalidBearerToken)?;
    header.set_sensitive(true);
    Ok(header)
}

#[allow(clippy::disallowed_methods, reason = "a token expires by the wall clock, whatever time the rules have")]
fn now() -> Timestamp {
    Timestamp::now()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use http::Response;
    use serde_json::{Value, json};

    use super::*;

    /// Returns a client of `user`, whose server responds with the token that it got, and with 401 for `/refuse`.
    fn client(user: Value) -> Client {
        let server = tower::service_fn(async |request: Request<Body>| {
            let status = if request.uri() == "/refuse" { 401 } else { 200 };
            Response::builder().status(status).body(Body::from(request.headers()[AUTHORIZATION].as_bytes().to_vec()))
        });
        let taken = take_over(&mut serde_json::from_value(user).unwrap()).unwrap();
        taken.bearer.unwrap().authorize(Client::new(server, "bakery"))
    }

    async fn sent(client: &Client, path: &str) -> String {
        let response = client.send(Request::get(path).body(Body::empty()).unwrap()).await.unwrap();
        String::from_utf8(response.into_body().collect_bytes().await.unwrap().to_vec()).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn a_token_file_is_read_again_each_minute_and_after_401() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("token");
        let client = client(json!({"token": "inline", "tokenFile": file}));
        assert_eq!(sent(&client, "/").await, "Bearer inline", "while the file is missing");

        fs::write(&file, "first\n").unwrap();
        tokio::time::advance(FILE_INTERVAL).await;
        assert_eq!(sent(&client, "/").await, "Bearer first");
        fs::write(&file, "second\r\n").unwrap();
        assert_eq!(sent(&client, "/refuse").await, "Bearer first");
        assert_eq!(sent(&client, "/").await, "Bearer second");

        fs::write(&file, "").unwrap();
        tokio::time::advance(FILE_INTERVAL).await;
        assert_eq!(sent(&client, "/").await, "Bearer second", "the last good one stays");
    }

    #[tokio::test]
    async fn a_token_file_wins_over_a_token() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "filed\n").unwrap();
        assert_eq!(sent(&client(json!({"token": "inline", "tokenFile": file.path()})), "/").await, "Bearer filed");
    }

    #[tokio::test(start_paused = true)]
    async fn a_plugin_runs_again_at_the_expiry_and_after_401() {
        let runs = tempfile::NamedTempFile::new().unwrap();
        let expiry = now() + Duration::from_hours(1);
        let script = r#"echo >> "$0"; echo "status: {token: run-$(grep -c '' "$0"), expirationTimestamp: '$1'}""#;
        let client = client(json!({"exec": {"command": "sh", "args": ["-c", script, runs.path(), expiry]}}));
        assert_eq!(sent(&client, "/").await, "Bearer run-1");
        tokio::time::advance(Duration::from_mins(30)).await;
        assert_eq!(sent(&client, "/refuse").await, "Bearer run-1");
        assert_eq!(sent(&client, "/").await, "Bearer run-2");
        tokio::time::advance(Duration::from_hours(1)).await;
        assert_eq!(sent(&client, "/").await, "Bearer run-3");
    }
}
