//! The history of a stage, the verification of its records, and their chain back to the first stage (K77).

use std::collections::BTreeSet;
use std::fmt;

use jiff::Timestamp;
use konfidence_sdk_core::registry::cosign::VerifyError;
use konfidence_sdk_core::registry::{Cryptography, KeyError, Location, PublicKey, Registry, Repository};
use konfidence_sdk_core::store::Key;
use konfidence_types::pipeline::{HistoryEntry, Kitchen, Order};
use serde::Serialize;
use serde_json::Value;

use super::{Refusal, stage_of};
use crate::access::repository;
use crate::records::{APPROVAL_RECORD, Claim, DEPLOYMENT_RECORD, PROMOTION_RECORD};
use crate::{ViewStore, keys};

/// The deployments of a stage.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct History {
    /// Namespace of the Order.
    pub namespace: String,
    /// Name of the Order.
    pub order: String,
    /// Newest first.
    pub entries: Vec<Deployment>,
    /// After [`Verifier::chain`]: the records behind the deployed entry, each followed by those that it names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub chain: Vec<Link>,
}

/// An entry of a history.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Deployment {
    /// The entry as the Serving has it.
    #[serde(flatten)]
    pub entry: HistoryEntry,
    /// After [`Verifier::verify`]: the state of its promotion record.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub promotion: Option<RecordCheck>,
    /// After [`Verifier::verify`]: the state of its deployment record, if it has been healthy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deployment: Option<RecordCheck>,
}

/// The result of verifying a record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RecordCheck {
    /// Whether it verifies.
    pub state: RecordState,
    /// Why it does not, as the rest of a sentence about it: `is not signed by a known key`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
}

/// Whether a record verifies (K76).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::Display)]
#[non_exhaustive]
pub enum RecordState {
    /// A known key signed it, and it states what it has to.
    Verified,
    /// It is not written yet, or the registry does not have it.
    Missing,
    /// It exists and does not verify.
    Invalid,
}

/// The kinds of records in a chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, strum::Display)]
#[non_exhaustive]
pub enum RecordKind {
    /// A stage ran a Preparation healthily.
    Deployment,
    /// A Preparation passed the gates of its stage.
    Promotion,
    /// The votes on a Preparation were sealed.
    Approval,
}

/// One record of a chain.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct Link {
    /// The number of records between it and the beginning of the chain.
    pub depth: usize,
    /// What it states.
    pub kind: RecordKind,
    /// `namespace/name` of its Order.
    pub order: String,
    /// Name of its Preparation.
    pub preparation: String,
    /// The artifact that it is about.
    pub oci_ref: String,
    /// Its digest.
    pub record: String,
    /// The time that it states, if it verifies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<Timestamp>,
    /// Whether it verifies. The chain does not continue behind one that does not.
    pub check: RecordCheck,
}

/// Returns the history of a stage, without reading a registry.
///
/// # Errors
/// A [`Refusal`] if the Order or its Serving does not exist.
pub async fn history<S: ViewStore + ?Sized>(store: &S, order: &Key<Order>) -> Result<History, Refusal> {
    let (_, serving) = stage_of(store, order).await?;
    let entries =
        serving.history().iter().map(|it| Deployment { entry: it.clone(), promotion: None, deployment: None });
    let (namespace, order) = (order.namespace().to_owned(), order.name().to_owned());
    Ok(History { namespace, order, entries: entries.collect(), chain: Vec::new() })
}

/// Returns the keys that verify records: the Kitchen's own and its trusted ones (K111).
///
/// # Errors
/// If one is unusable, or there is none.
pub fn kitchen_keys(cryptography: &dyn Cryptography, kitchen: &Kitchen) -> Result<Vec<PublicKey>, KeyError> {
    let mut all = keys::trusted(cryptography, kitchen).map_err(KeyError::new)?;
    if let Some(own) = kitchen.status.as_ref().and_then(|status| status.signing.as_ref()) {
        all.extend(cryptography.public_keys(own.public_key.as_bytes())?);
    }
    if all.is_empty() { Err(KeyError::new("the Kitchen has no public key yet")) } else { Ok(all) }
}

/// A reader of records, with the caller's credentials and keys.
#[derive(Clone, Copy)]
pub struct Verifier<'a> {
    registry: &'a dyn Registry,
    cryptography: &'a dyn Cryptography,
    keys: &'a [PublicKey],
    locate: &'a (dyn Fn(&Repository) -> Location + Sync),
}

impl fmt::Debug for Verifier<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Verifier").field("keys", &self.keys.len()).finish_non_exhaustive()
    }
}

/// A record of a chain that has yet to be read.
#[derive(Clone)]
struct Named {
    link: Link,
    digest: String,
    revision: String,
    healthy_time: Option<String>,
}

impl<'a> Verifier<'a> {
    /// Returns a verifier that accepts `keys`. `locate` gives the access to a repository.
    pub fn new(
        registry: &'a dyn Registry,
        cryptography: &'a dyn Cryptography,
        keys: &'a [PublicKey],
        locate: &'a (dyn Fn(&Repository) -> Location + Sync),
    ) -> Self {
        Self { registry, cryptography, keys, locate }
    }

