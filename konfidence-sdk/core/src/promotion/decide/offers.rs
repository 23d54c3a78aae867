//! The promotions to a Stage that is released through git: which ones need a person, and when they are offered again (V33, V47, V48).

use std::collections::BTreeMap;

use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig, annotation};
use kube::ResourceExt;

use super::creation::Creation;
use super::member::Member;
use super::rollbacks::why_overtaken;
use super::{Deciding, NeededChecks};
use crate::marks::apps::{ADOPTED, InGit};
use crate::marks::holds::{Hold, KNOWN_WITHDRAWALS, OFFER, Offer};
use crate::marks::version_history::is_withdrawn;
use crate::marks::{Abort, Marked, REQUIRE_SOURCE_ROLLOUT, ROLLBACK};
use crate::promotion::objects::new_promotion::{NewPromotion, promotion, requires_approval};
use crate::promotion::objects::state::{Phase, needs_approval};
use crate::promotion::snapshot::Snapshot;
use crate::release::eligibility::{Candidate, Consent, Origin, UNCONFIRMABLE, objections};

pub(super) fn require_approval(promotion: &mut VectorPromotion, is_required: bool) {
    promotion.spec.require_approval = is_required;
    promotion.annotations_mut().remove(annotation::REQUIRES_APPROVAL);
    promotion.annotations_mut().extend(is_required.then(|| (annotation::REQUIRES_APPROVAL.into(), true.to_string())));
}

/// Lets `promotion` start although its source does not serve its vector. Its approver decides in place of that gate.
fn drop_source_gate(promotion: &mut VectorPromotion) {
    promotion.annotations_mut().remove(annotation::REQUIRE_SOURCE_ACTIVE);
    promotion.put(&REQUIRE_SOURCE_ROLLOUT, None);
}

impl Snapshot {
    /// Returns what `promotion` would replace now, and what speaks against that. `None`: it does not go through git.
    fn offer(&self, promotion: &VectorPromotion, origin: Origin) -> Option<Offer> {
        let spec = &promotion.spec;
        let target = (&*spec.target.landscape, &**self.target_stage(&spec.target).ok()?);
        let source = (spec.source.landscape.as_deref()?, self.source_stage(&spec.source).ok()??);
        let (candidate, histories) = Candidate::offered(target, source, &spec.vector, origin)?;
        Some(Offer::new(&candidate.present_vector, &objections(&candidate, &histories)))
    }

    /// Notes on a promotion from drift what it replaces, and makes it wait for an approval if anything speaks against that.
    pub(super) fn make_offer(&self, promotion: &mut VectorPromotion, target: &Stage) {
        let Some(offer) = self.offer(promotion, Origin::Flow) else { return };
        let is_stopped = Abort::of(target, &target.spec.vector).is_some() || Hold::of(target).is_some();
        if !offer.approval_reasons.is_empty() {
            require_approval(promotion, true);
        } else if self.is_of_app() && offer.replaces == promotion.spec.vector && is_stopped {
            // It only takes an aborted or a held vector off the Stage, and changes nothing in git.
            require_approval(promotion, false);
        }
        if offer.has_shown(UNCONFIRMABLE) {
            drop_source_gate(promotion);
        }
        promotion.put(&OFFER, Some(&offer));
    }

    /// Notes on a person's promotion which withdrawals they have overruled, so that a later one still holds it.
    pub(super) fn note_known_withdrawals(&self, promotion: &mut VectorPromotion) {
        let known =
            self.offer(promotion, Origin::Person).and_then(|offer| offer.shown).filter(|known| !known.is_empty());
        promotion.put(&KNOWN_WITHDRAWALS, known.as_ref());
    }
}

