//! The flags and environment variables that the binaries share, and their run loop.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::IsTerminal;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;

use clap::{ArgAction, Args, ValueEnum};
use konfidence_kube::access::{Access, AccessError, Choice};
use konfidence_kube::election::Election;
use konfidence_kube::process::{Process, Tuning};
use konfidence_sdk::BoxFuture;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk::text::OneLine;
use konfidence_sdk::upgrade::UpgradeSettings;
use tokio::net::TcpListener;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;
use tracing::info;
use tracing_subscriber::EnvFilter;

use crate::domains::{self, Context, Entry, Flags};
use crate::metrics::Metrics;
use crate::text::OneLineFields;
use crate::{agent, http};

/// The domains that have a binary of their own. The [registry](domains) has all.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[non_exhaustive]
pub enum DomainName {
    /// Promotes vectors.
    Promotion,
    /// Creates and owns the namespaces of Landscapes.
    Landscape,
    /// Upgrades the resources of Kratix Promises.
    Upgrade,
}

impl DomainName {
    fn entry(self) -> Option<Entry> {
        domains::named(self.to_possible_value()?.get_name())
    }
}

/// Options that every controller binary has. The cluster is found as kubectl finds it: `$KUBECONFIG`, or the
/// ServiceAccount of the pod. `$RUST_LOG` sets what is logged.
#[derive(Args, Clone, Debug)]
pub struct Arguments {
    /// Address of /healthz, /readyz and /metrics.
    #[arg(long, env = "KONFIDENCE_LISTEN", default_value = "0.0.0.0:8080")]
    pub listen: SocketAddr,

    /// Work only while holding the lease of the domain. Switch it off where there is one process.
    #[arg(long, env = "KONFIDENCE_LEADER_ELECT", default_value_t = true, action = ArgAction::Set, num_args = 0..=1, default_missing_value = "true")]
    pub leader_elect: bool,

    /// Time after which a standby takes a lease that is not renewed. The holder renews it three times as often.
    #[arg(long, env = "KONFIDENCE_LEASE_SECONDS", default_value_t = Election::DEFAULT_SECONDS, value_parser = clap::value_parser!(u16).range(i64::from(Election::MIN_SECONDS)..=i64::from(Election::MAX_SECONDS)))]
    pub lease_seconds: u16,

    /// Work only in these namespaces: those of the projects and of their Landscapes. For promotion, assembly, pipelines and agents only. Default: all.
    #[arg(long, env = "KONFIDENCE_NAMESPACES", value_delimiter = ',', value_parser = namespace_name)]
    pub namespaces: Vec<String>,

    /// Namespace that the process runs in; leases are in it. Default: that of the kubeconfig or the ServiceAccount.
    #[arg(long, env = "POD_NAMESPACE", value_parser = namespace_name)]
    pub namespace: Option<String>,

    /// Name of the process in leases and events; a random part is added.
    #[arg(long, env = "POD_NAME", default_value = "konfidence")]
    pub name: String,

    /// Maximum number of concurrent reconciles per domain; one namespace gets at most a quarter.
    #[arg(long, env = "KONFIDENCE_CONCURRENCY", default_value_t = Tuning::default().concurrency)]
    pub concurrency: usize,

    /// Namespace in which upgrade runs keep their snapshots. Changing it fails unfinished runs that have one.
    #[arg(long, env = "KONFIDENCE_SNAPSHOT_NAMESPACE", default_value_t = UpgradeSettings::default().namespace, value_parser = namespace_name)]
    pub snapshot_namespace: String,
}

/// Accepts a DNS label. An empty namespace would mean all of them.
pub(crate) fn namespace_name(name: &str) -> Result<String, &'static str> {
    let is_label = (1..=63).contains(&name.len())
        && name.trim_matches('-') == name
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    is_label.then(|| name.to_owned()).ok_or("a namespace has 1 to 63 lower-case letters, digits and inner hyphens")
}

pub(crate) fn path(text: &str) -> Result<std::path::PathBuf, &'static str> {
    if text.trim().is_empty() { Err("it is blank") } else { Ok(text.into()) }
}

