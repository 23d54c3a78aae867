//! Why a stage's place in git cannot be read or written. Each message has its remedy.

use konfidence_sdk_core::kernel::retried::Interrupted;
use konfidence_types::git::GIT_ACCESS;

use crate::GitError;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Fault {
    /// The URL, the branch, the author or the message of a target, by its key, is invalid.
    #[error("{1}")]
    Repository(&'static str, String),
    /// A field or an observed object of a target is invalid.
    #[error("{0}")]
    Target(String),
    #[error(
        "the project has no permission to {deed}; have an admin run `konfidence setup`, or \
         add the permission to the annotation {} of the namespace {project}",
        GIT_ACCESS.name()
    )]
    NotAllowed { deed: String, project: String },
    /// The admin's list or the Secret is not usable.
    #[error("{0}")]
    Access(String),
    #[error("the git branch has no file {0}; push the file, or correct `file` in the field's definition")]
    NoFile(String),
    #[error("{file} has no value at `{name}`; add the version there, or correct the field's definition")]
    NoValue { file: String, name: String },
    /// A value in git cannot be changed safely.
    #[error("{file}:{line}: {why}")]
    Line { file: String, line: usize, why: String },
    /// The versions of a vector, or those in git, do not fit the fields.
    #[error("{0}")]
    Versions(String),
    /// A vector was not read from its registry.
    #[error("{0}")]
    Registry(String),
    #[error(transparent)]
    Git(#[from] GitError),
    #[error("the read was interrupted")]
    Interrupted,
}

impl Interrupted for Fault {
    fn interrupted() -> Self {
        Self::Interrupted
    }
}

impl Fault {
    pub(crate) fn at(file: &str, line: usize, why: impl Into<String>) -> Self {
        Self::Line { file: file.into(), line, why: why.into() }
    }
}

/// Conditions and the released functions have texts.
impl From<Fault> for String {
    fn from(fault: Fault) -> Self {
        fault.to_string()
    }
}
