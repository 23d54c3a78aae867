//! The results of a vector: its own Services for checks and previews, and the paths of the stage's route (D56, D63).

use konfidence_types::PathRewrite;
use konfidence_types::delivery::{
    DeploymentResult, DeploymentResults, Ingress, IngressPort, ServicePort, ServiceResult,
};

use crate::format::layout::Layout;
use crate::object::ApplicationError;
use crate::object::guess;
use crate::object::json::text;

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
        let options = layout.path_options.get(path).cloned().unwrap_or_default();
        let rewrite = if options.strips { PathRewrite::Strip } else { PathRewrite::None };
        let mut ingress = Ingress::exposed(Some(IngressPort::Number(*port)), rewrite);
        ingress.options = options.rule;
        ingress.path = Some(path.clone());
        add(service, format!("path-{number}"), &[*port], Some(ingress));
    }
    let is_unrouted = |name: &&String| layout.paths.values().all(|(service, _)| service != *name);
    for name in layout.copy.iter().flat_map(|copy| &copy.services).filter(is_unrouted) {
        add(name, "service".into(), layout.services.get(name).map_or(&[], |service| &service.ports), None);
    }
    Some(results).filter(|results| !results.is_empty())
}

/// Returns the name and the port of the Service by which a person can look at a vector that runs side by side (D56).
///
/// `wanted` is `SERVICE` or `SERVICE:PORT`, as the application names it. Without it, the Service is that of the path `/`, or
/// else the one that looks like a front end.
///
/// # Errors
/// If that names no Service with a copy, or no port.
pub fn preview_target<'a>(
    results: &'a DeploymentResults,
    wanted: Option<&str>,
) -> Result<(&'a str, i64), ApplicationError> {
    let mut copied = Vec::new();
    for (name, of_service) in results {
        copied.extend(
            of_service.iter().filter(|result| result.spec["K8sName"] != *name).map(|result| (name.as_str(), result)),
        );
    }
    let (wanted_name, wanted_port) = wanted.map(|text| text.split_once(':').unwrap_or((text, ""))).unzip();
    let found = if let Some(wanted) = wanted_name {
        copied.iter().find(|(name, _)| *name == wanted)
    } else {
        let of_root = copied.iter().find(|(_, result)| result.spec["Ingress"]["Path"] == "/");
        let front_end = copied.iter().find(|(name, _)| guess::is_name_of_front_end(name));
        of_root.or(front_end).or(copied.first().filter(|_| results.len() == 1))
    };
    let Some((name, result)) = found else {
        let mut names: Vec<_> = copied.iter().map(|(name, _)| *name).collect();
        names.dedup();
        let mistake = wanted_name.map(|name| format!("no Service {name} runs side by side; ")).unwrap_or_default();
        return Err(format!("{mistake}name one of the vector's Services with --service: {}", names.join(", ")).into());
    };
    let port = match wanted_port.filter(|port| !port.is_empty()) {
        Some(port) => port.parse().ok(),
        None => result.spec["ServicePorts"][0]["port"].as_i64(),
    };
    let port = port.ok_or_else(|| format!("write the number of a TCP port, as in --service {name}:80"))?;
    Ok((text(&result.spec["K8sName"]), port))
}
