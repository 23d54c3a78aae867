//! The servers under test, behind one interface: a client for each role.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use konfidence_apiserver::ApiServer;
use konfidence_kube::client;
use konfidence_types::crds;
use kube::config::{KubeConfigOptions, Kubeconfig};
use kube::{Client, Config};
use real_apiserver::{Real, Role};
use tokio::net::TcpListener;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::{Turn, install};

/// A server and its transport.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// The embedded one, as a tower service: no socket.
    InProcess,
    /// The embedded one on a loopback port.
    OverTcp,
    /// kube-apiserver with etcd and kube-controller-manager, or the cluster that `KONFIDENCE_TEST_KUBECONFIG` names.
    Real,
}

/// A server with Konfidence's kinds, and its clients.
pub struct Server {
    /// The client with all permissions.
    pub admin: Client,
    /// The client of the controllers.
    pub controllers: Client,
    /// The client of a user who approves promotions.
    pub approver: Client,
    /// Whether the clients have different permissions: not on the embedded server, nor on an existing cluster.
    pub enforces_rights: bool,
    /// The server itself, if it is embedded.
    pub embedded: Option<ApiServer>,
    /// The flag with which kubectl reaches it as the administrator; `None` in process.
    pub kubectl_flag: Option<String>,
    _serving: Option<DropGuard>,
}

impl Server {
    /// Returns the server of `turn`, with the kinds of `deploy/crds`. `None` if a real one is unavailable.
    pub async fn of(turn: &Turn) -> Option<Self> {
        Self::with_crds(turn, crds::all()).await
    }

    /// Returns the server of `turn` with these definitions. They are not installed on an existing cluster.
    pub async fn with_crds(turn: &Turn, crds: Vec<CustomResourceDefinition>) -> Option<Self> {
        match turn.kind {
            Kind::InProcess => {
                let server = ApiServer::builder().crds(crds).build().expect("our definitions are accepted");
                let client = || Client::new(server.service(), "default");
                Some(Self::embedded(client, server.clone(), None))
            }
            Kind::OverTcp => {
                let server = ApiServer::builder().crds(crds).build().expect("our definitions are accepted");
                let listener = TcpListener::bind(("127.0.0.1", 0)).await.expect("a free port");
                let address = listener.local_addr().expect("its address");
                let stop = CancellationToken::new();
                let (behind, stopped) = (server.clone(), stop.clone());
                tokio::spawn(async move { behind.serve(listener, stopped.cancelled_owned()).await });
                let uri: http::Uri = format!("http://{address}").parse().expect("an address is a URI");
                let client = || client::connect(Config::new(uri.clone())).expect("a client without TLS");
                let kubectl_flag = Some(format!("--server=http://{address}"));
                Some(Self { kubectl_flag, ..Self::embedded(client, server.clone(), Some(stop.drop_guard())) })
            }
            Kind::Real => Self::real(turn, crds).await,
        }
    }

    fn embedded(client: impl Fn() -> Client, server: ApiServer, serving: Option<DropGuard>) -> Self {
        Self {
            admin: client(),
            controllers: client(),
            approver: client(),
            enforces_rights: false,
            embedded: Some(server),
            kubectl_flag: None,
            _serving: serving,
        }
    }

    async fn real(turn: &Turn, crds: Vec<CustomResourceDefinition>) -> Option<Self> {
        static TOKENS: Mutex<BTreeMap<usize, String>> = Mutex::new(BTreeMap::new());
        // Starting it takes some seconds.
        let real = turn.real()?;
        let admin = connect(&real.kubeconfig(Role::Admin), None).await;
        let kubectl_flag = Some(format!("--kubeconfig={}", real.kubeconfig(Role::Admin).display()));
        let own = match &real {
            Real::Own(_) => true,
            Real::Users(_) => false,
        };
        if !own {
            install::check_users_cluster(&admin).await;
            let client = || admin.clone();
            return Some(Self {
                admin: client(),
                controllers: client(),
                approver: client(),
                enforces_rights: false,
                embedded: None,
                kubectl_flag,
                _serving: None,
            });
        }
        // Once per server; the turn is exclusive.
        let installed = TOKENS.lock().unwrap_or_else(PoisonError::into_inner).get(&turn.place).cloned();
        let token = if let Some(token) = installed {
            token
        } else {
            let token = install::install(&admin, crds, Role::Approver.user()).await;
            install::await_policy(&connect(&real.kubeconfig(Role::Controllers), Some(token.clone())).await).await;
            TOKENS.lock().unwrap_or_else(PoisonError::into_inner).insert(turn.place, token.clone());
            token
        };
        Some(Self {
            controllers: connect(&real.kubeconfig(Role::Controllers), Some(token)).await,
            approver: connect(&real.kubeconfig(Role::Approver), None).await,
            admin,
            enforces_rights: true,
            embedded: None,
            kubectl_flag,
            _serving: None,
        })
    }
}

/// Installs Konfidence on a server outside of the pool. Returns the clients of the administrator and of the controllers.
pub async fn install_on(server: &real_apiserver::Server) -> [Client; 2] {
    let admin = connect(&server.kubeconfig(Role::Admin), None).await;
    let token = install::install(&admin, crds::all(), Role::Approver.user()).await;
    [admin, connect(&server.kubeconfig(Role::Controllers), Some(token)).await]
}

/// Connects as the controllers do; `token` overrides that of the kubeconfig.
async fn connect(kubeconfig: &Path, token: Option<String>) -> Client {
    let read = Kubeconfig::read_from(kubeconfig).expect("the kubeconfig is there");
    let mut config =
        Config::from_custom_kubeconfig(read, &KubeConfigOptions::default()).await.expect("the kubeconfig is complete");
    if let Some(token) = token {
        config.auth_info.token = Some(token.into());
    }
    client::connect(config).expect("a client")
}
