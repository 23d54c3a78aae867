//! Answers of the distribution API.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http::header::{CONTENT_TYPE, RETRY_AFTER, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use http::{HeaderName, StatusCode, response};
use konfidence_sdk_core::registry::{Bytes, Outage, RegistryError};
use serde_json::{Value, json};

pub(super) const DIGEST: HeaderName = HeaderName::from_static("docker-content-digest");

pub(super) struct Reply(response::Builder, Bytes);

impl Reply {
    pub(super) fn new(status: u16) -> Self {
        let builder = Response::builder().status(status).header(X_CONTENT_TYPE_OPTIONS, "nosniff");
        Self(builder.header("docker-distribution-api-version", "registry/2.0"), Bytes::new())
    }

    pub(super) fn json(status: u16, value: &Value) -> Self {
        Self::new(status).header(CONTENT_TYPE, "application/json").body(value.to_string().into())
    }

    pub(super) fn header(self, name: HeaderName, value: impl std::fmt::Display) -> Self {
        Self(self.0.header(name, value.to_string()), self.1)
    }

    pub(super) fn body(self, bytes: Bytes) -> Self {
        Self(self.0, bytes)
    }

    pub(super) fn finish(self) -> Response {
        self.0.body(Body::from(self.1)).unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
    }
}

pub(super) fn refusal(error: &RegistryError) -> Reply {
    let (status, code) = match error {
        RegistryError::NotFound => (404, "MANIFEST_UNKNOWN"),
        RegistryError::Unsupported => (404, "UNSUPPORTED"),
        RegistryError::Unauthorized => (401, "UNAUTHORIZED"),
        RegistryError::Forbidden => (403, "DENIED"),
        RegistryError::RateLimited { .. } => (429, "TOOMANYREQUESTS"),
        RegistryError::Immutable => (409, "DENIED"),
        RegistryError::Refused { status, code } | RegistryError::Explained { status, code, .. } => {
            (*status, code.as_str())
        }
        RegistryError::Unavailable { class: Outage::Status(status) } => (*status, "UNAVAILABLE"),
        _ => (502, "UNAVAILABLE"),
    };
    let message = match error {
        RegistryError::Refused { .. } => code.to_lowercase().replace('_', " "),
        RegistryError::Explained { message, .. } => message.clone(),
        _ => error.to_string(),
    };
    let reply = Reply::json(status, &json!({"errors": [{"code": code, "message": message}]}));
    match error {
        RegistryError::Unauthorized => reply.header(WWW_AUTHENTICATE, "Basic realm=\"konfidence\""),
        RegistryError::RateLimited { retry_after } => reply.header(RETRY_AFTER, retry_after.as_secs()),
        _ => reply,
    }
}
