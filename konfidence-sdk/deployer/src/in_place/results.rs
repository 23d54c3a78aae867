//! The results of a vector: its own Services for checks and previews, and the paths of the stage's route (D56, D63).

use konfidence_sdk_core::registry::application::layout::Layout;
use konfidence_types::PathRewrite;
use konfidence_types::delivery::{
    DeploymentResult, DeploymentResults, Ingress, IngressPort, ServicePort, ServiceResult,
};

/// Returns a component for each Service of the application that has a copy or a path. There are none without either.
pub(super) fn of(layout: &Layout, namespace: &str) -> Option<DeploymentResults> {
    let mut results = DeploymentResults::new();
    let mut add = |service: &String, name: String, ports: &[i32], ingress| {
        let own = layout.copy.as_ref().filter(|copy| copy.services.contains(service)).map(|copy| copy.name_of(service));
        let ports = ports.iter().map(|port| ServicePort::new(format!("port-{port}"), *port)).collect();
        let spec = ServiceResult::new(namespace, own.as_ref().unwrap_or(service), ports, ingress);
        results.entry(service.clone()).or_default().push(DeploymentResult::service(name, &spec));
    };
    for (number, (path, (service, port))) in (1..).zip(&layout.paths) {
        let mut ingress = Ingress::exposed(Some(IngressPort::Number(*port)), PathRewrite::None);
        ingress.path = Some(path.clone());
        add(service, format!("path-{number}"), &[*port], Some(ingress));
    }
    let is_unrouted = |name: &&String| layout.paths.values().all(|(service, _)| service != *name);
    for name in layout.copy.iter().flat_map(|copy| &copy.services).filter(is_unrouted) {
        add(name, "service".into(), layout.services.get(name).map_or(&[], |service| &service.ports), None);
    }
    Some(results).filter(|results| !results.is_empty())
}
