//! One request from its turn to its answer: limits, login and redirects (A45, A46, A56, A60).

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::TryStreamExt;
use http::header::{AUTHORIZATION, CONTENT_LENGTH};
use http::{HeaderMap, HeaderValue, Method};
use konfidence_sdk_core::registry::{Access, BlobStream, Bytes, Location, Outage, RegistryError};
use reqwest::Url;
use tokio::time::{Instant, timeout_at};

use super::answer::{Answer, is_denied, timed_out};
use super::auth::{Challenge, Session};
use super::{HttpRegistry, connect, origin};
use crate::lock;

const MAX_REDIRECTS: usize = 10;
/// Time after which a 404 casts doubt on a token, or on a host's need for none. Some registries answer so to a client
/// that lacks the right, but most 404 are true, and must not cost a further request each.
const DOUBT_AFTER: Duration = Duration::from_mins(1);

pub(super) enum Body {
    None,
    Bytes(Bytes),
    /// Bytes that follow no redirect.
    Secret(Bytes),
    /// A blob with its size. It can be sent once.
    Stream(Mutex<Option<BlobStream>>, u64),
}

/// A request that has not been sent.
pub(super) struct Call {
    pub(super) method: Method,
    pub(super) url: Url,
    /// The scopes of the token that it needs, separated by spaces.
    pub(super) scope: String,
    pub(super) headers: HeaderMap,
    pub(super) body: Body,
}

impl Call {
    pub(super) fn new(method: Method, url: Url, scope: String) -> Self {
        Self { method, url, scope, headers: HeaderMap::new(), body: Body::None }
    }

    pub(super) fn is_read(&self) -> bool {
        matches!(self.method, Method::GET | Method::HEAD)
    }
}

impl HttpRegistry {
    /// Sends a request with the login that the registry asks for, and returns the answer if it is a success.
    pub(super) async fn exchange(&self, at: &Location, mut call: Call) -> Result<Answer, RegistryError> {
        if at.access.is_pull_only && !call.is_read() {
            return Err(RegistryError::invalid(
                "the cluster's credentials may only pull here; name a Secret, or ask the admin for --registry-push",
            ));
        }
        let session = &*self.session(at);
        session.check_pause()?;
        let (home, url) = (url_of(at, "")?, call.url.clone());
        let (mut challenge, mut further) = (lock(&session.challenge).clone(), String::new());
        let mut may_repeat = !matches!(call.body, Body::Stream(..));
        loop {
            call.url.clone_from(&url);
            let login = self.login(&at.access, session, challenge.as_ref(), (&call.scope, &further)).await;
            let login = login.inspect_err(|error| match error {
                RegistryError::RateLimited { retry_after } => session.pause_for(*retry_after),
                // The registry may have moved its token service.
                _ => *lock(&session.challenge) = None,
            })?;
            let header = login.header.as_ref();
            let first = self.in_turn(at, &mut call, &home, header).await?;
            let answer = self.follow(&at.access, &mut call, &home, header, first).await?;
            let (status, is_home) = (answer.status(), answer.response.url().origin() == home.origin());
            // A host that a redirect leads to must not choose where the credential is sent.
            let mut asked = Challenge::of(&answer).filter(|_| is_home);
            let result = match status {
                401 | 403 if !is_home => self.as_guest(&at.access, &mut call, answer).await,
                _ => answer.success(call.is_read()).await.map_err(|error| login.redact(&at.access, error)),
            };
            if !result
                .as_ref()
                .is_err_and(|error| matches!(status, 401 | 403 | 404) || status == 400 && is_denied(error))
            {
                return result;
            }
            if let Some(refused) = header {
                session.forget(&call.scope, refused, if status == 404 { DOUBT_AFTER } else { Duration::ZERO }).await;
            } else if asked.is_none() && url != home {
                asked = self.challenge_of_host(at, session, &home).await?;
            }
            let mut is_news = login.is_cached && status != 404;
            if let Some((asked, scopes)) = asked {
                let has_other_scopes = scopes.split_whitespace().any(|scope| !covers(&call.scope, scope));
                is_news |= challenge.as_ref() != Some(&asked) || has_other_scopes;
                is_news &= asked != Challenge::Basic || at.access.credential.is_some();
                (challenge, further) = (Some(asked), if has_other_scopes { scopes } else { String::new() });
                lock(&session.challenge).clone_from(&challenge);
            }
            if !(std::mem::take(&mut may_repeat) && is_news) {
                return result;
            }
        }
    }

    /// Returns the challenge of `/v2/`. Some registries ask for a login only there, and hide their repositories.
    async fn challenge_of_host(
        &self,
        at: &Location,
        session: &Session,
        home: &Url,
    ) -> Result<Option<(Challenge, String)>, RegistryError> {
        if lock(&session.found_open).is_some_and(|time| time.elapsed() < DOUBT_AFTER) {
            return Ok(None);
        }
        let answer = self.in_turn(at, &mut Call::new(Method::GET, home.clone(), String::new()), home, None).await?;
        let challenge = Challenge::of(&answer);
        match answer.success(true).await {
            Err(error) if error.is_transient() => return Err(error),
            _ => *lock(&session.found_open) = challenge.is_none().then(Instant::now),
        }
        // Its scope is an example at best.
        Ok(challenge.map(|(challenge, _)| (challenge, String::new())))
    }

