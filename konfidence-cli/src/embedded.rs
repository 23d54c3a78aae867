//! Embedded server: the Kubernetes API, in memory or over a data directory, with the controllers in this process.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::future::Future;
use std::hash::{BuildHasher, Hasher, RandomState};
use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use k8s_openapi::api::core::v1::Namespace;
use konfidence_apiserver::{ApiServer, Builder, HostPattern, persist};
use konfidence_controllers::domains::{self, Context, Entry, Flags};
use konfidence_kube::health::Health;
use konfidence_kube::process::Process;
use konfidence_registry::server::{persistent_router, router};
use konfidence_sdk::registry::MemoryRegistry;
use konfidence_sdk_core::clock::{Clock, ScaledClock, SystemClock};
use konfidence_sdk_core::store::engine::{Options, seeded};
use konfidence_sdk_sim::argocd::{self, ArgoCd};
use konfidence_sdk_sim::kratix::{self, Kratix};
use kube::api::{ObjectMeta, PostParams};
use kube::{Api, Client};
use tokio::net::TcpListener;
use tokio::sync::mpsc::{Receiver, Sender, channel};
use tokio::task::{AbortHandle, JoinHandle};
use tokio_util::sync::CancellationToken;

use crate::failure::Failure;
use crate::format::complain;
use crate::simulate::gateway;

/// Interval of polling the readiness of the controllers.
const POLL: Duration = Duration::from_millis(5);

/// Timeout for the controllers to finish reconciles in progress; the next run completes the rest.
const GRACE: Duration = Duration::from_secs(3);

/// Whether parts of this process are being stopped.
static STOPPING: AtomicBool = AtomicBool::new(false);

/// Reports whether parts of this process are being stopped. From then on controllers log failed watches and requests,
/// which would hide the line that reports why the command ends.
pub(crate) fn is_stopping() -> bool {
    STOPPING.load(Ordering::Relaxed)
}

/// Records that parts of this process are being stopped.
pub(crate) fn begin_stop() {
    STOPPING.store(true, Ordering::Relaxed);
}

/// Options of an [`Embedded`].
#[derive(Default)]
pub(crate) struct Setup<'a> {
    /// Hosts that requests may name, besides the one that is listened on.
    pub(crate) accept_hosts: &'a [HostPattern],
    /// Without it everything is in memory.
    pub(crate) data_dir: Option<&'a Path>,
    /// Replaces the system clock.
    pub(crate) clock: Option<Arc<ScaledClock>>,
    /// Whether the kinds of the simulated Gateway are served.
    pub(crate) simulate_gateway: bool,
    /// Whether the kinds of Kratix are served, with a simulated Kratix.
    pub(crate) simulate_kratix: bool,
    /// The address on which a registry in memory is served.
    pub(crate) with_registry: Option<&'a str>,
    /// Whether the kinds of Argo CD are served, with a simulated Argo CD.
    pub(crate) simulate_argocd: bool,
    /// The domains to run. `None`: those that the controllers run by default.
    pub(crate) domains: Option<&'a [Entry]>,
    /// The flags of the domains.
    pub(crate) flags: Flags,
}

impl Setup<'_> {
    /// Returns the builder of a server with the kinds that are served from the start.
    pub(crate) fn server(&self) -> Builder {
        let server = ApiServer::builder().our_kinds();
        let server = if self.runs_pipeline() { server.crds(konfidence_types::pipeline::definitions()) } else { server };
        let runs_git = self.domains.unwrap_or_default().iter().any(|domain| domain.name == "git");
        let server = if self.simulate_argocd || runs_git { server.crds(argocd::definitions()) } else { server };
        let server = if self.simulate_gateway { server.crds(gateway::definitions()) } else { server };
        if self.simulate_kratix { server.crds(kratix::definitions()) } else { server }
    }

    /// Returns whether the domain `pipeline` runs. Its kinds are served only then, since Kokumi has the same.
    pub(crate) fn runs_pipeline(&self) -> bool {
        self.domains.unwrap_or_default().iter().any(|domain| domain.name == "pipeline")
    }

    /// Returns the controllers, after creating the namespaces that they need.
    async fn controllers(
        &self,
        client: Client,
        clock: Arc<dyn Clock>,
        registry: Option<String>,
    ) -> Result<Process, Failure> {
        let mut context = Context::default();
        context.embedded_registry = registry;
        context.clock = clock.clone();
        let parts =
            self.flags.assemble(self.domains.map_or_else(|| domains::defaults().collect(), <[_]>::to_vec), &context);
        if let Some(why) = parts.failure() {
            return Err(Failure::other(why));
        }
        let namespaces = Api::<Namespace>::all(client.clone());
        let needed: BTreeSet<_> = parts.permissions().into_iter().filter_map(|it| it.namespace).collect();
        for name in needed {
            if namespaces.get_opt(&name).await?.is_none() {
                let metadata = ObjectMeta { name: Some(name), ..ObjectMeta::default() };
                namespaces.create(&PostParams::default(), &Namespace { metadata, ..Namespace::default() }).await?;
            }
        }
        let process = parts.join(Process::new(client).with_clock(clock));
        let process = if self.simulate_argocd { process.with(ArgoCd::default()) } else { process };
        Ok(if self.simulate_kratix { process.with(Kratix::default()) } else { process })
    }
}

