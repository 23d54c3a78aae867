//! What a server's warnings about an accepted object mean.

use serde_json::{Value, json};

use super::refusal::{printable, unknown_field};
use super::{Cause, Refusal};
use crate::object::Object;
use crate::read::ForecastError;
use crate::read::error::captured;
use crate::read::port::{JSON, Request, Server, collection, escaped, send};

const ENFORCE: &str = "pod-security.kubernetes.io/enforce";

pub(crate) enum Warning {
    /// The server drops the field with this path.
    UnknownField(String),
    /// The pods violate this level of Pod Security. It is enforced, or that is not known.
    PodSecurity { level: String, is_enforced: bool },
    /// About the field with this path, or about the whole object.
    Other(String),
}

impl Warning {
    pub(super) fn of(said: &str, wanted: &Value) -> Self {
        if let Some(level) = captured(r#"^would violate PodSecurity "(\w+)"#, said) {
            Self::PodSecurity { level, is_enforced: false }
        } else if let Some(field) = unknown_field(said) {
            Self::UnknownField(printable(&field, wanted))
        } else {
            Self::Other(printable(&captured(r"^((?:spec|metadata)\.\S+): ", said).unwrap_or_default(), wanted))
        }
    }
}

/// Finds out whether a `level` of Pod Security is enforced for the pods of a workload, or only warned of. The warning is the same.
///
/// `relabelled` is their Namespace, if the deployment writes that too.
pub(super) async fn pod_security(
    server: &dyn Server,
    workload: &Object,
    level: String,
    relabelled: Option<&Object>,
) -> Result<Option<Warning>, ForecastError> {
    let namespace = workload.namespace().unwrap_or_default();
    let by_label = |enforced: Option<&str>| {
        let is_violated =
            |enforced: &&str| **enforced == level || (*enforced != "privileged" && workload.privilege().is_some());
        enforced.filter(is_violated).map(|level| Warning::PodSecurity { level: level.into(), is_enforced: true })
    };
    if let Some(namespace) = relabelled {
        return Ok(by_label(namespace.label(ENFORCE)));
    }
    // Only a pod shows what mutating webhooks and the cluster's defaults make of it.
    let template = workload.template();
    let metadata = json!({"generateName": "dry-run-", "labels": template.metadata().labels().0, "annotations": template.metadata().annotations().0});
    let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": template.pod().0});
    let reply = send(server, &Request::dry_run("POST", &collection("v1", namespace, "pods"), "", JSON, &pod)).await?;
    if reply.is_success() {
        return Ok(None);
    } else if let Cause::PodSecurity(level) = Refusal::of(&reply, &pod).cause {
        return Ok(Some(Warning::PodSecurity { level, is_enforced: true }));
    }
    let reply = send(server, &Request::read(format!("/api/v1/namespaces/{}", escaped(namespace)))).await?;
    Ok(if reply.is_success() {
        by_label(Object::new(reply.body, "").label(ENFORCE))
    } else {
        Some(Warning::PodSecurity { level, is_enforced: false })
    })
}
