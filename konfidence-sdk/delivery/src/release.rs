//! The five steps of a release that runs side by side, for `status`, `explain` and the console (D66).

use konfidence_sdk_core::kernel::Fact;
use konfidence_sdk_core::kernel::FactState::{Active, Done, Failed, Note};
use konfidence_types::condition_type::READY;
use konfidence_types::delivery::ReleaseStep::{self, Preparing, Retiring, Settling, Starting, Verifying};
use konfidence_types::delivery::condition_type::SIDE_BY_SIDE;
use konfidence_types::{Condition, StageReason, condition};

/// Each step, its name, and what happens in it.
const STEPS: [(ReleaseStep, &str, &str); 5] = [
    (Preparing, "prepare", "the vector gets Services of its own, and its migrations run"),
    (Starting, "start", "its pods start beside those of the active vector"),
    (Verifying, "verify", "it goes through the steps of the policy"),
    (Settling, "settle", "the application's own Services, workers and stateful workloads move to it"),
    (Retiring, "retire", "the previous vector finishes its requests, and stops"),
];

/// Returns which workloads run side by side in a Stage with these conditions, with a fact for each step of its release.
#[doc(hidden)]
pub fn release_steps(conditions: &[Condition]) -> Option<Fact> {
    let report = condition(conditions, SIDE_BY_SIDE)?;
    let now: ReleaseStep = report.reason.parse().ok()?;
    let has_failed = condition(conditions, READY).is_some_and(|it| it.reason == StageReason::ActivationFailed.as_str());
    let steps = (1..).zip(STEPS).map(|(number, (step, name, meaning))| {
        let (state, text) = match step {
            _ if step < now => (Done, "done".into()),
            _ if step > now => (Note, "not begun".into()),
            _ if has_failed => (Failed, "failed".into()),
            _ => (Active, format!("now: {meaning}")),
        };
        Fact::new("step", state, format!("{number} {name}: {text}")).reason(step.as_str()).detail("name", name)
    });
    let steps: Vec<_> = steps.collect();
    let state = steps.iter().map(|step| step.state).find(|state| *state != Done).unwrap_or(Done);
    Some(Fact::new("side-by-side", state, &*report.message).reason(now.as_str()).with(steps))
}
