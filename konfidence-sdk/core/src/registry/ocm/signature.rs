//! RSA signatures inside a descriptor (A66 to A68, A71).

use jiff::Timestamp;
use konfidence_types::{Signature, SignatureMediaType};
use serde_json::{Value, json};

use super::{ComponentDescriptor, is_our_normalisation, items, text};
use crate::registry::cryptography::{encode_pem, pem_blocks};
use crate::registry::{Cryptography, RsaDigest, RsaKey};
use crate::text::OneLine;

const ALGORITHM_HEADER: &str = "Signature Algorithm";

/// Why an OCM signature does not verify or cannot be made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("signature {name:?} {}", OneLine(why))]
#[non_exhaustive]
pub struct SignatureError {
    /// Name of the signature.
    pub name: String,
    /// The reason, in the words of A66.
    pub why: String,
}

impl SignatureError {
    pub(in crate::registry) fn new(wanted: &Signature, why: &str) -> Self {
        Self { name: wanted.name.clone(), why: why.chars().take(300).collect() }
    }
}

/// A signature that matches the descriptor, but whose key has not been checked.
struct Found {
    digest: RsaDigest,
    bytes: Vec<u8>,
    chain: Vec<Vec<u8>>,
}

impl ComponentDescriptor {
    /// Returns the names of its signatures.
    pub fn signature_names(&self) -> impl Iterator<Item = &str> {
        items(&self.value["signatures"]).map(|signature| text(&signature["name"]))
    }

    /// Checks one signature against the public key or the root certificate of `key` (A66, A67).
    pub fn verify(
        &self,
        cryptography: &dyn Cryptography,
        wanted: &Signature,
        key: &RsaKey,
        now: Timestamp,
    ) -> Result<(), SignatureError> {
        let failed = |why: &str| SignatureError::new(wanted, why);
        let found = self.find(wanted).map_err(|why| failed(&why))?;
        let trusted = key.public_pem.as_deref();
        let trusted = trusted.ok_or_else(|| failed("has no publicKeyPEM for its name and algorithm in .ocmconfig"))?;
        let public = if wanted.signature_media_type == SignatureMediaType::Pem {
            let checked = cryptography.verify_chain(&found.chain, trusted, wanted.issuer.as_deref(), now);
            checked.map_err(|why| failed(&format!("certificate {why}")))?;
            certificates(found.chain.iter().take(1))
        } else {
            trusted.to_owned()
        };
        match cryptography.verify_rsa(&public, &found.digest, &found.bytes) {
            Ok(true) => Ok(()),
            Ok(false) => Err(failed("does not verify")),
            Err(error) => Err(failed(&format!("cannot be checked: publicKeyPEM {error}"))),
        }
    }

    /// Returns whether it has this signature, made with the private half of `key` (A26).
    pub fn is_signed_with(&self, cryptography: &dyn Cryptography, wanted: &Signature, key: &RsaKey) -> bool {
        let public = key.private_pem.as_ref().and_then(|private| cryptography.rsa_public_key(private).ok());
        public
            .zip(self.find(wanted).ok())
            .is_some_and(|(public, found)| cryptography.verify_rsa(&public, &found.digest, &found.bytes) == Ok(true))
    }

