//! Services, and the objects that bring requests to them from outside.

use std::collections::BTreeSet;

use kube::core::{Selector, SelectorExt};
use serde_json::Value;

use super::Pods;
use super::json::{count, equalities, items, stored_labels, text};
use crate::object::Labels;

#[derive(Clone, Debug)]
pub struct Service {
    /// `None`: its endpoints are kept by hand, or it is only a name.
    selector: Option<Selector>,
    pub stored_selector: Labels,
    pub type_: String,
    pub is_headless: bool,
    /// The name and the number of each TCP port.
    pub tcp_ports: Vec<(String, i32)>,
    pub node_ports: Vec<i32>,
    /// The names by which it asks pods for their ports. `None`: it has a port that any pod can take.
    target_names: Option<Vec<String>>,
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
            target_names: ports.iter().map(|port| port["targetPort"].as_str().map(str::to_owned)).collect(),
        }
    }

    /// Returns whether `pods` have one of its ports. A pod without a named port gets no request for it.
    pub fn finds_port_in(&self, pods: &Pods) -> bool {
        let names = self.target_names.as_ref().filter(|names| !names.is_empty());
        names.is_none_or(|names| names.iter().any(|name| name.parse::<u16>().is_ok() || pods.have_port(name)))
    }

    /// Returns whether it leads to something outside of the application.
    pub fn is_external(&self) -> bool {
        self.selector.is_none()
    }

    /// Returns whether it is only a name in the DNS, whatever its selector says.
    pub fn is_alias(&self) -> bool {
        self.type_ == "ExternalName"
    }

    /// Returns whether its selector fits these labels. An empty one selects nothing.
    pub fn selects(&self, labels: &Labels) -> bool {
        self.selector.as_ref().is_some_and(|selector| !selector.selects_all() && selector.matches(labels))
    }
}

/// An Ingress, an HTTPRoute, or a route of another kind, of which only the hosts are read.
#[derive(Clone, Debug)]
pub struct Routing {
    /// As they are written.
    pub hosts: Vec<String>,
    /// The names of its Gateways.
    pub parents: Vec<String>,
    pub has_tls: bool,
}

impl Routing {
    pub(super) fn parse(spec: &Value) -> Self {
        let hosts = items(&spec["rules"]).iter().map(|rule| &rule["host"]).chain(items(&spec["hostnames"]));
        Self {
            hosts: hosts.filter_map(Value::as_str).map(str::to_owned).collect(),
            parents: items(&spec["parentRefs"]).iter().map(|parent| text(&parent["name"]).to_owned()).collect(),
            has_tls: !spec["tls"].is_null(),
        }
    }

    /// Returns its hosts in lower case.
    pub fn host_names(&self) -> BTreeSet<String> {
        self.hosts.iter().filter(|host| !host.is_empty()).map(|host| host.to_lowercase()).collect()
    }
}
