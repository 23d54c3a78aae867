//! The reasons that justify a repeated promotion (P13).
//!
//! A second promotion of one vector for one target needs a reason after the first was created: the source held another
//! vector, another writer changed the target, the first failed or was rejected, or the config changed.

use std::collections::BTreeMap;
use std::sync::Arc;

use konfidence_sdk_core::promotion::Phase;
use konfidence_sdk_core::store::Key;
use konfidence_sdk_core::store::engine::{ChangeType, HistoryEntry};
use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig, VectorTemplate};
use kube::core::ResourceExt;

use super::{Author, Violation};
use crate::promotion::Kind;
use crate::promotion::invariants::{Created, config_key, records};

#[derive(Default)]
pub(super) struct Numbers {
    /// Every vector that a source held, with the revision of the write that put it there, by kind, namespace and name.
    held: BTreeMap<(Kind, String, String), Vec<(u64, String)>>,
    /// The promotion that was created last, by config.
    newest: BTreeMap<Key<VectorPromotionConfig>, Newest>,
    /// Revision of the last event that can be a reason for a repetition, whatever it was about.
    reason: u64,
    /// The namespace that each Landscape manages, by namespace and name.
    managed: BTreeMap<(String, String), String>,
    /// Writes of controllers to Stages, each with the revision and the config that it was for.
    written: Vec<(u64, String)>,
}

struct Newest {
    revision: u64,
    promotion: Arc<VectorPromotion>,
}

impl Numbers {
    pub(super) fn observe(&mut self, kind: Kind, event: &HistoryEntry, author: Author) -> Result<(), Violation> {
        match kind {
            Kind::Template => {
                if let Ok(template) = event.object.parse::<VectorTemplate>() {
                    let vector = template.status.as_ref().and_then(|status| status.latest_vector.clone());
                    self.note_vector(kind, event, vector.unwrap_or_default());
                }
            }
            Kind::Stage => {
                if let Ok(stage) = event.object.parse::<Stage>() {
                    if author != Author::Controller {
                        self.reason = event.revision;
                    }
                    let before = event.previous.as_ref().and_then(|before| before.parse::<Stage>().ok());
                    let old = before.map(|before| records(&before)).unwrap_or_default();
                    let new = records(&stage).into_iter().filter(|(name, record)| old.get(name) != Some(record));
                    self.written.extend(new.map(|(name, _)| (event.revision, name)));
                    self.note_vector(kind, event, stage.spec.vector.clone());
                }
            }
            Kind::Landscape => {
                self.reason = event.revision;
                let landscape = (event.object.namespace().to_owned(), event.object.name().to_owned());
                let managed = event.object.json()["status"]["namespace"].as_str().unwrap_or_default();
                self.managed.insert(landscape, managed.to_owned());
            }
            Kind::Namespace => self.reason = event.revision,
            Kind::Config => {
                if author != Author::Controller {
                    self.reason = event.revision;
                }
            }
            Kind::Promotion => {
                let Ok(promotion) = event.object.parse::<VectorPromotion>() else { return Ok(()) };
                if event.change == ChangeType::Added {
                    return self.observe_creation(event, promotion);
                }
                if let Some(newest) = self.newest.get_mut(&config_key(&promotion))
                    && newest.promotion.metadata.uid == promotion.metadata.uid
                {
                    newest.promotion = Arc::clone(&promotion);
                }
                if matches!(Phase::of_promotion(&promotion), Phase::TimedOut | Phase::Refused | Phase::Rejected) {
                    self.reason = event.revision;
                }
            }
        }
        Ok(())
    }

    /// Notes a reason for a repetition.
    pub(super) fn allow_repetition(&mut self, revision: u64) {
        self.reason = revision;
    }

    fn note_vector(&mut self, kind: Kind, event: &HistoryEntry, vector: String) {
        let source = (kind, event.object.namespace().to_owned(), event.object.name().to_owned());
        let held = self.held.entry(source).or_default();
        if held.last().is_none_or(|(_, last)| *last != vector) {
            // Another vector in between is a reason too.
            self.reason = self.reason.max(if kind == Kind::Template { event.revision } else { 0 });
            held.push((event.revision, vector));
        }
    }

    fn observe_creation(&mut self, event: &HistoryEntry, promotion: Arc<VectorPromotion>) -> Result<(), Violation> {
        let config = config_key(&promotion);
        if let Some(last) = self.newest.get(&config) {
            let may_repeat = self.reason >= last.revision
                || self.written.iter().any(|(at, name)| *at > last.revision && name != config.name())
                || self.went_elsewhere(&last.promotion)
                || self.moved_since(&promotion, last.revision);
            Created::of(&promotion).check_after(&Created::of(&last.promotion), may_repeat)?;
        }
        self.newest.insert(config, Newest { revision: event.revision, promotion });
        Ok(())
    }

    /// Returns whether the promotion was executed on a Stage that is no longer its target, because the Landscape moved.
    fn went_elsewhere(&self, promotion: &VectorPromotion) -> bool {
        let stage = promotion.status.as_ref().and_then(|status| status.promoted_stage_ref.as_ref());
        let landscape = (promotion.namespace().unwrap_or_default(), promotion.spec.target.landscape.clone());
        stage.is_some_and(|stage| self.managed.get(&landscape).is_none_or(|managed| *managed != stage.namespace))
    }

    /// Returns whether the source of `promotion` held anything new since `revision`.
    fn moved_since(&self, promotion: &VectorPromotion, revision: u64) -> bool {
        let name = &promotion.spec.source.name;
        self.held.iter().any(|((_, _, held), vectors)| {
            held == name && vectors.last().is_some_and(|(changed, _)| *changed > revision)
        })
    }
}
