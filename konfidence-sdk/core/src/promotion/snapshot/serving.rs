//! What a source Stage serves according to its status, and the verdict of the source gate on it (R70).
//!
//! Delivery writes that status. A record or a condition that does not parse is absent here (P59), and keeps the gate
//! closed like one that was never written.

use jiff::Timestamp;
use konfidence_types::{GoDuration, SourceRef, Stage, VectorPromotion};

use super::Snapshot;
use super::missing::Missing;
use super::source::SourceKey;
use crate::kernel::Seen;
use crate::kernel::gate::Verdict;
use crate::marks::ledger::Ledger;
use crate::marks::remote::is_taken_back;
use crate::marks::{Abort, MARK, Marked, REQUIRE_SOURCE_ROLLOUT, is_rolled_back, is_unproven, vector_history};
use crate::promotion::objects::source_gate::soak;
use crate::release::eligibility::{Consent, Wait};
pub(crate) use crate::release::stages::Serving;
use crate::release::stages::first_pod;
use crate::release::versions::committed_changes;

const UNPROVEN: &str = "it has not passed its watch there";

impl Snapshot {
    /// Resolves `source` to a Stage. Returns `None` if it is of another kind.
    pub(crate) fn source_stage(&self, source: &SourceRef) -> Result<Option<&Stage>, Missing> {
        let SourceKey::Stage(key) = self.source_key(source)? else { return Ok(None) };
        match self.stages.get(&key) {
            Some(Seen::Unreadable(unreadable)) => Err(Missing::of(unreadable)),
            seen => seen.and_then(Seen::present).map(|stage| Some(&**stage)).ok_or(Missing::SourceStage(key)),
        }
    }

    /// Returns whether `vector` has passed the rollout of `source`, which may have moved on since (G47).
    fn source_rollout(&self, source: &SourceRef, vector: &str) -> Verdict {
        let why = match self.source_stage(source) {
            Ok(Some(stage)) if let Some(abort) = Abort::of(stage, vector) => format!(": {abort}"),
            Ok(Some(stage)) if is_rolled_back(stage, vector) || is_taken_back(stage, vector) => {
                ": it was rolled back there".into()
            }
            Ok(Some(stage)) if is_unproven(stage, vector) => format!(": {UNPROVEN}"),
            Ok(Some(stage)) if vector_history(stage).iter().any(|it| it == vector) => return Verdict::Open,
            Ok(_) => String::new(),
            Err(missing) => format!(": {missing}"),
        };
        Verdict::Wait {
            reason: "SourceNotActive",
            message: format!("waits until it has passed the rollout of {source}{why}"),
            until: None,
        }
    }

    /// Returns how far `promotion` is with the default wait. `None`: it has no such wait (V96).
    pub(crate) fn default_wait(&self, promotion: &VectorPromotion, now: Timestamp) -> Option<Wait> {
        let (spec, vector) = (&promotion.spec, &promotion.spec.vector);
        if let Some(wait) = self.deployed_wait(promotion, now) {
            // The source's own rollout and watch come first.
            let has_passed = self.source_rollout(&spec.source, vector).is_open();
            return Some(if has_passed || !wait.is_counting() { wait } else { Wait::Paused });
        }
        soak(promotion, &spec.source).ok()?.filter(|soak| *soak == GoDuration::ZERO)?;
        let (source, target) = (self.source_stage(&spec.source).ok()??, self.target_stage(&spec.target).ok()?);
        let wait = Wait::before(target, source, vector, now).filter(|_| !is_unproven(source, vector))?;
        let changes = committed_changes(&Ledger::of(&**target).present()?, &Ledger::of(source).versions(vector)?);
        let was_active = vector_history(source).contains(vector);
        Some(if was_active && Consent::of(promotion).skips_wait(&changes) { Wait::Over } else { wait })
    }

    /// Returns whether the source of `promotion` has served its vector long enough, whatever was stored earlier.
    pub(crate) fn source_gate(&self, promotion: &VectorPromotion, now: Timestamp) -> Verdict {
        let (source, vector) = (&promotion.spec.source, &promotion.spec.vector);
        if let Some(verdict) = self.verdict_on_failure(promotion, now) {
            return verdict;
        }
        let Some(wait) = self.default_wait(promotion, now) else { return self.soak_in_source(promotion, now) };
        let stage = self.source_stage(source).ok().flatten();
        // An earlier run does not count for a vector that the source is being given again.
        let is_arriving = stage.is_some_and(|stage| stage.spec.vector == *vector && !crate::marks::is_active(stage));
        let waits = |detail: String, until| Verdict::Wait {
            reason: "SourceNotActive",
            message: format!("waits until its vector has run well in {source} for two minutes{detail}"),
            until,
        };
        match wait {
            Wait::Over if !is_arriving => Verdict::Open,
            Wait::Until(end) => waits(
                format!(", which is at {end}, unless the comment of `approve` or `promote` names the version"),
                Some(end),
            ),
            _ => match self.soak_in_source(promotion, now) {
                Verdict::Open if wait != Wait::Over => waits(String::new(), None),
                Verdict::Wait { .. } if let Some(instead) = self.why_unserved(promotion) => {
                    waits(format!(": {source} {instead}"), None)
                }
                verdict => verdict,
            },
        }
    }

    /// Returns what a deployed source without a rollout does instead of serving the vector of `promotion`.
    fn why_unserved(&self, promotion: &VectorPromotion) -> Option<String> {
        let has_rollout = |source: &&Stage| source.value(&MARK).is_some_and(|mark| mark.rollout);
        Serving::of(self.deployed_source(promotion).filter(|source| !has_rollout(source))?).err()
    }

    /// Returns whether the source of `promotion` has served its vector for the soak.
    fn soak_in_source(&self, promotion: &VectorPromotion, now: Timestamp) -> Verdict {
        let (source, vector) = (&promotion.spec.source, &promotion.spec.vector);
        let soak: GoDuration = match soak(promotion, source) {
            Ok(Some(soak)) => soak,
            Ok(None) if promotion.has(&REQUIRE_SOURCE_ROLLOUT) => return self.source_rollout(source, vector),
            Ok(None) => return Verdict::Open,
            Err(why) => {
                return Verdict::Closed { reason: "InvalidGate", message: format!("never starts, because {why}") };
            }
        };
        let not_active = |why: String| Verdict::Wait {
            reason: "SourceNotActive",
            message: format!("waits until its source serves vector {vector}: {why}"),
            until: None,
        };
        let serving = match self.source_stage(source) {
            Ok(Some(stage)) if is_unproven(stage, vector) => return not_active(UNPROVEN.into()),
            Ok(Some(stage)) => Serving::for_soak(stage, soak).and_then(|serving| {
                let target = self.target_stage(&promotion.spec.target).ok().map(|target| &**target);
                Ok(Serving { since: serving.since.max(first_pod(stage, vector, target, soak)?), ..serving })
            }),
            Ok(None) => Err("serves nothing".to_owned()),
            Err(missing) => return not_active(missing.to_string()),
        };
        let since = match serving {
            Ok(serving) if serving.vector == *vector => serving.since,
            Ok(other) => return not_active(format!("{source} serves vector {}", other.vector)),
            Err(instead) => return not_active(format!("{source} {instead}")),
        };
        let end = since.saturating_add(soak.as_signed_duration()).unwrap_or(Timestamp::MAX);
        if now >= end {
            return Verdict::Open;
        }
        let message =
            format!("soaks until {end}: {source} has served its vector since {since}, and {soak} is required");
        Verdict::Wait { reason: "Soaking", message, until: Some(end) }
    }
}
