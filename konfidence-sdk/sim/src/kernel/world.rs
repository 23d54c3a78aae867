//! A world: one store, several controllers, actors, and a checker of every write.

use std::cell::OnceCell;
use std::fmt::{self, Display};
use std::hash::Hash;
use std::sync::Arc;
use std::task::Poll;

use jiff::{SignedDuration, Timestamp};
use konfidence_sdk_core::event::RecordedEvents;
use konfidence_sdk_core::kernel::simulated;
use konfidence_sdk_core::store::MemoryStore;

use super::controller::Controller;
use super::kinds::{self, Watched};
use super::meter::{Meter, Part};
use super::states::{Mixer, States};
use super::view::{Cache, Pending, Task};
use super::{
    Author, Checker, Cluster, Disturbance, InjectedFault, KeyOf, Observed, Pass, Plug, Scenario, SimStep, Statistics,
    Trace, UserOperation, Violation, violates,
};

/// The users who run operations, each one at a time.
const USERS: [&str; 2] = ["the head baker", "the night shift"];

/// One run of the simulator, in virtual time. Nothing happens in it except by [`step`](Self::step).
pub struct World<P: Plug> {
    pub(super) scenario: Scenario<P>,
    pub(super) plug: P,
    pub(super) cluster: Arc<Cluster>,
    pub(super) kinds: Arc<[Watched<P::Domain>]>,
    pub(super) controllers: Vec<Controller<P::Domain>>,
    /// By user: the operation in flight.
    pub(super) operations: [Option<Task<Result<(), String>>>; USERS.len()],
    pub(super) keys: Vec<KeyOf<P>>,
    events: RecordedEvents,
    pub(crate) checker: P::Checker,
    /// The revision up to which the checker has seen the history.
    checked: u64,
    /// The answer of [`Plug::next_tick`], until the store, the time or the plug changes.
    next_tick: OnceCell<Option<Timestamp>>,
    pub(super) trace: Trace,
    pub(super) statistics: Statistics<P::Action>,
    /// Maximum number of steps.
    pub(super) limit: u64,
    /// Number of writes of controllers after which the author of the last one crashes; 0: never.
    pub(crate) crash_after: usize,
    /// The visited states, if they are counted.
    pub(super) states: Option<States>,
    /// By controller: the hash of its state, unless that may have changed.
    pub(super) hashes: Vec<Option<u64>>,
}

impl<P: Plug> World<P> {
    /// Creates a world with the initial objects of `scenario`, none of them reconciled yet.
    pub fn new(scenario: &Scenario<P>) -> Self {
        Self::measured(scenario.clone(), Meter::default(), None)
    }

    pub(super) fn measured(scenario: Scenario<P>, meter: Meter, states: Option<States>) -> Self {
        let mut cluster = Cluster::new(scenario.beginning, scenario.server_bug.clone(), meter);
        let (kinds, mut plug) = (kinds::watched::<P>(&mut cluster), scenario.plug.clone());
        let cluster = Arc::new(cluster);
        plug.populate(&cluster);
        let controllers = (0..scenario.controllers).map(|number| {
            let is_last = number > 0 && number + 1 == scenario.controllers;
            let offset = if is_last { scenario.clock_offset } else { SignedDuration::ZERO };
            Controller::start(plug.process(), P::store, &kinds, &cluster, offset, vec![cluster.revision(); kinds.len()])
        });
        let mut world = Self {
            controllers: controllers.collect(),
            operations: Default::default(),
            keys: plug.keys(),
            events: RecordedEvents::default(),
            checker: P::checker(&scenario, &cluster),
            checked: 0,
            next_tick: OnceCell::new(),
            trace: Trace::default(),
            statistics: Statistics::default(),
            limit: u64::MAX,
            crash_after: 0,
            hashes: vec![None; scenario.controllers],
            states,
            scenario,
            plug,
            cluster,
            kinds,
        };
        world.adopt_keys();
        // The initial objects are given, not judged.
        while world.check(Author::User, None).is_err() {}
        world
    }

    /// Starts to record the trace.
    pub fn record_trace(&mut self) {
        self.trace.start(self.cluster.clock().clone());
    }

    /// Returns what happened since [`record_trace`](Self::record_trace).
    pub fn trace(&self) -> &Trace {
        &self.trace
    }

    /// Returns the counts of what has happened.
    pub fn statistics(&self) -> &Statistics<P::Action> {
        &self.statistics
    }

    /// Returns the scenario of the world.
    pub fn scenario(&self) -> &Scenario<P> {
        &self.scenario
    }

