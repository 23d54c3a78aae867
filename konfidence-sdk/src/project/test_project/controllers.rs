//! The controllers of a project in git, which run one after another.

use std::sync::{Arc, Mutex, PoisonError};

use futures::future::BoxFuture;
use konfidence_sdk_core::clock::ManualClock;
use konfidence_sdk_core::event::NoEvents;
use konfidence_sdk_core::kernel::{Domain, Interrupted, Reconciler, Runner, WatchOver};
use konfidence_sdk_core::outgoing::{Request, Response};
use konfidence_sdk_core::policy::{Checks, Policies};
use konfidence_sdk_core::promotion::Promotions;
use konfidence_sdk_core::store::MemoryStore;
use konfidence_sdk_delivery::Delivery;
use konfidence_sdk_git::{Clusters, Git, GitReleases, NewApps};
use konfidence_sdk_landscape::Landscapes;

use crate::project::ProjectError;
use crate::project::pushes::PushesError;

/// Maximum number of turns in which the controllers write while the clock stands still.
const MAX_TURNS: usize = 50;

/// What answers the requests of checks.
type Server = Box<dyn Fn(&Request) -> Result<Response, String> + Send + Sync>;

/// A [`Runner`] of any domain.
trait Controller: Send {
    fn run(&mut self) -> BoxFuture<'_, Result<(), Interrupted>>;
}

impl<D: Domain> Controller for Runner<'static, D> {
    fn run(&mut self) -> BoxFuture<'_, Result<(), Interrupted>> {
        Box::pin(self.run_until_idle())
    }
}

fn controller<D: Domain>(reconciler: Reconciler<D>, store: &MemoryStore, clock: &ManualClock) -> Box<dyn Controller>
where
    D::Store: WatchOver<MemoryStore>,
{
    Box::new(Runner::owning(reconciler.with_clock(clock.clone()), store.clone()))
}

pub(super) struct Controllers {
    store: MemoryStore,
    all: futures::lock::Mutex<Vec<Box<dyn Controller>>>,
    server: Arc<Mutex<Server>>,
}

impl Controllers {
    /// Creates the controllers of an installation in `namespace`.
    pub(super) fn new(
        namespace: &str,
        store: &MemoryStore,
        clock: &ManualClock,
        git: Arc<dyn Git>,
        clusters: Arc<dyn Clusters>,
    ) -> Self {
        let silent: Server = Box::new(|_| Err("the test has no server; call `TestProject::answer_checks`".into()));
        let server = Arc::new(Mutex::new(silent));
        let current = server.clone();
        let send = move |request: &Request| current.lock().unwrap_or_else(PoisonError::into_inner)(request);
        let policies = Policies::new(Checks::new(Arc::new(send), namespace));
        let policies = Reconciler::over(policies, store.clone(), Arc::new(clock.clone()), Arc::new(NoEvents));

        let mut settings = konfidence_sdk_git::Settings::default();
        namespace.clone_into(&mut settings.namespace);
        let releases = GitReleases::new(git, settings).with_cluster(store.clone()).with_clusters(clusters);
        let all = vec![
            controller(NewApps::new(releases.clone()).over(store.clone()), store, clock),
            controller(policies, store, clock),
            controller(releases.over(store.clone()), store, clock),
            controller(Promotions::over(store.clone()), store, clock),
            controller(Delivery::over(store.clone(), konfidence_sdk_delivery::Settings::default()), store, clock),
            controller(Landscapes::over(store.clone(), konfidence_sdk_landscape::Settings::default()), store, clock),
        ];
        Self { store: store.clone(), all: all.into(), server }
    }

    pub(super) fn answer_checks(&self, server: Server) {
        *self.server.lock().unwrap_or_else(PoisonError::into_inner) = server;
    }

    /// Gives each controller a turn, until none of them writes.
    pub(super) async fn run_until_idle(&self) -> Result<(), ProjectError> {
        let mut all = self.all.lock().await;
        for _ in 0..MAX_TURNS {
            let before = self.store.engine().revision();
            for controller in &mut *all {
                controller.run().await?;
            }
            if self.store.engine().revision() == before {
                return Ok(());
            }
        }
        let why = "the controllers keep writing although no time passes; report this as a bug of Konfidence";
        Err(PushesError::TimedOut(why.into()).into())
    }
}
