//! The decisions. The families of rules of a Stage are tried in this order, and the first that has a step makes the plan:
//!
//! | file | decides |
//! |---|---|
//! | `marks` | the mark (G2), and the records of what the Stage has served (G26), of an acceptance (D101) and of a forced merge (V54) |
//! | `rollout`, `step` | the allowance, the steps and the abort (G24, G40 to G46) |
//! | `watch` | the checks after the commit, and the recall (G53, G54) |
//! | `clearance` | which promotion may start (G5) |
//!
//! `marks` also decides for a project, and `status` for a policy.

mod clearance;
mod marks;
mod rollout;
mod status;
mod step;
mod watch;

use jiff::Timestamp;
use konfidence_types::history::ReleaseOverride;

use super::gates::Gates;
use super::load::Subject;
use super::snapshot::StageView;
use super::steps::STYLE;
use super::{GateState, Live, Policies};
use crate::event::{Event, Severity};
use crate::kernel::{Decision, Facts, LiveChecks, Plan};
use crate::store::ObjectRef;

/// A result that may have to wait for live reads.
type Checked<T = ()> = Result<T, LiveChecks<Live>>;

/// One decision for a Stage.
struct Rules<'a> {
    facts: Facts<'a, Policies>,
    view: &'a StageView,
    gates: Gates<'a>,
    now: Timestamp,
    plan: Plan<Policies>,
}

pub(super) fn decide(facts: &Facts<'_, Policies>) -> Decision<Policies> {
    let (now, mut plan) = (facts.now, Plan::default());
    match &facts.snapshot.0 {
        Subject::Stage(view) => {
            let mut rules = Rules { facts: *facts, view, gates: Gates::new(view, now), now, plan };
            for family in [Rules::mark, Rules::record_served, Rules::roll_out, Rules::record_acceptance, Rules::clear] {
                family(&mut rules)?;
                if !rules.plan.steps.is_empty() {
                    return Ok(rules.plan);
                }
            }
            plan = rules.plan;
            view.records.clean_up(now, &mut plan);
            // The changes of a policy that has moved away do not wake this Stage.
            if !view.missing.is_empty() {
                plan.wake_at(crate::clock::after(now, jiff::SignedDuration::from_secs(10)));
            }
        }
        Subject::ActiveVector(view) => super::active::decide(facts, view, &mut plan),
        Subject::Records(records) => records.clean_up(now, &mut plan),
        Subject::Policy(view) => plan.steps.extend(status::report(facts, view)?),
        Subject::Project(namespace, policies) => plan.steps.extend(marks::guard(facts, namespace, policies)?),
        Subject::Nothing => {}
    }
    // The memory holds the probes of a running step, and nothing else.
    plan.gone = plan.steps.is_empty() && plan.wake_up.is_none();
    Ok(plan)
}

/// Returns a warning if an override lets `object` pass `gate` (G28).
fn warning(object: &ObjectRef, gate: &GateState) -> Option<Event> {
    let overridden = gate.overridden.as_ref()?;
    let note = format!("gate {} is passed by an override of {}: {}", gate.name, overridden.by, overridden.reason);
    Some(STYLE.event(object.clone(), Severity::Warning, "GateOverridden", note))
}

/// Returns the overrides of `gates`, each with the gates that it has opened.
fn overrides(gates: &[GateState]) -> Vec<ReleaseOverride> {
    let mut names = std::collections::BTreeMap::<_, std::collections::BTreeSet<_>>::new();
    for (gate, it) in gates.iter().filter_map(|gate| Some((gate, gate.overridden.as_ref()?))) {
        names.entry((&it.by, &it.reason)).or_default().insert(gate.name.clone());
    }
    let used = names.into_iter().map(|((by, reason), gates)| {
        let mut used = ReleaseOverride::default();
        (used.by, used.reason, used.gates) =
            (by.clone(), crate::condition::foreign(reason), gates.into_iter().collect());
        used
    });
    used.collect()
}
