//! The port for checks and notifications over HTTP (G64). It connects as the client of registries does.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::str::FromStr;

use async_trait::async_trait;
use konfidence_sdk_core::outgoing::{Destination, MAX_BODY, NoResponse, Outgoing, Request, Response, TIMEOUT};
use konfidence_sdk_core::registry::{HostPattern, HostPolicy, RegistryError};
use konfidence_sdk_core::text::decode;
use reqwest::Url;

use super::connect::{Connections, admit, classify};

/// A server that checks may name. Parses from `NAME=URL`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedServer(String, Url);

impl FromStr for NamedServer {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let is_name =
            |name: &str| !name.is_empty() && name.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-'));
        let is_plain =
            |url: &Url| ["http", "https"].contains(&url.scheme()) && url.query().is_none() && url.username().is_empty();
        let server = text.split_once('=').and_then(|(name, url)| Some(Self(name.into(), url.parse().ok()?)));
        server
            .filter(|it| is_name(&it.0) && is_plain(&it.1))
            .ok_or("expected NAME=URL without credentials or a query, such as main=http://prometheus.monitoring:9090")
    }
}

/// A client that contacts only what it is given: by default nothing.
#[derive(Default)]
pub struct HttpOutgoing {
    servers: Vec<NamedServer>,
    hosts: Vec<HostPattern>,
    credentials: Option<PathBuf>,
    reaches_services: bool,
    connections: Connections,
}

impl HttpOutgoing {
    /// Lets requests name `servers`, and have URLs on `hosts`. The folder `credentials` may have a `ca.crt`, and for each server
    /// a file of its name with a bearer token or with lines of headers. They are read for each request, so they can be rotated.
    pub fn new(servers: Vec<NamedServer>, hosts: Vec<HostPattern>, credentials: Option<PathBuf>) -> Self {
        Self { servers, hosts, credentials, ..Self::default() }
    }

    /// Sets whether requests may go to the Services of the cluster.
    #[must_use]
    pub fn reaching_services(self, reaches_services: bool) -> Self {
        Self { reaches_services, ..self }
    }

    fn file(&self, name: &str) -> Option<String> {
        Some(decode(&std::fs::read(self.credentials.as_ref()?.join(name)).ok()?).ok()?.into_owned())
    }

    /// Returns the certificates of `ca.crt`, in DER.
    fn roots(&self) -> Result<Vec<Vec<u8>>, String> {
        let blocks = pem::parse_many(self.file("ca.crt").unwrap_or_default());
        let blocks = blocks.map_err(|_| "ca.crt is not a list of certificates in PEM; correct it")?;
        Ok(blocks.into_iter().filter(|block| block.tag() == "CERTIFICATE").map(pem::Pem::into_contents).collect())
    }

    fn url(&self, destination: &Destination) -> Result<Url, String> {
        match destination {
            Destination::Server(name, path) => {
                let server = self.servers.iter().find(|server| server.0 == *name).ok_or_else(|| {
                    format!("there is no server {name}; the cluster's admin names it in --check-servers (domains.policy.servers in the chart)")
                })?;
                let base = server.1.as_str().trim_end_matches('/');
                let url = Url::parse(&format!("{base}{path}"))
                    .ok()
                    .filter(|url| url.as_str().starts_with(&format!("{base}/")));
                url.ok_or_else(|| format!("the path leaves the URL of server {name}; write one below it"))
            }
            Destination::Url(text) => {
                let url = Url::parse(text.trim())
                    .ok()
                    .filter(Url::has_host)
                    .ok_or("the URL is invalid; write a whole one, with https://")?;
                let host = host(&url);
                if !self.hosts.iter().any(|pattern| pattern.matches(&host)) {
                    return Err(format!(
                        "{host} is not allowed; the cluster's admin names it in --notify-hosts (domains.notification.hosts in the chart)"
                    ));
                }
                let admitted = HostPolicy::default().admit_host(&host, url.scheme() != "https");
                admitted
                    .map(|()| url)
                    .map_err(|_| format!("{host} is outside the cluster, so its URL has to begin with https://"))
            }
            Destination::Service(service, path) if self.reaches_services => {
                Url::parse(&format!("http://{service}{path}"))
                    .ok()
                    .filter(|url| {
                        host(url) == *service && url.host_str().is_some_and(|it| it.rsplit('.').next() == Some("svc"))
                    })
                    .ok_or_else(|| "the name of the Service or the path is invalid; correct the check".to_owned())
            }
            _ => Err("this destination is not supported".into()),
        }
    }
}

