//! What users do to a template (A86). Each operation is one conditional write, and none needs a registry.

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk_core::kernel::{Classified, Edited, Judged, OperationError, RefusalClass};
use konfidence_sdk_core::store::{Key, ObjectRef, ObjectStore, StoreError};
use konfidence_types::{VectorTemplate, annotation};
use serde_json::json;

use super::annotated;
use super::explain::looks_assembled;
use super::record::Record;

/// Error of an operation. Each message names the template and the remedy.
#[derive(Debug, thiserror::Error, strum::IntoStaticStr)]
#[non_exhaustive]
pub enum Refusal {
    /// The template does not exist.
    #[error("template {template} does not exist: create it, or check name and namespace")]
    TemplateNotFound {
        /// The requested template.
        template: Key<VectorTemplate>,
    },
    /// The controller does not assemble the template, so the operation would have no effect.
    #[error("template {template} is not assembled by Konfidence: set its annotation konfidence.cloud/mode to assemble")]
    External {
        /// The requested template.
        template: Key<VectorTemplate>,
    },
    /// A suspended template checks and assembles nothing.
    #[error("template {template} is suspended: resume it first")]
    Suspended {
        /// The requested template.
        template: Key<VectorTemplate>,
    },
    /// The server accepted the write and dropped a field of it.
    #[error("{object} did not store {field}: install the current CRDs")]
    NotStored {
        /// The template that was written.
        object: ObjectRef,
        /// The field that the response lacks.
        field: String,
    },
    /// The store failed.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl OperationError for Refusal {
    fn not_stored(object: ObjectRef, field: String) -> Self {
        Self::NotStored { object, field }
    }
}

impl Classified for Refusal {
    fn class(&self) -> RefusalClass {
        match self {
            Self::TemplateNotFound { .. } => RefusalClass::NotFound,
            Self::Store(error) => error.class(),
            _ => RefusalClass::Refused,
        }
    }

    fn code(&self) -> &'static str {
        self.store_error().map_or_else(|| self.into(), StoreError::code)
    }

    fn store_error(&self) -> Option<&StoreError> {
        if let Self::Store(error) = self { Some(error) } else { None }
    }
}

/// A request that is stored in a template.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Requested {
    /// The template with the request.
    pub template: Arc<VectorTemplate>,
    /// The new value of the annotation.
    pub token: String,
}

impl Requested {
    /// Returns whether `template`, as it is now, has published the vector that [`assemble`] asked for.
    pub fn is_published(&self, template: &VectorTemplate) -> bool {
        let record = Record::of(template);
        // A later request replaces this one, and its vector serves both.
        record.token.as_deref() == annotated(&template.metadata, annotation::ASSEMBLE)
            && record.token != Record::of(&self.template).token
            && record.open(template).is_none()
    }
}

/// Has the Secrets of a template read and its tags checked at once. Without `spec.settle`, what they point to
/// counts as a complete build, and is assembled without a wait (A33, A48).
///
/// # Errors
/// A [`Refusal`] if the template does not exist, is external or is suspended.
pub async fn refresh<S: ObjectStore<VectorTemplate> + ?Sized>(
    store: &S,
    template: &Key<VectorTemplate>,
    now: Timestamp,
) -> Result<Requested, Refusal> {
    request(store, template, annotation::REFRESH, now, "").await
}

/// Passes a registry's notification on to the leader. Unlike [`refresh`], it does not say that the build is complete (A52).
///
/// # Errors
/// As [`refresh`].
pub async fn relay_notification<S: ObjectStore<VectorTemplate> + ?Sized>(
    store: &S,
    template: &Key<VectorTemplate>,
    now: Timestamp,
) -> Result<Requested, Refusal> {
    request(store, template, annotation::REFRESH, now, crate::steps::RELAYED).await
}

/// Asks for a new vector although no component may have changed (A19). The tags are checked first.
///
/// # Errors
/// A [`Refusal`] if the template does not exist, is external or is suspended.
pub async fn assemble<S: ObjectStore<VectorTemplate> + ?Sized>(
    store: &S,
    template: &Key<VectorTemplate>,
    now: Timestamp,
) -> Result<Requested, Refusal> {
    request(store, template, annotation::ASSEMBLE, now, "").await
}

/// Suspends a template: nothing is checked or reserved, and a push that is under way finishes (A34). Idempotent.
///
/// # Errors
/// A [`Refusal`] if the template does not exist or is external.
pub async fn suspend<S: ObjectStore<VectorTemplate> + ?Sized>(
    store: &S,
    template: &Key<VectorTemplate>,
) -> Result<Edited<VectorTemplate>, Refusal> {
    edit(store, template, |read| {
        require_assembled(read)?;
        Ok(if is_suspended(read) { Judged::Nothing } else { Judged::Patch(json!({"spec": {"suspend": true}})) })
    })
    .await
}

/// Resumes a template by removing `spec.suspend`. Idempotent.
///
/// # Errors
/// A [`Refusal`] if the template does not exist.
pub async fn resume<S: ObjectStore<VectorTemplate> + ?Sized>(
    store: &S,
    template: &Key<VectorTemplate>,
) -> Result<Edited<VectorTemplate>, Refusal> {
    edit(store, template, |read| {
        Ok(if is_suspended(read) { Judged::Patch(json!({"spec": {"suspend": null}})) } else { Judged::Nothing })
    })
    .await
}

async fn request<S: ObjectStore<VectorTemplate> + ?Sized>(
    store: &S,
    key: &Key<VectorTemplate>,
    name: &str,
    now: Timestamp,
    suffix: &str,
) -> Result<Requested, Refusal> {
    let edited = edit(store, key, |read| {
        require_assembled(read)?;
        if is_suspended(read) {
            return Err(Refusal::Suspended { template: key.clone() });
        }
        // The version makes the value new even if the clock stands still.
        let token = format!("{now:.0}/{}{suffix}", read.metadata.resource_version.as_deref().unwrap_or_default());
        Ok(Judged::Patch(json!({"metadata": {"annotations": {name: token}}})))
    });
    let template = edited.await?.object;
    Ok(Requested { token: annotated(&template.metadata, name).unwrap_or_default().to_owned(), template })
}

async fn edit<S: ObjectStore<VectorTemplate> + ?Sized>(
    store: &S,
    key: &Key<VectorTemplate>,
    judge: impl Fn(&VectorTemplate) -> Result<Judged, Refusal>,
) -> Result<Edited<VectorTemplate>, Refusal> {
    konfidence_sdk_core::kernel::edit(store, key, || Refusal::TemplateNotFound { template: key.clone() }, judge).await
}

fn require_assembled(template: &VectorTemplate) -> Result<(), Refusal> {
    if looks_assembled(template) { Ok(()) } else { Err(Refusal::External { template: Key::of(template) }) }
}

fn is_suspended(template: &VectorTemplate) -> bool {
    template.spec.suspend == Some(true)
}
