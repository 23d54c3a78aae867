//! Refusals of user operations. Each message names the object and the remedy.
//!
//! A refused operation has written nothing, except [`Refusal::NotStored`].

use std::fmt;

use jiff::Timestamp;
use konfidence_types::{Approval, PromotionState, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use kube::core::Resource;

use crate::kernel::{Classified, OperationError, RefusalClass};
use crate::promotion::objects::state::{Phase, conditions_of};
use crate::promotion::snapshot::missing::Missing;
use crate::store::{Key, ObjectRef, StoreError};

/// Error of a user operation.
///
/// ```
/// use konfidence_sdk::kernel::{Classified, RefusalClass};
/// use konfidence_sdk::{promotion::Refusal, store::Key};
///
/// let suspended = Refusal::Suspended { config: Key::new("bakery", "menu-to-dev") };
/// assert_eq!((suspended.class(), suspended.code()), (RefusalClass::Refused, "Suspended"));
/// ```
#[derive(Debug, thiserror::Error, strum::IntoStaticStr)]
#[non_exhaustive]
pub enum Refusal {
    /// The promotion does not exist.
    #[error("promotion {promotion} does not exist: check name and namespace; a finished one may have been cleaned up")]
    PromotionNotFound {
        /// The requested promotion.
        promotion: Key<VectorPromotion>,
    },
    /// The config does not exist.
    #[error("config {config} does not exist: create it, or check name and namespace")]
    ConfigNotFound {
        /// The requested config, or the one that the requested promotion names.
        config: Key<VectorPromotionConfig>,
    },
    /// The template does not exist.
    #[error("template {template} does not exist: create it, or check name and namespace")]
    TemplateNotFound {
        /// The requested template.
        template: Key<VectorTemplate>,
    },
    /// No Stage could carry the vector that was to be published.
    #[error(
        "the vector for template {template} is blank, has a control character or has more than 4096 characters: name \
         another, <repository>//<component>:<version>"
    )]
    InvalidVector {
        /// Key of the template.
        template: Key<VectorTemplate>,
    },
    /// A version alone stands for no vector, or for several.
    #[error("version {version} does not identify a vector of config {config}: {}", candidates(vectors))]
    AmbiguousVersion {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
        /// The version that was named.
        version: String,
        /// The vectors that it may stand for; empty if the flow has carried none yet.
        vectors: Vec<String>,
    },
    /// The user name is blank.
    #[error("no user is named for the operation on {object}: name one")]
    Anonymous {
        /// The promotion or the config, as `namespace/name`.
        object: String,
    },
    /// The vector is empty.
    #[error("no vector is named to be promoted by config {config}: name one, <repository>//<component>:<version>")]
    NoVector {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// The vector has a control character, which the schemas forbid because vectors reach terminals and headers.
    #[error(
        "the vector to be promoted by config {config} has a control character: name one without, \
         <repository>//<component>:<version>"
    )]
    ControlCharacter {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// The promotion has another vector than the approver named.
    #[error("promotion {promotion} is for another vector, {vector}: review that one, or choose another promotion")]
    OtherVector {
        /// Key of the promotion.
        promotion: Key<VectorPromotion>,
        /// The vector that it has.
        vector: String,
    },
    /// The promotion is being deleted.
    #[error("promotion {promotion} is being deleted: choose another one, or promote its vector again")]
    Deleting {
        /// Key of the promotion.
        promotion: Key<VectorPromotion>,
    },
    /// The config is being deleted.
    #[error("config {config} is being deleted: wait until it is gone, and create it again")]
    ConfigDeleting {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// A newer promotion took its place, which is final (P29).
    #[error("promotion {promotion} is superseded by {}: {}", by.as_deref().unwrap_or("a newer promotion"), SUPERSEDED)]
    Superseded {
        /// Key of the promotion.
        promotion: Key<VectorPromotion>,
        /// Its successor's name, if it is known.
        by: Option<String>,
    },
    /// The promotion has succeeded or failed, or its result is unknown.
    #[error("promotion {promotion} is already {state} ({reason}: {message}): {}", after(*state))]
    Finished {
        /// Key of the promotion.
        promotion: Key<VectorPromotion>,
        /// `Succeeded` or `Failed`.
        state: PromotionState,
        /// Reason of its condition `Succeeded`.
        reason: String,
        /// Message of its condition `Succeeded`.
        message: String,
    },
    /// The promotion starts without approval.
    #[error("promotion {promotion} needs no approval: it starts by itself when it is its turn")]
    ApprovalNotRequired {
        /// Key of the promotion.
        promotion: Key<VectorPromotion>,
    },
    /// The promotion is already approved, by any client.
    #[error("promotion {promotion} is already approved{}: it starts when it is its turn", granted(approval.as_ref()))]
    AlreadyApproved {
        /// Key of the promotion.
        promotion: Key<VectorPromotion>,
        /// Approver and time; `None` if the gate was opened without recording them.
        approval: Option<Approval>,
    },
    /// The promotion is being executed, which cannot be aborted (P28).
    #[error("promotion {promotion} is being executed: it finishes, or times out at {deadline}")]
    InProgress {
        /// Key of the promotion.
        promotion: Key<VectorPromotion>,
        /// The time at which it is retired, provided that its Stage accepts the fence.
        deadline: Timestamp,
    },
    /// The promotion has not ended, so it cannot be retried.
    #[error("promotion {promotion} is still {state}: let it end, or reject it first")]
    StillLive {
        /// Key of the promotion.
        promotion: Key<VectorPromotion>,
        /// The state that the API shows.
        state: PromotionState,
    },
    /// The promotion has succeeded, so it cannot be retried.
    #[error("promotion {promotion} has succeeded: to bring its vector back later, promote that vector")]
    AlreadySucceeded {
        /// Key of the promotion.
        promotion: Key<VectorPromotion>,
    },
    /// The promotion belongs to an earlier config of the same name (P12).
    #[error("promotion {promotion} belongs to an earlier config of the name {}: promote its vector with the current one", config.name())]
    ForeignPromotion {
        /// Key of the promotion.
        promotion: Key<VectorPromotion>,
        /// The config that has the name now.
        config: Key<VectorPromotionConfig>,
    },
    /// The config is suspended.
    #[error("config {config} is suspended: resume it first")]
    Suspended {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// The config has no number base yet (R12).
    #[error("config {config} has no sequence yet: the promotion controller sets it, check that it is running")]
    NotInitialised {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// All sequences are used up.
    #[error("nothing can be created for config {config}: {why}")]
    Exhausted {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
        /// The objects that hold the last sequence, and the remedy.
        why: String,
    },
    /// The target's record of the config does not parse, so the last executed sequence is unknown (P54).
    #[error("nothing can be created for config {config}: {missing}")]
    RecordUnreadable {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
        /// The location of the record.
        missing: Missing,
    },
    /// The source does not parse, so the vector to overrule is unknown.
    #[error("the source of config {config} cannot be read: {missing}")]
    SourceUnreadable {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
        /// The object that does not parse.
        missing: Missing,
    },
    /// The config has no active hold.
    #[error("nothing is held by config {config}: {why}; drift is followed without a release")]
    NothingHeld {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
        /// The reason why no hold is active.
        why: String,
    },
    /// The schema dropped a gating field of the config, so its value is unknown (P57).
    #[error("{field} of config {config} was set and is absent: install the CRDs of this release, and set it again")]
    FieldDropped {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
        /// `spec.suspend` or `spec.requireApproval`.
        field: &'static str,
    },
    /// The API server accepted the write but pruned a field that its schema lacks. This is the only refusal after a
    /// write, and its message says what remains of it. A created promotion is deleted again if the caller may delete
    /// it; one that remains keeps its gate through its annotation.
    #[error("the API server did not store {field} of {object}{}", remainder(object, field))]
    NotStored {
        /// The object that was written; without its uid if it has been deleted again.
        object: ObjectRef,
        /// Path of the first missing field.
        field: String,
    },
    /// An error of the store. A conflict means that the object changed during every attempt.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The config's annotation `require-source-active` is invalid (R70).
    #[error("nothing can be created for config {config}: {why}")]
    InvalidGate {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
        /// What is wrong with the annotation, and the remedy.
        why: String,
    },
    /// Konfidence assembles the template, and would replace a vector that is published by hand (A110).
    #[error(
        "template {template} is assembled by Konfidence: ask for a vector with `konfidence vector assemble`, or set its \
         annotation konfidence.cloud/mode to external"
    )]
    Assembled {
        /// Key of the template.
        template: Key<VectorTemplate>,
    },
    /// The flow does not meet the caller's precondition.
    #[error("config {config} has changed since you read it: look at it again before you decide")]
    Changed {
        /// Key of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// The Stage has no config, no earlier vector, or a suspended config.
    #[error("{stage} cannot be rolled back: {why}")]
    #[non_exhaustive]
    CannotRollBack {
        /// The Stage.
        stage: konfidence_types::TargetRef,
        /// The cause and the remedy.
        why: String,
    },
    /// The Stage has this vector already, and its rollout was aborted.
    #[error(
        "Stage {stage} has this vector already, and {abort}; to try it again, run `konfidence retry stage/{} -n {}`",
        stage.name(),
        stage.namespace()
    )]
    #[non_exhaustive]
    Aborted {
        /// Key of the Stage.
        stage: Key<konfidence_types::Stage>,
        /// The cause of the abort.
        abort: String,
    },
}

