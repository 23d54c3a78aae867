//! The annotation of a hold: a manually promoted vector that overrules the source's (P52).
//!
//! If their vector is not the source's, `promote` and `retry` write `konfidence.cloud/overrules` on the promotion.
//! While the hold is active, drift creates nothing.

use konfidence_types::{VectorPromotion, annotation};
use kube::core::ResourceExt;
use serde::{Deserialize, Serialize};

/// Content of the annotation `konfidence.cloud/overrules`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overrule {
    /// The source's vector when the promotion was created.
    pub vector: String,
    /// The user who created the promotion.
    pub by: String,
}

impl Overrule {
    /// Reads the annotation of `promotion`, if it is present and parses.
    pub fn of(promotion: &VectorPromotion) -> Option<Self> {
        promotion.annotations().get(annotation::OVERRULES).and_then(|text| serde_json::from_str(text).ok())
    }

    /// Serializes the annotation.
    pub fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}
