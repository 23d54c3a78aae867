//! The verification of an ID token (W41). Only the claims that are checked have to be well-formed.

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use openidconnect::JsonWebKey;
use openidconnect::core::{CoreJsonWebKeySet, CoreJwsSigningAlgorithm as Algorithm};
use serde::Deserialize;
use serde_json::Value;

/// Seconds by which the provider's clock may differ from ours.
const LEEWAY: f64 = 120.0;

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

/// Returns the claims of `token`, if one of `keys` has signed it.
pub(super) fn signed_claims(token: &str, keys: &CoreJsonWebKeySet) -> Result<Value, String> {
    let bytes = |part: &str| BASE64_URL_SAFE_NO_PAD.decode(part.trim_end_matches('=')).unwrap_or_default();
    let json = |part: &str| serde_json::from_slice::<Value>(&bytes(part)).unwrap_or_default();
    let [header, claims, signature] = token.split('.').collect::<Vec<_>>()[..] else {
        return Err("is no signed JWT; switch its encryption off at the provider".into());
    };
    let (message, header, signature) = (format!("{header}.{claims}"), json(header), bytes(signature));
    let algorithm = Algorithm::deserialize(&header["alg"]).ok().filter(|it| ASYMMETRIC.contains(it));
    let algorithm =
        algorithm.ok_or_else(|| format!("has the algorithm {}; choose RS256 at the provider", header["alg"]))?;
    if header.get("crit").is_some() {
        return Err("demands an extension that is not supported".into());
    }
    let is_signed =
        keys.keys().iter().any(|key| key.verify_signature(&algorithm, message.as_bytes(), &signature).is_ok());
    is_signed.then(|| json(claims)).ok_or_else(|| "is not signed by a key of the issuer".into())
}

/// Checks that claims are from `issuer` for `client`, and hold at `now`, in seconds since 1970.
pub(super) fn check(claims: &Value, issuer: &str, client: &str, now: f64) -> Result<(), String> {
    let audiences = claims["aud"].as_array().map_or(std::slice::from_ref(&claims["aud"]), Vec::as_slice);
    let time = |name: &str| claims[name].as_f64().or_else(|| claims[name].as_str()?.parse().ok());
    Err(if claims["iss"] != issuer {
        format!("is from the issuer {}", claims["iss"])
    } else if !audiences.iter().any(|it| it == client) || !(claims["azp"].is_null() || claims["azp"] == client) {
        "is for another client".into()
    } else if time("exp").is_none() {
        "has no time of expiry".into()
    } else if !time("exp").is_some_and(|end| now < end + LEEWAY) {
        "has expired; compare the clocks of the provider and the API".into()
    } else if !claims["nbf"].is_null() && !time("nbf").is_some_and(|start| start - LEEWAY <= now) {
        "is not valid yet; compare the clocks of the provider and the API".into()
    } else if claims["sub"].as_str().is_none_or(str::is_empty) {
        "has no subject".into()
    } else {
        return Ok(());
    })
}
