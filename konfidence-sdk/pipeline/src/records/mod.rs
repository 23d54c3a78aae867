//! Signed records: what they state, and the requests that store and verify them.
//!
//! ```text
//!   prod: deployment ──► promotion ──► staging: deployment ──► promotion ──► dev: deployment ──► promotion
//!                            ├──► approval attestation
//!                            └──► scan reports
//! ```
//!
//! A statement follows from stored status alone, and signatures are deterministic, so storing a record twice gives one
//! record (K75).

mod request;
mod scan;

use jiff::Timestamp;
use konfidence_types::pipeline::{ApprovalState, HistoryEntry, NameRef, Preparation};
use kube::core::ResourceExt;
use serde_json::{Value, json};

pub(super) use request::{Found, Place, Request, Work};
pub(super) use scan::Report;

use konfidence_sdk_core::registry::{canonical_json, cosign};

/// Predicate type of a promotion record (K67).
pub const PROMOTION_RECORD: &str = "https://kokumi.dev/attestations/promotion/v1";
/// Predicate type of a deployment record (K68).
pub const DEPLOYMENT_RECORD: &str = "https://kokumi.dev/attestations/deployment/v1";
/// Predicate type of an approval attestation (K69).
pub const APPROVAL_RECORD: &str = "https://kokumi.dev/attestations/approval/v1";

/// A record that a status names, and what it has to state in order to verify (K76).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Claim {
    pub(super) record: String,
    pub(super) predicate_type: &'static str,
    /// Texts of the predicate, by their JSON pointers.
    pub(super) states: Vec<(&'static str, String)>,
}

impl Claim {
    pub(super) fn signature(record: &str) -> Self {
        Self { record: record.to_owned(), predicate_type: cosign::SIGNATURE, states: Vec::new() }
    }

    /// `order` is `namespace/name`, here and below.
    pub(super) fn promotion(record: &str, order: &str, entry: &HistoryEntry) -> Self {
        let states = vec![
            ("/order", order.to_owned()),
            ("/preparation/name", entry.preparation_name.clone()),
            ("/preparation/digest", entry.digest.clone()),
            ("/productRevision", entry.product_revision.clone()),
        ];
        Self { record: record.to_owned(), predicate_type: PROMOTION_RECORD, states }
    }

    pub(super) fn deployment(record: &str, order: &str, entry: &HistoryEntry) -> Self {
        let mut claim = Self { predicate_type: DEPLOYMENT_RECORD, ..Self::promotion(record, order, entry) };
        let healthy = entry.healthy_time.as_ref().map(|time| time.0.to_string());
        claim.states.push(("/healthyTime", healthy.unwrap_or_default()));
        claim
    }

    pub(super) fn approval(record: &str, preparation: &Preparation) -> Self {
        let states = vec![("/preparation/uid", preparation.uid().unwrap_or_default()), ("/result", "Approved".into())];
        Self { record: record.to_owned(), predicate_type: APPROVAL_RECORD, states }
    }
}

/// An artifact that records are about.
#[derive(Clone, Copy)]
pub(super) struct Subject<'a> {
    oci_ref: &'a str,
    digest: &'a str,
    registry_ref: Option<&'a NameRef>,
}

impl<'a> From<&'a HistoryEntry> for Subject<'a> {
    fn from(entry: &'a HistoryEntry) -> Self {
        Self { oci_ref: &entry.oci_ref, digest: &entry.digest, registry_ref: entry.registry_ref.as_ref() }
    }
}

impl<'a> From<&'a Preparation> for Subject<'a> {
    fn from(preparation: &'a Preparation) -> Self {
        let artifact = &preparation.spec.artifact;
        Self { oci_ref: &artifact.oci_ref, digest: &artifact.digest, registry_ref: artifact.registry_ref.as_ref() }
    }
}

