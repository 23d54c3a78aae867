//! The states of the search, their successors, and what has to hold.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex};

use futures::FutureExt;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::Namespace;
use konfidence_sdk::clock::{Clock, ManualClock};
use konfidence_sdk::kernel::Budget;
use konfidence_sdk::policy::{Policies, Unit};
use konfidence_sdk::promotion::Promotions;
use konfidence_types::{Landscape, VectorPromotionConfig, VectorTemplate};

use super::User;
use super::server::{Contents, Objects, SLOTS, Server, merged};
use crate::releases::world::*;

const STAGE: usize = 0;
const PROMOTION: usize = 1;
const NAMESPACE: usize = 2;
const POLICY: usize = 3;

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Actor {
    Promotion,
    Stage,
    Project,
    Status,
}

/// Each with the slots that it reads.
const ACTORS: [(Actor, &[usize]); 4] = [
    (Actor::Project, &[NAMESPACE, POLICY]),
    (Actor::Stage, &[STAGE, PROMOTION, NAMESPACE, POLICY]),
    (Actor::Status, &[STAGE, NAMESPACE, POLICY]),
    (Actor::Promotion, &[STAGE, PROMOTION, NAMESPACE, POLICY]),
];

/// The number of one content of an object.
type Id = usize;
/// Writes: a slot, and its content before and after.
type Plan = Vec<(usize, Id, Id)>;
/// The live contents, the one that a cache shows instead, and the number of times that the clock has moved.
type Input = (Actor, Vec<(usize, Id)>, Option<(usize, Id)>, i32);

#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct State {
    /// Every content that each slot has had.
    histories: [Vec<Id>; 4],
    /// The rest of the plan of the controller that has paused.
    paused: Plan,
    /// Number of the user's actions that are done.
    done: usize,
    ticks: i32,
    /// Number of plans that may still rest on an old cache. Without a bound, two caches could undo each other's stamps for ever.
    stale_plans: u8,
    /// Whether the policy has been closed for longer than a clearance lasts.
    is_long_closed: bool,
    /// Whether a closed policy has reported `Enforced`.
    is_enforced: bool,
}

impl State {
    /// Forgets the contents that no cache can show any more.
    fn reduced(mut self) -> Self {
        if self.stale_plans == 0 {
            self.histories = std::array::from_fn(|slot| vec![self.live(slot)]);
        }
        self
    }

    fn live(&self, slot: usize) -> Id {
        *self.histories[slot].last().unwrap()
    }
}

#[derive(Default)]
struct Search {
    start: Timestamp,
    fixed: Objects,
    contents: Vec<Arc<Value>>,
    ids: HashMap<String, Id>,
    plans: HashMap<Input, Plan>,
}

fn name(slot: usize) -> (String, String) {
    (SLOTS[slot].0.into(), SLOTS[slot].1.into())
}

fn is_closed(policy: &Value) -> bool {
    policy["spec"]["gates"][0].is_object() && policy["spec"]["lifted"] != true
}

/// Returns the number of states, or the statement that one of them violates.
pub(super) fn explore(world: &World, script: &[User]) -> Result<usize, &'static str> {
    let all = [
        World::all::<Stage>,
        World::all::<VectorPromotion>,
        World::all::<Namespace>,
        World::all::<StagePolicy>,
        World::all::<Landscape>,
        World::all::<VectorPromotionConfig>,
        World::all::<VectorTemplate>,
    ];
    let named = |it: Value| {
        ((it["kind"].as_str().unwrap().to_owned(), it["metadata"]["name"].as_str().unwrap().to_owned()), Arc::new(it))
    };
    let mut search = Search {
        start: world.clock.now(),
        fixed: all.into_iter().flat_map(|all| all(world)).map(named).collect(),
        ..Search::default()
    };
    let histories =
        std::array::from_fn(|slot| vec![search.id(search.fixed.get(&name(slot)).cloned().unwrap_or_default())]);
    let first = State {
        histories,
        stale_plans: std::env::var("KONFIDENCE_STALE_PLANS").map_or(1, |it| it.parse().unwrap()),
        is_enforced: is_closed(&world.get::<StagePolicy>("main")),
        ..State::default()
    };
    let (mut seen, mut next) = (HashSet::from([first.clone()]), std::collections::VecDeque::from([first]));
    while let Some(state) = next.pop_front() {
        let successors = search.successors(&state, script).and_then(|all| search.comes_through(&state).map(|()| all));
        let successors = successors
            .inspect_err(|_| state.histories.iter().flatten().for_each(|id| println!("{}", search.contents[*id])))?;
        next.extend(successors.into_iter().map(State::reduced).filter(|it| seen.insert(it.clone())));
        assert!(seen.len() < 2_000_000, "the controllers do not come to rest");
    }
    Ok(seen.len())
}

