//! The rules about the way of a request, from an Ingress to a container's port.

const SEED: &str = "apiVersion: v1\nkind: Pod\nmetadata: {name: seed, labels: {app: seed}}\nspec: {containers: [{name: seed, image: 'web:1.4'}]}";
const POLICY: &str = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: web}\nspec: {podSelector: {matchLabels: {app: web}}, policyTypes: [Egress], egress: [{}]}";

declare! {
    /// A Service loses all its endpoints, so that its clients get "connection refused" or a 503.
    ServiceNoPods "service-no-pods" [Breaks, MayFail] Files("helm");
    harmful Set("Deployment web", "tier: front", "tier: frontend");
    harmless Set("Service web", "selector: {tier: front}", "selector: {app: web}");
    fn selects_nothing(workload, labels) "selects no pod", "those of {workload} lack {labels}",
        "make the selector and the labels of the pods agree";
    fn selector_lost(workload) "loses its selector, and with it the pods of {workload}", "", "restore it, or provide its endpoints";
    fn pods_gone(workload) "selects no pod of the files, now that {workload} is gone", "", "select the pods that take its place, or drop it too";

    /// A Service moves to pods that have yet to start, and has no endpoints until one is ready.
    ServiceGap "service-gap" [Interrupts] Files("helm");
    harmful Set("Deployment web", "tier: front", "tier: edge"), Set("Service web", "tier: front", "tier: edge");
    harmless Set("Service web", "selector: {tier: front}", "selector: {app: web}");
    fn gap(labels) "has no pod until a new one is ready", "those that run lack {labels}",
        "keep versions out of the selector, and give the pods a new label one release earlier";

    /// A Service also selects pods that do not serve it, such as those of a Job.
    ServiceOtherPods "service-other-pods" [Interrupts] Files("helm");
    given Add(SEED);
    harmful Set("Pod seed", "app: seed", "app: db");
    harmless Set("Pod seed", "app: seed", "app: db-seed");
    fn other_pods(workload) "also selects the pods of {workload}, which get a share of its requests", "",
        "give those pods other labels, or narrow the selector";

    /// The files no longer have a Service or one of its ports, while its pods stay. Clients outside of the files may still call it.
    ServiceDropped "service-dropped" [MayFail] Files("helm");
    given Remove("Ingress shop");
    harmful Remove("Service web");
    harmless Remove("Service web"), Remove("Deployment web");
    fn port_dropped(ports) "no longer has the port {ports}", "clients outside of the files may still call it", "keep it until they use another";
    fn names_lost(workload) "is no longer in the files", "the pods of {workload} lose their names in the DNS",
        "keep it as long as `serviceName` names it";
    fn service_dropped(workload) "is no longer in the files", "clients outside of them may still call {workload}",
        "keep it until they have another address";

    /// The `targetPort` of a Service is no port of its pods.
    TargetPort "target-port" [Breaks, MayFail] Files("helm");
    harmful Set("Deployment web", "name: http", "name: web");
    harmless Set("Service web", "targetPort: http", "targetPort: 8080");
    fn no_target(port, target, workload, ports) "would reach no pod on its port {port}",
        "its targetPort is {target}, but the ports of {workload} are {ports}",
        "set `targetPort` to the port on which the program listens, or keep the container's port";

    /// A probe asks a port that its container does not have. The pod never becomes ready, or ends in `CrashLoopBackOff`.
    ProbePort "probe-port" [Breaks, MayFail] Files("helm");
    harmful Set("Deployment web", "containerPort: 8080", "containerPort: 9090");
    harmless Set("Deployment web", "{port: 8080}", "{port: http}");
    fn probes_nothing(port, ports) "probes the port {port}, which it does not have", "the ports of its container are {ports}",
        "probe the port on which the program listens";

    /// An Ingress, a route or a webhook leads to a Service or a port that does not exist.
    RouteBackend "route-backend" [Breaks, MayFail] Files("helm");
    harmful Set("Service web", "port: 80", "port: 8080");
    harmless Set("Ingress shop", "{number: 80}", "{name: http}");
    fn no_such_port(address, port, service, ports) "sends {address} to a port that does not exist",
        "it names {port}, and the ports of Service {service} are {ports}", "name a Service and a port that exist";
    fn no_such_backend(address, service) "sends {address} to Service {service}, which the files do not have", "",
        "name a Service and a port that exist";

    /// A host, a path or a load balancer no longer brings requests.
    EntryDropped "entry-dropped" [Breaks, Interrupts, MayFail] Files("helm");
    harmful Remove("Ingress shop");
    harmless Set("Ingress shop", "{name: shop}", "{name: store}");
    fn cut_off(addresses) "no longer serves {addresses}", "nothing else leads to that Service", "keep the rule for as long as clients use that address";
    fn not_served(addresses) "no longer serves {addresses}", "", "keep the rule for as long as clients use that address";
    fn balancer_lost() "loses its load balancer", "the address that clients and the DNS have goes with it", "keep it until the DNS leads elsewhere";
    fn node_ports_lost() "no longer has its node ports", "", "keep them for as long as clients use them";
    fn outer_port_lost(ports) "no longer takes requests from outside on the port {ports}", "", "keep it for as long as clients use it";

    /// An Ingress or a load balancer gets another address, controller or certificate.
    EntryChanged "entry-changed" [MayFail, Interrupts] Files("helm");
    harmful Set("Ingress shop", "ingressClassName: traefik", "ingressClassName: nginx");
    harmless Set("Ingress shop", "{name: shop}", "{name: store}");
    fn balancer_rebuilt(setting) "changes {setting}, for which its load balancer may be built anew", "",
        "add a second one with the new setting, and move the DNS to that";
    fn balancer_goes() "is no longer in the files", "its load balancer goes with it, with the address that the DNS has",
        "keep it under this name until the DNS leads elsewhere";
    fn other_class(from, to) "moves from the class {from} to {to}, whose controller may have another address", "",
        "add a second Ingress of the new class, and move the DNS to that";
    fn certificate_lost(hosts) "no longer has a certificate for {hosts}", "", "keep it, unless TLS ends elsewhere";

    /// An environment variable, an argument or a config file names a Service or a port that does not exist.
    Address "address" [Breaks, MayFail] Files("helm");
    harmful Set("Service db", "{name: db}", "{name: postgres}");
    harmless Set("Service db", "{name: db}", "{name: postgres}"), Set("ConfigMap settings", "//db:5432", "//postgres:5432");
    fn calls_no_port(service, place, ports) "calls a port that Service {service} does not have", "{place} names it, and the ports are {ports}",
        "make the address and the Service agree";
    fn calls_dropped(service, place) "names Service {service} in {place}, and the files no longer have that", "",
        "name the Service that takes its place, or keep it";
    fn calls_unknown(place, earlier) "names a host in {place} that is no Service of the files, in place of {earlier}", "",
        "correct it, or make sure that the namespace has such a Service";

    /// A NetworkPolicy cuts a connection that has worked. A first policy for egress often forgets the DNS.
    NetworkPolicy "network-policy" [Breaks, MayFail] Files("helm");
    given Add(POLICY);
    harmful Set("NetworkPolicy web", "egress: [{}]", "egress: [{ports: [{port: 5432}]}]");
    harmless Set("NetworkPolicy web", "egress: [{}]", "egress: [{ports: [{port: 5432}, {port: 53, protocol: UDP}]}]");
    fn cuts_dns(clients) "cuts {clients} off from the DNS", "", "add a rule that allows the port 53 of UDP";
    fn cuts_outside(clients) "cuts {clients} off from hosts outside of the cluster", "", "add a rule that allows that connection";
    fn cuts_service(clients, service) "cuts {clients} off from Service {service}", "", "add a rule that allows that connection";
    fn leaves_pods(workload) "leaves the running pods of {workload}", "a default-deny policy then cuts them off", "keep versions out of the selector";
    fn denies_all_egress() "denies its pods every outgoing connection that no rule allows, also to the DNS", "",
        "allow the port 53, or set `enableDefaultDeny.egress` to false";
}
