//! The hosts and paths of a stage's route, from the application's own Ingresses and HTTPRoutes (D63).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::naming::check_object_name;
use konfidence_types::delivery::MAX_RULES;

use crate::config::Route;
use crate::object::{Kind, Object, Routing};

/// Maximum number of paths that a route can divide between two vectors, with the default split.
const MAX_WEIGHTED: usize = 5;

/// `SERVICE` or `SERVICE:PORT`, by path prefix.
type Paths = BTreeMap<String, String>;

/// An Ingress or an HTTPRoute of the application.
type OwnRoute<'a> = (&'a Object, &'a Routing);

/// The route of a stage.
#[derive(Default)]
pub(super) struct StageRoute {
    pub(super) hosts: Vec<String>,
    /// The Service and the port of each path prefix.
    pub(super) paths: BTreeMap<String, (String, i32)>,
    /// The names of the application's HTTPRoutes that it replaces.
    pub(super) replaced: Vec<String>,
    pub(super) warnings: Vec<String>,
}

/// Returns the route that `wanted` asks for. What that leaves open comes from the objects.
pub(super) fn lay_out(wanted: &Route, all: &[&Object]) -> Result<StageRoute, String> {
    let own = all.iter().filter(|object| matches!(object.kind, Kind::Ingress | Kind::HttpRoute));
    let own: Vec<_> = own.filter_map(|object| Some((*object, object.routing.as_ref()?))).collect();
    let own_hosts: BTreeSet<_> = own.iter().flat_map(|(_, routing)| routing.host_names()).collect();
    let hosts = hosts(wanted, &own_hosts)?;
    let paths = if !wanted.paths.is_empty() {
        wanted.paths.clone()
    } else if hosts.is_disjoint(&own_hosts) {
        // A stage may have other hosts than the files name, and still wants their paths.
        own_paths(&own, &own_hosts)?
    } else {
        own_paths(&own, &hosts)?
    };
    if paths.len() > MAX_RULES {
        return Err(format!("its route has more than {MAX_RULES} paths: write fewer in `route.paths`"));
    }

    let mut route = StageRoute::default();
    for (path, backend) in &paths {
        let prefix = prefix(path)?;
        let backend = resolve(backend, all).map_err(|why| format!("the path {path} of its route leads to {why}"))?;
        route.paths.insert(prefix, backend);
    }
    if paths.len() > MAX_WEIGHTED {
        route.warnings.push(format!(
            "a route with more than {MAX_WEIGHTED} paths needs the core split for weighted steps, which takes 8"
        ));
    }
    for own_route in own.into_iter().filter(|(_, routing)| !routing.host_names().is_disjoint(&hosts)) {
        route.take_over(own_route, wanted, &hosts)?;
    }
    Ok(StageRoute { hosts: hosts.into_iter().collect(), ..route })
}

impl StageRoute {
    /// Replaces an HTTPRoute on the same Gateway, because the older of two routes wins. Any other way in stays.
    fn take_over(
        &mut self,
        (object, routing): OwnRoute<'_>,
        wanted: &Route,
        hosts: &BTreeSet<String>,
    ) -> Result<(), String> {
        let title = object.title();
        let (_, gateway, _) = wanted.gateway().unwrap_or_default();
        if !object.is(Kind::HttpRoute) || routing.parents.iter().all(|parent| parent != gateway) {
            let tls = if routing.has_tls { ", whose listener needs their certificate" } else { "" };
            self.warnings.push(format!(
                "{title} stays, and its users get no weighted steps: point the hosts' DNS at the Gateway {}{tls}",
                wanted.gateway
            ));
        } else if routing.parents.len() > 1 || !routing.host_names().is_subset(hosts) {
            return Err(format!(
                "the stage's route has to replace {title}, which also has other hosts or Gateways: add its hosts to \
                 `route.hosts`, or make it two routes"
            ));
        } else {
            self.replaced.push(object.name().into());
        }
        Ok(())
    }
}

