//! Scripted worlds: the caller chooses who does what and when, and reads the results.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::FutureExt;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::event::Severity;
use konfidence_sdk_core::promotion::{Phase, Promotions, Refusal, conditions_of, controller_uid};
use konfidence_sdk_core::store::engine::{ChangeType, Document};
use konfidence_sdk_core::store::{Key, MemoryStore, Object};
use konfidence_types::{
    Condition, Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate, condition, condition_type,
};
use serde_json::{Value, json};

use super::actors::{Operation, waiting};
use super::{Flows, Timeline};
use crate::kernel::random::Random;
use crate::kernel::scheduler::propose;
use crate::{Author, FaultProfile, Scenario, SimStep, Violation, World};

/// The name of the controllers in timelines.
const KONFIDENCE: &str = "konfidence";

/// The reason why a script stopped.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ScriptError {
    /// An operation was refused and wrote nothing.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// A statement of the specification does not hold.
    #[error(transparent)]
    Violated(#[from] Violation),
    /// The source that was to get a vector does not exist.
    #[error("{0} does not exist: name a source of one of the scenario's configs")]
    NoSource(String),
}

/// A world that is driven by calls: sources get vectors, users decide, time passes, and the controllers come to rest
/// after each call. Every write is checked as in random worlds.
///
/// Each operation of the SDK has a method. Other edits and single faults go through the [`world`](Self::world), random
/// faults through [`disturb`](Self::disturb).
///
/// ```
/// # mod konfidence_sdk { pub(crate) use {konfidence_sdk_core::*, konfidence_sdk_sim as sim, konfidence_types as types}; }
/// use konfidence_sdk::sim::Scenario;
/// use konfidence_sdk::sim::promotion::Script;
/// use konfidence_sdk::store::Key;
/// use konfidence_sdk::types::{SourceRef, Stage, TargetRef, VectorPromotionConfig, VectorPromotionConfigSpec};
///
/// let config = |name: &str, source, target| {
///     let mut config = VectorPromotionConfig::new(name, VectorPromotionConfigSpec::new(source, target));
///     config.metadata.namespace = Some("bakery".into());
///     config
/// };
/// let flow = Scenario::of("two stages", vec![
///     config("menu-to-dev", SourceRef::template("menu"), TargetRef::stage("eu", "dev")),
///     // A Stage as the source: a user has to approve.
///     config("dev-to-prod", SourceRef::stage("eu", "dev"), TargetRef::stage("eu", "prod")),
/// ]);
/// let mut script = Script::new(&flow);
/// script.publish("the oven", &Key::new("bakery", "menu"), "bakery//menu:winter")?;
/// script.wait("90m".parse()?)?;
///
/// let to_prod = Key::new("bakery", "dev-to-prod");
/// let waiting = script.waiting(&to_prod);
/// script.approve("the head baker", &Key::of(&*waiting[0]))?;
/// let prod = Key::<Stage>::new("bakery-eu", "prod");
/// assert_eq!(script.vector(&prod).as_deref(), Some("bakery//menu:winter"));
/// println!("{}", script.timeline());
/// # assert!(script.timeline().to_string().contains("waits for approval"));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug)]
pub struct Script {
    world: World<Flows>,
    timeline: Timeline,
    /// The revision up to which the history is in the timeline.
    recorded: u64,
    /// What each flow was last reported to wait for.
    waits: BTreeMap<Key<VectorPromotionConfig>, String>,
}

impl Script {
    /// Creates the world of `scenario`. Its actions are not used, its faults only by [`disturb`](Self::disturb).
    pub fn new(scenario: &Scenario<Flows>) -> Self {
        let mut world = World::new(scenario);
        world.record_trace();
        Self { world, timeline: Timeline::default(), recorded: 0, waits: BTreeMap::new() }
    }

    /// Gives a template a vector, as an assembly does.
    ///
    /// # Errors
    /// [`ScriptError::NoSource`] when there is no such template.
    pub fn publish(&mut self, by: &str, template: &Key<VectorTemplate>, vector: &str) -> Result<(), ScriptError> {
        let what = format!("publishes {vector} by template {}", template.name());
        self.patch(by, what, template, &json!({"status": {"latestVector": vector}}))
    }

