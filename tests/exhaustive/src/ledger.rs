//! The search's memory of past writes, as far as the simulator's invariants need it.
//!
//! The ledger is part of a state's identity, so it keeps as little as possible and drops what no later check can read.
//! Two checks are the search's own: P26, on which a reduction relies, and the weak form of P13 ([`Numbers::Harmless`]).

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use konfidence_sdk::sim::{Author, Violation, violates};
use konfidence_sdk::store::Key;
use konfidence_sdk_core::promotion::{Action, Phase};
use konfidence_sdk_sim::promotion::invariants::{self, Created, WriteHistory};
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig};
use kube::core::ResourceExt;

use crate::moment::{Kind, Stored, View};
use crate::plan::Next;
use crate::scenario::{MANAGED, Numbers, Quota, Scenario};
use crate::server::Effect;
use crate::state::State;

/// What the present no longer shows.
#[derive(Clone, Default, Hash)]
pub(crate) struct Ledger {
    /// Uids of a promotion and of a Stage that it wrote.
    wrote: BTreeSet<(String, String)>,
    /// Deleted promotions by uid.
    deleted: BTreeMap<String, Deleted>,
    /// The promotion that a controller created last, by config name.
    created: BTreeMap<String, Last<Created>>,
    /// The source's uid and version of the vector that a controller wrote last, by Stage.
    promoted: BTreeMap<Key<Stage>, Last<(String, u64)>>,
}

#[derive(Clone, Hash)]
struct Last<T> {
    value: T,
    /// Whether anything has happened since that justifies a repetition.
    may_repeat: bool,
}

/// The last state of a promotion, identified by what a write to a Stage is checked against.
#[derive(Clone)]
struct Deleted(Arc<VectorPromotion>);

impl Hash for Deleted {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (Phase::of_promotion(&self.0), &self.0.spec.vector).hash(state);
    }
}

impl WriteHistory for State {
    fn config(&self, key: &Key<VectorPromotionConfig>) -> Option<Arc<VectorPromotionConfig>> {
        self.live().config(key.name())
    }

    fn in_progress(&self) -> Vec<Arc<VectorPromotion>> {
        self.live().promotions().filter(|it| Phase::of_promotion(it) == Phase::InProgress).collect()
    }

    fn promotion(&self, uid: &str) -> Option<Arc<VectorPromotion>> {
        let deleted = self.ledger.deleted.get(uid).map(|it| Arc::clone(&it.0));
        deleted.or_else(|| self.live().of(Kind::Promotion).by_uid(uid)?.parsed())
    }

    fn has_written(&self, uid: &str) -> bool {
        self.ledger.wrote.iter().any(|(writer, _)| writer == uid)
    }

    fn written_stage(&self, uid: &str) -> Option<Arc<Stage>> {
        let mut written = self.ledger.wrote.iter().filter(|(writer, _)| writer == uid);
        written.find_map(|(_, stage)| self.live().of(Kind::Stage).by_uid(stage)?.parsed())
    }

    fn ever_managed(&self, _project: &str, _landscape: &str, namespace: &str) -> bool {
        MANAGED.contains(&namespace)
    }
}

impl State {
    /// Checks the newest write of the history, and notes it in the ledger.
    pub(crate) fn check(&mut self, scenario: &Scenario, effect: &Effect, author: Author) -> Result<(), Violation> {
        let (before, after) = (effect.before.as_deref(), effect.after.as_deref());
        match (effect.kind, author == Author::Controller) {
            (Kind::Template, _) => {}
            (Kind::Promotion, by_controller) => self.check_promotion(scenario, before, after, by_controller)?,
            (Kind::Stage, true) => self.check_stage(scenario, before, after)?,
            (Kind::Config, true) => {
                if let Some((before, after)) = before.and_then(Stored::parsed).zip(after.and_then(Stored::parsed)) {
                    invariants::check_config_update(&before, &after)?;
                }
            }
            _ => self.allow_repetition(),
        }
        invariants::check_one_in_progress(self)
    }

    fn ledger(&mut self) -> &mut Ledger {
        Arc::make_mut(&mut self.ledger)
    }

    fn allow_repetition(&mut self) {
        self.ledger().created.values_mut().for_each(|last| last.may_repeat = true);
        self.ledger().promoted.values_mut().for_each(|last| last.may_repeat = true);
    }

