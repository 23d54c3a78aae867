//! The class and the code of a refusal, by which a front end answers without knowing the domain.

use std::error::Error;

use crate::store::StoreError;

/// What kind of answer a refusal needs: an exit code on a command line, a status in HTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RefusalClass {
    /// The request is wrong, whatever the objects hold.
    BadRequest,
    /// An object or a kind that the request names does not exist.
    NotFound,
    /// Authorization or admission denies the request.
    Forbidden,
    /// The rules or the server do not allow the request in the present state of the objects.
    Refused,
    /// Another writer came first. The same request may succeed.
    Contended,
    /// The server gave no certain response, so a write may have happened.
    Unavailable,
    /// An object exists and cannot be read.
    Unreadable,
}

/// The error of an operation or of a store, with a class and a code.
///
/// ```
/// use konfidence_sdk::kernel::{Classified, RefusalClass};
/// use konfidence_sdk::store::{ObjectRef, StoreError};
///
/// let conflict = StoreError::Conflict { object: ObjectRef::default() };
/// assert_eq!((conflict.class(), conflict.code()), (RefusalClass::Contended, "Conflict"));
/// ```
pub trait Classified: Error + Send + Sync + 'static {
    /// Returns the kind of answer that it needs.
    fn class(&self) -> RefusalClass;

    /// Returns its cause in `CamelCase`, for programs: the name of its variant, or of that of the store's error.
    fn code(&self) -> &'static str;

    /// Returns the error of the store, if that is the cause.
    fn store_error(&self) -> Option<&StoreError>;
}

impl<E: Classified> From<E> for Box<dyn Classified> {
    fn from(error: E) -> Self {
        Box::new(error)
    }
}

impl Classified for StoreError {
    fn class(&self) -> RefusalClass {
        match self {
            Self::NotFound { .. } | Self::NotServed { .. } => RefusalClass::NotFound,
            Self::Forbidden { .. } => RefusalClass::Forbidden,
            Self::Invalid { .. } => RefusalClass::Refused,
            Self::AlreadyExists { .. } | Self::Conflict { .. } | Self::Expired { .. } => RefusalClass::Contended,
            Self::Unavailable { .. } => RefusalClass::Unavailable,
            Self::Unreadable(_) => RefusalClass::Unreadable,
        }
    }

    fn code(&self) -> &'static str {
        self.into()
    }

    fn store_error(&self) -> Option<&StoreError> {
        Some(self)
    }
}