    /// Writes a vector to a Stage by hand.
    ///
    /// # Errors
    /// [`ScriptError::NoSource`] when there is no such Stage.
    pub fn write(&mut self, by: &str, stage: &Key<Stage>, vector: &str) -> Result<(), ScriptError> {
        self.patch(by, format!("writes {vector} to Stage {stage} by hand"), stage, &json!({"spec": {"vector": vector}}))
    }

    fn patch<K: Object>(&mut self, by: &str, what: String, key: &Key<K>, merge: &Value) -> Result<(), ScriptError> {
        self.world.cluster().get(key).ok_or_else(|| ScriptError::NoSource(format!("{} {key}", K::kind(&()))))?;
        self.timeline.note(self.now(), by, what);
        self.world.edit(Author::User, |_, cluster| cluster.patch(key, merge))?;
        self.rest()
    }

    /// Approves a promotion as the user `by`.
    pub fn approve(&mut self, by: &str, promotion: &Key<VectorPromotion>) -> Result<(), ScriptError> {
        self.operate(by, Operation::Approve(promotion.clone()))
    }

    /// Rejects a promotion as the user `by`.
    pub fn reject(&mut self, by: &str, promotion: &Key<VectorPromotion>, reason: &str) -> Result<(), ScriptError> {
        self.operate(by, Operation::Reject(promotion.clone(), reason.to_owned()))
    }

    /// Tries a promotion again as the user `by`.
    pub fn retry(&mut self, by: &str, promotion: &Key<VectorPromotion>) -> Result<(), ScriptError> {
        self.operate(by, Operation::Retry(promotion.clone()))
    }

    /// Promotes a vector by hand as the user `by`.
    pub fn promote(&mut self, by: &str, config: &Key<VectorPromotionConfig>, vector: &str) -> Result<(), ScriptError> {
        self.operate(by, Operation::Promote(config.clone(), vector.to_owned()))
    }

    /// Ends a hold as the user `by`.
    pub fn release(&mut self, by: &str, config: &Key<VectorPromotionConfig>) -> Result<(), ScriptError> {
        self.operate(by, Operation::Release(config.clone()))
    }

    /// Suspends a config as the user `by`.
    pub fn suspend(&mut self, by: &str, config: &Key<VectorPromotionConfig>) -> Result<(), ScriptError> {
        self.operate(by, Operation::Suspend(config.clone()))
    }

    /// Resumes a config as the user `by`.
    pub fn resume(&mut self, by: &str, config: &Key<VectorPromotionConfig>) -> Result<(), ScriptError> {
        self.operate(by, Operation::Resume(config.clone()))
    }

    fn operate(&mut self, by: &str, operation: Operation) -> Result<(), ScriptError> {
        self.timeline.note(self.now(), by, operation.to_string());
        let running = operation.run(self.store().clone(), self.world.cluster().clock().clone(), by);
        // The store in memory answers at once.
        let answer = self.world.edit(Author::Operation, |_, _| running.now_or_never())?.unwrap_or(Ok(()));
        if let Err(refusal) = &answer {
            self.timeline.note(self.now(), by, format!("is refused: {refusal}"));
        }
        self.rest()?;
        Ok(answer?)
    }

    /// Lets time pass; wake-ups in between happen when they are due.
    pub fn wait(&mut self, time: SignedDuration) -> Result<(), ScriptError> {
        self.wait_until(self.now().saturating_add(time).unwrap_or(Timestamp::MAX))
    }

    /// Lets time pass until `until`, if that is in the future.
    pub fn wait_until(&mut self, until: Timestamp) -> Result<(), ScriptError> {
        loop {
            self.rest()?;
            let left = until.duration_since(self.now());
            if self.world.wait(self.world.next_wake_up(false).map_or(left, |due| due.min(left))).is_none() {
                return Ok(());
            }
        }
    }

    /// Lets the controllers come to rest without moving the clock.
    pub fn rest(&mut self) -> Result<(), ScriptError> {
        self.world.come_to_rest()?;
        self.collect();
        Ok(())
    }

    /// Takes `steps` random steps with the faults of the scenario. No time passes and no user acts.
    pub fn disturb(&mut self, seed: u64, steps: usize) -> Result<(), ScriptError> {
        let faults = FaultProfile { time: 0, act: 0, ..self.world.scenario().faults };
        let mut random = Random::new(seed);
        for _ in 0..steps {
            self.world.step(&propose(&self.world, &faults, &mut random))?;
        }
        for controller in 0..self.world.scenario().controllers {
            self.world.step(&SimStep::Continue { controller })?;
        }
        // Only a resync recovers a lost event.
        if self.world.scenario().resyncs {
            self.world.resync();
        }
        Ok(())
    }

