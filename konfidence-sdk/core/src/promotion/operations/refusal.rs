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

/// The error of a user operation such as `approve`, `promote` or `roll_back`.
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
        /// The config that was requested, or the config that the requested promotion refers to.
        config: Key<VectorPromotionConfig>,
    },
    /// The template does not exist.
    #[error("template {template} does not exist: create it, or check name and namespace")]
    TemplateNotFound {
        /// The requested template.
        template: Key<VectorTemplate>,
    },
    /// The vector that should become a template's latest vector is blank, contains a control character, or is longer
    /// than 4,096 characters.
    #[error(
        "the vector for template {template} is blank, has a control character or has more than 4096 characters: name \
         another, <repository>//<component>:<version>"
    )]
    InvalidVector {
        /// The namespace and name of the template.
        template: Key<VectorTemplate>,
    },
    /// The user gave a bare version such as `1.2.0`, and it matches no vector or several vectors of the flow.
    #[error("version {version} does not identify a vector of config {config}: {}", candidates(vectors))]
    AmbiguousVersion {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
        /// The bare version that the user gave.
        version: String,
        /// The full vectors that the version could refer to. The list is empty if the flow has not had any vector yet.
        vectors: Vec<String>,
    },
    /// The name of the user who performs the operation is blank.
    #[error("no user is named for the operation on {object}: name one")]
    Anonymous {
        /// The object of the operation, such as a promotion or a config in the form `namespace/name`.
        object: String,
    },
    /// The vector to promote is an empty string.
    #[error("no vector is named to be promoted by config {config}: name one, <repository>//<component>:<version>")]
    NoVector {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// The vector to promote contains a control character. The CRDs forbid those, because vectors are printed in
    /// terminals and sent in HTTP headers.
    #[error(
        "the vector to be promoted by config {config} has a control character: name one without, \
         <repository>//<component>:<version>"
    )]
    ControlCharacter {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// The promotion's vector is not the one that the approver reviewed.
    #[error("promotion {promotion} is for another vector, {vector}: review that one, or choose another promotion")]
    OtherVector {
        /// The namespace and name of the promotion.
        promotion: Key<VectorPromotion>,
        /// The vector that the promotion actually has.
        vector: String,
    },
    /// The promotion is being deleted.
    #[error("promotion {promotion} is being deleted: choose another one, or promote its vector again")]
    Deleting {
        /// The namespace and name of the promotion.
        promotion: Key<VectorPromotion>,
    },
    /// The config is being deleted.
    #[error("config {config} is being deleted: wait until it is gone, and create it again")]
    ConfigDeleting {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// The promotion was superseded, so it can no longer be approved or rejected.
    #[error("promotion {promotion} is superseded by {}: {}", by.as_deref().unwrap_or("a newer promotion"), SUPERSEDED)]
    Superseded {
        /// The namespace and name of the promotion.
        promotion: Key<VectorPromotion>,
        /// The name of the promotion that superseded this one, if it is known.
        by: Option<String>,
    },
    /// The promotion can no longer be approved or rejected, because it has succeeded or failed, or its result is
    /// unknown.
    #[error("promotion {promotion} is already {state} ({reason}: {message}): {}", after(*state))]
    Finished {
        /// The namespace and name of the promotion.
        promotion: Key<VectorPromotion>,
        /// The state in which the promotion ended: `Succeeded` or `Failed`.
        state: PromotionState,
        /// The reason of the promotion's `Succeeded` condition.
        reason: String,
        /// The message of the promotion's `Succeeded` condition.
        message: String,
    },
    /// The promotion cannot be approved, because it needs no approval.
    #[error("promotion {promotion} needs no approval: it starts by itself when it is its turn; {SOONER}")]
    ApprovalNotRequired {
        /// The namespace and name of the promotion.
        promotion: Key<VectorPromotion>,
    },
    /// The promotion has already been approved, through this SDK or by another client.
    #[error("promotion {promotion} is already approved{}: it starts when it is its turn; {SOONER}", granted(approval.as_ref()))]
    AlreadyApproved {
        /// The namespace and name of the promotion.
        promotion: Key<VectorPromotion>,
        /// Who approved the promotion, and when. `None` if a client set the `Approved` condition without recording
        /// that.
        approval: Option<Approval>,
    },
    /// The promotion is already in progress, so it can no longer be rejected.
    #[error("promotion {promotion} is being executed: it finishes, or times out at {deadline}")]
    InProgress {
        /// The namespace and name of the promotion.
        promotion: Key<VectorPromotion>,
        /// The time at which the promotion times out if it has not finished. The controller has to annotate the target
        /// Stage first, so the timeout is delayed for as long as that write fails.
        deadline: Timestamp,
    },
    /// The promotion has not ended, so it cannot be retried.
    #[error("promotion {promotion} is still {state}: let it end, or reject it first")]
    StillLive {
        /// The namespace and name of the promotion.
        promotion: Key<VectorPromotion>,
        /// The promotion's current state, such as `Waiting`.
        state: PromotionState,
    },
    /// The promotion has succeeded, so it cannot be retried.
    #[error("promotion {promotion} has succeeded: to bring its vector back later, promote that vector")]
    AlreadySucceeded {
        /// The namespace and name of the promotion.
        promotion: Key<VectorPromotion>,
    },
    /// The promotion belongs to a config that was deleted and has since been re-created with the same name.
    #[error("promotion {promotion} belongs to an earlier config of the name {}: promote its vector with the current one", config.name())]
    ForeignPromotion {
        /// The namespace and name of the promotion.
        promotion: Key<VectorPromotion>,
        /// The current config, which has the same name as the deleted one.
        config: Key<VectorPromotionConfig>,
    },
    /// The config is suspended.
    #[error("config {config} is suspended: resume it first")]
    Suspended {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// The config has no `status.sequence` yet, so a new promotion cannot be numbered. The promotion controller sets
    /// that field when it first reconciles the config.
    #[error("config {config} has no sequence yet: the promotion controller sets it, check that it is running")]
    NotInitialised {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// The config has reached the highest possible sequence number, so no further promotion can be created.
    #[error("nothing can be created for config {config}: {why}")]
    Exhausted {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
        /// A message that names the objects which use the highest sequence number, and explains how to free it.
        why: String,
    },
    /// The config's entry in the target Stage's annotation `konfidence.cloud/promotions` does not parse, so the
    /// sequence number of the last promotion to that Stage is unknown.
    #[error("nothing can be created for config {config}: {missing}")]
    RecordUnreadable {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
        /// The Stage and the entry of its annotation that does not parse.
        missing: Missing,
    },
    /// The config's source (a template or a Stage) does not parse. A manual promotion needs the source's current
    /// vector, to put the flow on hold so that this vector does not replace the manually promoted one.
    #[error("the source of config {config} cannot be read: {missing}")]
    SourceUnreadable {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
        /// The object that does not parse.
        missing: Missing,
    },
    /// The config's source is a template that asks for signatures, and nothing has verified its vector.
    #[error("config {config} promotes no new vector: {missing}")]
    SourceUnverified {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
        /// The template.
        missing: Missing,
    },
    /// The config is not on hold, so there is no hold to release.
    #[error("nothing is held by config {config}: {why}; drift is followed without a release")]
    NothingHeld {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
        /// A message that explains why the config is not on hold.
        why: String,
    },
    /// The config's `spec.suspend` or `spec.requireApproval` was set, but the API server dropped the field because the
    /// installed CRD lacked it. The field's value is therefore unknown.
    #[error("{field} of config {config} was set and is absent: install the CRDs of this release, and set it again")]
    FieldDropped {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
        /// The field that was dropped: `spec.suspend` or `spec.requireApproval`.
        field: &'static str,
    },
    /// The API server accepted the write, but dropped a field that the installed CRD lacks.
    ///
    /// This is the only refusal that follows a successful write, and its message states what was stored. A promotion
    /// that was just created is deleted again if the caller has permission to delete it. If the promotion remains and
    /// needs approval, an annotation keeps that requirement in force.
    #[error("the API server did not store {field} of {object}{}", remainder(object, field))]
    NotStored {
        /// The object that was written. Its UID is empty if the object has been deleted again.
        object: ObjectRef,
        /// The path of the first field that the API server dropped.
        field: String,
    },
    /// A request to the store failed. A conflict here means that every attempt to write failed because someone else had
    /// just changed the object.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The config's annotation `konfidence.cloud/require-source-active`, which sets the soak time in the source Stage,
    /// is invalid.
    #[error("nothing can be created for config {config}: {why}")]
    InvalidGate {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
        /// A message that explains what is wrong with the annotation, and how to fix it.
        why: String,
    },
    /// This template's latest vector cannot be set by hand, because Konfidence builds the template's vectors from its
    /// components, and would overwrite the value.
    #[error(
        "template {template} is assembled by Konfidence: ask for a vector with `konfidence vector assemble`, or set its \
         annotation konfidence.cloud/mode to external"
    )]
    Assembled {
        /// The namespace and name of the template.
        template: Key<VectorTemplate>,
    },
    /// The flow has changed since the caller read it, so the precondition that the caller passed no longer holds.
    #[error("config {config} has changed since you read it: look at it again before you decide")]
    Changed {
        /// The namespace and name of the config.
        config: Key<VectorPromotionConfig>,
    },
    /// The Stage cannot be rolled back, for example because no config promotes to it, its config is suspended, or it
    /// has no earlier vector.
    #[error("{stage} cannot be rolled back: {why}")]
    #[non_exhaustive]
    CannotRollBack {
        /// The Stage that was to be rolled back.
        stage: konfidence_types::TargetRef,
        /// A message that explains why the rollback is not possible, and what to do instead.
        why: String,
    },
    /// The vector to promote is already the Stage's `spec.vector`, and its rollout was aborted. Retry the Stage's
    /// rollout instead of promoting the vector again.
    #[error(
        "Stage {stage} has this vector already, and {abort}; to try it again, run `konfidence retry stage/{} -n {}`",
        stage.name(),
        stage.namespace()
    )]
    #[non_exhaustive]
    Aborted {
        /// The namespace and name of the Stage.
        stage: Key<konfidence_types::Stage>,
        /// A message that states who aborted the rollout, and why.
        abort: String,
    },
}

const SOONER: &str = "if it has to run in its source for two minutes first, `konfidence promote` with a comment that names the version skips them";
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
        format!("name one of {}", crate::list(vectors, ", "))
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
