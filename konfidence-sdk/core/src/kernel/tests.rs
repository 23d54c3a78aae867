//! Tests of the kernel's rules, with a domain whose decisions are scripted.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use futures::executor::block_on;
use jiff::{SignedDuration, Timestamp};
use konfidence_types::{Stage, StageSpec};
use serde_json::{Value, json};

use super::*;
use crate::clock::{ManualClock, ScaledClock};
use crate::event::{Event, EventSink, RecordedEvents, Severity};
use crate::store::{
    Fault, FaultyStore, Key, MemoryStore, ObjectRef, ObjectStore, RecordingStore, StaleStore, StoreError, Verb, Version,
};

type Decide = Box<dyn Fn(&Facts<'_, Scripted>) -> Decision<Scripted> + Send + Sync>;
type Store = RecordingStore<FaultyStore<StaleStore>>;

/// Its decisions are played in order; after them, nothing is to be done.
#[derive(Default)]
struct Scripted(Mutex<VecDeque<Decide>>);

domain_store! {
    /// One kind is enough.
    trait Stages: Stage
}

struct Loaded {
    stage: Seen<Stage>,
    decide: Option<Decide>,
}

impl Domain for Scripted {
    const NAME: &'static str = "scripted";
    type Store = dyn Stages;
    type Key = Key<Stage>;
    type Snapshot = Loaded;
    type Action = &'static str;
    type Check = &'static str;
    type Effect = &'static str;
    type Memory = Vec<String>;

    async fn load(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        _: &Self::Memory,
    ) -> Result<Loaded, StoreError> {
        Ok(Loaded { stage: read.get(key).await?, decide: self.0.lock().unwrap().pop_front() })
    }

    fn decide(facts: &Facts<'_, Self>) -> Decision<Self> {
        facts.snapshot.decide.as_ref().map_or_else(|| Ok(Plan::default()), |decide| decide(facts))
    }

    async fn verify(
        &self,
        read: &Reader<'_, Self::Store>,
        key: &Self::Key,
        snapshot: &mut Loaded,
        _: &&'static str,
    ) -> Result<CheckResult, StoreError> {
        Ok((read.get(key).await? == snapshot.stage).into())
    }

    fn kinds(kinds: &mut impl KindVisitor<Self>) {
        kinds.kind(KindUse::<Stage, _>::watched(|_, stage| {
            // Whatever its name, and whether or not it parses.
            Box::pin(async move { Ok([stage.key.clone()].into()) })
        }));
    }

    async fn perform(&self, effect: &&'static str, memory: &mut Vec<String>) -> Result<(), Failure> {
        if *effect == "refused" {
            let server_message = "no such registry".to_owned();
            return Err(Failure::Refused { message: server_message.clone(), server_message });
        }
        memory.push(format!("performed {effect}"));
        Ok(())
    }

    fn note(memory: &mut Vec<String>, _: &Loaded, report: &Report<Self>) -> Vec<Event> {
        memory.push(format!("{} {}", report.step.action, if report.result.is_ok() { "done" } else { "failed" }));
        report.failure().filter(|_| report.step.action == "noted").map(|_| event("Noted")).into_iter().collect()
    }
}

struct Bench {
    store: Store,
    clock: ManualClock,
    events: RecordedEvents,
    memory: Vec<String>,
    budget: Budget,
}

fn noon() -> Timestamp {
    "2026-09-01T12:00:00Z".parse().unwrap()
}

fn dev() -> Key<Stage> {
    Key::new("bakery-eu", "dev")
}

fn stage(vector: &str) -> Stage {
    let mut stage = Stage::new("dev", StageSpec { vector: vector.into() });
    stage.metadata.namespace = Some("bakery-eu".into());
    stage
}

fn event(reason: &'static str) -> Event {
    let regarding = ObjectRef::named(&dev());
    Event { regarding, severity: Severity::Normal, reason, action: "Test", note: String::new(), identity: None }
}

fn vector(vector: &str) -> Value {
    json!({ "spec": { "vector": vector } })
}

/// Writes `vector` on the version that the snapshot read.
fn write(facts: &Facts<'_, Scripted>, action: &'static str, to: &str) -> Step<Scripted> {
    let version = facts.snapshot.stage.found().map(|stage| Version::of(&**stage)).unwrap_or_default();
    Step::write(action, Write::patch(&dev(), version, vector(to)))
}

#[allow(clippy::unnecessary_wraps, reason = "it ends a decision")]
fn plan(steps: impl IntoIterator<Item = Step<Scripted>>) -> Decision<Scripted> {
    Ok(Plan { steps: steps.into_iter().collect(), ..Plan::default() })
}

impl Bench {
    /// Creates a Stage with the vector `v1`, seen by every cache.
    fn new() -> Self {
        let clock = ManualClock::new(noon());
        let server = MemoryStore::with_clock(Arc::new(clock.clone()));
        block_on(server.create(&stage("v1"))).unwrap();
        let stale = StaleStore::new(server);
        stale.catch_up::<Stage>();
        let store = RecordingStore::new(FaultyStore::new(stale, 0));
        Self { store, clock, events: RecordedEvents::default(), memory: Vec::new(), budget: Scripted::BUDGET }
    }

    fn server(&self) -> &MemoryStore {
        self.store.inner().inner().inner()
    }

    fn catch_up(&self) {
        self.store.inner().inner().catch_up::<Stage>();
    }

    fn fail(&self, verb: Verb, fault: Fault) {
        self.store.inner().fail_next::<Stage>(verb, fault);
    }

    fn vector(&self) -> String {
        block_on(self.server().get(&dev())).unwrap().unwrap().spec.vector.clone()
    }

    /// Changes the Stage as another writer; no cache shows the change yet.
    fn meddle(&self, to: &str) {
        let stage: Arc<Stage> = block_on(self.server().get(&dev())).unwrap().unwrap();
        let patch = crate::store::Patch::new(Version::of(&*stage), vector(to));
        block_on(self.server().patch(&dev(), &patch)).unwrap();
    }

    fn pass(&mut self, decisions: impl IntoIterator<Item = Decide>) -> Result<Outcome, Interrupted> {
        let domain = Scripted(Mutex::new(decisions.into_iter().collect()));
        let ports = Ports { domain: &domain, store: &self.store, clock: &self.clock, events: &self.events };
        block_on(reconcile(&ports, &self.budget, &NoObserver, &mut self.memory, &dev()))
    }

    /// Runs a pass whose first decision returns these steps.
    fn steps(
        &mut self,
        steps: impl Fn(&Facts<'_, Scripted>) -> Vec<Step<Scripted>> + Send + Sync + 'static,
    ) -> Result<Outcome, Interrupted> {
        self.pass([decision(move |facts| plan(steps(facts)))])
    }
}

fn decision(decide: impl Fn(&Facts<'_, Scripted>) -> Decision<Scripted> + Send + Sync + 'static) -> Decide {
    Box::new(decide)
}

#[test]
fn kd_a_step_follows_what_an_earlier_step_of_its_plan_wrote() {
    let mut bench = Bench::new();
    let outcome = bench.steps(|facts| vec![write(facts, "first", "v2"), write(facts, "second", "v3")]).unwrap();
    assert_eq!((outcome.steps, bench.vector()), (2, "v3".to_owned()));
    assert_eq!(bench.memory, ["first done", "second done"]);

    let of_a_create = |facts: &Facts<'_, Scripted>| {
        let version = facts.snapshot.stage.found().map(|stage| Version::of(&**stage)).unwrap_or_default();
        vec![
            Step::write("delete", Write::delete::<Stage>(&dev(), version)),
            Step::write("create", Write::create(&stage("v4"))),
            Step::write("patch", Write::patch(&dev(), Expected::Own, vector("v5"))),
        ]
    };
    bench.catch_up();
    assert_eq!(bench.steps(of_a_create).unwrap().steps, 3);
    assert_eq!(bench.vector(), "v5");
}

#[test]
fn kd_an_exact_version_conflicts_with_an_earlier_step() {
    let mut bench = Bench::new();
    let steps = |facts: &Facts<'_, Scripted>| {
        let version = Version::of(&**facts.snapshot.stage.found().unwrap());
        let exactly = Write::patch(&dev(), Expected::Exactly(version), vector("v3"));
        vec![write(facts, "first", "v2"), Step::write("second", exactly)]
    };
    let own = decision(|facts| {
        let report = &facts.failures[0];
        assert_eq!(report.step.action, "second");
        let own = report.versions.resolve(&crate::kernel::Target::of(&dev()), &Expected::Own).unwrap();
        assert_eq!(own, facts.snapshot.stage.found().map(|stage| Version::of(&**stage)));
        Ok(Plan::default())
    });
    bench.pass([decision(move |facts| plan(steps(facts))), own]).unwrap();
    assert_eq!(bench.vector(), "v2");
}

#[test]
fn an_unexpected_response_counts_as_a_refusal() {
    let mut bench = Bench::new();
    let look = |_: &Op, written: &Written| match written.object::<Stage>() {
        Some(stage) if stage.spec.vector == "v2" => {
            Err(StoreError::Forbidden { object: ObjectRef::of(&*stage), message: "not v2".into() })
        }
        _ => Ok(()),
    };
    let interrupted = bench.steps(move |facts| vec![write(facts, "first", "v2").answered(look)]).unwrap_err();
    assert!(interrupted.failure.is_refusal(), "{interrupted}");
    assert_eq!((interrupted.steps, bench.vector()), (0, "v2".to_owned()));
}

#[test]
fn kd_no_write_is_unconditional() {
    let mut bench = Bench::new();
    let own = |_: &Facts<'_, Scripted>| vec![Step::write("own", Write::patch(&dev(), Expected::Own, vector("v2")))];
    let interrupted = bench.steps(own).unwrap_err();
    assert!(interrupted.failure.is_refusal(), "{interrupted}");
    assert_eq!(bench.store.writes(), []);
}

#[test]
fn ke_after_a_conflict_the_object_is_read_live() {
    let mut bench = Bench::new();
    bench.meddle("theirs");
    let again = decision(|facts| {
        assert_eq!(facts.snapshot.stage.found().unwrap().spec.vector, "theirs");
        assert!(facts.failures[0].failure().unwrap().needs_new_decision());
        plan([write(facts, "again", "v2")])
    });
    bench.pass([decision(|facts| plan([write(facts, "first", "v2")])), again]).unwrap();
    assert_eq!(bench.vector(), "v2");
}

#[test]
fn ke_too_many_conflicts_end_the_pass_with_a_wake_up() {
    let mut bench = Bench::new();
    let stale = || {
        decision(|_| {
            let version = Version { uid: String::new(), resource_version: "1000".into() };
            plan([Step::write("stale", Write::patch(&dev(), version, vector("v2")))])
        })
    };
    let outcome = bench.pass((0..32).map(|_| stale())).unwrap();
    assert_eq!(outcome.wake_up, Some(noon() + Budget::default().contended));
    assert_eq!(bench.store.writes().len(), 9);
}

#[test]
fn kf_a_kind_that_is_not_served_is_no_absent_object() {
    let mut bench = Bench::new();
    bench.fail(Verb::Get, Fault::NotServed);
    assert!(bench.pass([]).unwrap_err().to_string().contains("does not serve"));

    let read = Reader::cached(&bench.store as &dyn Stages).optional();
    bench.fail(Verb::Get, Fault::NotServed);
    assert_eq!(block_on(read.get(&dev())).unwrap(), Seen::NotServed);
    bench.fail(Verb::ListLive, Fault::NotServed);
    assert_eq!(block_on(read.live().list(&crate::store::Query::<Stage>::all())).unwrap().items, []);
}

#[test]
fn kg_what_changed_nothing_is_not_decided_again_at_once() {
    let mut bench = Bench::new();
    let nothing = || decision(|facts| plan([write(facts, "nothing", "v1")]));
    let outcome = bench.pass((0..32).map(|_| nothing())).unwrap();
    assert!(outcome.retry);
    assert_eq!(bench.store.writes().len(), 1);
}

#[test]
fn kg_the_budget_limits_plans_that_change_nothing() {
    let mut bench = Bench::new();
    bench.budget.unchanged = 2;
    let nothing = || decision(|facts| plan([write(facts, "nothing", "v1")]));
    assert!(bench.pass((0..32).map(|_| nothing())).unwrap().retry);
    assert_eq!(bench.store.writes().len(), 3);
}

#[test]
fn kg_a_refusal_that_is_decided_again_ends_in_a_retry() {
    let mut bench = Bench::new();
    let refused = || decision(|_| plan([Step::effect("push", "refused")]));
    let outcome = bench.pass((0..32).map(|_| refused())).unwrap();
    assert!(outcome.retry);
    assert_eq!(bench.memory, ["push failed"; 4]);
}

#[test]
fn kh_events_are_of_steps_that_were_done() {
    let mut bench = Bench::new();
    bench.fail(Verb::Patch, Fault::Forbidden);
    let steps = |facts: &Facts<'_, Scripted>| vec![write(facts, "refused", "v2").event(event("Refused"))];
    assert!(bench.steps(steps).unwrap_err().failure.is_refusal());
    assert_eq!(bench.events.reasons(), [""; 0]);
}

#[test]
fn kh_a_domain_reports_what_it_notes() {
    let mut bench = Bench::new();
    bench.fail(Verb::Patch, Fault::Forbidden);
    bench.steps(|facts| vec![write(facts, "noted", "v2")]).unwrap_err();
    assert_eq!(bench.events.reasons(), ["Noted"]);
}

#[test]
fn kh_a_held_event_is_emitted_last_unless_retracted() {
    let mut bench = Bench::new();
    let steps = |facts: &Facts<'_, Scripted>| {
        vec![write(facts, "start", "v2").held_event(event("Started")), write(facts, "go on", "v3").event(event("On"))]
    };
    bench.steps(steps).unwrap();
    assert_eq!(bench.events.take().iter().map(|it| it.reason).collect::<Vec<_>>(), ["On", "Started"]);

    bench.catch_up();
    let retracted = |facts: &Facts<'_, Scripted>| {
        vec![write(facts, "start", "v4").held_event(event("Started")), write(facts, "end", "v5").retracting()]
    };
    bench.steps(retracted).unwrap();
    assert_eq!(bench.events.reasons(), [""; 0]);

    // A failed pass still emits the events of its successful steps.
    bench.catch_up();
    let cut = |facts: &Facts<'_, Scripted>| {
        vec![write(facts, "start", "v6").held_event(event("Started")), Step::write("taken", Write::create(&stage("")))]
    };
    bench.fail(Verb::Create, Fault::Unavailable);
    assert_eq!(bench.steps(cut).unwrap_err().steps, 1);
    assert_eq!(bench.events.reasons(), ["Started"]);
}

