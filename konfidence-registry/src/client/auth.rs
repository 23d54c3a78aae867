//! Basic and token authentication (A60).

use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::{CONTENT_TYPE, WWW_AUTHENTICATE};
use http::{HeaderValue, Method};
use konfidence_sdk_core::registry::{Access, Credential, ExposeSecret, Outage, RegistryError};
use reqwest::Url;
use serde_json::Value;
use tokio::time::{Instant, timeout};

use super::answer::{Answer, timed_out};
use super::exchange::{Body, Call};
use super::{HttpRegistry, Recent, helper};
use crate::lock;

/// A token is not used in the last part of its life, so that it does not expire on the way.
const MARGIN: Duration = Duration::from_secs(30);
const MAX_TOKEN_BYTES: u64 = 1 << 20;

/// How a registry asks for a login.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Challenge {
    Basic,
    Bearer { realm: Url, service: Option<String> },
}

impl Challenge {
    /// Returns the challenge of a 401, and the scopes that it names.
    pub(super) fn of(answer: &Answer) -> Option<(Self, String)> {
        let values = answer.response.headers().get_all(WWW_AUTHENTICATE).iter();
        let values: Vec<_> = values.map(|value| well_formed(&String::from_utf8_lossy(value.as_bytes()))).collect();
        let all: Vec<_> =
            values.iter().flat_map(|value| http_auth::ChallengeParser::new(value).map_while(Result::ok)).collect();
        let named = |scheme: &str| all.iter().find(|challenge| challenge.scheme.eq_ignore_ascii_case(scheme));
        let Some(bearer) = named("bearer") else { return named("basic").map(|_| (Self::Basic, String::new())) };
        let parameter = |name: &str| {
            bearer.params.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.to_unescaped())
        };
        let realm = answer.response.url().join(&parameter("realm")?).ok()?;
        Some((Self::Bearer { realm, service: parameter("service") }, parameter("scope").unwrap_or_default()))
    }
}

/// Rewrites a challenge that breaks the grammar in a way that Docker's client overlooks, such as `service=host:5000`.
fn well_formed(challenge: &str) -> String {
    if challenge.is_ascii() && http_auth::parse_challenges(challenge).is_ok() {
        return challenge.to_owned();
    }
    let parameters = ["realm", "service", "scope"].into_iter().filter_map(|name| {
        let (_, rest) = challenge.split_once(&format!("{name}="))?;
        let value = rest.strip_prefix('"').map_or(rest.split([',', ' ', ';']).next(), |rest| rest.split('"').next())?;
        value.is_ascii().then(|| format!(" {name}=\"{value}\""))
    });
    challenge.split(' ').next().unwrap_or_default().to_owned() + &parameters.collect::<Vec<_>>().join(",")
}

/// A value of `Authorization`, and the time in which it is used.
type Issued = (HeaderValue, std::ops::Range<Instant>);
type Token = tokio::sync::Mutex<Option<Issued>>;

/// What is known about one credential at one host.
#[derive(Default)]
pub(super) struct Session {
    pub(super) challenge: Mutex<Option<Challenge>>,
    /// The end of the pause after a 429.
    paused_until: Mutex<Option<Instant>>,
    /// When `/v2/` last asked for no login.
    pub(super) found_open: Mutex<Option<Instant>>,
    helper: helper::Cache,
    /// By scope. Requests that need the same token wait for one fetch.
    tokens: Recent<String, Token>,
}

impl Session {
    pub(super) fn pause(&self) -> Duration {
        lock(&self.paused_until).map(|until| until - Instant::now()).unwrap_or_default()
    }

    pub(super) fn pause_for(&self, retry_after: Duration) {
        let mut until = lock(&self.paused_until);
        *until = (*until).max(Some(Instant::now() + retry_after));
    }

    pub(super) fn check_pause(&self) -> Result<(), RegistryError> {
        let retry_after = self.pause();
        if retry_after.is_zero() { Ok(()) } else { Err(RegistryError::RateLimited { retry_after }) }
    }

    fn token(&self, scope: &str) -> Arc<Token> {
        self.tokens.get(scope.to_owned(), Token::default)
    }

    /// Drops a login that was refused if it has at least this `age`, unless another request has replaced it already.
    pub(super) async fn forget(&self, scope: &str, refused: &HeaderValue, age: Duration) {
        self.token(scope).lock().await.take_if(|(token, life)| token == refused && life.start.elapsed() >= age);
        self.helper.forget(age).await;
    }
}

/// The `Authorization` of a request.
#[derive(Default)]
pub(super) struct Login {
    pub(super) header: Option<HeaderValue>,
    /// Whether it is a token from an earlier request, which a new one might succeed for.
    pub(super) is_cached: bool,
}

impl Login {
    /// Removes the login from a registry's own text, which may quote the request (A64).
    pub(super) fn redact(&self, access: &Access, mut error: RegistryError) -> RegistryError {
        if let RegistryError::Explained { message, .. } = &mut error {
            let sent = self.header.as_ref().and_then(|header| header.to_str().ok()?.rsplit(' ').next());
            let password = match &access.credential {
                Some(Credential::Password { password, .. }) => Some(password.expose_secret()),
                _ => None,
            };
            for secret in sent.into_iter().chain(password).filter(|secret| secret.len() > 3) {
                *message = message.replace(secret, "...");
            }
        }
        error
    }
}

