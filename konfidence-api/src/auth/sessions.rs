//! Sessions, which exist only in the memory of this process (W42).

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openidconnect::CsrfToken;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use super::{User, Via};
use crate::service::{digest, lock};

pub(super) const COOKIE: &str = "__Host-konfidence";

/// Maximum number of sessions of one user. A further sign-in ends the oldest.
const MAX_SESSIONS: usize = 20;

pub(super) struct Session {
    pub(super) csrf: String,
    expires: Instant,
    signed_out: CancellationToken,
}

impl Session {
    pub(super) async fn ended(&self) {
        self.signed_out.run_until_cancelled(sleep_until(self.expires)).await;
    }
}

pub(super) struct Sessions {
    /// By the digest of the session's id.
    users: Mutex<HashMap<String, Arc<User>>>,
    lifetime: Duration,
}

impl Sessions {
    pub(super) fn new(lifetime: Duration) -> Self {
        Self { users: Mutex::default(), lifetime }
    }

    /// Begins a session, and returns its id.
    pub(super) fn begin(&self, name: String, groups: Vec<String>) -> String {
        let (id, mut users) = (random(), lock(&self.users));
        users.retain(|_, user| is_valid(user));
        let own = users.values().filter(|user| user.name == name).filter_map(|user| user.session());
        if own.clone().count() >= MAX_SESSIONS
            && let Some(oldest) = own.min_by_key(|session| session.expires)
        {
            oldest.signed_out.cancel();
        }
        let expires = Instant::now() + self.lifetime;
        let session = Session { csrf: random(), expires, signed_out: CancellationToken::new() };
        users.insert(digest(&id), User::new(name, groups, Via::Session(session)));
        id
    }

    pub(super) fn user(&self, id: &str) -> Option<Arc<User>> {
        lock(&self.users).get(&digest(id)).filter(|user| is_valid(user)).cloned()
    }

    pub(super) fn end(&self, id: &str) {
        if let Some(session) = lock(&self.users).remove(&digest(id)).as_deref().and_then(User::session) {
            session.signed_out.cancel();
        }
    }
}

fn is_valid(user: &User) -> bool {
    user.session().is_some_and(|session| Instant::now() < session.expires && !session.signed_out.is_cancelled())
}

/// Returns 256 random bits, in letters that are safe in cookies and URLs.
pub(super) fn random() -> String {
    CsrfToken::new_random_len(32).into_secret()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn w42_a_session_ends_by_age_or_as_the_oldest_of_21() {
        let sessions = Sessions::new(Duration::from_secs(100));
        let other = sessions.begin("ben".into(), vec![]);
        let mut ids = Vec::new();
        for _ in 0..21 {
            tokio::time::advance(Duration::from_secs(1)).await;
            ids.push(sessions.begin("anna".into(), vec![]));
        }
        assert_eq!([&other, &ids[0], &ids[1]].map(|id| sessions.user(id).is_some()), [true, false, true]);

        let begun = Instant::now();
        sessions.user(&ids[20]).unwrap().session_ended().await;
        assert_eq!(begun.elapsed(), Duration::from_secs(100));
        assert!(sessions.user(&ids[20]).is_none());
    }
}
