//! What the source gate asks of a source on which a deployer reports: no known failure, and two minutes of service (R110).

use jiff::{SignedDuration, Timestamp};
use konfidence_types::{GoDuration, Stage, VectorPromotion, annotation};
use kube::ResourceExt;

use super::Snapshot;
use crate::clock::after;
use crate::kernel::gate::Verdict;
use crate::marks::{Marked, REQUIRE_SOURCE_ROLLOUT, vector_history};
use crate::promotion::objects::source_gate::soak;
use crate::release::deployed::{self, Failure};
use crate::release::eligibility::consent::version_of;
use crate::release::eligibility::{Consent, Wait};

/// How often another Stage is read again whose failure holds a vector. No watch of the config reports its recovery.
const PACE: SignedDuration = SignedDuration::from_secs(15);

impl Snapshot {
    /// Returns the source of `promotion`, if these rules concern the two.
    pub(crate) fn deployed_source(&self, promotion: &VectorPromotion) -> Option<&Stage> {
        let source = self.source_stage(&promotion.spec.source).ok()?.filter(|source| deployed::is_deployed(source))?;
        deployed::concerns(promotion, self.target_stage(&promotion.spec.target).ok()?).then_some(source)
    }

    fn failures(&self, promotion: &VectorPromotion) -> Vec<Failure> {
        let source = self.deployed_source(promotion);
        source.map(|source| deployed::failures(promotion, source, &self.linked)).unwrap_or_default()
    }

    /// Returns the first failure of the vector of `promotion` that no person has accepted.
    pub(crate) fn open_failure(&self, promotion: &VectorPromotion) -> Option<Failure> {
        let mut failures = self.failures(promotion).into_iter();
        failures.find(|failure| !Consent::of(promotion).accepts_failure(Some(failure.since)))
    }

    /// Returns the verdict of the source gate, if a failure decides it.
    pub(super) fn verdict_on_failure(&self, promotion: &VectorPromotion, now: Timestamp) -> Option<Verdict> {
        let Some(Failure { text, is_in_source, .. }) = self.open_failure(promotion) else {
            // A person cannot wait for a source that is down, or that will not get their vector. A soak still needs its time.
            let has_soak =
                soak(promotion, &promotion.spec.source).is_ok_and(|it| it.is_some_and(|it| it != GoDuration::ZERO));
            let is_accepted = !has_soak && self.failures(promotion).iter().any(|failure| failure.is_in_source);
            let is_unawaited = promotion.annotations().contains_key(annotation::OVERRULES) && was_closed(promotion);
            return (is_accepted || is_unawaited).then_some(Verdict::Open);
        };
        let (config, vector) = (self.key.name(), &promotion.spec.vector);
        let message = format!(
            "is held, because {text}; to release it anyway, run `konfidence promote {config} {vector} -m 'releases {}' -n {}`",
            version_of(vector),
            self.key.namespace()
        );
        Some(Verdict::Wait { reason: "VectorFailed", message, until: (!is_in_source).then(|| after(now, PACE)) })
    }

    /// Returns how far `promotion` is with its two minutes. `None`: its flow has a soak, or nothing deploys its source.
    pub(crate) fn deployed_wait(&self, promotion: &VectorPromotion, now: Timestamp) -> Option<Wait> {
        let (source, vector) = (self.deployed_source(promotion)?, &promotion.spec.vector);
        if !promotion.has(&REQUIRE_SOURCE_ROLLOUT) || soak(promotion, &promotion.spec.source) != Ok(None) {
            return None;
        }
        // The source forgets the failure of a vector that it has replaced.
        if was_closed(promotion) && source.spec.vector != *vector {
            return Some(Wait::Interrupted);
        }
        let successors = self.members().filter(|it| {
            it.spec.sequence > promotion.spec.sequence
                && it.spec.vector != *vector
                && !it.annotations().contains_key(annotation::OVERRULES)
        });
        let replaced = successors.filter_map(|it| it.creation_timestamp()).map(|time| time.0).min();
        Some(match deployed::wait(source, vector, replaced, now) {
            Wait::Until(_) if Consent::of(promotion).names_version && vector_history(source).contains(vector) => {
                Wait::Over
            }
            wait => wait,
        })
    }
}

/// Returns whether a failure has closed the source gate of `promotion`.
pub(crate) fn was_closed(promotion: &VectorPromotion) -> bool {
    promotion.annotations().get(annotation::SOURCE_ACTIVE).is_some_and(String::is_empty)
}
