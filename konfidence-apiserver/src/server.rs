//! The server and its builder.

use std::hash::{BuildHasher, Hasher, RandomState};
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_sdk::clock::{Clock, SystemClock};
use konfidence_sdk_core::store::engine::{Engine, Options, seeded};
use tokio::net::TcpListener;
use tokio::sync::watch;

use crate::builtin::{self, namespaces};
use crate::crd;
use crate::http::Frontend;
use crate::http::cross_site::{HostPattern, Hosts};
use crate::http::serve::serve;
use crate::registry::Registry;
use crate::state::{Api, LineCache};
use crate::status::ApiError;

/// Timeout for running requests at shutdown.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(5);

/// The Kubernetes API over an in-memory engine. Clones are the same server.
///
/// ```
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), Box<dyn std::error::Error>> {
/// use konfidence_apiserver::ApiServer;
///
/// let server = ApiServer::builder().build()?;
/// let request = http::Request::get("/api/v1/namespaces/default").body(axum::body::Body::empty())?;
/// let response = tower::ServiceExt::oneshot(server.service(), request).await?;
/// assert_eq!(response.status(), 200);
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct ApiServer {
    pub(crate) frontend: Arc<Frontend>,
    accepted: Vec<HostPattern>,
}

/// The configuration of an [`ApiServer`].
pub struct Builder {
    engine: Option<Engine>,
    clock: Option<Arc<dyn Clock>>,
    crds: Vec<CustomResourceDefinition>,
    accepted: Vec<HostPattern>,
}

/// An invalid custom resource definition, passed to a [`Builder`].
#[derive(Debug, thiserror::Error)]
#[error("the definition {name:?} is refused: {source}")]
pub struct BuildError {
    name: String,
    #[source]
    source: ApiError,
}

impl Builder {
    /// Serves from this engine, which may be shared. By default the server creates its own.
    #[must_use]
    pub fn engine(mut self, engine: Engine) -> Self {
        self.engine = Some(engine);
        self
    }

    /// Sets the clock, which responses report in `Date` and `Konfidence-Clock`. An engine that is passed in
    /// should use the same one.
    #[must_use]
    pub fn clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Some(Arc::new(clock));
        self
    }

    /// Installs these definitions before the first request.
    #[must_use]
    pub fn crds(mut self, crds: impl IntoIterator<Item = CustomResourceDefinition>) -> Self {
        self.crds.extend(crds);
        self
    }

    /// Installs the definitions of all our kinds before the first request.
    #[must_use]
    pub fn our_kinds(self) -> Self {
        self.crds(konfidence_types::crds::all())
    }

    /// Accepts requests over TCP to these hosts, too: see [`ApiServer::serve`].
    #[must_use]
    pub fn accept_hosts(mut self, hosts: impl IntoIterator<Item = HostPattern>) -> Self {
        self.accepted.extend(hosts);
        self
    }

    /// Builds the server.
    ///
    /// # Errors
    /// When a definition is invalid.
    pub fn build(self) -> Result<ApiServer, BuildError> {
        let Self { engine, clock, crds, accepted } = self;
        let has_own_clock = clock.is_some();
        let clock = clock.unwrap_or_else(|| Arc::new(SystemClock));
        let engine = engine.unwrap_or_else(|| {
            // Two runs of a server must not give the same uid to different objects.
            let seed = RandomState::new().build_hasher().finish();
            Engine::new(Options { entropy: seeded(seed), ..Options::new(Arc::clone(&clock)) })
        });
        let api = Arc::new(Api {
            engine,
            registry: Registry::default(),
            clock,
            last_expiry: Mutex::default(),
            lines: LineCache::default(),
            ended: watch::Sender::new(false),
        });
        api.registry.change(|served| builtin::serve(served, &api.engine));
        namespaces::found(&api);
        crd::resume(&api);
        namespaces::resume(&api);
        for definition in crds {
            let name = definition.metadata.name.clone().unwrap_or_default();
            crd::put(&api, definition).map_err(|source| BuildError { name, source })?;
        }
        Ok(ApiServer { frontend: Arc::new(Frontend::new(api, has_own_clock)), accepted })
    }
}

impl ApiServer {
    /// Returns a builder with the system clock, the built-in kinds and no definitions.
    pub fn builder() -> Builder {
        Builder { engine: None, clock: None, crds: Vec::new(), accepted: Vec::new() }
    }

    /// Returns the API as a tower service, for `kube::Client::new(server.service(), "default")` or a custom HTTP
    /// server. It needs no socket.
    pub fn service(&self) -> Router {
        Arc::clone(&self.frontend).router()
    }

    /// Returns the engine that stores the objects.
    pub fn engine(&self) -> &Engine {
        &self.frontend.api.engine
    }

    /// Serves on a port until `shutdown` completes; then ends open watches and gives running requests five seconds to
    /// finish. A connection is closed when its client reads nothing of a response for 30 seconds, or takes more than 90
    /// seconds to send the head of its next request.
    ///
    /// Requests that a web page of another site may have sent are refused: those to another host than `localhost`,
    /// `127.0.0.1`, `[::1]`, the listener's address (any address, if it listens on all of them) and what
    /// [`Builder::accept_hosts`] names, those with an origin that is not the host, and writes without a content type.
    ///
    /// # Errors
    /// When the listener fails.
    pub async fn serve(
        &self,
        listener: TcpListener,
        shutdown: impl Future<Output = ()> + Send + 'static,
    ) -> io::Result<()> {
        let hosts = Hosts { address: listener.local_addr()?.ip(), patterns: self.accepted.clone(), needs_type: true };
        let stop = async {
            shutdown.await;
            self.end();
        };
        let mut ended = self.frontend.api.ended.subscribe();
        let late = async move {
            // The sender lives as long as `self`.
            let _ = ended.wait_for(|ended| *ended).await;
            tokio::time::sleep(SHUTDOWN_TIMEOUT).await;
        };
        tokio::select! {
            () = serve(listener, self.service(), hosts, stop) => {}
            () = late => {}
        }
        Ok(())
    }

    /// Serves other routes on another port, until the future is dropped. It refuses the hosts and origins that
    /// [`serve`](Self::serve) refuses, but accepts writes without a content type.
    ///
    /// # Errors
    /// When the listener fails.
    pub async fn serve_beside(&self, listener: TcpListener, routes: Router) -> io::Result<()> {
        let hosts = Hosts { address: listener.local_addr()?.ip(), patterns: self.accepted.clone(), needs_type: false };
        serve(listener, routes, hosts, std::future::pending()).await;
        Ok(())
    }

    /// Ends open watches, as the end of [`serve`](Self::serve) does: for servers that are used in process.
    pub fn end(&self) {
        self.frontend.api.ended.send_replace(true);
    }
}

impl std::fmt::Debug for ApiServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ApiServer").field("revision", &self.frontend.api.engine.revision()).finish_non_exhaustive()
    }
}
