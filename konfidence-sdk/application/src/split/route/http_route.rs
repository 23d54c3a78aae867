//! The rules of an application's own HTTPRoute.

use konfidence_types::delivery::Cors;
use serde::Deserialize;
use serde_json::Value;

use super::{Rule, Target, Translation};
use crate::config::Route;
use crate::format::layout::PathOptions;
use crate::object::Routing;
use crate::object::json::{fields, items, spelling, text};

/// The types of filters that may keep requests out, such as a Middleware of Traefik.
const GUARDS: [&str; 2] = ["ExtensionRef", "ExternalAuth"];

pub(super) fn translate(route: &Value, routing: &Routing, wanted: &Route) -> Translation {
    let mut translation = Translation::default();
    let rules = items(&route["spec"]["rules"]);
    let backends = || rules.iter().flat_map(|rule| items(&rule["backendRefs"]));
    translation.services = backends().map(|backend| text(&backend["name"]).to_owned()).collect();
    let filters: Vec<_> = rules.iter().chain(backends()).flat_map(|holder| items(&holder["filters"])).collect();
    for guard in GUARDS.into_iter().filter(|guard| wanted.without.iter().all(|waived| waived != guard)) {
        translation.essential.extend(filters.iter().any(|filter| filter["type"] == guard).then(|| guard.to_owned()));
    }
    let hosts = Some(routing.host_names()).filter(|hosts| !hosts.is_empty());
    for host in hosts.unwrap_or_else(|| [String::new()].into()) {
        for rule in items(&route["spec"]["rules"]) {
            for matched in Some(items(&rule["matches"])).filter(|all| !all.is_empty()).unwrap_or(&[Value::Null]) {
                let path = text(&matched["path"]["value"]).to_owned();
                let is_exact = matched["path"]["type"] == "Exact";
                translation.rules.push(Rule { host: host.clone(), path, is_exact, target: target(rule, matched) });
            }
        }
    }
    translation
}

fn target(rule: &Value, matched: &Value) -> Result<Target, String> {
    require_only(rule, &["backendRefs", "filters", "matches", "name", "timeouts"])?;
    let mut options = PathOptions::default();
    let timeouts = &rule["timeouts"];
    options.rule.timeout = timeouts["request"].as_str().or(timeouts["backendRequest"].as_str()).map(str::to_owned);
    // A guard is refused before its rule is read, unless it is waived.
    for filter in items(&rule["filters"]).iter().filter(|filter| !GUARDS.contains(&text(&filter["type"]))) {
        take_filter(&mut options, filter)
            .ok_or_else(|| format!("a rule with `filters` of the type {}", text(&filter["type"])))?;
    }
    let [backend] = items(&rule["backendRefs"]) else { return Err("a rule with several backends, or none".into()) };
    require_only(backend, &["group", "kind", "name", "port", "weight"])?;
    require_only(matched, &["path"])?;
    if matched["path"]["type"] == "RegularExpression" {
        return Err("a path of the type RegularExpression".into());
    }
    Ok(Target { backend: format!("{}:{}", text(&backend["name"]), spelling(&backend["port"])), options })
}

/// Enters a filter into `options`, or returns `None` if those cannot express it.
fn take_filter(options: &mut PathOptions, filter: &Value) -> Option<()> {
    match text(&filter["type"]) {
        "URLRewrite" => {
            let rewrite = filter.get("urlRewrite")?;
            options.rule.hostname = rewrite["hostname"].as_str().map(str::to_owned);
            options.strips = matches!(rewrite["path"]["replacePrefixMatch"].as_str(), Some("" | "/"));
            (options.strips || rewrite["path"].is_null()).then_some(())
        }
        "RequestHeaderModifier" => {
            let modifier = &filter["requestHeaderModifier"];
            let headers = items(&modifier["set"]).iter().map(|it| (spelling(&it["name"]), spelling(&it["value"])));
            options.rule.headers.extend(headers);
            require_only(modifier, &["set"]).ok()
        }
        "CORS" => Cors::deserialize(&filter["cors"]).ok().map(|cors| options.rule.cors = Some(cors)),
        _ => None,
    }
}

fn require_only(value: &Value, known: &[&str]) -> Result<(), String> {
    let is_set = |field: &Value| !field.is_null() && field.as_array().is_none_or(|all| !all.is_empty());
    match fields(value).find(|(name, field)| !known.contains(&name.as_str()) && is_set(field)) {
        Some((name, _)) => Err(format!("a rule with `{name}`")),
        None => Ok(()),
    }
}
