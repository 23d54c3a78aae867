//! The connections that network policies have allowed, and no longer do (D182).

use std::collections::{BTreeMap, BTreeSet};

use super::Effect::{Breaks, MayFail};
use super::graph::{Runner, Side};
use super::{Comparison, Report, certain};
use crate::object::view::{
    CiliumPolicy, CiliumRule, ContainerPort, NetworkPolicy, PolicyPeer, PolicyPort, PolicyRule, Port, ServicePort,
    ServiceSpec,
};
use crate::object::{Key, Kind, Object, Property};
use crate::rules::{self, Names};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Way {
    Ingress,
    Egress,
}

/// The policies of one side, by the pods that they isolate in each direction.
struct Policies<'a>(BTreeMap<(Key<'a>, Way), Vec<&'a Object>>);

/// The other end of a connection.
#[derive(Clone, Copy)]
enum Peer<'c, 'a> {
    Pods(&'c Runner<'a>),
    /// Pods of another namespace, such as the DNS or an Ingress controller.
    Cluster,
    Outside,
}

/// What clients can no longer reach.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Target<'a> {
    Dns,
    Outside,
    Service(&'a str),
}

/// The number and the name of a port of pods. `None`: any.
type PodPort<'a> = Option<(i64, &'a str)>;

const DNS: PodPort<'static> = Some((53, "dns"));

impl<'a> Policies<'a> {
    fn of(side: &Side<'a>) -> Self {
        let mut all = BTreeMap::<_, Vec<_>>::new();
        for policy in side.of_kind(Kind::NetworkPolicy) {
            let spec: NetworkPolicy<'_> = policy.spec();
            let ways = [(Way::Ingress, "Ingress", true), (Way::Egress, "Egress", !spec.egress().is_empty())];
            for (way, name, by_default) in ways {
                if spec.types().any(|type_| type_ == name) || (by_default && spec.types().is_empty()) {
                    for runner in spec.pods().map_or_else(|| side.runners.iter().collect(), |pods| side.matching(pods))
                    {
                        all.entry((runner.object.key(), way)).or_default().push(policy);
                    }
                }
            }
        }
        Self(all)
    }

    /// Returns a policy that isolates `runner`, if none of them allows this connection.
    fn denial(&self, runner: &Runner<'a>, way: Way, peer: Peer<'_, '_>, port: PodPort<'_>) -> Option<&'a Object> {
        let policies = self.0.get(&(runner.object.key(), way))?;
        let specs = policies.iter().map(|policy| policy.spec::<NetworkPolicy<'_>>());
        let is_allowed =
            specs.flat_map(|spec| if way == Way::Ingress { spec.ingress() } else { spec.egress() }).any(|rule| {
                // An empty list stands for everything.
                let mut peers = if way == Way::Ingress { rule.sources() } else { rule.targets() };
                (peers.is_empty() || peers.any(|entry| has_peer(entry, peer)))
                    && (rule.ports().is_empty() || rule.ports().any(|entry| has_port(entry, port)))
            });
        policies.first().copied().filter(|_| !is_allowed)
    }

    /// Returns the policy that keeps `client` from every pod of a Service.
    fn cut(&self, side: &Side<'a>, client: Peer<'_, 'a>, service: &str, port: Option<Port<'_>>) -> Option<&'a Object> {
        let spec: ServiceSpec<'_> = side.service(service)?.spec();
        let port = port.and_then(|port| spec.port(port)).or(spec.ports().next().filter(|_| spec.ports().count() == 1));
        let denials = side.servers(service).into_iter().map(|server| {
            let port = port.and_then(|port| port_of_pods(server, port));
            let of_client = match client {
                Peer::Pods(client) => self.denial(client, Way::Egress, Peer::Pods(server), port),
                _ => None,
            };
            of_client.or_else(|| self.denial(server, Way::Ingress, client, port))
        });
        denials.collect::<Option<Vec<_>>>()?.first().copied()
    }
}

/// The labels of namespaces and the addresses of pods are not known, so a rule for those is taken to fit.
fn has_peer(entry: PolicyPeer<'_>, peer: Peer<'_, '_>) -> bool {
    match peer {
        Peer::Pods(runner) => entry.pods().is_none_or(|pods| pods.matches(&runner.labels)),
        Peer::Cluster => entry.addresses().is_some() || entry.namespaces().is_some(),
        Peer::Outside => entry.addresses().is_some(),
    }
}

fn has_port(entry: PolicyPort<'_>, port: PodPort<'_>) -> bool {
    let Some((number, name)) = port else { return true };
    match entry.first() {
        // The DNS is asked over UDP, which is not the default.
        _ if number == 53 && entry.protocol() != "UDP" => false,
        Some(Port::Number(first)) => (first..=entry.last().unwrap_or(first)).contains(&number),
        Some(Port::Name(own)) => own == name,
        None => true,
    }
}

fn port_of_pods<'a>(server: &Runner<'a>, port: ServicePort<'a>) -> PodPort<'a> {
    let declared = server.ports().find(|own| own.is(port.target()));
    Some((declared.map_or(port.target(), ContainerPort::number).number()?, declared.map_or("", ContainerPort::name)))
}

