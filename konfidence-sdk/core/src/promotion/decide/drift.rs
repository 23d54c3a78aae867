//! Drift: the rules for whether a source's vector gets a promotion (P6 to P14, P18, R10).
//!
//! | the source's vector | promotion |
//! |---|---|
//! | (the config is on a ring of automatic ones) | none (P60) |
//! | is empty | none |
//! | is overruled by a hold | none (P52) |
//! | is the target's | none |
//! | is pinned by the newest live promotion for this target | none |
//! | was rejected, and nothing newer for this target exists | none |
//! | failed last time | after a delay that doubles, 1 minute to 1 hour (P38) |
//! | was promoted, and another writer replaced it | at once the first time, then after such a delay (P51) |
//! | otherwise | at once, with the next sequence |

use std::collections::BTreeMap;

use jiff::Timestamp;
use konfidence_types::{MAX_SEQUENCE, Stage, VectorPromotion, VectorPromotionConfig, annotation};
use kube::core::ResourceExt;

use super::creation::Creation;
use super::{Deciding, NeededChecks};
use crate::marks::Marked;
use crate::marks::apps::ADOPTED;
use crate::marks::holds::{Hold, is_renewal};
use crate::promotion::objects::dropped_fields::dropped_gate;
use crate::promotion::objects::new_promotion::{NewPromotion, promotion, requires_approval};
use crate::promotion::objects::source_gate::invalid_gate;
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::ring::Ring;
use crate::promotion::snapshot::source::SourceView;
use crate::promotion::steps::{Action, Write, step};
use crate::store::ObjectRef;

/// A vector of the source, with the config and target that it is considered for.
struct Candidate<'a> {
    config: &'a VectorPromotionConfig,
    target: &'a Stage,
    source: &'a SourceView,
}

