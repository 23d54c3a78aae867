//! The hosts and paths of a stage's route, from the application's own Ingresses and HTTPRoutes (D63).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk::registry::application::layout::Layout;
use konfidence_types::delivery::MAX_RULES;
use serde_json::Value;

use super::tcp_ports;
use crate::application::config::Route;
use crate::application::objects::{Object, items, text};
use crate::name;

/// Words in the prefix of an annotation by which a controller of Ingresses authenticates, rewrites or limits requests.
const CONTROLLERS: [&str; 7] =
    ["ingress.kubernetes.io", "nginx.", "haproxy", "konghq.com", "projectcontour.io", "traefik.", "ingress.cilium.io"];
/// Maximum number of paths that a route can divide between two vectors, with the default split.
const MAX_WEIGHTED: usize = 5;

/// `SERVICE` or `SERVICE:PORT`, by path prefix.
type Paths = BTreeMap<String, String>;

fn is_http_route(object: &Object) -> bool {
    object.is("gateway.networking.k8s.io", &["HTTPRoute"])
}

fn hosts_of(route: &Object) -> BTreeSet<String> {
    let spec = &route.json["spec"];
    let hosts = items(&spec["rules"]).iter().map(|rule| &rule["host"]).chain(items(&spec["hostnames"]));
    hosts.filter_map(Value::as_str).filter(|host| !host.is_empty()).map(str::to_lowercase).collect()
}

/// Enters the paths of the route into `layout`, and returns its hosts.
pub(super) fn lay_out(
    route: &Route,
    all: &[&Object],
    layout: &mut Layout,
    warnings: &mut Vec<String>,
) -> Result<Vec<String>, String> {
    let own: Vec<_> =
        all.iter().copied().filter(|it| is_http_route(it) || it.is("networking.k8s.io", &["Ingress"])).collect();
    let found: BTreeSet<_> = own.iter().flat_map(|it| hosts_of(it)).collect();
    let hosts =
        if route.hosts.is_empty() { found.clone() } else { route.hosts.iter().map(|it| it.to_lowercase()).collect() };
    if hosts.is_empty() || hosts.len() > MAX_RULES {
        return Err(format!(
            "its route needs 1 to {MAX_RULES} host names, and has {}: write them in `route.hosts`",
            hosts.len()
        ));
    }
    if let Some(host) = hosts.iter().find(|host| name::object(host).is_err()) {
        return Err(format!(
            "its route cannot have the host {host:?}: write names without a wildcard or a port in `route.hosts`"
        ));
    }
    let paths = if route.paths.is_empty() {
        // A stage may have other hosts than the files name, and still wants their paths.
        own_paths(&own, if hosts.is_disjoint(&found) { &found } else { &hosts })?
    } else {
        route.paths.clone()
    };
    if paths.len() > MAX_RULES {
        return Err(format!("its route has more than {MAX_RULES} paths: write fewer in `route.paths`"));
    }
    for (path, backend) in &paths {
        layout.paths.insert(
            prefix(path)?,
            resolve(backend, all).map_err(|why| format!("the path {path} of its route leads to {why}"))?,
        );
    }
    if paths.len() > MAX_WEIGHTED {
        warnings.push(format!(
            "a route with more than {MAX_WEIGHTED} paths needs the core split for weighted steps, which takes 8"
        ));
    }

    let (_, gateway, _) = route.gateway().unwrap_or_default();
    for object in own.iter().filter(|it| !hosts_of(it).is_disjoint(&hosts)) {
        let (title, parents) = (object.title(), items(&object.json["spec"]["parentRefs"]));
        if !is_http_route(object) || parents.iter().all(|parent| parent["name"] != gateway) {
            let tls =
                if object.json["spec"]["tls"].is_null() { "" } else { ", whose listener needs their certificate" };
            warnings.push(format!(
                "{title} stays, and its users get no weighted steps: point the hosts' DNS at the Gateway {}{tls}",
                route.gateway
            ));
        } else if parents.len() > 1 || !hosts_of(object).is_subset(&hosts) {
            return Err(format!(
                "the stage's route has to replace {title}, which also has other hosts or Gateways: add its hosts to \
                 `route.hosts`, or make it two routes"
            ));
        } else {
            layout.replaced_routes.push(object.name().into());
        }
    }
    Ok(hosts.into_iter().collect())
}

/// Returns the paths that the `own` routes have on all of `hosts`.
fn own_paths(own: &[&Object], hosts: &BTreeSet<String>) -> Result<Paths, String> {
    let remedy = "write the paths in the stage's `route.paths` if it can do without that, or remove `route`";
    let mut each = BTreeSet::new();
    for host in hosts.iter().map(String::as_str).chain(hosts.is_empty().then_some("")) {
        let mut paths = Paths::new();
        for object in own {
            let read = if is_http_route(object) { of_http_route(object, host) } else { of_ingress(object, host) };
            let read = read.map_err(|what| {
                format!("{} has {what}, which the stage's route cannot express: {remedy}", object.title())
            })?;
            for (path, backend) in read {
                paths
                    .entry(if path.len() > 1 { path.trim_end_matches('/').into() } else { "/".into() })
                    .or_insert(backend);
            }
        }
        each.extend((!paths.is_empty()).then_some(paths));
    }
    match (each.pop_first(), each.is_empty()) {
        (None, _) => Err("its route has no path, because the application has no Ingress or HTTPRoute: write `route.paths`, such as {/: web}".into()),
        (Some(paths), true) => Ok(paths),
        _ => Err("its hosts have different paths, and a stage's route has the same on all: name some in `route.hosts`".into()),
    }
}

