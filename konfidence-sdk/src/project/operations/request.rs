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

/// The input of a push or a hotfix. The fields correspond to the options of `konfidence push`.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of the command")]
pub struct PushRequest {
    /// The application's configuration, and its rendered manifests for the stage that receives the push and for every
    /// stage that the vector can be promoted to from there.
    ///
    /// Use [`Config::line_from`] to narrow `konfidence.yaml` down to those stages. With `None`, the push only changes
    /// images, and reuses the manifests of the stage's active vector.
    pub files: Option<(Config, Vec<RenderedStage>)>,
    /// The stage to push to when `files` is `None`. The stage must receive pushes directly instead of following another
    /// stage.
    ///
    /// `None` means the project's first stage.
    pub stage: Option<String>,
    /// The images to replace, as pairs of an image's name in the manifests and the new image reference.
    ///
    /// In a project that is released through git, each pair is a component's name and its new tag.
    pub images: Vec<(String, String)>,
    /// The names of images to reset: the vector uses the reference from the manifests again, instead of the reference
    /// that an earlier push set through `images`.
    pub forgotten_images: Vec<String>,
    /// The version to give the new vector. With `None`, the version is a hash of the vector's content.
    pub version: Option<String>,
    /// The git commit and the CI job that this push comes from. Leave the fields that describe the vector, such as
    /// `vector`, `base` and `images`, empty: the push sets them.
    pub origin: Origin,
    /// How long this push waits for an earlier push's rollout in the first stage to end, before this push times out. If
    /// several pushes are ahead of this one, the time starts again for each of them.
    ///
    /// `None` means ten minutes.
    pub patience: Option<GoDuration>,
    /// Whether this is a dry run, which builds the vector, calls [`PushHost::review`] and runs the safety checks, but
    /// writes nothing.
    pub is_dry_run: bool,
    /// Whether to leave image tags as they are, instead of looking up each image in its registry and pinning it to a
    /// digest.
    pub leaves_tags: bool,
    /// Whether to abort a rollout that is in progress in the first stage, instead of waiting for that rollout to end.
    pub replaces: bool,
    /// Whether to push even if the vector contains an image or manifests that a stage has rolled back. Without this
    /// option, such a push is refused. For a pushed application, it is refused only if that stage requires no approval,
    /// because nobody would then review the vector before it is released there.
    pub allows_rolled_back: bool,
    /// Whether to go ahead with a stage's first release even if the application was already installed there without
    /// Konfidence, and the release would drop some of that installation's Helm values or Kubernetes objects. This is
    /// the option `--skip-adoption-check`.
    pub accepts_adoption: bool,
}

/// The services that the calling program must provide to a push, such as registry access, the user's identity and
/// progress output.
///
/// Implementations wrap their own errors in [`PushesError::Host`].
#[allow(async_fn_in_trait, reason = "the entries are generic, so their futures are `Send` if those of the host are")]
pub trait PushHost {
    /// Returns the client for OCI registries, and the credentials for those registries.
    fn registry(&self) -> (&dyn Registry, &dyn Logins);

    /// Returns the current user's name, as authenticated by the Kubernetes API server.
    async fn user(&self) -> Result<String, PushesError>;

    /// Sleeps for `duration`. A push calls this method between polls of the cluster.
    async fn pause(&self, duration: Duration);

    /// Returns the current time, which a push uses to measure its timeouts. The default is the system clock.
    fn now(&self) -> Timestamp {
        SystemClock.now()
    }

    /// Checks that credentials may be sent to the registry of `reference`, and returns an error if not.
    ///
    /// The default implementation applies the default [`HostPolicy`], which refuses registries that use plain HTTP.
    fn admit(&self, reference: &Reference) -> Result<(), PushesError> {
        HostPolicy::default().admit(reference).map_err(|why| PushesError::Refused(format!("{reference}: {why}")))
    }

    /// Returns whether the user has an RBAC permission, like `kubectl auth can-i`.
    ///
    /// A push calls this method to detect a missing permission before it attempts the write. The default implementation
    /// always returns `true`.
    async fn may(
        &self,
        _verb: &str,
        _kind: &ApiResource,
        _namespace: &str,
        _name: Option<&str>,
    ) -> Result<bool, PushesError> {
        Ok(true)
    }

