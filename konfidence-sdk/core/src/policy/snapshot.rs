//! A Stage and its policies as a decision sees them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::Timestamp;
use konfidence_types::cluster::{CLUSTER, CONNECTED, HELD};
use konfidence_types::delivery::{ActivationPhase, ActivationReason, VectorActivation};
use konfidence_types::extension::Extension;
use konfidence_types::policy::{Gate, PolicyTarget, Rollout, ServedIn, StagePolicy};
use konfidence_types::{
    Condition, GoDuration, SourceRef, Stage, SucceededReason, VectorPromotion, VectorPromotionConfig, condition,
    condition_type,
};
use kube::ResourceExt;
use serde::Deserialize;

use super::StageName;
use super::checks::Evidence;
use super::records::Records;
use crate::marks::apps::{ADOPTED, IN_GIT};
use crate::marks::holds::promoted_by;
use crate::marks::ledger::Ledger;
use crate::marks::{
    Abort, CLEARED, Cleared, MARK, Mark, Marked, Recall, is_active, vector_history, wanted_generation_of,
};
use crate::naming::fnv;
use crate::release::calendar::Calendar;
use crate::release::ids::vector_id;
use crate::store::{Listed, Unreadable};

/// Stage: for each policy, the names of the overrides that were given before its last change (G28).
pub(super) const OUTDATED: Extension<BTreeMap<String, Vec<String>>> = Extension::new("konfidence.cloud/outdated");
/// Policy: the user who has lifted it.
pub(super) const LIFTED_BY: Extension<String> = Extension::new("konfidence.cloud/lifted-by");
/// Stage: the vectors that it has served, newest first, each with the longest time that a gate asks for and it has reached.
pub(super) const SERVED: Extension<Vec<(String, GoDuration)>> = Extension::new("konfidence.cloud/served");
/// Stage: the vector that was active last. A restore keeps it, unlike the status (G46).
pub(super) const VERIFIED: Extension<String> = Extension::new("konfidence.cloud/verified");
/// Policy: a command has lifted it, and the controller deletes it when its marks are gone (G11).
pub(super) const DELETE_WHEN_LIFTED: Extension<bool> = Extension::new("konfidence.cloud/delete-when-lifted");

/// A policy, readable or not.
#[derive(Clone, Debug, Default)]
pub(super) struct Policy {
    pub(super) name: String,
    /// Its uid and generation.
    pub(super) version: String,
    pub(super) target: PolicyTarget,
    /// Of one that cannot be read, only the target.
    pub(super) object: Option<Arc<StagePolicy>>,
    pub(super) is_unreadable: bool,
    /// Why it closes its Stages as a whole.
    pub(super) mistake: Option<String>,
    pub(super) calendar: Calendar,
}

impl Policy {
    pub(super) fn of(policy: &Arc<StagePolicy>) -> Self {
        let version = format!("{}/{}", policy.uid().unwrap_or_default(), policy.metadata.generation.unwrap_or(1));
        Self {
            name: policy.name_any(),
            version,
            target: policy.spec.target.clone(),
            object: Some(policy.clone()),
            ..Self::default()
        }
    }

    pub(super) fn unreadable(policy: &Unreadable) -> Self {
        let target = &policy.raw["spec"]["target"];
        let target = PolicyTarget::new(
            target["landscape"].as_str().unwrap_or_default(),
            Vec::deserialize(&target["stages"]).unwrap_or_default(),
        );
        let mut readable = (*policy.raw).clone();
        readable["spec"] = serde_json::json!({"target": target});
        Self {
            name: policy.object.name.clone(),
            version: format!("{}/{}", policy.object.uid, policy.raw["metadata"]["generation"]),
            target,
            is_unreadable: true,
            object: StagePolicy::deserialize(readable).ok().map(Arc::new),
            mistake: Some(format!("it cannot be read ({}); correct it, or upgrade Konfidence", policy.message)),
            ..Self::default()
        }
    }

    pub(super) fn all(listed: &Listed<StagePolicy>) -> Vec<Self> {
        listed.items.iter().map(Self::of).chain(listed.unreadable.iter().map(Self::unreadable)).collect()
    }

    pub(super) fn is_lifted(&self) -> bool {
        self.object.as_ref().is_some_and(|policy| policy.spec.lifted)
    }

    pub(super) fn gates(&self) -> &[Gate] {
        self.object.as_ref().map_or(&[], |policy| &policy.spec.gates)
    }

    pub(super) fn upstream(&self) -> impl Iterator<Item = &ServedIn> + Send {
        self.gates().iter().flat_map(|gate| &gate.served_in).collect::<Vec<_>>().into_iter()
    }

    /// Returns the Stages that an entry of its `servedIn` stands for.
    pub(super) fn stages_of(&self, upstream: &ServedIn) -> PolicyTarget {
        let names = if upstream.name.is_empty() { self.target.stages.clone() } else { vec![upstream.name.clone()] };
        PolicyTarget::new(&upstream.landscape, names)
    }

