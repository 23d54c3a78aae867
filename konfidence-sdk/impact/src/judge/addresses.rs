//! The edges from the environment variables, arguments and config files of pods to Services (D182).

use super::Effect::MayFail;
use super::graph::{Address, Runner, Side, list_ports};
use super::{Comparison, Report, certain};
use crate::object::view::{Port, ServicePort, ServiceSpec, Workload};
use crate::object::{Kind, Object};
use crate::rules::{self, Names};

const VARIABLES: &str = "spec.template.spec.containers.env";

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    let Comparison { before, after, .. } = comparison;
    for new in &after.runners {
        for address in new.addresses.iter().filter(|address| !reaches(after, address)) {
            judge(comparison, new, address, report);
        }
    }
    for (running, wanted) in
        comparison.pairs().filter(|(service, _)| service.is(Kind::Service) && after.caller(service.name()).is_none())
    {
        let [old, new] = [running, wanted].map(Object::spec::<ServiceSpec<'_>>);
        let gone = Names::of(old.ports().map(ServicePort::number).filter(|port| new.port(*port).is_none()));
        if !gone.is_empty() && !new.has_any_port() && !old.is_balancer() {
            report.add(MayFail, wanted, "spec.ports", rules::port_dropped(gone));
        }
    }
    for service in before.of_kind(Kind::Service).filter(|service| comparison.is_gone(service.name())) {
        let staying = before.servers(service.name()).into_iter().find_map(|earlier| after.get(earlier.object.key()));
        let Some(staying) = staying else { continue };
        if staying.spec::<Workload<'_>>().service_name() == service.name() {
            report.add(MayFail, service, "", rules::names_lost(staying.key()));
        } else if after.caller(service.name()).is_none() && !service.spec::<ServiceSpec<'_>>().is_balancer() {
            report.add(MayFail, service, "", rules::service_dropped(staying.key()));
        }
    }
}

/// Returns whether a side has the Service of an address, with its port.
fn reaches(side: &Side<'_>, address: &Address) -> bool {
    let spec = side.service(&address.service).map(Object::spec::<ServiceSpec<'_>>);
    spec.is_some_and(|spec| {
        spec.has_any_port() || address.port.is_none_or(|port| spec.port(Port::Number(port.into())).is_some())
    })
}

fn judge(comparison: &Comparison<'_>, new: &Runner<'_>, address: &Address, report: &mut Report) {
    let Comparison { before, after, .. } = comparison;
    let Address { place, service, .. } = address;
    let effect = certain(!address.is_in_file());
    let old = before.runner(new.object);
    let mut earlier = old.iter().flat_map(|old| old.addresses.difference(&new.addresses));
    let replaced = earlier.find(|earlier| earlier.place == *place && reaches(before, earlier));
    if let Some(wanted) = after.service(service) {
        if reaches(before, address) || replaced.is_some() {
            report.add(effect, new.object, VARIABLES, rules::calls_no_port(service, place, list_ports(wanted)));
        }
    } else if comparison.is_gone(service) && reaches(before, address) {
        report.add(
            effect.max(comparison.effect_of_absence()),
            new.object,
            VARIABLES,
            rules::calls_dropped(service, place),
        );
    } else if let Some(earlier) = replaced.filter(|_| after.maker(service).is_none() && !address.is_in_file()) {
        report.add(MayFail, new.object, VARIABLES, rules::calls_unknown(place, &earlier.service));
    }
}
