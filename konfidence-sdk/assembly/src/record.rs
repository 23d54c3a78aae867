//! The record: what the controller stores in the annotation `konfidence.cloud/assembly` (A1).

use konfidence_sdk_core::registry::{Digest, Reference, canonical_json};
use konfidence_sdk_core::release::vector_version::Version;
use konfidence_types::{VectorTemplate, annotation};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{annotated, latest_vector};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    /// What was published when the reservation was made.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) published: Option<Published>,
    /// The last reservation. It stays after it is published, which saves a write (C3).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) reserved: Option<Reservation>,
    /// The value of `konfidence.cloud/assemble` that was last served.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) token: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Published {
    pub(super) content: Digest,
    pub(super) sign: String,
    /// Text, since a vector that another program published may have any version.
    pub(super) version: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Reservation {
    pub(super) content: Digest,
    pub(super) sign: String,
    pub(super) target: String,
    pub(super) version: Version,
}

impl Reservation {
    pub(super) fn is_for(&self, target: &Reference) -> bool {
        self.target.parse::<Reference>().is_ok_and(|own| own.repository() == target.repository())
    }
}

impl Record {
    /// Returns the record of a template: `None` if there is none, and an error if it does not parse.
    pub(super) fn stored(template: &VectorTemplate) -> Option<Result<Self, serde_json::Error>> {
        annotated(&template.metadata, annotation::ASSEMBLY).map(serde_json::from_str)
    }

    /// Returns the record of a template. One that does not parse is empty.
    pub(super) fn of(template: &VectorTemplate) -> Self {
        Self::stored(template).and_then(Result::ok).unwrap_or_default()
    }

    pub(super) fn encode(&self) -> String {
        String::from_utf8_lossy(&canonical_json(&json!(self))).into_owned()
    }

    /// Returns the part that describes `version` (A20).
    pub(super) fn describing(&self, version: &str) -> Option<Published> {
        let reserved = self.reserved.clone().map(|Reservation { content, sign, version, .. }| Published {
            content,
            sign,
            version: version.to_string(),
        });
        reserved.into_iter().chain(self.published.clone()).find(|part| part.version == version)
    }

    /// Returns the reservation, unless `template` has published its version or a greater one (A25).
    pub(super) fn open(&self, template: &VectorTemplate) -> Option<&Reservation> {
        ablate!(ResumesOvertaken => return self.reserved.as_ref().filter(|it| Some(it.version) != latest_version(template)));
        self.reserved.as_ref().filter(|reserved| Some(reserved.version) > latest_version(template))
    }

    /// Returns the greatest version in the record and in the status of `template` (A22).
    pub(super) fn floor(&self, template: &VectorTemplate) -> Option<Version> {
        let published = self.published.as_ref().and_then(|published| Version::parse(&published.version));
        published.max(self.reserved.as_ref().map(|reserved| reserved.version)).max(latest_version(template))
    }
}

fn latest_version(template: &VectorTemplate) -> Option<Version> {
    Version::parse(latest_vector(template)?.parse::<Reference>().ok()?.version()?)
}