pub(super) fn find<'a>(comparison: &Comparison<'a>, report: &mut Report) {
    find_cilium_isolation(comparison, report);
    find_gaps(comparison, report);
    let Comparison { before, after, .. } = comparison;
    let [earlier, later] = [before, after].map(Policies::of);
    if later.0.is_empty() {
        return;
    }
    let mut cuts = BTreeMap::<_, BTreeSet<_>>::new();
    let mut add = |policy: &'a Object, effect, target, client: &'a Object| {
        cuts.entry((policy.key(), effect, target)).or_default().insert(client.key())
    };
    for (old, new) in comparison.runners() {
        let newly = |peer, port| {
            later
                .denial(new, Way::Egress, peer, port)
                .filter(|_| earlier.denial(old, Way::Egress, peer, port).is_none())
        };
        if let Some(policy) = newly(Peer::Cluster, DNS) {
            let resolves = new.calls_outside || new.addresses.iter().any(|address| !address.is_in_file());
            add(policy, certain(resolves), Target::Dns, new.object);
        } else if let Some(policy) = newly(Peer::Outside, None).filter(|_| new.calls_outside) {
            add(policy, MayFail, Target::Outside, new.object);
        }
        for address in new.addresses.iter().filter(|address| old.addresses.iter().any(|had| had.place == address.place))
        {
            let port = address.port.map(|port| Port::Number(port.into()));
            let was_cut = earlier.cut(before, Peer::Pods(old), &address.service, port).is_some();
            if let Some(policy) = later.cut(after, Peer::Pods(new), &address.service, port).filter(|_| !was_cut) {
                add(policy, certain(!address.is_in_file()), Target::Service(&address.service), new.object);
            }
        }
    }
    let routes = after.routes.iter().filter(|route| route.object.has(Property::Exposes));
    let balancers = after.of_kind(Kind::Service).filter(|service| service.spec::<ServiceSpec<'_>>().is_balancer());
    let entries = routes.map(|route| (route.object, route.service, route.port));
    for (entry, service, port) in entries.chain(balancers.map(|service| (service, service.name(), None))) {
        let has_worked = !comparison.is_new(entry) && earlier.cut(before, Peer::Cluster, service, port).is_none();
        if let Some(policy) = later.cut(after, Peer::Cluster, service, port).filter(|_| has_worked) {
            add(policy, Breaks, Target::Service(service), entry);
        }
    }
    for ((policy, effect, target), clients) in cuts {
        let fact = match target {
            Target::Dns => rules::cuts_dns(Names::of(clients)),
            Target::Outside => rules::cuts_outside(Names::of(clients)),
            Target::Service(service) => rules::cuts_service(Names::of(clients), service),
        };
        report.add(effect, policy, "spec", fact);
    }
}

/// Finds a policy that moves to the new pods of a workload, while the old ones still serve.
fn find_gaps(comparison: &Comparison<'_>, report: &mut Report) {
    for (running, wanted) in comparison.pairs().filter(|(_, wanted)| wanted.is(Kind::NetworkPolicy)) {
        let [Some(before), Some(after)] = [running, wanted].map(|policy| policy.spec::<NetworkPolicy<'_>>().pods())
        else {
            continue;
        };
        let is_left = |old: &&Runner<'_>| {
            let new = comparison.after.runner(old.object).filter(|new| new.is_lasting);
            !after.matches(&old.labels) && new.is_some_and(|new| after.matches(&new.labels))
        };
        if before != after
            && let Some(old) = comparison.before.matching(before).into_iter().find(is_left)
        {
            report.add(MayFail, wanted, "spec.podSelector", rules::leaves_pods(old.object.key()));
        }
    }
}

/// Finds the first policy of Cilium with rules for outgoing connections. It denies all others, also if its rules only deny.
fn find_cilium_isolation(comparison: &Comparison<'_>, report: &mut Report) {
    let isolates = |policy: &&Object| {
        let spec = || policy.spec::<CiliumPolicy<'_>>();
        policy.type_().group == "cilium.io"
            && spec().egress().or(spec().egress_deny()).is_some()
            && spec().denies_by_default() != Some(false)
    };
    let policies: Vec<_> = comparison.after.all().filter(isolates).collect();
    let mut allowed = policies.iter().flat_map(|policy| policy.spec::<CiliumPolicy<'_>>().egress().unwrap_or_default());
    if !allowed.any(allows_dns) && !comparison.before.all().any(|policy| isolates(&policy)) {
        for policy in policies {
            report.add(MayFail, policy, "spec", rules::denies_all_egress());
        }
    }
}

fn allows_dns(rule: CiliumRule<'_>) -> bool {
    rule.entities().any(|entity| ["all", "cluster"].contains(&entity))
        || rule.ports().flat_map(PolicyRule::ports).any(|port| port.first() == Some(Port::Number(53)))
        || rule.endpoints().any(|pods| pods.match_labels().to_labels().values().any(|value| value == "kube-dns"))
}
