//! The flags of the binary `konfidence-api`, and its start and end (W6, W28).

use std::io::IsTerminal;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;

use clap::Parser;
use konfidence_controllers::arguments::log_directives;
use konfidence_controllers::domains::{self, Context, Entry, Flags};
use konfidence_controllers::text::OneLineFields;
use konfidence_kube::access::{Access, Choice};
use konfidence_kube::store::KubeStore;
use konfidence_sdk::BoxFuture;
use konfidence_sdk::store::MemoryStore;
use konfidence_sdk::text::OneLine;
use konfidence_sdk::upgrade::UpgradeSettings;
use konfidence_sdk_core::clock::parse_duration;
use openidconnect::url::Url;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};
use tracing_subscriber::EnvFilter;

use crate::auth::{Auth, OidcFlags, Sessions, Vault};
use crate::http::{Site, is_loopback};
use crate::read::{Service, Setup};
use crate::server::{self, Tls};

/// Time that running actions have to finish after a signal (W28).
const GRACE: Duration = Duration::from_secs(10);

/// Serves the Konfidence API and its console for a cluster.
///
/// The cluster is found as kubectl finds it: `$KUBECONFIG`, or the ServiceAccount of the pod. `$RUST_LOG` sets what is
/// logged.
#[derive(Debug, Parser)]
#[command(name = "konfidence-api", version)]
pub struct Arguments {
    /// Address of the API and the console. Any but a loopback address needs --tls-cert or --behind-proxy.
    #[arg(long, value_name = "ADDR")]
    listen: SocketAddr,

    /// The URL by which users reach it. Requests for another host are refused.
    #[arg(long, value_name = "URL", value_parser = public_url)]
    public_url: Url,

    /// PEM file with the certificate and its chain; it is read again when it changes.
    #[arg(long, value_name = "FILE", requires = "tls_key", conflicts_with = "behind_proxy")]
    tls_cert: Option<PathBuf>,

    /// PEM file with the private key of --tls-cert.
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,

    /// Serve plain HTTP, because TLS ends at a proxy that passes the Host header on.
    #[arg(long)]
    behind_proxy: bool,

    /// Address of /healthz, /readyz and /metrics. Default: they are not served.
    #[arg(long, value_name = "ADDR")]
    ops_listen: Option<SocketAddr>,

    /// The domains to serve.
    #[arg(long, value_parser = domains::parser(), value_delimiter = ',', default_values_t = domains::defaults().collect::<Vec<_>>())]
    domains: Vec<Entry>,

    /// Serve only these namespaces: those of the projects and of their Landscapes. Default: all.
    #[arg(long, value_delimiter = ',', value_parser = clap::builder::NonEmptyStringValueParser::new())]
    namespaces: Vec<String>,

    /// Namespace in which upgrade runs keep their snapshots.
    #[arg(long, default_value_t = UpgradeSettings::default().namespace)]
    snapshot_namespace: String,

    /// The audience that a bearer token must have.
    #[arg(long, default_value = "konfidence", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    token_audience: String,

    /// Time after which a user has to sign in again.
    #[arg(long, value_name = "DURATION", default_value = "8h", value_parser = lifetime)]
    session_lifetime: Duration,

    /// Keep the sessions in the Secrets NAME-0 to NAME-7, which have to exist, so that replicas share them and a restart
    /// ends none. Default: in memory.
    #[arg(long, value_name = "NAMESPACE/NAME", value_parser = namespaced_name)]
    session_secrets: Option<(String, String)>,

    /// Disable all actions, for a ServiceAccount that may not impersonate.
    #[arg(long)]
    read_only: bool,

    #[command(flatten)]
    oidc: OidcFlags,

    #[command(flatten)]
    flags: Flags,
}

