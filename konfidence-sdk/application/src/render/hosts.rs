//! The host names of a stage's own Ingresses and routes. Of two that have the same, the older gets the users (D120).

use std::collections::{BTreeMap, BTreeSet};

use konfidence_sdk_core::first_of;
use serde_json::{Value, json};

use crate::config::Route;
use crate::object::json::{find_all, items, text, visit_texts};
use crate::object::{Edit, Kind, Object, Property};
use crate::stage::RenderedStage;

/// Stands for the host of a rule that has none.
const ANY: &str = "*";
/// The annotations that give an Ingress further hosts, and a Service its names in the DNS.
const ALIASES: &str = "nginx.ingress.kubernetes.io/server-alias";
const DNS_NAMES: &str = "external-dns.alpha.kubernetes.io/hostname";
/// Maximum number of objects that a warning names.
const MAX_NAMED: usize = 8;

fn is_in_host(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "-._*".contains(letter)
}

/// Returns the hosts for which an Ingress or a route answers, with `*` for any.
pub(crate) fn hosts_of(object: &Object) -> BTreeSet<String> {
    claims(object, "").into_iter().map(|claim| claim.host).collect()
}

/// Gives the Ingresses, routes and certificates of a stage the hosts that `konfidence.yaml` has for it.
pub(super) fn replace_hosts(stage: &mut RenderedStage, hosts: &BTreeMap<String, String>) -> Result<(), String> {
    if hosts.is_empty() {
        return Ok(());
    }
    let hosts: BTreeMap<_, _> = hosts.iter().map(|(from, to)| (from.to_lowercase(), to.as_str())).collect();
    let known: BTreeSet<_> = stage.objects.iter().flat_map(hosts_of).collect();
    if let Some(unknown) = hosts.keys().find(|host| !known.contains(*host)) {
        let known = if known.is_empty() { "none".into() } else { first_of(&known, MAX_NAMED, ", ") };
        return Err(format!("no Ingress or route has the host {unknown}: correct `hosts`; the files have {known}"));
    }
    let mut mentioning = Vec::new();
    for index in 0..stage.objects.len() {
        let object = &stage.objects[index];
        if !claims(object, "").is_empty() || object.has(Property::Exposes) || object.kind_name() == "Certificate" {
            let mut edits = replacements(object, &hosts);
            edits.extend(hosts.get(ANY).into_iter().flat_map(|host| additions(object, host)));
            stage.amend(index, edits);
        } else if mentions(object, &hosts) {
            mentioning.push(object.title());
        }
    }
    if !mentioning.is_empty() {
        stage.warn(format!(
            "stage {} has other hosts, but those of the files still stand in {}: change them there if links or logins lead to them",
            stage.name,
            first_of(mentioning, MAX_NAMED, ", ")
        ));
    }
    Ok(())
}

/// Returns `text` with the new hosts, if it has one of the old.
fn replaced(text: &str, hosts: &BTreeMap<String, &str>) -> Option<String> {
    let mut result = String::new();
    for piece in text.split_inclusive(|letter| !is_in_host(letter)) {
        let word = piece.trim_end_matches(|letter| !is_in_host(letter));
        let host = hosts.get(&word.to_lowercase()).filter(|_| word != ANY);
        result.extend([host.copied().unwrap_or(word), &piece[word.len()..]]);
    }
    (result != text).then_some(result)
}

fn replacements(object: &Object, hosts: &BTreeMap<String, &str>) -> Vec<Edit> {
    let places = ["/spec", "/metadata/annotations"].map(|pointer| (pointer, object.json().pointer(pointer)));
    let texts = places
        .into_iter()
        .flat_map(|(pointer, value)| find_all(value.unwrap_or(&Value::Null), pointer, Value::is_string));
    // An object may be named after its host.
    let is_name = |pointer: &str| pointer.ends_with("/name") || pointer.ends_with("/secretName");
    let texts = texts.filter(|(pointer, _)| !is_name(pointer));
    texts.filter_map(|(pointer, value)| Some(Edit::Set(pointer, replaced(text(value), hosts)?.into()))).collect()
}

/// Returns the edits that give `host` to the rules without one.
fn additions(object: &Object, host: &str) -> Vec<Edit> {
    let spec = &object.json()["spec"];
    let rules = items(&spec["rules"]);
    match object.kind {
        _ if !hosts_of(object).contains(ANY) => Vec::new(),
        Kind::Ingress if rules.is_empty() => {
            let path = json!({"path": "/", "pathType": "Prefix", "backend": spec["defaultBackend"]});
            let rules = json!([{"host": host, "http": {"paths": [path]}}]);
            vec![Edit::Remove("/spec/defaultBackend".into()), Edit::Set("/spec/rules".into(), rules)]
        }
        Kind::Ingress => {
            let lacking = rules.iter().enumerate().filter(|(_, rule)| text(&rule["host"]).is_empty());
            lacking.map(|(index, _)| Edit::Set(format!("/spec/rules/{index}/host"), host.into())).collect()
        }
        _ if spec["hosts"].is_array() => {
            let named = items(&spec["hosts"]).iter().map(|own| if own == ANY { host.into() } else { own.clone() });
            vec![Edit::Set("/spec/hosts".into(), named.collect())]
        }
        _ => vec![Edit::Set("/spec/hostnames".into(), json!([host]))],
    }
}