impl Deciding<'_> {
    /// Returns the verdict that precedes drift if the domain `git` holds the target's vector until a person approves it.
    pub(super) fn offer_again(
        &self,
        config: &VectorPromotionConfig,
        target: &Stage,
    ) -> Result<Option<Creation>, NeededChecks> {
        let Some(hold) = Hold::of(target).filter(|hold| hold.new_source.is_none()) else { return Ok(None) };
        // Where several configs have this target, the one that has written the vector offers it again.
        let Some(record) = self.snapshot.record_on(target).filter(|record| record.vector == hold.vector) else {
            return Ok(None);
        };
        let is_answer = |member: &Member| {
            member.stored.value(&OFFER).is_some_and(|offer| offer.asks_the_same(&hold.offer))
                && member.viewed != Phase::Superseded
                && !member.viewed.is_execution_failure()
        };
        if self.members.iter().any(is_answer) {
            return Ok(None);
        }
        let sequence = match self.next_sequence(config, target)? {
            Ok(sequence) => sequence,
            Err(verdict) => return Ok(Some(verdict)),
        };
        // A vector that a person has named keeps holding its flow (P52).
        let overrule = record.hold.map(|hold| (annotation::OVERRULES.to_owned(), hold.overrules.text()));
        let new = NewPromotion {
            sequence,
            vector: hold.vector,
            target: config.spec.target.clone(),
            source_version: self.snapshot.source(&config.spec.source).ok().map(|source| source.version),
            annotations: BTreeMap::from_iter(overrule),
        };
        let mut promotion = Box::new(promotion(config, new));
        self.snapshot.stamp(&mut promotion, None);
        require_approval(&mut promotion, true);
        // The source has served it already, and may be the very cause of the hold.
        drop_source_gate(&mut promotion);
        promotion.put(&OFFER, Some(&hold.offer));
        Ok(Some(Creation::Create { promotion, corrections: 0 }))
    }

    /// Supersedes the pending members that rest on something that has changed. Drift offers the source's vector again.
    pub(super) fn supersede_outdated(&mut self) {
        for index in 0..self.members.len() {
            let Some(member) = self.members.get(index).filter(|member| member.is_pending()) else { continue };
            if let Some(cause) = self.why_outdated(member) {
                let message = format!("the promotion of vector {} is superseded, because {cause}", member.vector());
                self.lock_is_refused |= !self.write_superseded(index, message, None);
            }
        }
    }

    /// Returns what speaks against a promotion from drift that was created before its source had recorded the versions of its
    /// vector. That is usual with `components`. Its approval would not cover those reasons, so a person would be asked twice.
    fn reasons_found_later(&self, member: &Member) -> Option<String> {
        let source = self.snapshot.source_stage(&member.stored.spec.source).ok()??;
        let is_offered_again =
            source.spec.vector == member.vector() && Consent::of(&member.stored).origin == Origin::Flow;
        let offer = is_offered_again.then(|| self.snapshot.offer(&member.stored, Origin::Flow))??;
        (!offer.approval_reasons.is_empty()).then(|| offer.approval_reasons.join("; "))
    }

    fn why_outdated(&self, member: &Member) -> Option<String> {
        let config = self.config()?;
        let target = || self.snapshot.target_stage(&member.stored.spec.target).ok();
        if let Some(adoption) = member.stored.value(&ADOPTED).filter(|_| self.snapshot.is_of_app()) {
            return (InGit::of(&**target()?).request != Some(adoption))
                .then(|| "the stage's versions in git have changed again".into());
        }
        if member.stored.has(&ROLLBACK) {
            return why_overtaken(&member.stored, target()?);
        }
        let Some(shown) = member.stored.value(&OFFER) else { return self.reasons_found_later(member) };
        if shown.renews.is_some() {
            let is_held =
                Hold::of(target()?).is_some_and(|hold| hold.new_source.is_none() && hold.offer.asks_the_same(&shown));
            return (!is_held).then(|| "the reasons for holding the vector have changed".into());
        }
        if member.stored.spec.source != config.spec.source {
            return Some(format!("the stage's source is now {}", config.spec.source));
        }
        let source = self.snapshot.source_stage(&config.spec.source).ok()??;
        if is_withdrawn(source, member.vector()) {
            return Some(format!("{} has reverted this vector", config.spec.source));
        }
        if requires_approval(config) && !needs_approval(&member.stored) && shown.replaces != member.vector() {
            return Some("the stage now requires an approval".into());
        }
        // Drift offers only the source's present vector again. An older one stays, and git checks it before its commit.
        let is_offered_again = source.spec.vector == member.vector();
        if !is_offered_again && !self.snapshot.is_of_app() {
            return None;
        }
        let present = self.snapshot.offer(&member.stored, Origin::Flow)?;
        if is_offered_again && shown.has_shown(UNCONFIRMABLE) && !present.has_shown(UNCONFIRMABLE) {
            return Some(format!("{} can now confirm the vector", config.spec.source));
        }
        let waits_in_vain = is_offered_again
            && member.phase == Phase::Waiting
            && !member.approval_is_open()
            && !requires_approval(config);
        let has_reasons = !present.approval_reasons.is_empty();
        if present.replaces != shown.replaces && self.snapshot.is_of_app() {
            return (waits_in_vain || has_reasons)
                .then(|| format!("the stage's vector in git has changed to {}", present.replaces));
        }
        let (present_keys, shown_keys) = (present.shown.unwrap_or_default(), shown.shown.as_ref());
        if is_offered_again && present_keys.iter().any(|key| shown_keys.is_none_or(|shown| !shown.contains(key))) {
            return Some(present.approval_reasons.join("; "));
        }
        // An upgrade of the controllers releases nothing that an earlier release has held.
        (waits_in_vain && !has_reasons && !shown.approval_reasons.is_empty() && shown_keys.is_some())
            .then(|| "the vector no longer needs an approval".into())
    }
}
