//! OpenID Connect: the authorization code flow, and the user that an ID token names (W41, W59).

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use openidconnect::core::CoreJwsSigningAlgorithm as Algorithm;
use openidconnect::core::{CoreAuthenticationFlow, CoreClient, CoreIdToken, CoreIdTokenVerifier, CoreProviderMetadata};
use openidconnect::url::Url;
use openidconnect::{
    AuthorizationCode, ClaimsVerificationError, ClientId, ClientSecret, CsrfToken, EndpointMaybeSet, EndpointNotSet,
    EndpointSet, IssuerUrl, Nonce, PkceCodeChallenge, PkceCodeVerifier, RedirectUrl, Scope, TokenResponse,
};
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::issuer::{Http, chain, is_confidential};
use super::reviews::Expiring;
use super::sessions::random;
use super::unauthenticated;
use crate::problem::{Answer, Problem};
use crate::service::digest;

pub(super) const ATTEMPT_LIFETIME: Duration = Duration::from_mins(10);

/// Maximum number of sign-ins that have begun and not ended.
const MAX_ATTEMPTS: usize = 20_000;

/// Time after which the issuer's endpoints and keys are read again, so that a withdrawn key stops counting.
const METADATA_LIFETIME: Duration = Duration::from_mins(5);

const ASYMMETRIC: [Algorithm; 9] = [
    Algorithm::RsaSsaPkcs1V15Sha256,
    Algorithm::RsaSsaPkcs1V15Sha384,
    Algorithm::RsaSsaPkcs1V15Sha512,
    Algorithm::RsaSsaPssSha256,
    Algorithm::RsaSsaPssSha384,
    Algorithm::RsaSsaPssSha512,
    Algorithm::EcdsaP256Sha256,
    Algorithm::EcdsaP384Sha384,
    Algorithm::EdDsa,
];

type Client =
    CoreClient<EndpointSet, EndpointNotSet, EndpointNotSet, EndpointNotSet, EndpointMaybeSet, EndpointMaybeSet>;

// No doc comment: clap would take it for the description of the command.
#[derive(clap::Args, Debug)]
pub(crate) struct OidcFlags {
    /// URL of the OpenID provider at which browsers sign in. Without it only bearer tokens work.
    #[arg(long = "oidc-issuer", value_name = "URL", value_parser = issuer, requires = "client_id")]
    issuer: Option<IssuerUrl>,

    /// The client that is registered there, with the redirect URI /auth/callback below the public URL.
    #[arg(long = "oidc-client-id", value_name = "ID", requires = "issuer")]
    client_id: Option<String>,

    /// File with the client's secret, which is read at each sign-in. A public client has none.
    #[arg(long = "oidc-client-secret-file", value_name = "FILE", requires = "issuer")]
    secret_file: Option<PathBuf>,

    /// The scopes to ask for, besides openid.
    #[arg(long = "oidc-scopes", value_delimiter = ',', default_value = "email,profile")]
    scopes: Vec<String>,

    /// PEM file with the authorities that the provider's certificate is checked against. Default: those of the system.
    #[arg(long = "oidc-ca-file", value_name = "FILE", requires = "issuer")]
    ca_file: Option<PathBuf>,

    /// The claim with the user's name. Give this flag and the next three the values that kube-apiserver has.
    #[arg(long = "oidc-username-claim", value_name = "CLAIM", default_value = "sub")]
    username_claim: String,

    /// Prefix of user names; - for none. Default: none for the claim email, otherwise the issuer and #.
    #[arg(long = "oidc-username-prefix", value_name = "PREFIX", allow_hyphen_values = true, default_value = "")]
    username_prefix: String,

    /// The claim with the user's groups. Default: a user has none.
    #[arg(long = "oidc-groups-claim", value_name = "CLAIM")]
    groups_claim: Option<String>,

    /// Prefix of group names.
    #[arg(long = "oidc-groups-prefix", value_name = "PREFIX", default_value = "")]
    groups_prefix: String,
}

fn issuer(text: &str) -> Result<IssuerUrl, &'static str> {
    let issuer = IssuerUrl::new(text.to_owned()).ok().filter(|issuer| is_confidential(issuer.url()));
    issuer.ok_or("a URL is expected that begins with https://, unless its host is a loopback address")
}