impl Search {
    fn id(&mut self, content: Arc<Value>) -> Id {
        let mut sorted = (*content).clone();
        sorted.sort_all_objects();
        *self.ids.entry(sorted.to_string()).or_insert_with(|| {
            self.contents.push(content);
            self.contents.len() - 1
        })
    }

    /// Runs the real domain.
    fn plan(&mut self, state: &State, (actor, slots): (Actor, &[usize]), old: Option<(usize, Id)>) -> Plan {
        let input = (actor, slots.iter().map(|slot| (*slot, state.live(*slot))).collect(), old, state.ticks);
        if let Some(known) = self.plans.get(&input) {
            return known.clone();
        }
        let object = |(slot, id): &(usize, Id)| (name(*slot), self.contents[*id].clone());
        let live = self.fixed.clone().into_iter().chain(input.1.iter().map(object)).collect();
        let server =
            Server(Arc::new(Mutex::new(Contents { live, old: old.iter().map(object).collect(), writes: Vec::new() })));
        let (clock, mut budget) =
            (ManualClock::new(self.start + SignedDuration::from_secs(61) * state.ticks), Budget::DEFAULT);
        budget.conflicts = 0;
        let judge = |unit| {
            Policies::over(server.clone()).with_clock(clock.clone()).with_budget(budget).reconcile(&unit).now_or_never()
        };
        _ = match actor {
            Actor::Promotion => {
                let promotions = Promotions::over(server.clone()).with_clock(clock.clone()).with_budget(budget);
                promotions.domain().await_policies(server.clone());
                promotions.reconcile(&Key::new("bakery", "prod")).now_or_never()
            }
            Actor::Stage => judge(Unit::Stage(prod())),
            Actor::Project => judge(Unit::Project("bakery".into())),
            Actor::Status => judge(Unit::Policy(Key::new("bakery", "main"))),
        };
        let writes = std::mem::take(&mut server.0.lock().unwrap().writes);
        let plan: Plan =
            writes.into_iter().map(|(slot, before, after)| (slot, self.id(before), self.id(after))).collect();
        self.plans.insert(input, plan.clone());
        plan
    }