    /// Returns the keys as steps number them: [`Plug::keys`], then the others in the order in which they were queued.
    pub fn keys(&self) -> &[KeyOf<P>] {
        &self.keys
    }

    /// Returns the events that the controllers have emitted.
    pub fn events(&self) -> &RecordedEvents {
        &self.events
    }

    /// Returns the API server, for reading; writes belong in [`edit`](Self::edit).
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Returns the linearizable store.
    pub fn store(&self) -> &MemoryStore {
        self.cluster.store()
    }

    /// Returns the time of the world.
    pub fn now(&self) -> Timestamp {
        self.cluster.now()
    }

    /// Lets `author` write outside of any step, and checks the writes.
    pub fn edit<T>(&mut self, author: Author, edit: impl FnOnce(&mut P, &Cluster) -> T) -> Result<T, Violation> {
        let result = edit(&mut self.plug, &self.cluster);
        self.check(author, None).map(|()| result)
    }

    /// Takes one step and checks its writes. Returns whether the step was possible.
    ///
    /// # Errors
    /// The first statement of the specification that no longer holds.
    pub fn step(&mut self, step: &SimStep<P::Action>) -> Result<bool, Violation> {
        let (author, pass) = match *step {
            SimStep::Settle { healthy } => return self.settle(healthy).map(|()| true),
            SimStep::Sprint { controller, kind } => return self.sprint(controller, kind),
            SimStep::Turn { controller, key, .. } => (Author::Controller, self.pass(controller, key)),
            SimStep::UserTurn { .. } => (Author::Operation, None),
            SimStep::Tick { .. } => (Author::Foreign, None),
            SimStep::CollectGarbage => (Author::Collector, None),
            _ => (Author::User, None),
        };
        if self.statistics.steps >= self.limit {
            return violates("the limit", format!("{} steps were not enough", self.limit));
        }
        let before = self.cluster.revision();
        if self.perform(step).is_none() {
            return Ok(false);
        }
        self.statistics.steps += 1;
        self.advance_jobs();
        if matches!(step, SimStep::Port { .. }) {
            self.plug.inspect(&self.cluster, None)?;
        }
        if let Some(kind) = self.cluster.unwatched.get() {
            return violates("K-i", format!("{kind} is read from the cache: add it to `Domain::kinds`"));
        }
        let writes = self.cluster.revision() - before;
        if writes > 0 || matches!(step, SimStep::Act { .. } | SimStep::Tick { .. }) {
            self.statistics.writes += writes;
            self.check(author, pass.as_ref())?;
        }
        self.count_state(step.controller());
        if let Some(Pass { controller, .. }) = pass.filter(|_| writes > 0 && self.crash_after > 0) {
            self.crash_after -= 1;
            if self.crash_after == 0 {
                self.step(&SimStep::Crash { controller, ages: Vec::new() })?;
            }
        }
        Ok(true)
    }

    /// Lets every process notice new jobs and wake-ups, which any step may have caused.
    pub(super) fn advance_jobs(&mut self) {
        let mut has_woken = false;
        for controller in &mut self.controllers {
            has_woken |= controller.advance_jobs();
        }
        if has_woken {
            self.hashes.fill(None);
            self.adopt_keys();
        }
    }

    fn pass(&self, controller: usize, key: usize) -> Option<Pass> {
        Some(self.controllers.get(controller)?.tasks.get(self.keys.get(key)?)?.1)
    }

    /// Shows the checker the new writes, of watched kinds and others.
    pub(super) fn check(&mut self, author: Author, pass: Option<&Pass>) -> Result<(), Violation> {
        let _spending = self.cluster.meter.spend(Part::Checker);
        self.next_tick.take();
        for event in simulated::events_after(self.store(), self.checked) {
            self.checked = event.revision;
            let kind = event.object.json()["kind"].as_str().unwrap_or_default();
            self.trace.effect(kind, &event, P::describe);
            if let Some(states) = &mut self.states {
                states.see(self.kinds.iter().take_while(|watched| watched.name != kind).count(), &event);
            }
            let write = Observed { author, pass, kind, event: &event, now: self.cluster.now() };
            self.checker.changed(&write)?;
            self.plug.inspect(&self.cluster, Some(&write))?;
        }
        Ok(())
    }

    fn count_state(&mut self, changed: Option<usize>) {
        let Some(states) = &mut self.states else { return };
        let mut hasher = Mixer::default();
        for (number, (controller, hash)) in self.controllers.iter().zip(&mut self.hashes).enumerate() {
            hash.take_if(|_| changed == Some(number));
            hash.get_or_insert_with(|| controller.state(states)).hash(&mut hasher);
        }
        self.operations.iter().flatten().for_each(|operation| operation.pending().hash(&mut hasher));
        self.cluster.refused().hash(&mut hasher);
        if self.cluster.is_cut() {
            true.hash(&mut hasher);
        }
        states.visit(hasher);
    }

