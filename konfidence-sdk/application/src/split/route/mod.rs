//! The hosts and paths of a stage's route, from the application's own Ingresses and HTTPRoutes (D63, D128).
//!
//! | file | says |
//! |---|---|
//! | `ingress`, `http_route` | which rules an object has |
//! | `annotations` | what the annotations of an Ingress ask for |
//! | `redirects` | which further routes only redirect |
//! | `policies` | how a policy of the own route comes to guard the stage's |

mod annotations;
mod http_route;
mod ingress;
mod policies;
mod redirects;

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::naming::check_object_name;
use konfidence_types::delivery::MAX_RULES;
use serde_json::Value;

pub(super) use self::policies::Attachment;
use self::redirects::Redirect;
use crate::config::Route;
use crate::format::layout::PathOptions;
use crate::object::{Kind, Object, Routing};

/// Maximum number of paths that a route can divide between two vectors, with the default split.
const MAX_WEIGHTED: usize = 5;

/// What is done with the requests of each path prefix.
type Paths = BTreeMap<String, Target>;

#[derive(Clone, Debug, Default, PartialEq)]
struct Target {
    /// `SERVICE` or `SERVICE:PORT`.
    backend: String,
    options: PathOptions,
}

/// One path of an own route.
#[derive(Clone, Debug)]
struct Rule {
    /// Empty for any host.
    host: String,
    path: String,
    is_exact: bool,
    /// `Err` says what the rule has that the stage's route cannot express.
    target: Result<Target, String>,
}

/// What an Ingress or an HTTPRoute asks for.
#[derive(Default)]
struct Translation {
    rules: Vec<Rule>,
    redirects: Vec<Redirect>,
    /// The names of the Services that it leads to.
    services: BTreeSet<String>,
    /// The annotations or filters that no route can express, and whose loss would expose or break the application.
    essential: Vec<String>,
    /// What no route can express, and the application can work without.
    lost: Vec<String>,
}

/// An Ingress or an HTTPRoute of the application.
struct OwnRoute<'a> {
    object: &'a Object,
    routing: &'a Routing,
    translation: Translation,
}

/// The route of a stage.
#[derive(Default)]
pub(super) struct StageRoute {
    pub(super) hosts: Vec<String>,
    /// The Service and the port of each path prefix.
    pub(super) paths: BTreeMap<String, (String, i32)>,
    pub(super) options: BTreeMap<String, PathOptions>,
    /// The names of the application's HTTPRoutes that it replaces.
    pub(super) replaced: Vec<String>,
    pub(super) redirects: Vec<Value>,
    pub(super) attachments: Vec<Attachment>,
    pub(super) warnings: Vec<String>,
}

impl<'a> OwnRoute<'a> {
    fn of(object: &'a Object, wanted: &Route) -> Option<Self> {
        let routing = object.routing.as_ref()?;
        let translation = match object.kind {
            Kind::Ingress => ingress::translate(object, wanted),
            Kind::HttpRoute => http_route::translate(object.json(), routing, wanted),
            _ => return None,
        };
        Some(Self { object, routing, translation })
    }

    fn leads_to(&self, service: &str) -> bool {
        self.translation.services.contains(service)
    }

    /// Returns a warning if its rules do more than to name a Service, which is all that `route.paths` can do.
    fn loss_by_paths(&self) -> Option<String> {
        let Translation { rules, redirects, .. } = &self.translation;
        let has_options = |rule: &Rule| rule.target.as_ref().is_ok_and(|it| it.options != PathOptions::default());
        let redirects = redirects.iter().any(|redirect| !matches!(redirect, Redirect::Https(_)));
        (redirects || rules.iter().any(has_options)).then(|| {
            format!(
                "with `route.paths`, the route has no timeout, CORS, rewrite or redirect of {}: remove `route.paths` to keep them",
                self.object.title()
            )
        })
    }

    /// Returns its rules for `host`, and then those for any.
    fn rules_on(&self, host: &'a str) -> impl Iterator<Item = &Rule> {
        let rules = &self.translation.rules;
        let own = rules.iter().filter(move |rule| rule.host.eq_ignore_ascii_case(host));
        own.chain(rules.iter().filter(|rule| rule.host.is_empty()))
    }
}

/// Returns the route that `wanted` asks for in the stage `name`. What that leaves open comes from the objects.
pub(super) fn lay_out(name: &str, wanted: &Route, all: &[&Object]) -> Result<StageRoute, String> {
    let own: Vec<_> = all.iter().filter_map(|object| OwnRoute::of(object, wanted)).collect();
    let serving = own.iter().filter(|own| !own.translation.rules.is_empty() || own.translation.redirects.is_empty());
    let own_hosts: BTreeSet<_> = serving.flat_map(|own| own.routing.host_names()).collect();
    let hosts = hosts(wanted, &own_hosts)?;
    // A stage may have other hosts than the files name, and still wants their paths.
    let read_hosts = if hosts.is_disjoint(&own_hosts) { &own_hosts } else { &hosts };
    let mut read_hosts: Vec<_> = read_hosts.iter().map(String::as_str).collect();
    if read_hosts.is_empty() {
        read_hosts.push("");
    }
    let sources: Vec<_> =
        own.iter().filter(|own| read_hosts.iter().any(|host| own.rules_on(host).next().is_some())).collect();

    let mut route = StageRoute::default();
    // `route.paths` can lead to a Service that the files guard on another host (D250).
    let named = wanted.paths.values().filter_map(|backend| backend.split(':').next());
    let moved: Vec<_> = named.filter(|service| !sources.iter().any(|own| own.leads_to(service))).collect();
    let bypassed: Vec<_> = own.iter().filter(|own| moved.iter().any(|service| own.leads_to(service))).collect();
    route.name_losses(&[&sources[..], &bypassed].concat())?;
    route.redirects = redirects::routes(name, wanted, &own, &sources, &hosts);
    route.warnings.extend(redirects::warning(&route.redirects));
    let paths = if wanted.paths.is_empty() {
        own_paths(&sources, &read_hosts)?
    } else {
        route.warnings.extend(sources.iter().filter_map(|own| own.loss_by_paths()));
        let target = |backend: &String| Target { backend: backend.clone(), ..Target::default() };
        wanted.paths.iter().map(|(path, backend)| (path.clone(), target(backend))).collect()
    };
    route.take_paths(paths, all)?;
    route.attachments = policies::attach(name, &sources, all)?;
    policies::require_attached(name, &bypassed, &route.attachments, all)?;
    for own_route in own.iter().filter(|own| !own.routing.host_names().is_disjoint(&hosts)) {
        route.take_over(own_route, wanted, &hosts)?;
    }
    Ok(StageRoute { hosts: hosts.into_iter().collect(), ..route })
}

