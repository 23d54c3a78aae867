//! The ways in which a notification shows that its sender knows the token (A49).

use http::{HeaderMap, Uri, header};
use konfidence_sdk::registry::Digest;
use percent_encoding::percent_decode_str;
use ring::hmac;

/// The headers in which GitHub and Gitea, senders made for Flux, Nexus and Artifactory put an HMAC of the body.
const SIGNATURES: [&str; 5] =
    ["x-hub-signature-256", "x-hub-signature", "x-signature", "x-nexus-webhook-signature", "x-jfrog-event-auth"];

/// Returns whether the header `Authorization` or the parameter `token` is the token.
pub(super) fn has_token(headers: &HeaderMap, uri: &Uri, token: &str) -> bool {
    let in_header = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
    let in_header =
        in_header.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer")).map(|(_, it)| it.trim().into());
    let in_url = uri.query().and_then(|query| query.split('&').find_map(|pair| pair.strip_prefix("token=")));
    let in_url = in_url.map(|encoded| percent_decode_str(encoded).decode_utf8_lossy());
    // Comparing digests takes a time that says nothing about the token.
    in_url.into_iter().chain(in_header).any(|given| Digest::of(&*given) == Digest::of(token))
}

/// Returns the HMAC that a request claims, which is in hex after an optional name such as `sha256=`.
pub(super) fn signature(headers: &HeaderMap) -> Option<Vec<u8>> {
    let hex = SIGNATURES.iter().find_map(|name| headers.get(*name))?.to_str().ok()?.rsplit('=').next()?;
    hex::decode(hex).ok()
}

pub(super) fn is_signed(body: &[u8], signature: &[u8], token: &str) -> bool {
    let algorithm = match signature.len() {
        20 => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        64 => hmac::HMAC_SHA512,
        _ => hmac::HMAC_SHA256,
    };
    hmac::verify(&hmac::Key::new(algorithm, token.as_bytes()), body, signature).is_ok()
}
