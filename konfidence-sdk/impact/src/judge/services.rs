//! The edges from a Service to its pods and their ports, and from a probe to its port (D182).

use super::Effect::{Breaks, Interrupts, MayFail};
use super::graph::{Container, Runner, describe_port};
use super::{Comparison, Report, certain};
use crate::object::view::{ContainerPort, Map, Port, ServicePort, ServiceSpec};
use crate::object::{Kind, Object, Type, differs, has_unknown};
use crate::rules::{self, Names};

const SELECTOR: &str = "spec.selector";

pub(super) fn find(comparison: &Comparison<'_>, report: &mut Report) {
    let has_endpoints =
        comparison.after.all().any(|object| ["Endpoints", "EndpointSlice"].contains(&object.kind_name()));
    for (running, wanted) in comparison.pairs().filter(|(_, wanted)| wanted.is(Kind::Service)) {
        let spec: ServiceSpec<'_> = wanted.spec();
        let before = comparison.before.servers(running.name());
        let after = comparison.after.servers(wanted.name());
        let is_filled_by_hand = has_endpoints && spec.selector().names().next().is_none();
        if before.is_empty() || spec.is_alias() || is_filled_by_hand || has_unknown(spec.0) {
            continue;
        }
        if after.is_empty() {
            describe_loss(comparison, running, wanted, before[0], report);
            continue;
        }
        let moves = changes_selector(running, wanted) && !comparison.release.plan.leads_to_copy(wanted.name());
        if moves && !comparison.before.has_pods_for(wanted) {
            report.add(Interrupts, wanted, SELECTOR, rules::gap(missing_labels(wanted, before[0])));
        }
        find_other_pods(comparison, wanted, &before, report);
        for port in spec.ports() {
            compare_targets((running, &before), (wanted, &after), port, report);
        }
    }
    for (_, wanted) in comparison
        .changed()
        .filter(|(running, wanted)| running.is_none() && wanted.is(Kind::Service) && !comparison.release.is_partial)
    {
        judge_new(comparison, wanted, report);
    }
    for (old, new) in comparison.runners().filter(|(_, new)| comparison.restarts(new.object)) {
        for (earlier, later) in new.successions(old) {
            compare_probes((old, earlier), (new, later), report);
        }
    }
}

/// Finds a new Service that misses the workload of its own name, or the port of its pods.
fn judge_new(comparison: &Comparison<'_>, service: &Object, report: &mut Report) {
    let servers = comparison.after.servers(service.name());
    let Some(first) = servers.first() else {
        let workloads = ["Deployment", "StatefulSet"]
            .map(|kind| comparison.after.get(Type::new("apps", kind).named(service.name())));
        let namesake = workloads.into_iter().flatten().find_map(|workload| comparison.after.runner(workload));
        // Another controller may add a label at run time, such as that of a leader.
        if let Some(pods) = namesake.filter(|pods| {
            selector(service).names().all(|name| pods.labels.contains_key(name))
                && !missing_labels(service, pods).is_empty()
        }) {
            report.add(
                MayFail,
                service,
                SELECTOR,
                rules::selects_nothing(pods.object.key(), missing_labels(service, pods)),
            );
        }
        return;
    };
    let ports = service.spec::<ServiceSpec<'_>>().ports();
    let is_reached = |port: &ServicePort<'_>| {
        servers.iter().any(|server| {
            server.declares(port.target()) || server.servers().any(|container| mentions(container, port.target()))
        })
    };
    let misses_all = first.ports().next().is_some()
        && !ports.clone().any(|port| is_reached(&port))
        && !service.spec::<ServiceSpec<'_>>().has_any_port();
    for port in ports.filter(|port| !is_reached(port) && (misses_all || port.target().number().is_none())) {
        report.add(
            MayFail,
            service,
            "spec.ports",
            rules::no_target(port.number(), port.target(), first.object.key(), list(first.ports())),
        );
    }
}

fn selector(service: &Object) -> Map<'_> {
    service.spec::<ServiceSpec<'_>>().selector()
}

fn changes_selector(running: &Object, wanted: &Object) -> bool {
    differs(running, selector(running).0, selector(wanted).0)
}

/// Returns the labels of a Service's selector that these pods lack, as `NAME=VALUE`.
fn missing_labels(service: &Object, pods: &Runner<'_>) -> Names {
    let missing =
        selector(service).to_labels().into_iter().filter(|(name, value)| pods.labels.get(name) != Some(value));
    Names::of(missing.map(|(name, value)| format!("{name}={value}")))
}

/// Describes a Service that has had the pods of `earlier`, and gets none.
fn describe_loss(
    comparison: &Comparison<'_>,
    running: &Object,
    wanted: &Object,
    earlier: &Runner<'_>,
    report: &mut Report,
) {
    let labels = selector(wanted).to_labels();
    let is_changed = changes_selector(running, wanted);
    // An operator labels the pods that it creates with the name of its object.
    let may_be_operated = labels.values().any(|value| comparison.after.maker(value).is_some_and(Object::may_hold_data));
    let workload = earlier.object.key();
    let (effect, fact) = match comparison.after.runner(earlier.object) {
        _ if labels.is_empty() => (MayFail, rules::selector_lost(workload)),
        Some(later) => {
            (certain(!(is_changed && may_be_operated)), rules::selects_nothing(workload, missing_labels(wanted, later)))
        }
        None if comparison.after.caller(wanted.name()).is_none() || is_changed || may_be_operated => {
            (MayFail, rules::pods_gone(workload))
        }
        None => (comparison.effect_of_absence(), rules::pods_gone(workload)),
    };
    report.add(effect, wanted, SELECTOR, fact);
}

