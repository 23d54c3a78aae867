//! What a push does in its project: it takes its turn, publishes its vector, and follows that through the stages.
//!
//! Each operation makes one look or one conditional write, and leaves out the guards that belong before it.
//! [`Project`](super::Project) has the whole course of a push and of a hotfix.

mod following;
mod hotfixes;
mod publishing;
mod secrets;
mod wording;

use std::sync::Arc;

use konfidence_sdk_core::internal::marks::incidents::is_rollback_stuck;
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::DeliveredStage;
use konfidence_types::policy::StagePolicy;
use konfidence_types::pushes::{Origin, PushedTemplate};
use konfidence_types::{Conditions, StageReason, VectorPromotion, VectorPromotionConfig};

pub use self::following::{Follower, Standing};
pub use self::publishing::{Publication, Snapshot};
pub use self::secrets::SecretChange;
#[doc(hidden)]
pub use self::wording::Wording;
use crate::application::services::Origins;
use crate::application::setup::TEMPLATE;
use crate::application::{ApplicationError, PushError, RenderedStage};
use crate::kernel::{Classified, Reconciler, RefusalClass, domain_store};
use crate::policy::{self, Policies, StageName};
use crate::promotion::{self, Promotions, requires_approval};
use crate::store::{Key, Query, StoreError};

domain_store! {
    /// The kinds that a push reads, besides those of promotions and policies.
    pub trait PushStore: PushedTemplate, DeliveredStage, VectorPromotion, VectorPromotionConfig, StagePolicy
}

/// The pushes to one project.
#[derive(Clone)]
pub struct Pushes<'a> {
    pub(super) store: &'a dyn PushStore,
    pub(super) promotions: Arc<Reconciler<Promotions>>,
    pub(super) policies: Arc<Reconciler<Policies>>,
    pub(super) project: &'a str,
    pub(super) template: String,
}

/// Why an operation of a push was not done.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum PushesError {
    /// The project has no template of an application, or no flow from it.
    #[error("the project has no application")]
    NoApplication,
    /// The Stage with this key does not exist.
    #[error("Stage {0} was deleted")]
    StageDeleted(String),
    /// The rules forbid it. The text has the remedy.
    #[error("{0}")]
    Refused(String),
    /// A request has failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// An operation of policies was refused.
    #[error(transparent)]
    Policy(#[from] policy::Refusal),
    /// An operation of promotions was refused.
    #[error(transparent)]
    Promotion(#[from] promotion::Refusal),
    /// The request is wrong. The text has the remedy.
    #[error("{0}")]
    Invalid(String),
    /// An image does not exist.
    #[error("{0}")]
    NotFound(String),
    /// The turn of the push has not come in time.
    #[error("{0}")]
    TimedOut(String),
    /// The files make no vector.
    #[error(transparent)]
    Application(ApplicationError),
    /// A vector or an image was not read or stored.
    #[error(transparent)]
    Registry(PushError),
    /// An error of the program that runs the push.
    #[error(transparent)]
    Host(Box<dyn std::error::Error + Send + Sync>),
    /// Another error, between the words that say what it means for the push.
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

/// Something that a vector brings to a stage again, although that has rolled back from it (D157).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct RolledBack {
    /// The name of the stage.
    pub stage: String,
    /// The image or the files.
    pub change: String,
    /// The name of the image. `None`: it is the files.
    pub image: Option<String>,
    /// Whether a person approves the vector before it gets there.
    pub needs_approval: bool,
}

impl<'a> Pushes<'a> {
    /// Returns those to the project in this namespace. All three arguments before it have to be over the same objects.
    pub fn new(
        store: &'a dyn PushStore,
        promotions: Reconciler<Promotions>,
        policies: Reconciler<Policies>,
        project: &'a str,
    ) -> Self {
        Self { store, promotions: promotions.into(), policies: policies.into(), project, template: TEMPLATE.into() }
    }

    /// Returns those that publish to the template `name`, as for a stage that takes its own pushes.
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

    /// Returns the vector other than `vector` that is on its way into `stage`, and whether it is being activated (D108).
    pub async fn rollout_before(
        &self,
        stage: &RenderedStage,
        vector: &str,
    ) -> Result<Option<(String, bool)>, StoreError> {
        let key = Key::<DeliveredStage>::new(stage.landscape_namespace(), stage.name());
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

    /// Returns what the vector of `origin` would bring back to each of `stages`.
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

    /// Returns whether a flow, or a policy that is in force, has a person approve each vector for the stage `name`.
    pub async fn needs_approval(&self, name: &str) -> Result<bool, StoreError> {
        let flows = self.flows().await?;
        let policies = self.store.list(&Query::<StagePolicy>::within(self.project)).await?.items;
        let in_force = policies.iter().filter(|policy| !policy.spec.lifted && policy.spec.target.covers(name, name));
        Ok(flows.iter().filter(|flow| flow.spec.target.name == name).all(|flow| requires_approval(flow))
            || in_force.flat_map(|policy| &policy.spec.gates).any(|gate| gate.approvals.is_some()))
    }
}

/// Returns the vector that a Stage serves. Empty: none.
fn active_vector(stage: &DeliveredStage) -> &str {
    let active = stage.status.as_ref().and_then(|status| status.active.as_ref()?.get().ok());
    active.map_or("", |active| &active.vector)
}