    pub(super) fn rollout(&self) -> Option<&Rollout> {
        self.object.as_ref()?.spec.rollout.as_ref()
    }
}

/// All that is read for one Stage.
#[derive(Debug)]
pub(super) struct StageView {
    pub(super) name: StageName,
    pub(super) stage: Arc<Stage>,
    /// The policies that cover it.
    pub(super) policies: Vec<Policy>,
    /// The policies that covered it, and were deleted without being lifted.
    pub(super) missing: BTreeSet<String>,
    /// The policies of its mark that were lifted or moved, each with the user who did that if known.
    pub(super) lifted: BTreeMap<String, String>,
    /// The times that the gates of other Stages want it to serve a vector.
    pub(super) wanted_times: BTreeSet<GoDuration>,
    pub(super) records: Records,
    /// Newest first.
    pub(super) promotions: Vec<Arc<VectorPromotion>>,
    /// Those of the pending promotions, by name.
    pub(super) configs: BTreeMap<String, Arc<VectorPromotionConfig>>,
    /// The present vectors of their sources.
    pub(super) sources: BTreeMap<SourceRef, String>,
    /// Those sources and the Stages of the gates `servedIn`.
    pub(super) others: BTreeMap<StageName, Arc<Stage>>,
    /// That of the vector that it asks for, unless that is active.
    pub(super) activation: Option<Arc<VectorActivation>>,
    /// The host name of the stage, while it changes or has a watch.
    pub(super) host: Option<String>,
    /// What the agent of its cluster has stored meanwhile.
    pub(super) readings: Option<String>,
    pub(super) evidence: Evidence,
}

impl StageView {
    /// Returns the view of a Stage of which nothing else has been read.
    pub(super) fn alone(name: StageName, stage: Arc<Stage>) -> Self {
        Self {
            name,
            stage,
            policies: Vec::new(),
            missing: BTreeSet::new(),
            lifted: BTreeMap::new(),
            wanted_times: BTreeSet::new(),
            records: Records::default(),
            promotions: Vec::new(),
            configs: BTreeMap::new(),
            sources: BTreeMap::new(),
            others: BTreeMap::new(),
            activation: None,
            host: None,
            readings: None,
            evidence: Evidence::default(),
        }
    }

    /// Adds the activation of the vector that it asks for.
    pub(super) fn set_activation(&mut self, activation: Option<Arc<VectorActivation>>) {
        let status = activation.as_ref().and_then(|it| it.status.as_ref());
        (self.host, self.readings) = status.map(|it| (it.host.clone(), it.readings.clone())).unwrap_or_default();
        self.activation = activation.filter(|_| self.is_changing());
    }

    pub(super) fn is_remote(&self) -> bool {
        self.stage.has(&CLUSTER)
    }

    /// Returns whether the hub has a record of its own that `vector` has been active. Only an agent's report needs one (L26).
    pub(super) fn is_credible(&self, vector: &String) -> bool {
        !self.is_remote() || vector_history(&self.stage).contains(vector)
    }

    /// Returns since when its vectors can be observed without a break. `None`: its agent does not act now (L22), or
    /// a cluster of an app does not answer (V38).
    pub(super) fn observed_since(&self) -> Option<Timestamp> {
        if let Some(in_git) = self.stage.value(&IN_GIT) {
            return in_git.observed_since;
        }
        let conditions = self.stage.status.as_ref().map_or(&[][..], |status| &status.conditions);
        match condition(conditions, CONNECTED) {
            Some(it) => {
                (it.status == "True" && condition(conditions, HELD).is_none()).then_some(it.last_transition_time.0)
            }
            None => (!self.is_remote()).then_some(Timestamp::MIN),
        }
    }

    /// Returns the mark that the Stage should have. A rollout that has begun keeps it, also without a policy (G40).
    pub(super) fn mark(&self) -> Option<Mark> {
        let present = self.policies.iter().map(|policy| (policy.name.clone(), policy.version.clone()));
        let policies: BTreeMap<_, _> =
            present.chain(self.missing.iter().map(|name| (name.clone(), String::new()))).collect();
        let attempt = self.attempt();
        let is_under_way = attempt.is_some() || self.awaits_return();
        (!policies.is_empty() || is_under_way).then(|| Mark {
            digest: fnv(&serde_json::json!(policies).to_string(), 25),
            policies,
            rollout: is_under_way
                || self.rollout().is_some()
                || (self.is_doubtful() && self.stage.value(&MARK).is_some_and(|it| it.rollout)),
            keep_previous: self
                .policies
                .iter()
                .find_map(|policy| policy.rollout()?.keep_previous)
                .or_else(|| attempt?.rollout.keep_previous),
        })
    }

