//! Classification of the API server's errors.

use std::time::Duration;

use konfidence_sdk::store::{FieldError, ObjectRef, StoreError};
use kube::core::Status;
use tokio::time::error::Elapsed;

/// Converts an error of the server or the transport about `object`.
///
/// Reasons take precedence over codes, because a code has several (409: already exists, or conflict). Anything but a
/// definite refusal is [`StoreError::Unavailable`]: a proxy's error must not cause a permanent failure.
pub(super) fn error(object: ObjectRef, error: kube::Error) -> StoreError {
    match error {
        kube::Error::Api(status) => status_error(object, *status),
        // The name or the body cannot even be sent; another try would not help.
        kube::Error::BuildRequest(error) => StoreError::Invalid { object, message: error.to_string(), fields: vec![] },
        other => {
            StoreError::Unavailable { object, message: other.to_string(), outage: true, source: Some(Box::new(other)) }
        }
    }
}

pub(super) fn timed_out(object: ObjectRef, after: Duration, source: Elapsed) -> StoreError {
    let message = format!("the API server did not answer within {} s", after.as_secs());
    StoreError::Unavailable { object, message, outage: false, source: Some(Box::new(source)) }
}

pub(super) fn status_error(object: ObjectRef, status: Status) -> StoreError {
    let message = status.message.clone();
    let by_webhook = message.starts_with("admission webhook ");
    match (status.code, status.reason.as_str()) {
        // A webhook chooses code, reason and causes freely. Taken for a conflict, its denial would be repeated without a
        // back-off. Its denial is never an outage of the server.
        (400 | 413 | 422, _) if by_webhook => StoreError::Invalid { object, message, fields: fields(&status) },
        (403 | 404 | 409 | 410, _) if by_webhook => StoreError::Forbidden { object, message },
        _ if by_webhook => unavailable(object, status, false),
        (_, "AlreadyExists") => StoreError::AlreadyExists { object },
        (409, _) | (_, "Conflict") => StoreError::Conflict { object },
        (410, _) | (_, "Expired" | "Gone") => StoreError::Expired { object },
        (404, _) => not_found(object, &status),
        (403, _) => StoreError::Forbidden { object, message },
        (422, _) if names_only_the_uid(&status) => StoreError::Conflict { object },
        (400 | 413 | 422, _) => StoreError::Invalid { object, message, fields: fields(&status) },
        (code, _) => unavailable(object, status, matches!(code, 0 | 401 | 429 | 502 | 503)),
    }
}

fn unavailable(object: ObjectRef, status: Status, outage: bool) -> StoreError {
    let message = status.message.clone();
    StoreError::Unavailable { object, message, outage, source: Some(Box::new(kube::Error::Api(status.boxed()))) }
}

/// Classifies a 404. Only a status that names the object means that it is gone. Otherwise a deleted CRD would look like
/// the deletion of every object, and a create in a deleted namespace would be retried at once, endlessly.
fn not_found(object: ObjectRef, status: &Status) -> StoreError {
    match &status.details {
        Some(details) if details.kind == "namespaces" && object.kind != "Namespace" => {
            let message = format!("the namespace {} does not exist", details.name);
            StoreError::Invalid { object, message, fields: vec![] }
        }
        Some(details) if details.name == object.name => StoreError::NotFound { object },
        _ => StoreError::NotServed { object },
    }
}

/// Returns whether a write was rejected for the uid of a predecessor. Some servers report that as a conflict, others as
/// a change of an immutable field.
fn names_only_the_uid(status: &Status) -> bool {
    let fields = fields(status);
    !fields.is_empty() && fields.iter().all(|cause| cause.field == "metadata.uid")
}

fn fields(status: &Status) -> Vec<FieldError> {
    let causes = status.details.iter().flat_map(|details| &details.causes);
    causes.map(|cause| FieldError { field: cause.field.clone(), message: cause.message.clone() }).collect()
}

#[cfg(test)]
mod tests {
    use kube::core::response::{StatusCause, StatusDetails};

    use super::*;

    fn promotion() -> ObjectRef {
        ObjectRef {
            api_version: "konfidence.cloud/v1alpha1".into(),
            kind: "VectorPromotion".into(),
            namespace: "bakery".into(),
            name: "menu-1".into(),
            uid: String::new(),
        }
    }

