//! The cluster's reviews of tokens and of rights, and their caches (W40, W43, W49).

use std::collections::{HashMap, VecDeque};
use std::hash::Hash;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use k8s_openapi::api::authentication::v1::{TokenReview, TokenReviewSpec};
use k8s_openapi::api::authorization::v1::{ResourceAttributes, SubjectAccessReview, SubjectAccessReviewSpec};
use kube::api::PostParams;
use kube::{Api, Client};
use tokio::time::Instant;

use super::{AUTHENTICATED, Right, User, Via, unauthenticated};
use crate::digest::digest;
use crate::lock::lock;
use crate::problem::{Answer, Problem};

const TOKEN_LIFETIME: Duration = Duration::from_secs(30);
const RIGHT_LIFETIME: Duration = Duration::from_mins(1);

/// Maximum number of TokenReviews in any second. Anyone can cause one, without being authenticated.
const TOKEN_REVIEWS: usize = 20;

/// Maximum number of entries of a cache.
const CAPACITY: usize = 100_000;

pub(super) struct Reviews {
    client: Client,
    audience: String,
    /// By the digest of the token; `None`: it was refused.
    tokens: Expiring<String, Option<Arc<User>>>,
    /// By user, right and the digest of the namespace, which any request may choose.
    rights: Expiring<(String, Right, String), bool>,
    /// The times of the TokenReviews of the last second.
    sent: Mutex<VecDeque<Instant>>,
}

impl Reviews {
    pub(super) fn new(client: Client, audience: String) -> Self {
        let (tokens, rights) = (Expiring::new(TOKEN_LIFETIME, CAPACITY), Expiring::new(RIGHT_LIFETIME, CAPACITY));
        Self { client, audience, tokens, rights, sent: Mutex::default() }
    }

    pub(super) async fn user(&self, token: &str) -> Answer<Arc<User>> {
        let key = digest(token);
        let user = if let Some(known) = self.tokens.get(&key) {
            known
        } else {
            let reviewed = self.review_token(token).await?;
            self.tokens.insert(key, reviewed.clone());
            reviewed
        };
        let audience = &self.audience;
        user.ok_or_else(|| {
            unauthenticated(format!(
                "the token is not valid for the audience {audience}: request one with `kubectl create token NAME \
                 --audience {audience}`"
            ))
        })
    }

    async fn review_token(&self, token: &str) -> Answer<Option<Arc<User>>> {
        self.take_turn()?;
        let spec = TokenReviewSpec { audiences: Some(vec![self.audience.clone()]), token: token.to_owned() };
        let review = TokenReview { spec, ..TokenReview::default() };
        let review = Api::all(self.client.clone()).create(&PostParams::default(), &review).await;
        let review: TokenReview = review.map_err(|error| Problem::outage(format!("no TokenReview: {error}")))?;
        let status = review.status.unwrap_or_default();
        // An authenticator that knows no audiences accepts a token that is meant for the API server, and names none.
        let is_ours =
            status.authenticated == Some(true) && status.audiences.unwrap_or_default().contains(&self.audience);
        let user = status.user.filter(|_| is_ours).unwrap_or_default();
        let name = user.username.filter(|name| !name.is_empty());
        Ok(name.map(|name| User::new(name, user.groups.unwrap_or_default(), Via::Token)))
    }

    fn take_turn(&self) -> Answer<()> {
        let (mut sent, now) = (lock(&self.sent), Instant::now());
        sent.retain(|at| now - *at < Duration::from_secs(1));
        if sent.len() >= TOKEN_REVIEWS {
            return Err(Problem::new(
                429,
                "rate-limited",
                "too many new tokens have to be checked: try again in a second",
            ));
        }
        sent.push_back(now);
        Ok(())
    }

