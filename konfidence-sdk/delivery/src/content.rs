//! From the results of a deployment to the rules of a route, or to the content error that prevents them (R28 to R40).

use std::collections::BTreeMap;

use konfidence_sdk_core::condition::{cut, foreign};
use konfidence_sdk_core::first_of;
use konfidence_types::RouteRule;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::ActivationReason::{
    self, AmbiguousPort, CrossNamespaceBackend, DuplicateIngressName, InvalidIngressName, InvalidResult, NoUsablePort,
    PortNotFound, TooManyResults,
};
use konfidence_types::delivery::{
    DeploymentReason, DeploymentResult, DeploymentResults, HTTP_SERVICE, IngressPort, MAX_RULES, RouteOptions,
    ServicePort, ServiceResult, VectorDeployment, annotation, label,
};
use serde::Deserialize;

use super::snapshot::reported;

/// Maximum length of a path element, and of the name of a Service or a port.
const MAX_NAME: usize = 63;
/// Maximum number of offenders that a message names (R40).
const MAX_OFFENDERS: usize = 10;
/// Maximum length of the description of one offender, in bytes.
const MAX_OFFENDER: usize = 300;

/// The content errors in the order of R40, each with what is wrong and the remedy.
const ERRORS: [(ActivationReason, &str); 7] = [
    (InvalidResult, "the deployer must correct these results"),
    (
        InvalidIngressName,
        "an exposed name has at most 63 of a-z, 0-9, '.', '_' and '-', with a letter or digit at each end",
    ),
    (DuplicateIngressName, "only one component may expose a name; rename the others"),
    (CrossNamespaceBackend, "an exposed Service must be in the namespace of the Stage"),
    (PortNotFound, "these results name a TCP port that their Service does not have"),
    (NoUsablePort, "an exposed Service needs a TCP port"),
    (
        AmbiguousPort,
        "a Service has several TCP ports; call one http, or choose one with Ingress.Port or the annotation konfidence.cloud/ingress-port",
    ),
];

/// Why results cannot be routed.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ContentError {
    pub(super) reason: ActivationReason,
    pub(super) message: String,
}

/// Returns one rule for each exposed result, sorted by name (R34).
pub(super) fn rules(results: Option<&DeploymentResults>, namespace: &str) -> Result<Vec<RouteRule>, ContentError> {
    let mut rules = Vec::new();
    let mut offenders: Vec<(ActivationReason, String)> = Vec::new();
    let mut components: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (component, results) in results.into_iter().flatten() {
        for result in results.iter().filter(|result| is_exposed(result)) {
            components
                .entry(result.spec["Ingress"]["Path"].as_str().map_or(&result.name, rule_name))
                .or_default()
                .push(component);
            match rule(component, result, namespace) {
                Ok(rule) => rules.push(rule),
                Err((reason, detail)) => offenders.push((reason, format!("{} ({detail})", result.name))),
            }
        }
    }
    for (name, components) in components.iter().filter(|(_, components)| components.len() > 1) {
        offenders.push((DuplicateIngressName, format!("{name} ({})", components.join(", "))));
    }
    for (reason, remedy) in ERRORS {
        let named = offenders.iter().filter(|(it, _)| *it == reason).map(|(_, text)| cut(text, MAX_OFFENDER));
        let named = first_of(named, MAX_OFFENDERS, ", ");
        if !named.is_empty() {
            return Err(ContentError { reason, message: format!("{remedy}: {named}") });
        }
    }
    if rules.len() > MAX_RULES {
        let message =
            format!("{} results are exposed, and a route holds at most {MAX_RULES}; expose fewer", rules.len());
        return Err(ContentError { reason: TooManyResults, message });
    }
    rules.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(rules)
}

/// Returns the options of those rules (R109).
pub(super) fn options(results: Option<&DeploymentResults>) -> RouteOptions {
    let exposed = results.into_iter().flatten().flat_map(|(_, results)| results).filter(|result| is_exposed(result));
    let of_result = |result: &DeploymentResult| {
        let ingress = ServiceResult::deserialize(&result.spec).ok()?.ingress?;
        let name = ingress.path.as_deref().map_or(&*result.name, rule_name).to_owned();
        (!ingress.options.is_empty()).then_some((name, ingress.options))
    };
    exposed.filter_map(of_result).collect()
}

/// Returns why `deployment` exposes nothing, so that a mistyped opt-in is not taken for a decision.
pub(super) fn why_unexposed(deployment: &VectorDeployment) -> String {
    let collected = reported(deployment, READY).filter(|it| it.reason == DeploymentReason::ResultsCollected.as_str());
    let results = deployment.status.iter().flat_map(|status| status.deployment_results.iter().flatten());
    let services = results.flat_map(|(_, results)| results).filter(|result| result.type_ == HTTP_SERVICE);
    let names = first_of(services.map(|result| cut(&result.name, MAX_OFFENDER)), MAX_OFFENDERS, ", ");
    match collected {
        Some(ready) if !ready.message.is_empty() => foreign(&ready.message),
        Some(_) if names.is_empty() => {
            format!(
                "no Service has both the label {} and the annotation {}",
                label::DEPLOYMENT_NAME,
                annotation::RESULT
            )
        }
        Some(_) => format!("no Service has the annotation {}: \"true\"", annotation::INGRESS),
        None if names.is_empty() => format!("the deployer reports no result of the type {HTTP_SERVICE}"),
        None => format!("Ingress.Enabled, with these capitals, is not true in the results {names}"),
    }
}

