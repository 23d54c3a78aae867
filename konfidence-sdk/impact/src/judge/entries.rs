//! The ways into the application: Ingresses, routes, webhooks and load balancers (D182).

use std::collections::{BTreeMap, BTreeSet};

use super::Effect::{Breaks, Interrupts, MayFail};
use super::graph::{Route, Side, list_ports};
use super::{Comparison, Report, certain};
use crate::object::view::{Ingress, IngressRule, IngressTls, ServicePort, ServiceSpec};
use crate::object::{Kind, Object, Property, Type, guess};
use crate::rules::{self, Doubt, Names};

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    find_broken_routes(comparison, report);
    find_lost_addresses(comparison, report);
    for running in comparison
        .before
        .all()
        .filter(|running| matches!(running.kind, Kind::Service | Kind::Ingress) && !comparison.is_kept(running))
    {
        let wanted = comparison.after.get(running.key());
        if running.is(Kind::Ingress) {
            compare_ingresses(running, wanted, report);
        } else if is_balancer(running) && !wanted.is_some_and(is_balancer) {
            describe_lost_balancer(comparison, running, report);
        } else if let Some(wanted) = wanted {
            compare_exposure(running, wanted, report);
        }
    }
}

fn reaches(side: &Side<'_>, route: &Route<'_>) -> bool {
    let spec = side.service(route.service).map(Object::spec::<ServiceSpec<'_>>);
    spec.is_some_and(|spec| spec.is_alias() || route.port.is_none_or(|port| spec.port(port).is_some()))
}

fn find_broken_routes(comparison: &Comparison<'_>, report: &mut Report) {
    let Comparison { before, after, .. } = comparison;
    let working = before.routes.iter().filter(|route| reaches(before, route));
    let working: BTreeSet<_> = working.map(|route| (route.object.key(), route.host, route.path)).collect();
    let known: BTreeSet<_> = before.routes.iter().map(|route| (route.service, route.port)).collect();
    let mut reported = BTreeSet::new();
    for route in after.routes.iter().filter(|route| !route.service.is_empty() && !reaches(after, route)) {
        let Route { object, service, port, .. } = *route;
        let has_worked = working.contains(&(object.key(), route.host, route.path)) || reaches(before, route);
        if (!has_worked && known.contains(&(service, port))) || !reported.insert((object.key(), service)) {
            continue;
        }
        if let Some((wanted, port)) = after.service(service).zip(port) {
            report.add(
                certain(has_worked),
                object,
                "",
                rules::no_such_port(route.address(), port, service, list_ports(wanted)),
            );
        } else if comparison.is_gone(service) {
            report.add(comparison.effect_of_absence(), object, "", rules::no_such_backend(route.address(), service));
        } else if has_worked && after.maker(service).is_none() && before.service(service).is_none() {
            let doubt = Doubt::Object {
                id: Type::SERVICE.named(service).within(comparison.release.namespace),
                is_likely: true,
            };
            report.add_in_doubt(doubt, MayFail, object, "", rules::no_such_backend(route.address(), service));
        }
    }
}

/// Finds the hosts and paths for which no object has a rule any more.
fn find_lost_addresses(comparison: &Comparison<'_>, report: &mut Report) {
    let Comparison { before, after, surroundings, release, .. } = comparison;
    let is_entry = |route: &&Route<'_>| route.object.has(Property::Exposes);
    let mut paths = BTreeMap::<_, Vec<_>>::new();
    let mut exposed: BTreeSet<_> =
        after.of_kind(Kind::Service).filter(|service| is_balancer(service)).map(Object::name).collect();
    for route in after.routes.iter().filter(is_entry).chain(surroundings.routes_into(release.namespace)) {
        paths.entry(route.host).or_default().push(route);
        exposed.insert(route.service);
    }
    let is_served = |route: &Route<'_>| {
        let wildcard = route.host.split_once('.').map(|(_, domain)| format!("*.{domain}")).unwrap_or_default();
        let here = [route.host, &wildcard, ""].into_iter().filter_map(|host| paths.get(host)).flatten().copied();
        here.chain(surroundings.routes_for(route.host)).any(|later| later.covers(route))
    };
    let mut lost = BTreeMap::<_, (BTreeSet<String>, bool)>::new();
    let old = before
        .routes
        .iter()
        .filter(is_entry)
        .filter(|route| reaches(before, route) && !comparison.is_kept(route.object));
    for route in old.filter(|route| !is_served(route) && !release.plan.routes_to(route.service)) {
        let (addresses, is_cut_off) = lost.entry(route.object.key()).or_default();
        addresses.insert(route.address());
        *is_cut_off |= after.service(route.service).is_some() && !exposed.contains(route.service);
    }
    for (object, (addresses, is_cut_off)) in lost {
        if is_cut_off {
            report.add(comparison.effect_of_absence(), object, "", rules::cut_off(Names::of(addresses)));
        } else {
            report.add(Interrupts, object, "", rules::not_served(Names::of(addresses)));
        }
    }
}