impl OidcFlags {
    /// Returns the provider, if one is named. It is not contacted before the first sign-in.
    pub(crate) fn provider(self, public_url: &Url) -> Result<Option<Provider>, String> {
        let (Some(issuer), Some(client_id)) = (self.issuer.clone(), self.client_id.clone()) else { return Ok(None) };
        self.secret()?;
        Ok(Some(Provider {
            http: Http::new(self.ca_file.as_deref())?,
            callback: RedirectUrl::new(format!("{public_url}auth/callback")).map_err(|error| error.to_string())?,
            issuer,
            client_id: ClientId::new(client_id),
            flags: self,
            metadata: Mutex::default(),
            attempts: Expiring::new(ATTEMPT_LIFETIME, MAX_ATTEMPTS),
        }))
    }

    fn secret(&self) -> Result<Option<ClientSecret>, String> {
        let Some(file) = &self.secret_file else { return Ok(None) };
        let text = fs::read_to_string(file).map_err(|error| format!("cannot read {}: {error}", file.display()))?;
        Ok(Some(ClientSecret::new(text.trim().to_owned())))
    }

    /// Returns the name and the groups that kube-apiserver would take from `claims`.
    fn identity(&self, issuer: &str, claims: &Value) -> Result<(String, Vec<String>), String> {
        let claim = &*self.username_claim;
        let name = claims[claim].as_str().filter(|name| !name.is_empty());
        let name = name.ok_or_else(|| format!("the ID token has no claim {claim}: check --oidc-scopes"))?;
        if claim == "email" && claims.get("email_verified").is_some_and(|verified| *verified != true) {
            return Err("the provider has not verified your email address".to_owned());
        }
        let name = match &*self.username_prefix {
            "" if claim != "email" => format!("{issuer}#{name}"),
            "" | "-" => name.to_owned(),
            prefix => format!("{prefix}{name}"),
        };
        let groups = match self.groups_claim.as_ref().map_or(&Value::Null, |claim| &claims[claim]) {
            Value::Null => Some(Vec::new()),
            Value::Array(groups) => groups.iter().map(Value::as_str).collect(),
            group => group.as_str().map(|group| vec![group]),
        };
        let groups = groups.ok_or("the claim with the groups is neither a text nor a list of texts")?;
        let groups: Vec<_> = groups.iter().map(|group| format!("{}{group}", self.groups_prefix)).collect();
        // These names are sent as headers, which lose white space at their ends: " admin" would act as "admin".
        let is_refused = |it: &&String| it.starts_with("system:") || it.trim() != *it || it.contains(char::is_control);
        if let Some(refused) = groups.iter().chain([&name]).find(is_refused) {
            return Err(format!("the name {refused:?} is reserved, or has white space or control characters"));
        }
        Ok((name, groups))
    }
}

/// A sign-in that has begun.
#[derive(Clone)]
struct Attempt {
    nonce: Nonce,
    verifier: String,
    /// The page to return to.
    page: String,
}

pub(crate) struct Provider {
    flags: OidcFlags,
    issuer: IssuerUrl,
    client_id: ClientId,
    callback: RedirectUrl,
    http: Http,
    metadata: Mutex<Option<(Instant, CoreProviderMetadata)>>,
    /// By the digests of the browser's cookie and of `state`.
    attempts: Expiring<[String; 2], Attempt>,
}

impl Provider {
    /// Begins a sign-in, and returns the URL at the issuer that the browser goes to.
    pub(super) async fn begin(&self, browser: &str, page: &str) -> Answer<String> {
        let (client, (challenge, verifier)) = (self.client().await?, PkceCodeChallenge::new_random_sha256());
        let flow = CoreAuthenticationFlow::AuthorizationCode;
        let request = client.authorize_url(flow, || CsrfToken::new(random()), || Nonce::new(random()));
        let scopes = self.flags.scopes.iter().filter(|scope| !matches!(scope.as_str(), "" | "openid"));
        let (url, state, nonce) =
            request.add_scopes(scopes.cloned().map(Scope::new)).set_pkce_challenge(challenge).url();
        let attempt = Attempt { nonce, verifier: verifier.into_secret(), page: page.to_owned() };
        self.attempts.insert([digest(browser), digest(state.secret())], attempt);
        Ok(url.into())
    }