    /// Numbers the queued keys that have no number yet.
    pub(super) fn adopt_keys(&mut self) {
        for key in self.controllers.iter().flat_map(|controller| &controller.queue) {
            if !self.keys.contains(key) {
                self.keys.push(key.clone());
            }
        }
    }

    /// Performs a step; `None` if it is not possible.
    fn perform(&mut self, step: &SimStep<P::Action>) -> Option<()> {
        match *step {
            SimStep::Begin { controller, key } => {
                let numbers = (controller, key);
                let (process, key) =
                    (self.controllers.get_mut(controller).filter(|it| !it.is_paused)?, self.keys.get(key)?);
                process.begin(key, numbers, &self.events)?;
                self.trace.line(|| format!("{} reconciles {key}{}", name(controller), process.describe_lag()));
            }
            SimStep::Turn { controller, key, fault } => {
                self.turn(controller, key, &self.pending(controller, key)?, fault)?;
            }
            SimStep::Read { controller, key } => {
                let mut read = None;
                while let Some(request) = self.pending(controller, key).filter(|request| !request.verb.is_live()) {
                    read = self.turn(controller, key, &request, None);
                }
                read?;
            }
            SimStep::Continue { controller } => {
                self.controllers.get_mut(controller).filter(|it| it.is_paused)?.is_paused = false;
            }
            SimStep::WakeUp => self.wait(self.next_wake_up(true)?)?,
            SimStep::Wait { seconds } => self.wait(SignedDuration::from_secs(seconds.into()))?,
            SimStep::CollectGarbage => {
                (self.store().engine().collect_garbage() > 0).then_some(())?;
                self.trace.line(|| "the garbage collector runs".to_owned());
            }
            SimStep::Act { action, key, pick } => {
                let idle = self.operations.iter().position(Option::is_none);
                if let Some(user) = idle
                    && let Some(operation) = self.plug.operation(&self.cluster, action, key, pick)
                {
                    self.begin_operation(user, operation);
                } else {
                    let description = self.plug.act(&self.cluster, action, key, pick)?;
                    self.trace.line(|| format!("a user {description}"));
                }
                *self.statistics.actions.entry(action).or_default() += 1;
            }
            SimStep::Port { controller, pick, fault } => {
                let request =
                    self.controllers.get_mut(controller).filter(|it| !it.is_paused)?.ports.open(pick, fault)?;
                self.statistics.note_request(None);
                if fault.is_some() {
                    self.statistics.note(Disturbance::PortFault);
                }
                let result = if fault.is_some() { "injected fault" } else { "done" };
                self.trace.line(|| format!("{} requests {request}: {result}", name(controller)));
            }
            SimStep::UserTurn { user, fault } => self.user_turn(user, fault)?,
            SimStep::Tick { pick } => {
                let description = self.is_tick_due().then(|| self.plug.tick(&self.cluster, pick))??;
                self.trace.line(|| format!("a foreign controller {description}"));
            }
            _ => {
                self.disturb(step)?;
                self.adopt_keys();
            }
        }
        Some(())
    }

    /// Performs a step that happens to the watches or to the process of a controller.
    fn disturb(&mut self, step: &SimStep<P::Action>) -> Option<()> {
        let process = self.controllers.get_mut(step.controller()?)?;
        let disturbance = match *step {
            SimStep::Crash { controller, ref ages } => {
                process.crash(self.plug.process(), ages);
                self.trace.line(|| format!("{} crashes and restarts{}", name(controller), process.describe_lag()));
                Disturbance::Crash
            }
            _ if process.is_paused => return None,
            SimStep::Deliver { kind, queued, .. } => {
                let disturbances = process.deliver(kind, queued || !self.scenario.resyncs)?;
                disturbances.into_iter().flatten().for_each(|disturbance| self.statistics.note(disturbance));
                return Some(());
            }
            SimStep::Repeat { kind, back, .. } => process.repeat(kind, back).map(|()| Disturbance::RepeatedEvent)?,
            SimStep::Relist { kind, .. } if kind < self.kinds.len() => {
                process.relist(kind, self.cluster.revision());
                Disturbance::Relist
            }
            SimStep::Resync { key, .. } if self.scenario.resyncs => {
                process.queue.insert(self.keys.get(key)?.clone());
                Disturbance::Resync
            }
            SimStep::Pause { .. } => {
                process.is_paused = true;
                if process.tasks.is_empty() { Disturbance::Pause } else { Disturbance::PauseInReconcile }
            }
            _ => return None,
        };
        self.statistics.note(disturbance);
        Some(())
    }