/// Returns why it looks like a mistake that the result `name` is not exposed, if it does (R98). Only in assisted mode is the
/// opt-in typed by hand.
pub(super) fn suspect_opt_in(deployment: &VectorDeployment, name: &str) -> Option<String> {
    let ready = reported(deployment, READY).filter(|it| it.reason == DeploymentReason::ResultsCollected.as_str())?;
    let results = deployment.status.iter().flat_map(|status| status.deployment_results.iter().flatten());
    match results.flat_map(|(_, results)| results).find(|result| result.name == name) {
        Some(result) if !result.spec["Ingress"].is_null() => None,
        // `Ready` has a message only if an opt-in was ignored.
        _ if !ready.message.is_empty() => Some(foreign(&ready.message)),
        Some(_) => Some(format!("its Service has no annotation {}; write \"true\" or \"false\"", annotation::INGRESS)),
        None => None,
    }
}

/// R32: other results are neither routed nor validated.
fn is_exposed(result: &DeploymentResult) -> bool {
    result.type_ == HTTP_SERVICE && result.spec["Ingress"]["Enabled"] == true
}

fn rule(component: &str, result: &DeploymentResult, namespace: &str) -> Result<RouteRule, (ActivationReason, String)> {
    let service = ServiceResult::deserialize(&result.spec).map_err(|error| (InvalidResult, error.to_string()))?;
    let (ports, ingress) = (service.service_ports.unwrap_or_default(), service.ingress.unwrap_or_default());
    if !is_dns_label(&service.k8s_name) {
        return Err((InvalidResult, format!("{:?} is not the name of a Service", service.k8s_name)));
    }
    if let Some(IngressPort::Name(name)) = &ingress.port
        && !is_dns_label(name)
    {
        return Err((InvalidResult, format!("{name:?} is not the name of a port")));
    }
    if let Some(port) = ports.iter().find(|port| !is_port(port.port)) {
        return Err((InvalidResult, format!("{} is not the number of a port", port.port)));
    }
    if !is_path_element(&result.name) {
        return Err((InvalidIngressName, format!("of {component}")));
    }
    if let Some(path) = ingress.path.as_ref().filter(|path| !path.starts_with('/') || !is_rule_name(rule_name(path))) {
        return Err((InvalidIngressName, format!("the path {path:?}, which is not like / or /api/v1")));
    }
    if service.namespace != namespace {
        return Err((CrossNamespaceBackend, format!("Service {}/{}", service.namespace, service.k8s_name)));
    }
    let port = choose_port(&ports, ingress.port.as_ref()).map_err(|reason| {
        let wanted = ingress.port.map(|port| format!("port {port} of ")).unwrap_or_default();
        let numbers: Vec<_> = ports.iter().filter(|port| port.is_tcp()).map(|port| port.port.to_string()).collect();
        let offered = if numbers.is_empty() { String::new() } else { format!(", which has {}", numbers.join(", ")) };
        (reason, format!("{wanted}Service {}{offered}", service.k8s_name))
    })?;
    let (name, component) = (ingress.path.as_deref().map_or(&*result.name, rule_name).to_owned(), component.to_owned());
    Ok(RouteRule { name, component, service: service.k8s_name, port, rewrite: ingress.rewrite })
}

/// R33
fn choose_port(ports: &[ServicePort], wanted: Option<&IngressPort>) -> Result<i32, ActivationReason> {
    let only = |is_it: &dyn Fn(&ServicePort) -> bool| {
        let mut found = ports.iter().filter(|port| port.is_tcp() && is_it(port));
        found.next().filter(|_| found.next().is_none()).map(|port| port.port)
    };
    let named = |name: &str| only(&|port| port.name.as_deref() == Some(name));
    match wanted {
        _ if !ports.iter().any(ServicePort::is_tcp) => Err(NoUsablePort),
        Some(IngressPort::Name(name)) => named(name).ok_or(PortNotFound),
        Some(number) => only(&|port| IngressPort::Number(port.port) == *number).ok_or(PortNotFound),
        None => named("http")
            .or_else(|| only(&|_| true))
            .or_else(|| only(&|port| port.app_protocol.as_deref() == Some("http")))
            .ok_or(AmbiguousPort),
    }
}

/// Returns whether stored rules are such as [`rules`] returns. Others were damaged or forged (R79).
pub(super) fn are_valid(rules: &[RouteRule]) -> bool {
    rules.len() <= MAX_RULES
        && rules.is_sorted_by(|one, next| one.name < next.name)
        && rules.iter().all(|rule| is_rule_name(&rule.name) && is_dns_label(&rule.service) && is_port(rule.port))
}

/// Returns the name of the rule for a path: its only element, or else the whole path (G50).
pub(super) fn rule_name(path: &str) -> &str {
    let path = path.strip_suffix('/').filter(|rest| !rest.is_empty()).unwrap_or(path);
    path.strip_prefix('/').filter(|element| !element.is_empty() && !element.contains('/')).unwrap_or(path)
}

fn is_rule_name(name: &str) -> bool {
    match name.strip_prefix('/') {
        Some(path) => path.is_empty() || (name.len() <= MAX_NAME && path.split('/').all(is_path_element)),
        None => is_path_element(name),
    }
}

fn is_port(number: i32) -> bool {
    (1..=65535).contains(&number)
}

/// R28
fn is_path_element(name: &str) -> bool {
    is_name(name, "._-")
}

fn is_dns_label(name: &str) -> bool {
    is_name(name, "-")
}

/// Returns whether `name` consists of lower-case letters and digits, with characters of `inner` between them.
fn is_name(name: &str, inner: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    name.len() <= MAX_NAME
        && name.starts_with(is_plain)
        && name.ends_with(is_plain)
        && name.chars().all(|letter| is_plain(letter) || inner.contains(letter))
}
