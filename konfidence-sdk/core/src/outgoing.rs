//! The port for requests to servers that the cluster's admin has named. Checks and notifications share it.

use std::collections::BTreeMap;
use std::fmt;

use async_trait::async_trait;

/// Maximum size of the body of a response, in bytes.
pub const MAX_BODY: usize = 1 << 20;

/// Timeout for a whole request, unless it has its own.
pub const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);

/// Returns whether `host`, which may have a port, is on the loopback interface.
pub fn is_loopback(host: &str) -> bool {
    let name = host.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(host, |(name, _)| name);
    name == "localhost" || name.trim_matches(['[', ']']).parse::<std::net::IpAddr>().is_ok_and(|it| it.is_loopback())
}

/// Where a request goes.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Destination {
    /// The name of a server, and a path below its URL.
    Server(String, String),
    /// A whole URL, whose host the admin has to allow. It may be a secret.
    Url(String),
    /// A Service of the cluster as `NAME.NAMESPACE.svc:PORT`, and a path. It is called without TLS.
    Service(String, String),
}

impl fmt::Debug for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(name, path) => write!(f, "{path} of server {name}"),
            Self::Service(host, path) => write!(f, "{path} of {host}"),
            Self::Url(_) => f.write_str("a URL"),
        }
    }
}

/// An HTTP request.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Request {
    /// Its server and path.
    pub destination: Destination,
    /// Further parameters of the URL, not encoded.
    pub query: Vec<(&'static str, String)>,
    /// Its headers.
    pub headers: Vec<(&'static str, String)>,
    /// With a body the method is POST, and otherwise GET.
    pub body: Option<String>,
    /// Timeout for all of it.
    pub timeout: std::time::Duration,
}

impl Request {
    /// Describes a GET request without headers.
    pub fn to(destination: Destination) -> Self {
        Self { destination, query: Vec::new(), headers: Vec::new(), body: None, timeout: TIMEOUT }
    }
}

/// An HTTP response.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Response {
    /// Its status.
    pub status: u16,
    /// Its headers, by their names in lower case.
    pub headers: BTreeMap<String, String>,
    /// Its body. `None`: it is larger than [`MAX_BODY`].
    pub body: Option<Vec<u8>>,
}

impl Response {
    /// Describes a response without headers.
    pub fn new(status: u16, body: impl Into<Vec<u8>>) -> Self {
        Self { status, headers: BTreeMap::new(), body: Some(body.into()) }
    }
}

/// Why there is no whole response. Each text is for users; it may name the host, and never has a URL or a body.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NoResponse {
    /// The request may never have reached a server.
    Unreached(String),
    /// The server took the request, and then did not answer in time or broke its answer off.
    Unfinished(String),
}

/// A client that follows no redirects, and gives up after the timeout of a request. A closure is one too.
#[async_trait]
pub trait Outgoing: Send + Sync + 'static {
    /// Sends one request.
    ///
    /// # Errors
    ///
    /// Why there is no response, for users. It may name the host, and never has a URL or a body.
    async fn send(&self, request: &Request) -> Result<Response, String>;

    /// Like [`send`](Self::send), for a caller that judges the server. By default no failure counts against it.
    async fn probe(&self, request: &Request) -> Result<Response, NoResponse> {
        self.send(request).await.map_err(NoResponse::Unreached)
    }

    /// Returns whether a [`Destination::Server`] of this name can exist.
    fn has_server(&self, _name: &str) -> bool {
        true
    }

    /// Returns whether a request may go to a [`Destination::Service`].
    fn reaches_services(&self) -> bool {
        true
    }
}

#[async_trait]
impl<F: Fn(&Request) -> Result<Response, String> + Send + Sync + 'static> Outgoing for F {
    async fn send(&self, request: &Request) -> Result<Response, String> {
        self(request)
    }
}

impl fmt::Debug for dyn Outgoing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Outgoing")
    }
}
