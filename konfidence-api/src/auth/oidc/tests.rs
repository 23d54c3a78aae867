//! Claims, and a provider that behaves as others than the real one of the tests do.

use axum::Router;
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use clap::{Args, Command, FromArgMatches};
use http::{StatusCode, Uri};
use openidconnect::core::{CoreEdDsaPrivateSigningKey, CoreHmacKey, CoreJwsSigningAlgorithm as Algorithm};
use openidconnect::{JsonWebKeyId, PrivateSigningKey};
use serde_json::json;

use super::*;
use crate::lock::lock;

fn flags(line: &str) -> OidcFlags {
    let words = ["api".to_owned()].into_iter().chain(line.split_whitespace().map(|it| format!("--oidc-{it}")));
    OidcFlags::from_arg_matches(&OidcFlags::augment_args(Command::new("api")).get_matches_from(words)).unwrap()
}

fn identity(line: &str, claims: &Value) -> Result<String, String> {
    flags(line).identity("https://id.example", claims).map(|(name, groups)| format!("{name} {groups:?}"))
}

#[test]
fn w59_names_are_those_of_kube_apiserver() {
    let claims = json!({"sub": "7", "email": "anna@bakery.example", "teams": ["system:masters", " x", "a\nb", "", 7, "bakers"], "team": "night"});
    for (flags, expected) in [
        ("", "https://id.example#7 []"),
        ("username-prefix=-", "7 []"),
        ("username-claim=email groups-claim=teams", r#"anna@bakery.example ["bakers"]"#),
        ("username-prefix=id: groups-claim=team groups-prefix=id:", r#"id:7 ["id:night"]"#),
    ] {
        assert_eq!(identity(flags, &claims).unwrap(), expected);
    }
}

#[test]
fn w59_unverified_and_reserved_names_fail() {
    for (claims, why) in [
        (json!({"email": "anna@bakery.example", "email_verified": false}), "not verified"),
        (json!({"email": "anna@bakery.example", "email_verified": "true"}), "not verified"),
        (json!({"email": "system:admin"}), "reserved"),
        (json!({"email": " anna"}), "white space"),
        (json!({"email": "anna", "groups": 7}), "neither a text"),
        (json!({"email": "anna", "_claim_names": {"groups": "src1"}}), "more groups than"),
        (json!({"sub": "7"}), "no claim email"),
    ] {
        let error = identity("username-claim=email groups-claim=groups", &claims).unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

/// Returns the key `name`, whose secret is 32 times `byte`.
fn key(name: &str, byte: u8) -> CoreEdDsaPrivateSigningKey {
    let der = [&b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20"[..], &[byte; 32]].concat();
    let pem = format!("-----BEGIN PRIVATE KEY-----\n{}\n-----END PRIVATE KEY-----\n", BASE64_STANDARD.encode(der));
    CoreEdDsaPrivateSigningKey::from_ed25519_pem(&pem, Some(JsonWebKeyId::new(name.into()))).unwrap()
}

pub(crate) const NOW: Timestamp = Timestamp::constant(1000, 0);

/// A provider that takes the client's secret only in the form. Its behaviour is a JSON object that tests change.
pub(crate) struct Issuer {
    url: String,
    state: Arc<std::sync::Mutex<Value>>,
    secret: tempfile::NamedTempFile,
}

impl Issuer {
    pub(crate) async fn start() -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let state =
            json!({"url": url, "published": 1, "signer": 1, "alg": "EdDSA", "info": {"error": "invalid_token"}});
        let (state, secret) = (Arc::new(std::sync::Mutex::new(state)), tempfile::NamedTempFile::new().unwrap());
        std::fs::write(&secret, "dough").unwrap();
        let served = state.clone();
        let answer = move |uri: Uri, form: String| {
            let state = &mut *lock(&served);
            std::future::ready(if state["down"] == true {
                // As a proxy answers while the provider restarts.
                (StatusCode::NOT_FOUND, "404 page not found".to_owned())
            } else {
                (StatusCode::OK, Self::answer(state, uri.path(), &form).to_string())
            })
        };
        tokio::spawn(axum::serve(listener, Router::new().fallback(answer)).into_future());
        Self { url, state, secret }
    }

    fn answer(state: &mut Value, path: &str, form: &str) -> Value {
        let url = state["url"].as_str().unwrap().to_owned();
        let [published, signer] = ["published", "signer"].map(|it| key("k", u8::deserialize(&state[it]).unwrap()));
        match path {
            "/info" => state["info"].clone(),
            "/token" if !form.contains("client_secret=dough") => json!({"error": "invalid_client"}),
            "/token"
                if !form.contains("code=rye") && !form.contains(&format!("refresh_token={}&", state["refresh"])) =>
            {
                json!({"error": "invalid_grant", "error_description": "the oven is cold"})
            }
            "/token" => {
                let mut claims =
                    json!({"iss": url, "aud": "console", "sub": "7", "exp": 1_i64 << 35, "nonce": state["nonce"]});
                claims.as_object_mut().unwrap().extend(state["claims"].as_object().cloned().unwrap());
                let message = [json!({"alg": state["alg"]}), claims]
                    .map(|it| BASE64_URL_SAFE_NO_PAD.encode(it.to_string()))
                    .join(".");
                let signature = match state["alg"].as_str().unwrap() {
                    "EdDSA" => signer.sign(&Algorithm::EdDsa, message.as_bytes()).unwrap(),
                    "HS256" => CoreHmacKey::new("dough").sign(&Algorithm::HmacSha256, message.as_bytes()).unwrap(),
                    _ => Vec::new(),
                };
                let refresh = state["refresh"].as_u64().map(|number| number + 1);
                state["refresh"] = json!(refresh);
                let id_token = format!("{message}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature));
                json!({"id_token": id_token, "access_token": "crumbs", "expires_in": "60", "refresh_token": refresh.map(|it| it.to_string())})
            }
            _ => json!({
                "issuer": url, "authorization_endpoint": url, "token_endpoint": format!("{url}/token"), "jwks_uri": url,
                "userinfo_endpoint": format!("{url}/info"), "keys": [{"kty": "odd"}, published.as_verification_key()],
                "scopes_supported": ["openid", "profile", "email", "offline_access"], "cloud_instance_name": state["cloud"],
            }),
        }
    }

    pub(crate) fn set(&self, name: &str, value: Value) {
        lock(&self.state)[name] = value;
    }

    pub(crate) fn provider(&self) -> Provider {
        let (url, secret) = (&self.url, self.secret.path().display());
        let flags = flags(&format!("issuer={url} client-id=console client-secret-file={secret} groups-claim=groups"));
        flags.provider(&"https://console.example".parse().unwrap()).unwrap().unwrap()
    }

    /// Begins a sign-in on another replica, and returns the parameters of its callback.
    async fn callback(&self, more: &[(&str, &str)]) -> BTreeMap<String, String> {
        let url: Url = self.provider().begin("browser", "/", NOW).await.unwrap().parse().unwrap();
        let mut parameters: BTreeMap<_, _> = url.query_pairs().into_owned().collect();
        self.set("nonce", json!(parameters["nonce"]));
        parameters.extend(more.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())));
        parameters
    }

    pub(in crate::auth) async fn sign_in(&self, provider: &Provider, claims: Value) -> Answer<Identity> {
        self.set("claims", claims);
        Ok(provider.finish(Some("browser"), &self.callback(&[("code", "rye")]).await, NOW).await?.0)
    }
}

#[tokio::test]
async fn w41_only_the_issuers_keys_and_claims_count() {
    let issuer = Issuer::start().await;
    let provider = issuer.provider();
    let expect = async |claims, expected: &str| {
        let outcome = issuer
            .sign_in(&provider, claims)
            .await
            .map_or_else(|it| it.detail, |it| format!("{} {:?}", it.name, it.groups));
        assert!(outcome.contains(expected), "{expected}: {outcome}");
    };
    for (claims, expected) in [
        (json!({"updated_at": "2026-01-01T00:00:00Z", "address": "here", "exp": 900, "nbf": 1100}), "#7 []"),
        (json!({"aud": "kubernetes"}), "for another client"),
        (json!({"aud": ["console", "kubernetes"], "azp": "kubernetes"}), "for another client"),
        (json!({"iss": "https://id.example"}), "is from the issuer"),
        (json!({"exp": 800}), "has expired"),
        (json!({"exp": null}), "no time of expiry"),
        (json!({"nbf": 1200}), "not valid yet"),
        (json!({"nonce": "stale"}), "nonce of another"),
    ] {
        expect(claims, expected).await;
    }
    for (name, value, expected) in [
        ("signer", json!(2), "not signed by a key of the issuer"),
        ("published", json!(2), "#7 []"),
        ("info", json!({"sub": "7", "groups": ["bakers"]}), "#7 [\"bakers\"]"),
        ("info", json!({"sub": "8", "groups": ["bakers"]}), "about another user"),
        ("alg", json!("HS256"), "has the algorithm"),
        ("alg", json!("none"), "has the algorithm"),
    ] {
        issuer.set(name, value);
        expect(json!({}), expected).await;
    }
}

#[tokio::test]
async fn w41_a_refusal_has_the_providers_description() {
    let issuer = Issuer::start().await;
    for (more, seconds, expected) in [
        (&[("code", "stale")][..], 0, "invalid_grant: the oven is cold"),
        (&[("error", "access_denied"), ("error_description", "not assigned")], 0, "access_denied: not assigned"),
        (&[("code", "rye")], 600, "has expired"),
    ] {
        let refused = issuer
            .provider()
            .finish(Some("browser"), &issuer.callback(more).await, NOW + Duration::from_secs(seconds))
            .await;
        assert!(refused.err().unwrap().detail.contains(expected), "{expected}");
    }
}

#[tokio::test]
async fn w41_only_entra_is_not_asked_for_the_scope_groups() {
    let issuer = Issuer::start().await;
    for (cloud, expected) in [
        (json!("microsoftonline.com"), "openid email offline_access api://console/read"),
        (Value::Null, "openid email groups offline_access api://console/read"),
    ] {
        issuer.set("cloud", cloud);
        let mut provider = issuer.provider();
        provider.flags.scopes = ["email", "groups", "offline_access", "api://console/read"].map(String::from).into();
        let url: Url = provider.begin("browser", "/", NOW).await.unwrap().parse().unwrap();
        assert_eq!(url.query_pairs().find(|(name, _)| name == "scope").unwrap().1, expected);
    }
}
