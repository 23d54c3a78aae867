//! The hosts that references may name, and those that may be reached without TLS (A3, A61).

use std::fmt;
use std::str::FromStr;

use super::reference::split_port;
use super::{Reference, ReferenceError, Repository};

/// A host, `*.` and a domain, or `*`, each with an optional port. Without a port it matches every port.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPattern(String);

impl HostPattern {
    /// Returns whether the pattern matches `host[:port]` in lower case.
    pub fn matches(&self, host: &str) -> bool {
        let ((pattern, wanted_port), (name, port)) = (split_port(&self.0), split_port(host));
        let name_matches = pattern.strip_prefix('*').map_or(pattern == name, |suffix| name.ends_with(suffix));
        name_matches && (wanted_port.is_none() || wanted_port == port.or(Some("443")))
    }
}

impl FromStr for HostPattern {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        let is_wildcard = text.starts_with("*.") || split_port(text).0 == "*";
        let example = if is_wildcard { text.replacen('*', "a", 1) } else { text.to_owned() };
        Repository::new(&example, "a")
            .map(|_| Self(text.to_ascii_lowercase()))
            .map_err(|_| ReferenceError::new("expected a host such as registry.example.com:5000 or *.example.com"))
    }
}

impl fmt::Display for HostPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The values of `--registries` and `--plain-http`.
///
/// By default every host is allowed, and `http` for `localhost`, loopback addresses and the Services of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HostPolicy {
    registries: Option<Vec<HostPattern>>,
    plain_http: Option<Vec<HostPattern>>,
}

impl HostPolicy {
    /// Allows only these hosts.
    #[must_use]
    pub fn with_registries(self, patterns: Vec<HostPattern>) -> Self {
        Self { registries: Some(patterns), ..self }
    }

    /// Allows `http` only for these hosts.
    #[must_use]
    pub fn with_plain_http(self, patterns: Vec<HostPattern>) -> Self {
        Self { plain_http: Some(patterns), ..self }
    }

    /// Checks the host and the scheme of a reference.
    pub fn admit(&self, reference: &Reference) -> Result<(), ReferenceError> {
        self.admit_host(reference.host(), reference.is_http())
    }

    /// Checks `host[:port]` in lower case, and whether it may be reached without TLS if `is_http`.
    pub fn admit_host(&self, host: &str, is_http: bool) -> Result<(), ReferenceError> {
        let any = |patterns: &Vec<HostPattern>| patterns.iter().any(|pattern| pattern.matches(host));
        if !self.registries.as_ref().is_none_or(any) {
            return Err(ReferenceError::new(format!("{host} is not among the hosts of --registries")));
        }
        if is_http && !self.plain_http.as_ref().map_or_else(|| is_local(host), any) {
            return Err(ReferenceError::new(format!(
                "http is not allowed for {host}; use TLS, or see --plain-http (registries.plainHttp in the chart)"
            )));
        }
        Ok(())
    }
}

fn is_local(host: &str) -> bool {
    let name = split_port(host).0;
    crate::outgoing::is_loopback(host) || [".svc", ".svc.cluster.local"].iter().any(|suffix| name.ends_with(suffix))
}
