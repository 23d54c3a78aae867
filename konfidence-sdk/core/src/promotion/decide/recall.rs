//! The rollback that answers a failed watch (G54).
//!
//! The config that wrote the failed vector creates it, because its hold has to keep that vector from coming back.

use std::collections::BTreeMap;

use konfidence_types::{Stage, VectorPromotionConfig, annotation};
use kube::ResourceExt;

use super::creation::Creation;
use super::{Deciding, NeededChecks};
use crate::condition::foreign;
use crate::marks::rollbacks::{ROLLBACK_FROM, in_git};
use crate::marks::{AUTOMATIC, Marked, ROLLBACK, Recall, is_unproven};
use crate::promotion::objects::new_promotion::{NewPromotion, promotion};
use crate::promotion::objects::overrule::Overrule;
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::Snapshot;

impl Snapshot {
    /// Says what became of the failed vector, if the promotion of this name answers a recall.
    pub(in crate::promotion) fn recall_by(&self, name: &str) -> Option<String> {
        let promotion = self.promotions.iter().find(|it| it.name_any() == name && it.has(&AUTOMATIC))?;
        let reason = foreign(&promotion.value(&ROLLBACK)?);
        Some(format!(
            "is rolled back by promotion {name}, because {reason}; promotions resume when the source has a new vector"
        ))
    }
}

impl Deciding<'_> {
    /// Returns the verdict that precedes drift, if `target` has to go back.
    pub(super) fn recall(
        &self,
        config: &VectorPromotionConfig,
        target: &Stage,
    ) -> Result<Option<Creation>, NeededChecks> {
        let Some(recall) = Recall::of(target) else { return Ok(None) };
        let record = self.snapshot.record_on(target).filter(|record| record.vector == target.spec.vector);
        let (Some(record), Some(vector)) = (record, recall.to.clone()) else { return Ok(None) };
        let by = if is_unproven(target, &recall.vector) { "its policy" } else { "its watch" };
        let overrule = Overrule { vector: recall.vector.clone(), by: by.into() };
        let mut annotations = BTreeMap::from([(annotation::OVERRULES.to_owned(), overrule.text())]);
        match self.members.iter().rfind(|it| it.sequence() > record.sequence && recall.is_answered_by(&it.stored)) {
            Some(answer) if answer.viewed == Phase::Rejected => return Ok(None),
            Some(answer) if answer.viewed.is_execution_failure() => {
                let (failures, until) = self.failure_delay(answer);
                if self.now < until {
                    return Ok(Some(Creation::Delayed { promotion: answer.name(), failures, until }));
                }
                annotations.insert(annotation::FAILURES.to_owned(), failures.to_string());
            }
            Some(answer) if answer.viewed != Phase::Superseded => {
                return Ok(Some(Creation::Recalling { promotion: answer.name() }));
            }
            _ => {}
        }
        let sequence = match self.next_sequence(config, target)? {
            Ok(sequence) => sequence,
            Err(verdict) => return Ok(Some(verdict)),
        };
        let source_version = self.snapshot.source(&config.spec.source).ok().map(|source| source.version);
        let new = NewPromotion { sequence, vector, target: config.spec.target.clone(), source_version, annotations };
        let mut promotion = Box::new(promotion(config, new));
        // Like a revert, this waits for nobody.
        promotion.spec.require_approval = false;
        promotion.annotations_mut().remove(annotation::REQUIRES_APPROVAL);
        promotion.put(&ROLLBACK, Some(&recall.reason));
        promotion.put(&ROLLBACK_FROM, in_git(target).filter(|present| *present == recall.vector).as_ref());
        promotion.put(&AUTOMATIC, Some(&true));
        self.snapshot.stamp(&mut promotion, None);
        Ok(Some(Creation::Create { promotion, corrections: 0 }))
    }
}