impl HttpRegistry {
    /// Answers a challenge for `scope`. `further` are scopes that the registry asked for besides.
    pub(super) async fn login(
        &self,
        access: &Access,
        session: &Session,
        challenge: Option<&Challenge>,
        (scope, further): (&str, &str),
    ) -> Result<Login, RegistryError> {
        let header = match (challenge, &access.credential) {
            (_, Some(Credential::AccessToken(token))) => Some(secret("Bearer", token.expose_secret())?),
            (Some(Challenge::Basic), credential) => {
                let header = basic(session.helper.resolve(self, access).await?.credential.as_ref())?;
                return Ok(Login { header, is_cached: matches!(credential, Some(Credential::Helper { .. })) });
            }
            (Some(Challenge::Bearer { realm, service }), _) => {
                let slot = session.token(scope);
                // Without a limit, each request would wait for the timeouts of all before it.
                let mut slot = timeout(self.settings.timeout, slot.lock()).await.map_err(timed_out)?;
                if let Some((token, _)) = slot.as_ref().filter(|(_, life)| Instant::now() < life.end) {
                    return Ok(Login { header: Some(token.clone()), is_cached: true });
                }
                let mut scopes: Vec<_> = scope.split_whitespace().chain(further.split_whitespace()).collect();
                scopes.sort_unstable();
                scopes.dedup();
                // The registry names its token service, which gets the login.
                #[cfg(feature = "cloud-identity")]
                if let Some(provider) = super::CloudProvider::of(access) {
                    provider.admit(realm)?;
                }
                let access = session.helper.resolve(self, access).await?;
                let issued = self.fetch_token(&access, realm, service.as_deref(), &scopes).await;
                if issued.is_err() {
                    session.helper.forget(Duration::ZERO).await;
                }
                Some(slot.insert(issued?).0.clone())
            }
            (None, _) => None,
        };
        Ok(Login { header, is_cached: false })
    }

    async fn fetch_token(
        &self,
        access: &Access,
        realm: &Url,
        service: Option<&str>,
        scopes: &[&str],
    ) -> Result<Issued, RegistryError> {
        let (mut url, asked_at) = (realm.clone(), Instant::now());
        let service = service.map(|service| ("service", service));
        let mut call = if let Some(Credential::RefreshToken(token)) = &access.credential {
            url.set_query(None);
            let form = [("grant_type", "refresh_token"), ("client_id", "konfidence"), ("scope", &scopes.join(" "))];
            url.query_pairs_mut()
                .extend_pairs(form)
                .extend_pairs(service)
                .append_pair("refresh_token", token.expose_secret());
            let mut call = Call::new(Method::POST, realm.clone(), String::new());
            call.headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
            call.body = Body::Secret(url.query().unwrap_or_default().to_owned().into());
            call
        } else {
            url.query_pairs_mut().extend_pairs(service).extend_pairs(scopes.iter().map(|scope| ("scope", scope)));
            Call::new(Method::GET, url, String::new())
        };
        let login = basic(access.credential.as_ref())?;
        let failed = |what: &str| RegistryError::Redirect {
            why: format!("to the token service at {}, which {what}", realm.origin().ascii_serialization()),
        };
        let first = self.transmit(access, &mut call, realm, login.as_ref()).await.map_err(|error| match error {
            RegistryError::Unavailable { class: class @ (Outage::Dns | Outage::Connect) } => {
                failed(&format!("cannot be reached ({class})"))
            }
            error => error,
        })?;
        let answer = self.follow(access, &mut call, realm, login.as_ref(), first).await?;
        let body = match answer.success(true).await {
            // OAuth answers 400 to a refresh token that is no longer valid.
            Err(RegistryError::Refused { .. }) => return Err(RegistryError::Unauthorized),
            Err(RegistryError::NotFound) => return Err(failed("answers with 404")),
            Err(error) => return Err(Login { header: login, is_cached: false }.redact(access, error)),
            answer => answer?.bytes(MAX_TOKEN_BYTES, "the token service's answer is larger than 1 MiB").await?,
        };
        let body: Value = serde_json::from_slice(&body).map_err(|_| failed("does not answer in JSON"))?;
        let token = ["token", "access_token"].iter().find_map(|key| body[key].as_str().filter(|it| !it.is_empty()));
        let life = Duration::from_secs(body["expires_in"].as_u64().unwrap_or(60).min(86_400));
        Ok((
            secret("Bearer", token.ok_or(RegistryError::Unauthorized)?)?,
            asked_at..asked_at + life.saturating_sub(MARGIN),
        ))
    }
}

fn basic(credential: Option<&Credential>) -> Result<Option<HeaderValue>, RegistryError> {
    let Some(Credential::Password { username, password }) = credential else { return Ok(None) };
    secret("Basic", &STANDARD.encode(format!("{username}:{}", password.expose_secret()))).map(Some)
}

/// Returns a value of `Authorization` that no log shows. A token with a line break inside cannot be sent.
fn secret(scheme: &str, value: &str) -> Result<HeaderValue, RegistryError> {
    let value = HeaderValue::try_from(format!("{scheme} {}", value.trim()));
    let mut value = value.map_err(|_| RegistryError::Unauthorized)?;
    value.set_sensitive(true);
    Ok(value)
}
