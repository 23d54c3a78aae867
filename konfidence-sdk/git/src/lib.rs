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
//! | `observe` | what the statuses of Argo CD, Flux and the workloads say about a commit |
//! | `record` | what is stored for a Stage |
//! | `exchange` | the requests to the repository that a record calls for |
//! | `decide` | the rules |
//! | `project` | a team's `konfidence.yaml`, and the objects that it stands for |

use std::sync::Arc;

use konfidence_sdk_core::clock::SystemClock;
use konfidence_sdk_core::event::NoEvents;
use konfidence_sdk_core::kernel::{Background, Reconciler};
use konfidence_sdk_core::store::Key;
use konfidence_types::delivery::DeliveredStage;

mod access;
mod decide;
mod domain;
mod exchange;
mod fields;
mod load;
mod observe;
mod port;
#[doc(hidden)]
pub mod project;
mod record;
mod versions;

pub use domain::{Action, GitStore};
#[doc(hidden)]
pub use domain::{Effect, Memory};
pub use konfidence_sdk_core::internal::deployers::Settings;
pub use konfidence_sdk_core::internal::deployers::source::VectorSource;
#[doc(hidden)]
pub use load::Snapshot;
#[doc(hidden)]
pub use observe::kinds;
pub use port::{
    Commit, Credentials, Files, Git, GitError, MemoryGit, PullRequest, PullRequestState, Remote, check_conformance,
};

/// The domain that releases the vector of each Stage whose DeploymentTarget has the type `konfidence.cloud/git`.
#[derive(Clone)]
pub struct GitReleases {
    git: Arc<dyn Git>,
    settings: Settings,
    vectors: Option<VectorSource>,
    background: Background<Key<DeliveredStage>>,
}

impl GitReleases {
    /// Returns the domain over `git`. The namespace of `settings` has the Secrets with the credentials.
    pub fn new(git: Arc<dyn Git>, settings: Settings) -> Self {
        Self { git, settings, vectors: None, background: Background::default() }
    }

    /// Sets where vectors are read. Without that, only those of the form `git//versions:web=1.2.0` can be released.
    #[must_use]
    pub fn with_vectors(self, source: VectorSource) -> Self {
        Self { vectors: Some(source), ..self }
    }

    /// Returns the reconciler of this domain over `store`, with the system clock and without events.
    pub fn over(self, store: impl GitStore + 'static) -> Reconciler<Self> {
        Reconciler::new(self, Arc::new(store), Arc::new(SystemClock), Arc::new(NoEvents))
    }
}
