//! The state that all requests share.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex};

use konfidence_controllers::domains::{Context, Entry, Flags, Parts};
use konfidence_kube::health::Health;
use konfidence_kube::store::KubeStore;
use konfidence_sdk::clock::Clock;
use konfidence_sdk::project::Project;
use konfidence_sdk::upgrade::UpgradeSettings;
use kube::Client;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::auth::Auth;
use crate::http::Site;
use crate::metrics::Metrics;
use crate::read::{self, Boards, Changes, Registries};

/// What a [`Service`] is made of.
pub(crate) struct Setup {
    pub(crate) client: Client,
    pub(crate) domains: Vec<Entry>,
    pub(crate) flags: Flags,
    pub(crate) context: Context,
    /// The only namespaces that are served; `None`: all.
    pub(crate) namespaces: Option<BTreeSet<String>>,
    pub(crate) auth: Auth,
    pub(crate) site: Site,
    /// Whether all actions are disabled (W120).
    pub(crate) is_read_only: bool,
}

pub(crate) struct Service {
    /// The caches, read with the process's own account.
    pub(crate) store: KubeStore,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) parts: Parts,
    pub(crate) upgrades: UpgradeSettings,
    pub(crate) auth: Auth,
    pub(crate) site: Site,
    pub(crate) is_read_only: bool,
    pub(crate) changes: Changes,
    pub(crate) boards: Boards,
    pub(crate) registries: Registries,
    /// The number of open streams of each user.
    pub(crate) streams: Mutex<HashMap<String, usize>>,
    pub(crate) health: Health,
    pub(crate) metrics: Metrics,
    /// The actions that are running. They outlive their requests (W28).
    pub(crate) actions: TaskTracker,
    pub(crate) stop: CancellationToken,
    domains: Vec<Entry>,
    namespaces: Option<BTreeSet<String>>,
}

/// A part of the API and the console, which `--domains` switches on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Area {
    /// Flows and Stages.
    Promotion,
    Templates,
    Assembly,
    Pipeline,
    Upgrade,
    Policy,
    History,
}

impl Area {
    /// Returns the domains of which each switches it on.
    pub(crate) fn domains(self) -> &'static [&'static str] {
        match self {
            Self::Promotion => &["promotion"],
            Self::Templates => &["promotion", "assembly"],
            Self::Assembly => &["assembly"],
            Self::Pipeline => &["pipeline"],
            Self::Policy => &["policy"],
            Self::History => &["history"],
            Self::Upgrade => &["upgrade"],
        }
    }
}

impl Service {
    /// Starts the watches, which end with `stop`.
    pub(crate) fn start(setup: Setup, stop: CancellationToken) -> Arc<Self> {
        let Setup { client, domains, flags, context, namespaces, auth, site, is_read_only } = setup;
        let service = Arc::new(Self {
            store: KubeStore::confined(client, namespaces.clone()),
            parts: flags.assemble(domains.iter().copied(), &context),
            registries: Registries::new(flags.context(&context), flags.pipeline_settings().namespace),
            upgrades: UpgradeSettings { namespace: context.snapshot_namespace, ..UpgradeSettings::default() },
            clock: context.clock,
            auth,
            site,
            is_read_only,
            changes: Changes::default(),
            boards: Boards::default(),
            streams: Mutex::default(),
            health: Health::default(),
            metrics: Metrics::default(),
            actions: TaskTracker::new(),
            stop,
            domains,
            namespaces,
        });
        read::watch::watch(&service);
        service
    }

    /// Returns a project over the shared cache. The caller checks what its user may see of the results.
    pub(crate) fn project(&self, name: &str) -> Project<KubeStore> {
        Project::open(self.store.clone(), name).with_clock(self.clock.clone())
    }

    pub(crate) fn serves(&self, area: Area) -> bool {
        self.domains.iter().any(|entry| area.domains().contains(&entry.name))
    }

    pub(crate) fn serves_namespace(&self, namespace: &str) -> bool {
        self.namespaces.as_ref().is_none_or(|served| served.contains(namespace))
    }
}