    pub(crate) fn wait(&mut self, time: SignedDuration) -> Option<()> {
        time.is_positive().then(|| {
            self.trace.line(|| format!("{time:#} pass"));
            self.cluster.clock().advance(time);
            self.next_tick.take();
            self.statistics.note(Disturbance::ClockMove);
            self.controllers.iter_mut().for_each(Controller::queue_due);
            self.hashes.fill(None);
        })
    }

    /// Returns the time until the first wake-up of a controller or a foreign controller.
    pub(crate) fn next_wake_up(&self, with_paused: bool) -> Option<SignedDuration> {
        let controllers = self.controllers.iter().filter(|controller| with_paused || !controller.is_paused);
        let tick = self.next_tick().map(|at| at.duration_since(self.now()));
        controllers.filter_map(Controller::next_wake_up).chain(tick).min()
    }

    fn next_tick(&self) -> Option<Timestamp> {
        *self.next_tick.get_or_init(|| self.plug.next_tick(&self.cluster))
    }

    pub(super) fn is_tick_due(&self) -> bool {
        self.next_tick().is_some_and(|at| at <= self.now())
    }

    /// Returns the next request of a reconcile, unless it is paused or waits at the barrier.
    pub(super) fn pending(&self, controller: usize, key: usize) -> Option<Pending> {
        let controller = self.controllers.get(controller).filter(|it| !it.is_paused)?;
        let request = controller.tasks.get(self.keys.get(key)?)?.0.pending()?;
        (!self.scenario.has_barrier || !controller.is_behind_own_writes(&request)).then_some(request)
    }

    fn turn(&mut self, controller: usize, key: usize, request: &Pending, fault: Option<InjectedFault>) -> Option<()> {
        let (process, key, who) = (self.controllers.get_mut(controller)?, self.keys.get(key)?, name(controller));
        let is_live = request.verb.is_live();
        if !is_live && request.watched.is_some_and(|kind| process.next_event(kind).is_some()) {
            self.statistics.note(Disturbance::StaleRead);
        }
        let fault = fault.filter(|it| is_live && it.fault.is_possible(request.verb));
        let (error, ended) = process.turn(key, request, fault)?;
        if let (Some(version), Some(_)) = (&request.expected, &error) {
            self.checker.failed(version);
        }
        self.statistics.note_request(fault);
        if is_live {
            self.trace.line(|| describe(who, request, fault, error));
        }
        if let Some(ended) = ended {
            self.trace.line(|| match ended.map(|outcome| outcome.wake_up) {
                Ok(Some(at)) => format!("{who} is done with {key} until {at}"),
                Ok(None) => format!("{who} is done with {key}"),
                Err(error) => format!("{who} requeues {key}: {error}"),
            });
        }
        Some(())
    }

    pub(super) fn begin_operation(&mut self, user: usize, operation: UserOperation) {
        self.trace.line(|| format!("{} begins to {}", USERS[user], operation.description));
        let mut task = Task::new(&Cache::new(&self.cluster, None), |store| (operation.start)(store, USERS[user]));
        self.operations[user] = task.poll().is_pending().then_some(task);
    }

    fn user_turn(&mut self, user: usize, fault: Option<InjectedFault>) -> Option<()> {
        let task = self.operations.get_mut(user)?.as_mut()?;
        let request = task.pending()?;
        let fault = fault.filter(|it| it.fault.is_possible(request.verb));
        let (polled, error) = task.turn(fault);
        self.operations[user].take_if(|_| polled.is_ready());
        self.statistics.note_request(fault);
        if request.verb.is_write() || fault.is_some() {
            self.trace.line(|| describe(USERS[user], &request, fault, error));
        }
        if let Poll::Ready(Err(refusal)) = polled {
            self.trace.line(|| format!("{} is refused: {refusal}", USERS[user]));
        }
        Some(())
    }
}

impl<P: Plug> fmt::Debug for World<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("World").field(&self.scenario.name).field(&self.statistics).finish()
    }
}

fn describe(who: impl Display, request: &Pending, fault: Option<InjectedFault>, error: Option<String>) -> String {
    let result = fault.map(|fault| format!("injected {fault}")).or(error);
    format!("{who} {request}: {}", result.as_deref().unwrap_or("done"))
}

/// Returns the name of a controller in traces.
fn name(controller: usize) -> char {
    ('A'..='Z').nth(controller).unwrap_or('?')
}
