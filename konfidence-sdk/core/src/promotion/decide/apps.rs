//! The config of an app in git: it adopts the commits of other writers, and asks a person about doubtful candidates (V30 to V34).

use std::collections::BTreeMap;

use konfidence_types::{Stage, VectorPromotion, VectorPromotionConfig, annotation};
use kube::ResourceExt;

use super::creation::Creation;
use super::member::Member;
use super::{Deciding, NeededChecks};
use crate::internal::doubts::doubts;
use crate::internal::marks::apps::{ADOPTED, APP, InGit, OFFER, Offer};
use crate::internal::marks::{Abort, Marked, REASON, REQUIRE_SOURCE_ROLLOUT, ROLLBACK};
use crate::promotion::objects::new_promotion::{NewPromotion, promotion, requires_approval};
use crate::promotion::objects::state::Phase;
use crate::promotion::snapshot::Snapshot;

/// Maximum number of an app's candidates that wait.
pub(super) const MAX_ON_OFFER: usize = 5;

fn require_approval(promotion: &mut VectorPromotion, is_required: bool) {
    promotion.spec.require_approval = is_required;
    promotion.annotations_mut().remove(annotation::REQUIRES_APPROVAL);
    promotion.annotations_mut().extend(is_required.then(|| (annotation::REQUIRES_APPROVAL.into(), true.to_string())));
}

/// Returns the pull request that `member` has to wait for, because a person has added something to it (V35).
pub(in crate::promotion) fn amended_request(member: &Member, stage: &Stage) -> Option<String> {
    InGit::of(stage).amended.filter(|_| !member.stored.has(&ROLLBACK) && !member.stored.has(&ADOPTED))
}

impl Snapshot {
    pub(super) fn is_of_app(&self) -> bool {
        self.config.found().is_some_and(|config| config.has(&APP))
    }

    /// Returns what git has had in the config's source.
    pub(super) fn source_in_git(&self) -> InGit {
        let source = self.config.found().and_then(|config| self.source_stage(&config.spec.source).ok()?);
        source.map(InGit::of).unwrap_or_default()
    }

    /// Returns what `promotion` would replace now, and what speaks against that.
    fn offer(&self, promotion: &VectorPromotion) -> Option<Offer> {
        let spec = &promotion.spec;
        let in_git = InGit::of(&**self.target_stage(&spec.target).ok()?);
        let replaces = in_git.present()?.into();
        Some(Offer {
            replaces,
            doubts: doubts(&in_git, &self.source_in_git(), spec.source.landscape.as_ref()?, &spec.vector),
        })
    }

    /// Notes on a promotion from drift what it replaces, and makes a doubtful one wait for approval.
    pub(super) fn make_offer(&self, promotion: &mut VectorPromotion, target: &Stage) {
        let Some(offer) = self.offer(promotion) else { return };
        if !offer.doubts.is_empty() {
            require_approval(promotion, true);
        } else if offer.replaces == promotion.spec.vector && Abort::of(target, &target.spec.vector).is_some() {
            // It only takes an aborted vector off the Stage, and changes nothing in git.
            require_approval(promotion, false);
        }
        promotion.put(&OFFER, Some(&offer));
    }
}

impl Deciding<'_> {
    /// Returns the verdict that precedes drift while git has other versions than `target` knows.
    pub(super) fn adopt(
        &self,
        config: &VectorPromotionConfig,
        target: &Stage,
    ) -> Result<Option<Creation>, NeededChecks> {
        if !self.snapshot.is_of_app() {
            return Ok(None);
        }
        let in_git = InGit::of(target);
        let Some(request) = in_git.request else { return Ok(in_git.trail.is_empty().then_some(Creation::Adopting)) };
        if target.value(&ADOPTED).as_ref() == Some(&request) {
            return Ok(Some(Creation::Adopting));
        }
        let mut annotations = BTreeMap::new();
        match self.members.iter().rfind(|member| member.stored.value(&ADOPTED).as_ref() == Some(&request)) {
            Some(answer) if answer.viewed.may_yet_run() => return Ok(Some(Creation::Adopting)),
            Some(answer) if answer.viewed.is_execution_failure() => {
                let (failures, until) = self.failure_delay(answer);
                if self.now < until {
                    return Ok(Some(Creation::Delayed { promotion: answer.name(), failures, until }));
                }
                annotations.insert(annotation::FAILURES.to_owned(), failures.to_string());
            }
            _ => {}
        }
        let sequence = match self.next_sequence(config, target)? {
            Ok(sequence) => sequence,
            Err(verdict) => return Ok(Some(verdict)),
        };
        let source_version = self.snapshot.source(&config.spec.source).ok().map(|source| source.version);
        let vector = request.vector.clone();
        let new = NewPromotion { sequence, vector, target: config.spec.target.clone(), source_version, annotations };
        let mut promotion = Box::new(promotion(config, new));
        self.snapshot.stamp(&mut promotion, None);
        // It has already happened, so neither a person nor the source can hold it.
        require_approval(&mut promotion, false);
        promotion.annotations_mut().remove(annotation::REQUIRE_SOURCE_ACTIVE);
        promotion.put(&REQUIRE_SOURCE_ROLLOUT, None);
        promotion.put(&REASON, Some(&request.to_string()));
        promotion.put(&ADOPTED, Some(&request));
        Ok(Some(Creation::Create { promotion, corrections: 0 }))
    }

    /// Supersedes the pending members that rest on something that git no longer has. Drift offers the source's vector again.
    pub(super) fn supersede_outdated(&mut self) {
        for index in 0..self.members.len() {
            let Some(member) = self.members.get(index).filter(|member| member.is_pending()) else { continue };
            if let Some(cause) = self.why_outdated(member) {
                let message = format!("vector {} is no longer offered, because {cause}", member.vector());
                self.lock_is_refused |= !self.write_superseded(index, message, None);
            }
        }
    }

    fn why_outdated(&self, member: &Member) -> Option<String> {
        let config = self.config().filter(|_| self.snapshot.is_of_app())?;
        if let Some(adoption) = member.stored.value(&ADOPTED) {
            let request = InGit::of(&**self.snapshot.target_stage(&member.stored.spec.target).ok()?).request;
            return (request != Some(adoption)).then(|| "git has changed again".into());
        }
        let shown = member.stored.value(&OFFER)?;
        let source = self.snapshot.source_in_git();
        if source.has_withdrawn(member.vector()) {
            return Some(format!("{} has gone back from it", config.spec.source));
        }
        let present = self.snapshot.offer(&member.stored).filter(|present| present.replaces != shown.replaces)?;
        let waits_in_vain = member.phase == Phase::Waiting
            && !member.approval_is_open()
            && !requires_approval(config)
            && source.present() == Some(member.vector());
        (waits_in_vain || !present.doubts.is_empty()).then(|| format!("it would now replace {}", present.replaces))
    }
}
