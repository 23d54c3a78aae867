//! The limit on concurrent tests.

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use real_apiserver::{Disk, Real, Server, real, users_cluster};

use crate::Kind;

/// Maximum number of embedded servers at a time. More would only wait for a processor and miss their deadlines.
const EMBEDDED: usize = 6;

/// Number of real servers. Each runs one test at a time, since controllers see the whole cluster.
const REAL: usize = 3;

struct Places {
    embedded: usize,
    /// Indexes of the idle real servers.
    real: Vec<usize>,
}

static PLACES: Mutex<Option<Places>> = Mutex::new(None);
static LEFT: Condvar = Condvar::new();

/// A permit to use a server, released on drop.
#[derive(Debug)]
pub struct Turn {
    pub(crate) kind: Kind,
    /// Index of the real server.
    pub(crate) place: usize,
}

fn places() -> MutexGuard<'static, Option<Places>> {
    PLACES.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Turn {
    /// Waits for a permit.
    pub fn take(kind: Kind) -> Self {
        let mut guard = places();
        loop {
            let places = guard.get_or_insert_with(|| {
                let real = if users_cluster().is_some() { 1 } else { REAL };
                Places { embedded: EMBEDDED, real: (0..real).rev().collect() }
            });
            let place = match kind {
                Kind::Real => places.real.pop(),
                Kind::InProcess | Kind::OverTcp if places.embedded == 0 => None,
                Kind::InProcess | Kind::OverTcp => {
                    places.embedded -= 1;
                    Some(0)
                }
            };
            match place {
                Some(place) => return Self { kind, place },
                None => guard = LEFT.wait(guard).unwrap_or_else(PoisonError::into_inner),
            }
        }
    }

    /// Returns the real server of this turn, starting it on first use. `None` if it is unavailable.
    pub(crate) fn real(&self) -> Option<Real> {
        static STARTED: Mutex<[Option<&'static Server>; REAL]> = Mutex::new([None; REAL]);
        // Prints the notice of a skip, or panics in CI.
        let first = real()?;
        if self.place == 0 {
            return Some(first);
        }
        let mut started = STARTED.lock().unwrap_or_else(PoisonError::into_inner);
        let server = started[self.place].get_or_insert_with(|| {
            // Lives until the process ends, and is killed with it.
            Box::leak(Box::new(Server::start(Disk::Unsynced).expect("another real API server starts")))
        });
        Some(Real::Own(server))
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some(places) = places().as_mut() {
            match self.kind {
                Kind::Real => places.real.push(self.place),
                Kind::InProcess | Kind::OverTcp => places.embedded += 1,
            }
        }
        LEFT.notify_all();
    }
}
