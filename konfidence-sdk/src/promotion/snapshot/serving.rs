//! What a source Stage serves according to its status, and the verdict of the source gate on it (R70).
//!
//! Delivery writes that status. A record or a condition that does not parse is absent here (P59), and keeps the gate
//! closed like one that was never written.

use jiff::Timestamp;
use konfidence_types::{GoDuration, ServingReason, SourceRef, Stage, VectorPromotion, condition, condition_type};

use super::Snapshot;
use super::missing::Missing;
use super::source::SourceKey;
use crate::condition::foreign;
use crate::kernel::Seen;
use crate::kernel::gate::Verdict;
use crate::promotion::objects::source_gate::soak;

/// The active vector of a Stage that is ready.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Serving {
    vector: String,
    /// The start of the soak: the latest of the activation and the last transitions of `Ready` and `Serving`. A time in
    /// the future is taken as it is, because the earlier time of P55 would shorten the soak.
    since: Timestamp,
    /// The value of the annotation `source-active`.
    pub(crate) stamp: String,
}

impl Serving {
    /// Reads the status of `stage`.
    ///
    /// # Errors
    /// What the Stage does instead, as the predicate of a sentence.
    pub(crate) fn of(stage: &Stage) -> Result<Self, String> {
        let Some((active, status)) = stage.status.as_ref().and_then(|it| Some((it.active.as_ref()?, it))) else {
            let ready = stage.status.as_ref().and_then(|it| condition(&it.conditions, condition_type::READY));
            return Err(match ready.filter(|it| it.status == "False") {
                Some(down) => format!("has no active vector yet ({}: {})", down.reason, foreign(&down.message)),
                None => "has no readable record of an active vector; check that the domain delivery runs".to_owned(),
            });
        };
        let vector = active.vector.clone();
        // A vector that exposes nothing has no route to be served through.
        let route = condition(&status.conditions, condition_type::SERVING);
        let route = route.filter(|it| it.reason != ServingReason::NoExposedResults.as_str());
        if let Some(down) = route.filter(|it| it.status != "True") {
            return Err(format!(
                "has vector {vector} but is not serving ({}: {})",
                down.reason,
                foreign(&down.message)
            ));
        }
        let routed_since = route.map_or(Timestamp::MIN, |it| it.last_transition_time.0);
        match condition(&status.conditions, condition_type::READY) {
            Some(ready) if ready.status == "True" => Ok(Self {
                vector,
                since: active.activated_at.0.max(ready.last_transition_time.0).max(routed_since),
                stamp: format!("{}@{}", stage.metadata.uid.as_deref().unwrap_or_default(), active.stage_version),
            }),
            Some(ready) => {
                Err(format!("serves vector {vector} and is not ready ({}: {})", ready.reason, foreign(&ready.message)))
            }
            None => Err(format!("serves vector {vector} and has no readable condition Ready")),
        }
    }
}

impl Snapshot {
    /// Resolves `source` to a Stage. Returns `None` if it is of another kind.
    pub(crate) fn source_stage(&self, source: &SourceRef) -> Result<Option<&Stage>, Missing> {
        let SourceKey::Stage(key) = self.source_key(source)? else { return Ok(None) };
        match self.stages.get(&key) {
            Some(Seen::Unreadable(unreadable)) => Err(Missing::of(unreadable)),
            seen => seen.and_then(Seen::present).map(|stage| Some(&**stage)).ok_or(Missing::SourceStage(key)),
        }
    }

    /// Returns whether the source of `promotion` has served its vector for the soak, whatever was stored earlier.
    pub(crate) fn source_gate(&self, promotion: &VectorPromotion, now: Timestamp) -> Verdict {
        let (source, vector) = (&promotion.spec.source, &promotion.spec.vector);
        let soak: GoDuration = match soak(promotion, source) {
            Ok(Some(soak)) => soak,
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
            Ok(Some(stage)) => Serving::of(stage),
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