    /// Returns whether a policy is missing or wrong, so that it is unknown what it asks for.
    pub(super) fn is_doubtful(&self) -> bool {
        !self.missing.is_empty() || self.policies.iter().any(|policy| policy.mistake.is_some())
    }

    /// Returns a policy whose gates are unknown.
    pub(super) fn unknown_policy(&self) -> Option<&String> {
        self.missing.first().or_else(|| self.policies.iter().find(|it| it.is_unreadable).map(|it| &it.name))
    }

    /// Returns the policy whose rollout has steps or a watch.
    pub(super) fn rollout_policy(&self) -> Option<&Policy> {
        self.policies.iter().find(|it| it.rollout().is_some_and(|it| !it.steps.is_empty() || it.watch.is_some()))
    }

    pub(super) fn rollout(&self) -> Option<&Rollout> {
        self.rollout_policy()?.rollout()
    }

    /// Returns whether its watch has failed, and promotion has yet to take it back (G54).
    pub(super) fn awaits_return(&self) -> bool {
        Recall::of(&self.stage).is_some_and(|recall| recall.to.is_some())
    }

    pub(super) fn vector(&self) -> &str {
        &self.stage.spec.vector
    }

    pub(super) fn id(&self) -> String {
        vector_id(&self.name.name, self.vector(), wanted_generation_of(&self.stage))
    }

    pub(super) fn active_vector(&self) -> Option<&konfidence_types::delivery::ActiveVector> {
        self.stage.active()
    }

    /// Returns whether it has served a vector, also if the record of that is damaged.
    pub(super) fn has_served(&self) -> bool {
        self.stage.status.as_ref().is_some_and(|status| status.active.is_some())
    }

    /// Returns whether it asks for a vector that is not active.
    pub(super) fn is_changing(&self) -> bool {
        !self.vector().is_empty() && !is_active(&self.stage)
    }

    /// Returns whether it is released through git, and git has yet to get the vector that it asks for.
    pub(super) fn awaits_commit(&self) -> bool {
        self.is_changing()
            && !self.stage.has(&ADOPTED)
            && Ledger::of(&*self.stage).entries.first().is_some_and(|in_git| in_git.vector != self.vector())
    }

    /// Returns the promotion that has written the vector.
    pub(super) fn writer(&self) -> Option<&VectorPromotion> {
        let name = promoted_by(&*self.stage).rsplit('/').next();
        let writer = self.promotions.iter().find(|it| it.metadata.name.as_deref() == name);
        writer.map(|it| &**it).filter(|it| it.spec.vector == self.vector())
    }

    pub(super) fn abort(&self) -> Option<Abort> {
        Abort::of(&*self.stage, self.vector()).filter(|_| self.is_changing())
    }

    /// Returns whether the vector will not become active unless a user tries again.
    pub(super) fn has_failed(&self) -> bool {
        let failure =
            self.activation.as_ref().and_then(|it| it.phase()).filter(|(phase, _)| *phase == ActivationPhase::Failed);
        self.abort().is_some() || failure.is_some_and(|(_, it)| it.reason != ActivationReason::Aborted.as_str())
    }

    /// Returns the activation while it is in progress, and what it waits for.
    pub(super) fn candidate(&self) -> Option<(&VectorActivation, &Condition)> {
        let activation = self.activation.as_deref()?;
        activation
            .phase()
            .filter(|(phase, _)| *phase == ActivationPhase::InProgress)
            .map(|(_, wait)| (activation, wait))
    }

    /// Returns the promotion that wrote the vector.
    pub(super) fn cleared(&self) -> Option<Cleared> {
        self.stage.value(&CLEARED).filter(|cleared| cleared.vector == self.vector())
    }

    /// Returns what an override for the written vector is bound to.
    pub(super) fn written_attempt(&self) -> String {
        let own =
            || format!("{}/{}", self.stage.uid().unwrap_or_default(), self.stage.metadata.generation.unwrap_or(1));
        self.cleared().map_or_else(own, |cleared| cleared.promotion)
    }

    /// Returns the promotions that have not started, newest first.
    pub(super) fn pending(&self) -> Vec<&Arc<VectorPromotion>> {
        let is_pending = |it: &VectorPromotion| {
            outcome(it).is_none_or(|it| it == SucceededReason::PromotionTargetUnresolved.as_str())
        };
        self.promotions.iter().filter(|it| is_pending(it) && it.metadata.deletion_timestamp.is_none()).collect()
    }
}

pub(super) fn promotion_condition<'a>(promotion: &'a VectorPromotion, type_: &str) -> Option<&'a Condition> {
    condition(&promotion.status.as_ref()?.conditions, type_)
}

/// Returns the reason of a promotion's condition `Succeeded`.
pub(super) fn outcome(promotion: &VectorPromotion) -> Option<&str> {
    promotion_condition(promotion, condition_type::SUCCEEDED).map(|succeeded| &*succeeded.reason)
}
