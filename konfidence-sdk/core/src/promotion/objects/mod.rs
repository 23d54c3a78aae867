//! Interpretation of single stored objects: the conditions, annotations and times that promotion reads and writes.
//!
//! Decisions, operations and explanations share these pure functions. Other writers can edit all of this data, so every
//! reader here defines what a malformed value means.

pub(super) mod attempt;
pub(super) mod clock_skew;
pub(super) mod dropped_fields;
pub(super) mod new_promotion;
pub(super) mod overrule;
pub(super) mod record;
pub(super) mod source_gate;
pub(super) mod state;
