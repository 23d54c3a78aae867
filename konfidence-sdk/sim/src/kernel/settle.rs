//! The end of a world: the faults stop, and it has to come to rest.

use jiff::SignedDuration;

use super::{Author, Checker, Plug, SimStep, UserOperation, Violation, World, violates};

/// Maximum number of rounds at one instant.
const MAX_ROUNDS: usize = 3000;
/// Maximum number of rounds of a sprint.
const MAX_SPRINT: usize = 100;

impl<P: Plug> World<P> {
    pub(super) fn settle(&mut self, healthy: usize) -> Result<(), Violation> {
        self.trace.line(|| format!("the faults stop; {healthy} of the controllers continue"));
        for (number, controller) in self.controllers.iter_mut().enumerate() {
            controller.is_paused = number >= healthy.max(1);
        }
        self.hashes.fill(None);
        (0..self.operations.len()).try_for_each(|user| self.finish_operation(user))?;
        if !self.scenario.refusals_stay {
            self.cluster.refused().clear();
        }
        // An object that is being deleted has to go before it can be created again.
        for _ in 0..2 {
            self.plug.heal(&self.scenario, &self.cluster);
            self.check(Author::User, None)?;
            self.edit(Author::Collector, |_, cluster| cluster.store().engine().collect_garbage())?;
        }
        if self.scenario.resyncs {
            self.resync();
        }
        P::settle(self)
    }

    /// Runs an operation to its end without faults.
    pub fn operate(&mut self, operation: UserOperation) -> Result<(), Violation> {
        self.finish_operation(0)?;
        self.begin_operation(0, operation);
        self.finish_operation(0)
    }

    fn finish_operation(&mut self, user: usize) -> Result<(), Violation> {
        while self.step(&SimStep::UserTurn { user, fault: None })? {}
        Ok(())
    }

    pub(crate) fn resync(&mut self) {
        for controller in &mut self.controllers {
            controller.queue.extend(P::resynced(&controller.cache.ungated()).unwrap_or_else(|| self.keys.clone()));
        }
        self.adopt_keys();
    }

    /// Runs without faults until no wake-up is left within `horizon`. Before time passes, `unblock` lets users do what
    /// the world waits for, and returns whether they did anything.
    pub fn run_for(
        &mut self,
        horizon: SignedDuration,
        max_wake_ups: usize,
        mut unblock: impl FnMut(&mut Self) -> Result<bool, Violation>,
    ) -> Result<(), Violation> {
        let begun = self.now();
        for _ in 0..=max_wake_ups {
            self.come_to_rest()?;
            while unblock(self)? {
                self.come_to_rest()?;
            }
            let left = horizon - self.now().duration_since(begun);
            let Some(next) = self.next_wake_up(false).filter(|next| *next <= left) else { return Ok(()) };
            self.step(&SimStep::Wait { seconds: u32::try_from(next.as_secs()).unwrap_or(0) + 1 })?;
        }
        violates(P::NO_POLLING, format!("a controller still wakes up after {max_wake_ups} wake-ups"))
    }

    /// Delivers every change and empties every queue, without moving the clock. The controllers alternate request by
    /// request, so that they meet in every plan.
    pub fn come_to_rest(&mut self) -> Result<(), Violation> {
        self.hashes.fill(None);
        self.advance_jobs();
        for round in 0..MAX_ROUNDS {
            self.step(&SimStep::CollectGarbage)?;
            self.step(&SimStep::Tick { pick: round })?;
            for controller in 0..self.controllers.len() {
                self.round(controller, None)?;
            }
            if self.controllers.iter().all(|it| it.is_paused || it.is_idle()) && !self.is_tick_due() {
                return Ok(());
            }
        }
        violates(P::LIVENESS, format!("after {MAX_ROUNDS} rounds without a fault the controllers are still busy"))
    }

    /// Performs [`SimStep::Sprint`].
    pub(super) fn sprint(&mut self, controller: usize, kind: usize) -> Result<bool, Violation> {
        let before = self.statistics.steps;
        let resumes = self.step(&SimStep::Continue { controller })?;
        for round in 0..MAX_SPRINT {
            if self.controllers.get(controller).is_none_or(|it| it.is_paused || it.is_idle()) {
                break;
            }
            self.round(controller, ((round > 0 || !resumes) && kind < self.kinds.len()).then_some(kind))?;
        }
        Ok(self.statistics.steps > before)
    }

    /// Brings the caches of a controller up to date, and lets each of its reconciles make one request to the server.
    fn round(&mut self, controller: usize, pause_before: Option<usize>) -> Result<(), Violation> {
        for kind in 0..self.kinds.len() {
            while self.step(&SimStep::Deliver { controller, kind, queued: true })? {}
        }
        for key in 0..self.keys.len() {
            self.step(&SimStep::Begin { controller, key })?;
            self.step(&SimStep::Read { controller, key })?;
            if let Some(kind) = pause_before
                && self
                    .pending(controller, key)
                    .is_some_and(|it| it.verb.is_write() && it.kind == self.kinds[kind].name)
            {
                self.step(&SimStep::Pause { controller })?;
            }
            self.step(&SimStep::Turn { controller, key, fault: None })?;
        }
        let requests = self.controllers[controller].ports.pending().len();
        for _ in 0..requests {
            self.step(&SimStep::Port { controller, pick: 0, fault: None })?;
        }
        Ok(())
    }

    /// Checks a world at rest: a resync writes nothing, and [`Checker::at_rest`] holds.
    pub fn check_rest(&mut self) -> Result<(), Violation> {
        self.check_silence()?;
        self.checker.at_rest(self.cluster.store(), self.cluster.now())
    }

    /// Checks that a resync writes nothing. In a scenario without resyncs this finds a change that queued too few keys.
    pub(crate) fn check_silence(&mut self) -> Result<(), Violation> {
        let before = self.cluster.revision();
        for _ in 0..2 {
            self.resync();
            self.come_to_rest()?;
        }
        match self.cluster.revision() - before {
            0 => Ok(()),
            writes => violates(P::LIVENESS, format!("a resync of a world at rest makes {writes} writes")),
        }
    }
}
