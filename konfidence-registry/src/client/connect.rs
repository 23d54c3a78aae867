//! Connections: trusted roots, the refusal of link-local addresses (A61), and what a failed one is reported as.

use std::error::Error;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use std::{fmt, io};

use konfidence_sdk_core::registry::{Digest, Hasher, Outage, RegistryError};
use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use reqwest::{Client, Url, redirect};
use rustls::CertificateError;

use super::{Recent, tls_config};

/// Returns whether an address is link-local. Clouds serve the credentials of a node at such addresses.
pub fn is_link_local(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    }
}

/// Checks a URL before anything is sent to it. Names are checked when they are resolved.
pub(super) fn admit(url: &Url, may_be_http: bool) -> Result<(), RegistryError> {
    if address_of(url).is_some_and(is_link_local) {
        return Err(RegistryError::unavailable(Outage::LinkLocal));
    }
    let is_allowed = url.scheme() == "https" || (url.scheme() == "http" && may_be_http);
    if is_allowed { Ok(()) } else { Err(RegistryError::unavailable(Outage::Downgrade)) }
}

fn address_of(url: &Url) -> Option<IpAddr> {
    url.host_str()?.trim_matches(['[', ']']).parse().ok()
}

/// One pool of connections for each set of roots: a connection that one tenant trusts must not serve another.
#[derive(Default)]
pub(super) struct Connections(Recent<(Digest, bool, Option<String>), Result<Client, RegistryError>>);

impl Connections {
    pub(super) fn client(&self, url: &Url, roots: &[Vec<u8>], timeout: Duration) -> Result<Client, RegistryError> {
        let is_loopback = url.host_str() == Some("localhost") || address_of(url).is_some_and(|it| it.is_loopback());
        self.pooled(roots, is_loopback, None, timeout)
    }

    /// Returns a client that connects to the host of `server`, whatever host a URL names for TLS.
    pub(super) fn client_via(
        &self,
        server: &Url,
        roots: &[Vec<u8>],
        timeout: Duration,
    ) -> Result<Client, RegistryError> {
        self.pooled(roots, true, server.host_str().map(|host| host.trim_matches(['[', ']'])), timeout)
    }

    fn pooled(
        &self,
        roots: &[Vec<u8>],
        is_direct: bool,
        via: Option<&str>,
        timeout: Duration,
    ) -> Result<Client, RegistryError> {
        let mut hasher = Hasher::default();
        for root in roots {
            hasher.update(root);
        }
        let key = (hasher.finish(), is_direct, via.map(str::to_owned));
        (*self.0.get(key, || build(roots, is_direct, Resolver(via.map(str::to_owned)), timeout))).clone()
    }
}

fn build(
    own_roots: &[Vec<u8>],
    is_direct: bool,
    resolver: Resolver,
    timeout: Duration,
) -> Result<Client, RegistryError> {
    let failed = |why: &dyn fmt::Display| RegistryError::Certificate { why: format!("cannot be checked: {why}") };
    let tls = tls_config(own_roots, true).map_err(|_| failed(&"ca.crt holds a broken certificate"))?;
    let builder = Client::builder()
        .tls_backend_preconfigured(tls)
        .user_agent(concat!("konfidence/", env!("CARGO_PKG_VERSION")))
        .redirect(redirect::Policy::none())
        .dns_resolver(resolver)
        .connect_timeout(timeout);
    if is_direct { builder.no_proxy() } else { builder }.build().map_err(|error| failed(&error))
}

/// It may have the name that it resolves in place of every other.
struct Resolver(Option<String>);

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        let name = self.0.clone().unwrap_or_else(|| name.as_str().to_owned());
        Box::pin(async move {
            let found = tokio::net::lookup_host((name, 0)).await;
            let addresses: Addrs = Box::new(usable(found.into_iter().flatten().collect())?.into_iter());
            Ok(addresses)
        })
    }
}

