//! Services, the routes to them, and network policies.

use super::{LabelSelector, List, Map, Port};

views! {
    ServiceSpec {
        type_: &'a str = "type",
        cluster_ip: &'a str = "clusterIP",
        balancer_ip: &'a str = "loadBalancerIP",
        selector: Map<'a> = "selector",
        ports: List<'a, ServicePort<'a>> = "ports",
    }
    ServicePort {
        name: &'a str = "name",
        number: Port<'a> = "port",
        target_port: Option<Port<'a>> = "targetPort",
        node_port: Option<Port<'a>> = "nodePort",
    }
    Ingress {
        class: Option<&'a str> = "ingressClassName",
        default_backend: Option<IngressBackend<'a>> = "defaultBackend",
        old_default_backend: Option<IngressBackend<'a>> = "backend",
        rules: List<'a, IngressRule<'a>> = "rules",
        tls: List<'a, IngressTls<'a>> = "tls",
    }
    IngressRule {
        host: &'a str = "host",
        paths: List<'a, IngressPath<'a>> = "http" / "paths",
    }
    IngressPath {
        path: &'a str = "path",
        type_: &'a str = "pathType",
        backend: IngressBackend<'a> = "backend",
    }
    IngressBackend {
        service: Option<&'a str> = "service" / "name",
        port_number: Option<Port<'a>> = "service" / "port" / "number",
        port_name: Option<Port<'a>> = "service" / "port" / "name",
        old_service: &'a str = "serviceName",
        old_port: Option<Port<'a>> = "servicePort",
    }
    IngressTls {
        hosts: List<'a, &'a str> = "hosts",
        secret: Option<&'a str> = "secretName",
    }
    /// The spec of any route of the Gateway API.
    GatewayRoute {
        hosts: List<'a, &'a str> = "hostnames",
        rules: List<'a, GatewayRule<'a>> = "rules",
    }
    GatewayRule {
        matches: List<'a, GatewayMatch<'a>> = "matches",
        backends: List<'a, BackendRef<'a>> = "backendRefs",
    }
    GatewayMatch {
        path: &'a str = "path" / "value",
        type_: &'a str = "path" / "type",
    }
    BackendRef {
        group: &'a str = "group",
        kind: Option<&'a str> = "kind",
        namespace: Option<&'a str> = "namespace",
        name: &'a str = "name",
        port: Option<Port<'a>> = "port",
    }
    TraefikRoute {
        rules: List<'a, TraefikRule<'a>> = "routes",
    }
    TraefikRule {
        expression: &'a str = "match",
        services: List<'a, BackendRef<'a>> = "services",
    }
    OpenShiftRoute {
        host: &'a str = "host",
        path: &'a str = "path",
        backend: Option<BackendRef<'a>> = "to",
    }
    VirtualService {
        hosts: List<'a, &'a str> = "hosts",
        http: List<'a, IstioRule<'a>> = "http",
        tcp: List<'a, IstioRule<'a>> = "tcp",
        tls: List<'a, IstioRule<'a>> = "tls",
    }
    IstioRule {
        destinations: List<'a, IstioDestination<'a>> = "route",
    }
    IstioDestination {
        host: &'a str = "destination" / "host",
        port: Option<Port<'a>> = "destination" / "port" / "number",
    }
    /// A configuration of webhooks, or an `APIService`.
    Extension {
        webhooks: List<'a, Webhook<'a>> = "webhooks",
        service: Option<BackendRef<'a>> = "spec" / "service",
    }
    Webhook {
        service: BackendRef<'a> = "clientConfig" / "service",
    }
    NetworkPolicy {
        pods: Option<LabelSelector<'a>> = "podSelector",
        types: List<'a, &'a str> = "policyTypes",
        ingress: List<'a, PolicyRule<'a>> = "ingress",
        egress: List<'a, PolicyRule<'a>> = "egress",
    }
    PolicyRule {
        sources: List<'a, PolicyPeer<'a>> = "from",
        targets: List<'a, PolicyPeer<'a>> = "to",
        ports: List<'a, PolicyPort<'a>> = "ports",
    }
    PolicyPeer {
        pods: Option<LabelSelector<'a>> = "podSelector",
        namespaces: Option<LabelSelector<'a>> = "namespaceSelector",
        addresses: Option<Map<'a>> = "ipBlock",
    }
    PolicyPort {
        protocol: &'a str = "protocol",
        first: Option<Port<'a>> = "port",
        last: Option<i64> = "endPort",
    }
    CiliumPolicy {
        egress: Option<List<'a, CiliumRule<'a>>> = "egress",
        egress_deny: Option<List<'a, CiliumRule<'a>>> = "egressDeny",
        denies_by_default: Option<bool> = "enableDefaultDeny" / "egress",
    }
    CiliumRule {
        entities: List<'a, &'a str> = "toEntities",
        endpoints: List<'a, LabelSelector<'a>> = "toEndpoints",
        ports: List<'a, PolicyRule<'a>> = "toPorts",
    }
}

impl<'a> ServiceSpec<'a> {
    /// Returns its port with this number or name.
    pub(crate) fn port(self, wanted: Port<'_>) -> Option<ServicePort<'a>> {
        self.ports().find(|port| wanted == port.number() || wanted == Port::Name(port.name()))
    }

    pub(crate) fn is_balancer(self) -> bool {
        self.type_() == "LoadBalancer"
    }

    pub(crate) fn is_alias(self) -> bool {
        self.type_() == "ExternalName"
    }

    /// Returns whether its name stands for other addresses, on which any port may be open.
    pub(crate) fn has_any_port(self) -> bool {
        self.is_alias() || self.cluster_ip() == "None"
    }
}

impl<'a> ServicePort<'a> {
    /// Returns the port of the pods to which it leads.
    pub(crate) fn target(self) -> Port<'a> {
        self.target_port().unwrap_or(self.number())
    }
}