impl Deciding<'_> {
    /// Returns the verdict on drift, without adding a step to the plan.
    pub(super) fn drift(&mut self, initialised: bool) -> Result<Creation, NeededChecks> {
        let Some(config) = self.config() else { return Ok(Creation::NoConfig) };
        if !initialised {
            return Ok(Creation::NotInitialised);
        }
        if let Some(field) = dropped_gate(config) {
            return Ok(Creation::FieldDropped { field });
        }
        if let Some(message) = invalid_gate(config) {
            return Ok(Creation::InvalidGate { message });
        }
        if let Some(ring) = Ring::through(config, &self.snapshot.feeders) {
            return Ok(Creation::Ring(ring));
        }
        if self.is_suspended() {
            return Ok(Creation::Suspended);
        }
        let target = match self.snapshot.target_stage(&config.spec.target) {
            Ok(target) => target,
            Err(missing) => return Ok(Creation::Unresolved(missing)),
        };
        if let Some(verdict) = self.adopt(config, target)? {
            return Ok(verdict);
        }
        if let Some(verdict) = self.recall(config, target)? {
            return Ok(verdict);
        }
        if let Some(verdict) = self.offer_again(config, target)? {
            return Ok(verdict);
        }
        let source = match self.snapshot.source(&config.spec.source) {
            Ok(source) => source,
            Err(missing) => return Ok(Creation::Unresolved(missing)),
        };
        if requires_approval(config) && !self.snapshot.is_of_app() {
            // Each vector that the source held is a candidate, in the order of the changes (P8).
            let snapshot = self.snapshot;
            for observed in &snapshot.inbox {
                let candidate = Candidate { config, target, source: observed };
                let verdict = self.consider(&candidate)?;
                match &verdict {
                    Creation::Create { promotion, .. } => match self.refused_until(promotion) {
                        // It is tried again then, unless a later candidate has been created meanwhile (P58).
                        Some(until) => self.plan.wake_at(until),
                        None => return Ok(verdict),
                    },
                    Creation::NameTaken { .. } | Creation::StaleView => return Ok(verdict),
                    _ => {}
                }
            }
        }
        self.consider(&Candidate { config, target, source: &source })
    }

    /// Returns when `promotion` is due again, if the server has refused it permanently. Until then later candidates
    /// pass it. Transient failures let no candidate pass, so that an outage loses none.
    fn refused_until(&self, promotion: &VectorPromotion) -> Option<Timestamp> {
        let create = step(Action::Create, ObjectRef::of(promotion), Write::create(promotion));
        let refused = self.memory.refused.get(&self.snapshot.write_id(&create))?;
        (refused.times > 0 && self.now < refused.until).then_some(refused.until)
    }

    fn consider(&self, candidate: &Candidate<'_>) -> Result<Creation, NeededChecks> {
        let Candidate { config, target, source } = *candidate;
        if source.vector.is_empty() {
            return Ok(Creation::SourceEmpty);
        }
        // Checked before drift, so that a hold is reported while its promotion still waits.
        if let Some(hold) = self.holds(config).find(|hold| hold.overrules.vector == source.vector) {
            return Ok(Creation::Held { promotion: hold.name, overrules: hold.overrules });
        }
        // A vector that has come from an earlier source, and that git has not committed, is offered again (V48).
        let is_outdated = Hold::of(target)
            .and_then(|hold| hold.new_source)
            .is_some_and(|new| config.spec.source.landscape.as_ref() == Some(&new));
        if source.vector == target.spec.vector && !is_outdated {
            return Ok(Creation::NoDrift);
        }
        if self.snapshot.is_of_app() && self.snapshot.source_in_git().present() != Some(&source.vector) {
            return Ok(Creation::NotCommitted);
        }
        let wanted = &config.spec.target;
        if let Some(newest) = self.newest_viewed_live()
            && newest.vector() == source.vector
            && newest.stored.spec.target == *wanted
        {
            return Ok(Creation::Pinned { promotion: newest.name() });
        }
        let mut here = self.members.iter().rev().filter(|member| member.stored.spec.target == *wanted);
        // An adoption says nothing about the source's vector, and each restore without statuses creates one.
        let newest_here = here.find(|member| {
            let is_aside = member.vector() != source.vector && member.is_unapproved_in(config);
            !is_renewal(&member.stored) && !member.stored.has(&ADOPTED) && !is_aside
        });
        if let Some(rejected) =
            newest_here.filter(|newest| newest.viewed == Phase::Rejected && newest.vector() == source.vector)
        {
            return Ok(Creation::Rejected { promotion: rejected.name() });
        }
        let mut annotations = BTreeMap::new();
        let last = self
            .members
            .iter()
            .rev()
            .find(|member| member.stored.spec.target == *wanted && member.viewed != Phase::Superseded)
            .filter(|member| member.vector() == source.vector);
        if let Some(failed) = last.filter(|last| last.viewed.is_execution_failure()) {
            let (failures, until) = self.failure_delay(failed);
            if self.now < until {
                return Ok(Creation::Delayed { promotion: failed.name(), failures, until });
            }
            annotations.insert(annotation::FAILURES.to_owned(), failures.to_string());
        }
        let mut corrections = 0;
        if !requires_approval(config)
            && !self.snapshot.is_of_app()
            && !is_outdated
            && self.was_replaced(target, source, last)
        {
            corrections = match self.next_correction(last) {
                Ok(corrections) => corrections,
                Err((corrections, until)) => return Ok(Creation::Contested { corrections, until }),
            };
            annotations.insert(annotation::CORRECTIONS.to_owned(), corrections.to_string());
        }
        let sequence = match self.next_sequence(config, target)? {
            Ok(sequence) => sequence,
            Err(verdict) => return Ok(verdict),
        };
        let new = NewPromotion {
            sequence,
            vector: source.vector.clone(),
            target: wanted.clone(),
            source_version: Some(source.version.clone()),
            annotations,
        };
        let mut promotion = Box::new(promotion(config, new));
        self.snapshot.stamp(&mut promotion, None);
        self.snapshot.make_offer(&mut promotion, target);
        if let Some(stamp) = self.proof_of_soak(&promotion)? {
            promotion.annotations_mut().insert(annotation::SOURCE_ACTIVE.to_owned(), stamp);
        }
        Ok(Creation::Create { promotion, corrections })
    }

    /// Returns the number of the promotion to create, or the verdict that there is none.
    pub(super) fn next_sequence(
        &self,
        config: &VectorPromotionConfig,
        target: &Stage,
    ) -> Result<Result<i64, Creation>, NeededChecks> {
        let sequence = self.highest_sequence.saturating_add(1);
        Ok(if sequence > MAX_SEQUENCE {
            Err(Creation::Exhausted)
        } else if self.views_are_stale(config, target)? {
            Err(Creation::StaleView)
        } else if self.next_name_is_taken() {
            Err(Creation::NameTaken { sequence })
        } else {
            Ok(sequence)
        })
    }

    /// Returns whether another object holds the name of the next number, which is then skipped (R10).
    fn next_name_is_taken(&self) -> bool {
        ablate!(TakenNameIsTriedAgain => return false);
        self.snapshot.next_name_is_taken
    }
}
