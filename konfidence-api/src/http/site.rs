//! The defences against other web sites (W50, W53, W57).

use http::header::{CACHE_CONTROL, HOST, ORIGIN, STRICT_TRANSPORT_SECURITY};
use http::request::Parts;
use http::uri::Authority;
use http::{HeaderMap, HeaderValue, Method};
use openidconnect::url::Url;

use super::{header, is_loopback};
use crate::problem::{Answer, Problem};

const HEADERS: [(&str, &str); 5] = [
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; \
         form-action 'self'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
    ),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
];

/// The names by which the server may be reached.
pub(crate) enum Site {
    /// `--public-url`.
    Public(Url),
    /// Loopback on any port, and the hosts that the function accepts.
    Loopback(Box<dyn Fn(&str) -> bool + Send + Sync>),
}

impl Site {
    /// Refuses a request for another host, and one that another site has caused, unless it opens a page.
    pub(crate) fn check(&self, head: &Parts, is_page: bool) -> Answer<()> {
        let host = header(&head.headers, HOST.as_str()).unwrap_or_default();
        // A request may name its host again, in another header or in its target.
        let again = head.headers.get_all(HOST).iter().map(|host| host.to_str().unwrap_or_default());
        let mut hosts = again.chain(head.uri.authority().map(Authority::as_str)).chain([host]);
        if let Some(foreign) = hosts.find(|host| !self.accepts(host)) {
            let remedy = match self {
                Self::Public(url) => format!("use {url}"),
                Self::Loopback(_) => {
                    "use localhost; `konfidence dev` also serves the hosts of its --accept-hosts".to_owned()
                }
            };
            return Err(Problem::new(421, "wrong-host", format!("the host {foreign:?} is not served here: {remedy}")));
        }
        let is_own = |origin: &HeaderValue| match (self, origin.to_str().unwrap_or_default()) {
            (Self::Public(url), origin) => origin == url.origin().ascii_serialization(),
            (Self::Loopback(_), origin) => origin.split_once("://").is_some_and(|it| it.1.eq_ignore_ascii_case(host)),
        };
        let is_same_site = head.headers.get_all(ORIGIN).iter().all(is_own)
            && head.headers.get_all("sec-fetch-site").iter().all(|site| site == "same-origin" || site == "none");
        let navigates = is_page
            && head.method == Method::GET
            && header(&head.headers, "sec-fetch-mode") == Some("navigate")
            && header(&head.headers, "sec-fetch-dest") == Some("document");
        if is_same_site || navigates {
            return Ok(());
        }
        Err(Problem::new(403, "csrf", "a page of another site may not use this API: use the console, or a program"))
    }

    fn accepts(&self, authority: &str) -> bool {
        let Some(authority) = authority.parse::<Authority>().ok().filter(|it| !it.as_str().contains('@')) else {
            return false;
        };
        match self {
            Self::Public(url) => {
                let port = authority.port_u16().unwrap_or(if url.scheme() == "https" { 443 } else { 80 });
                url.host_str().is_some_and(|host| host.eq_ignore_ascii_case(authority.host()))
                    && url.port_or_known_default() == Some(port)
            }
            Self::Loopback(accepts) => is_loopback(authority.host()) || accepts(authority.host()),
        }
    }

    /// Adds the headers that every response has.
    pub(crate) fn protect(&self, headers: &mut HeaderMap) {
        for (name, value) in HEADERS {
            headers.insert(name, HeaderValue::from_static(value));
        }
        headers.entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
        if matches!(self, Self::Public(url) if url.scheme() == "https") {
            headers.insert(STRICT_TRANSPORT_SECURITY, HeaderValue::from_static("max-age=31536000"));
        }
    }
}