const SUPERSEDED: &str = "that is final; choose a newer one, or retry it to promote its vector again";

fn after(state: PromotionState) -> &'static str {
    if state == PromotionState::Succeeded {
        "nothing is left to decide"
    } else {
        "that is final; retry it to promote its vector again"
    }
}

/// Describes what remains of a write that lost `field`, and the remedy.
fn remainder(object: &ObjectRef, field: &str) -> String {
    let install = "install the CRDs of this release";
    if object.kind != VectorPromotion::kind(&()) {
        format!(": {install}, and try again")
    } else if field.starts_with("status") {
        format!(", but the rest of the approval or rejection is stored and in force: {install}, and check its state")
    } else if object.uid.is_empty() {
        format!(", so the promotion was deleted again: {install}, and try again")
    } else {
        format!(
            ", but the promotion exists, and it holds its config unless it has the source's vector: reject or delete \
             it, {install}, and try again"
        )
    }
}

fn granted(approval: Option<&Approval>) -> String {
    approval.map_or_else(String::new, |approval| format!(" by {} at {}", approval.approved_by, approval.approved_at.0))
}

fn candidates(vectors: &[String]) -> String {
    if vectors.is_empty() {
        "its flow has no vector yet, so name the whole one, <repository>//<component>:<version>".into()
    } else {
        format!("name one of {}", crate::internal::list(vectors, ", "))
    }
}

