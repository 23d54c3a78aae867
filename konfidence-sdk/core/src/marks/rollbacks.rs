//! A rollback through git, which is only a request until git has it (V75, V76).
//!
//! ```text
//!   promotion: `rollback-from` ─► Stage: `rollback-requested` ─► Stage: `rollback-started` ─► git commits ─► Stage: `rolled-back`
//! ```

use jiff::{SignedDuration, Timestamp};
use konfidence_types::extension::Extension;
use konfidence_types::{Stage, VectorPromotion};
use kube::Resource;
use serde::{Deserialize, Serialize};

use super::apps::{ADOPTED, IN_GIT, InGit};
use super::holds::is_renewal;
use super::ledger::Ledger;
use super::version_history::is_withdrawn;
use super::{Abort, MAX_ROLLED_BACK, Marked, ROLLBACK, is_active};
use crate::clock::after;
use crate::release::eligibility::consent::is_by_hand;
use crate::release::way_back::fitted;

/// Promotion: the vector that git had when a person asked for this rollback.
pub const ROLLBACK_FROM: Extension<String> = Extension::new("konfidence.cloud/rollback-from");
/// Stage: a rollback that waits for an approval or for a gate.
pub const ROLLBACK_REQUESTED: Extension<Rollback> = Extension::new("konfidence.cloud/rollback-requested");
/// Stage: the rollback that has written its vector.
pub const ROLLBACK_STARTED: Extension<Rollback> = Extension::new("konfidence.cloud/rollback-started");

/// How long a rollback may take to run before the next release goes ahead all the same.
const TURN: SignedDuration = SignedDuration::from_mins(10);

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Rollback {
    /// The config of its promotion.
    pub config: String,
    pub from: String,
    pub to: String,
}

/// Returns the vector that git has for `stage`, as far as the Stage shows that. `None`: it is not released through git.
pub fn in_git(stage: &impl Resource) -> Option<String> {
    InGit::of(stage).present().map(str::to_owned).or_else(|| {
        let ledger = Ledger::of(stage);
        ledger.edited.or(ledger.entries.into_iter().next().map(|entry| entry.vector))
    })
}

/// Returns whether `stage` asks for a release that git has yet to get, and that is neither aborted nor a rollback.
pub fn is_on_its_way(stage: &Stage) -> bool {
    let wanted = &stage.spec.vector;
    in_git(stage).is_some_and(|present| present != *wanted)
        && Abort::of(stage, wanted).is_none()
        && !stage.has(&ROLLBACK_STARTED)
}

/// Returns whether `promotion` is a rollback of `stage`, which has `activated` these vectors.
///
/// Whoever creates a promotion can annotate it as a rollback, so the Stage has to have run its vector.
pub fn is_rollback(promotion: &VectorPromotion, stage: &impl Resource, activated: &[String]) -> bool {
    let vector = &promotion.spec.vector;
    let has_run_with_other_fields = || {
        let in_git = InGit::of(stage);
        in_git.present().is_some_and(|present| activated.iter().any(|earlier| fitted(earlier, present) == *vector))
    };
    promotion.has(&ROLLBACK) && (activated.contains(vector) || has_run_with_other_fields())
}

/// Returns whether `promotion` lets a waiting rollback go first. What a person names or commits does not.
pub fn yields_to_rollback(promotion: &VectorPromotion) -> bool {
    ablate!(ReleasesOvertakeRollbacks => return false);
    !promotion.has(&ROLLBACK) && !promotion.has(&ADOPTED) && (is_renewal(promotion) || !is_by_hand(promotion))
}

impl Rollback {
    /// Returns what `promotion` asks of `stage`, if it is a rollback through git.
    pub fn of(promotion: &VectorPromotion, stage: &impl Resource, activated: &[String]) -> Option<Self> {
        let present = is_rollback(promotion, stage, activated).then(|| in_git(stage))??;
        Some(Self {
            config: promotion.spec.vector_promotion_config_name.clone(),
            // No vector is longer, and the Stage has no room for whatever a user writes there.
            from: promotion.value(&ROLLBACK_FROM).map_or(present, |from| format!("{from:.4096}")),
            to: promotion.spec.vector.clone(),
        })
    }