/// A running server with its controllers.
pub(crate) struct Embedded {
    address: SocketAddr,
    server: ApiServer,
    controllers: Part,
    serving: Part,
    /// The registry by its `HOST:PORT`, and the task that serves it until it is dropped.
    registry: Option<((String, MemoryRegistry), Part)>,
}

/// A task that runs until it is stopped.
struct Part {
    task: JoinHandle<Result<(), String>>,
    work: AbortHandle,
    stop: CancellationToken,
}

/// Receiver of the failures of parts that ended without being stopped.
pub(crate) struct Parts(Receiver<String>);

impl Parts {
    /// Waits until a part ends by itself, which is always a failure.
    pub(crate) async fn failure(&mut self) -> Failure {
        match self.0.recv().await {
            Some(message) => Failure::Other(message),
            // Every part has been stopped.
            None => std::future::pending().await,
        }
    }
}

impl Part {
    /// Runs `work` with the token that stops it, and sends a message to `ended` if it ends before that.
    fn start<W, E>(name: &'static str, ended: Sender<String>, work: impl FnOnce(CancellationToken) -> W) -> Self
    where
        W: Future<Output = Result<(), E>> + Send + 'static,
        E: Display + Send + 'static,
    {
        let stop = CancellationToken::new();
        // A task of its own, so that a panic is caught and reported.
        let work = tokio::spawn(work(stop.clone()));
        let abort = work.abort_handle();
        let task = tokio::spawn({
            let stop = stop.clone();
            async move {
                let result = match work.await {
                    Ok(result) => result.map_err(|error| format!("{name} failed: {error}")),
                    Err(panicked) => Err(format!("{name} panicked: {panicked}; this is a bug")),
                };
                if !stop.is_cancelled() {
                    let message = result.clone().err().unwrap_or_else(|| format!("{name} ended; this is a bug"));
                    // Without a receiver, `stop` reports the failure.
                    let _ = ended.try_send(message);
                }
                result
            }
        });
        Self { task, work: abort, stop }
    }

    async fn stop(mut self) -> Result<(), Failure> {
        begin_stop();
        self.stop.cancel();
        (&mut self.task).await.map_err(Failure::other)?.map_err(Failure::Other)
    }
}

/// Aborts the task, so that it does not outlive its store when nothing waits for it.
impl Drop for Part {
    fn drop(&mut self) {
        begin_stop();
        self.work.abort();
    }
}

impl Embedded {
    /// Starts on `listen`, `HOST:PORT`; port 0 takes a free one.
    pub(crate) async fn start(listen: &str, setup: &Setup<'_>) -> Result<(Self, Parts), Failure> {
        let (listener, address) = bind(listen, "--listen").await?;
        let registry = match setup.with_registry {
            Some(listen) => {
                let (listener, address) = bind(listen, "--with-registry").await?;
                if !address.ip().is_loopback() {
                    complain(format!("warning: every client that reaches {address} may push and pull"));
                }
                Some((listener, host_of(listen, address)))
            }
            None => None,
        };
        let named = [listen].into_iter().chain(setup.with_registry).map(|listen| HostPattern::exactly(name_of(listen)));
        let hosts = setup.accept_hosts.iter().cloned().chain(named.flatten());
        let mut server = setup.server().accept_hosts(hosts);
        let mut clock: Arc<dyn Clock> = Arc::new(SystemClock);
        if let Some(own) = &setup.clock {
            server = server.clock(own.clone());
            clock = own.clone();
        }
        if let Some(directory) = setup.data_dir {
            // Two runs must not give the same uid to different objects.
            let seed = RandomState::new().build_hasher().finish();
            let options = Options { entropy: seeded(seed), ..Options::new(clock.clone()) };
            server = server.engine(persist::open(directory, options).map_err(Failure::other)?);
        }
        let server = server.build().map_err(Failure::other)?;
        server.engine().committed().await.map_err(Failure::other)?;
        let process = setup.controllers(in_process(&server), clock, registry.as_ref().map(|it| it.1.clone())).await?;
        let (ended, parts) = channel(3);
        let mut parts = Parts(parts);
        let registry = match registry {
            Some((listener, host)) => {
                // Nothing reads the log of requests here, so it must not grow.
                let (memory, server) = (MemoryRegistry::new().direct(), server.clone());
                let routes = match setup.data_dir.map(|directory| directory.join("registry")) {
                    Some(folder) => persistent_router(memory.clone(), &host, &folder).await.map_err(|error| {
                        let remedy = "restore it, or move it away and push again";
                        Failure::Other(format!("the registry in {} is unusable: {error}; {remedy}", folder.display()))
                    })?,
                    None => router(memory.clone(), &host),
                };
                let serve = |_| async move { server.serve_beside(listener, routes).await };
                Some(((host, memory), Part::start("the registry", ended.clone(), serve)))
            }
            None => None,
        };
        let serving = Part::start("the server", ended.clone(), |stop| {
            let server = server.clone();
            async move { server.serve(listener, stop.cancelled_owned()).await }
        });
        let health = process.health().clone();
        let controllers = Part::start("the controllers", ended, |stop| async move {
            process.run(&stop).await;
            Ok::<_, String>(())
        });
        tokio::select! {
            () = until_ready(&health) => {}
            failure = parts.failure() => return Err(failure),
        }
        Ok((Self { address, server, controllers, serving, registry }, parts))
    }

