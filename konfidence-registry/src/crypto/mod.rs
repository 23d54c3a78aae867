//! The port for signatures, with the libraries of the `RustCrypto` project.

mod chain;
mod cosign;
mod rsa;

use jiff::Timestamp;
use konfidence_sdk::registry::ExposeSecret;
use konfidence_sdk_core::registry::{Cryptography, KeyError, PublicKey, RsaDigest, SecretString, SigningKey};
use p256::ecdsa::Signature;
use p256::ecdsa::signature::Signer;
use p256::elliptic_curve::Generate;
use p256::pkcs8::{DecodePrivateKey, EncodePrivateKey, EncodePublicKey, LineEnding};
use pem::Pem;

const HOW_TO_MAKE_A_KEY: &str = "make an unencrypted one with `openssl genpkey -algorithm EC -pkeyopt \
                                 ec_paramgen_curve:P-256 -out key.pem`";

/// Signs for cosign with ECDSA P-256 by RFC 6979, and verifies every type of key that cosign has. RSA and X.509 for OCM.
#[derive(Clone, Copy, Debug, Default)]
pub struct RustCrypto;

/// Returns the blocks of a PEM text. The parser's error is dropped, since it may quote a part of a key.
fn blocks(text: &[u8]) -> Result<Vec<Pem>, KeyError> {
    // The parser skips a block that has no end.
    let begun = text.windows(11).filter(|window| window == b"-----BEGIN ").count();
    let blocks = pem::parse_many(text).ok().filter(|blocks| blocks.len() == begun);
    blocks.ok_or_else(|| KeyError::new("holds a broken PEM block"))
}

fn public_key(key: &p256::PublicKey) -> Result<PublicKey, KeyError> {
    let der = key.to_public_key_der().map_err(|_| KeyError::new("has a public key that cannot be encoded"))?;
    Ok(PublicKey::from_der(der.into_vec()))
}

fn secret_key(pem: &[u8]) -> Result<p256::SecretKey, KeyError> {
    let refused = |why: &str| KeyError::new(format!("{why}; {HOW_TO_MAKE_A_KEY}"));
    let blocks = blocks(pem)?;
    let block = blocks.iter().find(|block| block.tag().ends_with("PRIVATE KEY"));
    let block = block.ok_or_else(|| refused("holds no private key in PEM"))?;
    let key = match block.tag() {
        "PRIVATE KEY" => p256::SecretKey::from_pkcs8_der(block.contents()).ok(),
        // `openssl ecparam -genkey` writes this form.
        "EC PRIVATE KEY" => p256::SecretKey::from_sec1_der(block.contents()).ok(),
        tag if tag.starts_with("ENCRYPTED") => {
            return Err(refused("is encrypted, like the keys that cosign generates"));
        }
        _ => None,
    };
    key.ok_or_else(|| refused("is no ECDSA P-256 key"))
}

fn pair(key: &p256::SecretKey) -> Result<SigningKey, KeyError> {
    let pem = key.to_pkcs8_pem(LineEnding::LF).map_err(|_| KeyError::new("cannot be encoded"))?;
    Ok(SigningKey::new(pem.as_str().into(), public_key(&key.public_key())?))
}

impl Cryptography for RustCrypto {
    fn generate_key(&self) -> Result<SigningKey, KeyError> {
        pair(&p256::SecretKey::try_generate().map_err(|_| KeyError::new("the system gives no random numbers"))?)
    }

    fn signing_key(&self, pem: &[u8]) -> Result<SigningKey, KeyError> {
        pair(&secret_key(pem)?)
    }

    fn public_keys(&self, pem: &[u8]) -> Result<Vec<PublicKey>, KeyError> {
        blocks(pem)?
            .iter()
            .filter(|block| matches!(block.tag(), "PUBLIC KEY" | "RSA PUBLIC KEY"))
            .map(cosign::read)
            .collect()
    }

    fn sign(&self, key: &SigningKey, message: &[u8]) -> Result<Vec<u8>, KeyError> {
        let key = p256::ecdsa::SigningKey::from(secret_key(key.pem.expose_secret().as_bytes())?);
        let signature: Signature = key.try_sign(message).map_err(|_| KeyError::new("cannot sign"))?;
        Ok(signature.to_der().as_bytes().to_vec())
    }

    fn verify(&self, key: &PublicKey, message: &[u8], signature: &[u8]) -> bool {
        cosign::Key::parse(key.der()).is_some_and(|key| key.has_signed(message, signature))
    }

    fn sign_rsa(&self, private_pem: &SecretString, digest: &RsaDigest) -> Result<Vec<u8>, KeyError> {
        rsa::sign(private_pem, digest)
    }

    fn verify_rsa(&self, public_pem: &str, digest: &RsaDigest, signature: &[u8]) -> Result<bool, KeyError> {
        rsa::verify(public_pem, digest, signature)
    }

    fn rsa_public_key(&self, private_pem: &SecretString) -> Result<String, KeyError> {
        rsa::public_pem(private_pem)
    }

    fn verify_chain(
        &self,
        chain: &[Vec<u8>],
        trusted_pem: &str,
        issuer: Option<&str>,
        now: Timestamp,
    ) -> Result<(), KeyError> {
        chain::verify(chain, trusted_pem, issuer, now)
    }

    fn is_self_signed(&self, certificate: &[u8]) -> bool {
        chain::is_self_signed(certificate)
    }
}
