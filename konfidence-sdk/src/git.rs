//! Promotion through a team's git repository: a release is a commit, which Argo CD or Flux applies.
//!
//! [`GitReleases`] is the domain that commits and judges releases, and [`NewApps`] gives new apps their Stages. They reach
//! the repository through the trait [`Git`], and clusters through [`Clusters`]. To read and approve versions, use
//! [`Project`](crate::project::Project).

#[cfg(feature = "mock")]
pub use konfidence_sdk_git::MockGit;
pub use konfidence_sdk_git::{
    Changes, ClusterCache, ClusterStore, Clusters, Commit, Credentials, FileHistory, Files, GatesStatus, Git, GitError,
    GitReleases, GitStore, HistoryRequest, HistoryStart, ListedPullRequest, LoggedCommit, MemoryGit, MergeOutcome,
    NewApps, NewAppsStore, PullRequest, PullRequestState, Remote, RequiredChecks, Settings, VectorSource,
};