    /// Inspects the stages' namespaces before the push, and returns an error if the release could not be deployed
    /// there.
    ///
    /// Implement this method with the checks in [`preflight`](crate::application::preflight). The default
    /// implementation checks nothing. In either case, the controller that deploys the vector compares it with the
    /// running objects before changing them.
    async fn examine(&self, _config: &Config, _stages: &[RenderedStage]) -> Result<(), PushesError> {
        Ok(())
    }

    /// Lets the calling program show the new vector to the user before the vector is uploaded. An error cancels the
    /// push.
    ///
    /// If a concurrent push makes its own vector the project's latest vector first, this push's vector is rebuilt and
    /// this method is called again.
    async fn review(&self, _candidate: &Candidate) -> Result<(), PushesError> {
        Ok(())
    }

    /// Reports the push's progress to the user. The default implementation does nothing.
    async fn notify(&self, _notice: Notice<'_>) -> Result<(), PushesError> {
        Ok(())
    }
}

/// A progress report that a push sends to [`PushHost::notify`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Notice<'a> {
    /// A progress message or a warning, as one line of text to show to the user.
    Line(String),
    /// The vector is now in the registry, and will be released next.
    ///
    /// The flag is `true` if this push uploaded the vector, and `false` if the registry already contained the vector.
    Stored(&'a Artifacts, bool),
    /// The pushed vector is now the project's latest vector. The flag is `false` if the vector was already the latest
    /// before this push.
    Published(bool),
}

/// A vector that a push has built, and that is ready to be uploaded to the registry.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Candidate {
    /// The rendered manifests of each stage in the vector, with images pinned to digests.
    pub pinned: Pinned,
    /// The OCI artifacts that the push uploads to the registry for this vector.
    pub artifacts: Artifacts,
    /// The vector's registry reference and provenance, such as its git commit and the vector that was active when it
    /// was built.
    pub origin: Origin,
    /// The name of the VectorTemplate that the vector belongs to.
    pub template: String,
}

/// The result of a push or a hotfix of a pushed application.
///
/// Use a [`Follower`](crate::project::pushes::Follower) to track the vector's rollout through the stages.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Pushed {
    /// The vector that the push built.
    pub candidate: Candidate,
    /// What the push did with the vector, such as making it the project's latest vector, or stopping after a dry run.
    pub outcome: PushOutcome,
    /// The names of the stages in which this push retried an earlier, failed release of the same vector.
    pub retried: Vec<String>,
    /// The vector whose rollout this push aborted because [`PushRequest::replaces`] was set. `None` if no rollout was
    /// aborted.
    pub replaced: Option<String>,
}

/// The result of a push, both for a pushed application and for a project that is released through git.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct PushReport {
    /// The reference of the pushed vector.
    ///
    /// The string is empty after a dry run in a project with `components` in git, because there the controllers
    /// assemble the vector only after a real push.
    pub vector: String,
    /// What the push did with the vector, such as making it the project's latest vector, or stopping after a dry run.
    pub outcome: PushOutcome,
    /// The details for a pushed application: the vector's content, and the rollouts that the push retried or aborted.
    ///
    /// `None` in a project that is released through git.
    pub pushed: Option<Pushed>,
}

impl From<Pushed> for PushReport {
    fn from(pushed: Pushed) -> Self {
        Self { vector: pushed.candidate.origin.vector.clone(), outcome: pushed.outcome.clone(), pushed: Some(pushed) }
    }
}

/// What a push or a hotfix did with the vector that it built.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum PushOutcome {
    /// The push was a dry run, so nothing was written.
    DryRun,
    /// The stage already runs the pushed content, so no new vector had to be uploaded.
    AlreadyServed,
    /// The pushed vector is now the project's latest vector.
    Published,
    /// The hotfix was uploaded, and a promotion was created to release it to the requested stage. The value is that
    /// promotion.
    Promoted(Arc<VectorPromotion>),
    /// The hotfix was uploaded, but the user lacks the RBAC permission to create promotions.
    ///
    /// Someone with that permission must promote the hotfix. The string is the name of the flow to use.
    AwaitsPromotion(String),
}

impl Pushed {
    pub(super) fn new(candidate: Candidate, outcome: PushOutcome) -> Self {
        Self { candidate, outcome, retried: Vec::new(), replaced: None }
    }
}
