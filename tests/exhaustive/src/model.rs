//! The model: the transitions from a state, and the state that each leads to.

use std::sync::Arc;

use jiff::Timestamp;
use konfidence_sdk::kernel::{CheckResult, Op, Step, Task, Write};
use konfidence_sdk::sim::Author;
use konfidence_sdk::store::Key;
use konfidence_sdk_core::promotion::{Action, Promotions};
use konfidence_sdk_sim::promotion::Bug;
use konfidence_types::VectorPromotionConfig;
use serde_json::Value;
use stateright::{Model, Property};

use crate::decisions::Decision;
use crate::hash::Memo;
use crate::moment::View;
use crate::plan::{Next, Plans, Progress};
use crate::scenario::{Quota, Scenario};
use crate::server::{Behaviour, Effect, Server};
use crate::state::{Busy, State};
use crate::users::UserAction;
use crate::views::{Choices, Viewpoint};

/// Number of controllers that are active at once.
const CONTROLLERS: usize = 2;
/// The first instant, in Unix seconds: 2026-03-01, noon.
const START: i64 = 1_772_366_400;
/// Name of the model's only property.
pub(crate) const HOLDS: &str = "every statement holds";

/// One step of the search.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Transition {
    /// A controller decides. Without a live check it makes the first write at once: a decision from an old view
    /// already covers a plan that was decided long ago.
    Decide(Viewpoint),
    /// The busy controller in this slot makes its next write.
    Continue(usize),
    /// The busy controller in this slot restarts. While another is idle, that is the same as a pause.
    Crash(usize),
    User(UserAction),
    /// The server starts or stops refusing writes to Stages.
    ToggleRefusal,
    /// The clock advances to its next instant.
    Wait,
}

/// A scenario under exploration, with everything that is memoized for it.
#[derive(Default)]
pub(crate) struct Exploration {
    pub(crate) scenario: Scenario,
    pub(crate) bug: Option<Bug>,
    pub(crate) flows: Vec<Key<VectorPromotionConfig>>,
    pub(crate) instants: Vec<Timestamp>,
    pub(crate) decisions: Memo<Decision>,
    pub(crate) live_checks: Memo<(CheckResult, Option<i64>)>,
    pub(crate) plans: Plans,
    pub(crate) idle_choices: Memo<Arc<Choices>>,
    /// Present states that are known to come to rest.
    pub(crate) converging: Memo<()>,
}

impl Exploration {
    pub(crate) fn new(scenario: Scenario, bug: Option<Bug>) -> Self {
        let instants = scenario.instants.iter().flat_map(|second| Timestamp::from_second(START + second)).collect();
        Self { flows: scenario.flows(), instants, scenario, bug, ..Self::default() }
    }

    /// Makes the next write of a controller. Returns `None` if it fails or exceeds the budget.
    fn write(&self, state: &mut State, live: &View, busy: &Busy) -> Option<()> {
        let Next::Continue(progress) = &busy.next else { return None };
        let (refuses_stages, drops_mirrors) = (state.refuses_stages, !self.scenario.keeps_status);
        let behaviour = Behaviour { bug: self.bug, refuses_stages, drops_mirrors };
        let (effect, next) = self.plans.advance(progress, live, behaviour)?;
        if let Some(effect) = effect {
            state.budget.spend(self.quota(live, busy, progress))?;
            self.record(state, &effect, Author::Controller);
        }
        state.busy.push(Busy { next, ..*busy });
        Some(())
    }

    /// Returns the quota that the next write of `progress` counts against.
    fn quota(&self, live: &View, busy: &Busy, progress: &Progress) -> Option<Quota> {
        let write = progress.writes.first()?;
        match write.action {
            Action::Create => Some(Quota::Creations),
            Action::Fence => write.is_stale_fence(live).then_some(Quota::StaleFences),
            Action::ReportReady | Action::WriteConfigStatus => {
                let status =
                    status_patch(&progress.plan.steps[write.step]).filter(|it| it.get("sequence").is_none())?;
                let fresh = self.fresh_plan(live, busy.flow, self.instants[busy.now]);
                fresh.plan.steps.iter().all(|step| status_patch(step) != Some(status)).then_some(Quota::StaleReports)
            }
            _ => None,
        }
    }

