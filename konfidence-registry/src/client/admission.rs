//! When a request may be sent, and what its answer says about its repository and its host (A45, A56).

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use http::{HeaderValue, Method};
use konfidence_sdk_core::registry::{Location, Outage, RegistryError};
use reqwest::Url;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use super::answer::Answer;
use super::exchange::{Body, Call};
use super::outage::{Health, PATIENCE};
use super::turns::Turns;
use super::{HttpRegistry, Recent};

/// Maximum number of requests that wait for one host's answer, so that a host that hangs cannot use up all sockets.
const MAX_PER_HOST: usize = 64;
/// The same for one repository, so that one that hangs leaves room for the others.
const MAX_PER_REPOSITORY: usize = 8;

/// What all requests to one host share.
pub(super) struct Host {
    turns: Arc<Turns>,
    whole: Limits,
    /// By path.
    repositories: Recent<String, Limits>,
}

struct Limits {
    in_flight: Semaphore,
    health: Health,
}

impl Limits {
    fn new(in_flight: usize) -> Self {
        Self { in_flight: Semaphore::new(in_flight), health: Health::default() }
    }
}

impl Host {
    pub(super) fn new(qps: NonZeroU32) -> Self {
        Self { turns: Arc::new(Turns::new(qps)), whole: Limits::new(MAX_PER_HOST), repositories: Recent::default() }
    }

    fn repository(&self, at: &Location) -> Arc<Limits> {
        self.repositories.get(at.repository.path().to_owned(), || Limits::new(MAX_PER_REPOSITORY))
    }

    /// Returns the time until a request for this repository is sent again.
    pub(super) fn pause(&self, at: &Location) -> Duration {
        self.whole.health.pause().max(self.repository(at).health.pause())
    }
}

impl HttpRegistry {
    /// Sends a request once the limits and the back-offs allow it. `home` is the URL of `/v2/`.
    pub(super) async fn in_turn(
        &self,
        at: &Location,
        call: &mut Call,
        home: &Url,
        login: Option<&HeaderValue>,
    ) -> Result<Answer, RegistryError> {
        if call.url.origin() != home.origin() {
            return self.transmit(&at.access, call, home, login).await;
        }
        let (host, session, patience) = (self.host(at), self.session(at), Instant::now() + PATIENCE);
        host.turns.take(&at.access.tenant, at.access.is_push || !call.is_read()).await;
        let repository = host.repository(at);
        let _of_repository = repository.in_flight.acquire().await;
        let at_repository = repository.health.admit(patience).await?;
        let _of_host = host.whole.in_flight.acquire().await;
        let at_host = host.whole.health.admit(patience).await?;
        session.check_pause()?;
        let result = self.transmit(&at.access, call, home, login).await;
        let (outage, label) = match result.as_ref().map(|answer| (answer.status(), answer)) {
            Ok((..400, _)) => (None, "ok"),
            Ok((401 | 403, _)) => (None, "unauthorized"),
            Ok((404, _)) => (None, "not_found"),
            Ok((429, answer)) => {
                session.pause_for(answer.retry_after());
                (None, "rate_limited")
            }
            Ok((400..=499 | 501 | 507, _)) => (None, "refused"),
            Ok((status, _)) => (Some(Outage::Status(status)), "unavailable"),
            Err(RegistryError::Certificate { .. }) => (None, "certificate"),
            // An upload also fails if its source does, which says nothing about this host.
            Err(RegistryError::Unavailable { class }) if !matches!(call.body, Body::Stream(..)) => {
                (Some(*class), "unavailable")
            }
            Err(_) => (None, "unavailable"),
        };
        let may_be_repository = matches!(outage, Some(Outage::Timeout | Outage::Closed | Outage::Status(_)));
        let is_repository = may_be_repository && call.url != *home && self.is_up(at, home).await;
        at_repository.end(outage.filter(|_| is_repository));
        at_host.end(outage.filter(|_| !is_repository));
        tracing::debug!(method = %call.method, repository = %at.repository, result = label, "registry request");
        if let Some(observer) = &self.observer {
            observer(at.repository.host(), label);
        }
        result
    }

    /// Returns whether the host answers a request that concerns no repository.
    async fn is_up(&self, at: &Location, home: &Url) -> bool {
        let mut ping = Call::new(Method::GET, home.clone(), String::new());
        let answer = timeout(self.settings.connect_timeout, self.transmit(&at.access, &mut ping, home, None)).await;
        matches!(answer, Ok(Ok(answer)) if answer.status() < 500)
    }
}
