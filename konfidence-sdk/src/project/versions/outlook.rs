//! What happens next to a promotion, a flow or a Stage, if nothing else changes (G68, G69).
//!
//! An outlook only reads. After a rehearsed operation it is the dry run of that, and after the real one its result.
//! `effects` has the wording.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::marks::{MARK, Marked, ROLLBACK, is_active};
use konfidence_sdk_core::policy::{GateState, PromotionGates, StageGates, StageName};
use konfidence_sdk_core::promotion::{
    FlowSummary, Inbox, Phase, Refusal, Snapshot, conditions_of, gate_is_open, load, needs_approval,
};
use konfidence_types::policy::PolicyTarget;
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig};
use kube::ResourceExt;

use super::decisions::lacks_votes;
use super::effects::{Destination, closed_gates, closed_to_all, note, risks};
use super::internal::is_through_git;
use super::{LandscapeStage, StageState};
use crate::kernel::{Fact, FactState};
use crate::project::entry::Entry;
use crate::project::{Place, Project, ProjectError, ReleaseStore};
use crate::store::Key;

type Outlook = Result<Vec<Fact>, ProjectError>;

impl<S: ReleaseStore + Clone + 'static> Project<S> {
    /// Says what happens next to the promotion named `promotion`. Writes nothing.
    ///
    /// The first fact has the topic `target`, and names the Stage and the version. A `wait` follows for each thing that
    /// holds the promotion, or a `start` if nothing does. Facts of the topic `note` name what it supersedes, a newer
    /// version, and the hold that it begins or ends. A `warning` names a danger to data or a lost hotfix. The detail `id` identifies a fact, whatever its wording.
    ///
    /// # Errors
    /// [`ProjectError::Promotion`] if the promotion does not exist, and [`ProjectError::Store`] if a read fails.
    pub async fn outlook(&self, promotion: &str) -> Result<Vec<Fact>, ProjectError> {
        Box::pin(self.entry(false).outlook(promotion)).await
    }

    /// Returns a `start` for each release that nothing holds any more in the Stage `name` of `landscape`, or with `None`
    /// in all its Stages. A version that only waits for its source gets a `note`. Their warnings follow. Writes nothing.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if a read fails.
    pub async fn outlook_of_stages(&self, landscape: &str, name: Option<&str>) -> Result<Vec<Fact>, ProjectError> {
        let target = PolicyTarget::new(landscape, Vec::from_iter(name.map(str::to_owned)));
        Box::pin(self.entry(false).listing(name).outlook_of_stages(&target)).await
    }

    /// Does the same as [`outlook_of_stages`](Self::outlook_of_stages) for the apps of `team` in `landscape`.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if a read fails.
    pub async fn outlook_of_team(&self, landscape: &str, team: &str) -> Result<Vec<Fact>, ProjectError> {
        Box::pin(self.listing_entry().outlook_of_stages(&PolicyTarget::of_team(landscape, team))).await
    }

    /// Says what the config named `config` promotes next, as [`outlook`](Self::outlook) does. Writes nothing.
    ///
    /// # Errors
    /// [`ProjectError::Store`] if the config does not exist, or if a read fails.
    pub async fn outlook_of_flow(&self, config: &str) -> Result<Vec<Fact>, ProjectError> {
        Box::pin(self.entry(false).outlook_of_flow(config)).await
    }

    /// Says what happens next to the vector that the Stage at `place` asks for. Writes nothing.
    ///
    /// # Errors
    /// [`ProjectError::Policy`] if the Stage does not exist or cannot be read.
    pub async fn outlook_of_rollout(&self, place: Place<'_>) -> Result<Vec<Fact>, ProjectError> {
        let (stage, gates) = Box::pin(self.entry(false).stage_with_gates(place)).await?;
        let (to, vector) = (Destination::new(place, Some(&stage)), &stage.spec.vector);
        let mut facts = vec![to.rollout(vector)];
        facts.extend(closed_gates(gates_of_started(&gates, &stage, vector)));
        facts.extend(gates.rollout.iter().filter_map(|rollout| to.next_step(rollout)));
        facts.extend(risks(vector, place.landscape, &stage, None));
        Ok(facts)
    }

    /// Says what happens after [`retry_stage`](Self::retry_stage), while the Stage's status still has the failed attempt.
    ///
    /// # Errors
    /// Fails in the same cases as [`outlook_of_rollout`](Self::outlook_of_rollout).
    #[doc(hidden)]
    pub async fn outlook_of_retry(&self, place: Place<'_>) -> Result<Vec<Fact>, ProjectError> {
        let (stage, gates) = Box::pin(self.entry(false).stage_with_gates(place)).await?;
        // The Stage has left the failed vector, so the retry is a promotion (V98).
        if let Some(promotion) = gates.promotions.first().filter(|_| is_active(&stage)) {
            return self.outlook(&promotion.name).await;
        }
        let mut facts = vec![Destination::new(place, Some(&stage)).rollout(&stage.spec.vector)];
        facts.extend(closed_to_all(&gates));
        facts.push(note("again", "it begins again at its first step"));
        Ok(facts)
    }

    /// Returns the promotions to `place` that a closed gate holds, also those that have started and that git has yet to
    /// get. Rollbacks come first, then those that need no further approval, and otherwise the newest. Writes nothing.
    ///
    /// # Errors
    /// Fails in the same cases as [`gates`](Self::gates).
    pub async fn held(&self, place: Place<'_>) -> Result<Vec<PromotionGates>, ProjectError> {
        let (gates, mut held) = (self.gates(place).await?, Vec::new());
        for own in gates.promotions.into_iter().chain(gates.uncommitted.into_iter().rev()) {
            if own.gates.iter().all(GateState::passes) {
                continue;
            }
            let key = Key::<VectorPromotion>::new(&self.name, &own.name);
            // A release that has started may have lost its promotion.
            let promotion = if own.name.is_empty() { None } else { self.store.get(&key).await? };
            let is_rollback = promotion.as_ref().is_some_and(|promotion| promotion.has(&ROLLBACK));
            let lacks_approval = promotion.is_some_and(|it| !gate_is_open(conditions_of(&it), needs_approval(&it)));
            held.push(((!is_rollback, lacks_approval || lacks_votes(&own.gates)), own));
        }
        held.sort_by_key(|(rank, _)| *rank);
        Ok(held.into_iter().map(|(_, own)| own).collect())
    }
}