impl<'a> Subject<'a> {
    /// Returns `oci://` and the repository.
    pub(super) fn url(self) -> &'a str {
        self.oci_ref.split_once('@').map_or(self.oci_ref, |(url, _)| url)
    }

    pub(super) fn request(self, work: Work) -> Request {
        let registries = self.registry_ref.iter().map(|registry| registry.name.clone()).collect();
        Request { place: Place { location: self.url().to_owned(), registries }, subject: self.digest.to_owned(), work }
    }

    /// Returns the text of a statement about the artifact (K66).
    pub(super) fn statement(self, predicate_type: &str, mut predicate: Value) -> String {
        drop_nulls(&mut predicate);
        let subject = json!({"name": self.oci_ref, "digest": {"sha256": self.digest.trim_start_matches("sha256:")}});
        let statement = json!({
            "_type": "https://in-toto.io/Statement/v1",
            "subject": [subject],
            "predicateType": predicate_type,
            "predicate": predicate,
        });
        String::from_utf8_lossy(&canonical_json(&statement)).into_owned()
    }
}

/// Leaves out the members that do not apply (K66).
fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(members) => {
            members.retain(|_, member| !member.is_null());
            members.values_mut().for_each(drop_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}

/// Returns how a predicate names the Preparation of an entry.
pub(super) fn preparation_of(entry: &HistoryEntry) -> Value {
    json!({"name": entry.preparation_name, "digest": entry.digest})
}

/// Returns the request that stores the deployment record of `entry`, if that is outstanding (K68, K77).
pub(super) fn deployment(order: &str, entry: &HistoryEntry) -> Option<Request> {
    let healthy = entry.healthy_time.as_ref().filter(|_| entry.deployment_record.is_none())?;
    let promotion = entry.promotion_record.as_ref()?;
    let targets = entry.healthy_clusters.iter();
    let targets =
        targets.map(|it| json!({"cluster": it.cluster, "server": it.server, "namespace": entry.target_namespace}));
    let predicate = json!({
        "order": order,
        "preparation": preparation_of(entry),
        "productRevision": entry.product_revision,
        "promotion": promotion,
        "healthyTime": healthy,
        "targets": targets.collect::<Value>(),
    });
    let subject = Subject::from(entry);
    // Without this claim the controller would sign whatever a forged history says.
    let completes = Some(Claim::promotion(promotion, order, entry));
    let statement = subject.statement(DEPLOYMENT_RECORD, predicate);
    Some(subject.request(Work::Store { statement, created: healthy.0, completes }))
}

/// Returns the request that stores the attestation of votes that were sealed at `sealed` (K69).
pub(super) fn approval(preparation: &Preparation, state: &ApprovalState, sealed: Timestamp) -> Request {
    let namespace = preparation.namespace().unwrap_or_default();
    let predicate = json!({
        "order": format!("{namespace}/{}", preparation.spec.order_name),
        "preparation": {"namespace": namespace, "name": preparation.name_any(), "uid": preparation.uid()},
        "policy": preparation.spec.promotion.approvals,
        "result": "Approved",
        "sealedTime": sealed,
        "submissions": state.votes,
    });
    let subject = Subject::from(preparation);
    let statement = subject.statement(APPROVAL_RECORD, predicate);
    subject.request(Work::Store { statement, created: sealed, completes: None })
}

/// Returns the records of the artifact `digest` that these statuses name (K74).
pub(super) fn named<'a>(
    digest: &str,
    preparations: impl IntoIterator<Item = &'a Preparation>,
    history: &[HistoryEntry],
) -> Vec<String> {
    let mut records = Vec::new();
    let preparations = preparations.into_iter().filter(|it| it.spec.artifact.digest == digest);
    for status in preparations.filter_map(|it| it.status.as_ref()) {
        records.extend(status.attestations.iter().map(|it| it.digest.clone()));
        records.extend(status.approval.iter().filter_map(|it| Some(it.attestation.as_ref()?.digest.clone())));
        records.extend(status.promotion_record.clone());
    }
    for entry in history.iter().filter(|entry| entry.digest == digest) {
        records.extend(entry.promotion_record.iter().chain(&entry.deployment_record).cloned());
    }
    records.sort();
    records.dedup();
    records
}