fn is_balancer(service: &Object) -> bool {
    service.spec::<ServiceSpec<'_>>().is_balancer()
}

fn describe_lost_balancer(comparison: &Comparison<'_>, running: &Object, report: &mut Report) {
    let Comparison { before, after, surroundings, release, .. } = comparison;
    let mut staying = before.servers(running.name());
    staying.retain(|pods| after.runner(pods.object).is_some());
    let is_exposed = |service: &Object| {
        is_balancer(service)
            || after.caller(service.name()).is_some_and(|caller| caller.has(Property::Exposes))
            || surroundings.routes_into(release.namespace).iter().any(|route| route.service == service.name())
    };
    let is_cut_off =
        !staying.is_empty() && !staying.iter().flat_map(|pods| after.services_of(pods.object)).any(is_exposed);
    report.add(if is_cut_off { Breaks } else { Interrupts }, running, "spec.type", rules::balancer_lost());
}

/// Compares how a Service is reached from outside the cluster.
fn compare_exposure<'a>(running: &'a Object, wanted: &'a Object, report: &mut Report) {
    let [old, new] = [running, wanted].map(Object::spec::<ServiceSpec<'a>>);
    if old.type_() == "NodePort" && !["NodePort", "LoadBalancer"].contains(&new.type_()) {
        report.add(Interrupts, wanted, "spec.type", rules::node_ports_lost());
    }
    let outer = |port: ServicePort<'a>| if old.is_balancer() { Some(port.number()) } else { port.node_port() };
    // The server keeps a node port that the files do not name.
    let gone = old
        .ports()
        .filter_map(outer)
        .filter(|earlier| new.ports().all(|port| outer(port).is_some_and(|later| later != *earlier)));
    let gone = Names::of(gone);
    if !gone.is_empty() && old.type_() == new.type_() {
        report.add(Interrupts, wanted, "spec.ports", rules::outer_port_lost(gone));
    }
    if old.is_balancer() {
        compare_balancers(running, wanted, report);
    }
}

/// Finds a setting for which a cloud builds a load balancer, or a part of it, anew.
fn compare_balancers(running: &Object, wanted: &Object, report: &mut Report) {
    let [before, after] = [running, wanted].map(|object| object.metadata().annotations());
    let changed = before
        .names()
        .chain(after.names())
        .find(|name| guess::rebuilds_load_balancer(name) && before.get(name) != after.get(name));
    let [old_address, new_address] = [running, wanted].map(|object| object.spec::<ServiceSpec<'_>>().balancer_ip());
    if let Some(setting) = changed.or((old_address != new_address).then_some("loadBalancerIP")) {
        report.add(Interrupts, wanted, "", rules::balancer_rebuilt(setting));
    }
}

fn class(ingress: &Object) -> Option<&str> {
    ingress
        .spec::<Ingress<'_>>()
        .class()
        .or(ingress.annotation("kubernetes.io/ingress.class"))
        .filter(|class| !class.is_empty())
}

fn compare_ingresses(running: &Object, wanted: Option<&Object>, report: &mut Report) {
    let Some(wanted) = wanted else {
        let is_shared = running.annotation("alb.ingress.kubernetes.io/group.name").is_some();
        if class(running).is_some_and(guess::has_own_load_balancer) && !is_shared {
            report.add(Interrupts, running, "metadata.name", rules::balancer_goes());
        }
        return;
    };
    compare_balancers(running, wanted, report);
    let to = class(wanted);
    if let Some(from) = class(running).filter(|from| Some(*from) != to && (to.is_some() || !running.is_live())) {
        report.add(MayFail, wanted, "spec.ingressClassName", rules::other_class(from, to.unwrap_or("none")));
    }
    let [old, new] = [running, wanted].map(Object::spec::<Ingress<'_>>);
    let [before, after] = [old, new].map(|spec| spec.tls().flat_map(IngressTls::hosts).collect::<BTreeSet<_>>());
    let bare =
        Names::of(new.rules().map(IngressRule::host).filter(|host| before.contains(host) && !after.contains(host)));
    if !bare.is_empty() && !after.iter().any(|host| host.starts_with('*')) {
        report.add(MayFail, wanted, "spec.tls", rules::certificate_lost(bare));
    }
}
