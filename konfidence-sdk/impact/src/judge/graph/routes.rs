//! The edges from Ingresses, routes and webhooks to Services.

use super::addresses::service_of;
use crate::object::Object;
use crate::object::view::{
    BackendRef, Extension, GatewayRoute, Ingress, IngressBackend, IstioRule, OpenShiftRoute, Port, TraefikRoute,
    VirtualService, Webhook,
};

/// One way in which requests reach a Service.
#[derive(Clone, Copy, Debug)]
pub(in crate::judge) struct Route<'a> {
    pub(in crate::judge) object: &'a Object,
    /// Empty: any.
    pub(in crate::judge) host: &'a str,
    pub(in crate::judge) path: &'a str,
    /// Whether it takes no request below that path.
    pub(super) is_exact: bool,
    /// Empty if it redirects, or leads to something else than a Service of the namespace.
    pub(in crate::judge) service: &'a str,
    pub(in crate::judge) port: Option<Port<'a>>,
    /// The namespace and the name of its Service, if that is elsewhere.
    pub(super) foreign: Option<(&'a str, &'a str)>,
}

#[derive(Clone, Copy, Default)]
struct Backend<'a> {
    service: &'a str,
    port: Option<Port<'a>>,
    foreign: Option<(&'a str, &'a str)>,
}

const ANY_PATH: (&str, bool) = ("", false);

impl Route<'_> {
    /// Returns whether it takes all paths that `other` takes. Of a pattern, only the beginning is compared.
    pub(in crate::judge) fn covers(&self, other: &Route<'_>) -> bool {
        if self.is_exact {
            return other.is_exact && self.path == other.path;
        }
        let beginning = self.path.split(['(', '*', '.', '?']).next().unwrap_or_default();
        other.path.starts_with(beginning.trim_end_matches('/'))
    }

    /// Returns its host and its path.
    pub(in crate::judge) fn address(&self) -> String {
        match (self.host, self.path) {
            ("", "" | "/") => "/".into(),
            (host, path) => format!("{host}{}", path.trim_end_matches('/')),
        }
    }
}

pub(super) fn of<'a>(object: &'a Object, namespace: &str) -> Vec<Route<'a>> {
    let mut routes = Vec::new();
    let mut add =
        |hosts: &[&'a str], (path, is_exact): (&'a str, bool), Backend { service, port, foreign }: Backend<'a>| {
            let hosts = if hosts.is_empty() { &[""] } else { hosts };
            routes.extend(hosts.iter().map(|host| Route { object, host, path, is_exact, service, port, foreign }));
        };
    let backend = |reference| of_reference(reference, namespace);
    match object.kind_name() {
        "Ingress" => {
            let spec: Ingress<'a> = object.spec();
            if let Some(fallback) = spec.default_backend().or(spec.old_default_backend()) {
                add(&[], ANY_PATH, of_ingress(fallback));
            }
            for rule in spec.rules() {
                for path in rule.paths() {
                    add(&[rule.host()], (path.path(), path.type_() == "Exact"), of_ingress(path.backend()));
                }
            }
        }
        "HTTPRoute" | "GRPCRoute" | "TCPRoute" | "TLSRoute" | "UDPRoute" => {
            let spec: GatewayRoute<'a> = object.spec();
            let hosts: Vec<_> = spec.hosts().collect();
            for rule in spec.rules() {
                for path in or_default(rule.matches().map(|fit| (fit.path(), fit.type_() == "Exact"))) {
                    for backend in or_default(rule.backends().map(backend)) {
                        add(&hosts, path, backend);
                    }
                }
            }
        }
        "IngressRoute" => {
            for rule in object.spec::<TraefikRoute<'a>>().rules() {
                let argument = |name| rule.expression().split_once(name).and_then(|(_, rest)| rest.split('`').next());
                for service in rule.services() {
                    add(
                        argument("Host(`").as_slice(),
                        (argument("PathPrefix(`").unwrap_or_default(), false),
                        backend(service),
                    );
                }
            }
        }
        "Route" => {
            let spec: OpenShiftRoute<'a> = object.spec();
            if let Some(target) = spec.backend() {
                add(&[spec.host()], (spec.path(), false), backend(target));
            }
        }
        "VirtualService" => {
            let spec: VirtualService<'a> = object.spec();
            let hosts: Vec<_> = spec.hosts().collect();
            for destination in spec.http().chain(spec.tcp()).chain(spec.tls()).flat_map(IstioRule::destinations) {
                let service = service_of(destination.host(), namespace).unwrap_or_default();
                add(&hosts, ANY_PATH, Backend { service, port: destination.port(), foreign: None });
            }
        }
        "APIService" | "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
            let extension: Extension<'a> = object.view();
            for target in extension.webhooks().map(Webhook::service).chain(extension.service()).map(backend) {
                add(&[], ANY_PATH, Backend { port: target.port.or(Some(Port::Number(443))), ..target });
            }
        }
        _ => {}
    }
    routes
}

fn of_reference<'a>(reference: BackendRef<'a>, namespace: &str) -> Backend<'a> {
    match reference.namespace().filter(|own| *own != namespace && !namespace.is_empty()) {
        _ if reference.kind().is_some_and(|kind| kind != "Service") || reference.group().contains('.') => {
            Backend::default()
        }
        Some(other) => Backend { foreign: Some((other, reference.name())), ..Backend::default() },
        None => Backend { service: reference.name(), port: reference.port(), foreign: None },
    }
}

fn of_ingress(backend: IngressBackend<'_>) -> Backend<'_> {
    match backend.port_number().or(backend.port_name()).or(backend.old_port()) {
        // With this port, the load balancer of AWS takes the name for that of an annotation.
        Some(Port::Name("use-annotation")) => Backend::default(),
        port => Backend { service: backend.service().unwrap_or(backend.old_service()), port, foreign: None },
    }
}

fn or_default<T: Default>(all: impl Iterator<Item = T>) -> Vec<T> {
    let all: Vec<_> = all.collect();
    if all.is_empty() { vec![T::default()] } else { all }
}
