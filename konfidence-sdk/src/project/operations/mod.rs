//! The course of a push and of a hotfix, which [`Project::push`] and [`Project::hotfix`] begin.
//!
//! | file | says |
//! |---|---|
//! | `request` | what a push is given, what it needs of its program, and what it returns |
//! | `push` `hotfix` | the course of each |
//! | `candidate` | how their vector is composed, pinned and stored |
//! | `turn` | how a push waits for others, replaces a rollout, and has a failed hook run again |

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
    /// Makes a new vector the project's latest, as `konfidence push` does.
    ///
    /// For a pushed application, it stores the vector. It waits for its turn where services push too, and keeps their images. If a
    /// hook of the same vector has failed in the first stage, that is tried once more.
    ///
    /// In a project that is released through git, `request.images` has components and their tags, and the controllers assemble the
    /// vector. A tag that the first stage has aborted is tried once more.
    ///
    /// # Errors
    /// [`ProjectError::Push`] with [`PushesError::Refused`] if it would bring back what a stage has rolled back from, or has to follow
    /// a vector that goes no further. All that can be refused is checked before the first write.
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

    /// Stores a vector of a pushed application for one `stage` alone, and promotes it through that stage's gates, as
    /// `konfidence push --hotfix` does. Through git, a hotfix is a commit of your own.
    ///
    /// # Errors
    /// [`ProjectError::Push`] with [`PushesError::Refused`] if the stage serves nothing, needs no approval, or has another vector on
    /// its way in.
    pub async fn hotfix(
        &self,
        stage: &str,
        request: &PushRequest,
        host: &impl PushHost,
    ) -> Result<PushReport, ProjectError> {
        Ok(Box::pin(self.entry(false).pushes().hotfix(stage, request, host)).await?.into())
    }
}

/// The operations of a pushed application. New programs use [`Project`], which also has the guards of git.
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
    /// Returns those of the project in this namespace. All three arguments before it have to be over the same objects.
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

    /// Approves the promotion `name`, and votes for it where a gate counts votes. It has to have the `reviewed` vector or version.
    ///
    /// # Errors
    /// Those of [`Releases::approve`]. The code is `HotfixAtStake` if the vector would end a hotfix that `comment` does not name,
    /// or is a hotfix of what the stage no longer serves.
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

    /// Pushes an application, as [`Project::push`] does.
    ///
    /// # Errors
    /// Those of that operation.
    pub async fn push(&self, request: &PushRequest, host: &impl PushHost) -> Result<Pushed, PushesError> {
        self.pushes.push(request, host).await
    }

    /// Releases a hotfix, as [`Project::hotfix`] does.
    ///
    /// # Errors
    /// Those of that operation.
    pub async fn hotfix(&self, name: &str, request: &PushRequest, host: &impl PushHost) -> Result<Pushed, PushesError> {
        self.pushes.hotfix(name, request, host).await
    }

    /// Takes a stage back to an earlier vector, and approves and overrides what `author` may. No hotfix holds that up.
    ///
    /// # Errors
    /// Those of [`Releases::roll_back_to`].
    pub async fn roll_back(
        &self,
        stage: &StageName,
        request: &RollbackRequest,
        author: &Author,
        reason: &str,
    ) -> Result<Endorsed, Box<dyn Classified>> {
        Box::pin(self.releases().roll_back_to(stage, request, author, reason)).await
    }

    /// Begins the aborted rollout of a stage again, or runs its failed hook again. The stage has to ask for `vector`.
    ///
    /// `accepted` is the hash of the findings that have stopped the vector, if `author` accepts them.
    ///
    /// # Errors
    /// Those of [`Reconciler::retry_rollout`] and [`Reconciler::retry_accepting`].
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

    /// Creates the next promotion of the vector of the ended promotion `name`, if its flow `is_unchanged`.
    ///
    /// # Errors
    /// Those of [`Reconciler::retry_as`].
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
