//! In-toto statements and the Sigstore bundles that sign them (A73).

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::registry::{
    Artifact, Cryptography, Descriptor, Digest, KeyError, Manifest, PublicKey, SigningKey, canonical_json, media_type,
};

/// The type of a bundle's manifest and of its layer.
pub const BUNDLE: &str = "application/vnd.dev.sigstore.bundle.v0.3+json";
/// The predicate type of a plain signature.
pub const SIGNATURE: &str = "https://sigstore.dev/cosign/sign/v1";
/// The annotation of a bundle's manifest that repeats the predicate type.
pub const PREDICATE_TYPE: &str = "dev.sigstore.bundle.predicateType";

const PAYLOAD: &str = "application/vnd.in-toto+json";
const STATEMENTS: [&str; 2] = ["https://in-toto.io/Statement/v1", "https://in-toto.io/Statement/v0.1"];
/// Maximum number of signatures that are tried in one envelope. cosign writes one.
const MAX_SIGNATURES: usize = 16;

/// A claim about one manifest.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Statement {
    /// Digest of the manifest.
    pub subject: Digest,
    /// Name of the subject, if it has one.
    pub name: Option<String>,
    /// The kind of claim, as a URI.
    pub predicate_type: String,
    /// The claim; `null` if a statement that was read has none.
    pub predicate: Value,
}

impl Statement {
    /// Creates an attestation.
    pub fn new(subject: Digest, predicate_type: &str, predicate: Value) -> Self {
        Self { subject, name: None, predicate_type: predicate_type.to_owned(), predicate }
    }

    /// Creates the statement of a plain signature.
    pub fn signature(subject: Digest) -> Self {
        Self::new(subject, SIGNATURE, json!({}))
    }

    /// Returns the statement with a name for its subject.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: Some(name.to_owned()), ..self }
    }

    /// Signs the statement, and returns the referrer of `subject` that holds it. Equal arguments give equal bytes.
    pub fn sign(
        &self,
        cryptography: &dyn Cryptography,
        key: &SigningKey,
        subject: &Descriptor,
        created: Timestamp,
    ) -> Result<Artifact, KeyError> {
        let mut named = json!({"digest": {"sha256": self.subject.hex()}});
        if let Some(name) = &self.name {
            named["name"] = json!(name);
        }
        let payload = canonical_json(&json!({
            "_type": STATEMENTS[0], "subject": [named], "predicateType": self.predicate_type, "predicate": self.predicate,
        }));
        let signature = STANDARD.encode(cryptography.sign(key, &signed_bytes(&payload))?);
        let bundle = canonical_json(&json!({
            "mediaType": BUNDLE,
            "verificationMaterial": {"publicKey": {"hint": STANDARD.encode(key.public.id().as_bytes())}},
            "dsseEnvelope": {"payload": STANDARD.encode(&payload), "payloadType": PAYLOAD, "signatures": [{"sig": signature}]},
        }));
        let mut manifest = Manifest::new(Some(BUNDLE), Descriptor::empty(), vec![Descriptor::of(BUNDLE, &bundle)])
            .annotated("dev.sigstore.bundle.content", "dsse-envelope")
            .annotated(PREDICATE_TYPE, &self.predicate_type)
            .annotated(media_type::CREATED, format!("{created:.0}"));
        manifest.subject = Some(Descriptor::new(&subject.media_type, subject.digest, subject.size));
        Ok(Artifact::new(&manifest, vec![bundle.into()]))
    }
}

/// What a bundle has to be in order to count.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct Expected<'a> {
    /// Checks the signatures.
    pub cryptography: &'a dyn Cryptography,
    /// One of these keys has signed it.
    pub keys: &'a [PublicKey],
    /// It is about this manifest.
    pub subject: Digest,
    /// It has this predicate type.
    pub predicate_type: &'a str,
}

impl<'a> Expected<'a> {
    /// Expects a statement of `predicate_type` about `subject`, signed by one of `keys`.
    pub fn new(
        cryptography: &'a dyn Cryptography,
        keys: &'a [PublicKey],
        subject: Digest,
        predicate_type: &'a str,
    ) -> Self {
        Self { cryptography, keys, subject, predicate_type }
    }

    /// Returns the statement of a bundle and the key that signed it, or why the bundle does not count.
    pub fn open(&self, bundle: &[u8]) -> Result<(Statement, PublicKey), &'static str> {
        let bundle: Value = serde_json::from_slice(bundle).map_err(|_| "is no Sigstore bundle")?;
        let envelope = &bundle["dsseEnvelope"];
        let payload = decode(&envelope["payload"]).filter(|_| envelope["payloadType"] == PAYLOAD);
        let payload = payload.ok_or("holds no in-toto statement")?;
        let message = signed_bytes(&payload);
        let signatures = envelope["signatures"].as_array().into_iter().flatten().take(MAX_SIGNATURES);
        let key = signatures.filter_map(|it| decode(&it["sig"])).find_map(|it| self.signer(&message, &it));
        let key = key.ok_or(super::NO_KNOWN_SIGNER)?;
        let mut statement: Value = serde_json::from_slice(&payload).map_err(|_| "holds no in-toto statement")?;
        if !STATEMENTS.iter().any(|known| statement["_type"] == *known) {
            return Err("holds no in-toto statement");
        }
        if statement["predicateType"] != self.predicate_type {
            return Err("has another predicate type");
        }
        let hex = self.subject.hex();
        let subject = statement["subject"].as_array().into_iter().flatten().find(|it| it["digest"]["sha256"] == *hex);
        let name = subject.ok_or("is about another artifact")?["name"].as_str().map(str::to_owned);
        let predicate = statement["predicate"].take();
        Ok((Statement { name, ..Statement::new(self.subject, self.predicate_type, predicate) }, key.clone()))
    }

    pub(super) fn signer(&self, message: &[u8], signature: &[u8]) -> Option<&'a PublicKey> {
        self.keys.iter().find(|key| self.cryptography.verify(key, message, signature))
    }
}

fn decode(value: &Value) -> Option<Vec<u8>> {
    STANDARD.decode(value.as_str()?).ok()
}

/// Returns the pre-authentication encoding of DSSE, which is what the signature covers.
fn signed_bytes(payload: &[u8]) -> Vec<u8> {
    [format!("DSSEv1 {} {PAYLOAD} {} ", PAYLOAD.len(), payload.len()).as_bytes(), payload].concat()
}
