//! The actions that go through the public operations of promotion.

use std::fmt;

use konfidence_sdk_core::clock::ManualClock;
use konfidence_sdk_core::promotion::{Phase, PromotionStore, Promotions, Refusal};
use konfidence_sdk_core::store::Key;
use konfidence_types::{VectorPromotion, VectorPromotionConfig};

use super::{picked, promotions};
use crate::promotion::{Flows, UserAction};
use crate::{Cluster, Plug, UserOperation};

pub(crate) enum Operation {
    Approve(Key<VectorPromotion>),
    Reject(Key<VectorPromotion>, String),
    Retry(Key<VectorPromotion>),
    Promote(Key<VectorPromotionConfig>, String),
    Release(Key<VectorPromotionConfig>),
    Suspend(Key<VectorPromotionConfig>),
    Resume(Key<VectorPromotionConfig>),
}

impl Flows {
    pub(crate) fn choose_operation(
        &mut self,
        cluster: &Cluster,
        action: UserAction,
        flow: usize,
        pick: usize,
    ) -> Option<Operation> {
        let key = self.keys().into_iter().nth(flow)?;
        let one = |test| picked(&promotions(cluster, &key, test), pick).map(|it| Key::of(&**it));
        let has_not_started = |phase| matches!(phase, Phase::Waiting | Phase::Ready | Phase::Blocked);
        Some(match action {
            UserAction::Approve => Operation::Approve(one(|phase| phase == Phase::Waiting)?),
            UserAction::Reject => Operation::Reject(one(has_not_started)?, "stale bread".to_owned()),
            UserAction::Retry => Operation::Retry(one(Phase::is_terminal)?),
            UserAction::Promote => Operation::Promote(key, self.some_vector(pick)),
            UserAction::Release => Operation::Release(key),
            UserAction::Suspend if cluster.get(&key)?.json()["spec"]["suspend"] == true => Operation::Resume(key),
            UserAction::Suspend => Operation::Suspend(key),
            _ => return None,
        })
    }
}

impl Operation {
    /// Prepares the operation to be run request by request.
    pub(crate) fn on(self, cluster: &Cluster) -> UserOperation {
        let clock = cluster.clock().clone();
        UserOperation::new(self.to_string(), |store, user| async move {
            self.run(store, clock, user).await.map_err(|refusal| refusal.to_string())
        })
    }

    pub(crate) async fn run(
        self,
        store: impl PromotionStore + 'static,
        clock: ManualClock,
        by: &str,
    ) -> Result<(), Refusal> {
        let promotions = Promotions::over(store).with_clock(clock);
        match self {
            Self::Approve(key) => promotions.approve(&key, by).await.map(drop),
            Self::Reject(key, why) => promotions.reject(&key, by, &why).await.map(drop),
            Self::Retry(key) => promotions.retry(&key, by).await.map(drop),
            Self::Promote(key, vector) => promotions.promote(&key, &vector, by).await.map(drop),
            Self::Release(key) => promotions.release(&key, by).await.map(drop),
            Self::Suspend(key) => promotions.suspend(&key).await.map(drop),
            Self::Resume(key) => promotions.resume(&key).await.map(drop),
        }
    }
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Approve(key) => write!(f, "approve {key}"),
            Self::Reject(key, why) => write!(f, "reject {key}: {why}"),
            Self::Retry(key) => write!(f, "retry {key}"),
            Self::Promote(key, vector) => write!(f, "promote {vector} with {key}"),
            Self::Release(key) => write!(f, "release {key}"),
            Self::Suspend(key) => write!(f, "suspend {key}"),
            Self::Resume(key) => write!(f, "resume {key}"),
        }
    }
}
