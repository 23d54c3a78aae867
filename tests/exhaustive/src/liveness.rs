//! Liveness (S6): from every state, one controller with the newest views comes to rest.
//!
//! Users approve what waits, garbage is collected, deleted Stages are re-created, the server accepts writes, and time
//! advances to each wake-up. Two flows that put different vectors on one Stage never come to rest: they run for an
//! hour, and the number of their promotions is bounded (P51).
//!
//! The run depends on the present alone, so every present on the way to rest is memoized.

use std::fmt::Arguments;

use futures::FutureExt;
use jiff::{SignedDuration, Timestamp};
use konfidence_sdk::event::NoEvents;
use konfidence_sdk::sim::{Violation, violates};
use konfidence_sdk_core::kernel::{End, Ports, apply};
use konfidence_sdk_core::promotion::{Memory, Phase, Promotions};
use konfidence_sdk_sim::promotion::invariants::FlowAtRest;
use konfidence_types::{Stage, VectorTemplate};
use kube::core::ResourceExt;

use crate::hash::hash_of;
use crate::model::Exploration;
use crate::moment::{Kind, View};
use crate::scenario::PROJECT;
use crate::server::Server;
use crate::state::State;
use crate::trace::describe_steps;
use crate::users::UserAction;

/// Maximum number of steps on the way to rest.
const MAX_STEPS: usize = 200;
/// Duration for which a contested Stage is observed.
const CONTEST: SignedDuration = SignedDuration::from_hours(1);
/// Maximum number of promotions of one config in that time: what is due at once, and corrections after 0, 1, 3, 7, 15
/// and 31 minutes.
const MAX_PROMOTIONS: i64 = 8;

/// Receiver of a line for each step on the way to rest.
type Log<'a> = &'a mut dyn FnMut(Arguments<'_>);

impl Exploration {
    /// Checks that the way to `state` violated nothing, and that it comes to rest.
    pub(crate) fn verdict(&self, state: &State, log: Log<'_>) -> Result<(), Violation> {
        if let Some(violation) = &state.violation {
            return Err(Violation::clone(violation));
        }
        let visited = self.converge(&state.live(), self.instants[state.now], log)?;
        self.converging.entries().extend(visited.into_iter().map(|present| (present, ())));
        Ok(())
    }

    /// Runs until nothing is left to do. Returns hashes of the presents that are now known to pass.
    fn converge(&self, start: &View, started: Timestamp, log: Log<'_>) -> Result<Vec<u64>, Violation> {
        let (server, mut now, mut visited) = (Server::new(start), started, Vec::new());
        for _ in 0..MAX_STEPS {
            let live = server.view();
            let present = live.hash(hash_of(&now));
            if self.converging.entries().contains_key(&present) {
                return Ok(visited);
            }
            if visited.is_empty() || !self.scenario.is_contested() {
                visited.push(present);
            }
            let repair = self.scenario.repairs(&live).next();
            if repair.is_none() && self.reconcile(&server, now, log)? {
                continue;
            }
            if let Some(action) = repair.or_else(|| self.awaited_action(&live)) {
                log(format_args!("a user acts: {action:?}"));
                action.perform(&server, now);
                continue;
            }
            match (0..self.flows.len()).filter_map(|flow| self.fresh_plan(&live, flow, now).plan.wake_up).min() {
                None => return self.check_at_rest(&live).map(|()| visited),
                Some(at) if at <= now => return violates("P50", format!("the wake-up at {at} is not after {now}")),
                Some(at) if self.scenario.is_contested() && at.duration_since(started) >= CONTEST => {
                    return self.check_contest(start, &live).map(|()| visited);
                }
                Some(at) => now = at,
            }
            log(format_args!("time passes until {now}"));
        }
        violates("S6", format!("no rest after {MAX_STEPS} steps without a fault"))
    }

    /// Applies the plan of the first flow that has one. Returns whether any had.
    pub(crate) fn reconcile(&self, server: &Server, now: Timestamp, log: Log<'_>) -> Result<bool, Violation> {
        let mut plans = (0..self.flows.len()).map(|flow| self.fresh_plan(&server.view(), flow, now));
        let Some(progress) = plans.find(|it| !it.plan.steps.is_empty()) else { return Ok(false) };
        log(format_args!("the controller applies {}", describe_steps(&progress.plan.steps)));
        let ports = Ports { domain: &Promotions::default(), store: server, clock: &now, events: &NoEvents };
        match apply(&ports, progress.plan.steps.clone(), now, &mut Memory::default(), || true, |_, _| ()).now_or_never()
        {
            Some(applied) if matches!(applied.end, End::Whole) => Ok(true),
            applied => violates("S6", format!("a plan from the newest views fails: {applied:?}")),
        }
    }

    /// Returns what a promotion waits for: an approval, or the correction of a reference to a foreign Stage (P53).
    fn awaited_action(&self, live: &View) -> Option<UserAction> {
        let in_phase = |phase| self.scenario.own_promotions(live).filter(move |it| Phase::of_promotion(it) == phase);
        if let Some(newest) = in_phase(Phase::Waiting).max_by_key(|it| it.spec.sequence) {
            return Some(UserAction::Approve(newest.name_any()));
        }
        in_phase(Phase::InProgress).find_map(|promotion| {
            let stored = promotion.status.as_ref()?.promoted_stage_ref.as_ref()?;
            let (namespace, name) = (live.managed_namespace()?, &promotion.spec.target.name);
            (stored.namespace != namespace || stored.name != *name)
                .then(|| UserAction::EditReference(promotion.name_any(), namespace.to_owned(), name.clone()))
        })
    }

    /// Checks P51.
    fn check_contest(&self, before: &View, after: &View) -> Result<(), Violation> {
        for flow in &self.flows {
            let highest =
                |view: &View| view.of(Kind::Promotion).promotions_of(flow.name()).map(|it| it.spec.sequence).max();
            let created = highest(after).unwrap_or(0) - highest(before).unwrap_or(0);
            if created > MAX_PROMOTIONS {
                return violates("P51", format!("{flow} creates {created} promotions within an hour"));
            }
        }
        Ok(())
    }

    fn check_at_rest(&self, live: &View) -> Result<(), Violation> {
        for key in &self.flows {
            let config = live.config(key.name());
            let flow = FlowAtRest::new(key, config.clone(), live.promotions());
            flow.check()?;
            // Everything is approved and every target exists here, which the simulator cannot assume.
            flow.check_none_left_in(&[Phase::Waiting, Phase::Blocked, Phase::Unknown])?;
            if let Some((config, namespace)) = config.zip(live.managed_namespace())
                && let Some(target) = live.get::<Stage>((namespace, &config.spec.target.name))
                && let Some(source) = live.get::<VectorTemplate>((PROJECT, &config.spec.source.name))
            {
                let vector = source.status.as_ref().and_then(|status| status.latest_vector.as_deref());
                flow.check_target(&target, vector.unwrap_or_default())?;
            }
        }
        Ok(())
    }
}
