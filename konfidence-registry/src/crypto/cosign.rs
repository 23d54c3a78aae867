//! The types of keys with which cosign signs (A72).

use ::rsa::pkcs1::DecodeRsaPublicKey;
use ::rsa::traits::SignatureScheme;
use ::rsa::{Pkcs1v15Sign, Pss};
use konfidence_sdk_core::registry::{KeyError, PublicKey};
use p256::ecdsa::signature::hazmat::PrehashVerifier;
use p256::pkcs8::{DecodePublicKey, EncodePublicKey};
use pem::Pem;
use sha2::{Digest, Sha256, Sha384, Sha512};

pub(super) enum Key {
    P256(p256::ecdsa::VerifyingKey),
    P384(p384::ecdsa::VerifyingKey),
    P521(p521::ecdsa::VerifyingKey),
    Ed25519(ed25519_dalek::VerifyingKey),
    Rsa(::rsa::PublicKey),
}

/// Checks a PEM block with a public key.
pub(super) fn read(block: &Pem) -> Result<PublicKey, KeyError> {
    let key =
        Key::parse(block.contents()).or_else(|| ::rsa::PublicKey::from_pkcs1_der(block.contents()).ok().map(Key::Rsa));
    let der = match key {
        Some(Key::P256(key)) => key.to_public_key_der(),
        Some(Key::Rsa(key)) => super::rsa::strong(key)?.to_public_key_der(),
        Some(_) => return Ok(PublicKey::from_der(block.contents().to_vec())),
        None => {
            return Err(KeyError::new("holds a public key that is none of ECDSA P-256, P-384, P-521, RSA and Ed25519"));
        }
    };
    Ok(PublicKey::from_der(der.map_err(|_| KeyError::new("has a public key that cannot be encoded"))?.into_vec()))
}

impl Key {
    pub(super) fn parse(der: &[u8]) -> Option<Self> {
        DecodePublicKey::from_public_key_der(der)
            .map(Self::P256)
            .or_else(|_| DecodePublicKey::from_public_key_der(der).map(Self::P384))
            .or_else(|_| DecodePublicKey::from_public_key_der(der).map(Self::P521))
            .or_else(|_| DecodePublicKey::from_public_key_der(der).map(Self::Ed25519))
            .or_else(|_| DecodePublicKey::from_public_key_der(der).map(Self::Rsa))
            .ok()
    }

    /// Returns whether it has signed `message`. A signature does not name its hash: cosign 2 takes SHA-256 for every
    /// curve, and cosign 3 and the key services of clouds take one that suits the key.
    pub(super) fn has_signed(&self, message: &[u8], signature: &[u8]) -> bool {
        let (sha256, sha384, sha512) =
            (Sha256::digest(message), || Sha384::digest(message), || Sha512::digest(message));
        match self {
            Self::P256(key) => {
                p256::ecdsa::Signature::from_der(signature).is_ok_and(|it| key.verify_prehash(&sha256, &it).is_ok())
            }
            Self::P384(key) => p384::ecdsa::Signature::from_der(signature).is_ok_and(|it| {
                key.verify_prehash(&sha384(), &it).or_else(|_| key.verify_prehash(&sha256, &it)).is_ok()
            }),
            Self::P521(key) => {
                // The library refuses a hash that is so much shorter than the curve. Leading zeros keep its value.
                let padded = [&[0; 32], &sha256[..]].concat();
                p521::ecdsa::Signature::from_der(signature).is_ok_and(|it| {
                    key.verify_prehash(&sha512(), &it).or_else(|_| key.verify_prehash(&padded, &it)).is_ok()
                })
            }
            Self::Ed25519(key) => ed25519_dalek::Signature::from_slice(signature).is_ok_and(|it| {
                key.verify_strict(message, &it).is_ok()
                    || key.verify_prehashed_strict(Sha512::new_with_prefix(message), None, &it).is_ok()
            }),
            Self::Rsa(key) => Pkcs1v15Sign::new::<Sha256>()
                .verify(key, &sha256, signature)
                .or_else(|_| Pkcs1v15Sign::new::<Sha384>().verify(key, &sha384(), signature))
                .or_else(|_| Pkcs1v15Sign::new::<Sha512>().verify(key, &sha512(), signature))
                .or_else(|_| Pss::<Sha256> { salt_len: None, ..Pss::new() }.verify(key, &sha256, signature))
                .is_ok(),
        }
    }
}
