//! Services and `EndpointSlices`, which lead a Gateway on this machine to its backends (R86). They are only stored: no
//! address is allocated, no endpoint is derived, and endpoints on loopback are accepted.

use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use konfidence_sdk::store::engine::Engine;
use serde_json::Value;

use super::{Names, age, column, stored};
use crate::field::{FieldError, FieldErrors};
use crate::json::{list, text};
use crate::registry::Served;

/// Registers the two kinds.
pub(super) fn serve(served: &mut Served, engine: &Engine) {
    served.add(stored::<Service>(
        engine,
        &Names { short: &["svc"], categories: &["all"], status: true, ..Names::core("Service", "services") },
        &[column("Type", "string", ".spec.type"), column("Port(s)", "string", "servicePorts"), age()],
    ));
    served.add(stored::<EndpointSlice>(
        engine,
        &Names { group: "discovery.k8s.io", ..Names::core("EndpointSlice", "endpointslices") },
        &[
            column("AddressType", "string", ".addressType"),
            column("Ports", "string", "slicePorts"),
            column("Endpoints", "string", "addresses"),
            age(),
        ],
    ));
}

/// Applies the defaults of a Service.
pub(crate) fn complete_service(service: &mut Value) {
    let Some(spec) = service.get_mut("spec") else { return };
    default(spec, "type", "ClusterIP");
    for port in ports(spec) {
        default(port, "protocol", "TCP");
        if let Some(number) = port.get("port").cloned() {
            default(port, "targetPort", number);
        }
    }
}

/// Applies the defaults of an `EndpointSlice`. Gateways match its ports to the Service's by name, also by an empty one.
pub(crate) fn complete_slice(slice: &mut Value) {
    for port in ports(slice) {
        default(port, "protocol", "TCP");
        default(port, "name", "");
    }
}

fn ports(parent: &mut Value) -> impl Iterator<Item = &mut Value> {
    parent.get_mut("ports").and_then(Value::as_array_mut).into_iter().flatten()
}

fn default(object: &mut Value, field: &str, value: impl Into<Value>) {
    if let Value::Object(fields) = object
        && fields.get(field).is_none_or(|present| present.is_null() || present == "")
    {
        fields.insert(field.into(), value.into());
    }
}

/// Returns the errors of a Service.
pub(crate) fn check_service(service: &Value) -> FieldErrors {
    let ports = list(service, "/spec/ports");
    let mut errors = check_ports("spec.ports", ports, true);
    let needs_ports = text(service, "/spec/type") != "ExternalName" && text(service, "/spec/clusterIP") != "None";
    if needs_ports && ports.is_empty() {
        errors.push(FieldError::required("spec.ports", ""));
    }
    errors
}

/// Returns the errors of an `EndpointSlice`.
pub(crate) fn check_slice(slice: &Value) -> FieldErrors {
    let mut errors = check_ports("ports", list(slice, "/ports"), false);
    errors.extend(one_of("addressType".into(), text(slice, "/addressType"), ["FQDN", "IPv4", "IPv6"]));
    errors
}

fn check_ports(path: &str, ports: &[Value], needs_number: bool) -> FieldErrors {
    let mut errors = Vec::new();
    for (index, port) in ports.iter().enumerate() {
        let number = port["port"].as_i64().or(needs_number.then_some(0));
        if let Some(number) = number.filter(|number| !(1..=65535).contains(number)) {
            let why = "must be between 1 and 65535, inclusive";
            errors.push(FieldError::invalid(format!("{path}[{index}].port"), number, why));
        }
        errors.extend(one_of(format!("{path}[{index}].protocol"), text(port, "/protocol"), ["SCTP", "TCP", "UDP"]));
    }
    errors
}

fn one_of(field: String, value: &str, supported: [&str; 3]) -> Option<FieldError> {
    (!supported.contains(&value)).then(|| FieldError::not_supported(field, value, &supported.map(str::to_owned)))
}
