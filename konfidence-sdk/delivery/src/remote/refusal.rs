//! Why an operation on a Stage in another cluster is refused.

use konfidence_sdk_core::kernel::{Classified, RefusalClass};
use konfidence_sdk_core::store::StoreError;

/// Why a rollback or a resume has changed nothing. Its text has the remedy.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// There is no vector to go back to, or the anchor lacks what a rollback needs.
    #[error("{0}")]
    CannotRollBack(String),
    /// The Stage is not held, or to resume it would change what its cluster runs.
    #[error("{0}")]
    CannotResume(String),
    /// The store has failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl Classified for Refusal {
    fn class(&self) -> RefusalClass {
        self.store_error().map_or(RefusalClass::Refused, Classified::class)
    }

    fn code(&self) -> &'static str {
        match self {
            Self::CannotRollBack(_) => "CannotRollBack",
            Self::CannotResume(_) => "CannotResume",
            Self::Store(error) => error.code(),
        }
    }

    fn store_error(&self) -> Option<&StoreError> {
        if let Self::Store(error) = self { Some(error) } else { None }
    }
}