fn hosts(wanted: &Route, own_hosts: &BTreeSet<String>) -> Result<BTreeSet<String>, String> {
    let named: BTreeSet<_> = wanted.hosts.iter().map(|host| host.to_lowercase()).collect();
    let hosts = if named.is_empty() { own_hosts.clone() } else { named };
    if !(1..=MAX_RULES).contains(&hosts.len()) {
        let count = hosts.len();
        return Err(format!(
            "its route needs 1 to {MAX_RULES} host names, and has {count}: write them in `route.hosts`"
        ));
    }
    if let Some(host) = hosts.iter().find(|host| check_object_name(host).is_err()) {
        return Err(format!(
            "its route cannot have the host {host:?}: write names without a wildcard or a port in `route.hosts`"
        ));
    }
    Ok(hosts)
}

/// Returns the paths that the `own` routes have on all of `hosts`, or without hosts on any.
fn own_paths(own: &[OwnRoute<'_>], hosts: &BTreeSet<String>) -> Result<Paths, String> {
    let mut variants = BTreeSet::new();
    for host in hosts.iter().map(String::as_str).chain(hosts.is_empty().then_some("")) {
        variants.insert(paths_on(own, host)?);
    }
    variants.remove(&Paths::new());
    if variants.len() > 1 {
        let remedy = "name some in `route.hosts`";
        return Err(format!("its hosts have different paths, and a stage's route has the same on all: {remedy}"));
    }
    variants.pop_first().ok_or_else(|| {
        let remedy = "write `route.paths`, such as {/: web}";
        format!("its route has no path, because the application has no Ingress or HTTPRoute: {remedy}")
    })
}

fn paths_on(own: &[OwnRoute<'_>], host: &str) -> Result<Paths, String> {
    let mut paths = Paths::new();
    for (object, routing) in own {
        let prefixes = routing.prefixes_on(host).map_err(|what| {
            let remedy = "write the paths in the stage's `route.paths` if it can do without that, or remove `route`";
            format!("{} has {what}, which the stage's route cannot express: {remedy}", object.title())
        })?;
        for (path, backend) in prefixes {
            let path = if path.len() > 1 { path.trim_end_matches('/') } else { "/" };
            paths.entry(path.into()).or_insert(backend);
        }
    }
    Ok(paths)
}

/// Returns a path as the route takes it (R28, G50).
fn prefix(path: &str) -> Result<String, String> {
    match path.strip_prefix('/').map(|rest| rest.trim_end_matches('/')) {
        Some(rest) if path.len() <= 63 && (rest.is_empty() || rest.split('/').all(is_element)) => {
            Ok(format!("/{rest}"))
        }
        _ => Err(format!(
            "its route cannot express the path {path:?}: write prefixes of at most 63 lower-case letters, digits and ._-/ in `route.paths`"
        )),
    }
}

fn is_element(text: &str) -> bool {
    let is_plain = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit();
    text.starts_with(is_plain) && text.ends_with(is_plain) && text.chars().all(|it| is_plain(it) || "._-".contains(it))
}

/// Returns the Service and the number of the port of `SERVICE` or `SERVICE:PORT`.
fn resolve(backend: &str, all: &[&Object]) -> Result<(String, i32), String> {
    let (name, wanted) = backend.split_once(':').unwrap_or((backend, ""));
    let mut services = all.iter().filter(|object| object.name() == name).filter_map(|object| object.service.as_ref());
    let Some(service) = services.find(|service| !service.is_alias()) else {
        return Err(format!("{name:?}, which is no Service of the application: correct it"));
    };
    let ports = &service.tcp_ports;
    let found = ports.iter().find(|(port_name, number)| match wanted {
        "" => ports.len() == 1 || port_name == "http",
        wanted => port_name == wanted || number.to_string() == wanted,
    });
    let Some((_, number)) = found else {
        let known: Vec<_> = ports.iter().map(|(_, number)| format!("{name}:{number}")).collect();
        return Err(format!("{backend}, which names no single TCP port: write one of {}", known.join(", ")));
    };
    Ok((name.to_owned(), *number))
}