impl Entry<'_> {
    async fn stage_with_gates(&self, place: Place<'_>) -> Result<(Arc<Stage>, StageGates), ProjectError> {
        let (policies, name) = (self.policies(), place.in_project(self.project));
        Ok((policies.stage(&name).await?, Box::pin(policies.gates(&name)).await?))
    }

    async fn flow(&self, config: &str) -> Result<Snapshot, ProjectError> {
        Ok(Box::pin(load(&*self.store, &Inbox::default(), &Key::new(self.project, config))).await?)
    }

    async fn outlook(&self, name: &str) -> Outlook {
        let key = Key::<VectorPromotion>::new(self.project, name);
        let missing = || Refusal::PromotionNotFound { promotion: key.clone() };
        let promotion = self.store.get(&key).await?.ok_or_else(missing)?;
        let explanation = Box::pin(self.promotions().explain_promotion(&key)).await?.ok_or_else(missing)?;
        let mut flow = self.flow(&promotion.spec.vector_promotion_config_name).await?;
        let stage = flow.target_stage(&promotion.spec.target).ok().cloned();
        let to = Destination::new((&promotion.spec.target).into(), stage.as_deref());

        let mut waits = to.waits(&promotion, &explanation);
        let is_guarded = explanation.about("wait").any(|wait| wait.reason == "Policy");
        if let Some(stage) = stage.as_deref().filter(|stage| is_guarded || stage.has(&MARK)) {
            let gates = Box::pin(self.policies().gates(&StageName::target_of(&promotion))).await?;
            waits.extend(if Phase::of_promotion(&promotion).was_started() {
                closed_gates(gates_of_started(&gates, stage, &promotion.spec.vector))
            } else {
                closed_gates(gates.of_promotion(name))
            });
        }
        let start = waits.is_empty().then(|| to.start(&promotion.spec.vector));

        let names = explanation.about("supersedes").filter_map(|fact| fact.details.get("promotions")?.as_array());
        let names: Vec<_> = names.flatten().filter_map(|name| name.as_str()).collect();
        let superseded = flow.members().filter(|other| names.contains(&&*other.name_any())).collect();
        let (replaced, newer) =
            (to.supersedes(&promotion.spec.vector, superseded), to.newer(&promotion, flow.members()));
        // The hold that it ends is the one that the flow has without it.
        flow.promotions.retain(|other| other.name_any() != name);
        let hold = to.hold(&promotion, FlowSummary::of(&flow).and_then(|summary| summary.hold));
        let mut facts: Vec<_> = [to.target(&promotion)].into_iter().chain(waits).chain(start).collect();
        facts.extend([replaced, newer, hold].into_iter().flatten());
        if let Some(stage) =
            stage.as_ref().filter(|it| is_through_git(it) && !Phase::of_promotion(&promotion).is_terminal())
        {
            let (spec, mut source) = (&promotion.spec, None);
            if let Some(landscape) = &spec.source.landscape {
                source =
                    self.place(landscape, &spec.source.name).await?.stage.map(|it| LandscapeStage::new(landscape, it));
            }
            facts.extend(risks(&spec.vector, &spec.target.landscape, stage, source.as_ref()));
        }
        Ok(facts)
    }

    async fn outlook_of_stages(&self, target: &PolicyTarget) -> Outlook {
        let mut pending = BTreeMap::<_, Vec<_>>::new();
        for promotion in self.promotions_to(&target.landscape).await? {
            if !Phase::of_promotion(&promotion).is_terminal() {
                pending.entry(promotion.spec.target.name.clone()).or_default().push(promotion);
            }
        }
        let mut facts = Vec::new();
        for (own, stage) in self.policies().stages(self.project).await? {
            if !target.selects(&own.landscape, &stage) {
                continue;
            }
            let to = Destination::new((&own).into(), Some(&stage));
            let mut promotions = pending.remove(&own.name).unwrap_or_default();
            promotions.sort_by_key(|promotion| Reverse(promotion.spec.sequence));
            let start = Box::pin(self.first_to_start(&to, &promotions, &mut facts)).await?;
            if start.is_some() || is_active(&stage) || !stage.has(&MARK) {
                facts.extend(start);
                continue;
            }
            // A release that has started is held again before its commit, and before its first traffic.
            let (gates, vector) = (Box::pin(self.policies().gates(&own)).await?, &stage.spec.vector);
            let state = StageState::of(&stage);
            let has_no_users = match &gates.rollout {
                Some(rollout) => rollout.traffic == 0 && rollout.failure.is_none(),
                None => !is_through_git(&stage) && state.is_unsettled() && !state.has_failed(),
            };
            let is_on_its_way = has_no_users || gates.uncommitted.iter().any(|release| release.vector == *vector);
            if is_on_its_way && gates_of_started(&gates, &stage, vector).all(GateState::passes) {
                facts.push(to.start(vector));
                facts.extend(risks(vector, &own.landscape, &stage, None).into_iter().map(|risk| to.naming(risk)));
            }
        }
        facts.sort_by_key(|fact| fact.topic != "start");
        Ok(facts)
    }

    /// Returns the `start` of the first of `promotions` that waits for nothing. Those before it that only wait for their
    /// source are added to `notes`, and so are the warnings of both.
    async fn first_to_start(
        &self,
        to: &Destination<'_>,
        promotions: &[Arc<VectorPromotion>],
        notes: &mut Vec<Fact>,
    ) -> Result<Option<Fact>, ProjectError> {
        for promotion in promotions {
            let facts = Box::pin(self.outlook(&promotion.name_any())).await?;
            let warnings = facts.iter().filter(|fact| fact.topic == "warning").map(|fact| to.naming(fact.clone()));
            if let Some(start) = facts.iter().find(|fact| fact.topic == "start") {
                notes.extend(warnings);
                return Ok(Some(start.clone()));
            }
            let mut waits = facts.iter().filter(|fact| fact.topic == "wait");
            if waits.all(|wait| matches!(wait.reason, "SourceNotActive" | "Soaking")) {
                notes.push(to.after_source(promotion));
                notes.extend(warnings);
            }
        }
        Ok(None)
    }

    async fn outlook_of_flow(&self, name: &str) -> Outlook {
        let key = Key::<VectorPromotionConfig>::new(self.project, name);
        let config = crate::project::existing(&self.store, &key).await?;
        let (explanation, flow) = (Box::pin(self.promotions().explain(&key)).await?, self.flow(name).await?);
        let stage = flow.target_stage(&config.spec.target).ok();
        let to = Destination::new((&config.spec.target).into(), stage.map(|stage| &**stage));
        let drift = explanation.about("drift").next();
        let created = drift.filter(|drift| drift.reason == "Create").and_then(|it| it.details.get("vector")?.as_str());
        let follows = to.follows(&config.spec.source, drift.is_some_and(|drift| drift.reason == "Held"));

        let mut newest = None;
        for candidate in FlowSummary::of(&flow).map(|summary| summary.candidates).unwrap_or_default() {
            let mut facts = Box::pin(self.outlook(&candidate.name_any())).await?;
            if facts.iter().any(|fact| fact.state == FactState::Active) {
                facts.extend(created.map(|vector| to.offered(vector)));
                facts.push(follows);
                return Ok(facts);
            }
            newest.get_or_insert(facts);
        }
        let mut facts = created.map(|vector| to.creation(&config, vector)).or(newest).unwrap_or_default();
        if created.is_some() && stage.is_some_and(|stage| stage.has(&MARK)) {
            let (_, gates) = Box::pin(self.stage_with_gates((&config.spec.target).into())).await?;
            facts.splice(1..1, closed_to_all(&gates));
        }
        facts.push(follows);
        Ok(facts)
    }
}

/// Returns the gates that `vector` still meets after its promotion has started.
fn gates_of_started<'a>(
    gates: &'a StageGates,
    stage: &Stage,
    vector: &'a str,
) -> impl Iterator<Item = &'a GateState> + use<'a> {
    let uncommitted = gates.uncommitted.iter().find(|release| release.vector == vector);
    let before_traffic = if stage.spec.vector == vector { &*gates.holding_traffic } else { &[] };
    uncommitted.map_or(before_traffic, |release| &release.gates).iter()
}
