//! Protection against cross-site requests from a browser.
//!
//! There is no authentication, so a page that reaches the port has full access. A page can send requests to any
//! address, and can read the responses if its own name resolves to 127.0.0.1 (DNS rebinding). `kubectl proxy` checks
//! the host for this reason; this server also checks the origin.

use std::net::IpAddr;
use std::str::FromStr;

use axum::body::HttpBody;
use http::header::{HOST, ORIGIN};
use http::uri::Authority;
use http::{Method, Request};
use regex::Regex;

use crate::request::body::media_type;
use crate::status::{ApiError, ApiResult};

/// Hosts that are always accepted, as `kubectl proxy` accepts them.
const ALWAYS: [&str; 3] = ["localhost", "127.0.0.1", "[::1]"];

/// A regular expression that matches a whole host, without its port: `dev\.example`, `[a-z]+\.internal`.
#[derive(Clone, Debug)]
pub struct HostPattern(Regex);

impl HostPattern {
    /// Returns a pattern that matches only this host.
    ///
    /// # Errors
    /// When the host is too long for a pattern.
    pub fn exactly(host: &str) -> Result<Self, regex::Error> {
        regex::escape(host).parse()
    }

    /// Returns whether it matches `host`, which has no port.
    pub fn matches(&self, host: &str) -> bool {
        self.0.is_match(host)
    }
}

impl FromStr for HostPattern {
    type Err = regex::Error;

    fn from_str(pattern: &str) -> Result<Self, regex::Error> {
        // The bare pattern first, so that an error quotes what the user wrote.
        Regex::new(pattern)?;
        Regex::new(&format!("^(?i:{pattern})$")).map(Self)
    }
}

/// The hosts by which a server may be reached.
pub(crate) struct Hosts {
    /// The listener's address.
    pub(crate) address: IpAddr,
    /// Additional accepted hosts.
    pub(crate) patterns: Vec<HostPattern>,
    /// Whether a write needs a content type.
    pub(crate) needs_type: bool,
}

impl Hosts {
    /// Refuses a request that a page of another site may have sent.
    ///
    /// # Errors
    /// 403 for a foreign host or origin, 415 for a write without a content type.
    pub(crate) fn check<B: HttpBody>(&self, request: &Request<B>) -> ApiResult<()> {
        let headers = request.headers();
        let mut named = headers.get_all(HOST).iter().map(|host| host.to_str().unwrap_or_default());
        let host = named.next().unwrap_or_default();
        // A request may name its host a second time, in its target.
        let others = named.chain(request.uri().authority().map(Authority::as_str));
        for host in [host].into_iter().chain(others) {
            if !self.accepts(host) {
                return Err(forbidden(format!(
                    "the host {host:?} is not accepted: reach the server by its address or as localhost, or start it \
                     with --accept-hosts"
                )));
            }
        }
        for origin in headers.get_all(ORIGIN) {
            let origin = origin.to_str().unwrap_or_default();
            let authority = origin.split_once("://").map(|(_, authority)| authority);
            if authority.is_none_or(|authority| !authority.eq_ignore_ascii_case(host)) {
                return Err(forbidden(format!(
                    "a page of {origin:?} may not use this server: use a client that is no browser, or a page of \
                     {host:?} itself"
                )));
            }
        }
        for site in headers.get_all("sec-fetch-site") {
            if site != "same-origin" && site != "none" {
                return Err(forbidden(
                    "a page of another site may not use this server: use a client that is no browser, or type the \
                     address"
                        .to_owned(),
                ));
            }
        }
        let has_body = match *request.method() {
            Method::POST | Method::PUT | Method::PATCH => true,
            Method::DELETE => !request.body().is_end_stream(),
            _ => false,
        };
        // A browser sends a body without a type without a CORS preflight. A blank type counts as none, because the body
        // would be decoded as JSON.
        if self.needs_type && has_body && media_type(headers).is_empty() {
            return Err(ApiError::unsupported_media_type(&["application/json"]));
        }
        Ok(())
    }

    fn accepts(&self, host: &str) -> bool {
        let Ok(authority) = host.parse::<Authority>() else { return false };
        let host = authority.host();
        let address = host.trim_start_matches('[').trim_end_matches(']').parse::<IpAddr>();
        // An IP address cannot be rebound, and a server on the unspecified address is reachable by any of them.
        ALWAYS.iter().any(|always| host.eq_ignore_ascii_case(always))
            || address.is_ok_and(|address| address == self.address || self.address.is_unspecified())
            || self.patterns.iter().any(|pattern| pattern.matches(host))
    }
}

