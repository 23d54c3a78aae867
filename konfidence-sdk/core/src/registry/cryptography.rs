//! The port for signing and verifying (A96).

use jiff::Timestamp;
use konfidence_types::{HashAlgorithm, SignatureAlgorithm};
use secrecy::SecretString;

use super::Digest;

/// Why a key or a certificate cannot be used. The message never quotes a key (A64).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct KeyError(String);

impl KeyError {
    /// Creates the error.
    pub fn new(why: impl Into<String>) -> Self {
        Self(why.into())
    }
}

/// A public key of cosign.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct PublicKey(Vec<u8>);

impl PublicKey {
    /// Wraps a `SubjectPublicKeyInfo` in DER. [`Cryptography::public_keys`] also checks it.
    pub fn from_der(der: Vec<u8>) -> Self {
        Self(der)
    }

    /// Returns the key in DER.
    pub fn der(&self) -> &[u8] {
        &self.0
    }

    /// Returns the key as a PEM block `PUBLIC KEY`, which `cosign verify --key` reads.
    pub fn pem(&self) -> String {
        encode_pem(&pem::Pem::new("PUBLIC KEY", self.0.clone()))
    }

    /// Returns the digest of the key in DER.
    pub fn id(&self) -> Digest {
        Digest::of(&self.0)
    }
}

/// A private key of cosign that has been checked, with its public key.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SigningKey {
    /// The private key: unencrypted PKCS #8 in PEM, as `key.pem` of a Secret holds it (A72).
    pub pem: SecretString,
    /// The public key.
    pub public: PublicKey,
}

impl SigningKey {
    /// Pairs the keys. Programs get a checked pair from [`Cryptography::signing_key`].
    pub fn new(pem: SecretString, public: PublicKey) -> Self {
        Self { pem, public }
    }
}

/// What an RSA signature covers, and how.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RsaDigest {
    /// The padding.
    pub algorithm: SignatureAlgorithm,
    /// The hash that gave `value`.
    pub hash: HashAlgorithm,
    /// The digest.
    pub value: Vec<u8>,
}

impl RsaDigest {
    /// Hashes `message`.
    pub fn of(algorithm: SignatureAlgorithm, hash: HashAlgorithm, message: &[u8]) -> Self {
        use sha2::Digest as _;
        let value = match hash {
            HashAlgorithm::Sha256 => sha2::Sha256::digest(message).to_vec(),
            HashAlgorithm::Sha512 => sha2::Sha512::digest(message).to_vec(),
        };
        Self { algorithm, hash, value }
    }
}

/// ECDSA P-256 for cosign, and RSA and certificates for OCM. Every signature is deterministic (A28).
///
/// [`cosign`](super::cosign) builds signatures and attestations of any predicate type on it.
pub trait Cryptography: Send + Sync {
    /// Generates a key for cosign.
    fn generate_key(&self) -> Result<SigningKey, KeyError>;

    /// Reads `key.pem` (A72). The error says how to make a key that is accepted.
    fn signing_key(&self, pem: &[u8]) -> Result<SigningKey, KeyError>;

    /// Reads every block `PUBLIC KEY`, and skips other blocks and text. A block that is broken is an error.
    fn public_keys(&self, pem: &[u8]) -> Result<Vec<PublicKey>, KeyError>;

    /// Signs the SHA-256 of `message`. The signature is in ASN.1.
    fn sign(&self, key: &SigningKey, message: &[u8]) -> Result<Vec<u8>, KeyError>;

    /// Returns whether `signature` is one of `key` for `message`.
    fn verify(&self, key: &PublicKey, message: &[u8], signature: &[u8]) -> bool;

    /// Signs a digest with an RSA key in PEM (A68, A71).
    fn sign_rsa(&self, private_pem: &SecretString, digest: &RsaDigest) -> Result<Vec<u8>, KeyError>;

    /// Returns whether `signature` is one for `digest` by the first public key or certificate of `public_pem` (A68).
    fn verify_rsa(&self, public_pem: &str, digest: &RsaDigest, signature: &[u8]) -> Result<bool, KeyError>;

    /// Returns the public half of an RSA key, in PEM.
    fn rsa_public_key(&self, private_pem: &SecretString) -> Result<String, KeyError>;

    /// Checks certificates in DER, leaf first, against the root that ends `trusted_pem` (A67). The error completes
    /// the sentence "certificate …".
    fn verify_chain(
        &self,
        chain: &[Vec<u8>],
        trusted_pem: &str,
        issuer: Option<&str>,
        now: Timestamp,
    ) -> Result<(), KeyError>;

    /// Returns whether a certificate in DER names itself as its issuer.
    fn is_self_signed(&self, certificate: &[u8]) -> bool;
}

pub(super) fn encode_pem(block: &pem::Pem) -> String {
    pem::encode_config(block, pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF))
}

/// Returns the contents of the PEM blocks with this label, or `None` if a block is broken.
pub(super) fn pem_blocks(text: &[u8], label: &str) -> Option<Vec<Vec<u8>>> {
    let blocks = pem::parse_many(text).ok()?;
    // The parser skips a block that has no end.
    let begun = text.windows(11).filter(|window| window == b"-----BEGIN ").count();
    let wanted = blocks.iter().filter(|block| block.tag() == label);
    (begun == blocks.len()).then(|| wanted.map(|block| block.contents().to_vec()).collect())
}