    fn write(&self, state: &mut State, slot: usize, id: Id) -> Result<(), &'static str> {
        let (before, after) = (&self.contents[state.live(slot)], &self.contents[id]);
        if slot == STAGE && state.is_enforced && after["spec"]["vector"] == vector(1) && before["spec"] != after["spec"]
        {
            return Err("a Stage is written under a closed policy that is enforced");
        }
        if slot == POLICY && !after.is_null() {
            let mut conditions = after["status"]["conditions"].as_array().into_iter().flatten();
            state.is_enforced |= conditions.any(|it| {
                it["type"] == "Enforced"
                    && it["status"] == "True"
                    && it["observedGeneration"] == after["metadata"]["generation"]
            });
            state.is_enforced &= is_closed(after);
            state.is_long_closed &= is_closed(after);
        }
        state.histories[slot].push(id);
        // A plan ends at a conflict.
        if let Some(first) =
            state.paused.iter().position(|it| it.0 == slot).filter(|first| state.paused[*first].1 != id)
        {
            state.paused.truncate(first);
        }
        Ok(())
    }

    fn successors(&mut self, state: &State, script: &[User]) -> Result<Vec<State>, &'static str> {
        let (mut all, mut plans) = (Vec::new(), std::collections::BTreeMap::new());
        for actor in ACTORS {
            let older = actor
                .1
                .iter()
                .flat_map(|slot| state.histories[*slot].iter().rev().skip(1).map(|id| Some((*slot, *id))));
            plans.extend(older.chain([None]).map(|old| (self.plan(state, actor, old), u8::from(old.is_some()))));
        }
        for (plan, cost) in plans.into_iter().filter(|(plan, _)| !plan.is_empty()) {
            let state = &State { stale_plans: state.stale_plans - cost, ..state.clone() };
            let runs = |id: Id| self.contents[id]["status"]["state"] == "InProgress";
            if state.is_long_closed
                && plan.iter().any(|it| it.0 == STAGE && self.contents[it.2]["spec"] != self.contents[it.1]["spec"])
                && !runs(state.live(PROMOTION))
            {
                return Err("a promotion starts although a gate has been closed for longer than a clearance lasts");
            }
            // One controller pauses before any write. The other crashes after any, or completes its plan.
            all.push(State { paused: plan.clone(), ..state.clone() });
            let mut next = state.clone();
            for (slot, _, after) in plan {
                self.write(&mut next, slot, after)?;
                all.push(next.clone());
            }
        }
        if !state.paused.is_empty() {
            let mut next = state.clone();
            let (slot, _, after) = next.paused.remove(0);
            self.write(&mut next, slot, after)?;
            all.push(next);
        }
        all.extend(script.get(state.done).map(|action| self.act(state, *action)).transpose()?);
        Ok(all)
    }

    fn act(&mut self, state: &State, action: User) -> Result<State, &'static str> {
        let (mut next, policy) = (State { done: state.done + 1, ..state.clone() }, &self.contents[state.live(POLICY)]);
        let new = |slot: usize, namespace: &Value, spec| {
            let metadata = json!({"name": SLOTS[slot].1, "namespace": namespace, "uid": state.done.to_string()});
            json!({"apiVersion": "konfidence.cloud/v1alpha1", "kind": SLOTS[slot].0, "metadata": metadata, "spec": spec})
        };
        let (slot, content) = match action {
            User::Wait => return Ok(State { ticks: state.ticks + 1, is_long_closed: is_closed(policy), ..next }),
            User::DeletePolicy => (POLICY, Value::Null),
            User::RecreateStage => (
                STAGE,
                merged(
                    &Value::Null,
                    &new(STAGE, &self.fixed[&name(STAGE)]["metadata"]["namespace"], yaml("vector: ''")),
                ),
            ),
            User::Apply(fields) if policy.is_null() => (
                POLICY,
                merged(
                    policy,
                    &new(
                        POLICY,
                        &json!("bakery"),
                        yaml(&format!("target: {{landscape: eu, stages: [prod]}}, {fields}")),
                    ),
                ),
            ),
            User::Apply(fields) => (POLICY, merged(policy, &json!({"spec": yaml(fields)}))),
        };
        let id = self.id(Arc::new(content));
        self.write(&mut next, slot, id).map(|()| next)
    }

    /// With an open policy and healthy controllers, the promotion succeeds. It may fail only if it had started (G8).
    fn comes_through(&mut self, state: &State) -> Result<(), &'static str> {
        let policy = &self.contents[state.live(POLICY)];
        if policy.is_null() || is_closed(policy) || !state.paused.is_empty() {
            return Ok(());
        }
        let mut end = state.clone();
        for _ in 0..40 {
            let Some(plan) = ACTORS.into_iter().map(|actor| self.plan(&end, actor, None)).find(|plan| !plan.is_empty())
            else {
                // A resumption backs off.
                end.ticks += 1;
                if self.contents[end.live(PROMOTION)]["status"]["state"] == "InProgress" {
                    continue;
                }
                break;
            };
            plan.into_iter().try_for_each(|(slot, _, after)| self.write(&mut end, slot, after))?;
        }
        match [state, &end].map(|it| self.contents[it.live(PROMOTION)]["status"]["state"].as_str()) {
            [_, Some("Succeeded")] | [Some("InProgress" | "Failed"), Some("Failed")] => Ok(()),
            _ => Err("an open gate is never passed"),
        }
    }
}
