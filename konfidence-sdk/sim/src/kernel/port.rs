//! The requests that background jobs make to simulated ports, such as a registry: each waits for its turn.

use std::cell::RefCell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Wake, Waker};

use futures::channel::oneshot;
use konfidence_sdk_core::kernel::simulated::Jobs;
use konfidence_sdk_core::kernel::{Background, DomainKey};

/// A request and the channel that gives it its turn.
type Request = (String, oneshot::Sender<Option<usize>>);

thread_local! {
    /// The new requests of the jobs that are being polled. A port needs no handle of the process that calls it.
    static ARRIVED: RefCell<Option<Vec<Request>>> = const { RefCell::new(None) };
}

/// Waits for the turn of a request to a simulated port. Returns a random number if the request is to fail; the port
/// chooses its fault by that number, and whether the request takes effect nevertheless.
///
/// A port calls it before it acts. Only the jobs of a [`Background`] wait, until a [`SimStep::Port`](super::SimStep);
/// for any other caller it returns `None` at once.
pub async fn port_request(describe: impl FnOnce() -> String) -> Option<usize> {
    let turn = ARRIVED.with_borrow_mut(|arrived| {
        let (sender, turn) = oneshot::channel();
        arrived.as_mut()?.push((describe(), sender));
        Some(turn)
    });
    turn?.await.ok().flatten()
}

/// The jobs of one process, and their requests. Dropping it is a crash between two requests.
#[derive(Default)]
pub(super) struct PortRequests {
    // A mutex only to keep the world `Sync`.
    jobs: Mutex<Jobs>,
    pending: Vec<Request>,
}

struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl PortRequests {
    /// Runs every job up to its next requests, and returns the keys to reconcile.
    pub(super) fn advance<K: DomainKey>(&mut self, background: Option<&Background<K>>) -> Vec<K> {
        if background.is_none() {
            return Vec::new();
        }
        let woken = Arc::new(Woken(AtomicBool::new(true)));
        let (waker, mut keys) = (Waker::from(Arc::clone(&woken)), Vec::new());
        let jobs = self.jobs.get_mut().unwrap_or_else(PoisonError::into_inner);
        ARRIVED.set(Some(Vec::new()));
        while woken.0.swap(false, Ordering::Relaxed) {
            keys.extend(jobs.poll(background, &mut Context::from_waker(&waker)));
        }
        self.pending.extend(ARRIVED.take().unwrap_or_default());
        self.pending.retain(|(_, turn)| !turn.is_canceled());
        keys
    }

    /// Gives one request its turn, and describes it. [`advance`](Self::advance) then performs it.
    pub(super) fn open(&mut self, pick: usize, fault: Option<usize>) -> Option<String> {
        let (description, turn) = self.pending.remove(pick.checked_rem(self.pending.len())?);
        turn.send(fault).ok().map(|()| description)
    }

    /// Describes the requests that wait for their turn.
    pub(super) fn pending(&self) -> impl ExactSizeIterator<Item = &str> {
        self.pending.iter().map(|(description, _)| description.as_str())
    }
}