fn host(url: &Url) -> String {
    format!("{}:{}", url.host_str().unwrap_or_default(), url.port_or_known_default().unwrap_or_default())
}

#[async_trait]
impl Outgoing for HttpOutgoing {
    fn has_server(&self, name: &str) -> bool {
        self.servers.iter().any(|server| server.0 == name)
    }

    fn reaches_services(&self) -> bool {
        self.reaches_services
    }

    async fn send(&self, request: &Request) -> Result<Response, String> {
        self.probe(request).await.map_err(|failure| match failure {
            NoResponse::Unreached(why) | NoResponse::Unfinished(why) => why,
            other => format!("{other:?}"),
        })
    }

    async fn probe(&self, request: &Request) -> Result<Response, NoResponse> {
        let mut url = self.url(&request.destination).map_err(NoResponse::Unreached)?;
        let host = host(&url);
        let failed = |error: RegistryError| NoResponse::Unreached(format!("{host}: {error}"));
        let unfinished = |error: reqwest::Error| NoResponse::Unfinished(format!("{host}: {}", classify(&error)));
        admit(&url, true).map_err(failed)?;
        // Connecting has to time out first, or a host that drops packets would look like one that is slow to answer.
        let (roots, timeout, server) = (self.roots().map_err(NoResponse::Unreached)?, TIMEOUT / 2, url.clone());
        // A Gateway chooses its certificate and its listener by the host name, so TLS has to name that too.
        let named = request.headers.iter().find(|(name, _)| *name == "host").filter(|_| url.scheme() == "https");
        let client = if named.is_some_and(|(_, host)| url.set_host(Some(host)).is_ok()) {
            url.domain().ok_or_else(|| NoResponse::Unreached("the host of the request is no name".into()))?;
            self.connections.client_via(&server, &roots, timeout)
        } else {
            self.connections.client(&url, &roots, timeout)
        };
        let client = client.map_err(failed)?;
        let mut builder = match &request.body {
            Some(body) => client.post(url).body(body.clone()),
            None => client.get(url),
        };
        for (name, value) in &request.headers {
            builder = builder.header(*name, value);
        }
        if let Destination::Service(..) = &request.destination {
            // A connection that was kept open could still lead to a pod of the previous vector.
            builder = builder.header("connection", "close");
        }
        if let Destination::Server(name, _) = &request.destination {
            for line in self.file(name).unwrap_or_default().lines().map(str::trim).filter(|line| !line.is_empty()) {
                builder = match line.split_once(": ") {
                    Some((name, value)) => builder.header(name, value),
                    None => builder.bearer_auth(line),
                };
            }
        }
        let sent = builder.query(&request.query).timeout(request.timeout).send().await;
        // A connection that ends before the head of a response may only have been idle for too long.
        let mut answer = sent
            .map_err(|it| if it.is_timeout() && !it.is_connect() { unfinished(it) } else { failed(classify(&it)) })?;
        let mut response = Response::new(answer.status().as_u16(), []);
        let headers = answer
            .headers()
            .iter()
            .filter_map(|(name, value)| Some((name.to_string(), value.to_str().ok()?.to_owned())));
        response.headers = headers.collect::<BTreeMap<_, _>>();
        while let Some(body) = &mut response.body
            && let Some(chunk) = answer.chunk().await.map_err(unfinished)?
        {
            body.extend(chunk);
            response.body.take_if(|body| body.len() > MAX_BODY);
        }
        Ok(response)
    }
}
