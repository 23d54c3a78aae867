//! The simulator's checker of promotion: every write of every author, in the order of the server.
//!
//! It remembers the whole history, evaluates the shared [`invariants`] on it, and adds the checks of what happens only
//! in the simulator:
//!
//! | module | statements |
//! |---|---|
//! | this one | P15, P16, P18: writes of operations |
//! | `number` | P13: what justifies a repeated promotion |
//! | `cleanup` | P43, P44: cap, TTL and audit trail |
//! | `readable` | objects that do not parse |
//! | `rest` | S6: which flows have to converge |

mod cleanup;
mod number;
mod readable;
mod rest;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_core::store::engine::{ChangeType, HistoryEntry};
use konfidence_sdk_core::store::{Key, MemoryStore};
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig};
use kube::core::ResourceExt;

use super::Kind;
use super::invariants::{self, WriteHistory, records};
use crate::{Author, Checker, Observed, Violation, violates};

/// The checker of the promotion specification.
#[derive(Default)]
pub struct PromotionChecker {
    flows: Vec<Key<VectorPromotionConfig>>,
    /// The last readable state of every promotion that ever existed, by uid.
    promotions: BTreeMap<String, Arc<VectorPromotion>>,
    /// Uids of the deleted promotions.
    deleted: BTreeSet<String>,
    /// Uids of the existing promotions that are in progress.
    running: BTreeSet<String>,
    /// By the uid of a promotion, the uids of the Stages that it wrote, and whether no user has removed that record.
    wrote: BTreeMap<String, BTreeMap<String, bool>>,
    configs: BTreeMap<Key<VectorPromotionConfig>, Arc<VectorPromotionConfig>>,
    stages: BTreeMap<Key<Stage>, Arc<Stage>>,
    /// Project, name of a Landscape, and a namespace that it ever managed.
    managed: BTreeSet<[String; 3]>,
    /// `None` where users choose numbers or free names, so that P13 holds only in part.
    numbers: Option<number::Numbers>,
    now: Timestamp,
    /// Maximum by which the clock of a controller is ahead.
    ahead: SignedDuration,
    /// The lowest cap that each config ever had: a view may be older than a change of it.
    caps: BTreeMap<Key<VectorPromotionConfig>, u32>,
    /// Configs that were ever deleted.
    interrupted: BTreeSet<Key<VectorPromotionConfig>>,
    /// An artificial statement, for tests of how violations are handled.
    #[cfg(test)]
    pub(crate) forbidden: Option<fn(&HistoryEntry) -> bool>,
    /// A statement whose violation is ignored, so that a test can see its consequence.
    #[cfg(test)]
    pub(crate) ignored: Option<&'static str>,
}

impl Checker for PromotionChecker {
    fn changed(&mut self, write: &Observed<'_>) -> Result<(), Violation> {
        let Some(kind) = Kind::named(write.kind) else { return Ok(()) };
        self.now = write.now;
        match self.observe(kind, write.event, write.author) {
            #[cfg(test)]
            Err(violation) if Some(violation.statement) == self.ignored => Ok(()),
            result => result,
        }
    }

    fn at_rest(&mut self, store: &MemoryStore, now: Timestamp) -> Result<(), Violation> {
        self.flows.iter().try_for_each(|key| self.check_at_rest(store, key, now))
    }
}

impl WriteHistory for PromotionChecker {
    fn config(&self, key: &Key<VectorPromotionConfig>) -> Option<Arc<VectorPromotionConfig>> {
        self.configs.get(key).cloned()
    }

    fn in_progress(&self) -> Vec<Arc<VectorPromotion>> {
        self.running.iter().filter_map(|uid| self.promotion(uid)).collect()
    }

    fn promotion(&self, uid: &str) -> Option<Arc<VectorPromotion>> {
        self.promotions.get(uid).cloned()
    }

    fn has_written(&self, uid: &str) -> bool {
        self.wrote.contains_key(uid)
    }

    fn written_stage(&self, uid: &str) -> Option<Arc<Stage>> {
        let wrote = self.wrote.get(uid)?;
        self.stages.values().find(|stage| stage.uid().is_some_and(|uid| wrote.get(&uid) == Some(&true))).cloned()
    }

    fn ever_managed(&self, project: &str, landscape: &str, namespace: &str) -> bool {
        self.managed.contains(&[project, landscape, namespace].map(str::to_owned))
    }
}

impl PromotionChecker {
    pub(crate) fn new(flows: Vec<Key<VectorPromotionConfig>>, numbers_are_exact: bool, ahead: SignedDuration) -> Self {
        Self { flows, numbers: numbers_are_exact.then(number::Numbers::default), ahead, ..Self::default() }
    }