    pub(super) async fn allows(&self, user: &User, right: &Right, namespace: &str) -> Answer<bool> {
        let key = (user.id.clone(), right.clone(), digest(namespace));
        if let Some(known) = self.rights.get(&key) {
            return Ok(known);
        }
        let spec = SubjectAccessReviewSpec {
            user: Some(user.name.clone()),
            groups: Some(user.groups.iter().cloned().chain([AUTHENTICATED.to_owned()]).collect()),
            resource_attributes: Some(ResourceAttributes {
                verb: Some(right.verb.to_owned()),
                group: Some(right.resource.group.to_string()),
                resource: Some(right.resource.plural.to_string()),
                subresource: Some(right.subresource.to_owned()),
                namespace: Some(namespace.to_owned()),
                ..ResourceAttributes::default()
            }),
            ..SubjectAccessReviewSpec::default()
        };
        let review = SubjectAccessReview { spec, ..SubjectAccessReview::default() };
        let review = Api::all(self.client.clone()).create(&PostParams::default(), &review).await;
        let review: SubjectAccessReview =
            review.map_err(|error| Problem::outage(format!("no SubjectAccessReview: {error}")))?;
        let is_allowed = review.status.is_some_and(|status| status.allowed);
        self.rights.insert(key, is_allowed);
        Ok(is_allowed)
    }
}

/// A map whose entries expire. When it is full, the older half is dropped.
pub(super) struct Expiring<K, V> {
    entries: Mutex<HashMap<K, (Instant, V)>>,
    lifetime: Duration,
    capacity: usize,
}

impl<K: Hash + Eq, V: Clone> Expiring<K, V> {
    pub(super) fn new(lifetime: Duration, capacity: usize) -> Self {
        Self { entries: Mutex::default(), lifetime, capacity }
    }

    pub(super) fn get(&self, key: &K) -> Option<V> {
        lock(&self.entries).get(key).filter(|(at, _)| at.elapsed() < self.lifetime).map(|(_, value)| value.clone())
    }

    pub(super) fn insert(&self, key: K, value: V) {
        let mut entries = lock(&self.entries);
        if entries.len() >= self.capacity {
            let mut times: Vec<_> = entries.values().map(|(at, _)| *at).collect();
            let median = *times.select_nth_unstable(self.capacity / 2).1;
            entries.retain(|_, (at, _)| *at > median);
        }
        entries.insert(key, (Instant::now(), value));
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::sync::atomic::{AtomicUsize, Ordering};

    use konfidence_sdk::types::Stage;
    use kube::client::Body;
    use serde_json::{Value, json};

    use super::*;
    use crate::auth::Resource;

    /// Returns reviews by a server that always answers with `status`, and the number of its requests.
    fn answered_with(status: Value) -> (Reviews, Arc<AtomicUsize>) {
        let requests = Arc::new(AtomicUsize::new(0));
        let counted = requests.clone();
        let server = tower::service_fn(move |_: http::Request<Body>| {
            counted.fetch_add(1, Ordering::Relaxed);
            let body = json!({"metadata": {}, "spec": {"token": ""}, "status": status}).to_string();
            async { Ok::<_, Infallible>(http::Response::new(Body::from(body.into_bytes()))) }
        });
        (Reviews::new(Client::new(server, "default"), "konfidence".into()), requests)
    }

    #[tokio::test(start_paused = true)]
    async fn w40_the_answer_must_confirm_the_audience() {
        let (reviews, _) = answered_with(json!({"authenticated": true, "user": {"username": "anna"}}));
        assert_eq!(reviews.user("secret").await.err().unwrap().code, "unauthenticated");
    }

    #[tokio::test(start_paused = true)]
    async fn w40_w43_answers_are_kept_for_30_and_60_seconds() {
        let user = json!({"username": "anna"});
        let (reviews, requests) =
            answered_with(json!({"authenticated": true, "audiences": ["konfidence"], "user": user, "allowed": true}));
        for (seconds, expected) in [(0, 2), (29, 2), (2, 3), (28, 3), (2, 5)] {
            tokio::time::advance(Duration::from_secs(seconds)).await;
            let user = reviews.user("secret").await.unwrap();
            assert!(reviews.allows(&user, &Resource::of::<Stage>().right("list"), "bakery").await.unwrap());
            assert_eq!(requests.load(Ordering::Relaxed), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn w49_at_most_twenty_tokens_are_reviewed_in_a_second() {
        let (reviews, requests) = answered_with(json!({}));
        let mut statuses = Vec::new();
        for token in 0..21 {
            statuses.push(reviews.user(&token.to_string()).await.err().unwrap().status);
        }
        assert_eq!((&statuses[19..], requests.load(Ordering::Relaxed)), (&[401, 429][..], 20));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(reviews.user("another").await.err().unwrap().status, 401);
    }
}