    /// Returns the address that it listens on.
    pub(crate) fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns the address by which this machine reaches it.
    pub(crate) fn reached_at(&self) -> SocketAddr {
        reached_at(self.address)
    }

    /// Returns the URL of [`Embedded::reached_at`].
    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.reached_at())
    }

    /// Returns the registry of [`Setup::with_registry`] with its `HOST:PORT`. It is served over plain HTTP.
    pub(crate) fn registry(&self) -> Option<&(String, MemoryRegistry)> {
        self.registry.as_ref().map(|(registry, _)| registry)
    }

    /// Returns a client that needs no socket.
    pub(crate) fn client(&self) -> Client {
        in_process(&self.server)
    }

    /// Stops the controllers, which may finish reconciles in progress, then the server.
    pub(crate) async fn stop(self) -> Result<(), Failure> {
        let controllers = tokio::time::timeout(GRACE, self.controllers.stop()).await;
        let served = self.serving.stop().await;
        controllers.unwrap_or(Ok(()))?;
        served
    }
}

/// Listens on `listen`, which is the value of `flag`.
async fn bind(listen: &str, flag: &str) -> Result<(TcpListener, SocketAddr), Failure> {
    let listener = TcpListener::bind(listen).await.map_err(|error| {
        Failure::Other(match error.kind() {
            ErrorKind::AddrInUse => {
                format!("{listen} is in use: choose another address with {flag}, port 0 for a free one")
            }
            _ => format!("cannot listen on {listen}: {error}; name another address with {flag} HOST:PORT"),
        })
    })?;
    let address = listener.local_addr().map_err(Failure::other)?;
    Ok((listener, address))
}

fn name_of(listen: &str) -> &str {
    listen.rsplit_once(':').map_or(listen, |(host, _)| host)
}

/// Returns the host that references name: the one that the user wrote, with the port that was taken.
fn host_of(listen: &str, address: SocketAddr) -> String {
    if address.ip().is_unspecified() {
        reached_at(address).to_string()
    } else {
        format!("{}:{}", name_of(listen).to_ascii_lowercase(), address.port())
    }
}

/// Returns the address to connect to for a listener on `address`, which may be unspecified (`0.0.0.0`, `[::]`).
fn reached_at(address: SocketAddr) -> SocketAddr {
    let ip = match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, address.port())
}

/// Waits until the controllers see every change: a vector that is published earlier could be missed (P8).
async fn until_ready(health: &Health) {
    while !health.is_ready().0 {
        tokio::time::sleep(POLL).await;
    }
}

/// Returns a client of `server` in this process.
pub(crate) fn in_process(server: &ApiServer) -> Client {
    Client::new(server.service(), "default")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_on_every_address_is_reached_at_loopback() {
        for (listens, reached) in [
            ("0.0.0.0:8420", "127.0.0.1:8420"),
            ("[::]:8420", "[::1]:8420"),
            ("10.0.0.1:8420", "10.0.0.1:8420"),
            ("[::1]:8420", "[::1]:8420"),
        ] {
            assert_eq!(reached_at(listens.parse().expect("an address")).to_string(), reached);
        }
    }

    #[tokio::test]
    async fn a_part_that_ends_by_itself_is_reported_by_name() {
        let (ended, parts) = channel(2);
        let mut parts = Parts(parts);
        let part = Part::start("the oven", ended.clone(), |_| async { Err("it is cold") });
        assert_eq!(parts.failure().await.to_string(), "the oven failed: it is cold");
        assert_eq!(part.stop().await.expect_err("it failed").to_string(), "the oven failed: it is cold");

        let _part = Part::start("the oven", ended.clone(), |_| async { Ok::<_, String>(()) });
        assert_eq!(parts.failure().await.to_string(), "the oven ended; this is a bug");

        let burn = || -> Result<(), String> { panic!("it burns") };
        let _part = Part::start("the oven", ended, move |_| async move { burn() });
        let message = parts.failure().await.to_string();
        assert!(message.starts_with("the oven panicked: ") && message.contains("it burns"), "{message}");
    }

    #[tokio::test]
    async fn a_part_that_is_stopped_is_not_reported() {
        let (ended, mut parts) = channel(2);
        let part = Part::start("the oven", ended.clone(), |stop| async move {
            stop.cancelled().await;
            Ok::<_, String>(())
        });
        part.stop().await.expect("it stops");
        // The sender is dropped, so that a message would be here by now.
        drop(ended);
        assert_eq!(parts.recv().await, None);
    }
}
