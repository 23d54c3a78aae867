//! Who asks, and what they may do. The cluster answers both: by TokenReview, by SubjectAccessReview, and for actions by
//! its own authorization of the impersonated user. Only sessions are ours.

mod issuer;
mod oidc;
mod reviews;
mod right;
mod sessions;
mod sign_in;

use std::sync::Arc;

use http::HeaderMap;
use http::header::{AUTHORIZATION, CONTENT_TYPE};
use http::request::Parts;
use kube::Client;

pub(crate) use self::oidc::OidcFlags;
use self::reviews::Reviews;
pub(crate) use self::right::{Resource, Right};
use self::sessions::Session;
pub(crate) use self::sessions::{Sessions, Vault};
pub(crate) use self::sign_in::{sign_in, sign_out};
use crate::digest::digest;
use crate::http::{cookie, header};
use crate::problem::{Answer, Problem};

const AS_USER: &str = "konfidence-as";
const AS_GROUPS: &str = "konfidence-groups";

/// The group that the API server gives every user. A SubjectAccessReview does not add it.
const AUTHENTICATED: &str = "system:authenticated";

pub(crate) enum Auth {
    /// Everyone is `user`, or whom they name, and has every right (W48).
    Development {
        user: String,
        groups: Vec<String>,
    },
    Cluster(Box<Cluster>),
}

pub(crate) struct Cluster {
    reviews: Reviews,
    /// `None` without a provider.
    sessions: Option<Arc<Sessions>>,
}

pub(crate) struct User {
    pub(crate) name: String,
    pub(crate) groups: Vec<String>,
    via: Via,
    /// A digest of name and groups, under which rights are cached.
    pub(crate) id: String,
}

enum Via {
    Token,
    Session(Session),
    Development,
}

impl User {
    fn new(name: String, groups: Vec<String>, via: Via) -> Arc<Self> {
        Arc::new(Self { id: digest(format!("{name:?}{groups:?}")), name, groups, via })
    }

    pub(crate) fn via(&self) -> &'static str {
        match self.via {
            Via::Token => "token",
            Via::Session(_) => "session",
            Via::Development => "dev",
        }
    }

    fn session(&self) -> Option<&Session> {
        if let Via::Session(session) = &self.via { Some(session) } else { None }
    }

    pub(crate) fn csrf(&self) -> Option<&str> {
        self.session().map(|session| &*session.csrf)
    }

    /// Refuses a request with a session that lacks the session's token (W52).
    pub(crate) fn check_csrf(&self, sent: Option<&str>) -> Answer<()> {
        // The time to compare digests says nothing about the token.
        if self.csrf().is_none_or(|expected| sent.map(digest) == Some(digest(expected))) {
            return Ok(());
        }
        Err(Problem::new(403, "csrf", "a POST with a session needs the header X-CSRF-Token with `csrf` of /me"))
    }

    /// Waits until the user's session ends or gets other groups; without one, for ever.
    pub(crate) async fn session_ended(&self) {
        match self.session() {
            Some(session) => session.changed(&self.groups).await,
            None => std::future::pending().await,
        }
    }
}

impl Auth {
    pub(crate) fn cluster(client: Client, audience: String, sessions: Option<Arc<Sessions>>) -> Self {
        Self::Cluster(Box::new(Cluster { reviews: Reviews::new(client, audience), sessions }))
    }

    fn sessions(&self) -> Option<&Arc<Sessions>> {
        if let Self::Cluster(cluster) = self { cluster.sessions.as_ref() } else { None }
    }

    pub(crate) fn offers_sign_in(&self) -> bool {
        self.sessions().is_some()
    }

    pub(crate) async fn authenticate(&self, headers: &HeaderMap) -> Answer<Arc<User>> {
        let cluster = match self {
            Self::Development { user, groups } => return named_user(user, groups, headers),
            Self::Cluster(cluster) => cluster,
        };
        if headers.contains_key(AS_USER) || headers.contains_key(AS_GROUPS) {
            return Err(Problem::bad_request("Konfidence-As and Konfidence-Groups work only in `konfidence dev`"));
        }
        if let Some(credentials) = header(headers, AUTHORIZATION.as_str()) {
            let token = credentials.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
            let token = token.map(|(_, token)| token.trim()).filter(|token| !token.is_empty());
            let token =
                token.ok_or_else(|| unauthenticated("the header Authorization needs the form `Bearer TOKEN`"))?;
            return cluster.reviews.user(token).await;
        }
        let id = cookie(headers, sessions::COOKIE).ok_or_else(|| unauthenticated("sign in, or send a bearer token"))?;
        self.sessions().ok_or_else(sessions::ended)?.user(&id).await
    }

    /// Returns whether `user` has `right` in `namespace`, or everywhere if that is empty. The answer may be a minute old.
    pub(crate) async fn allows(&self, user: &User, right: &Right, namespace: &str) -> Answer<bool> {
        let Self::Cluster(cluster) = self else { return Ok(true) };
        // One review then serves all projects of a user who may read the whole cluster.
        if right.verb == "list" && !namespace.is_empty() && cluster.reviews.allows(user, right, "").await? {
            return Ok(true);
        }
        cluster.reviews.allows(user, right, namespace).await
    }
}

/// Returns the user that a request to `konfidence dev` names: in headers, or in the cookies of "Act as".
fn named_user(default: &str, groups: &[String], headers: &HeaderMap) -> Answer<Arc<User>> {
    let named = |name| header(headers, name).map(str::to_owned).or_else(|| cookie(headers, name));
    let name = named(AS_USER).unwrap_or_else(|| default.to_owned()).trim().to_owned();
    let groups = named(AS_GROUPS).unwrap_or_else(|| if name == default { groups.join(",") } else { String::new() });
    if name.is_empty() || name.chars().chain(groups.chars()).any(char::is_control) {
        return Err(Problem::bad_request("Konfidence-As needs a name, and no name may have a control character"));
    }
    let groups = groups.split(',').map(str::trim).filter(|group| !group.is_empty()).map(str::to_owned);
    Ok(User::new(name, groups.collect(), Via::Development))
}

fn unauthenticated(detail: impl std::fmt::Display) -> Problem {
    Problem::new(401, "unauthenticated", detail)
}

/// Refuses a POST that a form of another site could have sent (W52).
pub(crate) fn check_post(head: &Parts, user: &User) -> Answer<()> {
    let media_type = header(&head.headers, CONTENT_TYPE.as_str()).unwrap_or_default().split(';').next();
    if !media_type.unwrap_or_default().trim().eq_ignore_ascii_case("application/json") {
        return Err(Problem::new(415, "unsupported-media-type", "a POST needs Content-Type: application/json"));
    }
    user.check_csrf(header(&head.headers, "x-csrf-token"))
}
