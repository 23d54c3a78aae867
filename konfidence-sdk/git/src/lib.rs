//! Promotion through a team's git repository: a release is a commit, which Argo CD or Flux applies.
//!
//! ```text
//!   Stage.spec.vector ─► gates ─► commit or pull request ─► Argo CD or Flux syncs ─► checks ─► active
//!                                      ▲                                               │ fail
//!                                      └────── a commit with the active vector ◄───────┘
//! ```
//!
//! | module | has |
//! |---|---|
//! | `port` | the trait [`Git`], its implementation in memory, and their conformance suite |
//! | `fields` | where a version stands in a file, and the edit that changes nothing else |
//! | `observe` | the objects of Argo CD and Flux, and their workloads and pods |
//! | `evidence` | what those show of a release, as a table, and its verdict |
//! | `record` | what is stored for a Stage, and the phases of a release |
//! | `load` | all that a decision on one Stage reads |
//! | `exchange` | the requests to the repository that a record calls for, and the history of the versions |
//! | `candidates` | the facts on which a version's eligibility is decided |
//! | `decide` | the rules |
//! | `simulated` | the clusters and the Argo CD or Flux of a test project |
//! | `polls` | which of the apps at rest are woken |
//! | `branches` | the names of the branches of our pull requests |
//! | `signals` | what an operator's monitoring reads from the stored objects |
//! | `all_pull_requests` | the status of the gates on the pull requests of others |
//! | `new_apps` | the domain that gives new apps their Stages, and reports a `konfidence.yaml` that is not applied |
//! | `configuration` | the keys that came with a version in its source, and that the next stage lacks |
//! | `review` | what a candidate changes and where it has run, for an approver and for a pull request |
//! | `settings` | a team's `konfidence.yaml` |
//! | `setup` | the objects that `konfidence setup` makes from it; other crates know it as `project` |

#[macro_use(ablate)]
extern crate konfidence_sdk_core;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use jiff::SignedDuration;
use konfidence_sdk_core::clock::SystemClock;
use konfidence_sdk_core::event::NoEvents;
use konfidence_sdk_core::kernel::{Background, Reconciler};
use konfidence_sdk_core::store::Key;
use konfidence_types::Stage;

mod access;
mod all_pull_requests;
mod branches;
mod candidates;
mod configuration;
mod decide;
mod domain;
mod evidence;
mod exchange;
mod expiry;
mod fault;
mod fields;
mod glob;
mod grants;
mod load;
mod new_apps;
mod observe;
mod polls;
mod port;
mod provenance;
mod record;
mod review;
mod settings;
mod setup;
mod signals;
#[cfg(feature = "test-util")]
mod simulated;
mod versions;

#[doc(hidden)]
pub use all_pull_requests::AllPullRequests;
pub use domain::{Action, ClusterStore, GitStore};
#[doc(hidden)]
pub use domain::{Effect, Memory};
pub use konfidence_sdk_core::deployers::Settings;
pub use konfidence_sdk_core::deployers::source::VectorSource;
#[doc(hidden)]
pub use load::Snapshot;
pub use new_apps::{NewApps, NewAppsStore};
pub use observe::cache::ClusterCache;
#[doc(hidden)]
pub use observe::kinds;
#[cfg(feature = "mock")]
pub use port::MockGit;
pub use port::{
    Changes, Clusters, Commit, Credentials, FileHistory, Files, GatesStatus, Git, GitError, HistoryRequest,
    HistoryStart, ListedPullRequest, LoggedCommit, MemoryGit, MergeOutcome, PullRequest, PullRequestState, Remote,
    RequiredChecks, check_conformance,
};
#[cfg(feature = "test-util")]
pub use simulated::{SimulatedApplier, SimulatedClusters};

/// A team's project that is released through git, as the command line sets it up and examines it.
#[doc(hidden)]
pub mod project {
    pub use crate::setup::*;
}

/// The domain that releases the vector of each Stage whose DeploymentTarget has the type `konfidence.cloud/git`.
#[derive(Clone)]
pub struct GitReleases {
    git: Arc<dyn Git>,
    settings: Settings,
    vectors: Option<VectorSource>,
    cluster: Arc<OnceLock<Arc<dyn ClusterStore>>>,
    background: Background<Key<Stage>>,
    clusters: Option<Arc<dyn Clusters>>,
    grants: Arc<grants::SharedGrants>,
    polls: Arc<polls::Polls>,
    turns: Arc<exchange::Turns>,
    lists: Arc<exchange::leftovers::Lists>,
    interval: SignedDuration,
}

impl GitReleases {
    /// Returns the domain over `git`. The namespace of `settings` has the Secrets with the credentials.
    pub fn new(git: Arc<dyn Git>, settings: Settings) -> Self {
        let background = Background::default();
        Self {
            git,
            settings,
            vectors: None,
            cluster: Arc::default(),
            polls: Arc::new(polls::Polls::new(background.clone())),
            background,
            clusters: None,
            grants: Arc::default(),
            turns: Arc::default(),
            lists: Arc::default(),
            interval: SignedDuration::from_secs(20),
        }
    }

    /// Sets how the clusters of apps are read. Without that, the Stage of an app stays `Unknown`.
    #[must_use]
    pub fn with_clusters(self, clusters: Arc<dyn Clusters>) -> Self {
        Self { clusters: Some(clusters), ..self }
    }

    /// Sets how often git is read for apps, from a second to a minute. The default is 20 seconds.
    #[must_use]
    pub fn with_interval(self, interval: Duration) -> Self {
        Self { interval: SignedDuration::from_secs(interval.as_secs().clamp(1, 60).cast_signed()), ..self }
    }

    /// Sets where vectors are read. Without that, only those of the form `git//versions:web=1.2.0` can be released.
    #[must_use]
    pub fn with_vectors(self, source: VectorSource) -> Self {
        Self { vectors: Some(source), ..self }
    }

    /// Sets where pods and Landscapes are read. That is usually the domain's own store.
    ///
    /// Without it, only the statuses of Argo CD and Flux are judged, a namespace's labels are taken for its Landscape, and a stage is
    /// not compared with the others of its project.
    #[must_use]
    pub fn with_cluster(self, store: impl ClusterStore + 'static) -> Self {
        let connected = Self { cluster: Arc::default(), ..self };
        connected.connect(store);
        connected
    }

    /// Does the same for this domain and its clones, for a process that gets its store after its domains.
    #[doc(hidden)]
    pub fn connect(&self, store: impl ClusterStore + 'static) {
        self.cluster.get_or_init(|| Arc::new(store));
    }

    /// Returns the reconciler of this domain over `store`, with the system clock and without events.
    pub fn over(self, store: impl GitStore + 'static) -> Reconciler<Self> {
        Reconciler::new(self, Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}
