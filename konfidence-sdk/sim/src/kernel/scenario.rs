//! Scenarios: a domain, what its users do, and which faults occur.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};

use super::random::Random;
use super::{Plug, ServerBug};

/// 2026-03-01T12:00:00Z.
const BEGINNING: Timestamp = Timestamp::constant(1_772_366_400, 0);

/// The parameters of a world.
#[allow(clippy::struct_excessive_bools, reason = "they are independent")]
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Scenario<P: Plug> {
    /// The name in reports.
    pub name: String,
    /// The domain and its actors, in their initial state.
    pub plug: P,
    /// The time at which the world begins.
    pub beginning: Timestamp,
    /// What users do, with weights.
    pub actions: Vec<(P::Action, u32)>,
    /// What else happens, and how often.
    pub faults: FaultProfile,
    /// Number of controllers that are active at once.
    pub controllers: usize,
    /// How far the clock of the last of several controllers is ahead; behind if negative.
    pub clock_offset: SignedDuration,
    /// Whether a cached read waits until the watch has delivered the controller's own writes of that kind. Safety has to
    /// hold without.
    pub has_barrier: bool,
    /// Whether [refused](super::Cluster::refused) objects stay refused after the faults stop.
    pub refusals_stay: bool,
    /// Whether [`Plug::heal`] leaves objects that do not parse as they are.
    pub unreadable_stay: bool,
    /// Whether keys are also queued without a change, at random and when the faults stop. Without resyncs no event is
    /// lost, and only the table of kinds and wake-ups queue a key.
    pub resyncs: bool,
    /// A deliberate defect, to show that the checker notices it.
    pub server_bug: Option<Arc<dyn ServerBug>>,
}

impl<P: Plug> Scenario<P> {
    /// Creates a scenario with two controllers, no actions and [no faults](FaultProfile::CALM).
    pub fn new(name: impl Into<String>, plug: P) -> Self {
        Self {
            name: name.into(),
            plug,
            beginning: BEGINNING,
            actions: Vec::new(),
            faults: FaultProfile::CALM,
            controllers: 2,
            clock_offset: SignedDuration::ZERO,
            has_barrier: true,
            refusals_stay: false,
            unreadable_stay: false,
            resyncs: true,
            server_bug: None,
        }
    }

    /// Adds actions of users, with weights.
    #[must_use]
    pub fn with(mut self, actions: &[(P::Action, u32)]) -> Self {
        self.actions.extend_from_slice(actions);
        self
    }

    /// Draws the fault profile, the clock offset, the barrier, and what stays after the faults stop.
    #[must_use]
    pub fn randomized(mut self, seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0x05ce_a410);
        self.faults = FaultProfile::random(&mut random);
        self.refusals_stay = random.one_in(3);
        self.unreadable_stay = random.one_in(3);
        self.has_barrier = !random.one_in(4);
        self.clock_offset = SignedDuration::from_secs(random.pick(&[0, 0, 30, -30, 400, -400]).unwrap_or(0));
        self
    }
}

/// The weights of the [steps](super::SimStep) of a random world; 0 means never.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultProfile {
    /// A reconcile makes a request.
    pub turn: u32,
    /// A reconcile begins. Also the weight of a foreign controller that has work.
    pub begin: u32,
    /// A cache advances by one change.
    pub deliver: u32,
    /// One in this number of delivered changes does not reach the queue.
    pub lost_one_in: usize,
    /// A change is delivered again.
    pub repeat: u32,
    /// A cache jumps to the present.
    pub relist: u32,
    /// A key is queued without a change.
    pub resync: u32,
    /// A controller restarts.
    pub crash: u32,
    /// A controller pauses or continues.
    pub pause: u32,
    /// One in this number of requests to the server fails.
    pub failed_one_in: usize,
    /// The clock advances.
    pub time: u32,
    /// The garbage collector runs.
    pub collect: u32,
    /// A user acts.
    pub act: u32,
    /// A controller makes many requests at once: for domains whose races lie far from the beginning.
    pub sprint: u32,
}

impl FaultProfile {
    /// No faults, except that caches lag.
    pub const CALM: Self = Self {
        turn: 60,
        begin: 20,
        deliver: 40,
        lost_one_in: 0,
        repeat: 0,
        relist: 0,
        resync: 1,
        crash: 0,
        pause: 0,
        failed_one_in: 0,
        time: 1,
        collect: 2,
        act: 3,
        sprint: 0,
    };

    /// Draws a profile in which some faults are off, so that rare ones coincide without frequent ones in between.
    pub(crate) fn random(random: &mut Random) -> Self {
        let mut of = |weights: &[u32]| random.pick(weights).unwrap_or_default();
        let lost = of(&[0, 0, 3, 12]);
        let failed = of(&[0, 0, 4, 10, 40]);
        Self {
            turn: of(&[30, 60, 120]),
            begin: of(&[5, 20, 40]),
            deliver: of(&[3, 10, 40, 80]),
            lost_one_in: lost as usize,
            repeat: of(&[0, 0, 2, 6]),
            relist: of(&[0, 0, 1, 4]),
            resync: of(&[0, 1, 4]),
            crash: of(&[0, 0, 1, 3]),
            pause: of(&[0, 1, 3]),
            failed_one_in: failed as usize,
            time: of(&[0, 1, 3, 6]),
            collect: of(&[0, 1, 4]),
            act: of(&[1, 3, 8]),
            sprint: 0,
        }
    }
}
