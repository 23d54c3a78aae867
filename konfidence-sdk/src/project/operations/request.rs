//! What a push is given, what it needs of its program, and what it returns.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use konfidence_types::pushes::Origin;
use konfidence_types::{GoDuration, VectorPromotion};
use kube::core::ApiResource;

use crate::application::{Artifacts, Config, Pinned, RenderedStage};
use crate::clock::{Clock, SystemClock};
use crate::project::pushes::PushesError;
use crate::registry::{HostPolicy, Logins, Reference, Registry};

/// A push or a hotfix. The fields are the options of `konfidence push`.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of the command")]
pub struct PushRequest {
    /// One [line](Config::line_from) of `konfidence.yaml` with its rendered stages. `None`: the files stay as the stage serves them.
    pub files: Option<(Config, Vec<RenderedStage>)>,
    /// For a push without files: a stage that takes its own pushes. `None`: the project's first.
    pub stage: Option<String>,
    /// The name of each image to replace, and its replacement.
    pub images: Vec<(String, String)>,
    /// The images that are to be those of the files again.
    pub forgotten_images: Vec<String>,
    /// `None`: a hash of the content.
    pub version: Option<String>,
    /// The commit and the job. What it says about the vector is filled in.
    pub origin: Origin,
    /// How long to wait for each vector of another push. `None`: ten minutes.
    pub patience: Option<GoDuration>,
    /// Whether to end after the [review](PushHost::review) and the guards, and write nothing.
    pub is_dry_run: bool,
    /// Whether images keep their tags, and are not looked up.
    pub leaves_tags: bool,
    /// Whether a push aborts a rollout in the first stage.
    pub replaces: bool,
    /// Whether a push may bring back what a stage without approvals has rolled back from.
    pub allows_rolled_back: bool,
    /// Whether a push accepts what the first release of a stage loses.
    pub accepts_adoption: bool,
}

/// What a push needs of the program that runs it. An error of its own goes into [`PushesError::Host`].
#[allow(async_fn_in_trait, reason = "the entries are generic, so their futures are `Send` if those of the host are")]
pub trait PushHost {
    /// Returns the registries, and the logins for them.
    fn registry(&self) -> (&dyn Registry, &dyn Logins);

    /// Returns the user's name, as the cluster knows it.
    async fn user(&self) -> Result<String, PushesError>;

    /// Waits between two looks at the store.
    async fn pause(&self, duration: Duration);

    /// Returns the time by which those waits are measured.
    fn now(&self) -> Timestamp {
        SystemClock.now()
    }

    /// Refuses a registry to which no login may be sent. By default that is one with plain HTTP, as [`HostPolicy`] says.
    fn admit(&self, reference: &Reference) -> Result<(), PushesError> {
        HostPolicy::default().admit(reference).map_err(|why| PushesError::Refused(format!("{reference}: {why}")))
    }

    /// Returns whether the user has a right, so that its lack is known before the first write. By default they have all.
    async fn may(
        &self,
        _verb: &str,
        _kind: &ApiResource,
        _namespace: &str,
        _name: Option<&str>,
    ) -> Result<bool, PushesError> {
        Ok(true)
    }

    /// Refuses early what a look at the stages' namespaces shows, by the rules of [`preflight`](crate::application::preflight).
    ///
    /// By default it does not look. The deployer compares what runs there in any case, before it changes anything.
    async fn examine(&self, _config: &Config, _stages: &[RenderedStage]) -> Result<(), PushesError> {
        Ok(())
    }

    /// Shows a vector before it is stored. If another push comes first, this is called again.
    async fn review(&self, _candidate: &Candidate) -> Result<(), PushesError> {
        Ok(())
    }

    /// Tells the user of a step.
    async fn notify(&self, _notice: Notice<'_>) -> Result<(), PushesError> {
        Ok(())
    }
}

/// A step of a push.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Notice<'a> {
    /// Progress or a warning, as a line for a person.
    Line(String),
    /// The registry has the vector, which is published next. `false`: it had it before.
    Stored(&'a Artifacts, bool),
    /// It is the project's latest vector. `false`: it was that before.
    Published(bool),
}

/// A vector that is ready to be stored.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Candidate {
    /// Its stages.
    pub pinned: Pinned,
    /// What the registry gets.
    pub artifacts: Artifacts,
    /// Its address, its base and its commit.
    pub origin: Origin,
    /// The name of the VectorTemplate to which it belongs.
    pub template: String,
}

/// The result of a push or a hotfix. A [`Follower`](crate::project::pushes::Follower) shows how it goes on.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Pushed {
    /// The vector.
    pub candidate: Candidate,
    /// What has become of it.
    pub outcome: PushOutcome,
    /// The stages in which it was tried again.
    pub retried: Vec<String>,
    /// The vector whose rollout was aborted for it.
    pub replaced: Option<String>,
}

/// The result of a push, in every way of deploying.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PushReport {
    /// The vector. After a dry run through git it is empty, because the controllers assemble it.
    pub vector: String,
    /// What has become of it.
    pub outcome: PushOutcome,
    /// For a pushed application: the content of the vector, and what the push has retried or replaced.
    pub pushed: Option<Pushed>,
}

impl From<Pushed> for PushReport {
    fn from(pushed: Pushed) -> Self {
        Self { vector: pushed.candidate.origin.vector.clone(), outcome: pushed.outcome.clone(), pushed: Some(pushed) }
    }
}

/// What has become of a [`Candidate`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum PushOutcome {
    /// Nothing was written, as requested.
    DryRun,
    /// Its base, which the stage serves, has that content. Nothing was stored.
    AlreadyServed,
    /// It is the project's latest vector.
    Published,
    /// This promotion takes the hotfix to its stage.
    Promoted(Arc<VectorPromotion>),
    /// The hotfix is stored, and somebody with that right has to promote it through this flow.
    AwaitsPromotion(String),
}

impl Pushed {
    pub(super) fn new(candidate: Candidate, outcome: PushOutcome) -> Self {
        Self { candidate, outcome, retried: Vec::new(), replaced: None }
    }
}
