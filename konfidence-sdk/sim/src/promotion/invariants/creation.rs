//! The invariant of creation (P13): one promotion for one drift, each newer than all before it.

use konfidence_sdk_core::promotion::controller_uid;
use konfidence_types::{VectorPromotion, annotation};
use kube::core::ResourceExt;

use crate::{Violation, violates};

/// What P13 compares of two promotions that controllers created for one config.
#[derive(Clone, Debug, Hash)]
pub struct Created {
    name: String,
    sequence: i64,
    /// Source, target and vector.
    drift: [String; 3],
    source_version: Option<(String, u64)>,
    /// Uid and generation of the config.
    config_version: Option<(String, u64)>,
}

impl Created {
    /// Extracts the compared fields.
    pub fn of(promotion: &VectorPromotion) -> Self {
        let spec = &promotion.spec;
        let generation = promotion.annotations().get(annotation::CONFIG_GENERATION).and_then(|text| text.parse().ok());
        Self {
            name: promotion.name_any(),
            sequence: spec.sequence,
            drift: [spec.source.to_string(), spec.target.to_string(), spec.vector.clone()],
            source_version: source_version(promotion),
            config_version: controller_uid(promotion).map(str::to_owned).zip(generation),
        }
    }

    /// Checks this creation against the previous one. `may_repeat` says whether anything has happened in between that
    /// justifies the same promotion again.
    pub fn check_after(&self, last: &Self, may_repeat: bool) -> Result<(), Violation> {
        let is_older = |new: &Option<(String, u64)>, old: &Option<(String, u64)>| {
            new.as_ref().zip(old.as_ref()).is_some_and(|(new, old)| new.0 == old.0 && new.1 < old.1)
        };
        let defect = if self.sequence <= last.sequence {
            "without a higher sequence"
        } else if is_older(&self.source_version, &last.source_version) {
            "for an older version of the source"
        } else if is_older(&self.config_version, &last.config_version) {
            "under an older generation of the config"
        } else if self.drift == last.drift && !may_repeat {
            "for the same drift"
        } else {
            return Ok(());
        };
        violates("P13", format!("{} is created after {} {defect}", self.name, last.name))
    }
}

/// Returns uid and version of the source that a promotion was created for. Only versions of one uid compare.
pub fn source_version(promotion: &VectorPromotion) -> Option<(String, u64)> {
    let (uid, version) = promotion.annotations().get(annotation::SOURCE_VERSION)?.rsplit_once('/')?;
    Some((uid.to_owned(), version.parse().ok()?))
}
