//! A fast stand-in for cryptography, for unit tests and the simulator.

use std::sync::atomic::{AtomicU64, Ordering};

use jiff::Timestamp;
use secrecy::{ExposeSecret, SecretString};

use super::cryptography::{encode_pem, pem_blocks};
use super::{Cryptography, Digest, KeyError, PublicKey, RsaDigest, SigningKey};

/// Cryptography in which a key is a name and a signature a hash of the public key and the message. It protects nothing.
///
/// A key of [`key`](Self::key) serves cosign and RSA alike. The PEM form of OCM signatures needs real certificates.
#[derive(Debug, Default)]
pub struct FakeCryptography {
    generated: AtomicU64,
}

impl FakeCryptography {
    /// Returns the key pair with this name.
    pub fn key(name: &str) -> SigningKey {
        let pem = encode_pem(&pem::Pem::new("PRIVATE KEY", name));
        SigningKey::new(pem.into(), PublicKey::from_der(Digest::of(name).as_bytes().to_vec()))
    }

    fn signature(key: &PublicKey, message: &[u8]) -> Vec<u8> {
        Digest::of([key.der(), message].concat()).as_bytes().to_vec()
    }

    fn rsa_message(digest: &RsaDigest) -> Vec<u8> {
        [&[digest.algorithm as u8], digest.value.as_slice()].concat()
    }
}

impl Cryptography for FakeCryptography {
    fn generate_key(&self) -> Result<SigningKey, KeyError> {
        Ok(Self::key(&format!("generated-{}", self.generated.fetch_add(1, Ordering::Relaxed))))
    }

    fn signing_key(&self, pem: &[u8]) -> Result<SigningKey, KeyError> {
        let name = pem_blocks(pem, "PRIVATE KEY").and_then(|blocks| String::from_utf8(blocks.into_iter().next()?).ok());
        name.map(|name| Self::key(&name)).ok_or_else(|| KeyError::new("holds no private key in PEM"))
    }

    fn public_keys(&self, pem: &[u8]) -> Result<Vec<PublicKey>, KeyError> {
        let blocks = pem_blocks(pem, "PUBLIC KEY").ok_or_else(|| KeyError::new("holds a broken PEM block"))?;
        Ok(blocks.into_iter().map(PublicKey::from_der).collect())
    }

    fn sign(&self, key: &SigningKey, message: &[u8]) -> Result<Vec<u8>, KeyError> {
        Ok(Self::signature(&key.public, message))
    }

    fn verify(&self, key: &PublicKey, message: &[u8], signature: &[u8]) -> bool {
        Self::signature(key, message) == signature
    }

    fn sign_rsa(&self, private_pem: &SecretString, digest: &RsaDigest) -> Result<Vec<u8>, KeyError> {
        self.sign(&self.signing_key(private_pem.expose_secret().as_bytes())?, &Self::rsa_message(digest))
    }

    fn verify_rsa(&self, public_pem: &str, digest: &RsaDigest, signature: &[u8]) -> Result<bool, KeyError> {
        let keys = self.public_keys(public_pem.as_bytes())?;
        let key = keys.first().ok_or_else(|| KeyError::new("holds no public key in PEM"))?;
        Ok(self.verify(key, &Self::rsa_message(digest), signature))
    }

    fn rsa_public_key(&self, private_pem: &SecretString) -> Result<String, KeyError> {
        Ok(self.signing_key(private_pem.expose_secret().as_bytes())?.public.pem())
    }

    fn verify_chain(&self, _: &[Vec<u8>], _: &str, _: Option<&str>, _: Timestamp) -> Result<(), KeyError> {
        Err(KeyError::new("cannot be checked without real cryptography"))
    }

    fn is_self_signed(&self, _: &[u8]) -> bool {
        false
    }
}
