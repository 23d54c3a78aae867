//! The operations behind the operations of pipelines.

use konfidence_sdk::store::{Key, ObjectStore, Query};
use konfidence_sdk::types::pipeline::{After, Approval, Decision, Mode, Order, Serving};
use konfidence_sdk_pipeline::{self as pipeline, Refusal, Subject, indexes};

use super::Done;
use super::perform::{Performed, Performer, done};
use crate::read::{order_tag, voter};

/// The fields of an Order that its form sets.
pub(crate) struct Stage {
    pub(crate) mode: Mode,
    pub(crate) after: Vec<After>,
}

impl Performer<'_> {
    fn order_is_unchanged(&self, order: &Order, serving: Option<&Serving>) -> bool {
        self.tag.is_none_or(|tag| tag == order_tag(order, serving))
    }

    pub(super) async fn create_order(&self, [name, product, environment]: &[String; 3], stage: &Stage) -> Performed {
        let key = Key::new(&*self.action.project, &**name);
        Ok(done(&pipeline::create_order(&self.store, &key, product, environment, stage.mode, &stage.after).await?))
    }

    pub(super) async fn edit_order(&self, stage: &Stage) -> Performed {
        let is_unchanged = |order: &Order, serving: Option<&Serving>| self.order_is_unchanged(order, serving);
        let (order, is_written) =
            pipeline::edit_order(&self.store, &self.key(), stage.mode, &stage.after, &is_unchanged).await?;
        Ok(Done { repeated: !is_written, ..done(&order) })
    }

    /// Promotes `preparation`, or with `None` the newest.
    pub(super) async fn promote_order(&self, preparation: Option<&str>) -> Performed {
        let is_unchanged = |it: &Subject<'_>| self.order_is_unchanged(it.order, Some(it.serving));
        let (key, user) = (self.key(), voter(self.call));
        let promoted = pipeline::promote(&self.store, &key, preparation, &user, self.call.now(), &is_unchanged).await?;
        self.serving(!promoted.changed).await
    }

    pub(super) async fn withdraw(&self) -> Performed {
        let is_unchanged = |it: &Subject<'_>| self.order_is_unchanged(it.order, Some(it.serving));
        pipeline::withdraw(&self.store, &self.key(), &is_unchanged).await?;
        self.serving(false).await
    }

    /// Returns the Serving after an operation that has read it as the user, and has waited for the cache.
    async fn serving(&self, repeated: bool) -> Performed {
        let serving = self.call.service.store.get(&self.key::<Serving>()).await?;
        Ok(Done { repeated, ..done(&serving.ok_or_else(|| Refusal::ServingNotFound { order: self.key() })?) })
    }

    pub(super) async fn vote(&self, decision: Decision, comment: &str) -> Performed {
        let (key, user): (Key<_>, _) = (self.key(), voter(self.call));
        let refusal =
            match pipeline::vote(&self.store, &key, &user, decision, comment, self.call.now(), &|_| true).await {
                Ok(approval) => return Ok(done(&approval)),
                Err(refusal) => refusal,
            };
        if matches!(refusal, Refusal::AlreadyVoted { .. }) && !self.store.is_dry() {
            let query = Query::<Approval>::within(key.namespace()).by(indexes::APPROVALS_BY_PREPARATION, key.name());
            let mut votes = self.store.list(&query).await?.items;
            votes.retain(|vote| vote.spec.approver.subject == user.name && vote.spec.decision == decision);
            if let Some(earlier) = votes.last() {
                return Ok(Done { repeated: true, ..done(earlier) });
            }
        }
        Err(refusal.into())
    }
}