    /// Repeats a read at the host that a redirect has led to, with the token that this host gives to everyone.
    async fn as_guest(&self, access: &Access, call: &mut Call, refusal: Answer) -> Result<Answer, RegistryError> {
        let (url, status) = (refusal.response.url().clone(), refusal.status());
        let other = url.origin().ascii_serialization();
        let why = format!("to {other}, which gets no credentials and refuses ({status})");
        let Some((challenge @ Challenge::Bearer { .. }, scope)) = Challenge::of(&refusal).filter(|_| call.is_read())
        else {
            return Err(RegistryError::Redirect { why });
        };
        let (session, mut guest) = (self.sessions.get((other, None), Session::default), access.clone());
        guest.credential = None;
        let scope = if scope.is_empty() { call.scope.clone() } else { scope };
        let read = async {
            let token = self.login(&guest, &session, Some(&challenge), (&scope, "")).await?.header;
            let first = self.transmit(&guest, call, &url, token.as_ref()).await?;
            if let Some(refused) = token.as_ref().filter(|_| matches!(first.status(), 401 | 403)) {
                session.forget(&scope, refused, Duration::ZERO).await;
            }
            self.follow(&guest, call, &url, token.as_ref(), first).await?.success(true).await
        };
        read.await.map_err(|error| match error {
            RegistryError::Unauthorized | RegistryError::Forbidden => RegistryError::Redirect {
                why: format!("{why}; name that host in the reference and in the credentials"),
            },
            error => error,
        })
    }

    /// Follows redirects. `login` is sent only to the origin of `home`.
    pub(super) async fn follow(
        &self,
        access: &Access,
        call: &mut Call,
        home: &Url,
        login: Option<&HeaderValue>,
        mut answer: Answer,
    ) -> Result<Answer, RegistryError> {
        for hop in 0..=MAX_REDIRECTS {
            let is_redirect = match answer.status() {
                301..=303 => call.is_read(),
                307 | 308 => matches!(call.body, Body::None | Body::Bytes(_)),
                _ => false,
            };
            if !is_redirect {
                return Ok(answer);
            }
            if hop < MAX_REDIRECTS {
                call.url = answer.location()?;
                answer = self.transmit(access, call, home, login).await?;
            }
        }
        Err(RegistryError::Redirect { why: "more than ten times".to_owned() })
    }

    /// Sends the request as it is, and waits for the head of the answer.
    pub(super) async fn transmit(
        &self,
        access: &Access,
        call: &mut Call,
        home: &Url,
        login: Option<&HeaderValue>,
    ) -> Result<Answer, RegistryError> {
        connect::admit(&call.url, access.is_http)?;
        let client = self.connections.client(&call.url, &access.roots, self.settings.connect_timeout)?;
        let mut request = client.request(call.method.clone(), call.url.clone()).headers(call.headers.clone());
        if let Some(login) = login.filter(|_| call.url.origin() == home.origin()) {
            request = request.header(AUTHORIZATION, login);
        }
        let timeout = self.settings.timeout;
        let deadline = Arc::new(Mutex::new(Instant::now() + timeout));
        let request = match &call.body {
            Body::None if call.is_read() => request,
            Body::None => request.header(CONTENT_LENGTH, 0),
            Body::Bytes(bytes) | Body::Secret(bytes) => request.body(bytes.clone()),
            Body::Stream(parts, size) => {
                let (parts, deadline) = (lock(parts).take(), Arc::clone(&deadline));
                let parts = parts.ok_or(RegistryError::unavailable(Outage::Closed))?;
                let parts = parts.inspect_ok(move |_| *lock(&deadline) = Instant::now() + timeout);
                request.header(CONTENT_LENGTH, *size).body(reqwest::Body::wrap_stream(parts))
            }
        };
        let mut sent = std::pin::pin!(request.send());
        loop {
            let until = *lock(&deadline);
            let result = timeout_at(until, &mut sent).await;
            let deadline = *lock(&deadline);
            match result {
                Ok(response) => {
                    return Ok(Answer { response: response.map_err(|error| connect::classify(&error))?, deadline });
                }
                Err(elapsed) if deadline == until => return Err(timed_out(elapsed)),
                Err(_) => {}
            }
        }
    }
}

/// Returns the URL of `path` below `/v2/`.
pub(super) fn url_of(at: &Location, path: &str) -> Result<Url, RegistryError> {
    format!("{}/v2/{path}", origin(at)).parse().map_err(|_| RegistryError::unavailable(Outage::Dns))
}

/// Returns whether the scopes in `own` include all actions of the scope `asked`.
fn covers(own: &str, asked: &str) -> bool {
    let Some((resource, actions)) = asked.rsplit_once(':') else { return false };
    let mut own = own.split_whitespace().filter_map(|scope| scope.rsplit_once(':'));
    own.any(|(it, granted)| {
        it == resource && actions.split(',').all(|action| granted.split(',').any(|it| it == action))
    })
}
