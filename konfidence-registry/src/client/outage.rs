//! The back-off for a host or a repository that does not answer: one probe at a time, after a random delay (A45).

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;

use konfidence_sdk_core::registry::{Outage, RegistryError};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

const FIRST_BOUND: Duration = Duration::from_secs(1);
const LAST_BOUND: Duration = Duration::from_mins(5);
/// Maximum time that a request waits for a probe instead of failing. One 5xx for another request then costs it a
/// moment, and not its result.
pub(super) const PATIENCE: Duration = Duration::from_secs(3);

#[derive(Clone, Copy)]
struct Down {
    class: Outage,
    bound: Duration,
    probe_at: Instant,
    is_probing: bool,
}

/// Whether one host or repository answers.
#[derive(Default)]
pub(super) struct Health(watch::Sender<Option<Down>>);

/// The permission for one request.
pub(super) struct RequestPermit<'a> {
    health: &'a Health,
    is_probe: bool,
}

impl Health {
    /// Returns the time until the next probe.
    pub(super) fn pause(&self) -> Duration {
        self.0.borrow().map(|down| down.probe_at - Instant::now()).unwrap_or_default()
    }

    /// Waits until the host is up or this request may probe it. Fails like the last probe if that is after `deadline`.
    pub(super) async fn admit(&self, deadline: Instant) -> Result<RequestPermit<'_>, RegistryError> {
        let mut changes = self.0.subscribe();
        loop {
            let (now, mut seen, mut is_probe) = (Instant::now(), None, false);
            self.0.send_if_modified(|state| {
                seen = *state;
                if let Some(down) = state.as_mut().filter(|down| !down.is_probing && down.probe_at <= now) {
                    (down.is_probing, is_probe) = (true, true);
                }
                false
            });
            let Some(down) = seen.filter(|_| !is_probe) else { return Ok(RequestPermit { health: self, is_probe }) };
            if now >= deadline || down.probe_at > deadline {
                return Err(RegistryError::unavailable(down.class));
            }
            let _ = timeout_at(if down.is_probing { deadline } else { down.probe_at }, changes.changed()).await;
        }
    }
}

impl RequestPermit<'_> {
    /// Records that the host answered, or how it did not.
    pub(super) fn end(mut self, outage: Option<Outage>) {
        let is_probe = std::mem::take(&mut self.is_probe);
        self.health.0.send_if_modified(|state| {
            let Some(class) = outage else { return state.take().is_some() };
            let bound = match state {
                None => FIRST_BOUND,
                Some(down) if is_probe => (down.bound * 2).min(LAST_BOUND),
                // It was sent before the outage was known.
                Some(_) => return false,
            };
            let share = u32::try_from(RandomState::new().hash_one(0) % 1000).unwrap_or_default();
            *state = Some(Down { class, bound, probe_at: Instant::now() + bound * share / 1000, is_probing: false });
            true
        });
    }
}

/// Lets another request probe if this one is cancelled.
impl Drop for RequestPermit<'_> {
    fn drop(&mut self) {
        if self.is_probe {
            self.health.0.send_modify(|state| state.iter_mut().for_each(|down| down.is_probing = false));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a45_a_host_that_is_down_gets_one_probe_at_a_time() {
        let health = Health::default();
        let admit = || health.admit(Instant::now() + PATIENCE);
        admit().await.unwrap().end(Some(Outage::Connect));
        let mut bounds = Vec::new();
        for _ in 0..11 {
            let bound = health.0.borrow().unwrap().bound;
            assert!(health.pause() <= bound);
            bounds.push(bound.as_secs());
            tokio::time::sleep(health.pause()).await;
            let probe = admit().await.unwrap();
            assert_eq!(admit().await.err(), Some(RegistryError::unavailable(Outage::Connect)));
            probe.end(Some(Outage::Connect));
        }
        assert_eq!(bounds, [1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300]);

        tokio::time::sleep(health.pause()).await;
        drop(admit().await.unwrap());
        let probe = admit().await.expect("a cancelled probe makes room for another");
        let (waiting, ()) = tokio::join!(admit(), async { probe.end(None) });
        assert!(!waiting.unwrap().is_probe);
    }
}
