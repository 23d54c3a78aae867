//! The config of an app in git: it adopts the commits of other writers (V30).

use std::collections::BTreeMap;

use konfidence_types::{Stage, VectorPromotionConfig, annotation};
use kube::ResourceExt;

use super::creation::Creation;
use super::member::Member;
use super::offers::require_approval;
use super::{Deciding, NeededChecks};
use crate::marks::apps::{ADOPTED, APP, InGit};
use crate::marks::{Marked, REASON, REQUIRE_SOURCE_ROLLOUT, ROLLBACK};
use crate::promotion::objects::new_promotion::{NewPromotion, promotion};
use crate::promotion::snapshot::Snapshot;

/// Maximum number of an app's candidates that wait.
pub(super) const MAX_ON_OFFER: usize = 5;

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
        let Some(request) = in_git.request else { return Ok(in_git.vectors.is_empty().then_some(Creation::Adopting)) };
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
}
