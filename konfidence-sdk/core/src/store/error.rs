//! Errors of a store.

use std::error::Error;

use super::{ObjectRef, Unreadable};

/// The underlying error of a store.
pub type Source = Box<dyn Error + Send + Sync + 'static>;

/// A field that the server refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FieldError {
    /// Path of the field, such as `spec.target.landscape`.
    pub field: String,
    /// The server's message about the field.
    pub message: String,
}

/// Why a read or a write did not happen, or may not have happened.
#[derive(Debug, thiserror::Error, strum::IntoStaticStr)]
#[non_exhaustive]
pub enum StoreError {
    /// The object to write does not exist.
    #[error("{object} does not exist")]
    NotFound {
        /// The object of the request.
        object: ObjectRef,
    },
    /// The object to create already exists.
    #[error("{object} already exists")]
    AlreadyExists {
        /// The object of the request.
        object: ObjectRef,
    },
    /// The object has changed since it was read.
    #[error("{object} has changed since it was read; read it again and decide again")]
    Conflict {
        /// The object of the request.
        object: ObjectRef,
    },
    /// The server refuses the content of the write.
    #[error("{object} is refused: {message}")]
    Invalid {
        /// The object of the request.
        object: ObjectRef,
        /// The server's message.
        message: String,
        /// The server's field errors, if it gave any.
        fields: Vec<FieldError>,
    },
    /// Authorization or admission denies the request.
    #[error("{object} is refused: {message}")]
    Forbidden {
        /// The object of the request.
        object: ObjectRef,
        /// The server's message.
        message: String,
    },
    /// No response, or a temporary error: a write may or may not have happened.
    #[error("no certain answer about {object}: {message}; it will be tried again")]
    Unavailable {
        /// The object of the request.
        object: ObjectRef,
        /// Description of the failure.
        message: String,
        /// Whether the server as a whole is unavailable (401, 429, 502, 503, no connection), so that other requests would
        /// fail too. If not, the failure may be of this request alone (500, 504, its own timeout).
        outage: bool,
        /// The underlying error, if there is one.
        #[source]
        source: Option<Source>,
    },
    /// A watch or a page started from a version that the server no longer has: list again.
    #[error("the history of {object} before this version is gone; list again")]
    Expired {
        /// Kind, and namespace if any.
        object: ObjectRef,
    },
    /// The server does not know the kind: its definition is not installed.
    #[error("the server does not serve {} {}; install its CRD", .object.api_version, .object.kind)]
    NotServed {
        /// The object of the request; without a name for a list or a watch.
        object: ObjectRef,
    },
    /// The object exists and does not parse, or is outside of the store's namespaces.
    #[error("{} cannot be read: {}{}", .0.object, .0.message, .0.cause())]
    Unreadable(Box<Unreadable>),
}

impl StoreError {
    /// Returns the object that the error is about.
    pub fn object(&self) -> &ObjectRef {
        match self {
            Self::NotFound { object }
            | Self::AlreadyExists { object }
            | Self::Conflict { object }
            | Self::Invalid { object, .. }
            | Self::Forbidden { object, .. }
            | Self::Unavailable { object, .. }
            | Self::Expired { object }
            | Self::NotServed { object } => object,
            Self::Unreadable(unreadable) => &unreadable.object,
        }
    }

    /// Returns whether the object has another version than the request expected.
    pub fn is_conflict(&self) -> bool {
        matches!(self, Self::Conflict { .. })
    }

    /// Returns whether the object was changed, created or deleted since it was read.
    pub fn needs_new_decision(&self) -> bool {
        matches!(self, Self::Conflict { .. } | Self::AlreadyExists { .. } | Self::NotFound { .. })
    }

    /// Returns whether the server refused the write permanently: a retry would be refused too.
    pub fn is_refusal(&self) -> bool {
        matches!(self, Self::Invalid { .. } | Self::Forbidden { .. })
    }
}