fn mentions(object: &Object, hosts: &BTreeMap<String, &str>) -> bool {
    let mut is_named = object.entries().iter().any(|(_, text)| replaced(text, hosts).is_some());
    visit_texts(&object.json()["spec"], "", &mut |_, text| {
        is_named |= text.contains('.') && replaced(text, hosts).is_some();
    });
    is_named
}

/// The requests that one rule asks for.
struct Claim {
    /// The kind of Ingress or the Gateway, and its class or its listener. That is empty for the default or for all.
    entry: (String, String),
    host: String,
    /// The path, and whatever else the requests have to match.
    requests: String,
}

impl Claim {
    fn shares_host(&self, other: &Self) -> bool {
        let (own, others) = (&self.entry.1, &other.entry.1);
        let is_same_entry = self.entry.0 == other.entry.0 && (own == others || own.is_empty() || others.is_empty());
        is_same_entry && self.host == other.host
    }

    fn meets(&self, other: &Self) -> bool {
        self.shares_host(other) && self.requests == other.requests
    }
}

fn plain_path(path: &str) -> String {
    format!("/{}", path.trim_end_matches('*').trim_matches('/'))
}

/// Returns the claims of an object in `namespace`.
fn claims(object: &Object, namespace: &str) -> Vec<Claim> {
    if !object.has(Property::Exposes) {
        let claim = |host: &str| Claim {
            entry: ("DNS".into(), String::new()),
            host: host.to_lowercase(),
            requests: "/".into(),
        };
        return listed(object, DNS_NAMES).filter(|_| object.is(Kind::Service)).map(claim).collect();
    }
    let spec = &object.json()["spec"];
    let (entries, rules) = match object.kind_name() {
        "Ingress" => {
            let class = spec["ingressClassName"].as_str().or(object.annotation("kubernetes.io/ingress.class"));
            let mut rules = rules_of_ingress(spec);
            let paths: BTreeSet<_> = rules.iter().map(|(_, path)| path.clone()).collect();
            rules.extend(
                listed(object, ALIASES).flat_map(|host| paths.iter().map(|path| (host.to_owned(), path.clone()))),
            );
            (vec![("Ingress".to_owned(), class.unwrap_or_default().to_owned())], rules)
        }
        "HTTPRoute" | "GRPCRoute" => (gateways(spec, namespace), rules_of_route(spec)),
        "VirtualService" => {
            let gateways = items(&spec["gateways"]).iter().map(text).filter(|name| *name != "mesh");
            // Istio's own kind of Gateway only configures a proxy that all namespaces share.
            let entries = gateways.map(|_| ("Istio".to_owned(), String::new())).take(1).collect();
            let requests = spec["http"][0]["match"][0]["uri"]["prefix"].as_str().map_or("/".into(), plain_path);
            (entries, items(&spec["hosts"]).iter().map(|host| (text(host).to_owned(), requests.clone())).collect())
        }
        kind => (vec![(kind.to_owned(), String::new())], rules_of_other(spec)),
    };
    let mut claims = Vec::new();
    for entry in entries {
        for (host, requests) in &rules {
            let host = if host.is_empty() { ANY.into() } else { host.to_lowercase() };
            claims.push(Claim { entry: entry.clone(), host, requests: requests.clone() });
        }
    }
    claims
}

fn listed<'a>(object: &'a Object, annotation: &str) -> impl Iterator<Item = &'a str> {
    object.annotation(annotation).unwrap_or_default().split([',', ' ']).filter(|host| !host.is_empty())
}

fn rules_of_ingress(spec: &Value) -> Vec<(String, String)> {
    let mut rules = Vec::new();
    for rule in items(&spec["rules"]) {
        let paths = items(&rule["http"]["paths"]).iter().map(|entry| plain_path(text(&entry["path"])));
        let paths = paths.chain(rule["http"].is_null().then(|| "/".into()));
        rules.extend(paths.map(|path| (text(&rule["host"]).to_owned(), path)));
    }
    if rules.is_empty() && spec["defaultBackend"].is_object() {
        rules.push((String::new(), "/".into()));
    }
    rules
}

fn gateways(spec: &Value, namespace: &str) -> Vec<(String, String)> {
    let parents = items(&spec["parentRefs"]).iter().filter(|parent| parent["kind"] != "Service");
    let entry = |parent: &Value| {
        let gateway = format!("{}/{}", parent["namespace"].as_str().unwrap_or(namespace), text(&parent["name"]));
        (gateway, text(&parent["sectionName"]).to_owned())
    };
    parents.map(entry).collect()
}