    /// Returns the time of the world.
    pub fn now(&self) -> Timestamp {
        self.world.now()
    }

    /// Returns the promotions of a config that wait for approval, newest first.
    pub fn waiting(&self, config: &Key<VectorPromotionConfig>) -> Vec<Arc<VectorPromotion>> {
        waiting(self.world.cluster(), config)
    }

    /// Returns the vector of a Stage; `None` if the Stage does not exist.
    pub fn vector(&self, stage: &Key<Stage>) -> Option<String> {
        let stored = self.store().collection::<Stage>().get(stage.namespace(), stage.name())?;
        stored.parse::<Stage>().ok().map(|stage| stage.spec.vector.clone())
    }

    /// Returns what has happened so far.
    pub fn timeline(&self) -> &Timeline {
        &self.timeline
    }

    /// Returns the linearizable store.
    pub fn store(&self) -> &MemoryStore {
        self.world.store()
    }

    /// Returns the world, for single steps and edits. Its trace is recorded.
    pub fn world(&mut self) -> &mut World<Flows> {
        &mut self.world
    }

    /// Stops the faults, gives the awaited approvals, and checks liveness and the audit rules.
    pub fn settle(&mut self) -> Result<(), ScriptError> {
        let healthy = self.world.scenario().controllers;
        self.world.step(&SimStep::Settle { healthy })?;
        Ok(())
    }

    fn record_promotions(&mut self, now: Timestamp) {
        let past = self.store().collection::<VectorPromotion>().events_after(self.recorded).unwrap_or_default();
        self.recorded = self.store().engine().revision();
        let read = |document: &Document| document.parse::<VectorPromotion>().ok();
        for (at, event) in past.iter().enumerate() {
            let Some(promotion) = read(&event.object).filter(|_| event.change != ChangeType::Deleted) else { continue };
            let name = event.object.name();
            if event.change == ChangeType::Added {
                let who = controller_uid(&promotion).map_or("a user", |_| KONFIDENCE);
                self.timeline.note(now, who, format!("creates promotion {name} of {}", promotion.spec.vector));
            }
            let before = event.previous.as_ref().and_then(|previous| read(previous));
            let Some(result) = outcome(&promotion) else { continue };
            let is_news = before.as_deref().and_then(outcome).is_none_or(|before| before.reason != result.reason);
            // An execution that ends at once is reported by its end only.
            let goes_on = past.iter().skip(at + 1).any(|later| later.object.uid() == event.object.uid());
            if is_news && !(Phase::of_promotion(&promotion) == Phase::InProgress && goes_on) {
                self.timeline.note(now, KONFIDENCE, format!("{name}: {}", result.message));
            }
        }
    }

    /// Adds the new results and waits to the timeline.
    fn collect(&mut self) {
        let now = self.now();
        self.record_promotions(now);
        // Promotions are reported from their history, which is ordered and complete, so only configs need events.
        for event in self.world.events().take().into_iter().filter(|event| event.severity == Severity::Warning) {
            if event.regarding.kind == "VectorPromotionConfig" {
                self.timeline.note(now, KONFIDENCE, format!("{}: {}", event.regarding.name, event.note));
            }
        }
        for key in self.world.keys() {
            let explained = Promotions::over(self.world.store().clone()).with_clock(now).explain(key).now_or_never();
            let Some(Ok(flow)) = explained else { continue };
            let waits: Vec<_> = flow
                .about("promotion")
                .flat_map(|it| {
                    let name = it.object.as_ref().map_or("", |object| &object.name);
                    let vector = it.details.get("vector").and_then(|vector| vector.as_str()).unwrap_or_default();
                    it.about("wait").map(move |wait| {
                        format!("{name} ({vector}) {}", konfidence_sdk_core::text::OneLine(&wait.text))
                    })
                })
                .collect();
            let waits = waits.join("; ");
            let last = self.waits.insert(key.clone(), waits.clone()).unwrap_or_default();
            if !waits.is_empty() && waits != last {
                self.timeline.note(now, key.name(), waits);
            }
        }
    }
}

/// Returns the condition that reports the result of a promotion.
fn outcome(promotion: &VectorPromotion) -> Option<&Condition> {
    condition(conditions_of(promotion), condition_type::SUCCEEDED)
}
