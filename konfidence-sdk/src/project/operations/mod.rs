//! The implementation of [`Project::push`] and [`Project::hotfix`], with their request and result types.
//!
//! | source file | contents |
//! |---|---|
//! | `request` | the options and results of a push, and the trait that the calling program implements |
//! | `push` `hotfix` | the steps of a push and the steps of a hotfix |
//! | `candidate` | building the vector, pinning its images to digests, and uploading it to the registry |
//! | `turn` | waiting for concurrent pushes, aborting a rollout for `--replace`, and rerunning a failed hook |

mod candidate;
mod hotfix;
mod push;
mod request;
mod turn;

use std::sync::Arc;

use konfidence_types::policy::Author;
use konfidence_types::{Stage, VectorPromotion};

#[doc(hidden)]
pub use self::candidate::digests_of;
pub use self::request::{Candidate, Notice, PushHost, PushOutcome, PushReport, PushRequest, Pushed};
use super::entry::whole;
use super::pushes::{PushStore, Pushes, PushesError};
use super::{Endorsed, Project, ProjectError, ReleaseStore, Releases};
use crate::kernel::{Classified, Reconciler, RefusalClass};
use crate::policy::{Policies, StageName};
use crate::promotion::{Promotions, RollbackRequest, Snapshot};
use crate::store::{Key, StoreError};

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Publishes a new vector as the project's latest vector, as `konfidence push` does.
    ///
    /// For a pushed application, this method uploads the vector to the registry. If the CI jobs of individual services
    /// also push images to the project, the method queues behind their pushes and keeps the images that they have
    /// pushed. If the same vector was pushed before and one of its hooks failed in the first stage, the hook runs once
    /// more.
    ///
    /// For a project that is released through git, `request.images` lists component names with their new tags, and the
    /// controllers assemble the vector. Pushing a tag whose rollout was aborted in the first stage retries that tag.
    ///
    /// # Errors
    /// [`ProjectError::Push`] with [`PushesError::Refused`] if the push would release something again that a stage has
    /// rolled back, or if the push is queued behind a vector that is stuck in the first stage. All checks that can
    /// refuse the push run before the first write.
    pub async fn push(&self, request: &PushRequest, host: &impl PushHost) -> Result<PushReport, ProjectError> {
        let entry = self.entry(false);
        if request.files.is_none() && entry.is_through_git().await? {
            #[cfg(feature = "git")]
            return Ok(Box::pin(entry.name_versions(request, host)).await?);
            #[cfg(not(feature = "git"))]
            return Err(ProjectError::FeatureMissing { stage: format!("{}/*", self.name), feature: "git" });
        }
        Ok(Box::pin(entry.pushes().push(request, host)).await?.into())
    }

    /// Releases a hotfix of a pushed application directly to `stage`, as `konfidence push --hotfix` does.
    ///
    /// The method uploads a vector that is meant for this stage only, and creates a promotion that must pass the
    /// stage's gates. In a project that is released through git, commit the hotfix to the repository yourself instead.
    ///
    /// # Errors
    /// [`ProjectError::Push`] with [`PushesError::Refused`] if the stage has no active vector or is rolling out another
    /// vector. The same error is returned if the stage does not require approvals, because the next automatic promotion
    /// would then undo the hotfix unnoticed.
    pub async fn hotfix(
        &self,
        stage: &str,
        request: &PushRequest,
        host: &impl PushHost,
    ) -> Result<PushReport, ProjectError> {
        Ok(Box::pin(self.entry(false).pushes().hotfix(stage, request, host)).await?.into())
    }
}

/// The user operations for a pushed application, such as push, approve and roll back.
///
/// Use [`Project`] in new code. It offers the same operations, and also runs the safety checks for stages that are
/// released through git.
pub struct Operations<'a> {
    pushes: Pushes<'a>,
}

/// The refusal of an approval that would lose a hotfix.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
struct HotfixAtStake(PushesError);

impl Classified for HotfixAtStake {
    fn class(&self) -> RefusalClass {
        RefusalClass::Refused
    }

    fn code(&self) -> &'static str {
        "HotfixAtStake"
    }

    fn store_error(&self) -> Option<&StoreError> {
        None
    }
}

impl<'a> Operations<'a> {
    /// Creates the operations for `project`. `store`, `promotions` and `policies` must all access the same cluster or
    /// in-memory store.
    pub fn new(
        store: &'a dyn PushStore,
        promotions: Reconciler<Promotions>,
        policies: Reconciler<Policies>,
        project: &'a str,
    ) -> Self {
        Self { pushes: Pushes::new(store, promotions, policies, project) }
    }