    /// Verifies the records of every entry.
    ///
    /// # Errors
    /// [`Refusal::Registry`] if a registry does not answer, or refuses the caller.
    pub async fn verify(&self, history: &mut History) -> Result<(), Refusal> {
        let order = format!("{}/{}", history.namespace, history.order);
        let unwritten = || RecordCheck { state: RecordState::Missing, message: "is not written yet".into() };
        for Deployment { entry, promotion, deployment } in &mut history.entries {
            *promotion = Some(match &entry.promotion_record {
                Some(record) => {
                    self.read(&Claim::promotion(record, &order, entry), &entry.oci_ref, &entry.digest).await?.0
                }
                None => unwritten(),
            });
            *deployment = match &entry.deployment_record {
                Some(record) => {
                    Some(self.read(&Claim::deployment(record, &order, entry), &entry.oci_ref, &entry.digest).await?.0)
                }
                None => entry.healthy_time.as_ref().map(|_| unwritten()),
            };
        }
        Ok(())
    }

    /// Walks from the records of the deployed entry to the first stage. After the first, the records alone lead on.
    ///
    /// # Errors
    /// As [`verify`](Self::verify).
    pub async fn chain(&self, history: &mut History) -> Result<(), Refusal> {
        let deployed = history.entries.iter().map(|it| &it.entry).find(|entry| entry.promotion_record.is_some());
        let order = format!("{}/{}", history.namespace, history.order);
        let mut unread: Vec<_> = deployed.and_then(|entry| Named::first(order, entry)).into_iter().collect();
        let mut expanded = BTreeSet::new();
        history.chain.clear();
        while let Some(named) = unread.pop() {
            let (check, predicate) = self.read(&named.claim(), &named.link.oci_ref, &named.digest).await?;
            // Stages may join again after a fork; what lies behind their common stage is listed once.
            if check.state == RecordState::Verified && expanded.insert(named.link.record.clone()) {
                unread.extend(named.behind(&predicate).into_iter().rev());
            }
            let time =
                ["healthyTime", "time", "sealedTime"].iter().find_map(|field| predicate[field].as_str()?.parse().ok());
            history.chain.push(Link { time, check, ..named.link });
        }
        Ok(())
    }

    async fn read(&self, claim: &Claim, oci_ref: &str, digest: &str) -> Result<(RecordCheck, Value), Refusal> {
        let read = match repository(oci_ref).map(|repository| (self.locate)(&repository)) {
            Ok(at) => claim.verify((self.registry, self.cryptography), self.keys, &at, digest).await,
            Err(_) => Err(VerifyError::Invalid("is in no valid repository".into())),
        };
        let (state, message, predicate) = match read {
            Ok(predicate) => (RecordState::Verified, String::new(), predicate),
            Err(VerifyError::Missing) => (RecordState::Missing, "is not in the registry".into(), Value::Null),
            Err(VerifyError::Invalid(why)) => (RecordState::Invalid, why, Value::Null),
            Err(VerifyError::Registry(failure)) => return Err(Refusal::Registry(Box::new(failure))),
            Err(other) => (RecordState::Invalid, other.to_string(), Value::Null),
        };
        Ok((RecordCheck { state, message }, predicate))
    }
}

impl Named {
    fn first(order: String, entry: &HistoryEntry) -> Option<Self> {
        let deployment = entry.deployment_record.clone().map(|record| (RecordKind::Deployment, record));
        let (kind, record) = deployment.or_else(|| Some((RecordKind::Promotion, entry.promotion_record.clone()?)))?;
        let (preparation, oci_ref) = (entry.preparation_name.clone(), entry.oci_ref.clone());
        let check = RecordCheck { state: RecordState::Missing, message: String::new() };
        Some(Self {
            link: Link { depth: 0, kind, order, preparation, oci_ref, record, time: None, check },
            digest: entry.digest.clone(),
            revision: entry.product_revision.clone(),
            healthy_time: entry.healthy_time.as_ref().map(|time| time.0.to_string()),
        })
    }

    fn claim(&self) -> Claim {
        let mut states =
            vec![("/order", self.link.order.clone()), ("/preparation/name", self.link.preparation.clone())];
        let revision = ("/productRevision", self.revision.clone());
        let predicate_type = match self.link.kind {
            RecordKind::Approval => APPROVAL_RECORD,
            RecordKind::Promotion => {
                states.push(revision);
                PROMOTION_RECORD
            }
            RecordKind::Deployment => {
                states.extend([revision, ("/healthyTime", self.healthy_time.clone().unwrap_or_default())]);
                DEPLOYMENT_RECORD
            }
        };
        Claim { record: self.link.record.clone(), predicate_type, states }
    }

    /// Returns the records that the verified `predicate` of this one names.
    fn behind(&self, predicate: &Value) -> Vec<Self> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let own = |kind, record: &Value| {
            let link =
                Link { depth: self.link.depth + 1, kind, record: record.as_str()?.to_owned(), ..self.link.clone() };
            Some(Self { link, ..self.clone() })
        };
        let after = predicate["gates"]["after"].as_array().map_or(&[][..], Vec::as_slice);
        let upstream = after.iter().filter_map(|after| {
            let deployment = &after["deployment"];
            let mut named = own(RecordKind::Deployment, &deployment["record"])?;
            (named.link.order, named.link.oci_ref) = (text(&after["order"]), text(&deployment["ociRef"]));
            named.link.preparation = text(&deployment["preparation"]["name"]);
            (named.digest, named.healthy_time) =
                (text(&deployment["preparation"]["digest"]), Some(text(&deployment["healthyTime"])));
            Some(named)
        });
        // After a rollback, every item names the same earlier promotion.
        let earlier = after.iter().find_map(|after| own(RecordKind::Promotion, &after["promotion"]));
        let completed = own(RecordKind::Promotion, &predicate["promotion"]);
        let approval = own(RecordKind::Approval, &predicate["gates"]["approvals"]["attestation"]);
        completed.into_iter().chain(approval).chain(earlier).chain(upstream).collect()
    }
}
