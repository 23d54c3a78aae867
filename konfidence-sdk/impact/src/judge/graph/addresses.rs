//! The hosts that pods call, as far as their variables, arguments and config files show.

use std::collections::BTreeMap;

use super::{Entries, Runner};
use crate::object::guess;
use crate::rules::Place;

/// A host that can be a Service of the namespace. Its name is a part of a value, so a finding shows it only if it is a Service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::judge) struct Address {
    pub(in crate::judge) place: Place,
    pub(in crate::judge) service: String,
    pub(in crate::judge) port: Option<u16>,
}

impl Address {
    pub(in crate::judge) fn is_in_file(&self) -> bool {
        matches!(self.place, Place::File(_))
    }
}

/// The Service and the port of each host in a text. `None`: the host is elsewhere.
type Hosts = Vec<(Option<String>, Option<u16>)>;

pub(super) fn find<'a>(runners: &mut [Runner<'a>], entries: &Entries<'a>, namespace: &str) {
    let mut of_files = BTreeMap::new();
    for runner in runners {
        let mut found: Vec<(Place, Hosts)> = Vec::new();
        for container in &runner.containers {
            for (name, value) in container.variables.iter().filter_map(|(name, it)| Some((name, it.value.as_ref()?))) {
                runner.urls.extend(
                    services_in(value, namespace).map(|(home, service)| (Place::Variable(name.clone()), home, service)),
                );
                let mut hosts = hosts(value, &|| guess::is_key_of_address(name), namespace);
                let port = name.strip_suffix("HOST").and_then(|start| container.value(&format!("{start}PORT")));
                for (_, own) in &mut hosts {
                    *own = own.or(port.and_then(|port| port.parse().ok()));
                }
                found.extend((!hosts.is_empty()).then(|| (Place::Variable(name.clone()), hosts)));
            }
            let line = container.command_line();
            runner.urls.extend(services_in(&line, namespace).map(|(home, service)| (Place::Arguments, home, service)));
            found.push((Place::Arguments, hosts(&line, &|| false, namespace)));
        }
        for need in runner.needs.iter().filter(|need| need.field == "volumes") {
            let (hosts, urls) = of_files.entry((need.object, need.key)).or_insert_with(|| {
                let files = entries.get(&need.object).into_iter().flatten();
                let read = files.filter(|(key, _)| need.key.is_none_or(|own| own == **key));
                let lines = read
                    .clone()
                    .flat_map(|(_, text)| text.lines())
                    .filter(|line| line.contains(".svc") && !line.trim_start().starts_with('#'));
                let urls: Vec<_> = lines.flat_map(|line| services_in(line, namespace)).collect();
                (read.flat_map(|(_, text)| hosts_in_file(text, namespace)).collect::<Hosts>(), urls)
            });
            runner.urls.extend(
                urls.iter().cloned().map(|(home, service)| (Place::File(need.object.to_string()), home, service)),
            );
            found.push((Place::File(need.object.to_string()), hosts.clone()));
        }
        for (place, hosts) in found {
            for (service, port) in hosts {
                runner.calls_outside |= service.is_none() && !matches!(place, Place::File(_));
                runner.addresses.extend(service.map(|service| Address { place: place.clone(), service, port }));
            }
        }
    }
}

/// Returns the namespace and the name of each host in `text` that can only be a Service.
fn services_in<'t>(text: &'t str, namespace: &'t str) -> impl Iterator<Item = (String, String)> + 't {
    const SCHEMES: [&str; 10] =
        ["http", "https", "grpc", "postgres", "postgresql", "mysql", "redis", "mongodb", "amqp", "nats"];
    let text = if text.contains("://") || text.contains(".svc") { text } else { "" };
    text.split(|letter: char| letter.is_whitespace() || ",;\"'=[]<>|".contains(letter)).filter_map(move |word| {
        let (scheme, rest) = word.rsplit_once("://").unwrap_or(("", word));
        let host = rest.rsplit('@').next()?.split(['/', '?', ':']).next()?;
        let (service, home) = match host.strip_suffix(".svc.cluster.local").or(host.strip_suffix(".svc")) {
            Some(name) => name.rsplit_once('.').and_then(|(name, home)| Some((name.rsplit('.').next()?, home)))?,
            None => SCHEMES.contains(&scheme.rsplit(':').next()?).then_some((host, namespace))?,
        };
        let is_name = |name: &str| {
            name.chars().all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '-')
        };
        (!["", "localhost"].contains(&service) && is_name(service) && is_name(home))
            .then(|| (home.to_owned(), service.to_owned()))
    })
}

fn hosts_in_file(text: &str, namespace: &str) -> Hosts {
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';']));
    let of_line = |line: &str| {
        let setting = line.split_once([':', '=']).filter(|(key, _)| !key.trim().contains(' '));
        match setting.filter(|(key, value)| !value.starts_with('/') && guess::is_key_of_address(key)) {
            Some((_, value)) => hosts(value, &|| true, namespace),
            None => hosts(line, &|| false, namespace),
        }
    };
    lines.flat_map(of_line).collect()
}

/// Returns the hosts in `text`. A mere word counts only if `is_address` says that the whole text is one.
fn hosts(text: &str, is_address: &dyn Fn() -> bool, namespace: &str) -> Hosts {
    let words = text.split(|letter: char| letter.is_whitespace() || ",;\"'=()[]{}<>|".contains(letter));
    let host = |word: &str| {
        let (has_scheme, rest) = word.rsplit_once("://").map_or((false, word), |(_, rest)| (true, rest));
        let authority = rest.rsplit('@').next()?.split(['/', '?']).next()?;
        let (host, port) =
            authority.split_once(':').map_or((authority, None), |(host, port)| (host, port.parse().ok()));
        let is_name = host.starts_with(|letter: char| letter.is_ascii_lowercase())
            && host
                .chars()
                .all(|letter| letter.is_ascii_lowercase() || letter.is_ascii_digit() || "-.".contains(letter));
        if !is_name || ["localhost", "true", "false", "none", "null"].contains(&host) {
            return None;
        }
        // In `redis:7`, the number is the tag of an image.
        let is_host = has_scheme || port >= Some(80) || host.contains(".svc") || is_address();
        is_host.then(|| (service_of(host, namespace).map(str::to_owned), port))
    };
    words.filter_map(host).collect()
}

/// Returns the Service of `namespace` that a name such as `db`, `db.shop.svc` or `db-0.db` stands for.
pub(super) fn service_of<'a>(host: &'a str, namespace: &str) -> Option<&'a str> {
    let (name, is_qualified) = host.split_once(".svc").map_or((host, false), |(name, _)| (name, true));
    let name = match name.rsplit_once('.') {
        Some((name, last)) if last == namespace || (is_qualified && namespace.is_empty()) => name,
        _ if is_qualified => return None,
        _ => name,
    };
    match name.split_once('.') {
        None => Some(name),
        Some((pod, service)) => {
            let has_ordinal = pod.rsplit_once('-').is_some_and(|(_, ordinal)| ordinal.parse::<u16>().is_ok());
            (has_ordinal && !service.contains('.')).then_some(service)
        }
    }
}
