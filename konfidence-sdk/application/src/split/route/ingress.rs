//! The rules of an Ingress, with the patterns and the rewrites that mean a prefix.

use serde_json::Value;

use super::annotations::Annotations;
use super::redirects::Redirect;
use super::{Rule, Target, Translation};
use crate::config::Route;
use crate::format::layout::PathOptions;
use crate::object::Object;
use crate::object::json::{items, spelling, text};

/// The ends of a pattern that only say "and all below it", each with the group that has that rest.
const ENDS: [(&str, Option<&str>); 9] = [
    ("(/|$)(.*)", Some("$2")),
    ("/()(.*)", Some("$2")),
    ("/?(.*)", Some("$1")),
    ("/(.*)", Some("$1")),
    ("(.*)", Some("$1")),
    ("(/|$)", None),
    ("/.*", None),
    (".*", None),
    ("/*", None),
];

pub(super) fn translate(ingress: &Object, wanted: &Route) -> Translation {
    let spec = &ingress.json()["spec"];
    let annotations = Annotations::of(ingress, &wanted.without);
    let (essential, lost) = annotations.untranslated();
    let mut translation = Translation { essential, lost, ..Translation::default() };

    let mut entries = Vec::new();
    for rule in items(&spec["rules"]) {
        if rule["http"].is_null() && annotations.redirect().is_some() {
            entries.push((text(&rule["host"]), &Value::Null, &Value::Null));
        }
        entries
            .extend(items(&rule["http"]["paths"]).iter().map(|entry| (text(&rule["host"]), entry, &entry["backend"])));
    }
    entries.extend(spec.get("defaultBackend").map(|backend| ("", &Value::Null, backend)));
    for (host, entry, backend) in entries {
        translation.services.insert(text(&backend["service"]["name"]).to_owned());
        let written = text(&entry["path"]);
        let (path, rest) = as_prefix(written);
        if let Some((location, status)) = annotations.redirect() {
            translation.redirects.push(Redirect::All { host: host.into(), path, location: location.into(), status });
            continue;
        }
        let strips = strips(written, &path, rest, annotations.get("rewrite-target"));
        let target = service(backend, written).and_then(|backend| {
            Ok(Target { backend, options: PathOptions { strips: strips?, rule: annotations.options() } })
        });
        translation.rules.push(Rule { host: host.into(), path, is_exact: entry["pathType"] == "Exact", target });
    }
    translation.redirects.extend(annotations.get("app-root").map(|path| Redirect::Root(path.into())));
    if annotations.redirects_to_https(spec["tls"].is_array()) {
        match wanted.http_listener {
            Some(_) => translation.redirects.push(Redirect::to_https(wanted)),
            None => translation.lost.push("the redirect to HTTPS, which `route.httpListener` adds".into()),
        }
    }
    translation
}

/// Returns the prefix that a path means, and the group of its pattern that has what follows the prefix.
fn as_prefix(path: &str) -> (String, Option<&'static str>) {
    let path = path.strip_prefix('^').unwrap_or(path);
    let (prefix, rest) =
        ENDS.iter().find_map(|(end, rest)| Some((path.strip_suffix(end)?, *rest))).unwrap_or((path, None));
    (if prefix.is_empty() { "/".into() } else { prefix.replace("\\.", ".") }, rest)
}

/// Returns whether a rewrite removes the prefix. One that gives the path as it was asks for nothing.
fn strips(written: &str, prefix: &str, rest: Option<&str>, target: Option<&str>) -> Result<bool, String> {
    let Some(target) = target.filter(|target| *target != written) else { return Ok(false) };
    match rest.and_then(|rest| target.strip_suffix(rest)).map(|before| before.trim_end_matches('/')) {
        Some(before) if before == prefix.trim_end_matches('/') => Ok(false),
        Some("") => Ok(true),
        _ => Err(format!("a rewrite of {written} to {target}")),
    }
}

fn service(backend: &Value, path: &str) -> Result<String, String> {
    let service = &backend["service"];
    if service.is_null() {
        return Err(format!("a backend for {path} that is no Service"));
    }
    let port = service["port"].get("number").unwrap_or(&service["port"]["name"]);
    Ok(format!("{}:{}", text(&service["name"]), spelling(port)))
}
