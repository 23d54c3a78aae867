//! OpenID Connect: the authorization code flow, the later confirmation of a user's groups, and the sign-out (W41, W129, W130).

mod attempt;
mod flags;
#[cfg(test)]
pub(super) mod tests;
mod token;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use konfidence_sdk::Timestamp;
use openidconnect::core::CoreJsonWebKeySet;
use openidconnect::url::Url;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;

pub(super) use self::attempt::ATTEMPT_LIFETIME;
use self::attempt::SignInAttempt;
pub(crate) use self::flags::OidcFlags;
use super::issuer::{Http, refusal};
use super::reviews::Expiring;
use super::unauthenticated;
use crate::digest::digest;
use crate::problem::{Answer, Problem};

/// Maximum number of ended sign-ins that are remembered.
const MAX_ATTEMPTS: usize = 20_000;

/// Time after which the issuer's endpoints and keys are read again, so that a withdrawn key stops counting.
const METADATA_LIFETIME: Duration = Duration::from_mins(5);

/// A user as the provider has described them, with the tokens to ask again.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Identity {
    pub(super) name: String,
    pub(super) groups: Vec<String>,
    subject: String,
    id_token: String,
    refresh_token: Option<String>,
    /// Only if there is no refresh token.
    access_token: Option<String>,
    /// Whether `UserInfo` has listed groups. Only then does their absence there mean that the user has none.
    has_groups_in_user_info: bool,
}

/// The issuer's description of itself, and its keys.
struct Metadata {
    document: Value,
    keys: CoreJsonWebKeySet,
}

impl Metadata {
    fn endpoint(&self, name: &str) -> Answer<Url> {
        let url = self.document[name].as_str().and_then(|url| Url::parse(url).ok());
        let url = url.filter(|url| matches!(url.scheme(), "https" | "http"));
        url.ok_or_else(|| Problem::unavailable(format!("the issuer names no {name}")))
    }

    /// Returns whether the issuer would refuse a sign-in for a `scope` that other providers need.
    ///
    /// Entra and Google have neither scope unless they list it. Others, such as Okta, take scopes that they do not list.
    fn refuses(&self, scope: &str) -> bool {
        let is_entra = self.document["cloud_instance_name"].is_string();
        let is_google = self.document["issuer"] == "https://accounts.google.com";
        let listed = self.document["scopes_supported"].as_array();
        (is_entra || is_google)
            && matches!(scope, "groups" | "offline_access")
            && listed.is_some_and(|listed| listed.iter().all(|known| known != scope))
    }
}

pub(crate) struct Provider {
    flags: OidcFlags,
    issuer: String,
    client_id: String,
    callback: String,
    http: Http,
    metadata: Mutex<Option<(Instant, Arc<Metadata>)>>,
    /// Whether the client's secret was last accepted in the form. A provider offers both ways, and a client may have one.
    posts_secret: AtomicBool,
    /// The digests of `state`. A provider revokes the tokens of a code that it gets twice.
    ended: Expiring<String, ()>,
}

impl Provider {
    fn new(flags: OidcFlags, http: Http, issuer: &str, client_id: String, public_url: &Url) -> Self {
        let (issuer, callback) = (issuer.to_owned(), format!("{public_url}auth/callback"));
        let ended = Expiring::new(ATTEMPT_LIFETIME, MAX_ATTEMPTS);
        Self { flags, issuer, client_id, callback, http, metadata: Mutex::default(), posts_secret: false.into(), ended }
    }

    /// Returns the time after which groups are confirmed again, unless they never are.
    pub(super) fn recheck(&self) -> Option<Duration> {
        Some(self.flags.recheck).filter(|period| !period.is_zero() && self.flags.groups_claim.is_some())
    }