#[test]
fn a_failure_means_what_its_step_says() {
    use Fault::{Conflict, Forbidden, NotFound, Unavailable};
    let both = |on_failure: OnFailure, fault: Fault| {
        let mut bench = Bench::new();
        bench.fail(Verb::Patch, fault);
        let steps = move |facts: &Facts<'_, Scripted>| {
            vec![write(facts, "first", "v2").on_failure(on_failure), write(facts, "second", "v3")]
        };
        let is_interrupted = bench.steps(steps).is_err();
        (bench.memory.len(), is_interrupted)
    };
    for (on_failure, by_fault) in [
        (OnFailure::STRICT, [(Conflict, 1, false), (NotFound, 1, false), (Forbidden, 1, true), (Unavailable, 1, true)]),
        (
            OnFailure::INFORM,
            [(Conflict, 1, false), (NotFound, 1, false), (Forbidden, 1, false), (Unavailable, 1, false)],
        ),
        (
            OnFailure::INDEPENDENT,
            [(Conflict, 2, false), (NotFound, 2, false), (Forbidden, 2, false), (Unavailable, 1, true)],
        ),
        (
            OnFailure::CONVENIENCE,
            [(Conflict, 2, false), (NotFound, 2, false), (Forbidden, 2, false), (Unavailable, 2, false)],
        ),
        (OnFailure::FENCE, [(Conflict, 1, false), (NotFound, 2, false), (Forbidden, 2, false), (Unavailable, 1, true)]),
    ] {
        for (fault, steps, is_interrupted) in by_fault {
            assert_eq!(both(on_failure, fault), (steps, is_interrupted), "{on_failure:?} {fault:?}");
        }
    }
}

