//! `konfidence doctor --gateway`: what a Gateway really does with the routes of a release (R107).

mod objects;
mod trials;

use std::fs;
use std::path::PathBuf;

use clap::Args;
use futures::future::select_all;
use konfidence_registry::{HttpOutgoing, NamedServer};
use konfidence_types::delivery::GatewayRef;
use konfidence_types::gateway::Gateway;
use kube::api::ApiResource;
use tokio::signal::unix::{SignalKind, signal};

use self::objects::Objects;
use self::trials::Trials;
use super::installation::Installation;
use crate::application::items;
use crate::application::preflight::{Finding, get};
use crate::cluster::Cluster;
use crate::failure::Failure;
use crate::logins::read_certificates;

/// The name under which the client knows the Gateway.
const SERVER: &str = "gateway";

#[derive(Args)]
#[command(next_help_heading = "Trying a Gateway")]
pub(super) struct GatewayArgs {
    /// For pushed applications: test this Gateway, or one of its listeners, by sending requests through it
    #[arg(long, value_name = "NAMESPACE/NAME[/LISTENER]", value_parser = reference, requires = "host")]
    gateway: Option<GatewayRef>,

    /// With --gateway: the host name of the temporary test route. The route matches only paths under /konfidence-doctor
    #[arg(long, value_parser = host, requires = "gateway")]
    host: Option<String>,

    /// With --gateway: the URL at which this machine can reach the Gateway, if the name in --host does not resolve to
    /// the Gateway [default: the name in --host, with the listener's protocol and port]
    #[arg(long, value_name = "URL", value_parser = address, requires = "gateway")]
    address: Option<NamedServer>,

    /// With --gateway: the Konfidence image for the temporary pod that answers the test requests [default: the image of
    /// the installed controllers]
    #[arg(long, value_parser = image, requires = "gateway")]
    image: Option<String>,
}

fn is_name(text: &str) -> bool {
    let is_label =
        |label: &str| !label.is_empty() && label.bytes().all(|it| matches!(it, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    text.split('.').all(is_label)
}

fn reference(text: &str) -> Result<GatewayRef, &'static str> {
    match text.split('/').collect::<Vec<_>>()[..] {
        [namespace, name, ref listener @ ..] if listener.len() < 2 && text.split('/').all(is_name) => {
            Ok(GatewayRef::new(namespace, name, listener.first().map(|it| (*it).to_owned())))
        }
        _ => Err("write NAMESPACE/NAME or NAMESPACE/NAME/LISTENER"),
    }
}

fn host(text: &str) -> Result<String, &'static str> {
    Some(text.trim_end_matches('.').to_ascii_lowercase())
        .filter(|it| is_name(it))
        .ok_or("write one name such as doctor.example.com, without a wildcard, a scheme or a port")
}

fn image(text: &str) -> Result<String, &'static str> {
    let is_image = !text.is_empty() && text.bytes().all(|it| it.is_ascii_graphic());
    is_image.then(|| text.to_owned()).ok_or("write an image such as registry.example.com/konfidence:0.1.0")
}

fn address(url: &str) -> Result<NamedServer, &'static str> {
    format!("{SERVER}={url}").parse().map_err(|_| "write a URL such as https://203.0.113.7 or http://localhost:8000")
}

impl GatewayArgs {
    pub(super) fn is_named(&self) -> bool {
        self.gateway.is_some()
    }

    pub(super) async fn examine(&self, cluster: &Cluster, authorities: &[PathBuf]) -> Result<Vec<Finding>, Failure> {
        let (Some(gateway), Some(host)) = (&self.gateway, &self.host) else { return Ok(Vec::new()) };
        let url = url(cluster, gateway, host).await?;
        let server =
            self.address.clone().map_or_else(|| address(&url), Ok).map_err(|why| Failure::Usage(why.into()))?;
        let image = match &self.image {
            Some(image) => image.clone(),
            None => Installation::read(cluster).await?.image().map(str::to_owned).ok_or_else(|| {
                Failure::Refused(
                    "no installation of Konfidence can be seen, whose image would answer; name it with --image".into(),
                )
            })?,
        };
        let failed = |error: std::io::Error| Failure::Other(format!("cannot prepare the requests: {error}"));
        let trusted = tempfile::tempdir().map_err(failed)?;
        let mut roots = String::new();
        for file in authorities {
            roots.extend([&read_certificates(file)?, "\n"]);
        }
        if !roots.is_empty() {
            fs::write(trusted.path().join("ca.crt"), roots).map_err(failed)?;
        }
        let client = HttpOutgoing::new(vec![server], Vec::new(), Some(trusted.path().to_owned()));
        let signals = [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()].map(signal);
        let mut signals = signals.into_iter().collect::<Result<Vec<_>, _>>().map_err(failed)?;

        let objects = Objects::new(cluster, gateway, host);
        let tried = async {
            objects.start(&image).await?;
            Ok(Trials { objects: &objects, client }.run().await)
        };
        let findings = tokio::select! {
            findings = tried => findings,
            _ = select_all(signals.iter_mut().map(|it| Box::pin(it.recv()))) => Err(Failure::Other("interrupted".into())),
        };
        let left = objects.remove().await;
        findings.map(|found: Vec<_>| found.into_iter().chain(left).collect())
    }
}

/// Returns the URL of `host` on a listener of `gateway` that takes it, and prefers HTTPS.
async fn url(cluster: &Cluster, gateway: &GatewayRef, host: &str) -> Result<String, Failure> {
    let found = get(cluster, &ApiResource::erase::<Gateway>(&()), &gateway.namespace, &gateway.name).await?;
    let found = found
        .ok_or_else(|| Failure::Refused(format!("gateway {gateway} does not exist; see `kubectl get gateways -A`")))?;
    let all = items(&found.data["spec"]["listeners"]);
    if gateway.section_name.as_ref().is_some_and(|name| all.iter().all(|it| it["name"] != **name)) {
        return Err(Failure::Refused(format!(
            "gateway {gateway} has no listener of that name; correct it, or leave it out"
        )));
    }
    let takes =
        |pattern: &str| pattern == host || pattern.strip_prefix('*').is_some_and(|suffix| host.ends_with(suffix));
    let listeners = all.iter().filter(|it| {
        gateway.section_name.as_ref().is_none_or(|name| it["name"] == **name)
            && it["hostname"].as_str().is_none_or(takes)
    });
    let urls = listeners.filter_map(|it| {
        Some((it["protocol"].as_str().filter(|it| ["HTTP", "HTTPS"].contains(it))?, it["port"].as_u64()?))
    });
    let url = urls.max().map(|(protocol, port)| format!("{}://{host}:{port}", protocol.to_ascii_lowercase()));
    url.ok_or_else(|| {
        Failure::Refused(format!(
            "gateway {gateway} has no HTTP or HTTPS listener for the host {host}; name a host that a listener takes"
        ))
    })
}
