//! Conditions as Kubernetes defines them, and the condition types of Konfidence.

pub use k8s_openapi::apimachinery::pkg::apis::meta::v1::{Condition, Time};

/// Condition types that Konfidence writes on the kinds of this crate.
pub mod condition_type {
    /// Config: the references resolve. Landscape, Stage, `VectorTemplate`: the object is in the state that its spec asks for.
    pub const READY: &str = "Ready";
    /// Promotion: the approval gate. Absent where no approval is required (P17).
    pub const APPROVED: &str = "Approved";
    /// Promotion: the result. Absent until the promotion is started, blocked or ended.
    pub const SUCCEEDED: &str = "Succeeded";
    /// Landscape: the managed namespace exists and is ours.
    pub const NAMESPACE_READY: &str = "NamespaceReady";
    /// Stage: whether its users are served, by the vector that was activated last, not the one that is wanted.
    pub const SERVING: &str = "Serving";
    /// Several kinds, only `True`: work is pending that `Ready` does not show. Helm and Flux wait.
    pub const RECONCILING: &str = "Reconciling";
    /// Several kinds, only `True`: a user has to correct something. Helm and Flux report a failure.
    pub const STALLED: &str = "Stalled";
}

/// Returns the condition of a type. Conditions are a list-map by type, so there is at most one.
///
/// ```
/// use konfidence_types::{VectorPromotionStatus, condition, condition_type};
///
/// let status = VectorPromotionStatus::default();
/// assert!(condition(&status.conditions, condition_type::SUCCEEDED).is_none());
/// ```
pub fn condition<'a>(conditions: &'a [Condition], type_: &str) -> Option<&'a Condition> {
    conditions.iter().find(|condition| condition.type_ == type_)
}

/// The conditions of an object of delivery or of a pipeline.
pub trait Conditions {
    /// Returns all conditions.
    fn conditions(&self) -> &[Condition];

    /// Returns the condition of a type.
    fn condition(&self, type_: &str) -> Option<&Condition> {
        condition(self.conditions(), type_)
    }

    /// Returns whether the condition of a type is `True`.
    fn is(&self, type_: &str) -> bool {
        self.condition(type_).is_some_and(|condition| condition.status == "True")
    }

    /// Returns whether `Ready` is `True`.
    fn is_ready(&self) -> bool {
        self.is(condition_type::READY)
    }
}

/// Implements [`Conditions`] for kinds that have `status.conditions`.
macro_rules! conditions {
    ($($kind:ty),+) => {$(
        impl $crate::Conditions for $kind {
            fn conditions(&self) -> &[$crate::Condition] {
                self.status.as_ref().map_or(&[], |status| &status.conditions)
            }
        }
    )+};
}

pub(crate) use conditions;
