//! Requests to a registry as data, and the one place that carries them out.

use jiff::Timestamp;
use konfidence_sdk_core::kernel::private::UNKNOWN_KEY;
use konfidence_sdk_core::registry::cosign::{self, Expected, Statement, VerifyError};
use konfidence_sdk_core::registry::{Cryptography, Digest, Location, PublicKey, Registry, RegistryExt};
use konfidence_types::pipeline::{EvidenceReason, Severity};
use serde_json::Value;

use super::{Claim, Report, scan};
use crate::Ports;
use crate::access::Denied;
use crate::gates::{Cause, Gate};
use crate::keys::Keys;

/// A repository, and the names of the Registries through which it may be reached (K89).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Place {
    pub(crate) location: String,
    pub(crate) registries: Vec<String>,
}

/// Something to read or store about one artifact or image. Repeating it changes nothing.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Request {
    pub(crate) place: Place,
    /// Digest of the artifact or image.
    pub(crate) subject: String,
    pub(crate) work: Work,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Work {
    /// Reads the artifact's manifest.
    Find,
    Verify(Claim),
    /// Finds the latest scan report, and its findings of `severity` or above.
    Scan {
        severity: Severity,
        ignore_unfixed: bool,
    },
    /// Signs and stores a statement, provided that the record which it `completes` verifies.
    Store {
        statement: String,
        created: Timestamp,
        completes: Option<Claim>,
    },
}

/// The result of a request that succeeded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Found {
    /// The artifact or record with this digest is in the registry, and counts.
    Digest(String),
    Report(Option<Report>),
}

impl Found {
    pub(crate) fn digest(self) -> Option<String> {
        if let Self::Digest(digest) = self { Some(digest) } else { None }
    }
}

impl Claim {
    /// Reads the record about `subject`, and returns its predicate if it verifies (K76).
    pub(crate) async fn verify(
        &self,
        (registry, cryptography): (&dyn Registry, &dyn Cryptography),
        keys: &[PublicKey],
        at: &Location,
        subject: &str,
    ) -> Result<Value, VerifyError> {
        let expected = Expected::new(cryptography, keys, digest(subject)?, self.predicate_type);
        let predicate = cosign::read(registry, at, digest(&self.record)?, &expected).await?.statement.predicate;
        let differs =
            |(pointer, text): &&(&str, String)| predicate.pointer(pointer).and_then(Value::as_str) != Some(text);
        match self.states.iter().find(differs) {
            Some((pointer, _)) => {
                Err(VerifyError::Invalid(format!("states another {}", pointer[1..].replace('/', "."))))
            }
            None => Ok(predicate),
        }
    }
}

fn digest(text: &str) -> Result<Digest, VerifyError> {
    text.parse().map_err(|_| VerifyError::Invalid("is not named by a digest".into()))
}

impl Request {
    /// Carries the request out. `others` are the artifact's other records, which a store lists again (K74).
    ///
    /// The message of the error continues a sentence about the record.
    pub(crate) async fn send(
        &self,
        ports: &Ports,
        keys: &Keys,
        at: &Location,
        others: &[String],
    ) -> Result<Found, Gate> {
        let (registry, cryptography) = (&*ports.registry, &*ports.cryptography);
        let verify =
            async |claim: &Claim| claim.verify((registry, cryptography), &keys.verifiers, at, &self.subject).await;
        let subject = digest(&self.subject).map_err(unread)?;
        match &self.work {
            Work::Find => {
                registry.read_manifest(at, &subject.into()).await.map_err(|failure| unread(failure.into()))?;
                Ok(Found::Digest(self.subject.clone()))
            }
            Work::Verify(claim) => verify(claim).await.map(|_| Found::Digest(claim.record.clone())).map_err(unread),
            Work::Scan { severity, ignore_unfixed } => {
                let expected = Expected::new(cryptography, &keys.verifiers, subject, scan::PREDICATE_TYPE);
                let reports =
                    cosign::list(registry, at, &expected).await.map_err(|it| unread(VerifyError::Registry(it)))?;
                Ok(Found::Report(scan::latest(&reports, *severity, *ignore_unfixed)))
            }
            Work::Store { statement, created, completes } => {
                if let Some(claim) = completes {
                    verify(claim)
                        .await
                        .map_err(|error| unread(error).about("is not stored, as its promotion record"))?;
                }
                let unstored = |failure| trouble("cannot be stored", &failure);
                let (manifest, _) = registry.read_manifest(at, &subject.into()).await.map_err(unstored)?;
                let record =
                    parse(statement, subject).sign(cryptography, &keys.signer, &manifest.descriptor(), *created);
                let record = record.map_err(|it| {
                    Gate::closed(EvidenceReason::SigningKeyNotReady, format!("cannot be signed: {it}"))
                })?;
                let others: Vec<Digest> = others.iter().filter_map(|other| other.parse().ok()).collect();
                cosign::attach(registry, at, &record, &others).await.map_err(unstored)?;
                Ok(Found::Digest(record.digest().to_string()))
            }
        }
    }
}

fn parse(text: &str, subject: Digest) -> Statement {
    let statement: Value = serde_json::from_str(text).unwrap_or_default();
    let text = |pointer| statement.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
    Statement::new(subject, text("/predicateType"), statement["predicate"].clone()).named(text("/subject/0/name"))
}

fn unread(error: VerifyError) -> Gate {
    match error {
        VerifyError::Missing => Gate::closed(EvidenceReason::SignatureMissing, "is not in the registry"),
        VerifyError::Invalid(why) => {
            let cause = UNKNOWN_KEY.contains(&&*why).then_some(Cause::UnknownKey);
            Gate { cause, ..Gate::closed(EvidenceReason::SignatureInvalid, why) }
        }
        VerifyError::Registry(failure) => trouble("cannot be read", &failure),
        other => Gate::closed(EvidenceReason::SignatureInvalid, other.to_string()),
    }
}

fn trouble(what: &str, failure: &konfidence_sdk_core::registry::Failure) -> Gate {
    match Denied::of(failure) {
        Some(denied) => Gate::closed(denied.reason, format!("{what}: {}", denied.message)),
        None => Gate::unknown(EvidenceReason::SignatureMissing, format!("{what}, which is retried: {failure}")),
    }
}
