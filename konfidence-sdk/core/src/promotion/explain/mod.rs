//! Explanations of a config and of a promotion: what it waits for, and what happens next (P48).
//!
//! This module has no rules. It runs the decision and describes the result, in facts of these topics:
//!
//! ```text
//!   config           source, target and gate
//!     drift          whether a promotion is created for the source's vector, and why not
//!     promotion      one for each of the newest live promotions
//!       wait         one for each thing that it waits for
//!       place        its position in the queue
//!       supersedes   the promotions that its start ends
//!       next         its steps in the plan
//!     more           the number of live promotions that are not shown
//!     last           the newest terminal promotion
//!     check          one for each live check that the decision needed
//!     refused        the write that the API server refuses
//!     next           the plan, or the next wake-up
//! ```

mod drift;
mod phrases;
mod promotion;
mod waits;

use jiff::Timestamp;
use konfidence_types::{GoDuration, VectorPromotion};
use kube::core::ResourceExt;

use super::Promotions;
use super::decide::{Creation, Deciding};
use super::memory::Memory;
use super::objects::new_promotion::requires_approval;
use super::objects::source_gate::{describe_gates, soak};
use super::objects::state::Phase;
use super::snapshot::missing::Missing;
use super::snapshot::verify::Check;
use crate::kernel::{self, CheckResult, Explain, Fact, FactState, Facts, Plan, Reconciler, Seen};
use crate::list;
use crate::release::deployed;
use crate::release::eligibility::DEFAULT_WAIT;
use crate::store::{Key, ObjectRef, StoreError, Unreadable};

/// Maximum number of live promotions that are explained individually, besides the one that runs or starts next.
const MAX_SHOWN: usize = 10;

/// Remedy for a write that the API server refuses permanently.
const REMEDY: &str = "correct what the API server objects to; it is tried again after a delay of at most an hour, and at \
                      once when it changes";

impl Explain for Promotions {
    fn explain(facts: &Facts<'_, Self>, plan: &Plan<Self>) -> Fact {
        Explainer::with(facts, plan, |explainer| explainer.config())
    }
}

impl Reconciler<Promotions> {
    /// Explains what one promotion is waiting for and what happens to it next. This also works for a promotion left
    /// over from a deleted config. Returns `None` if the promotion does not exist, and writes nothing.
    ///
    /// # Errors
    /// Returns a [`StoreError`] if a read fails.
    pub async fn explain_promotion(&self, key: &Key<VectorPromotion>) -> Result<Option<Fact>, StoreError> {
        let Some(promotion) = self.store().get(key).await? else { return Ok(None) };
        let config = Key::new(key.namespace(), &promotion.spec.vector_promotion_config_name);
        kernel::dry_run(self.domain(), self.store(), self.clock(), &config, |facts, plan| {
            explain_promotion(facts, plan, key.name())
        })
        .await
    }
}

pub(super) fn explain_promotion(facts: &Facts<'_, Promotions>, plan: &Plan<Promotions>, name: &str) -> Option<Fact> {
    let promotion = facts.snapshot.promotions.iter().find(|promotion| promotion.name_any() == name)?;
    Some(Explainer::with(facts, plan, |explainer| {
        let holds_drift_up = matches!(
            &explainer.decided.creation,
            Creation::Rejected { promotion } | Creation::Held { promotion, .. } | Creation::Delayed { promotion, .. }
                if promotion == name
        );
        explainer.promotion(promotion).with(holds_drift_up.then(|| explainer.drift()))
    }))
}

/// A completed decision with its intermediate results.
struct Explainer<'a> {
    facts: Facts<'a, Promotions>,
    decided: Deciding<'a>,
}

