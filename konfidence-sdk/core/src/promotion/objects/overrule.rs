//! The annotation of a hold: a manually promoted vector that overrules the source's (P52).
//!
//! If their vector is not the source's, `promote` and `retry` write `konfidence.cloud/overrules` on the promotion.
//! While the hold is active, drift creates nothing.

use konfidence_types::{VectorPromotion, annotation};
use kube::core::ResourceExt;
use serde::{Deserialize, Serialize};

/// The content of the annotation `konfidence.cloud/overrules`, which puts a flow on hold.
///
/// A promotion gets this annotation when its vector deliberately differs from the source's vector, as in a rollback.
/// While the hold lasts, the controller does not promote the source's vector.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Overrule {
    /// The vector that is held back: the one that the source had when the promotion was created.
    pub vector: String,
    /// The user who created the promotion, or the text `its policy` for an automatic rollback.
    pub by: String,
}

impl Overrule {
    /// Reads the annotation `konfidence.cloud/overrules` of `promotion`. Returns `None` if it is missing or does not
    /// parse.
    pub fn of(promotion: &VectorPromotion) -> Option<Self> {
        promotion.annotations().get(annotation::OVERRULES).and_then(|text| serde_json::from_str(text).ok())
    }

    /// Returns the JSON text to store in the annotation `konfidence.cloud/overrules`.
    pub fn text(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}
