//! Proxies of the environment, by the rules of Go's `httpproxy`, which kubectl follows.

use std::net::IpAddr;

use http::Uri;
use ipnet::IpNet;

/// `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY`, each also in lower case.
#[derive(Debug, Default)]
pub(super) struct Proxies {
    pub(super) https: String,
    pub(super) http: String,
    pub(super) no: String,
}

impl Proxies {
    pub(super) fn of_environment() -> Self {
        let variable = |upper: &str| {
            let set = [upper.to_owned(), upper.to_lowercase()].into_iter().filter_map(|name| std::env::var(name).ok());
            set.into_iter().find(|value| !value.is_empty()).unwrap_or_default()
        };
        Self { https: variable("HTTPS_PROXY"), http: variable("HTTP_PROXY"), no: variable("NO_PROXY") }
    }

    /// Returns the proxy for `server`, if any.
    pub(super) fn of(&self, server: &Uri) -> Result<Option<Uri>, String> {
        let (variable, proxy, port) = match server.scheme_str() {
            Some("https") => ("HTTPS_PROXY", &self.https, 443),
            _ => ("HTTP_PROXY", &self.http, 80),
        };
        let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
        if proxy.is_empty() || self.excludes(host, server.port_u16().unwrap_or(port)) {
            return Ok(None);
        }
        parse(proxy).map(Some).map_err(|why| format!("{variable}: {why}; correct or unset the variable"))
    }

    /// Returns whether `NO_PROXY` matches the server. Loopback is never proxied.
    fn excludes(&self, host: &str, port: u16) -> bool {
        let host = host.to_lowercase();
        let address: Option<IpAddr> = host.parse().ok();
        if host == "localhost" || address.is_some_and(|address| address.is_loopback()) {
            return true;
        }
        self.no.split(',').map(|entry| entry.trim().to_lowercase()).filter(|entry| !entry.is_empty()).any(|entry| {
            if entry == "*" {
                return true;
            }
            if let Ok(network) = entry.parse::<IpNet>() {
                return address.is_some_and(|address| network.contains(&address));
            }
            let (name, only_port) = name_and_port(&entry);
            if only_port.is_some_and(|only| only != port.to_string()) {
                return false;
            }
            match (name.parse::<IpAddr>(), address) {
                (Ok(excluded), Some(address)) => excluded == address,
                (Ok(_), None) | (Err(_), Some(_)) => false,
                // `example.com` excludes its subdomains too, `.example.com` and `*.example.com` only these.
                (Err(_), None) => match name.strip_prefix('*').unwrap_or(name) {
                    suffix if suffix.starts_with('.') => host.ends_with(suffix),
                    domain => host.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.')),
                },
            }
        })
    }
}

/// Takes `HOST:PORT`, `[ADDRESS]:PORT`, `HOST` or an address apart.
fn name_and_port(entry: &str) -> (&str, Option<&str>) {
    let (name, port) = match entry.rsplit_once(':') {
        // The colons of an address without brackets are its own.
        Some((name, _)) if name.contains(':') && !name.ends_with(']') => (entry, None),
        Some((name, port)) => (name, Some(port)),
        None => (entry, None),
    };
    (name.trim_matches(['[', ']']), port)
}

/// Reads the URL of a proxy; without a scheme it is `http://`.
pub(super) fn parse(proxy: &str) -> Result<Uri, String> {
    let url = if proxy.contains("://") { proxy.to_owned() } else { format!("http://{proxy}") };
    // The names of hosts are resolved by the proxy in both.
    let url = url.replacen("socks5h://", "socks5://", 1);
    let known = |url: &Uri| matches!(url.scheme_str(), Some("http" | "https" | "socks5")) && url.host().is_some();
    // The URL is not quoted: it may contain a password.
    url.parse().ok().filter(known).ok_or_else(|| "it is not of the form http://, https:// or socks5://HOST:PORT".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_proxied(no: &str, server: &str) -> bool {
        let proxies = Proxies { https: "proxy.office:3128".into(), http: String::new(), no: no.into() };
        proxies.of(&server.parse().expect("a URL")).expect("a proxy").is_some()
    }

    #[test]
    fn no_proxy_is_compared_with_the_server_as_go_does() {
        for (no, server) in [
            ("", "https://api.example.com"),
            ("localhost,127.0.0.1,", "https://api.example.com"),
            ("ample.com", "https://api.example.com"),
            (".example.com", "https://example.com"),
            ("api.example.com:6443", "https://api.example.com"),
            ("10.0.0.0/8", "https://11.0.0.1"),
            ("10.0.0.1:6443", "https://10.0.0.1"),
            ("proxy.office", "https://api.example.com"),
        ] {
            assert!(is_proxied(no, server), "{no:?} {server}");
        }
        for (no, server) in [
            ("*", "https://api.example.com"),
            ("a, *", "https://api.example.com"),
            ("example.com", "https://example.com"),
            ("Example.com", "https://api.EXAMPLE.com:6443"),
            (".example.com", "https://api.example.com"),
            ("*.example.com", "https://api.example.com"),
            ("a b, api.example.com:6443", "https://api.example.com:6443"),
            (" 10.0.0.0/8 ", "https://10.1.2.3:6443"),
            ("10.1.2.3", "https://10.1.2.3:6443"),
            ("fd00::/8", "https://[fd00::1]:6443"),
            ("fd00::1", "https://[fd00::1]"),
            ("[fd00::1]:6443", "https://[fd00::1]:6443"),
            ("", "https://localhost:6443"),
            ("", "https://127.0.0.1:6443"),
            ("", "https://[::1]:6443"),
            // There is a proxy for https only.
            ("", "http://api.example.com"),
        ] {
            assert!(!is_proxied(no, server), "{no:?} {server}");
        }
    }

    #[test]
    fn the_scheme_defaults_to_http_and_bad_proxies_are_named() {
        assert_eq!(parse("proxy.office:3128").expect("a URL"), "http://proxy.office:3128/");
        assert_eq!(parse("socks5h://proxy.office:1080").expect("a URL"), "socks5://proxy.office:1080/");
        let proxies = Proxies { https: "ftp://anna:secret@proxy.office".into(), ..Proxies::default() };
        let message = proxies.of(&Uri::from_static("https://api.example.com")).expect_err("not a proxy");
        assert!(message.starts_with("HTTPS_PROXY: ") && !message.contains("secret"), "{message}");
    }
}
