//! Label and field selectors of a request.

mod field;
mod label;

use std::borrow::Cow;

use serde_json::Value;

use crate::resource::Resource;
use crate::status::{ApiError, ApiResult};
use field::FieldSelector;
use label::LabelSelector;

/// Both selectors of a request.
#[derive(Clone, Debug)]
pub(crate) struct Selection {
    labels: LabelSelector,
    fields: FieldSelector,
}

impl Selection {
    /// Parses the selectors of a request.
    ///
    /// # Errors
    /// 400 when one does not parse, or names a field that the resource does not offer.
    pub(crate) fn of(resource: &Resource, labels: &str, fields: &str) -> ApiResult<Self> {
        let labels = LabelSelector::parse(labels).map_err(ApiError::bad_request)?;
        let fields = FieldSelector::parse(fields).map_err(ApiError::bad_request)?;
        let offered = |field: &str| {
            field == "metadata.name"
                || (field == "metadata.namespace" && (resource.namespaced || resource.custom))
                || resource.selectable.iter().any(|selectable| selectable == field)
        };
        if let Some(field) = fields.fields().find(|field| !offered(field)) {
            return Err(ApiError::bad_request(format!("field label not supported: {field}")));
        }
        Ok(Self { labels, fields })
    }

    /// Returns whether every object is selected.
    pub(crate) fn is_everything(&self) -> bool {
        self.labels.is_empty() && self.fields.is_empty()
    }

    /// Returns whether a stored object is selected.
    pub(crate) fn matches(&self, resource: &Resource, stored: &Value) -> bool {
        // Showing an object walks all of it, and never changes its name or a value that a custom resource has.
        if resource.custom && self.fields.is_contradicted_by(stored) {
            return false;
        }
        let shown = || if self.fields.is_by_name() { Cow::Borrowed(stored) } else { resource.show(stored) };
        self.labels.matches(stored) && self.fields.matches(&shown())
    }
}
