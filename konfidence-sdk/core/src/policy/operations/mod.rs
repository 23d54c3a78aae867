//! What users do. Each operation makes one write; the controller does the rest.
//!
//! The checks here give early and clear refusals. What protects a Stage is admission, and the count of the controller.

mod acceptance;
mod drift;
mod freeze;
mod overrides;
mod records;
mod rollout;

pub use self::acceptance::{accept_adoption, accept_findings};
pub use self::freeze::{freeze_environment, is_emergency_stop, replaced_freeze};
pub use self::overrides::{MAX_OVERRIDE, OverrideFor};
pub use self::records::{CheckReport, cast_vote, require_approver};
use super::snapshot::StageView;
use super::{Policies, StageName, load};
use crate::kernel::{Classified, Reader, Reconciler, RefusalClass};
use crate::store::StoreError;

/// Maximum number of characters of a reason or a comment.
const MAX_REASON: usize = 1024;

/// Why an operation was not done.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The store has failed, or refused the request.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The rules do not allow it.
    #[error("{message}")]
    #[non_exhaustive]
    Rule {
        /// The kind of answer that it needs.
        class: RefusalClass,
        /// The cause in `CamelCase`.
        code: &'static str,
        /// The object, the cause and the remedy.
        message: String,
    },
}

fn refused(code: &'static str, message: String) -> Refusal {
    Refusal::Rule { class: RefusalClass::Refused, code, message }
}

fn bad_request(code: &'static str, message: String) -> Refusal {
    Refusal::Rule { class: RefusalClass::BadRequest, code, message }
}

pub(super) fn not_found(object: impl std::fmt::Display, project: &str) -> Refusal {
    Refusal::Rule {
        class: RefusalClass::NotFound,
        code: "NotFound",
        message: format!("{object} does not exist in {project}: check name and namespace"),
    }
}

fn check_reason(reason: &str, is_required: bool) -> Result<String, Refusal> {
    if (is_required && reason.trim().is_empty()) || reason.chars().count() > MAX_REASON {
        return Err(bad_request("InvalidReason", "give a reason of 1 to 1,024 characters".into()));
    }
    Ok(reason.trim().to_owned())
}

impl Classified for Refusal {
    fn class(&self) -> RefusalClass {
        match self {
            Self::Store(error) => error.class(),
            Self::Rule { class, .. } => *class,
        }
    }

    fn code(&self) -> &'static str {
        match self {
            Self::Store(error) => error.code(),
            Self::Rule { code, .. } => code,
        }
    }

    fn store_error(&self) -> Option<&StoreError> {
        if let Self::Store(error) = self { Some(error) } else { None }
    }
}

impl Reconciler<Policies> {
    pub(super) async fn view(&self, stage: &StageName) -> Result<StageView, Refusal> {
        let view = load::stage_view(&Reader::cached(self.store()), stage).await?;
        view.ok_or_else(|| not_found(format!("Stage {stage}"), &stage.project))
    }
}