impl StageRoute {
    /// Refuses what the route must not do without, and warns of what else it lacks.
    fn name_losses(&mut self, sources: &[&OwnRoute<'_>]) -> Result<(), String> {
        let mut refusals = Vec::new();
        let mut names = BTreeSet::new();
        for OwnRoute { object, translation: Translation { essential, lost, .. }, .. } in sources {
            if !essential.is_empty() {
                let (first, others) = (&essential[0], essential.len() - 1);
                let others = if others == 0 { String::new() } else { format!(" and {others} more") };
                let noun = if object.is(Kind::Ingress) { "the annotation" } else { "a filter of the type" };
                refusals.push(format!("{} has {noun} {first}{others}", object.title()));
                names.extend(essential.iter().filter_map(|name| name.rsplit('/').next()));
            }
            if !lost.is_empty() {
                let lost = lost.join(", ");
                self.warnings.push(format!(
                    "the route lacks this of {}: {lost}; set what you need on the Gateway",
                    object.title()
                ));
            }
        }
        if refusals.is_empty() {
            return Ok(());
        }
        let names = Vec::from_iter(names).join(",");
        Err(format!(
            "{}, which no route can express: give the Gateway the same by its own means, and then write `without: [{names}]` \
             into the stage's `route` (`init --route-without {names}`), or remove `route`",
            refusals.join(", and ")
        ))
    }

    fn take_paths(&mut self, paths: Paths, all: &[&Object]) -> Result<(), String> {
        if paths.len() > MAX_RULES {
            return Err(format!("its route has more than {MAX_RULES} paths: write fewer in `route.paths`"));
        }
        if paths.len() > MAX_WEIGHTED {
            self.warnings.push(format!(
                "a route with more than {MAX_WEIGHTED} paths needs the core split for weighted steps, which takes 8"
            ));
        }
        for (path, Target { backend, options }) in paths {
            let prefix = prefix(&path)?;
            let backend =
                resolve(&backend, all).map_err(|why| format!("the path {path} of its route leads to {why}"))?;
            if options != PathOptions::default() {
                self.options.insert(prefix.clone(), options);
            }
            self.paths.insert(prefix, backend);
        }
        Ok(())
    }

    /// Replaces an HTTPRoute on the same Gateway, because the older of two routes wins. Any other way in stays.
    fn take_over(
        &mut self,
        OwnRoute { object, routing, .. }: &OwnRoute<'_>,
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

/// Returns the paths that the `sources` have on all of `hosts`.
fn own_paths(sources: &[&OwnRoute<'_>], hosts: &[&str]) -> Result<Paths, String> {
    let mut variants = Vec::<(&str, Paths)>::new();
    for host in hosts {
        let paths = paths_on(sources, host)?;
        if !paths.is_empty() && variants.iter().all(|(_, known)| *known != paths) {
            variants.push((host, paths));
        }
    }
    if let [(one, _), (other, _), ..] = variants[..] {
        return Err(format!(
            "its hosts {one} and {other} have different paths, and a stage's route has the same on all: name one in \
             `route.hosts` (`init --route-host {one}`)"
        ));
    }
    variants.pop().map(|(_, paths)| paths).ok_or_else(|| {
        let remedy = "write `route.paths`, such as {/: web}";
        format!("its route has no path, because the application has no Ingress or HTTPRoute: {remedy}")
    })
}

fn paths_on(sources: &[&OwnRoute<'_>], host: &str) -> Result<Paths, String> {
    let refuse = |object: &Object, what: &str| {
        let remedy = "write the paths in the stage's `route.paths` if it can do without that, or remove `route`";
        format!("{} has {what}, which the stage's route cannot express: {remedy}", object.title())
    };
    let mut paths = Paths::new();
    let mut others = Vec::new();
    for own in sources {
        for rule in own.rules_on(host) {
            let target = rule.target.clone().map_err(|what| refuse(own.object, &what))?;
            let path = if rule.path.len() > 1 { rule.path.trim_end_matches('/') } else { "/" };
            if rule.is_exact || prefix(path).is_err() {
                others.push((own.object, rule, target));
            } else {
                paths.entry(path.into()).or_insert(target);
            }
        }
    }
    // Such a rule asks for nothing if the prefix that gets its requests instead does the same with them.
    for (object, rule, target) in others {
        let covers =
            |prefix: &str| prefix == "/" || rule.path == prefix || rule.path.starts_with(&format!("{prefix}/"));
        if paths.iter().rfind(|(prefix, _)| covers(prefix)).is_none_or(|(_, instead)| *instead != target) {
            let kind = if rule.is_exact { "the exact path" } else { "the path" };
            return Err(refuse(object, &format!("{kind} {}", rule.path)));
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