    fn status(code: u16, reason: &str) -> Status {
        Status::failure("said the server", reason).with_code(code)
    }

    fn about(code: u16, reason: &str, kind: &str, name: &str, fields: &[&str]) -> Status {
        let causes = fields.iter().map(|field| StatusCause {
            reason: "FieldValueInvalid".into(),
            message: "no".into(),
            field: (*field).into(),
        });
        let details = StatusDetails {
            name: name.into(),
            group: String::new(),
            kind: kind.into(),
            uid: String::new(),
            causes: causes.collect(),
            retry_after_seconds: 0,
        };
        status(code, reason).with_details(details)
    }

    #[test]
    fn a_taken_name_is_not_a_conflict() {
        assert!(matches!(status_error(promotion(), status(409, "AlreadyExists")), StoreError::AlreadyExists { .. }));
        assert!(matches!(status_error(promotion(), status(409, "Conflict")), StoreError::Conflict { .. }));
        assert!(matches!(status_error(promotion(), status(409, "")), StoreError::Conflict { .. }));
    }

    #[test]
    fn only_an_invalid_uid_is_a_conflict() {
        let uid = about(422, "Invalid", "vectorpromotions", "menu-1", &["metadata.uid"]);
        assert!(matches!(status_error(promotion(), uid), StoreError::Conflict { .. }));
        let both = about(422, "Invalid", "vectorpromotions", "menu-1", &["metadata.uid", "spec.vector"]);
        let StoreError::Invalid { fields, .. } = status_error(promotion(), both) else { panic!("not invalid") };
        assert_eq!(fields[1], FieldError { field: "spec.vector".into(), message: "no".into() });
    }

    #[test]
    fn p58_a_denial_by_a_webhook_is_not_a_conflict() {
        for code in [400, 403, 404, 409, 410, 422, 500] {
            for reason in ["", "Conflict", "AlreadyExists", "Expired"] {
                let mut denial = about(code, reason, "vectorpromotions", "menu-1", &["metadata.uid"]);
                denial.message = "admission webhook \"freeze.example\" denied the request: not today".into();
                let error = status_error(promotion(), denial);
                assert_eq!(error.is_refusal(), code < 500, "{code} {reason}");
                assert!(error.to_string().contains("not today"), "{code} {reason}: {error}");
            }
        }
    }

    #[test]
    fn a_kind_that_is_not_served_is_not_an_absent_object() {
        let gone = about(404, "NotFound", "vectorpromotions", "menu-1", &[]);
        assert!(matches!(status_error(promotion(), gone), StoreError::NotFound { .. }));
        let bare = Status::failure("404 page not found", "Failed to parse error data").with_code(404);
        assert!(matches!(status_error(promotion(), bare), StoreError::NotServed { .. }));
        let unnamed = about(404, "NotFound", "", "", &[]);
        assert!(matches!(status_error(promotion(), unnamed), StoreError::NotServed { .. }));
    }

    #[test]
    fn u85_a_missing_namespace_is_named_in_a_refusal() {
        let namespace = about(404, "NotFound", "namespaces", "bakery", &[]);
        let error = status_error(promotion(), namespace);
        assert!(error.is_refusal());
        assert!(error.to_string().contains("the namespace bakery does not exist"), "{error}");
    }

    #[test]
    fn u101_only_a_failure_of_the_whole_server_is_an_outage() {
        let is_outage =
            |status| matches!(status_error(promotion(), status), StoreError::Unavailable { outage: true, .. });
        assert_eq!([401, 429, 503, 500, 504].map(|code| is_outage(status(code, ""))), [true, true, true, false, false]);
        assert!(!is_outage(Status::failure("admission webhook \"freeze.example\" denied it", "").with_code(503)));
    }

    #[test]
    fn transient_errors_are_unavailable_and_others_refusals() {
        for code in [0, 401, 408, 429, 500, 502, 503, 504] {
            let error = status_error(promotion(), status(code, ""));
            assert!(matches!(error, StoreError::Unavailable { .. }), "{code}: {error}");
        }
        for code in [400, 403, 413, 422] {
            let error = status_error(promotion(), status(code, ""));
            assert!(error.is_refusal(), "{code}: {error}");
        }
        assert!(matches!(status_error(promotion(), status(410, "Expired")), StoreError::Expired { .. }));
    }
}
