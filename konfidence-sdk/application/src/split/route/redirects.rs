//! The redirects of an Ingress. They lead to no version, so they are plain HTTPRoutes in the set-up file.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::OwnRoute;
use crate::config::Route;

/// The setting of ingress-nginx for the status of its redirect to HTTPS.
const HTTPS_CODE: &str = "http-redirect-code";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Redirect {
    /// From plain HTTP to HTTPS, with this status.
    Https(u16),
    /// From `/` alone to this path.
    Root(String),
    /// From all below a path to another address.
    All { host: String, path: String, location: String, status: u16 },
}

/// Returns the HTTPRoutes for the redirects of the `sources` on `hosts`, and of the `own` routes that only redirect.
pub(super) fn routes(
    stage: &str,
    wanted: &Route,
    own: &[OwnRoute<'_>],
    sources: &[&OwnRoute<'_>],
    hosts: &BTreeSet<String>,
) -> Vec<Value> {
    let (namespace, gateway, listener) = wanted.gateway().unwrap_or_default();
    // A stage with hosts of its own must not answer for those of the files.
    let is_wanted = |redirect: &&Redirect| matches!(redirect, Redirect::All { host, .. } if wanted.hosts.is_empty() || hosts.contains(host));
    let of_others = own.iter().flat_map(|own| &own.translation.redirects).filter(is_wanted);
    let mut redirects: BTreeSet<_> =
        sources.iter().flat_map(|own| &own.translation.redirects).chain(of_others).collect();
    // `route.paths` replaces the rules of the files, and says nothing about plain HTTP.
    redirects.retain(|redirect| wanted.paths.is_empty() || matches!(redirect, Redirect::Https(_)));

    let mut routes = Vec::new();
    for (number, redirect) in (1..).zip(redirects) {
        let mut parent = json!({"namespace": namespace, "name": gateway});
        let listener = if matches!(redirect, Redirect::Https(_)) { wanted.http_listener.as_deref() } else { listener };
        if let Some(listener) = listener {
            parent["sectionName"] = listener.into();
        }
        let hosts = match redirect {
            Redirect::All { host, .. } if !host.is_empty() => json!([host]),
            _ => json!(hosts),
        };
        routes.push(json!({
            "metadata": {"name": format!("{stage}-redirect-{number}")},
            "spec": {"parentRefs": [parent], "hostnames": hosts, "rules": [redirect.rule()]},
        }));
    }
    routes
}

/// Returns a warning if one of these `routes` has a status that not every Gateway has (D251).
pub(super) fn warning(routes: &[Value]) -> Option<String> {
    let status = |route: &Value| route["spec"]["rules"][0]["filters"][0]["requestRedirect"]["statusCode"].as_u64();
    let newer = routes.iter().filter_map(status).find(|status| *status > 302)?;
    Some(format!(
        "a redirect has the status {newer}, as with ingress-nginx, which needs Gateway API 1.5 and a Gateway that has it: for \
         301 and 302, write `without: [{HTTPS_CODE}, permanent-redirect-code, temporal-redirect-code]` into the stage's `route`"
    ))
}

impl Redirect {
    /// Returns the redirect to HTTPS. With the 308 of ingress-nginx, a POST stays a POST.
    pub(super) fn to_https(wanted: &Route) -> Self {
        Self::Https(if wanted.without.iter().any(|name| name == HTTPS_CODE) { 301 } else { 308 })
    }

    fn rule(&self) -> Value {
        let (kind, path, redirect) = match self {
            Self::Https(status) => ("PathPrefix", "/", json!({"scheme": "https", "statusCode": status})),
            Self::Root(location) => ("Exact", "/", to(location, 302)),
            Self::All { path, location, status, .. } => ("PathPrefix", path.as_str(), to(location, *status)),
        };
        json!({
            "matches": [{"path": {"type": kind, "value": path}}],
            "filters": [{"type": "RequestRedirect", "requestRedirect": redirect}],
        })
    }
}

/// Returns the settings of a redirect to an address or a path. With nginx' `$request_uri`, the request keeps its own path.
fn to(location: &str, status: u16) -> Value {
    let mut redirect = json!({"statusCode": status});
    let (fixed, keeps_path) = location.strip_suffix("$request_uri").map_or((location, false), |fixed| (fixed, true));
    let mut path = fixed;
    if let Some((scheme, rest)) = fixed.split_once("://") {
        let (authority, below) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (host, port) = authority.split_once(':').unwrap_or((authority, ""));
        redirect["scheme"] = scheme.into();
        redirect["hostname"] = host.into();
        if let Ok(port) = port.parse::<u16>() {
            redirect["port"] = port.into();
        }
        path = below;
    }
    let path = if path.is_empty() { "/" } else { path };
    if !keeps_path {
        redirect["path"] = json!({"type": "ReplaceFullPath", "replaceFullPath": path});
    } else if path != "/" {
        redirect["path"] = json!({"type": "ReplacePrefixMatch", "replacePrefixMatch": path});
    }
    redirect
}
