//! What a Stage shows of an incident: a rollback, a suspended drift correction, and a hook that is to run again.

use konfidence_types::delivery::ReturnReason;
use konfidence_types::delivery::condition_type::{HOOK_FAILED, RETURNED};
use konfidence_types::extension::Extension;
use konfidence_types::{Condition, Stage, condition};
use kube::Resource;

use super::rollbacks::ROLLBACK_STARTED;
use super::{Abort, CLEARED, MARK, Marked, ROLLED_BACK, is_active};
use crate::naming::fnv;

/// Stage: [`SUSPENDED`], or the time of the last `konfidence resume`, for which the deployer applies its vector again (D284).
pub const DRIFT_CORRECTION: Extension<String> = Extension::new("konfidence.cloud/drift-correction");
pub const SUSPENDED: &str = "suspended";
/// Stage: the [`hook_failure`] that has last been tried again (D286).
pub const RERUN: Extension<String> = Extension::new("konfidence.cloud/rerun");
/// The condition of a VectorTemplate by which a pusher, who may not write a Stage, asks for that. Its message is that value.
pub const RERUN_REQUESTED: &str = "RerunRequested";

/// Returns whether `stage` asks for `vector` by a rollback. `history` has the vectors that it has activated.
pub fn is_rollback(stage: &impl Resource, vector: &str, history: &[String]) -> bool {
    // Only a Stage with policies records what kind of promotion has written its vector.
    match stage.value(&CLEARED).filter(|cleared| cleared.vector == vector && stage.has(&MARK)) {
        Some(cleared) => cleared.rollback,
        None => {
            (stage.has(&ROLLED_BACK) || stage.has(&ROLLBACK_STARTED)) && history.iter().any(|earlier| earlier == vector)
        }
    }
}

/// Returns whether a rollback goes no further by itself. Nothing aborts it, so a correction must not wait for its end (D280).
pub fn is_rollback_stuck(stage: &impl Resource, conditions: &[Condition]) -> bool {
    let current = |type_| condition(conditions, type_).filter(|it| it.observed_generation == stage.meta().generation);
    current(RETURNED).is_some_and(|returned| returned.reason == ReturnReason::ReturnFailed.as_str())
        && current(konfidence_types::condition_type::STALLED).is_some()
}

/// Returns a name for the present failure of a hook in `stage`, unless a person has aborted its vector.
///
/// Each attempt has another name, so a request to try again counts once.
pub fn hook_failure(stage: &Stage) -> Option<String> {
    let failure = condition(&stage.status.as_ref()?.conditions, HOOK_FAILED)?;
    let abort = Abort::of(stage, &stage.spec.vector);
    let may_run_again = abort.as_ref().map_or(is_active(stage), |abort| abort.by.is_empty());
    let cause = abort.map(|abort| abort.reason).unwrap_or_default();
    (may_run_again && failure.observed_generation == stage.metadata.generation)
        .then(|| format!("h{}", fnv(&format!("{} {cause}", failure.message), 12)))
}
