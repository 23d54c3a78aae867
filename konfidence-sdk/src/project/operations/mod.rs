//! The entries for a program that acts for a user: approve, push, hotfix, roll back and retry (D290).
//!
//! Each has all its guards inside, and the command line and the API call the same ones.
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
pub use self::request::{Candidate, Notice, PushHost, PushOutcome, PushRequest, Pushed};
use super::pushes::{PushStore, Pushes, PushesError};
use super::{Endorsed, Releases};
use crate::kernel::{Classified, Reconciler, RefusalClass};
use crate::policy::{Policies, StageName};
use crate::promotion::{Promotions, RollbackRequest, Snapshot, is_version, split_vector};
use crate::store::{Key, StoreError};

/// What users do in one project.
///
/// ```
/// use konfidence_sdk::policy::Policies;
/// use konfidence_sdk::project::operations::Operations;
/// use konfidence_sdk::promotion::Promotions;
/// use konfidence_sdk::store::MemoryStore;
/// use konfidence_sdk::types::policy::Author;
///
/// let store = MemoryStore::new();
/// let shop = Operations::new(&store, Promotions::over(store.clone()), Policies::over(store.clone()), "shop");
/// let anna = Author::new("anna", Vec::new());
/// let approved = futures::executor::block_on(shop.approve("staging-to-prod-1", None, &anna, ""));
/// assert_eq!(approved.unwrap_err().code(), "PromotionNotFound");
/// ```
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
        // A version alone stands for the promotion's vector if that has it. The write still compares the whole.
        let stored = if reviewed.is_some_and(is_version) { self.pushes.store.get(&key).await? } else { None };
        let whole = stored.as_ref().map(|promotion| &*promotion.spec.vector);
        let whole = whole.filter(|vector| split_vector(vector).map(|(_, version)| version) == reviewed);
        match Box::pin(self.pushes.check_hotfixes(name, comment)).await {
            Ok(()) => Box::pin(self.releases().approve(&key, whole.or(reviewed), author, comment)).await,
            Err(PushesError::Store(error)) => Err(error.into()),
            Err(PushesError::Policy(refusal)) => Err(refusal.into()),
            Err(refusal) => Err(HotfixAtStake(refusal).into()),
        }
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
