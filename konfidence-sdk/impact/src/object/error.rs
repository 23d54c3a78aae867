//! The error of the rules about a team's files.

/// A mistake in an application. Its message names the object and the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct ApplicationError(String);

impl From<String> for ApplicationError {
    fn from(message: String) -> Self {
        Self(message)
    }
}

impl From<ApplicationError> for String {
    fn from(error: ApplicationError) -> Self {
        error.0
    }
}
