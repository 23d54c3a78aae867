//! The individual steps of a push: queueing behind other pushes, publishing the vector, and tracking its rollout.
//!
//! Each method is a single step that reads the current state or makes a conditional write, and skips the safety checks
//! that should come before that step. To run a complete push or hotfix with all checks, use
//! [`Project`](super::Project).

mod following;
mod hotfixes;
mod publishing;
mod secrets;
mod wording;

use std::sync::Arc;

use konfidence_sdk_application::services::Origins;
use konfidence_sdk_application::setup::TEMPLATE;
use konfidence_sdk_core::marks::incidents::is_rollback_stuck;
use konfidence_sdk_core::policy::{self, Policies, StageName};
use konfidence_sdk_core::promotion::{self, Promotions, requires_approval};
use konfidence_types::condition_type::READY;
use konfidence_types::policy::StagePolicy;
use konfidence_types::pushes::Origin;
use konfidence_types::{Conditions, Stage, StageReason, VectorPromotion, VectorPromotionConfig, VectorTemplate};

pub use self::following::{Follower, Standing};
pub use self::publishing::{Publication, Snapshot};
pub use self::secrets::SecretChange;
#[doc(hidden)]
pub use self::wording::Wording;
use super::ReleaseStore;
use crate::application::{ApplicationError, PushError, RenderedStage};
use crate::clock::Clock;
use crate::kernel::{Classified, Reconciler, RefusalClass, domain_store};
use crate::store::{Key, Query, StoreError, Strict};

domain_store! {
    /// A store for the resource kinds that a push accesses directly, rather than through the reconcilers for promotions
    /// and policies.
    pub trait PushStore: Strict<VectorTemplate>, Stage, VectorPromotion, VectorPromotionConfig, StagePolicy
}

/// A client for the individual steps of pushing an application to one project, such as waiting for earlier pushes, and
/// making the pushed vector the template's latest vector.
#[derive(Clone)]
pub struct Pushes<'a> {
    pub(super) store: &'a dyn PushStore,
    pub(super) promotions: Arc<Reconciler<Promotions>>,
    pub(super) policies: Arc<Reconciler<Policies>>,
    pub(super) project: &'a str,
    pub(super) template: String,
}

/// The error type for pushes and hotfixes, and for setting up or tearing down a project that is released through git.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PushesError {
    /// The project is not set up for a pushed application: the VectorTemplate that pushes publish to is missing, or no
    /// flow starts from that template.
    #[error("the project has no application")]
    NoApplication,
    /// A Stage that the push needs does not exist. The string is the Stage's `NAMESPACE/NAME`.
    #[error("Stage {0} was deleted")]
    StageDeleted(String),
    /// A safety check refused the operation. The string is the error message, which explains what to do instead.
    #[error("{0}")]
    Refused(String),
    /// A read or write request to the store (on a cluster, the Kubernetes API) failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A step that involves a Stage or its policies, such as aborting a rollout, was refused.
    #[error(transparent)]
    Policy(#[from] policy::Refusal),
    /// A step that involves promotions, such as creating the promotion for a hotfix, was refused.
    #[error(transparent)]
    Promotion(#[from] promotion::Refusal),
    /// The request's options or files are invalid. The string is the error message, which explains how to correct them.
    #[error("{0}")]
    Invalid(String),
    /// Something that the operation needs, such as an image or the project, does not exist. The string is the error
    /// message.
    #[error("{0}")]
    NotFound(String),
    /// The operation timed out while waiting for earlier pushes, a controller or a cluster. The string is the error
    /// message.
    #[error("{0}")]
    TimedOut(String),
    /// A vector could not be built from the application's configuration and manifests.
    #[error(transparent)]
    Application(ApplicationError),
    /// Reading a vector or an image from a registry failed, or uploading a vector failed.
    #[error(transparent)]
    Registry(PushError),
    /// An error from the calling program's implementation of a host trait, such as `PushHost` or `SetupHost`.
    #[error(transparent)]
    Host(Box<dyn std::error::Error + Send + Sync>),
    /// Another error with added context. The message is the first string, then the inner error's message, then the last
    /// string.
    #[error("{0}{1}{2}")]
    Within(String, Box<Self>, String),
}

impl PushesError {
    pub(super) fn class(&self) -> RefusalClass {
        match self {
            Self::NoApplication | Self::StageDeleted(_) | Self::NotFound(_) => RefusalClass::NotFound,
            Self::Refused(_) => RefusalClass::Refused,
            Self::Invalid(_) | Self::Application(_) => RefusalClass::BadRequest,
            Self::TimedOut(_) | Self::Registry(_) | Self::Host(_) => RefusalClass::Unavailable,
            Self::Store(error) => error.class(),
            Self::Policy(refusal) => refusal.class(),
            Self::Promotion(refusal) => refusal.class(),
            Self::Within(_, cause, _) => cause.class(),
        }
    }

    pub(super) fn within(self, before: impl Into<String>, after: impl Into<String>) -> Self {
        Self::Within(before.into(), self.into(), after.into())
    }
}

/// An image or a set of manifests that a stage has rolled back, and that a new vector would release to that stage
/// again.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RolledBack {
    /// The name of the stage that rolled the image or manifests back.
    pub stage: String,
    /// A description of the rolled-back image or manifests, for use in a message to the user.
    pub change: String,
    /// The name of the rolled-back image, or `None` if the manifests were rolled back rather than an image.
    pub image: Option<String>,
    /// Whether the stage requires an approval, so that a person will review the new vector before it is released there.
    pub needs_approval: bool,
}