    /// Ends a sign-in with the parameters of the callback, and returns name, groups and the page to return to.
    pub(super) async fn finish(
        &self,
        browser: Option<&str>,
        parameters: &BTreeMap<String, String>,
    ) -> Answer<(String, Vec<String>, String)> {
        let failed = |why: &str| unauthenticated(format!("the sign-in failed: {why}"));
        let key = browser.zip(parameters.get("state")).map(|(browser, state)| [digest(browser), digest(state)]);
        let attempt = key.and_then(|key| self.attempts.take(&key));
        let attempt = attempt.ok_or_else(|| failed("it was used already, has expired, or began in another browser"))?;
        if parameters.get("iss").is_some_and(|issuer| issuer != self.issuer.as_str()) {
            return Err(failed("another issuer has answered"));
        }
        let error = parameters.get("error").map_or("no code", String::as_str);
        let code = parameters.get("code").ok_or_else(|| failed(&format!("the provider answered with {error}")))?;

        let client = self.client().await?;
        let request = client.exchange_code(AuthorizationCode::new(code.clone())).map_err(|it| failed(&chain(&it)))?;
        let tokens = request.set_pkce_verifier(PkceCodeVerifier::new(attempt.verifier)).request_async(&self.http).await;
        let tokens = tokens.map_err(|error| failed(&chain(&error)))?;
        let token = tokens.id_token().ok_or_else(|| failed("the provider sent no ID token"))?;
        let mut verified = self.verify(token, &attempt.nonce, METADATA_LIFETIME).await?;
        if matches!(verified, Err(ClaimsVerificationError::SignatureVerification(_))) {
            verified = self.verify(token, &attempt.nonce, Duration::ZERO).await?;
        }
        let claims = verified.map_err(|error| failed(&chain(&error)))?;
        let (name, groups) = self.flags.identity(self.issuer.as_str(), &claims).map_err(|why| failed(&why))?;
        Ok((name, groups, attempt.page))
    }

    /// Verifies `token` with keys that are younger than `age`, and returns all its claims.
    async fn verify(
        &self,
        token: &CoreIdToken,
        nonce: &Nonce,
        age: Duration,
    ) -> Answer<Result<Value, ClaimsVerificationError>> {
        let keys = self.metadata(age).await?.jwks().clone();
        // Without the client's secret, the verifier has no key for a symmetric algorithm.
        let verifier = CoreIdTokenVerifier::new_public_client(self.client_id.clone(), self.issuer.clone(), keys);
        let verifier = verifier.set_allowed_algs(ASYMMETRIC).set_other_audience_verifier_fn(|_| true);
        Ok(token.claims(&verifier, nonce).and_then(|claims| {
            if claims.authorized_party().is_some_and(|party| *party != self.client_id) {
                return Err(ClaimsVerificationError::InvalidAudience("the token is for another client".into()));
            }
            let payload = BASE64_URL_SAFE_NO_PAD.decode(token.to_string().split('.').nth(1).unwrap_or_default());
            Ok(serde_json::from_slice(&payload.unwrap_or_default()).unwrap_or_default())
        }))
    }

    async fn client(&self) -> Answer<Client> {
        let secret = self.flags.secret().map_err(Problem::unavailable)?;
        let metadata = self.metadata(METADATA_LIFETIME).await?;
        let client = CoreClient::from_provider_metadata(metadata, self.client_id.clone(), secret);
        Ok(client.set_redirect_uri(self.callback.clone()))
    }

    async fn metadata(&self, age: Duration) -> Answer<CoreProviderMetadata> {
        let mut known = self.metadata.lock().await;
        if let Some((_, metadata)) = known.as_ref().filter(|(at, _)| at.elapsed() < age) {
            return Ok(metadata.clone());
        }
        let metadata =
            CoreProviderMetadata::discover_async(self.issuer.clone(), &self.http).await.map_err(|error| {
                Problem::unavailable(format!("the issuer {} cannot be used: {}", self.issuer.as_str(), chain(&error)))
            })?;
        *known = Some((Instant::now(), metadata.clone()));
        Ok(metadata)
    }
}

#[cfg(test)]
mod tests;
