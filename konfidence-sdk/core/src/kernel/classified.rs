//! The class and the code of a refusal, by which a front end answers without knowing the domain.

use std::error::Error;

pub use konfidence_sdk_base::RefusalClass;

use crate::store::StoreError;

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
