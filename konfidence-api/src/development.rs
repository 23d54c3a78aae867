//! The console of `konfidence dev`: no sign-in, and every right (W48).

use std::sync::Arc;

use konfidence_controllers::domains::{Context, Entry, Flags};
use konfidence_sdk::BoxFuture;
use konfidence_sdk::clock::Clock;
use kube::Client;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::auth::Auth;
use crate::http::Site;
use crate::read::{Service, Setup};
use crate::server;

/// The API and the console without authentication. Every client that reaches its listener may do everything that the
/// Kubernetes client may, so the listener has to be on loopback.
///
/// ```no_run
/// # async fn run(client: kube::Client) -> std::io::Result<()> {
/// use konfidence_controllers::domains;
///
/// let listener = tokio::net::TcpListener::bind("127.0.0.1:7410").await?;
/// konfidence_api::Development::new(client, domains::defaults(), "anna").serve(listener).await;
/// # Ok(())
/// # }
/// ```
#[must_use]
pub struct Development(Setup);

impl Development {
    /// Serves `domains` of the cluster of `client`. Actions are recorded as `user`, unless a request names another.
    pub fn new(client: Client, domains: impl IntoIterator<Item = Entry>, user: &str) -> Self {
        Self(Setup {
            client,
            domains: domains.into_iter().collect(),
            flags: Flags::default(),
            context: Context::default(),
            namespaces: None,
            auth: Auth::Development { user: user.to_owned(), groups: Vec::new() },
            site: Site::Loopback(Box::new(|_| false)),
            is_read_only: false,
        })
    }

    /// Sets the groups of the user, which decide what they may vote on.
    pub fn with_groups(mut self, names: impl IntoIterator<Item = String>) -> Self {
        if let Auth::Development { groups, .. } = &mut self.0.auth {
            *groups = names.into_iter().collect();
        }
        self
    }

    /// Replaces the system's clock.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.0.context.clock = Arc::new(clock);
        self
    }

    /// Sets the flags that the controllers run with, so that explanations agree with them.
    pub fn with_flags(mut self, flags: Flags) -> Self {
        self.0.flags = flags;
        self
    }

    /// Reads vectors and records from the registry at `HOST:PORT`, unless the flags name others (W17).
    pub fn with_registry(mut self, address: &str) -> Self {
        self.0.context.embedded_registry = Some(address.to_owned());
        self
    }

    /// Accepts the hosts for which `accepts` holds, besides `localhost` and loopback addresses. A host has no port.
    pub fn accepting_hosts(mut self, accepts: impl Fn(&str) -> bool + Send + Sync + 'static) -> Self {
        self.0.site = Site::Loopback(Box::new(accepts));
        self
    }

    /// Serves on `listener` until the future is dropped.
    pub fn serve(self, listener: TcpListener) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let stop = CancellationToken::new();
            let _stopping = stop.clone().drop_guard();
            server::serve(Service::start(self.0, stop), listener, None).await;
        })
    }
}