/// Returns the addresses of a name that may be connected to.
fn usable(mut addresses: Vec<SocketAddr>) -> Result<Vec<SocketAddr>, RegistryError> {
    let class = if addresses.is_empty() { Outage::Dns } else { Outage::LinkLocal };
    addresses.retain(|address| !is_link_local(address.ip()));
    if addresses.is_empty() { Err(RegistryError::unavailable(class)) } else { Ok(addresses) }
}

/// Returns what a failed request is reported as. The text of `error` is not used: it holds the URL, which may be signed.
pub(super) fn classify(error: &reqwest::Error) -> RegistryError {
    let mut cause: Option<&(dyn Error + 'static)> = Some(error);
    while let Some(error) = cause {
        if let Some(own) = error.downcast_ref::<RegistryError>() {
            return own.clone();
        }
        if let Some(why) = error.downcast_ref().and_then(distrust) {
            return RegistryError::Certificate { why: why.to_owned() };
        }
        if let Some(rustls::Error::AlertReceived(rustls::AlertDescription::HandshakeFailure)) = error.downcast_ref() {
            let why = "cannot be checked, because the host offers no supported algorithm; its key has to be RSA, P-256, P-384 or Ed25519";
            return RegistryError::Certificate { why: why.to_owned() };
        }
        // The source of an `io::Error` is not the error that it wraps, but that error's source.
        cause = match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
            Some(inner) => Some(inner),
            None => error.source(),
        };
    }
    RegistryError::unavailable(if error.is_connect() {
        Outage::Connect
    } else if error.is_timeout() {
        Outage::Timeout
    } else {
        Outage::Closed
    })
}

/// Completes the sentence "certificate …", without the times that rustls would name (A42).
fn distrust(error: &rustls::Error) -> Option<&'static str> {
    use CertificateError as Why;
    Some(match error {
        rustls::Error::InvalidCertificate(why) => match why {
            Why::UnknownIssuer | Why::BadSignature => RegistryError::UNKNOWN_AUTHORITY,
            Why::Other(other) if other.0.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity) => {
                RegistryError::UNKNOWN_AUTHORITY
            }
            Why::Expired | Why::ExpiredContext { .. } => "has expired",
            Why::NotValidYet | Why::NotValidYetContext { .. } => "is not valid yet",
            Why::NotValidForName | Why::NotValidForNameContext { .. } => {
                "is for another host: its subjectAltName has to name this one"
            }
            _ => "is not valid for a server",
        },
        rustls::Error::InvalidMessage(_) => RegistryError::NO_TLS,
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A60, A61
    #[test]
    fn link_local_addresses_and_downgrades_are_refused() {
        let refusal = |url: &str, may_be_http| admit(&url.parse().unwrap(), may_be_http).err();
        let [link_local, downgrade] = [Outage::LinkLocal, Outage::Downgrade].map(RegistryError::unavailable).map(Some);
        for host in ["169.254.7.7", "0xa9fe0707", "2851997447", "[fe80::7]", "[::ffff:169.254.7.7]"] {
            assert_eq!(refusal(&format!("https://{host}/v2/"), true), link_local, "{host}");
        }
        assert_eq!(refusal("http://registry.example/", false), downgrade);
        assert_eq!(refusal("file:///oven", true), downgrade);
        assert_eq!(refusal("http://registry.example/", true).or(refusal("https://192.0.2.7/", false)), None);
    }

    /// A61
    #[test]
    fn a_name_resolves_only_to_addresses_that_are_not_link_local() {
        let [near, far]: [SocketAddr; 2] = ["169.254.7.7:0", "192.0.2.7:0"].map(|it| it.parse().unwrap());
        assert_eq!(usable(vec![near, far]), Ok(vec![far]));
        assert_eq!(usable(vec![near]), Err(RegistryError::unavailable(Outage::LinkLocal)));
        assert_eq!(usable(vec![]), Err(RegistryError::unavailable(Outage::Dns)));
    }
}