fn shows(expected: &'static str) -> Guard<dyn Stages> {
    let view = |stage: Option<&Stage>| json!(stage.map(|stage| &stage.spec.vector));
    Guard::holds(&dev(), view, json!(expected))
}

#[test]
fn a_guard_that_does_not_hold_ends_the_plan() {
    let mut bench = Bench::new();
    bench.meddle("theirs");
    let steps = |facts: &Facts<'_, Scripted>| vec![Step::guard("look", shows("v1")), write(facts, "write", "v2")];
    bench.steps(steps).unwrap();
    assert_eq!(bench.memory, ["look failed"]);

    let steps = |_: &Facts<'_, Scripted>| vec![Step::guard("look", shows("theirs")), Step::effect("push", "image")];
    bench.memory.clear();
    bench.steps(steps).unwrap();
    assert_eq!(bench.memory, ["look done", "performed image", "push done"]);
}

#[test]
fn a_taken_name_is_adopted_only_where_it_looks_the_same() {
    for (looks, done) in [("v1", 1), ("v2", 0)] {
        let mut bench = Bench::new();
        let steps = move |_: &Facts<'_, Scripted>| {
            vec![Step::write("create", Write::create(&stage("v1"))).adopting(shows(looks))]
        };
        assert_eq!(bench.steps(steps).unwrap().steps, done);
    }
}

