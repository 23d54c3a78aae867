//! Explanation of a Landscape: the reason of its condition `Ready`, and the next steps.

use konfidence_sdk_core::kernel::{Explain, Fact, FactState, Facts, Plan};
use konfidence_sdk_core::store::ObjectRef;
use konfidence_types::{LandscapeReason, condition, condition_type};

use super::decide::{judge, needs_attention};
use super::steps::describe;
use super::{LandscapeSnapshot, LandscapeView, Landscapes, unreadable};

impl Explain for Landscapes {
    fn explain(facts: &Facts<'_, Self>, plan: &Plan<Self>) -> Fact {
        let key = facts.key;
        let landscape = match facts.snapshot {
            LandscapeView::Absent => Fact::new("landscape", FactState::Note, format!("Landscape {key} does not exist")),
            LandscapeView::Unreadable { cause, .. } => {
                let ready = ready(LandscapeReason::ObjectUnreadable, &unreadable::message(cause));
                Fact::new("landscape", ready.state, format!("Landscape {key}")).with([ready])
            }
            LandscapeView::Readable(snapshot) => {
                let judgement = judge(snapshot, None, facts.now);
                let ready = ready(judgement.reason, &judgement.message);
                let (project, namespace) = (&*snapshot.project, &*snapshot.wanted);
                let state = if plan.steps.is_empty() { ready.state } else { FactState::Active };
                Fact::new("landscape", state, format!("Landscape {key} of project {project}, namespace {namespace}"))
                    .detail("project", project)
                    .detail("namespace", namespace)
                    .with(reported(snapshot, judgement.reason))
                    .with([ready])
            }
        };
        let steps: Vec<_> = plan.steps.iter().map(describe).collect();
        let next = Fact::new("next", FactState::Active, format!("next: {}", steps.join(", ")));
        landscape.object(ObjectRef::named(key)).with((!steps.is_empty()).then(|| next.detail("steps", steps)))
    }
}

/// Describes `Ready` as it is once the plan has been applied.
fn ready(reason: LandscapeReason, message: &str) -> Fact {
    let state = match reason {
        LandscapeReason::LandscapeReconciled => FactState::Done,
        reason if needs_attention(reason) => FactState::Blocked,
        _ => FactState::Waiting,
    };
    Fact::new("ready", state, format!("{reason}: {message}")).reason(reason.as_str())
}

/// Describes the stored `Ready` if its reason is not the `decided` one: only the controller knows its own namespace
/// and that a write was refused.
fn reported(snapshot: &LandscapeSnapshot, decided: LandscapeReason) -> Option<Fact> {
    let stored = condition(&snapshot.landscape.status.as_ref()?.conditions, condition_type::READY)?;
    let text = format!("the controller last reported {}: {}", stored.reason, stored.message);
    (stored.reason != decided.as_str()).then(|| Fact::new("reported", FactState::Note, text))
}