impl Classified for Refusal {
    fn class(&self) -> RefusalClass {
        match self {
            Self::Store(error) => error.class(),
            Self::PromotionNotFound { .. } | Self::ConfigNotFound { .. } | Self::TemplateNotFound { .. } => {
                RefusalClass::NotFound
            }
            Self::Anonymous { .. }
            | Self::NoVector { .. }
            | Self::ControlCharacter { .. }
            | Self::InvalidVector { .. }
            | Self::AmbiguousVersion { .. } => RefusalClass::BadRequest,
            _ => RefusalClass::Refused,
        }
    }

    fn code(&self) -> &'static str {
        self.store_error().map_or_else(|| self.into(), Classified::code)
    }

    fn store_error(&self) -> Option<&StoreError> {
        if let Self::Store(error) = self { Some(error) } else { None }
    }
}

impl OperationError for Refusal {
    fn not_stored(object: ObjectRef, field: String) -> Self {
        Self::NotStored { object, field }
    }
}

/// Returns the trimmed name of a user, or a refusal if it is blank.
pub(super) fn user_name<'a>(user: &'a str, object: &dyn fmt::Display) -> Result<&'a str, Refusal> {
    let user = user.trim();
    if user.is_empty() { Err(Refusal::Anonymous { object: object.to_string() }) } else { Ok(user) }
}

/// Returns the phase of a promotion, or a refusal if it can no longer be approved or rejected.
pub(super) fn undecided(promotion: &VectorPromotion) -> Result<Phase, Refusal> {
    let phase = Phase::of_promotion(promotion);
    match phase {
        Phase::Superseded => {
            let by = promotion.status.as_ref().and_then(|status| status.superseded_by.clone());
            Err(Refusal::Superseded { promotion: Key::of(promotion), by })
        }
        phase if phase.is_terminal() || phase == Phase::Unknown => {
            let succeeded =
                konfidence_types::condition(conditions_of(promotion), konfidence_types::condition_type::SUCCEEDED);
            Err(Refusal::Finished {
                promotion: Key::of(promotion),
                state: phase.state(),
                reason: succeeded.map_or_else(String::new, |succeeded| succeeded.reason.clone()),
                message: succeeded.map_or_else(String::new, |succeeded| succeeded.message.clone()),
            })
        }
        _ if promotion.metadata.deletion_timestamp.is_some() => {
            Err(Refusal::Deleting { promotion: Key::of(promotion) })
        }
        phase => Ok(phase),
    }
}