    fn releases(&self) -> Releases<'_> {
        Releases::new(&self.pushes.promotions, &self.pushes.policies)
    }

    /// Approves the promotion `name`. If a gate counts votes, the approval also counts as the vote of `author`.
    ///
    /// If `reviewed` is given, the promotion must be for that vector or version.
    ///
    /// # Errors
    /// Fails in the same cases as [`Releases::approve`]. Also fails, with the error code `HotfixAtStake`, if the
    /// promotion would undo a hotfix that `comment` does not mention, or if the promotion is a hotfix built on a vector
    /// that the stage no longer runs.
    pub async fn approve(
        &self,
        name: &str,
        reviewed: Option<&str>,
        author: &Author,
        comment: &str,
    ) -> Result<Endorsed, Box<dyn Classified>> {
        let key = Key::<VectorPromotion>::new(self.pushes.project, name);
        let stored = if reviewed.is_some() { self.pushes.store.get(&key).await? } else { None };
        match Box::pin(self.pushes.check_hotfixes(name, comment)).await {
            Ok(()) => {
                Box::pin(self.releases().approve(&key, whole(stored.as_deref(), reviewed), author, comment)).await
            }
            Err(PushesError::Store(error)) => Err(error.into()),
            Err(PushesError::Policy(refusal)) => Err(refusal.into()),
            Err(refusal) => Err(HotfixAtStake(refusal).into()),
        }
    }

    /// Publishes a new vector of a pushed application, as [`Project::push`] does.
    ///
    /// # Errors
    /// Fails in the same cases as [`Project::push`].
    pub async fn push(&self, request: &PushRequest, host: &impl PushHost) -> Result<Pushed, PushesError> {
        self.pushes.push(request, host).await
    }

    /// Releases a hotfix directly to the stage `name`, as [`Project::hotfix`] does.
    ///
    /// # Errors
    /// Fails in the same cases as [`Project::hotfix`].
    pub async fn hotfix(&self, name: &str, request: &PushRequest, host: &impl PushHost) -> Result<Pushed, PushesError> {
        self.pushes.hotfix(name, request, host).await
    }

    /// Rolls `stage` back by creating a promotion of an earlier vector.
    ///
    /// The method also approves that promotion and overrides its closed gates, as far as `author` has permission to. A
    /// rollback is allowed even if it undoes a hotfix.
    ///
    /// # Errors
    /// Fails in the same cases as [`Releases::roll_back_to`].
    pub async fn roll_back(
        &self,
        stage: &StageName,
        request: &RollbackRequest,
        author: &Author,
        reason: &str,
    ) -> Result<Endorsed, Box<dyn Classified>> {
        Box::pin(self.releases().roll_back_to(stage, request, author, reason)).await
    }

    /// Restarts a stage's aborted rollout, or reruns the stage's failed hook (a Job that runs as part of a release).
    ///
    /// If `vector` is given, the Stage's `spec.vector` must be that vector. If an impact analysis (the report of what a
    /// deployment would break) has stopped the rollout, pass the hash of its findings as `accepted` to accept the
    /// findings in the name of `author`.
    ///
    /// # Errors
    /// Fails in the same cases as [`Reconciler::retry_rollout`] and [`Reconciler::retry_accepting`].
    pub async fn retry(
        &self,
        stage: &StageName,
        vector: Option<&str>,
        accepted: Option<&str>,
        author: &Author,
    ) -> Result<Arc<Stage>, Box<dyn Classified>> {
        let policies = &self.pushes.policies;
        Ok(match accepted {
            Some(hash) => policies.retry_accepting(stage, vector, hash, &author.name).await?,
            None => policies.retry_rollout(stage, vector, &author.name).await?,
        })
    }

    /// Retries the unsuccessful promotion `name`, by creating a new promotion of the same vector.
    ///
    /// The callback `is_unchanged` receives the current state of the promotion's flow. If the callback returns `false`,
    /// the retry is refused.
    ///
    /// # Errors
    /// Fails in the same cases as [`Reconciler::retry_as`].
    pub async fn retry_promotion(
        &self,
        name: &str,
        author: &Author,
        is_unchanged: &(dyn Fn(&Snapshot) -> bool + Sync),
    ) -> Result<Arc<VectorPromotion>, Box<dyn Classified>> {
        let key = Key::new(self.pushes.project, name);
        Ok(self.pushes.promotions.retry_as(&key, &author.name, Some(""), is_unchanged).await?)
    }
}