    /// Appends a write to the history and checks it.
    fn record(&self, state: &mut State, effect: &Effect, author: Author) {
        state.push(effect.kind, &effect.moment, self.scenario.max_age);
        if let Err(violation) = state.check(&self.scenario, effect, author) {
            state.violation = Some(Arc::new(violation));
        }
    }

    /// Drops whatever cannot influence the future.
    fn reduce(&self, state: &mut State) {
        if state.violation.is_some() {
            state.busy.clear();
            return;
        }
        let live = state.live();
        if self.scenario.is_reduced {
            self.drop_settled_moments(state, &live);
        }
        self.drop_redundant_plans(state, &live);
        state.prune_ledger(&self.scenario, &live);
    }
}

fn status_patch(step: &Step<Promotions>) -> Option<&Value> {
    let Task::Write(Write { op: Op::PatchStatus(merge), .. }) = &step.task else { return None };
    merge.get("status")
}

impl Model for Exploration {
    type State = State;
    type Action = Transition;

    /// Starts with initialised configs at rest, whose sources have just got their first vector.
    fn init_states(&self) -> Vec<State> {
        let (server, now) = (Server::new(&View::default()), self.instants[0]);
        for (kind, object) in self.scenario.objects() {
            server.insert(kind, object);
        }
        while self.reconcile(&server, now, &mut |_| {}) == Ok(true) {}
        for source in self.scenario.sources() {
            UserAction::Publish(source, 1).perform(&server, now);
        }
        vec![State::initial(server.view(), self.scenario.budget)]
    }

    fn actions(&self, state: &State, transitions: &mut Vec<Transition>) {
        if state.violation.is_some() {
            return;
        }
        let live = state.live();
        for (slot, busy) in state.busy.iter().enumerate() {
            if let Next::Continue(_) = busy.next {
                transitions.push(Transition::Continue(slot));
            } else {
                let choices = self.choices(state, &live, Some(slot));
                transitions.extend(choices.viewpoints.into_iter().map(Transition::Decide));
            }
        }
        if state.busy.len() < CONTROLLERS {
            transitions.extend(self.idle_choices(state, &live).viewpoints.iter().copied().map(Transition::Decide));
        } else {
            transitions.extend((0..CONTROLLERS).map(Transition::Crash));
        }
        transitions.extend(self.scenario.user_actions(&live, state.budget).into_iter().map(Transition::User));
        let may_toggle = state.refuses_stages || state.budget.allows(Quota::Refusals);
        transitions.extend(may_toggle.then_some(Transition::ToggleRefusal));
        transitions.extend((state.now + 1 < self.instants.len()).then_some(Transition::Wait));
    }

    fn next_state(&self, state: &State, transition: Transition) -> Option<State> {
        let (live, mut new) = (state.live(), state.clone());
        match transition {
            Transition::Decide(point) => {
                let (progress, was_checked) = self.decide_from(state, &live, &point);
                if let Some(slot) = point.slot {
                    new.busy.remove(slot);
                }
                let busy = Busy { next: Next::Continue(progress), flow: point.flow, now: point.now, hash: 0 };
                if was_checked {
                    new.busy.push(busy);
                } else {
                    self.write(&mut new, &live, &busy)?;
                }
            }
            Transition::Continue(slot) => {
                let busy = new.busy.remove(slot);
                self.write(&mut new, &live, &busy)?;
            }
            Transition::Crash(slot) => {
                new.busy.remove(slot);
                return Some(new);
            }
            Transition::User(action) => {
                let server = Server::new(&live);
                new.budget.spend(action.quota())?;
                action.perform(&server, self.instants[state.now])?;
                for effect in server.take_effects() {
                    self.record(&mut new, &effect, Author::User);
                }
            }
            Transition::ToggleRefusal => {
                new.refuses_stages = !state.refuses_stages;
                new.budget.spend(new.refuses_stages.then_some(Quota::Refusals))?;
            }
            Transition::Wait => new.now += 1,
        }
        self.reduce(&mut new);
        Some(new)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always(HOLDS, |model: &Self, state| model.verdict(state, &mut |_| {}).is_ok())]
    }
}