    /// Adds a signature, or replaces the one of that name (A71).
    pub fn sign(
        &mut self,
        cryptography: &dyn Cryptography,
        wanted: &Signature,
        key: &RsaKey,
    ) -> Result<(), SignatureError> {
        let failed = |why: &str| SignatureError::new(wanted, why);
        let private = key.private_pem.as_ref();
        let private = private.ok_or_else(|| failed("no privateKeyPEM for its name and algorithm in .ocmconfig"))?;
        let digest = RsaDigest::of(wanted.algorithm, wanted.hash_algorithm, &self.normalised());
        let bytes = cryptography.sign_rsa(private, &digest).map_err(|why| failed(&format!("privateKeyPEM {why}")))?;
        let value = if wanted.signature_media_type == SignatureMediaType::Pem {
            let public = key.public_pem.as_deref().unwrap_or_default();
            let mut chain = pem_blocks(public.as_bytes(), "CERTIFICATE").unwrap_or_default();
            // The same text may serve for verifying, where it ends in the root.
            chain.retain(|certificate| !cryptography.is_self_signed(certificate));
            if chain.is_empty() {
                return Err(failed(
                    "application/x-pem-file needs the certificates below the root in publicKeyPEM, leaf first; \
                     for a bare key, choose another signatureMediaType",
                ));
            }
            let chain = certificates(chain.iter());
            if cryptography.verify_rsa(&chain, &digest, &bytes) != Ok(true) {
                return Err(failed("the first certificate of publicKeyPEM is not that of privateKeyPEM"));
            }
            let mut block = pem::Pem::new("SIGNATURE", bytes);
            let header = block.headers_mut().add(ALGORITHM_HEADER, text(&json!(wanted.algorithm)));
            header.map_err(|error| failed(&error.to_string()))?;
            encode_pem(&block) + &chain
        } else {
            hex::encode(&bytes)
        };
        let mut entry = json!({
            "name": wanted.name,
            "digest": {
                "hashAlgorithm": wanted.hash_algorithm,
                "normalisationAlgorithm": wanted.normalisation_algorithm,
                "value": hex::encode(&digest.value),
            },
            "signature": {"algorithm": wanted.algorithm, "mediaType": wanted.signature_media_type, "value": value},
        });
        if let Some(issuer) = &wanted.issuer {
            entry["signature"]["issuer"] = json!(issuer);
        }
        let others = items(&self.value["signatures"]).filter(|other| other["name"] != *wanted.name);
        self.value["signatures"] = others.cloned().chain([entry]).collect();
        Ok(())
    }

    /// Does the checks of A66 that need no key.
    fn find(&self, wanted: &Signature) -> Result<Found, String> {
        let entry = items(&self.value["signatures"]).find(|entry| entry["name"] == *wanted.name).ok_or("not found")?;
        let (stated, signature) = (&entry["digest"], &entry["signature"]);
        let same = |what: &str, has: &Value, wanted: Value| {
            let why = || format!("has {what} {}, wanted {}", text(has), text(&wanted));
            if *has == wanted { Ok(()) } else { Err(why()) }
        };
        same("media type", &signature["mediaType"], json!(wanted.signature_media_type))?;
        same("hash", &stated["hashAlgorithm"], json!(wanted.hash_algorithm))?;
        if !is_our_normalisation(stated) {
            same("normalisation", &stated["normalisationAlgorithm"], json!(wanted.normalisation_algorithm))?;
        }
        same("algorithm", &signature["algorithm"], json!(wanted.algorithm))?;
        if self.has_digest(stated) != Some(true) {
            return Err("does not match the content".to_owned());
        }
        self.digest().map_err(|error| format!("does not cover the content: {error}"))?;
        let digest = RsaDigest::of(wanted.algorithm, wanted.hash_algorithm, &self.normalised());
        let value = text(&signature["value"]);
        if wanted.signature_media_type != SignatureMediaType::Pem {
            return Ok(Found { digest, bytes: hex::decode(value).map_err(|_| "is not hex")?, chain: Vec::new() });
        }
        let block = pem::parse(value).ok().filter(|block| block.tag() == "SIGNATURE");
        let (block, chain) = block.zip(pem_blocks(value.as_bytes(), "CERTIFICATE")).ok_or("is not valid PEM")?;
        if let Some(algorithm) = block.headers().get(ALGORITHM_HEADER) {
            same("algorithm", &json!(algorithm), json!(wanted.algorithm))?;
        }
        Ok(Found { digest, bytes: block.into_contents(), chain })
    }
}

fn certificates<'a>(chain: impl Iterator<Item = &'a Vec<u8>>) -> String {
    chain.map(|der| encode_pem(&pem::Pem::new("CERTIFICATE", der.clone()))).collect()
}