    /// Begins a sign-in, and returns the URL at the issuer that the browser goes to.
    pub(super) async fn begin(&self, browser: &str, page: &str, now: Timestamp) -> Answer<String> {
        let metadata = self.metadata(METADATA_LIFETIME).await?;
        let mut url = metadata.endpoint("authorization_endpoint")?;
        let attempt = SignInAttempt::begin(browser, page, now);
        let scopes = self.flags.scopes.iter().map(String::as_str).filter(|scope| !matches!(*scope, "" | "openid"));
        let scopes = scopes.filter(|scope| !metadata.refuses(scope));
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &self.client_id),
            ("redirect_uri", &self.callback),
            ("scope", &["openid"].into_iter().chain(scopes).collect::<Vec<_>>().join(" ")),
            ("state", &attempt.state()),
            ("nonce", &attempt.nonce()),
            ("code_challenge", &digest(attempt.verifier())),
            ("code_challenge_method", "S256"),
        ]);
        Ok(url.into())
    }

    /// Ends a sign-in with the parameters of the callback, and returns the user and the page to return to.
    pub(super) async fn finish(
        &self,
        browser: Option<&str>,
        parameters: &BTreeMap<String, String>,
        now: Timestamp,
    ) -> Answer<(Identity, String)> {
        let parameter = |name: &str| parameters.get(name).map(String::as_str);
        let state = parameter("state").filter(|state| self.ended.get(&digest(state)).is_none());
        let (attempt, page) = browser
            .zip(state)
            .and_then(|(browser, state)| SignInAttempt::resume(browser, state, now))
            .ok_or_else(|| unauthenticated("it was used already, has expired, or began in another browser"))?;
        self.ended.insert(digest(attempt.state()), ());
        if parameter("iss").is_some_and(|issuer| issuer != self.issuer) {
            return Err(unauthenticated("another issuer has answered"));
        }
        let code = parameter("code")
            .ok_or_else(|| refusal(parameter("error").unwrap_or("no code"), parameter("error_description")))?;
        let verifier = attempt.verifier();
        let grant = [
            ("grant_type", "authorization_code"),
            ("code", code),
            ("redirect_uri", &self.callback),
            ("code_verifier", &verifier),
        ];
        let tokens = self.request_tokens(&grant).await?;
        let id_token = text(&tokens, "id_token").ok_or_else(|| unauthenticated("the provider sent no ID token"))?;
        let mut claims = self.verify(&id_token, now).await?;
        if claims["nonce"] != *attempt.nonce() {
            return Err(unauthenticated("the ID token has the nonce of another sign-in"));
        }
        let (refresh_token, access_token) = (text(&tokens, "refresh_token"), text(&tokens, "access_token"));
        let mut identity = Identity {
            subject: text(&claims, "sub").unwrap_or_default(),
            id_token,
            refresh_token,
            ..Identity::default()
        };
        self.complete(&mut claims, access_token.as_deref(), &mut identity).await?;
        (identity.name, identity.groups) = self.flags.identity(&self.issuer, &claims).map_err(unauthenticated)?;
        identity.access_token = access_token.filter(|_| identity.refresh_token.is_none() && self.recheck().is_some());
        Ok((identity, page))
    }

    /// Asks for the user's present groups, and returns whether the provider has a way to tell them. A new refresh token is
    /// in `identity` also after an error, since the old one is used up.
    ///
    /// # Errors
    /// 401 if the provider has ended the sign-in, and 503 if it does not answer.
    pub(super) async fn confirm(&self, identity: &mut Identity, now: Timestamp) -> Answer<bool> {
        let mut tokens = Value::Null;
        if let Some(token) = &identity.refresh_token {
            tokens = self.request_tokens(&[("grant_type", "refresh_token"), ("refresh_token", token)]).await?;
            identity.refresh_token = text(&tokens, "refresh_token").or(identity.refresh_token.take());
        }
        let access_token = text(&tokens, "access_token").or_else(|| identity.access_token.clone());
        let claims = if let Some(id_token) = text(&tokens, "id_token") {
            let mut claims = self.verify(&id_token, now).await?;
            if claims["sub"] != *identity.subject {
                return Err(unauthenticated("the renewed ID token is about another user"));
            }
            identity.id_token = id_token;
            self.complete(&mut claims, access_token.as_deref(), identity).await?;
            claims
        } else {
            match self.user_info(access_token.as_deref(), identity).await? {
                // Dex answers with the claims of the token, its expiry among them, and those are as old as the token.
                Some(info) if identity.has_groups_in_user_info && (tokens.is_object() || info["exp"].is_null()) => info,
                _ => return Ok(false),
            }
        };
        identity.groups = self.flags.groups(&claims, &identity.name).map_err(unauthenticated)?;
        Ok(true)
    }

    /// Returns the page at which the browser ends the user's session with the provider, if that has one.
    pub(super) async fn sign_out_url(&self, identity: &Identity) -> Option<String> {
        let mut url = self.metadata(Duration::MAX).await.ok()?.endpoint("end_session_endpoint").ok()?;
        let back = self.flags.post_logout_url.iter().map(|page| ("post_logout_redirect_uri", page.as_str()));
        // Proxies refuse URLs of more than 8 kB. Without the hint, the provider asks the user to confirm.
        let hint = (identity.id_token.len() <= 6000).then_some(("id_token_hint", &identity.id_token));
        url.query_pairs_mut().append_pair("client_id", &self.client_id).extend_pairs(hint).extend_pairs(back);
        Some(url.into())
    }

    /// Adds the claims of `UserInfo` to those of an ID token that lacks the name or the groups, as Okta's does.
    async fn complete(&self, claims: &mut Value, access_token: Option<&str>, identity: &mut Identity) -> Answer<()> {
        let mut needed = self.flags.groups_claim.iter().chain([&self.flags.username_claim]);
        if !needed.any(|name| claims[name].is_null() && claims["_claim_names"][name].is_null()) {
            return Ok(());
        }
        if let Some(Value::Object(info)) = self.user_info(access_token, identity).await? {
            for (name, value) in info {
                if claims[&name].is_null() {
                    claims[name] = value;
                }
            }
        } else if identity.has_groups_in_user_info {
            return Err(Problem::unavailable("UserInfo, which has the groups, cannot be read"));
        }
        Ok(())
    }

    /// Returns `None` if the provider has no such endpoint, or none for this token.
    async fn user_info(&self, access_token: Option<&str>, identity: &mut Identity) -> Answer<Option<Value>> {
        let url = self.metadata(METADATA_LIFETIME).await?.endpoint("userinfo_endpoint");
        let Some(url) = url.ok().filter(|_| access_token.is_some()) else { return Ok(None) };
        let info = match self.http.get(url.as_str(), access_token).await {
            Err(refused) if refused.status == 401 => {
                tracing::warn!(subject = identity.subject, problem = refused.detail, "UserInfo cannot be read");
                return Ok(None);
            }
            info => info?,
        };
        if info["sub"] != *identity.subject {
            return Err(unauthenticated("UserInfo is about another user than the ID token"));
        }
        identity.has_groups_in_user_info |=
            self.flags.groups_claim.as_ref().is_some_and(|claim| !info[claim].is_null());
        Ok(Some(info))
    }

    async fn request_tokens(&self, grant: &[(&str, &str)]) -> Answer<Value> {
        let (metadata, secret) =
            (self.metadata(METADATA_LIFETIME).await?, self.flags.secret().map_err(Problem::unavailable)?);
        let url = metadata.endpoint("token_endpoint")?;
        let mut form = [grant, &[("client_id", &*self.client_id)]].concat();
        let Some(secret) = &secret else { return self.http.post(url.as_str(), &form, None).await?.json() };
        form.push(("client_secret", secret));
        let send = |posts: bool| {
            self.http.post(
                url.as_str(),
                if posts { &form } else { grant },
                (!posts).then_some([&*self.client_id, secret]),
            )
        };
        let offered = metadata.document["token_endpoint_auth_methods_supported"].as_array();
        let posts = self.posts_secret.load(Ordering::Relaxed)
            || offered.is_some_and(|all| !all.iter().any(|it| it == "client_secret_basic"));
        let first = send(posts).await?;
        if first.refuses_client() {
            let second = send(!posts).await?;
            if !second.refuses_client() {
                self.posts_secret.store(!posts, Ordering::Relaxed);
                return second.json();
            }
        }
        first.json()
    }

    /// Returns all claims of a valid ID token.
    async fn verify(&self, id_token: &str, now: Timestamp) -> Answer<Value> {
        let mut claims = token::signed_claims(id_token, &self.metadata(METADATA_LIFETIME).await?.keys);
        if claims.is_err() {
            // The issuer may have a new key.
            claims = token::signed_claims(id_token, &self.metadata(Duration::ZERO).await?.keys);
        }
        let check = |claims| {
            token::check(&claims, &self.issuer, &self.client_id, now.as_duration().as_secs_f64()).map(|()| claims)
        };
        claims.and_then(check).map_err(|why| unauthenticated(format!("the ID token {why}")))
    }

    async fn metadata(&self, age: Duration) -> Answer<Arc<Metadata>> {
        let mut known = self.metadata.lock().await;
        if let Some((_, metadata)) = known.as_ref().filter(|(at, _)| at.elapsed() < age) {
            return Ok(metadata.clone());
        }
        let unusable = |why: String| Problem::unavailable(format!("the issuer {} cannot be used: {why}", self.issuer));
        let url = format!("{}/.well-known/openid-configuration", self.issuer.trim_end_matches('/'));
        let document = self.http.get(&url, None).await.map_err(|problem| unusable(problem.detail))?;
        if document["issuer"] != *self.issuer {
            return Err(unusable(format!("it calls itself {}; give --oidc-issuer exactly that", document["issuer"])));
        }
        let keys = self.http.get(document["jwks_uri"].as_str().unwrap_or_default(), None).await.map_err(|it| it.detail);
        let keys = keys.and_then(|keys| serde_json::from_value(keys).map_err(|error| error.to_string()));
        let keys = keys.map_err(|why| unusable(format!("its keys cannot be read: {why}")))?;
        Ok(known.insert((Instant::now(), Arc::new(Metadata { document, keys }))).1.clone())
    }
}

fn text(object: &Value, name: &str) -> Option<String> {
    object[name].as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}