fn rules_of_route(spec: &Value) -> Vec<(String, String)> {
    let mut requests = Vec::new();
    for rule in items(&spec["rules"]) {
        let matches = Some(items(&rule["matches"])).filter(|all| !all.is_empty()).unwrap_or(&[Value::Null]);
        for matched in matches {
            let further = ["headers", "method", "queryParams"].iter().filter_map(|field| matched.get(field));
            let further: String = further.map(Value::to_string).collect();
            requests.push(plain_path(text(&matched["path"]["value"])) + &further);
        }
    }
    let hosts = Some(items(&spec["hostnames"])).filter(|all| !all.is_empty()).unwrap_or(&[Value::Null]);
    hosts.iter().flat_map(|host| requests.iter().map(|path| (text(host).to_owned(), path.clone()))).collect()
}

/// Reads a `Route` of `route.openshift.io`, and an `IngressRoute` of Traefik.
fn rules_of_other(spec: &Value) -> Vec<(String, String)> {
    let mut rules =
        Vec::from_iter(spec["host"].as_str().map(|host| (host.to_owned(), plain_path(text(&spec["path"])))));
    for rule in items(&spec["routes"]).iter().map(|route| text(&route["match"])) {
        let argument = |rest: &str| rest.split('`').next().unwrap_or_default().to_owned();
        let path = plain_path(&rule.split_once("PathPrefix(`").map(|(_, rest)| argument(rest)).unwrap_or_default());
        rules.extend(rule.split("Host(`").skip(1).map(|rest| (argument(rest), path.clone())));
    }
    rules
}

/// Returns the claims of a stage's objects and of its route, each with what has it.
fn claims_of_stage(stage: &RenderedStage) -> Vec<(String, Claim)> {
    let of_object = |object: &Object| {
        claims(object, stage.namespace()).into_iter().map(|it| (object.title(), it)).collect::<Vec<_>>()
    };
    let mut all: Vec<_> = stage.objects.iter().flat_map(of_object).collect();
    if let Some((namespace, name, listener)) = stage.route().and_then(Route::gateway) {
        let entry = (format!("{namespace}/{name}"), listener.unwrap_or_default().to_owned());
        for host in &stage.hosts {
            let claim = |path: &String| Claim { entry: entry.clone(), host: host.clone(), requests: path.clone() };
            all.extend(stage.plan.layout.paths.keys().map(|path| ("the stage's route".to_owned(), claim(path))));
        }
    }
    all
}

/// Returns a message with its remedy for each two stages that have one host and path behind one entry of a cluster.
///
/// A push to the earlier stage would reach the users of the later one, so no vector of such stages can be packed.
pub fn shared_hosts(stages: &[RenderedStage]) -> Vec<String> {
    let claims: Vec<_> = stages.iter().map(claims_of_stage).collect();
    let mut messages = Vec::new();
    for (index, (stage, own)) in stages.iter().zip(&claims).enumerate() {
        // One message is enough for a stage, because other hosts end all of its conflicts.
        let mut later =
            stages.iter().zip(&claims).skip(index + 1).rev().filter(|(other, _)| other.cluster == stage.cluster);
        let conflict = later.find_map(|(other, others)| {
            let shared: Vec<_> = own.iter().filter(|(_, claim)| others.iter().any(|(_, it)| claim.meets(it))).collect();
            Some((other, *shared.first()?, shared.iter().map(|(_, claim)| &*claim.host).collect::<BTreeSet<_>>()))
        });
        let Some((other, (title, claim), hosts)) = conflict else { continue };
        let (name, host) = (&stage.name, &claim.host);
        let place = if host == ANY { "every host" } else { host };
        let entries = hosts.iter().map(|host| format!("\"{host}\": NAME")).collect::<Vec<_>>().join(", ");
        messages.push(format!(
            "{title} has {} on {place} in both {name} and {}, so a push to {name} could reach the users of the latter: write \
             `hosts: {{{entries}}}` into stage {name} of konfidence.yaml (`init --host '{name}={host}=NAME'`)",
            claim.requests, other.name
        ));
    }
    messages
}

/// Returns a warning for each stage that takes a part of the requests of a later stage, by a longer path on the same host.
pub(super) fn shadowing(stages: &[RenderedStage]) -> Vec<String> {
    let claims: Vec<_> = stages.iter().map(claims_of_stage).collect();
    let mut warnings = Vec::new();
    for (index, (stage, own)) in stages.iter().zip(&claims).enumerate() {
        for (other, others) in
            stages.iter().zip(&claims).skip(index + 1).filter(|(other, _)| other.cluster == stage.cluster)
        {
            let lies_within = |claim: &Claim| {
                let is_wider =
                    |(_, it): &(String, Claim)| claim.shares_host(it) && claim.requests.starts_with(&it.requests);
                others.iter().any(is_wider) && others.iter().all(|(_, it)| !claim.meets(it))
            };
            warnings.extend(own.iter().find(|(_, claim)| lies_within(claim)).map(|(title, Claim { host, requests, .. })| {
                let (name, later) = (&stage.name, &other.name);
                format!("{title} of {name} takes {requests} on {host} from the users of {later}: give {name} another host in its `hosts`")
            }));
        }
    }
    warnings
}