impl<'a> Pushes<'a> {
    /// Creates a client for pushes to `project`, which sends no events.
    pub fn over(store: &'a (impl ReleaseStore + Clone + 'static), clock: Arc<dyn Clock>, project: &'a str) -> Self {
        let promotions = Promotions::over(store.clone()).with_clock(clock.clone());
        Self::new(store, promotions, Policies::over(store.clone()).with_clock(clock), project)
    }

    /// `store`, `promotions` and `policies` must all access the same objects.
    pub(super) fn new(
        store: &'a dyn PushStore,
        promotions: Reconciler<Promotions>,
        policies: Reconciler<Policies>,
        project: &'a str,
    ) -> Self {
        Self { store, promotions: promotions.into(), policies: policies.into(), project, template: TEMPLATE.into() }
    }

    /// Makes this client publish to the VectorTemplate `name` instead of the project's default template.
    ///
    /// Use this method for a stage that receives pushes directly, and therefore has its own template.
    #[must_use]
    pub fn to_template(self, name: &str) -> Self {
        Self { template: name.into(), ..self }
    }

    /// `konfidence init` names each Landscape as its Stage.
    pub(super) fn stage_name(&self, name: &str) -> StageName {
        StageName::new(self.project, name, name)
    }

    async fn flows(&self) -> Result<Vec<Arc<VectorPromotionConfig>>, StoreError> {
        Ok(self.store.list(&Query::<VectorPromotionConfig>::within(self.project)).await?.items)
    }

    /// Returns the rollout that is in progress in `stage`, unless there is none or that rollout is for `vector` itself.
    ///
    /// The pair contains the vector that is being rolled out, and whether the Stage's `Ready` condition has the reason
    /// `Activating`, which means that the vector is deployed and is being made the active one.
    pub async fn rollout_before(
        &self,
        stage: &RenderedStage,
        vector: &str,
    ) -> Result<Option<(String, bool)>, StoreError> {
        let key = Key::<Stage>::new(stage.landscape_namespace(), stage.name());
        let Some(stored) = self.store.get(&key).await? else { return Ok(None) };
        let ready = stored.condition(READY).filter(|it| it.observed_generation == stored.metadata.generation);
        let reason = ready.and_then(|ready| ready.reason.parse().ok());
        let other = &stored.spec.vector;
        let has_ended = other.is_empty()
            || active_vector(&stored) == other
            || reason == Some(StageReason::ActivationFailed)
            || is_rollback_stuck(&*stored, stored.conditions());
        Ok((!has_ended && other != vector).then(|| (other.clone(), reason == Some(StageReason::Activating))))
    }

    /// Checks whether the new vector described by `origin` contains an image or manifests that one of `stages` has
    /// rolled back. Returns one entry for each such stage.
    pub async fn rolled_back(
        &self,
        snapshot: &Snapshot,
        origin: &Origin,
        stages: &[RenderedStage],
    ) -> Result<Vec<RolledBack>, PushesError> {
        let origins = Origins::new([origin.clone()].into_iter().chain(snapshot.status.origins.clone()).collect());
        let mut all = Vec::new();
        for name in stages.iter().map(RenderedStage::name) {
            let stage = self.policies.stage(&self.stage_name(name)).await?;
            let image = origins.changes_in(&stage, &origin.vector).into_iter().find(|change| change.was_rolled_back);
            let files = origins.files_rolled_back(&stage, &origin.vector);
            let files = files.map(|push| (format!("files that it has rolled back from, {push}"), None));
            if let Some((change, image)) = image.map(|change| (change.to_string(), Some(change.name))).or(files) {
                all.push(RolledBack {
                    stage: name.into(),
                    change,
                    image,
                    needs_approval: self.needs_approval(name).await?,
                });
            }
        }
        Ok(all)
    }

    /// Returns whether every promotion to the stage `name` needs a person's approval, either because the stage's flows
    /// require approval or because one of its policies has an approval gate.
    pub async fn needs_approval(&self, name: &str) -> Result<bool, StoreError> {
        let flows = self.flows().await?;
        let policies = self.store.list(&Query::<StagePolicy>::within(self.project)).await?.items;
        let in_force = policies.iter().filter(|policy| !policy.spec.lifted && policy.spec.target.covers(name, name));
        Ok(flows.iter().filter(|flow| flow.spec.target.name == name).all(|flow| requires_approval(flow))
            || in_force.flat_map(|policy| &policy.spec.gates).any(|gate| gate.approvals.is_some()))
    }
}

/// Returns the vector that a Stage serves. Empty: none.
fn active_vector(stage: &Stage) -> &str {
    let active = stage.active();
    active.map_or("", |active| &active.vector)
}