/// A failure to start.
#[derive(Debug, thiserror::Error)]
enum StartError {
    /// A domain would take a part of the cluster for the whole (P62).
    #[error(
        "the controllers of {0} have to see all namespaces; use --namespaces only with the domains promotion and assembly"
    )]
    Confined(String),
    /// No cluster is configured, or its configuration is invalid.
    #[error("{0}; set KUBECONFIG, or run in a pod with a ServiceAccount")]
    NoCluster(#[from] AccessError),
    /// The address cannot be listened on.
    #[error("cannot listen on {address}: {source}; choose another with --listen")]
    Listen {
        /// The value of `--listen`.
        address: SocketAddr,
        /// The error of the socket.
        source: std::io::Error,
    },
    /// A domain cannot use what its flags name.
    #[error("{0}")]
    Domain(String),
    /// Signals cannot be caught.
    #[error("signals cannot be caught: {0}")]
    Signals(std::io::Error),
}

impl Arguments {
    /// Installs the logger and runs `domains` until SIGTERM or SIGINT. Prints why if they cannot start.
    pub async fn run(self, domains: Vec<DomainName>) -> ExitCode {
        self.run_with_clock(domains, Arc::new(SystemClock)).await
    }

    /// Runs as [`run`](Self::run) does, with another clock than the system's.
    pub fn run_with_clock(self, domains: Vec<DomainName>, clock: Arc<dyn Clock>) -> BoxFuture<'static, ExitCode> {
        self.run_domains(domains.into_iter().filter_map(DomainName::entry).collect(), Flags::default(), clock)
    }

    /// Runs any domains of the registry with their `flags`, as [`run_with_clock`](Self::run_with_clock) does.
    // Not an `async fn`, which would compile all controllers again in each binary.
    pub fn run_domains(self, domains: Vec<Entry>, flags: Flags, clock: Arc<dyn Clock>) -> BoxFuture<'static, ExitCode> {
        log();
        Box::pin(async move { exit_code(self.try_run(domains, flags, clock).await) })
    }

    /// Runs the one domain that `join` adds. Nothing that it calls may use the registry, which would link all domains.
    pub(crate) fn run_alone(
        self,
        (name, accepts_namespaces): (&'static str, bool),
        join: impl FnOnce(Process, &Started) -> Process + Send + 'static,
    ) -> BoxFuture<'static, ExitCode> {
        log();
        let run = async move {
            if !self.namespaces.is_empty() && !accepts_namespaces {
                return Err(StartError::Confined(name.into()));
            }
            let started = self.start(&[name], Arc::new(SystemClock)).await?;
            let process = join(started.process(), &started);
            started.run(process).await;
            Ok(())
        };
        Box::pin(async move { exit_code(run.await) })
    }

    async fn try_run(self, domains: Vec<Entry>, flags: Flags, clock: Arc<dyn Clock>) -> Result<(), StartError> {
        let global: Vec<_> = domains.iter().filter(|it| !it.accepts_namespaces).map(|it| it.name).collect();
        let hub = agent::Hub::of(&domains, &flags, &self.namespaces).map_err(StartError::Domain)?;
        if !self.namespaces.is_empty() && !global.is_empty() && hub.is_none() {
            return Err(StartError::Confined(global.join(", ")));
        }
        let names: Vec<_> = domains.iter().map(|domain| domain.name).collect();
        let started = self.start(&names, clock).await?;
        let context = Context {
            clock: started.clock.clone(),
            namespace: Some(started.namespace.clone()),
            snapshot_namespace: started.arguments.snapshot_namespace.clone(),
            metrics: started.metrics.clone(),
            ..Context::default()
        };
        if let Some(hub) = hub {
            let (tuning, election) = (started.tuning(), started.election());
            let Started { arguments, client, listener, stop, .. } = started;
            let setup = agent::Setup { hub, own: client, domains, flags, context, tuning, election };
            return Box::pin(setup.run(arguments.leader_elect, listener, &stop)).await.map_err(StartError::Domain);
        }
        let parts = flags.assemble(domains, &context);
        if let Some(why) = parts.failure() {
            return Err(StartError::Domain(why.to_owned()));
        }
        let process = parts.join(started.process());
        started.run(process).await;
        Ok(())
    }

    async fn start(self, domains: &[&str], clock: Arc<dyn Clock>) -> Result<Started, StartError> {
        let access = Access::find(&Choice::default())?;
        let listener = TcpListener::bind(self.listen).await;
        let listener = listener.map_err(|source| StartError::Listen { address: self.listen, source })?;
        if let Ok(address) = listener.local_addr() {
            info!(%address, ?domains, "starting");
        }
        let stop = CancellationToken::new();
        stop_at_signal(&stop).map_err(StartError::Signals)?;

        let client = access.connect(&program())?;
        let namespace = self.namespace.clone().unwrap_or_else(|| client.default_namespace().to_owned());
        Ok(Started { arguments: self, clock, namespace, metrics: Metrics::default(), client, listener, stop })
    }
}