fn backend(service: &Value, port: &Value) -> String {
    format!("{}:{}", text(service), port.as_str().map_or_else(|| port.to_string(), str::to_owned))
}

/// Returns the paths of an Ingress on `host`, the most specific first, or what it has besides prefixes.
fn of_ingress(ingress: &Object, host: &str) -> Result<Vec<(String, String)>, String> {
    let (spec, mut paths) = (&ingress.json["spec"], Vec::new());
    let mut add = |path: &str, target: &Value| {
        let port = &target["service"]["port"];
        paths.push((path.to_owned(), backend(&target["service"]["name"], port.get("number").unwrap_or(&port["name"]))));
        if target["service"].is_null() { Err(format!("a backend for {path} that is no Service")) } else { Ok(()) }
    };
    let on = |host: &'_ str| {
        items(&spec["rules"]).iter().filter(|rule| text(&rule["host"]).eq_ignore_ascii_case(host)).collect::<Vec<_>>()
    };
    for rule in on(host).into_iter().chain(on("")).flat_map(|rule| items(&rule["http"]["paths"])) {
        if rule["pathType"] == "Exact" {
            return Err(format!("the exact path {}", text(&rule["path"])));
        }
        add(text(&rule["path"]), &rule["backend"])?;
    }
    if !spec["defaultBackend"].is_null() {
        add("/", &spec["defaultBackend"])?;
    }
    let mut annotations = ingress.json["metadata"]["annotations"].as_object().into_iter().flat_map(|all| all.keys());
    let is_instruction =
        |name: &&String| CONTROLLERS.iter().any(|word| name.split('/').next().is_some_and(|it| it.contains(word)));
    match annotations.find(is_instruction).filter(|_| !paths.is_empty()) {
        Some(name) => Err(format!("the annotation {name}")),
        None => Ok(paths),
    }
}

/// The same for an HTTPRoute.
fn of_http_route(route: &Object, host: &str) -> Result<Vec<(String, String)>, String> {
    let (hosts, mut paths) = (hosts_of(route), Vec::new());
    let only = |value: &Value, known: &[&str]| {
        let is_set = |field: &Value| !field.is_null() && field.as_array().is_none_or(|all| !all.is_empty());
        let mut fields = value.as_object().into_iter().flatten();
        fields
            .find(|(name, field)| !known.contains(&name.as_str()) && is_set(field))
            .map_or(Ok(()), |(name, _)| Err(format!("a rule with `{name}`")))
    };
    for rule in items(&route.json["spec"]["rules"]).iter().filter(|_| hosts.is_empty() || hosts.contains(host)) {
        only(rule, &["backendRefs", "matches", "name"])?;
        let [target] = items(&rule["backendRefs"]) else { return Err("a rule with several backends, or none".into()) };
        only(target, &["group", "kind", "name", "port", "weight"])?;
        let matches = items(&rule["matches"]);
        for matched in matches.iter().chain(matches.is_empty().then_some(&Value::Null)) {
            only(matched, &["path"])?;
            if !matches!(text(&matched["path"]["type"]), "" | "PathPrefix") {
                return Err(format!("a path of the type {}", text(&matched["path"]["type"])));
            }
            paths.push((text(&matched["path"]["value"]).to_owned(), backend(&target["name"], &target["port"])));
        }
    }
    Ok(paths)
}

/// Returns a path as the route takes it (R28, G50).
fn prefix(path: &str) -> Result<String, String> {
    let is_plain = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit();
    let is_element = |it: &str| {
        it.starts_with(is_plain) && it.ends_with(is_plain) && it.chars().all(|it| is_plain(it) || "._-".contains(it))
    };
    match path.strip_prefix('/').map(|rest| rest.trim_end_matches('/')) {
        Some(rest) if path.len() <= 63 && (rest.is_empty() || rest.split('/').all(is_element)) => {
            Ok(format!("/{rest}"))
        }
        _ => Err(format!(
            "its route cannot express the path {path:?}: write prefixes of at most 63 lower-case letters, digits and ._-/ in `route.paths`"
        )),
    }
}

/// Returns the Service and the number of the port of `SERVICE` or `SERVICE:PORT`.
fn resolve(backend: &str, all: &[&Object]) -> Result<(String, i32), String> {
    let (name, port) = backend.split_once(':').unwrap_or((backend, ""));
    let service =
        all.iter().find(|it| it.is("", &["Service"]) && it.name() == name && it.json["spec"]["type"] != "ExternalName");
    let ports: Vec<_> =
        tcp_ports(service.ok_or_else(|| format!("{name:?}, which is no Service of the application: correct it"))?)
            .collect();
    let is_it = |(name, number): &&(&str, i32)| match port {
        "" => ports.len() == 1 || *name == "http",
        port => *name == port || number.to_string() == port,
    };
    ports.iter().find(is_it).map(|(_, number)| (name.to_owned(), *number)).ok_or_else(|| {
        let known: Vec<_> = ports.iter().map(|(_, number)| format!("{name}:{number}")).collect();
        format!("{backend}, which names no single TCP port: write one of {}", known.join(", "))
    })
}