impl Arguments {
    /// Installs the logger and serves until SIGTERM or SIGINT. Prints why if it cannot start.
    pub fn run(self) -> BoxFuture<'static, ExitCode> {
        log();
        Box::pin(async move {
            let Err(error) = self.try_run().await else { return ExitCode::SUCCESS };
            eprintln!("error: {}", OneLine(error));
            ExitCode::FAILURE
        })
    }

    fn check(&self) -> Result<(), String> {
        if self.tls_cert.is_none() && !self.behind_proxy && !self.listen.ip().is_loopback() {
            return Err(format!(
                "tokens would reach {} unencrypted: give --tls-cert and --tls-key, or --behind-proxy if TLS ends at a proxy",
                self.listen
            ));
        }
        match self.domains.iter().find(|domain| !domain.accepts_namespaces && !self.namespaces.is_empty()) {
            Some(domain) => Err(format!("{domain} has to see all namespaces: leave out --namespaces, or that domain")),
            None => Ok(()),
        }
    }

    async fn try_run(self) -> Result<(), String> {
        self.check()?;
        let tls = self.tls_cert.zip(self.tls_key).map(|(cert, key)| Tls::acceptor(cert, key)).transpose()?;
        let oidc = self.oidc.provider(&self.public_url)?;
        let client = Access::find(&Choice::default()).and_then(|access| access.connect("api"));
        let client =
            client.map_err(|error| format!("{error}; set KUBECONFIG, or run in a pod with a ServiceAccount"))?;
        let [terminate, interrupt] = [SignalKind::terminate(), SignalKind::interrupt()]
            .map(|kind| signal(kind).map_err(|error| format!("signals cannot be caught: {error}")));
        let (mut terminate, mut interrupt) = (terminate?, interrupt?);
        let listener = listen(self.listen, "--listen").await?;

        let mut context = Context::default();
        context.snapshot_namespace = self.snapshot_namespace;
        self.flags.context(&context).keyring("")?;
        let vault = match &self.session_secrets {
            Some((namespace, name)) => Vault::new(Arc::new(KubeStore::direct(client.clone())), namespace, name),
            None => Vault::in_memory(&MemoryStore::new()),
        };
        let sessions =
            oidc.map(|provider| Sessions::new(provider, vault, self.session_lifetime, context.clock.clone()));
        let setup = Setup {
            auth: Auth::cluster(client.clone(), self.token_audience, sessions),
            client,
            domains: self.domains,
            flags: self.flags,
            context,
            namespaces: (!self.namespaces.is_empty()).then(|| self.namespaces.into_iter().collect()),
            site: Site::Public(self.public_url),
            is_read_only: self.read_only,
        };
        let service = Service::start(setup, CancellationToken::new());
        if let Some(address) = self.ops_listen {
            tokio::spawn(server::serve_operations(service.clone(), listen(address, "--ops-listen").await?));
        }
        let serving = tokio::spawn(server::serve(service.clone(), listener, tls));
        tokio::select! {
            _ = terminate.recv() => info!("SIGTERM: draining"),
            _ = interrupt.recv() => info!("SIGINT: draining"),
        }
        service.stop.cancel();
        service.actions.close();
        if tokio::time::timeout(GRACE, futures::future::join(serving, service.actions.wait())).await.is_err() {
            warn!(actions = service.actions.len(), "ended before all requests were answered");
        }
        Ok(())
    }
}

async fn listen(address: SocketAddr, flag: &str) -> Result<TcpListener, String> {
    let failed = |error| format!("cannot listen on {address}: {error}; choose another address with {flag}");
    let listener = TcpListener::bind(address).await.map_err(failed)?;
    info!(address = %listener.local_addr().map_err(failed)?, flag, "listening");
    Ok(listener)
}

fn public_url(text: &str) -> Result<Url, &'static str> {
    let url = Url::parse(text).map_err(|_| "a URL is expected, such as https://konfidence.example")?;
    if url.scheme() != "https" && !(url.scheme() == "http" && url.host_str().is_some_and(is_loopback)) {
        return Err("it must begin with https://, unless its host is a loopback address");
    }
    let is_origin = url.as_str() == format!("{}/", url.origin().ascii_serialization());
    is_origin
        .then_some(url)
        .ok_or("it must consist of a scheme, a host and a port only: the console needs a host of its own")
}

fn namespaced_name(text: &str) -> Result<(String, String), &'static str> {
    let parts = text
        .split_once('/')
        .filter(|(namespace, name)| !namespace.is_empty() && !name.is_empty() && !name.contains('/'));
    parts
        .map(|(namespace, name)| (namespace.into(), name.into()))
        .ok_or("a namespace and a name are expected, such as konfidence-system/sessions")
}

fn lifetime(text: &str) -> Result<Duration, &'static str> {
    let duration = parse_duration(text).ok().and_then(|it| Duration::try_from(it.as_signed_duration()).ok());
    duration.filter(|duration| !duration.is_zero()).ok_or("a positive duration is expected, such as 8h")
}

/// Installs the logger: text on a terminal, JSON otherwise.
fn log() {
    let mut filter = EnvFilter::new(log_directives(&std::env::var(EnvFilter::DEFAULT_ENV).unwrap_or_default()));
    // No level switches the record of actions off (W36), and the watches report an outage once, unlike kube.
    for directive in ["audit=info", "kube_client=off"].into_iter().filter_map(|it| it.parse().ok()) {
        filter = filter.add_directive(directive);
    }
    let subscriber = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    if std::io::stderr().is_terminal() {
        subscriber.fmt_fields(OneLineFields).init();
    } else {
        subscriber.json().init();
    }
}
