//! Actions of users and of the garbage collector. The API permits all of them.

use futures::FutureExt;
use jiff::Timestamp;
use konfidence_sdk::store::Key;
use konfidence_sdk_core::promotion::{Phase, Promotions, controller_uid};
use konfidence_types::VectorPromotion;
use kube::core::ResourceExt;
use serde_json::json;

use crate::moment::{Kind, View};
use crate::scenario::{self, AUTO, Budget, Config, ELSEWHERE, HandMade, MANAGED, PROJECT, Quota, Scenario, StageKey};
use crate::server::Server;

/// One action. A `String` is the name of a promotion.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum UserAction {
    /// Gives a template the vector of that number.
    Publish(&'static str, u8),
    /// Writes the foreign vector of that number into a Stage.
    EditStage(StageKey, u8),
    DeleteStage(StageKey),
    RecreateStage(StageKey),
    Approve(String),
    CreatePromotion(HandMade),
    DeletePromotion(String),
    CollectGarbage(String),
    /// Sets `status.promotedStageRef` to a namespace and a name.
    EditReference(String, String, String),
    DeleteConfig(&'static str),
    RecreateConfig(Config),
    Suspend(&'static str),
    Resume(&'static str),
    DeleteLandscape,
    /// Creates the Landscape again, with another managed namespace.
    RecreateLandscape,
}

impl UserAction {
    /// Returns the quota that the action counts against. What restores the scenario is free.
    pub(crate) fn quota(&self) -> Option<Quota> {
        Some(match self {
            Self::Publish(..) => Quota::NewVectors,
            Self::EditStage(..) => Quota::StageEdits,
            Self::DeleteStage(_) => Quota::StageDeletions,
            Self::Approve(_) => Quota::Approvals,
            Self::CreatePromotion(_) => Quota::HandMade,
            Self::DeletePromotion(_) => Quota::PromotionDeletions,
            Self::EditReference(..) => Quota::ReferenceEdits,
            Self::DeleteConfig(_) => Quota::ConfigDeletions,
            Self::Suspend(_) => Quota::Suspensions,
            Self::DeleteLandscape => Quota::LandscapeDeletions,
            _ => return None,
        })
    }

    /// Performs the action. Returns `None` if the API refuses it.
    pub(crate) fn perform(&self, server: &Server, now: Timestamp) -> Option<()> {
        let live = server.view();
        let patch = |kind, key, merge| live.of(kind).get(key).map(|current| server.merge(kind, current, &merge));
        let delete = |kind, key| live.of(kind).get(key).map(|_| server.set(kind, key, None));
        let operations = || Promotions::over(server.clone()).with_clock(now);
        match self {
            Self::Publish(source, number) => {
                let status = json!({"status": {"latestVector": scenario::vector(source, *number)}});
                patch(Kind::Template, (PROJECT, *source), status)
            }
            Self::EditStage(stage, number) => {
                patch(Kind::Stage, *stage, json!({"spec": {"vector": scenario::vector("edited", *number)}}))
            }
            Self::DeleteStage(stage) => delete(Kind::Stage, *stage),
            Self::RecreateStage(stage) => server.insert(Kind::Stage, scenario::stage(*stage)),
            Self::Approve(name) => {
                operations().approve(&Key::new(PROJECT, name), "anna").now_or_never()?.ok().map(drop)
            }
            Self::CreatePromotion(it) => server.insert(Kind::Promotion, scenario::promotion(AUTO.name, it)),
            Self::DeletePromotion(name) | Self::CollectGarbage(name) => delete(Kind::Promotion, (PROJECT, name)),
            Self::EditReference(promotion, namespace, name) => {
                let status = json!({"status": {"promotedStageRef": {"namespace": namespace, "name": name}}});
                patch(Kind::Promotion, (PROJECT, promotion), status)
            }
            Self::DeleteConfig(name) => delete(Kind::Config, (PROJECT, name)),
            Self::RecreateConfig(config) => server.insert(Kind::Config, scenario::config(config)),
            Self::Suspend(name) => operations().suspend(&Key::new(PROJECT, *name)).now_or_never()?.ok().map(drop),
            Self::Resume(name) => operations().resume(&Key::new(PROJECT, *name)).now_or_never()?.ok().map(drop),
            Self::DeleteLandscape => delete(Kind::Landscape, (PROJECT, "eu")),
            Self::RecreateLandscape => server.insert(Kind::Landscape, scenario::landscape(MANAGED[1])),
        }
    }
}

impl Scenario {
    /// Returns the actions that `budget` allows on `live`.
    pub(crate) fn user_actions(&self, live: &View, budget: Budget) -> Vec<UserAction> {
        let spent = |quota| self.budget.left(quota) - budget.left(quota);
        let mut actions = vec![UserAction::Publish(AUTO.source, spent(Quota::NewVectors) + 2)];
        for stage in self.stages {
            actions.extend([UserAction::EditStage(*stage, spent(Quota::StageEdits)), UserAction::DeleteStage(*stage)]);
        }
        for promotion in self.own_promotions(live) {
            let (name, (namespace, stage)) = (promotion.name_any(), ELSEWHERE);
            actions.push(UserAction::DeletePromotion(name.clone()));
            match Phase::of_promotion(&promotion) {
                Phase::Waiting => actions.push(UserAction::Approve(name)),
                Phase::InProgress => actions.push(UserAction::EditReference(name, namespace.into(), stage.into())),
                _ => {}
            }
        }
        actions
            .extend(self.hand_made.get(usize::from(spent(Quota::HandMade))).copied().map(UserAction::CreatePromotion));
        for config in self.configs {
            actions.push(UserAction::DeleteConfig(config.name));
            actions.push(match live.config(config.name) {
                None => UserAction::RecreateConfig(*config),
                Some(stored) if stored.spec.suspend == Some(true) => UserAction::Resume(config.name),
                Some(_) => UserAction::Suspend(config.name),
            });
        }
        actions.push(UserAction::DeleteLandscape);
        actions.extend(self.repairs(live));
        actions.retain(|action| action.quota().is_none_or(|quota| budget.allows(quota)));
        actions
    }

    /// Returns the actions that collect garbage and restore deleted Stages and the Landscape.
    pub(crate) fn repairs(&self, live: &View) -> impl Iterator<Item = UserAction> {
        let orphans = live.promotions().filter(|promotion| is_orphan(live, promotion));
        let stages = self.stages.iter().copied().filter(|stage| live.of(Kind::Stage).get(*stage).is_none());
        orphans
            .map(|orphan| UserAction::CollectGarbage(orphan.name_any()))
            .chain(stages.map(UserAction::RecreateStage))
            .chain(live.managed_namespace().is_none().then_some(UserAction::RecreateLandscape))
    }
}

/// Returns whether the promotion's owner has been deleted.
pub(crate) fn is_orphan(live: &View, promotion: &VectorPromotion) -> bool {
    controller_uid(promotion).is_some_and(|owner| live.of(Kind::Config).by_uid(owner).is_none())
}