/// A program that has found its cluster and listens, but runs no domain yet.
pub(crate) struct Started {
    pub(crate) arguments: Arguments,
    pub(crate) clock: Arc<dyn Clock>,
    /// The namespace that it runs in.
    pub(crate) namespace: String,
    pub(crate) metrics: Metrics,
    client: kube::Client,
    listener: TcpListener,
    stop: CancellationToken,
}

impl Started {
    fn tuning(&self) -> Tuning {
        let mut tuning = Tuning::default();
        tuning.concurrency = self.arguments.concurrency;
        tuning
    }

    fn election(&self) -> Election {
        let Arguments { name, lease_seconds, .. } = &self.arguments;
        Election::new(self.namespace.clone(), identity(name)).with_lease_seconds(*lease_seconds)
    }

    fn process(&self) -> Process {
        let process = Process::new(self.client.clone()).with_clock(self.clock.clone());
        process.with_tuning(self.tuning()).with_telemetry(Arc::new(self.metrics.clone()))
    }

    async fn run(self, mut process: Process) {
        if self.arguments.leader_elect {
            process = process.with_election(self.election());
        }
        if !self.arguments.namespaces.is_empty() {
            process = process.with_namespaces(self.arguments.namespaces);
        }
        // Health endpoints stay up while the process drains.
        let _endpoints = http::serve(self.listener, process.health().clone(), self.metrics);
        process.run(&self.stop).await;
        info!("ended");
    }
}

fn exit_code(result: Result<(), StartError>) -> ExitCode {
    let Err(error) = result else { return ExitCode::SUCCESS };
    eprintln!("error: {}", OneLine(error));
    ExitCode::FAILURE
}

/// Returns the filter of the log for a value of `$RUST_LOG`.
///
/// The level is `warn` unless the value names another. The logger takes a mistyped level, such as `warning`, for the name
/// of a module, and without that default it would log nothing else.
pub fn log_directives(value: &str) -> String {
    if value.is_empty() { "info".into() } else { format!("warn,{value}") }
}

/// Installs the logger: text on a terminal, JSON otherwise.
fn log() {
    let filter = EnvFilter::new(log_directives(&std::env::var(EnvFilter::DEFAULT_ENV).unwrap_or_default()));
    // kube logs every failed connection as an error; the watches report an outage once.
    let quiet = "kube_client::client::builder=off".parse().ok().filter(|_| !filter.to_string().contains("kube_client"));
    let filter = quiet.into_iter().fold(filter, EnvFilter::add_directive);
    let subscriber = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    if std::io::stderr().is_terminal() {
        subscriber.fmt_fields(OneLineFields).init();
    } else {
        subscriber.json().init();
    }
}

fn stop_at_signal(stop: &CancellationToken) -> std::io::Result<()> {
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let stop = stop.clone();
    tokio::spawn(async move {
        tokio::select! {
            _ = terminate.recv() => info!("SIGTERM: draining"),
            _ = interrupt.recv() => info!("SIGINT: draining"),
        }
        stop.cancel();
    });
    Ok(())
}

/// Returns the name of the binary for the `User-Agent`, without the prefix that the client adds.
fn program() -> String {
    let path = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or("controllers");
    name.trim_start_matches("konfidence-").to_owned()
}

/// Returns a unique identity: two pods or shells may have the same name.
fn identity(name: &str) -> String {
    format!("{name}-{:08x}", RandomState::new().build_hasher().finish() & 0xffff_ffff)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_level_switches_warnings_off() {
        for (value, expected) in [("", "info"), ("warning", "warning=trace,warn"), ("error", "error"), ("off", "off")] {
            assert_eq!(EnvFilter::new(log_directives(value)).to_string(), expected);
        }
    }
}
