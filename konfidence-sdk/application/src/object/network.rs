//! Services, and the objects that bring requests to them from outside.

use std::collections::BTreeSet;

use kube::core::{Selector, SelectorExt};
use serde_json::Value;

use super::guess;
use super::json::{count, equalities, fields, items, spelling, stored_labels, text};
use super::kinds::Kind;
use crate::format::layout::Labels;

#[derive(Clone, Debug)]
pub(crate) struct Service {
    /// `None`: its endpoints are kept by hand, or it is only a name.
    selector: Option<Selector>,
    pub(crate) stored_selector: Labels,
    pub(crate) type_: String,
    pub(crate) is_headless: bool,
    /// The name and the number of each TCP port.
    pub(crate) tcp_ports: Vec<(String, i32)>,
    pub(crate) node_ports: Vec<i32>,
}

impl Service {
    pub(super) fn parse(spec: &Value) -> Self {
        let ports = items(&spec["ports"]);
        let of_tcp = ports.iter().filter(|port| matches!(text(&port["protocol"]), "" | "TCP"));
        Self {
            selector: (!spec["selector"].is_null()).then(|| equalities(&spec["selector"])),
            stored_selector: stored_labels(&spec["selector"]),
            type_: text(&spec["type"]).to_owned(),
            is_headless: spec["clusterIP"] == "None",
            tcp_ports: of_tcp
                .filter_map(|port| Some((text(&port["name"]).to_owned(), count(&port["port"])?)))
                .collect(),
            node_ports: ports.iter().filter_map(|port| count(&port["nodePort"])).collect(),
        }
    }

    /// Returns whether it leads to something outside of the application.
    pub(crate) fn is_external(&self) -> bool {
        self.selector.is_none()
    }

    /// Returns whether it is only a name in the DNS, whatever its selector says.
    pub(crate) fn is_alias(&self) -> bool {
        self.type_ == "ExternalName"
    }

    /// Returns whether its selector fits these labels. An empty one selects nothing.
    pub(super) fn selects(&self, labels: &Labels) -> bool {
        self.selector.as_ref().is_some_and(|selector| !selector.selects_all() && selector.matches(labels))
    }
}

/// An Ingress, an HTTPRoute, or a route of another kind, of which only the hosts are read.
#[derive(Clone, Debug)]
pub(crate) struct Routing {
    /// As they are written.
    pub(crate) hosts: Vec<String>,
    /// The names of its Gateways.
    pub(crate) parents: Vec<String>,
    pub(crate) has_tls: bool,
    /// Each with its host, which is empty for any.
    rules: Vec<(String, Rule)>,
    /// An annotation that changes what its rules do.
    instruction: Option<String>,
}

/// A path prefix and its `SERVICE:PORT`, or what the rule has besides those.
type Rule = Result<(String, String), String>;

impl Routing {
    pub(super) fn parse(kind: Kind, object: &Value) -> Self {
        let spec = &object["spec"];
        let hosts = items(&spec["rules"]).iter().map(|rule| &rule["host"]).chain(items(&spec["hostnames"]));
        let mut routing = Self {
            hosts: hosts.filter_map(Value::as_str).map(str::to_owned).collect(),
            parents: items(&spec["parentRefs"]).iter().map(|parent| text(&parent["name"]).to_owned()).collect(),
            has_tls: !spec["tls"].is_null(),
            rules: Vec::new(),
            instruction: None,
        };
        if kind == Kind::Ingress {
            let mut annotations = fields(&object["metadata"]["annotations"]).map(|(name, _)| name);
            routing.instruction = annotations.find(|name| guess::instructs_ingress_controller(name)).cloned();
            routing.rules = rules_of_ingress(spec);
        } else if kind == Kind::HttpRoute {
            let hosts = Some(routing.host_names()).filter(|hosts| !hosts.is_empty());
            for host in hosts.unwrap_or_else(|| [String::new()].into()) {
                let rules = items(&spec["rules"]).iter().flat_map(rules_of_http_route);
                routing.rules.extend(rules.map(|rule| (host.clone(), rule)));
            }
        }
        routing
    }

    /// Returns its hosts in lower case.
    pub(crate) fn host_names(&self) -> BTreeSet<String> {
        self.hosts.iter().filter(|host| !host.is_empty()).map(|host| host.to_lowercase()).collect()
    }

    /// Returns the path prefixes on `host` with their `SERVICE:PORT`, the most specific first, or what it has besides those.
    pub(crate) fn prefixes_on(&self, host: &str) -> Result<Vec<(String, String)>, String> {
        let own = self.rules.iter().filter(|(other, _)| other.eq_ignore_ascii_case(host));
        let for_any = self.rules.iter().filter(|(other, _)| other.is_empty());
        let prefixes = own.chain(for_any).map(|(_, rule)| rule.clone()).collect::<Result<Vec<_>, _>>()?;
        match &self.instruction {
            Some(annotation) if !prefixes.is_empty() => Err(format!("the annotation {annotation}")),
            _ => Ok(prefixes),
        }
    }
}

fn backend(service: &Value, port: &Value) -> String {
    format!("{}:{}", text(service), spelling(port))
}

fn rules_of_ingress(spec: &Value) -> Vec<(String, Rule)> {
    let mut rules = Vec::new();
    for rule in items(&spec["rules"]) {
        for entry in items(&rule["http"]["paths"]) {
            let path = text(&entry["path"]);
            let parsed = match text(&entry["pathType"]) {
                "Exact" => Err(format!("the exact path {path}")),
                _ => rule_of_ingress(path, &entry["backend"]),
            };
            rules.push((text(&rule["host"]).to_owned(), parsed));
        }
    }
    if !spec["defaultBackend"].is_null() {
        rules.push((String::new(), rule_of_ingress("/", &spec["defaultBackend"])));
    }
    rules
}

fn rule_of_ingress(path: &str, target: &Value) -> Rule {
    let service = &target["service"];
    if service.is_null() {
        return Err(format!("a backend for {path} that is no Service"));
    }
    let port = service["port"].get("number").unwrap_or(&service["port"]["name"]);
    Ok((path.to_owned(), backend(&service["name"], port)))
}

/// Returns a rule for each match of one rule of an HTTPRoute.
fn rules_of_http_route(rule: &Value) -> Vec<Rule> {
    let of_match = |matched: &Value| {
        require_only(rule, &["backendRefs", "matches", "name"])?;
        let [target] = items(&rule["backendRefs"]) else { return Err("a rule with several backends, or none".into()) };
        require_only(target, &["group", "kind", "name", "port", "weight"])?;
        require_only(matched, &["path"])?;
        match text(&matched["path"]["type"]) {
            "" | "PathPrefix" => {
                Ok((text(&matched["path"]["value"]).to_owned(), backend(&target["name"], &target["port"])))
            }
            other => Err(format!("a path of the type {other}")),
        }
    };
    match items(&rule["matches"]) {
        [] => vec![of_match(&Value::Null)],
        matches => matches.iter().map(of_match).collect(),
    }
}

fn require_only(value: &Value, known: &[&str]) -> Result<(), String> {
    let is_set = |field: &Value| !field.is_null() && field.as_array().is_none_or(|all| !all.is_empty());
    match fields(value).find(|(name, field)| !known.contains(&name.as_str()) && is_set(field)) {
        Some((name, _)) => Err(format!("a rule with `{name}`")),
        None => Ok(()),
    }
}