    fn observe(&mut self, kind: Kind, event: &HistoryEntry, author: Author) -> Result<(), Violation> {
        #[cfg(test)]
        if self.forbidden.is_some_and(|is_forbidden| is_forbidden(event)) {
            return violates("forbidden", event.object.name());
        }
        readable::check_write(kind, event, author)?;
        // An unreadable object keeps its last readable state until it is deleted.
        let (object, is_readable) = (&event.object, readable::is_readable(kind, &event.object));
        match kind {
            Kind::Promotion => self.observe_promotion(event, author)?,
            Kind::Config => self.observe_config(event, author)?,
            Kind::Stage => self.observe_stage(event, author)?,
            Kind::Landscape if is_readable => {
                let managed = object.json()["status"]["namespace"].as_str();
                self.managed.extend(managed.map(|it| [object.namespace(), object.name(), it].map(str::to_owned)));
            }
            _ => {}
        }
        if event.change == ChangeType::Deleted {
            self.note_deletion(kind, event);
        }
        invariants::check_one_in_progress(self)?;
        match &mut self.numbers {
            Some(numbers) if is_readable => numbers.observe(kind, event, author)?,
            Some(numbers) => numbers.allow_repetition(event.revision),
            None => {}
        }
        Ok(())
    }

    fn note_deletion(&mut self, kind: Kind, HistoryEntry { object, .. }: &HistoryEntry) {
        match kind {
            Kind::Promotion => {
                self.running.remove(object.uid());
                self.deleted.insert(object.uid().to_owned());
            }
            Kind::Config => {
                let key = Key::new(object.namespace(), object.name());
                self.configs.remove(&key);
                self.interrupted.insert(key);
            }
            Kind::Stage => _ = self.stages.remove(&Key::new(object.namespace(), object.name())),
            _ => {}
        }
    }

    fn observe_promotion(&mut self, event: &HistoryEntry, author: Author) -> Result<(), Violation> {
        let Ok(promotion) = event.object.parse::<VectorPromotion>() else { return Ok(()) };
        let uid = event.object.uid().to_owned();
        if let Some(before) = self.promotions.get(&uid) {
            let deletes = event.change == ChangeType::Deleted
                || promotion.metadata.deletion_timestamp.is_some() && before.metadata.deletion_timestamp.is_none();
            match author {
                Author::Controller if deletes => self.check_deletion(&promotion)?,
                Author::Controller => {
                    invariants::check_promotion_update(self, Phase::of_promotion(before), &promotion)?;
                }
                Author::Operation => check_operation(before, &promotion)?,
                _ => {}
            }
        }
        if Phase::of_promotion(&promotion) == Phase::InProgress {
            self.running.insert(uid.clone());
        } else {
            self.running.remove(&uid);
        }
        self.promotions.insert(uid, promotion);
        Ok(())
    }

    fn observe_config(&mut self, event: &HistoryEntry, author: Author) -> Result<(), Violation> {
        let Ok(config) = event.object.parse::<VectorPromotionConfig>() else { return Ok(()) };
        let key = Key::of(&*config);
        if let (Author::Controller, Some(before)) = (author, self.configs.get(&key)) {
            invariants::check_config_update(before, &config)?;
        }
        let cap = u32::try_from(config.spec.keep_last_promotions).unwrap_or(0);
        self.caps.entry(key.clone()).and_modify(|lowest| *lowest = cap.min(*lowest)).or_insert(cap);
        self.configs.insert(key, config);
        Ok(())
    }

    fn observe_stage(&mut self, event: &HistoryEntry, author: Author) -> Result<(), Violation> {
        let Ok(stage) = event.object.parse::<Stage>() else { return Ok(()) };
        let (key, uid, before) = (Key::of(&*stage), event.object.uid(), event.previous.as_deref());
        if author == Author::Controller {
            let after = (event.change != ChangeType::Deleted).then_some(&*event.object);
            if let Some(writer) = invariants::check_stage_write(self, before, after)? {
                // Stricter than S2, which allows it where the Stage was re-created between two attempts.
                if Phase::of_promotion(&writer) == Phase::Succeeded {
                    return violates(
                        "S2",
                        format!("Stage {key} is written for {} after its success", writer.name_any()),
                    );
                }
                self.wrote.entry(writer.uid().unwrap_or_default()).or_default().entry(uid.to_owned()).or_insert(true);
            }
        } else if let Some(before) = before.and_then(|before| before.parse::<Stage>().ok()) {
            let kept = records(&stage);
            for (_, removed) in records(&before).iter().filter(|(name, record)| kept.get(*name) != Some(record)) {
                if let Some(wrote) = self.wrote.get_mut(&removed.promotion) {
                    wrote.insert(uid.to_owned(), false);
                }
            }
        }
        self.stages.insert(key, stage);
        Ok(())
    }
}

/// Checks a write of an operation to a promotion (P15, P16, P18, P22).
fn check_operation(before: &VectorPromotion, after: &VectorPromotion) -> Result<(), Violation> {
    let is_approved = |it: &VectorPromotion| it.status.as_ref().is_some_and(|status| status.approval.is_some());
    let name = after.name_any();
    match (Phase::of_promotion(before), Phase::of_promotion(after)) {
        (_, to) if to != Phase::Rejected && is_approved(before) => violates("P16", format!("{name} is approved twice")),
        (Phase::Waiting, Phase::Ready) if is_approved(after) => Ok(()),
        (Phase::Waiting | Phase::Ready | Phase::Blocked, Phase::Rejected) => Ok(()),
        (from, to) => violates("P22", format!("an operation takes {name} from {from:?} to {to:?}")),
    }
}
