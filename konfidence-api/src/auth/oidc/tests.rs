//! Claims, and ID tokens that no real provider would issue.

use std::sync::Arc;

use axum::Router;
use base64::prelude::BASE64_STANDARD;
use clap::{Args, Command, FromArgMatches};
use openidconnect::core::{CoreEdDsaPrivateSigningKey, CoreHmacKey};
use openidconnect::{JsonWebKeyId, PrivateSigningKey};
use serde_json::json;

use super::*;
use crate::service::lock;

fn flags(line: &str) -> OidcFlags {
    let words = ["api".to_owned()].into_iter().chain(line.split_whitespace().map(|it| format!("--oidc-{it}")));
    OidcFlags::from_arg_matches(&OidcFlags::augment_args(Command::new("api")).get_matches_from(words)).unwrap()
}

fn identity(line: &str, claims: &Value) -> Result<String, String> {
    flags(line).identity("https://id.example", claims).map(|(name, groups)| format!("{name} {groups:?}"))
}

#[test]
fn w59_names_are_those_of_kube_apiserver() {
    let claims = json!({"sub": "7", "email": "anna@bakery.example", "teams": ["bakers"], "team": "night"});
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
        (json!({"email": "anna", "groups": ["bakers", "system:masters"]}), "reserved"),
        (json!({"email": "anna", "groups": [" system:masters"]}), "white space"),
        (json!({"email": "anna", "groups": [7]}), "neither a text"),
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

#[tokio::test]
async fn w41_only_the_issuers_keys_and_claims_count() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let issuer = format!("http://{}", listener.local_addr().unwrap());
    // One document answers the discovery, the request for keys and that for tokens.
    let document = Arc::new(std::sync::Mutex::new(json!({
        "issuer": issuer, "authorization_endpoint": issuer, "token_endpoint": issuer, "jwks_uri": issuer,
        "response_types_supported": ["code"], "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": ["EdDSA", "HS256", "none"],
        "keys": [key("old", 1).as_verification_key()], "access_token": "crumbs", "token_type": "bearer",
    })));
    let served = document.clone();
    let answer = move || std::future::ready(([("content-type", "application/json")], lock(&served).to_string()));
    tokio::spawn(axum::serve(listener, Router::new().fallback(answer)).into_future());
    let secret = tempfile::NamedTempFile::new().unwrap();
    fs::write(&secret, "dough").unwrap();
    let flags = flags(&format!("issuer={issuer} client-id=console client-secret-file={}", secret.path().display()));
    let provider = flags.provider(&"https://console.example".parse().unwrap()).unwrap().unwrap();

    let sign_in = async |(name, byte, algorithm): (&str, u8, &str), change: Value| {
        let url: Url = provider.begin("browser", "/").await.unwrap().parse().unwrap();
        let mut parameters: BTreeMap<_, _> = url.query_pairs().into_owned().collect();
        let mut claims = json!({"iss": issuer, "aud": "console", "sub": "7", "iat": 1, "exp": 1_i64 << 35, "nonce": parameters["nonce"]});
        claims.as_object_mut().unwrap().extend(change.as_object().cloned().unwrap());
        let signed = [json!({"alg": algorithm, "kid": name}), claims]
            .map(|it| BASE64_URL_SAFE_NO_PAD.encode(it.to_string()))
            .join(".");
        let signature = match algorithm {
            "EdDSA" => key(name, byte).sign(&Algorithm::EdDsa, signed.as_bytes()).unwrap(),
            "HS256" => CoreHmacKey::new("dough").sign(&Algorithm::HmacSha256, signed.as_bytes()).unwrap(),
            _ => Vec::new(),
        };
        lock(&document)["id_token"] = json!(format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature)));
        parameters.insert("code".into(), "rye".into());
        provider.finish(Some("browser"), &parameters).await.map_or_else(|problem| problem.detail, |user| user.0)
    };
    let (own, accepted) = (("old", 1, "EdDSA"), format!("{issuer}#7"));
    for (signer, change, expected) in [
        (own, json!({}), &*accepted),
        (("old", 2, "EdDSA"), json!({}), "Signature verification failed"),
        (("new", 2, "EdDSA"), json!({}), "No matching key"),
        (("old", 1, "HS256"), json!({}), "Disallowed signature algorithm"),
        (("old", 1, "none"), json!({}), "No signature"),
        (own, json!({"aud": "kubernetes"}), "Invalid audiences"),
        (own, json!({"aud": ["console", "kubernetes"], "azp": "kubernetes"}), "for another client"),
        (own, json!({"iss": "https://id.example"}), "Invalid issuer"),
        (own, json!({"exp": 2}), "Expired"),
        (own, json!({"nonce": "stale"}), "Invalid nonce"),
    ] {
        let outcome = sign_in(signer, change).await;
        assert!(outcome.contains(expected), "{expected}: {outcome}");
    }
    lock(&document)["keys"] = json!([key("new", 2).as_verification_key()]);
    assert_eq!(sign_in(("new", 2, "EdDSA"), json!({})).await, accepted);
}
