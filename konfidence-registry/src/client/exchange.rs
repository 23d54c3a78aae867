//! One request from its turn to its answer: limits, login and redirects (A45, A46, A56, A60).

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::TryStreamExt;
use http::header::{AUTHORIZATION, CONTENT_LENGTH};
use http::{HeaderMap, HeaderValue, Method};
use konfidence_sdk::registry::{Access, BlobStream, Bytes, Location, Outage, RegistryError};
use reqwest::Url;
use tokio::time::{Instant, timeout_at};

use super::answer::{Answer, timed_out};
use super::auth::{Challenge, Session};
use super::outage::PATIENCE;
use super::{HttpRegistry, connect, origin};
use crate::lock;

const MAX_REDIRECTS: usize = 5;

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

    fn is_read(&self) -> bool {
        matches!(self.method, Method::GET | Method::HEAD)
    }
}

impl HttpRegistry {
    /// Sends a request with the login that the registry asks for, and returns the answer if it is a success.
    pub(super) async fn exchange(&self, at: &Location, mut call: Call) -> Result<Answer, RegistryError> {
        let session = &*self.session(at);
        check_pause(session)?;
        let (home, url) = (url_of(at, "")?, call.url.clone());
        let (mut challenge, mut further) = (lock(&session.challenge).clone(), String::new());
        for may_repeat in [!matches!(call.body, Body::Stream(..)), false] {
            call.url.clone_from(&url);
            let login = self.login(&at.access, session, challenge.as_ref(), (&call.scope, &further)).await;
            let login = login.inspect_err(|error| match error {
                RegistryError::RateLimited { retry_after } => pause(session, *retry_after),
                // The registry may have moved its token service.
                _ => *lock(&session.challenge) = None,
            })?;
            let header = login.header.as_ref();
            let first = self.in_turn(at, session, &mut call, &home, header).await?;
            let answer = self.follow(&at.access, &mut call, &home, header, first).await?;
            // A host that a redirect leads to must not choose where the credential is sent.
            let origin = answer.response.url().origin();
            if matches!(answer.status(), 401 | 403) && origin != home.origin() {
                let (other, status) = (origin.ascii_serialization(), answer.status());
                return Err(RegistryError::Redirect {
                    why: format!("to {other}, which gets no login and refuses ({status})"),
                });
            }
            if answer.status() != 401 {
                return answer.success().await;
            }
            if let Some(refused) = header {
                session.forget(&call.scope, refused).await;
            }
            let asked = Challenge::of(&answer);
            drop(answer.success().await);
            let Some((asked, scopes)) = asked else { break };
            let can_answer = asked != Challenge::Basic || at.access.credential.is_some();
            let has_other_scopes = scopes.split_whitespace().any(|scope| !covers(&call.scope, scope));
            let is_news = challenge.as_ref() != Some(&asked) || login.is_cached || has_other_scopes;
            (challenge, further) = (Some(asked), if has_other_scopes { scopes } else { String::new() });
            lock(&session.challenge).clone_from(&challenge);
            if !(may_repeat && can_answer && is_news) {
                break;
            }
        }
        Err(RegistryError::Unauthorized)
    }

    /// Sends a request once the host's limit and back-off allow it, and records what the answer says about the host.
    async fn in_turn(
        &self,
        at: &Location,
        session: &Session,
        call: &mut Call,
        home: &Url,
        login: Option<&HeaderValue>,
    ) -> Result<Answer, RegistryError> {
        if call.url.origin() != home.origin() {
            return self.transmit(&at.access, call, home, login).await;
        }
        let (host, patience) = (self.host(at), Instant::now() + PATIENCE);
        host.turns.take(&at.access.tenant, at.access.is_push || !call.is_read()).await;
        let _permit = host.in_flight.acquire().await;
        let attempt = host.health.admit(patience).await?;
        check_pause(session)?;
        let result = self.transmit(&at.access, call, home, login).await;
        let (outage, label) = match result.as_ref().map(|answer| (answer.status(), answer)) {
            Ok((..400, _)) => (None, "ok"),
            Ok((401 | 403, _)) => (None, "unauthorized"),
            Ok((404, _)) => (None, "not_found"),
            Ok((429, answer)) => {
                pause(session, answer.retry_after());
                (None, "rate_limited")
            }
            Ok((400..=499 | 501, _)) => (None, "refused"),
            Ok((status, _)) => (Some(Outage::Status(status)), "unavailable"),
            Err(RegistryError::Certificate { .. }) => (None, "certificate"),
            // An upload also fails if its source does, which says nothing about this host.
            Err(RegistryError::Unavailable { class }) if !matches!(call.body, Body::Stream(..)) => {
                (Some(*class), "unavailable")
            }
            Err(_) => (None, "unavailable"),
        };
        attempt.end(outage);
        tracing::debug!(method = %call.method, repository = %at.repository, result = label, "registry request");
        if let Some(observer) = &self.observer {
            observer(at.repository.host(), label);
        }
        result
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
        Err(RegistryError::Redirect { why: "more than five times".to_owned() })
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

fn pause(session: &Session, retry_after: Duration) {
    let mut until = lock(&session.paused_until);
    *until = (*until).max(Some(Instant::now() + retry_after));
}

fn check_pause(session: &Session) -> Result<(), RegistryError> {
    let retry_after = session.pause();
    if retry_after.is_zero() { Ok(()) } else { Err(RegistryError::RateLimited { retry_after }) }
}
