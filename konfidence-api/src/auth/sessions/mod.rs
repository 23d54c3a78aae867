//! Sessions: their start, their end, and the confirmation of their groups while they are used (W42, W129).

#[cfg(test)]
mod tests;
mod vault;

use std::sync::Arc;
use std::time::Duration;

use konfidence_sdk::Timestamp;
use konfidence_sdk::clock::Clock;
use openidconnect::CsrfToken;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};

pub(crate) use self::vault::Vault;
use super::oidc::{Identity, Provider};
use super::{User, Via};
use crate::digest::digest;
use crate::problem::{Answer, Problem};

pub(super) const COOKIE: &str = "__Host-konfidence";

/// Number of periods of `--oidc-recheck` for which groups count without a confirmation.
const UNCONFIRMED_PERIODS: u32 = 5;
/// Time that one replica has to ask the provider. A refresh token may be good for one use, so no other asks meanwhile.
const TURN: Duration = Duration::from_secs(30);
/// Time for which a request waits for the provider, while the known groups still count.
const PATIENCE: Duration = Duration::from_secs(2);

/// What is stored of a session.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Record {
    identity: Identity,
    expires: Timestamp,
    /// When the provider last named the groups.
    confirmed: Timestamp,
    /// When the provider is asked next.
    due: Timestamp,
    /// Whether a replica is asking it now.
    is_asking: bool,
}

pub(super) struct Session {
    pub(super) csrf: String,
    id: String,
    sessions: Arc<Sessions>,
}

impl Session {
    /// Waits until the session has ended, or has other groups than these.
    pub(super) async fn changed(&self, groups: &[String]) {
        loop {
            sleep(vault::FRESH).await;
            if !self.sessions.user(&self.id).await.is_ok_and(|user| user.groups == groups) {
                return;
            }
        }
    }
}

pub(crate) struct Sessions {
    pub(super) provider: Provider,
    pub(super) clock: Arc<dyn Clock>,
    vault: Vault,
    lifetime: Duration,
}

impl Sessions {
    pub(crate) fn new(provider: Provider, vault: Vault, lifetime: Duration, clock: Arc<dyn Clock>) -> Arc<Self> {
        Arc::new(Self { provider, clock, vault, lifetime })
    }

    /// Begins a session, and returns its id.
    pub(super) async fn begin(&self, identity: Identity) -> Answer<String> {
        let now = self.clock.now();
        let (expires, due) = (after(now, self.lifetime), after(now, self.provider.recheck().unwrap_or_default()));
        self.vault.add(&Record { identity, expires, confirmed: now, due, is_asking: false }, now).await
    }

    /// Ends a session, and returns whose it was.
    pub(super) async fn end(&self, id: &str) -> Answer<Option<Identity>> {
        Ok(self.vault.remove(id).await?.map(|record| record.identity))
    }

    pub(super) async fn user(self: &Arc<Self>, id: &str) -> Answer<Arc<User>> {
        let mut record = self.record(id).await?;
        if let Some(period) = self.provider.recheck() {
            if record.due <= self.clock.now() {
                // In a task of its own, because a request that is cancelled must not lose a new refresh token.
                _ = timeout(PATIENCE, tokio::spawn(self.clone().confirm(id.to_owned(), period))).await;
                record = self.record(id).await?;
            }
            while self.clock.now() >= record.trusted_until(period) {
                if !record.is_asking || record.due <= self.clock.now() {
                    return Err(Problem::unavailable(
                        "the provider does not answer, so your groups cannot be confirmed",
                    ));
                }
                sleep(PATIENCE / 8).await;
                record = self.record(id).await?;
            }
        }
        let session = Session { csrf: digest(format!("csrf {id}")), id: id.to_owned(), sessions: self.clone() };
        Ok(User::new(record.identity.name, record.identity.groups, Via::Session(session)))
    }

    async fn record(&self, id: &str) -> Answer<Record> {
        self.vault.get(id).await?.filter(|record| self.clock.now() < record.expires).ok_or_else(ended)
    }

    /// Asks the provider for the groups of a session, unless another request does.
    async fn confirm(self: Arc<Self>, id: String, period: Duration) -> Answer<()> {
        let now = self.clock.now();
        let take_turn = |record: &mut Record| {
            record.is_asking = true;
            std::mem::replace(&mut record.due, after(now, TURN)) <= now
        };
        let Some(mut record) = self.vault.update(&id, take_turn).await? else { return Ok(()) };
        let answer = timeout(TURN, self.provider.confirm(&mut record.identity, now)).await;
        let user = &record.identity.name;
        match answer.unwrap_or_else(|late| Err(Problem::unavailable(late))) {
            Ok(true) => (record.confirmed, record.due) = (now, after(now, period)),
            Ok(false) if now < record.trusted_until(period) => {
                record.due = after(now, period).min(record.trusted_until(period));
            }
            Err(outage) if outage.status >= 500 => {
                tracing::warn!(user, problem = outage.detail, "a user's groups cannot be confirmed");
                record.due = after(now, period.min(TURN));
            }
            refused => {
                let unable = "the provider gives no way to confirm the groups; add offline_access to --oidc-scopes, \
                              and have it renew the ID token or list the groups in UserInfo";
                let problem = refused.err().map_or_else(|| unable.to_owned(), |problem| problem.detail);
                tracing::warn!(target: "audit", user, verb = "sign-out", outcome = "forced", problem);
                return self.end(&id).await.map(drop);
            }
        }
        record.is_asking = false;
        let store = |stored: &mut Record| {
            stored.clone_from(&record);
            true
        };
        self.vault.update(&id, store).await.map(drop)
    }
}

impl Record {
    /// Returns the time from which its groups no longer count. A user without groups has none to lose.
    fn trusted_until(&self, period: Duration) -> Timestamp {
        if self.identity.groups.is_empty() {
            Timestamp::MAX
        } else {
            after(self.confirmed, period * UNCONFIRMED_PERIODS)
        }
    }
}

fn after(time: Timestamp, duration: Duration) -> Timestamp {
    time.checked_add(duration).unwrap_or(Timestamp::MAX)
}

pub(super) fn ended() -> Problem {
    Problem::new(401, "session-ended", "your session has ended: sign in again")
}

/// Returns 256 random bits, in letters that are safe in cookies and URLs.
pub(super) fn random() -> String {
    CsrfToken::new_random_len(32).into_secret()
}