#[test]
fn no_step_begins_after_its_latest_time() {
    let mut bench = Bench::new();
    bench.steps(|facts| vec![write(facts, "late", "v2").not_after(facts.now - SignedDuration::from_secs(1))]).unwrap();
    assert_eq!((bench.memory.join(""), bench.store.writes()), ("late failed".to_owned(), vec![]));
}

#[test]
fn a_live_check_runs_once_and_stops_writes_on_a_stale_view() {
    let checked = || {
        decision(
            |facts| {
                if facts.settled("stage")? { plan([write(facts, "write", "v2")]) } else { Ok(Plan::default()) }
            },
        )
    };
    let mut bench = Bench::new();
    bench.pass([checked()]).unwrap();
    assert_eq!((bench.store.live_reads().len(), bench.vector()), (1, "v2".to_owned()));

    // Every decision finds the cache behind: it looks once more, then waits for the watch.
    let outcome = bench.pass((0..8).map(|_| checked())).unwrap();
    assert_eq!(outcome.wake_up, Some(noon() + Budget::default().lagging));
    assert_eq!((bench.store.live_reads().len(), bench.vector()), (3, "v2".to_owned()));
}

#[test]
fn a_decision_that_asks_for_a_settled_check_again_does_not_hang() {
    let mut bench = Bench::new();
    let outcome = bench.pass([decision(|_| Err(LiveChecks(vec!["stage"])))]).unwrap();
    assert!(outcome.retry);
}