    /// Returns the rollback of `stage` that git has yet to get.
    pub fn waiting(stage: &impl Resource) -> Option<Self> {
        let started = stage.value(&ROLLBACK_STARTED).filter(|started| Abort::of(stage, &started.to).is_none());
        let overtaken = Ledger::of(stage).overtaken;
        let overtaken = overtaken.and_then(|it| Some(Self { config: String::new(), from: it.left?, to: it.vector }));
        let mut all = [stage.value(&ROLLBACK_REQUESTED), started, overtaken].into_iter().flatten();
        all.find(|rollback| rollback.from != rollback.to && in_git(stage).as_ref() == Some(&rollback.from))
    }

    /// Returns the vectors that it takes back: the present one, and the `activated` ones that it skips. Otherwise the next rollback
    /// would go forward to one of those (D102).
    pub fn left_behind(&self, activated: &[String]) -> Vec<String> {
        let end = activated.iter().position(|earlier| fitted(earlier, &self.to) == self.to);
        let mut left = vec![self.from.clone()];
        for skipped in activated[..end.unwrap_or(0)].iter().take(MAX_ROLLED_BACK) {
            if !left.contains(skipped) {
                left.push(skipped.clone());
            }
        }
        left
    }

    /// Returns the vectors that are rolled back once it has taken effect, if these were before.
    pub fn marks(&self, activated: &[String], rolled_back: Vec<String>) -> Vec<String> {
        let mut all = self.left_behind(activated);
        all.retain(|vector| *vector == self.from || !rolled_back.contains(vector));
        all.extend(rolled_back);
        all.retain(|vector| *vector != self.to);
        all.truncate(MAX_ROLLED_BACK);
        all
    }
}

/// Returns whether a rollback that would take `vector` out of `stage` has yet to reach git.
pub fn is_being_left(stage: &impl Resource, vector: &str, activated: &[String]) -> bool {
    Rollback::waiting(stage).is_some_and(|rollback| rollback.left_behind(activated).iter().any(|left| left == vector))
}

/// Returns whether git has had the aborted vector of `stage`, and has just gone back from it. One whose pull request was closed
/// has never been there, although the stage may have had the same vector earlier.
pub fn has_reverted(stage: &Stage, activated: &[String]) -> bool {
    let vector = &stage.spec.vector;
    let Some(entry) = Ledger::of(stage).entries.into_iter().nth(1).filter(|entry| entry.vector == *vector) else {
        return false;
    };
    let has_been_there = entry.failing.is_some() || !activated.contains(vector) || is_withdrawn(stage, vector);
    Abort::of(stage, vector).is_some() && has_been_there && !stage.has(&ROLLBACK_STARTED)
}

/// Returns since when the `active` vector of `stage` has been seen without a failure, if a rollback from it was cancelled.
///
/// The Stage is not ready while it asks for that aborted rollback, but the vector runs as before, and may be promoted (V76).
pub fn healthy_after_cancel(stage: &Stage, active: &str) -> Option<Timestamp> {
    stage.value(&ROLLBACK_STARTED).filter(|it| it.from == active && Abort::of(stage, &it.to).is_some())?;
    let entry =
        Ledger::of(stage).entries.into_iter().next().filter(|it| it.vector == active && it.failing.is_none())?;
    let observed_since = stage.value(&IN_GIT).map_or(Some(Timestamp::MIN), |in_git| in_git.observed_since)?;
    Some(entry.recovered.map_or(observed_since, |recovered| recovered.max(observed_since)))
}

/// Returns until when the flow's next release waits for a rollback that git has, and that has neither run nor failed yet.
///
/// That release could not be reverted otherwise, because the active vector is the one that was rolled back (V76).
pub fn end_of_turn(stage: &Stage) -> Option<Timestamp> {
    ablate!(RollbacksGetNoTurn => return None);
    let started =
        stage.value(&ROLLBACK_STARTED).filter(|it| !is_active(stage) && Abort::of(stage, &it.to).is_none())?;
    let ledger = Ledger::of(stage);
    ledger
        .entries
        .first()
        .filter(|entry| entry.vector == fitted(&started.to, &entry.vector) && entry.failing.is_none())?;
    let (_, replaced_at) = ledger.entry(&started.from)?.active?;
    Some(after(replaced_at, TURN))
}