impl Explainer<'_> {
    fn with(
        facts: &Facts<'_, Promotions>,
        plan: &Plan<Promotions>,
        describe: impl FnOnce(Explainer<'_>) -> Fact,
    ) -> Fact {
        // Only the controller remembers refused writes; other processes learn of them from `Ready` (P58).
        let recovered = Memory::from_ready(facts.snapshot, plan).filter(|_| facts.memory.refused.is_empty());
        let facts = Facts { memory: recovered.as_ref().unwrap_or(facts.memory), ..*facts };
        let unverified = |_| Deciding { creation: Creation::StaleView, ..Deciding::new(facts) };
        describe(Explainer { facts, decided: Deciding::run(facts).unwrap_or_else(unverified) })
    }

    fn config(&self) -> Fact {
        let (live, ended): (Vec<_>, Vec<_>) =
            self.decided.members.iter().rev().partition(|member| !member.viewed.is_terminal());
        let running = live.iter().position(|member| member.viewed == Phase::InProgress);
        let acting = running.or_else(|| live.iter().position(|member| member.as_viewed().may_start()));
        let shown = live.iter().enumerate().filter(|(place, _)| *place < MAX_SHOWN || Some(*place) == acting);
        let shown: Vec<_> = shown.map(|(_, member)| self.promotion(&member.stored)).collect();
        let more = (live.len() > shown.len()).then(|| {
            let text = format!("and {} more live promotions, {} in all", live.len() - shown.len(), live.len());
            Fact::new("more", FactState::Note, text)
        });
        let last = ended.first().map(|member| self.promotion(&member.stored));
        let last = last.map(|last| Fact { topic: "last", text: format!("last: {}", last.text), ..last });
        let checks = self.facts.checks.iter().map(|(check, result)| {
            let reason = if *result == CheckResult::Agrees { "Agrees" } else { "Differs" };
            Fact::new("check", FactState::Note, format!("first read live: {}", phrases::check(check))).reason(reason)
        });
        // A refused creation is reported as drift.
        let refused =
            self.decided.refusal.as_ref().filter(|_| !matches!(self.decided.creation, Creation::Refused { .. }));
        let refused =
            refused.map(|write| Fact::new("refused", FactState::Blocked, format!("refused: {write}; {REMEDY}")));
        let drift = self.drift();
        let flow = self.flow(drift.state).object(ObjectRef::named(self.facts.key)).detail("live", live.len());
        flow.with([drift]).with(shown).with(more).with(last).with(checks).with(refused).with([self.next()])
    }

    /// Describes source, target and gate.
    fn flow(&self, state: FactState) -> Fact {
        let Facts { key, snapshot, .. } = self.facts;
        let Some(config) = snapshot.config.found() else { return Fact::new("config", state, format!("config {key}")) };
        let (source, target) = (&config.spec.source, &config.spec.target);
        let source_vector = snapshot.source(source).map(|source| source.vector);
        let target_vector = snapshot.target_stage(target).map(|stage| stage.spec.vector.clone());
        let content = |vector: &Result<String, Missing>| match vector {
            Ok(vector) if vector.is_empty() => "no vector".to_owned(),
            Ok(vector) => format!("vector {vector}"),
            Err(missing) => missing.predicate().to_owned(),
        };
        let (from, to) = (content(&source_vector), content(&target_vector));
        let gate = describe_gates(config);
        let is_deployed = self.facts.snapshot.source_stage(source).ok().flatten().is_some_and(deployed::is_deployed);
        let default_wait =
            DEFAULT_WAIT.as_nanos().try_into().ok().and_then(GoDuration::from_nanos).filter(|_| is_deployed);
        Fact::new("config", state, format!("config {key} promotes from {source} ({from}) to {target} ({to}) {gate}"))
            .detail("source", source.to_string())
            .detail("sourceVector", source_vector.ok().filter(|vector| !vector.is_empty()))
            .detail("target", target.to_string())
            .detail("targetVector", target_vector.ok().filter(|vector| !vector.is_empty()))
            .detail("requiresApproval", requires_approval(config))
            .detail("soak", soak(&**config, source).ok().flatten().or(default_wait).map(|soak| soak.to_string()))
            .detail("suspended", config.spec.suspend == Some(true))
    }

    /// Describes the plan or, if it is empty, the next wake-up.
    fn next(&self) -> Fact {
        let plan = &self.decided.plan;
        let next = |state, text: &str| Fact::new("next", state, format!("next: {text}"));
        let acts = plan.steps.iter().map(|step| &step.action);
        let steps: Vec<_> = acts.map(|act| format!("{} {}", act.subject.name, phrases::action(act.kind))).collect();
        // `Timestamp::MAX` is the placeholder for the delay of a refused write, which `Ready` does not report.
        match plan.wake_up.filter(|at| *at < Timestamp::MAX) {
            _ if !steps.is_empty() => {
                next(FactState::Active, &list(&steps, "; ")).until(self.facts.now).detail("steps", steps)
            }
            Some(at) => next(FactState::Waiting, &format!("nothing before {at}, unless something changes")).until(at),
            None if self.decided.refusal.is_some() => {
                next(FactState::Waiting, "the refused write again, within the hour")
            }
            None if self
                .decided
                .members
                .iter()
                .any(|it| !it.viewed.is_terminal() && super::awaits_clearance(&it.stored)) =>
            {
                next(FactState::Waiting, "nothing, until the gates of the policies are open")
            }
            None => next(FactState::Done, "nothing, until something changes"),
        }
    }

    /// Returns the config, or else the first of its promotions, if it does not parse.
    fn unreadable(&self) -> Option<&Unreadable> {
        match &self.facts.snapshot.config {
            Seen::Unreadable(config) => Some(config),
            _ => self.facts.snapshot.unreadable.first(),
        }
    }

    /// Returns whether a live read found another config under this name than the view shows.
    fn owner_differs(&self) -> bool {
        self.facts.checks.get(&Check::Owner) == Some(&CheckResult::Differs)
    }
}