/// Stores nothing.
struct Deaf;

#[async_trait::async_trait]
impl EventSink for Deaf {
    fn emit(&self, _: Event) {}

    async fn post(&self, _: Event) -> Result<(), String> {
        Err("no route".to_owned())
    }
}

#[test]
fn an_announcement_is_stored_first_and_may_fail() {
    let steps =
        |facts: &Facts<'_, Scripted>| vec![Step::announce("announce", event("Announced")), write(facts, "write", "v2")];
    let mut bench = Bench::new();
    bench.steps(steps).unwrap();
    assert_eq!((bench.events.reasons(), bench.vector()), (vec!["Announced"], "v2".to_owned()));

    let bench = Bench::new();
    let domain = Scripted(Mutex::new([decision(move |facts| plan(steps(facts)))].into()));
    let ports = Ports { domain: &domain, store: &bench.store, clock: &bench.clock, events: &Deaf };
    let mut memory = Vec::new();
    block_on(reconcile(&ports, &Budget::default(), &NoObserver, &mut memory, &dev())).unwrap();
    assert_eq!((memory, bench.vector()), (vec!["announce failed".into(), "write done".into()], "v2".to_owned()));
}

#[test]
fn a_pass_out_of_time_ends_between_independent_steps() {
    let mut bench = Bench::new();
    let clock = bench.clock.clone();
    let steps = move |facts: &Facts<'_, Scripted>| {
        clock.advance(SignedDuration::from_secs(11));
        vec![write(facts, "first", "v2"), write(facts, "continued", "v3").continuing(), write(facts, "another", "v4")]
    };
    let outcome = bench.steps(steps).unwrap();
    assert_eq!(bench.memory, ["first done", "continued done"]);
    assert_eq!(outcome.wake_up, Some(noon() + SignedDuration::from_secs(11)));
}