    fn check_promotion(
        &mut self,
        scenario: &Scenario,
        before: Option<&Stored>,
        after: Option<&Stored>,
        by_controller: bool,
    ) -> Result<(), Violation> {
        match [before, after].map(|it| it?.parsed::<VectorPromotion>()) {
            [None, Some(new)] if by_controller && scenario.numbers == Numbers::Exact => {
                let (config, value) = (new.spec.vector_promotion_config_name.clone(), Created::of(&new));
                if let Some(last) = self.ledger.created.get(&config) {
                    value.check_after(&last.value, last.may_repeat)?;
                }
                self.ledger().created.insert(config, Last { value, may_repeat: false });
            }
            [Some(old), Some(new)] if by_controller => {
                invariants::check_promotion_update(self, Phase::of_promotion(&old), &new)?;
                if matches!(Phase::of_promotion(&new), Phase::TimedOut | Phase::Refused)
                    && let Some(last) = self.ledger().created.get_mut(&new.spec.vector_promotion_config_name)
                {
                    last.may_repeat = true;
                }
            }
            [Some(old), None] => {
                if by_controller {
                    invariants::check_promotion_deletion(self, &old)?;
                }
                self.ledger().deleted.insert(old.uid().unwrap_or_default(), Deleted(old));
            }
            _ => {}
        }
        Ok(())
    }

    fn check_stage(
        &mut self,
        scenario: &Scenario,
        old: Option<&Stored>,
        new: Option<&Stored>,
    ) -> Result<(), Violation> {
        let writer = invariants::check_stage_write(self, old.map(|it| &it.document), new.map(|it| &it.document))?;
        let [old, new] = [old, new].map(|it| it?.parsed::<Stage>());
        let (Some(writer), Some(old), Some(new)) = (writer, old, new) else { return Ok(()) };
        let (live, uid) = (self.live(), writer.uid().unwrap_or_default());
        let exists = !self.ledger.deleted.contains_key(&uid);
        self.ledger().wrote.insert((uid, new.uid().unwrap_or_default()));
        if live.managed_namespace() != new.metadata.namespace.as_deref() {
            // The Landscape has moved since the start, and the new target still lacks the vector.
            self.allow_repetition();
        }
        if scenario.numbers == Numbers::Harmless && old.spec.vector != new.spec.vector {
            self.check_harmless(Key::of(&*new), invariants::source_version(&writer).filter(|_| exists))?;
        }
        let mut members = live.of(Kind::Promotion).promotions_of(&writer.spec.vector_promotion_config_name);
        match members.find(|it| it.spec.sequence < writer.spec.sequence && Phase::of_promotion(it).may_yet_run()) {
            Some(lower) if scenario.numbers_in_order() => {
                violates("P26", format!("{} is still live below what is executed", lower.name_any()))
            }
            _ => Ok(()),
        }
    }

    /// Checks that a Stage gets neither an outdated vector nor one vector twice for one drift.
    fn check_harmless(&mut self, stage: Key<Stage>, source: Option<(String, u64)>) -> Result<(), Violation> {
        let promoted = &mut self.ledger().promoted;
        match (source, promoted.get_mut(&stage)) {
            (Some((uid, version)), Some(last)) if uid == last.value.0 && version < last.value.1 => {
                return violates("P13", format!("Stage {stage} goes back to an outdated vector"));
            }
            (Some(source), Some(last)) if source == last.value && !last.may_repeat => {
                return violates("P13", format!("Stage {stage} gets a vector a second time for one drift"));
            }
            (Some(value), _) => _ = promoted.insert(stage, Last { value, may_repeat: false }),
            // What a hand-made or deleted promotion replaces may come back.
            (None, Some(last)) => last.may_repeat = true,
            (None, None) => {}
        }
        Ok(())
    }

    /// Drops the entries that no later check can read. The ledger stays shared if there are none.
    pub(crate) fn prune_ledger(&mut self, scenario: &Scenario, live: &View) {
        let Self { ledger, busy, budget, .. } = self;
        let is_live = |(uid, _): &(String, String)| live.of(Kind::Promotion).by_uid(uid).is_some_and(|it| it.is_live());
        if !ledger.wrote.iter().all(is_live) {
            Arc::make_mut(ledger).wrote.retain(is_live);
        }
        let may_write_stage = |uid: &String| {
            let mut steps = busy.iter().flat_map(|busy| match &busy.next {
                Next::Continue(progress) => &progress.plan.steps[..],
                Next::Redecide(_) => &[],
            });
            steps.any(|it| {
                matches!(it.action.kind, Action::WriteStage(_) | Action::Fence) && it.action.subject.uid == *uid
            })
        };
        if !ledger.deleted.keys().all(may_write_stage) {
            Arc::make_mut(ledger).deleted.retain(|uid, _| may_write_stage(uid));
        }
        if scenario.is_reduced && !budget.allows(Quota::Creations) && !ledger.created.is_empty() {
            Arc::make_mut(ledger).created.clear();
        }
        // With a single vector none is outdated.
        if scenario.is_reduced && scenario.has_one_vector() && ledger.promoted.values().any(|last| last.may_repeat) {
            Arc::make_mut(ledger).promoted.retain(|_, last| !last.may_repeat);
        }
    }
}
