//! The steps of a world.

use std::fmt;

use konfidence_sdk_core::store::Fault;

/// One step of a world whose users have the actions `A`.
///
/// Controllers, users, [keys](super::World::keys) and [kinds](super::Plug::KIND_WEIGHTS) are numbered from 0. `pick`
/// chooses among alternatives, modulo their number. A step that is not possible does nothing, so any step can be removed
/// from a list.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the fields are described above and with their variants")]
pub enum SimStep<A> {
    /// A controller takes a key from its queue and begins to reconcile it.
    Begin { controller: usize, key: usize },
    /// The reconcile makes its next request.
    Turn { controller: usize, key: usize, fault: Option<InjectedFault> },
    /// The reconcile makes all cached reads up to its next write or live read.
    Read { controller: usize, key: usize },
    /// A controller runs with current caches and without faults until it is idle, or pauses before a write of `kind`, if
    /// there is such a kind. A paused one continues, and makes its pending request in any case.
    Sprint { controller: usize, kind: usize },
    /// A cache advances by one change. Unless `queued`, the event is lost on its way to the queue.
    Deliver { controller: usize, kind: usize, queued: bool },
    /// The change that was delivered `back` changes ago is delivered again.
    Repeat { controller: usize, kind: usize, back: usize },
    /// A cache jumps to the present, as after an expired watch.
    Relist { controller: usize, kind: usize },
    /// A key is queued although nothing changed.
    Resync { controller: usize, key: usize },
    /// A controller restarts. `ages` is the lag of each kind's cache afterwards, in changes; 0 where it is missing.
    Crash { controller: usize, ages: Vec<u8> },
    /// A controller stops between two requests.
    Pause { controller: usize },
    /// A paused controller continues.
    Continue { controller: usize },
    /// Time passes until the next wake-up.
    WakeUp,
    /// Time passes.
    Wait { seconds: u32 },
    /// The garbage collector runs.
    CollectGarbage,
    /// A user makes an edit or begins an operation.
    Act { action: A, key: usize, pick: usize },
    /// The operation of a user makes its next request.
    UserTurn { user: usize, fault: Option<InjectedFault> },
    /// A foreign controller does work that is due.
    Tick { pick: usize },
    /// The faults stop, `healthy` controllers continue until the world is at rest, and liveness is checked.
    Settle { healthy: usize },
    /// A background job of a controller makes a [request to a port](super::port_request), which fails with a `fault`.
    Port { controller: usize, pick: usize, fault: Option<usize> },
}

impl<A: Clone> SimStep<A> {
    pub(super) fn controller(&self) -> Option<usize> {
        match *self {
            Self::Begin { controller, .. }
            | Self::Turn { controller, .. }
            | Self::Read { controller, .. }
            | Self::Sprint { controller, .. }
            | Self::Deliver { controller, .. }
            | Self::Repeat { controller, .. }
            | Self::Relist { controller, .. }
            | Self::Resync { controller, .. }
            | Self::Crash { controller, .. }
            | Self::Port { controller, .. }
            | Self::Pause { controller }
            | Self::Continue { controller } => Some(controller),
            _ => None,
        }
    }

    pub(super) fn key(&self) -> Option<usize> {
        match *self {
            Self::Begin { key, .. }
            | Self::Turn { key, .. }
            | Self::Read { key, .. }
            | Self::Resync { key, .. }
            | Self::Act { key, .. } => Some(key),
            _ => None,
        }
    }

    pub(super) fn without_fault(&self) -> Self {
        let mut step = self.clone();
        match &mut step {
            Self::Turn { fault, .. } | Self::UserTurn { fault, .. } => *fault = None,
            Self::Port { fault, .. } => *fault = None,
            Self::Deliver { queued, .. } => *queued = true,
            Self::Crash { ages, .. } => ages.clear(),
            _ => {}
        }
        step
    }
}

/// The failure of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct InjectedFault {
    /// The error that the client sees.
    pub fault: Fault,
    /// Whether the server applied the request nevertheless.
    pub applied: bool,
}

impl fmt::Display for InjectedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}, {}", self.fault, if self.applied { "applied" } else { "not applied" })
    }
}
