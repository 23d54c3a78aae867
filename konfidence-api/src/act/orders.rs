//! The operations behind the operations of pipelines.

use konfidence_sdk::kernel::{Fact, FactState};
use konfidence_sdk::store::{Key, ObjectStore, Query};
use konfidence_sdk::types::pipeline::{After, Approval, Decision, Mode, Order, Serving};
use konfidence_sdk_pipeline::{self as pipeline, Refusal, Subject, indexes};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use super::Done;
use super::perform::{Performed, Performer, done};
use crate::read::{order_tag, voter};

/// The fields of an Order that its form sets.
pub(crate) struct Stage {
    pub(crate) mode: Mode,
    pub(crate) after: Vec<After>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Edit {
    pub(crate) mode: Mode,
    /// It replaces the whole list.
    pub(crate) after: Vec<Upstream>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub(crate) struct Upstream {
    order: String,
    #[serde(default)]
    soak_seconds: i32,
}

impl From<Edit> for Stage {
    fn from(Edit { mode, after }: Edit) -> Self {
        Self { mode, after: after.into_iter().map(|it| After::new(it.order, it.soak_seconds)).collect() }
    }
}

impl Performer<'_> {
    fn order_is_unchanged(&self, order: &Order, serving: Option<&Serving>) -> bool {
        self.tag.is_none_or(|tag| tag == order_tag(order, serving))
    }

    /// Adds what happens next to a Preparation of `order`, by default its candidate.
    async fn with_queue(&self, done: Done<Value>, order: &str, preparation: Option<&str>) -> Done<Value> {
        let Some(store) = self.store.afterwards() else { return done };
        let order = Key::new(&*self.action.project, order);
        done.with(Box::pin(pipeline::outlook(&store, &order, preparation, self.call.now())).await)
    }

    pub(super) async fn create_order(&self, [name, product, environment]: &[String; 3], stage: &Stage) -> Performed {
        let key = Key::new(&*self.action.project, &**name);
        Ok(done(&pipeline::create_order(&self.store, &key, product, environment, stage.mode, &stage.after).await?))
    }

    pub(super) async fn edit_order(&self, stage: &Stage) -> Performed {
        let is_unchanged = |order: &Order, serving: Option<&Serving>| self.order_is_unchanged(order, serving);
        let (order, effects) =
            pipeline::edit_order(&self.store, &self.key(), stage.mode, &stage.after, &is_unchanged).await?;
        let edited = Done { repeated: effects.is_empty(), effects, ..done(&order) };
        let mut edited = self.with_queue(edited, &self.action.name, None).await;
        // The edit holds at once, whatever the next Preparation waits for.
        edited.effects.iter_mut().filter(|effect| effect.topic == "wait").for_each(|wait| wait.topic = "note");
        Ok(edited)
    }

    /// Promotes `preparation`, or with `None` the newest.
    pub(super) async fn promote_order(&self, preparation: Option<&str>) -> Performed {
        let is_unchanged = |it: &Subject<'_>| self.order_is_unchanged(it.order, Some(it.serving));
        let (key, user) = (self.key(), voter(self.call));
        let promoted = pipeline::promote(&self.store, &key, preparation, &user, self.call.now(), &is_unchanged).await?;
        Ok(self.with_queue(self.serving(!promoted.changed).await?, key.name(), Some(&promoted.preparation)).await)
    }

    pub(super) async fn withdraw(&self) -> Performed {
        let is_unchanged = |it: &Subject<'_>| self.order_is_unchanged(it.order, Some(it.serving));
        let (order, name) = (&self.action.name, pipeline::withdraw(&self.store, &self.key(), &is_unchanged).await?);
        let target = Fact::new("target", FactState::Note, format!("{name} is no longer queued for {order}"));
        let target = target.detail("id", format!("Order/{order} {name}"));
        Ok(self.serving(false).await?.with(Ok::<_, Refusal>(vec![target])))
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
                Ok(vote) => return Ok(self.with_queue(done(&vote), &vote.spec.order_name, Some(key.name())).await),
                Err(refusal) => refusal,
            };
        if matches!(refusal, Refusal::AlreadyVoted { .. }) && !self.store.is_dry() {
            let query = Query::<Approval>::within(key.namespace()).by(indexes::APPROVALS_BY_PREPARATION, key.name());
            let mut votes = self.store.list(&query).await?.items;
            votes.retain(|vote| vote.spec.approver.subject == user.name && vote.spec.decision == decision);
            if let Some(earlier) = votes.last() {
                let repeated = Done { repeated: true, ..done(earlier) };
                return Ok(self.with_queue(repeated, &earlier.spec.order_name, Some(key.name())).await);
            }
        }
        Err(refusal.into())
    }
}