#[test]
fn the_time_of_a_pass_is_real_on_a_fast_clock() {
    for (seconds, steps) in [(9, 2), (11, 1)] {
        let Bench { store, clock: real, events, .. } = Bench::new();
        let clock = ScaledClock::new(real.clone(), noon(), 3600.0);
        clock.start();
        let slow = decision(move |facts| {
            real.advance(SignedDuration::from_secs(seconds));
            plan([write(facts, "first", "v2"), write(facts, "another", "v3")])
        });
        let reconciler =
            Reconciler::over(Scripted(Mutex::new([slow].into())), store, Arc::new(clock), Arc::new(events));
        assert_eq!(block_on(reconciler.reconcile(&dev())).unwrap().steps, steps);
    }
}

#[test]
fn a_write_answered_by_an_unreadable_object_has_happened() {
    let mut bench = Bench::new();
    let steps = |facts: &Facts<'_, Scripted>| {
        let broken = Step::write(
            "break",
            Write::patch::<Stage>(
                &dev(),
                Version::of(&**facts.snapshot.stage.found().unwrap()),
                json!({ "spec": { "vector": 7 } }),
            ),
        );
        vec![broken, write(facts, "mend", "v2")]
    };
    assert_eq!(bench.steps(steps).unwrap().steps, 2);
    assert_eq!(bench.vector(), "v2");
}

#[test]
fn memory_lasts_until_the_key_is_gone_or_an_election() {
    let remembered = |end: fn(&Reconciler<Scripted>)| {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let note = |seen: Arc<Mutex<Vec<usize>>>| {
            move |facts: &Facts<'_, Scripted>| {
                seen.lock().unwrap().push(facts.memory.len());
                Ok(Plan { gone: facts.memory.is_empty() && seen.lock().unwrap().len() > 2, ..Plan::default() })
            }
        };
        let decisions = [
            decision(|_| plan([Step::effect("push", "image")])),
            decision(note(seen.clone())),
            decision(note(seen.clone())),
        ];
        let reconciler = Reconciler::over(
            Scripted(Mutex::new(decisions.into())),
            MemoryStore::new(),
            Arc::new(noon()),
            Arc::new(RecordedEvents::default()),
        );
        block_on(reconciler.reconcile(&dev())).unwrap();
        end(&reconciler);
        block_on(reconciler.reconcile(&dev())).unwrap();
        seen.lock().unwrap().clone()
    };
    assert_eq!(remembered(|_| ()), [2, 2]);
    assert_eq!(remembered(Reconciler::elected), [2, 0]);
}

#[test]
fn a_pass_is_renewed_only_while_its_decisions_inherit_nothing() {
    fn push(effect: &'static str, pace: Option<std::time::Duration>) -> Decide {
        let step = move || Step::effect("push", effect).on_failure(OnFailure::CONVENIENCE);
        decision(move |_| Ok(Plan { steps: vec![step(), Step::effect("push", "image")], pace, ..Plan::default() }))
    }
    let renewals = |second: Decide| {
        let decisions = [push("image", None), second, push("image", None)];
        let events = Arc::new(RecordedEvents::default());
        let reconciler =
            Reconciler::over(Scripted(Mutex::new(decisions.into())), MemoryStore::new(), Arc::new(noon()), events);
        let count = Mutex::new(0);
        let outcome =
            block_on(reconciler.reconcile_renewing(&dev(), &|| Box::pin(async { *count.lock().unwrap() += 1 })));
        assert!(outcome.unwrap().steps >= 5);
        count.into_inner().unwrap()
    };
    assert_eq!(renewals(push("image", None)), 3);
    assert_eq!(renewals(push("refused", None)), 1);
    assert_eq!(renewals(push("image", Some(std::time::Duration::from_secs(1)))), 1);
}

#[test]
fn an_object_is_looked_up_in_the_table_whether_or_not_it_parses() {
    let (table, store) = (KindTable::<Scripted>::default(), MemoryStore::new());
    let affected = |kind: &str, spec: Value| {
        let metadata = json!({ "namespace": "bakery-eu", "name": "dev" });
        let object =
            json!({ "apiVersion": "konfidence.cloud/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec });
        block_on(table.affected(&Reader::cached(&store as &dyn Stages), object)).unwrap()
    };
    assert_eq!(affected("Stage", json!({ "vector": "v1" })), [dev()].into());
    assert_eq!(affected("Stage", json!({ "vector": 7 })), [dev()].into());
    assert_eq!(affected("Unrelated", json!({})), [].into());
}
