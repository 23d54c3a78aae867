//! RSA signatures of OCM (A68, A71).

use std::convert::Infallible;

use ::rsa::pkcs1::{DecodeRsaPrivateKey, DecodeRsaPublicKey};
use ::rsa::pkcs8::{DecodePrivateKey, DecodePublicKey, EncodePrivateKey, EncodePublicKey, LineEnding};
use ::rsa::rand_core::{TryCryptoRng, TryRng};
use ::rsa::traits::{PublicKeyParts, SignatureScheme};
use ::rsa::{Pkcs1v15Sign, PrivateKey, Pss, PublicKey};
use hmac::{Hmac, KeyInit, Mac};
use konfidence_sdk::types::{HashAlgorithm, SignatureAlgorithm};
use konfidence_sdk_core::registry::{ExposeSecret, KeyError, RsaDigest, SecretString};
use sha2::{Sha256, Sha512};
use x509_cert::Certificate;
use x509_cert::der::{Decode, Encode};

use super::blocks;

const MIN_BITS: u32 = 2048;

pub(super) fn strong<K: PublicKeyParts>(key: K) -> Result<K, KeyError> {
    match key.n().bit_width() {
        bits @ ..MIN_BITS => Err(KeyError::new(format!("has {bits} bits, and RSA keys need at least {MIN_BITS}"))),
        _ => Ok(key),
    }
}

fn private_key(pem: &SecretString) -> Result<PrivateKey, KeyError> {
    let key = blocks(pem.expose_secret().as_bytes())?.iter().find_map(|block| match block.tag() {
        "PRIVATE KEY" => PrivateKey::from_pkcs8_der(block.contents()).ok(),
        "RSA PRIVATE KEY" => PrivateKey::from_pkcs1_der(block.contents()).ok(),
        _ => None,
    });
    strong(key.ok_or_else(|| KeyError::new("holds no unencrypted RSA private key in PEM"))?)
}

fn public_key(pem: &str) -> Result<PublicKey, KeyError> {
    let blocks = blocks(pem.as_bytes())?;
    let first = blocks.iter().find(|block| block.tag().ends_with("PUBLIC KEY") || block.tag() == "CERTIFICATE");
    let key = first.and_then(|block| match block.tag() {
        "RSA PUBLIC KEY" => PublicKey::from_pkcs1_der(block.contents()).ok(),
        "CERTIFICATE" => {
            let certificate = Certificate::from_der(block.contents()).ok()?;
            PublicKey::from_public_key_der(&certificate.tbs_certificate().subject_public_key_info().to_der().ok()?).ok()
        }
        _ => PublicKey::from_public_key_der(block.contents()).ok(),
    });
    strong(key.ok_or_else(|| KeyError::new("holds no RSA public key or certificate in PEM"))?)
}

pub(super) fn public_pem(private_pem: &SecretString) -> Result<String, KeyError> {
    let key = private_key(private_pem)?.to_public_key();
    key.to_public_key_pem(LineEnding::LF).map_err(|_| KeyError::new("cannot be encoded"))
}

pub(super) fn sign(private_pem: &SecretString, digest: &RsaDigest) -> Result<Vec<u8>, KeyError> {
    use {HashAlgorithm as Hash, SignatureAlgorithm as Padding};
    let (key, value) = (private_key(private_pem)?, &digest.value);
    let failed = || KeyError::new("cannot sign");
    let mut seed = Hmac::new_from_slice(key.to_pkcs8_der().map_err(|_| failed())?.as_bytes()).map_err(|_| failed())?;
    Mac::update(&mut seed, value);
    let random = Some(&mut Derived { seed, counter: 0 });
    let signature = match (digest.algorithm, digest.hash) {
        (Padding::RsassaPss, Hash::Sha256) => Pss::<Sha256>::new().sign(random, &key, value),
        (Padding::RsassaPss, Hash::Sha512) => Pss::<Sha512>::new().sign(random, &key, value),
        (Padding::RsassaPkcs1V15, Hash::Sha256) => Pkcs1v15Sign::new::<Sha256>().sign(random, &key, value),
        (Padding::RsassaPkcs1V15, Hash::Sha512) => Pkcs1v15Sign::new::<Sha512>().sign(random, &key, value),
    };
    signature.map_err(|_| failed())
}

pub(super) fn verify(public_pem: &str, digest: &RsaDigest, signature: &[u8]) -> Result<bool, KeyError> {
    use {HashAlgorithm as Hash, SignatureAlgorithm as Padding};
    let (key, value) = (&public_key(public_pem)?, &digest.value);
    // Without a length, the salt may have any: `ocm` uses the longest (A68).
    let verdict = match (digest.algorithm, digest.hash) {
        (Padding::RsassaPss, Hash::Sha256) => {
            Pss::<Sha256> { salt_len: None, ..Pss::new() }.verify(key, value, signature)
        }
        (Padding::RsassaPss, Hash::Sha512) => {
            Pss::<Sha512> { salt_len: None, ..Pss::new() }.verify(key, value, signature)
        }
        (Padding::RsassaPkcs1V15, Hash::Sha256) => Pkcs1v15Sign::new::<Sha256>().verify(key, value, signature),
        (Padding::RsassaPkcs1V15, Hash::Sha512) => Pkcs1v15Sign::new::<Sha512>().verify(key, value, signature),
    };
    Ok(verdict.is_ok())
}

/// Bytes for the salt and the blinding: an HMAC of the digest and a counter under the private key. Two writers thus
/// make the same signature, and nobody without the key can predict them (A28).
struct Derived {
    seed: Hmac<Sha512>,
    counter: u64,
}

impl TryRng for Derived {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        let mut bytes = [0; 4];
        self.try_fill_bytes(&mut bytes).map(|()| u32::from_le_bytes(bytes))
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        let mut bytes = [0; 8];
        self.try_fill_bytes(&mut bytes).map(|()| u64::from_le_bytes(bytes))
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for part in bytes.chunks_mut(64) {
            let block = self.seed.clone().chain_update(self.counter.to_be_bytes()).finalize().into_bytes();
            part.copy_from_slice(&block[..part.len()]);
            self.counter += 1;
        }
        Ok(())
    }
}

impl TryCryptoRng for Derived {}