/// Finds pods that join a Service whose own pods stay, and that do not look like them.
fn find_other_pods<'a>(comparison: &Comparison<'a>, service: &Object, before: &[&Runner<'a>], report: &mut Report) {
    let was_selected = |runner: &Runner<'_>| {
        comparison.before.services_of(runner.object).iter().any(|earlier| earlier.name() == service.name())
    };
    if !comparison.after.servers(service.name()).into_iter().any(was_selected) {
        return;
    }
    let targets = || service.spec::<ServiceSpec<'_>>().ports().map(ServicePort::target);
    for joining in comparison.after.behind(service.name()).filter(|runner| !was_selected(runner)) {
        let declares = targets().any(|target| joining.declares(target));
        // A pod without a named port gets no request for it.
        let gets_requests = declares || targets().any(|target| target.number().is_some());
        let program = |runner: &Runner<'a>| runner.servers().next().map(|container| container.image().name());
        let is_alike = before.iter().any(|earlier| program(earlier) == program(joining));
        let has_same_ports = declares || (is_alike && before.iter().all(|earlier| earlier.ports().next().is_none()));
        let serves = joining.is_lasting && has_same_ports && (is_alike || !joining.object.is_store());
        if gets_requests && !serves {
            report.add(Interrupts, service, SELECTOR, rules::other_pods(joining.object.key()));
        }
    }
}

/// Returns whether an argument or a variable has this number. A program may listen on a port that it does not declare.
fn mentions(container: &Container<'_>, port: Port<'_>) -> bool {
    let has = |text: &str| {
        text.split(|letter: char| !letter.is_ascii_digit()).any(|part| part.parse().map(Port::Number) == Ok(port))
    };
    let mut values = container.variables.values().filter_map(|variable| variable.value.as_deref());
    has(&container.command_line()) || values.any(|value| value.len() < 24 && !value.contains("://") && has(value))
}

fn list<'a>(ports: impl Iterator<Item = ContainerPort<'a>>) -> Names {
    Names::of(ports.map(|port| describe_port(port.number(), port.name())))
}

fn compare_targets(
    (running, before): (&Object, &[&Runner<'_>]),
    (wanted, after): (&Object, &[&Runner<'_>]),
    port: ServicePort<'_>,
    report: &mut Report,
) {
    let spec: ServiceSpec<'_> = running.spec();
    let same = spec.ports().find(|earlier| earlier.number() == port.number() && earlier.name() == port.name());
    let Some(earlier) = same.or(spec.port(port.number())).or(spec.port(Port::Name(port.name()))) else { return };
    let [from, to] = [earlier, port].map(ServicePort::target);
    let has = |pods: &[&Runner<'_>], target: Port<'_>| pods.iter().any(|runner| runner.declares(target));
    // A second port with this number is new, and has another protocol.
    let is_added = same.is_none() && wanted.spec::<ServiceSpec<'_>>().ports().any(|other| other == earlier);
    if is_added || !has(before, from) || has(after, to) {
        return;
    }
    let is_used = |container: &Container<'_>| {
        mentions(container, to) || container.spec.probed_ports().iter().any(|(_, probed)| *probed == Some(to))
    };
    let gains_port = after.iter().flat_map(|runner| runner.ports()).any(|port| !has(before, port.number()));
    if to.number().is_some()
        && (after.iter().flat_map(|runner| runner.servers()).any(is_used) || (from == to && !gains_port))
    {
        return;
    }
    let ports = list(after[0].ports());
    let effect = certain(to.number().is_none() || !ports.is_empty());
    report.add(effect, wanted, "spec.ports", rules::no_target(port.number(), to, after[0].object.key(), ports));
}

fn compare_probes(
    (old, earlier): (&Runner<'_>, &Container<'_>),
    (new, later): (&Runner<'_>, &Container<'_>),
    report: &mut Report,
) {
    // A number reaches any container of the pod, and a name only its own.
    let has = |runner: &Runner<'_>, container: &Container<'_>, port: Port<'_>| match port {
        Port::Number(_) => runner.declares(port),
        Port::Name(_) => container.spec.ports().any(|own| own.is(port)),
    };
    for ((probe, from), (_, to)) in earlier.spec.probed_ports().into_iter().zip(later.spec.probed_ports()) {
        let Some(to) = to.filter(|to| !has(new, later, *to)) else { continue };
        let is_moved = has(old, earlier, to) && new.ports().any(|port| !old.declares(port.number()));
        let effect = match from {
            Some(from) if !has(old, earlier, from) => continue,
            _ if to.number().is_none() => Breaks,
            _ if mentions(later, to) => continue,
            _ if is_moved => Breaks,
            Some(from) if from != to && !has(old, earlier, to) => MayFail,
            _ => continue,
        };
        let field = format!("spec.template.spec.containers.{probe}");
        return report.add(effect, new.object, &field, rules::probes_nothing(to, list(later.spec.ports())));
    }
}