fn forbidden(message: String) -> ApiError {
    ApiError::new(403, "Forbidden", message)
}

#[cfg(test)]
mod tests {
    use axum::body::Body;

    use super::*;

    fn code(hosts: &Hosts, method: &str, headers: &[(&str, &str)], body: &'static str) -> u16 {
        let mut request = Request::builder().method(method).uri("/api/v1/namespaces");
        for (name, value) in headers {
            request = request.header(*name, value.as_bytes());
        }
        hosts.check(&request.body(Body::from(body)).expect("a request")).map_or_else(|error| error.code, |()| 200)
    }

    #[test]
    fn only_own_and_configured_hosts_are_accepted() {
        let at = |address: &str, patterns: &[&str]| Hosts {
            needs_type: true,
            address: address.parse().expect("an address"),
            patterns: patterns.iter().map(|pattern| pattern.parse().expect("a pattern")).collect(),
        };
        let (local, one, all) = (at("127.0.0.1", &[]), at("192.0.2.7", &[]), at("0.0.0.0", &[]));
        let more = at("127.0.0.1", &[r"^dev\.example$", "[a-z]+.internal|lab"]);
        for (hosts, host, accepted) in [
            (&local, "127.0.0.1:8420", true),
            (&local, "localhost", true),
            (&local, "LOCALHOST:1", true),
            (&local, "[::1]:8420", true),
            (&local, "127.0.0.2", false),
            (&local, "evil.example:8420", false),
            (&local, "localhost.evil.example", false),
            (&local, "", false),
            (&local, "local host", false),
            (&one, "192.0.2.7:8420", true),
            (&one, "127.0.0.1:8420", true),
            (&one, "192.0.2.8:8420", false),
            (&all, "192.0.2.8:8420", true),
            (&all, "[2001:db8::1]:8420", true),
            (&all, "evil.example", false),
            (&more, "dev.example:8420", true),
            (&more, "Dev.Example", true),
            (&more, "a.internal", true),
            (&more, "a.internal.evil.example", false),
            (&more, "evil.example/lab", false),
        ] {
            assert_eq!(code(hosts, "GET", &[("host", host)], "") == 200, accepted, "{host} at {}", hosts.address);
        }
        assert_eq!(code(&local, "GET", &[], ""), 403, "no host");
        assert_eq!(code(&local, "GET", &[("host", "localhost"), ("host", "evil.example")], ""), 403, "two hosts");
        let proxied = Request::get("http://evil.example/api").header("host", "localhost").body(Body::empty());
        assert!(local.check(&proxied.expect("a request")).is_err(), "another one in the target");
    }

    #[test]
    fn foreign_origins_and_untyped_bodies_are_refused() {
        let hosts = Hosts { address: [127, 0, 0, 1].into(), patterns: Vec::new(), needs_type: true };
        let json = ("content-type", "application/json");
        for (method, headers, body, wanted) in [
            ("POST", vec![json], "{}", 200),
            ("POST", vec![json, ("origin", "http://127.0.0.1:8420")], "{}", 200),
            ("POST", vec![json, ("origin", "http://localhost:8420")], "{}", 403),
            ("POST", vec![json, ("origin", "http://127.0.0.1:3000")], "{}", 403),
            ("POST", vec![json, ("origin", "null")], "{}", 403),
            ("GET", vec![("origin", "https://evil.example")], "", 403),
            ("GET", vec![("sec-fetch-site", "none")], "", 200),
            ("GET", vec![("sec-fetch-site", "same-origin")], "", 200),
            ("GET", vec![("sec-fetch-site", "same-site")], "", 403),
            ("GET", vec![("sec-fetch-site", "cross-site")], "", 403),
            ("POST", vec![], "{}", 415),
            ("POST", vec![], "", 415),
            ("PUT", vec![], "{}", 415),
            ("PATCH", vec![], "{}", 415),
            ("POST", vec![("content-type", "")], "{}", 415),
            ("PUT", vec![("content-type", " \t ")], "{}", 415),
            ("PATCH", vec![("content-type", " ; charset=utf-8")], "{}", 415),
            ("DELETE", vec![("content-type", "\u{e9}")], "{}", 415),
            ("DELETE", vec![], "{}", 415),
            ("DELETE", vec![json], "{}", 200),
            ("DELETE", vec![], "", 200),
            ("GET", vec![], "", 200),
        ] {
            let all: Vec<_> = [("host", "127.0.0.1:8420")].into_iter().chain(headers).collect();
            assert_eq!(code(&hosts, method, &all, body), wanted, "{method} {all:?}");
        }
    }
}
